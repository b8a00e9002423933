"""A call replaces what its session had seen when it was made, and what its arguments had; nothing later."""

import pytest

from cloudburst_runtime.anna import sessions
from cloudburst_runtime.client.blocks import DUE_MAX
from cloudburst_runtime.client.calls import Store
from cloudburst_runtime.client.pasts import CARRIED_MAX, NO_PAST, SEEN_SENT_MAX
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.lattices.causal import Context
from cloudburst_runtime.levels import CAUSAL
from cloudburst_runtime.messages import Args, Call, Due, Entry, Get, Gone, Result, Session
from cloudburst_runtime.values import encode
from tests.blocks_world import part
from tests.client_bench import Bench, messages, one
from tests.test_sessions import causal


class Notebook(Bench):
    """A client in a session, which has put ``k`` once, and has a lease on ``f``."""

    def __init__(self, session):
        super().__init__()
        self.session = session
        self.running(999)
        self.put(1)

    def put(self, count):
        self.session.wrote("k", causal({"c1": count}), {"node": count})

    def call(self, number, *futures, target="f", **options):
        args = Args(encode(((None,) * len(futures), {})))
        depends = {future: [(args, slot)] for slot, future in enumerate(futures)}
        options = {"level": self.session.level, "session": self.session, **options}
        return self.submit(number, target, {None: args}, depends=depends, **options)

    def ended(self, number, **seen):
        told = Session("sk", seen={key: sessions.packed_seen(0, Context(upto)) for key, upto in seen.items()})
        return self.result(number, session=told if seen else None)


def replaced(effects, key="k"):
    """What a write of the one call that is sent would replace."""
    return sessions.terms(one(effects, Call)[1].header.session, key, {}, {}).seen.upto


def copies(effects):
    """How many copies of what was seen the calls that are sent have."""
    sent = [call.header.session for _, call in messages(effects, Call)]
    return len({id(session.seen_before or session.seen) for session in sent})


@pytest.fixture(params=[*CAUSAL, "nested"])
def notebook(request):
    if request.param == "nested":
        return Notebook(ClientSession("sk").within(ClientSession("dsc")))
    return Notebook(ClientSession(request.param))


def test_a_put_is_not_replaced_by_a_call_that_waited_for_a_lease(notebook):
    asked = notebook.call(1, target="slow")
    notebook.put(2)
    assert replaced(notebook.place(asked)) == {"c1": 1}
    assert replaced(notebook.call(2)) == {"c1": 2}


def test_a_put_is_not_replaced_by_another_attempt_of_an_earlier_call(notebook):
    notebook.call(1, retries=1)
    notebook.put(2)
    assert replaced(notebook.tell("e1", Gone(1, 0, 0))) == {"c1": 1}


def test_a_call_replaces_what_its_arguments_wrote_and_not_what_others_did_meanwhile(notebook):
    for number in (1, 2, 3):
        notebook.call(number)
    notebook.call(4, 1, 3)
    notebook.put(2)
    notebook.ended(1, k={"e1": 1})
    notebook.ended(2, k={"e2": 1})
    assert replaced(notebook.ended(3, k={"e3": 1})) == {"c1": 1, "e1": 1, "e3": 1}


@pytest.mark.parametrize("between", ["sk", "lww", "atomic"])
def test_that_goes_on_through_calls_that_leave_the_key_alone(notebook, between):
    notebook.call(1)
    notebook.call(2, 1, level=between)
    notebook.call(3, 2)
    notebook.ended(1, k={"e1": 1})
    assert replaced(notebook.ended(2)) == {"c1": 1, "e1": 1}


def test_an_argument_counts_that_ended_while_the_call_was_being_made(notebook):
    notebook.call(1)
    notebook.ended(1, k={"e1": 1})
    assert replaced(notebook.call(2, 1, arrived=[[Result(1, 0, encode(0), [])]])) == {"c1": 1, "e1": 1}


@pytest.mark.parametrize("is_within", [True, False])
def test_an_argument_of_another_session_counts_alike_whether_it_had_ended_or_not(notebook, is_within):
    other = ClientSession("sk")
    notebook.call(1, session=other.within(notebook.session) if is_within else other)
    notebook.call(2, 1)
    wanted = {"c1": 1, "e1": 1} if is_within else {"c1": 1}
    assert replaced(notebook.ended(1, k={"e1": 1})) == replaced(notebook.call(3)) == wanted


