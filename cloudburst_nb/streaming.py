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

from cloudburst_nb.calling import is_at_hand, rows_in
from cloudburst_nb.cancelling import cancel_all
from cloudburst_nb.elements import Apart, Arguments, Drawn, Source
from cloudburst_nb.failures import exception_of
from cloudburst_nb.future import CloudburstFuture
from cloudburst_nb.interrupting import shorten
from cloudburst_nb.picture import Picture
from cloudburst_nb.reading_ahead import ReadAhead, Sizing, calls_max
from cloudburst_nb.sessions import current, resume
from cloudburst_runtime.bundles import Element, Returned, alone, bundle_of, value_of
from cloudburst_runtime.glossary import Glossary, reader
from cloudburst_runtime.messages import Args
from cloudburst_runtime.series import Series
from cloudburst_runtime.shell.repeats import unchanging
from cloudburst_runtime.values import decode_own

if TYPE_CHECKING:
    from cloudburst_nb.client import Client
    from cloudburst_nb.function import CloudFunction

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
        source = Source(client, function, rows, all(map(is_at_hand, iterables)))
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


_Call = tuple[_Piece, Apart]


class _Bundling:
    """Short calls go in bundles. ``length``: how many elements there are at most; 0 if that is not known."""

    def __init__(self, client: Client, function: CloudFunction, source: Source, length: int) -> None:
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
                    self._send([self._packed(*rest)])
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
        return self._sizing.length if self._may_bundle() else 1

    def _may_bundle(self) -> bool:
        spec = self._function._newest()._packed.spec
        return not spec.batching and spec.timeout is None

    def _draw(self) -> None:
        """Send the next elements: as many as make a bundle, or as are at hand."""
        drawn = self._source.draw(self._count())  # its code may make a namesake: no name is taken yet
        with unchanging(drawn.large):
            self._send(self._calls_from(drawn))

    def _calls_from(self, drawn: Drawn) -> Iterator[_Call]:
        """For these; and if one goes by itself, for as many more as there is room for, to leave with it."""
        ahead, source = self._ahead, self._source
        while True:
            elements, glossary, apart, _ = drawn
            if elements:
                yield self._packed(ahead.drawn, elements, glossary)
            if isinstance(apart, Args):
                yield _Piece(ahead.drawn, [], []), apart
            elif apart is not None:
                self._send_with_futures(ahead.drawn, apart)
            if source.error is not None or not (elements or apart):
                ahead.stop_at(ahead.drawn)
            is_single = apart is not None or not self._may_bundle()
            if not (is_single and source.is_at_hand and ahead.may_draw()):
                return
            drawn = source.draw(self._count())

    def _send_with_futures(self, start: int, row: Arguments) -> None:
        try:
            self._send([(_Piece(start, [], []), row)])
        except Exception as error:  # what is beside them is encoded only now
            self._source.error = error
            self._ahead.stop_at(start)

    def _packed(self, start: int, elements: list[Element], glossary: Glossary) -> _Call:
        if len(elements) == 1 and not glossary:
            return _Piece(start, [], []), alone(elements[0])
        return _Piece(start, elements, glossary), bundle_of(elements, glossary, self._sizing.span_ms)

    def _send(self, calls: Iterable[_Call]) -> None:
        leaving: deque[_Piece] = deque()

        def noted() -> Iterator[Apart]:
            for piece, args in calls:
                nbytes = args.value.nbytes if isinstance(args, Args) else 0
                self._ahead.sent(piece.start, len(piece.bundled) or 1, nbytes)
                leaving.append(piece)
                yield args

        rows, series = noted(), Series()
        with self._function._in_use(self._client) as name:
            while made := self._client._call_together(name, rows, 0, None, series):
                for future in made:
                    self._running[future] = leaving.popleft()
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
