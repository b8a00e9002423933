"""What user code prints, kept per call: Python's own streams, and what C code and subprocesses write.

``sys.stdout`` and ``sys.stderr`` become `Printed` streams; file descriptors 1 and 2 become files in memory
that are looked at after each call. What is kept of one call is bounded: its beginning and its end.
"""

from __future__ import annotations

import contextlib
import io
import os
import sys
from collections.abc import Iterable, Iterator
from os import SEEK_END, lseek
from typing import Any

from cloudburst_runtime.texts import sendable
from cloudburst_runtime.unnamed import unnamed_file

PAGE_BYTES_MAX = 65_536
"""The system knows holes in a file by the page."""


def flush_both() -> None:
    """Flush whatever is in the place of stdout and of stderr."""
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(BaseException):  # it may be user code's, and so anything
            stream.flush()


class Printed(io.TextIOBase):
    """A text stream that keeps what is written, up to ``bytes_max`` characters: the first and last halves.

    Examples
    --------
    >>> stream = Printed(1, 10)
    >>> stream.write("hello")
    5
    >>> stream.take()
    'hello'
    >>> stream.take()
    ''
    """

    # Looked at with each write, and after each function: the `__dict__` of a stream is slow.
    __slots__ = ("_half", "_tail", "_tail_size", "parts", "size")

    def __init__(self, fd: int, bytes_max: int) -> None:
        super().__init__()
        self._fd = fd
        self.name = "<stdout>" if fd == 1 else "<stderr>"
        self._half = bytes_max // 2
        self.parts: list[str] = []
        self.size = 0
        self._tail: list[str] = []
        self._tail_size = 0
        self._dropped = 0
        self.buffer = _Bytes(self)

    encoding = "utf-8"
    errors = "replace"
    mode = "w"
    line_buffering = write_through = True

    def reconfigure(self, **_: object) -> None:
        """As of a real stream. There is nothing to change: any text is taken, and at once."""

    def detach(self) -> Any:
        """What another text stream may be laid over; this one goes on."""
        return self.buffer

    def write(self, text: str) -> int:
        if not isinstance(text, str):
            raise TypeError(f"write() argument must be str, not {type(text).__name__}")
        count, room = len(text), self._half - self.size
        if count <= room:
            self.parts.append(text)
            self.size += count
            return count
        if room > 0:
            self.parts.append(text[:room])
            self.size += room
            text = text[room:]
        self._tail.append(text)
        self._tail_size += len(text)
        if self._tail_size > 2 * self._half:
            self._shorten_tail()
        return count

    def _shorten_tail(self) -> None:
        kept = "".join(self._tail)[-self._half :]
        self._dropped += self._tail_size - len(kept)
        self._tail, self._tail_size = [kept], len(kept)

    def writelines(self, lines: Iterable[str]) -> None:  # type: ignore[override]
        for line in lines:
            self.write(line)

    def last(self, count: int) -> str:
        """The last characters of what `take` would give; it takes no longer if there are many before."""
        return sendable(self._text(_end(self.parts, count), _end(self._tail, count))[-count:])

    def _text(self, head: str, tail: str) -> str:
        if not tail:
            return head
        dropped = self._dropped + max(0, self._tail_size - self._half)
        tail = tail[-self._half :]
        return f"{head}\n… {dropped} characters left out …\n{tail}" if dropped else head + tail

    def take(self) -> str:
        """What was written since the last `take`, and begin anew."""
        if not self.parts and not self._tail:
            return ""
        text = sendable(self._text("".join(self.parts), "".join(self._tail)))
        self._clear()
        return text

    def _clear(self) -> None:
        self.parts, self._tail = [], []
        self.size = self._tail_size = self._dropped = 0

    @contextlib.contextmanager
    def aside(self) -> Iterator[None]:
        """Begin anew, and afterwards go on from what is kept now."""
        kept = self.parts, self.size, self._tail, self._tail_size, self._dropped
        self._clear()
        try:
            yield
        finally:
            self.parts, self.size, self._tail, self._tail_size, self._dropped = kept

    def fileno(self) -> int:
        return self._fd

    def writable(self) -> bool:
        return True

    def isatty(self) -> bool:
        return False

    def flush(self) -> None:
        """Nothing is held back."""

    def close(self) -> None:
        """The next call prints, too."""


def _end(parts: list[str], count: int) -> str:
    """The last ones, joined: at least so many characters, if there are."""
    taken = 64
    while len(text := "".join(parts[-taken:])) < count and taken < len(parts):
        taken *= 4
    return text


