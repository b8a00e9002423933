"""Classes of a notebook are pickled once, and nobody can tell but by the time that it takes."""

from __future__ import annotations

import gc
import pickle
import sys
import types
import weakref
from pathlib import Path
from typing import Any

import cloudpickle
import pytest

from cloudburst_runtime import definitions
from cloudburst_runtime.by_value import BY_VALUE, dumps_by_value
from cloudburst_runtime.values import decode, encode
from tests.packing import MODEL, cell, told, usual
from tests.test_growth import bytecodes

CLASSES = """
    import abc, collections, dataclasses, datetime, enum, functools, logging, math, pathlib, re, typing
    from numpy import mean, sqrt
    RATE = 2
    WORD, LOG, ROOT = re.compile("a+"), logging.getLogger("shop"), sqrt(2)

    class Shape(abc.ABC):
        @abc.abstractmethod
        def tell(self, how: collections.abc.Callable[[int], str]): ...

    @dataclasses.dataclass
    class Settings(Shape):
        path: pathlib.Path = pathlib.Path("data")
        since: datetime.datetime = datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC)
        def tell(self, how): LOG.info(WORD.match("a"), mean([ROOT]), sqrt(4))
        @functools.cached_property
        def rate(self): return RATE

    def scaled(x, by=1, *, plus=0):
        return RATE * by * x + plus

    def adding(more):
        return lambda self: more

    class Colour(enum.Enum):
        RED = 1

    class Base:
        unit = "m"
        extra = adding(1)

    @dataclasses.dataclass(frozen=True)
    class Item(Base):
        price: float
        colour: Colour | None = Colour.RED
        tags: list[str] = dataclasses.field(default_factory=list)
        @property
        def gross(self): return scaled(math.floor(self.price))
        @classmethod
        def late(cls): return LATE

    @dataclasses.dataclass(slots=True)
    class Order:
        items: typing.Optional[list[Item]]
        after: "Order | None" = None

    class Pair(typing.NamedTuple):
        left: int
        right: int = 2

    Old = collections.namedtuple("Old", "a b")

    class Plain(Base):
        def __init__(self): super().__init__(); self.x = 1
        def __repr__(self): return f"Plain({self.x})"
    """
VALUES = ["Item(1.5)", "Order([Item(1), Item(2)])", "Colour.RED", "Pair(1)", "Old(1, 2)", "Plain()"]


@pytest.fixture
def notebook() -> dict[str, Any]:
    return cell(CLASSES)


@pytest.mark.parametrize("text", [*VALUES, "Settings()"])
def test_a_class_is_not_pickled_again_with_each_object(notebook: dict[str, Any], text: str) -> None:
    value = eval(text, notebook)
    usual(value)
    whole = bytecodes(lambda: pickle.loads(dumps_by_value(value)))
    assert bytecodes(lambda: decode(encode(value))) < whole / 2
    assert type(decode(encode(value))) is type(value)


@pytest.mark.parametrize("text", ["Item(1.5), loss", "loss, Item(1.5)", "functools.partial(build, Pair(1))"])
def test_nor_beside_a_function_that_it_has_nothing_to_do_with(notebook: dict[str, Any], text: str) -> None:
    exec("def loss(x): return 0 if x is None else math.fabs(x)\ndef build(x): return Item(x)", notebook)
    value = eval(text, notebook)
    usual(value)
    whole = bytecodes(lambda: pickle.loads(dumps_by_value(value)))
    assert bytecodes(lambda: decode(encode(value))) < whole / 2


