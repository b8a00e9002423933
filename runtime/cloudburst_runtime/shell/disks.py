"""Which disk a store has: the one in its ``state_dir``, or, once memory is full, one that ends with it.

LMDB is imported only by who needs it: a runtime without a ``state_dir`` starts without.
"""

from __future__ import annotations

import contextlib
import functools
import os
import re
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

import msgspec

from cloudburst_runtime.anna.durable import FORMAT, Damaged, Kept, is_whole
from cloudburst_runtime.anna.logs import Leeway, Logs, Storage, read
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.stored import Stored
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Persist
from cloudburst_runtime.errors import StorageError, StorageFull
from cloudburst_runtime.ids import NODE, PeerName
from cloudburst_runtime.messages import Papers
from cloudburst_runtime.shell import memory, spare_files
from cloudburst_runtime.shell.names import DATA_NAME

if TYPE_CHECKING:
    from cloudburst_runtime.anna.recovery import Recovered

SCRATCH_NAME = "scratch"
FAR_NAME = "store"
"""Of what a store on another host has, whatever name it has in the runtime."""
STORE = re.compile(r"s\d+")
"""The names of stores that are processes of their own."""
BATCH_MAX, BATCH_BYTES_MAX = 1_000, 32 << 20
"""Records that are written together when a store takes over another's, and bytes of their values: these are
in memory three times then, whatever the store may keep there."""
COPIES_ROOM = 2
"""So many times its size the copy of a file may take, with the blocks that it has in advance."""
MEMORY_SHARE = 0.5
"""Of the memory there is, for the values of a store that was not told how much it may take."""


class Disk(msgspec.Struct, frozen=True):
    """A store's disk, and what was found on it."""

    storage: Storage
    found: Recovered


def open_state(config: Config, name: PeerName, anew: bool = True) -> Disk | None:
    """Open what the store ``name`` has in the runtime's ``state_dir``; None if there is none.

    Parameters
    ----------
    anew
        Whether another runtime wrote it: one that is gone, and with it the names that it counted under.

    Raises
    ------
    StorageError
        If it cannot be opened, or was written by another version of this package, or by something else.
    """
    if not config.state_dir:
        return None
    from cloudburst_runtime.anna.inherit import begin_anew
    from cloudburst_runtime.anna.recovery import recover
    from cloudburst_runtime.shell.storage import LmdbStorage

    directory = os.path.join(config.state_dir, name)
    _check_place(config.state_dir, name)
    storage = LmdbStorage(directory, config.disk_bytes_max, is_whole=is_whole)
    found = recover(storage.records(), config=within_memory(config))
    if found.here is not None and found.here.format > FORMAT:
        raise StorageError(
            f"the store in {directory} has format {found.here.format}, and this version of cloudburst-nb "
            f"reads format {FORMAT}: use the version that wrote it, or another state_dir"
        )
    if found.is_strange and not storage.faults:
        storage.close()
        raise StorageError(
            f"{os.path.join(directory, DATA_NAME)} is a database of something else: use another state_dir"
        )
    found.said[:0] = storage.faults
    if anew:
        begin_anew(found)
    return Disk(storage, found)


def _check_place(state_dir: str, name: PeerName) -> None:
    """Say what is in the way of a store's directory."""
    if name == NODE and os.path.lexists(os.path.join(state_dir, FAR_NAME, DATA_NAME)):
        raise StorageError(
            f"{state_dir} is the --state-dir of a store on another host than its runtime (cloudburst-nb "
            "store): a runtime needs one of its own"
        )
    directory = os.path.join(state_dir, name)
    for path, fits, what in (
        (directory, os.path.isdir, "a directory"),
        (os.path.join(directory, DATA_NAME), os.path.isfile, "a file"),
    ):
        if os.path.lexists(path) and not fits(path):
            raise StorageError(
                f"{path} is {_kind(path)}, where {what} is wanted for what a store keeps there: move it "
                "away, or use another state_dir"
            )


def _kind(path: str) -> str:
    """What there is, for people."""
    if os.path.islink(path):
        broken = "" if os.path.exists(path) else ", which is not there"
        return f"a symbolic link to {os.readlink(path)}{broken}"
    return "a directory" if os.path.isdir(path) else "a file"


