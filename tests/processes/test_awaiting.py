"""An event loop hears of what it awaits, whoever has read that."""

import asyncio
import signal
import threading

import pytest

import cloudburst_nb as cb
from cloudburst_nb import awaiting
from cloudburst_nb.errors import CallTimeout
from cloudburst_runtime.shell.loop import Loop

pytestmark = pytest.mark.processes

LIMIT = 30


def test_it_is_woken_when_a_signal_handler_has_read_the_result(monkeypatch):
    monkeypatch.setattr(awaiting, "BEAT_SECONDS", 10 * LIMIT)
    monkeypatch.setattr(awaiting, "SOONEST_SECONDS", 10 * LIMIT)  # nor do the client's timers wake it
    sender = threading.Timer(0.01, signal.pthread_kill, [threading.get_ident(), signal.SIGUSR2])
    overslept = []

    async def wait(future):
        events = asyncio.get_running_loop()
        monkeypatch.setattr(events, "add_reader", lambda *_: None)  # the handler may leave nothing to read
        events.call_soon(sender.start)
        events.call_later(LIMIT, overslept.append, True)
        result = await future
        await asyncio.sleep(0)
        return result

    with cb.up(executors=1):
        same = cb.function(lambda x: x, name="same")
        same(0).get(LIMIT)
        future = same(cb.ref("later"))

        def finish(*_):
            cb.put("later", 7)
            if not future._client._shell.loop.amid():  # there it could not wait
                future.get(LIMIT)

        before = signal.signal(signal.SIGUSR2, finish)
        try:
            assert (asyncio.run(wait(future)), overslept) == (7, [])
        finally:
            sender.join()
            signal.signal(signal.SIGUSR2, before)


@pytest.mark.parametrize("beside_another", [False, True])
def test_it_is_woken_when_the_time_of_a_call_is_over(monkeypatch, beside_another):
    monkeypatch.setattr(awaiting, "BEAT_SECONDS", 10 * LIMIT)
    monkeypatch.setattr(Loop, "_stand_in", lambda loop: None)

    async def wait(client):
        if beside_another:
            other = asyncio.ensure_future(client.call("same", (cb.ref("never"),)))
            await asyncio.sleep(0)
        with pytest.raises(CallTimeout):
            await asyncio.wait_for(client.call("same", (cb.ref("never"),), timeout=0.05), LIMIT)
        if beside_another:
            other.cancel()

    with cb.up(executors=1) as client:
        cb.function(lambda x: x, name="same")(0).get(LIMIT)
        asyncio.run(wait(client))


def test_asyncio_waits_for_calls_as_for_its_own_futures_and_leaves_the_others_alone():
    async def wait():
        inverse = cb.function(lambda x: 1 / x, name="inverse")
        late, failing = inverse(cb.ref("late")), inverse(cb.ref("zero"))
        assert await asyncio.wait([late], timeout=0.01) == (set(), {late})
        asyncio.get_running_loop().call_soon(cb.put, "zero", 0)
        for when in (asyncio.FIRST_EXCEPTION, asyncio.FIRST_COMPLETED):
            assert await asyncio.wait([late, failing], return_when=when) == ({failing}, {late})
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(asyncio.wait([late]), 0.01)
        assert not any((late._subscribers, awaiting._callbacks, awaiting._watches))
        asyncio.get_running_loop().call_soon(cb.put, "late", 2)
        done, _ = await asyncio.wait([late, asyncio.create_task(asyncio.sleep(0, 1))])
        return {each.result() for each in done}

    with cb.up(executors=1):  # with `debug`, an event loop refuses other threads
        assert asyncio.run(asyncio.wait_for(wait(), LIMIT), debug=True) == {0.5, 1}


def test_a_callback_that_was_removed_is_not_called():
    removed, kept = [], []
    with cb.up(executors=1):
        future = cb.function(abs)(cb.ref("never"))
        for calls in (removed, kept, removed):
            future.add_done_callback(calls.append)
        assert future.remove_done_callback(removed.append) == 2
        future.cancel()
    assert (removed, kept) == ([], [future])
