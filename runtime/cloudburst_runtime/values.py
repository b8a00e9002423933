"""Python values as bytes: what travels in messages and lies in the store.

Law: what is decoded never aliases what is stored, and a value is encoded once however often it moves.

A `Value` is a pickle (protocol 5) and its large buffers beside it, so that an array is not copied into
the pickle. ``pickle`` does it where it can (1.5 µs for a small call), ``cloudpickle`` where it must: for
lambdas, closures, and what is defined in ``__main__`` or in a module that lies beside the notebook. Plain
pickle would write those *by name*, and the name means nothing in another process; so the stream is
searched for such names, and encoded again by value if one turns up.

*Canonical* bytes are for what a lattice compares (elements of a set, keys of a map): equal values of the
supported types give equal bytes, in every process and under every hash seed, which no pickle promises.
"""

from __future__ import annotations

import contextlib
import copyreg
import enum
import io
import math
import pickle
import sys
import threading
import types
from collections.abc import Callable, Iterable, Iterator, Set
from functools import partial
from typing import Any

import cloudpickle
import msgspec
from cloudpickle.cloudpickle import (
    _PICKLE_BY_VALUE_MODULES,
    _class_setstate,
    _find_imported_submodules,
    _function_setstate,
)

from . import annotated, arrays, bytecode, decorated, definitions, guards, inplace, streams, structs, tensors
from .config import PYTHON
from .errors import SerializationError
from .imported import imported
from .makeup import Unsteady, travels_by_name
from .named import refers_to
from .segments import HUGE_BYTES
from .shared import Shared
from .streams import LONG_BYTES_MIN, has_long

Collect = Callable[[pickle.PickleBuffer], Any]

OUT_OF_BAND_BYTES_MIN = 4096
"""A buffer below this is copied into the pickle: cheaper than a frame of its own."""

MAIN = b"__main__"
NAMED = pickle.STACK_GLOBAL[0]
"""The byte that is in every pickle, of protocol 4 or later, that refers to something by name."""
STRUCT = type(msgspec.Struct)
"""The class of classes that `structs` takes apart."""
NUMBERS = frozenset((type(None), bool, int, float))
"""Types whose pickle has neither names nor buffers."""
Numbers = tuple[float | None, ...]
"""Arguments of these types: nobody can change them."""
REFUSALS = (pickle.PicklingError, AttributeError, TypeError, RecursionError)
"""What pickle itself raises; all else comes from code that it calls, or that is called amid it."""
_NO_BUFFERS: list[memoryview] = []
"""Of the many values that have none: one list, which nobody changes."""
_NONE, _NO_ARGUMENTS = pickle.dumps(None, 5), pickle.dumps(((), {}), 5)
"""What many functions return, and what many are given."""


class Value(msgspec.Struct, array_like=True, gc=False):
    """An encoded Python value.

    Attributes
    ----------
    data
        The pickle stream.
    buffers
        The stream's out-of-band buffers, in order; decoded arrays are views of them.
    shared
        Where the buffers lie instead, if they lie in shared memory; ``buffers`` is empty then.
    """

    data: bytes
    buffers: list[memoryview] = []
    shared: Shared | None = None

    @property
    def nbytes(self) -> int:
        """Size of the stream and its buffers, in bytes."""
        size = len(self.data)
        if self.buffers:
            size += sum(buffer.nbytes for buffer in self.buffers)
        return size if self.shared is None else size + self.shared.nbytes

    @property
    def is_live(self) -> bool:
        """Whether somebody may write to its buffers."""
        return any(not buffer.readonly for buffer in self.buffers)

    def frozen(self) -> Value:
        """The same value over read-only buffers: what may be handed out many times."""
        for buffer in self.buffers:
            if not buffer.readonly:
                return Value(self.data, [each.toreadonly() for each in self.buffers])
        return self

    def copied(self, writable: bool = False) -> Value:
        """The same value over buffers of its own, no view of anybody's memory."""
        buffers = self.buffers if self.shared is None else self.shared.views()
        own = [memoryview(_copy(buffer)) for buffer in buffers]
        return Value(self.data, own if writable else [buffer.toreadonly() for buffer in own])


