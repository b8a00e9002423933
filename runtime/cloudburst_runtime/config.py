"""The runtime's configuration: frozen, every limit in it, the unit last in each name."""

# Without `from __future__ import annotations`: msgspec would compile each field's, in every process.

import sys

import msgspec

PYTHON = ".".join(map(str, sys.version_info[:2]))
"""Functions travel as bytecode, which no other minor version of Python can run."""

PROTOCOL = 90
"""Counts the changes of all that travels: processes that differ in it would misunderstand each other."""

BARE_EXECUTOR_BYTES = 80 << 20
"""About what an executor with NumPy takes of its ``memory_limit`` before any call."""

THREAD_VARIABLES = (
    "OMP_NUM_THREADS",
    "OPENBLAS_NUM_THREADS",
    "MKL_NUM_THREADS",
    "NUMEXPR_NUM_THREADS",
    "VECLIB_MAXIMUM_THREADS",
    "BLIS_NUM_THREADS",
    "LOKY_MAX_CPU_COUNT",  # how many processors joblib says there are: LightGBM takes as many threads
    "POLARS_MAX_THREADS",
)
"""By which libraries learn of `Config.threads`; a client has no say in these."""

POLICIES = ("locality", "random", "round-robin")
DURABILITIES = ("disk", "memory")

SPIN_US = 80
"""About what it costs a processor to fall asleep and be woken, with the cold caches that follow."""

GRACE_MS = 2_000.0
"""For interrupted user code to clean up: so long it may use the store, and a late one is not killed."""

FUSED_NODES = 100
"""``fuse_ms`` is for so many functions. That leaves each 10 µs, a fraction of what a task costs."""

STORES_MAX = 64
"""Stores that a runtime may have."""


def waits_for_disk(durability: str, state_dir: str) -> bool:
    """Whether puts of this durability wait for the disk, in a runtime with this ``state_dir``.

    Raises
    ------
    ValueError
        If there is no such durability, or no disk.

    Examples
    --------
    >>> waits_for_disk("memory", "")
    False
    """
    if durability not in DURABILITIES:
        raise ValueError(f"durability is one of {', '.join(DURABILITIES)}, not {durability!r:.80}")
    if durability == "disk" and not state_dir:
        raise ValueError("durability='disk' needs a runtime with a state_dir: cb.up(state_dir=...)")
    return durability == "disk"


