"""Values that are encoded one right after the other, as the rows of a map are: their code is pickled once.

Law: each is a whole pickle all the same, and what is one object in it arrives as one. The reader remembers
nothing. What a function reaches is taken to stay as it is while the series lasts.

Rows with the same code begin with the same *preamble*: a pickle of that, which ends by dropping what
it has made. The pickler of a row starts with the memo that this has left, so it only refers to all of that.
A loop makes many functions of one code; so the preamble has a *mould* of each, without closure and defaults.
It has classes as their `definitions` as long as the rows' functions may go beside those.
"""

from __future__ import annotations

import contextlib
import functools
import gc
import pickle
from types import CellType, FunctionType, MethodType, ModuleType
from typing import Any

from . import annotated, decorated, inplace, kinds, reads
from .by_value import ValuePickler, place_of
from .definitions import TRIES_MAX, Checked, try_again
from .makeup import travels_by_name
from .mutables import Unsteady
from .routine import Routine
from .spelling import collector
from .streams import File

PARTS_MAX, ITEMS_MAX = 100, 24
"""So many of a row are looked at, in containers of so many at most. Other code is pickled with each."""
PREAMBLES_MAX, PREAMBLES_BYTES_MAX = 256, 1 << 26
"""No further ones are made when there are so many, or they are so long together."""
SEEN_MIN = 3
"""Of so many rows with the same code, the last is the first to have a preamble."""
CLASSES_SEEN_MIN = 2 * TRIES_MAX
"""The same where that is classes alone: until then they may get definitions, which the reader remembers."""

_CONTAINERS = frozenset((tuple, list, dict))
_HOLDERS = frozenset((functools.partial, MethodType, CellType))
_SLOTS = ("__name__", "__qualname__", "__module__", "__doc__", "__defaults__", "__kwdefaults__")

Code = dict[object, Any]
"""Functions by their `place_of`, and classes by their identities."""


class Series:
    """What the values so far have taught.

    Attributes
    ----------
    checked
        The definitions that hold.
    routine
        For further rows with these, and no other code.
    has_code
        Whether the last one had some apart from definitions.
    rebinds
        Whether any had a function that assigns to its closure: each cast would have cells of its own.
    """

    def __init__(self) -> None:
        self.checked: Checked = {}
        self.routine = Routine(self.checked)
        self.has_code = self.rebinds = False
        self._places: object = None
        self._seen: dict[tuple[object, ...], int] = {}
        """How many rows with this code had some of it apart from definitions."""
        self._undefined: set[tuple[object, ...]] = set()
        """The code of rows of which one had no definitions, or code that cannot go beside them."""
        self._last: tuple[object, ...] = ()
        """The code of the row that is being encoded, if that was looked for."""
        self._preambles: dict[tuple[object, ...], _Preamble] = {}
        self._bytes = 0
        self._plain: dict[type, bool] = {}

    def pickler(self, value: object, file: File, buffers: list[memoryview]) -> ValuePickler:
        """The one that is to dump the next value; ``file`` and ``buffers`` get its preamble, if any."""
        code = self._code_in(value) if self.has_code and not self.rebinds else {}
        self._last = (*code,)
        if not code or (preamble := self._preamble(code)) is None:
            return ValuePickler(file, collector(buffers), checked=self.checked)
        file.begin_with(preamble.data, preamble.long)
        buffers += preamble.buffers
        return _RowPickler(file, buffers, preamble)

    def note(self, pickler: ValuePickler) -> None:
        """A row was dumped."""
        self.has_code = pickler.has_code
        self.rebinds |= pickler.rebinds
        if not self.has_code:
            self.routine.learn(pickler)
        elif self._last:
            self._note_code(self._last, pickler)

    def _note_code(self, key: tuple[object, ...], pickler: ValuePickler) -> None:
        if (known := self._preambles.get(key)) is not None and known.pickler.defines and not pickler.defines:
            del self._preambles[key]  # each such row would be pickled twice
        if not self._is_full():
            self._seen[key] = self._seen.get(key, 0) + 1
            if not pickler.has_definitions:
                self._undefined.add(key)

    def note_places(self, places: object) -> bool:
        """A row lies there in shared memory; whether that is elsewhere than the last such row."""
        is_new, self._places = places != self._places, places
        return is_new

    def _is_full(self) -> bool:
        return len(self._preambles) >= PREAMBLES_MAX or self._bytes >= PREAMBLES_BYTES_MAX

    def _preamble(self, code: Code) -> _Preamble | None:
        key = (*code,)
        if (known := self._preambles.get(key)) is not None:
            return known
        if self._is_full():
            return None
        seen, has_functions = self._seen.get(key, 0) + 1, FunctionType in map(type, code.values())
        if seen == CLASSES_SEEN_MIN // 2 and not has_functions:
            for cls in code.values():
                try_again(cls)
        if seen < (SEEN_MIN if has_functions else CLASSES_SEEN_MIN):
            return None
        try:
            new = _Preamble(code, self.checked, defines=key not in self._undefined)
        except Unsteady:
            new = _Preamble(code, self.checked, defines=False)
        self._preambles[key] = new
        self._bytes += new.nbytes
        return new

    def _code_in(self, value: object) -> Code:
        """Only such as its pickle is sure to have by value."""
        code: Code = {}
        parts: list[Any] = [value]
        for part in parts:  # which grows
            if (kind := type(part)) in kinds.CONSTANTS:
                continue
            if kind is FunctionType:
                if not _can_be_cast(part):
                    continue
                code[place_of(part)] = part
                inner = [*(part.__closure__ or ()), part.__defaults__]
            elif kind in _HOLDERS or (kind in _CONTAINERS and len(part) <= ITEMS_MAX):
                inner = gc.get_referents(part)
            elif self._is_plain_by_value(kind):
                code[id(kind)] = kind
                inner = [getattr(part, "__dict__", None)]
            else:
                continue
            if len(parts) < PARTS_MAX:
                parts += inner
        return code

    def _is_plain_by_value(self, kind: type) -> bool:
        if kind not in self._plain:
            self._plain[kind] = not travels_by_name(kind) and kinds.is_plain(kind)
        return self._plain[kind]


