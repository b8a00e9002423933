"""What the two process pools with the interface of ``concurrent.futures`` have in common.

Law: a pool has no store: arrays are sent with each call, and every link of a chain comes back first.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from functools import partial
from typing import Any

from benchmarks import programs, work
from benchmarks.contender import Contender
from benchmarks.measure import Probe, timed

CHUNKS_PER_WORKER = 4


class Pool(Contender):
    """A started and warmed pool of two processes."""

    pool: Executor

    def warm(self) -> None:
        """One call on each worker, so that both are there."""
        for future in [self.pool.submit(work.same, index) for index in range(4 * self.workers)]:
            future.result()

    def stop(self) -> None:
        if hasattr(self, "pool"):
            self.pool.shutdown()

    def noop(self) -> Probe:
        submit = self.pool.submit
        return timed(lambda: submit(work.same, 1).result(), expect=1)

    def square_increment(self) -> Probe:
        submit = self.pool.submit
        return timed(lambda: submit(work.square, submit(work.increment, 1).result()).result(), expect=4)

    def chain(self, length: int) -> Probe:
        submit = self.pool.submit

        def once() -> Any:
            value = 1
            for _ in range(length):
                value = submit(work.increment, value).result()
            return value

        return timed(once, expect=1 + length)

    def fan(self, width: int) -> Probe:
        submit = self.pool.submit

        def once() -> Any:
            parts = [submit(work.increment, index) for index in range(width)]
            return submit(work.add, *[part.result() for part in parts]).result()

        return timed(once, expect=sum(range(1, width + 1)))

    def burst(self, count: int) -> Probe:
        submit = self.pool.submit

        def once() -> list[Any]:
            return [future.result() for future in [submit(work.same, index) for index in range(count)]]

        return timed(once, expect=list(range(count)), each=count)

    def uneven(self, *seconds: float) -> Probe:
        return timed(lambda: list(self.pool.map(work.compute, seconds)), expect=list(seconds))

    def even(self, count: int, *seconds: float) -> Probe:
        return timed(self._in_chunks(work.compute, seconds * count), expect=[*seconds] * count)

    def _in_chunks(self, function: Any, items: Sequence[Any]) -> Callable[[], list[Any]]:
        chunk = max(1, len(items) // (self.workers * CHUNKS_PER_WORKER))
        return lambda: list(self.pool.map(function, items, chunksize=chunk))

    def refilled(self, in_flight: int, *seconds: float) -> Probe:
        return programs.refilling_futures(partial(self.pool.submit, work.compute), in_flight, seconds)

    def downloads(self, count: int, wait_seconds: float, seconds: float) -> Probe:
        def once() -> list[float]:
            with ThreadPoolExecutor(count) as threads:
                downloaded = threads.map(programs.download, [wait_seconds] * count, [seconds] * count)
                return list(self.pool.map(programs.plot, downloaded))

        return timed(once, expect=[seconds] * count, before=self.restart)

    def behind_own(self, *seconds: float) -> Probe:
        submit = self.pool.submit
        return programs.passing(
            lambda: [submit(work.compute, each) for each in seconds],
            lambda futures: [future.result() for future in futures],
            lambda: submit(work.same, 1).result(),
        )

    def shuffle(self, width: int, size: int) -> Probe:
        return programs.shuffling_by(self.pool.map, width, size)

    def mapped_files(self, count: int, size: int) -> Probe:
        return timed(self._in_chunks(len, work.files(count, size)), expect=[size] * count, each=count)

    def mapped(self, count: int) -> Probe:
        return timed(self._in_chunks(work.same, range(count)), expect=list(range(count)), each=count)

    def there_and_back(self, size: int, as_bytes: bool = False) -> Probe:
        submit, value = self.pool.submit, work.value_of(size, as_bytes)
        return timed(lambda: memoryview(submit(work.same, value).result()).nbytes, expect=size)

    def arrays(self, size: int, state: str) -> Probe:
        submit, arrays = self.pool.submit, work.new_arrays(size)
        return timed(lambda: submit(work.total, *arrays).result(), expect=work.sum_of_arrays(size))
