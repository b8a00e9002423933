"""Whole programs, as they are written for this project.

Law: that of `benchmarks.ours`, of which this is a part.
"""

from __future__ import annotations

import math
import operator
import time
from collections.abc import Callable
from typing import Any

from benchmarks import programs, work
from benchmarks.measure import Probe, rehearsed, timed
from benchmarks.our_runtime import Runtime


def branch(widths: list[int], seconds: float) -> int:
    """A node of a tree of calls; how many leaves have computed."""
    import cloudburst_nb as cb

    if not widths:
        return work.leaf(seconds)
    below = cb.get_function("branch")
    return int(sum(cb.gather([below(widths[1:], seconds) for _ in range(widths[0])])))


def in_parts(seed: int, size: int, width: int) -> list[Any]:
    """A map task of the shuffle, whose parts travel one by one."""
    import cloudburst_nb as cb

    return cb.Parts(programs.split(seed, size, width))


def serving() -> None:
    """Waits until it is cancelled."""
    time.sleep(3_600)


class Programs(Runtime):
    """The probes of whole programs."""

    def shuffle(self, width: int, size: int) -> Probe:
        """A reduce task is given its part of the future of each map task."""
        split, merge = self._function("in_parts", in_parts), self._function("merge", programs.merge)

        def once() -> Any:
            outputs = [split(seed, size, width) for seed in range(width)]
            return self.cb.gather([merge(*[each.part(index) for each in outputs]) for index in range(width)])

        return timed(once, expect=programs.shuffled(width, size))

    def shuffle_by_client(self, width: int, size: int) -> Probe:
        """As the pools do it."""
        functions = {raw: self._function(raw.__name__, raw) for raw in (programs.split, programs.merge)}

        def mapped(raw: Callable[..., Any], *columns: Any) -> Any:
            return self.cb.gather(functions[raw].map(*columns))

        return programs.shuffling_by(mapped, width, size)

    def sweep(self, calls: int, size: int) -> Probe:
        """Each time another array, which all calls get as an argument."""
        import numpy

        data, pick = numpy.zeros(size // 8), self._function("pick", operator.getitem)

        def once() -> Any:
            numpy.add(data, 1, out=data)
            return self.cb.gather([pick(data, at) for at in range(calls)]) == [data[0]] * calls

        return timed(once, expect=True)

    def refilled(self, in_flight: int, *seconds: float) -> Probe:
        compute = self._function("compute", work.compute)
        return programs.refilling_futures(compute, in_flight, seconds, self.cb.wait)

    def tree(self, widths: list[int], seconds: float) -> Probe:
        root = self._function("branch", branch)
        return rehearsed(timed(lambda: root(widths, seconds).get(), expect=math.prod(widths)))

    def beside_server(self, *seconds: float) -> Probe:
        compute, serve = self._function("compute", work.compute), self._function("serve", serving)
        probe = timed(lambda: self.cb.gather(compute.map(seconds)), expect=list(seconds))

        def block(count: int, seconds_max: float) -> list[float]:
            server = serve()
            time.sleep(programs.BEGUN_SECONDS)
            samples = probe(count, seconds_max)
            server.cancel()
            return samples

        return block

    def downloads(self, count: int, wait_seconds: float, seconds: float) -> Probe:
        download, plot = self._function("download", programs.download), self._function("plot", programs.plot)

        def once() -> Any:
            return self.cb.gather([plot(download(wait_seconds, seconds)) for _ in range(count)])

        return timed(once, expect=[seconds] * count, before=self.restart)

    def waits(self, count: int, every: int, seconds: float) -> Probe:
        fetch, given = self._function("fetch", programs.fetch), programs.waits_of(count, every, seconds)
        return timed(lambda: self.cb.gather(fetch.map(given)), expect=given, before=self.restart)

    def streamed_waits(self, count: int, every: int, seconds: float) -> Probe:
        fetch, given = self._function("fetch", programs.fetch), programs.waits_of(count, every, seconds)
        return timed(lambda: list(fetch.imap(given)), expect=given, before=self.restart)

    def waits_in_rounds(self, rounds: int, count: int, seconds: float) -> Probe:
        fetch, given = self._function("fetch", programs.fetch), [seconds] * count

        def once() -> list[Any]:
            return [self.cb.gather(fetch.map(given)) for _ in range(rounds)]

        return timed(once, expect=[given] * rounds, before=self.restart)

    def behind_own(self, *seconds: float) -> Probe:
        compute = self._function("compute", work.compute)
        return programs.passing(
            lambda: compute.map(seconds), self.cb.gather, lambda: self.same(1, urgent=True).get()
        )
