"""What happens when a process dies, forks or runs out of memory while it has a call."""

from __future__ import annotations

import contextlib
import ctypes
import fcntl
import multiprocessing
import os
import signal
import subprocess
import sys
import threading
import time

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import ExecutorLost, RuntimeUnavailable
from cloudburst_runtime.scheduler.pool import OVERDUE_MS
from cloudburst_runtime.shell.loop import REPORT_MS
from tests.processes.watching import (
    PATIENCE,
    alive,
    computed,
    directory_of,
    eventually,
    runtime,
)

LIMIT = 20.0


@pytest.fixture
def pids(client):
    """The executors' processes, by way of a status."""
    return lambda: {executor.pid for executor in client.status().executors}


# ---------------------------------------------------------------- the process ends mid-call


@pytest.mark.usefixtures("client")
@pytest.mark.parametrize("way", ["SIGKILL", "SIGSEGV", "os._exit", "abort"])
def test_a_call_without_retries_whose_executor_dies_fails_soon(way, pids):
    @cb.function(retries=0)
    def die(way):
        if way == "os._exit":
            os._exit(3)
        os.kill(os.getpid(), getattr(signal, {"abort": "SIGABRT"}.get(way, way)))
        time.sleep(60)

    started = time.monotonic()
    with pytest.raises(ExecutorLost, match=r"executor e\d+ was lost .*'die'") as caught:
        die(way).get(LIMIT)
    assert time.monotonic() - started < 5
    assert caught.value.definite is False
    assert ("status 3" if way == "os._exit" else "SIG") in str(caught.value)
    alive_now = cb.function(lambda: os.getpid(), name="alive_now")
    assert alive_now().get(LIMIT) in pids()


@pytest.mark.usefixtures("client")
def test_a_call_with_retries_runs_again_as_often_as_it_may():
    @cb.function(retries=2)
    def die_until(cloudburst, times):
        cloudburst.put("failures/tries", 1, lattice="counter")
        if cloudburst.get("failures/tries") <= times:
            os.kill(os.getpid(), signal.SIGKILL)
        return cloudburst.get("failures/tries")

    cb.delete("failures/tries")
    assert die_until(2).get(LIMIT) == 3
    cb.delete("failures/tries")
    with pytest.raises(ExecutorLost, match="after 2 of 2 retries"):
        die_until(100).get(LIMIT)
    assert cb.get("failures/tries") == 3


@pytest.mark.usefixtures("client")
def test_an_exception_is_never_retried():
    @cb.function(retries=5)
    def once(cloudburst):
        cloudburst.put("failures/once", 1, lattice="counter")
        raise OSError("not again")

    with pytest.raises(OSError, match="not again"):
        once().get(LIMIT)
    assert cb.get("failures/once") == 1


@pytest.mark.usefixtures("client")
def test_calls_that_wait_in_an_executor_that_dies_run_elsewhere():
    @cb.function(retries=3)
    def kill_first(cloudburst, n):
        if n == 0 and cloudburst.get("failures/killed") is None:
            cloudburst.put("failures/killed", 1)
            os.kill(os.getpid(), signal.SIGKILL)
        return n

    cb.delete("failures/killed")
    assert cb.gather(kill_first.map(range(50)), timeout=LIMIT) == list(range(50))


@pytest.mark.usefixtures("client")
def test_a_dag_whose_executor_dies_runs_again_as_a_whole():
    @cb.function
    def begin(x):
        return x + 1

    @cb.function
    def fragile(cloudburst, x):
        if cloudburst.get("failures/dag") is None:
            cloudburst.put("failures/dag", 1)
            os._exit(1)
        return x * 2

    assert cb.dag("fragile_dag", begin >> fragile)(1).get(LIMIT) == 4


@pytest.mark.usefixtures("client")
def test_a_stateful_function_is_built_again_after_its_executor_died():
    @cb.function
    class Holder:
        def __init__(self):
            self.calls = 0

        def run(self, die):
            if die:
                os.kill(os.getpid(), signal.SIGKILL)
            self.calls += 1
            return self.calls

    assert Holder(False).get(LIMIT) == 1
    with pytest.raises(ExecutorLost):
        Holder(True).get(LIMIT)
    assert Holder(False).get(LIMIT) >= 1