def _can_be_cast(function: FunctionType) -> bool:
    return not (
        travels_by_name(function) or decorated.is_dispatcher(function) or reads.defaults_count(function)
    )


class _Preamble:
    def __init__(self, code: Code, checked: Checked, defines: bool) -> None:
        self.checked = checked if defines else {}
        self.moulds = {key: inplace.cast(part) for key, part in code.items() if type(part) is FunctionType}
        self.buffers: list[memoryview] = []
        self.pickler = ValuePickler(file := File(), collector(self.buffers), (), self.checked, defines)
        self.pickler.dump([inplace.cast, inplace.fill_function, *(code | self.moulds).values()])
        if defines and not self.pickler.has_definitions:
            raise Unsteady
        self.data, self.long = file.getvalue().removesuffix(pickle.STOP) + pickle.POP, file.long
        self.nbytes = sum(map(len, file.pieces() + self.buffers))
        file.close()


class _RowPickler(ValuePickler):
    def __init__(self, file: File, buffers: list[memoryview], preamble: _Preamble) -> None:
        super().__init__(file, collector(buffers), (), preamble.checked, preamble.pickler.defines)
        self.go_on_from(preamble.pickler)
        self._moulds = preamble.moulds

    def dump(self, obj: Any) -> None:
        super().dump(obj)
        if self.rebinds:  # it may be a variable of what is in the preamble
            raise Unsteady

    def reducer_override(self, obj: Any) -> Any:
        mould = self._moulds.get(place_of(obj)) if type(obj) is FunctionType else None
        if mould is None or travels_by_name(obj) or reads.defaults_count(obj):
            return super().reducer_override(obj)
        if self.defines and self._reaching(obj):
            return super().reducer_override(obj)
        cells = {}
        for at, cell in enumerate(obj.__closure__ or ()):
            with contextlib.suppress(ValueError):  # an empty one
                cells[at] = cell.cell_contents
                if isinstance(cells[at], ModuleType):  # its submodules have to go along
                    return super().reducer_override(obj)
        if self.defines:
            self._meet_apart(obj)
        slots = {name: own for name in _SLOTS if (own := getattr(obj, name)) is not getattr(mould, name)}
        if annotations := annotated.sayable(obj).__annotations__:
            slots["__annotations__"] = annotations
        return inplace.cast, (mould,), (cells, slots, vars(obj).copy()), None, None, inplace.fill_function
