"""How code and what it captures become bytes, and what is to blame when they cannot.

Law: this module pickles and explains; it neither registers nor decides what may be a cloud function.

What cloudpickle leaves open of cloud functions inside other functions is settled here.
"""

from __future__ import annotations

import dis
import functools
import io
import pickle
import sys
import types
from collections.abc import Callable
from typing import Any

from cloudburst_runtime import by_value, generators, inplace, payload, values
from cloudburst_runtime.by_name import Collect
from cloudburst_runtime.errors import SerializationError
from cloudburst_runtime.sources import OURS

from .capturing import Variable, walks

MODULE_FACTS = ("__builtins__", "__cached__", "__loader__", "__name__", "__spec__")
AT_HAND = frozenset((*OURS, "cloudpickle", "msgspec", "numpy", "__main__", "None", ""))
"""What no executor has to import for a function; the last ones stand for no module."""
IPYTHON = "get_ipython"
"""What IPython makes of a line that begins with ``!`` or ``%`` calls this."""

IPYTHONS_OPEN = "_modified_open"
"""What ``open`` is in a notebook: Python's, but for the files that the kernel needs."""

IPYTHONS_EXIT = "IPython.core.autocall"
"""Where ``exit`` and ``quit`` come from in a notebook: they end the kernel."""

OF_THE_PROCESS = {"os": "environ", "matplotlib": "rcParams", "dataclasses": "KW_ONLY"}
"""By module, an object that is imported from it, and of which a copy would have no effect."""

NAMED = type | types.FunctionType | types.BuiltinFunctionType
"""Each of these is of a module of its own, whatever that of its class is."""


class _Pickler(by_value.Pickler):
    """Code by value, without how its modules were imported, and with Python's own ``open`` and ``exit``.

    Of the objects of an ordinary class, the first alone is looked at.
    """

    def __init__(self, file: io.BytesIO, collect: Collect | None) -> None:
        self.dispatch_table = by_value.flat_table()
        super().__init__(file, 5, buffer_callback=collect)
        self._ordinary: set[type] = set()

    def reducer_override(self, obj: Any) -> Any:
        if type(obj) in self._ordinary:
            return NotImplemented
        reduced = self._reduced(obj)
        if reduced is NotImplemented and not isinstance(obj, NAMED | types.ModuleType):
            self._ordinary.add(type(obj))
        return reduced

    def _reduced(self, obj: Any) -> Any:
        if isinstance(obj, types.ModuleType) and by_value.BY_VALUE.names.get(obj.__name__) is obj:
            return self._whole(obj, but=MODULE_FACTS)
        if isinstance(obj, types.FunctionType) and obj.__code__.co_name == IPYTHONS_OPEN:
            return inplace.identity, (open,)
        if type(obj).__module__ == IPYTHONS_EXIT:
            return inplace.identity, (sys.exit,)
        if (obj is sys.stdout or obj is sys.stderr) and not isinstance(obj, io.StringIO):
            return getattr, (sys, "stdout" if obj is sys.stdout else "stderr")  # a kernel's are no files
        if (place := place_in_process(obj)) is not None:
            return inplace.part_of, (place[0], f".{place[1]}")
        return super().reducer_override(obj)


def place_in_process(value: object) -> tuple[str, str] | None:
    """The module and the name of what a function is to find where it runs, if this is such a thing.

    Examples
    --------
    >>> import os, random
    >>> place_in_process(os.environ), place_in_process(random.choice), place_in_process(os.environ.copy())
    (('os', 'environ'), ('random', 'choice'), None)
    """
    kind = type(value)
    if kind is types.MethodType or kind is types.BuiltinMethodType:
        method: Any = value
        module = type(method.__self__).__module__.removesuffix(".mtrand")
        name = method.__name__ if generators.is_shared(method.__self__) else ""
    else:
        module = str(kind.__module__)
        name = OF_THE_PROCESS.get(module, "")
    return (module, name) if name and getattr(sys.modules.get(module), name, None) is value else None


def raw_reduce(cloud_function: Any) -> tuple[Callable[..., Any], tuple[Any, ...]]:
    """``__reduce__`` of a cloud function: it travels as the function behind it.

    Inside another cloud function it then runs in place, with that one's user library if it takes one (its
    ``__cloudburst_served__``). A stateful one travels as its class and the
    arguments of its ``__init__`` (its attribute ``__cloudburst_init__``), and is built at the first call. One
    that takes batches (its ``__cloudburst_leading__`` is not None) gets each request as a batch of its own.

    Raises
    ------
    SerializationError
        If its code is not in this process (it was looked up by name).
    """
    raw = cloud_function.__cloudburst_raw__
    if raw is None:
        raise SerializationError(
            f"cloud function {cloud_function.name!r} was looked up by name, and its code is not here: "
            f"define it in this notebook to use it inside another function, or join the two in a DAG"
        )
    served_init, served = getattr(cloud_function, "__cloudburst_served__", (False, False))
    leading = getattr(cloud_function, "__cloudburst_leading__", None)
    if isinstance(raw, type):
        args, kwargs = getattr(cloud_function, "__cloudburst_init__", ((), {}))
        parts = (raw, tuple(args), dict(kwargs), served_init)
        if leading is None:
            return inplace.InPlace, (*parts, served)
        raw = inplace.InPlace(*parts)
    if leading is not None:
        raw = functools.partial(inplace.alone, raw, leading)
    return (inplace.serving if served else inplace.identity), (raw,)


def dump(value: object, buffers: list[pickle.PickleBuffer] | None = None) -> bytes:
    """The pickle of ``value``, by value where need be; large data goes to ``buffers``, if given."""
    file = io.BytesIO()
    collect = None if buffers is None else buffers.append
    with by_value.BY_VALUE.registered():
        _Pickler(file, collect).dump(value)
    return file.getvalue()


