"""Values survive their encoding; canonical bytes are equal exactly if the values are."""

from __future__ import annotations

import copyreg
import enum
import logging
import math
import random
import signal
import subprocess
import sys
import threading
import types
from collections import Counter, OrderedDict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from fractions import Fraction
from typing import Any

import cloudpickle
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.by_value import BY_VALUE, Pickler
from cloudburst_runtime.canonical import all_canonical, canonical, from_canonical
from cloudburst_runtime.errors import SerializationError
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import Put
from cloudburst_runtime.spelling import OUT_OF_BAND_BYTES_MIN
from cloudburst_runtime.streams import LONG_BYTES_MIN
from cloudburst_runtime.values import (
    ALIGNED_BYTES_MAX,
    Value,
    decode,
    decode_own,
    encode,
    encode_by_value,
    encode_numbers,
    explain,
    size_of_number,
)
from cloudburst_runtime.wire import pack, unpack
from tests.interrupted import at_each_point
from tests.packing import forget_modules

plain = st.none() | st.booleans() | st.integers() | st.floats() | st.text() | st.binary()
comparable = st.recursive(
    plain,
    lambda inner: st.lists(inner, max_size=3).map(tuple) | st.frozensets(inner, max_size=3),
    max_leaves=8,
)


def same(left: object, right: object) -> bool:
    """Equal and of one type, all the way down; all nans are one."""
    if type(left) is not type(right):
        return False
    if isinstance(left, float) and math.isnan(left):
        return math.isnan(right)  # type: ignore[arg-type]
    if isinstance(left, tuple):
        return len(left) == len(right) and all(map(same, left, right))  # type: ignore[arg-type]
    if isinstance(left, frozenset):
        unmatched = list(right)  # type: ignore[call-overload]
        for part in left:
            found = [other for other in unmatched if same(part, other)]
            if not found:
                return False
            unmatched.remove(found[0])
        return not unmatched
    return left == right


# ---------------------------------------------------------------- canonical bytes


@given(comparable.filter(lambda value: "nan" not in repr(value)))
def test_canonical_round_trip(value: object) -> None:
    assert same(from_canonical(canonical(value)), value)


@given(comparable, comparable)
def test_canonical_bytes_are_equal_exactly_if_the_values_are(left: object, right: object) -> None:
    if "nan" not in repr((left, right)):
        assert (canonical(left) == canonical(right)) is same(left, right)


def test_one_true_and_one_point_zero_are_three() -> None:
    assert len({canonical(1), canonical(True), canonical(1.0)}) == 3
    assert len({canonical((1,)), canonical((True,)), canonical((1.0,))}) == 3
    assert len({canonical("a"), canonical(b"a"), canonical(("a",)), canonical(frozenset({"a"}))}) == 4


def test_one_zero_and_one_nan() -> None:
    assert canonical(-0.0) == canonical(0.0)
    assert canonical((-0.0,)) == canonical((0.0,))
    assert canonical(-math.nan) == canonical(math.nan) == canonical(np.float32("nan"))
    assert math.isnan(from_canonical(canonical(math.nan)))


@pytest.mark.parametrize("value", [2**63 - 1, 2**63, -(2**63), -(2**63) - 1, 2**64])
def test_integers_over_64_bits(value: int) -> None:
    assert from_canonical(canonical(value)) == value


def test_integers_of_many_digits() -> None:
    assert from_canonical(canonical(-(10**5000))) == -(10**5000)


class Colour(enum.StrEnum):
    RED = "red"


class Level(enum.IntEnum):
    HIGH = 3


@pytest.mark.parametrize(
    ("value", "held"),
    [
        (np.int64(3), 3),
        (np.float32(0.5), 0.5),
        (np.float64(0.5), 0.5),
        (np.bool_(True), True),
        (np.array(7), 7),
        (np.str_("a"), "a"),
        (Colour.RED, "red"),
        (Level.HIGH, 3),
    ],
)
def test_scalars_and_subclasses_are_what_they_hold(value: object, held: object) -> None:
    assert canonical(value) == canonical(held)


@pytest.mark.parametrize(
    "value",
    [
        [1],
        {1},
        {"a": 1},
        object(),
        1j,
        np.longdouble(1),
        np.datetime64("2024-01-01", "ns"),
        np.array([1]),
        ([],),
    ],
)
def test_what_cannot_be_compared_is_refused(value: object) -> None:
    with pytest.raises(SerializationError, match="is none of them"):
        canonical(value)


