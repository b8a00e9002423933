"""The scenario of calls that get one item each of what others give (``future.part(i)``).

Law: draws the shuffles, and judges by the history alone. Arguments are made as the notebook makes
them: of a call that has ended, the item is cut out at once, else the core does that.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Any, NamedTuple

from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.client.parts import Apart, Pick
from cloudburst_runtime.messages import Args, Inline
from cloudburst_runtime.sim import checkers, crashes, rest
from cloudburst_runtime.sim.calls import REST_MS, SESSIONS_MS, SET_UP_MS
from cloudburst_runtime.sim.history import History, Operation
from cloudburst_runtime.sim.workload import Session
from cloudburst_runtime.sim.world import World
from cloudburst_runtime.spelling import OUT_OF_BAND_BYTES_MIN
from cloudburst_runtime.values import encode

SHUFFLES = 8
FORMS = ("parts", "parts", "list", "dict")


class Part(NamedTuple):
    """An item of what an operation gives, or all of that, as an argument; to `checkers` it is a future."""

    what: int
    item: int | str | None
    how: str = "future"


class Shuffler(Session):
    """A session whose calls may have parts as arguments."""

    def _packed(self, given: list[Any], call: OwnedCall, refs: dict[str, None]) -> Args:
        packed = Args(encode(([None if isinstance(arg, Part) else arg for arg in given], {})), [], [])
        for slot, arg in enumerate(given):
            if isinstance(arg, Part):
                self._pack(arg, slot, packed, call)
        return packed

    def _pack(self, part: Part, slot: int, packed: Args, call: OwnedCall) -> None:
        number, result = self.results[part.what]
        if result is not None and result.value is not None:
            value = result.value if part.item is None else Apart(result.value).item(part.item)
            packed.inline.append(Inline(slot, value))
            self.world.met["part of what has ended"] += 1
            return
        call.depends.setdefault(number, []).append(
            (packed, slot if part.item is None else Pick(slot, part.item))
        )
        call.arrived = [*(call.arrived or []), [] if result is None else [result]]
        self.world.met["part of what is to come"] += 1

    def shuffle(self) -> None:
        """Some calls deal items, of which a few are large; those that take them follow now or in a while."""
        random, count = self.random, self.random.randint(2, 5)
        rows: list[list[Any]] = [
            [self.unique(), random.choice(FORMS), random.choices((3, OUT_OF_BAND_BYTES_MIN), (9, 1), k=count)]
            for _ in range(random.randint(2, 8))
        ]
        ops = self.call_all(random.choices(("deal", "raises"), (30, 1), k=len(rows)), rows)
        if random.random() < 0.15:
            self.cancel_after(random.uniform(0.0, 5.0), random.choice(ops))
        forms = {op: row[1] for op, row in zip(ops, rows, strict=True)}
        self.to_do[:0] = [partial(self._take, forms, index, count) for index in range(count)]
        self.to_do.pop(0)()

    def _take(self, forms: dict[int, str], index: int, count: int) -> None:
        parts = []
        for op in self.random.choices(list(forms), k=len(forms)):
            item = str(index) if forms[op] == "dict" else self.random.choice((index, index - count))
            parts.append(Part(op, None if self.random.random() < 0.1 else item))
        is_dag = self.random.random() < 0.3
        self.call("chain" if is_dag else "plain", {None: list(parts)}, is_dag)


def drive(world: World) -> list[str]:
    """Run the scenario; what is wrong."""
    if world.faults.loss or world.faults.splits:
        world.history.note(world.now, "net", "lossy")
    world.start_node()
    made = [Shuffler(world.start_client(name), world.random(f"workload/{name}")) for name in ("c1", "c2")]
    made[0].to_do += [
        partial(made[0].register, name) for name in ("deal", "raises", "plain", "left", "right")
    ]
    made[0].to_do += [made[0].wait, partial(made[0].define, "chain", 0)]
    made[0].go()
    world.run(SET_UP_MS, lambda: made[0].done)
    for session in made:
        session.to_do += [session.shuffle, session.wait] * SHUFFLES
        session.go()
    crashes.plan(world, [*made])
    world.run(world.now + SESSIONS_MS, lambda: all(session.done for session in made))
    world.run(max(world.now, world.faults.heal_at) + REST_MS)
    wrong = [*checkers.ends(world.history), *items(world.history), *checkers.once(world.executions)]
    return wrong + rest.pending(world)


def items(history: History) -> Iterator[str]:
    """Each call has got the items that it asked for, of the values that its client was given."""
    operations = {(each.session, each.op): each for each in history.operations()}
    for call in operations.values():
        if call.kind == "ok" and call.act.kind == "call" and call.act.name != "deal":
            first = call.value[4][0][4][0] if call.act.dag else call.value
            if first[4] != [
                _item(operations[call.session, part.what], part) for part in call.act.value[None]
            ]:
                yield f"items: {call} has not got {call.act.value[None]}"


def _item(dealt: Operation, part: Part) -> Any:
    return dealt.value if part.item is None or dealt.kind != "ok" else dealt.value[part.item]
