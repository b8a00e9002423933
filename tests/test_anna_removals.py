"""What is to leave a disk that is quite full, and so cannot even remove: it goes later, and fails nothing."""

from __future__ import annotations

from unittest.mock import patch

import pytest
from msgspec.structs import replace

from cloudburst_runtime.anna import journal
from cloudburst_runtime.anna.durable import is_version, key_of
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Timer
from cloudburst_runtime.ids import NODE
from cloudburst_runtime.messages import Delete, Failed, Keys, Members, Put, PutReply, Ring
from tests.owners_world import KEY, FillingDisk, Net
from tests.stored import KEPT, Store
from tests.test_logs import element

SPILLING = Config(memory_bytes_max=3_000, history_max=1)


def keys_on(disk: FillingDisk) -> list[str]:
    return sorted(key_of(place) for place in disk.data if is_version(place))


def with_one_spilled(disk: FillingDisk) -> Store:
    store = Store(disk, SPILLING)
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


def test_no_limit_refuses_to_delete_a_value_though_it_never_was_on_disk():
    store = Store(disk := FillingDisk())
    disk.bytes_max = 0
    assert type(store.put("k", 1, "too much", sync=False)) is PutReply
    assert type(store.ask(Delete, "k", 9)) is PutReply
    assert type(store.ask(Delete, "never there", 10)) is Failed


def test_a_read_is_answered_though_the_results_that_expire_with_it_cannot_be_deleted_yet():
    store = Store(disk := FillingDisk())
    for stamp, key in enumerate(["k", "result/c1/1", "result/c1/2"], 1):
        store.put(key, stamp, key)
    store = Store(disk, replace(KEPT, results_max=1))
    disk.is_full = disk.is_overdrawn = True
    assert store.text("k") == "k"
    assert store.ask(Keys).keys == ["k", "result/c1/2"]
    assert type(store.put("more", 9, "more", sync=False)) is Failed
    disk.is_full = False
    store.journal.handle(Timer(journal.TIMER), 1.0)
    assert Store(disk).ask(Keys).keys == ["k", "result/c1/2"]


def test_while_a_deletion_has_the_disk_over_its_limit_every_put_waits_for_it():
    store = Store(disk := FillingDisk())
    disk.bytes_max = 0
    store.put("k", 1, "too much", sync=False)
    store.ask(Delete, "k", 9)
    assert type(store.put("other", 10, "too much", sync=False)) is Failed
    disk.bytes_max, writes = 10**6, disk.writes
    for stamp in (11, 12):
        assert type(store.put("other", stamp, "fits", sync=False)) is PutReply
    assert disk.writes == writes + 1, "the first has found room, so the second need not wait"


def test_no_limit_refuses_a_deletion_whose_writer_has_yet_to_learn_of_an_earlier_one():
    net = Net(2, config=Config(state_dir="somewhere"))
    net.delete(writer := net.client(NODE))
    disk = net.disk(NODE)
    disk.bytes_max = 0
    net.do(writer, "write", KEY, element("too much", "lww", 10**6), sync=False)
    deletion = net.delete(net.client(NODE))
    assert net.in_the_end(deletion) is None
    assert net.answers[deletion] is None


def test_to_try_again_takes_one_transaction_however_many_removals_wait():
    store = Store(disk := FillingDisk(), SPILLING)
    keys = [f"k{number}" for number in range(200)]
    for key in keys:
        store.put(key, 1, "x" * 2_000)
    disk.is_full = True
    for key in keys:
        store.ask(Delete, key, 9)
    with patch.object(disk, "write", wraps=disk.write) as write:
        [timer] = store.journal.handle(Timer(journal.TIMER), 1.0)
        assert (write.call_count, timer.key) == (1, journal.TIMER)
        disk.is_full = False
        assert store.journal.handle(Timer(journal.TIMER), 2.0) == []
        assert write.call_count < 12
    assert keys_on(disk) == []


@pytest.mark.parametrize("has_ring", [False, True])
def test_a_result_is_not_refused_once_an_old_one_has_made_way_for_it(has_ring):
    config = replace(SPILLING, results_max=1)
    store = Store(disk := FillingDisk(), config)
    store.journal.core = StoreCore(config, store.replica)
    if has_ring:
        store.journal.handle(Received(NODE, Ring(1, Members([NODE]), 1, live=[NODE], born=1)), 0.0)
    store.put("result/c1/1", 1, "small")
    store.put("a", 2, "a" * 2_000)
    disk.is_full = True
    assert type(store.put("result/c1/2", 3, "b" * 2_000)) is PutReply
    assert sorted(store.replica.records.live) == ["a", "result/c1/2"]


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
