"""`cb.function`: from a function or a class to what a notebook calls.

Law: what is made is packed here and now, and announced to the runtime if there is one; a class whose
``__init__`` needs arguments is packed when they are bound.
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from typing import Any, Literal, overload

from cloudburst_nb import runtimes
from cloudburst_nb.function import CloudClass, CloudFunction, Unbound
from cloudburst_nb.interrupting import refusing
from cloudburst_nb.local import filled
from cloudburst_nb.packaging import Packed, pack
from cloudburst_nb.typed import Decorator, P, R, Serves
from cloudburst_runtime.annotated import signature


@overload
def function(
    obj: type[Serves[P, R]],
    /,
    *,
    name: str | None = None,
    retries: int = 1,
    timeout: float | None = None,
    batching: Literal[False] = False,
    gpu: bool = False,
    source: str | None = None,
) -> CloudClass[P, R]: ...
@overload
def function(
    obj: Callable[P, Coroutine[Any, Any, R]],
    /,
    *,
    name: str | None = None,
    retries: int = 1,
    timeout: float | None = None,
    batching: Literal[False] = False,
    gpu: bool = False,
    source: str | None = None,
) -> CloudFunction[P, R]: ...
@overload
def function(
    obj: Callable[P, R],
    /,
    *,
    name: str | None = None,
    retries: int = 1,
    timeout: float | None = None,
    batching: Literal[False] = False,
    gpu: bool = False,
    source: str | None = None,
) -> CloudFunction[P, R]: ...
@overload
def function(
    obj: None = None,
    /,
    *,
    name: str | None = None,
    retries: int = 1,
    timeout: float | None = None,
    batching: Literal[False] = False,
    gpu: bool = False,
    source: str | None = None,
) -> Decorator: ...
@overload  # with batches, it is called with other types than those it is made for
def function(
    obj: Callable[..., Any],
    /,
    *,
    name: str | None = None,
    retries: int = 1,
    timeout: float | None = None,
    batching: Literal[True],
    gpu: bool = False,
    source: str | None = None,
) -> CloudFunction: ...
@overload
def function(
    obj: None = None,
    /,
    *,
    name: str | None = None,
    retries: int = 1,
    timeout: float | None = None,
    batching: Literal[True],
    gpu: bool = False,
    source: str | None = None,
) -> Callable[[Callable[..., Any]], CloudFunction]: ...
@refusing
def function(
    obj: Callable[..., Any] | None = None,
    /,
    *,
    name: str | None = None,
    retries: int = 1,
    timeout: float | None = None,
    batching: bool = False,
    gpu: bool = False,
    source: str | None = None,
) -> Any:
    """Make a cloud function of a function, or a stateful one of a class with a ``run`` method.

    Parameters
    ----------
    obj
        What to register; without it, a decorator is returned.
    name
        The name to register under; the function's own if not given. A name that is registered gets a new
        version, which is used from the next call on; calls in flight finish on the old one. But those that
        one ``def`` or ``class`` makes, in a loop or in a function, exist side by side, each with what it has
        captured: the last one has the name, which DAGs follow, and an earlier one gets its own, such as
        ``"scale_1"``, when it is used again. One that is made while a call or a `map` of that is being sent,
        or while that is in another thread's DAG, gets its own at once; so do closures and classes that are
        made in an executor. A function that a call has made is that very one when it is called; others find
        it by its name if that is given here, or once it is in a DAG. Classes of a loop at the top level
        replace each other if they inherit ``run``.
    retries
        How often a call is run again when its executor was lost: it runs at least once, and may run twice.
        Exceptions of user code are not retried.
    timeout
        Seconds that the function may run, by itself or in a DAG; None: no limit. Neither waiting for its turn
        or its arguments counts, nor loading it. Then it is interrupted, with `CallTimeout` for its caller; if
        it still runs two seconds later, its executor is replaced. The time-out of a call, as in
        ``dag(x, timeout=5)``, counts from its submission.
    batching
        Up to 20 waiting requests become one call, with a list per argument; it returns a list, or
        what has as many items by position: an array, a series, the rows of a data frame. Requests that
        differ in which arguments they give are served by one call for each kind. A request at another
        level than ``"lww"`` is a batch by itself: what it sees of the store is its own.
    gpu
        Only run on an executor that has a GPU.

    Raises
    ------
    InvalidName, SerializationError, TypeError, ValueError
        If it cannot be a cloud function; the message says why.

    Examples
    --------
    >>> import cloudburst_nb as cb
    >>> @cb.function(retries=3)
    ... def square(x):
    ...     return x * x
    >>> square
    <cloud function square(x)...>
    """
    options: dict[str, Any] = {
        "name": name,
        "retries": retries,
        "timeout": timeout,
        "batching": batching,
        "gpu": gpu,
        "source": source,
    }
    if obj is None:
        return lambda given: _make(given, options)
    return _make(obj, options)


@refusing
def _make(obj: Any, options: dict[str, Any]) -> CloudFunction:
    packed = pack(obj, **options)
    if packed.spec.kind == "class":
        return _make_class(packed, options)
    made = CloudFunction(packed, lambda: pack(packed.raw, **{**options, "name": packed.spec.name}))
    if options["name"] is None:
        runtimes.introduce(made)
    else:
        runtimes.announce_named(made)
    return made


def _make_class(packed: Packed, options: dict[str, Any]) -> CloudFunction:
    named, is_named = {**options, "name": packed.spec.name}, options["name"] is not None

    @refusing
    def rebind(args: tuple[Any, ...], kwargs: dict[str, Any]) -> CloudFunction:
        init = filled(args, kwargs)
        made = CloudFunction(
            pack(packed.raw, **named, init=init), lambda: pack(packed.raw, **named, init=init)
        )
        runtimes.introduce(made, is_named)
        return made

    if _needs_arguments(packed):
        runtimes.state.unbound.add(packed.spec.name)
        return Unbound(packed, rebind)
    made = CloudClass(packed, rebind, lambda: pack(packed.raw, **named))
    runtimes.introduce(made, is_named)
    return made


def _needs_arguments(packed: Packed) -> bool:
    """Whether the class's ``__init__`` cannot be called without arguments."""
    library = [None] if packed.spec.library_init else []
    try:
        signature(packed.raw).bind(*library)
    except TypeError:
        return True
    except ValueError:  # a class of an extension module, that does not say
        return False
    return False
