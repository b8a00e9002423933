"""Laps: what the functions of a DAG did that ran as one task, as a few numbers for each.

Law: pure. Unfolded, laps are the very steps that the functions would have told of one by one.

To make a `Step` for a tiny function, send it and read it takes longer than the function does, and hardly
anybody looks at it. So one step stands for them all, until somebody asks.
"""

from __future__ import annotations

from collections.abc import Iterable
from operator import sub

import msgspec

from cloudburst_runtime.messages import Arrival, Intake, Laps, Step

NUMBERS = 4
"""Of each function in `Laps.numbers`."""

Place = tuple[int, int, tuple[int, ...]]
"""A node, the version of its function, and the nodes that feed it."""

_unpack = msgspec.msgpack.Decoder(list[Place]).decode


def course_of(places: Iterable[Place]) -> bytes:
    """`Laps.course`, of a DAG's nodes in the order in which they run."""
    return msgspec.msgpack.encode(list(places))


def unfolded(steps: list[Step]) -> list[Step]:
    """The steps of a result, one for each function that has run.

    Examples
    --------
    >>> laps = Laps(course_of([(0, 1, ()), (1, 3, (0,))]), [2.0, 3.0, 0.1, 5, 3.5, 4.0, 0.2, 9])
    >>> first, second = unfolded([Step(1, "e1", 1.0, 2.0, 4.0, laps=laps)])
    >>> (first.ready, first.ended), (second.ready, second.started, second.version), second.intake.arrivals
    ((1.0, 3.0), (3.0, 3.5, 3), [Arrival(source=0, nbytes=5, at=3.0)])
    """
    return steps if not steps or steps[0].laps is None else _steps_of(steps[0], steps[0].laps)


def times_of(steps: list[Step]) -> list[float]:
    """How long each function ran, in their order; without unfolding them."""
    laps = steps[0].laps if steps else None
    if laps is None:
        return [step.ended - step.started for step in steps]
    return list(map(sub, laps.numbers[1::NUMBERS], laps.numbers[::NUMBERS]))


def _steps_of(whole: Step, laps: Laps) -> list[Step]:
    steps: list[Step] = []
    given: dict[int, Arrival] = {}
    places = zip(range(0, len(laps.numbers), NUMBERS), _unpack(laps.course), strict=False)
    for at, (node, version, sources) in places:
        started, ended, decode_ms, nbytes = laps.numbers[at : at + NUMBERS]
        arrivals = [given[source] for source in sources]
        ready = max([whole.ready, *(arrival.at for arrival in arrivals)])
        intake = Intake(decode_ms, arrivals) if sources else None
        if laps.reads is not None:
            before = laps.reads[len(steps) - 1] if steps else (0, 0)
            if (read := laps.reads[len(steps)]) != before:
                intake = Intake(decode_ms, arrivals, *map(sub, read, before))
        elif whole.intake is not None and not steps:  # it was given references
            intake = msgspec.structs.replace(whole.intake, decode_ms=decode_ms)
        steps.append(Step(node, whole.executor, ready, started, ended, intake=intake, version=version))
        given[node] = Arrival(node, int(nbytes), ended)
    return steps