def is_lost(value: Value | None) -> bool:
    """Whether the memory that a message referred to was another value's when it arrived."""
    return value is not None and value.shared is not None and value.shared.held is None


class ByValueModules:
    """The modules that travel by value, because they lie beside the notebook and change with it."""

    def __init__(self) -> None:
        self.names: dict[str, types.ModuleType] = {}
        self.tops: list[str] = []
        """Those that are in no package which travels by value, too."""
        self.marks: tuple[bytes, ...] = (MAIN,)
        self._lock = threading.RLock()  # in Python 3.14 an interrupt may leave it taken
        self._users: set[object] = set()
        self._taken: Set[str] = frozenset()
        self._registered: Set[str] = frozenset()
        """All that cloudpickle took by value the last time, with what users have told it themselves."""

    def set(self, modules: Iterable[types.ModuleType]) -> None:
        """Replace the modules that travel by value."""
        self.names = {module.__name__: module for module in modules}
        # What lies in a package that is there too has its name within its own.
        self.tops = [name for name in self.names if name.rpartition(".")[0] not in self.names]
        self.marks = (MAIN, *(name.encode() for name in self.tops))

    @contextlib.contextmanager
    def registered(self) -> Iterator[None]:
        """Within this block, in which several threads may be, cloudpickle takes these modules by value."""
        user = object()
        try:
            with self._lock:
                self._users.add(user)
                self._register()
            yield
        finally:
            self._users.discard(user)
            with self._lock:
                if not self._users:
                    _PICKLE_BY_VALUE_MODULES.difference_update(self._taken)
                    self._taken = frozenset()

    def _register(self) -> None:
        """All at once: there may be hundreds, for each value."""
        registry = _PICKLE_BY_VALUE_MODULES
        more = (self.names.keys() & sys.modules.keys()) - registry
        self._taken |= more
        registry |= more
        if registry != self._registered:
            definitions.forget()  # they name what was imported then
            self._registered = frozenset(registry)


BY_VALUE = ByValueModules()


def encode(value: object) -> Value:
    """Encode one value. Its buffers are the memory of its arrays: who does not send them at once copies them.

    Raises
    ------
    SerializationError
        If it cannot travel; the message names the type. `explain` finds the part that is to blame.

    Examples
    --------
    >>> decode(encode({"x": [1, 2]}))
    {'x': [1, 2]}
    """
    if type(value) in NUMBERS:
        return Value(_NONE if value is None else pickle.dumps(value, 5), _NO_BUFFERS)
    buffers: list[memoryview] = []
    pieces: list[Any] = []
    try:
        if has_long(value):
            pieces = streams.pieces(value, _collector(buffers))
            data = b"".join(piece for piece in pieces if len(piece) < LONG_BYTES_MIN)
        else:
            data = _dumps(value, buffers)
    except REFUSALS:  # lambdas, closures, anything that pickle finds no name for
        return encode_by_value(value)
    except Exception as error:
        packed = encode_by_value(value)  # it says so if the value is to blame
        with contextlib.suppress(*REFUSALS):
            try:
                pickle.dumps(value, 5)
            except type(error):  # it does that each time
                return packed
        raise  # a signal handler has raised it, which may be at any time
    if NAMED in data:  # most arguments name nothing, and there may be hundreds of modules to look for
        for mark in BY_VALUE.marks:
            if data.find(mark) >= 0:  # in a third less time than with `in`, which tries the mark as a number
                if mark is MAIN or pieces or refers_to(data, BY_VALUE.tops):
                    return encode_by_value(value)
                break  # modules are often called as something that is in many values
    if pieces or len(data) >= LONG_BYTES_MIN:
        return _long(pieces or [data], buffers)
    return Value(data, buffers or _NO_BUFFERS)


