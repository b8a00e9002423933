"""Stored values that libraries write to by themselves: each reader has what was put."""

import copy
from types import SimpleNamespace

import numpy as np
import pytest
from scipy import linalg, sparse
from sklearn.linear_model import SGDClassifier

import cloudburst_nb as cb
from cloudburst_runtime import mutators
from cloudburst_runtime.lattices.wrap import delta, reveal
from cloudburst_runtime.values import decode, encode
from tests.processes.watching import PATIENCE

BESIDE = {
    "alone": None,
    "by value": lambda: 0,
    "in a long pickle": list(range(99_999)),
    "behind long bytes": bytes(200_000),
}


@pytest.fixture(scope="module")
def apply(client):
    return client.function(lambda act, value: act(value), name="apply")


def read_in_turn(apply, key, act):
    """Of three calls two have the same executor; and a notebook holds what it reads again and again."""
    return [apply(act, cb.ref(key)).get(PATIENCE) for _ in range(3)] + [act(cb.get(key)) for _ in range(6)]


def unsorted(count):
    return sparse.csr_array((np.arange(count, dtype=float), np.arange(count)[::-1].copy(), [0, count]))


class Derived(SGDClassifier):
    """Its pickle does not name its base."""


def fitted(features):
    return Derived(random_state=0).partial_fit(np.eye(2, features), [0, 1], [0, 1])


@pytest.mark.parametrize("beside", BESIDE)
@pytest.mark.parametrize("features", [2_000, 20_000, 300_000])
def test_a_model_goes_on_learning_from_what_was_put(apply, features, beside):
    def learn(value):
        return float(value[1].partial_fit(np.eye(2, features), [1, 0]).coef_[0, 0])

    cb.put("model", (BESIDE[beside], model := fitted(features)))
    assert set(read_in_turn(apply, "model", learn)) == {learn((None, copy.deepcopy(model)))}


@pytest.mark.parametrize("lattice", ["lww", "causal"])
@pytest.mark.parametrize("count", [2_000, 20_000, 2_000_000])
def test_a_sparse_matrix_sorts_its_indices_for_one_reader_alone(apply, count, lattice):
    cb.put(lattice, unsorted(count), lattice=lattice)
    found = read_in_turn(apply, lattice, lambda matrix: (matrix.indices[0], matrix.max(), matrix.indices[0]))
    assert set(found) == {(count - 1, count - 1, 0)}


def test_one_that_is_kept_stays_as_it_was_while_its_key_changes(client):
    matrix = unsorted(100_000)
    cb.put("kept", matrix)
    kept = cb.get("kept")
    for factor in range(2, 30):
        cb.put("kept", matrix * factor)
    assert np.array_equal(kept.data, matrix.data)


def test_who_ignores_that_a_small_array_is_read_only_changes_no_cache(apply):
    cb.put("small", np.zeros(2_000))
    assert set(read_in_turn(apply, "small", lambda array: np.add.at(array, [0], 1) or array[0])) == {1.0}


def test_the_pivots_beside_a_large_factorisation_may_be_shifted(apply):
    cb.put("lu", linalg.lu_factor(2 * np.eye(1_024)))
    assert set(read_in_turn(apply, "lu", lambda lu: linalg.lu_solve(lu, np.ones(1_024))[0])) == {0.5}


def test_without_a_mapping_much_is_copied_only_for_who_would_write_to_a_view(monkeypatch):
    monkeypatch.setitem(mutators.COPIED_BYTES, mutators.MAY_WRITE, 100_000)
    large, small = decode(encode([unsorted(20_000), unsorted(6_000)]).readable())
    model = decode(encode(fitted(20_000)).readable())
    assert [each.flags.writeable for each in (small.data, large.data, model.coef_)] == [True, False, True]


def test_parts_are_marked_as_their_items():
    parts = cb.Parts([np.ones(1_000), (list(range(5_000)), unsorted(2_000))])
    assert decode(encode(parts).readable())[1][1].max() == 1_999


def test_the_users_own_objects_and_small_arrays_in_a_map_are_not_copied():
    own = type("Own", (SimpleNamespace,), {"__module__": "__main__"})(weights=np.ones(20_000))
    stored = delta({"own": own, "small": np.ones(1_000)}, "map[lww]", "c1", 1)
    first, second = reveal(stored), reveal(stored)
    assert np.shares_memory(first["own"].weights, second["own"].weights)
    assert np.shares_memory(first["small"], second["small"])


def test_nor_is_what_names_a_function_of_cythons_as_data_frames_do():
    _, array = decode(encode((np.random.default_rng, np.ones(20_000))).readable())
    assert not array.flags.writeable


@pytest.mark.parametrize("kind", ["f8", ">f8", "M8[s]", "U3", "i4,f8"])
@pytest.mark.parametrize("rows", [30, 600])
@pytest.mark.parametrize("beside", [None, range(3), lambda: 0], ids=["spelled", "pickled", "by value"])
def test_what_is_read_of_the_store_and_passed_on_or_returned_is_writable(apply, kind, rows, beside):
    def views(array):
        return [beside, array, array.T, array[0], array[:, 1:]][: 5 if beside else 2]

    def cleared(arrays):
        before = [each.tolist() for each in arrays[1:]]
        for each in arrays[1:]:
            each[...] = 0
        return before

    cb.put("passed", stored := np.arange(rows * 40).reshape(rows, 40).astype(kind))
    expected = cleared(views(stored.copy()))
    assert cleared(apply(views, cb.ref("passed")).get(PATIENCE)) == expected
    assert apply(cleared, views(cb.get("passed"))).get(PATIENCE) == expected
    assert apply(cleared, apply(views, cb.ref("passed"))).get(PATIENCE) == expected
    assert np.array_equal(cb.get("passed"), stored)
