"""A client's end of a runtime: its core, its connections, and who waits for what.

Law: this file lets threads wait and hands outcomes on; what a call goes through is the core's business,
what a user sees of it the future's.
"""

from __future__ import annotations

import contextlib
import importlib
import itertools
import os
import random
import threading
import time
import uuid
import warnings
import weakref
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Protocol

from msgspec.structs import replace

from cloudburst_runtime import inplace
from cloudburst_runtime.anna.interest import Interest
from cloudburst_runtime.client import dispatch
from cloudburst_runtime.client.calls import (
    Answered,
    CancelAll,
    CancelCall,
    Dispatched,
    KeepResult,
    Observed,
    OwnedCall,
    Resolve,
    ResolveAll,
    SendNow,
    Stuck,
    Submit,
    SubmitAll,
)
from cloudburst_runtime.client.core import ClientCore
from cloudburst_runtime.effects import Rouse, SetTimer, Told
from cloudburst_runtime.errors import RuntimeUnavailable
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.messages import Failure, Hello, Result
from cloudburst_runtime.scheduler.standstill import words
from cloudburst_runtime.seconds import to_wait
from cloudburst_runtime.shell import arena_file, descriptors, heap, holding, processors, seats
from cloudburst_runtime.shell.arena import Arena, copied
from cloudburst_runtime.shell.clock import RuntimeClock, now_ms
from cloudburst_runtime.shell.company import Company
from cloudburst_runtime.shell.handoff import Handoff
from cloudburst_runtime.shell.inlining import Waits
from cloudburst_runtime.shell.interrupts import Interrupts
from cloudburst_runtime.shell.keeping_up import KeepingUp
from cloudburst_runtime.shell.loop import Loop
from cloudburst_runtime.shell.names import SCHEME
from cloudburst_runtime.shell.polling import Polling
from cloudburst_runtime.shell.reaching import for_arguments, reach
from cloudburst_runtime.shell.repeats import CROWD_MIN
from cloudburst_runtime.shell.requests import Requests
from cloudburst_runtime.shell.spill import Spilling
from cloudburst_runtime.shell.threads import NoThread
from cloudburst_runtime.shell.ticket import Ticket
from cloudburst_runtime.values import Value
from cloudburst_runtime.vectors import covers

if TYPE_CHECKING:
    from cloudburst_runtime.shell.alarm import Alarm
    from cloudburst_runtime.shell.tracing import ClientTrace

POLL_MS = 0.05
"""How often one does that asks again and again whether calls are done."""
TURN_MS = 1.0
"""How often an event loop turns at least, while what is awaited there comes at once."""


class Sink(Protocol):
    """What a call reports to: a future. Both methods are called with the loop's lock held."""

    _number: int

    def resolve(self, result: Result, at: float) -> Callable[[], None] | None:
        """The outcome; what is returned is called once the lock is free."""
        ...

    def observe(self, running: Any) -> None:
        """News of a call that runs: `Running`; of a watched one also `Produced`, even after its outcome."""
        ...

    def abandon(self, since: Millis) -> None:
        """Who made it was interrupted, and had begun then: give it up, unless it is older or is to go on."""
        ...


