"""The text of a module that defines one function as it was registered.

Law: what is written is executed once here and compared with the function, so that a module which would
behave otherwise is never written; whatever cannot be said in text is said with a pickle. Nothing here
knows files.

The function is looked at as it travels, unpickled from its registration: its globals are then just what
it captured, as of that moment. Modules become imports, functions and classes of the notebook their own
text, small plain values literals; everything else is *kept*: written as a pickle that the module loads.

A class is to be one class, whichever module has made an object of it. So its text stands in one module, from
which others import it; and in none if a pickle has the class, which would bring another. But a module in
which a global is assigned keeps its classes to itself: their methods are to have that global, too.
"""

from __future__ import annotations

import ast
import builtins
import contextlib
import dataclasses
import dis
import enum
import io
import keyword
import sys
import textwrap
import types
from collections.abc import Callable, Container, Iterator, Mapping
from typing import Any, NamedTuple

from cloudburst_nb.capturing import GLOBAL_WRITES, beside, by_reference, raw_of
from cloudburst_nb.pickling import dump, place_in_process
from cloudburst_nb.reading import source_of
from cloudburst_runtime.by_value import submodules
from cloudburst_runtime.parted import Parts
from cloudburst_runtime.reads import global_names, globals_read

LITERAL_CHARACTERS_MAX = 400
FUTURE = "from __future__ import annotations\n\n"
LOADER = "_value"
DEFINITIONS = (ast.FunctionDef, ast.AsyncFunctionDef)

Homes = Mapping[type, tuple[str, str]]
"""Of classes that are written already: in which module beside this one, and under which name."""


class Module(NamedTuple):
    """The body of a module, the values that it keeps, by name, and how the function is called in it.

    ``future``: annotations are not to be evaluated. ``reason`` says why the function is kept whole, if it is.
    ``classes``: those whose text it has, with their names there.
    """

    text: str
    kept: dict[str, object]
    attribute: str
    future: bool = False
    reason: str = ""
    classes: Mapping[type, str] = {}

    def has_any_of(self, classes: Container[type]) -> bool:
        """Whether it has the text of one of these."""
        return any(_holds(cls, classes) for cls in self.classes)


class _Unwritable(Exception):
    """This cannot be said in text; the message says why."""


def module_of(
    raw: Any, source: str = "", pickled: Container[type] = (), homes: Homes | None = None
) -> Module:
    """A module that defines ``raw``.

    Parameters
    ----------
    raw
        A function or class, as unpickled from its registration.
    source
        Its text, where `inspect` does not find it.
    pickled
        Classes that some pickle of the package has.
    homes
        Classes that other modules have.

    Examples
    --------
    >>> factor = 3
    >>> def scale(x):
    ...     return factor * x
    >>> print(module_of(scale, "def scale(x):\\n    return factor * x\\n").text)
    factor = 3
    <BLANKLINE>
    <BLANKLINE>
    def scale(x):
        return factor * x
    <BLANKLINE>
    """
    if by_reference(raw) and "." not in raw.__qualname__:
        return Module(f"from {raw.__module__} import {raw.__qualname__}\n", {}, raw.__qualname__)
    try:
        return _written(raw, source, pickled, homes or {})
    except _Unwritable as error:
        name = getattr(raw, "__name__", "")
        attribute = name if name.isidentifier() and not keyword.iskeyword(name) else "function"
        return Module(
            f"{attribute} = {LOADER}({attribute!r})\n", {attribute: raw}, attribute, reason=str(error)
        )


def _written(raw: Any, source: str, pickled: Container[type], homes: Homes) -> Module:
    writer = _Writer()
    writer.define(raw.__name__ if hasattr(raw, "__name__") else "", raw, source)
    classes = {value: name for name, (value, _) in writer.definitions.items() if isinstance(value, type)}
    body = writer.text({})
    future = _differs(body, writer) is not None  # annotations may name what was never captured
    if future and (failed := _differs(FUTURE + body, writer)) is not None:
        raise _Unwritable(failed)
    for cls, name in classes.items():
        if _holds(cls, pickled):
            raise _Unwritable(f"{name} is also in something that no text can say")
    if writer.assigns:
        return Module(body, writer.kept, raw.__name__, future)
    own = {cls: name for cls, name in classes.items() if cls not in homes}
    return Module(writer.text(homes), writer.kept, raw.__name__, future, classes=own)


