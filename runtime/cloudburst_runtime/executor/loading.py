"""Which functions took an executor long to load, and when to ask for further copies of them.

Law: what is done here before another executor would have loaded it, waits. But when further calls keep
coming to wait, for as long as a load takes, others are to build it meanwhile (`scheduler.copies`).
"""

from __future__ import annotations

from collections.abc import Container
from itertools import islice
from math import inf
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Send
from cloudburst_runtime.executor.along import IsLight
from cloudburst_runtime.executor.bounded import BoundedDict
from cloudburst_runtime.executor.functions import functions_of, name_of, one_of_each, versions_of
from cloudburst_runtime.executor.needs import Needs
from cloudburst_runtime.executor.pace import FUNCTIONS_MAX, QUICK_MS
from cloudburst_runtime.executor.rounds import Tallied, Tally
from cloudburst_runtime.executor.tasks import Outcome, Task
from cloudburst_runtime.ids import NODE, Millis
from cloudburst_runtime.messages import FunctionSpec, WantCopies

if TYPE_CHECKING:
    from cloudburst_runtime.executor.runner import Runner

Keys = tuple[tuple[str, int], ...]

AHEAD_MAX = 64
"""So many tasks that wait are looked at for how many copies they are worth."""
HELD_SHARE = 0.3
"""Copies are worth it where tasks have waited for this share of the time."""
TOLD_MAX = 16
"""Of so many slow functions a thief says that it has them."""
IMPORTS_MS_MIN = 1_000.0
"""Shorter imports within a call are left to `needs`."""
DECODE_MS_MIN = 50.0
"""Arguments that take so long to decode are slow."""


def with_imports(outcome: Outcome, imports_ms: Millis) -> Outcome:
    """The outcome of a call that has imported for so long. Another executor would, too: so that was part of
    its load, though it was for a model among its arguments, or in its own code. As much as may have been
    amid the load is counted already."""
    if outcome.steps is not None or (imports_ms := imports_ms - outcome.load_ms) < IMPORTS_MS_MIN:
        return outcome
    decoding_ms = min(imports_ms, outcome.decode_ms)
    running_ms = min(imports_ms - decoding_ms, outcome.ended - outcome.started)
    return replace(
        outcome,
        load_ms=outcome.load_ms + decoding_ms + running_ms,
        decode_ms=outcome.decode_ms - decoding_ms,
        started=outcome.started + running_ms,
    )


