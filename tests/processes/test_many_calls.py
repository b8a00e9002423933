"""Many calls at once: making them, and waiting for them."""

from __future__ import annotations

import gc
import os
import queue
import sys
import threading
import time
import tracemalloc
import warnings
import weakref

import pytest

import cloudburst_nb as cb
from cloudburst_nb.client import Client
from cloudburst_nb.errors import CallTimeout
from cloudburst_runtime.shell.client import ClientShell
from tests.processes.watching import directory_of, eventually

pytestmark = pytest.mark.usefixtures("client")

LIMIT = 20.0


def test_map_keeps_the_order_and_zips_several_iterables():
    @cb.function
    def power(x, n=2):
        return x**n

    assert cb.gather(power.map(range(200)), timeout=LIMIT) == [x * x for x in range(200)]
    assert cb.gather(power.map([2, 3], [3, 2])) == [8, 9]
    assert cb.gather([]) == []


def test_as_completed_and_wait_tell_the_quick_from_the_slow():
    @cb.function
    def gate(cloudburst, key, value):
        while cloudburst.get(key) is None:
            time.sleep(0.005)
        return value

    slow, quick = gate("calls/slow", "slow"), gate("calls/quick", "quick")
    cb.put("calls/quick", 1)
    done, not_done = cb.wait([slow, quick], timeout=LIMIT, return_when="FIRST_COMPLETED")
    assert (done, not_done) == ({quick}, {slow})
    order = cb.as_completed([slow, quick], timeout=LIMIT)
    assert next(order).get() == "quick"
    cb.put("calls/slow", 1)
    assert next(order).get() == "slow"
    assert cb.wait([slow, quick]).not_done == set()
    with pytest.raises(ValueError, match="return_when"):
        cb.wait([slow], return_when="NEVER")


def test_a_wait_for_the_first_exception_passes_over_what_succeeds():
    invert = cb.function(lambda x: 1 / x, name="invert")
    good, waits = invert.map([1, 2, 3]), invert(cb.ref("calls/no divisor"))
    assert cb.wait(good, None, "FIRST_EXCEPTION").done == set(good)
    assert cb.wait([*good, waits, invert(0)], None, "FIRST_EXCEPTION").not_done == {waits}
    waits.cancel()


def test_a_call_that_goes_on_does_not_keep_those_that_were_done_before_it():
    waits = cb.function(lambda gate: gate, name="waits")(cb.ref("calls/never"))
    ends = cb.function(lambda: 1, name="ends")

    def first_of_wait(futures):
        return cb.wait(futures, LIMIT, "FIRST_COMPLETED").done.pop()

    def first_as_completed(futures):
        return next(cb.as_completed(futures, LIMIT))

    for first in (first_of_wait, first_as_completed):
        assert (done := weakref.ref(first([waits, ends()])))
        gc.collect()
        assert done() is None
    waits.cancel()


def test_a_call_that_goes_on_does_not_keep_those_that_have_given_up_waiting_for_it():
    pair = cb.function(lambda first, second: (first, second), name="pair")
    waits = pair(cb.ref("calls/late"), 0)
    stays = pair(waits, 1)
    tracemalloc.start()
    try:
        for _ in range(500):
            pair(waits, "x" * 10_000).cancel()
        gc.collect()
        kept, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert kept < 2_000_000, "of five in arguments"
    cb.put("calls/late", 7)
    assert stays.get(LIMIT) == ((7, 0), 1)


def test_as_completed_keeps_no_results_that_it_has_given():
    ends = cb.function(lambda n: n, name="ends")
    given = []
    for future in cb.as_completed(ends.map(range(3)), LIMIT):
        given.append(weakref.ref(future))
        del future
        gc.collect()
        assert given[-1]() is None
    assert len(given) == 3


def test_as_completed_says_how_many_calls_are_not_done_in_time():
    @cb.function
    def late(x):
        return x

    waiting = late(cb.ref("calls/never"))
    with pytest.raises(CallTimeout, match="1 of 2 calls"):
        list(cb.as_completed([late(1), waiting], timeout=0.3))
    waiting.cancel()


def test_a_wait_for_a_call_that_lacks_a_key_ends_with_the_name_of_the_key():
    @cb.function
    def late(x):
        return x

    waiting = late(cb.ref("calls/nevr"))
    with pytest.raises(CallTimeout, match="it begins once 'calls/nevr' is in the store"):
        waiting.get(timeout=0.01)
    with pytest.raises(CallTimeout, match="it goes on, or it begins once"):  # nobody has looked for the key
        waiting.get(timeout=0)
    waiting.cancel()


def test_a_variable_that_is_gone_from_the_environment_is_gone_for_what_is_registered_then(monkeypatch):
    def told():
        return os.environ.get("CLOUDBURST_NB_TOLD")

    monkeypatch.setenv("CLOUDBURST_NB_TOLD", "yes")
    before = cb.function(told, name="told before")
    monkeypatch.delenv("CLOUDBURST_NB_TOLD")
    after = cb.function(told, name="told after")
    for _ in range(3):
        assert set(cb.gather([before() for _ in range(4)], timeout=LIMIT)) == {"yes"}
        assert set(cb.gather([after() for _ in range(4)], timeout=LIMIT)) == {None}


