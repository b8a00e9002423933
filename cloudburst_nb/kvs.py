"""What lay below the original's client: ``kvs_client``, Anna's lattice classes, and the ``Serializer``.

Law: nothing here merges or encodes. A lattice of Anna's is a value and the name of the store's lattice that
it is put as; so `CloudburstConnection.get_object`, references and functions find that value.

What the store decides for itself cannot be given, and is refused rather than ignored: timestamps, vector
clocks, dependencies.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any, ClassVar, NoReturn, Self

from cloudburst_runtime.errors import LatticeMismatch
from cloudburst_runtime.lattices.basic import rank
from cloudburst_runtime.lattices.compound import called
from cloudburst_runtime.lattices.wrap import reveal, siblings

if TYPE_CHECKING:
    from cloudburst_runtime.lattices import AnyLattice

    from .client import Client


class Lattice:
    """What `KvsClient` puts and gets. It is the store that merges them."""

    _name: ClassVar[str]
    _value: Any

    @classmethod
    def _of(cls, value: Any) -> Self:
        made = cls.__new__(cls)
        made._value = value
        return made

    def reveal(self) -> Any:
        """What it holds."""
        return self._value

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Lattice) and type(other) is type(self) and bool(other._value == self._value)

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self._value!r:.80}>"


class LWWPairLattice(Lattice):
    """A value of which the last write stays.

    Raises
    ------
    ValueError
        If ``timestamp`` is not 0: the runtime stamps each write.

    Examples
    --------
    >>> LWWPairLattice(0, b"weights").reveal()
    b'weights'
    """

    _name = "lww"

    def __init__(self, timestamp: int, value: Any) -> None:
        if timestamp != 0:
            raise ValueError(
                f"the runtime stamps each write, and the later one stays: give the timestamp 0, not "
                f"{timestamp!r:.40}; where a number of yours is to decide, take a PriorityLattice"
            )
        self._value = value


class PriorityLattice(Lattice):
    """A value of which the write with the smallest ``priority`` stays.

    Examples
    --------
    >>> PriorityLattice(0.5, b"urgent").reveal()
    b'urgent'
    """

    _name = "priority"

    def __init__(self, priority: float, value: Any) -> None:
        self._value = (priority, value)

    @property
    def priority(self) -> Any:
        """Its number."""
        return self._value[0]

    def reveal(self) -> Any:
        """The value, without its priority."""
        return self._value[1]


class SetLattice(Lattice):
    """A set that only grows.

    Examples
    --------
    >>> SetLattice({b"ada"}).reveal()
    {b'ada'}
    """

    _name = "set"

    def __init__(self, value: Iterable[Any] = ()) -> None:
        self._value = set(value)


class ListBasedOrderedSet:
    """What an `OrderedSetLattice` is made of: in ``lst``, each element once, in the store's order.

    Examples
    --------
    >>> ListBasedOrderedSet([3, 1, 3]).lst
    [1, 3]
    """

    def __init__(self, iterable: Iterable[Any] = ()) -> None:
        self.lst = sorted(set(iterable), key=rank)

    def insert(self, value: Any) -> None:
        """Add an element, unless it is there."""
        at = bisect_left(self.lst, rank(value), key=rank)
        if self.lst[at : at + 1] != [value]:
            self.lst.insert(at, value)


class OrderedSetLattice(Lattice):
    """A set that only grows, as a sorted list.

    Examples
    --------
    >>> OrderedSetLattice(ListBasedOrderedSet([b"b", b"a"])).reveal()
    [b'a', b'b']
    """

    _name = "ordered-set"

    def __init__(self, value: ListBasedOrderedSet | None = None) -> None:
        self._value = [] if value is None else value.lst


class _Causal(Lattice):
    _name = "causal"

    def __init__(self, *given: object, **named: object) -> None:
        raise TypeError(
            "the store keeps clocks and dependencies itself: make this by "
            f"Serializer().dump_lattice(value, {type(self).__name__})"
        )


class SingleKeyCausalLattice(_Causal):
    """The same as `MultiKeyCausalLattice`: a call's level says how causal it is, not a key's type."""


class MultiKeyCausalLattice(_Causal):
    """Values that were written side by side, the latest first. `Serializer.dump_lattice` makes one.

    Raises
    ------
    TypeError
        If it is called: the store takes no vector clocks.

    Examples
    --------
    >>> Serializer().dump_lattice("draft", MultiKeyCausalLattice).reveal()
    ['draft']
    """


class Serializer:
    """Puts values into lattices, and takes them out. They are encoded only when they are sent.

    Examples
    --------
    >>> serializer = Serializer()
    >>> serializer.load_lattice(serializer.dump_lattice({"bias": 0.5}))
    {'bias': 0.5}
    """

    def dump_lattice(
        self,
        value: Any,
        typ: type[Lattice] | None = None,
        causal_dependencies: Mapping[str, Any] | None = None,
    ) -> Lattice:
        """A value as a lattice of the class ``typ``; by default a set as a set, and all else as a pair.

        Raises
        ------
        TypeError
            If ``typ`` is no class that can be made of a value alone.
        ValueError
            If there are ``causal_dependencies``: a session notes them.

        Examples
        --------
        >>> Serializer().dump_lattice([2, 1], OrderedSetLattice)
        <OrderedSetLattice [1, 2]>
        """
        if causal_dependencies:
            raise ValueError(
                'dependencies are not given: read them, and put this, in `with cb.session("dsc")`'
            )
        if typ is None:
            typ = SetLattice if isinstance(value, set) else LWWPairLattice
        if typ not in _MAKERS:
            raise TypeError(f"typ is one of {', '.join(kind.__name__ for kind in _MAKERS)}; not {typ!r:.80}")
        return _MAKERS[typ](value)

    def load_lattice(self, lattice: Lattice) -> Any:
        """The value in a lattice; of a causal one, the list of its siblings.

        Raises
        ------
        TypeError
            If that is no lattice.

        Examples
        --------
        >>> Serializer().load_lattice(SetLattice({1}))
        {1}
        """
        if not isinstance(lattice, Lattice):
            raise TypeError(f"{lattice!r:.80} is no lattice; kvs_client.get gives None for a missing key")
        return lattice.reveal()

    def __getattr__(self, name: str) -> NoReturn:
        advice = ": values go into lattices as they are, by dump_lattice and load_lattice"
        raise AttributeError(f"Serializer has no {name!r}{advice if name in ('dump', 'load') else ''}")


_MAKERS: dict[type[Lattice], Callable[[Any], Lattice]] = {
    LWWPairLattice: LWWPairLattice._of,
    SetLattice: SetLattice,
    OrderedSetLattice: lambda value: OrderedSetLattice(ListBasedOrderedSet(value)),
    SingleKeyCausalLattice: lambda value: SingleKeyCausalLattice._of([value]),
    MultiKeyCausalLattice: lambda value: MultiKeyCausalLattice._of([value]),
}
_PLAIN: dict[str, type[Lattice]] = {
    "atomic": LWWPairLattice,
    **{kind._name: kind for kind in (LWWPairLattice, SetLattice, OrderedSetLattice, PriorityLattice)},
}
"""By the name of the store's lattice, the classes that hold what it reveals."""


