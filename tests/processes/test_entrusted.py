"""Processes that write keys of their own without waiting for the store: nobody can tell."""

from __future__ import annotations

import contextlib
import itertools
import mmap
import os
import signal
import subprocess
import sys
import textwrap
import time
from pathlib import Path

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb.client import Client
from cloudburst_nb.errors import ExecutorLost, LatticeMismatch
from cloudburst_runtime.ids import NODE
from tests.processes.watching import eventually

pytestmark = pytest.mark.usefixtures("client")

LIMIT = 20.0


def left(client: Client) -> int:
    """How many keys this client is entrusted with."""
    return len(client._shell.core.requests.store.own.keys)


@pytest.fixture
def curious(client: Client, monkeypatch: pytest.MonkeyPatch) -> Client:
    """A client that holds nothing, so that others may write alone while it reads."""
    monkeypatch.setattr(client._shell.core.requests.store, "interest", None)
    return client


def test_whoever_hears_of_a_write_finds_it(curious: Client, tmp_path: Path) -> None:
    """A function says by a file what it has written, and goes on once that was read."""
    told, seen = tmp_path / "told", tmp_path / "seen"
    told.write_bytes(bytes(8))
    seen.write_bytes(bytes(8))

    @cb.function
    def tell(cloudburst, count):
        alone = 0
        with told.open("r+b", 0) as mine, seen.open("rb", 0) as theirs:
            for number in range(1, count + 1):
                cloudburst.put("entrusted/told", number)
                alone += "entrusted/told" in cloudburst._core.cache.own.keys
                os.pwrite(mine.fileno(), number.to_bytes(8), 0)
                while int.from_bytes(os.pread(theirs.fileno(), 8, 0)) < number:
                    os.sched_yield()  # there may be one processor for both
        return alone

    future = tell(500)
    with told.open("rb", 0) as theirs, seen.open("r+b", 0) as mine:
        while not future._is_done():  # `done` would read what `get` is to notice
            number = int.from_bytes(os.pread(theirs.fileno(), 8, 0))
            assert not number or cb.get("entrusted/told") >= number
            os.pwrite(mine.fileno(), number.to_bytes(8), 0)
            os.sched_yield()
    assert future.get(LIMIT) == 499


