"""This project's probes of a data set that lies in the store.

Law: that of `benchmarks.ours`, of which this is a part.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from benchmarks import work
from benchmarks.measure import Probe, timed
from benchmarks.our_runtime import Runtime


class Data(Runtime):
    """A call sums each of so many arrays of so many bytes."""

    def over_stored(self, count: int, size: int) -> Probe:
        """No executor has read them before."""
        put, summed = self._data(count, size)
        return timed(
            summed, expect=work.sums_of_data(count, size), before=lambda: (self._delete(count), put())
        )

    def put_and_summed(self, count: int, size: int) -> Probe:
        """Those of the sample before are deleted by then."""
        put, summed = self._data(count, size)
        sums = work.sums_of_data(count, size)
        return timed(lambda: (put(), summed())[1], expect=sums, before=lambda: self._delete(count))

    def after_restart(self, count: int, size: int, passes: int) -> Probe:
        """After a restart and so many passes; the system still has the file in its memory."""
        put, summed = self._data(count, size)
        put()

        def restart() -> None:
            self.cb.down()
            self._made.clear()
            self.start()
            for _ in range(passes):
                summed()

        return timed(summed, expect=work.sums_of_data(count, size), before=restart)

    def _delete(self, count: int) -> None:
        for number in range(count):
            self.cb.delete(f"data/{number}")

    def _data(self, count: int, size: int) -> tuple[Callable[[], None], Callable[[], Any]]:
        """What puts the arrays, and what sums them."""
        arrays = {f"data/{number}": array for number, array in enumerate(work.new_data(count, size))}

        def put() -> None:
            for key, array in arrays.items():
                self.cb.put(key, array)

        return put, lambda: self.cb.gather(self._function("total", work.total).map(map(self.cb.ref, arrays)))
