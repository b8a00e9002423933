"""The scenario of disks that fill: for a while they refuse what is written, all of it or some.

Clients write in bursts, so that a store takes several requests together, of which some are refused. They add
to sets, one of which is large enough to be a log, and to counters; each amount is another power of two, so
that a count says which additions it has, and is checked as a set is. Another set is deleted again and
again. Now and then all processes end.

With ``durability="memory"`` only one client in three waits for the disk. Then stores join and leave, and
nobody ends until there has been room for a while: so nothing that was acknowledged may be lost.

Law: nobody is shown what is taken back, and what was refused has not happened, unless it was sent twice.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from functools import partial
from random import Random

from cloudburst_runtime.errors import StorageFull
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.sim import checkers, crashes, growing, rest, restarts
from cloudburst_runtime.sim.history import Act, History, Operation, moved
from cloudburst_runtime.sim.processes import ClientProcess
from cloudburst_runtime.sim.workload import SHARED_KEYS, Session
from cloudburst_runtime.sim.world import World

CLIENTS = 3
LIVES = 3
BURSTS = 14
LIFE_MS = 3_000.0
LARGE, SMALL, CHURNED, COUNTER = "large", "small", "churned", "bits"
BALLAST = "." * 6_000
"""The element that makes a set large."""
BITS_MAX = 60


class Filler(Session):
    """A client that fills disks.

    Parameters
    ----------
    added
        By counter, how many additions all clients have made.
    """

    def __init__(self, client: ClientProcess, random: Random, added: Counter[str], label: str = "") -> None:
        super().__init__(client, random, label)
        self._added = added

    def burst(self, life: int) -> None:
        """Several writes and reads at once, mostly of one key."""
        keys = [LARGE, SMALL, CHURNED, f"{COUNTER}{life}", SHARED_KEYS[0]]
        key = self.random.choice(keys)
        for _ in range(self.random.randint(1, 4) if self.client.alive else 0):
            key = key if self.random.random() < 0.8 else self.random.choice(keys)
            self.write(key) if self.random.random() < 0.6 else self.look(key)

    def write(self, key: str) -> None:
        """Write something that nobody else does."""
        if key.startswith(COUNTER) and self._added[key] < BITS_MAX:
            amount = 2 ** self._added[key]
            self._added[key] += 1
            op = self._invoke(Act("grow", key, str(amount)))
            self.client.write(key, amount, "counter", None, partial(self._answered, op))
        elif key in (LARGE, SMALL):
            self.grow(key)
        elif key == CHURNED and self.random.random() < 0.15:
            self.delete(key)
        elif key == CHURNED:
            element = self.unique()
            op = self._invoke(Act("churn", key, element))
            self.client.write(key, {element}, "set", None, partial(self._answered, op))
        elif key in SHARED_KEYS:
            self.put(key)

    def look(self, key: str) -> None:
        """Read a key."""
        if key.startswith(COUNTER):
            self._read(Act("grown", key), _powers)
        elif key in (LARGE, SMALL):
            self._read(Act("grown", key), lambda value: sorted(set(value or ()) - {BALLAST}))
        elif key == CHURNED:
            self._read(Act("churned", key), lambda value: sorted(value or ()))
        else:
            self.get(key)

    def fill_own(self) -> None:
        """Write, delete and read a key that nobody else does, one step after the other."""
        key = f"own/{self.label}"
        for _ in range(BURSTS):
            step = self.random.choice((self.put, self.put, self.delete))
            self.to_do += [partial(step, key), self.wait, partial(self.get, key), self.wait]


def _powers(count: int | None) -> list[str]:
    """The powers of two of which a count is the sum.

    Examples
    --------
    >>> _powers(5), _powers(None)
    (['1', '4'], [])
    """
    return [str(2**bit) for bit in range(BITS_MAX + 2) if (count or 0) >> bit & 1]


def drive(world: World) -> list[str]:
    """Run the scenario; what is wrong."""
    if world.faults.loss or world.faults.splits:
        world.history.note(world.now, "net", "lossy")
    added = Counter[str]()
    world.start_node()
    _weigh_down(world)
    for life in range(1, LIVES + 1):
        fillers = _live(world, life, added)
        if life < LIVES and not _is_light(world):
            restarts.crash(world, fillers, amid=True)
    world.run(max(world.now, world.faults.heal_at) + restarts.REST_MS)
    wrong = [*rest.pending(world), *rest.of_two_minds(world, cut=[LARGE])]
    final = Filler(fillers[0].client, world.random("filling/final"), added, "final")
    for filler in fillers:
        _last_reads(final, filler.client)
    restarts.crash(world, [], amid=False)
    _last_reads(final, world.start_client("z1"))
    history = world.history
    wrong += refused(history, world.config.resend_ms)
    wrong += [*checkers.ends(history), *checkers.orders(history), *checkers.owned(history)]
    return [*wrong, *growing.shrunk(history), *revived(history)]


def _is_light(world: World) -> bool:
    return world.config.durability == "memory"


def _has_changes(world: World) -> bool:
    """Whether stores die, join and leave."""
    return world.config.stores_max > 1 and bool(world.faults.store_crashes)


def _weigh_down(world: World) -> None:
    done: list[object] = []
    world.start_client("c0").write(LARGE, {BALLAST}, "set", None, done.append)
    world.run(restarts.SET_UP_MS, lambda: bool(done))


def _live(world: World, life: int, added: Counter[str]) -> list[Filler]:
    """New clients, at work for a while."""
    fillers = []
    moments = world.random(f"filling/{life}")
    together = [moments.uniform(0.0, LIFE_MS) for _ in range(BURSTS)]
    for number in range(1, CLIENTS + 1):
        name = f"c{life}{number}"
        filler = Filler(world.start_client(name), world.random(f"filling/{name}"), added)
        filler.client.core.requests.store.sync |= number == 1
        for time in together:
            world.after(time + filler.random.uniform(0.0, 3.0), filler.burst, life)
        filler.fill_own()
        filler.go()
        fillers.append(filler)
    crashes.plan_spells(world, LIFE_MS)
    if _is_light(world) and life == 1:
        crashes.plan_changes(world, fillers[0])
    elif _has_changes(world):
        crashes.plan_stores(world, fillers[0], LIFE_MS)
    world.run(world.now + LIFE_MS)
    return fillers


def _last_reads(final: Filler, client: ClientProcess) -> None:
    """Read everything by way of a client, which may hold some of it."""
    world, final.client = final.world, client
    keys = dict.fromkeys(each.act.name for each in world.history.operations())
    final.to_do += [partial(final.look, key) for key in keys]
    final.go()
    world.run(world.now + restarts.REST_MS, lambda: final.done)


def revived(history: History) -> list[str]:
    """Readings that show an element which their session had added before it deleted the set."""
    done = [each for each in history.operations() if each.act.name == CHURNED and each.kind == "ok"]
    return [
        f"revived: {reading} shows {added.act.value}, though {deletion}"
        for deletion in done
        if deletion.act.kind == "delete"
        for added in done
        if added.act.kind == "churn" and _precedes(added, deletion)
        for reading in done
        if reading.act.kind == "churned" and _precedes(deletion, reading) and added.act.value in reading.value
    ]


def _precedes(one: Operation, other: Operation) -> bool:
    return other.session in (one.session, "final") and one.end is not None and one.end < other.begin


def refused(history: History, resend_ms: Millis) -> list[str]:
    """Readings that show a write which was refused, and surely sent only once."""
    operations = history.operations()
    never = {(each.act.name, each.act.value): each for each in _sent_once(history, resend_ms)}
    return [
        f"refused: {reading} shows {never[reading.act.name, value]}"
        for reading in operations
        if reading.kind == "ok" and reading.act.kind in ("get", "grown")
        for value in (reading.value if reading.act.kind == "grown" else [reading.value])
        if (reading.act.name, value) in never
    ]


def _sent_once(history: History, resend_ms: Millis) -> Iterator[Operation]:
    """The writes that were refused before they were overdue or went to a second store, while no process
    ended, on wires that repeat nothing."""
    events = history.events
    if any(event.kind == "lossy" for event in events):
        return
    ends = [event.at for event in events if event.kind == "crash"]
    for each in history.operations():
        if each.act.kind in ("put", "grow") and each.kind == "fail" and each.value[0] == StorageFull.__name__:
            assert each.end is not None
            meanwhile = {(event.session, event.kind) for event in events[each.begin : each.end]}
            if (each.session, moved(each.act.name)) in meanwhile:
                continue
            begun, over = events[each.begin].at, events[each.end].at
            if over - begun < resend_ms and not any(begun - resend_ms <= at <= over for at in ends):
                yield each
