"""The DAG editor over a real runtime: what is drawn is defined, runs are watched, what changed is stale."""

from __future__ import annotations

import json
import os
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

import cloudburst_nb as cb
from cloudburst_nb.client import Client
from cloudburst_nb.errors import InvalidDag
from cloudburst_nb.packaging import pack
from cloudburst_nb.pipeline import Dag
from cloudburst_nb.widgets.drawing import views
from cloudburst_nb.widgets.drawing.editing import apply
from cloudburst_nb.widgets.drawing.editor import Editor
from cloudburst_nb.widgets.drawing.measuring import Figures
from cloudburst_nb.widgets.drawing.ticking import Chore
from cloudburst_runtime.messages import DagSpec
from tests.processes.watching import PATIENCE, eventually


class Page:
    """A front end: what it sees, and what it was told."""

    def __init__(self, client: Client, spec: DagSpec, dag: Dag | None = None) -> None:
        self.seen: dict[str, Any] = {}
        self.told: list[dict[str, Any]] = []
        self.settled = 0
        self.dag = dag if dag is not None else Dag(client, spec)
        self.editor = Editor(
            lambda: client, spec, self.publish, self.told.append, self.dag._adopt, self.count_settled
        )
        client._on_change(self.editor.notice)
        self.editor.publish_all()

    def publish(self, changed: dict[str, Any]) -> None:
        self.seen.update(json.loads(json.dumps(changed)))

    def count_settled(self) -> None:
        self.settled += 1

    def do(self, op: str, **given: Any) -> dict[str, Any]:
        """Send an operation; the answer to it."""
        self.editor.receive({"op": op, "id": 7, "rev": self.editor.rev, **given})
        *others, last = [answer for answer in self.told if answer["id"] == 7]
        self.told.clear()
        return others[-1] if others else last

    def nodes(self) -> dict[str, Any]:
        return self.seen["status"]["nodes"]

    def states(self) -> dict[str, str]:
        return {name: each["state"] for name, each in self.nodes().items()}

    def stale(self) -> set[str]:
        return {name for name, each in self.nodes().items() if "stale" in each}

    def run(self, **given: Any) -> dict[str, str]:
        """Run it to its end; the states then."""
        assert self.do("run", **given)["kind"] == "done"
        self.until(lambda: self.seen["status"]["state"] != "running" and not self.seen["status"]["left"])
        return self.states()

    def until(self, done: Callable[[], bool]) -> None:
        eventually(done, PATIENCE, f"{self.seen.get('status')}")


def load(n: int) -> list[int]:
    return list(range(n))


def add(numbers: list[int]) -> int:
    print("...\radding")
    return sum(numbers)


def longest(numbers: list[int]) -> int:
    return len(numbers)


def mean(total: float, count: int, scale: float = 1.0) -> float:
    return scale * total / count


@pytest.fixture
def page(client: Client) -> Page:
    """An editor of ``load >> [add, longest] >> mean``."""
    for function in (load, add, longest, mean):
        cb.function(function)
    dag = cb.dag("average", functions=["load", "add", "longest", "mean"], edges=EDGES)
    return Page(client, dag._spec, dag)


EDGES = [("load", "add"), ("load", "longest"), ("add", "mean"), ("longest", "mean")]


def test_what_is_drawn_can_be_called_as_soon_as_it_is_a_dag(client: Client, page: Page) -> None:
    drawn = Page(client, DagSpec("drawn", []))
    with pytest.raises(InvalidDag, match="draw some"):
        drawn.dag(1)
    for name in ("load", "add", "longest"):
        assert drawn.do("add", function=name)["kind"] == "done"
    drawn.do("connect", source="load", target="add")
    assert drawn.seen["graph"]["obstacle"].startswith("add: 2 sinks")
    assert list(cb.get_dag("drawn").graph) == ["load"]
    drawn.do("delete", nodes=["longest"])
    assert drawn.dag(4).get(timeout=PATIENCE) == 6
    assert list(cb.get_dag("drawn").graph) == ["load", "add"]
    drawn.do("undo")
    assert drawn.dag(5).get(timeout=PATIENCE) == 10, "what is no DAG leaves the definition as it was"


