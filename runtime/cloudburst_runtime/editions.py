"""A class that came by value is one object in a process, yet each function has its own *edition* of it.

Law: a function finds its classes as it has left them: as it has brought them, and as its calls and the
objects that these got have changed them. What comes with other functions and their calls does not show.

It has to be one class, for objects go from function to function. But each pickle that has it fills it anew:
with the attributes of its time, and with methods whose globals are those of that pickle. So what a fill
displaces is kept for the functions that had it, and put back, all of it, before one of them runs. Editions
that are `alike` are one, so for most classes there is never anything to do.

A thread that outlasts its call has the edition of whichever function runs.
"""

from __future__ import annotations

import contextlib
import enum
import pickle
import weakref
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Any

from .alike import MISSING, are_alike, is_note, without_notes

Attributes = Mapping[str, Any]

MEMBERS = "its members"
"""Beside the attributes of an enum: those of its members, by their names. cloudpickle leaves them out."""


class _Class:
    """Of one class: the attributes that it was made with, those that pickles have brought, and the editions
    that it is in now."""

    __slots__ = ("born_with", "brought", "editions")

    def __init__(self, cls: type) -> None:
        self.born_with = frozenset(vars(cls))
        self.brought: set[str] = set()
        self.editions: set[weakref.ref[Edition]] = set()


_classes: weakref.WeakKeyDictionary[type, _Class] = weakref.WeakKeyDictionary()


class Edition:
    """The classes of one function.

    Attributes
    ----------
    displaced
        Those that are otherwise now, with what they had.
    """

    __slots__ = ("__weakref__", "_filled", "displaced")

    def __init__(self) -> None:
        self.displaced: dict[type, Attributes] = {}
        self._filled: dict[type, Attributes] | None = None

    def load(self, data: bytes | memoryview, buffers: Iterable[memoryview] = ()) -> Any:
        """Unpickle its function. Classes are compared at the end, when all that it assigns is known."""
        self.enter()
        self._filled = {}
        try:
            return pickle.loads(data, buffers=buffers)
        finally:
            filled, self._filled = self._filled, None
            for cls, before in filled.items():
                self.note_fill(cls, before)

    def enter(self) -> None:
        """Its function is about to run, or to go on."""
        global running
        running = self
        for cls, own in list(self.displaced.items()):
            self._displace_others(cls, _state_of(cls))
            _strip(cls, own)
            _set(cls, own)
            del self.displaced[cls]

    def note_fill(self, cls: type, before: Attributes) -> None:
        """A class that had these attributes was filled for it."""
        if self._filled is not None:
            self._filled.setdefault(cls, before)
            return
        editions = _classes[cls].editions
        editions.add(weakref.ref(self))
        if len(editions) > 1 and not are_alike(before, _state_of(cls)):
            self._displace_others(cls, before)

    def _displace_others(self, cls: type, theirs: Attributes) -> None:
        known = _classes[cls]
        others, known.editions = known.editions, {weakref.ref(self)}
        for each in list(others):
            if (other := each()) is not None and other is not self:
                other.displaced[cls] = theirs


running = Edition()
"""That of the function that runs, or ran last. One that has nothing displaced may just be put here."""
_arrivals = 0


class Decoded:
    """A value that is decoded once for all calls; once for each function, if classes come with it."""

    def __init__(self, decode: Callable[[], Any]) -> None:
        self._decode = decode
        self._common = MISSING
        self._own: weakref.WeakKeyDictionary[Edition, Any] = weakref.WeakKeyDictionary()

    def get(self) -> Any:
        """That of the function that runs."""
        value = self._own.get(running, MISSING) if self._common is MISSING else self._common
        if value is MISSING:
            before, value = _arrivals, self._decode()
            if before == _arrivals:
                self._common = value
            else:
                self._own[running] = value
        return value

    def forget(self) -> None:
        """Keep none; it is decoded again when it is asked for."""
        self._common = MISSING
        self._own.clear()


def has_come(cls: type) -> bool:
    """Whether a class was defined in another process."""
    return cls in _classes


def arrives(cls: type) -> bool:
    """A pickle has this class; whether the function that runs has an edition of it already."""
    global _arrivals
    _arrivals += 1
    known = _classes.get(cls)
    return known is not None and weakref.ref(running) in known.editions


@contextlib.contextmanager
def filling(cls: type, names: Collection[str]) -> Iterator[None]:
    """Within this block a class gets these attributes, as a pickle has them."""
    known, before = _classes.get(cls) or _classes.setdefault(cls, _Class(cls)), _state_of(cls)
    known.brought.update(names)
    try:
        if not arrives(cls):
            _strip(cls, known.born_with.union(names))
        yield
    finally:
        running.note_fill(cls, before)


def lay_over(cls: type, attributes: Attributes) -> None:
    """Fill a class with these."""
    with filling(cls, attributes):
        _set(cls, attributes)


def attributes_of(cls: type) -> dict[str, Any]:
    """What a class that has come has now, but for what user code has added to it here."""
    brought = _classes[cls].brought
    return {
        name: value for name, value in vars(cls).copy().items() if name in brought or is_note(name, value)
    }


def give_to_members(cls: Any, members: Mapping[str, Attributes]) -> None:
    """Set attributes of the members of an enum, as a part of `filling` it."""
    for name, attributes in members.items():
        vars(cls.__members__[name]).update(attributes)


def _state_of(cls: type) -> Attributes:
    state = vars(cls).copy()
    if issubclass(cls, enum.Enum):
        named = cls.__members__.values()
        members = {each._name_: given for each in named if (given := without_notes(vars(each).copy()))}
        if members:
            state[MEMBERS] = members
    return state


def _strip(cls: type, but: Collection[str]) -> None:
    now = vars(cls)
    for name in now.keys() - but:
        if not is_note(name, now.get(name)):
            with contextlib.suppress(AttributeError):  # another thread was first
                delattr(cls, name)


def _set(cls: type, attributes: Attributes) -> None:
    now = vars(cls)
    for name, value in attributes.items():
        if name is MEMBERS:
            give_to_members(cls, value)
        elif now.get(name, MISSING) is not value:
            setattr(cls, name, value)
