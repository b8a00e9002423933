"""Modules beside the notebook that functions import themselves: after an edit, they are imported again.

Law: it finds nothing for Python, and looks for edits only when a function is loaded, so a call does not come
by here. All such modules are forgotten together, as if the executor were new: each may have names of the
edited one. Code that has one of them keeps it.
"""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, PathFinder

from cloudburst_runtime.sources import Sources

Stamp = tuple[int, int] | None


class Edits:
    """An entry of ``sys.meta_path``, which notes what files were like as they were imported."""

    def __init__(self) -> None:
        self._roots: set[str] = set()
        self._sources: Sources | None = None
        self._noted: dict[str, tuple[ModuleSpec, Stamp]] = {}

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: object = None) -> None:
        """A module is about to be imported."""
        if (sources := self._sources) is None:
            return
        folders = list(filter(sources.may_lie_in, sys.path if path is None else path))
        spec = PathFinder.find_spec(name, folders)
        if spec is not None and sources.has(name, spec.origin):
            self._noted[name] = spec, _stamp(spec)

    def before_loading(self, roots: list[str]) -> None:
        """A function is loaded whose notebook has its modules under these folders."""
        if not self._roots.issuperset(roots):
            self._roots.update(roots)
            self._sources = Sources(sorted(self._roots))
        edited = [spec for spec, stamp in list(self._noted.values()) if _stamp(spec) not in (stamp, None)]
        for spec in edited:
            with contextlib.suppress(OSError):  # it cannot tell two versions of one size and second
                os.remove(spec.cached or "")
        if edited:
            self._forget()

    def _forget(self) -> None:
        """Packages go before their modules, and so stay whole for who has them."""
        for name in sorted(self._noted):
            imported = getattr(sys.modules.get(name), "__spec__", None)
            if getattr(imported, "_initializing", False):  # by a thread, or by a call that is suspended
                continue
            spec, _ = self._noted.pop(name)
            if imported is not None and imported.origin == spec.origin:
                del sys.modules[name]
                package, _, part = name.rpartition(".")
                getattr(sys.modules.get(package), "__dict__", {}).pop(part, None)


def _stamp(spec: ModuleSpec) -> Stamp:
    """None if the file is gone: then what was imported is all there is."""
    try:
        status = os.stat(str(spec.origin))
    except OSError:
        return None
    return status.st_mtime_ns, status.st_size
