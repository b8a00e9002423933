"""What goes wrong: decided by seed and profile, before the workload is known.

Law: the fault plan has its own random numbers, so that the same seed under another profile runs the same
workload. *Profiles*: ``calm`` delays only; ``crash`` is the real network (in order, reliable, an end of
stream on death) with dying processes; ``lossy`` loses, duplicates and reorders; ``storm`` does it all;
``split`` parts the processes into two sides for a while, again and again.

Until ``heal_at`` messages are lost and processes die; from then on nothing goes wrong any more.
"""

from __future__ import annotations

from collections import Counter
from random import Random
from typing import NamedTuple

import msgspec

from cloudburst_runtime.config import Config
from cloudburst_runtime.ids import NODE, HybridClock, Micros, Millis, PeerName, is_store

PROFILES = ("calm", "crash", "lossy", "storm", "split")
SPLIT_SEEDS = (3, 7)
"""The last digits of the seeds that are split. Others go by the remainder of four, as they always have: seeds
that once found something still run under what they found it with."""

ON_WIRES = ("lost", "repeated", "overtaken", "parted")
OF_CLOCKS = ("off", "drifting", "set forward", "set back")
OF_PROCESSES = ("executor killed", "client killed", "stillborn")
OF_STORES = ("store killed", "store joined", "store left")
OF_RESTARTS = ("all killed", "unsynced lost")
OF_ESTATES = ("adopted", "taken over", "died taking over", "begun with several")
OF_AMBUSHES = ("killed before others knew",)
"""What a `World` counts when it really happens: a plan does not say that anything was there to be hit."""

HEAL_AT_MS = 12_000.0
SIZES = 5
"""So many different numbers of stores, and of executors, there are where both go by the seed."""

LONG_WAY_MS = 30.0
"""What a message takes at least on one way in five."""


class Split(NamedTuple):
    """A partition: from ``start`` to ``end`` nothing passes between two sides, which ``luck`` chose."""

    start: Millis
    end: Millis
    luck: int

    def parts(self, one: PeerName, other: PeerName, now: Millis) -> bool:
        """Whether a message between two processes is stopped."""
        return self.start <= now < self.end and self._side(one) != self._side(other)

    def _side(self, name: PeerName) -> bool:
        return Random(f"{self.luck}/{name}").random() < 0.5


class Faults(NamedTuple):
    """The fault plan of one run.

    Attributes
    ----------
    loss, duplicate
        How likely a message is lost, or arrives twice.
    ordered
        Whether messages from one process to another arrive in the order in which they were sent.
    slow
        How likely a message takes up to ``slow_ms``.
    executor_crashes
        When an executor is killed (whichever the plan's numbers pick then).
    store_crashes
        The same for stores, where there are several and one may be lost.
    store_changes
        When a client asks for one more store, or one less, where there are several.
    ambushes
        From when on a store is lain in wait for: it is killed soon after the network has lost what it told
        another one, so that what it knew may be known to nobody.
    client_crash
        When the last client is killed; None: never.
    stillborn
        How likely a started executor ends before it is ready.
    silent
        How likely user code that computes keeps the interpreter, so that its executor reads nothing, and for
        how many milliseconds at most.
    behind_ms
        How much longer it takes until it gets to what clients have sent, as behind megabytes.
    slate_runs
        How many runs an executor's slate takes.
    news_ms
        How long clients wait for the news of who reads, as on another host; 0: they see it themselves.
    outage
        From when to when nothing gets through on the long ways.
    splits
        Partitions. If messages are ``ordered``, as on a stream, what is stopped comes through once they are
        over; otherwise it is lost.
    lag
        How likely a store's messages to another are held up until a period ends, and its milliseconds.
    full
        How likely a disk refuses a transaction while it is full: one of these. Where there are some, a store
        takes together what has come while it waited for its disk.
    skew_us, drift, clock_steps
        How far a process's wall clock is off at most, by which rate it runs wrong, and how often it is set,
        forwards or backwards, by no more than that.
    """

    profile: str
    loss: float = 0.0
    duplicate: float = 0.0
    ordered: bool = True
    slow: float = 0.02
    slow_ms: float = 60.0
    executor_crashes: tuple[Millis, ...] = ()
    store_crashes: tuple[Millis, ...] = ()
    store_changes: tuple[Millis, ...] = ()
    ambushes: tuple[Millis, ...] = ()
    client_crash: Millis | None = None
    stillborn: float = 0.0
    skew_us: int = 400_000
    drift: float = 0.002
    clock_steps: int = 3
    silent: tuple[float, Millis] = (0.0, 0.0)
    behind_ms: Millis = 0.0
    news_ms: Millis = 0.0
    slate_runs: int = 50
    outage: tuple[Millis, Millis] = (0.0, 0.0)
    splits: tuple[Split, ...] = ()
    lag: tuple[float, Millis] = (0.0, 0.0)
    full: tuple[float, ...] = ()
    heal_at: Millis = HEAL_AT_MS


