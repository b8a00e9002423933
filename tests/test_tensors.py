"""PyTorch's tensors travel as arrays do. (PyTorch is large: where it is not installed, this is skipped.)"""

from __future__ import annotations

import io
from typing import Any

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_nb.content import content_of
from cloudburst_runtime import mutators, reducers, tensors
from cloudburst_runtime.executor import seeding
from cloudburst_runtime.streams import LONG_BYTES_MIN
from cloudburst_runtime.values import decode, decode_own, encode, encode_by_value

torch = pytest.importorskip("torch")

KINDS = "bool", "uint8", "int64", "float16", "bfloat16", "float32", "float64", "complex64"


class Saved:
    """What keeps its weights as ``torch.save`` writes them, and reads them as cautiously as that does."""

    def __init__(self, weights: Any) -> None:
        self.weights = weights

    def __getstate__(self) -> bytes:
        file = io.BytesIO()
        torch.save(self.weights, file)
        return file.getvalue()

    def __setstate__(self, state: bytes) -> None:
        self.weights = torch.load(io.BytesIO(state), weights_only=True)


def facts(tensor: Any) -> tuple[Any, ...]:
    return type(tensor), tensor.dtype, tensor.shape, tensor.stride(), tensor.requires_grad


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("shape", [(), (3,), (0, 2), (2, 3), (40, 50, 3)])
@pytest.mark.parametrize("encoded", [encode, encode_by_value])
def test_a_tensor_arrives_as_it_was(kind: str, shape: tuple[int, ...], encoded: Any) -> None:
    tensor = (torch.rand(shape) * 100).to(getattr(torch, kind))
    for back in (decode(encoded(tensor).frozen()), decode_own(encoded(tensor).frozen())):
        assert facts(back) == facts(tensor)
        assert torch.equal(back, tensor)


def sparse() -> Any:
    return torch.eye(3).to_sparse()


def named() -> Any:
    tensor = torch.ones(3)
    tensor.label = "three"
    return tensor


@pytest.mark.parametrize(
    "tensor",
    [
        torch.rand(30, 70).T,
        torch.rand(9, 9)[:, 2],
        torch.rand(2, 3, dtype=torch.complex64).conj(),
        torch.rand(2, 3, requires_grad=True),
        torch.nn.Parameter(torch.rand(40, 50)),
        named(),
        sparse(),
    ],
    ids=["transposed", "column", "conjugate", "with gradient", "parameter", "with attributes", "sparse"],
)
def test_so_does_one_that_is_out_of_the_ordinary(tensor: Any) -> None:
    back = decode(encode(tensor).frozen())
    assert (type(back), back.dtype, back.requires_grad) == (type(tensor), tensor.dtype, tensor.requires_grad)
    assert vars(back) == vars(tensor)
    assert torch.equal(back.to_dense(), tensor.to_dense())


def test_the_elements_lie_beside_the_pickle() -> None:
    value = encode({"weights": torch.zeros(1000, 1000)})
    assert len(value.data) < 1000
    assert [buffer.nbytes for buffer in value.buffers] == [4_000_000]


def test_so_they_do_beside_an_array() -> None:
    array = np.ones(5000)
    assert len(encode([array, torch.zeros(5000)]).buffers) == 2


def test_pickles_that_a_value_makes_of_its_parts_are_those_of_pytorch() -> None:
    back = decode(encode(Saved(torch.ones(5))))
    assert torch.equal(back.weights, torch.ones(5))


def test_a_row_does_not_take_the_table_along() -> None:
    table = torch.rand(10_000, 384)
    assert encode(table[7]).nbytes < 2_000
    assert torch.equal(decode(encode(table[7])), table[7])


def test_nor_does_it_beside_a_long_text() -> None:
    text, table = "a" * LONG_BYTES_MIN, torch.rand(10_000, 384)
    value = encode({"text": text, "row": table[7], "rows": table[:9]})
    assert value.nbytes < LONG_BYTES_MIN + 20_000
    back = decode(value)
    assert back["text"] == text
    assert torch.equal(back["row"], table[7])
    assert torch.equal(back["rows"], table[:9])


