"""The leases that a client holds, those that it has asked for, and those that it must not use any more.

Law: a lease is used from the answer that brought it until it is revoked or one of its executors is lost;
an answer that a revocation has overtaken is void. Calls without a lease wait here in their order, and the
scheduler is asked once for all of them. What a call does with its lease is not known here.

A lease for calls with references says which executors have these cached, and is otherwise like any other on
its function. So any will do where that is not worth a question, and only the latest ones are kept.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Container, Iterable, Mapping
from typing import Any

from msgspec.structs import replace

from cloudburst_runtime.client.calls import Held, LeaseKey, OwnedCall, plan_key
from cloudburst_runtime.client.fusing import Streak
from cloudburst_runtime.client.warmth import SlowFunctions
from cloudburst_runtime.effects import Send
from cloudburst_runtime.ids import NODE, Millis, PeerName
from cloudburst_runtime.messages import (
    AskPlansDone,
    Crowded,
    DefineDag,
    DeleteDag,
    Lease,
    Place,
    PlansDone,
    Register,
    Revoke,
    Revoked,
    Step,
)

Effects = list[Any]

REFERRING_MAX = 1_000
"""So many leases for calls with references are kept: each call may have other ones."""
ASKING_MAX = 16
"""Of more calls at once most will wait wherever they go: it is not asked where their references are."""
ALIKE_MAX = 7
"""After so many answers in a row that changed nothing, as of keys that are new, one in so many calls asks:
an odd number, as keys may lie on two or four executors in turn."""
UNASKED_MS_MAX = 0.5
"""A call that takes longer would hardly have noticed the question, and may have missed its references."""


class _Drain:
    """Executors that are leaving, and the calls that needed them when all were last looked at, by number."""

    def __init__(self, leaving: list[PeerName]) -> None:
        self._leaving = leaving
        self._users: list[int] = []

    def is_over(self, calls: Mapping[int, OwnedCall]) -> bool:
        """Whether none of these calls needs them. It is asked whenever one ends, so all are looked at only
        when none is left that did: a task may have been handed over to them since."""
        while self._users:
            call = calls.get(self._users[-1])
            if call is not None and any(map(call.needs, self._leaving)):
                return False
            self._users.pop()
        self._users = [call.number for name in self._leaving for call in calls.values() if call.needs(name)]
        return not self._users


class Leases:
    """The leases of one client.

    Attributes
    ----------
    held
        Leases in use.
    placing
        Calls that wait for the answer to a `Place`, by number.
    place_reqs
        The requests under way, and what each is for.
    drains
        Revocations to acknowledge once no unfinished call needs the executors that are leaving.
    streaks
        By plan, of those that may be fused or colocated: calls with other references may have a lease each.
    within
        The executor whose functions make this client's calls, if they do: see `apart_from`.
    are_unwatched
        Whether it is known, without a question, that no executor has any of some keys.

    Examples
    --------
    >>> leases = Leases()
    >>> call = OwnedCall(1, "function", "f", {})
    >>> leases.wait(call.lease_key, call), leases.wait(call.lease_key, call)
    (True, False)
    >>> leases.place(call.lease_key, req=7).target
    'f'
    """

    def __init__(self) -> None:
        self.held: dict[LeaseKey, Held] = {}
        self.placing: dict[LeaseKey, dict[int, OwnedCall]] = {}
        self.place_reqs: dict[int, LeaseKey] = {}
        self.drains: dict[int, _Drain] = {}
        self.streaks: dict[int, Streak] = {}
        self.within: PeerName = ""
        self.are_unwatched: Callable[[Iterable[str]], bool] = lambda keys: False
        self.revoked_until: dict[int, int] = {}
        self._slow = SlowFunctions()
        self._narrowed: dict[int, None] = {}
        """The serial numbers of leases that are held with only some of their executors."""
        self._referring: OrderedDict[LeaseKey, None] = OrderedDict()

    # ------------------------------------------------------------ asking

    def key_of(self, call: OwnedCall, load: Mapping[PeerName, int], together: int = 1) -> LeaseKey:
        """Which lease a call needs that is one of so many, while executors have so many tasks."""
        if not call.refs:
            return call.lease_key
        key = (call.kind, call.target, call.continuation, call.refs)
        held = self.held.get(key)
        if call.plan is not None:
            return key if held is not None and held.lease.plan.number == call.plan.number else call.lease_key
        if held is not None:
            return key
        plain = self.held.get(_without_references(key))
        if plain is not None and plain.unasked:
            plain.unasked -= 1
            return _without_references(key)
        if together + len(self.placing) > ASKING_MAX:
            return _without_references(key)
        if plain is not None and (all(map(load.get, plain.executors)) or self.are_unwatched(call.refs)):
            return _without_references(key)
        return key

    def usual(self, kind: str, target: str) -> Held | None:
        """The lease that a call without references or options goes by, if there is one."""
        held = self.held.get((kind, target, None, ()))
        fusing = None if held is None else held.fusing
        return fusing.fused if fusing is not None and fusing.is_on else held

    def wait(self, key: LeaseKey, call: OwnedCall) -> bool:
        """Let a call wait for a lease; True if it is the first, so that the scheduler is to be asked."""
        waiting = self.placing.get(key)
        if waiting is None:
            self.placing[key] = {call.number: call}
            return True
        waiting[call.number] = call
        return False

    def leave(self, call: OwnedCall) -> None:
        """Take a call out; not the last, which stands for the answer that is still to come."""
        for key in (call.lease_key, _without_references(call.lease_key)):
            waiting = self.placing.get(key)
            if waiting is not None and len(waiting) > 1:
                waiting.pop(call.number, None)

    def are_awaited(self, change: Register | DefineDag | DeleteDag) -> bool:
        """Whether calls wait for a lease on what this changes; the functions of a DAG are not known here."""
        name = change.function.name if isinstance(change, Register) else None
        return any(
            kind == "dag" or continuation is not None or target == name
            for kind, target, continuation, _ in self.placing
        )

    def place(self, key: LeaseKey, req: int) -> Place:
        """The question for the scheduler."""
        self.place_reqs[req] = key
        kind, target, continuation, refs = key
        return Place(req, target, kind, continuation, list(refs))

    def accept(self, key: LeaseKey, lease: Lease) -> Held | None:
        """Hold a lease, also for calls that have begun with its plan; None if a revocation overtook it."""
        if self._void(lease):
            return None
        own = replace(lease, placement=self._arranged(key, lease.placement))
        held = self.held[key] = self.held[plan_key(lease.plan)] = Held.of(own)
        held.granted = lease.placement
        held.mind(self._slow.of(lease.plan))
        if lease.policy == "locality" and sum(map(self._slow.hear, lease.copies)):
            self._mind_all(held)
        if key[3]:
            _compare(lease, self.held.setdefault(_without_references(key), held))
            self._referring[key] = None
            self._referring.move_to_end(key)
            if len(self._referring) > REFERRING_MAX:
                self.held.pop(self._referring.popitem(last=False)[0], None)
        return held

    def _arranged(self, key: LeaseKey, granted: list[list[PeerName]]) -> list[list[PeerName]]:
        """A copy of a placement, in this client's order; where references change nothing, in the usual."""
        plain = self.held.get(_without_references(key))
        if plain is not None and granted == plain.granted:
            granted = plain.lease.placement
        return [apart_from(self.within, places, bool(key[3])) for places in granted]

    def note_run(self, held: Held, steps: list[Step]) -> None:
        """Functions have run: of those that take long to load, remember where, for all leases."""
        plan = held.lease.plan
        if plan.number > 0 and self._slow.learn(plan, steps):  # a fused one does not tell
            self._mind_all(held)
        if held.warmths is not None:
            held.warmths.note(steps)

    def _mind_all(self, held: Held) -> None:
        for each in (held, *self.held.values()):
            each.mind(self._slow.of(each.lease.plan))

    def on_crowded(self, message: Crowded, now: Millis) -> Effects:
        """Other clients use an executor: the next one goes first for this plan."""
        for held in self.held.values():
            if held.lease.plan.number == message.plan and held.lease.policy == "locality":
                held.put_last(message.executor)
        return []

    # ------------------------------------------------------------ taking back

    def revoke(self, message: Revoke, calls: Mapping[int, OwnedCall]) -> Effects:
        """Give leases back; acknowledged at once, unless a call needs an executor that is leaving."""
        self._give_back(message.plans, message.through)
        if not self.drains.setdefault(message.req, _Drain(message.leaving)).is_over(calls):
            return []
        del self.drains[message.req]
        return [Send(NODE, Revoked(message.req))]

    def drained(self, calls: Mapping[int, OwnedCall]) -> Effects:
        """Acknowledge the revocations that waited for calls which are done now."""
        done = [req for req, drain in self.drains.items() if drain.is_over(calls)]
        for req in done:
            del self.drains[req]
        return [Send(NODE, Revoked(req)) for req in done]

    def _void(self, lease: Lease) -> bool:
        return lease.serial <= self.revoked_until.get(lease.plan.number, -1)

    def _give_back(self, plans: list[int], through: int) -> None:
        for plan in plans:
            self.revoked_until[plan] = max(through, self.revoked_until.get(plan, 0))
        self.held = {key: held for key, held in self.held.items() if not self._void(held.lease)}
        if not self.place_reqs:  # what is asked for from now on has a later serial
            self.revoked_until.clear()

    def on_ask_done(self, message: AskPlansDone, calls: Iterable[OwnedCall]) -> Effects:
        """Say which of some outdated plans none of the unfinished calls needs, and begin no more of them."""
        plans = (call.plan or (call.held.lease.plan if call.held else None) for call in calls)
        needed = {abs(plan.number) for plan in plans if plan is not None}  # a fused one has a minus
        done = [number for number in message.plans if number not in needed]
        self._give_back(done, message.through)
        for number in done:
            self._slow.forget(number)
            self.streaks.pop(number, None)
        return [Send(NODE, PlansDone(done))] if done else []

    # ------------------------------------------------------------ losses

    def lose_executor(self, name: PeerName) -> None:
        """Drop the leases that have this executor."""
        self.held = {
            key: held
            for key, held in self.held.items()
            if not any(name in places for places in held.lease.placement)
        }

    def narrow(self, to: Container[PeerName]) -> None:
        """Until `widen`, use only these executors of the leases that can do with them."""
        for key, held in list(self.held.items()):
            placement = among(held.lease, to)
            if all(placement) and placement != held.lease.placement:
                self.held[key] = Held.of(replace(held.lease, placement=placement))
                self.held[key].mind(held.warmths)
                self._narrowed[held.lease.serial] = None

    def widen(self) -> None:
        """Drop the leases that were narrowed: the next ones have all executors again."""
        self.held = {key: held for key, held in self.held.items() if held.lease.serial not in self._narrowed}
        self._narrowed.clear()

    def lose_node(self) -> None:
        """No answer will come."""
        self.placing.clear()
        self.place_reqs.clear()

    def validate(self) -> None:
        """Assert what must hold between events."""
        for key, waiting in self.placing.items():
            assert waiting, key
            assert key in self.place_reqs.values(), key


