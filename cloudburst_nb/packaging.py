"""From a Python callable or class to a `FunctionSpec`: what a registration sends.

Law: packing runs nothing of the user's code but the pickling hooks of captured values (and an edited
module of theirs, see `beside`); it talks to no runtime.

A function of the notebook, or of a module that lies beside it, travels by value: its code with all that
the code refers to, as of now. A function of an installed module travels by name. A class travels with
the arguments of its ``__init__``, and is built where it runs. `capturing` finds what comes along, so that
a large variable can be reported, and one that cannot travel be named.
"""

from __future__ import annotations

import contextlib
import functools
import inspect
import os
import types
import warnings
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import msgspec

from cloudburst_runtime import bytecode, guards
from cloudburst_runtime.annotated import signature
from cloudburst_runtime.config import PYTHON
from cloudburst_runtime.errors import SerializationError, check_name, fails
from cloudburst_runtime.messages import Context, FunctionSpec, LibraryUse
from cloudburst_runtime.payload import loads
from cloudburst_runtime.seconds import limit
from cloudburst_runtime.shell import descriptors
from cloudburst_runtime.sources import import_path
from cloudburst_runtime.texts import is_text, sendable
from cloudburst_runtime.values import type_name

from . import beside
from .asking import is_whole
from .blaming import frames_of_ours
from .capturing import (
    Survey,
    Variable,
    by_reference,
    is_marked,
    lock_of_another,
    raw_of,
    survey,
    walks,
)
from .expression import Expression
from .library_use import library_use, library_use_of_class
from .pickling import blame, dump_with_libraries, raw_reduce, size_of, unsendable
from .reading import cells_of, parameters_of, signature_of, source_of
from .repeating import generators_among

CAPTURED_LARGE_BYTES = 1_000_000
"""A captured variable of more bytes than this is reported."""
INTO_THE_STORE = "put it in the store, "

RETRIES_MAX = 1_000_000

LIBRARY = "cloudburst"
"""A first parameter of this name receives the user library."""

__all__ = [
    "Captured",
    "CapturedGenerator",
    "CapturedLargeValue",
    "Packed",
    "current_context",
    "pack",
    "raw_reduce",
]


Init = tuple[tuple[Any, ...], Mapping[str, Any]]


class CapturedLargeValue(UserWarning):
    """A function carries a large variable along, in every registration of it."""


class CapturedGenerator(UserWarning):
    """A function carries a generator of random numbers along: all its copies give the same ones."""


class Captured(NamedTuple):
    """A variable that a function carries along: its name, the name of its type, what gives its size."""

    name: str
    type: str
    measure: Callable[[], int]

    @property
    def nbytes(self) -> int:
        """Its encoded size; that of a module as of the first time that somebody asks."""
        return self.measure()


class Packed(msgspec.Struct, frozen=True):
    """A callable, ready to be registered.

    Attributes
    ----------
    spec
        What the scheduler gets; its version is 0 until the scheduler has numbered it.
    raw
        The function or class itself, for calls in this process.
    captured
        The globals, closure variables and defaults that travel along, with those of captured functions.
    missing
        Names that the code uses and that do not exist yet, or not in this version yet: register at the
        first use, when the rest of the cell has run.
    init
        For a class: what its ``__init__`` takes.
    """

    spec: FunctionSpec
    raw: Any
    captured: list[Captured]
    missing: list[str]
    init: Init = ((), {})


