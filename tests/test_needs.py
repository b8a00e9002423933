"""An executor tells what others would have to load, and whether the calls that need it sleep."""

import pytest

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Timer
from cloudburst_runtime.executor import imports
from cloudburst_runtime.executor.needs import Needs
from cloudburst_runtime.executor.tasks import Measured, Outcome, Ran
from cloudburst_runtime.messages import FunctionSpec, Handover, Load, Pin, Shed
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


def fit_and_score(bench, load_ms):
    bench.call(1, FIT)
    bench.now += load_ms
    outcome = Outcome(encode("v"), None, bench.now, bench.now, load_ms=load_ms)
    bench.take(Ran(list(bench.core.running), [outcome]))
    bench.call(2, SCORE)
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
    needs.note_slow([function])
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
        (0.0, Measured(0.4), ["sklearn"]),
        (70.0, Measured(0.0), ["sklearn"]),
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
    assert one(bench.take(measured), Load)[1].asleep == asleep


def test_the_clock_counts_from_one_new_module_to_the_next_within_a_run(monkeypatch):
    sought = [
        ("a", 1, 0),
        ("b", 1, 10),
        ("b", 1, 15),
        ("c", 1, 500),
        ("d", None, 502),
        ("e", 1, 505),
        ("f", 2, 506),
    ]
    told, now = [], {}
    clock = imports.ImportClock(lambda: now["run"], told.append)
    monkeypatch.setattr(imports.time, "thread_time", lambda: now["ms"] / 1000)
    for name, run, ms in sought:
        now.update(run=run, ms=ms)
        clock.find_spec(name)
    assert told == pytest.approx([0, 10, 10, 15, 0])
