"""Calls that wait at an executor that takes no messages are made elsewhere."""

from __future__ import annotations

from math import inf
from typing import Any

import pytest
from msgspec.structs import replace

from cloudburst_runtime.client.calls import CancelCall
from cloudburst_runtime.client.relief import HELD_MS, LOOK_MS, RECLAIM_MS, RECLAIM_TIMER, STUCK_MS
from cloudburst_runtime.client.relief import TIMER as RELIEF_TIMER
from cloudburst_runtime.client.silence import PATIENCE_MS, TIMER
from cloudburst_runtime.effects import Received, Rouse, Send, SetTimer, Timer
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.messages import (
    Begun,
    Cancel,
    ExecutorLost,
    Load,
    Moved,
    Peek,
    Peeked,
    Reclaim,
    Result,
    Revoke,
    Step,
    Unread,
)
from cloudburst_runtime.values import encode
from tests.test_silence import Client, places, slate_of, unwanted


@pytest.fixture
def client() -> Client:
    return Client()


# ---------------------------------------------------------------- what waits there is made elsewhere


class Waits:
    """Six calls that were dealt out, and time passes."""

    def __init__(self, client: Client, target: str = "again") -> None:
        self.client = client
        self.now = 0.0
        self.made = [client.call(target) for _ in range(6)]

    def end(self, *numbers: int) -> None:
        for number in numbers:
            call = self.client.core.calls[number]
            assert call.header is not None
            [peer] = call.header.schedule
            step = Step(0, peer, 0.0, 0.0, 0.05)
            self.client.tell(Received(peer, Result(number, call.attempt, encode(1), [step], None)), self.now)

    def look(self) -> list[Any]:
        self.now += LOOK_MS
        return self.client.look(self.now)

    def at(self, peer: str) -> list[int]:
        """The calls that an executor has."""
        return [number for number, call in self.client.core.calls.items() if call.needs(peer)]


def test_what_waits_at_a_silent_executor_is_made_where_there_is_nothing_to_do(client: Client) -> None:
    waits = Waits(client)
    assert (waits.at("e1"), waits.at("e2")) == ([1, 3, 5], [2, 4, 6])
    client.silent.add("e1")
    assert [effect.peer for effect in waits.look() if isinstance(effect, Rouse)] == ["e1", "e2"]
    assert places(waits.look()) == []  # e2 has enough to do
    waits.end(2, 4, 6)
    assert places(waits.look()) == ["e2"]  # half of them, for they may take long, too
    assert (waits.at("e1"), waits.at("e2")) == ([1, 5], [3])
    waits.end(3)
    assert places(waits.look()) == ["e2"]
    waits.end(5)
    assert places(waits.look()) == []
    assert waits.at("e1") == [1]  # which runs


@pytest.mark.parametrize("policy", ["random", "round-robin"])
def test_no_policy_deals_them_back_to_it(client: Client, policy: str) -> None:
    client.policy = policy
    waits = Waits(client)
    for _ in range(6):
        client.call("again")
    client.silent.add("e2")
    waits.look()
    waits.end(*waits.at("e1"))
    assert set(places(waits.look())) == {"e1"}


def half_has_gone(client: Client) -> Waits:
    """Eight calls waited behind the first at ``e1``, which is silent; four of them are at ``e2`` now."""
    waits = Waits(client)
    for _ in range(12):
        client.call("again")
    client.silent.add("e1")
    waits.look()
    waits.end(*waits.at("e2"))
    waits.look()
    assert (waits.at("e1"), waits.at("e2")) == ([1, 11, 13, 15, 17], [3, 5, 7, 9])
    return waits


def test_once_one_half_has_ended_elsewhere_all_the_rest_goes(client: Client) -> None:
    waits = half_has_gone(client)
    waits.end(3, 5, 7, 9)
    waits.look()
    assert waits.at("e1") == [1]


def test_not_if_the_executor_has_read_in_between(client: Client) -> None:
    waits = half_has_gone(client)
    waits.end(3, 5, 7, 9)
    client.silent.clear()
    waits.look()
    client.silent.add("e1")
    waits.look()
    assert waits.at("e1") == [1, 15, 17]


def test_while_it_is_not_known_who_reads_calls_stay_and_come_as_ever(client: Client) -> None:
    waits = Waits(client)
    client.unknown |= {"e1", "e2"}
    waits.look()
    waits.end(2, 4, 6)
    assert places(waits.look()) == []
    assert client.call() == ["e2"]
    client.silent.add("e1")
    client.unknown.clear()
    waits.end(7)
    assert places(waits.look()) == ["e2"]


