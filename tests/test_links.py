"""A step of a chain that goes on at another executor takes a short way, and the same comes of it."""

from __future__ import annotations

from typing import Any

import numpy
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from cloudburst_runtime.effects import Hand, Timer
from cloudburst_runtime.executor import releases
from cloudburst_runtime.executor.tasks import Gave, Outcome, Ran
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import (
    Args,
    Call,
    Entry,
    Handover,
    Header,
    Leg,
    Pin,
    Probe,
    Result,
    Session,
    Step,
    Trigger,
    as_bits,
)
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.trails import steps_of, trail_of
from cloudburst_runtime.values import Value, decode, encode
from tests.executor_bench import FUNCTIONS, Bench, executed, messages, one, plan

LONG, FORK, MEETING = 6, 7, 8
PLANS = [
    plan(LONG, ["f", "g", "h"], [(0, 1), (1, 2)]),
    plan(FORK, ["f", "g", "h", "f", "g"], [(0, 1), (1, 2), (0, 3), (2, 4), (3, 4)]),
    plan(MEETING, ["f", "g", "h", "f"], [(0, 2), (1, 2), (2, 3)]),
]
BEFORE = trail_of([Step(0, "e2", 1.0, 1.0, 2.0)])
NO_ARGS = Args(encode(((), {})))


def header_of(number: int = LONG, **more: Any) -> Header:
    """Of a call whose second function runs at ``e1``."""
    return Header("c1", 1, 0, number, ["e2", "e1", "e3", "e2", "e2"][: 3 if number == LONG else 5], **more)


def fed(header: Header) -> Trigger:
    return Trigger(header, 0, 1, encode(6), BEFORE)


BEGINNINGS = {
    "the first": [Call(replace(header_of(), schedule=["e1", "e2", "e3"]), 0, NO_ARGS)],
    "one in the middle": [fed(header_of(clock=5, floor={"node": 3}))],
    "one behind a fork": [fed(header_of(FORK))],
    "one with arguments, too": [
        fed(header_of(fixed=as_bits([1]))),
        Call(header_of(fixed=as_bits([1])), 1, NO_ARGS),
    ],
    "one before a function with arguments": [fed(header_of(fixed=as_bits([2])))],
    "one that was handed over": [Handover(header_of(), 1, None, [fed(header_of())], {}, 1, [])],
    "a join": [
        Trigger(Header("c1", 1, 0, MEETING, ["e2", "e2", "e1", "e3"]), source, 2, encode(6), trail_of([step]))
        for source, step in enumerate([Step(0, "e2", 1.0, 1.0, 2.0), Step(1, "e2", 2.0, 2.0, 3.0)])
    ],
}


def begun(beginning: list[Any], **config: Any) -> Bench:
    bench = Bench(**config)
    bench.tell("node", Pin(FUNCTIONS, PLANS))
    for message in beginning:
        bench.tell("e2", message)
    return bench


def ended(bench: Bench, outcome: Outcome, early: bool = True) -> list[Any]:
    """The effects of the end of what runs; ``early``: by the short way."""
    [task] = bench.core.running
    effects = bench.take(Gave(task, outcome)) if early else []
    is_long = len(outcome.stdout) + sum(map(len, outcome.figures or ())) > bench.core.config.trail_bytes_max
    assert [type(effect.message) for effect in effects] == ([Trigger, Leg] if is_long else [Trigger]) * early
    return [*effects, *bench.take(Ran([task], [outcome]))]


outcomes = st.builds(
    Outcome,
    value=st.sampled_from([encode(7), encode(numpy.arange(1000)).copied(), encode(bytes(100_000))]),
    failure=st.none(),
    started=st.just(3.0),
    ended=st.just(4.0),
    stdout=st.text("ab", max_size=2),
    stderr=st.text("cd", max_size=2),
    invalid=st.just(False),
    decode_ms=st.sampled_from([0.0, 0.5]),
    figures=st.sampled_from([None, [b"png"], [bytes(300_000)]]),
    load_ms=st.sampled_from([0.0, 300.0]),
)


