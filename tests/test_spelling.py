"""What is spelled comes back as it does from NumPy's own pickles."""

from __future__ import annotations

import pickle
import subprocess
import sys
from typing import Any

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime import spelling
from cloudburst_runtime.spelling import OUT_OF_BAND_BYTES_MIN, spelled
from cloudburst_runtime.triage import FEW
from cloudburst_runtime.values import Value, decode, decode_own, encode

TYPES = "?", "i1", "u2", "i4", "i8", "u8", "f2", "f4", "f8", "g", "c16", ">f8", "M8[ns]", "S3", "U2", "i4,f8"


@pytest.fixture(autouse=True, scope="module")
def learnt() -> None:
    spelling.learn()


@st.composite
def arrays(draw: st.DrawFn) -> Any:
    shape = draw(st.lists(st.sampled_from([0, 1, 2, 3, 24]), max_size=3))
    elements = np.dtype(draw(st.sampled_from(TYPES)))
    numbers = np.random.default_rng(draw(st.integers(0, 9))).integers(0, 100, shape)
    array = np.array(numbers, order=draw(st.sampled_from("CCF"))).astype(elements)
    if array.ndim and draw(st.integers(0, 4)) == 0:
        array = array[..., ::2]
    array.flags.writeable = draw(st.booleans())
    return array


@st.composite
def scalars(draw: st.DrawFn) -> Any:
    elements = np.dtype(draw(st.sampled_from(["i1", "u2", "i4", "i8", "u8", "f2", "f4", "f8", "c16"])))
    return np.frombuffer(draw(st.binary(min_size=elements.itemsize, max_size=elements.itemsize)), elements)[0]


simple = st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False) | st.text(max_size=3)
nested = st.recursive(
    arrays() | scalars() | st.booleans().map(np.bool_) | simple,
    lambda parts: (
        st.lists(parts, max_size=3)
        | st.lists(parts, max_size=3).map(tuple)
        | st.dictionaries(simple, parts, max_size=3)
    ),
    max_leaves=6,
)


def facts(value: Any) -> Any:
    if isinstance(value, np.ndarray):
        flags = value.flags
        layout = (flags.c_contiguous, flags.f_contiguous, flags.writeable, flags.aligned)
        return type(value), value.dtype, value.dtype.metadata, value.shape, layout, value.tobytes()
    if isinstance(value, np.generic):
        return type(value), value.tobytes()
    if isinstance(value, tuple | list | dict):
        return type(value), [facts(part) for part in (value.items() if isinstance(value, dict) else value)]
    return type(value), repr(value)


def pickled(value: object) -> Value:
    """As NumPy and pickle have it."""
    buffers: list[memoryview] = []

    def is_within(buffer: pickle.PickleBuffer) -> bool:
        if buffer.raw().nbytes >= OUT_OF_BAND_BYTES_MIN:
            buffers.append(buffer.raw())
        return buffer.raw().nbytes < OUT_OF_BAND_BYTES_MIN

    return Value(pickle.dumps(value, 5, buffer_callback=is_within), buffers)


@given(nested)
def test_a_value_comes_back_as_from_its_own_pickle(value: Any) -> None:
    ours, theirs = encode(value).copied(), pickled(value).copied()
    for _ in range(2):  # the second time, the form of an array is known
        assert facts(decode(ours)) == facts(pickle.loads(theirs.data, buffers=theirs.buffers))
        own = theirs.copied(writable=True)
        assert facts(decode_own(ours)) == facts(pickle.loads(own.data, buffers=own.buffers))


@given(st.lists(nested, min_size=FEW, max_size=FEW + 1))
def test_so_does_each_of_many(parts: list[Any]) -> None:
    value = [np.ones(2), *parts]
    ours, theirs = encode(value).copied(), pickled(value).copied()
    assert facts(decode(ours)) == facts(pickle.loads(theirs.data, buffers=theirs.buffers))
    assert facts(decode_own(ours)) == facts(decode_own(theirs))


@pytest.mark.parametrize(
    "shaped",
    [list, tuple, lambda many: dict(enumerate(many)), lambda many: [(each, 1) for each in many]],
    ids=["list", "tuple", "dict", "rows"],
)
def test_many_arrays_are_made_without_a_detour_and_what_was_one_stays_one(shaped: Any) -> None:
    many = [np.ones((size, 2)) for size in (1, 1_000) * FEW]
    value = encode(((shaped(many), many[0]), {}))
    assert b"_frombuffer" not in value.data + encode(((shaped(many),), {})).data
    assert len(value.buffers) == FEW
    (there, first), _ = decode_own(value)
    assert facts(there) == facts(shaped(many))
    assert first is (there[0][0] if type(there[0]) is tuple else there[0])


