"""How this project is started and ended as a contender.

Law: what all probes of `benchmarks.ours` have in common, and none of them.
"""

from __future__ import annotations

import contextlib
import itertools
import shutil
import tempfile
from collections.abc import Callable
from functools import partial
from typing import Any, ClassVar
from unittest import mock

from benchmarks import store_stages, stores, work
from benchmarks.clients import close_all
from benchmarks.contender import Contender
from benchmarks.measure import Probe
from cloudburst_runtime.config import Config

BALLAST_BYTES = 4 << 20

Call = Callable[[], Any]
"""Makes a call, and returns its future."""
Staged = Callable[[int, float], list[dict[str, float]]]
"""Takes a block of samples, as a probe does, each of which is the time of all parts: stages, or levels."""


class Runtime(Contender):
    """A runtime of this project, and its client.

    Parameters
    ----------
    executors, policy, trace, spin_us
        As for `cloudburst_nb.up`; the number of executors is fixed, since that of the peers is.
    grows
        Whether more executors may be forked, as by default; ``executors`` is the minimum then.
    stores
        How many processes keep keys.
    durable
        Whether with a ``state_dir``, which is removed at the end.
    far
        Whether the client comes over TCP, as from another host.
    stamped
        Whether client and store take the stamps of `benchmarks.store_stages`.
    full
        Limit shared memory to so many bytes, and fill it; 0: neither.
    only_for
        Which cases a runtime is kept for, where what one leaves behind would disturb others.
    """

    label: ClassVar[str] = "cloudburst-nb"
    how: ClassVar[str] = "cb.up() with two executors; cloud functions, DAGs, and arrays in the store"
    module: ClassVar[str] = "cloudburst_nb"
    distribution: ClassVar[str] = "cloudburst-nb"
    life: ClassVar[str] = """
import time
start = time.time()
import cloudburst_nb as cb
imported = time.time()
cb.up(executors=(2, 2))
@cb.function
def same(x): return x
same(1).get(timeout=60)
say(start, imported)
cb.down()
"""

    def __init__(
        self,
        executors: int = 2,
        policy: str = "locality",
        only_for: str = "",
        trace: bool = False,
        durable: bool = False,
        stores: int = 1,
        spin_us: int | None = None,
        grows: bool = False,
        far: bool = False,
        stamped: bool = False,
        full: int = 0,
    ) -> None:
        self._full = full
        self._stamped = stamped
        self._stamps: Any = None
        self._far = far
        self._owner: Any = None
        self._spin_us = spin_us
        self._state_dir = tempfile.mkdtemp(prefix="bench-state-", dir=".") if durable else None
        self._trace = trace
        self._stores = stores
        self._executors = executors if grows else (executors, executors)
        self._policy = policy
        self._only_for = only_for
        self._names = itertools.count()
        self._stations: list[Any] = []
        self._made: dict[str, Any] = {}
        self._traced: dict[tuple[Any, ...], tuple[Staged, list[list[dict[str, float]]]]] = {}

    def start(self) -> None:
        import cloudburst_nb as cb

        self.cb = cb
        with contextlib.ExitStack() as stack:
            if self._stamped:
                stack.enter_context(store_stages.stamping_node())
            if self._full:  # as a small /dev/shm has it, which only root could mount
                small = partial(Config, arena_bytes_max=self._full)
                stack.enter_context(mock.patch("cloudburst_nb.starting.Config", small))
            self.client = cb.up(
                executors=self._executors,
                policy=self._policy,
                name=self._only_for or "local",
                trace=self._trace,
                state_dir=self._state_dir,
                stores=self._stores,
                spin_us=self._spin_us,
                listen="tcp://127.0.0.1:0" if self._far else None,
            )
        if self._stamped:
            self._stamps = store_stages.stamp_client(self.client._shell)
        if self._far:
            self._owner, self.client = self.client, cb.connect(str(self.client.key_file))
        if self._stores > 1:
            stores.wait_for(self.client, self._stores)
        for number in range(self._full // BALLAST_BYTES):
            cb.put(f"ballast/{number}", work.value_of(BALLAST_BYTES))
        self.same = cb.function(work.same, name="same")
        self.same(1).get(timeout=60)

    def attach(self, address: str) -> None:
        import cloudburst_nb as cb

        self.cb = cb
        self.client = cb.connect(address)
        self.same = cb.get_function("same")

    def address(self) -> str:
        return str(self.client.address)

    def stop(self) -> None:
        close_all(self._stations)
        if hasattr(self, "cb"):
            self.cb.down()
        if self._owner is not None:
            self._owner.down()
        if self._state_dir is not None:
            shutil.rmtree(self._state_dir, ignore_errors=True)

    def _function(self, name: str, raw: Callable[..., Any]) -> Any:
        if name not in self._made:
            self._made[name] = self.cb.function(raw, name=name)
        return self._made[name]

    def _chain(self, length: int, name: str = "") -> Any:
        names = [self._function(f"link{index}", work.increment).name for index in range(length)]
        edges = list(itertools.pairwise(names))
        return self.cb.dag(name or f"chain{length}", functions=names, edges=edges)

    def _part(self, name: str, of: tuple[Any, ...], make: Callable[[], Staged]) -> Probe:
        """The part that is asked for first has the samples taken, and the others are read off the same."""
        if of not in self._traced:
            self._traced[of] = make(), []
        staged, blocks = self._traced[of]
        rounds = itertools.count()

        def block(count: int, seconds: float) -> list[float]:
            index = next(rounds)
            if index == len(blocks):
                blocks.append(staged(count, seconds))
            return [took.get(name, 0.0) for took in blocks[index]]  # a single function has no hop

        return block
