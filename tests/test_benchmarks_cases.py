"""Which cases there are, and who takes part in them."""

from __future__ import annotations

import pytest

from benchmarks import run
from benchmarks.__main__ import chosen, parser
from benchmarks.case import FULL, QUICK, Case, Effort, Row
from benchmarks.contender import CONTENDERS, PEERS, Contender, contender_class, missing


def names_asked_of(case: Case) -> list[tuple[str, str]]:
    asked = [("cloudburst", case.probe)]
    asked += [("machine", limit[0]) for limit in (case.limit, case.beside) if limit is not None]
    return asked + [(row.contender, row.probe) for row in case.rows]


@pytest.mark.parametrize("effort", [QUICK, FULL], ids=["quick", "full"])
def test_every_case_asks_for_probes_that_exist(effort: Effort) -> None:
    cases = chosen(effort, "")
    wrong = [
        asked
        for case in cases
        for asked in names_asked_of(case)
        if asked[1] != "life" and not hasattr(contender_class(asked[0]), asked[1])
    ]
    assert not wrong
    assert len({(case.group, case.name) for case in cases}) == len(cases)


def test_the_full_run_has_the_sizes_that_were_promised() -> None:
    largest: dict[str, int] = {}
    for case in chosen(FULL, ""):
        largest[case.series] = max(largest.get(case.series, 0), case.size)
    promised = {
        "chain length": 20,
        "arrays, hot": 8_000_000,
        "arrays, cold": 8_000_000,
        "put from the client": 64_000_000,
        "get inside a function": 64_000_000,
        "registered functions": 10_000,
        "keys: a get": 1_000_000,
        "DAG nodes: a call, per node": 1_000,
        "executors": 16,
        "calls in flight, per call": 100_000,
    }
    assert {series: largest[series] for series in promised} == promised


def test_growth_is_measured_from_small_to_large() -> None:
    sizes: dict[str, list[int]] = {}
    for case in chosen(FULL, "Growth"):
        sizes.setdefault(case.series, []).append(case.size)
    assert all(each == sorted(each) for each in sizes.values())


def test_peers_grow_with_this_project_where_they_have_such_a_thing() -> None:
    asked = {
        case.name: [entry.options for entry in run.entries(case, ["futures"]) if entry.role == "peer"]
        for case in chosen(FULL, "Growth")
    }
    assert asked["executors: 16"] == [{"workers": 16}]
    assert asked["DAG nodes: a call, per node: 1,000"] == asked["calls in flight, per call: 1,000"] == [{}]
    assert asked["registered functions: 10"] == []


def test_only_what_was_asked_for_is_chosen() -> None:
    assert [case.name for case in chosen(QUICK, "no-op c")] == ["no-op call"]
    assert parser().parse_args([]).json == "out/bench.json"


@pytest.mark.parametrize("name", PEERS)
def test_every_peer_says_how_it_is_used_without_being_installed(name: str) -> None:
    kind = contender_class(name)
    assert kind.label
    assert len(kind.how) > 20
    assert issubclass(kind, Contender)
    compile(kind.life, name, "exec")


@pytest.mark.parametrize("name", CONTENDERS)
def test_no_life_is_charged_with_what_the_suite_imports(name: str) -> None:
    assert "benchmarks" not in contender_class(name).life


def test_a_peer_that_is_not_installed_is_named() -> None:
    class Absent(Contender):
        label = "Absent"
        module = "a_module_that_nobody_has"

    assert "a_module_that_nobody_has is not installed" in missing(Absent)
    assert missing(contender_class("futures")) == ""


def test_entries_are_limits_then_this_project_then_peers() -> None:
    case = Case(
        "g",
        "n",
        "noop",
        limit=("ping_pong", ("two cores",)),
        beside=("ping_pong", ("one core",)),
        rows=(Row("cloudburst", "noop_awaited", label="awaited"), Row("ray", "compiled_noop", label="graph")),
    )
    found = [(entry.role, entry.label) for entry in run.entries(case, ["futures"])]
    assert found == [
        ("limit", "the machine's limit, two cores"),
        ("beside", "the machine's limit, one core"),
        ("bare", "plain Python"),
        ("ours", "cloudburst-nb"),
        ("ours", "awaited"),
        ("peer", "ProcessPoolExecutor"),
    ]


def test_every_contender_has_a_class() -> None:
    assert all(issubclass(contender_class(name), Contender) for name in CONTENDERS)
