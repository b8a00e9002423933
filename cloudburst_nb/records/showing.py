"""How a content reads: one line, much as Python writes the value.

Law: a content in (`content`), text out, bounded in length and depth.
"""

from __future__ import annotations

import ast
import sys
from collections.abc import Callable
from functools import partial
from typing import Any

from cloudburst_nb.content import Tree
from cloudburst_nb.entwined import followed, opened
from cloudburst_nb.tabular import ELEMENTS
from cloudburst_runtime.texts import sendable

SHOWN_CHARACTERS_MAX = 120
SHOWN_PARTS_MAX = 8
SHOWN_DEPTH_MAX = 4
MISSING = ["missing"]
"""Stands for what one of two contents does not have."""


def show(tree: Tree, characters_max: int = SHOWN_CHARACTERS_MAX) -> str:
    """A content as a line of text, much as Python writes the value.

    Examples
    --------
    >>> show(["dict", [["a", ["tuple", [1]]], ["b", ["set", ["x"]]]]])
    "{'a': (1,), 'b': {'x'}}"
    """
    root, entries = opened(tree)
    text = _shown(root, (), entries).replace("\n", " ")
    return text if len(text) <= characters_max else f"{text[: characters_max - 1]}…"


def _shown(tree: Tree, above: tuple[int, ...], entries: list[Tree]) -> str:
    """``above``: the identities of the trees that it is shown in."""
    tree = followed(tree, entries)
    if not isinstance(tree, list):
        return repr(tree)
    if len(above) >= SHOWN_DEPTH_MAX or id(tree) in above:
        return "…"
    tag, *rest = tree
    inner = partial(_shown, above=(*above, id(tree)), entries=entries)
    if tag in _BRACKETS:
        return _between(tag, [inner(part) for part in _first(rest[0])], len(rest[0]))
    if tag == "dict":
        pairs = [f"{inner(key)}: {inner(part)}" for key, part in _first(rest[0])]
        return f"{{{_with_more(pairs, len(rest[0]))}}}"
    if tag == "object":
        return _shown_object(rest[0], rest[1], inner, entries)
    if tag == "scalar":
        return f"{_dtype(rest[0])}({_shown(rest[1], above, entries)})"
    return _shown_leaf(tag, rest)


def _first(parts: list[Any]) -> list[Any]:
    return parts[:SHOWN_PARTS_MAX]


_BRACKETS = {"list": ("[", "]"), "tuple": ("(", ")"), "set": ("{", "}"), "frozenset": ("{", "}")}


def _between(tag: str, parts: list[str], count: int) -> str:
    opening, closing = _BRACKETS[tag]
    inner = _with_more(parts, count) + ("," if tag == "tuple" and count == 1 else "")
    if tag == "set" and not count:
        return "set()"
    return f"frozenset({{{inner}}})" if tag == "frozenset" else f"{opening}{inner}{closing}"


def _with_more(parts: list[str], count: int) -> str:
    return ", ".join(parts) + (f", … {count} in all" if count > len(parts) else "")


def _shown_object(
    kind: str, parts: list[list[Any]], inner: Callable[[Tree], str], entries: list[Tree]
) -> str:
    named = []
    for label, part in parts:
        if label == "args":
            named += [("", each) for each in _first(followed(part, entries)[1])]
        elif label == ELEMENTS:
            named.insert(0, ("", part))
        elif label != "made by":
            named.append(({".": f"{label[1:]}=", "[": f"{label[1:-1]}: "}.get(label[0], ""), part))
    shown = [name + inner(part) for name, part in _first(named)]
    return f"{kind.rpartition('.')[2]}({_with_more(shown, len(named))})"


def _shown_leaf(tag: str, rest: list[Any]) -> str:
    if tag == "array":
        shape, dtype, data = f"array of shape {tuple(rest[1])}", _dtype(rest[0]), _beginning(*rest)
        is_long = len(dtype) > SHOWN_CHARACTERS_MAX // 2  # of many fields: what follows would be cut off
        return f"{shape}{data}, {dtype}" if is_long else f"{shape}, {dtype}{data}"
    if tag in ("bytes", "bytearray"):
        data = rest[0]
        return repr(data) if isinstance(data, bytes) else f"{tag} of {data[2]:,}, {data[1][:8]}"
    if tag == "missing":
        return "nothing"
    if tag == "int":
        return str(int(rest[0], 16))
    if tag == "float":
        return str(rest[0])
    if tag == "complex":
        return f"complex({', '.join(_shown(part, (), []) for part in rest)})"
    if tag == "text":
        return repr(rest[0].decode("utf-8", "surrogatepass"))
    if tag == "code":
        return f"function {rest[0]} ({rest[1][:8]})"
    return f"<{rest[0]}>"


def _dtype(name: str) -> str:
    kinds = {"f": "float", "i": "int", "u": "uint", "c": "complex"}
    if len(name) > 2 and name[1] in kinds and name[2:].isdecimal():
        return f"{kinds[name[1]]}{8 * int(name[2:])}"
    return {"|b1": "bool", "|O": "object"}.get(name, name)


def _beginning(dtype: str, shape: list[int], data: Any) -> str:
    if not isinstance(data, bytes) or not data or len(shape) == 0:
        return f", {data[1][:8]}" if isinstance(data, list) and not are_contents(dtype, data) else ""
    found = array_of(dtype, [-1], data)
    if found is None:
        return ""
    shown = ", ".join(sendable(element_text(part)) for part in found[:SHOWN_PARTS_MAX])
    return f": {shown}{', …' if len(found) > SHOWN_PARTS_MAX else ''}"


def element_text(element: Any) -> str:
    """An element of an array; Python would make a mere number of a time in nanoseconds."""
    return str(element if element.dtype.kind in "mM" else element.item())


def array_of(dtype: str, shape: list[int], data: bytes | None) -> Any:
    """The array of a content; None if its data is not at hand, or its type cannot be read."""
    import numpy as np

    if data is None:
        return None
    try:
        if dtype[0] in "[{(":  # it has fields, and is written as NumPy prints it
            dtype = ast.literal_eval(dtype.replace("(numpy.record, ", "("))
        found = np.frombuffer(data, dtype).reshape(shape)
    except (TypeError, ValueError, SyntaxError):
        return None
    # Of fields within aligned ones the text does not say where they lie.
    names = found.dtype.names or ()
    is_vague = found.dtype.isalignedstruct and any(found[name].dtype.names for name in names)
    return None if is_vague or _is_beyond_unicode(found) else found


def _is_beyond_unicode(array: Any) -> bool:
    """Whether a number in its texts is no character: Python can make no text of that."""
    if array.dtype.names is not None:
        return any(_is_beyond_unicode(array[name]) for name in array.dtype.names)
    return array.dtype.kind == "U" and int(array.flatten().view("<u4").max(initial=0)) > sys.maxunicode


def are_contents(dtype: str, data: Any) -> bool:
    """Whether an array's data is a list of contents, not bytes or a blob: objects, or records with some."""
    return isinstance(data, list) and (dtype == "|O" or [*map(type, data)] != [str, str, int])


def kind_name(tree: Tree) -> str:
    """The type that a content is of."""
    if not isinstance(tree, list):
        return type(tree).__name__
    return str(tree[1] if tree[0] in ("object", "opaque") else tree[0])
