"""Whoever changes what travels counts the protocol up, by which processes of two versions find that out."""

import zlib

import msgspec
from msgspec.inspect import StructType, Type, UnionType, type_info

from cloudburst_runtime.config import PROTOCOL
from cloudburst_runtime.messages import Message


def shape(kind, structs):
    """A type in words that are the same in each Python; ``structs`` gets those of the classes in it."""
    if isinstance(kind, StructType):
        if kind.cls not in structs:
            structs[kind.cls] = ""  # it may be in itself
            fields = [f"{field.name}: {shape(field.type, structs)}" for field in kind.fields]
            structs[kind.cls] = f"{kind.cls.__name__} {kind.tag} {fields}"
        return kind.cls.__name__
    parts = [each if isinstance(each, tuple) else (each,) for each in msgspec.structs.astuple(kind)]
    inner = [shape(each, structs) for part in parts for each in part if isinstance(each, Type)]
    return f"{type(kind).__name__}({', '.join(sorted(inner) if isinstance(kind, UnionType) else inner)})"


def test_the_protocol_is_counted_up_when_a_message_gets_other_fields():
    structs = {}
    shape(type_info(Message), structs)
    assert {"Put", "Session", "Atomic", "Value"} <= {kind.__name__ for kind in structs}
    assert (PROTOCOL, zlib.crc32("\n".join(sorted(structs.values())).encode())) == (90, 1495114266)
