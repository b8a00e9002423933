"""Code of the notebook and of modules beside it, on its way to the workers."""

from __future__ import annotations

from typing import Any

from benchmarks.case import Case, Effort, cases_of
from benchmarks.travelling import ARGUMENTS

GROUP = "Code that travels"
ITEMS, CALLS = 100, 8
HELD = ((8, "8 B"), (8_000_000, "8 MB"))
OWN: dict[str, Any] = {"options": {"only_for": "code"}}


@cases_of
def code(effort: Effort) -> list[Case]:
    """As in a sweep over models, and in a cell that is edited and run again."""
    arguments = [
        Case(GROUP, f"a map over {ITEMS} {kind}", "code_in_arguments", (kind, ITEMS), each="call", **OWN)
        for kind in ARGUMENTS
    ]
    functions = [
        Case(GROUP, f"a new function that holds {text}, {CALLS} calls", "new_functions", (size, CALLS), **OWN)
        for size, text in HELD
    ]
    return [] if effort.quick else arguments + functions
