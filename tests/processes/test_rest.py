"""A runtime at rest: it sleeps, and gives memory back."""

from __future__ import annotations

import os
import resource
import time

import pytest

import cloudburst_nb as cb
from tests.processes.watching import (
    directory_of,
    eventually,
    processes_of,
    runtime,
)

pytestmark = pytest.mark.usefixtures("alone")

LIMIT = 30.0


@pytest.mark.parametrize(("nbytes", "told"), [(0, "amid its wait"), (100_000_000, "away")])
def test_an_executor_at_rest_leaves_its_wait_only_if_it_has_grown(tmp_path, nbytes, told):
    def leave(path, nbytes):
        import traceback

        from cloudburst_runtime.shell import heap

        def give_back():
            waits = any(frame.name == "wait" for frame in traceback.extract_stack())
            path.write_text("amid its wait" if waits else "away")

        heap.give_back, give_back.kept = give_back, b"x" * nbytes

    (path := tmp_path / "told").touch()
    with runtime(executors_min=1):
        cb.function(leave)(path, nbytes).get(LIMIT)
        eventually(lambda: path.read_text() == told)


def test_a_runtime_at_rest_sleeps():
    def spent(pids):
        ticks = 0
        for pid in pids:
            with open(f"/proc/{pid}/stat") as file:
                fields = file.read().rpartition(")")[2].split()
            ticks += int(fields[11]) + int(fields[12])
        return ticks / os.sysconf("SC_CLK_TCK")

    with cb.up(executors=2) as client:
        inc = cb.function(lambda x: x + 1, name="inc")
        assert cb.gather(inc.map(range(500)), timeout=LIMIT) == list(range(1, 501))
        inc(1).add_done_callback(lambda future: None)
        directory = directory_of(client)
        # The client's last tick and the executors' reports come within a second or two.
        quiet = eventually(lambda: _quiet(lambda: spent([*processes_of(directory), os.getpid()])))
        assert quiet


def _quiet(spent):
    """Whether two seconds pass in which less than 2 % of a core is used, this look included."""
    before = spent()
    time.sleep(2.0)
    return spent() - before <= 0.04


def test_memory_that_functions_have_freed_is_given_back_at_rest():
    def work():
        parts = [bytes(range(256)) * 40_000 for _ in range(8)]  # 80 MB
        return os.getpid(), len(parts)

    def resident(pid):
        with open(f"/proc/{pid}/statm") as file:
            return int(file.read().split()[1]) * resource.getpagesize()

    with cb.up(executors=1):
        function = cb.function(work)
        pid, _ = function().get(LIMIT)
        after = resident(pid)
        eventually(lambda: resident(pid) < max(after - 60_000_000, 60_000_000))
