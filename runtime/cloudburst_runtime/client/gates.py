"""Back-pressure on the calls that feed a running total.

Law: a call is held back only once results have piled up before the chain that it feeds, and never for good.

Of ``total = add(total, make(i))`` all ``make`` are sent at once and run side by side, but the *links* of the
chain, each ``add``, one after the other. So what the *feeders* give piles up. Then those that have not begun
are reclaimed, and each waits here for its *gate*: the link some places before its own. That opens when it has
its arguments. All other calls pass.

A link may wait for a later feeder in a way that nobody knows of here, as by a key. So while no gate of a
chain opens, ever more are forced.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import islice
from typing import Any

from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.client.relief import reclaims_of
from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.ids import Millis, PeerName

Effects = list[Any]

TIMER = "gates"

PATIENCE_MS = 4_000.0
"""So long a chain may stand still, or three times as long as it did before its last step."""

AHEAD_MIN = 4
"""So many links are fed ahead of their turn in any case, or two for each executor."""

FEEDERS_MAX = 16
"""More calls behind one link are work of their own, perhaps another chain, and go on beside it."""


@dataclass(slots=True, eq=False)
class _Chain:
    """The gates that are shut, in their order, with the feeders behind each; and when how many are forced."""

    moved_at: Millis
    stalls_at: Millis
    has_moved: bool = False
    forces: int = AHEAD_MIN
    shut: dict[int, list[int]] = field(default_factory=dict)
    last: list[int] = field(default_factory=list)
    """The links after these: the gates of any that are added."""


class Gates:
    """Those of one client. Calls are kept by their numbers alone, so one that ends leaves nothing large.

    Parameters
    ----------
    bytes_max
        So much may pile up in all before anything is held back; a chain is left a quarter of it.
    calls, blocked, load
        As in `Dependencies`.
    place
        Sends a call where its lease says.

    Attributes
    ----------
    bytes_min
        Smaller results are not worth `pile`.
    piled
        Of calls that wait for more, how many bytes they have; None if their feeders have gates.
    behind
        Of feeders, behind how many gates each is.
    """

    def __init__(
        self,
        bytes_max: int,
        calls: Mapping[int, OwnedCall],
        blocked: Mapping[int, Mapping[int, OwnedCall]],
        load: Mapping[PeerName, int],
        place: Callable[[OwnedCall, Millis], Effects],
    ) -> None:
        self.bytes_min = bytes_max >> 12
        self.piled: dict[int, int | None] = {}
        self.behind: dict[int, int] = {}
        self._bytes_max = self._looks_above = bytes_max
        self._bytes = 0
        self._calls = calls
        self._blocked = blocked
        self._load = load
        self._place = place
        self._chain_of: dict[int, _Chain] = {}
        self._chains: dict[_Chain, None] = {}
        self._held: set[int] = set()
        self._due: list[int] = []
        self._may_have_grown = False

    def note_blocked(self) -> None:
        """Another call waits for results."""
        self._may_have_grown = bool(self._chains)

    def pile(self, call: OwnedCall, nbytes: int) -> None:
        """A call was given so much, and still waits."""
        if (before := self.piled.get(call.number, 0)) is not None:
            self.piled[call.number] = before + nbytes
            self._bytes += nbytes

    def hold(self, call: OwnedCall) -> Effects:
        """A call that is `behind` a gate was to be placed."""
        self._held.add(call.number)
        return []

    def leave(self, call: OwnedCall) -> None:
        """A call of `piled` waits no more: it has its arguments, or has ended."""
        self._take_off(call.number)
        if (chain := self._chain_of.pop(call.number, None)) is not None:
            chain.has_moved = True
            self._let_go(chain.shut.pop(call.number))
            if not chain.shut:
                del self._chains[chain]

    def soon(self, now: Millis) -> Effects:
        """`go_on` in a moment: the feeders of a link that was given up may be given up next."""
        return [SetTimer(TIMER, now)] if self._due else []

    def go_on(self, now: Millis) -> Effects:
        """Place the feeders whose gates have opened; shut gates where much has piled up."""
        effects = _reclaim(self._extend()) if self._may_have_grown else []
        if self._bytes > self._looks_above:
            effects += _reclaim(self._look(now))
        if self._due:
            due, self._due = self._due, []
            for number in due:
                if number in self._calls:
                    effects += self._place(self._calls[number], now)
        return effects

    def force(self, now: Millis) -> Effects:
        """Now and then: open gates of the chains that stand still."""
        for chain in self._chains:
            if chain.has_moved:
                chain.stalls_at = now + max(PATIENCE_MS, 3 * (now - chain.moved_at))
                chain.has_moved, chain.moved_at, chain.forces = False, now, AHEAD_MIN
            elif chain.stalls_at <= now:
                for feeders in islice(filter(None, chain.shut.values()), chain.forces):
                    self._let_go(feeders)
                chain.stalls_at, chain.forces = now + PATIENCE_MS, min(2 * chain.forces, len(chain.shut))
        return self.go_on(now)

    def validate(self) -> None:
        """Assert what must hold between events."""
        assert all(self._calls[number].depends for number in self.piled)
        assert self._bytes == sum(filter(None, self.piled.values()))
        assert self._chain_of.keys() <= self.piled.keys()
        assert self._held <= self.behind.keys()
        assert sum(self.behind.values()) == sum(len(f) for chain in self._chains for f in chain.shut.values())

    def _take_off(self, number: int) -> None:
        self._bytes -= self.piled.pop(number, 0) or 0
        self._looks_above = min(self._looks_above, self._much_more())

    def _much_more(self) -> int:
        """A look goes through all that is piled, so one in vain is not soon repeated."""
        return max(self._bytes_max, self._bytes * 5 // 4)

    def _let_go(self, feeders: list[int]) -> None:
        for number in feeders:
            if left := self.behind.pop(number) - 1:
                self.behind[number] = left
            elif number in self._held:
                self._held.remove(number)
                self._due.append(number)
        feeders.clear()

    # ------------------------------------------------------------ gates are shut

    def _look(self, now: Millis) -> Iterator[OwnedCall]:
        """Give gates to the chains that lag; yields as `_shut` does."""
        seen: set[int] = set()
        for first in sorted(number for number, nbytes in self.piled.items() if nbytes):
            if first not in seen:
                links = [self._calls[first], *self._links_after(self._calls[first], seen)]
                if (ahead := self._ahead(links)) < len(links):
                    yield from self._shut(_Chain(now, now + PATIENCE_MS), links, ahead)
        self._looks_above = self._much_more()

    def _extend(self) -> Iterator[OwnedCall]:
        """The same for the links that were added to these. One or two may be a side branch."""
        self._may_have_grown = False
        for chain in self._chains:
            end = self._calls.get(chain.last[-1])
            if end is not None and len(more := [*self._links_after(end, set())]) >= AHEAD_MIN:
                yield from self._shut(
                    chain, [*map(self._calls.__getitem__, chain.last), *more], len(chain.last)
                )

    def _links_after(self, link: OwnedCall, seen: set[int]) -> Iterator[OwnedCall]:
        """Up to another chain. Of several that wait for a link, the next is one that others wait for."""
        while waiting := self._blocked.get(link.number):
            alike = [call for call in waiting.values() if call.target == link.target]
            link = max(alike or waiting.values(), key=lambda call: call.number in self._blocked)
            if link.number in seen or self.piled.get(link.number, 0) is None:
                return
            seen.add(link.number)
            yield link

    def _ahead(self, links: list[OwnedCall]) -> int:
        """How many of these may be fed ahead of their turn."""
        count, nbytes = max(AHEAD_MIN, 2 * len(self._load)), self._bytes_max // 4
        for ahead, link in enumerate(links, 1):
            if piled := self.piled.get(link.number):
                count, nbytes = count - 1, nbytes - piled
                if count <= 0 and nbytes <= 0:
                    return ahead
        return len(links)

    def _shut(self, chain: _Chain, links: list[OwnedCall], ahead: int) -> Iterator[OwnedCall]:
        """Yields the feeders that had no gate before."""
        self._chains[chain] = None
        chain.last = [link.number for link in links[-ahead:]]
        for link in links:
            self._take_off(link.number)
            self.piled[link.number] = None
        for gate, before, link in zip(links, links[ahead - 1 :], links[ahead:], strict=False):
            feeders = self._feeders(link, before, gate)
            self._chain_of[gate.number] = chain
            chain.shut[gate.number] = [feeder.number for feeder in feeders]
            yield from [feeder for feeder in feeders if feeder.number not in self.behind]
            self.behind.update({each.number: self.behind.get(each.number, 0) + 1 for each in feeders})

    def _feeders(self, link: OwnedCall, before: OwnedCall, gate: OwnedCall) -> list[OwnedCall]:
        """The calls that all begins with which a link needs besides the one before it, and its gate does not.

        A call can wait only for earlier ones: so the gate needs nothing that only later ones wait for.
        """
        found, calls = {link.number}, [link]
        for call in calls:  # it grows meanwhile
            for number in call.depends:
                each, waiting = self._calls.get(number), self._blocked[number]
                if each is None or each is before or number in found or len(waiting) > FEEDERS_MAX:
                    continue
                is_spare = each is not gate and all(
                    other > gate.number or other in found for other in waiting
                )
                if is_spare and each.deadline is None and not each.urgent:
                    found.add(number)
                    calls.append(each)
            if len(calls) > FEEDERS_MAX + 1:
                return []
        return [call for call in calls if _may_wait(call)]


def _reclaim(feeders: Iterator[OwnedCall]) -> Effects:
    by_place: dict[PeerName, list[OwnedCall]] = {}
    for feeder in feeders:
        if feeder.header is not None:
            by_place.setdefault(feeder.header.schedule[0], []).append(feeder)
    return [Send(peer, piece) for peer, calls in by_place.items() for piece in reclaims_of(calls)]


def _may_wait(call: OwnedCall) -> bool:
    """Not one that uses a result up, nor a DAG under way: it has a place in a window, and may have begun."""
    if call.depends or call.passes:
        return False
    return call.header is None or (len(call.header.schedule) == 1 and not call.windowed)