@pytest.mark.parametrize(
    "value",
    [
        np.ones(3),
        np.ones((1_000, 1)),
        np.float64(2),
        ((np.ones((2, 3)), 0.1, "mean"), {"axis": np.int64(0), "keys": []}),
        {"weights": np.ones(10_000, np.float32), "done": np.True_},
    ],
    ids=lambda value: type(value).__name__,
)
def test_what_is_common_is_spelled(value: Any) -> None:
    found = spelled(value)
    assert found is not None
    assert encode(value).data == found[0]


def test_arrays_with_rows_of_one_shape_have_as_many_as_they_had() -> None:
    for rows in (1_000, 2_000, 500):
        assert decode(encode(np.ones((rows, 2, 3)))).shape == (rows, 2, 3)


def test_a_large_array_that_was_read_only_is_so_each_time() -> None:
    array = np.ones((1_000, 2))
    array.flags.writeable = False
    assert [decode_own(encode(array)).flags.writeable for _ in range(3)] == [False] * 3


@pytest.mark.parametrize("part", [np.ones(3), np.ones(1_000), [], {}], ids=repr)
def test_what_was_one_object_stays_one(part: Any) -> None:
    first, second, _ = decode(encode((part, part, np.int64(1))))
    assert first is second


def test_a_text_that_is_there_many_times_travels_once() -> None:
    assert encode([np.float64(1), ["a" * 100_000] * 8]).nbytes < 101_000


@pytest.mark.filterwarnings("error")
def test_an_array_that_numpy_warns_to_write_to_is_sent_in_silence() -> None:
    row, _ = np.broadcast_arrays(np.arange(3), np.ones((1, 3)))
    assert facts(decode(encode(row))) == facts(decode(pickled(row)))
    assert facts(decode(encode([row] * 99))) == facts(decode(pickled([row] * 99)))


def test_a_list_that_is_in_itself_stays_so() -> None:
    value: list[Any] = [np.ones(3)]
    value.append(value)
    there = decode(encode(value))
    assert there[1] is there


@pytest.mark.parametrize(
    "value",
    [
        np.ones(3, np.dtype(float, metadata={"unit": "m"})),
        np.ma.masked_array(np.ones(3), [0, 1, 0]),
        np.frombuffer(b"\1\0\x80\x7f", np.float32)[0],
    ],
    ids=["with metadata", "of another class", "a NaN that signals"],
)
def test_what_is_out_of_the_ordinary_loses_nothing(value: Any) -> None:
    assert facts(decode(encode(value))) == facts(pickle.loads(pickle.dumps(value, 5)))
    many = [np.ones(2)] * FEW + [value]
    assert facts(decode(encode(many))) == facts(pickle.loads(pickle.dumps(many, 5)))


def test_numbers_keep_the_fields_that_name_their_parts() -> None:
    pixels = np.ones(2, np.dtype(("u2", [("low", "u1"), ("high", "u1")])))
    for value in [pixels], [pixels] * (FEW + 1):
        assert decode(encode(value))[0].dtype.names == ("low", "high")


def test_anybody_with_numpy_reads_it() -> None:
    script = (
        "import pickle, sys; sys.modules['cloudburst_runtime'] = None; print(pickle.load(sys.stdin.buffer))"
    )
    data = encode([np.arange(3), 7]).data
    done = subprocess.run([sys.executable, "-c", script], input=data, capture_output=True, check=True)
    assert done.stdout == b"[array([0, 1, 2]), 7]\n"


def test_many_objects_of_the_notebook_beside_many_arrays_are_pickled_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("cloudburst_runtime.values.encode_by_value", lambda value, _: value)
    monkeypatch.setattr("cloudburst_runtime.by_name.dumps", lambda *_: pytest.fail("pickle was tried first"))
    row = type("Row", (), {"__module__": "__main__"})
    value: Any = ([row() for _ in range(99)], [np.ones(2) for _ in range(99)])
    assert encode(value) is value


@given(st.lists(scalars() | st.text("a\0é😀", max_size=3).map(np.str_), min_size=FEW + 1))
def test_many_scalars_come_back_bit_for_bit(many: list[Any]) -> None:
    many.append(np.frombuffer(b"\1\0\x80\x7f", "f4")[0])  # a signalling NaN
    ours, own = decode(encode(many)), pickle.loads(pickle.dumps(many))
    assert list(map(pickle.dumps, ours)) == list(map(pickle.dumps, own))


def test_many_scalars_have_no_type_of_elements_with_them() -> None:
    assert b"dtype" not in encode([np.str_("a"), np.float32(1), *np.arange(20)]).data
