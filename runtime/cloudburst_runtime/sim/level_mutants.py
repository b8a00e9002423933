"""Planted defects in what the consistency levels promise.

Law: as in `mutants`.
"""

from __future__ import annotations

from typing import Any

import msgspec

from cloudburst_runtime.anna.outbox import Terms
from cloudburst_runtime.client.blocks import Block
from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.client.core import ClientCore
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.executor.core import ExecutorCore
from cloudburst_runtime.executor.session import Levels
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import HybridClock, Millis, PeerName
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.messages import (
    AskCallsEnded,
    CallsEnded,
    Due,
    Entry,
    Mail,
)
from cloudburst_runtime.sim.mutant import Mutant
from cloudburst_runtime.vectors import Vector

# ---------------------------------------------------------------- executors


class _AtLevel(ExecutorCore):
    levels: type[Levels] = Levels

    def __init__(self, config: Config, name: PeerName, clock: HybridClock, *more: Any) -> None:
        super().__init__(config, name, clock, *more)
        self.operations.levels.__class__ = self.levels
        self.mutate(self.operations.snapshots)

    def mutate(self, snapshots: Any) -> None:
        """What is wrong with the snapshots."""


class _BlindLevels(Levels):
    def see(self, task: Task, key: str, entry: Entry) -> None:
        pass


class _Overwriting(_AtLevel):
    levels = _BlindLevels


class _Clinging(_AtLevel):
    def mutate(self, snapshots: Any) -> None:
        snapshots.unread = lambda attempt, read, came: None


class _AllAtOnce(_AtLevel):
    def mutate(self, snapshots: Any) -> None:
        operations: Any = self.operations
        read = operations._read_cache
        operations._read_in_turn = lambda task, turns, *rest: read(task, turns.wanted, turns.floor, *rest)


class _Deciding(_AtLevel):
    def mutate(self, snapshots: Any) -> None:
        snapshots.agreement.decides = lambda task: True


class _Presuming(_AtLevel):
    def mutate(self, snapshots: Any) -> None:
        snapshots.claims.ask = lambda attempt, key, others, then, now: then(None, now)


class _Guessing(_AtLevel):
    def mutate(self, snapshots: Any) -> None:
        agreement = snapshots.agreement
        asks = agreement.asks
        agreement.asks = lambda task, *rest: not agreement.is_free(task, rest[1]) and asks(task, *rest)


class _Unrepeating(_AtLevel):
    def mutate(self, snapshots: Any) -> None:
        snapshots.peek = lambda task, key: snapshots._cache.peek(key, task.floor)


class _RevertingLevels(Levels):
    @staticmethod
    def begin(task: Task, came: Any) -> None:
        Levels.begin(task, came)
        for fix in task.session.fixed.values() if task.session is not None else ():
            fix.wrote = None


class _Reverting(_AtLevel):
    levels = _RevertingLevels


class _Releasing(_AtLevel):
    def _on_ran(self, event: Any, now: Millis) -> Any:
        release = self.operations.snapshots.release
        released = [effect for task in event.tasks for effect in release(task.id[:3])]
        return [*super()._on_ran(event, now), *released]


class _Hurrying(_AtLevel):
    def mutate(self, snapshots: Any) -> None:
        hand_on = snapshots.hand_on
        snapshots.hand_on = lambda task: task.prompt_for or hand_on(task)


class _Mixing(_AtLevel):
    def mutate(self, snapshots: Any) -> None:
        snapshots.admission.goes = lambda session, attempt, key, entry: True


class _Blurting(_AtLevel):
    def _on_outcome(self, task: Task, outcome: Any, batch: Any, now: Millis) -> Any:
        effects: list[Any] = []
        operations = self.operations
        for key, write in (task.session.writes if task.session is not None else {}).items():
            op = operations.begin(lambda result, later: [])
            effects += operations.pass_on(self.cache.write(op, key, write, now), now)
        return [*super()._on_outcome(task, outcome, batch, now), *effects]


class _Rootless(Levels):
    def floor(self, task: Task) -> Vector:
        return {}

    def terms(self, task: Task, key: str, lattice: AnyLattice | None) -> Terms:
        return msgspec.structs.replace(super().terms(task, key, lattice), deps={})


class _Independent(_AtLevel):
    levels = _Rootless


class _Tacit(_AtLevel):
    def mutate(self, snapshots: Any) -> None:
        endings: Any = self.endings
        store = endings._store_output

        def blindly(task: Task, *rest: Any) -> Any:
            assert task.session is not None
            task.session.seen.clear()
            return store(task, *rest)

        endings._store_output = blindly


class _Unheeding(_AtLevel):
    def handle(self, event: Any, now: Millis) -> Any:
        if type(event) is Received and type(event.message) is Mail:
            event.message.floor = {}
        return super().handle(event, now)


class _Hoarding(_AtLevel):
    def mutate(self, snapshots: Any) -> None:
        release = snapshots.release

        def keep_on(attempt: Any) -> Any:
            kept = snapshots.kept.get(attempt)
            effects = release(attempt)
            if kept is not None:
                snapshots.kept[attempt] = kept
            return effects

        snapshots.release = keep_on


# ---------------------------------------------------------------- clients


class _Amnesiac(ClientSession):
    def terms(self, key: str, floor: Vector, known: Vector, lattice: AnyLattice | None = None) -> Terms:
        self._seen.session.seen.clear()
        return super().terms(key, floor, known, lattice)


class _Hindsighted(ClientSession):
    def onward(self, level: str, home: PeerName, past: Any = None) -> Any:
        return super().onward(level, home, self.past())


class _Hodgepodge(Block):
    def torn(self, key: str, entry: Entry) -> str | None:
        return None


