"""Starting a runtime, connecting to one, and leaving it: how a process comes by a `Client`.

Law: this module decides which runtime the process uses. `asking` says what `up` may be asked for; what a
client does once it is there is `client`'s business, the process-wide state that of `runtimes`.
"""

from __future__ import annotations

import importlib
import os
import warnings
from collections.abc import Iterable

from cloudburst_nb import asking, overrides, reading, runtimes
from cloudburst_nb.addresses import find
from cloudburst_nb.client import Client
from cloudburst_nb.interrupting import refusing, shorten
from cloudburst_runtime import inplace, messages
from cloudburst_runtime.config import POLICIES, SPIN_US, STORES_MAX, Config, waits_for_disk
from cloudburst_runtime.errors import RuntimeUnavailable
from cloudburst_runtime.shell import descriptors
from cloudburst_runtime.shell.cgroups import cores
from cloudburst_runtime.shell.names import SCHEME
from cloudburst_runtime.shell.ticket import split_address

FOR_FUNCTIONS = ("cloudburst_nb", "cloudburst_runtime.shell.client")
"""What an executor imports for a function that uses this package."""

DAMAGE_SHOWN_MAX = 10
NOTHING_ASKED = (
    None,
    "local",
    (),
    1,
    "locality",
    None,
    None,
    None,
    None,
    False,
    None,
    None,
    None,
    8,
    None,
    None,
    1,
    None,
)
"""What `up` is called with by default: whoever says nothing takes the runtime that is up."""


