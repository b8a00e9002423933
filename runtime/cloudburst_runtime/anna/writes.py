"""What a process writes to the store in the ordinary way: put, and put again until it has taken effect once.

Law: decides what a put carries, and what its answer means. A counter's amount becomes a total (`totals`), a
causal write gets its dot (`dots`), and what met a deletion goes into the key's new generation. What the
writer need not wait for is in `own`.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import NamedTuple
from zlib import crc32

from msgspec.structs import replace

from cloudburst_runtime.anna.capacity import Capacity
from cloudburst_runtime.anna.dots import Dots
from cloudburst_runtime.anna.outbox import UNMARKED, Answer, Change, Effect, Outbox, Terms, Writing
from cloudburst_runtime.anna.own import Own
from cloudburst_runtime.anna.shelf import Shelf
from cloudburst_runtime.anna.sources import Sources
from cloudburst_runtime.anna.subscription import Subscription
from cloudburst_runtime.anna.totals import Totals
from cloudburst_runtime.errors import PASSING, RuntimeUnavailable
from cloudburst_runtime.ids import HybridClock, Micros, Millis, PeerName
from cloudburst_runtime.lattices import LWW, AnyLattice
from cloudburst_runtime.lattices.causal import EMPTY
from cloudburst_runtime.lattices.wrap import dotted, is_causal_draft, is_shared, plain
from cloudburst_runtime.messages import Delete, Entry, Failure, Put, PutReply
from cloudburst_runtime.shared import LOST
from cloudburst_runtime.vectors import Vector

STRIDE = 64
"""Of three owners, one may take a deletion without knowing of the last, and make the same generation of the
value before both: then it ends nothing that was put between them. So each has a remainder by this, as if by
chance, and the same at any store. So many microseconds are less than a deletion takes to be acknowledged."""


class _Wish(NamedTuple):
    """A counter's write that was asked for: of what, whether it is to be on disk, and on which terms."""

    op: int | None
    delta: AnyLattice
    sync: bool
    terms: Terms


