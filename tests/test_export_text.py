"""The text of an exported function does what the function does; what no text can say is kept, and said."""

from __future__ import annotations

import functools
import linecache
import math
import pickle
import re
import types
import xml.etree.ElementTree
from collections import Counter
from collections.abc import Callable
from typing import Any, ClassVar

import numpy as np
import pytest
from IPython.core.interactiveshell import _modified_open

from cloudburst_nb import Parts
from cloudburst_nb.export.text import FUTURE, LOADER, module_of
from cloudburst_nb.pickling import dump

CELL = '''
import math
from collections import Counter as Tally
from dataclasses import dataclass, field
import numpy as np

factor = 3
names = ["a", "b"]
weights = np.arange(3.0)


def helper(x):
    return factor * x


def plain(x, by=2):
    """Its words."""
    return math.sqrt(helper(x)) ** by


def tally(words):
    return Tally(words)["a"], names


def weigh(x: Undefined = 1) -> float:
    def inner(y):
        return float((weights * y).sum())
    return inner(x)


def by_default(x, scale=factor):
    return scale * x


class Base:
    def __init__(self, start):
        self.start = start

    def run(self, x):
        return self.start + helper(x)


class Derived(Base):
    pass


def derive(x):
    return Derived(x).start


@dataclass(frozen=True)
class Point:
    x: int
    path: list = field(default_factory=list)

    def moved(self, by):
        return Point(self.x + by, [*self.path, self.x])


@dataclass
class Rest:
    seconds: float = 1.5


def move(x):
    return Point(x).moved(1).path


def rest():
    return Rest().seconds


def make():
    amount = 5
    return lambda x: x + amount


closure = make()
short = lambda x: x + 1
cached = functools.lru_cache(helper)
'''


@pytest.fixture(scope="module")
def cell() -> dict[str, Any]:
    """What the cell defines, with the lines where `inspect` looks for them."""
    text = FUTURE + CELL
    linecache.cache["<a cell>"] = (len(text), None, text.splitlines(keepends=True), "<a cell>")
    names: dict[str, Any] = {"__name__": "__main__", "functools": functools}
    exec(compile(text, "<a cell>", "exec", dont_inherit=True), names)
    return names


def travelled(value: Any) -> Any:
    return pickle.loads(dump(value))


def made_of(text: str, kept: dict[str, object]) -> dict[str, Any]:
    names: dict[str, Any] = {"__name__": __name__, LOADER: kept.__getitem__}  # an imported one, as there
    exec(compile(text, "<exported>", "exec", dont_inherit=True), names)
    return names


def exported(raw: Any, source: str = "") -> tuple[Any, Any]:
    module = module_of(travelled(raw), source)
    names = made_of((FUTURE if module.future else "") + module.text, module.kept)
    return module, names[module.attribute]


@pytest.mark.parametrize(
    ("name", "arguments", "kept"),
    [
        ("plain", (4,), set()),
        ("tally", ("abac",), set()),
        ("weigh", (2,), {"weights"}),
        ("helper", (2,), set()),
        ("by_default", (2,), set()),
        ("derive", (2,), set()),
        ("move", (2,), set()),
        ("rest", (), set()),
    ],
)
def test_the_text_does_what_the_function_does(
    cell: dict[str, Any], name: str, arguments: tuple[Any, ...], kept: set[str]
) -> None:
    module, function = exported(cell[name])
    assert function(*arguments) == cell[name](*arguments)
    if name != "by_default":  # whose default is a name that did not travel
        assert (module.reason, set(module.kept)) == ("", kept)
        assert f"def {name}(" in module.text


def test_a_default_that_names_something_keeps_the_function_whole(cell: dict[str, Any]) -> None:
    module, _ = exported(cell["by_default"])
    assert module.reason == "its text alone does not run: NameError: name 'factor' is not defined"


def test_a_class_comes_with_its_bases(cell: dict[str, Any]) -> None:
    module, made = exported(cell["Derived"], "class Derived(Base):\n    pass\n")
    assert module.text.index("class Base:") < module.text.index("class Derived(Base):")
    assert made(1).run(2) == 7
    assert not module.reason


