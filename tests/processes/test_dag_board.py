"""DAGs on display: an editor stays that of its name, whatever handles and runtimes come and go."""

from __future__ import annotations

import json
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest

import cloudburst_nb as cb
from cloudburst_nb import runtimes
from cloudburst_nb.cells import Cells
from cloudburst_nb.pipeline import Dag
from cloudburst_nb.widgets.drawing.board import Shown, shown
from tests.processes.watching import PATIENCE


@pytest.fixture(autouse=True)
def running(alone: None, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runtimes.state, "watchers", [])
    cb.up(executors=1)
    cb.function(lambda x: x + 1, name="more")
    cb.function(lambda x: -x, name="negate")


def chain(*names: str) -> Dag:
    return cb.dag("pipe", functions=list(names), edges=list(pairwise(names)))


def do(board: Shown, op: str, **given: Any) -> None:
    board.editor.receive({"op": op, **given})


def seen(board: Shown) -> dict[str, str]:
    """The nodes that a page has, with their signatures."""
    board.editor.catch_up()
    return {node["id"]: node["signature"] for node in json.loads(board.widget.graph)["nodes"]}


def test_an_editor_follows_the_cells_of_the_next_runtime() -> None:
    board = shown(chain("more", "negate"))
    cb.down()
    do(board, "delete", nodes=["negate"])
    do(board, "undo")
    assert list(board.editor.sketch.nodes) == ["more", "negate"]
    assert not board.editor.history.can(1), "what is refused is not done"
    cb.function(lambda y: -y, name="negate")
    cb.up(executors=1)
    again = chain("negate")
    assert seen(board) == {"negate": "(y)"}, "though it is v1 as before"
    do(board, "move", places={"negate": [1, 1]})
    assert again(1).get(timeout=PATIENCE) == -1
    assert shown(again) is board


def test_the_cell_of_a_builder_can_be_run_again() -> None:
    board = shown(cb.builder("draft"))
    do(board, "add", function="more")
    again = cb.builder("draft")
    assert shown(again) is board
    assert again(1).get(timeout=PATIENCE) == 2
    first, second = shown(cb.builder()), shown(cb.builder())
    assert first is not second, "a name is not free that an empty board has"


def test_a_run_is_the_first_use_of_the_next_runtime() -> None:
    board = shown(chain("more", "negate"))
    do(board, "arguments", node="more", text="1")
    cb.down()
    cb.up(executors=1)
    do(board, "run")
    assert board.editor.runs.last is not None
    assert board.editor.runs.last.future.get(timeout=PATIENCE) == -2


def test_a_handle_whose_dag_was_replaced_shows_what_its_calls_run() -> None:
    old = chain("more", "negate")
    chain("negate")
    assert list(seen(shown(old))) == ["negate"]
    do(shown(old), "undo")
    assert cb.get_dag("pipe").functions == old.functions == ["negate"]
    cb.delete_dag((gone := cb.dag("gone", functions=["more"], edges=[])).name)
    assert list(seen(shown(gone))) == ["more"]


def test_an_interrupt_of_a_cell_leaves_an_editor_its_run() -> None:
    board, cell = shown(chain("negate", "more")), Cells()
    do(board, "arguments", node="negate", text="__import__('cloudburst_nb').ref('go')")
    cell.begin()
    do(board, "run")
    cell.end(None)
    cb.put("go", -1)
    assert board.editor.runs.last is not None
    assert board.editor.runs.last.future.get(timeout=PATIENCE) == 2


def test_an_editor_of_an_earlier_runtime_shows_what_the_next_has_under_its_name(tmp_path: Path) -> None:
    cb.down()
    cb.up(executors=1, state_dir=tmp_path)
    chain("negate")
    cb.down()
    cb.up(executors=1)
    board = shown(chain("more", "negate"))
    cb.down()
    runtimes.state.dags.clear()  # as of another notebook's
    cb.up(executors=1, state_dir=tmp_path)
    assert shown(cb.get_dag("pipe")) is board
    assert list(seen(board)) == ["negate"]


def test_a_run_replaces_no_dag_that_the_next_runtime_has_under_its_name(tmp_path: Path) -> None:
    cb.down()
    cb.up(executors=1, state_dir=tmp_path)
    chain("more")
    cb.down()
    cb.up(executors=1)
    board = shown(chain("more", "negate"))
    do(board, "arguments", node="more", text="1")
    cb.down()
    client = cb.up(executors=1, state_dir=tmp_path)
    do(board, "run")
    assert client.call("pipe", (1,), kind="dag").get(timeout=PATIENCE) == 2
    assert (list(seen(board)), board.editor.runs.last) == (["more"], None)
    do(board, "undo")
    do(board, "run")
    assert board.editor.runs.last is not None
    assert board.editor.runs.last.future.get(timeout=PATIENCE) == -2


def test_to_show_a_dag_again_leaves_a_half_done_drawing() -> None:
    cb.function(lambda x: x, name="loose")
    board = shown(dag := chain("more", "negate"))
    do(board, "add", function="loose")
    assert list(seen(shown(dag))) == ["more", "negate", "loose"]