def plan(seed: int, profile: str | None = None) -> Faults:
    """The faults of a seed; the profile goes by the seed unless it is given."""
    random = Random(f"{seed}/faults")
    chosen = profile or ("split" if seed % 10 in SPLIT_SEEDS else PROFILES[seed % 4])
    loss = random.choice((0.02, 0.05, 0.12))
    duplicate = random.choice((0.02, 0.1))
    crashes = tuple(sorted(random.uniform(150.0, 9_000.0) for _ in range(random.randint(1, 5))))
    client_crash = random.uniform(500.0, 4_000.0) if random.random() < 0.4 else None
    faults = Faults(chosen, skew_us=random.choice((0, 400_000, 5_000_000)), store_changes=_changes(seed))
    if chosen in ("lossy", "storm"):
        faults = faults._replace(loss=loss, duplicate=duplicate, ordered=False, slow=0.05, slow_ms=250.0)
        start = random.uniform(500.0, 8_000.0)
        faults = faults._replace(outage=(start, start + random.uniform(0.0, 3_000.0)))
    if chosen in ("crash", "storm"):
        more = Random(f"{seed}/stores")
        store_crashes = tuple(sorted(more.uniform(150.0, 9_000.0) for _ in range(more.randint(1, 4))))
        faults = faults._replace(store_crashes=store_crashes)
        faults = faults._replace(
            executor_crashes=crashes, client_crash=client_crash, stillborn=random.choice((0.0, 0.1))
        )
    return _split(faults, Random(f"{seed}/splits")) if chosen == "split" else faults


def _changes(seed: int) -> tuple[Millis, ...]:
    random = Random(f"{seed}/members")
    return tuple(sorted(random.uniform(150.0, 9_000.0) for _ in range(random.randint(0, 4))))


def _split(faults: Faults, random: Random) -> Faults:
    splits: list[Split] = []
    for _ in range(random.randint(1, 4)):
        start = (splits[-1].end if splits else 0.0) + random.uniform(200.0, 2_500.0)
        end = start + random.uniform(50.0, 3_000.0)
        if end <= HEAL_AT_MS:
            splits.append(Split(start, end, random.getrandbits(32)))
    faults = faults._replace(splits=tuple(splits))
    return faults if random.random() < 0.5 else faults._replace(loss=0.01, ordered=False)


