"""Single calls: what goes in and comes out, and who may call what."""

from __future__ import annotations

import asyncio
import copy
import functools
import inspect
import os
import signal
import threading

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb.coroutines import completed
from tests.packing import cell

pytestmark = pytest.mark.usefixtures("client")

LIMIT = 20.0


@cb.function
def is_even(n):
    return True if n == 0 else is_odd(n - 1)


@cb.function
def is_odd(n):
    return False if n == 0 else is_even(n - 1)


def test_arguments_arrive_by_position_by_name_and_by_default():
    @cb.function
    def collect(a, b=2, *rest, c=3, **more):
        return a, b, rest, c, more

    assert collect(1).get(LIMIT) == (1, 2, (), 3, {})
    assert collect(1, 5, 6, 7, c=8, d=9).get(LIMIT) == (1, 5, (6, 7), 8, {"d": 9})
    assert collect(b=1, a=0).get(LIMIT) == (0, 1, (), 3, {})


def test_each_call_draws_on_a_figure_of_its_own_which_pyplot_keeps_nowhere():
    @cb.function
    def draw(n):
        from matplotlib import pyplot

        pyplot.switch_backend("agg")
        pyplot.plot(range(n))
        return pyplot.gcf()

    from matplotlib import pyplot

    figures = [draw(n).get(LIMIT) for n in range(2, 10)]  # more calls than executors
    assert [len(figure.axes[0].lines) for figure in figures] == [1] * len(figures)
    assert pyplot.get_fignums() == []


def test_a_figure_that_a_function_shows_comes_with_its_call_and_can_be_returned_too(monkeypatch):
    monkeypatch.setenv("MPLBACKEND", "module://matplotlib_inline.backend_inline")  # as in a notebook

    @cb.function
    def draw():
        from matplotlib import pyplot

        pyplot.switch_backend(os.environ["MPLBACKEND"])  # another test may have chosen one here
        figure, axes = pyplot.subplots()
        axes.plot([1, 2])
        pyplot.show()
        return figure, pyplot.get_fignums(), os.environ["MPLBACKEND"]

    for future in (draw(), cb.dag("drawn", [draw])()):
        figure, still_open, told = future.get(LIMIT)
        assert (len(figure.axes[0].lines), still_open, future.stdout) == (1, [], "")
        assert told == os.environ["MPLBACKEND"]  # programs that user code starts may lack what we have
        assert [data[:4] for data in future.figures] == [b"\x89PNG"]
        assert future.figures[0]._repr_png_() == future.figures[0]  # a notebook shows it
        assert "PNG" not in repr(future.figures)
        assert future._repr_html_().count('alt="figure"') == 1


def test_a_function_may_use_the_display_that_notebooks_have_without_an_import(monkeypatch):
    monkeypatch.setattr("builtins.display", print, raising=False)

    @cb.function
    def report():
        from matplotlib.figure import Figure
        from PIL import Image

        class Markdown:
            def _repr_markdown_(self):
                return "**done**"

        display("a", [1], display_id=True).update(Markdown())  # noqa: F821
        display(Figure(), Image.new("L", (1, 1)), clear=True)  # noqa: F821

    (future := report()).get(LIMIT)
    assert future.stdout == "'a'\n[1]\n**done**\n"
    assert [data[:4] for data in future.figures] == [b"\x89PNG"] * 2


def test_a_dataclass_within_a_function_knows_what_is_no_field_though_annotations_are_texts():
    text = """
        from __future__ import annotations
        import dataclasses
        from typing import ClassVar
        def made():
            @dataclasses.dataclass
            class Config:
                count: ClassVar[int] = 3
                _: dataclasses.KW_ONLY
                size: int = 1
            return [(field.name, field.kw_only) for field in dataclasses.fields(Config)]
        """
    assert cb.function(cell(text)["made"])().get(LIMIT) == [("size", True)]


def test_local_passes_for_the_function_where_a_library_names_copies_or_sends_it():
    @cb.function
    def line(x, slope=2):
        return slope * x

    assert (line.local.__name__, str(inspect.signature(line.local))) == ("line", "(x, slope=2)")
    assert "here and now" in line.local.__doc__
    assert type("Model", (), {"predict": line.local})().predict(3) == 6
    assert copy.deepcopy([line.local])[0](3) == copy.copy(line.local)(3) == 6
    assert cb.function(lambda f: f(3), name="apply")(line.local).get(LIMIT) == 6
    assert cb.function(functools.partial(line.local, slope=5), name="steep")(3).get(LIMIT) == 15
    assert "cloudburst" not in inspect.signature(cb.function(lambda cloudburst: 0, name="f").local).parameters


def test_a_copy_of_a_cloud_function_is_one():
    pid = cb.function(os.getpid)
    assert copy.copy(pid) is copy.deepcopy([pid])[0] is pid


def test_a_parameter_may_be_named_self():
    @cb.function
    def named(self, x=1):
        return self, x

    @cb.function
    class Named:
        def __init__(this, self):
            this.given = self

        def run(this, self):
            return this.given, self

    bound = Named.bind(self=3)

    @cb.function
    def inside():
        return bound(self=4)

    assert named(self=2).get(LIMIT) == named.local(self=2) == (2, 1)
    assert bound(self=4).get(LIMIT) == bound.local(self=4) == inside().get(LIMIT) == (3, 4)


def test_a_class_may_inherit_from_a_cloud_class():
    @cb.function
    class Tariff:
        def __init__(self, base):
            self.base = base

        def run(self, hours):
            return self.base + self.rate() * hours

        def rate(self):
            return 2

    @cb.function
    class Nightly(Tariff):
        def __init__(self):
            super().__init__(10)

        def rate(self):
            return super().rate() / 2

    @cb.function
    class Free(Nightly):
        def rate(self):
            return 0

    assert [rate(4).get() for rate in (Tariff.bind(5), Nightly, Free)] == [13, 14, 10]
    assert Nightly.local(4) == 14


