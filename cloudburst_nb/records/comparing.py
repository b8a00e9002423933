"""Two records of one notebook, compared: what each cell has shown, and which call was the first to differ.

Law: records in, a `Report` out; nothing runs. Cells are compared by content: values and the data of figures
as trees, text as text, numbers with the tolerance that is asked for. A cell that is tagged `TAG` in either
is skipped.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from difflib import SequenceMatcher
from itertools import islice, zip_longest
from typing import Any, Literal, TypeAlias

from cloudburst_nb.records.difference import (
    EXACT,
    Difference,
    Tolerance,
    content_differences,
    differences,
    text_differences,
)
from cloudburst_nb.records.divergence import Divergence, result_of, where_of
from cloudburst_nb.records.format import Called, Cell, Kept, KeptFailure, KeptStep, Shown
from cloudburst_nb.records.given import NOTHING, Given, digests_of, given_to, kept_value, parameters_of
from cloudburst_nb.records.outputs import plain
from cloudburst_nb.records.record import Record

TAG = "nondeterministic"
"""A cell with this tag may show something else each time."""
TEXT_TAG = "compare-text"
"""Of a cell with this tag, values are compared as they read, and not by their content."""
FUTURE = "of the future"
CUT_SHORT = ("CallCancelled", "RuntimeUnavailable")
INJECTED_TAG = "injected-parameters"
"""Papermill's, of the cell that sets what a run was given."""
DIFFERENCES_SHOWN_MAX = 5
WITHIN = re.compile(r"\((?:args|state|made by)\)|\._")
"""In the path of a difference that lies in how an object is made, and says little to who uses that."""

State: TypeAlias = Literal["same", "different", "skipped", "missing", "new"]


@dataclass(frozen=True)
class Row:
    """What became of one cell.

    Attributes
    ----------
    number
        Among the code cells, from 1.
    source
        Its source now (then, if it is missing now).
    state
        ``same``, ``different``, ``skipped``, ``missing`` or ``new``.
    details
        What is different, one place a line; of one that is the same, what could not be compared.
    """

    number: int
    source: str
    state: State
    details: tuple[str, ...] = ()


@dataclass(frozen=True)
class Report:
    """The outcome of a verification.

    Attributes
    ----------
    rows
        A row a cell.
    divergence
        The first call that was the same and came out otherwise, if there is one.
    functions
        Functions whose code or captured variables are others now, each with what is.
    """

    rows: list[Row] = field(default_factory=list)
    divergence: Divergence | None = None
    functions: list[str] = field(default_factory=list)

    @property
    def ok(self) -> bool:
        """Whether no cell is different, missing or new."""
        return all(row.state in ("same", "skipped") for row in self.rows)

    def lines(self) -> Iterator[str]:
        """The report as a table, and what explains a difference."""
        counts = {row.state: 0 for row in self.rows}
        for row in self.rows:
            counts[row.state] += 1
            head = next((line.strip() for line in row.source.splitlines() if line.strip()), "")
            yield f"[{row.number:>2}] {row.state:<10} {head[:80]}".rstrip()
            yield from (f"     {detail}" for detail in row.details)
        if not self.ok:
            yield from (f"function {each}" for each in self.functions)
            if self.divergence is not None:
                yield f"first call that differs: {self.divergence}"
        yield ", ".join(f"{count} {state}" for state, count in counts.items()) or "no cell was compared"


def compare(then: Record, now: Record, tolerance: Tolerance = EXACT) -> Report:
    """Compare what two records of one notebook say of its cells.

    Parameters
    ----------
    then, now
        The records.
    tolerance
        How far numbers may be apart, in values, figures and texts.
    """
    rows = [_row(then, now, *pair, tolerance) for pair in _pairs(then.cells, now.cells)]
    report = Report(rows)
    if report.ok:
        return report
    return Report(rows, first_divergence(then, now, tolerance), list(_functions(then, now)))


def _pairs(then: list[Cell], now: list[Cell]) -> Iterator[tuple[Cell | None, Cell | None]]:
    """Each cell with the one in its place; what was put in or taken out since has none.

    Nor has a cell of parameters that one run alone was given.
    """
    if any(INJECTED_TAG in cell.tags for cell in then) != any(INJECTED_TAG in cell.tags for cell in now):
        then, now = ([cell for cell in cells if INJECTED_TAG not in cell.tags] for cells in (then, now))
    one, other = ([cell.source for cell in cells] for cells in (then, now))
    matched = SequenceMatcher(a=one, b=other, autojunk=False)
    for _, start, end, other_start, other_end in matched.get_opcodes():
        yield from zip_longest(then[start:end], now[other_start:other_end])


