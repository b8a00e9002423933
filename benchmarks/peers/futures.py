"""``concurrent.futures.ProcessPoolExecutor``, of the standard library."""

from __future__ import annotations

import multiprocessing
from concurrent.futures import ProcessPoolExecutor
from typing import ClassVar

from benchmarks import programs
from benchmarks.measure import Probe, timed
from benchmarks.peers.pools import CHUNKS_PER_WORKER, Pool


class Futures(Pool):
    """The standard library's pool."""

    label: ClassVar[str] = "ProcessPoolExecutor"
    how: ClassVar[str] = (
        "two forked workers, warmed; map() with a large chunksize; it has no store, arrays are sent"
    )
    life: ClassVar[str] = """
import time
start = time.time()
from concurrent.futures import ProcessPoolExecutor
import multiprocessing
imported = time.time()
def same(x): return x
pool = ProcessPoolExecutor(2, multiprocessing.get_context("fork"))
[future.result() for future in [pool.submit(same, 1), pool.submit(same, 2)]]
say(start, imported)
pool.shutdown()
"""

    def start(self) -> None:
        self.pool = ProcessPoolExecutor(self.workers, multiprocessing.get_context("fork"))
        self.warm()

    def waits(self, count: int, every: int, seconds: float) -> Probe:
        given = programs.waits_of(count, every, seconds)
        chunk = max(1, count // (programs.WAITING_MAX * CHUNKS_PER_WORKER))

        def once() -> list[float]:
            with ProcessPoolExecutor(programs.WAITING_MAX, multiprocessing.get_context("fork")) as pool:
                return list(pool.map(programs.fetch, given, chunksize=chunk))

        return timed(once, expect=given)

    def waits_in_rounds(self, rounds: int, count: int, seconds: float) -> Probe:
        given = [seconds] * count

        def once() -> list[list[float]]:
            with ProcessPoolExecutor(count, multiprocessing.get_context("fork")) as pool:
                return [list(pool.map(programs.fetch, given)) for _ in range(rounds)]

        return timed(once, expect=[given] * rounds)
