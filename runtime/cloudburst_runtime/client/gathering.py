"""Tasks on their way to executors, put together so that what goes to one of them goes in few messages.

Law: to each executor the tasks go in the order in which they were added, and a task that goes together with
others is what it would be by itself. A message is bounded, so that an executor begins with the first tasks
while the last are still on their way, and large arguments travel alone, where they are not copied.
"""

from __future__ import annotations

from operator import attrgetter
from typing import Any

from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.effects import Send
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import Args, Call, Calls, Header

TOGETHER_BYTES_MAX = 32_768
"""How large the arguments in one message become; larger ones go by themselves."""


class Gathered:
    """First attempts of a client's calls of one node; or the nodes of one attempt of one call.

    Attributes
    ----------
    sends
        The messages so far.
    count
        How many tasks are in them.

    Examples
    --------
    >>> from cloudburst_runtime.values import encode
    >>> gathered, args = Gathered(), Args(encode(((), {})))
    >>> for number in (1, 2, 3):
    ...     gathered.add("e1", Header("c1", number, 0, 1, ["e1"]), 0, args)
    >>> [(send.peer, send.message.numbers) for send in gathered.sends]
    [('e1', [1, 2, 3])]
    """

    def __init__(self) -> None:
        self.sends: list[Send] = []
        self.count = 0
        self._open: dict[PeerName, _Open] = {}

    def add(self, peer: PeerName, header: Header, node: int, args: Args) -> None:
        """One more task, for ``peer``."""
        self.count += 1
        size = _size(args)
        shape = _shape(header)
        opened = self._open.get(peer)
        if opened is None or opened.size + size > TOGETHER_BYTES_MAX or opened.shape != shape:
            self._open[peer] = _Open(len(self.sends), size, shape)
            self.sends.append(Send(peer, Call(header, node, args)))
            return
        opened.size += size
        calls = opened.calls
        if calls is None:
            first: Any = self.sends[opened.place].message
            calls = opened.calls = Calls(first.header, [first.header.number], [first.node], [first.args])
            self.sends[opened.place] = Send(peer, calls)
        if calls.keys or header.output_key != calls.header.output_key:
            calls.keys = calls.keys or [calls.header.output_key] * len(calls.numbers)
            calls.keys.append(header.output_key)
        calls.numbers.append(header.number)
        calls.nodes.append(node)
        calls.args.append(args)

    def add_all(self, peer: PeerName, calls: list[OwnedCall], are_mixed: bool, left: int = 0) -> None:
        """Calls whose headers differ in number and output key alone, and if they ``are_mixed`` in the plan,
        for ``peer``; with nothing else added for it. ``left``: as of `Calls`."""
        args: list[Args] = []
        begin = size = 0
        for call in calls:
            given = call.args[None]
            more = _size(given)
            size += more
            if size > TOGETHER_BYTES_MAX and args:
                self.sends.append(
                    Send(peer, _in_one(calls[begin : begin + len(args)], args, are_mixed, left))
                )
                begin, args, size = begin + len(args), [], more
            args.append(given)
        self.sends.append(Send(peer, _in_one(calls[begin:], args, are_mixed, left)))
        self.count += len(calls)

    def take(self) -> list[Send]:
        """The messages, which leave now."""
        sends, self.sends = self.sends, []
        self.count = 0
        self._open.clear()
        return sends


class _Open:
    """The message to which the next task of an executor is added: where it is, its size, what the headers in
    it have in common, and the message itself once there are several."""

    __slots__ = ("calls", "place", "shape", "size")

    def __init__(self, place: int, size: int, shape: tuple[Any, ...]) -> None:
        self.place = place
        self.size = size
        self.shape = shape
        self.calls: Calls | None = None


_number, _plan, _key = attrgetter("number"), attrgetter("header.plan"), attrgetter("output_key")
_shape = attrgetter("plan", "clock", "floor", "record", "schedule", "session", "one_chance")
"""Headers that have these in common differ in the number and the output key at most."""


def _in_one(calls: list[OwnedCall], args: list[Args], are_mixed: bool, left: int) -> Call | Calls:
    header = calls[0].header
    assert header is not None
    if len(calls) == 1:
        return Call(header, 0, args[0])
    plans = list(map(_plan, calls)) if are_mixed else []
    keys = list(map(_key, calls)) if any(map(_key, calls)) else []
    return Calls(header, list(map(_number, calls)), [0] * len(calls), args, plans, keys, left)


def _size(args: Args) -> int:
    value = args.value
    if not (value.buffers or args.inline):
        return len(value.data)
    size = value.nbytes
    for inline in args.inline:  # they are few: a loop begins sooner than `sum`
        size += inline.value.nbytes
    return size
