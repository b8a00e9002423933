"""Large values in a running runtime: they lie in shared memory, once, and nobody sees them change."""

from __future__ import annotations

import contextlib
import fcntl
import itertools
import os
import pickle
import signal
import threading
import time

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_runtime.executor.loans import LENT_BYTES_MIN
from cloudburst_runtime.shell import arena_file
from cloudburst_runtime.shell.holding import RETURNING
from tests.processes.watching import (
    DEADLINE,
    PATIENCE,
    Script,
    directory_of,
    eventually,
    forget_all,
    nothing_left,
    runtime,
    supervisor_of,
)

pytestmark = pytest.mark.skipif(
    not hasattr(fcntl, "F_OFD_SETLK") or not os.path.isdir(arena_file.ROOT), reason="no shared memory here"
)

LIMIT = 20.0
MILLION = 1_000_000

WRITER = """
    import sys, time
    import numpy as np
    import cloudburst_nb as cb
    client = cb.connect({address!r})
    """


def used(client) -> int:
    """Bytes of shared memory that the runtime has."""
    return arena_file.usage(f"{arena_file.directory_name(directory_of(client))}/x")[0]


def files(client) -> set[str]:
    """The processes that have written large values."""
    path = os.path.join(arena_file.ROOT, arena_file.directory_name(directory_of(client)))
    return set(os.listdir(path)) - {arena_file.LINK}


def stored(client, key: str) -> list:
    """What the store has under a key, as it arrives."""
    return client._shell.store("read", [key], timeout=LIMIT)


# ---------------------------------------------------------------- reading and writing


def test_an_array_that_the_client_puts_is_read_by_functions_and_clients(client):
    @cb.function
    def look(cloudburst, key):
        array = cloudburst.get(key)
        return os.getpid(), float(array.sum()), array.flags.writeable, array is cloudburst.get(key)

    array = np.random.default_rng(1).random(MILLION)
    cb.put("arena/a", array)
    assert client.name in files(client)
    back = cb.get("arena/a")
    np.testing.assert_array_equal(back, array)
    assert not back.flags.writeable
    seen = [look("arena/a") for _ in range(20)]
    for _pid, total, writeable, _ in cb.gather(seen, timeout=LIMIT):
        assert total == pytest.approx(array.sum())
        assert writeable is False


def test_an_array_that_a_function_puts_is_read_by_others_by_reference_too(client):
    @cb.function
    def make(cloudburst, key, number):
        cloudburst.put(key, {"x": np.full(MILLION, number), "n": number})
        return float(cloudburst.get(key)["x"].sum())

    @cb.function
    def total(value):
        return float(value["x"].sum()) + value["n"]

    assert make("arena/b", 3).get(LIMIT) == 3 * MILLION
    assert any(name.startswith("e") for name in files(client))
    assert total(cb.ref("arena/b")).get(LIMIT) == 3 * MILLION + 3
    assert float(cb.get("arena/b")["x"][-1]) == 3


@pytest.mark.parametrize(
    "value",
    [bytes(200_000), {"text": "é" * 100_000, "mask": np.arange(1_000)}],
    ids=["bytes", "beside an array"],
)
def test_a_long_text_lies_there_too(client, value):
    cb.put("arena/text", value)
    [lattice] = stored(client, "arena/text")
    assert lattice.value.shared.nbytes > 200_000
    np.testing.assert_equal(
        cb.function(lambda value: value, name="same")(cb.ref("arena/text")).get(LIMIT), value
    )


def test_causal_values_lie_there_side_by_side(client):
    @cb.function
    def write(cloudburst, number):
        cloudburst.put("arena/causal", np.full(100_000, number))

    for number in (1, 2):
        write(number, consistency="sk").get(LIMIT)
    [lattice] = stored(client, "arena/causal")
    assert [value.shared.nbytes for value in lattice.values] == [800_000, 800_000]
    with cb.session("sk"):
        assert [int(array[-1]) for array in cb.get("arena/causal", siblings=True)] == [2, 1]
        cb.put("arena/causal", np.full(100_000, 3))
    assert [int(array[-1]) for array in cb.get("arena/causal", siblings=True)] == [3]


