"""An enum of the notebook is in a function what it is there, in whichever way it makes its members."""

import pytest

import cloudburst_nb as cb
from cloudburst_runtime.makeup import Makeup
from tests.packing import cell
from tests.processes.watching import PATIENCE

KINDS = {
    "aliases": ("class E(Enum): A = B = 1; C = 2", "E['B'] is E.A, len(E)"),
    "named flags": ("class E(Flag): NONE = 0; A = 1; B = 2; AB = 3", "E['AB'], E.A | E.B, E(0).name, ~E.A"),
    "flags with attributes": (
        "class E(Flag):\n A = 1; B = 2; AB = 3\n def __init__(self, value): self.twice = 2 * value",
        "E.AB.twice",
    ),
    "a mask": ("class E(IntFlag): A = 1; MASK = 15", "E.MASK & 6, ~E.A, E(64)"),
    "a boundary": ("class E(Flag, boundary=KEEP): A = 1", "E(5)"),
    "texts": ("class E(StrEnum): A = auto(); B = auto()", "E.A + '!', f'{E.B}', E('a')"),
    "numbers": ("class E(IntEnum): A = 1; B = 2", "E.A + E.B, f'{E.B:03}'"),
    "a dataclass": (
        "@dataclasses.dataclass(frozen=True)\nclass D: legs: int; size: str = ''\n"
        "class E(D, Enum): A = 4, 'S'",
        "E.A.legs, E.A.size, E.A.value",
    ),
    "a dataclass with slots": (
        "@dataclasses.dataclass(slots=True)\nclass D: legs: int\nclass E(D, Enum): A = 4; B = 6",
        "E.B.legs",
    ),
    "a named tuple": ("class E(collections.namedtuple('P', 'x y'), Enum): A = 1, 2", "E.A.y, [*E.A]"),
    "dates": ("class E(datetime.date, Enum): A = 2020, 2, 29", "E.A.isoformat()"),
    "durations": ("class E(datetime.timedelta, Enum): A = 1; B = 7", "E.B.days"),
    "a value that is not its content": (
        "class E(int, Enum):\n def __new__(cls, value, unit):\n  made = int.__new__(cls, 1000 * value)\n"
        "  made._value_, made.unit = value, unit\n  return made\n A = 3, 'km'",
        "E.A + 0, E(3).unit",
    ),
    "a base that numbers": (
        "class Base(Enum):\n def __new__(cls):\n  made = object.__new__(cls)\n"
        "  made._value_ = len(cls.__members__) + 1\n  return made\nclass E(Base): A = (); B = ()",
        "E(2)",
    ),
    "a base that labels": (
        "class Base(int, Enum):\n def __new__(cls, value, label='none'):\n  made = int.__new__(cls, value)\n"
        "  made._value_, made.label = value, label\n  return made\nclass E(Base): A = 1, 'one'",
        "E.A.label, E.A + 1",
    ),
    "several values": (
        "class E(Enum):\n def __init__(self, *values):\n"
        "  self._value2member_map_.update(dict.fromkeys(values, self))\n A = 'f', 8",
        "E(8)",
    ),
    "values that equal no copy": ("class E(Enum):\n A = object()\n def __repr__(self): return 'A'", "0"),
    "functions": ("class E(Enum):\n A = member(lambda: 7)\n def __repr__(self): return 'A'", "E.A.value()"),
    "decimals": ("import decimal\nclass E(decimal.Decimal, Enum): A = '0.1'", "E.A * 2"),
    "lists": ("class E(list, Enum): A = [1, 2]", "E.A[1]"),
    "what only a base can make": (
        "import struct\nclass Base(Enum):\n def __init__(self, code): self.codec = struct.Struct(code)\n"
        "class E(Base): A = 'i'",
        "E.A.codec.size",
    ),
    "a base that hashes a label": (
        "class Base(Enum):\n def __hash__(self): return hash(self._label_)\n def __new__(cls, value):\n"
        "  made = object.__new__(cls)\n  made._value_, made._label_ = value, str(value)\n  return made\n"
        "class E(Base):\n A = 1\n def look(self): return TABLE[self]\nTABLE = {E.A: 2}",
        "E.A.look()",
    ),
    "aliases that come first": (
        "class E(Enum):\n A = 1\n def __init__(self, _): self._member_map_[self._name_.lower()] = self",
        "E['a'].name",
    ),
    "aliases called as attributes are": ("class E(Enum): A = name = value = 1", "E.name, E.value.value"),
    "unhashable values": ("class E(Enum): A = [1]; B = {2: 3}", "E([1])"),
    "called as attributes are": ("class E(Enum): name = 1; value = 2; A = 3", "E.name.value, E.value.name"),
}


@pytest.fixture(scope="module", autouse=True)
def alone():
    with cb.up(executors=(1, 1)):
        yield


@pytest.mark.parametrize(("text", "question"), KINDS.values(), ids=KINDS)
def test_an_enum_with(text, question):
    notebook = cell(f"import collections, dataclasses, datetime\nfrom enum import *\n{text}")
    ask = eval(f"lambda given: (repr(({question}, [*E], {{**E.__members__}}, given is E.A)), E.A)", notebook)
    member, function = notebook["E"].A, cb.function(ask, name="ask")
    for _ in range(3):
        answer, back = function(member).get(PATIENCE)
        assert answer == ask(member)[0]
        assert back is member


def test_a_member_that_is_added_later():
    notebook = cell(
        """
        import enum
        class E(enum.Enum):
            A = 1
            @classmethod
            def _missing_(cls, value):
                made = object.__new__(cls)
                made._name_, made._value_ = f"U{value}", value
                return cls._member_map_.setdefault(made._name_, made)
        def make(value): return E(value)
        """
    )
    assert cb.function(notebook["make"])(8).get(PATIENCE).name == "U8"


@pytest.mark.parametrize("kind", ["texts", "a base that labels"])
def test_an_enum_that_has_come_can_be_remembered(kind):
    notebook = cell(f"from enum import *\n{KINDS[kind][0]}", Makeup=Makeup)
    assert cb.function(eval("lambda: Makeup(E).holds()", notebook), name="steady")().get(PATIENCE)
