"""User functions of the simulated workload: generators that yield what they ask of the user library.

Law: a program knows its arguments and who it is, nothing else; the sandbox below runs it in virtual time
and feeds the executor core the same `Op` and `Ran` that the real sandbox does.

Each returns a term (see `history`). ``touch`` does to the store what its first argument says; ``pair``
returns a tuple, which becomes two arguments of what follows; ``pick`` drops what the loser of a race gives.
"""

from __future__ import annotations

from collections.abc import Callable, Generator
from itertools import count
from typing import Any, NamedTuple, TypeAlias

from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.lattices.wrap import reveal
from cloudburst_runtime.messages import Failure
from cloudburst_runtime.parted import Parts
from cloudburst_runtime.sim.history import Access, is_term, term
from cloudburst_runtime.values import decode

INVALID = "no good"
"""What ``pick`` returns for an input that it does not want."""

RECV_MS = 2_000.0
LOOK_AGAIN_MS = 40.0
MEET_AGAIN_MS = 100.0


class Get(NamedTuple):
    """Read a key, or all that lies there side by side."""

    key: str
    siblings: bool = False


class GetAll(NamedTuple):
    """Read the lattices of several keys at once; ``is_judged``: as reads of one after the other."""

    keys: list[str]
    is_judged: bool = True


class Put(NamedTuple):
    """Write a key."""

    key: str
    value: Any
    lattice: str | None = None


class Delete(NamedTuple):
    """Delete a key that all have found before."""

    key: str


class Output(NamedTuple):
    """Say what the call is about to give, for its output key."""

    key: str
    value: str


class Tell(NamedTuple):
    """Send a direct message."""

    to: str
    body: Any


class Listen(NamedTuple):
    """Wait for direct messages, so many milliseconds at most."""

    span: float


class Sleep(NamedTuple):
    """Compute for so many milliseconds."""

    span: float


class Job(NamedTuple):
    """A call of a function or a DAG: it computes, sleeps, and makes calls, one round after the other.

    ``meets``: the keys of those that wait for each other, or that it is to look for.
    """

    name: str
    key: str
    computes_ms: float = 0.0
    sleeps_ms: float = 0.0
    rounds: tuple[tuple[Job, ...], ...] = ()
    meets: tuple[str, ...] = ()


class Await(NamedTuple):
    """Make calls, and wait for all: for the value of each, or the kind of its failure."""

    jobs: tuple[Job, ...]


class Who(NamedTuple):
    """What a running function knows of itself."""

    name: str
    version: int
    attempt: int
    address: str


Request: TypeAlias = Get | GetAll | Put | Delete | Output | Tell | Listen | Sleep | Await
Steps: TypeAlias = Generator[Request, Any, Any]
Program: TypeAlias = Callable[..., Steps]


def plain(who: Who, *args: Any) -> Steps:
    """A pure function."""
    yield Sleep(0.3)
    return term(who.name, who.version, [], list(args))


def slow(who: Who, *args: Any) -> Steps:
    """A pure function that takes long enough for others to be moved away from behind it."""
    yield Sleep(260.0)
    return term(who.name, who.version, [], list(args))


def raises(who: Who, *args: Any) -> Steps:
    """A function with a defect."""
    yield Sleep(0.5)
    raise ValueError(f"{who.name} got {args!r}")


def pair(who: Who, *args: Any) -> Steps:
    """Two results at once."""
    yield Sleep(0.2)
    return (term(who.name, who.version, [], [*args, 1]), term(who.name, who.version, [], [*args, 2]))


def loses(who: Who, *args: Any) -> Steps:
    """A racer whose result ``pick`` does not want."""
    yield Sleep(0.1)
    return term(who.name, who.version, [], list(args))


def pick(who: Who, given: Any) -> Steps:
    """Of several inputs, take one that is wanted."""
    yield Sleep(0.2)
    if is_term(given) and given[1] == "loses":
        return INVALID
    return term(who.name, who.version, [], [given])


def batchy(who: Who, column: list[Any]) -> Steps:
    """A batching function: a list per argument, a list of results."""
    yield Sleep(2.0)
    return [term(who.name, who.version, [], [value]) for value in column]


def touch(who: Who, script: list[list[Any]], *args: Any) -> Steps:
    """Do to the store what ``script`` says: a list of (kind, key, value)."""
    accesses: list[Access] = []
    for kind, key, value in script:
        if kind == "put":
            written = f"{value}/{who.attempt}"
            yield Put(key, written)
            accesses.append(Access(kind, key, written))
        elif kind == "add":
            lattice = "map[counter]" if key.startswith("map") else "counter"
            yield Put(key, {"n": value} if lattice != "counter" else value, lattice)
            accesses.append(Access(kind, key, value))
        else:
            accesses.append(
                Access(kind, key, counted((yield Get(key))) if kind == "count" else (yield Get(key)))
            )
        yield Sleep(0.1)
    return term(who.name, who.version, accesses, [script, *args])


def visit(who: Who, script: list[list[Any]], *args: Any) -> Steps:
    """As ``touch``, but take some time over each step, and return nothing of what was found."""
    for kind, key, value in script:
        if kind == "sleep":
            yield Sleep(value)
            continue
        if kind == "raise":
            raise ValueError(f"{who.name} gives up")
        if kind == "output":
            yield (output := Output(key, f"{value}/{who.attempt}"))
            return output.value
        yield Sleep(1.0)
        if kind == "delete":
            yield Delete(key)
        elif kind in ("all", "glance"):
            yield GetAll(key, is_judged=kind == "all")
        else:
            yield Put(key, f"{value}/{who.attempt}") if kind == "put" else Get(key, kind == "siblings")
    return who.name


