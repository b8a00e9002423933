"""Values whose parts refer to each other: one content exactly where no way through them tells them apart."""

from __future__ import annotations

import inspect
import os
import pickle
import subprocess
import sys
import weakref
from collections import Counter
from collections.abc import Callable
from itertools import product
from pathlib import Path
from random import Random
from typing import Any, TypeAlias
from unittest.mock import Mock

import msgspec
import networkx
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_nb import content
from cloudburst_nb.content import DEPTH_MAX, content_of, pack_tree
from cloudburst_nb.records.difference import EXACT, PATH_CHARACTERS_MAX, Tolerance, differences
from cloudburst_nb.records.inside import Lasting, Timings
from cloudburst_nb.records.showing import show

Plan: TypeAlias = list[tuple[int, str, list[int]]]
"""Of each node: its label, how it holds others, and which."""

HOLDERS: dict[str, Callable[[list[Any]], Any]] = {"list": list, "set": set, "keys": dict.fromkeys}


class Node:
    def __init__(self, label: Any = None, others: Any = None) -> None:
        self.label, self.others = label, others


def plans(count: int) -> st.SearchStrategy[Plan]:
    others = st.lists(st.integers(0, count - 1), max_size=3, unique=True)
    node = st.tuples(st.integers(0, 1), st.sampled_from(list(HOLDERS)), others)
    return st.lists(node, min_size=count, max_size=count)


any_plan = st.integers(1, 7).flatmap(plans)


def built(plan: Plan, random: Random) -> Node:
    """With up to three copies of each node, and what has no order in any."""
    copies = [[Node(label) for _ in range(random.randint(1, 3))] for label, _, _ in plan]
    for nodes, (_, holder, others) in zip(copies, plan, strict=True):
        for node in nodes:
            order = others if holder == "list" else random.sample(others, len(others))
            node.others = HOLDERS[holder]([random.choice(copies[other]) for other in order])
    return copies[0][0]


def unfolded(plan: Plan) -> list[int]:
    """Of each node, a number for all that is seen from there, further than there are nodes."""
    seen = [0] * len(plan)
    for _ in plan:
        views = [
            (label, holder, *(list if holder == "list" else sorted)(seen[other] for other in others))
            for label, holder, others in plan
        ]
        seen = [views.index(view) for view in views]
    return seen


def told(old: Any, new: Any, tolerance: Tolerance = EXACT) -> list[str]:
    """The differences of contents that were kept in a record."""
    mine, theirs = (msgspec.msgpack.decode(pack_tree(content_of(each).tree)) for each in (old, new))
    return [str(each) for each in differences(mine, theirs, tolerance)]


def grid(side: int, holder: Callable[[list[Node]], Any] = list, labels: Any = None) -> Node:
    nodes = {place: Node((labels or {}).get(place, 0.0)) for place in product(range(side), repeat=2)}
    for (x, y), node in nodes.items():
        around = [(x + 1, y), (x, y + 1), (x - 1, y), (x, y - 1)]
        node.others = holder([nodes[place] for place in around if place in nodes])
    return nodes[0, 0]


def chain(length: int, last: Any = None) -> Node:
    node = Node(last)
    for _ in range(length - 1):
        node = Node(None, node)
    return node


def doubled(times: int, innermost: Any = None) -> list[Any]:
    value = [innermost]
    for _ in range(times):
        value = [value, value]
    return value


def ring(around: Callable[[Node], Any]) -> Node:
    node = Node()
    node.others = around(node)
    return node


@given(any_plan, st.randoms(use_true_random=False))
def test_neither_copies_nor_the_order_of_insertion_are_content(plan: Plan, random: Random) -> None:
    assert content_of(built(plan, random)).digest == content_of(built(plan, random)).digest


@given(any_plan, st.randoms(use_true_random=False))
def test_nodes_have_one_content_exactly_if_no_way_tells_them_apart(plan: Plan, random: Random) -> None:
    seen = unfolded(plan)
    first = built(plan, random)
    for start in range(len(plan)):
        other = built(_begun_at(plan, start), random)
        is_same = seen[start] == seen[0]
        assert (content_of(first).digest == content_of(other).digest) == is_same
        assert (not told(first, other)) == is_same


