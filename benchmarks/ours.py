"""This project as a contender: two executors, as any user would use it.

Law: public names of `cloudburst_nb` only, but for what `writers`, `large_put`, `store_stages`, `start`,
`key_memory` and a runtime that is ``full`` do.
"""

from __future__ import annotations

import asyncio
import itertools
import time
import uuid
from functools import cache, partial
from typing import Any

from benchmarks import key_memory, large_put, noop_stages, pauses, start, store_stages, work
from benchmarks.clients import amid_map, shared
from benchmarks.measure import Probe, timed
from benchmarks.our_data import Data
from benchmarks.our_deaths import Deaths
from benchmarks.our_notebook import Notebook
from benchmarks.our_programs import Programs
from benchmarks.our_runtime import Call
from benchmarks.our_state import State
from benchmarks.processes import children_of, cpu_seconds
from benchmarks.travelling import Define, Mapper


class Cloudburst(Programs, State, Data, Deaths, Notebook):
    """This project: its probes of calls, and all others."""

    def noop(self) -> Probe:
        same = self.same
        return timed(lambda: same(1).get(), expect=1)

    def noop_after(self, pause: float) -> Probe:
        """The caller works for so many seconds before each call."""
        return timed(lambda: self.same(1).get(), expect=1, before=partial(pauses.work_for, pause))

    def processor_time_after(self, pause: float) -> Probe:
        return pauses.processor_time(lambda: self.same(1).get(), pause)

    def definer(self) -> Define:
        def define(raw: Any) -> Mapper:
            function = self.cb.function(raw, name="defined")
            return lambda items: self.cb.gather(function.map(items))

        return define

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
        return self._part(name, (making, args), lambda: partial(_stages_of, getattr(self, making)(*args)))

    def noop_stage(self, part: str) -> Probe:
        """What one stage takes of usual no-ops, of awaited or of slow ones; the runtime must be traced."""
        return self._part(part, ("no-ops",), lambda: partial(noop_stages.stages_of, self.calling()))

    def operation_stage(self, name: str, probe: str, *args: Any) -> Probe:
        """What one stage takes of the gets or puts that a probe times; the runtime must be stamped."""
        making = getattr(self, f"{probe}_operation")
        return self._part(
            name, (probe, args), lambda: partial(store_stages.stages_of, making(*args), self._stamps)
        )

    def put_stage(self, name: str, size: int) -> Probe:
        """What one stage takes of the put of an array."""
        return self._part(
            name,
            ("put", size),
            lambda: partial(large_put.stages_of, partial(self.cb.put, "staged", work.value_of(size))),
        )

    def start_step(self, process: str, part: str) -> Probe:
        """What one step of a start takes."""
        return self._part(part, ("start", process), lambda: partial(start.steps_of, process))

    def key_part(self, part: str, *use: Any) -> Probe:
        """The bytes of one part of a key; ``use`` as of `key_memory.parts_of`."""
        parts = cache(partial(key_memory.parts_of, *use))  # they are the same each time
        return self._part(part, ("key", *use), lambda: lambda *_: [parts()])

    def burst_share(self, who: str, calls: int) -> Probe:
        """The processor time that the client or the runtime takes for one of so many calls at once."""
        burst = self.burst(calls)

        def shares(count: int, seconds: float) -> list[dict[str, float]]:
            pids = children_of()
            client, runtime = time.process_time(), cpu_seconds(pids)
            made = calls * len(burst(count, seconds))
            client, runtime = time.process_time() - client, cpu_seconds(pids) - runtime
            return [{"client": client / made, "runtime": runtime / made}]

        return self._part(who, ("burst", calls), lambda: shares)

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

    def serving_chain(self) -> Probe:
        self.cb.put("factor", 3)
        model = self._function("Scaler", work.Scaler)
        dag = self.cb.dag("serving", self._function("increment", work.increment) >> model)
        return timed(lambda: dag(1).get(), expect=6)

    def stateful_diamond(self) -> Probe:
        self.cb.put("factor", 3)
        first, add = self._function("increment", work.increment).name, self._function("add", work.add).name
        sides = [self._function(name, work.scale).name for name in ("left", "right")]
        edges = [edge for side in sides for edge in ((first, side), (side, add))]
        dag = self.cb.dag("diamond", functions=[first, *sides, add], edges=edges)
        return timed(lambda: dag(1).get(), expect=12)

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
        scale = self._function("scale", work.scale)
        return self.cb.dag("scaling", self._function("increment", work.increment) >> scale)

    def _square(self) -> Any:
        return self._function("square", work.square)

    def chain(self, length: int) -> Probe:
        call = self.chaining(length)
        return timed(lambda: call().get(), expect=1 + length)

    def chaining(self, length: int) -> Call:
        dag = self._chain(length)
        return lambda: dag(1)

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

    def chains_by_name(self, count: int) -> Probe:
        dag = self._chain(2)
        once = lambda: self.cb.gather([dag(link0=[1]) for _ in range(count)])  # noqa: E731
        return timed(once, expect=[3] * count, each=count)

    def timed_chains(self, count: int) -> Probe:
        first, second = (self.cb.function(work.increment, name=f"timed{n}", timeout=60) for n in range(2))
        dag = self.cb.dag("timed", first >> second)
        once = lambda: self.cb.gather([dag(1, timeout=60) for _ in range(count)])  # noqa: E731
        return timed(once, expect=[3] * count, each=count)

    def chains_into_keys(self, count: int) -> Probe:
        dag, keys = self._chain(2), map("output {}".format, itertools.count())
        once = lambda: self.cb.gather([dag(1, output_key=next(keys)) for _ in range(count)])  # noqa: E731
        return timed(once, expect=[3] * count, each=count)

    def batched(self, count: int, seconds: float) -> Probe:
        """The same where the second function batches, and computes for so long whatever it is given."""
        model = self.cb.function(lambda xs: work.compute(seconds) and xs, name="model", batching=True)
        dag = self.cb.dag("batched", self.same >> model)
        return timed(lambda: self.cb.gather(map(dag, range(count))), expect=list(range(count)), each=count)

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

    def overwrites(self, count: int) -> Probe:
        """Which executor writes a key differs from round to round."""
        write = self._function("write", lambda cloudburst, index: cloudburst.put(f"state{index}", index))
        once = lambda: self.cb.gather([write(index) for index in range(count)])  # noqa: E731
        return timed(once, expect=[True] * count, each=count)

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

    def mapped_files(self, count: int, size: int) -> Probe:
        length, files = self._function("len", len), work.files(count, size)
        return timed(lambda: self.cb.gather(length.map(files)), expect=[size] * count, each=count)

    def mapped_items(self, count: int) -> Probe:
        items = work.items(count)
        return timed(lambda: self.cb.gather(self.same.map(items)), expect=items, each=count)

    def streamed_items(self, count: int) -> Probe:
        items = work.items(count)
        return timed(lambda: list(self.same.imap(items)), expect=items, each=count)

    def streamed(self, count: int) -> Probe:
        return timed(lambda: list(self.same.imap(range(count))), expect=list(range(count)), each=count)

    def streamed_files(self, count: int, size: int) -> Probe:
        length, files = self._function("len", len), work.files(count, size)
        return timed(lambda: list(length.imap(files)), expect=[size] * count, each=count)

    def streamed_even(self, count: int, *seconds: float) -> Probe:
        compute, given = self._function("compute", work.compute), [*seconds] * count
        return timed(lambda: list(compute.imap(given)), expect=given)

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

    def mapped_keys(self, count: int, streams: bool = False) -> Probe:
        """The same over references to so many keys; ``streams``: by `imap`."""
        once = partial(self._values_of, self._elements(count), streams)
        return timed(once, expect=list(range(count)), each=count)

    def mapped_new_keys(self, count: int, streams: bool = False) -> Probe:
        """The same where these were put just before."""
        refs: list[Any] = []

        def put() -> None:
            refs[:] = self._elements(count, f"{uuid.uuid4().hex[:12]}/")

        return timed(
            partial(self._values_of, refs, streams), expect=list(range(count)), before=put, each=count
        )

    def _values_of(self, refs: list[Any], streams: bool) -> list[Any]:
        return list(self.same.imap(refs)) if streams else self.cb.gather(self.same.map(refs))

    def _elements(self, count: int, prefix: str = "element") -> list[Any]:
        """References to keys that have the numbers up to this one."""
        refs = [self.cb.ref(f"{prefix}{index}") for index in range(count)]
        for index, ref in enumerate(refs):
            self.cb.put(ref.key, index)
        return refs

    def from_clients(self, clients: int, count: int) -> Probe | None:
        """So many calls from several client processes at once; the time of one."""
        return shared(self, "cloudburst", self._stations, clients, count)

    def beside_map(self, count: int, seconds: float) -> Probe | None:
        return amid_map(self, "cloudburst", self._stations, self.noop(), [seconds] * count)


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
