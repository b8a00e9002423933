"""Pickling code by value: functions and classes that another process could not import.

Law: what is defined in ``__main__``, or in a module that lies beside the notebook (`BY_VALUE`), travels with
its code; all else by name. This is cloudpickle, and what it leaves out. `values` decides when it is needed.
"""

from __future__ import annotations

import contextlib
import copyreg
import enum
import io
import sys
import threading
import types
from collections.abc import Iterable, Iterator, Set
from itertools import chain
from operator import getitem
from typing import Any, NamedTuple

import cloudpickle
import msgspec
from cloudpickle.cloudpickle import (
    _PICKLE_BY_VALUE_MODULES,
    _class_setstate,
    _function_getstate,
    _function_setstate,
    _make_function,
    subimport,
)

from . import (
    annotated,
    by_name,
    bytecode,
    decorated,
    definitions,
    guards,
    hashing,
    inplace,
    members,
    methods,
    models,
    reads,
    slices,
    structs,
)
from .by_name import Collect
from .config import PYTHON
from .makeup import stands_alone, travels_by_name
from .models import MAKERS_LOCALS
from .mutables import Unsteady, clear_memo
from .reducers import reducer

MAIN = b"__main__"
ALONG = "_cloudpickle_submodules"
"""In the state of a function: modules that are unpickled with it, and put nowhere."""
BESIDE_MAX = 16
"""So many functions may go beside definitions: to look at more takes as long as to pickle a class."""
STRUCT = type(msgspec.Struct)
"""The class of classes that `structs` takes apart."""
_MAKERS = frozenset(
    (definitions.defined, bytecode.code, members.member, _make_function, _function_setstate, subimport)
) | {inplace.identity, inplace.new_module, inplace.complete, definitions.family, methods.function_in}
"""Most pickles of code refer to these. They go by name, which need not be found out each time."""
_state_of = types.FunctionType(
    _function_getstate.__code__, _function_getstate.__globals__ | {"_find_imported_submodules": lambda *_: []}
)
"""What cloudpickle keeps of a function, without its search through all imported modules: in a notebook that
takes longer than the rest of a call. A copy, for others use cloudpickle too."""
_state_of.__defaults__ = _function_getstate.__defaults__
_state_of.__kwdefaults__ = _function_getstate.__kwdefaults__


class ByValueModules:
    """The modules that travel by value, because they lie beside the notebook and change with it."""

    def __init__(self) -> None:
        self.names: dict[str, types.ModuleType] = {}
        self.tops: list[str] = []
        """Those that are in no package which travels by value, too."""
        self.marks: tuple[bytes, ...] = (MAIN,)
        self._within: list[bytes] = []
        """How the names of modules begin that lie in these."""
        self._lock = threading.RLock()  # in Python 3.14 an interrupt may leave it taken
        self._users: set[object] = set()
        self._taken: Set[str] = frozenset()
        self._registered: Set[str] = frozenset()
        """All that cloudpickle took by value the last time, with what users have told it themselves."""

    def set(self, modules: Iterable[types.ModuleType]) -> None:
        """Replace the modules that travel by value."""
        self.names = {module.__name__: module for module in modules}
        by_name.travelling = self.names
        # What lies in a package that is there too has its name within its own.
        self.tops = [name for name in self.names if name.rpartition(".")[0] not in self.names]
        self.marks = (MAIN, *(name.encode() for name in self.tops))
        self._within = [f"{name}.".encode() for name in self.tops if "__path__" in vars(self.names[name])]

    def may_be_named(self, data: bytes, kinds: Iterable[type]) -> bool:
        """Whether a pickle of `by_name`, of objects of these types, may name what would do better by value.

        That has refused the classes and functions of these modules. What is left goes by its name as they do,
        such as a cached function; or is of a module in one of these packages that was imported since.
        """
        has_reducer = Pickler.dispatch_table.__contains__
        if any(has_reducer(kind) or models.is_validated_call(kind) for kind in kinds):
            return True
        return any(data.find(beginning) >= 0 for beginning in self._within)

    @contextlib.contextmanager
    def registered(self) -> Iterator[None]:
        """Within this block, in which several threads may be, cloudpickle takes these modules by value."""
        user = object()
        try:
            with self._lock:
                self._users.add(user)
                self._register()
            yield
        finally:
            self._users.discard(user)
            with self._lock:
                if not self._users:
                    _PICKLE_BY_VALUE_MODULES.difference_update(self._taken)
                    self._taken = frozenset()

    def _register(self) -> None:
        """All at once: there may be hundreds, for each value."""
        registry = _PICKLE_BY_VALUE_MODULES
        more = (self.names.keys() & sys.modules.keys()) - registry
        self._taken |= more
        registry |= more
        if registry != self._registered:
            definitions.forget()  # they name what was imported then
            self._registered = frozenset(registry)


