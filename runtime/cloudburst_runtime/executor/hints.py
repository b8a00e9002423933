"""Notes on exceptions of user code that come of its running here, and not in the notebook.

Law: a note says what to do instead; the exception is otherwise as it was raised.
"""

from __future__ import annotations

import re
from pickle import PicklingError
from types import FunctionType
from typing import Any

from cloudburst_runtime import inplace, slices
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.values import decode

NOT_IN_MAIN = r"^(Can't (pickle|get attribute) .*(as|on|module) '?|module ')__main__"
"""What the versions of Python say."""
REFUSED_BY_PANDAS = r"(?s)^Invalid value .* for dtype"
"""What that says also of a column that is read-only."""


def add_to(error: BaseException, task: Task) -> None:
    """Add what there is to say of an exception that the function of this task has raised."""
    assert task.function is not None
    _explain_arguments(error, task)
    _explain_functions(error)
    _explain_references(error)
    _explain_slices(error)
    _explain_main(error)
    if task.function.library or task.resolved:
        _explain_views(error)


def _explain_arguments(error: BaseException, task: Task) -> None:
    """Say where too many or too few arguments may have come from: a predecessor's tuple."""
    frames = error.__traceback__
    if type(error) is not TypeError or frames is None or frames.tb_next is not None or task.known is None:
        return
    for trigger in task.inputs:
        value = None if trigger.value is None else decode(trigger.value)
        if type(value) is tuple:
            name = task.known.plan.nodes[trigger.source].function
            error.add_note(
                f"{name!r} returned a tuple: in a DAG each of its {len(value)} parts is an argument of its "
                "own (return a list to pass it as one)"
            )


def _explain_functions(error: BaseException) -> None:
    """Say what became of a cloud function that another one uses as in the notebook."""
    if type(error) is not AttributeError:
        return
    if type(error.obj) is FunctionType and error.name in ("map", "imap", "local"):
        how = "call it as it is"
    elif error.name == "get" and (name := _captured_by(error)):
        how = f"{name}(…) returns its result, not a future"
    else:
        return
    error.add_note(
        f"inside a cloud function others are plain functions, which run on the spot: {how}; or take "
        "cb.get_function(name), whose calls go to executors"
    )


def _explain_references(error: BaseException) -> None:
    """Say why a reference is not its value, where it was used as that."""
    if type(error) not in (TypeError, AttributeError):
        return
    if _says(error, "'CloudburstReference'"):  # by its name, as the runtime does not know the class
        error.add_note(
            "a reference becomes its value only as an argument that the caller gives; one that a function "
            "returns, or that is inside an argument, is read by cloudburst.get(reference.key)"
        )


def _explain_slices(error: BaseException) -> None:
    """Say why a module lacks what it has in the notebook: a whole one would know its file."""
    if (
        type(error) is AttributeError
        and slices.is_module_by_value(error.obj)
        and "__file__" not in vars(error.obj)
    ):
        error.add_note(
            "of a module beside the notebook, a value takes along only what its code names: "
            f"write {vars(error.obj).get('__name__')}.{error.name} somewhere in that code"
        )


def _explain_main(error: BaseException) -> None:
    """Say why pickle, and joblib with it, does not find what the notebook has defined."""
    if type(error) in (PicklingError, AttributeError) and _says(error, NOT_IN_MAIN):
        error.add_note(
            "an executor has another __main__ than the notebook. If pickle or joblib looks for a class "
            "there: return the object and save it in the notebook, cb.put it, or write it with "
            "cloudpickle.dump, which pickle.load reads anywhere"
        )


def _explain_views(error: BaseException) -> None:
    """Say why an array or a frame cannot be changed, where it may have come from the store."""
    is_of_pandas = type(error) is TypeError and _says(error, REFUSED_BY_PANDAS)
    if is_of_pandas or (type(error) is ValueError and "read-only" in str(error)):
        error.add_note(
            "large values that a reference or cloudburst.get() gives are views of the store, which all "
            "share: take a copy to change (.copy())"
        )


def _says(error: BaseException, pattern: str) -> bool:
    """Not by `str`, which may run user code."""
    return any(type(said) is str and re.search(pattern, said) for said in error.args)


def _captured_by(error: BaseException) -> str:
    """A cloud function that is called by its name where this was raised, if there is one."""
    raised = error.__traceback__
    assert raised is not None
    while raised.tb_next is not None:
        raised = raised.tb_next
    frame = raised.tb_frame
    known = {**frame.f_globals, **frame.f_locals}
    names = [*frame.f_code.co_names, *frame.f_code.co_freevars]
    return next((name for name in names if _is_captured(known.get(name))), "")


def _is_captured(value: Any) -> bool:
    return type(value) is FunctionType and value in inplace.captured