def test_a_function_has_the_time_zone_in_which_it_was_registered(monkeypatch):
    def hour():
        return time.localtime(0).tm_hour

    with monkeypatch.context() as patch:
        patch.setenv("TZ", "JST-9")
        in_japan = cb.function(hour, name="hour in Japan")
    here = cb.function(hour, name="hour here")
    for _ in range(3):
        assert (in_japan().get(LIMIT), here().get(LIMIT)) == (9, hour())


def test_the_notebooks_own_number_of_threads_is_not_that_of_each_executor(monkeypatch):
    """A batch system sets it to all cores of the job, and a library reads it when a call imports that."""
    monkeypatch.setenv("OMP_NUM_THREADS", "64")
    threads = cb.function(lambda: os.environ["OMP_NUM_THREADS"], name="threads")
    assert threads().get(LIMIT) == "1"


def test_a_module_in_a_package_comes_along_also_for_code_within_the_function():
    import wsgiref.util  # which nothing else imports

    names = {"wsgiref": wsgiref, "__name__": "__main__"}
    exec("def guess(hosts):\n    return [wsgiref.util.guess_scheme({}) for host in hosts]\n", names)
    assert cb.function(names["guess"])(["a"]).get(LIMIT) == ["http"]


def test_references_and_futures_are_values_wherever_they_are_arguments():
    @cb.function
    def inc(x, by=1):
        return x + by

    @cb.function
    class Add:
        def __init__(self, start, by=0):
            self.start = start + by

        def run(self, x):
            return self.start + x

    cb.put("calls/given", 5)
    assert inc.local(cb.ref("calls/given"), by=inc(1)) == 7
    assert Add.bind(cb.ref("calls/given"), by=inc(1))(1).get(LIMIT) == 8
    for use in (inc.local, Add.bind):
        with pytest.raises(cb.errors.KeyNotFound, match="calls/nowhere"):
            use(cb.ref("calls/nowhere"))


def test_a_callback_runs_for_an_outcome_that_nobody_waits_for():
    @cb.function
    def work(x):
        if x < 0:
            raise ValueError(x)
        return x

    seen, enough = [], threading.Event()

    def note(future):
        seen.append(future)
        if len(seen) == 2:
            enough.set()

    futures = [work(1), work(-1)]
    for future in futures:
        future.add_done_callback(note)
    assert enough.wait(LIMIT)
    assert set(seen) == set(futures)
    at_once = []
    futures[0].add_done_callback(at_once.append)
    assert at_once == [futures[0]]


def test_what_a_callback_raises_is_shown_and_not_raised_whether_the_call_is_done_or_not(monkeypatch):
    @cb.function
    def inc(x):
        return x + 1

    shown: queue.Queue = queue.Queue()
    monkeypatch.setattr(sys, "excepthook", lambda kind, error, frames: shown.put(kind))
    waiting = inc(cb.ref("calls/callback"))
    waiting.add_done_callback(lambda _: {}["early"])
    cb.put("calls/callback", 1)
    assert waiting.get(LIMIT) == 2
    assert shown.get(timeout=LIMIT) is KeyError
    waiting.add_done_callback(lambda _: 1 / 0)
    assert shown.get(timeout=LIMIT) is ZeroDivisionError


@pytest.mark.parametrize("kind", [SystemExit, KeyboardInterrupt, GeneratorExit])
def test_callbacks_go_on_whatever_one_raises(kind, monkeypatch):
    @cb.function
    def quits(_):
        raise kind

    shown: queue.Queue = queue.Queue()
    monkeypatch.setattr(sys, "excepthook", lambda kind, error, frames: shown.put(kind))
    future = quits(cb.ref(key := f"calls/{kind.__name__}"))
    future.add_done_callback(lambda done: done.get())
    future.add_done_callback(lambda _: shown.put("the next"))
    cb.put(key, 1)
    assert [shown.get(timeout=LIMIT) for _ in range(2)] == [kind, "the next"]


def test_callbacks_go_on_after_a_warning_that_is_an_error(client, monkeypatch):
    shown: queue.Queue = queue.Queue()
    monkeypatch.setattr(sys, "excepthook", lambda kind, error, frames: shown.put(kind))
    with warnings.catch_warnings(action="error"):
        client._shell.loop.afterwards += [
            lambda: warnings.warn("stuck", stacklevel=1),
            lambda: shown.put("next"),
        ]
        client._shell.loop.nudge()
        assert [shown.get(timeout=LIMIT) for _ in range(2)] == [UserWarning, "next"]


