"""Disks that refuse a write while messages cross between owners, and while the owners change."""

from __future__ import annotations

from itertools import count

import pytest
from msgspec.structs import replace

from cloudburst_runtime.anna.owners import Owners
from cloudburst_runtime.effects import Received
from cloudburst_runtime.ids import NODE
from cloudburst_runtime.lattices.wrap import delta
from cloudburst_runtime.messages import Compared, Entry, Gossip, Members
from cloudburst_runtime.wire import pack, unpack
from tests.owners_world import KEY, Net

SMALL = {"x"}


def put_another_key(net: Net, writer: str, store: str = NODE) -> int:
    other = next(key for key in map(str, count()) if net.cores[writer].store_of(key) == store)
    return net.do(writer, "write", other, delta(1, None, writer, 1, "lww"))


def test_gossip_that_has_waited_for_its_ring_is_not_acknowledged_when_the_disk_refuses_it():
    net = Net(2)
    writer, store = net.client(NODE), net.cores["s2"]
    net.ring = replace(net.ring, epoch=2)
    net.tell_ring(NODE)
    put = net.put(writer, {"first"})
    disk = net.disk("s2")
    disk.is_full = True
    net.tell_ring("s2")
    disk.is_full = False
    put_another_key(net, writer)
    assert KEY not in store.replica.records.live
    assert put not in net.answers


def test_refused_gossip_is_not_acknowledged_either_if_a_client_has_brought_its_ring():
    net = Net(2)
    writer, store = net.client(NODE), net.cores["s2"]
    disk = net.disk("s2")
    net.ring = replace(net.ring, epoch=2)
    net.tell_ring(NODE)
    put = net.put(writer, "precious")
    disk.is_full = True
    net.wire.append((writer, "s2", pack(net.ring)))
    net.run()
    disk.is_full = False
    put_another_key(net, writer)
    assert (store.owners.epoch, KEY in store.replica.records.live, put in net.answers) == (2, False, False)
    net.repeat(NODE)
    assert net.in_the_end(put) == "precious"


def test_gossip_goes_on_though_a_repetition_has_waited_with_what_the_disk_refuses():
    net = Net(2)
    writer, disk = net.client(NODE), net.disk("s2")
    net.slow = {("s2", NODE)}
    net.put(writer, "first")
    net.ring = replace(net.ring, epoch=2)
    net.tell_ring(NODE)
    net.repeat(NODE)
    net.heal()
    second = net.put(writer, "second")
    disk.is_full = True
    net.tell_ring("s2")
    disk.is_full = False
    net.repeat(NODE)
    assert net.in_the_end(second) == "second"


def test_gossip_goes_on_if_the_disk_has_only_refused_to_drop_a_stray():
    net = Net(2)
    writer, store = net.client(NODE), net.cores["s2"]
    disk, single = net.disk("s2"), Members(net.stores, dict.fromkeys("abcdefghij", 1))
    net.ring = replace(net.ring, epoch=2, current=single, former=[net.ring.current])
    stray = next(key for key in single.factors if Owners(net.ring).of(key) == (NODE,))
    net.do(writer, "write", stray, delta(1, None, writer, 1, "lww"))
    net.put(writer, SMALL)
    net.tell_ring()
    net.slow = {(NODE, "s2")}
    net.put(writer, SMALL)  # it changes nothing, but is told
    net.wire, net.slow, net.ring = [], set(), replace(net.ring, epoch=3, former=[])
    net.tell_ring(NODE)
    net.repeat(NODE)
    again = next(each for each in store._early if type(each.message) is Gossip)
    disk.is_full = True
    net._perform("s2", net.cores["s2"].handle_all([Received(NODE, net.ring), again], net.now))
    disk.is_full = False
    assert net.cores["s2"].unwritten == 1
    net.run()
    assert net.in_the_end(net.put(writer, {"later"})) == {"x", "later"}


@pytest.mark.parametrize("copies", [1, 2])
def test_a_put_over_the_limit_is_refused_amid_a_handover_and_holds_up_no_other(copies):
    net = Net(copies, others=1)
    new = net.ring.live[-1]
    net.disk(new).bytes_max = 10_000
    net.slow = {(name, new) for name in net.stores}
    net.move([*net.stores[1:], new])
    large, small = net.put(net.client(new), "x" * 50_000), put_another_key(net, net.client(new), new)
    net.heal()
    net.repeat(new)  # gossip goes on behind what was taken back
    assert net.in_the_end(large, small) is None
    assert (net.answers[large].kind, type(net.answers[small])) == ("StorageFull", Entry)


