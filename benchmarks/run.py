"""Running the cases: who takes part, the rounds, and what comes out.

Law: contenders are asked in turn, a block each, in every round; systems that are not asked are suspended, as
some wake up hundreds of times a second with nothing to do. One that fails is left out of that case with a
note; one that is lost is started anew for the next. The points of a curve share their rounds
(`benchmarks.curves`). The result is plain data, for JSON.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import platform
import sysconfig
import time
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple, Protocol

from benchmarks import case as cases
from benchmarks import curves
from benchmarks.calm import Calm
from benchmarks.case import Case, Effort
from benchmarks.chosen import Result
from benchmarks.contender import PEERS, contender_class, missing, version_of
from benchmarks.lives import Lives
from benchmarks.measure import figures, ratio
from benchmarks.stations import Station, StationError, StationLost, at_once

OURS, MACHINE, BARE, LIFE = "cloudburst", "machine", "bare", "life"
Say = Callable[[str], None]


class Source(Protocol):
    """Whoever measures blocks: a station, or lives.

    Attributes
    ----------
    took
        The seconds of the last block, without those of what was made ready for it, such as many functions.
    """

    took: float

    def block(self, probe: str, args: tuple[Any, ...], count: int, seconds: float) -> list[float] | None:
        """Samples; None if there is no such measurement."""
        ...

    def rest(self) -> None:
        """Nothing is asked until it is woken; it takes no time from others."""
        ...

    def wake(self) -> None:
        """The end of the rest."""
        ...

    def close(self) -> None:
        """Nothing more will be asked."""
        ...


class Entry(NamedTuple):
    """One row of one case: what is shown, and who is asked for what."""

    contender: str
    label: str
    role: str
    probe: str
    args: tuple[Any, ...]
    options: dict[str, Any]


def entries(case: Case, peers: Iterable[str]) -> list[Entry]:
    """The rows of a case, in the order of the table: limits, plain Python, this project, peers."""
    rows = [
        Entry(MACHINE, _limit_label(limit), role, limit[0], limit[1], {})
        for role, limit in (("limit", case.limit), ("beside", case.beside))
        if limit is not None
    ]
    if (case.peers or case.bare) and case.limit is not None and case.probe in vars(contender_class(BARE)):
        rows.append(Entry(BARE, contender_class(BARE).label, BARE, case.probe, case.args, {}))
    ours = [Entry(OURS, contender_class(OURS).label, "ours", case.probe, case.args, case.options)]
    others = [
        Entry(name, contender_class(name).label, "peer", case.probe, case.args, case.peer_options)
        for name in (peers if case.peers else ())
    ]
    for row in case.rows:
        kept = ours if row.contender == OURS else others
        if row.contender == OURS or (case.peers and row.contender in peers):
            role = "ours" if row.contender == OURS else "peer"
            kept.append(Entry(row.contender, row.label, role, row.probe, row.args, row.options))
    return rows + ours + others


def _limit_label(limit: tuple[str, tuple[Any, ...]]) -> str:
    cores = [arg for arg in limit[1] if arg in (cases.TWO_CORES, cases.ONE_CORE)]
    label = contender_class(MACHINE).label
    return f"{label}, {cores[0]}" if cores else label


class _Taken:
    """What a row has measured so far, in ``turns`` blocks a round; ``over``: it has no such measurement, or
    failed."""

    def __init__(self, entry: Entry, turns: int = 1) -> None:
        self.entry = entry
        self.turns = turns
        self.blocks: list[list[float]] = []
        self.notes: dict[str, str] = {}
        self.seconds = 0.0
        self.over = False


def _rows_of(points: list[Case], peers: list[str]) -> list[list[_Taken]]:
    """The rows of each case; a limit that several have is measured once for all."""
    limits: dict[tuple[Any, ...], _Taken] = {}

    def row(entry: Entry, case: Case) -> _Taken:
        if entry.contender == MACHINE:
            return limits.setdefault((entry.role, entry.probe, entry.args), _Taken(entry))
        return _Taken(entry, max(1, case.turns) if entry.role == "ours" else 1)

    return [[row(entry, case) for entry in entries(case, peers)] for case in points]


def _round(rows: list[_Taken], turns: int, number: int) -> list[_Taken]:
    """Who takes a block after whom; nobody comes between this project's points of a curve."""
    if not turns:
        return rows
    mine = [row for row in rows if row.entry.role == "ours"]
    before = [row for row in rows if row.entry.contender in (MACHINE, BARE)]
    return [*before, *curves.visits(mine, turns, number), *(row for row in rows if row.entry.role == "peer")]


