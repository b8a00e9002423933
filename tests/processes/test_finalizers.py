"""Finalizers that use the runtime: Python runs them anywhere, also amid the client's own steps."""

from __future__ import annotations

import gc
import os
import signal
import weakref
from collections.abc import Iterator

import pytest

import cloudburst_nb as cb
from cloudburst_nb.client import Client
from cloudburst_runtime.anna.own import Own
from cloudburst_runtime.shell.client import ClientShell
from cloudburst_runtime.shell.interrupts import put_off
from tests.processes.watching import PATIENCE, directory_of, eventually

pytestmark = pytest.mark.processes

OBJECTS = 1_500


@pytest.fixture(autouse=True)
def runtime() -> Iterator[None]:
    """A runtime, and a garbage collector that is at work all the time."""
    before = gc.get_threshold()
    cb.up(executors=2)
    gc.set_threshold(20, 2, 2)
    yield
    gc.set_threshold(*before)
    cb.down()


def test_a_call_may_begin_where_the_last_reference_to_a_future_is_dropped() -> None:
    double = cb.function(lambda x: 2 * x, name="double")
    begun: list[cb.CloudburstFuture] = []
    future = double(3)
    weakref.finalize(future, lambda: begun.append(double(4)))
    del future
    assert double(5).get(PATIENCE) == 10
    eventually(lambda: begun)
    assert begun[0].get(PATIENCE) == 8


def test_objects_may_delete_their_keys_when_they_are_collected() -> None:
    class Temporary:
        def __init__(self, number: int) -> None:
            self.key, self.me = f"temporary/{number}", self
            cb.put(self.key, number)

        def __del__(self) -> None:
            cb.delete(self.key)

    for number in range(OBJECTS):
        Temporary(number)

    def are_all_deleted() -> bool:
        gc.collect()  # again and again: it does nothing while the client's thread is amid a collection
        return not cb.keys("temporary/")

    eventually(are_all_deleted)


def test_so_they_may_in_a_function() -> None:
    @cb.function
    def collect(cloudburst, count):  # type: ignore[no-untyped-def]
        import gc

        finalized = []

        class Temporary:
            def __init__(self) -> None:
                self.me = self

            def __del__(self) -> None:
                cloudburst.put("collected", 1, lattice="counter")
                finalized.append(None)

        gc.set_threshold(20, 2, 2)
        for number in range(count):
            Temporary()
            cloudburst.put(f"other/{number % 5}", number)
        while len(finalized) < count:
            gc.collect()
        return count

    assert collect(OBJECTS).get(PATIENCE) == OBJECTS
    eventually(lambda: cb.get("collected") == OBJECTS)


def test_who_waits_amid_a_step_is_refused() -> None:
    client = cb.up()
    client.functions()
    with client._shell.loop.lock:
        with pytest.raises(RuntimeError, match="cannot wait for the runtime"):
            client.get("anything")
        client.put("from within", 1)
    eventually(lambda: cb.get("from within", None) == 1)


def put_and_delete_amid(store, lock) -> list[object]:  # type: ignore[no-untyped-def]
    """What is read after a finalizer's put, and after a put that follows its deletion."""
    for _ in range(4):  # from then on the store is not waited for
        store.put("k", "old")
    with lock:
        store.put("k", "finalized")
    first = store.get("k")
    for _ in range(4):
        store.put("k", "old")
    with lock:
        store.delete("k")
    store.put("k", "new")
    store.delete("other")
    return [first, store.get("k")]


def test_what_is_done_amid_a_step_is_not_overtaken() -> None:
    client = cb.up()
    for _ in range(10):
        assert put_and_delete_amid(client, client._shell.loop.lock) == ["finalized", "new"]


def test_nor_is_it_in_a_function() -> None:
    @cb.function
    def rounds(cloudburst):  # type: ignore[no-untyped-def]
        from cloudburst_runtime.shell.holding import RETURNING

        [loop] = RETURNING.loops
        return [put_and_delete_amid(cloudburst, loop.lock) for _ in range(10)]

    assert rounds().get(PATIENCE) == [["finalized", "new"]] * 10


def test_what_is_put_amid_the_last_step_is_stored() -> None:
    other = Client(ClientShell(directory_of(cb.up())), None)
    for number in range(4):
        other.put("progress", number)
    with other._shell.loop.lock:
        other.put("checkpoint", "saved")
    other.down()
    eventually(lambda: cb.get("checkpoint", None) == "saved")


def test_an_interrupt_that_waits_for_the_end_of_a_step_is_not_lost_to_an_alarm() -> None:
    client, called = cb.up(), []
    numbers = (signal.SIGINT, signal.SIGALRM)
    before = [signal.signal(number, lambda got, frame: called.append(frame and got)) for number in numbers]
    try:
        client.put("k", 1)
        with client._shell.loop.lock:
            for number in numbers:
                signal.raise_signal(number)
            assert called == []
        client._shell.loop.settle()
        assert sorted(called) == sorted(numbers)
    finally:
        for number, handler in zip(numbers, before, strict=True):
            signal.signal(number, handler)


@pytest.mark.filterwarnings("ignore:This process:DeprecationWarning")
def test_a_process_that_is_forked_amid_a_step_can_be_interrupted() -> None:
    cb.up().put("k", 1)
    with put_off():
        if not (pid := os.fork()):
            try:
                signal.raise_signal(signal.SIGINT)
            except KeyboardInterrupt:
                os._exit(0)
            os._exit(1)
    assert os.waitpid(pid, 0)[1] == 0


@pytest.mark.parametrize("lattice", [None, "counter"])
def test_a_put_that_another_signal_breaks_off_once_it_is_left_hides_nothing(lattice, monkeypatch) -> None:  # type: ignore[no-untyped-def]
    def terminated(*_: object) -> None:
        raise SystemExit

    for _ in range(4):
        cb.put("k", 1, lattice=lattice)
    with monkeypatch.context() as patch:
        patch.setattr(Own, "wrote", terminated)
        with pytest.raises(SystemExit):
            cb.put("k", 100, lattice=lattice)
    assert cb.get("k") == (104 if lattice else 100)
    cb.put("k", 1, lattice=lattice)
    assert cb.get("k") == (105 if lattice else 1)
