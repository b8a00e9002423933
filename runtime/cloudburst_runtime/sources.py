"""Which source files are the user's own, to be edited, and which are installed.

Law: this module looks at paths and folders, and at no module.

Installed are the standard library, site-packages, a virtual environment, what ``pip install --target`` has
left, and this project.
"""

from __future__ import annotations

import contextlib
import functools
import os
import site
import sys
from collections.abc import Iterable

OURS = ("cloudburst_nb", "cloudburst_runtime", "cloudburst_kernel")
INSTALLED_PARTS = ("site-packages", "dist-packages")
ENVIRONMENT_MARKS = ("pyvenv.cfg", "conda-meta")


class Sources:
    """Those under some folders, each with a closing separator. It looks into a folder only once.

    Under ``/`` lies everything, so there only those count that are imported from ``/`` itself.

    Examples
    --------
    >>> sources = Sources(["/notes/"])
    >>> sources.has("a", "/notes/a.py"), sources.has("a", "/notes/site-packages/a.py")
    (True, False)
    """

    def __init__(self, roots: Iterable[str]) -> None:
        self._roots = tuple(roots)
        self._proper = tuple(root for root in self._roots if root != os.sep)
        self._installed = (*libraries(), os.path.join(sys.prefix, ""), os.path.join(sys.base_prefix, ""))
        self._in_environment = functools.cache(_in_environment)
        self._listed_in = functools.cache(_listed_in)

    def has(self, name: str, path: object) -> bool:
        """Whether the module of this name and file is among them."""
        if not isinstance(path, str) or not path.endswith(".py") or name.partition(".")[0] in OURS:
            return False
        is_deep = self._proper != self._roots and _imported_from(name, path)[0]
        place = _found_in(path, self._proper if is_deep else self._roots, self._installed)
        return place is not None and not self._in_environment(*place) and not self._is_listed(name, path)

    def may_lie_in(self, folder: object) -> bool:
        """Whether an entry of an import path is worth a look."""
        try:
            return bool(_found_in(f"{os.path.abspath(str(folder))}/_", self._roots, self._installed))
        except OSError:  # the working directory was removed
            return False

    def _is_listed(self, name: str, path: str) -> bool:
        """Whether an installer has put it where it is: ``pip install --target`` leaves no other mark."""
        folder, *parts = _imported_from(name, path)
        return "/".join(parts) in self._listed_in(folder)


def _imported_from(name: str, path: str) -> list[str]:
    """The entry of the import path that a module's file lies in, and the names from there to it."""
    return os.path.abspath(path).rsplit(os.sep, name.count(".") + 1 + path.endswith("__init__.py"))


@functools.lru_cache(maxsize=4_096)  # the user's are asked for with each function, folders with each import
def _found_in(path: str, roots: tuple[str, ...], installed: tuple[str, ...]) -> tuple[str, str] | None:
    """The folder of a file, and which of the roots it lies in, unless it is installed there."""
    path = os.path.abspath(path)
    root = next((root for root in roots if path.startswith(root)), None)
    if root is None or any(part in path.split(os.sep) for part in INSTALLED_PARTS):
        return None
    if any(path.startswith(prefix) for prefix in installed if not root.startswith(prefix)):
        return None
    return os.path.dirname(path), root


def _in_environment(folder: str, root: str) -> bool:
    """True if a virtual environment lies between the root and this folder of it."""
    while len(folder) > len(root):
        if any(os.path.exists(os.path.join(folder, mark)) for mark in ENVIRONMENT_MARKS):
            return True
        folder = os.path.dirname(folder)
    return False


def _listed_in(folder: str) -> frozenset[str]:
    """The sources that the distributions in a folder say are theirs."""
    try:
        return _records(folder, os.stat(folder).st_mtime_ns)
    except OSError:
        return frozenset()


@functools.lru_cache(maxsize=64)
def _records(folder: str, changed_ns: int) -> frozenset[str]:
    """The same, as of the time when the folder was changed last."""
    files: list[str] = []
    for name in os.listdir(folder):
        if name.endswith(".dist-info"):
            with contextlib.suppress(OSError), open(os.path.join(folder, name, "RECORD"), "rb") as record:
                files += (os.fsdecode(line.partition(b",")[0]) for line in record)
    return frozenset(file for file in files if file.endswith(".py"))


@functools.cache
def libraries() -> list[str]:
    """The standard library, and where packages are installed: `sysconfig` takes 250 KB to say the same."""
    paths = [os.path.dirname(functools.__file__), *site.getsitepackages()]
    return [os.path.join(path, "") for path in paths]


def import_path() -> list[str]:
    """The entries of ``sys.path`` that imports go by, as plain strings."""
    return [str.__str__(entry) for entry in sys.path if isinstance(entry, str)]
