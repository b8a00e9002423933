"""A stress on arenas that are full: no value is corrupted, and nobody sees one change.

Law: nothing is left to luck or to a clock. A stress that runs freely (`test_arena`) seldom meets the moments
that matter, and a hold that is missing shows only when no cache holds the value either. So here each array
has one holder left, who keeps it in his own way; a reader stands still between a message and its lock; and
then memory is taken, in each of the ways that there are.
"""

from __future__ import annotations

import contextlib
import fcntl
import signal
from types import SimpleNamespace

import numpy as np
import pytest

from cloudburst_runtime.executor.loans import LENT_BYTES_MIN
from cloudburst_runtime.shell import arena, arena_file, spill
from tests.processes.pressing import COUNT, Actor, array_of, is_free, is_of
from tests.processes.test_arena import pytestmark as needs_arenas
from tests.processes.watching import PATIENCE, eventually, forget_all, runtime

pytestmark = needs_arenas

ARENA_BYTES = 4 * LENT_BYTES_MIN
WAYS = ("keep_in_child", "keep_whole", "keep_part", "keep_named_twice", "keep_named_late")
"""The child comes first: it holds all that its parent has by then, and would cover for a missing hold."""


@pytest.fixture(scope="module", params=["memory", "disk"])
def stage(home, request):
    """A runtime with little room in shared memory, or for what is spilled, and clients that write there."""
    forget_all()
    room = ARENA_BYTES if request.param == "memory" else int(ARENA_BYTES / spill.FILL_MAX)
    with contextlib.ExitStack() as stack:
        stack.enter_context(pytest.MonkeyPatch.context()).setattr(arena, "RECLAIM_SECONDS", 0.0)
        client = stack.enter_context(runtime(executors_min=1, executors_max=1, arena_bytes_max=room))
        names = ("writer", "victim", "rival", "reader")
        actors = {name: stack.enter_context(Actor(client.address)) for name in names}
        for actor in actors.values():
            actor("keep_to", request.param)
        yield SimpleNamespace(client=client, **actors)


def placed(writer, key, count=COUNT):
    """Put an array into the writer's arena, which the test before may not have left yet; where it lies."""
    return eventually(lambda: writer("put", key, count), what=f"room for {key}")


def delete(stage, writer, keys):
    """Delete keys, also from the reader's cache."""
    writer("delete", keys)
    stage.reader("await_deletion", keys)


def lent(client, key):
    """A function that has kept the mapping of an argument, and gives what is in it now."""

    class Keeps:
        def run(self, array=None):
            if array is not None:
                self.kept = array
                return None
            return np.unique(vars(self).pop("kept"))

    keeps = client.function(Keeps, name=key).bind()  # one that was seen to keep an argument would get a copy
    keeps(array_of(key, LENT_BYTES_MIN // 8)).get(PATIENCE)
    return keeps


def begin_late_read(stage, writer, key, count=COUNT):
    """Have the reader told where a value lies, which is deleted and free before he has taken his lock."""
    name, segment = placed(writer, key, count)
    answer = stage.reader("held_up", fcntl.F_RDLCK, segment, "wrong", [key])
    assert answer == "held up", "the reader takes no locks, or this was written where he holds another value"
    writer("delete", [key])
    eventually(lambda: is_free(name, segment), what=f"nobody holds {key}")
    return name


# ---------------------------------------------------------------- the ways in which memory is taken
# Each gives the keys that it has put.


def by_its_writer(stage, writer, name):
    return writer("fill", "own")


def by_another_writer(stage, writer, name):
    return stage.rival("fill", "other")


def by_the_system(stage, writer, name):
    writer("give_back")
    return []


def by_the_heir(stage, writer, name):
    writer.end(signal.SIGKILL)
    eventually(lambda: is_inherited(name), what="the node has noticed")
    stage.client.status()  # the node answers when it is done with that
    return []


def is_inherited(name):
    with contextlib.suppress(FileNotFoundError), arena_file.opened(name) as fd:
        return arena_file.is_orphaned(fd)
    return True


# ---------------------------------------------------------------- the stress


@pytest.mark.parametrize("take", [by_its_writer, by_another_writer, by_the_system, by_the_heir])
def test_nobody_sees_an_array_change_when_memory_is_taken(stage, take):
    writer, reader, prefix = (
        stage.victim if take is by_the_heir else stage.writer,
        stage.reader,
        take.__name__,
    )
    deleted, stored = ([f"{prefix}/{state}/{way}" for way in WAYS] for state in ("deleted", "stored"))
    for way, *keys in zip(WAYS, deleted, stored, strict=True):
        for key in keys:
            placed(writer, key)
            reader(way, key)
    keeps = lent(stage.client, prefix)
    delete(stage, writer, deleted)
    name = begin_late_read(stage, writer, f"{prefix}/late")

    stored += take(stage, writer, name)

    assert reader("go on") == []
    for actor in (reader, stage.rival):
        assert (actor("missing", stored), actor("wrong", stored)) == ([], [])
    delete(stage, stage.rival, stored)  # an heir frees as the store drops
    assert reader("changed") == []
    assert is_of(prefix, keeps().get(PATIENCE)), "the argument that a function has kept has changed"


def test_a_late_reader_sees_no_memory_that_was_given_back_late(stage):
    """Between the look at a free segment and its lock, that is written, named to a reader, and free again."""
    count = 3 * COUNT  # the writer has no other segment of this size, so he takes the same one twice
    stage.rival("give_back")  # what he has let go of before
    name, segment = placed(stage.writer, "first", count)
    assert stage.rival("wrong", ["first"]) == []
    stage.writer("delete", ["first"])
    stage.rival("await_deletion", ["first"])
    eventually(lambda: is_free(name, segment))
    answer = stage.rival("held_up", fcntl.F_WRLCK, segment, "give_back")
    begin_late_read(stage, stage.writer, "second", count)
    if answer == "held up":  # else seconds have passed, and the node has given it back
        stage.rival("go on")
    assert stage.reader("go on") == []


def test_what_finds_no_room_is_as_it_was_when_it_was_given(stage):
    def put_and_change(cloudburst, key):
        """From the second time on a cache has the key, and keeps what is put."""
        seen = []
        for number in range(1, 5):
            array = np.full(COUNT, number)
            cloudburst.put(key, array)
            array[:] = 0
            seen.append(set(cloudburst.get(key).tolist()))
        return seen

    with Actor(stage.client.address) as everywhere:
        keys = everywhere("fill", "full")
    there = stage.client.function(put_and_change)("copied/there").get(PATIENCE)
    assert there == put_and_change(stage.client, "copied/here") == [{1}, {2}, {3}, {4}]
    for actor in (stage.writer, stage.reader):
        assert (actor("missing", keys), actor("wrong", keys)) == ([], [])
    delete(stage, stage.writer, keys)


def test_calls_that_wait_get_their_own_arrays_however_alike_and_many(stage):
    second = stage.client.function(lambda array: int(array[1]), name="second")
    array, calls = array_of("alike"), []
    for number in range(2 * ARENA_BYTES // array.nbytes):
        array[1] = number  # where no sample is taken
        calls.append(second(array))
    assert stage.client.gather(calls, timeout=PATIENCE) == list(range(len(calls)))
