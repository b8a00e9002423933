"""Trails: the steps that led to a task, which ride along the triggers until the client reads them.

Law: pure. What a chain has done is one piece of bytes, its *stretch*: a step is added at its end, and nobody
on the way unpacks it. A `Trail` has its stretches by the node that each ends with. Where branches meet, each
stretch counts once.

Each hop copies its trail, some 90 bytes for each step. So one that has grown long goes to the client as a
*leg*, and the next one begins with a mark in its place: an empty stretch under ``~node``, for the node that
has sent it. Thus the last step of a large DAG costs what the first one does.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

import msgspec

from cloudburst_runtime.lattices.layers import encodable
from cloudburst_runtime.messages import Step, Trail, Wire


class _Head(Wire):
    """The beginning of a `Step`."""

    node: int


pack = msgspec.msgpack.Encoder(enc_hook=encodable).encode
"""The bytes of a step, or of a list of them."""
unpack = msgspec.msgpack.Decoder(list[Step]).decode
"""Such a list again."""
_unpack_heads = msgspec.msgpack.Decoder(list[_Head]).decode

STRETCH_BYTES = 16
"""What a stretch takes in a message besides its steps, at most."""

_LIST = b"\xdd"
"""MessagePack's longest kind of list says its length in the four bytes that follow."""


def grown(trail: Trail, step: Step, behind: int | None = None) -> Trail:
    """A trail with one more step; ``behind``: it goes on the stretch that ends with this node.

    Examples
    --------
    >>> first, second = Step(0, "e1", 1.0, 1.0, 2.0), Step(1, "e2", 2.0, 2.0, 3.0)
    >>> chain = grown(grown({}, first), second, behind=0)
    >>> list(chain), [step.node for step in steps_of(chain)]
    ([1], [0, 1])
    """
    if not trail:  # as of each call's first
        return {step.node: (1, pack(step))}
    others = trail.copy()
    length, packed = (0, b"") if behind is None else others.pop(behind, (0, b""))
    others[step.node] = length + 1, packed + pack(step)
    return others


def merged(trails: Iterable[Trail]) -> Trail:
    """What led to a task, from what led to each of its inputs."""
    found: Trail = {}
    for trail in trails:
        found.update(trail)
    return found


def trail_of(steps: Iterable[Step]) -> Trail:
    """These steps, none of which goes on from another."""
    return {step.node: (1, pack(step)) for step in steps}


def after_leg(node: int) -> Trail:
    """What goes on from a node that has sent its trail to the client."""
    return {~node: (0, b"")}


def legs_of(trail: Trail) -> list[int]:
    """The nodes whose legs it has marks of."""
    return [~key for key in trail if key < 0]


def with_legs(trail: Trail, legs: Mapping[int, Trail]) -> Trail:
    """The trail as it would be had it never been cut: with each leg where its first mark is.

    Examples
    --------
    >>> first, second = Step(0, "e1", 1.0, 1.0, 2.0), Step(1, "e2", 2.0, 2.0, 3.0)
    >>> whole = with_legs(grown(after_leg(0), second, behind=0), {0: grown({}, first)})
    >>> [step.node for step in steps_of(whole)]
    [0, 1]
    """
    whole: Trail = {}
    unused, left = dict(legs), list(reversed(trail.items()))
    while left:  # there may be more legs in a row than calls may be nested
        key, stretch = left.pop()
        if key >= 0:
            whole[key] = stretch
        elif ~key in unused:
            left += reversed(unused.pop(~key).items())
    return whole


def steps_of(trail: Trail, last: Iterable[Step] = ()) -> list[Step]:
    """Its steps, and those that came ``last``: each node's once, as it was in the end."""
    steps = {step.node: step for step in unpack(_as_list(trail))}
    for step in last:
        steps.pop(step.node, None)
        steps[step.node] = step
    return list(steps.values())


def nodes_of(trail: Trail) -> set[int]:
    """The nodes of its steps."""
    return {head.node for head in _unpack_heads(_as_list(trail))}


def size_of(trail: Trail) -> int:
    """How many bytes it has, about; marks count too, for a join may bring thousands."""
    size = STRETCH_BYTES * len(trail)
    for _, packed in trail.values():
        size += len(packed)
    return size


def _as_list(trail: Trail) -> bytes:
    """Its stretches as one list of steps, packed."""
    count, stretches = 0, []
    for length, packed in trail.values():
        count += length
        stretches.append(packed)
    return _LIST + count.to_bytes(4, "big") + b"".join(stretches)
