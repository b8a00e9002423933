"""The results of a row of calls as columns: what they have in common is said once.

Law: pure. Unfolded, `Returns` are the very results that the calls would have had one by one, but for their
floor, which is that of them all.

To make a `Result` for a tiny call, pack it and read it takes several times as long as the call does.
"""

from __future__ import annotations

from cloudburst_runtime.messages import Result, Returns, Step
from cloudburst_runtime.values import NO_BUFFERS, Value


def results_of(row: Returns, begin: int = 0, end: int | None = None) -> list[Result]:
    """The results in a row, or a slice of them.

    Examples
    --------
    >>> row = Returns("e1", [3, 1], 0, {}, [7, 8], [b"a", b"b"], [1, 1], [2, 4], [3.0, 5.0], [None, None])
    >>> [(result.number, result.value.data, result.steps[0].ended) for result in results_of(row)]
    [(7, b'a', 3.0), (8, b'b', 5.0)]
    """
    executor, clock, floor = row.executor, row.clock, row.floor
    columns = (row.numbers, row.pickles, row.ready, row.started, row.ended, row.intakes, row.versions)
    return [
        Result(
            number,
            0,
            Value(data, NO_BUFFERS),
            [Step(0, executor, ready, started, ended, "", "", None, intake, None, version)],
            None,
            clock,
            floor,
        )
        for number, data, ready, started, ended, intake, version in zip(
            *(column[begin:end] for column in columns), strict=True
        )
    ]
