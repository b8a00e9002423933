"""The classes that people write are pickled and unpickled once, and work as if they were not."""

from __future__ import annotations

from pathlib import Path

import pytest

from cloudburst_nb.packaging import pack
from cloudburst_runtime import definitions
from cloudburst_runtime.values import encode
from tests.packing import cell, elsewhere, told, usual

HEAD = """
import argparse, collections, dataclasses, enum, functools, typing
RATE, NOTHING = 1, object()
def rate(): return RATE
class Colour(enum.Enum): RED = 1
"""
READS = "\nclass A:\n def get(self): return "
CLASSES = {
    "is a member": READS + "Colour(1) is Colour.RED and RATE",
    "is a class": READS + "type(self) is A and type(1) is int and A is self.__class__ and RATE",
    "is a sentinel": "class A:\n def get(self, x=NOTHING): return x is NOTHING and RATE",
    "each other": "class B:\n def get(self): return A and RATE" + READS + "B().get()",
    "one helper": "class B:\n def b(self): return rate()\nclass A(B):\n def get(self): return rate()",
    "frozen slots": "@dataclasses.dataclass(frozen=True, slots=True)" + READS + "RATE\n x: int = 1",
    "namespace": "T = argparse.Namespace(rate=rate)" + READS + "T.rate()",
    "named tuple": "T = collections.namedtuple('Pair', 'a b')(rate, [])" + READS + "T.a()",
    "partial": "T = functools.partial(rate)" + READS + "T()",
    "dtype": "import numpy\nT = numpy.dtype('u1')" + READS + "T.itemsize * RATE",
    "typed dict": "class T(typing.TypedDict): a: int" + READS + "T(a=RATE)['a']",
    "protocol": "class T(typing.Protocol):\n def get(self): return RATE\nclass A(T): ...",
    "new type": "T = typing.NewType('T', int)" + READS + "T(RATE)",
    "attrs": "import attrs\n@attrs.define" + READS + "A().x\n x: int = attrs.field(factory=rate)",
    "pydantic": """
import pydantic
class B(pydantic.BaseModel):
    colour: Colour = Colour.RED
class A(pydantic.BaseModel):
    b: B = B()
    x: int = pydantic.Field(1, gt=0)
    @pydantic.field_validator("x")
    @classmethod
    def scaled(cls, x): return x * RATE
    def get(self): return A(x="1").x
""",
}


@pytest.mark.parametrize("text", CLASSES.values(), ids=CLASSES)
def test_it_is_read_once_sent_on_as_it_came_and_follows_a_change(tmp_path: Path, text: str) -> None:
    made = cell(HEAD + text)
    usual(made["A"]())
    first = usual(made["A"]())
    known = definitions.definition(made["A"], pytest.fail)
    made["RATE"] = 2
    steps = """
        encode := __import__('cloudburst_runtime.values').values.encode,
        [(read(0).get(), encode(read(0))) for _ in range(3)],
        is_kept := read(0).get.__func__ is read(0).get.__func__,
        (is_kept, encode(read(0)).data, [read(n).get() for n in (0, 1, 0)])
        """
    is_kept, back, rates = told([first, encode(made["A"]()).data], steps, tmp_path)
    assert is_kept
    assert known.data in back
    assert rates == [1, 2, 1]


@pytest.mark.parametrize("other", ["A.unset", "self.unset", "[UNSET][0]", "SPACE.unset"])
def test_a_text_that_is_asked_for_by_identity_stays_one(tmp_path: Path, other: str) -> None:
    made = cell(f"""
        import types
        UNSET = "not set!"
        SPACE = types.SimpleNamespace(unset=UNSET)
        class A:
            unset = UNSET
            def __init__(self): self.held = UNSET
            def has_it(self): return self.held is {other}
        """)
    assert told([usual(made["A"]())], "read(0).has_it()", tmp_path)


KEYED = """
    def key_of(cell): return cell.key()
    class Cell:
        def __init__(self, x): self.x = x
        def key(self): return self.x
        def __hash__(self): return hash(key_of(self))
        def __eq__(self, other): return self.key() == other.key()
        def is_wall(self): return self in WALLS
    WALLS = {Cell(0), Cell(1)}
    """


def test_a_table_whose_keys_are_objects_of_the_class_finds_them(tmp_path: Path) -> None:
    assert told([usual(cell(KEYED)["Cell"](1))], "[read(0).is_wall() for _ in 'ab']", tmp_path) == [True] * 2


@pytest.mark.parametrize("other", ["UNSET or NOTHING", "UNSET if self else NOTHING", "UNSET or ..."])
def test_each_branch_of_what_is_asked_for_by_identity_counts(tmp_path: Path, other: str) -> None:
    made = cell(f"{HEAD}UNSET = 'not set!'\nclass A:\n def is_it(self, x): return x is ({other})")
    assert told([usual((made["A"](), made["UNSET"]))], "v := read(0), v[0].is_it(v[1])", tmp_path)


@pytest.mark.parametrize(
    "text", ["import pydantic\nclass %s(pydantic.BaseModel):", "import attrs\n@attrs.define\nclass %s:"]
)
def test_two_classes_of_one_library_are_pickled_once_in_one_value(text: str) -> None:
    made = cell("".join(text % name + " x: int = 1\n" for name in "AB"))
    assert definitions.__name__.encode() in usual((made["A"](), made["B"]()))


@pytest.mark.parametrize(
    "body",
    [
        "pass",
        "def __hash__(self): return hash(self.x)",
        "def __hash__(self): return hash(dataclasses.astuple(self))",
        "def __hash__(self): return hash(str(self))",
        "BY = 2; key = property(lambda self: self.x * self.BY); __hash__ = lambda self: self.key",
    ],
)
def test_a_function_finds_the_objects_of_a_class_in_a_table_that_this_reads(
    tmp_path: Path, body: str
) -> None:
    made = cell(f"""
        import dataclasses
        @dataclasses.dataclass(frozen=True)
        class Cell:
            x: int
            def is_wall(self): return self in WALLS
            {body}
        WALLS = frozenset(map(Cell, range(0, 9, 2)))
        def walls(): return [x for x in range(4) if Cell(x).is_wall()]
        """)
    assert elsewhere(pack(made["walls"]).spec.payload, "f()", tmp_path) == [0, 2]
