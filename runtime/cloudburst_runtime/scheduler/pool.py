"""The executors of one runtime: which there are, which are coming, which must go.

Law: this file decides about processes, not about calls; it does not know clients, leases or plans.

::

            Spawn                 Hello               Idle, drained
    (none) ───────► starting ───────────────► ready ───────────────► leaving
                        │                       │                       │
                        │ Exited, never ready   │ PeerLost: Kill        │ PeerLost
                        ▼                       ▼                       ▼
                      gone ◄───────────────── doubted ◄─────────────────┘
                                 Exited, or no word of it for a moment

``executors_min`` of them are *regular*: they take every function. Those above come under load for the
functions that wait, and leave when they are idle; until one is told to, it may be taken back. One stays while
an order to hand it tasks may lie unread (`Executor.takers`): no client knows that it is needed. Names are
numbered and never used again. An executor whose connection broke is *doubted* for a moment, because the
supervisor's `Exited` knows the better reason. Starts that fail are repeated five times in ten seconds, then
no more until somebody asks.

Load: an executor says every ``pressure_after_ms`` how many tasks wait in it. It is then avoided for a
while, also when they were taken from it and its call goes on, and the waiting tasks go to executors that are
free, or else to new ones (`shedding`).
How many are started is for `growth`; a few are kept for calls that functions wait for (`reserve`); and
those that are left from other load are `spares`. What may take long to load goes to few (`rations`).
"""

from __future__ import annotations

import math
from collections import OrderedDict
from collections.abc import Callable, Iterable

import msgspec
from msgspec.structs import replace

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import SetTimer
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import Hello, Load
from cloudburst_runtime.scheduler.events import Effect, Kill, Spawn
from cloudburst_runtime.scheduler.growth import Growth
from cloudburst_runtime.scheduler.policy import Seat, executors_spare
from cloudburst_runtime.scheduler.rations import Rations
from cloudburst_runtime.scheduler.reserve import Reserve
from cloudburst_runtime.scheduler.shedding import Shedding

STARTING, READY, DOUBTED, LEAVING = "starting", "ready", "doubted", "leaving"

RETRIES_MAX = 5
RESTARTS_MAX = 20
WINDOW_MS = 10_000.0
"""At most so many retries of failed starts, and so many restarts at once, within this time."""
RESTART_MS = 100.0
"""Further restarts are so far apart. Those after a call has ended its executor do not count."""
START_MS = 30_000.0
"""An executor that is not ready after this long is ended."""
DOUBT_MS = 100.0
SILENT_MS = 500.0
"""How long what a client says of a silent executor holds: it says so again and again."""
OVERDUE_MS = 75.0
"""A heartbeat may be so late: the thread that gives them takes up to two `background.AWAY_MS` to step in."""
GONE_MAX = 1_000


