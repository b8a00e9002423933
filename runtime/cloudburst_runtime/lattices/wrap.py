"""Between Python values and lattices: what ``put(key, value, lattice=…)`` means, and what ``get`` returns.

Law: a name of a lattice is read here and nowhere else. What `delta` builds is a *delta*: for a counter
what to add, not a total (the cache of the writer turns it into that writer's total), and for a causal value a
write without number and context (from the same); every other delta is merged as it is.

Names: those of `MAKERS`, and ``map``, and ``map[…]`` around any of them. A plain ``map`` decides per value:
a set becomes a set, a lattice stays what it is, all else is last-writer-wins.
"""

from __future__ import annotations

import math
import sys
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, TypeAlias, cast

import msgspec

from cloudburst_runtime import values
from cloudburst_runtime.canonical import all_canonical, canonical
from cloudburst_runtime.errors import LatticeMismatch
from cloudburst_runtime.ids import Micros, PeerName
from cloudburst_runtime.lattices import AnyLattice, copies
from cloudburst_runtime.lattices.atomic import RESULT, Atomic
from cloudburst_runtime.lattices.base import Lattice
from cloudburst_runtime.lattices.basic import (
    COUNTED_MIN,
    LWW,
    Bool,
    Max,
    Min,
    Number,
    OrderedSet,
    Priority,
    SetLattice,
)
from cloudburst_runtime.lattices.causal import Causal, Context, draft, is_draft, numbered
from cloudburst_runtime.lattices.compound import FAMILIES, WITHOUT_VALUES, MapLattice, Mixed, by_key, called
from cloudburst_runtime.lattices.counters import Counter, Grow, VectorClock
from cloudburst_runtime.lattices.custom import ORDINARY, Custom, kind_of
from cloudburst_runtime.lattices.reread import Entries, reread
from cloudburst_runtime.levels import CAUSAL
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.streams import pieces_in
from cloudburst_runtime.values import NO_BUFFERS, Value, encode

DEPTH_MAX = 16
INTEGER_MAX = 2**63 - 1

_CAUSAL = frozenset((Causal, Custom))
"""Only these may be drafts (`is_causal_draft`)."""

Pair: TypeAlias = LWW | Atomic
Counting: TypeAlias = Counter | Grow
"""Named, as each read and write asks for them: a union takes longer to make than to look at."""


def delta(
    value: object, lattice: str | None, writer: PeerName, stamp: Micros, level: str = "lww"
) -> AnyLattice:
    """The lattice element that a put of ``value`` merges into its key.

    Parameters
    ----------
    value
        What the user put. An element that is a lattice already passes through.
    lattice
        A name (see `LATTICES`), or None: a set becomes a ``set``, an element of a user's lattice stays that,
        anything else becomes ``lww``, or ``causal`` at a causal level.
    writer, stamp
        Who writes, and when by its hybrid clock, in microseconds.
    level
        The consistency level of the session that writes.

    Raises
    ------
    ValueError
        For an unknown name, and for a number that no lattice can hold (nan, or beyond 64 bits).
    TypeError
        If the value is not what the lattice is made of.
    SerializationError
        If the value cannot travel.

    Examples
    --------
    >>> delta(2, "counter", "c1", 7)
    Counter(totals={'c1': (2, 0)})
    >>> delta({"a"}, None, "c1", 7).reveal()
    {'a'}
    >>> reveal(delta({"seen": 3}, "map[max]", "c1", 7))
    {'seen': 3}
    """
    if lattice is None and level not in CAUSAL and type(value) in ORDINARY:  # as most values
        return _lww(value, "lww", writer, stamp)
    if type(value) not in ORDINARY and isinstance(value, Lattice):
        return cast(AnyLattice, value)
    if lattice is None:
        kind = kind_of(value)
        if kind is not None:
            return Custom(kind, draft(stamp, writer, encode(value)))
        if not isinstance(value, set) and level not in CAUSAL:
            return _lww(value, "lww", writer, stamp)
        lattice = "set" if isinstance(value, set) else "causal"
    if isinstance(lattice, str) and lattice in MAKERS:
        return MAKERS[lattice](value, lattice, writer, stamp)
    return _map(value, lattice, _inner(lattice), writer, stamp)


