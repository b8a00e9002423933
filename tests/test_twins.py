"""A class that is defined again as it was is the same class; one that differs in anything is another."""

import os
import pickle
import subprocess
import sys
import types

import pytest

from cloudburst_runtime import twins
from cloudburst_runtime.by_value import ValuePickler, dumps_by_value

IMPORTS = """
import abc, collections, dataclasses, datetime, enum, functools, math, re, typing
import numpy as np
from math import sqrt
from dataclasses import dataclass, field
"""

# How a class is defined, an object of it, and an edit that makes it another class.
CLASSES = {
    "dataclass": ("@dataclass\nclass A:\n x: list = field(default_factory=list)", "A()", "list)>set)"),
    "frozen": ("@dataclass(frozen=True, slots=True, order=True)\nclass A:\n x: int | None = 3", "A()", "3>4"),
    "field": ("@dataclass\nclass A:\n x: int = field(default=1, metadata={'unit': 'm'})", "A()", "'m'>'s'"),
    "hint": ("@dataclass\nclass A:\n x: typing.Literal['a'] | typing.Optional['A']", "A('a')", "['a']>['b']"),
    "generic": ("T = typing.TypeVar('T', bound=int)\nclass A(typing.Generic[T]):\n x: T", "A()", "int>str"),
    "enum": ("class A(enum.Enum):\n RED = 1\n BLUE = 2", "A.RED", "2>3"),
    "alias": ("class A(str, enum.Enum):\n RED = 'r'\n ROUGE = 'r'", "A.RED", "ROUGE>ROT"),
    "flag": ("class A(enum.IntFlag):\n R = enum.auto()\n W = enum.auto()", "~A.R | A.R", "W>X"),
    "members": ("class A(enum.Enum):\n M = 1, 2\n def __init__(self, a, b): self.b = b", "A.M", "= b>= a"),
    "named tuple": ("class A(typing.NamedTuple):\n x: int\n y: float = 0.0", "A(1)", "0.0>-0.0"),
    "namedtuple": ("A = collections.namedtuple('A', 'x y')", "A(1, 2)", "x y>y x"),
    "exception": ("class A(ValueError):\n 'Too hot.'", "A()", "hot>cold"),
    "methods": ("class A:\n def f(self, x): return math.pi * sqrt(np.abs(x)) in {'a', 'b'}", "A()", "*>+"),
    "keyword": ("class A:\n @property\n def f(self, *, by=1): return lambda: by", "A()", "=1>=True"),
    "import": ("from math import sin as g\nclass A:\n @staticmethod\n def f(x): g(x)", "A()", "sin>cos"),
    "constants": ("class A:\n P = re.compile('a+'); D = datetime.date(2020, 1, 1)", "A()", "a+>a*"),
    "base": ("class B(abc.ABC):\n def f(self): return 1\nclass A(B):\n def f(self): super()", "A()", "1>2"),
    "each other": ("class B:\n def f(self): return A, 1\nclass A:\n def f(self): return B", "A()", "1>2"),
    "nested": ("class B:\n class Inner:\n  __slots__ = ('x',)\nA = B.Inner", "A()", "'x'>'y'"),
}  # fmt: skip

WITHOUT_TWINS = {
    "variable": "RATE = 1\nclass A:\n def f(self): return RATE",
    "helper": "def g(): return 1\nclass A:\n def f(self): return g()",
    "name that is not there yet": "class A:\n def f(self): return LATER",
    "table": "class A:\n seen = []",
    "default that can change": "class A:\n def f(self, seen={}): pass",
    "object": "class A:\n weights = np.zeros(2)",
    "base with a table": "class B:\n seen = []\nclass A(B): pass",
    "metaclass": "class Meta(type): pass\nclass A(metaclass=Meta): pass",
    "made by a function": "def make():\n class A: pass\n return A\nA = make()",
    "uses one that is": "def make():\n class B: pass\n return B\nB = make()\nclass A:\n def f(self): B",
}


@pytest.fixture
def kernel(monkeypatch):
    """Runs a cell; gives the notebook's variables."""
    main = types.ModuleType("__main__")
    monkeypatch.setitem(sys.modules, "__main__", main)

    def run(text):
        exec(IMPORTS + text, vars(main))
        return vars(main)

    return run


@pytest.fixture(params=[ValuePickler.dumps, dumps_by_value], ids=["value", "function"])
def dumps(request):
    return request.param


@pytest.mark.parametrize(("text", "example", "edit"), CLASSES.values(), ids=CLASSES)
def test_an_object_is_of_the_class_that_is_defined_again_but_not_of_an_edited_one(
    kernel, dumps, text, example, edit
):
    old = kernel(text)["A"]
    stored = dumps(kernel(f"a = {example}")["a"])
    assert type(pickle.loads(stored)) is old
    again = kernel("\n\n" + text)["A"]
    before = dict(vars(again))
    assert type(pickle.loads(stored)) is again is not old
    assert all(vars(again)[name] is part for name, part in before.items())
    edited = kernel(text.replace(*edit.split(">")))["A"]
    assert type(pickle.loads(stored)) is not edited


@pytest.mark.parametrize("text", WITHOUT_TWINS.values(), ids=WITHOUT_TWINS)
def test_one_that_may_come_to_do_otherwise_has_no_twin(kernel, dumps, text):
    old = kernel(text)["A"]
    stored = dumps(old())
    kernel(text)
    assert type(pickle.loads(stored)) is old


def test_another_kernel_knows_them_whatever_its_hash_seed(kernel):
    stored = {}
    for text, example, _ in CLASSES.values():
        stored[IMPORTS + text] = ValuePickler.dumps(kernel(f"{text}\na = {example}")["a"])
    program = f"""
import pickle
for text, stored in {stored!r}.items():
    early = pickle.loads(stored)
    exec(text)
    assert type(pickle.loads(stored)) is A, text
"""
    for seed in "12":
        env = {**os.environ, "PYTHONHASHSEED": seed}
        subprocess.run([sys.executable, "-c", program], env=env, check=True, timeout=120)


def test_a_class_that_is_changed_after_it_has_travelled_stays_the_same_class(kernel, dumps):
    cls = kernel("class A:\n rate = 1")["A"]
    stored = dumps(cls())
    cls.rate = 2
    assert type(pickle.loads(stored)) is cls is type(pickle.loads(dumps(cls())))
    assert cls.rate == 2
    assert not twins.is_superseded(cls)
