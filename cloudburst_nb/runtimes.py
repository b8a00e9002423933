"""Which runtime this process uses, and what it has defined.

Law: this module owns the process-wide state and nothing else does. The first use starts a runtime with the
defaults; after ``down()`` nothing starts by itself any more, because the user has said so. In an executor it
connects to the runtime that this is an executor of: ``cb.get`` in a cloud function means that store.
"""

from __future__ import annotations

import atexit
import contextlib
import os
import sys
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator
from types import FunctionType
from typing import TYPE_CHECKING, Any, NamedTuple, NoReturn

from cloudburst_nb.capturing import by_reference, definition_of
from cloudburst_nb.errors import RuntimeUnavailable
from cloudburst_runtime import inplace

if TYPE_CHECKING:
    from cloudburst_nb.client import Client
    from cloudburst_nb.connection import Connection
    from cloudburst_nb.function import CloudFunction
    from cloudburst_nb.packaging import Packed
    from cloudburst_runtime.launch.local import LocalRuntime
    from cloudburst_runtime.messages import DagSpec

OWN_NAME_MAX = 50
"""So many characters of a name are in that of its twin, which has to be a name, too."""


class Given(NamedTuple):
    """A function was given to this DAG: in a cell, or where there are none by a line."""

    dag: str
    occasion: object
    thread: threading.Thread


class Bar(NamedTuple):
    """See `barred`."""

    exempt: set[threading.Thread]
    refuse: Callable[[], NoReturn]
    defined: list[CloudFunction]


class State:
    """The runtime in use and the functions defined here.

    Attributes
    ----------
    current
        The client in use, or None.
    pending
        Functions that are defined and not registered yet, in the order of definition.
    known
        The newest function of each name: a runtime that starts later gets them all.
    unbound
        The names of classes whose ``__init__`` needs arguments: bound, they are among the known.
    dags
        The DAGs that were defined here, as an export writes them.
    aside
        Bound classes, and functions of a loop, whose name another one has since, by the name that they get if
        they are used again.
    made
        In an executor, by the name that it was defined with: the call that has last made one, and that.
    followed
        By a name that such a one has lost: the last DAG that it was given to.
    ended
        Why there is no runtime, once there was one.
    detached
        Runtimes that this process has started to outlive it; it is their parent all the same.
    watchers
        Called with each client that comes into use.
    bars
        Those that keep threads from the runtime just now.
    """

    def __init__(self) -> None:
        self.current: Client | None = None
        self.pending: list[CloudFunction] = []
        self.known: dict[str, CloudFunction] = {}
        self.unbound: set[str] = set()
        self.dags: dict[str, DagSpec] = {}
        self.aside: weakref.WeakValueDictionary[str, CloudFunction] = weakref.WeakValueDictionary()
        self.made: dict[str, tuple[object, CloudFunction]] = {}
        self.followed: dict[str, Given] = {}
        self.ended = ""
        self.detached: list[LocalRuntime] = []
        self.watchers: list[Callable[[Client], None]] = []
        self.bars: list[Bar] = []
        self.lock = threading.RLock()


state = State()


def running() -> bool:
    """Whether a runtime is in use; never starts one.

    Examples
    --------
    >>> client = cb.up(executors=2)
    >>> cb.running()
    True
    """
    return state.current is not None and not state.current.closed and not state.current.lost


def ensure() -> Client:
    """The client in use; starts a runtime with the defaults at the first use.

    Raises
    ------
    RuntimeUnavailable
        After `down`, or when the runtime has died: the message says what to do.
    """
    if state.bars:
        pass_bars()
    client = state.current
    if client is None or client.closed:
        client = _begin()
    if state.pending:
        settle(client)
    return client


def unsettled() -> Client:
    """As `ensure`, but no function is registered that waits for that: a full disk may refuse it."""
    if state.bars:
        pass_bars()
    client = state.current
    return _begin() if client is None or client.closed else client


