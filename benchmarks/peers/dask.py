"""Dask distributed, on this machine."""

from __future__ import annotations

import math
import operator
from typing import Any, ClassVar

from benchmarks import programs, work
from benchmarks.clients import amid_map, close_all, shared
from benchmarks.contender import Contender
from benchmarks.measure import Probe, timed
from benchmarks.travelling import Define, Mapper


class Count:
    """What a Dask actor holds."""

    def __init__(self) -> None:
        self.value = 0

    def increment(self) -> int:
        """One more."""
        self.value += 1
        return self.value


def branch(widths: list[int], seconds: float) -> int:
    """A node of a tree of tasks; one that waits gives up its worker's thread meanwhile."""
    import distributed

    if not widths:
        return work.leaf(seconds)
    with distributed.worker_client() as client:
        below = client.map(branch, [widths[1:]] * widths[0], seconds=seconds, pure=False)
        return int(sum(client.gather(below)))


class Dask(Contender):
    """A `LocalCluster` and its client."""

    label: ClassVar[str] = "Dask distributed"
    how: ClassVar[str] = (
        "LocalCluster of two single-threaded processes without dashboard, a client that talks to the workers "
        "directly; results are passed as futures, arrays scattered to a worker, the counter is an actor, "
        "whose calls avoid the scheduler and are several times faster than the tasks of all other cases; "
        "tasks make tasks by worker_client(), and a short one beside a map has a higher priority"
    )
    module: ClassVar[str] = "distributed"
    distribution: ClassVar[str] = "distributed"
    life: ClassVar[str] = """
import time
start = time.time()
import distributed
imported = time.time()
cluster = distributed.LocalCluster(n_workers=2, threads_per_worker=1, processes=True, dashboard_address=None)
client = distributed.Client(cluster, direct_to_workers=True)
def same(x): return x
client.submit(same, 1).result()
say(start, imported)
client.close()
cluster.close()
"""

    def __init__(self, workers: int = 2) -> None:
        super().__init__(workers)
        self._stations: list[Any] = []

    def start(self) -> None:
        import dask
        import distributed

        # Suspended for five minutes, while others are measured, it would take its workers for dead.
        dask.config.set({"distributed.scheduler.worker-ttl": None})
        self.cluster = distributed.LocalCluster(
            n_workers=self.workers, threads_per_worker=1, processes=True, dashboard_address=None
        )
        self.client = distributed.Client(self.cluster, direct_to_workers=True)
        self.client.wait_for_workers(self.workers)
        self.client.submit(work.same, 1, pure=False).result()

    def attach(self, address: str) -> None:
        import distributed

        self.client = distributed.Client(address, direct_to_workers=True)

    def address(self) -> str:
        return str(self.cluster.scheduler_address)

    def stop(self) -> None:
        close_all(self._stations)
        for name in ("client", "cluster"):
            if hasattr(self, name):
                getattr(self, name).close()

    def noop(self) -> Probe:
        submit = self.client.submit
        return timed(lambda: submit(work.same, 1, pure=False).result(), expect=1)

    def definer(self) -> Define:
        def define(function: Any) -> Mapper:
            client = self.client
            kept = client.scatter(function, broadcast=True, direct=True, hash=False)
            return lambda items: client.gather(
                client.map(operator.call, [kept] * len(items), items, pure=False)
            )

        return define

    def noop_with_own(self, kind: str) -> Probe:
        submit, item = self.client.submit, work.OWN[kind]()
        return timed(lambda: submit(work.same, item, pure=False).result().name, expect=item.name)

    def square_increment(self) -> Probe:
        submit = self.client.submit
        return timed(
            lambda: submit(work.square, submit(work.increment, 1, pure=False), pure=False).result(),
            expect=4,
        )

    def chain(self, length: int) -> Probe:
        submit = self.client.submit

        def once() -> Any:
            value: Any = 1
            for _ in range(length):
                value = submit(work.increment, value, pure=False)
            return value.result()

        return timed(once, expect=1 + length)

    def fan(self, width: int) -> Probe:
        client = self.client

        def once() -> Any:
            parts = client.map(work.increment, range(width), pure=False)
            return client.submit(work.add, *parts, pure=False).result()

        return timed(once, expect=sum(range(1, width + 1)))

    def burst(self, count: int) -> Probe:
        client = self.client

        def once() -> Any:
            return client.gather([client.submit(work.same, index, pure=False) for index in range(count)])

        return timed(once, expect=list(range(count)), each=count)

    def web(self, count: int) -> Probe:
        def once() -> Any:
            parts = [self.client.map(raw, range(count), pure=False) for raw in (work.increment, work.square)]
            return self.client.gather(self.client.map(work.add, *parts, pure=False))

        return timed(once, expect=work.web_of(count), each=3 * count)

    def uneven(self, *seconds: float) -> Probe:
        client = self.client
        return timed(
            lambda: client.gather(client.map(work.compute, seconds, pure=False)), expect=list(seconds)
        )

    def refilled(self, in_flight: int, *seconds: float) -> Probe:
        import distributed

        ending = distributed.as_completed(with_results=True, loop=self.client.loop)
        return programs.refilling(
            lambda each: ending.add(self.client.submit(work.compute, each, pure=False)),
            lambda: next(ending)[1],
            in_flight,
            seconds,
        )

    def shuffle(self, width: int, size: int) -> Probe:
        """A reduce task is given all that the map tasks have made: with a task that picks each part, as
        ``delayed(nout=…)`` makes, it takes two to seven times as long on one machine."""
        client = self.client

        def once() -> Any:
            outputs = client.map(programs.split, range(width), size=size, width=width, pure=False)
            return client.gather(
                [client.submit(programs.merge_at, index, *outputs, pure=False) for index in range(width)]
            )

        return timed(once, expect=programs.shuffled(width, size))

    def shuffle_by_client(self, width: int, size: int) -> Probe:
        client = self.client
        return programs.shuffling_by(
            lambda *given: client.gather(client.map(*given, pure=False)), width, size
        )

    def tree(self, widths: list[int], seconds: float) -> Probe:
        submit = self.client.submit
        return timed(lambda: submit(branch, widths, seconds, pure=False).result(), expect=math.prod(widths))

    def behind_own(self, *seconds: float) -> Probe:
        client = self.client
        return programs.passing(
            lambda: client.map(work.compute, seconds, pure=False),
            client.gather,
            lambda: client.submit(work.same, 1, pure=False, priority=1).result(),
        )

    def beside_map(self, count: int, seconds: float) -> Probe | None:
        """Without a priority, a task waits for all that were submitted before it."""
        short = timed(lambda: self.client.submit(work.same, 1, pure=False, priority=1).result(), expect=1)
        return amid_map(self, "dask", self._stations, short, [seconds] * count)

    def mapped(self, count: int) -> Probe:
        client = self.client
        return timed(
            lambda: client.gather(client.map(work.same, range(count), pure=False)),
            expect=list(range(count)),
            each=count,
        )

    def from_clients(self, clients: int, count: int) -> Probe | None:
        """Calls from several client processes."""
        return shared(self, "dask", self._stations, clients, count)

    def there_and_back(self, size: int, as_bytes: bool = False) -> Probe:
        submit, value = self.client.submit, work.value_of(size, as_bytes)
        return timed(lambda: memoryview(submit(work.same, value, pure=False).result()).nbytes, expect=size)

    def arrays(self, size: int, state: str) -> Probe:
        client, arrays = self.client, work.new_arrays(size)
        here, there = sorted(client.scheduler_info()["workers"])[:2]
        where = here if state == "hot" else there
        kept: list[Any] = []

        def scatter() -> None:
            kept[:] = client.scatter(arrays, workers=[here], direct=True, hash=False)

        scatter()
        return timed(
            lambda: client.submit(work.total, *kept, workers=[where], pure=False).result(),
            expect=work.sum_of_arrays(size),
            before=scatter if state == "cold" else None,
        )

    def over_stored(self, count: int, size: int) -> Probe:
        """They are scattered to the workers beforehand, so none has to move."""
        client, arrays, kept = self.client, work.new_data(count, size), list[Any]()

        def scatter() -> None:
            kept[:] = client.scatter(arrays, direct=True, hash=False)

        return timed(
            lambda: client.gather(client.map(work.total, kept, pure=False)),
            expect=work.sums_of_data(count, size),
            before=scatter,
        )

    def counter(self) -> Probe:
        count = self.client.submit(Count, actor=True).result()
        return timed(lambda: count.increment().result())

    def put(self, size: int) -> Probe:
        client, value = self.client, work.value_of(size)
        return timed(lambda: client.scatter(value, direct=True, hash=False))

    def get(self, size: int) -> Probe:
        future = self.client.scatter(work.value_of(size), direct=True, hash=False)
        return timed(lambda: self.client.gather(future, direct=True))
