"""What is in a store, as something to look into.

Law: it asks each time that it is shown, and is read only. The last previews of values are kept.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from cloudburst_nb.display.html import faint
from cloudburst_nb.display.preview import preview
from cloudburst_nb.display.stores import Meeting, Row, Version, as_text, plain, whole
from cloudburst_nb.errors import CloudburstError, KeyNotFound, LatticeMismatch
from cloudburst_runtime.lattices.wrap import reveal

if TYPE_CHECKING:
    from cloudburst_nb.history import Meeting as Met
    from cloudburst_nb.history import Version as Kept
    from cloudburst_nb.storing import Keys

LOOK_S = 2.0
"""A display waits no longer for the store than this."""
KEYS_MAX = 20_000
"""So many are looked at: while the store lists more, it would answer nobody for seconds."""
PREVIEWS_MAX = 8


class Store:
    """The keys of a store, as a table; made by `cloudburst_nb.browse`."""

    def __init__(self, client: Keys, prefix: str = "") -> None:
        self.client = client
        self.prefix = prefix
        self._previews: dict[object, list[str]] = {}

    def rows(self) -> list[Row]:
        """The keys, with what is known of them: the first `KEYS_MAX` at most."""
        return self.listing()[0]

    def listing(self) -> tuple[list[Row], bool]:
        """The `rows`, and whether there are more keys."""
        reply = self.client._keys(self.prefix, LOOK_S, KEYS_MAX + 1)
        mine = {self.client.name: "this notebook"}
        rows = [
            Row(
                key,
                reply.lattices[index],
                reply.sizes[index],
                [mine.get(name, name) for name in reply.readers[index]],
                reply.versions[index],
                reply.replicas[index],
            )
            for index, key in enumerate(reply.keys[:KEYS_MAX])
        ]
        return rows, len(reply.keys) > KEYS_MAX

    def whole(self, row: Row, at: int) -> str:
        """A key with its versions, and with all values that lie side by side, as HTML."""
        try:
            kept = self.client.history(row.key, timeout=LOOK_S)[::-1]
            siblings = self._once(self._siblings, row.key, kept[-1])
        except KeyNotFound:
            return ""
        except LatticeMismatch:  # each version says so in its place
            siblings = []
        at = at if 0 <= at < len(kept) else len(kept) - 1
        versions = [self._version(row.key, each, abs(at - index) <= 1) for index, each in enumerate(kept)]
        return whole(row, versions, at, siblings)

    def _once(self, read: Callable[[str, Kept], list[Any]], key: str, version: Kept) -> list[str]:
        """Previews of what is read of a version: a large value holds all calls up while it is unpickled."""
        which = (read.__name__, key, version.version, version.writer, version.nbytes, *version.clock.items())
        shown = self._previews.get(which)
        if shown is None:
            shown = list(map(preview, read(key, version)))
            self._previews = dict([*self._previews.items(), (which, shown)][-PREVIEWS_MAX:])
        return shown

    def _siblings(self, key: str, latest: Kept) -> list[Any]:
        values: list[Any] = self.client.get(key, siblings=True, timeout=LOOK_S)
        return values if len(values) > 1 else []

    def _as_of(self, key: str, version: Kept) -> list[Any]:
        return [self.client.get(key, version=version, timeout=LOOK_S)]

    def _version(self, key: str, each: Kept, shown: bool) -> Version:
        """A version; only of one that is shown the value is read."""
        value = self._value(key, each) if shown else ""
        met = [self._meeting(met) for met in each.met] if shown else []
        return Version(each.version, self._name(each.writer), each.time.timestamp(), each.nbytes, value, met)

    def _meeting(self, met: Met) -> Meeting:
        """A write that met another one, its value among it if it was kept."""
        value = ""
        if met.lattice is not None:
            try:
                value = preview(reveal(met.lattice))
            except Exception as error:  # its class may not be importable here
                value = faint(f"it cannot be shown: {error}")
        return Meeting(met.how, self._name(met.writer), met.time.timestamp(), met.nbytes, value)

    def _name(self, writer: str) -> str:
        return "this notebook" if writer == self.client.name else writer

    def _value(self, key: str, version: Kept) -> str:
        try:
            return self._once(self._as_of, key, version)[0]
        except CloudburstError as error:  # it has been dropped meanwhile
            return faint(str(error))

    def __repr__(self) -> str:
        return as_text(*self.listing())

    def _repr_html_(self) -> str:
        rows, is_cut = self.listing()
        return plain(rows, self.prefix, is_cut)

    def _ipython_display_(self) -> None:
        from cloudburst_nb.widgets.cards import StoreCard
        from cloudburst_nb.widgets.showing import show

        show(StoreCard(self))