def referee(who: Who, tries: dict[str, tuple[list[list[Any]], bool]], racer: str) -> Steps:
    """Visit what ``tries`` has for this input, and take it if that says so."""
    script, takes = tries[racer]
    yield from visit(who, script)
    return who.name if takes else INVALID


def ponger(who: Who, box: str) -> Steps:
    """Leave an address in the store, then wait for a message."""
    yield Put(box, who.address)
    arrived = yield Listen(RECV_MS)
    return term(who.name, who.version, [], [box, [list(message) for message in arrived]])


def pinger(who: Who, box: str, body: Any) -> Steps:
    """Find an address in the store, then send a message there."""
    if (address := (yield from _address_in(box))) is not None:
        yield Tell(address, body)
    return term(who.name, who.version, [], [box, body])


def _address_in(box: str) -> Steps:
    waited = 0.0
    while (address := (yield Get(box))) is None and waited < RECV_MS:
        yield Sleep(LOOK_AGAIN_MS)
        waited += LOOK_AGAIN_MS
    return address


def addressee(who: Who, box: str, key: str) -> Steps:
    """As `ponger`; returns whether it got a message, and what the key has afterwards."""
    yield Get(key)  # so that the cache has what is soon outdated
    yield Put(box, who.address)
    return [bool((yield Listen(RECV_MS))), (yield Get(key))]


def announcer(who: Who, box: str, key: str) -> Steps:
    """As `pinger`, but write the key first."""
    if (address := (yield from _address_in(box))) is not None:
        yield Put(key, f"{key}/{who.attempt}")
        yield Tell(address, key)
    return who.name


def work(who: Who, job: Job, *fed: Any) -> Steps:
    """Do a job. After each round it reads what the first call of that has written."""
    yield Sleep(job.computes_ms)
    if job.sleeps_ms:
        yield Listen(job.sleeps_ms)
    yield Put(job.key, job.key)
    done = []
    for jobs in job.rounds:
        yield Get(jobs[0].key)  # so that the cache has what is soon outdated
        done.append([(yield Await(jobs)), (yield Get(jobs[0].key))])
    return [job.key, done]


def meet(who: Who, job: Job) -> Steps:
    """Wait until all have come, and ask another function whether they have.

    Its key is written again now and then: a cache notices that an update was lost only by the next one.
    """
    for turn in count():
        if turn % 10 == 0:
            yield Put(job.key, job.key)
        if (yield Await((Job("look", job.key, meets=job.meets),))) == [True]:
            break
        yield Listen(MEET_AGAIN_MS)
    return [job.key, []]


def look(who: Who, job: Job) -> Steps:
    """Whether all have come."""
    for key in reversed(job.meets):
        if (yield Get(key)) is None:
            return False
    return True


def deal(who: Who, key: str, form: str, sizes: list[int]) -> Steps:
    """Items of these sizes, as `Parts`, a list or a dict; no two are alike, nor those of two attempts."""
    yield Sleep(0.2)
    items = [f"{key}/{who.attempt}/{index}".encode().ljust(size) for index, size in enumerate(sizes)]
    if form == "dict":
        return {str(index): item for index, item in enumerate(items)}
    return Parts(items) if form == "parts" else items


PROGRAMS: dict[str, Program] = {
    "plain": plain,
    "left": plain,
    "right": plain,
    "join": plain,
    "slow": slow,
    "raises": raises,
    "pair": pair,
    "wins": plain,
    "loses": loses,
    "pick": pick,
    "batchy": batchy,
    "touch": touch,
    "again": touch,
    "visit": visit,
    "ponger": ponger,
    "pinger": pinger,
}
"""Those that `workload` registers."""

NESTING: dict[str, Program] = {"outer": work, "middle": work, "inner": work, "meet": meet, "look": look}
"""Those that `nested` registers."""

_ALL: dict[str, Program] = {
    **PROGRAMS,
    **NESTING,
    **{program.__name__: program for program in (referee, deal, addressee, announcer)},
}

ASKING = ("touch", "again", "visit", "ponger", "pinger", *NESTING)
"""Those that ask the user library for something."""


def counted(value: Any) -> int:
    """The number behind a ``counter`` or a ``map[counter]``, 0 if there is none."""
    if value is None:
        return 0
    return int(value["n"] if isinstance(value, dict) else value)


def arguments(task: Task) -> list[Any]:
    """The positional arguments of a task, as the real sandbox makes them."""
    args: list[Any] = []
    if task.args is not None:
        given, _ = decode(task.args.value)
        args = list(given)
        for slot, lattice in (task.resolved or {}).items():
            args[int(slot)] = reveal(lattice)
        for inline in task.args.inline:
            args[int(inline.slot)] = decode(inline.value)
    for trigger in task.inputs:
        assert trigger.value is not None
        value = decode(trigger.value)
        args.extend(value if type(value) is tuple else [value])
    return args


def is_visit(task: Task) -> bool:
    """Whether its program is `visit`."""
    return task.function is not None and task.function.payload == b"visit"


def begin(tasks: list[Task], address: str) -> Steps:
    """Start the program of one task, or of a batch."""
    task = tasks[0]
    assert task.function is not None
    function = task.function
    who = Who(function.name, function.version, task.id.attempt, address)
    program = _ALL[function.payload.decode()]
    if task.batching:
        columns = zip(*(arguments(each) for each in tasks), strict=True)
        return program(who, *(list(column) for column in columns))
    return program(who, *arguments(task))


def failure_of(error: Exception) -> Failure:
    """What an exception of a program is to the executor core."""
    return Failure("user", str(error))
