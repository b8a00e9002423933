"""A contender within a Jupyter kernel, and the front end that has it measure.

Law: the contender and its probes are those of any station; only where they run differs. Like a page, the
front end takes all that the kernel publishes, and says that its displays are watched. It draws nothing.
"""

from __future__ import annotations

import ast
import contextlib
import json
import os
import queue
from collections.abc import Callable
from typing import Any

from jupyter_client.manager import KernelManager

from benchmarks.stations import START_SECONDS_MAX, StationError

ENDED = "its kernel has ended"
BEGIN = """
import json
from benchmarks.contender import contender_class
from benchmarks.station import answer
contender, probes = contender_class({name!r})(**{options!r}), {{}}
contender.start()
"""


class Kernel:
    """A kernel with the contender of this name, which is constructed with these options.

    Its sockets and IPython's files lie in the directory ``home``.

    Raises
    ------
    StationError
        If a cell fails, with its error; or if the kernel ends.
    """

    def __init__(self, name: str, options: dict[str, Any], home: str) -> None:
        self._watched: set[str] = set()
        self._manager = KernelManager(transport="ipc", ip=os.path.join(home, "kernel"))
        self._manager.kernel_spec_manager.kernel_dirs = []  # this Python, whichever the user calls python3
        self._manager.start_kernel(env={**os.environ, "IPYTHONDIR": home})
        self._client = self._manager.client()
        try:
            self._client.start_channels()
            self._client.wait_for_ready(timeout=START_SECONDS_MAX)
            self._execute(BEGIN.format(name=name, options=options))
        except BaseException:
            self._end()
            raise

    def answer(self, request: dict[str, Any]) -> dict[str, Any]:
        """What `station.answer` says in there."""
        for comm in self._watched:
            content = {"comm_id": comm, "data": {"method": "custom", "content": {"op": "watch"}}}
            self._client.shell_channel.send(self._client.session.msg("comm_msg", content))
        return dict(self._execute(f"said = answer(contender, probes, {request!r})", "said"))

    def close(self) -> None:
        """Stop the contender, and the kernel."""
        try:
            self._execute("contender.stop()")
        finally:
            self._end()

    def _execute(self, cell: str, expression: str = "None") -> Any:
        """Run a cell; the value that an expression has then, by way of JSON."""
        if not self._manager.is_alive():  # to send might block
            raise StationError(ENDED)
        asked = {"value": f"json.dumps({expression})"}
        cell_id = self._client.execute(cell, user_expressions=asked)
        while not _ends(message := self._next(self._client.get_iopub_msg), cell_id):
            self._hear(message)
        while (message := self._next(self._client.get_shell_msg))["parent_header"]["msg_id"] != cell_id:
            pass  # of a question whether it is ready
        reply = message["content"]
        if reply["status"] != "ok":
            raise StationError(f"{reply['ename']}: {reply['evalue']}")
        return json.loads(ast.literal_eval(reply["user_expressions"]["value"]["data"]["text/plain"]))

    def _next(self, receive: Callable[..., Any]) -> Any:
        """The next message of a channel; how long that may take is for whoever asks the station."""
        while self._manager.is_alive():
            with contextlib.suppress(queue.Empty):
                return receive(timeout=1.0)
        raise StationError(ENDED)

    def _hear(self, message: dict[str, Any]) -> None:
        content = message["content"]
        if message["msg_type"] == "comm_open" and "actions" in content["data"].get("state", {}):
            self._watched.add(content["comm_id"])

    def _end(self) -> None:
        self._client.stop_channels()
        self._manager.shutdown_kernel(now=True)


def _ends(message: dict[str, Any], cell_id: str) -> bool:
    is_idle = message["content"].get("execution_state") == "idle"
    return bool(is_idle and message["parent_header"].get("msg_id") == cell_id)
