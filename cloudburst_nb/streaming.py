"""The values of a function for the elements of iterables, as `CloudFunction.imap` gives them.

Law: values and errors come in the order of the elements, and are those of one call for each, however these
were bundled; only a bundle that is lost or cancelled fails as a whole, at its first element. What is sent
when is for `reading_ahead`; once the generator is closed, all that is ahead is cancelled.
"""

from __future__ import annotations

import contextvars
import sys
from collections import deque
from collections.abc import Generator, Iterable, Iterator, Sequence
from itertools import chain, islice
from typing import TYPE_CHECKING, Any, NamedTuple, NoReturn

from cloudburst_nb.arguments import FILLED_IN, plain_arguments
from cloudburst_nb.calling import is_at_hand, rows_in
from cloudburst_nb.cancelling import cancel_all
from cloudburst_nb.failures import exception_of
from cloudburst_nb.future import CloudburstFuture
from cloudburst_nb.interrupting import shorten
from cloudburst_nb.picture import Picture
from cloudburst_nb.reading_ahead import SPAN_MS_MIN, ReadAhead, Sizing, calls_max
from cloudburst_nb.sessions import current, resume
from cloudburst_runtime.bundles import (
    BUNDLE_BYTES,
    ITEM_BYTES_MAX,
    Element,
    Returned,
    alone,
    bundle_of,
    encoded,
    value_of,
)
from cloudburst_runtime.glossary import Glossary, ItemPickles, reader
from cloudburst_runtime.messages import Args
from cloudburst_runtime.series import Series
from cloudburst_runtime.steady import monotonic
from cloudburst_runtime.triage import NUMBERS
from cloudburst_runtime.values import decode_own

if TYPE_CHECKING:
    from cloudburst_nb.client import Client
    from cloudburst_nb.function import CloudFunction

Arguments = tuple[Any, ...]
Apart = Args | Arguments
"""Those of an element that has a call of its own: encoded, unless a future is among them."""
Values = Generator[Any, None, None]


def values_of(client: Client, function: CloudFunction, iterables: Sequence[Iterable[Any]]) -> Values:
    """Of a function for each element, in the session that is in force now.

    Where calls are to come out alike each time, how they are made must not depend on how long they take.
    """
    shell = client._shell
    rows = chain(zip(*iterables, strict=False))  # a `zip` that has ended would draw from its first again
    if shell.is_recorded or shell.core.config.seed is not None or current(client):
        values = _one_by_one(client, function, rows, contextvars.copy_context())
    else:
        source = _Source(client, function, rows, all(map(is_at_hand, iterables)))
        values = _Bundling(client, function, source, rows_in(iterables)).values()
    values.__qualname__ = f"{function.name}.imap"  # type: ignore[attr-defined]
    return values


def _one_by_one(
    client: Client, function: CloudFunction, rows: Iterator[Arguments], context: contextvars.Context
) -> Values:
    """A call for each, and always as many ahead."""
    ahead: deque[CloudburstFuture] = deque()
    count, error = calls_max(client._shell.core.config), None
    context.run(resume)
    try:
        while True:
            try:
                for row in () if error else islice(rows, count - len(ahead)):
                    with function._in_use(client) as name:
                        ahead.append(context.run(client._call_plain, "function", name, row, {}, []))
            except Exception as raised:
                error = raised
            if not ahead:
                break
            ahead[0].exception()
            _show(ahead[0])
            yield ahead.popleft().get()
    finally:
        cancel_all(ahead)
    if error is not None:
        _raise(error)


class _Piece(NamedTuple):
    """A call that is under way, and its elements if it is a bundle."""

    start: int
    bundled: list[Element]
    glossary: Glossary


class _Bundling:
    """Short calls go in bundles. ``length``: how many elements there are at most; 0 if that is not known."""

    def __init__(self, client: Client, function: CloudFunction, source: _Source, length: int) -> None:
        self._client, self._function, self._source = client, function, source
        self._sizing, self._length = Sizing(), length
        self._ahead = ReadAhead(client._shell.core.config)
        self._running: dict[CloudburstFuture, _Piece] = {}
        self._arrived: deque[CloudburstFuture] = deque()
        self._ended: dict[int, tuple[CloudburstFuture, Returned]] = {}

    def values(self) -> Values:
        """One piece is drawn for each that is taken, and more only while the caller has to wait."""
        ahead = self._ahead
        try:
            while ahead.position < ahead.end:
                while self._arrived:
                    self._take(self._arrived.popleft())
                while (rest := ahead.next_rest(self._count())) is not None:
                    self._send(*rest)
                if draws := ahead.may_draw():
                    self._draw()
                if ahead.position in self._ended:
                    yield from self._next_values()
                elif not draws:
                    self._wait()
                elif not self._sizing.is_known:  # the sooner that is, the fewer calls go one by one
                    self._client._shell.loop.glance()
        finally:
            cancel_all(self._running)
        if self._source.error is not None:
            _raise(self._source.error)

    def _wait(self) -> None:
        shell = self._client._shell
        if not shell.wait(lambda: bool(self._arrived), None, self._running):
            shell.check()

    # ------------------------------------------------------------ sending

    def _count(self) -> int:
        """How many elements the next call may be for."""
        spec = self._function._newest()._packed.spec
        return 1 if spec.batching or spec.timeout is not None else self._sizing.length

    def _draw(self) -> None:
        """Send the next elements: as many as make a bundle, or as are at hand."""
        ahead, source = self._ahead, self._source
        elements, glossary, apart = source.draw(self._count())
        self._send(ahead.drawn, elements, glossary)
        if apart is not None:
            try:
                self._call(_Piece(ahead.drawn, [], []), apart)
            except Exception as error:  # what is beside a future is encoded only now
                source.error = error
        if source.error is not None or not (elements or apart):
            ahead.stop_at(ahead.drawn)

    def _send(self, start: int, elements: list[Element], glossary: Glossary) -> None:
        if len(elements) > 1 or glossary:
            self._call(_Piece(start, elements, glossary), bundle_of(elements, glossary, self._sizing.span_ms))
        elif elements:
            self._call(_Piece(start, [], []), alone(elements[0]))

    def _call(self, piece: _Piece, args: Apart) -> None:
        with self._function._in_use(self._client) as name:
            future = self._client._call_sessionless(name, args)
        self._running[future] = piece
        nbytes = args.value.nbytes if isinstance(args, Args) else 0
        self._ahead.sent(piece.start, len(piece.bundled) or 1, nbytes)
        future._subscribe(self._arrived.append)

    # ------------------------------------------------------------ receiving

    def _take(self, future: CloudburstFuture) -> None:
        """A call has ended."""
        (start, bundled, glossary), result, ahead = self._running.pop(future), future._result, self._ahead
        assert result is not None
        nbytes = 0 if result.value is None else result.value.nbytes
        nbytes += sum(len(step.stdout) + len(step.stderr) for step in result.steps)
        ahead.ended(start, nbytes)
        if result.failure is not None:
            returned = Returned([], False, result.failure, [])
        else:
            returned = Returned(*future.get()) if bundled else Returned([future], True, None, [])
        self._ended[start], count = (future, returned), len(returned.results)
        if returned.failure is not None:
            ahead.stop_at(start + count + 1)
            return
        ahead.put_back(start + count, bundled[count:], glossary)
        step, left = result.steps[-1], self._length - ahead.drawn if self._length else None
        self._sizing.note(count, step.ended - step.started, nbytes, left)

    def _next_values(self) -> Iterable[Any]:
        future, returned = self._ended.pop(self._ahead.position)
        _show(future)
        self._ahead.taken(len(returned.results))
        return _opened(future, returned) if returned.has_encoded or returned.failure else returned.results