@pytest.mark.usefixtures("client")
def test_all_executors_killed_come_again(pids):
    @cb.function(retries=3)
    def pid():
        return os.getpid()

    old = pids()
    for number in old:
        os.kill(number, signal.SIGKILL)
    assert pid().get(LIMIT) not in old
    eventually(lambda: len(pids() - old) >= 2 and not pids() & old)


@pytest.mark.usefixtures("client")
def test_a_cancel_does_not_cut_a_transition_of_the_client_that_a_function_has(tmp_path):
    note = tmp_path / "note"

    @cb.function
    def call():
        shell = cb.up()._shell
        cb.put("k", 1)
        handle = shell.core.handle

        def slowly(event, now):
            shell.core.handle = handle
            note.write_text("begun")
            while not shell._interrupts.pending:
                time.sleep(0.01)
            note.write_text("whole")
            return handle(event, now)

        shell.core.handle = slowly
        cb.put("k", 2)
        note.write_text("not cancelled")

    future = call()
    eventually(note.exists)
    future.cancel()
    eventually(lambda: note.read_text() == "whole")


def test_an_executor_whose_code_cannot_be_interrupted_ends_after_a_cancel(alone, tmp_path):
    """Else it computes on for nobody, and what is called next may have to wait for it."""

    @cb.function
    def hold(place):
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])  # nor is it interrupted before the C code
        (place / str(os.getpid())).touch()
        ctypes.PyDLL(None).usleep(600_000_000)  # C code that does not let go of the interpreter

    with cb.up(executors=(1, 1)):
        future = hold(tmp_path)
        (pid,) = eventually(lambda: os.listdir(tmp_path))
        future.cancel()
        assert cb.function(lambda: "next", name="after a cancel")().get(3 * LIMIT) == "next"
        eventually(lambda: not alive(int(pid)))


def test_calls_do_not_wait_behind_code_that_cannot_be_interrupted(alone, tmp_path):
    """Its executor can give them to nobody meanwhile; nor does it run them once it reads again."""

    @cb.function
    def work(place, n):
        with open(place / "runs", "a") as runs:
            runs.write(f"{n} ")
        if n == 0:
            lock = os.open(place / "lock", os.O_RDWR)
            ctypes.PyDLL(None).flock(lock, fcntl.LOCK_EX)  # it waits, and does not let go of the interpreter
        return os.getpid()

    with open(tmp_path / "lock", "w") as lock, cb.up(executors=2):
        fcntl.flock(lock, fcntl.LOCK_EX)
        first, *others = [work(tmp_path, n) for n in range(10)]
        assert len(set(cb.gather(others, timeout=3 * LIMIT))) == 1
        fcntl.flock(lock, fcntl.LOCK_UN)
        pid = first.get(LIMIT)
        alive_now = cb.function(lambda: os.getpid(), name="alive_now")
        eventually(lambda: pid in cb.gather([alive_now() for _ in range(10)]))
        assert sorted((tmp_path / "runs").read_text().split(), key=int) == [str(n) for n in range(10)]


def test_a_call_has_an_executor_though_such_code_keeps_all(alone, tmp_path):
    @cb.function
    def hold(place, n):
        (place / f"{n} begins").touch()
        ctypes.PyDLL(None).flock(os.open(place / "lock", os.O_RDWR), fcntl.LOCK_SH)

    with open(tmp_path / "lock", "w") as lock, cb.up(executors=(2, 4)):
        fcntl.flock(lock, fcntl.LOCK_EX)
        held = [hold(tmp_path, n) for n in range(2)]
        eventually(lambda: len(os.listdir(tmp_path)) == 3)
        assert cb.function(lambda: "soon", name="beside")().get(3 * LIMIT) == "soon"
        fcntl.flock(lock, fcntl.LOCK_UN)
        cb.gather(held, timeout=LIMIT)


def holder():
    """A function that says that it has begun when it keeps the interpreter already."""

    def hold(place):
        ctypes.PyDLL(None).system(f"touch {place}/begins; flock -s {place}/lock true".encode())

    return cb.function(hold)


