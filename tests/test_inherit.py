"""What several stores have left on disk becomes one store's."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import lmdb
import pytest

from cloudburst_runtime.anna.durable import pack, version_place
from cloudburst_runtime.anna.logs import Leeway
from cloudburst_runtime.anna.past import BESIDE
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.stored import Stored
from cloudburst_runtime.config import Config
from cloudburst_runtime.errors import StorageError, StorageFull
from cloudburst_runtime.ids import NODE
from cloudburst_runtime.lattices import LWW, Max, SetLattice
from cloudburst_runtime.messages import Entry, Met
from cloudburst_runtime.shell import disks
from cloudburst_runtime.shell.disks import open_adopted, open_state, take_over
from cloudburst_runtime.shell.names import DATA_NAME, NO_ROOM_STATUS
from cloudburst_runtime.shell.storage import LmdbStorage
from cloudburst_runtime.values import encode
from tests.full_disks import no_room_for_bytes


def leave(config: Config, name: str, records: dict[str, Stored]) -> None:
    """Write what a store has, as if it had ended."""
    disk = open_state(config, name)
    assert disk is not None
    places = {version_place(key, record.seq): record for key, record in records.items()}
    disk.storage.write({place: pack(place, record) for place, record in places.items()})
    disk.storage.close()


def begin(config: Config) -> ReplicaCore:
    disk = open_state(config, NODE)
    assert disk is not None
    replica = ReplicaCore(config, NODE, disk.found)
    take_over(config, disk, replica)
    disk.storage.close()
    return replica


@pytest.mark.parametrize("name", [NODE, "s2"])
def test_a_database_of_something_else_is_refused_and_stays_as_it_is(tmp_path: Path, name: str) -> None:
    (tmp_path / name).mkdir()
    path = tmp_path / name / DATA_NAME
    with lmdb.open(str(path), subdir=False, lock=False) as theirs, theirs.begin(write=True) as transaction:
        transaction.put(b"k", b"not to be touched")
    before = path.read_bytes()
    with pytest.raises(StorageError, match=rf"{name}/data.mdb is a database of something else"):
        begin(Config(state_dir=str(tmp_path)))
    assert path.read_bytes() == before


def test_the_node_takes_over_what_other_stores_have_left(tmp_path: Path) -> None:
    config = Config(state_dir=str(tmp_path))
    large = LWW(9, "c1", encode(bytes(100_000)))
    leave(
        config, NODE, {"max": Stored(Max(3), 0, 1), "gone": Stored(None, 70, 2), "both": Stored(Max(8), 0, 3)}
    )
    theirs = {
        "max": Stored(Max(5), 0, 40, {"node": 1}),
        "gone": Stored(Max(1), 0, 41),
        "both": Stored(Max(7), 0, 42),
        "large": Stored(large, 0, 43, {"s3": 2}, nbytes=large.nbytes, deps={"s4": 84}),
        "type": Stored(SetLattice({b"a": None}), 5, 44, nbytes=1),
    }
    leave(config, "s2", theirs)
    damaged = tmp_path / "s2" / "damaged-1.mdb"
    strangers = [
        damaged,
        tmp_path / "src" / "s1.py",
        tmp_path / "s4" / "notes.txt",
        tmp_path / "s2" / "notes.txt",
    ]
    for stranger in strangers:
        stranger.parent.mkdir(exist_ok=True)
        stranger.write_text("not to be touched")
    for _ in range(2):  # and it stays so
        replica = begin(config)
        assert sorted(tmp_path.rglob("*.*")) == sorted([*strangers, tmp_path / NODE / DATA_NAME])
        entries = {key: replica.records.find(key) for key in (*theirs, "none")}
        assert entries["max"] is not None
        assert (entries["max"].lattice, entries["max"].others) == (Max(5), None)
        assert entries["gone"] is not None
        assert entries["gone"].lattice is None
        assert entries["both"] is not None
        assert entries["both"].lattice == Max(8)
        assert entries["large"] is not None
        assert entries["large"].nbytes == large.nbytes
        assert (entries["large"].others, entries["large"].deps) == (None, None), "no store counts so any more"
        assert entries["type"] is not None
        assert entries["type"].generation == 5


def test_a_key_comes_with_its_history(tmp_path: Path) -> None:
    config = Config(state_dir=str(tmp_path))
    large = LWW(2, "c2", encode(bytes(100_000)))
    met = (Met("over", 2, "c9", 3),)
    versions = {
        41: Stored(LWW(1, "c1", encode("first")), 5, 41, stamp=1, writer="c1", nbytes=5),
        42: Stored(large, 5, 42, {"node": 3}, 2, "c2", large.nbytes, met=met),
        43: Stored(LWW(3, "c3", encode("last")), 5, 43, stamp=3, writer="c3", nbytes=4),
    }
    disk = open_state(config, "s2")
    assert disk is not None
    places = {version_place("k", seq): version for seq, version in versions.items()}
    disk.storage.write({place: pack(place, version) for place, version in places.items()})
    disk.storage.close()
    for _ in range(2):
        replica = begin(config)
        told = [replica.records.describe(each) for each in replica.records.versions("k")]
        assert [(each.writer, each.stamp) for each in told] == [("c3", 3), ("c2", 2), ("c1", 1)]
        assert told[1].met == [*met]
        assert told[1].nbytes == large.nbytes


@pytest.mark.parametrize("largest", [3, 9])
def test_of_a_key_that_both_have_what_is_current_is_merged_and_so_is_the_past(
    tmp_path: Path, largest: int
) -> None:
    config = Config(state_dir=str(tmp_path))
    leave(config, NODE, {"k": Stored(Max(largest), 0, 1, stamp=20, writer="c1", nbytes=8)})
    disk = open_state(config, "s2")
    assert disk is not None
    theirs = {
        7: Stored(Max(2), 0, 7, None, 10, "c2", 8),
        8: Stored(Max(5), 0, 8, {"node": 1}, 30, "c2", 8),
        BESIDE + 9: Stored(Max(1), 0, BESIDE + 9, {"s2": 0, "s3": 4}, 5, "c3", 8),
    }
    for seq, version in theirs.items():
        disk.storage.write({version_place("k", seq): pack(version_place("k", seq), version)})
    disk.storage.close()
    expected = {3: [(5, 30), (3, 20), (2, 10), (1, 5)], 9: [(9, 20), (5, 30), (2, 10), (1, 5)]}
    for _ in range(2):
        records = begin(config).records
        versions = records.versions("k")
        shown = [(each.lattice.value, each.stamp) for each in versions if isinstance(each.lattice, Max)]
        assert shown == expected[largest]
        assert [records.version(each) for each in versions[2:]] == [{}, {}], "no store counts so any more"
        assert all(seq < BESIDE for vector in map(records.version, versions) for seq in vector.values())


def test_of_a_deleted_key_nothing_is_left(tmp_path: Path) -> None:
    config = Config(state_dir=str(tmp_path))
    disk = open_state(config, "s2")
    assert disk is not None
    for seq, version in {7: Stored(Max(2), 0, 7), 8: Stored(None, 9, 8)}.items():
        disk.storage.write({version_place("k", seq): pack(version_place("k", seq), version)})
    disk.storage.close()
    replica = begin(config)
    assert replica.records.versions("k") == []
    assert replica.records.generation("k") == 9


def fill(config: Config, name: str) -> dict[str, Stored]:
    """A store's file that is nearly full: its keys have that name, too."""
    records = {
        f"{name}/{number}": Stored(LWW(number, "c1", encode(bytes(50_000))), 0, number, nbytes=50_000)
        for number in range(1, 16)
    }
    leave(config, name, records)
    return records