def test_who_reads_keeps_its_calls_and_gives_them_away_itself(client: Client) -> None:
    waits = Waits(client)
    waits.look()
    waits.end(2, 4, 6)
    assert places(waits.look() + waits.look()) == []


def test_where_nobody_has_time_the_scheduler_is_told_what_waits(client: Client) -> None:
    waits = Waits(client)
    client.silent |= {"e1", "e2"}
    waits.look()
    told = [effect.message for effect in waits.look() if isinstance(effect, Send)]
    load = Load(2, "again", ["again"], 2, computing=True)
    assert told == [Unread("e1", load), Unread("e2", load)]


def test_who_reads_and_has_long_ended_nothing_is_given_some(client: Client) -> None:
    """Its calls waited for these at a barrier: so none was ever free, and none was started."""
    waits = Waits(client)
    client.silent.add("e1")
    while not (made := places(waits.look())):
        assert waits.now < 10 * HELD_MS
    assert (made, waits.now > HELD_MS) == (["e2"], True)


@pytest.mark.parametrize("why", ["it gets on", "it is silent now and then"])
def test_not_so_another_busy_one(client: Client, why: str) -> None:
    waits = Waits(client)
    for _ in range(20):
        client.call("again")
    client.silent.add("e1")
    for turn in range(12):
        if why == "it gets on" and turn % 2:
            waits.end(waits.at("e2")[0])
        elif why != "it gets on" and not turn % 2:
            client.silent ^= {"e2"}
        assert places(waits.look()) == []


def test_so_it_is_of_those_where_nothing_waits_and_nobody_may_go(client: Client) -> None:
    waits = Waits(client)
    waits.end(1, 3)
    client.silent |= {"e1", "e2"}
    waits.look()
    assert [effect.peer for effect in waits.look() if isinstance(effect, Rouse)] == ["e1"]
    told = [effect.message for effect in waits.look() if isinstance(effect, Send)]
    assert told == [
        Unread("e1", Load(0, "again", computing=True)),
        Unread("e2", Load(2, "again", ["again"], 2, computing=True)),
    ]


def test_the_scheduler_is_told_of_a_single_call_that_keeps_the_interpreter_and_of_a_cancelled_one(
    client: Client,
) -> None:
    """Else others' calls go there, and wait as long as it takes, though another executor has time."""
    assert client.call() == ["e1"]
    client.silent.add("e1")
    client.tell(Timer("tick"), 1_000.0)
    for now, runs in ((1_200.0, "f"), (1_400.0, "")):
        unread = Send("node", Unread("e1", Load(0, runs, computing=True)))
        assert client.tell(Timer(RELIEF_TIMER), now) == [unread, SetTimer(RELIEF_TIMER, now + LOOK_MS)]
        client.tell(CancelCall(1), now)
    client.silent.clear()
    assert client.tell(Timer(RELIEF_TIMER), 1_600.0) == []


def test_so_it_is_though_the_client_has_no_other_call(client: Client) -> None:
    assert client.call() == ["e1"]
    client.silent.add("e1")
    client.tell(CancelCall(1))
    effects = client.tell(Timer(TIMER), PATIENCE_MS)
    assert SetTimer(RELIEF_TIMER, PATIENCE_MS + LOOK_MS) in effects
    unread = Send("node", Unread("e1", Load(0, "", computing=True)))
    assert unread in client.tell(Timer(RELIEF_TIMER), PATIENCE_MS + LOOK_MS)


def test_calls_without_retries_stay_at_a_silent_executor(client: Client) -> None:
    waits = Waits(client, "f")
    client.silent.add("e1")
    waits.look()
    waits.end(2, 4, 6)
    assert places(waits.look() + waits.look()) == []


def test_so_do_those_that_it_may_have_run_together(client: Client) -> None:
    waits = Waits(client)
    client.slates["e1"] = slate_of(1, 3, 5)
    client.silent.add("e1")
    waits.look()
    waits.end(2, 4, 6)
    assert places(waits.look() + waits.look()) == []


def test_a_new_executor_is_asked_for_if_there_may_be_one(client: Client) -> None:
    client.executors = ["e1"]
    waits = Waits(client)
    client.silent.add("e1")
    waits.look()
    assert places(waits.look()) == []
    client.executors, client.serial = ["e1", "e2"], 2
    client.tell(Received("node", Revoke(1, [3], 1, [])))
    assert places(waits.look()) == ["e2"] * 3


