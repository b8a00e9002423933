"""Classes that pickle their memory beside the stream, and do more with it than NumPy does."""

import pickle

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_runtime import mutators

LIMIT = 20.0


class Blob(bytearray):  # as in the documentation of pickle
    def __reduce_ex__(self, protocol):
        return Blob.rebuilt, (pickle.PickleBuffer(self),)

    @classmethod
    def rebuilt(cls, buffer):
        return cls(memoryview(buffer).obj)


class Image:
    """Its array keeps what the buffer is a view of, and not the buffer."""

    def __init__(self, buffer):
        self.array = np.ndarray(memoryview(buffer).nbytes // 8, float, buffer)

    def __reduce_ex__(self, protocol):
        return Image, (pickle.PickleBuffer(self.array),)


@pytest.fixture(scope="module")
def one():
    with cb.up(executors=(1, 1)) as client:
        yield client


@pytest.mark.parametrize("size", [5_000, 100_000, 3_000_000])
def test_the_object_behind_a_buffer_of_a_stored_value_has_its_bytes_alone(one, size):
    blobs = [Blob(b"a" * size), Blob(b"b" * (size + 1))]
    one.put("blobs", blobs)
    same = one.function(lambda given: [*map(bytes, given)], name="same")
    gets = one.function(lambda cloudburst: [*map(bytes, cloudburst.get("blobs"))], name="gets")
    found = [one.get("blobs"), same(cb.ref("blobs")).get(LIMIT), gets().get(LIMIT)]
    assert [each == blobs for each in found] == [True] * 3


@pytest.mark.parametrize("mark", [b"", mutators.MAY_WRITE], ids=["a view", "a private mapping"])
def test_an_array_that_a_class_lays_over_stored_memory_stays_as_it_was(one, mark, monkeypatch):
    monkeypatch.setattr(mutators, "mark_for", lambda *_: mark)
    count = 1 << 19

    one.put("image", Image(np.ones(count)))
    first = one.get("image").array
    for number in range(2, 30):
        one.put("image", Image(np.full(count, float(number))))
        assert one.get("image").array[0] == number
        one.put(f"other/{number}", np.full(count, float(number)))  # these take all memory that is free
    assert (first[0], first[-1], first.flags.writeable) == (1, 1, bool(mark))


@pytest.mark.parametrize("lattice", ["lww", "causal", "map[lww]"])
@pytest.mark.parametrize("count", [600, 7_000])
def test_stored_arrays_that_travel_in_messages_are_aligned(one, lattice, count):
    def aligned(arrays):
        return [array.flags.aligned and not array.flags.writeable for array in arrays.values()]

    key = f"{count} in {lattice}"
    with one.session("mk" if lattice == "causal" else "lww"):
        arrays = {name: np.ones(count) for name in ("a", "bb", "ccc", "dddd")[: 7_000 // count]}
        one.put(key, arrays, lattice=None if lattice == "causal" else lattice)
        referred = one.function(aligned)(cb.ref(key))
        got = one.function(lambda cloudburst, key: aligned(cloudburst.get(key)), name="got")(key)
        assert [aligned(one.get(key)), *one.gather(referred, got, timeout=LIMIT)] == [
            [True] * len(arrays)
        ] * 3
