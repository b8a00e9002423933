"""A process in which one contender is measured: ``python -m benchmarks.station NAME OPTIONS [ADDRESS]``.

Law: it reads one request a line from its standard input and answers each with one line on what was its
standard output; what the contender itself prints goes to standard error. At the end of the input it stops.
With the option ``in_kernel`` the contender lives in a Jupyter kernel, whose front end this process is.
"""

from __future__ import annotations

import contextlib
import json
import os
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from typing import Any

from benchmarks.contender import Contender, contender_class
from benchmarks.measure import Probe, warm_up


def main() -> None:
    """Start the contender, answer until there are no more requests, stop it."""
    answers = os.fdopen(os.dup(1), "w")
    os.dup2(2, 1)
    name, written, *address = sys.argv[1:]
    options = json.loads(written)
    if options.pop("in_kernel", False):
        from benchmarks.kernel import Kernel

        with contextlib.closing(Kernel(name, options, tempfile.gettempdir())) as kernel:
            serve(kernel.answer, answers)
        return
    contender = contender_class(name)(**options)
    try:
        contender.attach(address[0]) if address else contender.start()
        serve(partial(answer, contender, {}), answers)
    finally:
        contender.stop()


def serve(answering: Callable[[dict[str, Any]], dict[str, Any]], answers: Any) -> None:
    """One answer per request."""
    _say(answers, {"ready": True})
    for line in sys.stdin:
        request = json.loads(line)
        try:
            _say(answers, answering(request))
        except Exception as error:
            _say(answers, {"error": f"{type(error).__name__}: {error}"})


def answer(contender: Contender, probes: dict[str, Probe | None], request: dict[str, Any]) -> dict[str, Any]:
    """The samples of one block, and its seconds; the first one of a probe comes after a warm-up."""
    method, args = request["probe"], request["args"]
    count, seconds = request["count"], request["seconds"]
    key = json.dumps([method, args])
    if key not in probes:
        make = getattr(contender, method, None)
        probes[key] = None if make is None else make(*args)
        if (made := probes[key]) is not None and method not in contender.self_warming:
            warm_up(made, count, seconds)
    if (probe := probes[key]) is None:
        return {"absent": True}
    start = time.perf_counter()
    samples = probe(count, seconds)
    return {"samples": samples, "seconds": time.perf_counter() - start}


def _say(answers: Any, message: dict[str, Any]) -> None:
    answers.write(json.dumps(message) + "\n")
    answers.flush()


if __name__ == "__main__":
    main()
