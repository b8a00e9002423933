"""Classes that travel by value, pickled and unpickled once rather than with each of their objects.

Law: a value still has all of its classes in it, as they are when it is encoded, so nobody needs to know what
the reader has seen. Pickles refer to `defined` and `family`, so they stay where they are.

A notebook's dataclass takes half a millisecond to pickle and as long to unpickle, its objects a microsecond.
So its *definition* is a pickle of its own within theirs, which both ends remember for as long as the class
stays as it is (`makeup`). The classes that it reaches are definitions within that one; but where they may
share something, such as `mutables`, they are one *family* in one pickle.
"""

from __future__ import annotations

import math
import pickle
import weakref
from collections.abc import Callable
from operator import attrgetter, getitem, gt
from typing import Any, NamedTuple

from . import editions
from .makeup import Makeup
from .mutables import Unsteady

KEPT_MAX, KEPT_BYTES_MAX = 256, 1 << 24
"""So many definitions are known at a time, and so long together."""
EDITIONS_MAX = 8
"""And so many of one class that has come, which is now in one of its `editions` and now in another."""
BYTES_MAX = 1 << 22
"""How long one may be."""
TEXT_BYTES_MAX = 1 << 18
"""And a text in it: that is sooner read than recognised."""
FURTHER_BYTES_MAX = 32_768
"""The definitions in one value together, but for the longest: each has its own bases and constants."""
BESIDE_BYTES_MIN = 1 << 14
"""A longer one is a buffer beside the value's pickle: what many calls get so lies in shared memory once."""
TRIES_MAX, AGAIN_AFTER = 4, 64
"""A class that was looked through so often in vain is left alone, but for once in so many times;
a `pause` is as long."""
USES_PER_TRY = 4
"""To look through mutables takes longer than to pickle them: so many uses make up for it."""
SHORT_TRIES, SHORT_ITEMS_MAX = 2, 2_000
"""A sender's first tries end at so many items: the class may never be sent again."""

Classes = tuple[type, ...]


class Definition(NamedTuple):
    """In a pickle it stands for its ``classes``: the one that it is of, and the rest of its family."""

    classes: Classes
    data: bytes
    makeup: Makeup
    is_sure: bool
    """Whether it came so, or was pickled so twice: another thread may have changed the class meanwhile, and
    changed it back."""
    attributes: dict[type, dict[str, Any]]
    """What those of its classes have in it that came from another process."""
    references: list[int] | None = None
    """To its mutables, when they were unpickled: with more, somebody has kept one."""

    def __reduce__(self) -> Any:
        return family, (as_argument(self.data),)

    def reduced(self, cls: type) -> Any:
        """How a pickle has one of its classes."""
        if self.classes[1:]:
            return getitem, (self, self.classes.index(cls))
        return defined, (as_argument(self.data),)


def as_argument(data: bytes) -> bytes | pickle.PickleBuffer:
    """A pickle as another has it."""
    return data if len(data) < BESIDE_BYTES_MIN else pickle.PickleBuffer(data)


Checked = dict[type, Definition]
"""Definitions that held for one row of a map, and are taken for the next rows without another look."""

_name = attrgetter("__name__", "__module__")
_ANYBODY, _NOBODY = 0, 1
"""In place of the identity of an edition: for all of them; for none, as it was made to be sent."""
_sent: dict[int, dict[int, list[Definition]]] = {}
"""By the identities of a class and of an edition; the newest first."""
_read: dict[tuple[bytes, int], Definition] = {}
"""By their pickle, and who may be given them for it. Mutables are for the edition alone that has unpickled
them from it: others are not to see what that does to them."""
_in_vain: weakref.WeakKeyDictionary[type, float] = weakref.WeakKeyDictionary()
_paused: weakref.WeakKeyDictionary[type, int] = weakref.WeakKeyDictionary()
_hashing: weakref.WeakSet[type] = weakref.WeakSet()
"""Classes that have got a ``__hash__`` from a definition."""


def definition(
    cls: type, dumps: Callable[[object, Classes], bytes], checked: Definition | None = None
) -> Definition | None:
    """That of a class; None if it has to be pickled together with what refers to it.

    ``dumps`` pickles a value with these classes in it, by value, or raises `Unsteady`.
    ``checked``: one that is known to hold.
    """
    if left := _paused.get(cls):
        _paused[cls] = left - 1
        return None
    known = checked or _last_sent(cls)
    if known is not None and known.is_sure:
        _credit(known)
        return known
    makeup = _makeup(cls, SHORT_TRIES) if known is None else known.makeup
    if makeup is None:
        return None
    classes = tuple(makeup.classes) if makeup.is_family else (cls,)
    try:
        data = dumps((cls, sorted(makeup.names), *classes[1:]), classes)
    except Unsteady:
        return None
    is_sure = known is not None and known.data == data and known is _last_sent(cls)
    new = Definition(classes, data, makeup, is_sure, _attributes(makeup))
    _keep(new, _NOBODY, sends=True)
    return new


def are_too_long(together: list[Definition]) -> bool:
    """Whether these are too long to go into one value."""
    if len(together) == 1:
        return False
    lengths = [len(each.data) for each in together]
    return sum(lengths) - max(lengths) > FURTHER_BYTES_MAX


def defined(data: bytes | memoryview) -> type:
    """The class of a definition, as that says it: what was done to it here since is undone."""
    return family(data)[0]


