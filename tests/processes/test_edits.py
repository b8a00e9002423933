"""An edit of a module beside the notebook reaches the executors, however they have come by the module."""

from __future__ import annotations

import sys
import textwrap
from collections.abc import Callable
from pathlib import Path

import pytest

from cloudburst_runtime.executor.edits import Edits
from cloudburst_runtime.executor.whereabouts import Whereabouts
from cloudburst_runtime.messages import Context
from tests.processes.watching import Script

pytestmark = pytest.mark.usefixtures("alone")

Told = Callable[[str], list[str]]

PRELUDE = """
import importlib, itertools, os, pathlib, sys
import cloudburst_nb as cb

os.chdir({folder!r})
moments = itertools.count(10**18, 10**6)  # all in one second, which is all that cached bytecode knows

def write(name, text):
    path = pathlib.Path(name + ".py")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    os.utime(path, ns=(next(moments),) * 2)
    importlib.invalidate_caches()

def run(function, *args):
    return cb.function(function, name="function")(*args).get(60)

cb.up(executors=(1, 1))
"""


@pytest.fixture
def told(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Told:
    """The words that a program prints, which runs in a folder of its own."""
    monkeypatch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)

    def words(text: str) -> list[str]:
        with Script(f"{PRELUDE.format(folder=str(tmp_path))}\n{textwrap.dedent(text)}\ncb.down()") as script:
            said = script.end().split()
            assert not script.errors
            return said

    return words


@pytest.mark.parametrize(
    ("edited", "statement"),
    [
        ("low", "import low"),
        ("low", "import high as low"),
        ("folder/low", "from folder import low"),
        ("folder/low", "import folder.high as low"),
        ("package/folder/low", "from package.folder import low"),
    ],
)
def test_what_a_function_imports_itself_is_as_the_file_says(told: Told, edited: str, statement: str) -> None:
    assert told(
        f"""
        write("high", "from low import N")
        write("folder/high", "from .low import N")
        write("package/__init__", "")
        def read():
            {statement}
            return low.N
        for number in "123":
            write({edited!r}, "N = " + number)
            print(run(read))
        """
    ) == ["1", "2", "3"]


def test_an_edit_has_no_module_parsed_that_does_not_name_what_is_outdated(told: Told) -> None:
    assert told(
        """
        for name, text in ("low", "N = 1"), ("high", "from low import N"), ("apart", "import os"):
            write(name, text)
        def watch():
            import apart, ast, high
            parse, ast.parsed = ast.parse, []
            ast.parse = lambda text, *more: ast.parsed.append(text) or parse(text, *more)
        def parsed():
            import ast
            return b"from low import N" in ast.parsed, b"import os" in ast.parsed
        run(watch)
        write("low", "N = 22")
        print(*run(parsed))
        """
    ) == ["True", "False"]


def test_it_keeps_its_state_until_an_edit_and_others_beyond_that(told: Told) -> None:
    assert told(
        """
        for name in "own", "other", "site-packages/library":
            write(name, "calls = []")
        sys.path.append(os.path.abspath("site-packages"))
        def count():
            import library, other, own
            return "/".join(each.calls.append(0) or str(len(each.calls)) for each in (own, other, library))
        print(run(count), run(count))
        for name in "own", "site-packages/library":
            write(name, "calls = list()")
        print(run(count))
        """
    ) == ["1/1/1", "2/2/2", "1/3/3"]


@pytest.mark.parametrize("result", ["lambda: helpers.N", "Reader()"])
def test_a_result_has_the_module_that_came_and_not_one_that_was_imported(told: Told, result: str) -> None:
    assert told(
        f"""
        write("helpers", "N = 1")
        import helpers
        helpers.N = 2
        class Reader:
            def __call__(self): return helpers.N
        run(lambda: __import__("helpers").N)
        make = cb.function(lambda: {result}, name="make")
        print(run(lambda read: read(), make()))
        """
    ) == ["2"]


def test_a_module_is_not_executed_there_only_to_return_something_of_it(told: Told) -> None:
    assert (
        told(
            """
        write("helpers", "import abc\\nclass Plain: ...\\nclass Abstract(abc.ABC): ...\\ndef f(): ...")
        import helpers
        for value in helpers.Plain(), helpers.Abstract(), helpers.f:
            print(type(run(lambda: value)) is type(value) and run(lambda: "helpers" not in sys.modules))
        """
        )
        == ["True"] * 3
    )


def test_an_object_of_a_module_that_only_functions_import_comes_back_as_it_was(told: Told) -> None:
    assert told(
        """
        write("theirs", "class Made: ...")
        check = cb.function(lambda made: type(made) is __import__("theirs").Made, name="check")
        print(check(run(lambda: __import__("theirs").Made())).get(60))
        """
    ) == ["True"]


def test_a_folder_needs_no_init_file(told: Told) -> None:
    assert told(
        """
        write("folder/helpers", "N = 1")
        import folder.helpers
        print(run(lambda: folder.helpers.N))
        write("folder/helpers", "N = 2")
        print(run(lambda: folder.helpers.N), run(lambda f: f(), lambda: folder.helpers.N))
        print(run(lambda whole: whole.helpers.N, folder))
        """
    ) == ["1", "2", "2", "2"]