BY_VALUE = ByValueModules()


class _EmptyModule(NamedTuple):
    """A module before it is filled."""

    name: str

    def __reduce__(self) -> Any:
        return inplace.new_module, (self.name, None)


class _Last(NamedTuple):
    """Stands for the last of some objects, so that the others are unpickled before."""

    objects: list[Any]

    def __reduce__(self) -> Any:
        return getitem, (self.objects, -1)


class Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    """cloudpickle, keeping the file that code came from (since 3.1.3 it leaves that out), structs, what
    classes are annotated with, what `functools` makes, and what exceptions say."""

    dispatch_table = cloudpickle.Pickler.dispatch_table.new_child(
        annotated.REDUCERS | decorated.REDUCERS | guards.REDUCERS
    )

    def __init__(
        self, file: io.BytesIO, protocol: int | None, buffer_callback: Collect | None = None
    ) -> None:
        super().__init__(file, protocol, buffer_callback)
        self.kinds: set[type] = set()
        """Of the objects that it has met."""
        self._modules: dict[types.ModuleType, _EmptyModule] = {}
        self._cells: dict[int, tuple[types.CellType, types.CellType]] = {}
        """What stands for each cell that it has met, and the cell: no other may get its identity."""
        self.rebinds = False
        """Whether it has met a function that assigns to one of these."""

    def reducer_override(self, obj: Any) -> Any:
        self.kinds.add(type(obj))
        if slices.is_module_by_value(obj):
            return self._whole(obj, but=("__builtins__",))
        if type(obj) is types.CodeType:
            _, parts = self.dispatch_table[types.CodeType](obj)
            return bytecode.code, (obj.co_name, PYTHON, obj.co_filename, *parts)
        if issubclass(type(obj), type):
            models.build(obj)
        reduced = super().reducer_override(obj)
        if reduced is NotImplemented:
            if models.is_validated_call(type(obj)):
                return models.validated_call(obj)
            if isinstance(obj, BaseException):
                return _as_raised(obj)
            if isinstance(obj, types.ModuleType) and _is_imported(obj):  # as `torch.backends.cudnn`
                return cloudpickle.cloudpickle.subimport, (obj.__name__,)
            if isinstance(obj, enum.Enum) and not (
                travels_by_name(type(obj)) or type(obj) in copyreg.dispatch_table
            ):
                return members.reduced(obj)
            return reduced if (reduce := reducer(type(obj))) is None else reduce(obj)
        if isinstance(obj, STRUCT):
            return structs.reduced(obj)
        if type(reduced) is tuple and len(reduced) == 6 and reduced[5] is _class_setstate:
            inplace.leaves(obj)
            if "__slots__" in vars(obj) and not issubclass(obj, tuple | enum.Enum):
                reduced[1][3]["__slots__"] = obj.__slots__  # without them objects get a `__dict__` there
            for name in annotated.LEFT_OUT:
                reduced[2][0].pop(name, None)
            reduced[2][0]["__annotations__"] = annotated.annotations_of(obj)
            make, parts, state, *_ = reduced
            if MAKERS_LOCALS in vars(obj):
                state[0][MAKERS_LOCALS] = vars(obj)[MAKERS_LOCALS]
            if issubclass(obj, enum.Enum):
                make, parts = members.empty_enum, members.enum_parts(obj, parts, state)
            elif ahead := hashing.ahead(obj, state[0]) + models.ahead(state[0]):
                state = _Last([*ahead, state])
            parts = (obj.__name__, PYTHON if bytecode.has_code(obj) else "", make, *parts)
            return bytecode.empty_class, parts, state, None, None, inplace.fill_class
        return reduced

    def _whole(self, module: types.ModuleType, but: tuple[str, ...]) -> Any:
        """Made first and filled later: modules that import each other would be walked round for ever."""
        return self._filled(module, {name: part for name, part in vars(module).items() if name not in but})

    def _filled(self, module: types.ModuleType, attributes: dict[str, Any]) -> Any:
        """Not in pickle's own way, which would ask a ``__getattr__`` that it has by then."""
        if isinstance(path := attributes.get("__path__"), Iterable):  # a folder's would look for its parent
            attributes = attributes | {"__path__": list(path)}
        empty = self._modules.setdefault(module, _EmptyModule(module.__name__))
        return inplace.identity, (empty,), attributes, None, None, inplace.complete

    def _globals_of(self, function: types.FunctionType) -> dict[str, Any]:
        return reads.globals_named(function)

    def _function_getnewargs(self, function: types.FunctionType) -> Any:
        """cloudpickle gives each function cells of its own: one would not see another's ``nonlocal``."""
        *others, empty = super()._function_getnewargs(function)
        if function.__closure__ is None:
            return *others, None
        self.rebinds |= reads.rebinds(function.__code__)
        pairs = zip(empty, function.__closure__, strict=True)
        return *others, tuple(self._cells.setdefault(id(own), (new, own))[0] for new, own in pairs)

    def _dynamic_function_reduce(self, function: types.FunctionType) -> Any:
        if decorated.is_dispatcher(function):
            return decorated.dispatcher(function)
        function = annotated.sayable(function)
        state = _state_of(function)
        state[1]["__globals__"] = self._globals_of(function)
        state[1][ALONG] = submodules(function)
        return _make_function, self._function_getnewargs(function), state, None, None, _function_setstate


