"""The processes in which contenders and limits are measured, and the run that starts and ends them."""

from __future__ import annotations

import dataclasses
import itertools
import json
import os
import signal
import subprocess
import sys
import threading
import time
import traceback
from pathlib import Path
from types import SimpleNamespace
from typing import ClassVar

import psutil
import pytest

from benchmarks import calm, machine, measure, report, run, stations, work
from benchmarks.__main__ import chosen, main
from benchmarks.bare import Bare
from benchmarks.case import FULL, QUICK, Case
from benchmarks.chosen import ours
from benchmarks.contender import CONTENDERS, Contender, contender_class
from benchmarks.lives import Lives
from benchmarks.processes import cpu_seconds
from benchmarks.station import answer
from benchmarks.stations import Station, StationLost, at_once, descendants
from tests.benchmarking import TINY
from tests.processes.watching import eventually

ROOT = Path(__file__).parents[1]
ENVIRONMENT = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
CALLS = [sys.executable, "-u", "-m", "benchmarks", "--quick", "--only", "Calls: ", "--peers", "futures"]


def test_a_station_makes_each_probe_once_and_says_what_is_absent() -> None:
    made: list[int] = []

    class Counted(Contender):
        def chain(self, length: int) -> measure.Probe:
            made.append(length)
            return lambda count, seconds: [1.0] * count

    probes: dict[str, measure.Probe | None] = {}
    request = {"probe": "chain", "args": [3], "count": 2, "seconds": 0.0}
    for _ in range(2):
        assert answer(Counted(), probes, request)["samples"] == [1.0, 1.0]
    assert made == [3]
    for unknown in ("noop", "compiled_noop"):
        assert answer(Counted(), probes, {**request, "probe": unknown, "args": []}) == {"absent": True}


@pytest.mark.parametrize(("own", "counts"), [((), [2, 10, 10]), (("noop",), [10, 10])])
def test_a_station_warms_a_probe_up_unless_that_does_it_itself(
    own: tuple[str, ...], counts: list[int]
) -> None:
    asked: list[int] = []

    class Counted(Contender):
        self_warming = own

        def noop(self) -> measure.Probe:
            return lambda count, seconds: asked.append(count) or [1.0]

    probes: dict[str, measure.Probe | None] = {}
    for _ in range(2):
        answer(Counted(), probes, {"probe": "noop", "args": [], "count": 10, "seconds": 0.0})
    assert asked == counts


@pytest.mark.filterwarnings("ignore:This process:DeprecationWarning")
@pytest.mark.parametrize("cores", ["one core", "two cores"])
def test_limits_answer_and_give_the_cores_back(cores: str) -> None:
    before = machine.available()
    made = machine.Machine()
    try:
        probes = [made.ring(3, cores), made.scatter(10, cores), made.flood(2_500, cores)]
        probes += [made.further_process(2, 4, cores), made.around_sum(8_000, cores)]
        assert [len(probe(3, 60.0)) for probe in probes] == [3] * 5
    finally:
        made.stop()
    assert machine.available() == before


@pytest.mark.filterwarnings("ignore:This process:DeprecationWarning")
@pytest.mark.processes
def test_plain_python_computes_what_the_systems_do() -> None:
    made = Bare()
    try:
        probes = [made.noop(), made.square_increment(), made.fan(10), made.burst(100), made.counter()]
        probes += [made.chain(length) for length in (1, 2, 5, 20)]
        probes += [made.put(8), made.put(100_000), made.arrays(8_000, "hot")]
        probes += [made.further_hop(2, 4), made.around_sum(8_000)]
        assert [len(probe(3, 60.0)) for probe in probes if probe is not None] == [3] * len(probes)
    finally:
        made.stop()


def test_memory_limits_compute_what_the_functions_do() -> None:
    made = machine.Machine()
    for probe in (made.in_process(8_000, "hot"), made.in_process(8_000, "cold"), made.look_up(8)):
        assert len(probe(2, 60.0)) == 2
    made.stop()
    assert work.total(*work.new_arrays(8_000)) == work.sum_of_arrays(8_000)


@pytest.mark.processes
def test_the_life_that_compiles_what_it_imports_is_not_counted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    tmp_path.joinpath("imported.py").touch()
    lines = f"""
        import os, sys, time
        os.chdir({str(tmp_path)!r})
        was = os.path.exists("__pycache__")
        sys.path.insert(0, ".")
        import imported
        now = time.time()
        say(now, now + was)
    """
    lives = Lives("\n".join(line.strip() for line in lines.splitlines()), 0.01)
    samples = [lives.block("life", ("import",), 1, 1.0) for _ in range(2)]
    assert [round(each[0]) for each in samples if each] == [1, 1]


