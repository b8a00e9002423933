"""Where two texts differ, and whether they do but for their numbers.

Law: texts in, texts out.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from cloudburst_nb.records.showing import SHOWN_CHARACTERS_MAX
from cloudburst_nb.steady import undated

CONTEXT_CHARACTERS = 24
NUMBER = re.compile(r"(?<![\w.])[-+]?\d+(?:\.\d*)?(?:[eE][-+]?\d+)?(?![\w.]*\w)")
DECIMALS = re.compile(r"(?<=\.)\d+")
COMPUTED_DECIMALS_MIN = 8
"""In a text that is a value, a number with fewer is rather a name than a result: a version, a code."""
PADDING = re.compile(" {3,}")
TIMES = re.compile(
    r"^(?:CPU times: .*|Wall time: .*|(?:Compiler|Parser) *: \d.*|The slowest run took .*"
    r"|.* per loop \(mean ± std\. dev\. of .*)\n?",
    re.MULTILINE,
)
"""The lines that IPython's ``%time`` and ``%timeit`` print, which are others in every run."""


def untimed(text: str) -> str:
    """A text without the times that are others in every run.

    Examples
    --------
    >>> untimed("loss 0.5\\nWall time: 3 s\\n")
    'loss 0.5\\n'
    """
    return undated(TIMES.sub("", text))


def is_close(old: str, new: str, allows: Callable[[float, float], bool], decimals_min: int = 0) -> bool:
    """Whether two texts are equal but for numbers, each pair of which is allowed and has so many decimals.

    Examples
    --------
    >>> import math
    >>> [is_close("loss 0.5", new, math.isclose) for new in ("loss 0.50", "loss 0.6", "gain 0.5")]
    [True, False, False]
    """
    if NUMBER.split(old) != NUMBER.split(new):
        return False
    pairs = zip(NUMBER.findall(old), NUMBER.findall(new), strict=True)
    return all(
        one == other or (_decimals(f"{one} {other}") >= decimals_min and allows(float(one), float(other)))
        for one, other in pairs
    )


def _decimals(numbers: str) -> int:
    return max(map(len, DECIMALS.findall(numbers)), default=0)


def excerpts(old: str, new: str) -> tuple[str, str]:
    """Two texts from a little before where they part."""
    if max(len(old), len(new)) <= SHOWN_CHARACTERS_MAX and "\n" not in old + new:
        return repr(old), repr(new)
    parted = next((i for i, pair in enumerate(zip(old, new, strict=False)) if pair[0] != pair[1]), None)
    at = min(len(old), len(new)) if parted is None else parted
    line = PADDING.sub("  ", old[old.rfind("\n", 0, at) + 1 : at])
    is_cut = len(line) > CONTEXT_CHARACTERS or "\n" in old[:at]
    before = line[-CONTEXT_CHARACTERS:]
    return _excerpt(before + old[at:], is_cut), _excerpt(before + new[at:], is_cut)


def _excerpt(text: str, is_cut: bool) -> str:
    line = text[: SHOWN_CHARACTERS_MAX // 2].split("\n")[0]
    return f"{'…' if is_cut else ''}{line!r}{'…' if len(line) < len(text) else ''}"
