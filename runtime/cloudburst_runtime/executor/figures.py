"""What user code shows with ``pyplot.show()`` or ``display``: pictures that reach the notebook with the call.

Law: matplotlib is not imported here. What is kept of one call is bounded.

A notebook tells its processes, by ``MPLBACKEND``, to show figures in the cell that runs. An executor has no
cell, so where pyplot imports that back end it gets another one, `pyplot_backend`. The variable stays as it
is, for programs that user code starts: they may not have this package.
"""

from __future__ import annotations

import contextlib
import io
import os
import sys
from collections.abc import Iterator
from importlib.machinery import ModuleSpec
from importlib.util import spec_from_file_location
from typing import Any

from cloudburst_runtime.imported import imported

PYPLOT = "matplotlib.pyplot"
INLINE = "matplotlib_inline.backend_inline"
BACKEND = os.path.join(os.path.dirname(__file__), "pyplot_backend.py")
BYTES_MAX = 8_000_000
"""How much the pictures of one call may take."""

shown: list[bytes] = []
"""What was shown since the last `take`, as PNG."""


class StandIn:
    """Finds our back end for whoever imports that of notebooks: an entry of ``sys.meta_path``."""

    @staticmethod
    def find_spec(name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        """What the import system asks of each module."""
        return spec_from_file_location(name, BACKEND) if name == INLINE else None


def keep(figure: Any) -> None:
    """Keep a matplotlib figure as it looks now."""
    picture = io.BytesIO()
    figure.savefig(picture, format="png", bbox_inches="tight")
    keep_png(picture.getvalue())


def keep_png(data: bytes) -> None:
    """Keep a picture, if there is room for it."""
    if sum(map(len, shown)) + len(data) > BYTES_MAX:
        limit = BYTES_MAX // 1_000_000
        sys.stderr.write(f"a figure is not shown: those of one call may take {limit} MB\n")
        return
    shown.append(data)


def take() -> list[bytes]:
    """What the call that just ended has shown."""
    taken = shown.copy()
    shown.clear()
    return taken


@contextlib.contextmanager
def aside() -> Iterator[None]:
    """For another call amid the one that runs: it would draw on that one's figures, and close them."""
    helpers = imported("matplotlib._pylab_helpers", "Gcf")
    managers = {} if helpers is None else helpers.Gcf.figs
    pictures, opened = take(), managers.copy()
    managers.clear()
    try:
        yield
    finally:
        shown[:] = pictures
        managers.update(opened)
