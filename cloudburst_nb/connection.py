"""A client's connection with one runtime: where that is, whether it is there, and how it ends.

Law: a runtime that belongs to the connection ends with it; any other goes on, unless it is shut down. What
the connection is used for is not known here.
"""

from __future__ import annotations

from contextlib import nullcontext
from typing import TYPE_CHECKING, Self

from cloudburst_nb import runtimes
from cloudburst_nb.addresses import listening
from cloudburst_runtime import messages

if TYPE_CHECKING:
    from cloudburst_runtime.launch.local import LocalRuntime
    from cloudburst_runtime.shell.client import ClientShell

KEYED_SECONDS_MAX = 0.5
"""How long a client that disconnects waits for calls whose keys it has given out, and has yet to fill."""


class Connection:
    """Connected to one runtime, until it is taken down."""

    def __init__(self, shell: ClientShell, owned: LocalRuntime | None, settings: object = None) -> None:
        self._shell = shell
        self._owned = owned
        self._settings = settings
        self.name = shell.name
        self._listening = listening(shell)

    @property
    def address(self) -> str:
        """What another process gives to `connect`."""
        return self._shell.address

    @property
    def key_file(self) -> str:
        """The connection file that lets clients on other hosts in; empty if the runtime does not listen.

        Examples
        --------
        >>> with cb.up(executors=2, listen="tcp://127.0.0.1:0") as client:
        ...     client.key_file.endswith("connection.json")
        True
        """
        return self._listening.path if self._listening is not None else ""

    @property
    def addresses(self) -> list[str]:
        """All that `connect` takes for this runtime; a TCP address goes with `key_file`.

        Examples
        --------
        >>> with cb.up(executors=2, listen="tcp://127.0.0.1:0") as client:
        ...     [address.partition(":")[0] for address in client.addresses]
        ['unix', 'tcp']
        """
        other = self._listening.address if self._listening is not None else self.address
        return list(dict.fromkeys([self.address, other]))

    @property
    def closed(self) -> bool:
        """Whether it was taken down."""
        return bool(self._shell.closed_because)

    @property
    def lost(self) -> bool:
        """Whether its runtime died."""
        return self._shell.core.unavailable is not None

    def down(self) -> None:
        """Disconnect; a runtime that this process started ends, with all its processes and its state.

        Doing it twice is no error. Calls whose ``key`` was asked for have half a second to end.

        Examples
        --------
        >>> client = cb.up(executors=2)
        >>> client.down()
        >>> client.closed
        True
        """
        if self._shell.core.permit.suspended:
            return  # the caller of this function waits by it, in the same executor
        if self._owned is not None:
            self._end(f"the runtime at {self.address} was taken down: call cb.up() to start a new one")
        else:
            self._end(
                f"this process has disconnected from the runtime at {self.address}: use cb.connect(…) to "
                "connect again, or cb.up() to start one here"
            )

    def _end(self, why: str) -> None:
        if self.closed:
            return
        try:
            self._wait_for_keys()
        finally:
            with self._shell.in_one_piece():
                runtimes.end(self, why)
                self._shell.close(why)
                try:
                    if self._owned is not None:
                        self._owned.stop()  # its warning may be raised
                finally:
                    self._shell.leave_memory()

    def _wait_for_keys(self) -> None:
        if not self._shell.loop.amid():
            self._shell.wait(self._shell.core.keyed.are_over, KEYED_SECONDS_MAX)

    def shutdown(self) -> None:
        """Stop the runtime, whoever started it, and disconnect.

        By a ``unix:`` address this waits for its end, ten seconds at most, and gives a ``RuntimeWarning`` if
        a store had to be killed before it had written all to the ``state_dir``.

        Examples
        --------
        >>> address = cb.up(executors=2, detach=True).address
        >>> cb.connect(address).shutdown()
        """
        self._wait_for_keys()
        where = self._shell.where
        with runtimes.seen_out(where) if isinstance(where, str) and not self._owned else nullcontext():
            self._shell.ask(messages.Shutdown)
            self._end(f"the runtime at {self.address} was taken down: call cb.up() to start a new one")
        if isinstance(where, str):
            with self._shell.in_one_piece():
                self._shell.leave_memory()

    def _disown(self) -> None:
        """In a forked child: the runtime is the parent's, and not to be stopped from here."""
        if self._owned is not None:
            self._owned.let_go()
        self._owned = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exc: object) -> None:
        self.down()