def test_strings_that_are_no_unicode_and_deep_nesting_are_refused() -> None:
    with pytest.raises(SerializationError, match="valid Unicode"):
        canonical("\ud800")
    deep: object = 1
    for _ in range(100_000):
        deep = (deep,)
    with pytest.raises(SerializationError, match="nested too deeply"):
        canonical(deep)


@given(st.binary(max_size=12))
def test_any_bytes_decode_or_are_refused(data: bytes) -> None:
    try:
        value = from_canonical(data)
    except SerializationError:
        return
    hash(value)


def test_canonical_bytes_do_not_depend_on_the_hash_seed() -> None:
    code = (
        "from cloudburst_runtime.canonical import canonical;"
        "print(canonical(frozenset({'a', 'b', 'c', ('d', frozenset({'e', 'f'}))})).hex())"
    )
    path = ":".join(sys.path)
    seen = {
        subprocess.run(
            [sys.executable, "-c", code],
            env={"PYTHONPATH": path, "PYTHONHASHSEED": seed},
            capture_output=True,
            check=True,
        ).stdout
        for seed in ("1", "2")
    }
    assert len(seen) == 1


# ---------------------------------------------------------------- encode and decode


@pytest.mark.parametrize("value", [None, b"", set(), (), [[1, "a"], {"k": 2.5}], "__main__", range(3)])
def test_round_trip(value: object) -> None:
    assert decode(encode(value)) == value


@given(st.lists(plain), st.dictionaries(st.sampled_from("ab"), plain))
def test_arguments_are_encoded_as_one_value(args: list[object], kwargs: dict[str, object]) -> None:
    assert encode_numbers(tuple(args)) == encode((tuple(args), {}))


ARRAYS = {
    "small": np.arange(3),
    "large": np.arange(10_000.0),
    "matrix": np.arange(10_000).reshape(100, 100),
    "fortran": np.asfortranarray(np.arange(10_000).reshape(100, 100)),
    "strided": np.arange(20_000)[::2],
    "column": np.arange(10_000).reshape(100, 100)[:, 1],
    "empty": np.empty((0, 3)),
    "structured": np.zeros(2000, dtype=[("a", "i4"), ("b", "f8")]),
    "text": np.array(["a", "bc"]),
}


@pytest.mark.parametrize("name", ARRAYS)
def test_arrays_over_the_wire(name: str) -> None:
    array = ARRAYS[name]
    put = unpack(pack(Put(1, "k", LWW(1, "w", encode(array)))))
    back = decode(put.lattice.value)
    np.testing.assert_array_equal(back, array)
    assert back.dtype == array.dtype


def test_large_arrays_travel_beside_the_pickle() -> None:
    value = encode({"a": ARRAYS["large"], "b": ARRAYS["small"]})
    assert len(value.data) < OUT_OF_BAND_BYTES_MIN
    assert [buffer.nbytes for buffer in value.buffers] == [80_000]
    assert value.nbytes == len(value.data) + 80_000


def test_frozen_values_decode_to_read_only_arrays() -> None:
    array = decode(encode(np.zeros(4096)).frozen())
    with pytest.raises(ValueError, match="read-only"):
        array[0] = 1


def main_class(source: str, name: str) -> type:
    """A class as a notebook cell makes it: in ``__main__``, findable there by name."""
    namespace: dict[str, object] = {"__name__": "__main__"}
    exec(source, namespace)
    kind = namespace[name]
    assert isinstance(kind, type)
    return kind


POINT = """
class Point:
    def __init__(self, x): self.x = x
    def twice(self): return 2 * self.x
"""


def test_classes_of_main_travel_by_value(monkeypatch: pytest.MonkeyPatch) -> None:
    kind = main_class(POINT, "Point")
    monkeypatch.setattr(sys.modules["__main__"], "Point", kind, raising=False)
    data = pack(Put(1, "k", LWW(1, "w", encode(kind(21)))))
    code = (
        "import sys; from cloudburst_runtime.wire import unpack;"
        "from cloudburst_runtime.values import decode;"
        "print(decode(unpack(sys.stdin.buffer.read()).lattice.value).twice())"
    )
    path = {"PYTHONPATH": ":".join(sys.path)}
    done = subprocess.run([sys.executable, "-c", code], input=data, env=path, capture_output=True, check=True)
    assert done.stdout == b"42\n"


