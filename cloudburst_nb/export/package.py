"""A notebook's functions and DAGs as a Python package: what lies in which file, and how it is written.

Law: the package is whole or not there: it is made in a folder beside the target, which then takes its
place. Modules and data are named in one manifest, which `serving` reads.

::

    digits/
      __init__.py          the functions, importable; plain Python, no runtime needed
      manifest.json        functions with signature, version, options; DAGs; where it all comes from
      functions/square.py  one module a function, with all that the function captured
      data/…               what could not be written as text, pickled, each value once, by its hash
      _values.py           how the modules load that
"""

from __future__ import annotations

import base64
import contextlib
import hashlib
import json
import keyword
import os
import pickle
import platform
import shutil
import sys
import sysconfig
import tempfile
from collections.abc import Iterable
from importlib.machinery import PathFinder
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import msgspec

from cloudburst_nb import beside, runtimes
from cloudburst_nb.export.text import FUTURE, LOADER, Module, module_of
from cloudburst_nb.headless.errors import UsageError
from cloudburst_nb.pickling import classes_of, dump, modules_of
from cloudburst_runtime import payload
from cloudburst_runtime.messages import DagSpec, FunctionSpec
from cloudburst_runtime.texts import sendable

if TYPE_CHECKING:
    from cloudburst_nb.function import CloudFunction

FORMAT = 1
MANIFEST = "manifest.json"

_VALUES = '''"""What functions of this package captured and no text can say: pickles, by their hash."""

import pickle
from pathlib import Path

_FOLDER = Path(__file__).parent / "data"


def load(digest):
    """The value with that hash."""
    with open(_FOLDER / f"{digest}.pickle", "rb") as file:
        return pickle.load(file)
'''


def write(directory: str | os.PathLike[str], origin: str = "") -> list[str]:
    """Write the functions and DAGs of this process as a package; its runtime may have ended.

    Parameters
    ----------
    directory
        The package; its name is what is imported. An earlier export in its place is replaced.
    origin
        Where the functions come from, for people: a notebook's name.

    Returns
    -------
    list of str
        A line for each thing that a reader should know: what had to be kept pickled, and why.

    Raises
    ------
    UsageError
        If the directory cannot be such a package, or there is nothing to write.
    """
    target = Path(directory).absolute()
    check(target)
    functions = {name: made for name, made in sorted(runtimes.state.known.items()) if made.raw is not None}
    if not functions:
        raise UsageError(f"{origin or 'the notebook'} registers no function: there is nothing to export")
    made = Path(tempfile.mkdtemp(prefix=f".{target.name}.", dir=target.parent))
    try:
        notes = _Writing(made).all(functions, dict(sorted(runtimes.state.dags.items())), origin)
        _replace(target, made)
    finally:
        shutil.rmtree(made, ignore_errors=True)
    return notes


def attempt(directory: str, origin: str) -> str:
    """`write`, for a process that waits for a word on it: JSON with what it says, or why it was refused."""
    try:
        return json.dumps({"notes": write(directory, origin), "refused": []})
    except OSError as error:
        return json.dumps({"notes": [], "refused": [f"{directory}: not written: {error.strerror or error}"]})
    except UsageError as error:
        return json.dumps({"notes": [], "refused": [str(error)]})


def check(target: Path) -> None:
    """Refuse a target that is no place for a package."""
    name = target.name
    if not name.isidentifier() or keyword.iskeyword(name):
        raise UsageError(f"{target}: a package is imported by its folder's name, and {name!r} is no name")
    if name in sys.stdlib_module_names or PathFinder.find_spec(name, _installed()):
        raise UsageError(f"{target}: {name!r} is the name of a module that it would hide; choose another one")
    if target.exists() and not (target / MANIFEST).is_file() and not _is_empty(target):
        raise UsageError(f"{target}: it exists, and is no earlier export; choose another folder")
    if not target.parent.is_dir():
        raise UsageError(f"{target.parent}: no such folder")
    try:
        os.rmdir(tempfile.mkdtemp(prefix=f".{name}.", dir=target.parent))
    except OSError as error:
        raise UsageError(f"{target}: not written: {error.strerror or error}") from None


def _installed() -> list[str]:
    """The folders that hold installed packages."""
    return [sysconfig.get_path("purelib"), sysconfig.get_path("platlib")]


