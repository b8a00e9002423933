"""Recording with real processes: what gets into a record."""

from __future__ import annotations

import os
import pickle
import subprocess
import sys
import textwrap
import time
from itertools import pairwise
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb.content import content_of
from cloudburst_nb.headless.replays import replay_of
from cloudburst_nb.records.errors import RecordError
from cloudburst_nb.records.format import _decoded
from cloudburst_nb.records.record import read
from cloudburst_nb.records.recorder import WatchedShell
from cloudburst_nb.records.replaying import args_of
from cloudburst_runtime.errors import SerializationError
from cloudburst_runtime.shell.client import ClientShell
from cloudburst_runtime.shell.requests import Requests
from tests.processes.recorded import fail, increment, recorded
from tests.processes.recorded import seeded as seeded

pytestmark = pytest.mark.processes


def test_each_part_of_a_large_result_is_recorded_as_what_it_is(tmp_path: Path) -> None:
    three = cb.function(lambda: cb.Parts([np.full(50_000, each) for each in range(3)]), name="three")
    total = cb.function(lambda array: int(array.sum()), name="total")
    with cb.record(tmp_path / "r"):
        future = three()
        assert cb.gather([total(future.part(each)) for each in range(3)]) == [0, 50_000, 100_000]
    outcome = replay_of(read(tmp_path / "r"))
    assert (outcome.divergences, outcome.steps) == ([], 4)


def test_a_part_is_recorded_alike_whether_it_has_gone_alone_or_with_the_whole(tmp_path: Path) -> None:
    rows = cb.function(lambda: [[each] * 10 for each in range(40)], name="rows")
    total = cb.function(sum, name="total")
    for name, order in (("up", range(40)), ("down", range(39, -1, -1))):
        with cb.record(tmp_path / name):
            future = rows()
            assert cb.gather([total(future.part(each)) for each in order]) == [10 * each for each in order]
    up, down = (read(tmp_path / name) for name in ("up", "down"))
    given = [[args_of(call, 0).inline[0][1].digest for call in each.calls[1:]] for each in (up, down)]  # type: ignore[union-attr]
    assert given[0] == given[1][::-1]
    assert replay_of(up).divergences == []


def test_a_record_says_what_determined_the_run(tmp_path: Path) -> None:
    record = recorded(tmp_path / "r")
    told = record.calls[0]
    [step] = told.steps
    assert (told.target, step.function, step.version) == ("tell", "tell", 1)
    assert [(seen.kind, seen.keys) for seen in step.seen] == [
        ("put", ["seen"]),
        ("put", ["last"]),
        ("get", ["table"]),
        ("now", []),
        ("get", ["nothing"]),
    ]
    assert record.revealed(step.seen[2].lattices[0]).sum() == np.arange(20_000).sum()
    assert step.executor in ("e1", "e2")
    assert step.stdout == "told 0\n"
    assert told.submitted <= step.started <= step.ended <= told.ended
    tables = {call.steps[0].seen[2].lattices[0].value.digest for call in record.calls[:3]}  # type: ignore[union-attr]
    assert len(tables) == 1, "one content is kept once"
    failed = record.calls[-1]
    assert (failed.target, failed.failure and failed.failure.message) == ("fail", "no 7")
    assert [stored.keys for stored in record.stored if stored.kind == "read"] == [["last"]]
    assert record.runtimes[0].seed == 3
    assert record.environment is not None
    assert record.environment.packages["numpy"] == np.__version__
    assert {function.name for function in record.functions.values()} >= {"tell", "Sum", "square"}
    assert [dag.name for dag in record.dags] == ["diamond"]


def test_calls_at_a_causal_level_are_recorded_and_run_again(tmp_path: Path) -> None:
    def extend(cloudburst: Any, word: str) -> list[str]:
        words = (cloudburst.get("words") or []) + [word]
        cloudburst.put("words", words)
        return [cloudburst.consistency, *words]

    step, more = (
        cb.function(extend),
        cb.function(lambda cloudburst, words: cloudburst.get("words"), name="more"),
    )
    chain = cb.dag("causal", step >> more)
    with cb.record(tmp_path / "r"), cb.session("dsc"):
        assert step("a").get() == ["dsc", "a"]
        assert chain("b").get() == ["a", "b"]
        cb.put("last", np.arange(20_000))
        cb.delete("words")
    record = read(tmp_path / "r")
    assert [call.level for call in record.calls] == ["dsc", "dsc"]
    assert [stored.kind for stored in record.stored] == ["write", "delete"]
    outcome = replay_of(record)
    assert (outcome.steps, outcome.divergences) == (3, [])


def test_what_a_function_captures_is_part_of_it(tmp_path: Path) -> None:
    factor = 3
    with cb.record(tmp_path / "one"):
        cb.function(lambda x: x * factor, name="scale")(2).get()
    factor = 4
    with cb.record(tmp_path / "two"):
        cb.function(lambda x: x * factor, name="scale")(2).get()
    one, two = (list(read(tmp_path / name).functions.values())[-1] for name in ("one", "two"))
    assert one.digest != two.digest
    assert [(name, text) for name, _, text in two.captured] == [("factor", "4")]


def test_a_class_whose_name_another_binding_has_is_recorded_too(tmp_path: Path) -> None:
    class Times:
        def __init__(self, factor: int) -> None:
            self.factor = factor

        def run(self, x: int) -> int:
            return self.factor * x

    times = cb.function(Times)
    twice, thrice = times.bind(2), times.bind(3)
    assert (twice(1).get(), thrice(1).get()) == (2, 3)
    with cb.record(tmp_path / "r"):
        futures = twice(5), thrice(5)
    assert [cb.replay(future) for future in futures] == [10, 15]


