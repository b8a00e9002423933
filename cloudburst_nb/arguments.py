"""Arguments on their way into a call: values, references to keys, and the results of other calls.

Law: this module encodes and names what cannot be encoded; it sends nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Any

from cloudburst_nb import runtimes
from cloudburst_nb.errors import SerializationError
from cloudburst_nb.future import CloudburstFuture
from cloudburst_nb.part import Part
from cloudburst_nb.reading import positional_names
from cloudburst_nb.reference import CloudburstReference
from cloudburst_runtime.client.parts import Pick
from cloudburst_runtime.messages import Args, Inline, Ref
from cloudburst_runtime.shell.repeats import REPEATED_BYTES_MIN
from cloudburst_runtime.texts import is_text
from cloudburst_runtime.triage import NUMBERS
from cloudburst_runtime.values import Value, encode, encode_numbers, explain

if TYPE_CHECKING:
    from cloudburst_nb.calling import Caller
    from cloudburst_nb.function import CloudFunction
    from cloudburst_runtime.client.calls import OwnedCall
    from cloudburst_runtime.series import Series

FILLED_IN = frozenset((CloudburstReference, CloudburstFuture, Part))
"""Arguments that become values only where the function runs."""
Settled = Callable[[Value], Value]
"""What makes a value that has buffers independent of the memory of the user's arrays."""
NO_REFS: list[Ref] = []
NO_INLINE: list[Inline] = []
"""Of the many calls that have none: one list of each, which nobody changes. There may be many calls under
way, and the garbage collector would look at a list of each."""


def pack_arguments(
    client: Caller, name: str, args: tuple[Any, ...], kwargs: dict[str, Any], call: OwnedCall
) -> Args:
    """Encode arguments; a reference or a future leaves a hole, to be filled with its value."""
    plain = plain_arguments(name, args, kwargs, client._shell.settled)
    return plain or with_futures(client, name, args, kwargs, call)


def with_futures(
    client: Caller, name: str, args: tuple[Any, ...], kwargs: dict[str, Any], call: OwnedCall
) -> Args:
    """The same where there are futures among them. A call that has to wait for one is no common one."""
    packed = _with_holes(name, args, kwargs, client._shell.settled)
    slots: Iterable[tuple[int | str, Any]] = (
        chain(enumerate(args), kwargs.items()) if kwargs else enumerate(args)
    )
    for slot, arg in slots:
        if type(arg) is CloudburstFuture:
            _pack_future(client, arg, slot, packed, call)
        elif type(arg) is Part:
            _pack_part(client, arg, slot, packed, call)
    return packed


def _pack_future(
    client: Caller, future: CloudburstFuture, slot: int | str, packed: Args, call: OwnedCall
) -> None:
    """A future of ``client`` is waited for here; its result goes on without being decoded."""
    if future._client is not client:
        packed.inline.append(Inline(slot, encode(future.get())))
        return
    if (value := _value_or_wait(future, slot, packed, call)) is not None:
        packed.inline.append(Inline(slot, _passed_on(client, value)))


def _pack_part(client: Caller, part: Part, slot: int | str, packed: Args, call: OwnedCall) -> None:
    """The same of one item of its result."""
    future = part.future
    if future._client is not client:
        packed.inline.append(Inline(slot, encode(part.get())))
    elif _value_or_wait(future, Pick(slot, part.index), packed, call) is not None:
        packed.inline.append(Inline(slot, future._items().item(part.index, partial(_passed_on, client))))


def given_by(client: Caller, arg: CloudburstFuture | Part, own_bytes_max: int) -> Value | None:
    """What a future of ``client``, or a part of one, stands for; None unless its call has given that.

    Only a result of more than ``own_bytes_max`` may be put where many calls share it.
    """
    future = arg.future if isinstance(arg, Part) else arg
    result = future._result if future._client is client else None
    if result is None or result.failure is not None or result.value is None:
        return None
    if isinstance(arg, Part):
        return future._items().item(arg.index, partial(_passed_on, client))
    return result.value if result.value.nbytes <= own_bytes_max else _passed_on(client, result.value)


def _passed_on(client: Caller, value: Value) -> Value:
    shell = client._shell
    return value if shell.loop.amid() else shell.passed_on(value)


def _value_or_wait(
    future: CloudburstFuture, slot: int | str | Pick, packed: Args, call: OwnedCall
) -> Value | None:
    """What a future has given; or None, and the call is to wait for its outcome."""
    number, result = future._number, future._result
    if number in call.depends:
        call.depends[number].append((packed, slot))
    elif result is None or result.failure is not None:
        if call.arrived is None:
            call.depends, call.arrived, call.common = {}, [], False
        call.depends[number] = [(packed, slot)]
        call.arrived.append(future._result_box())
    else:
        return result.value
    return None


