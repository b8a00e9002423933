"""Many calls at once, in real processes: nothing waits for company while somebody could use it."""

from __future__ import annotations

import contextlib
import ctypes
import itertools
import math
import os
import sys
import threading
import time
import tracemalloc

import pytest

import cloudburst_nb as cb
from cloudburst_nb import runtimes
from cloudburst_runtime.executor.session import Levels
from tests.interrupted import at_each_point
from tests.processes.watching import eventually

LIMIT = 60.0
MANY = 60
BEHIND = 10


@pytest.fixture(autouse=True)
def one_executor(alone):
    cb.up(executors=(1, 1))


@cb.function
def echo_or_wait(n, path):
    """The last one takes until the file is there, asleep or computing."""
    while n == "asleep" and not os.path.exists(path):
        time.sleep(0.01)
    while n == "computing" and not os.path.exists(path):
        sum(range(10_000))
    return n


@pytest.mark.parametrize("how", ["asleep", "computing"])
def test_results_do_not_wait_for_a_call_behind_them_that_takes_long(how, tmp_path):
    end = tmp_path / "end"
    futures = echo_or_wait.map([*range(MANY), how], [str(end)] * (MANY + 1))
    try:
        assert cb.gather(futures[:-1], timeout=LIMIT) == list(range(MANY))
        assert not futures[-1].done()
    finally:
        end.touch()
    assert futures[-1].get(timeout=LIMIT) == how


def test_calls_behind_one_that_takes_long_are_run_by_another_executor(tmp_path):
    cb.down()
    cb.up(executors=(1, 2))
    end = tmp_path / "end"
    rows = [*range(MANY), "asleep", *range(BEHIND)]
    futures = echo_or_wait.map(rows, [str(end)] * len(rows))
    slow = futures.pop(MANY)
    try:
        assert cb.gather(futures, timeout=LIMIT) == [*range(MANY), *range(BEHIND)]
        assert not slow.done()
    finally:
        end.touch()
    assert slow.get(timeout=LIMIT) == "asleep"


@cb.function
def touch(path):
    with open(path, "w"):
        return


def test_calls_leave_though_nobody_waits_for_them(tmp_path):
    touch(str(tmp_path / "first")).get(timeout=LIMIT)
    futures = [touch(str(tmp_path / str(n))) for n in range(MANY)]
    eventually(lambda: len(os.listdir(tmp_path)) == MANY + 1)
    assert cb.gather(futures, timeout=LIMIT) == [None] * MANY


@cb.function
def write_a(path, n):
    """Append a line to a file."""
    with open(path, "a") as file:
        file.write(f"{n}\n")


@cb.function
def write_b(path, n):
    """The same."""
    with open(path, "a") as file:
        file.write(f"{n}\n")


def test_calls_run_in_the_order_in_which_they_were_made(tmp_path):
    path = str(tmp_path / "lines")
    cb.gather(write_a(os.devnull, 0), write_b(os.devnull, 0), timeout=LIMIT)  # now it is known where they run
    cb.gather([(write_b if n % 5 == 3 else write_a)(path, n) for n in range(10 * MANY)], timeout=LIMIT)
    with open(path) as file:
        assert [int(line) for line in file] == list(range(10 * MANY))


def test_an_interrupt_loses_no_call_that_waits_for_company(tmp_path):
    echo_or_wait(0, "").get(timeout=LIMIT)  # now it is known where they run
    end = tmp_path / "end"
    slow = echo_or_wait("asleep", str(end)).detach()
    made = []

    def several():
        for _ in range(5):
            made.append(echo_or_wait(len(made), "").detach())

    several()
    several()
    for _ in at_each_point(several):
        pass
    end.touch()
    assert cb.gather(made, timeout=LIMIT) == list(range(len(made)))
    assert slow.get(timeout=LIMIT) == "asleep"


@cb.function
def go_away(n, place):
    """Where the call begins; some of them leave."""
    began = os.getcwd()
    if n % 10 == 5:
        os.chdir(place)
    return began


def test_each_of_many_calls_begins_where_the_notebook_is():
    places = cb.gather(go_away.map(range(MANY), ["/"] * MANY), timeout=LIMIT)
    assert set(places) == {os.getcwd()}


@cb.function
def leave(place):
    """Go away, as the first step of a DAG."""
    os.chdir(place)
    return place


@cb.function
def where(place):
    """The step behind it."""
    return place, os.getcwd()


def test_each_step_of_a_dag_begins_there_also_if_it_is_one_task():
    cb.gather(leave("/"), where("/"), timeout=LIMIT)
    dag = cb.dag("away", leave >> where)
    for _ in range(10):
        assert dag("/").get(timeout=LIMIT) == ("/", os.getcwd())


