"""Messages as bytes.

Law: whoever imports this exchanges messages. To make the decoder takes as long as to make all their
classes; who only makes messages does without.
"""

from __future__ import annotations

from typing import Any

import msgspec

from cloudburst_runtime.lattices.layers import encodable
from cloudburst_runtime.messages import Message

_encoder = msgspec.msgpack.Encoder(enc_hook=encodable)
_decoder: msgspec.msgpack.Decoder[Any] = msgspec.msgpack.Decoder(Message)

pack = _encoder.encode
"""Bytes of a message."""

UNENCODABLE = (msgspec.MsgspecError, TypeError, ValueError, OverflowError)
"""What `pack` may raise."""

unpack = _decoder.decode
"""The message of some bytes; `msgspec.ValidationError` if they are none."""


def check_readable(message: Any) -> None:
    """Whether the runtime can read a request.

    Long bytes need no look, and are left out: a function may come with very many.

    Raises
    ------
    TypeError
        If it cannot.

    Examples
    --------
    >>> from cloudburst_runtime.messages import Keys
    >>> check_readable(Keys(1, "prefix"))
    >>> check_readable(Keys(1, 5))
    Traceback (most recent call last):
        ...
    TypeError: Keys cannot be asked for with this: Expected `str`, got `int` - at `$[2]`
    """
    try:
        unpack(pack(_without_bytes(message)))
    except UNENCODABLE as error:
        raise TypeError(f"{type(message).__name__} cannot be asked for with this: {error}") from None


def _without_bytes(part: Any) -> Any:
    """A copy of a message, or of what is in one, with empty bytes for all bytes."""
    if type(part) is bytes:
        return b""
    if isinstance(part, msgspec.Struct):
        changed = {
            name: light
            for name in part.__struct_fields__
            if (light := _without_bytes(each := getattr(part, name))) is not each
        }
        return msgspec.structs.replace(part, **changed) if changed else part
    if type(part) is list:
        return [_without_bytes(each) for each in part]
    if type(part) is dict:
        return {key: _without_bytes(each) for key, each in part.items()}
    return part
