"""What an executor says of an exception is what Python says, however often it came that way."""

from __future__ import annotations

import pickle
import traceback

import pytest

from cloudburst_runtime.by_value import Pickler
from cloudburst_runtime.executor import failures

CELL = """
import json

class Mine(Exception):
    pass

def plain(x): raise ValueError(x)
def own(x): raise Mine(x, "and more")
def two_ways(x): return [1][x] if x % 2 else {}[x]
def one_line(x): return 1 / (x % 2) + 1 / (1 - x % 2)
def library(x): json.loads("{" * x)
def deep(x): return deep(x - 1) if x else 1 / 0
def misspelt(x): return x.rael if x % 2 else xx
def syntax(x): compile(f"{x} +", "text", "eval")
def group(x): raise ExceptionGroup("several", [ValueError(n) for n in range(x)])

def noted(x):
    error = ValueError("two\\nlines")
    error.add_note(f"note {x}")
    raise error

def chained(x):
    try:
        plain(x)
    except ValueError as error:
        if x % 3:
            raise KeyError(x) from (error if x % 3 == 1 else None)
        raise KeyError(x)
"""
RAISING = "plain own two_ways one_line library deep misspelt syntax group noted chained".split()  # noqa: SIM905


def defined(filename: str = "<cell>") -> dict:
    namespace = {"__name__": "__main__"}
    failures.remember_cells({filename: CELL})
    exec(compile(CELL, filename, "exec"), namespace)
    return namespace


def raised(function, argument) -> BaseException:
    with pytest.raises(Exception) as caught:
        function(argument)
    return caught.value


@pytest.mark.parametrize("name", RAISING)
def test_the_traceback_is_python_s(name):
    functions = [defined(filename)[name] for filename in ("<one>", "<other>")]
    for argument in [1, 2, 3, 4, 5, 6, 1]:
        for function in functions:
            error = raised(function, argument)
            text = "".join(traceback.format_exception(error)).rstrip()
            assert failures.failure_of(error, name, ()).traceback == text


def test_the_lines_are_those_of_the_cell_as_it_was_sent_last():
    error = raised(defined()["plain"], 1)
    assert "# why" not in failures.failure_of(error, "plain", ()).traceback
    failures.remember_cells({"<cell>": CELL.replace("raise ValueError(x)", "raise ValueError(x)  # why")})
    assert "# why" in failures.failure_of(error, "plain", ()).traceback


def test_of_many_that_come_one_way_neither_frames_nor_class_are_looked_at_each_time(monkeypatch):
    own, looked = defined()["own"], []
    for _ in range(3):
        failures.failure_of(raised(own, 0), "own", ())
    reduce = Pickler.reducer_override
    monkeypatch.setattr(traceback, "format_exception", lambda *error: looked.append(error))
    monkeypatch.setattr(Pickler, "reducer_override", lambda self, it: looked.append(it) or reduce(self, it))
    error = raised(own, 7)
    failure = failures.failure_of(error, "own", ())
    assert looked == [error]
    assert pickle.loads(failure.exception.data).args == (7, "and more")
