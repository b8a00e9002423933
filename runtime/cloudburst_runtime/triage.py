"""One look at a value, which tells how it is best pickled.

Law: it takes a bounded time, and asks objects nothing but their types. What it overlooks is pickled rightly
all the same, only later; but `Small` is sure.
"""

from __future__ import annotations

from collections.abc import Container
from typing import Any

NUMBERS = frozenset((type(None), bool, int, float))
"""Types whose pickle has neither names nor buffers."""
FEW = 8
"""Longer tuples, lists and dicts are not gone through."""
PARTS_MAX = 128
"""Nor any, once so many parts were found: to look at each takes longer than to pickle it."""
TEXT_LENGTH_MAX = 512
"""Characters or bytes of a short text: a long one had better not be copied into a pickle."""


class Small:
    """Stands for a few numbers and short texts in tuples, lists and dicts: ``pickle.dumps`` will do."""


def triage(value: object, kinds: Container[type]) -> type | None:
    """The type of the first object in a value that is of ``kinds``, or of a notebook's class; else `Small`
    or None. Of many items the first alone is looked at: rows are likely to be alike.

    Examples
    --------
    >>> triage({"a": (1, range(3))}, [range]), triage({"a": (1, "b")}, [range]) is Small
    (<class 'range'>, True)
    >>> print(triage([1] * FEW + [range(3)], [range]))
    None
    """
    found: type | None = Small
    parts: list[Any] = [value]
    for part in parts:  # which grows
        kind = type(part)
        if kind in NUMBERS:
            continue
        if kind is str or kind is bytes:
            if len(part) > TEXT_LENGTH_MAX:
                found = None
        elif kind is tuple or kind is list or kind is dict:
            if not part:
                continue
            if len(parts) >= PARTS_MAX:
                found = None
            elif len(part) > FEW:
                found = None
                parts.append(next(iter(part.values() if kind is dict else part), None))
            elif kind is dict:
                parts += part.values()
                parts += part
            else:
                parts += part
        elif kind in kinds or getattr(kind, "__module__", None) == "__main__":
            return kind
        else:
            found = None
    return found
