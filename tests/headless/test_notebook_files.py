"""Reading the notebook of a headless run, and writing it."""

from __future__ import annotations

import json
import os
import threading
from pathlib import Path

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_notebook, new_output

from cloudburst_nb.headless import document
from cloudburst_nb.headless.errors import UsageError
from tests.notebooks_at_hand import load, parts, save, texts


@pytest.mark.parametrize(
    ("content", "told"),
    [
        (None, "no such file"),
        ("", "the file is empty"),
        ("print(1)", "it is not JSON"),
        ("[1]", "it holds a list"),
        ("{}", "it has no nbformat and cells"),
        ('{"nbformat": 4}', "it has no nbformat and cells"),
        ('{"nbformat": 9, "cells": []}', "nbformat 9 is newer"),
        (
            '{"nbformat": 4, "nbformat_minor": 5, "metadata": {}, "cells": [{"id": "a"}]}',
            "not a valid notebook",
        ),
        ('{"nbformat": 4, "nbformat_minor": 5, "metadata": {}, "cells": [3]}', "not a valid notebook"),
        ("[" * 100_000, "nested too deeply"),
        (b"\xff\xfe\x00", "not UTF-8"),
    ],
)
def test_what_is_no_notebook_is_refused_with_its_name_and_reason(
    tmp_path: Path, content: str | bytes | None, told: str
) -> None:
    path = tmp_path / "input.ipynb"
    if content is not None:
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
    with pytest.raises(UsageError, match=told) as caught:
        document.read(path)
    assert str(path) in str(caught.value)
    assert "\n" not in str(caught.value)


def test_a_folder_is_no_notebook(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="a directory"):
        document.read(tmp_path)


def test_nbformat_3_is_converted_and_said(tmp_path: Path) -> None:
    cell = {"cell_type": "code", "input": "1 + 1", "outputs": [], "language": "python", "metadata": {}}
    old = {"nbformat": 3, "nbformat_minor": 0, "metadata": {"name": ""}, "worksheets": [{"cells": [cell]}]}
    path = tmp_path / "old.ipynb"
    path.write_text(json.dumps(old), encoding="utf-8")
    notebook, notes = document.read(path)
    assert notebook.nbformat == 4
    assert notebook.cells[0].source == "1 + 1"
    assert notes == [f"{path}: converted from nbformat 3 to 4"]


def test_cells_without_ids_get_the_same_ones_each_time(tmp_path: Path) -> None:
    cell = {
        "cell_type": "code",
        "source": ["a\n", "b"],
        "outputs": [],
        "execution_count": None,
        "metadata": {},
    }
    old = {"nbformat": 4, "nbformat_minor": 2, "metadata": {}, "cells": [cell, cell]}
    path = tmp_path / "old.ipynb"
    path.write_text("\ufeff" + json.dumps(old), encoding="utf-8")
    first, second = document.read(path)[0], document.read(path)[0]
    assert [cell.id for cell in first.cells] == ["cell-0", "cell-1"] == [cell.id for cell in second.cells]
    assert first.cells[0].source == "a\nb"


def test_the_output_never_replaces_the_input_unasked(tmp_path: Path) -> None:
    path = save(tmp_path / "nb.ipynb", "1")
    (tmp_path / "link.ipynb").symlink_to(path)
    for out in (str(path), str(tmp_path / "link.ipynb")):
        with pytest.raises(UsageError, match="--inplace"):
            document.output_path(path, out, inplace=False)
    assert document.output_path(path, None, inplace=True) == path
    assert document.output_path(path, None, inplace=False) == tmp_path / "nb.out.ipynb"


def test_an_output_that_cannot_be_written_is_refused_before_the_run(tmp_path: Path) -> None:
    path = save(tmp_path / "nb.ipynb", "1")
    (tmp_path / "file").touch()
    for out, told in ((tmp_path / "file" / "x.ipynb", "cannot be written"), (tmp_path, "a directory")):
        with pytest.raises(UsageError, match=told):
            document.output_path(path, str(out), inplace=False)


def test_a_failed_write_leaves_the_old_output_and_no_parts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(*_: object) -> None:
        raise OSError(28, "No space left on device")

    target = tmp_path / "out.ipynb"
    target.write_text("old", encoding="utf-8")
    monkeypatch.setattr(os, "replace", full)
    with pytest.raises(UsageError, match="No space left"):
        document.write_text("new", target)
    assert target.read_text(encoding="utf-8") == "old"
    assert parts(tmp_path) == []


def test_text_that_is_not_unicode_is_written_escaped(tmp_path: Path) -> None:
    notebook = new_notebook(cells=[new_code_cell("p", outputs=[new_output("stream", text="\udcff")])])
    document.write(notebook, tmp_path / "out.ipynb")
    assert texts(load(tmp_path / "out.ipynb").cells[0]) == "\udcff"


def test_a_pipe_is_written_into_and_stays_a_pipe(tmp_path: Path) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    got: list[str] = []
    reader = threading.Thread(target=lambda: got.append(pipe.read_text(encoding="utf-8")))
    reader.start()
    document.check_writable(pipe)
    document.write_text("hello", pipe)
    reader.join(5)
    assert got == ["hello"]
    assert pipe.is_fifo()


def test_a_pipe_is_found_behind_the_links_of_the_system() -> None:
    """As for ``-o /dev/stdout``, which leads to ``/proc/self/fd/1``, and from there to no path."""
    reading, writing = os.pipe()
    document.check_writable(Path(f"/dev/fd/{writing}"))
    document.write_text("hello", Path(f"/dev/fd/{writing}"))
    assert os.read(reading, 100) == b"hello"
    os.close(reading)
    os.close(writing)


def test_a_widget_view_goes_and_its_plain_form_stays() -> None:
    view = new_output("display_data", {document.WIDGET_VIEW: {"model_id": "1"}, "text/plain": "Slider"})
    only = new_output("display_data", {document.WIDGET_VIEW: {"model_id": "1"}})
    printed = new_output("stream", text="x")
    notebook = new_notebook(cells=[new_code_cell("s", outputs=[view, only, printed])])
    document.drop_widget_views(notebook)
    assert [texts(cell) for cell in notebook.cells] == ["Slider\nx"]
    assert document.WIDGET_VIEW not in nbformat.writes(notebook)