@pytest.mark.parametrize("beginning", BEGINNINGS)
@settings(max_examples=60, deadline=None)
@given(outcomes, st.integers(0, 1), st.integers(0, 1), st.booleans(), st.booleans())
def test_the_short_way_sends_and_repeats_what_the_long_one_does(
    beginning: str, outcome: Outcome, hits: int, misses: int, is_later: bool, has_written: bool
) -> None:
    sent = []
    for early in (False, True):
        bench = begun(BEGINNINGS[beginning])
        [task] = bench.core.running
        task.hits, task.misses, task.stamps = hits, misses, [1.5]
        bench.core.clock.observe(1000 * is_later)
        if has_written:
            task.floor = {"node": 9}
        first = [each for each in messages(ended(bench, outcome, early)) if type(each[1]) in (Trigger, Leg)]
        sent.append((first, messages(bench.tell("c1", Probe(task.header, task.id.node, 0, 2)))))
    assert sent[0] == sent[1]
    assert [step.node for step in steps_of(sent[1][0][-1][1].trail)] == list(range(task.id.node + 1))


@pytest.mark.parametrize("level", ["lww", "dsrr", "sk", "mk", "dsc"])
@pytest.mark.parametrize(("node", "kind"), [(1, Trigger), (2, Result)])
def test_in_a_session_it_hands_on_keeps_and_releases_the_same(level: str, node: int, kind: type) -> None:
    schedule = ["e1" if place == node else "e2" for place in range(3)]
    header = Header("c1", 1, 0, LONG, schedule, session=Session(level))
    entry, outcome = Entry(0, LWW(1, "c1", encode(1)), {"node": 4}), Outcome(encode(7), None, 3.0, 4.0)
    done = []
    for early in (False, True):
        bench = begun([Trigger(header, node - 1, node, encode(6), BEFORE)])
        [task], operations = bench.core.running, bench.core.operations
        operations.levels.see(task, "k", *operations.snapshots.own(task, ["k"], [entry]))
        effects = bench.take(Gave(task, outcome)) if early else []
        assert len(messages(effects, kind)) == early
        effects += bench.take(Ran([task], [outcome])) + bench.take(Timer(releases.TIMER))
        done.append((effects, bench.tell("c1", Probe(header, node, 0, 2)), operations.snapshots.kept))
    assert done[0] == done[1]
    assert bool(done[1][2]) == (level == "dsrr" and kind is Trigger)


def test_at_atomic_a_step_takes_the_long_way() -> None:
    [task] = begun([fed(header_of(session=Session("atomic")))]).core.running
    assert not task.prompt_for


@pytest.mark.parametrize("asked", [0, 3])
@pytest.mark.parametrize("length", [5, 1000])
def test_a_step_runs_once_however_often_its_input_comes(asked: int, length: int) -> None:
    bench, again = begun([fed(header_of())]), replace(fed(header_of()), asked=asked)
    assert bench.tell("e2", again) == []
    ended(bench, Outcome(encode(numpy.arange(length)).copied(), None, 3.0, 4.0))
    effects = bench.tell("e2", again)
    peer, trigger = one(effects, Trigger)
    assert (peer, trigger.asked, executed(effects)) == ("e3", asked or 1, [])
    assert decode(trigger.value).tolist() == list(range(length))


def test_what_lies_in_shared_memory_is_kept_as_it_is() -> None:
    """Its place alone would not keep it there."""
    bench, value = begun([fed(header_of())]), Value(b"", [], Shared("gone/e2", 1, 1, 0, [1000]))
    [sent, *_] = ended(bench, Outcome(value, None, 3.0, 4.0))
    [again] = bench.tell("c1", Probe(header_of(), 1, 0, 2))
    assert (type(sent), type(again), again.peer) == (Hand, Hand, "e3")
    assert again.message.value is value