def take_over(
    config: Config, disk: Disk, replica: ReplicaCore, estates: Iterable[PeerName] | None = None
) -> None:
    """Give a store what others have left in the ``state_dir``.

    It may be more than the store's file may have: others will have their share of it, or keys are deleted.

    Parameters
    ----------
    estates
        Stores of this runtime that have died; None: all stores but the node's, of an earlier runtime.

    Raises
    ------
    StorageError
        If it cannot be read, or written; then all is where it was.
    """
    from cloudburst_runtime.anna.inherit import forget_excess, inherit, written

    left_behind = _left_behind(config.state_dir)
    names = left_behind if estates is None else [name for name in estates if name in left_behind]
    for name in names:
        path = os.path.join(config.state_dir, name, DATA_NAME)
        if not os.path.getsize(path):  # as of a store that found the disk full; to open it would take room
            disk.found.said.append(f"{path} is empty: the store {name} has left nothing")
            remove_state(config, name)
            continue
        left = open_state(config, name, anew=estates is None)
        assert left is not None
        disk.found.said += left.found.said
        read_own, read_left = functools.partial(_read, disk), functools.partial(_read, left)
        changes = inherit(replica.records, read_own, left.found, read_left)
        try:
            _write(disk, replica.keeper.logs, written(replica, changes), Leeway.ALL)
        except StorageError as error:  # no heir is to join then; and a quota may pass for an I/O error
            raise StorageFull(
                f"what the store {name} has left cannot be taken over: the disk of {config.state_dir} needs "
                f"room for a copy of it, up to {os.path.getsize(path):,} bytes; free that, or move the "
                f"folder ({error.__cause__})"
            ) from error
        finally:
            left.storage.close()
        remove_state(config, name)
    if names:
        with contextlib.suppress(StorageFull):  # the next start finds them again
            _write(disk, replica.keeper.logs, written(replica, forget_excess(replica.records)), Leeway.ALL)


def to_adopt(config: Config, estates: Sequence[PeerName]) -> PeerName | None:
    """Whose file an heir of these stores is to keep, if they have left only one.

    If there are several stores, an heir has died before all was settled. That may have been of the file, and
    a copy would mend it: so one is made, if there is room.
    """
    files = [name for name in estates if has_state(config.state_dir, name)]
    if len(files) != 1:
        return None
    if len(estates) > 1:
        path = os.path.join(config.state_dir, files[0], DATA_NAME)
        room = os.statvfs(config.state_dir)
        if room.f_bavail * room.f_frsize > COPIES_ROOM * os.path.getsize(path):
            return None
    return files[0]


def open_adopted(config: Config, name: PeerName, dead: PeerName) -> Disk | None:
    """Make the file of a store that has died that of its heir ``name``, and open it.

    Its directory is renamed, which takes neither time nor room. None if it is left to `take_over`: what a
    user has put beside the file, or has linked to another disk, stays where it is.

    Raises
    ------
    StorageFull
        If it is damaged, and there is no room to rescue it; then it is where it was.
    """
    from cloudburst_runtime.anna.inherit import adopt

    left, own = os.path.join(config.state_dir, dead), os.path.join(config.state_dir, name)
    if not _is_movable(left):
        return None
    try:
        os.rename(left, own)
    except OSError:
        return None
    try:
        disk = open_state(config, name, anew=False)
    except StorageError as error:
        os.rename(own, left)
        if isinstance(error, StorageFull):
            raise
        return None  # `take_over` says why
    assert disk is not None
    adopt(disk.found, name)
    return disk


def _is_movable(folder: str) -> bool:
    """Whether a directory has a store's file that is not empty, and nothing else."""
    try:
        is_alone = not os.path.islink(folder) and os.listdir(folder) == [DATA_NAME]
        return is_alone and os.path.getsize(os.path.join(folder, DATA_NAME)) > 0
    except OSError:
        return False


