"""Of which types `makeup` can tell whether an object's pickle would still be the same.

Law: a type of which nothing is known is none of these. No library is imported for it.
"""

from __future__ import annotations

import dataclasses
import types
import typing
from collections.abc import Mapping

import cloudpickle

CONSTANTS = frozenset(
    (
        *(type(None), type(...), type(NotImplemented), bool, int, float, complex, str, bytes, range),
        *(types.GetSetDescriptorType, types.MemberDescriptorType),
        *(types.WrapperDescriptorType, types.MethodDescriptorType),
        *(typing.ForwardRef, type(typing.ClassVar), type(typing.Literal)),
        type(dataclasses.MISSING),  # since Python 3.15 that of all sentinels, which go by their names
    )
)
_CONSTANTS_OF = {
    "re": ("Pattern",),
    "pathlib": ("PosixPath", "PurePosixPath"),
    "datetime": ("date", "datetime", "time", "timedelta", "timezone"),
    "decimal": ("Decimal",),
    "fractions": ("Fraction",),
    "logging": ("Logger", "RootLogger"),
    "numpy": ("ufunc", "_ArrayFunctionDispatcher", "float32", "float64", "int32", "int64"),
    "pydantic_core": ("PydanticUndefinedType",),
}
"""Further types, by packages that need not be imported: nobody can change these, or they go by name."""
_METACLASSES_OF = {
    "builtins": ("type",),
    "abc": ("ABCMeta",),
    "enum": ("EnumType",),
    "typing": ("_ProtocolMeta", "_TypedDictMeta"),
    "pydantic": ("ModelMetaclass",),
}
_PLAIN_OF = {
    "builtins": ("object", "tuple", "mappingproxy"),
    "types": ("SimpleNamespace",),
    "typing": ("Generic", "NewType"),
    "functools": ("partial",),
    "pydantic_core": ("SchemaValidator", "SchemaSerializer"),
}
_HOOKS = (
    *("__reduce__", "__reduce_ex__", "__getstate__", "__setstate__", "__getnewargs__", "__getnewargs_ex__"),
    *("__new__", "__del__", "__getattr__", "__getattribute__"),
)
"""With one of these, the copy of an object may be more than its attributes, or less."""
_OF_RECORDS = ("dataclasses", "attr", "pydantic")
"""Unless it is from such a package."""
_IMMUTABLE_TYPE = 1 << 8
"""A flag that no class has which is written in Python."""


def is_constant(kind: type) -> bool:
    """Of one that is not among `CONSTANTS`."""
    return _is_among(_CONSTANTS_OF, kind) or (
        kind.__module__ == "numpy.dtypes" and "Void" not in kind.__name__
    )


def is_plain_metaclass(kind: type) -> bool:
    """Whether its classes have all that is pickled of them among their attributes."""
    return _is_among(_METACLASSES_OF, kind)


def is_plain(kind: type) -> bool:
    """Whether the pickle of an object depends on nothing but what the garbage collector finds in it.

    Examples
    --------
    >>> import argparse, random
    >>> is_plain(argparse.Namespace), is_plain(random.Random)
    (True, False)
    """
    return all(_is_among(_PLAIN_OF, base) or _adds_only_attributes(base) for base in kind.__mro__)


def is_of_records(method: object) -> bool:
    """Whether `dataclasses` or the like has given it to a class."""
    return _package(method) in _OF_RECORDS


def _adds_only_attributes(cls: type) -> bool:
    if cls.__flags__ & _IMMUTABLE_TYPE or cls in cloudpickle.Pickler.dispatch_table:
        return False
    own = vars(cls)
    of_named_tuple = ("__new__", "__getnewargs__") if "_field_defaults" in own else ()
    return all(name in of_named_tuple or is_of_records(own[name]) for name in _HOOKS if name in own)


def _is_among(names: Mapping[str, tuple[str, ...]], kind: type) -> bool:
    return kind.__name__ in names.get(_package(kind), ())


def _package(part: object) -> str:
    return str(getattr(part, "__module__", "")).partition(".")[0]
