"""Cores with a planted defect each, to see that the checkers notice.

Law: a mutant differs from the right core in one decision, and `Mutant.defect` says in which. They reach
into the cores' private parts, so a change there may have to be followed here.
"""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from cloudburst_runtime.anna.cache import CacheCore
from cloudburst_runtime.anna.own import Left, Own
from cloudburst_runtime.anna.withdrawals import Withdrawals
from cloudburst_runtime.anna.writes import Writes
from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.client.core import ClientCore
from cloudburst_runtime.client.legs import Legs
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.executor.core import ExecutorCore
from cloudburst_runtime.executor.past import Past
from cloudburst_runtime.executor.tasks import Op, Outcome, Ran, Reply, TakenBack, Task
from cloudburst_runtime.ids import HybridClock, Micros, Millis, PeerName, TaskId
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.messages import (
    AskPlansDone,
    Calls,
    Convoy,
    Entry,
    Moved,
    Overdue,
    Result,
    Results,
    Returns,
    Shed,
    Steal,
    Trail,
    Triggers,
)
from cloudburst_runtime.node import NodeCore
from cloudburst_runtime.sim.level_mutants import LEVEL_MUTANTS
from cloudburst_runtime.sim.mutant import Mutant
from cloudburst_runtime.sim.nested_mutants import NESTED_MUTANTS
from cloudburst_runtime.sim.relief_mutants import RELIEF_MUTANTS
from cloudburst_runtime.sim.store_mutants import STORE_MUTANTS
from cloudburst_runtime.vectors import Vector

# ---------------------------------------------------------------- executors


class _ForgetfulPast(Past):
    def reply(self, task_id: TaskId, asked: int = 1) -> Any:
        self.finished.pop(task_id, None)
        return super().reply(task_id, asked)


class _Forgetful(ExecutorCore):
    def __init__(self, config: Config, name: PeerName, clock: HybridClock, *more: Any) -> None:
        super().__init__(config, name, clock, *more)
        self.past.__class__ = _ForgetfulPast


