"""A runtime starts and works wherever its owner does: in containers, services and odd interpreters."""

import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import RuntimeUnavailable
from cloudburst_runtime.config import Config
from cloudburst_runtime.executor.whereabouts import Whereabouts
from cloudburst_runtime.launch import local
from cloudburst_runtime.messages import Context
from tests.processes.watching import PATIENCE, directory_of

SCRIPT = """
import os, sys
sys.path += {path!a}
{before}
import cloudburst_nb as cb, early

def f(x):
    import late
    return early.ONE + late.TWO + x

cb.up({options})
{after}
assert cb.function(f)(3).get({patience}) == 6
"""
MANY_FILES = """
import resource
resource.setrlimit(resource.RLIMIT_NOFILE, (2_048, 2_048))
files = [os.open(os.devnull, os.O_RDONLY) for _ in range(1_100)]
"""


def works(folder: Path, *flags, before="", options="", after="", cwd=None, **environment):
    """Run a script that has two modules beside it."""
    folder.mkdir(exist_ok=True)
    (folder / "early.py").write_text("ONE = 1")
    (folder / "late.py").write_text("TWO = 2")
    path = [str(folder), *map(os.path.abspath, sys.path)]
    text = SCRIPT.format(path=path, before=before, options=options, after=after, patience=PATIENCE)
    (folder / "script.py").write_text(text)
    ran = subprocess.run(
        [sys.executable, *flags, folder / "script.py"],
        cwd=cwd or folder,
        env={**os.environ, **environment},
        capture_output=True,
        timeout=4 * PATIENCE,
    )
    assert ran.returncode == 0, ran.stderr.decode(errors="replace")[-2_000:]


@pytest.mark.parametrize(
    "how",
    [
        {"cwd": "/"},
        {"before": "import pathlib; sys.path += [pathlib.Path('/a'), type('Text', (str,), {})('/b')]"},
        {"before": MANY_FILES, "options": "state_dir='state'"},
        {"before": "os.closerange(0, 3)"},
        {"before": "os.environ['PYTHONVERBOSE'] = '1'", "options": "state_dir='state'"},
        {"TMPDIR": "relative", "XDG_RUNTIME_DIR": "too", "after": "os.chdir('/usr')"},
    ],
    ids=["root", "path objects", "many files", "no streams", "verbose", "relative TMPDIR"],
)
def test_it_works(how, tmp_path):
    works(tmp_path, **how)


def test_it_works_though_each_interpreter_prints_as_it_starts_and_imports(tmp_path):
    hook = "import sys; sys.addaudithook(lambda event, what: event == 'import' and print(what[0]))"
    (tmp_path / "sitecustomize.py").write_text(f"print('a banner'); {hook}")
    works(tmp_path, PYTHONPATH=str(tmp_path))


@pytest.mark.parametrize(
    ("name", "value", "why"),
    [
        ("executable", "/gone/python", "/gone/python: No such file"),
        ("path", ["x" * (4 << 20)], "is longer than"),
    ],
)
def test_an_interpreter_that_cannot_be_started_is_explained_and_leaves_nothing(
    name, value, why, alone, monkeypatch
):
    before = os.listdir(local.base_directory())
    with monkeypatch.context() as patch:
        patch.setattr(sys, name, [*sys.path, *value] if name == "path" else value)
        with pytest.raises(RuntimeUnavailable, match=why):
            local.start(Config())
    assert set(os.listdir(local.base_directory())) <= set(before)


def test_variables_that_its_owner_ignores_do_not_count(tmp_path):
    works(tmp_path, "-E", PYTHONHOME="/nowhere")


def test_modules_are_found_in_a_folder_whose_name_is_not_utf_8(tmp_path):
    works(tmp_path / "f\udcfcr")


def test_but_no_state_is_kept_there(tmp_path, alone):
    with pytest.raises(ValueError, match="its path is not UTF-8; a link to it will do"):
        cb.up(state_dir=tmp_path / "f\udcfcr")