def test_arguments_and_results_lie_there_too_and_belong_to_who_gets_them(client):
    @cb.function
    def more(array, number):
        array += number
        return array

    given = np.zeros(MILLION)
    futures = []
    for number in range(12):
        futures.append(more(given, number))
        given += 100  # what was given is what there was
    assert used(client) > 8 * MILLION
    again = [more(future, 1) for future in futures]
    for number, (future, after) in enumerate(zip(futures, again, strict=True)):
        result = future.get(LIMIT)
        result += 1000
        assert set(after.get(LIMIT)) == {101 * number + 1.0}
        assert set(result) == {101 * number + 1000.0}


def test_large_arrays_go_from_function_to_function(client):
    load = cb.function(lambda n: np.full(MILLION, n), name="load")
    double = cb.function(lambda x: 2 * x, name="double")
    triple = cb.function(lambda x: 3 * x, name="triple")
    both = cb.function(lambda x, y: x + y, name="both")
    pipe = cb.dag("pipe", load >> [double, triple] >> both)
    for future, n in [(pipe(n), n) for n in range(10)]:
        assert set(future.get(LIMIT)) == {5 * n}


def test_large_writes_at_atomic_go_from_function_to_function(client):
    @cb.function
    def write(cloudburst, number):
        cloudburst.put(f"arena/atomic/{number % 4}", np.full(100_000, number))
        return number, bytes(70_000)  # too long to be kept for a repetition, which would hold the array, too

    def read(cloudburst, number, _):
        sum(range(200_000))  # meanwhile its executor reads nothing
        return int(cloudburst.get(f"arena/atomic/{number % 4}")[-1])

    left, right = cb.function(read, name="left"), cb.function(read, name="right")
    pipe = cb.dag("written", write >> [left, right] >> cb.function(lambda *both: both, name="pair"))
    futures = [pipe(number, consistency="atomic") for number in range(40)]
    assert cb.gather(futures, timeout=LIMIT) == [(number, number) for number in range(40)]


def test_a_result_outlives_the_executor_that_gave_it(client):
    @cb.function
    def give():
        return os.getpid(), np.arange(MILLION)

    futures = [give() for _ in range(4)]
    eventually(lambda: all(future._is_done() for future in futures))
    pid, _ = futures[0].get(LIMIT)
    os.kill(pid, signal.SIGKILL)
    for future in futures:
        assert future.get(LIMIT)[1].sum() == MILLION * (MILLION - 1) // 2


def test_a_function_that_reads_an_array_for_long_sees_it_as_it_was(client):
    @cb.function
    class Keeper:
        def __init__(self):
            self.kept = []

        def run(self, cloudburst, key):
            if key is not None:
                array = cloudburst.get(key)
                self.kept.append((int(array[0]), array))
            return [(number, int(array.min()), int(array.max())) for number, array in self.kept]

    keeper = Keeper.bind()
    seen = 0
    for number in range(60):
        cb.put("arena/c", np.full(20_000, number))
        if number % 10 == 0:
            seen += len(keeper("arena/c").get(LIMIT))
    kept = keeper(None).get(LIMIT)
    assert seen
    assert kept
    assert all(low == high == number for number, low, high in kept)


def test_a_key_that_is_overwritten_a_thousand_times_takes_no_more_memory(client):
    cb.put("arena/d", np.zeros(200_000, np.uint8))
    before = used(client)
    for number in range(1000):
        cb.put("arena/d", np.full(200_000, number % 200, np.uint8))
    assert (cb.get("arena/d") == 999 % 200).all()
    assert used(client) <= before + 8 * 262_144


def test_the_store_shows_the_size_of_what_it_has(client):
    cb.put("arena/size", np.zeros(MILLION))
    reply = client._keys("arena/size")
    assert reply.sizes[0] > 8 * MILLION


def test_deleted_values_are_no_longer_there(client):
    cb.put("arena/e", np.zeros(MILLION))
    cb.delete("arena/e")
    assert cb.get("arena/e", None) is None


# ---------------------------------------------------------------- stress
# This one runs freely, and has room. That of `test_arena_stress` goes step by step, and has none.

SEEN_FEW = 5
"""A reader that has seen no more different arrays has hardly met a writer."""