def test_what_was_drawn_meanwhile_is_no_news(client: Client, page: Page) -> None:
    drawn = Page(client, DagSpec("slowly", []))
    with drawn.editor._lock:  # its ticker is late
        drawn.do("add", function="load")
        drawn.do("add", function="add")
        drawn.do("connect", source="load", target="add")
    drawn.editor.catch_up()
    assert drawn.dag(4).get(timeout=PATIENCE) == 6
    drawn.do("undo")
    drawn.do("undo")
    assert drawn.do("undo")["kind"] == "done"
    assert "nothing to undo" in drawn.do("undo")["reason"]


def test_a_run_is_watched_node_by_node_with_its_values_and_times(page: Page) -> None:
    page.do("arguments", node="load", text="5")
    page.do("arguments", node="mean", text="")
    assert page.run() == dict.fromkeys(["load", "add", "longest", "mean"], "done")
    details = page.do("details", node="add")
    assert ">10<" in details["value"]
    assert (details["stdout"], details["version"] > 0, details["executor"][0]) == ("adding\n", True, "e")
    assert ">2.0<" in page.do("details", node="mean")["value"]
    page.until(lambda: page.seen["status"]["counted"] > 0)  # a run is shown as done before it is counted
    edges = {(source, target): figures for source, target, figures in page.seen["status"]["edges"]}
    assert set(edges) == set(EDGES)
    assert all(figures["nbytes"][0] > 0 and figures["transfer"][1] >= 0 for figures in edges.values())
    page.run(times=10)
    page.until(lambda: page.seen["status"]["counted"] >= 11)
    assert page.seen["status"]["counted"] == 11
    assert len(page.seen["status"]["runs"]) == 11


def test_states_are_live(page: Page, tmp_path: Path) -> None:
    gate = str(tmp_path / "gate")

    @cb.function
    def longest(numbers: list[int]) -> int:
        while not os.path.exists(gate):
            time.sleep(0.01)
        return len(numbers)

    page.do("arguments", node="load", text="5")
    page.do("run")
    expected = {"load": "done", "add": "done", "longest": "running", "mean": "waiting"}
    page.until(lambda: page.states() == expected)
    assert "running" in page.do("run")["reason"]
    Path(gate).touch()
    page.until(lambda: page.states() == dict.fromkeys(expected, "done"))


def test_a_new_version_is_stale_with_all_that_follows_and_a_run_from_there_keeps_the_rest(page: Page) -> None:
    page.do("arguments", node="load", text="5")
    page.run()

    @cb.function
    def longest(numbers: list[int]) -> int:
        return 2 * len(numbers)

    page.until(
        lambda: {name for name, each in page.nodes().items() if "stale" in each} == {"longest", "mean"}
    )
    assert page.nodes()["mean"]["stale"] == "stale, because longest is"
    states = page.run(begin="longest")
    assert states == {"load": "pinned", "add": "pinned", "longest": "done", "mean": "done"}
    assert ">1.0<" in page.do("details", node="mean")["value"]
    assert ">10<" in page.do("details", node="add")["value"], "what was kept has the value that it had"
    assert page.stale() == set()
    again = page.run(begin="mean")
    assert again == {"load": "pinned", "add": "pinned", "longest": "pinned", "mean": "done"}
    numbers = [run["run"] for run in page.seen["status"]["runs"]]
    comparison = page.do("compare", a=numbers[0], b=numbers[1])
    (row,) = [row for row in comparison["rows"] if row["node"] == "longest"]
    assert row["versions"][0] < row["versions"][1]
    assert row["states"] == ["done", "done"]


