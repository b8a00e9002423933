"""Puts and deletions that cross on their ways between owners: real cores, and links that are only slow."""

from __future__ import annotations

from itertools import count

import pytest
from msgspec.structs import replace

from cloudburst_runtime.anna import transactions
from cloudburst_runtime.anna.cache import CacheCore
from cloudburst_runtime.anna.past import origin
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import PeerLost, Persist, Received, Timer, Unwritten
from cloudburst_runtime.ids import NODE, HybridClock
from cloudburst_runtime.lattices import Atomic
from cloudburst_runtime.lattices.atomic import packed
from cloudburst_runtime.lattices.wrap import delta
from cloudburst_runtime.messages import Delete, Entry, Failure, Members, Pulled
from cloudburst_runtime.values import encode
from cloudburst_runtime.wire import unpack
from tests.owners_world import KEY, Net

SMALL, LARGE = {"x"}, {"x", *map(str, range(5000))}


@pytest.mark.parametrize("copies", [3, 4, 5])
@pytest.mark.parametrize("before", [SMALL, LARGE], ids=["small", "large"])
def test_a_put_of_what_an_owner_still_has_follows_a_deletion_that_it_has_not_heard_of(copies, before):
    net = Net(copies)
    deleter, writer = net.client(NODE), net.client("s3")
    net.put(deleter, before)
    net.slow = {(NODE, "s3")}
    assert net.delete(deleter) in net.answers
    assert net.in_the_end(net.put(writer, {"x"})) == {"x"}


def test_a_large_value_does_not_travel_for_a_put_that_changes_nothing():
    net = Net(3)
    net.put(writer := net.client("s3"), LARGE)
    net.bytes_passed = 0
    assert net.put(writer, {"x"}) in net.answers
    assert net.bytes_passed < 1000


@pytest.mark.parametrize("before", [SMALL, LARGE], ids=["small", "large"])
def test_nor_does_it_wait_for_an_owner_that_is_silent_or_go_on_asking_that(before):
    net = Net(3)
    net.put(writer := net.client("s3"), before)
    net.slow = {("s3", NODE), (NODE, "s3")}
    assert net.put(writer, {"x"}) in net.answers
    assert net.cores["s3"].pulls.due is None
    assert net.in_the_end() == before


def test_nor_does_it_hold_up_readers():
    net = Net(3)
    net.put(writer := net.client("s3"), SMALL)
    net.slow = {("s2", "s3"), (NODE, "s3")}
    assert net.put(writer, {"x"}) not in net.answers
    assert net.get("s3") == SMALL


def test_a_deletion_is_not_made_again_for_a_later_one_that_has_left_nothing():
    """It would never end while another client goes on deleting."""
    net = Net(3)
    net.slow = {("s3", "s2"), ("s3", NODE), ("s2", "s3"), (NODE, "s3")}
    first = net.delete(net.client("s3"))
    net.delete(net.client(NODE))
    generation = net.entry(NODE).generation
    assert net.in_the_end(first) is None
    assert net.entry(NODE).generation == generation


def test_a_deletion_that_the_disk_has_refused_does_not_stand_for_the_end_of_a_put(monkeypatch):
    net = Net(3)
    deleter, writer, refused = net.client(NODE), net.client("s3"), net.client("s3")
    net.slow = {(NODE, "s3"), ("s2", "s3")}
    assert net.delete(deleter) in net.answers
    put, store = net.put(writer, "new"), net.cores["s3"]
    handle, store.replica.keeper._durable = store.handle, True

    def with_a_full_disk(event, now):
        effects = handle(event, now)
        if type(event) is not Received or type(event.message) is not Delete:
            return effects
        persists = [each for each in effects if type(each) is Persist]
        return handle(Unwritten(event, persists, Failure("StorageError", "full")), now)

    monkeypatch.setattr(store, "handle", with_a_full_disk)
    assert isinstance(net.answers[net.delete(refused)], Failure)
    net.heal()
    net.now += 2000
    net._perform("s3", handle(Timer("store"), net.now))
    assert net.in_the_end(put) == "new"


