"""What a store finds on its disk when it begins.

Law: sorts the records that it is given, and says which are damaged; their places and bytes are `durable`'s.
A node without a ``state_dir`` does not import this.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, MutableMapping
from operator import is_

from cloudburst_runtime.anna.durable import (
    HERE,
    Damaged,
    Factor,
    Here,
    Kept,
    Known,
    change_of,
    check_head,
    is_piece,
    is_version,
    key_of,
    piece_of,
    unpack,
)
from cloudburst_runtime.anna.packed import Packed
from cloudburst_runtime.anna.stored import Cold, Stored, type_of
from cloudburst_runtime.config import Config
from cloudburst_runtime.messages import DagSpec, Estate, FunctionSpec

WARM_BYTES_MAX = 65_536
"""A value larger than this stays on disk until it is asked for."""


class Versions(MutableMapping[str, dict[int, Stored]]):
    """By key, the versions by their numbers: a new dict each time, which has to be put back if it is changed.

    Small earlier ones are `packed` as they come, as in the store: else it would need twice as much memory
    to begin as to run, and never give it back.

    Attributes
    ----------
    mentions_others
        Whether any has had numbers of other stores.
    """

    def __init__(self, config: Config) -> None:
        self.mentions_others = False
        self._config = config
        self.clear()

    def clear(self) -> None:
        """Drop the tables, too: ``pop`` leaves a dict at its size."""
        self._last: dict[str, Stored] = {}
        self._before = Packed(self._config.pasts_unpacked_max, self._config.cold_bytes_min)
        self._open = ""

    def add(self, key: str, version: Stored) -> None:
        """One more of a key; those of one key come together, as a rule."""
        if key in self._last:
            if key != self._open:
                self._before.pack(self._open)
                self._open = key
            self._before.unpacked(key).append(self._last[key])
        self._last[key] = version
        if version.others or version.deps:
            self.mentions_others = True

    def change(self, changed: Callable[[Stored], Stored]) -> None:
        """Replace each version by what this makes of it."""
        for key in list(self):
            versions = self[key]
            after = {seq: changed(version) for seq, version in versions.items()}
            if not all(map(is_, versions.values(), after.values())):
                self[key] = after

    def __getitem__(self, key: str) -> dict[int, Stored]:
        return {version.seq: version for version in (*self._before.get(key, ()), self._last[key])}

    def __setitem__(self, key: str, versions: dict[int, Stored]) -> None:
        self.mentions_others |= any(version.others or version.deps for version in versions.values())
        *before, self._last[key] = versions.values()
        if before:
            self._before[key] = before
            self._before.pack(key)
        elif key in self._before:
            del self._before[key]

    def __delitem__(self, key: str) -> None:
        del self._last[key]
        if key in self._before:
            del self._before[key]

    def __iter__(self) -> Iterator[str]:
        return iter(self._last)

    def __len__(self) -> int:
        return len(self._last)


class Recovered:
    """What was found on disk.

    Attributes
    ----------
    here
        Which store it is; None: a new one.
    life
        Which time this is that a runtime begins with it.
    versions
        Of each key, by the number of the change.
    pieces
        Of each key, by log and index, how many bytes they have.
    functions, dags
        By name.
    factors
        The replication factors of the keys that have their own.
    known
        By identity, what the stores on other hosts may have alone.
    damaged
        By key, the places whose records are damaged; keys are those of versions only.
    said
        A line for people on each record that is damaged.
    """

    def __init__(self, config: Config | None = None) -> None:
        self.here: Here | None = None
        self.life = 1
        self.versions = Versions(config or Config())
        self.pieces: dict[str, dict[tuple[int, int], int]] = {}
        self.functions: dict[str, FunctionSpec] = {}
        self.dags: dict[str, DagSpec] = {}
        self.factors: dict[str, int] = {}
        self.known: dict[str, Estate] = {}
        self.damaged: dict[str, list[bytes]] = {}
        self.said: list[str] = []

    @property
    def is_strange(self) -> bool:
        """Whether there was something, and none of it is a store's."""
        known = (self.here, self.versions, self.functions, self.dags, self.factors, self.known)
        return bool(self.said) and not any(known)


KINDS = {
    b"k": "key",
    b"p": "a piece of key",
    b"f": "function",
    b"d": "DAG",
    b"r": "replication of",
    b"s": "what is known of store",
    HERE: "the store's own",
}


class _Room:
    """The memory that is left for values."""

    def __init__(self, config: Config | None) -> None:
        self._left_bytes, self._cold_bytes_min = math.inf, 0
        if config is not None and config.memory_bytes_max is not None:
            self._left_bytes, self._cold_bytes_min = config.memory_bytes_max, config.cold_bytes_min

    def admit(self, version: Stored) -> None:
        """Count a value that was read and checked, or leave it on disk after all."""
        if version.lattice is None or type(version.lattice) is Cold:
            return
        if self._left_bytes < 0 and version.nbytes >= self._cold_bytes_min:
            version.lattice = Cold(type_of(version.lattice))
        else:
            self._left_bytes -= version.nbytes


def recover(
    found: Iterable[tuple[bytes, memoryview | bytes]],
    warm_bytes_max: int = WARM_BYTES_MAX,
    config: Config | None = None,
) -> Recovered:
    """Read everything that lies on disk; what is damaged is left out, and said.

    Once the values read fill the memory that ``config`` allows, all that may leave it stay on disk.

    Examples
    --------
    >>> from cloudburst_runtime.anna.durable import pack, version_place
    >>> from cloudburst_runtime.lattices import Max
    >>> place = version_place("k", 7)
    >>> recover([(place, pack(place, Stored(Max(3), 0, 7)))]).versions["k"][7].lattice
    Max(value=3)
    >>> recover([(place, b"something else")]).said
    ["key 'k', change 7: it is cut off"]
    """
    recovered = Recovered(config)
    room = _Room(config)
    for place, data in found:
        try:
            if is_piece(place):
                _note_piece(recovered, place, data)
            elif isinstance(record := unpack(place, data, warm_bytes_max), Stored):
                room.admit(record)
                recovered.versions.add(key_of(place), record)
            else:
                _take(recovered, record)
        except Damaged as damage:
            _say(recovered, place, str(damage))
    return recovered


def _note_piece(recovered: Recovered, place: bytes, data: memoryview | bytes) -> None:
    """As of a large version, its value is checked when it is asked for."""
    piece = piece_of(place)
    recovered.pieces.setdefault(key_of(place), {})[piece] = len(data)
    check_head(place, data)


def _take(recovered: Recovered, record: Kept) -> None:
    if isinstance(record, FunctionSpec):
        recovered.functions[record.name] = record
    elif isinstance(record, DagSpec):
        recovered.dags[record.name] = record
    elif isinstance(record, Factor):
        recovered.factors[record.key] = record.copies
    elif isinstance(record, Known):
        recovered.known[record.identity] = record.estate
    elif isinstance(record, Here):
        recovered.here = record
        recovered.life = record.life + 1


def _say(recovered: Recovered, place: bytes, why: str) -> None:
    key = key_of(place)
    what = f"{KINDS.get(place[:1], 'something')} {key!r}"
    if is_version(place):
        what += f", change {change_of(place)}"
        recovered.damaged.setdefault(key, []).append(place)
    recovered.said.append(f"{what}: {why}")