def test_what_several_add_is_all_there_whenever_somebody_looks(client: Client) -> None:
    @cb.function
    def add(cloudburst, number):
        cloudburst.put("joint/sum", 1, lattice="counter")
        cloudburst.put("joint/words", {number % 7: 1}, lattice="map[counter]")
        cloudburst.put("joint/seen", {number})
        cloudburst.put("joint/best", number, lattice="max")
        cloudburst.put("joint/table", {number: -number}, lattice="map")
        trust = cloudburst._core.cache.own.keys.get("joint/words")
        return trust is not None and trust.jointly

    look = cb.function(lambda cloudburst, key: cloudburst.get(key), name="look")
    # Begun here: an executor that made the first two puts would have the key to itself until another came.
    cb.put("joint/sum", 1, lattice="counter")
    cb.put("joint/words", {0: 1}, lattice="map[counter]")
    cb.put("joint/seen", {0})
    cb.put("joint/best", 0, lattice="max")
    jointly = []
    for end in range(70, 701, 70):
        jointly += cb.gather(add.map(range(max(end - 70, 1), end)), timeout=LIMIT)
        assert cb.get("joint/sum") == end
        assert cb.get("joint/seen") == set(range(end))
        assert cb.get("joint/best") == end - 1
        assert cb.get("joint/table") == {number: -number for number in range(1, end)}
        if end > 500:  # from now on an executor holds it, and is to hear of each addition
            assert look("joint/words").get(LIMIT) == dict.fromkeys(range(7), end // 7)
    assert all(jointly[:559])  # until the first look


def test_what_a_killed_executor_has_written_is_there(curious: Client) -> None:
    @cb.function(retries=0)
    def write(cloudburst, count):
        for number in range(count):
            cloudburst.put("entrusted/last", number)
            cloudburst.put("entrusted/sum", 1, lattice="counter")
        return os.getpid()

    def written() -> int:
        with contextlib.suppress(ExecutorLost):  # it was sent to the one that was killed just before
            return write(20).get(LIMIT)
        return 0

    for round_ in range(1, 6):
        os.kill(eventually(written), signal.SIGKILL)
        assert cb.get("entrusted/last") == 19
        assert cb.get("entrusted/sum") == 20 * round_


def test_what_a_client_that_is_gone_has_written_is_there(client: Client) -> None:
    code = f"""
        import os
        import numpy as np
        import cloudburst_nb as cb

        client = cb.connect({client.address!r})
        for number in range(10):
            cb.put("entrusted/small", number)
            cb.put("entrusted/large", np.full(100_000, number))
        assert len(client._shell.core.requests.store.own.keys) == 2
        os._exit(0)
    """
    subprocess.run([sys.executable, "-c", textwrap.dedent(code)], check=True, timeout=60)
    assert cb.get("entrusted/small") == 9
    assert cb.get("entrusted/large").tolist() == [9] * 100_000


@pytest.mark.parametrize("size", [10, 10_000, 1_000_000])
def test_an_array_is_stored_as_it_was(client: Client, size: int) -> None:
    @cb.function
    def first(cloudburst):
        return float(cloudburst.get("entrusted/array")[-1])

    array = np.zeros(size)
    for number in range(50):
        array[:] = number
        cb.put("entrusted/array", array)
        array[:] = -1
        assert cb.get("entrusted/array")[-1] == number
        if number % 10 == 9:
            assert first().get(LIMIT) == number


def test_a_client_reads_what_it_wrote_alone_until_others_write(client: Client) -> None:
    @cb.function
    def write(cloudburst, value):
        cloudburst.put("entrusted/mine", value)

    for number in range(5):
        cb.put("entrusted/mine", [number])
        cb.get("entrusted/mine").append("not in the store")
        assert cb.get("entrusted/mine") == [number]
    write("theirs").get(LIMIT)
    assert cb.get("entrusted/mine") == "theirs"
    cb.delete("entrusted/mine")
    assert cb.get("entrusted/mine", None) is None


def test_a_wrong_type_is_refused_at_once(client: Client) -> None:
    for number in range(5):
        cb.put("entrusted/type", number)
    with pytest.raises(LatticeMismatch):
        cb.put("entrusted/type", {1})
    assert cb.get("entrusted/type") == 4


def test_an_interrupt_does_not_cut_a_write(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    for _ in range(3):
        cb.put("entrusted/cut", 1, lattice="counter")
    own = client._shell.core.requests.store.own
    wrote = own.wrote
    monkeypatch.setattr(own, "wrote", lambda left: (signal.raise_signal(signal.SIGINT), wrote(left)))
    before = signal.signal(signal.SIGINT, signal.default_int_handler)  # as Jupyter does for each cell
    try:
        with pytest.raises(KeyboardInterrupt):
            cb.put("entrusted/cut", 5, lattice="counter")
    finally:
        signal.signal(signal.SIGINT, before)
    monkeypatch.undo()
    cb.put("entrusted/cut", 1, lattice="counter")
    assert cb.get("entrusted/cut") == 9


def test_an_alarm_does_not_cut_a_functions_write(client: Client) -> None:
    @cb.function
    def count(cloudburst):
        def late(*_):
            raise TimeoutError

        for _ in range(3):
            cloudburst.put("entrusted/late", 1, lattice="counter")
        own = cloudburst._core.cache.own
        wrote = own.wrote
        own.wrote = lambda left: (signal.raise_signal(signal.SIGALRM), wrote(left))
        before = signal.signal(signal.SIGALRM, late)
        try:
            cloudburst.put("entrusted/late", 5, lattice="counter")
        except TimeoutError:
            del own.wrote
            cloudburst.put("entrusted/late", 1, lattice="counter")
        finally:
            signal.signal(signal.SIGALRM, before)
        return cloudburst.get("entrusted/late")

    assert count().get(LIMIT) == 9


def test_every_version_is_in_the_history(client: Client) -> None:
    for number in range(6):
        cb.put("entrusted/past", number)
    assert left(client)
    versions = [each.version for each in cb.history("entrusted/past")]
    assert [cb.get("entrusted/past", version=each) for each in versions] == [5, 4, 3, 2, 1, 0]


def test_the_store_takes_a_flood_in_its_own_time(client: Client) -> None:
    """More than the buffer has room for, as fast as it goes."""
    for number in range(3_000):
        cb.put("entrusted/flood", f"{number:500}")
    assert int(cb.get("entrusted/flood")) == 2_999


def test_shared_memory_is_used_again(client: Client) -> None:
    array = np.zeros(1_000_000)
    cb.put("entrusted/again", array)
    pool = client._shell.arena._pool
    assert pool is not None
    before = pool.count
    for _ in range(100):
        cb.put("entrusted/again", array)
    assert pool.count <= before + 3


@pytest.mark.parametrize("writes", [False, True])
def test_a_cancel_ends_who_does_not_wait_for_the_store(curious: Client, tmp_path: Path, writes: bool) -> None:
    path = tmp_path / "beats"

    @cb.function
    def go_on(cloudburst):
        for number in range(3):
            cloudburst.put("entrusted/busy", number)
        with path.open("r+b") as file, mmap.mmap(file.fileno(), 8) as beats:
            for number in itertools.count(1):  # no system call, in which another thread would have its turn
                cloudburst.put("entrusted/busy", 0) if writes else cloudburst.get("entrusted/busy")
                beats[:] = number.to_bytes(8)

    def rests() -> bool:
        before = path.read_bytes()
        time.sleep(0.1)  # on a busy machine it may seem to rest: then this round shows nothing
        return path.read_bytes() == before

    for _ in range(8):
        path.write_bytes(bytes(8))
        future = go_on()
        eventually(lambda: any(path.read_bytes()))
        future.cancel()
        eventually(rests)


# ---------------------------------------------------------------- new keys


def test_keys_that_are_begun_in_a_row_are_all_there(curious: Client) -> None:
    @cb.function
    def fill(cloudburst, name, count):
        for number in range(count):
            cloudburst.put(f"{name}/{number}", number)
        return cloudburst.get(f"{name}/{count - 1}")

    futures = fill.map([f"begun/{part}" for part in range(4)], [500] * 4)
    for number in range(500):
        cb.put(f"begun/here/{number}", number)
    assert cb.gather(futures) == [499] * 4
    names = [f"begun/{part}" for part in (*range(4), "here")]
    for name in names:
        assert len(cb.keys(f"{name}/")) == 500
        assert [cb.get(f"{name}/{number}") for number in range(500)] == list(range(500))


@pytest.mark.parametrize("used", [False, True], ids=["new", "with a mark"])
def test_two_who_begin_a_key_without_knowledge_of_each_other_have_met(
    client: Client, tmp_path: Path, used: bool
) -> None:
    """The call knew of all that the notebook did, when it was made."""
    go, key = tmp_path / "go", f"begun/met/{used}"

    @cb.function
    def write(cloudburst, key, value, waits):
        while waits and not go.exists():
            time.sleep(0.001)
        cloudburst.put(key, value)

    cb.put("begun/first", 0)
    write("begun/second", 0, False).get(LIMIT)
    future = write(key, "theirs", True)
    cb.put(key, "mine")
    if used:
        cb.browse("begun/met/").rows()
        cb.put("begun/other", cb.get(key))
    go.touch()
    future.get(LIMIT)
    write(key, "after", False).get(LIMIT)
    cb.put(key, "last")
    versions = [(each.writer == client.name, [met.how for met in each.met]) for each in cb.history(key)]
    assert versions == [(True, []), (False, []), (False, ["over"]), (True, [])]


def test_whoever_hears_of_a_new_key_finds_it(client: Client) -> None:
    @cb.function
    def look(cloudburst, key):
        return cloudburst.get(key)

    cb.put("begun/first", 0)
    for number in range(300):
        cb.put(f"begun/told/{number}", number)
        assert look(f"begun/told/{number}").get(LIMIT) == number
        cb.put(f"begun/told/{number}", -number)  # which the executor holds now
        assert look(f"begun/told/{number}").get(LIMIT) == -number


def test_a_function_that_waits_for_a_key_gets_it_when_it_is_begun(client: Client) -> None:
    @cb.function
    def same(value):
        return value

    cb.put("begun/first", 0)
    for number in range(20):
        future = same(cb.ref(f"begun/awaited/{number}"))
        cb.put(f"begun/awaited/{number}", number)
        assert future.get(LIMIT) == number


def test_of_two_types_for_one_new_key_one_is_refused(client: Client) -> None:
    """Whoever comes first; nobody is told that his write is there if it is not."""

    @cb.function
    def add(cloudburst, keys):
        refused = 0
        for key in keys:
            try:
                cloudburst.put(key, 1, lattice="counter")
            except LatticeMismatch:
                refused += 1
        return refused

    cb.put("begun/first", 0)
    keys = [f"begun/both/{number}" for number in range(2_000)]
    future = add(keys)
    refused = 0
    for key in reversed(keys):  # they meet in the middle
        try:
            cb.put(key, "plain")
        except LatticeMismatch:
            refused += 1
    theirs = future.get(LIMIT)
    kinds = [cb.get(key) for key in keys]
    assert refused + theirs == len(keys)
    assert kinds.count("plain") == theirs
    assert kinds.count(1) == refused


def test_what_a_killed_executor_has_begun_is_there(client: Client) -> None:
    @cb.function(retries=0)
    def write(cloudburst, name):
        for number in range(50):
            cloudburst.put(f"begun/killed/{name}/{number}", number)
        os.kill(os.getpid(), signal.SIGKILL)

    for name in range(5):
        with pytest.raises(ExecutorLost):
            write(name).get(LIMIT)
        assert len(cb.keys(f"begun/killed/{name}/")) == 50


def test_a_client_on_another_host_begins_keys_in_the_ordinary_way(tmp_path: Path) -> None:
    """It sees neither the store's marks nor any memory of the runtime."""
    code = """
        import cloudburst_nb as cb

        owner = cb.up(executors=1, listen="tcp://127.0.0.1:0")
        with cb.connect(owner.addresses[1], key_file=owner.key_file) as far:
            for number in range(5):
                far.put(f"begun/far/{number}", number)
            assert [owner.get(f"begun/far/{number}") for number in range(5)] == [0, 1, 2, 3, 4]
        owner.down()
    """
    subprocess.run([sys.executable, "-c", textwrap.dedent(code)], check=True, timeout=60, cwd=tmp_path)


def test_what_several_have_left_under_a_new_key_is_in_its_history(client: Client) -> None:
    """In turn, each after the other: nothing came late, and nothing met."""

    @cb.function
    def write(cloudburst, key, value):
        cloudburst.put(key, value)

    cb.put("begun/first", 0)
    write.map([f"begun/other/{number}" for number in range(8)], [0] * 8)
    for number in range(20):
        key = f"begun/turns/{number}"
        for value in (1, 3):
            write(key, value).get(LIMIT)
            cb.put(key, value + 1)
        versions = cb.history(key)
        assert [cb.get(key, version=each.version) for each in versions] == [4, 3, 2, 1]
        assert not any(each.met for each in versions)


@pytest.mark.parametrize("size", [20_000, 64_000])
def test_values_too_small_for_an_arena_are_left_too_and_come_whole(curious: Client, size: int) -> None:
    """So many that the buffer is gone round several times."""
    key, array = f"entrusted/middling/{size}", np.zeros(size // 8)
    for _ in range(3):
        cb.put(key, array)
    buffer = curious._shell.hub.buffer(NODE)
    assert buffer is not None
    before = buffer.left
    for number in range(50):
        array[:] = number
        cb.put(key, array)
        array[:] = -1
        assert (cb.get(key) == number).all()
    assert buffer.left - before > 10 * size
