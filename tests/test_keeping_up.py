"""Who submits call after call reads now and then, and at once while much comes."""

from __future__ import annotations

from cloudburst_runtime.shell.keeping_up import LOOK_MS, MUCH_BYTES, READS_MAX, KeepingUp


class Reads:
    """A loop and its hub, whose reads bring so many bytes each, and then none."""

    def __init__(self, *sizes: int) -> None:
        self.hub, self.sizes = self, list(sizes)
        self.read_at, self.count = 0.0, 0

    def bytes_read(self) -> int:
        return sum(self.sizes[: self.count])

    def glance(self) -> None:
        self.count += 1


def counts_after(loop: Reads, *times: float) -> list[int]:
    reader, counts = KeepingUp(loop), []
    for now in times:
        before = loop.count
        reader.look(now)
        loop.read_at = now if loop.count > before else loop.read_at
        counts.append(loop.count - before)
    return counts


def test_small_results_are_looked_for_now_and_then() -> None:
    assert counts_after(Reads(MUCH_BYTES - 1), LOOK_MS, LOOK_MS + 1, LOOK_MS + 2) == [0, 1, 0]


def test_bulky_ones_are_read_to_the_last_and_looked_for_each_time_for_a_while() -> None:
    times = LOOK_MS + 1, LOOK_MS + 2, 2 * LOOK_MS + 1
    assert counts_after(Reads(MUCH_BYTES, MUCH_BYTES), *times) == [3, 1, 0]


def test_further_calls_are_made_however_much_comes() -> None:
    assert counts_after(Reads(*[MUCH_BYTES] * 99), LOOK_MS + 1, LOOK_MS + 2) == [READS_MAX] * 2
