"""What functions carry along: that it lives again elsewhere, what is missing, and what is to blame."""

from __future__ import annotations

import textwrap
import threading
import types
import warnings
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from IPython.core.autocall import ZMQExitAutocall

from cloudburst_nb.capturing import survey
from cloudburst_nb.packaging import CAPTURED_LARGE_BYTES, CapturedGenerator, CapturedLargeValue, pack
from cloudburst_runtime.errors import SerializationError
from cloudburst_runtime.values import encode
from tests.packing import MODEL, Cloud, cell, elsewhere, forget_modules, refused


@pytest.fixture(autouse=True)
def by_value_modules() -> Iterator[None]:
    """Leave the modules that travel by value as they were."""
    yield
    forget_modules()


# ---------------------------------------------------------------- cloud functions inside cloud functions


def test_functions_of_one_cell_may_call_each_other(tmp_path: Path) -> None:
    names = cell(
        """
        def even(n): return True if n == 0 else odd(n - 1)
        def odd(n): return False if n == 0 else even(n - 1)
        """
    )
    even = names["even"]
    names.update(even=Cloud(names["even"]), odd=Cloud(names["odd"]))
    packed = pack(even)
    assert elsewhere(packed.spec.payload, "[f(10), f(7)]", tmp_path) == [True, False]
    assert (packed.missing, [found.name for found in packed.captured]) == ([], ["odd"])
    assert pack(names["odd"]).spec.name == "odd"
    assert elsewhere(pack(names["odd"]).spec.payload, "[f(10), f(7)]", tmp_path) == [False, True]


def test_a_cloud_function_may_call_itself(tmp_path: Path) -> None:
    names = cell("def fact(n): return 1 if n < 2 else n * fact(n - 1)")
    names["fact"] = Cloud(names["fact"])
    packed = pack(names["fact"])
    assert packed.missing == []
    assert elsewhere(packed.spec.payload, "f(5)", tmp_path) == 120


def test_a_captured_stateful_function_is_built_once_and_run(tmp_path: Path) -> None:
    names = cell(
        MODEL
        + """
    def serve(x): return model(x) + model(x), model.__class__.__name__
    """
    )
    names["model"] = Cloud(names["Model"], init=((10,), {"scale": 2}))
    assert elsewhere(pack(names["serve"]).spec.payload, "f(1)", tmp_path) == (24, "InPlace")


def test_a_cloud_function_without_its_code_is_refused() -> None:
    names = cell("def f(x): return g(x)", g=Cloud(None, "g"))
    with pytest.raises(SerializationError, match=r"function 'f' captures `g`: .*'g' was looked up by name"):
        pack(names["f"])
    with pytest.raises(SerializationError, match=r"'g' was looked up by name"):
        pack(names["g"])


def test_a_function_under_lru_cache_travels(tmp_path: Path) -> None:
    names = cell(
        """
        import functools
        @functools.lru_cache(maxsize=7)
        def fib(n): return n if n < 2 else fib(n - 1) + fib(n - 2)
        def f(n): return fib(n), fib.cache_info().maxsize
        """
    )
    assert elsewhere(pack(names["f"]).spec.payload, "f(80)", tmp_path) == (23416728348467685, 7)
    assert elsewhere(pack(names["fib"]).spec.payload, "f(80)", tmp_path) == 23416728348467685


DISPATCHING = """
    import functools
    class Point:
        def __init__(self, *parts): self.parts = parts
        def told(self): return kind(self)
    @functools.singledispatch
    def kind(x): return "other"
    @kind.register(list)
    @kind.register(tuple)
    def _(x): return [kind(part) for part in x]
    @kind.register
    def _(x: int): return "int"
    @kind.register(Point)
    def _(x): return helper(x)
    def helper(point): return kind(point.parts)
    def f(x): return [*kind([x, "a"]), Point(x).told()]
    """


def test_a_function_under_singledispatch_travels(tmp_path: Path) -> None:
    names = cell(DISPATCHING)
    names["kind"](1)  # which leaves something in its cache
    assert elsewhere(pack(names["f"]).spec.payload, "f(1)", tmp_path) == ["int", "other", ["int"]]
    assert elsewhere(pack(names["kind"]).spec.payload, "f((1, None))", tmp_path) == ["int", "other"]
    assert elsewhere(pack(names["Point"](1).told).spec.payload, "f()", tmp_path) == ["int"]


