"""Whoever changes what travels counts the protocol up, by which processes of two versions find that out."""

import zlib

import msgspec

from cloudburst_runtime import messages
from cloudburst_runtime.config import PROTOCOL


def test_the_protocol_is_counted_up_when_a_message_gets_other_fields():
    shapes = sorted(
        f"{kind.__struct_config__.tag} {kind.__name__} {kind.__struct_fields__}"
        for kind in vars(messages).values()
        if isinstance(kind, type) and issubclass(kind, msgspec.Struct)
    )
    assert (PROTOCOL, zlib.crc32("\n".join(shapes).encode())) == (5, 2863319930)