def test_an_executor_may_stay_where_it_may_not_go(tmp_path, monkeypatch):
    """As after ``sudo -u`` in somebody's home."""

    def refuse(path):
        raise PermissionError(path)

    monkeypatch.setattr(os, "chdir", refuse)
    Whereabouts().enter(Context(os.getcwd()))
    with pytest.raises(PermissionError, match="is closed to this executor"):
        Whereabouts().enter(Context(str(tmp_path)))


def test_only_variables_that_differ_are_set_unless_user_code_has_changed_some(monkeypatch):
    for name in ("COMMON", "LATER"):
        monkeypatch.setenv(name, "before")
    first, second = Context(environ={"COMMON": "1"}), Context(environ={"COMMON": "1", "LATER": "2"})
    where = Whereabouts()
    where.enter(first)
    monkeypatch.setattr(os, "putenv", putenv := Mock(wraps=os.putenv))
    for context in (second, first, second):
        where.enter(context)
    assert [call.args for call in putenv.call_args_list] == [(b"LATER", b"2")] * 2
    os.environ["COMMON"] = "by user code"
    where.enter(first)
    assert (os.environ["COMMON"], "LATER" in os.environ) == ("1", False)


@pytest.mark.usefixtures("alone")
def test_a_runtime_whose_directory_was_removed_says_so_when_it_needs_an_executor():
    client = cb.up(executors=1)
    die = cb.function(lambda: os._exit(1), name="die", retries=1)
    assert cb.function(lambda: 1, name="one")().get(PATIENCE) == 1
    shutil.rmtree(directory_of(client))
    with pytest.raises(RuntimeUnavailable, match=r"has been removed.*cb\.down"):
        die().get(PATIENCE)
    cb.down()
    cb.up(executors=1)
    assert cb.function(lambda: 2, name="two")().get(PATIENCE) == 2


@pytest.mark.usefixtures("alone")
def test_executors_hear_signals_that_their_starter_has_blocked():
    before = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1, signal.SIGTERM])
    try:
        cb.up(executors=1)
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)
    blocked = cb.function(lambda: signal.pthread_sigmask(signal.SIG_BLOCK, []), name="blocked")
    assert blocked().get(PATIENCE) == set()


def test_it_works_though_a_preloaded_module_exits(tmp_path):
    (tmp_path / "needy.py").write_text("raise SystemExit('no GPU found')")
    works(tmp_path, options="preload=['needy']")


FILLING = """
value = os.urandom(30_000)
try:
    for key in range(40_000):
        cb.put(str(key), value)
except cb.errors.StorageError as error:
    assert {said!r} in str(error), error
else:
    raise AssertionError("all was taken")
assert cb.get("0") == cb.get(str(key - 1)) == value
"""


FEW_ADDRESSES = {
    "before": "import resource; resource.setrlimit(resource.RLIMIT_AS, (800 << 20, -1))",
    "OPENBLAS_NUM_THREADS": "1",  # each takes some, and there may be many cores
    "MALLOC_ARENA_MAX": "2",
}


@pytest.mark.parametrize("more", ["", "disk_limit=2 << 30"])
def test_a_store_with_few_addresses_refuses_puts_and_keeps_its_keys(more, tmp_path):
    works(tmp_path, options=f"executors=1, {more}", after=FILLING.format(said="ulimit -v"), **FEW_ADDRESSES)


def test_and_opens_again_what_it_has_kept(tmp_path):
    options = "executors=1, state_dir='state', durability='memory', store_memory=8 << 20"
    again = f"cb.down(); cb.up({options}); assert cb.get('0') == value; cb.delete('0')"
    works(tmp_path, options=options, after=FILLING.format(said="ulimit -v") + again, **FEW_ADDRESSES)


def test_so_does_one_that_cannot_import_what_it_spills_with(tmp_path):
    (tmp_path / "lmdb.py").write_text("raise ImportError('uninstalled')")
    works(tmp_path, options="store_memory=8 << 20", after=FILLING.format(said="uninstalled"))