@pytest.mark.parametrize("order", ["A(), f", "f, A()"])
@pytest.mark.parametrize(
    ("text", "question"),
    [
        ("def f(): pass\nclass A:\n def get(self): return f", "a.get() == f"),
        ("def g(): pass\ndef f(): return g\nclass A: get = staticmethod(g)", "a.get == f()"),
        ("n = 0\ndef f():\n global n; n = 1\nclass A:\n def get(self): return n", "f() or a.get()"),
        ("t = []\ndef f(): t.append(1)\nclass A:\n def get(self): return t", "f() or a.get()"),
        ("t = ('a',)\ndef f(x): return x is t\nclass A: get = t", "f(a.get)"),
        ("class A: pass\ndef f(): return A", "f() is type(a)"),
    ],
)
def test_what_a_function_shares_with_a_class_stays_one(
    tmp_path: Path, text: str, question: str, order: str
) -> None:
    sent = usual(eval(order, cell(text)))
    both = "v := sorted(read(0), key=callable), a := v[0], f := v[1]"
    assert told([sent], f"{both}, {question}", tmp_path)


@pytest.mark.parametrize("texts", [VALUES, ["Settings()"]])
def test_who_has_never_seen_the_classes_reads_them_and_sends_them_on_as_they_came(
    notebook: dict[str, Any], tmp_path: Path, texts: list[str]
) -> None:
    values = [eval(text, notebook) for text in texts]
    sent = usual(values)
    encoded = "__import__('cloudburst_runtime.values').values.encode(read(0)).data"
    shown, back = told([sent], f"{encoded}, (repr(read(0)), {encoded})", tmp_path)
    assert shown == repr(values)
    for value in values:
        assert definitions.definition(type(value), pytest.fail).data in back


@pytest.mark.parametrize(
    ("change", "question", "answer"),
    [
        ("RATE = 5", "item.gross", 15),
        ("def scaled(x): return -x", "item.gross", -3),
        ("scaled.__defaults__ = (10,)", "item.gross", 60),
        ("scaled.__kwdefaults__['plus'] = 1", "item.gross", 7),
        ("scaled.__code__ = (lambda x, by, *, plus: 0).__code__", "item.gross", 0),
        ("LATE = 'now'", "item.late()", "now"),
        ("LATE = ['a list']", "item.late()", ["a list"]),
        ("Base.unit = 'km'", "item.unit", "km"),
        ("Item.__annotations__['new'] = int", "'new' in type(item).__annotations__", True),
        ("Item.more = 4", "item.more", 4),
        ("Base.extra.__closure__[0].cell_contents = 9", "item.extra()", 9),
        ("Base.extra.note = 'new'", "item.extra.note", "new"),
        ("Colour.shout = lambda self: self.name", "item.colour.shout()", "RED"),
    ],
)
def test_what_is_changed_goes_with_the_next_object(
    notebook: dict[str, Any], tmp_path: Path, change: str, question: str, answer: object
) -> None:
    order = eval("Order([Item(3)])", notebook)
    before = usual(order)
    exec(change, notebook)
    steps = f"read(0), read(0), item := read(1).items[0], {question}"
    assert told([before, encode(order).data], steps, tmp_path) == answer


@pytest.mark.parametrize(
    ("change", "question"),
    [
        ("RATE = 5", "item.rate == 5"),
        ("Settings.rate.func = lambda self: 7", "item.rate == 7"),
        ("Shape.register(range)", "issubclass(range, type(item).__base__)"),
    ],
)
def test_so_it_does_of_abstract_classes_and_cached_properties(
    notebook: dict[str, Any], tmp_path: Path, change: str, question: str
) -> None:
    before = usual(settings := notebook["Settings"]())
    exec(change, notebook)
    assert told([before, encode(settings).data], f"read(0), item := read(1), {question}", tmp_path)


def test_so_does_a_new_name(notebook: dict[str, Any], tmp_path: Path) -> None:
    usual(notebook["Plain"])
    notebook["Plain"].__name__ = "Thing"
    assert told([encode(notebook["Plain"]).data], "read(0).__name__", tmp_path) == "Thing"


def test_what_a_reader_did_to_the_class_is_undone_by_the_next_object(
    notebook: dict[str, Any], tmp_path: Path
) -> None:
    steps = "setattr(type(read(0)).__base__, 'unit', 'inch'), read(0).unit"
    assert told([usual(notebook["Item"](1))], steps, tmp_path) == "m"