@pytest.mark.parametrize("copies", [4, 5])
def test_a_put_and_a_deletion_are_not_acknowledged_by_owners_that_know_nothing_of_each_other(copies):
    net = Net(copies)
    few, rest = net.stores[:2], net.stores[2:]
    net.slow = {link for one in few for other in rest for link in ((one, other), (other, one))}
    deletion = net.delete(net.client(NODE))
    assert deletion not in net.answers
    net.slow = {link for link in net.slow if "s3" in link}
    net.run()
    assert deletion in net.answers
    assert net.in_the_end(net.put(net.client("s3"), "new")) == "new"


def delete_and_put_ahead(net: Net, client: str) -> None:
    """The key is ``"old"``, in a generation that is later than what the other clients' clocks say."""
    net.cores[client]._clock.observe(1_000_000)
    net.delete(client)
    assert net.put(client, "old") in net.answers


def test_a_deletion_at_an_owner_that_is_behind_ends_what_was_acknowledged_before():
    net = Net(3)
    ahead, behind = net.client(NODE), net.client("s3")
    net.slow = {(NODE, "s3"), ("s2", "s3")}
    delete_and_put_ahead(net, ahead)
    assert net.in_the_end(net.delete(behind)) is None


@pytest.mark.parametrize("times", [1, 2])
def test_a_published_write_is_not_ended_by_a_deletion_that_is_earlier(times):
    """Else its key is overdue for ever to who reads another of its transaction."""
    net = Net(3)
    deleter, publisher = net.client(NODE), net.client("s3")
    net.slow = {(NODE, "s2"), (NODE, "s3")}
    net.delete(deleter)
    part = Atomic(int(net.now * 1000) + 500, publisher, encode("v"), "c1.1", packed(("j", KEY)))
    ops = [
        net.do(publisher, "write", KEY, part, terms=transactions.unless_deleted(part)) for _ in range(times)
    ]
    assert not net.answers.keys() & ops
    assert net.in_the_end(*ops) == "v"
    assert transactions.order_of(net.entry("s3")) >= part.when


@pytest.mark.parametrize("deletions", [1, 2])
@pytest.mark.parametrize("kind", ["counter", "lww"])
def test_a_value_that_was_read_and_deleted_before_its_put_was_answered_does_not_come_back(kind, deletions):
    net = Net(2)
    writer, deleter = net.client(NODE), net.client(NODE)
    net.slow = {("s2", NODE)}
    put = net.put(writer, 5, kind)
    assert net.get("s2") == 5
    assert net.in_the_end(put, *(net.delete(deleter) for _ in range(deletions))) is None


def test_a_put_that_another_owners_deletion_has_overtaken_is_still_made_again():
    net = Net(2)
    net.slow = {("s2", NODE)}
    deletion, put = net.delete(net.client("s2")), net.put(net.client(NODE), 5, "counter")
    assert net.in_the_end(deletion, put) == 5


def test_two_deletions_begin_different_generations_after_the_same_value():
    net = Net(3)
    ahead, behind = net.client(NODE), net.client("s3")
    net.do(ahead, "write", KEY, delta("first", None, ahead, 1_000_000, "lww"))
    net.slow = {(NODE, "s3"), ("s2", "s3")}
    assert net.delete(ahead) in net.answers
    assert net.do(ahead, "write", KEY, delta("old", None, ahead, 1_000_100, "lww")) in net.answers
    assert net.in_the_end(net.delete(behind)) is None


