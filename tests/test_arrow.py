"""Slices of Arrow travel without what they are cut from."""

from __future__ import annotations

from typing import Any

import pyarrow as pa
import pytest

from cloudburst_runtime.values import decode, encode, encode_by_value

ROWS = range(50_000)
TABLE = pa.table(
    {
        "number": [row if row % 7 else None for row in ROWS],
        "text": [*map(str, ROWS)],
        "list": [[row, row] for row in ROWS],
        "struct": [{"a": row, "b": "x"} for row in ROWS],
        "category": pa.array(["abc"[row % 3] for row in ROWS]).dictionary_encode(),
    },
    metadata={"from": "here"},
)


@pytest.mark.parametrize("encoded", [encode, encode_by_value])
@pytest.mark.parametrize("whole", [TABLE, TABLE.to_batches()[0], TABLE["text"], TABLE["list"].chunk(0)])
@pytest.mark.parametrize("rows", [0, 100])
def test_a_slice_travels_alone(whole: Any, rows: int, encoded: Any) -> None:
    value = encoded(part := whole.slice(1_003, rows))
    assert value.nbytes < 10_000
    assert decode(value).equals(part)


def test_a_table_of_slices_has_each_row_once() -> None:
    value = encode(pa.Table.from_batches(TABLE.to_batches(1_000)))
    assert value.nbytes < 1.1 * TABLE.nbytes
    assert decode(value).equals(TABLE, check_metadata=True)


def test_what_is_whole_is_not_copied() -> None:
    array = TABLE["text"].chunk(0)
    assert decode(encode(array)).buffers()[2].address == array.buffers()[2].address
