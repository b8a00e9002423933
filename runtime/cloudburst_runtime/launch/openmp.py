"""The threads that GNU OpenMP has started for a preloaded module, as for a model that is tried once.

Law: they end before anybody is forked. A child would take them for its own, and wait for them for ever.
Other implementations look after forks by themselves.
"""

from __future__ import annotations

import contextlib
import ctypes
import os

from cloudburst_runtime.shell.cgroups import read

PAUSE_SOFT = 1
"""Settings stay, and threads are started again when they are needed (OpenMP 5.0, section 3.2.44)."""


def pause() -> None:
    """End those of each copy of the library: every wheel brings its own. Before GCC 9 there is no way."""
    for path in {line.split(maxsplit=5)[-1] for line in read("/proc/self/maps").splitlines()}:
        if os.path.basename(path).startswith("libgomp"):
            with contextlib.suppress(OSError, AttributeError):
                ctypes.CDLL(path, os.RTLD_NOLOAD).omp_pause_resource_all(PAUSE_SOFT)