class ClientShell:
    """Connects to a runtime and drives a `ClientCore`.

    Parameters
    ----------
    where
        The runtime's directory, or the connection file of one on another host.
    mark
        Is given what an interrupt raises while this client waits.

    Attributes
    ----------
    where
        As given.
    address
        What another process gives to `connect`.
    ask, store
        Those of its `Requests`.
    trace
        The stamps of the calls' stages, if the runtime is traced and on this host.

    Raises
    ------
    RuntimeUnavailable
        If no runtime listens there, or it does not let this client in.
    """

    is_recorded = False
    """Whether a recorder stands in its place."""

    def __init__(
        self, where: str | Ticket, mark: Callable[[BaseException], None] = lambda error: None
    ) -> None:
        self.where = where
        self.address = SCHEME + where if isinstance(where, str) else where.address
        self.name = "c" + uuid.uuid4().hex[:12]
        self.closed_because = ""
        self.forked = False
        """Whether this is a copy, in a forked child: its calls end in the parent alone."""
        self._turned_at = 0.0
        self._handoff = Handoff()
        self._numbers = itertools.count(1)
        self._sinks: dict[int, Sink] = {}
        self._watching: weakref.WeakValueDictionary[int, Sink] = weakref.WeakValueDictionary()
        hello = Hello(self.name, "client", os.getpid())
        self.hub, config = reach(where, hello)
        holding.install()
        heap.expect_messages()
        if config.stores_max > 1:  # else the core imports it amid a transition, perhaps without a descriptor
            importlib.import_module("cloudburst_runtime.anna.ring")
        self.hub.tells_unreached = True
        uniform, known = random.Random().random, (self.hub.has_read, self.hub.is_amid, descriptors.shortage)
        self._clock = clock = self.hub.clock or RuntimeClock(self.hub.directory)
        self.core = ClientCore(config, self.name, clock, uniform, self.address, *known, self.passed_on)
        carry: dict[type, Callable[[Any], None]] = {
            Resolve: self._resolve,
            ResolveAll: self._resolve_all,
            Answered: lambda effect: self.requests.answer(effect),
            Observed: self._observe,
            Dispatched: self._stay_connected,
            Stuck: self._warn,
            SetTimer: self._set_timer,
            Rouse: lambda effect: self.hub.rouse(effect.peer),
        }
        self._seen_here = inplace.seen if where == inplace.home else None
        if self._seen_here is not None:
            carry |= {kind: _counted(carry[kind]) for kind in (Resolve, ResolveAll, Answered)}
        self._interrupts = Interrupts(mark)
        self.loop = Loop(self.core, self.hub, carry, interrupts=self._interrupts)
        self._look = KeepingUp(self.loop).look
        self._polling = Polling(self.loop, POLL_MS, lambda: time.sleep(0))
        self._interrupts.amid = self.loop.amid
        self.loop.before_waiting = self._before_waiting
        self._waiting = self.core.dispatcher.waiting
        self._company = Company(self._waiting, config.together_ms, self._remind, self.core.is_one_task)
        self.meanwhile: Callable[[], None] | None = None
        """What can wait until a thread waits."""
        self._alarm: Alarm | None = None
        near = where if isinstance(where, str) else ""
        shares = bool(near) and arena_file.is_reachable(near)
        limits = config if shares else replace(config, arena_bytes_max=0)
        self.arena: Arena = Spilling(near, self.name, limits, lambda: self.loop.lock)
        self._for_calls = for_arguments(self.hub, lambda: self.loop.lock) or self.arena
        self.core.requests.store.plain = not shares
        if near:  # elsewhere news of a write may come later than what its writer says of it
            self.core.requests.store.interest = Interest()
        self.requests: Requests = Requests(self, self._interrupts, self._seen_here and self._hear_executor)
        self.ask, self.store = self.requests.ask, self.requests.store
        self.trace = _traced(self) if config.trace and near else None
        self.waits: Waits | None = None
        if self._seen_here is not None:
            self.waits = Waits(self.core, self.loop, self._interrupts, self._sinks, self._perform)
            inplace.clients.add(self)
            self.core.leases.within = inplace.executor
            self.core.dispatcher.mind_callers(inplace.is_calling)
        self._start()
        _SHELLS.add(self)

    def _start(self) -> None:
        self.loop.start()
        try:
            self.loop.start_background("cloudburst-client")
        except NoThread as error:
            with self.in_one_piece():
                self.close(f"no connection to {self.address} can be made: {error}")
            raise RuntimeUnavailable(self.closed_because) from None

    # ------------------------------------------------------------ calls

    def new_number(self) -> int:
        """A number for the next call."""
        return next(self._numbers)

    def begin(self, kind: str, target: str) -> int:
        """A number for a call that is being made; after a pause its executor wakes up while it is encoded.

        If its functions took no time the last time, an answer may have been late only as processors slept:
        that is no reason yet to stop looking, which would keep them asleep.
        """
        self._interrupts.prepare()  # it may be the first thing that a cell does
        number, spin = self.new_number(), self.hub.spin
        if spin is None or self._sinks:
            return number
        if self.loop.rings_ahead():
            peer = self.core.to_wake(kind, target)
            if peer is not None and not (self.closed_because or self.loop.amid()):
                self.loop.announce(peer)
        if spin.tries.may_excuse and self.core.was_brief(kind, target):
            spin.tries.excuse()
        return number

    def settled(self, value: Value) -> Value:
        """The same value, whatever its owner does to his arrays from now on; or a MemoryError."""
        if self.loop.amid():
            return copied(value)
        return self._for_calls.arguments(value, len(self._sinks)) or copied(value)

    def passed_on(self, result: Value) -> Value:
        """What a call has given, as another is to get it: with no copy for each, if many that wait do."""
        return self._for_calls.passed_on(result, len(self._sinks))

    def submit(self, call: OwnedCall, sink: Sink) -> None:
        """Start a call; ``sink`` gets its outcome."""
        if self.closed_because:
            self.check()
        if self._seen_here is not None:
            if inplace.lineage is not None:
                call.descend(inplace.lineage())
            self.core.awaiting.made(inplace.calls(), [call])
            self._hear_executor()
        if self._handoff.together and self._sinks:
            self._part()
        self._sinks[call.number] = sink
        if call.watched:
            self._watching[call.number] = sink
        company, now = self._company, call.submitted
        try:
            if (company.calls or self._waiting.count or now < company.streams_until) and company.takes(call):
                if company.is_due(now):
                    self._stream_on(now)
                return
            if company.calls and not call.depends:
                self._submit_company()  # they were first
            spin = self.hub.spin if len(self._sinks) == 1 else None
            # To send the common call takes about as long as to wake its executor; others take longer.
            rings = spin is not None and spin.has_room and call.common and call.kind == "function"
            self.loop.post(Submit(call), self.core.to_wake(call.kind, call.target) if rings else None)
            if call.header is None:  # it waits for its placement, or for another call
                self.loop.hurry()
                if call.depends and len(self._sinks) >= CROWD_MIN:
                    self.loop.pass_by()
            elif spin is not None:
                spin.sit_out(dispatch.expected_ms(call) * 1000)
            if spin is not None:
                self._hand_off(call)
        except BaseException:
            self._give_up([call])
            raise
        self._look(now)

    def _hand_off(self, call: OwnedCall) -> None:
        """The only call is under way: those that work for it may be left this processor (`handoff`)."""
        handoff, now = self._handoff, now_ms()
        was_together = handoff.together
        if not dispatch.is_serial(call):
            self._part()
        elif handoff.note(call.number, call.submitted, now):
            self.hub.name_seat(seats.seat(processors.here(), now))
        elif was_together:
            self.hub.name_seat(seats.NONE)

    def _part(self) -> None:
        if self._handoff.together:
            self._handoff.part()
            self.hub.name_seat(seats.NONE)

    def _hear_executor(self) -> None:
        """Go on from what the function that uses this client has seen by its library."""
        assert self._seen_here is not None
        told: Told = self._seen_here()
        if not covers(self.core.floor, told.floor) or told.clock > self.core.clock.last:
            self.loop.post(told)

    def _stream_on(self, now: Millis) -> None:
        count = len(self._company.calls)
        self._submit_company()
        self._look(now)
        self._company.note_left(count, now_ms())

    def _remind(self, due: Millis) -> None:
        self._perform([SetTimer(dispatch.TIMER, due)])

    def _perform(self, effects: list[Any]) -> None:
        with self.loop.lock:
            self.loop.perform(effects)
        self.loop.settle()

    def submit_all(self, calls: list[OwnedCall], sinks: Sequence[Sink], left: int = 0) -> None:
        """Start calls that may go together (`SubmitAll`)."""
        self.check()
        self._interrupts.prepare()  # as in `begin`
        if self._seen_here is not None:
            if inplace.lineage is not None:  # they have nothing in common then
                for call, sink in zip(calls, sinks, strict=True):
                    self.submit(call, sink)
                return
            self.core.awaiting.made(inplace.calls(), calls)
            self._hear_executor()
        self._part()
        self.release_company()
        try:
            for call, sink in zip(calls, sinks, strict=True):
                self._sinks[call.number] = sink
            self.loop.post(SubmitAll(calls, left))
        except BaseException:
            self._give_up(calls)
            raise
        if self.core.leases.placing:
            self.loop.hurry()
        self._look(now_ms())

    def release_company(self) -> None:
        """Let no call wait for others."""
        if self._company.calls:
            self._submit_company()

    def _submit_company(self) -> None:
        """Start the calls that wait for company. They have futures already, so no interrupt comes between;
        what another signal's handler raises does, and then those that the core has not heard of wait on."""
        if self.closed_because:
            return
        leaving: list[OwnedCall] = []
        guards = self._interrupts.guard()
        try:
            self.loop.post_all(self._company.leave(leaving))
        except BaseException:
            unheard = [call for call in leaving if call.number in self._sinks.keys() - self.core.calls.keys()]
            self._company.calls.extendleft(reversed(unheard))
            raise
        finally:
            if guards:
                self._interrupts.end()
        if self.core.leases.placing:
            self.loop.hurry()

    def _give_up(self, calls: list[OwnedCall]) -> None:
        """After an interrupt: nobody gets the futures of these calls, which the core may have heard of."""
        for call in calls:
            if call.number in self.core.calls:
                self.loop.post(CancelCall(call.number))
            else:
                self._sinks.pop(call.number, None)

    def poll(self) -> None:
        """Read what has come, for somebody who asks and does not wait. The background thread would do so
        only after a while, and when that one lets go of the interpreter."""
        if not self.closed_because and self._polling.is_due(now := now_ms()):
            had_calls = self.has_calls
            self._polling.look(now)
            if had_calls and not self._sinks:
                self._polling.renew()

    def _before_waiting(self) -> None:
        """Whoever waits, or looks for results, does not let calls wait for company."""
        if self._company.calls:
            self._submit_company()
        if self._waiting.count:
            self.loop.post(SendNow())
        if self.meanwhile is not None:
            self.meanwhile()

    def cancel(self, number: int) -> None:
        """Give a call up; its sink gets `CallCancelled` unless it has an outcome already."""
        if number in self._sinks and not self.closed_because:
            self.release_company()
            self.loop.post(CancelCall(number))

    def cancel_all(self, numbers: list[int]) -> None:
        """The same of several at once: who is interrupted may have waited for many thousands."""
        self.release_company()
        if not self.closed_because:
            self.loop.post(CancelAll(numbers))

    def keep_result(self, number: int, sink: Sink) -> bool:
        """Have a call end with its value in the store (`KeepResult`); False if it is too late for that."""
        if self.closed_because or self.loop.amid():
            return False
        with self.loop.lock:
            if in_time := self._sinks.get(number) is sink:
                self.loop.perform(self.core.handle(KeepResult(number), now_ms()))
        self.loop.hurry()  # others may wait for that key, and the notebook for nothing
        self.loop.settle()
        return in_time

    @property
    def has_calls(self) -> bool:
        """Whether there are calls without an outcome."""
        return bool(self._sinks)

    def unfinished(self) -> dict[int, Sink]:
        """The calls without an outcome, by number."""
        with self.loop.lock:
            return dict(self._sinks)

    def abandon(self, since: Millis) -> None:
        """A function that began then, and has made calls, was interrupted."""
        for sink in self.unfinished().values():
            sink.abandon(since)

    def wait(self, done: Callable[[], bool], timeout: float | None = None, of: Iterable[Sink] = ()) -> bool:
        """Wait for a condition that an outcome makes true; False after ``timeout`` seconds.

        ``of``: the calls in question. A function that waits for as long as it takes may run them itself.
        """
        timeout = to_wait(timeout)
        if self.closed_because:
            return done()
        now = self._handoff.waited_at = now_ms()
        deadline = None if timeout is None else now + timeout * 1000
        is_done = (
            self.loop.wait(done, deadline) if self.waits is None else self.waits.wait(done, deadline, of)
        )
        return is_done or self.loop.make_up(done, deadline)

    def turn_is_due(self) -> bool:
        """Whether an event loop should turn for the sake of others, after what was awaited had come at once.

        True about once in a millisecond.
        """
        now = now_ms()
        due = now > self._turned_at + TURN_MS
        if due:
            self._turned_at = now
        return due

    # ------------------------------------------------------------ effects

    def _resolve(self, effect: Resolve) -> None:
        sink = self._sinks.pop(effect.number, None)
        if sink is not None:
            then = sink.resolve(effect.result, now_ms())
            if then is not None:
                self.loop.afterwards.append(then)

    def _resolve_all(self, effect: ResolveAll) -> None:
        """As `_resolve`, without an effect, a call and a look at the clock for each."""
        sinks, now = self._sinks, now_ms()
        for result in effect.results:
            sink = sinks.pop(result.number, None)
            if sink is not None and (then := sink.resolve(result, now)) is not None:
                self.loop.afterwards.append(then)

    def _observe(self, effect: Observed) -> None:
        sink = self._sinks.get(effect.number) or self._watching.get(effect.number)
        if sink is not None:
            sink.observe(effect.running)

    def _set_timer(self, effect: SetTimer) -> None:
        self.loop.set_timer(effect)
        if effect.key == dispatch.TIMER:  # it is for what a notebook that computes is not to hold up
            try:
                self._set_alarm(effect.due)
            except RuntimeError:  # no thread: then the loop's timer has to do, a little later
                return
            except (OSError, ImportError) as error:  # and so without a descriptor
                if not descriptors.is_shortage(error):
                    raise

    def _set_alarm(self, due: Millis) -> None:
        if self._alarm is None:
            from cloudburst_runtime.shell.alarm import Alarm  # not everybody sends that much

            self._alarm = Alarm(self._ring)
        self._alarm.set(due)

    def _ring(self) -> None:
        """Calls have waited for company long enough, and nobody reads."""
        self.loop.fire_due()
        self.release_company()

    def _stay_connected(self, effect: Dispatched) -> None:
        for peer in dict.fromkeys(effect.schedule):
            self.hub.connect(peer)

    def _warn(self, effect: Stuck) -> None:
        """Tell who sits at a notebook; a function has nobody to read it."""
        if not inplace.home:
            text = words(effect.standstill, self.core.config.executors_max)
            self.loop.afterwards.append(lambda: warnings.warn_explicit(text, RuntimeWarning, "cloudburst", 1))

    # ------------------------------------------------------------ the end

    def check(self) -> None:
        """Raise if this client can do nothing any more."""
        if self.closed_because:
            raise RuntimeUnavailable(self.closed_because)

    def _disown(self) -> None:
        """In a forked child: the connections are the parent's."""
        self.forked = True
        self.loop.disown()
        self.arena.disown()
        self.hub.disown()
        self.closed_because = self.closed_because or (
            f"this process was forked from the one that is connected to {self.address}: "
            "start a runtime with cb.up(), or connect with cb.connect(address)"
        )

    @contextlib.contextmanager
    def in_one_piece(self) -> Iterator[None]:
        """Let no interrupt cut what is done here, which ends with `close`: nobody could do the rest. One that
        comes is raised afterwards."""
        guards = self._interrupts.guard()
        try:
            yield
        finally:
            self._interrupts.release()
            if guards:
                self._interrupts.end()

    def close(self, because: str) -> None:
        """Disconnect; to be done `in_one_piece`.

        Calls without an outcome fail with `RuntimeUnavailable`; later ones say why.
        """
        if self.closed_because:
            return
        if self.loop.posted:
            self.loop.catch_up()
        self.closed_because = because
        self.loop.close()
        if self._alarm is not None:
            self._alarm.close()
        self.arena.close()
        self._for_calls.close()
        self._clock.close()
        failure = Failure("RuntimeUnavailable", because)
        for number, sink in list(self._sinks.items()):
            then = sink.resolve(Result(number, 0, None, [], failure), now_ms())
            if then is not None and threading.current_thread().is_alive():
                then()
        self._sinks.clear()

    def leave_memory(self) -> None:
        """Keep of the runtime's shared memory only what is in use here; after `close`, and after its end."""
        if isinstance(self.where, str):
            holding.HOLDING.leave(self.where)


def _counted(carry: Callable[[Any], None]) -> Callable[[Any], None]:
    """The same for a function's client: its executor is to look what has come with the answer."""

    def counting(effect: Any) -> None:
        inplace.answers += 1
        carry(effect)

    return counting


def _forget_after_fork() -> None:
    for shell in _SHELLS:
        shell._disown()


_SHELLS: weakref.WeakSet[ClientShell] = weakref.WeakSet()
os.register_at_fork(after_in_child=_forget_after_fork)


def _traced(shell: ClientShell) -> ClientTrace:
    from cloudburst_runtime.shell.tracing import ClientTrace

    return ClientTrace(shell)
