"""What references without a copy become is decoded once while there is room, and counts as its objects."""

from cloudburst_runtime.anna.shelf import Shelf
from cloudburst_runtime.executor.decodings import Decodings
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.lattices.wrap import pickled_bytes
from cloudburst_runtime.messages import Entry
from cloudburst_runtime.values import encode
from tests.executor_bench import SHARED

TABLE = encode({number: str(number) for number in range(1_000, 11_000)})
"""Some 100 KB, and over 1 MB of objects."""


def getter(bytes_max):
    shelf = Shelf(1 << 30)
    decodings = Decodings(shelf.derived, bytes_max)

    def get(key, call):
        if key not in shelf.entries:
            shelf.put(key, Entry(0, LWW(1, "c1", TABLE)))
        return decodings.get(key, shelf.entries[key].lattice, TaskId("c1", call, 0, 0))

    return shelf, get


def test_those_go_that_were_used_longest_ago():
    _, get = getter(5 << 20)
    model, first = get("model", 0), get("shard0", 0)
    for call in range(1, 10):
        last = get(f"shard{call}", call)
        assert get("model", call) is model
    assert get("shard9", 10) is last
    assert (again := get("shard0", 11)) is not first
    assert again == first


def test_what_one_call_gets_stays_however_much_it_is():
    _, get = getter(0)
    firsts = [get(key, 1) for key in "abc"]
    assert all(get(key, 2) is first for key, first in zip("abc", firsts, strict=True))


def test_so_does_what_each_call_gets_after_something_new():
    _, get = getter(0)
    models = [(get(f"x{call}", call), get("model", call))[1] for call in range(5)]
    assert all(each is models[0] for each in models)


def test_arrays_in_shared_memory_and_texts_take_no_more_room_than_they_do():
    shelf, get = getter(1 << 20)
    for number in range(40):
        shelf.put(f"k{number}", Entry(0, LWW(1, "c1", encode(["x" * 15_000]))))
    firsts = [get(f"k{number}", number) for number in range(40)]
    assert all(get(f"k{number}", 40 + number) is first for number, first in enumerate(firsts))
    assert pickled_bytes(LWW(1, "c1", SHARED)) < 100


def test_a_key_that_changes_takes_its_room_once():
    shelf, get = getter(5 << 20)
    other = get("other", 0)
    for call in range(1, 10):
        get("k", call)
        shelf.drop("k")
    assert get("other", 10) is other
