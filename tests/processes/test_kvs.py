"""What programs for the original do below its client: ``kvs_client``, Anna's lattices, the serializer."""

from __future__ import annotations

import json

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb.compat import (
    CloudburstConnection,
    CloudburstReference,
    ListBasedOrderedSet,
    LWWPairLattice,
    MultiKeyCausalLattice,
    OrderedSetLattice,
    PriorityLattice,
    Serializer,
    SetLattice,
    SingleKeyCausalLattice,
)
from cloudburst_nb.errors import InvalidName, LatticeMismatch

LIMIT = 20.0

serializer = Serializer()


@pytest.fixture(scope="module")
def connection(client):
    return CloudburstConnection()


@pytest.fixture(scope="module")
def kvs(connection):
    return connection.kvs_client


def test_a_file_that_was_put_as_a_pair_is_read_by_a_class_as_bytes(connection, kvs):
    class Labels:
        def __init__(self, library, key):
            self.names = json.loads(library.get(key, deserialize=False))

        def run(self, library, number, again):
            return self.names[number], again

    assert kvs.put("kvs/labels", LWWPairLattice(0, b'["cat", "dog"]')) is True
    label = connection.register((Labels, ("kvs/labels",)), "label")
    assert label(1, CloudburstReference("kvs/labels", False)).get(LIMIT) == ("dog", b'["cat", "dog"]')


@pytest.mark.parametrize(
    ("first", "second", "merged", "name"),
    [
        (LWWPairLattice(0, b"old"), LWWPairLattice(0, b""), LWWPairLattice(0, b""), "lww"),
        (SetLattice({b"a"}), SetLattice({b"b"}), SetLattice({b"a", b"b"}), "set"),
        (
            OrderedSetLattice(ListBasedOrderedSet([b"c", b"a"])),
            OrderedSetLattice(ListBasedOrderedSet([b"b"])),
            OrderedSetLattice(ListBasedOrderedSet([b"a", b"b", b"c"])),
            "ordered-set",
        ),
        (PriorityLattice(1.0, b"x"), PriorityLattice(2.0, b"y"), PriorityLattice(1.0, b"x"), "priority"),
    ],
)
def test_puts_merge_as_the_stores_own_lattice_does(kvs, first, second, merged, name):
    key = f"kvs/{name}"
    kvs.put(key, first)
    kvs.put(key, second)
    assert kvs.get(key) == {key: merged}
    assert cb.history(key)[0].lattice == name


def test_what_lattices_reveal():
    ordered = ListBasedOrderedSet([b"c", b"a", b"c"])
    ordered.insert(b"b")
    ordered.insert(b"b")
    assert ordered.lst == OrderedSetLattice(ordered).reveal() == [b"a", b"b", b"c"]
    assert LWWPairLattice(0, b"x").reveal() == PriorityLattice(1.0, b"x").reveal() == b"x"
    assert SetLattice().reveal() == set()
    assert PriorityLattice(1.0, b"x") != PriorityLattice(2.0, b"x")
    assert PriorityLattice(1.0, b"x").priority == 1.0


def test_a_missing_key_is_none_among_the_others(kvs):
    kvs.put("kvs/empty", SetLattice())
    assert kvs.get(["kvs/absent", "kvs/empty", "kvs/empty"]) == {
        "kvs/absent": None,
        "kvs/empty": SetLattice(),
    }
    assert kvs.get([]) == {}
    with pytest.raises(InvalidName):
        kvs.get(7)


@pytest.mark.parametrize("value", [None, "text", b"\x80\x04N.", [2, 1, 2], {"a": 1}, {1, 2}])
def test_the_serializer_and_the_client_read_what_the_other_has_put(connection, kvs, value):
    key = f"kvs/{value!r}"
    kvs.put(f"{key}/below", serializer.dump_lattice(value))
    assert connection.get_object(f"{key}/below") == value
    connection.put_object(key, value)
    assert serializer.load_lattice(kvs.get(key)[key]) == value