OVERWRITE = """
    {mutant}
    print("ready", flush=True)
    number = {first}
    while True:
        for key in ("stress/0", "stress/1", "stress/2"):
            client.put(key, np.full(100_000, number % 251, np.uint8))
            number += 1
    """

MUTANT = """
    import fcntl
    from cloudburst_runtime.shell import arena_file
    real = arena_file.lock
    arena_file.lock = lambda fd, segment, kind: real(fd, segment, kind) or kind == fcntl.F_WRLCK
    """


def hold_and_check(cloudburst, rounds):
    """Read keys that others overwrite; how often an array that is held changed, and how many were seen.

    On a busy machine the writers may get no turn in so many rounds: it goes on until they have had some.
    """
    held, changed, seen, end = [], 0, set(), time.monotonic() + LIMIT
    for number in itertools.count():
        if number >= rounds and (len(seen) > SEEN_FEW or time.monotonic() > end):
            break
        array = cloudburst.get(f"stress/{number % 3}")
        cloudburst.get(f"stress/{number % 3}")  # a second hold, which ends while the first goes on
        held.append((int(array[-1]), array))
        seen.add(held[-1][0])
        held = held[-8:]
        changed += sum(not bool((array == value).all()) for value, array in held)
    return changed, len(seen)


def stress(client, mutant, rounds):
    """Two processes overwrite, executors and this client read; the changes that anybody noticed."""
    for key in range(3):
        cb.put(f"stress/{key}", np.zeros(100_000, np.uint8))
    check = cb.function(hold_and_check)
    text = WRITER.format(address=client.address)
    with (
        Script(text + OVERWRITE.format(mutant=mutant, first=1)) as one,
        Script(text + OVERWRITE.format(mutant=mutant, first=100)) as two,
    ):
        assert [one.line(), two.line()] == ["ready", "ready"]
        here = hold_and_check(client, 100)
        there = cb.gather([check(rounds) for _ in range(4)], timeout=LIMIT * 3)
    assert here[1] > 1
    return [here, *there]


def test_nobody_sees_an_array_change_that_others_overwrite(client):
    results = stress(client, "", 300)
    assert [changed for changed, _ in results] == [0] * 5
    assert max(seen for _, seen in results) > SEEN_FEW


def test_the_stress_would_catch_writers_that_do_not_look_who_holds_a_segment(client):
    assert any(changed for changed, _ in stress(client, MUTANT, 300))


# ---------------------------------------------------------------- the end of a process


def test_what_a_killed_writer_has_put_stays_and_is_freed_when_it_is_replaced(client):
    text = WRITER.format(address=client.address)
    with Script(
        text
        + """
    for n in range(5):
        client.put(f"left/{n}", np.full(MILLION, n, np.uint8))
    print(client.name, flush=True)
    time.sleep(600)
    """.replace("MILLION", "1_000_000")
    ) as writer:
        name = writer.line()
        writer.end(signal.SIGKILL)
    assert [int(cb.get(f"left/{n}").max()) for n in range(5)] == list(range(5))
    for n in range(4):
        cb.put(f"left/{n}", 0)
    assert int(cb.get("left/4").min()) == 4
    assert name in files(client)
    cb.delete("left/4")
    eventually(lambda: name not in files(client), PATIENCE, "the arena of the killed writer is freed")


def test_a_killed_reader_holds_nothing(client):
    cb.put("arena/f", np.full(MILLION, 1, np.uint8))
    with Script(
        WRITER.format(address=client.address)
        + """
    kept = []
    for _ in range(20):
        kept.append(client.get("arena/f"))
        print(len(kept), flush=True)
        sys.stdin.readline()
    """
    ) as reader:
        for number in range(2, 12):
            reader.line()
            cb.put("arena/f", np.full(MILLION, number, np.uint8))
            reader.process.stdin.write("\n")
            reader.process.stdin.flush()
        reader.line()
        reader.end(signal.SIGKILL)
    before = used(client)
    for number in range(30):
        cb.put("arena/f", np.full(MILLION, number, np.uint8))
    assert used(client) <= before + 2 * MILLION
    assert (cb.get("arena/f") == 29).all()


