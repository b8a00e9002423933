"""What a pickled function names on its way to an executor: how its captured parts come back to life.

Law: pickles of functions refer to the names below, so they stay where they are; this module imports
nothing of the project but `editions` and `alike`, for it is loaded by every executor.

A cloud function that another function captures arrives as the plain function behind it (`identity`), so
that calling it inside a function runs it on the spot instead of asking the runtime. A captured stateful
function arrives as `InPlace`: built on the first request, kept, its ``run`` called for each. One that takes
batches is called with a batch of one (`alone`).
"""

from __future__ import annotations

import contextlib
import functools
import importlib
import operator
import threading
import types
import weakref
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar

from . import alike, editions

T = TypeVar("T")

_IN_C = types.WrapperDescriptorType
"""The type of an ``__init__`` that is not written in Python."""

_defined_here: weakref.WeakSet[type] = weakref.WeakSet()
_lent: weakref.WeakKeyDictionary[type, set[str]] = weakref.WeakKeyDictionary()
_building: weakref.WeakKeyDictionary[InPlace, threading.RLock] = weakref.WeakKeyDictionary()
"""Beside them, for they are pickled."""

captured: weakref.WeakSet[types.FunctionType] = weakref.WeakSet()
"""Cloud functions that came along with others, which call them as plain functions."""

modules: weakref.WeakSet[types.ModuleType] = weakref.WeakSet()
"""Those that came by value. One of the same name that is imported here may be of another version."""

guards: dict[tuple[str, str], Any] = {}
"""The locks and the like of modules that came by value, by the module's name and their place in it."""

home = ""
"""The directory of the runtime that this process is an executor of; empty in other processes."""

executor = ""
"""Its name there."""

clients: weakref.WeakSet[Any] = weakref.WeakSet()
"""The connections to that runtime which functions have made in this process, to call others."""

answers = 0
"""Grows when one of them writes or is answered: then it may have seen more of the store."""

seen: Callable[[], Any] | None = None
"""Gives what the call that runs in this executor has seen of the store, as `effects.Told`, for these."""

level: Callable[[], tuple[str, bool]] | None = None
"""Gives its consistency level, which what these do does not have, and whether it is surely that call which
asks: another thread or process may be of one that has ended."""

builds: set[int] = set()
"""The threads that are in the ``__init__`` of an `InPlace`."""

asks: Callable[[str, Any], None] = lambda kind, keys: None  # noqa: E731
"""Is told what these ask of the store, to notice a function that only polls (`shell.usage.Polls`)."""

calls: Callable[[], str] = lambda: ""  # noqa: E731
"""Is told when one of these makes calls, or waits for some; gives the name of the function that runs."""

call: Callable[[], object] = lambda: None  # noqa: E731
"""Gives what tells the call that runs here from all others."""

lineage: Callable[[], int] | None = None
"""In a seeded runtime, gives `Header.lineage` for the next of these calls."""

is_calling: Callable[[str], bool] = lambda executor: False  # noqa: E731
"""Whether what an executor of that runtime runs has made some (`shell.board`)."""

waits: Callable[[bool], None] = lambda does: None  # noqa: E731
"""Is told when one of these clients begins to wait for calls, and when that is over."""

can_suspend: Callable[[], bool] = bool
"""Whether the function that runs here can be suspended where it is (`executor.suspension`)."""

inline: Callable[[Iterable[Any]], bool] = lambda tasks: False  # noqa: E731
"""Runs on top of it the first of some tasks that is ready here; whether one was."""

library: Callable[[], Any] | None = None
"""Gives the user library of the call that runs in this process; None where nobody has set it."""