class Bench:
    """One run.

    Parameters
    ----------
    effort
        How much is measured.
    peers
        Short names of those that should take part.
    say
        Gets a line now and then.
    """

    def __init__(self, effort: Effort, peers: Iterable[str] = PEERS, say: Say = print) -> None:
        self._effort = effort
        self._say = say
        self._sources: dict[str, Source] = {}
        self._code = _digest_of_code()
        self._lost: set[str] = set()
        self._started: set[str] = set()
        self._calm = Calm(self._try_machine, effort.calm_seconds)
        self.peers: dict[str, dict[str, str]] = {}
        for name in peers:
            kind = contender_class(name)
            self.peers[name] = {
                "label": kind.label,
                "how": kind.how,
                "version": version_of(kind),
                "skipped": missing(kind),
            }

    def run(
        self,
        chosen: Iterable[Case],
        keep: Callable[[Result], None] = lambda _: None,
        earlier: Result | None = None,
    ) -> Result:
        """Measure all cases; the whole result.

        Parameters
        ----------
        keep
            Gets the result so far, after each case or curve.
        earlier
            What ``keep`` got in a run that was cut short, to go on from (`why_not_continued`).
        """
        started = time.time() - (earlier["seconds"] if earlier else 0.0)
        done: list[dict[str, Any]] = list(earlier["cases"]) if earlier else []
        self.peers.update(earlier["peers"] if earlier else {})  # who did not start then has no rows
        listed = list(chosen)

        def result() -> Result:
            return {**self._setting(), "seconds": time.time() - started, "cases": list(done)}

        try:
            for points in curves.together(listed[len(done) :]):
                begun = time.perf_counter()
                done += self.measure(*points)
                keep(result())
                self._close_unused(listed[len(done) :])
                took, name = time.perf_counter() - begun, points[0].series if points[1:] else points[0].name
                self._say(f"  {len(done)}/{len(listed)}  {took:5.1f} s  {points[0].group}: {name}")
        finally:
            self.close()
        return result()

    def why_not_continued(self, earlier: Result, chosen: list[Case]) -> str:
        """Why a run that was cut short and this one would not make a whole; empty if they do.

        Ratios are of rows of one case or curve, so time may pass between these.
        """
        setting, names = self._setting(), [(case["group"], case["name"]) for case in earlier["cases"]]
        same = {
            "machine": {**earlier["machine"], "date": ""} == {**setting["machine"], "date": ""},
            "state of the code": earlier["code"] == setting["code"],
            "version of a peer": _versions(earlier["peers"]) == _versions(self.peers),
            "list of cases": names == [(case.group, case.name) for case in chosen[: len(names)]],
        }
        return next((f"it had another {what}" for what, alike in same.items() if not alike), "")

    def _setting(self) -> Result:
        return {
            "machine": about_machine(),
            "code": self._code,
            "quick": self._effort.quick,
            "peers": self.peers,
        }

    def measure(self, *points: Case) -> list[dict[str, Any]]:
        """One case, or the points of a curve: rounds of blocks in turn."""
        present = [name for name, peer in self.peers.items() if not peer["skipped"]]
        case, taken = points[0], _rows_of(list(points), present)
        rows = list(dict.fromkeys(row for some in taken for row in some))
        self._start([row.entry for row in rows])
        with self._awake([row.entry for row in rows] if case.crowded else []):
            for number in range(case.rounds or self._effort.rounds):
                for row in _round(rows, case.turns, number):
                    if not row.over and (case.all_rounds or self._has_time_for(row)):
                        self._take(row, case.crowded)
        return [_described(point, taken[index], taken[:index]) for index, point in enumerate(points)]

    def _has_time_for(self, row: _Taken) -> bool:
        seconds, least = self._effort.row_seconds * row.turns, self._effort.rounds_min * row.turns
        return row.seconds < seconds or len(row.blocks) < least or row.entry.probe == LIFE

    def _take(self, row: _Taken, crowded: bool) -> None:
        if crowded:
            block = self._block(row.entry, row.notes)
        else:
            with self._calm.block(), self._awake([row.entry]):
                block = self._block(row.entry, row.notes)
        source = self._sources.get(_key(row.entry))
        row.seconds += 0.0 if source is None else source.took
        row.over = block is None
        row.blocks.append(block or [])

    def _try_machine(self) -> None:
        """A ping-pong that nobody keeps."""
        trial = Entry(MACHINE, "", "limit", "ping_pong", (cases.TWO_CORES,), {})
        self._start([trial])
        with self._awake([trial]):
            self._block(trial, {})

    @contextlib.contextmanager
    def _awake(self, listed: list[Entry]) -> Iterator[None]:
        """These sources are awake, and rest afterwards."""
        wanted = {_key(entry): None for entry in listed}
        sources = [self._sources[key] for key in wanted if key in self._sources]
        for source in sources:
            source.wake()
        time.sleep(max((contender_class(entry.contender).settle_seconds for entry in listed), default=0.0))
        try:
            yield
        finally:
            for source in sources:
                source.rest()

    def _block(self, entry: Entry, notes: dict[str, str]) -> list[float] | None:
        try:
            source = self._source(entry)
            if source is None:
                return None
            return source.block(entry.probe, entry.args, self._effort.count, self._effort.seconds)
        except StationError as error:
            if isinstance(error, StationLost):
                self._lost.add(_key(entry))
            notes[entry.label] = str(error)
            self._say(f"    {entry.label}: {error}")
            return None

    def _start(self, listed: list[Entry]) -> None:
        """Start those that are not there yet, all at once: some mostly wait. Then they rest."""
        new = {key: entry for entry in listed if (key := _key(entry)) not in self._sources}
        at_once([partial(self._prepare, entry) for entry in new.values()])
        for key in new.keys() & self._sources.keys():
            self._sources[key].rest()

    def _prepare(self, entry: Entry) -> None:
        """Start whoever is not there yet, outside the row's time; why one does not start is told later."""
        with contextlib.suppress(StationError):
            self._source(entry)

    # ------------------------------------------------------------ who is asked

    def _source(self, entry: Entry) -> Source | None:
        key = _key(entry)
        if key not in self._sources:
            if entry.contender in self.peers and self.peers[entry.contender]["skipped"]:
                return None
            try:
                self._sources[key] = self._open(entry)
            except StationError as error:
                may_start = entry.options or key in self._started  # as usual, or for the next case
                if entry.contender in self.peers and not may_start:
                    self.peers[entry.contender]["skipped"] = f"it did not start: {error}"
                raise
            self._started.add(key)
        return self._sources[key]

    def _open(self, entry: Entry) -> Source:
        if entry.probe == LIFE:
            life = contender_class(entry.contender).life
            return Lives(life, self._effort.idle_seconds, rehearsed=not self._effort.quick)
        return Station(entry.contender, entry.options)

    def _close_unused(self, coming: list[Case]) -> None:
        """Stations that no later case asks are not left to disturb the others; lost ones make way."""
        needed = {_key(entry) for case in coming for entry in entries(case, self.peers)} - self._lost
        self._lost.clear()
        at_once([self._sources.pop(key).close for key in list(self._sources) if key not in needed])

    def close(self) -> None:
        """End all stations."""
        self._close_unused([])


