"""Asks the scheduler for leases, and sees to what has waited for its answers.

Law: calls run what was there when they were made. So whatever changes a function or a DAG is held back until
the calls that it concerns have their leases, or have been refused.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator
from typing import Any

from cloudburst_runtime.client.calls import Held, LeaseKey, OwnedCall
from cloudburst_runtime.client.colocating import Colocating
from cloudburst_runtime.client.fusing import Fusing
from cloudburst_runtime.client.leases import Leases
from cloudburst_runtime.client.requests import Requests
from cloudburst_runtime.config import Config
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.messages import DefineDag, DeleteDag, Failed, Failure, Placed, Register

Effects = list[Any]


class Placing:
    """That of one client.

    Parameters
    ----------
    calls
        The numbers of its unfinished calls.
    ask
        Sends a request.
    leased, refused
        Send calls that have got their lease; end one that gets none.
    """

    def __init__(
        self,
        config: Config,
        calls: Container[int],
        leases: Leases,
        requests: Requests,
        ask: Callable[[Any, Millis], Effects],
        leased: Callable[[list[OwnedCall], Held, Millis], Effects],
        refused: Callable[[OwnedCall, Failure, Millis], Effects],
    ) -> None:
        self._config = config
        self._calls = calls
        self._leases = leases
        self._requests = requests
        self._ask = ask
        self._leased = leased
        self._refused = refused
        self._changes: list[Register | DefineDag | DeleteDag] = []

    def wait(self, key: LeaseKey, call: OwnedCall, now: Millis) -> Effects:
        """A call needs a lease that is not held."""
        return self._ask_for(key, now) if self._leases.wait(key, call) else []

    def _ask_for(self, key: LeaseKey, now: Millis) -> Effects:
        return self._ask(self._leases.place(key, self._requests.next_req()), now)

    def on_placed(self, message: Placed, now: Millis) -> Effects:
        """Hold the lease; ask again if a revocation has overtaken it."""
        leases = self._leases
        self._requests.take(message.req)
        key = leases.place_reqs.pop(message.req, None)
        if key is None:
            return []
        held = leases.accept(key, message.lease)
        if held is None:
            return self._ask_for(key, now)
        held.fusing = Fusing.of(held, self._config, leases.streaks)
        held.colocating = Colocating.of(held, self._config, leases.streaks)
        return self._leased([*self._waiting(key)], held, now) + self._make_changes(now)

    def on_refused(self, message: Failed, now: Millis) -> Effects:
        """One of `Leases.place_reqs` has failed, and so do its calls."""
        self._requests.take(message.req)
        calls = self._waiting(self._leases.place_reqs.pop(message.req))
        effects = [effect for call in calls for effect in self._refused(call, message.failure, now)]
        return effects + self._make_changes(now)

    def _waiting(self, key: LeaseKey) -> Iterator[OwnedCall]:
        """One by one: what becomes of a call may end later ones."""
        return (call for call in self._leases.placing.pop(key, {}).values() if call.number in self._calls)

    def on_ask(self, message: Any, now: Millis) -> Effects:
        """Send any request, unless it is a change that has to wait."""
        if type(message) in (Register, DefineDag, DeleteDag) and self._leases.are_awaited(message):
            self._changes.append(message)
            return []
        return self._ask(message, now)

    def forget(self, req: int) -> None:
        """Nobody waits for this request any more: if it is held back, it is never sent."""
        self._changes = [change for change in self._changes if change.req != req]

    def lose_node(self, now: Millis) -> Effects:
        """No lease will come."""
        self._leases.lose_node()
        return self._make_changes(now)

    def _make_changes(self, now: Millis) -> Effects:
        changes, self._changes = self._changes, []
        return [effect for message in changes for effect in self.on_ask(message, now)]
