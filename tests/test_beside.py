"""Modules that lie beside the notebook: which they are, and that an edit of them reaches the executors."""

from __future__ import annotations

import importlib
import os
import py_compile
import subprocess
import sys
import textwrap
import threading
import types
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import psutil
import pytest

from cloudburst_nb import beside
from cloudburst_nb.packaging import CapturedLargeValue, pack
from cloudburst_runtime import guards, values
from cloudburst_runtime.sources import Sources
from tests.packing import RUNTIME, cell, elsewhere, forget_modules, refused


@pytest.fixture(autouse=True)
def by_value_modules() -> Iterator[None]:
    """Leave the modules that travel by value as they were."""
    yield
    forget_modules()


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """The folder of a notebook, with modules beside it: ``project(helpers="text")`` writes them."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(str(tmp_path))
    loaded = list(sys.modules)

    def write(**modules: str) -> Path:
        for name, text in modules.items():
            (tmp_path / f"{name}.py").write_text(textwrap.dedent(text))
        return tmp_path

    yield write
    for name in [name for name in sys.modules if name not in loaded]:
        del sys.modules[name]


def test_a_module_beside_the_notebook_travels_by_value(project: Any, tmp_path_factory: Any) -> None:
    project(helpers="FACTOR = 3\ndef scale(x): return FACTOR * x\nclass Box:\n    pass\n")
    names = cell(
        "import helpers, json\nfrom helpers import scale\ndef f(x): return helpers.scale(x) + scale(x)"
    )
    packed = pack(names["f"])
    away = tmp_path_factory.mktemp("away")
    assert elsewhere(packed.spec.payload, "f(2)", away) == 12
    assert [module.__name__ for module in beside.beside_modules()] == ["helpers"]
    box = values.encode(names["helpers"].Box())
    assert elsewhere(box.data, "type(f).__name__", away) == "Box"


def test_a_large_one_is_reported_with_advice_that_fits_a_module(project: Any) -> None:
    project(helpers="TABLE = bytes(2_000_000)\ndef scale(x): return 2 * x\n")
    with pytest.warns(CapturedLargeValue, match="`helpers`.*: import it inside the function") as caught:
        pack(cell("import helpers\ndef f(x): return helpers.scale(x)")["f"])
    assert len(caught) == 1
    pack(cell("from helpers import scale\ndef f(x): return scale(x)")["f"])


def test_it_does_so_also_when_the_kernel_has_gone_to_another_directory(
    project: Any, tmp_path_factory: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    shell = types.SimpleNamespace(starting_dir=str(project(helpers="def scale(x): return 2 * x")))
    monkeypatch.setattr(sys.modules["__main__"], "get_ipython", lambda: shell, raising=False)
    names = cell("import helpers\ndef f(x): return helpers.scale(x)")
    monkeypatch.chdir(tmp_path_factory.mktemp("data"))
    assert elsewhere(pack(names["f"]).spec.payload, "f(2)", tmp_path_factory.mktemp("away")) == 4


def test_an_edit_reaches_the_next_registration(project: Any, tmp_path_factory: Any) -> None:
    project(helpers="def scale(x): return 2 * x\n")
    names = cell("import helpers\nfrom helpers import scale\ndef f(x): return helpers.scale(x), scale(x)")
    away = tmp_path_factory.mktemp("away")
    assert elsewhere(pack(names["f"]).spec.payload, "f(1)", away) == (2, 2)
    project(helpers="def scale(x): return 5 * x\n")  # of equal size, and most likely of the same second
    assert elsewhere(pack(names["f"]).spec.payload, "f(1)", away) == (5, 5)
    assert names["f"](1) == (5, 5)


def test_an_edit_reaches_a_function_of_the_module_itself(project: Any, tmp_path_factory: Any) -> None:
    project(helpers="def scale(x): return 2 * x\n")
    names = cell("from helpers import scale\ndef other(): ...")
    scale = names["scale"]
    pack(names["other"])
    project(helpers="def scale(x): return 50 * x\n")
    packed = pack(scale)
    assert packed.raw is sys.modules["helpers"].scale
    assert elsewhere(packed.spec.payload, "f(1)", tmp_path_factory.mktemp("away")) == 50


def test_a_class_of_the_notebook_follows_the_edit(project: Any, tmp_path_factory: Any) -> None:
    project(helpers="def scale(x): return 2 * x\n")
    names = cell("from helpers import scale\nclass M:\n    def run(self, x): return scale(x)")
    pack(names["M"])
    project(helpers="def scale(x): return 500 * x\n")
    payload = pack(names["M"]).spec.payload
    assert elsewhere(payload, "f[0]().run(1)", tmp_path_factory.mktemp("away")) == 500


def test_a_script_follows_the_edit_of_a_module_beside_it(project: Any, tmp_path_factory: Any) -> None:
    folder = project(
        helpers="def scale(x): return 2 * x\n",
        script="""
            import pathlib, pickle, sys
            from cloudburst_nb.packaging import pack
            from helpers import scale

            def f(x): return scale(x)

            pack(f)
            pathlib.Path("helpers.py").write_text("def scale(x): return 500 * x\\n")
            sys.stdout.buffer.write(pack(f).spec.payload)
        """,
    )
    path = os.pathsep.join([str(RUNTIME.parent), str(RUNTIME)])
    done = subprocess.run(
        [sys.executable, "script.py"], capture_output=True, cwd=folder, env={**os.environ, "PYTHONPATH": path}
    )
    assert done.returncode == 0, done.stderr.decode()
    assert elsewhere(done.stdout, "f(1)", tmp_path_factory.mktemp("away")) == 500


def test_an_edit_before_the_first_registration_is_seen(project: Any, tmp_path_factory: Any) -> None:
    project(helpers="def scale(x): return 2 * x\n")
    names = cell("import helpers\ndef f(x): return helpers.scale(x)")
    project(helpers="def scale(x): return 1000 * x\n")
    expected = 2 if sys.dont_write_bytecode else 1000
    assert elsewhere(pack(names["f"]).spec.payload, "f(1)", tmp_path_factory.mktemp("away")) == expected


def test_an_edit_below_reaches_the_modules_above(project: Any, tmp_path_factory: Any) -> None:
    project(top="from low import base\ndef f(x): return base(x)\n", low="def base(x): return x\n")
    names = cell("import top\ndef f(x): return top.f(x)")
    pack(names["f"])
    project(low="def base(x): return -x\n")
    assert elsewhere(pack(names["f"]).spec.payload, "f(1)", tmp_path_factory.mktemp("away")) == -1


def test_a_module_that_was_only_touched_keeps_its_state(project: Any) -> None:
    folder = project(helpers="state = []\ndef f(): return state\n")
    names = cell("import helpers\ndef f(): return helpers.f()")
    pack(names["f"])
    names["helpers"].state.append(1)
    os.utime(folder / "helpers.py", (1, 1))
    pack(names["f"])
    assert names["helpers"].state == [1]


def test_an_edited_module_that_is_not_used_is_left_alone(project: Any) -> None:
    project(train="runs = 1\n", helpers="def f(): return 1\n")
    names = cell("import train, helpers\ndef f(): return helpers.f()")
    pack(names["f"])
    project(train="raise RuntimeError('must not run')\n")
    pack(names["f"])
    assert names["train"].runs == 1


def test_a_module_that_cannot_be_imported_again_is_named_and_kept(project: Any) -> None:
    project(helpers="def f(): return 1\n")
    names = cell("import helpers\ndef f(): return helpers.f()")
    pack(names["f"])
    for broken in ("def f(: return 22\n", "half = 1\nraise ValueError('no data')\n"):
        project(helpers=broken)
        text = refused(names["f"])
        assert "module 'helpers' (" in text
        assert "was edited since it was imported, and cannot be imported again" in text
        assert names["f"]() == 1
        assert not hasattr(names["helpers"], "half")
    assert text.endswith("ValueError: no data")


REGISTERING = """
    from cloudburst_nb.packaging import pack
    runs = globals().get("runs", 0) + 1
    def scale(x): return {factor} * x
    packed = pack(scale)
    {then}
