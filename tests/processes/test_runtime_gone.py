"""What a client is told of a runtime that has ended, or cannot start."""

from __future__ import annotations

import os
import signal
import sys
import time

import pytest

import cloudburst_nb as cb
from cloudburst_nb.client import Client
from cloudburst_nb.errors import ExecutorLost, RuntimeUnavailable
from cloudburst_runtime.config import Config
from cloudburst_runtime.launch.local import start
from cloudburst_runtime.messages import Hello, Keys
from cloudburst_runtime.shell.client import ClientShell
from cloudburst_runtime.shell.transport import Hub
from tests.processes.watching import (
    directory_of,
    eventually,
    node_of,
    nothing_left,
    runtime,
    supervisor_of,
)

LIMIT = 20.0


def test_a_request_that_another_thread_s_disconnecting_overtakes_is_told_so(alone) -> None:
    with cb.up(executors=1) as owner:
        client = Client(ClientShell(directory_of(owner)), None)

        def overtaken(req: int) -> Keys:
            client.down()
            return Keys(req)

        with pytest.raises(RuntimeUnavailable, match="has disconnected"):
            client._shell.ask(overtaken)
        assert not client._shell.hub.connections


def test_a_closed_hub_wakes_no_file_that_has_got_its_descriptor(tmp_path) -> None:
    hub = Hub(str(tmp_path), Hello("c1", "client"))
    number = hub._wake_w
    with open(tmp_path / "own", "wb") as own:
        hub.close()
        os.dup2(own.fileno(), number)
        hub.wake()
        os.close(number)
    assert (tmp_path / "own").read_bytes() == b""


def test_a_runtime_that_ends_only_the_connection_is_not_said_to_be_gone() -> None:
    client = cb.up(executors=1)
    client.put("k", 1)
    hub = client._shell.hub
    hub.send_on(hub.peers["node"], b"\x03\x00\x00\x00abc")
    with pytest.raises(
        RuntimeUnavailable, match=r"the runtime at unix:.* has ended the connection.*cb\.connect"
    ):
        eventually(lambda: client.get("k") != 1)
    assert cb.connect(client.address).get("k") == 1
    client.down()


def test_a_call_after_down_says_what_to_do(alone):
    @cb.function
    def one():
        return 1

    client = cb.up(executors=1)
    assert one().get(LIMIT) == 1
    waiting = one.map([])
    pending = cb.function(lambda x: x, name="pending")(cb.ref("failures/absent"))
    cb.down()
    assert waiting == []
    with pytest.raises(RuntimeUnavailable, match=r"taken down.*cb.up\(\)"):
        pending.get(LIMIT)
    for attempt in (
        one,
        lambda: cb.put("k", 1),
        lambda: cb.get("k"),
        cb.functions,
        cb.status,
        client.status,
        lambda: client.put("k", 1),
        lambda: cb.dag("d", one),
    ):
        with pytest.raises(RuntimeUnavailable, match=r"cb\.up\(\)"):
            attempt()
    assert client.closed
    assert not cb.running()
    cb.down()
    with cb.up(executors=1):
        assert one().get(LIMIT) == 1


@pytest.mark.parametrize("victim", ["node", "supervisor"])
def test_the_death_of_the_runtime_fails_every_call_and_says_what_to_do(alone, victim):
    with runtime(executors_min=2) as client:

        @cb.function
        def sleepy():
            time.sleep(60)

        @cb.function
        def one():
            return 1

        assert one().get(LIMIT) == 1
        running, waiting = sleepy(), one(cb.ref("failures/absent"))
        supervisor = supervisor_of(directory_of(client))
        os.kill(supervisor if victim == "supervisor" else node_of(directory_of(client)).pid, signal.SIGKILL)
        for future in (running, waiting):
            with pytest.raises(
                RuntimeUnavailable, match=rf"the runtime at {client.address} is gone.*cb\.up\(\)"
            ):
                future.get(LIMIT)
        with pytest.raises(RuntimeUnavailable, match=r"cb\.up\(\)"):
            one().get(LIMIT)
        with pytest.raises(RuntimeUnavailable, match=r"cb\.up\(\)"):
            cb.put("k", 1)


def test_after_its_death_a_new_runtime_starts_when_asked_for(alone):
    @cb.function
    def one():
        return 1

    client = cb.up(executors=1)
    assert one().get(LIMIT) == 1
    os.kill(supervisor_of(directory_of(client)), signal.SIGKILL)
    with pytest.raises(RuntimeUnavailable, match=r"cb\.up\(\)"):
        eventually(lambda: one().get(LIMIT) == 0)
    assert not cb.running()
    again = cb.up(executors=2)
    assert again is not client
    assert one().get(LIMIT) == 1
    eventually(lambda: nothing_left(directory_of(client)))


