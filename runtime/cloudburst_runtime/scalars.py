"""Single numbers and texts of NumPy's, wherever in a value they are: as their class and what they hold.

Law: they arrive as from NumPy's own pickle, bit for bit.

That pickle imports a module for each, and has a type of elements for each text. Whoever goes through an
array, or draws from one, has many of them.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

INTEGERS = "int8", "int16", "int32", "int64", "uint8", "uint16", "uint32", "uint64"
FLOATS = "float32", "float64"


def reducer(kind: type) -> Callable[[Any], Any] | None:
    """As `reducers.reducer`, of a class of NumPy's."""
    return _BY_NAME.get(kind.__name__)


def _integer(scalar: Any) -> Any:
    return type(scalar), (int(scalar),)


def _float(scalar: Any) -> Any:
    number = float(scalar)  # a NaN may be another one then
    return (type(scalar), (number,)) if number == number else scalar.__reduce__()


def _text(scalar: Any) -> Any:
    text = str.__str__(scalar)
    return scalar.__reduce__() if text.endswith("\0") else (type(scalar), (text,))  # NumPy drops those


_BY_NAME = {"str_": _text} | dict.fromkeys(INTEGERS, _integer) | dict.fromkeys(FLOATS, _float)
