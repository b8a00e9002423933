"""Messages that cannot be encoded, and answers that there is no memory to decode.

Law: a core repeats a request until it is answered, so one that cannot leave is refused here in its peer's
name. What users give is checked where they give it: this is for when such a check is wanting.
"""

from __future__ import annotations

import mmap
from typing import Any

import msgspec

from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.errors import OutOfMemory, SerializationError, fails
from cloudburst_runtime.messages import (
    Call,
    Calls,
    Delete,
    Failed,
    Failure,
    Get,
    GetReply,
    Place,
    Put,
    Result,
)
from cloudburst_runtime.wire import pack


def refusals(send: Send, error: Exception) -> list[Received]:
    """What its core is to be told of a request whose sending has raised; nothing if it is no request, or the
    error was not the encoder's.

    Examples
    --------
    >>> [told] = refusals(Send("node", Get(7, [1j])), TypeError("no complex numbers"))
    >>> told.peer, told.message.req, told.message.failure.message
    ('node', 7, 'this cannot be sent to the runtime: no complex numbers')
    >>> refusals(Send("node", Get(7, ["key"])), TypeError("of a signal handler"))
    []
    """
    message = send.message
    if not fails(pack, message):
        return []
    failure = Failure(SerializationError.__name__, f"this cannot be sent to the runtime: {error}")
    answers: list[Any] = []
    if isinstance(message, Get | Put | Delete | Place):
        answers = [Failed(message.req, failure)]
    elif isinstance(message, Call | Calls):
        numbers = message.numbers if isinstance(message, Calls) else [message.header.number]
        answers = [Result(number, message.header.attempt, None, [], failure) for number in numbers]
    return [Received(send.peer, answer) for answer in answers]


class _Head(msgspec.Struct, array_like=True, tag=GetReply.__struct_config__.tag):
    """What follows is passed over, which takes no memory."""

    req: int


def too_large(body: bytes | bytearray | mmap.mmap) -> Failed | None:
    """What a core is to be told in place of this message, if it is a store's answer to a read.

    Examples
    --------
    >>> too_large(pack(GetReply(7, [None], 1))).req, too_large(pack(Get(7, ["key"])))
    (7, None)
    """
    try:
        head = msgspec.msgpack.decode(body, type=_Head)
    except msgspec.ValidationError:
        return None
    why = (
        f"there is no memory for what was read, {len(body) / 1e6:,.1f} MB as it travels and more as objects: "
        "raise the limit (memory_limit), or keep it under several keys"
    )
    return Failed(head.req, Failure(OutOfMemory.__name__, why))