def test_an_executor_that_dies_leaves_its_values(client):
    @cb.function(retries=0)
    def put_and_die(cloudburst, key):
        cloudburst.put(key, np.full(MILLION, 9, np.uint8))
        os.kill(os.getpid(), signal.SIGKILL)

    with pytest.raises(cb.errors.ExecutorLost):
        put_and_die("arena/g").get(LIMIT)
    assert (cb.get("arena/g") == 9).all()


# ---------------------------------------------------------------- memory that nobody uses


def test_the_memory_of_an_array_that_only_the_notebook_still_had_is_given_back(client):
    cb.put("big/kept", np.full(20 * MILLION, 7, np.uint8))
    array = cb.get("big/kept")
    cb.delete("big/kept")
    eventually(lambda: not RETURNING._free, PATIENCE, "this process sleeps, and looks after nothing")
    assert (array == 7).all()
    before = used(client)
    del array
    eventually(lambda: used(client) <= before - 20 * MILLION, PATIENCE, "the memory of the array is free")


def test_the_memory_that_a_killed_reader_held_last_is_given_back(client):
    cb.put("big/read", np.full(20 * MILLION, 7, np.uint8))
    text = """
    array = client.get("big/read")
    print(int(array[0]), flush=True)
    time.sleep(600)
    """
    with Script(WRITER.format(address=client.address) + text) as reader:
        assert reader.line() == "7"
        cb.delete("big/read")
        before = used(client)
        reader.end(signal.SIGKILL)
    eventually(lambda: used(client) <= before - 20 * MILLION, PATIENCE, "the memory of the array is free")


@pytest.mark.usefixtures("alone")
def test_the_memory_of_deleted_arrays_is_given_back():
    with runtime(executors_min=1) as client:
        for number in range(20):
            cb.put(f"big/{number}", np.full(MILLION, number, np.uint8))
        assert used(client) >= 20 * MILLION
        for number in range(1, 20):
            cb.delete(f"big/{number}")
        eventually(lambda: used(client) < 3 * MILLION, PATIENCE, "the memory of 19 arrays is free")
        assert (cb.get("big/0") == 0).all()


# ---------------------------------------------------------------- limits


@pytest.mark.usefixtures("alone")
def test_what_does_not_fit_travels_in_the_messages():
    with runtime(executors_min=1, arena_bytes_max=2 * MILLION) as client:
        for n in range(8):
            cb.put(f"k{n}", np.full(500_000, n, np.uint8))
        assert 0 < used(client) <= 2 * MILLION

        @cb.function
        def totals(cloudburst):
            return [int(cloudburst.get(f"k{n}").max()) for n in range(8)]

        assert totals().get(LIMIT) == list(range(8))
        assert [int(cb.get(f"k{n}").min()) for n in range(8)] == list(range(8))
        for n in range(8):
            cb.delete(f"k{n}")
        cb.put("again", np.zeros(1_900_000, np.uint8))
        assert int(cb.get("again").sum()) == 0


@pytest.mark.usefixtures("alone")
def test_arguments_that_are_mapped_and_kept_stay_as_they_were_while_the_memory_is_full():
    count = LENT_BYTES_MIN // 8 + 1_001
    with runtime(executors_min=1, executors_max=1, arena_bytes_max=8 * LENT_BYTES_MIN) as client:
        filled = client.function(lambda number: np.full(count, float(number)), name="filled")

        class Keeps:
            def run(self, array):
                kept = vars(self).setdefault("kept", array)
                return kept.min(), kept.max(), array.min(), array.max()

        # A function that was seen to keep an argument gets copies, so each is another.
        keepers = [client.function(Keeps, name=f"keeps{number}").bind() for number in range(12)]
        for turn in range(4):
            given = [filled(12 * turn + number) for number in range(12)]
            calls = [keeps(each) for keeps, each in zip(keepers, given, strict=True)]
            found = client.gather(calls, timeout=PATIENCE)
            assert found == [(n, n, 12 * turn + n, 12 * turn + n) for n in range(12)]


@pytest.mark.usefixtures("alone")
def test_without_shared_memory_all_is_as_it_was():
    with runtime(executors_min=1, arena_bytes_max=0) as client:
        cb.put("k", np.arange(MILLION))
        assert int(cb.get("k")[-1]) == MILLION - 1
        assert files(client) == set()


