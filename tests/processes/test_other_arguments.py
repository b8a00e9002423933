"""How `verify` tells that a call got another argument."""

from __future__ import annotations

import itertools
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import SerializationError
from cloudburst_nb.records.comparing import first_divergence
from cloudburst_nb.records.difference import EXACT, Tolerance
from cloudburst_nb.records.record import Record, read
from tests.processes.recorded import seeded as seeded
from tests.processes.watching import PATIENCE

pytestmark = pytest.mark.processes

Calling = Callable[[Any], Any]
Told = Callable[..., tuple[str, ...] | None]


def fit(cloudburst: Any, data: tuple[int, str, float], key: Any = len, *more: Any, **named: Any) -> None:
    pass


@pytest.fixture
def told(tmp_path: Path) -> Told:
    """What is said of two runs that each call `fit`; None if they do not differ."""
    folders = (tmp_path / str(number) for number in itertools.count())

    def run(call: Calling) -> Record:
        with cb.record(folder := next(folders)):
            call(cb.function(fit)).get(PATIENCE)
        return read(folder)

    def compared(old: Calling, new: Calling, tolerance: Tolerance = EXACT) -> tuple[str, ...] | None:
        found = first_divergence(run(old), run(new), tolerance)
        assert found is None or found.what == "an argument is another (then → now)"
        return None if found is None else found.details

    return compared


def stored(value: object) -> Any:
    cb.put("given", value)
    return cb.ref("given")


def test_an_argument_is_told_by_its_parameter(told: Told) -> None:
    assert told(lambda f: f([1, 2], 3), lambda f: f([1, 4], 5)) == ("data[1]: 2 → 4", "key: 3 → 5")
    assert told(lambda f: f(1, rate=2), lambda f: f(1, rate=3)) == ("rate: 2 → 3",)
    assert told(lambda f: f(1, 2, 3), lambda f: f(1, 2, 4)) == ("(argument 3): 3 → 4",)
    assert told(lambda f: f(1), lambda f: f(1, None)) == ("key: nothing → None",)
    assert told(lambda f: f(1, stored(2)), lambda f: f(1, stored(3))) == ("key: 2 → 3",)


def test_how_an_argument_came_makes_no_difference(told: Told) -> None:
    assert told(lambda f: f(1, 2), lambda f: f(key=2, data=1)) is None
    assert told(lambda f: f(1, 2), lambda f: f(1, stored(2))) is None
    assert told(lambda f: f(1, 2), lambda f: f(key=stored(3), data=1)) == ("key: 2 → 3",)


def test_the_tolerance_holds_in_a_long_argument(told: Told) -> None:
    old, new = np.zeros(1000), np.full(1000, 1e-9)
    assert told(lambda f: f(old, 1), lambda f: f(new, 2), Tolerance(absolute=1e-6)) == ("key: 1 → 2",)


def test_what_a_future_gave_is_told_by_its_parameter(tmp_path: Path) -> None:
    records = []
    for number in (-1, -2):
        given = cb.function(abs)(number)
        given.get(PATIENCE)
        with cb.record(tmp_path / str(number)):
            cb.function(fit)(0, given).get(PATIENCE)
        records.append(read(tmp_path / str(number)))
    found = first_divergence(*records)
    assert found is not None
    assert found.details == ("key: 1 → 2",)


def test_commas_in_an_annotation_do_not_rename_the_argument_that_cannot_be_sent() -> None:
    with pytest.raises(SerializationError, match="argument 'key' of 'fit' cannot be sent"):
        cb.function(fit)(1, (each for each in ()))


def test_it_counts_which_parameter_a_reference_is_for(told: Told) -> None:
    swapped = told(lambda f: f(stored(1), None), lambda f: f(None, stored(1)))
    assert swapped == ("data: 1 → None", "key: None → 1")


def test_it_counts_in_which_order_predecessors_give_their_results(tmp_path: Path) -> None:
    with cb.record(tmp_path / "r"):
        sources = [cb.function(lambda: 1, name="one"), cb.function(lambda: 2, name="two")]
        cb.dag("both", sources >> cb.function(fit))().get(PATIENCE)
    then, now = read(tmp_path / "r"), read(tmp_path / "r")
    [last] = [step for step in now.calls[0].steps if step.inputs]
    last.inputs.reverse()
    found = first_divergence(then, now)
    assert found is not None
    assert found.details == ("(input 1): 1 → 2", "(input 2): 2 → 1")
