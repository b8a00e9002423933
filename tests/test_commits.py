"""What atomic calls had committed when a runtime ended."""

from __future__ import annotations

from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from cloudburst_runtime.anna.durable import pack, unpack, version_place
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.stored import Cold, Stored
from cloudburst_runtime.anna.transactions import from_record, record_of
from cloudburst_runtime.canonical import canonical
from cloudburst_runtime.config import Config
from cloudburst_runtime.errors import StorageFull
from cloudburst_runtime.ids import NODE
from cloudburst_runtime.lattices import LWW, Atomic, MapLattice, Max
from cloudburst_runtime.lattices.atomic import RECORDS_PREFIX
from cloudburst_runtime.messages import Entry
from cloudburst_runtime.shell.disks import Disk, open_node, open_state, publish_rest
from cloudburst_runtime.shell.names import DATA_NAME
from cloudburst_runtime.shell.storage import LmdbStorage
from cloudburst_runtime.values import decode, encode
from tests.full_disks import no_room_for_bytes

KEYS = ("a", "b", "large")
RECORD = RECORDS_PREFIX + "c1.7"


def atomic(key: str, stamp: int = 50) -> Atomic:
    size = 200_000 if key == "large" else 0
    return Atomic(stamp, "e1", encode((key, bytes(size))), "c1.7", KEYS)


def plain(text: str, stamp: int) -> LWW:
    return LWW(stamp, "c9", encode((text, b"")))


@pytest.fixture
def config(tmp_path: Path) -> Config:
    return Config(state_dir=str(tmp_path))


def leave(config: Config, **records: Stored) -> None:
    """A runtime has ended when it had committed, and published what is given."""
    parts: dict[bytes, Any] = {canonical(key): atomic(key) for key in KEYS}
    parts[canonical(("result",))] = LWW(0, "e1", encode(None))
    record = MapLattice(dict(sorted(parts.items())))
    left = {RECORD: Stored(record, 0, 99, nbytes=record.nbytes), **records}
    disk = open_state(config, NODE)
    assert disk is not None
    places = {version_place(key, stored.seq): stored for key, stored in left.items()}
    disk.storage.write({place: pack(place, stored) for place, stored in places.items()})
    disk.storage.close()


def begin(config: Config) -> tuple[Disk, ReplicaCore]:
    disk = open_state(config, NODE)
    assert disk is not None
    return disk, ReplicaCore(config, NODE, disk.found)


def found(replica: ReplicaCore, disk: Disk, key: str) -> Any:
    stored = replica.records.find(key)
    if stored is not None and isinstance(stored.lattice, Cold):
        place = version_place(key, stored.seq)
        data = disk.storage.read(place)
        assert data is not None
        stored = unpack(place, data)
    if stored is None or stored.lattice is None:
        return None
    return decode(stored.lattice.value)[0] if isinstance(stored.lattice, LWW | Atomic) else stored.lattice


def after(config: Config) -> dict[str, Any]:
    """What is there after two starts, of which the second finds nothing more to do."""
    seen = []
    for _ in range(2):
        disk, replica = begin(config)
        publish_rest(disk, replica)
        assert not [key for key in replica.records.live if key.startswith(RECORDS_PREFIX)]
        seen.append({key: found(replica, disk, key) for key in KEYS})
        disk.storage.close()
    assert seen[0] == seen[1]
    return seen[0]


def test_what_was_not_published_yet_is(config: Config) -> None:
    leave(config, a=Stored(atomic("a"), 0, 1), b=Stored(plain("old", 40), 0, 2))
    assert after(config) == {"a": "a", "b": "b", "large": "large"}


def test_what_came_later_stays(config: Config) -> None:
    gone, other = Stored(None, 60, 2), Stored(Max(3), 0, 3)
    leave(config, a=Stored(plain("new", 60), 0, 1), b=gone, large=other)
    assert after(config) == {"a": "new", "b": None, "large": Max(3)}


def test_what_may_have_been_published_and_deleted_since_does_not_come_back(config: Config) -> None:
    """A record stays for half a minute after its writes, and the oldest deletions are forgotten."""
    leave(config)
    disk, replica = begin(config)
    replica.records.deletions.forgotten = 60
    publish_rest(disk, replica)
    assert [found(replica, disk, key) for key in KEYS] == [None] * 3
    disk.storage.close()


def test_of_two_attempts_whose_records_have_met_the_later_alone_is_published(config: Config) -> None:
    """The first had come to the disk of one store only, which died."""
    first = record_of({key: atomic(key, 70) for key in ("a", "b")}, LWW(0, "e1", encode(None)))
    second = record_of({"a": Atomic(60, "e2", encode(("again", b"")))}, LWW(1, "e2", encode(None)))
    both = first.merge(second)
    leave(config, **{RECORD: Stored(both, 0, 99, nbytes=both.nbytes)})
    assert after(config) == {"a": "again", "b": None, "large": None}
    assert [from_record(key, Entry(0, both)) is not None for key in "ab"] == [True, False]


def test_what_was_deleted_before_is_written_anew(config: Config) -> None:
    leave(config, a=Stored(None, 30, 1))
    assert after(config)["a"] == "a"


def test_without_room_it_is_left_to_the_next_start(config: Config) -> None:
    leave(config)
    with patch.object(LmdbStorage, "write", side_effect=StorageFull("there is no room")):
        disk, replica = open_node(config)
    assert disk is not None
    assert list(replica.records.live) == [RECORD], "nothing is in memory that the disk lacks"
    disk.storage.close()
    assert after(config) == {"a": "a", "b": "b", "large": "large"}


def test_so_it_is_where_the_file_may_not_become_longer(config: Config, tmp_path: Path) -> None:
    leave(config)
    with no_room_for_bytes(beyond=(tmp_path / NODE / DATA_NAME).stat().st_size + 50_001):
        disk, replica = open_node(config)
    assert disk is not None
    assert list(replica.records.live) == [RECORD]
    disk.storage.close()
    assert after(config) == {"a": "a", "b": "b", "large": "large"}


def test_a_runtime_stays_who_it_is_though_it_ends_as_soon_as_it_has_taken_over(tmp_path: Path) -> None:
    """To forget deletions is to write the record that says so."""
    config = Config(state_dir=str(tmp_path), tombstones_max=1)
    leave(config, a=Stored(None, 30, 1), b=Stored(None, 31, 2))
    identities = set()
    for _ in range(2):
        (tmp_path / "s2").mkdir()
        (tmp_path / "s2" / "data.mdb").touch()
        disk, replica = open_node(config)
        assert disk is not None
        assert replica.keeper.papers is not None
        identities.add(replica.keeper.papers.identity)
        disk.storage.close()
    assert len(identities) == 1


def test_no_limit_refuses_what_was_committed(config: Config, tmp_path: Path) -> None:
    leave(config)
    tight = Config(state_dir=str(tmp_path), disk_bytes_max=4096)
    assert after(tight) == after(config) == {"a": "a", "b": "b", "large": "large"}


def test_what_a_user_has_named_like_a_record_stays(config: Config) -> None:
    leave(config, **{RECORDS_PREFIX + "mass": Stored(plain("1.008", 9), 0, 100)})
    for _ in range(2):
        disk, replica = begin(config)
        publish_rest(disk, replica)
        assert found(replica, disk, RECORDS_PREFIX + "mass") == "1.008"
        assert found(replica, disk, "a") == "a"
        disk.storage.close()