def pack(
    obj: Callable[..., Any],
    name: str | None = None,
    *,
    retries: int = 1,
    timeout: float | None = None,
    batching: bool = False,
    gpu: bool = False,
    source: str | None = None,
    library: bool | None = None,
    init: Init | None = None,
    refresh: bool = True,
) -> Packed:
    """Pack a callable, or a class with a ``run`` method, for registration.

    Parameters
    ----------
    obj
        A function (also ``async def``, builtin, bound method, ``functools.partial``), a callable object,
        a class that has ``run``, or a cloud function to be registered again.
    name
        What it is called by; its own name if not given.
    retries
        How often a call is run again when its executor was lost.
    timeout
        Seconds that one call may run; None: no limit.
    batching, gpu
        Whether one call takes up to 20 waiting requests as lists; whether it needs an executor with a GPU.
    source
        The source text, where the caller knows it better than `inspect`.
    library
        Whether the user library is passed as first argument. None: if the first parameter is called
        ``cloudburst``. True: always, to a class's ``__init__`` too.
    init
        For a class, the ``(args, kwargs)`` of its ``__init__``.
    refresh
        Whether to look for new and edited modules beside the notebook first, at the file of each.

    Raises
    ------
    InvalidName
        If the name is empty, not a string, or too long.
    SerializationError
        If it, or a variable that it captures, cannot travel; the message names the variable and its type.
    TypeError, ValueError
        If it cannot be a cloud function, or an option is out of range.

    Warns
    -----
    CapturedLargeValue
        For each captured variable or called object of more than 1 MB, and for so much in ``init``.
    CapturedGenerator
        For each that is a generator of random numbers, or has one.

    Examples
    --------
    >>> factor = 3
    >>> def scale(x, by=1): return factor * by * x
    >>> packed = pack(scale, retries=0)
    >>> packed.spec.name, packed.spec.signature, packed.missing
    ('scale', '(x, by=1)', [])
    """
    if isinstance(obj, Expression):  # it is callable only to say so
        obj.refuse("is no function")
    if name is None:
        name = _name_of(obj)
    check_name(name, "function")
    _check_options(retries, batching, gpu)
    timeout = limit(timeout)
    if source is not None and not isinstance(source, str):
        raise TypeError(f"source is the text of the function, not {source!r:.80}")
    source = source and sendable(source)
    if is_marked(obj):
        raw_reduce(obj)  # raises if its code is not in this process
    with descriptors.needed(f"{name!r} cannot be registered"):
        raw = beside.refresh(raw_of(obj)) if refresh else raw_of(obj)
    label = f"{'class' if isinstance(raw, type) else 'function'} {name!r}"
    entry, dropped = _entry_of(raw, label)
    arguments = _init_of(raw, init, label)
    takes, init_takes = _takes_library(raw, entry, library, label)
    bound = {} if init is None else _by_parameter(raw, arguments, init_takes, label)
    found = survey(raw)
    payload, libraries = _payload(raw, arguments, found, label)
    captured = [_measured(variable) for variable in found.variables]
    if len(payload) > CAPTURED_LARGE_BYTES:
        modules = {each.name for each in found.variables if isinstance(each.value, types.ModuleType)}
        _report_large(label, name, raw, [each for each in captured if each.name not in modules])
        _report_modules(label, [each for each in captured if each.name in modules])
        if bound:
            _report_bound(label, bound)
    _report_generators(label, raw, [*found.variables, *(Variable(name, "", bound[name]) for name in bound)])
    spec = FunctionSpec(
        name=name,
        version=0,
        payload=payload,
        source=source_of(raw) if source is None else source,
        kind="class" if isinstance(raw, type) else "function",
        library=takes,
        retries=int(retries),
        timeout=timeout,
        batching=batching,
        gpu=gpu,
        context=current_context(),
        signature=signature_of(entry, drop=dropped + takes),
        library_init=init_takes,
        cells=cells_of([raw, *(variable.value for variable in found.variables if walks(variable.value))]),
        asks=found.asks,
        library_use=_library_use(raw, init_takes, takes),
        python="" if init is None and by_reference(raw) else PYTHON,
        libraries=libraries,
    )
    missing = [*found.missing, *_older_self(raw, found), *beside.half_imported(found.variables)]
    return Packed(spec, raw, captured, missing, arguments)