def test_who_writes_to_a_tensor_does_not_change_what_is_stored() -> None:
    stored = encode(torch.zeros(5000)).copied()
    decode(stored).add_(1)
    assert not decode(stored).any()


def test_a_model_answers_as_before() -> None:
    model, asked = torch.nn.Sequential(torch.nn.Linear(64, 64), torch.nn.ReLU()), torch.rand(2, 64)
    with torch.inference_mode():
        answer = model(asked)
        assert torch.equal(decode(encode(answer).frozen()), answer)
        assert torch.equal(decode(encode(model).frozen())(asked), answer)


def test_classes_derived_from_tensors_are_left_alone() -> None:
    assert reducers.reducer(torch.nn.Parameter) is None
    assert reducers.reducer(type("Tensor", (torch.Tensor,), {})) is None


@given(
    st.tuples(*[st.sampled_from([np.s_[:], np.s_[1:], np.s_[::2], np.s_[3:4]])] * 3),
    st.permutations(range(3)),
)
def test_a_view_takes_only_its_own_elements_along(cut: Any, axes: list[int]) -> None:
    view = torch.rand(20, 30, 40)[cut].permute(axes)
    value = encode(view)
    assert value.nbytes < view.nbytes + 300
    assert torch.equal(decode(value.frozen()), view)


def test_one_that_was_stored_without_strides_is_read() -> None:
    assert tensors.made(bytearray(6), torch.uint8, (2, 3), False).stride() == (3, 1)


def test_it_is_no_view_there() -> None:
    assert not decode(encode(torch.ones(3, 4, requires_grad=True).T)).detach_().requires_grad


def test_images_keep_their_channels_last() -> None:
    images = torch.rand(2, 3, 40, 50).to(memory_format=torch.channels_last)
    assert facts(decode(encode(images).frozen())) == facts(images)


def test_one_element_of_a_column_can_be_sent() -> None:
    assert decode(encode(torch.ones(1, 9)[:, 2])).tolist() == [1]


def test_what_is_expanded_is_not_written_out() -> None:
    assert encode(torch.ones(9).expand(99_999, 9)).nbytes < 2_000


def test_a_small_one_may_still_grow_at_both_ends() -> None:
    tensor = torch.ones(3)
    for each in (decode(encode(tensor).frozen()), decode_own(encode(tensor)), tensor):
        assert each.resize_(9)[:3].tolist() == [1, 1, 1]


def test_a_large_one_is_marked_so_that_readers_map_it_privately() -> None:
    assert mutators.mark_of(encode(torch.ones(1 << 20)).data) == mutators.MAY_WRITE


def test_a_function_may_name_back_ends_and_operators() -> None:
    def doubled(x):
        return torch.ops.aten.mul(x, 2).item(), torch.backends.cudnn.benchmark

    assert decode(encode(doubled))(torch.ones(1)) == (2, False)


def test_a_seed_holds() -> None:
    def drawn(seed):
        with seeding.kept():
            seeding.Seeds(seed).for_notebook()
            return torch.rand(2).tolist()

    assert drawn(1) == drawn(1) != drawn(2)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("shape", [(), (3, 2)])
def test_equal_ones_have_equal_contents(kind: str, shape: tuple[int, ...]) -> None:
    made = [torch.full(shape, number).to(getattr(torch, kind)) for number in (1, 1, 0)]
    one, same, other = (content_of(torch.nn.Parameter(each, False)).digest for each in made)
    assert one == same != other


def test_one_that_cannot_be_looked_into_is_opaque() -> None:
    escaped = []
    torch.vmap(lambda row: escaped.append(row) or row)(torch.ones(2, 2))
    assert content_of(escaped[0]).tree[0] == "opaque"
