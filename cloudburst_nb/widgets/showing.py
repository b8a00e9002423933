"""Where a live display can be shown, how it gets there, and how it is kept current.

Law: one thread looks after all displays of this process. It looks at those that somebody watches (their page
says so now and then) and at those that say that they changed, at most every `PAUSE_S`; otherwise it sleeps.
Displays that will not change any more become plain HTML for good. Of very many, the oldest are *set aside*:
plain HTML too, which is renewed once more if the card says that it is over.

What is displayed is HTML with a mark in it. The widget is opened beside it, finds the mark, and takes its
place over: so the notebook's document never names a widget, which a later kernel would not know.
"""

from __future__ import annotations

import contextlib
import contextvars
import os
import sys
import threading
import time
import uuid
from typing import TYPE_CHECKING, Any

from cloudburst_nb.display.html import unfolded

if TYPE_CHECKING:
    from cloudburst_nb.widgets.cards import Card
    from cloudburst_nb.widgets.live import Live

HEADLESS = "CLOUDBURST_NB_HEADLESS"
"""In the environment of a kernel that nobody looks at while it runs."""
PAUSE_S = 0.1
WATCHED_S = 25.0
"""How long a page's word that somebody watches holds; it repeats it every ten seconds."""
SHOWN_MAX = 32
SHARE = 0.15
"""How much of the time may go into looks that nobody has asked for: calls want the interpreter, too."""
REST_S_MAX = 10.0
IN_VSCODE = "__vsc_ipynb_file__"
VIEW = "application/vnd.jupyter.widget-view+json"


def kernel_shell() -> Any:
    """IPython's shell if it is a kernel's, else None."""
    ipython = sys.modules.get("IPython")
    shell = ipython.get_ipython() if ipython is not None else None
    return shell if getattr(shell, "kernel", None) is not None else None


def show(card: Card) -> None:
    """Display a card that follows what it shows; for an object's ``_ipython_display_``.

    Raises
    ------
    NotImplementedError
        Where nobody would see it change: IPython then shows the object's plain forms.
    """
    shell = kernel_shell()
    if shell is None or os.environ.get(HEADLESS) or card.over():
        raise NotImplementedError("not in a notebook that somebody looks at")
    display = Display(card, IN_VSCODE in shell.user_ns, getattr(shell, "execution_count", None))
    if card.ends and displays.is_filled_by(display.cell):
        display.begin_aside()  # a widget takes a page a tenth of a second, to be closed at once
    else:
        display.begin()


class Display:
    """A card in a cell's output, with the widget that keeps it current."""

    def __init__(self, card: Card, as_view: bool = False, cell: int | None = None) -> None:
        self.card = card
        self.cell = cell
        self.aside = False
        self.place = uuid.uuid4().hex
        self.watched_until = 0.0
        self.looked_at = 0.0
        self.took_s = 0.0
        """Of the processor, for the last look."""
        self.rest_s = 0.0
        self.changed = False
        self._open: set[str] = set()
        self._as_view = as_view
        self._pressed: list[dict[str, Any]] = []
        self._pressing = threading.Lock()
        self._settling = threading.Lock()
        self._context = contextvars.copy_context()
        self._live: Live | None = None
        self._handle: Any = None

    def begin(self) -> None:
        """Put it into the cell that runs."""
        from cloudburst_nb.widgets.live import Live

        self._live = Live(self)
        self.looked_at = time.monotonic()
        self.watched_until = self.looked_at + WATCHED_S
        self._publish()
        displays.add(self)
        self.card.subscribe(self.tell)

    def begin_aside(self) -> None:
        """The same without a widget."""
        self.aside = True
        self._publish()
        self.card.subscribe(self.tell)

    def _publish(self) -> None:
        from IPython.display import display

        self._handle = display(self.bundle(), raw=True, display_id=self.place)  # type: ignore[no-untyped-call]

    def bundle(self) -> dict[str, Any]:
        """What stands in the document: never a widget, but where a front end opens none by itself."""
        inner = f'<div data-cloudburst-live="{self.place}">{self.card.still()}</div>'
        plain: dict[str, Any] = {"text/plain": self.card.text(), "text/html": inner}
        if self._as_view and self._live is not None:
            plain[VIEW] = {"version_major": 2, "version_minor": 0, "model_id": self._live.model_id}
        return plain

    def tell(self) -> None:
        """It changed: look as soon as may be. Called from any thread, with any lock held."""
        self.changed = True
        if self.aside:
            displays.recall(self)
        displays.wake()

    def watch(self) -> None:
        """Its page says that somebody looks at it."""
        self.watched_until = time.monotonic() + WATCHED_S
        displays.wake()

    def fold(self, title: str, opened: bool) -> None:
        """Somebody has opened printed text, or closed it: it stays so when the display is made anew."""
        self._open = self._open | {title} if opened else self._open - {title}

    def opened(self, html: str) -> str:
        """The same with that open which somebody has opened."""
        return unfolded(html, self._open)

    def due(self) -> float:
        """When to look next, on the monotonic clock; infinity if nobody watches."""
        if self.aside:
            return 0.0
        if self.changed:
            return self.looked_at + PAUSE_S
        next_look = self.looked_at + max(self.card.period_s, self.rest_s)
        return next_look if next_look <= self.watched_until else float("inf")

    def look(self) -> bool:
        """Show what is; False if there is no need to look again. In the cell that displayed it."""
        self.changed = False
        self.looked_at = time.monotonic()
        return self._context.copy().run(self._look)

    def _look(self) -> bool:
        if self.card.over():
            self._settle()
            return False
        if self.aside or self._live is None:
            return False
        self._live.update(self.opened(self.card.html()), self.card.actions())
        return True

    def end(self) -> None:
        """Leave it as it is now, for good."""
        self._context.copy().run(self._settle)

    def _settle(self) -> None:
        with self._settling:  # it may be set aside just as it ends: the later word is to stay
            html = self.card.still() if self._live is None else self._last_of(self._live)
            self._handle.update({"text/plain": self.card.text(), "text/html": html}, raw=True)
            if self._live is not None:
                self._live.close()

    def _last_of(self, live: Live) -> str:
        with contextlib.suppress(Exception):  # whatever is shown has ended; what it last said remains
            live.html = self.opened(self.card.still())
        return live.html

    def press(self, content: dict[str, Any]) -> None:
        """Carry out what is asked for, one after the other, without keeping the page's messages waiting."""
        with self._pressing:
            self._pressed.append(content)
            if len(self._pressed) > 1:
                return
        threading.Thread(target=self._context.copy().run, args=(self._work,), daemon=True).start()

    def _work(self) -> None:
        left = True
        while left:
            self._press(self._pressed[0])
            with self._pressing:
                del self._pressed[0]
                left = bool(self._pressed)
        self.tell()

    def _press(self, content: dict[str, Any]) -> None:
        assert self._live is not None
        try:
            said = self.card.act(str(content["op"]), content)
        except Exception as error:
            said = f"{type(error).__name__}: {error}"
        self._live.say(said)


