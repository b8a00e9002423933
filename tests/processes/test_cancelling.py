"""Time-outs of calls, and cancelling them."""

from __future__ import annotations

import _thread
import asyncio
import contextlib
import gc
import os
import signal
import sys
import time

import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import CallCancelled, CallTimeout
from tests.processes.watching import eventually

pytestmark = pytest.mark.usefixtures("client")

LIMIT = 20.0


def test_get_gives_up_after_its_time_and_the_call_goes_on():
    @cb.function
    def gated(cloudburst, key):
        while cloudburst.get(key) is None:
            time.sleep(0.005)
        return "done"

    future = gated("calls/open")
    with pytest.raises(CallTimeout, match=r"'gated' gave no result within 0.1 s"):
        future.get(timeout=0.1)
    with pytest.raises(TimeoutError):
        future.exception(timeout=0.01)
    cb.put("calls/open", 1)
    assert future.get(LIMIT) == "done"


def test_gather_says_how_many_are_late_and_after_which_time():
    @cb.function
    def gated(cloudburst, key):
        while cloudburst.get(key) is None:
            time.sleep(0.005)
        return key

    @cb.function(timeout=0.1)
    def stuck():
        time.sleep(60)

    cb.put("calls/early", 1)
    futures = gated.map(["calls/early", "calls/late", "calls/late"])
    futures[0].get(LIMIT)
    with pytest.raises(CallTimeout, match=r"^2 of 3 calls are not done in 0.1 s; they go on$"):
        cb.gather(futures, timeout=0.1)
    with pytest.raises(CallTimeout, match=r"the call of 'stuck' took longer"):
        cb.gather(stuck(), futures, timeout=LIMIT)
    cb.put("calls/late", 1)
    assert cb.gather(futures, timeout=LIMIT) == ["calls/early", "calls/late", "calls/late"]


def test_a_functions_own_timeout_ends_its_calls_and_frees_the_executor():
    @cb.function(timeout=0.2)
    def stuck(cloudburst):
        cloudburst.put("calls/stuck", os.getpid())
        time.sleep(60)

    with pytest.raises(CallTimeout, match=r"timeout of 0.2 s") as caught:
        stuck().get(LIMIT)
    assert caught.value.definite is False

    @cb.function
    def where():
        time.sleep(0.01)
        return os.getpid()

    pid = cb.get("calls/stuck")
    eventually(lambda: pid in cb.gather([where() for _ in range(10)]))


def test_cancelling_interrupts_a_sleeping_call_and_the_executor_works_on():
    @cb.function
    def sleepy(cloudburst):
        cloudburst.put("calls/sleeper", os.getpid())
        try:
            time.sleep(60)
        except Exception:
            return "caught"

    @cb.function
    def where():
        time.sleep(0.01)
        return os.getpid()

    future = sleepy()
    pid = eventually(lambda: cb.get("calls/sleeper", None))
    assert future.cancel() is True
    assert future.cancelled()
    assert future.done()
    with pytest.raises(CallCancelled, match="'sleepy' was cancelled"):
        future.get(LIMIT)
    eventually(lambda: pid in cb.gather([where() for _ in range(10)]))


def test_a_call_that_falls_asleep_just_as_it_is_signalled_is_interrupted_and_only_once(tmp_path):
    @cb.function
    def drowsy():
        def too_early(thread, number):
            """Python has noted the signal, and no system call is cut short."""
            signal.pthread_kill = kill
            _thread.interrupt_main(number)

        kill, signal.pthread_kill = signal.pthread_kill, too_early
        try:
            (tmp_path / "asleep").touch()
            time.sleep(3_600)
        finally:
            time.sleep(0.3)
            (tmp_path / "tidied").touch()

    future = drowsy()
    eventually(lambda: future.running() and (tmp_path / "asleep").exists())
    future.cancel()
    eventually((tmp_path / "tidied").exists)


def test_a_call_that_waits_is_cancelled_at_once_and_never_runs():
    @cb.function
    def mark(cloudburst, x):
        cloudburst.put("calls/marked", 1)

    future = mark(cb.ref("calls/absent"))
    assert future.cancel()
    cb.put("calls/absent", 1)

    @cb.function
    def noop(x):
        return x

    assert noop(cb.ref("calls/absent")).get(LIMIT) == 1, "the reference has been answered by now"
    cb.gather([noop(0) for _ in range(20)])
    assert cb.get("calls/marked", None) is None


def test_an_interrupt_before_the_progress_is_shown_cancels_the_calls_as_well(monkeypatch):
    class Interrupting:
        def find_spec(self, name, path=None, target=None):
            if name == "cloudburst_nb.display.progress":
                raise KeyboardInterrupt

    monkeypatch.delitem(sys.modules, "cloudburst_nb.display.progress", raising=False)
    monkeypatch.setattr(sys, "meta_path", [Interrupting(), *sys.meta_path])
    future = cb.function(lambda x: x, name="held")(cb.ref("calls/none"))
    with pytest.raises(KeyboardInterrupt):
        cb.progress(future)
    assert future.cancelled()


def test_a_call_that_is_done_cannot_be_cancelled():
    @cb.function
    def one():
        return 1

    future = one()
    assert future.get(LIMIT) == 1
    assert future.cancel() is False
    assert not future.cancelled()
    assert future.get() == 1


