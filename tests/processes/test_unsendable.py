"""Should a check be wanting, and a message cannot be encoded, what it was for fails, and nothing else."""

import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import SerializationError
from cloudburst_runtime import wire
from cloudburst_runtime.shell import connection, transport, unsendable
from tests.processes.watching import PATIENCE

pytestmark = pytest.mark.usefixtures("alone")

POISON = "no message has this"


def fussy(message):
    if POISON.encode() in (packed := wire.pack(message)):
        raise OverflowError("too much")
    return packed


@pytest.fixture
def wanting(monkeypatch):
    for module in (transport, connection, unsendable):
        monkeypatch.setattr(module, "pack", fussy)


@pytest.mark.parametrize(
    "act",
    [
        lambda key: cb.put(key, 1),
        lambda key: cb.put(key, 1, "counter"),
        lambda key: cb.get(key),
        lambda key: cb.delete(key),
    ],
)
def test_a_request_to_the_store(act, wanting):
    client = cb.up(executors=1)
    for _ in range(2):  # an addition to a counter waits for the one before it
        with pytest.raises(SerializationError, match=r"cannot be sent.*too much"):
            act(POISON)
    assert client._shell.core.requests.store.outstanding == 0


@pytest.mark.parametrize("count", [1, 300])
def test_calls(count, wanting):
    cb.up(executors=1)
    absolute = cb.function(abs)
    assert absolute.map(range(300))[-1].get(PATIENCE) == 299
    for future in [absolute(-1, output_key=POISON) for _ in range(count)]:
        assert isinstance(future.exception(PATIENCE), SerializationError)
    assert absolute(-2).get(PATIENCE) == 2


def test_a_request_of_a_function(capfd):
    def count(cloudburst, is_bad):
        transport.pack = connection.pack = unsendable.pack = fussy
        key = POISON if is_bad else "key"
        cloudburst.put(key, 1, "counter")
        return cloudburst.get(key)

    cb.up(executors=1)
    counting = cb.function(count, retries=0)
    before = counting(False)
    assert before.get(PATIENCE) == 1
    assert isinstance(counting(True).exception(PATIENCE), SerializationError)
    after = counting(False)
    assert (after.get(PATIENCE), after.executor) == (2, before.executor)
    assert not capfd.readouterr().err