class _Assorting(ClientSession):
    def __init__(self, level: str = "lww") -> None:
        super().__init__(level)
        if level == "atomic":
            self.block = _Hodgepodge()
            self.blocks = (self.block,)


class _Undemanding(Block):
    def late(self, key: str, entry: Entry) -> Due | None:
        return None


class _Forbearing(ClientSession):
    def __init__(self, level: str = "lww") -> None:
        super().__init__(level)
        if level == "atomic":
            self.block = _Undemanding()
            self.blocks = (self.block,)


class _Disinheriting(ClientSession):
    def hears_of(self, other: ClientSession) -> bool:
        return False


class _EmptyHanded(ClientCore):
    def _dispatch(self, call: OwnedCall, held: Any, now: Millis) -> Any:
        call.past.carried.clear()
        return super()._dispatch(call, held, now)


class _Hasty(ClientCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        store: Any = self.requests.store
        delete = store.delete
        store.delete = lambda op, key, now, terms: delete(op, key, now)


class _Dismissing(ClientCore):
    def handle(self, event: Any, now: Millis) -> Any:
        if type(event) is Received and type(event.message) is AskCallsEnded:
            return [Send(event.peer, CallsEnded(self.recovery._name, event.message.numbers))]
        return super().handle(event, now)


# ---------------------------------------------------------------- races


class _GreedyLevels(Levels):
    def ready(self, task: Task) -> None:
        for trigger in task.triggers.values():
            self.begin(task, trigger.header.session)
        super().ready(task)


class _Greedy(_AtLevel):
    levels = _GreedyLevels


class _LenientLevels(Levels):
    @staticmethod
    def undo_try(task: Task) -> None:
        pass


class _Lenient(_AtLevel):
    levels = _LenientLevels


class _Unpacked(ExecutorCore):
    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        hand_over = self.handing._hand_over

        def unpacked(runs: list[list[Task]], places: list[PeerName]) -> Any:
            for task, *_ in runs:
                task.session = task.header.session
            return hand_over(runs, places)

        self.handing._hand_over = unpacked  # type: ignore[method-assign]


LEVEL_MUTANTS: dict[str, Mutant] = {
    "level-sees-nothing": Mutant("a session forgets what it has read", executor=_Overwriting, scenario="sk"),
    "level-depends-on-nothing": Mutant(
        "reads ignore what they depend on", executor=_Independent, scenario="dsc"
    ),
    "level-reads-at-once": Mutant(
        "keys that are read together ignore what the others depend on",
        executor=_AllAtOnce,
        scenario="dsc/given/stores",
    ),
    "deletion-depends-on-nothing": Mutant(
        "who misses a key need not find what its deleter had seen", client=_Hasty, scenario="dsc/mixed/ambush"
    ),
    "output-replaces-nothing": Mutant(
        "a result stays beside what its call has seen of its key", executor=_Tacit, scenario="sk/mixed"
    ),
    "mail-without-floor": Mutant(
        "who is told of a write need not find it", executor=_Unheeding, scenario="lww/letters/ambush"
    ),
    "snapshot-outlives-step": Mutant(
        "what a step has read stays where it was queued", executor=_Clinging, scenario="atomic/given"
    ),
    "snapshot-skipped": Mutant("a repeated read takes what is there", executor=_Unrepeating, scenario="dsrr"),
    "snapshot-not-agreed": Mutant("parallel steps fix versions alone", executor=_Deciding, scenario="dsrr"),
    "snapshot-presumed": Mutant(
        "a home does not ask what others have read by themselves", executor=_Presuming, scenario="dsrr"
    ),
    "snapshot-guessed": Mutant(
        "a key that has changed is read without asking", executor=_Guessing, scenario="dsrr"
    ),
    "snapshot-reverted": Mutant(
        "where branches meet, an own write hides what came after it", executor=_Reverting, scenario="dsrr"
    ),
    "snapshot-released": Mutant("each step releases what is kept", executor=_Releasing, scenario="dsrr"),
    "snapshot-not-handed-on": Mutant(
        "a step that sends at once fixes nothing", executor=_Hurrying, scenario="dsrr"
    ),
    "snapshot-not-released": Mutant("what is kept is never released", executor=_Hoarding, scenario="dsrr"),
    "atomic-mixed": Mutant("what is read need not go together", executor=_Mixing, scenario="atomic"),
    "atomic-too-early": Mutant("each step publishes what it wrote", executor=_Blurting, scenario="atomic"),
    "atomic-record-early": Mutant(
        "the record of a call goes while that is under way", client=_Dismissing, scenario="atomic/heavy"
    ),
    "race-takes-all": Mutant("a race goes on from untried inputs", executor=_Greedy, scenario="sk/races"),
    "race-keeps-failed": Mutant("a failed try is published", executor=_Lenient, scenario="atomic/races"),
    "race-moves-bare": Mutant("a moved race forgets its tries", executor=_Unpacked, scenario="atomic/races"),
    "session-forgets": Mutant("a session forgets what it has seen", session=_Amnesiac, scenario="sk"),
    "session-as-sent": Mutant(
        "a call replaces what its session wrote while it waited",
        session=_Hindsighted,
        scenario="sk/overtaking",
    ),
    "block-torn": Mutant(
        "a block reads what was published with a key that it had read",
        session=_Assorting,
        scenario="atomic/blocks",
    ),
    "block-late": Mutant(
        "a block reads what is older than it is due", session=_Forbearing, scenario="atomic/blocks"
    ),
    "past-not-passed-on": Mutant(
        "a call does not replace what its argument wrote", session=_Disinheriting, scenario="sk/chains"
    ),
    "past-not-carried": Mutant(
        "a past ends at a call outside its session", client=_EmptyHanded, scenario="sk/chains"
    ),
}