class KvsClient:
    """The store, in terms of Anna's lattices: `CloudburstConnection.kvs_client`, which has the example."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def put(self, key: str, value: Lattice) -> bool:
        """Merge a lattice into a key; True once the store has it.

        Raises
        ------
        TypeError
            If ``value`` is no lattice.
        ValueError
            If it is a causal one with several siblings: a put is one write.
        LatticeMismatch, SerializationError
            As of `Client.put`.
        """
        if not isinstance(value, Lattice):
            raise TypeError(f"kvs_client.put takes a lattice, not {value!r:.80}: for a value, use put_object")
        held = value._value
        if isinstance(value, _Causal):
            if len(held) != 1:
                raise ValueError(f"key {key!r}: {len(held)} siblings cannot be put; make one value of them")
            (held,) = held
        # A pair is a plain put, which in a session is what its level makes of it; but a set would merge.
        is_plain = isinstance(value, LWWPairLattice) and not isinstance(held, set)
        self._client.put(key, held, None if is_plain else value._name)
        return True

    def get(self, keys: str | list[str]) -> dict[str, Lattice | None]:
        """The lattice of each key, also if it is one key, by key; None for one that is missing.

        Raises
        ------
        LatticeMismatch
            If a key holds a lattice that Anna's client does not have, such as a counter.
        InvalidName, CallTimeout
            As of `Client.get`.
        """
        names = keys if isinstance(keys, list) else [keys]
        found = self._client._lattices(names)
        return {key: None if one is None else _shown(key, one) for key, one in zip(names, found, strict=True)}


def _shown(key: str, lattice: AnyLattice) -> Lattice:
    if lattice.name == _Causal._name:
        return MultiKeyCausalLattice._of(siblings(lattice, key=key))
    if lattice.name not in _PLAIN:
        raise LatticeMismatch(
            f"key {key!r} holds {called(lattice)!r}, which kvs_client lacks: use get_object"
        )
    return _PLAIN[lattice.name]._of(reveal(lattice, key=key))
