"""The calls that the running cell has made: when it is interrupted, they are given up.

Law: IPython says when a cell begins and ends; this file asks nobody, and a program that is no notebook
never loads it. Calls that are detached go on.
"""

from __future__ import annotations

import asyncio
import sys
import weakref
from collections.abc import Mapping
from typing import Any

from cloudburst_nb import overrides, runtimes
from cloudburst_nb.cancelling import give_up
from cloudburst_nb.future import CloudburstFuture
from cloudburst_runtime.shell.interrupts import put_off

FIGURE = "matplotlib.figure.Figure"

_followed: weakref.WeakSet[Any] = weakref.WeakSet()


def follow() -> None:
    """Be told about the cells of this process's IPython, if it has one; from the running cell on."""
    ipython = sys.modules.get("IPython")
    shell = ipython.get_ipython() if ipython is not None else None
    if shell is None or shell in _followed:
        return
    _followed.add(shell)
    cells = Cells()
    shell.events.register("pre_run_cell", cells.begin)
    shell.events.register("post_run_cell", cells.end)
    _show_figures(shell)
    tally = overrides.tally()
    if tally is not None:
        from cloudburst_nb.telling import Teller

        Teller(tally).begin(shell)


def _show_figures(shell: Any) -> None:
    """Show figures that functions return as pictures: IPython learns how only when one is drawn here.

    Where it knows already, that is as the user wants it, such as SVG alone.
    """
    formatters = shell.display_formatter.formatters
    if not any(FIGURE in formatter for formatter in formatters.values()):
        formatters["image/png"].for_type(FIGURE, _picture)


def _picture(figure: Any) -> Any:
    from IPython.core.pylabtools import print_figure

    return print_figure(figure, base64=True)  # type: ignore[no-untyped-call]


class Cells:
    """Knows which calls there were before the running cell began."""

    def __init__(self) -> None:
        self._client, self._last = "", 0

    def begin(self, info: object = None) -> None:
        """A cell begins."""
        with put_off():  # from now on, in front of the handler that Jupyter has installed for this cell
            self._client, calls = _unfinished()
            self._last = max(calls, default=0)  # later calls have higher numbers

    def end(self, result: Any = None) -> None:
        """The cell has ended; there is no result if it was interrupted while it awaited something."""
        error = getattr(result, "error_in_exec", None)
        if result is None or isinstance(error, KeyboardInterrupt | asyncio.CancelledError):
            client, calls = _unfinished()
            last = self._last if client == self._client else 0
            give_up(
                each for number, each in calls.items() if number > last and isinstance(each, CloudburstFuture)
            )


def _unfinished() -> tuple[str, Mapping[int, object]]:
    """The name of the client in use, and its calls that have no outcome, by number."""
    client = runtimes.state.current
    if client is None or client.closed:
        return "", {}
    return client.name, client._shell.unfinished()
