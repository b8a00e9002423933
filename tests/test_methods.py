"""Bound methods of a notebook's classes travel as cheaply as their objects, and arrive as what they were."""

from __future__ import annotations

import pickle
from pathlib import Path
from typing import Any

import pytest

from cloudburst_runtime.by_value import dumps_by_value
from cloudburst_runtime.values import decode, encode
from tests.packing import cell, told, usual
from tests.test_growth import bytecodes

NOTEBOOK = """
    import collections, types
    RATE = 2
    class Base:
        def name(self): return "base"
        def inherited(self): return RATE * self.x
        @classmethod
        def kind(cls): return cls.__name__
    class Model(Base):
        def __init__(self, x=3): self.x = x
        def name(self): return "model"
        def above(self): return super().name
        def __hidden(self): return "hidden"
        def hidden(self): return self.__hidden
        alias, nameless = name, lambda self: "lambda"
    class Agent(Model):
        def __init__(self): super().__init__(); self.step = self.inherited
    class Shadowed(Model):
        def __init__(self): self.was, self.name = self.name, lambda: "shadow"
    class Counts(collections.Counter):
        def total(self): return "mine"
    Counts.usual = Counts().total
    class Keeps(Model):
        def name(self): return "keeps"
    Keeps.default = Keeps().name
    """
UNDEFINED = "Model.state = lambda self: globals()"
"""After this the class has no definition."""


@pytest.fixture
def notebook() -> dict[str, Any]:
    return cell(NOTEBOOK)


@pytest.mark.parametrize("text", ["Model().name", "Model().inherited", "Model.kind", "Agent()"])
def test_the_class_is_not_pickled_again_with_each(notebook: dict[str, Any], text: str) -> None:
    value = eval(text, notebook)
    usual(value)
    whole = bytecodes(lambda: pickle.loads(dumps_by_value(value)))
    assert bytecodes(lambda: decode(encode(value))) < whole / 2


GIVES = {
    "Model().name": "model",
    "Model(4).inherited": 8,
    "Model.kind": "Model",
    "Agent().kind": "Agent",
    "Agent().step": 6,
    "Model().above()": "base",
    "Model().hidden()": "hidden",
    "Model().alias": "model",
    "Model().nameless": "lambda",
    "Shadowed().was": "model",
    "Counts.usual": "mine",
    "Keeps.default": "keeps",
    "types.MethodType(Base.name, Model())": "base",
    "types.MethodType(Model.name, Model)": "model",
}


@pytest.mark.parametrize("change", ["", UNDEFINED], ids=["defined", "whole"])
def test_each_does_what_it_did_here_and_elsewhere(change: str, tmp_path: Path) -> None:
    notebook = cell(NOTEBOOK)
    exec(change, notebook)
    sent = [usual(eval(text, notebook)) for text in GIVES]
    assert [pickle.loads(each)() for each in sent] == [*GIVES.values()]
    assert told(sent, f"[pickle.loads(f[n])() for n in range({len(sent)})]", tmp_path) == [*GIVES.values()]


@pytest.mark.parametrize(("text", "asked"), [("Counts()", "usual"), ("Keeps()", "default")])
def test_one_that_its_own_class_keeps_comes_before_that_is_filled(
    notebook: dict[str, Any], text: str, asked: str, tmp_path: Path
) -> None:
    value = eval(text, notebook)
    assert told([usual(value)], f"read(0).{asked}()", tmp_path) == getattr(value, asked)()


@pytest.mark.parametrize("change", ["", UNDEFINED], ids=["defined", "whole"])
def test_elsewhere_it_is_the_one_that_its_object_has(
    notebook: dict[str, Any], change: str, tmp_path: Path
) -> None:
    """As ``callbacks.remove(self.method)`` needs it."""
    exec(change, notebook)
    sent = usual(notebook["Agent"]())
    assert told([sent], "a := read(0), a.step == a.inherited", tmp_path)


def test_elsewhere_it_has_the_variables_of_when_it_was_sent(notebook: dict[str, Any], tmp_path: Path) -> None:
    first = usual(notebook["Model"]().inherited)
    notebook["RATE"] = 10
    second = usual(notebook["Model"]().inherited)
    assert told([first, second], "a := read(0), b := read(1), (a(), b(), read(0)())", tmp_path) == (6, 30, 6)


def test_one_that_another_process_has_put_into_the_class_comes_back_as_it_is(
    notebook: dict[str, Any], tmp_path: Path
) -> None:
    patch = "exec('def name(self): return 7', space := {'__name__': '__main__'})"
    encoded = "__import__('cloudburst_runtime.values').values.encode(a.name).data"
    steps = f"a := read(0), {patch}, setattr(type(a), 'name', space['name']), {encoded}"
    assert pickle.loads(told([usual(notebook["Model"]())], steps, tmp_path))() == 7


def test_at_home_it_is_as_it_was_sent_whatever_has_become_of_its_class(notebook: dict[str, Any]) -> None:
    first = usual(notebook["Model"]().inherited)
    notebook["RATE"] = 10
    second = usual(notebook["Model"]().inherited)
    del notebook["Base"].inherited
    assert (pickle.loads(first)(), pickle.loads(second)()) == (6, 30)