class _Bytes(io.RawIOBase):
    """``sys.stdout.buffer``: bytes written there are text of the same stream."""

    def __init__(self, stream: Printed) -> None:
        super().__init__()
        self._stream, self.name = stream, stream.name

    def write(self, data: object) -> int:
        raw = bytes(data)  # type: ignore[call-overload]
        self._stream.write(raw.decode("utf-8", "replace"))
        return len(raw)

    def writable(self) -> bool:
        return True

    def fileno(self) -> int:
        return self._stream.fileno()

    def close(self) -> None:
        """A text stream that was laid over it does that when it is dropped."""


class Streams:
    """Both streams of an executor, and the descriptors below them."""

    def __init__(self, bytes_max: int) -> None:
        self.stdout = Printed(1, bytes_max)
        self.stderr = Printed(2, bytes_max)
        self._bytes_max = bytes_max
        self._files: dict[int, int] = {}

    def install(self) -> None:
        """Become the process's stdout and stderr."""
        sys.stdout, sys.stderr = self.stdout, self.stderr
        self._files = {1: _memory_file(), 2: _memory_file()}
        self._restore()

    def after_fork(self) -> None:
        """A child writes to the descriptors, also by streams that it has inherited, as loggers do."""
        for name, stream in (("stdout", self.stdout), ("stderr", self.stderr)):
            with contextlib.suppress(OSError):  # user code has closed it
                file = os.fdopen(stream.fileno(), "w", 1, "utf-8", "backslashreplace", closefd=False)
                vars(stream).update(write=file.write, flush=file.flush)
                if getattr(sys, name) is stream:
                    setattr(sys, name, file)

    def _restore(self) -> None:
        """Undo what user code did to the descriptors."""
        for fd, file in self._files.items():
            os.dup2(file, fd)

    def take(self, by_descriptor: bool = True) -> tuple[str, str]:
        """What the call that just ended has printed; without ``by_descriptor``, by Python's streams alone."""
        out, err = self.stdout, self.stderr
        if sys.stdout is not out or sys.stderr is not err:
            flush_both()
            sys.stdout, sys.stderr = out, err
        if by_descriptor and self._files:
            try:
                written = lseek(1, 0, SEEK_END) or lseek(2, 0, SEEK_END)
            except OSError:  # user code closed one
                written = 1
            if written:
                out.write(self._take_raw(self._files[1]))
                err.write(self._take_raw(self._files[2]))
                self._restore()
        if not (out.parts or err.parts):
            return "", ""
        return out.take(), err.take()

    @contextlib.contextmanager
    def aside(self) -> Iterator[None]:
        """For another call amid the one that runs, which may have put streams of its own in their place."""
        for stream, file in zip((self.stdout, self.stderr), self._files.values(), strict=False):
            if text := self._take_raw(file):
                stream.write(text)
        with (
            contextlib.redirect_stdout(self.stdout),
            contextlib.redirect_stderr(self.stderr),
            self.stdout.aside(),
            self.stderr.aside(),
        ):
            yield

    def _take_raw(self, fd: int) -> str:
        end, half = lseek(fd, 0, SEEK_END), self._bytes_max // 2
        if not end:
            return ""
        start = _after_hole(fd)
        size = max(0, end - start)
        if size <= self._bytes_max:
            text = os.pread(fd, size, start).decode("utf-8", "replace")
        else:
            head, tail = os.pread(fd, half, start), os.pread(fd, half, end - half)
            left_out = f"\n… {size - 2 * half} characters left out …\n"
            text = head.decode("utf-8", "replace") + left_out + tail.decode("utf-8", "replace")
        os.ftruncate(fd, 0)
        lseek(fd, 0, os.SEEK_SET)
        return text


def _after_hole(fd: int) -> int:
    """Where the text begins. Who has opened ``/dev/stderr`` has a position of its own there, and writes on
    from that after the file was emptied."""
    try:
        start = lseek(fd, 0, os.SEEK_DATA)
    except OSError:  # there is none, or the system does not say
        start = 0
    first = os.pread(fd, PAGE_BYTES_MAX, start)
    return start + len(first) - len(first.lstrip(b"\0"))


def _memory_file() -> int:
    try:
        return unnamed_file("cloudburst-printed")
    except OSError:
        import tempfile

        file = tempfile.TemporaryFile()  # noqa: SIM115  (its descriptor is all that is kept)
        return os.dup(file.fileno())
