"""An executor that reads is not taken for silent: it would be given no task, nor be seen at a standstill."""

from __future__ import annotations

import threading
import time

import pytest

import cloudburst_nb as cb
from cloudburst_runtime import inplace
from cloudburst_runtime.config import Config
from cloudburst_runtime.scheduler.pool import OVERDUE_MS, Pool
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.loop import REPORT_MS
from tests.processes.watching import eventually

pytestmark = pytest.mark.usefixtures("alone")


@pytest.mark.parametrize("how", ["in a long call", "beside a thread that waits for mail", "after a call"])
def test_whatever_it_does(how, tmp_path):
    def look():
        pool = Pool(Config())
        pool.beat_due = inplace.is_calling.__self__.beat_due
        time.sleep(2 * (REPORT_MS + OVERDUE_MS) / 1000)  # until one heartbeat alone would be overdue
        while pool.is_overdue(inplace.executor, now_ms()):
            time.sleep(0.01)
        (tmp_path / "reads").touch()

    @cb.function
    def work(cloudburst):
        if how == "after a call":
            return threading.Thread(target=look, daemon=True).start()
        if how == "beside a thread that waits for mail":
            threading.Thread(target=cloudburst.recv, kwargs={"timeout": None}, daemon=True).start()
            time.sleep(2 * REPORT_MS / 1000)
            cloudburst.get("anything")
        return look()

    with cb.up(executors=(1, 1)):
        future = work()
        eventually((tmp_path / "reads").exists)
        future.get()