@pytest.mark.processes
def test_a_station_that_is_closed_leaves_no_process_and_no_file() -> None:
    station = Station("futures")
    directory, family = station._directory, descendants(os.getpid())
    assert station.block("noop", (), 3, 60.0) is not None
    assert os.path.isdir(directory)
    station.close()
    assert not os.path.exists(directory)
    assert family
    assert not [process for process in family if process.is_running()]


@pytest.mark.processes
def test_a_station_that_rests_does_nothing_with_all_its_workers_until_it_is_woken() -> None:
    others = descendants(os.getpid())
    station = Station("futures")
    station.block("noop", (), 3, 60.0)
    family = [process for process in descendants(os.getpid()) if process not in others]
    station.rest()
    assert len(family) > 1
    eventually(lambda: {process.status() for process in family} == {psutil.STATUS_STOPPED})
    station.wake()
    assert station.block("noop", (), 3, 60.0) is not None
    station.rest()
    station.close()
    assert not [process for process in family if process.is_running()]


@pytest.mark.processes
def test_a_late_answer_does_not_pass_for_that_to_the_next_request(monkeypatch: pytest.MonkeyPatch) -> None:
    others = descendants(os.getpid())
    station = Station("futures")
    station.block("noop", (), 3, 60.0)
    family = [process for process in descendants(os.getpid()) if process not in others]
    station.rest()
    eventually(lambda: family[0].status() == psutil.STATUS_STOPPED)
    monkeypatch.setattr(stations, "BLOCK_SECONDS_MAX", 0.0)
    with pytest.raises(StationLost, match="no answer within 0 s"):
        station.block("noop", (), 3, 60.0)
    monkeypatch.undo()
    station.wake()
    with pytest.raises(StationLost, match="no answer within 0 s"):
        station.block("noop", (), 5, 60.0)
    assert not [process for process in family if process.is_running()]
    station.close()


@pytest.mark.processes
def test_a_station_that_dies_leaves_no_worker_and_no_answer_of_another_unread() -> None:
    dying, other = Station("futures"), Station("futures")
    try:
        dying.block("noop", (), 3, 60.0)
        dying.rest()
        workers = descendants(dying._process.pid)
        dying._process.kill()
        dying._process.wait()
        with pytest.raises(StationLost, match="its process has ended"):
            stations.together([other, dying], "noop", ())
        assert len(other.block("noop", (), 3, 60.0) or ()) == 3
        assert workers
        assert not psutil.wait_procs(workers, timeout=60)[1]
    finally:
        at_once([dying.close, other.close])


@pytest.mark.processes
def test_dask_does_not_take_its_workers_for_dead_after_a_long_rest() -> None:
    """It restarted them, was suspended in the midst of that, and never answered again."""
    pytest.importorskip("distributed")
    lines = "dask = Dask(1); dask.start(); print(dask.cluster.scheduler.worker_ttl); dask.stop()"
    command = [sys.executable, "-c", f"from benchmarks.peers.dask import Dask; {lines}"]
    assert subprocess.check_output(command, cwd=ROOT, env=ENVIRONMENT, timeout=120) == b"None\n"


WITH_CHILDREN = {"machine": ("ring", (3, "two cores")), "bare": ("chain", (3,))}


@pytest.mark.processes
@pytest.mark.parametrize("name", [name for name in CONTENDERS if not contender_class(name).stirs])
def test_who_is_not_suspended_sleeps_by_itself(name: str) -> None:
    station = Station(name)
    try:
        assert station.block(*WITH_CHILDREN[name], 3, 60.0)
        station.rest()
        family = [station._process.pid, *(process.pid for process in descendants(station._process.pid))]

        def sleeps() -> bool:
            before = cpu_seconds(family)
            time.sleep(0.2)
            return cpu_seconds(family) == before

        eventually(sleeps)
        assert {psutil.Process(pid).status() for pid in family} == {psutil.STATUS_SLEEPING}
    finally:
        station.close()


class Watched:
    """A source that notes who is awake while a block is taken."""

    awake: ClassVar[set[int]] = set()
    seen: ClassVar[list[set[int]]] = []
    took = 0.0

    def __init__(self, number: int) -> None:
        self.number = number
        self.wake()

    def block(self, *_: object) -> list[float]:
        self.seen.append({source - self.number for source in self.awake})
        return [1.0]

    def rest(self) -> None:
        self.awake.discard(self.number)

    def wake(self) -> None:
        self.awake.add(self.number)

    def close(self) -> None:
        self.rest()


