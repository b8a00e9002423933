"""To draw and to edit a DAG takes as much for each function, however many it has."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from cloudburst_nb.display.picture import drawing
from cloudburst_nb.widgets.drawing import placing
from cloudburst_nb.widgets.drawing.checking import Known, marks
from cloudburst_nb.widgets.drawing.editing import refusals
from cloudburst_nb.widgets.drawing.sketch import Node, Sketch
from cloudburst_nb.widgets.drawing.wording import code_of
from tests.test_growth import bytecodes

FEW, MANY = 120, 360
SHAPES: dict[str, Callable[[int, int], range]] = {
    "chain": lambda at, last: range(at)[-1:],
    "comb": lambda at, last: range(at) if at == last else range(at)[-1:],
    "loose": lambda at, last: range(0),
}
"""What feeds a function."""
ACTIONS: dict[str, Callable[[Sketch], object]] = {
    "layout": lambda sketch: placing.arranged(sketch, {}),
    "marks": lambda sketch: marks(sketch, dict.fromkeys(sketch.nodes, Known(1, "(*x)"))),
    "code": lambda sketch: code_of(sketch, sketch.nodes),
    "refusals": lambda sketch: refusals(sketch, sketch.sinks[0]),
}


def shaped(shape: str, count: int, prefix: str = "f") -> Sketch:
    names = [f"{prefix}{at}" for at in range(count)]
    inputs = {
        name: tuple(names[each] for each in SHAPES[shape](at, count - 1)) for at, name in enumerate(names)
    }
    made = Sketch(shape, dict.fromkeys(names, Node()), inputs)
    assert len(made.graph) == count
    return made


@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.parametrize("action", ACTIONS)
def test_it_grows_as_the_dag_does(action: str, shape: str) -> None:
    few, many, act = shaped(shape, FEW), shaped(shape, MANY), ACTIONS[action]
    assert bytecodes(lambda: act(many)) / MANY <= 1.1 * bytecodes(lambda: act(few)) / FEW


def test_a_picture_of_what_was_laid_out_takes_little_whatever_its_words_are() -> None:
    sketch = shaped("comb", 20, "g")
    first = bytecodes(lambda: placing.arranged(sketch, {}))
    assert bytecodes(lambda: drawing(sketch.graph, {"g1": "v2"})) < first / 4


@pytest.mark.parametrize(
    ("target", "way"),
    [("f4", "f4 f5 f6 f7 f8 f9 f4"), ("f3", "f3 f4 f5 … f7 f8 f9 f3"), ("f0", "f0 f1 f2 … f7 f8 f9 f0")],
)
def test_of_a_long_cycle_both_ends_are_told(target: str, way: str) -> None:
    assert refusals(shaped("chain", 10), "f9")[target] == f"a cycle: {' → '.join(way.split())}"
