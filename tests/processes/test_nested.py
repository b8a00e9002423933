"""Functions that call others: what they see by their library and by their calls is one history."""

from __future__ import annotations

import pytest

import cloudburst_nb as cb
from cloudburst_runtime import inplace
from cloudburst_runtime.vectors import covers
from tests.processes.watching import runtime

LIMIT = 60.0


@pytest.fixture(scope="module", autouse=True)
def writer():
    with runtime(executors_min=3):
        cb.function(lambda cloudburst, key, value: cloudburst.put(key, value), name="write")("k", 0).get(
            LIMIT
        )
        yield


@pytest.mark.parametrize("level", ["lww", "dsc"])
def test_a_function_finds_what_its_call_has_written(level):
    @cb.function
    def stale_reads(cloudburst, key):
        write = cb.get_function("write")
        return [n for n in range(500) if (write(key, n).get(), cloudburst.get(key))[1] != n]

    assert stale_reads(f"nested/{level}", consistency=level).get(LIMIT) == []


def test_a_result_tells_of_what_the_calls_of_its_function_have_written():
    @cb.function
    def passes_on():
        call = cb.get_function("write")("nested/passed", {1})
        call.get()
        return call._result.floor

    future = passes_on()
    written = future.get(LIMIT)
    assert written
    assert covers(future._result.floor, written)


def test_the_calls_of_a_function_are_told_of_what_it_has_written():
    @cb.function
    def writes_and_calls(cloudburst):
        write = cb.get_function("write")
        cloudburst.get("nested/own")  # so it is held, and its put is waited for
        cloudburst.put("nested/own", {1})
        call = write("nested/other", 1)
        return cloudburst._current.floor, call._client._shell.core.floor, call.get()

    written, told, _ = writes_and_calls().get(LIMIT)
    assert written
    assert covers(told, written)


@pytest.mark.parametrize("by_map", [False, True])
def test_other_executors_know_of_a_function_that_makes_calls_until_it_ends(by_map):
    @cb.function
    def is_calling(executor):
        return inplace.is_calling(executor)

    @cb.function
    def asks_about_itself():
        before, ask = inplace.is_calling(inplace.executor), cb.get_function("is_calling")
        call = ask.map([inplace.executor] * 2)[0] if by_map else ask(inplace.executor)
        heeds = call._client._shell.core.dispatcher._callers is not None
        return inplace.executor, [before, call.get(), heeds]

    executor, seen = asks_about_itself().get(LIMIT)
    assert [*seen, is_calling(executor).get(LIMIT)] == [False, True, True, False]
