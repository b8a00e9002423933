"""A client of one runtime: what is defined there, and what there is.

Law: a client turns what users write into messages and answers back into Python; what a call goes through is
the client core's business. Every public method is also a function of the package, which uses the runtime of
this process. Its calls and waits, the keys and their stores are in `calling`, `gathering`, `storing` and
`replication`.
"""

from __future__ import annotations

import importlib
import itertools
import sys
import warnings
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Any

import msgspec

from cloudburst_nb import runtimes
from cloudburst_nb.asking import is_whole
from cloudburst_nb.blaming import frames_of_ours
from cloudburst_nb.dag import spec_of
from cloudburst_nb.elsewhere import CLIENT, told
from cloudburst_nb.errors import CloudburstError, FunctionNotFound, SerializationError
from cloudburst_nb.function import CloudFunction
from cloudburst_nb.gathering import Futures
from cloudburst_nb.interrupting import refusing
from cloudburst_nb.making import function
from cloudburst_nb.packaging import Packed
from cloudburst_nb.pipeline import Dag
from cloudburst_nb.replication import Stores
from cloudburst_nb.status import Status
from cloudburst_nb.storing import Keys, check_prefix
from cloudburst_runtime import messages
from cloudburst_runtime.errors import check_name
from cloudburst_runtime.messages import DagSpec
from cloudburst_runtime.shell.ticket import Ticket

if TYPE_CHECKING:
    from cloudburst_runtime.launch.local import LocalRuntime
    from cloudburst_runtime.shell.client import ClientShell

LOOK_S = 2.0
"""A display waits no longer for the runtime than this."""