def test_the_callbacks_of_calls_that_are_done_are_called_though_their_client_leaves(client):
    cb.function(lambda x, _: x, name="echo")(0, 0).get(LIMIT)
    told, other = [], Client(ClientShell(directory_of(client)), None)

    def slow(done):
        eventually(lambda: other.closed)
        told.append(done.get())

    futures = [other.call("echo", (number, cb.ref("calls/leaving"))) for number in range(5)]
    for future in futures:
        future.add_done_callback(slow)
    cb.put("calls/leaving", 1)
    cb.gather(futures, timeout=LIMIT)
    other.down()
    eventually(lambda: sorted(told) == [0, 1, 2, 3, 4])


def test_calls_that_nobody_waits_for_go_on_while_a_callback_takes_long(tmp_path):
    echo = cb.function(lambda x: x, name="passes")
    touch = cb.function(lambda path: open(path, "w").close(), name="touch")
    told, free = [], threading.Event()
    first = echo(cb.ref("calls/slow"))
    first.add_done_callback(lambda _: (told.append("begun"), free.wait(), told.append("ended")))
    try:
        cb.put("calls/slow", 1)
        eventually(lambda: told)
        second = touch(echo(str(tmp_path / "touched")))  # it is sent when the result of `echo` is read
        eventually((tmp_path / "touched").exists)
        second.get(LIMIT)
        third = echo(cb.ref("calls/slower"))
        third.add_done_callback(lambda _: told.append("next"))
        cb.put("calls/slower", 1)
        third.get(LIMIT)
    finally:
        free.set()
    eventually(lambda: len(told) == 3)
    assert told == ["begun", "ended", "next"]


def test_a_callback_may_call_and_wait_itself():
    @cb.function
    def inc(x):
        return x + 1

    answers, enough = [], threading.Event()

    def follow(future):
        answers.append(inc(future.get()).get(LIMIT))
        if len(answers) == 5:
            enough.set()

    for x in range(5):
        inc(x).add_done_callback(follow)
    assert enough.wait(LIMIT)
    assert sorted(answers) == [2, 3, 4, 5, 6]


def test_many_threads_share_one_client():
    @cb.function
    def label(thread, n):
        return thread, n

    wrong, threads = [], []

    def use(me):
        wrong.extend(n for n in range(30) if label(me, n).get(LIMIT) != (me, n))
        if cb.gather(label.map([me] * 20, range(20)), timeout=LIMIT) != [(me, n) for n in range(20)]:
            wrong.append(me)

    for me in range(8):
        threads.append(threading.Thread(target=use, args=(me,)))
        threads[-1].start()
    for thread in threads:
        thread.join(LIMIT)
        assert not thread.is_alive()
    assert not wrong


@pytest.mark.parametrize("batching", [False, True])
def test_timings_say_what_building_an_instance_took(batching):
    @cb.function(batching=batching)
    class Slow:
        def __init__(self):
            time.sleep(0.6)

        def run(self, x):
            return x

    first = Slow(3)
    assert first.get(LIMIT) == 3
    assert first.timings["queued"] >= first.timings["load"] >= 0.6
    assert first.timings["run"] < first.timings["load"]
    assert "load" in first._repr_html_()


def test_timings_say_where_the_time_went():
    @cb.function
    def sleep(seconds):
        time.sleep(seconds)

    future = sleep(0.1)
    assert future.timings == {}
    future.get(LIMIT)
    timings = future.timings
    assert set(timings) == {"queued", "transfer", "run", "return", "total"}
    assert timings["total"] >= timings["run"] >= 0.1
    assert all(part >= 0 for part in timings.values())


def test_calls_wait_for_company_also_where_no_thread_can_be_started(client, monkeypatch):
    def refuse(alarm, due):
        refused.append(due)
        raise RuntimeError("can't start new thread")

    refused = []
    monkeypatch.setattr("cloudburst_runtime.shell.alarm.Alarm.set", refuse)
    same = cb.function(lambda x: time.sleep(0.005) or x, name="same")
    assert same(1).get(20) == 1
    futures = []
    while not refused:
        assert len(futures) < 100_000, "no call has waited for company"
        futures.append(same(len(futures)))
    assert cb.gather(futures, timeout=20) == list(range(len(futures)))


@pytest.mark.parametrize("options", [{}, {"timeout": LIMIT}, {"retries": 0}, {"output_key": "looked"}])
def test_who_makes_call_after_call_reads_what_has_come_whatever_their_options(client, monkeypatch, options):
    cb.function(abs, name="absolute")(-1).get(LIMIT)
    looks = []
    monkeypatch.setattr("cloudburst_runtime.shell.keeping_up.LOOK_MS", -1.0)
    monkeypatch.setattr(client._shell.loop, "glance", lambda: looks.append(1))
    future = client.call("absolute", (-1,), **options)
    assert looks
    assert future.get(LIMIT) == 1


def test_no_call_of_a_map_waits_for_the_next_item_of_a_generator(tmp_path):
    def pages():
        for end in (1, 300, 310):
            yield from range(len(os.listdir(tmp_path)), end)
            eventually(lambda end=end: len(os.listdir(tmp_path)) == end)

    touch = cb.function(lambda n: (tmp_path / str(n)).touch() or n, name="touch")
    assert cb.gather(touch.map(pages()), timeout=LIMIT) == [*range(310)]
