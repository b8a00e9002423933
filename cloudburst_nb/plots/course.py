"""How calls went through the executors: a Gantt chart."""

from __future__ import annotations

from typing import Any

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.patches import Patch

from cloudburst_nb.display.chart import GREY, Chart, quiet
from cloudburst_nb.past import PastCall
from cloudburst_nb.plots.common import COLOURS, HATCHES, ROWS_MAX, legend, past_calls
from cloudburst_nb.plots.over_time import merged
from cloudburst_runtime.messages import Step

__all__ = ["timeline"]


def timeline(futures: Any) -> Figure:
    """How one call, or several, went through the executors: a row each, time from left to right.

    Parameters
    ----------
    futures
        One future (of a DAG, to see its functions run beside each other), or several.

    Returns
    -------
    matplotlib.figure.Figure
        Per executor the time in user code, and paler before it the time that the call waited there; the
        first row is the client's, from each call to its outcome.

    Raises
    ------
    ValueError
        If none of the calls has run.
    TypeError
        If something is no future: timings do not say when.

    Examples
    --------
    >>> future = square(3)
    >>> future.get()
    9
    >>> cb.plots.timeline(future).axes[0].get_yticklabels()[0].get_text()
    'client'
    """
    calls = past_calls(futures, "a timeline")
    zero = min(future.submitted for future in calls)
    rows = _rows(calls)
    chart = Chart(figsize=(8, 1.0 + 0.36 * (len(rows) + 1)))
    axes = chart.add_subplot()
    _bars(axes, 0, [(call.submitted - zero, call.ended - zero) for call in calls], 0.1, facecolor=GREY)
    looks = _draw_steps(axes, calls, rows, zero)
    axes.set_yticks(range(len(rows) + 1), ["client", *rows])
    axes.invert_yaxis()
    axes.set_xlabel(f"since the {'first ' if len(calls) > 1 else ''}call, milliseconds")
    axes.grid(axis="x", color=GREY, alpha=0.25, linewidth=0.6)
    axes.set_axisbelow(True)
    quiet(axes)
    handles = [Patch(facecolor=colour, hatch=hatch, label=name) for name, (colour, hatch) in looks.items()]
    handles.append(Patch(facecolor=GREY, alpha=0.35, label="queued"))
    legend(axes, handles, loc="lower center", bbox_to_anchor=(0.5, 1.0), ncols=min(len(handles), 6))
    return chart


def _rows(calls: list[PastCall]) -> list[str]:
    executors = sorted({step.executor for future in calls for step in future.steps}, key=_natural)
    if len(executors) > ROWS_MAX:
        raise ValueError(f"these calls ran on {len(executors)} executors; a timeline shows up to {ROWS_MAX}")
    return executors


def _natural(name: str) -> tuple[str, int]:
    digits = name[len(name.rstrip("0123456789")) :]
    return name.rstrip("0123456789"), int(digits or 0)


def _draw_steps(
    axes: Axes, calls: list[PastCall], rows: list[str], zero: float
) -> dict[str, tuple[str, str]]:
    """The bars; returns the colour and hatch of each function."""
    row_of = {name: index + 1 for index, name in enumerate(rows)}
    looks: dict[str, tuple[str, str]] = {}
    for (name, executor), steps in _by_place(calls).items():
        number = len(looks)
        colour, hatch = looks.setdefault(
            name, (COLOURS[number % len(COLOURS)], HATCHES[number // len(COLOURS) % len(HATCHES)])
        )
        waited = [(step.ready - zero, step.started - zero) for step in steps]
        ran = [(step.started - zero, step.ended - zero) for step in steps]
        _bars(axes, row_of[executor], waited, 0.3, facecolor=colour, alpha=0.35, zorder=2)
        _bars(axes, row_of[executor], ran, 0.62, facecolor=colour, hatch=hatch, zorder=3)
    return looks


def _by_place(calls: list[PastCall]) -> dict[tuple[str, str], list[Step]]:
    """The steps of each function on each executor."""
    found: dict[tuple[str, str], list[Step]] = {}
    for call in calls:
        for step in call.steps:
            found.setdefault((call.names[step.node], step.executor), []).append(step)
    return found


def _bars(axes: Axes, row: int, spans: list[tuple[float, float]], height: float, **look: Any) -> None:
    """Spans in a row, as one artist, for each costs milliseconds; pale ones that overlap would turn dark."""
    bars = [(start, end - start) for start, end in merged(spans)]
    if len(bars) == 1:
        axes.barh(row, bars[0][1], left=bars[0][0], height=height, **look)
    else:
        axes.broken_barh(bars, (row - height / 2, height), **look).sticky_edges.x.append(0)