def _digest_of_code() -> str:
    """Of this project's sources, whose version stays the same from commit to commit."""
    import cloudburst_nb
    import cloudburst_runtime

    digest = hashlib.sha256()
    for package in (cloudburst_nb, cloudburst_runtime):
        for path in sorted(Path(package.__path__[0]).rglob("*.py")):
            digest.update(path.read_bytes())
    return digest.hexdigest()


def _versions(peers: dict[str, dict[str, str]]) -> dict[str, str]:
    return {name: peer["version"] for name, peer in peers.items()}


def _key(entry: Entry) -> str:
    kind = LIFE if entry.probe == LIFE else "station"
    return json.dumps([kind, entry.contender, entry.options], sort_keys=True)


# ---------------------------------------------------------------- what comes out


def _described(case: Case, rows: list[_Taken], earlier: list[list[_Taken]]) -> dict[str, Any]:
    """A case as plain data; if it has turns, with each row's ratios to the same of the ``earlier`` points."""
    kept = [row for row in rows if not row.over]
    notes = {label: note for row in rows for label, note in row.notes.items()}
    result = describe(case, [(row.entry, curves.by_round(row.blocks, row.turns)) for row in kept], notes)
    others = [other for some in earlier for other in some if not other.over]
    for row, shown in zip(kept, result["rows"], strict=True):
        if case.turns and row.entry.contender != MACHINE:
            same = [other.blocks for other in others if other.entry.label == row.entry.label]
            shown.update(curves.compared(row.blocks, same))
    return result


