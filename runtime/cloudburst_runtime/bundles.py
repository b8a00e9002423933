"""Many short calls of one function that are made as one, a *bundle*: what it is given, and what it gives.

Law: no two of its calls have an object in common, nor does one see what is later done to its arguments or its
result. So all but numbers and texts is encoded by itself, at once, and lies in the bundle as bytes.

A bundle is a call like any other, whose one argument is named `ELEMENTS`; only the sandbox knows it for what
it is. (Task bundling: I. Raicu et al., "Falkon: a Fast and Light-weight tasK executiON framework", SC 2007.)
Its references are those of its first element: so it waits, and fails, as that would by itself.
"""

from __future__ import annotations

import pickle
from typing import Any, NamedTuple

from cloudburst_runtime.glossary import Glossary
from cloudburst_runtime.messages import Args, Failure, Inline, Ref
from cloudburst_runtime.values import Value

ELEMENTS = "<bundle>"
"""No parameter has this name."""

BUNDLE_BYTES = 250_000
"""So large one is meant to be each way."""
OVERRUN = 2
"""One ends early that has given so many times that, or has run so many times as long as it was meant to."""
ITEM_BYTES_MAX = 60_000
"""Larger arguments have a call of their own, and larger results are not copied: shared memory has them."""

Encoded = list[Any]
"""The pickle of a `Value`, and its buffers."""
Whole = tuple[Any, ...] | bytes | Encoded
"""The arguments of one call: numbers and texts as they are, else what `Args.value` would be. That is bare
bytes if it is a pickle that needs nothing but the bundle's `Glossary`."""
Holed = dict[int | None, Any]
"""Under None, `Whole` arguments with holes; by its place, what fills each: the key of a reference and whether
it is copied, or a result that is `Encoded`. (An object of a class would be slow to pickle.)"""
Element = Whole | Holed


class Returned(NamedTuple):
    """What the first calls of a bundle gave. The others have not run, but for one that has failed.

    Attributes
    ----------
    results
        Numbers and strings as they are, others as `Whole` arguments are.
    has_encoded
        Whether there are others.
    failure
        That of the call after these.
    glossary
        That of the results.
    """

    results: list[Any]
    has_encoded: bool
    failure: Failure | None
    glossary: Glossary


def bundle_of(elements: list[Element], glossary: Glossary, span_ms: float) -> Args:
    """The arguments of the call that makes these, and is meant to take so long."""
    refs = [Ref(str(ref.slot), ref.key, ref.copy) for ref in refs_of(elements[0])]
    return Args(Value(pickle.dumps(((), {ELEMENTS: (elements, glossary, span_ms)}), 5)), refs)


def alone(element: Element) -> Args:
    """The arguments of one of them that has no glossary, for a call of its own."""
    if isinstance(element, dict):
        return args_of(alone(element[None]).value, element)
    if isinstance(element, list):
        return Args(value_of(element))
    return Args(Value(element if isinstance(element, bytes) else pickle.dumps((element, {}), 5)))


def args_of(value: Value, holed: Holed) -> Args:
    """The same of arguments that are this value, with these holes."""
    inline = [Inline(at, value_of(each)) for at, each in _holes(holed) if type(each) is list]
    return Args(value, refs_of(holed), inline)


def refs_of(element: Element) -> list[Ref]:
    """The references among these arguments.

    Examples
    --------
    >>> refs_of({None: (1, None), 1: ("weights", True)}), refs_of((1, 2))
    ([Ref(slot=1, key='weights', copy=True)], [])
    """
    holes = _holes(element) if isinstance(element, dict) else ()
    return [Ref(at, *each) for at, each in holes if type(each) is tuple]


def _holes(element: Holed) -> list[tuple[int, Any]]:
    return [(at, each) for at, each in element.items() if at is not None]


def encoded(value: Value) -> Encoded:
    """A value that is not in shared memory, as it is now."""
    return [value.data, *map(bytes, value.buffers)] if value.buffers else [value.data]


def uncopied(value: Value) -> Encoded:
    """The same over its own buffers, for what is sent before anybody can change these."""
    return [value.data, *map(pickle.PickleBuffer, value.buffers)]


def value_of(pieces: Encoded) -> Value:
    """The inverse of `encoded`.

    Examples
    --------
    >>> from cloudburst_runtime.values import decode, encode
    >>> decode(value_of(encoded(encode({"a": 1}))))
    {'a': 1}
    """
    return Value(pieces[0], [memoryview(piece) for piece in pieces[1:]])
