"""Values of very many small objects go by way of `marshal`, and arrive as pickle would have them."""

from __future__ import annotations

import array
import collections
import http
import itertools
import pickle
import sys
from typing import Any

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cloudburst_nb.arguments import encode_arguments
from cloudburst_runtime import marshalled
from cloudburst_runtime.errors import SerializationError
from cloudburst_runtime.values import Value, decode, decode_own, encode, with_ends_apart

MANY = 100_000


def words(*hidden: Any) -> list[Any]:
    """With something where no sample finds it, and no pickler before it is stopped."""
    return [*(f"word {n}" for n in range(MANY)), *hidden, str(MANY)]


def is_marshalled(value: Value) -> bool:
    return b"\x07marshal" in bytes(value.buffers[0])


ATOMS = st.none() | st.booleans() | st.integers() | st.floats() | st.binary() | st.text(st.characters())
DATA = st.recursive(ATOMS, lambda part: st.lists(part) | st.tuples(part, part) | st.dictionaries(ATOMS, part))


@given(DATA)
@settings(max_examples=40, deadline=None)
def test_data_arrive_as_they_are(data: Any) -> None:
    value = encode(words(data))
    assert is_marshalled(value)
    assert repr(decode(value)[MANY]) == repr(data)


def test_what_was_one_is_one() -> None:
    shared = {1, 2}
    rows = [{"name": f"row {n}", "tags": [n]} for n in range(MANY)]
    rows[5]["tags"] = rows[6]["tags"] = [shared]
    value = encode({"rows": rows, "best": rows[7]})
    for got in decode(value), decode_own(value):
        assert got == {"rows": rows, "best": rows[7]}
        assert got["best"] is got["rows"][7]
        assert got["rows"][5]["tags"] is got["rows"][6]["tags"]
        assert len({id(key) for row in got["rows"] for key in row}) == 2
    assert is_marshalled(value)


ODD = [
    *(bytearray(b"ab"), bytearray(), array.array("i", [1]), np.arange(3), np.float64(2), np.str_("a")),
    *(np.bytes_(b"a"), http.HTTPStatus.OK, collections.OrderedDict(a=1), {np.int64(3)}, {np.int8(1): 2}, 1j),
]


@pytest.mark.parametrize("odd", ODD, ids=repr)
def test_one_odd_object_among_them_keeps_its_type(odd: Any) -> None:
    got = decode(encode(words(odd)))[MANY]
    assert (type(got), repr(got)) == (type(odd), repr(odd))


def test_code_and_buffers_among_them_go_their_own_ways() -> None:
    assert decode(encode(words(lambda: 7)))[MANY]() == 7
    assert not is_marshalled(encode(words(words.__code__)))
    assert not is_marshalled(encode(words(pickle.PickleBuffer(bytearray(3)))))


def test_cycles_stay() -> None:
    inner: tuple[list[Any]] = ([],)
    inner[0].append(inner)
    got = decode(encode(words(inner)))[MANY]
    assert got[0][0] is got
    outer = words(None)
    outer[MANY] = outer
    got = decode(encode(outer))
    assert got[MANY] is got


def test_the_check_gives_up_on_a_part_shared_many_times() -> None:
    """Else it would not end."""
    tree: list[Any] = []
    for _ in range(45):
        tree = [tree, tree]
    got = decode(encode(words(tree)))[MANY]
    assert id(got[0]) == id(got[1])


def test_what_is_too_deep_is_said_to_be() -> None:
    deep: list[Any] = []
    for _ in range(1_000_000):
        deep = [deep]
    with pytest.raises(SerializationError, match="too deeply"):
        encode(words(deep))


def with_settings(first: Any) -> Any:
    return {"words": words(), "first": first} | {f"setting {n}": n for n in range(20)}


FOR_PICKLE = {
    "few": lambda: words()[:40_000],
    "numbers": lambda: [n / 3 for n in range(MANY)],
    "the same texts again and again": lambda: words()[:99] * 9_999,
    "numbers that are in two places": lambda: list(itertools.pairwise(range(2 * MANY))),
    "interned texts": lambda: list(map(sys.intern, words())),
    "a set": lambda: with_settings(set(range(MANY))),
    "an image": lambda: with_settings(bytes(20_000_000)),
}


@pytest.mark.parametrize("name", FOR_PICKLE)
def test_pickle_keeps_what_it_is_better_at(name: str) -> None:
    assert not is_marshalled(encode(FOR_PICKLE[name]()))


def test_an_image_beside_them_is_not_copied() -> None:
    image = bytes(20_000_000)
    assert any(buffer.obj is image for buffer in encode((words(), image)).buffers)


def test_what_a_signal_handler_raises_is_not_taken_for_a_cycle(monkeypatch: pytest.MonkeyPatch) -> None:
    def handler(*_: object) -> None:
        raise ValueError("the user's")

    monkeypatch.setattr(marshalled, "call", handler)
    with pytest.raises(ValueError, match="the user's"):
        encode(with_settings(None))


def test_nothing_gets_in_between_the_check_and_the_writing() -> None:
    """As another thread might, at each line in turn."""
    data, lines = words(None), 0

    def trace(frame: Any, *_: object) -> Any:
        nonlocal left
        left -= 1
        if not left:
            data[MANY] = np.float64(1)
        return trace if frame.f_code is marshalled.whole.__code__ else None

    before, left = sys.gettrace(), 0
    while left <= 0:
        data[MANY], left = None, (lines := lines + 1)
        sys.settrace(trace)
        try:
            written = marshalled.whole(data)
        finally:
            sys.settrace(before)
        assert written is None or pickle.loads(pickle.dumps(written))[MANY] is None
    assert written is not None


def test_what_many_calls_get_has_the_same_bytes_in_each() -> None:
    data = words()
    calls = [encode_arguments("f", ((data, data[at]),), {}) for at in (30_000, 60_000)]
    first, second = (hash(bytes(with_ends_apart(value, 1_000).buffers[1])) for value in calls)
    assert first == second


def test_this_python_reads_what_3_11_has_left_on_a_disk() -> None:
    kept = (
        "5b080000007bda0161a902e901000000e70000000000000440307200000000f502000000"
        "c3a9f30100000062ec030000000000000000044e543c01000000e903000000"
    )
    got = decode(encode(marshalled.Marshalled(bytes.fromhex(kept))))
    assert got == [{"a": (1, 2.5)}, "a", "é", b"b", 2**40, None, True, {3}]