class _Writer:
    """Collects imports, values and definitions, each name once."""

    def __init__(self) -> None:
        self.bound: dict[str, object] = {}
        self.imports: list[str] = []
        self.values: list[str] = []
        self.definitions: dict[str, tuple[Any, str]] = {}
        self.kept: dict[str, object] = {}
        self.assigns = False
        """Whether a global is assigned in what it has written."""

    def text(self, homes: Homes) -> str:
        """The module's body."""
        imports, definitions = sorted(self.imports), []
        for name, (value, text) in self.definitions.items():
            if value in homes:
                module, there = homes[value]
                imports.append(_import_from(f".{module}", there, name))
            else:
                definitions.append(text)
        head = "".join(f"{line}\n" for line in [*imports, *self.values])
        return "\n\n".join([head, *definitions])

    def bind(self, name: str, value: object) -> None:
        """Make ``name`` mean ``value``."""
        value = raw_of(value)
        if name in self.bound:
            if self.bound[name] is not value and not _is_one_constant(self.bound[name], value):
                raise _Unwritable(f"two values are called {name}")
            return
        if hasattr(builtins, name) and getattr(builtins, name) is value:
            return
        if isinstance(value, types.FunctionType | type) and not by_reference(value):
            try:
                self.define(name, value)
            except _Unwritable as error:
                raise _Unwritable(f"it uses {name}: {error}") from None
            return
        self.bound[name] = value
        line = _import_of(name, value)
        if line:
            self.imports.append(line)
        elif _is_literal(value):
            self.values.append(f"{name} = {value!r}")
        else:
            self.kept[name] = value
            self.values.append(f"{name} = {LOADER}({name!r})")

    def bind_all(self, names: set[str]) -> None:
        """Make these names of the module ``dataclasses`` mean what they do there."""
        for name in sorted(names - self.bound.keys()):
            self.bind(name, getattr(dataclasses, name, dataclasses))

    def define(self, name: str, value: Any, source: str = "") -> None:
        """Write the text of a function or class, after all that it names."""
        self.bound[name] = value
        text = _definition(value, source)
        written = {node.name for node in ast.walk(ast.parse(text)) if isinstance(node, DEFINITIONS)}
        for function in _functions_of(value):
            if function.__name__ not in written:  # made by the decorator of a dataclass
                continue
            self.assigns |= bool(global_names(function.__code__, GLOBAL_WRITES))
            for used, part in globals_read(function).items():
                self.bind(used, part)
            lines = [f"import {module.__name__}" for module in submodules(function)]
            self.imports += [line for line in lines if line not in self.imports]
        loaded = _loaded(text)
        for base in getattr(value, "__bases__", ()):
            if base.__name__ in loaded:
                self.bind(base.__name__, base)
        if dataclasses.is_dataclass(value):
            self.bind_all(loaded & {*dataclasses.__all__, "dataclasses"})
        alias = "" if value.__name__ == name else f"\n\n{name} = {value.__name__}\n"
        self.definitions[name] = value, text + alias


def _functions_of(value: Any) -> Iterator[types.FunctionType]:
    """Itself; or all methods of a class, and of the classes within it."""
    if isinstance(value, types.FunctionType):
        yield value
        return
    for cls in (value, *_inner_classes(value)):
        for member in vars(cls).values():
            yield from (part for part in _unwrapped(member) if isinstance(part, types.FunctionType))


def _inner_classes(cls: type) -> Iterator[type]:
    for name, member in vars(cls).items():
        if _is_inner(cls, name, member):
            yield member
            yield from _inner_classes(member)


def _holds(cls: type, classes: Container[type]) -> bool:
    return any(each in classes for each in (cls, *_inner_classes(cls)))


def _is_inner(cls: type, name: str, member: object) -> bool:
    """Whether a member is a class that is defined in the body of this one."""
    return isinstance(member, type) and member.__qualname__.endswith(f"{cls.__name__}.{name}")


def _unwrapped(member: object) -> tuple[object, ...]:
    if isinstance(member, staticmethod | classmethod):
        return (member.__func__,)
    return (member.fget, member.fset, member.fdel) if isinstance(member, property) else (member,)


def _definition(value: Any, source: str) -> str:
    """The text of a ``def`` or ``class`` statement, without decorators but that which makes a dataclass."""
    if not isinstance(value, types.FunctionType | type):
        raise _Unwritable(f"it is no function of the notebook but a {type(value).__name__}")
    if getattr(value, "__closure__", None):
        raise _Unwritable("it is a closure")
    text = textwrap.dedent(source or source_of(value))
    if not text:
        raise _Unwritable("its text is not to be found")
    try:
        [node] = ast.parse(text).body
    except (SyntaxError, ValueError):
        raise _Unwritable("its text is not one definition") from None
    if not isinstance(node, (*DEFINITIONS, ast.ClassDef)):
        raise _Unwritable("it is not made by a def or class statement")
    if node.name != value.__name__:
        raise _Unwritable(f"its text defines {node.name}")
    lines = text.splitlines()[node.lineno - 1 : node.end_lineno]
    if dataclasses.is_dataclass(value):
        made = [ast.unparse(each) for each in node.decorator_list]
        lines[:0] = [f"@{each}" for each in made if each.partition("(")[0].endswith("dataclass")]
    return "\n".join(lines) + "\n"


def _loaded(text: str) -> set[str]:
    return {node.id for node in ast.walk(ast.parse(text)) if isinstance(node, ast.Name)}


