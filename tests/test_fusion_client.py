"""When a client sends a DAG as one task, and when in parts again."""

from __future__ import annotations

import itertools
from typing import Any

import msgspec
import pytest

from cloudburst_runtime.anna.sessions import packed_seen
from cloudburst_runtime.client import volleys
from cloudburst_runtime.client.calls import Held, OwnedCall, SendNow, SubmitAll
from cloudburst_runtime.client.fusing import Fusing
from cloudburst_runtime.client.pasts import NO_PAST
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Send
from cloudburst_runtime.laps import course_of
from cloudburst_runtime.lattices.causal import Context
from cloudburst_runtime.messages import (
    Args,
    Call,
    Calls,
    DagNode,
    ExecutorLost,
    Failure,
    Inline,
    Laps,
    Lease,
    Place,
    Plan,
    Probe,
    Ref,
    Result,
    Revoke,
    Session,
    Step,
    Trigger,
    Unknown,
)
from cloudburst_runtime.trails import steps_of
from cloudburst_runtime.values import decode, encode
from tests import client_bench as clients
from tests.test_fusion import LARGE, holed, plan_of
from tests.together_bench import tasks_in

WIDE = msgspec.structs.replace(clients.PLANS["wide"], fusible=True)
CHAIN = [(0, 1), (1, 2), (2, 3), (3, 4)]
QUICK = [Step(node, "e1", 0.0, 0.0, 0.1) for node in range(5)]
SLOW = [*QUICK[:4], Step(4, "e1", 0.0, 0.0, 5.0)]


@pytest.fixture
def client(monkeypatch: pytest.MonkeyPatch) -> clients.Bench:
    monkeypatch.setitem(clients.PLANS, "wide", WIDE)
    return clients.Bench(fuse_branched_steps=0)


def answer(client: clients.Bench, number: int, steps: list[Step] = QUICK, **more: Any) -> list[Any]:
    value = None if "given" in more else encode("v")
    attempt = more.pop("attempt", 0)
    effects: list[Any] = client.tell("e1", Result(number, attempt, value, steps, **more))
    return effects


def settle(client: clients.Bench, steps: list[Step] = QUICK, calls: int = Config().fuse_after) -> None:
    """Some calls of the DAG, one after the other."""
    for number in range(1, calls + 1):
        client.running(number, "wide", ("e1", "e2")) if number == 1 else client.submit(number, "wide")
        answer(client, number, steps)


def plans_called(effects: list[Any]) -> list[int]:
    return [call.header.plan for _, call in clients.messages(effects, Call)]


def test_after_some_short_calls_a_dag_is_sent_as_one_task(client: clients.Bench) -> None:
    settle(client, calls=Config().fuse_after - 1)
    assert plans_called(client.submit(10, "wide")) == [5]
    answer(client, 10)
    peer, call = clients.one(client.submit(11, "wide"), Call)
    assert (peer, call.header.plan, call.header.schedule) == ("e1", -5, ["e1"])
    assert [(each.slot, decode(each.value)) for each in call.args.inline] == [(0, ((11,), {}))]
    assert clients.outcomes(answer(client, 11)) == [(11, "v")]
    assert client.core.load == {"e1": 0, "e2": 0}


def submit_all(client: clients.Bench, *numbers: int, **options: Any) -> list[Any]:
    calls = [OwnedCall(n, "dag", "wide", {None: Args(encode(((n,), {})))}, True, True) for n in numbers]
    calls[-1] = msgspec.structs.replace(calls[-1], **options)
    effects: list[Any] = client.take(SubmitAll(calls))
    return effects


