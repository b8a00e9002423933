"""How much memory an executor may have, by what it has taken."""

from __future__ import annotations

import pytest

from cloudburst_runtime.launch.ceiling import allowance

MIB = 1 << 20


@pytest.mark.parametrize(
    ("taken", "before", "after"),
    [(50, 100, 100), (100, 100, 102), (99, 102, 102), (102, 102, 104), (115, 115, 116), (97, 116, 100)],
)
def test_who_is_full_gets_more_until_it_is_not_needed(taken: int, before: int, after: int) -> None:
    assert allowance(taken * MIB, before * MIB, 100 * MIB) == after * MIB


def test_who_has_taken_all_that_gets_no_more() -> None:
    assert allowance(116 * MIB - 4_096, 116 * MIB, 100 * MIB) is None
