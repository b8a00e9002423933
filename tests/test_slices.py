"""Of a module beside the notebook, a value takes along what its code uses; and all of it, in doubt."""

from __future__ import annotations

import sys
import textwrap
import types

import pytest

from cloudburst_runtime.by_value import BY_VALUE, dumps_by_value
from cloudburst_runtime.executor import hints
from cloudburst_runtime.values import decode, encode
from tests.packing import cell, elsewhere, forget_modules
from tests.test_definitions import told, usual
from tests.test_growth import bytecodes

FRAME = "type('', (), {'query': lambda text: eval(text.strip('@'), sys._getframe(1).f_globals)})"
MODULES = {
    "kit": """
        import colorsys, other
        from graphlib import CycleError
        LIMIT = 7
        def above(frame): return frame.query("@LIMIT"), frame.query("colorsys.ONE_THIRD")
        class Model:
            def above(self, frame): return frame.query("@LIMIT"), frame.query("colorsys.ONE_THIRD")
        QUERY, QUERIES = "@LIMIT", {"above": "@LIMIT"}
        def by_constant(frame): return frame.query(QUERY)
        def by_table(frame): return frame.query(QUERIES["above"])
        def by_default(frame, text=QUERY): return frame.query(text)
        def by_keyword(frame, *, text=QUERY): return frame.query(text)
        def local():
            "Not @UNUSED."
            class Local: limit = LIMIT
            return Local.limit
        RATE, UNUSED = 2, "ballast"
        def scale(x): return RATE * x
        def even(n): return n == 0 or other.odd(n - 1)
        class Base: ...
        class Kind(Base): ...
        def kinds(): return len(Base.__subclasses__())
        """,
    "kit.inner": "ONE, UNUSED = 1, 'ballast'",
    "other": "import kit, sched\ndef odd(n): return n != 0 and kit.even(n - 1)",
}


@pytest.fixture
def kit(monkeypatch):
    made = {name: types.ModuleType(name) for name in MODULES}
    for name, module in made.items():
        monkeypatch.setitem(sys.modules, name, module)
    for name, text in MODULES.items():
        exec(textwrap.dedent(text), vars(made[name]))
    vars(made["kit"]).update(inner=made["kit.inner"], __package__="kit")
    BY_VALUE.set(made.values())
    yield made["kit"]
    forget_modules()


@pytest.fixture(
    params=["def f(): {}", "class C:\n  def __call__(self): {}\nf = C()"], ids=["function", "object"]
)
def doing(request, kit):
    return lambda body: cell(request.param.format(body), kit=kit)["f"]


@pytest.mark.parametrize(
    "text",
    [
        "kit.scale(3)",
        "[kit.RATE for _ in 'ab']",
        "kit.inner.ONE",
        "kit.local()",
        "kit.RATE or kit.RATE.eval()",
        "kit.even(5)",
        "kit.RATE.real + kit.scale(1)",
    ],
)
def test_what_is_not_used_stays_behind(doing, text, tmp_path):
    f = doing(f"return {text}")
    assert b"ballast" not in encode(f).data + usual(f)
    assert elsewhere(usual(f), "(f(), {'colorsys', 'graphlib', 'sched'} <= set(sys.modules))", tmp_path) == (
        f(),
        True,
    )


@pytest.mark.parametrize(
    "body",
    [
        "return getattr(kit, 'UNUSED')",
        "return vars(kit.inner)['UNUSED']",
        "return kit.__dict__['UNUSED']",
        "same = kit; return same.UNUSED",
        "return (kit if kit.RATE else None).UNUSED",
        "return kit.RATE, globals()['kit'].UNUSED",
        "return kit.RATE, getattr(__import__('builtins'), 'eval')('kit.UNUSED')",
        "return kit.kinds()",
        "return kit.RATE, (lambda: 0).__globals__['kit'].UNUSED",
        "import sys; return kit.RATE, sys._getframe().f_globals['kit'].UNUSED",
    ],
)
def test_code_that_may_look_for_more_finds_all(doing, body, tmp_path):
    f = doing(body)
    assert elsewhere(usual(f), "f()", tmp_path) == f()


@pytest.mark.parametrize("step", [1, -1])
def test_it_is_one_module_for_all_of_a_value(kit, doing, step, tmp_path):
    reads, writes = doing("return kit.inner.ONE"), doing("kit.inner.ONE = 5")
    usual(reads)
    for other, change in (writes, "f['other']()"), (kit.inner, "setattr(f['other'], 'ONE', 5)"):
        value = dict([("reads", reads), ("other", other)][::step])
        assert elsewhere(usual(value), f"{change} or f['reads']()", tmp_path) == 5


