"""Starting a runtime on this machine, finding those that run, and sweeping up after those that died.

Each runtime has a directory of its own below one that only the user can enter: its sockets, its
configuration, its log, and a lock file that its supervisor holds locked for as long as it lives. A
directory whose lock can be taken belongs to a dead runtime, and the next start removes it.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import operator
import os
import select
import stat
import subprocess
import sys
import time
import uuid
import warnings
from collections.abc import Callable, Iterator
from typing import Any, BinaryIO, TextIO

import msgspec

from cloudburst_runtime.config import THREAD_VARIABLES, Config
from cloudburst_runtime.errors import RuntimeUnavailable
from cloudburst_runtime.shell import arena_file
from cloudburst_runtime.shell.names import CONFIG_NAME, LOCK_NAME, LOG_NAME, UNSAVED_MARK, UNSAVED_STATUS
from cloudburst_runtime.sources import import_path
from cloudburst_runtime.steady import monotonic

START_SECONDS_MAX = 30.0
LOOK_SECONDS = 1.0
"""How often to see whether a runtime that reads its state is still there."""
STOP_SECONDS_MAX = 5.0
SOCKET_PATH_BYTES_MAX = 100
"""A unix socket's path has at most 107 bytes; the longest name in a runtime's directory has 7."""

UNSAVED = (
    "at the runtime's end a store had no room in the state_dir, or was killed as it took too long to write "
    'there: the latest puts with durability="memory" may be lost. Those with durability="disk" are safe'
)

PRELUDE = "import datetime, pickle, signal, socket; gc.collect()"
"""What the supervisor runs first. These modules throw classes away when they are imported: a third of a
megabyte, for the others to have."""

LOGINS = "/run/user/"
"""What is below goes when its user logs out, while a notebook in `tmux` or behind `nohup` goes on."""


class LocalRuntime:
    """A runtime that this process has started.

    Attributes
    ----------
    directory
        Where its sockets are; ``"unix:" + directory`` is its address.
    """

    def __init__(self, directory: str, process: subprocess.Popen[bytes]) -> None:
        self.directory = directory
        self._process = process

    def stop(self) -> None:
        """End it and wait until nothing of it is left; warns if a store had not written all by then."""
        if self._process.stdin is not None:
            with contextlib.suppress(OSError):
                self._process.stdin.close()
        try:
            self._process.wait(timeout=STOP_SECONDS_MAX)
        except subprocess.TimeoutExpired:
            self._process.terminate()
            try:
                self._process.wait(timeout=STOP_SECONDS_MAX)
            except subprocess.TimeoutExpired:  # it may be stopped, and what it has started, too
                _kill_family(self._process.pid)
                self._process.wait()
        arena_file.remove_runtime(self.directory)
        if self._process.returncode == UNSAVED_STATUS:
            _warn(UNSAVED)

    def let_go(self) -> None:
        """Be no owner, whose end the runtime would wait for: in a forked child, or of one that is to stay."""
        if self._process.stdin is not None:
            with contextlib.suppress(OSError):
                self._process.stdin.close()
        self._process.returncode = 0  # it is no child of this process


@contextlib.contextmanager
def seen_out(directory: str) -> Iterator[None]:
    """Around telling a runtime to stop that is another's: waits and warns as `LocalRuntime.stop` does."""
    with contextlib.ExitStack() as stack:
        try:
            lock = stack.enter_context(open(os.path.join(directory, LOCK_NAME)))
        except OSError:  # it has ended already
            lock = None
        yield
        if lock is None:
            return
        until = monotonic() + 2 * STOP_SECONDS_MAX
        while _is_held(lock) and monotonic() < until:
            time.sleep(0.002)
        if _is_held(lock):
            _warn(f"the runtime in {directory} was told to stop, and still runs as process {lock.read()}")
        elif lock.read().endswith(UNSAVED_MARK):
            _warn(UNSAVED)


def _warn(text: str) -> None:
    warnings.warn_explicit(text, RuntimeWarning, "cloudburst", 1)


def _kill_family(pid: int) -> None:
    """Kill a process and all that it has started."""
    import psutil  # only where nothing else helps

    with contextlib.suppress(psutil.NoSuchProcess):
        parent = psutil.Process(pid)
        for process in [*parent.children(recursive=True), parent]:
            with contextlib.suppress(psutil.NoSuchProcess):
                process.kill()