def publish_rest(disk: Disk, replica: ReplicaCore) -> None:
    """Publish what atomic calls had committed when the runtime before ended, and forget their records.

    Raises
    ------
    StorageFull
        Then the replica has values that the disk lacks, and is of no use.
    """
    from cloudburst_runtime.anna.commits import finish

    _write(disk, replica.keeper.logs, finish(replica, functools.partial(_read, disk)), Leeway.MOST)


def open_node(config: Config) -> tuple[Disk | None, ReplicaCore]:
    """The node's own store, after `take_over` and `publish_rest`; without room the latter is left to the next
    start.

    Raises
    ------
    StorageError
        As of `open_state` and `take_over`.
    """
    disk = open_state(config, NODE)
    if disk is None:
        return None, ReplicaCore(within_memory(config))
    replica = _replica_of(config, disk)
    take_over(config, disk, replica)
    try:
        publish_rest(disk, replica)
    except StorageFull:
        said = disk.found.said
        disk.storage.close()
    else:
        return disk, replica
    del disk, replica  # or all would be in memory twice
    again = open_state(config, NODE)
    assert again is not None
    again.found.said = said
    return again, _replica_of(config, again)


def _replica_of(config: Config, disk: Disk) -> ReplicaCore:
    """The node's. Whatever it writes says who this runtime is, since it first used its ``state_dir``."""
    replica = ReplicaCore(within_memory(config), NODE, disk.found)
    known = None if disk.found.here is None else disk.found.here.papers
    identity = os.urandom(16).hex() if known is None else known.identity
    replica.keeper.papers = Papers(identity, identity, os.urandom(16).hex())
    return replica


def _write(disk: Disk, logs: Logs, units: Iterable[list[Persist]], leeway: Leeway = Leeway.NONE) -> None:
    """Write what a store has taken over, much at a time."""
    changes: dict[bytes, Kept | None] = {}
    nbytes = 0
    for unit in units:
        changes.update((each.place, each.record) for each in unit)
        nbytes += sum(each.record.nbytes for each in unit if isinstance(each.record, Stored))
        if len(changes) >= BATCH_MAX or nbytes >= BATCH_BYTES_MAX:
            logs.write(disk.storage, changes, {}, leeway)
            changes, nbytes = {}, 0
    if changes:
        logs.write(disk.storage, changes, {}, leeway)


def _left_behind(state_dir: str) -> list[PeerName]:
    """The stores but the node's that have left something; whatever else is there is not ours.

    Raises
    ------
    StorageError
        If something else is where a store of such a name will want to keep what it has.
    """
    names = [name for name in sorted(os.listdir(state_dir)) if STORE.fullmatch(name)]
    for name in names:
        _check_place(state_dir, name)
    return [name for name in names if has_state(state_dir, name)]


def has_state(state_dir: str, name: PeerName) -> bool:
    """Whether there is a file of this store."""
    return os.path.isfile(os.path.join(state_dir, name, DATA_NAME))


def remove_state(config: Config, name: PeerName) -> None:
    """A store has handed over all that it had: its file goes, and its directory if nothing else is in it."""
    if config.state_dir:
        directory = os.path.join(config.state_dir, name)
        with contextlib.suppress(OSError):
            os.unlink(os.path.join(directory, DATA_NAME))
            os.rmdir(directory)


def _read(disk: Disk, place: bytes) -> Stored | None:
    try:
        record = read(disk.storage, place)
    except Damaged:
        return None
    return record if isinstance(record, Stored) else None


def open_scratch(directory: str, config: Config, name: PeerName) -> Storage:
    """A disk for what does not fit into memory, in the runtime's own directory.

    Raises
    ------
    StorageError
        If there can be none; the package may have been uninstalled by now.
    """
    spare_files.make_room()
    try:
        from cloudburst_runtime.shell.storage import LmdbStorage
    except (ImportError, OSError) as error:
        raise StorageError(f"the store's memory is full, and it cannot go on to disk: {error}") from error
    return LmdbStorage(os.path.join(directory, SCRATCH_NAME, name), config.disk_bytes_max, sync=False)


def within_memory(config: Config) -> Config:
    """The configuration with a limit on memory in it."""
    if config.memory_bytes_max is not None:
        return config
    return msgspec.structs.replace(config, memory_bytes_max=int(MEMORY_SHARE * memory.allowed()))
