"""What whole runs of the suite have said of the goals: of each machine and Python the latest.

Law: a list in a file beside the pages, which `benchmarks.report` keeps; figures are kept as they were shown.

A goal that is a ratio depends on the machine. Where it takes long to wake a process, a ping-pong is slow, and
a call is little more than that; where it does not, what Python does for a call is all the more.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from operator import itemgetter
from pathlib import Path
from typing import Any

from benchmarks.cases.stages import TOTAL
from benchmarks.chosen import row
from benchmarks.goals import verdicts
from benchmarks.table import seconds_text

FILE = "benchmarks.json"
RUNS_MAX = 5
FACTS = "date", "processor", "cores", "system", "python"

_place = itemgetter("processor", "system", "python")


def run_of(result: dict[str, Any]) -> dict[str, Any]:
    """What is kept of a run."""
    ping_pong = row(result, TOTAL, role="limit")
    return {
        **{name: result["machine"][name] for name in FACTS},
        "ping-pong": seconds_text(ping_pong["p50"]) if ping_pong else "",
        "goals": {text: [measured, met] for text, measured, _, met in verdicts(result)},
    }


def keep(result: dict[str, Any], docs: Path) -> list[dict[str, Any]]:
    """The runs that are known, with this one first if it was a whole one; they are kept so."""
    file = docs / FILE
    known: list[dict[str, Any]] = json.loads(file.read_text()) if file.exists() else []
    if result["quick"]:
        return known
    new = run_of(result)
    runs = [new, *(each for each in known if _place(each) != _place(new))][:RUNS_MAX]
    file.write_text(json.dumps(runs, indent=1, ensure_ascii=False) + "\n")
    return runs


def table(runs: list[dict[str, Any]]) -> Iterator[str]:
    """The goals by run, as Markdown."""
    heads = [
        f"{each['date']}: {each['processor']}, Python {each['python']}, {each['system']}" for each in runs
    ]
    yield f"| | {' | '.join(heads)} |"
    yield "|---|" + "---:|" * len(runs)
    yield f"| two processes that only answer each other | {' | '.join(each['ping-pong'] for each in runs)} |"
    for text in dict.fromkeys(text for each in runs for text in each["goals"]):
        yield f"| {text} | {' | '.join(_shown(each['goals'].get(text)) for each in runs)} |"
    yield f"| goals met | {' | '.join(_count(each) for each in runs)} |"


def _shown(found: list[Any] | None) -> str:
    if found is None:
        return ""
    measured, met = found
    return str(measured) if met else f"**{measured}**"


def _count(run: dict[str, Any]) -> str:
    return f"{sum(met for _, met in run['goals'].values())} of {len(run['goals'])}"
