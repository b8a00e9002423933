"""Which DAGs are sent to one executor as a single task: those whose functions are over in a moment.

Law: decided from what earlier calls took, and only where that changes nothing but the time: for calls
without a continuation, of functions that never wait for each other. An executor that finds one of them to
take long gives back what there is, and the rest of that call runs apart (`executor.fusion`).

A task waits until all keys exist that it refers to: so these are only those of the function that all others
wait for anyway. The references of the others are read in turn, and where a key is missing the rest runs
apart. That is at ``lww``: above it, a session may have what only the one task knows. As such a call may have
to wait halfway, it goes by a window (`windows`).
"""

from __future__ import annotations

import pickle

from cloudburst_runtime.client.calls import Held, OwnedCall
from cloudburst_runtime.client.warmth import Warmths
from cloudburst_runtime.config import Config
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.laps import times_of
from cloudburst_runtime.messages import Args, Inline, Lease, Result, Step
from cloudburst_runtime.scheduler.dag import fused
from cloudburst_runtime.values import Numbers, Value, encode

CALLS_MAX = 64
"""After how many short calls in a row a DAG is fused at the latest, however often that was a mistake."""
CHAIN_CALLS_MAX = 12
"""The same of a chain. Its functions wait for each other anyway: a mistake costs one more trip, no more."""
FORGIVEN = 256
"""After so many, earlier mistakes count no more: on a busy host any call may be held up now and then."""
NO_ARGS, NO_NUMBERS = encode(((), {})), encode({})


class Streak:
    """How many calls of a plan in a row were short, and after how many it is fused, or colocated.

    Below zero, so many are owed for a mistake before they count.
    """

    __slots__ = ("_at_first", "_most", "needed", "short")

    def __init__(self, needed: int, most: int = CALLS_MAX) -> None:
        self.short, self.needed, self._at_first, self._most = 0, needed, needed, most

    def is_long_enough(self, places: list[PeerName], warmths: Warmths | None) -> bool:
        """Whether calls stay on one of these executors, which none has to load a slow function for."""
        return self.short >= self.needed and (warmths is None or bool(warmths.whole.among(places)))

    def end(self, was_mistake: bool) -> None:
        """A call took long. If it was a mistake to fuse it, that is less likely from now on."""
        needed = self._at_first if self.short >= FORGIVEN else self.needed
        self.short, self.needed = 0, min(2 * max(1, needed), self._most) if was_mistake else needed


class Fusing:
    """Decides for the calls on one lease.

    Parameters
    ----------
    whole
        The lease.
    places
        The executors that may run all of its functions.
    config
        For ``fuse_ms``.
    streak
        That of its plan.

    Attributes
    ----------
    fused
        The lease as one on the fused plan.
    names
        The functions of the plan that this stands for, by node.
    """

    def __init__(self, whole: Held, places: list[str], config: Config, streak: Streak) -> None:
        lease = whole.lease
        self.fused = Held.of(Lease(fused(lease.plan), [places], lease.policy, lease.serial))
        self.fused.fusing = self
        self.fused.mind(whole.warmths)
        self.names = [node.function for node in lease.plan.nodes]
        sources = whole.topology.sources
        self._source = (None, self.names[sources[0]]) if len(sources) == 1 else ()
        """What the arguments of the only source go by in a call."""
        self._short_ms = config.fuse_ms_of(len(self.names))
        self._streak = streak

    @classmethod
    def of(cls, held: Held, config: Config, streaks: dict[int, Streak]) -> Fusing | None:
        """For a lease, if its plan and its placement allow it. ``streaks``: by plan; one may be added."""
        lease = held.lease
        if not lease.plan.fusible or lease.policy != "locality" or not config.fuse_ms:
            return None
        places = held.for_all()
        steps = config.fuse_branched_steps if config.fuse_after and not held.topology.is_chain else 0
        needed = max(config.fuse_after, min(steps // len(lease.placement), CALLS_MAX))
        most = max(needed, CHAIN_CALLS_MAX) if held.topology.is_chain else CALLS_MAX
        streak = streaks.setdefault(lease.plan.number, Streak(needed, most))
        return cls(held, places, config, streak) if places else None

    def note(self, result: Result) -> None:
        """A call has ended."""
        streak = self._streak
        if result.given is not None:
            streak.end(was_mistake=True)
        elif result.failure is None and self._was_short_whole(result.steps):
            streak.short += 1
        elif result.failure is None and len(times := times_of(result.steps)) == len(self.names):
            if sum(times) <= self._short_ms:
                streak.short += 1
            else:
                streak.end(was_mistake=False)

    def _was_short_whole(self, steps: list[Step]) -> bool:
        """Whether there is no need to add up its functions."""
        return (
            bool(steps) and steps[0].laps is not None and steps[0].ended - steps[0].started <= self._short_ms
        )

    @property
    def is_on(self) -> bool:
        """Whether the calls that may be are sent as one task now."""
        return self._streak.is_long_enough(self.fused.executors, self.fused.warmths)

    def takes(self, call: OwnedCall) -> bool:
        """Whether to send this call as one task."""
        return (
            self.is_on
            and call.attempt == 0
            and call.continuation is None
            and not (call.record or call.watched or call.pinned)
            and not (call.refs and call.level != "lww" and self.refers_elsewhere(call))
        )

    def refers_elsewhere(self, call: OwnedCall) -> bool:
        """Whether any function but the only source is given a reference."""
        return any(args.refs and name not in self._source for name, args in call.args.items())


def in_one(by_node: dict[int, Args], source: int | None = None) -> Args:
    """The arguments of several nodes, as those of one task: each in the slot of its node. What fills their
    holes names its node. The task's own references are those of the only ``source``.

    Examples
    --------
    >>> whole = in_one({0: Args(NO_ARGS), 3: Args(encode(((), {"x": None})), [], [Inline("x", encode(1))])})
    >>> [(inline.slot, inline.node) for inline in whole.inline]
    [(0, None), (3, None), ('x', 3)]
    """
    whole = Args(NO_NUMBERS, [], [])
    for node, args in by_node.items():
        if node == source:
            whole.refs = args.refs
        whole.inline.append(Inline(node, args.value, False, None, () if node == source else (*args.refs,)))
        if args.inline:
            whole.inline.extend(Inline(each.slot, each.value, False, node) for each in args.inline)
    return whole


def numbers_in_one(by_node: dict[int, Numbers]) -> Args:
    """The same of numbers. No function can change them for another, so they are one value.

    Examples
    --------
    >>> pickle.loads(numbers_in_one({0: (1, 2.5), 3: ()}).value.data)
    {0: (1, 2.5), 3: ()}
    """
    return Args(Value(pickle.dumps(by_node, 5)))
