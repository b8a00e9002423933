"""Sections of ``docs/latency.md`` that have stages side by side: of no-ops, the store's operations, a key.

Law: that of `benchmarks.latency_page`, of which this is a part. What was not measured whole is left out.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from benchmarks import key_memory, store_stages
from benchmarks.cases.stages import OPERATIONS, key_title, noop_title, operation_title
from benchmarks.cases.store import USED, USES
from benchmarks.chosen import Result, row
from benchmarks.noop_stages import COLUMNS, SLOWEST, USUAL
from benchmarks.table import figure_text

NOOPS_TEXT = """\
## The stages of awaited and slow no-ops

Traced calls again, in longer rounds. The first two columns are medians. The third has means over the slowest
hundredth of a round's calls with `.get()`, which are those beyond its p99, and the last what these are above
the first. Of each figure the median round is shown. Here **resume** has all of the caller's time that no
other stage has; should the event loop turn before the answer is read, that is in **reply**.

{table}

Of what the slowest calls take more, most is in {most}.
A stamp does not tell whether a process has worked meanwhile, or waited for a processor.

"""

OPERATIONS_TEXT = """\
## The stages of a get or put that asks the store

Medians, from stamps that the suite puts around the connections of the client and the store
([`benchmarks/store_stages.py`](../benchmarks/store_stages.py)). The stages of one operation add up to it.

{what}

{table}

"""

KEYS_TEXT = """\
## What the memory of a key is made of

Bytes for each of {keys:,} keys with values of 8 B: the objects that the cores of a store and of an executor's
cache have then ([`benchmarks/key_memory.py`](../benchmarks/key_memory.py)). The processes grow by more, as
the goals below show: the allocator rounds each object up, and keeps room that was used in between.

{what}

{table}

"""

NAMED = 3
"""So many stages are named as those with most of the excess."""


def side_by_side(stages: Iterable[str], columns: dict[str, list[float]], total: str, unit: str = "s") -> str:
    """A table with a row for each stage, and one for the sums that is called ``total``."""
    lines = [
        f"| {'stage' if unit == 's' else 'part'} | {' | '.join(columns)} |",
        "|---|" + "---:|" * len(columns),
    ]
    for stage, *figures in zip(stages, *columns.values(), strict=True):
        lines.append(
            f"| **{stage}** | {' | '.join(figure_text(took, unit) if took else '' for took in figures)} |"
        )
    sums = " | ".join(figure_text(sum(column), unit) for column in columns.values())
    return "\n".join([*lines, f"| {total} | {sums} |"])


def noops(result: Result) -> str:
    """The section on awaited and slow no-ops."""
    from cloudburst_runtime.shell.tracing import STAGES

    columns = medians({name: [row(result, noop_title(name, stage)) for stage in STAGES] for name in COLUMNS})
    if len(columns) < len(COLUMNS):
        return ""
    excess = [slow - usual for slow, usual in zip(columns[SLOWEST], columns[USUAL], strict=True)]
    most = sorted(zip(excess, STAGES, strict=True), reverse=True)[:NAMED]
    return NOOPS_TEXT.format(
        table=side_by_side(STAGES, {**columns, "its excess": excess}, "the sum"),
        most=", ".join(f"**{stage}** ({figure_text(more, 's')})" for more, stage in most),
    )


def operations(result: Result) -> str:
    """The section on gets and puts."""
    stages = store_stages.STAGES
    rows = {name: [row(result, operation_title(name, stage)) for stage in stages] for name in OPERATIONS}
    if not (columns := medians(rows)):
        return ""
    return OPERATIONS_TEXT.format(
        what="\n".join(f"- **{stage}**: {what}." for stage, what in stages.items()),
        table=side_by_side(stages, columns, "the sum of the medians"),
    )


def keys(result: Result) -> str:
    """The section on the memory of keys."""
    parts = key_memory.PARTS
    if not (
        columns := medians({name: [row(result, key_title(name, each)) for each in parts] for name in USES})
    ):
        return ""
    return KEYS_TEXT.format(
        keys=USED,
        what="\n".join(f"- **{part}**: {what}." for part, what in parts.items()),
        table=side_by_side(parts, columns, "the sum", "B"),
    )


def medians(columns: dict[str, list[dict[str, Any] | None]]) -> dict[str, list[float]]:
    """Those of the columns all of whose rows were measured."""
    return {name: [each["p50"] for each in column if each] for name, column in columns.items() if all(column)}
