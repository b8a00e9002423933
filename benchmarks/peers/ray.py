"""Ray, on this machine."""

from __future__ import annotations

import contextlib
import glob
import itertools
import logging
import math
import os
import statistics
from functools import partial
from typing import Any, ClassVar

from benchmarks import programs, work
from benchmarks.clients import amid_map, close_all, shared
from benchmarks.contender import Contender
from benchmarks.measure import Probe, rehearsed, timed, warm_up
from benchmarks.processes import children_of
from benchmarks.travelling import Define, Mapper

NAMESPACE = "benchmarks"
TRIES_MAX = 3
FIRST_CALLS, FIRST_SECONDS_MAX = 20, 1.0
"""The first few calls of a compiled graph can take longer than a whole block, so they go by count."""


class Worker:
    """What a Ray actor runs."""

    def __init__(self) -> None:
        self.value = 0

    def same(self, x: Any) -> Any:
        """No work."""
        return x

    def apply(self, function: Any, x: Any) -> Any:
        return function(x)

    def increment(self, x: int) -> int:
        """A little work."""
        return work.increment(x)

    def square(self, x: int) -> int:
        """A little work."""
        return work.square(x)

    def add(self, *numbers: int) -> int:
        """The sum."""
        return work.add(*numbers)

    def compute(self, seconds: float) -> float:
        return work.compute(seconds)

    def total(self, *arrays: Any) -> float:
        """The sum of arrays."""
        return work.total(*arrays)

    def bump(self) -> int:
        """One more."""
        self.value += 1
        return self.value

    def measured(self, kind: str, size: int, count: int, seconds: float) -> list[float]:
        """The object store, used from inside."""
        import ray

        value = work.value_of(size)
        kept = ray.put(value)
        return timed((lambda: ray.put(value)) if kind == "put" else (lambda: ray.get(kept)))(count, seconds)