@told(CLIENT)
class Client(Futures, Keys, Stores):
    """Connected to one runtime. Made by `up` and `connect`.

    A client may be used from several threads. As a context manager it is taken down at the end.

    Attributes
    ----------
    name : str
        This client among those of its runtime.

    Raises
    ------
    RuntimeUnavailable
        From every method, once the client was taken down or its runtime has died.

    Examples
    --------
    >>> with cb.up(executors=2) as client:
    ...     client.put("greeting", "hello")
    ...     client.get("greeting")
    'hello'
    """

    @refusing
    def __init__(self, shell: ClientShell, owned: LocalRuntime | None, settings: object = None) -> None:
        super().__init__(shell, owned, settings)
        self._followers: list[Callable[[DagSpec | str], None]] = []
        self._displays: dict[str, Any] = {}  # of DAGs, by name
        self._lacking: dict[str, CloudFunction] = {}
        """Functions that are registered though they use names that do not exist yet."""

    def __reduce__(self) -> Any:
        raise SerializationError(
            "a client cannot be sent to another process: inside a function, cb.get, cb.put and the like mean "
            "the runtime that runs it"
        )

    # ------------------------------------------------------------ functions

    def function(self, obj: Callable[..., Any] | None = None, /, **options: Any) -> Any:
        """As `cloudburst_nb.function`, registered with this client's runtime.

        To call a cloud function means the runtime in use, which is the last that was started or connected
        to; for another one there is `call`.

        Examples
        --------
        >>> client = cb.up(executors=2)
        >>> double = client.function(lambda x: 2 * x, name="double")
        >>> double(4).get()
        8
        """
        made: Any = function(obj, **options) if obj is not None else function(**options)
        if not isinstance(made, CloudFunction):
            return lambda given: self._adopted(made(given))
        return self._adopted(made)

    def _adopted(self, made: CloudFunction) -> CloudFunction:
        with runtimes.state.lock:
            if made._own is None or self is not runtimes.state.current:  # else its twins are here
                self._adopt(made)
        return made

    def _adopt(self, made: CloudFunction) -> None:
        """Register a function here, unless it is: by way of an earlier connection, too, for somebody else
        may have registered a later version since."""
        if made._home is not None and made._home._is_of_one_runtime_with(self):
            made._home = self
        if made._packed.missing:
            self._lacking[made.name] = made
        if (made._home is self and not made._is_behind()) or made._packed.spec.payload == b"":
            return
        spec = made._current_packed().spec
        if isinstance(self._shell.where, Ticket):  # another host, with other directories
            spec = msgspec.structs.replace(spec, context=messages.Context())
        if self._shell.core.config.state_dir:
            from cloudburst_nb.sameness import fingerprint  # what has no past need not be compared

            spec = msgspec.structs.replace(spec, made=fingerprint(made._packed))
        registered = self._shell.ask(lambda req: messages.Register(req, spec))
        made._version = registered.version
        made._home = self
        if not made._packed.missing:
            self._lacking.pop(spec.name, None)
        self._changed(spec.name)

    def _is_of_one_runtime_with(self, other: Client) -> bool:
        return self._runtime == other._runtime

    @property
    def _runtime(self) -> object:
        """What tells it from others: another one may listen at the same TCP address, but has other keys."""
        return getattr(self._shell.where, "server_key", self._shell.where)

    def register_packed(self, packed: Packed) -> CloudFunction:
        """Register what `packaging.pack` made."""
        runtimes.settle(self)  # what was defined before under the same name is to be an earlier version
        made = CloudFunction(packed)
        self._adopt(made)
        return made

    def get_function(self, name: str) -> CloudFunction:
        """The function registered under ``name``.

        Raises
        ------
        FunctionNotFound
            If there is none; the message has the names that come close.
        InvalidName
            If that is no name.

        Examples
        --------
        >>> cb.functions()
        ['square']
        >>> cb.get_function("square")(5).get()
        25
        """
        check_name(name, "function")
        if (own := runtimes.made_here(name)) is not None:
            return own
        runtimes.settle(self)
        try:
            spec = self._shell.ask(lambda req: messages.Describe(req, "function", name)).function
        except FunctionNotFound:
            if name not in runtimes.state.made:
                raise
            return runtimes.state.made[name][1]  # an earlier call's, such as an `__init__`
        known = runtimes.state.known.get(name)
        if known is not None and known._home is self and known._version == spec.version:
            return known
        made = CloudFunction(Packed(spec, None, [], []))
        made._home, made._version = self, spec.version
        return made

    def _versions(self, name: str, timeout: float | None = 60.0) -> dict[int, str]:
        """The kept versions of a function, each with its text."""
        reply = self._shell.ask(lambda req: messages.Describe(req, "versions", name), timeout=timeout)
        return {spec.version: spec.source for spec in reply.versions}

    def _runs(self, name: str, timeout: float | None = 60.0) -> messages.Runs:
        """How often a function ran for anybody, alone and in DAGs, since the runtime began."""
        reply = self._shell.ask(lambda req: messages.Describe(req, "runs", name), timeout=timeout)
        runs: messages.Runs = reply.runs
        return runs

    def _earlier(self, name: str, version: int | None) -> messages.FunctionSpec:
        """An earlier version of a function, with its code; the one before the latest if none is named."""
        kept = list(self._versions(name))
        if version is None and len(kept) < 2:
            raise ValueError(f"there is only one version of {name!r}, v{kept[-1]}: nothing to go back to")
        wanted = kept[-2] if version is None else version
        if not is_whole(wanted) or not 0 <= wanted < 2**63:
            raise ValueError(
                f"{wanted!r:.80} is no version of {name!r}: {', '.join(map(str, kept))} are kept"
            )
        if wanted == kept[-1]:
            raise ValueError(f"v{wanted} of {name!r} is the latest version: there is nothing to roll back")
        return self._with_code(name, int(wanted))

    def _with_code(self, name: str, version: int) -> messages.FunctionSpec:
        reply = self._shell.ask(lambda req: messages.Describe(req, "version", name, version))
        spec: messages.FunctionSpec = reply.function
        return spec

    def functions(self, prefix: str = "") -> list[str]:
        """Names of the registered functions that begin with ``prefix``, sorted.

        Examples
        --------
        >>> cb.functions("sq")
        ['square']
        """
        runtimes.settle(self)
        check_prefix(prefix)
        names = self._shell.ask(lambda req: messages.Describe(req, "functions")).names
        return [name for name in names if name.startswith(prefix)]

    # ------------------------------------------------------------ DAGs

    def dag(
        self,
        name: str,
        what: object = None,
        *,
        functions: Sequence[Any] | None = None,
        edges: Iterable[tuple[str, str]] | None = None,
        colocated: Iterable[str] = (),
        gpu: Iterable[str] = (),
        batching: Iterable[str] = (),
        replace: bool = True,
    ) -> Dag:
        """Define a DAG: any number of sources, exactly one sink, whose result is the DAG's.

        Parameters
        ----------
        name
            1 to 255 bytes of UTF-8.
        what
            ``load >> [left, right] >> merge``, one function, or a ``networkx.DiGraph`` of function names. A
            function that returns a tuple supplies several arguments of what follows.
        functions, edges
            The same as lists: names (or cloud functions, or ``(name, [invalid results])`` for a function
            that runs once per input until a result is valid), and pairs of names. The order of the edges
            into a function is the order of its arguments.
        colocated, gpu, batching
            Names of functions to keep on one host, to run on GPUs, and to call with batches.
        replace
            Whether an existing DAG of that name is replaced (cells are run again); False: `DagExists`.

        Raises
        ------
        InvalidDag, InvalidName, FunctionNotFound, DagExists
            The message shows the cycle, the second sink, the unknown function.

        Notes
        -----
        A function with invalid results comes after the inputs that it has tried; steps that it has outrun are
        cancelled when the call ends. At ``"atomic"`` nothing is published of those, nor of a step or a try
        that has raised; a try that has returned an invalid result keeps its writes. Its references are read
        for each try.

        Examples
        --------
        >>> increment = cb.function(lambda x: x + 1, name="increment")
        >>> negate = cb.function(lambda x: -x, name="negate")
        >>> total = cb.function(lambda left, right: left + right, name="total")
        >>> pipe = cb.dag("pipe", increment >> [square, negate] >> total)
        >>> pipe(2).get()
        6
        """
        check_name(name, "DAG")
        user = sys._getframe((level := frames_of_ours()) - 1)
        with runtimes.state.lock:  # no thread is to take a name from its functions meanwhile
            spec = spec_of(name, what, functions, edges, colocated=colocated, gpu=gpu, batching=batching)
            dag = self.define_dag(spec, replace)
            taken = runtimes.note_given(spec, (user.f_code.co_filename, user.f_lineno))
        for replaced in taken:
            text = (
                f"an earlier DAG was given another {replaced!r}, and runs this one from now on, since DAGs "
                "go by names: make all of them before the first DAG, or give each a name of its own, with "
                "cb.function(…, name=…)"
            )
            warnings.warn(text, RuntimeWarning, stacklevel=level)
        return dag

    def _define(self, spec: DagSpec, replace: bool) -> None:
        runtimes.call_in(node.function for node in spec.nodes)
        runtimes.settle(self)
        try:
            self._shell.ask(lambda req: messages.DefineDag(req, spec, bool(replace)))
        except FunctionNotFound:
            self._check_bound(spec)
            raise
        self._nodes[spec.name] = [node.function for node in spec.nodes]
        runtimes.state.dags[spec.name] = spec
        self._changed(spec)

    def _check_bound(self, spec: DagSpec) -> None:
        """Say what to do if what a DAG lacks is a class that waits for its arguments."""
        there = self.functions()
        for name in (node.function for node in spec.nodes):
            if name in runtimes.state.unbound and name not in there:
                raise FunctionNotFound(
                    f"DAG {spec.name!r} uses {name!r}, which is built with arguments of its own: bind them "
                    f"first, as in model = {name}.bind(…), and write model in the DAG"
                ) from None

    def _on_change(self, follower: Callable[[DagSpec | str], None]) -> None:
        """Have ``follower`` told of each DAG defined here, and of the name of each function registered."""
        self._followers.append(follower)

    def _changed(self, news: DagSpec | str) -> None:
        for follower in self._followers:
            follower(news)

    def define_dag(self, spec: DagSpec, replace: bool = True) -> Dag:
        """Define a DAG from its specification."""
        self._define(spec, replace)
        return self._handle(spec)

    def builder(self, name: str | None = None) -> Dag:
        """An empty DAG, to be drawn in a notebook: displayed, it is a drawing board.

        Parameters
        ----------
        name
            What it is registered as once it has functions; if not given, a free ``"drawn_1"``, ``"drawn_2"``…
            A DAG of that name is replaced by what is drawn; if it is on display, its drawing stays.

        Returns
        -------
        Dag
            What is drawn in it can be called at once.

        Examples
        --------
        >>> draft = cb.builder("draft")
        >>> draft
        <cloud DAG draft: nothing is drawn yet>
        """
        if name is None:
            taken = {*self.dags(), *self._displays}
            name = next(free for count in itertools.count(1) if (free := f"drawn_{count}") not in taken)
        return self._handle(DagSpec(check_name(name, "DAG"), []))

    def _handle(self, spec: DagSpec) -> Dag:
        """A handle of a DAG; if it is on display, the handle follows what is drawn there."""
        dag = Dag(self, spec)
        display = self._displays.get(spec.name)
        if display is not None:
            display.hold(dag)
        return dag

    def get_dag(self, name: str) -> Dag:
        """The DAG registered under ``name``.

        Raises
        ------
        DagNotFound
            If there is none.

        Examples
        --------
        >>> made = cb.dag("only", square)
        >>> cb.get_dag("only")(7).get()
        49
        """
        spec = self._shell.ask(lambda req: messages.Describe(req, "dag", check_name(name, "DAG"))).dag
        self._nodes[name] = [node.function for node in spec.nodes]
        return self._handle(spec)

    def delete_dag(self, name: str) -> None:
        """Forget a DAG; its calls in flight finish, and its functions stay.

        Raises
        ------
        DagNotFound
            If there is none of that name.

        Examples
        --------
        >>> made = cb.dag("short-lived", square)
        >>> cb.delete_dag("short-lived")
        >>> "short-lived" in cb.dags()
        False
        """
        self._shell.ask(lambda req: messages.DeleteDag(req, check_name(name, "DAG")))
        runtimes.state.dags.pop(name, None)
        self._nodes.pop(name, None)

    def dags(self) -> list[str]:
        """Names of the registered DAGs, sorted.

        Examples
        --------
        >>> made = cb.dag("only", square)
        >>> cb.dags()
        ['only']
        """
        return list(self._shell.ask(lambda req: messages.Describe(req, "dags")).names)

    # ------------------------------------------------------------ what there is

    def status(self) -> Status:
        """Executors, functions, DAGs and the store, as of now; shows itself as a table.

        Examples
        --------
        >>> status = cb.status()
        >>> status.functions, status.keys
        ({'square': 1}, 0)
        """
        runtimes.settle(self)
        return self._status()

    def _status(self, timeout: float | None = 60.0) -> Status:
        reply = self._shell.ask(messages.Status, timeout=timeout)
        return Status(reply, self.addresses, self.key_file, self)

    def __repr__(self) -> str:
        return f"<cloudburst client of {self.address}{': down' if self.closed else ''}>"

    def _repr_html_(self) -> str:
        from cloudburst_nb.display.statuses import html, past

        try:
            return html(self._status(timeout=LOOK_S))
        except CloudburstError as error:
            return past(self.address, str(error))

    def _ipython_display_(self) -> None:
        from cloudburst_nb.widgets.cards import RuntimeCard
        from cloudburst_nb.widgets.showing import show

        show(RuntimeCard(self))


def __getattr__(name: str) -> Any:
    if name in ("connect", "down", "embedded", "up"):  # they make clients, and so stand above this module
        return getattr(importlib.import_module("cloudburst_nb.starting"), name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
