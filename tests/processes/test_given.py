"""References and futures as arguments of a call."""

from __future__ import annotations

import threading
import time

import numpy as np
import pytest

import cloudburst_nb as cb
from tests.processes.watching import Script

pytestmark = pytest.mark.usefixtures("client")

LIMIT = 20.0


def test_a_reference_becomes_the_value_of_its_key_by_position_and_by_name():
    cb.put("calls/a", 1)
    cb.put("calls/b", {2})

    @cb.function
    def pair(x, y, z=None):
        return x, y, z

    assert pair(cb.ref("calls/a"), 5, z=cb.ref("calls/b")).get(LIMIT) == (1, 5, {2})


def test_a_call_waits_for_its_reference_and_holds_up_nobody():
    @cb.function
    def plus_one(x):
        return x + 1

    waiting = [plus_one(cb.ref("calls/later")) for _ in range(40)]
    assert plus_one(1).get(LIMIT) == 2
    assert cb.gather(plus_one.map(range(50)), timeout=LIMIT) == list(range(1, 51))
    assert not any(future.done() for future in waiting)
    cb.put("calls/later", 41)
    assert cb.gather(waiting, timeout=LIMIT) == [42] * 40


def test_futures_are_arguments_also_of_each_other():
    @cb.function
    def add(x, y=0):
        return x + y

    first = add(1, 2)
    assert add(first, y=add(first, first)).get(LIMIT) == 9
    done = add(5)
    done.get(LIMIT)
    assert add(done, done).get(LIMIT) == 10


def test_a_future_that_ends_while_the_other_arguments_are_encoded_is_an_argument_all_the_same():
    @cb.function
    def slowly(x):
        time.sleep(0.05)
        return x

    @cb.function
    def three(*args):
        return args

    class Waits:
        """An argument that takes until the future has ended."""

        def __reduce__(self):
            return int, (first.get(LIMIT),)

    first = slowly(7)
    assert three(first, Waits(), first).get(LIMIT) == (7, 7, 7)


@pytest.mark.parametrize("wait_first", [False, True])
def test_a_failed_future_as_argument_fails_the_call_with_its_exception(wait_first):
    @cb.function
    def fail(x):
        time.sleep(0.05)
        raise KeyError(x)

    @cb.function
    def use(x):
        return x

    bad = fail("gone")
    if wait_first:
        assert isinstance(bad.exception(LIMIT), KeyError)
    last = use(use(bad))  # whether it has failed by now is a matter of chance: so this does not raise
    with pytest.raises(KeyError, match="gone"):
        last.get(LIMIT)


def test_the_key_of_a_future_holds_its_value_for_anybody():
    @cb.function
    def make():
        return [1, 2]

    @cb.function
    def total(xs):
        return sum(xs)

    future = make()
    assert total(cb.ref(future.key)).get(LIMIT) == 3
    assert future.obj_id == future.key
    assert cb.get(future.key) == [1, 2]


def test_whoever_has_the_value_of_a_future_finds_it_under_its_key():
    @cb.function
    def slowly(x):
        time.sleep(0.01)
        return x

    for number in range(10):
        future = slowly(number)
        key = future.key  # asked for while the call runs
        assert future.get(LIMIT) == number
        assert cb.get(key) == number


def test_a_function_that_is_given_a_future_finds_its_value_under_its_key():
    @cb.function
    def late(gate):
        return gate

    @cb.function
    def look(cloudburst, value, key):
        return value, cloudburst.get(key)

    first, looked = late(cb.ref("given/gate")), threading.Event()
    first.add_done_callback(lambda _: looked.wait(LIMIT))  # no thread of callbacks is to be needed
    second = look(first, first.key)
    cb.put("given/gate", 7)
    try:
        assert second.get(LIMIT) == (7, 7)
    finally:
        looked.set()


@pytest.mark.parametrize("size", [1, 2_000, 2_000_000])
def test_of_many_calls_each_value_is_under_its_key_whenever_that_was_asked_for(size):
    filled = cb.function(lambda number: np.full(size, number), name="filled")
    futures = [filled(number) for number in range(20 if size > 2_000 else 500)]
    early = [future.key for future in futures[::2]]
    cb.wait(futures, LIMIT)
    late = [future.key for future in futures[1::2]]
    numbers = range(len(futures))
    assert [cb.get(key)[-1] for key in early + late] == [*numbers[::2], *numbers[1::2]]


def test_a_short_call_leaves_its_value_though_its_program_ends_as_soon_as_it_has_the_key(client):
    cb.function(lambda x: x + 1, name="left_behind")
    text = f"""
        import cloudburst_nb as cb
        from cloudburst_nb import connection
        connection.KEYED_SECONDS_MAX = {LIMIT}  # this machine may be slow
        cb.connect({client.address!r})
        print(cb.get_function("left_behind")(1).key)
        """
    with Script(text) as script:
        key = script.line()
        script.end()
    assert cb.get(key) == 2


def test_a_key_is_not_given_out_while_another_thread_has_yet_to_put_the_value(client, monkeypatch):
    future = cb.function(lambda: 7, name="seven")()
    future.get(LIMIT)
    store, begun, looked = client._shell.store, threading.Event(), threading.Event()

    def slow_for_the_first(*arguments, **options):
        if not begun.is_set():
            begun.set()
            looked.wait(LIMIT)
        return store(*arguments, **options)

    monkeypatch.setattr(client._shell, "store", slow_for_the_first)
    first = threading.Thread(target=lambda: future.key)
    first.start()
    try:
        assert begun.wait(LIMIT)
        assert cb.get(future.key) == 7
    finally:
        looked.set()
        first.join()


@pytest.mark.parametrize("error", [KeyboardInterrupt, cb.errors.StorageFull])
def test_a_key_whose_value_was_not_put_is_not_given_out_and_may_be_asked_for_again(
    client, monkeypatch, error
):
    future = cb.function(lambda: 7, name="seven")()
    future.get(LIMIT)

    def refuse(*arguments, **options):
        raise error("not now")

    with monkeypatch.context() as patch:
        patch.setattr(client._shell, "store", refuse)
        with pytest.raises(error, match="not now"):
            _ = future.key
    assert cb.get(future.key) == 7
