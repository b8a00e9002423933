"""The values of a function for the elements of iterables, as `CloudFunction.imap` gives them.

Law: values and errors come in the order of the elements, and are those of one call for each, however these
were bundled. What is sent when is for `reading_ahead`; once the caller stops, all that is ahead is cancelled.
"""

from __future__ import annotations

import contextvars
import pickle
import sys
from collections import deque
from collections.abc import Generator, Iterable, Iterator, Sequence
from itertools import chain, islice
from typing import Any, NamedTuple

from cloudburst_nb.arguments import plain_arguments
from cloudburst_nb.calling import Caller, is_at_hand, rows_in
from cloudburst_nb.cancelling import cancel_all
from cloudburst_nb.failures import exception_of
from cloudburst_nb.future import CloudburstFuture
from cloudburst_nb.interrupting import shorten
from cloudburst_nb.reading_ahead import ROWS_MAX, SPAN_MS_MIN, Pace, ReadAhead, calls_max
from cloudburst_nb.sessions import current, resume
from cloudburst_runtime.bundles import (
    BUNDLE_BYTES,
    ITEM_BYTES_MAX,
    Given,
    Row,
    alone,
    bundle_of,
    encoded,
    value_of,
)
from cloudburst_runtime.messages import Args, FunctionSpec
from cloudburst_runtime.parted import PlainPickles
from cloudburst_runtime.series import Series
from cloudburst_runtime.steady import monotonic
from cloudburst_runtime.triage import NUMBERS

Arguments = tuple[Any, ...]
Values = Generator[Any, None, None]


def values_of(client: Caller, spec: FunctionSpec, iterables: Sequence[Iterable[Any]]) -> Values:
    """Of a function for each element, in the session that is in force now.

    Where calls are to come out alike each time, how they are made must not depend on how long they take.
    """
    shell = client._shell
    rows = chain(zip(*iterables, strict=False))  # a `zip` that has ended would draw from its first again
    if shell.is_recorded or shell.core.config.seed is not None or current(client):
        values = _one_by_one(client, spec.name, rows, contextvars.copy_context())
    else:
        source = _Source(client, spec.name, rows, all(map(is_at_hand, iterables)))
        pace = Pace(1 if spec.batching or spec.timeout is not None else ROWS_MAX)
        values = _Bundling(client, spec.name, source, pace, rows_in(iterables)).values()
    values.__qualname__ = f"{spec.name}.imap"  # type: ignore[attr-defined]
    return values


def _one_by_one(client: Caller, name: str, rows: Iterator[Arguments], context: contextvars.Context) -> Values:
    """A call for each, and always as many ahead."""
    ahead: deque[CloudburstFuture] = deque()
    count, error = calls_max(client._shell.core.config), None
    context.run(resume)
    try:
        while True:
            try:
                for row in () if error else islice(rows, count - len(ahead)):
                    ahead.append(context.run(client._call_plain, "function", name, row, {}, []))
            except Exception as raised:
                error = raised
            if not ahead:
                break
            ahead[0].exception()
            _show_printed(ahead[0])
            yield ahead.popleft().get()
    finally:
        cancel_all(ahead)
    if error is not None:
        shorten(error)
        raise error


class _Piece(NamedTuple):
    """A call that is under way; ``rows``: of a bundle."""

    start: int
    rows: list[Row] | None


