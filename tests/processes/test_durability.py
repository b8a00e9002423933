"""State that outlives its runtime, whatever ends the processes.

How long the processes are killed again and again: 5 seconds, or as ``CLOUDBURST_NB_CRASH_SECONDS`` says.
"""

from __future__ import annotations

import contextlib
import os
import random
import signal
import subprocess
import sys
import time
import warnings
from pathlib import Path

import lmdb
import numpy as np
import psutil
import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import RuntimeUnavailable, StorageError, StorageFull
from cloudburst_runtime.anna.logs import Leeway
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.lattices.wrap import is_shared
from cloudburst_runtime.launch import local, zygote
from cloudburst_runtime.shell import arena_file
from cloudburst_runtime.shell.clock import RuntimeClock, wall_us
from cloudburst_runtime.shell.disks import open_state, take_over
from cloudburst_runtime.shell.storage import LOCK_NAME, SLACK_BYTES, LmdbStorage, claim
from tests.full_disks import no_room_for_bytes
from tests.processes.elsewhere import settled
from tests.processes.test_arena import used
from tests.processes.watching import (
    DEADLINE,
    Script,
    alive,
    directory_of,
    eventually,
    node_of,
    nothing_left,
    pid_of,
    processes_of,
    supervisor_of,
)

pytestmark = pytest.mark.usefixtures("alone")

CRASH_SECONDS = float(os.environ.get("CLOUDBURST_NB_CRASH_SECONDS", "5"))
WRITERS = 4
HOUR_US = 3_600_000_000

LOAD = """
import threading
import cloudburst_nb as cb

client = cb.up(executors=1, state_dir={state_dir!r})
print(client.address, flush=True)
said = threading.Lock()

def write(writer):
    number = {begin}
    while True:
        number += 1
        cb.put(f"last/{{writer}}", number)
        cb.put(f"all/{{writer}}/{{number}}", bytes([number % 256]) * (number % 2000))
        cb.put("count", 1, lattice="counter")
        with said:
            print(writer, number, flush=True)

threads = [threading.Thread(target=write, args=(writer,), daemon=True) for writer in range({writers})]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
"""


class Acknowledged:
    """What the writers were told is in the store."""

    def __init__(self) -> None:
        self.last = dict.fromkeys(range(WRITERS), 0)
        self.all: list[tuple[int, int]] = []

    def note(self, lines: str) -> None:
        for line in lines.splitlines():
            if line.count(" ") == 1 and line.endswith(tuple("0123456789")):
                writer, number = map(int, line.split())
                self.last[writer] = number
                self.all.append((writer, number))

    def check(self, runs: int) -> None:
        """All of it is there: nothing is older, and nothing was counted twice.

        In each run, each writer was interrupted once at most.
        """
        kept = set(cb.keys("all/"))
        assert not {f"all/{writer}/{number}" for writer, number in self.all} - kept
        for writer, number in self.last.items():
            assert cb.get(f"last/{writer}", 0) >= number
        for writer, number in self.all:
            assert cb.get(f"all/{writer}/{number}") == bytes([number % 256]) * (number % 2000)
        assert len(self.all) <= cb.get("count", 0) <= len(self.all) + runs * WRITERS


def kill_everything(load: Script, directory: str, luck: random.Random) -> None:
    """End processes at once, or one of them, on which the others must end by themselves."""
    pids = [load.pid, *processes_of(directory)]
    if luck.random() < 0.5:
        pids = [luck.choice(pids)]
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):  # it has noticed the end of one before
            os.kill(pid, signal.SIGKILL)


