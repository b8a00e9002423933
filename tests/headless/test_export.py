"""`cloudburst-nb export` and `serve`: the package gives what the notebook gives, without Jupyter."""

from __future__ import annotations

import json
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

import cloudburst_nb as cb
from cloudburst_nb import beside, export
from cloudburst_nb.cli import main
from cloudburst_nb.export.package import MANIFEST
from cloudburst_nb.headless.errors import UsageError
from tests.notebooks_at_hand import environment, load, save, start, texts

CELLS = (
    "%load_ext cloudburst_nb\nimport cloudburst_nb as cb\nimport math\nfactor = 3",
    "%%cloudburst\n"
    "def scale(x):\n    return factor * x\n\n\n"
    "def noted(cloudburst, x):\n    cloudburst.put('last', x)\n    return math.sqrt(x)\n\n\n"
    "class Adder:\n    def __init__(self, start):\n        self.start = start\n\n"
    "    def run(self, x, y):\n        return self.start + x + y\n",
    "add = Adder.bind(100)\nnegate = cb.function(lambda x: -x, name='negate')\nfactor = 5",
    "pipe = cb.dag('pipe', scale >> [noted, negate] >> add)",
    "print(pipe(12).get(), cb.get('last'))",
    "%cloudburst down",
)


@pytest.fixture(scope="module")
def package(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("exported")
    assert main(["export", str(save(folder / "made.ipynb", *CELLS)), "-o", str(folder / "made")]) == 0
    return folder / "made"


@pytest.fixture
def elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A working directory that has nothing to do with the package."""
    monkeypatch.chdir(tmp_path)
    yield tmp_path
    for name in [name for name in sys.modules if name.partition(".")[0] in ("made", "made-1_2")]:
        del sys.modules[name]


def test_the_package_gives_what_the_notebook_gives(package: Path, elsewhere: Path) -> None:
    notebook = save(elsewhere / "made.ipynb", *CELLS)
    process = start(notebook, "-o", elsewhere / "out.ipynb")
    assert process.communicate(timeout=60)
    said = texts(load(elsewhere / "out.ipynb").cells[4]).strip()
    with cb.up(executors=2) as client:
        names = export.register(client, export.load(package))
        assert sorted(names) == ["Adder", "negate", "noted", "pipe", "scale"]
        pipe = client.get_dag("pipe")
        assert f"{pipe(12).get(30)} {client.get('last')}" == said == "70.0 36"


def test_its_files_are_not_looked_at_again_for_each_function(
    package: Path, elsewhere: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A thousand functions took a million looks."""
    looks, found = [], beside.beside_modules
    monkeypatch.setattr(beside, "beside_modules", lambda: looks.append(1) or found())
    with cb.up() as client:
        export.register(client, export.load(package))
    assert len(looks) == 1


def test_it_is_plain_python_too(package: Path) -> None:
    code = "import made; print(made.scale(4), made.Adder(1).run(2, 3), made.negate(2), made.__all__)"
    command = [sys.executable, "-c", code]
    ran = subprocess.run(
        command, cwd=package.parent, env=environment(), capture_output=True, text=True, timeout=60
    )
    assert ran.stdout == "12 6 -2 ['Adder', 'negate', 'noted', 'scale']\n", ran.stderr


def test_the_manifest_tells_what_is_there(package: Path) -> None:
    manifest = json.loads((package / "manifest.json").read_text())
    assert manifest["origin"] == "made.ipynb"
    assert manifest["functions"]["scale"]["signature"] == "(x)"
    assert manifest["functions"]["negate"]["pickled"]
    assert [node["function"] for node in manifest["dags"]["pipe"]["nodes"]] == [
        "scale",
        "noted",
        "negate",
        "Adder",
    ]


def program(*arguments: str | Path) -> list[str]:
    return [sys.executable, "-m", "cloudburst_nb.cli", *map(str, arguments)]


def test_it_is_served_and_called_from_the_command_line(package: Path, elsewhere: Path) -> None:
    surroundings = environment(XDG_RUNTIME_DIR=str(elsewhere))
    serving = subprocess.Popen(
        program("serve", package, "--executors", "2"), stdout=subprocess.PIPE, text=True, env=surroundings
    )
    try:
        assert serving.stdout is not None
        assert serving.stdout.readline().startswith("unix:")
        assert serving.stdout.readline() == "serving Adder, negate, noted, scale, pipe\n"
        for arguments, status, out in (
            (("pipe", "12"), 0, "70.0\n"),
            (("scale", "x=4"), 0, "12\n"),
            (("noted", "-4"), 1, ""),
        ):
            ran = subprocess.run(
                program("call", *arguments), env=surroundings, capture_output=True, text=True, timeout=60
            )
            assert (ran.returncode, ran.stdout) == (status, out), ran.stderr
        assert ran.stderr.startswith("cloudburst-nb: noted: ValueError: ")
        serving.send_signal(signal.SIGTERM)
        assert serving.wait(30) == 0
    finally:
        serving.kill()
        serving.communicate()


def test_it_is_exported_again_over_itself_and_over_nothing_else(tmp_path: Path) -> None:
    notebook = save(tmp_path / "n.ipynb", *CELLS[:2])
    assert main(["export", str(notebook), "-o", str(tmp_path / "made")]) == 0
    (tmp_path / "made" / "functions" / "old.py").write_text("left over")
    assert main(["export", str(notebook), "-o", str(tmp_path / "made")]) == 0
    assert not (tmp_path / "made" / "functions" / "old.py").exists()
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine" / "file").touch()
    assert main(["export", str(notebook), "-o", str(tmp_path / "mine")]) == 2
    assert [path.name for path in (tmp_path / "mine").iterdir()] == ["file"]


def test_a_notebook_that_goes_on_printing_is_exported_all_the_same(tmp_path: Path) -> None:
    chatter = (
        "import threading, time\n"
        "def chat():\n    while True:\n        print('tick', flush=True)\n        time.sleep(0.001)\n"
        "threading.Thread(target=chat, daemon=True).start()"
    )
    notebook = save(tmp_path / "n.ipynb", *CELLS[:2], chatter)
    assert main(["export", str(notebook), "-o", str(tmp_path / "made")]) == 0


def test_a_function_whose_name_is_no_identifier_is_found_by_its_name(tmp_path: Path) -> None:
    functions = (
        "import cloudburst_nb as cb\n"
        "def step(x):\n    return x + 1\n"
        "cb.function(step, name='my-step')\n"
        "cb.function(lambda x: -x, name='_my_step')\n"
        "cb.function(lambda x: 2 * x, name='lambda')\n"
        'cb.function(step, name=\'three \\"\\"\\"\')'
    )
    notebook = save(tmp_path / "n\udcfc.ipynb", functions)  # a name in another encoding
    assert main(["export", str(notebook), "-o", str(tmp_path / "odd")]) == 0
    code = (
        "import odd as o; print(getattr(o, 'my-step')(1), getattr(o, 'lambda')(3), o._my_step(1), o.__all__)"
    )
    ran = subprocess.run(
        [sys.executable, "-c", code], cwd=tmp_path, env=environment(), capture_output=True, text=True
    )
    assert ran.stdout.startswith("2 6 -1 ['_my_step']\n"), ran.stderr
    assert "getattr(package, 'my-step')" in (tmp_path / "odd" / "__init__.py").read_text()


def test_it_says_which_modules_beside_the_notebook_a_function_will_lack(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "helper.py").touch()
    (tmp_path / "tools").mkdir()
    (tmp_path / "tools" / "saw.py").touch()
    function = (
        "import cloudburst_nb as cb\n@cb.function\ndef f():\n    import helper, json, psutil, tools.saw"
    )
    assert main(["export", str(save(tmp_path / "n.ipynb", function)), "-o", str(tmp_path / "made")]) == 0
    assert re.findall(r"f imports (\w+) as it runs", "".join(capsys.readouterr())) == ["helper", "tools"]


def test_the_manifest_lists_what_only_pickled_data_needs(tmp_path: Path) -> None:
    functions = (
        "import cloudburst_nb as cb, numpy, networkx, msgspec\n"
        "def made(graph):\n"
        "    def inner(x):\n"
        "        import psutil\n"
        "        return msgspec.json.encode(len(graph) + x)\n"
        "    return inner\n"
        "count = cb.function(made(networkx.Graph()), name='count')\n"
        "weights = numpy.ones(3)\n"
        "scale = cb.function(lambda x: weights * x, name='scale')"
    )
    notebook = save(tmp_path / "n.ipynb", functions)
    assert main(["export", str(notebook), "-o", str(tmp_path / "made")]) == 0
    packages = json.loads((tmp_path / "made" / "manifest.json").read_text())["packages"]
    assert {"cloudpickle", "msgspec", "networkx", "numpy", "psutil"} <= packages.keys()
    assert not {"matplotlib", "ipython", "nbformat"} & packages.keys()


@pytest.mark.parametrize(
    ("cells", "status", "told"),
    [
        (("1 / 0",), 1, "ZeroDivisionError"),
        (("x = 1",), 1, "registers no function"),
        (
            (
                "import cloudburst_nb as cb\nclass Db:\n    rows = None\n@cb.function\ndef f(): return Db()",
                "Db.rows = (row for row in ())",
            ),
            1,
            "a class that f uses was changed after",
        ),
    ],
)
def test_what_cannot_be_exported_leaves_nothing(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], cells: tuple[str, ...], status: int, told: str
) -> None:
    notebook = save(tmp_path / "n.ipynb", *cells)
    assert main(["export", str(notebook), "-o", str(tmp_path / "made")]) == status
    assert told in capsys.readouterr().err
    assert [path.name for path in tmp_path.iterdir()] == ["n.ipynb"]


