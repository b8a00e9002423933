"""``python -m benchmarks.report out/bench.json``: the pages, the picture, and the README's table, from the
figures alone.

Law: nothing is typed that can be computed; the same figures give the same page.
"""

from __future__ import annotations

import argparse
import gzip
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from benchmarks import digest, latency_page, runs
from benchmarks.cases.arrays import GROUP as ARRAYS
from benchmarks.cases.chains import GROUP as COMPOSITIONS
from benchmarks.cases.code import GROUP as CODE
from benchmarks.cases.deaths import GROUP as DEATHS
from benchmarks.cases.growth import GROUP as GROWTH
from benchmarks.cases.growth import PEERS_FLIGHT_MAX
from benchmarks.cases.levels import GROUP as LEVELS
from benchmarks.cases.notebook import GROUP as NOTEBOOK
from benchmarks.cases.programs import BESIDE
from benchmarks.cases.programs import GROUP as PROGRAMS
from benchmarks.cases.stages import GROUP as STAGES
from benchmarks.chosen import ours
from benchmarks.clients import PAUSE_SECONDS
from benchmarks.our_growth import SPREAD_SECONDS
from benchmarks.table import HEADINGS, cells, ratio_text, title

PICTURE = "images/benchmarks.png"
FIGURES = "figures.json.gz"
"""Of the run that the pages show, beside them."""

INTRODUCTION = """\
# Benchmarks

This page is generated: `make bench` measures, `make bench-report` writes the page and its picture from the
figures, which lie beside it ([`{figures}`]({figures})). {effort}

Measured on {date}: {cores} cores ({processor}), {system}, Python {python}, cloudburst-nb {version};
{minutes:.0f} minutes in all.

![Latency, chains, throughput, arrays, store and growth]({picture})

## How to read it

- Every system runs in a process of its own, with two workers, and all are asked in turn, a block of calls
  each, in every round. A machine that slows down slows all of them; **rounds** shows how far the rounds'
  medians lie apart, and **n** is the number of samples. A percentile needs many: with twenty samples, p99 is
  the slowest one.
- A system that is not asked is suspended meanwhile: one that wakes up all the time (*wake-ups at rest*) would
  take time from the others, and none has to share a machine with all its competitors. What a call takes when
  the other systems are awake, with nothing to do, is a case of its own; a pool can be several times faster
  there, so the lead over it depends on that. The processes of the machine's limits and of plain Python only
  sleep in a read, and need not be suspended.
- While the host of a virtual machine takes processors away, a whole run waits before its next block, five
  minutes in all at most. No sample is dropped.
- *Start-up* is measured from the second time on: bytecode is compiled then, and files are in memory.
  No program asks for NumPy; this project's runtime imports it all the same, and a pool has that to come.
- **× limit** is the ratio to what Python processes need that do nothing but answer (or to the same bytes in
  memory): the median of the rounds' ratios, with their range.
- A ping-pong of two processes on *one core* is several times faster than one across *two cores*, where the
  other side has to be woken. An executor that computes is on another core than its client, so the ratio is
  given to two cores, to which the limit's processes are pinned; the one to one core stands beside it. No
  system is pinned, and with short calls any may take turns on one core: this project does so on purpose where
  that is faster. So two cores are no floor, and a ratio below 1 does not mean less work than a ping-pong.
- *Plain Python* is the same work by processes that do nothing else for a call
  ([`benchmarks/bare.py`](../benchmarks/bare.py)): the least that an interpreter at both ends takes.
- *get from the client* reads one key again and again. The store keeps a client informed of such a key, so it
  is not asked; in *get of 1,000 keys in turn* it is. Redis can do the same from version 7.4 on, which takes a
  quarter off redis-py's time; it is not used here.
- A large value that this project or Ray *gets* is a view, and none of its bytes is read; the others copy it.
- A small *put* of a key that no other process holds, from the client or inside a function, waits for nobody:
  the write is left in shared memory, where the store finds it before it answers anybody. The store's work is
  not in the figure, and a get right after it has to wait for that. Redis's put waits for its answer.
- So it is with the *shared counter*: the function leaves its increment and does not learn the sum. Those of
  the peers and of plain Python have been added when the call returns.
- **× best peer** is the ratio to the fastest other system in that case; below 1 is faster than all of them.
- An empty place: that system has no such thing.

[Where the time of a call goes](latency.md), stage by stage, and which goals are met, is a page of its own.
"""

