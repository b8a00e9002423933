"""``python -m benchmarks [--quick] [--only TEXT] [--peers NAMES] [--json FILE] [--resume]``.

Law: the file has the figures of a run that came to its end; those of one on its way lie beside it,
where only a run with the same options replaces them.
"""

from __future__ import annotations

import argparse
import json
import signal
import sys
import zlib
from functools import partial
from pathlib import Path

import benchmarks.cases  # noqa: F401  registers the cases
from benchmarks.case import CASES, FULL, QUICK, Case, Effort
from benchmarks.chosen import Result
from benchmarks.contender import PEERS
from benchmarks.run import Bench
from benchmarks.table import table

ENDINGS = (signal.SIGTERM, signal.SIGHUP)


def main(arguments: list[str] | None = None) -> None:
    """Measure what was asked for, print the table, write the figures."""
    command = parser()
    options = command.parse_args(arguments)
    effort = QUICK if options.quick else FULL
    peers = [name for name in options.peers.split(",") if name]
    bench = Bench(effort, peers, say=lambda line: print(line, flush=True))
    listed, target = chosen(effort, options.only), Path(options.json)
    asked = zlib.crc32(repr((options.quick, options.only, peers)).encode())
    so_far, earlier = target.with_name(f"{target.name}.{asked:08x}.part"), None
    if options.resume:
        if not so_far.exists():
            command.error(f"there is no run with these options to go on with: {so_far} does not exist")
        earlier = json.loads(so_far.read_text())
        if why := bench.why_not_continued(earlier, listed):
            command.error(f"this run cannot go on with that in {so_far}: {why}")
    else:
        so_far.unlink(missing_ok=True)
    try:
        result = bench.run(listed, partial(_write, so_far), earlier)
    except BaseException:
        if so_far.exists():
            print(f"the figures so far are in {so_far}; --resume (make bench RESUME=1) goes on from them")
        raise
    _write(target, result)
    so_far.unlink(missing_ok=True)
    print(table(result))
    print(f"the figures are in {target}")


def _write(target: Path, result: Result) -> None:
    """The run may be killed meanwhile: the file has the old figures, or the new ones."""
    target.parent.mkdir(parents=True, exist_ok=True)
    new = target.with_name(f"{target.name}.new")
    new.write_text(json.dumps(result, indent=1) + "\n")
    new.replace(target)


def parser() -> argparse.ArgumentParser:
    """The command line."""
    made = argparse.ArgumentParser(
        prog="python -m benchmarks", description="Measure this project and its peers."
    )
    made.add_argument("--quick", action="store_true", help="fewer sizes and repetitions: under three minutes")
    made.add_argument("--only", default="", help="cases whose group or name contains this")
    made.add_argument("--peers", default=",".join(PEERS), help="comma-separated; empty: none")
    made.add_argument("--json", default="out/bench.json", help="where the figures are written")
    made.add_argument("--resume", action="store_true", help="go on with a run that was cut short")
    return made


def chosen(effort: Effort, only: str) -> list[Case]:
    """The cases whose group or name contains a text."""
    every = [case for make in CASES for case in make(effort)]
    return [case for case in every if only.lower() in f"{case.group}: {case.name}".lower()]


def _end(number: int, frame: object) -> None:
    """End what was started: systems that are suspended would stay for ever. Make repeats the signal."""
    for each in ENDINGS:
        signal.signal(each, signal.SIG_IGN)
    sys.exit(128 + number)


if __name__ == "__main__":
    for ending in ENDINGS:
        if signal.getsignal(ending) == signal.SIG_DFL:  # not behind `nohup`
            signal.signal(ending, _end)
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