def _is_empty(folder: Path) -> bool:
    return folder.is_dir() and not any(folder.iterdir())


def _replace(target: Path, made: Path) -> None:
    old = made.with_name(made.name + ".old")
    with contextlib.suppress(FileNotFoundError):
        os.rename(target, old)
    made.chmod(0o755)
    os.rename(made, target)
    shutil.rmtree(old, ignore_errors=True)


class _Function(NamedTuple):
    """A cloud function as it was registered; ``init``: of a class, the arguments that it is built with."""

    made: CloudFunction
    spec: FunctionSpec
    raw: Any
    init: tuple[Any, ...]


def _as_registered(made: CloudFunction) -> _Function:
    spec = made._current_packed().spec
    loaded = payload.loads(spec.payload)
    raw, *init = loaded if spec.kind == "class" else (loaded,)
    return _Function(made, spec, raw, tuple(init))


def _pickled_classes(functions: Iterable[_Function]) -> set[type]:
    """Those that the package has in pickles. A function that uses one is a pickle too, with its others."""
    pickled: set[type] = set()
    written: list[tuple[_Function, Module]] = []
    due = list(functions)
    while due:
        for function in due:
            try:
                module = module_of(function.raw, function.made.source, pickled)
                pickled |= classes_of((module.kept, function.init))
            except (TypeError, pickle.PicklingError) as error:
                raise UsageError(
                    f"a class that {function.spec.name} uses was changed after that was registered, and "
                    f"cannot be exported as it is now: {error}"
                ) from None
            written += [(function, module)] if module.classes else []
        due = [function for function, module in written if module.has_any_of(pickled)]
        written = [(function, module) for function, module in written if not module.has_any_of(pickled)]
    return pickled


class _Writing:
    """One package being written."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.notes: list[str] = []
        self.modules: dict[str, str] = {}
        self.needed: set[str] = set()
        self.homes: dict[type, tuple[str, str]] = {}

    def all(self, functions: dict[str, CloudFunction], dags: dict[str, DagSpec], origin: str) -> list[str]:
        for part in ("functions", "data"):
            (self.folder / part).mkdir()
        registered = {name: _as_registered(made) for name, made in functions.items()}
        pickled = _pickled_classes(registered.values())
        described = {name: self.function(function, pickled) for name, function in registered.items()}
        missing = {node.function for spec in dags.values() for node in spec.nodes} - functions.keys()
        if missing:
            raise UsageError(f"the code of {', '.join(sorted(missing))} is not in this notebook")
        manifest = {
            "format": FORMAT,
            "origin": origin,
            "python": platform.python_version(),
            "packages": _packages(self.modules, self.needed),
            "functions": described,
            "dags": {name: self.dag(spec) for name, spec in dags.items()},
        }
        self._file(MANIFEST, json.dumps(manifest, indent=2, ensure_ascii=False) + "\n")
        self._file("_values.py", _VALUES)
        self._file("functions/__init__.py", '"""One module a function."""\n')
        self._file("__init__.py", _front(manifest))
        return self.notes

    def function(self, function: _Function, pickled: set[type]) -> dict[str, Any]:
        """Write a function's module; its entry in the manifest."""
        made, spec, raw, init = function
        module = module_of(raw, made.source, pickled, self.homes)
        if module.reason:
            self.notes.append(f"{spec.name} is kept pickled, and needs cloudburst-nb: {module.reason}")
        self.notes += [
            f"{spec.name} imports {name} as it runs, which lies beside the notebook and is not exported: "
            "put it on the import path where the package is used, or move the import out of the function"
            for name in spec.libraries
            if beside.would_import(name)
        ]
        stem = self._stem(spec.name)
        self.modules[stem] = module.text
        self.homes |= {cls: (stem, name) for cls, name in module.classes.items()}
        self._file(f"functions/{stem}.py", self._module(spec.name, module))
        return {
            "module": stem,
            "attribute": module.attribute,
            "kind": spec.kind,
            "signature": spec.signature,
            "version": made._version,
            "source": spec.source,
            "source_sha256": hashlib.sha256(spec.source.encode()).hexdigest(),
            "pickled": module.reason,
            "library": spec.library,
            "init": self._keep(init) if init else None,
            "options": {
                "retries": spec.retries,
                "timeout": spec.timeout,
                "batching": spec.batching,
                "gpu": spec.gpu,
            },
        }

    def _module(self, name: str, module: Module) -> str:
        about = f"The function {name!r}"
        if module.reason:
            about += f", kept as a pickle: {module.reason}"
        text = module.text
        for kept, value in module.kept.items():
            text = text.replace(f"{LOADER}({kept!r})", f"{LOADER}({self._keep(value)!r})")
        loader = f"from .._values import load as {LOADER}\n\n" if module.kept else ""
        head = f"{_docstring(about + '.')}\n\n" + (FUTURE if module.future else "") + loader
        return head + text.removeprefix("\n") if head.endswith("\n\n") else head + text

    def _keep(self, value: object) -> str:
        """Write a value as data, once; its hash."""
        data = dump(value)
        self.needed |= modules_of(value)
        digest = hashlib.sha256(data).hexdigest()[:32]
        self._file(f"data/{digest}.pickle", data)
        return digest

    def _stem(self, name: str) -> str:
        """A module's name for a function's, which may be any string."""
        stem = "".join(letter if letter.isascii() and letter.isalnum() else "_" for letter in name)
        stem = stem if stem.isidentifier() and not keyword.iskeyword(stem) else f"f_{stem}"
        while stem in self.modules:
            stem += "_"
        return stem

    @staticmethod
    def dag(spec: DagSpec) -> dict[str, Any]:
        """A DAG's entry in the manifest."""
        return {
            "nodes": [
                {
                    "function": node.function,
                    "gpu": node.gpu,
                    "batching": node.batching,
                    "invalid": None
                    if node.invalid is None
                    else [base64.b64encode(msgspec.msgpack.encode(value)).decode() for value in node.invalid],
                }
                for node in spec.nodes
            ],
            "edges": [list(edge) for edge in spec.edges],
            "colocated": spec.colocated,
        }

    def _file(self, name: str, content: str | bytes) -> None:
        data = content.encode("utf-8", "backslashreplace") if isinstance(content, str) else content
        (self.folder / name).write_bytes(data)


