"""Giving up many calls at once.

Law: it waits for nothing, and knows neither who has wanted them nor why they are wanted no more.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from cloudburst_nb.future import CloudburstFuture


def give_up(futures: Iterable[CloudburstFuture]) -> None:
    """Whoever wanted them was interrupted: cancel those that are not detached."""
    cancel_all(future for future in futures if not future._detached)


def cancel_all(futures: Iterable[CloudburstFuture]) -> None:
    """Cancel them in one piece for each client, so that none is begun for the place that another leaves."""
    numbers: dict[Any, list[int]] = {}
    for future in futures:
        if not future._is_done():
            numbers.setdefault(future._client._shell, []).append(future._number)
    for shell, given_up in numbers.items():
        shell.cancel_all(given_up)