def _dumps(value: object, buffers: list[memoryview]) -> bytes:
    if not tensors.met:  # a pickler of its own takes thrice as long, so only who sends tensors has one
        data = pickle.dumps(value, 5, buffer_callback=_collector(buffers))
        if "torch" not in sys.modules or not tensors.are_in(data):
            return data
        buffers.clear()
    return tensors.dumps(value, _collector(buffers))


def _long(pieces: list[Any], buffers: list[memoryview]) -> Value:
    """A long pickle: its pieces are buffers themselves, which go by way of shared memory, unless there are
    arrays, which would be copied with them."""
    if buffers:
        return Value(b"".join(pieces), buffers)
    if len(pieces) > streams.PIECES_MAX:
        pieces = [b"".join(pieces)]
    return Value(streams.stream(len(pieces)), [memoryview(piece) for piece in pieces])


def encode_numbers(args: tuple[Any, ...]) -> Value:
    """``encode((args, {}))`` in half the time, if all of them are `NUMBERS`.

    Examples
    --------
    >>> decode(encode_numbers((1, 2.5)))
    ((1, 2.5), {})
    """
    return Value(pickle.dumps((args, {}), 5) if args else _NO_ARGUMENTS, _NO_BUFFERS)


def encode_by_value(value: object) -> Value:
    """Encode with cloudpickle: functions and classes of the notebook travel with their code."""
    try:
        return _encoded_by_value(value)
    except Exception as error:
        if not fails(_encoded_by_value, value):
            raise  # a signal handler's
        if isinstance(error, RecursionError) or isinstance(error.__cause__, RecursionError):
            raise SerializationError(f"{type_name(value)} is nested too deeply to be sent") from error
        raise SerializationError(f"{type_name(value)} cannot be sent to another process: {error}") from error


def _encoded_by_value(value: object) -> Value:
    buffers: list[memoryview] = []
    with BY_VALUE.registered():
        try:
            return Value(_ValuePickler.dumps(value, _collector(buffers)), buffers)
        except Unsteady:
            buffers.clear()
        return Value(dumps_by_value(value, _collector(buffers)), buffers)


def fails(act: Callable[[Any], object], value: object) -> bool:
    """Whether what has raised amid a value, packed or unpacked, does so again: else it was a signal handler,
    which may raise at any time.

    Examples
    --------
    >>> fails(pickle.dumps, 3)
    False
    """
    try:
        act(value)
    except Exception:
        return True
    return False


def dumps_by_value(value: object, collect: Collect | None = None) -> bytes:
    """The pickle of a value, its code by value where need be; large buffers go to ``collect``, if given."""
    file = io.BytesIO()
    Pickler(file, 5, buffer_callback=collect).dump(value)
    return file.getvalue()


def decode(value: Value) -> Any:
    """The Python value. Arrays are views of the buffers: read-only where those are."""
    if value.shared is not None:
        return arrays.load(value.data, value.shared.views())
    if value.buffers:
        return arrays.load(value.data, value.buffers)
    return pickle.loads(value.data)


def decode_own(value: Value) -> Any:
    """The Python value, for one owner: its arrays are writable, whatever the buffers are.

    Examples
    --------
    >>> import numpy
    >>> sent = encode(numpy.zeros(1000)).frozen()
    >>> decode(sent).flags.writeable, decode_own(sent).flags.writeable
    (False, True)
    """
    buffers = value.buffers if value.shared is None else value.shared.views()
    if not buffers:
        return pickle.loads(value.data)
    if value.data in streams.streams():  # all that comes of it is new
        return streams.load(*buffers)
    own = [_copy(buffer) if buffer.readonly else buffer for buffer in buffers]
    return arrays.load(value.data, own)


def _copy(buffer: memoryview) -> Any:
    """A writable copy. NumPy has large ones in huge pages, which takes a fifth of the time."""
    numpy = imported("numpy", "array") if buffer.nbytes >= HUGE_BYTES else None
    return bytearray(buffer) if numpy is None else memoryview(numpy.array(buffer))


class Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    """cloudpickle, keeping the file that code came from (since 3.1.3 it leaves that out), structs, what
    classes are annotated with, what `functools` makes, and what exceptions say."""

    dispatch_table = cloudpickle.Pickler.dispatch_table.new_child(
        annotated.REDUCERS | decorated.REDUCERS | guards.REDUCERS
    )

    def reducer_override(self, obj: Any) -> Any:
        if type(obj) is types.CodeType:
            _, parts = self.dispatch_table[types.CodeType](obj)
            return bytecode.code, (obj.co_name, PYTHON, obj.co_filename, *parts)
        reduced = super().reducer_override(obj)
        if reduced is NotImplemented:
            if isinstance(obj, BaseException):
                return _as_raised(obj)
            return tensors.reduced(obj) if tensors.is_one(obj) else reduced
        if isinstance(obj, STRUCT):
            return structs.reduced(obj)
        if type(reduced) is tuple and len(reduced) == 6 and reduced[5] is _class_setstate:
            inplace.leaves(obj)
            if "__slots__" in vars(obj) and not issubclass(obj, tuple | enum.Enum):
                reduced[1][3]["__slots__"] = obj.__slots__  # without them objects get a `__dict__` there
            for name in annotated.LEFT_OUT:
                reduced[2][0].pop(name, None)
            reduced[2][0]["__annotations__"] = annotated.annotations_of(obj)
            make, parts, state, *_ = reduced
            parts = (obj.__name__, PYTHON if bytecode.has_code(obj) else "", make, *parts)
            return bytecode.empty_class, parts, state, None, None, inplace.fill_class
        if type(reduced) is tuple and len(reduced) == 6 and reduced[5] is _function_setstate:
            reduced[2][1]["_cloudpickle_submodules"] = submodules(obj)
        return reduced

    def _dynamic_function_reduce(self, function: types.FunctionType) -> Any:
        if decorated.is_dispatcher(function):
            return decorated.dispatcher(function)
        return super()._dynamic_function_reduce(annotated.sayable(function))


class _ValuePickler(Pickler):
    """The same for values, which are many: classes go as their `definitions`, and of the objects of a class
    the first alone is looked at.

    Other code may share functions and variables with those classes. So once there was some, classes go along
    with it; and where it comes after a definition, or those are too long, `Unsteady` is raised.
    """

    def __init__(self, file: io.BytesIO, collect: Collect | None, own: type | None) -> None:
        self.dispatch_table = {}  # one that is a dict is looked into without Python
        for reducers in reversed(Pickler.dispatch_table.maps):
            self.dispatch_table.update(reducers)
        super().__init__(file, 5, buffer_callback=collect)
        self._own = own
        self._ordinary: set[type] = set()
        self._has_code = False
        self._defined_bytes = 0

    @classmethod
    def dumps(cls, value: object, collect: Collect | None = None, own: type | None = None) -> bytes:
        """The pickle of a value; ``own``: it is the definition of this class."""
        file = io.BytesIO()
        cls(file, collect, own).dump(value)
        return file.getvalue()

    def reducer_override(self, obj: Any) -> Any:
        kind = type(obj)
        if kind in self._ordinary:
            return NotImplemented
        if not issubclass(kind, (type, types.FunctionType)):
            reduced = super().reducer_override(obj)
            if reduced is NotImplemented:
                self._ordinary.add(kind)
            return reduced
        if obj is definitions.defined:
            return NotImplemented
        if not (self._has_code or obj is self._own or travels_by_name(obj)):
            if isinstance(obj, type) and (data := definitions.definition(obj, partial(self.dumps, own=obj))):
                self._defined_bytes += len(data)
                if self._defined_bytes > definitions.BYTES_MAX:
                    raise Unsteady
                return definitions.defined, (data,)
            self._meet_code(obj)
        return super().reducer_override(obj)

    def _meet_code(self, code: Any) -> None:
        """A function or class goes by value here and now."""
        if self._own is not None and not isinstance(code, type):
            return  # it is a part of this definition
        if self._own is not None or self._defined_bytes:
            raise Unsteady
        self._has_code = True


