"""Random numbers that follow from the call and not from where, when or beside what it runs.

Law: with a seed N, what ``random``, ``numpy.random`` and PyTorch give a call depends on N, on which call of
its client it is, and on its function's place in the DAG, and on nothing else: not on the executor, on the
attempt, or on the calls before it. Of a call that a function has made, what counts is which call of that one
it is: each executor's client counts from 1. A class is built with numbers that depend on N and on its name
and version alone, since which call finds it unbuilt is a matter of placement. Of a batch, its first call
decides. For a notebook that is run headless with a seed, this process is sown once, before the first cell.
Without a seed, no two executors draw the same.

Not covered: generators that take their seed from the operating system by another way (``secrets``,
``uuid.uuid4``, ``numpy.random.RandomState()``), those of GPUs, and user code that draws from several threads
at once.
"""

from __future__ import annotations

import contextlib
import importlib
import itertools
import os
import random
import sys
from collections.abc import Callable, Iterator
from typing import Any

from cloudburst_runtime import inplace
from cloudburst_runtime.executor.hooks import AfterImport
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.imported import imported

NUMPY_SEED_MAX = 2**32 - 1


def derive(seed: int, *what: object) -> int:
    """A number from 0 to 2⁶⁴ - 1 that differs for each ``what``.

    Examples
    --------
    >>> derive(1, "call", 7) == derive(1, "call", 7), derive(1, "call", 7) == derive(1, "call", 8)
    (True, False)
    """
    from hashlib import blake2b  # with all of OpenSSL, and few runtimes have a seed

    text = "\0".join(map(str, (seed, *what)))
    return int.from_bytes(blake2b(text.encode(), digest_size=8).digest(), "big")


class Seeds:
    """Seeds the generators of this process for what is to run next.

    Parameters
    ----------
    seed
        The runtime's.
    """

    def __init__(self, seed: int) -> None:
        self._seed = seed

    def for_task(self, task: Task) -> None:
        """The next to run is ``task``."""
        sources = [trigger.source for trigger in task.inputs]
        self._sow(derive(self._seed, "call", task.header.lineage or task.id.number, task.id.node, *sources))

    def for_loading(self, name: str, version: int) -> None:
        """The next to run is what loads a function, or the ``__init__`` of a class."""
        self._sow(derive(self._seed, "class", name, version))

    def for_notebook(self) -> None:
        """What runs from now on is a notebook, in its own process."""
        with contextlib.suppress(ImportError):
            importlib.import_module("numpy.random")  # executors have it as well
        self._sow(derive(self._seed, "notebook"))

    def _sow(self, seed: int) -> None:
        random.seed(seed)
        DESCENT.of = seed, itertools.count()
        _TORCH.sow(seed)
        numpy = imported("numpy", "random")
        if numpy is not None:
            numpy.random.seed(seed % NUMPY_SEED_MAX)
            _take_over(numpy.random, random.Random(seed))


class _Descent:
    """What the calls go on from that the running function makes."""

    def __init__(self) -> None:
        self.of = 0, itertools.count()
        """Its seed, and which of its calls is next."""

    def next(self) -> int:
        """As `Header.lineage`."""
        seed, count = self.of
        return derive(seed, "nested", next(count)) >> 1 | 1


DESCENT = _Descent()


def afresh() -> None:
    """Seed the generators that there are by chance: a forked process has those of what was preloaded."""
    random.seed(int.from_bytes(os.urandom(16)))
    if (module := imported("numpy.random", "seed")) is not None:
        module.seed([random.getrandbits(32) for _ in range(4)])
    _TORCH.sow(None)


@contextlib.contextmanager
def kept() -> Iterator[None]:
    """Afterwards the generators go on from where they are now."""
    with contextlib.ExitStack() as afterwards:
        afterwards.callback(random.setstate, random.getstate())
        afterwards.callback(setattr, DESCENT, "of", DESCENT.of)
        if (module := imported("numpy.random", "get_state")) is not None:
            afterwards.callback(module.set_state, module.get_state(legacy=False))
            afterwards.callback(setattr, module, "default_rng", module.default_rng)
            if type(module.default_rng) is _DefaultRng:
                afterwards.callback(_take_over, module, module.default_rng.own)
        if (torch := imported("torch", "default_generator")) is not None:
            afterwards.callback(torch.default_generator.set_state, torch.default_generator.get_state())
        else:
            afterwards.callback(_TORCH.sow, _TORCH.seed)
        yield


@contextlib.contextmanager
def aside() -> Iterator[None]:
    """For another call amid the one that runs: it draws other numbers, and that one goes on with its own."""
    with kept():
        afresh()
        yield


class _Torch:
    """PyTorch's generator. The import takes seconds, and so is left to whoever needs it, even amid a call."""

    def __init__(self) -> None:
        self.seed: int | None = None
        self._finder = AfterImport("torch", lambda torch: self.sow(self.seed))

    def sow(self, seed: int | None) -> None:
        """Now, or as soon as it is there; None: by chance."""
        self.seed = seed
        if (torch := imported("torch", "default_generator")) is not None:
            torch.default_generator.manual_seed(int.from_bytes(os.urandom(8)) if seed is None else seed)
        elif seed is not None and self._finder not in sys.meta_path:
            sys.meta_path.insert(0, self._finder)


_TORCH = _Torch()


def _take_over(module: Any, own: random.Random) -> None:
    """``numpy.random.default_rng()`` without a seed asks the operating system: here it asks us."""
    made = module.default_rng
    if type(made) is not _DefaultRng:
        made = module.default_rng = _DefaultRng(made)
    made.own = own


class _DefaultRng:
    """``numpy.random.default_rng``, that draws a seed from ``own`` when it is given none."""

    own: random.Random

    def __init__(self, made: Callable[[Any], Any]) -> None:
        self.__doc__ = made.__doc__
        self._made = made

    def __call__(self, seed: Any = None) -> Any:
        return self._made(self.own.getrandbits(64) if seed is None else seed)

    def __reduce__(self) -> Any:
        return inplace.part_of, ("numpy.random", ".default_rng")  # a copy would repeat its seeds
