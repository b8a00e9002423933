"""What a client asks of the scheduler and the store, and waits for.

Law: a request that is given up leaves no answer behind. What it goes through is the core's business.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, Protocol

from cloudburst_runtime import inplace
from cloudburst_runtime.client.calls import (
    Answered,
    Ask,
    Forget,
    Store,
)
from cloudburst_runtime.client.core import ClientCore
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.errors import CallTimeout, ErrorKinds
from cloudburst_runtime.ids import NODE
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.wrap import detached
from cloudburst_runtime.messages import Failure
from cloudburst_runtime.seconds import to_wait
from cloudburst_runtime.shell.arena import Arena
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.interrupts import Interrupts
from cloudburst_runtime.shell.leaving import Leaving
from cloudburst_runtime.shell.loop import AMID, Loop
from cloudburst_runtime.shell.shortage import SHORTAGE, check_put
from cloudburst_runtime.wire import check_readable


class Client(Protocol):
    """What requests need of a `ClientShell`."""

    address: str
    closed_because: str
    core: ClientCore
    loop: Loop
    arena: Arena

    def check(self) -> None:
        """Raise if it can do nothing any more."""

    def release_company(self) -> None:
        """Let no call wait for others."""


class Requests:
    """Those of one client. ``hear_executor``: of a function's client, what precedes each store operation."""

    def __init__(
        self, client: Client, interrupts: Interrupts, hear_executor: Callable[[], None] | None
    ) -> None:
        self._client, self._core, self._loop, self._arena = client, client.core, client.loop, client.arena
        self._interrupts = interrupts
        self._hear_executor = hear_executor
        self._leaving = Leaving(client.loop, client.core.requests.store.own, client.arena)
        client.core.leases.are_unwatched = self._leaving.are_unwatched
        self._answers: dict[int, Any] = {}
        self._unheard: set[int] = set()
        """Requests whose answers nobody waits for."""
        self.looks = 0
        """How often somebody has looked for what others may do: read keys, or asked the runtime."""

    def ask(self, make: Callable[[int], Any], timeout: float | None = 60.0) -> Any:
        """Send the request that ``make(req)`` builds, wait for its answer.

        Raises
        ------
        CloudburstError
            What the runtime answered, as its own class.
        CallTimeout
            If there is no answer within ``timeout`` seconds.
        TypeError
            If the runtime could not read it: it would take this process for another's, and hang up.
        """
        timeout = to_wait(timeout)
        self._client.check()
        self.looks += 1
        self._client.release_company()  # a call is of the function as it was when the call was made
        req = self._core.next_req()
        message = make(req)
        check_readable(message)
        return self._await(req, Ask(message), timeout)

    def store(
        self,
        kind: str,
        *arguments: Any,
        timeout: float | None = 60.0,
        session: ClientSession | None = None,
    ) -> Any:
        """A store operation: ``read`` keys, ``write`` key and lattice, ``delete`` key."""
        timeout = to_wait(timeout)
        self._client.check()
        if self._hear_executor is not None:
            self._hear_executor()
            inplace.asks(kind, arguments[0])
        if self._loop.amid():
            return self._store_amid(kind, arguments, session)
        if self._loop.posted:
            self._loop.catch_up()
        self.looks += kind == "read"
        if kind == "read" and session is None:
            found = None
            if self._core.requests.store.holds(arguments[0]):
                found = self._loop.known(lambda: self._core.held(*arguments), NODE)
            if found is None:
                found = self._leaving.read(arguments[0])
            if found is not None:
                return found
        if kind != "write":
            return self._operate(kind, arguments, session, timeout)
        guards = self._interrupts.guard()  # what was left in vain is put, and what was left is known
        try:
            return self._write(*arguments, timeout=timeout, session=session)
        finally:
            if guards:
                self._interrupts.end()

    def _write(
        self,
        key: str,
        lattice: AnyLattice,
        *waits: bool,
        timeout: float | None,
        session: ClientSession | None,
    ) -> None:
        store = self._core.requests.store
        moved = self._arena.moved(lattice, lambda: self._loop.announce(store.store_of(key)))
        if SHORTAGE.is_watched:
            check_put(moved)
        known = partial(self._core.requests.sights.of, key)
        if session is None and not any(waits) and self._leaving.write(key, moved, known):
            return
        self._operate("write", (key, moved, *waits), session, timeout)

    def _operate(
        self, kind: str, arguments: tuple[Any, ...], session: ClientSession | None, timeout: float | None
    ) -> Any:
        """Ask the store, and wait. After a pause it wakes up while the core words the request."""
        keys = arguments[0] if kind == "read" else [arguments[0]]
        if keys and self._loop.rings_ahead():
            self._loop.announce(self._core.requests.store.store_of(keys[0]))
        op = self._core.next_req()
        return self._await(op, Store(op, kind, arguments, session), timeout)

    def _store_amid(self, kind: str, arguments: tuple[Any, ...], session: ClientSession | None) -> None:
        """A finalizer writes or deletes amid a transition (see `loop`): that is sent, and not waited for."""
        if kind == "read":
            raise RuntimeError(AMID)
        if kind == "write":
            arguments = (arguments[0], detached(arguments[1]), *arguments[2:])
        op = self._core.next_req()
        self._unheard.add(op)
        self._loop.post(Store(op, kind, arguments, session))

    def _await(self, req: int, event: Any, timeout: float | None) -> Any:
        answers = self._answers
        try:
            self._loop.post(event)
            deadline = None if timeout is None else now_ms() + timeout * 1000
            done = partial(answers.__contains__, req)
            if not (self._loop.wait(done, deadline) or self._loop.make_up(done, deadline)):
                self._client.check()
                raise CallTimeout(
                    f"the runtime at {self._client.address} gave no answer within {timeout:g} s"
                )
        except BaseException:
            try:
                if not self._client.closed_because:
                    self._loop.post(Forget(req))
            finally:  # until then there may be an answer
                answers.pop(req, None)
            raise
        answer = answers.pop(req)
        if isinstance(answer, Failure):
            raise ErrorKinds.revive(answer.kind, answer.message)
        return answer

    def answer(self, effect: Answered) -> None:
        """Keep an answer for who waits."""
        if effect.req in self._unheard:
            self._unheard.remove(effect.req)
        else:
            self._answers[effect.req] = effect.answer