def test_two_of_one_value_share_their_tables(tmp_path: Path) -> None:
    log = cell("LINES = []\nclass Log:\n def add(self): LINES.append(1)\n def count(self): return len(LINES)")
    sent = usual((log["Log"]().add, log["Log"]().count))
    add, count = pickle.loads(sent)
    assert (add(), count(), log["LINES"]) == (None, 1, [])
    assert told([sent], "both := read(0), both[0](), both[1]()", tmp_path) == 1


def test_those_of_one_function_have_it_once(notebook: dict[str, Any]) -> None:
    model = notebook["Model"]()
    one, other = pickle.loads(usual([model.inherited, model.inherited]))
    assert one == other
    exec(f"class Long:\n def text(self): return {'a' * 20_000!r}", notebook)
    methods = [notebook["Long"]().text for _ in range(100)]
    usual(methods)
    assert encode(methods).nbytes < 60_000


def test_one_of_a_subclass_that_was_made_elsewhere_has_not_the_variables_of_here(
    notebook: dict[str, Any], tmp_path: Path
) -> None:
    made = "a := type('Local', (read(0),), {'__module__': '__main__'})()"
    encoded = "[__import__('cloudburst_runtime.values').values.encode(a.inherited).data for _ in 'abcd'][-1]"
    back = told([usual(notebook["Model"])], f"{made}, {encoded}", tmp_path)
    notebook["RATE"] = 10
    assert pickle.loads(back)() == 6


HOLDING = """
    import dataclasses
    SLOPE = 2
    def relu(x): return max(SLOPE * x, 0)
    def twice(x): return 2 * x
    def is_plain(layer): return layer.act == relu
    def deep(x): return -x
    def deepest(): return deep
    class Layer:
        def __init__(self, act=relu): self.act = act
        def is_usual(self): return self.act == relu
        def is_twice(self): return [self.act == twice for _ in "."][0]
        def is_deep(self): return self.act == deepest()
        def is_own(self): return self.act == type(self).is_usual
    class Dense(Layer): ...
    class Keyed:
        def __init__(self, *, act=relu): self.act = act
        def is_usual(self): return self.act == Keyed().act
    class Checked:
        def __init__(self, act=relu, check=is_plain): self.act, self.check = act, check
    class Bound:
        def __init__(self): self.act, self.check = relu, self.is_usual
        def is_usual(self): return self.act == relu
    class Other:
        def __init__(self, act): self.act = act
        def is_usual(self): return self.act == relu
    @dataclasses.dataclass
    class Settings:
        act: object = relu
        def is_usual(self): return self.act == relu
    """


@pytest.mark.parametrize("text", ["Layer()", "Dense()", "Layer(twice)", "Settings()", "Keyed()"])
def test_nor_is_one_whose_object_holds_a_function_that_it_names(text: str) -> None:
    value = eval(text, cell(HOLDING))
    usual(value)
    whole = bytecodes(lambda: pickle.loads(dumps_by_value(value)))
    assert bytecodes(lambda: decode(encode(value))) < whole / 2


@pytest.mark.parametrize(
    ("text", "asked"),
    [
        ("[Layer()]", "is_usual"),
        ("[Dense(), Layer()]", "is_usual"),
        ("[Settings()]", "is_usual"),
        ("[Keyed()]", "is_usual"),
        ("[Layer(twice)]", "is_twice"),
        ("[Layer(deep)]", "is_deep"),
        ("[Layer(Layer.is_usual)]", "is_own"),
        ("[Layer(), Other(relu)]", "is_usual"),
        ("[Other(relu), Settings(), Layer()]", "is_usual"),
    ],
)
def test_that_function_is_one_in_object_and_class(text: str, asked: str, tmp_path: Path) -> None:
    value = eval(text, cell(HOLDING))
    usual(value)
    sent = [encode(value).data] * 2
    assert told(sent, f"[all(each.{asked}() for each in read(n)) for n in (0, 1)]", tmp_path) == [True, True]


def test_it_arrives_with_what_it_had_captured_also_where_its_class_is_defined(tmp_path: Path) -> None:
    made = cell(HOLDING)
    usual(layer := made["Layer"]())
    before = encode(layer)
    made["SLOPE"] = 3
    usual(layer)
    after = encode(layer)
    assert (decode(before).act(1), decode(after).act(1)) == (2, 3)
    assert told([before.data, after.data], "[read(n).act(1) for n in (0, 1, 0)]", tmp_path) == [2, 3, 2]


def test_it_is_one_in_a_class_and_its_subclass_also_when_they_are_first_sent(tmp_path: Path) -> None:
    sent = encode(eval("[Dense(), Layer()]", cell(HOLDING))).data
    assert told([sent], "[each.is_usual() for each in read(0)]", tmp_path) == [True, True]


def test_two_that_an_object_holds_share_each_other_where_its_class_is_defined() -> None:
    made = cell(HOLDING)
    usual(checked := made["Checked"]())
    back = decode(encode(checked))
    assert back.check(back)


def test_so_do_one_and_a_bound_method() -> None:
    usual(bound := cell(HOLDING)["Bound"]())
    assert decode(encode(bound)).check()
