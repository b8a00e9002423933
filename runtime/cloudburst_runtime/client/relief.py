"""Calls that wait where nothing is read are made again by executors that have nothing to do.

Law: only what has not begun goes elsewhere, and only if it may be made again.

An executor that is busy lets others have what waits there. While C code keeps its interpreter, it cannot. So
now and then those that have several calls are *roused*, which they need only read; who has not even done that
a moment later is silent (`silence`). If nothing can go elsewhere, the scheduler is told what runs and waits
there, as the executor itself would do: so nobody else's calls go there either, and if need be there is soon
another executor.

One that seems silent may wake this very moment, or be only busy. So its calls are *reclaimed* first. If it
reads that, it says which of them it gives back. If that is still unread a while later, all that it had said
before has come, and it will read before it begins anything: then they are taken.

What has begun follows from the order of the calls, and from what the executor has said of its row. How long
other calls took says nothing: each executor goes by its own runs, also those for other clients.

By that order the first call has begun, and so may any that keeps no order, as one with references. But what
keeps the interpreter is one of these at most, or another client's: the scheduler finds that out when it is
told of the silence, and says so (`Behind`). Then the others are reclaimed, too. They may have begun since
that word, so they are taken only on another, asked for when they could begin no more.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from math import inf
from typing import Any

from cloudburst_runtime.client.calls import LeaseKey, OwnedCall, plan_key
from cloudburst_runtime.client.dispatch import Dispatcher
from cloudburst_runtime.client.leases import Leases
from cloudburst_runtime.client.recovery import may_be_spared, may_have_begun
from cloudburst_runtime.effects import Rouse, Send, SetTimer
from cloudburst_runtime.ids import NODE, Millis, PeerName
from cloudburst_runtime.messages import Behind, Cancel, InRow, Load, Reclaim, Reclaimed, Running, Unread

Effects = list[Any]

TIMER = "relief"
LOOK_MS = 200.0
"""How long an executor may take to read, and its client's first call there to be done, before others help."""

RECLAIM_TIMER = "reclaim"
RECLAIM_MS = 100.0
"""An executor that has read nothing for so long reads before it begins another task (`shell.executor`)."""

MANY = 1_000
"""So many calls are looked at in a millisecond or so; a `Reclaim` names no more."""