def test_a_put_that_has_taken_effect_is_not_refused_while_it_waits_again_for_a_full_disk():
    net = Net(3, others=1)
    writer, disk = net.client("s2"), net.disk("s2")
    net.slow = {(NODE, "s2"), ("s3", "s2"), ("s4", "s2")}
    put = net.put(writer, 1, "counter")
    put_another_key(net, net.client("s3"), "s3")
    net.move(["s2", "s3", "s4"])
    disk.is_full, net.slow = True, {(NODE, "s2"), ("s4", "s2")}
    net.run()
    disk.is_full = False
    net.heal()
    net.resend(writer)
    assert (net.in_the_end(put), type(net.answers[put])) == (1, Entry)


def test_gossip_that_brings_nothing_new_is_not_acknowledged_if_what_had_brought_it_is_refused():
    net = Net(2)
    writer, reader, store = net.client(NODE), net.client("s2"), net.cores["s2"]
    disk = net.disk("s2")
    disk.is_full = True
    put = net.put(writer, "precious")
    net.slow = {(NODE, "s2")}
    net.do(reader, "read", [KEY], {NODE: 1})
    net.repeat(NODE)
    net.deliver_at_once("s2")
    net.heal()
    assert (KEY in store.replica.records.live, put in net.answers) == (False, False)
    disk.is_full = False
    net.repeat(NODE)
    assert net.in_the_end(put) == "precious"


def test_a_put_that_is_refused_with_the_one_before_it_waits_for_its_pull_no_more():
    net = Net(1, others=1)
    disk = net.disk("s2")
    net.slow = {(NODE, "s2")}
    net.move(["s2"])
    first, second = net.client("s2"), net.client("s2")
    net.put(first, 1, "counter")
    net.slow.add((second, "s2"))
    put = net.put(second, 2, "counter")
    net.wire = [each for each in net.wire if type(unpack(each[2])) is not Compared]
    disk.is_full = True
    net.deliver_at_once("s2")
    disk.is_full = False
    net.repeat("s2")
    assert (net.in_the_end(put), net.answers[put].kind) == (None, "StorageFull")


def test_a_refusal_does_not_count_once_the_put_has_gone_to_another_store():
    net = Net(1, others=1)
    writer, disk = net.client(NODE), net.disk(NODE)
    disk.is_full, net.slow = True, {(NODE, writer), ("s2", writer)}
    put = net.put(writer, 1, "counter")
    net.move(["s2"])
    net._perform(writer, net.cores[writer].handle(Received(NODE, net.ring), net.now))
    assert (net.in_the_end(put), type(net.answers[put])) == (1, Entry)


def test_gossip_that_brings_nothing_new_is_not_held_up_by_the_limit_of_the_disk():
    net = Net(2)
    net.disk("s2").bytes_max = 2000
    writer, hasty = net.client(NODE), net.client("s2")
    net.slow = {(NODE, "s2")}
    put = net.put(writer, {"x"})
    gossip, net.wire, net.slow = net.wire, [], set()
    net.do(hasty, "read", [KEY], {NODE: 1})
    net.do(hasty, "write", KEY, delta({"y" * 5000}, None, hasty, 5, "lww"), sync=False)
    net.wire += gossip
    assert net.in_the_end(put, put_another_key(net, writer)) == {"x", "y" * 5000}


def test_a_deletion_that_has_pulled_is_not_refused_with_a_put_over_the_limit():
    net = Net(1, others=1)
    net.put(net.client(NODE), "old")
    net.disk("s2").bytes_max = 2000
    net.slow = {(NODE, "s2")}
    net.move(["s2"])
    comparisons, net.wire = net.wire, []
    writer, deleter = net.client("s2"), net.client("s2")
    net.do(writer, "read", [KEY], {})
    net.deliver_at_once("s2")
    put, deletion = net.put(writer, "y" * 5000), net.delete(deleter)
    net.do(writer, "write", "j", delta("z" * 5000, None, writer, 9, "lww"))  # so the batch is too much
    net.deliver_at_once("s2")
    net.wire += comparisons
    net.heal()
    net.resend(deleter)
    assert (net.in_the_end(), net.answers[put].kind, net.answers[deletion]) == (None, "StorageFull", None)
