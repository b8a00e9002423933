"""Arrays with gaps, of times, and of derived classes travel beside their pickle, and arrive as within it."""

from __future__ import annotations

import copyreg
import pickle
import weakref
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.streams import LONG_BYTES_MIN
from cloudburst_runtime.values import Value, decode, decode_own, encode
from tests.test_spelling import TYPES, pickled

TABLE = np.arange(60_000).reshape(200, 300)
ARRAYS = {"columns": TABLE[:, :-1], "backwards": TABLE[::-1], "dates": TABLE.astype("M8[s]")}
ARRAYS["some spans"] = TABLE.astype("m8[5ms]").T[::2]
ARRAYS["records with times"] = TABLE.view("M8[s],2i4")
ARRAYS["some records"] = TABLE.view("i8,i8")[::2]
DERIVED = {
    "masked": lambda array: np.ma.array(array, mask=np.arange(array.size).reshape(array.shape) % 3 == 0),
    "masked, with a filling": lambda array: np.ma.array(array, fill_value=array[0, 1]),
    "mapped": lambda array: array.view(np.memmap),
    "matrix": lambda array: array.view(np.matrix),
    "recarray": lambda array: array.view(np.recarray),
}
ARRAYS |= {name: make(TABLE) for name, make in DERIVED.items()}
AROUND = {
    "alone": (lambda array: array, lambda value: value),
    "arguments": (lambda array: ((1, array), {}), lambda value: value[0][1]),
    "an object": (lambda array: SimpleNamespace(array=array), lambda value: value.array),
    "beside bytes": (lambda array: [array, bytes(LONG_BYTES_MIN)], lambda value: value[0]),
    "beside code": (lambda array: [array, lambda: 1], lambda value: value[0]),
}


@pytest.mark.parametrize("around", AROUND)
@pytest.mark.parametrize("name", ARRAYS)
def test_reads_are_views_of_what_is_stored(name: str, around: str) -> None:
    wrap, find = AROUND[around]
    stored = encode(wrap(ARRAYS[name])).copied()
    one, other = find(decode(stored)), find(decode(stored))
    assert np.shares_memory(one, other)
    assert not one.flags.writeable
    np.testing.assert_array_equal(one, ARRAYS[name], strict=True)


@given(
    st.sampled_from([*TYPES, "m8[3D]", ">M8[s]"]),
    st.tuples(*[st.sampled_from([np.s_[:], np.s_[:], np.s_[1:], np.s_[::2], np.s_[::-1]])] * 3),
    st.permutations(range(3)),
    st.booleans(),
)
def test_an_owner_gets_what_numpys_pickle_gives(kind: str, cut: Any, axes: list[int], writable: bool) -> None:
    array = TABLE.reshape(30, 40, 50).astype(kind)[cut].transpose(axes)
    array.flags.writeable = writable
    ours, theirs = decode_own(encode(array).copied()), decode_own(pickled(array).copied())
    np.testing.assert_array_equal(ours, theirs, strict=True)
    assert (ours.strides, ours.flags.writeable) == (theirs.strides, theirs.flags.writeable)


@pytest.mark.parametrize("name", ARRAYS)
def test_what_was_one_array_stays_one_and_keeps_its_buffer(name: str) -> None:
    sent = encode([ARRAYS[name]] * 2)
    memories = [*map(np.array, sent.buffers)]
    assert len(memories) == (2 if name.startswith("masked") else 1)
    first, second = decode(Value(sent.data, [*map(memoryview, memories)]))
    held = weakref.ref(memories[0])
    del memories
    assert first is second
    assert held() is not None


def test_what_is_computed_from_a_stored_masked_array_can_be_written_to() -> None:
    stored = encode(ARRAYS["masked"]).copied()
    negative = -decode(stored)
    negative[0, 0] = 1
    assert (negative[0, 0], decode(stored).mask[0, 0]) == (1, True)


def facts(array: Any) -> Any:
    mask = np.ma.getmask(array)
    own = [str(getattr(array, name, "none")) for name in ("fill_value", "filename", "hardmask")]
    kinds = type(array), array.dtype, array.dtype.type, array.flags.writeable, mask.flags.writeable
    return kinds, own, array.shape, array.strides, np.asarray(array).tobytes(), mask.tobytes()


@given(
    st.sampled_from([*DERIVED]),
    st.sampled_from(["f8", "i2", ">f4", "U5", "M8[s]", "i4,f8", "M8[D],i2"]),
    st.tuples(*[st.sampled_from([np.s_[:], np.s_[1:], np.s_[::-1]])] * 2),
    st.permutations(range(2)),
    st.booleans(),
)
def test_derived_classes_arrive_as_by_their_own_pickles(
    name: str, kind: str, cut: Any, axes: list[int], writable: bool
) -> None:
    array = DERIVED[name](TABLE.astype(kind))[cut].transpose(axes)
    array.flags.writeable = writable
    ours, theirs = decode_own(encode(array).copied()), decode_own(pickled(array).copied())
    assert facts(ours) == facts(theirs)


@pytest.mark.parametrize("kind", [object, np.dtype("M8[s]", metadata={"zone": "UTC"})])
def test_what_is_out_of_the_ordinary_is_left_to_numpy(kind: Any) -> None:
    array = TABLE.astype(kind)[:, 1:]
    ours, theirs = decode(encode(array)), pickle.loads(pickle.dumps(array, 5))
    assert (ours.dtype.metadata, ours.tolist()) == (theirs.dtype.metadata, theirs.tolist())


@pytest.mark.parametrize("around", AROUND)
def test_what_a_user_has_registered_goes_first(around: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(copyreg.dispatch_table, np.ndarray, lambda array: (str, ("his",)))
    wrap, find = AROUND[around]
    assert find(decode(encode(wrap(ARRAYS["columns"])))) == "his"


def test_a_file_that_is_mapped_for_reading_is_not_copied_to_be_encoded(tmp_path) -> None:
    np.save(tmp_path / "table.npy", TABLE)
    mapped = np.load(tmp_path / "table.npy", mmap_mode="r")
    sent = encode(mapped)
    assert np.shares_memory(np.asarray(sent.buffers[0]), mapped)
    assert facts(decode_own(sent.copied())) == facts(decode_own(pickled(mapped).copied()))
