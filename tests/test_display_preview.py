"""Values at a glance: bounded, and safe from what a value's own methods do."""

from __future__ import annotations

import collections
import dataclasses
import sys
import tracemalloc
from typing import Any, NamedTuple

import numpy as np
import pytest
from matplotlib.figure import Figure

from cloudburst_nb.display import preview as module
from cloudburst_nb.display.preview import preview
from tests.showing import read


class Rich:
    """Shows itself by the methods that it is given."""

    def __new__(cls, **methods: Any) -> Any:
        made = {name: (lambda self, data=data: data) for name, data in methods.items()}
        return type("Rich", (), {**made, "__repr__": lambda self: "plainly"})()


def test_small_values_are_themselves() -> None:
    assert read(preview(None)) == "None"
    assert read(preview({"a": [1, 2]})) == "{'a': [1, 2]}"
    assert read(preview("<b>")) == "'<b>'"


@pytest.mark.parametrize(
    ("value", "said"),
    [
        ("x" * 1_000_000, "str of 1,000,000 characters"),
        (b"x" * 1_000_000, "bytes of 1,000,000 bytes"),
        (list(range(100_000)), "list of 100,000 elements"),
        ({number: number for number in range(1000)}, "dict of 1,000 elements"),
    ],
)
def test_large_values_are_cut_and_say_how_large_they_are(value: object, said: str) -> None:
    html = preview(value)
    assert said in read(html)
    assert len(html) < 2 * module.TEXT_CHARACTERS_MAX


def test_words_about_a_value_and_the_value_are_apart() -> None:
    assert "elements</span> <code" in preview(list(range(100)))


def test_a_deep_value_and_a_long_repr_are_cut() -> None:
    nested: list[Any] = []
    for _ in range(sys.getrecursionlimit()):
        nested = [nested]
    assert read(preview(nested)) == "[[[[[...]]]]]"
    assert len(preview(Rich(__str__="x"))) < 100
    assert len(preview(np.ma.masked_array(np.arange(10**6)))) < 3 * module.TEXT_CHARACTERS_MAX


def test_an_array_says_its_shape_and_type() -> None:
    said = read(preview(np.zeros((100, 64), dtype=np.float32)))
    assert said.startswith("ndarray of shape (100, 64), float32, 25.6 KB [[0., 0., 0., ..., 0., 0., 0.]")
    assert read(preview(np.array([1, 2]))) == "ndarray of shape (2,), int64, 16 B [1, 2]"
    for dimensions in range(2, 6):  # its end is shown, too
        assert preview(np.full((9,) * dimensions, -0.123456789)).endswith("]" * dimensions + "</pre>")


def test_of_an_array_with_very_many_axes_that_is_all() -> None:
    assert read(preview(np.zeros((2,) * 14))).endswith("float64, 131 KB")


def test_a_figure_is_a_picture() -> None:
    figure = Figure(figsize=(1, 1))
    figure.add_subplot()
    assert preview(figure).startswith('<img alt="figure" src="data:image/png;base64,')


def test_an_object_that_shows_itself_does() -> None:
    assert "<table><tr><td>1</td></tr></table>" in preview(
        Rich(_repr_html_="<table><tr><td>1</td></tr></table>")
    )
    assert 'src="data:image/png;base64,' in preview(Rich(_repr_png_=b"PNG"))
    assert 'src="data:image/png;base64,' in preview(Rich(_repr_png_=(b"PNG", {"width": 3})))
    assert 'src="data:image/svg+xml;base64,' in preview(Rich(_repr_svg_="<svg/>"))
    assert 'src="data:image/jpeg;base64,' in preview(Rich(_repr_mimebundle_={"image/jpeg": b"JPG"}))


def test_one_that_shows_too_much_or_nothing_is_shown_as_text() -> None:
    assert read(preview(Rich(_repr_html_="x" * (module.HTML_CHARACTERS_MAX + 1)))) == "plainly"
    assert read(preview(Rich(_repr_png_=b"x" * (module.IMAGE_BYTES_MAX + 1)))) == "plainly"
    assert read(preview(Rich(_repr_html_=None, _repr_png_=None))) == "plainly"


