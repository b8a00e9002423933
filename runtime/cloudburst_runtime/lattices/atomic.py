"""Last writer wins, with the writes that were published together.

Law: of a key the later write wins, as ever; what is added says which transaction made it and which keys it
wrote, so that whoever reads one of them knows what to expect of the others. The metadata of RAMP-Fast (Bailis
et al., "Scalable Atomic Visibility with RAMP Transactions", SIGMOD 2014). Plain writes may meet such ones.
"""

from __future__ import annotations

import re
import zlib
from typing import Any, ClassVar

import msgspec

from cloudburst_runtime.canonical import canonical
from cloudburst_runtime.ids import Micros, PeerName
from cloudburst_runtime.values import Value

from .base import LIFTS, Lattice
from .basic import LWW
from .layers import encodable

RECORDS_PREFIX = "result/atomic/"
"""Where the records of transactions lie, among what `keys` does not show."""
_RECORD = re.compile(RECORDS_PREFIX + r"c[0-9a-f]+\.[0-9]+")
RESULT = canonical(("result",))
"""Where a record has the call's result."""


def is_record(key: str) -> bool:
    """Whether a transaction's record lies there, rather than what a user has named so.

    Examples
    --------
    >>> is_record("result/atomic/c2f.17"), is_record("result/atomic/mass")
    (True, False)
    """
    return _RECORD.fullmatch(key) is not None


LISTED_MAX = 16
"""More keys than this are `packed`."""


def packed(keys: tuple[str, ...]) -> tuple[str, ...] | bytes:
    """The keys of a transaction as each of its writes has them: many in one piece, which few need open.

    Examples
    --------
    >>> keys = tuple(f"user/{number}" for number in range(1000))
    >>> len(packed(keys)) < 3000, Atomic(7, "e1", Value(b""), "c1.1", packed(keys)).names == keys
    (True, True)
    """
    return (
        keys if len(keys) <= LISTED_MAX else zlib.compress(msgspec.msgpack.encode(keys, enc_hook=encodable))
    )


class Atomic(Lattice, tag="atomic", frozen=True, array_like=True, gc=False):
    """A plain write, and the transaction that published it: its name and `packed` keys; none for a put."""

    name: ClassVar[str] = LWW.name  # which is what it is to whoever puts under its key

    stamp: Micros
    writer: PeerName
    value: Value
    transaction: str = ""
    keys: tuple[str, ...] | bytes = ()

    @property
    def names(self) -> tuple[str, ...]:
        """The keys that its transaction has written."""
        keys = self.keys
        return tuple(msgspec.msgpack.decode(zlib.decompress(keys))) if isinstance(keys, bytes) else keys

    @property
    def when(self) -> tuple[Micros, PeerName]:
        """What all writes have in common that were published together, and no others."""
        return self.stamp, self.writer

    def merge(self, other: Atomic) -> Atomic:
        return other if self._order() < other._order() else self

    def __le__(self, other: Atomic) -> bool:
        return self._order() <= other._order()

    def _order(self) -> tuple[Micros, PeerName, bytes, str, bool, Any]:
        return (
            self.stamp,
            self.writer,
            self.value.data,
            self.transaction,
            type(self.keys) is bytes,
            self.keys,
        )

    def reveal(self) -> Value:
        return self.value

    @property
    def nbytes(self) -> int:
        return self.value.nbytes + len(self.transaction) + size_of(self.keys)


def size_of(keys: tuple[str, ...] | bytes) -> int:
    """About how many bytes `packed` keys have."""
    return len(keys) if isinstance(keys, bytes) else sum(map(len, keys))


def lifted(plain: LWW) -> Atomic:
    """A last-writer-wins pair as one that no transaction made."""
    return Atomic(plain.stamp, plain.writer, plain.value)


LIFTS[LWW, Atomic] = lifted
