"""What a client remembers of its calls once they are over: how many, and how long the last of each took.

Law: bounded, and cheap, for every call passes here with the loop's lock held. Values and printed text are not
kept. Steps are kept packed: as objects they take six times the memory, which the processor's caches have
lost by the time that they are freed and others are made in it.
"""

from __future__ import annotations

import threading
from collections import OrderedDict, deque
from collections.abc import Sequence
from itertools import chain, groupby
from operator import attrgetter, itemgetter
from typing import NamedTuple, TypeAlias

import msgspec

from cloudburst_nb.past import PastCall
from cloudburst_runtime.laps import unfolded
from cloudburst_runtime.messages import Result, Step
from cloudburst_runtime.taking import taken
from cloudburst_runtime.trails import pack, unpack

TARGETS_MAX = 1_000
"""Of more, the one is forgotten whose last call is longest ago."""
RECENT_MAX = 512
"""Of one function or DAG: percentiles are of these."""
NEW_MAX = 64
"""So many calls wait to be entered: what they have printed is kept until then."""
SEVERAL = 16
"""So many are worth it, if there is nothing else to do."""
CANCELLED = "CallCancelled"
NO_EXTRAS = ("", "", None, None)
_extras = attrgetter("stdout", "stderr", "witness", "figures")

_Call: TypeAlias = tuple[str, Sequence[str], float, float, list[Step]]
"""What a `PastCall` is made of, should anybody ask; there are many, and hardly anybody does."""
_Kept: TypeAlias = tuple[Sequence[str], float, float, bytes]
"""The same under its target, with packed steps."""
_target, _steps = itemgetter(0), itemgetter(4)


class Calls(NamedTuple):
    """Calls of one function or DAG by this process.

    Attributes
    ----------
    calls, errors
        How many are over, and how many of them failed; cancelled ones are no errors.
    p50_ms, p99_ms
        Milliseconds, from the call to its result, that half and 99 % of the last ones did not exceed; None
        if there were none.
    """

    calls: int
    errors: int
    p50_ms: float | None
    p99_ms: float | None


class _Record:
    __slots__ = ("calls", "errors", "recent")

    def __init__(self) -> None:
        self.calls = 0
        self.errors = 0
        self.recent: deque[_Kept] = deque(maxlen=RECENT_MAX)


class Journal:
    """The calls of one client.

    Examples
    --------
    >>> journal = Journal()
    >>> journal.note("square", [], 0.0, 2.5, Result(1, 0, None, []))
    >>> journal.of("square")
    Calls(calls=1, errors=0, p50_ms=2.5, p99_ms=2.5)
    """

    def __init__(self) -> None:
        self._records: OrderedDict[str, _Record] = OrderedDict()
        self._new: deque[_Call] = deque()
        self._failed: deque[tuple[str, str]] = deque()
        self._entering = threading.RLock()

    def note(self, target: str, nodes: Sequence[str], submitted: float, ended: float, result: Result) -> None:
        """A call is over, and somebody waits for its result: it is entered later."""
        if result.failure is None:
            self._new.append((target, nodes, submitted, ended, result.steps))
            if len(self._new) < NEW_MAX:
                return
        else:
            self._failed.append((target, result.failure.kind))
        self.settle(wait=False)

    def settle_several(self) -> None:
        """Enter what is new, if that is several calls: somebody waits for another, so it costs no time."""
        if len(self._new) >= SEVERAL:
            self.settle(wait=False)

    def settle(self, wait: bool = True) -> None:
        """Enter what is new; without ``wait``, unless another thread does.

        That one may need the client's lock for a finalizer: who has the lock must not wait for it.
        """
        if not self._entering.acquire(wait):
            return
        try:
            for target, kind in taken(self._failed.popleft):
                record = self._record(target)
                record.calls += 1
                record.errors += kind != CANCELLED
            for target, alike in groupby(list(taken(self._new.popleft)), _target):
                calls = list(alike)
                record = self._record(target)
                record.calls += len(calls)
                if not _are_bare(list(chain.from_iterable(map(_steps, calls)))):
                    calls = [(*call[:4], _bare(call[4])) for call in calls]
                record.recent += [
                    (nodes, began, ended, pack(steps)) for _, nodes, began, ended, steps in calls
                ]
        finally:
            self._entering.release()

    def _record(self, target: str) -> _Record:
        record = self._records.get(target)
        if record is None:
            while len(self._records) >= TARGETS_MAX:
                self._records.popitem(last=False)
            record = self._records[target] = _Record()
        self._records.move_to_end(target)
        return record

    def of(self, target: str) -> Calls:
        """What is known of a function or DAG."""
        self.settle()
        record = self._records.get(target)
        if record is None:
            return Calls(0, 0, None, None)
        recent = sorted(ended - submitted for _, submitted, ended, _ in record.recent.copy())
        return Calls(record.calls, record.errors, _share(recent, 0.5), _share(recent, 0.99))

    def recent(self, target: str) -> list[PastCall]:
        """The last calls of a function or DAG that have run, in the order in which they ended."""
        self.settle()
        record = self._records.get(target)
        recent = [] if record is None else record.recent.copy()
        return [
            PastCall(target, nodes or (target,), submitted, ended, unfolded(steps))
            for nodes, submitted, ended, packed in recent
            if (steps := unpack(packed))
        ]

    def counts(self) -> dict[str, int]:
        """How many calls of each function and DAG are over."""
        with self._entering:
            self.settle()
            return {target: record.calls for target, record in list(self._records.items())}


def _are_bare(steps: list[Step]) -> bool:
    return list(map(_extras, steps)).count(NO_EXTRAS) == len(steps)


def _bare(steps: list[Step]) -> list[Step]:
    """Steps without what was printed and shown in them, and without what a record keeps."""
    if _are_bare(steps):
        return steps
    return [msgspec.structs.replace(step, stdout="", stderr="", witness=None, figures=None) for step in steps]


def _share(ordered: list[float], share: float) -> float | None:
    """The smallest value that at least this share of them does not exceed."""
    if not ordered:
        return None
    return ordered[max(0, -(-int(share * 100) * len(ordered) // 100) - 1)]