def test_what_functions_carry_along_that_singledispatch_chooses_from_is_found() -> None:
    names = cell(DISPATCHING.replace("helper(x)", "helper(x, later)"), helper=None)
    packed = pack(names["kind"])
    assert packed.missing == ["later"]
    assert [found.name for found in packed.captured][:3] == ["kind[tuple]", "kind[list]", "kind[int]"]
    names["helper"] = threading.Lock()
    assert refused(names["f"]).startswith("function 'f' captures `helper` (by way of `kind[Point]`), of type")


def test_methods_that_functools_has_made_travel_with_their_class(tmp_path: Path) -> None:
    names = cell(
        """
        import functools
        class Model:
            @functools.singledispatchmethod
            def kind(self, x): return "other"
            @kind.register
            def _(self, x: int): return "int"
            @functools.lru_cache
            def cached(self, x): return x + 1
            @functools.cached_property
            def size(self): return 7
            three = functools.partialmethod(cached, 2)
            def run(self, x): return self.kind(x), self.cached(x), self.size, self.three()
        model = Model()
        """
    )
    expected = ("int", 4, 7, 3)
    assert elsewhere(pack(names["Model"]).spec.payload, "f[0]().run(3)", tmp_path) == expected
    assert elsewhere(encode(names["model"]).data, "f.run(3)", tmp_path) == expected


def test_forward_references_are_told() -> None:
    names = cell("def f(x):\n global made\n made = later(x)\n return [made, print, x.later2, undefined]")
    assert pack(names["f"]).missing == ["later", "undefined"]


def test_forward_references_of_helpers_and_methods_are_told() -> None:
    names = cell(
        "def helper(): return gone()\ndef f(): return helper()\nclass M:\n def run(self): return lost()"
    )
    assert pack(names["f"]).missing == ["gone"]
    assert pack(names["M"]).missing == ["lost"]


def test_a_name_that_still_means_the_version_before_counts_as_missing() -> None:
    text = "def fact(n): return n and n * fact(n - 1)"
    old = cell(text)["fact"]
    names = cell(text)
    new = names["fact"]
    names["fact"] = Cloud(old)
    assert pack(new).missing == ["fact"]
    names["fact"] = Cloud(new)
    assert pack(new).missing == []


# ---------------------------------------------------------------- what cannot travel


def test_a_captured_variable_that_cannot_travel_is_named() -> None:
    names = cell("def f(): return lock", lock=threading.Lock())
    assert refused(names["f"]) == (
        "function 'f' captures `lock`, of type _thread.lock, which cannot be sent to another process: "
        "create it inside the function, or once for all calls in the `__init__` of a class"
    )


def test_of_a_shell_line_or_magic_inside_a_function_it_is_said_what_to_write_instead() -> None:
    class Shell:
        def __init__(self) -> None:
            self.history = threading.Lock()

        def get_ipython(self) -> None: ...

    names = cell("def f(): return get_ipython().getoutput('ls')", get_ipython=Shell().get_ipython)
    assert refused(names["f"]) == (
        "function 'f' captures `get_ipython`, which only the notebook has: lines that begin with ! or % "
        "cannot run in a cloud function; use subprocess.run or plain Python in their place"
    )


def test_the_part_that_cannot_travel_is_named() -> None:
    names = cell("def f(): return config", config={"a": [1, threading.Lock()]})
    assert "captures `config['a'][1]`, of type _thread.lock," in refused(names["f"])


def test_the_attribute_of_the_same_name_is_not_blamed() -> None:
    names = cell("def f(x): return x.lock, gen", lock=threading.Lock(), gen=(i for i in [1]))
    assert "captures `gen`, of type generator," in refused(names["f"])


def test_the_way_to_the_variable_is_told() -> None:
    names = cell("def g(): return lock\ndef f(): return h()", lock=threading.Lock())
    names["h"] = Cloud(names["g"], "h")
    assert "function 'f' captures `lock` (by way of `h`), of type _thread.lock" in refused(names["f"])