def test_a_result_is_found_under_its_id(connection, kvs):
    kvs.put("kvs/array", serializer.dump_lattice(np.arange(10_000)))
    future = connection.register(lambda _, xs: xs + 1, "shift")(CloudburstReference("kvs/array"))
    future.get(LIMIT)
    assert serializer.load_lattice(kvs.get(future.obj_id)[future.obj_id])[-1] == 10_000


def test_the_serializer_makes_the_lattice_that_is_asked_for(connection, kvs):
    for part in ([3, 1], [2]):
        kvs.put("kvs/asked", serializer.dump_lattice(part, OrderedSetLattice))
    assert connection.get_object("kvs/asked") == [1, 2, 3]
    assert serializer.dump_lattice([1], SetLattice) == SetLattice({1})
    assert type(serializer.dump_lattice({1}, LWWPairLattice)) is LWWPairLattice


@pytest.mark.parametrize("kind", [SingleKeyCausalLattice, MultiKeyCausalLattice])
def test_a_causal_value_is_read_by_a_causal_dag_and_loaded_as_its_siblings(connection, kvs, kind):
    key = f"kvs/{kind.__name__}"
    for stock in (4, 5):
        kvs.put(key, serializer.dump_lattice(stock, kind))
    connection.register(lambda _, stock: stock - 1, "sell")
    connection.register_dag("sale", ["sell"], [])
    assert connection.call_dag("sale", {"sell": CloudburstReference(key)}, True, "multi") == 4
    assert serializer.load_lattice(kvs.get(key)[key]) == [5]


def test_siblings_are_all_shown_and_not_put_as_one(kvs):
    for name in ("ada", "bob"):
        with cb.session("sk"):
            cb.put("kvs/siblings", name)
    both = kvs.get("kvs/siblings")["kvs/siblings"]
    assert both.reveal() == ["bob", "ada"]
    with pytest.raises(ValueError, match="2 siblings"):
        kvs.put("kvs/copy", both)


def test_a_session_is_kept_to(kvs):
    with cb.session("atomic"):
        kvs.put("kvs/atomic", LWWPairLattice(0, b"x"))
        assert kvs.get("kvs/atomic") == {"kvs/atomic": LWWPairLattice(0, b"x")}
    assert kvs.get("kvs/atomic") == {"kvs/atomic": LWWPairLattice(0, b"x")}


def test_a_lattice_that_a_function_puts_is_a_value_like_any_other(connection):
    def announce(library):
        library.put("kvs/address", LWWPairLattice(0, b"here"))
        return library.get(["kvs/address"])["kvs/address"].reveal()

    assert connection.register(announce, "announce")().get(LIMIT) == b"here"


def test_another_lattice_than_the_keys_is_refused(kvs):
    kvs.put("kvs/typed", SetLattice({b"a"}))
    with pytest.raises(LatticeMismatch):
        kvs.put("kvs/typed", LWWPairLattice(0, b"a"))
    cb.put("kvs/counter", 1, lattice="counter")
    with pytest.raises(LatticeMismatch, match=r"'kvs/counter' holds 'counter'.*get_object"):
        kvs.get("kvs/counter")


def test_what_cannot_be_had_says_what_to_do(kvs):
    with pytest.raises(TypeError, match="put_object"):
        kvs.put("kvs/bare", b"bytes")
    with pytest.raises(ValueError, match=r"timestamp 0.*PriorityLattice"):
        LWWPairLattice(17, b"x")
    with pytest.raises(TypeError, match=r"dump_lattice\(value, MultiKeyCausalLattice\)"):
        MultiKeyCausalLattice({"a": 1}, {}, SetLattice({b"x"}))
    with pytest.raises(ValueError, match=r"cb\.session"):
        serializer.dump_lattice(1, MultiKeyCausalLattice, causal_dependencies={"other": {"a": 1}})
    with pytest.raises(TypeError, match="typ is one of"):
        serializer.dump_lattice({}, dict)
    with pytest.raises(TypeError, match="missing key"):
        serializer.load_lattice(None)
    with pytest.raises(AttributeError, match="dump_lattice"):
        serializer.dump(1)
