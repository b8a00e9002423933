"""Tables and derived arrays are compared by their columns and elements, however these lie in memory."""

from __future__ import annotations

import copy
import datetime
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

from cloudburst_nb import content, tabular
from cloudburst_nb.content import content_of, pack_tree
from cloudburst_nb.packaging import pack
from cloudburst_nb.records.difference import Tolerance
from cloudburst_nb.records.showing import show
from cloudburst_nb.sameness import fingerprint
from cloudburst_runtime.values import decode, encode
from tests.test_record_arrays import CLOSE, told

DAY = datetime.datetime(1970, 1, 1)
COLUMNS: dict[str, list[Any]] = {
    "price": [1.0, 2.0, 3.0, None],
    "name": ["a", "b", "c", None],
    "count": [1, 2, 3, None],
    "sold": [True, False, True, None],
    "when": [DAY, DAY, DAY, None],
    "tax": [0.5] * 4,
}
TABLES: dict[str, Callable[[dict[str, list[Any]]], Any]] = {
    "pandas": pd.DataFrame,
    "pandas, nullable": lambda data: pd.DataFrame({name: pd.array(each) for name, each in data.items()}),
    "pandas with Arrow": lambda data: pa.table(data).to_pandas(types_mapper=pd.ArrowDtype),
    "Arrow": pa.table,
    "Arrow's batch": pa.record_batch,
    "Polars": pl.DataFrame,
}
each_table = pytest.mark.parametrize("made", TABLES.values(), ids=[*TABLES])


def having(name: str, third: Any) -> dict[str, list[Any]]:
    return COLUMNS | {name: [*COLUMNS[name][:2], third, *COLUMNS[name][3:]]}


def digest(value: Any) -> str:
    return content_of(value).digest


@each_table
def test_a_difference_is_told_by_its_column_and_row(made: Any) -> None:
    assert told(made(COLUMNS), made(having("price", 4.5))) == [
        "['price'][2]: 3.0 → 4.5 (1 of 4 elements differ, by at most 1.5)"
    ]
    assert told(made(COLUMNS), made(having("name", "x"))) == ["['name'][2]: 'c' → 'x'"]


@each_table
def test_the_tolerance_holds(made: Any) -> None:
    old, new = made(COLUMNS), made(having("price", 3 + 1e-9))
    assert told(old, new, CLOSE) == []
    assert len(told(old, new)) == 1


@each_table
@pytest.mark.parametrize(
    ("name", "old", "new"),
    [
        ("price", 0.0, None),
        ("count", 0, None),
        ("sold", False, None),
        ("name", "", None),
        ("when", DAY, None),
    ],
)
def test_a_gap_is_no_zero(made: Any, name: str, old: Any, new: Any) -> None:
    [difference] = told(made(having(name, old)), made(having(name, new)), CLOSE)
    assert difference.startswith(f"[{name!r}]")


@each_table
def test_the_names_and_the_order_of_columns_count(made: Any) -> None:
    for other in (dict(reversed(COLUMNS.items())), {name.upper(): each for name, each in COLUMNS.items()}):
        assert told(made(COLUMNS), made(other))


@each_table
def test_what_a_slice_is_cut_from_is_no_part_of_it(made: Any) -> None:
    changed = having("price", 9.0) | {"name": ["a", "b", "another", None]}
    assert digest(made(COLUMNS)[:2]) == digest(made(changed)[:2])


@each_table
def test_it_is_the_same_where_it_arrives(made: Any) -> None:
    assert digest(made(COLUMNS)) == digest(decode(encode(made(COLUMNS))))


@each_table
def test_it_is_shown_by_its_columns(made: Any) -> None:
    shown = show(content_of(made(COLUMNS)).tree)
    assert "('price': " in shown
    assert "1.0, 2.0, 3.0" in shown


@pytest.mark.parametrize(
    ("made", "joined"),
    [
        (pd.DataFrame, pd.concat),
        (pa.table, pa.concat_tables),
        (pl.DataFrame, lambda parts: pl.concat(parts, rechunk=False)),
    ],
)
def test_chunks_do_not_count(made: Any, joined: Any) -> None:
    whole = made(COLUMNS)
    assert digest(whole) == digest(joined([whole[:1], whole[1:]]))


