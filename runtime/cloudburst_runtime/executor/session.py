"""What running calls may see at their consistency levels, and what their writes come with.

Law: everything that a level asks of a read or a write in an executor is decided here; `snapshots` keeps and
fetches what a call reads repeatedly, the cache knows what it holds and nothing of levels.

At every level a read includes the *floor* of its call. ``mk`` and ``dsc`` raise it by what is read: an
entry's version, and what its writers had seen. At ``mk`` the floor is the cache's, `Levels.cut`, below which
no read at these levels stays, so what the cache shows is a causal cut; at ``dsc`` it is the call's too, and
travels with it. Their writes carry the floor as dependencies. A floor is a vector over stores: what travels
does not grow with the keys of the store, but with those causal ones that the call itself has read.
"""

from __future__ import annotations

from msgspec.structs import replace

from cloudburst_runtime.anna import sessions
from cloudburst_runtime.anna.cache import CacheCore
from cloudburst_runtime.anna.outbox import Terms
from cloudburst_runtime.executor.snapshots import Snapshots, is_fixed_at
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.lattices import LWW, AnyLattice, Causal, Custom
from cloudburst_runtime.levels import CAUSAL, DEPENDENT, REPEATABLE
from cloudburst_runtime.messages import WAITS, Entry, Failure, Ref, Session
from cloudburst_runtime.vectors import HEARD, NOTHING, Vector, joined


