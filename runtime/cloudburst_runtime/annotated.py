"""What functions and classes are annotated with, on their way to another process.

Law: nothing here fails because an annotation names what is not there. Since Python 3.14 the names are looked
up when somebody asks for the annotations, and may be defined later, or for type checkers only. Then
annotations are text, as after ``from __future__ import annotations``.

cloudpickle asks functions for theirs, which fails, and leaves out those of classes. A dataclass keeps what
could not be looked up as a `typing.ForwardRef`, which holds on to all that is around the class. What a
notebook makes to annotate with, but for a `typing.TypeVar`, goes by its name, which no other process knows.
"""

from __future__ import annotations

import dataclasses
import inspect
import sys
import types
import typing
from collections.abc import Iterator
from typing import Any

from cloudpickle.cloudpickle import _is_registered_pickle_by_value, _lookup_module_and_qualname

LEFT_OUT = ("__annotations_cache__", "__classdictcell__")
"""What Python 3.14 leaves in classes for the sake of annotations: answers, and a named tuple once more."""

if sys.version_info >= (3, 14):
    from annotationlib import Format, call_annotate_function, get_annotate_from_class_namespace

    def annotations_of(part: Any) -> dict[str, Any]:
        """The annotations of a function, or a class's own."""
        if isinstance(part, type):
            # one that is asked writes the answer down in itself, which another thread may be looking through
            held = vars(part)
            known = held.get("__annotations__", held.get("__annotations_cache__", {}))
            annotate = get_annotate_from_class_namespace(held)
        else:
            annotate = part.__annotate__
            known = part.__annotations__ if annotate is None else {}
        if known or annotate is None:
            return dict(known)
        try:
            return call_annotate_function(annotate, Format.VALUE, owner=part)
        except Exception:
            return call_annotate_function(annotate, Format.STRING, owner=part)

    def signature(function: Any) -> inspect.Signature:
        """As `inspect.signature`."""
        try:
            return inspect.signature(function)
        except Exception:
            return inspect.signature(function, annotation_format=Format.STRING)

    def text_of(reference: typing.ForwardRef) -> str:
        """What a reference names."""
        return str(reference.evaluate(format=Format.STRING))

else:
    annotations_of = inspect.get_annotations
    signature = inspect.signature

    def text_of(reference: typing.ForwardRef) -> str:
        """What a reference names."""
        return reference.__forward_arg__


def reduced(reference: typing.ForwardRef) -> Any:
    """A reference as pickle takes objects apart."""
    return typing.ForwardRef, (text_of(reference),)


def _defined(made: Any) -> Any:
    """What was made to annotate with: by its name only if that is known elsewhere."""
    found = _lookup_module_and_qualname(made, name=made.__name__)
    if found is not None and not _is_registered_pickle_by_value(found[0]):
        return getattr, found
    if isinstance(made, typing.NewType):
        return typing.NewType, (made.__name__, made.__supertype__), {"__module__": made.__module__}
    if isinstance(made, typing.ParamSpec | typing.TypeVarTuple):
        return type(made), (made.__name__,)
    return _alias(made)


def _alias(made: Any) -> Any:
    try:
        if not any(part is made for part in _parts(made.__value__)):
            return alias, (made.__name__, made.__value__, made.__type_params__)
    except Exception:  # it names what is not there
        pass
    return typing.ForwardRef, (made.__name__,)


def _parts(hint: Any) -> Iterator[Any]:
    """What a type is composed of, each once: also of aliases that refer to each other."""
    pending, seen = [hint], set()
    while pending:
        part = pending.pop()
        if id(part) not in seen:
            seen.add(id(part))
            yield part
            pending += [*typing.get_args(part), getattr(part, "__value__", None)]


def alias(name: str, value: Any, parameters: tuple[Any, ...]) -> Any:
    """What ``type name[parameters] = value`` makes, since Python 3.12."""
    return typing.TypeAliasType(name, value, type_params=parameters)  # type: ignore[attr-defined]


REDUCERS: dict[type, Any] = {
    typing.ForwardRef: reduced,
    **dict.fromkeys((typing.NewType, typing.ParamSpec, typing.TypeVarTuple), _defined),
}
"""For a pickler's ``dispatch_table``."""
if type(dataclasses.MISSING).__module__ == "dataclasses":  # a copy would be taken for a field's default
    REDUCERS[type(dataclasses.MISSING)] = lambda _: (getattr, (dataclasses, "MISSING"))
if sys.version_info >= (3, 12):
    REDUCERS[typing.TypeAliasType] = _defined


def sayable(function: types.FunctionType) -> types.FunctionType:
    """The function; where it cannot say what it is annotated with, one like it that can."""
    try:
        function.__annotations__  # noqa: B018
    except Exception:
        code, names = function.__code__, function.__globals__
        twin = types.FunctionType(code, names, function.__name__, function.__defaults__, function.__closure__)
        for name in ("__kwdefaults__", "__module__", "__qualname__", "__doc__", "__dict__"):
            setattr(twin, name, getattr(function, name))
        twin.__annotations__ = annotations_of(function)
        return twin
    return function