def test_what_the_session_around_has_seen_meanwhile_goes_with_the_next_call():
    around = ClientSession("lww")
    notebook = Notebook(ClientSession("sk").within(around))
    notebook.call(1)
    around.wrote("k", causal({"c1": 2}), {})
    assert replaced(notebook.call(2)) == {"c1": 2}


def test_a_long_chain_carries_the_latest_keys(notebook):
    notebook.call(1)
    for number in range(1, SEEN_SENT_MAX + 2):
        notebook.call(number + 1, number)
    for number in range(1, SEEN_SENT_MAX + 2):
        last = notebook.ended(number, **{f"k{number}": {"e1": 1}})
    assert (replaced(last, "k1"), replaced(last, "k2")) == ({}, {"e1": 1})


def test_calls_share_what_was_seen_while_nothing_is_new(notebook):
    effects = notebook.call(1) + notebook.call(2)
    notebook.ended(1, k={"c1": 1})
    assert copies(effects + notebook.call(3)) == 1


def test_calls_that_wait_for_the_same_one_share_it_too(notebook):
    notebook.call(1)
    for number in (2, 3, 4):
        notebook.call(number, 1)
    assert copies(notebook.ended(1, k={"e1": 1})) == 1


def test_what_an_atomic_call_is_to_read_at_least_is_as_of_when_it_is_sent():
    notebook, due = Notebook(ClientSession("atomic")), {"x": Due((7, "e9"), "t7")}
    notebook.call(1)
    notebook.call(2, 1)
    _, call = one(notebook.result(1, session=Session("atomic", due=due), floor={"node": 9}), Call)
    assert (call.header.session.due, call.header.floor) == (due, {"node": 9})


def test_a_call_that_waits_is_told_all_that_is_due_though_its_session_was_entered_again():
    notebook = Notebook(ClientSession("atomic"))
    block, keys = notebook.session.block, [f"k{number}" for number in range(DUE_MAX + 9)]
    notebook.session.read(keys[-1], Entry(0, part(7, *keys)))
    notebook.call(1, level="lww", session=None)
    notebook.call(2, 1)
    notebook.core.begin_block(block)
    assert set(one(notebook.result(1), Call)[1].header.session.due) == set(keys)
    notebook.result(2)
    notebook.core.begin_block(block)
    assert len(block.due) == DUE_MAX


@pytest.mark.parametrize("level", ["lww", "sk"])
def test_what_an_argument_wrote_goes_through_calls_outside_the_session_and_is_not_told_them(notebook, level):
    outside = {"level": level, "session": None if level == "lww" else ClientSession(level)}
    notebook.call(1)
    notebook.call(2)
    notebook.call(3, 1, 2, **outside)
    notebook.call(4, 3, **outside)
    notebook.call(5, 4)
    notebook.put(2)
    notebook.ended(1, k={"e1": 1})
    sent = notebook.ended(2, k={"e2": 1})
    assert level == "lww" or replaced(sent) == {}
    notebook.ended(3, k={"e3": 1})
    assert replaced(notebook.ended(4)) == {"c1": 1, "e1": 1, "e2": 1}


def test_a_call_carries_that_for_the_latest_sessions():
    past, others = NO_PAST, [ClientSession("sk") for _ in range(CARRIED_MAX + 1)]
    for other in others:
        past = past.carrying(other, {"k": sessions.packed_seen(0, Context({"e1": 1}))})
    assert list(past.carried) == others[1:]


@pytest.mark.parametrize(
    ("count", "has_call", "gets"), [(DUE_MAX + 9, True, 2), (DUE_MAX + 9, False, 1), (99, True, 1)]
)
def test_a_session_that_reads_on_beside_a_long_call_looks_up_what_it_may_not_forget(count, has_call, gets):
    notebook = Notebook(ClientSession("atomic"))
    notebook.session.read("k0", Entry(0, part(7, *(f"k{number}" for number in range(count)))))
    for number in list(notebook.core.calls):
        notebook.result(number)
    if has_call:
        notebook.call(1)
    effects = notebook.core.handle(Store(notebook.core.next_req(), "read", (["x"],), notebook.session), 0.0)
    assert len(messages(effects, Get)) == gets
