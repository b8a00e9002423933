"""Which buffers of a stored value are a reader's own, because libraries may write to them unasked.

Law: a value is judged once, by the classes of its objects, when it is encoded. The *mark* is one byte behind
its pickle, where no unpickler looks. No library is imported for it.

SciPy sorts the indices of a sparse matrix in place, be it for a sum; a model of statsmodels cannot even be
unpickled over views. Others do not look whether an array is read-only, and would change what a cache holds,
or crash on shared memory: ``partial_fit``, gensim's ``train``, ``lu_solve`` with its pivots. PyTorch knows of
no read-only tensor.
"""

from __future__ import annotations

import math
import sys
from collections.abc import Callable, Container, Iterable
from typing import Any

from .segments import SHARED_BYTES_MIN

MAY_WRITE, WILL_WRITE = MARKS = b"1", b"2"

COPIED_BYTES = {b"": SHARED_BYTES_MIN - 1, MAY_WRITE: 1 << 22, WILL_WRITE: math.inf}
"""By mark: so much of a value is copied for each read, unless it is mapped privately. Most do not write."""
MAPPED_BYTES_MIN = 1 << 19
"""Less is sooner copied."""

_OF_DATA = "numpy pandas pyarrow polars xarray dateutil pytz pydantic msgspec typing_extensions"
_OURS = "cloudburst_nb cloudburst_runtime cloudpickle"
_CONTENT_WITH_VIEWS = sys.stdlib_module_names.union(_OF_DATA.split(), _OURS.split())
_HEEDLESS = frozenset(("sklearn.linear_model._stochastic_gradient", "gensim.models.word2vec"))


def mark_for(classes: Iterable[type], users: Container[str]) -> bytes:
    """That of a value with objects of these; ``users``: the modules beside the notebook.

    Examples
    --------
    >>> import networkx, numpy
    >>> mark_for([range, numpy.ndarray], ()), mark_for([networkx.Graph], ()) == MAY_WRITE
    (b'', True)
    """
    modules = {str(getattr(base, "__module__", "")) for cls in classes for base in cls.__mro__}
    if not _HEEDLESS.isdisjoint(modules):
        return WILL_WRITE
    public = (module for module in modules if not module.startswith("_"))  # not `__main__`, nor Cython's own
    packages = {module.partition(".")[0] for module in public} - _CONTENT_WITH_VIEWS
    return MAY_WRITE if any(each in sys.modules and each not in users for each in packages) else b""


def mark_of(data: bytes) -> bytes:
    """That behind a pickle; mostly it is empty."""
    return last if (last := data[-1:]) in MARKS else b""


def with_copies(buffers: list[memoryview], mark: bytes, copy: Callable[[Any], Any]) -> list[memoryview]:
    """The same with copies of the smallest: the weights of a model go before the data beside it.

    Examples
    --------
    >>> buffers = [memoryview(bytes(size)) for size in (60_000, 5_000, 5_000)]
    >>> [each.readonly for each in with_copies(buffers, b"", bytearray)]
    [True, False, False]
    """
    own, sizes, room = [*buffers], [*map(len, buffers)], COPIED_BYTES[mark]
    for at in sorted(range(len(sizes)), key=sizes.__getitem__):
        if (room := room - sizes[at]) < 0:
            break
        own[at] = memoryview(copy(own[at]))
    return own
