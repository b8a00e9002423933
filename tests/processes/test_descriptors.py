"""A client that has few file descriptors left: it goes on or says what to do, and is as before afterwards."""

from __future__ import annotations

import contextlib
import os
import resource
import socket
import textwrap
from pathlib import Path
from typing import Any

import psutil
import pytest

import cloudburst_nb as cb
from cloudburst_runtime.shell.names import LOG_NAME
from tests.processes.watching import PATIENCE, Script, directory_of, eventually, node_of, runtime

pytestmark = pytest.mark.usefixtures("alone")

ADVICE = "RuntimeUnavailable: ulimit -n"

PRELUDE = """
import contextlib, os, resource, time
import numpy as np
import cloudburst_nb as cb

ARRAY = np.arange(100_000)

@contextlib.contextmanager
def only(free):
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (128, limits[1]))
    taken = []
    with contextlib.suppress(OSError):
        while True:
            taken.append(os.open(os.devnull, os.O_RDONLY))
    for _ in range(free):
        os.close(taken.pop())
    try:
        yield
    finally:
        for fd in taken:
            os.close(fd)
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)

def tell(act):
    try:
        print(act())
    except Exception as error:
        print(f"{type(error).__name__}: {'ulimit -n' if 'ulimit -n' in str(error) else error}")

def short_and_after(free, act):
    with only(free):
        tell(act)
    tell(act)

def until(condition):
    deadline = time.monotonic() + 20
    while not condition():
        if time.monotonic() > deadline:
            return False
    return True
"""


def told(text: str) -> list[str]:
    """What a program prints; nothing else goes wrong in it, nor in a thread of it."""
    with Script(f"{PRELUDE}\n{textwrap.dedent(text)}\ncb.down()") as script:
        lines = script.end().splitlines()
        assert not script.errors
        return lines


@pytest.mark.parametrize("free", [0, 1, 2, 3, 9])
def test_large_values_are_put_and_read_and_later_lie_in_shared_memory_again(free: int) -> None:
    assert told(
        f"""
        shell = cb.up(executors=1)._shell
        cb.function(lambda cloudburst: cloudburst.put("theirs", ARRAY), name="write")().get()
        def act():
            cb.put("own", ARRAY)
            found = [cb.get("own"), cb.get("theirs")]
            return [(each == ARRAY).all() and not each.flags.writeable for each in found]
        short_and_after({free}, act)
        from cloudburst_runtime.values import encode
        print(shell.arena.shared(encode(ARRAY)) is not None)
        """
    ) == ["[True, True]", "[True, True]", "True"]


@pytest.mark.parametrize("free", range(1, 4))
def test_calls_take_and_give_large_values(free: int) -> None:
    assert told(
        f"""
        cb.up(executors=1)
        twice = cb.function(lambda x: 2 * x, name="twice")
        print(twice(1).get())
        def act():
            return twice(ARRAY).get(20)[-1]
        short_and_after({free}, act)
        """
    ) == ["2", "199998", "199998"]


def test_large_results_come_in_the_message_from_executors_that_were_connected_to_with_the_last_ones() -> None:
    assert told(
        """
        cb.up(executors=3, policy="round-robin")
        make = cb.function(lambda: np.full(100_000, os.getpid()), name="make")
        until(lambda: len(cb.status().executors) == 3)
        with only(3):
            tell(lambda: len({make().get(20)[-1] for _ in range(6)}))
        """
    ) == ["3"]


def test_a_result_that_cannot_be_opened_is_an_error_and_is_not_computed_again() -> None:
    assert told(
        """
        cb.up(executors=1)
        @cb.function
        def count(cloudburst, n):
            cloudburst.put("runs", 1, lattice="counter")
            return np.arange(n)
        count(1).get()
        short_and_after(0, lambda: count(100_000).get(20)[-1])
        print(cb.get("runs"))
        """
    ) == [ADVICE, "99999", "3"]


@pytest.mark.parametrize("called", ["twice", "both"])
def test_a_call_that_reaches_no_executor_says_what_to_do(called: str) -> None:
    assert told(
        f"""
        cb.up(executors=2)
        twice, same = cb.function(lambda x: 2 * x, name="twice"), cb.function(lambda x: x, name="same")
        both = cb.dag("both", twice >> same)
        short_and_after(0, lambda: {called}(2).get(20))
        """
    ) == [ADVICE, "4"]


def test_calls_go_where_there_is_a_connection_and_later_everywhere_again() -> None:
    assert told(
        """
        cb.up(executors=2, policy="round-robin")
        who = cb.function(lambda _: os.getpid(), name="who")
        until(lambda: len(cb.status().executors) == 2)
        def pids():
            return {who(number).get(20) for number in range(6)}
        with only(1):
            tell(lambda: len(pids()))
        print(until(lambda: len(pids()) == 2))
        """
    ) == ["1", "True"]


def test_many_calls_do_without_the_alarm_and_one_that_fails_raises_its_own_error() -> None:
    """The pool is not to grow, as it would if the host held the executor up: see the next test."""
    assert told(
        """
        cb.up(executors=(1, 1))
        inverse = cb.function(lambda x: 1 // x, name="inverse")
        inverse(1).get()
        with only(0):
            tell(lambda: sum(cb.gather([inverse(1) for _ in range(3000)])))
            tell(lambda: type(inverse(0).exception(20)).__name__)
        """
    ) == ["3000", "ZeroDivisionError"]


