"""What is compared of the figures, models and futures that notebooks show."""

from __future__ import annotations

import json
from collections import OrderedDict
from typing import Any

import numpy as np
import plotly.graph_objects as go
import pytest
from matplotlib.figure import Figure
from nbformat.v4 import new_output
from sklearn.feature_extraction.text import TfidfVectorizer
from sklearn.linear_model import Ridge
from sklearn.model_selection import GridSearchCV

from cloudburst_nb.content import content_of, pack_tree
from cloudburst_nb.packaging import pack
from cloudburst_nb.records.comparing import TAG, Row, compare
from cloudburst_nb.records.difference import EXACT, Tolerance
from cloudburst_nb.records.format import Cell, KeptFailure, KeptStep, Shown
from cloudburst_nb.records.outputs import shown_of
from cloudburst_nb.records.record import Record
from cloudburst_nb.sameness import fingerprint
from tests.test_comparing import record, returning
from tests.test_record_arrays import CLOSE, told


def showing(outputs: list[Shown], *tags: str) -> Record:
    found = record("cell")
    found.cells[0].outputs, found.cells[0].tags = outputs, [*tags]
    return found


def row(old: list[Shown], new: list[Shown], tolerance: Tolerance = EXACT, tags: tuple[str, ...] = ()) -> Row:
    return compare(showing(old), showing(new, *tags), tolerance).rows[0]


def displayed(bundle: dict[str, Any]) -> list[Shown]:
    return shown_of([new_output("display_data", bundle)])


def value(shown: Any, text: str) -> list[Shown]:
    return [Shown("value", text, pack_tree(content_of(shown).tree))]


# ---------------------------------------------------------------- figures


def heatmap(last: float, template: str = "plotly") -> Any:
    cells = np.zeros((20, 30))
    cells[1, 2] = last
    return go.Figure(go.Heatmap(z=cells), {"template": template})


def bundled(figure: Any) -> list[Shown]:
    return displayed(
        {"application/vnd.plotly.v1+json": json.loads(figure.to_json()) | {"config": id(figure)}}
    )


def test_a_figure_of_plotly_is_compared_by_its_data() -> None:
    expected = "['data'][0]['z'][1, 2]: 1.0 → 2.5 (1 of 600 elements differ, by at most 1.5)"
    assert row(bundled(heatmap(1)), bundled(heatmap(2.5))).details == (f"figure {expected}",)
    assert row(bundled(heatmap(1)), bundled(heatmap(1 + 1e-9, "none")), CLOSE).state == "same"


def test_so_is_one_that_a_function_returns() -> None:
    [difference] = told(heatmap(1), heatmap(2.5))
    assert difference.startswith(".data[0]['z'][1, 2]: 1.0 → 2.5")
    assert told(heatmap(1), heatmap(1 + 1e-9, "none"), CLOSE) == []


@pytest.mark.parametrize("odd", [[], {"layout": 1}, {"data": [{"bdata": "no", "dtype": "f8"}], "layout": {}}])
def test_what_only_says_that_it_is_of_plotly_is_compared_as_it_is(odd: Any) -> None:
    shown = displayed({"application/vnd.plotly.v1+json": odd})
    assert row(shown, shown).state == "same"
    assert row(shown, bundled(heatmap(1))).state == "different"


def test_a_script_is_said_not_to_be_compared() -> None:
    old, new = (displayed({"text/html": f"<script>draw({x})</script>"}) for x in (1, 2))
    assert row(old, new) == Row(1, "cell", "same", ("not compared but for its kind: text/html",))


def scattered(**options: Any) -> Figure:
    figure = Figure()
    figure.subplots().scatter([1, 2, 3], [1, 2, 3], **options)
    return figure


def test_colours_and_sizes_are_data_where_they_tell_points_apart() -> None:
    assert told(scattered(color=["r", "g", "r"]), scattered(color=["r", "g", "g"]))
    assert told(scattered(s=[1, 2, 3]), scattered(s=[1, 9, 3]))
    assert told(scattered(color="r", s=1), scattered(color=["g"] * 3, s=[2] * 3)) == []


def test_so_are_the_edges_of_hollow_points() -> None:
    assert told(*(scattered(facecolors="none", edgecolors=["r", "g", last]) for last in "rg"))


