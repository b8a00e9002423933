"""What is computed: the functions that all contenders run, and the values that they store.

Law: a module that every worker can import, with nothing in it but this work.
"""

from __future__ import annotations

import dataclasses
import time
from collections import UserDict
from typing import Any

import numpy

ARRAYS = 10
BYTES_MAX_PLAIN = 1_000


def same(x: Any) -> Any:
    """No work at all."""
    return x


def increment(x: int) -> int:
    """A little work."""
    return x + 1


def scale(cloudburst: Any, x: int) -> int:
    """Times what the store has under ``factor``."""
    factor: int = cloudburst.get("factor")
    return x * factor


class Scaler:
    """The same, with the factor read once."""

    def __init__(self, cloudburst: Any) -> None:
        self.factor: int = cloudburst.get("factor")

    def run(self, x: int) -> int:
        return x * self.factor


def square(x: int) -> int:
    """A little work."""
    return x * x


def first(number: int, *others: int) -> int:
    """Its own argument, whatever other functions return."""
    return number


def add(*numbers: int) -> int:
    """The sum, of what several functions return."""
    return sum(numbers)


def web_of(count: int) -> list[int]:
    """What a contender's ``web`` gives."""
    return [add(increment(x), square(x)) for x in range(count)]


def compute(seconds: float) -> float:
    """Keep a processor busy in Python for so long."""
    end = time.thread_time() + seconds
    while time.thread_time() < end:
        pass
    return seconds


def leaf(seconds: float) -> int:
    """The same at the end of a tree of calls, whose leaves are counted."""
    compute(seconds)
    return 1


def total(*arrays: Any) -> float:
    """The sum of all elements of some arrays."""
    return float(sum(array.sum() for array in arrays))


def time_of_total(*arrays: Any) -> float:
    """The seconds that `total` takes."""
    began = time.perf_counter()
    total(*arrays)
    return time.perf_counter() - began


def item() -> Any:
    """An object of a dataclass that no worker can import, as those of a notebook are."""

    @dataclasses.dataclass
    class Item:
        number: int
        name: str

    return Item(1, "one")


def items(count: int) -> list[Any]:
    """So many different ones of one such class."""
    first = item()
    return [dataclasses.replace(first, number=number) for number in range(count)]


def model() -> Any:
    """Such an object with a function in it that uses a package: that is pickled anew each time."""

    class Model:
        def __init__(self, activation: Any) -> None:
            self.name, self.activation = "model", activation

    return Model(lambda x: numpy.tanh(x))


OWN = {"dataclass": item, "model": model}


def counts_of(count: int) -> dict[str, int]:
    """So many words, each seen once."""
    return {f"word {number}": 1 for number in range(count)}


def keys_read(count: int) -> list[str]:
    """About a thousand of so many keys, evenly spread."""
    return [f"filled{index}" for index in range(0, count, max(1, count // 997))]


def value_of(size: int, as_bytes: bool = False) -> Any:
    """A value of about so many bytes: small ones are bytes, others an array unless ``as_bytes``."""
    return bytes(size) if as_bytes or size < BYTES_MAX_PLAIN else numpy.ones(size // 8)


def files(count: int, size: int) -> list[bytes]:
    """The contents of so many files of so many bytes, each another."""
    return [number.to_bytes(8) * (size // 8) for number in range(count)]


KINDS = "columns", "dates", "a masked array", "bytes in an object", "nested records", "files"


def data_of(kind: str, size: int) -> Any:
    """About so many bytes that are no plain array, of one of `KINDS`."""
    if kind == "columns":
        return numpy.ones((size // 800, 101))[:, :-1]
    if kind == "dates":
        return numpy.arange(size // 8).astype("datetime64[s]")
    if kind == "a masked array":
        return numpy.ma.masked_less(numpy.arange(size // 9), 1_000)
    if kind == "bytes in an object":
        return UserDict(image=numpy.random.default_rng(1).bytes(size))
    if kind == "nested records":
        return [{"id": n, "tags": [str(n), "new"], "place": {"at": [0.5, n]}} for n in range(size // 48)]
    return list(map(numpy.random.default_rng(1).bytes, [32_000] * (size // 32_000)))


def new_arrays(size: int) -> list[Any]:
    """Ten arrays of so many bytes, whose sum is `sum_of_arrays`."""
    return new_data(ARRAYS, size)


def sum_of_arrays(size: int) -> float:
    """What `total` of `new_arrays` is."""
    return float(size // 8 * sum(range(ARRAYS)))


def new_data(count: int, size: int) -> list[Any]:
    """So many arrays of so many bytes, whose sums are `sums_of_data`."""
    return [numpy.full(size // 8, float(number)) for number in range(count)]


def sums_of_data(count: int, size: int) -> list[float]:
    """What `total` of each of `new_data` is."""
    return [float(size // 8 * number) for number in range(count)]