def plain_arguments(
    name: str,
    args: tuple[Any, ...],
    kwargs: dict[str, Any],
    settled: Settled = Value.copied,
    series: Series | None = None,
) -> Args | None:
    """Encode arguments; None if there is a future among them, or a part of one. A reference leaves a hole.

    Examples
    --------
    >>> plain_arguments("f", (1, CloudburstReference("key")), {}).refs
    [Ref(slot=1, key='key', copy=True)]
    """
    for arg in args:  # they are few: a loop begins sooner than `map`
        if type(arg) not in NUMBERS:
            break
    else:
        if not kwargs:  # as in most calls that are to be quick
            return Args(encode_numbers(args), NO_REFS, NO_INLINE)
    kinds = set(map(type, (*args, *kwargs.values()) if kwargs else args))
    if CloudburstFuture in kinds or Part in kinds:
        return None
    if CloudburstReference in kinds:
        return _with_holes(name, args, kwargs, settled, series)
    return Args(encode_arguments(name, args, kwargs, settled, series), NO_REFS, NO_INLINE)


def rows_of(node_args: dict[str, Any]) -> dict[str, tuple[Any, ...]]:
    """The arguments of a DAG's functions, from a list or a bare one for each.

    Examples
    --------
    >>> rows_of({"f": [1, 2], "g": "bare"})
    {'f': (1, 2), 'g': ('bare',)}
    """
    return {node: (*given,) if isinstance(given, list) else (given,) for node, given in node_args.items()}


def are_numbers(rows: dict[str, tuple[Any, ...]]) -> bool:
    """Whether there is nothing else in them.

    Examples
    --------
    >>> are_numbers({"f": (1, 2.5), "g": ()}), are_numbers({"f": ([1],)})
    (True, False)
    """
    return NUMBERS.issuperset(map(type, chain.from_iterable(rows.values())))


def _with_holes(
    name: str, args: tuple[Any, ...], kwargs: dict[str, Any], settled: Settled, series: Series | None = None
) -> Args:
    """Encode arguments with None in place of references and futures, and say where the references were."""
    own, refs, only_numbers = [*args], [], not kwargs
    for slot, arg in enumerate(args):
        if type(arg) is CloudburstReference:
            own[slot] = None
            refs.append(Ref(slot, arg.key, arg.copy))
        elif type(arg) in FILLED_IN:
            own[slot] = None
        elif type(arg) not in NUMBERS:
            only_numbers = False
    if only_numbers:
        return Args(encode_numbers(tuple(own)), refs, [])
    for word, arg in kwargs.items():
        if type(arg) in FILLED_IN and not is_text(word):  # it stands in the message, and not in a pickle
            raise SerializationError(
                f"a future or reference for {name!r} cannot be named {word!r}: no Unicode"
            )
    refs += [Ref(slot, arg.key, arg.copy) for slot, arg in kwargs.items() if type(arg) is CloudburstReference]
    named = {slot: None if type(arg) in FILLED_IN else arg for slot, arg in kwargs.items()}
    return Args(encode_arguments(name, tuple(own), named, settled, series), refs, [])


def keys_of(refs: list[Ref]) -> tuple[str, ...]:
    """The keys that references name, each once.

    Examples
    --------
    >>> keys_of([Ref(0, "a"), Ref(1, "b"), Ref("named", "a")])
    ('a', 'b')
    """
    return tuple({ref.key: None for ref in refs})


def encode_arguments(
    name: str,
    args: tuple[Any, ...],
    kwargs: dict[str, Any],
    settled: Settled = Value.copied,
    series: Series | None = None,
) -> Value:
    """The value of ``(args, kwargs)``, as they are now, whatever the caller does to its arrays afterwards.

    The argument that cannot travel is named in the error.
    """
    try:
        # what many calls get lies there once (`repeats`)
        value = encode((args, kwargs), same_bytes=True, series=series)
        return settled(value) if value.buffers or len(value.data) >= REPEATED_BYTES_MIN else value
    except SerializationError:
        known = runtimes.state.known.get(name)
        raise SerializationError(_blame(name, known, args, kwargs)) from None


def _blame(name: str, known: CloudFunction | None, args: tuple[Any, ...], kwargs: dict[str, Any]) -> str:
    """Which argument cannot travel."""
    names = [] if known is None else positional_names(known.signature)
    slots = [(names[i] if i < len(names) else f"number {i + 1}", arg) for i, arg in enumerate(args)]
    for slot, arg in [*slots, *kwargs.items()]:
        try:
            encode(arg)
        except SerializationError as error:
            part = explain(arg, slot)
            return f"argument {slot!r} of {name!r} cannot be sent: {part} ({error.__cause__ or error})"
    return f"the arguments of {name!r} cannot be sent"


def check_arguments(args: object, kwargs: object, node_args: object) -> None:
    """Raise a `TypeError` if the arguments of a call by name are not what they should be."""
    if not isinstance(args, tuple | list):
        raise TypeError(f"args is a tuple of arguments, not {type(args).__name__}: {args!r:.80}")
    for given, what in ((kwargs, "kwargs"), (node_args, "node_args")):
        named = isinstance(given, dict) and all(isinstance(name, str) for name in given)
        if given is not None and not named:
            raise TypeError(f"{what} is a dict by name, not {type(given).__name__}: {given!r:.80}")