def unpack(spec: FunctionSpec) -> Packed:
    """What a registration was made of, from what it sent: to be registered again.

    The code comes to life as it would in an executor, with what it captured then. What cannot be read here
    (a module is gone, or another Python has compiled it) can still be registered and called, but not run in
    this process.
    """
    spec = msgspec.structs.replace(spec, version=0)
    try:
        bytecode.check(spec.name, spec.python)
        loaded = loads(spec.payload)
    except Exception:
        return Packed(spec, None, [], [])
    raw, *init = loaded if spec.kind == "class" else (loaded,)
    captured = [_measured(variable) for variable in survey(raw).variables]
    return Packed(spec, raw, captured, [], (init[0], init[1]) if init else ((), {}))


# ---------------------------------------------------------------- what can be a cloud function


def _name_of(obj: object) -> str:
    for owner in (obj, getattr(obj, "func", None)):  # a partial is called like its function
        for attribute in ("name", "__name__") if is_marked(owner) else ("__name__",):
            found = getattr(owner, attribute, None)
            if isinstance(found, str) and found != "<lambda>":
                return found
    if not callable(obj):
        raise TypeError(f"a cloud function must be callable; {type_name(obj)} is not: {obj!r:.80}")
    what = "a lambda" if getattr(obj, "__name__", "") == "<lambda>" else f"an object of type {type_name(obj)}"
    raise TypeError(f"{what} has no name of its own: pass one, as in cb.function(…, name='scale')")


def _library_use(raw: object, by_init: bool, by_call: bool) -> LibraryUse:
    if not (by_init or by_call):
        return "all"  # it says nothing then
    return library_use_of_class(raw, by_init, by_call) if isinstance(raw, type) else library_use(raw)


def _check_options(retries: object, batching: object, gpu: object) -> None:
    if not is_whole(retries):
        raise TypeError(f"retries must be a whole number of 0 or more, not {retries!r:.80}")
    if not 0 <= retries <= RETRIES_MAX:
        raise ValueError(f"retries must be from 0 to {RETRIES_MAX}, not {retries}")
    for option, flag in (("batching", batching), ("gpu", gpu)):
        if not isinstance(flag, bool):
            raise TypeError(f"{option} must be True or False, not {flag!r:.80}")


def _entry_of(raw: Any, label: str) -> tuple[Callable[..., Any], int]:
    """What a request calls, and how many of its first parameters Python fills in."""
    if not callable(raw):
        raise TypeError(f"a cloud function must be callable; {type_name(raw)} is not: {raw!r:.80}")
    if not isinstance(raw, type):
        _refuse_generators(raw, type(raw).__call__, label)
        return raw, 0
    run = getattr(raw, "run", None)
    if not callable(run):
        raise TypeError(
            f"{label} has no method run: a stateful function is built once, and run(self, …) called"
        )
    _refuse_generators(run, None, label)
    return run, isinstance(inspect.getattr_static(raw, "run"), types.FunctionType)


def _refuse_generators(function: Any, called: Any, label: str) -> None:
    for candidate in (function, called):
        if inspect.isgeneratorfunction(candidate) or inspect.isasyncgenfunction(candidate):
            raise TypeError(
                f"{label} is a generator: its items cannot travel one by one; return a list of them instead"
            )


def _init_of(raw: object, init: Init | None, label: str) -> Init:
    if init is None:
        return (), {}
    if not isinstance(raw, type):
        raise TypeError(f"{label} is not a class: only a class takes arguments of an __init__")
    args, kwargs = init
    return tuple(args), dict(kwargs)


