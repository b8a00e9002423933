"""Two tiers, memory and disk: which values leave memory when there are too many, and which come back.

Law: pure functions over sizes; where a value is, and how it gets there, is the keeper's business.

A value comes back when somebody asks for it. When memory is over its limit, values leave until it is a step
below it (so that this is not done at each put): first the earlier versions of keys, then those current values
that nobody has used for longest, as far as is known: uses are noted only while memory is half full
and some value has left it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

NOTED_FROM_SHARE = 0.5
"""Uses are noted from here on, as a share of the limit."""

LOWERED_TO_SHARE = 0.8
"""Values leave until memory is below this share of the limit."""

STEP_BYTES = 256 << 10
"""Or only so far below it, for nobody is served meanwhile: a thousand of the smallest values."""


def excess(warm_bytes: int, bytes_max: int | None) -> int:
    """How many bytes have to leave memory.

    Examples
    --------
    >>> excess(900, 1000), excess(1100, 1000), excess(1100, None), excess((10 << 30) + 1, 10 << 30) >> 10
    (0, 300, 0, 256)
    """
    if bytes_max is None or warm_bytes <= bytes_max:
        return 0
    return warm_bytes - max(int(LOWERED_TO_SHARE * bytes_max), bytes_max - STEP_BYTES)


def coldest(values: Iterable[tuple[str, int]], used: Mapping[str, None], wanted: int) -> list[str]:
    """The keys whose values leave memory, until they have ``wanted`` bytes together, or there are no more.

    Parameters
    ----------
    values
        Keys and the sizes of their values that may leave, in the order of their age.
    used
        The keys that were used of late, the latest last.

    Examples
    --------
    >>> coldest([("a", 500), ("b", 500), ("c", 500), ("d", 20)], {"a": None}, 800)
    ['b', 'c']
    >>> coldest([("a", 500), ("b", 500)], {"b": None, "a": None}, 400)
    ['b']
    """
    leaving: list[str] = []
    for key, nbytes in _unused_first(values, used):
        if wanted <= 0:
            break
        leaving.append(key)
        wanted -= nbytes
    return leaving


def _unused_first(values: Iterable[tuple[str, int]], used: Mapping[str, None]) -> Iterator[tuple[str, int]]:
    """No more of them are looked at than are asked for, but for used ones: there may be millions."""
    passed = {}
    for key, nbytes in values:
        if key in used:
            passed[key] = nbytes
        else:
            yield key, nbytes
    yield from ((key, passed[key]) for key in used if key in passed)
