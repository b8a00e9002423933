"""When an order to hand tasks over is obeyed (`Shed`, `Steal`, `Summon`): once all else is read.

Law: an order is put off for some reads, or while there are `arrears`, and none is dropped. What it does is
not known here.

While C code keeps the interpreter, clients make calls elsewhere that wait here (`client.relief`). What they
say of that lies unread beside the scheduler's orders, and which is read first is chance: a task that was
handed over would begin a second time. How old an order is does not tell, for a new one may be read first,
too. And to refuse those that have lain would leave without help who is silent again and again.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from cloudburst_runtime.effects import SetTimer
from cloudburst_runtime.executor import arrears
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.messages import Shed, Steal, Summon

Effects = list[Any]
Order = Shed | Steal | Summon

TIMER = "orders"

AFTER_READING_MS = 0.001
"""A timer that is set for so soon fires when what is at hand has been read."""

READS_MAX = 16
"""Who is sent more all the time obeys after so many reads: of a megabyte from each peer, together."""
PUT_OFF_MS_MAX = 100.0
"""Or after the read with which so long has passed: beside C code, each has to wait for the interpreter."""


class Orders:
    """Those of one executor.

    Parameters
    ----------
    obey
        Carries one out.
    is_in_arrears
        Whether a `Reclaim` is known to be on its way (`arrears`).

    Attributes
    ----------
    has_unread
        Set by the shell: whether something has come that the core has yet to hear of.
    """

    def __init__(
        self, obey: Callable[[Order, Millis], Effects], is_in_arrears: Callable[[Millis], bool]
    ) -> None:
        self.has_unread: Callable[[], bool] = bool
        self._obey = obey
        self._is_in_arrears = is_in_arrears
        self._waiting: list[Order] = []
        self._reads = 0
        self._since: Millis = 0.0

    def on_order(self, message: Order, now: Millis) -> Effects:
        """Mostly nothing else has come, and it is obeyed at once."""
        self._waiting.append(message)
        if len(self._waiting) > 1:
            return []
        self._since = now
        return self.look(now)

    def look(self, now: Millis) -> Effects:
        """Obey those that wait, in their order, or look again after the next read."""
        if self._reads < READS_MAX and now - self._since < PUT_OFF_MS_MAX and self.has_unread():
            self._reads += 1
            return [SetTimer(TIMER, now + AFTER_READING_MS)]
        if self._is_in_arrears(now):
            return [SetTimer(TIMER, now + arrears.LOOK_MS)]
        orders, self._waiting, self._reads = self._waiting, [], 0
        return [effect for order in orders for effect in self._obey(order, now)]
