"""Two processes that send each other numbered messages of all sizes, and look and sleep as they like.

``python -m tests.lines_chat directory name peer seed`` fails if a message is lost, repeated or overtaken.
"""

from __future__ import annotations

import random
import sys
import time

from cloudburst_runtime.effects import Received
from cloudburst_runtime.messages import Failed, Failure, Hello
from cloudburst_runtime.shell.transport import Hub

MESSAGES = 6_000
SIZES = (1, 1, 1, 300, 300, 9_000, 40_000, 400_000)
SECONDS_MAX = 120.0


def chat(hub: Hub, peer: str, seed: int) -> None:
    """Send so many messages, and take as many."""
    random_ = random.Random(seed)
    sent = expected = 0
    deadline = time.monotonic() + SECONDS_MAX
    while sent < MESSAGES or expected < MESSAGES:
        assert time.monotonic() < deadline, f"{sent} were sent, {expected} have come"
        if random_.random() < 0.4:
            hub.announce(peer)
        for _ in range(random_.choice((0, 1, 1, 1, 3))):
            if sent < MESSAGES and sent - expected < 50:
                hub.send(peer, Failed(sent, Failure("x", "y" * random_.choice(SIZES))))
                sent += 1
        if random_.random() < 0.2:
            time.sleep(random_.choice((0.0, 1e-5, 2e-4)))
        if sent == MESSAGES or random_.random() < 0.7:
            for event in hub.collect(
                hub.wait(random_.choice((0.0, 0.05, 20.0)), eager=random_.random() < 0.7)
            ):
                if isinstance(event, Received) and isinstance(event.message, Failed):
                    assert event.message.req == expected, f"{event.message.req} came, not {expected}"
                    expected += 1


def main(directory: str, name: str, peer: str, seed: int) -> None:
    """One end; the one whose name comes first listens."""
    hub = Hub(directory, Hello(name, "test"))
    hub.spin_for(100.0)
    if name < peer:
        hub.listen()
        print("listening", flush=True)
        while peer not in hub.peers:
            hub.collect(hub.wait(1000.0))
    chat(hub, peer, seed)
    hub.send(peer, Hello(name, "done"))
    while peer in hub.peers:  # what is left of the last messages goes before the connection does
        if any(
            isinstance(event.message, Hello)
            for event in hub.collect(hub.wait(1000.0))
            if type(event) is Received
        ):
            break
    print("done", flush=True)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], sys.argv[3], int(sys.argv[4]))