def test_what_others_have_left_is_taken_over_though_it_is_more_than_one_file_may_have(tmp_path: Path) -> None:
    config = Config(state_dir=str(tmp_path), disk_bytes_max=1_000_000)
    there = [key for name in (NODE, "s2", "s3") for key in fill(config, name)]
    for _ in range(2):
        disk = open_state(config, NODE)
        assert disk is not None
        replica = ReplicaCore(config, NODE, disk.found)
        take_over(config, disk, replica)
        assert sorted(replica.records.live) == sorted(there)
        with pytest.raises(StorageFull, match="it may have 1000000 bytes"):
            disk.storage.write({b"more": bytes(50_000)})
        disk.storage.write({version_place("s2/1", replica.records.live["s2/1"].seq): None})
        there.remove("s2/1")
        disk.storage.close()
        leave(config, "s2", {"s2/1": Stored(Max(1), 0, 1)})
        there.append("s2/1")


def test_without_room_on_the_disk_all_stays_where_it_is(tmp_path: Path) -> None:
    config = Config(state_dir=str(tmp_path))
    fill(config, NODE)
    fill(config, "s2")
    with no_room_for_bytes(), pytest.raises(StorageFull, match="what the store s2 has left cannot be taken"):
        begin(config)
    assert len(begin(config).records.live) == 30


def test_so_it_does_where_a_write_is_cut_short_though_the_disk_has_room(tmp_path: Path) -> None:
    """As at a quota; LMDB calls that an input/output error."""
    config = Config(state_dir=str(tmp_path))
    fill(config, "s2")
    with no_room_for_bytes(beyond=300_001), pytest.raises(StorageFull, match="needs room for a copy"):
        begin(config)
    assert len(begin(config).records.live) == 15