@contextlib.contextmanager
def barred(refuse: Callable[[], NoReturn]) -> Iterator[None]:
    """Within the block this thread, and those that begin, are refused the runtime: they replay a call.

    What they define is not announced; but afterwards, if it is of a module that they have imported.
    """
    bar = Bar(set(threading.enumerate()) - {threading.current_thread()}, refuse, [])
    state.bars.append(bar)
    try:
        yield
    finally:
        state.bars.remove(bar)
        for made in bar.defined:
            if made._in_module() is made:
                announce(made)


def pass_bars() -> None:
    """The runtime is about to be used: raise if this thread is `barred`."""
    if (bar := _bar_here()) is not None:
        bar.refuse()


def is_barred() -> bool:
    """Whether this thread is `barred`."""
    return _bar_here() is not None


def _is_held_back(made: CloudFunction) -> bool:
    if (bar := _bar_here()) is not None:
        bar.defined.append(made)
    return bar is not None


def _bar_here() -> Bar | None:
    return next((bar for bar in state.bars[::-1] if threading.current_thread() not in bar.exempt), None)


def settle(client: Connection) -> None:
    """Register what was defined in this process and is not, if ``client`` is the one in use."""
    current = state.current
    if state.pending and current is client:
        _register_pending(current)


def _begin() -> Client:
    with state.lock:
        if state.current is not None and not state.current.closed:
            return state.current
        if state.ended and not inplace.home:  # what one function has ended is no other one's business
            raise RuntimeUnavailable(state.ended)
        from cloudburst_nb.starting import connect, up

        return connect(f"unix:{inplace.home}") if inplace.home else up()


def use(client: Client) -> None:
    """Make ``client`` the one in use, and give it every function that was defined here."""
    with state.lock:
        state.current = client
        state.ended = ""
        state.pending = list(state.known.values())
    for watcher in list(state.watchers):
        watcher(client)
    if "IPython" in sys.modules:
        from cloudburst_nb import cells, restarts

        cells.follow()
        restarts.tell()
        if client._owned is not None:
            restarts.begin(list(state.known), getattr(client._settings, "state_dir", ""))


def announce(made: CloudFunction) -> None:
    """A function was defined: register it now if there is a runtime and nothing is missing."""
    if made._imported or _is_held_back(made):  # whoever has called for the first has registered it
        return
    with state.lock:
        given = state.aside.get(made.name)
        if given is not None and given is not made:  # its name was our choice
            _step_aside(given)
        state.known[made.name] = made
        state.pending = [other for other in state.pending if other.name != made.name]
        state.pending.append(made)
    if "ipykernel" in sys.modules:
        from cloudburst_nb import restarts

        restarts.note(state.known)
    if running() and not made._packed.missing:
        client = state.current
        assert client is not None
        _register(client, made)


def introduce(made: CloudFunction, is_named: bool = False) -> None:
    """`announce` it, but one that has its name, and is not an earlier version of it, steps aside first.

    Should that be used again, it is registered under a name of its own. If it is just being called, ``made``
    steps aside instead: that call may have taken the name already. So it does if that is in another thread's
    DAG, which is not being defined anew. ``is_named``: its name was asked for.
    """
    if _is_held_back(made):
        return
    if _is_of_a_call(made) and not is_named:
        earlier, state.made[made.name] = made_here(made.name), (inplace.call(), made)
        if _is_alike_anywhere(made.raw):
            _give_own(made)
            if earlier is not None:
                _succeed(earlier, made)
            return
        made._rename(f"{made.name}_of_{_executor()}")  # other executors run the same definition
    with state.lock:
        former = state.known.get(made.name)
        are_two = former is not None and _are_two(former._packed, made._packed, is_named)
        _take_name(made, former if are_two else None)


