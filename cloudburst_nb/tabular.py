"""What tables and NumPy's derived arrays consist of, however that lies in memory.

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
NAMED_COLUMNS_MAX = 1000
"""A frame of pandas with more is taken type by type: each column by itself takes 10 µs."""
LISTED_TEXTS_MAX = 100_000
"""A longer column of Arrow's or Polars' texts stays in its buffers, which are hashed much faster."""


def parts_of(value: object) -> Parts | None:
    """The parts of a table, a column or an array of a derived class; None of all else.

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

    fill_value = array.view().fill_value  # to ask for it sets it
    return [(".mask", numpy.ma.getmaskarray(array)), (ELEMENTS, array.data), (".fill_value", fill_value)]


def _row(row: Any) -> Parts:
    return [(f"[{name!r}]", row[name]) for name in row.dtype.names]


# ---------------------------------------------------------------- pandas


def _frame(frame: Any) -> Parts:
    if frame.shape[1] > NAMED_COLUMNS_MAX:
        columns = _by_type(frame)
    else:
        columns = [(_way(name, at), _values(column)) for at, (name, column) in enumerate(frame.items())]
    return [*columns, (".columns", frame.columns), *_around(frame)]


def _by_type(frame: Any) -> Parts:
    places = defaultdict(list)
    for place, kind in enumerate(frame.dtypes):
        places[kind if _is_numpys(kind) else None].append(place)
    parts = [(f".iloc[:, {at}]", _values(frame.iloc[:, at])) for at in places.pop(None, ())]
    for kind, those in places.items():
        parts += [(f"{kind} columns", frame.iloc[:, those].to_numpy().T), (f"{kind} places", those)]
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


def _levels(index: Any) -> Parts:
    return [(".levels", [*index.levels]), (".codes", [*index.codes]), (".names", [*index.names])]


def _values(column: Any) -> Any:
    return column.to_numpy() if _is_numpys(column.dtype) else column.array


def _is_numpys(kind: object) -> bool:
    return type(kind).__module__.startswith("numpy")


def _nullable(array: Any) -> Parts:
    plain = array.dtype.numpy_dtype
    return _column(array.dtype, array.to_numpy(plain, na_value=plain.type(0)), array.isna())


def _categorical(array: Any) -> Parts:
    return [(".categories", array.categories), (".codes", array.codes), (".ordered", array.ordered)]


def _texts(array: Any) -> Parts:
    return _column(array.dtype, array.to_numpy(object, na_value=None).tolist())


def _of_arrow(array: Any) -> Parts | None:
    parts = _arrow_column(array.__arrow_array__())
    return None if parts is None else [(".dtype", str(array.dtype)), *parts[1:]]


# ---------------------------------------------------------------- Arrow and Polars


def _arrow_table(table: Any) -> Parts:
    columns = zip(table.schema.names, table.columns, strict=True)
    return [*((f"[{name!r}]", column) for name, column in columns), (".schema", table.schema)]


def _arrow_column(column: Any) -> Parts | None:
    import pyarrow

    if not isinstance(column, pyarrow.Array | pyarrow.ChunkedArray):
        return None
    kind, types = column.type, pyarrow.types
    if (types.is_string(kind) or types.is_large_string(kind)) and len(column) <= LISTED_TEXTS_MAX:
        return _column(kind, column.to_pylist())
    if types.is_timestamp(kind) or types.is_duration(kind) or types.is_date(kind):
        return _column(kind, column.to_numpy(zero_copy_only=False))
    if types.is_integer(kind) or types.is_floating(kind) or types.is_boolean(kind):
        both = column.fill_null(pyarrow.scalar(0).cast(kind)), column.is_null()
        return _column(kind, *(each.to_numpy(zero_copy_only=False) for each in both))
    return None


def _polars_frame(frame: Any) -> Parts:
    return [*((f"[{column.name!r}]", column) for column in frame.get_columns()), (".columns", frame.columns)]


def _polars_column(column: Any) -> Parts | None:
    kind = column.dtype
    name = type(kind).__name__
    if name in ("String", "Categorical", "Enum") and len(column) <= LISTED_TEXTS_MAX:
        parts = _column(kind, column.to_list())
    elif name in _POLARS_NUMBERS:
        parts = _column(kind, column.fill_null(strategy="zero").to_numpy(), column.is_null().to_numpy())
    elif name in ("Date", "Datetime", "Duration"):
        parts = _column(kind, column.to_numpy())
    else:
        return None
    return [*parts, (".name", column.name)]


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
        ("pandas", "MultiIndex", _levels),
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
_BY_LIBRARY = {"pyarrow": _arrow_column}
"""Arrow has a class of arrays for each type of elements."""