@pytest.mark.parametrize("stamp", [0, 1_000_000])
@pytest.mark.parametrize("later_us", range(0, 64, 9))
def test_one_deletion_begins_the_same_at_two_owners(later_us, stamp):
    """Else that of a store that has died may turn up, and end what was put after the other had answered."""
    net = Net(3)
    writer = net.client("s3")
    net.do(net.client(NODE), "write", KEY, delta("old", None, "c0", stamp, "lww"))
    net.now += later_us / 1000
    net.slow = {("s3", NODE), ("s3", "s2")}
    deletion = net.delete(writer)
    net._perform(writer, net.cores[writer].handle(PeerLost("s3"), net.now))
    net.run()
    assert deletion in net.answers
    assert net.in_the_end(net.put(writer, "new")) == "new"


@pytest.mark.parametrize("order", [1, -1])
def test_a_value_that_was_put_again_after_a_deletion_keeps_its_name_whichever_arrives_first(order):
    """Its stamp is before the deletion's. Else the histories of its owners would differ for good."""
    deletion = Entry(50, None, {"s2": 1}), (50, "c2")
    value = Entry(50, delta({"x"}, None, "c1", 40, "lww"), {"s3": 1}), (40, "c1")
    replica = ReplicaCore(Config())
    for entry, said in [deletion, value][::order]:
        replica.absorb(KEY, entry, said)
    assert [*map(origin, replica.records.versions(KEY))] == [(40, "c1")]


def test_a_deletion_that_has_missed_a_value_is_made_again_though_the_first_answer_is_lost():
    net = Net(3)
    ahead, behind = net.client(NODE), net.client("s3")
    net.slow = {(NODE, "s3"), ("s2", "s3")}
    delete_and_put_ahead(net, ahead)
    deletion = net.delete(behind)
    net.slow = {("s3", behind)}
    net.run()
    net.wire.clear()
    net.resend(behind)
    assert net.in_the_end(deletion) is None


# ---------------------------------------------------------------- while the key changes hands

MOVED = [NODE, "s2", "s4"]
UNTOLD = {(teller, hearer) for teller in ("s2", "s3") for hearer in (NODE, "s4")}
"""The two that stay or come hear nothing of the two that stay or go."""


def test_a_put_by_the_new_ring_follows_a_deletion_by_the_old():
    net = Net(3, others=1)
    deleter, writer = net.client("s3"), net.client(NODE)
    net.slow = set(UNTOLD)
    assert net.delete(deleter) in net.answers
    net.move(MOVED)
    assert net.in_the_end(net.put(writer, "new")) == "new"


def test_so_does_one_that_waited_when_the_ring_came():
    net = Net(3, others=1)
    deleter, writer = net.client("s3"), net.client(NODE)
    net.slow = set(UNTOLD)
    assert net.delete(deleter) in net.answers
    put = net.put(writer, "new")
    net.move(MOVED)
    assert net.in_the_end(put) == "new"


@pytest.mark.parametrize("is_waiting", [False, True])
def test_a_deletion_by_the_new_ring_ends_a_put_by_the_old(is_waiting):
    net = Net(3, others=1)
    ahead, behind = net.client("s3"), net.client(NODE)
    net.slow = set(UNTOLD)
    delete_and_put_ahead(net, ahead)
    deletions = [net.delete(behind)] if is_waiting else []
    net.move(MOVED)
    assert net.in_the_end(*(deletions or [net.delete(behind)])) is None


@pytest.mark.parametrize("after", [["s2"], ["s3", "s4"], ["s2", "s4", "s5"]])
def test_no_deletion_is_acknowledged_while_an_owner_may_take_a_put_by_the_old_ring(after):
    net = Net(len(after), others=2)
    writer = net.client(NODE)
    net.move(after, *after)
    deletion = net.delete(net.client(after[0]))
    assert deletion not in net.answers
    net.tell_ring()
    assert deletion in net.answers
    assert net.in_the_end(net.put(writer, "new")) == "new"