class Ray(Contender):
    """A Ray instance of two processors with two actors.

    Parameters
    ----------
    actors
        Without them the processors are free for tasks, and only the probes of these can be had.
    """

    label: ClassVar[str] = "Ray"
    how: ClassVar[str] = (
        "two actors, which Ray advises for repeated small calls; results are passed as references, arrays "
        "lie in its object store; “compiled graph” is its experimental form for fixed graphs of actors; "
        "“tasks” are remote functions in an instance without actors, with a result for each part of a shuffle"
    )
    module: ClassVar[str] = "ray"
    distribution: ClassVar[str] = "ray"
    settle_seconds: ClassVar[float] = 0.25
    self_warming = (
        "compiled_noop",
        "compiled_chain",
        "compiled_further_hop",
        "compiled_square_increment",
        "compiled_fan",
    )
    life: ClassVar[str] = """
import time
start = time.time()
import ray
imported = time.time()
ray.init(num_cpus=2, include_dashboard=False, log_to_driver=False, logging_level="ERROR")
@ray.remote
class Worker:
    def same(self, x): return x
workers = [Worker.remote(), Worker.remote()]
ray.get([worker.same.remote(1) for worker in workers])
say(start, imported)
ray.shutdown()
"""

    def __init__(self, workers: int = 2, actors: bool = True) -> None:
        super().__init__(workers)
        self._actors_count = workers if actors else 0
        self._stations: list[Any] = []

    def start(self) -> None:
        self._init(num_cpus=self.workers, include_dashboard=False)
        kind = self.ray.remote(Worker)
        self.actors = [
            kind.options(name=f"worker{index}", num_cpus=1).remote() for index in range(self._actors_count)
        ]
        self.ray.get([actor.same.remote(1) for actor in self.actors])

    def attach(self, address: str) -> None:
        self._init(address=address)
        self.actors = [self.ray.get_actor(f"worker{index}") for index in range(2)]

    def _init(self, **options: Any) -> None:
        os.environ["RAY_ACCEL_ENV_VAR_OVERRIDE_ON_ZERO"] = "0"
        os.environ["RAY_USAGE_STATS_ENABLED"] = "0"
        import ray

        self.ray = ray
        ray.init(log_to_driver=False, logging_level=logging.ERROR, namespace=NAMESPACE, **options)

    def address(self) -> str:
        return str(self.ray.get_runtime_context().gcs_address)

    def stop(self) -> None:
        close_all(self._stations)
        if hasattr(self, "ray"):
            family = [os.getpid(), *children_of()]
            self.ray.shutdown()
            forget_semaphores(family)

    def noop(self) -> Probe:
        get, actor = self.ray.get, self.actors[0]
        return timed(lambda: get(actor.same.remote(1)), expect=1)

    def definer(self) -> Define:
        def define(function: Any) -> Mapper:
            kept, actors = self.ray.put(function), itertools.cycle(self.actors)
            return lambda items: self.ray.get([next(actors).apply.remote(kept, item) for item in items])

        return define

    def noop_with_own(self, kind: str) -> Probe:
        get, actor, item = self.ray.get, self.actors[0], work.OWN[kind]()
        return timed(lambda: get(actor.same.remote(item)).name, expect=item.name)

    def square_increment(self) -> Probe:
        get, (first, second) = self.ray.get, self.actors
        return timed(lambda: get(second.square.remote(first.increment.remote(1))), expect=4)

    def chain(self, length: int) -> Probe:
        def once() -> Any:
            value: Any = 1
            for index in range(length):
                value = self.actors[index % 2].increment.remote(value)
            return self.ray.get(value)

        return timed(once, expect=1 + length)

    def compiled_noop(self) -> Probe:
        """A no-op as a compiled graph."""
        return self._compiled(lambda given: self.actors[0].same.bind(given), (1,), 1)

    def compiled_chain(self, length: int) -> Probe:
        """A chain as a compiled graph."""

        def build(value: Any) -> Any:
            for index in range(length):
                value = self.actors[index % 2].increment.bind(value)
            return value

        return self._compiled(build, (1,), 1 + length)

    def compiled_further_hop(self, short: int, long: int) -> Probe:
        """A block of each length in turn, as the actors serve one graph at a time.

        Now and then the short graph is the slower one for a whole block: then it is measured again.
        """
        less, more = self.compiled_chain(short), self.compiled_chain(long)

        def block(count: int, seconds: float) -> list[float]:
            longer = more(count, seconds)
            for _ in range(TRIES_MAX):
                if (usual := statistics.median(less(count, seconds))) < statistics.median(longer):
                    break
            return [(took - usual) / (long - short) for took in longer]

        return block

    def compiled_square_increment(self) -> Probe:
        """``square(increment(x))`` as a compiled graph."""
        first, second = self.actors
        return self._compiled(lambda given: second.square.bind(first.increment.bind(given)), (1,), 4)

    def compiled_fan(self, width: int) -> Probe:
        """Increments and their sum as a compiled graph."""

        def build(given: Any) -> Any:
            parts = [self.actors[index % 2].increment.bind(given[index]) for index in range(width)]
            return self.actors[0].add.bind(*parts)

        return self._compiled(build, tuple(range(width)), sum(range(1, width + 1)))

    def _compiled(self, build: Any, args: tuple[int, ...], expected: int) -> Probe:
        """Compiled for each block and torn down after it: a compiled graph occupies its actors."""
        from ray.dag import InputNode

        def block(count: int, seconds: float) -> list[float]:
            with InputNode() as given:
                graph = build(given).experimental_compile()
            try:
                probe = timed(lambda: self.ray.get(graph.execute(*args)), expect=expected)
                probe(FIRST_CALLS, FIRST_SECONDS_MAX)
                warm_up(probe, count, seconds)
                return probe(count, seconds)
            finally:
                graph.teardown()

        return block

    def fan(self, width: int) -> Probe:
        def once() -> Any:
            parts = [self.actors[index % 2].increment.remote(index) for index in range(width)]
            return self.ray.get(self.actors[0].add.remote(*parts))

        return timed(once, expect=sum(range(1, width + 1)))

    def uneven(self, *seconds: float) -> Probe:
        pool = self.ray.util.ActorPool(self.actors)
        return timed(
            lambda: sorted(pool.map_unordered(lambda actor, each: actor.compute.remote(each), seconds)),
            expect=sorted(seconds),
        )

    def refilled(self, in_flight: int, *seconds: float) -> Probe:
        pool = self.ray.util.ActorPool(self.actors)
        submit = partial(pool.submit, lambda actor, each: actor.compute.remote(each))
        return programs.refilling(submit, pool.get_next_unordered, in_flight, seconds)

    def refilled_tasks(self, in_flight: int, *seconds: float) -> Probe:
        """Unlike with a pool of actors, all calls in flight have left the driver."""
        ray, compute = self.ray, self.ray.remote(work.compute)
        flying: list[Any] = []

        def take() -> float:
            [ended], flying[:] = ray.wait(flying)
            return float(ray.get(ended))

        return programs.refilling(lambda each: flying.append(compute.remote(each)), take, in_flight, seconds)

    def behind_own_tasks(self, *seconds: float) -> Probe:
        """There are no priorities, but functions take turns at the workers."""
        ray, compute, same = self.ray, self.ray.remote(work.compute), self.ray.remote(work.same)
        return programs.passing(
            lambda: [compute.remote(each) for each in seconds], ray.get, lambda: ray.get(same.remote(1))
        )

    def shuffle_by_client(self, width: int, size: int) -> Probe:
        tasks = {raw: self.ray.remote(raw) for raw in (programs.split, programs.merge)}

        def mapped(raw: Any, *columns: Any) -> Any:
            return self.ray.get(list(map(tasks[raw].remote, *columns)))

        return programs.shuffling_by(mapped, width, size)

    def shuffle_of_tasks(self, width: int, size: int) -> Probe:
        """Each part is a result of its own, as in the shuffle of Ray's documentation."""
        split, merge = self.ray.remote(num_returns=width)(programs.split), self.ray.remote(programs.merge)

        def once() -> Any:
            outputs = [split.remote(seed, size, width) for seed in range(width)]
            return self.ray.get([merge.remote(*parts) for parts in zip(*outputs, strict=True)])

        return timed(once, expect=programs.shuffled(width, size))

    def tree_of_tasks(self, widths: list[int], seconds: float) -> Probe:
        ray = self.ray

        def branch(widths: list[int], seconds: float) -> int:
            if not widths:
                return work.leaf(seconds)
            return int(sum(ray.get([task.remote(widths[1:], seconds) for _ in range(widths[0])])))

        task = ray.remote(branch)
        return rehearsed(timed(lambda: ray.get(task.remote(widths, seconds)), expect=math.prod(widths)))

    def beside_map(self, count: int, seconds: float) -> Probe | None:
        return amid_map(self, "ray", self._stations, self.noop(), [seconds] * count)

    def burst(self, count: int) -> Probe:
        first, second = self.actors

        def once() -> Any:
            return self.ray.get(
                [(second if index % 2 else first).same.remote(index) for index in range(count)]
            )

        return timed(once, expect=list(range(count)), each=count)

    def web(self, count: int) -> Probe:
        def one(actor: Any, x: int) -> Any:
            return actor.add.remote(actor.increment.remote(x), actor.square.remote(x))

        return timed(
            lambda: self.ray.get([one(self.actors[x % 2], x) for x in range(count)]),
            expect=work.web_of(count),
            each=3 * count,
        )

    def from_clients(self, clients: int, count: int) -> Probe | None:
        """Calls from several client processes."""
        return shared(self, "ray", self._stations, clients, count)

    def mapped_files(self, count: int, size: int) -> Probe:
        dealt = list(zip(itertools.cycle(self.actors), work.files(count, size)))
        once = lambda: self.ray.get([actor.apply.remote(len, file) for actor, file in dealt])  # noqa: E731
        return timed(once, expect=[size] * count, each=count)

    def there_and_back(self, size: int, as_bytes: bool = False) -> Probe:
        get, actor, value = self.ray.get, self.actors[0], work.value_of(size, as_bytes)
        return timed(lambda: memoryview(get(actor.same.remote(value))).nbytes, expect=size)

    def arrays(self, size: int, state: str) -> Probe:
        arrays, actor = work.new_arrays(size), self.actors[0]
        kept: list[Any] = []

        def store() -> None:
            kept[:] = [self.ray.put(array) for array in arrays]

        store()
        return timed(
            lambda: self.ray.get(actor.total.remote(*kept)),
            expect=work.sum_of_arrays(size),
            before=store if state == "cold" else None,
        )

    def over_stored(self, count: int, size: int) -> Probe:
        """The actors take turns."""
        return self._over_stored([actor.total for actor in self.actors], count, size)

    def over_stored_tasks(self, count: int, size: int) -> Probe:
        return self._over_stored([self.ray.remote(work.total)], count, size)

    def _over_stored(self, totals: list[Any], count: int, size: int) -> Probe:
        arrays, kept = work.new_data(count, size), list[Any]()

        def store() -> None:
            kept[:] = map(self.ray.put, arrays)

        def once() -> Any:
            return self.ray.get([totals[at % len(totals)].remote(each) for at, each in enumerate(kept)])

        return timed(once, expect=work.sums_of_data(count, size), before=store)

    def counter(self) -> Probe:
        actor = self.actors[0]
        return timed(lambda: self.ray.get(actor.bump.remote()))

    def put(self, size: int) -> Probe:
        value = work.value_of(size)
        return timed(lambda: self.ray.put(value))

    def get(self, size: int) -> Probe:
        kept = self.ray.put(work.value_of(size))
        return timed(lambda: self.ray.get(kept))

    def put_and_get(self, kind: str, size: int) -> Probe:
        data = work.data_of(kind, size)
        return timed(lambda: len(self.ray.get(self.ray.put(data))), expect=len(data))

    def put_inside(self, size: int) -> Probe:
        return self._inside("put", size)

    def get_inside(self, size: int) -> Probe:
        return self._inside("get", size)

    def _inside(self, kind: str, size: int) -> Probe:
        actor = self.actors[0]
        return lambda count, seconds: list(self.ray.get(actor.measured.remote(kind, size, count, seconds)))


def forget_semaphores(pids: list[int]) -> None:
    """Remove what compiled graphs of these processes have left in shared memory: Ray does not."""
    for pid in pids:
        for kind in ("hdr", "obj"):
            for path in glob.glob(f"/dev/shm/sem.{kind}{pid}-*"):
                with contextlib.suppress(OSError):
                    os.unlink(path)