def _begun_at(plan: Plan, start: int) -> Plan:
    turned = plan[start:] + plan[:start]
    return [(label, holder, [(n - start) % len(plan) for n in others]) for label, holder, others in turned]


@given(any_plan, st.randoms(use_true_random=False))
def test_a_graph_reads_as_one_line(plan: Plan, random: Random) -> None:
    text = show(content_of(built(plan, random)).tree)
    assert text.startswith(f"Node(label={plan[0][0]}, others=")
    assert len(text) <= 120


def test_the_hash_seed_is_no_content() -> None:
    code = (
        "from cloudburst_nb.content import content_of; from tests.test_entwined import *\n"
        "print(content_of([grid(6, set, {(2, 3): {'a', 'b', 'c'}}), {'x', 'y', 'z'}]).digest)"
    )
    path = os.pathsep.join([str(Path(__file__).parents[1]), *sys.path])
    digests = {
        subprocess.check_output(
            [sys.executable, "-c", code], env={**os.environ, "PYTHONHASHSEED": seed, "PYTHONPATH": path}
        )
        for seed in ("1", "2")
    }
    assert len(digests) == 1


def test_a_graph_of_networkx_is_the_same_when_it_has_travelled() -> None:
    graph = networkx.grid_2d_graph(4, 4)
    graph.edges[(0, 0), (0, 1)]["weight"] = 1  # it keeps this view, which refers to it
    other = pickle.loads(pickle.dumps(graph))
    assert content_of(graph).tree[0] == "graph"
    assert content_of(graph).digest == content_of(other).digest
    other.edges[(0, 0), (0, 1)]["weight"] = 2
    assert told(graph, other)[0] == "._adj[(0, 0)][(0, 1)]['weight']: 1 → 2"


def test_a_list_that_contains_itself() -> None:
    endless: list[Any] = []
    endless.append(endless)
    assert content_of(endless).tree == content_of([[endless]]).tree
    assert content_of(endless).tree == ["graph", ["link", 0], [["list", [["link", 0]]]]]
    assert show(content_of(endless).tree) == "[…]"
    assert told(endless, [[["link", 0]]]) == ["[0][0][1]: nothing → 0", "[0][0][0]: […] → 'link'"]


def closing_over(label: int) -> Callable[[], Any]:
    def itself() -> Any:
        return itself, label

    return itself


def with_objects(node: Node, label: int) -> Any:
    array = np.full(2, label, object)
    array[0] = node
    return array


@pytest.mark.parametrize(
    ("made", "path"),
    [
        (lambda label: grid(5, labels={(2, 1): label}), ".others[0].others[0].others[1].label"),
        (lambda label: doubled(25, label), "[0]" * 23),
        (lambda label: ring(lambda node: {"a": node, (1, 2): label}), ".others[(1, 2)]"),
        (lambda label: ring(lambda node: {node: label}), ".others(a value)"),
        (lambda label: ring(lambda node: {Node(label, node)}), ".others(an element).label"),
        (lambda label: ring(lambda node: ValueError(node, label)), ".others(args)[1]"),
        (lambda label: ring(lambda node: with_objects(node, label)), ".others[1]"),
        (
            lambda label: ring(lambda node: [node, np.ones(99), np.ones(999), {*range(999)}, label]),
            ".others[4]",
        ),
        (lambda label: ring(lambda node: [node, np.bytes_(bytes(range(256))), label]), ".others[2]"),
        (lambda label: ring(lambda node: np.array([(Node(label, node), 0)], "O,i")), ".others[0][0].label"),
        (lambda label: ring(lambda node: [weakref.proxy(Node()), node, label]), ".others[2]"),
        (closing_over, "(closure)"),
    ],
)
def test_a_difference_is_told_by_the_shortest_way_to_it(made: Callable[[int], Any], path: str) -> None:
    found = told(made(1), made(2))
    assert found[0].startswith(path)
    assert all(each.endswith(": 1 → 2") for each in found)
    assert not told(made(1), made(1))


