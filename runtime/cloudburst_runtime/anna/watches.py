"""Who watches which keys, and which reads wait for keys that do not exist.

Law: this file knows names of peers and keys, and no values. A peer's *watches* end when it says so, when it
begins a new epoch, and with its connection; a *parked* read is given out once, when the last key that it
lacks comes to be. Until then it goes on from the key that it has waited for.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable

from cloudburst_runtime.effects import Send
from cloudburst_runtime.ids import Micros, PeerName
from cloudburst_runtime.messages import Entry, Get, Resync, Unwatch, Update
from cloudburst_runtime.vectors import Vector

PARKED_MAX = 10_000
"""Reads of one peer that may wait for keys to exist."""


class Peer:
    """What the replica knows of one peer; gone with its connection."""

    __slots__ = ("alone", "deleted", "epoch", "parked", "pushed", "watched")

    def __init__(self, name: PeerName) -> None:
        self.alone = (name,)  # the readers of most keys: one for all of them
        self.epoch = 0
        self.pushed = 0
        self.watched: dict[str, int] = {}  # key: the request that last asked to watch it
        self.parked: dict[int, str] = {}  # request: the missing key it waits for
        self.deleted: OrderedDict[int, Micros] = OrderedDict()  # request: the generation it began


class Watches:
    """The peers of one replica: their watches and their parked reads.

    Attributes
    ----------
    peers
        All of whom there is something to know.
    parked
        By key, the reads that wait for it, each with the index of that key among its own.
    """

    def __init__(self) -> None:
        self.peers: dict[PeerName, Peer] = {}
        self.parked: dict[str, dict[tuple[PeerName, int], tuple[Get, int]]] = {}
        self._readers: dict[str, tuple[PeerName, ...]] = {}  # a dict for each would take four times as much

    def peer(self, name: PeerName) -> Peer:
        """What is known of a peer, from now on."""
        state = self.peers.get(name)
        if state is None:
            state = self.peers[name] = Peer(name)
        return state

    def readers(self, key: str) -> list[PeerName]:
        """Who watches a key."""
        return list(self._readers.get(key, ()))

    def is_watched(self, key: str) -> bool:
        """Whether anybody watches a key."""
        return key in self._readers

    def is_read(self, key: str, besides: PeerName) -> bool:
        """Whether anybody else watches a key."""
        readers = self._readers.get(key)
        return readers is not None and (len(readers) > 1 or besides not in readers)

    def add(self, name: PeerName, get: Get) -> None:
        """A peer watches the keys that it reads."""
        state = self.peer(name)
        watched = state.watched
        for key in get.keys:
            if key not in watched:
                self._readers[key] = self._readers.get(key, ()) + state.alone
            watched[key] = max(get.req, watched.get(key, 0))

    def publish(self, key: str, seq: int, entry: Entry, base: Vector) -> list[Send]:
        """Tell whoever watches the key of a change; with a ``base``, of what it brought."""
        effects: list[Send] = []
        for name in self._readers.get(key, ()):
            state = self.peers[name]
            state.pushed += 1
            effects.append(Send(name, Update(state.epoch, state.pushed, seq, key, entry, base=base)))
        return effects

    def unwatch(self, name: PeerName, unwatch: Unwatch) -> None:
        """End the watches that no later read has asked for."""
        watched = self.peers[name].watched if name in self.peers else {}
        for key in unwatch.keys:
            asked = watched.get(key)
            if asked is not None and not 0 < unwatch.req < asked:
                del watched[key]
                self._drop_reader(key, name)

    def resync(self, name: PeerName, resync: Resync) -> None:
        """A peer begins a new epoch: it watches nothing, and counts from 0."""
        state = self.peer(name)
        if resync.epoch > state.epoch:
            for key in state.watched:
                self._drop_reader(key, name)
            state.watched.clear()
            state.epoch, state.pushed = resync.epoch, 0

    def park(self, name: PeerName, get: Get, index: int) -> bool:
        """Let a read wait for one of its keys; False if too many of this peer's wait already."""
        parked = self.peer(name).parked
        if get.req in parked:
            return True
        if len(parked) >= PARKED_MAX:
            return False
        key = parked[get.req] = get.keys[index]
        self.parked.setdefault(key, {})[name, get.req] = get, index
        return True

    def awaken(
        self, key: str, lacks: Callable[[str], bool] = lambda key: False
    ) -> list[tuple[PeerName, Get]]:
        """The reads that waited for ``key``, but for those with a later key that the store ``lacks``."""
        woken = []
        for (name, req), (get, index) in self.parked.pop(key, {}).items():
            del self.peers[name].parked[req]
            lacking = next((each for each in range(index + 1, len(get.keys)) if lacks(get.keys[each])), None)
            if lacking is None:
                woken.append((name, get))
            else:
                self.park(name, get, lacking)
        return woken

    def unpark(self, name: PeerName, req: int) -> None:
        """Nobody waits for this read any more."""
        state = self.peers.get(name)
        key = state.parked.pop(req, None) if state is not None else None
        if key is not None:
            self._forget_parked(name, req, key)

    def forget_deletion(self, name: PeerName, generation: Micros) -> None:
        """The peer's deletion that began this generation has not happened."""
        state = self.peers.get(name)
        if state is not None:
            state.deleted = OrderedDict(each for each in state.deleted.items() if each[1] != generation)

    def lose(self, name: PeerName) -> None:
        """A peer is gone."""
        state = self.peers.pop(name, None)
        if state is not None:
            for key in state.watched:
                self._drop_reader(key, name)
            for req, key in state.parked.items():
                self._forget_parked(name, req, key)

    def _drop_reader(self, key: str, name: PeerName) -> None:
        readers = self._readers[key]
        if len(readers) == 1:
            del self._readers[key]
        else:
            self._readers[key] = tuple(each for each in readers if each != name)

    def _forget_parked(self, name: PeerName, req: int, key: str) -> None:
        waiting = self.parked[key]
        del waiting[name, req]
        if not waiting:
            del self.parked[key]