def test_a_method_that_raises_is_passed_over() -> None:
    class Bad:
        def _repr_html_(self) -> str:
            raise RuntimeError("no")

        def __repr__(self) -> str:
            raise RuntimeError("no")

    assert read(preview(Bad())).startswith("<Bad instance at")


def test_a_class_is_not_asked_for_what_its_objects_show() -> None:
    assert "Figure" in read(preview(Figure))


def test_a_dict_is_shown_in_its_own_order() -> None:
    assert read(preview({"b": 1, "a": {3: 1, 2: 2}})) == "{'b': 1, 'a': {3: 1, 2: 2}}"
    assert read(preview(collections.Counter("abb"))) == "Counter({'b': 2, 'a': 1})"
    assert "Counter({0: None, 1: None" in read(preview(collections.Counter(dict.fromkeys(range(99)))))


@pytest.mark.parametrize(
    "kind", [dict, set, frozenset, collections.OrderedDict, collections.Counter, collections.defaultdict]
)
def test_of_a_large_value_only_what_is_shown_is_looked_at(kind: Any) -> None:
    looks: list[object] = []

    class Key:
        def __repr__(self) -> str:
            looks.append(self)
            return "key"

        def __lt__(self, other: object) -> bool:
            looks.append(self)
            return False

    many = {Key(): 1 for _ in range(1000)}
    assert "{key" in read(preview(kind(int, many) if kind is collections.defaultdict else kind(many)))
    assert len(looks) < 100


@pytest.mark.parametrize("kind", [bytes, bytearray])
def test_many_bytes_are_not_all_made_text(kind: Any) -> None:
    value = [kind(b"first" + bytes(1_000_000) + b"last")]
    tracemalloc.start()
    try:
        text = module.text_of(value)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert ("b'first" in text, "last'" in text) == (True, True)
    assert peak < 1_000_000


class Pair(NamedTuple):
    first: Any
    second: Any = None


@dataclasses.dataclass
class Outcome:
    rows: Any
    secret: str = dataclasses.field(default="kept", repr=False)


@dataclasses.dataclass
class Spoken(Outcome):
    def __repr__(self) -> str:
        return "its own"


@pytest.mark.parametrize("around", [list, Pair, Outcome, lambda rows: {"a": rows, "b": rows}])
def test_what_is_not_shown_is_not_made_text(around: Any) -> None:
    asked = []

    class Leaf:
        def __repr__(self) -> str:
            asked.append(self)
            return "x" * 300

    value = around([[Leaf()] * 20] * 20)
    text = module.text_of(value)
    assert len(asked) == 7 + isinstance(value, dict)
    assert text.startswith(f"{repr(value)[: module.TEXT_CHARACTERS_MAX // 2]} … ")
    assert "x, ...], ...]" in text


@pytest.mark.parametrize("value", [Pair(1, "a"), Outcome([Pair(2)]), Spoken(1), Outcome, Pair])
def test_a_small_record_is_as_its_repr(value: object) -> None:
    assert module.text_of(value) == repr(value)


def test_what_is_named_after_much_else_is_shown() -> None:
    rows = [[1 / 3] * 20] * 20
    assert module.text_of(Pair(rows, [1, "best"])).endswith(", second=[1, 'best'])")
    assert module.text_of({"rows": rows, "score": 0.9}).endswith(", 'score': 0.9}")


def test_records_that_are_deep_or_odd_are_as_their_repr() -> None:
    turned = type("Turned", (Pair,), {"__iter__": lambda self: iter([9, 8])})
    nameless = type("Nameless", (Pair,), {"_fields": None})
    ring = Outcome([])
    ring.rows.append(ring)
    deep = {"a": {"b": [[Outcome({"runs": [Pair([1, 2])]})]]}}
    for value in (turned(1, 2), nameless(1, 2), ring, deep, Pair(type("array", (), {})())):
        assert module.text_of(value) == repr(value)
