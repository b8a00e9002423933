"""A call that ends amid an import leaves no half of a library to the next."""

import importlib
import os
import sys

import pytest

import cloudburst_nb as cb
from cloudburst_runtime.config import GRACE_MS
from cloudburst_runtime.errors import CallCancelled, CallTimeout
from cloudburst_runtime.shell import respite
from tests.processes.watching import PATIENCE, eventually

pytestmark = pytest.mark.processes

BRITTLE = """
import pathlib, signal, time
from cloudburst_runtime.shell.cancelling import INTERRUPT_SIGNAL

signals = []
handler = signal.signal(INTERRUPT_SIGNAL, lambda *given: signals.append(handler(*given)))
pathlib.Path(__file__).with_name("begun").touch(exist_ok=False)
while len(signals) < 2:
    time.sleep(0.01)
"""


@pytest.fixture
def folder(alone, tmp_path):
    (tmp_path / "outer.py").write_text(
        "import brittle\nimport pathlib\npathlib.Path(__file__ + '.ended').touch()"
    )
    (tmp_path / "brittle.py").write_text(BRITTLE)
    cb.up(executors=(1, 1))
    return tmp_path


def uses(folder, name, respite_ms=respite.RESPITE_MS):
    respite.RESPITE_MS = respite_ms
    sys.path.append(str(folder))
    importlib.import_module("outer")
    (folder / name).touch()


def state():
    return os.getpid(), sys.gettrace()


@pytest.mark.parametrize("timeout", [None, 3.0])
def test_the_import_ends_and_nothing_runs_after_it(folder, timeout):
    if timeout:  # for longer than a late function may go on otherwise
        (folder / "brittle.py").write_text(BRITTLE + f"time.sleep({GRACE_MS / 1000 + 0.5})")
    look = cb.function(state)
    before = look().get(PATIENCE)
    future = cb.function(uses, timeout=timeout)(folder, "first")
    eventually((folder / "begun").exists)
    if timeout is None:
        future.cancel()
    with pytest.raises(CallCancelled if timeout is None else CallTimeout):
        future.get(PATIENCE)
    cb.function(uses, name="next")(folder, "second").get(PATIENCE)
    assert [(folder / name).exists() for name in ("outer.py.ended", "first", "second")] == [True, False, True]
    assert look().get(PATIENCE) == before


def test_one_that_hangs_is_cut_short(folder):
    (folder / "brittle.py").write_text(BRITTLE + "time.sleep(3600)")
    look = cb.function(state)
    before = look().get(PATIENCE)
    future = cb.function(uses)(folder, "first", 500.0)
    eventually((folder / "begun").exists)
    future.cancel()
    assert look().get(PATIENCE) == before
