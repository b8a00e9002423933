"""Direct messages between functions."""

from __future__ import annotations

import ctypes
import os
import signal

import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import CallCancelled
from cloudburst_runtime.shell import mailing
from tests.processes.watching import (
    eventually,
)

pytestmark = pytest.mark.usefixtures("alone")

LIMIT = 30.0


def test_messages_arrive_in_order_with_their_sender_and_late_ones_are_dropped():
    with cb.up(executors=2):

        @cb.function
        def listen(cloudburst, count):
            cloudburst.put("listen", cloudburst.getid())
            heard = []
            while len(heard) < count:
                heard += cloudburst.recv(timeout=None)
            return heard, cloudburst.recv(), cloudburst.recv(timeout=0.05)

        @cb.function
        def talk(cloudburst, to, count):
            for n in range(count):
                assert cloudburst.send(to, {"n": n})
            return cloudburst.getid()

        listener = listen(100)
        to = eventually(lambda: cb.get("listen", None))
        sender = talk(to, 100).get(LIMIT)
        heard, later, latest = listener.get(LIMIT)
        assert heard == [(sender, {"n": n}) for n in range(100)]
        assert later == latest == []
        assert talk(to, 3).get(LIMIT), "whom it was for has ended"
        assert talk("e99/c0.1.0.0", 1).get(LIMIT), "no such executor"
        with pytest.raises(ValueError, match="no id"):
            talk("nonsense", 1).get(LIMIT)


def test_a_function_may_write_to_itself_and_a_large_message_arrives():
    with cb.up(executors=1):

        @cb.function
        def echo(cloudburst, size):
            cloudburst.send(cloudburst.getid(), bytes(size))
            return [len(body) for _, body in cloudburst.recv(timeout=5)]

        assert echo(3_000_000).get(LIMIT) == [3_000_000]


def test_a_function_that_waits_for_a_message_is_cancelled():
    with cb.up(executors=1):

        @cb.function
        def wait_for_ever(cloudburst):
            cloudburst.put("waits", 1)
            cloudburst.recv(timeout=None)

        future = wait_for_ever()
        eventually(lambda: cb.get("waits", None))
        assert future.cancel()
        with pytest.raises(CallCancelled):
            future.get(LIMIT)
        assert cb.function(lambda: 1, name="one")().get(LIMIT) == 1


def test_a_receiver_that_is_stopped_keeps_no_sender_and_gets_everything_afterwards():
    with cb.up(executors=2):

        @cb.function
        def listen(cloudburst, count):
            cloudburst.put("listen", (cloudburst.getid(), os.getpid()))
            heard = []
            while len(heard) < count:
                heard += [len(message) for _, message in cloudburst.recv(timeout=None)]
            return heard

        @cb.function
        def talk(cloudburst, to, pid, sizes):
            cloudburst.send(to, bytes(sizes[0]))
            os.kill(pid, signal.SIGSTOP)
            try:
                return all(cloudburst.send(to, bytes(size)) for size in sizes[1:])
            finally:
                os.kill(pid, signal.SIGCONT)

        sizes = list(range(20_000, 22_000))
        listener = listen(len(sizes))
        assert talk(*eventually(lambda: cb.get("listen", None)), sizes).get(LIMIT)
        assert listener.get(LIMIT) == sizes


def test_a_long_message_arrives_though_its_sender_keeps_the_interpreter_afterwards(tmp_path):
    os.mkfifo(gate := tmp_path / "gate")
    with cb.up(executors=2):

        @cb.function
        def listen(cloudburst):
            cloudburst.put("listen", cloudburst.getid())
            [(_, message)] = cloudburst.recv(timeout=None)
            gate.write_bytes(b"")
            return len(message)

        @cb.function(retries=0)
        def talk(cloudburst, to):
            mailing.STALLED_MS = mailing.BUSY_MS = 1_000 * LIMIT  # however busy the machine is
            cloudburst.send(to, bytes(8_000_000))
            os.close(ctypes.PyDLL(None).open(os.fsencode(gate), os.O_RDONLY))

        listener = listen()
        talker = talk(eventually(lambda: cb.get("listen", None)))
        assert cb.gather([listener, talker], timeout=LIMIT) == [8_000_000, None]