class Relief:
    """Relieves silent executors of one client's calls.

    Parameters
    ----------
    calls
        The client's calls, by number.
    leases, dispatcher
        Where calls may run, and how much the executors have to do.
    begin_again, place
        Runs a call as another attempt; sends one where its lease says, and asks for that first if need be.
    """

    def __init__(
        self,
        calls: dict[int, OwnedCall],
        leases: Leases,
        dispatcher: Dispatcher,
        begin_again: Callable[[OwnedCall, Millis, bool], Effects],
        place: Callable[[OwnedCall, Millis], Effects],
    ) -> None:
        self._rows: dict[PeerName, InRow] = {}
        self._reclaimed: dict[PeerName, dict[tuple[int, int], Millis]] = {}
        """By executor, number and attempt: from when on a call is taken without an answer."""
        self._behind: dict[PeerName, Behind] = {}
        """The latest word on what each runs; until it is asked again."""
        self._began: dict[PeerName, tuple[int, int]] = {}
        """By executor, number and attempt of the last call that it said it runs."""
        self._went: dict[PeerName, list[int]] = {}
        """By executor, the numbers of the first calls that were taken from it the last time."""
        self._calls = calls
        self._leases = leases
        self._load = dispatcher.load
        self._silence = dispatcher.silence
        self._begin_again = begin_again
        self._place = place

    def arm(self, now: Millis) -> SetTimer:
        """Look in a moment; less often where there is much to look at."""
        return SetTimer(TIMER, now + LOOK_MS * (1 + len(self._calls) // MANY))

    def on_row(self, message: InRow, now: Millis) -> Effects:
        """Keep the latest word of each executor; when a new one speaks, forget those that are gone."""
        known = self._rows.get(message.executor)
        if known is None:
            self._rows = {peer: row for peer, row in self._rows.items() if peer in self._load}
        if known is None or known.serial < message.serial:
            self._rows[message.executor] = message
        return []

    def note_running(self, message: Running) -> None:
        """Such a call has begun, whatever runs later: the silence may hold up its result."""
        if message.executor not in self._began:
            self._began = {peer: last for peer, last in self._began.items() if peer in self._load}
        if not message.waits:
            self._began[message.executor] = (message.number, message.attempt)

    def on_behind(self, message: Behind, now: Millis) -> Effects:
        """It is for the next look: to act at once might be to ask again at once, and so on."""
        if message.at >= self._behind.get(message.executor, message).at:
            self._behind[message.executor] = message
        return []

    def on_reclaimed(self, message: Reclaimed, now: Millis) -> Effects:
        """An executor has read a `Reclaim`: what it gives back, if anything, is made again."""
        self._reclaimed.pop(message.executor, None)
        calls = [(self._calls.get(each.number), each.attempt) for each in message.attempts]
        return self._make_again([call for call, attempt in calls if call and call.attempt == attempt], now)

    def look(self, now: Millis) -> Effects:
        """Relieve those that were found to be silent, and find out about others."""
        effects = self.relieve(now)
        several = [peer for peer, count in self._load.items() if count > 1]
        doubted = self._silence.doubted
        others = self._load if any(doubted.values()) else several  # who might take over, and has a call?
        late = self._late([peer for peer in others if self._load[peer] and peer not in doubted], now)
        self._silence.doubt(late)
        effects += [Rouse(peer) for peer in late]
        return [*effects, self.arm(now)] if several or any(doubted.values()) else effects

    def relieve(self, now: Millis) -> Effects:
        """Have calls of silent executors made elsewhere, if somebody has time."""
        silent = sorted(self._silence.silent(), key=self._load.__getitem__)  # first, who takes nothing over
        doubted = self._silence.doubted
        self._reclaimed = {peer: asked for peer, asked in self._reclaimed.items() if peer in doubted}
        self._behind = {peer: word for peer, word in self._behind.items() if peer in doubted}
        self._went = {peer: numbers for peer, numbers in self._went.items() if peer in doubted}
        return [effect for peer in silent for effect in self._relieve(peer, now)]

    def _late(self, peers: list[PeerName], now: Millis) -> list[PeerName]:
        """Those of some peers that have had a call for a while."""
        behind, late = dict.fromkeys(peers), []
        for call in self._calls.values():  # the oldest first
            if not behind or now - call.submitted < LOOK_MS:
                break
            schedule = call.header.schedule if call.header is not None else []
            late += [peer for peer in schedule if behind.pop(peer, peer) is None]
        return late

    def _relieve(self, peer: PeerName, now: Millis) -> Effects:
        """Have a share of what waits there made elsewhere."""
        had = [call for call in self._calls.values() if call.header and peer in call.header.schedule]
        first = self._first_of(had, peer)
        cleared = {call.number for call in had if call.number in first and self._is_cleared(call, peer)}
        begun = (first.keys() - cleared) | self._row_at(peer).keys()
        waiting = [call for call in had if call.number not in begun and may_be_spared(call)]
        moving = [call for call in waiting if self._has_room(call)]
        if not moving:
            unknown = dict.fromkeys(key for key in map(_key, waiting) if key not in self._leases.held)
            return self._ask(unknown, now) if unknown else self._tell(peer, had, waiting, now)
        moving, asked = self._share(moving, peer), self._reclaimed.get(peer, {})
        due = [call for call in moving if asked.get((call.number, call.attempt), inf) <= now]
        found = self._behind[peer].at if cleared else 0.0
        sure = [c for c in due if c.number not in cleared or asked[c.number, c.attempt] <= found]
        if sure:
            self._went[peer] = [call.number for call in sure[:MANY]]
            return self._forestall(peer, sure[:MANY]) + self._make_again(sure, now)
        new = [call for call in moving if (call.number, call.attempt) not in asked]
        return self._reclaim(peer, new, now) + (self._tell(peer, had, waiting, now) if due else [])

    def _share(self, moving: list[OwnedCall], peer: PeerName) -> list[OwnedCall]:
        """Half, for they may take long, too; but all if the last ones have ended within the same silence."""
        went = self._went.get(peer)
        if went and self._calls.keys().isdisjoint(went):
            return moving
        return moving[: (len(moving) + 1) // 2]

    def _first_of(self, had: list[OwnedCall], peer: PeerName) -> dict[int, None]:
        """Which of its calls an executor may have begun, going by their order."""
        in_turn = [call for call in had if call.runs or not self._is_behind(call, peer)]
        if any(call.runs and _is_one_run(call) for call in had):
            in_turn = [call for call in in_turn if call.runs or not _is_one_run(call)]
        return may_have_begun(in_turn, 1)

    def _is_cleared(self, call: OwnedCall, peer: PeerName) -> bool:
        """Whether a call does not run, as the scheduler says, and it would be known if it had.

        Not one of a batch: who wakes has made the next one before it reads, and cannot take it apart.
        """
        if call.held is None or call.held.lease.plan.nodes[0].batching:
            return False
        began = call.runs or self._began.get(peer) == (call.number, call.attempt)
        word = self._behind.get(peer)
        return word is not None and call.number not in word.running and _is_one_run(call) and not began

    def _tell(self, peer: PeerName, had: list[OwnedCall], waiting: list[OwnedCall], now: Millis) -> Effects:
        """Tell the scheduler, which answers anew what the executor runs."""
        word = self._behind.pop(peer, None)
        if word is None:
            return [Send(NODE, Unread(peer, _load(had, waiting)))]
        running = [call for call in had if call.number in word.running]
        return [Send(NODE, Unread(peer, _load(running, waiting), now))]

    def _reclaim(self, peer: PeerName, calls: list[OwnedCall], now: Millis) -> Effects:
        """In pieces: who wakes is to know of the next calls before it has read of all."""
        due = now + RECLAIM_MS
        self._reclaimed.setdefault(peer, {}).update({(call.number, call.attempt): due for call in calls})
        sends = [Send(peer, _reclaim_of(calls[start : start + MANY])) for start in range(0, len(calls), MANY)]
        # Who is handed one step of several cannot tell whether others have run.
        whole = [call for call in calls[:MANY] if call.header and len(call.header.schedule) == 1]
        return [*sends, *self._forestall(peer, whole), SetTimer(RECLAIM_TIMER, due)] if sends else []

    def _forestall(self, peer: PeerName, calls: list[OwnedCall]) -> Effects:
        """An executor that wakes may hand tasks over before it reads its client: nobody is to take those."""
        if not calls:
            return []
        keys, message = dict.fromkeys(map(_key, calls)), _reclaim_of(calls)
        leased = [name for key in keys for name in self._leases.held[key].executors]
        return [Send(name, message) for name in dict.fromkeys([*self._load, *leased]) if name != peer]

    def _make_again(self, calls: list[OwnedCall], now: Millis) -> Effects:
        for call in calls:
            call.spared += 1
        return [effect for call in calls for effect in self._begin_again(call, now, False)]

    def _row_at(self, peer: PeerName) -> dict[int, None]:
        """The calls of an executor's row, by number: it may have run them and not told of that yet."""
        calls = map(self._calls.get, self._rows[peer].numbers if peer in self._rows else [])
        return {call.number: None for call in calls if call is not None and call.attempt == 0}

    def _is_behind(self, call: OwnedCall, peer: PeerName) -> bool:
        """Whether a task was handed over to an executor that has not come to an end since."""
        ahead = self._calls.get(call.ahead)
        return ahead is not None and ahead.needs(peer)

    def _has_room(self, call: OwnedCall) -> bool:
        """Whether an executor without work may run a call, as far as it is known who may."""
        held = self._leases.held.get(_key(call))
        return held is not None and any(not self._load.get(name) for name in held.executors)

    def _ask(self, keys: Iterable[LeaseKey], now: Millis) -> Effects:
        """Find out who may run some calls, which stay where they are: it may be that all are silent."""
        new = [key for key in keys if key not in self._leases.placing]
        nobody = [OwnedCall(0, kind, target, {}) for kind, target, _, _ in new]
        return [effect for call in nobody for effect in self._place(call, now)]


def _reclaim_of(calls: list[OwnedCall]) -> Reclaim:
    headers = [call.header for call in calls if call.header is not None]
    return Reclaim([Cancel(each.client, each.number, each.attempt, len(each.schedule)) for each in headers])


def _is_one_run(call: OwnedCall) -> bool:
    """Whether a call is told of as soon as it has run, and before anything else begins there."""
    return call.plain and call.held is not None and call.held.simple


def _key(call: OwnedCall) -> LeaseKey:
    """What another attempt needs a lease on."""
    assert call.held is not None
    return plan_key(call.plan or call.held.lease.plan)


def _load(had: list[OwnedCall], waiting: list[OwnedCall]) -> Load:
    """What an executor that computes would say of itself."""
    names = dict.fromkeys(name for call in waiting for name in _functions(call))
    runs = _functions(had[0])[0] if had else ""  # or what was cancelled, or is another client's
    return Load(len(waiting), runs, list(names), len(waiting), computing=True)


def _functions(call: OwnedCall) -> list[str]:
    return [node.function for node in call.held.lease.plan.nodes] if call.held is not None else [call.target]
