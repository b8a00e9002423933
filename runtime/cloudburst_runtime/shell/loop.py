"""The loop that every process runs: wait, read, let the core decide, carry out what it says.

Law: *whoever waits, reads.* A thread that waits for something (``future.get()``, an executor between two
calls) polls the sockets itself: a hop through a reader thread costs half a round trip more. While no
thread waits, and user code runs, a background thread reads instead, so that a busy process still answers.

Two locks: the *role* is held by the one thread that polls; the *lock* guards core and hub and is held only
while an event is handled, never while waiting. The `background` thread takes the role when the foreground
has been away for a while, and gives it back as soon as a foreground thread waits, or has glanced in vain
`REFUSED_MAX` times.

An interrupt (SIGINT) must not cut a core's transition in two: `interrupts` has it wait until that is over.

Python runs finalizers and signal handlers between any two bytecodes, also amid a transition, and they may use
the runtime. What they post there is handled at its end, or else before the next operation of the store, and
they cannot wait. A wait amid a wait of the same thread reads on.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Iterable
from math import inf
from operator import call
from typing import Any

from cloudburst_runtime.effects import Core, Send, SetTimer, Timer
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.shell.background import Background, Bell
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.coalescing import coalesced
from cloudburst_runtime.shell.holding import HOLDING, RETURNING
from cloudburst_runtime.shell.interrupts import Interrupts
from cloudburst_runtime.shell.shortage import SHORTAGE
from cloudburst_runtime.shell.timers import Timers
from cloudburst_runtime.shell.transport import Hub
from cloudburst_runtime.wire import UNENCODABLE

REPORT_MS = 100.0
"""How often the background thread reports of user code that still runs."""

STOOD_MS_MIN, MADE_UP_MS_MAX = 10.0, 500.0
"""A wait that ends so late has been held up; so much of that is made up for."""

DOZES_MS = 0.1
"""A peer that has answered no longer ago is up at once: rung before a message is made, it would find nothing,
and be asleep again when that comes."""

AMID = (
    "a finalizer or signal handler that runs while this process is busy with a message cannot wait for the "
    "runtime: it may begin calls, put keys and delete them"
)

REFUSED_MAX = 8
"""After so many glances that found the background thread reading, it leaves that to whoever glances."""


class _Waiter:
    """A foreground thread that waits for the role, or for its condition."""

    __slots__ = ("bell", "done")

    def __init__(self, done: Callable[[], bool]) -> None:
        self.done = done
        self.bell = Bell()


class Loop:
    """Drives one core over one hub.

    Parameters
    ----------
    core
        What decides.
    hub
        What sends and receives.
    carry
        How to carry out the effects that are this process's own, by type.
    on_away
        Called by the background thread, with the lock held, about every 100 ms while the foreground is in
        user code: what an executor reports of a long call.
    interrupts
        Given in a process whose user may press ^C.
    together
        Takes all events that are there at once, in place of the core: what is to be done for them goes
        together too.
    coalesces
        Whether answers are `coalesced` where there is no ``together``: in processes that have a store.
    """

    def __init__(
        self,
        core: Core,
        hub: Hub,
        carry: dict[type, Callable[[Any], None]],
        on_away: Callable[[], list[Any]] | None = None,
        interrupts: Interrupts | None = None,
        together: Callable[[list[Any], float], list[Any]] | None = None,
        coalesces: bool = False,
    ) -> None:
        self.core = core
        self._together = together
        self._coalesces = coalesces
        self.hub = hub
        lock: Any = threading.RLock()
        self.lock = lock
        self.amid: Callable[[], bool] = lock._is_owned
        """Whether this thread is in a section that has the lock: in a transition, if this is user code."""
        self.posted: deque[Any] = deque()
        """By user code amid a transition: who goes past the core is to `catch_up` first."""
        self._reader = 0  # the thread that has the role, a moment after it took it
        self.on_away = on_away
        self.closed = False
        self.afterwards: deque[Callable[[], None]] = deque()
        """Users' callbacks: appended to with the lock held, called by a thread of `background`."""
        self._carry: dict[type, Callable[[Any], None]] = {SetTimer: self.set_timer, **carry}
        self._timers = Timers()
        self._role = threading.RLock()  # user code may come between taking it and the note of that, and wait
        self._waiters: list[_Waiter] = []
        self.read_at = 0.0  # when the sockets were last looked at
        self._polling = False
        self._in_hand = 0  # events that were read together with the one that is handled, and follow it
        self._refused = 0
        self._reads = False
        self._unwanted = False
        self._background = Background(self.afterwards)
        hub.on_backlog = self._background.hurry
        self.interrupts = interrupts
        self.watched = 0
        """How many event loops sleep until the hub's descriptor is readable: then no message may come another
        way."""
        self.before_waiting: Callable[[], None] | None = None
        """Called, without the lock, by a thread that is about to wait or to look."""
        self.with_precedence: Callable[..., None] = call
        """Calls a function with its arguments, for a thread that works beside user code (`precedence`)."""
        RETURNING.loops.add(self)

    def start(self) -> None:
        """Bring the core to life."""
        with self.lock:
            self.perform(self.core.start(now_ms()))

    # ------------------------------------------------------------ events in, effects out

    def post(self, event: Any, leads_to: PeerName | None = None) -> None:
        """Let the core take an event, from any thread, and carry out what it says.

        ``leads_to``: a peer that will have a message of it, and wakes up meanwhile.
        """
        if self.amid():
            self.posted.append(event)
            self.hub.wake()
            return
        with self.lock:
            now = now_ms()
            if leads_to is not None:
                self.hub.announce(leads_to)
            try:
                self.perform(self.core.handle(event, now))
                if self.posted:
                    self._catch_up()
            except MemoryError as error:
                SHORTAGE.exit_if_cause_of(error)
                raise
        self.settle()

    def post_all(self, events: Iterable[Any]) -> None:
        """Post several events; what one leads to is done before the core hears of the next.

        What other threads post comes before or after all of them, also if they are only made meanwhile.
        """
        if self.amid():
            for event in events:
                self.post(event)
            return
        with self.lock:
            try:
                for event in events:
                    self.perform(self.core.handle(event, now_ms()))
                if self.posted:
                    self._catch_up()
            except MemoryError as error:
                SHORTAGE.exit_if_cause_of(error)
                raise
        self.settle()

    def known(self, look: Callable[[], Any], peer: PeerName) -> Any:
        """What ``look`` finds in the core, if all that has come from a peer is handled; else None."""
        with self.lock:
            found = look()
            if found is not None and (self.hub.has_news(peer) or self._has_due()):
                found = None
            self._background.visits += 1  # who asks again and again reads what comes
        self.settle()
        return found

    def has_unread(self) -> bool:
        """Whether something has come that a core which takes events one by one has yet to hear of.

        What a wait has found may be old: until its thread had the interpreter again, more may have come.
        """
        return self._in_hand > 0 or self.hub.has_any_news()

    def rings_ahead(self) -> bool:
        """Whether it pays to `announce` a message that is yet to be made: after a pause, and if the peer is
        not likely to wake on this processor."""
        spin = self.hub.spin
        return spin is not None and spin.has_room and now_ms() > self.read_at + DOZES_MS

    def announce(self, peer: PeerName) -> None:
        """Wake a peer that will have a message in a moment."""
        with self.lock:
            self.hub.announce(peer)
        self.settle()

    def settle(self) -> None:
        """After a transition: have callbacks called, and an interrupt raised that came meanwhile."""
        if self.afterwards:
            self._background.callers_bell.ring()
        if self.interrupts is not None and self.interrupts.pending:
            self.interrupts.settle()

    def catch_up(self) -> None:
        """Handle what was posted amid a section that has not seen to that; outside of any."""
        self.post_all(())

    def _catch_up(self) -> None:
        """Handle what was posted amid a transition; the lock is held."""
        while self.posted:
            self.perform(self.core.handle(self.posted.popleft(), now_ms()))

    def perform(self, effects: list[Any]) -> None:
        """Carry out effects, in order; the lock is held."""
        if len(effects) > 2:
            self._perform_many(effects)
            return
        for effect in effects:
            kind = type(effect)
            if kind is Send:
                try:
                    self.hub.send(effect.peer, effect.message)
                except UNENCODABLE as error:
                    self._turn_back(effect, error)
            else:
                self._carry[kind](effect)
                if self._polling:
                    self.hub.wake()

    def _perform_many(self, effects: list[Any]) -> None:
        """The same; messages in a row that go to one peer go in one piece."""
        hub, begun, acted = self.hub, False, False
        try:
            for effect in effects:
                if type(effect) is Send:
                    if not begun:
                        hub.begin_batch()
                        begun = True
                    try:
                        hub.send(effect.peer, effect.message)
                    except UNENCODABLE as error:
                        self._turn_back(effect, error)
                else:
                    if begun:
                        hub.end_batch()  # for this effect may end the process
                        begun = False
                    self._carry[type(effect)](effect)
                    acted = True
        finally:
            if begun:
                hub.end_batch()
            if acted and self._polling:  # it may be what the polling thread waits for
                hub.wake()

    def _turn_back(self, send: Send, error: Exception) -> None:
        """Have a request fail that cannot be sent; raise the error if it is none."""
        from cloudburst_runtime.shell.unsendable import refusals  # only a defect leads here

        if not (events := refusals(send, error)):
            raise error
        self.posted.extend(events)
        self.hub.wake()

    def set_timer(self, effect: SetTimer) -> None:
        """Set a timer; the lock is held."""
        self._timers.set(effect.key, effect.due)

    def fire_due(self) -> None:
        """Fire the timers that are due, from any thread."""
        if SHORTAGE.is_watched:
            SHORTAGE.check()
        with self.lock:
            try:
                if not self.closed:
                    self._fire_timers()
            except MemoryError as error:
                SHORTAGE.exit_if_cause_of(error)
                raise
        self.settle()

    def _fire_timers(self) -> None:
        now = now_ms()
        for key in self._timers.take(now):
            self.perform(self.core.handle(Timer(key), now))

    @property
    def due(self) -> float:
        """When the next timer is to be fired, on the monotonic clock; infinite if there is none."""
        return self._timers.earliest

    def _has_due(self) -> bool:
        """Whether a timer is to be fired, by whoever reads next."""
        return self._timers.earliest <= now_ms()

    def _timeout_ms(self, deadline: float | None) -> float | None:
        due = self._timers.earliest
        if deadline is not None and deadline < due:
            due = deadline
        return None if due == inf else max(0.0, due - now_ms())

    def _step(self, deadline: float | None, guard: Interrupts | None = None, eager: bool = False) -> None:
        """Wait once, at most until ``deadline``, and handle what came. The caller has the role.

        ``guard``: this is the main thread in a section that interrupts do not cut; the wait is open.
        ``eager``: nothing else is to be done meanwhile, so it may spin before it sleeps (`shell.spinning`).
        """
        if self.before_waiting is not None:
            self.before_waiting()
        self._polling = True  # before the time-out is computed, so that a timer set from now on wakes us
        try:
            if guard is not None:
                guard.open()
            ready = self.hub.catch() if eager and not self.watched else []
            if not ready:
                ready = self.hub.wait(self._timeout_ms(deadline), eager)
            if guard is not None:
                guard.opened = False
            if SHORTAGE.is_watched:
                SHORTAGE.check()
        except BaseException as error:
            if guard is not None:
                guard.opened = False
            self.hub.break_off()
            if self.closed and isinstance(error, (OSError, ValueError)):  # by a signal handler, amid the wait
                return
            raise
        finally:
            self._polling = False
        try:
            with self.lock:
                if self.closed:
                    return
                self.read_at = now_ms()
                if self._reads and (ready or self._has_due()):  # the background thread, with something to do
                    self.with_precedence(self._handle, ready, self.read_at)
                else:
                    self._handle(ready, self.read_at)
        except BaseException as error:  # of a handler that is not put off; a ring is not told again by itself
            SHORTAGE.exit_if_cause_of(error)
            self.hub.break_off()
            raise
        if self.afterwards:
            self._background.callers_bell.ring()

    def _handle(self, ready: list[tuple[int, int]], now: float) -> None:
        """Read what is ready, and handle that and the timers that are due; the lock is held."""
        events = self.hub.collect(ready)
        if self._together is not None:
            effects = self._together(events, now) if events else []
            if HOLDING.ended:
                HOLDING.settle()
            self.perform(effects)
        elif self._coalesces and len(events) > 1:
            for effects in coalesced(self.core, events, now_ms):
                if HOLDING.ended:
                    HOLDING.settle()
                self.perform(effects)
        else:
            several = len(events) > 1
            self._in_hand = len(events)
            for event in events:
                self._in_hand -= 1
                effects = self.core.handle(event, now)
                if HOLDING.ended:  # whom this tells of a new value is to find the old one's memory free
                    HOLDING.settle()
                self.perform(effects)
                if several:
                    now = now_ms()
        if self._timers.earliest <= now:
            self._fire_timers()
        if HOLDING.ended:
            HOLDING.settle()
        if self.posted:
            self._catch_up()

    # ------------------------------------------------------------ waiting in the foreground

    def wait(
        self,
        done: Callable[[], bool],
        deadline: float | None = None,
        eager: bool = True,
        chore: Callable[[], bool] | None = None,
    ) -> bool:
        """Wait until ``done()``, reading the sockets meanwhile.

        Parameters
        ----------
        done
            Tested after each batch of events.
        deadline
            On the monotonic clock, in milliseconds; None waits for ever.
        eager
            Whether it may spin before it sleeps (`shell.spinning`).
        chore
            May be called at the deadline, and is to be brief. True: it has done all that the deadline was
            for, and the wait goes on without one. To end it and wait anew would wake the background thread.

        Returns
        -------
        bool
            What ``done()`` says; False if the deadline passed.

        Raises
        ------
        RuntimeError
            Amid a transition of this very thread.
        """
        if done():
            return True
        if self.amid():
            raise RuntimeError(AMID)
        thread = threading.get_ident()
        if self._reader == thread:
            return self._read_on(done, deadline)
        guard, background = self._guard(), self._background
        try:
            while not self._role.acquire(False):
                if self._wait_for_role(done, deadline, guard):
                    return done()
            try:
                self._reader = thread
                background.visits += 1
                background.attended = True
                while not (finished := done()) and not self.closed:
                    self._step(deadline, guard, eager)
                    if self._waiters:
                        self._release_finished()
                    if deadline is not None and self.read_at >= deadline:
                        if (finished := done()) or chore is None or not chore():
                            break
                        deadline = None
                return finished
            finally:
                background.visits += 1
                background.attended = False
                if background.dormant:
                    background.bell.ring()
                self._reader = 0
                self._role.release()
                if self._waiters:
                    self._promote()
                if self.watched:
                    self._tell_watchers()
        finally:
            if guard is not None:
                guard.end()

    def make_up(self, done: Callable[[], bool], deadline: float | None) -> bool:
        """After a `wait` in vain that ended late, as this process stood still: as long again, within bounds.

        It has not looked since; and after ^Z or ``docker pause`` those who answer may have stood, too.
        """
        now = now_ms()
        late_ms = 0.0 if deadline is None else now - deadline
        return late_ms > STOOD_MS_MIN and self.wait(done, now + min(late_ms, MADE_UP_MS_MAX))

    def _guard(self) -> Interrupts | None:
        """Begin a section that interrupts do not cut; None if this thread is not interrupted."""
        interrupts = self.interrupts
        return interrupts if interrupts is not None and interrupts.guard() else None

    def _read_on(self, done: Callable[[], bool], deadline: float | None) -> bool:
        """Wait amid a wait of this thread, which has the role."""
        polling = self._polling
        self.hub.break_off()  # what the other wait has found may be what this one needs
        try:
            while not (finished := done()) and not self.closed:
                self._step(deadline)
                if deadline is not None and now_ms() >= deadline:
                    return done()
            return finished
        finally:
            self._polling = polling
            if not self.closed:
                self.hub.wake()  # the other wait goes on, and does not know what has been read here

    def glance(self, eager: bool = False) -> None:
        """Handle what is there, as one who will soon do so again: the background thread need not.

        It does not sleep; ``eager``, it may spin (`shell.spinning`).
        """
        if self.look(eager):
            self._refused = 0
            self._background.visits += 1
        else:
            self._refuse()

    def finds_nothing(self) -> bool:
        """Whether a `glance` would; then this counts as one. It takes an eighth of the time."""
        with self.lock:
            if self._reader or self.hub.may_have_news() or self._has_due():  # a reader may have taken a ring
                return False
            self.read_at = now_ms()
            self._background.visits += 1
        return True

    def pass_by(self) -> None:
        """Count as a visit of one who will glance in a moment: the background thread is to stay away."""
        self._background.visits += 1
        if self._reads:
            self._refuse()

    def look(self, eager: bool = False) -> bool:
        """Handle what is there, unless this thread is amid that; False if another one is about to."""
        thread = threading.get_ident()
        if self.amid() or self._reader == thread:
            return True
        guard = self._guard()
        try:
            if not self._role.acquire(False):
                return False
            try:
                self._reader = thread
                self._step(0.0, eager=eager)
                if self._waiters:
                    self._release_finished()
                return True
            finally:
                self._reader = 0
                self._role.release()
                if self._waiters:
                    self._promote()
                if self.watched:
                    self._tell_watchers()
        finally:
            if guard is not None:
                guard.end()

    def _refuse(self) -> None:
        """Another thread reads. Of two that are busy with the same, one would wait for the interpreter each
        time: so the background thread is sent away by a thread that has looked again and again."""
        self._refused += 1
        if self._refused >= REFUSED_MAX and self._reads:
            self._refused = 0
            self._unwanted = True
            self.hub.wake()

    def _wait_for_role(
        self, done: Callable[[], bool], deadline: float | None, guard: Interrupts | None
    ) -> bool:
        """Wait until the role may be had (False), or there is no more to wait for (True)."""
        waiter = _Waiter(done)
        self._waiters.append(waiter)
        try:
            if not self._reader:  # it was given up between the caller's try and now
                return False
            self.hub.wake()
            timeout = -1.0 if deadline is None else max(0.0, deadline - now_ms()) / 1000
            try:
                if guard is not None:
                    guard.open()
                waiter.bell.wait(timeout)  # which may go by the wall clock, and end when that is set
            finally:
                if guard is not None:
                    guard.opened = False
            return done() or self.closed or (deadline is not None and now_ms() >= deadline)
        finally:
            self._waiters.remove(waiter)
            if self._waiters and not self._reader:
                self._promote()  # the turn may have come to a thread that no longer wants it

    def _release_finished(self) -> None:
        for waiter in list(self._waiters):
            if waiter.done():
                waiter.bell.ring()

    def _promote(self) -> None:
        """Give somebody the role: the last one, as others may be held up below it in the same thread."""
        for waiter in self._waiters[-1:]:
            waiter.bell.ring()

    def _tell_watchers(self) -> None:
        """This thread has looked in passing, or read an announcement: an event loop is to end the look."""
        if self.hub.looks:
            self.hub.wake()

    # ------------------------------------------------------------ the background thread

    def start_background(self, name: str) -> None:
        """Start the thread that reads while no foreground thread does."""
        self._background.start(name, self._stand_in)

    def nudge(self) -> None:
        """Have the background thread read at once: somebody waits for a callback, not in `wait`."""
        self._background.nudge()

    def hurry(self) -> None:
        """Have it read soon, should nobody wait: there is work that goes on only then."""
        self._background.hurry()

    def _stand_in(self) -> None:
        """Take the role for as long as the foreground is away."""
        if not self._role.acquire(False):
            return
        try:
            self._reads = True
            self._reader = threading.get_ident()
            self._read_in_background()
        finally:
            self._reads = self._unwanted = False
            self._reader = 0
            self._role.release()
            self._promote()
            if self.watched:
                self._tell_watchers()

    def _read_in_background(self) -> None:
        report_at = now_ms()
        while not (self._waiters or self._unwanted or self._background.has_callbacks or self.closed):
            if self.on_away is None:
                self._step(None)
                continue
            if now_ms() >= report_at:
                with self.lock:
                    if effects := self.on_away():
                        self.with_precedence(self.perform, effects)
                report_at = now_ms() + REPORT_MS
            self._step(report_at)

    # ------------------------------------------------------------ the end

    def serve(self, between_events: Callable[[], None], eager: bool) -> None:
        """Handle events until this is closed, and call that after each batch of them: it wakes nobody."""
        self.wait(between_events, eager=eager)  # type: ignore[arg-type]  # None is not done

    def disown(self) -> None:
        """In a forked child: a thread that it does not have may have had the lock."""
        self.lock = threading.RLock()

    def close(self) -> None:
        """Stop reading; threads that wait return."""
        self.closed = True
        self.hub.wake()
        for waiter in list(self._waiters):
            waiter.bell.ring()
        self._background.stop(self._close_hub)

    def _close_hub(self) -> None:
        with self._role, self.lock:
            self.hub.close()
