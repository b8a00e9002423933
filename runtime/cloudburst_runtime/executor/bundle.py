"""Makes the calls of a bundle (`bundles`), within the sandbox's one attempt at it.

Law: each call finds the process as it would by itself, and none is made after one has failed. A bundle ends
early rather than keep its calls from other executors: its client sends the rest again.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial
from types import CoroutineType
from typing import TYPE_CHECKING, Any

from cloudburst_runtime.bundles import (
    BUNDLE_BYTES,
    ITEM_BYTES_MAX,
    OVERRUN,
    Element,
    encoded,
    uncopied,
    value_of,
)
from cloudburst_runtime.executor.figures import PYPLOT
from cloudburst_runtime.glossary import ItemPickles, Load, reader
from cloudburst_runtime.messages import Failure
from cloudburst_runtime.steady import monotonic
from cloudburst_runtime.triage import NUMBERS
from cloudburst_runtime.values import decode_own, encode

if TYPE_CHECKING:
    from cloudburst_runtime.executor.sandbox import Sandbox
    from cloudburst_runtime.executor.tasks import Task


class Bundle:
    """One that is the task of a sandbox, since ``started``; it is entered and left as user code."""

    def __init__(self, sandbox: Sandbox, task: Task, started: float) -> None:
        self._sandbox, self._task, self._started = sandbox, task, started
        self._results: list[Any] = []
        self._has_encoded = False
        self._failure: Failure | None = None
        self._pickles = ItemPickles(ITEM_BYTES_MAX)
        self._room_bytes = OVERRUN * BUNDLE_BYTES

    def run(self, call: Callable[..., Any], leading: list[Any], argument: Any) -> tuple[Any, ...]:
        """The fields of what is `Returned`; ``leading``: the user library, if each call gets that."""
        if self._task.batching:
            raise TypeError("the function was replaced by one that takes batches: begin its imap() again")
        elements, glossary, span_ms = argument
        until = (self._started + OVERRUN * span_ms) / 1000
        try:
            self._call_each(partial(call, *leading) if leading else call, elements, reader(glossary), until)
        except BaseException as error:
            self._sandbox.in_user_code = False
            if self._task.cancelled:
                raise
            self._failure = self._sandbox.failure_of(error, self._task, self._started)
        return self._results, self._has_encoded, self._failure, self._pickles.glossary

    def _call_each(self, call: Callable[..., Any], elements: list[Element], load: Load, until: float) -> None:
        sandbox, keep, modules = self._sandbox, self._results.append, sys.modules
        where, out, err = sandbox.whereabouts, sandbox.streams.stdout, sandbox.streams.stderr
        for element in elements:
            result = call(*(element if type(element) is tuple else self._arguments(element, load)))
            if type(result) is CoroutineType:
                result = sandbox.complete(result)
            if type(result) in NUMBERS:
                keep(result)
            elif not self._keep(result):
                return
            if sandbox.forked or PYPLOT in modules or not where.hears:
                self._outside(sandbox.tidy)
            if where.strayed or monotonic() > until or out.size + err.size > BUNDLE_BYTES:
                return

    def _arguments(self, element: Any, load: Load) -> Any:
        if type(element) is bytes:
            return self._outside(load, element)[0]
        return self._outside(decode_own, value_of(element))[0]

    def _keep(self, result: Any) -> bool:
        """Returns whether there is room for more."""
        if type(result) is not str:
            if (pickled := self._outside(self._pickles.of, result)) is None:
                return bool(self._outside(self._keep_encoded, result))
            result, self._has_encoded = pickled, True
        self._results.append(result)
        self._room_bytes -= len(result)
        return self._room_bytes > 0

    def _keep_encoded(self, result: Any) -> bool:
        try:
            value = encode(result)
        except BaseException as error:
            self._failure = self._sandbox.unsendable(error, result, self._task)
            return False
        is_large = value.nbytes > ITEM_BYTES_MAX
        self._results.append(uncopied(value) if is_large else encoded(value))
        self._has_encoded = True
        self._room_bytes -= value.nbytes
        return self._room_bytes > 0 and not is_large

    def _outside(self, act: Callable[..., Any], *args: Any) -> Any:
        """What the runtime does between two calls is not interrupted."""
        self._sandbox.in_user_code = False
        outcome = act(*args)
        self._sandbox.in_user_code = True
        if self._task.cancelled:
            self._sandbox.raise_if_cancelled()
        return outcome
