"""A segment that is pledged stays though nobody holds it, also in a file that was removed."""

from __future__ import annotations

import pytest

from cloudburst_runtime.lattices.wrap import is_lost, is_shared, reveal, shared_in
from cloudburst_runtime.shell import arena_file
from cloudburst_runtime.shell.arena import Arena, reclaim
from cloudburst_runtime.shell.holding import Holding
from cloudburst_runtime.shell.returning import prune
from cloudburst_runtime.wire import unpack
from tests import test_arena
from tests.test_arena import new_arena, put, received

pytestmark = test_arena.pytestmark
arena, holding, runtime = test_arena.arena, test_arena.holding, test_arena.runtime


def test_what_is_pledged_stays_though_nobody_holds_it(arena: Arena, holding: Holding, runtime: str) -> None:
    lattice = put(arena, 3)
    [shared] = shared_in(lattice)
    message, name, segment = received(lattice), shared.arena, shared.segment
    assert not new_arena(runtime, "c2").pledge(shared)
    assert arena.pledge(shared)
    del lattice, shared
    holding.settle()
    with arena_file.opened(name) as fd:
        prune(fd)
    assert reclaim(name) == [segment]
    assert (reveal(unpack(message).lattice) == 3).all()
    holding.settle()
    arena.redeem()
    assert reclaim(name) == []
    assert is_lost(unpack(message).lattice)


def test_a_pledge_that_comes_just_before_the_lock_counts_and_none_outlasts_the_runtime(
    arena: Arena, runtime: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    [shared] = shared_in(put(arena, 3))
    with arena_file.opened(shared.arena) as fd:
        with monkeypatch.context() as patch:
            patch.setattr(arena_file, "lock", lambda *_: arena.pledge(shared))
            assert not arena_file.seize(fd, shared.segment)
        assert arena_file.pledged(fd) == shared.segment
        arena_file.remove_runtime(runtime)
        assert not arena_file.pledged(fd)


@pytest.mark.parametrize("is_pledged", [False, True])
def test_a_removed_file_stays_open_while_something_is_pledged_there(
    arena: Arena, holding: Holding, runtime: str, is_pledged: bool
) -> None:
    lattice = put(arena, 3)
    [shared] = shared_in(lattice)
    message = received(lattice)
    assert not is_pledged or arena.pledge(shared)
    arena_file.remove_directory(runtime)
    assert is_pledged or not arena.pledge(shared)
    del lattice, shared
    holding.settle()
    assert is_lost(unpack(message).lattice) != is_pledged
    assert not is_shared(put(arena, 4))
