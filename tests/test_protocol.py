"""Whoever changes what travels counts the protocol up, by which processes of two versions find that out."""

import inspect
import zlib

import msgspec

from cloudburst_runtime.config import PROTOCOL
from cloudburst_runtime.messages import Message


def reached(described, found):
    """The classes of messages, and those of all that is in them."""
    if isinstance(described, msgspec.inspect.StructType):
        if described.cls in found:
            return found
        found.add(described.cls)
    if isinstance(described, msgspec.Struct):
        described = msgspec.structs.astuple(described)
    for part in described if isinstance(described, tuple) else ():
        reached(part, found)
    return found


def test_the_protocol_is_counted_up_when_a_message_gets_other_fields():
    kinds = reached(msgspec.inspect.type_info(Message), set())
    assert {"Put", "Session", "Atomic", "Value"} <= {kind.__name__ for kind in kinds}
    shapes = sorted(
        f"{kind.__struct_config__.tag} {kind.__name__} {inspect.get_annotations(kind)}" for kind in kinds
    )
    assert (PROTOCOL, zlib.crc32("\n".join(shapes).encode())) == (5, 2655240992)
