"""Executors come when calls wait and go when they are idle."""

from __future__ import annotations

import itertools
import os
import signal
import sys
import time
from pathlib import Path

import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import ExecutorLost
from tests.processes.watching import (
    alive,
    directory_of,
    eventually,
    runtime,
)

pytestmark = pytest.mark.usefixtures("alone")

LIMIT = 30.0
NOT_INLINE = 3600.0
"""A function that waits with a timeout runs no call itself: so it shows whether an executor is there."""


def meet(cloudburst, me, others):
    """Tell everybody where I am, then wait for a message of each."""
    cloudburst.put("meet/addresses", {str(me): cloudburst.getid()}, lattice="map")
    addresses = {}
    while len(addresses) < others:
        addresses = cloudburst.get("meet/addresses") or {}
        time.sleep(0.005)
    for address in addresses.values():
        cloudburst.send(address, me)
    heard = set()
    while len(heard) < others:
        heard |= {message for _, message in cloudburst.recv(timeout=10)}
    return sorted(heard)


def test_ten_functions_that_wait_for_each_other_do_not_deadlock_on_two_executors():
    with cb.up(executors=2) as client:
        meeting = cb.function(meet)
        futures = [meeting(me, 10) for me in range(10)]
        assert cb.gather(futures, timeout=LIMIT) == [list(range(10))] * 10
        assert len(client.status().executors) >= 10


def test_a_model_that_loads_slowly_is_not_loaded_by_ever_more_executors():
    @cb.function
    class Model:
        def __init__(self):
            time.sleep(2)

        def run(self, x):
            return x

    with cb.up(executors=2) as client:
        assert cb.gather(Model.map(range(40)), timeout=LIMIT) == list(range(40))
        assert len(client.status().executors) <= 2 * max(2, os.cpu_count() or 1)


def test_calls_that_only_wait_have_a_model_loaded_by_a_few_executors_at_a_time():
    """However slow this machine is: in the time that it took, no more can have been started."""

    @cb.function
    class Patient:
        def __init__(self):
            time.sleep(1)

        def run(self, x):
            time.sleep(0.1)
            return os.getpid()

    cores = os.cpu_count() or 1
    with cb.up(executors=2):
        began = time.monotonic()
        loaded = set(cb.gather(Patient.map(range(60)), timeout=LIMIT))
        assert len(loaded) <= 2 + cores * (1 + time.monotonic() - began)


def test_a_load_counts_also_while_the_call_that_had_it_is_held_up_at_its_very_end():
    """A crowded machine may hold it up anywhere. Here it is a result that is slow to free."""

    class Scratch:
        def __reduce__(self):
            return int, (os.getpid(),)

        def __del__(self):
            time.sleep(0.3)

    @cb.function
    class Patient:
        def __init__(self):
            time.sleep(1)

        def run(self, x):
            return Scratch()

    cores = os.cpu_count() or 1
    with cb.up(executors=2):
        began = time.monotonic()
        loaded = set(cb.gather(Patient.map(range(40)), timeout=LIMIT))
        assert len(loaded) <= 2 + cores * (1 + time.monotonic() - began)


def test_more_functions_than_before_may_wait_for_each_other():
    with cb.up(executors=2):
        meeting = cb.function(meet)
        assert len(cb.gather([meeting(me, 10) for me in range(10)], timeout=LIMIT)) == 10

        def meet_elsewhere(cloudburst, me, others):
            cloudburst.put(f"again/{me}", cloudburst.getid())
            for other in range(others):
                while (address := cloudburst.get(f"again/{other}")) is None:
                    time.sleep(0.01)
                cloudburst.send(address, me)
            heard = set()
            while len(heard) < others:
                heard |= {message for _, message in cloudburst.recv(timeout=10)}
            return len(heard)

        again = cb.function(meet_elsewhere)
        futures = [again(me, 20) for me in range(20)]
        assert cb.gather(futures, timeout=LIMIT) == [20] * 20, "no call goes round among the blocked"


