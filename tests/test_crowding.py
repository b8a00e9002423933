"""Calls that wait behind others while an executor may be free: who is told, and what a client makes of it."""

import pytest

from cloudburst_runtime.client.fusing import Fusing
from cloudburst_runtime.client.leases import Leases
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import SetTimer, Timer
from cloudburst_runtime.executor.crowding import MEETINGS_MAX, REMEMBERED_MS
from cloudburst_runtime.executor.load import GATHERING_MS, HELD_UP_TIMER
from cloudburst_runtime.executor.tasks import Outcome, Ran
from cloudburst_runtime.messages import Args, Call, Crowded, DagNode, Header, Lease, Load, Plan
from cloudburst_runtime.values import encode
from tests.executor_bench import SINGLE, Bench, messages

LONG_MS = Config().pressure_after_ms


def end(bench, run_ms, load_ms=0.0):
    bench.now += run_ms
    outcome = Outcome(encode(1), None, bench.now - run_ms, bench.now, load_ms=load_ms)
    return bench.take(Ran(list(bench.core.running), [outcome]))


def told(runs, pause_ms=0.1, load_ms=0.0):
    """Who is told to go elsewhere, when clients' calls run one after the other, each for so long."""
    bench, effects = Bench(), []
    for number, (client, run_ms) in enumerate(runs, 1):
        bench.now += pause_ms
        bench.tell(client, Call(Header(client, number, 0, SINGLE, ["e1"]), 0, Args(encode(((), {})))))
        effects += end(bench, run_ms, load_ms if number == 1 else 0.0)
    return [each.peer for each in effects if getattr(each, "message", None) == Crowded("e1", SINGLE)]


def test_of_two_clients_that_take_turns_one_is_told():
    assert told([("c1", 5.0), ("c2", 5.0)] * MEETINGS_MAX) == ["c2"]


def test_who_waits_is_told_however_short_its_own_calls_are():
    assert told([("c1", 0.01), ("c2", 5.0), ("c1", 0.01)] * MEETINGS_MAX) == ["c1"]


def test_clients_that_meet_only_now_and_then_are_not_told():
    meeting = [("c1", 5.0), ("c2", 0.01)]
    assert not told([*meeting, ("c1", 0.01), *[("c1", REMEMBERED_MS / 4)] * 5] * 10)


def test_nobody_is_told_who_would_gain_nothing():
    in_turn = [("c1", 5.0), ("c2", 5.0)] * 10
    assert not told([("c1", 5.0)] * 20)
    assert not told([("c1", 0.01), ("c2", 0.01)] * 10)
    assert not told(in_turn, pause_ms=2.0)
    assert not told(in_turn, load_ms=3000.0)


@pytest.mark.parametrize(("number", "order"), [(7, ["e2", "e3", "e1"]), (8, ["e1", "e2", "e3"])])
def test_a_client_goes_on_to_the_next_executor_once_and_for_that_plan_alone(number, order):
    leases, plan = Leases(), Plan(7, "p", [DagNode("f"), DagNode("g")], [1, 1], [(0, 1)], fusible=True)
    held = leases.accept(("dag", "p", None, ()), Lease(plan, [["e1", "e2", "e3"], ["e1", "e2", "e3"]]))
    held.fusing = Fusing.of(held, Config(), {})
    for _ in range(2):
        leases.on_crowded(Crowded("e1", number), 0.0)
    assert [*held.lease.placement, held.fusing.fused.nearest] == [order] * 3


def order_of(leases, refs, places, policy="locality"):
    plan = Plan(7, "f", [DagNode("f")], [1], [])
    return leases.accept(("function", "f", None, refs), Lease(plan, [places], policy)).lease.placement[0]


@pytest.mark.parametrize("within", ["", "e2"])
def test_calls_with_new_keys_go_where_the_others_go_and_soon_do_not_ask(within):
    leases = Leases()
    leases.within = within
    usual = order_of(leases, (), ["e1", "e2", "e3"])
    leases.on_crowded(Crowded("e1", 7), 0.0)
    assert usual[0] != "e1"
    for key in "abcdefgh":
        assert order_of(leases, (key,), ["e1", "e2", "e3"]) == usual
    assert leases.usual("function", "f").unasked
    assert order_of(leases, ("cached",), ["e1", "e3", "e2"])[:2] == ["e1", "e3"]


def test_other_policies_keep_their_order():
    leases = Leases()
    order = order_of(leases, (), ["e1", "e2"], "round-robin")
    leases.on_crowded(Crowded("e1", 7), 0.0)
    assert order == ["e1", "e2"]


# ---------------------------------------------------------------- behind a long call


def held_up(bench, after_ms):
    """Two calls come so long after one has begun; whether that is to be seen to at once."""
    bench.call(11)
    bench.now += after_ms
    return SetTimer(HELD_UP_TIMER, bench.now + GATHERING_MS) in bench.call(12) + bench.call(13)


def reports(bench):
    return [each.message for each in bench.take(Timer(HELD_UP_TIMER))]


def test_calls_behind_a_long_one_are_reported_at_once_and_are_worth_no_new_executor_yet():
    assert not held_up(Bench(), LONG_MS / 2)
    bench = Bench()
    assert held_up(bench, LONG_MS)
    assert reports(bench) == [Load(2, "f", ["f"], worth=0)]
    assert [bool(messages(end(bench, 1.0), Load)) for _ in range(3)] == [False, False, True]


def test_they_are_not_if_that_has_ended_meanwhile():
    bench = Bench()
    assert held_up(bench, LONG_MS)
    end(bench, 0.5)
    assert not reports(bench)


def test_they_are_not_if_another_executor_would_take_longer_to_load_them():
    bench = Bench()
    bench.call(1)
    end(bench, 3000.0, load_ms=3000.0)
    assert held_up(bench, LONG_MS)
    assert not reports(bench)