def reveal(
    lattice: AnyLattice, decode: Callable[[Value], Any] = values.decode, key: str = "", is_part: bool = False
) -> Any:
    """The Python value of an element, as a user sees it.

    Parameters
    ----------
    lattice
        What the store holds.
    decode
        How to decode the value of a last-writer-wins pair; it gets one that is `Value.readable`.
    key
        Where it was found, for the message of an error.
    is_part
        Whether of a map.

    Raises
    ------
    LatticeMismatch
        If there are elements of two types (see `one_of`).

    Examples
    --------
    >>> reveal(delta([1, 2], "lww", "c1", 7))
    [1, 2]
    """
    if type(lattice) is LWW or type(lattice) is Atomic:  # mostly it is: `Pair` takes longer to ask
        value = lattice.value
        return decode(value.readable(is_part) if value.buffers or value.shared is not None else value)
    if type(lattice) in WITHOUT_VALUES:
        return lattice.reveal()
    if isinstance(lattice, Causal):
        latest = lattice.reveal()
        return None if latest is None else decode(latest.readable(is_part))
    if isinstance(lattice, Custom):
        return lattice.whole(lambda value: decode(value.readable(is_part)))
    if isinstance(lattice, Priority):
        return lattice.priority, decode(lattice.value.readable(is_part))
    if isinstance(lattice, MapLattice):
        if len(lattice.entries) > COUNTED_MIN and decode is values.decode:
            read, keep = partial(_revealed_entries, lattice, key), partial(_kept_entries, lattice, key)
            return reread(lattice, lattice.entries, read, keep=keep).copy()
        return _revealed_parts(lattice, by_key(lattice), decode, key)
    assert isinstance(lattice, Mixed), lattice
    raise LatticeMismatch(lattice.told(f"key {key!r}" if key else "this key"))


def _revealed_entries(lattice: MapLattice, key: str, entries: Entries) -> dict[Any, Any]:
    lattice = lattice if entries is lattice.entries else MapLattice(entries)
    return _revealed_parts(lattice, by_key(lattice), values.decode, key)


def _kept_entries(lattice: MapLattice, key: str, entries: Entries) -> dict[Any, Any]:
    lattice = lattice if entries is lattice.entries else MapLattice(entries)
    parts = by_key(lattice)
    return copies.kept(_revealed_parts(lattice, parts, values.decode, key), parts, _revealed_again)


def _revealed_again(part: AnyLattice) -> Any:
    return reveal(part, values.decode, "", True)


def _revealed_parts(
    lattice: MapLattice, parts: dict[Any, AnyLattice], decode: Callable[[Value], Any], key: str
) -> dict[Any, Any]:
    if lattice.sole_type in WITHOUT_VALUES:
        return {name: part.reveal() for name, part in parts.items()}
    return {name: _part(name, part, decode, key) for name, part in parts.items()}


def _part(name: Any, part: AnyLattice, decode: Callable[[Value], Any], key: str) -> Any:
    if type(part) is Mixed:
        where = f"{name!r} of the map under " + (f"key {key!r}" if key else "this key")
        raise LatticeMismatch(part.told(where, "map[{}]"))
    return reveal(part, decode, key, True)