def test_a_call_runs_what_was_defined_when_it_was_made_though_no_executor_is_ready():
    with cb.up(executors=2):
        first = cb.function(lambda x: "first", name="again")(1)
        second = cb.function(lambda x: "second", name="again")(1)
        assert cb.gather([first, second], timeout=LIMIT) == ["first", "second"]


def test_a_call_that_waits_for_another_runs_what_was_defined_when_it_was_made():
    with cb.up(executors=2):
        gate = cb.function(lambda x: x, name="gate")
        first = cb.function(lambda x: "first", name="again")(gate(cb.ref("opened")))
        second = cb.function(lambda x: "second", name="again")(1)
        assert second.get(timeout=LIMIT) == "second"
        cb.put("opened", 1)
        assert first.get(timeout=LIMIT) == "first"


def test_functions_that_wait_for_calls_which_no_executor_can_take_are_told_of():
    with cb.up(executors=(2, 2)):
        inner = cb.function(lambda x: x, name="inner")

        @cb.function
        def outer(cloudburst, x):
            import cloudburst_nb

            cloudburst.put("outer", {x})
            while len(cloudburst.get("outer")) < 2:
                time.sleep(0.005)
            return cloudburst_nb.get_function("inner")(x).get(NOT_INLINE)

        assert inner(1).get(LIMIT) == 1
        futures = [outer(1), outer(2)]
        with pytest.warns(
            RuntimeWarning, match=r"each of the 2 .* \('outer'\), and calls of 'inner'"
        ) as told:
            eventually(lambda: len(told))
        futures[0].cancel()
        assert futures[1].get(LIMIT) == 2


def test_a_recursion_that_is_deeper_than_there_are_executors_is_told_of():
    """One call waits, so all executors but one have no queue."""
    with runtime(executors_min=3, executors_max=3, avoid_busy_ms=1_000.0):

        @cb.function
        def down(n):
            import cloudburst_nb

            return n and cloudburst_nb.get_function("down")(n - 1).get(NOT_INLINE)

        future = down(3)
        with pytest.warns(RuntimeWarning, match=r"each of the 3 .* \('down'\), and calls of 'down'") as told:
            eventually(lambda: len(told))
        future.cancel()


def test_what_a_cancelled_function_has_called_is_cancelled_too():
    """Else the executors go on, or wait for each other for ever, and nobody can end that."""
    with cb.up(executors=(3, 3)):

        @cb.function
        def endless():
            while True:
                time.sleep(0.001)

        @cb.function
        def outer(detached):
            import cloudburst_nb

            called = [cloudburst_nb.get_function("endless")() for _ in range(2)]
            if detached:
                called[1].detach()
            return cloudburst_nb.gather(called)

        def running():
            return sorted(executor.running for executor in cb.status().executors)

        future = outer(False)
        eventually(lambda: running() == ["endless", "endless", "outer"])
        future.cancel()
        eventually(lambda: running() == ["", "", ""])
        future = outer(True)
        eventually(lambda: running() == ["endless", "endless", "outer"])
        future.cancel()
        eventually(lambda: running() == ["", "", "endless"])


def test_tiny_calls_behind_one_that_waits_for_them_are_run_by_the_executor_that_is_free():
    with cb.up(executors=(2, 2)):

        @cb.function
        def wait(cloudburst, key):
            while cloudburst.get(key) is None:
                time.sleep(0.005)
            return "done"

        @cb.function
        def tiny(number):
            return number

        waiting = wait("behind/go")
        assert cb.gather([tiny(number) for number in range(500)], timeout=LIMIT) == list(range(500))
        assert not waiting.done()
        cb.put("behind/go", True)
        assert waiting.get(LIMIT) == "done"


def test_executors_come_under_load_and_go_when_they_are_idle():
    with runtime(executors_min=1, executors_max=4, executor_idle_ms=300.0) as client:

        @cb.function
        def work():
            time.sleep(0.3)
            return os.getpid()

        pids = set(cb.gather([work() for _ in range(8)], timeout=LIMIT))
        assert 2 <= len(pids) <= 4
        eventually(lambda: len(client.status().executors) == 1)
        eventually(lambda: sum(map(alive, pids)) <= 1)
        assert work().get(LIMIT), "a call finds its executor after the others have left"
        pids = set(cb.gather([work() for _ in range(8)], timeout=LIMIT))
        assert len(pids) >= 2


