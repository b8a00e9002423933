"""What need not wait for a timer does not. Here those timers are set to hours, so no time is measured."""

from __future__ import annotations

import os
import resource
import signal
import time

import pytest

import cloudburst_nb as cb
from cloudburst_runtime.client import relief
from cloudburst_runtime.shell import background, polling
from tests.processes.watching import Script, eventually, runtime

pytestmark = pytest.mark.usefixtures("alone")

LIMIT = 30.0
HOURS_MS = 1e7


@pytest.fixture
def unattended(monkeypatch):
    """No background thread steps in by itself."""
    monkeypatch.setattr(background, "AWAY_MS", HOURS_MS)
    monkeypatch.setattr(background, "HURRIED_TURNS", 10**9)  # however slow this machine is


def are_ready(client, count):
    return sum(bool(executor.pid) for executor in client.status().executors) == count


@pytest.mark.parametrize("policy", ["locality", "round-robin", "random"])
def test_what_a_function_calls_does_not_wait_behind_it(policy):
    with runtime(executors_min=2, executors_max=2, policy=policy, pressure_after_ms=HOURS_MS) as client:
        eventually(lambda: are_ready(client, 2))
        client.function(lambda _: os.getpid(), name="inner")

        @client.function
        def outer():
            import cloudburst_nb

            return os.getpid(), cloudburst_nb.gather(cloudburst_nb.get_function("inner").map(range(6)))

        own, others = outer().get(LIMIT)
        assert own not in others


def test_who_asks_whether_a_call_is_done_reads_its_result(unattended, monkeypatch):
    monkeypatch.setattr(background, "HURRIED_MS", HOURS_MS)
    with cb.up(executors=1):
        slow = cb.function(lambda seconds: time.sleep(seconds), name="slow")
        slow(0).get(LIMIT)
        eventually(slow(0.01).done)


def calm_down(client):
    """What has hurried the background thread so far does so no more."""
    client._shell.loop._background._hurried = 0
    client._shell.wait(lambda: False, 0.02)


@pytest.mark.parametrize("waits_for", ["a placement", "a placement of many", "another call", "the socket"])
def test_a_call_begins_while_the_notebook_does_something_else(unattended, tmp_path, waits_for):
    done = tmp_path / "done"
    with cb.up(executors=1) as client:
        touch = cb.function(lambda path, *_: path and path.touch(), name="touch")
        later = cb.function(lambda x: time.sleep(0.01) or x, name="later")
        if "placement" not in waits_for:
            touch(later(None)).get(LIMIT)
        calm_down(client)
        if waits_for == "a placement":
            touch(done)
        elif waits_for == "a placement of many":
            touch.map([None, done])
        elif waits_for == "another call":
            touch(later(done))
        else:
            pid = client.status().executors[0].pid
            os.kill(pid, signal.SIGSTOP)
            while not client._shell.hub.backlogs:
                touch(None, os.urandom(100_000))
            touch(done, os.urandom(100_000))
            os.kill(pid, signal.SIGCONT)
        eventually(done.exists)


@pytest.fixture
def unattended_executors(tmp_path, monkeypatch):
    """What to preload so that executors' background threads do not step in by themselves either."""
    (tmp_path / "unattended.py").write_text(
        f"import {background.__name__} as it; it.AWAY_MS = it.HURRIED_TURNS = {HOURS_MS}"
    )
    monkeypatch.syspath_prepend(tmp_path)
    return ["unattended"]


def test_a_slow_step_does_not_keep_one_beside_it_from_reading(unattended_executors, tmp_path):
    began, read = tmp_path / "began", tmp_path / "read"

    def slow():
        began.touch()
        while not read.exists():
            time.sleep(0.001)

    def reads(cloudburst):
        while not began.exists():
            time.sleep(0.001)
        found = cloudburst.get("agreed")
        read.touch()
        return found

    with cb.up(executors=(2, 2), preload=unattended_executors) as client:
        eventually(lambda: are_ready(client, 2))
        cb.put("agreed", 1)
        both = cb.dag(
            "both", [cb.function(slow), cb.function(reads)] >> cb.function(lambda _, x: x, name="last")
        )
        assert both(consistency="atomic").get(LIMIT) == 1


