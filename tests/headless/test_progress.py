"""What a headless run shows of its cells."""

from __future__ import annotations

import io
from pathlib import Path

from nbformat.v4 import new_code_cell, new_notebook, new_output

from cloudburst_nb.headless import progress
from cloudburst_nb.headless.cells import Failure, failing_line
from tests.notebooks_at_hand import Program, save


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True


def test_off_a_terminal_each_cell_has_one_line() -> None:
    stream = io.StringIO()
    lines = progress.Lines(stream)
    for number, ok in ((1, True), (2, False)):
        lines.started(number, 10, "%%time\n\nx = 1\ny")
        lines.tick(0.5, {})
        lines.ended(1.25, ok, {})
    first, second = stream.getvalue().splitlines()
    assert first.split() == ["[", "1/10]", "%%time", "x", "=", "1", "1.2", "s"]
    assert second.endswith(" s  failed")
    assert "\r" not in stream.getvalue()


def test_on_a_terminal_the_line_counts_up_in_place() -> None:
    stream = Terminal()
    lines = progress.Lines(stream)
    lines.started(1, 1, "x" * 300)
    lines.tick(0.5, {})
    lines.ended(1.0, True, {"f": 3, "g" * 40: 12_000})
    assert stream.getvalue().count("\r") == 2
    assert stream.getvalue().count("\n") == 1
    assert all(len(shown) <= progress.WIDTH_MAX for shown in stream.getvalue().split("\r"))
    assert "g… 12,000" in stream.getvalue()


def test_the_calls_of_a_cell_are_told_with_it(program: Program, tmp_path: Path) -> None:
    notebook = save(
        tmp_path / "n.ipynb",
        "import cloudburst_nb as cb\nf = cb.function(lambda x: x, name='same')",
        "values = cb.gather(f.map(range(30)))",
        "f(1).get()",
        "x = 1",
    )
    first, second, third, fourth, *_ = program(notebook).stderr.splitlines()
    assert second.endswith(" s  same 30")
    assert third.endswith(" s  same 1")
    assert first.endswith(" s")
    assert fourth.endswith(" s")


def test_the_calls_of_a_notebook_are_told_whichever_runtime_they_were_made_in(
    program: Program, tmp_path: Path
) -> None:
    define = "import cloudburst_nb as cb\n@cb.function\ndef square(x):\n    return x * x"
    again = "cb.up(executors=1)\ncb.gather(square.map(range(2)))\ncb.down()"
    told = program(save(tmp_path / "nb.ipynb", define, again, again)).stderr
    assert [line.partition(" s  ")[2] for line in told.splitlines()[:3]] == ["", "square 2", "square 2"]


def test_colours_are_kept_for_terminals_only() -> None:
    failure = Failure("E: x", 1, 2, "a\nb", 2, "\x1b[31mred\x1b[0m")
    plain, coloured = io.StringIO(), Terminal()
    progress.Lines(plain).failure(failure)
    progress.Lines(coloured).failure(failure)
    assert "\x1b" not in plain.getvalue()
    assert "\x1b[31mred" in coloured.getvalue()
    assert plain.getvalue().startswith("cloudburst-nb: cell 1 of 2: E: x\n")
    assert "  -->  2  b" in plain.getvalue()


def test_a_long_cell_is_shown_around_its_failing_line() -> None:
    shown = progress.excerpt("\n".join(f"line{n}" for n in range(1, 101)), 50)
    assert shown[0].strip() == shown[-1].strip() == "…"
    assert [row.split()[-1] for row in shown[1:-1]] == [f"line{n}" for n in range(47, 54)]
    assert "  --> 50  line50" in shown


def test_the_failing_line_is_that_of_the_cell_itself() -> None:
    traceback = "\x1b[0mCell \x1b[0mIn[3], line 2\n... Cell In[1], line 7, in f(y)"
    assert failing_line(traceback, 3) == 2
    assert failing_line(traceback, 1) == 7
    assert failing_line(traceback, 2) is None


def test_results_are_the_text_outputs_and_figures_are_mentioned() -> None:
    figure = new_output("display_data", {"image/png": "aGk=", "text/plain": "<Figure size 640x480>"})
    long = new_output("stream", text="y\n" * 1000)
    notebook = new_notebook(
        cells=[
            new_code_cell("plot()", outputs=[figure]),
            new_code_cell("pass"),
            new_code_cell("p", outputs=[long]),
        ]
    )
    shown = list(progress.results(notebook))
    assert shown[:4] == ["[1] plot()", "    (a figure: see the notebook)", "", "[3] p"]
    assert "800 more lines" in shown[-2]
