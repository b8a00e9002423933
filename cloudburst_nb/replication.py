"""The processes that keep keys: which there are, how many, and how many of them keep a key.

Law: the node decides, and is asked here; whoever asks for a change waits until it is made.
"""

from __future__ import annotations

from cloudburst_nb.asking import is_whole
from cloudburst_nb.connection import Connection
from cloudburst_nb.status import StoreStatus
from cloudburst_runtime import messages
from cloudburst_runtime.config import STORES_MAX
from cloudburst_runtime.errors import check_name


class Stores(Connection):
    """What a client does with stores."""

    def stores(self) -> list[StoreStatus]:
        """The processes that keep keys, as of now; the first is the node's. Those on other hosts, which were
        started there with ``cloudburst-nb store``, have a ``host``; those that are ``away`` do not run.

        Examples
        --------
        >>> cb.put("k", 1)
        >>> [(store.name, store.keys) for store in cb.stores()]
        [('node', 1)]
        """
        return [StoreStatus.of(stats) for stats in self._stores().stores]

    def _stores(self) -> messages.StoresReply:
        reply: messages.StoresReply = self._shell.ask(messages.Stores)
        return reply

    def add_store(self, timeout: float | None = 60.0) -> str:
        """Start one more process that keeps keys, and wait until it has its share.

        Parameters
        ----------
        timeout
            Seconds to wait; None for ever.

        Returns
        -------
        str
            Its name.

        Raises
        ------
        CallTimeout
            If it takes longer; it goes on.
        RuntimeUnavailable
            If the process ends before it has joined.

        Examples
        --------
        >>> cb.add_store()
        's2'
        >>> cb.remove_store("s2")
        """
        reply = self._shell.ask(messages.AddStore, timeout=timeout)
        return str(reply.name)

    def remove_store(self, name: str, timeout: float | None = 60.0) -> None:
        """Let a store hand over what it has, and end; or give up one that is away.

        Parameters
        ----------
        name
            As `add_store` or `stores` gives it; the node's own cannot be removed. One on another host that
            is away is not waited for any longer: what only it had is lost, and is not taken back.
        timeout
            Seconds to wait; None for ever.

        Raises
        ------
        InvalidName
            If there is no such store.
        CallTimeout
            If it takes longer; it goes on.

        Examples
        --------
        >>> cb.remove_store(cb.add_store())
        """
        check_name(name, "store")
        self._shell.ask(lambda req: messages.RemoveStore(req, name), timeout=timeout)

    def replicate(self, key: str, copies: int | None, timeout: float | None = 60.0) -> None:
        """Say how many stores keep a key, and wait until they do.

        That number stays with the key, whether it exists or not, until it is given another; stores that come
        and go change nothing about it, and with a ``state_dir`` it outlives the runtime. While there are
        fewer stores, all of them keep it. A key that is used very much is kept by more by itself.
        All stores and caches know each such number: this takes some milliseconds more for every thousand.

        Parameters
        ----------
        key
            1 to 255 bytes of UTF-8.
        copies
            How many, from 1 on; with 1, the key is lost if that store dies. None: as many as keep any other
            key, which is what ``up(replication=…)`` says.
        timeout
            Seconds to wait; None for ever.

        Raises
        ------
        TypeError, ValueError
            If that is no such number.
        InvalidName
            If that is no name of a key, or too many keys have a number of their own.
        CallTimeout
            If it takes longer; it goes on.
        StorageFull
            If there is a ``state_dir`` and no room to keep the number.

        Examples
        --------
        >>> cb.put("model", [0.5, 0.25])
        >>> cb.replicate("model", 3)
        >>> cb.replicate("model", None)
        """
        check_name(key, "key")
        if copies is not None and not is_whole(copies):
            raise TypeError(f"copies is a whole number, or None; not {copies!r:.80}")
        if copies is not None and not 1 <= copies <= STORES_MAX:
            raise ValueError(f"copies is a number from 1 to {STORES_MAX}; not {copies!r:.80}")
        self._shell.ask(lambda req: messages.Replicate(req, key, int(copies or 0)), timeout=timeout)