def _import_of(name: str, value: object) -> str:
    """The import statement that gives ``value`` that name; empty if none does."""
    if isinstance(value, types.ModuleType):
        module = value.__name__
        if module == "__main__" or beside(module):
            raise _Unwritable(f"it uses the module {module}, which lies beside the notebook")
        return f"import {module}" if module == name else f"import {module} as {name}"
    if isinstance(value, types.FunctionType | types.BuiltinFunctionType | type) and by_reference(value):
        module, inner = value.__module__, value.__qualname__
        if value is Parts:
            module = "cloudburst_nb"  # where users have it from
        if "." not in inner:
            return _import_from(module, inner, name)
    place = place_in_process(value)
    return "" if place is None else _import_from(*place, name)


def _import_from(module: str, there: str, name: str) -> str:
    return f"from {module} import {there}" + ("" if there == name else f" as {name}")


def _is_literal(value: object) -> bool:
    try:
        text = repr(value)
        again = ast.literal_eval(text) if len(text) <= LITERAL_CHARACTERS_MAX else ...
        return type(again) is type(value) and bool(again == value)
    except Exception:  # the repr and the comparison are anyone's code
        return False


def _is_one_constant(one: object, other: object) -> bool:
    """A function has copies of its globals, and the methods of its classes have the notebook's."""
    return type(one) in (int, float, str, bytes) and type(one) is type(other) and one == other


# ---------------------------------------------------------------- does the text say the same?


def _differs(text: str, writer: _Writer) -> str | None:
    """Why the text does not define what it should; None if it does."""
    module = types.ModuleType(f"exported_{id(writer)}")
    namespace = vars(module)
    namespace[LOADER] = writer.kept.__getitem__
    sys.modules[module.__name__] = module  # a dataclass looks there, if annotations are text
    try:
        with contextlib.redirect_stdout(io.StringIO()):
            exec(compile(text, "<exported>", "exec", dont_inherit=True), namespace)
    except Exception as error:
        return f"its text alone does not run: {type(error).__name__}: {error}"
    finally:
        del sys.modules[module.__name__]
    for name, value in writer.bound.items():
        if isinstance(value, types.FunctionType | type) and not by_reference(value):
            made = namespace.get(name)
            if not _alike(made, value):
                return f"{name} has been made otherwise than its text says"
    return None


def _alike(made: Any, value: Any) -> bool:
    """Of what a text has made, and what it is the text of: that may have been changed since."""
    if isinstance(value, types.FunctionType) and isinstance(made, types.FunctionType):
        return _same_code(made.__code__, value.__code__) and _same_bytes(_given(made), _given(value))
    if not (isinstance(value, type) and isinstance(made, type)):
        return False
    ours, theirs = _members(made), _members(value)
    return ours.keys() == theirs.keys() and all(
        _alike(ours[name], member) if _is_inner(value, name, member) else _same_member(ours[name], member)
        for name, member in theirs.items()
    )


def _members(cls: type) -> dict[str, Any]:
    """Its methods, and the other members that are not made for it by Python."""
    members = {
        name: member
        for name, member in vars(cls).items()
        if isinstance(_unwrapped(member)[0], types.FunctionType) or not _is_made(cls, name, member)
    }
    if issubclass(cls, enum.Enum):
        members |= {name: member.value for name, member in cls.__members__.items()}
    return members


def _is_made(cls: type, name: str, member: object) -> bool:
    is_reserved = name[:2] == "__" or (issubclass(cls, enum.Enum) and name[0] == name[-1] == "_")
    return is_reserved or name == "_abc_impl" or isinstance(member, types.MemberDescriptorType)


def _same_member(made: object, member: object) -> bool:
    return type(made) is type(member) and all(
        mine is theirs or _alike(mine, theirs)
        if isinstance(theirs, types.FunctionType)
        else (_is_literal(theirs) and _is_literal(mine) and mine == theirs) or _same_bytes(mine, theirs)
        for mine, theirs in zip(_unwrapped(made), _unwrapped(member), strict=True)
    )


def _given(function: types.FunctionType) -> object:
    """Its defaults and attributes. The ``__repr__`` of a dataclass wraps a function that is made for it."""
    return function.__defaults__, function.__kwdefaults__, vars(function) | {"__wrapped__": None}


def _same_bytes(one: object, other: object) -> bool:
    return one is other or dump(one) == dump(other)


def _steps(code: types.CodeType) -> list[tuple[str, object]]:
    """What code does. Methods of a name that the same file imports are called by other instructions."""
    jumps = {*dis.hasjrel, *dis.hasjabs}
    return [
        (
            step.opname.replace("LOAD_METHOD", "LOAD_ATTR"),
            None if step.opcode in jumps or isinstance(step.argval, types.CodeType) else step.argval,
        )
        for step in dis.get_instructions(code)
        if step.opname != "PUSH_NULL"
    ]


def _same_code(one: types.CodeType, other: types.CodeType) -> bool:
    facts: list[Callable[[types.CodeType], object]] = [
        _steps,
        lambda code: code.co_names,
        lambda code: code.co_varnames,
        lambda code: len(code.co_consts),
    ]
    return all(fact(one) == fact(other) for fact in facts) and all(
        _same_code(mine, theirs)
        if isinstance(mine, types.CodeType) and isinstance(theirs, types.CodeType)
        else type(mine) is type(theirs) and mine == theirs
        for mine, theirs in zip(one.co_consts, other.co_consts, strict=True)
    )
