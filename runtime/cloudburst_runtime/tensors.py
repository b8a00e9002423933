"""PyTorch's tensors on their way to another process: their elements are a buffer, as those of arrays are.

Law: PyTorch is never imported before somebody has a tensor. What is made shares no memory that others read.

By itself a tensor is pickled as the file that ``torch.save`` would write, with all of the memory that it is
a view of: several copies on the way, and one row of a table of embeddings takes the whole table along. What
is out of the ordinary (on a device, sparse, with strides or attributes of its own) goes that way still.
"""

from __future__ import annotations

import copyreg
import io
import pickle
from collections.abc import Callable
from typing import Any

from .imported import imported

Reducers = dict[type, Callable[[Any], Any]]
_NONE: Reducers = {}

MARK = b"torch._utils"
"""Where the functions are that PyTorch's own pickles name."""

met = False
"""Whether this process has sent a tensor: then it is likely to send more."""


def are_in(data: bytes) -> bool:
    """Whether PyTorch has taken tensors apart for this pickle; the next one is to be made by `dumps`.

    Examples
    --------
    >>> are_in(pickle.dumps([1, 2]))
    False
    """
    global met
    met = met or MARK in data
    return met


def dumps(value: object, collect: Callable[[pickle.PickleBuffer], Any], reducers: Reducers = _NONE) -> bytes:
    """What ``pickle.dumps`` gives, but for tensors, and for the types that have ``reducers``."""
    file = io.BytesIO()
    pickler(file, collect, reducers).dump(value)
    return file.getvalue()


def pickler(
    file: Any, collect: Callable[[pickle.PickleBuffer], Any], reducers: Reducers = _NONE
) -> pickle.Pickler:
    """What ``dumps`` writes to a file with."""
    new = pickle.Pickler(file, 5, buffer_callback=collect)
    torch = imported("torch", "Tensor")
    own = {} if torch is None else {torch.Tensor: reduced}
    if own or reducers:  # for this pickle alone: others, such as those of `torch.save`, are read elsewhere
        new.dispatch_table = {**reducers, **copyreg.dispatch_table, **own}
    return new


def is_one(value: object) -> bool:
    """Whether it is a tensor, and of no class derived from that.

    Examples
    --------
    >>> is_one(3)
    False
    """
    torch = imported("torch", "Tensor")
    return torch is not None and type(value) is torch.Tensor


def reduced(tensor: Any) -> Any:
    """A tensor as pickle takes objects apart."""
    torch = imported("torch", "frombuffer")
    if torch is None or not _is_plain(tensor, torch):
        return tensor.__reduce_ex__(5)
    elements = tensor.detach().reshape(-1).view(torch.uint8).numpy()
    return made, (pickle.PickleBuffer(elements), tensor.dtype, tuple(tensor.shape), tensor.requires_grad)


def made(elements: Any, kind: Any, shape: tuple[int, ...], requires_grad: bool) -> Any:
    """The tensor. PyTorch has none that is read-only: it would write to memory that is, so it is copied."""
    import torch  # type: ignore[import-not-found, unused-ignore]

    if memoryview(elements).readonly:
        import numpy  # which has large copies in huge pages

        elements = numpy.array(memoryview(elements))
    tensor = torch.frombuffer(elements, dtype=kind).reshape(shape)
    return tensor.requires_grad_() if requires_grad else tensor


def _is_plain(tensor: Any, torch: Any) -> bool:
    return (
        tensor.device.type == "cpu"
        and tensor.layout is torch.strided
        and tensor.numel() > 0
        and tensor.is_contiguous()
        and not (tensor.is_quantized or tensor.is_conj() or tensor.is_neg())
        and not (vars(tensor) or tensor._backward_hooks)
    )
