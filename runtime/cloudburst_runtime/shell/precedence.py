"""User code waits while another thread of its executor handles what has come.

Law: only speed depends on it. The main thread waits between two bytecodes, for `WAIT_SECONDS_MAX` at most,
and holds nothing for that: whatever is raised there leaves no lock behind.

A thread lets go of the interpreter with each system call, and user code then keeps it: for a millisecond, or
until a sort or a parser written in C is done. To hand calls over to another executor takes some fifty of
them (the convoy effect: D. Beazley, Python's issue 7946, 2010).

The main thread is asked by a *pending call*. Unlike a signal, that cuts no system call short, and has no
handler that user code might replace.
"""

from __future__ import annotations

import ctypes
from _thread import LockType, allocate_lock  # now: user code may patch it later
from collections.abc import Callable
from typing import Any

from cloudburst_runtime.steady import monotonic

WAIT_SECONDS_MAX = 0.01
"""User code may hold what the other thread needs: a stream that it prints to, a module that it imports."""

_add_pending_call = ctypes.pythonapi["Py_AddPendingCall"]
_is_true = ctypes.pythonapi["PyObject_IsTrue"]
"""A function of C that calls a method, and passes on what that raises; a callback of ctypes would not."""


class Precedence:
    """That of a process. It is never freed, as the interpreter keeps no reference with a pending call.

    Parameters
    ----------
    running
        Stands for the run of user code that the main thread is in; None if it is in the runtime.
    """

    def __init__(self, running: Callable[[], object]) -> None:
        self._running = running
        self._gates: list[LockType] = []  # one for each thread that has precedence, shut until it is done
        self._asked_in: object = None  # the run that has a pending call: there is room for few of them
        ctypes.pythonapi.Py_IncRef(ctypes.py_object(self))

    def take(self, act: Callable[..., None], *args: Any) -> None:
        """Do something brief, in a thread other than the main one."""
        gate = allocate_lock()
        with gate:
            self._gates.append(gate)
            try:
                self._ask()
                act(*args)
            finally:
                self._gates.remove(gate)

    def _ask(self) -> None:
        run = self._running()
        if run is not None and run != self._asked_in:
            self._asked_in = run
            _add_pending_call(_is_true, ctypes.py_object(self))

    def __bool__(self) -> bool:
        """The pending call; False tells the interpreter that all went well."""
        self._asked_in = None
        if self._gates and self._running() is not None:
            until = monotonic() + WAIT_SECONDS_MAX
            for gate in self._gates.copy():
                gate.acquire(timeout=max(0.0, until - monotonic()))
        return False
