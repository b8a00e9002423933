"""Contents and their differences: equal exactly for equal values, and readable where they are not."""

from __future__ import annotations

import collections
import datetime
import decimal
import hashlib
import math
import operator
import os
import re
import subprocess
import sys
import threading
import types
import weakref
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from matplotlib.figure import Figure
from nbformat.v4 import new_output

from cloudburst_nb.content import content_of, pack_tree
from cloudburst_nb.display.preview import preview
from cloudburst_nb.records.difference import Tolerance, differences
from cloudburst_nb.records.folder import Files, Log
from cloudburst_nb.records.format import Head
from cloudburst_nb.records.inside import Lasting
from cloudburst_nb.records.keeping import Keeper
from cloudburst_nb.records.outputs import plain, shown_of
from cloudburst_nb.records.record import Record
from cloudburst_nb.records.showing import show
from cloudburst_runtime.lattices.atomic import Atomic
from cloudburst_runtime.lattices.wrap import delta
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.values import Value, decode, encode

scalars = st.none() | st.booleans() | st.integers() | st.floats() | st.text() | st.binary(max_size=40)
hashable = st.recursive(
    scalars, lambda inner: st.tuples(inner, inner) | st.frozensets(inner, max_size=3), max_leaves=6
)
values = st.recursive(
    scalars | st.frozensets(hashable, max_size=4),
    lambda inner: (
        st.lists(inner, max_size=4)
        | st.dictionaries(hashable, inner, max_size=4)
        | st.tuples(inner, inner)
        | st.lists(st.floats(), max_size=4).map(np.array)
    ),
    max_leaves=12,
)


class Point:
    def __init__(self, x: Any, y: Any) -> None:
        self.x, self.y = x, y


class Slotted:
    __slots__ = ("a",)


@given(values)
def test_a_value_that_travelled_has_the_content_that_it_had(value: Any) -> None:
    assert content_of(decode(encode(value))).digest == content_of(value).digest


@given(values, values)
def test_contents_differ_exactly_where_differences_are_found(one: Any, other: Any) -> None:
    trees = content_of(one), content_of(other)
    assert trees[0].digest == content_of(one).digest
    same = pack_tree(trees[0].tree) == pack_tree(trees[1].tree)
    found = list(differences(trees[0].tree, trees[1].tree))
    if same:
        assert not found
    for difference in found:
        assert difference.old != difference.new
        assert "\n" not in str(difference)


@given(st.dictionaries(st.text(), st.integers()))
def test_the_order_of_a_dict_is_no_content(made: dict[str, int]) -> None:
    assert content_of(made).digest == content_of(dict(reversed(made.items()))).digest


@given(values)
def test_a_content_reads_as_one_line_of_bounded_length(value: Any) -> None:
    text = show(content_of(value).tree)
    assert "\n" not in text
    assert len(text) <= 120


def test_the_hash_seed_is_no_content() -> None:
    """A pickle of a set of strings follows the hash seed; its content does not."""
    code = (
        "from cloudburst_nb.content import content_of\n"
        "print(content_of([{'alpha', 'beta', 'gamma', ('x', 1)}, {'k': frozenset('abc')}]).digest)"
    )
    digests = {
        subprocess.run(
            [sys.executable, "-c", code],
            env={**os.environ, "PYTHONHASHSEED": seed, "PYTHONPATH": os.pathsep.join(sys.path)},
            capture_output=True,
            text=True,
            check=True,
        ).stdout
        for seed in ("1", "2")
    }
    assert len(digests) == 1


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (1, 1.0),
        (1, True),
        ([1], (1,)),
        ({1}, frozenset({1})),
        (b"a", "a"),
        (np.int64(1), 1),
        (np.zeros(2), np.zeros((1, 2))),
        (np.zeros(2), np.zeros(2, "f4")),
        (Point(1, 2), Point(1, 3)),
        (2**80, 2**81),
        (ValueError("a"), ValueError("b")),
        (ValueError("a"), TypeError("a")),
        (decimal.Decimal("1.5"), decimal.Decimal("1.50")),
        (datetime.date(2020, 1, 1), datetime.date(2020, 1, 2)),
        (collections.deque([1]), collections.deque([2])),
        (lambda x: x + 1, lambda x: x + 2),
        (bytes(2000), bytes(2001)),
    ],
)
def test_values_that_differ_have_different_contents(one: Any, other: Any) -> None:
    trees = content_of(one).tree, content_of(other).tree
    assert content_of(one).digest != content_of(other).digest
    found = list(differences(*trees))
    assert found
    assert all(difference.old != difference.new for difference in found)