def test_a_cancelled_call_fails_those_that_wait_for_its_result():
    @cb.function
    def forward(x):
        return x

    first = forward(cb.ref("calls/nothing"))
    second = forward(first)
    first.cancel()
    with pytest.raises(CallCancelled):
        second.get(LIMIT)


def test_an_executor_collects_garbage_and_has_its_imports_out_of_the_collectors_sight():
    @cb.function
    def collector():
        return gc.isenabled(), gc.get_freeze_count() > 10_000

    assert collector().get(LIMIT) == (True, True)


def test_a_function_finds_what_was_defined_after_its_first_call(client):
    names = {}
    exec("def later(x):\n    return helper(x) + other", names)
    later = cb.function(names["later"], source="later")
    with pytest.raises(NameError, match="helper"):
        later(1).get(LIMIT)
    names["helper"] = lambda x: 2 * x
    with pytest.raises(NameError, match="other"):
        later(1).get(LIMIT)
    names["other"] = 5
    assert later(1).get(LIMIT) == 7
    assert later.map([1, 2])[1].get(LIMIT) == 9
    assert later.version == 3


def test_libraries_that_count_processors_find_one_in_each_executor():
    @cb.function
    def processors():
        import joblib  # type: ignore[import-untyped]

        return joblib.cpu_count(), joblib.cpu_count(only_physical_cores=True)

    assert processors().get(LIMIT) == (1, 1)


def test_many_calls_are_cancelled_at_once_and_those_with_an_outcome_keep_it(tmp_path):
    @cb.function
    def nap(seconds, mark):
        mark.touch()
        time.sleep(seconds)
        return seconds

    done = nap(0, tmp_path / "done")
    done.get(LIMIT)
    futures = [nap(600, tmp_path / f"nap-{number}") for number in range(500)]
    detached = nap(600, tmp_path / "detached").detach()
    following = nap(futures[-1], tmp_path / "following")
    eventually(lambda: any(tmp_path.glob("nap-*")))
    futures[3].cancel()

    assert cb.cancel(done, iter(futures), [detached, following, futures[0]]) == 502
    assert all(future.cancelled() for future in [*futures, detached, following])
    assert done.get() == 0
    assert cb.gather(nap.map([0] * 20, [tmp_path / "after"] * 20), timeout=LIMIT) == [0] * 20
    assert not (tmp_path / "following").exists()


def test_no_call_is_cancelled_if_something_else_is_among_the_futures():
    future = cb.function(lambda: time.sleep(600), name="long_nap")()
    with pytest.raises(TypeError, match="expected futures, or iterables of futures, not str"):
        cb.cancel(future, future.key)
    with pytest.raises(TypeError, match="leave it out"):
        cb.cancel(future, force=True)  # type: ignore[call-arg]
    assert not future.done()
    assert (cb.cancel([]), cb.cancel(future)) == (0, 1)


@pytest.mark.parametrize("is_async", [False, True])
def test_a_function_that_cleans_up_can_use_the_store_to_the_end(is_async):
    busy, tidied = f"calls/busy {is_async}", f"calls/tidied {is_async}"

    @contextlib.contextmanager
    def noted(cloudburst):
        try:
            cloudburst.put(busy, 7)
            yield
        finally:
            cloudburst.put(f"{tidied} soon", cloudburst.get(f"{tidied} never"))
            cloudburst.delete(busy)
            cloudburst.put(tidied, cloudburst.get(busy))

    def work(cloudburst):
        with noted(cloudburst):
            cloudburst.recv(timeout=None)

    async def work_async(cloudburst):
        with noted(cloudburst):
            await asyncio.sleep(3_600)

    future = cb.function(work_async if is_async else work)()
    eventually(lambda: future.running() and cb.get(busy, None))
    future.cancel()
    eventually(lambda: cb.get(tidied, "not yet") is None)
    assert cb.get(busy, None) is None


def test_one_that_swallows_its_interrupt_is_stopped_when_it_next_uses_the_store(tmp_path):
    @cb.function
    def deaf(cloudburst):
        try:
            with contextlib.suppress(BaseException):
                (tmp_path / "asleep").touch()
                time.sleep(3_600)
            while True:
                cloudburst.put("calls/deaf", 1)
        finally:
            (tmp_path / "stopped").touch()

    future = deaf()
    eventually(lambda: future.running() and (tmp_path / "asleep").exists())
    future.cancel()
    eventually((tmp_path / "stopped").exists)


@pytest.mark.parametrize("how", ["goes on", "waits"])
def test_cleaning_up_with_the_store_has_an_end(tmp_path, how):
    @cb.function
    def stubborn(cloudburst):
        try:
            while True:
                try:
                    (tmp_path / "begun").touch()
                    time.sleep(0.01)
                    cloudburst.put("calls/stubborn", 1)
                except BaseException:
                    cloudburst.put("calls/stubborn", 2)
                    while how == "waits":
                        cloudburst.get("calls/never")
        finally:
            (tmp_path / "stopped").touch()

    future = stubborn()
    eventually(lambda: future.running() and (tmp_path / "begun").exists())
    future.cancel()
    eventually((tmp_path / "stopped").exists)