@pytest.mark.parametrize(
    ("name", "text", "told"),
    [
        ("none", None, "no exported package"),
        ("torn", "{", "cannot be read"),
        ("newer", '{"format": 99}', "format 99, and this version reads 1"),
    ],
)
def test_what_is_no_package_is_refused_in_one_line(
    tmp_path: Path, name: str, text: str | None, told: str
) -> None:
    (tmp_path / name).mkdir()
    if text is not None:
        (tmp_path / name / "manifest.json").write_text(text)
    with pytest.raises(UsageError, match=told):
        export.load(tmp_path / name)


@pytest.mark.parametrize(
    ("target", "told"),
    [
        ("my-package", "'my-package' is no name"),
        ("json", "'json' is the name of a module that it would hide"),
        ("numpy", "'numpy' is the name of a module that it would hide"),
        ("/proc/made", "/proc/made: not written: "),
    ],
)
def test_a_place_for_no_package_is_refused_before_the_notebook_runs(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], target: str, told: str
) -> None:
    notebook = save(tmp_path / "n.ipynb", "x = 1")
    assert main(["export", str(notebook), "-o", str(tmp_path / target)]) == 2
    assert told in capsys.readouterr().err


def test_a_class_of_the_notebook_is_one_class_in_the_package(tmp_path: Path, elsewhere: Path) -> None:
    classes = (
        "import cloudburst_nb as cb\nfrom dataclasses import dataclass\nfrom enum import Enum\n"
        "class Colour(Enum):\n    RED = 1\n"
        "@dataclass(frozen=True)\nclass Point:\n    x: int\n"
        "@dataclass\nclass Line:\n    length: int\n"
        "Hue, ORIGIN = Colour, Point(0)"
    )
    functions = (
        "@cb.function\ndef paint(): return Colour.RED\n"
        "@cb.function\ndef is_red(colour): return colour is Hue.RED\n"
        "@cb.function\ndef line(): return Line(1)\n"
        "@cb.function\ndef point(): return [Point(0), Line(1)]\n"
        "@cb.function\ndef is_origin(pair): return pair[0] == ORIGIN\n"
        "cb.dag('red', paint >> is_red); cb.dag('origin', point >> is_origin)"
    )
    assert main(["export", str(save(tmp_path / "n.ipynb", classes, functions)), "-o", "made"]) == 0
    code = "from made import *; print(is_red(paint()), is_origin(point()), line() == point()[1])"
    ran = subprocess.run([sys.executable, "-c", code], env=environment(), capture_output=True, text=True)
    assert ran.stdout == "True True True\n", ran.stderr
    package = export.load("made")
    written = [name for name, entry in package.manifest["functions"].items() if not entry["pickled"]]
    assert written == ["is_origin", "is_red", "paint"]
    with cb.up(executors=2) as client:
        export.register(client, package)
        assert cb.gather([client.get_dag(name)() for name in ("red", "origin")], timeout=30) == [True, True]