def start(
    config: Config, detached: bool = False, meanwhile: Callable[[], None] = lambda: None
) -> LocalRuntime:
    """Start a runtime: its node listens when this returns, its executors are being forked.

    Parameters
    ----------
    config
        The runtime's configuration.
    detached
        False: it ends with this process, however this process ends. True: it runs until it is told to stop.
    meanwhile
        Called while the supervisor imports, which leaves this process nothing else to do.

    Raises
    ------
    RuntimeUnavailable
        If it does not come up; the message has the end of its log.
    """
    if not sys.executable or getattr(sys, "frozen", False):  # which would start itself, and so on
        raise RuntimeUnavailable(
            "this program has no Python interpreter to start a runtime with: "
            "start one with `cloudburst-nb up`, and call cb.connect(address) here"
        )
    base = base_directory()
    sweep(base)
    directory = os.path.join(base, f"r{uuid.uuid4().hex[:8]}")
    try:
        os.mkdir(directory, 0o700)
        with open(os.path.join(directory, CONFIG_NAME), "wb") as file:
            file.write(msgspec.json.encode(config, enc_hook=_plain))
    except OSError as error:
        arena_file.remove_runtime(directory)
        raise RuntimeUnavailable(
            f"no runtime can be started in {base}: {error.strerror}; make room, or set TMPDIR to elsewhere"
        ) from None
    try:
        process, answers = _spawn(config, directory, detached)
    except OSError as error:
        arena_file.remove_runtime(directory)
        raise RuntimeUnavailable(f"the runtime did not start: {_unspawned(error)}") from None
    try:
        with answers:
            meanwhile()
            if config.state_dir:
                _await_state(process, answers, config.state_dir)
            _await_ready(process, answers, directory)
    except BaseException:
        _end_at_once(process)
        if process.stdin is not None:
            process.stdin.close()
        arena_file.remove_runtime(directory)
        raise
    return LocalRuntime(directory, process)


def _plain(option: Any) -> str | int:
    """Of NumPy's strings and numbers."""
    return str.__str__(option) if isinstance(option, str) else operator.index(option)


