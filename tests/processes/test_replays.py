"""Running again what was recorded with real processes."""

from __future__ import annotations

import argparse
import asyncio
import io
import os
import pdb
import shutil
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import numpy as np
import pytest
from matplotlib import pyplot

import cloudburst_nb as cb
from cloudburst_nb import runtimes
from cloudburst_nb.headless import replays
from cloudburst_nb.headless.replays import replay, replay_of
from cloudburst_nb.records import again, speed
from cloudburst_nb.records.comparing import first_divergence
from cloudburst_nb.records.difference import Tolerance
from cloudburst_nb.records.errors import RecordError
from cloudburst_nb.records.record import read
from cloudburst_nb.records.recorder import Recorder, WatchedShell
from cloudburst_nb.records.replaying import Replay
from tests.processes.recorded import draw, fail, increment, recorded
from tests.processes.recorded import seeded as seeded
from tests.processes.watching import eventually

pytestmark = pytest.mark.processes


def test_a_replay_passes_over_addresses_and_what_goes_to_stderr(tmp_path: Path) -> None:
    def talking(others: bool) -> None:
        print(f"<Model at 0x{2**40 + os.getpid():x}>")
        print(f"{os.getpid()} rows a second", file=sys.stderr)
        if others:
            print(os.getpid())

    talk = cb.function(talking)
    with cb.record(tmp_path / "r"):
        cb.gather([talk(False), talk(True)])
    [only] = replay_of(read(tmp_path / "r")).divergences
    assert "talking(True)" in str(only)
    assert "printed something else" in str(only)


def test_an_instance_that_was_built_for_no_call_is_none_in_the_record_and_is_built_again(
    tmp_path: Path,
) -> None:
    class Model:
        def __init__(self, cloudburst: Any) -> None:
            self.weight, self.builder = cloudburst.get("weight"), cloudburst.getid()
            print("built")
            time.sleep(0.4)

        def run(self, x: int) -> tuple[int, str]:
            time.sleep(0.02)
            return self.weight * x, self.builder

    def serve() -> bool:
        futures.extend(some := [model(x) for x in range(8)])
        values, builders = zip(*cb.gather(some), strict=True)
        assert values == tuple(range(0, 56, 7))
        return any("/node." in builder for builder in builders)

    cb.put("weight", 7)
    model = cb.function(Model)
    with cb.record(tmp_path / "r"):
        cb.wait(futures := [model(0)])
        eventually(serve, 60.0)
    record = read(tmp_path / "r")
    outcome = replay_of(record)
    assert len(record.calls) == outcome.steps == len(futures)
    assert not outcome.divergences
    assert not outcome.skipped


def test_a_recorded_run_comes_out_the_same_again(tmp_path: Path) -> None:
    record = recorded(tmp_path / "r")
    cb.down()
    outcome = replay_of(record)
    assert [str(each) for each in outcome.divergences] == []
    assert not outcome.skipped
    assert len(record.calls) == 22
    assert outcome.steps == 22 + 4 * 3


def test_one_past_call_runs_again_from_what_it_saw(tmp_path: Path) -> None:
    first = cb.function(lambda cloudburst: cloudburst.get("k"), name="first")
    random = cb.function(draw)
    cb.put("k", 4)
    with cb.record(tmp_path / "r"):
        old, drawn = first(), random()
        number = drawn.get()
        assert cb.replay(drawn) == number, "also while it is still being recorded"
    cb.put("k", 5)
    before = np.random.get_state()[1][:5]
    assert cb.replay(old) == 4
    assert cb.replay(drawn) == drawn.get()
    assert list(np.random.get_state()[1][:5]) == list(before), "this process draws as if nothing had been"
    assert first().get() == 5


def test_what_is_run_again_draws_on_no_figure_of_the_notebook(tmp_path: Path) -> None:
    def draw_line(values: list[int]) -> int:
        from matplotlib import pyplot

        return len(pyplot.plot(values)[0].axes.lines)

    with cb.record(tmp_path / "r"):
        future = cb.function(draw_line)([1, 2])
        assert future.get() == 1
    mine = pyplot.figure()
    mine.gca().plot([3, 4])
    assert cb.replay(future) == 1
    assert pyplot.fignum_exists(mine.number)
    assert len(mine.axes[0].lines) == 1
    pyplot.close(mine)