def _opened(future: CloudburstFuture, returned: Returned) -> Iterator[Any]:
    """The values of a call; of one that is no bundle, the future stands for its only one."""
    load = reader(returned.glossary)
    for result in returned.results:
        if type(result) is bytes:
            yield future._read(load, result)
        elif type(result) is list:
            yield future._read(decode_own, value_of(result).frozen())
        else:
            yield future.get() if result is future else result
    if returned.failure is not None:
        _raise(exception_of(returned.failure))


def _raise(error: BaseException) -> NoReturn:
    shorten(error)
    raise error


def _show(future: CloudburstFuture) -> None:
    """What a call has printed and, in a notebook, drawn: the caller has no future to ask for that."""
    for step in future._steps():
        if step.stdout:
            sys.stdout.write(step.stdout)
        if step.stderr:
            sys.stderr.write(step.stderr)
        if step.figures and "IPython" in sys.modules and sys.modules["IPython"].get_ipython() is not None:
            from IPython.display import display

            for figure in step.figures:
                display(Picture(figure))  # type: ignore[no-untyped-call]


class _Source:
    """The elements, as they are when they are drawn.

    Attributes
    ----------
    error
        Why there is no further one.
    """

    def __init__(
        self, client: Client, function: CloudFunction, rows: Iterator[Arguments], is_at_hand: bool
    ) -> None:
        """``is_at_hand``: drawing takes no time and runs none of the caller's code."""
        self._settled, self._function, self._rows = client._shell.settled, function, rows
        self._is_at_hand = self._has_only_numbers = is_at_hand
        self.error: Exception | None = None

    def draw(self, count: int) -> tuple[list[Element], Glossary, Apart | None]:
        """Up to so many for a bundle; and the one after them, if that was drawn and is not for one."""
        elements: list[Element] = []
        pickles = ItemPickles(ITEM_BYTES_MAX, is_steady=self._is_at_hand)
        try:
            if self._has_only_numbers and (numbers := self._numbers(count)):
                return numbers, [], None
            return elements, pickles.glossary, self._fill(elements, pickles, count)
        except Exception as error:
            self.error = error
            return elements, pickles.glossary, None

    def _numbers(self, count: int) -> list[Any]:
        """The next ones, if nothing else is in them: they need not be looked at one by one."""
        drawn = list(islice(self._rows, count))
        if NUMBERS.issuperset(map(type, chain.from_iterable(drawn))):
            return drawn
        self._has_only_numbers, self._rows = False, chain(drawn, self._rows)
        return []

    def _fill(self, elements: list[Element], pickles: ItemPickles, count: int) -> Apart | None:
        room, until = BUNDLE_BYTES, monotonic() + SPAN_MS_MIN / 1000
        series = Series() if self._is_at_hand else None
        for row in islice(self._rows, count):
            if (nbytes := _size_if_bare(row)) is not None:
                elements.append(row)
            elif FILLED_IN.isdisjoint(map(type, row)) and (pickled := pickles.of((row, {}))):
                elements.append(pickled)
                nbytes = len(pickled)
            else:
                args = plain_arguments(self._function.name, row, {}, self._settled, series)
                if args is None or args.refs or args.value.shared or args.value.nbytes > ITEM_BYTES_MAX:
                    return args or row
                elements.append(encoded(args.value))
                nbytes = args.value.nbytes
            room -= nbytes
            if room <= 0 or monotonic() > until:
                break
        return None


def _size_if_bare(row: Arguments) -> int | None:
    """The length of its texts, if there is nothing but these and numbers, and it is small."""
    nbytes = 0
    for arg in row:
        if type(arg) is str or type(arg) is bytes:
            nbytes += len(arg)
        elif type(arg) not in NUMBERS:
            return None
    return nbytes if nbytes < ITEM_BYTES_MAX else None
