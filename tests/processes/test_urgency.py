"""Urgent calls with real processes: the others cannot end before these have."""

import functools
import os
import time

import pytest

import cloudburst_nb as cb


@pytest.fixture(scope="module", autouse=True)
def runtime():
    with cb.up(executors=(1, 1)):
        yield


def slow(gate):
    if not os.path.exists(gate):
        time.sleep(0.05)


@pytest.fixture
def look():
    return cb.function(lambda x, urgent_count=0: x, name="look")


@pytest.fixture
def backlog(tmp_path):
    """It would take minutes."""
    futures = cb.function(slow).map([tmp_path / "gate"] * 5_000)
    yield futures
    assert not futures[-1].done()
    (tmp_path / "gate").touch()
    assert cb.gather(futures) == [None] * len(futures)


def test_functions_and_dags_pass_a_map(backlog, look):
    twice = cb.dag("twice", look >> cb.function(lambda x: 2 * x, name="double"))
    for turn in range(5):  # after some it is one task
        assert twice(turn, urgent=True).get(timeout=60) == 2 * turn
    assert look(1, urgent=True).get(timeout=60) == 1
    assert look(look(2, urgent=True), urgent=True, consistency="atomic").get(timeout=60) == 2


def test_a_function_keeps_an_argument_of_that_name():
    own, any_name = cb.function(lambda urgent: urgent, name="own"), cb.function(lambda **x: x, name="any")
    assert (own(urgent="yes").get(), any_name(urgent=True).get()) == ("yes", {"urgent": True})


def test_also_if_its_signature_does_not_show_that():
    @functools.wraps(abs)
    def wrapper(x, urgent=False):
        return urgent

    assert cb.function(wrapper, name="wrapper")(1, urgent=True).get() is True


def test_a_builtin_without_a_signature_does_not():
    assert cb.function(max)(1, 2, urgent=True, consistency="dsc").get() == 2


@pytest.mark.parametrize("given", [1, [3], None])
def test_it_is_true_or_false(given, look):
    for call in (look, cb.dag("alone", [look])):
        with pytest.raises(TypeError, match="urgent is True or False"):
            call(1, urgent=given)
