"""Cores with a planted defect each, in what they do for functions that wait for calls, and for futures.

Law: as in `mutants`.
"""

from __future__ import annotations

from typing import Any

from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.client.core import ClientCore
from cloudburst_runtime.client.gates import WATCH_TIMER
from cloudburst_runtime.client.parts import Pick
from cloudburst_runtime.effects import Told
from cloudburst_runtime.executor.core import ExecutorCore
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.node import NodeCore
from cloudburst_runtime.sim.mutant import Mutant


class _Unreserved(NodeCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.scheduler.pool.reserve._size = 0


class _Shallow(NodeCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        reserve = self.scheduler.pool.reserve
        is_full = reserve._is_full
        reserve._is_full = lambda height, tops: is_full(1, tops)  # type: ignore[method-assign]


class _Stingy(NodeCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        rations = self.scheduler.pool.rations
        rations.rationed = lambda loaded, now: [*filter(loaded.needs.get, loaded.waiting)]  # type: ignore[method-assign]
        rations._holds = lambda executor, function, now: function in executor.functions  # type: ignore[method-assign]


class _Mute(NodeCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.scheduler.standstill.look = lambda *args: []  # type: ignore[method-assign]


class _Alarmist(NodeCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        pool = self.scheduler.pool
        pool.all_waited_at = lambda: max(  # type: ignore[method-assign]
            (e.waited_at for e in pool.ready() if e.waited_at is not None), default=None
        )


class _Untold(ExecutorCore):
    def handle(self, event: Any, now: Millis) -> Any:
        return [] if type(event) is Told else super().handle(event, now)


class _Unsummoned(ExecutorCore):
    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.handing._on_summon = lambda message: []  # type: ignore[method-assign]


class _Narrow(ClientCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        widen = self.windows.widen
        self.windows.widen = lambda now, has_suspended: widen(now, False)  # type: ignore[method-assign]


class _Mispicking(ClientCore):
    def _on_submit(self, call: OwnedCall, now: Millis) -> Any:
        for places in call.depends.values():
            for pick in (slot for _, slot in places if isinstance(slot, Pick)):
                if isinstance(pick.index, int) and pick.index < 0:
                    pick.index = -pick.index - 1
        return super()._on_submit(call, now)


class _Belated(ClientCore):
    def _on_submit(self, call: OwnedCall, now: Millis) -> Any:
        call.arrived = None
        return super()._on_submit(call, now)


class _Patient(ClientCore):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self._timers[WATCH_TIMER] = self.gates.go_on


NESTED_MUTANTS: dict[str, Mutant] = {
    "pool-keeps-none": Mutant("callers get every executor", node=_Unreserved, scenario="nested/crowded"),
    "pool-keeps-one-layer": Mutant(
        "callers of callers get as many executors as callers", node=_Shallow, scenario="nested/layered"
    ),
    "rations-for-ever": Mutant(
        "a function that names a library stays with its first holders",
        node=_Stingy,
        scenario="nested/meeting",
    ),
    "standstill-untold": Mutant("nobody is told of a standstill", node=_Mute, scenario="nested/cramped"),
    "standstill-of-one": Mutant(
        "one caller that waits is taken for a standstill", node=_Alarmist, scenario="nested/crowded"
    ),
    "summons-unheard": Mutant(
        "a call stays behind another caller than its own", executor=_Unsummoned, scenario="nested/inlined"
    ),
    "window-stays-full": Mutant(
        "a call stays in a window that suspended functions fill", client=_Narrow, scenario="nested/deep"
    ),
    "caller-reads-the-old": Mutant(
        "a function need not find what its calls wrote", executor=_Untold, scenario="nested/roomy"
    ),
    "part-miscounted": Mutant(
        "an index from the end counts from the start", client=_Mispicking, scenario="parts"
    ),
    "part-of-failed": Mutant(
        "a call waits for one that has failed already", client=_Belated, scenario="parts"
    ),
    "gates-unforced": Mutant(
        "a feeder waits for a link that waits for it", client=_Patient, scenario="totals"
    ),
}
