"""Each function finds a notebook's class as it was when that function was made, whatever else has run."""

import pytest

import cloudburst_nb as cb
from cloudburst_runtime import editions
from tests.packing import cell
from tests.processes.test_short_dags import as_one_task
from tests.processes.watching import PATIENCE

KINDS = {
    "plain": "class Model:",
    "dataclass": "@dataclasses.dataclass\nclass Model:",
    "named tuple": "class Model(typing.NamedTuple):",
    "struct": "class Model(msgspec.Struct):",
    "with a list": "class Model:\n    seen = []",
}


@pytest.fixture(scope="module", autouse=True)
def alone():
    with cb.up(executors=(1, 1)):
        yield


@pytest.fixture(params=KINDS.values(), ids=KINDS)
def notebook(request):
    text = f"{request.param}\n    rate = 1\n    def heat(self): return HEAT"
    return cell(f"import dataclasses, typing, msgspec\nHEAT = 1\n{text}", cb=cb)


def made(notebook, name, text):
    return cb.function(eval(text, notebook), name=name)


@pytest.mark.parametrize(
    ("change", "question"),
    [
        ("Model.rate = 2", "Model.rate"),
        ("HEAT = 2", "Model().heat()"),
        ("Model.new = 2", "getattr(Model, 'new', 1)"),
    ],
)
def test_an_older_function_and_a_newer_one_take_turns(notebook, change, question):
    old = made(notebook, "old", f"lambda: {question}")
    exec(change, notebook)
    new = made(notebook, "new", f"lambda: {question}")
    assert [each().get(PATIENCE) for each in (new, old, new, old)] == [2, 1, 2, 1]


def test_so_they_do_in_a_dag_that_is_one_task(notebook):
    old = made(notebook, "old", "lambda x: 10 * x + Model().heat()")
    notebook["HEAT"] = 2
    dag = cb.dag("both", old >> made(notebook, "new", "lambda x: 10 * x + Model().heat()"))
    assert as_one_task(lambda: dag(0)).get(PATIENCE) == 12


def test_methods_see_what_their_function_assigns(notebook):
    exec("def sweep(heat):\n    global HEAT\n    HEAT = heat\n    return Model().heat()", notebook)
    sweep, step = made(notebook, "sweep", "sweep"), made(notebook, "step", "lambda model: model.heat()")
    for heat in range(2, 6):
        assert (sweep(heat).get(PATIENCE), step(notebook["Model"]()).get(PATIENCE)) == (heat, 1)


def test_what_an_object_brings_holds_for_its_call_alone(notebook):
    ask = made(notebook, "ask", "lambda model: (model or [Model()])[0].heat()")
    notebook["HEAT"] = 2
    given = [notebook["Model"]()]
    assert [ask(each).get(PATIENCE) for each in [given, given, None] * 3] == [2, 2, 1] * 3


def test_a_call_on_top_of_its_caller_leaves_it_its_classes(notebook):
    outer = made(notebook, "outer", "lambda: (cb.get_function('inner')().get(), Model().heat())")
    notebook["HEAT"] = 2
    made(notebook, "inner", "lambda: Model().heat()")
    assert outer().get(PATIENCE) == (2, 1)


def test_instances_of_one_class_have_each_what_it_was_bound_with():
    notebook = cell(
        """
        class Scale:
            def __init__(self, factor):
                global FACTOR
                FACTOR = factor
            def factor(self): return FACTOR
            def run(self): return self.factor()
        """,
        FACTOR=None,
    )
    scales = [cb.function(notebook["Scale"], name=f"scale{n}").bind(n) for n in (2, 3)]
    assert [each().get(PATIENCE) for each in scales * 2] == [2, 3, 2, 3]


@pytest.mark.parametrize("kind", ["plain", "dataclass", "named tuple", "struct"])
def test_a_class_that_uses_no_variable_is_never_changed_to_and_fro(kind):
    text = f"{KINDS[kind]}\n    rate: float = 0.5\n    @property\n    def e(self): return abs(math.e)"
    notebook = cell(f"import dataclasses, math, typing, msgspec\n{text}", editions=editions)
    for name in ("one", "other"):
        assert made(notebook, name, "lambda: editions._classes[Model].differing")().get(PATIENCE) == set()
