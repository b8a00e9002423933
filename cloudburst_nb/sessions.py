"""Sessions of a notebook: at which consistency level its reads, writes and calls are made.

Law: a session is in force in the thread (or the asyncio task) that has entered it, for one client: the
innermost of that client, whatever sessions of other clients were entered meanwhile. It begins with what those
of the same client around it have seen, and they see what is done in it.
"""

from __future__ import annotations

import warnings
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, NamedTuple

from cloudburst_nb.blaming import frames_of_ours
from cloudburst_nb.enums import Consistency
from cloudburst_nb.errors import ConsistencyError, RuntimeUnavailable
from cloudburst_runtime import inplace
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.shell.interrupts import put_off

if TYPE_CHECKING:
    from cloudburst_nb.connection import Connection


class OutsideOfLevel(UserWarning):
    """A function uses the store by a client, which does not have the consistency level of its call."""


class Entered(NamedTuple):
    """A session that is in force somewhere, what it has seen there, and what was in force before."""

    session: Session
    seen: ClientSession
    before: Entered | None


ENTERED: ContextVar[Entered | None] = ContextVar("cloudburst_session", default=None)
"""What was entered last; None, the common case, outside of all."""


class Session:
    """A level, and what has been seen at it. Made by `Client.session`; used with ``with``.

    It may be entered again, also in several threads at once, and then goes on from what it had seen. Within
    another one, of whichever level, it goes on from what that has seen as well, and that one from what was
    read, written and called within. A thread is in no session but those that it enters, an asyncio task
    in those in which it was made, a future's callback in those in which it was added. At ``"atomic"``,
    whoever enters it while nobody is inside begins a new block, which reads anew; so does such a callback.

    Attributes
    ----------
    level : str
        The consistency level.

    Examples
    --------
    >>> session = cb.session("dsc")
    >>> with session:
    ...     cb.put("note", "first")
    >>> with session:
    ...     cb.put("note", "second")
    ...     cb.get("note", siblings=True)
    ['second']
    >>> with session, cb.session("sk"):
    ...     cb.put("note", "third")
    ...     cb.get("note", siblings=True)
    ['third']
    """

    def __init__(self, client: Connection, level: str) -> None:
        self.level = level
        self._client = client
        self._seen = ClientSession(level)
        self._inside = 0  # how often it was entered and not left; counted where a block begins with it

    def __enter__(self) -> Session:
        if self._client.closed:  # else what follows would be at no level, by way of the next client
            raise RuntimeUnavailable(
                f"this session has ended with its client: begin another, with cb.session({self.level!r})"
            )
        if self._seen.block is not None:
            with self._client._shell.loop.lock:
                self._begin_block()
                self._inside += 1
        around = current(self._client)
        seen = self._seen if around is None else self._seen.within(around)
        ENTERED.set(Entered(self, seen, ENTERED.get()))
        return self

    def _begin_block(self) -> None:
        """Unless somebody is inside; the loop's lock is held."""
        if not self._inside and self._seen.block is not None:
            self._client._shell.core.begin_block(self._seen.block)

    def __exit__(self, *exc: object) -> None:
        with put_off():  # or the cells that follow would be in this session
            left = _without(ENTERED.get(), self)
            if self._seen.block is not None:
                with self._client._shell.loop.lock:
                    self._inside -= 1
            ENTERED.set(left)

    def __repr__(self) -> str:
        return f"<cloudburst session at {self.level}>"


def _without(entered: Entered | None, session: Session) -> Entered | None:
    """What is in force once a session is left.

    That is mostly the innermost one, but a generator may have entered it and be closed within others.
    """
    if entered is None:
        raise RuntimeError(f"{session!r} is not in force in this thread or task")
    if entered.session is session:
        return entered.before
    return entered._replace(before=_without(entered.before, session))


def resume() -> None:
    """What was put off with its context begins. Of blocks that have ended since, it is in new ones; but it
    does not count as inside, or the next block would go on from what this has read."""
    entered = ENTERED.get()
    while entered is not None:
        if entered.session._seen.block is not None:
            with entered.session._client._shell.loop.lock:
                entered.session._begin_block()
        entered = entered.before


def current(client: Any) -> ClientSession | None:
    """What the session of ``client`` that is in force has seen; None if there is none."""
    entered = ENTERED.get()
    while entered is not None:
        if entered.session._client is client:
            return entered.seen
        entered = entered.before
    return None


def for_keys(client: Connection, writes: bool = False) -> ClientSession | None:
    """The same, for a read or a write. In a function, the level of its call is not that of a client.

    Raises
    ------
    ConsistencyError
        For a write outside of sessions by the thread of an ``"atomic"`` call: it would stay if that fails.

    Warns
    -----
    OutsideOfLevel
        For all else outside of sessions in a call above ``"lww"``.
    """
    if ENTERED.get() is not None and (session := current(client)) is not None:
        return session
    level, is_sure = ("lww", False) if inplace.level is None else inplace.level()
    if level != "lww" and client._shell in inplace.clients:
        text = (
            f"this call is at {level!r}, but cb.get, cb.put and cb.delete are not: give the function a first "
            "parameter `cloudburst`, and use cloudburst.get and cloudburst.put; or, if that is meant, do it "
            "under `with cb.session('lww'):`"
        )
        if writes and is_sure and level == "atomic":
            raise ConsistencyError(text)
        warnings.warn(text, OutsideOfLevel, stacklevel=frames_of_ours())
    return None


def level_of(consistency: object, session: ClientSession | None) -> str:
    """The level of a call: the one that is asked for, or its session's."""
    if consistency is not None:
        return Consistency.parse(consistency).value
    return "lww" if session is None else session.level
