"""Classes that travel by value, pickled and unpickled once rather than with each of their objects.

Law: a value still has all of its classes in it, as they are when it is encoded, so nobody needs to know what
the reader has seen. Pickles refer to `defined`, so it stays where it is.

A notebook's dataclass takes half a millisecond to pickle and as long to unpickle, its objects a microsecond.
So its *definition* is a pickle of its own within theirs, which both ends remember for as long as the class
stays as it is (`makeup`).
"""

from __future__ import annotations

import pickle
import weakref
from collections.abc import Callable
from typing import NamedTuple

from . import inplace
from .makeup import Makeup, Unsteady

KEPT_MAX = 256
"""So many definitions are known at a time."""
BYTES_MAX = 65_536
"""A longer one is not kept."""
TRIES_MAX, AGAIN_AFTER = 4, 64
"""A class that was looked through so often in vain is left alone, but for once in so many times."""


class _Definition(NamedTuple):
    cls: type
    data: bytes
    makeup: Makeup


_sent: dict[int, _Definition] = {}
_read: dict[bytes, _Definition] = {}
_in_vain: weakref.WeakKeyDictionary[type, int] = weakref.WeakKeyDictionary()


def definition(cls: type, dumps: Callable[[object], bytes]) -> bytes | None:
    """What `defined` makes the class of; None if it has to be pickled together with what refers to it.

    ``dumps`` pickles a value with this class in it, by value.
    """
    known = _sent.get(id(cls))
    if known is not None and _holds(known):
        return known.data
    makeup = _makeup(cls)
    if makeup is None:
        return None
    data = dumps((cls, sorted(makeup.names)))
    if len(data) > BYTES_MAX:
        return None
    _sent[id(cls)] = _keep(cls, data, makeup)
    return data


def defined(data: bytes) -> type:
    """The class of a definition, as that says it: what was done to it here since is undone."""
    known = _read.get(data)
    if known is not None and _holds(known):
        return known.cls
    read: tuple[type, list[str]] = pickle.loads(data)
    cls, names = read
    makeup = _makeup(cls)
    if makeup is not None:
        known = _keep(cls, data, makeup)
        if inplace.has_come(cls) and makeup.names.issubset(names):  # it goes on as it came
            _sent[id(cls)] = known
    return cls


def forget() -> None:
    """Know no definition any more."""
    _sent.clear()
    _read.clear()


def _holds(known: _Definition) -> bool:
    holds = known.makeup.holds()
    if holds:
        _in_vain.pop(known.cls, None)
    return holds


def _makeup(cls: type) -> Makeup | None:
    tries = _in_vain[cls] = _in_vain.get(cls, 0) + 1  # until it is of use
    if tries > TRIES_MAX and tries % AGAIN_AFTER:
        return None
    try:
        return Makeup(cls)
    except (Unsteady, RecursionError):
        return None


def _keep(cls: type, data: bytes, makeup: Makeup) -> _Definition:
    if len(_read) >= KEPT_MAX:
        forget()
    known = _read[data] = _Definition(cls, data, makeup)
    return known
