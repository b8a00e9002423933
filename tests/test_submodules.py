"""The modules within packages that a function names go along with it, however many others are imported."""

import pickle
import subprocess
import sys
import types
import xml.etree.ElementTree
from unittest import mock

import cloudpickle
from cloudpickle.cloudpickle import _find_imported_submodules
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.by_value import submodules
from cloudburst_runtime.values import decode, encode

PATHS = st.lists(st.lists(st.sampled_from("abcd"), max_size=3).map(lambda rest: ["tree", *rest]), max_size=6)


def module_called(name):
    module = types.ModuleType(name)
    module.__package__ = name
    return module


@given(imported=PATHS, named=PATHS)
def test_they_are_those_that_a_search_through_all_modules_finds(imported, named):
    names = {"tree"} | {".".join(path[: end + 1]) for path in imported for end in range(len(path))}
    modules = {name: module_called(name) for name in names}
    function = eval(f"lambda: [tree, {', '.join(map('.'.join, named))}]", {"tree": modules["tree"]})
    with mock.patch.dict(sys.modules, modules):
        expected = _find_imported_submodules(function.__code__, [modules["tree"]])
        assert set(submodules(function)) == set(expected)


def test_a_process_that_has_not_imported_them_can_call_the_function():
    def tags(texts):
        return " ".join(xml.etree.ElementTree.fromstring(text).tag for text in texts)

    program = "import pickle, sys; assert pickle.load(sys.stdin.buffer)(['<a/>']) == 'a'"
    subprocess.run([sys.executable, "-c", program], input=encode(tags).data, check=True, timeout=120)


def test_other_modules_are_not_looked_at_and_cloudpickle_stays_as_it_is(monkeypatch):
    looks = []

    class Name(str):
        def startswith(self, prefix):
            looks.append(prefix)
            return False

    monkeypatch.setitem(sys.modules, Name("unrelated"), module_called("unrelated"))
    assert decode(encode(lambda: xml.etree))() is xml.etree
    assert not looks
    assert pickle.loads(cloudpickle.dumps(lambda: xml.etree))() is xml.etree
    assert looks


def test_one_whose_import_is_forbidden_is_left_out(monkeypatch):
    monkeypatch.setitem(sys.modules, "xml.optional", None)
    assert decode(encode(lambda wanted: wanted and xml.optional))(False) is False


def test_one_with_a_class_of_its_own_goes_by_its_name(monkeypatch):
    odd = type("WithProperties", (types.ModuleType,), {})("xml.odd")
    monkeypatch.setitem(sys.modules, "xml.odd", odd)
    monkeypatch.setattr(xml, "odd", odd, raising=False)
    assert decode(encode(lambda: xml.odd))() is odd
    assert decode(encode(lambda: odd))() is odd


def test_unless_that_says_how_it_is_pickled(monkeypatch):
    odd = type("Settings", (types.ModuleType,), {"__reduce__": lambda self: (int, (3,))})("odd")
    monkeypatch.setitem(sys.modules, "odd", odd)
    assert decode(encode(lambda: odd))() == 3
