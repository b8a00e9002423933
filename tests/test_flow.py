"""A queue whose pace is known: how many of its calls a helper gets, and that no executor is started for those
that are done here before it would have imported or decoded for them."""

import pytest

from cloudburst_runtime.effects import Timer
from cloudburst_runtime.executor.load import PACED_MIN, PRESSURE_TIMER
from cloudburst_runtime.executor.tasks import Computed, Measure, Measured, Outcome, Ran
from cloudburst_runtime.messages import Args, Calls, Convoy, FunctionSpec, Header, Load, Pin, Ref
from cloudburst_runtime.values import encode
from tests.executor_bench import Bench, messages, one, plan, shed

FETCH, IMPORT_MS = 10, 500.0
ARGS = Args(encode(((1,), {})))


def importing(import_ms=IMPORT_MS):
    bench = Bench(row_max=1)
    bench.tell("node", Pin([FunctionSpec("fetch", 1, b"", libraries=["boto3"])], [plan(FETCH, ["fetch"])]))
    bench.core.load.loading.needs.took_ms = {"boto3": import_ms}.get
    return bench


def run(bench, count, run_ms, decode_ms=0.0):
    for _ in range(count):
        bench.now += decode_ms + run_ms
        outcome = Outcome(encode(1), None, bench.now - run_ms, bench.now, decode_ms=decode_ms)
        bench.core.handle(Ran(list(bench.core.running), [outcome]), bench.now)


def look(bench, **seen):
    """What it reports of calls that sleep."""
    effects = bench.take(Timer(PRESSURE_TIMER))
    effects += bench.take(Measured(0.1, **seen)) if Measure() in effects else []
    return next((load for _, load in messages(effects, Load) if load.queued), None)


def flowing(bench, run_ms, left):
    """After its first call, others have run for 100 ms, and so many are left."""
    count = int(100 / run_ms)
    numbers = [*range(1, count + left + 3)]
    calls = Calls(Header("c1", 1, 0, FETCH, ["e1"]), numbers, [0] * len(numbers), [ARGS] * len(numbers))
    bench.tell("c1", calls)
    run(bench, 1, IMPORT_MS)
    bench.take(Timer(PRESSURE_TIMER))
    run(bench, count, run_ms)
    return bench


@pytest.mark.parametrize(("import_ms", "left", "worth"), [(500, 200, 0), (500, 400, 2), (0, 200, 1)])
def test_a_queue_is_worth_executors_if_it_lasts_for_several_imports(import_ms, left, worth):
    assert look(flowing(importing(import_ms), 5.0, left)).worth == worth


def test_what_helpers_take_counts():
    bench = flowing(importing(), 5.0, 500)
    shed(bench, *["e2"] * 40)
    assert look(bench).worth == 0


@pytest.mark.parametrize(("run_ms", "paced"), [(1.0, 50), (5.0, PACED_MIN), (20.0, 0)])
def test_a_share_is_worth_what_it_costs_to_hand_it_over(run_ms, paced):
    assert look(flowing(importing(0.0), run_ms, 2_000)).paced == paced


@pytest.mark.parametrize(
    ("given", "ran", "paced"), [(50, 10, 45), (50, 2, 45), (50, 200, 100), (0, 10, PACED_MIN), (0, 2, 0)]
)
def test_the_time_that_it_takes_to_hand_calls_over_makes_shares_little_smaller(given, ran, paced):
    """Else there are ever more of them: a map of 20,000 was handed over three calls at a time."""
    bench = flowing(importing(0.0), 1.0, 2_000)
    assert look(bench).paced == 50
    shed(bench, *["e2"] * given)
    run(bench, ran, 100 / ran)
    assert look(bench).paced == paced


def test_calls_that_have_become_long_show_though_some_are_handed_over_all_the_time():
    bench = flowing(importing(0.0), 1.0, 2_000)
    paced = []
    for _ in range(30):
        paced.append(look(bench).paced)
        shed(bench, "e2")
        run(bench, 2, 50.0)
    assert paced[0] > PACED_MIN == paced[10] > paced[-1] == 0


def helping(left):
    """Its share has lasted for 100 ms, and so many calls of 2 ms are left."""
    bench, numbers = importing(0.0), [*range(1, 52 + left)]
    bench.tell("e2", Convoy(Header("c1", 1, 0, FETCH, ["e2"]), numbers, [ARGS] * len(numbers), 1))
    run(bench, 50, 2.0)
    return bench


