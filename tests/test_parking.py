"""What waits in an executor with a ``memory_limit`` lies where it does not count, and is what it was."""

from __future__ import annotations

import errno
import mmap
import weakref

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.messages import (
    Args,
    Call,
    Calls,
    Convoy,
    Handover,
    Handovers,
    Header,
    Hello,
    Inline,
    Input,
    Result,
    Trigger,
    Triggers,
)
from cloudburst_runtime.shell.parking import BLOCK_BYTES, PARKED_BYTES_MIN, Lot, ParkingHub
from cloudburst_runtime.shell.transport import COPIED_BYTES_MAX, Hub
from cloudburst_runtime.trails import trail_of
from cloudburst_runtime.values import Value, decode_own, encode
from tests.test_transport import PATIENCE_MS, arrive

PILED_MAX = 1 << 20
HEADER, TRAIL = Header("c1", 1, 0, 1, ["e1"]), trail_of([])
TEXT = "x" * 10_000


@pytest.fixture
def ends(tmp_path):
    """A client, an executor, and the tasks that this has."""
    tasks = [None] * 1_000
    client = Hub(str(tmp_path), Hello("c1", "client"))
    executor = ParkingHub(str(tmp_path), Hello("e1", "executor"), PILED_MAX, tasks.__len__)
    executor.listen()
    client.connect("e1")
    arrive(executor, 1)
    yield client, executor, tasks
    client.close()
    executor.close()


def as_it_arrives(ends, message):
    ends[0].send("e1", message)
    return arrive(ends[1], 1)[0].message


def is_parked(value):
    return {type(memoryview(piece).obj) for piece in [value.data, *value.buffers]} == {mmap.mmap}


@given(st.lists(st.integers(0, 100) | st.integers(0, 2 * BLOCK_BYTES), max_size=12))
def test_nothing_that_is_parked_is_written_over(sizes):
    lot, pieces = Lot(), [bytes([number]) * size for number, size in enumerate(sizes)]
    assert list(map(bytes, [lot.park(memoryview(piece)) for piece in pieces])) == pieces


def test_memory_is_given_back_with_the_last_that_waits_in_it():
    lot = Lot()
    views = [lot.park(memoryview(bytes(2_000))) for _ in range(2)]
    block = weakref.ref(views.pop().obj)
    assert block() is views[0].obj
    views.clear()
    assert block() is None


def test_nothing_is_parked_twice():
    lot = Lot()
    assert lot.park(parked := lot.park(bytes(2_000))) is parked


def test_without_such_memory_it_stays_where_it_is(monkeypatch):
    def refuse(*_):
        raise OSError(errno.ENOMEM, "Cannot allocate memory")

    monkeypatch.setattr(mmap, "mmap", refuse)
    assert Lot().park(data := memoryview(bytes(2_000))) is data


def trigger(value):
    return Trigger(HEADER, 0, 1, value, TRAIL)


@pytest.mark.parametrize(
    ("carrying", "found"),
    [
        (lambda v: Call(HEADER, 0, Args(v)), lambda m: m.args),
        (lambda v: Call(HEADER, 0, Args(encode(0), inline=[Inline(0, v)])), lambda m: m.args.inline[0]),
        (lambda v: Calls(HEADER, [1, 2], [0, 0], [Args(encode(0)), Args(v)]), lambda m: m.args[1]),
        (lambda v: Convoy(HEADER, [1], [Args(v)], 1), lambda m: m.args[0]),
        (trigger, lambda m: m),
        (lambda v: Triggers(HEADER, 2, [Input(0, None, TRAIL), Input(1, v, TRAIL)]), lambda m: m.inputs[1]),
        (lambda v: Handover(HEADER, 1, None, [trigger(v)], TRAIL), lambda m: m.inputs[0]),
        (lambda v: Handovers([Handover(HEADER, 0, Args(v), [], TRAIL)]), lambda m: m.tasks[0].args),
    ],
)
def test_values_are_parked_in_whatever_message_they_come(ends, carrying, found):
    value = found(as_it_arrives(ends, carrying(encode([TEXT, np.arange(2_000.0)])))).value
    assert is_parked(value)
    text, numbers = decode_own(value)
    numbers += 1
    assert (text, list(numbers)) == (TEXT, list(range(1, 2_001)))
    assert decode_own(value)[1][0] == 0  # for a retry


@pytest.mark.parametrize(("tasks", "text"), [(10, TEXT), (100_000, "x" * (PARKED_BYTES_MIN // 2))])
def test_but_not_of_few_tasks_nor_small_ones(ends, tasks, text):
    ends[2][:] = [None] * tasks
    assert not is_parked(as_it_arrives(ends, trigger(encode(text))).value)


def test_a_parked_value_can_be_handed_on_and_is_kept_parked_until_it_is_read(ends):
    client, executor, _ = ends
    value = as_it_arrives(ends, trigger(encode([TEXT, np.arange(2_000.0)]))).value
    results = [Result(number, 0, encode(TEXT), []) for number in range(200)]
    for message in (*results, trigger(value)):
        executor.hand("c1", message)
    assert (is_parked(results[0].value), is_parked(results[-1].value)) == (False, True)
    events = []
    while len(events) <= len(results):
        executor.collect(executor.wait(0))
        events += client.collect(client.wait(PATIENCE_MS))
    assert [event.message.value for event in events] == [encode(TEXT)] * len(results) + [value]


def test_it_is_all_the_values_of_a_task_that_count(ends):
    """Calls with 200 futures of 8 KB each ended their executor."""
    ends[2][:] = [None] * 50
    args = Args(encode(0), inline=[Inline(slot, encode(TEXT)) for slot in range(3)])
    assert all(is_parked(each.value) for each in as_it_arrives(ends, Call(HEADER, 0, args)).args.inline)


@pytest.mark.parametrize(("count", "length"), [(1_000, 10_000), (40, 2 * COPIED_BYTES_MAX)])
def test_what_a_peer_does_not_read_is_parked_and_arrives_in_its_order(ends, count, length):
    client, executor, _ = ends
    values = [Value(number.to_bytes(8) + bytes(length)) for number in range(count)]
    for value in values:
        executor.send("c1", trigger(value))
    unparked = [piece for piece in executor.peers["c1"].out if type(piece.obj) is not mmap.mmap]
    assert 0 < sum(map(len, unparked)) <= PILED_MAX + length
    events = []
    while len(events) < len(values):
        executor.collect(executor.wait(0))
        events += client.collect(client.wait(PATIENCE_MS))
    assert [event.message.value for event in events] == values
