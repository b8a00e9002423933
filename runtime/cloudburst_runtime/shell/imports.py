"""How long this process has taken to import each library, for whichever function or argument that was.

Law: it finds nothing and is in no traceback; and a call that imports nothing new does not come by here.

Python says when it looks for a module, but not when it is done with one. A large library has hundreds, so
what is computed from each to the next is nearly all. Packages that come in one *burst* each count for the
whole of it: a thin one may have brought the others.
"""

from __future__ import annotations

import math
import time

from cloudburst_runtime.ids import Millis
from cloudburst_runtime.shell.clock import now_ms

GAP_MS_MAX = 50.0
"""If more is computed between two modules, that is taken for a function's own work."""
PAUSE_MS = 500.0
"""So long after its last module a burst is over."""
MODULES_MAX = 50_000


class ImportClock:
    """An entry of ``sys.meta_path``.

    Attributes
    ----------
    last_at
        When a new module was last looked for.
    total_ms
        Grows by what any burst computes.
    """

    def __init__(self) -> None:
        self.last_at: Millis = -math.inf
        self.total_ms = 0.0
        self._sought: set[str] = set()
        """A loop may try again and again for one that is not installed."""
        self._took_ms: dict[str, Millis] = {}
        self._burst: set[str] = set()
        self._burst_ms = self._used_ms = 0.0

    def find_spec(self, name: str, path: object = None, target: object = None) -> None:
        """A module is about to be imported."""
        if name in self._sought or len(self._sought) >= MODULES_MAX:
            return
        self._sought.add(name)
        now, used_ms = now_ms(), time.process_time() * 1000.0
        if now - self.last_at > PAUSE_MS:
            self._took_ms.update({package: self.took_ms(package) or 0.0 for package in list(self._burst)})
            self._burst, self._burst_ms = set(), 0.0
        elif used_ms - self._used_ms <= GAP_MS_MAX:
            self._burst_ms += used_ms - self._used_ms
            self.total_ms += min(used_ms - self._used_ms, now - self.last_at)
        self._burst.add(name.partition(".")[0])
        self.last_at, self._used_ms = now, used_ms

    def took_ms(self, package: str) -> Millis | None:
        """What its longest burst has computed, so far; None if it was not imported here."""
        before = self._took_ms.get(package)
        return max(before or 0.0, self._burst_ms) if package in self._burst else before