def test_shades_are_not() -> None:
    def surface(colour: str) -> Figure:
        figure, (x, y) = Figure(), np.mgrid[:3, :3]
        figure.add_subplot(projection="3d").plot_surface(x, y, x * y, color=colour)
        return figure

    red = surface("r")
    assert told(red, surface("b")) == told(red, red) == []


def test_colours_that_follow_from_values_do_not_depend_on_being_drawn() -> None:
    drawn = scattered(c=[1, 2, 3])
    drawn.draw_without_rendering()
    assert told(drawn, scattered(c=[1, 2, 3])) == []


# ---------------------------------------------------------------- what is another in each run


def searched(last: float) -> Any:
    return GridSearchCV(Ridge(), {"alpha": [1, 2]}, cv=2).fit(np.eye(6), [0, 1, 2, 3, 4, last])


def test_how_long_a_search_took_does_not_count() -> None:
    search = searched(5)
    assert told(search, searched(5)) == []
    assert any("mean_test_score" in each for each in told(search, searched(9)))
    assert search.refit_time_ > 0
    assert "mean_fit_time" in search.cv_results_


def test_it_does_for_a_function_that_captures_the_search() -> None:
    def made(search: Any) -> str:
        def seconds() -> Any:
            return search.refit_time_

        return fingerprint(pack(seconds))

    one = searched(5)
    before = made(one)
    one.refit_time_ += 1
    assert made(one) != before


def test_where_a_vectorizer_had_its_stop_words_does_not_count() -> None:
    one, other = (TfidfVectorizer(stop_words=["the"]).fit(["the cat"]) for _ in range(2))
    assert told(one, other) == []
    assert told(one, TfidfVectorizer(stop_words=["the"]).fit(["the dog"]))


def test_the_order_of_an_ordered_dict_counts() -> None:
    assert told(OrderedDict(a=1, b=2), OrderedDict(b=2, a=1)) == [
        "(order)[0]: 'a' → 'b'",
        "(order)[1]: 'b' → 'a'",
    ]


SUMMARIES = {
    "OLS": "Date:      Sat, {day} Jan 2027   AIC:   {aic}\nTime:          12:{minute}:43   BIC:   13.5",
    "its second": "Date:           2027-01-{day} 12:{minute} AIC:        {aic} ",
    "GEE": "Date:      Sat, {day} Jan 2027   Scale:   {aic}\nType: robust   Time:    12:{minute}:43",
    "VAR": "Date:      Sat, {day}, Jan, 2027\nTime:          12:{minute}:43\nBIC: {aic}",
}


class Summary:
    __module__ = "statsmodels.iolib.summary"

    def __init__(self, text: str) -> None:
        self.text = text

    def __str__(self) -> str:
        return self.text


@pytest.mark.parametrize("model", SUMMARIES)
def test_when_a_model_of_statsmodels_was_fitted_does_not_count(model: str) -> None:
    then, later, other = (
        SUMMARIES[model].format(day=at, minute=at, aic=aic) for at, aic in ((11, 0.5), (12, 0.5), (11, 0.6))
    )
    for now, state in ((later, "same"), (other, "different")):
        assert row([Shown("text", then)], [Shown("text", now)]).state == state
        assert bool(told([Summary(then)], [Summary(now)])) == (state == "different")


@pytest.mark.parametrize("text", ["Results\nTime:   01:0{}:00  (marathon)", "Date:    2020-01-01 12:0{}"])
def test_other_times_and_dates_do(text: str) -> None:
    assert row([Shown("text", text.format(0))], [Shown("text", text.format(1))]).state == "different"


class Relation:
    def __init__(self, alias: str) -> None:
        self._alias = alias


def test_a_cell_may_ask_for_its_text_to_be_compared() -> None:
    old, same, new = (
        value(Relation("x1"), "3 rows"),
        value(Relation("x2"), "3 rows"),
        value(Relation("x2"), "4 rows"),
    )
    assert row(old, same, tags=("compare-text",)).state == "same"
    assert compare(showing(old, "compare-text"), showing(same)).ok
    assert row(old, new, tags=("compare-text",)).details == ("value '3 rows' → '4 rows'",)