def test_a_call_is_not_handed_to_an_executor_that_such_code_keeps(alone, tmp_path):
    """That had said nothing, so it was taken for free; and a call without retries stays where it is."""

    @cb.function
    def block(place):
        with open(place / "lock") as lock:
            (place / "blocks").touch()
            fcntl.flock(lock, fcntl.LOCK_SH)

    once = cb.function(lambda: "soon", name="once", retries=0)
    unprobed = runtime(executors_min=2, executors_max=3, resend_ms=1e6)
    with unprobed as client, open(tmp_path / "lock", "w") as lock:
        eventually(lambda: len(client.status().executors) == 2)  # the first gets the first and third call
        fcntl.flock(lock, fcntl.LOCK_EX)
        block(tmp_path)
        eventually((tmp_path / "blocks").exists)
        holder()(tmp_path)
        eventually((tmp_path / "begins").exists)
        time.sleep((REPORT_MS + OVERDUE_MS) / 1000)  # until its heartbeat is overdue
        assert once().get(3 * LIMIT) == "soon"


def test_calls_behind_such_code_meet_those_that_wait_for_them(alone, tmp_path):
    @cb.function
    def meet(place, n):
        (place / f"{n}.here").touch()
        while len(list(place.glob("*.here"))) < 4:
            time.sleep(0.01)

    with cb.up(executors=(2, 8)), open(tmp_path / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        holder()(tmp_path)
        eventually((tmp_path / "begins").exists)
        cb.gather([meet(tmp_path, n) for n in range(4)], timeout=3 * LIMIT)


HOLDER = """
import ctypes, fcntl, os, signal, sys
import cloudburst_nb as cb

def hold(place):
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])  # nor is it interrupted before the C code
    open(f"{place}/{os.getpid()}.pid", "w").close()
    ctypes.PyDLL(None).flock(os.open(f"{place}/lock", os.O_RDWR), fcntl.LOCK_SH)

cb.connect(sys.argv[1])
future = cb.function(hold)(sys.argv[2])
sys.stdin.read()
future.get()
"""


@contextlib.contextmanager
def held_by_another(client, place):
    """Another client, and the executor whose interpreter its call keeps meanwhile."""
    command = [sys.executable, "-c", HOLDER, client.address, str(place)]
    with open(place / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with subprocess.Popen(command, stdin=subprocess.PIPE) as other, lock:  # let go before it is awaited
            (begun,) = eventually(lambda: list(place.glob("*.pid")), 3 * LIMIT)
            yield other, int(begun.stem)


def test_a_call_does_not_wait_behind_such_code_of_another_client(alone, tmp_path):
    @cb.function
    def note(place):
        with open(place / "runs", "a") as runs:
            runs.write("run ")
        return os.getpid()

    with cb.up(executors=(1, 2)) as client:
        with held_by_another(client, tmp_path) as (other, pid):
            assert note(tmp_path).get(3 * LIMIT) != pid
        assert other.returncode == 0
        assert len(list(tmp_path.glob("*.pid"))) == 1
        assert (tmp_path / "runs").read_text() == "run "


@pytest.mark.parametrize("kind", ["batch", "output key", "atomic", "steps"])
def test_nor_does_one_that_keeps_no_order_or_is_not_over_when_it_has_run(alone, tmp_path, kind):
    def note(places):
        with open(tmp_path / "runs", "a") as runs:
            runs.write("run ")
        return places

    with cb.up(executors=(1, 2)) as client:
        call = cb.function(note, batching=kind == "batch")
        if kind in ("steps", "output key"):
            call = cb.dag("steps", call >> cb.function(lambda place: place, name="then"))
        options = {"output key": {"output_key": "out"}, "atomic": {"consistency": "atomic"}}.get(kind, {})
        with held_by_another(client, tmp_path):
            assert cb.gather([call(n, **options) for n in range(3)], timeout=3 * LIMIT) == [0, 1, 2]
            runs = (tmp_path / "runs").read_text()
        assert cb.function(lambda: "next", name="afterwards")().get(LIMIT) == "next"
    assert (tmp_path / "runs").read_text() == runs
    assert runs == "run " * 3 or kind == "batch"


def test_an_executor_ends_that_such_code_keeps_for_a_client_that_was_killed(alone, tmp_path):
    with cb.up(executors=(1, 1)) as client, held_by_another(client, tmp_path) as (other, pid):
        other.kill()
        assert cb.function(lambda: "next", name="after a restart")().get(3 * LIMIT) == "next"
        eventually(lambda: not alive(pid))


# ---------------------------------------------------------------- forks


@pytest.mark.usefixtures("client")
def test_a_forked_child_that_comes_back_is_no_second_executor():
    @cb.function
    def fork(kind):
        child = os.fork()
        if child == 0:
            if kind == "raises":
                raise ValueError("in the child")
            if kind != "returns":
                sys.exit(kind)
            return "child"
        _, status = os.waitpid(child, 0)
        return "parent", os.waitstatus_to_exitcode(status), os.getpid()

    kind, status, pid = fork("returns").get(LIMIT)
    assert (kind, status) == ("parent", 0)
    assert fork("raises").get(LIMIT)[:2] == ("parent", 1)
    assert [fork(status).get(LIMIT)[1] for status in (None, 0, 3, "a reason")] == [0, 0, 3, 1]
    again = cb.function(lambda: os.getpid(), name="again")
    eventually(lambda: pid in cb.gather([again() for _ in range(10)]))


@pytest.mark.parametrize("action", ["always", "error"])
def test_nobody_is_warned_of_the_threads_beside_a_fork(action, alone, monkeypatch, tmp_path):
    (tmp_path / "with_a_thread.py").write_text(
        "import threading\nthreading.Thread(target=threading.Event().wait, daemon=True).start()\n"
    )
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("PYTHONWARNINGS", action)

    @cb.function
    def fork():
        child = os.fork()
        if child == 0:
            os._exit(0)
        return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])

    with cb.up(executors=1, preload=["with_a_thread"]) as client:
        future = fork()
        assert future.get(LIMIT) == 0
        assert future.stderr == ""
        with open(os.path.join(directory_of(client), "log")) as log:
            assert "multi-threaded" not in log.read()


