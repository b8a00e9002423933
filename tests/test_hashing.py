"""The objects that a class by value reaches of its own are hashed as the class says."""

from __future__ import annotations

import types
from pathlib import Path
from typing import Any

import pytest

from cloudburst_nb.packaging import pack
from tests.packing import cell, told, usual

GRID = """
    WIDTH = [3]
    def key_of(cell, by=2): return by * cell.key()
    class Base:
        def __eq__(self, other): return self.x == other.x
        def __hash__(self): return self.key()
        def key(self): return 7
    class Cell(Base):
        def __init__(self, x): self.x = x
        def is_wall(self): return self in WALLS
        def key(self): return self.x * WIDTH[0]
        %s
    WALLS = frozenset(map(Cell, (0, 2)))
    def f(): return [x for x in range(4) if Cell(x).is_wall()]
    """


def results(text: str, folder: Path, **names: Any) -> Any:
    """Of ``f`` when it is registered, an argument, and a method; each time the classes are new there."""
    text += "\n    class Caller: __call__ = staticmethod(f)"
    one, two, three = (cell(text, **names) for _ in range(3))
    sent = [pack(one["f"]).spec.payload, usual(two["f"]), usual(three["Caller"]())]
    return told(sent, "[read(n)() for n in range(3)]", folder)


@pytest.mark.parametrize(
    "body",
    [
        "pass",
        "def __hash__(self): return super().__hash__()",
        "def __hash__(self): return key_of(self)",
        "def __hash__(self): return helpers.key_of(self)",
        "def __hash__(self): return getattr(self, 'key')()",
        "__repr__ = lambda self: str(self.x); __hash__ = lambda self: hash(f'{self}')",
        "def __hash__(self): return 0 if self is NIL else self.x\n    NIL = Cell(9)",
        "__iter__ = lambda self: iter([self.x]); __hash__ = lambda self: hash(frozenset(self))",
    ],
)
def test_they_are_found_in_a_table_that_a_method_reads(body: str, tmp_path: Path) -> None:
    helpers = types.ModuleType("helpers")
    exec("def key_of(cell): return cell.key()", vars(helpers))
    assert results(GRID % body, tmp_path, helpers=helpers) == [[0, 2]] * 3


def test_also_if_one_of_them_is_the_value(tmp_path: Path) -> None:
    wall, _ = cell(GRID % "pass")["WALLS"]
    assert told([usual((lambda: 0, wall))], "type(read(0)[1])(2).is_wall()", tmp_path)


@pytest.mark.parametrize("record", ["dataclasses.dataclass(frozen=True, slots=True)", "attrs.frozen"])
def test_a_frozen_record_with_slots_may_have_one_as_a_constant(record: str, tmp_path: Path) -> None:
    text = f"""
    import attrs, dataclasses
    @{record}
    class Shape: ...
    @{record}
    class Point(Shape):
        x: int
    Point.UNIT = Point(1)
    def f(): return Point.UNIT.x"""
    assert results(text, tmp_path) == [1] * 3


def test_hooks_that_need_the_whole_class_do_not_run_before(tmp_path: Path) -> None:
    text = """
    class Unit:
        ALL = {}
        def __init_subclass__(cls): cls.ALL[cls.__name__] = cls()
        def __hash__(self): return hash(type(self).__name__)
    class Metre(Unit): ...
    def f(): return [*Unit.ALL]"""
    assert results(text, tmp_path) == [["Metre"]] * 3


def test_what_went_ahead_is_not_in_later_editions(tmp_path: Path) -> None:
    made = cell(GRID % "pass" + "def f(): return Cell(1).key()")
    sent = [pack(made["f"]).spec.payload]
    del made["Cell"].key
    sent.append(pack(made["f"]).spec.payload)
    edition = "__import__('cloudburst_runtime.editions').editions.Edition()"
    assert told(sent, f"[{edition}.load(each)() for each in f]", tmp_path) == [3, 7]


def test_a_metaclass_is_asked_for_nothing(tmp_path: Path) -> None:
    text = """
    class Meta(type):
        def __getattr__(cls, name): raise (KeyError if name == "__setstate__" else AttributeError)(name)
    class A(metaclass=Meta): x = 1
    def f(): return A.x"""
    assert results(text, tmp_path) == [1] * 3


def test_an_inherited_comparison_has_what_it_uses_when_hashes_collide(tmp_path: Path) -> None:
    text = GRID % "key = lambda self: 0; parts = lambda self: self.x"
    assert (
        results(text.replace("self.x == other.x", "self.parts() == other.parts()"), tmp_path) == [[0, 2]] * 3
    )


def test_a_model_is_hashed_after_the_models_in_it_have_come(tmp_path: Path) -> None:
    text = """
    from pydantic import BaseModel, field_validator
    class Inner(BaseModel, frozen=True):
        def known(self): return KNOWN
    class Outer(BaseModel, frozen=True):
        inner: Inner
        def __repr__(self): return str(self is USUAL)
        @field_validator("inner")
        def check(cls, inner): return inner or USUAL
    KNOWN = {USUAL := Outer(inner=Inner())}
    def f(): return Outer(inner=Inner()) in KNOWN"""
    assert results(text, tmp_path) == [True] * 3