def test_what_a_reader_added_to_the_class_goes_on_with_it(notebook: dict[str, Any], tmp_path: Path) -> None:
    encoded = "__import__('cloudburst_runtime.values').values.encode(read(0)).data"
    sent_on = told([usual(notebook["Item"](1))], f"setattr(type(read(0)), 'more', 4), {encoded}", tmp_path)
    assert told([sent_on], "read(0).more", tmp_path) == 4


@pytest.mark.parametrize("shared", ["[]", "object()", "lambda: 0", "'not set!'", "('all',)"])
def test_what_an_object_shares_with_its_class_stays_one(tmp_path: Path, shared: str) -> None:
    made = cell(f"""
        SHARED = {shared}
        class Holder:
            def __init__(self): self.held = SHARED
            def has_it(self): return self.held is SHARED
        """)
    assert told([usual(made["Holder"]())], "read(0).has_it()", tmp_path)


def test_classes_share_the_variables_that_they_assign(tmp_path: Path) -> None:
    made = cell("""
        count = 0
        class Reads:
            def get(self): return count
        class Writes:
            def bump(self):
                global count
                count += 1
        """)
    sent = usual([made["Reads"](), made["Writes"]()])
    assert told([sent], "both := read(0), both[1].bump(), both[0].get()", tmp_path) == 1


def test_classes_may_name_each_other(tmp_path: Path) -> None:
    made = cell("""
        def other(thing): return Egg() if type(thing) is Hen else Hen()
        class Hen:
            next = other
        class Egg:
            next = other
        """)
    assert told([usual(made["Hen"]())], "type(read(0).next().next()) is type(read(0))", tmp_path)


def test_a_class_that_changes_all_the_time_is_soon_left_alone(notebook: dict[str, Any]) -> None:
    item, apart = notebook["Plain"](), 0
    for count in range(2 * definitions.AGAIN_AFTER):
        notebook["Plain"].count = count
        apart += definitions.__name__.encode() in encode(item).data
    assert apart == definitions.TRIES_MAX + 2


def test_no_more_definitions_are_kept_than_may_be() -> None:
    for number in range(definitions.KEPT_MAX + 10):
        usual(type(f"Passing{number}", (), {})())
    assert 0 < len(definitions._sent) <= len(definitions._read) <= definitions.KEPT_MAX


@pytest.mark.parametrize(
    ("text", "question"),
    [
        ("class A: __all__ = []\nvalue = A(), A.__all__", "v[0].__all__ is v[1]"),
        ("import enum\nclass E(enum.Enum): A = [1]\nvalue = E.A, E.A.value", "v[0].value is v[1]"),
        ("h = lambda: 0\nclass A: f = h\nclass B(A): g = h\nvalue = B", "v.f is v.g"),
        ("h = lambda: 0\nh.n = 0\nclass A: f = h\nclass B: f = h\nvalue = A, B", "v[0].f is v[1].f"),
    ],
)
def test_what_can_be_changed_does_not_arrive_twice(tmp_path: Path, text: str, question: str) -> None:
    assert told([usual(cell(text)["value"])], f"v := read(0), {question}", tmp_path)


def test_a_class_whose_cell_has_run_again_is_let_go() -> None:
    """With it goes all that its methods have for globals: in an executor, what a function has captured."""
    first = weakref.ref(type(pickle.loads(usual(cell(MODEL)["Model"](1)))))
    usual(cell(MODEL)["Model"](1))
    gc.collect()
    assert first() is None


def test_what_many_classes_have_in_common_is_not_sent_with_each() -> None:
    base = type("Base", (), {"text": "x" * 10_000})
    value = [type(f"Sub{number}", (base,), {})() for number in range(30)]
    assert len(usual(value)) < 2 * len(dumps_by_value(value))


def test_a_class_that_another_thread_changes_meanwhile_is_not_remembered_so() -> None:
    cls: Any = type("Model", (), {"training": False})
    states = iter([True])

    def dumps(*_: object) -> bytes:
        cls.training = next(states, False)
        data, cls.training = b"%r" % cls.training, False
        return data

    definitions.definition(cls, dumps)
    assert definitions.definition(cls, dumps).data == b"False"


