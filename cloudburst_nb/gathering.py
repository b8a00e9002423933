"""Waiting for the futures of many calls together, and cancelling them.

Law: an interrupt of the wait gives up all calls that were waited for, a time-out none of them.
"""

from __future__ import annotations

import contextlib
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Any, NamedTuple, overload

from cloudburst_nb.calling import Caller
from cloudburst_nb.cancelling import cancel_all, give_up
from cloudburst_nb.errors import CallTimeout
from cloudburst_nb.future import CloudburstFuture
from cloudburst_nb.part import Part
from cloudburst_nb.typed import R
from cloudburst_runtime import inplace
from cloudburst_runtime.seconds import to_wait
from cloudburst_runtime.steady import monotonic


class DoneAndNotDone(NamedTuple):
    """What `Client.wait` returns: two sets of futures."""

    done: set[CloudburstFuture]
    not_done: set[CloudburstFuture]


class Futures(Caller):
    """What a client does with many futures."""

    @overload
    def gather(
        self,
        futures: Iterable[CloudburstFuture[R]],
        /,
        *,
        timeout: float | None = None,
        progress: bool = False,
    ) -> list[R]: ...
    @overload
    def gather(self, *futures: Any, timeout: float | None = None, progress: bool = False) -> list[Any]: ...
    def gather(self, *futures: Any, timeout: float | None = None, progress: bool = False) -> list[Any]:
        """The values of futures or parts (or iterables of these), in order; the first failure is raised.

        Parameters
        ----------
        timeout
            Seconds for all of them together; None: as long as it takes. An interrupt cancels them all.
        progress
            Show meanwhile how far they are, as `progress` does.

        Raises
        ------
        CallTimeout
            If they are not done in time; the calls go on.
        Exception
            What the first call that failed raised.

        Examples
        --------
        >>> cb.gather(square.map(range(3)))
        [0, 1, 4]
        """
        asked = _flat(futures, (CloudburstFuture, Part))
        wanted = [each.future if type(each) is Part else each for each in asked]
        deadline = _deadline(timeout)
        if progress:
            self.progress(wanted, timeout=timeout)
        try:
            self._wait_for_all(wanted, _left(deadline))
            if deadline is None:
                return [each.get() for each in asked]
            return [each.get(_left(deadline)) for each in asked]
        except KeyboardInterrupt:
            give_up(wanted)
            raise
        except CallTimeout as error:
            if any(future._exception is error for future in wanted):
                raise  # a call's own time-out, and not that of this wait
            calls = set(wanted)
            late = sum(not future._is_done() for future in calls)
            raise CallTimeout(
                f"{late} of {len(calls)} calls are not done in {timeout:g} s; they go on"
            ) from None

    def _wait_for_all(self, wanted: list[CloudburstFuture], timeout: float | None) -> None:
        """Wait in one piece, until all are done or one has failed that is not behind one under way."""
        position, count = 0, len(wanted)

        def done() -> bool:
            nonlocal position
            while position < count:
                result = wanted[position]._result
                if result is None:
                    return False
                if result.failure is not None:
                    return True
                position += 1
            return True

        if all(future._client is self for future in wanted):
            self._shell.wait(done, timeout, wanted)

    def progress(self, *futures: Any, timeout: float | None = None) -> list[CloudburstFuture]:
        """Wait for futures (or iterables of futures) and show, per function, how far they are.

        In a notebook that is a live display, in a terminal a line; elsewhere one line at the end. An
        interrupt cancels the calls.

        Parameters
        ----------
        timeout
            Seconds to wait for all of them.

        Returns
        -------
        list of CloudburstFuture
            All of them, done; what a call raised is for its own ``get()`` to raise.

        Raises
        ------
        CallTimeout
            If not all are done in time; they go on.

        Examples
        --------
        >>> futures = cb.progress(square.map(range(100)))
        >>> futures[99].get()
        9801
        """
        wanted = _flat(futures)
        try:
            from cloudburst_nb.display.progress import watch  # an interrupt may come here, too

            if inplace.home and timeout is None:  # nobody watches a function, and it may have to run them
                self.wait(future for future in wanted if future._client is self)
            return watch(wanted, timeout)
        except KeyboardInterrupt:
            give_up(wanted)
            raise

    def as_completed(
        self, futures: Iterable[CloudburstFuture[R]], timeout: float | None = None
    ) -> Iterator[CloudburstFuture[R]]:
        """Futures as they are done, as in ``concurrent.futures``. An interrupt of the wait cancels the rest.

        Parameters
        ----------
        timeout
            Seconds for all of them together; None: as long as it takes.

        Raises
        ------
        CallTimeout
            If not all are done in time; the calls go on.

        Examples
        --------
        >>> sorted(future.get() for future in cb.as_completed(square.map([1, 2, 3])))
        [1, 4, 9]
        """
        wanted = dict.fromkeys(_flat((futures,)))
        del futures  # results may be large: who has got one says how long it is kept
        count, deadline = len(wanted), _deadline(timeout)
        with _arrivals(wanted) as arrived:
            while wanted:
                try:
                    in_time = self._shell.wait(lambda: bool(arrived), _left(deadline), wanted)
                except KeyboardInterrupt:
                    give_up(wanted)
                    raise
                if not in_time:
                    self._shell.check()
                    raise CallTimeout(f"{len(wanted)} of {count} calls are not done in {timeout:g} s")
                del wanted[arrived[0]]
                yield arrived.popleft()

    def wait(
        self, futures: Any, timeout: float | None = None, return_when: str = "ALL_COMPLETED"
    ) -> DoneAndNotDone:
        """Wait for futures; (done, not done), as in ``concurrent.futures``. An interrupt cancels them.

        Parameters
        ----------
        timeout
            Seconds to wait at most; None: as long as it takes.
        return_when
            ``"ALL_COMPLETED"``, ``"FIRST_COMPLETED"`` or ``"FIRST_EXCEPTION"``.

        Raises
        ------
        ValueError
            For another word. A time-out raises nothing: what is not done is in the second set.

        Examples
        --------
        >>> done, not_done = cb.wait(square.map([1, 2, 3]))
        >>> len(done), len(not_done)
        (3, 0)
        """
        succeeded = 0

        def has_failed_or_ended() -> bool:
            nonlocal succeeded
            at = succeeded  # another thread may ask as well, on behalf of this one
            while at < len(arrived):
                if (result := arrived[at]._result) is not None and result.failure is not None:
                    return True
                succeeded = at = at + 1
            return at >= len(wanted)

        enough: dict[str, Callable[[], bool]] = {
            "ALL_COMPLETED": lambda: len(arrived) >= len(wanted),
            "FIRST_COMPLETED": lambda: bool(arrived),
            "FIRST_EXCEPTION": has_failed_or_ended,
        }
        if return_when not in enough:
            raise ValueError(f"return_when must be one of {', '.join(enough)}, not {return_when!r}")
        timeout = to_wait(timeout)
        wanted = list(dict.fromkeys(_flat((futures,))))
        with _arrivals(wanted) as arrived:
            try:
                if wanted:
                    self._shell.wait(enough[return_when], timeout, wanted)
            except KeyboardInterrupt:
                give_up(wanted)
                raise
        done = {future for future in wanted if future._is_done()}
        return DoneAndNotDone(done, set(wanted) - done)

    def cancel(self, *futures: Any) -> int:
        """Give up futures (or iterables of futures), as `CloudburstFuture.cancel` does each.

        Executors hear of all at once. In a loop it takes longer, and an executor whose call is interrupted
        begins the next one, though that is about to be cancelled too.

        Returns
        -------
        int
            How many of them are cancelled, now or before; the others had an outcome already.

        Raises
        ------
        TypeError
            If something else is among them; none is cancelled then.

        Examples
        --------
        >>> import time
        >>> nap = cb.function(lambda seconds: time.sleep(seconds), name="nap")
        >>> cb.cancel(nap.map([60] * 100))
        100
        """
        wanted = dict.fromkeys(_flat(futures))
        cancel_all(wanted)
        return sum(future.cancelled() for future in wanted)