GROWTH_NOTE = """\
The figures are this project's. Peers take part where they have such a thing: none registers functions or
DAGs, and only Redis has keys. They are asked for {flight:,} calls in flight at most.

The points of a curve are measured in turn, up and down the curve, each in a runtime of its own; those of
*calls in flight* share one, and so do those of *DAG nodes* in a quick run. **× first** compares with the
first line turn by turn, and is the median of those ratios: the machine's drift is not in it, so it need not
be the ratio of the p50. Only *memory* and single calls among *executors* are measured one point after the
other. The latter are divided by their limits, which have noise of their own: see p50 and the rounds before
taking that for growth.
Where points are measured in turn, they have one limit, and a peer is started once for all of them.

After a rest, two executors that a chain goes back and forth between stay on one processor for a while, where
a hop takes half as long. So the first {lead:g} ms of each block *on two executors in turn* are not timed.
By default a chain stays on one executor.

The largest points have few samples: where p95 and p99 are the same, that is the slowest one. Of the
*executors*, all but one are idle, except in the curves of 2,000 no-ops and of 200 chains.

A *set on disk* is written whole for as long as it is small enough to be kept as an earlier version; of a
larger one only what is new is written. Hence the peak in the middle of that curve.
"""

GROWTH_HEADINGS = ("size", "p50", "p95", "p99", "rounds", "× limit", "× first", "best peer", "× best peer")

LEVELS_NOTE = """\
As in the Cloudburst paper's evaluation: DAGs of two to four functions, three or so on average; each reads
two keys, drawn by Zipf's law (1.0), and the last one writes one of those; executors are picked at random,
so that a DAG hops between caches. Not as there: the functions do nothing else, so that what a level costs
is all that there is to see; there are 1,000 keys, far fewer, so that DAGs often read what was just written;
the DAGs have five shapes; and one client makes one call after the other. With several clients, keys change
while a DAG runs, and more versions have to be fetched.

Each DAG is timed at all levels, in a random order, before the next one is drawn. The goals compare the
levels' medians round by round, which is not quite the ratio of the p50.
"""

PROGRAMS_NOTE = """\
A sample is the whole program, whose result is checked; of one in rounds, the sum of their times. The limit is
half of the work in one process; for a round of calls, its longest call if that is more.

- The *shuffle* sorts random numbers: each map task makes a part for each reduce task. The pools and
  ipyparallel have no other way than to pass all parts through the client. Ray's map tasks have a result
  for each part, and this project's return `Parts`. Dask's have one result, and every reduce task is given
  all of these. All three also run the pools' program, which may be quicker where parts are small.
- *Uneven calls* compute for 1 to 30 ms, by Pareto's law, and nobody is told beforehand for how long.
- Where *calls make calls* and wait for them, this project may fork more than two executors, as it does by
  default, Ray starts more processes, and Dask more threads. To start processes is not counted. The pools and
  ipyparallel have no such thing.
- *Downloads* sleep, and the calls that follow import matplotlib, on new workers each time. The pools leave
  the downloads to a thread each in the client; this project finds out which calls wait, and forks for those.
  Its time includes the registrations. The limit has one wait and one import before its half of the work.
  The other peers are left out: they take seconds to start.
- Calls that *wait* begin with new workers, too. ProcessPoolExecutor is told to fork 32 and make chunks;
  this project begins with two and is told nothing. The limit is a thirty-second of all the waits.
- Of a *no-op behind* many calls only that is timed. It is `urgent` here, and has a priority in Dask.
"""

