"""Large functions in the node's arena: one copy for all executors, in place of one for each.

Law: only a `Pin` that nobody has asked for names shared memory. The registry keeps the bytes, for the disk,
for clients, and for an executor that cannot reach the arena or looks too late: that one fetches them.
"""

from __future__ import annotations

from contextlib import nullcontext

from msgspec.structs import replace

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received
from cloudburst_runtime.ids import NODE
from cloudburst_runtime.messages import Fetch, FunctionSpec, Pin
from cloudburst_runtime.shell.arena import Arena
from cloudburst_runtime.values import Value

PAYLOAD_BYTES_MIN = 1 << 20
LIMITED_BYTES_MIN = 1 << 14
"""Under a ``memory_limit``: each new executor is sent all functions, and would end before it has run one."""
FILL_MAX = 0.25
"""Functions go there only while the arenas are no fuller: they stay for long, and values gain more by it."""


class Payloads:
    """Of each function, that of the version that was pinned last.

    Parameters
    ----------
    runtime
        Its directory.
    config
        For the size of arenas, and whether executors have a ``memory_limit``.
    """

    def __init__(self, runtime: str, config: Config) -> None:
        self._arena = Arena(runtime, NODE, config.arena_bytes_max, nullcontext, FILL_MAX)
        self._bytes_min = LIMITED_BYTES_MIN if config.executor_memory_bytes else PAYLOAD_BYTES_MIN
        self._pinned: dict[str, tuple[FunctionSpec, FunctionSpec]] = {}
        """By name: as it is registered, and as it is sent."""

    def lighten(self, pin: Pin, cause: object) -> None:
        """Change one that is about to be sent because of an event."""
        if not (type(cause) is Received and type(cause.message) is Fetch):
            pin.functions = list(map(self._light, pin.functions))

    def _light(self, spec: FunctionSpec) -> FunctionSpec:
        """The function with its payload in shared memory, if that is large and finds room; else as it is."""
        if spec.name in self._pinned:
            if self._pinned[spec.name][0] is spec:
                return self._pinned[spec.name][1]
            del self._pinned[spec.name]
        value = self._arena.written(Value(b"", [memoryview(spec.payload)]), lambda: None, self._bytes_min)
        if value is None:
            return spec
        light = replace(spec, payload=b"", shared=value.shared)
        self._pinned[spec.name] = spec, light
        return light
