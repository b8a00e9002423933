"""The wait of a function that may run its calls itself, between its client's loop and its executor's.

Law: which calls, and when, is for `client.inlining` and `executor.inlining`. Nobody tells a function that one
has become ready: it looks again, ever more seldom, and only while the pool is exhausted.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from cloudburst_runtime import inplace
from cloudburst_runtime.client.core import ClientCore
from cloudburst_runtime.client.inlining import LOOK_MS_MAX, LOOK_MS_MIN, Missed, Wanted, tasks_of
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.loop import Loop


def wait(core: ClientCore, loop: Loop, done: Callable[[], bool], numbers: Iterable[int]) -> bool:
    """Wait until ``done()``, which the ends of these calls make true, or the loop is closed."""
    wanted, pause_ms = Wanted(core.calls, numbers), LOOK_MS_MIN
    while not (done() or loop.closed):
        if not core.may_inline(now_ms()):
            loop.wait(lambda: done() or core.may_inline(now_ms()))
            continue
        if not inplace.can_inline():
            return loop.wait(done)
        with loop.lock:
            calls = wanted.next()
        if inplace.inline(task for _, task in tasks_of(calls)):
            core.note_inlined(now_ms())
            loop.glance()
            pause_ms = LOOK_MS_MIN
        else:
            loop.post(Missed(calls))
            loop.wait(done, now_ms() + pause_ms)
            pause_ms = min(2 * pause_ms, LOOK_MS_MAX)
    return done()
