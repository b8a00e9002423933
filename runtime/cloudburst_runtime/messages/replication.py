"""About the stores: which there are, and what they tell each other and the node.

Law: how a key is read or written is for `keys`.
"""

from typing import TypeAlias

from cloudburst_runtime.ids import Micros, PeerName
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.messages.base import Wire
from cloudburst_runtime.messages.keys import Entry, Met
from cloudburst_runtime.vectors import Vector


class Members(Wire):
    """Stores that keep the keys.

    Attributes
    ----------
    factors
        How many of them, for keys that have a replication factor of their own.
    seats
        Of heirs, whose points on the circle they have: those of the first store that they descend from.
    together
        Those that end at once, and for good, if the gateway or its link does: on other hosts, without a disk.
    """

    names: list[PeerName]
    factors: dict[str, int] = {}
    seats: dict[PeerName, PeerName] = {}
    together: list[PeerName] = []


class Estate(Wire):
    """What a store on another host may have on its disk that no store of the runtime's own host has.

    Attributes
    ----------
    host
        Where it is.
    sole
        The parts of the store, arcs and keys, that nobody else may have.
    shared
        Those that one more of the stores on other hosts surely has.
    """

    host: str = ""
    sole: list[int | str] = []
    shared: list[int | str] = []


class Ring(Wire, tag=120):
    """Who keeps which key. Numbered by the node; a later ``epoch`` replaces an earlier one.

    Attributes
    ----------
    current
        Who keeps the keys from now on.
    replication
        How many of them keep each.
    former
        Who kept them since the stores last agreed that all was handed over; empty: they do.
    live
        The stores that run: the current ones, and those that will leave when all is handed over.
    born, coming
        How many stores were ever started, and which of them have not joined yet. A store ``s4`` that does not
        run is gone if four were started and it is not to come; else it has joined since.
    afar
        The stores that reach no shared memory of the others, being on other hosts: they are sent bytes.
    heirs
        Of stores that have died, who reads what they have left on disk. Where no owner of before runs, an
        heir is asked, though it may have to be waited for.
    estates
        Of stores on other hosts with a disk that are away, or have just come back: what they may have alone.
    forgotten
        The generation in which keys begin that no store knows: it stands for the deletions that the node's
        store had forgotten before the first ring, and is the same in all later ones.
    """

    epoch: int
    current: Members
    replication: int
    former: list[Members] = []
    live: list[PeerName] = []
    born: int = 1
    coming: list[PeerName] = []
    afar: list[PeerName] = []
    heirs: dict[PeerName, PeerName] = {}
    estates: dict[PeerName, Estate] = {}
    forgotten: Micros = 0


class Elsewhere(Wire, tag=121):
    """Store → cache: these keys are not mine; ``ring`` says whose they are."""

    req: int
    ring: Ring


class Told(Wire):
    """How far a store's gossip to another is: of the keys that both keep by the sender's ``epoch`` of the
    ring, all that it changed up to ``seq`` is in its messages up to ``number``."""

    epoch: int
    number: int
    seq: int


class Earlier(Wire):
    """A version of a key before its current one, as it goes from store to store."""

    generation: Micros
    lattice: AnyLattice
    stamp: Micros
    writer: PeerName
    version: Vector = {}
    met: list[Met] = []


class Gossip(Wire, tag=122):
    """Store → store: what I changed. ``told.number`` counts these messages.

    ``bases``: of the keys whose entries are only what was new, my change that they go on from; ``full``: the
    version of the whole of these. ``origins``: when and by whom entries were last written that do not say so
    themselves, for the history, here and in the other messages between stores. ``doubted``: the keys whose
    entries may be less than my changes were, since I could not read them.
    """

    told: Told
    keys: list[str]
    entries: list[Entry]
    bases: dict[str, int] = {}
    origins: dict[str, tuple[Micros, PeerName]] = {}
    full: dict[str, Vector] = {}
    doubted: list[str] = []


class Heard(Wire, tag=123):
    """Store → store: all `Gossip` up to ``number`` was merged; ``told`` is of the other direction.

    ``keys`` are in a newer generation here than the one in which they came. ``plain``: an entry's shared
    memory was lost, or it goes on from what is not here; send it again whole, with the values themselves.
    ``early``: an entry depends on what is yet to come from a third store; send it again as it is,
    unless much would have to follow it each time.
    """

    number: int
    told: Told
    keys: list[str] = []
    entries: list[Entry] = []
    plain: bool = False
    origins: dict[str, tuple[Micros, PeerName]] = {}
    early: bool = False


class Pull(Wire, tag=124):
    """Store → store: what do you have under these keys? ``plain`` as in `Get`.

    For a put that is made ``once``: answer when your ring is of this ``epoch``, and take no such put of
    an earlier ``attempt`` from then on (`anna.fences`). ``has``: my own entries, without their values.
    """

    req: int
    keys: list[str]
    plain: bool = False
    epoch: int = 0
    attempt: int = 0
    has: dict[str, Entry] = {}


