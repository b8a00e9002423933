"""The runtime's log, for processes in which no user code runs: it is their standard error.

Law: no process ends for a line that cannot be written, as when the disk is full.
"""

import contextlib
import os


def log(line: str) -> None:
    """Add a line, if that is possible."""
    with contextlib.suppress(OSError):
        os.write(2, f"{line}\n".encode(errors="replace"))