def test_who_has_left_acknowledges_no_put_when_the_ring_is_settled():
    """It would not merge what the owners answer, and so not know of their deletion."""
    net = Net(2, others=2)
    deleter, writer = net.client("s2"), net.client(NODE)
    net.slow = {("s2", NODE), ("s3", NODE), ("s4", NODE)}
    deletion = net.delete(deleter)
    net.move(["s3", "s4"], "s2", "s3", "s4")
    assert deletion in net.answers
    put = net.put(writer, "new")
    net.tell_ring(NODE)
    net.ring = replace(net.ring, epoch=3, former=[])
    net.tell_ring(NODE)
    net.heal()
    net.tell_ring()
    assert net.in_the_end(put) == "new"


def test_an_owner_that_stays_answers_reads_while_it_compares():
    net = Net(3, others=1)
    net.put(net.client(NODE), "old")
    net.slow = set(UNTOLD)
    net.move(MOVED)
    assert net.get(NODE) == "old"


def test_a_put_does_not_pass_a_deletion_that_its_writer_has_given_up_on():
    net = Net(2, others=1)
    writer = net.client(NODE)
    net.move([NODE, "s3"], NODE, "s3")
    net.cores[writer].cancel(net.delete(writer))
    put = net.put(writer, "new")
    net.tell_ring()
    assert net.in_the_end(put) == "new"


def test_no_put_is_acknowledged_while_an_owner_may_take_a_deletion_by_the_old_ring():
    net = Net(3, others=2)
    writer, after = net.client(NODE), [NODE, "s4", "s5"]
    net.move(after, *after)
    put = net.put(writer, "new")
    assert put not in net.answers
    net.tell_ring()
    assert net.in_the_end(put) == "new"


def test_a_large_put_that_is_turned_away_is_asked_for_again_at_once():
    net = Net(3, others=1)
    writer = net.client(NODE)
    net.slow = {("s2", NODE), ("s3", NODE)}
    put = net.put(writer, large := bytes(2_000_000))
    net.move(MOVED)
    assert net.in_the_end(put) == large


def test_a_deletion_that_is_turned_away_ends_what_it_had_missed_though_two_owners_are_left():
    net = Net(3, others=1)
    ahead, behind = net.client("s3"), net.client(NODE)
    net.slow = set(UNTOLD)
    delete_and_put_ahead(net, ahead)
    deletion = net.delete(behind)
    net.slow = {(behind, NODE)}
    net.move([NODE, "s2"])
    net.ring = replace(net.ring, epoch=3, former=[])
    net.tell_ring()
    assert net.in_the_end(deletion) is None


@pytest.mark.parametrize("after", [[NODE, "s3"], [NODE]])
def test_nor_a_deletion_while_the_other_of_two_may_acknowledge_a_put_that_changes_nothing(after):
    net = Net(2, others=1)
    deleter, writer = net.client(NODE), net.client("s2")
    net.put(deleter, SMALL)
    net.move(after, NODE, "s3")
    deletion = net.delete(deleter)
    assert deletion not in net.answers
    net.tell_ring()
    assert deletion in net.answers
    assert net.in_the_end(net.put(writer, SMALL)) == SMALL


def test_a_put_that_is_turned_away_is_not_shown_before_a_new_owner_has_it():
    net = Net(3, others=1)
    writer, reader = net.client("s2"), net.client("s2")
    net.slow = {("s2", other) for other in (NODE, "s3", "s4")}
    net.put(writer, "new")
    net.move(MOVED)
    assert net.do(reader, "read", [KEY], {}) not in net.answers


def test_a_deletion_that_is_turned_away_does_not_end_a_put_that_has_followed_it():
    net = Net(3, others=1)
    deleter, writer = net.client(NODE), net.client("s2")
    net.put(deleter, "old")
    net.slow = {("s2", NODE), ("s3", NODE)}
    deletion = net.delete(deleter)
    assert net.get("s2") is None
    assert net.put(writer, "new") in net.answers
    net.move(MOVED)
    assert net.in_the_end(deletion) == "new"


