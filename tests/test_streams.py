"""Pickles in pieces give the same values, and what is long is not copied into them."""

from __future__ import annotations

import pickle
import sys
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cloudburst_runtime import streams
from cloudburst_runtime.streams import LONG_BYTES_MIN, PIECES_MAX, pieces_in
from cloudburst_runtime.triage import FEW
from cloudburst_runtime.values import Value, decode, decode_own, encode, with_ends_apart

LONG = bytes(range(256)) * (LONG_BYTES_MIN // 256)


@given(st.binary(min_size=1), st.lists(st.integers(1, 40)), st.lists(st.integers(1, 40)))
def test_pieces_are_read_as_if_they_were_one(data: bytes, cuts: list[int], reads: list[int]) -> None:
    parts, rest = [], data
    for cut in cuts:
        parts.append(rest[:cut])
        rest = rest[cut:]
    reader, again = streams._Reader((*parts, rest)), streams._Reader((*parts, rest))
    got, filled = b"", b""
    for size in [*reads, len(data)]:
        got += bytes(reader.read(size))
        into = bytearray(size)
        filled += into[: again.readinto(memoryview(into))]
    assert got == filled == data


@pytest.mark.parametrize(
    "value",
    [
        LONG,
        LONG.decode("latin-1"),
        bytearray(LONG),
        ((LONG, 1), {"name": "é" * LONG_BYTES_MIN}),
        {"image": LONG, "labels": [str(n) for n in range(100_000)]},
        [LONG] * FEW,
        [bytes(LONG) + bytes([n]) for n in range(FEW)],
        {"all": [[LONG + bytes([n, m]) for n in range(FEW)] for m in range(3)]},
        list(range(500_000)),
    ],
    ids=lambda value: type(value).__name__,
)
def test_long_values_come_back_as_they_were(value: Any) -> None:
    sent = encode(value)
    assert len(sent.data) < 1000
    assert 0 < len(sent.buffers) <= PIECES_MAX
    for there in (decode(sent), decode_own(sent.frozen()), decode_own(sent.copied())):
        assert there == value
        assert type(there) is type(value)


@pytest.mark.parametrize(
    "value",
    [((1, {"image": LONG}), {}), SimpleNamespace(image=LONG), [*range(99), LONG], [lambda: 1, LONG]],
    ids=["an argument", "in an object", "behind many", "beside code"],
)
def test_what_is_long_is_not_copied(value: Any) -> None:
    assert any(buffer.obj is LONG for buffer in encode(value).buffers)


def test_a_frame_as_long_as_the_text_before_it_is_searched_for_names() -> None:
    file = streams.File()
    for piece in (pickle.BINBYTES + len(LONG).to_bytes(4, "little"), LONG, frame := LONG[::-1]):
        file.write(piece)
    assert file.getvalue().endswith(frame)


def test_calls_that_differ_at_their_ends_have_all_large_pieces_in_common() -> None:
    model = SimpleNamespace(before=[0.5] * 50_000, image=LONG, after=[1.5] * 50_000)
    one, other = (with_ends_apart(encode((n, model, n)), LONG_BYTES_MIN) for n in (1, 2))
    assert sum(len(a) for a, b in zip(one.buffers, other.buffers, strict=True) if a != b) < 15_000
    assert decode(other) == (2, model, 2)


def test_what_is_read_is_no_view_of_the_pieces() -> None:
    sent = encode([bytearray(LONG), "a"]).copied(writable=True)
    there = decode(sent)
    for buffer in sent.buffers:
        buffer[:] = bytes(len(buffer))
    assert there == [bytearray(LONG), "a"]


def test_arrays_beside_it_stay_out_of_the_pickle() -> None:
    sent = encode({"image": LONG, "mask": np.arange(10_000)})
    _, image, _, mask = sent.buffers
    assert (image.obj is LONG, mask.nbytes, pieces_in(sent.data)) == (True, 80_000, 3)
    there = decode_own(sent.frozen())
    assert there["image"] == LONG
    assert there["mask"].flags.writeable


@given(
    st.lists(st.sampled_from(["text", "array", "locked", "code", "numbers"]), min_size=1, max_size=2 * FEW),
    st.sampled_from([-1, 0, 1]),
)
@settings(max_examples=40, deadline=None)
def test_texts_and_arrays_come_back_in_any_order(kinds: list[str], more: int) -> None:
    def made(kind: str, place: int) -> Any:
        array = np.full(1_000, place)
        array.flags.writeable = kind != "locked"
        others = {"text": chr(65 + place) * (LONG_BYTES_MIN + more), "numbers": [place + 0.5] * 20_000}
        return (lambda: place) if kind == "code" else others.get(kind, array)

    value = [made(kind, place) for place, kind in enumerate(kinds)]
    sent = encode(value).copied()
    assert len(sent.data) < LONG_BYTES_MIN
    for there, is_own in ((decode(sent), False), (decode_own(sent), True)):
        for place, (kind, before, after) in enumerate(zip(kinds, value, there, strict=True)):
            assert after() == place if kind == "code" else np.array_equal(after, before)
            if isinstance(after, np.ndarray):
                assert after.flags.writeable == (is_own and kind == "array")


def test_a_value_in_pieces_that_was_stored_before_arrays_could_be_beside_them_is_read() -> None:
    data = b"\x80\x05\x8c\x1acloudburst_runtime.streams\x8c\x04load\x93\x97\x98\x85R."
    stored = Value(data, [memoryview(pickle.dumps(LONG, 5))])
    assert decode(stored) == decode_own(stored) == LONG


def test_code_of_the_notebook_travels_beside_it() -> None:
    function = eval("lambda x: x + 1", {"__name__": "__main__"})
    assert decode(encode((function, LONG)))[0](2) == 3


def in_main(monkeypatch: pytest.MonkeyPatch) -> type:
    """A class that plain pickle writes by a name which no other process knows."""
    point = type("Point", (), {"__module__": "__main__"})
    monkeypatch.setattr(sys.modules["__main__"], "Point", point, raising=False)
    return point


@pytest.mark.parametrize(
    "ballast", [list(range(LONG_BYTES_MIN)), 1 << 8 * LONG_BYTES_MIN], ids=["many parts", "one long frame"]
)
def test_a_class_of_the_notebook_is_found_in_a_long_pickle_beside_it(
    ballast: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    sent = encode((LONG, in_main(monkeypatch)(), ballast))
    monkeypatch.undo()
    text, point, rest = decode(sent)
    assert (text == LONG, type(point).__name__, rest == ballast) == (True, "Point", True)


def test_what_it_says_of_names_is_no_name() -> None:
    text = "__main__" * (LONG_BYTES_MIN // 8)
    assert decode(encode(text)) == text
    assert encode(text).buffers[1].nbytes == len(text)


def test_a_long_text_may_be_beside_few_parts() -> None:
    assert decode(encode([LONG, None])) == [LONG, None]


@pytest.mark.parametrize("count", [1, FEW + 1])
@pytest.mark.parametrize("holder", [list, lambda rows: dict(enumerate(rows))])
def test_objects_of_the_notebook_are_pickled_once(
    monkeypatch: pytest.MonkeyPatch, holder: Any, count: int
) -> None:
    row = type("Row", (), {"__module__": "__main__"})
    monkeypatch.setattr("cloudburst_runtime.by_name.dumps", lambda *_: pytest.fail("by name, in vain"))
    rows = holder(row() for _ in range(count))
    assert type(decode(encode(((rows,), {})))[0][0][count - 1]) is row
    assert type(decode(encode(row()))) is row
    assert type(decode(encode([(n, row()) for n in range(count)]))[-1][1]) is row


def test_mere_data_are_not_searched_for_the_notebooks_code(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cloudburst_runtime.values.encode_by_value", lambda *_: pytest.fail("pickled again"))
    files = [pickle.STACK_GLOBAL + b"__main__" * size for size in range(1_000)]
    assert decode(encode(files)) == files
