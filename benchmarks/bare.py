"""Plain Python: the same work by processes that do nothing else, which is about as fast as Python gets.

Law: each message is pickled, sent, received, unpickled; each function is looked up by its name, and called.
That is all: nothing is registered, kept, retried, cancelled, timed or printed, and there is no future.
What a system in Python needs beyond this is its own doing; what this needs beyond the machine's limit is not.

As in this project, who waits for an answer looks for a while before it sleeps; who waits for work does not.
"""

from __future__ import annotations

import contextlib
import itertools
import mmap
import os
import pickle
import select
import socket
import struct
import time
from collections.abc import Callable
from typing import Any, ClassVar

import numpy

from benchmarks import work
from benchmarks.forks import Forks
from benchmarks.measure import Probe, all_but, timed
from cloudburst_runtime.config import SPIN_US

READ_BYTES = 65_536
LOOK_SECONDS = SPIN_US / 1e6
TOGETHER = 32
"""So many calls go in one message where there are many."""
BYTES_MAX_SENT = 65_536
"""A larger value is written to shared memory, and its place is sent."""

FUNCTIONS: dict[str, Callable[..., Any]] = {
    function.__name__: function for function in (work.same, work.increment, work.square, work.add)
}
_length = struct.Struct("<I")


class Line:
    """One end of a connection that carries Python objects."""

    def __init__(self, sock: socket.socket) -> None:
        self._sock = sock
        self._rest = b""
        self._poll = select.poll()
        self._poll.register(sock, select.POLLIN)

    def send(self, message: object) -> None:
        """Send one object."""
        body = pickle.dumps(message, 5)
        self._sock.sendall(_length.pack(len(body)) + body)

    def receive(self, look_seconds: float = 0.0) -> Any:
        """The next object; ends the process if there will be none."""
        while True:
            data = self._rest
            if len(data) >= 4 and len(data) >= (end := 4 + _length.unpack_from(data)[0]):
                self._rest = data[end:]
                return pickle.loads(data[4:end])
            until = time.perf_counter() + look_seconds
            while time.perf_counter() < until and not self._poll.poll(0):
                os.sched_yield()  # three processes share two processors
            more = self._sock.recv(READ_BYTES)
            if not more:
                raise SystemExit
            self._rest = data + more

    def ask(self, message: object) -> Any:
        """Send one object; the next one that comes."""
        self.send(message)
        return self.receive(LOOK_SECONDS)

    def close(self) -> None:
        """Close it."""
        self._sock.close()


def run(call: bytes) -> bytes:
    """What a worker does for a call: everything that has to do with Python objects."""
    name, args = pickle.loads(call)
    return pickle.dumps(FUNCTIONS[name](*args), 5)


def call_of(name: str, *args: Any) -> bytes:
    """A call as it travels."""
    return pickle.dumps((name, args), 5)


