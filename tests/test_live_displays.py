"""Live displays without a notebook: what they show, when they look, and what their buttons do."""

from __future__ import annotations

import gc
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from types import SimpleNamespace
from typing import Any

import IPython.display
import pytest

from cloudburst_nb.display.html import printed
from cloudburst_nb.widgets import cards, showing
from cloudburst_nb.widgets.showing import Display, Displays
from cloudburst_runtime.errors import FunctionNotFound
from cloudburst_runtime.messages import Failure, Result
from tests.processes.watching import eventually
from tests.showing import Shell, done, future, read, running


class Handle:
    """A display in a cell, whose contents can be exchanged."""

    def __init__(self, bundle: dict[str, Any]) -> None:
        self.bundles = [bundle]

    def update(self, bundle: dict[str, Any], raw: bool) -> None:
        assert raw
        self.bundles.append(bundle)

    @property
    def html(self) -> str:
        return str(self.bundles[-1]["text/html"])


class Counter(cards.Simple):
    """A card that shows a number."""

    period_s = 0.2

    def __init__(self) -> None:
        self.number = 0
        self.ended = False
        self.changed: Callable[[], None] = lambda: None

    def text(self) -> str:
        return f"number {self.number}"

    def html(self) -> str:
        return f"<b>number {self.number}</b>"

    def actions(self) -> list[cards.Action]:
        return [cards.action("add", "Add", "one more")]

    def act(self, op: str, given: dict[str, Any]) -> str:
        if given.get("choice"):
            raise FunctionNotFound("there is none")
        self.number += 1
        return f"{op}: now {self.number}"

    def over(self) -> bool:
        return self.ended

    def subscribe(self, changed: Callable[[], None]) -> None:
        self.changed = changed


@pytest.fixture
def shown(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[Handle]]:
    """As if in a notebook: what was displayed."""
    handles: list[Handle] = []

    def display(bundle: dict[str, Any], raw: bool, display_id: str) -> Handle:
        assert raw
        assert display_id in bundle["text/html"]
        handles.append(Handle(bundle))
        return handles[-1]

    monkeypatch.setattr(IPython.display, "display", display)
    monkeypatch.setattr(showing, "kernel_shell", lambda: SimpleNamespace(user_ns={}))
    monkeypatch.setattr(showing, "displays", Displays())
    monkeypatch.delenv(showing.HEADLESS, raising=False)
    yield handles
    for each in list(showing.displays._shown):
        showing.displays.end(each)
    showing.displays.wake()


def begun(card: Any) -> Display:
    display = Display(card)
    display.begin()
    return display


def test_the_document_has_plain_html_and_never_a_widget(shown: list[Handle]) -> None:
    showing.show(Counter())
    (bundle,) = shown[0].bundles
    assert set(bundle) == {"text/plain", "text/html"}
    assert bundle["text/plain"] == "number 0"
    assert read(bundle["text/html"]) == "number 0"


def test_a_front_end_that_opens_no_widget_by_itself_is_given_it(
    shown: list[Handle], monkeypatch: pytest.MonkeyPatch
) -> None:
    vscode = SimpleNamespace(user_ns={"__vsc_ipynb_file__": "/a.ipynb"})
    monkeypatch.setattr(showing, "kernel_shell", lambda: vscode)
    showing.show(Counter())
    assert "model_id" in shown[0].bundles[0][showing.VIEW]


def test_printed_text_that_somebody_has_opened_stays_open_at_the_end(shown: list[Handle]) -> None:
    class Printing(Counter):
        def html(self) -> str:
            return printed("stdout", "a\n" * (self.number + 1)) + printed("stderr", "b")

    card = Printing()
    display = begun(card)
    live: Any = display._live
    for title in ("stdout", "stderr"):
        live._told(None, {"op": "fold", "choice": title, "open": True}, None)
    live._told(None, {"op": "fold", "choice": "stderr", "open": False}, None)
    card.number = 1
    card.changed()
    eventually(lambda: "2 lines" in live.html)
    assert live.html.count(" open>") == 1
    card.ended = True
    card.changed()
    eventually(lambda: len(shown[0].bundles) == 2)
    assert '<details data-printed="stdout" open>' in shown[0].html
    assert '<details data-printed="stderr">' in shown[0].html


