"""The wait of a function that may run its calls itself, between its client's loop and its executor's.

Law: which calls, and when, is for `client.inlining` and `executor.inlining`. Nobody tells a function that one
has become ready: it looks again, ever more seldom, and only while its client allows it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from cloudburst_runtime import inplace
from cloudburst_runtime.client.core import ClientCore
from cloudburst_runtime.client.inlining import LOOK_MS_MAX, LOOK_MS_MIN, Missed, Wanted, tasks_of
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.interrupts import Interrupts
from cloudburst_runtime.shell.loop import Loop

if TYPE_CHECKING:
    from cloudburst_runtime.shell.client import Sink

UNTOLD_MS = 20.0
"""A shorter wait is not noted on the board: that would show in the time of a short call."""


class Waits:
    """Those by one client of an executor's functions.

    Parameters
    ----------
    core, loop, interrupts
        The client's.
    sinks
        Its calls without an outcome, by number.
    perform
        Carries out effects.
    """

    def __init__(
        self,
        core: ClientCore,
        loop: Loop,
        interrupts: Interrupts,
        sinks: Mapping[int, Sink],
        perform: Callable[[list[Any]], None],
    ) -> None:
        self._core = core
        self._loop = loop
        self._interrupts = interrupts
        self._sinks = sinks
        self._perform = perform

    def wait(self, done: Callable[[], bool], deadline: Millis | None, of: Iterable[Sink]) -> bool:
        """As `Loop.wait`, for what the ends of these calls make true."""
        core, now = self._core, now_ms()
        if sends := core.awaiting.waits(inplace.calls(), now):
            self._perform(sends)
        soon = now + UNTOLD_MS if deadline is None else min(now + UNTOLD_MS, deadline)
        if not core.permit.holds(now) and self._loop.wait(done, soon):
            return True
        try:
            inplace.waits(True)
            if deadline is not None or self._interrupts.is_within():  # as a signal's handler may be
                return self._loop.wait(done, deadline)
            return self._wait_or_run(done, Wanted(core.calls, self._numbers(of)))
        finally:
            inplace.waits(False)

    def _numbers(self, of: Iterable[Sink]) -> Iterator[int]:
        """The numbers of those that are this client's, and unfinished.

        A list is sorted, for a queue gives up its first task at once and has to search for others. Not so the
        dict of ``as_completed``, which waits anew after each call.
        """
        numbers = (sink._number for sink in of if self._sinks.get(sink._number) is sink)
        yield from sorted(numbers) if isinstance(of, list) else numbers

    def _wait_or_run(self, done: Callable[[], bool], wanted: Wanted) -> bool:
        core, loop, pause_ms = self._core, self._loop, LOOK_MS_MIN
        while not (done() or loop.closed):
            if not core.permit.holds(now_ms()):
                loop.wait(lambda: done() or core.permit.holds(now_ms()))
            elif inplace.can_suspend() and self._run_next(wanted):
                pause_ms = LOOK_MS_MIN
            else:
                loop.wait(done, now_ms() + pause_ms)
                pause_ms = min(2 * pause_ms, LOOK_MS_MAX)
        return done()

    def _run_next(self, wanted: Wanted) -> bool:
        """Run some that are ready here, or else have them come; whether some were."""
        loop, permit = self._loop, self._core.permit
        assert loop.before_waiting is not None
        loop.before_waiting()
        with loop.lock:
            calls = wanted.next()
        try:
            permit.suspend()
            has_run = inplace.inline(task for _, task in tasks_of(calls))
        finally:
            permit.resume()
        if has_run:
            permit.note_inlined(now_ms())
            loop.glance()
        else:
            loop.post(Missed(calls))
        return has_run
