"""Finalizers that use the runtime: Python runs them anywhere, also amid the client's own steps."""

from __future__ import annotations

import gc
import weakref
from collections.abc import Iterator

import pytest

import cloudburst_nb as cb
from tests.processes.watching import PATIENCE, eventually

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
