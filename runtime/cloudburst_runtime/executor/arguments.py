"""What user code is called with.

Law: arguments are decoded for each call, so that no call sees what another did to them; but for
references that say that they need no copy.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable
from itertools import repeat
from operator import attrgetter
from typing import Any

from cloudburst_runtime.errors import KeyNotFound
from cloudburst_runtime.executor.tasks import LET_GO, Task
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.wrap import reveal
from cloudburst_runtime.messages import Args, Ref
from cloudburst_runtime.values import Value, decode_own

Uncopied = Callable[[str, AnyLattice, TaskId], Any]
Lend = Callable[[Value, str], Value]
Read = Callable[[Task, list[str]], list[AnyLattice | None]]
Row = tuple[list[Any], dict[str, Any]]

_value = attrgetter("value")


class Arguments:
    """Decodes them.

    Parameters
    ----------
    uncopied
        Gives what a reference without a copy becomes, as `Decodings.get` does.
    lend
        Gives a value in shared memory buffers that the function of this name may write to, if it can.
    read
        Gives what the task that runs finds under keys now.
    """

    def __init__(self, uncopied: Uncopied, lend: Lend, read: Read) -> None:
        self._read = read
        self.uncopied = uncopied
        self._lend = lend

    def of_task(self, task: Task, fixed: Args | None = None) -> tuple[list[Any], dict[str, Any]]:
        """Fixed arguments with references filled in, then the predecessors' results in order.

        ``fixed``: of a DAG that is one task, those of the function whose turn it is.
        """
        if (fixed := fixed or task.args) is None:
            args, kwargs = [], {}
        else:
            value = fixed.value
            given, kwargs = decode_own(value if value.shared is None else self._lent(value, task))
            args = [*given]
            if task.resolved is LET_GO:
                self._read_again(task, fixed.refs)
            if task.resolved:
                for ref in fixed.refs:
                    if (kept := task.resolved.get(ref.slot)) is not None:  # a replay may lack one
                        found = reveal(kept) if ref.copy else self.uncopied(ref.key, kept, task.id)
                        _fill(args, kwargs, ref.slot, found)
            for inline in fixed.inline:
                _fill(args, kwargs, inline.slot, decode_own(self._lent(inline.value, task)))
        if task.inputs:
            args = followed_by(args, map(self._lent, map(_value, task.inputs), repeat(task)))
        return args, kwargs

    def _read_again(self, task: Task, refs: list[Ref]) -> None:
        task.resolved = {}
        for ref, found in zip(refs, self._read(task, [ref.key for ref in refs]), strict=True):
            if found is None:
                raise KeyNotFound(
                    f"the key {ref.key!r} was deleted while a call that refers to it was queued"
                )
            task.resolved[ref.slot] = found

    def _lent(self, value: Value, task: Task) -> Value:
        if value.shared is None or task.function is None:
            return value
        return self._lend(value, task.function.name)


class Batch:
    """The requests of a batch, of which those with the same parameters are served by one call.

    Attributes
    ----------
    left
        Those that have not been served.
    """

    def __init__(self, tasks: list[Task], arguments: Arguments) -> None:
        self.left = tasks
        self._arguments = arguments
        self._rows: dict[TaskId, Row] = {}
        self._served = tasks  # should the function not even load

    def columns(self, first: Task) -> tuple[list[Any], dict[str, Any]]:
        """A list for each argument, of the first that is left and of those like it.

        One whose arguments cannot be decoded is left until it is the first, and then fails alone.
        """
        self._served = [first]
        rows = [self._row(first)]
        count, names = len(rows[0][0]), rows[0][1].keys()
        for task in self.left[1:] if count or names else ():  # without a list it cannot know how many
            with contextlib.suppress(BaseException):
                args, kwargs = self._row(task)
                if len(args) == count and kwargs.keys() == names:
                    rows.append((args, kwargs))
                    self._served.append(task)
        by_position = [list(column) for column in zip(*(args for args, _ in rows), strict=True)]
        return by_position, {name: [kwargs[name] for _, kwargs in rows] for name in names}

    def _row(self, task: Task) -> Row:
        if task.id not in self._rows:
            self._rows[task.id] = self._arguments.of_task(task)
        return self._rows[task.id]

    def take(self) -> list[Task]:
        """Those that the function was last called for; they are not left any more."""
        served = self._served
        ids = {task.id for task in served}
        self.left = self._served = [task for task in self.left if task.id not in ids]
        return served


def followed_by(fixed: Iterable[Any], inputs: Iterable[Value]) -> list[Any]:
    """Arguments, and behind them what predecessors gave; a tuple is several arguments."""
    args = [*fixed]
    for encoded in inputs:
        value = decode_own(encoded)  # not by `map`, which would end at a StopIteration of user code
        if type(value) is tuple:
            args += value
        else:
            args.append(value)
    return args


def _fill(args: list[Any], kwargs: dict[str, Any], slot: int | str, value: Any) -> None:
    if isinstance(slot, int):
        args[slot] = value
    else:
        kwargs[slot] = value
