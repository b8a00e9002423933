"""Back-pressure on the calls that feed a running total.

Law: a call is held back only once results have piled up before the chain that it feeds, and never for good.

Of ``total = add(total, make(i))`` all ``make`` are sent at once and run side by side, but the *links* of the
chain, each ``add``, one after the other. So what the *feeders* give piles up. Then those that have not begun
are reclaimed, and each waits here for its *gate*: the link some places before its own. That opens when it has
its arguments. Calls that do not need it pass.

Gates are for links that lag. While a chain waits for a feeder instead, ever more are forced, so that slow
feeders run side by side. So they are, much later, while a link does not end: it may wait for a later feeder
in a way that nobody knows of here, as by a key.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from itertools import islice, takewhile
from typing import Any

from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.client.relief import reclaims_of
from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.ids import Millis, PeerName

Effects = list[Any]

TIMER = "gates"
WATCH_TIMER = "chains"
WATCH_MS = 100.0

PATIENCE_MS = 4_000.0
"""So long a link may take, or three times as long as the one before it."""

AHEAD_MIN = 4
"""So many links are fed ahead of their turn in any case, or two for each executor."""

BRANCH_MAX = 3
"""So many calls in a row after a link may be a side branch; more are the chain."""

FORCED_MIN = 4
"""So many gates are forced at first."""

CALLS_MAX = 16
"""More calls before one link, or after one feeder, are work of their own, and go on beside the chain."""

SIBLINGS_MAX = 4 * CALLS_MAX
"""Those of the last few links are enough: a round ends before the next begins."""

RESULTS_MAX = 4096
"""Results of which more fit into what may pile up are not counted: their calls are best left in rows."""


@dataclass(slots=True, eq=False)
class _Chain:
    """Its links that wait, in their order, each with the feeders whose gate it is.

    ``ahead``: how many are fed ahead of their turn. ``current``: the link before the first of them.
    ``siblings``: other calls that follow the last links. In ``w = mean(*[step(load(i), w) for i in batch])``
    one ``step`` of each round is a link, and the others are no feeders.
    """

    ahead: int
    current: int
    moved_at: Millis
    stalls_at: Millis
    has_moved: bool = False
    forced: int = 0
    links: dict[int, list[int]] = field(default_factory=dict)
    siblings: list[int] = field(default_factory=list)

    def to_force(self, is_starved: bool, now: Millis) -> int:
        """How many gates to open out of turn: twice as many each time, until its links run again."""
        if self.has_moved:
            self.stalls_at = now + max(PATIENCE_MS, 3 * (now - self.moved_at))
            self.has_moved, self.moved_at = False, now
            self.forced = self.forced if is_starved else 0
        if not is_starved and now < self.stalls_at:
            return 0
        self.stalls_at = max(self.stalls_at, now + PATIENCE_MS)
        self.forced = min(2 * self.forced or FORCED_MIN, len(self.links))
        return self.forced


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
    behind
        Of feeders, the gates that each is behind.
    """

    def __init__(
        self,
        bytes_max: int,
        calls: Mapping[int, OwnedCall],
        blocked: Mapping[int, Mapping[int, OwnedCall]],
        load: Mapping[PeerName, int],
        place: Callable[[OwnedCall, Millis], Effects],
    ) -> None:
        self.bytes_min = bytes_max // RESULTS_MAX
        self.behind: dict[int, set[int]] = {}
        self._piled: dict[int, int] = {}
        """How many bytes calls have that wait for more, and are of no chain with gates."""
        self._bytes_max = self._looks_above = bytes_max
        self._bytes = 0
        self._calls = calls
        self._blocked = blocked
        self._load = load
        self._place = place
        self._chain_of: dict[int, _Chain] = {}
        self._chains: dict[_Chain, None] = {}
        self._held: set[int] = set()
        self._watches = False
        self._due: list[int] = []
        self._grown: dict[_Chain, None] = {}

    def add(self, call: OwnedCall, now: Millis) -> Effects:
        """A call waits for results. It may be a further link; and what it needs in a hurry is let go."""
        for number in call.depends:
            if (chain := self._chain_of.get(number)) is not None:
                self._grown[chain] = None
        if not _is_hurried(call):
            return []
        needed = self._with_ancestors(call, lambda each, found: each.number not in self._chain_of)
        return self.let_pass(needed, now)

    def pile(self, call: OwnedCall, nbytes: int) -> None:
        """A call was given so much, and still waits."""
        if call.number not in self._chain_of:
            self._piled[call.number] = self._piled.get(call.number, 0) + nbytes
            self._bytes += nbytes

    def hold(self, call: OwnedCall) -> Effects:
        """A call that is `behind` a gate was to be placed."""
        self._held.add(call.number)
        return []

    def leave(self, call: OwnedCall) -> None:
        """A call waits for no results any more: it has them, or has ended."""
        if call.number in self._piled:
            self._take_off(call.number)
        elif (chain := self._chain_of.pop(call.number, None)) is not None:
            chain.has_moved, chain.current = True, call.number
            self._note_siblings(chain, call.number)
            self._open(call.number, chain.links.pop(call.number))
            if not chain.links:
                del self._chains[chain]
                self._grown.pop(chain, None)

    def soon(self, now: Millis) -> Effects:
        """`go_on` in a moment: the feeders of a link that was given up may be given up next."""
        return [SetTimer(TIMER, now)] if self._due else []

    def go_on(self, now: Millis) -> Effects:
        """Place the feeders whose gates have opened; shut gates where much has piled up."""
        effects = [each for chain in [*self._grown] for each in self._extend(chain)] if self._grown else []
        if self._bytes > self._looks_above:
            effects += self._look(now)
        if self._due:
            due, self._due = self._due, []
            for number in due:
                if number in self._calls:
                    effects += self._place(self._calls[number], now)
        if self.behind and not self._watches:
            self._watches = True
            effects.append(SetTimer(WATCH_TIMER, now + WATCH_MS))
        return effects

    def force(self, now: Millis) -> Effects:
        """`WATCH_TIMER`: open gates of the chains that stand still."""
        for chain in self._chains:
            count = chain.to_force(self._is_starved(chain), now)
            for gate in islice(filter(chain.links.get, chain.links), count):
                self._open(gate, chain.links[gate])
        self._watches = False
        return self.go_on(now)

    def _is_starved(self, chain: _Chain) -> bool:
        """Whether it waits for a feeder."""
        if (link := self._calls.get(chain.current)) is not None:
            return bool(link.depends)
        awaited = self._with_ancestors(self._calls[next(iter(chain.links))], lambda each, found: True)[1:]
        return not (awaited and all(call.number in chain.siblings for call in awaited))

    def _note_siblings(self, chain: _Chain, link: int) -> None:
        found = [link]
        for number in islice(found, CALLS_MAX):  # it grows meanwhile
            waiting = islice(self._blocked.get(number, ()), CALLS_MAX)
            found += [each for each in waiting if each not in self._chain_of]
        chain.siblings = [*chain.siblings, *found[1:]][-SIBLINGS_MAX:]

    def let_pass(self, calls: list[OwnedCall], now: Millis) -> Effects:
        """These are needed at once, whatever gates they are behind."""
        for call in calls:
            if call.number in self.behind:
                self._free(call.number)
        return self.soon(now)

    def validate(self) -> None:
        """Assert what must hold between events."""
        assert all(self._calls[number].depends for number in (*self._piled, *self._chain_of))
        assert self._bytes == sum(self._piled.values())
        assert self._held <= self.behind.keys()
        for number, gates in self.behind.items():
            assert all(number in self._chain_of[gate].links[gate] for gate in gates)

    def _take_off(self, number: int) -> None:
        self._bytes -= self._piled.pop(number, 0)
        self._looks_above = min(self._looks_above, self._much_more())

    def _much_more(self) -> int:
        """A look goes through all that is piled, so one in vain is not soon repeated."""
        return max(self._bytes_max, self._bytes * 5 // 4)

    def _open(self, gate: int, feeders: list[int]) -> None:
        for number in feeders:
            if number in self.behind:
                self.behind[number].discard(gate)
                if not self.behind[number]:
                    self._free(number)
        feeders.clear()

    def _free(self, feeder: int) -> None:
        del self.behind[feeder]
        if feeder in self._held:
            self._held.remove(feeder)
            self._due.append(feeder)

    # ------------------------------------------------------------ gates are shut

    def _look(self, now: Millis) -> Effects:
        """Give gates to the chains that lag. Others are followed only as far as something is piled."""
        effects: Effects = []
        seen: set[int] = set()
        piled = sorted(self._piled)
        for first in (self._calls[number] for number in piled if number not in seen):
            near = takewhile(lambda link: link.number <= piled[-1], self._links_after(first, seen))
            if first.number in self._piled and (ahead := self._ahead([first, *near])):
                links = [first, *self._links_after(first, set())]
                effects += self._shut(_Chain(ahead, self._before(links), now, now + PATIENCE_MS), links)
        self._looks_above = self._much_more()
        return effects

    def _before(self, links: list[OwnedCall]) -> int:
        """The number of a call like these that the first waits for; 0: it waits for feeders alone."""
        targets = {link.target for link in links}
        return next((n for n in links[0].depends if n in self._calls and self._calls[n].target in targets), 0)

    def _extend(self, chain: _Chain) -> Effects:
        """The same for the links that were added. A few may be a side branch, or more may follow."""
        more = [*self._links_after(self._calls[next(reversed(chain.links))], set())]
        if 0 < len(more) <= BRANCH_MAX:
            return []
        del self._grown[chain]
        last = [self._calls[number] for number in islice(reversed(chain.links), chain.ahead)]
        return self._shut(chain, last[::-1] + more) if more else []

    def _links_after(self, link: OwnedCall, seen: set[int]) -> Iterator[OwnedCall]:
        """Up to another chain. Of several calls that wait for a link, the next is the one that leads on."""
        while waiting := self._blocked.get(link.number):
            link = self._calls[max(waiting, key=self._depth) if len(waiting) > 1 else next(iter(waiting))]
            if link.number in seen or link.number in self._chain_of:
                return
            seen.add(link.number)
            yield link

    def _depth(self, number: int) -> int:
        """How many calls follow this one, each on the one before; not counted further than a branch goes."""
        level = [number]
        for depth in range(BRANCH_MAX + 1):
            level = [*islice((n for each in level for n in self._blocked.get(each, ())), CALLS_MAX)]
            if not level:
                return depth
        return BRANCH_MAX + 1

    def _ahead(self, links: list[OwnedCall]) -> int:
        """How many of these may be fed ahead of their turn; 0: no more have been."""
        count, nbytes = max(AHEAD_MIN, 2 * len(self._load)), self._bytes_max // 4
        for ahead, link in enumerate(links, 1):
            if link.number in self._piled:
                count, nbytes = count - 1, nbytes - self._piled[link.number]
                if count <= 0 and nbytes <= 0:
                    return ahead
        return 0

    def _shut(self, chain: _Chain, links: list[OwnedCall]) -> Effects:
        self._chains[chain] = None
        for link in links:
            self._take_off(link.number)
            self._chain_of[link.number] = chain
            chain.links.setdefault(link.number, [])
        new, stride = [], chain.ahead // AHEAD_MIN  # small feeders go many at a time
        for at, link in enumerate(links[chain.ahead :]):
            gate = links[at - at % stride]
            for feeder in filter(_may_wait, self._with_ancestors(link, partial(self._may_follow, gate))):
                new += [] if feeder.number in self.behind else [feeder]
                chain.links[gate.number].append(feeder.number)
                self.behind.setdefault(feeder.number, set()).add(gate.number)
        return _reclaim(new)

    def _with_ancestors(
        self, call: OwnedCall, takes: Callable[[OwnedCall, set[int]], bool]
    ) -> list[OwnedCall]:
        """A call, those of the calls that it waits for which are taken, and so on; none if they are many."""
        found, calls = {call.number}, [call]
        for each in calls:  # it grows meanwhile
            for number in each.depends:
                if number in self._calls and number not in found and takes(self._calls[number], found):
                    found.add(number)
                    calls.append(self._calls[number])
            if len(calls) > CALLS_MAX + 1:
                return []
        return calls

    def _may_follow(self, gate: OwnedCall, call: OwnedCall, followers: set[int]) -> bool:
        """Whether a gate can do without a call: it waits for no follower, nor for what was made after it."""
        waiting = self._blocked[call.number]
        if call.number in self._chain_of or len(waiting) > CALLS_MAX:
            return False
        is_later = all(number > gate.number or number in followers for number in waiting)
        return is_later and not any(map(_is_hurried, (call, *waiting.values())))


def _is_hurried(call: OwnedCall) -> bool:
    return call.urgent or call.deadline is not None


def _reclaim(feeders: list[OwnedCall]) -> Effects:
    by_place: dict[PeerName, list[OwnedCall]] = {}
    for feeder in feeders:
        if feeder.header is not None:
            by_place.setdefault(feeder.header.schedule[0], []).append(feeder)
    return [Send(peer, piece) for peer, calls in by_place.items() for piece in reclaims_of(calls)]


def _may_wait(call: OwnedCall) -> bool:
    """Not one that uses a result up; nor of an instance, whose later calls would pass it; nor a DAG under
    way, which has a place in a window, and may have begun."""
    plan = call.plan if call.held is None else call.held.lease.plan
    if call.depends or call.passes or plan is None or plan.stateful:
        return False
    return call.header is None or (len(call.header.schedule) == 1 and not call.windowed)
