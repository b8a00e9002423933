"""Where user code runs: the working directory, environment and import path of whoever registered it.

Law: a call begins where its function was registered, wherever the one before it went. To go there takes
system calls, so it is done only if the process is elsewhere. (The first time that C code leaves amid a row or
a fused DAG, that is seen only at their end.)

A context that lacks something, as that of a client on another host does, means the executor's own.

What user code itself changes of the environment and the path is not looked for: libraries do that when they
are imported, which is once, and rely on it.
"""

from __future__ import annotations

import contextlib
import functools
import os
import posix
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from cloudburst_runtime.config import THREAD_VARIABLES
from cloudburst_runtime.messages import Context
from cloudburst_runtime.sources import import_path
from cloudburst_runtime.texts import is_text

CONTEXTS_MAX = 8
STEPS_MAX = CONTEXTS_MAX**2
OWN_ENVIRONMENT = dict(os.environ)
"""What the runtime was started with; the environments of clients are laid over it."""
UNTOLD_PATH = [entry for entry in import_path() if not is_text(entry)]
"""What the runtime was started with, and no client can send."""


class Whereabouts:
    """Those of this process. ``on_path`` is told which import path it was given before, when it gets another.

    Attributes
    ----------
    context
        Where it is; None: nobody knows.
    strayed
        Whether user code may have gone to another directory since the last `look_back`.
    hears
        Whether it is told when that happens; else each call may have strayed.
    """

    def __init__(self, on_path: Callable[[list[str]], None] = lambda before: None) -> None:
        self._on_path = on_path
        self._own_directory = _directory()
        self._own_path: list[str] | None = None
        """While it has a client's."""
        self._given_path = import_path()
        self.context: Context | None = None
        self.strayed = self.hears = False
        self._contexts: list[Context] = []
        self._directory = ""
        self._lent: dict[str, str] = {}
        """The variables that the last client to have some has given."""
        self._laid: dict[bytes, bytes] = {}
        """The whole environment as it was then."""
        self._steps: dict[tuple[int, int], _Step] = {}
        self._suspended: list[tuple[list[str], dict[str, str]] | None] = []
        """For each call that is put `aside`, its path and environment, once another's are laid over them."""

    def known(self, context: Context) -> Context:
        """Equal contexts as one object, so that a change of function is seldom a change of place."""
        for known in self._contexts:
            if known == context:
                return known
        self._contexts = [*self._contexts[-CONTEXTS_MAX:], context]
        return context

    def enter(self, context: Context) -> None:
        """Be where the function was registered: working directory, environment, import path."""
        if self._suspended and self._suspended[-1] is None:
            self._suspended[-1] = sys.path.copy(), os.environ.copy()
        self.context = None  # should it fail, the next call is not to take this place for that one
        if context.cwd:
            _go_to(context.cwd)
        else:
            with contextlib.suppress(OSError):  # it has been removed
                os.chdir(self._own_directory)
        self._take_path(context.sys_path)
        self._lay_over(context.environ)
        self._directory = _directory()
        self.context, self.strayed = context, False

    @contextlib.contextmanager
    def aside(self) -> Iterator[None]:
        """For another call amid the one that runs, which comes back to where it is."""
        context, directory = self.context, _directory()
        self.strayed = True
        self._suspended.append(None)
        try:
            yield
        finally:
            with contextlib.suppress(OSError):  # it has been removed
                if context is not None and self.context is not context:
                    self.enter(context)
                os.chdir(directory)
            if (own := self._suspended.pop()) is not None:
                sys.path[:], environ = own
                os.environ.update(environ)

    def _take_path(self, given: list[str]) -> None:
        own = sys.path.copy() if self._own_path is None else self._own_path
        sys.path[:], self._own_path = ([*given, *UNTOLD_PATH], own) if given else (own, None)
        before, self._given_path = self._given_path, import_path()
        if self._given_path != before:
            self._on_path(before)

    def _lay_over(self, environ: dict[str, str]) -> None:
        """Set a client's variables; those that only the one before had are as the runtime was started.

        Two functions of one notebook mostly differ in a few, which a library has set between their
        definitions. To set all would take longer than a call. So what was set past `os.environ`, by C code
        or `os.putenv`, stays.
        """
        step, zone = self._step_to(environ), os.environ.get("TZ")
        is_as_laid = bool(self._laid) and self._laid == _environment()
        for name in step.gone:
            if name in OWN_ENVIRONMENT:
                os.environ[name] = OWN_ENVIRONMENT[name]
            else:
                os.environ.pop(name, None)
        for name in step.differing if is_as_laid else step.names:
            os.environ[name] = environ[name]  # `update` asks all classes of mappings: their pages are copied
        self._lent, self._laid = environ, _environment().copy()
        if os.environ.get("TZ") != zone:
            time.tzset()

    def _step_to(self, environ: dict[str, str]) -> _Step:
        pair = id(self._lent), id(environ)
        if pair not in self._steps:
            if len(self._steps) >= STEPS_MAX:
                self._steps.clear()
            self._steps[pair] = _Step(self._lent, environ)
        return self._steps[pair]

    def hear_of_moves(self) -> None:
        """Have `os` say when user code goes to another directory: between the calls of a row, or of a DAG
        that is one task, nobody has to look.

        An audit hook would hear of it, too, and of each ``id()`` besides: ``copy.deepcopy`` would take two
        thirds longer than in the notebook.
        """
        for move in (os.chdir, os.fchdir):
            telling = _Telling(move, self)
            for module in (os, posix):  # pickles know it by the second
                setattr(module, move.__name__, telling)
            if move in os.supports_fd:
                os.supports_fd.add(telling)
        self.hears = True

    def look_back(self) -> None:
        """See whether user code went to another directory: the next call is not to begin there.

        That is a system call, and can wait until the result is sent, or the next call begins. Once somebody
        has gone unheard, as C code does, it is made after each call.
        """
        heard, self.strayed = self.strayed, False
        if self.context is not None and _directory() != self._directory:
            self.context = None
            self.hears &= heard


