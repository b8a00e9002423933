"""The user library of a replay: it answers what was answered when the call was recorded.

Law: it knows no store and no other call. What user code asks for must be what it asked for then, in the
same order; the first thing that is not ends the call (`Strayed`), and stays to be told.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

from cloudburst_nb.content import Content, content_of
from cloudburst_nb.records.difference import EXACT, Tolerance, content_differences
from cloudburst_nb.records.format import KeptSeen
from cloudburst_nb.records.record import Record
from cloudburst_nb.records.showing import show
from cloudburst_runtime.errors import ErrorKinds, check_name
from cloudburst_runtime.executor.library import UserLibrary
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import HybridClock
from cloudburst_runtime.lattices import LWW, Causal
from cloudburst_runtime.lattices.wrap import reveal
from cloudburst_runtime.values import decode, decode_own

WORDS = {
    "get": "read {}",
    "put": "put {}",
    "delete": "delete {}",
    "send": "send a message to {}",
    "recv": "receive messages",
    "now": "ask for the time",
    "getid": "ask for its own id",
}


PLAIN = (LWW.__name__, Causal.__name__)
"""What a plain value becomes, by the call's consistency level, which a replay does not have."""


class Strayed(BaseException):
    """The call asks for something else than it did; no ``except Exception`` of user code catches it."""


class Librarian(UserLibrary):
    """Answers one call after the other from a record.

    Parameters
    ----------
    record
        Where the answers are.
    tolerance
        How far numbers may be apart in what is put or sent.

    Attributes
    ----------
    strayed
        How the present call left the way that it took then; empty as long as it has not.
    """

    def __init__(self, record: Record, tolerance: Tolerance = EXACT) -> None:
        core: Any = SimpleNamespace(name="replay", clock=HybridClock(0))
        super().__init__(core, self._refuse, lambda done, timeout: done())
        self._record = record
        self._tolerance = tolerance
        self._left: list[KeptSeen] = []
        self._level = "lww"
        self._passes = False
        self.strayed = ""

    @staticmethod
    def _refuse(kind: str, arguments: tuple[Any, ...]) -> Any:
        raise AssertionError("a replay asks no store")

    def begin(self, seen: list[KeptSeen], level: str) -> None:
        """The next call asked for these, at this level of consistency."""
        self._left = list(seen)
        self._level = level
        self._passes = False
        self.strayed = ""

    @contextlib.contextmanager
    def aside(self, seen: list[KeptSeen]) -> Iterator[None]:
        """Answer meanwhile from what another call began with: the one that built the instance then."""
        own, self._left = self._left, list(seen)
        try:
            yield
        finally:
            self._left, self._passes = own, False

    def pass_over(self) -> None:
        """An ``__init__`` is left out: so is all that was asked then before what is asked next."""
        self._passes = True

    def end(self) -> str:
        """How the call strayed, if it did; also if it did not ask for all that it asked for then."""
        if self._left and not (self.strayed or self._passes):
            self.strayed = f"it did not {_worded(self._left[0].kind, self._left[0].keys)}, as it did then"
        return self.strayed

    def _next(self, kind: str, keys: list[str]) -> KeptSeen:
        if self._passes:
            alike = (at for at, each in enumerate(self._left) if (each.kind, each.keys) == (kind, keys))
            self._left, self._passes = self._left[next(alike, 0) :], False
        then = self._left[0] if self._left else None
        if then is None or (then.kind, then.keys) != (kind, keys):
            did = "nothing more" if then is None else _worded(then.kind, then.keys)
            self._stray(f"it wants to {_worded(kind, keys)}, where it did {did} then")
        assert then is not None
        self._left.pop(0)
        return then

    def _stray(self, why: str) -> None:
        self.strayed = self.strayed or why
        raise Strayed(why)

    # ------------------------------------------------------------ the library

    def _for(self, task: Task) -> Librarian:
        self._task = task
        return self

    def _lookup_one(self, key: str) -> Any:
        return self._lookup([check_name(key, "key")])[0]

    def _lookup(self, keys: list[str]) -> list[Any]:
        return [self._record.lattice(kept) for kept in self._next("get", keys).lattices]

    def _waits(self, durability: str) -> bool:
        return False  # nothing is written

    def _do(self, kind: str, arguments: Any) -> Any:
        if kind == "progress":
            return None
        if kind == "write":
            then = self._next("put", [arguments[0]])
            self._check_put(arguments[0], arguments[1], then)
        elif kind == "delete":
            then = self._next("delete", [arguments[0]])
        else:
            then = self._next("send", [arguments[0]])
            before = self._record.content(then.mail[0][1])
            self._check(f"it sends to {arguments[0]}", before, content_of(decode(arguments[1])))
        if then.failure is not None:
            raise ErrorKinds.revive(then.failure.kind, then.failure.message)
        return None

    def _check_put(self, key: str, lattice: Any, then: KeptSeen) -> None:
        kind = then.lattices[0].kind if then.lattices[0] is not None else "nothing"
        made = type(lattice).__name__
        if made != kind and not (made in PLAIN and kind in PLAIN):
            self._stray(f"it puts a {made} into {key!r}, where it put a {kind} then")
        before = content_of(self._record.revealed(then.lattices[0]))
        self._check(f"it puts into {key!r}", before, content_of(reveal(lattice)))

    def _check(self, what: str, before: Content, now: Content) -> None:
        for difference in content_differences(before, now, self._tolerance):
            self._stray(f"{what} something else: {difference}")

    @property
    def consistency(self) -> str:
        """The level that the call had then."""
        return self._level

    def recv(self, timeout: float | None = 0) -> list[tuple[str, Any]]:
        """The messages that it was given then."""
        mail = self._next("recv", []).mail
        return [(sender, decode_own(self._record.value(body))) for sender, body in mail]

    def getid(self) -> str:
        """The id that it had then."""
        return self._next("getid", []).text

    get_id = getid

    def now(self) -> float:
        """The time that it was then."""
        return self._next("now", []).at


def _worded(kind: str, keys: list[str]) -> str:
    return WORDS[kind].format(", ".join(show(key) for key in keys))
