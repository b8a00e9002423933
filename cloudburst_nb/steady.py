"""Objects of other libraries without what is another in each run by its nature: times, addresses, names.

Law: a value in, a shallow copy of it out, or the value itself; no library is imported for it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from cloudburst_runtime.imported import imported

Attributes = dict[str, Any]


def steady(value: Any) -> Any:
    """A value as it is the same in each run.

    Examples
    --------
    >>> steady([1, 2])
    [1, 2]
    """
    for module, name, changed in _UNSTEADY:
        found = imported(module, name)
        if found is not None and isinstance(value, getattr(found, name)):
            same = object.__new__(type(value))  # a styled table's own way to make a copy adds templates
            vars(same).update(changed(vars(value)))
            return same
    return value


def _search(attributes: Attributes) -> Attributes:
    if "cv_results_" not in attributes:
        return attributes
    results = attributes["cv_results_"].items()
    untimed = {name: column for name, column in results if not name.endswith(("_fit_time", "_score_time"))}
    return attributes | {"cv_results_": untimed, "refit_time_": None}


_UNSTEADY: list[tuple[str, str, Callable[[Attributes], Attributes]]] = [
    ("pandas.io.formats.style", "Styler", lambda attributes: attributes | {"uuid": ""}),
    ("sklearn.model_selection._search", "BaseSearchCV", _search),
    ("sklearn.feature_extraction.text", "_VectorizerMixin", lambda each: each | {"_stop_words_id": None}),
]
"""The module and the name of a class, and what is made of the attributes of its objects."""