@pytest.mark.parametrize(
    "value", [None, (), (1, 2), [], [1, 2], b"", {"k": {1, 2}}, float("inf"), "ü", range(3), {1: (2,)}]
)
def test_a_value_comes_back_as_it_went(value):
    @cb.function
    def echo(x):
        return x

    back = echo(value).get(LIMIT)
    assert back == value
    assert type(back) is type(value)


@pytest.mark.parametrize("shape", [(1280,), (1000, 1048)], ids=["10 KB", "8 MB"])
def test_an_array_travels_in_and_out_and_arrives_writable(shape):
    @cb.function
    def double(x):
        x *= 2
        return x

    array = np.arange(np.prod(shape), dtype=np.float64).reshape(shape)
    back = double(array).get(LIMIT)
    np.testing.assert_array_equal(back, array * 2)
    assert array[(0,) * array.ndim] == 0
    assert array.flat[1] == 1, "the caller's array is not touched"


def test_an_array_of_the_store_is_read_only_and_shared_by_nobody_else():
    array = np.zeros(200_000)
    cb.put("calls/zeros", array)

    @cb.function
    def spoil(x):
        try:
            x[0] = 1
        except ValueError:
            return "read-only"
        return "written"

    assert spoil(cb.ref("calls/zeros")).get(LIMIT) == "read-only"
    with pytest.raises(ValueError, match="read-only"):
        cb.get("calls/zeros")[0] = 1


def test_an_argument_that_a_call_changed_is_not_seen_by_the_next_call():
    @cb.function
    def append(into=[]):  # noqa: B006
        into.append(1)
        return len(into)

    given = [0]
    assert [append(given).get(LIMIT) for _ in range(3)] == [2, 2, 2]
    assert given == [0]


def test_lambdas_closures_partials_and_builtins_are_functions_like_others():
    offset = 10

    def shifted(x):
        return x + offset

    assert cb.function(lambda x: -x, name="negate")(3).get(LIMIT) == -3
    assert cb.function(shifted)(1).get(LIMIT) == 11
    assert cb.function(functools.partial(shifted, 5), name="fifteen")().get(LIMIT) == 15
    assert cb.function(len, name="length")([1, 2]).get(LIMIT) == 2
    offset = 20
    assert cb.get_function("shifted")(1).get(LIMIT) == 11, "captured as of registration"


def test_a_coroutine_function_runs_to_its_end():
    async def twice(x):
        return 2 * x

    @cb.function
    async def slowly(x):
        await asyncio.sleep(0.01)
        return (await asyncio.gather(*(twice(x) for _ in range(2))))[1]

    async def in_a_notebook():
        return slowly.local(4)

    assert slowly(4).get(LIMIT) == slowly.local(4) == asyncio.run(in_a_notebook()) == 8


def test_a_coroutine_function_runs_locally_as_in_an_executor():
    @cb.function
    async def reads(cloudburst, key):
        if key is None:
            raise LookupError("no key")
        await asyncio.sleep(0)
        return is_even(2), cloudburst.consistency

    async def in_a_notebook(key):
        with cb.session("mk"):
            return reads.local(key)

    assert reads.local("k") == (True, "lww")
    assert asyncio.run(in_a_notebook("k")) == (True, "mk")
    for run in (reads.local, lambda key: asyncio.run(in_a_notebook(key))):
        with pytest.raises(LookupError, match="no key") as caught:
            run(None)
        assert caught.value.__context__ is None


def test_an_interrupt_cancels_what_runs_locally_beside_an_event_loop():
    begun, cancelled = threading.Event(), threading.Event()

    async def sleeps():
        begun.set()
        try:
            await asyncio.sleep(60)
        finally:
            cancelled.set()

    async def in_a_notebook():
        threading.Thread(target=lambda: begun.wait() and os.kill(os.getpid(), signal.SIGALRM)).start()
        completed(sleeps(), asyncio.run)

    def interrupt(*_):
        raise KeyboardInterrupt

    before = signal.signal(signal.SIGALRM, interrupt)
    try:
        with pytest.raises(KeyboardInterrupt):
            asyncio.run(in_a_notebook())
    finally:
        signal.signal(signal.SIGALRM, before)
    assert cancelled.wait(LIMIT)


def test_functions_of_a_cell_call_each_other_in_place():
    assert is_even(10).get(LIMIT) is True
    assert is_odd(10).get(LIMIT) is False
    assert is_even.local(3) is False


def test_the_library_is_handed_on_in_place_and_locally_alike():
    @cb.function
    def read(cloudburst, key):
        return cloudburst.get(key)

    @cb.function
    def follow(cloudburst, key, hops):
        return key if hops == 0 else follow(cloudburst, read(cloudburst, key), hops - 1)

    cb.put("calls/hop", "calls/hop/2")
    cb.put("calls/hop/2", "the end")
    assert follow("calls/hop", 2).get(LIMIT) == follow.local("calls/hop", 2) == "the end"


def test_a_function_may_use_what_is_defined_below_it():
    @cb.function
    def first(x):
        return second(x) + 1

    def second(x):
        return 10 * x

    assert first(2).get(LIMIT) == 21


def test_a_function_with_a_first_parameter_cloudburst_gets_the_library():
    @cb.function
    def who(cloudburst, x):
        return cloudburst.getid(), cloudburst.get_id(), cloudburst.consistency, x

    mine, again, level, x = who(7).get(LIMIT)
    assert (mine, level, x) == (again, "lww", 7)