HEIR = """
import resource, sys
from cloudburst_runtime.config import Config
from cloudburst_runtime.shell.store import run_store
resource.setrlimit(resource.RLIMIT_FSIZE, (300_001, 300_001))
run_store(sys.argv[1], "s4", Config(state_dir=sys.argv[1]), sys.argv[2:])
"""


@pytest.mark.parametrize(
    ("estates", "status", "left"),
    [(["s3", "s2"], NO_ROOM_STATUS, ["s2", "s3"]), (["s2", "s3"], 1, ["s3", "s4"])],
)
def test_an_heir_without_room_removes_its_file_unless_that_has_taken_the_place_of_another(
    tmp_path: Path, estates: list[str], status: int, left: list[str]
) -> None:
    config = Config(state_dir=str(tmp_path))
    leave(config, "s2", {"small": Stored(Max(1), 0, 1)})
    fill(config, "s3")
    ended = subprocess.run([sys.executable, "-c", HEIR, tmp_path, *estates], capture_output=True, timeout=60)
    assert (ended.returncode, ended.stderr) == (status, b"")
    assert sorted(path.parent.name for path in tmp_path.glob(f"*/{DATA_NAME}")) == left
    assert len(begin(config).records.live) == 16


def test_an_heir_adopts_a_file_without_room_and_counts_its_changes_as_its_own(tmp_path: Path) -> None:
    config = Config(state_dir=str(tmp_path))
    large = fill(config, "s2")
    told = Stored(Max(2), 0, 20, {"s2": 0, "s3": 7}, stamp=9, deps={"node": 3})
    leave(config, "s2", {"k": Stored(Max(1), 0, BESIDE + 19, {"s2": 0, "s3": 6}, stamp=8)})
    leave(config, "s2", {"k": told})
    for dead, heir in [("s2", "s4"), ("s4", "s5")]:
        with no_room_for_bytes():
            disk = open_adopted(config, heir, dead)
        assert disk is not None
        replica = ReplicaCore(config, heir, disk.found)
        records = replica.records
        assert [path.name for path in tmp_path.iterdir()] == [heir]
        assert sorted(records.live) == sorted([*large, "k"])
        assert records.entry(records.live["k"]) == Entry(0, Max(2), {heir: 20}, {"node": 3, "s3": 7})
        assert [records.version(each) for each in records.versions("k")] == [{heir: 20}, {}]
        assert records.version(records.live["s2/1"]) == {heir: 1}
        disk.storage.write({each.place: pack(each.place, each.record) for each in replica.keeper.begin()})
        disk.storage.close()


@pytest.mark.parametrize("why", ["beside", "linked", "empty", "strange", "taken"])
def test_what_an_heir_cannot_adopt_stays_where_it_is(tmp_path: Path, why: str) -> None:
    config, left = Config(state_dir=str(tmp_path)), tmp_path / "s2"
    fill(config, "s2")
    if why == "beside":
        (left / "notes").touch()
    elif why == "linked":
        left.symlink_to(left.rename(tmp_path / "elsewhere"))
    elif why == "taken":
        (tmp_path / "s4" / "notes").mkdir(parents=True)
    else:
        (left / DATA_NAME).write_bytes(b"")
    if why == "strange":
        with (
            lmdb.open(str(left / DATA_NAME), subdir=False, lock=False) as db,
            db.begin(write=True) as writing,
        ):
            writing.put(b"k", b"of something else")
    before = sorted(tmp_path.rglob("*"))
    assert open_adopted(config, "s4", "s2") is None
    assert sorted(tmp_path.rglob("*")) == before


def test_a_file_that_an_heir_has_died_of_is_copied_by_the_next(tmp_path: Path) -> None:
    """LMDB may read a damaged file well, and abort at the first write."""
    fill(Config(state_dir=str(tmp_path)), "s3")
    ended = subprocess.run(
        [sys.executable, "-c", HEIR, tmp_path, "s2", "s3"], capture_output=True, timeout=60
    )
    assert (ended.returncode, [path.name for path in tmp_path.iterdir()]) == (NO_ROOM_STATUS, ["s3"])