def family(data: bytes | memoryview) -> Classes:
    """The same with the rest of its family."""
    data, reader = bytes(data), id(editions.running)
    known = _read.get((data, _ANYBODY)) or _read.get((data, reader))
    if known is not None and _is_restored(known):
        _credit(known)
        return known.classes
    if (stale := _read.pop((data, reader), None)) is not None:
        _stop_sending(stale)
    cls, names, *others = _unpickled(data)
    classes, makeup = (cls, *others), _makeup(cls)
    if makeup is not None:
        as_it_came = editions.has_come(cls) and makeup.names.issubset(names)
        attributes = _attributes(makeup, set(names))
        new = Definition(classes, data, makeup, True, attributes, makeup.mutables.references())
        _keep(new, reader, as_it_came)
    return classes


def pause(cls: type) -> None:
    """Its definition was of no use for a value, which is pickled again: the next ones are spared that."""
    _paused[cls] = AGAIN_AFTER


def try_again(cls: type) -> None:
    """One that is left alone is looked through at the next time: many of its objects are about to be sent."""
    _paused.pop(cls, None)
    if _in_vain.get(cls, 0) >= TRIES_MAX:
        _in_vain[cls] = AGAIN_AFTER - 1


def forget() -> None:
    """Know no definition any more."""
    _sent.clear()
    _read.clear()


def _unpickled(data: bytes) -> Any:
    """Twice if a class learns by it how to hash: that may take more of it than `hashing` has sent ahead."""
    cls, _, *others = read = pickle.loads(data)
    new = [each for each in (cls, *others) if vars(each).get("__hash__") and each not in _hashing]
    _hashing.update(new)
    return pickle.loads(data) if any(map(editions.has_come, new)) else read


def _last_sent(cls: type) -> Definition | None:
    """A definition that still holds; those whose mutables have changed are dropped."""
    for known in _sent.get(id(cls), {}).get(id(editions.running), ()):
        if known.makeup.holds():
            if known.makeup.mutables.are_unchanged():
                return known
            _stop_sending(known)
    return None


def _stop_sending(known: Definition) -> None:
    by_edition = _sent.get(id(known.classes[0]), {})
    for edition, sent in list(by_edition.items()):
        by_edition[edition] = [each for each in sent if each is not known]


def _is_restored(known: Definition) -> bool:
    """Make its classes as it says, if that takes no unpickling. Where they were defined, they stay."""
    if not known.attributes:
        return True
    if not (all(map(editions.arrives, known.attributes)) and known.makeup.mutables.are_unchanged()):
        return False
    if not known.makeup.holds():
        for each, attributes in known.attributes.items():
            editions.lay_over(each, attributes)
        if not known.makeup.holds():
            return False
    return not (known.references and any(map(gt, known.makeup.mutables.references(), known.references)))


def _credit(used: Definition) -> None:
    """It was of use, which makes up for tries."""
    cls = used.classes[0]
    if (tries := _in_vain.pop(cls, 0)) and used.makeup.mutables.all:
        _in_vain[cls] = min(tries, TRIES_MAX + 1) - 1 / USES_PER_TRY


def _makeup(cls: type, short_tries: int = 0) -> Makeup | None:
    tries = _in_vain[cls] = math.ceil(_in_vain.get(cls, 0)) + 1  # until it is of use
    if tries > TRIES_MAX and tries % AGAIN_AFTER:
        return None
    try:
        return Makeup(cls, SHORT_ITEMS_MAX) if tries <= short_tries else Makeup(cls)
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


def _keep(new: Definition, reader: int, sends: bool) -> None:
    """What it replaces is let go, but for a few editions: the globals of a class's methods may be large."""
    cls, room = new.classes[0], EDITIONS_MAX - 1 if new.attributes else 0
    reader = reader if new.attributes and new.makeup.mutables.all else _ANYBODY
    namesakes = [(key, old) for key, old in _read.copy().items() if _name(old.classes[0]) == _name(cls)]
    for age, (key, old) in enumerate(reversed(namesakes)):
        if old.classes[0] is not cls:
            _sent.pop(id(old.classes[0]), None)
            _read.pop(key, None)
        elif (key[1] == reader and _is_a_burden(old)) or (age >= room and not _is_current(old, age)):
            _read.pop(key, None)
            if old.makeup.mutables.all:
                _stop_sending(old)
    if len(_read) >= KEPT_MAX or sum(len(data) for data, _ in _read.copy()) > KEPT_BYTES_MAX:
        forget()
    _read[new.data, reader] = new
    if sends:
        sent = _sent.setdefault(id(cls), {}).setdefault(id(editions.running), [])
        sent[:] = [new, *[old for old in sent if old.makeup is not new.makeup][:room]]


def _is_a_burden(old: Definition) -> bool:
    """Whether it keeps long tables alive beside those of a newer one."""
    mutables = old.makeup.mutables
    is_long = len(old.data) >= BESIDE_BYTES_MIN and bool(mutables.all)
    return is_long and (bool(old.attributes) or not mutables.are_unchanged())


def _is_current(known: Definition, age: int) -> bool:
    """To look into the mutables of each would take long: of those that have some, the latest count."""
    return known.makeup.holds() and (age < EDITIONS_MAX or not known.makeup.mutables.all)