@pytest.mark.usefixtures("client")
def test_the_library_does_not_serve_a_forked_child():
    @cb.function
    def fork(cloudburst):
        read, write = os.pipe()
        if os.fork() == 0:
            said = "served"
            try:
                cloudburst.put("failures/child", 1)
            except RuntimeUnavailable as error:
                said = str(error)
            os.write(write, said.encode())
            os._exit(0)
        os.close(write)
        with os.fdopen(read) as pipe:
            said = pipe.read()
        os.wait()
        return said, cloudburst.get("failures/child")

    said, written = fork().get(LIMIT)
    assert "forked" in said
    assert written is None
    assert cb.gather([fork() for _ in range(4)], timeout=LIMIT) == [(said, None)] * 4


def test_what_a_function_did_to_its_streams_is_undone_for_the_next(alone):
    """Nobody connects to the executor meanwhile: that could take the free descriptor (README, Limits)."""
    cb.up(executors=(1, 1))
    cb.function(abs)(1).get(LIMIT)

    @cb.function
    def break_streams():
        sys.stdout.close()
        sys.stdout = sys.stderr = None
        os.close(1)

    @cb.function
    def say():
        print("said")
        return os.write(1, b"written\n")

    cb.gather([break_streams() for _ in range(6)], timeout=LIMIT)
    futures = [say() for _ in range(6)]
    assert cb.gather(futures, timeout=LIMIT) == [8] * 6
    assert {future.stdout for future in futures} == {"said\nwritten\n"}


@pytest.mark.usefixtures("client")
def test_multiprocessing_works_inside_a_function():
    @cb.function
    def pool(n, method):
        context = multiprocessing.get_context(method)
        with context.Pool(2) as workers:
            return workers.map(abs, range(-n, 0))

    assert pool(5, "fork").get(LIMIT) == [5, 4, 3, 2, 1]
    assert pool(3, "spawn").get(PATIENCE) == [3, 2, 1]


@pytest.mark.usefixtures("client")
def test_a_child_process_that_stays_does_not_hold_the_call():
    @cb.function
    def leave_behind():
        return subprocess.Popen(["sleep", "300"]).pid

    pid = leave_behind().get(LIMIT)
    assert alive(pid)
    os.kill(pid, signal.SIGKILL)


