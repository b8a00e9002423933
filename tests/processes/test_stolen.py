"""A call that another executor has taken keeps all that was promised of it, to clients near and far.

Calls are dealt out while both executors are held. One is let go, and no other relief is due for hours.
"""

from __future__ import annotations

import contextlib
import os
import signal
import time

import pytest

import cloudburst_nb as cb
from cloudburst_runtime.client import relief
from tests.processes.test_stalls import HOURS_MS, LIMIT, are_ready
from tests.processes.watching import eventually, runtime

pytestmark = pytest.mark.usefixtures("alone")


def calls_at(client, pid):
    """How many calls need an executor, as far as their client knows."""
    (name,) = (each.name for each in client.status().executors if each.pid == pid)
    return sum(call.needs(name) for call in list(client._shell.core.calls.values()))


@pytest.fixture(params=["near", "far"])
def client(request, monkeypatch):
    monkeypatch.setattr(relief, "LOOK_MS", HOURS_MS)
    listen = "tcp://127.0.0.1:0" if request.param == "far" else ""
    with runtime(executors_min=2, executors_max=2, pressure_after_ms=HOURS_MS, listen=listen) as owner:
        eventually(lambda: are_ready(owner, 2))
        if listen:
            with owner, cb.connect(owner.addresses[1], key_file=owner.key_file) as far:
                yield far
        else:
            yield owner


@pytest.fixture
def marks(tmp_path_factory):
    """An executor is held while there is a file with the number of its process."""
    return tmp_path_factory.mktemp("marks")


@pytest.fixture
def held(client, marks):
    """A block that gives the victim's and the thief's process; the thief is let go at its end."""

    @client.function(retries=0)
    def hold():
        mark = marks / str(os.getpid())
        mark.touch()
        while mark.exists():
            time.sleep(0.001)

    @contextlib.contextmanager
    def block():
        hold()
        hold()
        eventually(lambda: len(os.listdir(marks)) == 2)
        victim, thief = sorted(map(int, os.listdir(marks)))
        yield victim, thief
        eventually(lambda: min(calls_at(client, victim), calls_at(client, thief)) > 1)
        (marks / str(thief)).unlink()

    yield block
    for mark in marks.iterdir():
        mark.unlink()


@pytest.mark.parametrize("level", ["lww", "dsrr", "dsc", "atomic"])
def test_a_step_reads_what_the_one_before_has_written(client, held, level):
    @client.function
    def write(cloudburst, n):
        cloudburst.put(f"k{n}", n)
        return f"k{n}"

    read = client.function(lambda cloudburst, key: cloudburst.get(key), name="read")
    pipe = client.dag("pipe", write >> read)
    with held():
        futures = [pipe(n, consistency=level) for n in range(6)]
    assert cb.gather(futures, timeout=LIMIT) == [client.get(f"k{n}") for n in range(6)] == [*range(6)]


def test_the_first_valid_result_wins(client, held):
    bad, good = client.function(lambda: None, name="bad"), client.function(lambda: 1, name="good")
    client.function(lambda x: x, name="pick")
    edges = [("bad", "pick"), ("good", "pick")]
    race = client.dag("race", functions=[bad, good, ("pick", [None])], edges=edges)
    with held():
        futures = [race() for _ in range(6)]
    assert cb.gather(futures, timeout=LIMIT) == [1] * 6


def test_mail_finds_it(client, held):
    @client.function
    def echo(cloudburst, n):
        cloudburst.send(cloudburst.getid(), n)
        return cloudburst.recv(None)[0][1]

    with held():
        futures = [echo(n) for n in range(6)]
    assert cb.gather(futures, timeout=LIMIT) == [*range(6)]


def test_a_cancel_finds_it(client, held, tmp_path):
    @client.function
    def sleeps(n):
        (tmp_path / str(n)).touch()
        time.sleep(HOURS_MS / 1000)

    with held():
        futures = {str(n): sleeps(n) for n in range(4)}
    while futures:  # the next one begins only if this one has ended
        eventually(lambda: futures.keys() & os.listdir(tmp_path))
        (running,) = futures.keys() & os.listdir(tmp_path)
        futures.pop(running).cancel()
    assert client.function(lambda: 1, name="after")().get(LIMIT) == 1


def test_a_step_keeps_its_time_limit(client, held):
    sleeps = client.function(lambda: time.sleep(HOURS_MS / 1000), name="sleeps", timeout=0.05)
    pipe = client.dag("pipe", sleeps >> client.function(lambda x: x, name="same"))
    with held():
        futures = [pipe() for _ in range(4)]
    assert [type(future.exception(LIMIT)) for future in futures] == [cb.errors.CallTimeout] * 4


@pytest.mark.parametrize(("killed", "runs"), [("victim", 2), ("thief", 3)])
def test_it_is_repeated_only_if_the_thief_dies(client, held, marks, tmp_path, killed, runs):
    log, gate = tmp_path / "log", tmp_path / "gate"
    log.touch()

    @client.function
    def work(n):
        with log.open("a") as file:
            file.write(".")
        while log.read_text() != "." and not gate.exists():  # the first is the thief's own
            time.sleep(0.001)
        return n

    with held() as (victim, thief):
        futures = [work(n) for n in range(2)]
    eventually(lambda: log.read_text() == ".." and any(future.done() for future in futures))
    eventually(lambda: calls_at(client, victim) == 1)
    pid = victim if killed == "victim" else thief
    os.kill(pid, signal.SIGKILL)
    eventually(lambda: pid not in [each.pid for each in client.status().executors])
    gate.touch()
    (marks / str(victim)).unlink()  # only pressure brings what waits already to a new executor
    assert cb.gather(futures, timeout=LIMIT) == [0, 1]
    assert len(log.read_text()) == runs
