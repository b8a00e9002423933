"""The rows of a map have their code pickled once, and each arrives as if it had been pickled by itself."""

from __future__ import annotations

import threading
import types
from pathlib import Path
from typing import Any

import pytest

from cloudburst_runtime import definitions, series
from cloudburst_runtime.errors import SerializationError
from cloudburst_runtime.series import CLASSES_SEEN_MIN, SEEN_MIN, Series
from cloudburst_runtime.values import Value, decode, encode
from tests.packing import cell, told
from tests.test_capturing import SHARING

ROWS = 12
NOTEBOOK = """
    import dataclasses, functools, numpy, xml.dom.minidom
    class Counted:
        times = 0
        def __reduce__(self):
            Counted.times += 1
            return int, (100,)
    BASE, SEEN, TEXT, WEIGHTS, total = Counted(), [], "a" * 200_000, numpy.ones(9_999), 0
    def add(x, y=0): return BASE + x + y
    def count():
        global total
        total += 1
    def closure(n): return lambda: add(n)
    def logged(f): return functools.wraps(f)(lambda *args: f(*args))
    def recursive(n):
        def down(left=n): return down(left - 1) + 1 if left else BASE
        return down
    def described(n):
        def f(a: int = n, *, b=-n) -> str: return never
        f.__name__, f.__qualname__, f.__doc__, f.__module__, f.tag = f"f{n}", f"q{n}", f"d{n}", f"m{n}", [n]
        return f
        never = 0
    @dataclasses.dataclass
    class Trial:
        f: object
        n: int
        def __call__(self): return self.f(self.n)
    """


def mapped(row: str, made: dict[str, Any] | None = None) -> list[Value]:
    rows, one = eval(f"[{row} for n in range({ROWS})]", made or cell(NOTEBOOK)), Series()
    return [encode(each, series=one) for each in rows]


@pytest.mark.parametrize(
    "row",
    [
        "closure(n)",
        "lambda n=n: add(n)",
        "functools.partial(add, 0, y=n)",
        "logged(closure(n))",
        "recursive(n)",
        "Trial(add, n)",
        "Trial(add, n).__call__",
    ],
)
def test_what_the_functions_of_rows_reach_is_pickled_once(row: str, tmp_path: Path) -> None:
    made = cell(NOTEBOOK)
    sent = [each.data for each in mapped(row, made)]
    assert made["Counted"].times == SEEN_MIN + 1
    assert told(sent[::-1], f"[read(n)() for n in range({ROWS})]", tmp_path) == [*range(99 + ROWS, 99, -1)]


def test_so_is_a_class_that_can_have_no_definition(tmp_path: Path) -> None:
    made = cell(f"""{NOTEBOOK}
    class Visit:
        def __init__(self, n): self.n = n
        def go(self): return count() or (add(self.n), total)
    """)
    sent = [each.data for each in mapped("Visit(n)", made)]
    assert made["Counted"].times == CLASSES_SEEN_MIN + 1 < ROWS
    assert told(sent, f"[read(n).go() for n in range({ROWS})]", tmp_path) == [
        (100 + n, 1) for n in range(ROWS)
    ]


def test_a_class_that_can_have_one_gets_it_though_its_table_is_long() -> None:
    made = cell("TABLE = [*range(9_999)]\nclass Looks:\n def get(self): return TABLE[-1]")
    assert definitions.__name__.encode() in mapped("Looks()", made)[-1].data


def test_functions_that_take_turns_have_a_preamble_each_and_nothing_of_the_other() -> None:
    sent = mapped("closure(n) if n % 2 else lambda: len(TEXT)", made := cell(NOTEBOOK))
    assert [decode(each)() for each in sent[-2:]] == [200_000, 99 + ROWS]
    assert made["Counted"].times == SEEN_MIN
    assert sent[-1].nbytes < 2_000


def test_a_function_keeps_all_that_is_its_own() -> None:
    f = decode(mapped("described(n)")[9])
    assert (f.__name__, f.__qualname__, f.__doc__, f.__module__, f.tag) == ("f9", "q9", "d9", "m9", [9])
    assert (f.__defaults__, f.__kwdefaults__) == ((9,), {"b": -9})
    assert f.__annotations__ == {"a": int, "return": str}
    with pytest.raises(NameError, match="never"):
        f()


