"""The future of one call.

Law: a future is resolved once, by the client's loop, with the raw result; the value is decoded when it is
first asked for, in the thread that asks. What a future shows of its call it was told by messages; it never
asks anybody.
"""

from __future__ import annotations

import contextlib
import contextvars
import sys
import threading
from collections.abc import Callable, Generator
from functools import partial
from typing import TYPE_CHECKING, Any, Generic, SupportsIndex, cast

import msgspec

from cloudburst_nb.display.amounts import duration
from cloudburst_nb.elsewhere import FUTURE, no_value, told
from cloudburst_nb.errors import CallCancelled, CallTimeout, SerializationError
from cloudburst_nb.failures import exception_of
from cloudburst_nb.interrupting import refusing, shorten
from cloudburst_nb.part import Part
from cloudburst_nb.past import PastCall
from cloudburst_nb.picture import Picture
from cloudburst_nb.sessions import resume
from cloudburst_nb.typed import T_co
from cloudburst_runtime.anna.results import result_key
from cloudburst_runtime.client.parts import Apart
from cloudburst_runtime.errors import fails
from cloudburst_runtime.laps import unfolded
from cloudburst_runtime.messages import Result, Running, Step
from cloudburst_runtime.parted import Index, pick
from cloudburst_runtime.seconds import to_wait
from cloudburst_runtime.values import Value, decode_own

if TYPE_CHECKING:
    from cloudburst_nb.calling import Caller
    from cloudburst_runtime.shell.loop import Loop
else:
    Caller = Any  # ``help(future)`` looks up what a struct is annotated with

_UNSET: Any = object()
_check_timeout = refusing(to_wait)


