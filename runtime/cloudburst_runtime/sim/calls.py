"""The scenario of everything that clients can ask for: calls, DAGs, registrations, puts and gets.

Set up, sessions under faults, healing, rest, last reads, checks.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from msgspec.structs import replace

from cloudburst_runtime.sim import checkers, clashes, crashes, growing, rest, sessions, workload
from cloudburst_runtime.sim.consistency.judge import broken
from cloudburst_runtime.sim.workload import WIDE, Session
from cloudburst_runtime.sim.world import World

CLIENTS = 3
LOAD_MS_MAX = (400.0, 2_500.0, 2_500.0)
COPIES_MAX = (5, 24, 24)
"""So many executors there may be: a few are soon taken by other load, and then they refuse to build."""
IN_SHORT_DAGS = (("left",), ("join",), ("left", "join"))
VOLLEY_TIMEOUTS = (None, 0.002, 0.02, 3.0)
TIMEOUTS = {
    "slow": 0.26,
    "left": 0.1,
    "join": 0.0003,
    "wins": 0.1,
    "pick": 0.0002,
    "batchy": 0.1,
    "again": 0.01,
}
"""In seconds: about what each takes to run, or less than it may take to load."""
SET_UP_MS = 60_000.0
SESSIONS_MS = 120_000.0
REST_MS = 90_000.0
LAST_READS_MS = 30_000.0


def drive(world: World) -> list[str]:
    """Run the scenario; what is wrong."""
    return _drive(world, sessions.fill)


def drive_several(world: World) -> list[str]:
    """Run it over several stores, with values that grow, and of different types that meet."""
    wrong = _drive(world, sessions.fill, extras=(clashes, growing))
    return [*wrong, *clashes.lost(world.history), *growing.shrunk(world.history)]


def drive_alone(world: World) -> list[str]:
    """Run it with keys that one process at a time writes again and again."""
    return _drive(world, sessions.fill_alone)


def drive_in_turn(world: World) -> list[str]:
    """Run it with keys that processes write in turn, and that are seldom read."""
    return _drive(world, sessions.fill_in_turn)


def drive_many(world: World) -> list[str]:
    """Run it with volleys of calls, which travel together."""
    return _drive(world, sessions.fill_many, [partial(Session.define, name=WIDE, variant=0)])


def drive_stretches(world: World) -> list[str]:
    """Run it with volleys so long that quick calls are stolen."""
    world.config = replace(world.config, stretch_ms=1.0, policy="locality", executors_min=3, cores=3)
    return _drive(world, sessions.fill_stretches)


def drive_webs(world: World) -> list[str]:
    """Run it with volleys of several functions, whose results go into other calls."""
    return _drive(world, sessions.fill_webs)


def drive_hasty(world: World) -> list[str]:
    """Run it with volleys and webs of which some have a time-out, or arguments by name."""

    def fill(session: Session) -> None:
        session.volley_timeouts, session.named_share = VOLLEY_TIMEOUTS, 0.5
        session.random.choice((sessions.fill_many, sessions.fill_webs))(session)

    return _drive(world, fill, [partial(Session.define, name=WIDE, variant=0)])


def drive_totals(world: World) -> list[str]:
    """Run it with running totals. To be held back is no reason for a call to begin twice."""
    wrong = _drive(world, sessions.fill_totals)
    return wrong + (checkers.begun_once(world.begun) if world.faults.profile == "calm" else [])


def drive_keyed(world: World) -> list[str]:
    """Run it with short DAGs that read keys by reference, and whose results are put."""
    return _drive(world, sessions.fill_keyed)


def drive_keyed_many(world: World) -> list[str]:
    """Run it with volleys of calls whose results are put."""
    return _drive(world, sessions.fill_keyed_many)


def drive_relief(world: World) -> list[str]:
    """Run it with volleys alone, of which no call is to begin twice."""
    return [*_drive(world, sessions.fill_volleys), *checkers.begun_once(world.begun)]


def drive_referring(world: World) -> list[str]:
    """The same with references."""
    return [*_drive(world, sessions.fill_referring), *checkers.begun_once(world.begun)]


def drive_scattered(world: World) -> list[str]:
    """Run it with volleys that refer to many keys."""
    return _drive(world, sessions.fill_scattered)


def drive_assorted(world: World) -> list[str]:
    """The same with DAGs, batches and output keys."""
    return [*_drive(world, sessions.fill_assorted), *checkers.begun_once(world.begun)]


def drive_backlogs(world: World) -> list[str]:
    """Run it with many calls of one DAG."""
    return _drive(world, sessions.fill_backlogs)


def drive_siblings(world: World) -> list[str]:
    """Run it with DAGs whose steps run in rows."""
    return _drive(world, sessions.fill_siblings, [partial(Session.define, name=WIDE, variant=0)])


def drive_loads(world: World) -> list[str]:
    """Run it with calls of all kinds, of functions of which some take long to load."""

    def fill(session: Session) -> None:
        session.urgent_share = 0.1
        kinds = (sessions.fill, sessions.fill_many, sessions.fill_backlogs, sessions.fill_siblings)
        session.random.choice((*kinds, *[sessions.fill_rounds] * 2))(session)

    world.load_ms_max = world.random("loads").choice(LOAD_MS_MAX)
    world.config = replace(world.config, executors_max=world.random("copies").choice(COPIES_MAX))
    return _drive(world, fill, [partial(Session.define, name=WIDE, variant=0)])


def drive_limits(world: World) -> list[str]:
    """The same, and some functions have a time-out."""
    world.timeouts = dict(world.random("limits").sample(list(TIMEOUTS.items()), 3))
    return drive_loads(world)


def drive_keyed_limits(world: World) -> list[str]:
    """Run it with short DAGs, of whose functions some have a time-out."""
    world.timeouts = {name: TIMEOUTS[name] for name in world.random("limits").choice(IN_SHORT_DAGS)}
    return _drive(world, sessions.fill_keyed)


def drive_urgent(world: World) -> list[str]:
    """Run it with volleys and backlogs, which calls of all kinds pass."""

    def fill(session: Session) -> None:
        session.urgent_share = 0.3
        session.random.choice((sessions.fill, sessions.fill_many, sessions.fill_backlogs))(session)

    return _drive(world, fill, [partial(Session.define, name=WIDE, variant=0)])


def drive_swaps(world: World) -> list[str]:
    """Run it with functions that are replaced while their calls wait."""
    return _drive(world, sessions.fill_swaps)


def _drive(
    world: World,
    fill: Callable[[Session], None],
    more: Sequence[Callable[[Session], None]] = (),
    extras: Sequence[Any] = (),
) -> list[str]:
    if world.faults.loss or world.faults.splits:
        world.history.note(world.now, "net", "lossy")
    world.start_node()
    made = [_session(world, number) for number in range(1, CLIENTS + 1)]
    workload.set_up(made[0])
    made[0].to_do += [partial(each, made[0]) for each in more]
    made[0].go()
    world.run(SET_UP_MS, lambda: made[0].done)
    for session in made:
        fill(session)
        session.go()
    crashes.plan(world, made)
    for extra in extras:
        extra.plan(world, made)
    world.run(world.now + SESSIONS_MS, lambda: all(session.done for session in made))
    world.run(max(world.now, world.faults.heal_at) + REST_MS)
    idle = rest.pending(world)
    _last_reads(world, extras)
    wrong = [*checkers.check(world.history, world.executions, world.results), *broken(world.history)]
    return [*wrong, *idle, *rest.stale(world), *rest.of_two_minds(world)]


def _last_reads(world: World, extras: Sequence[Any]) -> None:
    """A new client reads everything, once nothing moves any more."""
    session = Session(world.start_client("c9"), world.random("workload/final"), "final")
    keys = [*workload.SHARED_KEYS, *(f"own/c{number}" for number in range(1, CLIENTS + 1))]
    keys += sorted({o.act.output_key for o in world.history.operations() if o.act.output_key is not None})
    session.to_do += [partial(session.get, key) for key in keys]
    session.to_do += [partial(session.count, key) for key in workload.COUNTERS]
    for extra in extras:
        extra.look(session)
    session.go()
    world.run(world.now + LAST_READS_MS, lambda: session.done)


def _session(world: World, number: int) -> Session:
    name = f"c{number}"
    return Session(world.start_client(name), world.random(f"workload/{name}"))
