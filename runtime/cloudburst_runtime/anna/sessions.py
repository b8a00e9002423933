"""What a session has seen, and what its writes come with: for calls in executors and for clients alike.

Law: functions from a session and an entry to what the session is then. A `Session` that was handed on in a
message is never changed: whoever goes on from there takes a copy (`begun`), and joins the others into it.
"""

from __future__ import annotations

from itertools import compress
from operator import ne
from typing import TypeAlias, TypeVar

from msgspec import msgpack
from msgspec.structs import replace

from cloudburst_runtime.anna.outbox import Terms
from cloudburst_runtime.ids import Micros
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.causal import Context
from cloudburst_runtime.lattices.wrap import adds_up, seen_of
from cloudburst_runtime.levels import CAUSAL, DEPENDENT
from cloudburst_runtime.messages import Due, Entry, Fix, Session
from cloudburst_runtime.values import Value
from cloudburst_runtime.vectors import Vector, covers, joined

T = TypeVar("T")

SEEN_MAX = 1024
"""Keys of which a session remembers what it has seen; of those before, its writes replace nothing."""

SeenByKey: TypeAlias = dict[str, bytes]
"""As `Session.seen`; what was seen last comes last."""

_by_key = msgpack.Decoder(SeenByKey)
_of_key = msgpack.Decoder(tuple[Micros, Context])
_encode = msgpack.Encoder().encode


def packed_seen(generation: Micros, writes: Context) -> bytes:
    """What is seen of one key, as a session keeps it: to unpack it at each hop would cost a DAG as much for
    each key that it has ever touched as it does to read one."""
    return _encode((generation, writes))


def packed(seen: SeenByKey) -> bytes:
    """What a call is given of its caller's session, as ``seen_before``.

    Of all that the caller has seen, a call needs only what concerns the keys that it writes. So that travels
    as bytes, which no step unpacks on its way, and it does not come back.

    Examples
    --------
    >>> session = Session("sk", seen_before=packed({"k": packed_seen(0, Context({"c1": 2}))}))
    >>> terms(session, "k", {}, {}).seen
    Context(upto={'c1': 2}, beyond={}, plain=(0, ''))
    """
    return msgpack.encode(seen) if seen else b""


def seen_by_both(earlier: SeenByKey, later: SeenByKey) -> SeenByKey:
    """What two have seen, taken together."""
    seen = earlier.copy()
    for key, more in later.items():
        seen[key] = _joined(seen.pop(key, more), more)
    return seen


def begun(session: Session) -> Session:
    """A session that goes on from ``session``, to be changed."""
    mine = Session(session.level, session.home)
    mine.seen_before = session.seen_before
    if session.seen:
        mine.seen = dict(session.seen)
    if session.fixed:
        mine.fixed = dict(session.fixed)
    if session.wrote:
        mine.wrote = dict(session.wrote)
    if session.beside:
        mine.start, mine.beside = session.start, session.beside
    if session.level == "atomic":
        mine.writes, mine.due, mine.waits = dict(session.writes), dict(session.due), session.waits
        mine.noted = dict(session.noted)
    return mine


def written(session: Session | None) -> list[Value]:
    """The values that wait in a session to be published."""
    writes = [] if session is None else [*session.writes.values()]  # at once: a thread may still put
    return [write.value for write in writes]


def join(session: Session, other: Session) -> None:
    """Let a session know all that another one does.

    What is fixed of a key stands only if it was fixed after all own writes that are known of now, or is later
    than what was: nobody goes back behind what a step before has read.
    """
    see_all(session, _differing(other.seen, session.seen))
    session.seen_before = session.seen_before or other.seen_before
    for key, write in other.writes.items():
        session.writes[key] = session.writes[key].merge(write) if key in session.writes else write
    session.waits = max(session.waits, other.waits)
    session.due = latest(session.due, other.due)
    session.noted.update(other.noted)
    if not other.fixed and not other.wrote:
        return
    if not session.fixed and not session.wrote:
        session.fixed, session.wrote = dict(other.fixed), dict(other.wrote)
        return
    wrote = dict(session.wrote)
    for key, nodes in _differing(other.wrote, wrote).items():
        wrote[key] = _most(wrote.get(key, {}), nodes)
    fixed = {**_standing(other, wrote), **_standing(session, wrote)}
    session.fixed = {**fixed, **_later(other, fixed), **_later(session, fixed)} if wrote else fixed
    session.wrote = wrote


