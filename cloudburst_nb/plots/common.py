"""What the figures have in common: colours, calls by target, legends, the numbers beside axes.

Colours are Okabe and Ito's, which the colour-blind tell apart, those of them that are seen on white and on
black; whatever differs by colour differs by a dash, a hatch or a name as well.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any, Literal

from matplotlib.axes import Axes
from matplotlib.patches import Patch
from matplotlib.ticker import EngFormatter, FuncFormatter, MaxNLocator, NullLocator

from cloudburst_nb.display.chart import GREY
from cloudburst_nb.display.html import QUEUED, RUN, TRANSFER
from cloudburst_nb.future import CloudburstFuture
from cloudburst_nb.interrupting import refusing
from cloudburst_nb.latency import STAGES, Measured, flat, measured
from cloudburst_nb.past import PastCall

COLOURS = ("#0072B2", "#D55E00", "#009E73", "#CC79A7", "#E69F00", "#56B4E9")
DASHES = ("-", "--", ":", "-.")
HATCHES = ("", "//", "..", "xx")
STAGE_COLOURS = dict(zip(STAGES, (QUEUED, TRANSFER, RUN), strict=True))
ROWS_MAX = 40
NAMES_MAX = 24
"""Of a legend: so many curves differ in colour and dashes."""
ROW_INCHES = 0.2
FLOOR_MS = 1e-4
"""What a logarithmic axis shows a time of 0 as."""
NARROW = 5
"""A logarithmic axis whose ends differ by no more than so many times is numbered like a linear one."""


@refusing
def past_calls(calls: Any, what: str) -> list[PastCall]:
    """The calls that have run; timings are refused, since they do not say when."""
    given = flat(calls)
    for each in given:
        if not isinstance(each, CloudburstFuture | PastCall):
            raise TypeError(f"{what} is made of futures: {type(each).__name__} does not say when")
    measured(given)
    found = [each if isinstance(each, PastCall) else each._past() for each in given]
    return [call for call in found if call is not None]


def by_target(calls: list[Measured]) -> dict[str, list[Measured]]:
    """The calls of each function or DAG."""
    groups: dict[str, list[Measured]] = {}
    for call in calls:
        groups.setdefault(call.target, []).append(call)
    return groups


def legend(axes: Axes, handles: Sequence[Any], ncols: int = 1, **options: Any) -> None:
    """A legend without a frame, of a bounded length; the figure grows by its rows beyond the first two."""
    if len(handles) > NAMES_MAX + 1:
        more = Patch(alpha=0, label=f"… {len(handles) - NAMES_MAX:,} more")
        handles = [*handles[: NAMES_MAX - 1], more, handles[-1]]
    labels = [""] * len(handles)  # set afterwards: matplotlib leaves out names that begin with an underscore
    made = axes.legend(handles, labels, frameon=False, labelcolor=GREY, fontsize=9, ncols=ncols, **options)
    for text, handle in zip(made.get_texts(), handles, strict=True):
        text.set(text=handle.get_label(), parse_math=False)
    figure: Any = axes.figure
    figure.set_figheight(figure.get_figheight() + ROW_INCHES * max(0, math.ceil(len(handles) / ncols) - 2))


def plain(value: float, _: object = None) -> str:
    """A number of milliseconds in three digits.

    Examples
    --------
    >>> plain(0.1234), plain(12345)
    ('0.123', '12,345')
    """
    return f"{value:.3g}" if value < 100 else f"{value:,.0f}"


def number_logarithmic(axes: Axes, side: Literal["x", "y"]) -> None:
    """Number a logarithmic axis, on which everything is drawn: there are some numbers on the shortest too."""
    axis = axes.xaxis if side == "x" else axes.yaxis
    low, high = axes.get_xlim() if side == "x" else axes.get_ylim()
    axis.set_major_formatter(FuncFormatter(plain))
    if high / low <= NARROW:
        axis.set_major_locator(MaxNLocator(6, steps=[1, 2, 5, 10]))
        axis.set_minor_locator(NullLocator())
        return
    named = "23457" if high / low < 10 else "25" if high / low < 1000 else ""
    axis.set_minor_formatter(FuncFormatter(lambda value, _: plain(value) if f"{value:e}"[0] in named else ""))


def number_time(axes: Axes) -> None:
    """Number and name a horizontal axis of seconds since the first call.

    The numbers have the unit that suits them; the name has none, or it would depend on how fast a run was.
    """
    axes.xaxis.set_major_formatter(EngFormatter(unit="s"))
    axes.set_xlabel("time since the first call")