@refusing
def up(
    executors: int | tuple[int, int] | None = None,
    *,
    listen: str | None = None,
    state_dir: str | os.PathLike[str] | None = None,
    name: str | None = None,
    preload: Iterable[str] = (),
    threads: int = 1,
    policy: str = "locality",
    gpus: int | None = None,
    memory_limit: int | None = None,
    seed: int | None = None,
    durability: str | None = None,
    history: int = 8,
    store_memory: int | None = None,
    disk_limit: int | None = None,
    trace: bool = False,
    spin_us: int | None = None,
    stores: int | tuple[int, int] = 1,
    replication: int | None = None,
    detach: bool = False,
) -> Client:
    """Start a runtime on this machine and use it. Optional: the first use starts one with the defaults.

    Parameters
    ----------
    executors
        How many processes run functions: a number to start with, or ``(min, max)``, as ``(2, 2)`` for two and
        never more; by default one for each core that this process may use, and room for 32 at least.
        More are forked when calls wait: up to the cores behind functions that compute, up to the maximum
        behind those that wait for something.
    listen
        Let clients on other hosts in, and stores (``cloudburst-nb store``), as ``"tcp://HOST:PORT"`` (port 0
        picks one, host ``*`` is every interface): encrypted, and only with the file at ``client.key_file``.
        Whoever has that file can run code as you.
    state_dir
        A directory for state that outlives the runtime: keys, functions and DAGs are there when a runtime is
        started with it again, whatever ended the last one. It is made if need be; one runtime at a time
        has it. To back it up, take the runtime ``down()`` before you copy it: a copy that is made meanwhile
        lacks some keys, also such as have not changed for long.
    name
        What `status` shows: ``"local"`` if not given.
    preload
        Modules imported once, before executors are forked. Of a package that imports its parts late, name
        these: ``"transformers.pipelines"``. Threads do not survive a fork: after a module that runs a query
        of Polars as it is imported, the next query hangs.
    threads
        BLAS and OpenMP threads per executor; and how many processors joblib says there are, which is what
        LightGBM uses and what ``n_jobs=-1`` means. The notebook's own ``OMP_NUM_THREADS`` and the like do
        not count there.
    policy
        ``"locality"`` (a call goes to the executor with the least to do, and of several to one that has its
        references cached), ``"random"`` or ``"round-robin"``.
    gpus
        GPUs of this machine; if not given, those that ``CUDA_VISIBLE_DEVICES`` leaves of them.
    memory_limit
        Bytes of private memory per executor, 128 MiB or more; beyond it, user code gets a ``MemoryError``.
        For each of the ``threads`` after the first, the 40 MiB that NumPy reserves come on top.
        So do up to 20 MiB to get out of that error; an executor that keeps these, too, is replaced.
        Of what is over 80 MiB its cache takes up to a quarter, and so does what it keeps for
        ``ref(key, copy=False)``. Where neither ``/dev/shm`` nor the disk has room, large values that it holds
        or sends count, too. The values of calls that wait in an executor, and results that the notebook has
        yet to take, are not limited from 1 KB on; such a call itself counts with 1 KB.
    seed
        Give each call its own random numbers, for ``random``, ``numpy.random`` and PyTorch on the CPU, that
        follow from this whole number and from which call of its client it is: the same in each run, with
        however many executors. So two clients draw the same, as do two ``cloudburst-nb call``.
        Of a call that a function makes, it counts which of that one's calls it is. An ``__init__`` draws by
        the name and version of its class: these differ from run to run if a ``state_dir`` goes on counting
        versions, or if a function has defined the class.
    durability
        With a ``state_dir``, when a put is acknowledged: ``"disk"`` (the default), when it is on disk, or
        ``"memory"``, when the store has it, which begins to write it a tenth of a second later, or sooner if
        32 MiB wait. If there was no room for one then, or the store has taken more than it may, all puts wait
        for the disk, so that whoever writes hears of it. At the runtime's end a store has four seconds to
        write the rest, also beyond ``disk_limit``; `down` warns if that was not enough, or the disk is full.
        (A store on another host says so itself, in its output.) A deletion always waits for the disk.
    history
        How many versions of a key are kept, the current one included; see `Client.history`.
        For that, each put writes a set or map of up to 256 KB to ``state_dir`` whole; with 1, what it adds.
    store_memory
        Bytes of values that the store keeps in memory; the others are on disk alone until they are asked for.
        By default half of the machine's memory, or of what ``ulimit`` allows a process.
    disk_limit
        How many bytes a store may take on disk; beyond, a put raises `StorageFull`. What it is handed by
        another store, when there are fewer, or when a runtime begins with what several have left, it keeps
        all the same.
    trace
        Take the time of each stage that a call goes through: `summary` of its future shows them. It
        costs each call some microseconds.
    spin_us
        For how many microseconds, up to 1,000, every process looks for its next message before it sleeps.
        With 300, short calls that follow each other closely take about six sevenths of the time, and keep
        the executors' cores busy between them. By default only a caller looks, for its answer, and for 80 µs.
        With 0 nobody does, as on one core and on a battery. Only 0 also keeps a caller from trying
        whether calls that it makes one by one are faster if their executors are woken on its own core.
    stores
        How many processes keep keys, or ``(min, max)``: then load and size decide. They share the keys
        among them, hand them over when one comes or goes, and make up for one that dies. With a ``state_dir``
        each has a file of its own in it; as many as you like may find there what others have left.
    replication
        How many of them keep each key: with two, which is what more than one store begin with, nothing that
        was acknowledged is lost when one dies. No more than there may be stores, unless
        others can join from other hosts (``listen``). A write waits for most of them; what an atomic call
        writes for all, also for one that is stopped or whose disk is full.
    detach
        Leave it running when this process ends; ``connect(client.address)`` from another one. Functions, DAGs
        and keys stay; calls of this process that are not done by then are given up.

    Raises
    ------
    RuntimeUnavailable
        If it does not start; the message has the end of its log. Also if the ``state_dir`` is in use by a
        runtime that lives, with its pid.
    ValueError
        If a runtime with other settings is up: take it ``down()`` first.

    Examples
    --------
    >>> client = cb.up(executors=(2, 8), preload=["json"])
    >>> cb.running()
    True
    """
    executors = overrides.executors() or executors
    state_dir = overrides.state_dir() or state_dir
    seed = asking.whole_number(seed) if overrides.seed() is None else overrides.seed()
    state = "" if state_dir is None else asking.directory(state_dir)
    if durability is not None:
        waits_for_disk(durability, state)
    for option, given in (
        ("history", history),
        ("store_memory", store_memory),
        ("disk_limit", disk_limit),
        ("memory_limit", memory_limit),
        ("threads", threads),
        ("gpus", gpus),
        ("spin_us", spin_us),
    ):
        asking.check_number(option, given)
    low, high = asking.executor_range(executors)
    stores_min, stores_max = asking.store_range(stores)
    copies = asking.copies(replication, STORES_MAX if listen else stores_max, stores_max)
    name = "local" if name is None else name
    asking.check_text("name", name, "what status shows")
    if listen is not None:
        asking.check_text("listen", listen, "an address")
        split_address(listen)
    if policy not in POLICIES:
        raise ValueError(f"there is no policy {policy!r:.80}: there are {', '.join(POLICIES)}")
    modules = asking.module_names(preload)
    kept = (state_dir, durability, history, store_memory, disk_limit, stores, replication)
    asked = (executors, name, modules, threads, policy, gpus, memory_limit, listen, seed, trace, spin_us)
    config = Config(
        name=name,
        executors_min=low,
        executors_max=high,
        policy=policy,
        listen=listen or "",
        cores=cores(),
        gpus=asking.count_gpus() if gpus is None else gpus,
        threads=threads,
        preload=modules,
        preload_on_demand=FOR_FUNCTIONS,
        executor_memory_bytes=memory_limit or 0,
        seed=seed,
        state_dir=state,
        durability=durability or "disk",
        history_max=history,
        memory_bytes_max=store_memory,
        disk_bytes_max=disk_limit,
        stores_min=stores_min,
        stores_max=stores_max,
        replication=copies,
        trace=bool(trace),
        spin_us=SPIN_US if spin_us is None else int(spin_us),
        spins_for_work=bool(spin_us),
    )
    runtimes.pass_bars()
    with runtimes.state.lock:
        current = runtimes.state.current
        if current is not None and current.lost:
            current.down()
        nothing_asked = (*asked, *kept) == NOTHING_ASKED
        if current is None and inplace.home and nothing_asked and not detach:
            return connect(SCHEME + inplace.home)
        if current is not None and not current.closed and not detach:
            if current._settings == config or nothing_asked:
                return current
            raise ValueError(f"a runtime with other settings is up at {current.address}: {_parting(current)}")
        _check_descriptors("no runtime can be started")
        from cloudburst_runtime.launch import local  # nobody pays for it before a runtime starts

        runtime = local.start(config, detach, _get_ready)
        try:
            from cloudburst_runtime.shell.client import ClientShell  # imported while it started

            shell = ClientShell(runtime.directory, shorten)
        except BaseException:
            runtime.stop()
            raise
        if detach:
            runtimes.state.detached.append(runtime)
        client = Client(shell, None if detach else runtime, config)
        runtimes.use(client)
        if state:
            _warn_of_damage(client)
        return client


