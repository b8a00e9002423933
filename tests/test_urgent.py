"""An urgent call waits for what runs, and for no other call of its client."""

import pytest

from cloudburst_runtime.client.calls import OwnedCall, SendNow, Submit, SubmitAll, is_plain
from cloudburst_runtime.client.recovery import may_have_begun
from cloudburst_runtime.client.silence import SILENT_LOAD
from cloudburst_runtime.effects import Received
from cloudburst_runtime.messages import Args, Call, ExecutorLost, Handover, Shed
from cloudburst_runtime.values import encode
from tests.together_bench import SOURCES, Client, Executor, own, sent

MANY = 20


def urgent(number, target="g", kind="function"):
    given = dict.fromkeys(SOURCES if kind == "dag" else [None], Args(encode(((), {}))))
    call = OwnedCall(number, kind, target, given, urgent=True)
    call.plain = is_plain(call)
    return call


class Pair:
    """The cores of a client and of its only executor, which has a backlog of calls 1 to `MANY`."""

    def __init__(self, **config):
        self.client, self.executor = Client(**config), Executor()
        self.carry(self.client.take(SubmitAll([own(number) for number in range(1, MANY + 1)])))

    def carry(self, effects):
        for peer, message in sent(effects):
            if peer == "e1":
                self.carry(self.executor.tell(message))
            elif peer == "c1":
                self.carry(self.client.take(Received("e1", message)))

    def submit(self, *calls):
        for call in calls:
            self.carry(self.client.take(Submit(call)))
        self.carry(self.client.take(SendNow()))

    def end(self, run_ms=5.0):
        row = self.executor.row()
        self.carry(self.executor.ran(run_ms))
        return row

    def order(self):
        order = []
        while self.executor.row():
            order += self.end()
        return order


def test_they_are_next_in_their_own_order():
    pair = Pair()
    pair.submit(urgent(21), own(22), urgent(23, "f"))
    assert pair.order() == [1, 21, 23, *range(2, MANY + 1), 22]


def test_so_are_all_steps_of_a_dag_however_many_of_its_calls_wait_for_room():
    pair = Pair(window_min=2, executors_max=1)
    others = [urgent(number, "join", "dag") for number in range(21, 26)]
    for call in others:
        call.urgent = False
    pair.submit(*others, urgent(26, "join", "dag"))
    assert pair.order()[:6] == [1, 26, 26, 26, 26, 2]


def test_of_several_dags_one_ends_before_the_next_begins():
    pair = Pair()
    pair.submit(urgent(21, "join", "dag"), urgent(22, "join", "dag"))
    assert pair.order()[:10] == [1, *[21] * 4, *[22] * 4, 2]


def test_a_dag_that_it_has_come_between_is_known_to_have_begun():
    pair, other = Pair(), urgent(21, "join", "dag")
    pair.order()
    other.urgent = False
    pair.submit(other, own(22), urgent(23))
    assert pair.end() + pair.executor.row() == [21, 23]
    assert sorted(may_have_begun(list(pair.client.core.calls.values()), 1)) == [21, 23]


def test_it_passes_calls_that_were_handed_over_too():
    pair, other = Pair(), Executor("e2")
    handed = sent(pair.executor.tell(Shed(["e2"] * 5), "node"), Handover)
    for _, message in handed:
        other.tell(message, "e1")
    client = Client(places=["e2"])
    [(_, call)] = sent(client.take(Submit(urgent(21))), Call)
    other.tell(call)
    assert other.row() + other.queue() == [2, 21, 3, 4, 5, 6]


def test_it_runs_in_no_row_and_its_client_knows_when_it_is_what_has_killed_the_executor():
    pair = Pair()
    while len(pair.executor.row()) == 1:
        pair.end(0.01)
    pair.submit(*map(own, range(21, 30)), urgent(30, "f"))
    pair.end(0.01)
    assert pair.executor.row() == [30]
    assert list(may_have_begun(list(pair.client.core.calls.values()), 64)) == [30]


def test_once_it_has_it_is_urgent_no_more():
    client, call = Client(places=["e1", "e2"]), urgent(1)
    call.retries = 3
    [(peer, first)] = sent(client.take(Submit(call)), Call)
    assert first.header.urgent
    client.take(Received("node", ExecutorLost(peer, "it crashed")))
    assert (call.retried, call.urgent) == (1, False)


@pytest.mark.parametrize("answers", ["e1", "e2"])
def test_it_goes_where_calls_end_not_where_few_wait(answers):
    client = Client(places=["e1", "e2"])
    effects = client.take(SubmitAll([own(number) for number in range(1, 5)]))
    client.now += 500
    client.result(dict(sent(effects))[answers].numbers[0])
    client.core.load[answers] += 100
    assert [peer for peer, _ in sent(client.take(Submit(urgent(5))), Call)] == [answers]


@pytest.mark.parametrize(("first", "last"), [("e1", "e2"), ("e2", "e1")])
@pytest.mark.parametrize("is_silent", [False, True])
def test_that_is_where_one_has_ended_last_unless_nothing_is_read_there(first, last, is_silent):
    client = Client(places=["e1", "e2"])
    calls = dict(sent(client.take(SubmitAll([own(number) for number in range(1, 9)]))))
    for peer, place in ((last, 0), (first, 0), (last, 1)):
        client.result(calls[peer].numbers[place])
    client.core.load[last] += SILENT_LOAD * is_silent
    assert [peer for peer, _ in sent(client.take(Submit(urgent(9))), Call)] == [first if is_silent else last]
