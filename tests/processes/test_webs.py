"""Many calls of several functions, and with futures as arguments, in real processes."""

from __future__ import annotations

import contextlib

import pytest

import cloudburst_nb as cb
from cloudburst_nb import runtimes
from tests.processes.watching import eventually

LIMIT = 60.0


@pytest.fixture(autouse=True)
def one_executor(alone):
    cb.up(executors=(1, 1))


@cb.function
def increment(x):
    return x + 1


@cb.function
def invert(x):
    return 1 / x


@cb.function
def add(a, b):
    return a + b


@pytest.mark.parametrize("level", [None, "dsc"])
def test_a_web_of_calls_gives_what_it_gives_here_and_a_failure_only_to_what_follows_it(level):
    numbers = range(-300, 300)
    with cb.session(level) if level else contextlib.nullcontext():
        futures = [add(increment(x), b=invert(increment(x))) for x in numbers]
        again = add.map(futures, futures)
    cb.wait(again, timeout=LIMIT)
    for x, future, twice in zip(numbers, futures, again, strict=True):
        if x == -1:
            assert type(future.exception()) is type(twice.exception()) is ZeroDivisionError
        else:
            assert 2 * future.get() == twice.get() == 2 * (x + 1 + 1 / (x + 1))


def test_one_executor_runs_calls_of_several_functions_in_the_order_in_which_they_were_made():
    client = runtimes.ensure()
    assert add(increment(1), invert(1)).get(LIMIT) == 3  # else the first ones would wait for their leases
    for _ in range(2):
        futures = [
            each for x in range(1, 300) for each in (increment(x), client.call("invert", (x,)), add(x, x))
        ]
        cb.gather(futures, timeout=LIMIT)
        started = [future._result.steps[0].started for future in futures]
        assert started == sorted(started)


def test_calls_of_a_short_dag_and_of_a_function_go_in_turn_and_into_each_other():
    assert invert(increment(0)).get(LIMIT) == 1
    twice = cb.dag("twice", increment >> invert)
    for _ in range(2):
        futures = [each for x in range(300) for each in (twice(x), increment(x), add(twice(x), 1))]
        expected = [each for x in range(300) for each in (1 / (x + 1), x + 1, 1 / (x + 1) + 1)]
        assert cb.gather(futures, timeout=LIMIT) == expected


def test_a_map_submits_its_calls_in_their_order_whichever_of_their_futures_are_done(monkeypatch):
    """A record tells calls by that order."""
    shell, order = runtimes.ensure()._shell, []
    done, pending = increment(1), increment(cb.ref("late"))
    done.get(LIMIT)
    submit, submit_all = shell.submit, shell.submit_all
    monkeypatch.setattr(shell, "submit", lambda call, sink: (order.append(sink), submit(call, sink)))
    monkeypatch.setattr(
        shell,
        "submit_all",
        lambda calls, sinks, *left: (order.extend(sinks), submit_all(calls, sinks, *left)),
    )
    futures = increment.map([done, 5, pending, done])
    cb.put("late", 10)
    assert cb.gather(futures, timeout=LIMIT) == [3, 6, 12, 3]
    assert order == futures


def test_a_web_of_calls_goes_on_while_nobody_waits():
    futures = [increment(increment(increment(x))) for x in range(300)]
    eventually(lambda: all(future._result is not None for future in futures))
    assert cb.gather(futures) == list(range(3, 303))
