"""What a function sees as ``cloudburst``: the store, direct messages, and progress.

A function whose first parameter is named ``cloudburst`` gets one of these. Operations on the store that
the executor's cache can answer take microseconds; the others wait for Anna while the executor goes on
serving its sockets.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, NoReturn, TypeAlias, overload

from cloudburst_runtime.config import waits_for_disk
from cloudburst_runtime.errors import ErrorKinds, SerializationError, check_name
from cloudburst_runtime.lattices.custom import kind_of
from cloudburst_runtime.lattices.puts import added, element, grown
from cloudburst_runtime.lattices.wrap import reveal
from cloudburst_runtime.lattices.wrap import siblings as all_values
from cloudburst_runtime.messages import Failure
from cloudburst_runtime.seconds import to_wait
from cloudburst_runtime.steady import monotonic
from cloudburst_runtime.texts import sendable
from cloudburst_runtime.values import Value, as_bytes, decode, decode_own, encode

if TYPE_CHECKING:
    from cloudburst_runtime.executor.core import ExecutorCore
    from cloudburst_runtime.executor.tasks import Task

Text: TypeAlias = str | bytes
AFTERWARDS = "the user library serves a function while it runs, not afterwards"


class UserLibrary:
    """The user library of one running call.

    Parameters
    ----------
    core
        The executor's core; its cache is looked into directly, which is what makes a hot read cheap.
    perform
        Carries out an operation of ``(kind, arguments)`` and returns its result: blocks user code.
    pump
        Serves the executor's sockets until a condition holds, or for some seconds.
    freshen
        Lets the cache take what the stores have told it, if that is due.

    Examples
    --------
    >>> def count(cloudburst, label):               # doctest: +SKIP
    ...     cloudburst.put("counts", {label: 1}, lattice="map[counter]")
    ...     return cloudburst.get("counts")
    """

    __cloudburst_library__ = True
    """By this a function that is called in place knows that it was handed one (`inplace.served`)."""

    def __init__(
        self,
        core: ExecutorCore,
        perform: Callable[[str, tuple[Any, ...]], Any],
        pump: Callable[[Callable[[], bool], float | None], bool],
        freshen: Callable[[], None] = lambda: None,
    ) -> None:
        self._core = core
        self._perform = perform
        self._pump = pump
        self._freshen = freshen
        self._task: Task | None = None

    def _for(self, task: Task) -> UserLibrary:
        """This library, now serving ``task``."""
        self._task = task
        return self

    @property
    def _current(self) -> Task:
        return self._task or _too_late()

    # ------------------------------------------------------------ the store

    @overload
    def get(self, key: str, deserialize: bool = True, siblings: bool = False) -> Any: ...
    @overload
    def get(self, key: list[str], deserialize: bool = True, siblings: bool = False) -> dict[str, Any]: ...
    def get(self, key: str | list[str], deserialize: bool = True, siblings: bool = False) -> Any:
        """The value under a key, or a dict of values for a list of keys; None for a key that is missing.

        An array of 4 KB or more is read-only, and so are such columns of a data frame: `.copy()` gives one to
        write into. A value with objects of other libraries, such as a model, is as a rule writable.

        Parameters
        ----------
        key
            One key, or several.
        deserialize
            False gives bytes: a value that is bytes as it was put, any other pickled.
        siblings
            All values that were written side by side at a causal level, as a list, the latest first; the
            empty list for a key that is missing.

        Raises
        ------
        RuntimeUnavailable
            If the store is gone.
        ConsistencyError
            If the version that the call must read is no longer kept anywhere.
        TypeError
            If ``deserialize`` is no bool: it stands where `cloudburst_nb.get` has a default.
        """
        self._freshen()
        show, read = (
            all_values if siblings else reveal,
            decode if deserialize is True else undecoded(deserialize),
        )
        if type(key) is str or isinstance(key, Text) or not isinstance(key, Iterable):
            lattice = self._lookup_one(key)
            return _missing(siblings) if lattice is None else show(lattice, read, key)
        keys, values = [check_name(each, "key") for each in key], {}
        # A comprehension would make cells of the names that it uses, also where one key is read.
        for each, lattice in zip(keys, self._lookup(keys), strict=True):
            values[each] = _missing(siblings) if lattice is None else show(lattice, read, each)
        return values

    def _lookup_one(self, key: str) -> Any:
        task = self._task or _too_late()  # as `_current`: a call more would show in each read
        entry = self._core.operations.levels.peek(task, key) if type(key) is str else None
        if entry is None:  # the name of a key that is held was looked at before
            return self._do("read", [check_name(key, "key")])[0]
        task.hits += 1
        return entry.lattice

    def _lookup(self, keys: list[str]) -> list[Any]:
        found = self._core.operations.held(self._current, keys)
        return list(self._do("read", keys)) if found is None else found

    def _lookup_fresh(self, keys: list[str]) -> list[Any]:
        self._freshen()
        return self._lookup(keys)

    def put(
        self, key: str, value: object, lattice: str | None = None, *, durability: str | None = None
    ) -> bool:
        """Merge a value into a key; it is in the store when this returns True.

        Parameters
        ----------
        key
            1 to 255 bytes of UTF-8.
        value
            Wrapped in a lattice: a set becomes a set lattice, an instance of a class that was made a
            lattice stays one, anything else is last-writer-wins, or causal at a causal level.
        lattice
            How writes merge: ``"lww" "causal" "set" "ordered-set" "max" "min" "bool" "grow" "counter"
            "priority" "clock" "map"``, or nested, as ``"map[counter]"``.
        durability
            ``"disk"``: return when it is on disk, which needs a runtime with a ``state_dir``; ``"memory"``:
            when the store has it; None: as the runtime was told. At ``"atomic"`` all that a call writes is
            published at once, so the most that one of its puts asks for goes for all.

        Raises
        ------
        LatticeMismatch
            If the key holds another type of lattice.
        ConsistencyError
            In a call at ``"atomic"``, for anything but a plain value: it is published when the call ends.
        SerializationError
            If the value cannot travel.
        StorageFull
            If there is no room for it on disk.
        """
        check_name(key, "key")
        sync = None if durability is None else self._waits(durability)
        adds = False
        if lattice is None and kind_of(value) is not None:
            value, adds = grown(key, value, self._lookup_one(key))
        stamp = self._core.clock.tick(monotonic() * 1000.0)
        made = element(key, value, lattice, self._core.name, stamp, self.consistency)
        if adds:
            made = added(made)
        self._do("write", (key, made) if sync is None else (key, made, sync))
        return True

    def _waits(self, durability: str) -> bool:
        return waits_for_disk(durability, self._core.config.state_dir)

    def delete(self, key: str) -> None:
        """Delete a key. A write that was made without knowing of the deletion does not revive it.

        A put that has yet to return may take effect afterwards, though: rarely even if it was read before.
        With several stores a deletion, too, may take effect once more before it returns.
        """
        self._do("delete", (check_name(key, "key"),))

    get_object = get
    put_object = put

    # ------------------------------------------------------------ direct messages

    def getid(self) -> str:
        """This running call's address for direct messages: pass it on, as an argument or in the store."""
        return self._core.mail_id(self._current)

    get_id = getid

    def send(self, id: str, msg: object) -> bool:
        """Send a message to the call of that id. If that call has ended, the message is dropped.

        Until then its executor keeps all that it has not received, however much that is. A sender that
        is some 20 MB ahead of that executor waits for it, unless it has not read anything for 50 ms.
        """
        if not isinstance(id, str) or "/" not in id or sendable(id) != id:
            raise ValueError(f"{id!r} is no id: use what cloudburst.getid() gave the receiver")
        self._do("send", (id, encode(msg).copied()))  # it may stay in this process
        return True

    def recv(self, timeout: float | None = 0) -> list[tuple[str, Any]]:
        """The messages that have arrived, as ``(sender's id, message)``.

        From then on `get` shows what their senders had written or read, or something later. Not so at
        ``dsrr`` and ``atomic``, where all steps of a call read a key as the first of them did, the sender
        too; and what an atomic call writes waits for its end.

        Parameters
        ----------
        timeout
            Seconds to wait if there is none yet; None waits for ever; 0 does not wait.
        """
        task = self._current
        self._pump(lambda: bool(task.mailbox), to_wait(timeout))
        return self._received(task.take_mail())

    def _received(self, mail: list[tuple[str, Value]]) -> list[tuple[str, Any]]:
        return [(sender, decode_own(body)) for sender, body in mail]

    # ------------------------------------------------------------ about the call

    def now(self) -> float:
        """Seconds since the epoch, as ``time.time()``; in a replay, what it was when it was recorded."""
        return time.time()

    @property
    def consistency(self) -> str:
        """The consistency level of the call."""
        session = self._current.session
        return "lww" if session is None else session.level

    def progress(self, fraction: float, text: str = "") -> None:
        """Tell the caller how far this call is: a fraction from 0 to 1, and a few words.

        It may be called in a tight loop: of many reports, the caller gets the latest within about 0.1 s,
        unless C code keeps the interpreter then.
        """
        self._do("progress", (float(fraction), sendable(str(text))))

    def close(self) -> None:
        """Nothing to close; for code that was written for the original."""

    def _do(self, kind: str, arguments: Any) -> Any:
        result = self._perform(kind, (arguments,) if kind == "read" else arguments)
        if type(result) is Failure:
            raise ErrorKinds.revive(result.kind, result.message)
        return result

    def __reduce__(self) -> Any:
        raise SerializationError("the user library belongs to one running call; it cannot be sent or stored")


def undecoded(deserialize: object) -> Callable[[Value], bytes]:
    """What reads values for a ``deserialize`` that is not True; a `TypeError` if it is not False either."""
    if deserialize is not False:
        raise TypeError(
            f"cloudburst.get takes no default, such as {deserialize!r:.40}: its second argument is "
            "deserialize, a bool. It gives None for a missing key; cb.get(key, default) takes one"
        )
    return as_bytes


def _missing(siblings: bool) -> list[Any] | None:
    return [] if siblings else None


def _too_late() -> NoReturn:
    raise RuntimeError(AFTERWARDS)
