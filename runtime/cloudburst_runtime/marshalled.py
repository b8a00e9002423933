"""Values of very many texts, tuples, lists and dicts: `marshal` writes them, within a pickle.

Law: what is read is what pickle would have made, and what was one object is one. Whether a value is written
so decides only how long that takes.

Pickle notes each such object in a table, in case it meets it again; once the table has outgrown the
processor's caches, that is five sixths of its time. `marshal` notes only those with a second reference. So
its bytes depend on who else refers to a part of the value.
"""

from __future__ import annotations

import marshal
import pickle
import sys
from functools import partial
from itertools import chain, islice, repeat
from operator import call
from types import SimpleNamespace
from typing import Any, NoReturn

VERSION = 4
"""The format that Python has since 3.4. Values are kept on disks, so it does not follow the latest."""
NOTED_MIN = 80_000
"""Pickle is as quick with fewer objects in its table."""
STEPS_MAX = 8
"""For each of these. A step is to write any object, or `STEP_BYTES` of a text; here it is done twice."""
STEP_BYTES = 16
FRAME_BYTES = 1 << 16
"""A pickler writes to its file whenever it has so much."""
SAMPLES, LOOKS, DEEP = 8, 32, 12
"""An estimate looks at so many items of a container, about so many in all; deeper may be a cycle."""

_NUMBERS = frozenset((type(None), bool, int, float))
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
    check = _Check(2 * steps * STEP_BYTES // FRAME_BYTES)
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


def flat(items: list[Any]) -> Marshalled | list[Any]:
    """What stands for a new list of what another container has, anywhere in a pickle: if that is only texts
    and numbers, which may become two. Each has a second reference, so the bytes are always the same."""
    if _steps_if_worth_it(items, holders=2) and (_NUMBERS | _TEXTS).issuperset(map(type, items)):
        return Marshalled(marshal.dumps(items, VERSION))
    return items


def _refuse(*_: object) -> NoReturn:
    raise _Unfit


class _Check(pickle.Pickler):
    """Goes through a value without a table, and refuses all but Python's own data: `marshal` would take an
    array, or a number of NumPy's, for bytes. What is there twice it goes through twice, hence the limit."""

    reducer_override = _refuse

    def __init__(self, frames_max: int) -> None:
        nowhere = SimpleNamespace(write=partial(next, chain(repeat(0, frames_max), iter(_refuse, None))))
        super().__init__(nowhere, 4)  # at this protocol a bytearray names its class
        self.fast = True


def _steps_if_worth_it(value: object, holders: int = 1) -> int:
    """Else 0. ``holders``: so many containers have each of its items."""
    try:
        noted, steps = _estimate(value, LOOKS, DEEP)
    except _Unfit:
        return 0
    needed = max(NOTED_MIN, steps / STEPS_MAX)
    # One large item among the samples may make far more of it than there are objects in this process.
    return int(steps) if noted * holders >= needed and sys.getallocatedblocks() >= needed else 0


def _estimate(value: Any, looks: int, depth: int) -> tuple[float, float]:
    """About how many objects within a container pickle would note, and how many steps it takes."""
    if type(value) not in _CONTAINERS or not depth:
        raise _Unfit
    sample = _sample(value, min(SAMPLES, looks))
    if not sample:
        return 0, 0
    noted, steps = 0.0, float(len(sample))
    looks = max(1, looks // max(1, sum(type(item) in _CONTAINERS and bool(item) for item in sample)))
    for item, references in zip(sample, [*map(sys.getrefcount, sample)], strict=True):
        if type(item) in _NUMBERS:
            continue
        is_text = type(item) in _TEXTS
        within, more = (0, len(item) / STEP_BYTES) if is_text else _estimate(item, looks, depth - 1)
        share = 1 / max(1, references - _OWN_REFERENCES)
        noted += share + within * (share if len(value) > SAMPLES else 1)  # a few are held by variables, too
        steps += more
    times = len(value) * (2 if type(value) is dict else 1) / len(sample)
    return noted * times, steps * times


def _sample(value: Any, count: int) -> list[Any]:
    """Up to so many items; of a dict the last, with their keys."""
    if type(value) is dict:
        entries = chain.from_iterable(map(reversed, [value.items()]))  # begun and ended without Python
        return [*chain.from_iterable(islice(entries, count))]
    return [*value[:: -((len(value) - 1) // count + 1 | 1)]]
