"""A value at a glance: as itself if it is a picture or a table, else its first part as text.

Law: a preview is bounded in size, and never fails: a value's own ``repr`` is anyone's code.
"""

from __future__ import annotations

import contextlib
import dataclasses
import io
import math
import re
import reprlib
from collections import Counter, OrderedDict, defaultdict, namedtuple
from collections.abc import Iterable
from html import escape
from itertools import islice
from typing import Any

from cloudburst_nb.display.amounts import size
from cloudburst_nb.display.html import code, faint, image, pre
from cloudburst_runtime.imported import imported

TEXT_CHARACTERS_MAX = 2_000
STRING_CHARACTERS_MAX = 400
NAMED_CHARACTERS_MIN = 200
"""Of each part of a dict or a record: the score may come after the rows."""
DEPTH_MAX = 20
ITEMS_MAX = 20
SORTED_MAX = 500
HTML_CHARACTERS_MAX = 200_000
IMAGE_BYTES_MAX = 4_000_000
_LEFT_OUT = "\0"
_IMAGES = ("image/png", "image/jpeg", "image/svg+xml")
_METHODS = {
    "text/html": "_repr_html_",
    "image/png": "_repr_png_",
    "image/jpeg": "_repr_jpeg_",
    "image/svg+xml": "_repr_svg_",
}


class _Bounded(reprlib.Repr):
    """A ``repr`` that stops early in long containers and long texts.

    `reprlib` itself sorts a whole dict or set, and makes the whole text of what it does not know.
    Each is for one value: behind `TEXT_CHARACTERS_MAX` it looks at little more.
    """

    def __init__(self, value: object) -> None:
        super().__init__()
        self.maxlist = self.maxtuple = self.maxdeque = ITEMS_MAX
        self.maxdict = self.maxset = self.maxfrozenset = ITEMS_MAX
        self.maxlevel = 4
        self.maxstring = STRING_CHARACTERS_MAX
        self.maxlong = 400
        self.maxother = TEXT_CHARACTERS_MAX
        self._has_names = isinstance(value, dict) or bool(_fields(value))
        self._within: list[int] = []
        self._room = TEXT_CHARACTERS_MAX

    def repr_dict(self, x: dict[Any, Any], level: int) -> str:
        if x and level <= 0:
            return "{...}"
        first = islice(x.items(), self.maxdict)
        pieces = [f"{self.repr1(key, level - 1)}: {self.repr1(value, level - 1)}" for key, value in first]
        return "{" + ", ".join([*pieces, "..."] if len(x) > self.maxdict else pieces) + "}"

    def repr1(self, x: Any, level: int) -> str:
        if len(self._within) == 1 and self._has_names:
            self._room = max(self._room, NAMED_CHARACTERS_MIN)
        room = self._room
        if room <= 0 or len(self._within) > DEPTH_MAX:
            return _LEFT_OUT
        self._within.append(id(x))
        try:
            text = self._record(x) or self._other(x, level)
        finally:
            self._within.pop()
        self._room = min(self._room, room - len(text))
        return text

    def _record(self, x: Any) -> str:
        """Empty if it is none, or if only its own ``repr`` can tell."""
        if not (fields := _fields(x)):
            return ""
        if self._within.count(id(x)) > 1:
            return _LEFT_OUT
        name = type(x).__name__ if isinstance(x, tuple) else type(x).__qualname__
        try:
            pieces = [f"{field}={self.repr1(value, self.maxlevel)}" for field, value in fields]
        except Exception:
            return ""
        return f"{name}({', '.join(pieces)})"

    def _other(self, x: Any, level: int) -> str:
        kind = type(x)
        if kind in (set, frozenset) and len(x) > SORTED_MAX:
            x = kind(islice(x, self.maxset + 1))
        elif kind in (bytes, bytearray) and len(x) > 2 * self.maxother:
            x = x[: self.maxother] + x[-self.maxother :]  # its middle is cut out in any case
        elif kind in (Counter, OrderedDict, defaultdict) and len(x) > self.maxdict:
            with contextlib.suppress(TypeError):  # counts that have no order
                x = dict(x.most_common(self.maxdict + 1)) if kind is Counter else x
            return f"{kind.__name__}({self.repr_dict(x, level)})"
        return super().repr1(x, level)


_OF_NAMED_TUPLES = namedtuple("_", "").__repr__.__code__