def test_what_is_one_within_a_row_arrives_as_one_and_calls_share_nothing() -> None:
    last = mapped("(lambda: (SEEN, add, total), SEEN, add, {count})")[-1]
    for _ in range(2):
        look, seen, add, (count,) = decode(last)
        seen.append(count())
        assert look() == ([None], add, 1)


def test_arrays_and_long_texts_of_preamble_and_row_stay_in_order() -> None:
    sent = mapped("(lambda: (TEXT, WEIGHTS.sum()), numpy.full(999, n), str(n) * 200_000)")
    for n, (f, own, text) in enumerate(map(decode, sent)):
        assert (f(), own.sum(), text) == (("a" * 200_000, 9_999), 999 * n, str(n) * 200_000)


def test_each_row_fills_up_the_module_that_the_preamble_has_sliced() -> None:
    helpers = types.ModuleType("helpers")
    exec("a, b = 1, 2", vars(helpers))
    for f, module in map(decode, mapped("(lambda: helpers.a, helpers)", cell("", helpers=helpers))):
        module.a += module.b
        assert f() == 3


def test_a_package_in_a_closure_brings_its_submodules(tmp_path: Path) -> None:
    last = mapped("(lambda m: lambda: m.dom.minidom.__name__)(xml)")[-1]
    assert told([last.data], "read(0)()", tmp_path) == "xml.dom.minidom"


def test_the_next_map_has_what_was_changed_since() -> None:
    mapped("closure(n)", made := cell(NOTEBOOK))
    made["BASE"] = 0
    assert decode(mapped("closure(n)", made)[9])() == 9


def test_a_late_row_that_cannot_travel_says_why() -> None:
    with pytest.raises(SerializationError, match="lock"):
        mapped("closure(n if n < 9 else lock)", cell(NOTEBOOK, lock=threading.Lock()))


