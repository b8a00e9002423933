"""Calls, cells and displays within a Jupyter kernel."""

from __future__ import annotations

from typing import Any

from benchmarks.case import Case, Effort, Row, cases_of, messages_limit
from benchmarks.chosen import OURS
from benchmarks.our_notebook import NOTHING, SHOWN

GROUP = "In a notebook's kernel"
INSIDE = {"in_kernel": True}
WATCHED_SECONDS = 4.0
"""A multiple of the time between two looks of most displays."""
CALLS, LENGTHS = 500, (10, 1_000)


@cases_of
def notebook(effort: Effort) -> list[Case]:
    """Each kind of display has a kernel of its own."""

    def beside(name: str, probe: str, unit: str) -> Case:
        rows = tuple(
            Row("cloudburst", probe, (shown, WATCHED_SECONDS), f"{OURS}, {shown}", _own(f"shown{index}"))
            for index, shown in enumerate(SHOWN)
            if shown != NOTHING
        )
        return Case(
            GROUP, name, probe, (NOTHING, WATCHED_SECONDS), rows=rows, peers=False, unit=unit, options=INSIDE
        )

    if effort.quick:
        return []
    everybody: dict[str, Any] = {"options": INSIDE, "peer_options": INSIDE}
    alone: dict[str, Any] = {"options": _own("cells"), "peers": False}
    return [
        Case(GROUP, "a no-op in a cell", "noop", **messages_limit("ping_pong"), **everybody),
        Case(GROUP, f"{CALLS:,} at once in a cell", "burst", (CALLS,), each="call", **everybody),
        beside("processor at rest, beside a display", "resting_beside", "core"),
        beside("the mean no-op, beside a display", "noop_beside", "s"),
        Case(GROUP, "an edited cell, to its function's first result", "edited_cell", **alone),
        *(
            Case(
                GROUP, f"display of a chain of {length:,}", "displayed_chain", (length,), each="node", **alone
            )
            for length in LENGTHS
        ),
    ]


def _own(name: str) -> dict[str, Any]:
    return {**INSIDE, "only_for": name}