def test_a_folder_within_such_a_folder_knows_where_it_is(told: Told) -> None:
    assert told(
        """
        write("outer/inner/helpers", "")
        import outer.inner.helpers
        print(run(lambda: os.path.relpath(*outer.inner.__path__)))
        """
    ) == ["outer/inner"]


def test_a_broken_edit_can_be_mended_and_a_module_outlives_its_file(told: Told) -> None:
    assert told(
        """
        def read():
            try:
                import helpers
            except SyntaxError:
                return "broken"
            return helpers.N
        for text in "N = 1", "N = (", "N = 3":
            write("helpers", text)
            print(run(read))
        os.remove("helpers.py")
        print(run(read))
        """
    ) == ["1", "broken", "3", "3"]


def test_the_notebook_reads_a_result_by_the_module_that_has_made_it(told: Told) -> None:
    assert told(
        """
        def make():
            import theirs
            return theirs.Made()
        for number in "1", "22":
            write("theirs", "class Made: N = " + number)
            print(run(make).N)
        """
    ) == ["1", "22"]


def test_an_edit_does_not_execute_another_module_that_is_imported_lazily(told: Told) -> None:
    assert told(
        """
        import importlib.util
        write("lazy", "raise RuntimeError")
        def put_off():
            spec = importlib.util.find_spec("lazy")
            sys.modules["lazy"] = module = importlib.util.module_from_spec(spec)
            importlib.util.LazyLoader(spec.loader).exec_module(module)
        run(put_off)
        for number in "12":
            write("helpers", "N = " + number)
            print(run(lambda: __import__("helpers").N))
        """
    ) == ["1", "2"]


def test_a_folder_of_the_import_path_is_found_that_was_not_there_at_first(told: Told) -> None:
    assert told("""
        sys.path.append(os.path.abspath("libs"))
        def version():
            try:
                import late
            except ImportError:
                return None
            return late.VERSION
        print(run(version))
        write("libs/late", "VERSION = 1")
        print(run(version))
    """) == ["None", "1"]


def test_local_follows_a_reloaded_module_as_calls_do(told: Told) -> None:
    assert told("""
        text = "import cloudburst_nb as cb\\n@cb.function\\ndef answer(): return {}"
        write("low", text.format(1))
        import low
        from low import answer
        print(answer().get(60), answer.local())
        write("low", text.format(22))
        importlib.reload(low)
        print(answer().get(60), answer.local())
    """) == ["1", "1", "22", "22"]


@pytest.mark.parametrize("name", ["utils", "package/utils", "folder/utils"])
def test_notebooks_in_two_folders_each_have_their_own_module_of_a_name(told, name):
    program = f"""
        def count():
            module = importlib.import_module({name.replace("/", ".")!r})
            module.calls += 1
            return module.WHOSE + str(module.calls)

        home, counts = os.getcwd(), []
        for whose in "ab":
            write(f"{{home}}/{{whose}}/package/__init__", "")
            write(f"{{home}}/{{whose}}/{name}", f"WHOSE, calls = {{whose!r}}, 0")
            os.chdir(f"{{home}}/{{whose}}")
            counts.append(cb.function(count, name=whose))
        print(*[each().get(60) for each in counts * 2])
        write(f"{{home}}/a/{name}", "WHOSE, calls = 'edited', 0")
        os.chdir(f"{{home}}/a")
        print(run(count), counts[1]().get(60))
        """
    assert told(program) == ["a1", "b1", "a2", "b2", "edited1", "b3"]


def test_a_module_from_a_folder_that_a_function_has_chosen_stays(told):
    program = """
        def choose():
            sys.path.insert(0, os.path.abspath("repo"))
            return importlib.import_module("utils").WHOSE

        write("repo/utils", "WHOSE = 'repo'")
        write("utils", "WHOSE = 'notebook'")
        print(run(choose))
        sys.path.append("/nowhere")
        print(run(lambda: importlib.import_module("utils").WHOSE))
        """
    assert told(program) == ["repo", "repo"]


def test_an_edit_reaches_a_module_whose_turn_it_is_not(told):
    program = """
        def read(whose):
            os.chdir(f"{home}/{whose}")
            return run(lambda: importlib.import_module("utils").VALUE)

        home = os.getcwd()
        sys.path.append(home)
        run(abs, 1)
        for whose in "ab":
            write(f"{whose}/utils", "from common import VALUE")
        for value in (1, 22):
            write(f"{home}/common", f"VALUE = {value}")
            print(read("b" if value > 1 else "a"), read("a" if value > 1 else "b"))
        """
    assert told(program) == ["1", "1", "22", "22"]


def test_what_is_no_text_in_an_executors_path_is_passed_over_as_imports_do(monkeypatch, tmp_path):
    (tmp_path / "own_tools.py").touch()
    monkeypatch.setattr(sys, "path", [None, str(tmp_path)])
    edits = Edits()
    whereabouts = Whereabouts(edits.follow_path)
    edits.before_loading([f"{tmp_path}/"])
    edits.find_spec("own_tools")
    for path in (["/elsewhere"], []):
        whereabouts.enter(Context(sys_path=path))
    assert sys.path == [None, str(tmp_path)]
