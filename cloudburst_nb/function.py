"""Cloud functions: what `cb.function` and ``%%cloudburst`` make of a function or a class.

Law: a cloud function is a name, the callable behind it, and how it is to be called. It is packed where it
is defined, so that captured globals travel as of then, and registered with a runtime when there is one; a
function that refers to names which do not exist yet is packed at its first use instead.
"""

from __future__ import annotations

import contextlib
import functools
import sys
import types
from collections.abc import Callable, Generator, Iterable, Iterator
from typing import TYPE_CHECKING, Any, Generic, NoReturn, Self, overload

import msgspec

from cloudburst_nb import runtimes
from cloudburst_nb.dag import Composable
from cloudburst_nb.elsewhere import CLASS, FUNCTION, told
from cloudburst_nb.errors import SerializationError
from cloudburst_nb.interrupting import refusing
from cloudburst_nb.local import Inline, as_its_function, filled
from cloudburst_nb.packaging import Packed, raw_reduce, unpack
from cloudburst_nb.reading import may_take
from cloudburst_nb.typed import P, T_co
from cloudburst_runtime import inplace
from cloudburst_runtime.errors import check_name
from cloudburst_runtime.imported import variables_of

if TYPE_CHECKING:
    from cloudburst_nb.client import Client
    from cloudburst_nb.future import CloudburstFuture
    from cloudburst_nb.journal import Calls


_inline = Inline()
_NO_NODES: list[str] = []
_OPTIONS = frozenset(("consistency", "urgent"))
"""What a call may be given among the arguments of its function."""
_OF_CLASSES = [name for name in functools.WRAPPER_ASSIGNMENTS if not name.startswith("__annot")]
"""What is taken over from a class: asked for annotations that it has not, it gets some."""


def _amid_import() -> bool:
    """Whether a module is being executed that is not the program."""
    frame: types.FrameType | None = sys._getframe()
    while frame is not None:
        if frame.f_code.co_name == "<module>" and frame.f_globals.get("__name__") != "__main__":
            return True
        frame = frame.f_back
    return False


def _renamed(packed: Packed, name: str, **besides: Any) -> Packed:
    return msgspec.structs.replace(packed, spec=msgspec.structs.replace(packed.spec, name=name, **besides))


