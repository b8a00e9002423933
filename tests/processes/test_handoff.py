"""Who sleeps on a client's processor. Here every call would have it so, and a seat holds for hours."""

from __future__ import annotations

import os
import time

import pytest

import cloudburst_nb as cb
from cloudburst_nb.client import Client
from cloudburst_runtime.shell import lines, seats
from cloudburst_runtime.shell.client import ClientShell
from cloudburst_runtime.shell.handoff import Handoff
from tests.processes.watching import PATIENCE, directory_of, eventually, processes_of, runtime, supervisor_of

EVERY = os.sched_getaffinity(0)

pytestmark = [
    pytest.mark.usefixtures("alone"),
    pytest.mark.skipif(len(EVERY) < 2 or not lines.POSSIBLE, reason="there is no processor to share"),
]


def is_bound(pid):
    return len(os.sched_getaffinity(pid)) == 1


@pytest.fixture
def seated(monkeypatch):
    """A client whose executor and node sleep on its processor, a function, and their processes."""

    def always(self, *call):
        self.together = True
        return True

    monkeypatch.setattr(Handoff, "note", always)
    monkeypatch.setattr(seats, "STEP_MS", 10**7)
    with runtime(executors_min=1, executors_max=1) as client:
        where = client.function(lambda *_: (os.getpid(), os.sched_getaffinity(0)), name="where")
        executor = [where().get(PATIENCE) for _ in range(5)][-1][0]
        directory = directory_of(client)
        (node,) = set(processes_of(directory)) - {executor, supervisor_of(directory)}
        client.status()
        eventually(lambda: is_bound(executor) and is_bound(node))
        yield client, where, executor, node


def test_user_code_has_all_processors_at_both_ends(seated):
    _, where, executor, _ = seated
    for _ in range(50):
        assert where().get(PATIENCE) == (executor, EVERY)
        assert os.sched_getaffinity(0) == EVERY


def test_a_seat_is_not_by_the_clock_that_a_users_test_has_set(seated, monkeypatch):
    """As freezegun does. Executors and node would sleep on that processor for decades."""
    client, where, _, _ = seated
    monotonic = time.monotonic
    with monkeypatch.context() as frozen:
        frozen.setattr(time, "monotonic", lambda: monotonic() + 1e9)
        where().get(PATIENCE)
    _, left_ms = seats.read(client._shell.hub._poller.seat[0], monotonic() * 1000)
    assert 0 < left_ms <= 2 * seats.STEP_MS


def test_a_map_ends_it(seated):
    client, where, executor, _ = seated
    cb.gather(where.map(range(4)), timeout=PATIENCE)
    assert not client._shell._handoff.together
    assert client._shell.hub._poller.seat[0] == seats.NONE
    assert not any(is_bound(executor) for _ in range(10_000))


def test_a_second_call_at_once_ends_it(seated):
    client, where, _, _ = seated
    waiting = where(cb.ref("late"))
    where().get(PATIENCE)
    assert not client._shell._handoff.together
    client.put("late", 1)
    waiting.get(PATIENCE)


@pytest.mark.parametrize(("edges", "shares"), [(["ab", "bc"], True), (["ac", "bc"], False)])
def test_functions_that_can_run_beside_each_other_end_it_and_a_chain_does_not(seated, edges, shares):
    client = seated[0]
    for name in "abc":
        client.function(lambda *_: time.sleep(0.01), name=name)  # too slow to be one task
    dag = client.dag("three", functions=list("abc"), edges=[tuple(edge) for edge in edges])
    for _ in range(3):
        dag().get(PATIENCE)
    assert client._shell._handoff.together == shares


def test_nobody_who_serves_another_client_as_well_sleeps_there(seated, monkeypatch):
    client, where, executor, node = seated
    monkeypatch.setattr(Handoff, "note", lambda self, *call: self.together)
    with Client(ClientShell(directory_of(client)), None) as other:
        for _ in range(3):
            other.call("where", ()).get(PATIENCE)
            where().get(PATIENCE)
        assert client._shell._handoff.together
        eventually(lambda: not is_bound(executor))
        assert not any(is_bound(pid) for _ in range(10_000) for pid in (executor, node))