def test_a_competitor_that_has_raised_shows_why_though_the_race_is_won(
    client: Client, tmp_path: Path
) -> None:
    def finisher() -> int:
        while not (tmp_path / "go").exists():
            time.sleep(0.01)
        return 1

    cb.function(finisher)
    cb.function(lambda: 1 / 0, name="stumbler")
    cb.function(lambda x: x, name="umpire")
    edges = [("stumbler", "umpire"), ("finisher", "umpire")]
    dag = cb.dag("stumbled", functions=["stumbler", "finisher", ("umpire", [None])], edges=edges)
    page = Page(client, dag._spec, dag)
    page.do("run")
    page.until(lambda: page.states().get("stumbler") == "failed")
    (tmp_path / "go").touch()
    page.until(lambda: page.seen["status"]["state"] == "done")
    assert page.states() == {"stumbler": "failed", "finisher": "done", "umpire": "done"}
    assert "ZeroDivisionError" in page.nodes()["stumbler"]["traceback"]


def test_a_competitor_that_was_outrun_does_not_wait_in_a_run_that_is_done(client: Client) -> None:
    cb.function(lambda: 1, name="hare")
    cb.function(lambda: time.sleep(3_600), name="tortoise")
    cb.function(lambda x: x, name="judge")
    edges = [("hare", "judge"), ("tortoise", "judge")]
    dag = cb.dag("outrun", functions=["hare", "tortoise", ("judge", [None])], edges=edges)
    page = Page(client, dag._spec, dag)
    assert page.run() == {"hare": "done", "tortoise": "cancelled", "judge": "done"}


def test_a_failure_is_where_it_happened_and_what_is_before_it_can_be_kept(page: Page) -> None:
    @cb.function
    def add(numbers: list[int]) -> int:
        raise ValueError("no sum today\nnor tomorrow")

    page.do("arguments", node="load", text="5")
    states = page.run()
    assert states["load"] == "done"
    assert states["add"] == "failed"
    assert "ValueError: no sum today" in page.nodes()["add"]["traceback"]
    last = page.seen["status"]["runs"][-1]
    assert (last["failed"], last["reason"]) == ("add", "ValueError: no sum today")

    @cb.function
    def add(numbers: list[int]) -> int:  # noqa: F811 - registered again, as in a notebook
        return sum(numbers)

    told = page.do("run", begin="mean")
    assert told["kind"] == "refused"
    assert "no result of add" in told["reason"]
    # The other branch may have been cut off by the failure.
    assert page.run(begin="add" if page.states().get("longest") == "done" else "")["mean"] == "done"


def test_a_run_can_be_stopped(page: Page) -> None:
    @cb.function
    def add(numbers: list[int]) -> int:
        time.sleep(60)
        return 0

    page.do("arguments", node="load", text="5")
    page.do("run", times=5)
    page.until(lambda: page.states()["add"] == "running")
    page.do("stop")
    page.until(lambda: page.seen["status"]["state"] == "cancelled")
    assert page.seen["status"]["left"] == 0
    assert page.states()["mean"] == "cancelled"


def test_what_cannot_run_is_refused_with_the_reason(page: Page) -> None:
    page.do("arguments", node="load", text="undefined_name")
    assert "NameError: name 'undefined_name'" in page.do("run")["reason"]
    page.do("arguments", node="load", text="3")
    assert "no run yet" in page.do("run", begin="add")["reason"]
    page.do("delete", edges=[["longest", "mean"]])
    assert "2 sinks" in page.do("run")["reason"]
    assert page.do("run", times="many")["kind"] == "refused"
    assert page.do("fly")["reason"] == "there is no operation 'fly'"


def test_a_dag_that_was_deleted_is_defined_again_by_a_run(page: Page) -> None:
    cb.delete_dag("average")
    page.do("arguments", node="load", text="3")
    assert "average" not in cb.dags()
    assert set(page.run().values()) == {"done"}
    assert "average" in cb.dags()


