"""One item of an encoded value is what it is in the decoded one, however and wherever it lies."""

from __future__ import annotations

import gc
import pickle
from functools import reduce
from itertools import islice, repeat

import msgspec
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime import parted, values
from cloudburst_runtime.client.parts import PICKED_MAX, Apart
from cloudburst_runtime.errors import SerializationError
from cloudburst_runtime.messages import Inline
from cloudburst_runtime.parted import Parts
from cloudburst_runtime.shared import Installed, Shared, spans
from cloudburst_runtime.streams import LONG_BYTES_MIN
from cloudburst_runtime.values import Value, decode, decode_own, encode

LENGTHS = st.sampled_from([0, 3, 511, 513, 5_000, LONG_BYTES_MIN + 1])
LEAVES = st.one_of(
    st.none(),
    st.integers(),
    LENGTHS.map(lambda length: "x" * length),
    LENGTHS.map(lambda length: [*range(length // 8)]),
    st.builds(lambda first, length: np.arange(first, first + length), st.integers(0, 99), LENGTHS),
)
ITEMS = st.lists(LEAVES | st.tuples(LEAVES, LEAVES) | st.lists(LEAVES, max_size=2).map(Parts), max_size=5)


class Segment:
    """Shared memory that has one value's buffers, and counts how often it is asked for a hold."""

    def __init__(self, buffers: list[memoryview]) -> None:
        self.lengths = [buffer.nbytes for buffer in buffers]
        starts, size = spans(self.lengths)
        self.data, self.holds = bytearray(4096 + size), 0
        for start, buffer in zip(starts, buffers, strict=True):
            self.data[4096 + start : 4096 + start + buffer.nbytes] = buffer

    def hold(self, shared: Shared) -> Segment:
        self.holds += 1
        return self

    def views(self, offset: int, lengths: list[int]) -> list[memoryview]:
        data = memoryview(self.data).toreadonly()[offset:]
        return [data[at : at + length] for at, length in zip(spans(lengths)[0], lengths, strict=True)]

    def copies(self, nbytes: int) -> bool:
        return False


def shared(value: Value, patch: pytest.MonkeyPatch) -> Value:
    segment = Segment(value.buffers)
    patch.setattr(Installed, "memory", segment)
    return Value(value.data, [], Shared("a/e1", 1, 1, 4096, segment.lengths))


@given(ITEMS, st.sampled_from([Parts, list, tuple]), st.booleans(), st.sampled_from([decode, decode_own]))
def test_each_item_and_the_whole_come_back(items, kind, is_shared, decoded):
    with pytest.MonkeyPatch.context() as patch:
        value = encode(kind(items))
        if is_shared and value.buffers:
            value = shared(value, patch)
        whole = decoded(value)
        assert type(whole) is (tuple if kind is tuple else list)
        np.testing.assert_equal(whole, items)
        apart = Apart(value)
        for key in range(-len(items), len(items)):
            np.testing.assert_equal(decoded(apart.item(key)), items[key])


def test_an_item_of_parts_has_nothing_of_the_others():
    items = [np.arange(10_000), "a", [*range(10_000)], np.arange(20_000)]
    apart = Apart(encode(Parts(items)))
    for key, item in enumerate(items):
        assert apart.item(key).nbytes < encode(item).nbytes + 100


def test_items_in_shared_memory_stay_there_under_the_same_hold_and_each_has_a_place_of_its_own(monkeypatch):
    value = shared(encode(Parts([np.zeros(1_001), np.ones(1_001)])), monkeypatch)
    decode(value)  # its views are kept from now on
    first, second = map(Apart(value).item, range(2))
    assert (first.buffers, first.shared.held, Installed.memory.holds) == ([], value.shared.held, 1)
    assert (decode(first).sum(), decode(second).sum()) == (0, 1_001)
    assert len({each.shared.places for each in (value, first, second)}) == 3


def test_the_long_pickle_of_what_is_no_parts_is_not_copied_for_each_item():
    items = [bytes([each]) * 100 for each in range(200)]
    apart, passed = Apart(encode(items)), []
    first, second = (apart.item(index, lambda whole: passed.append(whole) or whole) for index in range(2))
    assert (decode(first), decode(second)) == (items[0], items[1])
    assert len(first.data) < 200
    assert first.buffers[0] is second.buffers[0] is passed[0].buffers[0]


def after_many_picks(value: Value, indexes) -> Apart:
    apart = Apart(value)
    for index in islice(indexes, PICKED_MAX):
        apart.item(index)
    return apart


@pytest.mark.parametrize("is_shared", [False, True])
@pytest.mark.parametrize("kind", [list, tuple, lambda rows: {str(row["n"]): row for row in rows}])
def test_of_plain_data_that_many_parts_are_taken_from_each_item_travels_alone(kind, is_shared, monkeypatch):
    """Else n calls decode n items each."""
    whole = kind([{"n": n, "text": f"{n:0100}"} for n in range(2_000)])
    value, indexes = encode(whole), [*whole] if type(whole) is dict else range(-2_000, 2_000)
    apart = after_many_picks(shared(value, monkeypatch) if is_shared else value, indexes)
    for index in indexes[PICKED_MAX:]:
        item = apart.item(index)
        assert (decode(item), item.nbytes < 200) == (whole[index], True)
    with pytest.raises(LookupError, match=r"part\(2000\) of a future was asked for"):
        decode(apart.item(2_000))


@pytest.mark.parametrize(
    "last",
    [[{"a", "b"}], (frozenset(),), "long" * 10_000],
    ids=["set", "frozenset", "long"],
)
def test_an_item_that_would_be_reordered_or_is_most_of_the_value_is_picked_where_it_is_decoded(last):
    value = encode([*range(1_000), last])
    item = after_many_picks(value, range(1_000)).item(-1)
    assert (decode(item), item.nbytes >= value.nbytes) == (last, True)


@pytest.mark.parametrize("length", [20_000, 60_000])
def test_longer_items_travel_alone_where_the_others_are_as_long(length):
    whole = [f"{n:0{length}}" for n in range(100)]
    value = encode(whole)
    apart = after_many_picks(value, range(100))
    items = [apart.item(index) for index in range(PICKED_MAX, 100)]
    assert sum(item.nbytes for item in items) < value.nbytes
    assert [*map(decode, items)] == whole[PICKED_MAX:]


def test_a_longer_item_does_not_if_that_is_for_what_it_shares_with_the_others():
    blobs = [bytes([each]) * 30_000 for each in range(10)]
    apart = after_many_picks(encode([(each, blobs[each % 10]) for each in range(200)]), range(200))
    assert len(apart.item(199).data) < 1_000


def test_many_parts_of_what_has_no_length_are_missed_where_they_are_decoded():
    with pytest.raises(TypeError, match="its value is a int"):
        decode(after_many_picks(encode(7), range(99)).item(99))


def test_what_items_have_in_common_is_not_copied_for_each_nor_looked_at_again_and_again(monkeypatch):
    blobs, looks, plain_item = [bytes([each]) * 100_000 for each in range(10)], [], parted.plain_item
    monkeypatch.setattr(parted, "plain_item", lambda *args: looks.append(1) or plain_item(*args))
    apart = Apart(encode([(each, blobs[each % 10]) for each in range(200)]))
    items = [apart.item(each) for each in range(200)]
    assert max(len(item.data) for item in items) < 1_000
    assert decode(items[-1]) == (199, blobs[9])
    assert len(looks) == PICKED_MAX


def test_one_part_that_is_taken_again_and_again_is_no_reason_to_decode_the_whole():
    value = encode([*range(1_000)])
    assert after_many_picks(value, repeat(0)).item(1).nbytes >= value.nbytes


def test_small_plain_items_are_not_looked_into_and_share_nothing(monkeypatch):
    same, looked_into = {"a": [1.5, b"\x93__main__"]}, []
    monkeypatch.setattr(values, "triage", lambda value, _: looked_into.append(value))
    items = decode(encode(Parts([same, same, (), range(3), [4]])))
    assert (items, looked_into) == ([same, same, (), range(3), [4]], [range(3), [4]])
    assert items[0] is not items[1]


@pytest.mark.parametrize(
    "other", [bytes(5_000), [1, bytes(70_000)], [*range(50_000)], [1, np.ones(600)]], ids=[*"abcd"]
)
def test_an_item_that_turns_out_long_or_no_plain_one_leaves_nothing_behind(other):
    value = encode(Parts(["a", other, "b"]))
    np.testing.assert_equal(decode(value), ["a", other, "b"])
    assert len(value.data) < 1_000


def test_so_does_a_large_buffer():
    first, buffer = decode(encode(Parts([1, pickle.PickleBuffer(b"x" * 100_000)])))
    assert (first, bytes(buffer)) == (1, b"x" * 100_000)


def test_code_of_an_item_runs_once_and_what_cannot_travel_is_named():
    calls = []

    class Counted:
        def __reduce__(self):
            calls.append(1)
            return int, ()

    assert decode(encode(Parts([1, [Counted()], [lambda: 2]])))[2][0]() == 2
    assert calls == [1]
    with pytest.raises(SerializationError, match="nested too deeply"):
        encode(Parts([1, reduce(lambda inner, _: [inner], range(200_000), [])]))


def test_a_mapping_is_refused():
    with pytest.raises(TypeError, match="give its values"):
        Parts({"a": 1})


def explode():
    raise AssertionError("it was decoded")


class Explosive:
    def __reduce__(self):
        return explode, ()


def test_no_other_item_of_parts_is_decoded_and_nothing_to_take_a_value_apart():
    assert decode(Apart(encode(Parts([Explosive(), 2]))).item(1)) == 2
    after_many_picks(encode([*range(100), Explosive()]), range(100)).item(99)


@pytest.mark.parametrize(
    ("value", "key", "kind"),
    [
        (Parts([1, 2]), 2, IndexError),
        (Parts([1, 2]), -3, IndexError),
        (Parts([1, 2]), "a", TypeError),
        (Parts(), 0, IndexError),
        ({"a": 1}, "b", KeyError),
        (None, 0, TypeError),
    ],
)
def test_an_item_that_is_not_there_is_missed_where_it_is_decoded(value, key, kind):
    item = Apart(encode(value)).item(key)
    with pytest.raises(kind, match=rf"part\({key!r}\) of a future was asked for"):
        decode(item)


def test_parts_inside_another_value_are_a_list():
    assert type(decode(encode({"a": Parts([1])}))["a"]) is list
    assert type(pickle.loads(pickle.dumps(Parts([1])))) is list


def test_an_argument_that_is_a_part_has_no_list_of_its_own_for_the_garbage_collector():
    made = Inline(0, encode(1))
    arrived = msgspec.msgpack.decode(msgspec.msgpack.encode(made), type=Inline)
    assert not gc.is_tracked(made.refs)
    assert not gc.is_tracked(arrived.refs)