@pytest.mark.usefixtures("client")
def test_threads_that_a_function_leaves_running_do_no_harm():
    @cb.function
    def start():
        stop = threading.Event()
        threading.Thread(target=stop.wait, args=(60,), daemon=True).start()
        threading.Thread(target=stop.wait, args=(60,)).start()
        return 1

    assert cb.gather([start() for _ in range(5)], timeout=LIMIT) == [1] * 5


@pytest.mark.usefixtures("client")
def test_a_thread_of_a_cancelled_call_that_uses_the_library_harms_nobody():
    @cb.function
    def threaded(cloudburst):
        def use():
            while not stop.is_set():
                cloudburst.put("failures/thread", 1)

        stop = threading.Event()
        thread = threading.Thread(target=use)
        thread.start()
        try:
            time.sleep(60)
        finally:
            stop.set()

    for _ in range(3):
        cb.delete("failures/thread")
        future = threaded()
        eventually(lambda: cb.get("failures/thread", None))
        assert future.cancel()
    assert cb.function(lambda: 1, name="after_thread")().get(LIMIT) == 1


def test_calls_go_past_an_executor_where_cancelled_c_code_holds_the_interpreter(alone):
    with cb.up(executors=(2, 2)):

        @cb.function
        def native(cloudburst):
            cloudburst.put("failures/native", os.getpid())
            return sum(range(10**11))  # for hours: it ends with the runtime

        where = cb.function(os.getpid, name="where")
        future = native()
        pid = eventually(lambda: cb.get("failures/native", None))
        before = computed(pid)
        eventually(lambda: computed(pid) > before + 0.1)  # between the put and the sum it can be interrupted
        future.cancel()
        pids = {where().get(LIMIT) for _ in range(5)} | set(
            cb.gather([where() for _ in range(20)], timeout=LIMIT)
        )
        assert len(pids) == 1
        assert pid not in pids


# ---------------------------------------------------------------- memory


@pytest.mark.skipif(not os.path.exists("/proc/self/oom_score_adj"), reason="only Linux can be told")
def test_an_executor_is_ended_before_the_notebook_when_memory_runs_out(client):
    def score():
        with open("/proc/self/oom_score_adj") as file:
            return int(file.read())

    assert cb.function(score)().get(timeout=20) == min(score() + 500, 1000)


def test_the_memory_limit_is_a_memory_error_and_the_executor_works_on(alone):
    with cb.up(executors=1, memory_limit=400_000_000):

        @cb.function(retries=0)
        def allocate(megabytes):
            return len(np.ones(megabytes * 131_072)), os.getpid()

        size, pid = allocate(50).get(LIMIT)
        assert size == 50 * 131_072
        with pytest.raises(MemoryError):
            allocate(2000).get(LIMIT)
        assert allocate(50).get(LIMIT) == (size, pid)


def test_a_small_array_that_is_kept_of_a_large_argument_counts_alone_towards_the_memory_limit(alone):
    with cb.up(executors=1, memory_limit=400_000_000):

        @cb.function
        class Keeps:
            def run(self, arrays):
                return len(vars(self).setdefault("small", arrays[0]))

        keeps = Keeps.bind()
        given = cb.function(lambda: [np.ones(9_999), np.ones(200_000_000, np.uint8)], name="arrays")()
        assert [keeps(given).get(LIMIT) for _ in range(2)] == [9_999] * 2


def test_values_in_messages_that_go_beyond_the_memory_limit_end_no_executor(alone):
    """As where /dev/shm is small."""
    with runtime(executors_min=1, executors_max=1, executor_memory_bytes=128 << 20, arena_bytes_max=0):
        size = cb.function(lambda array: (array.nbytes >> 20, os.getpid()), name="size", retries=0)
        make = cb.function(lambda megabytes: np.zeros(megabytes << 20, np.uint8), name="make", retries=0)
        _, pid = size(make(2)).get(LIMIT)
        with pytest.raises(MemoryError, match=r"more than this process may have.*memory_limit"):
            make(36).get(LIMIT)
        cb.put("large", np.zeros(100 << 20, np.uint8))
        assert size(cb.ref("large")).get(LIMIT) == (100, pid)