def test_every_acknowledged_put_survives_kill_9_of_any_process(tmp_path: Path) -> None:
    luck = random.Random(7)
    acknowledged = Acknowledged()
    begin, runs = 0, 0
    end = time.monotonic() + CRASH_SECONDS
    while time.monotonic() < end or runs < 2:
        runs += 1
        text = LOAD.format(state_dir=str(tmp_path / "state"), begin=begin, writers=WRITERS)
        with Script(text) as load:
            directory = load.line().removeprefix("unix:")
            time.sleep(luck.uniform(0.05, 1.5))
            kill_everything(load, directory, luck)
            acknowledged.note(load.end(signal.SIGKILL))
            eventually(lambda directory=directory: not processes_of(directory))
        arena_file.remove_runtime(directory)
        begin += 100_000
        cb.up(executors=1, state_dir=tmp_path / "state")
        acknowledged.check(runs)
        cb.down()
    assert acknowledged.all


@pytest.mark.parametrize("stores", [1, 3])
def test_large_sets_and_maps_that_grew_bit_by_bit_come_back_after_kill_9(tmp_path: Path, stores: int) -> None:
    words = {f"word {number:020}" for number in range(15_000)}
    weights = {layer: np.zeros(20_000) for layer in range(8)}
    for run in range(3):
        client = cb.up(executors=1, state_dir=tmp_path, stores=stores)
        if not run:
            cb.put("words", words)
            cb.put("weights", weights, lattice="map")
        assert cb.get("words") == words
        np.testing.assert_equal(cb.get("weights"), weights)
        for number in range(10 * run, 10 * run + 10):
            words.add(str(number))
            weights[number % 8] = np.full(20_000, float(number))
            cb.put("words", {str(number)})
            cb.put("weights", {number % 8: weights[number % 8]}, lattice="map")
        directory = directory_of(client)
        for pid in processes_of(directory):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        eventually(lambda directory=directory: not processes_of(directory))
        cb.down()


def test_functions_dags_and_state_come_back(tmp_path: Path) -> None:
    cb.up(executors=1, state_dir=tmp_path)
    cb.dag("twice", cb.function(lambda x: 2 * x, name="double"))
    cb.dag("gone", cb.get_function("double"))
    cb.delete_dag("gone")
    cb.put("array", np.arange(100_000))
    cb.put("names", {"Ada"})
    cb.function(lambda cloudburst: cloudburst.put("calls", 1, lattice="counter"), name="count")().get()
    cb.put("deleted", 1)
    cb.delete("deleted")
    cb.get_function("double")(1).get()
    cb.down()
    cb.runtimes.state.known.clear()
    cb.up(executors=1, state_dir=tmp_path)
    assert (cb.functions(), cb.dags(), cb.keys()) == (
        ["count", "double"],
        ["twice"],
        ["array", "calls", "names"],
    )
    assert cb.get_dag("twice")(4).get() == 8
    assert np.array_equal(cb.get("array"), np.arange(100_000))
    cb.get_function("count")().get()
    assert cb.get("calls") == 2, "an executor counts under a name that none before it had"
    assert cb.function(lambda x: 3 * x, name="double")(4).get() == 12
    assert cb.status().functions == {"count": 1, "double": 2}


def test_a_function_that_is_registered_again_unchanged_keeps_its_version(tmp_path: Path) -> None:
    def register(factor: int) -> int:
        scaled = cb.function(lambda x: factor * x, name="scaled")
        assert scaled(2).get(timeout=30) == 2 * factor
        return scaled.version

    versions = []
    for factor in (3, 3, 4, 4):
        cb.up(executors=1, state_dir=tmp_path)
        versions.append(register(factor))
        cb.down()
        cb.runtimes.state.known.clear()
    assert versions == [1, 1, 2, 2]
    cb.up(executors=1, state_dir=tmp_path)
    assert [register(4), register(4)] == [2, 3]


def test_a_state_dir_in_use_is_refused_with_the_pid(tmp_path: Path) -> None:
    client = cb.up(executors=1, state_dir=tmp_path)
    pid = supervisor_of(directory_of(client))
    with Script(f"import cloudburst_nb as cb\ncb.up(state_dir={str(tmp_path)!r})") as other:
        other.end()
    assert f"in use by the runtime of process {pid}" in other.errors
    cb.put("still", "here")
    assert cb.get("still") == "here"


