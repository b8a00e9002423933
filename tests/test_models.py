"""Models of pydantic, and functions that it validates, work in a process that lacks their module."""

from __future__ import annotations

import sys
import types
from pathlib import Path

import pytest

from cloudburst_nb.packaging import pack
from cloudburst_runtime.values import encode
from tests.packing import told

MUTUAL = "class P(BaseModel): q: 'Q | None' = None\nclass Q(BaseModel): p: P | None = None\n"
TREE = """
class Number(BaseModel): value: int
class Minus(BaseModel): of: 'Number | Minus | Sum'
class Sum(BaseModel): terms: 'list[Number | Minus | Sum]'
"""
CHECKED = """
class P(BaseModel):
    @model_validator(mode="after")
    def check(self): return Q and self
class Q(BaseModel): p: P
"""


@pytest.mark.parametrize("is_registered", [True, False])
@pytest.mark.parametrize(
    ("text", "result"),
    [
        (MUTUAL, "P(q={'p': {}})"),
        (MUTUAL, "Q(p={'q': {}}), P()"),
        (MUTUAL + "P.model_rebuild()", "P(q={'p': {}})"),
        (TREE, "Minus(of={'terms': [{'value': '1'}]})"),
        (CHECKED, "P()"),
        ("class P(BaseModel): x: 'Nowhere'", "[*P.model_fields]"),
        ("class P(BaseModel, defer_build=True): x: int", "P(x='1')"),
        ("@dataclasses.dataclass\nclass P: q: 'Q'\nclass Q(BaseModel): ...", "P({})"),
        ("@validate_call(validate_return=True)\ndef g(x: int) -> float: return x", "g('1')"),
        ("@validate_call(config={'defer_build': True})\ndef g(x: int): return x", "g('1')"),
    ],
)
def test_it_gives_what_it_gives_here(
    text: str, result: str, is_registered: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "__main__", main := types.ModuleType("__main__"))
    head = "from pydantic import BaseModel, dataclasses, model_validator, validate_call\n"
    tail = f"\nunsendable = (x for x in ())\nclass F:\n def __call__(self): return repr(({result}))"
    exec(compile(head + text + tail, "<cell>", "exec", dont_inherit=True), vars(main))
    sent = [pack(main.F(), "f").spec.payload if is_registered else encode(main.F()).data for _ in range(4)]
    assert told(sent, "[read(n)() for n in range(4)]", tmp_path) == [main.F()()] * 4