def _takes_library(raw: Any, entry: Any, library: bool | None, label: str) -> tuple[bool, bool]:
    """Whether requests, and whether ``__init__``, get the user library first."""
    maker = getattr(raw, "__init__") if isinstance(raw, type) else None  # noqa: B009
    maker = None if maker is object.__init__ else maker
    bound = isinstance(raw, type) and isinstance(inspect.getattr_static(raw, "run"), types.FunctionType)
    first = _positional(entry, bound)
    if library is None:
        return first[:1] == [LIBRARY], maker is not None and _positional(maker, True)[:1] == [LIBRARY]
    if library and first == [] and parameters_of(entry) is not None:
        raise TypeError(f"{label} takes no argument, and the first is the user library: def f({LIBRARY}, …)")
    return library, library and maker is not None


def _positional(function: Any, bound: bool) -> list[str]:
    """The names of the parameters that can be given by position, without ``self`` if bound."""
    kinds = (
        inspect.Parameter.POSITIONAL_ONLY,
        inspect.Parameter.POSITIONAL_OR_KEYWORD,
        inspect.Parameter.VAR_POSITIONAL,
    )
    names = [parameter.name for parameter in parameters_of(function) or [] if parameter.kind in kinds]
    return names[int(bound) :]


def _by_parameter(raw: Any, init: Init, takes_library: bool, label: str) -> dict[str, Any]:
    """What a class is bound with; a TypeError if that does not fit."""
    try:
        taken = signature(raw)
    except (ValueError, TypeError):  # a class of an extension module
        return {}
    try:
        return taken.bind(*([None] if takes_library else []), *init[0], **init[1]).arguments
    except TypeError as error:
        first = " (of its arguments the first is the user library)" if takes_library else ""
        raise TypeError(f"{label}: __init__{taken} cannot be called so: {error}{first}") from None


def _older_self(raw: Any, found: Survey) -> list[str]:
    """The function's own name, while that still means the version before (its cell is being re-run)."""
    if not isinstance(raw, types.FunctionType) or raw.__qualname__ != raw.__name__:
        return []
    bound = raw_of(raw.__globals__.get(raw.__name__))
    if bound is raw or not isinstance(bound, types.FunctionType):
        return []
    named = any(name == raw.__name__ for name, _, value in found.variables if value is bound)
    same = (bound.__module__, bound.__qualname__) == (raw.__module__, raw.__qualname__)
    return [raw.__name__] if named and same else []


def _payload(raw: Any, init: Init, found: Survey, label: str) -> tuple[bytes, list[str]]:
    what = (raw, *init) if isinstance(raw, type) else raw
    lock = lock_of_another(raw)
    if lock is not None:
        raise SerializationError(f"{label} captures {unsendable(lock.name, type_name(lock.value))}")
    try:
        with guards.used_by(raw):
            return dump_with_libraries(what)
    except Exception as error:
        if not fails(dump_with_libraries, what):
            raise  # a signal handler's
        given = [Variable(f"args[{index}]", "", value) for index, value in enumerate(init[0])]
        given += [Variable(name, "", value) for name, value in init[1].items()]
        raise SerializationError(blame(label, found.variables, given, error)) from error


# ---------------------------------------------------------------- what is reported


def _measured(variable: Variable) -> Captured:
    """A module later, for it is pickled with all that it imports. Data is not kept alive for that."""
    value = variable.value
    if isinstance(value, types.ModuleType):
        return Captured(variable.name, type_name(value), functools.cache(lambda: size_of(value)))
    nbytes = _code_bytes(value) if walks(value) else size_of(value)
    return Captured(variable.name, type_name(value), lambda: nbytes)


def _code_bytes(value: Any) -> int:
    """The size of a function's own code: what it captures is counted by itself."""
    functions = vars(value).values() if isinstance(value, type) else [inspect.unwrap(value)]
    return sum(len(each.__code__.co_code) for each in functions if type(each) is types.FunctionType)


