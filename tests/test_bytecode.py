"""Code in stored values: another version of Python refuses it, rather than run it."""

from __future__ import annotations

import pickle

import pytest

from cloudburst_nb.pickling import dump
from cloudburst_runtime import by_value
from cloudburst_runtime.errors import SerializationError
from tests.packing import cell

MADE = """
    import dataclasses, enum, typing

    @dataclasses.dataclass
    class Point:
        x: int = 1

    class Row(typing.NamedTuple):
        key: str

    class Plain:
        limit = 3

    class Colour(enum.Enum):
        RED = 1

    def scale(x): return 2 * x
    """


@pytest.mark.parametrize("name", ["Point", "Row", "scale"])
def test_code_of_another_python_is_refused_by_name(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Of the dataclass before its fields, which differ too."""
    made = cell(MADE)[name]
    monkeypatch.setattr(by_value, "PYTHON", "3.1")
    stored = dump([made])
    with pytest.raises(
        SerializationError, match=rf"^'{name}' was defined in Python 3\.1, .*: define it again"
    ):
        pickle.loads(stored)


@pytest.mark.parametrize("name", ["Plain", "Colour"])
def test_what_has_no_code_is_read(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    made = cell(MADE)[name]
    monkeypatch.setattr(by_value, "PYTHON", "3.1")
    assert pickle.loads(dump([made])) == [made]
