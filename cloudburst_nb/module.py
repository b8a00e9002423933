"""The client's methods as functions of the package, on the runtime of this process."""

from __future__ import annotations

import functools
from collections.abc import Callable
from types import MethodType
from typing import Concatenate, ParamSpec, TypeVar

from cloudburst_nb import runtimes
from cloudburst_nb.client import Client
from cloudburst_nb.interrupting import refusing
from cloudburst_nb.reference import CloudburstReference

P = ParamSpec("P")
T = TypeVar("T")


def _bound(method: Callable[Concatenate[Client, P], T]) -> Callable[P, T]:
    """It has one parameter: with more, mypy keeps only the first overload of a method."""
    return _bound_to(runtimes.ensure, method)


def _bound_to(client: Callable[[], Client], method: Callable[Concatenate[Client, P], T]) -> Callable[P, T]:
    @functools.wraps(method)
    def call(*args: P.args, **kwargs: P.kwargs) -> T:
        return method(client(), *args, **kwargs)

    call.__wrapped__ = MethodType(method, Client)  # its signature has no self
    return refusing(call)


def ref(key: str, *, copy: bool = True) -> CloudburstReference:
    """A reference: as an argument it becomes the value of its key, once that exists.

    It is read at any time before the function begins. If the key is deleted meanwhile, the call may wait
    until it exists again.

    Parameters
    ----------
    key
        The key, in the store.
    copy
        Whether each call gets an object of its own. Of a large dict, a table with texts or a model, that
        takes milliseconds; large arrays are read-only views anyway. With False an executor decodes the value
        once, keeps it in memory until the key changes, and gives calls the same object. They must not change
        it: some later calls would see that, and neither the store nor a replay. The object counts against no
        limit of the cache. If its class is the notebook's, the class attributes and the variables that its
        methods use are those that came with the last object of that class which the executor has decoded.

    Raises
    ------
    InvalidName
        If that is no name of a key.

    Examples
    --------
    >>> cb.put("side", 9)
    >>> square(cb.ref("side")).get()
    81
    """
    return CloudburstReference.of(key, copy)


add_store = _bound(Client.add_store)
replicate = _bound(Client.replicate)
as_completed = _bound(Client.as_completed)
builder = _bound(Client.builder)
browse = _bound(Client.browse)
cancel = _bound(Client.cancel)
dag = _bound(Client.dag)
dags = _bound(Client.dags)
delete = _bound_to(runtimes.unsettled, Client.delete)
delete_dag = _bound(Client.delete_dag)
functions = _bound(Client.functions)
gather = _bound(Client.gather)
get = _bound(Client.get)
get_dag = _bound(Client.get_dag)
get_function = _bound(Client.get_function)
history = _bound(Client.history)
keys = _bound_to(runtimes.unsettled, Client.keys)
progress = _bound(Client.progress)
put = _bound(Client.put)
remove_store = _bound(Client.remove_store)
session = _bound(Client.session)
status = _bound(Client.status)
stores = _bound(Client.stores)
wait = _bound(Client.wait)
