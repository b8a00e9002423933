"""The elements of an `imap`, as they travel: in a bundle (`bundles`), or in a call of their own.

Law: each is encoded before the next is drawn, for it may be the same array with other numbers in it. Nothing
is sent from here, and no future is waited for.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain, islice
from typing import TYPE_CHECKING, Any, NamedTuple

from cloudburst_nb.arguments import FILLED_IN, NO_INLINE, NO_REFS, encode_arguments, given_by
from cloudburst_nb.reading_ahead import SPAN_MS_MIN
from cloudburst_nb.reference import CloudburstReference
from cloudburst_runtime.bundles import BUNDLE_BYTES, ITEM_BYTES_MAX, Element, Whole, encoded, holed
from cloudburst_runtime.glossary import Glossary, ItemPickles
from cloudburst_runtime.messages import Args, Inline, Ref
from cloudburst_runtime.series import Series
from cloudburst_runtime.steady import monotonic
from cloudburst_runtime.triage import NUMBERS
from cloudburst_runtime.values import Value

if TYPE_CHECKING:
    from cloudburst_nb.client import Client
    from cloudburst_nb.function import CloudFunction

Arguments = tuple[Any, ...]
Apart = Args | Arguments
"""Those of an element that has a call of its own: encoded, unless a future among them has no value here."""


class Drawn(NamedTuple):
    """Elements for a bundle; and the one after them, if that was drawn and is not for one.

    ``large``: that as it was given, if it is too large. The next ones may have the same arrays.
    """

    elements: list[Element]
    glossary: Glossary
    apart: Apart | None = None
    large: Arguments = ()


class Source:
    """The elements, as they are when they are drawn.

    Attributes
    ----------
    is_at_hand
        Whether drawing takes no time and runs none of the caller's code.
    error
        Why there is no further one.
    """

    def __init__(
        self, client: Client, function: CloudFunction, rows: Iterator[Arguments], is_at_hand: bool
    ) -> None:
        self._client, self._function, self._rows = client, function, rows
        self.is_at_hand = self._has_only_numbers = is_at_hand
        self.error: Exception | None = None

    def draw(self, count: int) -> Drawn:
        """Up to so many; none if there are no more."""
        elements: list[Element] = []
        pickles = ItemPickles(ITEM_BYTES_MAX, is_steady=self.is_at_hand)
        try:
            if self._has_only_numbers and (numbers := self._numbers(count)):
                return Drawn(numbers, [])
            return self._fill(elements, pickles, count)
        except Exception as error:
            self.error = error
            return Drawn(elements, pickles.glossary)

    def _numbers(self, count: int) -> list[Any]:
        """The next ones, if nothing else is in them: they need not be looked at one by one."""
        drawn = list(islice(self._rows, count))
        if NUMBERS.issuperset(map(type, chain.from_iterable(drawn))):
            return drawn
        self._has_only_numbers, self._rows = False, chain(drawn, self._rows)
        return []

    def _fill(self, elements: list[Element], pickles: ItemPickles, count: int) -> Drawn:
        room, until = BUNDLE_BYTES, monotonic() + SPAN_MS_MIN / 1000
        series = Series() if self.is_at_hand else None
        whole: Whole
        for row in islice(self._rows, count):
            refs, inline, is_large = NO_REFS, NO_INLINE, False
            if (nbytes := _size_if_bare(row)) is None and not FILLED_IN.isdisjoint(map(type, row)):
                if (parts := self._with_holes(row)) is None:
                    return Drawn(elements, pickles.glossary, row)
                row, refs, inline = parts
                for given in inline:
                    is_large |= _is_large(given.value)
                    room -= given.value.nbytes
                nbytes = _size_if_bare(row)
            if nbytes is not None and not is_large:
                whole = row
            elif not is_large and (pickled := pickles.of((row, {}))):
                whole, nbytes = pickled, len(pickled)
            else:
                value = encode_arguments(self._function.name, row, {}, self._client._shell.settled, series)
                if is_large or _is_large(value):
                    return Drawn(elements, pickles.glossary, Args(value, refs, inline), row)
                whole, nbytes = encoded(value), value.nbytes
            elements.append(holed(whole, refs, inline) if refs or inline else whole)
            room -= nbytes
            if room <= 0 or monotonic() > until:
                break
        return Drawn(elements, pickles.glossary)

    def _with_holes(self, row: Arguments) -> tuple[Arguments, list[Ref], list[Inline]] | None:
        """With None for references and futures, and what fills these holes; unless a future has no value."""
        own, refs, inline = [*row], [], []
        for at, arg in enumerate(row):
            if type(arg) is CloudburstReference:
                refs.append(Ref(at, arg.key, arg.copy))
            elif type(arg) not in FILLED_IN:
                continue
            elif (value := given_by(self._client, arg, ITEM_BYTES_MAX)) is not None:
                inline.append(Inline(at, value))
            else:
                return None
            own[at] = None
        return tuple(own), refs, inline


def _is_large(value: Value) -> bool:
    return value.shared is not None or value.nbytes > ITEM_BYTES_MAX


def _size_if_bare(row: Arguments) -> int | None:
    """The length of its texts, if there is nothing but these and numbers, and it is small."""
    nbytes = 0
    for arg in row:
        if type(arg) is str or type(arg) is bytes:
            nbytes += len(arg)
        elif type(arg) not in NUMBERS:
            return None
    return nbytes if nbytes < ITEM_BYTES_MAX else None
