"""Where two contents differ.

Law: contents in (`content`), differences out; nothing is executed, and no value is needed. Numbers may be
compared with a tolerance, and then a whole number and a fraction may be the same number.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterator
from itertools import chain, product, starmap, zip_longest
from typing import Any, NamedTuple, TypeAlias

from cloudburst_nb.content import Content, Tree, digest_of, pack_tree
from cloudburst_nb.entwined import followed, is_link, may_have_links, opened
from cloudburst_nb.records.showing import (
    MISSING,
    SHOWN_PARTS_MAX,
    are_contents,
    array_of,
    kind_name,
    show,
)
from cloudburst_nb.records.wording import COMPUTED_DECIMALS_MIN, excerpts, is_close, untimed

PATH_CHARACTERS_MAX = 160
"""A longer way through a graph is told without its middle."""
OUTLINE_LINKS_MAX = 2
"""So far it is looked whether two elements of sets are alike."""
Blobs: TypeAlias = Callable[[str], bytes]
"""The long data of a digest."""


class Tolerance(NamedTuple):
    """How far two numbers may be apart: ``absolute + relative * max(|a|, |b|)``.

    Examples
    --------
    >>> Tolerance(relative=0.01).allows(100, 100.5), Tolerance().allows(1, 1.5)
    (True, False)
    """

    relative: float = 0.0
    absolute: float = 0.0

    def allows(self, old: complex, new: complex) -> bool:
        """Whether both count as one number; two nans do."""
        if old == new or (old != old and new != new):
            return True
        distance, *sizes = (math.hypot(each.real, each.imag) for each in (old - new, old, new))
        return all(map(math.isfinite, sizes)) and distance <= self.absolute + self.relative * max(sizes)

    def __bool__(self) -> bool:
        return self.relative > 0 or self.absolute > 0


EXACT = Tolerance()


class Difference(NamedTuple):
    """One place where two contents differ: the path to it, and what stands there in the one and the other."""

    path: str
    old: str
    new: str

    def __str__(self) -> str:
        return f"{self.path + ': ' if self.path else ''}{self.old} → {self.new}"


def differences(
    old: Tree,
    new: Tree,
    tolerance: Tolerance = EXACT,
    blobs: tuple[Blobs, Blobs] | None = None,
    path: str = "",
) -> Iterator[Difference]:
    """The places where two contents differ, in order, of graphs the nearest first; none if they are equal.

    Parameters
    ----------
    old, new
        Trees of `content.content_of`.
    tolerance
        How far numbers may be apart.
    blobs
        Where the long data of each is found; without it, long data is compared by its digest alone.
    path
        What stands before the paths of the differences.

    Examples
    --------
    >>> [str(each) for each in differences(["list", [1, 2]], ["list", [1, 3, 4]])]
    ['[1]: 2 → 3', '[2]: nothing → 4']
    """
    return _Comparison(tolerance, blobs).of_contents(old, new, path)


def content_differences(
    old: Content, new: Content, tolerance: Tolerance = EXACT, path: str = ""
) -> Iterator[Difference]:
    """As `differences`, of contents that have their long data with them."""
    return differences(old.tree, new.tree, tolerance, (old.blobs.__getitem__, new.blobs.__getitem__), path)


def text_differences(
    old: str, new: str, tolerance: Tolerance = EXACT, path: str = ""
) -> Iterator[Difference]:
    """Where two printed texts part, unless they are equal but for times, and numbers within the tolerance.

    Examples
    --------
    >>> [*text_differences("loss 501", "loss 502", Tolerance(relative=0.01))]
    []
    >>> print(*text_differences("loss 0.501", "gain 0.501", Tolerance(relative=0.01)))
    'loss 0.501' → 'gain 0.501'
    """
    if old == new:
        return
    old, new = untimed(old), untimed(new)
    if old != new and not (tolerance and is_close(old, new, tolerance.allows)):
        yield Difference(path, *excerpts(old, new))


class _Comparison:
    def __init__(self, tolerance: Tolerance, blobs: tuple[Blobs, Blobs] | None) -> None:
        self.tolerance = tolerance
        self.blobs = blobs
        self._entries: tuple[list[Tree], list[Tree]] = [], []
        self._waiting: deque[tuple[Tree, Tree, str]] = deque()
        self._met: set[tuple[int, int]] = set()
        self._outlines: dict[tuple[int, int, bool], str] = {}

    def of_contents(self, old: Tree, new: Tree, path: str) -> Iterator[Difference]:
        """Graphs are followed side by side, and each pair of entries is compared once."""
        roots, self._entries = zip(opened(old), opened(new), strict=True)
        if all(self._entries) and pack_tree(old) == pack_tree(new):  # of trees, `between` sees that
            return
        yield from self.between(roots[0], roots[1], path)
        while self._waiting:
            old, new, path = self._waiting.popleft()
            # one that is as it was, and leads nowhere, may have millions of items
            if may_have_links(packed := pack_tree(old)) or packed != pack_tree(new):
                yield from self._inside(old, new, path)

    def between(self, old: Tree, new: Tree, path: str) -> Iterator[Difference]:
        if is_link(old) or is_link(new):
            old, new = map(followed, (old, new), self._entries)
            if (id(old), id(new)) not in self._met:
                self._met.add((id(old), id(new)))
                self._waiting.append((old, new, _shortened(path)))
        elif pack_tree(old) != pack_tree(new):
            yield from self._inside(old, new, path)

    def _inside(self, old: Tree, new: Tree, path: str) -> Iterator[Difference]:
        """Of entries, equal bytes say nothing: one number may stand for different ones."""
        mine, theirs = _number(old), _number(new)
        if mine is not None and theirs is not None and (self.tolerance or _alike(old, new)):
            if not self.tolerance.allows(mine, theirs):
                yield Difference(path, show(old), show(new))
            return
        is_same_kind = isinstance(old, list) and isinstance(new, list) and old[0] == new[0]
        way = _WAYS.get(old[0]) if is_same_kind else None
        yield from (way or _Comparison._plain)(self, old, new, path)

    def _shown(self, old: Tree, new: Tree) -> tuple[str, str]:
        return show(["graph", old, self._entries[0]]), show(["graph", new, self._entries[1]])

    def _plain(self, old: Tree, new: Tree, path: str) -> Iterator[Difference]:
        if isinstance(old, str) and isinstance(new, str):
            if not (self.tolerance and is_close(old, new, self.tolerance.allows, COMPUTED_DECIMALS_MIN)):
                yield Difference(path, *excerpts(old, new))
        elif pack_tree(old) != pack_tree(new):
            shown = self._shown(old, new)
            if shown[0] == shown[1]:  # 1 and 1.0 read differently; an array and a list of the same may not
                shown = f"{shown[0]} ({kind_name(old)})", f"{shown[1]} ({kind_name(new)})"
            yield Difference(path, *shown)

    def _sequences(self, old: Tree, new: Tree, path: str) -> Iterator[Difference]:
        yield from self._in_order(old[1], new[1], lambda index: f"{path}[{index}]")

    def _in_order(self, old: list[Tree], new: list[Tree], name: Callable[[int], str]) -> Iterator[Difference]:
        for index, (one, other) in enumerate(zip_longest(old, new, fillvalue=MISSING)):
            yield from self.between(one, other, name(index))

    def _sets(self, old: Tree, new: Tree, path: str) -> Iterator[Difference]:
        mine, theirs = ([part for part in each[1] if not is_link(part)] for each in (old, new))
        gone, came = _only_in_each(mine, theirs)
        if gone or came:
            yield Difference(path, _listed(gone), _listed(came))
        mine, theirs = ([[part] for part in each[1] if is_link(part)] for each in (old, new))
        for one, other in self._counterparts(mine, theirs):
            yield from self.between(one[0], other[0], f"{path}(an element)")

    def _dicts(self, old: Tree, new: Tree, path: str) -> Iterator[Difference]:
        mine, theirs = ([pair for pair in each[1] if not is_link(pair[0])] for each in (old, new))
        yield from self._labelled(mine, theirs, lambda key: f"{path}[{show(key)}]")
        mine, theirs = ([pair for pair in each[1] if is_link(pair[0])] for each in (old, new))
        for one, other in self._counterparts(mine, theirs):
            yield from self.between(one[0], other[0], f"{path}(a key)")
            yield from self.between(one[1], other[1], f"{path}(a value)")

    def _counterparts(self, old: list[Any], new: list[Any]) -> Iterator[tuple[Any, Any]]:
        """Of items that begin with a link, those go together that look most alike; the rest in order."""
        for is_rough, reach in product((False, True), range(OUTLINE_LINKS_MAX, -1, -1)):
            if not (old and new):
                break
            free: dict[str, deque[Any]] = defaultdict(deque)
            for item in new:
                free[self._outline(item[0], self._entries[1], reach, is_rough)].append(item)
            left = []
            for item in old:
                if alike := free.get(self._outline(item[0], self._entries[0], reach, is_rough)):
                    yield item, alike.popleft()
                else:
                    left.append(item)
            old, new = left, [*chain(*free.values())]
        yield from zip_longest(old, new, fillvalue=[MISSING] * 2)

    def _outline(self, link: Tree, entries: list[Tree], reach: int, is_rough: bool) -> str:
        """A digest of an entry and of those within so many links; ``is_rough``: without their fractions."""

        def outlined(tree: Tree) -> Tree:
            if not isinstance(tree, list):
                return None if is_rough and isinstance(tree, float) else tree
            if _may_be_link(tree, entries):
                return reach and self._outline(tree, entries, reach - 1, is_rough)
            return [outlined(part) for part in (tree[:3] if is_rough and _may_be_fractions(tree) else tree)]

        entry = followed(link, entries)
        if (key := (id(entry), reach, is_rough)) not in self._outlines:
            self._outlines[key] = digest_of(pack_tree(outlined(entry)))
        return self._outlines[key]

    def _functions(self, old: Tree, new: Tree, path: str) -> Iterator[Difference]:
        if old[1:3] != new[1:3]:
            yield from self._plain(old, new, path)
        else:
            yield from self._in_order(
                old[3], new[3], lambda at: f"{path}({'closure' if at > 1 else 'defaults'})"
            )

    def _scalars(self, old: Tree, new: Tree, path: str) -> Iterator[Difference]:
        if old[1] == new[1] and (is_link(old[2]) or is_link(new[2])):
            yield from self.between(old[2], new[2], path)
        else:
            yield from self._plain(old, new, path)

    def _objects(self, old: Tree, new: Tree, path: str) -> Iterator[Difference]:
        if old[1] != new[1]:
            yield Difference(path, *self._shown(old, new))
            return
        yield from self._labelled(old[2], new[2], lambda label: path + _way(label))

    def _labelled(self, old: list[Any], new: list[Any], name: Callable[[Any], str]) -> Iterator[Difference]:
        parts: dict[bytes, tuple[Any, list[Tree], list[Tree]]] = {}  # objects with one content may be keys
        for side, pairs in enumerate((old, new), 1):
            for label, part in pairs:
                parts.setdefault(pack_tree(label), (label, [], []))[side].append(part)
        for label, mine, theirs in parts.values():
            for one, other in zip_longest(mine, theirs, fillvalue=MISSING):
                yield from self.between(one, other, name(label))

    def _arrays(self, old: Tree, new: Tree, path: str) -> Iterator[Difference]:
        if old[1:3] != new[1:3]:
            yield Difference(path, show(old), show(new))
        elif are_contents(old[1], old[3]):
            yield from self._sequences(["list", old[3]], ["list", new[3]], path)
        elif old[3] != new[3]:
            yield from self._elements(old, new, path)

    def _elements(self, old: Tree, new: Tree, path: str) -> Iterator[Difference]:
        from cloudburst_nb.records.elements import elements_apart  # it imports NumPy

        mine, theirs = (
            array_of(old[1], old[2], self._data(tree[3], at)) for at, tree in enumerate((old, new))
        )
        if mine is None or theirs is None:
            yield Difference(path, show(old), show(new))
        else:
            yield from starmap(Difference, elements_apart(mine, theirs, *self.tolerance, path))

    def _data(self, data: Any, which: int) -> bytes | None:
        if isinstance(data, bytes):
            return data
        return None if self.blobs is None else self.blobs[which](data[1])


_WAYS: dict[str, Callable[[_Comparison, Tree, Tree, str], Iterator[Difference]]] = {
    "list": _Comparison._sequences,
    "tuple": _Comparison._sequences,
    "set": _Comparison._sets,
    "frozenset": _Comparison._sets,
    "dict": _Comparison._dicts,
    "object": _Comparison._objects,
    "array": _Comparison._arrays,
    "code": _Comparison._functions,
    "scalar": _Comparison._scalars,
}


def _number(tree: Tree) -> complex | None:
    if isinstance(tree, int | float) and not isinstance(tree, bool):
        return tree  # as a float, a whole number beyond 2**53 would be its neighbours too
    if isinstance(tree, list) and tree[0] == "float":
        return float(tree[1])
    if isinstance(tree, list) and tree[0] == "complex" and all(type(part) is float for part in tree[1:]):
        return complex(*tree[1:])  # with a nan in one part, the other would not count
    if isinstance(tree, list) and tree[0] == "scalar" and not isinstance(tree[2], bool):
        return _number(tree[2])
    return None


def _alike(old: Tree, new: Tree) -> bool:
    """Whether two numbers are of one type."""
    if isinstance(old, list) and isinstance(new, list):
        return bool(old[:-1] == new[:-1])
    return type(old) is type(new)


def _may_be_link(tree: list[Any], entries: list[Tree]) -> bool:
    """Of any list in a tree: also the elements of ``["link", 0]`` look like one."""
    return len(tree) == 2 and tree[0] == "link" and type(tree[1]) is int and 0 <= tree[1] < len(entries)


def _may_be_fractions(tree: list[Any]) -> bool:
    """Of any list in a tree: whether it looks like an array of them."""
    return len(tree) == 4 and tree[0] == "array" and isinstance(tree[1], str) and tree[1][:2] in ("<f", "<c")


def _only_in_each(old: list[Tree], new: list[Tree]) -> tuple[list[str], list[str]]:
    """The elements that have gone, and those that have come; several may have one content."""
    mine, theirs = [*map(pack_tree, old)], [*map(pack_tree, new)]
    counts = Counter(mine), Counter(theirs)
    changed = {packed for packed, _ in counts[0].items() ^ counts[1].items()}
    pairs = zip([*mine, *theirs], [*old, *new], strict=True)
    trees = {packed: tree for packed, tree in pairs if packed in changed}
    more = [(show(tree), counts[0][packed] - counts[1][packed]) for packed, tree in trees.items()]
    return [text for text, by in more for _ in range(by)], [text for text, by in more for _ in range(-by)]


def _way(label: str) -> str:
    """From an object to a part of it."""
    return f"({label})" if label[:1].isalpha() else label


def _shortened(path: str) -> str:
    half = PATH_CHARACTERS_MAX // 2
    return path if len(path) <= PATH_CHARACTERS_MAX else f"{path[: half - 1]}…{path[-half:]}"


def _listed(parts: list[str]) -> str:
    if not parts:
        return "nothing"
    more = f" and {len(parts) - SHOWN_PARTS_MAX} more" if len(parts) > SHOWN_PARTS_MAX else ""
    return ", ".join(parts[:SHOWN_PARTS_MAX]) + more
