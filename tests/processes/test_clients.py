"""Clients and the functions that were defined before there was one; runtimes that outlive their client."""

from __future__ import annotations

import os

import pytest

import cloudburst_nb as cb
from cloudburst_nb.packaging import pack
from tests.processes.watching import directory_of, nothing_left, supervisor_of

LIMIT = 20.0


@pytest.fixture
def defined_before(alone):
    """A function from before the first runtime."""

    @cb.function
    def increment(x):
        return x + 1

    return increment


@pytest.mark.parametrize(
    "use",
    [
        lambda client, function: client.functions() == ["increment"],
        lambda client, function: client.get_function("increment")(2).get(LIMIT) == 3,
        lambda client, function: client.call("increment", (2,)).get(LIMIT) == 3,
        lambda client, function: client.dag("pipe", function)(2).get(LIMIT) == 3,
        lambda client, function: client.dag("pipe", functions=["increment"])(2).get(LIMIT) == 3,
        lambda client, function: client.status().functions == {"increment": 1},
    ],
    ids=["functions", "get_function", "call", "dag", "dag by name", "status"],
)
def test_a_client_knows_what_was_defined_before_it(defined_before, use):
    with cb.up(executors=2) as client:
        assert use(client, defined_before)


def test_a_detached_runtime_that_is_shut_down_by_its_parent_is_reaped(alone):
    client = cb.up(executors=2, detach=True)
    directory = directory_of(client)
    supervisor = supervisor_of(directory)
    client.shutdown()
    assert nothing_left(directory)
    with pytest.raises(ProcessLookupError):  # a zombie would be found
        os.kill(supervisor, 0)


def test_an_earlier_definition_that_is_called_does_not_take_the_newest_ones_place(alone):
    earlier = cb.function(lambda: "earlier", name="redefined")
    newest = cb.function(lambda: "newest", name="redefined")
    for _ in range(2):  # the second runtime is not the one that they were registered with
        cb.up(executors=1)
        assert cb.gather([earlier(), newest()], timeout=LIMIT) == ["newest"] * 2
        assert earlier.version == newest.version == 1
        cb.down()


def test_what_is_registered_outright_comes_after_what_was_defined_before(alone):
    cb.function(lambda: "before", name="taken")
    with cb.up(executors=1) as client:
        client.register(pack(lambda: "after", "taken"))
        assert client.get_function("taken")().get(LIMIT) == "after"


def test_clients_and_dags_that_are_gone_leave_nothing_behind(defined_before, monkeypatch):
    with cb.up(executors=1) as client:
        client.dag("pipe", defined_before)
        client.delete_dag("pipe")
        assert not client._nodes
    hooks = []  # none can be taken back
    monkeypatch.setattr(os, "register_at_fork", lambda **hook: hooks.append(hook))
    with cb.up(executors=1):
        assert not hooks