def among(lease: Lease, executors: Container[PeerName]) -> list[list[PeerName]]:
    """Of each node, those of these executors that it may run on."""
    return [[name for name in places if name in executors] for places in lease.placement]


def apart_from(own: PeerName, places: list[PeerName], ranked: bool) -> list[PeerName]:
    """Where to send what a function calls that runs on ``own``.

    There the call would wait behind the very function that waits for it, until it is handed over. Those that
    come before may have called that function, so they go last, unless all are ``ranked`` by what they cache.

    Examples
    --------
    >>> apart_from("e2", ["e1", "e2", "e3"], False), apart_from("e2", ["e1", "e2", "e3"], True)
    (['e3', 'e1'], ['e1', 'e3'])
    >>> apart_from("e2", ["e2"], False), apart_from("e2", ["e1"], False)
    (['e2'], ['e1'])
    """
    if own not in places or len(places) == 1:
        return places.copy()
    at = places.index(own)
    before, after = places[:at], places[at + 1 :]
    return before + after if ranked else after + before


def note_unasked(plain: Held) -> None:
    """A call has ended that went by a lease which others were alike: if it was slow, the next ones ask."""
    if not plain.last or plain.last[-1].ended - plain.last[0].ready > UNASKED_MS_MAX:
        plain.alike = plain.unasked = 0


def _compare(lease: Lease, plain: Held) -> None:
    """Learn whether it pays to ask where references are, which takes as long as a short call."""
    plain.alike = plain.alike + 1 if lease.placement == plain.granted else 0
    plain.unasked = ALIKE_MAX - 1 if plain.alike >= ALIKE_MAX else 0


def _without_references(key: LeaseKey) -> LeaseKey:
    return (key[0], key[1], key[2], ())
