"""How much memory there is, by files as the system has them; and that nothing is copied that does not fit."""

from __future__ import annotations

import os
from pathlib import Path

import numpy as np
import pytest

from cloudburst_nb.asking import executor_range
from cloudburst_runtime.shell import cgroups, heap, memory, processors
from cloudburst_runtime.shell.arena import copied
from cloudburst_runtime.values import encode

MIB = 1 << 20
MEMINFO = f"MemTotal:  {16 * 1024} kB\nMemFree: 1 kB\nMemAvailable:   {8 * 1024} kB\n"


class System:
    """The files that are read, by their paths."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.files = {"/proc/meminfo": MEMINFO}

    def read(self, path: str) -> str:
        return self.files.get(path) or (Path(path).read_text() if Path(path).exists() else "")

    def group(self, path: str, **files: object) -> None:
        directory = self.root / path
        directory.mkdir(parents=True, exist_ok=True)
        for name, text in files.items():
            (directory / name.replace("_", ".", 1)).write_text(f"{text}\n")


@pytest.fixture
def system(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> System:
    made = System(tmp_path)
    monkeypatch.setattr(cgroups, "ROOT", str(tmp_path))
    monkeypatch.setattr(cgroups, "read", made.read)
    return made


def test_without_control_groups_it_is_the_machine_s(system: System) -> None:
    assert (memory.total(), memory.available()) == (16 * MIB, 8 * MIB)


def test_a_machine_that_is_nearly_full_still_has_something_to_spare(system: System) -> None:
    gib = 1024 * MIB
    files = "MemTotal: {} kB\nMemAvailable: {} kB\nSwapFree: {} kB\n"
    system.files["/proc/meminfo"] = files.format(16 * MIB, MIB, 0)
    assert memory.spare() == gib - memory.SPARED_BYTES_MAX
    system.files["/proc/meminfo"] = files.format(16 * MIB, MIB, 2 * MIB)
    assert memory.spare() == 3 * gib - memory.SPARED_BYTES_MAX


def test_a_group_limits_all_that_is_in_it_and_files_do_not_count(system: System) -> None:
    system.files["/proc/self/cgroup"] = "0::/outer/inner\n"
    stat = f"anon 1\nfile 9999999\ninactive_file {MIB}\nactive_file {MIB}"
    system.group("outer", memory_max=6 * MIB, memory_current=5 * MIB, memory_stat=stat)
    system.group("outer/inner", memory_max="max", memory_current=5 * MIB, memory_stat=stat)
    assert (memory.total(), memory.available()) == (6 * MIB, 3 * MIB)


def test_each_file_is_read_once_to_say_how_many_processes_there_is_room_for(system, monkeypatch):
    system.files["/proc/self/cgroup"] = "0::/outer\n"
    system.group("outer", memory_max=6 * MIB, memory_current=5 * MIB, memory_stat="anon 1")
    paths = []
    monkeypatch.setattr(cgroups, "read", lambda path: paths.append(path) or system.read(path))
    memory.places()
    assert len(paths) == len(set(paths))


@pytest.mark.parametrize(("quota", "spares"), [(100_000, False), (200_000, True)])
def test_a_container_with_one_core_of_many_has_no_time_to_spare(
    system: System, monkeypatch: pytest.MonkeyPatch, quota: int, spares: bool
) -> None:
    monkeypatch.setattr(os, "sched_getaffinity", lambda pid: {*range(8)})
    monkeypatch.setattr(processors, "on_battery", lambda: False)
    system.files["/proc/self/cgroup"] = "0::/\n"
    system.group("", cpu_max=f"{quota} 100000")
    assert processors.to_spare() is spares


def test_from_inside_of_a_container_its_group_is_the_root(system: System) -> None:
    system.files["/proc/self/cgroup"] = "4:memory:/docker/1234\n1:cpu:/docker/1234\n0::/\n"
    stat = f"inactive_file 1\ntotal_inactive_file {MIB}\ntotal_active_file 0"
    files = {"memory_limit_in_bytes": 4 * MIB, "memory_usage_in_bytes": 4 * MIB, "memory_stat": stat}
    system.group("memory", **files)
    assert (memory.total(), memory.available()) == (4 * MIB, MIB)


@pytest.mark.parametrize(
    ("line", "path", "files", "expected"),
    [
        ("0::/pod/own", "pod", {"cpu_max": "250000 100000"}, (3, 32)),
        ("0::/", "", {"cpu_max": "50000 100000"}, (2, 32)),
        ("0::/", "", {"cpu_max": "max 100000"}, (48, 48)),
        ("3:cpu,cpuacct:/docker/1", "cpu", {"cpu_cfs_quota_us": 4000, "cpu_cfs_period_us": 1000}, (4, 32)),
        ("3:cpu:/", "cpu", {"cpu_cfs_quota_us": -1, "cpu_cfs_period_us": 1000}, (48, 48)),
    ],
)
def test_a_runtime_begins_with_an_executor_for_each_core_that_it_may_use(
    system, monkeypatch, line, path, files, expected
):
    monkeypatch.setattr("os.sched_getaffinity", lambda pid: set(range(48)), raising=False)
    system.files["/proc/self/cgroup"] = line
    system.group(path, **files)
    assert executor_range(None) == expected


def test_what_does_not_fit_is_an_error_that_says_what_to_do(monkeypatch: pytest.MonkeyPatch) -> None:
    value = encode(np.zeros(17 * memory.COPIED_BYTES_MIN, np.uint8))
    monkeypatch.setattr(memory, "spare", lambda: memory.COPIES * value.nbytes)
    assert copied(value).nbytes == value.nbytes
    monkeypatch.setattr(memory, "spare", lambda: value.nbytes)
    with pytest.raises(MemoryError, match=r"18 MB are to go to .* 18 MB are left. Delete keys"):
        copied(value)


def test_an_executor_at_rest_looks_for_garbage_only_when_it_has_grown(monkeypatch):
    taken, collected = [20 * MIB], []
    monkeypatch.setattr(memory, "private", lambda: taken[-1])
    monkeypatch.setattr(heap.gc, "collect", lambda: collected.append(taken[-1] // MIB))
    garbage = heap.Garbage()
    for megabytes in (30, 400, 400, 450, 20, 100):
        taken.append(megabytes * MIB)
        garbage.give_back()
    assert collected == [400, 100]


@pytest.mark.parametrize(
    ("is_limited", "is_enabled", "expected"),
    [(False, True, [4, "rest"]), (True, True, [1, 2, 3, 4, 5]), (False, False, []), (True, False, [])],
)
def test_garbage_that_holds_shared_memory_waits_for_a_rest_unless_that_is_much_or_scarce(
    monkeypatch, is_limited, is_enabled, expected
):
    moments, collected = [], []
    monkeypatch.setattr(memory, "private", lambda: 20 * MIB)
    monkeypatch.setattr(heap.gc, "isenabled", lambda: is_enabled)
    monkeypatch.setattr(heap.gc, "collect", lambda: collected.append(moments[-1]))
    garbage = heap.Garbage(is_limited)
    for number in range(1, 6):
        moments.append(number)
        garbage.note_unloaded(10 * MIB)
    moments.append("rest")
    garbage.give_back()
    assert (collected, garbage.is_due()) == (expected, False)


def test_a_store_gives_memory_back_each_time_that_it_holds_much_less(monkeypatch):
    held, given = [], []
    monkeypatch.setattr(heap, "give_back", lambda: given.append(held[-1] // MIB))
    kept = heap.Kept()
    for megabytes in (20, 0, 400, 350, 400, 290, 280, 100, 80, 0, 0):
        held.append(megabytes * MIB)
        kept.note(held[-1])
    assert given == [290, 100, 0]
