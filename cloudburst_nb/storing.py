"""The keys of the store, as a client uses them: their values, their versions, and which there are.

Law: a Python value becomes a lattice here, and a lattice a value again. Which version a read finds, and when
a write is safe, is for the client's core and the stores to say.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudburst_nb.asking import is_whole
from cloudburst_nb.connection import Connection
from cloudburst_nb.errors import InvalidName, KeyNotFound, SerializationError
from cloudburst_nb.future import CloudburstFuture
from cloudburst_nb.history import Version, versions_of
from cloudburst_nb.part import Part
from cloudburst_nb.reference import CloudburstReference
from cloudburst_nb.sessions import for_keys, level_of
from cloudburst_runtime import messages
from cloudburst_runtime.anna.results import is_shown
from cloudburst_runtime.config import waits_for_disk
from cloudburst_runtime.errors import check_name
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.custom import kind_of
from cloudburst_runtime.lattices.puts import added, element, grown
from cloudburst_runtime.lattices.wrap import one_of, reveal
from cloudburst_runtime.lattices.wrap import siblings as all_values
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.values import decode, explain

if TYPE_CHECKING:
    from cloudburst_nb.browsing import Store

_REQUIRED: Any = object()


class Keys(Connection):
    """What a client does with keys."""

    def put(
        self,
        key: str,
        value: object,
        lattice: str | None = None,
        *,
        durability: str | None = None,
        timeout: float | None = 60.0,
    ) -> None:
        """Merge a value into a key; it is in the store when this returns.

        Parameters
        ----------
        key
            1 to 255 bytes of UTF-8.
        value
            A set becomes a set lattice, an instance of a class that was made a lattice (`lattice`)
            stays one, anything else is last-writer-wins, or in a session at a causal level ``"causal"``.
        lattice
            How writes merge: ``"lww" "causal" "set" "ordered-set" "max" "min" "bool" "grow" "counter"
            "priority" "clock" "map"``, or nested, as ``"map[counter]"``. A causal value replaces what its
            writer had read or written of the key, and stays beside all else; a counter adds the number to
            what is there (``grow`` only upwards), a priority takes a pair ``(priority, value)`` and keeps
            the one with the smallest number, a clock takes a dict of counts, a map merges key by key
            (``1``, ``1.0`` and ``True`` are one key, as in a dict).
        durability
            ``"disk"``: return when it is on disk and survives whatever happens, which needs a runtime with a
            ``state_dir``; ``"memory"``: when the store has it, which writes it to disk soon. None: as this
            client was told, or its runtime: by default ``"disk"`` where there is a ``state_dir``.
        timeout
            Seconds to wait for the acknowledgement.

        Raises
        ------
        SerializationError
            If the value cannot travel.
        LatticeMismatch
            If the key holds another type of lattice.
        StorageFull
            If there is no room for it on disk. If it had to be sent twice, it may be there all the same.
        ConsistencyError
            In a function whose call is at ``"atomic"``: that writes by its ``cloudburst`` parameter.
        CallTimeout
            If there is no acknowledgement in time; the value may be in the store.

        Examples
        --------
        >>> cb.put("visits", 1, lattice="counter")
        >>> cb.put("visits", 2, lattice="counter")
        >>> cb.get("visits")
        3
        """
        check_name(key, "key")
        sync = self._sync(durability)
        session = for_keys(self, writes=True)
        adds = False
        if lattice is None and kind_of(value) is not None:
            found = self._shell.store("read", [key], timeout=timeout, session=session)
            value, adds = grown(key, value, found[0])
        try:
            with self._shell.loop.lock:
                stamp = self._shell.core.clock.tick(now_ms())
            made = element(key, value, lattice, self.name, stamp, level_of(None, session))
        except SerializationError:
            if isinstance(value, CloudburstFuture):
                raise SerializationError(
                    f"key {key!r}: a future cannot be stored: put future.get(), or call with output_key"
                ) from None
            if lattice in (None, "lww") and not isinstance(value, set):
                raise SerializationError(
                    f"the value for key {key!r} cannot be stored: {explain(value, 'value')}"
                ) from None
            raise
        waits = [] if sync is None else [sync]
        made = added(made) if adds else made
        self._shell.store("write", key, made, *waits, timeout=timeout, session=session)

    def _sync(self, durability: str | None) -> bool | None:
        """Whether a put waits for the disk; None: as by default."""
        if durability is None:
            return None
        return waits_for_disk(durability, self._shell.core.config.state_dir)

    def _set_durability(self, durability: str) -> None:
        sync = self._sync(durability)
        assert sync is not None
        with self._shell.loop.lock:
            self._shell.core.requests.store.sync = sync

    def get(
        self,
        key: str,
        default: Any = _REQUIRED,
        *,
        siblings: bool = False,
        version: int | Version | None = None,
        lattice: str | None = None,
        timeout: float | None = 60.0,
    ) -> Any:
        """The value under a key. An array of 4 KB or more is read-only, and a large one is not copied.

        So are the columns of a data frame: `.copy()` gives one to write into. A value with objects of other
        libraries, such as a model, is as a rule writable.

        Parameters
        ----------
        key
            1 to 255 bytes of UTF-8.
        default
            What to return if there is no such key.
        siblings
            All values that were written side by side at a causal level, as a list, the latest first. Without
            it, the latest of them. Of more than 64 the oldest are dropped: who has read a key, in the same
            session or call, replaces what he writes after.
        version
            An earlier version that `history` shows, or its number; None: the current one. Should two writers
            have written in the same microsecond, the number is of the later version.
        lattice
            The type that is expected. Needed only if two types were put under one new key at two stores at
            the same time: both are kept then, and this says which of them to read.
        timeout
            Seconds to wait for the store; None: as long as it takes.

        Raises
        ------
        KeyNotFound
            If there is no such key, or no such version, and no default is given.
        LatticeMismatch
            If two types of lattices lie under the key, or another one than ``lattice``.
        ConsistencyError
            In a session at ``"atomic"``, if no version is kept that goes with what its block has read: leave
            the block and begin it again.
        CallTimeout
            If the store does not answer in time.

        Examples
        --------
        >>> cb.put("threshold", 0.5)
        >>> cb.get("threshold"), cb.get("no such key", 0)
        (0.5, 0)
        """
        if type(key) is not str:
            _refuse_futures(key)
        check_name(key, "key")
        if version is None:
            (found,) = self._shell.store("read", [key], timeout=timeout, session=for_keys(self))
        else:
            found = self._version(key, version, timeout)
        if found is None:
            if default is _REQUIRED:
                what = "" if version is None else f"version {getattr(version, 'version', version)!r} of "
                raise KeyNotFound(f"there is no {what}key {key!r} in the store")
            return default
        if lattice is not None:
            found = one_of(found, lattice, key)
        return all_values(found, decode, key) if siblings else reveal(found, decode, key)

    def _lattices(self, keys: list[str]) -> list[AnyLattice | None]:
        """What the store has under these keys, as the session in force reads them."""
        names = [check_name(key, "key") for key in keys]
        return self._shell.store("read", names, timeout=60.0, session=for_keys(self)) if names else []

    def _version(self, key: str, version: int | Version, timeout: float | None) -> Any:
        number, writer = (version.version, version.writer) if isinstance(version, Version) else (version, "")
        if not is_whole(number):
            raise TypeError(f"version= takes a number that history shows, not {number!r:.80}")
        if not 0 <= number < 2**63:
            return None
        asked: Any = self._shell.ask(lambda req: messages.GetVersion(req, key, int(number), writer), timeout)
        return None if asked.entry is None else asked.entry.lattice

    def history(self, key: str, *, timeout: float | None = 60.0) -> list[Version]:
        """The versions of a key that are kept, the current one first; `get` takes them, or their numbers.

        As many are kept as ``up(history=…)`` says, and of large values fewer. A deletion ends with them. They
        go along when a key is handed over to another store. Each of several stores that keep a key notes the
        versions that it comes to know, and gets the others, which it was not told of one by one, some seconds
        later; shown are those that any of them has. Until then, if a store is killed without leaving a file,
        the versions before the current one that it alone had noted are lost.

        Parameters
        ----------
        key
            1 to 255 bytes of UTF-8.
        timeout
            Seconds to wait for the store; None: as long as it takes.

        Returns
        -------
        list of Version
            Each with ``version``, ``time``, ``writer``, ``lattice``, ``nbytes``, ``clock``, and ``met``: the
            writes that met in it, because one writer had not seen what another had written.

        Raises
        ------
        KeyNotFound
            If there is no such key.
        CallTimeout
            If the store does not answer in time.

        Examples
        --------
        >>> for rate in (0.1, 0.2, 0.3):
        ...     cb.put("rate", rate)
        >>> [cb.get("rate", version=each.version) for each in cb.history("rate")]
        [0.3, 0.2, 0.1]
        """
        check_name(key, "key")
        versions = versions_of(self._shell.ask(lambda req: messages.History(req, key), timeout))
        if not versions:
            raise KeyNotFound(f"there is no key {key!r} in the store")
        return versions

    def delete(self, key: str, *, timeout: float | None = 60.0) -> None:
        """Delete a key; nothing happens if there is none.

        With a ``state_dir`` it waits for the disk, whatever the ``durability``. Another's put that has yet to
        return may take effect afterwards: rarely even if its value was read before. With several stores a
        deletion, too, may take effect once more before it returns. One that has timed out or was interrupted
        may still take effect, rarely even after a later put.

        Parameters
        ----------
        key
            1 to 255 bytes of UTF-8.
        timeout
            Seconds to wait for the acknowledgement.

        Raises
        ------
        ConsistencyError
            In a function whose call is at ``"atomic"``.
        StorageFull
            At the ``disk_limit``, if there is no such key: that deletion is noted too, and frees nothing.

        Examples
        --------
        >>> cb.put("scratch", [1, 2])
        >>> cb.delete("scratch")
        >>> cb.keys("scratch")
        []
        """
        key = check_name(key, "key")
        self._shell.store("delete", key, timeout=timeout, session=for_keys(self, writes=True))

    def ref(self, key: str, *, copy: bool = True) -> CloudburstReference:
        """A reference: as an argument it becomes the value of its key, once that exists.

        ``copy``: see `cloudburst_nb.ref`.

        Raises
        ------
        InvalidName
            If that is no name of a key.

        Examples
        --------
        >>> cb.put("side", 9)
        >>> square(cb.ref("side")).get()
        81
        """
        return CloudburstReference.of(key, copy)

    def keys(self, prefix: str = "") -> list[str]:
        """Keys in the store that begin with ``prefix``, sorted.

        Results that were put because somebody asked for a future's key are left out, unless the prefix
        says ``"result/"``.

        Examples
        --------
        >>> cb.put("user/ada", 1)
        >>> cb.put("user/bob", 2)
        >>> cb.keys("user/")
        ['user/ada', 'user/bob']
        """
        check_prefix(prefix)
        reply: messages.KeysReply = self._shell.ask(
            lambda req: messages.Keys(req, prefix, bare=True), timeout=60.0
        )
        return sorted(key for key in reply.keys if is_shown(key, prefix))

    def browse(self, prefix: str = "") -> Store:
        """The keys that begin with ``prefix`` as a table; in a notebook, one to look into.

        Of more than 20,000 it has the first, and says so.

        Examples
        --------
        >>> cb.put("user/ada", 1)
        >>> cb.browse("user/")
        key       lattice  size  versions  replicas  cached by
        user/ada  lww      ...
        """
        from cloudburst_nb.browsing import Store  # displays are loaded when something is shown

        check_prefix(prefix)
        return Store(self, prefix)

    def _keys(self, prefix: str, timeout: float | None = 60.0, limit: int = 0) -> messages.KeysReply:
        """All that is known of the first ``limit`` keys that users are shown; 0: of all keys."""
        check_prefix(prefix)
        reply: messages.KeysReply = self._shell.ask(
            lambda req: messages.Keys(req, prefix, limit=limit), timeout=timeout
        )
        return reply


def _refuse_futures(key: object) -> None:
    """Where others say ``get(future)``, a key is asked for here."""
    if isinstance(key, CloudburstFuture | Part):
        raise InvalidName("get() takes the key of a value in the store: a call's result is future.get()")
    if isinstance(key, list | tuple) and any(isinstance(each, CloudburstFuture | Part) for each in key):
        raise InvalidName("get() takes the key of a value in the store: results are cb.gather(futures)")


def check_prefix(prefix: object) -> None:
    """Refuse what no name begins with."""
    if not isinstance(prefix, str):
        raise TypeError(f"prefix is a string, not {type(prefix).__name__}: {prefix!r:.80}")
    try:
        prefix.encode()
    except UnicodeEncodeError:
        raise InvalidName(f"a prefix must be valid Unicode: {prefix!r:.80}") from None