@pytest.mark.parametrize("limit", ["PREAMBLES_MAX", "PREAMBLES_BYTES_MAX"])
def test_beyond_a_limit_rows_are_pickled_by_themselves(limit: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(series, limit, 1)
    mapped("count if n < 6 else closure(n)", made := cell(NOTEBOOK))
    assert made["Counted"].times == ROWS - 6


def test_a_query_in_a_default_brings_the_global_that_it_names() -> None:
    made = cell("LIMIT = 3\ndef over(frame, text='a > @LIMIT'): return frame.query(text)", __name__="helpers")
    assert decode(mapped("over", made)[-1]).__globals__["LIMIT"] == 3


def test_a_dispatcher_still_chooses() -> None:
    made = cell("import functools\nf = functools.singledispatch(lambda x: 0)\nf.register(str, len)")
    assert [*map(decode(mapped("f", made)[-1]), (5, "ab"))] == [0, 2]


def test_functions_of_one_code_bring_the_globals_that_each_one_queries() -> None:
    text = "A, B = 1, 2\nboth = [lambda frame, text=text: frame.query(text) for text in ('x > @A', 'x > @B')]"
    _, second = decode(encode(cell(text, __name__="helpers")["both"]))
    assert second.__globals__["B"] == 2


def test_a_function_that_calls_a_models_eval_is_pickled_once_too() -> None:
    mapped("lambda model, n=n: model.eval() and add(n)", made := cell(NOTEBOOK))
    assert made["Counted"].times == SEEN_MIN + 1


def test_a_query_in_a_default_does_so_also_beside_a_function_of_that_code_without_one() -> None:
    made = cell("A = 1\nboth = [lambda frame, text=text: frame.query(text) for text in ('x > 0', 'x > @A')]")
    assert decode(mapped("both", made)[-1])[1].__globals__["A"] == 1


@pytest.mark.parametrize("row", ["make(n)", "(lambda x: add(x), read)"])
def test_functions_of_a_row_that_share_a_variable_go_on_sharing_it(row: str) -> None:
    for add, read in map(decode, mapped(row, cell(SHARING))):
        before = read()
        add(5)
        assert read() == before + 5


def test_a_class_keeps_its_definition_between_rows_that_have_functions(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(series, "CLASSES_SEEN_MIN", 3)
    made = cell(f"{NOTEBOOK}\n    class Plain: ...")
    assert definitions.__name__.encode() in mapped("Plain() if n % 2 else closure(n)", made)[-1].data


def test_a_late_row_with_a_function_that_assigns_to_what_its_class_reads_shares_that(tmp_path: Path) -> None:
    made = cell("""
        def make():
            count = 0
            def bump():
                nonlocal count
                count += 1
            class Job:
                def go(self):
                    global unsteady
                    unsteady = count
                    return count
            return Job, bump
        Job, bump = make()
        """)
    last = mapped(f"(Job(), {{bump}} if n == {ROWS - 1} else None)", made)[-1]
    assert told([last.data], "row := read(0), row[1].pop()(), row[0].go()", tmp_path) == 1


def test_a_class_that_was_given_up_on_gets_another_try_before_a_preamble() -> None:
    made = cell("TABLE = {}\nclass Looks:\n def get(self): return TABLE")
    for turn in range(2 * definitions.TRIES_MAX):
        made["TABLE"][turn] = turn
        sent = encode(made["Looks"]())
    assert definitions.__name__.encode() not in sent.data
    assert definitions.__name__.encode() in mapped("Looks()", made)[-1].data


def test_a_full_series_does_not_try_a_class_again_for_each_row(monkeypatch: pytest.MonkeyPatch) -> None:
    tried: list[type] = []
    monkeypatch.setattr(series, "try_again", tried.append)
    made, one = cell(f"{NOTEBOOK}\n    class Visit:\n        def go(self): count()"), Series()
    for row in range(ROWS):
        if row == CLASSES_SEEN_MIN // 2:  # the row at which it is due
            monkeypatch.setattr(series, "PREAMBLES_MAX", 0)
        encode(made["Visit"](), series=one)
    assert tried == []


HOLDING = """
    def relu(x): return max(x, 0)
    def leaky(x): return relu(x) + x / 10
    def scaled(n): return lambda x: n * leaky(x)
    def tagged(n):
        f = scaled(n)
        f.tag = n
        return f
    def identity(x): return x
    class Layer:
        def __init__(self, act): self.act = act
        def is_linear(self): return self.act == identity
    """


@pytest.mark.parametrize("act", ["leaky", "scaled(n)"])
def test_a_class_keeps_its_definition_in_a_preamble_with_functions(act: str, tmp_path: Path) -> None:
    made = cell(HOLDING)
    sent = [each.data for each in mapped(f"Layer({act})", made)]
    assert definitions.__name__.encode() in sent[-1]
    expected = eval(f"[{act}(10) for n in range({ROWS})]", made)
    assert told(sent, f"[read(n).act(10) for n in range({ROWS})]", tmp_path) == expected


@pytest.mark.parametrize("late", ["(Layer(leaky), {identity})", "(Layer(leaky), {Layer(identity)})"])
def test_a_late_row_with_a_function_that_the_class_names_has_that_once(late: str, tmp_path: Path) -> None:
    sent = mapped(f"{late} if n > 7 else (Layer(leaky), None)", cell(HOLDING))
    asked = "row := read(n), other := row[1].pop(), type(row[0])(getattr(other, 'act', other)).is_linear()"
    assert (
        told([each.data for each in sent[8:]], f"[({asked})[-1] for n in range(4)]", tmp_path) == [True] * 4
    )


def test_so_has_one_whose_function_is_of_the_same_code_as_the_earlier_ones(tmp_path: Path) -> None:
    made = cell(f"""{HOLDING}
    identity = scaled(1)
    """)
    last = mapped(f"Layer(identity if n == {ROWS - 1} else scaled(n))", made)[-1]
    assert told([last.data], "read(0).is_linear()", tmp_path) is True


def test_rows_that_cannot_have_that_preamble_get_another() -> None:
    made, one = cell(HOLDING), Series()
    for n in range(ROWS):
        encode(made["Layer"](made["scaled"](n)), series=one)
    first, *later = (encode(made["Layer"](made["tagged"](n)), series=one).data for n in range(3))
    assert [b"fill_function" in each for each in (first, *later)] == [False, True, True]