def served(args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> tuple[Any, ...]:
    """Arguments by position with the user library in front, unless whoever calls has handed it on."""
    handed_on = any(
        getattr(type(arg), "__cloudburst_library__", False) for arg in (*args[:1], *kwargs.values())
    )
    return args if handed_on or library is None else (library(), *args)


def serving(function: Callable[..., Any]) -> Callable[..., Any]:
    """A captured cloud function that takes the user library: called in place, it gets that of the call."""

    @functools.wraps(function, updated=())
    def call(*args: Any, **kwargs: Any) -> Any:
        return function(*served(args, kwargs), **kwargs)

    return call


def identity(value: T) -> T:
    """The value itself: the reconstructor of a captured cloud function.

    Examples
    --------
    >>> identity(len) is len
    True
    """
    if isinstance(value, types.FunctionType):
        captured.add(value)
    return value


def cached(function: Callable[..., Any], maxsize: int | None, typed: bool) -> Callable[..., Any]:
    """``functools.lru_cache`` around a function that travelled by value, with an empty cache."""
    return functools.lru_cache(maxsize=maxsize, typed=typed)(function)


def register(dispatcher: Any, choices: Mapping[type, Callable[..., Any]]) -> None:
    """Tell a function under ``functools.singledispatch`` what to call for which class."""
    for cls, function in choices.items():
        dispatcher.register(cls, function)


def code(filename: str, *parts: Any) -> types.CodeType:
    """A code object that says which file it came from: tracebacks look its lines up there."""
    made = types.CodeType(*parts)
    alike.note_assignments(made)
    return made.replace(co_filename=filename)


def cast(mould: types.FunctionType) -> types.FunctionType:
    """A function with the code and the globals of another; it has no defaults, and its cells are empty."""
    cells = tuple(types.CellType() for _ in mould.__code__.co_freevars)
    return types.FunctionType(mould.__code__, mould.__globals__, None, None, cells or None)


def fill_function(function: Any, state: tuple[dict[int, Any], dict[str, Any], dict[str, Any]]) -> None:
    """Give one that was `cast` what is its own: in cells, in slots such as its defaults, and attributes."""
    cells, slots, attributes = state
    for at, contents in cells.items():
        function.__closure__[at].cell_contents = contents
    complete(function, slots)
    vars(function).update(attributes)


def base_in_c(cls: type) -> Any:
    """Its first base whose ``__new__`` is not written in Python: that makes its objects in the end."""
    return next(base for base in cls.__mro__ if type(vars(base).get("__new__")) is types.BuiltinFunctionType)


def raised(cls: type[BaseException], args: tuple[Any, ...]) -> BaseException:
    """An exception that was made already: without its own ``__init__``, which may take other arguments than
    ``args``, or write the message around them once more.
    """
    begins = next(base for base in cls.__mro__ if type(vars(base).get("__init__")) is _IN_C)
    error: BaseException = base_in_c(cls).__new__(cls, *args)
    begins.__init__(error, *args)  # type: ignore[misc]
    return error


def complete(made: object, attributes: Mapping[str, Any]) -> None:
    """Set attributes of an object, also of one whose class allows that to nobody (a frozen dataclass)."""
    for name, value in attributes.items():
        object.__setattr__(made, name, value)


def new_module(name: str, doc: str | None) -> types.ModuleType:
    """An empty module, which the unpickler fills: modules that import each other can be rebuilt."""
    modules.add(made := types.ModuleType(name, doc))
    return made


def guard(module: str, path: str, make: Callable[..., Any], name: str = "", *default: Any) -> Any:
    """This process's own lock, thread-local data or context variable of a module that came by value."""
    if not name:
        return guards.setdefault((module, path), make())
    return guards.setdefault((module, path), make(name, **dict(zip(["default"], default, strict=False))))


def part_of(module: str, path: str) -> Any:
    """What an installed module has there, such as a lock.

    Examples
    --------
    >>> part_of("string", ".Formatter.format").__name__
    'format'
    """
    return operator.attrgetter(path[1:])(importlib.import_module(module))


def fill_class(cls: type, state: Any) -> type:
    """Give a class that travelled by value what is in it; where it was defined, it stays as it is there."""
    if cls not in _defined_here:
        from cloudpickle.cloudpickle import _class_setstate

        for name in _lent.pop(cls, ()):  # else all editions would have them
            with contextlib.suppress(AttributeError):
                delattr(cls, name)
        with editions.filling(cls, state[0]):
            _class_setstate(cls, state)
            editions.give_to_members(cls, state[1].get(editions.MEMBERS, {}))
    return cls


def lend(cls: type, attributes: Mapping[str, Any]) -> None:
    """A class in a pickle that is new to this process has these until it is filled."""
    if cls not in _defined_here and not editions.has_come(cls):
        _lent.setdefault(cls, set()).update(attributes.keys() - vars(cls).keys())
        for name, part in attributes.items():
            setattr(cls, name, part)


def is_defined_here(cls: type) -> bool:
    """Whether a class that travels by value is at home."""
    return cls in _defined_here


def leaves(cls: type) -> None:
    """A class is about to travel by value."""
    if not editions.has_come(cls):
        _defined_here.add(cls)


def alone(function: Callable[..., Any], leading: int, /, *args: Any, **kwargs: Any) -> Any:
    """Call a function that takes batches for one request: with a list of one per argument.

    ``leading``: so many first arguments stay as they are (the user library).

    Examples
    --------
    >>> alone(lambda xs: [x + 1 for x in xs], 0, 3)
    4
    """
    columns = {name: [value] for name, value in kwargs.items()}
    results = function(*args[:leading], *([value] for value in args[leading:]), **columns)
    return dealt(results, 1, "a batching function")[0]


def dealt(results: Any, count: int, by: str) -> list[Any]:
    """What a function that takes batches has returned for so many requests, one by one.

    They go by position, also where ``[]`` looks for labels, as in pandas; those of a data frame are its rows.

    Raises
    ------
    ValueError
        If there is not one for each request; ``by`` says who has returned them.

    Examples
    --------
    >>> dealt(range(2), 2, "f")
    [0, 1]
    """
    try:
        length = len(results)
    except TypeError:
        length = -1
    if length != count or isinstance(results, str | Mapping) or not hasattr(results, "__getitem__"):
        said = f"a {type(results).__name__}" + (f" of {length}" if length >= 0 else "")
        raise ValueError(
            f"{by} got lists of {count} and returned {said}: "
            "it must return a list with one result per request"
        )
    if hasattr(results, "columns") and hasattr(results, "iloc") and results.dtypes.nunique() > 1:
        results = results.astype(object)  # a row has one type: else large integers would be rounded
    by_position = getattr(results, "iloc", results)
    return [by_position[index] for index in range(count)]


class InPlace:
    """A stateful function inside another function: built when first called, then kept.

    Parameters
    ----------
    cls, args, kwargs
        The class, and what its ``__init__`` takes.
    served_init, served_run
        Whether ``__init__`` and ``run`` get the user library first.

    Examples
    --------
    >>> class Scale:
    ...     def __init__(self, factor): self.factor = factor
    ...     def run(self, x): return self.factor * x
    >>> scale = InPlace(Scale, (3,), {})
    >>> scale(2), scale(5)
    (6, 15)
    """

    def __init__(
        self,
        cls: type,
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        served_init: bool = False,
        served_run: bool = False,
    ) -> None:
        self.cls = cls
        self.args = args
        self.kwargs = kwargs
        self.served_init = served_init
        self.served_run = served_run
        self.instance: Any = None

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        made_with = self.args
        if self.served_init:  # also if it is built: the library that it has kept is to serve this call, too
            made_with = served(self.args, self.kwargs)
        if self.instance is None:
            with _building.setdefault(self, threading.RLock()):
                if self.instance is None:
                    self.__build(made_with)
        return self.instance.run(*(served(args, kwargs) if self.served_run else args), **kwargs)

    def __build(self, args: tuple[Any, ...]) -> None:
        unless_within_another = {threading.get_ident()} - builds
        try:
            builds.update(unless_within_another)
            self.instance = self.cls(*args, **self.kwargs)
        finally:
            builds.difference_update(unless_within_another)

    def __mro_entries__(self, bases: tuple[Any, ...]) -> tuple[type, ...]:
        """What inherits from it inherits from its class."""
        return (self.cls,)

    def __getattr__(self, name: str) -> Any:
        # Reached only for what an instance lacks. Half-unpickled instances lack `cls` too.
        if name.startswith("__") or name == "cls":
            raise AttributeError(name)
        return getattr(self.cls, name)
