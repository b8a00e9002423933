"""This project's probes of values in the store, and of consistency levels.

Law: that of `benchmarks.ours`, of which this is a part.
"""

from __future__ import annotations

import itertools
import time
from collections.abc import Callable
from typing import Any

from benchmarks import dags, stores, work
from benchmarks.measure import Operation, Probe, abreast, all_but, check, sparing, timed
from benchmarks.our_runtime import Call, Runtime
from benchmarks.writers import Writers


class State(Runtime):
    """The probes that put and get."""

    # ------------------------------------------------------------ arrays and state

    def arrays(self, size: int, state: str) -> Probe:
        call, store = self._stored_arrays(size)
        return timed(
            lambda: call().get(), expect=work.sum_of_arrays(size), before=store if state == "cold" else None
        )

    def arrays_unmapped(self, size: int) -> Probe:
        """Cold arrays that all stay, so that each lies in memory which no executor has touched."""
        call, store = self._stored_arrays(size, deletes=False)
        return sparing(timed(lambda: call().get(), expect=work.sum_of_arrays(size), before=store), 1)

    def around_sum(self, size: int) -> Probe:
        """What a call that sums hot arrays takes besides the sum."""
        call = self._stored_arrays(size, work.time_of_total)[0]
        return all_but(lambda: call().get())

    def summing(self, size: int) -> Call:
        return self._stored_arrays(size)[0]

    def _stored_arrays(
        self, size: int, sums: Callable[..., float] = work.total, deletes: bool = True
    ) -> tuple[Call, Callable[[], None]]:
        """What sums ten arrays of the store, and what puts new ones in their place."""
        total = self._function(sums.__name__, sums)
        arrays = work.new_arrays(size)
        kept: list[str] = []

        def store() -> None:
            for key in kept if deletes else ():
                self.cb.delete(key)
            kept[:] = [f"array{next(self._names)}" for _ in arrays]
            for key, array in zip(kept, arrays, strict=True):
                self.cb.put(key, array)

        store()
        return lambda: total(*[self.cb.ref(key) for key in kept]), store

    def there_and_back(self, size: int, as_bytes: bool = False) -> Probe:
        same, value = self.same, work.value_of(size, as_bytes)
        return timed(lambda: memoryview(same(value).get()).nbytes, expect=size)

    def counter(self) -> Probe:
        call = self.counting()
        before = self.cb.get("counter", 0)
        call().get()
        check(self.cb.get("counter"), before + 1)  # once: a counter that a client holds is slower to add to
        return timed(lambda: call().get())

    def counting(self) -> Call:
        def bump(cloudburst: Any) -> None:
            cloudburst.put("counter", 1, lattice="counter")

        counted: Call = self._function("bump", bump)
        return counted

    def put(self, size: int) -> Probe:
        value = work.value_of(size)
        return timed(lambda: self.cb.put(f"value{size}", value))

    def put_read(self, size: int) -> Probe:
        return self.put_read_operation(size).probe()

    def put_read_operation(self, size: int) -> Operation:
        """Before each put a function reads the key, so that its executor holds it."""
        value, read = (
            work.value_of(size),
            self._function("read_one", lambda cloudburst: len(cloudburst.get("read"))),
        )
        self.cb.put("read", value)
        return Operation(lambda: self.cb.put("read", value), before=lambda: check(read().get(), size))

    def get_first(self, size: int) -> Probe:
        return self.get_first_operation(size).probe()

    def get_first_operation(self, size: int) -> Operation:
        """Of a key that a function has just put."""
        write = self._function(
            f"write{size}", lambda cloudburst, key: cloudburst.put(key, work.value_of(size))
        )
        key = ""

        def anew() -> None:
            nonlocal key
            if key:
                self.cb.delete(key)
            key = f"first{next(self._names)}"
            write(key).get()

        return Operation(lambda: self.cb.get(key).nbytes, expect=size, before=anew)

    def put_and_get(self, kind: str, size: int) -> Probe:
        data = work.data_of(kind, size)

        def once() -> int:
            self.cb.put(kind, data)
            return len(self.cb.get(kind))

        return timed(once, expect=len(data))

    def put_kept(self, size: int) -> Probe:
        value = work.value_of(size)
        return sparing(timed(lambda: self.cb.put(f"kept{next(self._names)}", value)))

    def get(self, size: int) -> Probe:
        self.cb.put(f"value{size}", work.value_of(size))
        return timed(lambda: self.cb.get(f"value{size}"))

    def puts_in_flight(self, writers: int, puts: int) -> Probe:
        """Small puts by so many writers at once; the time for one."""
        many = Writers(self.address().removeprefix("unix:"), writers)
        return lambda count, seconds: [many.put(puts)]

    def put_inside(self, size: int) -> Probe:
        return self._inside("put", size)

    def get_inside(self, size: int) -> Probe:
        self.cb.put(f"inside{size}", work.value_of(size))
        return self._inside("get", size)

    def added_inside(self, lattice: str) -> Probe:
        def adding(cloudburst: Any, key: str, lattice: str, count: int, seconds: float) -> list[float]:
            values = ({n % 1_000: n} if lattice == "map" else n for n in itertools.count())
            return timed(lambda: cloudburst.put(key, next(values), lattice))(count, seconds)

        inside = self._function("adding", adding)
        return lambda count, seconds: inside(f"added{next(self._names)}", lattice, count, seconds).get()

    def _inside(self, kind: str, size: int) -> Probe:
        def measured(cloudburst: Any, kind: str, size: int, count: int, seconds: float) -> list[float]:
            key, value = f"inside{size}", work.value_of(size)
            one = timed(
                (lambda: cloudburst.put(key, value)) if kind == "put" else (lambda: cloudburst.get(key))
            )
            return one(count, seconds)

        inside = self._function("measured", measured)
        return lambda count, seconds: inside(kind, size, count, seconds).get()

    # ------------------------------------------------------------ consistency levels

    def random_dag(self, level: str, *levels: str) -> Probe:
        """A random DAG, from the call to its result; each is run at all ``levels`` before the next one."""

        def one(level: str) -> Probe:
            call = self.drawing(level)
            return timed(lambda: call().get())

        return self._part(level, levels, lambda: abreast({each: one(each) for each in levels}))

    def drawing(self, level: str) -> Call:
        pipes, draws = self._random_dags(level), dags.draw(1, level)

        def call() -> Any:
            shape, given = next(draws)
            return pipes[shape](consistency=level, **given)

        return call

    def gossip_bytes(self, puts: int) -> Probe:
        """What the stores send each other for a put of eight bytes."""
        return lambda *_: [stores.gossip_bytes(puts)]

    def growth_bytes(self, elements: int, puts: int) -> Probe:
        """What the stores send each other for one element more in a set of so many."""
        return lambda *_: [stores.growth(elements, puts)[0]]

    def growth_seconds(self, elements: int, puts: int) -> Probe:
        """How long two stores work for that."""
        return lambda *_: [stores.growth(elements, puts)[1]]

    def repair(self, keys: int) -> Probe:
        """From ``kill -9`` of a store until so many keys have two copies again, on as many stores."""
        stores.fill(self.client, keys)

        def block(count: int, seconds: float) -> list[float]:
            victim = self.client.stores()[-1].name
            began = time.perf_counter()
            stores.kill(self.client, victim)
            stores.wait_for(self.client, self._stores, without=victim)
            return [time.perf_counter() - began]

        return block

    def session_bytes(self, level: str) -> Probe:
        """What a random DAG has carried along at its end."""
        pipes, draws = self._random_dags(level), dags.draw(2, level)

        def block(count: int, seconds: float) -> list[float]:
            samples: list[float] = []

            def once() -> None:
                shape, given = next(draws)
                samples.append(float(pipes[shape](consistency=level, **given).get()))

            timed(once)(count, seconds)
            return samples

        return block

    def _random_dags(self, level: str) -> list[Any]:
        """The shapes as DAGs, over keys that are there."""
        if "dags" not in self._made:
            names = [self._function(name, dags.visit).name for name in dags.FUNCTIONS]
            self._made["dags"] = [
                self.cb.dag(
                    f"shape{number}",
                    functions=names[: 1 + max(end for _, end in edges)],
                    edges=[(names[start], names[end]) for start, end in edges],
                )
                for number, edges in enumerate(dags.SHAPES)
            ]
        if level not in self._made:
            self._made[level] = True
            for number in range(dags.KEYS):
                self.cb.put(dags.key(level, number), 0)
        return list(self._made["dags"])