class _Step:
    """From one client's variables to another's. It keeps both, so that no others get their identities."""

    def __init__(self, before: dict[str, str], after: dict[str, str]) -> None:
        self.ends = before, after
        self.gone = [name for name in before if name not in after and name not in THREAD_VARIABLES]
        self.names = [name for name in after if name not in THREAD_VARIABLES]
        self.differing = [name for name in self.names if before.get(name) != after[name]]


class _Telling:
    """Stands for a function of `os` that moves. Like that, it becomes no method, and is pickled by name."""

    def __init__(self, move: Callable[..., None], whereabouts: Whereabouts) -> None:
        functools.update_wrapper(self, move)
        self._move = move
        self._whereabouts = whereabouts

    def __call__(self, *args: Any, **kwargs: Any) -> None:
        try:
            self._move(*args, **kwargs)
        except OSError as error:
            error.__traceback__ = None  # it ends at the user's line
            raise
        finally:
            self._whereabouts.strayed = True

    def __reduce__(self) -> str:
        return self._move.__name__


def _environment() -> dict[bytes, bytes]:
    """What `os.environ` has, without decoding it; nothing if somebody has replaced that."""
    return getattr(os.environ, "_data", {})


def _go_to(cwd: str) -> None:
    try:
        os.chdir(cwd)
    except PermissionError:
        if _directory() != cwd:  # one may be begun where one may not go, as by `sudo -u`
            raise PermissionError(f"the notebook's directory {cwd!r} is closed to this executor") from None
    except OSError as error:
        advice = "define the function again where it is to run"
        raise FileNotFoundError(f"the notebook's directory {cwd!r} is gone: {error}; {advice}") from None


def _directory() -> str:
    """Where this process is; empty if that directory was removed."""
    try:
        return os.getcwd()
    except OSError:
        return ""
