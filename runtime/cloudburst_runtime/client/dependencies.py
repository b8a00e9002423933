"""Calls that have the results of other calls of their client as arguments.

Law: such a call is placed at once, so that it runs what was registered when it was made, and is sent when it
has all that it waits for. The failure of one that it waits for is its own.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from cloudburst_runtime.client import sequels
from cloudburst_runtime.client.calls import OwnedCall, failed, pass_on_past
from cloudburst_runtime.client.gates import Gates
from cloudburst_runtime.client.parts import Apart, Pick, as_it_is
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import Inline, Result
from cloudburst_runtime.values import Value

Effects = list[Any]


class Dependencies:
    """Those among the calls of one client.

    Parameters
    ----------
    bytes_max
        As in `Gates`.
    calls
        The client's unfinished calls, by number.
    load
        How many tasks of these each executor has.
    passed_on
        What a call has given, in the form in which another is to get it.
    place_all, end
        Send calls where their leases say, or ask for those; end one with a result that was made here.

    Attributes
    ----------
    blocked
        By the number of a call, those that wait for it, by theirs.
    gates
        Hold calls back whose results would pile up here.
    """

    def __init__(
        self,
        bytes_max: int,
        calls: Mapping[int, OwnedCall],
        load: Mapping[PeerName, int],
        passed_on: Callable[[Value], Value],
        place_all: Callable[[list[OwnedCall], Millis], Effects],
        end: Callable[[OwnedCall, Result, Millis], Effects],
    ) -> None:
        self.blocked: dict[int, dict[int, OwnedCall]] = {}
        self.gates = Gates(bytes_max, calls, self.blocked, load, lambda call, now: place_all([call], now))
        self._calls = calls
        self._load = load
        self._passed_on = passed_on
        self._place_all = place_all
        self._end = end

    def add(self, call: OwnedCall, now: Millis) -> Effects:
        """A call was placed that waits for others, of which some may have ended while it was made."""
        if call.number not in self._calls:
            return []
        for number in call.depends:
            self.blocked.setdefault(number, {})[call.number] = call
        effects = self.gates.add(call, now)
        boxes, call.arrived = call.arrived, None
        for box in boxes or ():
            if box:
                effects += self.unblock(box[0], now)
        return effects

    def forget(self, call: OwnedCall, now: Millis) -> Effects:
        """A call has ended that still waited: those that go on, maybe for days, do not keep its arguments."""
        for number in call.depends:
            if (waiting := self.blocked.get(number)) is not None:
                waiting.pop(call.number, None)
                if not waiting:
                    del self.blocked[number]
        self.gates.leave(call)
        return self.gates.soon(now)

    def note(self, ended: OwnedCall, result: Result) -> None:
        """A call has come back: what follows from that for those that wait for it, besides its value."""
        if ended.number in self.blocked:
            waiting = [*self.blocked[ended.number].values()]
            pass_on_past(ended, result, waiting)
            sequels.note(ended, result, waiting, self._load)

    def unblock(self, result: Result, now: Millis) -> Effects:
        """Give a result to the calls that have it as an argument; a failure becomes theirs."""
        if result.failure is not None:
            return self._fail(result, now)
        return self.go_on(self._give(result), now)

    def go_on(self, unblocked: list[OwnedCall], now: Millis) -> Effects:
        """Place those that have their last argument, and those whose gates they were."""
        return (self._place_all(unblocked, now) if unblocked else []) + self.gates.go_on(now)

    def give_all(self, ended: list[OwnedCall], results: list[Result]) -> list[OwnedCall]:
        """Note and give the values of several calls; returns those that are to `go_on`."""
        unblocked: list[OwnedCall] = []
        for call, result in zip(ended, results, strict=True):
            if call.number in self.blocked:
                self.note(call, result)
                unblocked += self._give(result)
        return unblocked

    def _give(self, result: Result) -> list[OwnedCall]:
        assert result.value is not None
        value, apart, unblocked = result.value, None, []
        waiting, gates = self.blocked.pop(result.number, {}), self.gates
        share = value.nbytes // len(waiting) if waiting else 0
        for call in waiting.values():
            if call.number not in self._calls:
                continue
            # where a recorded value lies is not to depend on how many calls wait
            passed_on, is_sequel = as_it_is if call.record else self._passed_on, sequels.is_sequel(call)
            for args, slot in call.depends.pop(result.number):
                if isinstance(slot, Pick):
                    apart = apart or Apart(result.value)
                    args.inline.append(Inline(slot.slot, apart.item(slot.index, passed_on), is_sequel))
                else:
                    value = passed_on(value)
                    args.inline.append(Inline(slot, value, is_sequel))
            if call.depends:
                if share >= gates.bytes_min:
                    gates.pile(call, share)
                continue
            gates.leave(call)
            if call.plan is not None:  # else its lease is on the way
                unblocked.append(call)
        return unblocked

    def _fail(self, result: Result, now: Millis) -> Effects:
        """End the calls that wait for one that failed, those that wait for these, and so on."""
        effects: Effects = []
        results = [result]
        for each in results:  # it grows meanwhile
            for call in self.blocked.pop(each.number, {}).values():
                if call.number in self._calls:
                    assert each.failure is not None
                    results.append(failed(call, each.failure))
                    effects += self._end(call, results[-1], now)
        return effects