def _fields(x: Any) -> list[tuple[str, object]]:
    """What a named tuple or a dataclass shows, unless it has a ``repr`` of its own."""
    method: Any = type(x).__repr__
    with contextlib.suppress(Exception):  # mostly it is neither; and a field may be anyone's code
        if method.__code__ == _OF_NAMED_TUPLES:
            return list(zip(x._fields, tuple.__iter__(x), strict=True))
        if "__create_fn__" in method.__wrapped__.__qualname__ and "__repr__" in vars(type(x)):  # as pprint
            return [(each.name, getattr(x, each.name)) for each in dataclasses.fields(x) if each.repr]
    return []


def preview(value: object) -> str:
    """HTML for a value.

    Examples
    --------
    >>> preview(42)
    '<code style="background:none;padding:0">42</code>'
    """
    try:
        return _figure(value) or _array(value) or _rich(value) or _text(value)
    except Exception as error:
        return faint(f"{type(value).__name__}, which cannot be shown: {type(error).__name__}")


def text_of(value: object) -> str:
    """The ``repr`` of a value, or its beginning and its end.

    Examples
    --------
    >>> text_of(list(range(1000)))
    '[0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, ...]'
    """
    text = re.sub(f"{_LEFT_OUT}([,:] {_LEFT_OUT})*(, [.]{{3}})?", "...", _Bounded(value).repr(value))
    if len(text) > TEXT_CHARACTERS_MAX:
        half = TEXT_CHARACTERS_MAX // 2
        text = f"{text[:half]} … {text[-half:]}"
    return text


def _text(value: object) -> str:
    text = text_of(value)
    shown = pre(escape(text)) if "\n" in text or len(text) > 120 else code(text)
    if isinstance(value, str | bytes) and len(value) > STRING_CHARACTERS_MAX:
        what = "characters" if isinstance(value, str) else "bytes"
        return faint(f"{type(value).__name__} of {len(value):,} {what}") + shown
    if isinstance(value, list | tuple | dict | set | frozenset) and len(value) > ITEMS_MAX:
        return faint(f"{type(value).__name__} of {len(value):,} elements") + " " + shown
    return shown


def _array(value: Any) -> str:
    numpy = imported("numpy", "ndarray")
    if numpy is None or not isinstance(value, numpy.ndarray):
        return ""
    caption = faint(f"{type(value).__name__} of shape {value.shape}, {value.dtype}, {size(value.nbytes)}")
    edge = 3 if value.ndim < 3 else 2 if value.ndim == 3 else 1
    if math.prod(min(length, 2 * edge) for length in value.shape) > TEXT_CHARACTERS_MAX:
        return caption  # NumPy would write all these elements, of which the first brackets are shown
    text = numpy.array2string(value, threshold=30, edgeitems=edge, max_line_width=100, separator=", ")
    if len(text) > TEXT_CHARACTERS_MAX:
        text = f"{text[:TEXT_CHARACTERS_MAX].rstrip()} …"
    return caption + (pre(escape(text)) if "\n" in text else f" {code(text)}")


def _figure(value: Any) -> str:
    module = imported("matplotlib.figure", "Figure")
    if module is None or not isinstance(value, module.Figure):
        return ""
    picture = io.BytesIO()
    value.savefig(picture, format="png", dpi=96, bbox_inches="tight")
    return image(picture.getvalue(), "image/png", "figure", "max-width:100%")


def drawn(figures: Iterable[bytes]) -> str:
    """What user code has shown with ``pyplot.show()``, as PNG."""
    return "".join(image(figure, "image/png", "figure", "max-width:100%") for figure in figures)


def _rich(value: Any) -> str:
    """What an object says of itself, as notebooks ask it; empty if it does not, or too much."""
    if isinstance(value, type):
        return ""
    bundle = _bundle(value)
    for kind, method in _METHODS.items():
        data = bundle.get(kind) or _asked(value, method)
        if kind in _IMAGES:
            data = data.encode() if isinstance(data, str) and kind.endswith("xml") else data
            if isinstance(data, bytes) and len(data) <= IMAGE_BYTES_MAX:
                return image(data, kind, type(value).__name__, "max-width:100%")
        elif isinstance(data, str) and len(data) <= HTML_CHARACTERS_MAX:
            return f'<div style="overflow:auto;max-height:40em">{data}</div>'
    return ""


def _bundle(value: Any) -> dict[str, Any]:
    found = _asked(value, "_repr_mimebundle_")
    return found if isinstance(found, dict) else {}


def _asked(value: Any, method: str) -> Any:
    """What a display method returns; the data only, where there is metadata too."""
    if not callable(getattr(type(value), method, None)):
        return None
    try:
        found = getattr(value, method)()
    except Exception:
        return None
    return found[0] if isinstance(found, tuple) and found else found
