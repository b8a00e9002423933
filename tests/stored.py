"""A replica behind its journal, on a disk in memory."""

from __future__ import annotations

from typing import Any

from cloudburst_runtime.anna.journal import Journal
from cloudburst_runtime.anna.logs import Leeway
from cloudburst_runtime.anna.recovery import recover
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.errors import StorageFull
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import (
    Get,
    GetReply,
    History,
    HistoryReply,
    Message,
    Put,
)
from cloudburst_runtime.values import decode, encode

KEPT = Config(state_dir="somewhere", history_max=3, history_bytes_max=2_000, tombstones_max=2)


class Disk:
    """A disk in memory, which may be full from some size on, and counts how often it is written."""

    def __init__(self) -> None:
        self.data: dict[bytes, bytes] = {}
        self.bytes_max = 10**9
        self.writes = 0
        self.is_overdrawn = False

    @property
    def nbytes(self) -> int:
        return sum(map(len, self.data.values()))

    def write(self, changes: dict[bytes, bytes | None], leeway: Leeway = Leeway.NONE) -> None:
        new = {**self.data, **{place: data for place, data in changes.items() if data is not None}}
        new = {place: data for place, data in new.items() if changes.get(place, b"") is not None}
        if leeway is Leeway.NONE and sum(map(len, new.values())) > self.bytes_max:
            raise StorageFull("there is no room")
        self.data = new
        self.is_overdrawn = self.nbytes > self.bytes_max
        self.writes += 1

    def read(self, place: bytes) -> bytes | None:
        return self.data.get(place)

    def close(self) -> None:
        self.data = {}


class Store:
    """A replica behind its journal."""

    def __init__(self, disk: Disk, config: Config = KEPT, name: str = "node") -> None:
        self.disk = disk
        self.found = recover(disk.data.items(), 100)
        self.replica = ReplicaCore(config, name, self.found)
        self.journal = Journal(self.replica, disk, logs=self.replica.keeper.logs)
        self.req = 0
        self.journal.start(0.0)

    def ask(self, make: Any, *arguments: Any, **more: Any) -> Any:
        """What one request is answered."""
        self.req += 1
        effects = self.journal.handle(Received("c1", make(self.req, *arguments, **more)), 0.0)
        [sent] = [effect.message for effect in effects if type(effect) is Send]
        return sent

    def get(self, key: str) -> Any:
        reply = self.ask(Get, [key])
        return reply.entries[0].lattice if isinstance(reply, GetReply) and reply.entries[0] else reply

    def put(self, key: str, stamp: int, text: str, **more: Any) -> Message:
        sent: Message = self.ask(Put, key, LWW(stamp, "c1", encode(text)), **more)
        return sent

    def text(self, key: str) -> Any:
        return decode(self.get(key).value)

    def numbers(self, key: str) -> list[int]:
        reply: HistoryReply = self.ask(History, key)
        return [version.number for version in reply.versions]
