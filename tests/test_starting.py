"""What `up` is asked for is checked before anything starts, and named when it makes no sense."""

from __future__ import annotations

import math
import os
import sys
import tempfile
from pathlib import Path
from typing import Any

import pytest

import cloudburst_nb as cb
from cloudburst_nb.asking import count_gpus
from cloudburst_runtime.config import Config
from cloudburst_runtime.errors import RuntimeUnavailable
from cloudburst_runtime.launch.local import start
from tests.full_disks import no_room_for_bytes


@pytest.mark.parametrize(
    ("options", "kind", "message"),
    [({"executors": True}, TypeError, "executors is a whole number"),
     ({"executors": 2.5}, TypeError, "executors is a whole number"),
     ({"executors": ("a", "b")}, TypeError, "executors is a whole number"),
     ({"executors": (1, 2, 3)}, TypeError, "executors is a whole number"),
     ({"executors": 0}, ValueError, "executors must be from 1"),
     ({"executors": (3, 2)}, ValueError, "min not above max"),
     ({"threads": "x"}, TypeError, "threads is how many"),
     ({"threads": None}, TypeError, "threads is how many"),
     ({"threads": 0}, ValueError, "threads is how many .* from 1"),
     ({"gpus": 0.5}, TypeError, "gpus is how many"),
     ({"gpus": -1}, ValueError, "gpus is how many"),
     ({"memory_limit": "1 GB"}, TypeError, "memory_limit is how many bytes"),
     ({"memory_limit": math.nan}, TypeError, "memory_limit is how many bytes"),
     ({"memory_limit": 100}, ValueError, "memory_limit is how many bytes"),
     ({"spin_us": 8e-5}, TypeError, "spin_us is for how many microseconds"),
     ({"spin_us": 5000}, ValueError, "from 0 to 1000"),
     ({"history": math.nan}, TypeError, "history is how many versions"),
     ({"history": None}, TypeError, "history is how many versions"),
     ({"disk_limit": math.inf}, TypeError, "disk_limit is how many bytes"),
     ({"stores": math.nan}, TypeError, "stores is a whole number"),
     ({"replication": "2"}, TypeError, "replication is a whole number"),
     ({"seed": 1.5}, TypeError, "seed is a whole number"),
     ({"preload": "torch"}, TypeError, "preload is a list of names"),
     ({"preload": 5}, TypeError, "preload is a list of names"),
     ({"preload": [math]}, TypeError, "preload is a list of names"),
     ({"state_dir": 5}, TypeError, "state_dir is the path"),
     ({"listen": 7000}, TypeError, "listen is an address"),
     ({"name": 5}, TypeError, "name is what status shows"),
     ({"policy": 5}, ValueError, "no policy 5"),
     ({"durability": 5}, ValueError, "durability is one of")],
)  # fmt: skip
def test_what_makes_no_sense_is_told_and_starts_nothing(
    options: dict[str, Any], kind: type[Exception], message: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def start(*_: object, **__: object) -> None:
        raise AssertionError("a runtime was started")

    monkeypatch.setattr("cloudburst_runtime.launch.local.start", start)
    with pytest.raises(kind, match=message):
        cb.up(**options)


def test_a_full_disk_is_told_with_its_place(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("XDG_RUNTIME_DIR", raising=False)
    with tempfile.TemporaryDirectory() as place:  # a short path, as that of a socket has to be
        monkeypatch.setenv("TMPDIR", place)
        with no_room_for_bytes(), pytest.raises(RuntimeUnavailable, match=f"{place}.*make room"):
            start(Config())
        assert [*Path(place).glob("*/r*")] == []


@pytest.mark.parametrize(("name", "value"), [("frozen", True), ("executable", "")])
def test_a_program_without_an_interpreter_is_told_what_to_do(
    name: str, value: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    def begin(*_: object, **__: object) -> None:
        raise AssertionError("something was started")

    monkeypatch.setattr("subprocess.Popen", begin)
    monkeypatch.setattr(sys, name, value, raising=False)
    with pytest.raises(RuntimeUnavailable, match=r"no Python interpreter .*cloudburst-nb up"):
        start(Config())


@pytest.mark.parametrize(
    ("visible", "count"),
    [
        (None, 3),
        ("", 0),
        ("-1", 0),
        ("2", 1),
        ("3", 0),
        ("0, 2", 2),
        ("0,-1,1", 1),
        ("GPU-8932f9", 1),
        ("0,1,2,3", 3),
    ],
)
def test_gpus_that_are_hidden_from_cuda_are_not_counted(monkeypatch, visible, count):
    monkeypatch.setattr(os, "listdir", lambda _: ["null", "nvidiactl", "nvidia0", "nvidia1", "nvidia2"])
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    if visible is not None:
        monkeypatch.setenv("CUDA_VISIBLE_DEVICES", visible)
    assert count_gpus() == count