def _get_ready() -> None:
    """Do now what the first client and the first function would have to, once the runtime is there."""
    importlib.import_module("cloudburst_runtime.shell.client")
    reading.source_of(_get_ready)  # `tokenize` compiles its patterns


def _check_descriptors(otherwise: str) -> None:
    if advice := descriptors.shortage(descriptors.TO_BEGIN):
        raise RuntimeUnavailable(f"{otherwise}: {advice}")


def _parting(client: Client) -> str:
    """What ``down()`` would do, for whoever wants another runtime."""
    if client._owned is None:
        return "cb.down() disconnects from it, and leaves it to others"
    kept = getattr(client._settings, "state_dir", "")
    return f"cb.down() ends it; its state stays in {kept}" if kept else "cb.down() ends it and its state"


def _warn_of_damage(client: Client) -> None:
    """Say what of the state could not be read; what is intact is there."""
    damage = client._shell.ask(messages.Status).damage
    if damage:
        shown = "\n  ".join(damage[:DAMAGE_SHOWN_MAX])
        more = f"\n  … and {len(damage) - DAMAGE_SHOWN_MAX} more" if len(damage) > DAMAGE_SHOWN_MAX else ""
        text = f"part of the state is damaged; the rest is there:\n  {shown}{more}"
        warnings.warn(text, stacklevel=4)  # the user's line: above stand `up` and what wraps it


@refusing
def connect(
    address: str | os.PathLike[str],
    key_file: str | os.PathLike[str] | None = None,
    *,
    durability: str | None = None,
) -> Client:
    """Use a runtime that runs already.

    Parameters
    ----------
    address
        As ``client.address`` or ``cloudburst-nb status`` gives it, such as ``"unix:/tmp/…"``; of a runtime
        on another host, its connection file (``client.key_file`` there), or ``"tcp://HOST:PORT"``.
    key_file
        With a TCP address: the connection file, or a copy of it that only you can read.
    durability
        When this client's puts are acknowledged, as for `up`; by default as the runtime was told.

    Raises
    ------
    RuntimeUnavailable
        If no runtime answers there, or it does not know the key.

    Notes
    -----
    On another host, functions run with the runtime's directories and environment, not with yours.

    For the address of the runtime in use, the client in use is returned. If this process has started that
    runtime, the end of a ``with`` block ends it, as `down` does.

    Examples
    --------
    >>> address = cb.up(executors=2, detach=True).address
    >>> client = cb.connect(address)                    # this could be in another notebook
    >>> client.get("nothing yet", "nothing")
    'nothing'
    >>> client.shutdown()

    From another host, with a copy of the file:

    >>> cb.connect("tcp://10.0.0.7:7000", key_file="connection.json")    # doctest: +SKIP
    """
    runtimes.pass_bars()
    where = find(address, key_file)
    wanted = SCHEME + where if isinstance(where, str) else where.address
    with runtimes.state.lock:
        current = runtimes.state.current
        if runtimes.running() and current is not None and current.address == wanted:
            client = current
        else:
            _check_descriptors(f"no connection to {wanted} can be made")
            from cloudburst_runtime.shell.client import ClientShell  # nobody else pays for it

            client = Client(ClientShell(where, shorten), None)
        if durability is not None:
            client._set_durability(durability)
        if client is current:
            return client
        runtimes.use(client)
        return client


def embedded() -> Client:
    """The client in use, or that of a new runtime: whoever asks for this wants one, also after `down`."""
    return runtimes.ensure() if runtimes.running() else up()


def down() -> None:
    """Disconnect from the runtime in use, and end it if this process started it.

    After that no runtime starts by itself any more: `up` starts one.

    Examples
    --------
    >>> square(3).get()
    9
    >>> cb.down()
    >>> cb.running()
    False
    """
    runtimes.pass_bars()
    if runtimes.state.current is not None:
        runtimes.state.current.down()
    elif not runtimes.state.ended:
        runtimes.state.ended = "the runtime was taken down: call cb.up() to start one"