class _Listing(_Pickler):
    """Notes the modules of all that it comes by, and the classes."""

    def __init__(self, file: io.BytesIO, collect: Collect | None) -> None:
        super().__init__(file, collect)
        self.classes: set[type] = set()
        self.modules: set[str] = set()
        self.imported: set[str] = set()
        """By statements in code: these are imported there, also if they lie beside the notebook."""

    def dump(self, obj: Any) -> None:
        with by_value.BY_VALUE.registered():
            super().dump(obj)

    def _reduced(self, obj: Any) -> Any:
        if isinstance(obj, types.CodeType):
            steps = dis.get_instructions(obj) if dis.opmap["IMPORT_NAME"] in obj.co_code[::2] else ()
            self.imported |= {str(step.argval) for step in steps if step.opname == "IMPORT_NAME"}
        elif isinstance(obj, types.ModuleType):
            self.modules.add(obj.__name__)
        else:
            self.modules.add(str((obj if isinstance(obj, NAMED) else type(obj)).__module__))
        if isinstance(obj, type):
            self.classes.add(obj)
        return super()._reduced(obj)


def _listed(value: object) -> _Listing:
    listing = _Listing(io.BytesIO(), lambda _: False)
    listing.dump(value)
    return listing


def modules_of(value: object) -> set[str]:
    """The modules that the pickle of ``value`` imports where it is read, and its code where it runs.

    Examples
    --------
    >>> import collections
    >>> modules_of([collections.Counter()])
    {'collections'}
    """
    listing = _listed(value)
    return listing.modules | listing.imported


def classes_of(value: object) -> set[type]:
    """The classes that the pickle of ``value`` has or names.

    Examples
    --------
    >>> import collections
    >>> classes_of([collections.Counter()])
    {<class 'collections.Counter'>}
    """
    return _listed(value).classes


def dump_with_libraries(value: object) -> tuple[bytes, list[str]]:
    """Its `payload`, and those packages among its `modules_of` that an executor may have yet to import.

    Examples
    --------
    >>> def fit():
    ...     import json, numpy, sklearn.ensemble
    >>> dump_with_libraries(fit)[1]
    ['sklearn']
    """
    listing = _Listing(file := io.BytesIO(), beside := payload.Beside())
    listing.dump(value)
    modules = listing.imported | listing.modules.difference(by_value.BY_VALUE.names)
    packages = {name.partition(".")[0] for name in modules}
    return beside.after(file.getvalue()), sorted(packages - sys.stdlib_module_names - AT_HAND)


def size_of(value: object) -> int:
    """Encoded size in bytes; 0 for what travels only as a part of something else."""
    buffers: list[pickle.PickleBuffer] = []
    try:
        return len(dump(value, buffers)) + sum(memoryview(buffer).nbytes for buffer in buffers)
    except Exception:
        return 0


def blame(label: str, captured: list[Variable], given: list[Variable], error: Exception) -> str:
    """The sentence that names the variable that cannot travel, and its type.

    Parameters
    ----------
    label
        What was to be sent: ``"function 'f'"``.
    captured, given
        The variables that it carries along, and the arguments it is bound with.
    error
        Why it could not be pickled: told if no variable is to blame.
    """
    for verb, variables in (("captures", captured), ("is bound with", given)):
        for variable in variables:
            # Of code, it is the variables that may be to blame.
            obstacle = None if walks(variable.value) else _obstacle(variable.value)
            if obstacle is not None:
                return f"{label} {verb} {_sentence(variable, obstacle)}"
    if _too_deep(error):
        return f"{label} is nested too deeply to be sent to another process"
    return f"{label} cannot be sent to another process: {error}"


def _sentence(variable: Variable, error: Exception) -> str:
    through = f" (by way of `{variable.through}`)" if variable.through else ""
    if isinstance(error, SerializationError):
        return f"`{variable.name}`{through}: {error}"
    if variable.name == IPYTHON:
        return (
            f"`{IPYTHON}`{through}, which only the notebook has: lines that begin with ! or % cannot run "
            f"in a cloud function; use subprocess.run or plain Python in their place"
        )
    if _too_deep(error):
        return (
            f"`{variable.name}`{through}, of type {values.type_name(variable.value)}, which is nested too "
            f"deeply to be sent to another process: flatten it, or build it inside the function"
        )
    path, kind = _culprit(variable.name, variable.value)
    is_module = isinstance(variable.value, types.ModuleType)
    otherwise = f"; or import `{variable.name}` inside the function, not to send it" if is_module else ""
    return unsendable(path, kind, through) + otherwise


def unsendable(path: str, kind: str, through: str = "") -> str:
    """What is said of a variable that cannot travel."""
    return (
        f"`{path}`{through}, of type {kind}, which cannot be sent to another process: "
        "create it inside the function, or once for all calls in the `__init__` of a class"
    )


def _culprit(name: str, value: object) -> tuple[str, str]:
    if isinstance(value, types.ModuleType):
        for inner, part in vars(value).items():
            if inner not in MODULE_FACTS and not walks(part) and _obstacle(part) is not None:
                name, value = f"{name}.{inner}", part
                break
    path, _, kind = values.explain(value, name).rpartition(", of type ")
    return path, kind


def _obstacle(value: object) -> Exception | None:
    """Why a value cannot travel; None if it can."""
    try:
        dump(value, [])
    except Exception as error:
        return error
    return None


def _too_deep(error: BaseException | None) -> bool:
    while error is not None:
        if isinstance(error, RecursionError):
            return True
        error = error.__cause__
    return False