BESIDE_NOTE = f"""\
One client process has both workers compute, and another one makes a short call every
{PAUSE_SECONDS * 1e3:g} ms meanwhile, each in a thread of its own: one that is held up does not keep the next
from being made. The figures are those of the short calls; see p99, too, as **× best peer** compares medians.
What they cost the map is not shown. A pool cannot be shared between processes.
"""

COMPOSITIONS_NOTE = """\
By default this project runs such short functions as one task on one executor, also those of a fan-out. The
limits, plain Python and the peers pass results from process to process; the row *on two executors in turn*
does the same, and is the one to compare with them for that. This project's DAGs and Ray's compiled graphs are
defined beforehand; the others are told of every function in each call.
"""

ARRAYS_NOTE = """\
*Cold* arrays are new for each call. This project, Ray and Dask have stored them before the time is taken (see
*put from the client* for that), while the pools and ipyparallel send them within it; the pools do so with
hot ones, too. The limit maps its memory for each sum. An executor keeps the mappings of memory that is used
again, which is how it can be below that; memory that it has not mapped is a case of its own.
"""

CODE_NOTE = """\
The modules lie in the working directory. This project sends what is used of them, so that an edit needs no
restart and other hosts no files; the peers' workers import them once, and have less to do. loky maps in
one chunk for each worker; the others make a call for each item. Ray's actors get the function from its object
store, and Dask's workers have it scattered. ipyparallel is not set up for closures here."""

NOTEBOOK_NOTE = """\
Each system is started and called by cells of a kernel of its own; the limits and plain Python are not. The
front end takes what is published and says that the displays are watched, but draws nothing: what a browser
takes is not in the figures. Processor time is that of the kernel, ipykernel's own included, and of the
runtime."""

DEATHS_NOTE = """\
One client makes one operation after the other, while a process is killed and another takes its place.
A sample is the longest operation of one such death, so p99 is that of the worst. Each result is checked.
"""

NOTES = {
    DEATHS: DEATHS_NOTE,
    NOTEBOOK: NOTEBOOK_NOTE,
    CODE: CODE_NOTE,
    COMPOSITIONS: COMPOSITIONS_NOTE,
    ARRAYS: ARRAYS_NOTE,
    LEVELS: LEVELS_NOTE,
    PROGRAMS: PROGRAMS_NOTE,
    BESIDE: BESIDE_NOTE,
}


