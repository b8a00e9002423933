"""Calls that wait where nothing is read are made again by executors that have nothing to do, or get nowhere.

Law: only what has not begun goes elsewhere, and only if it may be made again. (So does what is
stuck in a chunk beside the call that keeps the interpreter: `STUCK_MS`.)

An executor that is busy lets others have what waits there. While C code keeps its interpreter, it cannot. So
now and then those that have several calls are *roused*, which they need only read; who has not even done that
a moment later is silent (`silence`). If nothing can go elsewhere, the scheduler is told what runs and waits
there, as the executor itself would do: so nobody else's calls go there either, and if need be there is soon
another executor.

Which calls it has begun, its slate says, which the supervisor reads (`Peek`). But one that seems silent may
wake this very moment, or be only busy. So the others are *reclaimed* first. If it reads that, it says which
of them it gives back. If that is still unread a while later, it will read before it begins anything: then
the slate is read once more, and if that is as it was, what is not on it is taken.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from math import inf
from sys import maxsize
from typing import Any

from cloudburst_runtime.client.calls import LeaseKey, OwnedCall, plan_key
from cloudburst_runtime.client.dispatch import Dispatcher
from cloudburst_runtime.client.leases import Leases
from cloudburst_runtime.client.recovery import may_be_spared, may_have_begun
from cloudburst_runtime.effects import Rouse, Send, SetTimer
from cloudburst_runtime.ids import NODE, Millis, PeerName
from cloudburst_runtime.messages import Cancel, Load, Peek, Peeked, Reclaim, Reclaimed, Unread

Effects = list[Any]

TIMER = "relief"
LOOK_MS = 200.0
"""How long an executor may take to read, and its client's first call there to be done, before others help."""

CALLS_PER_LOOK = 10_000
"""For each so many calls looks are that much further apart: each goes through all of them."""

RECLAIM_TIMER = "reclaim"
RECLAIM_MS = 100.0
"""An executor that has read nothing for so long reads before it begins another task (`shell.executor`)."""

STUCK_MS = 5_000.0
"""A call that has kept its chunk for so long may do so for ever. The others then count as not begun, so that
they are made elsewhere; also those before it, whose results cannot leave."""

HELD_MS = 500.0
"""An executor that reads, and has had equally many of this client's tasks for so long, is given some as if it
had none: its own may be waiting for these, and it can have others started for them, or hand them on."""

MANY = 1_000
"""So many calls are looked at in a millisecond or so; a `Reclaim` names no more."""


@dataclass(slots=True)
class _Spell:
    """What is known of an executor for as long as it is doubted."""

    found: tuple[object, ...] = ()
    """How far it was when its slate was last read."""
    reclaimed: dict[tuple[int, int], Millis] = field(default_factory=dict)
    """By number and attempt: from when on a call is taken without an answer."""
    serial: int = 0
    """Of the last `Reclaim`."""
    went: list[int] = field(default_factory=list)
    """The numbers of the first calls that were taken from it the last time."""


