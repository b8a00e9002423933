"""Which descriptors are ready: the system's own ways of waiting behind one face.

Law: descriptors and flags; what they belong to is not known here.
"""

from __future__ import annotations

import select
from collections.abc import Sequence
from typing import Any

from cloudburst_runtime.shell import affinity, processors, seats, threads
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.doorbell import Doorbell
from cloudburst_runtime.shell.lines import Lines
from cloudburst_runtime.shell.roaming import Roaming
from cloudburst_runtime.shell.spinning import Spin

NO_SEAT = (seats.NONE,)


class Poller:
    """epoll where there is one, poll elsewhere; both level-triggered, but for doorbells."""

    def __init__(self) -> None:
        self._epoll = select.epoll() if hasattr(select, "epoll") and not threads.are_green() else None
        self._peek: Any = None
        """Says whether epoll has something, and uses no ring up."""
        if self._epoll is not None:
            self._peek = threads.unpatched("select", "poll")()
            self._peek.register(self._epoll, select.POLLIN)
        self._masks: dict[int, int] = {}
        """What is waited for, by descriptor, where there is no epoll."""
        self._bells: dict[int, Doorbell] = {}
        self._spin: Spin | None = None
        self.lines = Lines()
        self.seat: Sequence[int] = NO_SEAT
        """Has the word that says where to sleep, without a look (`seats`); others may write it."""

    def spin_for(self, limit_us: float, turns_max: int) -> Spin | None:
        """From now on, let an eager `poll` look for so long before it sleeps; with epoll only."""
        if self._epoll is not None and limit_us:
            roaming = Roaming(turns_max, processors.leave)
            self._spin = Spin(
                self._epoll.poll,
                limit_us,
                processors.to_spare,
                roaming,
                processors.staying,
                lines=self.lines,
            )
        return self._spin

    def catch(self) -> list[tuple[int, int]]:
        """What comes within some microseconds, if it pays to look for that; else nothing: then `poll`."""
        if self._spin is None or self.lines.left or (self.seat[0] and self._seated()[1] > 0):
            return []
        return self._spin.catch()

    def _seated(self) -> tuple[int, float]:
        return seats.read(self.seat[0], now_ms())

    @property
    def live(self) -> bool:
        """Whether a change takes effect in a wait that has begun already."""
        return self._epoll is not None

    def add(self, fd: int) -> None:
        if self._epoll is None:
            self._masks[fd] = select.POLLIN
        else:
            self._epoll.register(fd, select.POLLIN)

    def add_bell(self, bell: Doorbell) -> bool:
        """Have its chime be ready once after each ring; False where that cannot be had."""
        if self._epoll is None:
            return False
        self._bells[bell.chime] = bell
        self._epoll.register(bell.chime, select.EPOLLIN | select.EPOLLET)
        return True

    def want_write(self, fd: int, wanted: bool) -> None:
        mask = select.POLLIN | select.POLLOUT if wanted else select.POLLIN
        if self._epoll is None:
            self._masks[fd] = mask
        else:
            self._epoll.modify(fd, mask)

    def remove(self, fd: int) -> None:
        if self._epoll is None:
            del self._masks[fd]
        else:
            self._epoll.unregister(fd)
            self._bells.pop(fd, None)

    def poll(self, timeout_ms: float | None, eager: bool = False) -> list[tuple[int, int]]:
        if self.lines.left:
            left, self.lines.left = self.lines.left, []
            return left
        if self.seat[0] and timeout_ms != 0 and self._spin is not None:
            processor, left_ms = self._seated()
            if left_ms > 0:
                self._spin.has_room = False
                longest = left_ms if timeout_ms is None else min(left_ms, timeout_ms)
                return processors.staying(self._sleep, longest, processor)
        if eager and self._spin is not None:
            return self._spin.wait(-1 if timeout_ms is None else timeout_ms / 1000)
        return self._sleep(timeout_ms)

    def _sleep(self, timeout_ms: float | None) -> list[tuple[int, int]]:
        if self.lines.open and (ready := self.lines.end()):
            return ready + self.poll(0)  # it may have lain there for long, and its cancel in the socket
        if self._epoll is not None:
            return self._epoll.poll(-1 if timeout_ms is None else timeout_ms / 1000)
        poll = threads.new_poll()
        for fd, mask in self._masks.copy().items():  # another thread may add one
            poll.register(fd, mask)
        return list(poll.poll(timeout_ms))

    def has_news(self) -> bool:
        """Whether a `poll` might find something now; from any thread, one at a time."""
        return self._peek is None or self.lines.has_piece() or bool(self._peek.poll(0))

    def break_off(self) -> None:
        """A `poll` was interrupted: what it had found, the next one finds."""
        self.lines.break_off()
        for bell in list(self._bells.values()):
            bell.repeat()
        affinity.free()

    def fileno(self) -> int:
        return self._epoll.fileno() if self._epoll is not None else -1

    def close(self) -> None:
        self.lines.forget_all()
        self.seat = NO_SEAT
        self._bells.clear()
        if self._epoll is not None:
            self._epoll.close()