class Pulled(Wire, tag=125):
    """The answer, an entry per key; those of ``heads`` are without values, for the asker had no less.

    ``doubted``: as of `Gossip`.
    """

    req: int
    entries: list[Entry | None]
    told: Told
    origins: dict[str, tuple[Micros, PeerName]] = {}
    heads: list[str] = []
    doubted: list[str] = []


class Fates(Wire, tag=130):
    """Store → store: some store lists these keys; which of them were ever deleted, as far as you know?"""

    req: int
    keys: list[str]


class FatesReply(Wire, tag=131):
    """The answer, each key with its generation: those that are ``deleted``, and those that were put again."""

    req: int
    deleted: dict[str, Micros]
    revived: dict[str, Micros]


class Compare(Wire, tag=126):
    """Store → store: in which of these parts do you have something else?

    A part is an arc of the circle, or a key that more stores keep than others. ``epoch`` is of my ring:
    answer once yours is as new, for then you tell me all that changes from there on. ``deleted``: the digests
    are of deleted keys, too.
    """

    epoch: int
    parts: list[int | str]
    digests: list[bytes]
    deleted: bool = False


class Compared(Wire, tag=127):
    """The answer: the parts in which we have the same, and those that differ."""

    epoch: int
    same: list[int | str]
    differing: list[int | str]


class Want(Wire, tag=133):
    """Store → store: send me what I lack in this part. I have these keys, generations and versions.

    ``plain``: send the values themselves, for I cannot reach where they lie. ``earlier``: of the keys of
    which I have earlier versions, up to where I keep none, and the origins of those that I have; after an
    answer that had ``more``, of all keys and all versions.
    """

    epoch: int
    part: int | str
    have: list[tuple[str, Micros, Vector]]
    plain: bool = False
    earlier: dict[str, tuple[tuple[Micros, PeerName], list[tuple[Micros, PeerName]]]] = {}


class Wanted(Wire, tag=134):
    """What was lacking, or the first of it. ``more``: ask again, with what you have then.

    ``earlier``: versions before the current ones, of these and other keys.
    """

    epoch: int
    part: int | str
    keys: list[str]
    entries: list[Entry]
    more: bool = False
    origins: dict[str, tuple[Micros, PeerName]] = {}
    earlier: dict[str, list[Earlier]] = {}


class Settled(Wire, tag=128):
    """Store → node: since this epoch of the ring, I have all that is mine to keep."""

    epoch: int


class StoreStats(Wire, tag=129):
    """Store → node: what it has, and what was asked of it in the last ``span_ms``.

    ``hot``: the keys that most was asked of, with how many reads and writes. ``req``: of the `Inquire` that
    this answers, if it does; then ``counts`` has how many keys there are in the arcs that it answers for.
    ``host``: where it is, if on another host than the node; the node adds that, and whether it is ``away``.
    """

    name: PeerName
    keys: int
    nbytes: int
    operations: int
    span_ms: float
    hot: dict[str, int] = {}
    req: int = 0
    host: str = ""
    counts: dict[int, int] = {}
    away: bool = False


class Inquire(Wire, tag=135):
    """Node → store: say now what you have."""

    req: int


class Enlisted(Wire, tag=150):
    """Node → a store on another host that said `Hello` under no name of a store: its name, or why there is
    none for it.

    Attributes
    ----------
    runtime, start
        What its `Papers` are to say, if it has a disk.
    estate
        What it is to keep of what it has there: all else, others have, and later than it.
    """

    name: PeerName
    refusal: str = ""
    runtime: str = ""
    start: str = ""
    estate: Estate | None = None


class Depart(Wire, tag=151):
    """Store → node: I am to end; let me hand over what I have. The answer is `Retire`, once that is done."""


class AddStore(Wire, tag=136):
    """Client → node: let there be one more store; answered when it has its share."""

    req: int


class StoreAdded(Wire, tag=137):
    req: int
    name: PeerName


class RemoveStore(Wire, tag=138):
    """Client → node: let this store hand over what it has, and go; answered when it has gone."""

    req: int
    name: PeerName


class Replicate(Wire, tag=142):
    """Client → node: let so many stores keep this key, 0: as many as any other; answered when they do."""

    req: int
    key: str
    copies: int


class Stores(Wire, tag=139):
    """Client → node: which stores are there, and what do they have?"""

    req: int


class StoresReply(Wire, tag=140):
    """``settled``: nothing is being handed over. ``factors``: of the keys that have one of their own."""

    req: int
    stores: list[StoreStats]
    replication: int
    epoch: int
    settled: bool
    factors: dict[str, int] = {}


OfReplication: TypeAlias = (
    Ring
    | Elsewhere
    | Gossip
    | Heard
    | Pull
    | Pulled
    | Fates
    | FatesReply
    | Compare
    | Compared
    | Want
    | Wanted
    | Settled
    | StoreStats
    | Inquire
    | Enlisted
    | Depart
    | AddStore
    | StoreAdded
    | RemoveStore
    | Replicate
    | Stores
    | StoresReply
)
