"""Where the time of a get or put goes for which a client asks the store.

Law: stamps are put around the hubs of one client and of its runtime's node, which serve nothing else. No
message is changed: both write the host's monotonic clock into a file that they have mapped.
"""

from __future__ import annotations

import mmap
import os
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from time import monotonic
from typing import TYPE_CHECKING, Any

from benchmarks.measure import Operation

if TYPE_CHECKING:
    from cloudburst_runtime.shell.transport import Hub

STAGES = {
    "ask": "client: a value is encoded, the core words the request",
    "request": "the message is encoded and sent, and the store wakes up",
    "receive": "store: the message is read and decoded",
    "serve": "store: the core looks the key up or merges the value, and words what is to be sent",
    "tell": "store: the change is sent to the executor that holds the key, which is woken",
    "reply": "the answer is encoded and sent, and the client wakes up",
    "read": "client: the message is read and decoded; shared memory that it names is held",
    "resolve": "client: the core ends the operation, and the thread that waits for it goes on",
    "open": "client: a value is decoded, or its shared memory mapped, and the caller lets go of it",
}
"""The stages of an operation, in their order, and what happens in each."""

ASK, REQUEST, RECEIVE, SERVE, TELL, REPLY, READ, RESOLVE, OPEN = range(len(STAGES))
"""Where it stands in the file when each was over."""
BLOCKS_MAX = 100
"""A short block may have no operation that asks the store; after so many, none ever does."""


def stages(begun: float, ends: Sequence[float]) -> dict[str, float]:
    """The seconds of each stage; one whose stamp is older than that before it is a part of the next.

    Examples
    --------
    >>> list(stages(1.0, [2.0, 0.5, 4.0, 5.0, 5.0, 6.0, 7.0, 8.0, 9.0]).values())
    [1.0, 0.0, 2.0, 1.0, 0.0, 1.0, 1.0, 1.0, 1.0]
    """
    took, reached = {}, begun
    for name, end in zip(STAGES, ends, strict=True):
        took[name], reached = max(0.0, end - reached), max(reached, end)
    return took


def stages_of(operation: Operation, ends: Any, count: int, seconds: float) -> list[dict[str, float]]:
    """The stages of each of some operations, but for those that did without the store."""
    found: list[tuple[float, list[float]]] = []

    def once() -> object:
        begun = monotonic()
        result = operation.call()
        ends[OPEN] = monotonic()
        if ends[ASK] > begun:
            found.append((begun, ends.tolist()))
        return result

    for _ in range(BLOCKS_MAX):
        operation._replace(call=once).probe()(count, seconds)
        if found:
            return [stages(*each) for each in found]
    raise ValueError("the store is not asked")


# ---------------------------------------------------------------- the stamps


def stamping_node() -> AbstractContextManager[object]:
    """A runtime that is started meanwhile has a node that stamps; `preload` would come after its fork."""
    from unittest import mock

    from cloudburst_runtime.launch import local

    return mock.patch.object(
        local, "PRELUDE", f"{local.PRELUDE}; import {__name__} as ours; ours.in_supervisor()"
    )


def in_supervisor() -> None:
    """Have the node stamp that this process is going to fork."""
    from cloudburst_runtime.shell import node
    from cloudburst_runtime.shell.transport import Hub

    vars(node)["Hub"] = lambda *arguments: _stamp_node(Hub(*arguments))


def _stamp_node(hub: Hub) -> Hub:
    from cloudburst_runtime.ids import is_client
    from cloudburst_runtime.messages import Get, GetReply, Put, PutReply, Update

    ends, send = _mapped(hub.directory), hub.send

    def sent(peer: str, message: Any) -> None:
        now, answers = monotonic(), type(message) in (GetReply, PutReply) and is_client(peer)
        if ends[SERVE] < ends[RECEIVE] and (answers or type(message) is Update):
            ends[SERVE] = now
        if answers:
            ends[TELL] = now
        send(peer, message)

    hub.send = sent  # type: ignore[method-assign]
    _stamp_arrivals(hub, ends, REQUEST, (Get, Put), is_client)
    return hub


def stamp_client(shell: Any) -> Any:
    """Have the shell of a client stamp from now on; when each stage of its latest operation was over."""
    from cloudburst_runtime.ids import NODE
    from cloudburst_runtime.messages import Get, GetReply, Put, PutReply

    ends, send, store = _mapped(shell.hub.directory), shell.hub.send, shell.store

    def sent(peer: str, message: Any) -> None:
        if type(message) in (Get, Put):
            ends[ASK] = monotonic()
        send(peer, message)

    shell.hub.send, shell.store = sent, _stamped(store, ends, RESOLVE)
    _stamp_arrivals(shell.hub, ends, REPLY, (GetReply, PutReply), NODE.__eq__)
    return ends


def _stamp_arrivals(
    hub: Any, ends: Any, way: int, kinds: tuple[type, ...], is_sender: Callable[[str], bool]
) -> None:
    """The stage ``way`` is over when the hub wakes for such a message, the next one when it has read it."""
    from cloudburst_runtime.effects import Received

    woken, collect = [0.0], hub.collect

    def collected(ready: Any) -> Any:
        events = collect(ready)
        for event in events:
            if type(event) is Received and type(event.message) in kinds and is_sender(event.peer):
                ends[way], ends[way + 1] = woken[0], monotonic()
        return events

    hub.wait, hub.catch, hub.collect = _stamped(hub.wait, woken, 0), _stamped(hub.catch, woken, 0), collected


def _stamped(inner: Callable[..., object], stamps: Any, place: int) -> Callable[..., object]:
    def outer(*arguments: Any, **named: Any) -> object:
        result = inner(*arguments, **named)
        stamps[place] = monotonic()
        return result

    return outer


def _mapped(directory: str) -> Any:
    """The stamps of a runtime, in a file that whoever comes first makes."""
    with open(os.path.join(directory, "stamps"), "a+b") as file:
        file.truncate(8 * len(STAGES))
        return memoryview(mmap.mmap(file.fileno(), 0)).cast("d")