def rest_after(took_s: float, all_s: list[float]) -> float:
    """Seconds from one look to the next: costly displays share their time, and do not hold cheap ones up.

    Examples
    --------
    >>> [round(rest_after(took, [0.3, 0.3, 0.001]), 2) for took in (0.3, 0.001)]
    [4.01, 0.02]
    """
    return min(sum(min(took_s, each) for each in all_s) / SHARE, REST_S_MAX)


class Displays:
    """All live displays of this process, and the thread that looks after them."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._shown: list[Display] = []
        self._woken = threading.Event()
        self._thread: threading.Thread | None = None

    def add(self, display: Display) -> None:
        """Look after one more; the oldest is set aside when there are too many."""
        with self._lock:
            self._take(display)
            live = self._live()
            oldest = live[0] if len(live) > SHOWN_MAX else None
            if oldest is not None:
                self._shown.remove(oldest)
                oldest.aside = True
        if oldest is not None:
            oldest.end()
        self.wake()

    def recall(self, display: Display) -> None:
        """Look once more at one that was set aside; if there is no thread now, when there is one."""
        with self._lock, contextlib.suppress(RuntimeError):
            self._take(display)

    def is_filled_by(self, cell: int | None) -> bool:
        """Whether that cell has as many displays as there may be."""
        with self._lock:
            return cell is not None and sum(each.cell == cell for each in self._live()) >= SHOWN_MAX

    def _live(self) -> list[Display]:
        return [each for each in self._shown if not each.aside]

    def _take(self, display: Display) -> None:
        self._shown.append(display)
        if self._thread is None or not self._thread.is_alive():
            self._thread = threading.Thread(target=self._run, name="cloudburst-displays", daemon=True)
            self._thread.start()

    def end(self, display: Display) -> None:
        """It is over: leave it as it is before this returns."""
        self._drop(display)
        display.end()

    def wake(self) -> None:
        """Something has changed, or is watched again."""
        self._woken.set()

    def _run(self) -> None:
        while (soonest := self._look_at_all()) is not None:
            self._woken.wait(None if soonest == float("inf") else max(0.0, soonest - time.monotonic()))
            self._woken.clear()

    def _look_at_all(self) -> float | None:
        """Of those that are due; when the next is, or None if there are none. Until then it holds none."""
        with self._lock:
            shown = list(self._shown)
            if not shown:
                self._thread = None
                return None
        now = time.monotonic()
        for display in shown:
            if display.due() <= now:
                began = time.thread_time()
                if not self._look(display):
                    self._drop(display)
                display.took_s = time.thread_time() - began
                watched = [each.took_s for each in shown[:SHOWN_MAX] if each.watched_until >= now]
                display.rest_s = rest_after(display.took_s, watched)
        return min(display.due() for display in shown)

    def _look(self, display: Display) -> bool:
        try:
            return display.look()
        except Exception:  # a display that cannot be made must not end the others
            with contextlib.suppress(Exception):
                display.end()
            return False

    def _drop(self, display: Display) -> None:
        with self._lock, contextlib.suppress(ValueError):
            self._shown.remove(display)


displays = Displays()
