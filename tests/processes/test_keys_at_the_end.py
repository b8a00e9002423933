"""The keys of futures when their client disconnects: none is given out that stays empty unawares."""

from __future__ import annotations

import pytest

import cloudburst_nb as cb
from cloudburst_nb import connection
from cloudburst_nb.errors import RuntimeUnavailable
from tests.processes.watching import DEADLINE, directory_of, eventually, nothing_left

pytestmark = pytest.mark.usefixtures("alone")

LIMIT = 20.0


def test_a_runtime_is_shut_down_only_when_short_calls_have_filled_their_keys(tmp_path, monkeypatch):
    monkeypatch.setattr(connection, "KEYED_SECONDS_MAX", LIMIT)
    client = cb.up(executors=1, state_dir=tmp_path)
    key = cb.function(lambda: __import__("time").sleep(0.1) or 7, name="seven")().key
    client.shutdown()
    with cb.up(executors=1, state_dir=tmp_path):
        assert cb.get(key) == 7


def test_an_interrupt_of_the_wait_for_them_does_not_keep_the_runtime(monkeypatch):
    def interrupted(*arguments):
        raise KeyboardInterrupt

    client = cb.up(executors=1)
    directory = directory_of(client)
    monkeypatch.setattr(client._shell, "wait", interrupted)
    with pytest.raises(KeyboardInterrupt):
        client.down()
    assert client.closed
    eventually(lambda: nothing_left(directory), DEADLINE)


def test_no_key_is_given_out_for_a_value_that_can_be_put_no_more():
    with cb.up(executors=1):
        asked, unasked = cb.function(lambda x: x, name="same").map([1, 2])
        cb.wait([asked, unasked], LIMIT)
        key = asked.key
    assert (asked.key, unasked.get()) == (key, 2)
    with pytest.raises(RuntimeUnavailable, match="was taken down"):
        _ = unasked.key
