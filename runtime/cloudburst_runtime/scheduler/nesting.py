"""Which functions wait for calls of which, and so how deep calls nest below each.

Law: this file knows names, and no executors. The *height* of a function is how many executors a call of it
needs besides its own: 1 if what it calls makes no calls, and so on. That of a recursion cannot be known.

That a function waits is seen late, and only if tasks lie behind it. But it asks for a lease before its first
call. So above and below a function that was seen to wait, or that both is called and calls, all are taken to
wait for the calls that they make.
"""

from __future__ import annotations

from collections.abc import Iterable

PAIRS_MAX = 10_000
"""Of so many pairs of functions it is remembered that one calls the other."""


class Nesting:
    """That of one runtime.

    Attributes
    ----------
    callers
        The functions that were seen to wait for calls.

    Examples
    --------
    >>> nesting = Nesting()
    >>> nesting.note("middle", ["leaf"], waits=False)
    >>> nesting.heights
    {}
    >>> nesting.note("root", ["middle"], waits=False)
    >>> nesting.heights, sorted(nesting.called)
    ({'middle': 1, 'root': 2}, ['leaf', 'middle'])
    """

    def __init__(self) -> None:
        self._forget()

    def _forget(self) -> None:
        self.callers: set[str] = set()
        self._awaited: set[str] = set()
        self._calls: dict[str, set[str]] = {}
        self._above: dict[str, set[str]] = {}
        self._pairs = 0
        self._found: tuple[dict[str, int], set[str]] | None = None

    def note(self, caller: str, called: Iterable[str], waits: bool) -> None:
        """A function makes calls of these; ``waits``: and is seen to wait for them."""
        if self._pairs + len(self.callers) > PAIRS_MAX:
            self._forget()
        names, known = set(called), self._calls.setdefault(caller, set())
        for name in names - known:
            known.add(name)
            self._above.setdefault(name, set()).add(caller)
            self._pairs += 1
            self._found = None
        if waits and not (caller in self.callers and names <= self._awaited):
            self.callers.add(caller)
            self._awaited |= names
            self._found = None

    @property
    def heights(self) -> dict[str, int]:
        """Of those that wait. Of those that lead to a recursion only the outermost have one: 1."""
        return (self._found or self._find())[0]

    @property
    def called(self) -> set[str]:
        """The functions that others wait for."""
        return (self._found or self._find())[1]

    def _find(self) -> tuple[dict[str, int], set[str]]:
        """From the leaves up (A. B. Kahn, "Topological sorting of large networks", CACM 1962)."""
        between = self._calls.keys() & self._above.keys()
        names = _reached(_reached(self.callers | between, self._above), self._calls)
        above = {name: self._above.get(name, set()) & names for name in names}
        unknown = {name: len(self._calls.get(name, ())) for name in names}
        heights = dict.fromkeys(self.callers - self._awaited, 1)
        done = [name for name in names if not unknown[name]]
        for name in done:  # it grows meanwhile
            for caller in above[name]:
                unknown[caller] -= 1
                if not unknown[caller]:
                    heights[caller] = 1 + max(heights.get(called, 0) for called in self._calls[caller])
                    done.append(caller)
        self._found = heights, {name for name in names if above[name]}
        return self._found


def _reached(first: set[str], steps: dict[str, set[str]]) -> set[str]:
    """These, and all that steps lead to."""
    reached, new = set(first), first
    while new := {after for name in new for after in steps.get(name, ())} - reached:
        reached |= new
    return reached
