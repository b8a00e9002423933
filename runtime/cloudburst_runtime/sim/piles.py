"""Keys whose values only grow, as the history knows them: a put adds a unique element, a get shows all.

Law: a key's name says which lattice it holds. To the checkers all of them are sets.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

_PARTS: dict[str, Callable[[str], Any]] = {
    "set": lambda element: {element},
    "map": lambda element: {element: element},
    "map[counter]": lambda element: {element: 1},
}

PILES = tuple(_PARTS)
"""Their names, which are those of their lattices."""


def as_put(key: str, value: Any, lattice: str | None) -> tuple[Any, str | None]:
    """The value and the lattice that a put is made with.

    Examples
    --------
    >>> as_put("map[counter]", "c1.1", None), as_put("k0", "c1.1", None)
    (({'c1.1': 1}, 'map[counter]'), ('c1.1', None))
    """
    return (_PARTS[key](value), key) if key in _PARTS else (value, lattice)


def elements(key: str, found: Any) -> list[str]:
    """What was put, by what a get has found, alone or as the only sibling.

    What a map has another value for than was put, as a counter that has counted twice, is nobody's element.

    Examples
    --------
    >>> elements("map[counter]", [{"b": 2, "a": 1}]), elements("set", None)
    (['a', 'b: 2'], [])
    """
    pile = (found[0] if found and isinstance(found, list) else found) or ()
    if not isinstance(pile, dict):
        return sorted(pile)
    entries = sorted(pile.items())
    return [name if _PARTS[key](name) == {name: value} else f"{name}: {value}" for name, value in entries]
