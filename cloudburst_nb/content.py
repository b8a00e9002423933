"""What a value is, whatever bytes it was pickled to: its *content*, and a digest of that.

Law: equal values have equal contents, in every process and under every hash seed; nothing here is executed
but the pickling hooks (``__reduce_ex__``) of the value's own classes. No pickle is ever compared: the order
of a set's elements in it follows the hash seed, and shared references leave marks that say nothing.

A content is a tree of None, bool, int, float, str and tagged lists, which msgpack can hold:

=================================  ====================================================================
``["list", […]]`` ``["tuple", …]`` the elements in order
``["set", […]]`` ``["frozenset"…]`` the elements' contents, sorted by their bytes
``["dict", [[key, value], …]]``    sorted by the bytes of the keys' contents, whatever the order of insertion
``["array", dtype, shape, data]``  little-endian, in C order; of object arrays a list of contents
``["scalar", dtype, value]``       a NumPy scalar
``["bytes", data]``                and where ``data`` is long, ``["blob", digest, length]`` for it
``["object", type, [[label, …]]]`` what ``__reduce_ex__`` says it is made of; attributes under their names;
                                   of a figure of matplotlib what it shows, of a tensor its elements, of a
                                   table its columns (`tabular`)
``["name", qualified name]``       a class, module or function that is imported
``["code", name, digest, […]]``    a function that is not: its code, its defaults, its closure
``["int", hex]`` ``["float", nan]`` ``["text", data]``  what msgpack has no form for
``["graph", root, entries]``       a whole value with a cycle, or too deep or vast as a tree: `entwined`
``["opaque", type]``               nothing is known but its type
=================================  ====================================================================
"""

from __future__ import annotations

import copyreg
import functools
import math
import types
from collections import OrderedDict
from collections.abc import Callable
from hashlib import blake2b
from typing import Any, NamedTuple

import msgspec

from cloudburst_nb import figures, tabular
from cloudburst_nb.capturing import by_reference
from cloudburst_nb.entwined import Part, TooLarge, graph_of
from cloudburst_nb.entwined import Tree as Tree
from cloudburst_nb.steady import steady, summary_of
from cloudburst_runtime import tensors
from cloudburst_runtime.imported import imported
from cloudburst_runtime.lattices.layers import encodable
from cloudburst_runtime.texts import sendable
from cloudburst_runtime.uncollected import uncollected
from cloudburst_runtime.values import type_name

BLOB_BYTES_MIN = 1024
"""Data of this size and more stands beside the tree, by its digest."""
LONG_ITEMS_MIN = 32
"""What has so many items, or parts in all, is not looked into again for each that refers to it."""
DEPTH_MAX = 100
DEEP_MIN = 8
"""So far down it may be the way there that has used the stack up, and not a hook: a graph takes none."""
PARTS_MAX = 1_000_000
"""The most containers and objects of a tree, which has a part once for each way to it, and of a graph, which
has it once. A value that is made of more is opaque."""
INTEGER_MAX = 2**63

_encoder = msgspec.msgpack.Encoder(enc_hook=encodable)
pack_tree = _encoder.encode


class Content(NamedTuple):
    """A value's content: its tree, and the long data that the tree names by digest."""

    tree: Tree
    blobs: dict[str, bytes]

    @property
    def digest(self) -> str:
        """Equal for equal contents, and different for different ones."""
        return digest_of(pack_tree(self.tree))


def digest_of(data: bytes | memoryview) -> str:
    """The name of some bytes: 32 hexadecimal digits.

    Examples
    --------
    >>> digest_of(b"")
    'cae66941d9efbd404e4d88758ea67670'
    """
    return blake2b(data, digest_size=16).hexdigest()


def content_of(value: object, walk: Walk | None = None) -> Content:
    """The content of a value; what cannot be looked into is opaque, and no error, as is what never ends.

    Parameters
    ----------
    value
        Anything.
    walk
        A new one, of a class that looks into some values otherwise.

    Examples
    --------
    >>> content_of({"b": 1, "a": (2.5, None)}).tree
    ['dict', [['a', ['tuple', [2.5, None]]], ['b', 1]]]
    >>> content_of({"x", "y"}).digest == content_of({"y", "x"}).digest
    True
    """
    walk = walk or Walk()
    try:
        return Content(uncollected(functools.partial(walk.whole, value)), walk.blobs)
    except TooLarge:
        return Content(["opaque", type_name(value)], {})


class _Known(NamedTuple):
    """A long part that was looked into."""

    tree: Tree
    parts: int
    depth: int  # down to here its tree has room
    value: object  # no other may get its identity


