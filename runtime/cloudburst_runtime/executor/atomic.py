"""Atomic function writes: what goes with what, and the publishing of what a call wrote.

Law: a call's plain writes are kept in its session, which reads them back, and travel with it. The last step
publishes them under the name of the call: first, in one write, the *record* of all of them, which is the
commit; then each under its own key, with the record's name and all its keys; then the result goes out. The
record stays until all of it has been published, also where some of it is refused at first. So a
call that fails or is tried again has published nothing, and one whose last step was lost is tried again,
finds the record, and publishes that, and no other.

Who reads one of these writes knows what the others are due (`due`): if a key is found to be older than that,
the record has what it is to be, and it is put there before it is shown, for others may read it next. If, the
other way round, a key was read before it was overwritten by the call that made what is read now, the two do
not go together (`fractured`), and the attempt goes astray: another one begins. The reads are after Bailis et
al., "Scalable Atomic Visibility with RAMP Transactions" (SIGMOD 2014), the writes after Sreekanti et al., "A
Fault-Tolerance Shim for Serverless Computing" (EuroSys 2020).
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from itertools import islice
from typing import Any, NamedTuple, TypeAlias

from cloudburst_runtime.anna import transactions
from cloudburst_runtime.anna.cache import CacheCore
from cloudburst_runtime.anna.outbox import Terms
from cloudburst_runtime.anna.transactions import dues, order_of, parts_of, published, record_key, result_of
from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.errors import PASSING
from cloudburst_runtime.executor.kept import Read
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import CallId, HybridClock, Millis, PeerName
from cloudburst_runtime.lattices import LWW, Atomic, MapLattice
from cloudburst_runtime.lattices.atomic import RECORDS_PREFIX, packed, size_of
from cloudburst_runtime.lattices.causal import NEVER, Order
from cloudburst_runtime.lattices.compound import takes_plain
from cloudburst_runtime.messages import TAKEN, WAITS, AskCallsEnded, CallsEnded, Due, Entry, Failure, Session
from cloudburst_runtime.values import Value

Effects = list[Any]
Published: TypeAlias = Callable[[Value | Failure, int, Millis], Effects]
"""Gets a call's value, and the attempt whose value and writes these are; or why it cannot be."""

RECORD_KEPT_MS = 30_000.0
"""How long a record outlives the publishing of its writes, unless records take much room and its call is
known to have ended; after as long the rest is tried again."""

TOGETHER_MAX = 32
LATE_MAX_MS = 1_000.0
"""So many records wait for each other to be deleted, for so long at most. One by one, each would wake an
executor and a store at rest; all of a second at once would hold up calls."""
AT_REST_MAX = 512
"""So many, while the executor runs nothing: a call that comes just then waits for some milliseconds."""

SEVERAL_TIMES = 16
"""Records of several keys may hold so many times as much as others: a block that has read one of the keys
finds the rest there when they have been overwritten, and fails without."""

NAMES_BYTES_MAX = 512 * 2**20
"""Each write of a call names all its keys: so much that may come to."""

TIMER = "records"


# ---------------------------------------------------------------- what goes with what


def due(session: Session, read: Read, key: str, entry: Entry) -> Due | None:
    """What the key is due after what was read, if that is later than the entry."""
    wanted, found = session.due.get(key), read.due.get(key)
    if found is not None and (wanted is None or found.order > wanted.order):
        wanted = found
    return wanted if wanted is not None and wanted.order > order_of(entry) else None


def fractured(session: Session, read: Read, key: str, entry: Entry) -> bool:
    """Whether the entry's transaction wrote a key that was read as it was before.

    Not if something else of it was read: that went with what was before it, and has made the rest `due`.
    What a home keeps for another step, however, only goes with what it keeps besides.
    """
    part = published(entry)
    if part is None or part.when in (session.noted if session.fixed else read.transactions):
        return False
    orders = (_order_read(session, read, name) for name in part.names if name != key)
    return any(order is not None and order < part.when for order in orders)


def _order_read(session: Session, read: Read, key: str) -> Order | None:
    """When that was written which the attempt has read of a key; None if it has read nothing."""
    entry, fix = read.get((key, ())), session.fixed.get(key)
    if entry is not None:
        return order_of(entry)
    return None if fix is None else fix.order or NEVER


def note(session: Session, entry: Entry) -> None:
    """The session has read this entry."""
    transactions.note(session.due, session.noted, entry)


def _mismatch(keys: list[str], entries: list[Entry]) -> Failure | None:
    """Why plain values cannot be published under these keys."""
    for key, entry in zip(keys, entries, strict=True):
        if entry.lattice is not None and not takes_plain(entry.lattice):
            text = (
                f"key {key!r} holds a {entry.lattice.name!r} lattice, and a call at 'atomic' a plain value: "
                "nothing of the call is published; put it under another key, or delete the key first"
            )
            return Failure("LatticeMismatch", text)
    return None


# ---------------------------------------------------------------- publishing