class Executor(msgspec.Struct):
    """One executor as the scheduler sees it."""

    name: PeerName
    regular: bool
    phase: str = STARTING
    pid: int = 0
    host: str = ""
    gpus: int = 0
    queued: int = 0
    runs: int = 0
    """How many runs these tasks take, a batch being one."""
    moved_at: Millis = 0.0
    """When its queue began, or last became shorter."""
    unhelped_since: Millis = 0.0
    """When its queue began, or it was last told to hand some of it over."""
    computed: str = ""
    computed_at: Millis = 0.0
    """The function that it was last seen to compute, unless it was seen to wait since; and when."""
    slept: str = ""
    """As of the last `Load` in which it was free again; that sets ``computed_at``, too."""
    began: Millis = 0.0
    """When it was started."""
    joined_at: Millis = -math.inf
    joining: bool = False
    """When it was last given tasks as one of the `spares`, and whether it has been busy ever since."""
    load_ms: Millis = 0.0
    """How long another one would have to load what waits in it."""
    places: int | None = None
    """For how many more there is memory, as far as that counts for what waits in it."""
    worth: int = 0
    """How many more executors its waiting tasks would keep busy."""
    computing: bool = False
    calling: bool = False
    """What it runs has made calls that have not ended, and does nothing meanwhile."""
    stalled: int | None = None
    """If these could run nowhere: how many more calls of that function wait in it."""
    ran: int = 0
    ran_at: Millis = 0.0
    """How many runs had ended there when it last waited for calls, and when that was first heard of."""
    waited_at: Millis | None = None
    """When what it runs was last seen to do so, with or without a queue; None if it was seen not to since."""
    called: list[str] = []
    """The functions of the calls that it waits for."""
    asking: bool = False
    """What it runs computes, but may only ask again and again for what another function is to do."""
    silent: bool = False
    """It reads nothing, as a client says; so it can be asked for nothing."""
    running: str = ""
    doing: str = ""
    """The function that it runs for long, as far as it said."""
    waiting: dict[str, int] = {}
    """The functions of the tasks that wait in it, and about how many each has (`Load.counts`)."""
    served: list[str] = []
    """Those of them that have their turns there."""
    along: list[str] = []
    """The functions that follow the tasks wherever they go."""
    functions: dict[str, None] = {}
    """What was brought to it under load, if it is not regular."""
    needs: dict[str, list[str]] = {}
    """As of `Load`, when tasks last waited in it."""
    left: dict[str, int] = {}
    """About how many of ``waiting`` it was not told to hand over since."""
    equipped: set[str] = set()
    """The needs of what was brought to it."""
    given_rations: dict[str, Millis] = {}
    """When it was last given, or seen to run, those of its functions that were brought as `rations`."""
    avoided_until: Millis | None = None
    given_at: Millis | None = None
    """When it was last given waiting tasks: it is not taken for free soon after, unless it says so."""
    asked_at: Millis = 0.0
    """When it was last asked to build (`copies`)."""
    building: bool = False
    """Whether it has yet to answer that."""
    share: int = 1
    """How many it was given last; once it is free again, how many it is to be given."""
    paced: int = 0
    """How many of its own tasks may be given to another at once (`Load.paced`)."""
    loading: bool = False
    in_rounds: bool = False
    """Both as of its latest `Load`."""
    takers: set[PeerName] = set()
    """Those that it was told to hand tasks to, since it last said itself that none wait in it."""
    doubt: str = ""
    seen: bool = False
    """It was ready once."""
    further: bool = False
    """It was started beyond the minimum, whichever place it has taken since."""
    own: bool = True
    """This scheduler started it."""
    retiring: bool = False
    """It is leaving, or was when its connection broke."""
    pins: dict[str, int] = {}
    """Functions that were sent to it, with their versions."""
    plans: OrderedDict[int, None] = msgspec.field(default_factory=OrderedDict)
    """Plans that were sent to it."""

    @property
    def pressing(self) -> int:
        """How many tasks wait, but for those like a stalled run: that says nothing of their length."""
        return max(0, self.queued - (self.stalled or 0))

    def queued_but(self, functions: set[str]) -> int:
        """About how many tasks wait that are of none of these."""
        if not functions:
            return self.queued
        return min(self.queued, sum(count for name, count in self.left.items() if name not in functions))