def one_of(lattice: AnyLattice, name: str, key: str) -> AnyLattice:
    """The element of the type that users call ``name``, of those that met under a key, or in a map there.

    Raises
    ------
    LatticeMismatch
        If there is none.
    TypeError
        If that is no name.

    Examples
    --------
    >>> one_of(Mixed({"bool": Bool(True), "max": Max(3)}), "max", "k")
    Max(value=3)
    """
    _check_name(name)
    parts = list(lattice.parts.values()) if isinstance(lattice, Mixed) else [lattice]
    outer, _, inner = name.partition("[")
    for part in parts:
        if FAMILIES.get(called(part), called(part)) == FAMILIES.get(outer, outer):
            return _inside(part, inner[:-1], key) if isinstance(part, MapLattice) and inner else part
    names = " and ".join(repr(called(part)) for part in parts)
    raise LatticeMismatch(f"key {key!r} holds {names}, and was to be read as {name!r:.80}")


def _inside(lattice: MapLattice, name: str, key: str) -> MapLattice:
    """The same map, with one element wherever two types have met."""
    mixed = (Mixed, MapLattice)
    parts = lattice.entries.items()
    return MapLattice({k: one_of(part, name, key) if isinstance(part, mixed) else part for k, part in parts})


def siblings(lattice: AnyLattice, decode: Callable[[Value], Any] = values.decode, key: str = "") -> list[Any]:
    """All values that lie under a key side by side, the latest first; of any lattice but causal there is one.

    Examples
    --------
    >>> siblings(delta([1, 2], "lww", "c1", 7))
    [[1, 2]]
    """
    if isinstance(lattice, Causal):
        return [decode(value.readable()) for value in lattice.values]
    return [reveal(lattice, decode, key)]


def adds_up(lattice: AnyLattice | None) -> bool:
    """Whether this is of a type whose writes show together, as those to a set, not one in place of others."""
    return lattice is not None and type(lattice) not in (LWW, Causal, Atomic)


def counts(lattice: AnyLattice) -> bool:
    """Whether there is a counter in an element."""
    if type(lattice) in (LWW, Causal):  # as below, for classes of msgspec take long to say what is of them
        return False
    if isinstance(lattice, MapLattice):
        return any(map(counts, lattice.entries.values()))
    return isinstance(lattice, Counting)


def is_causal_draft(lattice: AnyLattice) -> bool:
    """Whether an element is a causal write that has no number yet, or such a part of a user's lattice."""
    if type(lattice) is LWW:
        return False
    causal = lattice.parts if isinstance(lattice, Custom) else lattice
    return isinstance(causal, Causal) and is_draft(causal)


def dotted(element: AnyLattice, writer: PeerName, number: int, seen: Context) -> AnyLattice:
    """A causal draft (see `is_causal_draft`) with its dot; it replaces all that is in ``seen``."""
    if isinstance(element, Custom):
        return Custom(element.kind, numbered(element.parts, writer, number, seen))
    assert isinstance(element, Causal), element
    return numbered(element, writer, number, seen)


def seen_of(lattice: AnyLattice | None) -> Context | None:
    """The context of a causal write by whoever has read this, or written it; None of other types."""
    if type(lattice) is Causal:
        return lattice.seen
    if isinstance(lattice, Pair):
        return Context(plain=(lattice.stamp, lattice.writer))
    return lattice.parts.seen if isinstance(lattice, Custom) else None


def bounded(lattice: AnyLattice, siblings_max: int) -> AnyLattice:
    """The same element, of a causal value with so many siblings at most."""
    return lattice.bounded(siblings_max) if isinstance(lattice, Causal) else lattice


def brought(part: AnyLattice, whole: AnyLattice, merged: AnyLattice) -> AnyLattice | None:
    """What made ``merged`` of a value, if ``whole``, its join with ``part``, was `bounded` to that.

    None if only ``merged`` itself says so.
    """
    if merged is whole:
        return part
    assert isinstance(whole, Causal), whole
    assert isinstance(merged, Causal), merged
    return whole.brought(part, merged) if isinstance(part, Causal) else None


def detached(lattice: AnyLattice) -> AnyLattice:
    """The same element without a view of anybody's memory: later changes of an array do not reach it."""
    return _with_values(lattice, lambda value: value.copied() if value.buffers else value)


