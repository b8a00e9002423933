"""Several client processes of one running contender, and what they do together.

Law: a contender that has an address can be used from further stations; this starts them and has them begin
at once.
"""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor

from benchmarks.contender import Contender
from benchmarks.measure import Probe, timed
from benchmarks.stations import Station, at_once, together

PAUSE_SECONDS = 0.01
SHORT_CALLS_MAX = 150
"""Beside one map: short calls that go first may be all that a slow system has time for."""


def shared(contender: Contender, name: str, opened: list[Station], clients: int, count: int) -> Probe | None:
    """So many calls divided among several client processes; the time of one.

    Parameters
    ----------
    name
        The contender's short name.
    opened
        Gets the stations that are started, for whoever closes them.
    """
    address = contender.address()
    if address is None:
        return None
    more = range(clients - len(opened))
    at_once([lambda: opened.append(Station(name, address=address)) for _ in more])
    share = (count // clients,)
    return timed(lambda: together(opened[:clients], "burst", share), each=share[0] * clients)


def amid_map(
    contender: Contender, name: str, opened: list[Station], short: Probe, seconds: list[float]
) -> Probe | None:
    """Samples of a short call during one map of another client process, however many are asked for.

    The calls do not wait for each other: else one that is held up would be a single sample, and keep all
    those from being made that would have been held up, too.

    Parameters
    ----------
    name, opened
        As for `shared`.
    seconds
        How long each call of the map computes.
    """
    address = contender.address()
    if address is None:
        return None
    if not opened:
        opened.append(Station(name, address=address))

    def block(_count: int, _seconds: float) -> list[float]:
        with ThreadPoolExecutor(1 + SHORT_CALLS_MAX) as threads:
            mapping, calls = threads.submit(together, opened[:1], "uneven", tuple(seconds)), []
            while not calls or (len(calls) < SHORT_CALLS_MAX and not mapping.done()):
                calls.append(threads.submit(short, 1, 0.0))
                time.sleep(PAUSE_SECONDS)
        mapping.result()
        return [sample for call in calls for sample in call.result()]

    return block


def close_all(stations: list[Station]) -> None:
    """End the stations, all at once."""
    at_once([station.close for station in stations])
    stations.clear()
