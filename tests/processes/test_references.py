"""References without a copy: an executor decodes their value once, for as long as the key stays as it is."""

import os
import uuid

import pytest

import cloudburst_nb as cb
from cloudburst_runtime.levels import LEVELS
from tests.processes.watching import eventually

pytestmark = pytest.mark.usefixtures("client")

LIMIT = 20.0


class Unique:
    """Becomes another value each time that it is decoded."""

    def __reduce__(self):
        return uuid.uuid4, ()


@pytest.mark.parametrize("level", LEVELS)
def test_each_version_is_decoded_once_by_each_executor(level):
    look = cb.function(lambda model: (os.getpid(), *model), name="look")
    ref = cb.ref(f"model/{level}", copy=False)
    for version in (1, 2):
        cb.put(ref.key, [version, Unique()])
        seen = {look(model=ref, consistency=level).get(LIMIT) for _ in range(40)}
        executors, versions, objects = map(set, zip(*seen, strict=True))
        assert versions == {version}
        assert len(objects) == len(executors)


def test_what_is_done_to_it_reaches_neither_the_store_nor_those_who_want_a_copy():
    spoil = cb.function(lambda shared, own: shared.append(1) or own, name="spoil")
    cb.put("spoilt", [])
    assert [spoil(cb.ref("spoilt", copy=False), cb.ref("spoilt")).get(LIMIT) for _ in range(5)] == [[]] * 5
    assert cb.get("spoilt") == []


@pytest.mark.parametrize("change", [cb.delete, lambda key: cb.put(key, 1)], ids=["deleted", "replaced"])
def test_it_is_let_go_with_its_key(change, tmp_path):
    @cb.function
    def watch(value, path):
        import weakref

        weakref.finalize(value, path.touch)

    cb.put("watched", Unique())
    watch(cb.ref("watched", copy=False), tmp_path / "gone").get(LIMIT)
    assert not (tmp_path / "gone").exists()
    change("watched")
    eventually((tmp_path / "gone").exists)


def test_a_cloud_class_that_is_given_so_is_built_once_in_each_executor():
    @cb.function
    class Model:
        def __init__(self):
            self.built = os.getpid(), os.urandom(8)

        def run(self):
            return self.built

    cb.put("served", Model)
    ask = cb.function(lambda model: model(), name="ask")
    built = {ask(cb.ref("served", copy=False)).get(LIMIT) for _ in range(10)}
    assert len(built) == len(dict(built))
