"""Sends calls to executors picked from their leases, and counts how many unfinished tasks each has.

Law: a call has a header while an attempt of it is under way, and its tasks count as load until then; when
to send, and when to give an attempt up, is decided elsewhere.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from operator import attrgetter
from typing import Any

import msgspec

from cloudburst_runtime.anna import sessions
from cloudburst_runtime.client.callers import Callers
from cloudburst_runtime.client.calls import Dispatched, Held, OwnedCall
from cloudburst_runtime.client.gathering import Gathered
from cloudburst_runtime.client.silence import SILENT_LOAD, Silence
from cloudburst_runtime.client.starts import starts, together
from cloudburst_runtime.client.warmth import Warmths
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.ids import HybridClock, Millis, PeerName
from cloudburst_runtime.laps import times_of
from cloudburst_runtime.levels import REPEATABLE
from cloudburst_runtime.messages import Args, Call, Cancel, Header, Session, Step
from cloudburst_runtime.scheduler.dag import alone
from cloudburst_runtime.scheduler.policy import assign, deal, least, pick, spread
from cloudburst_runtime.vectors import Vector, joined

Effects = list[Any]

TIMER = "together"
REMINDER_MS = 1.0
"""When calls that wait leave at the latest, should nothing else happen."""
TOGETHER_MAX = 32
"""So many calls do not wait for more."""

SHARE_MAX = 64
"""Of a map's calls, so many go to an executor in one message, once it is under way."""
VOLLEY_MAX = 2_048
"""But no more are made before any is sent, however many executors there are."""

BRIEF_MS = 0.02
"""Functions that run no longer: one executor gets as many done as its client makes calls in that time, and to
wake another one up only costs some."""
BRIEF_MIN = 16
"""So many such calls in a row, and the next ones are taken for such, too."""
STEPS_MAX = 32
"""So many steps of a call tell what its functions are like."""
BEHIND_MAX = 16
"""So many of them go to one executor before another one gets some."""
LATE_MS = 1.0
"""An executor that has answered nothing since it was sent a call so long ago may be at a long one, whatever
its function took before. To a short call it counts as `BEHIND_MAX` more."""
SHORT_MIN = 8
"""After so many short calls in a row the next ones go to a *crew*: as many executors as there are cores. More
would take turns on these, each woken for a single call and with cold caches."""
SHORT_AFTER_LATE = 256
"""So many more of a function that has taken `LATE_MS`: it may have a long tail."""
STUCK_MS = 20.0
"""Who has answered nothing for so long is of no crew."""
LONG_MS = 200.0
"""Who has answered nothing for so long, and for longer than a DAG takes to run or a model of it to load, gets
its steps only if they have no other place. Should C code keep it, nobody could take them back (`relief`)."""
BUSY_CALLS = 2
"""Where each executor has so many calls' worth of tasks, a DAG is done no sooner if its branches go apart;
and one executor would begin calls faster than the other ends them."""

_brief = attrgetter("brief")


