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
Holed = dict[Any, Any]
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
    refs = [Ref(str(at), *each) for at, each in _holes(elements[0], tuple)]
    return Args(Value(pickle.dumps(((), {ELEMENTS: (elements, glossary, span_ms)}), 5)), refs)


def alone(element: Element) -> Args:
    """The arguments of one of them that has no glossary, for a call of its own."""
    if isinstance(element, dict):
        refs = [Ref(at, *each) for at, each in _holes(element, tuple)]
        inline = [Inline(at, value_of(each)) for at, each in _holes(element, list)]
        return Args(alone(element[None]).value, refs, inline)
    if isinstance(element, list):
        return Args(value_of(element))
    return Args(Value(element if isinstance(element, bytes) else pickle.dumps((element, {}), 5)))


def holed(whole: Whole, refs: list[Ref], inline: list[Inline]) -> Holed:
    """The element that is these `Args`, of which none is large.

    Examples
    --------
    >>> element = holed((1, None), [Ref(1, "weights")], [])
    >>> alone(element).refs, keys_in([element, (1, 2)])
    ([Ref(slot=1, key='weights', copy=True)], {'weights'})
    """
    element: Holed = {None: whole}
    for ref in refs:
        element[ref.slot] = ref.key, ref.copy
    for given in inline:
        element[given.slot] = encoded(given.value)
    return element


def keys_in(elements: list[Element]) -> set[str]:
    """Those that their references name."""
    return {key for element in elements for _, (key, _) in _holes(element, tuple)}


def _holes(element: Element, kind: type) -> list[tuple[Any, Any]]:
    """The places of those that are filled with this kind of thing, and that."""
    if type(element) is not dict:
        return []
    return [(at, each) for at, each in element.items() if at is not None and type(each) is kind]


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
