"""What the causal writes of a call replace without its having read it: its *past*.

Law: that is what its session had seen when the call was made, and what the calls saw and wrote whose results
it has waited for. Whatever else the session sees until the call is sent, or sent again, is concurrent to it.
A past never changes, so many calls may have the same one.
"""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING

from cloudburst_runtime.anna import sessions
from cloudburst_runtime.anna.sessions import SeenByKey

if TYPE_CHECKING:
    from cloudburst_runtime.client.session import ClientSession

CARRIED_MAX = 8
"""Other sessions for which a call carries something on: the latest."""

SEEN_SENT_MAX = 64
"""Keys of which a call is told what was seen before it: the latest."""


class Past:
    """The past of some calls.

    Attributes
    ----------
    made
        What their session had seen when they were made.
    given
        What has come with their arguments since.
    carried
        The same of arguments from other sessions: not for these calls, but for those that wait for them.

    Examples
    --------
    >>> from cloudburst_runtime.lattices.causal import Context
    >>> past = Past({"k": sessions.packed_seen(0, Context({"c1": 1}))}, {})
    >>> later = past.after({"k": sessions.packed_seen(0, Context({"e1": 1}))})
    >>> later.seen() == {"k": sessions.packed_seen(0, Context({"c1": 1, "e1": 1}))}
    True
    """

    __slots__ = ("_packed", "_seen", "carried", "given", "made")

    def __init__(
        self, made: SeenByKey, given: SeenByKey, carried: dict[ClientSession, SeenByKey] | None = None
    ) -> None:
        self.carried = carried or {}
        self.made = made
        self.given = given
        self._seen: SeenByKey | None = None
        self._packed: bytes | None = None

    def after(self, given: SeenByKey) -> Past:
        """The same once an argument has come with this."""
        return Past(self.made, _both(self.given, given), self.carried)

    def carrying(self, session: ClientSession, given: SeenByKey) -> Past:
        """The same once an argument has come with this from another session."""
        carried = dict(self.carried)
        carried[session] = _both(carried.pop(session, {}), given)
        return Past(self.made, self.given, dict(list(carried.items())[-CARRIED_MAX:]))

    def seen(self) -> SeenByKey:
        """All of it; not to be changed."""
        if self._seen is None:
            self._seen = _both(self.made, self.given)
        return self._seen

    def packed(self) -> bytes:
        """The same as `sessions.packed` has it."""
        if self._packed is None:
            self._packed = sessions.packed(_both(self.made, self.given))  # `seen` would keep a dict as well
        return self._packed


NO_PAST = Past({}, {})


def latest(seen: SeenByKey) -> SeenByKey:
    """A copy of as much as a call is told."""
    surplus = max(0, len(seen) - SEEN_SENT_MAX)
    if surplus > SEEN_SENT_MAX:
        return dict(reversed(list(islice(reversed(seen.items()), SEEN_SENT_MAX))))
    kept = seen.copy()  # many times as quick as to take them one by one
    for key in islice(seen, surplus):
        del kept[key]
    return kept


def _both(earlier: SeenByKey, later: SeenByKey) -> SeenByKey:
    if not later:
        return earlier
    return latest(sessions.seen_by_both(earlier, later) if earlier else later)