class _Stalling(ExecutorCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.waiting.read_on = lambda now: []  # type: ignore[method-assign]


class _Keeping(ExecutorCore):
    asked_by: type = Shed

    def handle(self, event: Any, now: Millis) -> Any:
        queue = self.runner.queue
        kept = list(queue) if type(getattr(event, "message", None)) is self.asked_by else []
        effects = super().handle(event, now)
        for task in kept:
            if task not in queue:
                queue.append(task)
                self.tasks[task.id] = task
        return effects


class _KeepingStolen(_Keeping):
    asked_by = Steal


class _KeepingStretch(_KeepingStolen):
    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.stealing._movable = lambda runner, now: []  # type: ignore[method-assign]


class _Reversing(ExecutorCore):
    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._handlers[Convoy] = lambda message, now: self.reception.on_convoy(
            replace(message, args=message.args[::-1]), now
        )


class _Strict(ExecutorCore):
    def _on_outcome(self, task: Task, outcome: Outcome, batch: list[Task], now: Millis) -> Any:
        is_late = outcome.failure is not None and outcome.failure.kind == "CallTimeout"
        effects = super()._on_outcome(task, outcome, batch, now)
        for other in self.runner.queue.take(int(is_late), lambda each: True):
            effects += super()._on_outcome(other, outcome, [other], now)
        return effects


class _Backdating(ExecutorCore):
    def start(self, now: Millis) -> Any:
        begin = self.limits.begin

        def early(tasks: list[Task], seconds: float, now: Millis, walk: Any = None) -> bool:
            return begin(tasks, seconds, tasks[0].ready_at, walk)

        self.limits.begin = early  # type: ignore[method-assign]
        return super().start(now)


class _StaleCache(CacheCore):
    def peek(self, key: str, floor: Vector) -> Entry | None:
        return super().peek(key, {})


class _DeafCache(CacheCore):
    def _updated(self, update: Any, store: PeerName, now: Millis) -> Any:
        fresh = self._sources.freshness(store)
        fresh.received = max(fresh.received, update.number - 1)
        return super()._updated(update, store, now)


class _TrustingCache(CacheCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self._subscription.has_all = lambda key, head: key in self._held  # type: ignore[method-assign]


class _AmountsWrites(Writes):
    def _done(self, request: Any, failure: Any, now: Millis) -> Any:
        if getattr(request, "draft", None) is not None:
            request.draft.sums.clear()
        return super()._done(request, failure, now)


class _AmountsCache(CacheCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self._writes.__class__ = _AmountsWrites


class _WithCache(ExecutorCore):
    kind: type[CacheCore]

    def __init__(self, config: Config, name: PeerName, clock: HybridClock, *more: Any) -> None:
        super().__init__(config, name, clock, *more)
        operations = self.operations
        self.cache = operations.cache = self.kind(config, name, clock, True, operations.next_req)


class _Stale(_WithCache):
    kind = _StaleCache


class _Deaf(_WithCache):
    kind = _DeafCache


class _Trusting(_WithCache):
    kind = _TrustingCache


class _Amounts(_WithCache):
    kind = _AmountsCache


class _Hasty(ExecutorCore):
    def handle(self, event: Any, now: Millis) -> Any:
        effects = super().handle(event, now)
        if type(event) is not Op or event.kind != "write":
            return effects
        pending = self.operations.pending
        pending.pop(max(pending, default=0), None)
        return [*effects, Reply(event.number, None)]


# ---------------------------------------------------------------- clients


class _Unmindful(ClientCore):
    @property
    def floor(self) -> Vector:
        return {}

    @floor.setter
    def floor(self, value: Vector) -> None:
        pass


class _Reminiscing(ClientCore):
    def held(self, keys: list[str]) -> list[AnyLattice | None] | None:
        return self.requests.held(keys, {})


class _Impatient(ClientCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.recovery.probes = lambda now: []  # type: ignore[method-assign]


class _HastyLegs(Legs):
    def _await(self, trail: Trail) -> None:
        pass


class _Premature(ClientCore):
    def _on_submit(self, call: OwnedCall, now: Millis) -> Any:
        call.legs = _HastyLegs()
        return super()._on_submit(call, now)


class _Giving(ClientCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.recovery._try_again = lambda call, why, free, now: []  # type: ignore[method-assign]


class _LeftBehind(ClientCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self._handlers[Moved] = lambda message, now: self.recovery.on_moved(replace(message, along=[]), now)


class _Alarmed(ClientCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self._handlers[Overdue] = self._on_overdue

    def _on_overdue(self, word: Overdue, now: Millis) -> Any:
        tasks = [task._replace(number=task.number + 1, node=0) for task in word.tasks]
        return self.recovery.on_overdue(replace(word, tasks=tasks), now)


class _Clinging(ClientCore):
    def _on_revoke(self, message: Any, now: Millis) -> Any:
        leases = self.leases
        held = dict(leases.held)
        effects = super()._on_revoke(message, now)
        leases.held = held
        leases.revoked_until = {}
        return effects


class _DeafClock(HybridClock):
    __slots__ = ("_inner",)

    def __init__(self, inner: HybridClock) -> None:
        self._inner = inner
        super().__init__(0)

    def tick(self, now: Millis) -> Micros:
        self.last = self._inner.tick(now)
        return self.last

    def observe(self, stamp: Micros) -> None:
        pass


class _Unheeding(ExecutorCore):
    def __init__(self, config: Config, name: PeerName, clock: HybridClock, *more: Any) -> None:
        super().__init__(config, name, _DeafClock(clock), *more)


# ---------------------------------------------------------------- entrusted keys


class _DeafOwn(Own):
    def read(self, keys: list[str], withdrawals: Withdrawals) -> Any:
        return super().read(keys, Withdrawals())


class _OwnWay(ExecutorCore):
    def __init__(self, config: Config, name: PeerName, clock: HybridClock, *more: Any) -> None:
        super().__init__(config, name, clock, *more)
        self.cache.own.__class__ = _DeafOwn


class _Uncounted(Own):
    def wrote(self, left: Left) -> None:
        super().wrote(replace(left, draft=None))


class _Miscounting(ExecutorCore):
    def __init__(self, config: Config, name: PeerName, clock: HybridClock, *more: Any) -> None:
        super().__init__(config, name, clock, *more)
        self.cache.own.__class__ = _Uncounted


class _Disowning(ClientCore):
    def handle(self, event: Any, now: Millis) -> Any:
        if type(event) is Received and type(event.message) is AskPlansDone:
            return self.leases.on_ask_done(event.message, [])
        return super().handle(event, now)


class _NeverDone(ClientCore):
    def handle(self, event: Any, now: Millis) -> Any:
        is_asked = type(event) is Received and type(event.message) is AskPlansDone
        return [] if is_asked else super().handle(event, now)


# ---------------------------------------------------------------- what travels together


class _Confusing(ExecutorCore):
    def handle(self, event: Any, now: Millis) -> Any:
        if type(event) is Received and type(event.message) is Calls:
            event.message.args.reverse()
        return super().handle(event, now)


class _Levelling(ExecutorCore):
    def handle(self, event: Any, now: Millis) -> Any:
        if type(event) is Received and type(event.message) is Calls:
            event.message.header.session = None
        return super().handle(event, now)


class _Equating(ExecutorCore):
    def handle(self, event: Any, now: Millis) -> Any:
        if type(event) is Received and type(event.message) is Calls:
            event.message.plans = []
        return super().handle(event, now)


class _Misfilling(ExecutorCore):
    def handle(self, event: Any, now: Millis) -> Any:
        if type(event) is Received and type(event.message) is Calls and event.message.header.plan < 0:
            first, *others = event.message.args
            event.message.args[1:] = [
                replace(each, inline=each.inline[:1] + first.inline[1:]) for each in others
            ]
        return super().handle(event, now)


class _Unkeyed(ExecutorCore):
    def _on_outcome(self, task: Any, outcome: Any, batch: list[Any], now: Millis) -> Any:
        if outcome.steps is not None and not task.cancelled:
            return self.endings.plain([task], [outcome])
        return super()._on_outcome(task, outcome, batch, now)


class _OneKeyed(ExecutorCore):
    def handle(self, event: Any, now: Millis) -> Any:
        if type(event) is Received and type(event.message) is Calls:
            event.message.keys = []
        return super().handle(event, now)


class _Misgiving(ClientCore):
    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        give_all = self._dependencies.give_all

        def misgive(ended: list[OwnedCall], results: list[Result]) -> list[OwnedCall]:
            return give_all(ended, [replace(each, value=results[0].value) for each in results])

        self._dependencies.give_all = misgive  # type: ignore[method-assign]


class _Muddling(ExecutorCore):
    def _on_ran(self, event: Ran, now: Millis) -> Any:
        effects = super()._on_ran(event, now)
        for effect in effects:
            if type(effect) is Send and type(effect.message) is Results:
                results = effect.message.results
                numbers = [result.number for result in results]
                for result, number in zip(results, numbers[1:] + numbers[:1], strict=True):
                    result.number = number
        return effects


class _Shifting(ExecutorCore):
    def _on_ran(self, event: Ran, now: Millis) -> Any:
        effects = super()._on_ran(event, now)
        for effect in effects:
            if type(effect) is Send and type(effect.message) is Returns:
                effect.message.pickles.reverse()
        return effects


class _Neglecting(ExecutorCore):
    def _on_taken_back(self, event: TakenBack, now: Millis) -> Any:
        return super()._on_taken_back(TakenBack([], [], event.left), now)


class _Crossing(ExecutorCore):
    def handle(self, event: Any, now: Millis) -> Any:
        if type(event) is Received and type(event.message) is Triggers:
            first, second, *_ = event.message.inputs
            first.source, second.source = second.source, first.source
        return super().handle(event, now)


# ---------------------------------------------------------------- leases


class _Rushing(NodeCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.scheduler.leases._gate = lambda key, waits, then, deadline: list(then)  # type: ignore[method-assign]


MUTANTS: dict[str, Mutant] = {
    **STORE_MUTANTS,
    **LEVEL_MUTANTS,
    **NESTED_MUTANTS,
    **RELIEF_MUTANTS,
    "executor-repeats": Mutant("an executor runs a repeated call again", executor=_Forgetful),
    "executor-keeps-task": Mutant("a task that is handed over stays in the queue", executor=_Keeping),
    "executor-keeps-stolen": Mutant("a task that is stolen stays in the queue", executor=_KeepingStolen),
    "executor-keeps-stretch": Mutant(
        "quick calls that are stolen stay in the queue", executor=_KeepingStretch, scenario="stretches"
    ),
    "convoy-mixed-up": Mutant(
        "calls of a convoy get each other's arguments", executor=_Reversing, scenario="many"
    ),
    "executor-hasty-write": Mutant("a write is reported before the store has it", executor=_Hasty),
    "executor-ignores-stamps": Mutant("an executor's clock does not observe", executor=_Unheeding),
    "executor-goes-its-own-way": Mutant(
        "an executor reads what it has left, though others write the key", executor=_OwnWay, scenario="alone"
    ),
    "executor-miscounts": Mutant(
        "what was left of a counter is not remembered", executor=_Miscounting, scenario="alone"
    ),
    "executor-confuses": Mutant(
        "calls that came together get each other's arguments", executor=_Confusing, scenario="many"
    ),
    "executor-levels": Mutant(
        "calls that came together run without their session", executor=_Levelling, scenario="sk/volleys"
    ),
    "executor-equates": Mutant(
        "calls that came together all run the first one's function", executor=_Equating, scenario="webs"
    ),
    "executor-misfills": Mutant(
        "whole DAGs that came together get what the first one's future gave",
        executor=_Misfilling,
        scenario="webs",
    ),
    "executor-drops-output": Mutant(
        "a whole DAG that cannot leave its output does not put it", executor=_Unkeyed, scenario="keyed"
    ),
    "executor-keeps-one-key": Mutant(
        "calls that came together have the first one's output key", executor=_OneKeyed, scenario="keyed/many"
    ),
    "executor-drops-writes": Mutant(
        "a whole DAG at atomic publishes nothing", executor=_Unkeyed, scenario="atomic/fused"
    ),
    "client-misgives": Mutant(
        "all that wait for calls of a row get the first one's value", client=_Misgiving, scenario="webs"
    ),
    "executor-crosses": Mutant(
        "inputs that go together are taken for each other", executor=_Crossing, scenario="many"
    ),
    "executor-muddles": Mutant(
        "results that go together are of each other's calls", executor=_Muddling, scenario="many"
    ),
    "executor-shifts": Mutant(
        "values in a column are of each other's calls", executor=_Shifting, scenario="many"
    ),
    "executor-neglects": Mutant(
        "what has run of a row that ends early is not reported", executor=_Neglecting, scenario="many"
    ),
    "executor-stalls": Mutant(
        "nobody takes the place of calls that have read ahead",
        executor=_Stalling,
        scenario="scattered/ahead",
    ),
    "cache-ignores-floor": Mutant("a cache shows entries older than the session", executor=_Stale),
    "cache-overlooks-gap": Mutant("a cache takes a gap in its updates for none", executor=_Deaf),
    "cache-trusts-its-own": Mutant("a cache compares no versions with a store", executor=_Trusting),
    "cache-forgets-totals": Mutant("a counter's puts carry amounts, not totals", executor=_Amounts),
    "client-premature": Mutant("a result does not wait for the legs of its trail", client=_Premature),
    "client-forgets-floor": Mutant("a client's calls do not carry its session", client=_Unmindful),
    "client-reads-the-old": Mutant(
        "a client reads what it holds, though its calls have seen more", client=_Reminiscing
    ),
    "client-never-asks": Mutant("a client does not probe its calls", client=_Impatient),
    "client-never-retries": Mutant("a client does not run lost calls again", client=_Giving),
    "client-blames": Mutant("the call after a late one fails", client=_Alarmed, scenario="loads/limits"),
    "executor-counts-waits": Mutant("they use up a time-out", executor=_Backdating, scenario="loads/limits"),
    "executor-blames": Mutant(
        "who waits behind a late step fails", executor=_Strict, scenario="loads/limits"
    ),
    "client-overlooks-along": Mutant(
        "a client looks for steps where they were before they went along",
        client=_LeftBehind,
        scenario="backlogs",
    ),
    "client-disowns-plans": Mutant("a version goes that calls need", client=_Disowning, scenario="swaps"),
    "client-keeps-plans": Mutant("a version stays that no call needs", client=_NeverDone, scenario="swaps"),
    "client-keeps-leases": Mutant("a client goes on using a revoked lease", client=_Clinging),
    "scheduler-rushes": Mutant("a registration is answered before leases are void", node=_Rushing),
}
