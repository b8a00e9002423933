"""Arrays: ten of them summed by a function, already where it runs or new; and one there and back."""

from __future__ import annotations

from benchmarks.case import Case, Effort, Row, cases_of, messages_limit

GROUP = "Ten arrays summed by a function"
SIZES = (10_000, 100_000, 1_000_000, 8_000_000)
SIZES_QUICK = (10_000, 8_000_000)
AROUND = "10 × 8 MB, hot, all but the sum"
UNMAPPED = "10 × 8 MB, cold, in memory that the executor has not mapped"


@cases_of
def arrays(effort: Effort) -> list[Case]:
    """The limit is the same sum in one process; for cold arrays, in memory that is mapped for the sum."""
    return [
        Case(
            GROUP,
            f"10 × {size_text(size)}, {state}",
            "arrays",
            (size, state),
            limit=("in_process", (size, state)),
            series=f"arrays, {state}",
            size=size,
            rounds=effort.more_rounds if state == "hot" else 0,
        )
        for state in ("hot", "cold")
        for size in (SIZES_QUICK if effort.quick else SIZES)
    ]


@cases_of
def unmapped(effort: Effort) -> list[Case]:
    """The usual cold arrays take the place of others, whose memory the executor has mapped."""
    size, own, rounds = SIZES[-1], {"only_for": "unmapped"}, effort.more_rounds
    limit = "in_process", (size, "cold")
    return [Case(GROUP, UNMAPPED, "arrays_unmapped", (size,), limit, peers=False, options=own, rounds=rounds)]


@cases_of
def around_the_sum(effort: Effort) -> list[Case]:
    """The sum differs from one time to the next by more than all else takes, so it is left out."""
    size, rounds = SIZES[-1], effort.more_rounds
    limits = messages_limit("around_sum", size)
    return [Case(GROUP, AROUND, "around_sum", (size,), peers=False, bare=True, rounds=rounds, **limits)]


@cases_of
def one_array(effort: Effort) -> list[Case]:
    """An array as argument and result, or bytes, as of a picture; the limit is one copy, or a message."""
    values = [(8_000_000, False)]
    if not effort.quick:
        values = [(1_000, False), (100_000, False), (1_000_000, False), *values, (500_000, True)]
    return [
        Case(
            "An array as argument and result",
            f"{size_text(size)}{' of bytes' if as_bytes else ''} there and back",
            "there_and_back",
            (size, as_bytes),
            **({"limit": ("copy", (size,))} if size >= 100_000 else messages_limit("ping_pong")),
        )
        for size, as_bytes in values
    ]


@cases_of
def sweep(effort: Effort) -> list[Case]:
    """Over a link the array is to take its time once, not with each call."""
    args = (50, 8_000_000)
    far = Row("cloudburst", "sweep", args, "cloudburst-nb, over TCP", {"far": True, "only_for": "far"})
    name = "50 calls that get the same 8 MB"
    case = Case(
        "An array as argument and result", name, "sweep", args, ("copy", args[1:]), rows=(far,), peers=False
    )
    return [] if effort.quick else [case]


def size_text(size: int) -> str:
    """A number of bytes, for people.

    Examples
    --------
    >>> size_text(10_000), size_text(64_000_000), size_text(8)
    ('10 KB', '64 MB', '8 B')
    """
    for factor, unit in ((1_000_000, "MB"), (1_000, "KB")):
        if size >= factor:
            return f"{size / factor:g} {unit}"
    return f"{size:g} B"