def test_a_dataclass_is_written_as_one(cell: dict[str, Any]) -> None:
    module, _ = exported(cell["move"])
    lines = module.text.splitlines()
    assert lines[:2] == ["from dataclasses import dataclass", "from dataclasses import field"]
    assert lines[lines.index("class Point:") - 1] == "@dataclass(frozen=True)"
    assert not any(line.startswith("import ") for line in lines)


def test_a_class_that_was_defined_anew_is_not_taken_for_the_one_before(cell: dict[str, Any]) -> None:
    text = "class Limits:\n    most = 7\n"
    linecache.cache["<another cell>"] = (len(text), None, text.splitlines(keepends=True), "<another cell>")
    names: dict[str, Any] = {"__name__": "__main__"}
    exec("class Limits:\n    most = 5\ndef most():\n    return Limits.most\n", names)
    module = module_of(travelled(names["most"]), "def most():\n    return Limits.most\n")
    assert module.reason == "Limits has been made otherwise than its text says"


def test_python_has_its_own_classes_without_an_import() -> None:
    names: dict[str, Any] = {"__name__": "__main__"}
    text = "class Refused(ValueError):\n    pass\n"
    exec(text, names)
    assert module_of(names["Refused"], text).text.strip() == text.strip()


def test_parts_are_imported_from_where_users_have_them() -> None:
    text = "def deal(cards):\n    return Parts(cards)\n"
    names: dict[str, Any] = {"__name__": "__main__", "Parts": Parts}
    exec(text, names)
    assert "from cloudburst_nb import Parts" in module_of(names["deal"], text).text.splitlines()


def test_a_variable_that_is_none_is_written() -> None:
    text = "def within(x):\n    return x if limit is None else min(x, limit)\n"
    names: dict[str, Any] = {"__name__": "__main__", "limit": None}
    exec(text, names)
    assert module_of(names["within"], text).text.splitlines()[0] == "limit = None"


def test_a_module_in_a_package_is_imported_by_its_whole_name() -> None:
    text = "def tags(texts):\n    return [xml.etree.ElementTree.fromstring(text).tag for text in texts]\n"
    names: dict[str, Any] = {"__name__": "__main__", "xml": xml}
    exec(text, names)
    lines = module_of(travelled(names["tags"]), text).text.splitlines()
    assert "import xml.etree.ElementTree" in lines


def test_open_is_pythons_though_a_notebook_has_another_one() -> None:
    text = "def read(path):\n    return open(path).read()\n"
    names: dict[str, Any] = {"__name__": "__main__", "open": _modified_open}
    exec(text, names)
    assert travelled(names["read"]).__globals__["open"] is open
    assert module_of(travelled(names["read"]), text).text.strip() == text.strip()


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("closure", "it is a closure"),
        ("short", "its text is not one definition|not made by a def"),
        ("cached", "no function of the notebook but a _lru_cache_wrapper"),
    ],
)
def test_what_no_text_can_say_is_kept_with_the_reason(cell: dict[str, Any], name: str, reason: str) -> None:
    module, made = exported(cell[name])
    assert made(2) == cell[name](2)
    assert re.search(reason, module.reason)


@pytest.mark.parametrize("raw", [math.sqrt, Counter, np.linalg.norm, sum])
def test_what_is_installed_is_imported(raw: Callable[..., Any]) -> None:
    module, made = exported(raw)
    assert made is raw
    assert module.text.startswith(("from ", "import "))


def test_a_text_that_says_something_else_is_not_believed(cell: dict[str, Any]) -> None:
    module = module_of(travelled(cell["helper"]), "def helper(x):\n    return factor + x\n")
    assert module.reason == "helper has been made otherwise than its text says"
    assert isinstance(module.kept["helper"], types.FunctionType)


