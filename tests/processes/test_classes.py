"""Stateful classes as cloud functions."""

from __future__ import annotations

import functools
import itertools
import json
import os
import pickle
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import msgspec
import pytest

import cloudburst_nb as cb
from cloudburst_nb import runtimes
from tests.packing import cell
from tests.processes.watching import eventually

pytestmark = pytest.mark.usefixtures("client")

LIMIT = 20.0


def test_structs_of_the_notebook_go_to_functions_and_come_back(client):
    class Job(msgspec.Struct):
        name: str
        sizes: list[int] = msgspec.field(default_factory=list)

        def total(self) -> int:
            return sum(self.sizes)

    @cb.function
    def grow(job):
        assert isinstance(job, Job)
        return Job(f"{job.name}, {job.total()} grown", [2 * size for size in job.sizes])

    for _ in range(2):
        assert grow(Job("a", [1, 2])).get(LIMIT) == Job("a, 3 grown", [2, 4])
    cb.put("job", Job("kept"))
    assert grow(cb.ref("job")).get(LIMIT) == Job("kept, 0 grown")
    assert type(cb.get("job")) is Job


def test_a_class_is_built_once_per_executor_and_keeps_its_state():
    @cb.function
    class Tally:
        def __init__(self, start, step=1):
            import uuid

            self.total, self.step, self.me = start, step, uuid.uuid4().hex

        def run(self, times=1):
            self.total += self.step * times
            return os.getpid(), self.me, self.total

    tally = Tally.bind(100, step=10)
    seen = [tally().get(LIMIT) for _ in range(12)]
    builds = {pid: me for pid, me, _ in seen}
    assert len({me for _, me, _ in seen}) == len(builds)
    for pid in builds:
        totals = [total for p, _, total in seen if p == pid]
        assert totals == [100 + 10 * (i + 1) for i in range(len(totals))]
    with pytest.raises(TypeError, match="bind"):
        Tally(1)


def test_a_thread_that_a_call_has_left_behind_is_told_that_its_library_serves_it_no_more(tmp_path):
    told = str(tmp_path / "told")  # a file, since the next call may run elsewhere

    @cb.function
    def leave(cloudburst):
        def refusal(ask):
            while True:  # it is served until the call is over, which is a moment after its result is there
                try:
                    ask()
                except Exception as error:
                    return f"{type(error).__name__}: {error}"

        def later():
            asks = (lambda: cloudburst.delete("calls/late"), lambda: cloudburst.progress(0.5))
            said = "\n".join(map(refusal, asks))
            with open(f"{told}.new", "w") as file:
                file.write(said)
            os.rename(f"{told}.new", told)

        threading.Thread(target=later).start()

    leave().get(LIMIT)
    eventually(lambda: os.path.exists(told))
    said = "RuntimeError: the user library serves a function while it runs, not afterwards"
    with open(told) as file:
        assert file.read().split("\n") == [said, said]


def test_functions_that_take_the_library_are_called_in_place_as_from_the_notebook():
    cb.put("calls/place", 5)

    @cb.function
    def read(cloudburst, key):
        return cloudburst.get(key)

    @cb.function
    class Keeps:
        def __init__(self, cloudburst, key):
            self.cloudburst, self.key = cloudburst, key

        def run(self, more):
            return self.cloudburst.get(self.key) + more

    @cb.function
    class Adds:
        def run(self, cloudburst, more):
            return cloudburst.get("calls/place") + more

    @cb.function(batching=True)
    def many(cloudburst, keys):
        return [cloudburst.get(key) for key in keys]

    @cb.function
    def down(cloudburst, count):
        return count + down(count - 1) if count else cloudburst.get("calls/place")

    keeps = Keeps.bind("calls/place")

    @cb.function
    def without():
        return read("calls/place"), keeps(1), Adds(2), many("calls/place"), down(3), read.__name__

    @cb.function
    def handing_on(cloudburst):
        return (
            read(cloudburst, "calls/place"),
            read("calls/place"),
            read(cloudburst=cloudburst, key="calls/place"),
        )

    for _ in range(6):  # on each executor, and again on an instance that was built before
        assert without().get(LIMIT) == (5, 6, 7, 5, 11, "read")
        assert handing_on().get(LIMIT) == (5, 5, 5)
    assert without.local() == (5, 6, 7, 5, 11, "read")
    assert handing_on.local() == (5, 5, 5)