def test_a_call_that_is_handed_to_a_new_executor_says_what_to_do() -> None:
    assert told(
        """
        cb.up(executors=(1, 2))
        nap = cb.function(lambda seconds: time.sleep(seconds) or seconds, name="nap")
        nap(0).get()
        with only(0):
            in_the_way = nap(600)
            tell(lambda: nap(0).get(20))
        tell(lambda: nap(0).get(20))
        in_the_way.cancel()
        """
    ) == [ADVICE, "0"]


def test_a_store_that_cannot_be_connected_to_is_not_taken_for_dead() -> None:
    assert told(
        """
        cb.up(executors=1, stores=3, replication=1)
        until(lambda: len(cb.stores()) == 3)
        @cb.function
        def write(cloudburst):
            for number in range(40):
                cloudburst.put(f"k{number}", number)
        write().get()
        def act():
            return sum(cb.get(f"k{number}") for number in range(40))
        short_and_after(0, act)
        """
    ) == [ADVICE, "780"]


def test_a_first_registration_says_what_to_do() -> None:
    assert told(
        """
        cb.up(executors=1)
        short_and_after(0, lambda: cb.function(lambda: 7, name="seven")().get(20))
        """
    ) == [ADVICE, "7"]


@pytest.mark.parametrize("free", [0, 3])
def test_to_start_and_to_connect_say_what_to_do(free: int) -> None:
    assert told(
        f"""
        short_and_after({free}, lambda: cb.up(executors=1, detach=True).keys())
        address = cb.up().address
        cb.down()
        short_and_after({free}, lambda: cb.connect(address).keys())
        cb.connect(address).shutdown()
        """
    ) == [ADVICE, "[]", ADVICE, "[]"]


def test_a_step_is_cancelled_where_no_connection_could_be_made_to_say_so(tmp_path: Path) -> None:
    """It has come there by way of the executor that there is a connection to."""
    assert told(
        f"""
        hub = cb.up(executors=(2, 2), policy="round-robin")._shell.hub
        until(lambda: len(cb.status().executors) == 2)
        executors = cb.status().executors
        def stay(_):
            open(mark := f"{tmp_path}/{{os.getpid()}}", "w").close()
            try:
                time.sleep(600)
            finally:
                os.remove(mark)
        first, last = cb.function(lambda: 0, name="first"), cb.function(lambda *_: 0, name="last")
        both = cb.dag("both", first >> [cb.function(stay, name=name) for name in "ab"] >> last)
        first().get()
        [mark] = [f"{tmp_path}/{{each.pid}}" for each in executors if each.name not in hub.peers]
        with only(0):
            future = both()
            print(until(lambda: os.path.exists(mark)))
            future.cancel()  # unless it has failed for want of that connection
            until(lambda: not hub._unreached)
        print(until(lambda: not os.path.exists(mark)))
        """
    ) == ["True", "True"]


def leaking() -> Any:
    """A function that leaves its executor no descriptor, for good or until garbage is collected."""

    def leak(is_garbage: bool) -> int:
        files: list[Any] = []
        files.append(files)
        os.environ.leaked = None if is_garbage else files  # type: ignore[attr-defined]
        resource.setrlimit(resource.RLIMIT_NOFILE, (128, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
        with contextlib.suppress(OSError):
            while True:
                files.append(socket.socket())
        return os.getpid()

    return cb.function(leak, retries=0)


def test_an_executor_whose_functions_have_leaked_all_is_replaced() -> None:
    """It accepted no connection any more: the calls of a new client never ended."""
    with runtime(executors_min=1, executors_max=1) as client:
        pid = cb.function(lambda: os.getpid(), name="pid")
        assert pid().get(PATIENCE) == (leaked := leaking()(False).get(PATIENCE))
        call = f"cb.connect({client.address!r}); print(cb.get_function('pid')().get({PATIENCE / 2}))"
        assert told(call) == [str(pid().get(PATIENCE))] != [str(leaked)]
        assert "left too many files open" in Path(directory_of(client), LOG_NAME).read_text()


def test_but_not_if_they_are_garbage() -> None:
    with runtime(executors_min=1, executors_max=1):
        process = psutil.Process(leaking()(True).get(PATIENCE))
        eventually(lambda: process.num_fds() < 100)
        assert cb.function(os.getpid)().get(PATIENCE) == process.pid


@pytest.mark.parametrize("first", ["put", "stores"])
def test_a_node_that_has_none_left_goes_on_and_accepts_later(first: str) -> None:
    with runtime(executors_min=1, executors_max=1, memory_bytes_max=200_000) as client:
        directory = directory_of(client)
        node = node_of(directory)
        client.put("precious", 1)
        node.rlimit(resource.RLIMIT_NOFILE, (64, 64))
        with contextlib.ExitStack() as crowd:
            for _ in range(80):
                crowd.enter_context(socket.socket(socket.AF_UNIX)).connect(os.path.join(directory, "node"))
            for act in sorted(["put", "stores"], key=lambda each: each != first):
                eventually(lambda: node.num_fds() == 64)
                if act == "stores":
                    assert len(client.stores()) == 1
                else:
                    for number in range(40):
                        client.put(f"k{number}", bytes(20_000))
            assert client.get("k0") == bytes(20_000)
            eventually(lambda: node.status() == psutil.STATUS_SLEEPING)
        assert told(f"cb.connect({client.address!r}); print(cb.get('precious'))") == ["1"]