def _report_large(label: str, name: str, raw: Any, captured: list[Captured]) -> None:
    """What an object holds that is called, the notebook has no name for: that is reported as a whole."""
    is_object = not isinstance(raw, types.FunctionType | type)
    own = [each for each in captured if is_object and each.name.partition(".")[0] == "self"]
    if own:
        _report_object(label, name, raw, sum(each.nbytes for each in own))
    for variable, kind, nbytes in (
        (each.name, each.type, each.nbytes) for each in captured if each not in own
    ):
        what, key = f"{label} captures `{variable}`", variable
        if variable.startswith("args["):  # of a partial
            key = "data" + variable.removeprefix("args").strip("[]")
            what += f", say `{key}`"
        ref = (
            f"cb.ref({key!r})"
            if kind in ("numpy.ndarray", "numpy.memmap")
            else f"cb.ref({key!r}, copy=False)"
        )
        advice = f"{INTO_THE_STORE}cb.put({key!r}, {key}), and pass {ref}"
        if kind == "numpy.memmap":
            advice += "; or open its file inside the function, which reads only what is used"
        _warn_if_large(what, kind, nbytes, advice)


def _report_modules(label: str, modules: list[Captured]) -> None:
    """One beside the notebook goes along whole. The store is no place for it."""
    for each in modules:
        advice = "import it inside the function, or import from it only what the function uses"
        _warn_if_large(f"{label} captures `{each.name}`", each.type, each.nbytes, advice)


def _report_object(label: str, name: str, raw: Any, nbytes: int) -> None:
    is_method = isinstance(raw, types.MethodType | types.BuiltinMethodType)
    model, method = (raw.__self__, "." + getattr(raw, "__name__", name)) if is_method else (raw, "")
    advice = (
        f"{INTO_THE_STORE}cb.put({name!r}, model), and pass cb.ref({name!r}, copy=False) to a cloud function "
        f"such as def apply(model, x): return model{method}(x)"
    )
    _warn_if_large(f"{label} carries an object, say `model`", type_name(model), nbytes, advice)


def _report_bound(label: str, bound: dict[str, Any]) -> None:
    """By the largest argument. A reference would not help here: it is bound as its value."""
    sizes = {name: size_of(value) for name, value in bound.items()}
    name = max(sizes, key=sizes.__getitem__)
    kind = type_name(bound[name]) + (", and more" if len(bound) > 1 else "")
    advice = (
        f"{INTO_THE_STORE}cb.put({name!r}, {name}), and have __init__ read it instead, with cb.get({name!r})"
    )
    _warn_if_large(f"{label} is bound with `{name}`", kind, sum(sizes.values()), advice)


def _warn_if_large(what: str, kind: str, nbytes: int, advice: str) -> None:
    if nbytes > CAPTURED_LARGE_BYTES:
        text = (
            f"{what}, of type {kind}, {nbytes / 1e6:.1f} MB, which travels with every registration: {advice}"
        )
        warnings.warn(text, CapturedLargeValue, stacklevel=frames_of_ours())


def _report_generators(label: str, raw: object, variables: list[Variable]) -> None:
    for name, own in dict(generators_among(raw, variables)).items():
        text = (
            f"{label} captures `{name}`, of which each executor gets a copy, so calls will draw the same "
            f"random numbers: make a generator in the function, {own} with a seed for each call"
        )
        warnings.warn(text, CapturedGenerator, stacklevel=frames_of_ours())


# ---------------------------------------------------------------- where it was registered

_context = Context()


def current_context() -> Context:
    """This process's working directory, ``sys.path`` and environment; one object while they stay equal.

    Examples
    --------
    >>> current_context() is current_context()
    True
    """
    global _context
    cwd = ""
    with contextlib.suppress(FileNotFoundError):  # it was removed
        cwd = os.getcwd()
    if not is_text(cwd):  # executors begin there, and stay
        cwd = ""
    path = [entry or cwd for entry in import_path() if is_text(entry)]
    environ = {name: value for name, value in os.environ.items() if is_text(name) and is_text(value)}
    if (present := Context(cwd, path, environ, list(filter(is_text, beside.roots())))) != _context:
        _context = present
    return _context
