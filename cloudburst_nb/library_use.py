"""What a function may ask of the user library, as far as its code tells.

Law: where that cannot be told, it is all. The answer only decides whether a short DAG may run as one task
(`cloudburst_runtime.client.fusing`), in which its functions would share an address for mail.
"""

from __future__ import annotations

import dis
import types
from collections.abc import Iterator
from itertools import pairwise

from cloudburst_runtime.messages import LibraryUse

_OF_THE_STORE = frozenset(("get", "put", "delete", "get_object", "put_object", "consistency", "now", "close"))
_SEE_LOCALS = frozenset(("locals", "vars", "eval", "exec", "f_locals"))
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
    if not isinstance(function, types.FunctionType) or not function.__code__.co_argcount:
        return "all"
    asked = set(_attributes(function.__code__, function.__code__.co_varnames[0]))
    if not asked:
        return "nothing"
    return "store" if asked <= _OF_THE_STORE else "all"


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
                yield after.argval if after.opname in ("LOAD_ATTR", "LOAD_METHOD") else _UNKNOWN
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType) and name in inner.co_freevars:
            yield from _attributes(inner, name)