class Walk:
    """One pass over a value; a second, if it is no tree."""

    def __init__(self) -> None:
        self.blobs: dict[str, bytes] = {}
        self._above: list[int] = []
        self._left = PARTS_MAX
        self._known: dict[int, _Known] = {}
        self._holder: Part | None = None  # of a graph, the part that is looked into
        self._graph: dict[int, Part] = {}
        self._values: list[object] = []

    def whole(self, value: Any) -> Tree:
        """The tree of a value, or else its graph.

        Raises
        ------
        TooLarge
            If there is neither.
        """
        try:
            return self.tree(value)
        except TooLarge:
            self._known.clear()  # for its memory
        self._part(value)
        for each in self._values:  # it grows meanwhile
            self._holder = part = self._graph[id(each)]
            part.tree = self._look(each)
        return graph_of([*self._graph.values()], pack_tree)

    def _part(self, value: object) -> Part:
        part = self._graph.get(id(value))
        if part is None:
            if len(self._graph) >= PARTS_MAX:
                raise TooLarge
            part = self._graph[id(value)] = Part()
            self._values.append(value)
        return part

    def tree(self, value: Any) -> Tree:
        """The tree of one part; in a graph, what stands for it.

        Raises
        ------
        TooLarge
            If it contains itself, or there is no room for it.
        """
        simple = _SIMPLE.get(type(value))
        if simple is not None:
            return simple(value)
        if self._holder is not None:
            return self._holder.hold(self._part(value))
        known = self._known.get(id(value))
        if known is None or known.depth < len(self._above):
            return self._anew(value)
        self._left -= known.parts
        if self._left < 0:
            raise TooLarge
        return known.tree

    def _anew(self, value: Any) -> Tree:
        above, left = self._above, self._left
        if not left or len(above) >= DEPTH_MAX or id(value) in above:
            raise TooLarge
        self._left -= 1
        above.append(id(value))
        try:
            tree = self._look(value)
        finally:
            above.pop()
        parts = left - self._left
        if parts >= LONG_ITEMS_MIN or (type(value) in _CONTAINERS and len(value) >= LONG_ITEMS_MIN):
            depth = DEPTH_MAX - 1 if parts == 1 else len(above)
            self._known[id(value)] = _Known(tree, parts, depth, value)
        return tree

    def _look(self, value: Any) -> Tree:
        look_into = _CONTAINERS.get(type(value))
        if look_into is not None:
            return look_into(self, value)
        numpy = imported("numpy", "ndarray")
        if numpy is not None and type(value) is numpy.ndarray:
            return self._array(value)
        try:
            return self._other(value)
        except Exception as error:  # it cannot be pickled, or one of its hooks fails
            if isinstance(error, RecursionError) and len(self._above) >= DEEP_MIN:
                raise TooLarge from None
            return self._opaque(value)

    def _list(self, value: list[Any]) -> Tree:
        return ["list", [self.tree(part) for part in value]]

    def _tuple(self, value: tuple[Any, ...]) -> Tree:
        return ["tuple", [self.tree(part) for part in value]]

    def _set(self, value: set[Any] | frozenset[Any]) -> Tree:
        return [type(value).__name__, sorted((self.tree(part) for part in value), key=pack_tree)]

    def _dict(self, value: dict[Any, Any]) -> Tree:
        pairs = [[self.tree(key), self.tree(part)] for key, part in value.items()]
        by_key = {pack_tree(pair[0]): pair for pair in pairs}
        if len(by_key) < len(pairs):  # objects with one content are keys: their values give the order
            return ["dict", sorted(pairs, key=pack_tree)]
        return ["dict", [by_key[packed] for packed in sorted(by_key)]]

    def _bytes(self, value: bytes | bytearray) -> Tree:
        return [type(value).__name__, self._data(bytes(value))]

    def _data(self, data: bytes) -> Tree:
        if len(data) < BLOB_BYTES_MIN:
            return data
        digest = digest_of(data)
        self.blobs[digest] = data
        return ["blob", digest, len(data)]

    # ------------------------------------------------------------ all else

    def _other(self, value: Any) -> Tree:
        numpy = imported("numpy", "generic")
        if numpy is not None and isinstance(value, numpy.generic) and value.dtype.names is None:
            item = value.item()  # of a long float itself, for Python has none
            return ["scalar", value.dtype.str, str(item) if type(item) is type(value) else self.tree(item)]
        if isinstance(value, type | types.ModuleType) or _is_builtin_function(value):
            return ["name", _name(value)]
        if isinstance(value, types.FunctionType):
            return ["name", _name(value)] if by_reference(value) else self._function(value)
        return self._artist(value) if figures.is_drawing(value) else self._steady(value)

    def _steady(self, value: Any) -> Tree:
        """An object without how it happens to be stored, and without what is another in each run."""
        if (parts := tabular.parts_of(value)) is not None:
            return self._labelled(value, parts)
        if (summary := summary_of(value)) is not None:
            return self._labelled(value, [(tabular.ELEMENTS, summary)])
        tree = self._object(steady(value))
        if isinstance(value, OrderedDict) and tree[0] == "object":
            tree[2].append(["order", self.tree([*value])])
        return tree

    def _artist(self, value: Any) -> Tree:
        """Of a figure, or axes, what it shows; all else of matplotlib refers to its whole figure."""
        shown = figures.data_of(value)
        return self._opaque(value) if shown is None else self._with_parts(value, shown)

    def _with_parts(self, value: Any, parts: dict[str, Any]) -> Tree:
        return self._labelled(value, [(f".{name}", part) for name, part in parts.items()])

    def _labelled(self, value: Any, parts: tabular.Parts) -> Tree:
        return ["object", type_name(value), [[label, self.tree(part)] for label, part in parts]]

    def _array(self, value: Any) -> Tree:
        shape = list(value.shape)
        if value.dtype.hasobject:
            return ["array", _type_text(value), shape, [self.tree(part) for part in value.ravel().tolist()]]
        ordered = value.astype(value.dtype.newbyteorder("<"), copy=False)
        return ["array", _type_text(ordered), shape, self._elements(ordered)]

    def _elements(self, array: Any) -> Tree:
        return self._data(array.tobytes())

    def _function(self, value: types.FunctionType) -> Tree:
        cells = [self._cell(cell) for cell in value.__closure__ or ()]
        made = [self.tree(value.__defaults__), self.tree(value.__kwdefaults__), *cells]
        return ["code", value.__qualname__, code_digest(value.__code__), made]

    def _cell(self, cell: types.CellType) -> Tree:
        try:
            return self.tree(cell.cell_contents)
        except ValueError:  # it is empty
            return None

    def _object(self, value: Any) -> Tree:
        if (parts := tensors.described(value)) is not None:
            return self._with_parts(value, parts)
        reduce = copyreg.dispatch_table.get(type(value))  # of unions, of regular expressions
        made = value.__reduce_ex__(4) if reduce is None else reduce(value)
        if isinstance(made, str):
            return ["name", f"{type(value).__module__}.{made}"]
        return ["object", type_name(value), self._parts(*made)]

    def _opaque(self, value: Any) -> Tree:
        return ["opaque", type_name(value)]

    def _parts(
        self, maker: Any, args: Any, state: Any = None, items: Any = None, pairs: Any = None, _: Any = None
    ) -> list[list[Tree]]:
        parts: list[list[Tree]] = []
        if getattr(maker, "__name__", "") != "__newobj__":
            parts.append(["made by", self.tree(maker)])
        given = [part for part in args if not isinstance(part, type)]
        if given:
            parts.append(["args", self.tree(tuple(given))])
        slots = state[1] if isinstance(state, tuple) and len(state) == 2 and _is_dict(state[1]) else None
        if slots is not None:
            state = {**(state[0] or {}), **slots}
        if _is_dict(state) and all(isinstance(name, str) for name in state):
            parts += [[sendable(f".{name}"), self.tree(state[name])] for name in sorted(state)]
        elif state is not None:
            parts.append(["state", self.tree(state)])
        if items is not None:
            parts.append(["items", self.tree(list(items))])
        if pairs is not None:
            parts.append(["pairs", self.tree(dict(pairs))])
        return parts


