"""What users of other systems type in vain, and what they are told."""

from __future__ import annotations

import concurrent.futures
import math
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import numpy
import pytest

import cloudburst_nb as cb
from cloudburst_nb import elsewhere, runtimes
from cloudburst_nb.errors import InvalidName
from cloudburst_nb.storing import Keys

PACKAGE: Any = cb


@pytest.fixture(autouse=True)
def forget() -> Iterator[None]:
    yield
    runtimes.state.known.clear()
    runtimes.state.pending.clear()


def future() -> cb.CloudburstFuture:
    client: Any = None
    return cb.CloudburstFuture(client, 1, "square", [], 0.0)


def test_a_function_says_how_it_is_called() -> None:
    square: Any = cb.function(lambda x: x * x, name="square")
    with pytest.raises(AttributeError, match=r"no attribute 'remote': call it as it is, f\(x\)"):
        square.remote(3)
    assert not hasattr(square, "remote")
    assert "remote" not in dir(square)
    assert "map" in dir(square)


def test_a_class_says_where_shared_state_belongs() -> None:
    @cb.function
    class Counter:
        def run(self) -> int:
            return 1

    made: Any = Counter
    with pytest.raises(AttributeError, match="belongs into the store"):
        made.remote()
    with pytest.raises(AttributeError, match="retries="):
        made.options(name="counter")


def test_futures_are_not_those_of_concurrent_futures() -> None:
    waited_for: Any = [future()]
    with pytest.raises(AttributeError, match=r"cb\.wait, cb\.as_completed"):
        concurrent.futures.wait(waited_for)


@pytest.mark.parametrize(
    "use",
    [
        lambda it: it + 1,
        lambda it: 1 + it,
        lambda it: sum([it, it]),
        lambda it: -it,
        lambda it: it > 1,
        lambda it: max(it, it),
        lambda it: it[0],
        lambda it: list(it),
        lambda it: 1 in it,
        lambda it: float(it),
        lambda it: range(it),
        lambda it: math.sqrt(it),
        lambda it: numpy.ones(2) * it,
    ],
)
def test_a_future_says_that_it_is_no_value(use: Callable[[Any], object]) -> None:
    with pytest.raises(TypeError, match=r"not its value: get\(\) waits for that"):
        use(future())


def test_a_future_has_no_attributes_of_its_value() -> None:
    frame: Any = future()
    with pytest.raises(AttributeError, match=r"'head': its value may: get\(\) waits for that"):
        frame.head()


def test_futures_stay_single_things_in_arrays() -> None:
    assert numpy.array([future(), future()]).shape == (2,)
    assert not isinstance(future(), Iterable)


@pytest.mark.parametrize("name", elsewhere.PACKAGE)
def test_the_package_says_what_does_it(name: str) -> None:
    with pytest.raises(AttributeError) as caught:
        getattr(cb, name)
    assert str(caught.value).endswith(f"no attribute {name!r}: {elsewhere.PACKAGE[name]}")


@pytest.mark.parametrize("holder", [cb, object.__new__(cb.Client)], ids=["package", "client"])
@pytest.mark.parametrize("name", ["register", "register_dag", "call_dag", "put_object", "kvs_client"])
def test_names_of_the_original_lead_to_its_interface(holder: object, name: str) -> None:
    assert hasattr(cb.CloudburstConnection, name)
    with pytest.raises(AttributeError, match=r"cb\.CloudburstConnection\(\) has"):
        getattr(holder, name)


def test_options_of_others_are_refused_with_ours() -> None:
    with pytest.raises(TypeError, match="n_workers") as caught:
        PACKAGE.up(n_workers=2)
    assert "executors=4" in caught.value.__notes__[0]
    with pytest.raises(TypeError, match="num_gpus") as caught:
        PACKAGE.function(num_gpus=1)
    assert caught.value.__notes__ == ["say gpu=True"]
    with pytest.raises(TypeError) as caught:
        PACKAGE.Client(n_workers=2)
    assert caught.value.__notes__ == ["cb.up() and cb.connect(address) make clients"]


def test_get_does_not_take_futures() -> None:
    keys: Any = object.__new__(Keys)
    with pytest.raises(InvalidName, match=r"future\.get\(\)"):
        keys.get(future())
    with pytest.raises(InvalidName, match=r"cb\.gather\(futures\)"):
        keys.get([future()])