def test_a_class_variable_does_not_become_a_field(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("__main__.ClassVar", ClassVar, raising=False)  # which the text does not have
    text = (
        "from dataclasses import dataclass\nfrom typing import ClassVar\n"
        "@dataclass\nclass Size:\n    unit: ClassVar[int] = 10\n    x: int = 0\n"
        "    def whole(self): return self.x * self.unit\n"
        "def f(x): return Size(x).whole()\n"
    )
    linecache.cache["<sizes>"] = (len(text), None, text.splitlines(keepends=True), "<sizes>")
    names: dict[str, Any] = {"__name__": "__main__"}
    exec(compile(text, "<sizes>", "exec", dont_inherit=True), names)
    module, function = exported(names["f"])
    assert (function(3), module.reason) == (30, "Size has been made otherwise than its text says")


def defined(text: str) -> dict[str, Any]:
    """What a cell of this text defines."""
    name = f"<cell {hash(text)}>"
    linecache.cache[name] = (len(text), None, text.splitlines(keepends=True), name)
    names: dict[str, Any] = {"__name__": "__main__"}
    exec(compile(text, name, "exec", dont_inherit=True), names)
    return names


@pytest.mark.parametrize(
    "member",
    [
        "@property\n    def it(self): return lambda: math.pi",
        "@staticmethod\n    def it(): return math.pi",
        "@classmethod\n    def it(cls): return math.pi",
        "class it(float):\n        def __new__(cls): return math.pi",
    ],
)
def test_what_any_method_uses_is_written(member: str) -> None:
    text = f"class Circle:\n    def run(self): return self.it()\n    {member}\n"
    module, made = exported(defined(f"import math\n{text}")["Circle"], text)
    assert (made().run(), module.reason) == (math.pi, "")


@pytest.mark.parametrize(
    "change",
    [
        "Table.rows[0] = 7",
        "Table.unit = range(7)",
        "Table.Inner.size = 7",
        "Table.size = property(lambda self: 7)",
        "helper.scale = 7",
    ],
)
def test_what_was_changed_after_its_definition_is_not_lost(change: str) -> None:
    text = (
        "class Table:\n    rows, unit = [0] * 300, range(1)\n    class Inner:\n        size = 1\n"
        "    @property\n    def size(self): return 1\n    def own(self): pass\n"
        "def helper(): return vars(helper)\n"
        "def f(): return Table.rows, Table.unit, Table.Inner.size, Table().size, helper()\n"
    )
    assert not exported(defined(text)["f"])[0].reason
    changed = defined(text + change)["f"]
    assert exported(changed)[1]() == changed()


def test_what_is_imported_from_a_module_of_random_numbers_is_imported() -> None:
    imports = [
        "from numpy.random import rand as r",
        "from random import randint",
        "from random import random",
    ]
    module, _ = exported(defined("\n".join([*imports, "def f(): return r(), randint(1, 6), random()"]))["f"])
    assert module.text.splitlines()[:3] == imports


def test_a_class_that_shares_an_assigned_global_is_not_imported() -> None:
    text = "class Tick:\n    def go(self):\n        global COUNT\n        COUNT += 1\n"
    names = defined(f"COUNT = 0\n{text}def f():\n    Tick().go()\n    return COUNT\n")
    module = module_of(travelled(names["f"]), homes={names["Tick"]: ("other", "Tick")})
    assert (made_of(module.text, {})["f"](), module.classes) == (1, {})


def test_a_constant_that_a_method_has_as_well_is_written_once() -> None:
    text = "class Circle:\n    @property\n    def area(self): return PI\n"
    module, _ = exported(defined(f"PI = 3.14\n{text}def f(): return Circle().area - PI\n")["f"])
    assert module.text.count("PI = 3.14") == 1


def test_the_first_reason_to_keep_a_function_is_told() -> None:
    names = defined("from enum import *\nclass Kind(Enum):\n    ONE = auto()\ndef f(): return Kind.ONE\n")
    assert "'auto' is not defined" in module_of(travelled(names["f"]), pickled={names["Kind"]}).reason
