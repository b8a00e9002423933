"""Where no executor is to be had, a function runs the calls that it waits for itself."""

from __future__ import annotations

import contextlib
import io
import os
import random
import signal
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import CallTimeout, ExecutorLost
from cloudburst_runtime.client.inlining import LASTS_MS
from cloudburst_runtime.config import Config
from tests.processes.watching import eventually

pytestmark = pytest.mark.usefixtures("alone")

LIMIT = 60.0


@pytest.fixture
def single(alone):
    with cb.up(executors=(1, 1)) as client:
        yield client


def around(inner, outer=lambda: cb.get_function("inner")().get(), **options):
    cb.function(inner, name="inner")
    return cb.function(outer, name="outer", **options)


@pytest.mark.parametrize("executors", [(1, 1), (2, 2), (1, 8)])
def test_a_recursion_ends_with_more_waiting_calls_than_executors(executors):
    def fib(n):
        return n if n < 2 else sum(cb.gather(cb.get_function("fib").map([n - 1, n - 2])))

    with cb.up(executors=executors) as client:
        assert cb.gather(cb.function(fib).map([9, 10, 11]), timeout=LIMIT) == [34, 55, 89]
        assert len(client.status().executors) <= executors[1]


def test_each_way_of_waiting_does_it(single):
    def outer():
        f = cb.get_function("inner")
        return [
            f(f(f(0))).get(),
            sorted(each.get() for each in cb.as_completed(f.map(range(100))))[-1],
            len(cb.wait(f.map(range(3))).done),
            cb.gather(f.map(range(2)), progress=True),
            f.map(range(500))[-1].get(),
        ]

    assert around(lambda x: x + 1, outer)().get(LIMIT) == [3, 100, 3, [1, 2], 500]


def test_a_dag_is_run_that_waits_behind_its_window(single):
    def outer():
        dag = cb.dag("both", cb.get_function("inner") >> cb.get_function("negative"))
        return [dag(x) for x in range(1000)][-1].get()

    cb.function(lambda x: -x, name="negative")
    assert around(lambda x: x + 1, outer)().get(LIMIT) == -1000


def test_a_dag_that_calls_itself_goes_on_where_its_suspended_calls_fill_the_window(single):
    """No task waits in an executor then, so the scheduler has nothing to say."""

    def down(n, pause):
        time.sleep(pause if n == 1 else 0)
        return cb.get_dag("again")(n - 1, pause).get() if n else 0

    dag = cb.dag("again", cb.function(down) >> cb.function(lambda x: x + 1, name="up"))
    depth = Config().window_min + 2
    assert dag(depth, 1.5 * LASTS_MS / 1000).get(LIMIT) == depth + 1


def test_a_call_that_is_not_waited_for_is_not_run(single):
    def outer():
        nap = cb.get_function("inner")
        endless = nap(3600)
        nap(0).get()
        return endless.cancel()

    assert around(lambda seconds: time.sleep(seconds), outer)().get(LIMIT)


def test_a_wait_with_a_timeout_keeps_to_it(single):
    def outer():
        nap = cb.get_function("inner")
        nap(0).get()
        nap(3600).get(0.3)

    assert isinstance(around(lambda seconds: time.sleep(seconds), outer)().exception(LIMIT), CallTimeout)


def test_so_does_one_under_an_alarm(single):
    def outer():
        nap = cb.get_function("inner")
        nap(0).get()
        signal.signal(signal.SIGALRM, lambda *_: 1 / 0)
        future = nap(3600)
        with contextlib.suppress(ZeroDivisionError):
            signal.setitimer(signal.ITIMER_REAL, 0.3)
            future.get()
        return future.cancel()

    assert around(lambda seconds: time.sleep(seconds), outer)().get(LIMIT)


