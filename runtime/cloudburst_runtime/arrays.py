"""Arrays made again without unpickling them: a tenth of the time, which each reference and read takes.

Law: `load` returns what ``pickle.loads`` does.

The pickle of an array whose data lie beside it says its type, its shape and its order, and nothing else:
arrays that agree in these have the same pickle, byte for byte. So what was learnt of one is true of all.
"""

from __future__ import annotations

import pickle
from collections.abc import Sequence
from functools import partial
from mmap import mmap
from typing import Any

from cloudburst_runtime.imported import imported
from cloudburst_runtime.spelling import is_of_an_array, is_read_only
from cloudburst_runtime.streams import pieces_in

FORMS_MAX = 1_000
"""So many are known at a time."""
FORM_BYTES_MAX = 256
"""Longer pickles are not of mere arrays."""

_MESSAGES = (bytes, bytearray, mmap)
"""What messages are read into."""

_forms: dict[bytes, tuple[Any, ...]] = {}
"""By pickle: what makes arrays, their type of elements, their shape unless that says it, their order.

Made by NumPy's ``frombuffer``, not by its ``ndarray``: that keeps alive what a buffer is a view of, and not
the buffer itself, so that others could write to shared memory which an array still shows."""


def load(data: bytes, buffers: Sequence[Any]) -> Any:
    """The value of a pickle and its out-of-band buffers; arrays are views of these.

    Examples
    --------
    >>> import numpy
    >>> beside = []
    >>> data = pickle.dumps(numpy.arange(3.0), 5, buffer_callback=beside.append)
    >>> load(data, beside), load(data, [numpy.ones(3)])
    (array([0., 1., 2.]), array([1., 1., 1.]))
    """
    form = _forms.get(data)
    if form is not None:
        array_over, elements, shape, order = form
        array = array_over(buffers[0], elements)
        return array if shape is None else array.reshape(shape, order=order)
    count = pieces_in(data)  # user code does not get these
    value = pickle.loads(data, buffers=[*buffers[:count], *map(by_itself, buffers[count:])])
    if len(data) <= FORM_BYTES_MAX and len(buffers) == 1:
        _learn(data, value)
    return value


def by_itself(buffer: Any) -> Any:
    """The same bytes, as no part of a message: a class may take the object behind its buffer for these, as
    the documentation of pickle does.

    Examples
    --------
    >>> bytes(by_itself(memoryview(b"head, body")[6:]).obj)
    b'body'
    """
    whole = getattr(buffer, "obj", None)
    if type(whole) not in _MESSAGES or len(whole) == buffer.nbytes:  # type: ignore[arg-type]
        return buffer
    numpy = imported("numpy", "frombuffer")
    if numpy is not None:
        return memoryview(numpy.frombuffer(buffer, "B"))
    return memoryview(bytes(buffer) if buffer.readonly else bytearray(buffer))


def _learn(data: bytes, value: Any) -> None:
    """Remember the form of an array, if its pickle is that of any array of this form."""
    numpy = imported("numpy", "ndarray")
    if numpy is None or type(value) is not numpy.ndarray or pieces_in(data):
        return
    if is_of_an_array(data):
        maker = partial(_read_only, numpy.frombuffer) if is_read_only(data) else numpy.frombuffer
        _remember(data, maker, numpy.dtype((value.dtype, value.shape[1:])), None, "C")
        return
    elements = numpy.dtype(value.dtype.type)
    if elements != value.dtype:  # of another byte order, or with a unit, a length or fields
        return
    order = "C" if value.flags.c_contiguous else "F"
    like = numpy.empty(value.shape, elements, order)
    if pickle.dumps(like, 5, buffer_callback=_beside) == data:
        _remember(data, numpy.frombuffer, elements, None if value.ndim == 1 else value.shape, order)


def _read_only(array_over: Any, buffer: Any, elements: Any) -> Any:
    return array_over(memoryview(buffer).toreadonly(), elements)


def _remember(data: bytes, *form: Any) -> None:
    if len(_forms) >= FORMS_MAX:
        _forms.clear()
    _forms[data] = form


def _beside(_: pickle.PickleBuffer) -> None:
    """A false value: the buffer is not in the pickle."""