class _Rest(NamedTuple):
    """What is still to be published of a record, which lies under ``key``; ``sync`` as for any write."""

    key: str
    parts: dict[str, Atomic]
    sync: bool | None

    def after(self, failures: dict[str, Failure]) -> _Rest:
        """What is left when these went wrong: those that may be taken later."""
        passing = [name for name in failures if failures[name].kind in PASSING]
        return self._replace(parts={name: self.parts[name] for name in passing})


class _Unasked:
    """Records that are published in full, of whose calls it was not asked yet whether they have ended."""

    def __init__(self, bytes_max: int) -> None:
        self._records: OrderedDict[str, int] = OrderedDict()  # how many bytes each has
        self._nbytes = 0
        self._bytes_max = bytes_max

    def add(self, key: str, nbytes: int) -> dict[PeerName, list[int]]:
        """If they hold too much with this one, take the oldest out: their calls' numbers, by client.

        Down to half of the bound, but no more than go together, if that is enough.
        """
        self._records[key] = nbytes
        self._nbytes += nbytes
        numbers: dict[PeerName, list[int]] = {}
        taken = 0
        while self._nbytes > (self._bytes_max // 2 if 0 < taken < TOGETHER_MAX else self._bytes_max):
            old, size = self._records.popitem(last=False)
            self._nbytes -= size
            taken += 1
            client, _, number = old.removeprefix(RECORDS_PREFIX).rpartition(".")
            numbers.setdefault(client, []).append(int(number))
        return numbers

    def discard(self, key: str) -> None:
        """This one no longer counts."""
        self._nbytes -= self._records.pop(key, 0)


def _too_many(count: int, nbytes: int) -> Failure:
    text = (
        f"a call at 'atomic' wrote {count:,} keys, each of which would name all the others, in "
        f"{nbytes / 2**20:,.0f} MiB ({NAMES_BYTES_MAX // 2**20} at most): nothing of the call is published; "
        "write fewer keys in one call, or a dict under one key"
    )
    return Failure("ConsistencyError", text)


def _incomplete(failure: Failure) -> Failure:
    text = f"the call has committed, and not all of its writes could be published yet: {failure.message}"
    return Failure(failure.kind, text)


class Publishing:
    """Publishes what calls have written, for one executor.

    Parameters
    ----------
    name, clock, cache
        The executor's.
    bytes_max
        How much its records of one key may hold before clients are asked whether the calls have ended.
    begin, pass_on
        Of its operations: a new one, and the cache's effects.
    ran_count
        How many tasks it has run; None while it runs one.
    """

    def __init__(
        self,
        name: PeerName,
        clock: HybridClock,
        cache: CacheCore,
        bytes_max: int,
        begin: Callable[[Callable[[Any, Millis], Effects]], int],
        pass_on: Callable[[Effects, Millis], Effects],
        ran_count: Callable[[], int | None],
    ) -> None:
        self._name = name
        self._clock = clock
        self._cache = cache
        self._begin = begin
        self._pass_on = pass_on
        self._ran_count = ran_count
        self._ran: int | None = None  # when records were last deleted
        self._kept: OrderedDict[str, Millis] = OrderedDict()
        """When records may go, in that order: as many as calls in half a minute, so no object for each."""
        self._rests: dict[str, _Rest] = {}  # of those that are not published in full
        self._of_one_key, self._of_several = _Unasked(bytes_max), _Unasked(SEVERAL_TIMES * bytes_max)

    def publish(self, task: Task, value: Value, then: Published, now: Millis) -> Effects:
        """Publish a call's writes, unless a key of theirs holds what plain values cannot meet."""
        assert task.session is not None
        keys = sorted(task.session.writes)
        if (naming := len(keys) * size_of(packed(tuple(keys)))) > NAMES_BYTES_MAX:
            return then(_too_many(len(keys), naming), task.id.attempt, now)

        def found(result: Any, later: Millis) -> Effects:
            failure = result if isinstance(result, Failure) else _mismatch(keys, result)
            if failure is not None:
                return then(failure, task.id.attempt, later)
            return self._commit(task, value, then, later)

        return self._pass_on(self._cache.read(self._begin(found), keys, task.floor, now), now)

    def _commit(self, task: Task, value: Value, then: Published, now: Millis) -> Effects:
        assert task.session is not None
        key = record_key(str(task.id.call))
        parts, result = self._parts(task, task.session.writes, now), LWW(task.id.attempt, self._name, value)

        def committed(answer: Any, later: Millis) -> Effects:
            if not isinstance(answer, Failure):
                return self._spread(task, key, parts, result, then, later)
            if answer.kind != TAKEN:
                return then(answer, task.id.attempt, later)
            return self._look(task, key, value, then, later)

        op, record = self._begin(committed), transactions.record_of(parts, result)
        terms = Terms({}, once=True, attempt=task.id.attempt)
        return self._pass_on(self._cache.write(op, key, record, now, self._sync(task), terms), now)

    @staticmethod
    def _sync(task: Task) -> bool | None:
        assert task.session is not None
        return WAITS[task.session.waits]

    def _parts(self, task: Task, writes: dict[str, LWW], now: Millis) -> dict[str, Atomic]:
        names = tuple(sorted(writes))
        stamp, call, keys = self._clock.tick(now), str(task.id.call), packed(names)
        return {key: Atomic(stamp, self._name, writes[key].value, call, keys) for key in names}

    def _look(self, task: Task, key: str, value: Value, then: Published, now: Millis) -> Effects:
        """The call has committed before: publish that, if it has not been."""

        def found(result: Any, later: Millis) -> Effects:
            if isinstance(result, Failure):
                return then(result, task.id.attempt, later)
            record = result[0].lattice
            if record is None and not result[0].generation:  # who had it has died, and the next lacks it
                return self._commit(task, value, then, later)
            if not isinstance(record, MapLattice):
                return then(value, task.id.attempt, later)
            return self._spread(task, key, parts_of(record), result_of(record), then, later)

        return self._pass_on(self._cache.read(self._begin(found), [key], self._cache.floor, now), now)

    def _spread(
        self, task: Task, key: str, parts: dict[str, Atomic], result: LWW, then: Published, now: Millis
    ) -> Effects:
        """Write each key; once all are acknowledged, the call is over."""
        some, rest = next(iter(parts.values()), None), _Rest(key, parts, self._sync(task))
        if task.session is not None and some is not None:
            note(task.session, Entry(0, some))
            if result.stamp != task.id.attempt:
                task.session.committed = dues(Entry(0, some))

        def done(failures: dict[str, Failure], later: Millis) -> Effects:
            told = next(map(_incomplete, failures.values()), result.value)
            effects = [*self._keep(rest.after(failures), later), *then(told, result.stamp, later)]
            if failures or not (self._cache.sync if rest.sync is None else rest.sync):
                return effects  # after a crash, the record may be all that there is of a write
            nbytes = result.value.nbytes + sum(part.value.nbytes for part in parts.values())
            old = (self._of_several if len(parts) > 1 else self._of_one_key).add(key, nbytes)
            return effects + [Send(client, AskCallsEnded(self._name, old[client])) for client in old]

        return self._write(rest, done, now)

    def _write(
        self, rest: _Rest, done: Callable[[dict[str, Failure], Millis], Effects], now: Millis
    ) -> Effects:
        """Write the keys that are left of a record; ``done`` gets what went wrong, by key."""
        left = dict.fromkeys(rest.parts)
        failures: dict[str, Failure] = {}

        def written(name: str) -> Callable[[Any, Millis], Effects]:
            def one(answer: Any, later: Millis) -> Effects:
                del left[name]
                if isinstance(answer, Failure):
                    failures[name] = answer
                return [] if left else done(failures, later)

            return one

        effects: Effects = []
        for name, part in rest.parts.items():
            op = self._begin(written(name))
            terms = transactions.unless_deleted(part)
            effects += self._pass_on(self._cache.write(op, name, part, now, rest.sync, terms), now)
        return effects

    # ------------------------------------------------------------ records that are not needed any more

    def _keep(self, rest: _Rest, now: Millis) -> Effects:
        self._forget(rest.key)
        self._kept[rest.key] = now + RECORD_KEPT_MS
        if rest.parts:
            self._rests[rest.key] = rest
        return [SetTimer(TIMER, now + RECORD_KEPT_MS)] if len(self._kept) == 1 else []

    def _forget(self, key: str) -> None:
        self._kept.pop(key, None)
        self._rests.pop(key, None)
        self._of_one_key.discard(key)
        self._of_several.discard(key)

    def on_timer(self, now: Millis) -> Effects:
        """Delete the records whose time is over; of those that are not published in full, try the rest."""
        effects: Effects = []
        while self._kept:
            key, due = next(iter(self._kept.items()))
            if due > now:
                return [*effects, SetTimer(TIMER, min(self._several_due(), due + LATE_MAX_MS))]
            rest = self._rests.get(key)
            self._forget(key)
            effects += self._delete(key, now) if rest is None else self._try_rest(rest, now)
        return effects

    def _several_due(self) -> Millis:
        """When the time of so many records is over as go together."""
        before, self._ran = self._ran, self._ran_count()
        count = AT_REST_MAX if before is not None and before == self._ran else TOGETHER_MAX
        return max(islice(self._kept.values(), count))

    def on_ended(self, message: CallsEnded, now: Millis) -> Effects:
        """No other attempt will look for the records of these calls."""
        effects: Effects = []
        for number in message.numbers:
            key = record_key(str(CallId(message.client, number)))
            if key in self._kept and key not in self._rests:
                self._forget(key)
                effects += self._delete(key, now)
        return effects

    def kept(self) -> dict[str, None]:
        """The records that this executor sees to; not those of which it is writing the keys."""
        return dict.fromkeys(self._kept)

    def finish(self, key: str, parts: dict[str, Atomic], now: Millis) -> Effects:
        """See to a record of which these writes are left."""
        rest = _Rest(key, parts, None)
        return self._try_rest(rest, now) if parts else self._keep(rest, now)

    def _try_rest(self, rest: _Rest, now: Millis) -> Effects:
        return self._write(rest, lambda failures, later: self._keep(rest.after(failures), later), now)

    def _delete(self, key: str, now: Millis) -> Effects:
        op = self._begin(lambda result, later: [])
        return self._pass_on(self._cache.delete(op, key, now), now)
