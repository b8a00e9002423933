"""Generators of random numbers that a function carries along: each copy gives the same numbers.

Law: this module looks, and not far. A fitted model keeps the generator that it was trained with: so it stays
out of libraries' objects, and out of attributes that the code does not name. A list of generators is taken to
have one for each call.
"""

from __future__ import annotations

import contextlib
import functools
import types
from collections.abc import Iterable, Iterator
from typing import Any

from cloudburst_runtime import generators
from cloudburst_runtime.reads import codes_in

from .capturing import Variable, beside, survey, walks

MAKERS = {
    "random.SystemRandom": "",
    "random.Random": "random.Random(), or random.Random(seed)",
    "numpy.random._generator.Generator": "np.random.default_rng(), or np.random.default_rng(seed)",
    "numpy.random.mtrand.RandomState": "np.random.RandomState(), or np.random.RandomState(seed)",
    "torch._C.Generator": "torch.Generator().manual_seed(seed)",
    "faker.proxy.Faker": "Faker(), or Faker.seed(seed)",
}
"""Types of generators, and what makes one; nothing if copies do not repeat each other."""

DEPTH_MAX, ITEMS_MAX, NAMES_MAX = 3, 4, 32


def generators_among(function: object, variables: list[Variable]) -> Iterator[tuple[str, str]]:
    """The variables of a function that are generators or have one, and what makes such a one.

    Examples
    --------
    >>> import random
    >>> variables = [Variable("draw", "", random.Random(1).random), Variable("own", "", random.random)]
    >>> list(generators_among(abs, variables))
    [('draw', 'random.Random(), or random.Random(seed)')]
    """
    methods = vars(function).values() if isinstance(function, type) else ()
    named = _named_in((function, *methods, *(each.value for each in variables)))
    for name, _, value in (*variables, *_in_modules(variables, named)):
        if maker := _maker_in(value, named, DEPTH_MAX):
            yield name, maker


def _named_in(parts: Iterable[object]) -> set[object]:
    """The attributes and keys that the functions among these may read."""
    codes = [code for each in parts if type(each) is types.FunctionType for code in codes_in(each.__code__)]
    return {name for code in codes for name in (*code.co_names, *code.co_consts) if type(name) is str}


def _in_modules(variables: list[Variable], named: set[object]) -> Iterator[Variable]:
    """Of modules beside the notebook, what the code names, and what that carries along."""
    for name, _, module in variables:
        inside = vars(module) if type(module) is types.ModuleType else {}
        for inner in sorted(inside.keys() & named) if beside(inside.get("__name__", "")) else ():
            part = inside[inner]
            found = survey(part).variables if walks(part) else [Variable(inner, "", part)]
            yield from (each._replace(name=f"{name}.{each.name}") for each in found)


def _maker_in(value: Any, named: set[object], depth: int) -> str:
    kind = type(value)
    for base in kind.__mro__:
        if (maker := MAKERS.get(f"{base.__module__}.{base.__qualname__}")) is not None:
            return "" if generators.is_shared(value) else maker
    if kind is types.MethodType:
        named = named | {getattr(value, "__name__", "")}
    parts = _parts(value, named) if depth else ()
    makers = [maker for part in parts if (maker := _maker_in(part, named, depth - 1))]
    return makers[0] if len(makers) == 1 or (makers and kind is not list and kind is not tuple) else ""


def _parts(value: Any, named: set[object]) -> Iterable[object]:
    """What code with these names may come by. Nothing is asked of the value: that may run anybody's code."""
    kind = type(value)
    if kind is list or kind is tuple:
        return value if len(value) <= ITEMS_MAX else ()
    if kind is types.MethodType or kind is types.BuiltinMethodType:
        return (value.__self__,)
    if kind is functools.partial:
        return (value.func, *value.args[:ITEMS_MAX], *value.keywords.values())
    if kind is types.SimpleNamespace or kind.__module__ == "__main__" or beside(str(kind.__module__)):
        named = _with_methods(kind, named)
        with contextlib.suppress(AttributeError):
            value = object.__getattribute__(value, "__dict__")
    if type(value) is not dict or len(value) > NAMES_MAX:
        return ()
    return [part for key, part in value.items() if type(key) is str and key in named]


def _with_methods(kind: type, named: set[object]) -> set[object]:
    """These names, and those in the methods that they lead to."""
    members = {name: member for base in reversed(kind.__mro__) for name, member in vars(base).items()}
    named = named | {"__call__"}
    while more := _named_in(members[name] for name in members.keys() & named) - named:
        named |= more
    return named
