"""Messages that cannot be encoded.

Law: a core repeats a request until it is answered, so one that cannot leave is refused here in its peer's
name. What users give is checked where they give it: this is for when such a check is wanting.
"""

from __future__ import annotations

from typing import Any

from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.errors import SerializationError, fails
from cloudburst_runtime.messages import Call, Calls, Delete, Failed, Failure, Get, Place, Put, Result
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
