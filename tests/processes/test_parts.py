"""Calls that get one item of what another gives."""

import asyncio
import os
import signal

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb import Parts
from cloudburst_nb.errors import SerializationError
from cloudburst_runtime.executor.loans import LENT_BYTES_MIN
from tests.processes.test_lending import is_mapped

LIMIT = 20.0


@pytest.fixture(scope="module")
def same(client):
    return client.function(lambda *args, **kwargs: (*args, *kwargs.values()), name="same")


@pytest.mark.parametrize("length", [3, 1_001, 50_001])
@pytest.mark.parametrize("kind", [Parts, tuple])
@pytest.mark.parametrize("is_done", [False, True])
def test_a_shuffle(client, length, kind, is_done):
    split = client.function(
        lambda _, source: kind([np.full(length + to, 10 * source + to) for to in range(4)]), name="split"
    )
    merge = client.function(lambda *parts: [(len(each), *set(each.tolist())) for each in parts], name="merge")
    gate = f"gate {length} {kind.__name__} {is_done}"
    outputs = [split(cb.ref(gate), source) for source in range(3)]
    if is_done:
        client.put(gate, None)
        client.wait(outputs, timeout=LIMIT)
    merged = [merge(*[output.part(to) for output in outputs]) for to in range(4)]
    client.put(gate, None)
    expected = [[(length + to, 10 * source + to) for source in range(3)] for to in range(4)]
    assert client.gather(merged, timeout=LIMIT) == expected


def test_parts_and_the_whole_of_one_future_by_position_by_name_in_a_map_and_in_a_dag(client, same):
    letters = client.function(lambda _: Parts("abc"), name="letters")(cb.ref("letters may go"))
    both = same(letters.part(-1), 0, letters, cb.ref("letters may go"), named=letters.part(np.int64(0)))
    mapped = same.map([letters.part(index) for index in range(3)])
    upper = client.function(str.upper, name="upper")
    through = client.dag("shouted", same >> upper)(letters.part(1))
    client.put("letters may go", 1)
    assert both.get(LIMIT) == ("c", 0, ["a", "b", "c"], 1, "a")
    assert client.gather(mapped, through, timeout=LIMIT) == [("a",), ("b",), ("c",), "B"]


def test_a_part_is_got_gathered_awaited_and_given_to_a_local_call(client, same):
    future = client.function(lambda: {"a": 1, "b": 2}, name="table")()

    async def awaited():
        return await future.part("b")

    assert (future.part("a").get(LIMIT), asyncio.run(awaited()), same.local(future.part("a"))) == (1, 2, (1,))
    assert client.gather([future.part("b"), [future, future.part("a")]]) == [2, {"a": 1, "b": 2}, 1]


def test_to_get_one_of_parts_decodes_no_other(client):
    class Unreadable:
        def __reduce__(self):
            return int, ("no number",)

    async def awaited():
        asyncio.get_running_loop().call_soon(client.put, "mixed may go", 1)
        return await future.part(0)

    future = client.function(lambda _: Parts([7, Unreadable()]), name="mixed")(cb.ref("mixed may go"))
    assert (asyncio.run(awaited()), future.part(0).get(LIMIT), client.gather(future.part(0))) == (7, 7, [7])
    with pytest.raises(SerializationError, match="'mixed' returned what this process cannot read"):
        future.part(1).get()


def test_who_gives_up_awaiting_a_part_cancels_the_call(client, same):
    future = same(cb.ref("never put"))

    async def awaited():
        await asyncio.wait_for(future.part(0), 0.01)

    with pytest.raises(TimeoutError):
        asyncio.run(awaited())
    assert future.cancelled()


def test_gather_raises_the_first_failure_be_it_of_a_part(client, same):
    futures = [same(1), client.function(lambda: 1 / 0, name="failing")()]
    client.wait(futures, timeout=LIMIT)
    with pytest.raises(IndexError, match="its value is a tuple of 1"):
        client.gather(futures[0].part(5), futures[1])


def test_the_failure_of_the_call_is_that_of_who_gets_a_part(client, same):
    failing = client.function(lambda: 1 / 0, name="failing")()
    assert type(same(failing.part(0)).exception(LIMIT)) is ZeroDivisionError
    assert type(same(failing.part(0)).exception(LIMIT)) is ZeroDivisionError, "also when it is known already"


def test_a_part_that_is_not_there_fails_that_call_alone(client, same):
    two = client.function(lambda: Parts([1, 2]), name="two")()
    missing, there = same(two.part(2)), same(two.part(1))
    with pytest.raises(IndexError, match=r"part\(2\) of a future was asked for"):
        missing.get(LIMIT)
    assert there.get(LIMIT) == (2,)


def test_what_is_no_use_of_a_part_says_what_is(client, same):
    future = same(1)
    with pytest.raises(TypeError, match="an index or a string, not slice"):
        future.part(slice(2))
    with pytest.raises(TypeError, match=r"part\(i\) gives another call one item"):
        future[0]
    with pytest.raises(AttributeError, match=r"its \.future has"):
        future.part(0).cancel()
    with pytest.raises(SerializationError, match="as an argument by itself"):
        same([future.part(0)])
    with pytest.raises(TypeError, match=r"give its \.future"):
        client.wait([future.part(0)])


def test_a_large_part_is_read_where_it_lies_and_is_the_calls_own(client):
    count = LENT_BYTES_MIN // 8 + 1_001
    large = client.function(lambda: Parts([np.full(count, each) for each in range(3)]), name="large")()
    reads = client.function(lambda array: (is_mapped(array), int(array.sum())), name="reads")
    clears = client.function(lambda array: array.fill(0), name="clears")
    clears(large.part(1)).get(LIMIT)
    assert client.gather(reads.map([*map(large.part, range(3))]), timeout=LIMIT) == [
        (True, each * count) for each in range(3)
    ]


def test_a_call_that_runs_again_gets_its_part_again_though_who_made_it_is_dead(client, tmp_path):
    made = client.function(lambda: Parts([os.getpid(), np.zeros(50_000), np.ones(50_000)]), name="made")()

    def dies_once(maker, array):
        if not (tmp_path / "died").exists():
            (tmp_path / "died").touch()
            os.kill(maker, signal.SIGKILL)
            os.kill(os.getpid(), signal.SIGKILL)
        return array.sum()

    future = client.function(dies_once, retries=3)(made.part(0), made.part(2))
    del made
    assert future.get(LIMIT) == 50_000


def test_a_part_of_a_future_of_an_earlier_runtime(alone):
    with cb.up(executors=1) as earlier:
        future = earlier.function(lambda: Parts([np.zeros(50_000), np.ones(50_000)]), name="early")()
        earlier.wait([future], timeout=LIMIT)
    with cb.up(executors=1) as later:
        assert later.function(lambda array: array.sum(), name="late")(future.part(1)).get(LIMIT) == 50_000
