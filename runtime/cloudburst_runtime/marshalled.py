"""Values of very many texts, tuples, lists and dicts: `marshal` writes them, within a pickle.

Law: what is read is what pickle would have made, and what was one object is one. An estimate chooses the way;
that the value may take it is checked of all its parts.

Pickle notes each such object in a table, in case it meets it again; once the table has outgrown the
processor's caches, that is five sixths of its time. `marshal` notes only those with a second reference. So
its bytes depend on who else refers to a part of the value.
"""

from __future__ import annotations

import marshal
import pickle
import sys
from collections.abc import Iterator
from functools import partial
from itertools import chain, count, islice, repeat
from operator import call
from types import SimpleNamespace
from typing import Any, NoReturn

from .triage import NUMBERS

VERSION = 4
"""The format that Python has since 3.4. Values are kept on disks, so it does not follow the latest."""
NOTED_MIN = 80_000
"""Pickle is as quick with fewer objects in its table."""
STEPS_PER_NOTED_MAX = 8
"""To note an object takes pickle about so many steps. Here each step is taken twice."""
STEP_BYTES = 16
"""A step is to write any object, or so much of a text."""
INTERNED_STEPS = 40
"""`marshal` interns a text again where it is read, and in Python 3.12 it stays there for good."""
FRAME_BYTES = 1 << 16
"""A pickler writes to its file whenever it has so much."""

FIELDS_MAX, SAMPLES = 64, 5
"""Up to so many items may each be of another kind, and all are looked at; of more, a few."""
LOOKS_MAX, DEPTH_MAX = 1_000, 12
"""An estimate that would need more is given up."""
COMMON_REFERENCES_MIN = 1_000
"""Objects with so many are few: the names of fields, small numbers."""

_INTERNED = b"tAZ"
"""How `marshal` begins such a text, but for the highest bit."""
_TEXTS = frozenset((str, bytes))
_CONTAINERS = frozenset((tuple, list, dict))
_OWN_REFERENCES = next(map(sys.getrefcount, [object()]))
"""Those of a sample, and of looking at it."""


class Marshalled:
    """Stands for a value in a pickle."""

    def __init__(self, data: bytes) -> None:
        self._data = data

    def __reduce__(self) -> Any:
        return marshal.loads, (self._data,)


class _Unfit(Exception):
    """The value is for pickle."""


def whole(value: Any) -> Marshalled | None:
    """What stands for a value of which nothing else in the pickle has a part; None if that is no good.

    Examples
    --------
    >>> rows = [{"name": f"row {n}"} for n in range(100_000)]
    >>> pickle.loads(pickle.dumps(whole(rows))) == rows, whole(rows[:9]), whole([rows, range(3)])
    (True, None, None)
    """
    steps = _steps_if_worth_it(value)
    if not steps:
        return None
    check = _Check(2 * steps * STEP_BYTES // FRAME_BYTES)  # the estimate may be too low
    both: list[Any] = [partial(check.dump, value), partial(marshal.dumps, value, VERSION)]
    try:
        _, data = map(call, both)  # with no Python between them, no thread adds what was not checked
    except _Unfit:
        return None
    except (ValueError, RecursionError, pickle.PicklingError) as error:  # a cycle, too deep, a buffer
        if error.__traceback__ and error.__traceback__.tb_next:
            raise  # a signal handler's
        return None
    return Marshalled(data)


def _refuse(*_: object) -> NoReturn:
    raise _Unfit


class _Check(pickle.Pickler):
    """Goes through a value without a table, and refuses all but Python's own data: `marshal` would take an
    array, or a number of NumPy's, for bytes. What is there twice it goes through twice, hence the limit."""

    reducer_override = _refuse

    def __init__(self, frames_max: int) -> None:
        # No method: until the limit is passed, no Python is to run (see `whole`).
        nowhere = SimpleNamespace(write=partial(next, chain(repeat(0, frames_max), iter(_refuse, None))))
        super().__init__(nowhere, 4)  # at this protocol a bytearray names its class
        self.fast = True


def _steps_if_worth_it(value: object) -> int:
    """About how many steps the value takes; 0 if pickle is better at it."""
    try:
        noted, steps = _estimate(value, count(), DEPTH_MAX)
    except _Unfit:
        return 0
    needed = max(NOTED_MIN, steps / STEPS_PER_NOTED_MAX)
    # One large item among the samples may make far more of it than there are objects in this process.
    return int(steps) if noted >= needed and sys.getallocatedblocks() >= needed else 0


def _estimate(value: Any, looks: Iterator[int], depth: int) -> tuple[float, float]:
    """About how many objects within a container pickle would note, and how many steps it takes."""
    if type(value) not in _CONTAINERS or not depth:  # nor sets, which `marshal` sorts
        raise _Unfit
    is_long = len(value) > FIELDS_MAX
    sample = _sample(value, SAMPLES if is_long else FIELDS_MAX)
    counts = [*map(sys.getrefcount, sample)]  # before the loop refers to them
    noted, steps = 0.0, float(len(sample))
    for item, counted in zip(sample, counts, strict=True):
        if next(looks) > LOOKS_MAX:
            raise _Unfit
        references = max(1, counted - _OWN_REFERENCES)
        is_rare = references < COMMON_REFERENCES_MIN
        if type(item) in NUMBERS:  # `marshal` notes these, too
            steps += STEPS_PER_NOTED_MAX if is_rare and references > 1 else 0
        elif type(item) in _TEXTS:
            noted += 1 / references
            steps += len(item) / STEP_BYTES + (INTERNED_STEPS if is_rare and _is_interned(item) else 0)
        else:
            within, more = _estimate(item, looks, depth - 1)
            # Further references to a field are mostly variables, and no further places in the value.
            noted += 1 / references + (within / references if is_long else within)
            steps += more
    times = len(value) * (2 if type(value) is dict else 1) / max(1, len(sample))
    return noted * times, steps * times


def _is_interned(text: str | bytes) -> bool:
    return len(text) < FRAME_BYTES and marshal.dumps(text, VERSION)[0] & 0x7F in _INTERNED


def _sample(value: Any, most: int) -> list[Any]:
    """Up to so many items, of a dict with their keys. From the end, which the check would come to last."""
    if type(value) is dict:
        entries = chain.from_iterable(map(reversed, [value.items()]))  # no thread changes it amid these
        return [*chain.from_iterable(islice(entries, most))]
    stride = ((len(value) - 1) // most + 1) | 1  # odd, for two kinds may take turns
    return [*value[::-stride]]
