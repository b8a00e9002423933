"""An exception of user code as a `Failure`: with a traceback that shows the cell's own lines."""

from __future__ import annotations

import contextlib
import io
import linecache
import pickle
import sys
import traceback
from collections.abc import Iterator
from types import CodeType, FunctionType, TracebackType
from typing import Any

from cloudburst_runtime.by_value import Pickler, ValuePickler, dumps_by_value
from cloudburst_runtime.errors import CloudburstError, ErrorKinds
from cloudburst_runtime.messages import Failure
from cloudburst_runtime.texts import sendable
from cloudburst_runtime.values import Value

TRACEBACK_CHARACTERS_MAX = 100_000
STACKS_MAX = 64
"""Of so many ways on which exceptions came the text is kept: to make it takes twenty short calls' time."""
TOLD_WITH_FRAMES = (BaseExceptionGroup, NameError, AttributeError, ImportError)
"""What Python says of these depends on more than they have: "Did you mean …?" looks at the variables."""

_stacks: dict[tuple[tuple[CodeType, str, int], ...], list[str]] = {}
_handled: list[BaseException | None] = []
"""What the suspended functions of this executor are handling."""


def remember_cells(cells: dict[str, str]) -> None:
    """Let tracebacks show the lines of a notebook's cells, which exist in no file here."""
    _stacks.clear()
    for filename, text in cells.items():
        linecache.cache[filename] = (len(text), None, text.splitlines(keepends=True), filename)


@contextlib.contextmanager
def aside() -> Iterator[None]:
    """What fails meanwhile has nothing to do with the exception that is being handled, if one is."""
    _handled.append(sys.exception())
    try:
        yield
    finally:
        _handled.pop()


def _detach(error: BaseException, handled: BaseException) -> None:
    left: list[BaseException | None] = [error]
    seen = set()  # user code can make a cycle
    while left:
        if (each := left.pop()) is not None and id(each) not in seen:
            seen.add(id(each))
            if each.__context__ is handled:
                each.__context__ = None
            left += (each.__context__, each.__cause__)
            left += each.exceptions if isinstance(each, BaseExceptionGroup) else ()


def failure_of(error: BaseException, function: str, own_files: tuple[str, ...]) -> Failure:
    """The failure for an exception that came out of ``function``.

    Parameters
    ----------
    error
        What user code raised.
    function
        The function's name, for messages.
    own_files
        Source files of the runtime: their frames at the top of the traceback are left out.
    """
    if _handled and (handled := _handled[-1]) is not None:
        _detach(error, handled)
    text = _format(error, own_files)
    if isinstance(error, CloudburstError) and type(error).__name__ in ErrorKinds.by_name:
        return Failure(type(error).__name__, _message(error), text)
    pickled = _pickle(error)
    if pickled is None:
        kind = sendable(f"{type(error).__module__}.{type(error).__qualname__}")
        message = f"{function!r} raised {kind}, which cannot be sent back: {_message(error)}"
        return Failure("SerializationError", message, text)
    return Failure("user", _message(error), text, pickled)


def _message(error: BaseException) -> str:
    try:
        return sendable(str(error)[:2000])
    except BaseException as second:  # an exception's own __str__ may fail
        return f"<no message: {type(second).__name__} in __str__>"


def _format(error: BaseException, own_files: tuple[str, ...]) -> str:
    frames = _user_frames(error.__traceback__, own_files)
    try:
        lines = _lines(error, frames)
    except BaseException:  # a __str__ or __repr__ that fails in the midst of formatting
        lines = [*traceback.format_tb(frames), f"{type(error).__qualname__}: {_message(error)}\n"]
    text = sendable("".join(lines).rstrip())
    if len(text) <= TRACEBACK_CHARACTERS_MAX:
        return text
    half = TRACEBACK_CHARACTERS_MAX // 2
    return f"{text[:half]}\n…\n{text[-half:]}"


def _lines(error: BaseException, frames: TracebackType | None) -> list[str]:
    """As `traceback.format_exception`, and quickly for one that has come the same way as another."""
    follows = error.__cause__ is not None or (
        error.__context__ is not None and not error.__suppress_context__
    )
    if follows or isinstance(error, TOLD_WITH_FRAMES):
        return traceback.format_exception(type(error), error, frames)
    way = tuple(_places(frames))
    stack = _stacks.get(way)
    if stack is None:
        if len(_stacks) >= STACKS_MAX:
            _stacks.clear()
        stack = _stacks[way] = traceback.format_exception(Exception, Exception(), frames)[:-1]
    return stack + traceback.format_exception_only(error)


def _places(frames: TracebackType | None) -> Iterator[tuple[CodeType, str, int]]:
    while frames is not None:
        code = frames.tb_frame.f_code
        yield code, code.co_filename, frames.tb_lasti  # code of different files may be equal
        frames = frames.tb_next


def _user_frames(frames: TracebackType | None, own_files: tuple[str, ...]) -> TracebackType | None:
    while frames is not None and frames.tb_frame.f_code.co_filename in own_files:
        frames = frames.tb_next
    return frames


def _pickle(error: BaseException) -> Value | None:
    """The exception as bytes that are known to decode, or None.

    Some exception classes pickle and then fail to unpickle; so it is tried here rather than at the caller.
    """
    for dumps in (ValuePickler.dumps, dumps_by_value, _sifted):
        with contextlib.suppress(BaseException):
            again = pickle.loads(data := dumps(error))
            if type(again) is type(error) or _same_class(again, error):
                return Value(data)
    return None


def _sifted(error: object) -> bytes:
    file = io.BytesIO()
    _Sifter(file, 5).dump(error)
    return file.getvalue()


class _Sifter(Pickler):
    """Puts None for what cannot travel: many an exception has the connection or the file that failed."""

    def reducer_override(self, obj: Any) -> Any:
        reduced = super().reducer_override(obj)
        if reduced is not NotImplemented or isinstance(obj, type | FunctionType):
            return reduced
        if hasattr(obj, "__del__") and not isinstance(obj, BaseException):
            return type(None), ()  # it would clean up there what is here
        reduce = self.dispatch_table.get(type(obj))
        try:
            return obj.__reduce_ex__(5) if reduce is None else reduce(obj)
        except Exception:
            return type(None), ()


def _same_class(again: BaseException, error: BaseException) -> bool:
    return isinstance(again, BaseException) and type(again).__qualname__ == type(error).__qualname__