def _take_name(made: CloudFunction, former: CloudFunction | None) -> None:
    """`announce` it, beside the ``former`` one of its name; the lock is held."""
    if former is not None:
        home, former._home = former._home, None  # calls that begin from now on wait for the lock
        if former._uses or _is_of_another_thread(former._given_to):
            former._home = home
            _step_aside(made)
            return
        _step_aside(former)
    announce(made)


def announce_named(made: CloudFunction) -> None:
    """`announce` a function whose name was asked for: whoever says a name means what has it now.

    But a call that makes one means that very one when it calls it, whatever other calls make meanwhile.
    """
    if _is_of_a_call(made) and made._packed.spec.kind != "class":
        state.made[made.name] = inplace.call(), made
        _give_own(made)
        publish(made)
    else:
        announce(made)


def _is_of_a_call(made: CloudFunction) -> bool:
    return bool(inplace.home) and not made._imported


def _is_alike_anywhere(raw: Any) -> bool:
    """Whether it is a function that has nothing of the call that made it."""
    return type(raw) is FunctionType and not (raw.__closure__ or raw.__defaults__ or raw.__kwdefaults__)


def _executor() -> str:
    """Its name without the count of starts, or a ``state_dir`` would have more functions with each."""
    return inplace.executor.partition(".")[0]


def _give_own(made: CloudFunction) -> None:
    """Its calls go to a twin under a name of this executor's: other functions may make namesakes."""
    own = made._own = made._twin()
    own._uses = made._uses
    own._rename(f"{made.name[:OWN_NAME_MAX]}_in_{_executor()}")
    with state.lock:
        _take_name(own, state.known.get(own.name))


def _succeed(earlier: CloudFunction, made: CloudFunction) -> None:
    """One call has made both under one name: as elsewhere, the earlier one steps aside, or DAGs follow."""
    if earlier._bare is not None:
        publish(made)
    elif earlier._own is not None and _are_two(earlier._packed, made._packed, False):
        with state.lock:
            earlier._rename(earlier._own.name)
            if earlier.name in state.aside:
                state.aside[earlier.name] = earlier
            earlier._own = None


def publish(made: CloudFunction) -> None:
    """What a call has made is wanted under its bare name, as by a DAG: register it so, once."""
    if made._own is not None and made._bare is None:
        made._bare = made._twin()
        announce(made._bare)


def made_here(name: str) -> CloudFunction | None:
    """What the call that runs in this executor has made under that name."""
    call, made = state.made.get(name, (None, None))
    return made if made is not None and call == inplace.call() else None


def _is_of_another_thread(given: Given | None) -> bool:
    return given is not None and given.dag in state.dags and given.thread is not threading.current_thread()


def _are_two(former: Packed, made: Packed, is_named: bool) -> bool:
    """Whether one definition has made both: classes that are bound, and what a loop or a function makes.
    Or two that have nothing to do with each other, as the ``predict`` of two classes."""
    if former.spec.kind == made.spec.kind == "class":
        return any(former.init) or any(made.init) or (not is_named and _are_twins(former.raw, made.raw))
    if definition_of(made.raw) is definition_of(former.raw):
        return made.raw is not former.raw
    (owner, name), (other_owner, other_name) = _place_of(former.raw), _place_of(made.raw)
    are_installed = by_reference(former.raw) and by_reference(made.raw)
    return name == other_name and (owner != other_owner or are_installed)


def _are_twins(former: Any, made: Any) -> bool:
    """Whether one statement has made two classes. A cell that is run again may inherit the same ``run``."""
    if former is made or former is None:
        return False
    is_telling = "run" in vars(made) or "<locals>" in made.__qualname__
    return is_telling and definition_of(former.run) is definition_of(made.run)


def _place_of(function: object) -> tuple[str, str]:
    """The class that it is a method of, if any, and its name."""
    owner, _, name = str(getattr(function, "__qualname__", "")).rpartition("<locals>.")[2].rpartition(".")
    return owner, name