def test_many_calls_of_it_go_together_and_each_may_go_on_in_parts(client: clients.Bench) -> None:
    settle(client)
    sent = [(each.peer, each.message) for each in submit_all(client, 10, 11, 12, 13) if type(each) is Send]
    assert [(peer, each.header.plan, each.numbers) for peer, each in sent] == [
        ("e1", -5, [10, 12]),
        ("e2", -5, [11, 13]),
    ]
    assert [decode(args.inline[0].value) for args in sent[0][1].args] == [((10,), {}), ((12,), {})]
    effects = answer(client, 10, SLOW[:2], given={0: encode("a's"), 1: encode("b's")})
    assert {trigger.header.plan for _, trigger in clients.messages(effects, Trigger)} == {5}
    assert clients.outcomes(answer(client, 12)) == [(12, "v")]


def test_only_then_is_it_worth_waiting_for_company(client: clients.Bench) -> None:
    call = OwnedCall(20, "dag", "wide", {}, True, True)
    assert not client.core.is_one_task(call)
    settle(client)
    assert client.core.is_one_task(call)
    client.submit(10, "wide")
    answer(client, 10, SLOW)
    assert not client.core.is_one_task(call)


def test_one_with_a_reference_among_them_goes_with_them(client: clients.Bench) -> None:
    settle(client)
    effects = submit_all(client, 10, 11, refs=("k",), args={None: holed("k")})
    sent = [(call.header.plan, call.args.refs) for _, call in clients.messages(effects, Call)]
    assert (sent, clients.messages(effects, Place)) == ([(-5, []), (-5, [Ref(0, "k")])], [])


def test_one_that_was_about_to_leave_before_is_made_one_task_once(client: clients.Bench) -> None:
    settle(client)
    call = OwnedCall(10, "dag", "wide", {None: Args(encode(((10,), {})))}, True, True)
    volleys.of_submitted([call], client.core.leases, {})  # then a signal's handler raises
    _, sent = clients.one(client.take(SubmitAll([call])), Call)
    assert [decode(each.value) for each in sent.args.inline] == [((10,), {})]


def test_many_calls_of_a_dag_that_takes_long_are_sent_in_parts(client: clients.Bench) -> None:
    settle(client, SLOW)
    assert plans_called(submit_all(client, 10, 11)) == [5, 5]


def test_a_dag_that_takes_long_is_sent_in_parts(client: clients.Bench) -> None:
    settle(client, SLOW, calls=10)
    assert plans_called(client.submit(20, "wide")) == [5]


@pytest.mark.parametrize(("each_ms", "called"), [(0.009, -5), (0.011, 5)])
def test_a_large_dag_is_short_if_each_function_is(
    monkeypatch: pytest.MonkeyPatch, each_ms: float, called: int
) -> None:
    monkeypatch.setitem(clients.PLANS, "wide", msgspec.structs.replace(LARGE, number=5, target="wide"))
    client = clients.Bench(fuse_branched_steps=0)
    settle(client, [Step(node, "e1", 0.0, 0.0, each_ms) for node in range(1_000)])
    assert plans_called(client.submit(10, "wide")) == [called]


def test_one_long_call_ends_it(client: clients.Bench) -> None:
    settle(client)
    client.submit(10, "wide")
    answer(client, 10, SLOW)
    assert plans_called(client.submit(11, "wide")) == [5]


def test_a_call_with_an_output_key_is_one_task_with_that_key(client: clients.Bench) -> None:
    settle(client)
    numbers = range(10, 50)
    effects = [each for number in numbers for each in client.submit(number, "wide", output_key=f"k{number}")]
    tasks = tasks_in(effects + client.take(SendNow()))
    sent = {number: (header.plan, header.output_key) for number, (_, header, _) in tasks.items()}
    assert sent == {number: (-5, f"k{number}") for number in numbers}
    for executor in {peer for peer, _, _ in tasks.values()}:
        there = [number for number, (peer, _, _) in tasks.items() if peer == executor]
        assert there == sorted(there)


@pytest.mark.parametrize("option", [{"record": True}, {"watched": True}])
def test_a_call_with_options_is_sent_in_parts(client: clients.Bench, option: dict[str, Any]) -> None:
    settle(client)
    assert set(plans_called(client.submit(10, "wide", **option))) == {5}