@pytest.mark.parametrize("after", [MOVED, [NODE, "s4"]])
def test_the_first_of_two_deletions_that_wait_is_turned_away_too(after):
    net = Net(3, others=1)
    ahead, first, second = net.client("s3"), net.client(NODE), net.client(NODE)
    net.slow = set(UNTOLD)
    delete_and_put_ahead(net, ahead)
    deletion = net.delete(first)
    net.cores[second].cancel(net.delete(second))
    net.move(after)
    assert net.in_the_end(deletion) is None


def test_a_cache_that_has_missed_an_update_shows_no_value_whose_deletion_is_forgotten():
    config = Config(tombstones_max=0)
    net = Net(1)
    writer, reader = net.client(NODE), CacheCore(config, "e1", HybridClock(0), True, count(1).__next__)
    net.cores |= {NODE: StoreCore(config, ReplicaCore(config, NODE)), "e1": reader}
    net.put(writer, "old")
    assert net.answers[net.do("e1", "read", [KEY], {})][0].lattice is not None
    net.slow = {(NODE, "e1")}
    net.delete(writer)
    net.wire.clear()
    replica = net.cores[NODE].replica
    net.ring.forgotten = replica.records.deletions.forgotten
    net.tell_ring()
    net.heal()
    assert net.answers[net.do("e1", "read", [KEY], {NODE: replica.seq})][0].lattice is None


@pytest.mark.parametrize("puts_last", [True, False])
def test_a_write_does_not_pass_one_that_still_pulls_when_the_part_has_been_compared(puts_last):
    net = Net(2, others=1)
    writer = net.client(NODE)
    net.slow = {("s2", NODE)}
    net.move([NODE, "s3"])
    net.cores[writer].cancel(net.delete(writer) if puts_last else net.put(writer, "first"))
    while net.cores[NODE].reconciler.unready(KEY, writes=True):
        pulled = [each for each in net.wire if type(unpack(each[2])) is Pulled]
        net.wire, net.slow = [each for each in net.wire if each not in pulled], set()
        net.run()
        net.wire, net.slow = pulled, {("s2", NODE)}
    last = net.put(writer, "last") if puts_last else net.delete(writer)
    assert net.in_the_end(last) == ("last" if puts_last else None)


def test_an_owner_that_stays_does_not_wait_for_one_that_never_had_the_key():
    net = Net(2, others=1)
    writer = net.client(NODE)
    net.slow = {(NODE, "s3"), ("s3", NODE)}
    net.ring = replace(
        net.ring, epoch=2, current=Members(net.ring.live, {KEY: 3}), former=[Members(net.stores)]
    )
    net.tell_ring()
    assert net.put(writer, "new") in net.answers


@pytest.mark.parametrize("is_moving", [True, False])
def test_a_put_that_was_given_up_on_while_it_polled_is_not_made_again_after_its_writers_deletion(is_moving):
    net = Net(2, others=1) if is_moving else Net(3)
    net.put(writer := net.client(NODE), SMALL)
    net.slow = {("s2", NODE), ("s3", NODE)}
    if is_moving:
        more = Members(net.ring.live, {KEY: 3})
        net.ring = replace(net.ring, epoch=2, current=more, former=[net.ring.current])
        net.tell_ring()
    net.cores[writer].cancel(net.put(writer, SMALL))
    assert net.in_the_end(net.delete(writer)) is None


@pytest.mark.parametrize(("value", "kind"), [("new", None), ({"x"}, None), (1, "counter")])
def test_nor_is_one_that_was_lost_on_its_way(value, kind):
    net = Net(1)
    writer = net.client(NODE)
    net.slow = {(writer, NODE)}
    net.cores[writer].cancel(net.put(writer, value, kind))
    net.wire, net.slow = [], set()
    deletion = net.delete(writer)
    net.resend(writer)
    assert net.in_the_end(deletion) is None
    assert net.in_the_end(net.put(writer, value, kind)) == value
