"""Headless runs as a user sees them, through the real program: exit statuses, what is shown and written."""

from __future__ import annotations

import io
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import nbformat
import psutil
import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook, new_output

from cloudburst_nb.headless import private
from cloudburst_nb.headless.errors import UsageError
from cloudburst_nb.headless.kernel import BEGINNING, surroundings
from cloudburst_nb.headless.run import Request, prepare, run
from tests.notebooks_at_hand import Program, environment, load, parts, save, start, tagged, texts

# -- a run's folders -----------------------------------------------------------------------------------


def test_the_folder_of_a_run_that_is_gone_is_removed_by_the_next(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    kept, owner = private.make()
    gone, lock = private.make()
    lock.close()
    strange = tmp_path / f"{private.PREFIX}strange"
    strange.mkdir()
    made, third = private.make()
    assert (kept.exists(), gone.exists(), made.exists(), strange.exists()) == (True, False, True, True)
    assert kept.stat().st_mode & 0o077 == 0
    for folder, held in ((kept, owner), (made, third)):
        private.remove(folder, held)
    assert list(tmp_path.iterdir()) == [strange]


def test_a_temporary_folder_with_a_long_path_is_not_used(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    long = tmp_path / ("x" * 90)
    long.mkdir()
    monkeypatch.setattr("tempfile.tempdir", str(long))
    folder, owner = private.make()
    assert len(str(folder)) < private.SOCKET_PATH_MAX
    private.remove(folder, owner)


def test_a_kernel_gets_folders_of_its_own_where_home_cannot_be_written(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", "/dev/null")
    monkeypatch.delenv("IPYTHONDIR", raising=False)
    monkeypatch.setenv("MPLCONFIGDIR", str(tmp_path))
    made = surroundings(tmp_path)
    assert Path(made["IPYTHONDIR"]).is_relative_to(tmp_path)
    assert made["MPLCONFIGDIR"] == str(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    assert "IPYTHONDIR" not in surroundings(tmp_path)


# -- whole runs ----------------------------------------------------------------------------------------


@pytest.mark.notebook
def test_a_run_writes_the_notebook_with_its_outputs(tmp_path: Path, program: Program) -> None:
    path = save(
        tmp_path / "nb.ipynb",
        new_markdown_cell("# Title"),
        new_code_cell("print('old')", outputs=[new_output("stream", text="stale")], execution_count=9),
        tagged("1 / 0", "skip-execution"),
        tagged("n = 1", "parameters"),
        "import os, sys\nprint(sys.executable)\nprint(os.getcwd())\nn * 2",
        tagged("1 / 0", "raises-exception"),
    )
    before = path.read_bytes()
    (tmp_path / "elsewhere").mkdir()
    done = program(
        path, "-o", tmp_path / "new" / "out.ipynb", "--results", "-p", "n", "-21", cwd=tmp_path / "elsewhere"
    )
    assert (done.returncode, path.read_bytes()) == (0, before), done.stderr
    cells = load(tmp_path / "new" / "out.ipynb").cells
    assert texts(cells[1]) == "old\n"
    assert cells[2].outputs == []
    assert texts(cells[5]).splitlines() == [sys.executable, str(tmp_path), "-42"]
    assert "    -42\n" in done.stdout
    assert done.stdout.endswith(f"executed notebook: {tmp_path / 'new' / 'out.ipynb'}\n")
    assert [line.split()[0] for line in done.stderr.splitlines()] == [
        "[1/5]",
        "[2/5]",
        "[3/5]",
        "[4/5]",
        "[5/5]",
    ]
    assert parts(tmp_path / "new") == []


@pytest.mark.notebook
def test_a_failing_cell_is_shown_and_the_notebook_written(tmp_path: Path, program: Program) -> None:
    stale = new_code_cell("print('never')", outputs=[new_output("stream", text="stale")])
    path = save(tmp_path / "nb.ipynb", "def f(y):\n    return 1 / y", "a = 1\nf(0)", stale)
    done = program(path)
    assert done.returncode == 1
    assert "cloudburst-nb: cell 2 of 3: ZeroDivisionError: division by zero\n" in done.stderr
    assert "  -->  2  f(0)" in done.stderr
    assert "return 1 / y" in done.stderr
    assert "\x1b" not in done.stderr
    assert done.stdout == ""
    cells = load(tmp_path / "nb.out.ipynb").cells
    assert [output.output_type for output in cells[1].outputs] == ["error"]
    assert cells[2].outputs == []


@pytest.mark.notebook
def test_a_failure_without_a_traceback_is_told_in_its_line(tmp_path: Path, program: Program) -> None:
    done = program(save(tmp_path / "nb.ipynb", "%nosuchmagic"))
    assert done.returncode == 1
    assert "cell 1 of 1: UsageError: Line magic function `%nosuchmagic` not found." in done.stderr
    assert done.stderr.count("not found") == 1


@pytest.mark.notebook
@pytest.mark.parametrize(
    ("source", "told"),
    [
        ("import os\nprint('before', flush=True)\nos.kill(os.getpid(), 9)", "was ended by SIGKILL"),
        ("import os\nos._exit(3)", "ended with exit status 3"),
    ],
)
def test_a_kernel_that_dies_is_reported_and_does_not_hang(
    tmp_path: Path, program: Program, source: str, told: str
) -> None:
    path = save(tmp_path / "nb.ipynb", "x = 1", source, "never")
    begin = time.monotonic()
    done = program(path)
    assert time.monotonic() - begin < 10
    assert done.returncode == 1
    assert "cell 2 of 3: the kernel died: its process" in done.stderr
    assert told in done.stderr
    assert load(tmp_path / "nb.out.ipynb").cells[0].execution_count == 1


@pytest.mark.notebook
def test_a_cell_over_its_time_fails_where_it_stood(tmp_path: Path, program: Program) -> None:
    done = program(save(tmp_path / "nb.ipynb", "import time\ntime.sleep(30)"), "--timeout", "0.5")
    assert done.returncode == 3
    assert "cell 1 of 1: the cell ran longer than 0.5 s" in done.stderr
    assert "  -->  2  time.sleep(30)" in done.stderr
    assert "KeyboardInterrupt" in done.stderr


@pytest.mark.notebook
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_ends_everything_soon_and_the_notebook_is_written(
    tmp_path: Path, number: signal.Signals
) -> None:
    begun = tmp_path / "pids"
    source = (
        "import os, subprocess, time\n"
        "pids = [subprocess.Popen(['sleep', '60'], start_new_session=new).pid for new in (True, False)]\n"
        f"open({str(begun)!r} + '.new', 'w').write(repr([os.getpid(), *pids]))\n"
        f"os.rename({str(begun)!r} + '.new', {str(begun)!r})\n"
        "print('so far', flush=True)\ntime.sleep(60)"
    )
    process = start(save(tmp_path / "nb.ipynb", "done = 1\ndone", source))
    try:
        deadline = time.monotonic() + 30
        while not begun.exists():
            assert time.monotonic() < deadline
            assert process.poll() is None
            time.sleep(0.05)
        time.sleep(0.5)
        begin = time.monotonic()
        process.send_signal(number)
        _, err = process.communicate(timeout=10)
        assert time.monotonic() - begin < 3
    finally:
        process.kill()
        process.wait()
    assert process.returncode == 130
    assert "cell 2 of 2: interrupted" in err
    assert not [pid for pid in json.loads(begun.read_text()) if _runs(pid)]
    cells = load(tmp_path / "nb.out.ipynb").cells
    assert texts(cells[0]) == "1\n"
    assert texts(cells[1]).startswith("so far\n")


def _runs(pid: int) -> bool:
    try:
        return psutil.Process(pid).status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


@pytest.mark.notebook
def test_it_works_without_home_stdin_display_and_kernelspecs(tmp_path: Path) -> None:
    path = save(
        tmp_path / "nb.ipynb", "import IPython, sys\nprint(IPython.paths.get_ipython_dir())\nsys.stdin.read()"
    )
    changes = {"HOME": "/dev/null", "JUPYTER_PATH": "/nowhere", "DISPLAY": ""}
    command = ["sh", "-c", 'exec "$0" -m cloudburst_nb.cli run "$1" <&-', sys.executable, str(path)]
    done = subprocess.run(
        command, env=environment(**changes), capture_output=True, text=True, timeout=60, check=False
    )
    assert done.returncode == 0, done.stderr
    (cell,) = load(tmp_path / "nb.out.ipynb").cells
    assert "cbnb-" in texts(cell)
    assert not [output for output in cell.outputs if output.get("name") == "stderr"]


@pytest.mark.notebook
def test_what_an_output_widget_takes_up_does_not_end_the_run(tmp_path: Path, program: Program) -> None:
    """`interact` shows in one whatever its function prints."""
    cell = "import ipywidgets\n@ipywidgets.interact(x=(0, 10))\ndef f(x=3): print(x * x)"
    done = program(save(tmp_path / "nb.ipynb", cell, "print('after it')"))
    assert done.returncode == 0, done.stderr
    interacting, after = load(tmp_path / "nb.out.ipynb").cells
    assert "IntSlider" in texts(interacting)
    assert "after it" in texts(after)


@pytest.mark.notebook
def test_a_page_holds_everything_itself(tmp_path: Path, program: Program) -> None:
    pytest.importorskip("nbconvert")
    done = program(save(tmp_path / "nb.ipynb", "print('on the page')"), "--html")
    assert done.returncode == 0, done.stderr
    page = (tmp_path / "nb.out.html").read_text(encoding="utf-8")
    assert "on the page" in page
    assert 'src="http' not in page


@pytest.mark.notebook
def test_a_page_that_cannot_be_made_costs_no_other_run(tmp_path: Path, program: Program) -> None:
    """A cell of text that was copied into another notebook left its picture behind."""
    pytest.importorskip("nbconvert")
    lost = new_notebook(cells=[new_markdown_cell("![](attachment:gone.png)"), new_code_cell("1 / 0")])
    nbformat.write(lost, tmp_path / "lost.ipynb")
    (tmp_path / "pic.svg").write_text("<svg/>")
    whole = new_notebook(cells=[new_markdown_cell("![](pic.svg)"), new_code_cell("print('done')")])
    nbformat.write(whole, tmp_path / "whole.ipynb")
    done = program(tmp_path / "lost.ipynb", tmp_path / "whole.ipynb", "--html", "-o", f"{tmp_path / 'out'}/")
    assert done.returncode == 1
    assert "lost.html: no page was made: missing attachment: gone.png\n" in done.stderr
    assert "cell 1 of 1: ZeroDivisionError" in done.stderr
    assert "done" in texts(load(tmp_path / "out" / "whole.ipynb").cells[1])
    page = (tmp_path / "out" / "whole.html").read_text(encoding="utf-8")
    assert 'src="data:image/svg+xml;base64,' in page, "pictures beside the notebook are in its page"


def test_a_notebook_of_a_python_that_is_not_here_is_for_this_one(tmp_path: Path) -> None:
    """Conda names kernels so. Another language, or a kernel that was asked for, has no such stand-in."""
    spec = {"name": "conda-env-ml-py", "display_name": "Python [conda env:ml]", "language": "python"}
    notebook = save(tmp_path / "nb.ipynb", "1", kernelspec=spec)
    job = prepare(Request(notebook, record=tmp_path / "nb.record"))
    assert job.request.kernel == "python3"
    assert job.notes == [
        f"the kernel 'conda-env-ml-py' is not installed here: {notebook} runs in this Python"
    ]
    assert job.notebook.metadata.kernelspec == spec
    assert prepare(Request(notebook, kernel="nosuch")).request.kernel == "nosuch"
    julia = save(tmp_path / "julia.ipynb", "1", kernelspec={**spec, "language": "julia"})
    assert prepare(Request(julia)).request.kernel is None


@pytest.mark.notebook
def test_a_notebook_that_cannot_be_written_costs_no_other_run(tmp_path: Path, program: Program) -> None:
    blocked = save(tmp_path / "blocked.ipynb", "import os; os.mkdir('out/blocked.ipynb')")
    done = program(blocked, save(tmp_path / "other.ipynb", "print('done')"), "-o", f"{tmp_path / 'out'}/")
    assert (done.returncode, "blocked.ipynb: cannot be written: Is a directory" in done.stderr) == (2, True)
    assert "done" in texts(load(tmp_path / "out" / "other.ipynb").cells[0])


def test_a_page_without_nbconvert_is_refused_with_the_way_out(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("importlib.util.find_spec", lambda name: None)
    with pytest.raises(UsageError, match="pip install nbconvert"):
        run([Request(save(tmp_path / "nb.ipynb", "1"), html=True)])
    assert not (tmp_path / "nb.out.ipynb").exists()


def test_a_notebook_may_go_to_the_standard_output(tmp_path: Path, program: Program) -> None:
    done = program(save(tmp_path / "nb.ipynb", "print(6 * 7)"), "-o", "-", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert texts(nbformat.reads(done.stdout, 4).cells[0]) == "42\n"
    assert [path.name for path in tmp_path.iterdir()] == ["nb.ipynb"]


@pytest.mark.notebook
def test_bad_requests_are_one_line_and_status_2(tmp_path: Path, program: Program) -> None:
    path = save(tmp_path / "nb.ipynb", tagged("a = 1", "parameters"))
    other = save(tmp_path / "other.ipynb", "1", kernelspec={"name": "nosuch", "display_name": "?"})
    for arguments, told in (
        ([tmp_path / "none.ipynb"], "no such file"),
        ([path, "-p", "b", "1"], "the notebook has: a"),
        ([path, "-o", path], "--inplace"),
        ([other], "no kernel 'nosuch' is installed; there is cloudburst"),
    ):
        done = program(*arguments)
        assert done.returncode == 2
        assert done.stderr.startswith("cloudburst-nb: ")
        assert told in done.stderr
        assert done.stderr.count("\n") == 1


@pytest.mark.parametrize("module", ["rfc3987_syntax", "isoduration"])
def test_no_grammars_are_compiled_to_read_a_notebook(tmp_path: Path, program: Program, module: str) -> None:
    """jsonschema imports what compiles them where JupyterLab is installed: more than a second, each time."""
    (tmp_path / f"{module}.py").write_text("raise SystemExit('a second is lost')")
    path = save(tmp_path / "nb.ipynb", "1")
    roots = os.pathsep.join([str(tmp_path), environment()["PYTHONPATH"]])
    done = program(path, "--kernel", "nosuch", env=environment(PYTHONPATH=roots))
    assert "no kernel 'nosuch' is installed" in done.stderr, done.stderr


@pytest.mark.processes
def test_a_kernel_is_begun_without_a_debugger_and_finds_all_else_as_ever(tmp_path: Path) -> None:
    (tmp_path / "random.py").write_text("raise SystemExit('this is not what ipykernel means')")
    (tmp_path / "probe.py").write_text(
        "import gc, json, sys\n"
        "began = [name in sys.modules for name in ('ipykernel.kernelapp', 'debugpy')]\n"
        "import debugpy, ipykernel.debugger as debugger\n"
        "found = [sys.path[0], __name__, gc.isenabled(), *began, debugger._is_debugpy_available]\n"
        "print(json.dumps([sys.argv, *found]))"
    )
    command = [sys.executable, "-m", BEGINNING, "probe", "-f", "k.json"]
    done = subprocess.run(command, cwd=tmp_path, env=environment(), capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    argv, *found = json.loads(done.stdout)
    assert argv == [str(tmp_path / "probe.py"), "-f", "k.json"]
    assert found == [str(tmp_path), "__main__", True, True, False, False]


@pytest.mark.notebook
def test_a_run_from_within_a_running_loop(tmp_path: Path) -> None:
    """As in a notebook, where this thread already runs a loop."""
    import asyncio

    async def caller() -> int:
        return run([Request(save(tmp_path / "nb.ipynb", "1 + 1"))], 1, False, io.StringIO(), io.StringIO())

    assert asyncio.run(caller()) == 0
    assert texts(load(tmp_path / "nb.out.ipynb").cells[0]) == "2\n"


def test_who_listens_no_more_does_not_keep_the_notebook_from_being_written(tmp_path: Path) -> None:
    process = start(save(tmp_path / "nb.ipynb", "1 + 1", "'the end'"))
    for pipe in (process.stdout, process.stderr):
        assert pipe is not None
        pipe.close()
    process.wait(timeout=60)
    assert "the end" in texts(load(tmp_path / "nb.out.ipynb").cells[-1])


@pytest.mark.notebook
def test_a_run_under_nohup_outlasts_its_terminal(tmp_path: Path) -> None:
    hang_up = "import os, signal, time\nos.kill(os.getppid(), signal.SIGHUP)\ntime.sleep(0.5)"
    process = start(
        save(tmp_path / "nb.ipynb", hang_up, "1"),
        preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_IGN),
    )
    try:
        _, err = process.communicate(timeout=60)
    finally:
        process.kill()
    assert process.returncode == 0, err
