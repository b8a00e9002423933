"""Running a cloud function here and now, as ``function.local(…)`` does.

Its user library has the same store, from this process, and nobody to talk to; cloud functions that it calls
run on the spot, too. A coroutine is run to its end, as in an executor.
"""

from __future__ import annotations

import inspect
import threading
import time
from collections.abc import Callable
from functools import partial, update_wrapper
from types import CoroutineType
from typing import Any

from cloudburst_nb import runtimes
from cloudburst_nb.future import CloudburstFuture
from cloudburst_nb.interrupting import shorten
from cloudburst_nb.part import Part
from cloudburst_nb.reference import CloudburstReference
from cloudburst_nb.sessions import ENTERED
from cloudburst_runtime import inplace
from cloudburst_runtime.seconds import to_wait


def as_its_function(method: Callable[..., Any]) -> Any:
    """Make a method of cloud functions pass for the function itself, where it is handed to a library."""
    return _Binding(method)


class _Binding:
    def __init__(self, method: Callable[..., Any]) -> None:
        self._method = method
        update_wrapper(self, method)  # type: ignore[arg-type]

    def __get__(self, function: Any, owner: type | None = None) -> Any:
        if function is None:
            return self._method
        bound = _Local(self._method, function)
        bound.__doc__ = self._method.__doc__
        return bound


class _Local(partial[Any]):
    """With the name by which pandas labels a column, and the parameters that SciPy counts. It is its own
    copy, and travels as the cloud function does."""

    @property
    def __name__(self) -> str:
        return str(self.args[0].name)

    @property
    def __signature__(self) -> inspect.Signature:
        function = self.args[0]
        is_plain = inspect.isfunction(function.raw) and not any(function.__cloudburst_served__)
        return inspect.signature(function.raw if is_plain else partial(self.func, function))

    def __reduce__(self) -> Any:
        return self.args[0].__reduce__()

    def __get__(self, instance: object, owner: type | None = None) -> _Local:
        """As an attribute of a class it is no method, which a `partial` is since Python 3.14."""
        return self

    def __copy__(self) -> _Local:
        return self

    def __deepcopy__(self, memo: object) -> _Local:
        return self

    def __repr__(self) -> str:
        return f"{self.__name__}.local"


class Inline:
    """Where a thread is in `run`, cloud functions that it calls run on the spot."""

    def __init__(self) -> None:
        self.threads: dict[int, None] = {}
        """Those that are; empty almost always."""

    def here(self) -> bool:
        """Whether this thread is."""
        return threading.get_ident() in self.threads

    def run(self, function: Callable[..., Any], *args: Any) -> Any:
        """Call a function so."""
        thread = threading.get_ident()
        if thread in self.threads:
            return function(*args)
        self.threads[thread] = None
        try:
            return function(*args)
        finally:
            del self.threads[thread]  # no call comes before it, and so no interrupt

    def call(self, function: Callable[..., Any], *args: Any) -> Any:
        """The same; if it is an ``async def``, run it to its end."""
        result = self.run(function, *args)
        if type(result) is not CoroutineType:
            return result
        from cloudburst_nb.coroutines import completed, on_its_own_loop  # asyncio takes long to import

        try:
            return completed(result, partial(self.run, on_its_own_loop))
        except Exception as error:
            shorten(error)  # of what runs event loops
            raise


def filled(args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[tuple[Any, ...], dict[str, Any]]:
    """Arguments as a call would have them, had it begun now: with the values of references and futures."""
    return tuple(map(_value, args)), {name: _value(arg) for name, arg in kwargs.items()}


def _value(arg: Any) -> Any:
    if type(arg) is CloudburstReference:
        return runtimes.ensure().get(arg.key)
    return arg.get() if type(arg) in (CloudburstFuture, Part) else arg


class LocalLibrary:
    """Reads and writes the runtime's store; direct messages go to itself.

    It starts a runtime only if the function uses the store.
    """

    __cloudburst_library__ = True

    def __init__(self) -> None:
        self._mailbox: list[tuple[str, Any]] = []

    @property
    def consistency(self) -> str:
        """The level of the session that is in force here."""
        entered = ENTERED.get()
        return "lww" if entered is None else entered.session.level

    def get(self, key: str | list[str], deserialize: bool = True, siblings: bool = False) -> Any:
        """The value under a key, or a dict of values for a list of keys; None for a missing key."""
        if not isinstance(key, str):
            return {each: self.get(each, deserialize, siblings) for each in key}
        client = runtimes.ensure()
        missing: list[Any] | None = [] if siblings else None
        if deserialize is True:
            return client.get(key, missing, siblings=siblings)
        from cloudburst_runtime.executor.library import undecoded  # few need these
        from cloudburst_runtime.lattices import wrap

        read = undecoded(deserialize)
        (found,) = client._lattices([key])
        show = wrap.siblings if siblings else wrap.reveal
        return missing if found is None else show(found, read, key)

    def put(
        self, key: str, value: object, lattice: str | None = None, *, durability: str | None = None
    ) -> bool:
        """Merge a value into a key."""
        runtimes.ensure().put(key, value, lattice=lattice, durability=durability)
        return True

    def delete(self, key: str) -> None:
        """Delete a key."""
        runtimes.ensure().delete(key)

    get_object = get
    put_object = put

    def getid(self) -> str:
        """The id of this local call."""
        return "local/0"

    get_id = getid

    def send(self, id: str, msg: object) -> bool:
        """Send a message; only this call itself can be reached."""
        if id == self.getid():
            self._mailbox.append((id, msg))
        return True

    def recv(self, timeout: float | None = 0) -> list[tuple[str, Any]]:
        """The messages sent so far; nobody else sends any, so there is nothing to wait for."""
        to_wait(timeout)
        arrived, self._mailbox = self._mailbox, []
        return arrived

    def now(self) -> float:
        """Seconds since the epoch."""
        return time.time()

    def progress(self, fraction: float, text: str = "") -> None:
        """Nobody waits for this call's progress."""

    def close(self) -> None:
        """Nothing to close."""


if inplace.library is None:  # else this is an executor, whose calls have a library already
    inplace.library = LocalLibrary
