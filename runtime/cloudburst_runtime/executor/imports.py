"""How long a call has spent on ``import``: that is a part of loading its function, wherever it is written.

Law: it finds nothing and is in no traceback; and a call that imports nothing new does not come by here.

Python says when it looks for a module, but not when it is done with one. A large library has hundreds, so
what the thread computes from each to the next is nearly all.
"""

from __future__ import annotations

import time
from collections.abc import Callable

GAP_MS_MAX = 50.0
"""More between two modules is taken for the function's own work."""


class ImportClock:
    """An entry of ``sys.meta_path``.

    Parameters
    ----------
    run
        Gives an object for the run that the asking thread is in; None if its imports do not count.
    imported
        Is told how many milliseconds that run has imported so far.
    """

    def __init__(self, run: Callable[[], object], imported: Callable[[float], None]) -> None:
        self._run, self._imported = run, imported
        self._sought: set[str] = set()
        """A loop may try again and again for one that is not installed."""
        self._last_run: object = None
        self._last_ms = self._total_ms = 0.0

    def find_spec(self, name: str, path: object = None, target: object = None) -> None:
        """A module is about to be imported."""
        if name in self._sought or (run := self._run()) is None:
            return
        self._sought.add(name)
        used_ms = time.thread_time() * 1000.0
        if run != self._last_run:
            self._total_ms = 0.0
        elif used_ms - self._last_ms <= GAP_MS_MAX:
            self._total_ms += used_ms - self._last_ms
        self._last_run, self._last_ms = run, used_ms
        self._imported(self._total_ms)
