"""One item of what a call will return.

Law: a part is a future and an index, and nothing more: it is neither a call nor waits for one by itself.
"""

from __future__ import annotations

import operator
from collections.abc import Generator
from typing import TYPE_CHECKING, Any, SupportsIndex

from cloudburst_nb.elsewhere import PART, no_value, told
from cloudburst_nb.errors import SerializationError

if TYPE_CHECKING:
    from cloudburst_nb.future import CloudburstFuture


@no_value
@told(PART)
class Part:
    """What `CloudburstFuture.part` returns: as an argument it becomes ``future.get()[index]``.

    Attributes
    ----------
    future
        That of the call: to wait for, to cancel, to look at.
    index
        A whole number, or a string.

    Examples
    --------
    >>> cb.function(divmod)(7, 2).part(1).get()
    1
    """

    __slots__ = ("future", "index")

    def __init__(self, future: CloudburstFuture, index: SupportsIndex | str) -> None:
        self.future = future
        self.index = index if type(index) is int else _checked(index)

    def get(self, timeout: float | None = None) -> Any:
        """Wait for the call, as `CloudburstFuture.get` does, and return this item of its value.

        One of `Parts` is decoded without the others, each time anew.

        Parameters
        ----------
        timeout
            Seconds to wait; None waits as long as it takes.

        Examples
        --------
        >>> cb.function(divmod)(7, 2).part(0).get(timeout=5)
        3
        """
        return self.future._item(self.index, timeout)

    result = get

    def __await__(self) -> Generator[Any, None, Any]:
        if not self.future.done():
            from cloudburst_nb.awaiting import Arrival  # asyncio is slow to load

            self.future._client._shell.check()
            yield from Arrival(self.future, gives=False)
        return self.get()

    def __repr__(self) -> str:
        return f"{self.future!r}.part({self.index!r})"

    def __reduce__(self) -> Any:
        raise SerializationError(
            f"a part of the future of {self.future._target!r} cannot be sent inside another value: give it "
            "as an argument by itself (a list of them as *parts)"
        )


def _checked(index: SupportsIndex | str) -> int | str:
    if isinstance(index, str):
        return str.__str__(index)
    try:
        return operator.index(index)
    except TypeError:
        raise TypeError(f"part() takes an index or a string, not {type(index).__name__}") from None
