"""Long pickles are read without full collections of garbage, and none of it stays for that."""

from __future__ import annotations

import gc
import subprocess
import sys
import textwrap

import pytest

from cloudburst_runtime.uncollected import uncollected

generations = pytest.mark.skipif(not gc.get_threshold()[2], reason="this Python has no oldest generation")
amid_c = pytest.mark.skipif(sys.version_info >= (3, 12), reason="this Python collects nothing amid C code")

BEGIN = """
import gc, os, pickle, weakref
from cloudburst_runtime.uncollected import uncollected
from cloudburst_runtime.values import decode, encode
"""


def told(script: str) -> list[int]:
    """By a new process: when Python collects depends on how many objects there are."""
    command = [sys.executable, "-c", BEGIN + textwrap.dedent(script)]
    return [*map(int, subprocess.check_output(command, timeout=120).split())]


@amid_c
@pytest.mark.parametrize("same_bytes", [True, False], ids=["pickled", "marshalled"])
def test_nobody_goes_through_all_objects_meanwhile(same_bytes: bool) -> None:
    ours, plain = told(f"""
        value = encode([[] for _ in range(600_000)], same_bytes={same_bytes})
        for load in decode, lambda value: pickle.loads(b"".join(value.buffers)):
            gc.collect()
            before = gc.get_stats()[2]["collections"]
            load(value)
            print(gc.get_stats()[2]["collections"] - before)
        """)
    assert ours == 0 < plain


@amid_c
def test_values_with_cycles_do_not_pile_up() -> None:
    alive = told("""
        graph = [set(), *([] for _ in range(300_000))]
        graph.append(graph)
        value, seen = encode(graph), []
        for _ in range(8):
            seen.append(weakref.ref(decode(value)[0]))
            print(sum(each() is not None for each in seen))
        """)
    assert max(alive) <= 2


def test_a_child_that_is_forked_meanwhile_collects_as_ever() -> None:
    before, there = told("""
        def tell(): print(gc.get_threshold()[2], flush=True)
        tell()
        uncollected(lambda: os.wait() if os.fork() else (tell(), os._exit(0)))
        """)
    assert before == there


@generations
def test_what_is_set_meanwhile_stays() -> None:
    assert told("uncollected(lambda: gc.set_threshold(5_000, 20, 30)); print(*gc.get_threshold())") == [
        5_000,
        20,
        30,
    ]


def test_all_is_as_before_after_a_failure_within_another_pause() -> None:
    before = gc.get_threshold()
    with pytest.raises(ZeroDivisionError):
        uncollected(lambda: uncollected(lambda: 1 / 0))
    assert gc.get_threshold() == before
