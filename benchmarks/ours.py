"""This project as a contender: two executors, as any user would use it.

Law: public names of `cloudburst_nb` only, but for what `benchmarks.writers` and `benchmarks.large_put` do.
"""

from __future__ import annotations

import asyncio
import itertools
import shutil
import tempfile
import time
from collections.abc import Callable
from functools import partial
from typing import Any, ClassVar

from benchmarks import dags, large_put, pauses, stores, work
from benchmarks.clients import amid_map, close_all, shared
from benchmarks.measure import Probe, all_but, timed
from benchmarks.our_programs import Programs
from benchmarks.writers import Writers

Call = Callable[[], Any]
"""Makes a call, and returns its future."""
Staged = Callable[[int, float], list[dict[str, float]]]
"""Takes a block of samples, as a probe does, each of which is the time of all stages."""


class Cloudburst(Programs):
    """This project.

    Parameters
    ----------
    executors, policy, trace, spin_us
        As for `cloudburst_nb.up`; the number of executors is fixed, since that of the peers is.
    grows
        Whether more executors may be forked, as by default; ``executors`` is the minimum then.
    stores
        How many processes keep keys.
    durable
        Whether with a ``state_dir``, which is removed at the end.
    only_for
        Which cases a runtime is kept for, where what one leaves behind would disturb others.
    """

    label: ClassVar[str] = "cloudburst-nb"
    how: ClassVar[str] = "cb.up() with two executors; cloud functions, DAGs, and arrays in the store"
    module: ClassVar[str] = "cloudburst_nb"
    distribution: ClassVar[str] = "cloudburst-nb"
    life: ClassVar[str] = """
import time
start = time.time()
import cloudburst_nb as cb
imported = time.time()
cb.up(executors=(2, 2))
@cb.function
def same(x): return x
same(1).get(timeout=60)
say(start, imported)
cb.down()
"""

    def __init__(
        self,
        executors: int = 2,
        policy: str = "locality",
        only_for: str = "",
        trace: bool = False,
        durable: bool = False,
        stores: int = 1,
        spin_us: int | None = None,
        grows: bool = False,
    ) -> None:
        self._spin_us = spin_us
        self._state_dir = tempfile.mkdtemp(prefix="bench-state-", dir=".") if durable else None
        self._trace = trace
        self._stores = stores
        self._executors = executors if grows else (executors, executors)
        self._policy = policy
        self._only_for = only_for
        self._names = itertools.count()
        self._stations: list[Any] = []
        self._made: dict[str, Any] = {}
        self._traced: dict[tuple[Any, ...], tuple[Staged, list[list[dict[str, float]]]]] = {}

    def start(self) -> None:
        import cloudburst_nb as cb

        self.cb = cb
        self.client = cb.up(
            executors=self._executors,
            policy=self._policy,
            name=self._only_for or "local",
            trace=self._trace,
            state_dir=self._state_dir,
            stores=self._stores,
            spin_us=self._spin_us,
        )
        if self._stores > 1:
            stores.wait_for(self.client, self._stores)
        self.same = cb.function(work.same, name="same")
        self.same(1).get(timeout=60)

    def attach(self, address: str) -> None:
        import cloudburst_nb as cb

        self.cb = cb
        self.client = cb.connect(address)
        self.same = cb.get_function("same")

    def address(self) -> str:
        return str(self.client.address)

    def stop(self) -> None:
        close_all(self._stations)
        if hasattr(self, "cb"):
            self.cb.down()
        if self._state_dir is not None:
            shutil.rmtree(self._state_dir, ignore_errors=True)

    # ------------------------------------------------------------ calls

    def noop(self) -> Probe:
        same = self.same
        return timed(lambda: same(1).get(), expect=1)

    def noop_after(self, pause: float) -> Probe:
        """The caller works for so many seconds before each call."""
        return timed(lambda: self.same(1).get(), expect=1, before=partial(pauses.work_for, pause))

    def processor_time_after(self, pause: float) -> Probe:
        return pauses.processor_time(lambda: self.same(1).get(), pause)

    def noop_with_own(self, kind: str) -> Probe:
        same, item = self.same, work.OWN[kind]()
        return timed(lambda: same(item).get().name, expect=item.name)

    def noop_with_new_key(self) -> Probe:
        """The executor has to fetch what the call is given."""
        key = ""

        def put() -> None:
            nonlocal key
            key = f"given{next(self._names)}"
            self.cb.put(key, 1)

        return timed(lambda: self.same(self.cb.ref(key)).get(), expect=1, before=put)

    def looked_up(self, count: int, copy: bool) -> Probe:
        """One of so many entries of a dict that is given by reference."""
        self.cb.put("table", {index: str(index) for index in range(count)})
        look, table = self._function("look", lambda table: table[7]), self.cb.ref("table", copy=copy)
        return timed(lambda: look(table).get(), expect="7")

    def nested(self) -> Probe:
        def outer(x: int) -> Any:
            import cloudburst_nb

            return cloudburst_nb.get_function("same")(x).get()

        call = self._function("outer", outer)
        return timed(lambda: call(1).get(), expect=1)

    def rewritten(self, size: int) -> Probe:
        self.cb.put("state", work.value_of(size))
        step = self._function("step", lambda cloudburst: cloudburst.put("state", cloudburst.get("state") + 1))
        return timed(lambda: step().get())

    def polled(self) -> Probe:
        def once() -> Any:
            future = self.same(1)
            while not future.done():
                pass
            return future.get()

        return timed(once, expect=1)

    def turns(self, count: int = 20) -> Probe:
        """Each of two functions reads a key until the other has written it."""

        def play(cloudburst: Any, key: str, first: int) -> None:
            for turn in range(first, count, 2):
                while (cloudburst.get(key) or 0) != turn:
                    time.sleep(1e-4)
                cloudburst.put(key, turn + 1)

        def once() -> None:
            key, player = f"turn{next(self._names)}", self._function("play", play)
            self.cb.gather([player(key, 0), player(key, 1)])

        return timed(once, each=count)

    def stage(self, name: str, making: str, *args: Any) -> Probe:
        """What one stage takes of the calls that a method makes; the runtime must be traced."""
        return self._stage(name, (making, args), lambda: partial(_stages_of, getattr(self, making)(*args)))

    def put_stage(self, name: str, size: int) -> Probe:
        """What one stage takes of the put of an array."""
        return self._stage(
            name,
            ("put", size),
            lambda: partial(large_put.stages_of, partial(self.cb.put, "staged", work.value_of(size))),
        )

    def _stage(self, name: str, of: tuple[Any, ...], make: Callable[[], Staged]) -> Probe:
        """The stage that is asked for first has the samples taken, and the others are read off the same."""
        if of not in self._traced:
            self._traced[of] = make(), []
        staged, blocks = self._traced[of]
        rounds = itertools.count()

        def block(count: int, seconds: float) -> list[float]:
            index = next(rounds)
            if index == len(blocks):
                blocks.append(staged(count, seconds))
            return [took.get(name, 0.0) for took in blocks[index]]  # a single function has no hop

        return block

    def calling(self) -> Call:
        return lambda: self.same(1)

    def noop_awaited(self) -> Probe:
        """The same call with ``await``, in one event loop per block."""
        return lambda count, seconds: asyncio.run(self._await_calls(count, seconds))

    async def _await_calls(self, count: int, seconds: float) -> list[float]:
        same, clock = self.same, time.perf_counter
        samples: list[float] = []
        enough = clock() + seconds
        while (len(samples) < count and clock() < enough) or not samples:
            start = clock()
            await same(1)
            samples.append(clock() - start)
        return samples

    def square_increment(self) -> Probe:
        dag = self.cb.dag("composed", self._function("increment", work.increment) >> self._square())
        return timed(lambda: dag(1).get(), expect=4)

    def as_the_original(self) -> Probe:
        """The same by the original's client, whose functions take the library."""
        connection = self.cb.CloudburstConnection(local=True)
        connection.register(lambda _, x: x + 1, "incr")
        connection.register(lambda _, x: x * x, "squ")
        connection.register_dag("original", ["incr", "squ"], [("incr", "squ")])
        return timed(lambda: connection.call_dag("original", {"incr": [1]}).get(), expect=4)

    def stateful_chain(self) -> Probe:
        call = self._scaling()
        return timed(lambda: call(1).get(), expect=6)

    def referring_chain(self) -> Probe:
        self.cb.put("factor", 3)
        times = self._function("times", lambda factor, x: factor * x)
        dag = self.cb.dag("referring", self._function("increment", work.increment) >> times)
        return timed(lambda: dag(increment=[1], times=[self.cb.ref("factor")]).get(), expect=6)

    def keyed_chain(self) -> Probe:
        dag = self.cb.dag("keyed", self._function("increment", work.increment) >> self._square())
        return timed(lambda: dag(1, output_key="squared").get(), expect=4)

    def stateful_chains(self, count: int) -> Probe:
        call = self._scaling()
        return timed(lambda: self.cb.gather(map(call, [1] * count)), expect=[6] * count, each=count)

    def _scaling(self) -> Any:
        """A chain of two whose second function reads a key."""
        self.cb.put("factor", 3)
        scale = self._function("scale", lambda cloudburst, x: x * cloudburst.get("factor"))
        return self.cb.dag("scaling", self._function("increment", work.increment) >> scale)

    def _square(self) -> Any:
        return self._function("square", work.square)

    def _function(self, name: str, raw: Callable[..., Any]) -> Any:
        if name not in self._made:
            self._made[name] = self.cb.function(raw, name=name)
        return self._made[name]

    def chain(self, length: int) -> Probe:
        call = self.chaining(length)
        return timed(lambda: call().get(), expect=1 + length)

    def chaining(self, length: int) -> Call:
        dag = self._chain(length)
        return lambda: dag(1)

    def _chain(self, length: int) -> Any:
        names = [self._function(f"link{index}", work.increment).name for index in range(length)]
        edges = list(itertools.pairwise(names))
        return self.cb.dag(f"chain{length}", functions=names, edges=edges)

    def ladder(self, nodes: int) -> Probe:
        """Forks and joins in turn, each function with an argument of its own; the time for one of them.

        ``nodes``: one more than a multiple of three.
        """
        names = [self._function(f"rung{index}", work.first).name for index in range(nodes)]
        rung = ((0, 1), (0, 2), (1, 3), (2, 3))
        edges = [(names[at + a], names[at + b]) for at in range(0, nodes - 1, 3) for a, b in rung]
        dag = self.cb.dag(f"ladder{nodes}", functions=names, edges=edges)
        given: dict[str, Any] = {name: [index] for index, name in enumerate(names)}
        return timed(lambda: dag(**given).get(), expect=nodes - 1, each=nodes)

    def fan(self, width: int) -> Probe:
        call = self.fanning(width)
        return timed(lambda: call().get(), expect=sum(range(1, width + 1)))

    def fanning(self, width: int) -> Call:
        names = [self._function(f"link{index}", work.increment).name for index in range(width)]
        sink = self._function("add", work.add).name
        dag = self.cb.dag("fan", functions=[*names, sink], edges=[(name, sink) for name in names])
        given: dict[str, Any] = {name: [index] for index, name in enumerate(names)}
        return lambda: dag(**given)

    def burst(self, count: int) -> Probe:
        same, gather = self.same, self.cb.gather
        once = lambda: gather([same(index) for index in range(count)])  # noqa: E731
        return timed(once, expect=list(range(count)), each=count)

    def chains(self, count: int) -> Probe:
        """So many calls of a chain of two at once."""
        call = self.chaining(2)
        return timed(lambda: self.cb.gather([call() for _ in range(count)]), expect=[3] * count, each=count)

    def chains_on_keys(self, count: int) -> Probe:
        """The same with references to so many keys."""
        dag, refs = self._chain(2), self._elements(count)
        return timed(lambda: self.cb.gather(map(dag, refs)), expect=list(range(2, count + 2)), each=count)

    def chains_on_futures(self, count: int) -> Probe:
        """The same with the future of a no-op call, which is made just before."""
        dag, same = self._chain(2), self.same
        return timed(
            lambda: self.cb.gather([dag(same(x)) for x in range(count)]),
            expect=list(range(2, count + 2)),
            each=count,
        )

    def words(self, count: int) -> Probe:
        """Both executors add to one map of counters, which is read when all is done."""

        def seen(cloudburst: Any, key: str, word: int) -> None:
            cloudburst.put(key, {f"word {word % 100}": 1}, lattice="map[counter]")

        def once() -> Any:
            key = f"words{next(self._names)}"
            self.cb.gather(self._function("seen", seen).map([key] * count, range(count)))
            return sum(self.cb.get(key).values())

        return timed(once, expect=count, each=count)

    def web(self, count: int) -> Probe:
        add, increment, square = (
            self._function(raw.__name__, raw) for raw in (work.add, work.increment, work.square)
        )
        return timed(
            lambda: self.cb.gather([add(increment(x), square(x)) for x in range(count)]),
            expect=work.web_of(count),
            each=3 * count,
        )

    def uneven(self, *seconds: float) -> Probe:
        compute = self._function("compute", work.compute)
        return timed(lambda: self.cb.gather(compute.map(seconds)), expect=list(seconds))

    def mapped(self, count: int) -> Probe:
        same, gather = self.same, self.cb.gather
        return timed(lambda: gather(same.map(range(count))), expect=list(range(count)), each=count)

    def mapped_in_session(self, count: int) -> Probe:
        def once() -> Any:
            with self.cb.session("dsc"):
                return self.cb.gather(self.same.map(range(count)))

        return timed(once, expect=list(range(count)), each=count)

    def sharing_in_session(self, count: int) -> Probe:
        """So many calls are made, and then the set is put that all refer to."""
        size, value = self._function("size", lambda value: len(value)), set(range(5_000))

        def once() -> Any:
            key = f"shared{next(self._names)}"
            with self.cb.session("dsc"):
                futures = size.map([self.cb.ref(key, copy=False)] * count)
                self.cb.put(key, value)
                return self.cb.gather(futures)

        return timed(once, expect=[len(value)] * count, each=count)

    def mapped_keys(self, count: int) -> Probe:
        """The same over references to so many keys."""
        refs = self._elements(count)
        return timed(lambda: self.cb.gather(self.same.map(refs)), expect=list(range(count)), each=count)

    def _elements(self, count: int) -> list[Any]:
        """References to keys that have the numbers up to this one."""
        refs = [self.cb.ref(f"element{index}") for index in range(count)]
        for index, ref in enumerate(refs):
            self.cb.put(ref.key, index)
        return refs

    def from_clients(self, clients: int, count: int) -> Probe | None:
        """So many calls from several client processes at once; the time of one."""
        return shared(self, "cloudburst", self._stations, clients, count)

    def beside_map(self, count: int, seconds: float) -> Probe | None:
        return amid_map(self, "cloudburst", self._stations, self.noop(), [seconds] * count)

    # ------------------------------------------------------------ arrays and state

    def arrays(self, size: int, state: str) -> Probe:
        call, store = self._stored_arrays(size)
        return timed(
            lambda: call().get(), expect=work.sum_of_arrays(size), before=store if state == "cold" else None
        )

    def around_sum(self, size: int) -> Probe:
        """What a call that sums hot arrays takes besides the sum."""
        call = self._stored_arrays(size, work.time_of_total)[0]
        return all_but(lambda: call().get())

    def summing(self, size: int) -> Call:
        return self._stored_arrays(size)[0]

    def _stored_arrays(
        self, size: int, sums: Callable[..., float] = work.total
    ) -> tuple[Call, Callable[[], None]]:
        """What sums ten arrays of the store, and what puts new ones in their place."""
        total = self._function(sums.__name__, sums)
        arrays = work.new_arrays(size)
        kept: list[str] = []

        def store() -> None:
            for key in kept:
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
        return timed(lambda: call().get())

    def counting(self) -> Call:
        def bump(cloudburst: Any) -> None:
            cloudburst.put("counter", 1, lattice="counter")

        counted: Call = self._function("bump", bump)
        return counted

    def put(self, size: int) -> Probe:
        value = work.value_of(size)
        return timed(lambda: self.cb.put(f"value{size}", value))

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

    def random_dag(self, level: str) -> Probe:
        """A random DAG, from the call to its result."""
        call = self.drawing(level)
        return timed(lambda: call().get())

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

    # ------------------------------------------------------------ growth

    def noop_among_functions(self, count: int) -> Probe:
        """A no-op call when so many functions are registered."""
        for index in range(len(self.cb.functions()), count):
            self._function(f"further{index}", work.increment)
        return self.noop()

    def noop_among_keys(self, count: int) -> Probe:
        """A no-op call when so many keys are in the store."""
        self._fill(count)
        return self.noop()

    def get_among_keys(self, count: int) -> Probe:
        """A client holds what it reads again and again, but not that many keys."""
        self._fill(count)
        keys = itertools.cycle(f"filled{index}" for index in range(0, count, max(1, count // 997)))
        return timed(lambda: self.cb.get(next(keys)))

    def atomic_reads(self, count: int) -> Probe:
        """A call at ``atomic`` reads so many keys, which its executor holds; the time for one."""

        def read(cloudburst: Any, count: int) -> int:
            return sum(len(cloudburst.get(f"filled{index}")) for index in range(count))

        self._fill(count)
        reading = self._function("read", read)

        def once() -> Any:
            with self.cb.session("atomic"):
                return reading(count).get()

        return timed(once, expect=8 * count, each=count)

    def put_into_set(self, count: int) -> Probe:
        """A new element into a set that begins with so many."""
        self.cb.put(f"set{count}", {f"element {index}" for index in range(count)})
        return timed(lambda: self.cb.put(f"set{count}", {next(self._names)}))

    def put_awaited(self, count: int) -> Probe:
        """So many new keys are put, all of which a call waits for; the time for one, up to the result."""
        counting = self._function("counting", lambda *values: len(values))

        def once() -> Any:
            keys = [f"awaited{next(self._names)}" for _ in range(count)]
            future = counting(*map(self.cb.ref, keys))
            for key in keys:
                self.cb.put(key, 1)
            return future.get()

        return timed(once, expect=count, each=count)

    def new_among_waiting(self, count: int) -> Probe:
        """A function is registered and called while so many calls wait, each for a key that never comes."""
        waiting = self._made.setdefault("waiting", [])
        waiting += [self.same(self.cb.ref(f"never{index}")) for index in range(len(waiting), count)]
        return timed(lambda: self._function(f"new{next(self._names)}", work.same)(1).get(), expect=1)

    def refer_to_set(self, count: int) -> Probe:
        """A call with a set of so many that its executor holds; before it, another key is put."""
        self.cb.put(f"set{count}", set(range(count)))
        size, ref = self._function("size", lambda value: len(value)), self.cb.ref(f"set{count}", copy=False)
        return timed(
            lambda: size(ref).get(), expect=count, before=lambda: self.cb.put(f"other{next(self._names)}", 1)
        )

    def put_new(self) -> Probe:
        """Who writes a key once waits for the store, and who goes on writing it does not."""
        value = work.value_of(8)
        return timed(lambda: self.cb.put(f"new{next(self._names)}", value))

    def put_counts(self, count: int) -> Probe:
        counts = work.counts_of(count)
        return timed(lambda: self.cb.put("added", counts, lattice="map[counter]"), each=count)

    def get_counts(self, count: int) -> Probe:
        self.cb.put("counts", work.counts_of(count), lattice="map[counter]")
        return timed(
            lambda: len(self.cb.get("counts")),
            expect=count,
            before=lambda: self.cb.put("counts", work.counts_of(1), lattice="map[counter]"),
            each=count,
        )

    def bytes_per_key(self, count: int) -> Probe:
        """Memory of the runtime's processes for each key of eight bytes, as of so many."""
        from benchmarks.processes import children_of, memory

        if not hasattr(self, "_before"):
            self._before = memory(children_of())
        self._fill(count)
        return lambda *_: [(memory(children_of()) - self._before) / count]

    def _fill(self, count: int) -> None:
        for index in range(getattr(self, "_filled", 0), count):
            self.cb.put(f"filled{index}", b"12345678")
        self._filled = max(count, getattr(self, "_filled", 0))

    def define(self, length: int) -> Probe:
        """Registering a chain of so many nodes; the time for one node."""
        names = [self._function(f"link{index}", work.increment).name for index in range(length)]
        edges = list(itertools.pairwise(names))
        return timed(lambda: self.cb.dag("defined", functions=names, edges=edges), each=length)


def _stages_of(call: Call, count: int, seconds: float) -> list[dict[str, float]]:
    """The stages of each of some calls, one after the other."""
    futures: list[Any] = []

    def once() -> None:
        futures.append(call())
        futures[-1].get()

    found: list[dict[str, float]] = []
    while not found:  # a call that is done before it is waited for has no last stage
        timed(once)(count, seconds)
        assert futures[-1].timings["stages"], "the calls are not traced"
        found = [took for future in futures if "resume" in (took := future.timings["stages"])]
    return found
