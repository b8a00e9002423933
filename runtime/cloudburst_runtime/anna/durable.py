"""What is written to disk: under which *place*, and in which form.

Law: pure functions between records and bytes. Each record is checked by itself: its bytes begin with a
checksum over its place and all that follows, so that one which is damaged, or has come to lie elsewhere, is
known, and costs nothing but itself.

Places, in bytes, by their first letter::

    k KEY SEQ     a version of a key: `Stored`, with the replica's number of the change (8 bytes)
    p KEY N SEQ   the piece N (4 bytes) of a large value, of those that began with that change (`logs`)
    f NAME        the latest version of a function
    d NAME        a DAG
    r KEY         the replication factor of a key that has one of its own
    s IDENTITY    what a store on another host may have on its disk alone
    m             which store this is

A key's versions lie side by side, the current one last but for those that other stores had (`past`). It is
written under a place of its own, so that an older one is still there should it be damaged. A version has two
parts, each with a checksum: its *head*, which is read at each start, and its value, which may be large and is
read when it is asked for.
"""

from __future__ import annotations

import struct
import sys
import zlib
from typing import Any, TypeAlias

import msgspec

from cloudburst_runtime.anna.past import BESIDE
from cloudburst_runtime.anna.stored import Cold, Stored, compact, type_of
from cloudburst_runtime.ids import Micros, PeerName
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.layers import encodable
from cloudburst_runtime.lattices.wrap import viewed
from cloudburst_runtime.messages import DagSpec, Estate, FunctionSpec, Met, Papers
from cloudburst_runtime.vectors import Vector

FORMAT = 2
"""The version of all this; a store of a later one is refused. The first had no pieces."""

HERE = b"m"

_sums = struct.Struct("<III")
"""The checksum of the place and what follows, the length of the head, and the checksum of the value."""
_total, _tail = struct.Struct("<I"), struct.Struct("<II")
_seq, _piece = struct.Struct(">Q"), struct.Struct(">IQ")
_ENDS = {b"k": -_seq.size, b"p": -_piece.size}
_encoder = msgspec.msgpack.Encoder(enc_hook=encodable)


class Damaged(Exception):
    """These bytes are not what was written."""


class Here(msgspec.Struct, array_like=True):
    """Which store this is.

    Attributes
    ----------
    format
        Of the records.
    name
        Under which its changes count.
    forgotten
        As in `Deletions`.
    life
        How often a runtime has begun with it.
    papers
        Of a runtime that has other stores, or of a store on another host: its identity.
    """

    format: int
    name: PeerName
    forgotten: Micros = 0
    life: int = 1
    papers: Papers | None = None


class Factor(msgspec.Struct, array_like=True):
    """How many stores keep a key."""

    key: str
    copies: int


class Known(msgspec.Struct, array_like=True):
    """A store on another host, by its identity."""

    identity: str
    estate: Estate


class _Head(msgspec.Struct, array_like=True):
    """A version without its value; ``kind`` is its lattice's name, empty for a deletion."""

    kind: str
    nbytes: int
    generation: Micros
    others: Vector | None
    stamp: Micros
    writer: PeerName
    deps: Vector | None = None
    met: tuple[Met, ...] = ()
    log: tuple[int, int] | None = None


Kept: TypeAlias = Stored | FunctionSpec | DagSpec | Factor | Known | Here | AnyLattice
"""What may be kept."""

_head = msgspec.msgpack.Decoder(_Head)
_lattice: msgspec.msgpack.Decoder[Any] = msgspec.msgpack.Decoder(AnyLattice)
_plain: dict[bytes, msgspec.msgpack.Decoder[Any]] = {
    b"p": _lattice,
    b"f": msgspec.msgpack.Decoder(FunctionSpec),
    b"d": msgspec.msgpack.Decoder(DagSpec),
    b"r": msgspec.msgpack.Decoder(Factor),
    b"s": msgspec.msgpack.Decoder(Known),
    HERE: msgspec.msgpack.Decoder(Here),
}


def version_place(key: str, seq: int) -> bytes:
    """Where the version of a key lies that the change ``seq`` made.

    Examples
    --------
    >>> key_of(version_place("k", 7))
    'k'
    """
    return b"k" + key.encode() + _seq.pack(seq)


def piece_place(key: str, first: int, index: int) -> bytes:
    """Where a piece lies of the log of a key that began with the change ``first``."""
    return b"p" + key.encode() + _piece.pack(index, first)


def is_piece(place: bytes) -> bool:
    """Whether a piece of a log lies at this place."""
    return place[:1] == b"p"


def piece_of(place: bytes) -> tuple[int, int]:
    """The change with which the log began that has a piece at this place, and the piece's index.

    Raises
    ------
    Damaged
        If the place is too short for that.

    Examples
    --------
    >>> piece_of(piece_place("k", 7, 2))
    (7, 2)
    """
    try:
        index, first = _piece.unpack(place[1:][-_piece.size :])
    except struct.error as error:
        raise Damaged(str(error)) from None
    return first, index


def is_version(place: bytes) -> bool:
    """Whether a version of a key lies at this place."""
    return place[:1] == b"k"


