"""Where the time of calls goes: runtimes that take the stamps of each stage.

Law: all stages of a kind of call are read off the same calls, and together they are the whole of them.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from benchmarks import key_memory, large_put, noop_stages, start, store_stages
from benchmarks.case import Case, Effort, Row, cases_of, messages_limit
from benchmarks.cases.store import USED, USES

GROUP = "Where the time of a call goes"
TOTAL = "the whole call, traced"
TRACED = {"trace": True, "only_for": "stages"}
IN_TURN = {**TRACED, "policy": "round-robin"}


class Whole(NamedTuple):
    """What is taken apart: its name, what makes its calls and of what, and the options of its runtime."""

    name: str
    making: tuple[Any, ...]
    options: dict[str, Any] = TRACED
    beside: tuple[Whole, ...] = ()
    """What it is compared with, and so measured in turn with, in the same runtime."""


WHOLES = (
    Whole("shared counter", ("counting",)),
    Whole("10 × 8 MB, hot", ("summing", 8_000_000)),
    Whole("10 at once and their sum", ("fanning", 10)),
    Whole("the same on two executors", ("fanning", 10), IN_TURN),
    Whole("chain of 2 on two executors", ("chaining", 2), IN_TURN),
    Whole("chain of 10 on two executors", ("chaining", 10), IN_TURN),
    Whole(
        "random DAG at lww",
        ("drawing", "lww"),
        {**TRACED, "executors": 3, "policy": "random"},
        tuple(Whole(f"at {level}", ("drawing", level)) for level in ("dsrr", "dsc")),
    ),
)

OPERATIONS = {
    "get of another key each time, 8 B": ("get_among_keys", 1_000),
    "put of a key that a function reads, 8 B": ("put_read", 8),
    "first get of what a function has put, 8 MB": ("get_first", 8_000_000),
}
"""Those of a client that ask the store: the probe that times each, and its argument."""
STAMPED = {"stamped": True, "only_for": "stages"}

PUT_BYTES = 8_000_000
BURST_CALLS = 2_000
BURST_SHARES = ("client", "runtime")


def noop_title(column: str, stage: str) -> str:
    """What the case of a stage of usual, awaited or slow no-ops is called."""
    return f"no-ops, {noop_stages.part(column, stage)}"


def operation_title(operation: str, stage: str) -> str:
    """What the case of a stage of one of the `OPERATIONS` is called."""
    return f"{operation}: {stage}"


def put_title(stage: str) -> str:
    """What the case of a stage of a large put is called."""
    return f"put of {PUT_BYTES // 10**6} MB: {stage}"


def start_title(process: str, step: str, what: str) -> str:
    """What the case of the time or the memory of a step of a start is called."""
    return f"start of the {process}: {start.part(step, what)}"


def key_title(use: str, part: str) -> str:
    """What the case of a part of a key's memory is called; ``use`` is the case of the whole."""
    return f"{use}: {part}"


def burst_title(who: str) -> str:
    """What the case of somebody's processor time for many calls is called."""
    return f"processor time of {BURST_CALLS:,} calls at once: {who}"


def title(whole: Whole, stage: str) -> str:
    """What the case of one of its stages is called."""
    return f"{whole.name}: {stage}"


@cases_of
def stages(effort: Effort) -> list[Case]:
    """The traced no-op as a whole, a case for each of its stages, and for each of those of longer calls."""
    from cloudburst_runtime.shell.tracing import DAG_STAGES, STAGES

    return [
        Case(GROUP, TOTAL, "noop", peers=False, options=TRACED, **messages_limit("ping_pong")),
        *(Case(GROUP, name, "stage", (name, "calling"), peers=False, options=TRACED) for name in STAGES),
        *(_stage(whole, name, effort) for whole in (() if effort.quick else WHOLES) for name in DAG_STAGES),
    ]


def _stage(whole: Whole, name: str, effort: Effort) -> Case:
    rows = (
        Row("cloudburst", "stage", (name, *each.making), each.name, whole.options) for each in whole.beside
    )
    return Case(
        GROUP,
        title(whole, name),
        "stage",
        (name, *whole.making),
        rows=tuple(rows),
        peers=False,
        options=whole.options,
        rounds=effort.more_rounds if whole.beside else 0,
    )


@cases_of
def stages_of_other_noops(effort: Effort) -> list[Case]:
    """Awaited no-ops and the slowest ones, and the usual ones of the same rounds to compare them with."""
    from cloudburst_runtime.shell.tracing import STAGES

    return [
        Case(
            GROUP,
            noop_title(column, name),
            "noop_stage",
            (noop_stages.part(column, name),),
            peers=False,
            options=TRACED,
            all_rounds=True,
        )
        for column in (() if effort.quick else noop_stages.COLUMNS)
        for name in STAGES
    ]


@cases_of
def stages_of_a_put(effort: Effort) -> list[Case]:
    """A case for each stage of a large put; the copy has its limit beside it."""
    return [
        Case(
            GROUP,
            put_title(name),
            "put_stage",
            (name, PUT_BYTES),
            limit=("copy", (PUT_BYTES,)) if name == "copy" else None,
            peers=False,
            options=TRACED,
        )
        for name in (() if effort.quick else large_put.STAGES)
    ]


@cases_of
def steps_of_a_start(effort: Effort) -> list[Case]:
    """The time and the memory of each step, for client and supervisor."""
    return [
        Case(
            GROUP,
            start_title(process, step, what),
            "start_step",
            (process, start.part(step, what)),
            peers=False,
            unit=unit,
            options=TRACED,
        )
        for process, steps in ({} if effort.quick else start.STEPS).items()
        for step in (start.INTERPRETER, *steps)
        for what, unit in start.UNITS.items()
    ]


@cases_of
def stages_of_operations(effort: Effort) -> list[Case]:
    """A case for each stage of each get or put that asks the store."""
    return [
        Case(
            GROUP,
            operation_title(operation, name),
            "operation_stage",
            (name, *making),
            peers=False,
            options=STAMPED,
        )
        for operation, making in ({} if effort.quick else OPERATIONS).items()
        for name in store_stages.STAGES
    ]


@cases_of
def parts_of_a_key(effort: Effort) -> list[Case]:
    """A case for each part of the memory of a key that is more than written once."""
    return [
        Case(GROUP, key_title(name, part), "key_part", (part, USED, *use), peers=False, unit="B", rounds=1)
        for name, use in ({} if effort.quick else USES).items()
        for part in key_memory.PARTS
    ]


@cases_of
def shares_of_a_burst(effort: Effort) -> list[Case]:
    """Who computes for how long for one of many calls."""
    return [
        Case(GROUP, burst_title(who), "burst_share", (who, BURST_CALLS), peers=False)
        for who in (() if effort.quick else BURST_SHARES)
    ]
