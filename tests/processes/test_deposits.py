"""Large arguments of a client on another host cross the link once, and take memory while they are needed."""

import contextlib
import os
import signal
import time
from pathlib import Path

import numpy as np
import psutil
import pytest

import cloudburst_nb as cb
from cloudburst_nb import runtimes
from cloudburst_runtime.shell import arena_file
from tests.processes.elsewhere import ANYWHERE
from tests.processes.link import UP, Link
from tests.processes.test_arena import used
from tests.processes.watching import PATIENCE, eventually, forget_all, runtime

DATA = np.arange(250_001)
CALLS = 30
WITH_AND_WITHOUT_ROOM = pytest.mark.parametrize(
    "owner", [None, 1_500_000, 0], ids=["room", "room for some", "no arena"], indirect=True
)


@pytest.fixture
def owner(request):
    forget_all()
    with runtime(listen=ANYWHERE, arena_bytes_max=getattr(request, "param", None)) as client:
        yield client
        runtimes.use(client)


@pytest.fixture
def link(owner):
    with contextlib.closing(Link(owner.addresses[1])) as made:
        yield made


@pytest.fixture
def far(owner, link):
    with cb.connect(link.address, key_file=owner.key_file) as client:
        yield client


@pytest.fixture
def pick(far):
    @far.function
    def pick(data, at, gate="/"):
        while not os.path.exists(gate):
            time.sleep(0.005)
        data[at] += 1
        return int(data[at].sum())

    return pick


def taken(owner, far):
    """Bytes of shared memory that the deposits of a client take."""
    with contextlib.suppress(FileNotFoundError):
        directory = arena_file.directory_name(owner._shell.where)
        return Path(arena_file.ROOT, directory, far._shell.name).stat().st_blocks * 512
    return 0


@WITH_AND_WITHOUT_ROOM
def test_what_calls_get_together_crosses_once_though_arrays_beside_it_change(link, pick, tmp_path):
    folds = [np.arange(i, 2 * i + 600) for i in range(CALLS)]
    futures = [pick(DATA, fold, tmp_path / "open") for fold in folds]
    (tmp_path / "open").touch()
    assert cb.gather(futures, timeout=PATIENCE) == [(fold + 1).sum() for fold in folds]
    assert DATA.nbytes < link.passed[UP] < 1.5 * DATA.nbytes


def test_what_calls_get_in_turn_crosses_twice_at_most_and_again_when_it_has_changed(link, pick):
    data = DATA.copy()
    assert [pick(data, i).get(PATIENCE) for i in range(CALLS)] == [*range(1, CALLS + 1)]
    assert link.passed[UP] < 2.5 * DATA.nbytes
    data[7] = 100
    assert [pick(data, 7).get(PATIENCE) for _ in range(CALLS)] == [101] * CALLS
    assert link.passed[UP] < 3.5 * DATA.nbytes


def test_so_it_is_with_a_result_that_many_get(far, link, pick):
    made = far.function(lambda: np.arange(250_001), name="make")()
    assert cb.gather([pick(made, i) for i in range(CALLS)], timeout=PATIENCE) == [*range(1, CALLS + 1)]
    assert link.passed[UP] < 2.5 * DATA.nbytes


def test_and_with_the_arguments_of_later_steps(far, link, pick):
    dag = far.dag("picking", far.function(lambda x: x, name="same") >> pick)
    assert [dag(same=[i], pick=[DATA]).get(PATIENCE) for i in range(CALLS)] == [*range(1, CALLS + 1)]
    assert link.passed[UP] < 2.5 * DATA.nbytes


def test_a_call_that_runs_again_finds_its_deposit(far, link, tmp_path):
    @far.function
    def dies_once(data, mark):
        if not mark.exists():
            mark.touch()
            os.kill(os.getpid(), signal.SIGKILL)
        return data.sum()

    assert dies_once(DATA, tmp_path / "died").get(PATIENCE) == DATA.sum()
    assert link.passed[UP] < 1.5 * DATA.nbytes


def test_the_memory_is_given_back_though_the_client_does_nothing_more(owner, far, pick, tmp_path):
    future = pick(DATA, 0, tmp_path / "open")
    eventually(lambda: taken(owner, far) > DATA.nbytes)
    (tmp_path / "open").touch()
    assert future.get(PATIENCE) == 1
    eventually(lambda: taken(owner, far) < DATA.nbytes)


@pytest.mark.parametrize("who", ["client", "gateway"])
def test_what_was_kept_is_given_back_at_the_end_of(owner, far, pick, who):
    assert [pick(DATA, i).get(PATIENCE) for i in range(3)] == [1, 2, 3]
    assert taken(owner, far) > DATA.nbytes
    if who == "client":
        far.down()
    else:
        port = int(owner.addresses[1].rpartition(":")[2])
        listening = [each for each in psutil.net_connections() if each.status == "LISTEN"]
        os.kill(next(each.pid for each in listening if each.laddr == ("127.0.0.1", port)), signal.SIGKILL)
    eventually(lambda: not taken(owner, far))


def test_what_is_put_from_afar_goes_to_shared_memory_once_it_is_read_here(owner, far):
    far.put("k", DATA)
    assert np.array_equal(far.get("k"), DATA)
    assert used(owner) < DATA.nbytes
    assert np.array_equal(owner.get("k"), DATA)
    assert used(owner) >= DATA.nbytes
    with cb.connect(owner.addresses[1], key_file=owner.key_file) as other:
        assert np.array_equal(other.get("k"), DATA)
