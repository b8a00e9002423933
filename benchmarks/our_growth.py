"""This project's probes of how cost grows with what a runtime has.

Law: that of `benchmarks.ours`, of which this is a part.
"""

from __future__ import annotations

import itertools
import time
from typing import Any

from benchmarks import work
from benchmarks.measure import Operation, Probe, check, rehearsed, timed
from benchmarks.our_runtime import Runtime

ASKING_SECONDS, ASKING_SECONDS_PER_KEY = 5e-3, 50e-6
SPREAD_SECONDS = 0.05
"""After a rest, executors that wake each other share a processor for up to 40 ms, where a hop takes half as
long. That would be half of a block of short chains, and a quarter of one long chain."""


class Growth(Runtime):
    """The probes that first fill a runtime with functions, keys or calls."""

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
        return self.get_among_keys_operation(count).probe()

    def get_among_keys_operation(self, count: int) -> Operation:
        """A client holds what it reads again and again, but not that many keys."""
        self._fill(count)
        keys = itertools.cycle(work.keys_read(count))
        return Operation(lambda: self.cb.get(next(keys)))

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
        """So many new keys are put, all of which a call waits for; the time for one, up to the result.

        The call is given time to ask the store: a put that comes before that is of a key that nobody awaits.
        """
        counting = self._function("counting", lambda *values: len(values))
        keys: list[str] = []
        future: Any = None

        def call() -> None:
            nonlocal future
            keys[:] = [f"awaited{next(self._names)}" for _ in range(count)]
            future = counting(*map(self.cb.ref, keys))
            time.sleep(ASKING_SECONDS + count * ASKING_SECONDS_PER_KEY)

        def once() -> Any:
            for key in keys:
                self.cb.put(key, 1)
            return future.get()

        return timed(once, expect=count, before=call, each=count)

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
        """Of a key that was never read: nothing of it is at hand."""
        key = f"counts{next(self._names)}"

        def anew() -> None:
            nonlocal key
            self.cb.delete(key)
            key = f"counts{next(self._names)}"
            self.cb.put(key, work.counts_of(count), lattice="map[counter]")

        return timed(lambda: len(self.cb.get(key)), expect=count, before=anew, each=count)

    def get_counts_again(self, count: int) -> Probe:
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

    def bytes_per_used_key(self, count: int, writes: int, is_read: bool) -> Probe:
        """The same of keys that were written so often, and perhaps read by a function."""
        from benchmarks.processes import children_of, memory

        def read(cloudburst: Any) -> int:
            return sum(len(cloudburst.get(f"filled{index}")) for index in range(count))

        before = memory(children_of())
        for turn, index in itertools.product(range(writes), range(count)):
            self.cb.put(f"filled{index}", b"%8d" % turn)
        self.cb.get("filled0")  # the store has taken all that was left for it
        if is_read:
            check(self._function("read", read)().get(), 8 * count)
        return lambda *_: [(memory(children_of()) - before) / count]

    def _fill(self, count: int) -> None:
        for index in range(getattr(self, "_filled", 0), count):
            self.cb.put(f"filled{index}", b"12345678")
        self._filled = max(count, getattr(self, "_filled", 0))

    def spread_chain(self, length: int) -> Probe | None:
        """`long_chain`, once the kernel has spread the executors."""
        chain = self.long_chain(length)
        return chain and rehearsed(chain, SPREAD_SECONDS)

    def define(self, length: int) -> Probe:
        """Registering a chain of so many nodes; the time for one node."""
        names = [self._function(f"link{index}", work.increment).name for index in range(length)]
        edges = list(itertools.pairwise(names))
        return timed(lambda: self.cb.dag("defined", functions=names, edges=edges), each=length)
