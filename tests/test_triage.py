"""A look at a value is short, and what it calls small needs nothing but ``pickle.dumps``."""

from __future__ import annotations

import pickle
import pickletools
from typing import Any

import numpy
import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.streams import LONG_BYTES_MIN, pieces_in
from cloudburst_runtime.triage import FEW, PARTS_MAX, TEXT_LENGTH_MAX, Small, triage
from cloudburst_runtime.values import decode, encode
from tests.test_growth import bytecodes

Own = type("Own", (), {"__module__": "__main__"})
Text = type("Text", (str,), {"__module__": "__main__"})
KEYS = st.none() | st.integers() | st.text(max_size=3) | st.sampled_from([Own(), Text("a"), range(3), len])
VALUES = st.recursive(
    KEYS | st.floats() | st.binary(max_size=3),
    lambda inner: st.lists(inner) | st.lists(inner).map(tuple) | st.dictionaries(KEYS, inner),
    max_leaves=30,
)


@given(VALUES)
def test_the_pickle_of_what_is_small_names_nothing(value: object) -> None:
    if triage(value, ()) is Small:
        assert not any("GLOBAL" in step.name for step, _, _ in pickletools.genops(pickle.dumps(value, 5)))


@pytest.mark.parametrize("hidden", [Own(), range(3), "a" * (TEXT_LENGTH_MAX + 1), bytes(TEXT_LENGTH_MAX + 1)])
def test_what_is_not_gone_through_is_not_small(hidden: object) -> None:
    for value in ({hidden: 1}, [1] * FEW + [hidden], [[[1] * FEW] * FEW] * (FEW - 1) + [[[hidden]]]):
        assert triage(value, ()) is not Small


@pytest.mark.parametrize("value", [(("a.txt", 1), {"how": None}), {"id": 1, "tags": ["a", b"b"]}, [], ()])
def test_usual_arguments_and_results_take_no_pickler(value: object, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cloudburst_runtime.by_name.dumps", lambda *_: pytest.fail("a pickler was made"))
    assert decode(encode(value)) == value


def test_what_is_one_object_in_a_small_value_arrives_as_one() -> None:
    endless: list[Any] = []
    endless.append(endless)
    one, other = decode(encode([[1]] * 2))
    assert one is other
    assert (arrived := decode(encode(endless)))[0] is arrived


def test_a_long_number_makes_a_long_pickle() -> None:
    sent = encode(value := (1 << 8 * LONG_BYTES_MIN,))
    assert pieces_in(sent.data)
    assert decode(sent) == value


def test_the_first_of_many_rows_is_looked_into() -> None:
    rows = [(number, numpy.ones(1)) for number in range(1_000)]
    assert triage(((rows,), {}), [numpy.ndarray]) is numpy.ndarray
    assert triage([None, *rows], [numpy.ndarray]) is None


def test_many_arrays_are_found_behind_settings() -> None:
    """Overlooked, they took twice as long."""
    settings = dict.fromkeys("abcdefgh", (1, 2))
    assert triage(((settings, settings, [numpy.ones(1)] * 99), {}), [numpy.ndarray]) is numpy.ndarray


@pytest.mark.parametrize("width", [1, FEW, FEW + 1, 10_000])
def test_only_few_parts_are_looked_at(width: int) -> None:
    endless: list[Any] = []
    endless += [endless] * width
    assert bytecodes(lambda: triage(endless, ())) < 100 * PARTS_MAX
