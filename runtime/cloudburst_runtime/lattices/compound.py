"""A map whose values are lattices, two types under one key, and what happens where two elements meet.

Law: what stores and caches have learned always merges (`lub`), for a store may not refuse what another one
has acknowledged; only a put may be refused (`join`). So where two stores took puts of two types under one new
key before they heard of each other, both are kept, in a `Mixed`, until somebody decides.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from operator import attrgetter
from typing import Any, ClassVar, TypeAlias, TypeVar, cast

from cloudburst_runtime.canonical import all_from_canonical, from_canonical
from cloudburst_runtime.errors import LatticeMismatch, SerializationError
from cloudburst_runtime.ids import Micros

from .atomic import Atomic
from .base import LIFTS, Lattice
from .basic import COUNTED_MIN, LWW, Bool, Max, Min, OrderedSet, Priority, SetLattice
from .causal import Causal
from .counters import Counter, Grow, VectorClock
from .custom import Custom
from .layers import flat, updated
from .reread import pass_on

K = TypeVar("K", bytes, str)

_nbytes = attrgetter("nbytes")


class MapLattice(Lattice, tag="map", frozen=True, array_like=True, dict=True):
    """Keys are canonical bytes, values any lattices.

    How many bytes and items a large one has, the latest stamp in it, and the type of its values, is found
    once, and goes on from map to map.
    """

    name: ClassVar[str] = "map"

    entries: Mapping[bytes, AnyLattice] = {}

    def merge(self, other: MapLattice) -> MapLattice:
        merged = MapLattice(_key_by_key(self.entries, other.entries))
        if len(merged.entries) > COUNTED_MIN:
            if 2 * len(other.entries) <= len(merged.entries):  # else it is sooner counted anew
                self._tally_on(merged, other.entries)
            if "sole" in self.__dict__ and other.entries:
                merged.__dict__["sole"] = self.sole_type if self.sole_type is other.sole_type else None
                if merged.sole_type not in (None, Custom):  # a user's type may be defined anew
                    pass_on(self, merged)
        return merged

    @property
    def sole_type(self) -> type | None:
        """The type that all its values have; None if they have several, or there are none."""
        if "sole" in self.__dict__:
            return cast("type | None", self.__dict__["sole"])
        types = set(map(type, self.entries.values()))
        sole = types.pop() if len(types) == 1 else None
        if len(self.entries) > COUNTED_MIN:
            self.__dict__["sole"] = sole
        return sole

    def _tally_on(self, merged: MapLattice, changed: Iterable[bytes]) -> None:
        """Tell what has become of this map, and of these entries in it, what it comes to."""
        nbytes, latest, inner = self.tally
        for key in changed:
            before, after = self.entries.get(key), merged.entries[key]
            nbytes += after.nbytes + (len(key) if before is None else -before.nbytes)
            if type(after) in _COLLECTIONS or type(before) in _COLLECTIONS:
                inner += count_items(after) - count_items(before)
            stamp = newest(after)
            if stamp < latest == newest(before):  # what has a higher priority may be older
                return
            latest = max(latest, stamp)
        merged.__dict__["told"] = nbytes, latest, inner

    def __le__(self, other: MapLattice) -> bool:
        return _all_below(self.entries, other.entries)

    def reveal(self) -> dict[Any, Any]:
        return {key: entry.reveal() for key, entry in by_key(self).items()}

    @property
    def tally(self) -> tuple[int, Micros, int]:
        """How many bytes it has, the latest stamp in it, and how many items the sets and maps in it have."""
        told: tuple[int, Micros, int] | None = self.__dict__.get("told")
        if told is None:
            told = self._count(), self._find_latest(), self._count_inner()
            if len(self.entries) > COUNTED_MIN:
                self.__dict__["told"] = told
        return told

    @property
    def nbytes(self) -> int:
        return self.tally[0] if len(self.entries) > COUNTED_MIN else self._count()

    @property
    def item_count(self) -> int:
        """See `count_items`."""
        count = len(self.entries)
        return count + (self.tally[2] if count > COUNTED_MIN else self._count_inner())

    @property
    def latest(self) -> Micros:
        """See `newest`."""
        return self.tally[1] if len(self.entries) > COUNTED_MIN else self._find_latest()

    def _find_latest(self) -> Micros:
        return 0 if self.sole_type in WITHOUT_VALUES else max(map(newest, self.entries.values()), default=0)

    def _count_inner(self) -> int:
        sole = self.sole_type
        return sum(map(count_items, self.entries.values())) if sole is None or sole in _COLLECTIONS else 0

    def _count(self) -> int:
        entries = flat(self.entries)
        return sum(map(len, entries)) + sum(map(_nbytes, entries.values()))


def by_key(lattice: MapLattice) -> dict[Any, AnyLattice]:
    """What a map has under each key of Python's, in the order of the canonical ones.

    Keys that Python takes for one (1, 1.0 and True) lie apart, for each is to come back as it was put. Where
    there are several of them, they are read as one that has what it would have if all had been put under it.

    Examples
    --------
    >>> from cloudburst_runtime.canonical import canonical
    >>> by_key(MapLattice({canonical(1): Counter({"c1": (2, 0)}), canonical(True): Counter({"c1": (3, 1)})}))
    {1: Counter(totals={'c1': (5, 1)})}
    """
    entries = flat(lattice.entries)
    keys = sorted(entries)
    names, parts = all_from_canonical(keys), list(map(entries.__getitem__, keys))
    found = dict(zip(names, parts, strict=True))
    if len(found) < len(entries):
        found = {}
        for name, part in zip(names, parts, strict=True):
            found[name] = _together(name, found[name], part) if name in found else part
    return found


def _together(key: Any, mine: Any, theirs: Any) -> Any:
    """What would be under one key if both had been put there: of a counter each writer has two totals."""
    if family(mine) != family(theirs):
        raise LatticeMismatch(
            f"a map holds {called(mine)!r} and {called(theirs)!r} lattices under {key!r} and what equals it "
            "in Python, where 1, 1.0 and True are one key: delete the map, and put them under different keys"
        )
    if isinstance(mine, Counter | Grow):
        return mine.plus(theirs)
    if isinstance(mine, MapLattice):
        parts = dict(flat(mine.entries))
        for name, part in theirs.entries.items():
            parts[name] = _together(from_canonical(name), parts[name], part) if name in parts else part
        return MapLattice(parts)
    return lub(mine, theirs)


class Mixed(Lattice, tag="mixed", frozen=True, array_like=True):
    """Elements of two types or more that met under one key: one of each family, merged type by type."""

    name: ClassVar[str] = "mixed"

    parts: dict[str, AnyLattice]

    def merge(self, other: Mixed) -> Mixed:
        return Mixed(dict(sorted(_key_by_key(self.parts, other.parts).items())))

    def __le__(self, other: Mixed) -> bool:
        return _all_below(self.parts, other.parts)

    def reveal(self) -> Any:
        raise LatticeMismatch(self.told("this key"))

    def told(self, where: str, read_as: str = "{}") -> str:
        """What is the matter under a key, and what to do."""
        names = [called(part) for part in self.parts.values()]
        return (
            f"{where} holds {' and '.join(map(repr, names))} lattices, which were put at two stores at the "
            f"same time, and are all kept: get(key, lattice={read_as.format(names[0])!r}) reads one of them; "
            "then delete the key, and put what you make of them"
        )

    @property
    def nbytes(self) -> int:
        return sum(part.nbytes for part in self.parts.values())


AnyLattice: TypeAlias = (
    LWW
    | Atomic
    | Causal
    | Priority
    | SetLattice
    | OrderedSet
    | Max
    | Min
    | Bool
    | Grow
    | Counter
    | VectorClock
    | Custom
    | MapLattice
    | Mixed
)
"""Every lattice that may cross the wire."""

Stamped: TypeAlias = LWW | Atomic | Priority
"""Named, as each read asks for it: a union takes longer to make than to look at."""

WITHOUT_VALUES = frozenset((Counter, Grow, SetLattice, OrderedSet, Max, Min, Bool, VectorClock))
"""Types whose elements have no pickled value in them, and no stamp. Any two of one type merge."""

_COLLECTIONS = frozenset((SetLattice, OrderedSet, MapLattice))

_above = {above for _, above in LIFTS}
FAMILIES = {above.name: least.name for least, above in LIFTS if least not in _above}
"""Types that merge with another one, by the name of the least that they merge with."""


ITEM_BYTES = 200
"""What Python takes for an item of a set or map besides its bytes, roughly."""


def count_items(held: object) -> int:
    """How many a set or a map has, with those of the sets and maps in it; 0 of all else."""
    if type(held) is MapLattice:
        return held.item_count
    return len(held.elements) if type(held) is SetLattice or type(held) is OrderedSet else 0


def newest(lattice: AnyLattice | None) -> Micros:
    """The latest stamp in an element, 0 if there is none: what a hybrid clock must not fall behind."""
    if type(lattice) in WITHOUT_VALUES:
        return 0
    if type(lattice) is Causal:
        return lattice.newest
    if type(lattice) is LWW or isinstance(lattice, Stamped):
        return lattice.stamp
    if isinstance(lattice, Custom):
        return lattice.parts.newest
    if isinstance(lattice, MapLattice):
        return 0 if lattice.sole_type in WITHOUT_VALUES else lattice.latest
    if isinstance(lattice, Mixed):
        return max(map(newest, lattice.parts.values()))
    return 0


def _key_by_key(mine: Mapping[K, AnyLattice], theirs: Mapping[K, AnyLattice]) -> Mapping[K, AnyLattice]:
    """Both, with the least upper bound under each key that both have."""
    changes = {
        key: part if (own := mine.get(key)) is None else lub(own, part) for key, part in theirs.items()
    }
    return updated(mine, changes)


def _all_below(mine: Mapping[K, AnyLattice], theirs: Mapping[K, AnyLattice]) -> bool:
    return all(below(part, theirs.get(key)) for key, part in mine.items())


def called(element: Lattice) -> str:
    """What users call the type of an element."""
    return element.kind if type(element) is Custom else element.name


def family(element: Lattice) -> str:
    """Equal for elements that merge with each other.

    Examples
    --------
    >>> family(Max(3)), family(Custom("mine", Causal()))
    ('max', 'custom mine')
    """
    if isinstance(element, Custom):
        return f"custom {element.kind}"
    return FAMILIES.get(element.name, element.name)


def takes_plain(element: Lattice) -> bool:
    """Whether a plain value merges with an element: a causal one keeps it beside its siblings.

    Examples
    --------
    >>> takes_plain(Causal()), takes_plain(Max(3))
    (True, False)
    """
    return family(element) == LWW.name


def lub(mine: Any, theirs: Any) -> Any:
    """The least upper bound of any two elements.

    Examples
    --------
    >>> lub(Max(3), Max(5)), lub(Max(3), Bool(True))
    (Max(value=5), Mixed(parts={'bool': Bool(value=True), 'max': Max(value=3)}))
    """
    if type(mine) is type(theirs) and (type(mine) is not Custom or mine.kind == theirs.kind):
        return mine.merge(theirs)
    lift = LIFTS.get((type(mine), type(theirs)))
    if lift is not None:
        return lift(mine).merge(theirs)
    lift = LIFTS.get((type(theirs), type(mine)))
    if lift is not None:
        return mine.merge(lift(theirs))
    return _mixed(mine).merge(_mixed(theirs))


def _mixed(element: Any) -> Mixed:
    return element if isinstance(element, Mixed) else Mixed({family(element): element})


def join(mine: Any, theirs: Any, key: str) -> Any:
    """Merge what is put under ``key``.

    Raises
    ------
    LatticeMismatch
        If the two are of different lattice types, and neither can become the other's; or if there are two
        under the key already.
    """
    if _may_disagree(mine, theirs):
        _agree(mine, theirs, f"key {key!r}")
    return lub(mine, theirs)


_MIXABLE = (MapLattice, Mixed, Custom)
"""Two elements of one such type may disagree all the same."""


def _may_disagree(mine: Any, theirs: Any) -> bool:
    return type(mine) is not type(theirs) or type(mine) in _MIXABLE


def _agree(mine: Any, theirs: Any, where: str) -> None:
    if isinstance(mine, Mixed):
        raise LatticeMismatch(mine.told(where))
    if isinstance(mine, MapLattice) and isinstance(theirs, MapLattice):
        for key, part in theirs.entries.items():
            own = mine.entries.get(key)
            if own is not None and _may_disagree(own, part):  # to word a place takes longer than to merge
                _agree(own, part, f"{_shown(key)} of the map under {where}")
    elif family(mine) != family(theirs):
        top = where.startswith("key ") and mine.named
        asked = _asked_for(mine)
        adds = "which adds it, " if asked.rstrip("]").rpartition("[")[2] in ("counter", "grow") else ""
        again = f"with lattice={asked!r}, {adds}" if top else ""
        raise LatticeMismatch(
            f"{where} holds a {called(mine)!r} lattice, and a {called(theirs)!r} value was put: "
            f"put it {again}under another key, or delete the key first"
        )


def _asked_for(element: Lattice) -> str:
    """What ``lattice=`` is to be for more of such an element."""
    inner = set(map(_asked_for, element.entries.values())) if isinstance(element, MapLattice) else ()
    return f"map[{min(inner)}]" if len(inner) == 1 else called(element)


def below(mine: Lattice, theirs: Lattice | None) -> bool:
    """Whether ``theirs`` contains all that ``mine`` knows, being of the same type or of one above it."""
    if theirs is None or type(mine) is type(theirs):
        return theirs is not None and mine <= theirs
    if isinstance(theirs, Mixed):
        return below(mine, theirs.parts.get(family(mine)))
    lift = LIFTS.get((type(mine), type(theirs)))
    return lift is not None and lift(mine) <= theirs


def _shown(key: bytes) -> str:
    try:
        return repr(from_canonical(key))
    except SerializationError:  # from a peer that does not keep to the encoding
        return repr(key)
