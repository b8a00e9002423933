"""What a recorded step was given, by the names of its function's parameters.

Law: a record in, names and contents out; a value is looked into only when its content is asked for. It does
not count how a value came: by position or by name, as it is, from a key or from a future.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from cloudburst_nb.content import Content, content_of
from cloudburst_nb.reading import positional_names
from cloudburst_nb.records.format import Called, Kept, KeptArgs, KeptStep
from cloudburst_nb.records.record import Record
from cloudburst_nb.records.replaying import args_of, results_of
from cloudburst_nb.records.showing import MISSING
from cloudburst_runtime.values import decode

ALL = "(the arguments)"
"""Stands for the fixed ones, if they need something that is not here."""


class Given(NamedTuple):
    """A value; two of one ``origin`` are equal, and others may be."""

    origin: object
    content: Callable[[], Content]


NOTHING = Given(None, partial(Content, MISSING, {}))
"""For an argument that was not given."""


def kept_value(record: Record, kept: Kept) -> Given:
    """One that is kept by itself; opaque if it cannot be decoded here."""

    def content() -> Content:
        try:
            return record.content(kept)
        except Exception:  # it needs something that is not here
            return Content(["opaque", kept.digest], {})

    return Given(kept.digest, content)


def digests_of(call: Called, step: KeptStep) -> list[object]:
    """Of all that a step was given, and their slots: where two have the same, nothing has to be decoded."""
    args, results = args_of(call, step.node), results_of(call)
    given = [] if args is None else [args.value, *(value for _, value in args.inline)]
    given += [each.value for each in step.refs if each is not None]
    slots = [] if args is None else [slot for slot, _ in (*args.inline, *args.refs)]
    return [slots, *(kept and kept.digest for kept in (*given, *map(results.get, step.inputs)))]


def parameters_of(record: Record, call: Called, step: KeptStep) -> list[str]:
    """The names of those that a step's function takes by position, as far as they are known."""
    function = record.functions.get((call.client, step.function, step.version))
    return [] if function is None else positional_names(function.signature)


def given_to(record: Record, call: Called, step: KeptStep, parameters: list[str]) -> dict[str, Given]:
    """The fixed arguments and references of a step, then what its predecessors gave."""
    args, results, names = args_of(call, step.node), results_of(call), dict(enumerate(parameters))
    found: dict[str, Given] = {}
    for slot, value in ({} if args is None else _by_slot(record, args, step)).items():
        name = slot if isinstance(slot, str) else names.get(slot, f"(argument {slot + 1})")
        found[_free(found, name)] = value
    for place, source in enumerate(step.inputs, 1):  # a tuple is several arguments: so by no parameter
        if (kept := results.get(source)) is not None:
            found[f"(input {place})"] = kept_value(record, kept)
    return found


def _free(taken: dict[str, Given], name: str) -> str:
    """A keyword may be called as a parameter that is only positional."""
    while name in taken:
        name += "'"
    return name


def _by_slot(record: Record, args: KeptArgs, step: KeptStep) -> dict[int | str, Given]:
    found: dict[int | str, Given] = {}
    try:
        positional, named = decode(record.value(args.value))
    except Exception:  # they need something that is not here
        found[ALL] = kept_value(record, args.value)
    else:
        for slot, value in (*enumerate(positional), *named.items()):
            found[slot] = Given((args.value.digest, slot), partial(content_of, value))
    found |= {slot: kept_value(record, value) for slot, value in args.inline}
    read = zip(args.refs, step.refs, strict=False)
    return found | {slot: kept_value(record, each.value) for (slot, _), each in read if each is not None}
