"""The parameters of a headless run."""

from __future__ import annotations

from pathlib import Path

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from cloudburst_nb.headless import parameters
from cloudburst_nb.headless.errors import UsageError
from tests.notebooks_at_hand import tagged


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("3", 3),
        ("-1e-3", -1e-3),
        ("inf", float("inf")),
        ("{1: [-inf]}", {1: [-float("inf")]}),
        ("true", True),
        ("False", False),
        ("null", None),
        ("None", None),
        ("[1, 'a', null]", [1, "a", None]),
        ('{"a": true}', {"a": True}),
        ("{'a': [true]}", {"a": [True]}),
        (" 5", 5),
        ("(1, 2)", (1, 2)),
        ("'5'", "5"),
        ("adam", "adam"),
        ("0123", "0123"),
        ("1is", "1is"),
        ("...", "..."),
        ("", ""),
        ("[1,", "[1,"),
        ("(" * 500, "(" * 500),
    ],
)
def test_a_value_is_a_literal_or_else_a_string(text: str, value: object) -> None:
    assert parameters.parse_value(text) == value
    assert type(parameters.parse_value(text)) is type(value)


@pytest.mark.parametrize(
    "value",
    [1, 2.5, float("inf"), -float("inf"), "a'\n\"b\\", None, True, [1, [float("inf")]], {"a": {1: (2,)}}],
)
def test_the_injected_source_evaluates_to_the_value(value: object) -> None:
    assert eval(parameters.source_of(value)) == value


def test_nan_is_injected_too() -> None:
    value = eval(parameters.source_of(float("nan")))
    assert value != value


def test_parameters_come_behind_their_defaults_and_replace_those_of_an_earlier_run() -> None:
    notebook = new_notebook(
        cells=[new_markdown_cell("#"), tagged("%time\na = 1\nb: int = 2", "parameters"), "x"][:2]
    )
    assert parameters.inject(notebook, {"a": 5}) == []
    assert parameters.inject(notebook, {"b": 7}) == []
    assert [cell.source for cell in notebook.cells[2:]] == ["# Parameters\nb = 7"]
    nbformat.validate(notebook)


def test_an_unknown_parameter_is_refused_with_the_names_that_there_are() -> None:
    notebook = new_notebook(cells=[tagged("epochs = 1\nrate, seed = 1, 2\nd = {}\nd[0] = 1", "parameters")])
    with pytest.raises(UsageError, match=r"'epoch' \(did you mean 'epochs'\?\).*: epochs, rate, seed, d$"):
        parameters.inject(notebook, {"epoch": 2})


def test_without_a_tagged_cell_parameters_go_to_the_top_and_it_is_said() -> None:
    notebook = new_notebook(cells=[new_code_cell("print(a)")])
    (note,) = parameters.inject(notebook, {"a": 1})
    assert "no cell is tagged 'parameters'" in note
    assert notebook.cells[0].source == "# Parameters\na = 1"


def test_parameters_of_a_notebook_in_another_language_are_refused() -> None:
    notebook = new_notebook(metadata={"kernelspec": {"name": "ir", "display_name": "R", "language": "R"}})
    with pytest.raises(UsageError, match="this notebook is in R"):
        parameters.inject(notebook, {"a": 1})


@pytest.mark.parametrize("name", ["1a", "a-b", "for", ""])
def test_a_name_that_is_no_identifier_is_refused(name: str) -> None:
    with pytest.raises(UsageError, match="must be a Python identifier"):
        parameters.parse_pairs([(name, "1")])


def test_a_power_of_ten_in_yaml_is_a_number(tmp_path: Path) -> None:
    (path := tmp_path / "given.yaml").write_text("rates: [1e-3, -2.5E4, '1e3', 1e, e3]")
    assert parameters.read_yaml(path) == {"rates": [0.001, -25_000.0, "1e3", "1e", "e3"]}
