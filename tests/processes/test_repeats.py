"""What many waiting calls get takes its memory once, and each of them gets what it was given."""

import contextlib
import itertools
import os
import time

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb.records.record import read
from cloudburst_nb.records.replaying import args_of
from cloudburst_runtime.shell import repeats
from cloudburst_runtime.shell.repeats import APART_BYTES_MIN, CROWD_MIN, REPEATS_MIN

CALLS = 120
COPIES_MAX = CROWD_MIN + REPEATS_MIN


@pytest.fixture(scope="module")
def alone():
    with cb.up(executors=(1, 1)) as client:
        yield client


@pytest.fixture
def echo(alone):
    @alone.function
    def echo(gate, value, other=None):
        while not os.path.exists(gate):
            time.sleep(0.005)
        if isinstance(value, np.ndarray):
            value += 1
        return value

    return echo


def copies(client):
    """How many there are of the largest argument of the calls under way."""
    with client._shell.loop.lock:
        given = [call.args[None] for call in client._shell.core.calls.values()]
        values = [args.inline[0].value if args.inline else args.value for args in given]
    return len({id(value.shared) if value.shared else -at for at, value in enumerate(values)})


@pytest.mark.parametrize("size", [2_500, 50_000])
def test_arrays_that_take_turns_are_there_once_each(alone, echo, gate, size):
    arrays = [np.random.default_rng(seed).random(size) for seed in range(2)]
    futures = [echo(gate, arrays[i % 2], i) for i in range(CALLS)]
    futures[-1].done()
    assert 2 <= copies(alone) <= 2 * COPIES_MAX
    gate.touch()
    for i, result in enumerate(cb.gather(futures, timeout=60)):
        assert (result == arrays[i % 2] + 1).all()