def test_functions_that_wait_for_the_store_bring_no_crowd_of_executors():
    def count(cloudburst, number):
        for word in range(20):
            cloudburst.put("words", {f"{(number + word) % 50}": 1}, lattice="map[counter]")

    with runtime(executors_min=2, computing_growth_ms=1e9) as client:
        counting = cb.function(count)
        cb.gather(counting.map(range(40)), timeout=LIMIT)  # both executors are there, and are given calls
        next(cb.as_completed(counting.map(range(5_000)), timeout=LIMIT))
        beyond = 1  # the one that comes now and then for calls that compute
        assert len(client.status().executors) <= max(2, os.cpu_count() or 1) + beyond


def test_functions_that_ask_without_a_pause_for_what_others_put_do_not_deadlock():
    def meet(me, others):
        cb.put(f"here/{me}", True)
        while not all(cb.get(f"here/{other}", False) for other in others):
            pass

    with runtime(cores=1, executors_min=1, executors_max=2, computing_growth_ms=100):
        meeting = cb.function(meet)
        cb.gather([meeting(0, [1]), meeting(1, [0])], timeout=LIMIT)


@pytest.mark.parametrize("by_mail", [False, True])
def test_functions_that_wait_busily_for_each_other_get_executors_as_blocked_ones_do(by_mail):
    def meet(cloudburst, count):
        cloudburst.put("here", {cloudburst.getid()})
        while len(here := cloudburst.get("here")) < count and not by_mail:
            pass
        for other in here if by_mail and len(here) == count else ():
            cloudburst.send(other, "all are here")
        while by_mail and not cloudburst.recv():
            pass

    with runtime(cores=1, executors_min=1, executors_max=8, computing_growth_ms=1e9):
        cb.gather(cb.function(meet).map([4] * 4), timeout=LIMIT)