@pytest.mark.parametrize("width", [3, 1_200])
def test_blocks_do_not_count(width: int) -> None:
    whole = pd.DataFrame(np.arange(2.0 * width).reshape(2, width)).assign(label=["a", "b"])
    pieces = pd.concat([whole.iloc[:, :1], whole.iloc[:, 1:].copy()], axis=1)
    assert digest(whole) == digest(pieces)


def test_a_wide_frame_is_compared_type_by_type() -> None:
    old = pd.DataFrame(np.zeros((2, 1_200))).assign(label=pd.array(["a", "b"], "string"))
    new = old.copy()
    new.iloc[1, 700], new.iloc[0, -1] = 2.0, "x"
    assert [each.partition(" (")[0] for each in told(old, new)] == [
        ".iloc[:, 1200][0]: 'a' → 'x'",
        "(float64 columns)[700, 1]: 0.0 → 2.0",
    ]
    assert told(old.astype({1100: "i8"}), old.astype({1101: "i8"}), Tolerance(relative=0.01))


def test_columns_of_one_name_are_each_compared() -> None:
    old, new = (pd.DataFrame([[1, second]], columns=["a", "a"]) for second in (2, 3))
    assert told(old, new) == ["['a'][0]: 2 → 3"]


class Name:
    pass


def test_the_address_of_a_name_does_not_count() -> None:
    one, other = (pd.DataFrame({Name(): [1]}) for _ in range(2))
    assert digest(one) == digest(other)


def with_attrs(series: Any) -> Any:
    series.attrs["unit"] = "m"
    return series


DAYS = pd.date_range("2020", periods=2)
OTHERS: dict[str, tuple[Any, Any]] = {
    "name": (pd.Series([1], name="a"), pd.Series([1], name="b")),
    "index": (pd.Series([1], index=[1]), pd.Series([1], index=[2])),
    "name of the index": (pd.Index([1], name="a"), pd.Index([1], name="b")),
    "frequency": (DAYS, pd.DatetimeIndex([*DAYS])),
    "zone": (DAYS.tz_localize("UTC"), DAYS.tz_localize("UTC").tz_convert("Etc/GMT+1")),
    "levels": tuple(pd.MultiIndex.from_tuples([("a", 1), (name, 2)]) for name in "bc"),
    "codes": tuple(pd.MultiIndex([["a", "b"]], [codes]) for codes in ([0, 1], [1, 0])),
    "names of levels": tuple(pd.MultiIndex([["a"]], [[0]], names=[name]) for name in "xy"),
    "attrs": (pd.Series([1]), with_attrs(pd.Series([1]))),
    "flags": (pd.Series([1]), pd.Series([1]).set_flags(allows_duplicate_labels=False)),
    "categories": tuple(pd.Categorical(["a"], ["a", unused]) for unused in "bc"),
    "category": tuple(pd.Categorical([name], ["a", "b"]) for name in "ab"),
    "ordered": tuple(pd.Categorical(["a"], ordered=ordered) for ordered in (True, False)),
    "Python's texts": tuple(pd.array([text], "string[python]") for text in ("a", None)),
    "metadata": tuple(pa.table({"a": [1]}, metadata={"from": place}) for place in "ab"),
    "Arrow's zone": tuple(pa.array([1], pa.timestamp("s", zone)) for zone in ("UTC", None)),
    "Arrow's nanoseconds": tuple(pa.array([number], pa.timestamp("ns")) for number in (1, 2)),
    "Arrow's large numbers": tuple(pa.array([2**60 + by, None]) for by in (0, 1)),
    "Arrow's lists": tuple(pa.table({"a": [[number]]}) for number in (1, 2)),
    "Arrow's gap and nan": (pa.array([None], pa.float64()), pa.array([float("nan")])),
    "Polars' name": (pl.Series("a", [1]), pl.Series("b", [1])),
    "Polars' nanoseconds": tuple(pl.Series([number]).cast(pl.Datetime("ns")) for number in (1, 2)),
    "Polars' large numbers": tuple(pl.Series([2**60 + by, None]) for by in (0, 1)),
    "Polars' lists": tuple(pl.DataFrame({"a": [[number]]}) for number in (1, 2)),
    "Polars' enum": tuple(pl.Series(["a"], dtype=pl.Enum(["a", unused])) for unused in "bc"),
    "long texts": tuple(pl.Series(["a"] * 100_000 + [last]) for last in "bc"),
    "Arrow's long texts": tuple(pa.array(["a"] * 100_000 + [last]) for last in "bc"),
    "type of a nullable": tuple(pd.array(["a"], pd.StringDtype("pyarrow", gap)) for gap in (np.nan, pd.NA)),
    "order of levels": tuple(pd.MultiIndex([["a"]], [[0]], sortorder=order) for order in (None, 0)),
    "name of a range": tuple(pd.RangeIndex(2, name=name) for name in "ab"),
    "step of a range": tuple(pd.RangeIndex(0, 9, step) for step in (2, 3)),
    "Arrow's earliest time": tuple(pa.array([time], pa.timestamp("ns")) for time in (-(2**63), None)),
    "Polars' longest time": tuple(pl.Series([time], dtype=pl.Duration("ns")) for time in (-(2**63), None)),
    "type of a row's field": tuple(np.zeros(1, [("a", kind)])[0] for kind in ("S3", "S5")),
    "mask": tuple(np.ma.array([1], mask=[is_hidden]) for is_hidden in (True, False)),
    "what a mask hides": tuple(np.ma.array([number], mask=[True]) for number in (1, 2)),
    "fill value": tuple(np.ma.array([1], fill_value=number) for number in (1, 2)),
    "class": (np.zeros((1, 1)), np.zeros((1, 1)).view(np.matrix)),
    "field of a row": tuple(np.zeros(1, [(name, "f8")])[0] for name in "ab"),
}