@pytest.mark.parametrize("why", ["no notebook", "headless", "over"])
def test_where_nobody_would_see_it_change_the_plain_forms_do(
    shown: list[Handle], monkeypatch: pytest.MonkeyPatch, why: str
) -> None:
    card = Counter()
    card.ended = why == "over"
    if why == "headless":
        monkeypatch.setenv(showing.HEADLESS, "1")
    if why == "no notebook":
        monkeypatch.setattr(showing, "kernel_shell", lambda: None)
    with pytest.raises(NotImplementedError):
        showing.show(card)
    assert shown == []


def test_a_future_that_is_done_shows_its_plain_forms() -> None:
    with pytest.raises(NotImplementedError):
        done(9)._ipython_display_()


def test_a_change_is_shown_and_the_last_state_is_in_the_document(shown: list[Handle]) -> None:
    card = Counter()
    display = begun(card)
    live: Any = display._live
    card.number = 7
    card.changed()
    eventually(lambda: "number 7" in live.html)
    assert len(shown[0].bundles) == 1
    card.number, card.ended = 8, True
    card.changed()
    eventually(lambda: "number 8" in shown[0].html)
    assert showing.displays._shown == []
    assert "data-cloudburst-live" not in shown[0].html
    assert live.comm is None or live.comm._closed
    eventually(lambda: showing.displays._thread is None)


def test_nothing_is_kept_of_a_display_that_is_over(shown: list[Handle]) -> None:
    card = Counter()
    display = begun(card)
    kept = weakref.ref(display)
    live: Any = display._live
    layout = live.layout
    assert layout.comm is not None
    card.ended = True
    card.changed()
    eventually(lambda: layout.comm is None)
    del card, display, live  # were it a future's, its result would be kept, too
    eventually(lambda: gc.collect() >= 0 and kept() is None)


