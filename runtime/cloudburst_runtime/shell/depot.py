"""Where the gateway keeps the `deposits` of a client on another host: in an arena under that client's name.

Law: executors get of such a client what they would get of one on this host, where its arguments lie; or
their bytes, if there was no room. And the node frees that arena as any other, should the gateway die.
"""

from __future__ import annotations

import contextlib
import os

import msgspec

from cloudburst_runtime.config import Config
from cloudburst_runtime.messages import Call, Calls
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.shell import arena_file, holding
from cloudburst_runtime.shell.connection import frame
from cloudburst_runtime.shell.deposits import Private, deposited_in
from cloudburst_runtime.shell.memory import check
from cloudburst_runtime.shell.spill import Spilling
from cloudburst_runtime.values import Value

KEPT_BYTES_MAX = 1 << 28
KEPT_SHARE = 1 / 8
"""Of the room for arenas, which is 64 MB in many containers."""
MESSAGE_BYTES_MAX = 4_000_000_000
"""The length of a frame has four bytes."""

_unpack = msgspec.msgpack.Decoder(Call | Calls).decode


def kept_bytes_max(arena_bytes_max: int | None) -> int:
    """How much a client may leave here that no call of it needs now."""
    room = arena_bytes_max or 0
    if arena_bytes_max is None:
        with contextlib.suppress(OSError):
            system = os.statvfs(arena_file.ROOT)
            room = system.f_blocks * system.f_frsize
    return min(int(KEPT_SHARE * room), KEPT_BYTES_MAX) if room else KEPT_BYTES_MAX


class Depot:
    """Those of one client.

    Parameters
    ----------
    runtime, name, config
        The runtime's directory, the client's name, and the limits of arenas.
    """

    def __init__(self, runtime: str, name: str, config: Config) -> None:
        holding.install()
        self._place = Spilling(runtime, name, config, contextlib.nullcontext)
        self._deposits: dict[int, Shared] = {}

    def keep(self, number: int, pieces: list[bytes]) -> None:
        """A deposit has come. All its pieces but the last are aligned, so they lie without a gap."""
        buffers = [memoryview(piece) for piece in pieces]
        written = self._place.written(Value(b"", buffers), lambda: None, 0)
        shared = None if written is None else written.shared
        self._deposits[number] = shared or Shared.deposit(number, [], Private.of(buffers))

    def release(self, number: int) -> None:
        """No call will name this one again."""
        self._deposits.pop(number, None)
        holding.HOLDING.settle()

    def filled(self, body: bytes) -> bytes:
        """The frame of a packed message, with what its deposits stand for.

        A value that there is no memory for stays as it is: to an executor it is lost, and its call fails.

        Raises
        ------
        KeyError, msgspec.MsgspecError
            If it names a deposit that is not here, or is no message of calls.
        """
        message, copied_bytes = _unpack(body), len(body)
        for value, deposits in deposited_in(message):
            parts = [self._deposits[each.segment].within(0, each.lengths) for each in deposits]
            whole = parts[0] if len(parts) == 1 else Shared.joined(parts)
            if all(part.arena for part in parts):
                value.shared = whole
            elif whole.held is not None and _may_travel(copied_bytes + whole.nbytes):
                value.buffers, value.shared = whole.views(), None
                copied_bytes += whole.nbytes
        return frame(message)

    def close(self) -> None:
        """Its client is gone."""
        self._deposits.clear()
        self._place.close()
        holding.HOLDING.settle()


def _may_travel(nbytes: int) -> bool:
    try:
        check(nbytes)
    except MemoryError:
        return False
    return nbytes <= MESSAGE_BYTES_MAX
