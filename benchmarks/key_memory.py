"""What the memory of a small key is made of, in the store and in an executor that holds it.

Law: the cores of a store and a cache are given, as bytes, the messages that they get in a runtime. Then each
object that they have counts once, with the size that Python says, for the first of the `PARTS` that has it.
"""

from __future__ import annotations

import itertools
import sys
from collections.abc import Iterable
from typing import Any

import msgspec

from cloudburst_runtime.anna.cache import CacheCore
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.ids import NODE, HybridClock
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import Put
from cloudburst_runtime.values import encode
from cloudburst_runtime.wire import pack, unpack

PARTS = {
    "value": "store: its pickle, with the stamp of its write",
    "version": "store: the record of the change that made it",
    "key": "store: its text, and its place in the table",
    "past": "store: the earlier versions",
    "watch": "store: who is to be told of a change, by key and by peer",
    "copy": "executor: the value once more",
    "entry": "executor: which changes that includes",
    "places": "executor: the key, its size, and its place among those that were used last",
}

WRITER, READER = "c1-000000", "e1"
STAMP = 1_800_000_000_000_000
"""As long as one of today."""


def parts_of(keys: int, writes: int, is_read: bool) -> dict[str, float]:
    """Bytes for each of so many keys, that were written so often and perhaps read by a function.

    Examples
    --------
    >>> found = parts_of(100, writes=1, is_read=False)
    >>> found["value"] > 8, found["past"] < 8
    (True, True)
    """
    config, names = Config(), [f"filled{index}" for index in range(keys)]
    store, cache = (
        ReplicaCore(config),
        CacheCore(config, READER, HybridClock(0), True, itertools.count(1).__next__),
    )
    for number, (turn, name) in enumerate(itertools.product(range(writes), names), 1):
        put = Put(number, name, LWW(STAMP + number, WRITER, encode(b"%8d" % turn)))
        store.handle(Received(WRITER, unpack(pack(put))), 0.0)
    for name in names if is_read else ():
        for request in _sent(cache.read(0, [name], {}, 0.0)):
            for answer in _sent(store.handle(Received(READER, request), 0.0)):
                cache.handle(Received(NODE, answer), 0.0)
    records = store.records
    entries = [entry for name in names if (entry := cache.peek(name, {})) is not None]
    roots: list[Iterable[Any]] = [
        [record.lattice for record in records.live.values()],
        records.live.values(),
        [records.live],
        [records.past],
        [store.watches],
        [entry.lattice for entry in entries],
        entries,
        [cache] if is_read else [],
    ]
    seen: set[int] = set()
    return {part: _size(each, seen) // keys for part, each in zip(PARTS, roots, strict=True)}


def _sent(effects: Iterable[Any]) -> list[Any]:
    return [unpack(pack(effect.message)) for effect in effects if type(effect) is Send]


def _size(roots: Iterable[Any], seen: set[int]) -> int:
    """Of these and all that they have, but what was seen before."""
    size, todo = 0, list(roots)
    while todo:
        each = todo.pop()
        if id(each) not in seen and not callable(each):
            seen.add(id(each))
            size += sys.getsizeof(each)
            todo += _inside(each)
    return size


def _inside(each: Any) -> Iterable[Any]:
    """The garbage collector would not say: it does not know of most of these."""
    if isinstance(each, dict):
        return [*each, *each.values()]
    if isinstance(each, list | tuple):
        return each
    if isinstance(each, msgspec.Struct):
        return msgspec.structs.astuple(each)
    slots = [getattr(each, name) for name in getattr(each, "__slots__", ())]
    return [*slots, *getattr(each, "__dict__", {}).values()]
