"""What a client keeps of its deposits, and what the gateway makes of them where it has no arena."""

import contextlib
import os
import weakref

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.config import Config
from cloudburst_runtime.errors import RuntimeUnavailable
from cloudburst_runtime.messages import Args, Call, Header
from cloudburst_runtime.shell import memory, relay
from cloudburst_runtime.shell.connection import unframed
from cloudburst_runtime.shell.deposits import Deposits, Private
from cloudburst_runtime.shell.depot import KEPT_BYTES_MAX, Depot, kept_bytes_max
from cloudburst_runtime.shell.relay import DEPOSIT, FILL, PIECE, RELEASE, Arrived, Departed, Keep, Release
from cloudburst_runtime.values import Value
from cloudburst_runtime.wire import pack

SIZE = 2_000_000


def large(size=SIZE):
    return Value(b"", [memoryview(os.urandom(size))])


def give(deposits, value, times):
    """To so many calls, each of which ends before the next; what tells whether it is still there."""
    return [weakref.ref(deposits.arguments(value, 0).shared) for _ in range(times)][-1]


@given(st.lists(st.binary(max_size=200), min_size=1))
def test_a_private_copy_has_its_buffers(buffers):
    assert Private.of([*map(memoryview, buffers)]).views(0, [*map(len, buffers)]) == buffers


def test_only_what_comes_again_is_kept_and_what_was_used_longest_ago_goes_first():
    deposits, first = Deposits(contextlib.nullcontext, 2 * SIZE), large()
    kept = [give(deposits, first, 2), give(deposits, large(), 2)]
    give(deposits, first, 1)
    kept += [give(deposits, large(), 2), give(deposits, large(), 1), give(deposits, large(3 * SIZE), 2)]
    assert [each() is not None for each in kept] == [True, False, True, False, False]
    deposits.close()
    assert not any(each() for each in kept)


def test_a_client_keeps_a_small_part_of_a_small_room():
    assert (kept_bytes_max(64 << 20), kept_bytes_max(64 << 30)) == (8 << 20, KEPT_BYTES_MAX)


def test_a_call_whose_bytes_there_is_no_memory_for_says_so(monkeypatch, tmp_path):
    value, depot = large(), Depot(str(tmp_path), "c1", Config(arena_bytes_max=0))
    deposited = Deposits(contextlib.nullcontext, 0).arguments(value, 0)
    depot.keep(deposited.shared.segment, [bytes(value.buffers[0])])
    body = pack(Call(Header("c1", 1, 0, 1, ["e1"]), 0, Args(deposited)))
    assert unframed(depot.filled(body))[0].args.value == value
    monkeypatch.setattr(memory, "spare", lambda: SIZE)
    with pytest.raises(RuntimeUnavailable, match="had no memory for the arguments"):
        unframed(depot.filled(body))[0].args.value.shared.views()
    depot.keep(deposited.shared.segment, [bytes(value.buffers[0])])
    monkeypatch.undo()
    assert unframed(depot.filled(body))[0].args.value.shared.held is None, "nor was there any to keep it"


@pytest.fixture
def core():
    made = relay.RelayCore(b"{}", "3.12")
    made.handle(Arrived(b"r", [relay.HELLO, relay.PROTOCOL, b"3.12"]))
    made.handle(Arrived(b"r", [PIECE, b"0", b"cut short"]))
    return made


def test_pieces_that_were_cut_short_are_no_part_of_the_next_deposit(core):
    said = [[PIECE, b"0", b"ab"], [PIECE, b"2", b"c"], [DEPOSIT, b"5", b"c1"]]
    assert [core.handle(Arrived(b"r", each)) for each in said] == [
        [],
        [],
        [Keep(b"r", "c1", 5, [b"ab", b"c"])],
    ]
    assert core.handle(Departed(b"r")) == [Release(b"r")]


def test_calls_for_a_peer_that_was_lost_go_nowhere(core):
    assert core.handle(Arrived(b"r", [FILL, b"1"])) == []


@pytest.mark.parametrize(
    "frames", [[DEPOSIT, b"1", b"../c1"], [DEPOSIT, b"1", b"e1"], [DEPOSIT, b"x", b"c1"], [RELEASE, b""]]
)
def test_what_is_no_name_of_a_client_or_no_number_is_refused(core, frames):
    assert [effect.frames[0] for effect in core.handle(Arrived(b"r", frames))] == [relay.REFUSED]
