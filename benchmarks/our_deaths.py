"""This project's probes of a process that dies: how long a client is held up by that.

Law: that of `benchmarks.ours`, of which this is a part. A sample is one death, and every result is checked.

A stall of a second in one death of four moves no percentile of the operations, which are thousands. So of
each death only the longest is kept.
"""

from __future__ import annotations

import itertools
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from benchmarks import stores
from benchmarks.measure import Probe, check
from benchmarks.our_runtime import Runtime

KEYS = 200
"""Each store has some of them, and they are soon handed over."""
AROUND_SECONDS = 0.02
"""So long the operations go on before a death, and after it is made up for."""
DEATHS_MAX, OPERATIONS_A_DEATH = 8, 100
"""In a block; and for how many samples of other probes a death counts."""
MADE_UP_SECONDS_MAX = 60.0


class Deaths(Runtime):
    """The probes that kill."""

    def store_dies(self) -> Probe:
        """A put and a get of the same key, one key after the other."""
        numbers = itertools.count()

        def put_and_get() -> None:
            number = next(numbers)
            self.cb.put(key := f"key{number % KEYS}", number)
            check(self.cb.get(key), number)

        def kill() -> None:
            victim = self.client.stores()[-1].name
            stores.kill(self.client, victim)
            stores.wait_for(self.client, self._stores, without=victim)

        return _amid(put_and_get, kill)

    def executor_dies(self, length: int) -> Probe:
        """Calls of a chain of so many functions; the executor dies that gave the last result."""
        chain, last = self._chain(length), [""]

        def call() -> None:
            future = chain(1)
            check(future.get(), 1 + length)
            last[0] = future.executor

        def kill() -> None:
            count, victim = len(self._running()), last[0]
            stores.kill(self.client, victim)
            until = time.monotonic() + MADE_UP_SECONDS_MAX
            while victim in (running := self._running()) or len(running) < count:
                if time.monotonic() > until:
                    raise TimeoutError(f"no executor took the place of {victim}")
                time.sleep(AROUND_SECONDS)

        return _amid(call, kill)

    def _running(self) -> list[str]:
        return [executor.name for executor in self.client.status().executors]


def _amid(operation: Callable[[], None], kill: Callable[[], None]) -> Probe:
    """``kill`` returns when the death is made up for."""

    def death() -> None:
        time.sleep(AROUND_SECONDS)
        kill()
        time.sleep(AROUND_SECONDS)

    def block(count: int, seconds: float) -> list[float]:
        deaths = min(max(1, count // OPERATIONS_A_DEATH), DEATHS_MAX)
        operation()
        return [longest(operation, death) for _ in range(deaths)]

    return block


def longest(operation: Callable[[], object], meanwhile: Callable[[], object]) -> float:
    """In seconds, of operations that follow each other for as long as something else takes.

    Examples
    --------
    >>> longest(lambda: time.sleep(0.01), lambda: None) >= 0.01
    True
    """
    most = 0.0
    with ThreadPoolExecutor(1) as beside:
        other = beside.submit(meanwhile)
        while not (most and other.done()):
            began = time.perf_counter()
            operation()
            most = max(most, time.perf_counter() - began)
        other.result()
    return most