def test_a_class_that_is_bound_twice_is_two_functions():
    @cb.function
    class Suffix:
        def __init__(self, suffix="?"):
            self.suffix = suffix

        def run(self, text):
            return text + self.suffix

    first = Suffix.bind("!")
    second = Suffix.bind("!!")
    assert second.name == "Suffix"
    assert [each("a").get(LIMIT) for each in (Suffix, first, second, first)] == ["a?", "a!", "a!!", "a!"]
    third = Suffix.bind("…")
    shout = cb.function(str.upper, name="shout")
    dags = [cb.dag(f"ends{number}", each >> shout) for number, each in enumerate((first, second, third))]
    assert [dag("a").get(LIMIT) for dag in dags] == ["A!", "A!!", "A…"]
    assert cb.get_function("Suffix")("b").get(LIMIT) == "b…"


def test_functions_that_one_definition_makes_each_keep_what_they_captured():
    def times(factor):
        @cb.function
        def scale(x):
            return factor * x

        return scale

    def use(functions):
        return [each(10).get(LIMIT) for each in functions]

    scales, powers = [times(factor) for factor in (1, 2, 3)], []
    assert use(scales) == use(scales) == [10, 20, 30]
    assert (scales[-1].name, cb.get_function("scale")(1).get(LIMIT)) == ("scale", 3)
    assert cb.dag("scales", scales[0] >> scales[1] >> scales[2])(1).get(LIMIT) == 6
    for exponent in (1, 2):

        @cb.function
        def raised(x, exponent=exponent):
            return x**exponent

        powers.append(raised)
    assert use(powers) == [10, 100]
    assert use([cb.function(functools.partial(pow, base)) for base in (1, 2)]) == [1, 1024]


class Scale:
    def __init__(self, factor):
        self.factor = factor

    def run(self, x):
        return self.factor * x


@pytest.mark.parametrize("kind", ["class", "function"])
def test_dags_that_a_loop_makes_are_said_to_run_the_last_of_what_it_has_made(kind):
    make = cb.function(Scale).bind if kind == "class" else lambda k: cb.function(functools.partial(pow, k))
    with pytest.warns(RuntimeWarning, match=r"earlier DAG was given another .* before the first DAG") as said:
        dags = [cb.dag(f"{kind}{factor}", make(factor)) for factor in (10, 20)]
    assert ([dag(1).get(LIMIT) for dag in dags], said[0].filename) == ([20, 20], __file__)
    made = [make(factor) for factor in (30, 40)]
    dags = [cb.dag(dag.name, each) for dag, each in zip(dags, made, strict=True)]
    assert [dag(1).get(LIMIT) for dag in dags] == [30, 40]


def test_so_are_those_of_one_cell(monkeypatch):
    monkeypatch.setattr(runtimes, "cell_now", lambda: 7)
    scale = cb.function(Scale)
    cb.dag("first", scale.bind(1))
    with pytest.warns(RuntimeWarning, match="earlier DAG was given another 'Scale'"):
        cb.dag("second", scale.bind(2))


def times(factor):
    def multiplied(x):
        return factor * x

    return multiplied


def test_a_dag_keeps_the_function_of_one_thread_while_another_makes_its_own():
    def dag_of(factor):
        return cb.dag(f"times{factor}", cb.function(times(factor)))

    with ThreadPoolExecutor(1) as one, ThreadPoolExecutor(1) as other:
        dags = [pool.submit(dag_of, factor).result() for pool, factor in ((one, 2), (other, 3))]
    assert [dag(1).get(LIMIT) for dag in dags] == [2, 3]
    for dag in dags:
        cb.delete_dag(dag.name)
    assert cb.function(times(5)).name == "multiplied"


@pytest.mark.parametrize("step", ["_define", "_adopt"])
def test_no_thread_takes_the_name_while_a_client_registers(step, client, monkeypatch):
    def look():
        if is_free := runtimes.state.lock.acquire(blocking=False):
            runtimes.state.lock.release()
        return is_free

    def watched(*args):
        free.append(pool.submit(look).result())
        real(*args)

    free, real = [], getattr(client, step)
    monkeypatch.setattr(client, step, watched)
    with ThreadPoolExecutor(1) as pool:
        client.dag("watched", client.function(times(2)))
    client.delete_dag("watched")
    assert set(free) == {False}