@pytest.mark.parametrize("level", ["dsc", "atomic"])
def test_a_call_at_another_level_is_one_task_too_and_takes_its_session_along(
    client: clients.Bench, level: str
) -> None:
    settle(client)
    _, call = clients.one(client.submit(10, "wide", level=level), Call)
    assert (call.header.plan, call.header.session.level) == (-5, level)


def test_arguments_that_no_function_takes_are_refused_as_ever(client: clients.Bench) -> None:
    settle(client)
    args = {"nobody": Args(encode(((1,), {})))}
    assert clients.outcomes(client.submit(10, "wide", args)) == [(10, "InvalidDag")]


def test_what_took_long_goes_on_in_parts_from_what_there_is(client: clients.Bench) -> None:
    settle(client)
    client.submit(10, "wide")
    effects = answer(client, 10, SLOW[:2], given={0: encode("a's"), 1: encode("b's")})
    assert clients.outcomes(effects) == []
    triggers = [message for _, message in clients.messages(effects, Trigger)]
    fed = sorted((each.source, each.target, decode(each.value)) for each in triggers)
    assert fed == [(0, 2, "a's"), (0, 3, "a's"), (1, 4, "b's")]
    assert {each.header.attempt for each in triggers} == {1}
    assert all(steps_of(each.trail) == SLOW[:2] for each in triggers)
    assert clients.outcomes(answer(client, 10)) == [], "that is the first attempt again"
    assert clients.outcomes(answer(client, 10, attempt=1)) == [(10, "v")]
    assert set(client.core.load.values()) == {0}


