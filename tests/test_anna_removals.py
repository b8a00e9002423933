"""What is to leave a disk that is quite full, and so cannot even remove: it goes later, and fails nothing."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from cloudburst_runtime.anna import journal
from cloudburst_runtime.anna.durable import is_version, key_of
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Timer
from cloudburst_runtime.ids import NODE
from cloudburst_runtime.messages import Delete, Failed, Put, PutReply
from tests.owners_world import KEY, FillingDisk, Net
from tests.stored import Store
from tests.test_logs import element

SPILLING = Config(memory_bytes_max=3_000, history_max=1)


def keys_on(disk: FillingDisk) -> list[str]:
    return sorted(key_of(place) for place in disk.data if is_version(place))


def with_one_spilled(disk: FillingDisk, config: Config = SPILLING) -> Store:
    store = Store(disk, config)
    for stamp, key in enumerate("ab", 1):
        store.put(key, stamp, key * 2_000)
    assert keys_on(disk) == ["a"]
    return store


@pytest.mark.parametrize("deletes", [False, True])
def test_a_write_is_acknowledged_though_the_value_that_it_ends_cannot_be_removed_yet(deletes):
    store = with_one_spilled(disk := FillingDisk())
    disk.is_full = True
    assert type(store.ask(Delete, "a", 9) if deletes else store.put("a", 9, "small")) is PutReply
    disk.is_full = False
    store.journal.handle(Timer(journal.TIMER), 1.0)
    assert keys_on(disk) == []


def test_the_value_that_a_refused_put_goes_back_to_stays_on_disk_until_it_is_deleted():
    store = with_one_spilled(disk := FillingDisk())
    disk.is_full = True
    assert type(store.put("a", 8, "c" * 2_000)) is Failed
    disk.is_full = False
    store.journal.handle(Timer(journal.TIMER), 1.0)
    assert keys_on(disk) == ["a"]
    store.ask(Delete, "a", 9)
    assert keys_on(disk) == []


def test_a_read_without_room_takes_back_no_put_for_which_an_old_result_had_made_way():
    config = Config(memory_bytes_max=3_000, history_max=1, results_max=1)
    store = Store(disk := FillingDisk(), config)
    for stamp, key in enumerate(["a", "result/c1/1", "result/c1/2"], 1):
        assert type(store.ask(Put, key, element(key[-1] * 2_000, "lww", stamp))) is PutReply
    disk.is_full = True
    assert store.text("a") == "a" * 2_000
    assert store.text("result/c1/2") == "2" * 2_000


def test_a_key_that_others_keep_now_leaves_the_disk_when_that_has_room():
    net = Net(1, others=1)
    disk = net.disk(NODE)
    net.put(net.client(NODE), 7)
    net.move(["s2"])
    disk.is_full = True
    net.ring = replace(net.ring, epoch=3, former=[])
    net.tell_ring()
    assert (net.get("s2"), keys_on(disk)) == (7, [KEY])
    disk.is_full = False
    net.cores[NODE].handle(Timer(journal.TIMER), net.now)
    assert keys_on(disk) == []