def placed(lattice: AnyLattice, place: Callable[[Value], Value | None]) -> AnyLattice:
    """The same element with its values where ``place`` has room for them, if they may be in shared memory."""
    if type(lattice) not in (LWW, Causal) or not is_view(lattice):
        return lattice
    return _with_values(lattice, lambda value: place(value) or value)


def is_view(lattice: AnyLattice) -> bool:
    """Whether values of an element have buffers, which may be somebody's arrays."""
    if type(lattice) is LWW:
        return bool(lattice.value.buffers)
    if type(lattice) in WITHOUT_VALUES:
        return False
    if isinstance(lattice, MapLattice):
        return any(map(is_view, lattice.entries.values()))
    return any(value.buffers for value in _values(lattice))


def is_shared(lattice: AnyLattice | None) -> bool:
    """Whether a value of an element lies in shared memory. Of maps, only records have such values."""
    if type(lattice) is LWW:
        return lattice.value.shared is not None
    return type(lattice) not in WITHOUT_VALUES and bool(shared_in(lattice))


def is_lost(lattice: AnyLattice | None) -> bool:
    """Whether a value of an element lies in shared memory that has it no longer, or cannot be reached."""
    if type(lattice) is LWW:
        return lattice.value.shared is not None and lattice.value.shared.held is None
    return any(shared.held is None for shared in shared_in(lattice))


def plain(lattice: AnyLattice) -> AnyLattice:
    """The same element with its values in the message, for whoever cannot reach the shared memory."""
    if not is_shared(lattice):
        return lattice
    return _with_values(lattice, lambda value: value if value.shared is None else value.copied())


def viewed(lattice: AnyLattice) -> AnyLattice:
    """As `plain`, without a copy, for who encodes it at once: its buffers are the shared memory."""
    if not is_shared(lattice):
        return lattice
    return _with_values(
        lattice, lambda value: value if value.shared is None else Value(value.data, value.shared.views())
    )


def private_bytes(lattice: AnyLattice) -> int:
    """How many bytes an element takes in the memory of the process that keeps it."""
    return lattice.nbytes - shared_bytes(lattice)


def pickled_bytes(lattice: AnyLattice) -> int:
    """How many bytes of an element are decoded: not those of its arrays in shared memory, which are views."""
    arrays = (each.shared.lengths[pieces_in(each.data) :] for each in _values(lattice) if each.shared)
    return lattice.nbytes - sum(map(sum, arrays))


def shared_bytes(lattice: AnyLattice) -> int:
    """How many bytes of an element lie in shared memory."""
    if type(lattice) is LWW:
        return 0 if lattice.value.shared is None else lattice.value.shared.nbytes
    found = shared_in(lattice)
    return sum(shared.nbytes for shared in found) if found else 0


def lighten(lattice: AnyLattice | None) -> None:
    """What a plain put has made is to be kept: let it share its writer's name, and one empty list of buffers.

    Each comes out of a message with its own, and the garbage collector would go through all those lists.
    """
    if type(lattice) is LWW or type(lattice) is Atomic:
        msgspec.structs.force_setattr(lattice, "writer", sys.intern(lattice.writer))
        if not lattice.value.buffers:
            lattice.value.buffers = NO_BUFFERS
    elif type(lattice) is Causal:
        lighten(lattice.plain)
        for sibling in lattice.siblings:
            if not sibling.value.buffers:
                sibling.value.buffers = NO_BUFFERS


def shared_in(lattice: AnyLattice | None) -> list[Shared]:
    """Where those values of an element lie that are in shared memory."""
    return [value.shared for value in _values(lattice) if value.shared is not None]


