"""What is imported when, while a runtime starts."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

HOOK = """
import os, sys
if sys.argv[-1] == "owned":
    def note(event, arguments):
        if event in ("import", "os.fork"):
            with open(os.environ["EVENTS"], "a") as file:
                print(*arguments[:1] or [event], file=file)
    sys.addaudithook(note)
"""

LIFE = """
import os, cloudburst_nb as cb
with cb.up(executors=(2, 2), preload=["theirs"], {options}):
    cb.put("k", 1)
    assert cb.function(lambda x: x, name="same")(cb.ref("k")).get(timeout=60) == 1
    print(open(os.environ["EVENTS"]).read())
"""


@pytest.mark.processes
@pytest.mark.parametrize("options", ["", "stores=2", "state_dir='state'"])
def test_only_the_users_modules_are_imported_after_the_first_fork(options: str, tmp_path: Path) -> None:
    """Each later import would cost its process a copy of much that they share."""
    (tmp_path / "sitecustomize.py").write_text(HOOK)
    (tmp_path / "theirs.py").write_text("import colorsys")
    path = os.pathsep.join([str(tmp_path), *sys.path])
    environment = {**os.environ, "PYTHONPATH": path, "EVENTS": str(tmp_path / "events")}
    command = [sys.executable, "-c", LIFE.format(options=options)]
    events = subprocess.check_output(command, env=environment, cwd=tmp_path, text=True).split()
    first = events.index("os.fork")
    assert any(name.startswith("numpy.") for name in events[:first])
    late = {name for name in events[first:] if not name.startswith("lmdb.")}  # as it opens a file
    assert late - {"theirs"} == {"os.fork", "colorsys"}


def test_a_start_does_without_what_only_the_end_needs() -> None:
    text = "import sys, cloudburst_runtime.launch.local; sys.exit('shutil' in sys.modules)"
    subprocess.run([sys.executable, "-c", text], check=True)


def test_a_notebook_does_not_wait_for_modules_that_it_may_never_need() -> None:
    text = "import sys, cloudburst_nb; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", text], check=True, stdout=subprocess.PIPE, text=True)
    late = {
        "asyncio",
        "concurrent.futures.thread",
        "numpy",
        "IPython",
        "anywidget",
        "matplotlib",
        "multiprocessing",
        "ctypes",
        "hashlib",
        "subprocess",
        "cloudburst_runtime.shell.client",
        "cloudburst_runtime.wire",
    }
    assert late.isdisjoint(done.stdout.split())


@pytest.mark.processes
def test_what_an_import_prints_is_not_taken_for_a_refusal(tmp_path: Path) -> None:
    (tmp_path / "numpy.py").write_text("print('a word of advice', flush=True); raise ImportError")
    text = "import cloudburst_nb as cb; cb.up(executors=1, state_dir='state'); cb.put('k', 1)"
    subprocess.run([sys.executable, "-c", text], check=True, cwd=tmp_path)


@pytest.mark.processes
def test_a_start_does_not_look_at_the_modules_that_are_loaded() -> None:
    """What it learned of them would be stale by the first function, and some cannot be looked at."""
    odd = "import sys, json, weakref; sys.modules['odd'] = weakref.proxy(json)"
    text = f"import cloudburst_nb as cb; {odd}; cb.put('k', 1)"
    subprocess.run([sys.executable, "-c", text], check=True)