@pytest.mark.filterwarnings("ignore:the runtime still reads")
def test_a_state_that_takes_long_to_read_is_waited_for(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cb.up(executors=1, state_dir=tmp_path)
    cb.put("kept", 7)
    cb.down()
    monkeypatch.setattr(local, "START_SECONDS_MAX", 0.0)
    cb.up(executors=1, state_dir=tmp_path)
    assert cb.get("kept") == 7


def test_whoever_waits_for_a_state_is_told_so(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(local, "START_SECONDS_MAX", 0.0)
    monkeypatch.setattr(local, "LOOK_SECONDS", 0.0)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:

        def answer(said: str, stacklevel: int) -> None:
            assert "still reads what is kept in /state" in said
            assert process.stdin is not None
            process.stdin.write(b"ready\n")
            process.stdin.flush()

        monkeypatch.setattr("warnings.warn", answer)
        assert process.stdout is not None
        local._await_state(process, process.stdout, "/state")  # returns, since it was told and then answered
        assert process.stdout.readline() == b"ready\n"


def test_a_start_that_is_interrupted_lets_go_of_the_state(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # A first start may be ended while its file is still empty, of which the next one warns.
    cb.up(executors=1, state_dir=tmp_path)
    cb.down()
    started: list[int] = []

    def interrupted(process: subprocess.Popen[bytes], *_: object) -> None:
        supervisor = psutil.Process(process.pid)
        node = eventually(supervisor.children, DEADLINE)[0]
        node.suspend()  # as if it had much to read
        started.append(node.pid)
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(local, "_await_state", interrupted, raising=False)
        patch.setattr(local, "_await_ready", interrupted)
        with pytest.raises(KeyboardInterrupt):
            cb.up(executors=1, state_dir=tmp_path)
    try:
        eventually(lambda: not alive(started[0]), DEADLINE)
        cb.up(executors=1, state_dir=tmp_path)
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(started[0], signal.SIGKILL)


def test_a_full_disk_is_told_as_the_reason_why_state_dir_cannot_be_used(tmp_path: Path) -> None:
    with no_room_for_bytes(), pytest.raises(StorageError, match=r"state_dir .* cannot be used: .*too large"):
        claim(str(tmp_path / "state"))
    with claim(str(tmp_path / "state")):
        pass


def test_a_state_dir_that_cannot_be_used_is_refused(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(RuntimeUnavailable, match=r"state_dir .*file cannot be used"):
        cb.up(executors=1, state_dir=tmp_path / "file")


@pytest.mark.parametrize("text", ["mine", "9" * 21, "4711\n"])
def test_a_file_of_the_users_is_not_taken_for_the_lock(tmp_path: Path, text: str) -> None:
    (tmp_path / "lock").write_text("mine")
    with claim(str(tmp_path)):
        pass
    (tmp_path / LOCK_NAME).write_text(text)
    with pytest.raises(StorageError, match=rf"has a file '{LOCK_NAME}' that no runtime has written"):
        claim(str(tmp_path))
    assert (tmp_path / LOCK_NAME).read_text() == text
    assert (tmp_path / "lock").read_text() == "mine"


@pytest.fixture
def filled(tmp_path: Path) -> Path:
    """The file of a runtime that has ended."""
    cb.up(executors=1, state_dir=tmp_path)
    for number in range(300):
        cb.put(f"key/{number}", f"value {number} " * 5, durability="memory")
    cb.put("large", np.full(50_000, 7))
    cb.down()
    return tmp_path / "node" / "data.mdb"


def test_damage_is_said_and_what_is_intact_is_there(filled: Path) -> None:
    data = filled.read_bytes()
    for number in (b"7", b"8"):  # wherever it is: a page that was written anew leaves the old one behind
        data = data.replace(b"value " + number + b" value", b"valve " + number + b" value")
    filled.write_bytes(data)
    with pytest.warns(UserWarning, match="part of the state is damaged") as warned:
        client = cb.up(executors=1, state_dir=filled.parent.parent)
    assert "key 'key/7'" in str(warned[0].message)
    assert len(client.status().damage) == 2
    with pytest.raises(cb.errors.StorageError, match="key 'key/7' is damaged"):
        cb.get("key/7")
    assert cb.get("key/9") == "value 9 " * 5
    cb.put("key/7", "new")
    assert cb.get("key/7") == "new"


def test_a_torn_file_is_said_and_what_is_intact_is_there(filled: Path) -> None:
    data = filled.read_bytes()
    filled.write_bytes(data[: len(data) * 3 // 4])
    with pytest.warns(UserWarning, match="cut off"):
        cb.up(executors=1, state_dir=filled.parent.parent)
    assert cb.keys("key/")
    assert (filled.parent / "damaged-1.mdb").exists()
    cb.put("more", 1)
    cb.down()
    cb.up(executors=1, state_dir=filled.parent.parent)
    assert cb.get("more") == 1


def test_an_empty_file_is_said(filled: Path) -> None:
    filled.write_bytes(b"")
    with pytest.warns(UserWarning, match="is empty"):
        cb.up(executors=1, state_dir=filled.parent.parent)
    cb.put("more", 1)
    assert cb.keys() == ["more"]


def test_an_empty_file_of_another_store_takes_no_room_to_be_passed_over(tmp_path: Path) -> None:
    config = Config(state_dir=str(tmp_path))
    disk = open_state(config, "node")
    assert disk is not None
    (tmp_path / "s2").mkdir()
    (tmp_path / "s2" / "data.mdb").touch()
    with no_room_for_bytes():
        take_over(config, disk, ReplicaCore(config, "node", disk.found))
    disk.storage.close()
    assert disk.found.said == [f"{tmp_path}/s2/data.mdb is empty: the store s2 has left nothing"]
    assert not (tmp_path / "s2").exists()


def test_what_else_lies_in_a_state_dir_stays(tmp_path: Path) -> None:
    strangers = [tmp_path / name / "notes.txt" for name in ("src", "s2", "data")]
    for stranger in strangers:
        stranger.parent.mkdir()
        stranger.write_text("not to be touched")
    with pytest.raises(ValueError, match="names no directory"):
        cb.up(executors=1, state_dir="")
    cb.up(executors=1, state_dir=tmp_path)
    cb.put("k", 1)
    cb.down()
    assert [stranger.read_text() for stranger in strangers] == ["not to be touched"] * 3


def test_a_full_disk_is_an_error_to_the_writer(tmp_path: Path) -> None:
    client = cb.up(executors=1, state_dir=tmp_path, disk_limit=1_000_000)
    cb.put("small", "first")
    with pytest.raises(StorageFull, match="no room"):
        cb.put("small", np.zeros(2_000_000, np.uint8))
    assert cb.get("small") == "first"
    cb.put("small", "second")
    assert cb.get("small") == "second"
    directory = directory_of(client)
    cb.down()
    eventually(lambda: nothing_left(directory), DEADLINE)


def test_each_small_key_of_a_full_store_can_be_deleted(tmp_path: Path) -> None:
    """Also one in a page that has no room for its value and its deletion at once."""
    cb.up(executors=1, state_dir=tmp_path, disk_limit=100_000)
    with pytest.raises(StorageFull):  # noqa: PT012
        for number in range(10_000):
            cb.put(f"k{number * 7919 % 1_000_003}", "x" * 10)
    for key in cb.keys("k"):
        cb.delete(key)
    assert cb.keys() == []


def test_a_limit_below_what_is_there_lets_keys_be_deleted(tmp_path: Path) -> None:
    cb.up(executors=1, state_dir=tmp_path)
    for number in range(10):
        cb.put(f"key/{number}", "x" * 30_000)
    cb.put("count", 1, lattice="counter")
    cb.down()
    cb.up(executors=1, state_dir=tmp_path, disk_limit=150_000)
    with pytest.raises(StorageFull):
        cb.put("more", "x" * 30_000)
    for key in cb.keys("key/"):
        cb.delete(key)
    cb.put("more", "x" * 30_000)
    assert cb.keys() == ["count", "more"]


@pytest.mark.parametrize(
    ("option", "wrong"),
    [
        ("stores", "3"),
        ("stores", (1, 2, 3)),
        ("stores", (1, True)),
        ("replication", "x"),
        ("replication", 1.5),
    ],
)
def test_numbers_of_stores_are_whole_numbers(option: str, wrong: object) -> None:
    with pytest.raises(TypeError, match=f"{option} is a whole number"):
        cb.up(**{option: wrong})


def test_a_state_dir_is_a_path() -> None:
    with pytest.raises(ValueError, match="a path has no NUL in it"):
        cb.up(state_dir="a\0b")


@pytest.mark.parametrize("option", ["history", "store_memory", "disk_limit"])
def test_limits_are_whole_numbers(option: str) -> None:
    for wrong in ("5", 1.5, True):
        with pytest.raises(TypeError, match=f"{option} is .* a whole number"):
            cb.up(**{option: wrong})
    for wrong in (-1, 2**70):
        with pytest.raises(ValueError, match=f"{option} is .* not {wrong}"):
            cb.up(**{option: wrong})


def test_values_larger_than_memory_are_on_disk_until_they_are_asked_for(tmp_path: Path) -> None:
    cb.up(executors=1, store_memory=3_000_000)
    for number in range(8):
        cb.put(f"large/{number}", np.full(1_000_000, number, np.uint8))
    assert [int(cb.get(f"large/{number}").max()) for number in range(8)] == list(range(8))
    total = cb.function(lambda large: int(large.sum()), name="total")
    assert total(cb.ref("large/1")).get() == 1_000_000
    cb.put("large/3", 0)
    cb.delete("large/4")
    assert cb.get("large/3") == 0
    assert cb.keys("large/") == [f"large/{number}" for number in range(8) if number != 4]


def test_durability_is_asked_for_per_put_and_per_client(tmp_path: Path) -> None:
    client = cb.up(executors=1)
    with pytest.raises(ValueError, match="needs a runtime with a state_dir"):
        cb.put("k", 1, durability="disk")
    with pytest.raises(ValueError, match="one of disk, memory"):
        cb.put("k", 1, durability="tape")
    cb.down()
    client = cb.up(executors=1, state_dir=tmp_path, durability="memory")
    for number in range(50):
        cb.put("k", number)
    assert cb.connect(client.address, durability="disk").get("k") == 49
    cb.put("k", 50)
    cb.connect(client.address, durability="memory").put("k", 51)
    cb.down()
    with lmdb.open(str(tmp_path / "node" / "data.mdb"), subdir=False, lock=False, readonly=True) as env:
        assert env.info()["last_txnid"] < 50, "each put was waited for"
    cb.up(executors=1, state_dir=tmp_path)
    assert cb.get("k") == 51, "an orderly end writes what was not waited for"


def test_an_orderly_end_writes_what_was_acknowledged_though_it_is_over_the_limit(tmp_path: Path) -> None:
    cb.up(executors=1, state_dir=tmp_path, durability="memory", disk_limit=300_000)
    cb.put("k", "x" * 500_000)
    cb.down()
    cb.up(executors=1, state_dir=tmp_path, disk_limit=300_000)
    assert cb.get("k") == "x" * 500_000
    cb.delete("k")


def test_a_store_that_begins_over_its_limit_acknowledges_nothing_that_it_has_no_room_for(tmp_path) -> None:
    cb.up(executors=1, state_dir=tmp_path, durability="memory", disk_limit=300_000)
    cb.put("k", "x" * 500_000)
    cb.down()
    cb.up(executors=1, state_dir=tmp_path, durability="memory", disk_limit=300_000)
    with pytest.raises(StorageFull):
        cb.put("more", "x" * 500_000)
    cb.delete("k")
    cb.put("less", "x" * 100_000)


def test_a_file_far_over_its_limit_takes_no_further_record_though_a_page_has_room(tmp_path: Path) -> None:
    """Else what other stores hand it would go on splitting pages, and so making room for more."""
    with contextlib.closing(LmdbStorage(str(tmp_path), 100_000)) as storage:
        storage.write({b"handed": bytes(100_000 + SLACK_BYTES), b"old": b"1"}, Leeway.ALL)
        with pytest.raises(StorageFull):
            storage.write({b"new": b"1"})
        storage.write({b"old": None, b"later": b"2"})
        storage.write({b"handed": None})
        storage.write({b"new": b"1"})


def test_a_write_that_the_limit_on_a_files_length_cuts_short_has_found_no_room(tmp_path: Path) -> None:
    with contextlib.closing(LmdbStorage(str(tmp_path))) as storage:
        with no_room_for_bytes(beyond=50_001), pytest.raises(StorageFull):
            storage.write({b"k": bytes(100_000)})
        storage.write({b"k": bytes(100_000)})


def test_keys_that_are_deleted_before_they_are_written_do_not_evade_the_limit(tmp_path: Path) -> None:
    cb.up(executors=1, state_dir=tmp_path, durability="memory", disk_limit=100_000)
    luck = random.Random(0)
    for _ in range(2_000):
        with contextlib.suppress(StorageFull):
            cb.put(key := luck.randbytes(100).hex(), 1)
            cb.delete(key)
    assert (tmp_path / "node" / "data.mdb").stat().st_size < 300_000


@pytest.mark.parametrize("store", ["node", "s2"])
def test_the_owner_is_told_of_a_store_that_had_to_be_killed_at_the_end(tmp_path, monkeypatch, store) -> None:
    (tmp_path / "hasty.py").write_text(f"import {zygote.__name__} as it; it.SAVE_MILLISECONDS_MAX = 300")
    monkeypatch.syspath_prepend(tmp_path)
    client = cb.up(executors=1, stores=2, state_dir=tmp_path / "state", preload=["hasty"])
    directory = directory_of(client)
    eventually(lambda: settled(client, "node", "s2"))
    node = node_of(directory).pid
    os.kill(node if store == "node" else pid_of(directory, store), signal.SIGSTOP)
    with pytest.warns(RuntimeWarning, match='durability="memory" may be lost'):
        cb.down()
    assert nothing_left(directory)


@pytest.mark.parametrize("is_stuck", [False, True])
def test_the_command_down_waits_for_the_stores_and_tells_of_them(tmp_path, is_stuck) -> None:
    directory = directory_of(client := cb.up(executors=1, stores=2, state_dir=tmp_path / "state"))
    eventually(lambda: settled(client, "node", "s2"))
    if is_stuck:
        os.kill(pid_of(directory, "s2"), signal.SIGSTOP)
    command = [sys.executable, "-m", "cloudburst_nb.cli", "down", client.address]
    told = subprocess.run(command, capture_output=True, text=True, timeout=120, check=True).stderr
    has_ended = not os.path.exists(directory)
    with warnings.catch_warnings(action="ignore"):  # the owner is told, too
        client.down()
    assert has_ended
    assert told.count(local.UNSAVED) == is_stuck


def test_who_waits_in_vain_for_the_end_is_told_which_process_still_runs(monkeypatch) -> None:
    directory = directory_of(cb.up(executors=1))
    told = pytest.warns(RuntimeWarning, match=f"still runs as process {supervisor_of(directory)}$")
    with monkeypatch.context() as patched, told, local.seen_out(directory):
        patched.setattr(local, "STOP_SECONDS_MAX", 0.01)


def test_a_function_says_of_each_put_whether_it_waits_for_the_disk(tmp_path: Path) -> None:
    @cb.function
    def put(cloudburst, key: str, durability: str | None) -> object:  # type: ignore[no-untyped-def]
        return cloudburst.put(key, key, durability=durability)

    cb.up(executors=1)
    with pytest.raises(ValueError, match="needs a runtime with a state_dir"):
        put("k", "disk").get(timeout=30)
    with pytest.raises(ValueError, match="one of disk, memory"):
        put("k", "tape").get(timeout=30)
    cb.down()
    directory = directory_of(cb.up(executors=1, state_dir=tmp_path, durability="memory"))
    pids = processes_of(directory)
    put("warm", None).get(timeout=30)
    assert put("disk", "disk").get(timeout=30)
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):  # it ended with another
            os.kill(pid, signal.SIGKILL)
    eventually(lambda: not processes_of(directory))
    cb.down()
    cb.up(executors=1, state_dir=tmp_path)
    assert cb.get("disk") == "disk"
    assert put("more", "memory").get(timeout=30)
    assert put.local("here", "memory")
    assert cb.get("here") == "here"


def test_what_executors_add_and_keep_side_by_side_goes_on_after_a_restart(tmp_path: Path) -> None:
    """No two executors that ever wrote to one store may have one name."""

    def note(cloudburst, number) -> None:
        cloudburst.put("count", 1, lattice="counter")
        cloudburst.put("notes", number, lattice="causal")

    for run in range(3):
        with cb.up(executors=(1, 1), state_dir=str(tmp_path)) as client:
            noted = client.function(note, name="note")
            cb.gather([noted(10 * run + number) for number in range(5)], timeout=DEADLINE)
            assert client.get("count") == 5 * (run + 1)
            assert len(client.get("notes", siblings=True)) == 5 * (run + 1)


def test_a_node_without_a_state_dir_imports_nothing_that_reads_one():
    code = (
        "import sys; from cloudburst_runtime.shell import node\n"
        "assert node.open_node(node.Config())[0] is None\n"
        "print(*sys.modules)"
    )
    imported = set(subprocess.check_output([sys.executable, "-c", code], text=True, timeout=60).split())
    readers = ("anna.recovery", "anna.inherit", "anna.commits", "shell.storage")
    assert not imported & {f"cloudburst_runtime.{name}" for name in readers}


def test_a_put_stays_though_the_wall_clock_was_set_back_since_another_client_s_and_a_restart(tmp_path):
    with cb.up(executors=1, state_dir=tmp_path) as first:
        RuntimeClock(directory_of(first)).reach(wall_us() + HOUR_US)  # as the node does
        first.put("now", "earlier")
        first.put("next time", "earlier")
        with cb.connect(first.address) as second:
            second.put("now", "later")
            assert second.get("now") == "later"
    with cb.up(executors=1, state_dir=tmp_path) as again:
        again.put("next time", "later")
        assert again.get("next time") == "later"


def test_a_runtime_s_clock_follows_the_wall_clock_of_its_node_and_of_no_client(monkeypatch):
    right, ahead = time.clock_gettime_ns, {time.CLOCK_REALTIME: HOUR_US * 1000}
    monkeypatch.setattr(time, "clock_gettime_ns", lambda which: right(which) + ahead.get(which, 0))
    client = cb.up(executors=1)
    client.put("k", 1)
    assert client.history("k")[0].time.timestamp() == pytest.approx(time.time(), abs=1_000)
    ahead.clear()
    clock = RuntimeClock(directory_of(client))
    clock._origin[0] -= HOUR_US  # as if the wall clock were set forward
    client.keys()
    eventually(lambda: clock.read() > wall_us() - HOUR_US / 2)


@pytest.mark.parametrize("stores", [1, 3])
def test_what_is_read_back_from_disk_lies_in_shared_memory_until_it_is_deleted(
    tmp_path: Path, stores: int
) -> None:
    arrays = {f"k{number}": np.full(1 << 18, number) for number in range(6)}
    with cb.up(executors=1, state_dir=tmp_path, stores=stores):
        for key, array in arrays.items():
            cb.put(key, array)
    with cb.up(executors=1, state_dir=tmp_path, stores=stores) as client:
        total = cb.function(np.sum, name="total")
        for key, array in arrays.items():
            assert total(cb.ref(key)).get(DEADLINE) == array.sum()
            assert np.array_equal(cb.get(key), array)
            assert is_shared(*client._shell.store("read", [key]))
        for key in arrays:
            cb.delete(key)
        eventually(lambda: used(client) < arrays["k0"].nbytes, DEADLINE, "the memory is given back")
