"""Which DAGs are sent to one executor as a single task: those whose functions are over in a moment.

Law: decided from what earlier calls took, and only where that changes nothing but the time: for calls
without options, below ``atomic``, of functions that ask nobody for anything. An executor that finds one of
them to take long gives back what there is, and the rest of that call runs apart (`executor.fusion`).
"""

from __future__ import annotations

import pickle
from operator import attrgetter

from cloudburst_runtime.client.calls import Held, OwnedCall
from cloudburst_runtime.config import Config
from cloudburst_runtime.laps import times_of
from cloudburst_runtime.messages import Args, Inline, Lease, Result, Step
from cloudburst_runtime.scheduler.dag import fused
from cloudburst_runtime.values import Numbers, Value, encode

CALLS_MAX = 64
"""After how many short calls in a row a DAG is fused at the latest, however often that was a mistake."""
NO_ARGS, NO_NUMBERS = encode(((), {})), encode({})

_inline = attrgetter("inline")


class Fusing:
    """Decides for the calls on one lease.

    Parameters
    ----------
    whole
        The lease.
    places
        The executors that may run all of its functions.
    config
        For ``fuse_ms`` and ``fuse_after``.

    Attributes
    ----------
    fused
        The lease as one on the fused plan.
    names
        The functions of the plan that this stands for, by node.
    """

    def __init__(self, whole: Held, places: list[str], config: Config) -> None:
        lease = whole.lease
        self.fused = Held.of(Lease(fused(lease.plan), [places], lease.policy, lease.serial))
        self.fused.fusing = self
        self.names = [node.function for node in lease.plan.nodes]
        self._short_ms = config.fuse_ms_of(len(self.names))
        self._after = config.fuse_after
        self._short = 0

    @classmethod
    def of(cls, held: Held, config: Config) -> Fusing | None:
        """For a lease, if its plan and its placement allow it."""
        lease = held.lease
        if not lease.plan.fusible or lease.policy != "locality" or not config.fuse_ms:
            return None
        places = [name for name in held.executors if all(name in some for some in lease.placement)]
        return cls(held, places, config) if places else None

    def note(self, result: Result) -> None:
        """A call has ended. One that was a mistake to fuse makes that less likely from now on."""
        if result.given is not None:
            self._short, self._after = 0, min(2 * max(1, self._after), CALLS_MAX)
        elif result.failure is None and self._was_short_whole(result.steps):
            self._short += 1
        elif result.failure is None and len(times := times_of(result.steps)) == len(self.names):
            self._short = self._short + 1 if sum(times) <= self._short_ms else 0

    def _was_short_whole(self, steps: list[Step]) -> bool:
        """Whether there is no need to add up its functions."""
        return (
            bool(steps) and steps[0].laps is not None and steps[0].ended - steps[0].started <= self._short_ms
        )

    @property
    def is_on(self) -> bool:
        """Whether calls without options are sent as one task now."""
        return self._short >= self._after

    def takes(self, call: OwnedCall) -> bool:
        """Whether to send this call as one task."""
        return (
            self.is_on
            and call.attempt == 0
            and call.level != "atomic"
            and call.output_key is None
            and call.continuation is None
            and not (call.record or call.watched or call.pinned)
            and not (call.refs or any(map(_inline, call.args.values())))
        )


def in_one(by_node: dict[int, Args]) -> Args:
    """The arguments of several nodes, as those of one task: each in the slot of its node.

    Examples
    --------
    >>> [inline.slot for inline in in_one({0: Args(NO_ARGS), 3: Args(NO_ARGS)}).inline]
    [0, 3]
    """
    return Args(NO_NUMBERS, [], [Inline(node, args.value) for node, args in by_node.items()])


def numbers_in_one(by_node: dict[int, Numbers]) -> Args:
    """The same of numbers. No function can change them for another, so they are one value.

    Examples
    --------
    >>> pickle.loads(numbers_in_one({0: (1, 2.5), 3: ()}).value.data)
    {0: (1, 2.5), 3: ()}
    """
    return Args(Value(pickle.dumps(by_node, 5)))