def by_descriptor(place):
    fd = os.open(place, os.O_RDONLY)
    os.fchdir(fd)
    os.close(fd)


def as_a_method(place):
    type("Shell", (), {"cd": os.chdir})().cd(place)


def in_c(place):
    ctypes.CDLL(None).chdir(place.encode())


@pytest.mark.parametrize("move", [os.chdir, by_descriptor, as_a_method, in_c])
def test_so_it_does_behind_a_step_that_always_leaves_in_another_way(move):
    """C code is not heard: it is found out by the first calls, which are not one task yet."""
    where("/").get(timeout=LIMIT)
    dag = cb.dag("away", cb.function(lambda place: move(place), name="move") >> where)
    for _ in range(30):
        assert dag("/").get(timeout=LIMIT) == (None, os.getcwd())


def test_a_directory_that_is_not_there_is_an_error_of_the_function_alone():
    error = leave("/no/such/place").exception(LIMIT)
    assert isinstance(error, FileNotFoundError)
    assert "cloudburst_runtime" not in str(error.__cause__)


def test_nobody_listens_to_all_that_user_code_does():
    """An audit hook is called for each ``id()``, and ``copy.deepcopy`` takes two thirds longer with one."""

    @cb.function
    def allocated():
        """A hook gets its own copy of an event's name."""
        name = "x" * 1_000_000
        tracemalloc.start()
        sys.audit(name)
        return tracemalloc.get_traced_memory()[1]

    assert allocated().get(LIMIT) < 500_000


@cb.function(retries=3)
def die_once(n, marker):
    if n == MANY // 2 and not os.path.exists(marker):
        with open(marker, "w"):
            os._exit(1)
    return n * n


def test_an_executor_that_dies_amid_many_calls_costs_none_of_them(tmp_path):
    marker = str(tmp_path / "died")
    squares = cb.gather(die_once.map(range(MANY), [marker] * MANY), timeout=LIMIT)
    assert squares == [n * n for n in range(MANY)]
    assert os.path.exists(marker)


def test_a_call_that_waits_for_company_is_of_the_function_as_it_was_then(tmp_path):
    echo_or_wait(0, "").get(timeout=LIMIT)  # now it is known where they run
    found = []
    for turn in range(10):
        end = tmp_path / str(turn)
        first = cb.function(lambda: "first", name=f"defined{turn}")
        busy = [echo_or_wait("asleep", str(end)) for _ in range(2 * BEHIND)]
        found.append(first())
        cb.function(lambda: "second", name=f"defined{turn}")
        end.touch()
        cb.gather(busy, timeout=LIMIT)
    assert cb.gather(found, timeout=LIMIT) == ["first"] * len(found)


def test_a_call_is_cancelled_also_while_another_thread_tells_the_core_of_it(tmp_path, monkeypatch):
    shell = cb.up()._shell
    company = shell._company
    taken, cancelled, leave = threading.Event(), threading.Event(), company.leave

    def slowly(leaving):
        for event in leave(leaving):
            taken.set()
            cancelled.wait(0.5)
            yield event

    echo_or_wait(0, "").get(timeout=LIMIT)  # now it is known where they run
    end = tmp_path / "end"
    monkeypatch.setattr(company, "leave", slowly)
    futures = [echo_or_wait("asleep", str(end)) for _ in range(2 * BEHIND)]
    assert taken.wait(LIMIT)
    futures[-1].cancel()
    cancelled.set()
    end.touch()
    cb.gather(futures[:-1], timeout=LIMIT)
    assert futures[-1].cancelled()


def test_a_signal_handler_that_raises_loses_no_call_that_waits_for_company(tmp_path, monkeypatch):
    dispatcher = cb.up()._shell.core.dispatcher
    send_all = dispatcher.send_all

    def interrupted(*args):
        if threading.current_thread() is not threading.main_thread():  # the only one that handlers run in
            return send_all(*args)
        monkeypatch.setattr(dispatcher, "send_all", send_all)
        raise TimeoutError("an alarm, say")

    echo_or_wait(0, "").get(timeout=LIMIT)  # now it is known where they run
    end = tmp_path / "end"
    slow = echo_or_wait("asleep", str(end))
    monkeypatch.setattr(dispatcher, "send_all", interrupted)
    made = []

    def many():
        while True:
            made.append(echo_or_wait(len(made), ""))

    with pytest.raises(TimeoutError):
        many()
    end.touch()
    assert cb.gather(made, timeout=LIMIT) == list(range(len(made)))
    assert slow.get(timeout=LIMIT) == "asleep"