class Relief:
    """Relieves silent executors of one client's calls.

    Parameters
    ----------
    name, calls
        The client's name, and its calls by number.
    leases, dispatcher
        Where calls may run, and how much the executors have to do.
    begin_again, place
        Runs a call as another attempt; sends one where its lease says, and asks for that first if need be.
    """

    def __init__(
        self,
        name: PeerName,
        calls: dict[int, OwnedCall],
        leases: Leases,
        dispatcher: Dispatcher,
        begin_again: Callable[[OwnedCall, Millis, bool], Effects],
        place: Callable[[OwnedCall, Millis], Effects],
    ) -> None:
        self._name = name
        self._spells: dict[PeerName, _Spell] = {}
        self._unchanged: dict[PeerName, tuple[int, Millis]] = {}
        """While some are silent: the load of each other one, and since when it has been that."""
        self._serial = 0
        self._calls = calls
        self._leases = leases
        self._load = dispatcher.load
        self._silence = dispatcher.silence
        self._begin_again = begin_again
        self._place = place

    def arm(self, now: Millis) -> SetTimer:
        """Look in a moment; less often where there is much to look at."""
        return SetTimer(TIMER, now + LOOK_MS * (1 + len(self._calls) // CALLS_PER_LOOK))

    def on_reclaimed(self, message: Reclaimed, now: Millis) -> Effects:
        """An executor has read a `Reclaim`: what it gives back, if anything, is made again."""
        if message.executor in self._spells:
            self._spells[message.executor].reclaimed.clear()
        calls = [(self._calls.get(each.number), each.attempt) for each in message.attempts]
        return self._make_again([call for call, attempt in calls if call and call.attempt == attempt], now)

    def look(self, now: Millis) -> Effects:
        """Relieve those that were found to be silent, and find out about others."""
        effects = self.relieve(now)
        several = [peer for peer, count in self._load.items() if count > 1]
        doubted = self._silence.doubted
        others = self._load if any(doubted.values()) else several  # who might take over, and has a call?
        late = self._late([peer for peer in others if self._load[peer] and peer not in doubted], now)
        self._silence.doubt(late, now)
        effects += [Rouse(peer) for peer in late]
        return [*effects, self.arm(now)] if several or any(doubted.values()) else effects

    def relieve(self, now: Millis) -> Effects:
        """Ask what silent executors have begun; all else follows on the answer."""
        silent = sorted(self._silence.silent(), key=self._load.__getitem__)  # first, who takes nothing over
        self._spells = {peer: self._spells.get(peer) or _Spell() for peer in self._silence.doubted}
        reading = self._load.keys() - silent if silent else ()
        self._unchanged = {peer: _since(self._unchanged.get(peer), self._load[peer], now) for peer in reading}
        first = min(self._calls, default=maxsize) if silent else 0
        return [Send(NODE, Peek(peer, self._name, now, first, self._spells[peer].serial)) for peer in silent]

    def _late(self, peers: list[PeerName], now: Millis) -> list[PeerName]:
        """Those of some peers that have had a call for a while."""
        behind, late = dict.fromkeys(peers), []
        for call in self._calls.values():  # the oldest first
            if not behind or now - call.submitted < LOOK_MS:
                break
            schedule = call.header.schedule if call.header is not None else []
            late += [peer for peer in schedule if behind.pop(peer, peer) is None]
        return late

    def on_peeked(self, word: Peeked, now: Millis) -> Effects:
        """Have a share of what waits at an executor made elsewhere, if that is still silent."""
        peer = word.executor
        if peer not in self._silence.silent():
            return []
        spell = self._spells.setdefault(peer, _Spell())
        found = (word.running, word.begun and word.begun.attempts[-1:])
        if spell.found != found:  # it goes on, with much to read: so it may while calls are taken
            spell.found, spell.reclaimed = found, {}
        had = [call for call in self._calls.values() if call.header and peer in call.header.schedule]
        waiting = [call for call in _unbegun(had, word, now) if may_be_spared(call)]
        keys = [_key(call) for call in waiting]
        has_room = {key: self._has_room(key, now) for key in dict.fromkeys(keys)}
        moving = [call for call, key in zip(waiting, keys, strict=True) if has_room[key]]
        if not moving:
            unknown = [key for key in has_room if key not in self._leases.held]
            if unknown:
                return self._ask(unknown, now)
            return [Send(NODE, Unread(peer, _load(had, waiting, word)))]
        moving, asked = self._share(moving, spell.went), spell.reclaimed
        due = [call for call in moving if asked.get((call.number, call.attempt), inf) <= word.at]
        if due:
            spell.went = [call.number for call in due[:MANY]]
            return self._forestall(peer, due[:MANY]) + self._make_again(due, now)
        return self._reclaim(peer, [call for call in moving if (call.number, call.attempt) not in asked], now)

    def _share(self, moving: list[OwnedCall], went: list[int]) -> list[OwnedCall]:
        """Half, for they may take long, too; but all if the last ones have ended within the same silence."""
        if went and self._calls.keys().isdisjoint(went):
            return moving
        return moving[: (len(moving) + 1) // 2]

    def _reclaim(self, peer: PeerName, calls: list[OwnedCall], now: Millis) -> Effects:
        if not calls:
            return []
        spell, due = self._spells[peer], now + RECLAIM_MS
        spell.reclaimed.update({(call.number, call.attempt): due for call in calls})
        pieces = reclaims_of(calls)
        self._serial += 1
        spell.serial = pieces[-1].serial = self._serial
        sends = [Send(peer, piece) for piece in pieces]
        # Who is handed one step of several cannot tell whether others have run.
        whole = [call for call in calls[:MANY] if call.header and len(call.header.schedule) == 1]
        return [*sends, *self._forestall(peer, whole), SetTimer(RECLAIM_TIMER, due)]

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

    def _has_room(self, key: LeaseKey, now: Millis) -> bool:
        """Whether a lease is held that has an executor to take calls, and no step for silent ones alone."""
        held, doubted = self._leases.held.get(key), self._silence.doubted
        if held is None or not any(self._may_take(peer, now) for peer in held.executors):
            return False
        return not any(all(map(doubted.get, names)) for names in held.lease.placement)

    def _may_take(self, peer: PeerName, now: Millis) -> bool:
        load, since = self._unchanged.get(peer, (0, now))
        return not self._load.get(peer) or (self._load[peer] == load and now - since >= HELD_MS)

    def _ask(self, keys: Iterable[LeaseKey], now: Millis) -> Effects:
        """Find out who may run some calls, which stay where they are: it may be that all are silent."""
        new = [key for key in keys if key not in self._leases.placing]
        nobody = [OwnedCall(0, kind, target, {}) for kind, target, _, _ in new]
        return [effect for call in nobody for effect in self._place(call, now)]


def _since(before: tuple[int, Millis] | None, load: int, now: Millis) -> tuple[int, Millis]:
    return before if before is not None and before[0] == load else (load, now)


def reclaims_of(calls: list[OwnedCall]) -> list[Reclaim]:
    """In pieces: an executor is to know of the next calls before it has read of all."""
    return [_reclaim_of(calls[start : start + MANY]) for start in range(0, len(calls), MANY)]


def _reclaim_of(calls: list[OwnedCall]) -> Reclaim:
    headers = [call.header for call in calls if call.header is not None]
    return Reclaim([Cancel(each.client, each.number, each.attempt, len(each.schedule)) for each in headers])


def _unbegun(had: list[OwnedCall], word: Peeked, now: Millis) -> list[OwnedCall]:
    """Those of an executor's calls of which nothing has begun, there or elsewhere.

    Where no user code runs, it may have been stopped just after it has read, and begin the next at once.
    """
    if word.begun is None:
        return []
    attempts, since, unsent = set(word.begun.attempts), now - word.begun.span_ms, word.begun.unsent
    if word.begun.amid_ms >= STUCK_MS:
        attempts.difference_update(word.begun.beside)
    in_turn = may_have_begun(had, 1)

    def would_show(call: OwnedCall) -> bool:
        """Whether it would be on the slate, or have ended, if it had begun."""
        if call.sent_at >= since:
            return True
        assert call.held is not None
        return not (unsent or call.stores_first) and (call.held.simple or call.number not in in_turn)

    return [
        call
        for call in had
        if (call.number, call.attempt) not in attempts
        and (word.running or call.number not in in_turn)
        and would_show(call)
        and _begins_at(call, word.executor)
    ]


def _begins_at(call: OwnedCall, peer: PeerName) -> bool:
    """Whether nothing of a call can run before something of it has at this executor."""
    assert call.held is not None
    assert call.header is not None
    if call.pinned:
        return not call.moved and set(call.header.schedule) == {peer}
    return all(call.header.place(node) == peer for node in call.held.topology.sources)


def _key(call: OwnedCall) -> LeaseKey:
    """What another attempt needs a lease on."""
    assert call.held is not None
    return plan_key(call.plan or call.held.lease.plan)


def _load(had: list[OwnedCall], waiting: list[OwnedCall], word: Peeked) -> Load:
    """What an executor that computes would say of itself."""
    names = dict.fromkeys(name for call in waiting for name in _functions(call))
    own = {task.number for task in word.running or () if task.client == word.client}
    running = [call for call in had if call.number in own] if word.running else had
    runs = _functions(running[0])[0] if running else ""  # or what was cancelled, or is another client's
    return Load(len(waiting), runs, list(names), len(waiting), computing=True)


def _functions(call: OwnedCall) -> list[str]:
    return [node.function for node in call.held.lease.plan.nodes] if call.held is not None else [call.target]
