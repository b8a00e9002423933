"""Generators of random numbers that a function carries along: each copy gives the same numbers.

Law: this module looks, and not far. It stays out of libraries' objects, since a fitted model keeps the
generator that it was trained with; and a list of generators is taken to have one for each call.
"""

from __future__ import annotations

import functools
import types
from collections.abc import Iterable, Iterator

from cloudburst_runtime import generators
from cloudburst_runtime.reads import codes_in

from .capturing import Variable, beside, carried, survey, walks

MAKERS = {
    "random.SystemRandom": "",
    "random.Random": "random.Random(), or random.Random(seed)",
    "numpy.random._generator.Generator": "np.random.default_rng(), or np.random.default_rng(seed)",
    "numpy.random.mtrand.RandomState": "np.random.RandomState(), or np.random.RandomState(seed)",
    "torch._C.Generator": "torch.Generator().manual_seed(seed)",
    "faker.proxy.Faker": "Faker(), or Faker.seed(seed)",
}
"""Types of generators, and what makes one; nothing if copies do not repeat each other."""

DEPTH_MAX, ITEMS_MAX = 3, 32
_HOLDERS = (types.MethodType, types.BuiltinMethodType, functools.partial, types.SimpleNamespace)


def generators_among(function: object, variables: list[Variable]) -> Iterator[tuple[str, str]]:
    """The variables of a function that are generators or have one, and what makes such a one.

    Examples
    --------
    >>> import random
    >>> variables = [Variable("draw", "", random.Random(1).random), Variable("own", "", random.random)]
    >>> list(generators_among(abs, variables))
    [('draw', 'random.Random(), or random.Random(seed)')]
    """
    for name, _, value in (*variables, *_in_modules(function, variables)):
        if maker := _maker_in(value, DEPTH_MAX):
            yield name, maker


def _in_modules(function: object, variables: list[Variable]) -> Iterator[Variable]:
    """Of modules beside the notebook, what the code names, and what that carries along."""
    modules = [each for each in variables if type(each.value) is types.ModuleType]
    modules = [each for each in modules if beside(vars(each.value).get("__name__", ""))]
    parts = (function, *(each.value for each in variables)) if modules else ()
    codes = [code for each in parts if type(each) is types.FunctionType for code in codes_in(each.__code__)]
    named = {name for code in codes for name in code.co_names}
    for name, _, module in modules:
        for inner in sorted(named.intersection(vars(module))):
            part = vars(module)[inner]
            found = survey(part).variables if walks(part) else [Variable(inner, "", part)]
            yield from (each._replace(name=f"{name}.{each.name}") for each in found)


def _maker_in(value: object, depth: int) -> str:
    for kind in type(value).__mro__:
        if (maker := MAKERS.get(f"{kind.__module__}.{kind.__qualname__}")) is not None:
            return "" if generators.is_shared(value) else maker
    makers = [maker for part in (_parts(value) if depth else ()) if (maker := _maker_in(part, depth - 1))]
    return makers[0] if len(makers) == 1 or (makers and type(value) not in (list, tuple, dict)) else ""


def _parts(value: object) -> Iterable[object]:
    if type(value) is dict:
        return list(value.values()) if len(value) <= ITEMS_MAX else ()
    if type(value) is list or type(value) is tuple:
        return value if len(value) <= ITEMS_MAX else ()
    if type(value) in _HOLDERS or (_is_own(type(value)) and not walks(value)):
        called = [value.func] if type(value) is functools.partial else []
        return called + [part for _, part in carried(value)][:ITEMS_MAX]
    return ()


def _is_own(kind: type) -> bool:
    return kind.__module__ == "__main__" or beside(str(kind.__module__))