def test_equal_objects_have_equal_contents() -> None:
    slotted = Slotted()
    slotted.a = 3
    for make in (
        lambda: Point(1, np.arange(2000)),
        lambda: collections.Counter("abca"),
        lambda: [math.nan, np.array([math.nan])],
        lambda: slotted,
        lambda: np.array([1, "a", None], dtype=object),
        lambda: np.arange(3, dtype=">i4"),
    ):
        assert content_of(make()).digest == content_of(make()).digest
    assert content_of(0.0).digest == content_of(-0.0).digest
    assert content_of(np.arange(3, dtype=">i4")).digest == content_of(np.arange(3, dtype="<i4")).digest


def test_a_value_whose_parts_refer_to_each_other_does_not_take_for_ever(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("cloudburst_nb.content.PARTS_MAX", 10_000)
    doubled: list[Any] = []
    for _ in range(90):
        doubled = [doubled, doubled]
    friends = [types.SimpleNamespace(friends=[]) for _ in range(30)]
    for friend in friends:
        friend.friends = list(friends)
    assert content_of(doubled).tree[0] == "graph"
    assert content_of(friends[0]).tree[0] == "graph"
    assert content_of([[]] * 9_000).tree == ["list", [["list", []]] * 9_000]


def test_what_a_cell_shows_of_a_plot_is_not_followed_through_its_whole_figure(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("cloudburst_nb.content.PARTS_MAX", 10_000)
    axes = Figure().subplots(subplot_kw={"projection": "3d"}), Figure().subplots()
    shown = [*axes[1].plot([1, 2]), *axes, axes[1].bar([1], [2])]
    names = ["lines.Line2D", "axes3d.Axes3D", "axes._axes.Axes", "container.BarContainer"]
    tree = content_of(shown, Lasting()).tree
    assert [part[0] for part in tree[1]] == ["opaque"] * 4
    assert all(part[1].endswith(name) for part, name in zip(tree[1], names, strict=True))


def plotted(last: float, colour: str = "red") -> Figure:
    figure = Figure()
    figure.subplots().plot([0, last], color=colour)
    return figure


def test_a_figure_that_a_function_returned_is_made_of_what_it_shows(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cloudburst_nb.content.PARTS_MAX", 10_000)
    for part in (lambda figure: [figure], lambda figure: figure.axes):
        contents = [content_of(part(decode(encode(plotted(last))))) for last in (1, 2)]
        assert content_of(part(plotted(1))).digest == contents[0].digest
        assert "2.0" in str(list(differences(contents[0].tree, contents[1].tree)))


@pytest.mark.parametrize(
    "made",
    [
        lambda text: re.compile(text),
        lambda text: re.compile(text).match,
        lambda text: {text: 1}.get,
        lambda text: np.random.default_rng(len(text)).normal,
    ],
)
def test_what_is_written_in_c_is_made_of_what_it_refers_to(made: Callable[[str], Any]) -> None:
    assert content_of(made("a")).digest == content_of(decode(encode(made("a")))).digest
    assert content_of(made("a")).digest != content_of(made("bb")).digest


def test_a_styled_table_is_the_same_whatever_name_it_has_drawn(monkeypatch: pytest.MonkeyPatch) -> None:
    class Styler:
        def __init__(self, data: int, uuid: str) -> None:
            self.data, self.uuid = data, uuid

    monkeypatch.setitem(sys.modules, "pandas.io.formats.style", types.SimpleNamespace(Styler=Styler))  # type: ignore[arg-type]
    table = Styler(1, "a")
    assert content_of(table).digest == content_of(Styler(1, "b")).digest != content_of(Styler(2, "a")).digest
    assert table.uuid == "a"


def test_each_of_two_values_is_kept_that_differ_in_more_than_their_contents(tmp_path: Path) -> None:
    (tmp_path / "values").mkdir()
    keeper = Keeper(Log(tmp_path))
    red, blue = (keeper.value(encode(plotted(1, colour))) for colour in ("red", "blue"))
    assert red.digest == blue.digest
    assert red.parts != blue.parts
    assert keeper.value(encode([0.5] * 1000)) is keeper.value(encode([0.5] * 1000))


def test_a_dict_is_kept_in_its_own_order_beside_one_in_another(tmp_path: Path) -> None:
    (tmp_path / "values").mkdir()
    keeper, record = Keeper(Log(tmp_path)), Record(Files(tmp_path), Head())
    orders = [list(range(1000)), list(reversed(range(1000)))]
    kept = [keeper.value(encode(dict.fromkeys(order))) for order in orders]
    assert kept[0].digest == kept[1].digest
    assert [list(decode(record.value(each))) for each in kept] == orders


def test_a_long_value_that_comes_again_is_not_looked_into_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "values").mkdir()
    keeper, looked = Keeper(Log(tmp_path)), Mock(wraps=content_of)
    monkeypatch.setattr("cloudburst_nb.records.keeping.content_of", looked)
    for _ in range(3):
        keeper.value(encode([0.5] * 1000))
    assert looked.call_count == 1


class Lying:
    """A hold on buffers, as if they lay in shared memory."""

    def __init__(self, buffers: list[memoryview]) -> None:
        self.buffers = buffers

    def views(self, offset: int, lengths: list[int]) -> list[memoryview]:
        return [buffer.toreadonly() for buffer in self.buffers]

    def copies(self, nbytes: int) -> bool:
        return False


def lying(buffers: list[memoryview], segment: int, generation: int = 1) -> Shared:
    shared = Shared("arena", segment, generation, 0, [len(buffer) for buffer in buffers])
    shared.__dict__["_held"] = Lying(buffers)
    return shared


@pytest.fixture
def keeper(tmp_path: Path) -> Keeper:
    (tmp_path / "values").mkdir()
    return Keeper(Log(tmp_path))


@pytest.fixture
def hashed(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """The length of all that a digest is taken of."""
    lengths: list[int] = []

    def noted(data: bytes, digest_size: int) -> Any:
        lengths.append(len(data))
        return hashlib.blake2b(data, digest_size=digest_size)

    monkeypatch.setattr("cloudburst_nb.content.blake2b", noted)
    return lengths


def test_a_long_set_that_is_read_again_is_not_looked_into_again(
    keeper: Keeper, monkeypatch: pytest.MonkeyPatch
) -> None:
    looked = Mock(wraps=content_of)
    monkeypatch.setattr("cloudburst_nb.records.keeping.content_of", looked)
    sizes = [1000, 1000, 1001, 1000]
    kept = [
        keeper.lattice(delta(set(range(size)), None, 1, "e1"), {"node": read})
        for read, size in enumerate(sizes)
    ]
    assert looked.call_count == 2
    assert [(each.value.digest, each.version) for each in kept if each] == [
        (content_of(set(range(size))).digest, {"node": read}) for read, size in enumerate(sizes)
    ]


def test_a_lattice_in_shared_memory_is_looked_into_once_for_each_place(
    keeper: Keeper, hashed: list[int]
) -> None:
    def read(number: int) -> str:
        value = encode(np.full(10_000, number))
        kept = keeper.lattice(Atomic(1, "e1", Value(value.data, [], lying(value.buffers, 1, number))))
        assert kept is not None
        return kept.value.digest

    first = read(1)
    hashed.clear()
    assert read(1) == first
    assert sum(hashed) < 1000
    assert read(2) != first


@pytest.mark.parametrize("in_parts", [False, True])
def test_an_array_among_the_arguments_of_many_calls_is_hashed_once(
    keeper: Keeper, hashed: list[int], in_parts: bool
) -> None:
    table = np.arange(10_000.0)
    calls = [(table, np.full(1000, call if in_parts else 0), call) for call in range(5)]
    digests = []
    for call, args in enumerate(calls):
        value = encode(args)
        parts = [lying(value.buffers[:1], 1), lying(value.buffers[1:], 2, call)]
        shared = Shared.joined(parts) if in_parts else lying(value.buffers, 1)
        digests.append(keeper.value(Value(value.data, [], shared)).digest)
    assert hashed.count(table.nbytes) == 1
    assert digests == [content_of(args).digest for args in calls]


def test_a_segment_that_is_used_again_is_hashed_again(keeper: Keeper) -> None:
    for generation in range(2):
        value = encode(np.full(1000, generation))
        assert keeper.value(Value(value.data, [], lying(value.buffers, 1, generation))) == keeper.value(value)


class Part:
    """Is loaded as a view of its array."""

    def __init__(self, index: Any) -> None:
        self.index = index

    def __reduce__(self) -> Any:
        return operator.getitem, (np.arange(2000.0), self.index)


@pytest.mark.parametrize(
    "value",
    [
        np.arange(2000.0).reshape(40, 50),
        np.asfortranarray(np.arange(2000.0).reshape(40, 50)),
        np.arange(2000, dtype=">i4"),
        np.arange(2000).astype("datetime64[s]"),
        np.ones(2000, dtype=[("a", "<i2"), ("b", ">f8")]),
        [np.zeros(2000), np.ones(2000), np.ones(3), b"long" * 50_000],
        Part(slice(1000)),
        Part(slice(None, None, -1)),
    ],
    ids=lambda value: type(value).__name__,
)
def test_the_content_of_kept_arrays_does_not_depend_on_how_they_lie(keeper: Keeper, value: Any) -> None:
    assert keeper.value(encode(value)).digest == content_of(decode(encode(value))).digest


def test_what_cannot_be_looked_into_is_opaque_and_no_error() -> None:
    class Refuses:
        def __reduce_ex__(self, protocol: Any) -> Any:
            raise RuntimeError("no")

    deep: Any = 0
    for _ in range(5000):
        deep = [deep]
    assert content_of(deep).digest == content_of(deep).digest
    assert content_of(threading.Lock()).tree == ["opaque", "_thread.lock"]
    assert content_of(Refuses()).tree[0] == "opaque"
    assert content_of([1, weakref.proxy(Refuses())]).tree == ["list", [1, ["opaque", "weakref.ProxyType"]]]


@pytest.mark.parametrize(
    ("old", "new", "told"),
    [
        (9, 27, "9 → 27"),
        (1, 1.0, "1 → 1.0"),
        (2**60, 2**60 + 1, f"{2**60} → {2**60 + 1}"),
        ({"id": np.int64(2**60)}, {"id": np.int64(2**60 + 1)}, "['id']: "),
        ({"a": [1, {"b": 2}]}, {"a": [1, {"b": 3}]}, "['a'][1]['b']: 2 → 3"),
        ([1, 2], [1, 2, 3], "[2]: nothing → 3"),
        ({"a": 1}, {"b": 1}, "['a']: 1 → nothing"),
        ({"x", "y"}, {"y", "z"}, "'x' → 'z'"),
        (Point(1, "a"), Point(1, "b"), ".y: 'a' → 'b'"),
        (np.zeros((2, 3)), np.eye(2, 3), "[0, 0]: 0.0 → 1.0 (2 of 6 elements differ, by at most 1)"),
        (np.zeros(2), np.zeros(3), "array of shape (2,), float64: 0.0, 0.0 → array of shape (3,), float64"),
        ("a\nlong text\n" * 20, "a\nlong test\n" * 20, "…'long text'… → …'long test'…"),
        (None, [1], "None → [1]"),
        (np.array([("a", 1)], "O,i"), np.array([("b", 1)], "O,i"), "[0][0]: 'a' → 'b'"),
        (np.array(["blob", "a", 1], "O"), np.array(["blob", "a", 2], "O"), "[2]: 1 → 2"),
    ],
)
def test_a_difference_says_where_and_what(old: Any, new: Any, told: str) -> None:
    first = next(differences(content_of(old).tree, content_of(new).tree))
    assert str(first).startswith(told)


def test_long_arrays_are_compared_element_by_element_where_their_data_is_at_hand() -> None:
    old, new = np.zeros(10_000), np.zeros(10_000)
    new[77] = 2.5
    contents = content_of(old), content_of(new)
    blobs = contents[0].blobs.__getitem__, contents[1].blobs.__getitem__
    [difference] = differences(contents[0].tree, contents[1].tree, blobs=blobs)
    assert str(difference) == "[77]: 0.0 → 2.5 (1 of 10,000 elements differ, by at most 2.5)"
    [by_digest] = differences(contents[0].tree, contents[1].tree)
    assert by_digest.old != by_digest.new


@given(st.floats(allow_nan=False, allow_infinity=False, width=32), st.floats(0, 0.01))
def test_numbers_within_the_tolerance_are_one(number: float, share: float) -> None:
    other = number * (1 + share)
    tolerance = Tolerance(relative=0.011)
    for made in (lambda x: x, lambda x: [x], np.float64, lambda x: np.array([x, 1.0])):
        assert not list(differences(content_of(made(number)).tree, content_of(made(other)).tree, tolerance))


def test_a_tolerance_does_not_forgive_more() -> None:
    tolerance = Tolerance(relative=0.1, absolute=0.5)
    assert not list(differences(1, 1.4, tolerance))
    assert list(differences(10, 12, tolerance))
    assert list(differences(["float", "nan"], 1.0, tolerance))
    assert list(differences(["float", "inf"], 1e300, tolerance))
    assert not list(differences(["float", "nan"], ["float", "nan"], tolerance))
    assert list(differences(True, 1.0, tolerance)), "a truth value is no number"
    old, new = np.array([1.0, np.nan, 3.0]), np.array([1.05, np.nan, 9.0])
    [difference] = differences(content_of(old).tree, content_of(new).tree, tolerance)
    assert difference.path == "[2]"
    assert "1 of 3" in difference.new


@pytest.mark.parametrize("part", [b"data", np.zeros(3)])
def test_what_goes_wrong_amid_plain_data_does_not_make_it_opaque(
    part: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("cloudburst_nb.content.Walk._data", Mock(side_effect=MemoryError))
    with pytest.raises(MemoryError):
        content_of([{"a": part}])


def test_a_numpy_that_another_thread_is_importing_is_none_yet(monkeypatch: pytest.MonkeyPatch) -> None:
    value = decimal.Decimal("1.5")
    expected, shown = content_of(value), preview(value)
    monkeypatch.setitem(sys.modules, "numpy", types.ModuleType("numpy"))
    assert content_of(value) == expected
    assert preview(value) == shown


def test_a_table_that_many_rows_refer_to_is_looked_into_once_and_counts_as_copies_would() -> None:
    table = {str(number): number for number in range(100)}
    shared, copied = content_of([table, table]), content_of([table, table.copy()])
    assert shared.tree[1][0] is shared.tree[1][1]
    assert shared.digest == copied.digest


def test_a_long_list_that_leads_back_does_so_wherever_it_stands() -> None:
    whole: list[object] = []
    inner = [whole] * 100
    whole += [inner, [inner]]
    _, root, entries = content_of(whole).tree
    near, around = entries[root[1]][1]
    assert entries[near[1]] == ["list", [root] * 100]
    assert entries[around[1]] == ["list", [near]]


@pytest.mark.parametrize(
    "draw",
    [
        lambda axes, words: axes.bar(words, [1, 2]),
        lambda axes, words: axes.barh(words, [1, 2]),
        lambda axes, words: axes.set_xticks([0, 1], words),
        lambda axes, words: axes.table([words]),
        lambda axes, words: axes.figure.text(0, 0, words[0]),
        lambda axes, words: axes.figure.supxlabel(words[0]),
        lambda axes, words: axes.figure.legend(axes.plot([[1, 2]]), words),
        lambda axes, words: axes.set_xticks([0, 1 / ord(words[0][0]), 1], "abc"),
        lambda axes, words: axes.figure.add_subplot(projection="3d").set_zlabel(words[0]),
    ],
    ids=["bars", "lying bars", "ticks", "table", "text", "label", "legend", "places of ticks", "third axis"],
)
def test_the_words_of_a_figure_are_part_of_what_it_shows(draw: Callable[..., object]) -> None:
    def digest(words: list[str], inches: float) -> str:
        figure = Figure((inches, inches))
        draw(figure.subplots(), words)
        return content_of(figure).digest

    assert digest(["cat", "dog"], 2) == digest(["cat", "dog"], 9) != digest(["dog", "cat"], 2)


def test_long_floats_are_told_apart() -> None:
    assert len({content_of(kind(x)).digest for kind in (np.longdouble, np.clongdouble) for x in (1, 2)}) == 4


@pytest.mark.parametrize("text", ["0xcbf43926", "sum 0x9e3779b97f4a7c15", "colour 0xff8800"])
def test_a_number_in_hexadecimal_is_not_taken_for_an_address(text: str) -> None:
    assert plain(text) == text


@pytest.mark.parametrize("text", ["<A object at {}>", "<function f at {} of 3>", "<Handle {}>"])
@pytest.mark.parametrize("address", ["0x2a5b3c0", "0x104e8f2d0", "0x7f3a5b6c7d8e"])
def test_an_address_is_no_part_of_a_text(text: str, address: str) -> None:
    assert plain(text.format(address) + " and 0x7f3a5b6c7d8e") == text.format("0x…") + " and 0x…"


@pytest.mark.parametrize(
    ("kind", "form", "counts"),
    [
        ("text/markdown", "*{}*", True),
        ("text/html", "<b>{}</b>", True),
        ("text/html", "<script>draw({})</script>", False),
    ],
)
def test_what_is_displayed_without_a_plain_text_is_compared_by_its_markup(
    kind: str, form: str, counts: bool
) -> None:
    one, other = (shown_of([new_output("display_data", {kind: form.format(x)})]) for x in (1, 2))
    assert (one != other) == counts
