"""One item of what a call will return.

Law: a part is a future and a key, and nothing more: it is neither a call nor waits for one by itself.
"""

from __future__ import annotations

import operator
from collections.abc import Generator
from typing import TYPE_CHECKING, Any, SupportsIndex

from cloudburst_nb.elsewhere import no_value
from cloudburst_nb.errors import SerializationError
from cloudburst_runtime.parted import item

if TYPE_CHECKING:
    from cloudburst_nb.future import CloudburstFuture


@no_value
class Part:
    """What `CloudburstFuture.part` returns: as an argument it becomes ``future.get()[key]``.

    Attributes
    ----------
    future
        That of the call: to wait for, to cancel, to look at.
    key
        An index, or a string.

    Examples
    --------
    >>> cb.function(divmod)(7, 2).part(1).get()
    1
    """

    __slots__ = ("future", "key")

    def __init__(self, future: CloudburstFuture, key: SupportsIndex | str) -> None:
        self.future = future
        self.key = key if type(key) is int else _key(key)

    def get(self, timeout: float | None = None) -> Any:
        """Wait for the call, as `CloudburstFuture.get` does, and return this item of its value.

        Examples
        --------
        >>> cb.function(divmod)(7, 2).part(0).get(timeout=5)
        3
        """
        return item(self.future.get(timeout), self.key)

    result = get

    def __await__(self) -> Generator[Any, None, Any]:
        return item((yield from self.future.__await__()), self.key)

    def __repr__(self) -> str:
        return f"{self.future!r}.part({self.key!r})"

    def __reduce__(self) -> Any:
        raise SerializationError(
            f"a part of the future of {self.future._target!r} cannot be sent inside another value: give it "
            "as an argument by itself (a list of them as *parts)"
        )


def _key(key: SupportsIndex | str) -> int | str:
    if isinstance(key, str):
        return str.__str__(key)
    try:
        return operator.index(key)
    except TypeError:
        raise TypeError(f"a part has an index or a string, not {type(key).__name__}: {key!r:.80}") from None