@pytest.mark.parametrize("inherits", [False, True])
def test_classes_that_a_function_makes_exist_side_by_side_unless_they_are_given_a_name(inherits):
    def make(by, **options):
        class Own:
            def run(self, x):
                return by * x

        class Heir(Scale):
            def __init__(self):
                super().__init__(by)

        return cb.function(Heir if inherits else Own, **options)

    assert [each(1).get(LIMIT) for each in [make(2), make(3)]] == [2, 3]
    assert [each(1).get(LIMIT) for each in [make(2, name="named"), make(3, name="named")]] == [3, 3]


def test_what_a_cloud_function_makes_does_not_replace_its_namesake_elsewhere():
    @cb.function
    def job(factor):
        return cb.function(times(factor))(1).get()

    double = cb.function(times(2))
    assert [each.get(LIMIT) for each in job.map(range(40))] == list(range(40))
    assert double(1).get(LIMIT) == 2


def test_what_has_captured_nothing_keeps_its_name_there():
    @cb.function
    def builds():
        @cb.function
        def plus(x, y):
            return x + y

        return cb.dag("built", functions=["plus"], edges=[])(plus=[1, 2]).get()

    assert builds().get(LIMIT) == 3


def test_helpers_of_one_name_in_two_functions_and_the_notebook_are_three():
    def plus(x):
        @cb.function
        def helper(y):
            return y + 1

        return helper(x).get()

    def hundredfold(x):
        @cb.function
        def helper(y):
            return y * 100

        return helper(x).get()

    @cb.function
    def helper(y):
        return "the notebook's"

    both = cb.function(plus), cb.function(hundredfold)
    futures = [each(x) for x in range(20) for each in both]
    assert cb.gather(futures, timeout=LIMIT) == [y for x in range(20) for y in (x + 1, x * 100)]
    asks = cb.function(lambda: cb.get_function("helper")(0).get(), name="asks")
    assert {helper(0).get(LIMIT), *cb.gather([asks() for _ in range(8)], timeout=LIMIT)} == {"the notebook's"}


def test_a_lambda_that_a_call_has_named_is_its_own_and_has_that_name_too():
    outer = cb.function(lambda i: cb.function(lambda y: y + i, name="add")(0).get(), name="outer")
    assert cb.gather(outer.map(range(40)), timeout=LIMIT) == list(range(40))
    assert cb.get_function("add")(0).get(LIMIT) in range(40)


def test_a_function_finds_by_name_what_it_has_made():
    @cb.function
    def finds(by):
        @cb.function
        def scaled(x):
            return by * x

        return cb.get_function("scaled")(2).get()

    assert [finds(by).get(LIMIT) for by in (3, 4)] == [6, 8]
    assert cb.gather(finds.map(range(40)), timeout=LIMIT) == list(range(0, 80, 2))


def test_what_an_earlier_call_has_made_is_not_found_by_a_later_one():
    def work():
        @cb.function
        def score():
            return "inner"

        return score().get()

    cb.gather([cb.function(work)() for _ in range(4)], timeout=LIMIT)
    cb.function(lambda: "the notebook's", name="score")
    later = cb.function(lambda: cb.get_function("score")().get(), name="work")
    assert set(cb.gather([later() for _ in range(8)], timeout=LIMIT)) == {"the notebook's"}


def test_in_a_dag_of_a_call_its_functions_have_their_bare_names():
    @cb.function
    def builds(by):
        @cb.function
        def squared(x):
            return x * x

        scaled = cb.function(lambda factor, x: by * factor * x, name="scaled")
        return cb.dag("built", squared >> scaled)(squared=[3], scaled=[2]).get(), cb.up().call(
            "squared", (2,)
        ).get()

    assert builds(5).get(LIMIT) == (90, 4)


def test_a_call_rolls_back_to_the_version_that_it_was_told():
    @cb.function
    def deploys():
        good = cb.function(lambda: "good", name="deployed").version
        bad = cb.up().function(lambda: "bad", name="deployed")
        assert list(bad.versions())[-2:] == [good, bad.version] == [good, good + 1]
        bad.rollback(good)

    for earlier in ("first", "second"):
        cb.function(lambda earlier=earlier: earlier, name="deployed")
    deploys().get(LIMIT)
    assert cb.get_function("deployed")().get(LIMIT) == "good"


