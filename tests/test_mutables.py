"""A class is pickled once with the tables that it reads, and each object still has them as they were."""

from __future__ import annotations

import gc
import pickle
import weakref
from pathlib import Path
from typing import Any

import pytest

from cloudburst_runtime import definitions, mutables
from cloudburst_runtime.by_value import ValuePickler, dumps_by_value
from cloudburst_runtime.series import Series
from cloudburst_runtime.values import decode, encode
from tests.packing import cell, told, usual
from tests.test_growth import bytecodes

READER = """
    import collections, dataclasses, numpy, types
    @dataclasses.dataclass
    class Settings:
        rate: object = 1
    @dataclasses.dataclass(slots=True)
    class Slotted:
        rate: object = 1
    T = %s
    class Base:
        def inherited(self): return T
    @dataclasses.dataclass
    class Reader(Base):
        held: object = None
        def table(self): return T
    class Other:
        def table(self): return T
    """
CHANGES = [
    ("{'m': 1}", "T['m'] = True"),
    ("{'m': 1}", "T['km'] = T.pop('m')"),
    ("{'a': 1, 'b': 1}", "T['a'] = T.pop('a')"),
    ("[0.0]", "T[0] = -0.0"),
    ("[]", "T.append(T)"),
    ("[[1, 1], [1]]", "T[1].append(T[0].pop())"),
    ("({'a': ([1],)},)", "T[0]['a'][0][0] = 2"),
    ("{1, 2}", "T ^= {2, 3}"),
    ("collections.Counter('aab')", "T['a'] += 1"),
    ("collections.defaultdict(int)", "T['a']"),
    ("collections.defaultdict(int, dict.fromkeys(range(999)))", "T.default_factory = list"),
    ("[*range(999)]", "T[0] = False"),
    ("[*range(999)]", "T[-1] = 998.0"),
    ("[*range(999)]", "T.pop()"),
    ("{str(n): n for n in range(999)}", "T['500'] = 0"),
    ("{str(n): n for n in range(999)}", "T['new'] = T.pop('998')"),
    ("[{'n': n} for n in range(999)]", "T[7]['n'] = 0"),
    ("numpy.eye(2)", "T[0, 1] = 5"),
    ("numpy.eye(2)", "T.resize(4, refcheck=False)"),
    ("Settings()", "T.rate = 2"),
    ("Settings([])", "T.rate.append(2)"),
    ("Settings()", "T.__dict__ = {'rate': 3}"),
    ("Slotted()", "T.rate = 2"),
    ("types.SimpleNamespace(a=1)", "T.b = vars(T).pop('a')"),
]
RUNTIME = "__import__('cloudburst_runtime.values')"


def is_defined(data: bytes) -> bool:
    return definitions.__name__.encode() in data


@pytest.mark.parametrize("table", dict(CHANGES))
def test_it_is_not_pickled_again_with_each_object(table: str) -> None:
    usual(value := cell(READER % table)["Reader"]())
    whole = bytecodes(lambda: pickle.loads(dumps_by_value(value)))
    assert bytecodes(lambda: decode(encode(value))) < whole / 4


@pytest.mark.parametrize(("table", "change"), CHANGES)
def test_a_change_goes_with_the_next_object_and_a_readers_is_undone(
    tmp_path: Path, table: str, change: str
) -> None:
    made = cell(READER % table)
    first, old = usual(made["Reader"]()), repr(made["T"])
    exec(change, made)
    second, new = encode(made["Reader"]()).data, repr(made["T"])
    # The first look at a long table imports a module, after which a class is read anew.
    steps = f"""read(0), read(0), [
        type(read(0)).table is type(read(0)).table and (v := read(0)).table() is v.inherited(),
        exec({change!r}, dict(T=(item := read(0)).table())),
        {RUNTIME}.values.encode(item).data,
        *(repr(read(n).table()) for n in (0, 1, 0)),
    ]"""
    is_kept, _, sent_on, *shown = told([first, second], steps, tmp_path)
    assert old != new
    assert is_kept
    assert shown == [old, new, old]
    assert told([sent_on], "repr(read(0).table())", tmp_path) == new