def describe(
    case: Case, measured: list[tuple[Entry, list[list[float]]]], notes: dict[str, str]
) -> dict[str, Any]:
    """A case's figures and ratios as plain data."""
    by_role = {entry.role: rounds for entry, rounds in measured if entry.role in ("limit", "beside")}
    best = best_peer(measured)
    first = next((rounds for entry, rounds in measured if entry.role == "ours"), None)
    rows = []
    for entry, rounds in measured:
        row = {"label": entry.label, "role": entry.role, **figures(rounds)._asdict()}
        for name, other in (("to_limit", by_role.get("limit")), ("to_beside", by_role.get("beside"))):
            row[name] = _ratio(rounds, other)
        row["to_best_peer"] = _ratio(rounds, best[1] if best else None)
        row["to_ours"] = _ratio(rounds, first) if case.all_rounds else None
        rows.append(row)
    kept = ("group", "name", "unit", "each", "series", "size")
    result = {name: getattr(case, name) for name in kept}
    return {**result, "best_peer": best[0].label if best else "", "rows": rows, "notes": notes}


def best_peer(
    measured: list[tuple[Entry, list[list[float]]]],
) -> tuple[Entry, list[list[float]]] | None:
    """The peer with the lowest median. One below nothing is a difference that noise has made."""
    peers = [
        (entry, rounds) for entry, rounds in measured if entry.role == "peer" and figures(rounds).p50 >= 0
    ]
    return min(peers, key=lambda pair: figures(pair[1]).p50, default=None)


def _ratio(rounds: list[list[float]], other: list[list[float]] | None) -> dict[str, float] | None:
    found = ratio(rounds, other) if other else None
    return found._asdict() if found else None


def about_machine() -> dict[str, Any]:
    """Where and with what this was measured; nothing that identifies the machine."""
    import cloudburst_nb

    return {
        "cloudburst-nb": cloudburst_nb.__version__,
        "python": _python(),
        "system": f"{platform.system()} {platform.release()}",
        "processor": _processor(),
        "cores": os.cpu_count() or 1,
        "date": time.strftime("%Y-%m-%d"),
    }


def _python() -> str:
    """Its version, and how it was compiled: with an optimised one a start or a get takes a quarter less."""
    is_optimised = "--enable-optimizations" in (sysconfig.get_config_var("CONFIG_ARGS") or "")
    return f"{platform.python_version()} ({'an' if is_optimised else 'no'} optimised build)"


def _processor() -> str:
    with contextlib.suppress(OSError), open("/proc/cpuinfo") as file:
        for line in file:
            if line.startswith("model name"):
                return line.partition(":")[2].strip()
    return platform.machine()