class Pool:
    """The executors of one runtime, in the order of their age."""

    def __init__(self, config: Config, life: int = 1) -> None:
        self.config = config
        self._suffix = f".{life}" if life > 1 else ""  # no two writers to one store have one name
        self.minimum = max(1, config.executors_min)
        self.maximum = max(self.minimum, config.executors_max)
        self.executors: dict[PeerName, Executor] = {}
        self.gone: OrderedDict[PeerName, None] = OrderedDict()
        self.last_reason = ""
        self.is_calling: Callable[[PeerName], bool] = lambda executor: False
        """A hint whether what an executor runs has made calls: without a queue it reports nothing."""
        self.is_waiting: Callable[[PeerName], bool | None] = lambda executor: None
        """The same whether it waits for them just now; None: there is no hint."""
        self.beat_due: Callable[[PeerName], Millis | None] = lambda executor: None
        """A hint when its next heartbeat is, perhaps never; None: no user code runs, or nobody knows."""
        self._count = 0
        self.reserve = Reserve(self.maximum, config.cores)
        self.nesting = self.reserve.nesting
        self.rations = Rations(config, self.nesting)
        self._shedding = Shedding(self, self.reserve, self.rations)
        self._growth = Growth(self, self.reserve, self.rations)
        self._failures: list[tuple[Millis, bool]] = []
        """When starts have failed, and whether of one of the minimum."""
        self._restarts: list[Millis] = []

    # ------------------------------------------------------------ who is there

    def ready(self) -> list[Executor]:
        """Those that take calls."""
        return [executor for executor in self.executors.values() if executor.phase == READY]

    def starting(self) -> int:
        """How many are on their way."""
        return sum(executor.phase == STARTING for executor in self.executors.values())

    def listening(self) -> list[PeerName]:
        """Those that can be told something."""
        return [e.name for e in self.executors.values() if e.phase in (READY, LEAVING)]

    def seats(self) -> list[Seat]:
        """What placement sees."""
        return [
            Seat(e.name, e.host, e.gpus, e.regular, _is_shunned(e), e.functions, e.silent, e.building)
            for e in self.ready()
        ]

    def broken(self, now: Millis, further: bool = False) -> bool:
        """Whether starts fail so often that they are not repeated for now.

        Those beyond the minimum count only for ``further`` ones: one that ends leaves room for another.
        """
        self._failures = [each for each in self._failures if now - each[0] < WINDOW_MS]
        return sum(further or regular for _, regular in self._failures) > RETRIES_MAX

    # ------------------------------------------------------------ coming

    def replenish(self, now: Millis) -> list[Effect]:
        """Start what is missing to the minimum."""
        effects: list[Effect] = []
        while not self.broken(now) and len(self.ready()) + self.starting() < self.minimum:
            self._restarts = [time for time in self._restarts if now - time < WINDOW_MS]
            if len(self._restarts) >= RESTARTS_MAX + self.minimum and now < self._restarts[-1] + RESTART_MS:
                return [*effects, SetTimer("respawn", self._restarts[-1] + RESTART_MS)]
            self._restarts.append(now)
            effects += self.spawn(now, regular=True)
        return effects

    def spawn(self, now: Millis, regular: bool) -> list[Effect]:
        """Start one executor."""
        self._count += 1
        name = f"e{self._count}{self._suffix}"
        self.executors[name] = Executor(name, regular, began=now, further=not regular)
        return [Spawn(name), SetTimer(f"start {name}", now + START_MS)]

    def hello(self, message: Hello) -> Executor | None:
        """An executor says that it is ready; None if that name was given up before.

        One that this scheduler did not start is taken in as well (another host's, say).
        """
        name = message.name
        if name in self.gone:
            return None
        executor = self.executors.get(name)
        if executor is None:
            short = sum(e.regular for e in self.executors.values()) < self.minimum
            executor = self.executors[name] = Executor(name, regular=short, own=False)
            number = name.removeprefix("e").removesuffix(self._suffix)
            if number.isdecimal():
                self._count = max(self._count, int(number))
        if executor.phase == STARTING:
            executor.phase, executor.seen = READY, True
            self._failures.clear()
        executor.pid, executor.host, executor.gpus = message.pid, message.host, message.gpus
        return executor

    # ------------------------------------------------------------ going

    def doubt(self, name: PeerName, reason: str, now: Millis) -> list[Effect]:
        """Its connection ended: end the process, and wait a moment to learn why."""
        executor = self.executors[name]
        if executor.phase == DOUBTED:
            return []
        executor.phase = DOUBTED
        executor.doubt = reason or "its connection ended"
        return [Kill(name, executor.doubt), SetTimer(f"doubt {name}", now + DOUBT_MS)]

    def remove(self, name: PeerName, reason: str, now: Millis, amid_call: bool = False) -> list[Effect]:
        """It is gone: start another if that leaves too few.

        ``amid_call``: that costs the call a retry, so such deaths come to an end without being paced.
        """
        executor = self.executors.pop(name)
        if amid_call and executor.began in self._restarts:
            self._restarts.remove(executor.began)  # its successor counts in its place
        self.gone[name] = None
        for other in self.executors.values():
            other.takers.discard(name)
        while len(self.gone) > GONE_MAX:
            self.gone.popitem(last=False)
        if not executor.seen:
            self.last_reason = reason
            self._failures.append((now, not executor.further))
        self._promote()
        return self.replenish(now)

    def _promote(self) -> None:
        """The oldest executors take the places of regular ones that are gone."""
        alive = [e for e in self.executors.values() if e.phase in (STARTING, READY)]
        missing = self.minimum - sum(e.regular for e in alive)
        for executor in [e for e in alive if not e.regular][: max(0, missing)]:
            executor.regular = True

    def idle(self, name: PeerName) -> bool:
        """It says that it has long had nothing to do; return whether it is now leaving."""
        executor = self.executors[name]
        self._relax(executor)
        self.note_queue(name, 0)
        if executor.phase != READY or executor.regular or any(name in e.takers for e in self.ready()):
            return False
        if not executors_spare([name], len(self.ready()), self.minimum):
            return False
        executor.phase, executor.retiring = LEAVING, True
        return True

    def note_takers(self, giver: PeerName, takers: Iterable[PeerName]) -> None:
        """It is told to hand tasks to these."""
        self.executors[giver].takers.update(takers)

    def note_queue(self, name: PeerName, queued: int) -> None:
        """It says itself how many tasks wait in it."""
        if not queued:
            self.executors[name].takers.clear()

    def take_back(self, executor: Executor) -> None:
        """One that was leaving stays."""
        executor.phase, executor.retiring = READY, False

    def missed(self) -> list[Executor]:
        """Those that are leaving, if calls wait behind a blocked one and no other executor may be started."""
        if len(self.executors) < self.most():
            return []
        leaving = [e for e in self.executors.values() if e.phase == LEAVING]
        return (
            leaving if leaving and any(e.queued and e.worth and not e.computing for e in self.ready()) else []
        )

    # ------------------------------------------------------------ load

    def most(self) -> int:
        """How many there can be: while starts fail, as at a limit on processes, no more than there are.

        Failures count until `broken` finds them old, which is asked before any further start.
        """
        return max(1, len(self.ready())) if len(self._failures) > RETRIES_MAX else self.maximum

    def all_waited_at(self) -> Millis | None:
        """If there may be no more, and each was last seen to wait for calls: the earliest such time."""
        ready = self.ready()
        times = [e.waited_at for e in ready if e.waited_at is not None]
        return min(times) if len(times) == len(ready) >= self.most() else None

    def is_exhausted(self) -> bool:
        """Whether there may be no more, and each runs a function that waits for calls."""
        ready = self.ready()
        return len(ready) >= self.most() and all(map(self.waits_for_calls, ready))

    def waits_for_calls(self, executor: Executor) -> bool:
        """Whether the function that it runs does, as far as that is known."""
        hint = self.is_waiting(executor.name)
        return executor.waited_at is not None if hint is None else hint

    def is_running(self, name: PeerName) -> bool:
        """Whether it seems to run user code just now: of a short call it says nothing itself."""
        return self.beat_due(name) is not None

    def is_overdue(self, name: PeerName, now: Millis) -> bool:
        """Whether its heartbeat is. Then it reads nothing, cannot say so, and no client may have noticed."""
        due = self.beat_due(name)
        return due is not None and due < now - OVERDUE_MS

    def is_calm(self) -> bool:
        """Whether nobody is avoided for its load."""
        return all(executor.avoided_until is None for executor in self.executors.values())

    def loaded(self, message: Load, name: PeerName, now: Millis) -> list[Effect]:
        """Note a report: whoever has tasks that wait, or is in a long call, is avoided for a while."""
        executor = self.executors[name]
        if self.is_calm():
            self.reserve.begin(now)
            for each in self.executors.values():
                each.share = 1
        elif message.calling:
            self.reserve.renew(now)
        free = not message.queued and not message.running
        executor.share = 2 * executor.share if free and self._was_just_given(executor, now) else 1
        _note_progress(executor, message, now)
        _note_waiting(executor, message, now)
        self._relax(executor)
        executor.running = message.running
        if free:
            executor.joining = False
            return []
        counts = message.counts or [message.queued] * len(message.functions)
        executor.queued, executor.waiting = message.queued, dict(zip(message.functions, counts, strict=False))
        executor.served, executor.along = message.served, message.along
        executor.worth, executor.computing = message.worth, message.computing
        executor.calling = message.calling and not message.computing and message.queued > 0
        executor.called, executor.left = message.called, dict(executor.waiting)
        executor.needs = message.needs if message.queued else executor.needs
        self.rations.clear(message.cleared, now)
        if message.running in executor.given_rations:
            executor.given_rations[message.running] = now
        if executor.calling and message.called:  # else they are what an earlier function has left
            self.reserve.note_calls(message.running, message.called)
        if self._is_stalled(executor, now):
            others = sum(count for name, count in executor.waiting.items() if name != message.running)
            executor.stalled = max(0, executor.queued - max(1, others))
        self.reserve.note_waiting(message.functions, now)
        executor.runs = message.runs or message.queued
        executor.asking, executor.paced, executor.loading = message.asking, message.paced, message.loading
        executor.load_ms, executor.places = message.load_ms, message.places
        executor.in_rounds = message.in_rounds
        executor.avoided_until = now + self.config.avoid_busy_ms
        return [SetTimer("avoid", self._earliest_avoided())]

    def _was_just_given(self, executor: Executor, now: Millis) -> bool:
        return executor.given_at is not None and now - executor.given_at < self.config.pressure_after_ms

    def is_supplied(self, name: PeerName, now: Millis) -> bool:
        """Whether it was just given many tasks, and has not said since that it is done with them."""
        executor = self.executors[name]
        return executor.share >= self.config.convoy_min and self._was_just_given(executor, now)

    def _is_stalled(self, caller: Executor, now: Millis) -> bool:
        """Whether it runs a caller that waits for calls, and these can run nowhere."""
        if not (caller.calling and self.reserve.is_kept_from(caller.running, now)):
            return False
        return all(executor.calling or self.is_calling(executor.name) for executor in self.ready())

    def unheard(self, message: Load, name: PeerName, now: Millis) -> list[Effect]:
        """The same of one that cannot report: a client does."""
        needs = {function: its for executor in self.ready() for function, its in executor.needs.items()}
        self.loaded(replace(message, needs=needs), name, now)
        executor = self.executors[name]
        executor.silent, executor.avoided_until = True, now + SILENT_MS
        return [SetTimer("avoid", self._earliest_avoided())]

    def calm(self, now: Millis) -> list[Effect]:
        """The timer: who reported no pressure for long enough is not avoided any more."""
        for executor in self.executors.values():
            if executor.avoided_until is not None and executor.avoided_until <= now:
                self._relax(executor)
        return [] if self.is_calm() else [SetTimer("avoid", self._earliest_avoided())]

    def relieve(self, now: Millis, needs_gpu: Iterable[str] = ()) -> list[Effect]:
        """Send waiting tasks to free executors, or start new ones for them.

        Parameters
        ----------
        needs_gpu
            Functions that only run where there is a GPU.
        """
        gpu_only = dict.fromkeys(needs_gpu)
        self.reserve.look(self.executors.values(), now)
        effects, gives = self._shedding.orders(gpu_only, now)
        effects += [] if gives else self.further(self._growth.wanted(now, gpu_only), now)
        if not self.starting():  # else a task would go round those that are held, and stay 0.1 s with each
            effects += self._shedding.orders(gpu_only, now, to_held=True)[0]
        return effects + self.further(self._growth.due(now), now)

    def further(self, count: int, now: Millis) -> list[Effect]:
        """Start so many beyond the minimum."""
        return [effect for _ in range(count) for effect in self.spawn(now, regular=False)]

    def _relax(self, executor: Executor) -> None:
        executor.queued, executor.worth, executor.running, executor.stalled = 0, 0, "", None
        executor.waiting, executor.calling, executor.asking, executor.silent = {}, False, False, False
        executor.avoided_until = executor.given_at = None

    def _earliest_avoided(self) -> Millis:
        times = [e.avoided_until for e in self.executors.values() if e.avoided_until is not None]
        return min(times)

    def validate(self) -> None:
        """Assert what must hold between events."""
        for name, executor in self.executors.items():
            assert name == executor.name
            assert name not in self.gone, f"{name} is both here and gone"
            assert executor.queued >= 0, f"{name} has a negative queue"
            assert executor.phase in (STARTING, READY, DOUBTED, LEAVING)
        own = [e for e in self.executors.values() if e.own and e.phase != DOUBTED]
        assert len(own) <= self.maximum, f"{len(own)} executors, {self.maximum} are allowed"
        assert len(self.gone) <= GONE_MAX


def _is_shunned(executor: Executor) -> bool:
    """Whether it is left out of leases. Not if it is busy with what takes long to load: it would have nothing
    to do, while all calls waited for its helpers to load that."""
    return executor.avoided_until is not None and (executor.silent or not executor.load_ms)


def _note_progress(executor: Executor, message: Load, now: Millis) -> None:
    """See from a report whether its queue moves, and whether its calls compute."""
    if not executor.queued:
        executor.unhelped_since = now
    if not 0 < executor.queued <= message.queued:
        executor.moved_at = now
    if not (message.queued or message.running):
        executor.computed, executor.computed_at, executor.slept = message.computed, now, message.slept
    elif message.calling or message.asking or (message.worth and not message.computing):
        executor.computed = ""
    elif message.computing:
        executor.computed, executor.computed_at = message.running, now


def _note_waiting(executor: Executor, message: Load, now: Millis) -> None:
    """Tasks that have only just come are reported before anything is measured: that tells nothing."""
    if message.calling and not message.computing:
        executor.waited_at = now
        if message.ran != executor.ran:
            executor.ran, executor.ran_at = message.ran, now
    elif message.worth or message.computing or not message.queued:
        executor.waited_at = None
