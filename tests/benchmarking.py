"""What the tests of the benchmarks have in common. None of them asserts how long something takes."""

from __future__ import annotations

from typing import Any

from benchmarks import run
from benchmarks.case import Effort

TINY = Effort(quick=True, rounds=2, count=5, seconds=0.01, row_seconds=10.0, lives=1, idle_seconds=0.01)


class FakeClock:
    """A clock that only goes when told."""

    def __init__(self) -> None:
        self.now = 0.0

    def __call__(self) -> float:
        return self.now

    def pass_(self, seconds: float) -> None:
        self.now += seconds


def entry(role: str, label: str) -> run.Entry:
    return run.Entry("x", label, role, "probe", (), {})


def result_of(*cases: dict[str, Any]) -> dict[str, Any]:
    peers = {
        "fast": {"label": "fast", "how": "as advised", "version": "1.0", "skipped": ""},
        "gone": {"label": "gone", "how": "so", "version": "", "skipped": "gone is not installed"},
    }
    return {
        "machine": run.about_machine(),
        "quick": True,
        "peers": peers,
        "seconds": 61.0,
        "cases": list(cases),
    }
