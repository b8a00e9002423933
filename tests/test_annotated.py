"""Annotations on their way to another process: also those that name what is not there."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

import pytest

from cloudburst_nb.packaging import pack
from cloudburst_nb.sameness import fingerprint
from tests.packing import cell, elsewhere

late = pytest.mark.skipif(sys.version_info < (3, 14), reason="annotations are looked up where they stand")

NODE = """
    import dataclasses, typing

    def first(nodes: list[Node], cloudburst: Missing = None) -> Node | None:
        return Node(1, nodes[0])

    @dataclasses.dataclass
    class Node:
        value: int
        next: Node | None = None
        other: Missing = None

    def types(): return [str(field.type) for field in dataclasses.fields(Node)]
    """


def test_a_class_keeps_its_annotations(tmp_path: Path) -> None:
    names = cell(
        """
        import typing
        class Options:
            size: int
            name: str = "x"
        class Row(typing.NamedTuple):
            key: int
        def hints(): return [str(typing.get_type_hints(kind)) for kind in (Options, Row)]
        """
    )
    packed = pack(names["hints"])
    assert fingerprint(packed)
    assert elsewhere(packed.spec.payload, "f()", tmp_path) == [
        str({"size": int, "name": str}),
        str({"key": int}),
    ]


@late
def test_annotations_may_name_what_is_not_there(tmp_path: Path) -> None:
    names = cell(NODE)
    packed = pack(names["first"])
    assert packed.missing == []
    assert packed.spec.signature == "(nodes: 'list[Node]', cloudburst: 'Missing' = None) -> 'Node | None'"
    payload = packed.spec.payload
    assert elsewhere(payload, "[f([3]).next, f.__annotations__['return']]", tmp_path) == [3, "Node | None"]
    assert names["first"].__annotate__ is not None  # the user's own function stays as it is


@late
def test_a_dataclass_may_refer_to_itself(tmp_path: Path) -> None:
    packed = pack(cell(NODE)["types"])
    said = elsewhere(packed.spec.payload, "f()", tmp_path)
    assert said == ["<class 'int'>", "ForwardRef('Node | None')", "ForwardRef('Missing')"]


@late
def test_what_names_something_missing_is_unchanged_where_it_is() -> None:
    def digests(text: str) -> list[Any]:
        names = cell(text)
        return [fingerprint(pack(names[name])) for name in ("first", "types")]

    once = digests(NODE)
    assert all(once)
    assert digests("\n\n" + NODE) == once
    assert digests(NODE.replace("next: Node | None", "next: Node | int")) != once


@late
def test_a_struct_may_refer_to_itself(tmp_path: Path) -> None:
    names = cell(
        """
        import msgspec
        class Tree(msgspec.Struct):
            value: int
            left: Tree | None = None
        def read(text): return msgspec.json.decode(text, type=Tree)
        """
    )
    packed = pack(names["read"])
    expression = """f(b'{"value": 1, "left": {"value": 2}}').left.value"""
    assert elsewhere(packed.spec.payload, expression, tmp_path) == 2


def test_what_a_notebook_annotates_with_goes_along(tmp_path: Path) -> None:
    text = """
        import functools, typing
        from collections.abc import Callable
        P, R, Ts = typing.ParamSpec("P"), typing.TypeVar("R"), typing.TypeVarTuple("Ts")
        Metres = typing.NewType("Metres", int)

        def doubled(function: Callable[P, R]) -> Callable[P, R]:
            return lambda *args, **kwargs: 2 * function(*args, **kwargs)

        def first(length: Metres, *others: *Ts) -> Metres:
            return doubled(Metres)(length), Metres.__supertype__.__name__, Metres.__module__
        """
    packed = pack(cell(text)["first"])
    assert elsewhere(packed.spec.payload, "f(3)", tmp_path) == (6, "int", "__main__")
    assert fingerprint(packed) == fingerprint(pack(cell(text)["first"])) != ""
    assert fingerprint(packed) != fingerprint(pack(cell(text.replace('", int', '", float'))["first"]))


@pytest.mark.skipif(sys.version_info < (3, 12), reason="there is no such statement")
def test_aliases_of_types_go_along(tmp_path: Path) -> None:
    names = cell(
        """
        type Pair[T] = dict[str, T]
        type Tree = list[Tree] | int
        type Lost = list[Missing]
        def first(pair: Pair[int], tree: Tree, lost: Lost) -> str:
            return [Pair[int].__value__.__args__[0].__name__, *map(str, first.__annotations__.values())]
        """
    )
    said = elsewhere(pack(names["first"]).spec.payload, "f(2, 3, 4)", tmp_path)
    assert said[0] == "str"
    assert said[1].endswith("Pair[int]")  # from Python 3.15 on with its module
    assert said[2:] == ["ForwardRef('Tree')", "ForwardRef('Lost')", "<class 'str'>"]


def test_a_field_without_a_default_has_none_elsewhere(tmp_path) -> None:
    names = cell(
        """
        from dataclasses import dataclass, make_dataclass
        @dataclass
        class Point:
            x: int
            y: int = 1
        def f():
            return vars(make_dataclass("Deep", [("z", int, 2)], bases=(Point,))(0))
        """
    )
    assert elsewhere(pack(names["f"]).spec.payload, "f()", tmp_path) == {"x": 0, "y": 1, "z": 2}
