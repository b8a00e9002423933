"""What a start is made of: a new interpreter imports, step by step, what a client or the supervisor does.

Law: each step has what it adds to those before it, in seconds and in bytes (PSS).
"""

from __future__ import annotations

import subprocess
import sys
import time
from itertools import pairwise

from benchmarks.processes import memory

INTERPRETER = "the interpreter"
LIBRARIES = "msgspec and cloudpickle, with the standard library that they need"
STEPS = {
    "client": {
        LIBRARIES: "msgspec, cloudpickle",
        "`cloudburst_nb`": "cloudburst_nb",
        "the runtime's modules": "cloudburst_nb.starting, cloudburst_runtime.shell.client",
    },
    "supervisor": {
        LIBRARIES: "msgspec, cloudpickle",
        "the runtime's modules": "cloudburst_runtime.launch.zygote",
        "NumPy": "numpy",
    },
}
"""By process and step, after the `INTERPRETER`: what is imported."""
UNITS = {"time": "s", "memory": "B"}


def part(step: str, what: str) -> str:
    """What the time or the memory of a step is called in a sample."""
    return f"{step}, {what}"


def steps_of(process: str, count: int, seconds: float) -> list[dict[str, float]]:
    """A block of one sample, however many are asked for: a start takes longer than a block should."""
    prelude = "" if process == "client" else "import gc; gc.disable()\n"
    wait = "print(flush=True); input()\n"
    program = prelude + wait + "".join(f"import {names}\n{wait}" for names in STEPS[process].values())
    times, sizes, began = [], [0], time.perf_counter()
    with subprocess.Popen(
        [sys.executable, "-c", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0
    ) as child:
        assert child.stdin is not None
        assert child.stdout is not None
        while child.stdout.readline():
            times.append(time.perf_counter() - began)
            sizes.append(memory([child.pid]))
            began = time.perf_counter()
            child.stdin.write(b"\n")
    added = {"time": times, "memory": [float(after - before) for before, after in pairwise(sizes)]}
    steps = [INTERPRETER, *STEPS[process]]
    return [{part(step, what): each for what in UNITS for step, each in zip(steps, added[what], strict=True)}]
