"""``cb.replay``: one past call again, here and now, from what it saw.

Law: reads records; asks no runtime and changes nothing in one.
"""

from __future__ import annotations

import signal
import sys
import threading
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

from cloudburst_nb.failures import exception_of
from cloudburst_nb.future import CloudburstFuture
from cloudburst_nb.records.errors import RecordError
from cloudburst_nb.records.folder import Files
from cloudburst_nb.records.record import Record, read, read_draft
from cloudburst_nb.records.recording import RECORDINGS
from cloudburst_nb.records.replaying import Replay, Replayed, undisturbed
from cloudburst_runtime.values import decode_own

HELD_LOG_BYTES_MAX = 4 << 20
"""A longer log is read for each replay: its entries take many times as much memory."""
_LAST: list[Record] = []


def replay(future: CloudburstFuture, *, node: str | None = None, pdb: bool = False) -> Any:
    """Run a recorded call again in this process, from the arguments, reads and messages that it saw then.

    Whatever it writes or sends goes nowhere; the time and its random numbers (of a seeded runtime) are those
    of then.

    Parameters
    ----------
    future
        Of a call that was made while `record` was on.
    node
        Of a DAG: run this function only. Without it, all of them run, each from what it got then.
    pdb
        Stop at the first line of each function, in a debugger.

    Returns
    -------
    object
        What the (last) function returns now.

    Raises
    ------
    RecordError
        If the call was not recorded, has not ended yet, or asks for something else than it did then; or if
        its record is gone.
    TypeError
        If ``future`` is none.
    Exception
        What the function raises now, as its own type.

    Examples
    --------
    >>> import tempfile
    >>> area = cb.function(lambda cloudburst: cloudburst.get("side") ** 2, name="area")
    >>> cb.put("side", 4)
    >>> with cb.record(tempfile.mkdtemp()):
    ...     future = area()
    >>> cb.put("side", 100)
    >>> cb.replay(future)
    16
    """
    if not isinstance(future, CloudburstFuture):
        raise TypeError(f"replay takes the future of a recorded call; not {future!r:.80}")
    record, index = _found(future)
    call = record.call(index)
    steps = [] if call is None else [(call, step) for step in call.steps]
    wanted = [each for each in steps if node in (None, each[1].function)]
    if not wanted:
        planned = [] if call is None else [name for name, *_ in call.nodes]
        raise RecordError(_nothing(future, node, [step.function for _, step in steps], node in planned))
    with undisturbed():
        replayed = list(Replay(record, wrap=debugged if pdb else None).with_batches(wanted))
    return _value([each for each in replayed if each.call.index == index][-1])


def _found(future: CloudburstFuture) -> tuple[Record, int]:
    """The newest record of a call, and which of its calls that is."""
    for recording in reversed(RECORDINGS):
        place = recording.find(future)
        if place is None:
            continue
        folder, index = place
        is_whole = recording.digest or (folder / "record.json").exists()
        record = _held(_whole(folder) if is_whole else read_draft(folder, *_LAST))
        if recording.digest not in ("", record.head.log_digest):
            raise RecordError(f"{folder}: another record took the place of the one of this call")
        return record, index
    raise RecordError(
        f"the call of {future._target!r} was not recorded: make it while cb.record(directory) is on"
    )


def _whole(folder: Path) -> Record:
    """A finished record."""
    files = Files(folder)
    head = files.head()
    return next((replace(each, files=files) for each in _LAST if each.head == head), None) or read(folder)


def _held(record: Record) -> Record:
    """The log of the last record is not read again, for its calls are often gone through; its values are."""
    is_short = record.head.log_bytes <= HELD_LOG_BYTES_MAX
    _LAST[:] = [replace(record, files=Files(record.files.folder))] if is_short else []
    return record


def _nothing(future: CloudburstFuture, node: str | None, functions: list[str], planned: bool) -> str:
    if functions and planned:  # another one had failed
        return f"{node!r} has no result in this call of {future._target!r}; there is {', '.join(functions)}"
    if functions:
        return f"{future._target!r} has no function {node!r}; it has {', '.join(functions)}"
    state = "has not ended yet" if not future._is_done() else "ended before it ran"
    return f"the call of {future._target!r} {state}: there is nothing to run again"


def _value(last: Replayed) -> Any:
    if last.outcome is None:
        raise RecordError(f"{last.step.function!r} cannot be run again: {last.why_not}")
    if last.strayed:
        raise RecordError(f"{last.step.function!r} went another way than then: {last.strayed}")
    if last.outcome.failure is not None:
        raise exception_of(last.outcome.failure)
    assert last.outcome.value is not None
    return decode_own(last.outcome.value)


def debugged(function: Callable[..., Any]) -> Callable[..., Any]:
    """The function, to be run in a debugger that stops at its first line."""

    def run(*args: Any, **kwargs: Any) -> Any:
        handler = signal.getsignal(signal.SIGINT)
        try:
            return debugger().runcall(function, *args, **kwargs)
        finally:  # since its "continue" a ^C would stop in the debugger, whatever ran then
            if handler is not None and threading.current_thread() is threading.main_thread():
                signal.signal(signal.SIGINT, handler)

    return run


def debugger() -> Any:
    """IPython's where that runs, else Python's own."""
    module = sys.modules.get("IPython")
    if module is not None and module.get_ipython() is not None:
        from IPython.core.debugger import Pdb

        return Pdb()
    import pdb

    return pdb.Pdb()
