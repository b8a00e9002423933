"""Every message that crosses a socket, as a tagged msgspec struct.

Law: this package is the protocol; nothing else is sent. Structs are arrays on the wire, tagged with a
small integer, and decoded by one decoder (`wire`). Add fields at the end, with a default.

::

    client ──Register, DefineDag, Place, List…──► node (scheduler) ──Registered, Placed, Revoke…──► client
    client, executor ──Put, Get, Delete, Keys──► node (Anna) ──PutReply, GetReply, Update…──► them
    client ──Call, Calls──► executor ──Trigger, Triggers──► executor ──Result, Results, Returns──► client
    node ──Pin, Shed, Retire──► executor ──Fetch, Load, Idle, Doing──► node ──ExecutorLost──► all

Each call carries its `Header` from step to step. Each request has a number ``req``, chosen by the sender
and repeated when it is sent again, so that the receiver can answer a repetition without acting twice.
"""

# No module of it has `from __future__ import annotations`: msgspec would have each of them compiled again,
# which takes as long as all else here.

# ruff: noqa: F403, F405  (one namespace: else each message would be listed twice more)

from typing import TypeAlias

from cloudburst_runtime.messages.base import *
from cloudburst_runtime.messages.calls import *
from cloudburst_runtime.messages.headers import *
from cloudburst_runtime.messages.keys import *
from cloudburst_runtime.messages.pool import *
from cloudburst_runtime.messages.processes import *
from cloudburst_runtime.messages.replication import *
from cloudburst_runtime.messages.scheduling import *
from cloudburst_runtime.messages.specs import *

Message: TypeAlias = OfProcesses | OfScheduling | OfKeys | OfReplication | OfCalls | OfPool
