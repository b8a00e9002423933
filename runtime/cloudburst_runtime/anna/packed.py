"""The earlier versions of keys, which are kept as bytes where they are small and the keys are many.

Law: versions come back equal, in their order; only a list that is not packed has the very same objects. One
is added to a packed list, and the oldest taken out, without a look at the others.

A small version is seven objects or more, each with more overhead than content, and few are ever read. A large
one is mostly its value, which may lie in shared memory or leave for the disk: its list is never packed.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator, MutableMapping, Sequence
from functools import cache
from typing import Any

import msgspec

from cloudburst_runtime.anna.stored import Cold, Stored
from cloudburst_runtime.ids import Micros, PeerName
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.lattices.layers import encodable
from cloudburst_runtime.lattices.wrap import is_shared
from cloudburst_runtime.values import Value

_head = struct.Struct("<Iq")
"""How many versions follow, and the stamp of the last. Each is its `_length` and then its encoding."""
_length = struct.Struct("<I")
_STAMPS = 2**63
"""From here on no clock has made it, and it does not fit the head."""
_encode = msgspec.msgpack.Encoder(enc_hook=encodable).encode


class Packed(MutableMapping[str, Sequence[Stored]]):
    """By key, versions; they are to be read, and changed by way of `unpacked`.

    Parameters
    ----------
    keys_min
        With no more keys than these nothing is packed, which saves a put the time.
    large_bytes
        A value of this size keeps its list from being packed.

    Examples
    --------
    >>> from cloudburst_runtime.lattices import Max
    >>> past = Packed(keys_min=0, large_bytes=256)
    >>> one, two = (Stored(Max(stamp), 0, stamp, stamp=stamp, nbytes=8) for stamp in (1, 2))
    >>> past["k"] = [one]
    >>> past.pack("k")
    >>> [gone.lattice for gone in past.add("k", two, most=1)], [kept.lattice for kept in past["k"]]
    ([Max(value=1)], [Max(value=2)])
    """

    def __init__(self, keys_min: int, large_bytes: int) -> None:
        self._all: dict[str, list[Stored] | bytes] = {}
        self._keys_min = keys_min
        self._large_bytes = large_bytes

    def __getitem__(self, key: str) -> Sequence[Stored]:
        return _versions(self._all[key])

    def __setitem__(self, key: str, versions: Sequence[Stored]) -> None:
        self._all[key] = list(versions)

    def __delitem__(self, key: str) -> None:
        del self._all[key]

    def __contains__(self, key: object) -> bool:
        return key in self._all

    def __iter__(self) -> Iterator[str]:
        return iter(self._all)

    def __len__(self) -> int:
        return len(self._all)

    def get(self, key: str, default: Any = None) -> Any:
        """As of a dict. What is inherited raises and catches for each key that is missing."""
        return _versions(self._all[key]) if key in self._all else default

    def is_packed(self, key: str) -> bool:
        """Whether a key's versions are bytes: then they are all small, and none is cold."""
        return type(self._all.get(key)) is bytes

    def oldest(self, key: str) -> Stored:
        """The first version of a key that has some."""
        kept = self._all[key]
        return _version_at(kept, _head.size)[0] if isinstance(kept, bytes) else kept[0]

    def length_of(self, key: str) -> int:
        """How many versions a key has."""
        kept = self._all.get(key, ())
        return _head.unpack_from(kept)[0] if type(kept) is bytes else len(kept)

    def reaches(self, key: str, stamp: Micros) -> bool:
        """Whether the last version of a key has this stamp, or a later one."""
        kept = self._all.get(key)
        if not kept:
            return False
        return bool((_head.unpack_from(kept)[1] if isinstance(kept, bytes) else kept[-1].stamp) >= stamp)

    def unpacked(self, key: str) -> list[Stored]:
        """The list of a key, which has one from now on; it may be changed until `pack`."""
        kept = self._all.get(key)
        if type(kept) is not list:
            kept = self._all[key] = _versions(kept or [])
        return kept

    def pack(self, key: str) -> None:
        """Keep the list of a key as bytes, if that is worth it."""
        kept = self._all.get(key) if len(self._all) > self._keys_min else None
        if type(kept) is list and kept and all(map(self._is_small, kept)):
            self._all[key] = b"".join([_head.pack(len(kept), kept[-1].stamp), *map(_row, kept)])

    def add(self, key: str, version: Stored, most: int) -> list[Stored] | None:
        """Append to a packed list, and return the version that this makes one too many, if there is one.

        None: nothing was done, for the list is not packed, or the version is large or not the latest.
        """
        kept = self._all.get(key)
        if type(kept) is not bytes or not self._is_small(version):
            return None
        count, stamp = _head.unpack_from(kept)
        if version.stamp <= stamp:
            return None
        dropped, start = [], _head.size
        if count >= most:
            oldest, start = _version_at(kept, start)
            dropped.append(oldest)
        self._all[key] = _head.pack(count + 1 - len(dropped), version.stamp) + kept[start:] + _row(version)
        return dropped

    def _is_small(self, version: Stored) -> bool:
        """The keeper knows a cold version by its identity, and shared memory is held by an object."""
        lattice = version.lattice
        if version.nbytes >= self._large_bytes or type(lattice) is Cold or is_shared(lattice):
            return False
        return 0 <= version.stamp < _STAMPS


class _Plain(msgspec.Struct, gc=False, array_like=True, tag=1):
    """What most versions are, a plain put that met none in the only store, in two thirds of the bytes."""

    seq: int
    stamp: Micros
    writer: PeerName
    data: bytes
    generation: Micros
    since: int


@cache
def _decoder() -> msgspec.msgpack.Decoder[Stored | _Plain]:
    """Made when it is needed: most stores never pack anything, and a start would wait for it."""
    return msgspec.msgpack.Decoder(Stored | _Plain)


def _row(version: Stored) -> bytes:
    kept: Stored | _Plain = version
    put, stamp, writer = version.lattice, version.stamp, version.writer
    if type(put) is LWW and version.others is None and version.deps is None and not version.met:
        data = put.value.data
        if (put.stamp, put.writer, len(data)) == (stamp, writer, version.nbytes) and not put.value.buffers:
            kept = _Plain(version.seq, stamp, writer, data, version.generation, version.since)
    encoded = _encode(kept)
    return _length.pack(len(encoded)) + encoded


def _version_at(rows: bytes, start: int) -> tuple[Stored, int]:
    """The version whose row begins here, and where it ends."""
    first = start + _length.size
    end = first + _length.unpack_from(rows, start)[0]
    kept = _decoder().decode(rows[first:end])
    if not isinstance(kept, _Plain):
        return kept, end
    stamp, writer, data = kept.stamp, kept.writer, kept.data
    put = LWW(stamp, writer, Value(data))
    return Stored(put, kept.generation, kept.seq, None, stamp, writer, len(data), None, (), kept.since), end


def _versions(kept: list[Stored] | bytes) -> list[Stored]:
    if not isinstance(kept, bytes):
        return kept
    versions, start = [], _head.size
    while start < len(kept):
        version, start = _version_at(kept, start)
        versions.append(version)
    return versions