@pytest.mark.usefixtures("alone")
def test_a_client_that_cannot_reach_the_shared_memory_is_sent_the_values():
    with runtime(executors_min=1) as client:
        cb.put("k", np.arange(MILLION))
        with Script(
            """
            import cloudburst_runtime.shell.arena_file as arena_file
            arena_file.ROOT = "/nowhere"
            """
            + WRITER.format(address=client.address).replace("    ", "            ")
            + """
            print(int(client.get("k").sum()), flush=True)
            client.put("back", np.arange(1_000_000))
            print("done", flush=True)
            """.replace("    " * 3, "            ")
        ) as far:
            assert int(far.line()) == MILLION * (MILLION - 1) // 2
            assert far.line() == "done"
        assert int(cb.get("back")[-1]) == MILLION - 1


@pytest.mark.usefixtures("alone")
def test_a_store_with_few_descriptors_keeps_the_values_of_many_writers():
    with Script(
        """
        import os, resource
        import cloudburst_nb as cb
        resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
        address = cb.up(executors=1).address
        for number in range(70):
            if not os.fork():
                try:
                    cb.connect(address).put(f"k{number}", bytes([number]) * 200_000)
                finally:
                    os._exit(0)
            os.wait()
        last = cb.function(lambda value: value[-1], name="last")
        print([last(cb.ref(f"k{number}")).get(20) for number in range(70)], flush=True)
        cb.down()
        """
    ) as script:
        assert script.line() == str(list(range(70)))


@pytest.mark.usefixtures("alone")
def test_no_write_is_left_for_a_store_in_a_file_that_it_cannot_open():
    with Script(
        """
        import resource
        import cloudburst_nb as cb
        from cloudburst_runtime import segments
        segments.FILE_SEGMENTS_MAX = 1
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (64, limits[1]))
        cb.up(executors=1)
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
        for number in range(4):
            cb.put("hot", bytes([number]) * 200_000)
        for number in range(40):
            cb.put(f"k{number}", bytes(200_000))
        cb.put("hot", b"z" * 900_000)
        print(chr(cb.get("hot")[-1]), flush=True)
        cb.down()
        """
    ) as script:
        assert script.line() == "z"


@pytest.mark.usefixtures("alone")
def test_a_long_text_is_read_without_numpy():
    with Script(
        """
        import sys
        import cloudburst_nb as cb
        cb.up(executors=1)
        text = cb.function(lambda: "a" * 200_000, name="text")().get(20)
        print(text == "a" * 200_000, "numpy" in sys.modules, flush=True)
        cb.down()
        """
    ) as script:
        assert script.line() == "True False"


def test_the_pickle_of_a_large_object_of_the_notebook_s_is_had_as_it_is(client):
    class Page:
        def __init__(self):
            self.text, self.marks = "a" * 200_000, np.arange(1_000)

    cb.put("arena/page", Page())
    raw = cb.function(lambda cloudburst: cloudburst.get("arena/page", deserialize=False), name="raw")
    page = pickle.loads(raw().get(LIMIT))
    assert (len(page.text), page.marks[-1]) == (200_000, 999)


# ---------------------------------------------------------------- nothing is left


@pytest.mark.usefixtures("alone")
def test_a_result_can_be_given_to_other_calls_when_its_executor_is_gone():
    @cb.function
    def total(result):
        return int(result[1].sum())

    client = cb.up(executors=2)
    future = cb.function(lambda: (os.getpid(), np.ones(MILLION)), name="ones")()
    pid, executor = future.get(LIMIT)[0], future._result.steps[0].executor
    os.kill(pid, signal.SIGKILL)
    eventually(lambda: executor not in [each.name for each in client.status().executors])
    assert cb.gather([total(future) for _ in range(4)], timeout=LIMIT) == [MILLION] * 4
    del future
    eventually(lambda: executor not in files(client))


@pytest.mark.usefixtures("alone")
def test_after_down_there_is_no_shared_memory_and_arrays_live_on():
    client = cb.up(executors=1)
    path = os.path.join(arena_file.ROOT, arena_file.directory_name(directory_of(client)))
    cb.put("k", np.full(MILLION, 5))
    array = cb.get("k")
    assert os.path.isdir(path)
    cb.down()
    assert not os.path.exists(path)
    assert (array == 5).all()


