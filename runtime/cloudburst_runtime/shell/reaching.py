"""How a client comes by its connections to a runtime, on this host or on another.

Law: what is returned is connected to the node; where that fails, nothing is left open.
"""

from __future__ import annotations

import os

import msgspec

from cloudburst_runtime import inplace
from cloudburst_runtime.config import PYTHON, Config, from_json
from cloudburst_runtime.errors import RuntimeUnavailable
from cloudburst_runtime.ids import NODE
from cloudburst_runtime.messages import Hello
from cloudburst_runtime.shell import arena_file
from cloudburst_runtime.shell.names import CONFIG_NAME, LOCK_NAME, REMOVED, SCHEME
from cloudburst_runtime.shell.repeats import Once, Section
from cloudburst_runtime.shell.roaming import CLIENT_TURNS_MAX
from cloudburst_runtime.shell.ticket import Ticket
from cloudburst_runtime.shell.transport import Hub


class OtherVersion(RuntimeUnavailable):
    """The runtime runs, but with another version of Python or of this package."""


def reach(where: str | Ticket, hello: Hello) -> tuple[Hub, Config]:
    """The connections to the runtime in a directory, or to that of a connection file, and its configuration.

    Raises
    ------
    RuntimeUnavailable
        If no runtime listens there, or it does not let this client in.
    """
    return _near(where, hello) if isinstance(where, str) else _far(where, hello)


def for_arguments(hub: Hub, section: Section) -> Once | None:
    """What takes the place of an arena for large arguments, if the runtime is on another host."""
    if hub.kept_bytes_max is None:
        return None
    from cloudburst_runtime.shell.deposits import Deposits

    return Deposits(section, hub.kept_bytes_max)


def _near(directory: str, hello: Hello) -> tuple[Hub, Config]:
    hub = Hub(directory, hello)
    if hub.connect(NODE) is None:
        hub.close()
        if directory == inplace.home and not os.path.exists(os.path.join(directory, NODE)):
            raise RuntimeUnavailable(REMOVED.format(directory))  # this is one of its functions
        raise RuntimeUnavailable(f"no runtime answers at {SCHEME}{directory}: start one with cb.up()")
    try:
        config = _read_config(directory)
        if config.python != PYTHON:
            raise OtherVersion(
                f"the runtime at {SCHEME}{directory} runs Python {config.python} and this is Python "
                f"{PYTHON}, between which functions cannot travel: use the same version"
            )
        hub.shares = arena_file.is_reachable(directory)
        hub.spin_for(config.spin_us, CLIENT_TURNS_MAX)
        return hub, config
    except BaseException:
        hub.close()
        raise


def _far(ticket: Ticket, hello: Hello) -> tuple[Hub, Config]:
    from cloudburst_runtime.shell.remote import RemoteHub  # ZeroMQ: nobody else pays for it

    hello.host = os.uname().nodename  # whose files and memory the runtime does not share
    hub = RemoteHub(ticket, hello)
    hub.connect(NODE)
    return hub, hub.config


def _read_config(directory: str) -> Config:
    """The configuration that the runtime in ``directory`` was started with."""
    try:
        with open(os.path.join(directory, CONFIG_NAME), "rb") as file:
            config = from_json(file.read())
        if config is None:
            with open(os.path.join(directory, LOCK_NAME)) as lock:
                raise OtherVersion(
                    f"the runtime at {SCHEME}{directory} has another version of cloudburst-nb: use the "
                    f"same, or end it with `kill {lock.read()}` and start one with this"
                )
        return config
    except (OSError, msgspec.MsgspecError) as error:
        raise RuntimeUnavailable(f"there is no runtime in {directory}: {error}") from None
