"""Calls of functions and DAGs by name, and the sessions in which they are made.

Law: a call is checked and encoded here, and leaves together with its future; where it runs, and what becomes
of it, is the client core's business. A call that has no option but perhaps its level and its
time-out takes the shortest way.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import chain, islice, repeat
from typing import TYPE_CHECKING, Any

from cloudburst_nb import runtimes
from cloudburst_nb.arguments import (
    are_numbers,
    check_arguments,
    keys_of,
    pack_arguments,
    plain_arguments,
    rows_of,
    with_futures,
)
from cloudburst_nb.asking import is_whole
from cloudburst_nb.connection import Connection
from cloudburst_nb.enums import Consistency
from cloudburst_nb.future import CloudburstFuture
from cloudburst_nb.interrupting import refusing
from cloudburst_nb.journal import Journal
from cloudburst_nb.packaging import RETRIES_MAX
from cloudburst_nb.pipeline import Dag
from cloudburst_nb.sessions import ENTERED, Session, current, level_of
from cloudburst_runtime.anna.results import result_key
from cloudburst_runtime.client.calls import OwnedCall, is_common, is_plain
from cloudburst_runtime.errors import check_name
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import Args, Ref
from cloudburst_runtime.seconds import limit
from cloudburst_runtime.series import Series
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.repeats import unchanging
from cloudburst_runtime.values import Value

if TYPE_CHECKING:
    from cloudburst_runtime.client.session import ClientSession
    from cloudburst_runtime.launch.local import LocalRuntime
    from cloudburst_runtime.shell.client import ClientShell

ByNode = dict[str | None, tuple[tuple[Any, ...], dict[str, Any]]]
"""Arguments by position and by keyword, by the name of the function; None stands for the only source."""

KINDS = ("function", "dag")
TOGETHER_MIN = 32
"""So few calls of a ``map`` are sent in one piece at first, or the executors would wait for them."""
TOGETHER_BYTES_MAX = 1 << 20
"""No more are added to those that have so many bytes: their memory is to serve later ones."""
COMPARED_BYTES_MAX = 1 << 24
"""Calls with the same large value leave at so many bytes: to compare these takes a millisecond or two."""
_NO_NODES: list[str] = []
_AT_HAND = frozenset(
    map(
        type,
        ([], (), range(0), "", b"", set(), frozenset(), {}, {}.keys(), {}.values(), {}.items(), repeat(0)),
    )
)


class Caller(Connection):
    """What a client calls."""

    def __init__(self, shell: ClientShell, owned: LocalRuntime | None, settings: object = None) -> None:
        super().__init__(shell, owned, settings)
        self._nodes: dict[str, list[str]] = {}
        self._journal = Journal()
        shell.meanwhile = self._journal.settle_several

    @refusing
    def call(
        self,
        name: str,
        args: tuple[Any, ...] = (),
        kwargs: dict[str, Any] | None = None,
        *,
        kind: str = "function",
        node_args: dict[str, Any] | None = None,
        consistency: object = None,
        output_key: str | None = None,
        timeout: float | None = None,
        continuation: str | None = None,
        retries: int | None = None,
        urgent: bool = False,
    ) -> CloudburstFuture:
        """Call a function or a DAG by name.

        Parameters
        ----------
        name
            What is called.
        args, kwargs
            Its arguments; for a DAG those of its source.
        kind
            ``"function"`` or ``"dag"``.
        node_args
            By function name, a list of arguments (or one bare argument).
        consistency, output_key, continuation, retries, urgent
            As for `Dag`.
        timeout
            Seconds that the call may take, from now; None: no limit but the function's own.

        Raises
        ------
        InvalidName, ConsistencyError, SerializationError
            If it cannot be sent. Whatever goes wrong after that is raised by the future.

        Examples
        --------
        >>> client = cb.up(executors=2)
        >>> client.call("square", (6,)).get()
        36
        """
        if kind not in KINDS:
            raise ValueError(f"kind is one of {', '.join(KINDS)}, not {kind!r:.80}")
        check_name(name, "DAG" if kind == "dag" else kind)
        check_arguments(args, kwargs, node_args)
        if type(urgent) is not bool:
            raise TypeError(f"urgent is True or False, not {urgent!r:.80}")
        if runtimes.state.made and kind == "function":
            runtimes.call_in([name])
        runtimes.settle(self)
        level = None if consistency is None else Consistency.parse(consistency).value
        if (
            level != "atomic"
            and not urgent
            and output_key is None
            and continuation is None
            and retries is None
        ):
            nodes = self._nodes.get(name, _NO_NODES)
            if not node_args:
                return self._call_plain(kind, name, tuple(args), kwargs or {}, nodes, level, limit(timeout))
            if kind == "dag" and level in (None, "lww") and not (args or kwargs or ENTERED.get()):
                return self._call_nodes(name, node_args, nodes, limit(timeout))
        by_node = _by_node(args, kwargs or {}, rows_of(node_args or {}))
        options = (output_key, timeout, continuation, retries)
        return self._submit(kind, name, by_node, level, *options, urgent=urgent)

    def _call_plain(
        self,
        kind: str,
        name: str,
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        nodes: list[str],
        level: str | None = None,
        timeout: float | None = None,
    ) -> CloudburstFuture:
        """A call with arguments for the only source, perhaps a level below ``atomic`` and a time-out."""
        shell = self._shell
        number = shell.begin(kind, name)
        session = ENTERED.get() and current(self)  # mostly there is none, and no function is called
        if session and session.level == "atomic":
            return self._submit(kind, name, {None: (args, kwargs)}, level, timeout=timeout, number=number)
        packed, now = plain_arguments(name, args, kwargs, shell.settled), now_ms()
        if packed is None:
            call = OwnedCall(number, kind, name, {}, True, True, submitted=now)
            packed = call.args[None] = with_futures(self, name, args, kwargs, call)
        else:
            call = OwnedCall(number, kind, name, {None: packed}, True, True, submitted=now)
        future = CloudburstFuture(self, number, name, nodes, now)
        if session is not None:
            self._make_in(session, call, level)
        elif level:
            call.level = level
        if timeout is not None:
            call.set_timeout(timeout)
        if packed.refs:
            call.refs = future._refs = keys_of(packed.refs)
        shell.submit(call, future)
        return future

    def _make_in(self, session: ClientSession, call: OwnedCall, level: str | None = None) -> None:
        """A call is made in this session, now; perhaps at a level of its own."""
        call.level, call.session = level or session.level, session
        if call.common:
            with self._shell.loop.lock:
                call.take_past()

    def _call_nodes(
        self, name: str, node_args: dict[str, Any], nodes: list[str], timeout: float | None = None
    ) -> CloudburstFuture:
        """The same of a DAG whose functions are given numbers by name, outside of sessions."""
        shell = self._shell
        number = shell.begin("dag", name)
        rows = rows_of(node_args)
        if ENTERED.get() is not None or not are_numbers(rows):
            return self._submit("dag", name, _by_node((), {}, rows), timeout=timeout, number=number)
        now = now_ms()
        future = CloudburstFuture(self, number, name, nodes, now)
        call = OwnedCall(number, "dag", name, {}, False, True, submitted=now, numbers=rows)
        if timeout is not None:
            call.set_timeout(timeout)
        shell.submit(call, future)
        return future

    def _map_function(self, name: str, iterables: Sequence[Iterable[Any]]) -> list[CloudburstFuture]:
        """Each row is encoded before the next is drawn: it may be the same array with other numbers in it."""
        rows: Iterable[tuple[Any, ...]] = zip(*iterables, strict=False)
        session = ENTERED.get() and current(self)
        if (session and session.level == "atomic") or not all(map(is_at_hand, iterables)):
            return [self._call_plain("function", name, row, {}, _NO_NODES) for row in rows]
        futures: list[CloudburstFuture] = []
        series = Series()
        count, total = TOGETHER_MIN, rows_in(iterables)
        first = list(islice(rows, 1))
        rows = chain(first, rows)
        with unchanging(chain(*first)):
            while made := self._call_together(
                name, islice(rows, count), total - len(futures), session, series
            ):
                futures += made
                count = min(2 * count, self._shell.core.dispatcher.volley_max)
        return futures

    def _call_together(
        self,
        name: str,
        rows: Iterable[tuple[Any, ...] | Args],
        left: int,
        session: ClientSession | None,
        series: Series,
    ) -> list[CloudburstFuture]:
        """Some calls that are sent in one piece; those that wait for futures are submitted by themselves.

        ``rows`` may be encoded already. ``left``: how many the map has from these on.
        """
        calls: list[OwnedCall] = []
        plain: list[CloudburstFuture] = []
        futures: list[CloudburstFuture] = []
        now, new_number, settled = now_ms(), self._shell.new_number, self._shell.settled
        nbytes = 0
        for row in rows:
            call = OwnedCall(new_number(), "function", name, {}, True, True, submitted=now)
            if isinstance(row, tuple):
                row = plain_arguments(name, row, {}, settled, series) or with_futures(
                    self, name, row, {}, call
                )
            packed = call.args[None] = row
            future = CloudburstFuture(self, call.number, name, _NO_NODES, now)
            futures.append(future)
            if session is not None:
                self._make_in(session, call)
            if packed.refs:
                call.refs = future._refs = keys_of(packed.refs)
            if calls and not (call.common and call.past is calls[0].past):
                self._shell.submit_all(calls, plain)
                calls, plain = [], []
            if not call.common:
                self._shell.submit(call, future)
                continue
            calls.append(call)
            plain.append(future)
            value = packed.value
            if value.shared is not None:
                # A new one leaves now: before the last is encoded, its memory may be free again.
                is_new = series.note_places(value.shared.places)
                if is_new or len(calls) * value.nbytes > COMPARED_BYTES_MAX:
                    break
            else:
                nbytes += value.nbytes if value.buffers else len(value.data)  # most are spared a call
                if nbytes > TOGETHER_BYTES_MAX:
                    break
        if calls:
            self._shell.submit_all(calls, plain, max(0, left - len(futures)))
        return futures

    def _call_dag(
        self,
        dag: Dag,
        args: tuple[Any, ...],
        node_args: dict[str, Any],
        consistency: object,
        output_key: str | None,
        timeout: float | None,
        continuation: str | None,
        retries: int | None,
        urgent: bool,
    ) -> CloudburstFuture:
        nodes = self._nodes[dag.name] = dag.functions
        plain = consistency is None and output_key is None and timeout is None and continuation is None
        if plain and retries is None and urgent is False:
            if node_args and args:
                return self._submit("dag", dag.name, _by_node(args, {}, rows_of(node_args)))
            if node_args:
                return self._call_nodes(dag.name, node_args, nodes)
            return self._call_plain("dag", dag.name, args, {}, nodes)
        return self.call(
            dag.name,
            args,
            kind="dag",
            node_args=node_args,
            consistency=consistency,
            output_key=output_key,
            timeout=timeout,
            continuation=continuation,
            retries=retries,
            urgent=urgent,
        )

    def _submit(
        self,
        kind: str,
        name: str,
        by_node: ByNode,
        consistency: object = None,
        output_key: str | None = None,
        timeout: float | None = None,
        continuation: str | None = None,
        retries: int | None = None,
        pinned: dict[str, Value] | None = None,
        make: type[CloudburstFuture] = CloudburstFuture,
        number: int = 0,
        urgent: bool = False,
    ) -> CloudburstFuture:
        """Submit a call. With a ``make`` of another kind, that future hears of each task that is done.

        ``number``: the call has been begun already, under this one.
        """
        number = number or self._shell.begin(kind, name)
        session = current(self)
        level = level_of(consistency, session)
        if output_key is not None:
            check_name(output_key, "key")
        if continuation is not None:
            check_name(continuation, "DAG")
        seconds = limit(timeout)
        call = OwnedCall(
            number,
            kind,
            name,
            {},
            continuation=continuation,
            output_key=output_key,
            retries=_retries(retries),
            watched=make is not CloudburstFuture,
            pinned=pinned or {},
            urgent=urgent,
        )
        refs: list[Ref] = []
        for node, (args, kwargs) in by_node.items():
            packed = call.args[node] = pack_arguments(self, node or name, args, kwargs, call)
            refs += packed.refs
        call.level, call.submitted = level, now_ms()
        call.plain, call.common = is_plain(call), is_common(call)
        if session is not None:
            self._make_in(session, call, level)
        if seconds is not None:
            call.set_timeout(seconds)
        future = make(self, call.number, name, self._nodes.get(name, []), call.submitted)
        if output_key is not None:
            future._key, future._published = output_key, True
        if refs:
            call.refs = future._refs = keys_of(refs)
        self._shell.submit(call, future)
        return future

    def session(self, level: object) -> Session:
        """Reads, writes and calls at a consistency level, for a ``with`` block.

        At ``"dsc"`` they are one causal session: what is read or written, here or in a function, is found by
        all that follows, and so is whatever it depended on. A session within another one goes on from what
        that has seen, at its own level; what is done in it has been seen by both. But at ``"dsrr"`` and
        ``"atomic"`` a block reads on what it has read, also where a call at another level wrote it since.

        Parameters
        ----------
        level
            One of ``"lww" "dsrr" "sk" "mk" "dsc" "atomic"``, or a `Consistency`. At ``"atomic"`` what the
            block's `get` gives is never a part of what one call has published: each key is read as it was
            when the block first read it, and with it goes all that it was published with. The block's own
            calls publish their writes all or none, and its puts are published at once, each by itself; from
            then on the block reads those. At ``"atomic"`` and ``"dsrr"`` each call reads for itself, and may
            find later values than the block or another call has: read what must go together by `get` alone,
            or in one call or DAG.

        Returns
        -------
        Session
            For ``with``; the calls in it have its level, unless they say another one.

        Raises
        ------
        ConsistencyError
            If there is no such level.

        Examples
        --------
        >>> with cb.session("dsc"):
        ...     cb.put("draft", "to be or not to be")
        ...     cb.get("draft")
        'to be or not to be'
        """
        return Session(self, Consistency.parse(level).value)

    def new_key(self) -> str:
        """A key that nobody else uses."""
        return result_key(self.name, self._shell.new_number())

    def _publish(self, future: CloudburstFuture) -> None:
        """Have a future's value put under its key: now if there is one, else before there is."""
        if self._shell.keep_result(future._number, future):
            return
        if future._is_done():
            self._put_result(future)  # what a callback raises is only shown
        else:
            future.add_done_callback(self._put_result)

    def _put_result(self, done: CloudburstFuture) -> None:
        result = done._result
        if result is None or result.value is None:
            return
        with self._shell.loop.lock:
            stamp = self._shell.core.clock.tick(now_ms())
        self._shell.store("write", done._key, LWW(stamp, self.name, result.value))


def _by_node(args: tuple[Any, ...], kwargs: dict[str, Any], rows: dict[str, tuple[Any, ...]]) -> ByNode:
    by_node: ByNode = {None: (args, kwargs)} if args or kwargs or not rows else {}
    for node, row in rows.items():
        by_node[node] = (row, {})
    return by_node


def _retries(retries: int | None) -> int | None:
    if retries is None:
        return None
    if is_whole(retries) and 0 <= retries <= RETRIES_MAX:
        return int(retries)
    raise ValueError(f"retries is a number of attempts, from 0 to {RETRIES_MAX}; not {retries!r:.80}")


def rows_in(iterables: Sequence[Any]) -> int:
    """How many these make at most; 0 if none has a length."""
    lengths = []
    for items in iterables:
        with suppress(TypeError, OverflowError):  # `repeat`, or a range that stands for one without an end
            lengths.append(len(items))
    return min(lengths, default=0)


def is_at_hand(items: Iterable[Any]) -> bool:
    """Whether it is sure to take no time to draw them: no call is to wait for the next one's item."""
    return type(items) in _AT_HAND or type(items).__name__ == "ndarray"
