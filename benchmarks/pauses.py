"""Calls with some work of the caller's between them: what each takes of time, and of the processors.

Law: the caller's own work is counted for nobody; all else is, in every process of the runtime.
"""

from __future__ import annotations

import time
from collections.abc import Callable

from benchmarks.measure import Probe
from benchmarks.processes import children_of, cpu_seconds


def work_for(seconds: float) -> None:
    """Compute for so long: a sleep would take longer than the pauses that matter."""
    end = time.perf_counter() + seconds
    while time.perf_counter() < end:
        pass


def processor_time(call: Callable[[], object], pause: float) -> Probe:
    """The processor time of one call, here and in the processes below this one; a sample for each block."""

    def block(count: int, seconds: float) -> list[float]:
        pids, calls, worked = children_of(), 0, 0.0
        before = cpu_seconds(pids) + time.process_time()
        enough = time.perf_counter() + seconds
        while not calls or time.perf_counter() < enough:
            if pause:
                began = time.thread_time()
                work_for(pause)
                worked += time.thread_time() - began
            call()
            calls += 1
        return [(time.process_time() + cpu_seconds(pids) - before - worked) / calls]

    return block
