"""Which modules a pickle refers to by name.

Law: it is read by pickle itself, and nothing is imported, made or run that it names.

To search its bytes for a name is far quicker, but finds it in texts, in keys and within other names, too:
there is ``data`` in the pickle of each frame of pandas, and ``base`` in that of each model of scikit-learn.
"""

from __future__ import annotations

import io
import pickle
from collections.abc import Iterable
from itertools import repeat
from typing import Any

from .errors import fails


def refers_to(data: bytes, modules: Iterable[str]) -> bool:
    """Whether a pickle refers to something in one of these modules, or in a module below them.

    It is said to do so if it cannot be read this way.

    Examples
    --------
    >>> from fractions import Fraction
    >>> data = pickle.dumps({"numbers": Fraction(1, 3)})
    >>> refers_to(data, ["numbers"]), refers_to(data, ["numbers", "fractions"])
    (False, True)
    """
    try:
        found = _modules_in(data)
    except Exception:
        if not fails(_modules_in, data):
            raise  # a signal handler's
        return True
    return any(name == module or name.startswith(f"{module}.") for module in modules for name in found)


def _modules_in(data: bytes) -> set[str]:
    reader = _Reader(io.BytesIO(data), buffers=repeat(b""))
    reader.load()
    return reader.found


class _Reader(pickle.Unpickler):
    def __init__(self, file: io.BytesIO, buffers: Iterable[Any]) -> None:
        super().__init__(file, buffers=buffers)
        self.found: set[str] = set()

    def find_class(self, module: str, name: str, /) -> Any:
        self.found.add(module)
        return _Anything


class _Anything:
    """Stands for all that a pickle names, and for what it makes of that: takes whatever is done to it."""

    def __new__(cls, *args: object, **kwargs: object) -> _Anything:
        return object.__new__(cls)

    def _take(self, *args: object) -> _Anything:
        return self

    __call__ = __setstate__ = __setitem__ = append = extend = add = _take