def seq_of(place: bytes) -> int:
    """The number under which a version lies at this place."""
    return int.from_bytes(place[-8:], "big")


def change_of(place: bytes) -> int:
    """The number of the change with which the version at this place came.

    Examples
    --------
    >>> change_of(version_place("k", 7)), change_of(version_place("k", BESIDE + 7))
    (7, 7)
    """
    return seq_of(place) % BESIDE


def function_place(name: str) -> bytes:
    """Where a function lies."""
    return b"f" + name.encode()


def dag_place(name: str) -> bytes:
    """Where a DAG lies."""
    return b"d" + name.encode()


def factor_place(key: str) -> bytes:
    """Where the replication factor of a key lies."""
    return b"r" + key.encode()


def known_place(identity: str) -> bytes:
    """Where what is known of a store on another host lies."""
    return b"s" + identity.encode()


def known_identity(place: bytes) -> str | None:
    """Of which store on another host something lies here; None if it is of something else."""
    return place[1:].decode() if place[:1] == b"s" else None


def key_of(place: bytes) -> str:
    """The key, function or DAG that a place is for, as a text for people too."""
    return place[1 : _ENDS.get(place[:1])].decode(errors="replace")


def pack(place: bytes, record: Kept) -> bytearray:
    """The bytes of a record.

    Examples
    --------
    >>> from cloudburst_runtime.lattices import Max
    >>> place = version_place("k", 7)
    >>> unpack(place, pack(place, Stored(Max(3), 0, 7))).lattice
    Max(value=3)
    """
    if not isinstance(record, Stored):
        return _checked(place, b"", record)
    kind, body, log = "", None, None
    if type(record.lattice) is Cold:
        kind, log = record.lattice.name, record.lattice.log
        assert log is not None, "a value that is on disk is written again"
    elif record.lattice is not None:
        kind = type_of(record.lattice)
        body = viewed(record.lattice)
    head = _Head(
        kind,
        record.nbytes,
        record.generation,
        record.others,
        record.stamp,
        record.writer,
        record.deps,
        tuple(record.met),
        log,
    )
    return _checked(place, _encoder.encode(head), body)


def unpack(place: bytes, data: memoryview | bytes, warm_bytes_max: int | None = None) -> Kept:
    """The record of some bytes.

    Parameters
    ----------
    warm_bytes_max
        A value that takes more bytes is left where it is, unchecked, and `Cold` stands for it; None: none is.
        One that lies in pieces always is.

    Raises
    ------
    Damaged
        If they are not what was written under this place.
    """
    try:
        head, body, total = _parts(place, memoryview(data))
        if not is_version(place):
            _check(body, total)
            return _plain[place[:1]].decode(bytes(body))  # type: ignore[no-any-return]
        fields = _head.decode(head)
        (seq,) = _seq.unpack(place[-8:])
        writer = sys.intern(fields.writer)
        lattice: AnyLattice | Cold | None = None
        if fields.log or (warm_bytes_max is not None and len(body) > warm_bytes_max):
            lattice = Cold(fields.kind, fields.log)
        elif fields.kind:
            _check(body, total)
            lasting = body if type(data) is bytes else bytes(body)  # the value's buffers are views of it
            lattice = compact(_lattice.decode(lasting))
    except (struct.error, msgspec.MsgspecError, KeyError, UnicodeDecodeError) as error:
        raise Damaged(str(error)) from None
    generation, others, stamp = fields.generation, fields.others, fields.stamp
    return Stored(lattice, generation, seq, others, stamp, writer, fields.nbytes, fields.deps, fields.met)


def is_whole(place: bytes, data: memoryview | bytes) -> bool:
    """Whether these bytes were written under this place.

    Examples
    --------
    >>> is_whole(HERE, pack(HERE, Here(FORMAT, "node"))), is_whole(HERE, b"anything")
    (True, False)
    """
    try:
        unpack(place, data, 0)
    except Damaged:
        return False
    return True


def check_head(place: bytes, data: memoryview | bytes) -> None:
    """Raise `Damaged` unless all before a record's value is what was written under this place."""
    try:
        _parts(place, memoryview(data))
    except struct.error as error:
        raise Damaged(str(error)) from None


def _checked(place: bytes, head: bytes, body: Kept | None) -> bytearray:
    """The body is encoded where it stays: nobody is served while it is copied."""
    start = _sums.size + len(head)
    data = bytearray(start)
    if body is not None:
        _encoder.encode_into(body, data, start)
    summed = _tail.pack(len(head), zlib.crc32(memoryview(data)[start:])) + head
    data[:start] = _total.pack(zlib.crc32(place + summed)) + summed
    return data


def _parts(place: bytes, data: memoryview) -> tuple[memoryview, memoryview, int]:
    total, size, body_total = _sums.unpack_from(data)
    start = _sums.size
    if size > len(data) - start:
        raise Damaged("it is cut off")
    if zlib.crc32(place + bytes(data[4 : start + size])) != total:
        raise Damaged("its checksum is wrong")
    return data[start : start + size], data[start + size :], body_total


def _check(body: memoryview, total: int) -> None:
    if zlib.crc32(body) != total:
        raise Damaged("the checksum of its value is wrong")