@pytest.mark.parametrize("size", [20_000, 400_000])
def test_a_change_of_one_byte_between_two_calls_is_seen(alone, echo, gate, size):
    array, futures = np.zeros(size, np.uint8), []
    for i in range(CALLS):
        array[-2] = i // 40
        futures.append(echo(gate, array))
    assert copies(alone) <= 3 * COPIES_MAX
    gate.touch()
    assert [result[-2] for result in cb.gather(futures, timeout=60)] == [i // 40 + 1 for i in range(CALLS)]


@pytest.mark.parametrize("is_done", [False, True])
@pytest.mark.parametrize("is_recorded", [False, True])
def test_the_result_of_a_future_is_there_once_unless_it_is_recorded(
    alone, echo, gate, tmp_path, is_done, is_recorded
):
    with cb.record(tmp_path / "record") if is_recorded else contextlib.nullcontext():
        first = echo(tmp_path / "first", ["x" * 30_000, np.arange(1_000)])
        futures = [] if is_done else [echo(gate, first) for _ in range(CALLS)]
        (tmp_path / "first").touch()
        first.get(timeout=60)
        futures = futures or [echo(gate, first) for _ in range(CALLS)]
        found = copies(alone)
        gate.touch()
    assert found == CALLS if is_recorded else found <= COPIES_MAX
    for text, array in cb.gather(futures, timeout=60):
        assert (text, array.tolist()) == ("x" * 30_000, list(range(1_000)))


def shared_bytes(client):
    """How much shared memory the arguments of the calls under way take."""
    with client._shell.loop.lock:
        given = [call.args[None].value.shared for call in client._shell.core.calls.values()]
    return sum({part.places: part.nbytes for each in given for part in each.parts or [each]}.values())


@pytest.mark.parametrize("kind", ["array", "texts"])
def test_a_large_argument_is_not_copied_again_for_those_that_change_beside_it(alone, gate, tmp_path, kind):
    @alone.function
    def pick(gate, number, data, fold, again):
        while not os.path.exists(gate):
            time.sleep(0.005)
        return number, data[fold[0]], again[0] is data

    data = np.arange(250_000) if kind == "array" else [f"{i:100}" for i in range(20_000)]
    with cb.record(tmp_path / "record"):
        futures = [pick(gate, i % 2, data, np.full(1_000, i), [data]) for i in range(12)]
        futures[-1].done()
        taken = shared_bytes(alone)
        gate.touch()
    assert taken < 5_000_000
    assert cb.gather(futures, timeout=60) == [(i % 2, data[i], True) for i in range(12)]
    assert len({args_of(call, 0).value.digest for call in read(tmp_path / "record").calls}) == 12


def test_arrays_that_the_first_call_got_together_are_not_copied_again_apart(alone, echo, gate):
    data, labels = np.arange(300_000), np.arange(100_000)
    futures = [echo(gate, seed, (data, labels)) for seed in range(5)]
    assert shared_bytes(alone) == data.nbytes + labels.nbytes
    gate.touch()
    assert cb.gather(futures, timeout=60) == list(range(5))


@pytest.fixture
def at(alone):
    return alone.function(lambda array, place: int(array.ravel("K")[place]), name="at")


@pytest.mark.parametrize("order", "CF")
def test_an_array_is_compared_once_for_a_map_and_anew_for_the_next(at, monkeypatch, order):
    """To give 150 MB to a hundred calls took a second and a half."""
    compared, are_equal = [], repeats._are_equal
    monkeypatch.setattr(repeats, "_are_equal", lambda *both: compared.append(1) or are_equal(*both))
    array = np.zeros((2, APART_BYTES_MIN), np.uint8, order)
    first = at.map([array] * 20, [1] * 20)
    assert len(compared) < 5
    array.ravel("K")[1] = 7
    assert cb.gather(first + at.map([array] * 20, [1] * 20), timeout=60) == [0] * 20 + [7] * 20


@pytest.mark.parametrize("step", [1, 2], ids=["rows", "copies that are made in turn"])
def test_arrays_of_one_map_that_look_alike_are_told_apart(at, step):
    table = np.zeros((8, step * APART_BYTES_MIN), np.uint8)
    table[:, step] = wanted = [0, 0, 0, 1, 1, 1, 0, 2]
    assert cb.gather(at.map(table[:, ::step], [1] * 8), timeout=60) == wanted


class Lying:
    """Stands for the place of one buffer in an arena."""

    def __init__(self, array):
        self.lengths, self.nbytes, self.views = [array.nbytes], array.nbytes, lambda: [array.copy().data]


def test_what_another_thread_writes_during_a_comparison_does_not_pass_for_compared(monkeypatch):
    """The later rows of a map got the other thread's array."""
    array, seen, are_equal = np.zeros(APART_BYTES_MIN, np.uint8), repeats.Seen(), repeats._are_equal
    own, other = Lying(array), Lying(array + 1)
    seen.written(own)
    monkeypatch.setattr(repeats, "_are_equal", lambda *both: seen.written(other) or are_equal(*both))
    with repeats.unchanging([array]):
        assert [seen.find([array.data]) for _ in range(2)] == [own, None]


def test_an_array_that_pickling_fills_anew_for_each_row_is_compared_each_time(at):
    scratch = np.zeros(APART_BYTES_MIN, np.uint8)

    class Filling:
        def __init__(self, number):
            self.number = number

        def __reduce__(self):
            scratch[1] = self.number
            return np.asarray, (scratch,)

    wanted = [5, 5, 5, 5, 5, 5, 6, 7, 8, 9]
    assert cb.gather(at.map([Filling(each) for each in wanted], [1] * 10), timeout=60) == wanted


@pytest.fixture
def counts(alone, monkeypatch):
    """How many calls each piece of a map has had."""
    found, submit_all = [], type(alone._shell).submit_all

    def counting(self, calls, futures, left):
        found.append(len(calls))
        submit_all(self, calls, futures, left)

    monkeypatch.setattr(type(alone._shell), "submit_all", counting)
    return found


@pytest.mark.parametrize(
    ("length", "step", "most"),
    [(20_000, 0, 105), (600_000, 0, 4), (20_000, 1, 1)],
    ids=["same", "large", "others"],
)
def test_rows_with_the_same_array_leave_together_unless_it_is_large(alone, counts, length, step, most):
    """Each went by itself, which took longer than a call of 0.1 ms."""
    arrays = [np.full(length, 7.0 + step * number) for number in range(300 * step)] or [
        np.full(length, 7.0)
    ] * 300
    add = alone.function(lambda number, array: number + array[-1], name="add_last")
    assert cb.gather(add.map(range(300), arrays), timeout=60) == [7 + (1 + step) * n for n in range(300)]
    assert max(counts) == most


@pytest.mark.parametrize(("length", "most"), [(10, 512), (20_000, 53)])
def test_fewer_rows_of_a_map_are_encoded_ahead_if_they_are_large(alone, counts, monkeypatch, length, most):
    """Of 5,000 texts of 60 KB, sixteen executors' shares at a time took 250 MB more."""
    monkeypatch.setattr(alone._shell.core.dispatcher, "volley_max", 512)
    monkeypatch.setattr("cloudburst_runtime.client.dispatch._volley_for", lambda _: 512)
    texts = [str(number).zfill(length) for number in range(1_100)]
    assert cb.gather(alone.function(len, name="length").map(texts), timeout=60) == [length] * 1_100
    assert max(counts) == most


@pytest.mark.parametrize("beside", [range(10**30), itertools.repeat(0), [0] * 200])
def test_each_piece_of_a_map_says_how_many_are_to_come(alone, monkeypatch, beside):
    said, submit_all = [], type(alone._shell).submit_all

    def noting(self, calls, futures, left):
        said.append((len(calls), left))
        submit_all(self, calls, futures, left)

    monkeypatch.setattr(type(alone._shell), "submit_all", noting)
    first = alone.function(lambda x, _: x, name="first")
    assert cb.gather(first.map(range(100), beside), timeout=60) == [*range(100)]
    counts, lefts = zip(*said, strict=True)
    assert [100 - made for made in itertools.accumulate(counts)] == list(lefts)