def test_a_task_that_was_handed_over_to_a_silent_executor_goes_on(client: Client) -> None:
    waits = Waits(client)
    waits.end(3, 5)
    client.silent.add("e1")
    client.tell(Received("e2", Moved(6, 0, 0, "e1", 1)))
    waits.look()
    waits.end(2, 4)
    assert waits.at("e1") == [1, 6]
    assert places(waits.look()) == ["e2"]
    assert waits.at("e2") == [6]


@pytest.mark.parametrize("victim_says_so", [True, False])
def test_what_is_behind_a_stolen_call_goes_on_and_that_stays(client: Client, victim_says_so: bool) -> None:
    waits = Waits(client)
    waits.end(1, 3)
    if victim_says_so:
        client.tell(Received("e2", Moved(6, 0, 0, "e1", 1)))
    client.tell(Received("e1", Moved(6, 0, 0, "e1", 1, arrived=True)))
    client.slates["e1"] = slate_of(6)  # 5 was still on its way
    client.silent.add("e1")
    waits.look()
    waits.end(2, 4)
    assert places(waits.look()) == ["e2"]
    assert waits.at("e1") == [6]


def test_nobody_is_to_take_over_what_is_made_elsewhere(client: Client) -> None:
    """An executor fell silent amid a handover, and the task ran a second time when that went on."""
    waits = Waits(client)
    client.silent.add("e1")
    waits.look()
    waits.end(2, 4, 6)
    assert Send("e2", Reclaim([Cancel("c1", 3, 0, 1)])) in waits.look()


def test_whose_calls_go_elsewhere_may_go_on_with_its_own(client: Client) -> None:
    waits = Waits(client)
    waits.end(1, 3)
    client.silent.add("e1")
    client.tell(Received("e2", Moved(2, 0, 0, "e1", 1)))  # which was sent before what runs there
    waits.look()
    waits.end(4, 6)
    assert places(waits.look()) == ["e2"]
    assert waits.at("e1") == [5]
    effects = [client.tell(Timer(TIMER), waits.now + times * PATIENCE_MS) for times in (1, 2, 3)]
    assert [unwanted(each) for each in effects] == [[], [], []]


def test_not_if_the_executor_has_done_something_since(client: Client) -> None:
    waits = Waits(client)
    waits.end(5)
    client.tell(Received("e2", Moved(6, 0, 0, "e1", 1)))
    waits.end(1)
    client.slates["e1"] = slate_of(3, ran=[6])  # what was handed over was next
    client.silent.add("e1")
    waits.look()
    waits.end(2, 4)
    assert places(waits.look()) == []


def test_nor_if_it_is_of_a_dag_which_others_have_begun(client: Client) -> None:
    client.executors = ["e1", "e2", "e3"]
    assert client.call("again") + client.call("again") + client.call("two") == ["e1", "e2", "e3"]
    client.silent.add("e2")
    client.tell(Received("e3", Moved(3, 0, 1, "e2", 1)))
    client.tell(Received("e1", Result(1, 0, encode(1), [], None)))
    for times in (1, 2, 3):
        assert places(client.look(times * LOOK_MS)) == []


def test_what_was_made_again_is_behind_what_was_there(client: Client) -> None:
    waits = Waits(client)
    client.executors = ["e2"]
    client.tell(Received("node", ExecutorLost("e1", "killed")))
    assert waits.at("e2") == [1, 2, 3, 4, 5, 6]
    client.silent.add("e2")
    waits.look()
    client.executors, client.serial = ["e2", "e3"], 2
    client.tell(Received("node", Revoke(1, [3], 1, [])))
    assert places(waits.look()) == ["e3"] * 3
    assert (waits.at("e2"), waits.at("e3")) == ([2, 5, 6], [1, 3, 4])  # the second runs


def test_calls_do_not_go_from_one_silent_executor_to_another(client: Client) -> None:
    waits = Waits(client)
    client.silent |= {"e1", "e2"}
    waits.look()
    client.serial = 2
    client.tell(Received("node", Revoke(1, [3], 1, [])))  # as where an executor is avoided for a while
    assert places(waits.look()) == []
    assert (waits.at("e1"), waits.at("e2")) == ([1, 3, 5], [2, 4, 6])


# ---------------------------------------------------------------- what its slate says


