"""What all messages are, and how any of them tells of a failure.

Law: a struct is an array on the wire, and no part of a cycle: the garbage collector does not see it.
"""

import msgspec

from cloudburst_runtime.values import Value


class Wire(msgspec.Struct, array_like=True, gc=False):
    """The base of all messages and their parts."""


class Failure(Wire):
    """Why something failed: an error of this project's tree, or an exception of user code.

    Attributes
    ----------
    kind
        The error class's name; ``"user"`` for an exception that user code raised.
    message
        One paragraph.
    traceback
        The remote traceback, with source lines; empty for errors of the runtime.
    exception
        The pickled exception (``kind == "user"``).
    """

    kind: str
    message: str
    traceback: str = ""
    exception: Value | None = None