def _values(lattice: AnyLattice | None) -> list[Value]:
    """The values of an element that may lie in shared memory."""
    if type(lattice) is Causal:  # first: classes of msgspec take long to say what is not of them
        return lattice.contents
    if type(lattice) is LWW or isinstance(lattice, Pair):
        return [lattice.value]
    if isinstance(lattice, Mixed):
        return [value for part in lattice.parts.values() for value in _values(part)]
    if isinstance(lattice, MapLattice) and RESULT in lattice.entries:  # others may be long, and have none
        return [value for part in lattice.entries.values() for value in _values(part)]
    return []


def _with_values(lattice: AnyLattice, change: Callable[[Value], Value]) -> AnyLattice:
    """The same element with its values changed by ``change``."""
    if isinstance(lattice, LWW):
        return LWW(lattice.stamp, lattice.writer, change(lattice.value))
    if isinstance(lattice, Atomic):
        return msgspec.structs.replace(lattice, value=change(lattice.value))
    if isinstance(lattice, Priority):
        return Priority(lattice.priority, lattice.stamp, lattice.writer, change(lattice.value))
    if isinstance(lattice, Custom):
        return Custom(lattice.kind, lattice.parts.changed(change))
    if isinstance(lattice, Mixed):
        return Mixed({kind: _with_values(part, change) for kind, part in lattice.parts.items()})
    if isinstance(lattice, MapLattice):
        return MapLattice({key: _with_values(part, change) for key, part in lattice.entries.items()})
    return lattice.changed(change) if isinstance(lattice, Causal) else lattice


def _check_name(name: object) -> None:
    if not isinstance(name, str):
        raise TypeError(f"lattice= takes a name ({', '.join(LATTICES)}), not {type(name).__name__}")


def _inner(name: str) -> str | None:
    """``"max"`` of ``"map[max]"``, None of a name without brackets; unknown names raise."""
    _check_name(name)
    if name in LATTICES:
        return None
    depth = name.count("map[")
    base = name[4 * depth : len(name) - depth]
    if depth < 1 or depth > DEPTH_MAX or base not in LATTICES or name != "map[" * depth + base + "]" * depth:
        raise ValueError(f"lattice={name!r:.80} is none of {', '.join(LATTICES)}, map[counter], …")
    return name[4:-1]


def _map(value: object, name: str, inner: str | None, writer: PeerName, stamp: Micros) -> MapLattice:
    if not isinstance(value, dict):
        raise TypeError(f"lattice={name!r} takes a dict, not {type(value).__name__}")
    made = [delta(part, inner, writer, stamp) for part in value.values()]
    parts = dict(zip(all_canonical(value), made, strict=True))
    if len(parts) < len(made):
        raise ValueError("a map stores some of these keys as one, as it does all NaN: give it one of them")
    if not _CAUSAL.isdisjoint(map(type, made)) and any(map(is_causal_draft, made)):
        raise ValueError("a map holds no causal values and none of your own lattices: put it as a whole")
    return MapLattice({key: parts[key] for key in sorted(parts)})


def _lww(value: object, name: str, writer: PeerName, stamp: Micros) -> LWW:
    return LWW(stamp, writer, encode(value))


def _causal(value: object, name: str, writer: PeerName, stamp: Micros) -> Causal:
    return draft(stamp, writer, encode(value))


def _priority(value: object, name: str, writer: PeerName, stamp: Micros) -> Priority:
    if not isinstance(value, tuple | list) or len(value) != 2:
        raise TypeError(f"lattice='priority' takes a pair (priority, value), not {_shown(value)}")
    return Priority(_number(value[0], name, "a priority that is"), stamp, writer, encode(value[1]))


def _set(value: object, name: str, writer: PeerName, stamp: Micros) -> SetLattice:
    return SetLattice(_elements(value, name))


def _ordered_set(value: object, name: str, writer: PeerName, stamp: Micros) -> OrderedSet:
    return OrderedSet(_elements(value, name))


