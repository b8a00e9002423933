"""What takes part in a benchmark: one class per system behind one small protocol.

Law: a contender turns the name of a measurement into a probe. It runs in a process of its own (a station),
so that its threads and its memory do not disturb the others; its module imports the system only when it
starts, so that one that is not installed can still be named.
"""

from __future__ import annotations

import importlib
import importlib.metadata
import importlib.util
from typing import ClassVar

from benchmarks import travelling
from benchmarks.measure import Probe, for_each_more, in_turn

CONTENDERS = {
    "machine": "benchmarks.machine:Machine",
    "bare": "benchmarks.bare:Bare",
    "cloudburst": "benchmarks.ours:Cloudburst",
    "futures": "benchmarks.peers.futures:Futures",
    "loky": "benchmarks.peers.loky:Loky",
    "dask": "benchmarks.peers.dask:Dask",
    "ray": "benchmarks.peers.ray:Ray",
    "ipyparallel": "benchmarks.peers.ipyparallel:IPyParallel",
    "redis": "benchmarks.peers.redis:Redis",
}
PEERS = tuple(name for name in CONTENDERS if name not in ("machine", "bare", "cloudburst"))


class Contender:
    """The protocol: every measurement is a method that returns a probe, or None where there is no such thing.

    Parameters
    ----------
    workers
        How many to start, where there are such.

    Attributes
    ----------
    label, how
        What tables call it; one line on how it is used, and why that is the fast way.
    module, distribution
        What must be importable; where its version is found.
    stirs
        Whether it may do anything while nothing is asked of it, and so has to be suspended.
    settle_seconds
        How long it catches up on what it had to do while it was suspended.
    self_warming
        Probes that begin anew in each block, and warm up there: what comes before is lost on them.
    life
        A program for the start-up case (see `benchmarks.lives`); empty if there is none.
    """

    label: ClassVar[str] = ""
    how: ClassVar[str] = ""
    module: ClassVar[str] = ""
    distribution: ClassVar[str] = ""
    stirs: ClassVar[bool] = True
    settle_seconds: ClassVar[float] = 0.02
    self_warming: ClassVar[tuple[str, ...]] = ()
    life: ClassVar[str] = ""

    def __init__(self, workers: int = 2) -> None:
        self.workers = workers

    def start(self) -> None:
        """Begin."""

    def attach(self, address: str) -> None:
        """Instead of `start`: use what another process has started."""
        raise NotImplementedError(f"{self.label} is not shared between processes")

    def stop(self) -> None:
        """End; nothing of it is left."""

    def restart(self) -> None:
        """Have new workers, which have imported nothing yet."""
        self.stop()
        self.start()

    def address(self) -> str | None:
        """What another process gives to `attach`; None if it cannot be shared."""
        return None

    def noop(self) -> Probe | None:
        """A call that returns its argument."""
        return None

    def noop_with_own(self, kind: str) -> Probe | None:
        """The same with an object whose class has to travel, too: one of `work.OWN`."""
        return None

    def definer(self) -> travelling.Define | None:
        """How it takes a function that no worker can import; None if it cannot."""
        return None

    def code_in_arguments(self, kind: str, count: int) -> Probe | None:
        """See `travelling.in_arguments`."""
        define = self.definer()
        return define and travelling.in_arguments(define, kind, count)

    def new_functions(self, size: int, count: int) -> Probe | None:
        """See `travelling.new_functions`."""
        define = self.definer()
        return define and travelling.new_functions(define, size, count)

    def square_increment(self) -> Probe | None:
        """``square(increment(x))``."""
        return None

    def chain(self, length: int) -> Probe | None:
        """So many increments, each of the one before."""
        return None

    def long_chain(self, length: int) -> Probe | None:
        """The same; the time for one of them."""
        chain = self.chain(length)
        return chain and (lambda count, seconds: [sample / length for sample in chain(count, seconds)])

    def further_hop(self, short: int, long: int) -> Probe | None:
        """What a longer chain takes more, for each link."""
        less, more = self.chain(short), self.chain(long)
        return less and more and for_each_more(less, more, long - short)

    def fan(self, width: int) -> Probe | None:
        """So many increments at once, and the sum of what they return."""
        return None

    def burst(self, count: int) -> Probe | None:
        """So many no-op calls at once, until all results are there; the time of one."""
        return None

    def web(self, count: int) -> Probe | None:
        """So many times ``add(increment(x), square(x))`` at once, by futures; the time of one call."""
        return None

    def uneven(self, *seconds: float) -> Probe | None:
        """Calls at once that compute for so long each, by what the system has to balance its load."""
        return None

    def even(self, count: int, *seconds: float) -> Probe | None:
        """The same so many times over, known to be short: in chunks, where the system takes a size."""
        return self.uneven(*seconds * count)

    def in_rounds(self, *rounds: list[float]) -> Probe | None:
        """The same several times; a round begins when all calls of the one before have ended."""
        probes = [probe for seconds in rounds if (probe := self.uneven(*seconds))]
        return in_turn(probes) if probes else None

    def refilled(self, in_flight: int, *seconds: float) -> Probe | None:
        """Such calls with so many in flight: the next one is made when any has ended."""
        return None

    def shuffle(self, width: int, size: int) -> Probe | None:
        """So many calls of `programs.split`, and as many that each merge one part of every one."""
        return None

    def tree(self, widths: list[int], seconds: float) -> Probe | None:
        """A call makes ``widths[0]`` calls and waits, each of them ``widths[1]``, …; the last compute."""
        return None

    def beside_server(self, *seconds: float) -> Probe | None:
        """As `uneven`, while one more call waits all the time; the system may start processes for that."""
        return None

    def downloads(self, count: int, wait_seconds: float, seconds: float) -> Probe | None:
        """So many times `programs.plot` of a `programs.download`, on new workers each time."""
        return None

    def waits(self, count: int, every: int, seconds: float) -> Probe | None:
        """A map of `programs.fetch` over `programs.waits_of`, with the start of the workers that it needs."""
        return None

    def waits_in_rounds(self, rounds: int, count: int, seconds: float) -> Probe | None:
        """The same of so many short maps, each after the one before has ended."""
        return None

    def behind_own(self, *seconds: float) -> Probe | None:
        """A no-op behind such calls of its own client, with what the system has to let it pass them."""
        return None

    def beside_map(self, count: int, seconds: float) -> Probe | None:
        """No-op calls while another client process has so many calls computed, for so long each."""
        return None

    def mapped(self, count: int) -> Probe | None:
        """A no-op for so many elements by the system's own ``map``; the time of one."""
        return None

    def mapped_files(self, count: int, size: int) -> Probe | None:
        """The length of each of so many bytes objects of this size, likewise; the time of one."""
        return None

    def mapped_items(self, count: int) -> Probe | None:
        """So many `work.items` there and back, likewise."""
        return None

    def arrays(self, size: int, state: str) -> Probe | None:
        """The sum of ten arrays of so many bytes by a function; ``"cold"``: new ones each time."""
        return None

    def over_stored(self, count: int, size: int) -> Probe | None:
        """A call sums each of so many arrays of so many bytes, which have just been stored."""
        return None

    def there_and_back(self, size: int, as_bytes: bool = False) -> Probe | None:
        """A call that is given an array of so many bytes, or these themselves, and returns it."""
        return None

    def counter(self) -> Probe | None:
        """One increment of a counter that all share."""
        return None

    def put(self, size: int) -> Probe | None:
        """Store a value of so many bytes, from the client."""
        return None

    def get(self, size: int) -> Probe | None:
        """Read a value of so many bytes, from the client."""
        return None

    def put_and_get(self, kind: str, size: int) -> Probe | None:
        """Store `work.data_of` this kind and read them, from the client."""
        return None

    def get_among_keys(self, count: int) -> Probe | None:
        """Read one after the other of so many keys with eight bytes each, from the client."""
        return None

    def put_new(self) -> Probe | None:
        """Store eight bytes under a new key each time, from the client."""
        return None

    def put_counts(self, count: int) -> Probe | None:
        """Add one to each of so many counters under one key, from the client; the time for one."""
        return None

    def get_counts(self, count: int) -> Probe | None:
        """Read them as a dict of numbers by name, with nothing of them at hand; the time for one."""
        return None

    def get_counts_again(self, count: int) -> Probe | None:
        """Read them as a dict of numbers by name, just after one has changed; the time for one."""
        return None

    def put_inside(self, size: int) -> Probe | None:
        """Store a value inside a function."""
        return None

    def get_inside(self, size: int) -> Probe | None:
        """Read a value inside a function, again and again."""
        return None


def contender_class(name: str) -> type[Contender]:
    """The class of a contender, by its short name."""
    module, _, attribute = CONTENDERS[name].partition(":")
    found: type[Contender] = getattr(importlib.import_module(module), attribute)
    return found


def missing(kind: type[Contender]) -> str:
    """Why a contender cannot take part; empty if nothing is missing that can be seen from here."""
    if kind.module and importlib.util.find_spec(kind.module) is None:
        return f"{kind.module} is not installed (pip install 'cloudburst-nb[bench]')"
    return ""


def version_of(kind: type[Contender]) -> str:
    """The version of what a contender runs on."""
    if not kind.distribution:
        return ""
    try:
        return importlib.metadata.version(kind.distribution)
    except importlib.metadata.PackageNotFoundError:
        return ""
