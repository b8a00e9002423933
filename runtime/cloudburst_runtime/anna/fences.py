"""Which attempts may no longer put a key ``once`` at this store.

Law: of the attempts of a call, the stores take the record of one alone, whichever owner each of them asks.

The first attempt just puts. Before a store takes the put of a later one, it pulls the key from all who may
have it, and each of them sets a *fence* as it answers. So an earlier attempt has either put the key, and the
later one is told, or it cannot any more. That is the first phase of Paxos, with attempts as ballots and all
owners as the quorum (Lamport, "Paxos Made Simple", 2001, section 2.2). Who is pulled answers once its ring is
as new as the puller's: else it might take a put without asking an owner of which it has not heard.

Fences are in memory. What a store had on its disk alone when it died may come back with its heir, and meet
the record of a later attempt: `transactions.record_of` says what counts then.
"""

from __future__ import annotations

from collections import OrderedDict

FENCES_MAX = 65_536
"""A fence falls after so many later ones, long after the attempts that it held off were cancelled."""


class Fences:
    """By key, the latest attempt for which this store was pulled.

    Examples
    --------
    >>> fences = Fences()
    >>> fences.set("k", 2)
    >>> fences.holds_off("k", 1), fences.holds_off("k", 2), fences.holds_off("other", 0)
    (True, False, False)
    """

    def __init__(self) -> None:
        self._latest: OrderedDict[str, int] = OrderedDict()

    def set(self, key: str, attempt: int) -> None:
        """Hold off the attempts before this one."""
        self._latest[key] = max(attempt, self._latest.get(key, 0))
        if len(self._latest) > FENCES_MAX:
            self._latest.popitem(last=False)

    def holds_off(self, key: str, attempt: int) -> bool:
        """Whether a later attempt may have been told that there is no such key here."""
        return attempt < self._latest.get(key, 0)
