"""Longer rows in a long queue, by events and effects."""

from unittest.mock import ANY, Mock

import pytest
from msgspec.structs import replace

from cloudburst_runtime.effects import SetTimer, Timer
from cloudburst_runtime.executor import runner
from cloudburst_runtime.executor.chunks import LATE_MS
from cloudburst_runtime.executor.tasks import Execute, Ran, TakeBack, TakenBack, UsedClient
from cloudburst_runtime.messages import Args, Call, Cancel, Failure, Header
from cloudburst_runtime.shell.executor import ExecutorProcess
from cloudburst_runtime.shell.rows import Rows
from cloudburst_runtime.values import Value, encode
from tests import together_bench
from tests.together_bench import FUNCTIONS, PLANS, Executor, F, G, shapes


def queued(count=1_000, **config):
    executor = Executor(**config)
    executor.calls(*range(1, count + 1))
    return executor


def learned(executor, run_ms=2.0):
    for _ in range(executor.core.config.together_after):
        executor.ran(run_ms)
    return executor


def call(executor, number, client="c1", plan=F, **options):
    header = Header(client, number, 0, plan, ["e1"], **options)
    return executor.tell(Call(header, 0, Args(encode(((), {})))), client)


@pytest.mark.parametrize(
    ("count", "run_ms", "length"),
    [
        (1_000, 2.0, 30),
        (200, 0.5, 23),
        (73, 2.0, 8),
        (64, 2.0, 1),
        (1_000, 12.0, 5),
        (1_000, 30.0, 1),
        (3_000, 0.125, 64),
    ],
)
def test_a_chunk_is_short_in_time_and_beside_its_queue(count, run_ms, length):
    assert learned(queued(count), run_ms).row() == [*range(9, 9 + length)]


def test_a_queue_that_was_long_has_them_nearly_to_its_end():
    """Of 32 executors, each ran its last 64 calls one by one."""
    executor, lengths = learned(queued(73)), []
    while row := executor.row():
        lengths.append(len(row))
        executor.ran(2.0)
    assert lengths == [8, 7, 6, 5, 4, 4, 3, 3, 3, 2, 2, 2] + [1] * 16


@pytest.mark.parametrize(("count", "length"), [(1_000, 30), (81, 7)])
def test_one_is_late_when_it_has_taken_some_more_than_was_to_be_expected(count, length):
    executor = learned(queued(count))
    (timer,) = [each for each in executor.ran(2.0) if type(each) is SetTimer and each.key == runner.TIMER]
    assert timer.due - executor.now == pytest.approx(length * 2.0 + LATE_MS)


@pytest.mark.parametrize(
    "given", [{"value": bytes(125_000)}, {"failure": Failure("user", "", "", Value(bytes(125_000)))}]
)
def test_one_holds_back_a_megabyte_at_most(given):
    """64 results of 600 KB for another host ended an executor with a ``memory_limit``."""
    executor = learned(queued())
    executor.ran(2.0, **given)
    assert len(executor.row()) == 8
    executor.ran(2.0)
    assert len(executor.row()) == 30


def test_so_it_is_if_only_some_results_are_large():
    executor = learned(queued())
    tasks = list(executor.core.running)
    executor.take(Ran(tasks, [executor.outcome(bytes(at % 2 * 250_000), run_ms=2.0) for at in range(30)]))
    assert len(executor.row()) == 8


def test_its_results_leave_together():
    assert shapes(learned(queued()).ran(2.0)) == [("c1", "Returns", [*range(9, 39)])]


def test_tiny_calls_keep_their_rows():
    executor = learned(queued(), 0.01)
    assert (len(executor.row()), executor.core.runner.chunk_for) == (64, "")


@pytest.mark.parametrize("config", [{"chunk_ms": 0.0}, {"row_max": 1}, {"trace": True}])
def test_they_can_be_done_without(config):
    assert learned(queued(**config)).row() == [9]


@pytest.mark.parametrize(
    "option", [{"library": True}, {"library_init": True}, {"asks": True}, {"timeout": 9.0}]
)
def test_a_function_with_the_library_or_a_time_out_has_none(monkeypatch, option):
    monkeypatch.setattr(together_bench, "FUNCTIONS", [replace(each, **option) for each in FUNCTIONS])
    assert learned(queued()).row() == [9]


def test_nor_has_one_that_has_used_a_client():
    executor = queued()
    executor.take(UsedClient(executor.core.running[0]))
    assert learned(executor).row() == [9]


def test_nor_has_one_without_retries(monkeypatch):
    monkeypatch.setitem(PLANS, F, replace(PLANS[F], retries=0))
    assert learned(queued()).row() == [9]


@pytest.mark.parametrize("unlike", [{"plan": G}, {"one_chance": True}, {"output_key": "k"}])
def test_a_call_that_is_unlike_the_others_runs_alone(unlike):
    executor = queued(11)
    call(executor, 12, **unlike)
    executor.calls(*range(13, 1_000))
    assert learned(executor).row() == [9, 10, 11]
    executor.ran(2.0)
    assert executor.row() == [12]


@pytest.mark.parametrize("passing", [{"client": "c2"}, {"urgent": True}])
def test_a_call_that_passes_the_queue_ends_it(passing):
    executor = learned(queued())
    at_once = SetTimer(runner.TIMER, executor.now)
    assert at_once not in call(executor, 1_001)
    assert at_once in call(executor, 1_002, **passing)
    assert TakeBack() in executor.take(Timer(runner.TIMER))
    executor.take(TakenBack([], [], executor.core.running[1:]))
    executor.ran(2.0)
    assert executor.row() == [1_002]
    executor.ran(2.0)
    assert executor.row() == [*range(10, 40)]


def test_clients_that_take_turns_have_none():
    executor = queued()
    executor.calls(*range(1, 1_000), client="c2")
    assert len(learned(executor).row()) == 1


@pytest.mark.parametrize("cancelled", [(), range(9, 101)])
def test_the_next_long_queue_is_judged_anew(cancelled):
    executor = learned(queued(100))
    for number in cancelled:
        executor.tell(Cancel("c1", number, 0))
    while executor.row():
        executor.ran(2.0)
    executor.calls(*range(101, 1_000))
    assert executor.row() == [101]


def test_the_slate_knows_of_its_first_call_though_an_urgent_one_has_come_just_before():
    """Had that stayed in C code, the others would have waited for good."""
    executor, process, slate = learned(queued()), Mock(), Mock()
    (chosen,) = [effect for effect in executor.ran(2.0) if type(effect) is Execute]
    process._rows = Rows(executor.core, Mock(), Mock(read_at=0.0), slate, Mock(), Mock(), Mock(), Mock())
    ExecutorProcess._execute(process, chosen)
    call(executor, 1_001, urgent=True)
    process._rows.run_row(chosen.tasks)
    slate.enter.assert_any_call(39, ANY)


def test_a_function_that_takes_the_library_and_leaves_it_alone_has_chunks(monkeypatch):
    usual = learned(queued()).row()
    functions = [replace(each, library=True, library_use="nothing") for each in FUNCTIONS]
    monkeypatch.setattr(together_bench, "FUNCTIONS", functions)
    assert learned(queued()).row() == usual