@pytest.mark.parametrize("what", OTHERS)
def test_all_that_a_function_could_see_counts(what: str) -> None:
    one, other = OTHERS[what]
    assert digest(one) != digest(other)
    assert told(one, other, CLOSE)
    assert told(one, copy.deepcopy(one)) == []


def test_objects_in_a_frame_of_polars_are_looked_into() -> None:
    old, new = (pl.DataFrame({"o": pl.Series([{"score": score}], dtype=pl.Object)}) for score in (1, 2))
    assert told(old, new) == ["['o'][0]['score']: 1 → 2"]


@pytest.mark.parametrize("rows", [1, 20_000])
@pytest.mark.parametrize("labels", [["cat", "dog"], [7, 8], [0.5, 0.75], ["250.01", "250.02"]])
def test_no_tolerance_makes_one_label_the_next(rows: int, labels: list[Any]) -> None:
    for made in (pd.Categorical.from_codes, lambda codes, labels: pd.MultiIndex([labels], [codes])):
        old, new = (made([code] * rows, labels) for code in (0, 1))
        assert told(old, new, Tolerance(absolute=1))


def test_categories_times_and_ranges_are_told_as_they_are_shown() -> None:
    old, new = (pd.Series(pd.Categorical([name], ["cat", "dog"])) for name in ("cat", None))
    assert told(old, new) == ["[0]: 'cat' → None"]
    old, new = (pd.Series(pd.to_datetime([day], utc=True).as_unit("ns")) for day in ("2020", "2021"))
    assert told(old, new) == ["[0]: 2020-01-01T00:00:00.000000000 → 2021-01-01T00:00:00.000000000"]
    assert told(pd.cut([1], [0, 2, 4]), pd.cut([3], [0, 2, 4])) == ["[0]: '(0, 2]' → '(2, 4]'"]
    assert told(pd.RangeIndex(2), pd.RangeIndex(3)) == [".stop: 2 → 3"]


TEXTS: dict[str, tuple[Any, Any]] = {
    "Arrow": (pa.array, pa.chunked_array),
    "Polars": (pl.Series, lambda parts: pl.concat(parts, rechunk=False)),
    "categories": (lambda texts: pl.Series(texts, dtype=pl.Categorical), pl.concat),
}


