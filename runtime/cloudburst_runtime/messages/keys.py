"""Between a store and those who read and write its keys.

Law: clients, caches and executors ask alike.
"""

from typing import TypeAlias

from cloudburst_runtime.ids import Micros, PeerName
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.messages.base import Wire
from cloudburst_runtime.vectors import Vector

TAKEN = "Taken"
"""The kind of the failure with which the store refuses a put that is to be made ``once``."""
OVERTAKEN = "Overtaken"
"""The same where there is no such key yet, but a later attempt is about to put it."""


class Entry(Wire):
    """What the store has under a key.

    ``generation`` is the stamp of the key's last deletion, 0 if there was none: a lexicographic pair of
    (generation, lattice), which is a lattice again. ``lattice`` is None for a deleted key.

    ``version`` names the changes that it includes: for each store that applied a put or deletion of this
    key, that store's number of the last one. Two entries of a key with equal versions are equal.

    ``deps`` names the changes that its writers had seen, of whatever keys: who has read the entry must find
    these, too.
    """

    generation: Micros
    lattice: AnyLattice | None
    version: Vector = {}
    deps: Vector = {}


class Met(Wire):
    """A write that met a value which its writer had not seen: when, by whom, its size, and itself if small.

    Attributes
    ----------
    how
        ``over``: it came upon the version before, and this one is what came of both. ``late``: it came upon
        this version, but was made earlier, and is lost. ``stores``: as ``over``, but each was taken by a
        store that had not heard of the other.
    """

    how: str
    stamp: Micros
    writer: PeerName
    nbytes: int
    lattice: AnyLattice | None = None


class Put(Wire, tag=40):
    """Merge ``lattice`` into the key. ``generation`` is the last deletion that the writer knows of.

    ``sync``: acknowledge when it is on disk, if there is one. ``stamp``: when it was written, by the
    writer. ``deps``: the changes that the writer has seen, if whoever reads this must find them. ``once``:
    refuse it, as `TAKEN`, if there is such a key or was one. ``seen``: the changes that the writer may have
    known of. ``left``: if not 0, the writer was entrusted with the key at that change (`anna.entrusted`);
    if below 0, the key had no mark (`anna.marks`), and ``generation`` is `PutReply.begins` less one.
    He waits for no answer, and does not hold the key any more, unless he has asked for it since. ``attempt``:
    which of those that may put the key ``once`` this is (`anna.fences`). ``made``: if not 0, it counts as
    made at that time, so a deletion that is later stays, whichever generation the writer knows of.
    """

    req: int
    key: str
    lattice: AnyLattice
    generation: Micros = 0
    sync: bool = True
    stamp: Micros = 0
    deps: Vector = {}
    once: bool = False
    seen: Vector = {}
    left: int = 0
    attempt: int = 0
    made: Micros = 0


class PutReply(Wire, tag=41):
    """Merged, if ``generation`` is the one of the put; else the key was deleted since: put again.

    The answer to a `Delete` too: ``generation`` is the one that the deletion began. ``seq`` is the
    replica's count of changes, ``pushed`` how many `Update` it has sent to this peer in its ``epoch`` (0:
    before the peer's first `Resync`). ``entrusted``: if not 0, the peer is entrusted with the key until the
    withdrawal of that number, or a later one, is about it (`anna.entrusted`). ``begins``: in the same way it
    may leave plain values under keys that have no mark (`anna.marks`), until everything is withdrawn.
    ``deleted``: there is no such key now, so to put again would bring it back.
    Otherwise there is one, or ``generation`` only stands for deletions that were forgotten. ``version``:
    if the put has changed nothing, as other stores' changes include it: these. ``outdated``: a `Delete`
    was not carried out, for ``generation`` may have begun with this very one, at another store: ask again.
    ``jointly``: others may be entrusted with the key as well.
    """

    req: int
    generation: Micros
    seq: int
    pushed: int = 0
    epoch: int = 0
    entrusted: int = 0
    begins: int = 0
    deleted: bool = False
    version: Vector | None = None
    outdated: bool = False
    jointly: bool = False


