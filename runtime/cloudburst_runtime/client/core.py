"""Everything that changes the state of a client's calls starts here: from submission to outcome.

::

    Submit ──► (results of other calls) ──► lease held? ──no──► Place … Placed
                                               │yes                       │
                                               └──────► dispatched ◄──────┘
    dispatched ──Result──► Resolve          dispatched ──ExecutorLost──► next attempt, or Resolve(failure)

The client owns its calls. It picks the executors of each from a lease, sends the arguments straight to
them, and gets the result straight back; the scheduler is asked once per function and again after a
revocation. When an executor is lost, its calls run again as another *attempt*, as often as the function's
``retries`` allow; results of earlier attempts are ignored. A call unanswered for a while is probed, so that
a lost message delays it and nothing more.

This file routes events and ends calls; `leases` are what calls are placed with, `placing` asks for them,
`dependencies`, `gates`, `lookups` and `windows` hold some calls back, `volleys` says which go together,
`dispatch` sends them, `recovery` looks after those that are not answered, `keyed` ones end in the store, and
`requests` are all else that is asked of the node and the store. Each call gets exactly one `Resolve`, or is
in one `ResolveAll`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from cloudburst_runtime.client import deadlines, gates, lookups, relief, silence, volleys, windows
from cloudburst_runtime.client.awaiting import Awaiting
from cloudburst_runtime.client.blocks import DUE_MAX, Block
from cloudburst_runtime.client.calls import (
    Answered,
    Ask,
    CancelAll,
    CancelCall,
    Forget,
    Held,
    KeepResult,
    Observed,
    OwnedCall,
    Resolve,
    ResolveAll,
    SendNow,
    Store,
    Stuck,
    Submit,
    SubmitAll,
    failed,
)
from cloudburst_runtime.client.dependencies import Dependencies
from cloudburst_runtime.client.dispatch import BRIEF_MIN, TIMER, Dispatcher, cancels, count_run, each_is_brief
from cloudburst_runtime.client.fusing import Fusing
from cloudburst_runtime.client.inlining import Missed, Permit, summons
from cloudburst_runtime.client.keyed import Keyed
from cloudburst_runtime.client.leases import Leases, note_unasked
from cloudburst_runtime.client.legs import Legs
from cloudburst_runtime.client.parts import as_it_is
from cloudburst_runtime.client.placing import Placing
from cloudburst_runtime.client.recovery import LOST_TIMER, WIDEN_TIMER, Recovery, unavailable
from cloudburst_runtime.client.relief import Relief
from cloudburst_runtime.client.requests import Requests
from cloudburst_runtime.client.starts import make_one_task
from cloudburst_runtime.client.streaks import Streak
from cloudburst_runtime.client.windows import Windows
from cloudburst_runtime.columns import results_of
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import PeerLost, Received, Send, SetTimer, Timer, Told, Unreached
from cloudburst_runtime.ids import NODE, CallId, HybridClock, Millis, PeerName, is_store
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.messages import (
    A_DAG,
    AskCallsEnded,
    AskPlansDone,
    Astray,
    Cancel,
    ConvoyMoved,
    Crowded,
    ExecutorLost,
    Exhausted,
    Failed,
    Failure,
    Gone,
    Kept,
    Leg,
    Moved,
    Overdue,
    Peeked,
    Placed,
    Produced,
    Reclaimed,
    Result,
    Results,
    Returns,
    Revoke,
    Running,
    Standstill,
    Unknown,
)
from cloudburst_runtime.trails import legs_of, nodes_of, steps_of, trail_of
from cloudburst_runtime.unanswered import at_rest
from cloudburst_runtime.values import Value, is_lost
from cloudburst_runtime.vectors import Vector, joined

Effects = list[Any]


class ClientCore:
    """Owns calls, leases and requests.

    Parameters
    ----------
    config
        The runtime's configuration.
    name
        This client's peer name, such as ``"c1f9a0"``.
    clock
        Stamps this client's writes.
    uniform
        Uniform random numbers from 0 to 1, for the policies.
    address
        Of the runtime, for messages.
    has_read
        Whether a peer has taken all that it was sent; None: that is not known yet.
    is_amid
        Whether something is just under way to or from a peer.
    shortage
        What to tell the user if this process can open no file now; else nothing.
    passed_on
        What a call has given, in the form in which another is to get it.
    """

    def __init__(
        self,
        config: Config,
        name: PeerName,
        clock: HybridClock,
        uniform: Callable[[], float],
        address: str = "unix:…",
        has_read: Callable[[PeerName], bool | None] = lambda peer: True,
        is_amid: Callable[[PeerName], bool] = at_rest,
        shortage: Callable[[], str] = lambda: "",
        passed_on: Callable[[Value], Value] = as_it_is,
    ) -> None:
        self._shortage = shortage
        self.config = config
        self._address = address
        self.clock = clock
        self.floor: Vector = {}
        self._told: Vector = {}
        """What the last result has told of the changes to be found: that is in the floor already."""
        self.calls: dict[int, OwnedCall] = {}
        self.unavailable: Failure | None = None
        self.requests = Requests(config, name, clock, is_amid)
        self.next_req = self.requests.next_req
        self.leases = Leases()
        self.awaiting = Awaiting()
        self.windows = Windows(config)
        self.dispatcher = Dispatcher(config, name, clock, uniform, has_read)
        self.recovery = Recovery(
            name, config, self.calls, self.leases, self.dispatcher, self.windows, self._place, self._resolve
        )
        self.relief = Relief(
            name, self.calls, self.leases, self.dispatcher, self.recovery.begin_again, self._place
        )
        self._dependencies = Dependencies(
            config.window_bytes_max, self.calls, self.load, passed_on, self._place_all, self._end
        )
        self.blocked, self.gates = self._dependencies.blocked, self._dependencies.gates
        self.keyed = Keyed(name, clock, self.requests, self.calls, self._end_stored)
        self._keys_asked = self.keyed.asked
        self.lookups = lookups.Lookups(config.unsure_max, self.calls, self.requests, self._place)
        self._deadlines = deadlines.Deadlines(self.calls)
        self._streak = Streak()
        self._tick_armed = False
        self.permit = Permit(lambda until: self.dispatcher.keep_at(self.leases.within, until))
        self._placing = Placing(
            config, self.calls, self.leases, self.requests, self._ask, self._on_leased, self._resolve
        )
        self._handlers: dict[type, Callable[[Any, Millis], Effects]] = {
            Result: self._on_result,
            Results: lambda message, now: self._on_results(message.results, now),
            Returns: self._on_returns,
            Reclaimed: self.relief.on_reclaimed,
            Peeked: self.relief.on_peeked,
            Overdue: self.recovery.on_overdue,
            Placed: self._placing.on_placed,
            Revoke: self._on_revoke,
            ExecutorLost: self.recovery.on_executor_lost,
            Moved: self.recovery.on_moved,
            ConvoyMoved: self.recovery.on_convoy_moved,
            Crowded: self.leases.on_crowded,
            Gone: self.recovery.on_gone,
            Unknown: self.recovery.on_unknown,
            Running: self.recovery.on_running,
            Kept: self.recovery.on_kept,
            AskCallsEnded: self.recovery.on_ask_ended,
            AskPlansDone: lambda message, now: self.leases.on_ask_done(message, self.calls.values()),
            Astray: self.recovery.on_astray,
            Leg: self._on_leg,
            Produced: self._on_produced,
            Standstill: lambda message, now: [*self.permit.on_exhausted(message, now), Stuck(message)],
            Exhausted: self.permit.on_exhausted,
        }
        self._timers: dict[str, Callable[[Millis], Effects]] = {
            "tick": self._on_tick,
            TIMER: lambda now: self.dispatcher.waiting.take(),
            windows.TIMER: self._let_in,
            gates.TIMER: self.gates.go_on,
            gates.WATCH_TIMER: self.gates.force,
            lookups.TIMER: lambda now: self.lookups.on_timer(self.floor, now),
            relief.TIMER: self.relief.look,
            relief.RECLAIM_TIMER: self.relief.relieve,
            silence.TIMER: self._on_silence,
            deadlines.TIMER: self._on_deadline,
            WIDEN_TIMER: lambda now: self.recovery.on_widen_timer(),
        }

    # ------------------------------------------------------------ the core's face

    @property
    def load(self) -> dict[PeerName, int]:
        """How many tasks of unfinished calls each executor has."""
        return self.dispatcher.load

    def held(self, keys: list[str]) -> list[AnyLattice | None] | None:
        """What is read of keys without a session, if it is known here (`Requests.held`)."""
        return self.requests.held(keys, self.floor)

    def called(self, by: str = "") -> set[str]:
        """The functions of the unfinished calls that this function has made, as a `Load` tells them."""
        calls = [call for call in [*self.calls.values()] if call.caller == by]  # another thread may end some
        plans = {call.plan.number: call.plan for call in calls if call.plan is not None}
        return {node.function for plan in plans.values() for node in plan.nodes} | {
            call.target if call.kind == "function" and not call.continuation else A_DAG
            for call in calls
            if call.plan is None
        }

    def has_calls_since(self, then: Millis) -> bool:
        """Whether a call is unfinished that was made since then; the latest is the last of them."""
        return any(call.submitted > then for call in [*self.calls.values()][-1:])

    def begin_block(self, block: Block) -> None:
        """An atomic session is entered; calls that were made in it may have yet to be sent, or sent again."""
        sessions = (call.session for call in self.calls.values() if call.session is not None)
        block.begin(lambda: any(block in session.all_blocks() for session in sessions))

    def to_wake(self, kind: str, target: str) -> PeerName | None:
        """Who is worth waking for a call that is being made, if anybody; it changes nothing.

        It is a guess, as references or options may lead elsewhere. While other calls are under way, executors
        are awake.
        """
        held = None if self.calls else self.leases.usual(kind, target)
        return None if held is None else self.dispatcher.foresee(held)

    def is_one_task(self, call: OwnedCall) -> bool:
        """Whether a common call is known to be sent as a single task, and so may leave with others."""
        held = self.leases.usual(call.kind, call.target)
        return held is not None and held.simple and (call.plain or held.fusing is not None)

    def was_brief(self, kind: str, target: str) -> bool:
        """Whether each function of its last call was over in a moment."""
        held = self.leases.usual(kind, target)
        return held is not None and each_is_brief(held.last)

    def start(self, now: Millis) -> Effects:
        """A client begins with nothing to do."""
        return []

    def handle(self, event: Any, now: Millis) -> Effects:
        """Take one event, return the effects in order."""
        kind = type(event)
        if kind is Received:
            handler = self._handlers.get(type(event.message))
            return self._on_reply(event, now) if handler is None else handler(event.message, now)
        if kind is Submit:
            return self._on_submit(event.call, now)
        if kind is SubmitAll:
            return self._on_submit_all(event.calls, event.left, now)
        if kind is Store:
            return self._on_store(event, now)
        if kind is Ask:
            return self._placing.on_ask(event.message, now)
        if kind is Timer:
            return self._on_timer(event, now)
        if kind is SendNow:
            return self.dispatcher.waiting.take()
        if kind is CancelCall:
            return self._on_cancel(event.number, now)
        if kind is CancelAll:
            return self._on_cancel_all(event.numbers, now)
        if kind is KeepResult:
            self._keys_asked.add(event.number)
            return []
        if kind is Forget:
            self._placing.forget(event.req)
            return self.requests.forget(event.req, now)
        if kind is PeerLost:
            return self._on_peer_lost(event, now)
        if kind is Unreached:
            return (self.requests if is_store(event.peer) else self.recovery).on_unreached(event, now)
        if kind is Missed:
            return self._on_missed(event.calls, now)
        if kind is Told:
            self.clock.observe(event.clock)
            self._hear(event.floor)
            return []
        raise TypeError(f"the client core knows no event {event!r}")

    def validate(self) -> None:
        """Assert what must hold between events."""
        self.leases.validate()
        self.gates.validate()
        for number, call in self.calls.items():
            assert call.number == number
        self.dispatcher.validate(self.calls)

    # ------------------------------------------------------------ submission

    def _on_submit(self, call: OwnedCall, now: Millis) -> Effects:
        if self.unavailable is not None:
            self._keys_asked.discard(call.number)
            return [Resolve(call.number, failed(call, self.unavailable))]
        call.submitted = now
        self.calls[call.number] = call
        if call.session is not None and not call.common:
            call.take_past()
        if call.plain and (call.common or (call.retries is None and not call.depends)):
            held = self.leases.held.get((call.kind, call.target, None, call.refs))
            if held is not None and held.simple:
                call.retries = held.lease.plan.retries
                sends = self.dispatcher.send_plain(call, held, self.floor, now)
                if call.timeout is not None:
                    sends += self._deadlines.add([call])
                return sends if self._tick_armed else [*sends, *self._arm_tick(now)]
        effects: Effects = []
        if call.timeout is not None:
            effects += self._deadlines.add([call])
        effects += self._place(call, now)
        return effects + self._dependencies.add(call, now) if call.depends else effects

    def _on_submit_all(self, calls: list[OwnedCall], left: int, now: Millis) -> Effects:
        """Common calls are sent together, as far as there are leases that let them."""
        if self.unavailable is not None:
            return [effect for call in calls for effect in self._on_submit(call, now)]
        effects: Effects = []
        owned = self.calls
        for some, leases in volleys.of_submitted(calls, self.leases, self.load):
            if not leases:
                effects += [effect for call in some for effect in self._on_submit(call, now)]
                continue
            if some[0].timeout is not None:
                effects += self._deadlines.add(some)
            effects += self.dispatcher.send_all(some, leases, self.floor, now, left)
            for call in some:  # only now: one that is known here is under way, whatever comes between
                call.submitted = now
                owned[call.number] = call
        return effects if self._tick_armed else effects + self._arm_tick(now)

    def _place_all(self, calls: list[OwnedCall], now: Millis) -> Effects:
        """Calls have their last argument."""
        if len(calls) == 1:
            return self._place(calls[0], now)
        return self._send(volleys.of_unblocked(calls, self.leases, self.load), self._place, now)

    def _send(
        self, some: Iterable[volleys.Volley], alone: Callable[[OwnedCall, Millis], Effects], now: Millis
    ) -> Effects:
        """Send volleys of calls that are known here; those of one without leases go ``alone``."""
        effects: Effects = []
        for calls, leases in some:
            if leases:
                effects += self.dispatcher.send_all(calls, leases, self.floor, now)
            else:
                left = (call for call in calls if call.number in self.calls)  # one may end later ones
                effects += [effect for call in left for effect in alone(call, now)]
        return effects

    def _place(self, call: OwnedCall, now: Millis) -> Effects:
        if call.number in self.gates.behind:
            return self.gates.hold(call)
        key = self.leases.key_of(call, self.load)
        held = self.leases.held.get(key)
        if held is not None:
            return self._dispatch(call, held, now)
        return self._placing.wait(key, call, now)

    def _on_leased(self, calls: list[OwnedCall], held: Held, now: Millis) -> Effects:
        """Calls have got the lease that was asked for; the tick has been armed since then."""
        some = volleys.of_leased(calls, held, self.config.first_volley_min)
        effects = self._send(some, lambda call, now: self._dispatch(call, held, now), now)
        if self.dispatcher.silence.doubted:  # there may be an executor now that has time
            effects += self.relief.relieve(now)
        return effects

    def _on_revoke(self, message: Revoke, now: Millis) -> Effects:
        return self.leases.revoke(message, self.calls)

    def _dispatch(self, call: OwnedCall, held: Held, now: Millis) -> Effects:
        """Send a call that has a lease; one that waits for others only learns what it will run."""
        if call.plan is None:
            call.plan = held.lease.plan
        if call.depends:
            return []
        if call.level == "atomic" and (meanwhile := self.lookups.hold(call, self.floor, now)) is not None:
            return meanwhile
        effects: Effects = []
        if call.retries is None:
            call.retries = held.lease.plan.retries
        if call.args_by_node is not None:  # an earlier attempt was sent as one task
            call.args, call.args_by_node = call.args_by_node, None
        try:
            if held.fusing is not None and held.fusing.takes(call):
                if not (call.refs and held.fusing.refers_elsewhere(call)) or self.windows.admit(call, now):
                    make_one_task(call, held)
                    is_special = call.level == "atomic" or call.urgent or call.lineage
                    send = self.dispatcher.send if is_special else self.dispatcher.send_plain
                    effects += send(call, held.fusing.fused, self.floor, now)
            elif call.plain and held.simple and call.attempt == 0:
                effects += self.dispatcher.send_plain(call, held, self.floor, now)
            elif held.simple or call.attempt or self.windows.admit(call, now):
                effects += self.dispatcher.send(call, held, self.floor, now)
        except LookupError as error:
            return self._resolve(call, Failure("InvalidDag", str(error.args[0])), now)
        if not self._tick_armed:
            effects += self._arm_tick(now)
        return effects

    def _on_missed(self, calls: list[OwnedCall], now: Millis) -> Effects:
        """Summon them. And let the first one through its gate, or a window that suspended functions fill."""
        is_let_in = calls and calls[0].windowed and self.windows.let_pass(calls[0])
        effects = self._let_in(now) if is_let_in else self.gates.let_pass(calls[:1], now)
        return effects + summons(calls, self.leases.within)

    # ------------------------------------------------------------ outcomes

    def _on_result(self, message: Result, now: Millis) -> Effects:
        if message.clock > self.requests.sights.heard:
            self.requests.sights.heard = message.clock
            self.clock.observe(message.clock)
        if message.floor != self._told:
            self._hear(message.floor)
        call = self.calls.get(message.number)
        if call is None or message.attempt != call.attempt or call.header is None:
            return []
        header, held = call.header, call.held
        assert held is not None
        value = message.value
        if value is not None and value.shared is not None and is_lost(value):
            return self.recovery.result_lost(call, self._shortage(), now)
        if message.trail is not None:
            if legs_of(message.trail):
                call.legs = call.legs or Legs()
                if not call.legs.complete(message):
                    return []
            message.steps, message.trail = steps_of(message.trail, message.steps), None
        if held.fusing is not None:
            held.fusing.note(message)
            if message.given is not None:
                return self._go_apart(call, held.fusing, message, now)
        elif held.colocating is not None:
            held.colocating.note(message, held.warmths)
        held.last = message.steps
        if held.alike:
            note_unasked(held)
        if held.brief < BRIEF_MIN or held.warmths is not None:
            count_run(held, self.config.short_run_ms)
            if held.last and held.lease.policy == "locality":
                self.leases.note_run(held, held.last)
        elif len(held.executors) > self.config.cores:  # a crew is for short calls alone
            count_run(held, self.config.short_run_ms)
        self.dispatcher.release(header.schedule)
        del self.calls[call.number]
        if message.published is not None:
            message.attempt = message.published
        effects: Effects = [Resolve(call.number, message)]
        if call.session is not None:
            call.session.came_back(message, str(CallId(header.client, header.number)))
            effects += self.requests.settle(call.session, self.floor, now)
        if not held.simple:
            self.dispatcher.release_light(call)
            if message.failure is not None or held.multiexec:
                effects += cancels(header, call.involved)
        if call.windowed and self.windows.ended(call, [] if message.failure else message.steps, now):
            effects += self._let_in(now)
        if not (self.blocked or self.leases.drains or self._keys_asked):
            return effects
        self._dependencies.note(call, message)
        if self.keyed.came_back(message):
            return effects[1:] + self.keyed.put(call, message, now)  # the first is its `Resolve`
        return self._after(effects, message, now)

    def _let_in(self, now: Millis) -> Effects:
        return self.windows.let_in(self._place, now)

    def _on_leg(self, message: Leg, now: Millis) -> Effects:
        call = self.calls.get(message.number)
        if call is None or message.attempt != call.attempt:
            return []
        legs = call.legs = call.legs or Legs()
        if message.trail is None:
            return self.recovery.leg_lost(call, now) if message.node in legs.awaited else []
        result = legs.take(message.node, message.trail)
        if result is not None:
            return self._on_result(result, now)
        done = sorted(nodes_of(message.trail))  # news of later steps will not name them
        return [
            Observed(call.number, Running(call.number, call.attempt, message.node, "", waits=True, done=done))
        ]

    def _hear(self, floor: Vector) -> None:
        """A call has seen these changes, which are to be found by all that follows."""
        self._told = floor
        self.floor = joined(self.floor, floor)
        self.requests.sights.told = joined(self.requests.sights.told, floor)

    def _go_apart(self, call: OwnedCall, fusing: Fusing, message: Result, now: Millis) -> Effects:
        """Of a DAG that was sent as one task some functions took long: the others run by themselves."""
        assert message.given is not None
        call.plain = False
        call.pinned = {fusing.names[node]: value for node, value in message.given.items()}
        call.behind = trail_of(message.steps)
        if message.session is not None:
            call.seen = message.session.seen
        return self.recovery.begin_again(call, now)

    def _on_results(self, results: list[Result], now: Millis) -> Effects:
        return [effect for result in results for effect in self._on_result(result, now)]

    def _on_returns(self, message: Returns, now: Millis) -> Effects:
        """What there is to learn from plain calls of a row, the last one on each lease tells."""
        results = results_of(message)
        calls: list[Any] = list(map(self.calls.get, message.numbers))
        lasts = volleys.lasts_of(calls, message.executor)
        if not lasts or (self._keys_asked and not self._keys_asked.isdisjoint(message.numbers)):
            return self._on_results(results, now)
        unblocked = self._dependencies.give_all(calls, results) if self.blocked else []
        effects: Effects = []
        begin = 0
        for last in lasts:
            for number in message.numbers[begin:last]:
                del self.calls[number]
            self.dispatcher.release([message.executor], last - begin)
            effects += [ResolveAll(results[begin:last]), *self._on_result(results[last], now)]
            begin = last + 1
        return effects + self._dependencies.go_on(unblocked, now) if unblocked else effects

    def _on_produced(self, message: Produced, now: Millis) -> Effects:
        """A task of a watched call is done; that is news even if the call is, too."""
        return [Observed(message.number, message)]

    def _after(self, effects: Effects, result: Result, now: Millis) -> Effects:
        """A call has ended: see to those that waited for that."""
        if self.blocked:
            effects += self._dependencies.unblock(result, now)
        if self.leases.drains:
            effects += self.leases.drained(self.calls)
        return effects

    def _end(self, call: OwnedCall, result: Result, now: Millis) -> Effects:
        self.calls.pop(call.number, None)
        self._keys_asked.discard(call.number)
        effects = [*self.dispatcher.give_up(call, now), Resolve(call.number, result)]
        effects += self._dependencies.forget(call, now)
        if call.windowed and self.windows.ended(call, [], now):  # not at once: the next may be given up, too
            effects.append(SetTimer(windows.TIMER, now))
        return effects

    def _end_stored(self, call: OwnedCall, result: Result, now: Millis) -> Effects:
        """Its value was put, and the calls that wait for it are to find that."""
        self.floor = joined(self.floor, self.requests.store.floor)
        return self._after(self._end(call, result, now), result, now)

    def _resolve(self, call: OwnedCall, failure: Failure, now: Millis) -> Effects:
        """End a call with a failure that was found out here."""
        result = failed(call, failure)
        return self._after(self._end(call, result, now), result, now)

    def _on_cancel(self, number: int, now: Millis) -> Effects:
        lull_ms = self._streak.lull_ms(len(self.calls), now)
        effects = self._cancel(number, now)
        for effect in effects:
            if type(effect) is Send and type(effect.message) is Cancel:
                effect.message.lull_ms = lull_ms
        return effects

    def _cancel(self, number: int, now: Millis) -> Effects:
        call = self.calls.get(number)
        if call is None:
            return []
        self.leases.leave(call)
        failure = Failure("CallCancelled", f"the call of {call.target!r} was cancelled")
        return self._resolve(call, failure, now)

    def _on_cancel_all(self, numbers: list[int], now: Millis) -> Effects:
        effects = self.dispatcher.give_up_all(filter(None, map(self.calls.get, numbers)), now)
        return effects + [effect for number in numbers for effect in self._cancel(number, now)]

    def _on_peer_lost(self, event: PeerLost, now: Millis) -> Effects:
        if is_store(event.peer):
            return self.requests.handle(event, now)
        if event.peer != NODE:
            return self.recovery.on_disconnected(event.peer, now)
        self.unavailable = unavailable(event, self._address)
        self.lookups.waiting.clear()
        effects: Effects = []
        for call in list(self.calls.values()):
            if call.number in self.calls:
                effects += self._resolve(call, self.unavailable, now)
        return effects + self._placing.lose_node(now) + self.requests.answer_all(self.unavailable, now)

    # ------------------------------------------------------------ requests and the store

    def _ask(self, message: Any, now: Millis) -> Effects:
        if self.unavailable is not None:
            return [Answered(message.req, self.unavailable)]
        effects: Effects = [self.requests.ask(message, now)]
        if not self._tick_armed:
            effects += self._arm_tick(now)
        return effects

    def _on_store(self, event: Store, now: Millis) -> Effects:
        if self.unavailable is not None:
            return [Answered(event.op, self.unavailable)]
        effects = self.requests.on_store(event, self.floor, now)
        # While it has calls, a block forgets only what is stored.
        if event.session is not None and self.calls:
            effects += self.requests.settle(event.session, self.floor, now, DUE_MAX)
        return effects

    def _on_reply(self, event: Received, now: Millis) -> Effects:
        message = event.message
        if type(message) is Failed and message.req in self.leases.place_reqs:
            return self._placing.on_refused(message, now)
        effects = self.requests.handle(event, now)
        seen = self.requests.store.floor
        if seen is not self.floor:
            self.floor = joined(self.floor, seen)
        if self.lookups.waiting:  # only now: the calls are not told of what the floor has to have
            effects += self.lookups.go_on(self.floor, now)
        if self.requests.unanswered.open and not self._tick_armed:
            effects += self._arm_tick(now)
        return effects

    # ------------------------------------------------------------ time

    def _arm_tick(self, now: Millis) -> Effects:
        self._tick_armed = True
        return [SetTimer("tick", now + self.config.resend_ms), self.relief.arm(now)]

    def _on_timer(self, event: Timer, now: Millis) -> Effects:
        if event.key in self._timers:
            return self._timers[event.key](now)
        if event.key.startswith(LOST_TIMER):
            return self.recovery.on_lost_timer(event.key, now)
        return self.requests.handle(event, now)

    def _on_silence(self, now: Millis) -> Effects:
        effects = self.dispatcher.silence.on_timer(self.recovery.is_needed, now)
        return [*effects, self.relief.arm(now)] if effects else effects

    def _on_deadline(self, now: Millis) -> Effects:
        late = [*self._deadlines.late(now)]
        effects = self.dispatcher.give_up_all(late, now)
        for call in late:
            if call.number in self.calls:  # else it has waited for one of the others
                self.leases.leave(call)
                effects += self._resolve(call, deadlines.too_late(call), now)
        return effects + self._deadlines.arm()

    def _on_tick(self, now: Millis) -> Effects:
        """Repeat unanswered requests and probe unanswered calls; sleep when there are none."""
        self._tick_armed = False
        self.windows.widen(now, self.permit.suspended > 0)
        self.dispatcher.note_owing(now)
        effects = [*self.requests.overdue(now), *self.recovery.probes(now), *self._let_in(now)]
        if self.requests.unanswered.open or self.calls:
            effects += self._arm_tick(now)
        elif any(self.dispatcher.silence.doubted.values()):  # nobody else would look before the next call
            effects.append(self.relief.arm(now))
        return effects