def submodules(function: types.FunctionType) -> list[types.ModuleType]:
    """The modules in packages that a function names, and that importing the package does not bring.

    cloudpickle does not look into functions and comprehensions within the function.

    Examples
    --------
    >>> import concurrent.futures
    >>> [module.__name__ for module in submodules(lambda: [concurrent.futures.wait(x) for x in ()])]
    ['concurrent.futures']
    """
    packages = [value for _, value in captured(function) if isinstance(value, types.ModuleType)]
    found: dict[str, types.ModuleType] = {}
    codes = [function.__code__] if packages else []
    for code in codes:  # which grows
        codes += [constant for constant in code.co_consts if isinstance(constant, types.CodeType)]
        found.update((module.__name__, module) for module in _find_imported_submodules(code, packages))
    return list(found.values())


def _as_raised(error: BaseException) -> Any:
    """Python would call ``__init__`` again, with the ``args`` that it has made of its own arguments.

    A class that says itself how it is pickled is asked.
    """
    cls = type(error)
    says = cls in copyreg.dispatch_table or any(
        type(getattr(cls, name)) is types.FunctionType
        for name in ("__reduce__", "__reduce_ex__", "__setstate__")
    )
    if says or type(cls.__init__) is not types.FunctionType:
        return NotImplemented
    reduced: Any = error.__reduce__()
    kept = object.__getstate__(error)
    slots = kept[1] if type(kept) is tuple else {}
    attributes = {**(reduced[2] if len(reduced) > 2 else {}), **slots}
    return inplace.raised, reduced[:2], attributes, None, None, inplace.complete


def _collector(buffers: list[memoryview]) -> Callable[[pickle.PickleBuffer], bool]:
    def collect(buffer: pickle.PickleBuffer) -> bool:
        try:
            raw = buffer.raw()
        except BufferError:  # not contiguous: the pickle takes a copy
            return True
        if raw.nbytes < OUT_OF_BAND_BYTES_MIN:
            return True
        buffers.append(raw)
        return False

    return collect


def explain(value: object, name: str) -> str:
    """Which part of ``value`` cannot travel, as a path from ``name``, with its type.

    Examples
    --------
    >>> import threading
    >>> explain({"a": 1, "lock": threading.Lock()}, "config")
    "config['lock'], of type _thread.lock"
    """
    for _ in range(8):
        for path, part in _parts(value, name):
            if not _travels(part):
                value, name = part, path
                break
        else:
            break
    return f"{name}, of type {type_name(value)}"


def _parts(value: object, name: str) -> Iterator[tuple[str, object]]:
    if isinstance(value, dict):
        yield from ((f"{name}[{key!r:.40}]", part) for key, part in value.items())
    elif isinstance(value, list | tuple):
        yield from ((f"{name}[{index}]", part) for index, part in enumerate(value))
    elif isinstance(value, set | frozenset):
        yield from ((f"an element of {name}", part) for part in value)
    elif isinstance(value, types.FunctionType):
        yield from captured(value)
    elif hasattr(value, "__dict__") and not isinstance(value, type | types.ModuleType):
        yield from ((f"{name}.{key}", part) for key, part in vars(value).items())


def captured(function: types.FunctionType) -> Iterator[tuple[str, object]]:
    """The variables that a function carries along: (name, value) of its closure and its globals."""
    cells = zip(function.__code__.co_freevars, function.__closure__ or (), strict=False)
    for name, cell in cells:
        with contextlib.suppress(ValueError):  # an empty cell
            yield name, cell.cell_contents
    for name in _global_names(function.__code__):
        if name in function.__globals__:
            yield name, function.__globals__[name]


