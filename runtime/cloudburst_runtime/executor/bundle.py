"""Makes the calls of a bundle (`bundles`), within the sandbox's one attempt at it.

Law: each call finds the process as it would by itself, and none is made after one has failed. A bundle ends
early rather than keep its calls from other executors, or wait for a key: its client sends the rest again.
A reference is read when it is its call's turn, for the calls before may have written the key.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial
from types import CoroutineType
from typing import TYPE_CHECKING, Any

from cloudburst_runtime.bundles import (
    BUNDLE_BYTES,
    ELEMENTS,
    ITEM_BYTES_MAX,
    OVERRUN,
    Element,
    Holed,
    encoded,
    keys_in,
    uncopied,
    value_of,
)
from cloudburst_runtime.executor.figures import PYPLOT
from cloudburst_runtime.glossary import ItemPickles, Load, reader
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.wrap import private_bytes, reveal
from cloudburst_runtime.messages import Failure
from cloudburst_runtime.steady import monotonic
from cloudburst_runtime.triage import NUMBERS
from cloudburst_runtime.values import decode_own, encode

if TYPE_CHECKING:
    from cloudburst_runtime.executor.sandbox import Sandbox
    from cloudburst_runtime.executor.tasks import Task

READ_AHEAD_MAX, READ_AHEAD_BYTES_MAX = 16, 1 << 18
"""The keys of so many calls are asked of the store at once, but only while the last ones took less than so
much: nobody knows how large the next are. As in `ahead`, it begins with one."""


class Bundle:
    """One that is the task of a sandbox, since ``started``; it is entered and left as user code."""

    def __init__(self, sandbox: Sandbox, task: Task, started: float) -> None:
        self._sandbox, self._task, self._started = sandbox, task, started
        self._results: list[Any] = []
        self._has_encoded = False
        self._failure: Failure | None = None
        self._pickles = ItemPickles(ITEM_BYTES_MAX)
        self._room_bytes = OVERRUN * BUNDLE_BYTES
        self._elements: list[Element] = []
        self._awaited: dict[str, Any] = {}
        """What the references of the first call have become."""
        self._asked: set[str] = set()
        self._width = 1

    def run(self, call: Callable[..., Any], leading: list[Any], given: dict[str, Any]) -> tuple[Any, ...]:
        """The fields of what is `Returned`; ``leading``: the user library, if each call gets that."""
        if self._task.batching:
            raise TypeError("the function was replaced by one that takes batches: begin its imap() again")
        self._elements, glossary, span_ms = given.pop(ELEMENTS)
        self._awaited = given
        until = (self._started + OVERRUN * span_ms) / 1000
        try:
            self._call_each(partial(call, *leading) if leading else call, reader(glossary), until)
        except BaseException as error:
            self._sandbox.in_user_code = False
            if self._task.cancelled:
                raise
            self._failure = self._sandbox.failure_of(error, self._task, self._started)
        return self._results, self._has_encoded, self._failure, self._pickles.glossary

    def _call_each(self, call: Callable[..., Any], load: Load, until: float) -> None:
        sandbox, keep, modules = self._sandbox, self._results.append, sys.modules
        where, out, err = sandbox.whereabouts, sandbox.streams.stdout, sandbox.streams.stderr
        for element in self._elements:
            args = element if type(element) is tuple else self._outside(self._arguments, element, load)
            if args is None:
                return
            result, args = call(*args), None  # they may be large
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
        """None if a key cannot be read now."""
        if type(element) is dict:
            return self._filled(element, load)
        if type(element) is tuple:
            return element
        return (load(element) if type(element) is bytes else decode_own(value_of(element)))[0]

    def _filled(self, element: Holed, load: Load) -> list[Any] | None:
        args, task = [*self._arguments(element[None], load)], self._task
        for at, filling in element.items():
            if at is None:
                continue
            if type(filling) is list:
                args[at] = decode_own(value_of(filling))
            elif self._awaited:
                args[at] = self._awaited.pop(str(at))
            else:
                key, copy = filling
                if (held := self._read(key)) is None:
                    return None
                task.resolved = {at: held}  # for `hints`
                args[at] = reveal(held) if copy else self._sandbox.arguments.uncopied(key, held, task.id)
        return args

    def _read(self, key: str) -> AnyLattice | None:
        is_new, keys = key not in self._asked, [key]
        if is_new:
            at = len(self._results)
            self._asked = keys_in(self._elements[at : at + self._width])
            keys += self._asked - {key}
        if (found := self._sandbox.referred(self._task, keys)) is None:
            return None
        if is_new:
            are_small = sum(private_bytes(each) for each in found if each is not None) < READ_AHEAD_BYTES_MAX
            self._width = min(2 * self._width, READ_AHEAD_MAX) if are_small else 1
        return found[0]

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
