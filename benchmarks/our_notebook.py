"""This project's probes of what displays and cells cost; they need a kernel (`benchmarks.kernel`).

Law: that of `benchmarks.ours`, of which this is a part.
"""

from __future__ import annotations

import statistics
import sys
import time
from typing import Any

from benchmarks.measure import Probe, timed
from benchmarks.our_growth import Growth
from benchmarks.processes import children_of, cpu_seconds

LEAD_SHARE = 1 / 8
"""Of a block, for waiting before it: a display that was suspended looks at once, whatever its period is."""
KEYS, NODES = 1_000, 10
NOTHING, STATUS, STORE, PLOT, EDITOR = SHOWN = (
    "no display",
    "the runtime",
    f"a store of {KEYS:,} keys",
    "a live plot",
    f"an editor of {NODES} nodes",
)


class Notebook(Growth):
    """The probes that display something, or run a cell."""

    def resting_beside(self, shown: str, seconds: float) -> Probe:
        """The share of a core that the kernel and the runtime take over so long."""
        self._show(shown)

        def block(count: int, _: float) -> list[float]:
            time.sleep(seconds * LEAD_SHARE)
            others = children_of()
            used = -cpu_seconds(others) - time.process_time()
            time.sleep(seconds)
            return [(time.process_time() + used + cpu_seconds(others)) / seconds]

        return block

    def noop_beside(self, shown: str, seconds: float) -> Probe:
        """The mean over so long: a display holds few calls up, but those for long."""
        self._show(shown)
        noop = self.noop()
        return lambda *_: [statistics.fmean(noop(sys.maxsize, seconds))]

    def edited_cell(self) -> Probe:
        """From a changed ``%%cloudburst`` cell to the first result of its function."""
        from IPython import get_ipython

        shell = get_ipython()
        shell.run_line_magic("load_ext", "cloudburst_nb")

        def once() -> bool:
            number = next(self._names)
            shell.run_cell(f"%%cloudburst\ndef edited():\n    return {number}").raise_error()
            return bool(shell.user_ns["edited"]().get() == number)

        return timed(once, expect=True)

    def displayed_chain(self, length: int) -> Probe:
        """A new DAG is displayed, with its editor; the time for one node."""
        from IPython.display import display

        made: list[Any] = []
        return timed(
            lambda: display(made.pop()),
            before=lambda: made.append(self._chain(length, f"displayed{next(self._names)}")),
            each=length,
        )

    def _show(self, shown: str) -> None:
        from IPython.display import display

        if shown in self._made:
            return
        self._made[shown] = True
        if shown == STATUS:
            display(self.client)
        elif shown == STORE:
            self._fill(KEYS)
            display(self.cb.browse())
        elif shown == PLOT:
            self.cb.plots.live("same")
        elif shown == EDITOR:
            display(self._chain(NODES))