@no_value
@told(FUTURE)
class CloudburstFuture(msgspec.Struct, Generic[T_co], eq=False, weakref=True):
    """What a call will return.

    Futures are made by calling a cloud function or a DAG; do not construct them. Each keeps its result as it
    arrived, for calls that get it as an argument: besides a large value that you have got from it, that takes
    as much memory again, until the future is gone (``del future``).

    Attributes
    ----------
    timings : dict
        Seconds: ``queued`` (waiting in executors), ``transfer`` (on the way there and back), ``run`` (in
        user code), ``total``, and ``return``, what of the transfer was the way back (unknown to a client on
        another host). If it took long to load the function there, such as for the ``__init__`` of a class,
        ``load`` is what of ``queued`` went into that; imports of more than a second count there, also those
        in the function's own code. For a DAG also ``nodes``, the same per function. Empty
        until it is done. In a runtime that is up with ``trace=True`` a call has ``stages`` besides, in
        their order; those of a DAG are added up along its critical path.
    stdout, stderr : str
        What the call has printed; live while a long call runs, complete when it is done.
    figures : list of Picture
        What it has shown with ``pyplot.show()``, once it is done: the bytes of a PNG each, which a notebook
        shows as a picture.
    node_states : dict
        Function name → ``"waiting"``, ``"running"``, ``"done"`` or ``"failed"``; ``"cancelled"`` is what had
        not ended when the call failed or was given up, and what a race has done without, raised or not.

    Examples
    --------
    >>> future = square(3)
    >>> future.get(timeout=5)
    9
    >>> future.done(), future.node_states
    (True, {'square': 'done'})
    """

    _client: Caller
    _number: int
    _target: str
    _nodes: list[str]
    _submitted: float
    _ended: float = 0.0
    _key: str | None = None
    _published: bool = False
    _result: Result | None = None
    _value: Any = _UNSET
    _exception: BaseException | None = None
    _callbacks: list[tuple[contextvars.Context, Callable[[CloudburstFuture], object]]] | None = None
    _subscribers: list[Callable[[CloudburstFuture], None]] | None = None
    _box: list[Result] | None = None
    _news: dict[int, Running] | None = None
    _refs: tuple[str, ...] = ()
    _detached: bool = False
    _passed: set[int] | None = None
    """The nodes that joins have told of while they waited, and those of legs."""
    _apart: Apart | None = None

    __copy__ = None  # a struct's own would make a future that nobody resolves

    # ------------------------------------------------------------ told by the client's loop

    def resolve(self, result: Result, at: float) -> Callable[[], None] | None:
        """Take the outcome (called once, by the loop)."""
        self._ended = at
        self._result = result
        self._client._journal.note(self._target, self._nodes, self._submitted, at, result)
        subscribers, self._subscribers = self._subscribers, None  # they may hold other calls' arguments
        for subscriber in subscribers or ():
            subscriber(self)
        return self._call_back if self._callbacks else None

    def observe(self, running: Running) -> None:
        """Take news of a call that runs (called by the loop)."""
        if running.waits:
            if self._passed is None:
                self._passed = set()
            self._passed.update(running.done)
            return
        if self._news is None:
            self._news = {}
        self._news[running.node] = running

    def abandon(self, since: float) -> None:
        """A function that began then was interrupted: if it has made this call, that is given up."""
        if self._submitted >= since:
            self._give_up()

    def _call_back(self) -> None:
        callbacks, self._callbacks = self._callbacks, None
        for context, callback in callbacks or ():
            context.run(resume)
            context.run(self._tell, callback)

    def _tell(self, callback: Callable[[CloudburstFuture], object]) -> None:
        """Call it back. Its context is that of the cell that asked for it, which is shown what it raises."""
        try:
            callback(self)
        except BaseException as error:  # `get` raises what the function has, a SystemExit too
            if type(error) is KeyboardInterrupt and threading.current_thread() is threading.main_thread():
                raise
            shorten(error)
            sys.excepthook(*sys.exc_info())

    def _is_done(self) -> bool:
        return self._result is not None

    # ------------------------------------------------------------ outcome

    def get(self, timeout: float | None = None) -> T_co:
        """Wait for the call and return its value.

        Parameters
        ----------
        timeout
            Seconds to wait; None waits as long as it takes.

        An interrupt of the wait cancels the call, unless it is detached (`detach`).

        Raises
        ------
        CallTimeout
            If there is no result in time. The call goes on; ``get`` again, or ``cancel``.
        Exception
            What user code raised, as its own type, with the remote traceback as its cause.
        CallCancelled, ExecutorLost, SerializationError, RuntimeUnavailable
            If there will be no result.

        Examples
        --------
        >>> square(4).get(timeout=5)
        16
        >>> square("four").get()
        Traceback (most recent call last):
            ...
        TypeError: can't multiply sequence by non-int of type 'str'
        """
        if self._result is None:
            self._wait(timeout)
        elif timeout is not None:
            _check_timeout(timeout)
        if self._value is _UNSET:
            self._open()
        if self._exception is not None:
            shorten(self._exception)
            # It may be raised many times: each has its own traceback, not one that grows.
            raise self._exception.with_traceback(None)
        value: T_co = self._value
        return value

    result = get

    def exception(self, timeout: float | None = None) -> BaseException | None:
        """Wait for the call and return what it raised, or None.

        Parameters
        ----------
        timeout
            Seconds to wait; None waits as long as it takes.

        Raises
        ------
        CallTimeout
            If there is no result in time.

        Examples
        --------
        >>> square("four").exception()
        TypeError("can't multiply sequence by non-int of type 'str'")
        """
        if self._result is None:
            self._wait(timeout)
        elif timeout is not None:
            _check_timeout(timeout)
        if self._value is _UNSET:
            self._open()
        return self._exception

    def part(self, index: SupportsIndex | str) -> Part:
        """One item of the value, to be given to another call without waiting: ``get()[index]`` there.

        That call gets all of the value and picks the item, unless the function has returned `Parts`: then the
        item travels alone, which many parts of one value need. Where the value is nothing but numbers, texts,
        lists, tuples and dicts, so do small items once many were taken; it is decoded here for that. Else,
        as of arrays, objects, sets and items of over 64 KB, twice as many parts take four times as long.
        If there is no such item, that call fails with what ``value[index]`` raises.

        Parameters
        ----------
        index
            A whole number, or a string.

        Examples
        --------
        >>> both = cb.function(divmod)(17, 5)
        >>> square(both.part(0)).get(), square(both.part(1)).get()
        (9, 4)
        """
        return Part(self, index)

    def _items(self) -> Apart:
        """Those of the value, which there is."""
        if self._apart is None:
            assert self._result is not None
            assert self._result.value is not None
            self._apart = Apart(self._result.value)
        return self._apart

    def _item(self, index: Index, timeout: float | None) -> Any:
        """Wait for the call and return one item of its value; of `Parts`, no other is decoded."""
        if self._result is None:
            self._wait(timeout)
        elif timeout is not None:
            _check_timeout(timeout)
        assert self._result is not None
        if self._result.failure is None and self._items().has(index):
            return self._read(decode_own, self._items().item(index).frozen())
        return pick(self.get(), index)

    def _wait(self, timeout: float | None) -> None:
        try:
            in_time = self._client._shell.wait(self._is_done, timeout, (self,))
        except KeyboardInterrupt as error:
            self._give_up()
            raise error.with_traceback(None) from None  # the frames of what waited say nothing
        except (TypeError, ValueError) as error:  # what was given is no time-out
            shorten(error)
            raise
        if not in_time:
            self._client._shell.check()
            lacking = self._lacking()
            perhaps = f", or it begins once {lacking} in the store" if lacking else ""
            raise CallTimeout(f"{self._target!r} gave no result within {timeout:g} s; it goes on{perhaps}")

    def _lacking(self) -> str:
        """Of a call that is not known to run: the keys that it is given, if any, and ``is`` or ``are``."""
        refs = () if self._news or self._result else self._refs
        return f"{', '.join(map(repr, refs))} {'is' if len(refs) == 1 else 'are'}" if refs else ""

    def _open(self) -> None:
        """Decode the result."""
        result = self._result
        assert result is not None
        if result.failure is not None:
            self._exception = exception_of(result.failure)
            self._value = None
            return
        assert result.value is not None
        value = result.value.frozen() if result.value.buffers else result.value  # others may have it, too
        try:
            self._value = decode_own(value)
        except Exception as error:
            if not fails(decode_own, value):
                raise  # a signal handler's
            self._exception = self._unreadable(error)
            self._value = None

    def _read(self, load: Callable[[Any], Any], item: Value | bytes) -> Any:
        try:
            return load(item)
        except Exception as error:
            if not fails(load, item):
                raise
            unreadable = self._unreadable(error)
        raise unreadable

    def _unreadable(self, cause: Exception) -> SerializationError:
        error = SerializationError(
            f"{self._target!r} returned what this process cannot read: {type(cause).__name__}: {cause}"
        )
        error.__cause__ = cause
        return error

    def done(self) -> bool:
        """Whether there is an outcome: it sends what is to be sent, reads what has come, and does not wait.

        Examples
        --------
        >>> future = square(3)
        >>> future.get()
        9
        >>> future.done()
        True
        """
        if self._result is None:
            self._client._shell.poll()
        return self._result is not None

    def cancel(self) -> bool:
        """Give the call up: drop it if it waits, interrupt it if it runs.

        Returns
        -------
        bool
            True if the call is cancelled (now or before); False if it had an outcome already. What a
            running function did until then is done, and code that does not return to the interpreter
            (a long computation in C) goes on to its end unseen.

        Examples
        --------
        >>> import time
        >>> nap = cb.function(lambda: time.sleep(60), name="nap")
        >>> future = nap()
        >>> future.cancel()
        True
        """
        if self._result is None:
            self._client._shell.cancel(self._number)
        return self.cancelled()

    def detach(self) -> CloudburstFuture[T_co]:
        """Let the call go on when the cell or function that made it, or waits for it, is interrupted.

        Returns
        -------
        CloudburstFuture
            This future.

        Examples
        --------
        >>> future = square(3).detach()
        >>> future.get()
        9
        """
        self._detached = True
        return self

    def _give_up(self) -> None:
        """Whoever wanted it was interrupted."""
        if not self._detached:
            self.cancel()

    def cancelled(self) -> bool:
        """Whether the call was cancelled.

        Examples
        --------
        >>> square(3).cancelled()
        False
        """
        failure = self._result.failure if self._result is not None else None
        return failure is not None and failure.kind == CallCancelled.__name__

    def running(self) -> bool:
        """Whether it is known to run now; short calls are done before anybody could know.

        Examples
        --------
        >>> future = square(3)
        >>> future.get()
        9
        >>> future.running()
        False
        """
        return self._result is None and bool(self._news)

    def add_done_callback(self, fn: Callable[[CloudburstFuture[T_co]], object]) -> None:
        """Call ``fn(future)`` when there is an outcome; at once if there is one.

        It is called in a thread of the client, one callback after the other: a slow one holds up later
        callbacks, but no call. What it prints is in the cell that asked for it. What it raises is shown and
        otherwise ignored. `down` waits up to five seconds for those that are due. Only those of
        ``asyncio.wait`` are called in their event loop.

        Raises
        ------
        RuntimeUnavailable
            In a child that was forked before there was an outcome: it will have none.

        Examples
        --------
        >>> future = square(3)
        >>> future.get()
        9
        >>> future.add_done_callback(lambda done: print("it was", done.get()))
        it was 9
        """
        if self._result is None and self._client._shell.forked:
            self._client._shell.check()
        if _is_from_asyncio(fn):
            from cloudburst_nb import awaiting

            awaiting.add_callback(self, fn)
            return
        loop = self._client._shell.loop
        with loop.lock:
            if self._result is None:
                if self._callbacks is None:
                    self._callbacks = []
                self._callbacks.append((contextvars.copy_context(), fn))
                loop.nudge()
                return
        contextvars.copy_context().run(self._tell, fn)

    def remove_done_callback(self, fn: Callable[[CloudburstFuture[T_co]], object]) -> int:
        """Take back `add_done_callback`, unless there is an outcome.

        Returns
        -------
        int
            How many were removed: ``fn`` may have been added several times.

        Examples
        --------
        >>> future = square(cb.ref("not yet"))
        >>> future.add_done_callback(print)
        >>> future.remove_done_callback(print), future.cancel()
        (1, True)
        """
        if _is_from_asyncio(fn):
            from cloudburst_nb import awaiting

            return awaiting.remove_callback(self, fn)
        with self._client._shell.loop.lock:
            if self._result is not None or not (before := self._callbacks):
                return 0
            self._callbacks = [(context, each) for context, each in before if each != fn]
            return len(before) - len(self._callbacks)

    def _subscribe(self, fn: Callable[[CloudburstFuture], None]) -> None:
        """Have ``fn`` called with the loop's lock held: it must be quick, and neither wait nor raise."""
        with self._client._shell.loop.lock:
            if self._result is None:
                if self._subscribers is None:
                    self._subscribers = []
                self._subscribers.append(fn)
                return
        fn(self)

    def _result_box(self) -> list[Result]:
        """A list that has the result as soon as there is one, for calls that are being made with this future.

        It is the same for all, and the future knows none of them: they may be given up long before it ends.
        """
        box = self._box
        if box is None:
            box = []
            self._subscribe(partial(_fill, box))
            self._box = box  # only now: another thread may rely on it at once
        return box

    def _unsubscribe(self, fn: Callable[[CloudburstFuture], None]) -> None:
        """Forget what was to be called, unless it was."""
        if self._result is None:
            with self._client._shell.loop.lock, contextlib.suppress(ValueError):
                (self._subscribers or []).remove(fn)

    def __await__(self) -> Generator[Any, None, T_co]:
        if self._result is None:
            shell = self._client._shell
            if shell.forked:  # to look would be to read what comes for the parent
                shell.check()
            if not shell.loop.watched or not _awaits_many(shell.loop):
                shell.loop.glance(eager=True)  # a short call is over before the event loop would have turned
            if not self._is_done():
                from cloudburst_nb.awaiting import (
                    Arrival,  # only where there is an event loop: asyncio is slow to load
                )

                return cast(Generator[Any, None, T_co], Arrival(self))
            return self._at_hand(shell.turn_is_due())
        return self._at_hand()

    def _at_hand(self, after_a_turn: bool = False) -> Generator[Any, None, Any]:
        """Give the outcome, which there is, to whoever awaits it."""
        if after_a_turn:
            yield
        return self.get()

    # ------------------------------------------------------------ identity and news

    @property
    def key(self) -> str:
        """The key of the call's value in the store.

        With ``output_key`` it is that one. Otherwise asking for the key puts the value there, so that it can
        be read by anybody who is given the key. A call that is under way is done only then, and fails if the
        store refuses it; of one that is done, this raises then. A client that disconnects waits half a second
        for such calls. A store keeps the latest 10,000 of such values, up to 1 GiB together.
        """
        if self._key is None:
            self._key = result_key(self._client.name, self._number)
        if not self._published:
            self._client._publish(self)
            self._published = True  # only now: who asks meanwhile, or after an error, is to find the value
        return self._key

    @property
    def obj_id(self) -> str:
        """The original's name for `key`."""
        return self.key

    @property
    def stdout(self) -> str:
        """What the call has printed."""
        return self._printed("stdout")

    @property
    def stderr(self) -> str:
        """What the call has written to stderr."""
        return self._printed("stderr")

    @property
    def figures(self) -> list[Picture]:
        """The pictures (PNG) that the call has shown with ``pyplot.show()``."""
        steps = () if self._result is None else self._result.steps
        return [Picture(figure) for step in steps for figure in step.figures or ()]

    def _printed(self, stream: str) -> str:
        if self._result is not None and self._result.steps:  # that of a call that was given up has none
            return "".join(getattr(step, stream) for step in self._result.steps)
        return "".join(getattr(news, stream) for _, news in sorted((self._news or {}).items()))

    @property
    def progress(self) -> tuple[float, str]:
        """The last ``cloudburst.progress(fraction, text)`` of the call; the fraction is from 0 to 1."""
        if self._result is not None:
            return (1.0, "")
        latest = list((self._news or {}).values())[-1:]
        return (latest[0].fraction, latest[0].text) if latest else (0.0, "")

    @property
    def executor(self) -> str:
        """The executor that ran it (for a DAG: its last function), or runs it; empty while unknown."""
        if self._result is not None:
            return self._result.steps[-1].executor if self._result.steps else ""
        return next(iter((self._news or {}).values())).executor if self._news else ""

    @property
    def node_states(self) -> dict[str, str]:
        """Function name → ``"waiting"``, ``"running"``, ``"done"``, ``"failed"`` or ``"cancelled"``."""
        from cloudburst_nb.display.futures import node_states

        return node_states(self)

    def _known_done(self, news: dict[int, Running]) -> list[int]:
        """The nodes that have run, as those say that follow them."""
        return [*(self._passed or ()), *(node for running in news.values() for node in running.done)]

    def _node_names(self) -> list[str]:
        names = self._nodes or [self._target]
        news = dict(self._news or {})
        heard_of = [*news, *self._known_done(news)]  # those of a continuation have no names here
        if self._result is not None:
            heard_of += [step.node for step in self._result.steps]
        return names + [f"node {index}" for index in range(len(names), max(heard_of, default=0) + 1)]

    @property
    def timings(self) -> dict[str, Any]:
        """Where the time went, in seconds: ``queued``, ``transfer``, ``run``, ``total``, and ``nodes``."""
        past = self._past()
        if past is None or self._result is None:
            return {}
        timings = past.timings
        trace = self._client._shell.trace
        if trace is not None:
            timings["stages"] = trace.stages(self._number, self._result.steps)
        return timings

    def _past(self) -> PastCall | None:
        """The call, once it has run."""
        steps = self._steps()
        return (
            PastCall(self._target, self._node_names(), self._submitted, self._ended, steps) if steps else None
        )

    def _steps(self) -> list[Step]:
        """What each function did, once there is an outcome."""
        return [] if self._result is None else unfolded(self._result.steps)

    # ------------------------------------------------------------ in displays and pickles

    def _state(self) -> str:
        if self._result is None:
            return "running" if self._news else "waiting"
        if self._result.failure is None:
            return "done"
        return "cancelled" if self.cancelled() else "failed"

    def __repr__(self) -> str:
        state = self._state()
        if state == "done":
            total = duration(self.timings.get("total", 0.0))
            return f"<CloudburstFuture {self._target}: done in {total}>"
        if state == "failed":
            assert self._result is not None
            assert self._result.failure is not None
            return f"<CloudburstFuture {self._target}: failed: {self._result.failure.message:.80}>"
        return f"<CloudburstFuture {self._target}: {state}>"

    def _repr_html_(self) -> str:
        from cloudburst_nb.display.futures import html

        return html(self)

    def _ipython_display_(self) -> None:
        if self._result is not None:
            raise NotImplementedError("it changes no more: its plain forms will do")
        from cloudburst_nb.widgets.cards import FutureCard
        from cloudburst_nb.widgets.showing import show

        show(FutureCard(self))

    def __rich_repr__(self) -> Any:
        """As `repr` says it, and not field by field."""

    def __reduce__(self) -> Any:
        raise SerializationError(
            f"the future of {self._target!r} cannot be sent inside another value: give it as an argument by "
            "itself (a list of them as *futures), or give its .key"
        )


def _is_from_asyncio(callback: object) -> bool:
    """That of ``asyncio.wait``, which takes any future for its own, has to be called in its event loop."""
    return getattr(callback, "__module__", None) == "asyncio.tasks"


def _awaits_many(loop: Loop) -> bool:
    from cloudburst_nb.awaiting import awaits_many  # as above

    return awaits_many(loop)


def _fill(box: list[Result], future: CloudburstFuture) -> None:
    assert future._result is not None
    box.append(future._result)
