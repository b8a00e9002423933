"""The scenarios of functions that wait for calls of their own (`callers`).

Law: draws the jobs, and judges by the history, by when functions began, and by what notebooks were told.

===========  ================================================  ==========================================
``roomy``    trees with fewer callers than there may be         all end
             executors
``crowded``  more calls of one caller than that                 all end, for some executors are kept
``layered``  the same of a caller of callers                    all end, if the levels were learnt in time
``meeting``  callers that wait for each other, one to spare     all end, for kept ones are given up
``cramped``  any trees, on few executors                        all end, or the notebooks are told that
                                                                nothing goes on; then they cancel
``inlined``  any of the trees above, of functions that can      all end, and nobody is warned
             run their calls themselves (`inliners`)
``deep``     the same of a DAG that calls itself, slowly, and   the same
             more often than its window has room for
===========  ================================================  ==========================================
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from random import Random
from typing import Any, NamedTuple

from msgspec.structs import replace

from cloudburst_runtime.client.calls import Stuck
from cloudburst_runtime.client.inlining import LASTS_MS
from cloudburst_runtime.config import Config
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.sim import checkers, crashes, rest
from cloudburst_runtime.sim.callers import Caller, CallingExecutor
from cloudburst_runtime.sim.history import History, is_term
from cloudburst_runtime.sim.inliners import InliningExecutor
from cloudburst_runtime.sim.programs import NESTING, Job
from cloudburst_runtime.sim.workload import THROUGH
from cloudburst_runtime.sim.world import World

SET_UP_MS = 60_000.0
SESSIONS_MS = 400_000.0
REST_MS = 90_000.0
WAVES = 3
IDLE_MS = 6_000.0
LONG_MS = 8_000.0
"""Meanwhile executors that have nothing to do begin to leave."""
PATIENCE_MS = 10_000.0
"""So long a notebook that was warned watches whether anything begins, before it cancels."""


class Kind(NamedTuple):
    """A wave of jobs for so many executors, how many there may be, and whether that may be too few."""

    wave: Callable[[Caller, int], list[Job]]
    maxima: tuple[int, ...]
    may_stand: bool = False
    executor: type[CallingExecutor] = CallingExecutor

    def configured(self, seed: int, config: Config) -> Config:
        """The configuration of a seed."""
        random = Random(f"{seed}/nested")
        most, cores = random.choice(self.maxima), random.choice((1, 2, 4))
        least = min(config.executors_min, most)
        config = replace(config, avoid_busy_ms=Config().avoid_busy_ms, executor_idle_ms=IDLE_MS)
        return replace(config, executors_min=least, executors_max=most, cores=cores)


# ---------------------------------------------------------------- what is called


def _leaf(caller: Caller, name: str) -> Job:
    span = caller.random.choice((0.1, 5.0, 40.0, 400.0, 2_000.0 * caller.random.random() ** 4))
    return Job(name, caller.unique(), *caller.random.choice(((span, 0.0), (0.1, span))))


def _tree(caller: Caller, name: str, callers: int) -> Job:
    """A job in which so many functions wait for calls at a time, at most."""
    random, rounds = caller.random, []
    for _ in range(random.randint(1, 2)):
        jobs, left = [], callers - 1
        while left:
            jobs.append(_tree(caller, random.choice(("middle", name, THROUGH)), n := random.randint(1, left)))
            left -= n
        names = random.choices(("inner", "raises", THROUGH), (18, 1, 1), k=random.randint(not jobs, 4))
        rounds.append((*jobs, *(_leaf(caller, each) for each in names)))
        callers = 1
    sleeps_ms = LONG_MS if random.random() < 0.1 else 0.0
    return Job(name, caller.unique(), random.choice((0.1, 0.1, 150.0)), sleeps_ms, tuple(rounds))


def _trees(caller: Caller, callers: int) -> list[Job]:
    jobs = []
    while callers:
        name = caller.random.choice(("outer", "outer", THROUGH))
        jobs.append(_tree(caller, name, size := caller.random.randint(1, callers)))
        callers -= size
    return jobs


def _roomy(caller: Caller, most: int) -> list[Job]:
    return _trees(caller, most // 2 if caller.label == "c1" else (most - 1) // 2)


def _cramped(caller: Caller, most: int) -> list[Job]:
    return _trees(caller, caller.random.randint(1, most + 1))


def _crowded(caller: Caller, most: int) -> list[Job]:
    def job() -> Job:
        calls = tuple(_leaf(caller, "inner") for _ in range(caller.random.randint(1, 2)))
        return Job("outer", caller.unique(), 0.1, rounds=(calls,))

    return [job() for _ in range(caller.random.randint(most // 2, most + 2))]


def _layered(caller: Caller, most: int) -> list[Job]:
    def job() -> Job:
        return Job("middle", caller.unique(), 0.1, rounds=(tuple(_crowded(caller, 2)),))

    return [job() for _ in range(caller.random.randint(most // 2, most))]


def _overgrown(caller: Caller, most: int) -> list[Job]:
    return caller.random.choice((_cramped, _cramped, _crowded, _layered))(caller, most + 3)


def _deep(caller: Caller, most: int) -> list[Job]:
    job = _leaf(caller, THROUGH)
    for _ in range(3 * most + 2):
        job = Job(THROUGH, caller.unique(), 0.1, caller.random.choice((0.0, 1.5 * LASTS_MS)), ((job,),))
    return [job]


def _meeting(caller: Caller, most: int) -> list[Job]:
    count = most - caller.random.randint(1, 2) if caller.label == "c1" else 0
    keys = tuple(caller.unique() for _ in range(count))
    return [Job("meet", key, meets=keys) for key in keys]


KINDS = {
    "roomy": Kind(_roomy, (2, 3, 5, 9)),
    "crowded": Kind(_crowded, (8, 9, 16)),
    "layered": Kind(_layered, (8, 9, 16)),
    "meeting": Kind(_meeting, (4, 8, 16)),
    "cramped": Kind(_cramped, (1, 2, 3, 5), may_stand=True),
    "inlined": Kind(_overgrown, (1, 2, 3, 5, 8), executor=InliningExecutor),
    "deep": Kind(_deep, (1, 1, 2), executor=InliningExecutor),
}


# ---------------------------------------------------------------- the run


def drive(kind: Kind, world: World) -> list[str]:
    """Run a scenario; what is wrong."""
    if world.faults.loss or world.faults.splits:
        world.history.note(world.now, "net", "lossy")
    world.executor_type = kind.executor
    if world.seed % 3 == 2:
        world.libraries = {name: [world.random(f"library/{name}").choice("ab")] for name in NESTING}
    world.start_node()
    notebooks, wrong = [Caller(world, "c1"), Caller(world, "c2")], list[str]()
    _set_up(kind, notebooks[0])
    for notebook in notebooks:
        notebook.client.carry[Stuck] = partial(_warned, kind, notebook, wrong)
        notebook.to_do += [partial(_wave, kind, notebook), notebook.wait] * WAVES
        notebook.go()
    crashes.plan(world, [*notebooks])
    world.run(world.now + SESSIONS_MS, lambda: all(notebook.done for notebook in notebooks))
    world.run(max(world.now, world.faults.heal_at) + REST_MS)
    if world.executors_most > world.config.executors_max:
        wrong.append(f"pool: {world.executors_most} executors, {world.config.executors_max} are allowed")
    wrong += [*checkers.ends(world.history), *values(world.history), *checkers.once(world.executions)]
    return wrong + rest.pending(world)


def _set_up(kind: Kind, notebook: Caller) -> None:
    """No executor is kept from a function before that was seen to wait: so a few of its calls come first."""
    slow = [Job("inner", notebook.unique(), sleeps_ms=1_000.0) for _ in range(3)]
    first = tuple(Job("outer", notebook.unique(), rounds=((job,),)) for job in slow)
    notebook.to_do += [partial(notebook.register, name) for name in (*NESTING, "plain", "left", "raises")]
    notebook.to_do += [notebook.wait, partial(notebook.define, THROUGH, 0)]
    if notebook.world.config.executors_max > 2 * len(first):
        notebook.to_do.append(partial(_give, notebook, first))
    if kind.wave is _layered:
        above = Job("middle", notebook.unique(), rounds=((first[0], *slow),))
        notebook.to_do += [notebook.wait, partial(_give, notebook, (above,))]
    notebook.go()
    notebook.world.run(SET_UP_MS, lambda: notebook.done)


def _give(notebook: Caller, jobs: tuple[Job, ...]) -> None:
    notebook.give(jobs)


def _wave(kind: Kind, notebook: Caller) -> None:
    jobs = kind.wave(notebook, notebook.world.config.executors_max)
    for op, job in zip(notebook.give(tuple(jobs)), jobs, strict=True):
        if not job.meets and notebook.random.random() < 0.1:
            notebook.cancel_after(notebook.random.uniform(0.0, 800.0), op)


def _warned(kind: Kind, notebook: Caller, wrong: list[str], effect: Stuck) -> None:
    world = notebook.world
    world.met["warned"] += 1
    at, begun = world.now, len(world.begun)

    def doubt() -> None:
        if len(world.begun) > begun and not _was_upset(world, at):
            wrong.append(f"standstill: {notebook.label} was told of one at {at:.0f} ms, and calls went on")

    def act() -> None:
        stands = len(world.begun) == begun and bool(notebook.pending)
        if stands and not kind.may_stand:
            wrong.append(f"standstill: nothing has begun since {at:.0f} ms, with executors enough")
        if stands or kind.may_stand:
            notebook.give_up()

    for share in (0.02, 0.1, 1.0):
        world.after(share * PATIENCE_MS, doubt)
    world.after(PATIENCE_MS, act)


def _was_upset(world: World, at: Millis) -> bool:
    """Whether a standstill may have been ended from outside, or what the scheduler knew of it was old."""
    is_late = (world.faults.loss or world.faults.splits) and at < world.faults.heal_at + PATIENCE_MS
    upsets = (event for event in world.history.events if event.kind in ("crash", "cancel"))
    return bool(is_late) or any(event.at > at - 1_000.0 for event in upsets)


# ---------------------------------------------------------------- values


def values(history: History) -> Iterator[str]:
    """Each call, whoever has made it, gives what its job says; a caller finds what its calls have written."""
    for operation in history.operations():
        if operation.act.kind == "call" and operation.kind == "ok" and operation.act.name != "look":
            [job] = operation.act.value["middle" if operation.act.dag else None]
            if not _is_of(job, operation.value):
                yield f"values: {operation} is not what {job.key} gives"


def _is_of(job: Job, value: Any) -> bool:
    if isinstance(value, str):  # whether a call may fail so, `checkers.ends` says
        return value == "ExecutorLost" or (value, job.name) == ("user", "raises")
    key, rounds = value[4][0] if is_term(value) else value
    if key != job.key or len(rounds) != len(job.rounds):
        return False
    return all(
        all(map(_is_of, jobs, given)) and (found == jobs[0].key or isinstance(given[0], str))
        for jobs, (given, found) in zip(job.rounds, rounds, strict=True)
    )
