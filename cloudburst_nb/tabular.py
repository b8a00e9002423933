"""What tables, images and NumPy's derived arrays consist of, however that lies in memory.

Law: a value in, its parts out; no library is imported before somebody has a value of it. What is not known
here has no parts, and `content` takes it as it is pickled.

Their pickles have the blocks and chunks that they happen to be stored in, often as bare bytes: equal tables
would differ, no tolerance would hold, and a difference could not be told by its column and row.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from typing import Any, TypeAlias

Parts: TypeAlias = list[tuple[str, Any]]
"""Each with the way to it, such as ``.index`` or ``['price']``."""

ELEMENTS = ""
"""The way to the elements of a column: their places follow at once."""
NAMED_COLUMNS_MAX = 100
"""Each takes 10 to 80 µs. A wider frame of pandas is taken type by type, any other as it is pickled."""
LISTED_ROWS_MAX = 10_000
"""The texts or categories of a longer column are bytes, which are hashed much faster than a list."""


def parts_of(value: object) -> Parts | None:
    """The parts of a table, a column, an image or an array of a derived class; None of all else.

    Examples
    --------
    >>> import numpy
    >>> [way for way, _ in parts_of(numpy.ma.array([1, 2]))], parts_of([1, 2])
    (['.mask', '', '.fill_value'], None)
    """
    kind = type(value)
    library = str(kind.__module__).partition(".")[0]
    take_apart = _BY_NAME.get((library, kind.__name__)) or _BY_LIBRARY.get(library)
    try:
        return None if take_apart is None else take_apart(value)
    except Exception:  # in this version of the library, or for such elements: its pickle tells, too
        return None


def _way(name: object, place: int) -> str:
    """To a column. The text of any other name may have an address in it."""
    steps = name if type(name) is tuple else (name,)
    return f"[{name!r}]" if all(type(step) in (str, int) for step in steps) else f".iloc[:, {place}]"


def _column(kind: object, elements: Any, missing: Any = None) -> Parts:
    """``missing``: where a zero stands for a gap. That is told first, for no number has changed there."""
    gaps = [] if missing is None else [(".missing", missing)]
    return [(".dtype", str(kind)), *gaps, (ELEMENTS, elements)]


# ---------------------------------------------------------------- NumPy


def _derived(array: Any) -> Parts:
    return [(ELEMENTS, array.__array__())]


def _masked(array: Any) -> Parts:
    import numpy

    with numpy.errstate(all="ignore"):  # to ask for it sets it, and to print the array gives it that type
        fill_value = numpy.array(array.view().fill_value).astype(array.dtype)[()]
    return [(".mask", numpy.ma.getmaskarray(array)), (ELEMENTS, array.data), (".fill_value", fill_value)]


def _row(row: Any) -> Parts:
    return [*((f"[{name!r}]", row[name]) for name in row.dtype.names), (".dtype", str(row.dtype))]


# ---------------------------------------------------------------- Pillow


def _image(image: Any) -> Parts | None:
    """With a palette its numbers are codes, for which no tolerance is to hold."""
    import numpy
    from PIL.Image import Image

    if not isinstance(image, Image) or image.mode in ("P", "PA"):
        return None
    opened = [(".filename", image.filename)] if hasattr(image, "filename") else []
    return [
        *_attributes(image, "mode", "size"),
        (ELEMENTS, numpy.asarray(image)),
        (".info", image.info),
        *opened,
    ]


# ---------------------------------------------------------------- pandas


def _frame(frame: Any) -> Parts:
    bare = type(frame)(frame)  # each column would get a deep copy of the attrs
    if frame.shape[1] > NAMED_COLUMNS_MAX:
        columns = _by_type(bare)
    else:
        columns = [(_way(name, at), _values(column)) for at, (name, column) in enumerate(bare.items())]
    return [*columns, (".columns", frame.columns), *_around(frame)]


def _by_type(frame: Any) -> Parts:
    places = defaultdict(list)
    for place, kind in enumerate(frame.dtypes.tolist()):
        places[kind if _is_numpys(kind) else None].append(place)
    parts = [(f".iloc[:, {at}]", _values(frame.iloc[:, at])) for at in places.pop(None, ())]
    for kind, those in places.items():  # their places are a text, for no tolerance is to hold there
        parts += [(f"{kind} columns", frame.iloc[:, those].to_numpy().T), (f"{kind} places", str(those))]
    return parts


def _series(series: Any) -> Parts:
    return [(ELEMENTS, _values(series)), (".name", series.name), *_around(series)]


def _around(table: Any) -> Parts:
    is_strict = not table.flags.allows_duplicate_labels
    unusual = (".attrs", table.attrs), (".flags", is_strict and "no duplicate labels")
    return [(".index", table.index), *(part for part in unusual if part[1])]


def _index(index: Any) -> Parts:
    frequency = [(".freq", index.freq)] if hasattr(index, "freq") else []
    return [(ELEMENTS, _values(index)), (".name", index.name), *frequency]


def _attributes(value: Any, *names: str) -> Parts:
    return [(f".{name}", getattr(value, name)) for name in names]


def _range(index: Any) -> Parts:
    return _attributes(index, "start", "stop", "step", "name")


def _levels(index: Any) -> Parts:
    rows = [
        (f".get_level_values({at})", _coded(codes, index.levels[at])) for at, codes in enumerate(index.codes)
    ]
    return [*rows, (".levels", [*index.levels]), (".names", [*index.names]), (".sortorder", index.sortorder)]


def _categorical(array: Any) -> Parts:
    return [(ELEMENTS, _coded(array.codes, array.categories)), *_attributes(array, "categories", "ordered")]


def _coded(codes: Any, labels: Any) -> Any:
    """The label of each row, or the codes as bytes: as numbers, within a tolerance one would be the next."""
    is_long = max(len(codes), len(labels)) > LISTED_ROWS_MAX
    if is_long or labels.inferred_type not in _LEGIBLE:
        return codes.tobytes()
    texts = [*map(str, labels.tolist()), None]  # the code of a gap is -1
    return [texts[code] for code in codes.tolist()]


def _values(column: Any) -> Any:
    return column.to_numpy() if _is_numpys(column.dtype) else column.array


def _is_numpys(kind: object) -> bool:
    return type(kind).__module__.startswith("numpy")


def _nullable(array: Any) -> Parts:
    plain = array.dtype.numpy_dtype
    return _column(array.dtype, array.to_numpy(plain, na_value=plain.type(0)), array.isna())


def _zoned(array: Any) -> Parts:
    return _column(array.dtype, array.asi8.view(f"M8[{array.unit}]"))


def _texts(array: Any) -> Parts:
    return _column(array.dtype, array.to_numpy(object, na_value=None).tolist())


def _of_arrow(array: Any) -> Parts | None:
    return _arrow_column(array.__arrow_array__(), array.dtype)


# ---------------------------------------------------------------- Arrow and Polars


def _named(names: list[str], columns: list[Any], *others: tuple[str, Any]) -> Parts | None:
    if not 0 < len(names) <= NAMED_COLUMNS_MAX:
        return None
    return [*((f"[{name!r}]", column) for name, column in zip(names, columns, strict=True)), *others]


def _arrow_table(table: Any) -> Parts | None:
    return _named(table.schema.names, table.columns, (".schema", table.schema))


def _arrow_column(column: Any, called: object = None) -> Parts | None:
    """``called``: its type as pandas has it."""
    import pyarrow

    if not isinstance(column, pyarrow.Array | pyarrow.ChunkedArray):
        return None
    kind, family = called or column.type, str(column.type).partition("[")[0].rstrip("0123456789")
    if family in _ARROW_TEXTS and len(column) <= LISTED_ROWS_MAX:
        return _column(kind, column.to_pylist())
    if family in _ARROW_TEXTS:
        elements = _arrow_texts(pyarrow, column)
    elif family in _ARROW_NUMBERS:
        zero = pyarrow.scalar(False if family == "bool" else 0, column.type)
        elements = column.fill_null(zero).to_numpy(zero_copy_only=False)
    else:
        return None
    return _column(kind, elements, column.is_null().to_numpy(zero_copy_only=False))


def _arrow_texts(pyarrow: Any, column: Any) -> dict[str, bytes]:
    filled = column.cast(pyarrow.large_string()).fill_null("")
    _, offsets, data = pyarrow.concat_arrays(getattr(filled, "chunks", [filled])).buffers()  # compact
    return {"texts": data.to_pybytes(), "offsets": offsets.to_pybytes()}


def _polars_frame(frame: Any) -> Parts | None:
    return _named(frame.columns, frame.get_columns(), (".columns", frame.columns))


def _polars_column(column: Any) -> Parts | None:
    kind = column.dtype
    family = type(kind).__name__
    if family == "Object" or (family in _POLARS_TEXTS and len(column) <= LISTED_ROWS_MAX):
        return [*_column(kind, column.to_list()), (".name", column.name)]
    if family in _POLARS_TEXTS:
        filled = column.cast(str).fill_null("")
        elements = {"texts": filled.str.join("").item().encode()}
        elements["lengths"] = filled.str.len_bytes().to_numpy().tobytes()
    elif family in _POLARS_NUMBERS or family in _POLARS_TIMES:
        elements = column.to_physical().fill_null(strategy="zero").to_numpy()
        if family in _POLARS_TIMES:  # to ask Polars 1.0 for times ends the process under NumPy 2
            elements = elements.astype(_POLARS_TIMES[family].format(kind))
    else:
        return None
    return [*_column(kind, elements, column.is_null().to_numpy()), (".name", column.name)]


_LEGIBLE = {"string", "integer", "floating", "boolean", "interval", "datetime64", "date", "period"}
"""Labels whose texts tell them apart, and have no address in them."""
_ARROW_TEXTS = {"string", "large_string", "string_view"}
_ARROW_NUMBERS = {"bool", "int", "uint", "float", "double", "date", "timestamp", "duration"}
_POLARS_TEXTS = {"String", "Categorical", "Enum"}
_POLARS_TIMES = {
    "Date": "M8[D]",
    "Datetime": "M8[{.time_unit}]",
    "Duration": "m8[{.time_unit}]",
    "Time": "m8[ns]",
}
_POLARS_NUMBERS = {"Boolean", "Float32", "Float64"}
_POLARS_NUMBERS |= {f"{sign}Int{bits}" for sign in ("", "U") for bits in (8, 16, 32, 64)}

_BY_NAME: dict[tuple[str, str], Callable[[Any], Parts | None]] = {
    (library, name): take_apart
    for library, names, take_apart in (
        ("numpy", "matrix memmap recarray", _derived),
        ("numpy", "MaskedArray", _masked),
        ("numpy", "void record", _row),
        ("pandas", "DataFrame", _frame),
        ("pandas", "Series", _series),
        ("pandas", "Index CategoricalIndex DatetimeIndex TimedeltaIndex", _index),
        ("pandas", "RangeIndex", _range),
        ("pandas", "MultiIndex", _levels),
        ("pandas", "DatetimeArray", _zoned),
        ("pandas", "IntegerArray FloatingArray BooleanArray", _nullable),
        ("pandas", "Categorical", _categorical),
        ("pandas", "StringArray", _texts),
        ("pandas", "ArrowExtensionArray ArrowStringArray", _of_arrow),
        ("pyarrow", "Table RecordBatch", _arrow_table),
        ("polars", "DataFrame", _polars_frame),
        ("polars", "Series", _polars_column),
    )
    for name in names.split()
}
_BY_LIBRARY: dict[str, Callable[[Any], Parts | None]] = {"pyarrow": _arrow_column, "PIL": _image}
"""Arrow has a class of arrays for each type of elements, and Pillow one of images for each format."""
