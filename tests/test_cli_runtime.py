"""The commands up, status, kv and down on a real runtime, each in a process of its own."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[1]
Command = Callable[..., tuple[int, str, str]]
MODULE = ("-m", "cloudburst_nb.cli")
COLLECTING = """
import atexit, gc, sys
atexit.register(lambda: runtimes.state.detached.clear() or gc.collect())  # the last thing that is done
from cloudburst_nb import cli, runtimes
sys.exit(cli.main())
"""

pytestmark = pytest.mark.processes


@pytest.fixture
def command(tmp_path: Path) -> Iterator[Command]:
    roots = [str(ROOT), str(ROOT / "runtime"), str(ROOT / "kernel_ext")]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(roots), "XDG_RUNTIME_DIR": str(tmp_path)}
    environment.pop("CLOUDBURST_ADDRESS", None)

    def execute(*arguments: str, starts: tuple[str, str] = MODULE) -> tuple[int, str, str]:
        done = subprocess.run(
            [sys.executable, "-W", "always", *starts, *arguments],
            env=environment,
            capture_output=True,
            text=True,
            timeout=30,
            check=False,
        )
        return done.returncode, done.stdout, done.stderr

    yield execute
    execute("down")


def test_a_runtime_outlives_the_command_that_starts_it_until_down(command: Command) -> None:
    status, address, err = command("up", "--executors", "1:1")
    assert (status, err) == (0, "")
    assert address.startswith("unix:")
    assert address.strip() in command("status")[1]
    assert command("kv", "put", "n", "3", "--lattice", "counter") == (0, "", "")
    assert command("kv", "put", "n", "4", "--lattice", "counter") == (0, "", "")
    assert command("kv", "get", "n") == (0, "7\n", "")
    latest, first = (line.split() for line in command("kv", "history", "n")[1].splitlines())
    assert latest[4] == first[4] == "counter"
    assert command("kv", "get", "n", "--version", first[0]) == (0, "3\n", "")
    assert command("kv", "put-set", "names", "Ada", "7") == (0, "", "")
    assert command("kv", "put-set", "names", "Bob") == (0, "", "")
    assert command("kv", "get-set", "names") == (0, "7\nAda\nBob\n", "")
    assert "key 'n' has no set but int" in command("kv", "get-set", "n")[2]
    assert command("kv", "delete", "names") == (0, "", "")
    assert command("kv", "keys") == (0, "n\n", "")
    assert command("kv", "delete", "n") == (0, "", "")
    assert command("kv", "get", "n") == (1, "", "cloudburst-nb: there is no key 'n' in the store\n")
    assert command("kv", "replicate", "n", "3") == (0, "", "")
    assert "replication: 1\n" in command("kv", "stats")[1]
    status, out, err = command("kv", "replicate", "n", "0")
    assert (status, out) == (2, "")
    assert "copies is a number from 1 to 64; not 0" in err
    assert command("down") == (0, "", "")
    assert command("status", address.strip())[0] == 1


def test_a_prefix_that_is_no_text_is_refused_in_one_line(command: Command) -> None:
    command("up", "--executors", "1:1")
    told = "cloudburst-nb: a prefix must be valid Unicode: '\\udcff'\n"
    assert command("kv", "keys", "\udcff") == (1, "", told)


def test_what_a_called_function_prints_is_told_apart_from_its_result(command: Command) -> None:
    address = command("up", "--executors", "1:1")[1].strip()
    define = (
        f"import cloudburst_nb as cb, sys; cb.connect({address!r}); "
        "cb.function(lambda x: print('out', end='') or print('err', file=sys.stderr) or 1 / x, name='f')"
    )
    assert command(starts=("-c", define)) == (0, "", "")
    assert command("call", "f", "2") == (0, "0.5\n", "out\nerr\n")
    status, out, err = command("call", "f", "0")
    assert (status, out) == (1, "")
    assert err.startswith("out\nerr\ncloudburst-nb: f: ZeroDivisionError")


def test_no_warning_says_that_the_runtime_still_runs(command: Command) -> None:
    status, _, err = command("up", "--executors", "1:1", starts=("-c", COLLECTING))
    assert (status, err) == (0, "")


def test_of_several_runtimes_the_latest_is_meant_and_then_the_one_before(command: Command) -> None:
    first, second = (command("up", "--executors", "1:1")[1].strip() for _ in range(2))
    assert second in command("status")[1]
    assert command("down") == (0, "", "")
    assert first in command("status")[1]
    assert command("down") == (0, "", "")
    assert "no runtime is known" in command("down")[2]


def test_a_runtime_that_something_else_has_ended_is_not_meant_any_more(command: Command) -> None:
    first, second = (command("up", "--executors", "1:1")[1].strip() for _ in range(2))
    end = f"import cloudburst_nb as cb; cb.connect({second!r}).shutdown()"
    roots = os.pathsep.join([str(ROOT), str(ROOT / "runtime")])
    subprocess.run(
        [sys.executable, "-c", end], env={**os.environ, "PYTHONPATH": roots}, check=True, timeout=30
    )
    until = time.monotonic() + 30
    while os.path.exists(second.removeprefix("unix:")) and time.monotonic() < until:
        time.sleep(0.01)
    assert first in command("status")[1]
    assert command("down") == (0, "", "")
    assert "no runtime is known" in command("down")[2]


def test_a_runtime_in_the_foreground_is_found_too(
    command: Command, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    line = [sys.executable, "-m", "cloudburst_nb.cli", "up", "--foreground", "--executors", "1:1"]
    with subprocess.Popen(line, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        address = process.stdout.readline().strip()
        until = time.monotonic() + 30
        while address not in (told := command("status")[1]) and time.monotonic() < until:
            pass
        process.send_signal(signal.SIGINT)
    assert address in told
    assert process.returncode == 0
    assert "no runtime is known" in command("status")[2]
