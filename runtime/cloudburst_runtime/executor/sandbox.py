"""The one place that runs user code.

Law: whatever user code does, an `Outcome` comes out: an exception, ``sys.exit``, exhausted recursion, a
result that cannot be pickled. Only the end of the process itself (a signal, ``os._exit``) is beyond it,
and that is the supervisor's business.

A function is unpickled once per version; a class is built once per version and kept, and its ``run`` is
called per request.
"""

from __future__ import annotations

import contextlib
import os
import sys
import threading
import typing
from collections.abc import Callable, Iterable, Iterator, Sequence
from types import CoroutineType
from typing import TYPE_CHECKING, Any, NoReturn, Protocol, cast

from msgspec import Struct
from msgspec.structs import replace

from cloudburst_runtime import bytecode, definitions, editions, inplace, payload
from cloudburst_runtime.bundles import ELEMENTS
from cloudburst_runtime.config import GRACE_MS
from cloudburst_runtime.errors import CloudburstError, SerializationError
from cloudburst_runtime.executor import arguments, bundle, failures, figures, hints, races, setbacks
from cloudburst_runtime.executor.ballast import Ballast
from cloudburst_runtime.executor.edits import Edits
from cloudburst_runtime.executor.figures import PYPLOT
from cloudburst_runtime.executor.fusion import Fused, Walk
from cloudburst_runtime.executor.library import UserLibrary
from cloudburst_runtime.executor.printed import Streams, flush_both
from cloudburst_runtime.executor.seeding import Seeds
from cloudburst_runtime.executor.session import Levels
from cloudburst_runtime.executor.tasks import LEFT_OUT, Outcome, Sessionless, Task, wanted_of
from cloudburst_runtime.executor.whereabouts import Whereabouts
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.imported import imported
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.wrap import reveal
from cloudburst_runtime.messages import Context, Failure, FunctionSpec
from cloudburst_runtime.steady import monotonic
from cloudburst_runtime.texts import sendable
from cloudburst_runtime.triage import NUMBERS
from cloudburst_runtime.values import Value, decode_own, encode, explain, size_of_number

if TYPE_CHECKING:
    import asyncio

OWN_FILES = (__file__, arguments.__file__, bundle.__file__)

KEPT_BYTES = 65_536
"""Smaller results may be kept for a repetition (``output_kept_bytes_max``)."""
LOAD_MS_MIN = 250.0
"""What took less to load is not spoken of: nobody looks for so little, and most functions are such."""
LONG_MS = 0.5
"""Whoever waits for user code that runs so long has fallen asleep."""
CANCEL_SECONDS_MAX = 1.0
"""How long a coroutine that is left over may take to end."""


Given = tuple[Value | None, Failure | None, bool]
"""What a task gives, or why it gives nothing; and whether that is a value which a MULTIEXEC node drops."""


class Interrupted(BaseException):
    """Raised in user code whose call was cancelled; no ``except Exception`` catches it."""


class Loaded(Struct, frozen=True):
    """A function ready to be called."""

    call: Callable[..., Any]
    library: bool
    keeps_library: bool
    """An instance may have kept the one that its ``__init__`` got."""
    context: Context
    edition: editions.Edition
    shared_bytes: int
    """Its arrays may be a mapping of so much shared memory, which stays taken for as long as they live."""


class Timing(Protocol):
    """Is told when the user code of a function with a time-out begins and ends, as `limits.Limits` is."""

    def start(self, tasks: list[Task], seconds: float, now: float, walk: Walk | None = None) -> None:
        """It begins."""

    def stop(self, task: Task, now: float) -> Failure | None:
        """It has ended; a failure if that is too late."""


