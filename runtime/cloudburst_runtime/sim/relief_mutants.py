"""Planted defects in how calls are taken from executors that read nothing (`client.relief`).

Law: as in `mutants`.
"""

from __future__ import annotations

from math import inf
from typing import Any

from msgspec.structs import replace

from cloudburst_runtime.client.core import ClientCore
from cloudburst_runtime.executor.core import ExecutorCore
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.messages import (
    Begun,
    Peeked,
    Reclaim,
)
from cloudburst_runtime.sim.mutant import Mutant


class _Yielding(ExecutorCore):
    def _on_reclaim(self, message: Reclaim, now: Millis) -> Any:
        self.upcoming = lambda: [[task] for task in self.running]
        return super()._on_reclaim(message, now)


class _Openhanded(ExecutorCore):
    def start(self, now: Millis) -> Any:
        self.orders._is_in_arrears = lambda now: False
        return super().start(now)


class _Obedient(_Openhanded):
    def start(self, now: Millis) -> Any:
        self.orders.has_unread = bool
        return super().start(now)


class _Headlong(ExecutorCore):
    def start(self, now: Millis) -> Any:
        self.arrears.are_left = lambda now: False  # type: ignore[method-assign]  # `orders` keeps the right one
        return super().start(now)


class _Withholding(ExecutorCore):
    def _on_reclaim(self, message: Reclaim, now: Millis) -> Any:
        self._drop = lambda tasks, now: []  # type: ignore[method-assign]
        effects = super()._on_reclaim(message, now)
        del self._drop
        return effects


class _Dropping(ClientCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.relief._begin_again = self.dispatcher.give_up


class _Snatching(ClientCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.relief._reclaim = lambda peer, calls, now: self.relief._make_again(calls, now)  # type: ignore[method-assign]


class _Misreading(ClientCore):
    """Takes the word on a slate otherwise than it is."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self._handlers[Peeked] = lambda word, now: self.relief.on_peeked(self.misread(word, now), now)

    def misread(self, word: Peeked, now: Millis) -> Peeked:
        raise NotImplementedError


class _SlateBlind(_Misreading):
    def misread(self, word: Peeked, now: Millis) -> Peeked:
        return replace(word, begun=Begun([], inf))


class _OnlyNow(_Misreading):
    def misread(self, word: Peeked, now: Millis) -> Peeked:
        return replace(word, begun=Begun([task[1:3] for task in word.running or ()], inf))


class _AllOfIt(_Misreading):
    def misread(self, word: Peeked, now: Millis) -> Peeked:
        return replace(word, begun=word.begun and replace(word.begun, span_ms=inf))


class _Patient(_Misreading):
    def misread(self, word: Peeked, now: Millis) -> Peeked:
        return replace(word, begun=word.begun and replace(word.begun, amid_ms=0.0))


class _Despairing(_Misreading):
    def misread(self, word: Peeked, now: Millis) -> Peeked:
        return replace(word, begun=word.begun and replace(word.begun, amid_ms=inf))


RELIEF_MUTANTS: dict[str, Mutant] = {
    "client-drops-calls": Mutant(
        "what is taken back from a silent executor is not made again", client=_Dropping, scenario="silent"
    ),
    "client-forgets-steps": Mutant("what has run is made again", client=_OnlyNow, scenario="relief/dags"),
    "client-ignores-slates": Mutant("what runs is made again", client=_SlateBlind, scenario="relief/refs"),
    "client-snatches": Mutant("calls are taken without a `Reclaim`", client=_Snatching, scenario="relief"),
    "executor-yields": Mutant("what has begun is given back", executor=_Yielding, scenario="relief"),
    "executor-obeys-first": Mutant("tasks go before all is read", executor=_Obedient, scenario="relief"),
    "executor-begins-behind": Mutant("tasks begin in arrears", executor=_Headlong, scenario="relief/behind"),
    "executor-obeys-behind": Mutant("tasks go in arrears", executor=_Openhanded, scenario="relief/behind"),
    "executor-withholds": Mutant("what is given back stays", executor=_Withholding, scenario="relief"),
    "client-trusts-slates": Mutant("they say all there was", client=_AllOfIt, scenario="relief/dags"),
    "client-awaits-chunks": Mutant("no chunk counts as stuck", client=_Patient, scenario="relief/stuck"),
    "client-breaks-chunks": Mutant("each counts as stuck", client=_Despairing, scenario="relief/stuck"),
}