class Dispatcher:
    """Dispatches the calls of one client.

    Parameters
    ----------
    config
        For ``resend_ms``, how long a call may stay unanswered until it is probed, and what is sent together.
    name, clock
        The client's; each header carries the clock's latest stamp.
    uniform
        Uniform random numbers from 0 to 1, for the policies.
    has_read
        Whether a peer has taken all that it was sent; None: that is not known yet.

    Attributes
    ----------
    load
        How many tasks of unfinished calls each executor has.
    waiting
        Calls that are to leave together: they would have to wait where they go.
    called_off
        The highest number of a call of which an attempt was given up. None above it has left tasks behind.
    volley_max
        How many calls are best sent at once: a share for each executor that the last volley could go to.
        Else each is woken for a few calls, and takes the processor from the client that makes the next.
    """

    def __init__(
        self,
        config: Config,
        name: PeerName,
        clock: HybridClock,
        uniform: Callable[[], float],
        has_read: Callable[[PeerName], bool | None],
    ) -> None:
        self._name = name
        self._clock = clock
        self._resend_ms = config.resend_ms
        self._together_ms = config.together_ms
        self._together_after = config.together_after
        self._riding_bytes_max = config.riding_bytes_max
        self._since: Millis = 0.0
        self.waiting = Gathered()
        self.volley_max = _volley_for(1)
        self.called_off = -1
        self._uniform = uniform
        self._turn = 0
        self.load: dict[PeerName, int] = {}
        self._light: dict[int, list[PeerName]] = {}
        self._light_load: Counter[PeerName] = Counter()
        """The tasks in ``load`` that are `Warmths.light`: by call, and by executor."""
        self._occupied: dict[PeerName, bool] = {}
        """Those that were sent other calls than brief ones since they last had none; True: long ones."""
        self._owes_since: dict[PeerName, Millis] = {}
        """When each was sent the first call since one has run there, or was first found to have one."""
        self._answered: dict[PeerName, None] = {}
        """Those that have run a call and have had others ever since; last, who did so last."""
        self.silence = Silence(self.load, has_read)
        self._cores = config.cores
        self._callers: Callers | None = None

    def mind_callers(self, is_calling: Callable[[PeerName], bool]) -> None:
        """This is the client of a function, and can tell of each executor whether that runs such a one."""
        self._callers = Callers(is_calling, self._cores, self.load)

    def keep_at(self, own: PeerName, until: Millis) -> None:
        """Until then, calls go to that function's own executor rather than behind another caller."""
        if self._callers is not None:
            self._callers.own, self._callers.at_home_until = own, until

    def send(self, call: OwnedCall, held: Held, floor: Vector, now: Millis) -> Effects:
        """Begin an attempt; ``floor`` is the client's.

        Raises
        ------
        LookupError
            If the arguments do not fit the nodes of the plan.
        """
        lease, load = held.lease, self.load
        if self.silence.doubted:
            self.silence.look()
        self._turn += 1
        schedule = self._soonest(held, now) if call.urgent else self._schedule(held, now)
        if call.spared and lease.policy != "locality" and any(map(self.silence.doubted.get, schedule)):
            by_load = msgspec.structs.replace(lease, policy="locality")  # or it goes back where it was stuck
            schedule = assign(by_load, held.topology, load, self._uniform, self._turn)
        floor = _floor_of(call, floor)
        header = Header(
            self._name,
            call.number,
            call.attempt,
            lease.plan.number,
            schedule,
            b"",
            self._clock.last,
            floor,
            call.output_key,
            call.record,
            call.watched,
            _session_of(call, held, schedule, floor),
            one_chance=call.has_one_chance,
            urgent=call.urgent,
            lineage=call.lineage,
        )
        sends = starts(call, header, held, self._riding_bytes_max)
        call.held = held
        call.header = header
        call.turn, call.sent_at = self._turn, now
        call.probe_after = self._resend_ms
        call.probe_at = now + self._resend_ms
        for peer in schedule:
            load[peer] = load.get(peer, 0) + 1
            self._occupied[peer] = not held.short or self._occupied.get(peer, False)
            self._owes_since.setdefault(peer, now)
        if not held.simple:
            if held.warmths is not None:
                self._count_light(call, schedule)
            sends = [*together(sends), Dispatched(schedule)]
        return [*self.waiting.take(), *sends] if self.waiting.count else sends

    def send_plain(self, call: OwnedCall, held: Held, floor: Vector, now: Millis) -> Effects:
        """The same for a bare call that is one task, as most are; it may go with those that follow."""
        if self.silence.doubted:
            self.silence.look()
        header = self._begin(call, held, floor, now)
        peer, args = header.schedule[0], call.args[None]
        if self.load[peer] > self._together_after:
            return self._let_wait(header, args, now)
        send = Send(peer, Call(header, 0, args))
        return [*self.waiting.take(), send] if self.waiting.count else [send]

    def foresee(self, held: Held) -> PeerName | None:
        """Where the next call on a lease will begin if no other is under way; None: that cannot be told."""
        lease, source = held.lease, held.topology.sources[0]
        if lease.policy == "locality":
            near = lease.placement[source]
            if self._callers is not None and held.simple:
                near = self._callers.for_one(held, near)
            if held.warmths is not None:
                warmth = held.warmths.whole if held.simple else held.warmths.nodes.get(source)
                near = near if warmth is None else warmth.among(near) or near
            return near[0]
        if lease.policy == "random":
            return None
        return pick(lease.placement[source], self.load, lease.policy, self._uniform, self._turn + 1 + source)

    def _begin(self, call: OwnedCall, held: Held, floor: Vector, now: Millis) -> Header:
        """Such a call is under way, to the executor that suits it."""
        lease, load, near = held.lease, self.load, held.nearest
        self._turn = call.turn = self._turn + 1
        if near is None:
            peer = assign(lease, held.topology, load, self._uniform, self._turn)[0]
        elif held.warmths is not None:
            peer = held.warmths.whole.choose(near, self._in_the_way(now))
        else:
            if self._callers is not None:
                near = self._callers.at_home(held, now) or self._callers.for_one(held, near)
            peer = near[0]
            if load.get(peer):
                near = self._crew(held, near, now)
                loads = self._loads_for(held, near, now)
                peer = self._one_for(held, near, 1, loads) or least(near, loads)
        if held.brief < BRIEF_MIN:
            self._occupied[peer] = not held.short or self._occupied.get(peer, False)
        load[peer] = load.get(peer, 0) + 1
        self._owes_since.setdefault(peer, now)
        plan, last = lease.plan.number, self._clock.last
        call.held = held
        call.probe_after = self._resend_ms
        call.probe_at = now + self._resend_ms
        call.header = header = Header(
            self._name, call.number, 0, plan, [peer], b"", last, floor, call.output_key, call.record
        )
        if call.session is not None or call.level != "lww":
            call.sent_at, header.floor = now, _floor_of(call, floor)
            header.session = _session_of(call, held, header.schedule, floor)
        if not call.common or call.timeout is not None:
            header.one_chance = call.has_one_chance
        return header

    def _crew(self, held: Held, near: list[PeerName], now: Millis) -> list[PeerName]:
        """Of short calls, the first of these that have no long ones, one for each core; else all."""
        if len(near) <= self._cores or self._callers is not None:
            return near
        if held.short < SHORT_MIN + SHORT_AFTER_LATE * held.was_late:
            return near
        crew, stuck_at, doubted = [], now - STUCK_MS, self.silence.doubted
        for peer in near:
            is_stuck = peer in doubted or self._owes_since.get(peer, now) < stuck_at
            if not (is_stuck or self._occupied.get(peer)):
                crew.append(peer)
                if len(crew) == self._cores:
                    return crew
        return near

    def _loads_for(self, held: Held, near: list[PeerName], now: Millis) -> dict[PeerName, int]:
        """How much a few more calls would have to wait for at each executor."""
        loads = self.load
        if held.short:
            for peer in near:
                if self._owes_since.get(peer, now) <= now - LATE_MS:
                    loads = {**loads, peer: loads.get(peer, 0) + BEHIND_MAX}
        return loads

    def _one_for(
        self, held: Held, near: list[PeerName], count: int, loads: dict[PeerName, int]
    ) -> PeerName | None:
        """Who is best sent so many more calls, though others may have fewer: of brief ones, the nearest
        executor that has no others."""
        if held.brief < BRIEF_MIN:
            return None
        if not is_brief(held.last):
            held.brief = 0
            return None
        for peer in near:
            if peer not in self._occupied:
                return peer if loads.get(peer, 0) + count <= BEHIND_MAX else None
        return None

    def _schedule(self, held: Held, now: Millis) -> list[PeerName]:
        """The executor of each node. Under locality that depends on how the loads differ; but where all are
        busy, branches that do not wait for each other stay together, as short ones do anyway."""
        lease, warmths = held.lease, held.warmths
        if self._callers is not None and (own := self._callers.at_home(held, now)):
            return own * len(lease.placement)
        if held.colocating is not None and held.colocating.is_on(held.warmths):
            places, tasks = held.colocating.places, len(lease.placement)
            if warmths is None:
                return [least(places, self.load)] * tasks
            return [warmths.whole.choose(places, self._in_the_way(now), tasks - len(warmths.light))] * tasks
        if warmths is not None and (held.simple or not warmths.are_everywhere(lease)):
            return self._by_warmth(held, warmths, self._in_the_way(now) | self._shunned(held, now))
        if held.nearest is not None:
            return [least(self._crew(held, held.nearest, now), self.load)]
        if lease.policy != "locality":
            return assign(lease, held.topology, self.load, self._uniform, self._turn)
        loads = [self.load.get(name, 0) for name in held.executors]
        lowest = min(loads)
        if lowest >= BUSY_CALLS * len(lease.placement) and held.fusing is not None:
            places = held.fusing.fused.executors
            if len(places) == len(loads):
                return [least(places, self.load)] * len(lease.placement)
        if self._owes_since and (shunned := self._shunned(held, now)):
            return assign(lease, held.topology, self.load | shunned, self._uniform, self._turn)
        differences = [load - lowest for load in loads] if lowest else loads
        if held.differences != differences:
            held.differences = differences
            held.schedule = assign(lease, held.topology, self.load, self._uniform, self._turn)
        return held.schedule

    def _shunned(self, held: Held, now: Millis) -> dict[PeerName, int]:
        """Those that a DAG is to go past (`LONG_MS`), with loads that see to it; the silent have more."""
        if held.simple or min(self._owes_since.values(), default=now) >= now - LONG_MS:
            return {}
        models = () if held.warmths is None else held.warmths.nodes.values()
        before = now - max(LONG_MS, _took_ms(held), *(model.load_ms for model in models))
        late = [peer for peer, since in self._owes_since.items() if since < before and self.load.get(peer)]
        return {peer: self.load[peer] + SILENT_LOAD // 2 for peer in late}

    def note_owing(self, now: Millis) -> None:
        """Now and then: the call after one that was answered may be a long one."""
        owing = [peer for peer, tasks in self.load.items() if tasks > self.silence.doubted.get(peer, 0)]
        self._owes_since = {peer: self._owes_since.get(peer, now) for peer in owing}

    def _in_the_way(self, now: Millis) -> dict[PeerName, int]:
        """The load, to a function that takes long to load: it does not go elsewhere for a moment's sake."""
        if not (self._light or self.silence.doubted):
            return self.load
        light, hasty = self._light_load, self.silence.hasty_load
        return {peer: max(0, tasks - light[peer] - hasty(peer, now)) for peer, tasks in self.load.items()}

    def _count_light(self, call: OwnedCall, schedule: list[PeerName]) -> None:
        """The steps of a call are at these executors now."""
        self.release_light(call)
        warmths = None if call.held is None or call.held.simple else call.held.warmths
        if warmths is not None:
            self._light[call.number] = peers = [schedule[node] for node in warmths.light]
            self._light_load.update(peers)

    def release_light(self, call: OwnedCall) -> None:
        """The attempt of a DAG's call is over."""
        if call.number in self._light:
            self._light_load -= Counter(self._light.pop(call.number))

    def _by_warmth(self, held: Held, warmths: Warmths, load: dict[PeerName, int]) -> list[PeerName]:
        if held.nearest is not None:
            return [warmths.whole.choose(held.nearest, load)]
        return warmths.schedule(held.lease, held.topology, load)

    def _soonest(self, held: Held, now: Millis) -> list[PeerName]:
        """The same for a call that waits only for what runs: that is likely to take the longer the longer it
        has taken, and how many wait behind it says nothing."""
        answered = {peer: rank for rank, peer in enumerate(reversed(self._answered))}

        def silence(peer: PeerName) -> tuple[bool, float, Millis]:
            is_doubted = self.load[peer] >= SILENT_LOAD
            return is_doubted, answered.get(peer, math.inf), -self._owes_since.get(peer, now)

        busy = sorted((peer for peer, tasks in self.load.items() if tasks), key=silence)
        steps = len(held.lease.placement)  # its own branches do not outweigh that
        ranks = {peer: rank * steps for rank, peer in enumerate(busy, 1)}
        if held.warmths is None:
            return assign(held.lease, held.topology, ranks, self._uniform, self._turn)
        silent = {peer: tasks for peer, tasks in self._in_the_way(now).items() if tasks > SILENT_LOAD // 2}
        return self._by_warmth(held, held.warmths, ranks | silent)

    def _let_wait(self, header: Header, args: Args, now: Millis) -> Effects:
        """A call goes where others of this client wait already: it may go with those that follow."""
        waiting = self.waiting
        first = not waiting.count
        if first:
            self._since = now
        waiting.add(header.schedule[0], header, 0, args)
        if waiting.count >= TOGETHER_MAX or now >= self._since + self._together_ms:
            return waiting.take()
        return [SetTimer(TIMER, now + REMINDER_MS)] if first else []

    def send_all(
        self, calls: list[OwnedCall], leases: list[Held], floor: Vector, now: Millis, left: int = 0
    ) -> Effects:
        """Begin the calls of a `Volley`; what goes to one executor goes in one message, up to a size.

        ``left``: as of `SubmitAll`; each is told its part of that, where calls are dealt out evenly.
        """
        if self.silence.doubted:
            self.silence.look()
        gathered = Gathered()
        held = min(leases, key=_brief)  # it stands for all: several are loaded on the same executors
        near, warmths = held.nearest, held.warmths
        if near is None or (warmths is not None and not warmths.whole.is_everywhere(near)):
            for call in calls:  # some may be done sooner by one that has yet to load the function
                header = self._begin(call, held, floor, now)
                gathered.add(header.schedule[0], header, 0, call.args[None])
        else:
            for peer, some in self._dealt(calls, held, near, now):
                if some:
                    self._begin_at(peer, some, held, floor, now)
                    gathered.add_all(peer, some, len(leases) > 1, left * len(some) // len(calls))
        return [*self.waiting.take(), *gathered.sends]

    def _dealt(
        self, calls: list[OwnedCall], held: Held, near: list[PeerName], now: Millis
    ) -> Iterable[tuple[PeerName, list[OwnedCall]]]:
        """Who gets which. A few brief ones go to one: split up, the calls that wait for them would be split
        again, and so on."""
        if self._callers is not None:
            near = self._callers.at_home(held, now) or self._callers.passed_over(held, near, len(calls))
        near = self._crew(held, near, now)
        self.volley_max = _volley_for(len(near))
        loads = self._loads_for(held, near, now) if len(calls) <= BEHIND_MAX else self.load
        one = self._one_for(held, near, len(calls), loads)
        if one is None and held.brief >= BRIEF_MIN and len(calls) <= BEHIND_MAX:
            one = least(near, loads)
        if one is not None:
            return [(one, calls)]
        return zip(near, deal(calls, spread(near, loads, len(calls))), strict=True)

    def _begin_at(
        self, peer: PeerName, calls: list[OwnedCall], held: Held, floor: Vector, now: Millis
    ) -> None:
        """As `_begin`, of calls that have their leases, to one executor; ``held`` stands for these."""
        name, last, resend_ms = self._name, self._clock.last, self._resend_ms
        schedule, turn, record, probe_at = [peer], self._turn, calls[0].record, now + resend_ms
        floor, session = _floor_of(calls[0], floor), _session_of(calls[0], held, schedule, floor)
        for call in calls:
            assert call.held is not None
            turn, plan = turn + 1, call.held.lease.plan.number
            call.turn = turn
            call.probe_after = resend_ms
            call.probe_at = probe_at
            call.header = header = Header(
                name,
                call.number,
                0,
                plan,
                schedule,
                b"",
                last,
                floor,
                call.output_key,
                record,
                False,
                session,
            )
            if call.timeout is not None:
                header.one_chance = True
        self._turn = turn
        self.load[peer] = self.load.get(peer, 0) + len(calls)
        self._owes_since.setdefault(peer, now)
        if held.brief < BRIEF_MIN:
            self._occupied[peer] = not held.short or self._occupied.get(peer, False)

    def move(self, call: OwnedCall, nodes: list[int], executor: PeerName) -> list[PeerName]:
        """Tasks of the call went to another executor; returns the new schedule."""
        assert call.header is not None
        schedule = list(call.header.schedule)
        self.release([schedule[node] for node in nodes], has_run=False)
        self.load[executor] = self.load.get(executor, 0) + len(nodes)
        self._occupied[executor] = True
        for node in nodes:
            schedule[node] = executor
        call.header = msgspec.structs.replace(call.header, schedule=schedule)
        self._count_light(call, schedule)
        return schedule

    def move_all(self, calls: list[OwnedCall], source: PeerName, executor: PeerName) -> None:
        """The same of calls that are one task each, and were all at ``source``."""
        self.release([source], len(calls), has_run=False)
        self.load[executor] = self.load.get(executor, 0) + len(calls)
        self._occupied[executor] = True
        schedule = [executor]
        for call in calls:
            assert call.header is not None
            call.header = msgspec.structs.replace(call.header, schedule=schedule)

    def release(self, peers: list[PeerName], tasks: int = 1, has_run: bool = True) -> None:
        """These have so many tasks less, each as often as it is named: attempts have ended, or moved."""
        load = self.load
        for peer in peers:
            count = load.get(peer)
            if count:  # an executor that is lost has none
                load[peer] = count - tasks if count > tasks else 0
            if has_run or not load.get(peer):
                self._owes_since.pop(peer, None)
                self._answered.pop(peer, None)
                if load.get(peer):
                    self._answered[peer] = None
            if self._occupied and not load.get(peer):
                self._occupied.pop(peer, None)

    def give_up(self, call: OwnedCall, now: Millis, begun: bool = True) -> Effects:
        """End the attempt that is under way, if there is one: nobody wants what it gives.

        ``begun``: somebody may work on it, and is to stop.
        """
        header = call.header
        if header is None:
            return []
        self.release(header.schedule, has_run=False)
        effects = self._call_off(call, header)
        return effects + (self.silence.cancelled(header.schedule, call.turn, now) if begun else [])

    def give_up_all(self, calls: Iterable[OwnedCall], now: Millis) -> Effects:
        """The same of several; an executor may be at the first that it was sent."""
        effects: Effects = []
        turns: defaultdict[PeerName, list[int]] = defaultdict(list)
        for call in calls:
            if (header := call.header) is not None:
                for peer in header.schedule:
                    turns[peer].append(call.turn)
                effects += self._call_off(call, header)
        for peer, some in turns.items():
            self.release([peer], len(some), has_run=False)
            effects += self.silence.cancelled([peer], min(some), now)
        return effects

    def _call_off(self, call: OwnedCall, header: Header) -> Effects:
        self.release_light(call)
        effects = cancels(header, call.involved)
        call.header, self.called_off = None, max(self.called_off, call.number)
        return effects

    def validate(self, calls: Mapping[int, OwnedCall]) -> None:
        """Assert what must hold between events."""
        assert all(count >= 0 for count in self.load.values()), self.load
        assert all(number in calls and calls[number].header for number in self._light), self._light


def _volley_for(executors: int) -> int:
    return min(SHARE_MAX * max(2, executors), VOLLEY_MAX)


def _floor_of(call: OwnedCall, floor: Vector) -> Vector:
    """The changes that a call must find: those that its client knows of, and its session."""
    return floor if call.session is None else joined(floor, call.session.floor)


def _session_of(call: OwnedCall, held: Held, schedule: list[PeerName], floor: Vector) -> Session | None:
    """What the call begins with at another level than ``lww``, or if it goes on from what it has seen."""
    if call.level == "lww" and not call.seen:
        return None
    beside = [] if held.simple or call.level not in REPEATABLE else _beside(held, schedule)
    home = beside[0] if beside else ""
    session = call.session
    begun = Session(call.level, home) if session is None else session.onward(call.level, home, call.past)
    if call.level == "dsrr" and floor and len(beside) > 1:
        begun.start, begun.beside = floor, beside
    if call.seen:
        begun.seen = sessions.seen_by_both(begun.seen, call.seen)
    if call.due:
        begun.due = sessions.latest(begun.due, call.due)
    return begun


def _beside(held: Held, schedule: list[PeerName]) -> list[PeerName]:
    """The executors of steps that may run beside others, that of most of them first.

    That is where they agree on versions: those steps need not ask.
    """
    if held.beside is None:
        apart = alone(held.lease.plan, held.topology)
        held.beside = [node for node, is_alone in enumerate(apart) if not is_alone]
    if not held.beside:
        return []
    names = [schedule[node] for node in held.beside]
    return sorted(dict.fromkeys(names), key=names.count, reverse=True)


def count_run(held: Held, short_ms: Millis) -> None:
    """Count the call that ended last among the brief ones and the short ones, or begin anew."""
    took = held.last[-1].ended - held.last[0].started if held.last else math.inf
    held.brief = held.brief + 1 if took <= BRIEF_MS else 0
    held.short = held.short + 1 if took < short_ms else 0
    held.was_late |= LATE_MS <= took < math.inf


def expected_ms(call: OwnedCall) -> Millis:
    """How long the steps of a DAG that is not one task took the last time, with its hops; else 0."""
    held = call.held
    return 0.0 if held is None or held.simple else _took_ms(held)


def _took_ms(held: Held) -> Millis:
    return held.last[-1].ended - held.last[0].started if held.last else 0.0


def is_serial(call: OwnedCall) -> bool:
    """Whether the tasks of a call are known to run one after the other."""
    held = call.held
    if held is None:
        return call.kind == "function" and call.continuation is None
    return held.simple or held.topology.is_chain


def is_brief(steps: list[Step]) -> bool:
    """Whether a call was over in a moment."""
    return bool(steps) and steps[-1].ended - steps[0].started <= BRIEF_MS


def each_is_brief(steps: list[Step]) -> bool:
    """Whether each function of a call was over in a moment; of very many, the first ones."""
    return max(times_of(steps[:STEPS_MAX]), default=math.inf) <= BRIEF_MS


def cancels(header: Header, executors: list[PeerName]) -> Effects:
    """Tell these that an attempt is not wanted any more."""
    cancel = Cancel(header.client, header.number, header.attempt, len(header.schedule))
    return [Send(peer, cancel) for peer in dict.fromkeys(executors)]
