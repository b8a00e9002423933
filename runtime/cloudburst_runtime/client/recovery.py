"""What is done about calls that get no answer: probes, news of where their tasks are, and further attempts.

Law: a lost message delays a call and nothing more, for a probe finds out what was lost; a lost executor
costs what it was running a retry, or the call; where that is not known, all that it may have been running.
A message about an earlier attempt, or about a call that is not owned any more, changes nothing here.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from itertools import takewhile
from typing import Any

from msgspec.structs import replace

from cloudburst_runtime.anna import sessions
from cloudburst_runtime.client.calls import Dispatched, Observed, OwnedCall
from cloudburst_runtime.client.dispatch import Dispatcher
from cloudburst_runtime.client.leases import Leases, among
from cloudburst_runtime.client.sequels import is_sequel
from cloudburst_runtime.client.starts import again, aim, starts
from cloudburst_runtime.client.windows import Windows
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import PeerLost, Send, SetTimer, Unreached
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import (
    AskCallsEnded,
    AskLeg,
    Astray,
    Call,
    CallsEnded,
    Cancel,
    ConvoyMoved,
    ExecutorLost,
    Failure,
    Gone,
    Header,
    Kept,
    Moved,
    Overdue,
    Probe,
    Running,
    Trigger,
    UnderWay,
    Unknown,
)
from cloudburst_runtime.unanswered import BACKOFF_MAX

Effects = list[Any]

PROBES_PER_TICK_MAX = 100
LOST_WAIT_MS = 500.0
"""How long the loss of a connection waits for the scheduler's word on what happened."""

TOLD_MAX = 1_000
"""Executors that are gone of which the scheduler's word is kept."""

RESTARTS_MAX = 50
"""How often a call begins again because what it has read does not go together."""

SPARED_MAX = 50
"""So often a call that is probably not to blame is made again for nothing."""

CLEAN_SPARED_MAX = 3
"""And so often if its executor was running nothing: to take in its arguments may be what ends each."""

LOST_TIMER = "lost:"
"""And the name of the executor."""

WIDEN_TIMER = "widen"
NARROW_MS = 1_000.0
"""How long calls keep to the executors that there are connections to, after no further one could be made."""


def unavailable(event: PeerLost, address: str) -> Failure:
    """What all calls and requests end with once the node is lost."""
    text = f"is gone ({event.reason}): start a new one with cb.up()"
    if event.runs:
        text = (
            "has ended the connection to this client, as it does after a message that it cannot read: "
            "cb.connect(client.address) makes a new one, or cb.up() if it is gone by now"
        )
    elif event.cut:
        text = (
            f"is gone or out of reach ({event.reason}): use cb.connect(…) to connect again if it still "
            "runs, or cb.up() to start one here"
        )
    return Failure("RuntimeUnavailable", f"the runtime at {address} {text}")


def _may_run_twice(call: OwnedCall) -> bool:
    return bool(call.retries or call.retried)


def may_be_spared(call: OwnedCall) -> bool:
    """Whether a call that has probably not begun may be made again for nothing."""
    return _may_run_twice(call) and call.spared < SPARED_MAX


def _may_be_set_back(call: OwnedCall) -> bool:
    """Whether it was made again before, and can wait: later calls would pass that of an instance."""
    assert call.held is not None
    return call.attempt > 0 and _may_run_twice(call) and not (call.urgent or call.held.lease.plan.stateful)


def may_have_begun(had: list[OwnedCall], row_max: int) -> dict[int, None]:
    """Which of the calls that a lost or silent executor had it may have begun, by number.

    It begins plain calls in the order in which they were sent, and tells of each, or of each row, before it
    begins the next; so it does with those of a DAG that it has for itself. So what killed it is among the
    first that it has not told of. A DAG, a sequel, and a call that was made again, runs in no row: if it is
    the first, it alone has begun. But an urgent one may have come between two steps of the next DAG.
    """
    begun = {call.number: None for call in had if not _is_in_order(call)}
    queue = sorted((call for call in had if _is_in_order(call)), key=lambda call: call.turn)
    row = queue[:1] + list(
        takewhile(lambda call: not (_is_alone(queue[0]) or _is_alone(call)), queue[1:row_max])
    )
    if row and row[0].urgent and not row[0].turn:
        passed = next((call for call in queue if not call.urgent), None)
        row += [passed] if passed is not None and passed.held is not None and not passed.held.simple else []
    return begun | {call.number: None for call in row}


def _is_alone(call: OwnedCall) -> bool:
    """Whether a call runs in no row."""
    return call.attempt > 0 or is_sequel(call) or (call.held is not None and not call.held.simple)