def test_a_difference_within_an_object_is_told_with_its_text_or_with_that_remedy() -> None:
    old, same, new = (
        value(Relation("x1"), "3 rows"),
        value(Relation("x2"), "3 rows"),
        value(Relation("x2"), "4 rows"),
    )
    assert row(old, new).details == ("value as text: '3 rows' → '4 rows'", "value ._alias: 'x1' → 'x2'")
    assert "'compare-text'" in row(old, same).details[-1]
    assert "reads as it did ('3 rows')" in row(old, same).details[-1]
    assert row(value([1], "[1]"), value([2], "[2]")).details == ("value [0]: 1 → 2",)


# ---------------------------------------------------------------- futures


def with_future(result: object, call: int = 1) -> Record:
    found = returning(None, result)
    found.calls[1].steps[0].failure = None
    found.cells = showing([Shown("value", "<future>", pack_tree("future"), call=call)]).cells
    return found


def test_a_future_is_compared_by_what_its_call_gave_and_printed() -> None:
    assert compare(with_future(0.9), with_future(0.4)).rows[0].details == ("value of the future: 0.9 → 0.4",)
    assert compare(with_future(0.9), with_future(0.9 + 1e-9), CLOSE).ok
    printing = with_future(0.9)
    printing.calls[1].steps[0].stdout = "done"
    assert compare(with_future(0.9), printing).rows[0].details == (
        "value of the future, stdout: '' → 'done'",
    )


def test_one_that_raises_now_is_another() -> None:
    raising = with_future(0.9)
    call = raising.calls[1]
    call.value, call.failure = None, KeptFailure("RemoteError", "no data", exception=call.value)
    assert compare(with_future(0.9), raising).rows[0].details == (
        "value of the future: no failure → RemoteError: no data",
    )


def test_one_that_had_not_ended_with_the_notebook_is_not() -> None:
    cancelled = with_future(0.9)
    cancelled.calls[1].value, cancelled.calls[1].failure = None, KeptFailure("CallCancelled", "")
    assert compare(with_future(0.9), cancelled).ok
    assert compare(with_future(0.9), with_future(0.4, call=7)).ok


def test_nor_is_one_whose_call_may_differ() -> None:
    then, now = with_future(0.9), with_future(0.4)
    for each in (then, now):
        each.cells.append(Cell(2, "clock()", "", [TAG], count=each.calls[1].cell))
    assert compare(then, now).ok


def test_a_failure_of_the_runtime_counts_by_its_kind_and_an_exception_without_its_addresses() -> None:
    def failing(kind: str, message: str, is_raised: bool = False) -> Record:
        found = with_future(0.9)
        call = found.calls[1]
        call.value, call.failure = (
            None,
            KeptFailure(kind, message, exception=call.value if is_raised else None),
        )
        return found

    lost = failing("ExecutorLost", "e1 has ended")
    assert compare(with_future(0.9), lost).rows[0].details == (
        "value of the future: no failure → ExecutorLost",
    )
    assert compare(lost, failing("ExecutorLost", "e2 has ended")).ok
    assert compare(*(failing("Error", f"<object at 0x7f000000000{at}>", True) for at in (1, 2))).ok


@pytest.mark.parametrize("node", [("f", 1, [], False), ("f", 1, None, True)], ids=["race", "batch"])
def test_what_a_race_or_a_batch_prints_does_not_count(node: Any) -> None:
    then, now = with_future(0.9), with_future(0.9)
    then.calls[1].nodes = now.calls[1].nodes = [node]
    now.calls[1].steps[0].stdout = "batch of 8"
    assert compare(then, now).ok


def test_nor_does_the_order_in_which_steps_have_ended() -> None:
    then, now = with_future(0.9), with_future(0.9)
    steps = [KeptStep(node, "e1", 0.0, 0.0, 0.0, "f", 1, stdout=str(node)) for node in (0, 1)]
    then.calls[1].steps, now.calls[1].steps = steps, steps[::-1]
    assert compare(then, now).ok


def test_figures_and_futures_are_not_compared_as_they_read_though_the_cell_asks_for_that() -> None:
    for then, now in (
        (with_future(0.9), with_future(0.4)),
        (showing(bundled(heatmap(1))), showing(bundled(heatmap(2)))),
    ):
        now.cells[0].tags = ["compare-text"]
        assert not compare(then, now).ok