def test_processes_that_a_function_starts_take_what_the_notebook_defined_also_in_a_replay(
    tmp_path: Path,
) -> None:
    class Point:
        def __init__(self, x: int) -> None:
            self.x = x

    def point(x: int) -> Point:
        return Point(x)

    @cb.function
    def pooled(n: int) -> list[tuple[bool, int]]:
        import multiprocessing

        with multiprocessing.get_context("fork").Pool(1) as pool:
            return [(type(made) is Point, made.x) for made in pool.map(point, range(n))]

    with cb.record(tmp_path / "r"):
        future = pooled(2)
        assert future.get() == [(True, 0), (True, 1)]
    assert cb.replay(future) == future.get()


class Scaled:
    def __init__(self, cloudburst: Any, path: Path, picklable: bool = True) -> None:
        print("loading")
        self.offset = int(path.read_text())
        self.factor = cloudburst.get("factor")
        self.lock = None if picklable else threading.Lock()

    def run(self, cloudburst: Any, x: int) -> int:
        return self.factor * x + self.offset + cloudburst.get("more")


@pytest.fixture
def offset(tmp_path: Path) -> Path:
    """The file that `Scaled` reads; its keys are there as well."""
    cb.put("factor", 10)
    cb.put("more", 2)
    (tmp_path / "offset").write_text("1")
    return tmp_path / "offset"


@pytest.mark.parametrize("picklable", [True, False])
def test_each_call_of_a_class_is_run_again_with_what_its_init_has_read(
    picklable: bool, offset: Path, tmp_path: Path
) -> None:
    with cb.record(tmp_path / "r"):
        futures = cb.function(Scaled).bind(offset, picklable).map(range(6))
        cb.wait(futures)
    cb.put("factor", 0)
    assert [cb.replay(future) for future in futures] == [3, 13, 23, 33, 43, 53]
    outcome = replay_of(read(tmp_path / "r"))
    assert (outcome.steps, outcome.divergences) == (6, [])


def test_a_class_that_is_taken_as_it_was_built_need_not_read_what_its_init_did(
    offset: Path, tmp_path: Path
) -> None:
    with cb.record(tmp_path / "r"):
        futures = cb.function(Scaled).bind(offset).map(range(6))
        cb.wait(futures)
    offset.unlink()
    outcome = replay_of(read(tmp_path / "r"))
    assert (outcome.steps, outcome.divergences, list(outcome.instead)) == (6, [], ["Scaled"])
    assert [cb.replay(future) for future in futures] == [3, 13, 23, 33, 43, 53]


def test_what_an_init_did_before_the_record_began_is_no_divergence(offset: Path, tmp_path: Path) -> None:
    @cb.function
    class Chatty:
        def __init__(self) -> None:
            print("loading")

        def run(self, x: int) -> None:
            print(x)

    cb.down()
    with cb.up(executors=(1, 1)):
        cb.put("factor", 10)
        cb.put("more", 2)
        scaled = cb.function(Scaled).bind(offset)
        cb.gather([scaled(0), Chatty(0)])
        with cb.record(tmp_path / "r"):
            futures = [*scaled.map(range(3)), *Chatty.map(range(2))]
            cb.wait(futures)
    outcome = replay_of(read(tmp_path / "r"))
    assert (outcome.steps, outcome.divergences, list(outcome.skipped.values())) == (2, [], [3])
    with pytest.raises(RecordError, match=r"cannot be run again: .*__init__.*while the record is on"):
        cb.replay(futures[1])


def test_a_later_call_of_a_class_that_prints_nothing_now_has_gone_another_way(tmp_path: Path) -> None:
    class Telling:
        def run(self, path: Path) -> None:
            print(path.read_text(), end="")

    (tmp_path / "text").write_text("something")
    with cb.record(tmp_path / "r"):
        telling = cb.function(Telling).bind()
        for _ in range(3):
            telling(tmp_path / "text").get()
    (tmp_path / "text").write_text("")
    record = read(tmp_path / "r")
    [again] = Replay(record).steps([(record.calls[-1], record.calls[-1].steps[0])])
    assert (again.step.stdout, again.outcome.stdout) == ("something", "")


