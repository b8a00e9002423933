"""Calls that store their results while a store stands still. Here they wait for it for hours."""

from __future__ import annotations

from itertools import count

import pytest

from cloudburst_runtime.anna.ring import Circle
from cloudburst_runtime.executor import endings
from tests.processes.elsewhere import ANYWHERE, hosts, settled
from tests.processes.watching import PATIENCE, directory_of, eventually, pid_of, runtime, stopped

pytestmark = pytest.mark.usefixtures("alone")

HOURS_MS = 10**7


@pytest.fixture(params=["here", "elsewhere"])
def two_stores(request, tmp_path, monkeypatch):
    """A client of a runtime with one executor, and the process of a second store, which has all keys, too."""
    patience = f"import {endings.__name__} as it; it.STORING_WAIT_MS, it.BYTES_PER_MS = {HOURS_MS}, 1e-9"
    (tmp_path / "patient.py").write_text(patience)
    monkeypatch.syspath_prepend(tmp_path)
    is_far = request.param == "elsewhere"
    where = {"listen": ANYWHERE, "silence_ms": HOURS_MS} if is_far else {"stores_min": 2, "stores_max": 2}
    one = {"executors_min": 1, "executors_max": 1, "preload": ("patient",)}
    with runtime(replication=2, **one, **where) as client, hosts(tmp_path) as start:
        far = start(client) if is_far else None
        eventually(lambda: settled(client, "node", "s2"))
        yield client, far.process.pid if far else pid_of(directory_of(client), "s2")


def at_one_store(name):
    """A key for this name: a call waits only for the stores that it adds to, so all have the same owners."""
    circle = Circle(["node", "s2"], 2)
    return next(key for n in count() if circle.owners(key := f"{name}-{n}") == ("node", "s2"))


@pytest.mark.parametrize("level", ["lww", "atomic"])
def test_a_call_waits_for_a_store_that_is_behind_until_it_answers_or_the_call_is_cancelled(
    two_stores, tmp_path, level
):
    client, store = two_stores

    @client.function
    def make(key, size):
        (tmp_path / key).touch()
        return bytes(size)

    def run(name, size=1):
        key = at_one_store(name)
        future = client.call("make", (key, size), output_key=key, consistency=level)
        eventually((tmp_path / key).exists)
        return future

    run("before").get(PATIENCE)
    with stopped(store):
        large = run("large", endings.STORING_BYTES_MAX + 1)
        run("cancelled").cancel()
        last = run("last")
    assert (len(large.get(PATIENCE)), last.get(PATIENCE)) == (endings.STORING_BYTES_MAX + 1, bytes(1))
    run("after").get(PATIENCE)
    assert client.get(at_one_store("cancelled"), None) is None, "it had run, and its output had yet to leave"