def test_a_memory_limit_that_leaves_no_room_is_told(alone):
    with pytest.raises(ValueError, match="memory_limit is how many bytes"):
        cb.up(executors=1, memory_limit=100)
    with cb.up(executors=1, memory_limit=128 * 1024 * 1024):
        assert cb.function(lambda: 1, name="one")().get(LIMIT) == 1


def test_what_further_threads_reserve_does_not_count_towards_the_memory_limit(alone):
    @cb.function(retries=0)
    def product(size):
        import numpy as np

        return float((np.ones((size, size)) @ np.ones((size, size)))[0, 0])

    with cb.up(executors=1, memory_limit=128 * 1024 * 1024, threads=2):
        assert product(500).get(LIMIT) == 500
        with pytest.raises(MemoryError):
            product(5_000).get(LIMIT)


def test_executors_that_cannot_start_are_told_with_their_reason(alone):
    with runtime(executors_min=1, executor_memory_bytes=2_000_000):
        one = cb.function(lambda: 1, name="one")
        with pytest.raises(RuntimeUnavailable, match=r"end before they are ready.*status 70"):
            one().get(LIMIT)


def test_a_client_of_another_version_is_told_so_and_how_to_end_the_runtime(alone, monkeypatch):
    client = cb.up(executors=1)
    directory = directory_of(client)
    with monkeypatch.context() as patch:
        patch.setattr("cloudburst_runtime.config.PROTOCOL", 0)
        with pytest.raises(RuntimeUnavailable, match="another version of cloudburst-nb") as refused:
            ClientShell(directory)
    assert client.get("k", "served") == "served"
    supervisor = supervisor_of(directory)
    assert f"`kill {supervisor}`" in str(refused.value)
    os.kill(supervisor, signal.SIGTERM)
    eventually(lambda: nothing_left(directory))


def test_who_was_imported_before_an_upgrade_starts_no_runtime(alone):
    with pytest.raises(RuntimeUnavailable, match=r"another version .* restart Python or the kernel"):
        start(Config(protocol=0))


def test_a_runtime_that_cannot_start_says_why(alone, monkeypatch):
    monkeypatch.setattr(sys, "executable", "/bin/false")
    with pytest.raises(RuntimeUnavailable, match="did not start"):
        cb.up(executors=1)
    monkeypatch.undo()


def test_a_preload_that_fails_is_told_and_does_not_keep_the_runtime_from_starting(alone):
    with pytest.warns(UserWarning, match="not installed: no_such_module, no_such.one$") as warned:
        client = cb.up(executors=1, preload=["json", "no_such_module", "no_such.one"])
    assert warned[0].filename == __file__
    with client:
        assert cb.function(lambda: 2, name="two")().get(LIMIT) == 2


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_a_runtime_that_is_killed_as_soon_as_it_is_up_leaves_nothing(alone, number, tmp_path, monkeypatch):
    """However long its imports take: it is the node that clears up."""
    (tmp_path / "numpy.py").write_text("import time; time.sleep(0.5); raise ImportError")
    monkeypatch.syspath_prepend(tmp_path)
    client = cb.up(executors=1)
    client._owned._process.send_signal(number)
    eventually(lambda: not os.path.exists(client._owned.directory))


def test_a_supervisor_that_is_told_to_end_amid_a_fork_ends(alone, tmp_path, monkeypatch):
    """Python ignores what is raised in the hooks of a fork, such as those of `logging`."""
    hook = "import os, signal; os.register_at_fork(before=lambda: signal.raise_signal(signal.SIGTERM))"
    (tmp_path / "amid_fork.py").write_text(hook)
    monkeypatch.syspath_prepend(tmp_path)
    started = start(Config(preload=("amid_fork",)))
    try:
        eventually(lambda: nothing_left(started.directory))
    finally:
        started.stop()


FORKS = """
import os
fork, forks = os.fork, iter({forks})
def refuse():
    if not next(forks, True):
        raise BlockingIOError(11, "Resource temporarily unavailable")
    return fork()
os.fork = refuse
"""


