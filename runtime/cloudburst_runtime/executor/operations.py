"""What is asked of the store and of other tasks, by user code or for a task, and who gets which answer.

Law: each operation is answered once, unless it is cancelled; what the answer means is the asker's
business.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable
from typing import Any, TypeAlias

from cloudburst_runtime.anna.cache import CacheCore
from cloudburst_runtime.anna.in_turn import InTurn
from cloudburst_runtime.anna.outbox import Answer
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Send
from cloudburst_runtime.executor.atomic import Publishing
from cloudburst_runtime.executor.leftovers import Leftovers
from cloudburst_runtime.executor.outgoing import news
from cloudburst_runtime.executor.runner import Runner
from cloudburst_runtime.executor.session import Levels
from cloudburst_runtime.executor.snapshots import Snapshots
from cloudburst_runtime.executor.tasks import Op, Reply, Task
from cloudburst_runtime.ids import HybridClock, Millis, PeerName
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.levels import DEPENDENT, REPEATABLE
from cloudburst_runtime.messages import Failure, Mail, Ref
from cloudburst_runtime.unanswered import at_rest
from cloudburst_runtime.values import Value
from cloudburst_runtime.vectors import Vector, joined

Effects = list[Any]
OnAnswer: TypeAlias = Callable[[Any, Millis], Effects]


class Operations:
    """The operations of one executor.

    Parameters
    ----------
    config, name, clock
        As of the executor's core; the cache is made with them.
    runner
        Whose running tasks get mail.
    is_amid
        As the cache wants it.

    Attributes
    ----------
    next_req
        Gives a fresh number for a request or an operation.
    """

    def __init__(
        self,
        config: Config,
        name: PeerName,
        clock: HybridClock,
        runner: Runner,
        is_amid: Callable[[PeerName], bool] = at_rest,
    ) -> None:
        self.next_req: Callable[[], int] = itertools.count(1).__next__
        self.cache = CacheCore(config, name, clock, True, self.next_req, is_amid)
        self.pending: dict[int, OnAnswer] = {}
        self._name = name
        self._clock = clock
        self._runner = runner
        self.snapshots = Snapshots(
            name,
            self.cache,
            config.resend_ms,
            config.unanswered_max,
            self.next_req,
            self.begin,
            self.pass_on,
            self.conclude,
            self.cancel,
        )
        self.levels = Levels(self.cache, self.snapshots)
        self.publishing = Publishing(
            name,
            clock,
            self.cache,
            config.records_bytes_max,
            self.begin,
            self.pass_on,
            lambda: None if runner.running else runner.ran_count,
        )
        self.leftovers = Leftovers(
            config.resend_ms, self.cache, self.publishing, self.begin, self.cancel, self.pass_on
        )

    # ------------------------------------------------------------ the store

    def begin(self, answered: OnAnswer) -> int:
        """A new operation for the cache; ``answered`` gets its result."""
        op = self.next_req()
        self.pending[op] = answered
        return op

    def held(self, task: Task, keys: list[str]) -> list[AnyLattice | None] | None:
        """What a task reads of several keys, if that can be said at once, else None: then `read`."""
        entries = self.levels.peek_all(task, keys)
        if entries is None:
            return None
        task.hits += len(entries)
        return [entry.lattice for entry in entries]

    def resolve(self, task: Task, refs: list[Ref]) -> bool:
        """Give a task the values of its references, if all of them are held, and exist."""
        resolved = self.levels.peek_refs(task, refs)
        if resolved is None:
            return False
        task.hits += len(refs)
        task.resolved = resolved
        return True

    def absent(self, task: Task, keys: list[str]) -> list[str]:
        """Those of which the cache knows that they are not there."""
        entries = ((key, self.cache.peek(key, task.floor)) for key in keys)
        return [key for key, entry in entries if entry is not None and entry.lattice is None]

    def read(
        self,
        task: Task,
        keys: list[str],
        answered: Callable[[list[AnyLattice | None] | Failure, Millis], Effects],
        now: Millis,
        wait: bool = False,
    ) -> Effects:
        """Read keys for a task as its level wants it, and count on it which the cache had.

        While it is under way, ``task.reading`` is its number.
        """

        def seen(result: Any, later: Millis) -> Effects:
            task.reading = 0
            if isinstance(result, Failure):
                return answered(result, later)
            result = self.snapshots.own(task, keys, result)
            for key, entry in zip(keys, result, strict=True):
                self.levels.see(task, key, entry)
            return answered([entry.lattice for entry in result], later)

        level, floor = self.levels.level(task), self.levels.floor(task)
        missing = sum(self.cache.peek(key, floor) is None for key in keys)
        task.misses += missing
        task.hits += len(keys) - missing
        if level in REPEATABLE:
            op = task.reading = self.begin(seen)
            return self.snapshots.read(task, op, keys, wait, now)
        if level in DEPENDENT and len(keys) > 1:
            return self._read_in_turn(task, InTurn(keys, floor), wait, seen, now)
        return self._read_cache(task, keys, floor, wait, seen, now)

    def _read_in_turn(self, task: Task, read: InTurn, wait: bool, then: OnAnswer, now: Millis) -> Effects:
        def found(result: Any, later: Millis) -> Effects:
            if isinstance(result, Failure):
                return then(result, later)
            read.take(result)
            while read.wanted and (held := self.cache.peek_all(read.wanted, read.floor)) is not None:
                if wait and any(entry.lattice is None for entry in held):
                    break
                read.take(held)  # the cache would answer by a call of this function: there may be thousands
            if read.wanted:
                return self._read_in_turn(task, read, wait, then, later)
            return then(read.entries(), later)

        return self._read_cache(task, read.wanted, read.floor, wait, found, now)

    def _read_cache(
        self, task: Task, keys: list[str], floor: Vector, wait: bool, then: OnAnswer, now: Millis
    ) -> Effects:
        op = task.reading = self.begin(then)
        return self.pass_on(self.cache.read(op, keys, floor, now, wait), now)

    def cancel(self, op: int) -> Effects:
        """Nobody waits for this operation any more."""
        if self.pending.pop(op, None) is None:
            return []
        return self.snapshots.forget(op) if self.snapshots.is_reading(op) else self.cache.cancel(op)

    def conclude(self, op: int, result: Any, now: Millis) -> Effects:
        """An operation has its answer."""
        answered = self.pending.pop(op, None)
        return [] if answered is None else answered(result, now)

    def pass_on(self, effects: Effects, now: Millis) -> Effects:
        """Pass the cache's effects on; its answers go to whoever asked."""
        out: Effects = []
        for effect in effects:
            if type(effect) is Answer:
                out += self.conclude(effect.op, effect.result, now)
            else:
                out.append(effect)
        return out

    # ------------------------------------------------------------ user code

    def on_op(self, event: Op, now: Millis) -> Effects:
        """User code asks for something."""
        task, number, kind, arguments = event.task, event.number, event.kind, event.arguments
        if kind == "send":
            return [*self._send_mail(task, arguments[0], arguments[1], now), Reply(number, None)]
        if kind == "progress":
            served = self._runner.running if task.batching else [task]
            for each in served:
                each.progress = arguments
            return [*(news(each, self._name) for each in served if not each.builds), Reply(number, None)]
        if kind == "read":
            return self.read(task, arguments[0], lambda result, later: [Reply(number, result)], now)
        if kind in ("write", "delete"):
            return self._change(task, number, *arguments, now=now)
        raise TypeError(f"the executor core knows no operation {kind!r}")

    def _change(
        self,
        task: Task,
        number: int,
        key: str,
        lattice: AnyLattice | None = None,
        sync: bool | None = None,
        *,
        now: Millis,
    ) -> Effects:
        """User code writes a key, or without a lattice deletes it; ``sync`` as `CacheCore.write` takes it."""
        if self.levels.level(task) == "atomic":
            return [Reply(number, self.levels.buffer(task, key, lattice, sync))]
        op = self.begin(lambda result, later: self._changed(task, number, key, result))
        terms = self.levels.terms(task, key, lattice)
        if lattice is None:
            return self.pass_on(self.cache.delete(op, key, now, terms), now)
        return self.pass_on(self.cache.write(op, key, lattice, now, sync, terms), now)

    def left(self, task: Task) -> None:
        """A task has left a write: who knows of that has heard of what came before it."""
        task.floor = joined(task.floor, self.cache.floor)

    def _changed(self, task: Task, number: int, key: str, result: Any) -> Effects:
        """A write or deletion was answered."""
        if isinstance(result, Failure):
            return [Reply(number, result)]
        self.levels.wrote(task, key, result)
        return [Reply(number, None)]

    def mail_id(self, task: Task) -> str:
        """Where direct messages to this task are sent."""
        return f"{self._name}/{task.id}"

    def _send_mail(self, task: Task, to: str, body: Value, now: Millis) -> Effects:
        floor = joined(self.levels.floor(task), self.cache.floor)
        mail = Mail(to, self.mail_id(task), body, self._clock.last, floor)
        place = place_of(to)
        return self.on_mail(mail, now) if place == self._name else [Send(place, mail)]

    def on_mail(self, message: Mail, now: Millis) -> Effects:
        """Mail for a task that runs is put into its mailbox, other mail is dropped."""
        self._clock.observe(message.clock)
        for task in self._runner.on_stack():
            if self.mail_id(task) == message.to:
                task.mailbox.append(message)
        return []


def place_of(mail_id: str) -> PeerName:
    """The executor that has the call with this address."""
    return mail_id.partition("/")[0]