def test_each_has_its_own_output_and_directory(single, tmp_path):
    def inner():
        print("inner")
        here = os.getcwd()
        os.chdir("/")
        return here

    def outer():
        os.write(1, b"before\n")
        os.chdir(tmp_path)
        with contextlib.redirect_stdout(io.StringIO()) as caught:
            (future := cb.get_function("inner")()).get()
            print("caught")
        print("after")
        return future.stdout, caught.getvalue(), future.get(), os.getcwd()

    future = around(inner, outer)()
    assert future.get(LIMIT) == ("inner\n", "caught\n", os.getcwd(), str(tmp_path))
    assert future.stdout == "before\nafter\n"


def test_each_has_its_own_random_numbers(single):
    def draw():
        return random.random(), np.random.random()

    def outer():
        random.seed(1)
        np.random.seed(1)
        return [cb.get_function("inner")().get() for _ in range(2)], draw()

    others, own = around(draw, outer)().get(LIMIT)
    assert own == (random.Random(1).random(), np.random.RandomState(1).random())
    assert len({*own, *others[0], *others[1]}) == 6


def test_each_has_its_own_figures(single):
    def inner():
        from matplotlib import pyplot

        return len(pyplot.gca().lines)

    def outer():
        from matplotlib import pyplot

        pyplot.plot([1, 2])
        return cb.get_function("inner")().get(), inner()

    assert around(inner, outer)().get(LIMIT) == (0, 1)


def test_a_suspended_function_keeps_its_library_and_gets_mail(single):
    def inner(cloudburst, address):
        cloudburst.send(address, "hello")
        cloudburst.put("written", 2)

    def outer(cloudburst):
        cloudburst.put("written", 1)
        cb.get_function("inner")(cloudburst.getid()).get()
        return [body for _, body in cloudburst.recv()], cloudburst.get("written")

    assert around(inner, outer)().get(LIMIT) == (["hello"], 2)


def test_the_session_that_a_function_is_in_is_not_that_of_its_call(single):
    def outer():
        future = cb.get_function("inner")()
        with contextlib.suppress(KeyError), cb.session("atomic"):
            future.get()
            raise KeyError

    around(lambda: cb.put("stays", 1), outer)().get(LIMIT)
    assert cb.get("stays") == 1


def sleeper(cloudburst):
    cloudburst.put("begun", True)
    time.sleep(3600)


def test_to_cancel_a_suspended_function_interrupts_what_runs_on_it(single):
    future = around(sleeper)()
    eventually(lambda: cb.keys("begun"))
    future.cancel()
    assert cb.function(lambda: 1, name="one")().get(LIMIT) == 1


def test_a_suspended_step_of_a_dag_can_be_late(single):
    last = cb.function(lambda x: x, name="last")
    assert "took longer" in str(cb.dag("both", around(sleeper, timeout=1.0) >> last)().exception(LIMIT))
    assert last(1).get(LIMIT) == 1


def test_a_call_that_is_late_leaves_its_caller_alone(single):
    def outer():
        return type(cb.get_function("inner")().exception()).__name__

    cb.function(sleeper, name="inner", timeout=1.0)
    assert cb.function(outer)().get(LIMIT) == "CallTimeout"


def test_a_call_that_kills_the_executor_costs_its_caller_the_retries(single):
    with pytest.raises(ExecutorLost, match="after 1 of 1 retries"):
        around(lambda: os._exit(3), retries=1)().get(LIMIT)


def test_a_recursion_may_be_deep_and_fails_if_it_has_no_end(single):
    down = cb.function(lambda n: n and 1 + cb.get_function("down")(n - 1).get(), name="down")
    with pytest.raises(RecursionError, match="nested 200 deep"):
        down(-1).get(LIMIT)
    assert down(200).get(LIMIT) == 200


class Recursive:
    def run(self, again=True):
        return again and cb.get_function("outer")(False).get()


def threaded(cloudburst):
    threading.Thread(target=time.sleep, args=(3600,), daemon=True).start()
    return cb.get_function("inner")().get()


async def asynchronous():
    return cb.get_function("inner")().get()


def from_a_thread():
    with ThreadPoolExecutor(1) as threads:
        return threads.submit(cb.get_function("inner")().get).result()


