"""A file system that is really full: a small one, which only the program of each test sees."""

from __future__ import annotations

import subprocess
import sys
import tempfile
import textwrap
from collections.abc import Iterator
from pathlib import Path

import pytest

pytestmark = pytest.mark.processes

ROOT = Path(__file__).parents[2]
MOUNTED = 'mount -t tmpfs -o size=6m tmpfs "$0" && cd "$0" && exec "$@"'

BEGINNING = """
import contextlib, os
import cloudburst_nb as cb
from cloudburst_nb.errors import StorageFull

def put_until_refused(*sizes):
    keys = []
    for size in sizes:
        with contextlib.suppress(StorageFull):
            while True:
                cb.put(key := f"k{len(keys)}", key.ljust(size))
                keys.append(key)
                assert len(keys) < 20_000, "the disk does not fill"
    return keys

def fill_the_rest():
    with contextlib.suppress(OSError), open("filler", "wb", buffering=0) as file:
        while True:
            file.write(bytes(4096))
"""


@pytest.fixture
def folder() -> Iterator[str]:
    """Below a path as long as pytest's, a runtime would not make its directory."""
    with tempfile.TemporaryDirectory(dir="/tmp") as path:
        yield path


def run(folder: str, program: str) -> None:
    within = ["unshare", "--map-root-user", "--mount", "sh", "-c", MOUNTED, folder]
    if subprocess.run(["env", *within, "true"], capture_output=True, check=False).returncode:
        pytest.skip("no file system can be mounted here")
    command = [*within, sys.executable, "-c", BEGINNING + textwrap.dedent(program)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=150, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("restarts", [False, True])
def test_keys_can_be_deleted_when_they_have_filled_the_disk(folder, restarts):
    run(
        folder,
        f"""
        cb.up(executors=1, state_dir="state")
        keys = put_until_refused(1_000_000, 20_000, 1_000, 10)
        fill_the_rest()
        if {restarts}:
            cb.down()
            fill_the_rest()
            cb.up(executors=1, state_dir="state")
        assert cb.get("k0") == "k0".ljust(1_000_000)
        for key in keys:
            cb.delete(key)
        assert cb.keys() == []
        assert len(put_until_refused(1_000_000)) >= 2
        cb.down()
        """,
    )


def test_a_key_can_be_deleted_whatever_size_was_written_over_it_at_a_full_disk(folder):
    run(
        folder,
        """
        from cloudburst_runtime.shell.storage import LmdbStorage
        for pages in range(380, 520):
            storage = LmdbStorage("state")
            storage.write({b"k": bytes(4096 * pages)})
            fill_the_rest()
            with contextlib.suppress(StorageFull):
                storage.write({b"k": bytes(4096 * pages)})
            storage.write({b"k": None, b"deleted": b"k"})
            storage.close()
            os.remove("filler")
            os.remove("state/data.mdb")
        """,
    )


def test_a_small_store_needs_little_room(folder):
    run(
        folder,
        """
        fill_the_rest()
        os.truncate("filler", os.path.getsize("filler") - 1_000_000)
        cb.up(executors=1, state_dir="state")
        assert len(put_until_refused(10_000)) > 20
        cb.down()
        """,
    )


def test_puts_to_two_stores_are_refused_before_either_cannot_take_what_the_other_has(folder):
    run(
        folder,
        """
        cb.up(executors=1, state_dir="state", stores=2, replication=2)
        cb.replicate("k0", 2)  # it waits until both stores are there
        keys = put_until_refused(100_000, 3_000)
        for key in keys:
            cb.delete(key)
        assert keys and cb.keys() == []
        cb.down()
        """,
    )


@pytest.mark.parametrize("owner", ["node", "s2"])
def test_down_warns_if_the_disk_has_no_room_for_what_was_acknowledged(folder, owner):
    run(
        folder,
        f"""
        import pytest
        from cloudburst_runtime.anna.owners import Owners
        from cloudburst_runtime.messages import Members, Ring
        cb.up(executors=1, state_dir="state", durability="memory", stores=2, replication=1)
        cb.replicate("any", 1)  # it waits until both stores are there
        owners = Owners(Ring(1, Members(["node", "s2"]), 1))
        key = next(key for key in map(str, range(99)) if owners.of(key) == ({owner!r},))
        fill_the_rest()
        cb.put(key, bytes(3_000_000))
        with pytest.warns(RuntimeWarning, match="no room"):
            cb.down()
        """,
    )


def test_what_is_written_at_the_end_leaves_room_to_delete_it(folder):
    run(
        folder,
        """
        import random, warnings
        cb.up(executors=1, state_dir="state")
        fill_the_rest()
        luck = random.Random(0)
        with contextlib.suppress(StorageFull):
            for _ in range(400):
                cb.put(luck.randbytes(16).hex(), "y" * 600, durability="memory")
        with warnings.catch_warnings(action="ignore"):
            cb.down()
        cb.up(executors=1, state_dir="state")
        assert cb.keys()
        for key in cb.keys():
            cb.delete(key)
        cb.down()
        """,
    )


@pytest.mark.parametrize(("keys", "puts"), [(1, 200), (60, 1)])
def test_the_end_writes_whatever_there_was_room_for_before(folder, keys, puts):
    run(
        folder,
        f"""
        from cloudburst_runtime.anna.logs import Leeway
        from cloudburst_runtime.shell.storage import LmdbStorage
        storage = LmdbStorage("state")
        storage.write({{b"old %d" % number: bytes(10_000) for number in range(25)}})
        fill_the_rest()
        changes = {{b"%d/%d" % (key, seq): None for key in range({keys}) for seq in range({puts})}}
        changes |= {{b"%d/{puts}" % key: bytes(5_000 // {keys}) for key in range({keys})}}
        storage.write(changes, Leeway.MOST)
        """,
    )


def test_a_spill_file_that_cannot_be_made_is_a_full_disk_and_is_made_when_there_is_room(folder):
    run(
        folder,
        """
        os.environ["XDG_RUNTIME_DIR"] = os.getcwd()
        cb.up(executors=1, store_memory=50_000)
        fill_the_rest()
        keys = put_until_refused(20_000)
        os.remove("filler")
        cb.put("more", "x" * 40_000)
        assert [cb.get(key) for key in keys] == [key.ljust(20_000) for key in keys] != []
        cb.down()
        """,
    )


def test_a_function_that_the_disk_has_already_needs_no_room_and_a_new_one_hinders_no_deletion(folder):
    run(
        folder,
        """
        def sized(name):
            ballast = name * 6_000
            return cb.function(lambda: len(ballast), name=name)

        cb.up(executors=1, state_dir="state")
        old = sized("a")
        keys = put_until_refused(100_000, 3_000, 100)
        cb.down()
        fill_the_rest()
        cb.up(executors=1, state_dir="state")
        assert old().get() == 6_000
        cb.down()
        new = sized("b")
        cb.up(executors=1, state_dir="state")
        assert len(cb.keys()) == len(keys)
        for key in keys:
            cb.delete(key)
        assert new().get() == 6_000
        cb.down()
        """,
    )


@pytest.mark.parametrize("nbytes", [150_000, 700_000])
def test_the_rest_of_an_atomic_call_is_published_at_a_start_though_the_disk_is_full(folder, nbytes):
    run(
        folder,
        f"""
        def start():
            cb.up(executors=1, state_dir="state", store_memory=1_000_000)

        def both():
            for key in cb.keys("k"):  # so that no other value stays in memory
                cb.get(key)
            return cb.get("a")[:3], cb.get("b")[:3]

        @cb.function
        def write(cloudburst):
            cloudburst.put("a", "new")
            cloudburst.put("b", "new".ljust({nbytes}))

        start()
        cb.put("a", "old")
        cb.put("b", "old")
        cb.put("room", bytes({nbytes} * 3 // 2))
        put_until_refused(100_000, 3_000)
        cb.delete("room")
        assert "no room" in str(write(consistency="atomic").exception())
        assert both() == ("new", "old")
        cb.down()
        fill_the_rest()
        start()
        assert cb.get("b")[:3] == both()[1] == "new"
        for key in cb.keys("k"):
            cb.delete(key)
        cb.down()
        start()
        assert both() == ("new", "new")
        cb.down()
        """,
    )


@pytest.mark.parametrize("goes_on", [True, False])
def test_what_a_store_has_left_is_waited_for_while_its_heir_finds_no_room(folder, goes_on):
    run(
        folder,
        f"""
        import signal, sys, warnings
        sys.path.append({str(ROOT)!r})
        from cloudburst_nb.errors import CallTimeout
        from tests.processes.watching import directory_of, eventually, pid_of

        client = cb.up(executors=1, state_dir="state", stores=2, replication=1)
        cb.stores()
        keys = [f"k{{number}}" for number in range(30)]
        for key in keys:
            cb.put(key, key.ljust(30_000))
        open("state/s2/notes", "w").close()  # so the directory stays, and its file has to be copied
        fill_the_rest()
        os.truncate("filler", os.path.getsize("filler") - 100_000)
        os.kill(pid_of(directory_of(client), "s2"), signal.SIGKILL)
        [line] = eventually(lambda: cb.status().damage)
        assert "no room to take over what s2 has left" in line, line
        for key in keys:
            with contextlib.suppress(CallTimeout):
                cb.get(key, timeout=0.02)
        if not {goes_on}:
            warnings.simplefilter("error")
            cb.down()
        os.unlink("filler")
        if not {goes_on}:
            cb.up(executors=1, state_dir="state")
        assert [cb.get(key, timeout=60).strip() for key in keys] == keys
        assert cb.status().damage == []
        cb.down()
        """,
    )


@pytest.mark.parametrize("stores", [2, 3])
def test_heir_after_heir_has_all_keys_though_the_disk_is_full(folder, stores):
    """With more copies than one, the other stores begin to make up for the dead one's, which takes room."""
    run(
        folder,
        f"""
        import signal, sys
        sys.path.append({str(ROOT)!r})
        from tests.processes.watching import directory_of, eventually, pid_of

        def counts():
            return {{store.name: store.keys for store in cb.stores()}}

        client = cb.up(executors=1, state_dir="state", stores={stores}, replication=1)
        cb.stores()
        keys = [f"k{{number}}" for number in range(30)]
        for key in keys:
            cb.put(key, key.ljust(10_000))
        fill_the_rest()
        shares, dead = counts(), "s2"
        for heir in ("s{stores + 1}", "s{stores + 2}"):
            os.kill(pid_of(directory_of(client), dead), signal.SIGKILL)
            shares[heir], dead = shares.pop(dead), heir
            assert [cb.get(key, timeout=60).strip() for key in keys] == keys
            eventually(lambda: counts() == shares)
        assert cb.status().damage == []
        cb.down()
        """,
    )
