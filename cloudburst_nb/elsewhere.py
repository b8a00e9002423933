"""What users of other systems type here, and what does it.

Law: these are tables of words, asked only when something was typed in vain. What exists becomes no slower and
looks as before: a name in them raises `AttributeError`, as any that does not exist, and `dir` leaves it out.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from typing import Any, NoReturn, TypeVar

from cloudburst_nb.interrupting import shorten

T = TypeVar("T")

_CALLED = "call it as it is, f(x), which returns a future"
FUNCTION = {
    "remote": _CALLED,
    "submit": _CALLED,
    "delay": _CALLED,
    "apply": _CALLED,
    "apply_async": _CALLED,
    "apply_sync": "f(x).get() waits for the result",
    "starmap": "f.map(xs, ys) takes an iterable per argument, as map(f, xs, ys) does",
    "imap_unordered": "cb.as_completed(f.map(xs)) gives futures as they are done, f.imap(xs) values in order",
    "options": "give retries=, timeout= and the like where it is made: cb.function(f, retries=3)",
}
CLASS = {
    "remote": "bind(…) takes the arguments of __init__; call what it returns: that runs run(…). Each "
    "executor builds an instance of its own, so what all calls are to share belongs into the store",
}
FUTURE = {
    "wait": "get(timeout=…), or cb.wait([future], timeout=…)",
    "ready": "done()",
    "successful": "done() and exception() is None",
    "status": "done(), running(), cancelled(), or look at it",
    "compute": "get()",
    "release": "del future",
    "_condition": "concurrent.futures waits for its own futures only: use cb.wait, cb.as_completed",
} | dict.fromkeys(
    ("append", "columns", "head", "items", "keys", "mean", "plot", "shape", "split", "sum", "values"),
    "its value may: get() waits for that",
)
PART = dict.fromkeys(("add_done_callback", "cancel", "done", "exception", "timings"), "its .future has")
_MADE = "f = cb.function(f) makes it a cloud function; then"
_KEPT = "put it into the store, cb.put('data', value), and give functions cb.ref('data')"
_UP = "cb.up(executors=4) starts a runtime, and so does the first call"
_DOWN = "cb.down() ends the runtime"
_STATE = "values in the store do that: cb.put('n', 1, lattice='counter') adds, cb.get('n') reads"
_ORIGINAL = "cb.CloudburstConnection() has Cloudburst's own interface; without it,"
CLIENT = {
    "register": f"{_ORIGINAL} cb.function(f, name='f') makes a cloud function",
    "register_dag": f"{_ORIGINAL} cb.dag('name', f >> g) makes a DAG",
    "call_dag": f"{_ORIGINAL} cb.get_dag('name')(x) returns a future",
    "exec_func": f"{_ORIGINAL} cb.get_function('name')(x) returns a future",
    "get_object": f"{_ORIGINAL} cb.get(key) reads",
    "put_object": f"{_ORIGINAL} cb.put(key, value) writes",
    "kvs_client": f"{_ORIGINAL} cb.get(key) reads and cb.put(key, value) writes",
    "submit": f"{_MADE} f(x) returns a future",
    "map": f"{_MADE} f.map(xs) returns futures",
    "apply_async": f"{_MADE} f(x) returns a future",
    "scatter": _KEPT,
    "persist": _KEPT,
    "compute": "future.get(), or cb.gather(futures)",
    "close": _DOWN,
}
PACKAGE = CLIENT | {
    "remote": "@cb.function makes a cloud function, or a service of a class",
    "delayed": "@cb.function makes a cloud function; futures may be its arguments",
    "Parallel": f"{_MADE} cb.gather(f.map(xs))",
    "ProcessPoolExecutor": f"{_MADE} f(x) and f.map(xs) return futures",
    "ThreadPoolExecutor": f"{_MADE} f(x) and f.map(xs) return futures",
    "init": _UP,
    "LocalCluster": _UP,
    "is_initialized": "cb.running()",
    "shutdown": _DOWN,
    "kill": "future.cancel() ends a call, cb.down() the runtime",
    "get_actor": _STATE,
    "Variable": _STATE,
    "Queue": _STATE,
    "Lock": f"nothing is locked, for concurrent writes merge; {_STATE}",
    "nodes": "cb.status()",
    "cluster_resources": "cb.status()",
    "available_resources": "cb.status()",
}

_EXECUTORS = "say executors=4, or (4, 4) for never more"
_HELD_BACK = "each call has an executor to itself: up(executors=(n, n)) bounds how many run at once"
_EACH = "cb.wait(futures) waits for all, and future.exception() says of each what it raised"
ARGUMENTS = {
    "up": dict.fromkeys(
        ("n_workers", "num_workers", "max_workers", "workers", "num_cpus", "n_jobs"), _EXECUTORS
    )
    | {"num_gpus": "say gpus=1", "threads_per_worker": "say threads=1"},
    "function": {
        "num_cpus": _HELD_BACK,
        "num_gpus": "say gpu=True",
        "max_retries": "say retries=3",
        "retry_exceptions": "retries= is for lost executors; what your code raises it has to catch itself",
        "num_returns": "return cb.Parts(items), and give future.part(i) to other calls",
    },
    "map": {
        "timeout": "cb.gather(f.map(xs), timeout=5) waits so long",
        "chunksize": "leave it out: short calls travel together by themselves, and quickest by f.imap(xs)",
    },
    "imap": {"chunksize": "leave it out: how many calls go together follows from how long they take"},
    "wait": {"num_returns": "say return_when='FIRST_COMPLETED'"},
    "cancel": dict.fromkeys(
        ("force", "recursive"), "leave it out: what runs is interrupted, and the calls that it has made too"
    ),
    "gather": {"return_exceptions": _EACH, "errors": _EACH},
    "as_completed": {"with_results": "future.get() gives the result of each"},
    "__init__": dict.fromkeys(
        ("shell", "owned", "n_workers", "processes"), "cb.up() and cb.connect(address) make clients"
    ),
    "put": {"value": f"a value has a name there: {_KEPT}"},
}
_REFUSED = re.compile(
    r"(\w+)\(\) (?:got an unexpected keyword argument|missing \d required positional arguments?:) '(\w+)'"
)


_ARITHMETIC = "add sub mul truediv floordiv mod pow matmul and or xor"
_OTHERS = "lt le gt ge neg pos abs round int float index getitem"
_OF_VALUES = [
    *(f"__{side}{name}__" for name in _ARITHMETIC.split() for side in ("", "r")),
    *(f"__{name}__" for name in _OTHERS.split()),
]


class _Elsewhere:
    """A name that is none here."""

    def __init__(self, name: str, advice: str) -> None:
        self._name = name
        self._advice = advice

    def __get__(self, instance: object, owner: type) -> NoReturn:
        error = AttributeError(f"{owner.__name__!r} object has no attribute {self._name!r}: {self._advice}")
        shorten(error)
        raise error


def told(words: dict[str, str]) -> Callable[[type[T]], type[T]]:
    """Have a class say what to type instead of these names.

    A ``__getattr__`` would do, but makes all other attributes slower, before Python 3.12 several times.

    Examples
    --------
    >>> @told({"remote": "call it"})
    ... class Thing: ...
    >>> Thing().remote
    Traceback (most recent call last):
        ...
    AttributeError: 'Thing' object has no attribute 'remote': call it
    >>> hasattr(Thing(), "remote"), "remote" in dir(Thing())
    (False, False)
    """

    def teach(cls: type[T]) -> type[T]:
        names: Callable[[Any], Iterable[str]] = cls.__dir__
        for name, advice in words.items():
            assert not hasattr(cls, name), f"{cls.__name__} has {name!r}"
            setattr(cls, name, _Elsewhere(name, advice))
        cls.__dir__ = lambda self: [each for each in names(self) if each not in words]  # type: ignore[method-assign]
        return cls

    return teach


def no_value(cls: type[T]) -> type[T]:
    """Have a class of futures say what to do where one is used as if it were its value.

    Lengths and iterators are not among these methods: who has them is taken for a list, or for an empty one.

    Examples
    --------
    >>> @no_value
    ... class Future: ...
    >>> Future() + 1
    Traceback (most recent call last):
        ...
    TypeError: this is a future, not its value: get() waits for that
    """

    def refusal(advice: str = "") -> Callable[..., NoReturn]:
        def refuse(self: T, *others: object) -> NoReturn:
            error = TypeError(f"this is a future, not its value: get() waits for that{advice}")
            shorten(error)
            raise error

        return refuse

    for name in _OF_VALUES:
        is_of_items = name == "__getitem__" and hasattr(cls, "part")
        setattr(cls, name, refusal("; part(i) gives another call one item of it" if is_of_items else ""))
    return cls


def advise(error: BaseException) -> None:
    """Say what to give instead of an argument that a function here does not take.

    Examples
    --------
    >>> error = TypeError("up() got an unexpected keyword argument 'num_gpus'")
    >>> advise(error)
    >>> error.__notes__
    ['say gpus=1']
    """
    refused = _REFUSED.search(str(error)) if type(error) is TypeError else None
    advice = ARGUMENTS.get(refused[1], {}).get(refused[2]) if refused else None
    if advice and advice not in getattr(error, "__notes__", ()):
        error.add_note(advice)