def test_it_looks_by_itself_only_while_somebody_watches(
    shown: list[Handle], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(showing, "REST_S_MAX", 0.0)  # however long a look takes
    display = begun(Counter())
    live: Any = display._live
    display.watched_until = display.looked_at = 100.0
    assert display.due() == float("inf")
    live._told(live, {"op": "watch"}, [])
    assert display.watched_until > time.monotonic() + showing.WATCHED_S / 2
    assert display.due() == pytest.approx(display.looked_at + 0.2)
    display.tell()
    display.looked_at = 50.0
    assert display.due() <= 50.0 + showing.PAUSE_S


def test_a_button_is_answered_in_words_also_if_it_fails(shown: list[Handle]) -> None:
    card = Counter()
    live: Any = begun(card)._live
    live._told(live, {"op": "add"}, [])
    eventually(lambda: live.note == {"serial": 1, "text": "add: now 1"})
    eventually(lambda: "number 1" in live.html)
    live._told(live, {"op": "add", "choice": "v9"}, [])
    eventually(lambda: live.note == {"serial": 2, "text": "FunctionNotFound: there is none"})


def test_a_display_that_cannot_be_made_ends_and_the_others_go_on(shown: list[Handle]) -> None:
    broken, whole = Counter(), Counter()
    first, second = begun(broken), begun(whole)
    broken.html = lambda: 1 / 0  # type: ignore[assignment, return-value]
    first.tell()
    eventually(lambda: first not in showing.displays._shown)
    assert "number 0" in shown[0].html
    whole.number = 3
    second.tell()
    live: Any = second._live
    eventually(lambda: "number 3" in live.html)


def test_of_very_many_the_oldest_stay_as_they_are(
    shown: list[Handle], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(showing, "SHOWN_MAX", 2)
    all_of_them = [begun(Counter()) for _ in range(3)]
    assert showing.displays._shown == all_of_them[1:]
    assert len(shown[0].bundles) == 2


def test_one_that_was_too_many_still_says_how_it_ended(
    shown: list[Handle], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(showing, "SHOWN_MAX", 1)
    oldest = Counter()
    begun(oldest)
    newest = begun(Counter())
    oldest.number, oldest.ended = 7, True
    oldest.changed()
    eventually(lambda: "number 7" in shown[0].html)
    eventually(lambda: showing.displays._shown == [newest])


def test_a_cell_that_shows_very_many_opens_no_widget_for_each(
    shown: list[Handle], monkeypatch: pytest.MonkeyPatch
) -> None:
    shell = SimpleNamespace(user_ns={showing.IN_VSCODE: ""}, execution_count=1)
    monkeypatch.setattr(showing, "kernel_shell", lambda: shell)
    monkeypatch.setattr(showing, "SHOWN_MAX", 2)
    monkeypatch.setattr(Counter, "ends", True)
    counters = [Counter() for _ in range(4)]
    for each in counters:
        showing.show(each)
    shell.execution_count = 2
    showing.show(Counter())
    assert [showing.VIEW in each.bundles[0] for each in shown] == [True, True, False, False, True]
    counters[3].number, counters[3].ended = 7, True
    counters[3].changed()
    eventually(lambda: "number 7" in shown[3].html)


def test_what_has_no_end_is_live_however_many_its_cell_has_shown_and_cleared(
    shown: list[Handle], monkeypatch: pytest.MonkeyPatch
) -> None:
    shell = SimpleNamespace(user_ns={showing.IN_VSCODE: ""}, execution_count=1)
    monkeypatch.setattr(showing, "kernel_shell", lambda: shell)
    monkeypatch.setattr(showing, "SHOWN_MAX", 2)
    for _ in range(4):
        showing.show(Counter())
    assert showing.VIEW in shown[-1].bundles[0]


def test_a_button_is_carried_out_in_a_thread_of_its_own(shown: list[Handle]) -> None:
    card = Counter()
    threads: list[int] = []
    live: Any = begun(card)._live

    def act(op: str, given: dict[str, Any]) -> str:
        threads.append(threading.get_ident())
        return ""

    card.act = act  # type: ignore[method-assign]
    live._told(live, {"op": "add"}, [])
    eventually(lambda: bool(threads))
    assert threads[0] != threading.get_ident()


def test_messages_of_the_page_are_let_in_while_a_cell_runs() -> None:
    from cloudburst_nb.widgets.live import deliver_while_busy

    comm: Any = SimpleNamespace(_reply_subshell_for=lambda data, default: "the cell's")
    deliver_while_busy(comm)
    assert comm._reply_subshell_for({}, "the page's") == "the page's"
    assert comm._reply_subshell_for({}, None) is None  # there is no kernel here
    older: Any = SimpleNamespace()
    deliver_while_busy(older)
    assert vars(older) == {}


def test_displays_share_a_thread_of_the_kernel_where_the_page_asks_for_none(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    from ipykernel.kernelbase import Kernel

    from cloudburst_nb.widgets import live

    there: list[str] = []
    manager = SimpleNamespace(
        list_subshell=lambda: there,
        _create_subshell=lambda: there.append(f"thread {len(there)}") or there[-1],
    )
    kernel = SimpleNamespace(shell_channel_thread=SimpleNamespace(manager=manager))
    monkeypatch.setattr(live, "_threads", [])
    monkeypatch.setattr(Kernel, "initialized", lambda: True)
    monkeypatch.setattr(Kernel, "instance", lambda: kernel)
    comms: list[Any] = [SimpleNamespace(_reply_subshell_for=None) for _ in range(2)]
    for comm in comms:
        live.deliver_while_busy(comm)
    assert [comm._reply_subshell_for({}, None) for comm in comms] == ["thread 0"] * 2
    there[:] = ["somebody's"]
    assert comms[0]._reply_subshell_for({}, None) == "thread 1"
    del manager._create_subshell, there[:]
    assert comms[0]._reply_subshell_for({}, None) is None


# ---------------------------------------------------------------- the cards


def test_a_call_can_be_cancelled_until_it_is_over() -> None:
    shell = Shell()
    made = running(future("slow", shell=shell, number=5))
    card = cards.FutureCard(made)
    assert [each["op"] for each in card.actions()] == ["cancel"]
    assert "running slow on e3" in read(card.html())
    card.act("cancel", {})
    assert shell.cancelled == [5]
    told: list[str] = []
    card.subscribe(lambda: told.append("over"))
    made.resolve(Result(5, 0, None, [], Failure("CallCancelled", "the call was cancelled")), 1005.0)
    assert told == ["over"]
    assert card.over()
    assert card.actions() == []
    assert card.act("cancel", {}) == "cancelled"


def test_a_front_end_of_plain_text_gets_the_status_and_not_its_client(shown: list[Handle]) -> None:
    client: Any = SimpleNamespace(closed=False, lost=False, _repr_html_=lambda: "<b>as it is now</b>")
    status: Any = SimpleNamespace(_repr_html_=lambda: "<b>2 executors</b>")
    begun(cards.RuntimeCard(client, status))
    begun(cards.RuntimeCard(client))
    assert [handle.bundles[0]["text/plain"] for handle in shown] == [repr(status), repr(client)]
    client.closed = True
    assert cards.RuntimeCard(client, status).text() == repr(client)


def test_many_calls_can_be_cancelled_together() -> None:
    from cloudburst_nb.display.tally import Tally

    shell = Shell()
    futures = [future(shell=shell, number=number) for number in (1, 2)]
    card = cards.TallyCard(Tally(["square", "square"]), 0.5, futures)
    assert [each["label"] for each in card.actions()] == ["Cancel"]
    card.act("cancel", {})
    assert shell.cancelled == [1, 2]
    assert not card.over()
    assert "0 of 2 calls are done" in read(card.html())


def test_a_result_is_freed_with_its_display_without_a_collection(shown: list[Handle]) -> None:
    begun(Counter())
    made = future()
    card = cards.FutureCard(made)
    kept = weakref.ref(card)
    gc.disable()
    try:
        live: Any = begun(card)._live
        made.resolve(Result(1, 0, None, [], Failure("CallCancelled", "the call was cancelled")), 1005.0)
        del card, made
        eventually(lambda: kept() is None)
    finally:
        gc.enable()
    live._told(live, {"op": "cancel"}, [])  # one that comes late does no harm


def test_they_are_cancelled_in_one_piece_so_that_none_begins_for_another() -> None:
    pieces: list[list[int]] = []
    shell: Any = Shell()
    shell.cancel_all = pieces.append
    tally: Any = None
    cards.TallyCard(tally, 0.5, [future(shell=shell, number=number) for number in (1, 2)]).act("cancel", {})
    assert pieces == [[1, 2]]


def test_what_is_costly_to_show_is_looked_at_less_often_unless_it_says_so(shown: list[Handle]) -> None:
    class Costly(Counter):
        def html(self) -> str:
            until = time.thread_time() + 0.06 * self.number
            while time.thread_time() < until:
                pass
            return super().html()

    card = Costly()
    display = begun(card)
    card.number, display.watched_until = 1, float("inf")
    display.tell()
    eventually(lambda: 0.39 < display.due() - display.looked_at <= showing.REST_S_MAX)
    apart = Display(card)
    apart.rest_s, apart.changed = display.rest_s, True
    assert apart.due() == showing.PAUSE_S
