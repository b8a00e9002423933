"""What a callable carries along: its captured variables, and the names it lacks.

Law: this module looks and never changes anything. It knows Python's functions and classes, and not what
becomes of them.

A function that travels by value takes with it the cells of its closure, its defaults, and each global
that it reads, also in nested functions, in the bodies of classes and in queries (`reads.globals_read`).
Whatever of that travels by value in turn (a helper of the notebook, a class) takes its own
variables along, so the walk goes on until it reaches what is imported on the other side.
"""

from __future__ import annotations

import builtins
import contextlib
import functools
import inspect
import sys
import types
from collections.abc import Iterator
from typing import Any, NamedTuple

from cloudburst_runtime import by_value, decorated, guards
from cloudburst_runtime.reads import GLOBAL_READS, global_names, globals_read, in_class_bodies

GLOBAL_WRITES = ("STORE_GLOBAL", "DELETE_GLOBAL")
MISSING = object()


class Variable(NamedTuple):
    """A captured variable: its name, the function or class that was walked through to it, its value."""

    name: str
    through: str
    value: object


class Survey(NamedTuple):
    """All that a callable carries along, in the order in which it was found.

    ``asks``: there is a cloud function among it that gets the user library.
    """

    variables: list[Variable]
    missing: list[str]
    asks: bool = False


def is_marked(value: object) -> bool:
    """True for a cloud function: it has an attribute ``__cloudburst_raw__``.

    It is looked up statically: an object that invents attributes (a mock, a lazy module) is none.
    """
    return inspect.getattr_static(value, "__cloudburst_raw__", MISSING) is not MISSING


def raw_of(value: object) -> Any:
    """The function behind a cloud function; any other value as it is."""
    if not is_marked(value):
        return value
    raw = value.__cloudburst_raw__  # type: ignore[attr-defined]
    return value if raw is None else raw


def definition_of(function: Any) -> Any:
    """What all functions share that one definition makes, in a loop or each time the function around it runs.

    Examples
    --------
    >>> def times(factor):
    ...     return lambda x: factor * x
    >>> definition_of(times(2)) is definition_of(times(3))
    True
    """
    function = inspect.unwrap(function)
    while isinstance(function, functools.partial):
        function = function.func
    return getattr(function, "__code__", function)


def by_reference(part: object) -> bool:
    """True if the other side imports this function or class under its name."""
    name = getattr(part, "__module__", None)
    if not isinstance(name, str) or name == "__main__" or beside(name):
        return False
    found: object = sys.modules.get(name)
    for step in getattr(part, "__qualname__", "").split("."):
        found = getattr(found, step, None)
    return found is part


def beside(module_name: str) -> bool:
    """True if a module of that name, or a package that it is in, travels by value."""
    names = by_value.BY_VALUE.names
    return module_name in names or any(
        module_name[:at] in names for at, letter in enumerate(module_name) if letter == "."
    )


def survey(target: object) -> Survey:
    """Walk through all that ``target`` carries along.

    Examples
    --------
    >>> def outer():
    ...     factor = 3
    ...     def inner(x):
    ...         return factor * x + undefined
    ...     return inner
    >>> found = survey(outer())
    >>> [(name, value) for name, through, value in found.variables], found.missing
    ([('factor', 3)], ['undefined'])
    """
    variables: list[Variable] = []
    missing: dict[str, None] = {}
    pending: list[tuple[object, str]] = [(target, "")]
    walked: dict[int, object] = {}
    asks = False
    while pending:
        part, through = pending.pop(0)
        if id(part) in walked or by_reference(part):
            continue
        walked[id(part)] = part
        pending.extend((inner, through) for inner in _inside(part))
        for name, value in carried(part):
            asks = asks or _is_served(value)
            value = raw_of(value)
            if value is not target:
                variables.append(Variable(name, through, value))
            if walks(value):
                pending.append((value, name))
        missing.update(dict.fromkeys(_absent(part)))
    return Survey(_distinct(variables), list(missing), asks)


def _is_served(value: object) -> bool:
    return is_marked(value) and any(getattr(value, "__cloudburst_served__", ()))


def lock_of_another(function: object) -> Variable | None:
    """A lock of a module beside the notebook that a function outside of the module names.

    Functions of modules get a lock that their process has for itself, as if they were imported there;
    whoever takes it from outside may want one for all, which it would not be.
    """
    if not isinstance(function, types.FunctionType) or function.__module__ not in (None, "__main__"):
        return None
    for name, value in carried(function):
        if isinstance(value, types.ModuleType) and beside(value.__name__):
            for inner in function.__code__.co_names:
                if guards.is_lock(vars(value).get(inner)):
                    return Variable(f"{name}.{inner}", "", vars(value)[inner])
        elif guards.is_lock(value):
            return Variable(name, "", value)
    return None


