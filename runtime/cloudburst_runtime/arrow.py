"""Slices of Arrow's arrays, tables and batches on their way to another process.

Law: a slice arrives equal, and of the same type.

By itself it is pickled with all of the memory that it is cut from (ARROW-10739): each of a hundred batches
of a table would take the whole table along. Tables and batches are pickled as their arrays.
"""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Callable
from typing import Any

from .imported import imported
from .segments import SHARED_BYTES_MIN


def reducer(kind: type) -> Callable[[Any], Any] | None:
    """As `reducers.reducer`."""
    pyarrow = imported("pyarrow", "concat_arrays")
    return _reduced if pyarrow is not None and issubclass(kind, pyarrow.Array) else None


def _reduced(array: Any) -> Any:
    pyarrow = sys.modules["pyarrow"]
    with contextlib.suppress(pyarrow.ArrowException, NotImplementedError):  # not of each type, or device
        whole = array.get_total_buffer_size()
        if whole >= SHARED_BYTES_MIN and 2 * whole > 3 * array.nbytes:
            array = pyarrow.concat_arrays([array])
    return array.__reduce_ex__(5)
