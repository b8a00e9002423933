"""Calls of a session travel together and run in rows as others do, and each keeps what its level promises."""

import pytest

from cloudburst_runtime.anna import sessions
from cloudburst_runtime.anna.cache import CacheCore
from cloudburst_runtime.client.calls import ResolveAll, SendNow, Submit, SubmitAll, is_plain
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.effects import Received, SetTimer
from cloudburst_runtime.executor import releases
from cloudburst_runtime.executor.tasks import Gave, Ran
from cloudburst_runtime.lattices import Max
from cloudburst_runtime.lattices.causal import Context
from cloudburst_runtime.levels import CAUSAL
from cloudburst_runtime.messages import (
    Args,
    Call,
    Calls,
    Entry,
    Get,
    GetReply,
    Header,
    Ref,
    Results,
    Returns,
    Session,
)
from cloudburst_runtime.values import encode
from tests.test_columns import row_of
from tests.test_sessions import causal
from tests.together_bench import Client, Executor, F, own, sent, shapes


def made_in(session, *numbers):
    calls = [own(number) for number in numbers]
    for call in calls:
        call.level, call.session = session.level, session
        call.plain = call.common = is_plain(call)
        call.take_past()
    return calls


def in_turn(client, calls):
    return [effect for event in (*map(Submit, calls), SendNow()) for effect in client.take(event)]


def at_once(client, calls):
    return client.take(SubmitAll(calls))


@pytest.mark.parametrize("submit", [in_turn, at_once])
@pytest.mark.parametrize("level", CAUSAL)
def test_they_leave_in_one_message_with_what_the_session_has_seen(level, submit):
    session = ClientSession(level)
    session.wrote("k", causal({"c1": 3}), {"node": 7})
    [(_, calls)] = sent(submit(Client(together_after=0), made_in(session, 1, 2, 3)))
    assert (calls.numbers, calls.header.session.level) == ([1, 2, 3], level)
    assert sessions.terms(calls.header.session, "k", {}, {}).seen.upto == {"c1": 3}
    assert calls.header.floor == session.floor


@pytest.mark.parametrize("plain", [True, False])
def test_a_call_at_lww_within_a_causal_session_finds_what_that_has_seen(plain):
    around = ClientSession("dsc")
    around.read("k", Entry(0, Max(1), {"s2": 7}))
    [call] = made_in(ClientSession("lww").within(around), 1)
    call.plain = call.common = plain
    [(_, message)] = sent(Client().take(Submit(call)))
    assert message.header.floor == {"s2": 7}


def test_calls_at_other_levels_or_with_other_pasts_go_in_other_messages():
    client, session = Client(together_after=0), ClientSession("sk")
    for call in (*made_in(session, 1, 2), own(3), *made_in(ClientSession("dsrr"), 4), *made_in(session, 5)):
        client.take(Submit(call))
    session.wrote("k", causal({"c1": 1}), {})
    effects = in_turn(client, made_in(session, 6))
    assert [numbers for _, _, numbers in shapes(effects)] == [[1, 2], [3], [4], [5], [6]]


def test_each_session_gets_the_floor_of_a_row_that_it_has_a_call_in():
    client, one, other = Client(), ClientSession("dsc"), ClientSession("dsc")
    at_once(client, made_in(one, 1, 2))
    at_once(client, made_in(other, 3, 4, 5, 6))
    client.take(Received("e1", row_of([1, 2, 3, 4])))
    assert one.floor == other.floor == {"node": 5}
    assert type(client.take(Received("e1", row_of([5, 6])))[0]) is ResolveAll


def with_row(level, refs=()):
    """An executor that has the calls 20, 21 and 22 of a session behind a row that runs."""
    executor = Executor().settled(2)
    header = Header("c1", 20, 0, F, ["e1"], session=Session(level))
    executor.tell(Calls(header, [20, 21, 22], [0] * 3, [Args(encode(((), {})), list(refs))] * 3))
    return executor


@pytest.mark.parametrize("level", ["dsrr", *CAUSAL])
def test_they_run_in_a_row_each_with_a_session_of_its_own(level):
    executor = with_row(level)
    executor.ran()
    assert executor.row() == [20, 21, 22]
    assert len({id(task.session) for task in executor.core.running if task.session.level == level}) == 3
    assert ("c1", "Returns", [20, 21, 22]) in shapes(executor.ran())


def test_so_they_do_after_they_have_waited_for_a_key():
    executor = Executor().settled(2)
    header = Header("c1", 20, 0, F, ["e1"], session=Session("dsc"))
    calls = Calls(header, [20, 21, 22], [0] * 3, [Args(encode(((None,), {})), [Ref(0, "k")])] * 3)
    [(_, get)] = sent(executor.tell(calls), Get)
    executor.tell(GetReply(get.req, [Entry(0, Max(3))], 1, epoch=1), "node")
    executor.ran()
    assert executor.row() == [20, 21, 22]


def test_nothing_is_to_be_released_after_one_at_dsrr():
    executor = Executor()
    executor.tell(Call(Header("c1", 1, 0, F, ["e1"], session=Session("dsrr")), 0, Args(encode(((), {})))))
    [task], outcome = executor.core.running, executor.outcome()
    effects = executor.take(Gave(task, outcome)) + executor.take(Ran([task], [outcome]))
    assert not [each for each in effects if type(each) is SetTimer and each.key == releases.TIMER]


def test_at_atomic_they_do_not():
    executor = with_row("atomic")
    executor.ran()
    assert executor.row() == [20]
    assert not any(call.plain for call in made_in(ClientSession("atomic"), 1))


def test_what_one_of_a_row_has_seen_comes_back_with_its_result_alone():
    executor = with_row("sk")
    executor.ran()
    executor.core.operations.levels.see(executor.core.running[1], "k", causal({"e2": 4}))
    effects = executor.ran()
    [(_, row)] = sent(effects, Results)
    assert not sent(effects, Returns)
    assert [result.session and result.session.seen for result in row.results] == [
        None,
        {"k": sessions.packed_seen(0, Context({"e2": 4}))},
        None,
    ]


def test_references_that_are_held_are_read_at_their_level(monkeypatch):
    entry = Entry(0, Max(3), version={"node": 3}, deps={"s2": 9})
    monkeypatch.setattr(CacheCore, "peek", lambda cache, key, floor: entry)
    monkeypatch.setattr(CacheCore, "peek_all", lambda cache, keys, floor: [entry])
    executor = with_row("dsc", [Ref(0, "k")])
    executor.ran()
    assert [task.floor for task in executor.core.running] == [{"node": 3, "s2": 9}] * 3
