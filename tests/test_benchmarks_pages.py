"""What is made of the figures of a run: goals, the page of the stages, and the README's table."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import pytest

import benchmarks.cases  # noqa: F401  registers the cases
from benchmarks import digest, goals, large_put, latency_page, report, run, start
from benchmarks.__main__ import chosen
from benchmarks.case import FULL, QUICK, Case
from benchmarks.cases import spins
from benchmarks.cases.chains import ON_TWO
from benchmarks.cases.stages import GROUP, TOTAL, WHOLES, burst_title, put_title, start_title, title
from benchmarks.contender import PEERS
from cloudburst_runtime.shell.tracing import DAG_STAGES, STAGES
from tests.benchmarking import entry, result_of

US = 1e-6
TIMES = goals.RATIO
BARE = entry("bare", "plain Python")


def case(name: str, group: str = "Calls", **figures: float) -> dict[str, Any]:
    """A case in which each of these took so long, once in each of two rounds."""
    roles = {"limit": "the machine's limit", "ours": "cloudburst-nb", "await": "cloudburst-nb, await"}
    measured = [
        (
            entry({"await": "ours"}.get(who, who if who in roles else "peer"), roles.get(who, who)),
            [[took]] * 2,
        )
        for who, took in figures.items()
    ]
    each = "call" if "at once" in name and name[0].isdigit() and "sum" not in name else ""
    return run.describe(Case(group, name, each=each), measured, {})


NOOP = case("no-op call", **{"limit": 40 * US, "ours": 60 * US, "await": 200 * US, "Ray": 1200 * US})
BURST = case("500 calls at once", ours=20 * US, ProcessPoolExecutor=80 * US)
STAGED = [case(TOTAL, GROUP, limit=40 * US, ours=70 * US)] + [
    case(name, GROUP, ours=5 * US) for name in STAGES
]


def test_goals_are_read_off_the_figures_and_those_not_measured_are_left_out() -> None:
    said = {text: rest for text, *rest in goals.verdicts(result_of(NOOP, BURST))}
    assert said["no-op call, to a ping-pong"] == [f"1.5 {TIMES}", f"≤ 2 {TIMES}", True]
    assert said["with `await`"] == [f"5 {TIMES}", f"≤ 3.5 {TIMES}", False]
    assert said["ahead of Ray's actors"] == [f"20 {TIMES}", f"≥ 15 {TIMES}", True]
    assert said["500 calls at once"] == ["50,000 /s", "≥ 30,000 /s", True]
    assert said["500 calls at once, ahead of the best peer"] == [f"4 {TIMES}", f"≥ 5 {TIMES}", False]
    assert not {text for text in said if "Dask" in text or "import" in text}
    assert list(goals.verdicts(result_of())) == []


def test_what_plain_python_needs_stands_beside_a_goal() -> None:
    measured = {"limit": 40 * US, "ours": 60 * US, "await": 200 * US, "Ray": 1200 * US}
    noop = case("no-op call", **measured)
    plain = run.describe(Case("Calls", "x"), [(entry("limit", "l"), [[40 * US]]), (BARE, [[48 * US]])], {})
    noop["rows"].append(plain["rows"][1])
    found = goals.in_plain_python(result_of(noop))
    assert found["no-op call, to a ping-pong"] == f"1.2 {TIMES}"
    assert found["ahead of Ray's actors"] == f"25 {TIMES}"
    assert "with `await`" not in found
    page = latency_page.page(result_of(noop, *STAGED))
    assert f"| no-op call, to a ping-pong | 1.5 {TIMES} | ≤ 2 {TIMES} | yes | 1.2 {TIMES} |" in page


@pytest.mark.parametrize("effort", [QUICK, FULL])
def test_every_goal_is_of_a_case_that_is_measured(effort: Any) -> None:
    """With a figure of one for everybody, so that a case that was renamed is found out."""
    cases = []
    for each in chosen(effort, ""):
        measured = [(row, [[1.0]] * 2) for row in run.entries(each, PEERS)]
        cases.append(run.describe(each, measured, {}))
    found = [text for text, *_ in goals.verdicts(result_of(*cases))]
    missing = {goal.text for goal in goals.GOALS} - set(found)
    assert missing <= {f"{name}{more}" for name in goals.BURST for more in ("", ", ahead of the best peer")}
    assert len(missing) == 2


def test_goals_are_also_judged_where_the_usual_case_cannot_miss_them() -> None:
    fan = case("10 at once and their sum", **{"limit": US, "ours": 2 * US, ON_TWO: 9 * US})
    series = "calls in flight, per call"
    flight = [{**case(f"{us}", limit=US, ours=us * US), "series": series} for us in (80, 10, 40)]
    met = {text: met for text, *_, met in goals.verdicts(result_of(fan, *flight))}
    assert met == {
        "10-way fan-out and fan-in, to ten messages in two pieces": True,
        "the same spread over two executors": False,
        "a call among more in flight, per call, to the first": True,
        "a call among the most in flight, to one among a tenth": False,
    }


def test_wake_ups_are_judged_by_the_thread_with_most_or_else_as_if_one_had_all() -> None:
    total = case("wake-ups at rest", ours=1.33)
    most = case("wake-ups at rest, of the thread with most", ours=0.67)
    assert [said for _, *said in goals.verdicts(result_of(total))] == [["1.33 /s", "≤ 1.00 /s", False]]
    assert [said for _, *said in goals.verdicts(result_of(total, most))] == [["0.67 /s", "≤ 1.00 /s", True]]


def test_the_steepest_end_of_the_curves_of_dags_counts() -> None:
    def curve(series: str, *us: float) -> list[dict[str, Any]]:
        return [{**case(f"{series}: {each}", limit=US, ours=each * US), "series": series} for each in us]

    cases = [*curve("DAG nodes: flat", 80, 6, 6.6), *curve("DAG nodes: steep", 90, 20, 50)]
    figure = goals.last_step("DAG nodes")
    assert figure(result_of(*cases, *curve("keys", 1, 100))) == pytest.approx(2.5)
    assert figure(result_of(*curve("DAG nodes: one point", 5))) is None


def test_the_page_of_the_stages_has_each_with_its_share_and_says_why_a_goal_is_missed() -> None:
    page = latency_page.page(result_of(NOOP, BURST, *STAGED))
    for name, what in STAGES.items():
        assert f"| **{name}** | {what} | 5.00 µs | 5.00 µs | 7% |" in page
    assert "the sum of the medians | 70.0 µs" in page
    assert "a traced call, which takes 70.0 µs; one that is not traced takes 60.0 µs" in page
    assert "- *500 calls at once, ahead of the best peer*: they cost processor time" in page
    assert "- *no-op call, to a ping-pong*" not in page


def test_every_goal_has_a_reason_should_it_be_missed_and_every_reason_a_goal() -> None:
    assert {latency_page.why(goal.text) for goal in goals.GOALS} == set(latency_page.WHY.values())


def test_the_page_has_the_longer_calls_whose_stages_were_measured() -> None:
    whole, other, *_ = WHOLES
    measured = [case(title(whole, name), GROUP, ours=(name != "hop") * 10 * US) for name in DAG_STAGES]
    page = latency_page.page(result_of(*STAGED, *measured, case(title(other, "run"), GROUP, ours=US)))
    assert f"| stage | {whole.name} |\n" in page
    assert "| **run** | 10.0 µs |\n" in page
    assert "| **hop** |  |\n" in page
    assert "| the sum of the medians | 150 µs |\n\n## What tracing costs" in page
    assert "the sum of the medians | 70.0 µs" in page  # of the no-op, which these are none of
    assert "longer calls" not in latency_page.page(result_of(*STAGED))


def test_the_page_has_the_stages_of_a_large_put_if_they_were_measured() -> None:
    measured = [case(put_title(name), GROUP, ours=20 * US, limit=15 * US) for name in large_put.STAGES]
    page = latency_page.page(result_of(*STAGED, *measured))
    assert f"| **seal** | {large_put.STAGES['seal']} | 20.0 µs | 20.0 µs | 20% |" in page
    assert "by one thread, takes 15.0 µs" in page
    assert "stages of a put of" not in latency_page.page(result_of(*STAGED))


def test_the_page_has_the_steps_of_a_start_if_all_were_measured() -> None:
    measured = [
        case(start_title(process, step, what), GROUP, ours=figure)
        for process, steps in start.STEPS.items()
        for step in (start.INTERPRETER, *steps)
        for what, figure in (("time", 0.02), ("memory", 3e6))
    ]
    page = latency_page.page(result_of(*STAGED, *measured))
    assert (
        "| supervisor | NumPy | 20.0 ms | 3.00 MB |\n| supervisor | **the sum** | 80.0 ms | 12.0 MB |" in page
    )
    assert "start is made of" not in latency_page.page(result_of(*STAGED, *measured[:-1]))


def test_the_page_says_what_rate_the_processor_time_of_many_calls_allows() -> None:
    client, runtime = case(burst_title("client"), ours=20 * US), case(burst_title("runtime"), ours=30 * US)
    result = result_of(*STAGED, client, runtime)
    result["machine"]["cores"] = 2
    assert "allows 50,000 calls a second; 2 cores allow\n40,000 for both" in latency_page.page(result)


def test_the_page_says_what_looks_of_each_length_gain_and_cost() -> None:
    def took(name: str, *us: float) -> dict[str, Any]:
        labels = zip(("cloudburst-nb", *spins.SPINS), us, strict=True)
        measured = [(entry("ours", label), [[each * US]]) for label, each in labels]
        return run.describe(Case(spins.GROUP, name), measured, {})

    name = spins.calls_with(100)
    measured = [took(spins.of_time(name), 150, 170, 40), took(spins.of_processors(name), 210, 200, 220)]
    page = latency_page.page(
        result_of(*STAGED, *measured, took(spins.of_time("each further hop"), 30, 90, 20))
    )
    assert "| | by default | `spin_us=0` | `spin_us=300` |" in page
    assert f"| {name} | 150 µs (210 µs) | 170 µs (200 µs) | 40.0 µs (220 µs) |\n" in page
    assert "| each further hop | 30.0 µs | 90.0 µs | 20.0 µs |\n" in page
    assert "nobody has to be woken" not in page
    awake = took(spins.of_time(spins.calls_with(0)), 60, 100, 45)
    assert "on this machine 75% of a" in latency_page.page(result_of(*STAGED, awake))
    assert "gains and costs" not in latency_page.page(result_of(*STAGED))


def test_the_page_says_what_the_machine_leaves_of_goals_that_are_times() -> None:
    [hop] = chosen(FULL, "Compositions: each further hop")
    rows = zip(run.entries(hop, ["futures"]), (30, 9, 10, 76, 300), strict=True)
    page = latency_page.page(result_of(*STAGED, run.describe(hop, [(e, [[us * US]]) for e, us in rows], {})))
    assert "| | on two cores | on one | plain Python | cloudburst-nb |" in page
    assert "| each further hop | 30.0 µs | 9.00 µs | 10.0 µs | 76.0 µs |\n\n" in page
    assert "## What the machine leaves" not in latency_page.page(result_of(*STAGED))


@pytest.fixture
def no_picture(monkeypatch: pytest.MonkeyPatch) -> None:
    """It takes over a second each time, and other tests draw it."""
    monkeypatch.setattr("benchmarks.picture.draw", lambda result, target: None)


@pytest.mark.usefixtures("no_picture")
def test_without_stages_there_is_no_such_page(tmp_path: Path) -> None:
    report.write(result_of(NOOP), tmp_path)
    assert not (tmp_path / "latency.md").exists()
    report.write(result_of(NOOP, *STAGED), tmp_path)
    assert (tmp_path / "latency.md").read_text().startswith("# Where the time of a call goes\n")
    assert f"## {GROUP}" not in (tmp_path / "benchmarks.md").read_text()


def test_the_readme_gets_the_figures_between_its_markers_and_nothing_else(tmp_path: Path) -> None:
    readme, figures = tmp_path / "README.md", tmp_path / "bench.json"
    readme.write_text(f"before\n{digest.BEGIN}\nold\n{digest.END}\nafter\n")
    figures.write_text(json.dumps(result_of(NOOP, BURST)))
    report.main([str(figures), "--docs", str(tmp_path), "--readme", str(readme)])
    before, *table, after = readme.read_text().splitlines()
    assert (before, after) == ("before", "after")
    assert table[0] == digest.BEGIN
    assert table[3:5] == [
        "| one call, `.get()` | 60.0 µs | bare ping-pong of two processes 40.0 µs; Ray 1.20 ms |",
        "| 500 calls at once | 50,000 a second | ProcessPoolExecutor 12,500 a second |",
    ]
    assert table[5] == digest.END
    readme.write_text("no place")
    with pytest.raises(ValueError, match="no place for the figures"):
        digest.update(result_of(NOOP), readme)


def test_the_readme_has_the_place() -> None:
    text = (Path(__file__).parents[1] / "README.md").read_text()
    assert text.index(digest.BEGIN) < text.index(digest.END)


@pytest.mark.usefixtures("no_picture")
def test_the_goals_stand_beside_those_of_the_latest_run_on_each_other_machine(tmp_path: Path) -> None:
    def on(date: str, system: str, us: float, quick: bool = False) -> dict[str, Any]:
        result = result_of(case("no-op call", ours=us * US, limit=40 * US), *STAGED)
        machine = {**result["machine"], "date": date, "system": system}
        return {**result, "machine": machine, "quick": quick}

    for result in (on("2026-01-01", "A", 60), on("2026-01-02", "B", 60), on("2026-01-03", "A", 100)):
        report.write(result, tmp_path)
    report.write(on("2026-01-04", "C", 10, quick=True), tmp_path)
    page = (tmp_path / "latency.md").read_text()
    assert re.search(r"\| \| 2026-01-03: .*, A \| 2026-01-02: .*, B \|", page)
    assert f"| no-op call, to a ping-pong | **2.5 {TIMES}** | 1.5 {TIMES} |" in page
    assert "| goals met | 1 of 2 | 2 of 2 |" in page
    other = on("2026-01-05", "A", 60)
    report.write({**other, "machine": {**other["machine"], "python": "3.99.0"}}, tmp_path)
    assert "| goals met | 2 of 2 | 1 of 2 | 2 of 2 |" in (tmp_path / "latency.md").read_text()