def test_a_dag_that_was_defined_anew_goes_on_as_it_was_from_what_there_is(
    client: clients.Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    settle(client)
    client.submit(10, "wide")
    client.tell("node", Revoke(8, [WIDE.number], through=9))
    monkeypatch.setitem(clients.PLANS, "wide", Plan(7, "wide", [DagNode("z")], [1], []))
    effects = answer(client, 10, SLOW[:2], given={0: encode("a's"), 1: encode("b's")})
    triggers = [
        message for _, message in clients.messages(client.place(effects, ("e3",), serial=20), Trigger)
    ]
    assert [(each.header.plan, each.source, each.target) for each in triggers] == [
        (5, 0, 2),
        (5, 0, 3),
        (5, 1, 4),
    ]
    assert triggers[0].header.schedule == ["e3"] * 5


def test_what_is_lost_afterwards_counts_as_ever(client: clients.Bench) -> None:
    settle(client)
    client.submit(10, "wide", retries=0)
    answer(client, 10, SLOW[:2], given={0: encode("a's"), 1: encode("b's")})
    client.now = 10_000.0
    lost = client.tell("node", ExecutorLost("e2", "killed"))
    (resolved,) = [effect for effect in lost if isinstance(effect, clients.Resolve)]
    assert "retries" not in resolved.result.failure.message


def test_a_mistake_makes_the_next_one_less_likely(client: clients.Bench) -> None:
    settle(client)
    client.submit(10, "wide")
    answer(client, 10, SLOW[:2], given={0: encode("a's")})
    answer(client, 10, attempt=1)
    until = next(number for number in range(11, 99) if plans_called(short(client, number)) == [-5])
    assert until == 10 + 2 * Config().fuse_after


@pytest.mark.parametrize(("right", "is_forgiven"), [(100, False), (400, True)])
def test_mistakes_long_ago_count_no_more(client: clients.Bench, right: int, is_forgiven: bool) -> None:
    numbers = itertools.count(10)

    def mistake_costs() -> int:
        number = next(numbers)
        client.submit(number, "wide")
        answer(client, number, SLOW[:2], given={0: encode("a's")})
        answer(client, number, attempt=1)
        return next(each for each in numbers if plans_called(short(client, each)) == [-5]) - number

    settle(client)
    costs = [mistake_costs() for _ in range(6)]
    for number in itertools.islice(numbers, right):
        short(client, number)
    assert costs[0] < costs[-1]
    assert mistake_costs() == (costs[0] if is_forgiven else costs[-1])


@pytest.mark.parametrize(("edges", "fused"), [(WIDE.edges, 35), (CHAIN, 87)])
def test_a_chain_of_which_one_call_in_a_hundred_is_slow_is_mostly_one_task(
    client: clients.Bench, edges: list[tuple[int, int]], fused: int
) -> None:
    clients.PLANS["wide"] = msgspec.structs.replace(WIDE, edges=edges)  # the fixture puts it back
    settle(client)
    for first in range(100, 800, 100):
        client.submit(first, "wide")
        answer(client, first, SLOW[:2], given={0: encode("a's")})
        answer(client, first, attempt=1)
        plans = [plans_called(short(client, number)) for number in range(first + 1, first + 100)]
    assert plans.count([-5]) == fused + 1, "the rest of the slow one was short, and counts"


def short(client: clients.Bench, number: int) -> list[Any]:
    """One more call that is short."""
    effects: list[Any] = client.submit(number, "wide")
    answer(client, number)
    return effects


@pytest.mark.parametrize("more", [{"failure": Failure("user", "no")}, {"steps": QUICK[:3]}])
def test_calls_that_did_not_run_all_functions_say_nothing(
    client: clients.Bench, more: dict[str, Any]
) -> None:
    for number in range(1, 9):
        client.running(number, "wide", ("e1", "e2")) if number == 1 else client.submit(number, "wide")
        answer(client, number, **more)
    assert plans_called(client.submit(20, "wide")) == [5]


def test_a_task_that_never_came_is_sent_again_as_it_was(client: clients.Bench) -> None:
    settle(client)
    sent = clients.messages(client.submit(10, "wide"), Call)
    assert [message.node for _, message in clients.messages(client.tick(10), Probe)] == [0]
    assert clients.messages(client.tell("e1", Unknown(10, 0, 0)), Call) == sent


def submit_numbers(client: clients.Bench, **numbers: tuple[float, ...]) -> list[Any]:
    effects: list[Any] = client.submit(10, "wide", args={}, numbers=numbers)
    return effects


def given_to(effects: list[Any]) -> dict[int, Any]:
    calls = [call for _, call in clients.messages(effects, Call)]
    given = {call.node: call.args for call in calls} | (calls[0].header.riding or {})
    return {node: decode(args.value) for node, args in given.items()}


def test_numbers_for_several_functions_go_as_one_value(client: clients.Bench) -> None:
    settle(client)
    assert given_to(submit_numbers(client, e=(2.5, 3), a=(1,))) == {0: {0: (1,), 4: (2.5, 3)}}


def test_numbers_go_to_each_function_of_a_dag_that_is_sent_in_parts(client: clients.Bench) -> None:
    settle(client, SLOW)
    assert given_to(submit_numbers(client, e=(2.5, 3), a=(1,))) == {0: ((1,), {}), 4: ((2.5, 3), {})}


def test_so_they_do_for_what_is_left_when_it_took_long(client: clients.Bench) -> None:
    settle(client)
    submit_numbers(client, e=(2.5, 3), a=(1,))
    assert given_to(answer(client, 10, SLOW[:1], given={0: encode("a's")})) == {4: ((2.5, 3), {})}


def test_numbers_that_no_function_takes_are_refused(client: clients.Bench) -> None:
    settle(client)
    assert clients.outcomes(submit_numbers(client, a=(1,), nobody=(2,))) == [(10, "InvalidDag")]


def submit_referring(
    client: clients.Bench, number: int, key: str, name: str | None = None, **options: Any
) -> list[Any]:
    """A call with a reference to a key that ``e2`` holds."""
    effects = client.submit(number, "wide", {name: holed(key)}, refs=(key,), **options)
    placed: list[Any] = client.place(effects, ("e2", "e1")) if clients.messages(effects, Place) else effects
    return placed


@pytest.mark.parametrize("name", [None, "a"])
def test_references_of_the_only_source_go_with_the_whole_to_who_holds_them(
    client: clients.Bench, name: str | None
) -> None:
    settle(client)
    peer, call = clients.one(submit_referring(client, 10, "k", name), Call)
    assert (peer, call.header.plan, call.args.refs) == ("e2", -5, [Ref(0, "k")])


def test_so_they_do_if_that_is_not_the_first_node() -> None:
    plan = plan_of(2, [(1, 0)])
    fusing = Fusing.of(Held.of(Lease(plan, [["e1", "e2"], ["e2", "e1"]], "locality", 1)), Config(), {})
    assert fusing.fused.nearest == ["e2", "e1"]


def test_no_function_waits_for_a_key_that_a_later_one_refers_to(client: clients.Bench) -> None:
    settle(client)
    assert plans_called(submit_referring(client, 10, "k", "e", level="dsc")) == [5]
    _, call = clients.one(submit_referring(client, 11, "k", "e"), Call)
    assert (call.header.plan, call.args.refs, call.args.inline[0].refs) == (-5, [], (Ref(0, "k"),))


def test_nor_for_one_of_another_source(client: clients.Bench, monkeypatch: pytest.MonkeyPatch) -> None:
    two = msgspec.structs.replace(clients.PLANS["two"], number=5, target="wide", fusible=True)
    monkeypatch.setitem(clients.PLANS, "wide", two)
    for number in range(1, 5):
        effects = client.submit(number, "wide", {"a": holed()})
        effects = client.place(effects) if number == 1 else effects
        answer(client, number, QUICK[:3])
    assert plans_called(effects) == [-5]
    assert plans_called(submit_referring(client, 10, "k", "a", level="dsc")) == [5, 5]
    _, call = clients.one(submit_referring(client, 11, "k", "a"), Call)
    assert (call.header.plan, call.args.refs, call.args.inline[0].refs) == (-5, [], (Ref(0, "k"),))


def test_a_whole_dag_that_has_run_nothing_begins_again_in_parts(client: clients.Bench) -> None:
    settle(client)
    submit_referring(client, 10, "k", "e", retries=0)
    _, call = clients.one(answer(client, 10, [], given={}), Call)
    assert (call.header.plan, call.header.attempt, call.header.riding[4].refs) == (5, 1, [Ref(0, "k")])


@pytest.mark.parametrize("unblocked", [False, True])
def test_calls_that_may_have_to_wait_halfway_do_not_all_begin(client: clients.Bench, unblocked: bool) -> None:
    settle(client)
    submit_referring(client, 8, "k", "e")
    answer(client, 8)
    client.running(9)
    effects = []
    for number in range(10, 510):
        first = holed()
        depends = {9: [(first, 0)]} if unblocked else {}
        args = {"a": first, "e": holed("k")}
        effects += client.submit(number, "wide", args, refs=("k",), plain=True, depends=depends)
    effects += client.result(9) + client.take(SendNow())
    begun = plans_called(effects)
    assert set(begun) == {-5}
    assert len(begun) < 100, "what their first functions give would pile up"
    more = answer(client, 10) + client.take(SendNow())
    assert plans_called(more) == [-5] * (len(begun) + 1)


def test_nor_do_more_follow_where_their_functions_hand_each_other_much(client: clients.Bench) -> None:
    settle(client)
    for number in range(10, 510):
        submit_referring(client, number, "k", "e")
    client.take(SendNow())
    numbers = [0.0, 0.01, 0.0, Config().window_bytes_max // 64, 0.01, 0.02, 0.0, 1]
    whole = Step(1, "e1", 0.0, 0.0, 0.02, laps=Laps(course_of([(0, 1, ()), (1, 1, (0,))]), numbers))
    assert plans_called(answer(client, 10, [whole]) + client.take(SendNow())) == [-5]


def test_calls_that_have_other_references_each_count_together(client: clients.Bench) -> None:
    called = []
    for number in range(1, Config().fuse_after + 2):
        called += plans_called(submit_referring(client, number, f"key{number}"))
        answer(client, number)
    assert called == [*[5] * Config().fuse_after, -5]


def test_so_do_their_mistakes(client: clients.Bench) -> None:
    settle(client)
    submit_referring(client, 10, "k")
    answer(client, 10, SLOW[:1], given={0: encode("a's")})
    for number in range(11, 11 + Config().fuse_after + 1):
        assert plans_called(submit_referring(client, number, f"key{number}")) == [5]
        answer(client, number)


@pytest.mark.parametrize("is_within", [False, True])
def test_the_rest_reads_nothing_again_and_goes_on_from_what_was_seen(
    client: clients.Bench, is_within: bool
) -> None:
    session, seen = ClientSession("dsc"), {"k": packed_seen(0, Context({"e1": 1}))}
    settle(client)
    submit_referring(
        client, 10, "k", level="dsc", session=session.within(ClientSession("sk")) if is_within else session
    )
    told = {"session": Session("dsc", seen=seen), "floor": {"node": 7}}
    effects = answer(client, 10, SLOW[:1], given={0: encode("a's")}, **told)
    assert plans_called(effects) == []
    headers = [trigger.header for _, trigger in clients.messages(effects, Trigger)]
    assert [(each.session.seen, each.floor) for each in headers] == [(seen, {"node": 7})] * 3
    assert session.past().seen() == NO_PAST.seen() == {}, "as long as the call may still be cancelled"


def test_calls_that_have_waited_for_a_future_are_one_task_each_and_go_together(client: clients.Bench) -> None:
    settle(client)
    client.running(9)
    for number in (10, 11):
        args = holed()
        client.submit(number, "wide", {None: args}, plain=True, depends={9: [(args, 0)]})
    client.core.leases.usual("dag", "wide").nearest[:] = ["e1"]
    effects = client.result(9)
    assert [type(each.message) for each in effects if type(each) is Send] == [Calls]
    sent = [(call.header.plan, call.args.inline[1:]) for _, call in clients.messages(effects, Call)]
    assert sent == [(-5, [Inline(0, encode("v"), node=0)])] * 2


def test_what_is_left_of_one_still_has_what_its_future_gave(client: clients.Bench) -> None:
    settle(client)
    client.running(9)
    args = holed()
    client.submit(10, "wide", {"e": args}, depends={9: [(args, 0)]})
    assert plans_called(client.result(9)) == [-5]
    _, call = clients.one(answer(client, 10, SLOW[:1], given={0: encode("a's")}), Call)
    assert (call.node, call.args.inline) == (4, [Inline(0, encode("v"))])


def test_another_attempt_is_sent_in_parts(client: clients.Bench) -> None:
    settle(client)
    client.submit(10, "wide")
    effects = client.place(client.tell("node", ExecutorLost("e1", "killed")), ("e3",))
    _, call = clients.one(effects, Call)
    assert (call.header.plan, call.header.attempt, decode(call.args.value)) == (5, 1, ((10,), {}))


@pytest.mark.parametrize(("is_chain", "needed"), [(True, 3), (False, 40)], ids=["a chain", "branches"])
def test_branches_are_not_fused_after_a_few_trials(monkeypatch, is_chain: bool, needed: int) -> None:
    """After three calls on small input, the first of eight long branches ran alone, or all in turn."""
    edges = [(node, node + 1) for node in range(4)] if is_chain else WIDE.edges
    monkeypatch.setitem(clients.PLANS, "wide", msgspec.structs.replace(WIDE, edges=edges))
    client, call = clients.Bench(), OwnedCall(100, "dag", "wide", {}, True, True)
    settle(client, calls=needed - 1)
    assert not client.core.is_one_task(call)
    client.submit(needed, "wide")
    answer(client, needed)
    assert client.core.is_one_task(call)
