"""Python values as bytes: what travels in messages and lies in the store.

Law: what is decoded never aliases what is stored, and a value is encoded once however often it moves.

A `Value` is a pickle (protocol 5) and its large buffers beside it, so that an array is not copied into
the pickle. ``pickle`` does it where it can (1.5 µs for a small call), `by_value` where it must: for
lambdas, closures, and what is defined in ``__main__`` or in a module that lies beside the notebook. Plain
pickle would write those *by name*, and the name means nothing in another process; so the stream is
searched for such names, and encoded again by value if one turns up.
"""

from __future__ import annotations

import contextlib
import pickle
import sys
import types
from collections.abc import Callable, Iterable, Iterator
from itertools import groupby
from typing import Any

import msgspec

from . import arrays, by_name, mutators, parted, streams
from .by_value import BY_VALUE, MAIN, ValuePickler, dumps_by_value
from .errors import SerializationError, fails
from .imported import imported
from .mutables import Unsteady
from .named import refers_to
from .parted import Parts
from .reads import captured
from .segments import HUGE_BYTES, SHARED_BYTES_MIN
from .series import Series
from .shared import Shared
from .spelling import KINDS, OUT_OF_BAND_BYTES_MIN, REDUCERS, collector, learn, spelled
from .streams import LONG_BYTES_MIN, File
from .triage import NUMBERS, Small, triage

Numbers = tuple[float | None, ...]
"""Arguments that are `NUMBERS`: nobody can change them."""
REFUSALS = (pickle.PicklingError, AttributeError, TypeError, RecursionError)
"""What pickle itself raises; all else comes from code that it calls, or that is called amid it."""
END_BYTES = 4_096
"""So much of a long pickle counts as one of its ends."""
SHORT_LENGTH_MAX = LONG_BYTES_MIN // 8
"""So many characters or bytes make no long pickle: a character takes four bytes at most."""
NO_BUFFERS: list[memoryview] = []
"""Of the many values that have none: one list, which nobody changes."""
ALIGNED_BYTES_MAX = 1 << 22
"""Nothing is copied out of a longer message: it stays as long as one view of it does, beside the copies."""
_PRIVATE = (bytes, bytearray)
"""What messages are read into, but for those that there is no memory for."""
_NONE, _NO_ARGUMENTS = pickle.dumps(None, 5), pickle.dumps(((), {}), 5)
"""What many functions return, and what many are given."""


class Value(msgspec.Struct, array_like=True, gc=False):
    """An encoded Python value.

    Attributes
    ----------
    data
        The pickle stream; the mark of `mutators` may be behind it. Of what waits in an executor it may be a
        read-only view (`shell.parking`).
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

    def readable(self, is_part: bool = False) -> Value:
        """The same for one of many who compute with it: `frozen` and see `align`, but for `mutators`.

        ``is_part``: of a map, which may have thousands; without a mark nothing of it is copied.
        """
        shared, mark = self.shared, mutators.mark_of(self.data)
        if shared is None:
            if not self.buffers:
                return self
            if not (mark or is_part) and sum(map(len, self.buffers)) < SHARED_BYTES_MIN:  # as below, sooner
                return Value(self.data, [memoryview(buffer.tobytes()) for buffer in self.buffers])
            self.align(bytes)
        if not mark and (is_part or (shared is not None and len(shared.lengths) == 1)):
            return self.frozen()
        buffers = self.frozen().buffers if shared is None else shared.views()
        count = streams.pieces_in(self.data)
        pieces, beside = buffers[:count], buffers[count:]
        is_mapped = mark and sum(map(len, beside)) >= mutators.MAPPED_BYTES_MIN
        if is_mapped and shared is not None and (private := shared.private()):
            return Value(self.data, pieces + private[count:])
        return Value(self.data, pieces + mutators.with_copies(beside, mark, _copy if mark else bytes))

    def align(self, copy: Callable[[memoryview], Any]) -> None:
        """Put copies, once and for all, in the place of buffers that lie in a message: there they begin at
        any address, and NumPy takes up to several times as long for what is not aligned."""
        for at, buffer in enumerate(self.buffers):
            whole: Any = buffer.obj
            is_in_message = type(whole) in _PRIVATE and buffer.nbytes < len(whole) <= ALIGNED_BYTES_MAX
            if is_in_message and at >= streams.pieces_in(self.data):
                with contextlib.suppress(MemoryError):  # slow is better than not at all
                    self.buffers[at] = memoryview(copy(buffer))

    def copied(self, writable: bool = False) -> Value:
        """The same value over buffers of its own, no view of anybody's memory."""
        buffers = self.buffers if self.shared is None else self.shared.views()
        own = [memoryview(_copy(buffer)) for buffer in buffers]
        return Value(self.data, own if writable else [buffer.toreadonly() for buffer in own])


