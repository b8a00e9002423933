"""A function that waits for its calls says so to the scheduler, which keeps executors for them.

Law: this is a hint (`scheduler.nesting`), and is not acknowledged. Nothing is said of a function that only
makes calls, and of one that waits again and again no more than twice in a second for each thing it calls.
"""

from __future__ import annotations

from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.effects import Send
from cloudburst_runtime.ids import NODE, Millis
from cloudburst_runtime.messages import Awaits

AGAIN_MS = 500.0


class Awaiting:
    """That of the client of an executor's functions.

    Examples
    --------
    >>> awaiting = Awaiting()
    >>> for now in (1.0, 2.0, 900.0):
    ...     awaiting.made("outer", [OwnedCall(1, "function", "inner", {})])
    ...     [send.message.target for send in awaiting.waits("outer", now)]
    ['inner']
    []
    ['inner']
    """

    def __init__(self) -> None:
        self._caller = ""
        self._made: dict[tuple[str, str, str | None], None] = {}
        self._told: set[tuple[str | None, ...]] = set()
        self._again_at: Millis = 0.0

    def made(self, caller: str, calls: list[OwnedCall]) -> None:
        """This function makes calls."""
        if caller != self._caller:
            self._caller, self._made = caller, {}
        for call in calls:
            call.caller = caller
            self._made[call.kind, call.target, call.continuation] = None

    def waits(self, caller: str, now: Millis) -> list[Send]:
        """This function begins to wait; from any of its threads."""
        made, self._made = [*self._made], {}
        if not caller or caller != self._caller:
            return []
        if now >= self._again_at:
            self._told, self._again_at = set(), now + AGAIN_MS
        if len(made) == 1 and (caller, *made[0]) in self._told:  # as with one call after the other
            return []
        untold = [(caller, *each) for each in made if (caller, *each) not in self._told]
        self._told.update(untold)
        return [Send(NODE, Awaits(*each)) for each in untold]