def test_so_do_functions_that_gossip_until_all_have_joined():
    def gossip(cloudburst, count):
        cloudburst.put("members", {cloudburst.getid()})
        for turn in itertools.count():
            members = sorted(cloudburst.get("members"))
            if len(members) == count:
                return
            if not cloudburst.recv() and turn % 20 == 0:
                cloudburst.send(members[turn // 20 % len(members)], turn)

    with runtime(cores=1, executors_min=1, executors_max=8, computing_growth_ms=1e9):
        cb.gather(cb.function(gossip).map([4] * 4), timeout=LIMIT)


def test_so_do_functions_that_ask_by_a_client():
    def meet(count):
        cb.put("here", 1, lattice="counter")
        while cb.get("here") < count:
            pass

    with runtime(cores=1, executors_min=1, executors_max=8, computing_growth_ms=1e9):
        cb.gather(cb.function(meet).map([4] * 4), timeout=LIMIT)


def test_short_rounds_of_calls_that_sleep_get_more_executors():
    with runtime(cores=1, executors_min=1, computing_growth_ms=1e9) as client:
        nap = cb.function(lambda _: time.sleep(0.015), name="nap")

        def has_grown():
            for _ in range(10):
                cb.gather([nap(number) for number in range(4)], timeout=LIMIT)
            return len(client.status().executors) > 1

        eventually(has_grown)


def test_until_each_of_a_round_has_one():
    with runtime(executors_min=2, computing_growth_ms=1e9):
        nap = cb.function(lambda _: time.sleep(0.04) or os.getpid(), name="nap")

        def are_apart():
            return all(len(set(cb.gather(nap.map(range(8)), timeout=LIMIT))) == 8 for _ in range(3))

        eventually(are_apart, 90.0)


def test_so_does_a_long_map_of_which_few_calls_sleep():
    """They are quick on average, and were taken to compute."""
    with runtime(cores=1, executors_min=1, computing_growth_ms=1e9) as client:
        fetch = cb.function(lambda seconds: time.sleep(seconds) or seconds if seconds else 0, name="fetch")
        waits = [0.002, 0, 0, 0, 0] * 1_000

        def has_grown():
            assert cb.gather(fetch.map(waits), timeout=LIMIT) == waits
            return len(client.status().executors) > 1

        eventually(has_grown)


def test_there_are_never_more_executors_than_allowed():
    with cb.up(executors=(1, 2)) as client:

        @cb.function
        def work():
            time.sleep(0.15)
            return os.getpid()

        assert len(set(cb.gather([work() for _ in range(12)], timeout=LIMIT))) <= 2
        assert len(client.status().executors) <= 2


def test_a_long_call_does_not_hold_up_short_ones():
    with cb.up(executors=(1, 8)):

        @cb.function
        def long(cloudburst):
            while cloudburst.get("elastic/stop") is None:
                time.sleep(0.01)

        @cb.function
        def short(x):
            return x

        blocker = long()
        assert cb.gather(short.map(range(10)), timeout=LIMIT) == list(range(10))
        assert not blocker.done()
        cb.put("elastic/stop", 1)
        blocker.get(LIMIT)


def test_executors_that_leave_lose_no_call():
    with runtime(executors_min=1, executors_max=6, executor_idle_ms=20.0, pressure_after_ms=10.0):

        @cb.function(retries=0)
        def work(n):
            time.sleep(0.004)
            return n

        for _ in range(10):
            assert cb.gather(work.map(range(40)), timeout=LIMIT) == list(range(40))
            time.sleep(0.03)


@pytest.mark.parametrize("seconds", [0.0, 0.2], ids=["at once", "after a while"])
def test_a_function_that_computes_waits_while_its_executor_takes_a_call(tmp_path, seconds):
    def compute(cloudburst, path):
        from cloudburst_runtime.shell import transport

        def slowly(hub, ready):
            before = count
            time.sleep(0.05)
            events = collect(hub, ready)
            meanwhile.extend(count - before for _ in events)
            return events

        count, meanwhile, collect = 0, [], transport.Hub.collect
        cloudburst._perform.__self__._precedence.install(LIMIT)
        time.sleep(seconds)
        transport.Hub.collect = slowly
        path.touch()
        while not meanwhile:
            count += 1
        transport.Hub.collect = collect
        return meanwhile[0]

    with runtime(executors_min=1, executors_max=1):
        other = cb.function(lambda: 1, name="other")
        computing = cb.function(compute)(tmp_path / "begun")
        eventually((tmp_path / "begun").exists)
        assert other().get(LIMIT) == 1
        assert computing.get(LIMIT) <= 1


def test_functions_that_are_traced_end_amid_messages_and_see_nothing_of_them():
    """With a pending call in place of a signal, Python 3.11 never got past the beginning of a function."""

    def traced(seconds):
        import sys

        seen, end = set(), time.monotonic() + seconds
        sys.setprofile(lambda frame, *_: seen.add(frame.f_code.co_name))
        while time.monotonic() < end:
            pass
        sys.setprofile(None)
        return seen

    with runtime(executors_min=2, executors_max=2):
        assert cb.gather(cb.function(traced).map([0.05] * 40), timeout=LIMIT) == [{"traced"}] * 40


def test_a_call_that_kills_its_executor_takes_no_other_with_it():
    with cb.up(executors=(2, 2)):

        @cb.function
        def work(number):
            if number == 5:
                os.kill(os.getpid(), signal.SIGKILL)
            return number

        futures = work.map(range(1000))
        with pytest.raises(ExecutorLost, match="after 1 of 1 retries"):
            futures[5].get(LIMIT)
        others = [future for number, future in enumerate(futures) if number != 5]
        assert cb.gather(others, timeout=LIMIT) == [number for number in range(1000) if number != 5]


def test_more_calls_that_wait_for_calls_than_there_may_be_executors_all_end():
    with runtime(executors_min=2, executors_max=8):
        cb.function(lambda x: x * x, name="inner")(0).get(LIMIT)

        @cb.function
        def outer(x):
            return sum(cb.gather(cb.get_function("inner").map([x, x]), timeout=NOT_INLINE))

        cb.gather(outer.map(range(4)), timeout=LIMIT)  # now it is known that it waits for calls
        assert cb.gather(outer.map(range(100)), timeout=2 * LIMIT) == [2 * x * x for x in range(100)]


def test_calls_of_a_function_may_wait_for_each_other_after_they_have_computed(tmp_path):
    with cb.up(executors=2):

        @cb.function
        def part(me, others):
            end = time.thread_time() + 0.003
            while time.thread_time() < end:
                pass
            (tmp_path / f"{others}-{me}").touch()
            while len([*tmp_path.glob(f"{others}-*")]) < others:
                time.sleep(0.01)
            return me

        @cb.function
        def whole():
            parts = cb.get_function("part")
            cb.gather([parts(me, 0) for me in range(100)])
            return cb.gather([parts(me, 16) for me in range(16)])

        assert whole().get(LIMIT) == list(range(16))


def test_calls_that_wait_for_each_other_get_all_executors_though_their_function_has_made_calls(tmp_path):
    with runtime(executors_min=2, executors_max=8):
        cb.function(lambda: time.sleep(0.5), name="inner")

        @cb.function
        def meets(number, count):
            if not count:
                cb.get_function("inner")().get(NOT_INLINE)
            (tmp_path / f"{count}-{number}").touch()
            while len([*tmp_path.glob(f"{count}-*")]) < count:
                time.sleep(0.02)

        cb.gather([meets(number, 0) for number in range(4)], timeout=LIMIT)
        cb.gather([meets(number, 8) for number in range(8)], timeout=LIMIT)


def test_calls_that_meet_while_they_make_calls_get_all_executors_but_one(tmp_path):
    with runtime(executors_min=2, executors_max=16, cores=2):
        cb.function(lambda: time.sleep(0.1), name="inner")

        @cb.function
        def meets(number, count):
            (tmp_path / f"{count}-{number}").touch()
            cb.get_function("inner")().get(NOT_INLINE)
            while len([*tmp_path.glob(f"{count}-*")]) < count:
                cb.get_function("inner")().get(NOT_INLINE)
            return number

        cb.gather([meets(number, 1) for number in range(4)], timeout=LIMIT)  # now it is known to make calls
        assert cb.gather([meets(number, 15) for number in range(15)], timeout=2 * LIMIT) == [*range(15)]


@pytest.mark.parametrize("uses_it", [True, False])
def test_further_executors_come_with_this_package_if_the_first_has_imported_it(tmp_path, uses_it):
    with cb.up(executors=(1, 2)):

        @cb.function
        def first():
            if uses_it:
                import cloudburst_nb  # noqa: F401
            (tmp_path / "begun").touch()
            while not (tmp_path / "done").exists():
                time.sleep(0.01)

        waits = first()
        eventually((tmp_path / "begun").exists)
        has = cb.function(lambda *names: [name in sys.modules for name in names], name="has")
        assert has("cloudburst_nb", "cloudburst_runtime.shell.client").get(LIMIT) == [uses_it] * 2
        (tmp_path / "done").touch()
        waits.get(LIMIT)


def test_the_log_says_why_a_copy_could_not_be_built(tmp_path):
    class Model:
        def __init__(self):
            time.sleep(0.4)
            (tmp_path / "port").touch(exist_ok=False)

        def run(self, x):
            time.sleep(0.02)
            return x

    with runtime(executors_min=1, executors_max=2) as client:
        model, log = client.function(Model), Path(directory_of(client), "log")
        assert model(0).get(LIMIT) == 0

        def is_told():
            cb.wait([model(x) for x in range(3)], timeout=LIMIT)
            return "no copy of Model" in log.read_text()

        eventually(is_told)
        assert "FileExistsError" in log.read_text()


def test_more_callers_of_callers_than_executors_all_end():
    def branch(below):
        return cb.get_function(below[0])(below[1:]).get(NOT_INLINE) if below else 1

    with runtime(executors_min=2, executors_max=8):
        top, *_ = (cb.function(branch, name=name) for name in ("top", "middle", "leaf"))
        assert top(["middle", "leaf"]).get(120) == 1  # now the levels are known
        assert cb.gather(top.map([["middle", "leaf"]] * 40), timeout=120) == [1] * 40