def latest(mine: dict[str, Due], theirs: dict[str, Due]) -> dict[str, Due]:
    """Of each key the later of what it is due by two that have read.

    Examples
    --------
    >>> first, second = Due((7, "e1"), "c1.1"), Due((9, "e1"), "c1.2")
    >>> latest({"k": first}, {"k": second, "j": first})
    {'k': Due(order=(9, 'e1'), transaction='c1.2'), 'j': Due(order=(7, 'e1'), transaction='c1.1')}
    """
    if not theirs:
        return mine
    more = {key: due for key, due in theirs.items() if key not in mine or mine[key].order < due.order}
    return {**mine, **more}


def see(session: Session, key: str, entry: Entry) -> None:
    """A session has read an entry, or made this write."""
    writes = seen_of(entry.lattice)
    if writes is not None:
        _see(session, key, packed_seen(entry.generation, writes))


def see_all(session: Session, seen: SeenByKey) -> None:
    """A session learns what another has seen."""
    for key, more in seen.items():
        _see(session, key, more)


def depends(level: str, lattice: AnyLattice | None) -> bool:
    """Whether a write, or without a lattice a deletion, names the changes that its session has seen.

    At ``sk`` an addition does, for it is to be shown only with the earlier ones to its key.
    """
    return level in DEPENDENT or (level in CAUSAL and adds_up(lattice))


def terms(session: Session | None, key: str, deps: Vector, known: Vector) -> Terms:
    """What a write of the key by this session comes with, if its writer may have known of ``known``."""
    seen = None if session is None else session.seen.get(key)
    if session is not None and key.encode() in session.seen_before:  # else it is no key there, as mostly
        before = _by_key.decode(session.seen_before).get(key)
        if before is not None:
            seen = _joined(seen or before, before)
    return Terms(deps, known=known) if seen is None else Terms(deps, *_of_key.decode(seen), known=known)


def write_at(session: Session, key: str, node: int) -> None:
    """The session has written the key, at this node: what it reads of it is to be fixed anew."""
    nodes = session.wrote.get(key, {})
    session.wrote[key] = {**nodes, node: nodes.get(node, 0) + 1}
    session.fixed.pop(key, None)


def after(entry: Entry) -> Vector:
    """The changes that whoever has read this entry must find."""
    return joined(entry.version, entry.deps)


def _differing(theirs: dict[str, T], mine: dict[str, T]) -> dict[str, T]:
    """Branches that meet have in common all from before they parted: that is compared, and not joined."""
    return dict(compress(theirs.items(), map(ne, theirs.values(), map(mine.get, theirs))))


def _see(session: Session, key: str, more: bytes) -> None:
    session.seen[key] = _joined(session.seen.pop(key, more), more)
    if len(session.seen) > SEEN_MAX:
        del session.seen[next(iter(session.seen))]


def _joined(known: bytes, more: bytes) -> bytes:
    """What two have seen of a key: only the writes of its latest generation count."""
    if known == more:
        return known
    (generation, writes), (other, others) = _of_key.decode(known), _of_key.decode(more)
    if generation != other:
        return known if generation > other else more
    return packed_seen(generation, writes.joined(others))


def _standing(session: Session, wrote: dict[str, dict[int, int]]) -> dict[str, Fix]:
    """What a session has fixed after all these writes."""
    if not wrote:
        return session.fixed
    before = session.wrote
    return {key: fix for key, fix in session.fixed.items() if before.get(key) == wrote.get(key)}


def _later(session: Session, fixed: dict[str, Fix]) -> dict[str, Fix]:
    """What a session has fixed of these keys that is later than what is fixed there, and after which writes.

    That a key is absent has no version, and may be later than all.
    """
    return {
        key: fix if fix.wrote is not None else replace(fix, wrote=session.wrote.get(key, {}))
        for key, fix in session.fixed.items()
        if key in fixed and fixed[key].version != fix.version
        if fixed[key].version and covers(fix.version, fixed[key].version)
    }


def _most(mine: dict[int, int], theirs: dict[int, int]) -> dict[int, int]:
    return {node: max(mine.get(node, 0), theirs.get(node, 0)) for node in sorted({*mine, *theirs})}