def _elements(value: object, name: str) -> dict[bytes, None]:
    if isinstance(value, str | bytes | dict) or not isinstance(value, Iterable):
        raise TypeError(f"lattice={name!r} takes a set or list of elements, not {type(value).__name__}")
    return dict.fromkeys(sorted(all_canonical(value)))


def _max(value: object, name: str, writer: PeerName, stamp: Micros) -> Max:
    return Max(_number(value, name))


def _min(value: object, name: str, writer: PeerName, stamp: Micros) -> Min:
    return Min(_number(value, name))


def _bool(value: object, name: str, writer: PeerName, stamp: Micros) -> Bool:
    value = _item(value)
    if not isinstance(value, bool):
        raise TypeError(f"lattice='bool' takes True or False, not {_shown(value)}")
    return Bool(value)


def _grow(value: object, name: str, writer: PeerName, stamp: Micros) -> Grow:
    amount = _amount(value, name)
    if amount < 0:
        raise ValueError(f"lattice='grow' only goes up, and {amount} is negative: use lattice='counter'")
    return Grow({writer: amount})


def _counter(value: object, name: str, writer: PeerName, stamp: Micros) -> Counter:
    amount = _amount(value, name)
    return Counter({writer: (amount, 0) if amount >= 0 else (0, -amount)})


def _clock(value: object, name: str, writer: PeerName, stamp: Micros) -> VectorClock:
    if not isinstance(value, dict):
        raise TypeError(f"lattice='clock' takes a dict of counts by name, not {type(value).__name__}")
    for process, count in value.items():
        count = _item(count)
        if not isinstance(process, str) or isinstance(count, bool) or not isinstance(count, int):
            raise TypeError(
                f"lattice='clock' takes strings and whole numbers, not {process!r}: {count!r:.40}"
            )
        canonical(process)  # which refuses what is no valid Unicode
        if not 0 <= count <= INTEGER_MAX:
            raise ValueError(f"lattice='clock' takes counts from 0 to 2**63 - 1, not {count:#x}")
    return VectorClock({process: int(value[process]) for process in sorted(value)})


MAKERS: dict[str, Callable[[object, str, PeerName, Micros], AnyLattice]] = {
    "lww": _lww,
    "causal": _causal,
    "set": _set,
    "ordered-set": _ordered_set,
    "max": _max,
    "min": _min,
    "bool": _bool,
    "grow": _grow,
    "counter": _counter,
    "priority": _priority,
    "clock": _clock,
}
"""What makes a delta of a value, by the name of the lattice."""

LATTICES = (*MAKERS, "map")
"""What ``lattice=`` may say; ``map[…]`` around any of them nests up to `DEPTH_MAX`."""


def _amount(value: object, name: str) -> Number:
    if type(value) is int and 0 <= value <= INTEGER_MAX:  # as nearly all that is counted
        return value
    amount = _number(value, name, "an amount to add,")
    if math.isinf(amount):
        raise ValueError(f"lattice={name!r} takes a finite amount to add")
    return amount


def _number(value: object, name: str, what: str = "") -> Number:
    value = _item(value)
    if isinstance(value, bool) or not isinstance(value, Number):
        takes = f"{what} an int or float".lstrip()
        raise TypeError(f"lattice={name!r} takes {takes}, not {type(value).__name__}")
    if isinstance(value, float):
        if math.isnan(value):
            raise ValueError(f"lattice={name!r} cannot hold nan: it compares with nothing")
        return float(value) + 0.0  # -0.0 and 0.0 are one number
    if abs(value) > INTEGER_MAX:
        raise ValueError(f"lattice={name!r} holds integers of 64 bits; {value:#x} has more")
    return int(value)


def _item(value: object) -> object:
    """The Python value that a NumPy scalar holds."""
    if not isinstance(value, Number) and hasattr(value, "item") and getattr(value, "shape", None) == ():
        return value.item()
    return value


def _shown(value: object) -> str:
    return f"{type(value).__name__}: {value!r:.40}"