@contextlib.contextmanager
def _arrivals(futures: Collection[CloudburstFuture]) -> Iterator[deque[CloudburstFuture]]:
    """Those that are done, in the order in which they are. Afterwards the others forget that somebody waited:
    a call that goes on would keep what arrived, with its results, for as long."""
    arrived: deque[CloudburstFuture] = deque()
    try:
        _subscribe(futures, arrived)
        yield arrived
    finally:
        for future in futures:
            future._unsubscribe(arrived.append)


def _subscribe(futures: Iterable[CloudburstFuture], arrived: deque[CloudburstFuture]) -> None:
    """By itself, for the frame of who waits would keep the last one."""
    for future in futures:
        future._subscribe(arrived.append)


def _flat(futures: Iterable[Any], kinds: tuple[type, ...] = (CloudburstFuture,)) -> list[Any]:
    flat: list[Any] = []
    for item in futures:
        if isinstance(item, kinds):
            flat.append(item)
        elif isinstance(item, Iterable) and not isinstance(item, str | bytes):
            flat += _flat(item, kinds)
        else:
            instead = ": give its .future" if isinstance(item, Part) else ""
            if isinstance(futures, dict) or hasattr(futures, "columns"):
                instead = ": of a dict or a data frame, give the values"
            raise TypeError(f"expected futures, or iterables of futures, not {type(item).__name__}{instead}")
    return flat


def _deadline(timeout: float | None) -> float | None:
    seconds = to_wait(timeout)
    return None if seconds is None else monotonic() + seconds


def _left(deadline: float | None) -> float | None:
    return None if deadline is None else max(0.0, deadline - monotonic())