def is_lost(value: Value | None) -> bool:
    """Whether the memory that a message referred to was another value's when it arrived."""
    return value is not None and value.shared is not None and value.shared.held is None


def encode(value: object, same_bytes: bool = False, series: Series | None = None) -> Value:
    """Encode one value. Its buffers are the memory of its arrays: who does not send them at once copies them.

    ``same_bytes``: a large part of it may be in other values, too, and is to be recognised by its bytes.
    ``series``: the same for values that are encoded one right after the other. After one with code by value
    in it, the next goes by value at once, unless it is `Small`.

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
        return Value(_NONE if value is None else pickle.dumps(value, 5), NO_BUFFERS)
    if (type(value) is str or type(value) is bytes) and len(value) <= SHORT_LENGTH_MAX:
        return Value(pickle.dumps(value, 5), NO_BUFFERS)  # it names no module
    if type(value) is Parts:
        return _in_parts(value)
    if not KINDS and "numpy" in sys.modules:
        learn()
    kind = triage(value, KINDS)
    if kind is Small:
        return _whole(pickle.dumps(value, 5), NO_BUFFERS)
    if has_arrays := kind in KINDS:
        if (found := spelled(value)) is not None:
            return _whole(*found)
        kind = triage(value, ())
    if kind is not None or (series and (series.checked or series.has_code)):
        return encode_by_value(value, series)  # the notebook's objects: to try pickle doubles the time
    buffers: list[memoryview] = []
    try:
        file, kinds = by_name.dumps(value, collector(buffers), REDUCERS if has_arrays else None, same_bytes)
    except REFUSALS:  # lambdas, closures, anything that pickle finds no name for
        return encode_by_value(value, series)
    except Exception as error:
        packed = encode_by_value(value)  # it says so if the value is to blame
        with contextlib.suppress(*REFUSALS):
            try:
                pickle.dumps(value, 5)
            except type(error):  # it does that each time
                return packed
        raise  # a signal handler has raised it, which may be at any time
    if kinds:  # most arguments name nothing, and there may be hundreds of modules to look for
        data = file.getvalue()
        for mark in BY_VALUE.marks:
            if data.find(mark) >= 0:  # in a third less time than with `in`, which tries the mark as a number
                if mark is MAIN or (
                    BY_VALUE.may_be_named(data, kinds) and (file.long or refers_to(data, BY_VALUE.tops))
                ):
                    return encode_by_value(value, series)
                break  # modules are often called as something that is in many values
    return _written(file, buffers, kinds)


def _written(file: File, buffers: list[memoryview], kinds: Iterable[type]) -> Value:
    """The value of what a pickler has written, which has met objects of these types."""
    value = _long(file.pieces(), buffers) if file.long else _whole(file.getvalue(), buffers)
    if buffers:
        value.data += mutators.mark_for(kinds, BY_VALUE.names)
    return value


def _whole(data: bytes, buffers: list[memoryview]) -> Value:
    """The value of a pickle that is in one piece."""
    return Value(data, buffers or NO_BUFFERS) if len(data) < LONG_BYTES_MIN else _long([data], buffers)


def _in_parts(items: list[Any]) -> Value:
    """Each item by itself. What has a pickle of some length has it among the buffers, which may be shared."""
    plain = parted.plain_pickles(items, OUT_OF_BAND_BYTES_MIN)
    others = map(encode, items[len(plain) :])
    values = [each if len(each.data) < OUT_OF_BAND_BYTES_MIN else in_buffers(each) for each in others]
    buffers = [buffer for each in values for buffer in each.buffers]
    counts = [0] * len(plain) + [len(each.buffers) for each in values]
    data = parted.of_items(plain + [each.data for each in values], counts)
    mark = max((mutators.mark_of(each.data) for each in values if each.buffers), default=b"")
    return Value(data + mark, buffers or NO_BUFFERS)


def _long(pieces: list[Any], buffers: list[memoryview], marked_as: bytes = b"") -> Value:
    """A long pickle: its pieces are buffers themselves, which go by way of shared memory."""
    data = streams.stream(len(pieces), len(buffers)) + mutators.mark_of(marked_as)
    return Value(data, [memoryview(piece) for piece in pieces] + buffers)


def in_buffers(value: Value) -> Value:
    """The same value, which is not in shared memory, with its pickle among its buffers.

    Examples
    --------
    >>> value = in_buffers(encode("text"))
    >>> decode(value), len(value.buffers), in_buffers(value) is value
    ('text', 1, True)
    """
    return value if streams.pieces_in(value.data) else _long([value.data], value.buffers, value.data)


def with_ends_apart(value: Value, bytes_min: int) -> Value:
    """The same value, with the head and the tail of its pickle as pieces of their own, where that leaves
    ``bytes_min`` in one piece: small arguments stand before or behind a large one. Pieces that have so much
    only together become one.

    Examples
    --------
    >>> value = with_ends_apart(encode(list(range(99_999))), 1_000)
    >>> len(value.buffers), decode(value)[-1]
    (3, 99998)
    """
    count = streams.pieces_in(value.data)
    if not count:
        return value
    pieces: list[memoryview] = []
    for is_small, group in groupby(value.buffers[:count], lambda piece: len(piece) < bytes_min):
        run = list(group)
        pieces += [memoryview(b"".join(run))] if is_small and sum(map(len, run)) >= bytes_min else run
    last = pieces[-1]
    end = (len(last) // END_BYTES - 1) * END_BYTES
    if end - END_BYTES >= bytes_min:
        pieces[-1:] = last[:end], last[end:]
    if len(first := pieces[0]) - END_BYTES >= bytes_min:
        pieces[:1] = first[:END_BYTES], first[END_BYTES:]
    return value if len(pieces) == count == 1 else _long(pieces, value.buffers[count:], value.data)


def in_one_piece(value: Value) -> Value:
    """The same value, with a copy of its pickle if that has several."""
    count = streams.pieces_in(value.data)
    return _long([b"".join(value.buffers[:count])], value.buffers[count:], value.data) if count > 1 else value


def encode_numbers(args: tuple[Any, ...]) -> Value:
    """``encode((args, {}))`` in half the time, if all of them are `NUMBERS`.

    Examples
    --------
    >>> decode(encode_numbers((1, 2.5)))
    ((1, 2.5), {})
    """
    return Value(pickle.dumps((args, {}), 5) if args else _NO_ARGUMENTS, NO_BUFFERS)


def size_of_number(number: object) -> int:
    """``encode(number).nbytes``, mostly without encoding it.

    Examples
    --------
    >>> size_of_number(1000) == encode(1000).nbytes
    True
    """
    if type(number) is int and 0 <= number < 1 << 31:
        return 5 if number < 1 << 8 else 15 if number < 1 << 16 else 17
    return 21 if type(number) is float else len(encode(number).data)


def encode_by_value(value: object, series: Series | None = None) -> Value:
    """Encode with cloudpickle: functions and classes of the notebook travel with their code."""
    try:
        return _encoded_by_value(value, series)
    except Exception as error:
        if not fails(_encoded_by_value, value):
            raise  # a signal handler's
        if isinstance(error, RecursionError) or isinstance(error.__cause__, RecursionError):
            raise SerializationError(f"{type_name(value)} is nested too deeply to be sent") from error
        why = str(error) or type(error).__name__  # a MemoryError has not a word
        raise SerializationError(f"{type_name(value)} cannot be sent to another process: {why}") from error


def _encoded_by_value(value: object, series: Series | None = None) -> Value:
    with BY_VALUE.registered():
        if series and not series.has_code and (dumped := series.routine.dump(value)):
            return _written(*dumped)
        buffers: list[memoryview] = []
        file = File()
        try:
            pickler = (
                series.pickler(value, file, buffers) if series else ValuePickler(file, collector(buffers))
            )
            pickler.dump(value)
        except Unsteady:
            buffers.clear()
            pickler = ValuePickler(file := File(), collector(buffers), defines=False)
            pickler.dump(value)
    if series:
        series.note(pickler)
    return _written(file, buffers, pickler.kinds)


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
    if not buffers[0].readonly:  # else they are copied anyway
        value.align(_copy)
    count = streams.pieces_in(value.data)  # all that comes of these is new
    own = [_copy(buffer) if buffer.readonly else buffer for buffer in buffers[count:]]
    if count:
        return streams.load(*buffers[:count], buffers=[*map(arrays.by_itself, own)])
    return arrays.load(value.data, own)


def as_bytes(value: Value) -> bytes:
    """A value that is bytes; of any other one pickle, with its large buffers in it."""
    if not value.buffers and value.shared is None and not _is_of_bytes(value.data):
        return value.data
    decoded = decode(value)
    return decoded if type(decoded) is bytes else dumps_by_value(decoded)


def _is_of_bytes(data: bytes) -> bool:
    """Whether a pickle is of bytes alone. It is not loaded to find out: that may fail here, or take long."""
    import pickletools  # few functions need it, and no executor is to start later for them

    steps = (step.name for step, _, _ in pickletools.genops(data))
    return all(name in ("PROTO", "FRAME", "SHORT_BINBYTES", "BINBYTES", "MEMOIZE", "STOP") for name in steps)


def _copy(buffer: memoryview) -> Any:
    """A writable copy. NumPy has large ones in huge pages, which takes a fifth of the time."""
    numpy = imported("numpy", "array") if buffer.nbytes >= HUGE_BYTES else None
    return bytearray(buffer) if numpy is None else memoryview(numpy.array(buffer))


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