class Writes:
    """The writes and deletions of one cache.

    Parameters
    ----------
    name, clock, next_req
        As of the cache.
    shelf, sources, outbox, subscription
        Of the cache.
    numbers_bytes_max
        For its totals, and as much for its dots (`capacity`).

    Attributes
    ----------
    own
        Keys that need not be written here.
    queues
        By key, the writes to a counter that are not answered; the first is under way.
    """

    def __init__(
        self,
        name: PeerName,
        clock: HybridClock,
        next_req: Callable[[], int],
        shelf: Shelf,
        sources: Sources,
        outbox: Outbox,
        subscription: Subscription,
        numbers_bytes_max: int,
    ) -> None:
        self._name = name
        self._clock = clock
        self._next_req = next_req
        self._shelf = shelf
        self._sources = sources
        self._outbox = outbox
        self._subscription = subscription
        self._totals = Totals(name, Capacity(bytes_max=numbers_bytes_max))
        self._dots = Dots(name, Capacity(bytes_max=numbers_bytes_max))
        self.own = Own(self._totals, shelf, outbox, clock, next_req)
        self.queues: dict[str, deque[_Wish]] = {}
        self._abandoned: dict[str, int] = {}
        """By key, how many puts are under way that nobody waits for."""

    # ------------------------------------------------------------ what is asked for

    def put(
        self,
        op: int | None,
        key: str,
        delta: AnyLattice,
        sync: bool,
        terms: Terms,
        stamp: Micros,
        now: Millis,
    ) -> list[Effect]:
        """Put what merges as it is, once a causal write has its dot."""
        lattice, generation = delta, self._shelf.generation(key)
        if type(delta) is not LWW or terms.generation:
            generation = max(self._generation(key), terms.generation)
        if is_causal_draft(delta):
            seen = terms.seen if terms.generation == generation else EMPTY
            lattice = dotted(delta, *self._dots.next(key, generation), seen)
        put = Put(
            self._next_req(), key, lattice, generation, sync, stamp, terms.deps, terms.once, terms.known
        )
        put.attempt, put.made = terms.attempt, terms.made
        return self.send(Writing(op, put, delta, None, terms), now)

    def delete(self, op: int, key: str, deps: Vector, now: Millis) -> list[Effect]:
        """Delete a key, in the generation that is known."""
        delete = Delete(self._next_req(), key, self._clock.tick(now), self._generation(key), deps)
        if len(self._sources.owners(key)) > 2:
            delete.stamp += (crc32(f"{self._name} {delete.req}".encode()) - delete.stamp) % STRIDE
            delete.stride = STRIDE
        if key in self._abandoned:
            self._end_abandoned(delete)
        return self.send(Change(op, delete), now)

    def add(
        self, op: int, key: str, delta: AnyLattice, sync: bool, terms: Terms, now: Millis
    ) -> list[Effect]:
        """Add to a counter, when it is this write's turn."""
        queue = self.queues.setdefault(key, deque())
        queue.append(_Wish(op, delta, sync, terms))
        return self._count(key, now) if len(queue) == 1 else []

    def _count(self, key: str, now: Millis) -> list[Effect]:
        """Put the first of the key's queue of counter writes: one at a time, so that a refusal is exact."""
        queue = self.queues[key]
        refused: list[Effect] = []
        while queue:
            op, delta, sync, terms = queue[0]
            generation = self._generation(key)
            try:
                draft = self._totals.draft(key, generation, delta)
            except OverflowError as error:
                refused += _to(op, Failure("SerializationError", f"key {key!r}: {error}"))
                queue.popleft()
            else:
                put = Put(
                    self._next_req(),
                    key,
                    draft.lattice,
                    generation,
                    sync,
                    self._clock.last,
                    terms.deps,
                    seen=terms.known,
                )
                return refused + self.send(Writing(op, put, delta, draft, terms), now)
        del self.queues[key]
        return refused

    def _generation(self, key: str) -> Micros:
        written = max(self._totals.generation(key), self._dots.generation(key))
        return max(self._shelf.generation(key), written)

    def send(self, request: Change, now: Millis) -> list[Effect]:
        """Ask the store that has the key, now and until it answers."""
        self.own.keys.pop(request.message.key, None)
        return self._outbox.post(request, now, self._sources.store_of(request.message.key))

    def cancel(self, op: int) -> None:
        """Nobody waits for this operation any more; if it was not sent yet, it never is."""
        for key, queue in self.queues.items():
            first = queue[0]._replace(op=None) if queue[0].op == op else queue[0]
            self.queues[key] = deque([first, *(item for item in list(queue)[1:] if item.op != op)])

    def abandon(self, key: str) -> None:
        """Nobody waits any more for a put of this key that was sent."""
        self._abandoned[key] = self._abandoned.get(key, 0) + 1

    def _end_abandoned(self, delete: Delete) -> None:
        """A deletion may pass the puts that were abandoned before it: they are not to be made again then."""
        for request in self._outbox.open.values():
            if not isinstance(request, Writing) or request.message.key != delete.key:
                continue
            if request.op is None and request.terms.left is None:
                request.terms = replace(request.terms, left=delete.stamp - 1)

    def give_up(self) -> list[int | None]:
        """The store is gone: what was sent may have taken effect. Returns the operations not sent."""
        unsent = [item.op for queue in self.queues.values() for item in list(queue)[1:]]
        for request in self._outbox.open.values():
            if isinstance(request, Writing) and request.draft is not None:
                self._totals.commit(request.message.key, request.draft)
        self.queues.clear()
        self._abandoned.clear()
        return unsent

    # ------------------------------------------------------------ what is answered

    def answered(self, reply: PutReply, store: PeerName, now: Millis) -> list[Effect]:
        """A store has taken a write or a deletion, unless the key was deleted meanwhile."""
        request = self._outbox.take_as(Change, reply.req)
        if request is None:
            return []
        effects = self._subscription.account(self._sources.freshness(store), reply, now)
        key = request.message.key
        if reply.generation:  # it was deleted at some time
            self._subscription.observe(key, Entry(reply.generation, None))
            self.own.keys.pop(key, None)  # an earlier put may have been answered since this was asked
        self._sources.see_change(store, reply.seq)
        if reply.version:
            self._sources.see(reply.version)
        if reply.outdated:  # who waits no more may have put the key since
            deps = request.message.deps
            return effects if request.op is None else effects + self.delete(request.op, key, deps, now)
        if isinstance(request, Writing):
            if reply.generation > request.message.generation and not _is_over(request.terms.left, reply):
                return effects + self._again(request, now)
            if reply.entrusted or reply.begins:
                self.own.told(request.message, reply)
        return effects + self._done(request, None, now)

    def refused(self, request: Change, failure: Failure, now: Millis) -> list[Effect]:
        """The store did not take a request."""
        if isinstance(request, Writing) and failure.kind == LOST and is_shared(request.delta):
            request.delta = plain(request.delta)  # the store cannot reach our memory
            self._dots.abandon(request.message.key)
            return self._again(request, now)
        return self._done(request, failure, now)

    def _again(self, request: Writing, now: Millis) -> list[Effect]:
        """Write once more, into the key's new generation if it was deleted meanwhile."""
        key = request.message.key
        if request.draft is not None:
            self.queues[key][0] = self.queues[key][0]._replace(terms=request.terms)
            return self._count(key, now)
        sent = request.message
        return self.put(request.op, key, request.delta, sent.sync, request.terms, sent.stamp, now)

    def _done(self, request: Change, failure: Failure | None, now: Millis) -> list[Effect]:
        effects = _to(request.op, _written(request) if failure is None else failure)
        if request.op is None and isinstance(request, Writing):
            key = request.message.key
            if others := self._abandoned.pop(key, 1) - 1:
                self._abandoned[key] = others
        if failure is not None and isinstance(request, Writing) and is_causal_draft(request.delta):
            self._dots.abandon(request.message.key)
        if isinstance(request, Writing) and request.draft is not None:
            if failure is None:
                self._totals.commit(request.message.key, request.draft)
            elif failure.kind in (*PASSING, RuntimeUnavailable.__name__):
                self._totals.abandon(request.message.key)
            self.queues[request.message.key].popleft()
            effects += self._count(request.message.key, now)
        return effects


def _to(op: int | None, result: Entry | Failure | None) -> list[Effect]:
    return [] if op is None else [Answer(op, result)]


def _is_over(left: Micros | None, reply: PutReply) -> bool:
    """Whether the key was deleted after the write had been left in vain, or by its own writer.

    The store may have found it all the same, and shown it before the deletion: then it must not come back. If
    the store had not, the write counts as made just before the deletion.
    """
    if left is None:
        return False
    return reply.deleted if left == UNMARKED else reply.generation > left


def _written(request: Change) -> Entry | None:
    put = request.message
    return Entry(put.generation, put.lattice, deps=put.deps) if type(put) is Put else None
