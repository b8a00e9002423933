"""A link to another host, as far as tests can have one."""

from __future__ import annotations

import contextlib
import socket
import threading

from cloudburst_runtime.shell.ticket import split_address
from tests.processes.watching import PATIENCE

UP, DOWN = 0, 1
"""To the gateway, and from it."""
PASSED_BYTES = 400_000
"""So much of what is large gets through before a link holds up the rest."""
BEGUN_BYTES = 50_000
"""More than all that is small, and less than an echo is asked for."""


class Link:
    """One TCP connection to a gateway, which counts its bytes and can hold them up."""

    def __init__(self, address: str) -> None:
        self.passed = [0, 0]
        self._limits = [float("inf")] * 2
        self._free = threading.Event()
        self._to = split_address(address)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"tcp://127.0.0.1:{self._listener.getsockname()[1]}"
        self._thread = threading.Thread(target=self._serve)
        self._thread.start()

    def hold(self, way: int) -> None:
        self._limits[way] = self.passed[way] + PASSED_BYTES

    def holds(self, way: int) -> bool:
        return self.passed[way] >= self._limits[way]

    def _is_under_way(self, way: int) -> bool:
        """Then nothing goes the other way: an echo might be back just before the rest is held up."""
        return self.passed[way] >= self._limits[way] - PASSED_BYTES + BEGUN_BYTES

    def release(self) -> None:
        self._free.set()

    def _serve(self) -> None:
        with (
            contextlib.suppress(OSError),
            self._listener.accept()[0] as far,
            socket.create_connection(self._to) as near,
        ):
            down = threading.Thread(target=self._pump, args=(near, far, DOWN))
            down.start()
            self._pump(far, near, UP)
            down.join()

    def _pump(self, source: socket.socket, sink: socket.socket, way: int) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(65_536):
                if self.holds(way) or self._is_under_way(1 - way):
                    self._free.wait()
                self.passed[way] += len(data)
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.release()
        self._listener.shutdown(socket.SHUT_RDWR)
        self._thread.join(PATIENCE)
        self._listener.close()
