"""An executor tells what others would have to load, and whether the calls that need it sleep."""

import pytest

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Timer
from cloudburst_runtime.executor.loading import with_imports
from cloudburst_runtime.executor.needs import Needs
from cloudburst_runtime.executor.tasks import Measure, Measured, Outcome, Ran, StillRunning
from cloudburst_runtime.messages import Cleared, FunctionSpec, Handover, Load, Pin, Shed
from cloudburst_runtime.shell import imports
from cloudburst_runtime.values import encode
from tests.executor_bench import SINGLE, Bench, messages, one, plan

FIT, SCORE, FETCH_SCORE, FIT_SCORE = range(10, 14)


@pytest.fixture
def bench():
    bench = Bench()
    functions = [FunctionSpec(name, 1, b"", libraries=["sklearn"]) for name in ("fit", "score")]
    chains = [plan(FETCH_SCORE, ["f", "score"], [(0, 1)]), plan(FIT_SCORE, ["fit", "score"], [(0, 1)])]
    bench.tell("node", Pin(functions, [plan(FIT, ["fit"]), plan(SCORE, ["score"]), *chains]))
    return bench


def fit_and_score(bench, import_ms):
    bench.core.load.loading.needs.took_ms = {"sklearn": import_ms}.get
    for number, each in enumerate((FIT, SCORE), 1):
        bench.call(number, each)
        bench.ran()


def report_behind_a_download(bench, waiting):
    bench.call(3)
    bench.call(4, waiting, schedule=("e1", "e1"))
    bench.now += 3_000.0
    return one(bench.take(Measured(0.0)), Load)[1]


@pytest.mark.parametrize(
    ("said", "new", "slow"),
    [
        ({}, [], ["f()"]),
        ({"libraries": ["sklearn", "torch"]}, ["sklearn"], ["sklearn"]),
        ({"kind": "class"}, ["f()"], ["f()"]),
        ({"kind": "class", "libraries": ["sklearn"]}, ["sklearn", "f()"], ["sklearn", "f()"]),
    ],
)
def test_before_a_run_after_a_quick_one_and_after_a_slow_one(said, new, slow):
    function, took_long, versions = FunctionSpec("f", 2, b"", **said), set(), {"f": 1}
    needs = Needs(Config(preload=("torch.nn",)), took_long, versions)
    assert needs.of(function) == new
    versions["f"] = 2
    assert needs.of(function) == []
    took_long.add(("f", 2))
    needs.took_ms = {"sklearn": 900.0}.get
    assert needs.of(function) == slow


@pytest.mark.parametrize(("load_ms", "needs"), [(0.0, {}), (900.0, {"score": ["sklearn"]})])
def test_a_slow_library_is_a_need_also_of_who_found_it_imported(bench, load_ms, needs):
    fit_and_score(bench, load_ms)
    assert report_behind_a_download(bench, SCORE).needs == needs


@pytest.mark.parametrize(("chain", "along"), [(FETCH_SCORE, []), (FIT_SCORE, ["score"])])
def test_such_a_step_goes_along_only_with_a_source_that_has_it_too(bench, chain, along):
    fit_and_score(bench, 900.0)
    assert report_behind_a_download(bench, chain).along == along


@pytest.mark.parametrize(("granted", "numbers"), [([], [3]), (["fit"], [2, 3])])
def test_it_is_handed_over_only_by_name(bench, granted, numbers):
    for number, each in enumerate((SINGLE, FIT, SINGLE), 1):
        bench.call(number, each)
    effects = bench.tell("node", Shed(["e2", "e3"], granted=granted))
    assert [each.header.number for _, each in messages(effects, Handover)] == numbers


@pytest.mark.parametrize(
    ("download_ms", "measured", "asleep"),
    [
        (0.0, Measured(0.4), ["fit"]),
        (70.0, Measured(0.0), ["fit"]),
        (0.0, Measured(0.6), []),
        (70.0, Measured(0.3), []),
        (0.0, Measured(0.3, loaded_ago_ms=20.0), []),
    ],
    ids=["alone", "both sleep", "computes", "only the download sleeps", "waits for the disk"],
)
def test_whose_sleep_it_was(bench, download_ms, measured, asleep):
    for number, each in enumerate((SINGLE, FIT, FIT), 1):
        bench.call(number, each)
    bench.now = 500.0
    bench.take(Timer("measure"))
    bench.now += download_ms
    bench.ran()
    bench.now = 600.0
    assert one(bench.take(measured), Load)[1].cleared == asleep