def test_it_is_adopted_all_the_same_if_there_is_no_room_for_that(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    config = Config(state_dir=str(tmp_path))
    fill(config, "s3")
    assert disks.to_adopt(config, ["s2", "s3"]) is None
    monkeypatch.setattr(os, "statvfs", lambda path: SimpleNamespace(f_bavail=100, f_frsize=4096))
    assert disks.to_adopt(config, ["s2", "s3"]) == "s3"
    shutil.copytree(tmp_path / "s3", tmp_path / "s2")
    assert disks.to_adopt(config, ["s2", "s3"]) is None


def test_an_heir_without_room_to_rescue_a_file_leaves_it_where_it_was(tmp_path: Path) -> None:
    fill(Config(state_dir=str(tmp_path)), "s2")
    path = tmp_path / "s2" / DATA_NAME
    path.write_bytes(damaged := bytes(8192) + path.read_bytes()[8192:])
    ended = subprocess.run([sys.executable, "-c", HEIR, tmp_path, "s2"], capture_output=True, timeout=60)
    assert (ended.returncode, ended.stderr) == (NO_ROOM_STATUS, b"")
    assert (sorted(tmp_path.rglob("*")), path.read_bytes()) == ([path.parent, path], damaged)


def test_a_rescue_without_room_says_so_and_leaves_the_damaged_file_alone(tmp_path: Path) -> None:
    config = Config(state_dir=str(tmp_path))
    fill(config, "s2")
    path = tmp_path / "s2" / DATA_NAME
    damaged = bytes(8192) + path.read_bytes()[8192:]
    path.write_bytes(damaged)
    with no_room_for_bytes(beyond=300_001), pytest.raises(StorageFull, match="is damaged"):
        begin(config)
    assert [each.read_bytes() for each in path.parent.iterdir()] == [damaged]
    assert len(begin(config).records.live) == 15


def test_of_too_many_deletions_the_oldest_are_forgotten_whichever_store_had_them(tmp_path: Path) -> None:
    config = Config(state_dir=str(tmp_path), tombstones_max=3)
    leave(config, NODE, {"old": Stored(None, 5, 1), "just now": Stored(None, 90, 2)})
    leave(config, "s2", {f"k{n}": Stored(None, 20 - n, n) for n in range(1, 9)})
    leave(config, "s3", {"just now": Stored(Max(1), 0, 1)})  # it had yet to hear of the deletion
    for _ in range(2):
        records = begin(config).records
        assert (sorted(records.deleted), records.live) == (["just now", "k1", "k2"], {})
        assert records.deletions.forgotten == 17  # a later one would keep commits from being published


def test_none_is_forgotten_before_the_last_store_is_taken_over(tmp_path: Path) -> None:
    config = Config(state_dir=str(tmp_path), tombstones_max=3)
    leave(config, "s2", {f"k{n}": Stored(None, 10 + n, n) for n in range(1, 9)})
    leave(config, "s3", {"k1": Stored(Max(1), 0, 1)})  # it died before that was deleted
    for _ in range(2):
        records = begin(config).records
        assert (sorted(records.deleted), records.live) == (["k6", "k7", "k8"], {})


def test_large_values_are_taken_over_a_few_at_a_time(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    config, large = Config(state_dir=str(tmp_path)), LWW(9, "c1", encode(bytes(100_000)))
    leave(config, "s2", {f"k{seq}": Stored(large, 0, seq, nbytes=large.nbytes) for seq in range(1, 21)})
    write, written = LmdbStorage.write, []

    def noting(self: LmdbStorage, changes: dict[bytes, bytes | None], leeway: Leeway = Leeway.NONE) -> None:
        written.append(sum(len(data or b"") for data in changes.values()))
        write(self, changes, leeway)

    monkeypatch.setattr(LmdbStorage, "write", noting)
    monkeypatch.setattr(disks, "BATCH_BYTES_MAX", 250_000)
    assert begin(config).key_count == 20
    assert max(written) < 350_000


def leave_damaged(config: Config, name: str, key: str, generation: int, seq: int) -> None:
    """Write a value that is too large to be looked at before it is wanted, and cannot be read then."""
    large, place = LWW(90, "c1", encode(bytes(100_000))), version_place(key, seq)
    data = bytes(pack(place, Stored(large, generation, seq, stamp=90, nbytes=large.nbytes)))
    disk = open_state(config, name)
    assert disk is not None
    disk.storage.write({place: data[:-3] + b"xxx"})
    disk.storage.close()


@pytest.mark.parametrize("behind", [NODE, "s3"])
def test_what_was_deleted_stays_so_though_the_value_after_it_is_damaged(tmp_path: Path, behind: str) -> None:
    config = Config(state_dir=str(tmp_path))
    leave(config, behind, {"k": Stored(Max(1), 0, 1)})
    leave_damaged(config, "s2", "k", 70, 2)
    records = begin(config).records
    assert (list(records.live), records.generation("k")) == ([], 70)


def test_the_version_before_a_damaged_one_is_taken_over(tmp_path: Path) -> None:
    config, before = Config(state_dir=str(tmp_path)), LWW(80, "c1", encode("before"))
    leave(config, "s2", {"k": Stored(before, 0, 1, stamp=80, writer="c1")})
    leave_damaged(config, "s2", "k", 0, 2)
    assert [version.lattice for version in begin(config).records.versions("k")] == [before]