"""


def test_a_module_that_registers_functions_can_be_edited(project: Any, tmp_path_factory: Any) -> None:
    project(helpers=REGISTERING.format(factor=2, then=""))
    names = cell("import helpers\ndef f(x): return helpers.scale(x)\ndef g(): return helpers.runs")
    pack(names["g"])
    project(helpers=REGISTERING.format(factor=50, then="raise ValueError('not yet')"))
    assert "ValueError: not yet" in refused(names["g"])
    project(helpers=REGISTERING.format(factor=500, then=""))
    pack(names["g"])
    assert names["helpers"].runs == 2
    away = tmp_path_factory.mktemp("away")
    assert elsewhere(names["helpers"].packed.spec.payload, "f(1)", away) == 500


def test_a_module_that_registers_functions_can_be_reloaded(project: Any, tmp_path_factory: Any) -> None:
    project(helpers=REGISTERING.format(factor=2, then=""))
    helpers = cell("import helpers")["helpers"]
    project(helpers=REGISTERING.format(factor=500, then=""))
    importlib.reload(helpers)
    assert helpers.runs == 2
    assert elsewhere(helpers.packed.spec.payload, "f(1)", tmp_path_factory.mktemp("away")) == 500


@pytest.mark.parametrize("later", ["", "import last", "importlib.reload(other)"])
def test_a_library_that_is_reloaded_from_a_copy_beside_the_notebook_travels_by_value(
    project: Any, tmp_path_factory: Any, monkeypatch: pytest.MonkeyPatch, later: str
) -> None:
    library = tmp_path_factory.mktemp("library")
    for name in ("bought", "other", "last"):
        (library / f"{name}.py").write_text("FACTOR = 2\ndef scale(x): return FACTOR * x\n")
    monkeypatch.setattr(sys, "path", [*sys.path, str(library)])
    names = cell("import importlib, bought, other\ndef f(x): return bought.scale(x)")
    assert elsewhere(pack(names["f"]).spec.payload, "f(1)", library) == 2
    project(bought="FACTOR = 3\ndef scale(x): return -FACTOR * x\n")
    importlib.invalidate_caches()
    importlib.reload(names["bought"]).FACTOR = 5
    exec(later, names)
    assert elsewhere(pack(names["f"]).spec.payload, "f(1)", library) == names["f"](1) == -5


def test_so_does_one_that_registers_a_function_while_it_is_reloaded(
    project: Any, tmp_path_factory: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    library = tmp_path_factory.mktemp("library")
    for name in ("bought", "other"):
        (library / f"{name}.py").write_text("def scale(x): return 2 * x\n")
    monkeypatch.setattr(sys, "path", [*sys.path, str(library)])
    names = cell("import bought, other\ndef f(x): return bought.scale(x)")
    pack(names["f"])
    registering = "from cloudburst_nb.packaging import pack\ndef f(x): return scale(x)\npacked = pack(f)\n"
    project(bought=f"def scale(x): return -3 * x\n{registering}")
    importlib.invalidate_caches()
    importlib.reload(names["bought"])
    assert elsewhere(names["bought"].packed.spec.payload, "f(1)", library) == -3


def test_modules_that_import_each_other_travel(project: Any, tmp_path_factory: Any) -> None:
    folder = project() / "pkg"
    folder.mkdir()
    (folder / "__init__.py").write_text("from . import left, right\n")
    (folder / "left.py").write_text("import pkg\ndef f(n): return pkg.right.f(n - 1)\n")
    (folder / "right.py").write_text("import pkg\ndef f(n): return 'end' if n == 0 else pkg.left.f(n - 1)\n")
    names = cell("import pkg\ndef f(n): return pkg.left.f(n)")
    assert elsewhere(pack(names["f"]).spec.payload, "f(5)", tmp_path_factory.mktemp("away")) == "end"


def test_what_cannot_travel_in_a_module_is_named(project: Any) -> None:
    project(helpers="import threading\nlock = threading.Lock()\n")
    names = cell("import helpers\ndef f(): return helpers.lock")
    assert "function 'f' captures `helpers.lock`, of type _thread.lock" in refused(names["f"])


def test_a_module_that_cannot_travel_may_be_imported_where_the_function_runs(project: Any) -> None:
    project(helpers="rows = (row for row in ())\ndef one(): return 1")
    names = cell("import helpers\ndef f(): return helpers.one()")
    assert "import `helpers` inside the function" in refused(names["f"])


def test_a_generator_of_a_module_is_warned_of_if_it_is_used(project: Any) -> None:
    project(helpers="import random\nrng = random.Random()\ndef draw(): return rng.random()\ndef one(): pass")
    names = cell("import helpers\ndef f(): return helpers.one()\ndef g(): return helpers.draw()")
    pack(names["f"])
    with pytest.warns(UserWarning, match=r"captures `helpers\.rng`.*same random numbers"):
        pack(names["g"])


def test_installed_modules_travel_by_name(project: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    for inside in (project() / ".venv" / "lib", project() / "site-packages"):
        inside.mkdir(parents=True)
        (inside / f"in_{len(str(inside))}.py").write_text("def g(): ...\n")
        monkeypatch.syspath_prepend(str(inside))
        cell(f"import in_{len(str(inside))}")
    assert [module.__name__[:3] for module in beside.beside_modules()] == ["in_"]
    (project() / ".venv" / "pyvenv.cfg").write_text("")
    assert beside.beside_modules() == []
    names = cell("import numpy, cloudburst_nb\ndef f(): return numpy.zeros(1), cloudburst_nb")
    assert len(pack(names["f"]).spec.payload) < 1000
    assert len(pack(np.linalg.norm).spec.payload) < 100


@pytest.mark.parametrize("target", [".", "libs"])
def test_what_pip_has_put_into_a_folder_of_the_project_is_installed(
    target: str, project: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = project() / target
    listed = ["bought/__init__.py", "bought/deep/part.py", "bought_too.py"]
    for name in [*listed, "own.py"]:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("def g(): ...\n")
    (folder / "bought-1.0.dist-info").mkdir()
    (folder / "bought-1.0.dist-info" / "RECORD").write_text("".join(f"{name},,\n" for name in listed))
    monkeypatch.syspath_prepend(str(folder))
    cell("import bought.deep.part, bought_too, own")
    assert [module.__name__ for module in beside.beside_modules()] == ["own"]


def test_the_working_directory_may_be_the_root() -> None:
    """As in a container: the search for an environment never ended, and then libraries travelled by value."""
    sources = Sources(["/", "/app/"])
    own = [("a", "/a.py"), ("p.a", "/p/a.py"), ("p", "/p/__init__.py"), ("a", "/app/src/a.py")]
    assert all(sources.has(*each) for each in own)
    assert not sources.has("a", "/opt/lib/a.py")


def test_a_lazy_module_is_not_executed_for_a_function_that_does_not_use_it(project: Any) -> None:
    project(lazy="raise ImportError('it needs what is not installed')")
    names = cell(
        "import importlib.util as util, sys\n"
        "spec = util.find_spec('lazy')\n"
        "spec.loader = util.LazyLoader(spec.loader)\n"
        "sys.modules['lazy'] = util.module_from_spec(spec)\n"
        "spec.loader.exec_module(sys.modules['lazy'])\n"
        "def f(): return 1"
    )
    try:
        assert pack(names["f"]).spec.name == "f"
    finally:
        del sys.modules["lazy"]


def test_a_module_can_be_asked_to_travel(project: Any) -> None:
    project()
    names = cell("import colorsys\ndef f(): return colorsys.ONE_THIRD")
    small = len(pack(names["f"]).spec.payload)
    beside.include([sys.modules["colorsys"]])
    for refresh in (False, True):
        assert len(pack(names["f"], refresh=refresh).spec.payload) > 3 * small


REGISTERED = """
    import cloudburst_nb as cb
    @cb.function
    def scale(x): return {factor} * x
    @cb.function
    class Scale:
        def run(self, x): return {factor} * x
