"""Two tiers, memory and disk: which values leave memory when there are too many, and which come back.

Law: pure functions over sizes; where a value is, and how it gets there, is the keeper's business.

A value comes back when somebody asks for it. When memory is over its limit, values leave until it is well
below it (so that this is not done at each put): first the earlier versions of keys, then those current values
that nobody has used for longest, as far as is known: uses are noted only once memory is half full.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

NOTED_FROM_SHARE = 0.5
"""Uses are noted from here on, as a share of the limit."""

LOWERED_TO_SHARE = 0.8
"""Values leave until memory is below this share of the limit."""

STEP_BYTES, STEP_BYTES_PER_KEY = 32 << 20, 512
"""Or only so far below it, if they have to be written first, for nobody is served meanwhile. Further if there
are very many keys: to look through them, which is done each time, is to take less long than to write."""


def excess(warm_bytes: int, bytes_max: int | None, unwritten: int = 0) -> int:
    """How many bytes have to leave memory; ``unwritten``: among how many keys, if the disk lacks them.

    Examples
    --------
    >>> excess(900, 1000), excess(1100, 1000), excess(1100, None)
    (0, 300, 0)
    >>> [excess((10 << 30) + 1, 10 << 30, keys) >> 20 for keys in (0, 10_000, 2**18, 10**7)]
    [2048, 32, 128, 2048]
    """
    if bytes_max is None or warm_bytes <= bytes_max:
        return 0
    lowest = int(LOWERED_TO_SHARE * bytes_max)
    if unwritten:
        lowest = max(lowest, bytes_max - max(STEP_BYTES, STEP_BYTES_PER_KEY * unwritten))
    return warm_bytes - lowest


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
    sizes = dict(values)
    leaving: list[str] = []
    for key in [*(key for key in sizes if key not in used), *(key for key in used if key in sizes)]:
        if wanted <= 0:
            break
        leaving.append(key)
        wanted -= sizes[key]
    return leaving
