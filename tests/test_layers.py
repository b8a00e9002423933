"""Large sets and maps are added to without being copied, and are dicts to whoever looks."""

from __future__ import annotations

import pickle
import tracemalloc
from collections.abc import Callable, Mapping
from unittest.mock import patch

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received
from cloudburst_runtime.lattices import AnyLattice, Counter, MapLattice, SetLattice, layers
from cloudburst_runtime.lattices.layers import Layers, updated
from cloudburst_runtime.messages import Put, Step, Witness
from cloudburst_runtime.trails import grown, steps_of
from cloudburst_runtime.wire import pack, unpack
from tests.test_growth import bytecodes

changes = st.dictionaries(st.integers(0, 60), st.integers(), max_size=12)


@given(st.lists(st.tuples(st.integers(0, 5), changes | st.integers(0, 5)), max_size=40))
def test_every_version_is_and_stays_the_dict_that_it_stands_for(steps):
    """Each step goes on from one of the latest versions, with changes or with another of them."""
    versions: list[tuple[Mapping[int, int], dict[int, int]]] = [({}, {})]
    with patch.multiple(layers, COPIED_MAX=1, RATIO=2):
        for back, more in steps:
            ours, model = versions[-1 - back % len(versions)]
            added, as_dict = (more, more) if isinstance(more, dict) else versions[-1 - more % len(versions)]
            versions.append((updated(ours, added), model | as_dict))
    for ours, model in versions:
        assert (list(ours.items()), list(ours), len(ours)) == (list(model.items()), list(model), len(model))
        assert [ours.get(key) for key in range(62)] == [model.get(key) for key in range(62)]
        assert [key in ours for key in range(62)] == [key in model for key in range(62)]
        assert ours == model == ours


def a_set(numbers: range) -> AnyLattice:
    return SetLattice({b"%d" % number: None for number in numbers})


def a_map(numbers: range) -> AnyLattice:
    return MapLattice({b"%d" % number: Counter({"c1": (1, 0)}) for number in numbers})


def test_layers_travel_as_the_dict_does():
    layered, whole = a_set(range(1000)).merge(a_set(range(1000, 1002))), a_set(range(1002))
    assert type(layered.elements) is Layers
    assert pack(Put(1, "k", layered)) == pack(Put(1, "k", whole))
    assert unpack(pack(Put(1, "k", layered))).lattice == layered == pickle.loads(pickle.dumps(layered))
    assert repr(layered) == repr(whole)
    with pytest.raises(TypeError, match="type object is unsupported"):
        pack(Put(1, "k", object()))


def test_so_they_do_in_what_a_recorded_step_of_a_dag_has_seen():
    layered = a_set(range(1000)).merge(a_set(range(1000, 1002)))
    step = Step(0, "e1", 0.0, 0.0, 0.0, witness=Witness("f", 1, refs=[layered]))
    assert steps_of(grown({}, step), []) == [step]


def putting(make: Callable[[range], AnyLattice], size: int) -> Callable[[], None]:
    """What puts a hundred elements, one by one, into a store's key that has so many."""
    replica = ReplicaCore(Config())

    def put(numbers: range) -> None:
        replica.handle(Received("c1", Put(numbers.stop, "k", make(numbers))), 0.0)

    def hundred() -> None:
        for number in range(size, size + 100):
            put(range(number, number + 1))

    put(range(size))
    return hundred


@pytest.mark.parametrize("make", [a_set, a_map])
def test_a_put_does_not_copy_what_is_there(make):
    hundred = putting(make, 100_000)
    tracemalloc.start()
    try:
        hundred()
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 500_000, "one copy of the index has 5 MB"


@pytest.mark.parametrize("make", [a_set, a_map])
def test_a_put_does_not_count_what_is_there(make):
    costs = [bytecodes(putting(make, size)) for size in (20, 800, 100_000)]
    assert max(costs) <= 1.3 * min(costs)