@pytest.mark.usefixtures("alone")
def test_after_the_client_was_killed_there_is_no_shared_memory():
    with Script(
        """
        import time
        import numpy as np
        import cloudburst_nb as cb
        client = cb.up(executors=1)
        client.put("k", np.zeros(1_000_000))
        print(client.address, flush=True)
        time.sleep(600)
        """
    ) as owner:
        directory = owner.line().removeprefix("unix:")
        path = os.path.join(arena_file.ROOT, arena_file.directory_name(directory))
        assert os.path.isdir(path)
        owner.end(signal.SIGKILL)
    eventually(lambda: nothing_left(directory) and not os.path.exists(path), DEADLINE, f"{path} is gone")


@pytest.mark.usefixtures("alone")
def test_after_the_supervisor_was_killed_the_next_start_sweeps():
    client = cb.up(executors=1)
    directory = directory_of(client)
    path = os.path.join(arena_file.ROOT, arena_file.directory_name(directory))
    cb.put("k", np.zeros(MILLION))
    os.kill(supervisor_of(directory), signal.SIGKILL)
    forget_all()
    assert not os.path.exists(path)


@pytest.mark.usefixtures("client")
def test_many_threads_put_and_get_large_values():
    wrong = []

    def work(mine):
        for number in range(20):
            cb.put(f"threads/{mine}", np.full(100_000, number + mine, np.uint8))
            if not (cb.get(f"threads/{mine}") == number + mine).all():
                wrong.append((mine, number))

    threads = [threading.Thread(target=work, args=(mine,)) for mine in range(4)]
    for thread in threads:
        thread.start()
    end = time.monotonic() + PATIENCE
    for thread in threads:
        thread.join(max(0.0, end - time.monotonic()))
    assert not any(thread.is_alive() for thread in threads)
    assert wrong == []


def of_removed_files(pid: int) -> int:
    """The memory of those arenas without a name that a process has open."""
    sizes = {}
    for entry in os.scandir(f"/proc/{pid}/fd"):
        with contextlib.suppress(OSError):
            if (target := os.readlink(entry)).startswith(arena_file.ROOT) and target.endswith("(deleted)"):
                sizes[target] = os.stat(entry).st_blocks * 512
    return sum(sizes.values())


@pytest.mark.parametrize(("detach", "end"), [(False, "down"), (True, "shutdown")])
def test_of_a_runtime_that_has_ended_only_what_is_in_use_keeps_its_memory(detach, end):
    text = f"""
        import numpy as np
        import cloudburst_nb as cb
        client = cb.up(executors=1, detach={detach})
        for number in range(10):
            cb.put(f"k{{number}}", np.full(1_000_000, number))
        kept = [cb.get(f"k{{number}}") for number in range(3)]
        client.{end}()
        while kept:
            print(sum(int(array.sum()) for array in kept))
            input()
            del kept[0]
        print("none")
        input()
        """
    with Script(text) as script:
        for count, total in ((3, 3), (2, 3), (1, 2)):
            assert script.line() == str(total * MILLION)
            eventually(lambda: of_removed_files(script.pid) // (8 * MILLION) == count)  # noqa: B023
            script.process.stdin.write("\n")
            script.process.stdin.flush()
        assert script.line() == "none"
        eventually(lambda: of_removed_files(script.pid) == 0)


def test_small_results_take_little_of_an_address_space_that_is_limited():
    text = """
        import resource
        import numpy as np, psutil
        import cloudburst_nb as cb
        resource.setrlimit(resource.RLIMIT_AS, (64 << 30, resource.getrlimit(resource.RLIMIT_AS)[1]))
        with cb.up(executors=1):
            double = cb.function(lambda array: 2 * array, name="double")
            double(1).get()
            before = psutil.Process().memory_info().vms
            kept = [double(np.full(size, 1)).get() for size in (25_000, 500_000, 1_500_000, 25_000)]
            print(psutil.Process().memory_info().vms - before, sum(int(array.sum()) for array in kept))
        """
    with Script(text) as script:
        grown, total = map(int, script.line().split())
        script.end()
    assert total == 2 * 2_050_000
    assert grown < arena_file.FILE_BYTES_MIN