@pytest.fixture
def beside(monkeypatch: pytest.MonkeyPatch) -> Iterator[types.ModuleType]:
    """A module that travels by value."""
    module = types.ModuleType("beside_the_notebook")
    exec("def triple(x): return 3 * x", module.__dict__)
    monkeypatch.setitem(sys.modules, module.__name__, module)
    BY_VALUE.set([module])
    yield module
    BY_VALUE.set([])


def test_modules_beside_the_notebook_travel_by_value(
    beside: types.ModuleType, monkeypatch: pytest.MonkeyPatch
) -> None:
    value = encode(beside.triple)
    monkeypatch.delitem(sys.modules, beside.__name__)
    assert decode(value)(5) == 15


def test_what_only_has_the_name_of_such_a_module_in_it_is_encoded_once(
    beside: types.ModuleType, monkeypatch: pytest.MonkeyPatch
) -> None:
    exec("class Row: pass", beside.__dict__)
    monkeypatch.setattr("cloudburst_runtime.values.encode_by_value", lambda value, _: value)
    name = beside.__name__
    for harmless in ({name: Fraction(1, 3)}, [f"{name}.csv", Counter("ab"), np.arange(2000)]):
        assert decode(encode(harmless))[name if type(harmless) is dict else 0]
    for telling in ({name: beside.Row()}, [{beside.Row: 1}, np.arange(2000)], OrderedDict(a=beside.triple)):
        assert encode(telling) is telling


