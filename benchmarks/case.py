"""One case: a measurement that several contenders make, and what it is compared with.

Law: data only. A case names probes (methods of contenders); the runner has them measured.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

TWO_CORES = "two cores"
ONE_CORE = "one core"


@dataclass(frozen=True)
class Row:
    """A row that is not simply a contender's own: another probe of it, under another label."""

    contender: str
    probe: str
    args: tuple[Any, ...] = ()
    label: str = ""
    options: dict[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class Case:
    """A measurement.

    Attributes
    ----------
    group, name
        Where it stands in the tables.
    probe, args
        The contenders' method that makes the probe, and its arguments.
    limit, beside
        Probes of the machine: what ratios are given to, and the other form that is shown beside it.
    rows
        Further rows: variants of a contender's usage.
    peers
        Whether peers take part, and with them plain Python.
    bare
        Whether that does without them.
    unit
        ``"s"``, ``"B"``, ``"core"`` or ``"/s"``.
    each
        What one sample is of, for the tables: ``"call"``, ``"node"``.
    series, size
        For cases that are one point of a curve.
    options
        Of this project's contender; with others than usual it runs in a station that only these cases use.
    peer_options
        The same of peers.
    rounds
        How often, if not as often as others.
    all_rounds
        Whether no row has fewer for being slow: where the first one takes the samples of all.
    turns
        Of a point that is measured in turn with the others of its curve: how many blocks this project takes
        in a round (`benchmarks.curves`).
    crowded
        Whether the other contenders are awake, if with nothing to do, while one is measured.
    """

    group: str
    name: str
    probe: str = ""
    args: tuple[Any, ...] = ()
    limit: tuple[str, tuple[Any, ...]] | None = None
    beside: tuple[str, tuple[Any, ...]] | None = None
    rows: tuple[Row, ...] = ()
    peers: bool = True
    bare: bool = False
    unit: str = "s"
    each: str = ""
    series: str = ""
    size: int = 0
    options: dict[str, Any] = field(default_factory=dict)
    peer_options: dict[str, Any] = field(default_factory=dict)
    rounds: int = 0
    all_rounds: bool = False
    turns: int = 0
    crowded: bool = False


@dataclass(frozen=True)
class Effort:
    """How much is measured.

    Attributes
    ----------
    quick
        Under three minutes in all.
    rounds, count, seconds
        Repetitions; the most samples in a block, and about how long one may take.
    row_seconds, rounds_min
        A contender that has taken so long over a case gets no further round, once it has had so many.
    lives
        How often start-up is repeated; ``idle_seconds`` is how long each is watched at rest.
    calm_seconds
        How long the run waits, in all, for a host that takes processors away (`benchmarks.calm`).
    """

    quick: bool
    rounds: int
    count: int
    seconds: float
    row_seconds: float
    lives: int
    idle_seconds: float
    calm_seconds: float = 0.0
    rounds_min: int = 1

    @property
    def more_rounds(self) -> int:
        """For cases in which what changes from round to round is as much as what is to be found out: which
        processes share a processor, and how much of its cache other machines leave."""
        return self.rounds if self.quick else 3 * self.rounds


QUICK = Effort(quick=True, rounds=2, count=200, seconds=0.04, row_seconds=0.5, lives=1, idle_seconds=1.0)
FULL = Effort(
    quick=False,
    rounds=5,
    count=1000,
    seconds=0.08,
    row_seconds=3.0,
    lives=3,
    idle_seconds=3.0,
    calm_seconds=300.0,
    rounds_min=3,
)

CASES: list[Callable[[Effort], list[Case]]] = []
"""What makes the cases, in the order in which they are measured and shown."""


def cases_of(make: Callable[[Effort], list[Case]]) -> Callable[[Effort], list[Case]]:
    """Register a function that makes cases."""
    CASES.append(make)
    return make


def messages_limit(probe: str, *args: Any) -> dict[str, Any]:
    """The two forms of a limit that is made of messages."""
    return {"limit": (probe, (*args, TWO_CORES)), "beside": (probe, (*args, ONE_CORE))}