def test_namesakes_that_one_call_makes_are_two_in_a_dag_and_a_redefinition_is_followed():
    @cb.function
    def builds():
        class One:
            def step(x):
                return x + 1

        class Other:
            def step(x):
                return x * 10

        def last(x):
            return x

        built = cb.dag("built", cb.function(One.step) >> cb.function(Other.step) >> cb.function(last))
        before = built(1).get()

        @cb.function
        def last(x):
            return -x

        return before, built(1).get()

    assert builds().get(LIMIT) == (20, -20)


def test_an_instance_finds_by_name_what_its_init_has_made():
    class Keeper:
        def __init__(self):
            @cb.function
            def of_init(x):
                return x + 1

        def run(self, x):
            return cb.get_function("of_init")(x).get()

    keeper = cb.function(Keeper)
    assert [keeper(x).get(LIMIT) for x in range(3)] == [1, 2, 3]


def test_a_copy_that_a_call_has_made_is_its_own():
    job = cb.function(lambda i: cb.function(times(i)).copy("x" * 250)(1).get(), name="job")
    assert cb.gather(job.map(range(40)), timeout=LIMIT) == list(range(40))


def test_an_expression_may_bind_a_class_twice():
    scale, negate = cb.function(Scale), cb.function(lambda x: -x, name="negate")
    written = scale.bind(2) >> negate >> scale.bind(5)
    twice = cb.dag("twice", written)
    assert (twice(1).get(LIMIT), repr(written)) == (-10, " >> ".join(twice.functions))


def test_dags_follow_a_class_that_another_cell_binds_anew_or_edits(monkeypatch):
    monkeypatch.setattr(runtimes, "cell_now", itertools.count(1).__next__)
    text = "class Shift:\n def __init__(self, by): self.by = by\n def run(self, x): return x {} self.by"
    shift = cb.function(cell(text.format("+"))["Shift"])
    model = shift.bind(1)
    one, other = cb.dag("one", model), cb.dag("other", model)
    shift.bind(2)
    assert (one(10).get(LIMIT), other(10).get(LIMIT)) == (12, 12)
    one = cb.dag("one", cb.function(cell(text.format("-"))["Shift"]).bind(3))
    assert (one(10).get(LIMIT), other(10).get(LIMIT)) == (7, 7)


def test_functions_that_have_only_their_names_in_common_are_two():
    class Negate:
        def run(self, x):
            return -x

    made = [cb.function(each) for each in (json.dumps, pickle.dumps, Scale(2).run, Negate().run)]
    assert [each(1).get(LIMIT) for each in made] == ["1", pickle.dumps(1), 2, -1]


@pytest.mark.parametrize("decorate", [functools.cache, lambda f: functools.wraps(f)(lambda x: f(x))])
def test_a_cloud_function_travels_under_a_decorator(decorate):
    inner = decorate(cb.function(lambda x: x + 1, name="inner"))
    assert cb.function(lambda x: inner(x), name="outer")(1).get(LIMIT) == 2


def test_a_function_that_is_registered_again_is_a_new_version_of_itself():
    offset = 1

    def shift(x):
        return x + offset

    def define(text):
        exec(text, defined := {"cb": cb})
        return defined["edited"]

    first, offset = cb.function(shift), 2
    assert (cb.function(shift)(1).get(LIMIT), first(1).get(LIMIT)) == (3, 3)
    named = [cb.function(lambda x, by=by: x + by, name="named") for by in (1, 2)]
    assert [each(1).get(LIMIT) for each in named] == [3, 3]
    cell = "@cb.function\ndef edited(): return "
    assert [each().get(LIMIT) for each in [define(f"{cell}1"), define(f"{cell}2")]] == [2, 2]


def test_a_function_may_have_the_name_that_a_bound_class_was_given():
    @cb.function
    class Shift:
        def __init__(self, by):
            self.by = by

        def run(self, x):
            return x + self.by

    first, second = Shift.bind(10), Shift.bind(20)
    assert (first(1).get(LIMIT), second(1).get(LIMIT)) == (11, 21)
    mine = cb.function(lambda x: "mine", name=first.name)
    assert (first(1).get(LIMIT), mine(1).get(LIMIT)) == (11, "mine")


