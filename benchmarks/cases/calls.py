"""One call at a time."""

from __future__ import annotations

from benchmarks.case import Case, Effort, Row, cases_of, messages_limit

GROUP = "Calls"
BESIDE_ZMQ = "a no-op, with a ping-pong of pyzmq's REQ and REP as the limit"
CROWDED = "a no-op while the other systems are awake"


@cases_of
def calls(effort: Effort) -> list[Case]:
    """A no-op, awaited or not, also among others at rest; and the shared counter, a call with a write."""
    compiled = Row("ray", "compiled_noop", label="Ray, compiled graph")
    awaited = Row("cloudburst", "noop_awaited", label="cloudburst-nb, await")
    limit = messages_limit("ping_pong")
    return [
        Case(GROUP, "no-op call", "noop", rows=(awaited, compiled), **limit),
        Case(GROUP, CROWDED, "noop", rows=(awaited, compiled), crowded=True, **limit),
        Case(GROUP, BESIDE_ZMQ, "noop", limit=("zmq_ping_pong", ()), peers=False),
        Case(GROUP, "a notebook's dataclass there and back", "noop_with_own", ("dataclass",), **limit),
        Case(GROUP, "a notebook's model there and back", "noop_with_own", ("model",), **limit),
        Case(GROUP, "a call with a reference to a new key", "noop_with_new_key", peers=False, **limit),
        Case(GROUP, "a reference to a dict of 10,000", "looked_up", (10_000, True), peers=False, **limit),
        Case(GROUP, "such a reference with `copy=False`", "looked_up", (10_000, False), peers=False, **limit),
        Case(GROUP, "a function that calls another and waits", "nested", peers=False, **limit),
        Case(GROUP, "a no-op whose caller asks `done()` until it is", "polled", peers=False, **limit),
        Case(GROUP, "two functions that take turns by a key, each turn", "turns", peers=False, **limit),
        Case(
            GROUP,
            "a function that reads 8 KB and writes them back",
            "rewritten",
            (8_000,),
            peers=False,
            **limit,
        ),
        Case(GROUP, "shared counter, one increment", "counter", **limit),
    ]