def family(holder: Callable[[list[Node]], Any], ages: dict[int, float]) -> Node:
    return ring(lambda parent: holder([Node((ages.get(n, n + 0.5), n), parent) for n in range(50)]))


@pytest.mark.parametrize(("holder", "what"), [(set, "an element"), (dict.fromkeys, "a key")])
def test_of_many_without_an_order_the_one_that_changed_is_named(holder: Any, what: str) -> None:
    assert told(family(holder, {}), family(holder, {0: 99.5})) == [f".others({what}).label[0]: 0.5 → 99.5"]
    equal, near = (family(holder, {n: 1 - n * by for n in range(50)}) for by in (0.0, 1e-9))
    assert not told(equal, near, Tolerance(absolute=1e-6))


@pytest.mark.parametrize("tolerance", [EXACT, Tolerance(1e-9)])
@pytest.mark.parametrize("name", [float, lambda n: [n] * 300, lambda n: {"link": str(n)}])
def test_it_is_found_whatever_tells_the_others_apart(name: Any, tolerance: Tolerance) -> None:
    old, new = (
        ring(lambda parent, age=age: {Node([0 if n else age, name(n)], parent) for n in range(50)})
        for age in (0, 9)
    )
    assert told(old, new, tolerance) == [".others(an element).label[0]: 0 → 9"]


@pytest.mark.parametrize("length", [3, 300])
def test_those_with_arrays_are_paired_by_their_names_within_the_tolerance(length: int) -> None:
    def made(noise: float) -> Node:
        arrays = np.random.default_rng(0).random((8, length)) + noise
        return ring(lambda root: {Node((array, f"n{n}"), root) for n, array in enumerate(arrays)})

    mine, theirs = content_of(made(0.0)), content_of(made(1e-12))
    blobs = mine.blobs.__getitem__, theirs.blobs.__getitem__
    assert not [*differences(mine.tree, theirs.tree, Tolerance(absolute=1e-6), blobs)]
    assert len([*differences(mine.tree, theirs.tree, EXACT, blobs)]) == 8


def test_long_parts_that_are_as_they_were_are_not_gone_through(monkeypatch: pytest.MonkeyPatch) -> None:
    def made(score: int) -> Node:
        return ring(lambda root: [root, {f"word{n}": n for n in range(1000)}, score])

    monkeypatch.setattr("cloudburst_nb.records.difference.show", shown := Mock(wraps=show))
    assert told(made(1), made(2)) == [".others[2]: 1 → 2"]
    assert shown.call_count == 2


@pytest.mark.parametrize("length", [95, 500])
def test_the_end_of_a_chain_counts_where_little_of_the_stack_is_left(length: int) -> None:
    limit = sys.getrecursionlimit()
    sys.setrecursionlimit(len(inspect.stack(0)) + 300)
    try:
        found = told(chain(length, 1), chain(length, 2))
    finally:
        sys.setrecursionlimit(limit)
    assert [each[-12:] for each in found] == ["label: 1 → 2"]


def test_a_hook_that_calls_itself_for_ever_makes_only_its_object_opaque() -> None:
    class Endless:
        def __getattr__(self, name: str) -> Any:
            return self.missing

        def __reduce__(self) -> Any:
            return self.missing

    tag, (first, second) = content_of([1, Endless()]).tree
    assert (tag, first, second[0]) == ("list", 1, "opaque")


def test_keys_with_one_content_are_all_compared() -> None:
    one, other = Node(), Node()
    assert told({one: 1, other: 2}, {one: 0, other: 2}) == ["[Node(label=None, others=None)]: 1 → 0"]
    assert not told({one: 1, other: 2}, {other: 2, one: 1})
    assert content_of({one: 1, other: 2}).digest == content_of({other: 2, one: 1}).digest


def test_short_keys_and_elements_are_named_beside_long_ones() -> None:
    long = tuple(range(200))
    old, new = (ring(lambda node, k=k: [node, {long: 0, k: 1, "m": 2}, {long, k, "m"}]) for k in "az")
    assert told(old, new) == [
        ".others[1]['a']: 1 → nothing",
        ".others[1]['z']: nothing → 1",
        ".others[2]: 'a' → 'z'",
    ]


