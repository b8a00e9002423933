"""Random executions: DAGs of functions that visit keys, as a script for each node says.

Law: draws shapes and keys, and carries executions out; what is drawn for what is its users' business.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Container, Iterator
from functools import partial
from itertools import accumulate
from random import Random
from typing import Any

from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.levels import CAUSAL
from cloudburst_runtime.messages import (
    DagNode,
    DagSpec,
    DefineDag,
    Failure,
    FunctionSpec,
    LibraryUse,
    Register,
)
from cloudburst_runtime.sim.history import Act
from cloudburst_runtime.sim.programs import LOOK_AGAIN_MS
from cloudburst_runtime.sim.usercode import revealed
from cloudburst_runtime.sim.workload import RETRIES, Session

SHAPES: tuple[tuple[tuple[int, int], ...], ...] = (
    ((0, 1),),
    ((0, 1), (1, 2)),
    ((0, 1), (1, 2), (2, 3)),
    ((0, 2), (1, 2)),
    ((0, 1), (0, 2), (1, 3), (2, 3)),
)
"""The edges of the DAGs: chains of two to four, a join of two, a diamond. Three functions on average."""

FUNCTIONS = ("visit0", "visit1", "visit2", "visit3")
Script = list[list[Any]]
"""Steps of (kind, key, value): ``get``, ``siblings``, ``all`` (of a list of keys), ``glance`` (the same,
but not judged), ``put``, ``delete``, ``raise``, ``sleep`` (milliseconds), or, as the last of a call with this
output key, ``output``."""


def size(shape: int) -> int:
    """How many functions a DAG has."""
    return 1 + max(end for _, end in SHAPES[shape])


def zipf(keys: int, exponent: float, luck: Random) -> Iterator[int]:
    """Numbers below ``keys``, the *n*-th of them in proportion to ``n ** -exponent``.

    Examples
    --------
    >>> draw = zipf(3, 1.0, Random(1))
    >>> [next(draw) for _ in range(6)]
    [0, 2, 1, 0, 0, 0]
    """
    shares = list(accumulate(1 / (rank + 1) ** exponent for rank in range(keys)))
    while True:
        yield bisect_left(shares, luck.random() * shares[-1])


class Visitor(Session):
    """A client that runs executions."""

    def set_up(self, library_use: LibraryUse = "all") -> None:
        """Register the functions and the DAGs."""
        for name in FUNCTIONS:
            self.will_register(name, "visit", library_use)
        self.to_do.append(self.wait)
        for number, edges in enumerate(SHAPES):
            nodes = [DagNode(name) for name in FUNCTIONS[: size(number)]]
            self.will_define(DagSpec(f"dag{number}", nodes, list(edges)))
        self.to_do.append(self.wait)

    def will_register(self, name: str, program: str, library_use: LibraryUse = "all") -> None:
        """Register a function, after all that is to do."""
        spec = FunctionSpec(name, 0, program.encode(), library=True, retries=RETRIES, library_use=library_use)
        self.to_do.append(partial(self._ask, partial(_register, spec)))

    def will_define(self, spec: DagSpec) -> None:
        """Define a DAG, after all that is to do."""
        self.to_do.append(partial(self._ask, partial(_define, spec)))

    def visit(self, shape: int, scripts: list[Script], output_key: str | None = None) -> None:
        """Run one execution, with a script for each node."""
        if output_key is not None:
            scripts = [*scripts[:-1], [*scripts[-1], ["output", output_key, self.unique()]]]
        args: dict[str | None, list[Any]] = dict(zip(FUNCTIONS, ([each] for each in scripts), strict=False))
        self.call(f"dag{shape}", args, dag=True, output_key=output_key)

    def look(self, key: str) -> None:
        """Read a key; at causal levels all siblings, which a later write is given to choose from."""
        self.siblings(key) if self.level in CAUSAL else self.get(key)

    def look_together(self, keys: list[str], whole: Container[str]) -> None:
        """Read keys at once, of some of them all siblings.

        The history has that as one read after the other; of a key that is named again, where it is first.
        """
        acts = [Act("get", key, level=self.level, siblings=key in whole, block=self.block) for key in keys]
        op = self._invoke(acts[0]._replace(value=[key for key in keys if key != keys[0]]))
        self.client.read(keys, self.session, partial(self._found_together, op, acts))

    def _found_together(self, op: int, acts: list[Act], found: list[AnyLattice | None] | Failure) -> None:
        if isinstance(found, Failure):
            self._answered(op, found)
            return
        reads = sorted(zip(acts, found, strict=True), key=lambda read: acts.index(read[0]))
        for index, (act, lattice) in enumerate(reads):
            self._end(self._invoke(act) if index else op, "ok", revealed([lattice], act.siblings))

    def await_keys(self, keys: list[str]) -> None:
        """Look for keys until all are there: outside the session, and unknown to the history."""
        self._ops += 1
        self.pending[self._ops] = None
        self.client.read(keys, None, partial(self._awaited, self._ops, keys))

    def _awaited(self, op: int, keys: list[str], found: list[AnyLattice | None] | Failure) -> None:
        if isinstance(found, Failure) or None in found:
            self.world.after(LOOK_AGAIN_MS, self.client.read, keys, None, partial(self._awaited, op, keys))
        else:
            del self.pending[op]

    def _ask(self, make: Callable[[int], Any]) -> None:
        self._ops += 1
        self.pending[self._ops] = None
        self.client.ask(make, partial(self._had, self._ops))

    def _had(self, op: int, answer: Any) -> None:
        assert not isinstance(answer, Failure), answer
        del self.pending[op]


def _register(spec: FunctionSpec, req: int) -> Register:
    return Register(req, spec)


def _define(spec: DagSpec, req: int) -> DefineDag:
    return DefineDag(req, spec)