def _spawn(config: Config, directory: str, detached: bool) -> tuple[subprocess.Popen[bytes], BinaryIO]:
    """The supervisor, and where it answers. All that it prints, from its very start, goes to the log."""
    ignored = "PYTHON" if sys.flags.ignore_environment else ()  # its own `-E` would cost it the hash seed
    environment = {
        **{name: value for name, value in os.environ.items() if not name.startswith(ignored)},
        **dict.fromkeys(THREAD_VARIABLES, str(config.threads)),
        "PYTHONHASHSEED": "0",
    }
    path = import_path()
    with contextlib.ExitStack() as ours, contextlib.ExitStack() as its:
        log = os.open(os.path.join(directory, LOG_NAME), os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        its.callback(os.close, log)
        reading, writing = os.pipe()
        its.callback(os.close, writing)
        answers = ours.enter_context(open(reading, "rb"))
        pipe = fcntl.fcntl(writing, fcntl.F_DUPFD_CLOEXEC, 3)  # our standard streams may be closed
        its.callback(os.close, pipe)
        code = (  # what imports make stays, and to look for garbage among it takes a tenth of the time
            f"import gc, sys; gc.disable(); sys.path[:] = {path!a}; {PRELUDE}; "
            "from cloudburst_runtime.launch.zygote import main; main()"
        )
        process = subprocess.Popen(
            # Unbuffered: else what C code prints in one call would show in a later one.
            [sys.executable, "-u", "-c", code, directory, str(pipe), "detached" if detached else "owned"],
            stdin=subprocess.DEVNULL if detached else subprocess.PIPE,
            stdout=log,
            stderr=log,
            pass_fds=[pipe],
            env=environment,
            start_new_session=True,
        )
        ours.pop_all()
    return process, answers


def _unspawned(error: OSError) -> str:
    from cloudburst_runtime.launch.children import unforked

    if error.errno == errno.E2BIG:
        return "the environment, one of its variables or sys.path is longer than a new process may be given"
    return f"{error.filename}: {error.strerror}" if error.filename else unforked(error)


def _has_answered(answers: BinaryIO, seconds: float) -> bool:
    poll = select.poll()  # `select` knows no descriptor from 1,024 on
    poll.register(answers, select.POLLIN)
    return bool(poll.poll(seconds * 1000))


def _await_ready(process: subprocess.Popen[bytes], answers: BinaryIO, directory: str) -> None:
    ready = _has_answered(answers, START_SECONDS_MAX)
    line = answers.readline() if ready else b""
    if line == b"ready\n":
        return
    said = f"it did not answer within {START_SECONDS_MAX:g} s" if not ready else "it ended at once"
    said = line.decode(errors="replace").strip() or said
    raise RuntimeUnavailable(
        f"the runtime in {directory} did not start: {said}.\n{_end_of_log(process, directory)}"
    )


def _await_state(process: subprocess.Popen[bytes], answers: BinaryIO, state_dir: str) -> None:
    """Wait until it answers, however long it reads: what is kept has no bound, and all of it is wanted.

    Whoever does not want to wait interrupts. That the process has ended does not show at its pipe, which
    those that it has forked may hold.
    """
    since = monotonic()
    told = False
    while process.poll() is None and not _has_answered(answers, LOOK_SECONDS):
        if not told and monotonic() - since >= START_SECONDS_MAX:
            told = True
            warnings.warn(
                f"the runtime still reads what is kept in {state_dir}, which takes minutes with millions of "
                "keys; to give up, interrupt: nothing is lost",
                stacklevel=5,  # the user's line: above stand `start`, `up` and what wraps it
            )


def _end_at_once(process: subprocess.Popen[bytes]) -> None:
    """Kill it with all that it has forked: a node that still reads would keep the ``state_dir`` locked."""
    if process.poll() is None:
        _kill_family(process.pid)
        process.wait()


def _end_of_log(process: subprocess.Popen[bytes], directory: str) -> str:
    _end_at_once(process)
    with contextlib.suppress(OSError), open(os.path.join(directory, LOG_NAME), errors="replace") as log:
        return log.read()[-4000:]
    return ""


# ---------------------------------------------------------------- directories


def base_directory() -> str:
    """The directory of all this user's runtimes: ours, mode 0700, with a path short enough for sockets.

    Raises
    ------
    RuntimeUnavailable
        If it cannot be made, or belongs to somebody else.
    """
    reason = ""
    for parent in _parents():
        base = os.path.join(parent, f"cloudburst-nb-{os.getuid()}")
        if len(os.fsencode(base)) + 20 > SOCKET_PATH_BYTES_MAX:
            reason = f"{base} is too long a path for a socket"
            continue
        try:
            os.makedirs(base, mode=0o700, exist_ok=True)
            info = os.lstat(base)
            if stat.S_ISDIR(info.st_mode) and info.st_uid == os.getuid():
                os.chmod(base, 0o700)  # which fails where the disk has become read-only
                return base
        except OSError as error:
            reason = str(error)
            continue
        reason = f"{base} belongs to another user"
    raise RuntimeUnavailable(f"there is no directory for the runtime's sockets: {reason}; set TMPDIR to one")


def _parents() -> list[str]:
    """Where it may be, the best place first. Its address is to be one line, and to hold in any directory."""
    given = os.environ.get("XDG_RUNTIME_DIR", "")
    others = [os.environ.get("TMPDIR", ""), "/tmp"]
    places = [*others, given] if given.startswith(LOGINS) else [given, *others]
    return [*dict.fromkeys(place for place in places if os.path.isabs(place) and place.isprintable())]


def runtimes() -> list[str]:
    """The directories of this user's runtimes that are alive, the newest last."""
    base = base_directory()
    found = [os.path.join(base, name) for name in os.listdir(base)]
    alive = [directory for directory in found if _is_alive(directory)]
    return sorted(alive, key=lambda directory: os.stat(directory).st_mtime)


def sweep(base: str) -> None:
    """Remove what dead runtimes have left."""
    for name in os.listdir(base):
        directory = os.path.join(base, name)
        # It may be kept without its lock: cleaners of `/tmp` remove old files, and leave sockets.
        if not (_is_alive(directory) or _is_starting(directory) or arena_file.is_kept(directory)):
            arena_file.remove_runtime(directory)
    arena_file.sweep()


def _is_alive(directory: str) -> bool:
    """Whether a supervisor holds the directory's lock."""
    try:
        with open(os.path.join(directory, LOCK_NAME)) as lock:
            return _is_held(lock)
    except OSError:
        return False


def _is_held(lock: TextIO) -> bool:
    try:
        fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    return False


def _is_starting(directory: str) -> bool:
    try:
        return time.time() - os.stat(directory).st_mtime < START_SECONDS_MAX
    except OSError:
        return False