def lone(client: Client, target: str = "again") -> Waits:
    """The only call is at an executor that is silent amid one of another client, and is doubted."""
    waits = Waits(client, target)
    waits.end(2, 3, 4, 5, 6)
    client.silent.add("e1")
    client.slates["e1"] = slate_of()
    waits.now = 1_000.0
    client.tell(Timer("tick"), waits.now)
    return waits


def unread(effects: list[Any]) -> list[Unread]:
    return [e.message for e in effects if isinstance(e, Send) and isinstance(e.message, Unread)]


def test_a_call_behind_that_of_another_client_is_reclaimed_and_made_elsewhere(client: Client) -> None:
    now = lone(client).now
    effects = client.tell(Timer(RELIEF_TIMER), now)
    assert Send("e1", Reclaim([Cancel("c1", 1, 0, 1)], serial=1)) in effects
    assert places(effects) == []
    assert client.core.handle(Timer(RECLAIM_TIMER), now + RECLAIM_MS) == [
        Send("node", Peek("e1", "c1", now + RECLAIM_MS, first=1, serial=1))
    ]
    word = Peeked("e1", "c1", now + RECLAIM_MS, *slate_of())
    assert places(client.tell(Received("node", word), now + RECLAIM_MS)) == ["e2"]


@pytest.mark.parametrize(("at", "is_silent"), [(RECLAIM_MS - 1, True), (RECLAIM_MS, False)])
def test_not_on_an_early_word_nor_if_it_has_read_since(client: Client, at: float, is_silent: bool) -> None:
    """The executor may have begun the call after its slate was read."""
    now = lone(client).now
    client.tell(Timer(RELIEF_TIMER), now)
    client.silent = {"e1"} if is_silent else set()
    assert places(client.tell(Received("node", Peeked("e1", "c1", now + at, *slate_of())), 2 * now)) == []


def test_one_stays_that_has_begun_since_the_first_word(client: Client) -> None:
    now = lone(client).now
    client.tell(Timer(RELIEF_TIMER), now)
    client.slates["e1"] = slate_of(1)
    assert places(client.tell(Timer(RECLAIM_TIMER), now + RECLAIM_MS)) == []


def test_nor_is_one_taken_from_an_executor_that_goes_on_though_it_has_not_read_all(client: Client) -> None:
    now = lone(client).now
    client.tell(Timer(RELIEF_TIMER), now)
    client.slates["e1"] = ((TaskId("c2", 2, 0, 0),), Begun([], inf))
    assert places(client.tell(Timer(RECLAIM_TIMER), now + RECLAIM_MS)) == []
    assert places(client.tell(Timer(RECLAIM_TIMER), now + 2 * RECLAIM_MS)) == ["e2"]


def test_where_nobody_has_time_such_a_call_is_said_to_wait(client: Client) -> None:
    client.executors = ["e1"]
    (told,) = unread(lone(client).look())
    assert told.load == Load(1, "", ["again"], 1, computing=True)


@pytest.mark.parametrize(
    ("target", "slate"),
    [
        pytest.param("f", slate_of(), id="without retries"),
        pytest.param("again", slate_of(1), id="it runs"),
        pytest.param("again", slate_of(ran=[1]), id="it has run, and its result is held up"),
        pytest.param("again", (slate_of()[0], Begun([], 10.0, unsent=True)), id="so it may have, long ago"),
        pytest.param("again", ((), Begun([], inf)), id="it may be about to begin"),
        pytest.param("again", (None, None), id="the slate cannot be read"),
    ],
)
def test_some_calls_stay_behind_that_of_another_client(client: Client, target: str, slate: Any) -> None:
    waits = lone(client, target)
    client.slates["e1"] = slate
    assert places(waits.look() + waits.look() + waits.look()) == []


def test_an_earlier_attempt_on_the_slate_keeps_no_call_there(client: Client) -> None:
    waits = lone(client)
    client.core.calls[1].attempt = 1
    client.slates["e1"] = slate_of(ran=[1])
    assert places(waits.look()) == ["e2"]


def staying(client: Client, slate: Any, **fields: Any) -> list[int]:
    """Which of three calls with these fields a silent executor still has long afterwards."""
    waits = Waits(client)
    for call in client.core.calls.values():
        for name, value in fields.items():
            setattr(call, name, value)
    client.silent.add("e1")
    client.slates["e1"] = slate
    for _ in range(6):
        waits.end(*waits.at("e2"))
        waits.look()
    return waits.at("e1")