def test_a_change_of_the_module_goes_with_the_next_value(kit, doing, tmp_path):
    f = doing("return kit.scale(kit.inner.ONE)")
    sent = []
    for module, name, part in (kit, "RATE", 3), (kit.inner, "ONE", 7), (kit, "scale", str):
        usual(f)
        setattr(module, name, part)
        sent.append(encode(f).data)
    assert told(sent, "[read(n)() for n in range(3)]", tmp_path) == [3, 21, "7"]


def test_what_has_come_can_be_sent_on(doing, tmp_path):
    again = "bytes(__import__('cloudburst_runtime.values').values.encode(f).data)"
    assert elsewhere(elsewhere(usual(doing("return kit.even(4)")), again, tmp_path), "f()", tmp_path) is True


def test_a_class_that_uses_a_module_is_not_pickled_again_with_each_object(kit):
    value = cell("class C:\n  def go(self): return kit.scale(1)", kit=kit)["C"]()
    usual(value)
    assert bytecodes(lambda: encode(value)) < bytecodes(lambda: encode(type(value).go)) / 2


@pytest.mark.parametrize("text", ["kit.above", "kit.Model().above", "kit.other.above"])
def test_a_query_finds_imports_and_its_variables_in_its_callers_globals(kit, doing, text, tmp_path):
    kit.other.above = kit.above
    assert elsewhere(usual(doing(f"return {text}")), f"f()({FRAME})", tmp_path) == (7, 1 / 3)


@pytest.mark.parametrize("how", ["constant", "table", "default", "keyword"])
def test_the_text_of_a_query_need_not_be_in_the_code(doing, how, tmp_path):
    assert elsewhere(usual(doing(f"return kit.by_{how}")), f"f()({FRAME})", tmp_path) == 7


def test_a_registry_has_each_class_once(kit, doing, tmp_path):
    text = "class Root:\n  def __init_subclass__(cls): ALL.append(cls)\nALL = []\nclass Leaf(Root): ..."
    exec(text, vars(kit))
    assert elsewhere(usual(doing("return len(kit.ALL)")), "f()", tmp_path) == 1


def test_a_submodule_that_is_reached_by_way_of_a_module_is_imported(kit, doing, tmp_path):
    exec("import xml.dom\ndef node(): return xml.dom.Node", vars(kit))
    assert elsewhere(usual(doing("return kit.xml.dom.Node.TEXT_NODE")), "f()", tmp_path) == 3


def test_a_module_that_makes_up_attributes_goes_whole(kit, doing):
    exec("def __getattr__(name): raise AttributeError(name)", vars(kit))
    assert b"ballast" in usual(doing("return kit.RATE"))


def test_who_misses_something_in_a_slice_is_told_why(kit, monkeypatch):
    came = decode(encode(cell("def f(): kit.RATE", kit=kit)["f"]))
    monkeypatch.delitem(sys.modules, "kit")
    with pytest.raises(AttributeError) as caught:
        eval("kit.UNUSED", came.__globals__)
    hints._explain_slices(caught.value)
    assert "write kit.UNUSED" in caught.value.__notes__[0]


def test_a_module_that_makes_up_attributes_is_not_asked_as_it_is_filled(kit, doing, tmp_path):
    exec("def __getattr__(name): return {'LAZY': 4}[name]", vars(kit.inner))
    kit.also = kit.inner
    assert elsewhere(usual(doing("return kit.inner.LAZY")), "f()", tmp_path) == 4


def test_modules_that_import_each_other_travel_where_nothing_is_sliced_too(doing, tmp_path):
    with BY_VALUE.registered():
        assert elsewhere(dumps_by_value(doing("return kit.even(4)")), "f()", tmp_path) is True


@pytest.mark.parametrize("ask", ["typing.get_type_hints", "get_type_hints"])
def test_annotations_that_are_texts_can_be_looked_up(kit, doing, ask, tmp_path):
    exec("import typing\nfrom typing import get_type_hints\ndef take(x: 'Base'): ...", vars(kit))
    exec(f"def taken(): return {ask}(take)['x'].__name__", vars(kit))
    assert elsewhere(usual(doing("return kit.taken()")), "f()", tmp_path) == "Base"
