"""The results that calls have left under keys of their own: how old they are, and which are to go.

Law: this file counts, and whoever keeps the records deletes. A client makes such a key for each call that is
to leave its result in the store, such as one whose future is asked for its key. Nobody deletes them, so each
store keeps the latest up to two bounds, a number and the bytes that they have together.
"""

from __future__ import annotations

import heapq
import itertools
import re
from collections.abc import Iterable

from cloudburst_runtime.config import Config
from cloudburst_runtime.ids import Micros, PeerName
from cloudburst_runtime.lattices.atomic import is_record

RESULTS_PREFIX = "result/"
"""How results begin, and the records of atomic calls; a user's keys may, too."""

_RESULT = re.compile(r"result/c[0-9a-f]+/[0-9]+")

_Rank = tuple[Micros, int, str]
"""When a result was written, as which it came, and its key."""


def result_key(client: PeerName, number: int) -> str:
    """The key of a result; ``number`` is one that this client uses once.

    Examples
    --------
    >>> result_key("c2f", 17), is_result(result_key("c2f", 17)), is_result("result/of/tuesday")
    ('result/c2f/17', True, False)
    """
    return f"{RESULTS_PREFIX}{client}/{number}"


def is_result(key: str) -> bool:
    """Whether `result_key` made this key."""
    return _RESULT.fullmatch(key) is not None


def is_users(key: str) -> bool:
    """Whether somebody has put a value there who chose the key.

    Examples
    --------
    >>> is_users("result/of/tuesday"), is_users("result/c2f/17")
    (True, False)
    """
    return not key.startswith(RESULTS_PREFIX) or not (is_result(key) or is_record(key))


def is_shown(key: str, prefix: str) -> bool:
    """Whether users find a key among those with this prefix: those of results if it asks for them."""
    return is_users(key) or prefix.startswith(RESULTS_PREFIX)


class Results:
    """The results in one store.

    Parameters
    ----------
    config
        For ``results_max`` and ``results_bytes_max``.

    Attributes
    ----------
    too_many
        Whether some are surplus. The latest never is, however large.

    Examples
    --------
    >>> results = Results(Config(results_max=1))
    >>> results.note("result/c1/1", 100)
    >>> results.note("result/c1/2", 100)
    >>> results.too_many, results.oldest()
    (True, 'result/c1/1')
    """

    def __init__(self, config: Config) -> None:
        self.too_many = False
        self._max = config.results_max
        self._bytes_max = config.results_bytes_max
        self._sizes: dict[str, int] = {}
        self._ranks: dict[str, _Rank] = {}
        self._heap: list[_Rank] = []  # also of some that are gone
        self._turns = itertools.count()
        self._nbytes = 0

    def note(self, key: str, nbytes: int | None, stamp: Micros = 0) -> None:
        """A key has a value of so many bytes now, written at ``stamp``; None: it has none any more."""
        if not is_result(key):
            return
        self._nbytes += (nbytes or 0) - self._sizes.get(key, 0)
        if nbytes is None:
            self._sizes.pop(key, None)
            self._ranks.pop(key, None)
        else:
            if key not in self._sizes:
                self._ranks[key] = (stamp, next(self._turns), key)
                heapq.heappush(self._heap, self._ranks[key])
            self._sizes[key] = nbytes
        many = len(self._sizes)
        if len(self._heap) > 2 * many:
            self._heap = sorted(self._ranks.values())
        self.too_many = many > 1 and (many > self._max or self._nbytes > self._bytes_max)

    def sort(self, keys: Iterable[str]) -> None:
        """Those that were written at the same time came in this order."""
        ranks = self._ranks
        self._ranks = {key: (ranks[key][0], next(self._turns), key) for key in keys if key in ranks}
        self._heap = sorted(self._ranks.values())

    def oldest(self) -> str:
        """Which goes first: also if it has come last, from another store."""
        while self._ranks.get(self._heap[0][2]) is not self._heap[0]:
            heapq.heappop(self._heap)
        return self._heap[0][2]