@pytest.mark.parametrize("default", [(), (7,)])
def test_what_a_class_was_bound_to_stays_when_its_cell_is_run_again(default):
    def define():
        def init(self, factor):
            self.factor = factor

        init.__defaults__ = default
        return cb.function(type("Again", (), {"__init__": init, "run": lambda self, x: self.factor * x}))

    tenfold = define().bind(10)
    assert tenfold(1).get(LIMIT) == 10
    again = define()
    assert tenfold(1).get(LIMIT) == 10
    assert again.bind(100)(1).get(LIMIT) == 100
    assert tenfold(1).get(LIMIT) == 10


def test_a_class_gets_the_library_in_init_and_in_run():
    cb.put("calls/base", 40)

    @cb.function
    class Offset:
        def __init__(self, cloudburst):
            self.base = cloudburst.get("calls/base")

        def run(self, cloudburst, x):
            return self.base + x, cloudburst.get("calls/base")

    assert Offset(2).get(LIMIT) == (42, 40)


def test_a_class_may_keep_the_library_that_its_init_got():
    cb.put("calls/kept", 1)

    @cb.function
    class Keeper:
        def __init__(self, cloudburst):
            self.store = cloudburst

        def run(self, x):
            return self.store.get("calls/kept") + x

    assert [Keeper(x).get(LIMIT) for x in range(10)] == list(range(1, 11))


def test_an_exception_in_init_is_the_calls_and_the_next_call_builds_again():
    @cb.function
    class Fragile:
        def __init__(self, cloudburst):
            if cloudburst.get("calls/fragile") is None:
                raise LookupError("no model yet")

        def run(self):
            return "built"

    with pytest.raises(LookupError, match="no model yet"):
        Fragile().get(LIMIT)
    cb.put("calls/fragile", 1)
    assert Fragile().get(LIMIT) == "built"


def test_what_an_instance_does_when_it_is_built_does_not_depend_on_the_level_of_the_first_call():
    @cb.function
    class Announced:
        def __init__(self, cloudburst):
            self.cloudburst = cloudburst
            cloudburst.put("classes/built", 1, lattice="counter")

        def run(self):
            self.cloudburst.put("classes/undone", 1)
            raise ArithmeticError(self.cloudburst.consistency)

    with pytest.raises(ArithmeticError, match="atomic"):
        Announced.bind()(consistency="atomic").get(LIMIT)
    assert (cb.get("classes/built"), cb.get("classes/undone", None)) == (1, None)


def test_an_instance_that_waits_while_it_is_built_is_given_up_at_any_level():
    @cb.function
    class Patient:
        def __init__(self, cloudburst):
            cloudburst.put("classes/patient", "waits")
            cloudburst.recv(None)

        def run(self): ...

    future = Patient.bind()(consistency="dsc")
    eventually(lambda: cb.get("classes/patient", None) == "waits")
    eventually(lambda: any(executor.running for executor in cb.status().executors))
    future.cancel()
    eventually(lambda: not any(executor.running for executor in cb.status().executors))


def test_the_first_call_of_an_instance_begins_where_the_others_do_wherever_its_init_went():
    @cb.function
    class Wanderer:
        def __init__(self):
            os.chdir("/")

        def run(self):
            return os.getcwd()

    assert {Wanderer().get(LIMIT) for _ in range(4)} == {os.getcwd()}


def test_threads_of_a_function_share_one_instance_of_a_class_that_it_calls():
    @cb.function
    class Tally:
        def __init__(self):
            time.sleep(0.05)
            self.seen = []

        def run(self, item):
            self.seen.append(item)
            return len(self.seen)

    @cb.function
    def in_threads():
        from concurrent.futures import ThreadPoolExecutor

        with ThreadPoolExecutor(4) as threads:
            list(threads.map(Tally, range(4)))
        return Tally(4)

    assert in_threads().get(60) == 5


def test_a_cell_that_is_run_again_undoes_a_patch_of_its_class(monkeypatch):
    def defined():
        cell = {"__name__": "__main__"}
        exec("class Patched: pass", cell)
        monkeypatch.setattr(sys.modules["__main__"], "Patched", cell["Patched"], raising=False)
        return cell["Patched"]

    look = cb.function(lambda each: getattr(each, "extra", None), name="look")
    first = defined()
    assert look(first()).get(60) is None
    first.extra = "patched"
    assert look(first()).get(60) == "patched"
    assert look(defined()()).get(60) is None