def _docstring(text: str) -> str:
    """Names may have anything in them, also what would end the string, and what no docstring can hold."""
    text = sendable(text)
    escaped = text.replace("\\", "\\\\").replace('"""', '\\"\\"\\"')
    return f'"""{escaped}"""'


def _front(manifest: dict[str, Any]) -> str:
    """The package's ``__init__``: its functions by name."""
    functions = manifest["functions"]
    plain = [name for name in functions if name.isidentifier() and not keyword.iskeyword(name)]
    others = [name for name in functions if name not in plain]  # come first: their names here may be taken
    dags = ", ".join(manifest["dags"]) or "none"
    about = (
        f"Functions of {manifest['origin'] or 'a notebook'}, exported by cloudburst-nb.\n\n"
        f"They are plain Python here. As cloud functions, with the DAGs ({dags}):\n\n"
        "    cloudburst-nb serve DIRECTORY\n"
    )
    return (
        f"{_docstring(about)}\n\n"
        f"{''.join(_by_any_name(name, functions[name]) for name in others)}"
        f"{''.join(_import(functions[name], name) for name in plain)}"
        f"\n__all__ = {plain!r}\n"
    )


def _import(entry: dict[str, Any], name: str) -> str:
    called = "" if entry["attribute"] == name else f" as {name}"
    return f"from .functions.{entry['module']} import {entry['attribute']}{called}\n"


def _by_any_name(name: str, entry: dict[str, Any]) -> str:
    """Python has no other way to say a name such as ``my-step``."""
    own = f"_{entry['module']}"
    return f"{_import(entry, own)}globals()[{name!r}] = {own}  # getattr(package, {name!r})\n"


def _packages(modules: dict[str, str], needed: set[str]) -> dict[str, str]:
    """The installed distributions that the modules import, and those that data needs, with their versions."""
    import ast
    from importlib import metadata

    names = {module.partition(".")[0] for module in needed}
    for text in modules.values():
        for node in ast.walk(ast.parse(text)):
            if isinstance(node, ast.Import):
                names |= {alias.name.partition(".")[0] for alias in node.names}
            elif isinstance(node, ast.ImportFrom) and not node.level:
                names.add((node.module or "").partition(".")[0])
    providers = metadata.packages_distributions()
    found = sorted(
        {provider for name in names - sys.stdlib_module_names for provider in providers.get(name, [])}
    )
    return {provider: metadata.version(provider) for provider in found}
