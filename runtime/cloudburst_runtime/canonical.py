"""Canonical bytes, for what a lattice compares: the elements of a set, the keys of a map.

Law: equal values of the supported types give equal bytes, in every process and under every hash seed, which
no pickle promises.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import Collection, Iterable, Iterator
from itertools import chain, repeat
from operator import add
from typing import Any

import msgspec

from .errors import SerializationError
from .values import type_name

_canonical_encoder = msgspec.msgpack.Encoder()
_canonical_decoder = msgspec.msgpack.Decoder()
BARE = frozenset((type(None), bool, int, float, str, bytes))
"""Types that are decoded as they are; all others have a tag."""
_FEW = 4
"""To look at so many values first takes longer than it saves."""
_UNDECODED = (msgspec.MsgspecError, ValueError, TypeError, RecursionError)


def canonical(value: object) -> bytes:
    """Bytes that are equal exactly if the values are equal and of one type, in every process.

    Parameters
    ----------
    value
        None, a bool, int, float, str or bytes, a NumPy scalar (taken as the Python number it holds), or
        a tuple or frozenset of these.

    Raises
    ------
    SerializationError
        For any other type.

    Notes
    -----
    ``0.0`` and ``-0.0`` are one value, and so are all nans; ``1``, ``1.0`` and ``True`` are three.
    A map that has more than one of them is read as Python would have it, with one key (`compound.by_key`).

    Examples
    --------
    >>> from_canonical(canonical(("digit", 3)))
    ('digit', 3)
    """
    try:
        return _canonical_encoder.encode(_tagged(value))
    except UnicodeEncodeError as error:
        raise SerializationError(
            f"a string that a lattice compares must be valid Unicode: {value!r:.80}"
        ) from error
    except RecursionError as error:
        raise SerializationError("a value that a lattice compares is nested too deeply") from error


def all_canonical(values: Iterable[Any]) -> list[bytes]:
    """`canonical` of each; of texts and whole numbers, or of tuples of these, without a call for each.

    Examples
    --------
    >>> all_canonical([1, 2]) == [canonical(1), canonical(2)]
    True
    """
    many = list(values)
    if len(many) > _FEW:
        with contextlib.suppress(UnicodeEncodeError):  # one by one, it is said which is wrong
            if _need_no_tags(many):
                return list(map(_canonical_encoder.encode, many))
            if set(map(type, many)) == {tuple} and _need_no_tags([*chain.from_iterable(many)]):
                return list(map(_canonical_encoder.encode, map(add, repeat(("t",)), many)))
    return list(map(canonical, many))


def _need_no_tags(many: list[Any]) -> bool:
    """Whether `_tagged` is sure to leave each as it is."""
    kinds = set(map(type, many))
    if float in kinds or not kinds <= BARE:  # there is to be one zero, and one nan
        return False
    if int not in kinds:
        return True
    whole = many if len(kinds) == 1 else [each for each in many if type(each) is int]
    return bool(min(whole) >= -(2**63) and max(whole) < 2**63)


def from_canonical(data: bytes) -> Any:
    """The value of `canonical` bytes.

    Raises
    ------
    SerializationError
        If they are none.
    """
    try:
        return _untagged(_canonical_decoder.decode(data))
    except _UNDECODED as error:
        raise SerializationError(f"not the canonical bytes of a value: {data!r:.80}") from error


def all_from_canonical(many: Collection[bytes]) -> list[Any]:
    """`from_canonical` of each, in a third of the time.

    Examples
    --------
    >>> all_from_canonical([canonical("a"), canonical((1, 2))])
    ['a', (1, 2)]
    """
    try:
        return _all_untagged(map(_canonical_decoder.decode, many))
    except _UNDECODED:
        return [from_canonical(data) for data in many]  # which says what is wrong


def levels(values: list[Any]) -> Iterator[tuple[list[Any], set[type]]]:
    """These, then the parts of the tuples and frozensets among them, and so on; each time with their types.

    Examples
    --------
    >>> [level for level, _ in levels([1, (2, (3,))])]
    [[1, (2, (3,))], [2, (3,)], [3]]
    """
    while values:
        yield values, (kinds := set(map(type, values)))
        if not (kinds := kinds & {tuple, frozenset}):
            return
        values = [part for each in values if type(each) in kinds for part in each]


def _tagged(value: object) -> Any:
    if type(value) is str or value is None or isinstance(value, bool):
        return value
    if isinstance(value, int):
        return int(value) if -(2**63) <= value < 2**63 else ["i", hex(value)]
    if isinstance(value, float):
        return float(value) + 0.0 if value == value else math.nan  # one zero, one nan
    if isinstance(value, str):
        return str.__str__(value)  # a subclass may print itself otherwise
    if isinstance(value, bytes):
        return bytes(value)
    if isinstance(value, tuple):
        return ["t", *map(_tagged, value)]
    if isinstance(value, frozenset):
        return ["s", *sorted(canonical(part) for part in value)]
    return _tagged(_scalar(value))


def _scalar(value: object) -> object:
    """The Python number that a NumPy scalar holds."""
    if hasattr(value, "item") and getattr(value, "shape", None) == ():
        held: object = value.item()
        dates = getattr(getattr(value, "dtype", None), "kind", "") in "mM"  # some hold a bare int
        if type(held) is not type(value) and not dates:  # a longdouble holds itself
            return held
    raise SerializationError(
        f"a lattice compares None, bool, int, float, str, bytes, tuples and frozensets of these; "
        f"{type_name(value)} is none of them (lattice='lww' stores any picklable value as a whole)"
    )


def _untagged(tagged: Any) -> Any:
    if type(tagged) in BARE:
        return tagged
    kind, *parts = tagged
    if kind == "i":
        return int(parts[0], 16)
    if kind == "t":
        for part in parts:  # most tuples are flat, and are spared two calls
            if type(part) not in BARE:
                return tuple(_all_untagged(parts))
        return tuple(parts)
    if kind == "s":
        return frozenset(from_canonical(part) for part in parts)
    raise ValueError(kind)


def _all_untagged(parts: Iterable[Any]) -> list[Any]:
    return [part if type(part) in BARE else _untagged(part) for part in parts]
