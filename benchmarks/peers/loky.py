"""loky: a pool that survives crashes and pickles what is defined in a notebook."""

from __future__ import annotations

from typing import ClassVar

from benchmarks import work
from benchmarks.measure import Probe, timed
from benchmarks.peers.pools import Pool
from benchmarks.travelling import Define


class Loky(Pool):
    """loky's reusable pool."""

    label: ClassVar[str] = "loky"
    how: ClassVar[str] = (
        "get_reusable_executor() with two workers, warmed and kept; functions from a module; arrays are sent"
    )
    module: ClassVar[str] = "loky"
    distribution: ClassVar[str] = "loky"
    life: ClassVar[str] = """
import time
start = time.time()
import loky
imported = time.time()
def same(x): return x
pool = loky.get_reusable_executor(max_workers=2, timeout=None)
[future.result() for future in [pool.submit(same, 1), pool.submit(same, 2)]]
say(start, imported)
pool.shutdown()
"""

    def start(self) -> None:
        import loky

        self.pool = loky.get_reusable_executor(max_workers=self.workers, timeout=None)
        self.warm()

    def definer(self) -> Define:
        """A chunk for each worker, as the function goes with each."""
        return lambda function: (
            lambda items: list(self.pool.map(function, items, chunksize=-(-len(items) // self.workers)))
        )

    def mapped_items(self, count: int) -> Probe:
        items = work.items(count)
        return timed(self._in_chunks(work.same, items), expect=items, each=count)

    def noop_with_own(self, kind: str) -> Probe:
        submit, item = self.pool.submit, work.OWN[kind]()
        return timed(lambda: submit(work.same, item).result().name, expect=item.name)