def _row(then: Record, now: Record, old: Cell | None, new: Cell | None, tolerance: Tolerance) -> Row:
    if old is None or new is None:
        cell = old or new
        assert cell is not None
        return Row(cell.number, cell.source, "new" if old is None else "missing")
    if TAG in old.tags or TAG in new.tags:
        return Row(new.number, new.source, "skipped")
    details = tuple(islice(_cells(then, now, old, new, tolerance), DIFFERENCES_SHOWN_MAX))
    unknown = {f"not compared but for its kind: {shown.text}" for shown in new.outputs if shown.is_unknown}
    return Row(new.number, new.source, "different" if details else "same", details or (*sorted(unknown),))


def _cells(then: Record, now: Record, old: Cell, new: Cell, tolerance: Tolerance) -> Iterator[str]:
    by_text = TEXT_TAG in (*old.tags, *new.tags)
    for index, (one, other) in enumerate(zip_longest(old.outputs, new.outputs), 1):
        place = f"output {index}, " if max(len(old.outputs), len(new.outputs)) > 1 else ""
        if one is None or other is None:
            shown = one or other
            assert shown is not None
            yield f"{place}{shown.kind}: {'new' if one is None else 'missing'}: {shown.text[:100]!r}"
        else:
            for difference in _shown(then, now, one, other, tolerance, by_text):
                yield f"{place}{other.kind} {difference}"


def _shown(
    then: Record, now: Record, old: Shown, new: Shown, tolerance: Tolerance, by_text: bool
) -> Iterator[Difference | str]:
    if old.kind != new.kind:
        yield Difference("", f"{old.kind} {old.text[:60]!r}", f"{new.kind} {new.text[:60]!r}")
    elif old.content and new.content and not (by_text and new.kind == "value" and new.call is None):
        trees = then.tree(old.content), now.tree(new.content)
        found = [*islice(differences(*trees, tolerance, (then.blob, now.blob)), DIFFERENCES_SHOWN_MAX)]
        is_within = bool(found) and all(WITHIN.search(each.path) for each in found)
        yield from _with_texts(found, old, new, tolerance) if is_within else found
        yield from _outcomes(then, now, old.call, new.call, tolerance)
    else:
        yield from text_differences(old.text, new.text, tolerance)


def _with_texts(
    found: list[Difference], old: Shown, new: Shown, tolerance: Tolerance
) -> list[Difference | str]:
    if as_text := [*text_differences(old.text, new.text, tolerance, "as text")]:
        return [*as_text, *found]
    remedy = f"reads as it did ({new.text[:40]!r}); if that is all that counts, tag the cell {TEXT_TAG!r}"
    return [*found[: DIFFERENCES_SHOWN_MAX - 1], remedy]


def _outcomes(
    then: Record, now: Record, old: int | None, new: int | None, tolerance: Tolerance
) -> Iterator[str]:
    """Of the calls of two futures, by their indices."""
    one, other = _ended(then, old), _ended(now, new)
    if one is None or other is None:
        return
    if _failed(one) != _failed(other):
        yield f"{FUTURE}: {_failed(one)} → {_failed(other)}"
        return
    yield from _values(then, now, one.value, other.value, tolerance, FUTURE)
    yield from map(str, text_differences(_printed(one), _printed(other), tolerance, f"{FUTURE}, stdout"))


def _ended(record: Record, index: int | None) -> Called | None:
    """A call whose outcome is no matter of chance, as it is if the notebook's end may cut it short."""
    call = None if index is None else record.call(index)
    if call is None or call.cell in cells_that_may_differ(record):
        return None
    return None if call.failure is not None and call.failure.kind in CUT_SHORT else call


def _failed(call: Called) -> str:
    """The runtime's own messages name executors, and tell times."""
    failure = call.failure
    return _told(failure) if failure is None or failure.exception is not None else failure.kind


