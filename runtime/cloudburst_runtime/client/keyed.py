"""Calls whose futures were asked for their keys while they were under way.

Law: such a call ends when the store has its value under that key, so whoever has the result finds the write,
and so do the calls that were given it. A write that fails is the call's failure, as with an output key.

Only a future knows its key. So a call that nobody asks costs no write, and goes all the short ways.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from cloudburst_runtime.anna.results import result_key
from cloudburst_runtime.client.calls import OwnedCall, failed
from cloudburst_runtime.client.requests import Requests
from cloudburst_runtime.ids import HybridClock, Millis, PeerName
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import Failure, Result

Effects = list[Any]


class Keyed:
    """Those among the calls of one client.

    Parameters
    ----------
    name, clock, requests
        Of the client's core.
    calls
        Its unfinished calls, by number.
    end
        Ends one with a result.

    Attributes
    ----------
    asked
        The numbers of those that have not come back; the core may have yet to hear of some.
    """

    def __init__(
        self,
        name: PeerName,
        clock: HybridClock,
        requests: Requests,
        calls: dict[int, OwnedCall],
        end: Callable[[OwnedCall, Result, Millis], Effects],
    ) -> None:
        self.asked: set[int] = set()
        self._name = name
        self._clock = clock
        self._requests = requests
        self._calls = calls
        self._end = end
        self._writing = 0

    def are_over(self) -> bool:
        """Whether each has its value in the store, or will have none."""
        return not (self.asked or self._writing)

    def came_back(self, result: Result) -> bool:
        """Take note of a call's result; whether it is to end by `put`."""
        is_asked = result.number in self.asked
        self.asked.discard(result.number)
        return is_asked and result.failure is None

    def put(self, call: OwnedCall, result: Result, now: Millis) -> Effects:
        """Write its value. Meanwhile it is as between two attempts: it needs no executor, and may be
        cancelled or time out."""
        assert result.value is not None
        call.header, call.windowed = None, False
        call.attempt += 1
        self._calls[call.number] = call
        self._writing += 1

        def written(failure: Failure | None, later: Millis) -> Effects:
            self._writing -= 1
            if call.number not in self._calls:
                return []
            return self._end(call, result if failure is None else failed(call, failure), later)

        lattice = LWW(self._clock.tick(now), self._name, result.value)
        return self._requests.write(result_key(self._name, call.number), lattice, written, now)