class _Bundling:
    """Short calls go in bundles. ``length``: how many elements there are at most; 0 if that is not known."""

    def __init__(self, client: Caller, name: str, source: _Source, pace: Pace, length: int) -> None:
        self._client, self._name, self._source = client, name, source
        self._pace, self._length = pace, length
        self._ahead = ReadAhead(client._shell.core.config)
        self._running: dict[CloudburstFuture, _Piece] = {}
        self._arrived: deque[CloudburstFuture] = deque()
        self._ended: dict[int, tuple[CloudburstFuture, Given | None]] = {}
        self._error: Exception | None = None
        """Why there is no further element."""

    def values(self) -> Values:
        """One piece is drawn for each that is taken, and more only while the caller has to wait."""
        ahead = self._ahead
        try:
            while ahead.position < ahead.end:
                while self._arrived:
                    self._take(self._arrived.popleft())
                while (rest := ahead.next_rest(self._pace.rows)) is not None:
                    self._send_rows(*rest)
                if draws := ahead.may_draw():
                    self._draw()
                if ahead.position in self._ended:
                    yield from self._next_values()
                elif not draws:
                    self._wait()
                elif not self._pace.is_known:
                    self._client._shell.loop.glance()
        finally:
            cancel_all(self._running)
        if self._error is not None:
            shorten(self._error)
            raise self._error

    def _wait(self) -> None:
        shell = self._client._shell
        if not shell.wait(lambda: bool(self._arrived), None, self._running):
            shell.check()

    # ------------------------------------------------------------ sending

    def _draw(self) -> None:
        """Send the next elements: as many as make a bundle, or as are at hand."""
        rows: list[Row] = []
        apart, ahead = None, self._ahead
        try:
            apart = self._source.fill(rows, self._pace.rows)
        except Exception as error:
            self._error = error
        self._send_rows(ahead.drawn, rows)
        if apart is not None:
            try:
                self._call(_Piece(ahead.drawn, None), apart)
            except Exception as error:  # what is beside a future is encoded only now
                self._error = error
        if self._error is not None or not (rows or apart):
            ahead.stop_at(ahead.drawn)

    def _send_rows(self, start: int, rows: list[Row]) -> None:
        if len(rows) > 1:
            self._call(_Piece(start, rows), bundle_of(rows, self._pace.span_ms))
        elif rows:
            self._call(_Piece(start, None), alone(rows[0]))

    def _call(self, piece: _Piece, args: Args | Arguments) -> None:
        future = self._client._call_outside(self._name, args)
        nbytes = args.value.nbytes if isinstance(args, Args) else 0
        self._running[future] = piece
        self._ahead.sent(piece.start, len(piece.rows) if piece.rows else 1, nbytes)
        future._subscribe(self._arrived.append)

    # ------------------------------------------------------------ receiving

    def _take(self, future: CloudburstFuture) -> None:
        """A call has ended."""
        (start, rows), result, ahead = self._running.pop(future), future._result, self._ahead
        assert result is not None
        nbytes = 0 if result.value is None else result.value.nbytes
        ahead.ended(start, nbytes)
        given = Given(*future.get()) if rows and future.exception() is None else None
        self._ended[start] = future, given
        count = 1 if given is None else len(given.results)
        if result.failure is not None or (rows and given is None):
            ahead.stop_at(start + 1)
        elif given is not None and given.failure is not None:
            ahead.stop_at(start + count + 1)
        else:
            ahead.put_back(start + count, rows[count:] if rows else [])
            step, left = result.steps[-1], self._length - ahead.drawn if self._length else None
            self._pace.note(count, step.ended - step.started, nbytes, left)

    def _next_values(self) -> Iterable[Any]:
        future, given = self._ended.pop(self._ahead.position)
        _show_printed(future)
        self._ahead.taken(1 if given is None else len(given.results))
        if given is None:
            return [future.get()]
        return _opened(future, given) if given.has_encoded or given.failure else given.results


def _opened(future: CloudburstFuture, given: Given) -> Iterator[Any]:
    for result in given.results:
        if type(result) is bytes:
            yield pickle.loads(result)
        else:
            yield future._decoded(value_of(result)) if type(result) is list else result
    if given.failure is not None:
        error = exception_of(given.failure)
        shorten(error)
        raise error


def _show_printed(future: CloudburstFuture) -> None:
    """The caller has no future to ask for that."""
    for step in future._result.steps if future._result else ():
        if step.stdout:
            sys.stdout.write(step.stdout)
        if step.stderr:
            sys.stderr.write(step.stderr)


class _Source:
    """The elements, as they are when they are drawn.

    ``is_at_hand``: drawing takes no time and runs none of the caller's code.
    """

    def __init__(self, client: Caller, name: str, rows: Iterator[Arguments], is_at_hand: bool) -> None:
        self._settled, self._name, self._rows = client._shell.settled, name, rows
        self._is_at_hand = self._had_numbers = is_at_hand

    def fill(self, rows: list[Row], count: int) -> Args | Arguments | None:
        """Add up to so many. Returns the element after them, if it was drawn and needs a call of its own."""
        if self._had_numbers:
            drawn = list(islice(self._rows, count))
            if NUMBERS.issuperset(map(type, chain.from_iterable(drawn))):
                rows += drawn
                return None
            self._had_numbers, self._rows = False, chain(drawn, self._rows)
        room, until = BUNDLE_BYTES, monotonic() + SPAN_MS_MIN / 1000
        plain, series = PlainPickles(ITEM_BYTES_MAX), Series() if self._is_at_hand else None
        for row in islice(self._rows, count):
            if (nbytes := _size_if_bare(row)) < ITEM_BYTES_MAX:
                rows.append(row)
            elif (pickled := plain.of((row, {}))) is not None:
                rows.append(pickled)
                nbytes = len(pickled)
            else:
                args = plain_arguments(self._name, row, {}, self._settled, series)
                if args is None or args.refs or args.value.shared or args.value.nbytes > ITEM_BYTES_MAX:
                    return args or row
                rows.append(encoded(args.value))
                nbytes = args.value.nbytes
            room -= nbytes
            if room <= 0 or monotonic() > until:
                break
        return None


def _size_if_bare(row: Arguments) -> int:
    """The length of its texts; if there is more in it than these and numbers, `ITEM_BYTES_MAX`."""
    nbytes = 0
    for arg in row:
        if type(arg) is str or type(arg) is bytes:
            nbytes += len(arg)
        elif type(arg) not in NUMBERS:
            return ITEM_BYTES_MAX
    return nbytes
