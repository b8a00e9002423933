"""A class that came by value is one object in a process, yet each function has its own *edition* of it.

Law: a call finds a class as its function has brought it; over that lies what comes with the objects that the
call gets. What has come with other functions and calls does not show. This imports nothing of the project.

It has to be one class, for objects go from function to function. But each pickle that has it fills it anew:
with the attributes of its time, and with methods whose globals are those of that pickle. So what a fill
displaces is kept for the functions that had it, and put back before one of them runs. Attributes that are
`_alike` in all editions displace nothing, so for most classes there is never anything to do.
"""

from __future__ import annotations

import builtins
import collections
import contextlib
import types
import weakref
from collections.abc import Collection, Iterator, Mapping
from typing import Any

Attributes = Mapping[str, Any]

DEPTH_MAX = 6
"""What is nested deeper counts as unlike; so do functions that call themselves."""

_MISSING: Any = object()
_CONSTANTS = (int, float, complex, str, bytes)
_BOOKS = frozenset(
    (
        *("__annotations__", "__annotations_cache__", "__annotate_func__", "__slots__", "__slotnames__"),
        *("__dataclass_fields__", "__dataclass_params__", "__firstlineno__", "_field_defaults", "_abc_impl"),
        *("_hashable_values_", "_unhashable_values_", "_unhashable_values_map_"),
    )
)
"""What Python notes of a class when that is made."""
_PARTS = {
    property: ("fget", "fset", "fdel"),
    staticmethod: ("__func__",),
    classmethod: ("__func__",),
}


class _Class:
    """Of one class: the attributes that pickles have brought, those that were unlike in two of them, and the
    editions that find it as they should."""

    __slots__ = ("differing", "editions", "names")

    def __init__(self) -> None:
        self.names: set[str] = set()
        self.differing: set[str] = set()
        self.editions: weakref.WeakSet[Edition] = weakref.WeakSet()


_classes: weakref.WeakKeyDictionary[type, _Class] = weakref.WeakKeyDictionary()
_given: weakref.WeakKeyDictionary[type, Collection[str]] = weakref.WeakKeyDictionary()
"""The classes that objects have come with since `Edition.expect`, and the names of what they had."""
_loading: list[Edition] = []
_suspended: list[Edition] = []


class Edition:
    """The classes of one function, as it is to find them.

    Attributes
    ----------
    displaced
        Those that are otherwise now, with what they had.

    Examples
    --------
    >>> class Settings: ...
    >>> edition = Edition()
    >>> with edition.loading():
    ...     lay_over(Settings, {"rate": 1})
    >>> lay_over(Settings, {"rate": 2})
    >>> edition.expect()
    >>> edition.restore()
    >>> Settings.rate
    1
    """

    __slots__ = ("__weakref__", "displaced")

    def __init__(self) -> None:
        self.displaced: dict[type, Attributes] = {}

    @contextlib.contextmanager
    def loading(self) -> Iterator[None]:
        """What comes within this block is its own."""
        _loading.append(self)
        try:
            yield
        finally:
            _loading.pop()

    def expect(self) -> None:
        """The arguments of a call are about to be decoded."""
        _given.clear()

    def restore(self) -> None:
        """Put back what was displaced, but for what those have brought.

        To do that before they come would change a class twice for each call of a ``map``.
        """
        for cls, own in list(self.displaced.items()):
            known, now, given = _classes[cls], vars(cls), _given.get(cls, ())
            names = known.differing.difference(given)
            other = [name for name in names if now.get(name, _MISSING) is not own.get(name, _MISSING)]
            if other:
                _displace(cls, known, now.copy())
                _set(cls, {name: own.get(name, _MISSING) for name in other})
            if not given:
                self._has(cls)

    def _has(self, cls: type) -> None:
        _classes[cls].editions.add(self)
        self.displaced.pop(cls, None)


@contextlib.contextmanager
def aside() -> Iterator[None]:
    """For another call amid the one that runs, which finds all classes again as they are."""
    _suspended.append(edition := Edition())
    try:
        yield
    finally:
        _suspended.pop()
        edition.expect()
        edition.restore()


def has_come(cls: type) -> bool:
    """Whether a class was defined in another process."""
    return cls in _classes