@pytest.mark.parametrize(("left", "queued"), [(45, 0), (55, 55)])
def test_a_helper_that_is_nearly_done_asks_for_more_and_not_for_help(left, queued):
    bench = helping(left)
    assert Measure() in bench.take(Timer(PRESSURE_TIMER))
    assert one(bench.take(Measured(0.1)), Load)[1].queued == queued


def test_it_does_not_tell_of_its_last_call_with_some_later_share():
    bench = helping(5)
    assert look(bench) is None
    run(bench, 5, 2.0)
    bench.take(Computed(1.0))
    run(bench, 1, 2.0)
    bench.tell("e2", Convoy(Header("c1", 99, 0, FETCH, ["e2"]), [99], [ARGS], 1))
    assert one(bench.ran(), Load)[1] == Load(0)


def test_not_behind_a_call_that_lasts():
    bench = helping(20)
    assert look(bench) is None
    shed(bench, "e3")
    bench.now += 100
    assert look(bench).queued == 19


def test_nor_one_that_has_the_calls_from_their_client():
    assert look(flowing(importing(0.0), 2.0, 45)).queued == 45


@pytest.mark.parametrize(("left", "is_told"), [(2_000, False), (4_000, True)])
def test_quick_calls_are_not_reported_at_all_otherwise(left, is_told):
    """That would free a core for who is importing beside them, and bring another one to import."""
    assert (look(flowing(importing(), 0.5, left)) is not None) == is_told


@pytest.mark.parametrize(("copy", "load_ms"), [(False, IMPORT_MS), (True, 0.0)])
def test_a_reference_without_a_copy_is_decoded_once_by_each_executor(copy, load_ms):
    """For 6,000 calls of half a millisecond, thirty executors decoded a table of 170 MB."""
    bench = flowing(importing(0.0), 5.0, 200)
    for task in bench.core.tasks.values():
        task.args = Args(ARGS.value, [Ref(0, "table", copy)])
    run(bench, 1, 5.0, decode_ms=IMPORT_MS)
    bench.take(Timer(PRESSURE_TIMER))
    run(bench, 20, 5.0)
    load = look(bench, looking=True)
    assert (load.load_ms, load.worth) == (load_ms, 0 if load_ms else 1)


@pytest.mark.parametrize(("import_ms", "is_told"), [(IMPORT_MS, False), (0.0, True)])
def test_a_helper_that_has_just_imported_asks_for_no_help_with_its_first_piece(import_ms, is_told):
    bench = importing(import_ms)
    bench.tell("e2", Convoy(Header("c1", 1, 0, FETCH, ["e2"]), [*range(1, 41)], [ARGS] * 40, 1))
    run(bench, 1, 2_000.0)
    run(bench, 5, 5.0)
    assert (look(bench) is not None) == is_told


@pytest.mark.parametrize(
    ("share", "ago_ms", "is_loading"), [(1.0, 20.0, True), (1.0, 900.0, False), (0.0, 0.0, False)]
)
def test_it_says_whether_it_computes_to_load(share, ago_ms, is_loading):
    bench = importing()
    bench.call(1, FETCH), bench.call(2, FETCH)
    bench.now += 1_000
    assert one(bench.take(Measured(share, loaded_ago_ms=ago_ms)), Load)[1].loading == is_loading


def referring(bench, *keys):
    for task in bench.core.tasks.values():
        task.args = Args(ARGS.value, [Ref(slot, key, False) for slot, key in enumerate(keys)])


def test_a_small_value_is_not_slow_for_having_been_given_with_a_large_one():
    bench = flowing(importing(0.0), 5.0, 200)
    referring(bench, "settings", "table")
    run(bench, 1, 5.0, decode_ms=IMPORT_MS)
    referring(bench, "settings")
    bench.take(Timer(PRESSURE_TIMER))
    run(bench, 20, 5.0)
    assert look(bench).worth == 1


def test_calls_that_each_decode_another_value_take_that_long():
    bench = flowing(importing(0.0), 0.5, 200)
    for shard in range(40):
        referring(bench, f"shard/{shard}")
        run(bench, 1, 0.5, decode_ms=60.0)
    assert bench.core.runner.mean_run_ms == pytest.approx(60, abs=2)
