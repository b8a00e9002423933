"""User code waits while another thread of its executor handles what has come.

Law: only speed depends on it. The main thread waits for some milliseconds at most, and holds nothing for
that: whatever is raised there leaves no lock behind.

A thread lets go of the interpreter with each system call, and user code then keeps it: for a millisecond, or
until a sort or a parser written in C is done. To hand calls over to another executor takes some fifty of
them (the convoy effect: D. Beazley, Python's issue 7946, 2010).

The main thread waits in the handler of a signal that is only simulated, so no system call is cut short.
(``Py_AddPendingCall`` would need none, but in Python 3.11 it can hang a function that is profiled.)
"""

from __future__ import annotations

import signal
from _thread import LockType, allocate_lock, interrupt_main  # now: user code may patch them later
from collections.abc import Callable
from functools import partial
from itertools import repeat
from operator import methodcaller
from signal import getsignal, set_wakeup_fd
from typing import Any

SIGNAL = signal.SIGURG
"""One that is ignored where it has no handler."""

WAIT_SECONDS_MAX = 0.005
"""At one gate. User code may hold what the other thread needs: a stream that it prints to, for instance."""


class Precedence:
    """That of a process.

    Parameters
    ----------
    in_user_code
        Whether its main thread is.
    """

    def __init__(self, in_user_code: Callable[[], bool]) -> None:
        self._in_user_code = in_user_code
        self._gates: list[LockType] = []  # one for each thread that has precedence, shut until it is done
        self._handler: Any = object()
        self._wakeup_fd = -1

    def install(self, seconds: float = WAIT_SECONDS_MAX) -> None:
        """Set a handler that waits up to so long at each gate there is, and then does that once more.

        It is made of functions written in C: profilers, tracers and tracebacks are to show nothing of ours.
        """
        through = partial(map, methodcaller("acquire", timeout=seconds))
        rounds = map(all, map(through, map(list.copy, repeat(self._gates))))
        self._handler = partial(max, key=partial(next, rounds))  # a round for each of its two arguments
        signal.signal(SIGNAL, self._handler)
        signal.set_wakeup_fd = self._set_wakeup_fd

    def take(self, act: Callable[..., None], *args: Any) -> None:
        """Do something brief, in a thread other than the main one."""
        gate = allocate_lock()
        with gate:
            self._gates.append(gate)
            try:
                if self._in_user_code() and self._goes_unnoticed():
                    interrupt_main(SIGNAL)
                act(*args)
            finally:
                self._gates.remove(gate)

    def _goes_unnoticed(self) -> bool:
        """Not while user code has a handler of its own, or a descriptor that all signals are written to:
        that of an event loop which does not run would fill up."""
        return self._wakeup_fd < 0 and getsignal(SIGNAL) is self._handler

    def _set_wakeup_fd(self, fd: int, /, **options: bool) -> int:
        """In place of Python's function: no other thread can ask which one is set."""
        before = set_wakeup_fd(fd, **options)
        self._wakeup_fd = fd
        return before
