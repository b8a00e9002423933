"""Items that leave their classes to a glossary arrive as those that are encoded by themselves."""

from __future__ import annotations

import pickle
import sys
import types
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.by_value import BY_VALUE
from cloudburst_runtime.glossary import ItemPickles, reader
from cloudburst_runtime.values import decode_own, encode
from tests.packing import cell, elsewhere, forget_modules, usual
from tests.test_definitions import CLASSES, VALUES
from tests.test_growth import bytecodes

ROOM = 60_000
NOTEBOOK = cell(CLASSES + "\n    import decimal, uuid, numpy as np")
TEXTS = [
    *VALUES,
    *("Item", "math.floor", "type(None)", "1j", "bytearray(b'a')", "uuid.UUID(int=1)"),
    *("datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC)", "pathlib.Path('a')", "decimal.Decimal('1.10')"),
    *("collections.defaultdict(list, a=[1])", "collections.deque([1], 3)", "np.float32(1)", "np.str_('a')"),
    *("np.arange(3)", "np.ones((2, 40)).T", "np.frombuffer(b'12345678')", "np.array(['a', None])"),
]
items = st.recursive(
    st.sampled_from(TEXTS).map(lambda text: eval(text, NOTEBOOK)) | st.integers() | st.text(max_size=2),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=1), inner, max_size=2),
    max_leaves=4,
)


def begun(*values: object) -> ItemPickles:
    """Such as have seen an item that is not plain, after these were sent a few times."""
    for value in values:
        usual(value)
    pickles = ItemPickles(ROOM)
    assert pickles.of(range(1)) is None
    return pickles


def described(value: Any) -> Any:
    if isinstance(value, list | dict):
        parts = value.items() if isinstance(value, dict) else enumerate(value)
        return type(value), [(key, described(part)) for key, part in parts]
    return type(value), repr(value), str(getattr(value, "flags", "")).count("WRITEABLE : True")


@given(st.lists(items, max_size=5), st.randoms(use_true_random=False))
def test_they_arrive_alike_in_any_order(values, random):
    pickles = begun(*values)
    pairs = [(value, pickles.of(value)) for value in values]
    random.shuffle(pairs)
    load = reader(pickle.loads(pickle.dumps(pickles.glossary)))
    for value, data in pairs:
        assert described(load(data)) == described(decode_own(encode(value)))


def test_what_is_one_in_an_item_stays_one_and_is_not_anothers():
    item = NOTEBOOK["Item"](1.0)
    pickles = begun(item)
    sent = [pickles.of([item, item.tags, item]) for _ in range(2)]
    first, second = map(reader(pickles.glossary), sent)
    assert all(got[0] is got[2] and got[0].tags is got[1] for got in (first, second))
    assert first[1] is not second[1]


def test_an_object_takes_a_small_part_of_the_work():
    item = NOTEBOOK["Old"](1, 2)
    pickles = begun(item)
    pickles.of(item)
    load = reader(pickles.glossary)
    assert bytecodes(lambda: load(pickles.of(item))) < bytecodes(lambda: decode_own(encode(item))) / 3


def test_each_finds_its_class_as_it_was_sent(tmp_path: Path):
    counted = cell("class Counted:\n count = 0\n def more(self): Counted.count += 1; return self.count")
    pickles = begun(item := counted["Counted"]())
    sent = [pickles.of(item) for _ in range(3)]
    load = "__import__('cloudburst_runtime.glossary').glossary.reader(f[0])"
    counts = f"[each.more() for each in map({load}, f[1])]"
    assert elsewhere(pickle.dumps((pickles.glossary, sent)), counts, tmp_path) == [1, 1, 1]


def test_other_classes_cost_an_item_nothing():
    first, *others = (cell(f"class Kind{at}: pass")[f"Kind{at}"]() for at in range(10))
    work = []
    for items in ([first], [first, *others]):
        pickles = begun(*items)
        assert all(map(pickles.of, items))
        load = reader(pickles.glossary)
        work.append(bytecodes(lambda pickles=pickles, load=load: load(pickles.of(first))))
    assert work[0] == work[1]


def test_nor_does_it_undo_what_was_done_to_them(tmp_path: Path):
    pickles = begun(item := cell("class Unit: name = 'm'")["Unit"]())
    sent = pickles.of(item), pickles.of(range(2))
    load = "(load := __import__('cloudburst_runtime.glossary').glossary.reader(f[0]))"
    steps = f"(unit := {load}(f[1]), setattr(type(unit), 'name', 'km'), load(f[2]), unit.name)[-1]"
    assert elsewhere(pickle.dumps((pickles.glossary, *sent)), steps, tmp_path) == "km"


def test_none_is_given_a_class_that_has_changed_since():
    cls = cell("class Unit: name = 'm'")["Unit"]
    pickles = begun(cls())
    assert pickles.of(cls())
    cls.name = "km"
    assert pickles.of(cls()) is None


@pytest.mark.parametrize(
    "text",
    [
        "item = lambda: 0",
        "import functools\n@functools.cache\ndef item(): pass",
        "import typing\nitem = typing.TypeVar('item')",
        "import math as item",
        "class Shares:\n table = []\nitem = Shares(); item.own = Shares.table",
        f"item = [range(1), bytes({ROOM})]",
        f"class Long: text = '.' * {ROOM}\nitem = Long()",
        "import smtplib\nitem = smtplib.SMTPSenderRefused(1, 'a', 'b')",
        "import numpy\nitem = numpy.frombuffer(bytes(8_000))",
    ],
)
def test_others_get_none_and_end_it(text):
    pickles = begun(item := cell(text)["item"])
    before = pickles.of(range(2))
    assert (pickles.of(item), pickles.of(range(3))) == (None, None)
    assert reader(pickles.glossary)(before) == range(2)


def test_a_class_of_a_module_beside_the_notebook_goes_by_value(tmp_path: Path, monkeypatch):
    module = types.ModuleType("shapes")
    exec("class Dot:\n def __repr__(self): return 'a dot'", vars(module))
    monkeypatch.setitem(sys.modules, "shapes", module)
    BY_VALUE.set([module])
    try:
        pickles = begun(module.Dot())
        sent = pickles.of(module.Dot())
    finally:
        forget_modules()
    read = "repr(__import__('cloudburst_runtime.glossary').glossary.reader(f[0])(f[1]))"
    assert elsewhere(pickle.dumps((pickles.glossary, sent)), read, tmp_path) == "a dot"


def test_an_entry_that_cannot_be_read_fails_no_item_before_it(monkeypatch):
    module = types.ModuleType("gone")
    exec("class Dot: pass", vars(module))
    monkeypatch.setitem(sys.modules, "gone", module)
    pickles = begun()
    first, second = pickles.of(range(2)), pickles.of(module.Dot())
    del sys.modules["gone"]
    load = reader(pickles.glossary)
    assert load(first) == range(2)
    with pytest.raises(ModuleNotFoundError):
        load(second)


@pytest.mark.parametrize("times", [1, 2])
def test_what_is_raised_only_once_is_not_the_items_fault(times):
    class Raises:
        def __reduce__(self):
            if left:
                raise left.pop()
            return dict, ()

    left, pickles = [TimeoutError()] * times, begun()
    if times == 1:
        with pytest.raises(TimeoutError):
            pickles.of(Raises())
    else:
        assert pickles.of(Raises()) is None