def flat_table() -> dict[type, Any]:
    """The ``dispatch_table`` of `Pickler` as of now: one that is a dict is looked into without Python."""
    table: dict[type, Any] = {}
    for reducers in reversed(Pickler.dispatch_table.maps):
        table.update(reducers)
    return table


def place_of(function: types.FunctionType) -> tuple[int, int]:
    """The same for all functions that one ``def`` or ``lambda`` makes."""
    return id(function.__code__), id(function.__globals__)


class SlicingPickler(Pickler):
    """With `slices`. All those of a module fill one object, as does the module if it goes whole."""

    memo: Any
    globals_ref: dict[int, dict[str, Any]]

    def __init__(self, file: io.BytesIO, collect: Collect | None) -> None:
        self.dispatch_table = flat_table()
        super().__init__(file, 5, buffer_callback=collect)
        self._imports: dict[str, dict[str, Any]] = {}
        """By module, until one of its functions has brought them into the globals that these share."""
        self._globals: dict[tuple[int, int], dict[str, Any]] = {}
        """A loop makes many functions of one code."""
        self._may_slice = True

    def go_on_from(self, other: SlicingPickler) -> None:
        """Refer to all that the other has written, as if this one had."""
        self.memo, self.globals_ref, self.kinds = other.memo, other.globals_ref.copy(), other.kinds.copy()
        self._modules, self._imports = other._modules.copy(), other._imports.copy()
        self._may_slice = other._may_slice

    def reducer_override(self, obj: Any) -> Any:
        if type(obj) is slices.Slice:
            return self._sliced(*obj) if self._may_slice else (inplace.identity, (obj.module,))
        return super().reducer_override(obj)

    def _sliced(self, module: types.ModuleType, attributes: dict[str, Any]) -> Any:
        if module not in self._modules:
            if slices.has_hooks(module):
                return inplace.identity, (module,)
            self._imports[module.__name__] = imports = slices.imports_of(module)
            attributes = imports | attributes
        return self._filled(module, attributes)

    def _globals_of(self, function: types.FunctionType) -> dict[str, Any]:
        place = place_of(function)
        if place not in self._globals or reads.defaults_count(function):
            imports = self._imports.pop(function.__globals__.get("__name__", ""), {})
            self._globals[place] = imports | slices.globals_of(function)
        return self._globals[place].copy()  # one that is shared might be read before it is full

    def _dynamic_function_reduce(self, function: types.FunctionType) -> Any:
        reduced = super()._dynamic_function_reduce(function)
        if reduced[0] is _make_function:
            slots = reduced[2][1]
            slots[ALONG] = [module for module in slots[ALONG] if not slices.is_module_by_value(module)]
            if self._may_slice and slices.searches(function.__code__):
                self._may_slice = False
                slots[ALONG] += self._modules  # those that were sliced so far are filled up
        return reduced


class _DefinitionFile(io.BytesIO):
    def write(self, piece: Any, /) -> int:
        size = memoryview(piece).nbytes
        if size > definitions.TEXT_BYTES_MAX or self.tell() + size > definitions.BYTES_MAX:
            raise Unsteady
        return super().write(piece)