def test_short_calls_that_have_ended_count_too(bench):
    for number, each in enumerate((FIT, SCORE, SCORE), 1):
        bench.call(number, each)
    bench.now = 95.0
    bench.ran()
    bench.now = 100.0
    assert one(bench.take(Measured(0.1)), Load)[1].cleared == ["fit", "score"]


@pytest.mark.parametrize(
    ("import_ms", "measured", "is_cleared"),
    [
        (900.0, Measured(0.0), True),
        (900.0, Measured(1.0), False),
        (20.0, Measured(1.0), True),
        (20.0, Measured(1.0, loaded_ago_ms=1.0), False),
        (20.0, Measured(1.0, load_ms=280.0), False),
        (None, Measured(1.0), False),
    ],
    ids=["sleeps", "computes", "is light", "still imports", "has built", "may yet import"],
)
def test_a_long_call_that_is_alone_is_measured_until_it_is_cleared(bench, import_ms, measured, is_cleared):
    bench.core.load.loading.needs.took_ms = {"sklearn": import_ms}.get
    bench.call(1, FIT)
    bench.now = 500.0
    bench.take(StillRunning("", ""))
    bench.now = 600.0
    assert Measure() in bench.take(Timer("trial"))
    assert messages(bench.take(measured)) == [("node", Cleared(["fit"]))] * is_cleared
    bench.now = 800.0
    assert (Measure() in bench.take(Timer("trial"))) != is_cleared


@pytest.mark.parametrize(("share", "load_ms"), [(0.0, 900.0), (1.0, 0.0)])
def test_the_node_hears_how_long_the_helpers_of_a_sleeper_would_import(bench, share, load_ms):
    fit_and_score(bench, 900.0)
    bench.call(3, FIT)
    bench.call(4, FIT)
    bench.now += 200.0
    assert one(bench.take(Measured(share)), Load)[1].load_ms == load_ms


def test_the_clock_counts_from_one_new_module_to_the_next_within_a_burst(monkeypatch):
    sought = [("a", 0), ("b.x", 10), ("b.x", 15), ("b.y", 300), ("b.z", 305), ("c", 2000), ("a.x", 2001)]
    clock, now = imports.ImportClock(), {}
    monkeypatch.setattr(imports.time, "process_time", lambda: now["ms"] / 1000)
    monkeypatch.setattr(imports, "now_ms", lambda: now["ms"])
    for name, now["ms"] in sought:
        clock.find_spec(name)
    assert [*map(clock.took_ms, "abcd")] == pytest.approx([15, 15, 1, None])
    assert clock.total_ms == pytest.approx(16)


@pytest.mark.parametrize(
    ("before", "imports_ms", "after"),
    [
        ((0, 3_000, 20), 2_000, (2_000, 1_000, 20)),
        ((0, 0, 3_000), 2_000, (2_000, 0, 1_000)),
        ((2_500, 0, 3_000), 2_000, (2_500, 0, 3_000)),
        ((500, 0, 3_000), 2_000, (2_000, 0, 1_500)),
        ((0, 0, 3_000), 900, (0, 0, 3_000)),
    ],
)
def test_long_imports_for_arguments_or_in_a_body_are_of_the_load(before, imports_ms, after):
    def outcome(load_ms, decode_ms, run_ms):
        return Outcome(None, None, 9_000 - run_ms, 9_000, decode_ms=decode_ms, load_ms=load_ms)

    assert with_imports(outcome(*before), imports_ms) == outcome(*after)


@pytest.mark.parametrize(("now", "share", "cleared"), [(3e3, 0.0, []), (6e3, 1.0, []), (6e3, 0.0, ["fit"])])
def test_instances_that_wait_for_each_other_while_they_are_built(bench, now, share, cleared):
    bench.call(1, FIT)
    bench.call(2, FIT)
    bench.now = now
    assert one(bench.take(Measured(share, loading=True, loaded_ago_ms=0.0)), Load)[1].cleared == cleared


def test_a_late_import_does_not_make_a_load_shorter(bench):
    for number, load_ms in enumerate((30_000.0, 1_200.0), 1):
        bench.call(number, FIT)
        bench.now += load_ms
        bench.take(Ran(bench.core.running, [Outcome(encode(1), None, bench.now, bench.now, load_ms=load_ms)]))
    assert [*bench.core.load.loading.load_ms.values()] == [30_000.0]
