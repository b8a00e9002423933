"""Stored values that libraries write to by themselves: each reader has what was put."""

import copy

import numpy as np
import pytest
from scipy import sparse
from sklearn.linear_model import SGDClassifier

import cloudburst_nb as cb
from cloudburst_runtime import writers
from cloudburst_runtime.values import decode, encode
from tests.processes.watching import DEADLINE

BESIDE = {"alone": None, "in a long pickle": list(range(99_999)), "behind long bytes": bytes(200_000)}


@pytest.fixture(scope="module")
def apply(client):
    return client.function(lambda act, value: act(value), name="apply")


def read_in_turn(apply, key, act):
    """Of three calls two have the same executor; and a notebook holds what it reads again and again."""
    return [apply(act, cb.ref(key)).get(DEADLINE) for _ in range(3)] + [act(cb.get(key)) for _ in range(6)]


def unsorted(count):
    return sparse.csr_array((np.arange(count, dtype=float), np.arange(count)[::-1].copy(), [0, count]))


def fitted(features):
    return SGDClassifier(random_state=0).partial_fit(np.eye(2, features), [0, 1], [0, 1])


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


def test_without_a_mapping_much_is_copied_only_for_who_would_write_to_a_view(monkeypatch):
    monkeypatch.setattr(writers, "COPIED_BYTES_MAX", 100_000)
    small, large, model = (
        decode(encode(each).readable()) for each in (unsorted(6_000), unsorted(20_000), fitted(20_000))
    )
    assert [each.flags.writeable for each in (small.data, large.data, model.coef_)] == [True, False, True]
