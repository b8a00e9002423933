"""A data set in the store: many small arrays; large ones, also after a restart or without shared memory."""

from __future__ import annotations

from benchmarks.case import Case, Effort, Row, cases_of

GROUP = "A stored data set"
MANY, FEW = (2_000, 50_000), (16, 8_000_000)
"""So many arrays, of so many bytes."""
SHARED_BYTES = 512 << 20
"""The shared memory of the runtime that is ``full``; a third as much may lie on disk."""


@cases_of
def data(effort: Effort) -> list[Case]:
    """A call sums each array. The limit is half of all sums in one process."""
    many, few = ({"args": args, "limit": ("half_of_sums", args)} for args in (MANY, FEW))
    own = {"only_for": "data"}
    rows = (Row("ray", "over_stored_tasks", MANY, "Ray, tasks", {"actors": False}),)
    cases = [
        Case(GROUP, "2,000 × 50 KB, just put", "over_stored", rows=rows, options=own, **many),
        Case(GROUP, "16 × 8 MB, put and summed", "put_and_summed", peers=False, options=own, **few),
        Case(
            GROUP,
            "the same while shared memory is full",
            "put_and_summed",
            peers=False,
            options={"only_for": "full", "full": SHARED_BYTES},
            **few,
        ),
    ]
    restarts = [
        Case(
            GROUP,
            f"16 × 8 MB in a state_dir, {which} pass after a restart",
            "after_restart",
            (*FEW, passes),
            few["limit"],
            peers=False,
            options={"only_for": "restarts", "durable": True},
        )
        for passes, which in enumerate(["first", "second"])
    ]
    return [] if effort.quick else cases + restarts