def test_a_runtime_goes_on_when_no_further_executor_can_be_forked(alone, tmp_path, monkeypatch):
    """The second call can only end in another executor, and the first two forks of one fail."""
    (tmp_path / "few_forks.py").write_text(FORKS.format(forks=[True, False, False]))
    monkeypatch.syspath_prepend(tmp_path)
    with cb.up(executors=(1, 2), preload=["few_forks"]):
        cb.function(lambda: time.sleep(600), name="nap")()
        one = cb.function(lambda: 1, name="one")()
        assert one.get(LIMIT) == 1
        assert one.executor == "e4"


def test_functions_run_their_calls_themselves_when_no_further_executor_can_be_forked(
    alone, tmp_path, monkeypatch
):
    (tmp_path / "few_forks.py").write_text(FORKS.format(forks="[True] * 2 + [False] * 100_000"))
    monkeypatch.syspath_prepend(tmp_path)
    with cb.up(executors=2, preload=["few_forks"]):
        deep = cb.function(lambda n: n and 1 + cb.get_function("deep")(n - 1).get(), name="deep")
        assert deep(8).get(LIMIT) == 8


def test_a_runtime_that_cannot_fork_its_gateway_says_why(alone, tmp_path, monkeypatch):
    (tmp_path / "numpy.py").write_text(FORKS.format(forks=[True, False]))
    monkeypatch.syspath_prepend(tmp_path)
    with pytest.raises(RuntimeUnavailable, match=r"did not start: no process can be started.*ulimit -u"):
        cb.up(executors=1, listen="tcp://127.0.0.1:0")


def test_a_runtime_outlives_an_executor_that_a_nameless_signal_has_ended(alone):
    with cb.up(executors=1):
        cb.put("k", 1)
        number = signal.SIGRTMIN + 3
        with pytest.raises(ExecutorLost, match=f"killed by signal {number}"):
            cb.function(lambda: signal.raise_signal(number), name="end", retries=0)().get(LIMIT)
        assert cb.get("k") == 1


def test_a_runtime_that_cannot_fork_at_all_says_why(alone, tmp_path, monkeypatch):
    (tmp_path / "numpy.py").write_text(FORKS.format(forks=[False]))
    monkeypatch.syspath_prepend(tmp_path)
    with pytest.raises(RuntimeUnavailable, match=r"did not start: no process can be started.*ulimit -u"):
        cb.up(executors=1)


NO_THREAD = r"no thread can be started: .*ulimit -u"


@pytest.mark.parametrize("name", ["cloudburst-executor", "cloudburst-sentry"])
def test_an_executor_for_whose_threads_there_is_no_room_says_so(name, alone, tmp_path, monkeypatch):
    (tmp_path / "few_threads.py").write_text(
        "import threading\n"
        "def start(thread, start=threading.Thread.start):\n"
        f"    if thread.name == {name!r}:\n"
        '        raise RuntimeError("can\'t start new thread")\n'
        "    start(thread)\n"
        "threading.Thread.start = start\n"
    )
    monkeypatch.syspath_prepend(tmp_path)
    with cb.up(executors=1, preload=["few_threads"]), pytest.raises(RuntimeUnavailable, match=NO_THREAD):
        cb.function(os.getpid)().get(LIMIT)


def test_an_executor_for_whose_socket_there_is_no_room_says_so(alone, tmp_path, monkeypatch):
    (tmp_path / "no_inodes.py").write_text(
        "import errno, os, socket\n"
        "def bind(sock, path, bind=socket.socket.bind):\n"
        "    if os.path.basename(path).startswith('e'):\n"
        "        raise OSError(errno.ENOSPC, 'No space left on device')\n"
        "    bind(sock, path)\n"
        "socket.socket.bind = bind\n"
    )
    monkeypatch.syspath_prepend(tmp_path)
    with cb.up(executors=1, preload=["no_inodes"]), pytest.raises(RuntimeUnavailable, match="No space left"):
        cb.function(os.getpid)().get(LIMIT)


def test_a_client_for_whose_thread_there_is_no_room_says_so_and_leaves_nothing_open(alone, monkeypatch):
    def refuse(thread):
        raise RuntimeError("can't start new thread")

    with cb.up(executors=1) as client, monkeypatch.context() as patch:
        assert cb.function(abs)(-1).get(LIMIT) == 1
        patch.setattr("threading.Thread.start", refuse)
        before = set(os.listdir("/proc/self/fd"))
        with pytest.raises(RuntimeUnavailable, match=NO_THREAD):
            ClientShell(directory_of(client))
        assert set(os.listdir("/proc/self/fd")) <= before
