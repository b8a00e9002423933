"""Many short calls of one function that are made as one, a *bundle*: what it is given, and what it gives.

Law: no two of its calls have an object in common, nor does one see what is later done to its arguments or its
result. So all but numbers and texts is encoded by itself, at once, and lies in the bundle as bytes.

A bundle is a call like any other, whose one argument is named `ELEMENTS`; only the sandbox knows it for what
it is. (Task bundling: I. Raicu et al., "Falkon: a Fast and Light-weight tasK executiON framework", SC 2007.)
"""

from __future__ import annotations

import pickle
from typing import Any, NamedTuple

from cloudburst_runtime.glossary import Glossary
from cloudburst_runtime.messages import Args, Failure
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
Element = tuple[Any, ...] | bytes | Encoded
"""The arguments of one call: numbers and texts as they are, else what `Args.value` would be. That is bare
bytes if it is a pickle that needs nothing but the bundle's `Glossary`."""


class Returned(NamedTuple):
    """What the first calls of a bundle gave. The others have not run, but for one that has failed.

    Attributes
    ----------
    results
        Numbers and strings as they are, others as in a `Element`.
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
    return Args(Value(pickle.dumps(((), {ELEMENTS: (elements, glossary, span_ms)}), 5)))


def alone(element: Element) -> Args:
    """The arguments of one of them that has no glossary, for a call of its own."""
    if isinstance(element, list):
        return Args(value_of(element))
    return Args(Value(element if isinstance(element, bytes) else pickle.dumps((element, {}), 5)))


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