@pytest.mark.parametrize(
    ("table", "held", "question"),
    [
        ("{}", "T", "v.held is v.table()"),
        ("{'a': ([],)}", "T['a']", "v.held[0] is v.table()['a'][0]"),
        ("[]", "T.append", "v.held.__self__ is v.table()"),
        ("numpy.eye(40)[0]", "T", "v.held is v.table()"),
        ("Slotted()", "T", "v.held is v.table()"),
        ("Settings([])", "Settings(T.rate)", "v.held.rate is v.table().rate"),
        ("[]", "Other()", "v.held.table() is v.table()"),
        ("[]", "Base()", "v.held.inherited() is v.table()"),
        ("[]", "lambda: T", "v.held() is v.table()"),
    ],
)
def test_what_is_one_here_is_one_there(tmp_path: Path, table: str, held: str, question: str) -> None:
    made = cell(READER % table)
    sent = [usual(made["Reader"]()), encode(eval(f"Reader({held})", made)).data]
    assert told(sent, f"read(0), v := read(1), {question}", tmp_path)


def test_objects_of_the_family_need_no_definitions_of_their_own() -> None:
    made = cell(READER % "Settings()")
    sent = usual(eval("Reader([Base(), Settings()])", made))
    assert is_defined(sent)
    assert len(sent) < len(usual(made["Reader"]())) + 100


def test_a_function_does_not_see_what_another_does_to_a_table(tmp_path: Path) -> None:
    steps = f"""
        one := {RUNTIME}.editions.Edition(), other := type(one)(),
        other.enter(), read(0), one.enter(), kept := read(0),
        other.enter(), read(0).table().append(1), one.enter(), kept.table()"""
    assert told([usual(cell(READER % "[]")["Reader"]())], steps, tmp_path) == []


def test_after_a_value_that_was_pickled_twice_the_class_is_left_alone_for_a_while() -> None:
    made = cell(READER % "[]")
    encode(eval("Reader(T)", made))
    apart = [is_defined(encode(made["Reader"]()).data) for _ in range(definitions.AGAIN_AFTER + 1)]
    assert apart == [False] * definitions.AGAIN_AFTER + [True]


@pytest.mark.parametrize(
    "table",
    [
        f"[0] * {mutables.ITEMS_MAX + 1}",
        f"[bytes({definitions.BYTES_MAX // 64}) for _ in range(64)]",
        f"numpy.zeros({mutables.ARRAY_BYTES_MAX + 1}, 'u1')",
        "numpy.array([{}])",
        "numpy.frombuffer(bytes(8))",
        "[bytearray()]",
        "type('Own', (), {'__getstate__': lambda self: None})()",
        "type('Own', (bytearray,), {})()",
    ],
)
def test_what_is_too_large_or_may_change_unseen_is_not_remembered(table: str) -> None:
    cls = cell(READER % table)["Reader"]
    usual(cls())
    assert not any(cls in known.classes for known in definitions._read.values())


def test_tables_that_were_replaced_are_let_go() -> None:
    made: dict[str, Any] = cell(READER % "{1}")
    first = weakref.ref(made["T"])
    usual(made["Reader"]())
    made["T"] = {2}
    usual(made["Reader"]())
    gc.collect()
    assert first() is None