class Bare(Forks):
    """Workers that are forked for each probe, and do what that needs."""

    label: ClassVar[str] = "plain Python"
    how: ClassVar[str] = (
        "two forked workers that unpickle a function's name and arguments, call it and pickle what it "
        "returns; nothing else is done for a call"
    )

    def _line(self) -> tuple[Line, Line]:
        """Both ends of a connection."""
        left, right = socket.socketpair()
        ends = Line(left), Line(right)
        self._kept += ends
        return ends

    def _serve(self, once: Callable[[], None]) -> None:
        """A worker that does this again and again."""

        def serve() -> None:
            while True:
                once()

        self._fork(serve)

    # ------------------------------------------------------------ calls

    def noop(self) -> Probe:
        here, there = self._line()
        self._serve(lambda: there.send(run(there.receive())))
        return timed(lambda: pickle.loads(here.ask(call_of("same", 1))), expect=1)

    def square_increment(self) -> Probe:
        return self._in_turn(["increment", "square"], 4)

    def chain(self, length: int) -> Probe:
        """On two workers in turn."""
        return self._in_turn(["increment"] * length, 1 + length)

    further_hop = Forks.further_hop  # it takes part in the cases whose probes it names itself

    def _in_turn(self, names: list[str], expected: int) -> Probe:
        here, first = self._line()
        back, second = self._line()
        to_second, to_first = self._line()

        def step(incoming: Line, onward: Line, home: Line) -> None:
            (name, *rest), value = incoming.receive()
            result = pickle.dumps(FUNCTIONS[name](pickle.loads(value)), 5)
            (onward if rest else home).send((rest, result) if rest else result)

        def begin() -> None:
            step(first, to_second, first)
            for _ in range((len(names) - 1) // 2):
                step(to_second, to_second, first)

        self._serve(begin)
        self._serve(lambda: step(to_first, to_first, second))
        answers = here if len(names) % 2 else back

        def once() -> Any:
            here.send((names, pickle.dumps(1, 5)))
            return pickle.loads(answers.receive(LOOK_SECONDS))

        return timed(once, expect=expected)

    def fan(self, width: int) -> Probe:
        half = width // 2
        (to_one, one), (to_two, two), (from_two, from_one) = self._line(), self._line(), self._line()

        def collect() -> None:
            mine = [run(call) for call in one.receive()]
            others = from_one.receive()
            one.send(run(call_of("add", *map(pickle.loads, mine + others))))

        self._serve(collect)
        self._serve(lambda: from_two.send([run(call) for call in two.receive()]))

        def once() -> Any:
            to_two.send([call_of("increment", index) for index in range(half, width)])
            to_one.send([call_of("increment", index) for index in range(half)])
            return pickle.loads(to_one.receive(LOOK_SECONDS))

        return timed(once, expect=sum(range(1, width + 1)))

    def burst(self, count: int) -> Probe:
        lines = [self._line(), self._line()]
        for _, there in lines:
            self._serve(lambda there=there: there.send([run(call) for call in there.receive()]))  # type: ignore[misc]
        parts = [range(start, min(start + TOGETHER, count)) for start in range(0, count, TOGETHER)]
        ways = list(zip(parts, itertools.cycle(here for here, _ in lines)))

        def once() -> list[Any]:
            for part, here in ways:
                here.send([call_of("same", index) for index in part])
            return [pickle.loads(result) for _, here in ways for result in here.receive(LOOK_SECONDS)]

        return timed(once, expect=list(range(count)), each=count)

    # ------------------------------------------------------------ state

    def counter(self) -> Probe:
        (here, there), (to_store, store) = self._line(), self._line()
        kept = {"counter": 0}

        def keep() -> None:
            key, more = store.receive()
            kept[key] += more
            store.send(kept[key])

        def bump() -> None:
            there.receive()
            to_store.ask(("counter", 1))
            there.send(None)

        self._serve(keep)
        self._serve(bump)
        return timed(lambda: here.ask("bump"))

    def put(self, size: int) -> Probe:
        here, there = self._line()
        value, kept = work.value_of(size), {}

        def keep() -> None:
            key, given = there.receive()
            kept[key] = given
            there.send(None)

        if size <= BYTES_MAX_SENT:
            self._serve(keep)
            return timed(lambda: here.ask(("key", value)))
        places = itertools.cycle(enumerate([_shared(size), _shared(size)]))
        self._serve(keep)

        def once() -> None:
            number, place = next(places)
            numpy.copyto(place, value)
            here.ask(("key", number))

        return timed(once)

    def arrays(self, size: int, state: str) -> Probe | None:
        if state != "hot":
            return None
        return timed(self._summing(size, work.total), expect=work.sum_of_arrays(size))

    def around_sum(self, size: int) -> Probe:
        return all_but(self._summing(size, work.time_of_total))

    def _summing(self, size: int, sums: Callable[..., float]) -> Callable[[], float]:
        here, there = self._line()
        kept = {}
        for index, array in enumerate(work.new_arrays(size)):
            kept[f"array{index}"] = _shared(size)
            numpy.copyto(kept[f"array{index}"], array)
        names = list(kept)
        self._serve(lambda: there.send(sums(*[kept[name] for name in there.receive()])))
        return lambda: float(here.ask(names))


def _shared(size: int) -> Any:
    """An array in memory that children share."""
    memory = mmap.mmap(-1, size)
    with contextlib.suppress(AttributeError, OSError):  # not everybody has huge pages
        memory.madvise(mmap.MADV_HUGEPAGE)
    return numpy.frombuffer(memory)
