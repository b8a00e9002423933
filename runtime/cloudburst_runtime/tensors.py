"""PyTorch's tensors on their way to another process: their elements are a buffer, as those of arrays are.

Law: PyTorch is never imported before somebody has a tensor. What is made shares no memory that others read.

By itself a tensor is pickled as the file that ``torch.save`` would write, with all of the memory that it is
a view of: several copies on the way, and one row of a table of embeddings takes the whole table along. What
is out of the ordinary (on a device, sparse, expanded, with attributes of its own) goes that way still.

Memory that PyTorch has lent or borrowed can never grow again. So small tensors, such as the buffers that some
modules resize, are copied at both ends.
"""

from __future__ import annotations

import pickle
from collections.abc import Callable
from typing import Any

from .imported import imported

Sizes = tuple[int, ...]

SMALL_BYTES = 1 << 16


def reducer(kind: type) -> Callable[[Any], Any] | None:
    """As `reducers.reducer`, of a class of PyTorch's."""
    return _reduced if kind.__name__ == "Tensor" else None


def _reduced(tensor: Any) -> Any:
    torch = imported("torch", "frombuffer")
    if torch is None or not _is_plain(tensor, torch):
        return tensor.__reduce_ex__(5)
    dense = tensor.detach()
    if dense.nbytes < SMALL_BYTES or not (dense.is_contiguous() or _is_dense(dense)):
        dense = dense.clone()  # its axes keep their order
    elements = pickle.PickleBuffer(dense.as_strided([dense.numel()], [1]).view(torch.uint8).numpy())
    return made, (elements, tensor.dtype, tuple(tensor.shape), tensor.requires_grad, dense.stride())


def made(elements: Any, kind: Any, shape: Sizes, requires_grad: bool, strides: Sizes = ()) -> Any:
    """The tensor. PyTorch has none that is read-only: it would write to memory that is, so it is copied."""
    import torch  # type: ignore[import-not-found, unused-ignore]

    if memoryview(elements).readonly:
        import numpy  # which has large copies in huge pages

        elements = numpy.array(memoryview(elements))
    flat = torch.frombuffer(elements, dtype=kind)
    tensor = flat.as_strided(shape, strides) if strides else flat.reshape(shape)  # as once stored
    tensor = tensor.clone() if tensor.nbytes < SMALL_BYTES else tensor.detach()  # a view refuses `detach_`
    return tensor.requires_grad_() if requires_grad else tensor


def described(value: Any) -> dict[str, Any] | None:
    """What a plain tensor consists of, its elements as an array; None of all else.

    PyTorch's own pickle has the address of its memory in it, and so is never the same twice.
    """
    torch = imported("torch", "frombuffer")
    if torch is None or type(value) is not torch.Tensor or not _is_plain(value, torch):
        return None
    own = value.detach().clone(memory_format=torch.contiguous_format)
    try:
        elements = own.numpy()
    except TypeError:  # NumPy has no such type, as bfloat16
        elements = own.view(getattr(torch, f"int{8 * own.element_size()}")).numpy()
    return {"dtype": str(value.dtype), "requires_grad": value.requires_grad, "data": elements}


def _is_dense(tensor: Any) -> bool:
    """Whether it is in one piece in some order of its axes."""
    return bool(tensor.permute(sorted(range(tensor.ndim), key=tensor.stride, reverse=True)).is_contiguous())


def _is_plain(tensor: Any, torch: Any) -> bool:
    return (
        tensor.device.type == "cpu"
        and tensor.layout is torch.strided
        and not (tensor.is_nested or tensor.is_quantized or tensor.is_conj() or tensor.is_neg())
        and 0 < tensor.numel() * tensor.element_size() <= tensor.untyped_storage().nbytes()
        and not (vars(tensor) or tensor._backward_hooks)
    )