class Sandbox:
    """Runs tasks, one call at a time, in the thread that calls `run`; amid another only by `suspension`.

    Parameters
    ----------
    dropped
        Says which functions, by name and version, no call needs any more; each of them once.
    share
        Has a large result in shared memory, if the one it is for can have it from there.
    soon
        Is told of a task that has run for long, before its result is encoded.
    uncopied, lend
        As of `arguments.Arguments`.

    Attributes
    ----------
    witnessing
        The library that notes what it is asked; None: as the other one.
    in_user_code
        True exactly while user code runs: only then may a signal handler raise `Interrupted`.
    tasks
        What runs: one task, or a batch.
    at_task
        Whether a single task is amid `run_one`: from loading its function to encoding what it gives.
    loading, loaded_at
        Whether its function is being loaded, or built; and when that was last over.
    on_unloaded
        Called when versions were forgotten, before the next is loaded: they lie in cycles with their globals.
        It gets the bytes of shared memory that they hold.
    stopwatch
        None: functions may take as long as they like, as under a debugger.
    """

    def __init__(
        self,
        library: UserLibrary,
        streams: Streams,
        seeds: Seeds | None = None,
        witnessing: UserLibrary | None = None,
        dropped: Callable[[], Iterable[tuple[str, int]]] = tuple,
        share: Callable[[Value, Task], Value | None] = lambda value, task: None,
        soon: Callable[[Task], None] = lambda task: None,
        uncopied: arguments.Uncopied = lambda key, lattice, task: reveal(lattice),
        lend: arguments.Lend = lambda value, function: value,
    ) -> None:
        self.library = library
        self.witnessing = library if witnessing is None else witnessing
        self.streams = streams
        self.seeds = seeds
        self._dropped = dropped
        self._share = share
        self._soon = soon
        self.arguments = arguments.Arguments(uncopied, lend, self._read)
        self.in_user_code = self.at_task = self.loading = False
        self.tasks: list[Task] = []
        self.forked, self.loaded_at = False, 0.0
        self._loaded: dict[tuple[str, int], Loaded] = {}
        self._setbacks: dict[tuple[str, int], setbacks.Setback] = {}
        self.edits = Edits()
        self.whereabouts = Whereabouts(self.edits.follow_path)
        self.thread = threading.get_ident()
        self.ballast = Ballast()
        self.stopwatch: Timing | None = None
        self.on_unloaded: Callable[[int], None] = lambda shared_bytes: None
        self.load_ms = 0.0
        """How long it took to load the function of the task that runs."""
        self._last_load: dict[TaskId, float] = {}
        self._asyncio: asyncio.AbstractEventLoop | None = None
        self._cleans_until = 0.0
        os.register_at_fork(after_in_child=self._after_fork)

    def _after_fork(self) -> None:
        self.forked = True

    # ------------------------------------------------------------ running

    def raise_if_cancelled(self) -> None:
        """Interrupt what runs, if nobody wants any of it; only in the thread that runs it."""
        if threading.get_ident() == self.thread and all(task.cancelled for task in self.tasks):
            is_first = not any(task.interrupted for task in self.tasks)  # else it has had its chance
            self._cleans_until = monotonic() + GRACE_MS / 1000 if is_first else 0.0
            for task in self.tasks:
                task.interrupted = True
            raise Interrupted

    def is_cleaning_up(self) -> bool:
        """Whether this thread was interrupted just now, and handles an exception (asyncio has its own)."""
        if threading.get_ident() != self.thread or not self.tasks:
            return False
        return self.tasks[0].interrupted and sys.exception() is not None and monotonic() < self._cleans_until

    def is_unwanted(self, task: Task) -> bool:
        """Whether user code that asks for this task may stop: of a batch, all have to be cancelled."""
        if task.cancelled and task.batching and any(each is task for each in self.tasks):
            return all(each.cancelled for each in self.tasks)
        return task.cancelled

    def function_name(self) -> str | None:
        """The name of the function that this thread runs, if it runs any."""
        function = self.tasks[0].function if threading.get_ident() == self.thread and self.tasks else None
        return None if function is None else function.name

    def level(self) -> tuple[str, bool]:
        """As `inplace.level`. What is imported or built for a function is of no call: later ones use it."""
        tasks, thread = self.tasks, threading.get_ident()
        if not tasks or self.loading or thread in inplace.builds:
            return "lww", False
        return Levels.level(tasks[0]), thread == self.thread and not self.forked

    def run(self, tasks: list[Task]) -> list[Outcome]:
        """Run one task, or a batch of one function's, and say what came of it."""
        return self._run_batch(tasks) if tasks[0].batching else [self.run_one(tasks[0])]

    def run_one(self, task: Task, waits: bool = False) -> Outcome:
        """Run one task; if it is a whole DAG, its functions one after the other.

        ``waits``: other user code may run before the result is sent.
        """
        self.tasks, self.at_task = [task], True
        if type(task.function) is Fused:
            outcome, self.at_task = self._run_whole(task, task.function), False
            return outcome
        failure, result, started, ended, decode_ms = self._attempt(task, self.arguments.of_task)
        if not waits and ended - started > LONG_MS:
            self._soon(task)
        value, invalid = None, False
        if failure is None:
            try:
                value = encode(result)
                if value.buffers:
                    value = self._share(value, task) or _settled(value, task, waits)
            except BaseException as error:
                value, failure = None, self.unsendable(error, result, task)
            else:
                assert task.node is not None
                if task.node.invalid:
                    invalid = races.is_invalid(result, task.node.invalid)
        stdout, stderr = self.streams.take()
        shown = figures.take() if figures.shown else None
        outcome = Outcome(value, failure, started, ended, stdout, stderr, invalid, decode_ms, shown)
        self.at_task = False
        return replace(outcome, load_ms=self._take_load()) if self.load_ms else outcome

    def build(self, task: Task) -> Outcome:
        """Load what a task `Task.builds`, and call nothing."""
        self.tasks, failure, started = [task], None, monotonic() * 1000.0
        try:
            for function in task.builds:
                self._make_ready(function)
        except BaseException as error:
            failure = self.failure_of(error, task, started)
        self.tidy()
        self.library._task = self.witnessing._task = None
        figures.take()
        return Outcome(None, failure, started, started, *self.streams.take(), load_ms=self._take_load())

    def load_ms_of(self, running: list[Task]) -> float:
        """`load_ms`, also once an outcome has it: another thread may ask before the core has heard."""
        return self.load_ms or (self._last_load.get(running[0].id, 0.0) if running else 0.0)

    def _take_load(self) -> float:
        load_ms, self.load_ms = self.load_ms, 0.0
        return load_ms

    def _attempt(
        self, task: Task, given: Callable[[Task], tuple[list[Any], dict[str, Any]]]
    ) -> tuple[Failure | None, Any, float, float, float]:
        """Call the task's function; (failure, result, started, ended, milliseconds of decoding).

        `_run_whole` does the same in a loop; ``tests/test_sandbox.py`` compares the two.
        """
        function, where = task.function, self.whereabouts
        assert function is not None
        failure = result = stopwatch = None
        began = started = monotonic() * 1000.0
        decode_ms = 0.0
        try:
            loaded = self._loaded.get((function.name, function.version))
            if loaded is None or where.strayed or loaded.context is not where.context:
                loaded = self._make_ready(function)
                began = monotonic() * 1000.0
            editions.running = edition = loaded.edition
            if edition.displaced:
                edition.enter()
            args, kwargs = given(task)
            if loaded.keeps_library:
                self.library._task = self.witnessing._task = self.tasks[0]
            if loaded.library:
                args.insert(0, self._library_for(self.tasks[0]))
            if self.seeds is not None:
                self.seeds.for_task(task)
            started = monotonic() * 1000.0
            decode_ms = started - began
            if function.timeout is not None and (stopwatch := self.stopwatch) is not None:
                stopwatch.start(self.tasks, function.timeout, started)
            self.in_user_code = True
            if task.cancelled and self.is_unwanted(task):
                raise Interrupted  # before there was anything to interrupt
            if kwargs and ELEMENTS in kwargs:
                result = bundle.Bundle(self, task, started).run(loaded.call, args, kwargs)
            else:
                result = loaded.call(*args, **kwargs)
            if type(result) is CoroutineType:
                result = self.complete(result)
            self.in_user_code = False
        except BaseException as error:
            self.in_user_code = False
            failure = self.failure_of(error, task, started)
        ended = monotonic() * 1000.0
        if self.forked or PYPLOT in sys.modules or not where.hears:
            self.tidy()
        if stopwatch is not None:
            failure = stopwatch.stop(task, ended) or failure
        self.library._task = self.witnessing._task = None
        return failure, result, started, ended, decode_ms

    def _run_whole(self, task: Task, fused: Fused) -> Outcome:
        """Run the functions of a DAG as `run_one` would each, in one loop: they take less time than it takes
        to make a task and an outcome. Those that use the store do so as the whole."""
        walk, where, streams = Walk(task, self.referred), self.whereabouts, self.streams
        fixed, numbers, values, bare, laps = walk.fixed, walk.numbers, walk.values, walk.bare, walk.laps
        out, err = streams.stdout, streams.stderr
        failure, ended = None, monotonic() * 1000.0
        stopwatch, is_timed = self.stopwatch if fused.is_timed else None, False
        args: Sequence[Any]
        for node, key, sources in walk:
            began = started = monotonic() * 1000.0 if sources else ended  # saves a look at the clock
            try:
                loaded = self._loaded.get(key)
                if loaded is None or where.strayed or loaded.context is not where.context:
                    loaded = self._make_ready(fused.members[node])
                    began = started = monotonic() * 1000.0
                editions.running = edition = loaded.edition
                if edition.displaced:
                    edition.enter()
                if node not in fixed:
                    args, kwargs = numbers.get(node, ()), None
                elif node in walk.holed:
                    args, kwargs = self.arguments.of_task(task, walk.holed[node])
                else:
                    args, kwargs = decode_own(fixed[node])
                if sources:
                    args = (
                        arguments.followed_by(args, map(walk.value_of, sources))
                        if values
                        else (*args, *map(bare.get, sources))
                    )
                if loaded.keeps_library:
                    self.library._task = self.witnessing._task = task
                if loaded.library:
                    args = (self._library_for(task), *args)
                if self.seeds is not None:
                    self.seeds.for_task(walk.member())
                started = monotonic() * 1000.0
                if stopwatch is not None and (seconds := fused.members[node].timeout) is not None:
                    is_timed = True
                    stopwatch.start(self.tasks, seconds, started, walk)
                self.in_user_code = True
                if task.cancelled:
                    raise Interrupted
                result = loaded.call(*args, **kwargs) if kwargs else loaded.call(*args)
                if type(result) is CoroutineType:
                    result = self.complete(result)
                self.in_user_code = False
            except BaseException as error:
                self.in_user_code = False
                failure = self.failure_of(error, walk.member(), started)
            ended = monotonic() * 1000.0
            if self.forked or PYPLOT in sys.modules or not where.hears:
                self.tidy()
            if is_timed and stopwatch is not None:
                failure, is_timed = stopwatch.stop(task, ended) or failure, False
            if failure is not None:
                nbytes = 0
            elif type(result) in NUMBERS:
                bare[node], nbytes = result, size_of_number(result)
            else:
                nbytes, failure = self._pass_on(result, walk)
                result = None  # it may be large, and the next function has a copy
            laps += (started, ended, started - began, nbytes)
            if (
                failure is not None
                or (out.parts or err.parts or sys.stdout is not out or sys.stderr is not err)
                or (fused.writes or figures.shown)
            ):
                printed, shown = streams.take(fused.writes), figures.take() or None
                walk.note(Outcome(None, failure, started, ended, *printed, figures=shown))
        self.library._task = self.witnessing._task = None
        self.load_ms = 0.0
        stdout, stderr = streams.take()  # a system call: so it is one for all, as long as nothing comes
        if stdout or stderr:
            fused.writes = True
        return walk.outcome(stdout, stderr)

    def referred(self, task: Task, keys: list[str]) -> list[AnyLattice | None] | None:
        """As `fusion.Read`. Why the store cannot be read, the function is told when it runs by itself."""
        try:
            return self._read(task, keys)
        except (CloudburstError, Interrupted):
            return None

    def _read(self, task: Task, keys: list[str]) -> list[AnyLattice | None]:
        return self.library._for(task)._lookup_fresh(keys)

    def _pass_on(self, result: Any, walk: Walk) -> tuple[int, Failure | None]:
        """Encode a result that goes on here, or to the client; its size, and why there is none."""
        try:
            value = encode(result)
            if value.buffers:
                member = walk.member()
                shared = None if member.targets else self._share(value, walk.whole)
                value = shared or _settled(value, member, True)
        except BaseException as error:
            return 0, self.unsendable(error, result, walk.member())
        walk.values[walk.whole.doing] = value
        return value.nbytes, None

    def _make_ready(self, function: FunctionSpec) -> Loaded:
        """Load a function if need be, and go where it was registered."""
        where = self.whereabouts
        if where.strayed:
            where.look_back()
        loaded = self._loaded.get((function.name, function.version))
        if loaded is None:
            loaded = self._try_to_load(function)
            where.look_back()  # an `__init__` or an import may have gone elsewhere
        if loaded.context is not where.context:
            where.enter(loaded.context)
        return loaded

    def failure_of(self, error: BaseException, task: Task, started: float) -> Failure:
        """What it means that the function of a task, begun then, has raised this."""
        self.ballast.spend(error)
        assert task.function is not None
        name = task.function.name
        if isinstance(error, Interrupted):
            for client in list(inplace.clients):
                client.abandon(started)
            return Failure("CallCancelled", f"the call of {name!r} was cancelled")
        if isinstance(error, setbacks.NotTried):
            return error.failure
        if self.forked:
            _end_child(error)
        hints.add_to(error, task)
        self.ballast.explain(error)
        return failures.failure_of(error, name, OWN_FILES)

    def unsendable(self, error: BaseException, result: Any, task: Task) -> Failure:
        """Why a result cannot be sent back: encoding it raised this."""
        assert task.function is not None
        name = task.function.name
        cause = error.__cause__ if isinstance(error, SerializationError) else error
        if isinstance(cause, MemoryError):
            return self.failure_of(cause, task, 0.0)
        if not isinstance(error, SerializationError):
            return failures.failure_of(error, name, OWN_FILES)  # a __reduce__ of the user's raised it
        culprit = sendable(explain(result, "the result"))
        return Failure("SerializationError", f"{name!r} returned what cannot be sent back: {culprit}")

    def tidy(self) -> None:
        """See to what user code seldom leaves behind."""
        if self.forked:  # user code forked, and the child came back here: it is no executor
            _end_child()
        if PYPLOT in sys.modules:
            _close_figures()
        if not self.whereabouts.hears:
            self.whereabouts.strayed = True

    def _library_for(self, task: Task) -> UserLibrary:
        return (self.witnessing if task.header.record else self.library)._for(task)

    def library_in_place(self) -> UserLibrary:
        """For a function that the one that runs calls as a function (`inplace.library`)."""
        return self._library_for(self.tasks[0]) if self.tasks else self.library

    def complete(self, coroutine: Any) -> Any:
        """Run a coroutine to its end, on an event loop that is kept."""
        import asyncio  # few functions need it, and no executor is to start later for them

        if self._asyncio is None or self._asyncio.is_closed():
            self._asyncio = asyncio.new_event_loop()
        try:
            return self._asyncio.run_until_complete(coroutine)
        finally:
            self._end_coroutines(self._asyncio)

    def _end_coroutines(self, loop: asyncio.AbstractEventLoop) -> None:
        """Cancel what is left of a call, so that it does not go on in the next one."""
        import asyncio

        left = asyncio.all_tasks(loop)
        if not left or self.forked:
            return
        for unfinished in left:
            unfinished.cancel()
        _, pending = loop.run_until_complete(asyncio.wait(left, timeout=CANCEL_SECONDS_MAX))
        if pending:  # it will not be cancelled: its event loop is left behind with it
            self._asyncio = None

    # ------------------------------------------------------------ batches

    def _run_batch(self, tasks: list[Task]) -> list[Outcome]:
        """Call a batching function with a list per argument, and deal the results out.

        That is one call if the requests have the same parameters, else one for each kind; seen from outside
        it is one run, for which the first task asks. What was cancelled before that is left out.
        """
        self.tasks = tasks
        batch, runs = arguments.Batch(wanted_of(tasks), self.arguments), []
        given: dict[TaskId, Given] = dict.fromkeys((task.id for task in tasks), (None, LEFT_OUT, False))
        while batch.left:
            failure, results, *times = self._attempt(batch.left[0], batch.columns)
            runs.append(times)
            served = batch.take()
            waits = bool(batch.left)
            each = [(None, failure, False)] * len(served) if failure else self._deal(results, served, waits)
            given.update(zip((task.id for task in served), each, strict=True))
        (started, _, decode_ms), (_, ended, _) = runs[0], runs[-1]
        printed, load_ms = self.streams.take(), self._take_load()
        shown = figures.take() if figures.shown else None
        return [
            Outcome(value, failure, started, ended, *printed, invalid, decode_ms, shown, load_ms=load_ms)
            for value, failure, invalid in (given[task.id] for task in tasks)
        ]

    def _deal(self, results: Any, tasks: list[Task], waits: bool) -> list[Given]:
        """What each of these tasks gives, for which a batching function has returned that."""
        assert tasks[0].function is not None
        name = tasks[0].function.name
        try:
            each = inplace.dealt(results, len(tasks), f"the batching function {name!r}")
        except BaseException as error:
            return [(None, failures.failure_of(error, name, OWN_FILES), False)] * len(tasks)
        return [self._give(result, task, waits) for result, task in zip(each, tasks, strict=True)]

    def _give(self, result: Any, task: Task, waits: bool) -> Given:
        """As the end of `run_one`, where a call more would show."""
        try:
            value = encode(result)
            if value.buffers:
                value = self._share(value, task) or _settled(value, task, waits)
        except BaseException as error:
            return None, self.unsendable(error, result, task), False
        assert task.node is not None
        return value, None, races.is_invalid(result, task.node.invalid or [])

    # ------------------------------------------------------------ loading

    def _try_to_load(self, function: FunctionSpec) -> Loaded:
        """Load it, unless that has failed again and again while the task that runs has waited."""
        key = (function.name, function.version)
        if (setback := self._setbacks.get(key)) is not None:
            setback.check(self.tasks)
        self._unload()
        began, self.loading = monotonic() * 1000.0, True
        try:
            loaded = self._load(function)
        except (Exception, SystemExit) as error:
            self.ballast.spend(error)
            self.ballast.explain(error)
            failure, ended = failures.failure_of(error, function.name, OWN_FILES), monotonic() * 1000.0
            self._setbacks[key] = setbacks.after(setback, self.tasks[0], failure, began, ended)
            raise
        else:
            if (took_ms := monotonic() * 1000.0 - began) >= LOAD_MS_MIN:
                self.load_ms, self._last_load = took_ms, {self.tasks[0].id: took_ms}
        finally:
            self.loaded_at, self.loading = monotonic() * 1000.0, False
        self._setbacks.pop(key, None)
        return loaded

    def _load(self, function: FunctionSpec) -> Loaded:
        bytecode.check(function.name, function.python)
        context = self.whereabouts.known(function.context)
        if context is not self.whereabouts.context:
            self.whereabouts.enter(context)
        self.edits.before_loading(context.roots)
        failures.remember_cells(function.cells)
        if self.seeds is not None:  # it may name `default_rng`, which is to be the seeded one by then
            self.seeds.for_loading(function.name, function.version)
        edition = editions.Edition()
        call = (
            self._load_class(function, edition) if function.kind == "class" else _unpickled(function, edition)
        )
        shared = function.shared
        shared_bytes = shared.nbytes if shared is not None and payload.has_buffers(function.pickled()) else 0
        loaded = Loaded(call, function.library, function.library_init, context, edition, shared_bytes)
        self._loaded[(function.name, function.version)] = loaded
        return loaded

    def _load_class(self, function: FunctionSpec, edition: editions.Edition) -> Any:
        """Build the instance: once per executor and version."""
        made, args, kwargs = _unpickled(function, edition)
        if self.seeds is not None:
            self.seeds.for_loading(function.name, function.version)
        with self._at_lww() as task:
            library = (self._library_for(task),) if function.library_init else ()
            instance = made(*library, *args, **kwargs)
        if self.tasks[0].header.record:
            with contextlib.suppress(SerializationError):  # then a replay can only build it anew
                self.tasks[0].built = encode(instance).copied()
        return instance.run

    @contextlib.contextmanager
    def _at_lww(self) -> Iterator[Task]:
        """The task that runs, without its session. An instance is for all calls, and what it does when it is
        built is not to depend on the level of the one that comes first, nor be undone with that."""
        tasks = self.tasks
        if tasks[0].session is not None:
            self.tasks = [cast(Task, Sessionless(tasks[0]))]
        try:
            yield self.tasks[0]
        finally:
            self.tasks = tasks

    def _unload(self) -> None:
        """Forget the versions that no call needs any more, with all that they captured or built."""
        before, shared_bytes = len(self._loaded), 0
        for key in self._dropped():
            shared_bytes += self._loaded.pop(key).shared_bytes if key in self._loaded else 0
            self._setbacks.pop(key, None)
        if len(self._loaded) < before:
            definitions.forget()  # their methods may have its globals
            for clear in getattr(typing, "_cleanups", ()):  # `Optional[Own]` is cached, and keeps that class
                clear()
            self.on_unloaded(shared_bytes)


def _unpickled(function: FunctionSpec, edition: editions.Edition) -> Any:
    return edition.load(*payload.parts(function.pickled(), function.shared))


def _end_child(error: BaseException | None = None) -> NoReturn:
    """End a process that user code forked, with the status that Python would give it."""
    flush_both()
    status = error.code if isinstance(error, SystemExit) else int(error is not None)
    os._exit(status if isinstance(status, int) else int(status is not None))


def _close_figures() -> None:
    """As after a notebook's cell: the next call draws on figures of its own.

    Nor does one that is returned show up a second time, where it is unpickled.
    """
    pyplot = imported(PYPLOT, "close")
    if pyplot is not None:
        with contextlib.suppress(Exception):
            pyplot.close("all")


def _settled(value: Value, task: Task, waits: bool) -> Value:
    """A result as it is now: user code may keep its arrays, and change them when it runs next.

    Only what is large and leaves at once need not be copied. An array that one other function gets, and
    that is not kept for a repetition, becomes that function's own.
    """
    large = value.nbytes > KEPT_BYTES
    if large and task.plain and task.prompt_for and not waits:
        return value
    sole = large and task.known is not None and len(task.targets) == 1
    return value.copied(writable=sole)