def probably_waited(had: list[OwnedCall]) -> dict[int, None]:
    """Which of the calls that were handed over to a lost executor it had probably not begun, by number.

    They run one by one in the order in which they came there, and so, unless several executors handed calls
    over at a time, in that in which their client heard of it. A convoy may run in chunks: then what killed
    the executor is spared once, and known the next time, when it runs alone.
    """
    handed = sorted((call for call in had if call.moved and call.is_ready), key=lambda call: call.came)
    return {call.number: None for call in handed[1:]}


def _row_max(had: list[OwnedCall], count: int, config: Config) -> int:
    """How many of an executor's calls may have run as one row, or chunk (`executor.chunks`).

    Rather too many: it goes by the mean of its own runs, of which the last one says little; and it
    may have counted all the client's calls, which are ``count``, as what is left of one long queue.
    """
    if any(map(_may_be_short, had)):
        return config.row_max
    steps = (call.held.last[0] for call in had if call.held is not None)
    if all(step.ended - step.started >= config.chunk_ms for step in steps):
        return 1
    return max(1, min(config.row_max, count // config.chunks_min))


def _may_be_short(call: OwnedCall) -> bool:
    """Whether a call may run in a row, as far as it is known how long others of the function took."""
    return call.held is None or not call.held.last or call.held.short > 0


def _is_in_order(call: OwnedCall) -> bool:
    """Whether a call waits for nothing but those that were sent before it, and sequels."""
    return not call.moved and call.is_ready


class Recovery:
    """Looks after the calls of one client.

    Parameters
    ----------
    name
        The client's name.
    config
        For ``resend_ms``, how long a call may stay unanswered until it is probed, and what makes a row.
    calls
        The client's calls, by number.
    leases, dispatcher
        Where a lost executor is to be forgotten.
    windows
        Where calls wait that were lost again.
    place, resolve
        Run a call, and end it with a failure.
    """

    def __init__(
        self,
        name: PeerName,
        config: Config,
        calls: dict[int, OwnedCall],
        leases: Leases,
        dispatcher: Dispatcher,
        windows: Windows,
        place: Callable[[OwnedCall, Millis], Effects],
        resolve: Callable[[OwnedCall, Failure, Millis], Effects],
    ) -> None:
        self._name = name
        self._resend_ms = config.resend_ms
        self._config = config
        self._calls = calls
        self._leases = leases
        self._dispatcher = dispatcher
        self._windows = windows
        self._place = place
        self._resolve = resolve
        self._told: dict[PeerName, ExecutorLost] = {}
        self._unreached: dict[PeerName, None] = {}
        self._moves = 0

    # ------------------------------------------------------------ lost executors

    def on_disconnected(self, executor: PeerName, now: Millis) -> Effects:
        """A connection ended: for a while the scheduler may say why, unless it has said that it died."""
        word = self._told.get(executor)
        is_dead = word is not None and not word.retired  # a task was on its way there
        return [SetTimer(LOST_TIMER + executor, now if is_dead else now + LOST_WAIT_MS)]

    def on_lost_timer(self, key: str, now: Millis) -> Effects:
        """The scheduler has had time to speak; a task may have been on its way to one that had left."""
        name = key.removeprefix(LOST_TIMER)
        return self._lost(self._told.get(name) or ExecutorLost(name, "its connection ended"), now)

    def on_executor_lost(self, message: ExecutorLost, now: Millis) -> Effects:
        """The scheduler says that an executor is gone."""
        self._told[message.name] = message
        if len(self._told) > TOLD_MAX:
            del self._told[next(iter(self._told))]
        return self._lost(message, now)

    def is_needed(self, name: PeerName, turn: int) -> bool:
        """Whether the loss of this executor would cost a call: one that may not be made again, or that it may
        run rather than the one that was sent in this turn (0: than any)."""
        there = (call for call in self._calls.values() if call.needs(name))
        return any(
            not call.retries or (turn > 0 and (call.turn < turn or not _is_in_order(call))) for call in there
        )

    def _lost(self, word: ExecutorLost, now: Millis) -> Effects:
        name = word.name
        self._dispatcher.silence.forget(name)
        self._leases.lose_executor(name)
        sent = [call for call in self._calls.values() if call.header is not None]  # most may be set back
        for call in sent:
            if call.senders:
                call.senders = {node: sender for node, sender in call.senders.items() if sender != name}
        lost = [call for call in sent if call.needs(name)]
        had = [call for call in lost if call.header is not None and name in call.header.schedule]
        suspects, doubtful = self._blame(had, word)  # of others, it only sent inputs on
        blamed = suspects | doubtful
        effects = self._set_back([call for call in lost if call.number not in blamed], now)
        for call in lost:
            if call.number not in self._calls or call.header is None:
                continue
            if call.number in doubtful:
                spared = may_be_spared(call)
                call.spared += spared
            else:  # however often: each loss is put down to another call, so there is an end to them
                spared = call.number not in suspects and _may_run_twice(call)
            why = f"executor {name} was lost ({word.reason})"
            effects += self._try_again(call, why, word.retired or spared, now)
        return effects + self._windows.let_in(self._place, now)

    def _set_back(self, innocent: list[OwnedCall], now: Millis) -> Effects:
        """If many calls have only waited there, and not for the first time, they wait here now."""
        calls = [call for call in innocent if _may_be_set_back(call)]
        if len(calls) <= self._windows.width_min:
            return []
        effects = [effect for call in calls for effect in self._end_attempt(call, now)]
        self._windows.set_back(calls, now)
        return effects

    def _blame(self, had: list[OwnedCall], word: ExecutorLost) -> tuple[dict[int, None], dict[int, None]]:
        """Which of its calls may have killed an executor, and which of these probably did not, by number."""
        running = {task.number for task in word.running or () if task.client == self._name}
        if caught := {call.number: None for call in had if call.number in running}:
            return caught, {}
        begun = may_have_begun(had, _row_max(had, len(self._calls), self._config))
        if word.running:
            return begun, begun
        doubtful = probably_waited(had)
        if word.running is not None:
            doubtful |= {n: None for n in begun if self._calls[n].spared < CLEAN_SPARED_MAX}
        return begun, doubtful

    def _try_again(self, call: OwnedCall, why: str, free: bool, now: Millis) -> Effects:
        """Run the call as another attempt, or give up. ``free``: this one does not count as a retry."""
        assert call.retries is not None
        if not free:
            if call.retries <= 0:
                spent = f" after {call.retried} of {call.retried} retries" if call.retried else ""
                message = f"{why} while it had the call of {call.target!r}{spent}; the call may have run"
                return self._resolve(call, Failure("ExecutorLost", message), now)
            call.retries -= 1
            call.retried += 1
            call.urgent = False
        return self.begin_again(call, now)

    def begin_again(self, call: OwnedCall, now: Millis, begun: bool = True) -> Effects:
        """Run the call as another attempt; ``begun``: as in `Dispatcher.give_up`."""
        return self._end_attempt(call, now, begun) + self._place(call, now)

    def _end_attempt(self, call: OwnedCall, now: Millis, begun: bool = True) -> Effects:
        effects = self._dispatcher.give_up(call, now, begun)
        call.attempt += 1
        call.moved, call.relays, call.legs = {}, (), None
        call.senders = {}
        if call.plan is None:
            assert call.held is not None
            call.plan = call.held.lease.plan
        return effects

    # ------------------------------------------------------------ executors that cannot be connected to

    def on_unreached(self, event: Unreached, now: Millis) -> Effects:
        """The calls that need this executor go to those that there are connections to, or fail."""
        self._leases.narrow(event.connected)
        self._unreached[event.peer] = None
        effects: Effects = [SetTimer(WIDEN_TIMER, now + NARROW_MS)]
        for call in [call for call in self._calls.values() if call.needs(event.peer)]:
            if call.number in self._calls:
                effects += self._go_around(call, event, now)
        return effects

    def on_widen_timer(self) -> Effects:
        """Try those again. Others may have handed them a task whose `Cancel` was lost, and they can tell of
        it (`_unwanted`), or learn of this client's end, only by a connection."""
        self._leases.widen()
        unreached, self._unreached = list(self._unreached), {}
        return [Dispatched(unreached)] if unreached else []

    def _go_around(self, call: OwnedCall, event: Unreached, now: Millis) -> Effects:
        """It costs a retry if another executor had a part in the call, which may have run then."""
        assert call.held is not None
        assert call.header is not None
        why = f"no connection to executor {event.peer} can be made for the call of {call.target!r}"
        if all(among(call.held.lease, event.connected)):
            if not call.moved and set(call.header.schedule) == {event.peer} and may_be_spared(call):
                call.spared += 1
                return self.begin_again(call, now, begun=False)
            if call.retries:
                return self._try_again(call, why, False, now)
        return self._resolve(call, Failure("RuntimeUnavailable", f"{why}: {event.reason}"), now)

    # ------------------------------------------------------------ news of tasks

    def _under_way(self, message: Moved | Gone | Unknown) -> tuple[OwnedCall, Header] | None:
        """The call that a message is about and its header, if it is about the present attempt."""
        call = self._calls.get(message.number)
        if call is None or call.header is None or message.attempt != call.attempt:
            return None
        return call, call.header

    def on_moved(self, message: Moved, now: Millis) -> Effects:
        """A task was handed over: it is asked for there from now on."""
        found = self._under_way(message)
        if found is None:
            return self._unwanted(message)
        call, header = found
        hops = call.moved.get(message.node, 0)
        nodes = dict.fromkeys([message.node, *(node for node in message.along if node not in call.moved)])
        if message.hops == hops + 1 and not message.arrived:
            call.senders = {**call.senders, **dict.fromkeys(nodes, header.schedule[message.node])}
        elif message.hops > hops or (message.hops == hops and message.arrived):
            call.senders = {node: name for node, name in call.senders.items() if node not in nodes}
        if message.hops <= hops:
            return []
        assert call.held is not None
        if call.held.multiexec and call.held.lease.plan.nodes[message.node].invalid is not None:
            call.relays = (*call.relays, (message.node, header.schedule[message.node]))
        call.moved = {**call.moved, message.node: message.hops}
        self._moves = call.came = self._moves + 1
        call.probe_at = max(call.probe_at, now + self._resend_ms)  # the task may still be on its way
        return [Dispatched(self._dispatcher.move(call, list(nodes), message.executor))]

    def on_convoy_moved(self, message: ConvoyMoved, now: Millis) -> Effects:
        """The same of several calls. The word of who has sent them often comes after their results: only
        those are cancelled that may have been given up."""
        executor, hops, effects = message.executor, message.hops, []
        groups: dict[tuple[int, PeerName], list[OwnedCall]] = defaultdict(list)
        for number in message.numbers:
            call = self._calls.get(number)
            if call is not None and call.header is not None and not call.attempt:
                groups[call.moved.get(0, 0), call.header.schedule[0]].append(call)
            elif number <= self._dispatcher.called_off:
                effects.append(Send(executor, Cancel(self._name, number, 0, nodes=1)))
        for (known, source), calls in groups.items():
            if hops > known or (hops == known and message.arrived):
                senders = {0: source} if hops == known + 1 and not message.arrived else {}
                for call in calls:
                    call.senders = senders
            if hops > known:
                moved, probe_at = {0: hops}, now + self._resend_ms
                for call in calls:
                    self._moves = call.came = self._moves + 1
                    call.moved, call.probe_at = moved, max(call.probe_at, probe_at)
                self._dispatcher.move_all(calls, source, executor)
        return [*effects, Dispatched([executor])] if any(hops > known for known, _ in groups) else effects

    def on_gone(self, message: Gone, now: Millis) -> Effects:
        """A task has ended, and what it gave is lost; or it was sent to an executor that had left by then."""
        found = self._under_way(message)
        if found is None or found[0].awaits_legs:
            return []
        call, header = found
        if message.node in call.senders and (word := self._told.get(header.place(message.node))) is not None:
            return self._lost(word, now)
        return self._try_again(call, "the result did not arrive and is no longer kept", False, now)

    def on_unknown(self, message: Unknown, now: Millis) -> Effects:
        """The `Call` was lost on its way: send it again. If it was what brings inputs, start again."""
        found = self._under_way(message)
        if found is None or found[0].awaits_legs:
            return []
        call, header = found
        sends = [send for send in _starts_again(call, header) if aim(send) == message.node]
        if message.node in call.moved or not sends:
            return self._try_again(call, "a task was lost between two executors", False, now)
        return sends

    def result_lost(self, call: OwnedCall, shortage: str, now: Millis) -> Effects:
        """A result lay in the memory of an executor that has ended since, or that cannot be reached.

        ``shortage``: why no file can be opened here, if so; another attempt would fare the same.
        """
        if shortage:
            text = f"{call.target!r} has run, but the shared memory with its result cannot be opened"
            return self._resolve(call, Failure("RuntimeUnavailable", f"{text}: {shortage}"), now)
        return self._try_again(call, "the shared memory with the result was lost", False, now)

    def leg_lost(self, call: OwnedCall, now: Millis) -> Effects:
        """A result lacks what some of its steps did."""
        return self._try_again(call, "an executor lost what some steps had done", False, now)

    def on_running(self, message: Running, now: Millis) -> Effects:
        """A task runs, or waits for long."""
        call = self._calls.get(message.number)
        if call is None or message.attempt != call.attempt:
            return self._unwanted(message)
        if is_sequel(call) and not message.waits:
            call.turn = 0
        return [Observed(call.number, message)] if message.done or not message.waits else []

    def on_overdue(self, message: Overdue, now: Millis) -> Effects:
        """Functions are late, and their executor may be unable to say so."""
        effects: Effects = []
        for task in message.tasks:
            call = self._calls.get(task.number) if task.client == self._name else None
            if call is None or call.header is None or task.attempt != call.attempt:
                continue
            assert call.held is not None
            plan = call.plan or call.held.lease.plan  # not the fused one
            effects += self._resolve(call, plan.overran(task.node, message.seconds), now)
        return effects

    def on_kept(self, message: Kept, now: Millis) -> Effects:
        """An executor keeps something for a call; if it is over, the word of that was lost."""
        call = self._calls.get(message.number)
        if call is None or message.attempt != call.attempt:
            return self._unwanted(message)
        return [Send(message.executor, UnderWay(self._name, message.number, message.attempt))]

    def on_ask_ended(self, message: AskCallsEnded, now: Millis) -> Effects:
        """An executor would forget what is needed only while these calls are under way."""
        ended = [number for number in message.numbers if number not in self._calls]
        return [Send(message.executor, CallsEnded(self._name, ended, message.moves))]

    def on_astray(self, message: Astray, now: Millis) -> Effects:
        """An attempt cannot see what its level promises: begin another one."""
        call = self._calls.get(message.number)
        if call is None or message.attempt != call.attempt or call.header is None:
            return self._unwanted(message)
        call.restarts += 1
        call.due = sessions.latest(call.due, message.due)
        if call.restarts <= RESTARTS_MAX and (message.free or call.retries):
            return self._try_again(call, message.why, message.free, now)
        text = f"the call of {call.target!r} cannot be made at {call.level!r}: {message.why}"
        kind = "ExecutorLost" if message.lost else "ConsistencyError"
        return self._resolve(call, Failure(kind, text), now)

    def _unwanted(self, message: Moved | Running | Kept | Astray) -> Effects:
        """Somebody works on what was cancelled: the `Cancel` was lost, or is on its way."""
        return [Send(message.executor, Cancel(self._name, message.number, message.attempt))]

    # ------------------------------------------------------------ probes

    def probes(self, now: Millis) -> Effects:
        """Ask after the calls that have not been answered for long."""
        effects: Effects = []
        probed = 0
        for call in self._calls.values():
            if call.header is None or call.probe_at > now:
                continue
            call.probe_after = min(call.probe_after * 2, BACKOFF_MAX * self._resend_ms)
            call.probe_at = now + call.probe_after
            call.asked += 1
            effects += _probes_of(call, call.header)
            self._dispatcher.silence.doubt(call.header.schedule, now)
            probed += 1
            if probed >= PROBES_PER_TICK_MAX:
                break
        return effects


def _starts_again(call: OwnedCall, header: Header) -> Effects:
    """What began the attempt. Inputs of a MULTIEXEC task go where it began, however it has moved: each
    executor on its way sends them behind its handover, which says what has been tried."""
    assert call.held is not None
    schedule = list(header.schedule)
    for node, executor in reversed(call.relays):
        schedule[node] = executor
    return starts(call, replace(header, schedule=schedule), call.held)


def _probes_of(call: OwnedCall, header: Header) -> Effects:
    """To the tasks that got a `Call` and to those that moved; their executors ask after what these feed.

    The pinned inputs are simply sent again: whoever has them takes no notice. Once the result is there, only
    the legs that it lacks are asked for.

    A task that is on its way is asked for by way of its sender: it may be behind seconds of others, and a
    question that overtook it would find it lost.
    """
    if call.awaits_legs:
        assert call.legs is not None
        attempt, moved = (header.client, header.number, header.attempt), call.moved
        return [
            Send(header.place(node), AskLeg(*attempt, node, moved.get(node, 0))) for node in call.legs.awaited
        ]
    assert call.held is not None
    if call.senders:
        header = replace(header, schedule=[call.senders.get(*place) for place in enumerate(header.schedule)])
    if call.pinned:
        sends = _starts_again(call, header)
        pinned = [again(send, call.asked) for send in sends if type(send.message) is Trigger]
        nodes = dict.fromkeys([*(aim(send) for send in sends if type(send.message) is Call), *call.moved])
    else:
        pinned = []
        nodes = dict.fromkeys([*call.held.topology.sources, *header.fixed_nodes(), *call.moved])
    brief = header.brief()
    probes = [
        Send(brief.place(node), Probe(brief, node, call.moved.get(node, 0), call.asked)) for node in nodes
    ]
    return [*pinned, *probes]
