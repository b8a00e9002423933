"""PyTorch's tensors on their way to another process: their elements are a buffer, as those of arrays are.

Law: PyTorch is never imported before somebody has a tensor. What is made shares no memory that others read.

By itself a tensor is pickled as the file that ``torch.save`` would write, with all of the memory that it is
a view of: several copies on the way, and one row of a table of embeddings takes the whole table along. What
is out of the ordinary (on a device, sparse, with strides or attributes of its own) goes that way still.
"""

from __future__ import annotations

import pickle
from typing import Any

from .imported import imported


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
