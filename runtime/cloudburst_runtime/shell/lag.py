"""Whether a link to another host lags: what is sent over it, or answered, may still be on its way.

Law: a core; it is told the time, and how many bytes have passed its end of the link.

ZeroMQ, the system and the network take many megabytes and say nothing of how far these have come. So an end
that has sent or received much asks the other for an *echo*. The question waits behind all that goes there,
the echo behind all that comes back, of whichever channel; while it is late, the link lags. A link that
is busy and keeps up is not: what got no answer there is asked again as ever.
"""

from __future__ import annotations

import math

from cloudburst_runtime.ids import Millis

UNASKED_BYTES_MAX = 65_536
"""So much may pass without an echo: it delays nothing for long, and to send it again costs little."""

LATE_SHARE = 1 / 3
"""Of ``resend_ms``, after which an echo is late. What is sent may wait for one echo that is not before its
own is asked for, and that must be late by the time at which it would be sent again."""


class Lag:
    """One end of a link.

    Parameters
    ----------
    resend_ms
        After how long those who use the link ask again.

    Examples
    --------
    >>> lag = Lag(resend_ms=900.0)
    >>> lag.passed(100, now=0.0), lag.passed(20_000_000, now=0.0)
    (False, True)
    >>> lag.lags(now=100.0), lag.lags(now=900.0)
    (False, True)
    >>> lag.echoed(now=9000.0), lag.lags(now=9100.0), lag.lags(now=9900.0)
    (False, True, False)
    """

    def __init__(self, resend_ms: Millis) -> None:
        self._late_ms = LATE_SHARE * resend_ms
        self._unasked_bytes = 0
        self._late_at: Millis = math.inf  # of the echo that is waited for
        self._lagging_until: Millis = -math.inf

    def passed(self, nbytes: int, now: Millis) -> bool:
        """So much was sent or received; whether to ask for an echo now."""
        self._unasked_bytes += nbytes
        if self._unasked_bytes <= UNASKED_BYTES_MAX or self._late_at != math.inf:
            return False
        self._unasked_bytes, self._late_at = 0, now + self._late_ms
        return True

    def echoed(self, now: Millis) -> bool:
        """The echo is here; whether to ask for another one."""
        if self._late_at <= now:  # what has just arrived wants an answer, and the next echo is not late yet
            self._lagging_until = now + self._late_ms
        self._late_at = math.inf
        return self.passed(0, now)

    def lags(self, now: Millis) -> bool:
        """Whether an echo is late, or was a moment ago."""
        return self._late_at <= now or now < self._lagging_until

    def due(self, now: Millis) -> Millis | None:
        """When `lags` may change by itself, after ``now``."""
        return min((at for at in (self._late_at, self._lagging_until) if now < at < math.inf), default=None)
