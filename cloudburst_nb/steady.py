"""Objects of other libraries without what is another in each run by its nature: times, addresses, names.

Law: a value is never changed, and no library is imported for it.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from cloudburst_runtime.imported import imported

Attributes = dict[str, Any]

FITTED_AT = re.compile(
    r"Date: {3,}\w{3}, \d\d,? \w{3},? \d{4}(.*\n.*?)Time: {3,}\d\d:\d\d:\d\d"
    r"|^Date: {3,}\d{4}-\d\d-\d\d \d\d:\d\d(?= +[A-Z][\w -]*: )",
    re.MULTILINE,
)
"""In a summary of statsmodels, of its first and its second kind."""


def undated(text: str) -> str:
    """A text without when the models were fitted whose summaries it has.

    Examples
    --------
    >>> undated("Date:      2027-01-09 12:13 BIC:   27.5")
    ' BIC:   27.5'
    """
    return FITTED_AT.sub(r"\1", text)


def summary_of(value: object) -> str | None:
    """The text of a summary of statsmodels, which is no more than that; None of all else."""
    kind = type(value)
    is_summary = kind.__name__.endswith("Summary") and str(kind.__module__).startswith("statsmodels.")
    return undated(str(value)) if is_summary else None


def steady(value: Any) -> Any:
    """A shallow copy of a value that is the same in each run, or the value itself.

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