@pytest.mark.parametrize(
    ("text", "told"),
    [("def f(x=lock): ...", "function 'f' captures `x`, of type _thread.lock"),
     ("def f(*, x=lock): ...", "function 'f' captures `x`, of type _thread.lock"),
     ("def make(k):\n def f(): return k\n return f\nf = make(lock)", "function 'f' captures `k`"),
     ("class f:\n guard = lock\n def run(self): ...", "class 'f' captures `f.guard`, of type _thread.lock"),
     ("class f:\n @property\n def p(self): return lock\n def run(self): ...", "class 'f' captures `lock`"),
     ("import functools\nf = functools.partial(print, lock)", "function 'f' captures `args[0]`"),
     ("class C:\n def __call__(self): ...\nf = C()\nf.held = lock", "function 'f' captures `self.held`")],
)  # fmt: skip
def test_wherever_it_hides(text: str, told: str) -> None:
    assert told in refused(cell(text, lock=threading.Lock())["f"], name="f")


def test_an_init_argument_that_cannot_travel_is_named() -> None:
    text = refused(cell(MODEL)["Model"], init=((1,), {"scale": threading.Lock()}))
    assert text.startswith("class 'Model' is bound with `scale`, of type _thread.lock, which cannot")


def test_a_variable_nested_too_deeply_is_named() -> None:
    deep: list[Any] = []
    for _ in range(100_000):
        deep = [deep]
    text = refused(cell("def f(): return deep", deep=deep)["f"])
    assert text.startswith("function 'f' captures `deep`, of type list, which is nested too deeply")
    while deep:  # taken apart by hand: the interpreter would recurse
        deep = deep.pop()


# ---------------------------------------------------------------- large variables


def test_what_takes_long_to_decode_is_not_to_be_copied_for_each_call() -> None:
    names = cell("def f(): return table[7]", table=dict.fromkeys(range(300_000)))
    with pytest.warns(CapturedLargeValue, match=r"cb.ref\('table', copy=False\)"):
        pack(names["f"])


def test_a_large_variable_is_reported_with_its_size(tmp_path: Path) -> None:
    names = cell("def helper(): return table.sum()\ndef f(): return helper()", table=np.zeros(250_000))
    with pytest.warns(CapturedLargeValue) as caught:
        packed = pack(names["f"])
    assert [str(warning.message) for warning in caught] == [
        "function 'f' captures `table`, of type numpy.ndarray, 2.0 MB, which travels with every "
        "registration: put it in the store, cb.put('table', table), and pass cb.ref('table')"
    ]
    assert caught[0].filename == __file__
    assert [(found.name, found.nbytes > 2_000_000) for found in packed.captured] == [
        ("helper", False),
        ("table", True),
    ]


@pytest.mark.parametrize("library", ["", "cloudburst, "])
@pytest.mark.parametrize("by_name", [False, True])
def test_a_large_argument_of_a_class_is_reported(library: str, by_name: bool) -> None:
    names = cell(f"class C:\n  def __init__(self, {library}n, table): ...\n  def run(self): ...")
    table = np.zeros(250_000)
    with pytest.warns(CapturedLargeValue, match=r"bound with `table`.* 2.0 MB.*__init__.*cb.get\('table'\)"):
        pack(names["C"], init=((1,), {"table": table}) if by_name else ((1, table), {}))


@pytest.mark.parametrize(
    ("maker", "name"),
    [("__init__(self, n, *rest)", "rest"), ("__init__(self, n, a, b)", "b"), ("__new__(cls, n, a, b)", "b")],
)
def test_arguments_that_are_large_together_are_reported_by_the_largest(maker: str, name: str) -> None:
    names = cell(f"class C:\n  def {maker}: ...\n  def run(self): ...")
    with pytest.warns(CapturedLargeValue, match=rf"cb.put\('{name}', {name}\)") as caught:
        pack(names["C"], init=((1, bytes(800_000), bytes(900_000)), {}))
    assert len(caught) == 1


@pytest.mark.parametrize("callee", ["model", "model.predict"])
@pytest.mark.parametrize("part_bytes", [600_000, 2_000_000])
def test_a_large_object_that_is_called_is_reported_as_a_whole(callee: str, part_bytes: int) -> None:
    names = cell(f"class M:\n  def __call__(self): ...\n  def predict(self): ...\nmodel = M()\nf = {callee}")
    vars(names["model"]).update(first=bytes(part_bytes), second=bytes(part_bytes))
    with pytest.warns(CapturedLargeValue, match=rf"cb.put\('m', model\).*return {callee}\(") as caught:
        pack(names["f"], "m")
    assert len(caught) == 1


