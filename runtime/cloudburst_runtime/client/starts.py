"""The messages that begin an attempt of a call: which node is sent which arguments, and in what form.

Law: functions of a call, its header and its lease. Where the tasks go, and when, is for `dispatch`.
"""

from __future__ import annotations

from collections.abc import Container
from operator import attrgetter
from typing import Any

import msgspec

from cloudburst_runtime.client.calls import Held, OwnedCall
from cloudburst_runtime.client.fusing import NO_ARGS, in_one, numbers_in_one
from cloudburst_runtime.client.gathering import Gathered
from cloudburst_runtime.effects import Send
from cloudburst_runtime.messages import Args, Call, Header, Trigger, as_bits
from cloudburst_runtime.scheduler.dag import Topology
from cloudburst_runtime.values import Value

Effects = list[Any]

RIDING_MAX = 16
"""The arguments of so many later steps may travel in the header, which each hop decodes."""

_is_plain = attrgetter("plain")


def starts(call: OwnedCall, header: Header, held: Held, riding_bytes_max: int | None = None) -> Effects:
    """A `Call` to each source, and to each other node that has fixed arguments unless these are ``riding``;
    the header notes both. Without ``riding_bytes_max`` it was sent before, and what rides is decided."""
    sources = held.topology.sources
    if len(sources) == len(call.args) == 1 and None in call.args and (held.simple or not call.pinned):
        return [Send(header.place(sources[0]), Call(header.brief(), sources[0], call.args[None]))]
    by_node = _args_by_node(call, held)
    if call.pinned:
        return _starts_behind(call, header, held, by_node)
    later = [node for node in by_node if held.topology.preds[node]]
    if riding_bytes_max is not None and 0 < len(later) <= RIDING_MAX:
        header.riding = _riding({node: by_node[node] for node in later}, riding_bytes_max)
    fixed = [] if header.riding else later
    header.fixed = as_bits(fixed)
    return _calls(header.brief(), [*sources, *fixed], by_node)


def _riding(later: dict[int, Args], bytes_max: int) -> dict[int, Args] | None:
    """The fixed arguments of later nodes, if they are small enough to come with their inputs.

    That spares a message and a task that waits, and such a node can go `Along` with its source.
    """
    size = 0
    for args in later.values():
        if args.inline or args.value.buffers or args.value.shared is not None:
            return None
        size += len(args.value.data) + sum(len(ref.key) for ref in args.refs)
    return later if size <= bytes_max else None


def _calls(header: Header, nodes: list[int], by_node: dict[int, Args]) -> Effects:
    return [
        Send(header.place(node), Call(header, node, by_node.get(node) or Args(NO_ARGS))) for node in nodes
    ]


def _starts_behind(call: OwnedCall, header: Header, held: Held, by_node: dict[int, Args]) -> Effects:
    """Start what follows the pinned nodes: they give their results at once, and what only they need rests."""
    topology = held.topology
    pinned = _pinned_by_node(call, held.names)
    runs = _needed(held.topology, pinned)
    sources = [node for node in topology.sources if node in runs]
    fixed = [node for node in by_node if node in runs and topology.preds[node]]
    header.fixed = as_bits([*sources, *fixed])
    brief, trail = header.brief(), call.behind or {}
    triggers = [
        Send(brief.place(node), Trigger(brief, source, node, pinned[source], trail))
        for node in sorted(runs)
        for source in topology.preds[node]
        if source in pinned
    ]
    return [*_calls(brief, [*sources, *fixed], by_node), *triggers]


def _pinned_by_node(call: OwnedCall, names: dict[str, int]) -> dict[int, Value]:
    unknown = [name for name in call.pinned if name not in names]
    if unknown:
        raise LookupError(f"{call.target!r} has no function {unknown[0]!r} to pin; it has {', '.join(names)}")
    return {names[name]: value for name, value in call.pinned.items()}


def _needed(topology: Topology, pinned: Container[int]) -> set[int]:
    """What has to run: all that the sink needs, up to what is pinned."""
    needed: set[int] = set()
    ahead = [topology.sink]
    while ahead:
        node = ahead.pop()
        if node not in needed and node not in pinned:
            needed.add(node)
            ahead += topology.preds[node]
    return needed


def together(sends: Effects) -> Effects:
    """The same with the calls of one executor in one message."""
    if len(sends) == 1:
        return sends
    gathered = Gathered()
    rest = []
    for send in sends:
        if type(send.message) is Call:
            gathered.add(send.peer, send.message.header, send.message.node, send.message.args)
        else:
            rest.append(send)
    return [*gathered.sends, *rest]


def aim(send: Send) -> int:
    """The node that one of `starts` is about."""
    message: Any = send.message
    return int(message.target if type(message) is Trigger else message.node)


def again(send: Send, asked: int) -> Send:
    """A pinned input, sent once more."""
    return Send(send.peer, msgspec.structs.replace(send.message, asked=asked))


def make_one_task(call: OwnedCall, held: Held) -> None:
    """Give the call of a DAG the arguments of its fused plan.

    Raises
    ------
    LookupError
        If the arguments do not fit the nodes of the plan.
    """
    if call.args_by_node is not None:  # it was about to leave when a signal's handler raised
        return
    numbers, names = call.numbers, held.names
    if numbers and numbers.keys() <= names.keys():
        args = numbers_in_one({names[name]: row for name, row in numbers.items()})
    elif len(sources := held.topology.sources) > 1:
        args = in_one(_args_by_node(call, held))
    elif call.common and call.plain:
        args = in_one({sources[0]: call.args[None]}, sources[0])
    else:
        args = in_one(_args_by_node(call, held), sources[0])
    call.plan, call.args_by_node, call.args = held.lease.plan, call.args, {None: args}


def may_go_together(calls: list[OwnedCall], held: Held) -> bool:
    """Whether common or plain calls are one task each, and `make_one_task` will find no fault with them."""
    fusing, are_plain = held.fusing, all(map(_is_plain, calls))
    if fusing is None:
        return held.simple and are_plain
    has_one_source = len(held.topology.sources) == 1
    if are_plain and not calls[0].refs:
        return has_one_source and all(map(fusing.takes, calls))
    names = {*held.names, None} if has_one_source else {*held.names}
    return all(
        names.issuperset(call.numbers or call.args)
        and fusing.takes(call)
        and not (call.refs and fusing.refers_elsewhere(call))  # such a one goes by a window
        for call in calls
    )


def _args_by_node(call: OwnedCall, held: Held) -> dict[int, Args]:
    call.spell_out()
    sources, names = held.topology.sources, held.names
    by_node: dict[int, Args] = {}
    for name, args in call.args.items():
        if name in names:
            by_node[names[name]] = args
        elif name is None:
            if len(sources) > 1 and args.value.data == NO_ARGS.data:
                continue  # nobody is given anything
            if len(sources) > 1:
                nodes = held.lease.plan.nodes
                shown = ", ".join(nodes[source].function for source in sources)
                raise LookupError(
                    f"{call.target!r} has several sources ({shown}): "
                    "say which arguments are whose, as in dag(source_name=[…])"
                )
            by_node[sources[0]] = args
        else:
            raise LookupError(
                f"{call.target!r} has no function {name!r} to give arguments to; it has " + ", ".join(names)
            )
    return by_node