def _step_aside(former: CloudFunction) -> None:
    """Give it a name that nobody else has, to be registered under if it is used; the lock is held."""
    state.aside.pop(former.name, None)
    if former._given_to is not None:
        state.followed[former.name], former._given_to = former._given_to, None
    state.pending = [other for other in state.pending if other is not former]
    former._rename(_free_name(former.name))
    state.aside[former.name] = former


def _free_name(name: str) -> str:
    """The name with a number: the first that is free, or one behind a gap. There may be thousands."""

    def is_taken(number: int) -> bool:
        return f"{name}_{number}" in state.known or f"{name}_{number}" in state.aside

    taken, free = 0, 1
    while is_taken(free):
        taken, free = free, 2 * free
    while free - taken > 1:
        middle = (taken + free) // 2
        taken, free = (middle, free) if is_taken(middle) else (taken, middle)
    return f"{name}_{free}"


def call_in(names: Iterable[str]) -> None:
    """What has stepped aside, or this call has made, under one of these names is to be used."""
    for name in names:
        bound = state.aside.pop(name, None)
        if bound is not None:
            announce(bound)
        if (made := made_here(name)) is not None:
            publish(made)


def note_given(dag: DagSpec, line: object) -> list[str]:
    """A DAG was defined by this line: those of its functions that replace what another DAG was given.

    Only if one cell has defined both, or where there are no cells one line, as in a loop. Else it is meant.
    The lock is held.
    """
    given, found = Given(dag.name, cell_now() or line, threading.current_thread()), []
    for name in (node.function for node in dag.nodes):
        other = state.followed.pop(name, given)
        if other.dag != dag.name and other.occasion == given.occasion and other.dag in state.dags:
            found.append(name)
        if (made := state.known.get(name)) is not None:
            made._given_to = given
    return found


def cell_now() -> int:
    """The execution count of the cell that runs in this kernel; 0 outside of one."""
    return max(0, len(cell_sources()) - 1)


def cell_sources() -> list[str]:
    """The sources of the cells that ran in this kernel, the present one last; IPython counts them from 1."""
    module = sys.modules.get("IPython")
    shell = None if module is None else module.get_ipython()
    return [] if shell is None else list(shell.user_ns.get("In", []))


def _register_pending(client: Client) -> None:
    with state.lock:
        while state.pending:  # one that is registered may replace another: its copy in a drawing
            _register(client, state.pending[0])


def _register(client: Client, made: CloudFunction) -> None:
    with state.lock:
        if made in state.pending:
            state.pending.remove(made)
        client._adopt(made)


def end(client: Connection, why: str) -> None:
    """``client`` serves no more."""
    with state.lock:
        if state.current is client:
            state.current = None
            state.ended = why
            if client._owned is not None and "ipykernel" in sys.modules:
                from cloudburst_nb import restarts

                restarts.end()


@contextlib.contextmanager
def seen_out(directory: str) -> Iterator[None]:
    """Around telling a runtime of this host to stop, which may be a child of this process: waits for that."""
    from cloudburst_runtime.launch import local  # who only connects does not need it

    child = next((runtime for runtime in state.detached if runtime.directory == directory), None)
    with local.seen_out(directory) if child is None else contextlib.nullcontext():
        yield
    if child is not None and child in state.detached:
        state.detached.remove(child)
        child.stop()


def forget_after_fork() -> None:
    """A forked child has no runtime: its parent's connections are not its own."""
    state.lock = threading.RLock()
    if state.current is not None:
        state.ended = (
            f"this process was forked from one that uses the runtime at {state.current.address}: call "
            "cb.connect(address) to use it here, too, or cb.up() to start one"
        )
        state.current._disown()
        state.current = None


def _down_at_exit() -> None:
    if state.current is not None:
        state.current.down()
    for runtime in state.detached:  # or Python may warn that they still run
        runtime.let_go()


atexit.register(_down_at_exit)
os.register_at_fork(after_in_child=forget_after_fork)
