"""What pydantic makes of classes and functions that travel by value.

Law: pydantic is not imported for it. Names in annotations are looked up here, where their module is.
"""

from __future__ import annotations

import contextlib
from typing import Any

from . import inplace
from .kinds import CONSTANTS
from .makeup import travels_by_name

SCHEMA, IS_COMPLETE = "__pydantic_core_schema__", "__pydantic_complete__"
MAKERS_LOCALS = "__pydantic_parent_namespace__"
"""Where pydantic notes the locals of whoever makes a model, be it the unpickler. The sender's None has to
replace these, and cloudpickle would leave it out as inherited."""
_FOR_BUILDING = ("ns_resolver", "config_wrapper")
"""Of a function under ``validate_call``: the first has all globals of the notebook in it."""


def build(cls: Any) -> None:
    """Complete a model that names what was defined after it, as its first use would."""
    if vars(cls).get(IS_COMPLETE) is False and not travels_by_name(cls):
        with contextlib.suppress(Exception):  # it may never be used
            hasattr(cls.__pydantic_validator__, "validate_python")  # the stand-in builds when it is asked


def ahead(attributes: dict[str, Any]) -> list[Any]:
    """What is to be unpickled before these attributes of a class: all that its schema refers to.

    Models share parts of their schemas. One that was met within such a part would get its validator from half
    of it.
    """
    parts: list[Any] = [attributes.get(SCHEMA)]
    leaves, seen = [], set()
    for part in parts:  # which grows
        if type(part) in CONSTANTS or id(part) in seen:
            continue
        seen.add(id(part))
        if type(part) is dict and type(kind := part.get("type")) is str and kind == "default":
            leaves.append(part.get("default"))  # the user's, and perhaps large
            parts += (inner for name, inner in part.items() if name != "default")
        elif type(part) in (dict, list, tuple):
            parts += part.values() if type(part) is dict else part
        else:
            leaves.append(part)
    return sorted(leaves, key=lambda leaf: not issubclass(type(leaf), type))  # classes before their objects


def is_validated_call(kind: type) -> bool:
    """Whether its objects are what ``validate_call`` puts around functions."""
    return kind.__name__ == "ValidateCallWrapper" and kind.__module__.startswith("pydantic.")


def validated_call(wrapper: Any) -> Any:
    """One of these as pickle takes objects apart."""
    if not getattr(wrapper, IS_COMPLETE, True):
        wrapper._create_validators()
    names = [name for name in wrapper.__slots__ if name not in _FOR_BUILDING and hasattr(wrapper, name)]
    state = {name: getattr(wrapper, name) for name in names}
    return object.__new__, (type(wrapper),), state, None, None, inplace.complete
