"""Whose keys are whose, by the node's word: a `Ring` message as functions.

Law: pure; everything follows from the message.

While the stores hand keys over, a ring has *former* memberships besides the current one. The current owners
of a key serve it, and take and give gossip about it; what any *source* has of it, a former or current owner
that runs, must have reached them before the ring is settled. A key that has a replication factor
of its own is *apart*: a part of its own, instead of the arc that it lies in. What only a store on another
host may have that is away is not served (`estates`); when it is back, it is a source as well.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import cached_property
from itertools import chain, compress
from typing import TypeAlias

from cloudburst_runtime.anna.estates import Held, awaited
from cloudburst_runtime.anna.ring import PARTITIONS, Circle, Part, partition_of
from cloudburst_runtime.ids import NODE, PeerName
from cloudburst_runtime.messages import Ring

Kept: TypeAlias = tuple[tuple[PeerName, ...], ...]
"""The owners of a part: the current ones, and those by each former membership."""


class Owners:
    """What a ring says.

    Examples
    --------
    >>> from cloudburst_runtime.messages import Members
    >>> owners = Owners(Ring(7, Members(["node", "s2", "s3"]), 2, live=["node", "s2", "s3"], born=3))
    >>> owners.of("k"), owners.is_settled, owners.is_past("s4")
    (('s3', 's2'), True, False)
    """

    def __init__(self, ring: Ring) -> None:
        self.ring = ring
        self.epoch = ring.epoch
        self.is_settled = not ring.former
        self._current = Circle.of(ring.current, ring.replication)
        self.of = self._current.owners
        """Who keeps a key; asked five times for each put, so without a call in between."""
        self._former = [Circle.of(each, ring.replication) for each in ring.former]
        self._live = dict.fromkeys(ring.live)
        held = {name: Held(estate) for name, estate in ring.estates.items()}
        self._away = {name: each for name, each in held.items() if name not in self._live}
        self._back = {name: each for name, each in held.items() if name in self._live}
        self._changed: dict[Kept, bool] = {}  # of a thousand parts, few differ in who kept them
        self._sources: dict[Kept, list[PeerName]] = {}
        self.apart: dict[str, None] = {}
        """The keys that have, or had, a factor of their own."""
        for circle in (self._current, *self._former):
            self.apart.update(dict.fromkeys(circle.factors))

    def is_past(self, name: PeerName) -> bool:
        """Whether a store of this name has run, and does so no more."""
        if name == NODE or name in self._live or name in self.ring.coming:
            return False
        return int(name[1:]) <= self.ring.born

    def keep(self, part: Part) -> tuple[PeerName, ...]:
        """The current owners of a part."""
        return _keep(self._current, part)

    def sources(self, part: Part) -> list[PeerName]:
        """Who may have something in this part: stores that run, the current owners first, and heirs."""
        kept = self._kept(part)
        if kept not in self._sources:
            self._sources[kept] = self._sources_of(kept)
        return list(dict.fromkeys([*self._sources[kept], *self._came(part)]))

    def _kept(self, part: Part) -> Kept:
        if isinstance(part, str):
            return tuple([circle.owners(part) for circle in (self._current, *self._former)])
        return self._arcs[part]

    @cached_property
    def _arcs(self) -> list[Kept]:
        """Who has kept each arc."""
        return list(zip(*[circle.all_owners() for circle in (self._current, *self._former)], strict=True))

    def _sources_of(self, kept: Kept) -> list[PeerName]:
        """The owners that run, and the heirs of those that do not."""
        found = dict.fromkeys(chain(*kept))
        heirs = [heir for owners in kept[1:] for heir in self._heirs(owners)]
        return [*(name for name in found if name in self._live), *heirs]

    def holders(self, key: str) -> list[PeerName]:
        """Who may have something of this key: stores that run, the current owners first, and heirs."""
        return self.sources(key if key in self.apart else partition_of(key))

    def running(self, key: str) -> set[PeerName]:
        """Those of a key's owners that run."""
        return self._live.keys() & self.of(key)

    def beyond_two(self, keys: list[str]) -> list[str]:
        """Those of some keys that a store may have that is not among those that acknowledge a write."""
        if not self.is_settled or min(self.ring.replication, len(self._live)) > 2:
            return keys
        return [*filter(self.apart.__contains__, keys)] if self.apart else []

    def awaits_heir(self, key: str | None = None) -> bool:
        """Whether something of this key, or of any, may be only with an heir that has yet to join."""
        coming = set(self.ring.coming).intersection(self.ring.heirs.values())
        if not coming:
            return False
        if key is not None:
            return not coming.isdisjoint(self.holders(key))
        kinds = dict.fromkeys([*self._arcs, *map(self._kept, self.apart)])
        return any(not coming.isdisjoint(self._sources_of(kept)) for kept in kinds)

    def _heirs(self, owners: tuple[PeerName, ...]) -> list[PeerName]:
        """Who has, or will have, what the owners of a part had, if so many have died that some of it may be
        with none of the others: a change that was acknowledged is with two of them, or with the only one."""
        heirs = self.ring.heirs
        dead = [name for name in owners if name not in self._live]
        return [heirs[name] for name in dead if name in heirs] if len(dead) >= min(2, len(owners)) else []

    def _came(self, part: Part) -> list[PeerName]:
        """Stores on other hosts that are back, and may have something in this part that nobody else has."""
        return [name for name, held in self._back.items() if held.has(part)]

    @property
    def has_absent(self) -> bool:
        """Whether there may be such stores that are away."""
        return bool(self._away)

    def awaited(self, part: Part) -> list[PeerName]:
        """Stores on other hosts that are away and may have something in this part that nobody else has."""
        return awaited(self._away, part)

    def orphans(self, name: PeerName) -> list[Part]:
        """The parts that this store kept with nobody who runs, or who has left something to an heir."""
        kept = [circle for circle in self._former if name in circle.order(0)]
        return [
            part
            for part in self.disputed()
            if any(name in _keep(circle, part) and self._is_lost(circle, part) for circle in kept)
        ]

    def _is_lost(self, circle: Circle, part: Part) -> bool:
        return not any(name in self._live or name in self.ring.heirs for name in _keep(circle, part))

    def is_disputed(self, part: Part) -> bool:
        """Whether the part has changed hands, or lost an owner, since all was handed over."""
        return self._has_changed(self._kept(part)) or bool(self._came(part))

    def _has_changed(self, kept: Kept) -> bool:
        if kept not in self._changed:
            now = sorted(kept[0])
            self._changed[kept] = any(sorted(owners) != now for owners in kept[1:]) or any(
                name not in self._live for name in now
            )
        return self._changed[kept]

    def has_all(self, name: PeerName, part: Part) -> bool:
        """Whether this owner was one all along and none has died: it may serve while it still compares."""
        circles = (self._current, *self._former)
        owners = [owner for circle in circles for owner in _keep(circle, part)]
        return (
            not self._came(part)
            and all(name in _keep(circle, part) for circle in circles)
            and all(owner in self._live for owner in owners)
        )

    def former(self, part: Part) -> set[PeerName]:
        """Who has kept a part by the memberships that are being replaced."""
        return set(chain(*self._kept(part)[1:]))

    def disputed(self) -> list[Part]:
        """All parts that have to be compared."""
        arcs: Iterable[int] = range(PARTITIONS)
        if self._back:
            arcs = filter(self.is_disputed, arcs)
        else:  # a thousand arcs have a few kinds of owners
            changed = {kept: self._has_changed(kept) for kept in dict.fromkeys(self._arcs)}
            arcs = compress(arcs, map(changed.__getitem__, self._arcs))
        return [*arcs, *filter(self.is_disputed, self.apart)]

    def to_compare(self, name: PeerName) -> dict[Part, list[PeerName]]:
        """The disputed parts that this store keeps, each with its other sources."""
        found: dict[Part, list[PeerName]] = {}
        alike: dict[Kept | Part, list[PeerName] | None] = {}
        for part, kept in self._in_question():
            if name in kept[0]:
                kind = part if self._back and self._came(part) else kept
                if kind not in alike:
                    others = [each for each in self.sources(part) if each != name]
                    alike[kind] = others if self.is_disputed(part) else None
                if (sources := alike[kind]) is not None:
                    found[part] = sources
        return found

    def _in_question(self) -> list[tuple[Part, Kept]]:
        """The parts that may be disputed: among the same stores, only keys whose factors have changed."""
        now, former = self.ring.current, self.ring.former
        names = set(now.names)
        if self._back or names - self._live.keys() or any(set(each.names) != names for each in former):
            return [*enumerate(self._arcs), *((key, self._kept(key)) for key in self.apart)]
        changed = {key for each in former for key, _ in each.factors.items() ^ now.factors.items()}
        return [(key, self._kept(key)) for key in filter(changed.__contains__, self.apart)]


def _keep(circle: Circle, part: Part) -> tuple[PeerName, ...]:
    return circle.owners(part) if isinstance(part, str) else circle.owners_of(part)