@pytest.mark.parametrize(
    ("text", "advice"),
    [
        ("class M:\n  __slots__ = 'a', 'b'\n  def __call__(self): ...\nf = M()\nf.b = A", "return model(x)"),
        ("class M:\n  def __call__(self): A\nf = M()\nf.own = A + 1", "return model(x)"),
        ("f = A.dot", "return model.dot(x)"),
        ("import functools\nf = functools.partial(max, A)", "cb.put('data0', data0)"),
    ],
)
def test_what_is_large_is_reported_with_its_own_size_wherever_it_is_held(text: str, advice: str) -> None:
    with pytest.warns(CapturedLargeValue) as caught:
        pack(cell(text, A=np.ones(300_000))["f"], "m")
    assert advice in str(caught[0].message)
    assert all("2.4 MB" in str(each.message) for each in caught)


def test_a_small_variable_is_not_reported() -> None:
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        packed = pack(cell("def f(): return table", table=np.zeros(1000))["f"])
    assert 8000 < packed.captured[0].nbytes < 9000


def test_a_survey_skips_what_is_imported_on_the_other_side() -> None:
    assert survey(textwrap.dedent) == ([], [], False)


@pytest.mark.parametrize("maker", ["np.random.default_rng", "np.random.RandomState", "random.Random"])
def test_a_generator_of_random_numbers_is_warned_of(maker: str) -> None:
    notebook = cell(f"import random, numpy as np\nrng = {maker}()\ndef draw(): return rng.random()")
    with pytest.warns(CapturedGenerator, match=f"captures `rng`.*same random numbers.*{maker}"):
        pack(notebook["draw"])


HOLDERS = """
    import functools, random, secrets, types, numpy as np
    from scipy.stats import norm
    from sklearn.neural_network import MLPClassifier
    class Holder:
        def __init__(self, rng): self.rng = rng
        def run(self): return self.draw()
        def draw(self): return self.rng.random()
    class Fitted(Holder):
        def run(self): pass
    class Odd:
        __slots__ = ()
        def __getattr__(self, name):
            return None if name == "__dict__" else object.__getattribute__(self, name)
    class Own(random.Random): pass
    def f(): return held.run(), held['draws'], held.draws
    rng = np.random.default_rng(1)
    held = """


@pytest.mark.parametrize(
    "held",
    [
        "rng.normal",
        "random.Random().random",
        "functools.partial(rng.normal, 0)",
        "functools.partial(print, rng=rng)",
        "{'draws': rng, 'size': 3}",
        "Holder(rng)",
        "Holder(rng).draw",
        "types.SimpleNamespace(draws=rng)",
        "Own()",
    ],
)
def test_so_is_what_has_one(held: str) -> None:
    with pytest.warns(CapturedGenerator, match="captures `held`"):
        pack(cell(HOLDERS + held)["f"])


def test_and_one_that_a_class_is_bound_with() -> None:
    notebook = cell(HOLDERS + "None")
    with pytest.warns(CapturedGenerator, match="captures `rng`"):
        pack(notebook["Holder"], init=((notebook["rng"],), {}))


@pytest.mark.parametrize(
    "held",
    [
        "random.random",
        "np.random.normal.__self__",
        "norm(0, 1)",
        "secrets.choice",
        "rng.spawn(2)",
        "Fitted(rng)",
        "{'unread': rng}",
        "Odd()",
        "MLPClassifier(random_state=np.random.RandomState(1))",
    ],
)
def test_but_not_what_does_not_repeat_itself_or_is_not_drawn_from(held: str) -> None:
    pack(cell(HOLDERS + held)["f"])  # a warning is an error here


def test_what_is_imported_of_a_process_is_that_of_the_one_where_it_runs(tmp_path: Path) -> None:
    notebook = cell("""
        import dataclasses, matplotlib, os
        from dataclasses import KW_ONLY
        from matplotlib import rcParams
        from os import environ
        def f(): return environ is os.environ, rcParams is matplotlib.rcParams, KW_ONLY is dataclasses.KW_ONLY
        """)
    assert elsewhere(pack(notebook["f"]).spec.payload, "f()", tmp_path) == (True, True, True)


def test_of_an_abstract_class_the_variable_is_blamed_that_cannot_travel() -> None:
    made = cell("""
        import abc
        ROWS = (row for row in ())
        class Source(abc.ABC):
            def run(self): return ROWS
        """)
    assert "`ROWS`" in refused(made["Source"])


# ---------------------------------------------------------------- what cloudpickle overlooks

