"""The legs of a long call's trail, which come to its client from the executors on its way (`trails`).

Law: a result is not one until all legs that it names, and that these name, have come; they take other
connections than it does. So whoever has a result has all that its steps have printed, shown and witnessed.
"""

from __future__ import annotations

from cloudburst_runtime.messages import Result, Trail
from cloudburst_runtime.trails import legs_of, with_legs


class Legs:
    """Those of one attempt.

    Attributes
    ----------
    awaited
        The nodes whose legs the result needs, and have not come.
    result
        The attempt's result, while it waits for these.

    Examples
    --------
    >>> from cloudburst_runtime.trails import after_leg
    >>> legs = Legs()
    >>> legs.complete(Result(1, 0, None, [], trail=after_leg(7))), list(legs.awaited)
    (False, [7])
    >>> legs.take(7, {7: (0, b"")}).number
    1
    """

    def __init__(self) -> None:
        self.awaited: dict[int, None] = {}
        self.result: Result | None = None
        self._come: dict[int, Trail] = {}
        self._needed: dict[int, None] = {}

    def take(self, node: int, trail: Trail) -> Result | None:
        """A leg has come; returns the result, if that has waited for nothing else."""
        self._come[node] = trail
        if node not in self.awaited:  # yet; or at all, if its branch loses a race
            return None
        del self.awaited[node]
        self._await(trail)
        return None if self.awaited else self.result

    def complete(self, result: Result) -> bool:
        """Put the legs into a result's trail; False if it has to wait for some, or another one came first."""
        assert result.trail is not None
        if self.result is not None and self.result is not result:
            return False
        self._await(result.trail)
        if self.awaited:
            self.result = result
            return False
        result.trail, self.result = with_legs(result.trail, self._come), None
        return True

    def _await(self, trail: Trail) -> None:
        named = legs_of(trail)
        for node in named:  # it grows meanwhile
            if node in self._needed:
                continue
            self._needed[node] = None
            if node in self._come:
                named += legs_of(self._come[node])
            else:
                self.awaited[node] = None
