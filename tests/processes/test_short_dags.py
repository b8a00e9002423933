"""Short DAGs, which become one task: they say and do the same as before."""

from __future__ import annotations

import os
import time

import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import CallTimeout, InvalidDag
from tests.processes.watching import eventually

pytestmark = pytest.mark.usefixtures("client", "functions")

LIMIT = 20.0


@cb.function
def load(x):
    return x


@cb.function
def left(x, k=0):
    return ("left", x, k)[1] * 2 + k


@cb.function
def right(x):
    return x * 3


@cb.function
def merge(*parts):
    return list(parts)


@cb.function
def fail(x):
    raise ArithmeticError(f"no good: {x}")


@cb.function
def tagged(x):
    print("tag", x)
    return x + 1


@cb.function
def doubled(x):
    return 2 * x


@cb.function
def nap(x):
    if 0 < x < 1:  # a sleep of no time gives the processor away, and on a busy host that is not short
        time.sleep(x)
    return os.getpid()


@cb.function
def nap_too(x):
    if 0 < x < 1:
        time.sleep(x)
    return os.getpid()


@pytest.fixture(scope="module")
def functions(client):
    """The functions above, with this module's runtime."""
    for made in (load, left, right, merge, fail, tagged, doubled, nap, nap_too):
        assert client.register_packed(made._packed).version == 1


def test_a_short_dag_says_the_same_before_and_after_it_becomes_one_task():
    dag = cb.dag("short", [load >> [tagged, doubled] >> merge])
    futures = []
    for number in range(20):
        futures.append(dag(number))
        assert futures[-1].get(LIMIT) == [number + 1, 2 * number]
    assert {tuple(future.stdout.splitlines()) for future in futures[5:6]} == {("tag 5",)}
    assert len({frozenset(future.timings["nodes"]) for future in futures}) == 1
    for future in futures:
        assert list(future.node_states.values()) == ["done"] * 4
    assert all(future.timings["run"] <= future.timings["total"] for future in futures)


@pytest.mark.parametrize("given", [1, [True, None, 2.5, 2**70], [], "text", [[1], 2]])
def test_arguments_by_name_arrive_as_they_were_when_the_call_was_made(given):
    names = ["named1", "named2", "named3"]
    first, second, third = (cb.function(lambda *args: [*args], name=name) for name in names)
    dag, row = cb.dag("named", [[first, second] >> third]), given if isinstance(given, list) else [given]

    def call():
        changed = [7]
        future = dag(named1=given, named3=changed)
        changed.clear()
        assert repr(future.get(LIMIT)) == repr([7, row, []])
        return future

    as_one_task(call)


def as_one_task(call):
    """The future of a call that was, once calls like it are."""
    futures = []

    def was_one():
        futures[:] = [call()]
        futures[0].exception(LIMIT)
        return futures[0]._result.steps[0].laps is not None

    eventually(was_one)
    return futures[0]


def test_a_dag_of_the_original_s_client_is_one_task_if_its_functions_ignore_the_library():
    connection = cb.CloudburstConnection(local=True)
    connection.register(lambda _, x, *more: [x + 1, *more], "original1")
    connection.register(lambda _, *given: given, "original2")
    connection.register_dag("original", ["original1", "original2"], [("original1", "original2")])
    future = as_one_task(lambda: connection.call_dag("original", {"original1": [1, 2], "original2": ["own"]}))
    assert future.get() == connection.get_object(future.obj_id) == ("own", [2, 2])


@pytest.mark.parametrize("level", [None, "dsrr", "dsc"])
def test_a_short_dag_is_one_task_with_references_and_futures_too(level):
    first, second = (cb.function(lambda *args: [*args], name=name) for name in ("holed1", "holed2"))
    dag = cb.dag("holed", first >> second)
    cb.put("dags/held", "held")
    future = as_one_task(lambda: dag(cb.ref("dags/held"), right(1), holed2=[right(2), 7], consistency=level))
    assert future.get() == [6, 7, ["held", 3]]
    late = dag(cb.ref(key := f"dags/late/{level}"), consistency=level)
    with pytest.raises(CallTimeout, match=f"it begins once '{key}' is in the store"):
        late.get(0.05)
    cb.put(key, "late")
    assert late.get(LIMIT) == [["late"]]
    with pytest.raises(ArithmeticError, match="no good: 7"):
        dag(fail(7)).get(LIMIT)