def test_a_way_back_is_not_shown_again() -> None:
    root = ring(lambda parent: [Node(1, parent), Node(2, parent)])
    assert show(content_of(root).tree) == (
        "Node(label=None, others=[Node(label=1, others=…), Node(label=2, others=…)])"
    )


def test_of_what_tells_of_times_only_what_lasts_is_in_a_graph() -> None:
    one, same, other = (
        content_of(ring(lambda node, each=each: [node, Timings(each)]), Lasting())
        for each in ({"nodes": {"f": 1}}, {"nodes": {"f": 2}}, {"nodes": {"g" * 300: 1}})
    )
    assert one.digest == same.digest
    assert [each.path for each in differences(one.tree, other.tree)] == [".others[1][1][0]"]


def test_long_scalars_in_a_graph_are_told_apart() -> None:
    old, new = (ring(lambda node, end=end: [node, np.bytes_(b"a" * 300 + end)]) for end in (b"x", b"y"))
    assert told(old, new)


def test_numbers_in_a_graph_are_compared_with_the_tolerance() -> None:
    old, near, far = (grid(5, labels={(3, 3): label}) for label in (0.0, 0.001, 0.1))
    assert not told(old, near, Tolerance(absolute=0.01))
    assert told(old, far, Tolerance(absolute=0.01))[0].endswith("0.0 → 0.1")


def test_the_end_of_a_long_chain_counts_and_the_way_there_is_told_in_short() -> None:
    [found] = told(chain(5_000, 1), chain(5_000, 2))
    assert found.endswith(".others.others.label: 1 → 2")
    assert len(found) < 2 * PATH_CHARACTERS_MAX
    assert told(chain(DEPTH_MAX), chain(DEPTH_MAX + 1))[0].endswith("None → Node(label=None, others=None)")


@pytest.mark.parametrize("deeper", range(DEPTH_MAX - 42, DEPTH_MAX - 39))
def test_a_shared_part_is_too_deep_exactly_where_a_copy_would_be(deeper: int) -> None:
    shared = chain(40)
    assert content_of([shared, chain(deeper, shared)]) == content_of([chain(40), chain(deeper, chain(40))])


def test_a_value_is_a_tree_while_there_is_room_and_opaque_if_there_is_none_for_a_graph(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(content, "PARTS_MAX", 1_000)
    assert content_of([[]] * 999).tree == ["list", [["list", []]] * 999]
    assert content_of([[]] * 1_000).tree[0] == "graph"
    assert [content_of(doubled(times)).tree[0] for times in (8, 9)] == ["list", "graph"]
    assert content_of([[] for _ in range(1_000)]).tree == ["opaque", "list"]
    monkeypatch.setattr("cloudburst_nb.entwined.PACKED_BYTES_MAX", 1_000)
    assert content_of(grid(9)).tree == ["opaque", f"{__name__}.Node"]


def clique(count: int) -> Node:
    nodes = [Node() for _ in range(count)]
    for node in nodes:
        node.others = list(nodes)
    return nodes[0]


@pytest.mark.parametrize(
    ("made", "parts"),
    [
        (lambda: grid(40), 3_200),
        (lambda: grid(40, set), 3_200),
        (lambda: chain(3_000), 3_000),
        (lambda: doubled(90), 90),
        (lambda: clique(30), 60),
    ],
    ids=["grid", "grid of sets", "chain", "doubled", "clique"],
)
def test_the_work_grows_with_the_parts_and_not_with_the_ways_to_them(
    made: Callable[[], Any], parts: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    work: Counter[str] = Counter()
    look = content.Walk._look
    monkeypatch.setattr(content.Walk, "_look", lambda *given: work.update(["looks"]) or look(*given))
    monkeypatch.setattr(content, "pack_tree", packs := Mock(wraps=pack_tree))
    assert content_of(made()).tree[0] == "graph"
    assert work["looks"] < 3 * parts + 2 * DEPTH_MAX
    assert packs.call_count < 40 * parts


def test_a_set_may_have_one_content_twice() -> None:
    assert told({Node(1)}, {Node(1), Node(1)}) == ["nothing → Node(label=1, others=None)"]