def walks(value: object) -> bool:
    """True if ``value`` is code that travels by value, whose own variables travel with it."""
    return isinstance(value, types.FunctionType | type | functools._lru_cache_wrapper) and not by_reference(
        value
    )


def carried(part: object) -> Iterator[tuple[str, object]]:
    """The variables that one function, class or other callable carries itself: (name, value)."""
    if decorated.is_dispatcher(part):
        yield from _choices(part)
    elif isinstance(part, types.FunctionType):
        yield from _of_function(part)
    elif isinstance(part, type):
        for name, value in vars(part).items():
            if not name.startswith(("__", "_abc_impl")) and not _functions_in(value):
                yield f"{part.__name__}.{name}", value
    elif isinstance(part, functools.partial):
        yield from ((f"args[{index}]", value) for index, value in enumerate(part.args))
        yield from part.keywords.items()
    elif isinstance(part, types.MethodType | types.BuiltinMethodType):
        if not isinstance(part.__self__, types.ModuleType | None):
            yield "self", part.__self__
    elif not isinstance(part, types.ModuleType):
        yield from ((f"self.{name}", value) for name, value in _attributes(part) if name != "__wrapped__")


def _attributes(part: object) -> Iterator[tuple[str, object]]:
    """What an object has in its dictionary and in its slots."""
    yield from getattr(part, "__dict__", {}).items()
    for members in map(vars, type(part).__mro__):
        for name, slot in members.items() if "__slots__" in members else ():
            if isinstance(slot, types.MemberDescriptorType):
                with contextlib.suppress(AttributeError):  # it is empty
                    yield name, slot.__get__(part)


def _choices(dispatcher: Any) -> Iterator[tuple[str, object]]:
    """What a function under ``functools.singledispatch`` chooses from, and for which classes."""
    for cls, function in dispatcher.registry.items():
        if not by_reference(cls):
            yield cls.__name__, cls
        if function is not dispatcher.__wrapped__:
            yield f"{dispatcher.__name__}[{cls.__name__}]", function


def _of_function(function: types.FunctionType) -> Iterator[tuple[str, object]]:
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=False):
        try:
            value = cell.cell_contents
        except ValueError:  # filled only when the enclosing function goes on
            continue
        if name != "__class__":  # what a method's super() refers to
            yield name, value
    yield from globals_read(function).items()
    named = function.__code__.co_varnames[: function.__code__.co_argcount]
    defaults = function.__defaults__ or ()
    yield from zip(named[len(named) - len(defaults) :], defaults, strict=True)
    yield from (function.__kwdefaults__ or {}).items()


def _absent(part: object) -> list[str]:
    if not isinstance(part, types.FunctionType):
        return []
    cells = zip(part.__code__.co_freevars, part.__closure__ or (), strict=False)
    empty = [name for name, cell in cells if name != "__class__" and not _filled(cell)]
    # A global that the function makes itself is no forward reference.
    own = global_names(part.__code__, GLOBAL_WRITES)
    return empty + [
        name
        for name in global_names(part.__code__, GLOBAL_READS) + in_class_bodies(part.__code__)
        if name not in part.__globals__ and not hasattr(builtins, name) and name not in own
    ]


def _filled(cell: types.CellType) -> bool:
    return cell != types.CellType()  # two cells are equal if both are empty


def _inside(part: object) -> Iterator[object]:
    """The code that is a piece of ``part`` rather than a variable of it."""
    if isinstance(part, type):
        for name, value in vars(part).items():
            if name != "__annotate_func__":  # annotations travel as what they are, or as text
                yield from _functions_in(value)
        yield from part.__bases__
    elif isinstance(part, functools.partial):
        yield raw_of(part.func)
    elif isinstance(part, types.MethodType):
        yield part.__func__
    elif isinstance(part, types.FunctionType | functools._lru_cache_wrapper):
        wrapped = part.__dict__.get("__wrapped__")
        if isinstance(wrapped, types.FunctionType):
            yield wrapped
    else:
        yield type(part)


def _functions_in(member: object) -> list[types.FunctionType]:
    """The functions behind an entry of a class's dictionary; none if it is plain data."""
    if isinstance(member, property):
        members: tuple[object, ...] = (member.fget, member.fset, member.fdel)
    elif isinstance(member, staticmethod | classmethod):
        members = (member.__func__,)
    elif isinstance(member, functools.cached_property):
        members = (member.func,)
    elif isinstance(member, functools.singledispatchmethod):
        members = (member.dispatcher,)
    else:
        members = (member,)
    return [found for found in members if isinstance(found, types.FunctionType)]


def _distinct(variables: list[Variable]) -> list[Variable]:
    seen = {(variable.name, id(variable.value)): variable for variable in reversed(variables)}
    return list(reversed(seen.values()))