"""


@pytest.mark.parametrize("reload", [False, True], ids=["edited", "reloaded"])
def test_an_edit_reaches_a_cloud_function_that_was_imported_by_name(
    project: Any, tmp_path_factory: Any, reload: bool
) -> None:
    project(helpers=REGISTERED.format(factor=2))
    names = cell("import helpers\nfrom helpers import scale, Scale\ndef f(x): return scale(x), Scale(x)")
    away = tmp_path_factory.mktemp("away")
    assert elsewhere(pack(names["f"]).spec.payload, "f(1)", away) == (2, 2)
    project(helpers=REGISTERED.format(factor=500))
    if reload:  # as IPython's autoreload does before the cell runs
        importlib.reload(names["helpers"])
    assert elsewhere(pack(names["f"]).spec.payload, "f(1)", away) == (500, 500)


GUARDED = """
    import contextvars, threading
    lock, data = threading.Lock(), threading.local()
    request = contextvars.ContextVar("request", default="none")
    class Pool:
        lock = threading.RLock()
        def __init__(self): self.free = threading.Condition()
        def take(self):
            with self.lock, self.free, lock: return request.get()
    pool = Pool()
    def take():
        data.taken = request.set("some")
        return pool.take()
"""


def test_a_module_has_its_own_locks_and_context_in_each_process(project: Any, tmp_path_factory: Any) -> None:
    """As if it had been imported there."""
    project(guarded=GUARDED)
    away = tmp_path_factory.mktemp("away")
    names = cell("import guarded\nfrom guarded import take\ndef f(): return guarded.take(), take()")
    with names["guarded"].lock:
        payload = pack(names["f"]).spec.payload
    assert elsewhere(payload, "f()", away) == ("some", "some")
    sent_on = "pickle.loads(__import__('cloudburst_runtime').by_value.dumps_by_value(f)).take()"
    pool = values.encode(names["guarded"].pool)
    assert elsewhere(pool.data, f"[__import__('cloudburst_runtime.values'), {sent_on}][1]", away) == "none"


@pytest.mark.parametrize("text", ["import guarded\ndef f(): return guarded.lock", "from guarded import lock"])
def test_whoever_takes_a_lock_of_a_module_from_outside_is_told_that_it_is_not_one_for_all(
    project: Any, text: str
) -> None:
    project(guarded=GUARDED)
    names = cell(text if "def" in text else f"{text}\ndef f(): return lock")
    assert "lock`, of type _thread.lock, which cannot be sent" in refused(names["f"])


def test_what_is_packed_amid_an_import_is_packed_again_when_it_is_used(project: Any) -> None:
    folder = project() / "whole"
    folder.mkdir()
    (folder / "__init__.py").write_text("from whole import part\nlater = 1\n")
    (folder / "part.py").write_text(
        "import whole\nfrom cloudburst_nb.packaging import pack\n"
        "def f(): return whole.later\n"
        "amid = pack(f)\n"
    )
    part = cell("import whole")["whole"].part
    assert part.amid.missing == ["whole"]
    assert pack(part.f).missing == []


def test_many_objects_of_such_a_module_are_pickled_once(project: Any) -> None:
    project(helpers="class Row:\n    def __getstate__(self): self.pickled.append(self)")
    names = cell("from helpers import Row\ndef f(): ...")
    pack(names["f"])
    rows = [names["Row"]() for _ in range(100)]
    for row in rows:
        row.pickled = []
    values.encode(rows)
    assert len(rows[-1].pickled) == 1


def test_installed_modules_are_not_looked_at_with_each_registration(monkeypatch: pytest.MonkeyPatch) -> None:
    beside.beside_modules()
    asked, has = [], beside.Sources.has
    monkeypatch.setattr(beside.Sources, "has", lambda *given: asked.append(given[1]) or has(*given))
    beside.beside_modules()
    assert "numpy" not in asked


def test_nor_is_each_of_them_asked_whether_it_was_reloaded(monkeypatch: pytest.MonkeyPatch) -> None:
    beside.beside_modules()
    asked, fact = [], beside._fact
    monkeypatch.setattr(beside, "_fact", lambda module, name: asked.append(module) or fact(module, name))
    beside.beside_modules()
    assert all(module is not os for module in asked)


def test_a_registration_pickles_a_module_once(project: Any) -> None:
    counted = """
        class Counted:
            times = 0
            def __reduce__(self):
                Counted.times += 1
                return bytes, (bytes(50_000),)
        TABLE = Counted()
        """
    project(tables=counted, helpers="import tables")
    made = cell("import helpers, tables\ndef f(): return helpers, tables")
    packed = pack(made["f"])
    assert made["tables"].Counted.times == 1
    assert [50_000 < each.nbytes < 55_000 for each in packed.captured] == [True, True]


def test_a_function_whose_file_is_half_rewritten_is_registered_without_source(tmp_path: Path) -> None:
    (file := tmp_path / "script.py").write_text("def f(): return (")
    made: dict[str, Any] = {"__name__": "__main__"}
    exec(compile("def f(): return 1", file, "exec"), made)
    assert pack(made["f"]).spec.source == ""


def test_a_lock_is_found_behind_an_object_whose_class_has_no_hash(monkeypatch):
    module = types.ModuleType("odd")
    module.first = type("Meta", (type,), {"__hash__": None})("Odd", (), {})()
    module.lock = threading.Lock()
    monkeypatch.setitem(sys.modules, "odd", module)
    assert guards._found_in(["odd"], module.lock) == ("odd", ".lock")


@pytest.mark.parametrize("is_read_only", [False, True])
def test_old_bytecode_that_an_import_could_not_replace_is_no_edit(
    project: Any, monkeypatch: pytest.MonkeyPatch, is_read_only: bool
) -> None:
    path = project(helpers="state = None") / "helpers.py"
    py_compile.compile(str(path))
    project(helpers="state = []")
    monkeypatch.setattr(psutil.Process, "create_time", lambda _: path.stat().st_ctime + 1)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    names = cell("import helpers\nhelpers.state.append(1)\ndef f(): return helpers.state")
    if is_read_only:
        monkeypatch.setattr(sys, "dont_write_bytecode", False)
        monkeypatch.setattr(os, "access", lambda *_: False)
    pack(names["f"])
    assert names["f"]() == [1]


def test_such_bytecode_tells_of_an_edit_in_the_life_of_the_process(
    project: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    py_compile.compile(str(project(helpers="state = None") / "helpers.py"))
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    names = cell("import helpers\ndef f(): return helpers.state")
    project(helpers="state = []")
    pack(names["f"])
    assert names["f"]() == []
