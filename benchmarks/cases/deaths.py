"""A process is killed while a client works: the longest that an operation takes then."""

from __future__ import annotations

from typing import Any

from benchmarks.case import Case, Effort, cases_of
from benchmarks.cases.chains import APART

GROUP = "The longest wait after kill -9"


@cases_of
def deaths(effort: Effort) -> list[Case]:
    """Of an executor, and of a store; a quick run has one of each."""
    cases = [
        _case("calls whose executor dies", "executor_dies", 1),
        _case("a put and a get while one of three stores dies", "store_dies", stores=3),
        _case("chains of four on two executors in turn, of which one dies", "executor_dies", 4, **APART),
        _case("a put and a get while a store with a disk dies", "store_dies", stores=3, durable=True),
    ]
    return cases[:2] if effort.quick else cases


def _case(name: str, probe: str, *args: Any, **options: Any) -> Case:
    options["only_for"] = "deaths"
    return Case(GROUP, name, probe, args, peers=False, options=options, all_rounds=True)
