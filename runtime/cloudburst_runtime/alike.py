"""Whether two functions can share a class that each has brought (`editions`).

Law: they can if it has nothing in it, and its methods use nothing, but equal constants and tables of such,
what is imported, and functions of which the same is true; and if no code that came by value looks as if it
changed one of these. That goes by names: what ``setattr`` does, or a helper to a list that it is handed, is
not seen. This imports nothing of the project.
"""

from __future__ import annotations

import opcode
import types
from collections.abc import Mapping
from typing import Any

from cloudpickle.cloudpickle import _extract_code_globals

from .reads import overlooked

MISSING: Any = object()
ITEMS_MAX = 1_000
"""Longer tables are not compared. Nor are empty ones: they are there to be filled."""

_CONSTANTS = (int, float, complex, str, bytes, frozenset, set, range)
_TABLES = (list, dict, set)
_CHANGERS = frozenset(
    ("append", "extend", "insert", "add", "update", "setdefault", "pop", "remove", "discard", "clear", "sort")
)
_CHANGES_ITEM = frozenset(
    number
    for name, number in opcode.opmap.items()
    if name in ("STORE_SUBSCR", "STORE_SLICE", "DELETE_SUBSCR")
)
WRAPPERS = {property: ("fget", "fset", "fdel"), staticmethod: ("__func__",), classmethod: ("__func__",)}
_NOTES = frozenset(("_field_defaults", "_abc_impl", "model_config"))
_STORE_GLOBAL, _STORE_ATTR, _STORE_DEREF = (opcode.opmap[f"STORE_{to}"] for to in ("GLOBAL", "ATTR", "DEREF"))
_LOADS_LOCAL = frozenset(number for name, number in opcode.opmap.items() if "LOAD_FAST" in name)

_assigned: set[str] = set()
_beside_changes: set[str] = set()
"""The names in code that changes some list, dict or set."""


def note_assignments(code: types.CodeType) -> None:
    """Code has come. What a method assigns to a local object, which is mostly ``self``, does not count."""
    operations, arguments = code.co_code[::2], code.co_code[1::2]
    if _STORE_DEREF in operations:
        _assigned.update(code.co_freevars)
    if not (_CHANGERS.isdisjoint(code.co_names) and _CHANGES_ITEM.isdisjoint(operations)):
        _beside_changes.update(code.co_names, code.co_freevars)
    is_method = code.co_varnames[:1] == ("self",)
    for store in (_STORE_GLOBAL, _STORE_ATTR):
        at = -1
        while (at := operations.find(store, at + 1)) >= 0:
            if not (is_method and store == _STORE_ATTR and operations[at - 1] in _LOADS_LOCAL):
                _assigned.update(code.co_names[arguments[at] :: 256])  # whatever the higher bytes are


def is_special(name: str) -> bool:
    """Whether a name is of the kind that Python and `enum` keep for themselves."""
    return name[:1] == name[-1:] == "_"


def is_note(name: str, value: Any) -> bool:
    """Whether an attribute is what Python or a library has noted of a class, such as its fields."""
    is_code = type(value) is types.FunctionType or type(value) in WRAPPERS
    return not is_code and (is_special(name) or name in _NOTES)


def are_alike(one: Mapping[str, Any], other: Mapping[str, Any]) -> bool:
    """Of the attributes that a class has had at two times.

    Examples
    --------
    >>> are_alike({"UNITS": ("m",)}, {"UNITS": ("m",)}), are_alike({"UNITS": []}, {"UNITS": []})
    (True, False)
    """
    pairs, seen = [(without_notes(one), without_notes(other))], set()
    for ours, theirs in pairs:  # which grows
        if ours.keys() != theirs.keys() or not _assigned.isdisjoint(ours):
            return False
        for name, mine in ours.items():
            its = theirs[name]
            if type(mine) in _TABLES and (name in _beside_changes or not 0 < len(mine) <= ITEMS_MAX):
                return False
            if mine is its or (id(mine), id(its)) in seen:
                continue
            seen.add((id(mine), id(its)))
            if type(mine) is not type(its) or not _may_be_alike(mine, its):
                return False
            pairs.append((_parts_of(mine), _parts_of(its)))
    return True


def without_notes(attributes: Mapping[str, Any]) -> dict[Any, Any]:
    """Those that users have given."""
    return {name: value for name, value in attributes.items() if not is_note(name, value)}


def _may_be_alike(one: Any, other: Any) -> bool:
    """Of two of one type, if their parts are."""
    kind = type(one)
    if kind is types.FunctionType:
        return bool(one.__code__ == other.__code__)
    if kind in _CONSTANTS or kind.__name__ == "PosixPath":
        return bool(one == other)
    return kind in (tuple, list, dict) or kind in WRAPPERS or kind.__name__ == "_tuplegetter"


def _parts_of(part: Any) -> dict[Any, Any]:
    """Variables by their names, all else by numbers."""
    if type(part) in (tuple, list, dict):
        return dict(enumerate(part.items() if type(part) is dict else part))
    if type(part) is not types.FunctionType:
        return dict(enumerate(getattr(part, name) for name in WRAPPERS.get(type(part), ())))
    code = part.__code__
    others = part.__defaults__, *(part.__kwdefaults__ or {}).items(), *vars(part).items()
    parts: dict[Any, Any] = dict(enumerate(others))
    parts |= {name: part.__globals__.get(name, MISSING) for name in _extract_code_globals(code)}
    parts |= overlooked(part)
    cells = zip(code.co_freevars, part.__closure__ or (), strict=True)
    return parts | {name: _contents(cell) for name, cell in cells if name != "repr_running"}  # of a dataclass


def _contents(cell: types.CellType) -> Any:
    try:
        return cell.cell_contents
    except ValueError:
        return MISSING