@pytest.mark.parametrize("outer", [Recursive, threaded, asynchronous, from_a_thread])
def test_where_it_would_not_be_safe_the_notebook_is_warned(single, outer, recwarn):
    future = around(lambda: 1, outer)()
    eventually(lambda: future.done() or any("nothing goes on" in str(each.message) for each in recwarn))
    assert future.cancel()


def test_nobody_is_warned_while_a_long_call_runs_inline(single, recwarn):
    def outer():
        return cb.gather(cb.get_function("inner").map([2, 0]))

    around(lambda seconds: time.sleep(seconds), outer)().get(LIMIT)
    assert not [each for each in recwarn if "nothing goes on" in str(each.message)]


def test_calls_are_left_to_an_executor_that_makes_none():
    def outer():
        return os.getpid() in cb.gather(cb.get_function("inner").map([0.1] * 8))

    with cb.up(executors=(2, 2)):
        assert not around(lambda seconds: time.sleep(seconds) or os.getpid(), outer)().get(LIMIT)


def test_and_to_one_whose_function_has_done_with_waiting():
    def first(cloudburst):
        cb.get_function("inner")().get()
        cloudburst.put("has called", True)
        time.sleep(1.0)

    with cb.up(executors=(2, 2)):
        outer = around(os.getpid, lambda: cb.get_function("inner")().get() == os.getpid())
        cb.function(first)()
        eventually(lambda: cb.keys("has called"))
        assert not outer().get(LIMIT)


def test_a_cancelled_function_may_clean_up_with_calls(single):
    def outer():
        try:
            cb.get_function("inner")().get()
        finally:
            cb.put("cleaned", [cb.get_function("one")().get() for _ in range(3)])

    cb.function(lambda: 1, name="one")
    future = around(sleeper, outer)()
    eventually(lambda: cb.keys("begun"))
    future.cancel()
    eventually(lambda: cb.keys("cleaned"))


def test_a_call_does_not_close_the_client_that_its_caller_waits_by(single):
    def down(n):
        with cb.up() as client:
            return n and 1 + client.get_function("down")(n - 1).get()

    assert cb.function(down)(3).get(LIMIT) == 3


def test_calls_that_are_waited_for_make_a_batch(single):
    def outer():
        sizes = cb.get_function("sizes")
        sizes(0).get()
        return cb.gather(sizes.map(range(8))[:5])

    cb.function(lambda xs: [len(xs)] * len(xs), name="sizes", batching=True)
    assert cb.function(outer)().get(LIMIT) == [5] * 5


def test_a_thread_is_in_the_way_only_while_it_lives(single):
    def outer(cloudburst):
        threading.Thread(target=time.sleep, args=(0.3,)).start()
        return cb.get_function("inner")().get()

    assert around(lambda: 1, outer)().get(LIMIT) == 1


def test_each_has_its_own_large_arguments(single):
    def deeper(array, n):
        array[0] = n
        return [*(cb.get_function("deeper")(array, n - 1).get() if n else ()), array.sum()]

    assert cb.function(deeper)(np.zeros(1 << 20), 3).get(LIMIT) == [0, 1, 2, 3]


def test_a_caller_keeps_what_it_has_made_of_its_path_and_environment(single, tmp_path):
    def outer():
        os.chdir(tmp_path)
        sys.path.insert(0, "mine")
        os.environ["PATH"] = "mine"
        cb.get_function("inner")().get()
        return sys.path[0], os.environ["PATH"]

    assert around(lambda: 1, outer)().get(LIMIT) == ("mine", "mine")


def test_a_failure_does_not_tell_of_the_exception_that_its_caller_handles(single):
    def inner():
        try:
            return [][0]
        except IndexError as error:
            errors = [error]
        raise ValueError from ExceptionGroup("all tries", errors)

    def outer():
        try:
            return {}["absent"]
        except KeyError:
            return "".join(traceback.format_exception(cb.get_function("inner")().exception()))

    told = around(inner, outer)().get(LIMIT)
    assert "IndexError" in told
    assert "KeyError" not in told
