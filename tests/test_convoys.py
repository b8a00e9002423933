"""Like calls that are handed over together: that means what it would of each, by events and effects."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from cloudburst_runtime.client.calls import CancelCall, SubmitAll
from cloudburst_runtime.effects import Received, SetTimer, Timer
from cloudburst_runtime.executor import convoys, stealing
from cloudburst_runtime.messages import (
    STOLEN_MAX,
    Args,
    Backlog,
    Call,
    Calls,
    Cancel,
    Convoy,
    ConvoyMoved,
    ExecutorLost,
    Handover,
    Header,
    Moved,
    Probe,
    Reclaim,
    Ref,
    Shed,
)
from cloudburst_runtime.values import encode
from cloudburst_runtime.wire import pack, unpack
from tests.together_bench import Client, Executor, F, G, own, sent

HEADER = Header("c1", 1, 0, F, ["e1"])
NEVER = 10**9


def arguments(numbers):
    return [Args(encode(((number,), {}))) for number in numbers]


def convoy(numbers, hops=1, left=0, **header):
    return Convoy(replace(HEADER, **header), list(numbers), arguments(numbers), hops, left)


def apart(message):
    if type(message) is Convoy:
        return [convoys.one_of(message, *each) for each in zip(message.numbers, message.args, strict=True)]
    if type(message) is ConvoyMoved:
        return [
            Moved(number, 0, 0, message.executor, message.hops, message.arrived) for number in message.numbers
        ]
    return [message]


def meant(effects):
    """What is sent, call by call, as it arrives."""
    return [(peer, each) for peer, message in sent(effects) for each in apart(unpack(pack(message)))]


def shed(executor, *places):
    return executor.tell(Shed(list(places)), "node")


def queued(count, name="e1", **config):
    """So many calls wait behind number 1."""
    executor = Executor(name, **config)
    executor.calls(*range(1, count + 2))
    return executor


# ---------------------------------------------------------------- who sends one


def test_many_like_calls_take_two_messages():
    (to, message), told = sent(shed(queued(100), *["e2"] * 50))
    assert (to, type(message), message.numbers, message.left) == ("e2", Convoy, [*range(2, 52)], 50)
    assert told == ("c1", ConvoyMoved(message.numbers, "e2", 1))


def test_a_few_go_each_by_itself():
    assert len(sent(shed(queued(100), *["e2"] * 7), Handover)) == 7


@pytest.mark.parametrize(("size", "lengths"), [(20_000, [13, 13, 13]), (100_000, [])])
def test_large_arguments_make_shorter_ones_or_none(size, lengths):
    executor, numbers = queued(0), [*range(2, 41)]
    executor.tell(Calls(HEADER, numbers, [0] * 39, [Args(encode(((bytes(size),), {})))] * 39))
    effects = shed(executor, *["e2"] * 39)
    assert [len(message.numbers) for _, message in sent(effects, Convoy)] == lengths
    assert [each.header.number for peer, each in meant(effects) if peer == "e2"] == numbers


KINDS = st.sampled_from([{}, {}, {}, {"plan": G}, {"client": "c2"}, {"attempt": 1}, {"output_key": "k"}])


@given(st.lists(st.tuples(KINDS, st.sampled_from(["e2", "e2", "e2", "e3"])), min_size=1, max_size=20))
def test_the_same_goes_to_the_same_places_and_is_found_there(calls):
    seen = []
    for convoy_min in (2, NEVER):
        executor = queued(0, convoy_min=convoy_min)
        headers = [replace(HEADER, number=number, **kind) for number, (kind, _) in enumerate(calls, 2)]
        for header in headers:
            executor.tell(Call(header, 0, *arguments([header.number])), header.client)
        effects = shed(executor, *(place for _, place in calls))
        effects += [effect for header in headers for effect in executor.tell(Probe(header, 0), header.client)]
        seen.append((meant(effects), executor.queue()))
    assert seen[0] == seen[1]


# ---------------------------------------------------------------- who is sent one


def run_all(executor, run_ms=5.0):
    effects = []
    while executor.core.running:
        effects += executor.ran(run_ms)
    return effects


BEFORE = {
    "new": lambda executor, number: None,
    "queued": lambda executor, number: executor.calls(number),
    "done": lambda executor, number: (executor.calls(number), run_all(executor)),
    "cancelled": lambda executor, number: executor.tell(Cancel("c1", number, 0)),
    "reclaimed": lambda executor, number: executor.tell(Reclaim([Cancel("c1", number, 0)])),
    "away": lambda executor, number: (
        executor.calls(100 + number, number),
        shed(executor, *["e3"] * len(executor.queue())),
    ),
}


@given(st.lists(st.sampled_from(list(BEFORE)), min_size=1, max_size=8), st.integers(1, 2), st.integers(1, 2))
def test_its_calls_fare_as_each_would_whatever_became_of_them_here(pasts, hops, times):
    seen = []
    message = convoy(range(1, len(pasts) + 1), hops)
    for given_as in ([message], apart(message)):
        executor = Executor("e2")
        for number, past in enumerate(pasts, 1):
            BEFORE[past](executor, number)
        effects = [effect for each in given_as * times for effect in executor.tell(each, "e1")]
        hops_of = {task.id: task.hops for task in executor.core.tasks.values()}
        told = [each for peer, each in meant(effects + run_all(executor)) if peer == "c1"]
        moves = sorted((each for each in told if type(each) is Moved), key=pack)
        seen.append(
            (hops_of, moves, sorted((type(each).__name__, getattr(each, "number", 0)) for each in told))
        )
        assert not executor.core.tasks
    assert seen[0] == seen[1]


@pytest.mark.parametrize("how", [{"plan": 99}, {"refs": [Ref(0, "k")]}])
def test_calls_that_lack_a_plan_or_a_value_wait_for_that(how):
    executor, message = Executor("e2"), convoy([1, 2], plan=how.get("plan", F))
    message.args[:] = [replace(each, refs=how.get("refs", [])) for each in message.args]
    told = [each for peer, each in meant(executor.tell(message, "e1")) if peer == "c1"]
    assert told == [Moved(number, 0, 0, "e2", 1, arrived=True) for number in (1, 2)]
    assert [task.state for task in executor.core.tasks.values()] == ["waiting"] * 2


def test_it_goes_before_calls_that_came_from_the_client_and_after_an_earlier_one():
    executor = queued(2, "e2")
    executor.tell(convoy([11, 12]), "e1"), executor.tell(convoy([21, 22]), "e3")
    assert executor.queue() == [11, 12, 21, 22, 2, 3]


def test_it_can_be_handed_on():
    executor = Executor("e2")
    executor.tell(convoy(range(1, 20)), "e1")
    ((_, onward),) = sent(shed(executor, *["e3"] * 10), Convoy)
    assert (onward.numbers, onward.hops) == ([*range(2, 12)], 2)


# ---------------------------------------------------------------- pieces of a long queue


def piece(kind, count, left):
    numbers = [*range(1, count + 1)]
    if kind is Convoy:
        return convoy(numbers, left=left)
    return Calls(HEADER, numbers, [0] * count, arguments(numbers), left=left)


def learned(executor):
    for _ in range(executor.core.config.together_after):
        executor.ran(2.0)
    return executor


@pytest.mark.parametrize("kind", [Convoy, Calls])
@pytest.mark.parametrize(("left", "length"), [(0, 1), (1_000, 30)])
def test_a_piece_of_a_long_queue_runs_in_chunks(kind, left, length):
    executor = Executor()
    executor.tell(piece(kind, 40, left))
    assert learned(executor).row() == [*range(9, 9 + length)]


def test_the_last_call_of_a_convoy_is_in_no_chunk_for_it_is_measured():
    executor = Executor()
    executor.tell(piece(Convoy, 12, 1_000))
    assert (learned(executor).row(), executor.queue()) == ([9, 10, 11], [12])


@pytest.mark.parametrize(("run_ms", "cancelled"), [(5.0, 0), (20.0, 0), (5.0, 40)])
def test_the_long_queue_is_forgotten_when_the_piece_is_gone(run_ms, cancelled):
    executor = Executor()
    executor.tell(piece(Calls, 40, 1_000))
    for number in range(1, cancelled + 1):
        executor.tell(Cancel("c1", number, 0))
    run_all(executor, run_ms)
    for number in range(101, 141):
        executor.tell(Call(HEADER.numbered(number), 0, *arguments([number])))
    assert len(learned(executor).row()) == 1


def offers(executor, after_ms):
    executor.now += after_ms
    return bool(sent(executor.take(Timer(stealing.TIMER)), Backlog))


@pytest.mark.parametrize("kind", [Convoy, Calls])
def test_a_piece_is_offered_to_thieves_only_if_it_lasts(kind):
    """They would halve it again and again, while there is plenty where it came from."""
    executor = Executor()
    executor.tell(piece(kind, 20, STOLEN_MAX + 1))
    assert not offers(executor, 20.0)
    assert offers(executor, stealing.OFFER_MS)


def test_further_pieces_do_not_put_that_off():
    executor = Executor()
    executor.tell(piece(Calls, 20, 1_000))
    assert not offers(executor, 80.0)
    executor.tell(convoy([31, 32], left=1_000))
    assert offers(executor, 20.0)


def test_nor_does_the_call_of_another_client_wait_for_it():
    executor = Executor()
    executor.tell(piece(Calls, 20, 1_000))
    effects = executor.tell(Call(replace(HEADER, client="c2"), 0, *arguments([1])), "c2")
    assert SetTimer(stealing.TIMER, executor.core.config.steal_after_ms) in effects
    assert offers(executor, 20.0)


def test_each_executor_is_told_its_part_of_what_is_to_come():
    effects = Client(["e1", "e2"]).take(SubmitAll([own(number) for number in range(1, 65)], left=1_000))
    assert [(peer, message.left) for peer, message in sent(effects, Calls)] == [("e1", 500), ("e2", 500)]


def test_the_last_piece_is_offered_at_once():
    executor = Executor()
    executor.tell(piece(Calls, 20, STOLEN_MAX + 1))
    executor.calls(21, 22)
    assert offers(executor, 20.0)


# ---------------------------------------------------------------- their client

NUMBERS = [1, 2, 3, 4]
NEWS = st.builds(
    ConvoyMoved,
    st.lists(st.sampled_from(NUMBERS), min_size=1, unique=True).map(sorted),
    st.sampled_from(["e2", "e3"]),
    st.integers(1, 3),
    st.booleans(),
)
HAPPENINGS = st.one_of(
    NEWS,
    NEWS,
    st.sampled_from(NUMBERS).map(CancelCall),
    st.sampled_from(NUMBERS),
    st.just(ExecutorLost("e2", "killed")),
)


def state(client):
    calls = client.core.calls.values()
    return (
        [(call.header, dict(call.moved), dict(call.senders), call.probe_at) for call in calls],
        {name: count for name, count in client.core.load.items() if count},
    )


@given(st.lists(HAPPENINGS, max_size=8))
def test_a_client_hears_of_a_convoy_what_it_would_of_each_call(happenings):
    """But that it need not cancel calls of which it has had the results."""
    clients, answered = [Client(["e1", "e4"]), Client(["e1", "e4"])], set()
    for client in clients:
        client.submit(*NUMBERS)
    for happening in happenings:
        cancelled = []
        for client, is_whole in zip(clients, (True, False), strict=True):
            client.now += 100
            if type(happening) is int:
                call = client.core.calls.get(happening)
                answered |= {happening} if call is not None and not call.attempt else set()
                effects = client.result(happening)
            elif type(happening) is CancelCall:
                effects = client.take(happening)
            else:
                told = [happening] if is_whole else apart(happening)
                effects = [effect for each in told for effect in client.take(Received("node", each))]
            cancels = [(peer, each.number, each.attempt) for peer, each in sent(effects, Cancel)]
            cancelled.append(sorted(each for each in cancels if each[1] not in answered))
        assert cancelled[0] == cancelled[1]
        assert state(clients[0]) == state(clients[1])


def test_word_of_a_convoy_that_comes_after_its_results_is_not_answered():
    """Each `Cancel` had the executor go through all its tasks."""
    client = Client()
    client.submit(1, 2)
    client.result(1), client.result(2)
    assert client.take(Received("e1", ConvoyMoved([1, 2], "e2", 1))) == []