def _global_names(code: types.CodeType) -> Iterator[str]:
    seen: dict[str, None] = dict.fromkeys(code.co_names)
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            seen.update(dict.fromkeys(_global_names(constant)))
    yield from seen


def _travels(value: object) -> bool:
    try:
        encode_by_value(value)
    except SerializationError:
        return False
    return True


def type_name(value: object) -> str:
    """The name of a value's type, with its module unless it is a builtin.

    Examples
    --------
    >>> from fractions import Fraction
    >>> type_name(3), type_name(Fraction(1, 3))
    ('int', 'fractions.Fraction')
    """
    kind = type(value)
    return kind.__qualname__ if kind.__module__ == "builtins" else f"{kind.__module__}.{kind.__qualname__}"


# ---------------------------------------------------------------- canonical bytes

_canonical_encoder = msgspec.msgpack.Encoder()
_canonical_decoder = msgspec.msgpack.Decoder()


def canonical(value: object) -> bytes:
    """Bytes that are equal exactly if the values are equal and of one type, in every process.

    Parameters
    ----------
    value
        None, a bool, int, float, str or bytes, a NumPy scalar (taken as the Python number it holds), or
        a tuple or frozenset of these.

    Raises
    ------
    SerializationError
        For any other type.

    Notes
    -----
    ``0.0`` and ``-0.0`` are one value, and so are all nans; ``1``, ``1.0`` and ``True`` are three.
    A map that has more than one of them is read as Python would have it, with one key (`compound.by_key`).

    Examples
    --------
    >>> from_canonical(canonical(("digit", 3)))
    ('digit', 3)
    """
    try:
        return _canonical_encoder.encode(_tagged(value))
    except UnicodeEncodeError as error:
        raise SerializationError(
            f"a string that a lattice compares must be valid Unicode: {value!r:.80}"
        ) from error
    except RecursionError as error:
        raise SerializationError("a value that a lattice compares is nested too deeply") from error


def from_canonical(data: bytes) -> Any:
    """The value of `canonical` bytes.

    Raises
    ------
    SerializationError
        If they are none.
    """
    try:
        return _untagged(_canonical_decoder.decode(data))
    except (msgspec.MsgspecError, ValueError, TypeError, RecursionError) as error:
        raise SerializationError(f"not the canonical bytes of a value: {data!r:.80}") from error


def _tagged(value: object) -> Any:
    if value is None or isinstance(value, bool):
        return value
    if isinstance(value, int):
        return int(value) if -(2**63) <= value < 2**63 else ["i", hex(value)]
    if isinstance(value, float):
        return float(value) + 0.0 if value == value else math.nan  # one zero, one nan
    if isinstance(value, str):
        return str.__str__(value)  # a subclass may print itself otherwise
    if isinstance(value, bytes):
        return bytes(value)
    if isinstance(value, tuple):
        return ["t", *(_tagged(part) for part in value)]
    if isinstance(value, frozenset):
        return ["s", *sorted(canonical(part) for part in value)]
    return _tagged(_scalar(value))


def _scalar(value: object) -> object:
    """The Python number that a NumPy scalar holds."""
    if hasattr(value, "item") and getattr(value, "shape", None) == ():
        held: object = value.item()
        dates = getattr(getattr(value, "dtype", None), "kind", "") in "mM"  # some hold a bare int
        if type(held) is not type(value) and not dates:  # a longdouble holds itself
            return held
    raise SerializationError(
        f"a lattice compares None, bool, int, float, str, bytes, tuples and frozensets of these; "
        f"{type_name(value)} is none of them (lattice='lww' stores any picklable value as a whole)"
    )


def _untagged(tagged: Any) -> Any:
    if tagged is None or isinstance(tagged, bool | int | float | str | bytes):
        return tagged
    kind, *parts = tagged
    if kind == "i":
        return int(parts[0], 16)
    if kind == "t":
        return tuple(_untagged(part) for part in parts)
    if kind == "s":
        return frozenset(from_canonical(part) for part in parts)
    raise ValueError(kind)