@contextlib.contextmanager
def filling(cls: type, names: Collection[str]) -> Iterator[None]:
    """Within this block a class gets these attributes, as a pickle has them."""
    known, before = _classes.get(cls), vars(cls).copy()
    if known is None:
        _classes[cls] = _Class()
    elif _loading and _loading[-1] not in known.editions:
        _set(cls, dict.fromkeys(known.names.intersection(before).difference(names), _MISSING))
    _classes[cls].names.update(set(names) - _BOOKS)
    try:
        yield
    finally:
        if known is not None:
            _compare(cls, known, before)
    comes(cls, names)


def lay_over(cls: type, attributes: Attributes) -> None:
    """Fill a class with these."""
    with filling(cls, attributes):
        _set(cls, attributes)


def comes(cls: type, names: Collection[str]) -> None:
    """A pickle has a class with these attributes, and it is so."""
    _given[cls] = tuple(names)
    if _loading:
        _loading[-1]._has(cls)


def attributes_of(cls: type) -> dict[str, Any]:
    """What a class that has come has now, but for what was added to it here."""
    names = _classes[cls].names
    return {name: value for name, value in vars(cls).copy().items() if name in names or name in _BOOKS}


def _compare(cls: type, known: _Class, before: Attributes) -> None:
    now = vars(cls)
    pairs = [(name, before.get(name, _MISSING), now.get(name, _MISSING)) for name in list(known.names)]
    unlike = [
        name
        for name, old, new in pairs
        if old is not new and (name in known.differing or not _alike(old, new))
    ]
    if unlike:
        known.differing.update(unlike)
        _displace(cls, known, before)


def _displace(cls: type, known: _Class, before: Attributes) -> None:
    editions, known.editions = known.editions, weakref.WeakSet()
    for edition in (*editions, *_suspended):
        edition.displaced.setdefault(cls, before)


def _set(cls: type, attributes: Attributes) -> None:
    now = vars(cls)
    for name, value in attributes.items():
        if value is _MISSING:
            delattr(cls, name)
        elif now.get(name, _MISSING) is not value:
            setattr(cls, name, value)


def _alike(one: Any, other: Any, depth: int = 0) -> bool:
    """Whether each does for the other, and always will; in doubt, not."""
    kind = type(one)
    if one is other or kind is not type(other) or depth > DEPTH_MAX:
        return one is other
    if kind in _CONSTANTS:
        return bool(one == other)
    if kind is tuple:
        return len(one) == len(other) and all(_alike(*pair, depth) for pair in zip(one, other, strict=True))
    if kind is types.FunctionType:
        parts = _parts_of(one) if one.__code__ == other.__code__ else None
        return parts is not None and _alike(parts, _parts_of(other), depth + 1)
    if kind in _PARTS:
        return all(_alike(getattr(one, name), getattr(other, name), depth) for name in _PARTS[kind])
    return kind.__name__ == "_tuplegetter" or (kind is frozenset and not one and not other)


def _parts_of(function: types.FunctionType) -> tuple[Any, ...] | None:
    """What it does depends on these besides its code; None if also on a variable, which may be assigned."""
    from cloudpickle.cloudpickle import _extract_code_globals

    code = function.__code__
    if code.co_filename == collections.__file__:  # a method of each named tuple
        return ()
    used = {name: function.__globals__.get(name, _MISSING) for name in _extract_code_globals(code)}
    try:
        cells = zip(code.co_freevars, function.__closure__ or (), strict=True)
        used |= {name: cell.cell_contents for name, cell in cells if name != "repr_running"}  # of a dataclass
    except ValueError:  # an empty cell
        return None
    if any(_is_variable(name, value, name in code.co_freevars) for name, value in used.items()):
        return None
    return (
        function.__defaults__,
        *used.values(),
        *(function.__kwdefaults__ or {}).items(),
        *vars(function).items(),
    )


def _is_variable(name: str, value: Any, is_cell: bool) -> bool:
    """Whether a name was bound otherwise than by ``import``, ``def`` or ``class``, or by a decorator."""
    if value is _MISSING:
        return not hasattr(builtins, name)
    if isinstance(value, type | types.FunctionType | types.BuiltinFunctionType):
        return not (is_cell or name in (value.__name__, "_tuple_new"))
    return not isinstance(value, types.ModuleType)
