"""What a function may ask of the user library, as far as its code tells.

Law: where that cannot be told, it is all. The answer only decides what may run together: a short DAG as one
task (`cloudburst_runtime.client.fusing`), whose functions would share an address for mail; calls in a chunk;
steps before a batch.
"""

from __future__ import annotations

import dis
import types
from collections.abc import Iterator
from inspect import getattr_static
from itertools import compress, pairwise

from cloudburst_runtime.messages import LibraryUse
from cloudburst_runtime.reads import codes_in

_OF_THE_STORE = frozenset(("get", "put", "delete", "get_object", "put_object", "consistency", "now", "close"))
_SEE_LOCALS = frozenset(("locals", "vars", "eval", "exec", "f_locals"))
_LOOK_UP = ("LOAD_ATTR", "LOAD_METHOD")
_UNKNOWN = ""


def library_use(function: object) -> LibraryUse:
    """Of a function whose first parameter is the library.

    Examples
    --------
    >>> library_use(lambda _, x: x), library_use(lambda library, x: library.get(x))
    ('nothing', 'store')
    >>> library_use(lambda library: library.recv()), library_use(lambda library: print(library))
    ('all', 'all')
    """
    return _use(_asked_by(function, 0))


def library_use_of_class(cls: type, by_init: bool, by_run: bool) -> LibraryUse:
    """The same of a class whose ``__init__``, ``run`` or both get it.

    What the former asks counts for all calls: it may have kept a method of the library, or a closure.
    Not seen is a ``run`` that an instance gets from outside of the class, or by ``vars(self).update(run=…)``.
    """
    if not _is_plain(cls):
        return "all"
    methods = [getattr_static(cls, name, None) for name in compress(("__init__", "run"), (by_init, by_run))]
    return _use({asked for method in methods for asked in _asked_by(method, 1)})


def _is_plain(cls: type) -> bool:
    """Whether no other code gets the library: when an instance is made, or as a ``run`` of the instance."""
    parts = [(name, part) for base in cls.__mro__[:-1] for name, part in vars(base).items()]
    return type(cls).__call__ is type.__call__ and not any(
        name in ("__new__", "__getattribute__") or _may_set_run(part) for name, part in parts
    )


def _may_set_run(part: object) -> bool:
    """To look one up does not count: models often call ``session.run``."""
    return isinstance(part, types.FunctionType) and any(
        step.argval == "run" and step.opname not in _LOOK_UP
        for code in codes_in(part.__code__)
        if "run" in code.co_names + code.co_consts
        for step in dis.get_instructions(code)
    )


def _use(asked: set[str]) -> LibraryUse:
    if not asked:
        return "nothing"
    return "store" if asked <= _OF_THE_STORE else "all"


def _asked_by(function: object, position: int) -> set[str]:
    if not isinstance(function, types.FunctionType) or function.__code__.co_argcount <= position:
        return {_UNKNOWN}
    return set(_attributes(function.__code__, function.__code__.co_varnames[position]))


def _attributes(code: types.CodeType, name: str) -> Iterator[str]:
    """What is looked up on a variable, also by the code within; `_UNKNOWN` for any other use of it."""
    if not _SEE_LOCALS.isdisjoint(code.co_names):
        yield _UNKNOWN
    is_shared = name in code.co_cellvars or name in code.co_freevars  # all else handles only its cell then
    steps = [step for step in dis.get_instructions(code) if step.opname != "EXTENDED_ARG"]
    for step, after in pairwise(steps):
        if "DEREF" in step.opname if is_shared else step.opcode in dis.haslocal:
            *others, last = step.argval if isinstance(step.argval, tuple) else (step.argval,)
            if name in others:
                yield _UNKNOWN
            elif name == last:
                yield after.argval if after.opname in _LOOK_UP else _UNKNOWN
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType) and name in inner.co_freevars:
            yield from _attributes(inner, name)
