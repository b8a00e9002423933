"""The content of a value whose long buffers have been hashed already.

Law: the tree is that of `content.Walk`; only the work is less.
"""

from __future__ import annotations

import functools
from collections.abc import Sequence
from typing import Any

from cloudburst_nb.content import BLOB_BYTES_MIN, Tree, Walk


class Knowing(Walk):
    """A pass for the tree alone, without its blobs: an array that is all of one of the ``buffers`` is not
    hashed if that has its digest, a text, among ``as_parts``."""

    def __init__(self, buffers: list[memoryview], as_parts: Sequence[str | bytes]) -> None:
        super().__init__()
        self._buffers, self._as_parts = buffers, as_parts

    @functools.cached_property
    def _digests(self) -> dict[tuple[int, int], str]:
        import numpy

        pairs = zip(self._buffers, self._as_parts, strict=True)
        return {
            _span(numpy.frombuffer(buffer, "u1")): part for buffer, part in pairs if isinstance(part, str)
        }

    def _elements(self, array: Any) -> Tree:
        is_plain = array.nbytes >= BLOB_BYTES_MIN and array.flags.c_contiguous
        digest = self._digests.get(_span(array)) if is_plain else None
        return super()._elements(array) if digest is None else ["blob", digest, array.nbytes]


def _span(array: Any) -> tuple[int, int]:
    """Where an array begins in memory, and its length in bytes."""
    return array.__array_interface__["data"][0], array.nbytes