@pytest.mark.parametrize("library", TEXTS)
def test_many_texts_are_bytes_whatever_their_chunks(library: str) -> None:
    made, joined = TEXTS[library]
    many = ["é", None] * 10_000
    whole = made(["before", *many, "ab", "c"])[1:]
    assert digest(joined([whole])) == digest(joined([made(many), made(["ab", "c"])]))
    assert len(pack_tree(content_of(whole).tree)) < 1_000
    ends = (["ab", "c"], ["a", "bc"], ["ab", "d"], ["abc", ""], ["abc", None])
    assert len({digest(made(many + end)) for end in ends}) == len(ends)


@pytest.mark.parametrize("made", [pd.DataFrame, pl.DataFrame])
def test_a_wide_frame_has_few_parts(made: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(content, "PARTS_MAX", 100)
    assert told(made(np.zeros((1, 500))), made(np.ones((1, 500))))


def test_the_attrs_are_not_copied_for_each_column() -> None:
    class Counted:
        copies = 0

        def __deepcopy__(self, _: Any) -> Counted:
            Counted.copies += 1
            return self

    frame = pd.DataFrame(COLUMNS)
    frame.attrs["large"] = Counted()
    digest(frame)
    assert Counted.copies == 0


def test_what_cannot_be_taken_apart_is_compared_as_it_is_pickled(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tabular, "_around", lambda table: table.gone_in_this_version)
    assert told(pd.Series([1.0]), pd.Series([2.0]))


def test_a_frame_may_contain_itself() -> None:
    def made(number: int) -> Any:
        frame = pd.DataFrame({"a": [[]], "b": [number]})
        frame.iloc[0, 0].append(frame)
        return frame

    assert told(made(1), made(2)) == ["['b'][0]: 1 → 2"]


def test_a_function_with_a_table_that_is_stored_otherwise_is_another() -> None:
    def made(table: Any) -> str:
        def chunks() -> Any:
            return table.num_chunks

        return fingerprint(pack(chunks))

    assert made(pa.chunked_array([[1, 2]])) == made(pa.chunked_array([[1, 2]]))
    assert made(pa.chunked_array([[1, 2]])) != made(pa.chunked_array([[1], [2]]))


# ---------------------------------------------------------------- NumPy's derived arrays


def mapped(numbers: Any, folder: Path) -> Any:
    array = np.memmap(folder / str(numbers[1]), "f8", "w+", shape=(2,))
    array[:] = numbers
    return array


DERIVED: dict[str, tuple[Callable[[Any, Path], Any], str]] = {
    "masked": (lambda numbers, _: np.ma.array(numbers, mask=[True, False]), "[1]: 2.0 → 4.5"),
    "matrix": (lambda numbers, _: numbers[None].view(np.matrix), "[0, 1]: 2.0 → 4.5"),
    "memmap": (mapped, "[1]: 2.0 → 4.5"),
    "recarray": (lambda numbers, _: np.rec.fromarrays([numbers], names="x"), "['x'][1]: 2.0 → 4.5"),
    "its row": (lambda numbers, _: np.rec.fromarrays([numbers], names="x")[1], "['x']: float64(2.0) → "),
    "a plain row": (lambda numbers, _: numbers.view([("x", "f8")])[1], "['x']: float64(2.0) → "),
}


@pytest.mark.parametrize("kind", DERIVED)
def test_derived_arrays_are_compared_by_their_elements(kind: str, tmp_path: Path) -> None:
    made, expected = DERIVED[kind]
    old, close, new = (made(np.array([1, second]), tmp_path) for second in (2.0, 2 + 1e-9, 4.5))
    assert told(old, close, CLOSE) == []
    [difference] = told(old, new, CLOSE)
    assert difference.startswith(expected)


@pytest.mark.parametrize("dtype", ["f8", "f4", "f2", "i1", "U1", "O"])
def test_to_print_a_masked_array_does_not_change_it(dtype: str) -> None:
    printed, other = (np.ma.array([1.0], dtype, mask=[True]) for _ in range(2))
    with np.errstate(all="ignore"):
        repr(printed)
    assert digest(printed) == digest(other)
    assert other._fill_value is None
