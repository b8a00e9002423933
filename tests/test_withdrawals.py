"""Trust is withdrawn key by key: a writer goes on with his others, and nobody can tell."""

from __future__ import annotations

from itertools import count

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.anna.marks import Marks
from cloudburst_runtime.anna.own import KEYS_MAX
from cloudburst_runtime.anna.withdrawals import lot_of
from cloudburst_runtime.effects import Received, Withdraw
from cloudburst_runtime.lattices.wrap import delta, reveal
from cloudburst_runtime.messages import Delete, Get
from tests.test_entrusted import Bench

TWIN = next(key for key in map(str, count()) if lot_of(key) == lot_of("a"))


def entrusted(*keys: str) -> Bench:
    bench = Bench(Marks(bytearray(4096)))
    for key in keys * 3:
        bench.put("e1", 1, "counter", key)
    return bench


@pytest.mark.parametrize("message", [Get(9, ["a"], watch=True), Delete(9, "a", 50)])
def test_a_writer_keeps_his_other_keys_and_may_begin_more(message: Get) -> None:
    bench = entrusted("a", "b")
    bench.ask("c1", message)
    assert [bench.put("e1", 1, "counter", key) for key in "ba"] == [True, False]
    assert bench.put("e1", "begun", key="new")
    assert (bench.get("c1", "b"), bench.get("c1", "new")) == (4, "begun")


def test_a_key_of_the_same_lot_is_put_once() -> None:
    bench = entrusted("a", TWIN)
    bench.get("c1", "a", watch=True)
    assert [bench.put("e1", 1, "counter", TWIN) for _ in range(2)] == [False, True]
    assert bench.get("c1", TWIN) == 5


@pytest.mark.parametrize(
    ("key", "kind", "found"), [("a", "counter", 4), ("b", "counter", 4), ("new", None, 1)]
)
@pytest.mark.parametrize("deleted", [False, True])
def test_what_is_left_amid_a_withdrawal_counts_once(key: str, kind: str, found: int, deleted: bool) -> None:
    bench, one = entrusted("a", "b"), delta(1, kind, "e1", 60)
    late = bench.leave_in_vain("e1", one, key)
    bench.get("c1", "a", watch=True)
    bench.left["e1"].append(late)
    if deleted:
        bench.ask("c1", Delete(1, key, 80))
    bench.put_after_all("e1", one, key)
    assert bench.get("c1", key) == (None if deleted else found)


def test_keys_that_are_read_together_are_withdrawn_together() -> None:
    asked = Received("c1", Get(9, ["a", "none", "c"]))
    assert entrusted("a", "b", "c").store.handle(asked, 0.0) == [Withdraw("e1", asked, ["a", "c"])]


def test_keys_that_were_withdrawn_do_not_pile_up_at_their_writer() -> None:
    bench = entrusted("a")
    for key in map(str, range(KEYS_MAX + 9)):
        for _ in range(2):
            bench.put("e1", 1, "counter", key)
        bench.get("c1", key, watch=True)
    assert len(bench.cache("e1").own.keys) <= KEYS_MAX


KINDS = {
    "a": (None, lambda n: n, lambda old, new: new),
    "b": (None, lambda n: n, lambda old, new: new),
    TWIN: ("counter", lambda n: n, lambda old, new: old + new),
    "max": ("max", lambda n: n % 7, max),
    "map": ("map", lambda n: {n % 3: n}, lambda old, new: old | new),
}
"""By key its type, what is put at each step, and what that makes of the value before."""
STEPS = st.tuples(st.sampled_from(["e1", "e2"]), st.sampled_from(list(KINDS)), st.integers(-1, 4))


@given(st.lists(STEPS, min_size=10, max_size=50))
def test_all_find_what_they_would_if_each_write_went_by_the_store(steps: list[tuple[str, str, int]]) -> None:
    """A step is so many puts; 0: a read together with another key; -1: a deletion."""
    bench, model, numbers = entrusted(), {}, count(1)
    for writer, key, puts in steps:
        kind, make, merge = KINDS[key]
        if puts < 0:
            bench.carry_out(writer, bench.cache(writer).delete(0, key, 0.0))
            model.pop(key, None)
        elif puts == 0:
            bench.ask(writer, Get(9, [key, "b"]))
        for _ in range(puts):
            value = make(next(numbers))
            bench.put(writer, value, kind, key)
            model[key] = merge(model[key], value) if key in model else value
        assert all(bench.read_alone(name, key) in (None, model.get(key)) for name in ("e1", "e2"))
    [reply] = bench.ask("c1", Get(9, list(KINDS)))
    found = [
        None if entry is None or entry.lattice is None else reveal(entry.lattice) for entry in reply.entries
    ]
    assert found == [model.get(key) for key in KINDS]