def test_a_module_that_is_to_go_by_value_from_now_on_does(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    module = types.ModuleType("only_here")
    exec("def one(): return 1", vars(module))
    monkeypatch.setitem(sys.modules, module.__name__, module)
    value = cell("class A:\n def get(self): return one()", one=module.one)["A"]()
    usual(value)
    cloudpickle.register_pickle_by_value(module)
    try:
        assert told([encode(value).data], "read(0).get()", tmp_path) == 1
    finally:
        cloudpickle.unregister_pickle_by_value(module)


def test_it_takes_no_more_beside_hundreds_of_modules(
    notebook: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    value, counts = notebook["Plain"](), []
    modules = [types.ModuleType(f"beside{number}") for number in range(300)]
    for module in modules:
        monkeypatch.setitem(sys.modules, module.__name__, module)
    for some in (modules, []):
        BY_VALUE.set(some)
        usual(value)
        counts.append(bytecodes(lambda: encode(value)))
    assert counts[0] < 1.1 * counts[1]


def test_a_class_that_comes_back_is_not_made_a_second_time() -> None:
    made = cell("""
        class Base:
            known = {}
            def __init_subclass__(cls): Base.known[cls.__name__] = cls
        class Sub(Base): ...
        """)
    decode(encode(made["Sub"]()))
    assert made["Base"].known == {"Sub": made["Sub"]}


def test_no_cache_outlasts_the_object_that_it_came_with(tmp_path: Path) -> None:
    """It would say that a set-up has run which the next object undoes, and nobody could clear it."""
    text = """
        import functools
        @functools.cache
        def set_up(): Job.weights = 6
        class Job:
            weights = None
            def go(self): return set_up() or self.weights
        """
    assert told([usual(cell(text)["Job"]())], "[read(0).go() for _ in range(3)]", tmp_path) == [6, 6, 6]


def test_a_notebook_that_only_reads_objects_of_its_class_goes_on_remembering_it(
    notebook: dict[str, Any],
) -> None:
    sent = usual(notebook["Item"](1))
    for _ in range(2 * definitions.TRIES_MAX):
        definitions.forget()
        first, second = (bytecodes(lambda: pickle.loads(sent)) for _ in range(2))
        assert second < first / 10


METHODS = """
    import types
    class Base:
        def tell(self): return "base"
    class Model(Base):
        def tell(self): return "model"
        @classmethod
        def make(cls): return cls.__name__
    class Heir(Base): pass
    model, heir = Model(), Heir()
    """


@pytest.mark.parametrize(
    "text",
    [
        "method = model.tell",
        "method = heir.tell",
        "method = model.make",
        "method = super(Model, model).tell",
        "method = heir.tell; Base.tell = lambda self: 'later'",
        "method = heir.tell; del Base.tell",
        "method = heir.tell; heir.tell = 5",
        "method = heir.kept = heir.tell",
        "method = Heir.kept = heir.tell",
        "method = types.MethodType(lambda self: 'other', heir)",
        "method = types.MethodType(bool, heir)",
    ],
)
def test_a_bound_method_arrives_with_its_own_function(tmp_path: Path, text: str) -> None:
    exec(text, names := cell(METHODS))
    assert told([usual(names["method"])], "read(0)()", tmp_path) == names["method"]()


def test_so_does_one_that_its_class_was_given_elsewhere(tmp_path: Path) -> None:
    steps = """model := read(0), exec("def tell(self): return 'there'", names := {"__name__": "__main__"}),
        setattr(type(model), "tell", names["tell"]),
        __import__("cloudburst_runtime.values").values.encode(model.tell).data"""
    model = cell(METHODS)["model"]
    assert pickle.loads(told([usual(model)], steps, tmp_path))() == "there"


def test_a_bound_method_keeps_what_it_captured_where_its_class_was_defined() -> None:
    names = cell("RATE = 2\nclass Model:\n def rate(self): return RATE")
    kept = usual(names["Model"]().rate)
    names["RATE"] = 3
    assert pickle.loads(kept)() == 2