def main(arguments: list[str] | None = None) -> None:
    """Read the figures; write the pages, the picture, and the README's table."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.report", description="Write the page.")
    parser.add_argument("json", help=f"what python -m benchmarks has written, or docs/{FIGURES}")
    parser.add_argument("--docs", default="docs", help="the directory of the pages")
    parser.add_argument("--readme", default="", help="a README to put the most important figures into")
    options = parser.parse_args(arguments)
    try:
        data = Path(options.json).read_bytes()
    except FileNotFoundError:
        parser.error(f"there are no figures in {options.json}: make bench measures them")
    result = json.loads(gzip.decompress(data) if options.json.endswith(".gz") else data)
    write(result, Path(options.docs))
    if options.readme:
        digest.update(result, Path(options.readme))


def write(result: dict[str, Any], docs: Path) -> None:
    """The pages, the picture and their figures, and what the run says of the goals, for the pages to come."""
    from benchmarks.picture import draw

    picture = docs / PICTURE
    picture.parent.mkdir(parents=True, exist_ok=True)
    draw(result, picture)
    (docs / FIGURES).write_bytes(gzip.compress(json.dumps(result).encode(), mtime=0))
    (docs / "benchmarks.md").write_text(page(result))
    if stages := latency_page.page(result, runs.keep(result, docs)):
        (docs / "latency.md").write_text(stages)


def page(result: dict[str, Any]) -> str:
    """The page as Markdown."""
    sections = [introduction(result), takers(result)]
    for group in dict.fromkeys(case["group"] for case in result["cases"] if case["group"] != STAGES):
        cases = [case for case in result["cases"] if case["group"] == group]
        sections.append("\n".join(growth(cases) if group == GROWTH else tables(group, cases)))
    return "\n".join(sections).rstrip() + "\n"


def introduction(result: dict[str, Any]) -> str:
    """Where, when and with what."""
    machine = result["machine"]
    quick = "This was a quick run (`make bench QUICK=1`): fewer sizes, fewer samples."
    return INTRODUCTION.format(
        **{name: machine[name] for name in ("date", "cores", "processor", "system", "python")},
        version=machine["cloudburst-nb"],
        minutes=result["seconds"] / 60,
        picture=PICTURE,
        figures=FIGURES,
        effort=quick if result["quick"] else "",
    ).replace(" \n", "\n")


def takers(result: dict[str, Any]) -> str:
    """Who took part, and how each is used."""
    lines = ["## Who takes part, and how it is used", "", "| | version | how |", "|---|---|---|"]
    for peer in result["peers"].values():
        how = f"*did not take part: {_cell(peer['skipped'])}*" if peer["skipped"] else _cell(peer["how"])
        lines.append(f"| {peer['label']} | {peer['version']} | {how} |")
    return "\n".join([*lines, ""])


def tables(group: str, cases: list[dict[str, Any]]) -> Iterator[str]:
    """A table for each case of a group."""
    yield f"## {group}\n"
    if group in NOTES:
        yield NOTES[group]
    for case in cases:
        yield f"### {title(case)}\n"
        yield from _markdown(HEADINGS, [cells(row, case["unit"]) for row in case["rows"]])
        for label, note in case["notes"].items():
            yield f"{label}: {_cell(note)}\n"


def growth(cases: list[dict[str, Any]]) -> Iterator[str]:
    """A table for each curve, each point as a multiple of the first one."""
    yield f"## {GROWTH}\n"
    yield GROWTH_NOTE.format(flight=PEERS_FLIGHT_MAX, lead=SPREAD_SECONDS * 1e3)
    for series in dict.fromkeys(case["series"] for case in cases):
        yield f"### {series}\n"
        points = [case for case in cases if case["series"] == series]
        columns = len(GROWTH_HEADINGS) if any(case["best_peer"] for case in points) else -2
        yield from _markdown(GROWTH_HEADINGS[:columns], [row[:columns] for row in _points(points)])
        for case in points:
            for note in case["notes"].values():
                yield f"{case['size']:,}: {_cell(note)}\n"


def _points(cases: list[dict[str, Any]]) -> Iterator[list[str]]:
    first: float | None = None
    for case in cases:
        row = ours(case)
        if row is None:
            yield [f"{case['size']:,}", *[""] * (len(GROWTH_HEADINGS) - 1)]
            continue
        cost = drift_free(row)
        first = cost if first is None else first
        multiple = row["to_first"]["p50"] if row.get("to_first") else first and cost / first
        yield [
            f"{case['size']:,}",
            *cells(row, case["unit"])[1:5],
            ratio_text(row["to_limit"]),
            f"{multiple:.2f}" if multiple else "",
            case["best_peer"],
            ratio_text(row["to_best_peer"]),
        ]


def drift_free(row: dict[str, Any]) -> float:
    """What grows: the ratio to the limit where there is one, else the figure itself."""
    return float(row["to_limit"]["p50"] if row["to_limit"] else row["p50"])


def _markdown(headings: tuple[str, ...], rows: list[list[str]]) -> Iterator[str]:
    yield "| " + " | ".join(headings) + " |"
    yield "|---" + "|---:" * (len(headings) - 1) + "|"
    for row in rows:
        yield "| " + " | ".join(_cell(cell) for cell in row) + " |"
    yield ""


def _cell(text: str) -> str:
    return " ".join(text.replace("|", "\\|").split())


if __name__ == "__main__":
    main()
