"""Each function finds a notebook's class as it has left it, whatever else has run."""

import pytest

import cloudburst_nb as cb
from cloudburst_runtime import editions
from cloudburst_runtime.mutables import Mutables
from tests import test_series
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


@pytest.mark.parametrize("copy", [True, False])
def test_what_an_object_brings_is_for_the_function_that_gets_it(notebook, copy):
    ask, old = (
        made(notebook, "ask", "lambda model: model.more()"),
        made(notebook, "old", "lambda: Model().heat()"),
    )
    exec("HEAT = 2\nModel.more = lambda self: self.heat()", notebook)
    cb.put("model", notebook["Model"]())
    for _ in range(3):
        assert (ask(cb.ref("model", copy=copy)).get(PATIENCE), old().get(PATIENCE)) == (2, 1)


def test_and_for_each_that_gets_it_without_a_copy(notebook):
    asks = [made(notebook, name, "lambda model: model.heat()") for name in ("one", "other")]
    old = made(notebook, "old", "lambda model: Model().heat()")
    notebook["HEAT"] = 2
    cb.put("model", notebook["Model"]())
    for ask in asks * 2:
        assert (ask(cb.ref("model", copy=False)).get(PATIENCE), old(None).get(PATIENCE)) == (2, 1)


def test_methods_see_what_their_function_puts_into_a_table():
    notebook = cell(
        """
        OPTIONS = {"pace": 1}
        class Walker:
            def speed(self): return OPTIONS["pace"]
        def tune(pace):
            OPTIONS["pace"] = pace
            return Walker().speed()
        """
    )
    read, tune = made(notebook, "read", "lambda _: Walker().speed()"), made(notebook, "tune", "tune")
    assert [each(n).get(PATIENCE) for n in (1, 2) for each in (tune, read)] == [1, 1, 2, 1]


def test_a_flag_stays_with_the_table_that_it_tells_of(notebook):
    text = """
        Model.loaded, Model.table = False, {}
        def look(key):
            if key and not Model.loaded:
                Model.loaded, Model.table[key] = True, 1
            return Model.table.get(key)
        """
    look = cell(text, Model=notebook["Model"])["look"]
    one, other = (cb.function(look, name=name) for name in ("one", "other"))
    assert [one(None).get(PATIENCE), other("k").get(PATIENCE), one("k").get(PATIENCE)] == [None, 1, 1]


def test_what_one_assigns_to_a_class_the_other_does_not_see():
    notebook = cell("class Settings: pace = 1\ndef tune(): Settings.pace = 9")
    read, tune = made(notebook, "read", "lambda: Settings.pace"), made(notebook, "tune", "tune")
    assert [each().get(PATIENCE) for each in (read, tune, read)] == [1, None, 1]


def test_members_of_an_enum_have_what_they_were_given():
    notebook = cell(
        """
        import enum, struct
        class Planet(enum.Enum):
            EARTH = HOME = (6, 7)
            def __init__(self, mass, radius): self.mass, self.codec = mass, struct.Struct("i")
        """
    )
    assert made(notebook, "given", "lambda planet: planet.mass")(notebook["Planet"].EARTH).get(PATIENCE) == 6


def test_what_members_were_given_is_a_part_of_the_edition():
    notebook = cell("import enum\nclass Planet(enum.Enum): EARTH = 1\nPlanet.EARTH.moons = 1")
    old = made(notebook, "old", "lambda: Planet.EARTH.moons")
    notebook["Planet"].EARTH.moons = 2
    new = made(notebook, "new", "lambda: Planet.EARTH.moons")
    assert [each().get(PATIENCE) for each in (old, new, old, new)] == [1, 2, 1, 2]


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
def test_a_class_that_uses_only_constants_is_shared(kind):
    text = f"{KINDS[kind]}\n    rate: float = 0.5\n    @property\n    def e(self): return math.e, BY"
    notebook = cell(f"import dataclasses, math, typing, msgspec\n{text}", editions=editions, BY={"m": [2.5]})
    question = "lambda: len(editions._classes[Model].editions)"
    assert [made(notebook, name, question)().get(PATIENCE) for name in ("one", "other")] == [1, 2]


def test_a_map_looks_once_at_the_tables_of_a_class_and_the_next_map_again(monkeypatch):
    notebook = cell("RATES = [1]\nclass Model:\n    def rate(self): return RATES[0]")
    rate, looks = made(notebook, "rate", "lambda model: model.rate()"), []
    look = Mutables.are_unchanged
    monkeypatch.setattr(Mutables, "are_unchanged", lambda self: looks.append(1) or look(self))
    for notebook["RATES"][0] in (1, 2):
        assert cb.gather(rate.map([notebook["Model"]()] * 100), timeout=PATIENCE) == notebook["RATES"] * 100
    assert 0 < len(looks) < 10


def test_no_call_of_a_map_sees_what_another_has_done_to_a_table():
    notebook = cell("SEEN = []\nclass Model:\n    def see(self, x): return SEEN.append(x) or SEEN")
    see = made(notebook, "see", "lambda model, x: model.see(x)")
    seen = cb.gather(see.map([notebook["Model"]()] * 200, range(200)), timeout=PATIENCE)
    assert seen == [[number] for number in range(200)]


@pytest.mark.parametrize("other", ["1", "cb.ref('one')"])
def test_a_map_does_not_pickle_its_lambdas_with_each_row(other):
    notebook = cell(test_series.NOTEBOOK, cb=cb)
    cb.put("one", 1)
    apply = made(notebook, "apply", "lambda f, x: f() + x")
    futures = apply.map([*map(notebook["closure"], range(99))], [eval(other)] * 99)
    assert cb.gather(futures, timeout=PATIENCE) == [*range(101, 200)]
    assert notebook["Counted"].times < 9


def test_a_global_tells_editions_apart_that_only_a_class_within_a_method_reads():
    text = """
        HEAT = 1
        class Model:
            def heat(self):
                class Config:
                    heat = HEAT
                return Config.heat
        """
    old = made(notebook := cell(text), "old", "lambda: Model().heat()")
    notebook["HEAT"] = 2
    new = made(notebook, "new", "lambda: Model().heat()")
    assert [each().get(PATIENCE) for each in (old, new, old, new)] == [1, 2, 1, 2]