def test_numbers_that_a_function_of_a_dag_is_given_by_name_are_recorded(tmp_path: Path) -> None:
    chain = cb.dag("chain", cb.function(increment) >> cb.function(fail))
    with cb.record(tmp_path / "r"):
        future = chain(increment=4)
    assert cb.replay(future, node="increment") == 5


def test_replays_amid_a_recording_decode_each_block_once_and_keep_recordings_apart(tmp_path, monkeypatch):
    decode = Mock(wraps=_decoded)
    monkeypatch.setattr("cloudburst_nb.records.format._decoded", decode)
    add = cb.function(increment)
    for start in (0, 100):
        with cb.record(tmp_path / f"r{start}"):
            futures = []
            for number in range(start, start + 5):
                futures.append(add(number))
                futures[-1].get()
                assert [cb.replay(each) for each in futures] == list(range(start + 1, number + 2))
    blocks = [call.args[0] for call in decode.call_args_list]
    assert len(blocks) == len(set(blocks)) >= 10


def test_a_client_is_not_looked_into() -> None:
    """It leads to all that there is, and a record of a cell that shows one in a list would never end."""
    with pytest.raises(SerializationError, match="a client cannot be sent to another process"):
        pickle.dumps(cb.up())
    assert content_of([cb.up()]).tree == ["list", [["opaque", "cloudburst_nb.client.Client"]]]


def test_a_call_that_never_ended_is_in_the_record_all_the_same(tmp_path: Path) -> None:
    recording = cb.record(tmp_path / "r")
    nap = cb.function(time.sleep, name="nap")(60)
    recording.close()
    nap.cancel()
    [call] = read(tmp_path / "r").calls
    assert call.failure is not None
    assert call.failure.kind == "unfinished"
    with pytest.raises(RecordError, match="ended before it ran"):
        cb.replay(nap)


def test_a_full_disk_ends_the_recording_and_not_the_run(tmp_path: Path) -> None:
    """A limit on the size of files stands for the disk: the process that records may write 40 KB into one."""
    script = """
        import resource, signal, sys
        import numpy as np
        import cloudburst_nb as cb
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        cb.up(executors=1)
        total = cb.function(lambda array: float(array.sum()), name="total")
        recording = cb.record(sys.argv[1])
        resource.setrlimit(resource.RLIMIT_FSIZE, (40_000, 40_000))
        print(total(np.random.default_rng(0).random(40_000)).get() > 0)
        try:
            recording.close()
        except cb.errors.CloudburstError as error:
            print(error)
        recording.close()
        cb.down()
    """
    done = subprocess.run(
        [sys.executable, "-c", textwrap.dedent(script), str(tmp_path / "r")],
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        capture_output=True,
        text=True,
        timeout=60,
    )
    assert done.stdout.splitlines() == [
        "True",
        f"{tmp_path / 'r'}: the record cannot be written: File too large",
    ], done.stderr
    assert list(tmp_path.iterdir()) == []


def test_each_way_out_of_a_client_is_watched() -> None:
    """Who adds a method to the shell decides here whether a recording has to know of it."""
    known, asked, watched = (
        {name for name, each in vars(shell).items() if callable(each) and not name.startswith("_")}
        for shell in (ClientShell, Requests, WatchedShell)
    )
    assert known | asked == watched | {
        "answer",
        "release_company",
        "abandon",
        "new_number",
        "settled",
        "begin",
        "in_one_piece",
        "cancel",
        "cancel_all",
        "poll",
        "turn_is_due",
        "unfinished",
        "wait",
        "check",
        "close",
        "leave_memory",
    }


def test_a_value_that_is_put_under_its_future_s_key_is_recorded_whenever_that_was_asked(tmp_path):
    with cb.record(tmp_path / "r"):
        early = cb.function(increment)(cb.ref("keyed/gate"))
        key = early.key
        cb.put("keyed/gate", 1)
        late = cb.function(increment)(cb.ref(key))
        assert late.get(30) == cb.get(late.key) == 3
    writes = [each.keys for each in read(tmp_path / "r").stored if each.kind == "write"]
    assert sorted(writes) == [["keyed/gate"], [key], [late.key]]


def test_a_runtime_that_comes_up_later_is_recorded_too(tmp_path: Path) -> None:
    with cb.record(tmp_path / "r"):
        cb.function(increment)(1).get()
        cb.down()
        cb.up(executors=1)
        cb.function(increment)(5).get()
    record = read(tmp_path / "r")
    assert [(call.client, call.target) for call in record.calls] == [(0, "increment"), (1, "increment")]
    assert replay_of(record).divergences == []


def test_large_values_between_steps_are_recorded_though_their_memory_is_used_again(tmp_path):
    cb.down()
    cb.up(executors=(2, 2), policy="round-robin")
    names = [f"grow{step}" for step in range(8)]
    for name in names:
        cb.function(lambda x: np.ones(100_000) + x, name=name)
    chain = cb.dag("growing", functions=names, edges=list(pairwise(names)))
    with cb.record(tmp_path / "record"):
        futures = [chain(number) for number in range(20)]
        cb.gather(futures, timeout=60)
    assert [cb.replay(each, node="grow1")[0] for each in futures] == list(range(2, 22))


def test_large_values_that_calls_have_put_and_deleted_are_in_the_record(tmp_path: Path) -> None:
    """When the client looks, nothing holds them but the results on their way."""

    @cb.function
    def passing(cloudburst: Any, number: int) -> float:
        cloudburst.put(f"k{number}", np.full(20_000, number))
        found = cloudburst.get(f"k{number}").sum()
        cloudburst.delete(f"k{number}")
        return found

    with cb.record(tmp_path / "r"):
        futures = passing.map(range(50))
        assert cb.gather(futures, timeout=60) == [cb.replay(each) for each in futures]