@pytest.mark.parametrize("crowded", [False, True])
def test_others_are_awake_only_while_a_crowd_is_what_is_measured(
    crowded: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    Watched.seen.clear()
    bench = run.Bench(TINY, ["futures"], lambda _: None)
    numbers = itertools.count()
    monkeypatch.setattr(bench, "_open", lambda _: Watched(next(numbers)))
    bench.run([Case("g", "n", "noop", limit=("ping_pong", ()), crowded=crowded)])
    assert len(Watched.seen) == 4 * TINY.rounds
    assert all((len(awake) == 4) if crowded else awake == {0} for awake in Watched.seen)
    assert not Watched.awake


def test_who_is_lost_is_left_out_of_that_case_and_started_anew(monkeypatch: pytest.MonkeyPatch) -> None:
    class Lost(Watched):
        def block(self, *_: object) -> list[float]:
            raise StationLost("no answer")

    bench, kinds = run.Bench(TINY, [], lambda _: None), [Lost, Watched]
    monkeypatch.setattr(bench, "_open", lambda _: kinds.pop(0)(0))
    cases = bench.run([Case("g", name, "noop") for name in "abc"])["cases"]
    assert [(len(case["rows"]), list(case["notes"].values())) for case in cases] == [
        (0, ["no answer"]),
        (1, []),
        (1, []),
    ]


def test_an_interrupt_leaves_nothing_starting_that_nobody_would_close() -> None:
    main, over, happened = threading.get_ident(), threading.Event(), []

    def only_waits() -> bool:
        names = [each.name for each in traceback.extract_stack(sys._current_frames()[main])]
        return "submit" not in names and bool({"wait", "join"} & set(names))

    def start() -> None:
        eventually(only_waits)
        signal.pthread_kill(main, signal.SIGUSR2)
        happened.append("too late" if over.wait(0.5) else "started")

    before = signal.signal(signal.SIGUSR2, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            at_once([start])
    finally:
        signal.signal(signal.SIGUSR2, before)
        over.set()
    assert happened == ["started"]


def test_the_contenders_of_a_case_start_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    bench, both = run.Bench(TINY, ["futures"], lambda _: None), threading.Barrier(2, timeout=60)
    monkeypatch.setattr(bench, "_open", lambda _: Watched(both.wait()))
    assert len(bench.run([Case("g", "n", "noop")])["cases"][0]["rows"]) == 2


@pytest.mark.parametrize(
    ("took", "rounds_min", "rounds"),
    [(0.0, 1, TINY.rounds), (TINY.row_seconds, 1, 1), (TINY.row_seconds, 2, 2)],
)
def test_what_is_made_ready_for_a_block_leaves_no_fewer_rounds(
    took: float, rounds_min: int, rounds: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    Watched.seen.clear()
    monkeypatch.setattr(Watched, "took", took)
    bench = run.Bench(dataclasses.replace(TINY, rounds_min=rounds_min), [], lambda _: None)
    monkeypatch.setattr(bench, "_open", lambda _: Watched(0))
    bench.run([Case("g", "n", "noop")])
    assert len(Watched.seen) == rounds


@pytest.mark.processes
def test_a_case_runs_against_a_real_runtime_and_failures_become_notes(tmp_path: Path) -> None:
    said: list[str] = []
    bench = run.Bench(TINY, ["futures"], said.append)
    noop = next(case for case in chosen(QUICK, "no-op c"))
    broken = Case("Calls", "broken", "chain", (0,))
    result = bench.run([noop, broken])
    rows = {row["label"]: row for row in result["cases"][0]["rows"]}
    assert {"cloudburst-nb", "cloudburst-nb, await", "ProcessPoolExecutor"} <= set(rows)
    assert all(row["samples"] == 2 * TINY.count or row["samples"] >= 2 for row in rows.values())
    assert result["cases"][1]["notes"]["cloudburst-nb"].startswith("InvalidDag")
    assert any("no-op call" in line for line in said)
    report.write(result, tmp_path)


@pytest.mark.processes
def test_cases_with_probes_of_their_own_run_against_a_real_runtime() -> None:
    wanted = [*chosen(FULL, "after 100 µs"), *chosen(FULL, "put of 8 MB")]
    wanted += [*chosen(FULL, "pyzmq"), *chosen(FULL, "all but the sum")]
    result = run.Bench(TINY, [], lambda line: None).run(
        dataclasses.replace(case, rounds=1) for case in wanted
    )
    assert [case["notes"] for case in result["cases"]] == [{}] * 9
    assert [len(case["rows"]) for case in result["cases"]] == [3, 3, 1, 1, 2, 1, 1, 2, 4]
    assert all(row["p50"] > 0 for case in result["cases"] for row in case["rows"])


@pytest.mark.processes
def test_the_cases_that_kill_have_a_sample_for_a_death() -> None:
    wanted = [dataclasses.replace(case, rounds=1) for case in chosen(QUICK, "longest wait")]
    result = run.Bench(TINY, [], lambda line: None).run(wanted)
    assert [case["notes"] for case in result["cases"]] == [{}] * 2
    assert all(ours(case)["p50"] > 0 for case in result["cases"])


@pytest.mark.processes
def test_so_do_the_harder_cases_of_the_goals_and_the_steps_of_a_start() -> None:
    wanted = [
        case for text in ("that a function", "what a function", "not mapped") for case in chosen(QUICK, text)
    ]
    wanted += [*chosen(FULL, "supervisor: NumPy"), *chosen(FULL, "processor time of 2,000")]
    result = run.Bench(TINY, [], lambda line: None).run(
        dataclasses.replace(case, rounds=1) for case in wanted
    )
    assert [case["notes"] for case in result["cases"]] == [{}] * 8
    assert all(ours(case)["p50"] > 0 for case in result["cases"])


@pytest.mark.processes
def test_a_contender_that_does_not_start_is_left_out_with_the_reason(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "/nowhere")
    bench = run.Bench(TINY, ["redis"], lambda _: None)
    bench.peers["redis"]["skipped"] = ""
    counter = next(case for case in chosen(QUICK, "shared counter"))
    result = bench.run([Case("g", "n", "put", (8,), limit=counter.limit)])
    assert "it did not start" in result["peers"]["redis"]["skipped"]
    assert [row["role"] for row in result["cases"][0]["rows"]] == ["limit", "bare", "ours"]


def test_a_peer_that_does_not_start_again_has_taken_part_all_the_same(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    bench, starts = run.Bench(TINY, ["futures"], lambda _: None), itertools.count()

    def start(entry: run.Entry) -> Watched:
        if entry.role == "peer" and next(starts):
            raise StationLost("no room")
        return Watched(0)

    monkeypatch.setattr(bench, "_open", start)
    bench.run([Case("g", "first", "noop")])
    result = bench.run([Case("g", "second", "noop")])
    assert result["cases"][0]["notes"] == {"ProcessPoolExecutor": "no room"}
    assert not result["peers"]["futures"]["skipped"]


@pytest.mark.processes
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_run_that_is_asked_to_end_leaves_nobody_suspended(number: int, tmp_path: Path) -> None:
    command = [*CALLS, "--json", str(tmp_path / "bench.json")]
    with subprocess.Popen(
        command,
        cwd=ROOT,
        stdout=subprocess.PIPE,
        env=ENVIRONMENT,
        preexec_fn=lambda: signal.signal(number, signal.SIG_DFL),  # the tests may run in the background
    ) as process:
        assert process.stdout is not None
        assert b"no-op call" in process.stdout.readline()
        family = descendants(process.pid)
        process.send_signal(number)
        assert process.wait(60) == 128 + number
    assert len(family) > 3
    assert not psutil.wait_procs(family, timeout=60)[1]


@pytest.mark.processes
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_signal_to_the_whole_group_reaches_the_run_alone_which_ends_its_stations(
    number: int, tmp_path: Path
) -> None:
    """Stations that died of it left ipyparallel's processes behind, which have sessions of their own."""
    command = [*CALLS, "--json", str(tmp_path / "bench.json")]
    with subprocess.Popen(
        command,
        cwd=ROOT,
        stdout=subprocess.PIPE,
        env=ENVIRONMENT,
        process_group=0,
        preexec_fn=lambda: signal.signal(number, signal.SIG_DFL),  # the tests may run behind `nohup`
    ) as process:
        assert process.stdout is not None
        assert b"no-op call" in process.stdout.readline()
        family = descendants(process.pid)
        groups = {os.getpgid(station.pid) for station in psutil.Process(process.pid).children()}
        os.killpg(process.pid, number)
        assert process.wait(60) == 128 + number
    assert process.pid not in groups
    assert not psutil.wait_procs(family, timeout=60)[1]


@pytest.mark.processes
def test_the_command_prints_a_table_and_writes_the_figures(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    target = tmp_path / "made" / "bench.json"
    main(["--quick", "--only", "nothing is called this", "--peers", "", "--json", str(target)])
    assert json.loads(target.read_text())["cases"] == []
    assert str(target) in capsys.readouterr().out


@pytest.fixture
def cut_short(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """A run of the chains that was interrupted in its third case."""
    measured: list[str] = []

    def measure(_: run.Bench, case: Case) -> list[dict[str, object]]:
        measured.append(case.name)
        if len(measured) == 3:
            raise KeyboardInterrupt
        return [run.describe(case, [], {})]

    monkeypatch.setattr(run.Bench, "measure", measure)
    target = tmp_path / "bench.json"
    target.write_text("of the last whole run")
    arguments = ["--only", "chain of", "--peers", "", "--json", str(target)]
    with pytest.raises(KeyboardInterrupt):
        main(arguments)
    return SimpleNamespace(arguments=arguments, target=target, measured=measured)


def test_a_run_goes_on_where_it_was_cut_short(
    capsys: pytest.CaptureFixture[str], cut_short: SimpleNamespace
) -> None:
    assert "--resume" in capsys.readouterr().out
    assert cut_short.target.read_text() == "of the last whole run"
    main([*cut_short.arguments, "--resume"])
    names = [case.name for case in chosen(FULL, "chain of")]
    assert cut_short.measured == names[:3] + names[2:]
    assert [case["name"] for case in json.loads(cut_short.target.read_text())["cases"]] == names
    assert list(cut_short.target.parent.iterdir()) == [cut_short.target]


@pytest.mark.parametrize("other", [["--quick"], ["--peers", "futures"], ["--only", "chain of 2"]])
def test_a_run_with_other_options_neither_goes_on_with_it_nor_ends_it(
    other: list[str], cut_short: SimpleNamespace, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit):
        main([*cut_short.arguments, "--resume", *other])
    assert "no run with these options" in capsys.readouterr().err
    main([*cut_short.arguments, *other])
    cut_short.measured[3:] = []
    main([*cut_short.arguments, "--resume"])
    assert cut_short.measured[3:] == [case.name for case in chosen(FULL, "chain of")][2:]


def test_a_run_does_not_go_on_with_one_of_other_cases(
    cut_short: SimpleNamespace, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("benchmarks.__main__.chosen", lambda effort, only: chosen(effort, only)[1:])
    with pytest.raises(SystemExit):
        main([*cut_short.arguments, "--resume"])
    assert "another list of cases" in capsys.readouterr().err


def test_nor_with_one_for_another_file(
    cut_short: SimpleNamespace, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit):
        main([*cut_short.arguments, "--resume", "--json", "nowhere.json"])
    assert "no run with these options to go on with" in capsys.readouterr().err


def test_nor_with_one_of_another_version_of_a_peer(monkeypatch: pytest.MonkeyPatch) -> None:
    earlier = run.Bench(TINY, ["futures"]).run([])
    assert run.Bench(TINY, ["futures"]).why_not_continued(earlier, []) == ""
    monkeypatch.setattr(run, "version_of", lambda _: "newer")
    assert run.Bench(TINY, ["futures"]).why_not_continued(earlier, []) == "it had another version of a peer"


def test_nor_with_one_of_other_code(
    cut_short: SimpleNamespace, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Path, "read_bytes", lambda _: b"edited")
    with pytest.raises(SystemExit):
        main([*cut_short.arguments, "--resume"])
    assert "another state of the code" in capsys.readouterr().err


@pytest.mark.parametrize(("seconds_max", "trials"), [(60.0, 3), (1.0, 2), (0.0, 0)])
def test_a_run_waits_while_the_host_takes_processors_away_but_not_for_ever(
    seconds_max: float, trials: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    host = SimpleNamespace(now=0.0, stolen=0.0, trials=0)

    def sleep(seconds: float) -> None:
        host.now += seconds

    def work() -> None:
        """The host takes half of a processor for the first second and a half."""
        host.stolen += 0.05 * (host.now < 1.5)
        host.now += 0.1

    def trial() -> None:
        host.trials += 1
        work()

    monkeypatch.setattr(calm, "time", SimpleNamespace(monotonic=lambda: host.now, sleep=sleep))
    monkeypatch.setattr(calm, "stolen_seconds", lambda: host.stolen)
    waiting = calm.Calm(trial, seconds_max)
    for _ in range(5):
        with waiting.block():
            work()
    assert host.trials == trials