INNER_CLASSES = """
    import colorsys, threading
    from dataclasses import dataclass, field
    RATE, size, scale = 0.5, 7, threading.Lock()
    def f():
        @dataclass
        class Config:
            rate: float = RATE
            size: int = size
            losses: list = field(default_factory=list)
            scale = 2
            double = 2 * scale
            def run(self, x: colorsys.rgb_to_hls): ...
        return Config().rate, Config().size, Config().losses, Config.double, len(Config.run.__annotations__)
    """


def test_a_class_within_a_function_has_the_globals_that_its_body_reads(tmp_path: Path) -> None:
    function = cell(INNER_CLASSES)["f"]
    for payload in (pack(function).spec.payload, encode(function).data):
        assert elsewhere(payload, "f()", tmp_path) == function() == (0.5, 7, [], 4, 1)
    assert {each.name for each in survey(function).variables} == {
        "dataclass",
        "RATE",
        "size",
        "field",
        "colorsys",
    }


def test_a_function_waits_for_a_name_that_only_a_class_within_it_reads() -> None:
    function = cell("def f():\n    class C:\n        class D: ...\n        a: D = 1\n        b = a + LATER")[
        "f"
    ]
    assert survey(function).missing == ["LATER"]


def test_a_query_has_the_variables_that_it_names(tmp_path: Path) -> None:
    function = cell("limit, other = 1, 2\ndef f(frame): return frame.query('other > @limit')")["f"]
    found = "[f.__globals__.get(name) for name in ('limit', 'other')]"  # where pandas looks
    assert elsewhere(pack(function).spec.payload, found, tmp_path) == [1, None]


@pytest.mark.parametrize(
    "text",
    [
        "def f(frame, db): return frame.query('a in @db')",
        "def f(frame, db): return [frame.query('a in @db') for _ in 'ab']",
        "def f(frame): return frame.query('mail == \"me@db.org\"')",
        "def f(model): return {'recall@db': model.eval()}",
        "POSTS = ['thanks @db'] * 1_000\ndef f(model): return model.eval()(POSTS)",
        "def f(frame):\n    'As @db said.'\n    return frame.query('a > 0')",
    ],
)
def test_what_only_looks_like_the_global_of_a_query_is_left_here(text: str) -> None:
    assert pack(cell(text, db=threading.Lock())["f"]).spec.payload


SHARING = """
    def make(total):
        def add(x):
            nonlocal total
            total += x
        return add, lambda: total
    add, read = make(0)
    def f(): return add(5) or read()
    """


def test_functions_that_share_a_variable_go_on_sharing_it(tmp_path: Path) -> None:
    function = cell(SHARING)["f"]
    for payload in (pack(function).spec.payload, encode(function).data):
        assert elsewhere(payload, "(f(), f())", tmp_path) == (5, 10)


@pytest.mark.parametrize(
    "hook",
    [
        "def __init_subclass__(cls, tag): super().__init_subclass__(); cls.tag = tag",
        "def __init_subclass__(cls, tag=None): super().__init_subclass__(); cls.tag = cls.name and tag",
    ],
)
def test_a_class_travels_whose_base_asks_more_of_it_than_an_empty_one_has(hook: str, tmp_path: Path) -> None:
    text = f"""
        import typing
        class Base(typing.Generic[typing.AnyStr]):
            {hook}
        class Csv(Base[str], tag="c"):
            name = "csv"
        def f():
            class Later(Base, tag="l"):
                name = "later"
            return Csv.tag, Later.tag, [each.__name__ for each in Base.__subclasses__()]
        """
    assert elsewhere(pack(cell(text)["f"]).spec.payload, "f()", tmp_path) == ("c", "l", ["Csv", "Later"])


def test_exit_and_the_streams_of_a_kernel_become_those_of_the_executor(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    kernel = types.SimpleNamespace(lock=threading.Lock(), write=len, flush=int)
    monkeypatch.setattr("sys.stdout", kernel)
    text = "import sys\ndef f(file=sys.stdout): return exit is sys.exit, file is sys.stdout"
    payload = pack(cell(text, exit=ZMQExitAutocall(kernel))["f"]).spec.payload
    assert elsewhere(payload, "f()", tmp_path) == (True, True)


def test_a_large_mapped_file_is_better_opened_where_the_function_runs(tmp_path):
    table = np.memmap(tmp_path / "table", "u1", "w+", shape=2 * CAPTURED_LARGE_BYTES)
    with pytest.warns(CapturedLargeValue, match=r"cb.ref\('table'\); or open its file inside the function"):
        pack(lambda: table[0], "first")