def _printed(call: Called) -> str:
    """Who wins a race, and what shares a batch, is chance."""
    if any(invalid is not None or batching for _, _, invalid, batching in call.nodes):
        return ""
    return plain("".join(step.stdout for step in sorted(call.steps, key=lambda step: step.node)))


# ---------------------------------------------------------------- why: functions and calls


def _functions(then: Record, now: Record) -> Iterator[str]:
    """The functions that are others now, and what of them is."""
    for key, function in now.functions.items():
        former = then.functions.get(key)
        if former is None or former.digest == function.digest:
            continue
        known = {name: (digest, text) for name, digest, text in former.captured}
        changed = [
            f"{name}: {known[name][1]} → {text}"
            for name, digest, text in function.captured
            if name in known and known[name][0] != digest
        ]
        if former.source != function.source:
            [difference] = differences(former.source, function.source)
            changed.insert(0, f"its source: {difference}")
        yield f"{function.name} version {function.version} is another: {'; '.join(changed) or 'its code'}"


def cells_that_may_differ(record: Record) -> set[int]:
    """The execution counts of the cells that are tagged `TAG`, by which calls name their cell."""
    return {cell.count for cell in record.cells if TAG in cell.tags}


def first_divergence(then: Record, now: Record, tolerance: Tolerance = EXACT) -> Divergence | None:
    """The first step that differs between two runs: in what it was given, or in what it made of it.

    Calls of cells that are tagged `TAG` differ as they may, and explain nothing.
    """
    skipped, skipped_now = cells_that_may_differ(then), cells_that_may_differ(now)
    for old, new in zip(then.calls, now.calls, strict=False):
        if old.cell in skipped or new.cell in skipped_now:
            continue
        steps = {step.node: step for step in old.steps}
        for step in sorted(new.steps, key=lambda each: each.started):
            former = steps.get(step.node)
            if former is None or (old.target, former.function) != (new.target, step.function):
                return _diverged(now, new, step, "another function was called here then")
            found = _step(then, now, (old, former), (new, step), tolerance)
            if found is not None:
                return found
    return None


Pair: TypeAlias = tuple[Called, KeptStep]


def _step(then: Record, now: Record, old: Pair, new: Pair, tolerance: Tolerance) -> Divergence | None:
    returned = _values(then, now, result_of(*old), result_of(*new), tolerance)
    for what, found in (
        ("an argument is another (then → now)", _arguments(then, now, old, new, tolerance)),
        ("it returned something else (then → now)", returned),
    ):
        if details := tuple(islice(found, DIFFERENCES_SHOWN_MAX)):
            return _diverged(now, *new, what, details)
    failures = old[1].failure, new[1].failure
    if _told(failures[0]) != _told(failures[1]):
        return _diverged(now, *new, f"{_told(failures[0])} → {_told(failures[1])}")
    return None


def _arguments(then: Record, now: Record, old: Pair, new: Pair, tolerance: Tolerance) -> Iterator[str]:
    """Both go by the names of now: what is given by position is no other for a new name."""
    if digests_of(*old) == digests_of(*new):
        return
    parameters = parameters_of(now, *new)
    mine, theirs = given_to(then, *old, parameters), given_to(now, *new, parameters)
    for name in mine | theirs:
        yield from _between(mine.get(name, NOTHING), theirs.get(name, NOTHING), tolerance, name)


def _values(
    then: Record, now: Record, old: Kept | None, new: Kept | None, tolerance: Tolerance, path: str = ""
) -> Iterator[str]:
    if old is not None and new is not None:
        yield from _between(kept_value(then, old), kept_value(now, new), tolerance, path)
    elif old is not new:
        yield "there is one value more" if old is None else "there is one value less"


def _between(old: Given, new: Given, tolerance: Tolerance, path: str) -> Iterator[str]:
    if old.origin != new.origin:
        found = content_differences(old.content(), new.content(), tolerance, path)
        yield from map(str, islice(found, DIFFERENCES_SHOWN_MAX))


def _told(failure: KeptFailure | None) -> str:
    return "no failure" if failure is None else f"{failure.kind}: {plain(failure.message)}"


def _diverged(
    record: Record, call: Called, step: KeptStep, what: str, details: tuple[Any, ...] = ()
) -> Divergence:
    return Divergence(call.index, step.function, step.version, where_of(record, call, step), what, details)