def test_a_function_that_reads_a_key_again_and_again_hears_of_its_change(unattended_executors):
    with cb.up(executors=1, preload=unattended_executors):

        @cb.function
        def watch(cloudburst):
            while (found := cloudburst.get("watched")) == "old":
                print(found)
                time.sleep(0.001)
            return found

        cb.put("watched", "old")
        future = watch()
        eventually(lambda: future.stdout.count("old") > 1)
        cb.put("watched", "new")
        assert future.get(LIMIT) == "new"


def test_clients_that_make_one_call_at_a_time_come_to_use_several_executors():
    with runtime(executors_min=2, executors_max=2, pressure_after_ms=HOURS_MS) as client:
        eventually(lambda: are_ready(client, 2))
        where = client.function(lambda: time.sleep(0.005) or os.getpid(), name="where")
        first = where().get(LIMIT)
        other = f"""
            import cloudburst_nb as cb
            where = cb.connect({client.address!r}).get_function("where")
            while where().get() == {first}:
                pass
            cb.put("moved", True)
        """
        with Script(other):
            eventually(lambda: where().get(LIMIT) != first or client.get("moved", False))


@pytest.mark.parametrize("does_first", ["nothing", "read", "receive"])
def test_a_cancel_is_read_while_its_call_runs(unattended_executors, tmp_path, does_first):
    def sleeps(cloudburst):
        if does_first == "read":
            cloudburst.get("not cached")
        elif does_first == "receive":
            cloudburst.recv(0.01)
        try:
            (tmp_path / "began").touch()
            while True:  # a signal that comes just before a sleep is repeated by the thread that is off here
                time.sleep(0.01)
        finally:
            (tmp_path / "ended").touch()

    with cb.up(executors=1, preload=unattended_executors):
        future = cb.function(sleeps)()
        eventually((tmp_path / "began").exists)
        future.cancel()
        eventually((tmp_path / "ended").exists)


@pytest.mark.parametrize("made_as", ["a map", "branches"])
def test_who_has_nothing_to_do_takes_what_waits_behind_a_slow_call(tmp_path, monkeypatch, made_as):
    """The first one ends only when all others have run, each once."""
    monkeypatch.setattr(relief, "LOOK_MS", HOURS_MS)  # on a slow machine the client would make calls again

    def work(n):
        (tmp_path / str(n)).touch(exist_ok=False)
        while n == 0 and len(os.listdir(tmp_path)) < 8:
            time.sleep(0.001)
        return n

    with runtime(executors_min=2, executors_max=2, pressure_after_ms=HOURS_MS) as client:
        eventually(lambda: are_ready(client, 2))
        if made_as == "a map":
            assert cb.gather(client.function(work).map(range(8)), timeout=LIMIT) == [*range(8)]
        else:
            branches = [client.function(work, name=f"w{n}") for n in range(8)]
            dag = client.dag("all", branches >> client.function(lambda *each: sum(each), name="total"))
            assert dag(**{f"w{n}": [n] for n in range(8)}).get(LIMIT) == 28


def test_calls_stay_where_user_code_has_left_no_descriptor_to_hand_them_over(tmp_path):
    """They were lost, and the thread that read went with them."""

    def hoard():
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (3, limits[1]))
        (tmp_path / "began").mkdir()
        time.sleep(0.4)
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)

    with cb.up(executors=(2, 2)) as client:
        eventually(lambda: are_ready(client, 2))
        same, hoarding = cb.function(lambda x: x, name="same", retries=0), cb.function(hoard)()
        eventually((tmp_path / "began").exists)
        assert cb.gather(same.map(range(6)), timeout=LIMIT) == [*range(6)]
        assert (hoarding.get(LIMIT), hoarding.stderr) == (None, "")


def test_a_polled_call_does_not_wait_out_the_pause_after_the_one_before(unattended, monkeypatch, tmp_path):
    monkeypatch.setattr(background, "HURRIED_MS", HOURS_MS)
    monkeypatch.setattr(polling, "PAUSE_FACTOR", HOURS_MS)
    monkeypatch.setattr(polling, "FREE_MS", HOURS_MS)

    def after(path):
        time.sleep(0.01)
        while not os.path.exists(path):
            time.sleep(0.001)

    with runtime(executors_min=1, executors_max=1) as client:
        call, go = client.function(after), tmp_path / "go"
        call(tmp_path).get(LIMIT)
        first = call(go)
        go.touch()
        eventually(lambda: setattr(client._shell._polling, "due", 0.0) or first.done())
        eventually(call(go).done)
