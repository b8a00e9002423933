"""The content of a value whose parts are entwined: a graph, for as a tree it would be endless or vast.

Law: values that no way through their parts tells apart have one graph, whichever parts they share and in
whatever order these were met. Trees in, a tree out; nothing is known here of values.

``["graph", root, entries]``: each entry is the tree of one part. A part of that is either short and stands
there as it is, without any link in it, or is ``["link", number]``, which stands for another entry.

Entries are the classes of the coarsest bisimulation, which colour refinement finds: parts keep one colour
while their trees are equal if each link is taken for its colour. Of a class that splits the largest piece
keeps the colour, so no part gets a new one more than log n times (Hopcroft's rule; Berkholz, Bonsma and
Grohe, "Tight lower and upper bounds for the complexity of canonical colour refinement", 2017, section 3).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable
from typing import Any, TypeAlias

SHORT_BYTES_MAX = 256
"""A part that packs to no more stands in each place that refers to it, unless it leads to a longer one."""

PACKED_BYTES_MAX = 2**29
"""The most that is packed to tell parts apart. Long lists that are alike are packed again in each round."""

Tree: TypeAlias = Any
"""See `content`."""


class TooLarge(BaseException):
    """Not an `Exception`, which a part that cannot be looked into raises."""


class Part:
    """One container or object of a value.

    Attributes
    ----------
    tree
        What it is made of; its own parts stand there by their ``link``.
    link
        One list, which stands in all trees that refer to it and is changed in place.
    """

    __slots__ = ("holders", "link", "links", "tree", "unsettled")

    def __init__(self) -> None:
        self.tree: Tree = None
        self.link: list[Any] = ["link", 0]
        self.links = [self.link]  # and those of the parts that were found equal to it
        self.holders: list[Part] = []
        self.unsettled = 0  # how many links its tree has

    def hold(self, part: Part) -> Tree:
        """What stands in its tree for one of its parts."""
        part.holders.append(self)
        self.unsettled += 1
        return part.link


def graph_of(parts: list[Part], pack: Callable[[Tree], bytes]) -> Tree:
    """The graph of all the parts of a value, which is the first of them.

    Raises
    ------
    TooLarge
        If to tell them apart takes more than `PACKED_BYTES_MAX`.
    """
    colouring = _Colouring(pack)
    long = colouring.without_short(parts)
    classes = colouring.classes(long)
    if len(classes) < len(long):  # the colours have followed from how many copies there are of a part
        classes = colouring.classes(_merged(classes))
    return ["graph", parts[0].link, [colouring.ordered(part) for (part,) in classes]]


def opened(tree: Tree) -> tuple[Tree, list[Tree]]:
    """Where a content begins, and the entries that its links stand for.

    Examples
    --------
    >>> opened(["graph", ["link", 0], [["list", [["link", 0]]]]])
    (['link', 0], [['list', [['link', 0]]]])
    >>> opened(7)
    (7, [])
    """
    return (tree[1], tree[2]) if isinstance(tree, list) and tree[0] == "graph" else (tree, [])


def is_link(tree: Tree) -> bool:
    """Whether a tree stands for an entry."""
    return isinstance(tree, list) and tree[0] == "link"


def may_have_links(packed: bytes) -> bool:
    """False only if a packed tree has no link: then equal bytes are an equal content in any graph."""
    return b"link" in packed


def followed(tree: Tree, entries: list[Tree]) -> Tree:
    """The entry that a link stands for; any other tree as it is."""
    return entries[tree[1]] if is_link(tree) else tree


class _Colouring:
    def __init__(self, pack: Callable[[Tree], bytes]) -> None:
        self._pack = pack
        self._left = PACKED_BYTES_MAX

    def ordered(self, part: Part) -> Tree:
        """Its tree, with what has no order sorted by the colours of now."""
        if part.tree[0] in ("set", "frozenset", "dict"):
            part.tree[1].sort(key=self._pack)
        return part.tree

    def _packed(self, part: Part) -> bytes:
        packed = self._pack(self.ordered(part))
        self._left -= len(packed)
        if self._left < 0:
            raise TooLarge
        return packed

    def without_short(self, parts: list[Part]) -> list[Part]:
        """Put short parts in the place of their links, from the leaves up; the others."""
        short = set()
        settled = [part for part in parts if not part.unsettled]
        for part in settled:  # it grows meanwhile
            if len(self._packed(part)) <= SHORT_BYTES_MAX:
                short.add(part)
                part.link[:] = part.tree
                for holder in part.holders:
                    holder.unsettled -= 1
                    if not holder.unsettled:
                        settled.append(holder)
        return [part for part in parts if part not in short]

    def classes(self, parts: list[Part]) -> list[set[Part]]:
        """By colour, the parts that nothing tells apart. Their links have that colour afterwards."""
        classes = [set(parts)] if parts else []
        _paint(parts, 0)
        doubtful: Iterable[Part] = parts
        while doubtful:
            by_colour: dict[int, dict[bytes, set[Part]]] = defaultdict(lambda: defaultdict(set))
            for part in doubtful:
                if len(classes[part.link[1]]) > 1:
                    by_colour[part.link[1]][self._packed(part)].add(part)
            first_new = len(classes)
            for colour, pieces in sorted(by_colour.items()):
                _split(classes, colour, [pieces[packed] for packed in sorted(pieces)])
            doubtful = {holder for new in classes[first_new:] for part in new for holder in part.holders}
        return classes


def _split(classes: list[set[Part]], colour: int, pieces: list[set[Part]]) -> None:
    """Take pieces out of a class; of them and the rest, all but the largest get new colours."""
    rest = classes[colour]
    rest.difference_update(*pieces)
    classes[colour] = largest = max(rest, *pieces, key=len)
    for piece in (rest, *pieces):
        if piece and piece is not largest:
            _paint(piece, len(classes))
            classes.append(piece)


def _paint(parts: Iterable[Part], colour: int) -> None:
    for part in parts:
        for link in part.links:
            link[1] = colour


def _merged(classes: list[set[Part]]) -> list[Part]:
    """One part of each class, which all that referred to the others refers to."""
    kept = [next(iter(equal)) for equal in classes]
    for one, equal in zip(kept, classes, strict=True):
        one.links = [part.link for part in equal]
        one.holders = [*{kept[holder.link[1]] for part in equal for holder in part.holders}]
    return kept