@told(FUNCTION)
class CloudFunction(Composable, Generic[P, T_co]):
    """A function that runs in executors; calling it returns a future.

    Attributes
    ----------
    name : str
        What it is registered as.
    version : int
        1, 2, … : each registration under the same name makes a new one.
    source : str
        The text.
    raw
        The function itself.

    Examples
    --------
    >>> import cloudburst_nb as cb
    >>> @cb.function
    ... def square(x):
    ...     return x * x
    >>> square(3).get(timeout=5)
    9
    >>> square.version
    1
    """

    # Not in its ``__dict__``, which `functools.wraps` copies: a client cannot travel.
    __slots__ = ("_bare", "_home", "_in_place", "_own", "_pack_again", "_packed", "_uses")

    def __init__(self, packed: Packed, pack_again: Callable[[], Packed] | None = None) -> None:
        self._home: Client | None = None
        self._uses: list[None] = []
        """One for each call that has taken its name and is not submitted yet: see `runtimes.introduce`."""
        self._version = 0
        self._copy_of = ""
        self._given_to: runtimes.Given | None = None
        """The last DAG that was defined with it."""
        self._imported = bool(inplace.home) and _amid_import()
        """Whether an executor has it from a module that it imports: there it is a plain function."""
        self._take(packed, pack_again)

    def _take(self, packed: Packed, pack_again: Callable[[], Packed] | None = None) -> None:
        self._packed = packed
        self._pack_again = pack_again
        self._in_place: Any = None
        self._own: CloudFunction | None = None
        """Of one that a call has made, what its calls go to. Then it is never registered itself."""
        self._bare: CloudFunction | None = None
        """And what is registered under its name, once that is wanted."""
        spec = packed.spec
        self.name = spec.name
        self.source = spec.source
        self.signature = spec.signature
        self.raw = packed.raw
        if packed.raw is not None:
            told = _OF_CLASSES if isinstance(packed.raw, type) else functools.WRAPPER_ASSIGNMENTS
            functools.update_wrapper(self, packed.raw, told, updated=())

    def _rename(self, name: str) -> None:
        """It is to be registered under this name."""
        pack_again = self._pack_again
        self._packed = _renamed(self._packed, name)
        self._pack_again = None if pack_again is None else lambda: _renamed(pack_again(), name)
        # at once, for another thread that finds the new name is to register it
        self.name, self._home = name, None
        self._version = 0

    def _twin(self) -> CloudFunction[P, T_co]:
        """The same once more, not registered."""
        return CloudFunction(self._packed, self._pack_again)

    def _in_module(self) -> Any:
        """What has its name in its module now."""
        return variables_of(sys.modules.get(self.__module__)).get(getattr(self, "__name__", ""))

    def _publish(self) -> None:
        """It is to be in a DAG, which goes by its name."""
        runtimes.publish(self)

    @property
    def __cloudburst_raw__(self) -> Any:
        return self.raw

    @property
    def __cloudburst_init__(self) -> Any:
        return self._packed.init

    @property
    def __cloudburst_served__(self) -> tuple[bool, bool]:
        """Whether its ``__init__``, if it is a class, and each request get the user library."""
        spec = self._packed.spec
        return spec.library_init, spec.library

    @property
    def __cloudburst_leading__(self) -> int | None:
        """Of a function that takes batches: how many first arguments are none (the user library)."""
        spec = self._packed.spec
        return int(spec.library) if spec.batching else None

    # ------------------------------------------------------------ calling

    # The second one is for references and futures as arguments, and for ``consistency``.
    @overload
    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> CloudburstFuture[T_co]: ...
    @overload
    def __call__(self, /, *args: Any, **kwargs: Any) -> CloudburstFuture[T_co]: ...
    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        """Run it in an executor.

        A reference or a future among the arguments becomes the value of its key. A call whose executor
        is lost is run again ``retries`` times: at least once, so what it writes may be written twice.
        Unless ``retries`` is 0, it may run more often if executors die amid other calls.

        Parameters
        ----------
        *args, **kwargs
            The function's own. Unless it takes an argument of that name itself, ``consistency`` is the level
            of the call (``"lww" "dsrr" "sk" "mk" "dsc" "atomic"``, or a `Consistency`), and with
            ``urgent=True`` it goes before this client's calls that have not begun, as those of a `map`.

        Returns
        -------
        CloudburstFuture
            At once; `CloudburstFuture.get` waits for the value. (Inside an executor, or under `local`, the
            function runs on the spot, and its value is returned; type checkers take that for a future, too.)

        Raises
        ------
        SerializationError
            If an argument cannot travel; it is named, with its type.
        RuntimeUnavailable
            After `cloudburst_nb.down`.

        Examples
        --------
        >>> future = square(3)
        >>> square(future).get(timeout=5)
        81
        """
        if _inline.threads and _inline.here():
            return self._run_here(args, kwargs)
        self._uses.append(None)  # as `_in_use`, in a tenth of the time
        try:
            name, client, state = self.name, self._home, runtimes.state
            is_due = name is not self.name or state.pending or self._packed.missing  # a thread may rename it
            if is_due or state.bars or client is None or client is not state.current:
                if self._imported:
                    return self._run_here(args, kwargs)
                client = runtimes.ensure()
                name = self._settle(client)
            if kwargs and not _OPTIONS.isdisjoint(kwargs) and (options := self._take_options(kwargs)):
                return client.call(name, args, kwargs, **options)
            return client._call_plain("function", name, args, kwargs, _NO_NODES)
        finally:
            self._uses.pop()

    def _take_options(self, kwargs: dict[str, Any]) -> dict[str, Any]:
        """Take out of arguments those that are not the function's own."""
        given = _OPTIONS.intersection(kwargs)
        return {name: kwargs.pop(name) for name in given if not may_take(name, self.signature, self.raw)}

    @refusing
    def map(self, *iterables: Iterable[Any]) -> list[CloudburstFuture[T_co]]:
        """Call it once per element (of several iterables: per tuple of elements); futures in order.

        Calls begin as a generator yields; it is drawn to its end before this returns.

        Raises
        ------
        TypeError
            If there is no iterable.

        Examples
        --------
        >>> [future.get() for future in square.map([1, 2, 3])]
        [1, 4, 9]
        """
        if not iterables:
            raise TypeError(f"{self.name}.map() needs at least one iterable")
        client = runtimes.ensure()
        self._settle(client)
        with self._in_use(client) as name:
            return client._map_function(name, iterables)

    @refusing
    def imap(self, *iterables: Iterable[Any]) -> Generator[T_co, None, None]:
        """Call it once per element, as `map` does, and yield the values in order: for many short calls.

        There are no futures, so short calls go in *bundles* of 10 to 100 ms; with numbers or texts each then
        costs about a microsecond. They must not wait for each other. A bundle is one call to `stats`,
        ``retries`` and ``cloudburst.getid()``; what it prints and draws is shown here, before its values.

        Each element has a call of its own if it is large, or a future that is not done, and if the function
        takes batches or has a ``timeout``. So it has in a session, and in a run that is seeded or recorded;
        there 64 elements or more are always drawn before a value is given. For such calls `map` is faster.
        What all calls need is best given as ``itertools.repeat(cb.ref(key))``.

        Parameters
        ----------
        *iterables
            One for each argument. They are drawn a bounded way ahead, by the thread that asks for values: so
            they may be endless, but must not wait for these.

        Returns
        -------
        generator
            Nothing is called until it is asked for a value. When it is closed or dropped, as by leaving
            ``for value in f.imap(xs)``, what is ahead is cancelled; some of that may have run.

        Raises
        ------
        TypeError
            If there is no iterable.
        Exception
            After the values before it: what a call or an iterable raised (a `StopIteration` is the cause of a
            `RuntimeError`), or why an element cannot travel.
        ExecutorLost
            After the values before the bundle in which an executor has ended.

        Examples
        --------
        >>> sum(square.imap(range(100_000)))
        333328333350000
        """
        from cloudburst_nb.streaming import values_of  # no program is to start later for it

        if not iterables:
            raise TypeError(f"{self.name}.imap() needs at least one iterable")
        client = runtimes.ensure()
        self._settle(client)
        return values_of(client, self, iterables)

    @overload
    def local(self, /, *args: P.args, **kwargs: P.kwargs) -> T_co: ...
    @overload
    def local(self, /, *args: Any, **kwargs: Any) -> T_co: ...
    @as_its_function
    def local(self, /, *args: Any, **kwargs: Any) -> Any:
        """Run it here and now, without an executor; returns the value itself, also of an ``async def``.

        Cloud functions that it calls run here and now, too, as they do inside an executor; not those that
        its threads call, which get futures. A reference or a future among the arguments becomes its value,
        as in a call; a key must be there already.

        Examples
        --------
        >>> square.local(12)
        144
        """
        args, kwargs = filled(args, kwargs)
        return _inline.call(self._as_reloaded()._run_here, args, kwargs)

    def copy(self, name: str) -> CloudFunction[P, T_co]:
        """Register it under another name as well, with its options and bound arguments, as it is now.

        A function is one node of a DAG; with a copy, a DAG can have it twice.

        Returns
        -------
        CloudFunction
            The copy. That of a class keeps its arguments, and has no ``bind``.

        Raises
        ------
        InvalidName
            If that is no name of a function.
        SerializationError
            If it was looked up by name, and its code cannot be read here.

        Examples
        --------
        >>> cb.dag("fourth", square >> square.copy("square_again"))(2).get()
        16
        """
        check_name(name, "function")
        if self.raw is None:
            self._fetch_code()
        made: CloudFunction[P, T_co] = CloudFunction(self._packed_as(name), self._pack_again)
        made._rename(name)  # also what is packed again
        made._copy_of = self.name
        runtimes.announce_named(made)
        return made

    def _packed_as(self, name: str) -> Packed:
        return _renamed(self._current_packed(), name, version=0)

    def _as_reloaded(self) -> CloudFunction[P, T_co]:
        """What has its place in its module, if that was executed again: IPython's autoreload brings plain
        functions up to date that were imported by name, and calls go by name anyway."""
        newest: Any = runtimes.state.known.get(self.name, self)
        if newest is self or self.__module__ == "__main__":
            return self
        return newest if newest is self._in_module() else self

    def _fetch_code(self) -> None:
        """Of a function that was looked up by name: its code, from the runtime."""
        assert self._home is not None
        packed = unpack(self._home._with_code(self.name, self._version))
        if packed.raw is None:
            raise SerializationError(f"the code of {self.name!r} cannot be read here: call it in an executor")
        self._packed, self.raw = packed, packed.raw

    def _run_here(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        if self._in_place is None:
            if self.raw is None:
                self._fetch_code()
            make, parts = raw_reduce(self)  # what it is where another function has captured it
            self._in_place = make(*parts)
        return self._in_place(*args, **kwargs)

    # ------------------------------------------------------------ registration

    def _settle(self, client: Client) -> str:
        """See that its name is registered there, and return that.

        Calls go by name, and mean the newest definition. So if another one has the name since, that is
        registered: this one would be a later version than its successor, and take its place for all.
        """
        if self._own is not None:
            return self._own._settle(client)
        with runtimes.state.lock:
            newest = self._newest()
            client._adopt(newest)
            if self._home is not client:
                self._home, self._version = client, newest._version
            return self.name

    def _newest(self) -> CloudFunction:
        """The one that its calls mean."""
        return runtimes.state.known.get(self.name, self) if self._own is None else self._own._newest()

    @contextlib.contextmanager
    def _in_use(self, client: Client) -> Iterator[str]:
        """The name to call it by, which no namesake takes within this block."""
        self._uses.append(None)
        try:
            name = self.name
            yield name if self._home is client and name is self.name else self._settle(client)
        finally:
            self._uses.pop()

    @property
    def version(self) -> int:
        """1, 2, … : each registration under the same name makes a new one."""
        client = runtimes.ensure()
        self._registered._settle(client)
        return self._registered._version

    @property
    def _registered(self) -> CloudFunction:
        """What has its versions."""
        return self._bare or self._own or self

    @property
    def waits_for(self) -> tuple[str, ...]:
        """Names that it uses and that did not exist when it was defined: until its first use it waits."""
        return () if self._registered._version else tuple(self._packed.missing)

    def versions(self) -> dict[int, str]:
        """The versions that the runtime keeps, by number, each with its text; at most the last 50.

        A ``state_dir`` keeps only the latest one for the next runtime.

        Examples
        --------
        >>> client = cb.up(executors=2)
        >>> increase = cb.function(lambda x: x + 1, name="increase", source="x + 1")
        >>> increase = cb.function(lambda x: x + 2, name="increase", source="x + 2")
        >>> increase.versions()
        {1: 'x + 1', 2: 'x + 2'}
        """
        client = runtimes.ensure()
        self._settle(client)
        return client._versions(self._registered.name)

    @refusing
    def rollback(self, version: int | None = None) -> int:
        """Register an earlier version's code and text again, as a new version; returns its number.

        It takes along what it captured then. Calls in flight finish on the version that they began with.

        Parameters
        ----------
        version
            Which one; the one before the latest if not given.

        Raises
        ------
        FunctionNotFound
            If the runtime does not keep that version.
        ValueError
            If it is the latest already, or there is only one.

        Examples
        --------
        >>> client = cb.up(executors=2)
        >>> increase = cb.function(lambda x: x + 1, name="increase")
        >>> increase = cb.function(lambda x: x + 2, name="increase")
        >>> increase.rollback(1)
        3
        >>> increase(10).get()
        11
        """
        client = runtimes.ensure()
        self._settle(client)
        spec = client._earlier(self._registered.name, version)
        self._take(unpack(spec))
        self._home = None
        runtimes.announce(self)
        return self.version

    def stats(self) -> Calls:
        """How often this process called it since the runtime is in use, and how long the last calls took.

        Examples
        --------
        >>> square(3).get()
        9
        >>> square.stats().calls, square.stats().errors
        (1, 0)
        """
        return runtimes.ensure()._journal.of((self._own or self).name)

    def _current_packed(self) -> Packed:
        """What to register now: packed again if something was missing when it was defined."""
        if self._packed.missing and self._pack_again is not None and (not self._version or self._is_behind()):
            again = self._pack_again()
            missing = [name for name in again.missing if not self._finds(name)]
            self._packed = Packed(again.spec, self.raw, again.captured, missing, again.init)
        return self._packed

    def _is_behind(self) -> bool:
        """Whether something is there now that was missing when it was registered."""
        return any(map(self._finds, self._packed.missing))

    def _finds(self, name: str) -> bool:
        module = sys.modules.get(getattr(self.raw, "__module__", ""))  # of a class, which has no globals
        return name in getattr(self.raw, "__globals__", getattr(module, "__dict__", ()))

    def __reduce__(self) -> Any:
        return raw_reduce(self)

    def __copy__(self) -> Self:
        """Itself, as of any function: `__reduce__` would make a plain one."""
        return self

    def __deepcopy__(self, memo: object) -> Self:
        return self

    def __repr__(self) -> str:
        version = f" v{self._version}" if self._version else ""
        kind = "class" if self._packed.spec.kind == "class" else "function"
        return f"<cloud {kind} {self.name}{self.signature}{version}>"

    def _repr_html_(self) -> str:
        from cloudburst_nb.display.functions import html

        return html(self)

    def _ipython_display_(self) -> None:
        if self._home is None or not runtimes.running():
            raise NotImplementedError("nothing of it changes yet")
        from cloudburst_nb.widgets.cards import FunctionCard
        from cloudburst_nb.widgets.showing import show

        show(FunctionCard(self, self._home))


@told(CLASS)
class CloudClass(CloudFunction[P, T_co]):
    """A stateful function: a class that is built once per executor; ``run`` is called per request.

    If its ``__init__`` needs arguments, give them with `bind`. What an instance keeps is its executor's
    alone; what all are to share belongs into the store.

    Examples
    --------
    >>> @cb.function
    ... class Greeter:
    ...     def __init__(self, greeting="hello"):
    ...         self.greeting = greeting
    ...     def run(self, name):
    ...         return f"{self.greeting}, {name}"
    >>> Greeter("Ada").get()
    'hello, Ada'
    """

    __slots__ = ("_rebind",)

    def __init__(
        self,
        packed: Packed,
        rebind: Callable[[tuple[Any, ...], dict[str, Any]], CloudFunction[P, T_co]],
        pack_again: Callable[[], Packed] | None = None,
    ) -> None:
        super().__init__(packed, pack_again)
        self._rebind = rebind

    def bind(self, /, *args: Any, **kwargs: Any) -> CloudFunction[P, T_co]:
        """Register it with the arguments of its ``__init__``; returns what is called.

        The class's name is that of the one bound last. One that was bound before goes on with its own
        arguments, and is registered under a name such as ``"Scale_1"`` if it is used again. A reference or a
        future among them becomes the value that it has now.

        A DAG follows the class's name, so that a cell may bind it anew. For DAGs with different bindings,
        make all bindings first, and the DAGs then.

        Raises
        ------
        KeyNotFound
            If there is no such key as a reference names.
        SerializationError
            If an argument cannot travel.

        Examples
        --------
        >>> @cb.function
        ... class Scale:
        ...     def __init__(self, factor):
        ...         self.factor = factor
        ...     def run(self, x):
        ...         return self.factor * x
        >>> tenfold = Scale.bind(10)
        >>> tenfold(4).get()
        40
        """
        return self._rebind(args, kwargs)

    def __mro_entries__(self, bases: tuple[Any, ...]) -> tuple[type, ...]:
        """Another class may inherit from it: from the class that it was made of."""
        if self.raw is None:
            self._fetch_code()
        return (self.raw,)


class Unbound(CloudClass):
    """A class whose ``__init__`` needs arguments that are not given yet: it is not registered."""

    @refusing
    def __call__(self, /, *args: Any, **kwargs: Any) -> NoReturn:
        raise TypeError(
            f"{self.name} is built with arguments of its own: bind them first, as in "
            f"model = {self.name}.bind(…), and call what that returns"
        )

    def map(self, *iterables: Iterable[Any]) -> NoReturn:
        self()

    def imap(self, *iterables: Iterable[Any]) -> NoReturn:
        self()

    def local(self, /, *args: Any, **kwargs: Any) -> NoReturn:
        self()

    def copy(self, name: str) -> NoReturn:
        self()

    @property
    def version(self) -> int:
        return 0

    def __repr__(self) -> str:
        return f"<cloud class {self.name}: call {self.name}.bind(…) with the arguments of its __init__>"

    def _repr_html_(self) -> str:
        from cloudburst_nb.display.functions import html

        return html(self, bound=False)
