"""The widget behind every live display: HTML that Python makes, and buttons that Python answers.

Law: it carries state to the page and presses back; what they mean is the card's business.
"""

from __future__ import annotations

import contextlib
import threading
import weakref
from pathlib import Path
from typing import TYPE_CHECKING, Any

import anywidget
import traitlets

if TYPE_CHECKING:
    from cloudburst_nb.widgets.cards import Action
    from cloudburst_nb.widgets.showing import Display


def static(name: str) -> str:
    """What a widget has in a front end, as text: of a file, anywidget would tell each instance when it
    changes, and so keep them all for good."""
    return (Path(__file__).parent / "static" / name).read_text(encoding="utf-8")


class Live(anywidget.AnyWidget):
    """What a page knows of a display.

    Attributes
    ----------
    place
        The mark in the cell's output that it takes over; also the model's name, by which the page finds it.
    html
        What is shown.
    actions
        Buttons.
    note
        What came of the last one: ``text``, and a ``serial`` that grows.
    """

    _esm = static("live.js")
    _css = static("live.css")
    place = traitlets.Unicode().tag(sync=True)
    html = traitlets.Unicode().tag(sync=True)
    actions: Any = traitlets.List().tag(sync=True)
    note: Any = traitlets.Dict({"serial": 0, "text": ""}).tag(sync=True)

    def __init__(self, display: Display) -> None:
        card = display.card
        super().__init__(
            model_id=display.place, place=display.place, html=card.html(), actions=card.actions()
        )
        self._display = weakref.ref(display)  # a widget is freed late, and a card may have large results
        self._lock = threading.Lock()
        self.on_msg(self._told)
        deliver_while_busy(self.comm)

    def close(self) -> None:
        """Be gone, with the widget for its layout, which ipywidgets leaves open."""
        layout = self.layout
        super().close()
        layout.close()

    def update(self, html: str, actions: list[Action]) -> None:
        """Say what is new; nothing is sent if nothing is."""
        with self._lock, self.hold_sync():
            self.html = html
            self.actions = actions

    def say(self, text: str) -> None:
        """Say what came of a button."""
        with self._lock:
            self.note = {"serial": self.note["serial"] + 1, "text": text}

    def _told(self, _: object, content: dict[str, Any], buffers: object) -> None:
        display = self._display()
        if display is None:
            return
        if content.get("op") == "watch":
            display.watch()
        elif content.get("op") == "again":
            self.send_state(["html", "actions", "note"])
        elif content.get("op") == "fold":
            display.fold(str(content["choice"]), bool(content["open"]))
        elif content.get("op"):
            display.press(content)


def deliver_while_busy(comm: Any) -> None:
    """Let messages of the page in while a cell runs.

    ipykernel 7 hands them to the thread of whoever spoke last on the comm, which is the cell's. So they go to
    the thread that the page has asked for, and, as JupyterLab has asked for none since 4.7, to `_own_thread`.
    """
    if hasattr(comm, "_reply_subshell_for"):
        comm._reply_subshell_for = lambda data, asked: asked or _own_thread()


_threads: list[str] = []
"""The subshell that all displays of this kernel share, once there is one."""


def _own_thread() -> str | None:
    """A subshell for the messages of displays; None, the cells' own thread, where the kernel makes none.

    Called by the thread of the kernel that hands messages out, which is the one that may make subshells.
    """
    with contextlib.suppress(Exception):  # how it does that is the kernel's own affair, and may change
        from ipykernel.kernelbase import Kernel

        if Kernel.initialized():
            manager = Kernel.instance().shell_channel_thread.manager
            if not set(_threads) & set(manager.list_subshell()):
                _threads[:] = [manager._create_subshell()]
            return _threads[0]
    return None