class ValuePickler(SlicingPickler):
    """The same for values, which are many: classes go as their `definitions`, and of the objects of a class
    the first alone is looked at.

    Other code may share functions and variables with those classes. So once there was some, classes go along
    with it; and where it comes after a definition, or those are too long, `Unsteady` is raised. So it is if
    one of their `mutables` would arrive twice. A function that `stands_alone` and that none of them reaches,
    such as the loss in a configuration, is no such code.

    Parameters
    ----------
    own
        The value is the definition of these classes.
    checked
        It is added to.
    defines
        Whether any class may go as its definition; as an attribute, False once there was other code.
    """

    def __init__(
        self,
        file: io.BytesIO,
        collect: Collect | None,
        own: definitions.Classes = (),
        checked: definitions.Checked | None = None,
        defines: bool = True,
    ) -> None:
        super().__init__(file, collect)
        self._own = own
        self._checked = {} if checked is None else checked
        self.defines = defines
        self.ordinary: set[type] = set()
        """The types whose further objects need no look."""
        self._defined: list[definitions.Definition] = []
        self.named: dict[int, object] = {}
        """By identity, the classes, functions and modules that it has left to `pickle`."""
        self._beside: list[types.FunctionType] = []
        self._functions: dict[tuple[type, object], methods.Named | None] = {}
        """Of the methods that it has met."""
        self._held: list[types.FunctionType] = []
        """The function that goes by its place in a definition, if one does."""

    @property
    def has_code(self) -> bool:
        """Whether it has met any apart from definitions."""
        return not self.defines or bool(self._beside)

    @property
    def has_definitions(self) -> bool:
        """Whether it has met classes, and each has gone as a definition of its own."""
        return self.defines and bool(self._defined) and not self._families()

    def go_on_from(self, other: SlicingPickler) -> None:
        super().go_on_from(other)
        if isinstance(other, ValuePickler):
            self._defined, self._beside = other._defined.copy(), other._beside.copy()
            self._held = other._held.copy()

    @classmethod
    def dumps(cls, value: object, own: definitions.Classes = ()) -> bytes:
        """The pickle of a value."""
        file = _DefinitionFile() if own else io.BytesIO()
        cls(file, None, own).dump(value)
        return file.getvalue()

    def dump(self, value: object) -> None:
        try:
            super().dump(value)
            if self._has_copies():
                raise Unsteady
        except Unsteady:
            self._checked.clear()
            for each in self._families():
                definitions.pause(each.classes[0])
            raise
        if not self._defined:
            self._checked.clear()

    def _families(self) -> list[definitions.Definition]:
        return [each for each in self._defined if each.makeup.is_family]

    def _has_copies(self) -> bool:
        """Whether something of a family's tables would arrive twice. Nothing can be dumped after this."""
        families = [each.makeup for each in self._families()]
        if not families:
            return False
        others = [each.makeup for each in self._defined]
        if any(one is not other and one.overlaps(other) for one in families for other in others):
            return True
        return clear_memo(self, [*chain.from_iterable(each.mutables.all.values() for each in families)])

    def reducer_override(self, obj: Any) -> Any:
        kind = type(obj)
        if kind in self.ordinary:
            return NotImplemented
        if kind is types.MethodType:
            return self._method(obj)
        if not issubclass(kind, (type, types.FunctionType)) and kind is not types.ModuleType:
            if kind is slices.Slice and self.defines:
                self._meet_code(obj)
            reduced = super().reducer_override(obj)
            if reduced is NotImplemented:
                self.ordinary.add(kind)
            elif (reduce := reducer(kind)) is not None:
                self.dispatch_table[kind] = reduce
                self.ordinary.add(kind)
            return reduced
        if kind is types.FunctionType and obj in _MAKERS:
            return NotImplemented
        if self.defines and not (obj in self._own or travels_by_name(obj)):
            is_apart = isinstance(obj, type) and not self._modules  # else its methods share their imports
            if is_apart and (known := self._definition_of(obj)):
                return known.reduced(obj)
            if kind is types.FunctionType and (stands := self._through_class(obj)):
                return stands.__reduce__()
            self._meet_apart(obj)
        reduced = super().reducer_override(obj)
        if reduced is NotImplemented:
            self.named[id(obj)] = obj
        return reduced

    def _method(self, method: types.MethodType) -> Any:
        self.kinds.add(types.MethodType)
        is_apart = self.defines and not (self._own or self._modules or self._held)
        if not is_apart or (cls := methods.class_of(method)) is None:
            return NotImplemented
        if (known := self._definition_of(cls)) is None:
            self._meet_code(cls)  # as it would soon; to ask for it again would count as another try
            return NotImplemented
        if (place := (cls, method.__func__)) not in self._functions:
            self._functions[place] = methods.named(method.__func__, cls, known, _dumps_alone)
        function = self._functions[place]
        return NotImplemented if function is None else (types.MethodType, (function, method.__self__))

    def _through_class(self, function: types.FunctionType) -> methods.Named | None:
        """What stands for a function that one definition has; of the first such in a value alone, for where
        the class was defined each would come with its own copy of what they share."""
        if self._own or self._modules or self._held or self._functions:
            return None
        reaching = self._reaching(function)
        if len(reaching) != 1 or (stands := methods.held(function, reaching[0], _dumps_alone)) is None:
            return None
        self._held.append(function)
        return stands

    def _reaching(self, function: types.FunctionType) -> list[definitions.Definition]:
        return [each for each in self._defined if each.makeup.reaches(function)]

    def _meet_apart(self, code: Any) -> None:
        """A function, class or module is no definition."""
        if type(code) is types.FunctionType and self._may_go_beside(code):
            self._beside.append(code)
        else:
            self._meet_code(code)

    def _may_go_beside(self, function: types.FunctionType) -> bool:
        is_theirs = self._own or self._reaching(function)
        return not is_theirs and len(self._beside) < BESIDE_MAX and stands_alone(function)

    def _definition_of(self, cls: type) -> definitions.Definition | None:
        for each in self._defined:
            if cls in each.classes:
                return each
        if (known := definitions.definition(cls, self.dumps, self._checked.get(cls))) is None:
            return None
        if any(map(known.makeup.reaches, self._beside + self._held)):
            return None
        if known.is_sure:
            self._checked[cls] = known
        self._defined.append(known)
        if definitions.are_too_long(self._defined):
            raise Unsteady
        return known

    def _meet_code(self, code: Any) -> None:
        """A function, class or module goes by value here and now."""
        if self._own and not isinstance(code, type):
            return  # it is a part of this definition
        if self._own or self._defined:
            raise Unsteady
        self.defines = False


