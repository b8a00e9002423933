"""Rows like earlier ones are pickled with less ado, and come out the same."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime import by_value, definitions, routine
from cloudburst_runtime.errors import SerializationError
from cloudburst_runtime.series import Series
from cloudburst_runtime.values import Value, decode, encode
from tests.packing import cell

ROWS = 40
NOTEBOOK = """
    import collections, dataclasses, datetime, enum, fractions, threading, networkx, numpy
    @dataclasses.dataclass
    class Point:
        x: object
    class Slotted:
        __slots__ = ("x",)
        def __init__(self, x): self.x = x
    Pair = collections.namedtuple("Pair", "x y")
    class Colour(enum.Enum):
        RED = 1
    TABLE = {"a": [1]}
    class Looks:
        def get(self): return TABLE
    class Fault(Exception):
        def __init__(self, a, b): super().__init__(a + b)
    class Counted:
        times = []
        def __reduce__(self):
            Counted.times.append(1)
            return int, (1,)
    First, Second = (type(name, (), {"text": str(list(range(7_000)))}) for name in ("First", "Second"))
    """
ROUTINE = [
    "Point(n)",
    "(Slotted(n), {'p': [Point(Pair(n, 'y'))] * 2})",
    "Point(datetime.date(2000, 1, 1 + n % 9))",
    "Point(numpy.arange(5_000 + n))",
    "Point((numpy.ones(5_000), fractions.Fraction(n)))",
    "Point(numpy.float32(n))",
    "Point('a' * 200_000)",
    "Point(n) if n % 2 else Slotted(n)",
    "First()",
]
OTHERS = [
    "n",
    "datetime.date(2000, 1, 1)",
    "Point(Colour.RED)",
    "Point(lambda: n)",
    "Point(Fault(n, 1))",
    "Point(type(None))",
    "Point(numpy)",
    "Point((numpy.ones(5_000), networkx.Graph()))",
    "Looks()",
    "(Looks(), TABLE)",
    "(First(), Second())",
]
made = cell(NOTEBOOK)


def mapped(rows: list[Any], has_routine: bool = True) -> list[Value]:
    """From the same beginning each time: what became of earlier definitions counts, too."""
    definitions.forget()
    definitions._in_vain.clear()
    definitions._paused.clear()
    series = Series()
    if not has_routine:
        series.routine._patience = 0
    return [encode(row, series=series) for row in rows]


def rows_of(row: str, count: int = ROWS) -> list[Any]:
    return eval(f"[{row} for n in range({count})]", made)


def assert_same(rows: list[Any]) -> None:
    mapped(rows)  # pickle leaves notes in a class
    assert mapped(rows) == mapped(rows, has_routine=False)


@pytest.mark.parametrize("row", ROUTINE)
def test_only_the_first_rows_are_judged(row: str, monkeypatch: pytest.MonkeyPatch) -> None:
    rows, judged, dump = rows_of(row), [], by_value.ValuePickler.dump
    assert_same(rows)
    monkeypatch.setattr(by_value.ValuePickler, "dump", lambda *args: judged.append(args[1]) or dump(*args))
    mapped(rows)
    assert not {*map(id, judged)} & {*map(id, rows[ROWS // 2 :])}


@given(st.lists(st.tuples(st.sampled_from(ROUTINE + OTHERS), st.integers(1, 6)), max_size=6))
def test_any_rows_come_out_as_without(stretches: list[tuple[str, int]]) -> None:
    assert_same([each for row, count in stretches for each in rows_of(row, count)])


@pytest.mark.parametrize("row", OTHERS)
def test_so_does_one_that_is_no_routine_though_its_parts_were_seen(row: str) -> None:
    assert_same(rows_of("(Point(numpy.ones(5_000)), Looks(), Second())", 4) + rows_of(row, 6))


def test_long_definitions_that_came_one_by_one_do_not_go_into_one_row() -> None:
    assert_same(rows_of("First()", 4) + rows_of("Second()", 4) + rows_of("(First(), Second())", 2))


def test_after_a_row_without_such_objects_plain_pickle_is_tried_again() -> None:
    series = Series()
    for row in rows_of("Point(n)"):
        encode(row, series=series)
    assert series.checked
    encode(list(range(100)), series=series)
    assert not series.checked


def test_the_mark_of_a_library_is_for_the_rows_that_have_its_objects() -> None:
    assert_same(rows_of("Point((numpy.ones(5_000), n % 2 or networkx.Graph()))"))


def test_a_class_that_is_changed_between_maps_keeps_getting_definitions() -> None:
    point = cell(NOTEBOOK)["Point"]
    for point.scale in range(3 * definitions.TRIES_MAX):
        series = Series()
        sent = [encode(point(n), series=series).data for n in range(4)]
        assert all(definitions.__name__.encode() in data for data in sent)


def test_long_rows_that_are_no_routine_are_begun_in_vain_once_at_most() -> None:
    rows = rows_of("(Point(n), Counted(), [0.5] * 50_000, Colour.RED)", 8)
    made["Counted"].times.clear()
    mapped(rows)
    assert len(made["Counted"].times) <= len(rows) + 1


def test_rows_that_never_are_routine_are_soon_begun_only_once() -> None:
    rows = rows_of("Point((Counted(), Colour.RED))")
    made["Counted"].times.clear()
    assert decode(mapped(rows)[-1]).x[0] == 1
    assert len(made["Counted"].times) <= ROWS + routine.PATIENCE_MAX // routine.MISS_COST


def test_a_late_row_that_cannot_travel_says_why() -> None:
    with pytest.raises(SerializationError, match="lock"):
        mapped(rows_of("Point(n if n < 20 else threading.Lock())"))
