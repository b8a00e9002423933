"""One list of keys, made of those that several stores have.

Law: pure. A key is listed if a store lists it, unless another knows of a deletion that came after.
"""

from __future__ import annotations

import itertools
from collections.abc import Container
from dataclasses import dataclass, field

from msgspec.structs import replace

from cloudburst_runtime.anna.records import Records
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import Fates, FatesReply, KeysReply


@dataclass
class _Known:
    """What several stores say of a key."""

    lattice: str = ""
    size: int = 0
    readers: dict[PeerName, None] = field(default_factory=dict)
    versions: int = 0
    replicas: int = 0


def merged_keys(req: int, replies: list[KeysReply], limit: int = 0) -> KeysReply:
    """One list of the keys of several stores; ``limit`` as of `Keys`.

    Examples
    --------
    >>> here = KeysReply(1, ["a"], ["lww"], [3], [["e1"]], [2], [1])
    >>> there = KeysReply(2, ["a"], ["lww"], [3], [["e2"]], [1], [1])
    >>> merged_keys(7, [here, there])
    KeysReply(req=7, keys=['a'], lattices=['lww'], sizes=[3], readers=[['e1', 'e2']], versions=[2], ...)
    """
    keys = _in_order(replies, limit)
    found = {key: _Known() for key in keys}
    for reply in replies:
        for index, key in enumerate(reply.keys):
            known = found.get(key)
            if known is None:  # beyond the limit, as all that follow
                break
            known.lattice, known.size = reply.lattices[index], reply.sizes[index]
            known.readers.update(dict.fromkeys(reply.readers[index]))
            known.versions = max(known.versions, reply.versions[index])
            known.replicas += reply.replicas[index]
    each = found.values()
    return KeysReply(
        req,
        keys,
        [known.lattice for known in each],
        [known.size for known in each],
        [list(known.readers) for known in each],
        [known.versions for known in each],
        [known.replicas for known in each],
    )


def merged_names(req: int, replies: list[KeysReply], limit: int = 0) -> KeysReply:
    """The keys of several stores and nothing else of them; in order only if there is a ``limit``.

    Examples
    --------
    >>> here, there = (KeysReply(1, keys, [], [], [], [], []) for keys in (["a", "c"], ["b", "c"]))
    >>> merged_names(7, [here, there]).keys
    ['a', 'c', 'b']
    """
    together = itertools.chain.from_iterable(reply.keys for reply in replies)
    keys = _in_order(replies, limit) if limit else list(dict.fromkeys(together))
    return KeysReply(req, keys, [], [], [], [], [])


def _in_order(replies: list[KeysReply], limit: int) -> list[str]:
    together = sorted(itertools.chain.from_iterable(reply.keys for reply in replies))
    return list(dict.fromkeys(together))[: limit or None]


def fates(records: Records, asked: Fates) -> FatesReply:
    """What one store knows of deletions of some keys."""
    deleted, live = records.deleted, records.live
    return FatesReply(
        asked.req,
        {key: deleted[key].generation for key in filter(deleted.__contains__, asked.keys)},
        {key: each.generation for key in asked.keys if (each := live.get(key)) and each.generation},
    )


def deleted_keys(replies: list[FatesReply]) -> set[str]:
    """The keys that no store has put again since the last deletion that any knows of.

    Examples
    --------
    >>> here, there = FatesReply(1, {"a": 5, "b": 5, "c": 9}, {}), FatesReply(2, {}, {"b": 5, "c": 5})
    >>> sorted(deleted_keys([here, there]))
    ['a', 'c']
    """
    return {
        key
        for reply in replies
        for key, generation in reply.deleted.items()
        if all(each.revived.get(key, 0) < generation for each in replies)
    }


def without(listed: KeysReply, keys: Container[str]) -> KeysReply:
    """A list with all that it says of other keys than these.

    Examples
    --------
    >>> without(KeysReply(1, ["a", "b"], ["lww", "set"], [], [], [], []), {"a"})
    KeysReply(req=1, keys=['b'], lattices=['set'], ...)
    """
    stays = [key not in keys for key in listed.keys]
    columns = ("keys", "lattices", "sizes", "readers", "versions", "replicas")
    return replace(listed, **{name: [*itertools.compress(getattr(listed, name), stays)] for name in columns})