class Get(Wire, tag=42):
    """Read keys. ``wait``: answer when all exist. ``watch``: keep me informed of their changes.

    ``plain``: answer with the values themselves, not with where they lie in shared memory. ``floor``: the
    answer must include these changes; with one store it does. ``heads``: those of the keys whose entries are
    wanted without their values, to compare versions, as by HTTP's ``HEAD``.
    """

    req: int
    keys: list[str]
    wait: bool = False
    watch: bool = False
    plain: bool = False
    floor: Vector = {}
    heads: list[str] = []


class GetReply(Wire, tag=43):
    """An entry per key asked for, in order; None where there never was one.

    ``known``: what this store includes of the others' changes, in the keys that it keeps.
    """

    req: int
    entries: list[Entry | None]
    seq: int
    pushed: int = 0
    epoch: int = 0
    known: Vector = {}


class Delete(Wire, tag=44):
    """Delete a key: ``stamp`` becomes its generation. ``generation``: the latest that its sender knows of.

    ``deps``: as of a `Put`, for whoever misses the key from now on. ``stride``: if the key's generation has
    to be later than the stamp, it is so by a multiple of this.
    """

    req: int
    key: str
    stamp: Micros
    generation: Micros = 0
    deps: Vector = {}
    stride: int = 1


class Keys(Wire, tag=45):
    """``bare``: only the keys are wanted, in any order, and the other lists of the answer are empty.

    ``limit``: only the first so many are, of those that users are shown (`anna.results.is_shown`); 0: all.

    ``epoch``: of the ring, if a store asks.
    """

    req: int
    prefix: str = ""
    bare: bool = False
    limit: int = 0
    epoch: int = 0


class KeysReply(Wire, tag=46):
    """Keys, in order unless ``bare``, with the lattice's name, its size in bytes, who caches it, how many
    versions are kept, and in how many stores it is. ``strays``: by the asker's ring some may be others' keys,
    of whose deletion this store does not hear."""

    req: int
    keys: list[str]
    lattices: list[str]
    sizes: list[int]
    readers: list[list[PeerName]]
    versions: list[int]
    replicas: list[int]
    strays: bool = False


class Update(Wire, tag=47):
    """A watched key changed. ``number`` counts the updates to this cache since ``epoch`` began.

    ``base``: what the cache must have of the key to merge the entry, which is only what was new; empty: it is
    the whole.
    """

    epoch: int
    number: int
    seq: int
    key: str
    entry: Entry
    known: Vector = {}
    base: Vector = {}

    def brief(self) -> "Update":
        """The same without the value: as nobody can go on from there, the cache lets go of the key."""
        version = self.entry.version
        entry = Entry(self.entry.generation, None, version)
        return Update(self.epoch, self.number, self.seq, self.key, entry, self.known, version)


class Unwatch(Wire, tag=48):
    """The cache no longer holds these keys. A `Get` numbered above ``req`` stands (0: none does)."""

    keys: list[str]
    req: int = 0


class Resync(Wire, tag=49):
    """The cache begins, or missed an update and dropped all it held: forget its watches, count from 0."""

    epoch: int


class Forget(Wire, tag=50):
    """Nobody waits for the answer to this `Get` any more."""

    req: int


class History(Wire, tag=110):
    """Ask for the versions of a key that are kept."""

    req: int
    key: str


class Version(Wire):
    """A version of a key: its number, when and by whom it was written, its type and its size.

    ``clock`` names the changes that it includes, as of an `Entry`, ``met`` the writes that met in it.
    """

    number: int
    stamp: Micros
    writer: PeerName
    lattice: str
    nbytes: int
    clock: Vector
    met: list[Met] = []


class HistoryReply(Wire, tag=111):
    """The versions of a key, the latest first, and their generation; none if there is no such key."""

    req: int
    versions: list[Version]
    generation: Micros = 0


class GetVersion(Wire, tag=112):
    """Ask for one version of a key, by its number; the value itself, not where it lies in shared memory.

    ``writer``: of those that several have written in one microsecond, that of this one; empty: the latest.
    """

    req: int
    key: str
    number: int
    writer: PeerName = ""


class VersionReply(Wire, tag=113):
    """That version; None if it is not kept. ``generation``: that of the key."""

    req: int
    entry: Entry | None
    generation: Micros = 0


OfKeys: TypeAlias = (
    Put
    | PutReply
    | Get
    | GetReply
    | Delete
    | Keys
    | KeysReply
    | Update
    | Unwatch
    | Resync
    | Forget
    | History
    | HistoryReply
    | GetVersion
    | VersionReply
)
