"""Where the time of a large put goes.

Law: stamps are put around two methods of the runtime for the length of a block, and nothing else is changed.
"""

from __future__ import annotations

import itertools
import time
from collections.abc import Callable
from typing import Any
from unittest import mock

from benchmarks.measure import timed

STAGES = {
    "encode": "the array is pickled without its bytes, and gets its stamp",
    "take": "a segment of shared memory that nobody reads is found and locked",
    "copy": "the bytes are copied, by two threads; near the end the store is woken",
    "seal": "the segment is opened to readers, and held until the store has it",
    "tell": "the store is told where the value lies",
}
"""The stages of a put into shared memory, in their order, and what happens in each."""


def stages_of(put: Callable[[], object], count: int, seconds: float) -> list[dict[str, float]]:
    """The stages of each of some puts, one after the other."""
    from cloudburst_runtime.shell.arena import Arena
    from cloudburst_runtime.shell.copying import Copy

    stamps: list[float] = []
    found: list[dict[str, float]] = []

    def stamped(inner: Callable[..., object]) -> Callable[..., object]:
        def outer(*arguments: Any) -> object:
            stamps.append(time.perf_counter())
            result = inner(*arguments)
            stamps.append(time.perf_counter())
            return result

        return outer

    whole = stamped(put)

    def once() -> None:
        stamps.clear()
        whole()
        found.append(dict(zip(STAGES, (b - a for a, b in itertools.pairwise(stamps)), strict=True)))

    with (
        mock.patch.object(Arena, "moved", stamped(Arena.moved)),
        mock.patch.object(Copy, "into", stamped(Copy.into)),
    ):
        timed(once)(count, seconds)
    return found
