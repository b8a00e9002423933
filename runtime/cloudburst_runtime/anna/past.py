"""The earlier versions of a key, and how what several stores have kept of them becomes one list.

Law: versions and their origins only, not what is in a value. A *past* is a set of versions within bounds, and
a semilattice: pasts may be merged in any order, any number of times, and give the same.

A version is named by its *origin*, when it was written and by whom. What comes of writes at several stores
has the name of the latest of them: that is the same in whatever order a store hears of them, which no name
that a merge made up would be. Origins are ordered, and so are the versions of a past. What the bounds leave
are the latest, without a gap. If there are as many as may be, nothing older comes in any more. But a version
that was dropped because those after it are large must be remembered, else an older and smaller one that is
merged afterwards would be kept, and would not had it come before. So a past has a *cut*: nothing up to there
is kept.

Versions that come from another store lie *beside*: on disk, under numbers of their own, from `BESIDE` on, so
that the latest change of a store is what it was.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from operator import attrgetter
from typing import TYPE_CHECKING, Protocol, TypeAlias, TypeVar

import msgspec

from cloudburst_runtime.anna.packed import Packed
from cloudburst_runtime.anna.stored import Stored
from cloudburst_runtime.ids import Micros, PeerName
from cloudburst_runtime.lattices import LWW, AnyLattice
from cloudburst_runtime.lattices.compound import newest

if TYPE_CHECKING:
    from cloudburst_runtime.config import Config

Origin: TypeAlias = tuple[Micros, PeerName]
"""When something was written, and by whom."""

NEVER: Origin = (-1, "")
"""Before all origins."""

EVER: Origin = (2**63 - 1, "")
"""After all origins."""

BESIDE = 2**62
"""The number of a version that lies beside is this, and the number of the change with which it came."""

_nbytes = attrgetter("nbytes")


class Dated(Protocol):
    """A version, in a store or on its way to another."""

    @property
    def stamp(self) -> Micros: ...

    @property
    def writer(self) -> PeerName: ...


AnyVersion = TypeVar("AnyVersion", bound=Dated)


class Past(msgspec.Struct, frozen=True):
    """Earlier versions, the oldest first, and the latest origin of what the bound on bytes has dropped."""

    versions: tuple[Stored, ...] = ()
    cut: Origin = NEVER


def origin(version: Dated) -> Origin:
    """The name of a version."""
    return version.stamp, version.writer


def merged(one: Past, other: Past, config: Config) -> Past:
    """What two stores have together, within the bounds of the configuration.

    Of two versions with one origin the larger one stands: one store may have merged more into it.

    Examples
    --------
    >>> from cloudburst_runtime.anna.stored import Stored
    >>> from cloudburst_runtime.config import Config
    >>> one, two, three = (Stored(None, 0, stamp, stamp=stamp, writer="c1") for stamp in (1, 2, 3))
    >>> both = merged(Past((one, three)), Past((two, three)), Config(history_max=3))
    >>> [version.stamp for version in both.versions]
    [2, 3]
    """
    found: dict[Origin, Stored] = {}
    for version in (*one.versions, *other.versions):
        twin = found.get(origin(version))
        if twin is None or twin.nbytes < version.nbytes:
            found[origin(version)] = version
    cut = max(one.cut, other.cut)
    return bounded([found[name] for name in sorted(found) if name > cut], cut, config)


def bounded(versions: list[Stored], cut: Origin, config: Config) -> Past:
    """The latest of these versions, as many as the bounds leave room for."""
    room, first = config.history_bytes_max, len(versions)
    fewest = max(0, len(versions) - (config.history_max - 1))
    while first > fewest and versions[first - 1].nbytes <= room:
        first -= 1
        room -= versions[first].nbytes
    if first > fewest:
        cut = max(cut, origin(versions[first - 1]))
    is_full = len(versions) - first == config.history_max - 1
    return Past(tuple(versions[first:]), NEVER if is_full else cut)


def said(lattice: AnyLattice | None, otherwise: Origin) -> Origin:
    """The origin of an element, as far as it says that itself.

    Examples
    --------
    >>> from cloudburst_runtime.lattices import Max
    >>> said(Max(3), (7, "c1"))
    (7, 'c1')
    """
    if type(lattice) is LWW:
        return lattice.stamp, lattice.writer
    return newest(lattice) or otherwise[0], otherwise[1]


def in_order(versions: Mapping[int, Stored]) -> list[Stored]:
    """The versions of a key that were found under these numbers, the current one last.

    Examples
    --------
    >>> from cloudburst_runtime.anna.stored import Stored
    >>> stamps = {7: 10, 9: 30, BESIDE + 8: 20}
    >>> found = {seq: Stored(None, 0, seq, stamp=stamp) for seq, stamp in stamps.items()}
    >>> [version.seq % BESIDE for version in in_order(found)]
    [7, 8, 9]
    """
    own = [seq for seq in sorted(versions) if seq < BESIDE]
    if len(own) == len(versions):
        return [versions[seq] for seq in own]
    ordered = sorted(versions.values(), key=origin)
    latest = versions[own[-1]] if own else ordered[-1]
    return [*(version for version in ordered if version is not latest), latest]


def lacking(versions: Iterable[AnyVersion], has: Iterable[Origin], floor: Origin) -> list[AnyVersion]:
    """Which of these versions somebody lacks who has others, and keeps nothing up to ``floor``."""
    known = dict.fromkeys(has)
    return [version for version in versions if origin(version) > floor and origin(version) not in known]


class Pasts:
    """The pasts of one store's keys, by key.

    Parameters
    ----------
    config
        For ``history_max`` and ``history_bytes_max``; ``pasts_unpacked_max`` and ``cold_bytes_min``.
    account
        Is told of each version that is kept from now on, and with -1 of each that is kept no more.

    Attributes
    ----------
    of, cuts
        By key, the versions, the oldest first, and the cut; a key that has none is not in there.

    Examples
    --------
    >>> from cloudburst_runtime.anna.stored import Stored
    >>> from cloudburst_runtime.config import Config
    >>> pasts = Pasts(Config(history_max=3), lambda version, sign: None)
    >>> gone = [pasts.add("k", Stored(None, 0, stamp, stamp=stamp)) for stamp in (1, 2, 3)]
    >>> [version.stamp for version in gone[-1]], [version.stamp for version in pasts.of["k"]]
    ([1], [2, 3])
    """

    def __init__(self, config: Config, account: Callable[[Stored, int], object]) -> None:
        share = config.history_bytes_max // max(1, config.history_max)  # smaller ones never reach that bound
        self.of = Packed(config.pasts_unpacked_max, min(config.cold_bytes_min, share))
        self.cuts: dict[str, Origin] = {}
        self._config = config
        self._versions_max, self._bytes_max = config.history_max, config.history_bytes_max
        self._account = account

    def whole(self, key: str) -> Past:
        """The past of a key, as it is merged."""
        return Past(tuple(self.of.get(key, ())), self.cuts.get(key, NEVER))

    def floor(self, key: str) -> Origin:
        """Nothing of a key is kept up to here, whoever has it."""
        if self._versions_max < 2:
            return EVER
        cut, is_full = self.cuts.get(key, NEVER), self.of.length_of(key) >= self._versions_max - 1
        return max(cut, origin(self.of.oldest(key))) if is_full else cut

    def add(self, key: str, version: Stored) -> list[Stored]:
        """Keep what was current; return what is kept no more."""
        if self._versions_max < 2:
            return [version]
        self._account(version, 1)
        dropped = self.of.add(key, version, self._versions_max - 1)
        if dropped is None:
            dropped = self._add_to_list(key, version)
            self.of.pack(key)
            return dropped
        if dropped:
            self._account(dropped[0], -1)
        if self.cuts and self.of.length_of(key) == self._versions_max - 1:
            self.cuts.pop(key, None)
        return dropped

    def _add_to_list(self, key: str, version: Stored) -> list[Stored]:
        kept = self.of.unpacked(key)
        kept.append(version)
        if len(kept) > 1 and kept[-2].stamp >= version.stamp:
            kept.sort(key=origin)
        elif len(kept) == self._versions_max and version.nbytes <= kept[0].nbytes:
            self._account(kept[0], -1)  # the past was within its bytes, and gets no larger
            self.cuts.pop(key, None)
            return [kept.pop(0)]
        return self._trim(key)

    def recall(self, key: str, versions: list[Stored]) -> list[Stored]:
        """Keep what was found on disk, in this order; return what the bounds have no room for."""
        if not versions:
            return []
        self.of.unpacked(key).extend(versions)
        for version in versions:
            self._account(version, 1)
        dropped = self._trim(key)
        self.of.pack(key)
        return dropped

    def _trim(self, key: str) -> list[Stored]:
        """Drop the oldest versions beyond the bounds, as `bounded` does, and return them."""
        kept, dropped, versions_max = self.of.unpacked(key), [], self._versions_max
        size = sum(map(_nbytes, kept))
        while kept and (len(kept) >= versions_max or size > self._bytes_max):
            if len(kept) < versions_max:
                self.cuts[key] = origin(kept[0])
            oldest = kept.pop(0)
            size -= oldest.nbytes
            self._account(oldest, -1)
            dropped.append(oldest)
        if not kept:
            del self.of[key]
        if len(kept) == versions_max - 1:
            self.cuts.pop(key, None)
        return dropped

    def merge(self, key: str, new: list[Stored]) -> tuple[list[Stored], list[Stored]]:
        """Keep these versions, too, within the bounds; which of them are kept, and which others no more."""
        mine = self.whole(key)
        before = {version.seq: version for version in mine.versions}
        both = merged(mine, Past(tuple(new)), self._config)
        self.of[key] = both.versions
        self.of.pack(key)
        self.cuts[key] = both.cut
        if not both.versions:
            del self.of[key]
        if both.cut == NEVER:
            del self.cuts[key]
        kept = [version for version in both.versions if version.seq not in before]
        for version in kept:
            self._account(version, 1)
        still = {version.seq for version in both.versions}
        dropped = [version for seq, version in before.items() if seq not in still]
        for version in dropped:
            self._account(version, -1)
        return kept, dropped

    def end(self, key: str) -> list[Stored]:
        """Keep nothing of a key; return what there was."""
        self.cuts.pop(key, None)
        ended = [*self.of.pop(key)] if key in self.of else []
        for version in ended:
            self._account(version, -1)
        return ended

    def put_back(self, key: str, versions: list[Stored]) -> None:
        """Be as if these versions had not been dropped."""
        versions = lacking(versions, map(origin, self.of.get(key, ())), NEVER)
        if not versions:
            return
        self.of[key] = sorted([*versions, *self.of.get(key, ())], key=origin)
        for version in versions:
            self._account(version, 1)
        if self.cuts.get(key, NEVER) >= origin(self.of[key][0]):
            self.cuts.pop(key, None)

    def take_twins(self, key: str, version: Stored) -> list[Stored]:
        """Keep no versions that have the origin of this one; return them."""
        twins = [each for each in self.of.get(key, ()) if origin(each) == origin(version)]
        for twin in twins:
            self.take_out(key, twin.seq)
        return twins

    def take_out(self, key: str, seq: int) -> Stored | None:
        """Be as if a version had not come to lie here; return it if it had."""
        for index, version in enumerate(self.of.get(key, ())):
            if version.seq == seq:
                self._account(version, -1)
                return self.of.unpacked(key).pop(index)
        return None
