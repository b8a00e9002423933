"""A version of a key as a replica keeps it, and what a change of a key is.

Law: these are values that are replaced, never changed; `records` decides what becomes of them. A lattice
element may be on disk alone: then a `Cold` stands for it.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import final

import msgspec

from cloudburst_runtime.effects import Persist
from cloudburst_runtime.ids import Micros, PeerName
from cloudburst_runtime.lattices import AnyLattice, Atomic, MapLattice
from cloudburst_runtime.lattices.atomic import RESULT
from cloudburst_runtime.lattices.compound import called
from cloudburst_runtime.lattices.wrap import lighten
from cloudburst_runtime.messages import Met
from cloudburst_runtime.vectors import Vector


@final
class Cold(msgspec.Struct, gc=False, frozen=True, array_like=True, tag="cold"):
    """Stands for a lattice element that is on disk: its type.

    ``log``, as it is read there, of one that lies in pieces (`logs`): the change with which they began, and
    how many there are. It is never encoded; the tag lets `packed` decode a `Stored`, which may have either.
    """

    name: str
    log: tuple[int, int] | None = None


def type_of(lattice: AnyLattice | Cold) -> str:
    """What users call the type of an element, wherever it is.

    Examples
    --------
    >>> type_of(Cold("max"))
    'max'
    """
    return lattice.name if type(lattice) is Cold else called(lattice)


class Stored(msgspec.Struct, gc=False, array_like=True, tag=0):
    """A version of a key; ``lattice`` is None for a deletion.

    ``seq`` is the replica's count at the change that made it, ``others`` the changes of other stores
    that are included. The change is one of this store's own, unless ``others`` has its name, too: then it was
    learned from another store, and that number, or 0, is of its own last change. From `BESIDE` on, ``seq``
    only tells a version that another store had from others of its key. ``stamp`` and ``writer`` say
    when it was written and by whom, ``nbytes`` how many bytes the value has, wherever it is. ``deps`` are
    changes of other stores that its writers had seen: of the store's own whose change it is, they had seen
    none that is later. ``met`` are the latest writes that met in it. ``since``, of a write that was left for
    the store (`entrusted`): whoever knows of it has heard of this change.
    """

    lattice: AnyLattice | Cold | None
    generation: Micros
    seq: int
    others: Vector | None = None
    stamp: Micros = 0
    writer: PeerName = ""
    nbytes: int = 0
    deps: Vector | None = None
    met: Sequence[Met] = ()
    since: int = 0


class Change(msgspec.Struct, gc=False, frozen=True):
    """A key's new version, the one before, and the versions (by key) that are kept no more.

    ``beside``: earlier versions that came from another store. If nothing but these came, ``record`` is
    ``before``.
    """

    key: str
    record: Stored
    before: Stored | None
    dropped: list[tuple[str, Stored]]
    beside: Sequence[Stored] = ()


def changes_in(persists: Iterable[Persist]) -> list[Change]:
    """The changes that are taken back if these cannot be written."""
    return [each for persist in persists for each in persist.undo or () if type(each) is Change]


def compact(lattice: AnyLattice) -> AnyLattice:
    """The same element, in less memory: what many elements have in common they share.

    Examples
    --------
    >>> from cloudburst_runtime.lattices import LWW
    >>> from cloudburst_runtime.values import encode
    >>> one, other = (compact(LWW(7, "".join(["c", "1"]), encode(1))) for _ in range(2))
    >>> one.writer is other.writer
    True
    """
    lighten(lattice)
    if type(lattice) is MapLattice and RESULT in lattice.entries:
        return _compact_record(lattice)
    return lattice


def _compact_record(record: MapLattice) -> MapLattice:
    """The record of an atomic call, of which there are as many as calls in half a minute: each of its writes
    comes with the same names, of all its keys too. A user's map that has such an entry stays as it is."""
    entries: dict[bytes, AnyLattice] = {}
    common: tuple[Micros, PeerName, str, tuple[str, ...] | bytes] = (0, "", "", ())
    for place, part in record.entries.items():
        lighten(part)
        if type(part) is Atomic:
            own = (part.stamp, part.writer, part.transaction, part.keys)
            stamp, writer, transaction, keys = common = common if own == common else own
            entries[place] = Atomic(stamp, writer, part.value, transaction, keys)
        elif place == RESULT:
            entries[place] = part
        else:
            return record
    return MapLattice(entries)