def test_python_redraws_and_what_cells_call_is_measured(page: Page) -> None:
    spec = cb.dag("average", functions=["load", "add"], edges=[("load", "add")])._spec
    page.until(lambda: [node["id"] for node in page.seen["graph"]["nodes"]] == ["load", "add"])
    assert page.dag._spec == spec
    page.dag._heard = page.editor.hear
    for _ in range(3):
        page.dag(3).get(timeout=PATIENCE)
    page.until(lambda: page.seen["status"]["counted"] == 3)
    page.until(lambda: page.settled >= 1)
    page.do("undo")
    assert len(page.seen["graph"]["nodes"]) == 4


def test_a_copy_is_a_function_of_its_own_that_follows_its_original(page: Page) -> None:
    page.do("duplicate", nodes=["add"])
    page.do("connect", source="load", target="add_2")
    page.do("connect", source="add_2", target="mean")
    page.do("arguments", node="load", text="5")
    assert "add_2" in cb.functions()
    assert page.run()["add_2"] == "done"
    assert ">20.0<" in page.do("details", node="mean")["value"]

    @cb.function
    def add(numbers: list[int]) -> int:
        return 1

    page.until(lambda: {"add", "add_2"} <= page.stale())
    page.run()
    assert ">1<" in page.do("details", node="add_2")["value"]


def test_a_call_of_a_cell_is_measured_by_its_own_functions_whatever_is_drawn(page: Page) -> None:
    page.dag._heard = page.editor.hear
    page.do("delete", nodes=["mean", "load"])  # no DAG: cells call what was defined before
    page.dag(3).get(timeout=PATIENCE)
    page.until(lambda: page.seen["status"]["counted"] == 1)
    assert {(source, target) for source, target, _ in page.seen["status"]["edges"]} == set(EDGES)


def test_a_cell_that_is_run_again_redraws_what_was_left_half_done(page: Page) -> None:
    page.do("delete", edges=[["longest", "mean"]])
    cb.dag("average", functions=["load", "add", "longest", "mean"], edges=EDGES)
    page.editor.catch_up()
    assert page.seen["graph"]["obstacle"] == ""
    page.do("undo")
    assert "2 sinks" in page.seen["graph"]["obstacle"]


def test_counting_takes_a_share_of_the_time_and_no_more(page: Page, monkeypatch: pytest.MonkeyPatch) -> None:
    book, summed = page.editor.runs.book, []
    figures = book.figures

    def counting() -> Figures:
        if book._figures is None:
            summed.append(len(book))
        return figures()

    monkeypatch.setattr(book, "figures", counting)
    monkeypatch.setattr("cloudburst_nb.widgets.drawing.ticking.SHARE", 1e-12)  # as if it took long
    monkeypatch.setattr(page.editor.runs._counting, "_pause_s_max", 1e6)
    page.do("arguments", node="load", text="5")
    page.run(times=10)
    page.until(lambda: page.seen["status"]["counted"] == 10)  # the last run does not wait for its turn
    page.do("move", places={"load": [1, 1]})
    assert summed == [1, 10], "after the first run, and after the last"
    page.dag._heard = page.editor.hear
    page.dag(3).get(timeout=PATIENCE)
    assert page.editor._beat(), "it is still to be counted"
    assert len(summed) == 2
    cb.function(lambda n: list(range(n)), name="load")
    page.until(lambda: "load" in page.stale())
    assert "load" not in page.seen["status"]["latency"], "not of the call that waited, either"


def test_what_a_cell_has_defined_is_not_defined_again_for_the_order_of_its_arrows(page: Page) -> None:
    """That would happen at a registration, and might come after the cell's next definition."""
    spec = cb.dag("average", functions=["load", "add", "longest", "mean"], edges=EDGES[::-1])._spec
    page.editor.catch_up()
    cb.function(lambda: None, name="another")
    page.editor.catch_up()
    assert cb.get_dag("average")._spec == spec


