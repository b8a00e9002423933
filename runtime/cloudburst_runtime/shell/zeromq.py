"""Messages through a ZeroMQ socket, without waiting: what both ends of a link to another host do with theirs.

Law: frames in, frames out. pyzmq's own functions for messages of several frames compute with enums for each
of them and raise when nothing is there, which takes longer than the link does; so the numbers are plain here.

A socket's descriptor tells of a change once, and whatever is done with the socket may use that up. So whoever
sleeps until it is readable has asked `has_input` last.
"""

from __future__ import annotations

from collections.abc import Sequence

import zmq

_EVENTS, _RCVMORE, _POLLIN = int(zmq.EVENTS), int(zmq.RCVMORE), int(zmq.POLLIN)
_LAST, _NOT_LAST = int(zmq.NOBLOCK), int(zmq.NOBLOCK | zmq.SNDMORE)


def descriptor(socket: zmq.Socket[bytes]) -> int:
    """What becomes readable when something may have come."""
    return int(socket.get(zmq.FD))


def has_input(socket: zmq.Socket[bytes]) -> bool:
    """Whether a message is there."""
    return bool(int(socket.get(_EVENTS)) & _POLLIN)


def receive(socket: zmq.Socket[bytes]) -> list[bytes] | None:
    """The frames of the next message; None if there is none."""
    if not has_input(socket):
        return None
    frames = [socket.recv(_LAST)]
    while socket.get(_RCVMORE):
        frames.append(socket.recv(_LAST))
    return frames


def send(socket: zmq.Socket[bytes], frames: Sequence[bytes | memoryview]) -> bool:
    """Send a message; False if there is no room for it, or no connection."""
    try:
        for part in frames[:-1]:
            socket.send(part, _NOT_LAST)
        socket.send(frames[-1], _LAST)
    except zmq.Again:
        return False
    return True