class Config(msgspec.Struct, frozen=True, kw_only=True):
    """What a runtime is started with. It travels to every process as it is.

    Examples
    --------
    >>> Config(executors_min=2).executors_max
    32
    """

    name: str = "local"
    python: str = PYTHON
    """What its processes run, up to the minor version."""
    protocol: int = PROTOCOL
    executors_min: int = 2
    executors_max: int = 32
    policy: str = "locality"
    locality_random_share: float = 0.2
    """How often a call with references goes to a random executor, so that hot data spreads."""

    listen: str = ""
    """Where clients on other hosts connect, as ``tcp://HOST:PORT``; empty: nowhere."""
    silence_ms: int = 15_000
    """A client or store on another host of which nothing has come for this long is given up."""
    gpus: int = 0
    seed: int | None = None
    """Each call draws the random numbers that follow from this and from its identity; None: from nothing."""
    trace: bool = False
    """Take stamps of each call's stages (`shell.tracing`)."""
    spin_us: int = SPIN_US
    """How long a wait for messages looks at most before it sleeps (`shell.spinning`); 0: not at all."""
    spins_for_work: bool = False
    """Whether executors and stores look so for more work, too; else only callers do, for their answers."""
    threads: int = 1
    """BLAS and OpenMP threads in each executor."""
    preload: tuple[str, ...] = ()
    """Modules imported once, before executors are forked."""
    preload_on_demand: tuple[str, ...] = ()
    """The same for the executors that come after one was found to have imported any of them for its calls."""
    executor_memory_bytes: int = 0
    """Limit on the private memory of one executor; 0: none."""

    has_homes: bool = True
    """Whether clients begin with different executors (`scheduler.homes`)."""
    steal_after_ms: float = 3.0
    """So long after a slow call has begun, executors with nothing to do may take what waits behind it."""
    stretch_ms: float = 10.0
    """They may also take quick calls if that saves so much. Mostly none is free, and to ask takes 1 ms."""
    pressure_after_ms: float = 100.0
    """A call that waited this long in a busy executor's queue asks for more executors."""
    cores: int = 2
    """Processors of this machine: executors that compute are not forked beyond these at once."""
    computing_growth_ms: float = 1_000.0
    """Beyond the cores, one executor in this time is added for calls that compute."""
    drain_ms: float = 1_000.0
    """Short calls that wait are worth as many more executors as would run them all in this time."""
    executor_idle_ms: float = 30_000.0
    """An executor above the minimum that was idle this long leaves."""
    avoid_busy_ms: float = 5_000.0
    """How long an executor that reported pressure gets no new placement."""
    revoke_wait_ms: float = 1_000.0
    """How long a revocation waits for a client that does not acknowledge it."""
    resend_ms: float = 1_000.0
    """The first interval after which an unanswered message is sent again; it doubles up to ten of these."""

    together_ms: float = 0.3
    """How long a call that would have to wait in an executor may wait for those that follow, to be sent
    together; in a stream up to three times as long (`shell.company`)."""
    together_after: int = 8
    """After so many short runs of a function its calls are run in rows; behind so many unfinished calls,
    further calls wait for company."""
    first_volley_min: int = 16
    """So many like calls that have waited for their lease leave together; 0: each by itself."""
    convoy_min: int = 8
    """So many like calls that one executor hands to another go in one message (`executor.convoys`)."""
    window_min: int = 40
    """So many calls of one DAG may be under way in any case: two batches. Or two for each executor."""
    window_bytes_max: int = 256 << 20
    """More may as long as their steps hand each other no more than this together. And so much may pile up
    before running totals (`client.gates`)."""
    ahead_min: int = 32
    """So many calls of one client that wait in an executor may have read their references; fewer if each
    has several."""
    ahead_bytes_max: int = 16 << 20
    """More may as long as these take no more than this together (`executor.ahead`)."""
    held_bytes_max: int = 256 << 20
    """When those of all calls in an executor's queue take so much, the next let go (`executor.holdings`)."""
    riding_bytes_max: int = 2_048
    """Fixed arguments of the later steps of a DAG travel with its triggers, if they are so small together."""
    row_queued_min: int = 4
    """With fewer calls at hand, to tell of a row and to watch it takes longer than it saves."""
    row_max: int = 64
    """The most calls in a row; 1: none are run so."""
    row_ms: float = 1.0
    """How long the calls of a row should take together: so late the result of the first may leave."""
    chunk_ms: float = 60.0
    """The same in a long queue, of calls that take less than half of it; 0: no row is longer there."""
    chunk_queued_min: int = 64
    """A queue that has had so many calls is long."""
    chunks_min: int = 8
    """A row there is so short that the queue would make at least this many."""
    fuse_ms: float = 1.0
    """A DAG all of whose functions took less than this together is run as one task; 0: none is. A large one
    has more (`fuse_ms_of`)."""
    fuse_after: int = 3
    """So many calls of it in a row were that short."""
    fuse_branched_steps: int = 200
    """If it has branches, and `fuse_after` is not 0: also as many calls as have so many steps between them,
    up to 64. One that is slow after all holds its branches up, and a few trials are not to cost that."""
    short_run_ms: float = 0.3
    """Runs that take less than this are short."""
    batch_max: int = 20
    """The most waiting requests that one call of a batching function takes."""
    unanswered_max: int = 10
    """An executor that asked a client so often whether a call is under way, ten of the intervals above apart,
    and was never answered, gives the call up."""
    function_versions_max: int = 1_000
    """So many versions of a function are kept though no call needs them; fewer of large ones, but two."""
    outputs_kept_max: int = 512
    """Finished tasks whose outcome an executor keeps, to answer a repeated request."""
    output_kept_bytes_max: int = 65_536
    """An outcome larger than this is not kept; under a low ``memory_limit``, nor are smaller ones."""
    trail_bytes_max: int = 4_096
    """The steps that led to a task go on with its triggers up to this size; more go to the client."""
    unsure_max: int = 32
    """Keys that are due and may not be stored yet, of which a block tells its calls; more are looked up."""
    printed_bytes_max: int = 1_048_576
    """What is kept of one call's stdout, and of its stderr."""
    cache_bytes_max: int = 256 * 1024 * 1024
    """How much one executor's cache holds, `within_memory_limit`."""
    arena_bytes_max: int | None = None
    """How much shared memory large values may take; None: three quarters of what there is; 0: none, they
    travel in the messages. Those that are spilled to disk may take a third as much there."""
    tombstones_max: int = 100_000
    """Deleted keys that the store remembers, so that a late write does not revive them. Several stores
    remember all that are users'."""
    results_max: int = 10_000
    """Results under keys of their own (``future.key``, the original's ``obj_id``) that a store
    keeps; the oldest beyond these are deleted,"""
    results_bytes_max: int = 1024 * 1024 * 1024
    """and the oldest beyond these bytes."""
    records_bytes_max: int = 128 * 1024 * 1024
    """When the records of one executor's atomic calls hold more, those of calls that have ended go early.
    For records of several keys it is 16 times as much."""
    siblings_max: int = 64
    """Concurrent causal writes of one key that are kept side by side; the oldest beyond these are dropped."""

    state_dir: str = ""
    """Where state is kept that survives the runtime; empty: nowhere."""
    durability: str = "disk"
    """When a put is acknowledged that does not say, with a ``state_dir``: ``disk``, when it is on disk;
    ``memory``, when the store has it, which writes it within ``flush_ms``."""
    flush_ms: float = 100.0
    """How long a put that is not waited for may not be on disk."""
    memory_bytes_max: int | None = None
    """How many bytes of values a store keeps in memory, the others on disk; None: half of the machine's."""
    cold_bytes_min: int = 256
    """A value smaller than this stays in memory: what is kept of its key in any case takes as much."""
    disk_bytes_max: int | None = None
    """How large the file of a store may become; None: as large as the disk lets it."""
    history_max: int = 8
    """Versions of a key that are kept, the current one included."""
    history_bytes_max: int = 256 * 1024
    """How many bytes the earlier versions of one key may have together."""
    pasts_unpacked_max: int = 4_096
    """If more keys than these have earlier versions, small ones are kept as bytes (`anna.packed`)."""

    stores_min: int = 1
    """Storage processes, the node's own among them, that are there from the start."""
    stores_max: int = 1
    """More than ``stores_min``: let load and size decide how many there are."""
    replication: int = 1
    """How many stores keep each key, if there are so many."""
    away_ms: float = 5_000.0
    """How long a request waits for a store on another host that is away and may have the key alone."""
    anti_entropy_ms: float = 10_000.0
    """What has changed is compared between the stores that keep it, this long afterwards."""
    stats_ms: float = 2_000.0
    """How often a store that is busy says what it has and what is asked of it."""
    store_operations_high_per_s: float = 4_000.0
    """A store is added when the stores answer more reads and writes than this on average,"""
    store_bytes_high: int = 1024 * 1024 * 1024
    """or have more bytes than this on average."""
    store_low_share: float = 0.3
    """A store is removed when those that stay would be below this share of both,"""
    calm_ms: float = 10_000.0
    """and have been for so long; as long, a key is kept by as many after it was hot."""
    hot_key_operations_per_s: float = 1_000.0
    """A key that is read and written more often than this on each of its stores is kept by one more."""

    def within_memory_limit(self, nbytes: int, share: float = 1 / 4) -> int:
        """How much of these an executor may keep for one purpose: a share of the memory that is left to it.

        Examples
        --------
        >>> limited = [Config(executor_memory_bytes=mb << 20) for mb in (0, 128, 512)]
        >>> [each.within_memory_limit(256 << 20) >> 20 for each in limited]
        [256, 12, 108]
        """
        if not self.executor_memory_bytes:
            return nbytes
        return min(nbytes, int(share * max(0, self.executor_memory_bytes - BARE_EXECUTOR_BYTES)))

    def fuse_ms_of(self, nodes: int) -> float:
        """How long the functions of a DAG of this size may take together, if it is to run as one task.

        Examples
        --------
        >>> Config().fuse_ms_of(2), Config().fuse_ms_of(1_000)
        (1.0, 10.0)
        """
        return self.fuse_ms * max(1.0, nodes / FUSED_NODES)


def from_json(data: bytes) -> Config | None:
    """The configuration that was written so; None if that was by a version with another `PROTOCOL`.

    Examples
    --------
    >>> from_json(msgspec.json.encode(Config())) == Config(), from_json(b"{}")
    (True, None)
    """
    fields = msgspec.json.decode(data, type=dict)
    return msgspec.convert(fields, Config) if fields.get("protocol") == PROTOCOL else None