def test_the_runtime_is_not_asked_for_the_signatures_that_this_notebook_gave_it(
    client: Client, page: Page
) -> None:
    for number in range(50):
        cb.function(lambda x, y=1: x, name=f"offered{number}")
    # as another client would: the notebook has the old one
    client.register_packed(pack(lambda z: z, "offered0"))
    asked, ask = set(), client._shell.ask

    def noted(make: Any, **more: Any) -> Any:
        if threading.current_thread() is threading.main_thread():
            asked.add(getattr(make(0), "name", ""))
        return ask(make, **more)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(client._shell, "ask", noted)
        known = Page(client, DagSpec("offering", [])).editor.known
    assert (known["offered0"].signature, known["offered1"].signature) == ("(z)", "(x, y=1)")
    assert {name for name in asked if name.startswith("offered")} == {"offered0"}


def test_a_function_that_is_not_drawn_changes_the_palette_alone(page: Page) -> None:
    rev = page.editor.rev
    cb.function(lambda: 1, name="aside")
    page.editor.catch_up()
    assert "aside" in [each["name"] for each in page.seen["palette"]]
    assert page.editor.rev == rev


def test_what_a_run_comes_upon_first_is_shown_all_the_same(client: Client, page: Page) -> None:
    page.do("arguments", node="load", text="3")
    with page.editor._lock:  # the ticker comes too late
        version = cb.function(lambda numbers: 0, name="add").version
        page.do("run")
    page.editor.catch_up()
    assert page.seen["graph"]["nodes"][1]["words"] == f"v{version}"


def pause(page: Page, monkeypatch: pytest.MonkeyPatch) -> None:
    """As if a look at the functions had taken long."""
    monkeypatch.setattr("cloudburst_nb.widgets.drawing.ticking.SHARE", 1e-12)
    monkeypatch.setattr(page.editor, "_looking", Chore(1e6))
    cb.function(lambda: 1, name="timely")
    page.until(lambda: page.editor._looking._until > time.monotonic() + 1e5)


def test_registrations_wait_while_the_editor_pauses_and_are_shown_then(
    page: Page, monkeypatch: pytest.MonkeyPatch
) -> None:
    pause(page, monkeypatch)
    cb.function(lambda: 1, name="belated")
    assert page.editor._beat()
    assert "belated" not in page.editor.known
    page.editor._looking._until = 0.0
    page.until(lambda: "belated" in [each["name"] for each in page.seen["palette"]])


@pytest.fixture
def twice(client: Client) -> Page:
    """A function, and its copy behind it."""
    page = Page(client, cb.dag("twice", cb.function(lambda x: x + 1, name="more"))._spec)
    page.do("duplicate", nodes=["more"])
    page.do("connect", source="more", target=list(page.editor.sketch.nodes)[1])
    return page


def test_a_copy_follows_its_function_before_the_next_line_of_the_cell(twice: Page) -> None:
    with twice.editor._lock:  # the ticker comes too late
        cb.function(lambda x: x + 10, name="more")
        assert twice.dag(0).get(timeout=PATIENCE) == 20


def test_a_copy_follows_its_function_if_the_dag_is_defined_in_the_same_beat(twice: Page) -> None:
    with twice.editor._lock:
        cb.function(lambda x: x + 10, name="more")
        first, copy = twice.dag.functions
        again = cb.dag("twice", functions=[first, copy], edges=[(copy, first)])
        twice.editor.catch_up()
        assert again(0).get(timeout=PATIENCE) == 20


def test_a_copy_that_waits_for_a_new_runtime_does_not_replace_a_newer_one(twice: Page) -> None:
    state = cb.runtimes.state
    with twice.editor._lock:
        state.known["more"] = cb.CloudFunction(pack(lambda x: x + 10, name="more"))
        state.pending = [state.known[name] for name in twice.dag.functions]
        state.pending[1]._home = None
        assert twice.dag(0).get(timeout=PATIENCE) == 20