def test_each_of_many_calls_of_a_short_dag_has_its_own_reference_and_future():
    dag, numbers = cb.dag("short-fed", left >> doubled), range(300)
    for number in numbers:
        cb.put(f"dags/fed/{number}", number)
    as_one_task(lambda: dag(1))
    futures = [dag(cb.ref(f"dags/fed/{number}"), right(number)) for number in numbers]
    assert cb.gather(futures, timeout=LIMIT) == [10 * number for number in numbers]


@pytest.mark.parametrize("level", ["sk", "lww"])
@pytest.mark.parametrize("seconds", [0, 0.05])
def test_a_session_has_seen_what_a_short_dag_was_referred_to_though_that_takes_long(level, seconds):
    rest = cb.function(lambda seconds, _: seconds and time.sleep(seconds), name="rest")
    dag, key = cb.dag("resting", rest >> load), f"dags/seen/{level}/{seconds}"
    with cb.session("sk"):
        cb.gather(cb.function(lambda cloudburst: cloudburst.put(key, "old"), name="write_old")())
    as_one_task(lambda: dag(0, None))
    with cb.session(level):
        dag(seconds, cb.ref(key)).get(LIMIT)
        cb.put(key, "new", lattice="causal")
    assert cb.get(key, siblings=True) == ["new"]


def test_an_error_in_a_short_dag_names_the_function():
    dag = cb.dag("short-fail", load >> fail)
    for _ in range(10):
        with pytest.raises(ArithmeticError, match="no good: 7"):
            dag(7).get(LIMIT)


def test_functions_that_turn_out_to_take_long_run_side_by_side():
    dag = cb.dag("naps", [[nap, nap_too] >> merge])
    eventually(lambda: len(set(dag(nap=[0], nap_too=[0]).get(LIMIT))) == 1)  # it is one task by now
    future = dag(nap=[0.3], nap_too=[0.3])
    assert len(future.get(LIMIT)) == 2
    assert set(future.timings["nodes"]) == {"nap", "nap_too", "merge"}
    first, second = dag(nap=[0.3], nap_too=[0.3]).get(LIMIT)
    assert first != second


def test_what_has_run_of_a_short_dag_is_done_while_another_function_takes_long():
    rest = cb.function(lambda seconds: seconds and time.sleep(seconds), name="rest_long")
    dag = cb.dag("resting-long", load >> doubled >> rest >> merge)
    as_one_task(lambda: dag(0))
    future = dag(10 * LIMIT)
    eventually(lambda: list(future.node_states.values()) == ["done", "done", "running", "waiting"])
    future.cancel()
    assert list(future.node_states.values()) == ["done", "done", "cancelled", "cancelled"]


def test_many_calls_of_a_short_dag_at_once():
    dag = cb.dag("short-many", load >> tagged >> doubled)
    for _ in range(5):
        dag(1).get(LIMIT)
    assert cb.gather([dag(number) for number in range(2000)], timeout=LIMIT) == [
        2 * (number + 1) for number in range(2000)
    ]


@pytest.mark.parametrize("level", ["lww", "dsc"])
def test_and_so_with_arguments_by_name_of_which_some_are_wrong(level):
    dag = cb.dag("short-named", [[load, right] >> merge])
    as_one_task(lambda: dag(load=[1], right=[1]))
    with cb.session(level):
        futures = [
            dag(
                load=[number if number % 3 else str(number)],
                **{"right" if number % 100 else "wrong": [number]},
            )
            for number in range(1000)
        ]
    assert {type(future.exception(LIMIT)) for future in futures[::100]} == {InvalidDag}
    assert [future.get(LIMIT) for number, future in enumerate(futures) if number % 100] == [
        [number if number % 3 else str(number), 3 * number] for number in range(1000) if number % 100
    ]


def test_a_dag_that_runs_as_one_task_tells_of_each_function_all_the_same():
    names = ["lap1", "lap2", "lap3"]
    links = [cb.function(lambda x: x + 1, name=name) for name in names]
    pipe, futures = cb.dag("short", links[0] >> links[1] >> links[2]), []

    def ran_as_one():
        futures.append(pipe(0))
        assert futures[-1].get(LIMIT) == 3
        return futures[-1]._result.steps[0].laps is not None

    eventually(ran_as_one)
    future = futures[-1]
    assert future.node_states == dict.fromkeys(names, "done")
    assert list(future.timings["nodes"]) == names
    assert all(name in future._repr_html_() for name in names)
    assert [step.node for step in future._client._journal.recent("short")[-1].steps] == [0, 1, 2]
    eventually(lambda: future._client._runs("lap2").count == len(futures))