def code_digest(code: types.CodeType) -> str:
    """A digest of what some code does: not of where it stands, or of the file that it came from."""
    constants = [
        code_digest(part) if isinstance(part, types.CodeType) else content_of(part).tree
        for part in code.co_consts
    ]
    return digest_of(pack_tree([code.co_code, list(code.co_names), list(code.co_varnames), constants]))


def _type_text(array: Any) -> str:
    return str(array.dtype.str if array.dtype.names is None else array.dtype)


def _name(value: Any) -> str:
    if isinstance(value, types.ModuleType):
        return value.__name__
    name = getattr(value, "__qualname__", type(value).__name__)
    module = getattr(value, "__module__", None)
    return name if module in (None, "builtins") else f"{module}.{name}"


def _is_builtin_function(value: object) -> bool:
    """Whether it is one of a module: a method, such as the ``get`` of a dict, is made of its object."""
    return isinstance(value, types.BuiltinFunctionType) and isinstance(
        value.__self__, type | types.ModuleType | None
    )


def _is_dict(value: object) -> bool:
    return type(value) is dict


# ---------------------------------------------------------------- what msgpack holds itself, or nearly


def _as_it_is(value: Any) -> Tree:
    return value


def _int(value: int) -> Tree:
    return value if -INTEGER_MAX <= value < INTEGER_MAX else ["int", hex(value)]


def _float(value: float) -> Tree:
    return value + 0.0 if math.isfinite(value) else ["float", str(value)]  # one zero, and one nan


def _str(value: str) -> Tree:
    try:
        value.encode()
    except UnicodeEncodeError:  # lone surrogates
        return ["text", value.encode("utf-8", "surrogatepass")]
    return value


_SIMPLE: dict[type, Callable[[Any], Tree]] = {
    type(None): _as_it_is,
    bool: _as_it_is,
    int: _int,
    float: _float,
    str: _str,
    complex: lambda value: ["complex", _float(value.real), _float(value.imag)],
}
_CONTAINERS: dict[type, Callable[[Walk, Any], Tree]] = {
    list: Walk._list,
    tuple: Walk._tuple,
    set: Walk._set,
    frozenset: Walk._set,
    dict: Walk._dict,
    bytes: Walk._bytes,
    bytearray: Walk._bytes,
}
