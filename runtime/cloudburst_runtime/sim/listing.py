"""The scenario of lists of keys: stores join and leave while keys are put, deleted and listed.

Law: `judge` reads a history alone, and knows nothing of stores.

No store dies, and each key has one writer, who waits for each answer. So where nothing is done to a key while
a list is made, the last that was done to it says whether it is in that list.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from cloudburst_runtime.messages import Keys
from cloudburst_runtime.sim import checkers, crashes, rest
from cloudburst_runtime.sim.history import Act, History, Operation
from cloudburst_runtime.sim.workload import Session
from cloudburst_runtime.sim.world import World

PREFIX = "listed/"
CLIENTS = ("c1", "c2", "c3")
KEYS_EACH = 6
ACTIONS = 120
SESSIONS_MS = 600_000.0
REST_MS = 90_000.0


class Lister(Session):
    """A client with keys of its own, which lists those of all."""

    def act(self) -> None:
        """Do one thing or another."""
        pick, key = self.random.random(), f"{PREFIX}{self.label}/{self.random.randrange(KEYS_EACH)}"
        if pick < 0.4:
            op = self._invoke(Act("list", PREFIX))
            ask = partial(Keys, prefix=PREFIX, bare=pick < 0.2)
            self.client.ask(ask, partial(self._answered, op, show=lambda reply: sorted(reply.keys)))
        elif pick < 0.7:
            self.put(key)
        else:
            self.delete(key)


def drive(world: World) -> list[str]:
    """Run the scenario; what is wrong."""
    if world.faults.loss or world.faults.splits:
        world.history.note(world.now, "net", "lossy")
    world.start_node()
    listers = [Lister(world.start_client(name), world.random(f"listing/{name}")) for name in CLIENTS]
    crashes.plan(world, [*listers])
    for lister in listers:
        lister.to_do += [lister.act, lister.wait] * ACTIONS
        lister.go()
    world.run(world.now + SESSIONS_MS, lambda: all(lister.done for lister in listers))
    world.run(max(world.now, world.faults.heal_at) + REST_MS)
    return [*checkers.ends(world.history), *judge(world.history), *rest.pending(world)]


def judge(history: History) -> Iterator[str]:
    """What is wrong with the lists.

    Examples
    --------
    >>> history = History()
    >>> for op, act, value in [(1, Act("put", "a", "x"), None), (2, Act("list", ""), ["b"])]:
    ...     history.invoke(op, "c1", op, act)
    ...     history.end(op + 0.5, "c1", op, "ok", value)
    >>> print(*judge(history), sep="\\n")
    lists: c1 op 2 list  → ok ['b'] lacks a
    lists: c1 op 2 list  → ok ['b'] has b, which is not there
    """
    operations = history.operations()
    changes = [each for each in operations if each.act.kind in ("put", "delete")]
    for look in operations:
        if look.act.kind == "list" and look.kind == "ok":
            yield from (f"lists: {look} {why}" for why in _wrong(look, changes))


def _wrong(look: Operation, changes: list[Operation]) -> Iterator[str]:
    assert look.end is not None
    lasts = {change.act.name: change for change in changes if change.begin <= look.end}
    for key in sorted({*lasts, *look.value}):
        last = lasts.get(key)
        if last is None or (last.kind == "ok" and last.end is not None and last.end < look.begin):
            is_there = last is not None and last.act.kind == "put"
            if is_there != (key in look.value):
                yield f"lacks {key}" if is_there else f"has {key}, which is not there"
