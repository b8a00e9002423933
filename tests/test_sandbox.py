"""The sandbox by itself; what it makes of user code is tested with real processes."""

from __future__ import annotations

import math
import pickle
import sys
import time
from types import SimpleNamespace

import pytest

from cloudburst_runtime.executor.printed import Streams
from cloudburst_runtime.executor.sandbox import LONG_MS, Sandbox
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.messages import Args, DagNode, FunctionSpec, Header
from cloudburst_runtime.values import encode

HAPPENED: list[str] = []


class Noticed:
    def __reduce__(self):
        HAPPENED.append("encoded")
        return int, ()


def takes_long():
    time.sleep(2 * LONG_MS / 1000)
    return Noticed()


@pytest.mark.parametrize(
    ("long_ms", "in_a_row", "expected"),
    [(LONG_MS, False, ["told", "encoded"]), (LONG_MS, True, ["encoded"]), (math.inf, False, ["encoded"])],
)
def test_a_long_run_is_told_of_before_its_result_is_encoded_unless_that_waits(
    long_ms, in_a_row, expected, monkeypatch
):
    for stream in ("stdout", "stderr"):  # the sandbox takes them over
        monkeypatch.setattr(sys, stream, getattr(sys, stream))
    monkeypatch.setattr("cloudburst_runtime.executor.sandbox.LONG_MS", long_ms)
    HAPPENED.clear()
    sandbox = Sandbox(SimpleNamespace(), Streams(100), soon=lambda task: HAPPENED.append("told"))
    header, function = Header("c1", 1, 0, 1, ["e1"]), FunctionSpec("f", 1, pickle.dumps(takes_long))
    task = Task(header.task(0), header, args=Args(encode(((), {}))), node=DagNode("f"), function=function)
    assert sandbox.run_one(task, in_a_row).failure is None
    assert expected == HAPPENED