def test_no_more_bytes_are_kept_than_may_be() -> None:
    for number in range(20):
        table = [bytes(definitions.BYTES_MAX // 64) for _ in range(32)]
        usual(type(f"Heavy{number}", (), {"table": table})())
        kept = sum(len(known.data) for known in definitions._read.values())
        assert 0 < kept <= definitions.KEPT_BYTES_MAX + definitions.BYTES_MAX


@pytest.mark.parametrize("cls", ["Reader", "Other"])
def test_values_have_a_long_definition_as_their_one_buffer_so_that_calls_share_it(cls: str) -> None:
    made = cell(READER % "[*range(9_999)]")
    *_, one, other = (encode((made[cls](), number)) for number in range(4))
    assert len(one.data) < 300
    assert len(one.buffers) == 1
    assert one.buffers == other.buffers
    definitions.forget()
    assert type(decode(one.copied(writable=True))[0]) is made[cls]


def test_what_moves_from_one_slot_to_another_is_noticed(tmp_path: Path) -> None:
    made = cell(READER % "type('Two', (), {'__slots__': ('a', 'b')})(); T.a = 1")
    usual(made["Reader"]())
    exec("T.b = T.a; del T.a", made)
    assert told([encode(made["Reader"]()).data], "read(0).table().b", tmp_path) == 1


def test_an_array_that_two_classes_of_a_family_read_counts_once() -> None:
    cls = cell(READER % f"numpy.zeros({mutables.ARRAY_BYTES_MAX}, 'u1')")["Reader"]
    usual(cls())
    assert definitions.definition(cls, pytest.fail)


@pytest.mark.parametrize("order", [1, -1])
def test_a_function_in_a_table_is_the_one_that_another_class_has(tmp_path: Path, order: int) -> None:
    made = cell("def relu(): ...\nclass Names: of = {relu: 'relu'}\nclass Layer: act = relu")
    sent = usual([made["Names"], made["Layer"]][::order])
    assert told([sent], f"v := read(0)[::{order}], v[0].of[v[1].act]", tmp_path) == "relu"


@pytest.mark.parametrize(("table", "part"), [("[0]", ""), ("[[0]]", "[0]"), ("numpy.zeros(1)", "[:]")])
def test_a_table_that_a_reader_has_kept_is_its_own(tmp_path: Path, table: str, part: str) -> None:
    steps = f"kept := [read(0).table(){part} for _ in 'abc'], kept[2].__setitem__(0, 1), int(kept[1][0])"
    assert told([usual(cell(READER % table)["Reader"]())], steps, tmp_path) == 0


def test_of_a_long_table_that_is_edited_both_ends_keep_one_version(tmp_path: Path) -> None:
    definitions.forget()
    made, sent = cell(READER % "[*range(9_999)]"), []
    for made["T"][0] in range(3):
        sent += [ValuePickler.dumps(made["Reader"]()) for _ in range(30)]
    assert len(definitions._read) == 1
    assert told(sent, f"[*map(read, range(90))], len({RUNTIME}.definitions._read)", tmp_path) == 1


@pytest.mark.parametrize(("uses", "pays"), [(3, False), (30, True)])
def test_a_table_that_changes_is_remembered_only_if_that_pays(uses: int, pays: bool) -> None:
    made, apart = cell(READER % "[0]"), []
    for made["T"][0] in range(10):
        series = Series()
        apart.append([is_defined(encode(made["Reader"](), series=series).data) for _ in range(uses)])
    assert (apart[0], apart[-1]) == ([True] * uses, [pays] * uses)


def test_a_long_table_is_not_looked_through_for_a_class_that_is_sent_twice() -> None:
    value = cell(READER % "[0] * 9_999")["Reader"]()
    assert [is_defined(encode(value).data) for _ in range(3)] == [False, False, True]


def test_after_a_row_without_a_definition_the_next_is_pickled_the_plain_way() -> None:
    value, series = cell(READER % "[]")["Reader"](), Series()
    for _ in range(4):
        encode(value, series=series)
    assert series.checked
    encode({"plain": [*range(99)]}, series=series)
    assert not series.checked


def test_a_long_text_is_in_no_definition() -> None:
    assert not is_defined(usual(cell(READER % f"['a' * {definitions.TEXT_BYTES_MAX + 1}]")["Reader"]()))


def test_what_a_hook_adds_to_a_table_as_a_class_is_unpickled_does_not_stay(tmp_path: Path) -> None:
    made = cell("""
        class Base:
            names = []
            def __init_subclass__(cls): Base.names.append(cls.__name__)
        class Sub(Base): ...
        """)
    assert told([usual(made["Sub"]())], "[[*read(0).names] for _ in 'ab'][-1]", tmp_path) == ["Sub"]