def test_many_calls_with_references_get_the_values_of_their_own_keys():
    pair = cb.function(lambda first, *, second=None: (first, second), name="pair")
    refs = [cb.ref(f"part/{number}") for number in range(MANY)]
    early = pair.map(refs)
    for number, ref in enumerate(refs):
        cb.put(ref.key, number)
    assert cb.gather(early, timeout=LIMIT) == [(number, None) for number in range(MANY)]
    cb.put(refs[7].key, "new")
    values = [*range(7), "new", *range(8, MANY)]
    assert cb.gather(pair.map(refs), timeout=LIMIT) == [(value, None) for value in values]
    named = [pair("text", second=ref) for ref in refs]
    assert cb.gather(named, timeout=LIMIT) == [("text", value) for value in values]


def test_a_call_of_a_map_says_which_key_it_waits_for():
    futures = cb.function(lambda value: value, name="same").map([cb.ref(f"not/{n}") for n in range(MANY)])
    with pytest.raises(cb.errors.CallTimeout, match="once 'not/5' is in the store"):
        futures[5].get(timeout=0.01)


@cb.function
def write(cloudburst, key, value):
    cloudburst.put(key, value)


@pytest.mark.parametrize("level", ["sk", "dsc"])
def test_many_calls_of_a_session_replace_what_it_had_put_and_it_replaces_what_they_have(level):
    keys = [f"k{n}" for n in range(MANY)]
    with cb.session(level):
        for key in keys:
            cb.put(key, "before")
        cb.gather(write.map(keys[::2], keys[::2]) + [write(key, key) for key in keys[1::2]], timeout=LIMIT)
    assert [cb.get(key, siblings=True) for key in keys] == [[key] for key in keys]
    with cb.session(level):
        cb.gather(write.map([f"new/{key}" for key in keys], keys), timeout=LIMIT)
        for key in keys:
            cb.put(f"new/{key}", "after")
    assert [cb.get(f"new/{key}", siblings=True) for key in keys] == [["after"]] * MANY


def test_a_call_that_waits_for_company_replaces_nothing_that_its_session_hears_of_meanwhile(monkeypatch):
    write("other", 0).get(timeout=LIMIT)
    shell = runtimes.ensure()._shell
    with cb.session("sk"):
        cb.put("k", "before")
        with monkeypatch.context() as patch:  # as if another thread were reading, and no alarm due yet
            patch.setattr(shell, "_submit_company", lambda: None)
            patch.setattr(shell._company, "streams_until", math.inf)
            future = write("k", "call")
            cb.put("k", "put")
            assert shell._company.calls
        future.get(timeout=LIMIT)
    assert sorted(cb.get("k", siblings=True)) == ["call", "put"]


def test_calls_of_an_atomic_session_keep_their_level_in_a_stream():
    @cb.function
    def write_and_fail(cloudburst, key):
        cloudburst.put(key, 1)
        raise ValueError(key)

    keys = [f"k{n}" for n in range(4 * MANY)]
    with cb.session("atomic"):
        futures = [write_and_fail(key) for key in keys[::2]] + write_and_fail.map(keys[1::2])
        assert not any(call.plain for call in list(runtimes.ensure()._shell.core.calls.values()))
        cb.wait(futures, timeout=LIMIT)
    assert [cb.get(key, None) for key in keys] == [None] * len(keys)


def test_each_call_of_a_map_is_made_when_its_row_is_drawn():
    def keys():
        for number in range(3):
            yield f"k{number}"
            cb.put(f"k{number}", "later")

    write("other", 0).get(timeout=LIMIT)
    with cb.session("sk"):
        cb.gather(write.map(keys(), itertools.repeat("call")), timeout=LIMIT)
    assert [sorted(cb.get(f"k{number}", siblings=True)) for number in range(3)] == [["call", "later"]] * 3


def test_and_in_the_session_that_is_in_force_then():
    @cb.function
    def level(cloudburst, row):
        return Levels.level(cloudburst._current)

    def rows():
        yield 0
        with cb.session("sk"):
            yield 1
        yield 2

    level(0).get(timeout=LIMIT)
    assert cb.gather(level.map(rows()), timeout=LIMIT) == ["lww", "sk", "lww"]


@pytest.mark.parametrize("around", [None, "sk", "atomic"])
def test_each_call_of_a_stream_has_the_level_that_it_says(around):
    @cb.function
    def level(cloudburst):
        return Levels.level(cloudburst._current)

    client = runtimes.ensure()
    level().get(timeout=LIMIT)
    said = [each for each in ("dsc", None, "dsrr", "lww", "atomic", "mk") for _ in range(7)] * 10
    with cb.session(around) if around else contextlib.nullcontext():
        futures = [client.call("level", consistency=each) for each in said]
    assert cb.gather(futures, timeout=LIMIT) == [each or around or "lww" for each in said]
