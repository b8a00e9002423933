"""The exception that is raised here for a call that has failed elsewhere.

Law: there is always one, also if that of the function cannot be read here.
"""

from __future__ import annotations

import pickle

from cloudburst_nb.errors import ErrorKinds, RemoteTraceback, SerializationError
from cloudburst_runtime import inplace
from cloudburst_runtime.messages import Failure


def exception_of(failure: Failure) -> BaseException:
    """The exception to raise for a failure; the remote traceback is its cause."""
    if failure.kind == "user" and failure.exception is not None:
        try:
            error = pickle.loads(failure.exception.data)
        except Exception as problem:
            error = SerializationError(f"{failure.message} (and its class cannot be read here: {problem})")
    else:
        error = ErrorKinds.revive(failure.kind, failure.message)
    if failure.traceback:
        inplace.complete(error, {"__cause__": RemoteTraceback(_named(failure.traceback))})
    assert isinstance(error, BaseException)
    return error


def _named(traceback: str) -> str:
    try:
        from cloudburst_nb.display.tracebacks import named  # most calls do not fail
    except (OSError, ImportError):  # no descriptor is left to import with: the call's error matters more
        return traceback
    return named(traceback)