def config(seed: int, faults: Faults) -> Config:
    """The configuration of a seed: small limits, so that their edges are met.

    Where messages are repeated by the network, outcomes are kept for long: a repetition that comes after
    its outcome was dropped would run again, and only the connections' order protects from that.
    """
    random, fusing = Random(f"{seed}/config"), Random(f"{seed}/fusing")
    return Config(
        fuse_ms=fusing.choice((0.0, 1.0, 3.0, 10.0)),
        fuse_after=fusing.choice((0, 0, 1, 2)),
        fuse_branched_steps=0,
        has_homes=seed % 2 == 1,  # without, the calls of several clients meet more often
        trail_bytes_max=Random(f"{seed}/legs").choice((0, 200, 4_096)),
        unsure_max=Random(f"{seed}/unsure").choice((0, 0, 2, 32)),
        executors_min=random.choice((1, 2, 2, 3)),
        executors_max=5,
        policy=random.choice(("locality", "locality", "random", "round-robin")),
        executor_idle_ms=4_000.0,
        avoid_busy_ms=1_000.0,
        revoke_wait_ms=20_000.0,
        resend_ms=random.choice((300.0, 1_000.0)),
        batch_max=3,
        convoy_min=Random(f"{seed}/convoys").choice((2, 2, 8)),
        pasts_unpacked_max=Random(f"{seed}/packed").choice((0, 1, 4_096)),
        outputs_kept_max=random.choice((8, 512)) if faults.ordered else 512,
        cache_bytes_max=random.choice((3_750, 1_000_000)),
    )


def with_stores(seed: int, config: Config) -> Config:
    """The configuration with several stores."""
    random = Random(f"{seed}/several stores")
    stores = random.randint(2, 5)
    return msgspec.structs.replace(
        config,
        stores_min=stores,
        stores_max=stores,
        replication=random.choice((1, 2, 2, 2, 3)),
        anti_entropy_ms=2_000.0,
        stats_ms=1_000.0,
    )


def copied(seed: int, config: Config) -> Config:
    """The configuration in which each key is kept by several stores."""
    random = Random(f"{seed}/copied")
    stores = random.randint(3, 5)
    return msgspec.structs.replace(
        config, stores_min=stores, stores_max=stores, replication=random.choice((2, 2, 3))
    )


def much_copied(seed: int, config: Config) -> Config:
    """The configuration in which most keys have owners that a write does not wait for."""
    random = Random(f"{seed}/much copied")
    copies = random.choice((1, 2, 3, 3, 3, 4))
    stores = random.randint(max(2, copies), 5)
    return msgspec.structs.replace(config, stores_min=stores, stores_max=stores, replication=copies)


