"""Reading for a thread that submits call after call.

Law: it takes bulky results as fast as they come, before it makes further calls: else these pile up in the
executors, whose memory may be limited. Other results are looked for now and then. While another thread
reads, this one goes on.

The background thread would read, too, but the two would take turns with the interpreter.
"""

from __future__ import annotations

from cloudburst_runtime.ids import Millis
from cloudburst_runtime.shell.connection import READ_BYTES
from cloudburst_runtime.shell.loop import Loop

LOOK_MS = 5.0
"""How often it looks; and for so long after much has come, each time."""
MUCH_BYTES = READ_BYTES // 2
READS_MAX = 16
"""So many reads take what the sockets hold."""


class KeepingUp:
    """With what comes to one loop."""

    def __init__(self, loop: Loop) -> None:
        self._loop = loop
        self._eager_until: Millis = 0.0

    def look(self, now: Millis) -> None:
        """Calls were submitted: read what has come, if it is time for that."""
        loop = self._loop
        if now > loop.read_at + LOOK_MS or now < self._eager_until:
            for _ in range(READS_MAX):
                before = loop.hub.bytes_read()
                loop.glance()
                if loop.hub.bytes_read() < before + MUCH_BYTES:
                    return
                self._eager_until = now + LOOK_MS