@pytest.mark.parametrize("running", [1, 3, 5])
def test_calls_go_but_for_the_one_that_runs_whatever_their_order(client: Client, running: int) -> None:
    assert staying(client, slate_of(running), refs=("k",)) == [running]


@pytest.mark.parametrize(("amid_ms", "left"), [(STUCK_MS - 1, [1, 3, 5]), (STUCK_MS, [3])])
def test_so_they_do_from_a_chunk_once_that_is_stuck(client: Client, amid_ms: float, left: Any) -> None:
    running, begun = slate_of(1, 3, 5)
    assert staying(client, (running, replace(begun, beside=((1, 0), (5, 0)), amid_ms=amid_ms))) == left


def test_where_no_user_code_runs_the_first_stays(client: Client) -> None:
    assert staying(client, ((), Begun([], inf))) == [1]


def test_and_each_that_keeps_no_order(client: Client) -> None:
    assert staying(client, ((), Begun([], inf)), refs=("k",)) == [1, 3, 5]


@pytest.mark.parametrize(("span_ms", "left"), [(60_000.0, [1, 3]), (10.0, [1, 3, 5])])
def test_those_stay_that_may_have_run_and_wait_for_the_store(
    client: Client, span_ms: float, left: Any
) -> None:
    running, begun = slate_of(3, ran=[1])
    assert staying(client, (running, replace(begun, span_ms=span_ms)), level="atomic") == left


def test_a_call_that_is_told_of_at_once_goes_though_it_is_older_than_all_on_the_slate(client: Client) -> None:
    running, begun = slate_of(1)
    assert staying(client, (running, replace(begun, span_ms=10.0))) == [1]


@pytest.mark.parametrize(("refs", "left"), [((), [1]), (("k",), [1, 2])])
def test_so_does_a_dag_that_is_behind_another_in_their_order(client: Client, refs: Any, left: Any) -> None:
    client.executors = ["e1"]
    assert client.call("two") + client.call("two") == ["e1", "e1"]
    for call in client.core.calls.values():
        call.refs = refs
    client.executors, client.serial = ["e1", "e2"], 2
    client.tell(Received("node", Revoke(1, [2], 1, [])))
    client.silent.add("e1")
    client.slates["e1"] = (slate_of()[0], Begun([], 10.0))
    for times in (1, 2, 3):
        client.look(times * LOOK_MS)
    assert [number for number, call in client.core.calls.items() if not call.attempt] == left


@pytest.mark.parametrize(("silent", "goes"), [("e1", True), ("e2", False)])
def test_a_dag_on_several_executors_goes_if_it_begins_there(client: Client, silent: str, goes: bool) -> None:
    client.executors = ["e1", "e2", "e3"]
    assert client.call("two") == ["e1"]
    client.tell(Received("e1", Moved(1, 0, 1, "e2", 1)))
    client.silent.add(silent)
    client.slates[silent] = slate_of()
    client.tell(Timer("tick"), 1_000.0)
    assert bool(places(client.look(1_200.0))) is goes


def test_a_dag_does_not_go_while_a_step_would_come_back(client: Client) -> None:
    """It waited as long, and could not be taken again. The scheduler is told, and places that function."""
    client.placed["g"] = ["e1"]
    assert client.call("two") == ["e1"]
    client.silent.add("e1")
    client.slates["e1"] = slate_of()
    client.tell(Timer("tick"), 1_000.0)
    assert [each.load.functions for each in unread(client.look(1_200.0))] == [["f", "g"]]


@pytest.mark.parametrize(("runs", "made"), [(False, ["e1"]), (True, [])])
def test_a_dag_is_if_its_only_source_was_handed_over_and_has_not_begun(
    client: Client, runs: bool, made: list[str]
) -> None:
    client.executors = ["e1", "e2", "e3"]
    assert client.call("again") + client.call("again") + client.call("two") == ["e1", "e2", "e3"]
    client.tell(Received("e3", Moved(3, 0, 0, "e2", 1, along=[1])))
    client.tell(Received("e2", Moved(3, 0, 0, "e2", 1, True, [1])))
    client.slates["e2"] = slate_of(2, ran=[3] * runs)
    client.silent.add("e2")
    client.tell(Received("e1", Result(1, 0, encode(1), [], None)))
    assert [peer for times in (1, 2, 3) for peer in places(client.look(times * LOOK_MS))] == made