def test_a_new_version_of_what_is_drawn_is_shown_amid_a_pause(
    twice: Page, monkeypatch: pytest.MonkeyPatch
) -> None:
    pause(twice, monkeypatch)
    version = cb.function(lambda x: x + 10, name="more").version
    twice.editor._beat()
    assert twice.editor.known["more"].version == version


def test_calls_of_a_new_version_count_though_they_end_before_the_editor_has_heard_of_it(twice: Page) -> None:
    def call() -> None:
        (future := twice.dag(0)).get(timeout=PATIENCE)
        twice.editor.hear(future)

    with twice.editor._lock:  # the ticker comes too late
        call()
        cb.function(lambda x: x + 10, name="more")
        call()
        twice.editor.catch_up()
        assert ["more" in run.nodes for run in twice.editor.runs.book._runs] == [False, True]


def test_a_copy_that_a_cell_has_done_away_with_leaves_its_name_to_others(twice: Page) -> None:
    with twice.editor._lock:
        cb.dag("twice", functions=["more"], edges=[])
        own = cb.function(lambda x: "own", name=twice.dag.functions[1])
        cb.function(lambda x: x + 10, name="more")
        assert own(0).get(timeout=PATIENCE) == "own"


def test_a_copy_follows_the_options_of_its_function(twice: Page) -> None:
    known = cb.runtimes.state.known
    for retries in (3, 0):
        cb.function(abs, name="more", retries=retries)
        assert known[twice.dag.functions[1]]._packed.spec.retries == retries


def test_copies_go_by_a_definition_that_was_found(twice: Page) -> None:
    with twice.editor._lock:
        twice.do("duplicate", nodes=["more"])
        _, second, third = twice.editor.sketch.nodes
        ends = {"source": second, "target": third}
        twice.editor.find(apply(twice.editor.sketch, "connect", ends, twice.editor.known).spec)
        cb.function(lambda x: x + 10, name="more")
        assert cb.runtimes.state.known[third](0).get(timeout=PATIENCE) == 10


def test_a_copy_that_a_cell_defines_anew_is_a_copy_no_more(twice: Page) -> None:
    name = twice.dag.functions[1]
    cb.function(lambda x: 100 * x, name=name)
    twice.editor.catch_up()
    assert not twice.editor.sketch.nodes[name].copy_of
    for step in ("undo", "redo"):
        twice.do(step)
        assert ".copy(" not in twice.seen["graph"]["code"]
    cb.function(lambda x: x + 2, name="more")
    assert twice.dag(0).get(timeout=PATIENCE) == 200


def test_the_code_of_a_copy_makes_a_copy(twice: Page) -> None:
    cb.function(lambda x: x + 2, name="more", retries=3)
    exec(twice.seen["graph"]["code"], {"cb": cb})
    assert cb.runtimes.state.known[twice.dag.functions[1]]._packed.spec.retries == 3
    twice.editor.catch_up()
    cb.function(lambda x: x + 10, name="more")
    assert twice.dag(0).get(timeout=PATIENCE) == 20


def test_what_is_kept_with_other_arguments_stays_stale(page: Page) -> None:
    page.do("arguments", node="load", text="5")
    page.run()
    page.do("arguments", node="load", text="6")
    page.run(begin="mean")
    assert page.stale() == {"load", "add", "longest", "mean"}
    page.run()
    assert page.stale() == set()


def test_results_of_a_runtime_that_has_ended_are_stale_whatever_the_versions(page: Page) -> None:
    page.do("arguments", node="load", text="5")
    page.run()
    with cb.connect(page.editor._client().address) as same:
        page.editor.palette.refresh(same)
        assert not views.stale_in(page.editor.sketch, page.editor.known, page.editor.runs.last)
    elsewhere = {name: each._replace(runtime="another") for name, each in page.editor.known.items()}
    assert "load" in views.stale_in(page.editor.sketch, elsewhere, page.editor.runs.last)