class Levels:
    """The levels of the calls of one executor.

    Parameters
    ----------
    cache, snapshots
        Where reads are answered from.

    Attributes
    ----------
    cut
        What the cache has shown to calls at ``mk`` and ``dsc``, and what that depends on.
    """

    def __init__(self, cache: CacheCore, snapshots: Snapshots) -> None:
        self._cache = cache
        self._snapshots = snapshots
        self.cut: Vector = {}

    # ------------------------------------------------------------ tasks

    @staticmethod
    def begin(task: Task, came: Session | None) -> None:
        """The session of a task is what its inputs bring, each of them; without any, what its call brings."""
        if came is None:
            return
        if task.session is None:
            task.session = sessions.begun(came)
        else:
            sessions.join(task.session, came)

    def ready(self, task: Task) -> None:
        """The inputs of a task are there. A MULTIEXEC one goes on from that which it tries next, and knows
        nothing of those that have failed, wait for their turn, or come while it runs."""
        if task.is_race and task.unused:
            self.begin(task, task.unused[0].header.session)
            task.before_try = None if task.session is None else dict(task.session.writes)
        elif task.session is None:
            for trigger in task.triggers.values():
                self.begin(task, trigger.header.session)
        if task.session is None:
            self.begin(task, task.header.session)
        if task.session is not None and task.own is None and self._snapshots.agreement.is_apart(task):
            task.own = {}

    def unread(self, task: Task, stays: bool) -> None:
        """A queued task is to read its references anew: here if it ``stays``, else where it is handed to.

        What it has fixed of them is taken back. Else it would be kept meanwhile, and shown to later steps in
        place of what its function gets. Not so if steps beside this one may have read it: then it holds.
        """
        read, snapshots = task.session, self._snapshots
        if read is None or read.level not in REPEATABLE or not snapshots.agreement.is_alone(task):
            return
        fresh = replace(task, session=None, own=None)
        self.ready(fresh)
        came = fresh.session
        assert came is not None, task
        if stays and not all(is_fixed_at(read, key, fix) for key, fix in came.fixed.items()):
            return  # it has waited for a key that an earlier step had missed, and would now miss it, too
        task.session, task.own = came, fresh.own
        snapshots.unread(task.id[:3], read, came)

    @staticmethod
    def undo_try(task: Task) -> None:
        """A try of a MULTIEXEC task has failed, perhaps halfway: at ``atomic`` it has written nothing."""
        if task.session is not None:
            task.session = sessions.begun(task.session)  # user code that is late may still have the old one
            task.session.writes = task.before_try or {}

    @staticmethod
    def share(batch: list[Task]) -> None:
        """A batch has run: all of it have seen and written what the first one has, which asked for them."""
        first = batch[0]
        for task in batch[1:]:
            task.floor = joined(task.floor, first.floor)
            if first.session is not None:
                task.session = sessions.begun(first.session)

    @staticmethod
    def level(task: Task) -> str:
        """The level of a task's call."""
        return "lww" if task.session is None else task.session.level

    # ------------------------------------------------------------ reads

    def floor(self, task: Task) -> Vector:
        """The changes that a read of this task must include."""
        if task.session is not None and task.session.level in DEPENDENT:
            return joined(task.floor, self.cut)
        return task.floor

    def peek(self, task: Task, key: str) -> Entry | None:
        """What the task reads of a key, if that can be said at once."""
        session = task.session
        if session is None:
            entry = self._cache.peek(key, task.floor)
        elif session.level in REPEATABLE:
            entry = self._snapshots.peek(task, key)
            if entry is not None and type(entry.lattice) not in _KEEPS_SIBLINGS:
                task.met[key] = entry.version  # as `see` would, at these levels
                return entry
        else:
            entry = self._cache.peek(key, self.floor(task))
        if entry is not None:
            task.met[key] = entry.version
            if session is not None or type(entry.lattice) in _KEEPS_SIBLINGS:
                self.see(task, key, entry)
        return entry

    def peek_all(self, task: Task, keys: list[str]) -> list[Entry] | None:
        """The same of several keys; None if one of them has to be asked for."""
        if task.session is not None:
            return self._peek_each(task, keys)
        entries = self._cache.peek_all(keys, task.floor)
        for key, entry in zip(keys, entries or (), strict=False):
            task.met[key] = entry.version
            if type(entry.lattice) in _KEEPS_SIBLINGS:
                self.see(task, key, entry)
        return entries

    def _peek_each(self, task: Task, keys: list[str]) -> list[Entry] | None:
        found: list[Entry] = []
        for key in keys:
            entry = self.peek(task, key)
            if entry is None:
                return None
            found.append(entry)
        return found

    def peek_refs(self, task: Task, refs: list[Ref]) -> dict[int | str, AnyLattice] | None:
        """By slot, what the references of a task are, if all of them are held, and exist.

        If not, no session is begun for it, and none takes a key for absent: it is to wait for that.
        """
        if task.session is not None:
            return self._peek_refs_at_level(task, refs)
        found, with_siblings = {}, []
        for ref in refs:
            entry = self._cache.peek(ref.key, task.floor)
            if entry is None or entry.lattice is None:  # it may have been looked for before it was there
                return None
            found[ref.slot] = entry.lattice
            task.met[ref.key] = entry.version
            if type(entry.lattice) in _KEEPS_SIBLINGS:
                with_siblings.append((ref.key, entry))
        for key, entry in with_siblings:
            self.see(task, key, entry)
        return found

    def _peek_refs_at_level(self, task: Task, refs: list[Ref]) -> dict[int | str, AnyLattice] | None:
        keys = [ref.key for ref in refs]
        if _by_slot(refs, self._cache.peek_all(keys, task.floor)) is None:
            return None
        return _by_slot(refs, self._peek_each(task, keys))

    def see(self, task: Task, key: str, entry: Entry) -> None:
        """The task has read this entry."""
        task.met[key] = entry.version
        session = task.session
        if session is None:
            if type(entry.lattice) not in _KEEPS_SIBLINGS:
                return
            session = task.session = Session("lww")
        if session.level in DEPENDENT:
            after = sessions.after(entry)
            self.cut = joined(self.cut, after)
            if session.level == "dsc":
                task.floor = joined(task.floor, after)
        if session.level in CAUSAL or type(entry.lattice) in _KEEPS_SIBLINGS:
            sessions.see(session, key, entry)

    # ------------------------------------------------------------ writes

    def terms(self, task: Task, key: str, lattice: AnyLattice | None) -> Terms:
        """What a write of this task comes with, or without a lattice a deletion."""
        session, deps = task.session, {}
        if session is not None and sessions.depends(session.level, lattice):
            deps = joined(self.floor(task), task.met.get(key, NOTHING))  # at ``sk`` no read raises the floor
        return sessions.terms(session, key, deps, self.known(task, key))

    @staticmethod
    def known(task: Task, key: str) -> Vector:
        """What this task may have known of a key when it wrote it."""
        told = joined(task.told, task.met[key]) if key in task.met else task.told
        return {**told, HEARD: task.header.clock}

    def buffer(
        self, task: Task, key: str, lattice: AnyLattice | None, sync: bool | None = None
    ) -> Failure | None:
        """At ``atomic`` a write waits in the session until the call is over; None if it may."""
        session = task.session
        assert session is not None
        if not isinstance(lattice, LWW):
            wish = "be deleted" if lattice is None else f"get a {lattice.name!r} value"
            text = (
                f"at level 'atomic' a function only puts plain values, and key {key!r} was to {wish}: do "
                "that outside of the call, or at another level"
            )
            return Failure("ConsistencyError", text)
        session.writes[key] = lattice
        session.waits = max(session.waits, WAITS.index(sync))
        return None

    def wrote(self, task: Task, key: str, entry: Entry | None) -> None:
        """A write (as an entry) or a deletion of the task was acknowledged: what it reads now includes it."""
        task.floor = joined(task.floor, self._cache.floor)
        if entry is not None:
            self.see(task, key, entry)
        task.met[key] = task.floor
        session = task.session
        if session is None:
            return
        if session.level in DEPENDENT:
            self.cut = joined(self.cut, task.floor)
        elif session.level == "dsrr":
            sessions.write_at(session, key, task.id.node)
            if task.own:
                task.own.pop(key, None)


def _by_slot(refs: list[Ref], entries: list[Entry] | None) -> dict[int | str, AnyLattice] | None:
    """The values of references, if each has one."""
    pairs = zip(refs, entries or (), strict=False)
    found = {ref.slot: entry.lattice for ref, entry in pairs if entry.lattice is not None}
    return found if len(found) == len(refs) else None


_KEEPS_SIBLINGS = frozenset((Causal, Custom))