def _dumps_alone(function: object) -> bytes:
    ValuePickler(file := io.BytesIO(), None, defines=False).dump(function)
    return file.getvalue()


def submodules(function: types.FunctionType) -> list[types.ModuleType]:
    """The modules in packages that a function names, and that importing the package does not bring.

    cloudpickle does not look into functions and comprehensions within the function.

    Examples
    --------
    >>> import concurrent.futures
    >>> [module.__name__ for module in submodules(lambda: [concurrent.futures.wait(x) for x in ()])]
    ['concurrent.futures']
    """
    modules = [value for _, value in reads.captured(function) if isinstance(value, types.ModuleType)]
    packages = [module.__name__ for module in modules if getattr(module, "__package__", None)]
    found: dict[str, types.ModuleType] = {}
    for code in reads.codes_in(function.__code__) if packages else ():
        paths = list(packages)
        for path in paths:  # which grows
            for name in code.co_names:
                if (module := sys.modules.get(inner := f"{path}.{name}")) is not None:
                    found[module.__name__] = module
                    paths.append(inner)
    return list(found.values())


def _is_imported(module: types.ModuleType) -> bool:
    """Whether one that cloudpickle refuses, for it has a class of its own, is to be had by its name."""
    cls = type(module)
    says = cls in Pickler.dispatch_table or any(
        getattr(cls, name) is not getattr(object, name) for name in ("__reduce__", "__reduce_ex__")
    )
    return not says and sys.modules.get(module.__name__) is module


def _as_raised(error: BaseException) -> Any:
    """Python would call ``__init__`` again, with the ``args`` that it has made of its own arguments.

    A class that says itself how it is pickled is asked.
    """
    cls = type(error)
    says = cls in copyreg.dispatch_table or any(
        type(getattr(cls, name)) is types.FunctionType
        for name in ("__reduce__", "__reduce_ex__", "__setstate__")
    )
    if says or type(cls.__init__) is not types.FunctionType:
        return NotImplemented
    reduced: Any = error.__reduce__()
    kept = object.__getstate__(error)
    slots = kept[1] if type(kept) is tuple else {}
    attributes = {**(reduced[2] if len(reduced) > 2 else {}), **slots}
    if any(each is error for each in error.args):  # it has to be there before they are
        return inplace.raised, (cls, ()), attributes | {"args": error.args}, None, None, inplace.complete
    return inplace.raised, reduced[:2], attributes, None, None, inplace.complete


def dumps_by_value(value: object) -> bytes:
    """The pickle of a value, its code by value where need be."""
    file = io.BytesIO()
    Pickler(file, 5).dump(value)
    return file.getvalue()