def with_estates(seed: int, config: Config) -> Config:
    """The configuration with one to five stores, each with its file, and two to six executors."""
    random = Random(f"{seed}/estates")
    stores, executors = 1 + seed % SIZES, 2 + (seed * 2 + seed // SIZES) % SIZES
    return msgspec.structs.replace(
        with_stores(seed, config),
        stores_min=stores,
        stores_max=stores,
        executors_min=executors,
        executors_max=6,
        replication=random.choice((1, 1, 2, 3)),
    )


def with_hosts(seed: int, config: Config) -> Config:
    """The configuration in which whoever asks for what a store has that is away waits until it is back."""
    config = with_estates(seed, config)
    stores = 1 + seed % 2
    return msgspec.structs.replace(config, stores_min=stores, stores_max=stores, away_ms=1e9)


def dying(seed: int, faults: Faults) -> Faults:
    """The plan in which some of what is started ends before it is ready."""
    return faults._replace(stillborn=Random(f"{seed}/stillborn").choice((0.1, 0.3)))


def silencing(seed: int, faults: Faults) -> Faults:
    """The plan in which executors read nothing for a while."""
    random = Random(f"{seed}/silence")
    silent = (random.choice((0.02, 0.1)), random.choice((1_000.0, 5_000.0)))
    news_ms, slate_runs = random.choice((0.0, 20.0, 400.0)), random.choice((1, 50))
    return faults._replace(silent=silent, news_ms=news_ms, slate_runs=slate_runs)


def falling_behind(seed: int, faults: Faults) -> Faults:
    """The plan in which an executor that wakes finds nothing of its clients for a while."""
    return faults._replace(behind_ms=Random(f"{seed}/behind").choice((5.0, 50.0, 500.0)))


def in_ambush(seed: int, faults: Faults) -> Faults:
    """The plan in which the network loses messages, and stores are lain in wait for."""
    random = Random(f"{seed}/ambushes")
    times = tuple(sorted(random.uniform(0.0, 9_000.0) for _ in range(random.randint(3, 6))))
    return faults._replace(loss=max(faults.loss, 0.05), ordered=False, ambushes=times)


def filling(faults: Faults) -> Faults:
    """The plan in which disks are full for a while."""
    return faults._replace(full=(0.3, 0.6, 0.6, 1.0))


def with_little_room(seed: int, config: Config) -> Config:
    """The configuration in which values of some kilobytes lie on disk in pieces, and may leave memory."""
    random = Random(f"{seed}/room")
    return msgspec.structs.replace(
        config,
        state_dir="disk",
        history_max=random.choice((1, 3)),
        history_bytes_max=2_000,
        memory_bytes_max=random.choice((None, 300, 3_000)),
        cold_bytes_min=1,
        tombstones_max=random.choice((2, 100)),
    )


def with_little_memory(seed: int, config: Config) -> Config:
    """The configuration in which a store has few of its values in memory at a time."""
    nbytes = Random(f"{seed}/memory").choice((50, 300, 1_500))
    return msgspec.structs.replace(config, memory_bytes_max=nbytes, cold_bytes_min=1)


def moving(seed: int, faults: Faults) -> Faults:
    """The plan in which no store dies, but they join and leave often."""
    random = Random(f"{seed}/moving")
    times = tuple(sorted(random.uniform(150.0, 9_000.0) for _ in range(random.randint(3, 8))))
    return faults._replace(store_crashes=(), store_changes=times)


def lagging(seed: int, faults: Faults) -> Faults:
    """The plan in which some stores hear late of changes, and of rings, while the others go on."""
    random = Random(f"{seed}/lagging")
    times = tuple(sorted(random.uniform(150.0, 11_000.0) for _ in range(24)))
    lag = (random.choice((0.1, 0.2)), random.choice((150.0, 400.0)))
    return faults._replace(store_changes=times, lag=lag)


def with_or_without_riding(seed: int, config: Config) -> Config:
    """In every other configuration the arguments of later steps are taken for too large to ride along."""
    return (
        config
        if Random(f"{seed}/rides").random() < 0.5
        else msgspec.structs.replace(config, riding_bytes_max=0)
    )


def with_narrow_windows(seed: int, config: Config) -> Config:
    """The configuration in which few calls of a DAG are under way at first, and perhaps ever."""
    nbytes = Random(f"{seed}/windows").choice((0, 2_000, config.window_bytes_max))
    return msgspec.structs.replace(config, window_min=0, window_bytes_max=nbytes)


def with_company(seed: int, config: Config) -> Config:
    """The configuration in which more travels together, and for longer."""
    random = Random(f"{seed}/company")
    return msgspec.structs.replace(
        config,
        together_after=random.choice((0, 1, 2, 8)),
        together_ms=random.choice((0.3, 5.0)),
        short_run_ms=random.choice((0.1, 1.0, 100.0)),
        row_ms=random.choice((1.0, 100.0)),  # of the longer rows some are slow, and taken back
        row_queued_min=2,
    )


def with_fusing(seed: int, config: Config) -> Config:
    """The configuration in which most chains are sent as one task, and many take too long for that."""
    random = Random(f"{seed}/whole")
    return msgspec.structs.replace(
        config, policy="locality", fuse_ms=random.choice((2.0, 5.0, 20.0)), fuse_after=random.choice((0, 1))
    )


class Network:
    """Says of each message when it arrives, and how often.

    Parameters
    ----------
    faults
        The plan.
    random
        The network's own random numbers.
    met
        Where it counts what it did to messages.
    """

    def __init__(self, faults: Faults, random: Random, met: Counter[str] | None = None) -> None:
        self._faults = faults
        self._met = Counter[str]() if met is None else met
        self._random = random
        self._latest: dict[tuple[PeerName, PeerName], Millis] = {}
        self._base: dict[tuple[PeerName, PeerName], Millis] = {}
        self._lags: dict[tuple[PeerName, PeerName, Millis], bool] = {}

    def arrivals(self, sender: PeerName, receiver: PeerName, now: Millis, sure: bool = False) -> list[Millis]:
        """The times at which a message sent now arrives. ``sure``: exactly once (a Hello)."""
        faults, random = self._faults, self._random
        count = 1
        if not sure and now < faults.heal_at:
            if random.random() < faults.loss or self._is_out(sender, receiver, now):
                self._met["lost"] += 1
                return []
            if random.random() < faults.duplicate:
                self._met["repeated"] += 1
                count += 1
        leaves = now if sure else self._leaves(sender, receiver, now)
        self._met["parted"] += leaves > now
        if leaves > now and not faults.ordered:
            return []
        if faults.lag[0] and not sure and now < faults.heal_at:
            leaves = self._lagged(sender, receiver, leaves)
        return [self._note(sender, receiver, leaves + self._delay(sender, receiver)) for _ in range(count)]

    def _leaves(self, sender: PeerName, receiver: PeerName, now: Millis) -> Millis:
        """When a message gets under way: at once, or when the last of the splits that stop it is over."""
        for split in self._faults.splits:
            if split.parts(sender, receiver, now):
                now = split.end
        return now

    def _lagged(self, sender: PeerName, receiver: PeerName, now: Millis) -> Millis:
        chance, period = self._faults.lag
        link = (sender, receiver, now - now % period + period)
        if link not in self._lags:
            of_stores = all(name == NODE or is_store(name) for name in (sender, receiver))
            self._lags[link] = of_stores and self._random.random() < chance
        return link[2] if self._lags[link] else now

    def _is_out(self, sender: PeerName, receiver: PeerName, now: Millis) -> bool:
        start, end = self._faults.outage
        return start <= now < end and self._base.get((sender, receiver), 0.0) >= LONG_WAY_MS

    def last(self, sender: PeerName, receiver: PeerName, now: Millis) -> Millis:
        """When the end of the stream arrives: after all that was sent on it."""
        return max(now + self._delay(sender, receiver), self._latest.get((sender, receiver), 0.0))

    def _delay(self, sender: PeerName, receiver: PeerName) -> Millis:
        random, faults = self._random, self._faults
        base = self._base.get((sender, receiver))
        if base is None:  # some ways are long: then an update comes later than a call that has seen it
            base = random.choice((0.03, 0.03, 0.03, 2.0, LONG_WAY_MS))
            self._base[sender, receiver] = base
        if random.random() < faults.slow:
            return random.uniform(base, faults.slow_ms)
        return base * random.uniform(1.0, 1.5) + random.uniform(0.0, 0.3)

    def _note(self, sender: PeerName, receiver: PeerName, due: Millis) -> Millis:
        before = self._latest.get((sender, receiver), 0.0)
        if self._faults.ordered and due <= before:
            due = before
        self._met["overtaken"] += due < before
        self._latest[sender, receiver] = max(before, due)
        return due


class SkewedClock(HybridClock):
    """A hybrid clock over a wall clock that is off, runs wrong, and is set now and then."""

    __slots__ = ("_met", "_rate", "_set_by", "_steps")

    def __init__(self, faults: Faults, random: Random, met: Counter[str] | None = None) -> None:
        off = random.randint(-faults.skew_us, faults.skew_us)
        super().__init__(1_000_000_000 + off)
        self._met = Counter[str]() if met is None else met
        self._met["off"] += off != 0
        self._set_by = 0.0
        self._rate = 1 + random.uniform(-faults.drift, faults.drift)
        self._met["drifting"] += self._rate != 1
        self._steps = [
            (random.uniform(1_000.0, 20_000.0), random.uniform(-faults.skew_us, faults.skew_us) / 1000)
            for _ in range(faults.clock_steps)
        ]

    def tick(self, now: Millis) -> Micros:
        """A stamp later than every one before."""
        set_by = sum(span for at, span in self._steps if at < now)
        if set_by != self._set_by:
            self._met["set forward" if set_by > self._set_by else "set back"] += 1
            self._set_by = set_by
        return super().tick(now * self._rate + set_by)