class Loading:
    """That of one executor.

    Parameters
    ----------
    config
        Calls that come within ``pressure_after_ms`` are one burst; and so much work is worth a copy.

    Attributes
    ----------
    load_ms
        By name and version, how long those took for which that is long.
    versions
        Which of each function has run last.
    needed_until
        Until then one of them has run so lately, for how long it took, that its next call is near.
    """

    def __init__(self, config: Config, is_light: IsLight) -> None:
        self.load_ms: dict[tuple[str, int], Millis] = BoundedDict(FUNCTIONS_MAX)
        self.versions: dict[str, int] = BoundedDict(FUNCTIONS_MAX)
        self.needs = Needs(config, self.load_ms, self.versions)
        self.needed_until: Millis = -inf
        self._run_ms: dict[str, Millis] = BoundedDict(FUNCTIONS_MAX)
        self._decode_ms: dict[tuple[str, ...], Millis] = BoundedDict(FUNCTIONS_MAX)
        """How long slow arguments took, by the keys to which they refer without a copy."""
        self._shared: dict[tuple[str, int], None] = BoundedDict(FUNCTIONS_MAX)
        """Those of which this is a copy, or copies were asked for."""
        self._period_ms = config.pressure_after_ms
        self._is_light = is_light
        self._since: Millis = 0.0
        self._held_ms: dict[Keys, Millis] = {}
        """For how long the functions of a task have held others up since then."""
        self._used_ms = self._busy_ms = 0.0
        """What the process had used by then, and for how long anything has run since."""
        self._asking: WantCopies | None = None
        """What is asked for once it is known whether those runs have computed."""

    def loaded(self, task: Task, load_ms: Millis) -> None:
        """A function that takes long to load has been loaded; a later call may import a little more."""
        self.load_ms.update({key: max(load_ms, self.load_ms.get(key, 0.0)) for key in versions_of(task)})

    def copied(self, functions: list[tuple[str, int]], load_ms: Millis) -> None:
        """The same of these, for no call."""
        self.load_ms.update(dict.fromkeys(functions, load_ms))
        self._shared.update(dict.fromkeys(functions))

    def note_decoding(self, task: Task, decode_ms: Millis) -> None:
        """A run ends; references without a copy are slow only the first time on each executor."""
        if decode_ms >= DECODE_MS_MIN and (keys := _uncopied(task)):
            self._decode_ms[keys] = decode_ms

    def was_first_call(self, task: Task) -> bool:
        """Whether a run that ends has imported or decoded for long, as the next ones will not."""
        function = task.function
        assert function is not None
        return self.versions.get(function.name) != function.version and self.first_call_ms(task) > 0

    def first_call_ms(self, task: Task) -> Millis:
        """How long a new executor would import and decode for it, as far as that is known to be long."""
        return self.needs.import_ms(task) + self._decode_ms.get(_uncopied(task), 0.0)

    def may_move(self, task: Task) -> bool:
        """Whether its like could begin as soon on another executor, as far as that is known here."""
        return self.is_quick(task) or not self._shared.keys().isdisjoint(versions_of(task))

    def ran(
        self, task: Task, outcome: Outcome, runner: Runner, now: Millis, callers: Container[str]
    ) -> list[Any]:
        """User code has run; that need not be told before anything is `loaded`.

        No copies are asked for of ``callers``: they might take the executors that are kept for their calls.
        """
        self._run_ms[name_of(task)] = outcome.ended - outcome.started
        self._busy_ms += now - runner.since
        keys = tuple(filter(self.load_ms.__contains__, versions_of(task)))
        if not keys:
            return []
        load_ms = sum(map(self.load_ms.__getitem__, keys))
        self.needed_until = now + min(load_ms, (outcome.ended - outcome.started) / HELD_SHARE)
        if not runner.queue.count or now < self._since or name_of(task) in callers:
            return []
        if not self._held_ms:
            self._since, self._held_ms = now, {keys: 0.0}
            return [Tally(for_rounds=False)]
        began = max(runner.since, runner.queue.waiting_since)
        held_ms = self._held_ms[keys] = self._held_ms.get(keys, 0.0) + now - began
        left_ms = runner.queue.count * (now - runner.since) / len(runner.running)
        if now - self._since + min(left_ms, load_ms / 2) < load_ms or held_ms < max(self._held_ms.values()):
            return []
        return self._judge(WantCopies(list(keys), load_ms), task, runner, now)

    def _judge(self, wanted: WantCopies, task: Task, runner: Runner, now: Millis) -> list[Any]:
        """Calls wait for as long as a load takes. If that brings copies, the next watch begins with these."""
        held_ms, self._held_ms = sum(self._held_ms.values()), {}
        is_long = now - runner.since > self._period_ms  # then a burst was all there before the watch began
        burst_until = self._since + (0.0 if is_long else self._period_ms)
        late = (
            each for each in islice(runner.queue, AHEAD_MAX) if each.ready_at > burst_until and not each.hops
        )
        calls = {each.id[:2] for each in late if self._would_go(each, task, wanted.functions)}
        if not calls or held_ms < HELD_SHARE * (now - self._since):
            return []
        count, run_ms = len(calls - {task.id[:2]}), (now - runner.since) / len(runner.running)
        assert task.known is not None
        if not (task.batching or task.known.plan.nodes[task.id.node].gpu):  # whose memory nobody knows
            wanted.count = max(1, min(count, int(count * run_ms / self._period_ms)))
        wanted.along = [key[0] for key in task.known.plan.functions() if self._is_light(*key, task)]
        wanted.along += [name for name, _ in versions_of(task)]
        self._shared.update(dict.fromkeys(wanted.functions))
        wanted.floor, wanted.record = task.floor, task.header.record
        self._asking, self._since = wanted, now + wanted.load_ms
        return [Tally(for_rounds=False)]

    def _would_go(self, task: Task, ran: Task, functions: list[tuple[str, int]]) -> bool:
        """Whether a task would wait less with a copy: it has a model, or its call is here for these."""
        if not self.is_quick(task):
            return True
        assert task.known is not None
        header, nodes = task.header, enumerate(task.known.plan.functions())
        here = [key for node, key in nodes if header.place(node) == header.place(task.id.node)]
        return task.id[:2] != ran.id[:2] and functions[0] in here

    def on_tallied(self, event: Tallied, share_max: float) -> list[Send]:
        """A watch begins or ends; with more than this share of a processor its runs have computed."""
        wanted, computing = self._asking, event.used_ms - self._used_ms > share_max * self._busy_ms
        self._asking, self._used_ms, self._busy_ms = None, event.used_ms, 0.0
        if wanted is None:
            return []
        wanted.computing, wanted.places = computing, event.places
        return [Send(NODE, wanted)]

    def is_light(self, function: FunctionSpec, beside: Task) -> bool:
        """Whether it has run here, was quickly loaded, and would be so wherever this task has run."""
        name, version = function.name, function.version
        if self.versions.get(name) != version or (name, version) in self.load_ms:
            return False
        there = {library for each in functions_of(beside) for library in each.libraries}
        return there.issuperset(self.needs.of(function))

    def slow_among(self, tasks: list[Task]) -> dict[str, int]:
        """The versions of those of their functions that have taken long."""
        kinds = one_of_each(tasks) if self.load_ms else []
        return dict(each for task in kinds for each in versions_of(task) if each in self.load_ms)

    def latest(self) -> dict[str, int]:
        """The same of the last few that have; and of the newest others, which may have found here what
        they took long to import elsewhere."""
        others = dict(islice(reversed(self.versions.items()), TOLD_MAX))
        return others | dict([*islice(reversed(self.load_ms), TOLD_MAX)][::-1])

    def is_quick(self, task: Task) -> bool:
        """Whether none of its functions has taken long to load."""
        return not self.load_ms or self.load_ms.keys().isdisjoint(versions_of(task))

    def until_helped(self, tasks: list[Task]) -> Millis:
        """How long another executor would have to load before it is of help with any of these."""
        return min(map(self._until_helped, tasks), default=0.0) if self.load_ms else 0.0

    def _until_helped(self, task: Task) -> Millis:
        """It is no help to take over a quick step of a DAG, or one that is shorter than a model's in it."""
        functions = versions_of(task)
        if task.known is not None:
            own_ms, others = self._run_ms.get(name_of(task), 0.0), task.known.plan.functions()
            functions += [each for each in others if own_ms <= max(QUICK_MS, self._run_ms.get(each[0], 0.0))]
        return max(self.load_ms.get(each, 0.0) for each in functions)


def _uncopied(task: Task) -> tuple[str, ...]:
    return () if task.args is None else tuple(ref.key for ref in task.args.refs if not ref.copy)