def test_functions_called_in_place_are_answered_from_the_step_that_runs_again(tmp_path: Path) -> None:
    @cb.function
    def stored(cloudburst: Any, key: str) -> Any:
        return cloudburst.get(key)

    @cb.function
    def slowly(key: str) -> Any:
        time.sleep(0.05)  # so that both executors have some
        return stored(key)

    cb.put("k", 4)
    with cb.record(tmp_path / "r"):
        assert cb.gather(slowly.map(["k"] * 8)) == [4] * 8
    cb.put("k", 5)
    outcome = replay_of(read(tmp_path / "r"))
    assert (outcome.steps, outcome.divergences) == (8, [])
    runtimes.state.known.clear()
    assert cb.get_function("slowly").local("k") == 5, "the replay is over"


def test_a_coroutine_function_is_run_again_where_an_event_loop_runs(tmp_path: Path) -> None:
    @cb.function
    async def twice(x: int) -> int:
        await asyncio.sleep(0)
        return 2 * x

    async def in_a_notebook() -> Any:
        return cb.replay(future)

    with cb.record(tmp_path / "r"):
        future = twice(2)
    assert asyncio.run(in_a_notebook()) == cb.replay(future) == 4


def test_a_function_of_a_dag_is_run_again_by_its_name(tmp_path: Path) -> None:
    chain = cb.dag("chain", cb.function(increment) >> cb.function(fail))
    with cb.record(tmp_path / "r"):
        future = chain(1)
    assert cb.replay(future, node="increment") == 2
    with pytest.raises(ValueError, match="no 2") as caught:
        cb.replay(future)
    assert "in fail" in str(caught.value.__cause__), "the traceback is that of the function"
    with pytest.raises(RecordError, match="has no function 'other'; it has increment, fail"):
        cb.replay(future, node="other")


def test_a_function_that_a_failed_call_did_not_come_to_is_not_said_to_be_unknown(tmp_path: Path) -> None:
    chain = cb.dag("chain", cb.function(fail) >> cb.function(increment))
    with cb.record(tmp_path / "r"):
        future = chain(1)
    with pytest.raises(RecordError, match="'increment' has no result in this call of 'chain'; there is fail"):
        cb.replay(future, node="increment")


def test_a_call_that_was_not_recorded_cannot_be_run_again() -> None:
    future = cb.function(increment)(1)
    with pytest.raises(RecordError, match=r"was not recorded: make it while cb\.record"):
        cb.replay(future)


def test_only_a_future_can_be_run_again() -> None:
    with pytest.raises(TypeError, match="takes the future of a recorded call; not 3"):
        cb.replay(3)  # type: ignore[arg-type]


def test_a_record_is_read_once_for_all_its_calls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    add, read_again = cb.function(increment), Mock(wraps=read)
    with cb.record(tmp_path / "r"):
        futures = add.map(range(3))
    monkeypatch.setattr(again, "read", read_again)
    assert [cb.replay(future) for future in futures] == [1, 2, 3]
    assert read_again.call_count == 1


def test_a_record_in_the_place_of_another_does_not_stand_for_it(tmp_path: Path) -> None:
    add = cb.function(increment)
    with cb.record(tmp_path / "r"):
        former = add(1)
    with cb.record(tmp_path / "r"):
        latter = add(10)
    with pytest.raises(RecordError, match="another record took the place"):
        cb.replay(former)
    assert cb.replay(latter) == 11
    shutil.rmtree(tmp_path / "r")
    with pytest.raises(RecordError, match="no such record"):
        cb.replay(latter)