def test_serve_outlasts_its_terminal_under_nohup_and_ends_with_its_runtime(
    package: Path, elsewhere: Path
) -> None:
    surroundings = environment(XDG_RUNTIME_DIR=str(elsewhere))
    with subprocess.Popen(
        ["nohup", *program("serve", package)],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        env=surroundings,
    ) as serving:
        try:
            assert serving.stdout is not None
            address, _ = serving.stdout.readline().strip(), serving.stdout.readline()
            serving.send_signal(signal.SIGHUP)
            subprocess.run(program("down", address), env=surroundings, check=True, timeout=60)
            assert "has ended" in serving.communicate(timeout=60)[1]
            assert serving.returncode == 1
        finally:
            serving.kill()


def test_a_function_that_is_served_replaces_a_dag_of_its_name(package: Path, elsewhere: Path) -> None:
    with cb.up(executors=1) as client:
        cb.dag("negate", cb.function(abs))
        export.register(client, export.load(package))
        assert client.dags() == ["pipe"]


def test_serve_names_what_a_state_dir_has_besides_the_package(package: Path, elsewhere: Path) -> None:
    def said(state_dir: str) -> str:
        with subprocess.Popen(
            program("serve", package, "--executors", "1", "--state-dir", state_dir),
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            env=environment(XDG_RUNTIME_DIR=str(elsewhere)),
        ) as serving:
            try:
                assert serving.stdout is not None
                _, served = serving.stdout.readline(), serving.stdout.readline()
                assert served == "serving Adder, negate, noted, scale, pipe\n"
            finally:
                serving.terminate()
            return serving.communicate(timeout=60)[1]

    assert "not in the package" not in said("new")
    with cb.up(executors=1, state_dir="state"):
        cb.dag("former", cb.function(abs, name="gone"))
    assert re.search("not in the package, but kept in the state directory.*former.*gone", said("state"))


def test_a_package_is_served_from_a_folder_of_any_name(package: Path, elsewhere: Path) -> None:
    shutil.copytree(package, elsewhere / "made-1.2")
    with cb.up(executors=1) as client:
        export.register(client, export.load(elsewhere / "made-1.2" / "functions" / ".."))
        assert client.get_dag("pipe")(12).get(30) == 70


@pytest.mark.parametrize("lacking", ["attribute", "options", "dags"])
def test_a_damaged_manifest_is_said_in_a_line(package: Path, elsewhere: Path, lacking: str) -> None:
    manifest = shutil.copytree(package, elsewhere / "made") / MANIFEST
    manifest.write_text(manifest.read_text().replace(f'"{lacking}"', '"other"'))
    with pytest.raises(UsageError, match=f"{lacking}.*export the notebook again"):
        export.load(elsewhere / "made")
