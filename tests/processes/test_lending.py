"""A function reads large values where they lie, and they are its own all the same."""

import os

import numpy as np
import pytest
from scipy.optimize import OptimizeResult

import cloudburst_nb as cb
from cloudburst_runtime.executor.loans import LENT_BYTES_MIN
from tests.processes.test_own_buffers import Blob, Image

LIMIT = 20.0
COUNT = LENT_BYTES_MIN // 8 + 1_001
TOTAL = COUNT * (COUNT - 1) / 2


@pytest.fixture(scope="module")
def one():
    with cb.up(executors=(1, 1)) as client:
        yield client


@pytest.fixture(scope="module")
def numbers(one):
    return one.function(lambda first=0: np.arange(first, first + COUNT, dtype=float), name="numbers")


def is_mapped(array):
    """Whether it lies in a file."""
    with open("/proc/self/maps") as maps:
        for span, *_, inode in (line.split()[:5] for line in maps):
            begin, end = (int(address, 16) for address in span.split("-"))
            if begin <= array.ctypes.data < end:
                return inode != "0"
    raise AssertionError


def test_who_only_reads_gets_no_copy_of_a_result_or_an_argument(one, numbers):
    reads = one.function(lambda array: (is_mapped(array), array.flags.writeable, array.sum()), name="reads")
    given = numbers()
    futures = [reads(given), reads(given), reads(np.arange(float(COUNT)))]
    assert one.gather(futures, timeout=LIMIT) == [(True, True, TOTAL)] * 3


def test_of_arguments_that_lie_apart_each_is_what_it_was(one):
    apart = one.function(lambda *given: [(is_mapped(each), each.sum()) for each in given[1:]], name="apart")
    large, text = np.arange(float(COUNT)), "x" * LENT_BYTES_MIN
    futures = [apart(text, large, np.full(100_000, call), large + call) for call in range(6)]
    for call, (first, second, third) in enumerate(one.gather(futures, timeout=LIMIT)):
        assert (first, second[1], third) == ((True, TOTAL), 100_000 * call, (True, TOTAL + call * COUNT))


def test_what_a_function_writes_nobody_else_sees_and_it_gets_copies_from_then_on(one, numbers):
    @one.function
    def writes(array, same):
        array += 1
        return is_mapped(array), array.sum(), same.sum()

    given = numbers()
    found = [writes(given, given).get(LIMIT) for _ in range(3)]
    assert found == [(mapped, TOTAL + COUNT, TOTAL) for mapped in (True, False, False)]
    assert given.get(LIMIT).sum() == TOTAL


def test_to_write_a_little_is_no_reason_for_copies(one):
    @one.function
    def marks(array):
        array[0] += 1
        return is_mapped(array), array[0]

    given = one.function(lambda: np.zeros(16 * COUNT), name="zeros")()
    assert [marks(given).get(LIMIT) for _ in range(3)] == [(True, 1)] * 3


def test_what_a_function_keeps_stays_as_it_was_and_it_gets_copies_from_then_on(one, numbers):
    @one.function
    class Keeps:
        def __init__(self):
            self.kept = []

        def run(self, array):
            self.kept.append(array[-5:])
            return [(is_mapped(each), each[-1]) for each in self.kept]

    keeps = Keeps.bind()
    for first in range(12):  # the memory of results that are gone is used again
        found = keeps(numbers(first)).get(LIMIT)
    assert found == [(first == 0, first + COUNT - 1) for first in range(12)]


def test_an_array_that_a_class_lays_over_its_buffer_stays_as_it_was(one):
    @one.function
    class Album:
        def run(self, image):
            return vars(self).setdefault("first", image.array)[0]

    album, image = Album.bind(), one.function(lambda n: Image(np.full(COUNT, float(n))), name="image")
    assert album(image(1)).get(LIMIT) == 1
    others = [image(n) for n in range(2, 30)]  # they take all memory that is free
    assert one.gather([album(other) for other in others], timeout=LIMIT) == [1] * 28


def test_the_object_behind_a_buffer_has_its_bytes_alone(one):
    blobs = one.function(lambda: [Blob(COUNT * 8), Blob(100_000)], name="blobs")
    lengths = one.function(lambda given: [*map(len, given)], name="lengths")
    assert lengths(blobs()).get(LIMIT) == [COUNT * 8, 100_000]


def test_arguments_take_no_descriptors_and_leave_no_mappings(one, numbers):
    @one.function
    def counts(*arrays):
        with open("/proc/self/maps") as maps:
            mappings = sum(" rw-p " in line and "/shm/" in line for line in maps)
        return len(os.listdir("/proc/self/fd")), mappings

    given = numbers()
    counts(given).get(LIMIT)
    descriptors, mappings = counts(*[given] * 50).get(LIMIT)
    after = counts().get(LIMIT)
    assert descriptors < after[0] + 10
    assert after[1] == mappings - 50


@pytest.fixture
def stored(one):
    one.put("fit", OptimizeResult(x=np.arange(float(COUNT))))
    return cb.ref("fit")


def stepped(fit, count=COUNT):
    fit.x[:count] += 1
    return is_mapped(fit.x), fit.x.sum() - count


@pytest.mark.parametrize(("count", "mapped"), [(COUNT, False), (COUNT // 8, True)])
def test_who_changes_most_of_a_stored_object_of_a_library_gets_copies(one, stored, count, mapped):
    step = one.function(stepped, name=f"step{count}")
    assert [step(stored, count).get(LIMIT) for _ in range(5)] == [(True, TOTAL), (mapped, TOTAL)] * 2 + [
        (mapped, TOTAL)
    ]


def test_that_is_learned_within_one_call(one, stored):
    steps = one.function(lambda cloudburst: [stepped(cloudburst.get("fit")) for _ in range(2)], name="steps")
    assert steps().get(LIMIT) == [(True, TOTAL), (False, TOTAL)]


def test_stored_objects_that_are_kept_stay_shared_and_whole(one, stored):
    @one.function
    class Keeps:
        def __init__(self):
            self.fits = []

        def run(self, cloudburst):
            self.fits += [cloudburst.get("fit") for _ in range(6)]
            return {(is_mapped(fit.x), fit.x.sum()) for fit in self.fits}

    assert [Keeps().get(LIMIT) for _ in range(3)] == [{(True, TOTAL)}] * 3
