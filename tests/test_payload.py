"""The payload of a function: what it captures comes back as from a plain pickle, and is its loader's own."""

import pickle

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_nb.packaging import pack, unpack
from cloudburst_runtime import payload
from cloudburst_runtime.segments import SHARED_BYTES_MIN
from cloudburst_runtime.shared import ALIGNMENT_BYTES


def payload_of(value):
    beside = payload.Beside()
    return beside.after(pickle.dumps(value, 5, buffer_callback=beside))


@st.composite
def arrays(draw):
    rows = draw(
        st.sampled_from([0, 1, SHARED_BYTES_MIN // 3, SHARED_BYTES_MIN // 3 + 1, SHARED_BYTES_MIN + 1])
    )
    array = np.arange(3 * rows).astype(draw(st.sampled_from(["u1", "<f8", ">i2"]))).reshape(rows, 3)
    array = draw(st.sampled_from([array, array.T, array[::2]]))
    array.flags.writeable = draw(st.booleans())
    return array


@given(st.lists(arrays(), max_size=4), st.binary(max_size=70))
def test_arrays_come_back_as_from_a_plain_pickle(given, text):
    def told(loaded):
        return loaded[0], [(a.dtype, a.shape, a.strides, a.flags.writeable, a.tobytes()) for a in loaded[1]]

    value = (text + payload.MARK, given)
    assert told(payload.loads(payload_of(value))) == told(pickle.loads(pickle.dumps(value, 5)))


def test_without_large_arrays_it_is_a_plain_pickle():
    value = [np.ones(10), bytes(2 * SHARED_BYTES_MIN), payload.MARK]
    assert payload_of(value) == pickle.dumps(value, 5)
    assert not payload.has_buffers(payload_of(payload.MARK))


class Blob(bytearray):
    def __reduce_ex__(self, protocol):
        return type, (pickle.PickleBuffer(self),)


def test_what_is_no_array_gets_the_bytearray_that_it_may_count_on():
    assert payload.loads(payload_of(Blob(SHARED_BYTES_MIN))) is bytearray


def test_large_ones_lie_behind_the_pickle_and_aligned():
    made = payload_of([np.full(SHARED_BYTES_MIN + 1, fill, "u1") for fill in (250, 251)])
    assert len(payload.parts(made)[0]) < 1_000
    assert [made.index(bytes([fill]) * 100) % ALIGNMENT_BYTES for fill in (250, 251)] == [0, 0]


def test_each_load_has_its_own():
    made = payload_of(np.zeros(SHARED_BYTES_MIN))
    payload.loads(made)[:] = 1
    assert not payload.loads(made).any()


def test_a_registration_with_such_an_array_can_be_read_again():
    table = np.arange(SHARED_BYTES_MIN)
    spec = pack(lambda: table[-1], "last").spec
    assert payload.has_buffers(spec.payload)
    assert unpack(spec).raw() == SHARED_BYTES_MIN - 1


def test_one_that_is_read_only_lies_behind_the_pickle_too():
    """As ``to_numpy()`` of pandas gives: each executor had a copy."""
    table = np.arange(SHARED_BYTES_MIN)
    table.flags.writeable = False
    spec = pack(lambda: table, "table").spec
    assert [len(buffer) for buffer in payload.parts(spec.payload)[1]] == [table.nbytes]
    assert not unpack(spec).raw().flags.writeable


def test_so_do_the_buffers_of_arrow():
    table = pytest.importorskip("pyarrow").table({"texts": ["text"] * SHARED_BYTES_MIN})
    spec = pack(lambda: table, "table").spec
    assert len(payload.parts(spec.payload)[0]) < SHARED_BYTES_MIN
    assert unpack(spec).raw() == table
