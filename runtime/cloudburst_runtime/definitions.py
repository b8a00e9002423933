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
from typing import Any, NamedTuple

from . import editions
from .makeup import Makeup, Unsteady

KEPT_MAX = 256
"""So many definitions are known at a time."""
EDITIONS_MAX = 8
"""And so many of one class that has come, which is now in one of its `editions` and now in another."""
BYTES_MAX = 32_768
"""How long those in one value may be together: each has its own copy of bases and constants."""
TRIES_MAX, AGAIN_AFTER = 4, 64
"""A class that was looked through so often in vain is left alone, but for once in so many times."""


class _Definition(NamedTuple):
    cls: type
    data: bytes
    makeup: Makeup
    is_sure: bool
    """Whether it came so, or was pickled so twice: another thread may have changed the class meanwhile, and
    changed it back."""
    attributes: dict[type, dict[str, Any]]
    """What those of its classes have in it that came from another process."""


_sent: dict[int, dict[int, list[_Definition]]] = {}
"""By the identities of a class and of an edition; the newest first."""
_read: dict[bytes, _Definition] = {}
_in_vain: weakref.WeakKeyDictionary[type, int] = weakref.WeakKeyDictionary()


def definition(cls: type, dumps: Callable[[object], bytes]) -> bytes | None:
    """What `defined` makes the class of; None if it has to be pickled together with what refers to it.

    ``dumps`` pickles a value with this class in it, by value.
    """
    known = next(filter(_holds, _sent.get(id(cls), {}).get(id(editions.running), ())), None)
    if known is not None:
        if known.is_sure:
            return known.data
        makeup: Makeup | None = known.makeup
    else:
        makeup = _makeup(cls)
    if makeup is None:
        return None
    try:
        data = dumps((cls, sorted(makeup.names)))
    except Unsteady:
        return None
    if len(data) > BYTES_MAX:
        return None
    is_sure = known is not None and known.makeup is makeup and known.data == data and makeup.holds()
    _keep(_Definition(cls, data, makeup, is_sure, _attributes(makeup)), sends=True)
    return data


def defined(data: bytes) -> type:
    """The class of a definition, as that says it: what was done to it here since is undone."""
    known = _read.get(data)
    if known is not None and all(map(editions.arrives, known.attributes)):
        if _holds(known):
            return known.cls
        for each, attributes in known.attributes.items():  # that is quicker than to unpickle it
            editions.lay_over(each, attributes)
        if _holds(known):
            return known.cls
    read: tuple[type, list[str]] = pickle.loads(data)
    cls, names = read
    makeup = _makeup(cls)
    if makeup is not None:
        as_it_came = editions.has_come(cls) and makeup.names.issubset(names)
        _keep(_Definition(cls, data, makeup, True, _attributes(makeup, set(names))), sends=as_it_came)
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


def _attributes(makeup: Makeup, names: set[str] | None = None) -> dict[type, dict[str, Any]]:
    """``names``: of those that users have given, the pickle had only these."""
    others = set() if names is None else makeup.names - names
    come = {cls: editions.attributes_of(cls) for cls in makeup.classes if editions.has_come(cls)}
    return {
        cls: {name: value for name, value in attributes.items() if f"{cls.__name__}.{name}" not in others}
        for cls, attributes in come.items()
    }


def _keep(new: _Definition, sends: bool) -> None:
    """What it replaces is let go, but for a few editions: the globals of a class's methods may be large."""
    cls, room = new.cls, EDITIONS_MAX - 1 if new.attributes else 0
    name = cls.__name__, cls.__module__
    namesakes = [old for old in list(_read.values()) if (old.cls.__name__, old.cls.__module__) == name]
    for age, old in enumerate(reversed(namesakes)):
        if old.cls is not cls:
            _sent.pop(id(old.cls), None)
        if old.cls is not cls or not (age < room or old.makeup.holds()):
            _read.pop(old.data, None)
    if len(_read) >= KEPT_MAX:
        forget()
    _read[new.data] = new
    if sends:
        sent = _sent.setdefault(id(cls), {}).setdefault(id(editions.running), [])
        sent[:] = [new, *[old for old in sent if old.makeup is not new.makeup][:room]]