def test_nor_one_with_an_object_of_a_kind_that_might_be_named_there(
    beside: types.ModuleType, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("cloudburst_runtime.values.encode_by_value", pytest.fail)
    value = {beside.__name__: [1j, logging.getLogger("another")]}
    assert decode(encode(value)) == value


def test_nor_is_a_long_one_encoded_twice_or_read_on_trial(
    beside: types.ModuleType, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("encode_by_value", "refers_to"):
        monkeypatch.setattr(f"cloudburst_runtime.values.{name}", pytest.fail)
    for length in (1, 1_000_000):
        value = {beside.__name__: Fraction(1, 3), "text": "a" * length}
        assert decode(encode(value)) == value


@pytest.mark.parametrize("length", [1, 1_000_000])
def test_what_else_pickle_would_name_in_such_a_module_travels_by_value(
    beside: types.ModuleType, monkeypatch: pytest.MonkeyPatch, length: int
) -> None:
    exec("import functools\n@functools.cache\ndef cached(x): return 2 * x", beside.__dict__)
    beside.__path__ = []
    BY_VALUE.set([beside])
    later = types.ModuleType(f"{beside.__name__}.later")
    exec("def half(x): return x / 2", later.__dict__)
    monkeypatch.setitem(sys.modules, later.__name__, later)
    sent = [encode([Fraction(1), "a" * length, each]) for each in (beside.cached, later.half)]
    for module in (beside, later):
        monkeypatch.delitem(sys.modules, module.__name__)
    assert [decode(each)[2](4) for each in sent] == [8, 2]


def test_a_module_that_was_unloaded_keeps_nothing_from_travelling(
    beside: types.ModuleType, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delitem(sys.modules, beside.__name__)
    assert decode(encode(lambda x: x + 1))(1) == 2


class _Numbered(Exception):
    def __init__(self, number: int) -> None:
        super().__init__(number)
        self.number = number


class _Reduced(_Numbered):
    def __reduce_ex__(self, protocol: Any) -> tuple[type, tuple[int]]:
        return _Reduced, (self.number + 1,)


class _Restored(_Numbered):
    def __setstate__(self, state: dict[str, int] | None) -> None:
        self.number = 5 * (state or {})["number"]


class _Registered(_Numbered):
    pass


def test_an_exception_that_says_how_it_is_pickled_is_asked(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(copyreg.dispatch_table, _Registered, lambda error: (_Registered, (7,)))
    made = [_Numbered(1), _Reduced(1), _Restored(1), _Registered(1)]
    assert [error.number for error in decode(encode_by_value(made))] == [1, 2, 5, 7]


class _Meeting:
    """What is asked for its state while it is encoded, and waits then."""

    def __init__(self, here: threading.Event, there: threading.Event) -> None:
        self.here, self.there = here, there

    def __reduce__(self) -> tuple[type, tuple[()]]:
        self.here.set()
        assert self.there.wait(60)
        return object, ()


def test_modules_travel_by_value_also_if_another_thread_has_done_with_them(
    beside: types.ModuleType, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second, over = threading.Event(), threading.Event(), threading.Event()
    with ThreadPoolExecutor() as pool:
        ended = pool.submit(encode_by_value, _Meeting(first, second))
        ended.add_done_callback(lambda _: over.set())
        assert first.wait(60)
        value = encode_by_value((_Meeting(second, over), beside.triple))
        ended.result()
    assert cloudpickle.list_registry_pickle_by_value() == set()
    monkeypatch.delitem(sys.modules, beside.__name__)
    assert decode(value)[1](5) == 15


def test_lambdas_and_closures_travel() -> None:
    base = 10
    assert decode(encode(lambda x: x + base))(1) == 11


def test_what_cannot_travel_says_so() -> None:
    with pytest.raises(SerializationError, match=r"dict cannot be sent to another process"):
        encode({"lock": threading.Lock()})
    nested: list[object] = []
    for _ in range(100_000):
        nested = [nested]
    with pytest.raises(SerializationError, match="nested too deeply"):
        encode(nested)


LOCK = threading.Lock()


def uses_global() -> object:
    return [LOCK for _ in range(1)]


class Holder:
    def __init__(self) -> None:
        self.fine = 1
        self.handle = threading.Lock()


@pytest.mark.parametrize(
    ("value", "says"),
    [
        ({"a": 1, "b": [0, threading.Lock()]}, r"arg\['b'\]\[1\], of type _thread.lock"),
        (Holder(), r"arg\.handle, of type _thread.lock"),
        ((1, {2}, threading.Lock()), r"arg\[2\], of type _thread.lock"),
        (threading.Lock(), r"arg, of type _thread.lock"),
    ],
)
def test_explain_names_the_culprit(value: object, says: str) -> None:
    with pytest.raises(AssertionError, match=says):
        raise AssertionError(explain(value, "arg"))


def test_explain_looks_into_functions() -> None:
    forget_modules()  # if this one travelled by value, its lock would
    lock = threading.Lock()

    def closes_over() -> object:
        return lock

    assert explain(closes_over, "f") == "lock, of type _thread.lock"
    by_value = types.FunctionType(uses_global.__code__, {"__name__": "__main__", "LOCK": LOCK}, "uses_global")
    by_value.__module__ = "__main__"
    assert explain(by_value, "f") == "LOCK, of type _thread.lock"


def test_code_keeps_the_file_that_it_came_from() -> None:
    def outer() -> object:
        return lambda: 0

    copy = decode(encode(outer))
    assert copy.__code__.co_filename == copy().__code__.co_filename == __file__


class Odd:
    """pickle finds fault with it, and cloudpickle knows what to do."""

    def __reduce__(self) -> Any:
        raise ValueError


def test_what_pickle_finds_fault_with_may_be_encoded_by_value(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(Pickler.dispatch_table, Odd, lambda odd: (Odd, ()))
    assert isinstance(decode(encode(Odd())), Odd)


class Slow:
    """Its pickling runs Python code, which an alarm may interrupt."""

    def __reduce__(self) -> Any:
        return Slow, ()


@pytest.mark.usefixtures("beside")
@pytest.mark.parametrize(
    "value",
    [Slow(), lambda: 0, (Slow(), "beside_the_notebook")],
    ids=["by name", "by value", "with a module's name in it"],
)
def test_what_the_handler_of_an_alarm_raises_is_not_laid_on_the_value(value: object) -> None:
    def late(number: int, frame: object) -> None:
        nonlocal alarms
        alarms += 1
        raise TimeoutError

    def step() -> None:
        nonlocal alarms
        alarms = 0
        encode(value)
        assert not alarms, "encoded as if there had been no alarm"

    alarms = 0
    before = signal.signal(signal.SIGALRM, late)
    try:
        assert sum(1 for _ in at_each_point(step, signal.SIGALRM, TimeoutError))
    finally:
        signal.signal(signal.SIGALRM, before)


def test_a_long_pickle_is_a_buffer_itself() -> None:
    for long in (b"x" * LONG_BYTES_MIN, {"text": "é" * LONG_BYTES_MIN, "n": [1, None]}):
        value = encode(long)
        assert len(value.data) < 100
        assert value.nbytes > LONG_BYTES_MIN
        assert decode(value) == decode_own(value) == decode_own(value.copied()) == long
    assert not encode(b"x" * (LONG_BYTES_MIN // 2)).buffers


ELEMENTS = [
    st.integers(),
    st.integers(2**63 - 2, 2**63),
    st.text(),
    st.booleans() | st.integers(0, 1),
    st.floats(),
]


@given(st.one_of([st.lists(each, min_size=5) for each in ELEMENTS]))
def test_many_values_have_the_canonical_bytes_of_each(many: list[Any]) -> None:
    assert all_canonical(iter(many)) == [canonical(each) for each in many]


def test_among_many_texts_the_one_is_named_that_has_none() -> None:
    with pytest.raises(SerializationError, match="valid Unicode: 'bad"):
        all_canonical([*"abcdef", "bad\ud800"])


@given(st.none() | st.booleans() | st.floats() | st.integers())
def test_the_size_of_a_number_is_that_of_its_value(number: object) -> None:
    assert size_of_number(number) == encode(number).nbytes


def test_so_it_is_where_an_integer_takes_a_byte_more() -> None:
    numbers = [sign * (2**bits + off) for sign in (1, -1) for bits in range(66) for off in (-1, 0)]
    assert list(map(size_of_number, numbers)) == [encode(number).nbytes for number in numbers]


def in_a_message(value: object, kind: type) -> Value:
    """As it arrives; ``bytearray``: in a large message."""
    return unpack(kind(pack(Put(1, "k", LWW(1, "w", encode(value)))))).lattice.value


@pytest.mark.parametrize("kind", [bytes, bytearray])
@pytest.mark.parametrize(("length", "is_for_all"), [(1_000, False), (8_192, True)])
def test_arrays_out_of_a_message_are_aligned_and_large_ones_copied_once_for_all_readers(
    kind: type, length: int, is_for_all: bool
) -> None:
    value = in_a_message([np.full(length, each) for each in range(8)], kind)
    assert not all(array.flags.aligned for array in decode(value)), "else this shows nothing"
    first, second = decode(value.readable()), decode(value.readable())
    assert [(array.flags.aligned, array.flags.writeable, array[-1]) for array in first] == [
        (True, False, each) for each in range(8)
    ]
    assert set(map(np.shares_memory, first, second)) == {is_for_all}


def test_arrays_of_ones_own_out_of_a_large_message_are_aligned() -> None:
    arrays = decode_own(in_a_message([np.full(1_000, each) for each in range(8)], bytearray))
    assert [(array.flags.aligned, array.flags.writeable, array[-1]) for array in arrays] == [
        (True, True, each) for each in range(8)
    ]


def test_a_very_large_message_is_not_in_memory_twice() -> None:
    value = in_a_message([np.ones(ALIGNED_BYTES_MAX // 8), np.ones(10_000)], bytearray)
    message = np.frombuffer(value.buffers[0].obj, "B")
    assert all(np.shares_memory(array, message) for array in (*decode(value.readable()), *decode_own(value)))


@pytest.mark.parametrize("odd", [None, True, b"b", 2**63 - 1, 2**63, -(2**63) - 1, -0.0, (), (1,)], ids=repr)
def test_many_tuples_have_the_bytes_that_each_has(odd: object) -> None:
    pairs = [("to", n) for n in range(9)]
    for many in [*pairs, ("be", odd)], [*pairs, odd], [*"abc", 1, 2, odd]:
        assert all_canonical(many) == [canonical(each) for each in many]
        assert [*map(from_canonical, all_canonical(many))] == many


@pytest.mark.parametrize("how", [encode, encode_by_value])
def test_a_generator_of_ones_own_is_copied_and_that_of_its_module_is_not(how: Any) -> None:
    for own, shared in ((random.Random(1), random.random), (np.random.RandomState(1), np.random.random)):
        copied, same = decode(how([own, shared]))
        assert copied is not own
        assert b"cloudburst" not in how(shared).data
        assert (copied.random(), same) == (own.random(), shared)


class _Vain(Exception):
    def __init__(self, number: int) -> None:
        super().__init__(self, number)


def test_an_exception_may_be_among_its_own_arguments() -> None:
    """As NetworkX's `PowerIterationFailedConvergence` is."""
    error = decode(encode_by_value(_Vain(3)))
    assert (type(error), error.args) == (_Vain, (error, 3))