def test_a_debugger_stops_in_the_function(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with cb.record(tmp_path / "r"):
        future = cb.function(increment)(41)
    said = io.StringIO()
    commands = io.StringIO("p x\np by\ncontinue\n")
    monkeypatch.setattr(again, "debugger", lambda: pdb.Pdb(stdin=commands, stdout=said))
    interrupts = signal.getsignal(signal.SIGINT)
    assert cb.replay(future, pdb=True) == 42
    assert signal.getsignal(signal.SIGINT) is interrupts
    assert "increment" in said.getvalue()
    assert "(Pdb) 41\n(Pdb) 1\n" in said.getvalue()


def test_a_call_that_ran_in_a_batch_is_replayed_with_that(tmp_path: Path) -> None:
    @cb.function(batching=True)
    def sized(xs: list[int]) -> list[tuple[int, int]]:
        time.sleep(0.02)
        return [(x, len(xs)) for x in xs]

    unrecorded = sized.map(range(30))
    with cb.record(tmp_path / "r"):
        futures = sized.map(range(15))
        results = cb.gather(futures)
    cb.gather(unrecorded)
    assert max(size for _, size in results) > 1
    assert [cb.replay(future) for future in futures] == results


def test_a_replay_that_had_to_leave_steps_out_does_not_exit_as_one_that_did_all(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    record = recorded(tmp_path / "r")
    cb.down()
    record.functions = {key: each for key, each in record.functions.items() if each.name != "Sum"}
    monkeypatch.setenv(replays.HASH_SEED, replays.OF_EXECUTORS)
    monkeypatch.setattr(replays, "read", lambda _: record)
    asked = argparse.Namespace(record="r", speed=False, json=False, all=False, rtol=0.0, atol=0.0)
    assert replays.replay_command(asked) == 1
    assert "not executed, 5 times" in capsys.readouterr().out


# ---------------------------------------------------------------- how fast


def test_the_calls_are_made_again_in_a_runtime_and_timed(tmp_path: Path) -> None:
    record = recorded(tmp_path / "r")
    cb.down()
    compared = speed.compare(record, speed.measure(record))
    assert not compared.left_out
    calls = {row.name: row.calls for row in compared.rows if row.stage == "total"}
    assert calls == {"tell": 3, "draw": 2, "diamond": 4, "Sum": 1, "increment": 3, "doubled": 8, "fail": 1}
    stages = [row.stage for row in compared.rows if row.name == "diamond"]
    assert stages[:4] == ["total", "queued", "transfer", "run"]
    assert set(stages[4:]) == {f"run of {name}" for name in ("increment", "square", "Sum", "pair")}
    assert all(row.now.p50 >= 0 and row.then.p50 >= 0 for row in compared.rows)
    first, *lines = compared.lines()
    assert first.split() == [
        "milliseconds",
        "calls",
        "p50",
        "then",
        "now",
        "p95",
        "then",
        "now",
        "p50",
        "ratio",
    ]
    assert lines[0].split()[:2] == ["Sum", "1"]


def test_the_calls_that_are_timed_are_recorded_as_those_were_that_they_are_compared_with(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with cb.record(tmp_path / "r"):
        cb.function(increment)(1)
    cb.down()
    monkeypatch.setattr(speed, "Recorder", made := Mock(side_effect=[recorder := Recorder(Mock())]))
    assert len(speed.measure(read(tmp_path / "r")).timings) == len(recorder.calls) == 1
    assert not made.call_args.args[0].folder.parent.exists(), "nothing of that is kept"


def test_a_call_that_is_timed_takes_the_way_that_it_took(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ways, watch = [], WatchedShell._watch

    def noted(shell: WatchedShell, call: Any, future: Any) -> None:
        ways.append((call.plain, call.common))
        watch(shell, call, future)

    monkeypatch.setattr(WatchedShell, "_watch", noted)
    with cb.record(tmp_path / "r"):
        cb.function(increment)
        for options in ({}, {"timeout": 60.0}, {"output_key": "out"}, {"consistency": "atomic"}):
            runtimes.ensure().call("increment", (1,), **options).get()
        cb.dag("by name", functions=["increment"], edges=[])(increment=[1]).get()
    cb.down()
    speed.measure(read(tmp_path / "r"))
    assert ways[5:] == ways[:5] == [*[(True, True)] * 3, (False, False), (False, True)]


def test_a_call_whose_code_is_not_in_the_record_is_left_out(tmp_path: Path) -> None:
    record = recorded(tmp_path / "r")
    cb.down()
    record.functions = {key: each for key, each in record.functions.items() if each.name != "Sum"}
    measured = speed.measure(record)
    assert measured.left_out == {"the code of 'Sum' v1 is not in the record": 5}
    assert len(measured.timings) == 22 - 5
    skipped = replay_of(record).skipped
    assert skipped == {"Sum: the code of 'Sum' v1 is not in the record": 5}


# ---------------------------------------------------------------- what diverges


def test_a_function_that_changed_diverges_at_its_call_and_argument(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An installed module travels by name, so what it does may be another thing when a record is replayed."""
    site = tmp_path / "site-packages"
    site.mkdir()
    monkeypatch.syspath_prepend(str(site))
    source = "def grade(points):\n    return {'grade': points // 10, 'of': [points]}\n"
    (site / "grading.py").write_text(source)
    import grading  # type: ignore[import-not-found]

    with cb.record(tmp_path / "r"):
        cb.gather(cb.function(grading.grade).map([12, 25, 37, 45]))
    (site / "grading.py").write_text(source.replace("// 10", "// 10 + (points > 30)"))
    command = [sys.executable, "-m", "cloudburst_nb.cli", "replay", str(tmp_path / "r")]
    path = os.pathsep.join([str(site), *sys.path])
    environment = {**os.environ, "PYTHONPATH": path, "PYTHONDONTWRITEBYTECODE": "1"}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60)
    assert done.returncode == 4, done.stderr
    first, detail, *_, last = done.stdout.splitlines()
    assert first == "call 3: grade(37) version 1: it returned something else (then → now)"
    assert detail.strip() == "['grade']: 3 → 4"
    assert last == "4 calls, 4 functions executed: 2 came out as they did, 2 did not"


def test_what_nothing_determines_diverges(tmp_path: Path) -> None:
    with cb.record(tmp_path / "r"):
        cb.function(time.time_ns, name="clock")().get()
        cb.function(lambda: print(time.time_ns()), name="say")().get()
    words = [divergence.what for divergence in replay(tmp_path / "r").divergences]
    assert words == ["it returned something else (then → now)", "it printed something else (then → now)"]


def test_a_call_that_asks_for_something_else_has_strayed(tmp_path: Path) -> None:
    names = iter(["first", "second", "third"])

    def ask(cloudburst: Any, path: str) -> Any:
        with open(path) as file:
            return cloudburst.get(file.read())

    def put(cloudburst: Any, path: str) -> None:
        with open(path) as file:
            cloudburst.put("k", file.read())

    (tmp_path / "key").write_text(next(names))
    with cb.record(tmp_path / "r"):
        cb.gather(cb.function(ask)(str(tmp_path / "key")), cb.function(put)(str(tmp_path / "key")))
    (tmp_path / "key").write_text(next(names))
    read_other, put_other = replay(tmp_path / "r").divergences
    assert read_other.what == "it wants to read 'second', where it did read 'first' then"
    assert put_other.what == "it puts into 'k' something else: 'first' → 'second'"


@pytest.mark.parametrize("way", ["print", "put", "send", "text"])
def test_the_tolerance_holds_for_all_that_a_function_gives(tmp_path: Path, way: str) -> None:
    notebook = os.getpid()

    def giving(cloudburst: Any) -> str | None:
        loss = 0.5 + (os.getpid() == notebook) * 1e-9
        if way == "print":
            print("loss", loss)
        elif way == "put":
            cloudburst.put("losses", np.full(1000, loss))
        elif way == "send":
            cloudburst.send(cloudburst.getid(), np.full(1000, loss))
        return f"loss {loss}" if way == "text" else None

    with cb.record(tmp_path / "r"):
        cb.function(giving)().get()
    assert len(replay(tmp_path / "r").divergences) == 1
    assert replay(tmp_path / "r", Tolerance(relative=1e-6)).divergences == []


def test_two_runs_differ_first_where_an_argument_does(tmp_path: Path) -> None:
    more = cb.function(increment)
    for name, numbers in (("one", [1, 2, 3]), ("two", [1, 5, 3])):
        with cb.record(tmp_path / name):
            cb.gather(more.map(numbers))
    records = read(tmp_path / "one"), read(tmp_path / "two")
    found = first_divergence(*records)
    assert found is not None
    assert (found.call, found.what) == (1, "an argument is another (then → now)")
    assert found.details == ("x: 2 → 5",)
    assert first_divergence(records[0], records[0]) is None


def test_a_map_over_lambdas_is_replayed(tmp_path: Path) -> None:
    apply = cb.function(lambda f: f(), name="apply")
    with cb.record(tmp_path / "r"):
        assert cb.gather(apply.map([lambda n=n: n for n in range(9)])) == [*range(9)]
    assert not replay_of(read(tmp_path / "r")).divergences


def test_the_replay_of_a_plain_function_does_not_sort_all_steps_of_the_record(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with cb.record(tmp_path / "r"):
        future = cb.function(increment)(1)
        future.get()
    monkeypatch.delattr(Replay, "_firsts")
    assert cb.replay(future) == 2


def test_a_replay_passes_over_addresses_in_what_is_raised(tmp_path: Path) -> None:
    def refuse() -> None:
        raise ValueError(f"<Model at 0x{2**40 + os.getpid():x}>")

    with cb.record(tmp_path / "r"):
        cb.function(refuse)().exception()
    outcome = replay_of(read(tmp_path / "r"))
    assert (outcome.divergences, outcome.steps) == ([], 1)


@pytest.mark.usefixtures("alone")
def test_calls_are_timed_again_with_the_threads_that_their_executors_had(tmp_path: Path) -> None:
    notes = tmp_path / "threads"

    def note() -> None:
        with notes.open("a") as file:
            file.write(os.environ["OPENBLAS_NUM_THREADS"])

    with cb.up(1, threads=3), cb.record(tmp_path / "r"):
        cb.function(note)().get()
    speed.measure(read(tmp_path / "r"))
    assert notes.read_text() == "33"


def in_a_thread() -> None:
    with ThreadPoolExecutor(1) as pool:
        pool.submit(cb.delete, "model").exception()


@pytest.mark.parametrize(
    "use", [lambda: cb.delete("model"), in_a_thread, lambda: cb.function(lambda: 2, name="kept")().get()]
)
def test_a_replay_leaves_the_runtime_alone_that_a_function_uses_past_its_library(
    use: Any, tmp_path: Path
) -> None:
    cb.put("model", "old")
    with cb.record(tmp_path / "r"):
        future = cb.function(lambda: use(), name="uses")()
        future.get()
    cb.put("model", "new")
    kept = cb.function(lambda: 1, name="kept")
    with pytest.raises(RecordError, match=r"cannot be run again.*`cloudburst` parameter"):
        cb.replay(future)
    assert (cb.get("model"), kept().get()) == ("new", 1)
    cb.down()
    outcome = replay_of(read(tmp_path / "r"))
    assert (len(outcome.skipped), outcome.divergences) == (1, [])


def test_a_function_that_has_captured_a_dag_is_replayed_unless_it_calls_that(tmp_path: Path) -> None:
    pipe = cb.dag("pipe", cb.function(increment))
    may_call = cb.function(lambda x: x and pipe(x).get(), name="may_call")
    with cb.record(tmp_path / "r"):
        futures = [may_call(0), may_call(1)]
        assert cb.gather(futures) == [0, 2]
        (gives := cb.function(lambda: pipe, name="gives")()).get()
    assert cb.replay(futures[0]) == 0
    assert cb.replay(gives)(1).get() == 2
    with pytest.raises(RecordError, match="`cloudburst` parameter"):
        cb.replay(futures[1])


def test_the_functions_of_a_module_that_a_replay_imports_are_known_afterwards(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "thrice.py").write_text(
        "import cloudburst_nb as cb\n@cb.function\ndef triple(x): return 3 * x"
    )
    monkeypatch.syspath_prepend(tmp_path)
    with cb.record(tmp_path / "r"):
        (future := cb.function(lambda: __import__("thrice") and 1, name="imports")()).get()
    assert "thrice" not in sys.modules
    assert cb.replay(future) == 1
    del sys.modules["thrice"]
    assert cb.get_function("triple")(2).get() == 6
