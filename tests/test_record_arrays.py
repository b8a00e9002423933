"""Where two arrays differ whose elements have fields, as the nodes of a decision tree do, or are times."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest
from sklearn.tree import DecisionTreeRegressor

from cloudburst_nb.content import content_of
from cloudburst_nb.records.difference import EXACT, Tolerance, content_differences, differences
from cloudburst_nb.records.showing import show

FIELDS = [("flag", "u1"), ("weight", "f8")]
KINDS = {
    "packed": np.dtype(FIELDS),
    "padded": np.dtype(FIELDS, align=True),
    "big-endian": np.dtype(FIELDS).newbyteorder(">"),
    "of numpy.record": np.dtype((np.record, FIELDS)),
    "titled": np.dtype([FIELDS[0], (("how heavy", "weight"), "f8")]),
}
CLOSE = Tolerance(absolute=1e-6)


def told(old: Any, new: Any, tolerance: Tolerance = EXACT) -> list[str]:
    return [str(each) for each in content_differences(content_of(old), content_of(new), tolerance)]


def changed(dtype: Any, by: float, count: int = 3) -> tuple[Any, Any]:
    old, new = np.zeros(count, dtype), np.zeros(count, dtype)
    new["weight"][2] = by
    return old, new


@pytest.mark.parametrize("count", [3, 300])
@pytest.mark.parametrize("kind", KINDS)
def test_the_field_and_the_element_are_named(kind: str, count: int) -> None:
    expected = f"['weight'][2]: 0.0 → 2.5 (1 of {count} elements differ, by at most 2.5)"
    assert told(*changed(KINDS[kind], 2.5, count), CLOSE) == [expected]


@pytest.mark.parametrize("kind", KINDS)
def test_fields_are_compared_with_the_tolerance(kind: str) -> None:
    assert told(*changed(KINDS[kind], 1e-9), CLOSE) == []
    assert len(told(*changed(KINDS[kind], 1e-9))) == 1


def test_fields_may_have_fields_and_shapes() -> None:
    old, new = (np.zeros((2, 2), [("at", [("xy", "i2", (3,))]), ("name", "U2")]) for _ in range(2))
    new["at"]["xy"][1, 0, 2], new["name"][0, 1] = 7, "b"
    assert [each.partition(" (")[0] for each in told(old, new)] == [
        "['at']['xy'][1, 0, 2]: 0 → 7",
        "['name'][0, 1]:  → b",
    ]


def test_what_lies_between_fields_is_no_difference() -> None:
    old, new = changed(KINDS["padded"], 0.0)
    new.view("u1")[1] = 0xFF
    assert told(old, new) == []


@pytest.mark.parametrize("kind", KINDS)
def test_a_short_one_is_shown_with_its_elements(kind: str) -> None:
    assert ": (0, 0.0), (0, 0.0), (0, 2.5)" in show(content_of(changed(KINDS[kind], 2.5)[1]).tree)


@pytest.mark.parametrize("dtype", ["i8", "u8", [("id", "i8")]])
def test_large_whole_numbers_are_not_their_neighbours(dtype: Any) -> None:
    old, new = (np.array([0, number]).astype(dtype) for number in (2**60, 2**60 + 100))
    [difference] = told(old, new, CLOSE)
    assert difference.endswith("by at most 100)")
    assert told(old, new, Tolerance(absolute=100)) == []


@pytest.mark.parametrize("dtype", ["i1", "i8"])
def test_the_distance_of_whole_numbers_does_not_overflow(dtype: str) -> None:
    least, most = np.iinfo(dtype).min, np.iinfo(dtype).max
    [difference] = told(np.array([least, -1], dtype), np.array([most, 1], dtype), Tolerance(absolute=2))
    assert difference.endswith(f"(1 of 2 elements differ, by at most {most - least:.3g})")


@pytest.mark.parametrize("field", ["p", "q", "r"])
def test_packed_fields_within_aligned_ones_are_not_taken_for_padding(field: str) -> None:
    inner = np.dtype([("p", "u1"), ("q", "u2"), ("r", "u1")])
    old, new = (np.zeros(2, np.dtype([("x", "f8"), ("a", inner), ("z", "u1")], align=True)) for _ in range(2))
    new["a"][field][1] = 1
    [difference] = told(old, new)
    assert difference.startswith("array of shape (2,)")


def test_long_floats_keep_their_digits() -> None:
    one = np.ones(1, np.longdouble)
    step = np.finfo(np.longdouble).eps
    assert len(told(one, one + step, Tolerance(absolute=float(step) / 2))) == 1


def test_a_number_with_a_field_is_compared_whole() -> None:
    dtype = np.dtype(("<i4", {"names": ["low"], "formats": ["<i2"], "itemsize": 4}))
    assert len(told(np.array([1], "<i4").view(dtype), np.array([1 + 2**16], "<i4").view(dtype))) == 1


def test_without_its_data_a_long_one_differs_as_a_whole() -> None:
    old, new = (content_of(each).tree for each in changed(KINDS["padded"], 1.0, 300))
    [difference] = differences(old, new)
    assert difference.old != difference.new


def test_a_decision_tree_that_has_changed() -> None:
    def fitted(last: float) -> Any:
        return DecisionTreeRegressor(random_state=0).fit(np.arange(4.0)[:, None], [0, 1, 2, last])

    assert any("['impurity']" in each for each in told(fitted(3.0), fitted(3.5)))
    assert told(fitted(3.0), fitted(3.0 + 1e-9), CLOSE) == []


@pytest.mark.parametrize("unit", ["M8[D]", "m8[D]"])
def test_a_time_that_is_missing_in_both_is_no_difference(unit: str) -> None:
    [difference] = told(np.array(["NaT", 1], "O").astype(unit), np.array(["NaT", 2], "O").astype(unit))
    assert difference.startswith("[1]: ")
    assert difference.endswith("(1 of 2 elements differ)")


@pytest.mark.parametrize("items", [["blob", 1], ["blob", "abc", 1]])
def test_objects_that_look_like_a_blob_are_not_shown_as_one(items: list[Any]) -> None:
    assert show(content_of(np.array(items, "O")).tree) == f"array of shape ({len(items)},), object"


def test_the_names_of_fields_count_beside_objects_too() -> None:
    old, new = (np.array([(1, "x")], [(name, "i8"), ("b", "O")]) for name in ("a", "z"))
    [difference] = told(old, new)
    assert "('z', '<i8')" in difference


@pytest.mark.parametrize("dtype", ["<U1", [("text", "<U1")], [("inner", [("text", "<U1", (1,))])]])
def test_a_number_that_is_no_character_is_compared_as_bytes(dtype: Any) -> None:
    old, new = (np.array([number], "<u4").view(dtype) for number in (0x61, 0x110000))
    [difference] = told(old, new)
    assert difference.startswith("array of shape (1,)")


def test_in_a_text_that_is_a_value_long_fractions_have_the_tolerance_and_other_numbers_none() -> None:
    wide = Tolerance(relative=0.01)
    assert told(["mean -0.5 of 7"], ["mean -0.5000000002 of 7"], wide) == []
    for old, new in (("3.1", "3.10"), ("arXiv:2101.00001", "arXiv:2101.00002"), ("0.500000001", "0.6")):
        assert len(told(old, new, wide)) == 1
    for old, new in (("0.5", "0.6"), ("user 1500", "user 1501"), ("1.2.300", "1.2.301"), ("a 0.5", "b 0.5")):
        assert len(told(old, new, wide)) == 1


def test_a_difference_in_a_padded_line_is_told_with_its_label() -> None:
    old, new = (f"head\nR-squared:{number:>60}\n" for number in (127.6, 127.4))
    assert told(old, new) == ["…'R-squared:  127.6'… → …'R-squared:  127.4'…"]


@pytest.mark.parametrize("kind", [complex, np.complex128])
def test_a_complex_number_has_the_tolerance_of_an_array_of_them(kind: Any) -> None:
    assert told(kind(1 + 1j), kind(1 + 1e-9 + (1 - 1e-9) * 1j), CLOSE) == []
    assert len(told(kind(1 + 1j), kind(1 + (1 + 1e-9) * 1j))) == 1
    assert len(told(kind(1 + 1j), kind(1 + 1.1j), CLOSE)) == 1


@pytest.mark.parametrize("tolerance", [EXACT, Tolerance(relative=1e-3)])
@pytest.mark.parametrize("real", [np.nan, np.inf, 1.7e308])
def test_beside_a_part_without_a_size_the_other_counts(real: float, tolerance: Tolerance) -> None:
    assert len(told(complex(real, 1.7e308), complex(real, -1.7e308), tolerance)) == 1
