"""``docs/latency.md``: where each microsecond of a call goes, and which goals are met.

Law: as in `report`, from the figures alone: nothing is typed that can be computed.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from benchmarks import large_put, runs, stage_tables, start
from benchmarks.cases import spins
from benchmarks.cases.arrays import AROUND
from benchmarks.cases.chains import HOP
from benchmarks.cases.stages import (
    BURST_CALLS,
    BURST_SHARES,
    GROUP,
    PUT_BYTES,
    TOTAL,
    WHOLES,
    burst_title,
    put_title,
    start_title,
    title,
)
from benchmarks.chosen import ours, row
from benchmarks.goals import AWAITED, in_plain_python, verdicts
from benchmarks.table import figure_text, seconds_text
from cloudburst_runtime.config import SPIN_US

PAGE = """\
# Where the time of a call goes

This page is generated, as [the benchmarks](benchmarks.md) are, from the figures of the same run
({date}: {cores} cores, Python {python}).

## See it for your own calls

```python
import cloudburst_nb as cb

cb.up(trace=True)
same = cb.function(lambda x: x, name="same")
futures = []
for _ in range(1000):
    futures.append(same(1))
    futures[-1].get()
cb.summary(futures)  # total, queued, transfer, run; and the stages below
futures[0].timings["stages"]
```

The stages of a DAG are added up along its critical path; `timings["nodes"]` has each function by itself.

## The stages of a no-op call

One call at a time, `.get()` in the main thread: medians over {samples:,} calls each. All times are of the
host's one monotonic clock, read in both processes.

{stages}

The stages are of a traced call, which takes {traced}; one that is not traced takes {plain}, and one that is
awaited {awaited}. Two processes that only answer each other need {two} across two cores and {one} on one.

**request** and **reply** are the message on its way. It goes by way of memory that both ends share
([`shell/lines.py`](../runtime/cloudburst_runtime/shell/lines.py)); if the other end sleeps, a system call
wakes it ([`shell/doorbell.py`](../runtime/cloudburst_runtime/shell/doorbell.py)). A large one goes through a
socket, as the machine's ping-pong does. All the rest is Python at work in the
client and the executor, one after the other, so it cannot be faster than the interpreter: a few dozen
function calls in each process, every one run once, as fast as the caches allow.

To be woken takes longer than any of that. So a client wakes the executor before it places the call, and after
a pause before it encodes it: that system call is a part of **encode**.
And a caller looks for up to {spin} µs whether its answer
has come before it lets the kernel put it to sleep
([`shell/spinning.py`](../runtime/cloudburst_runtime/shell/spinning.py)), so a short call has one process to
wake where the ping-pong has two. Executors and stores sleep as soon as they have nothing to do. A call that
takes longer than the look, or on a machine whose cores are all taken, has its caller to wake as well.
Where to wake another core takes long, a client that makes such calls one by one has their executors woken on
its own ([`shell/handoff.py`](../runtime/cloudburst_runtime/shell/handoff.py)). It tries both ways, and keeps
to the faster one; on one core, nothing that one process does is hidden behind another's work.

{noops}{looking}{longer}{floors}{burst}{operations}{put}{start}{keys}## What tracing costs when it is off

Nothing. A runtime that is started with `trace=True` puts its stamps in front of the core, the socket's
`wait` and the sandbox, once, when a process starts
([`shell/tracing.py`](../runtime/cloudburst_runtime/shell/tracing.py)); otherwise that module is not even
imported there, and no call asks whether to take the time. An executor's stamps arrive in the step that each
result carries anyway; the place for them is one byte otherwise.

## The goals

*Plain Python* is the same work by processes that do nothing else
([`benchmarks/bare.py`](../benchmarks/bare.py)): they unpickle a function's name and its arguments, call it,
and pickle what it returns. What lies above that is ours, and what lies between it and the limit the
interpreter's. Memory is judged with and without the client, which is the user's own process, and that for
each key where there are most; [the benchmarks](benchmarks.md) have the other figures. Wake-ups are those of
the thread that has most, the client's included; of a run that has only their sum, all count as one thread's.

A ping-pong here is one across two cores, which is the kinder measure: a client and its executor may share one
core, and so may plain Python's processes, which is why these can be below the limit. Of the rows for the
store, unless they say otherwise, a *get* is of a key that was read before, and a *put* overwrites a key
that no other process holds. Then a small one is left for the store, as the counter's increment is, and not
waited for. Where the usual case is the easiest one, the next rows hold harder ones to the same goal.

{goals}
{machines}"""

LONGER_TEXT = """\
## The stages of longer calls

Medians again. A DAG has two stages more:

{more}

{table}

"""

LOOKING_TEXT = """\
## What looking gains and costs

Medians; in brackets the processor time of one call, in all processes together. With `cb.up(spin_us=0)` every
wait sleeps at once, as on one core and on a battery. With `cb.up(spin_us=300)` executors and stores look
for their next message too. That keeps their cores busy between calls that follow each other closely, which is
why it has to be asked for.

{table}

{awake}"""

AWAKE_TEXT = """\
With `spin_us=300` nobody has to be woken, so what is left is Python at work: on this machine {share:.0%} of a
no-op. No other way of waiting can take that away.

"""

FLOORS_TEXT = """\
## What the machine leaves of two goals

The goals for a hop and for the hot sum of 80 MB are fixed times, however long this machine takes to wake a
process. This is what processes need for the same that only pass a message on, what plain Python needs (see
below), and what we do. The sum says how long it took, and that is left out.

{table}

"""

PUT_TEXT = """\
## The stages of a put of {megabytes} MB

The limit, one copy of these bytes by one thread, takes {copy}. All that is done besides finds the
processor's caches full of the array.

{table}

"""

BURST_TEXT = """\
## What many calls at once take of the processors

One of {calls:,} no-ops takes {client} in the client, its looks for answers included, and {runtime} in the
runtime's processes together. One interpreter allows {by_client:,.0f} calls a second; {cores} cores allow
{by_cores:,.0f} for both.

"""

START_TEXT = """\
## What a start is made of

A new interpreter imports, step by step, what the client or the supervisor does; each step has what it adds of
time and memory (PSS). The client's `import` is its steps up to `cloudburst_nb`, without the interpreter. `up`
waits for all of the supervisor's, and the client takes its last step meanwhile.

{table}

Not in the table are the forks, the connections and the first call; nor the pages that the node and the
executors copy, which are all on which they count a reference. Of libraries that the suite has loaded too,
only a share of the pages counts.

"""

MACHINES_TEXT = """
## The same goals on other machines

The latest whole run on each, with each Python; what misses its goal is bold. Many goals are ratios, which
depend on how long a machine takes to wake a process: where that is long, a call is little more than it; where
it is short, what Python does for a call is all the more of it. Earlier runs are of earlier versions,
some of them with executors that spun.

{table}
"""

AWAKE = "What it takes with executors that stay awake is in the table on looking"
ASKED = "see its column in the table on a get or put that asks the store"
WHY = {
    "10-way": "the eleven functions run as one task, and each has its output looked for and its times noted "
    "(**between**). Where that outlasts the caller's look, the caller has to be woken (**reply**). The limit "
    "is ten messages of 64 bytes, in two pieces, that nobody looks at. " + AWAKE,
    "spread over": "each of the eleven functions is a step of its own then, with an executor's stages from "
    "**receive** to **end**; the limit's processes pass five messages on as one",
    "a function reads": f"{ASKED}. The put waits for the store, which tells the executor that holds the key "
    "before it answers (**tell**). A ping-pong has only **request** and **reply**",
    "first get": f"{ASKED}. It has the stages of a get of another small key, and in them the memory is held "
    "(**read**) and mapped (**open**)",
    "new memory": "it has the stages of a put, and a new segment of shared memory to make and to map",
    "new to the executor": "it is the cold call, in which the executor maps each page as it first reads it",
    "another key": f"{ASKED}. A ping-pong has only **request** and **reply**; the other stages are the "
    "work of client and store",
    "further hop": "it is **hop**, and the executor's stages from **receive** to **pack**: the chain of 10 "
    "has nine of the first and ten of the others. Two executors mostly have a core each, and the next one "
    "has to be woken there, which takes what the table on the machine says; where that is long, they take "
    "turns on the client's, and each also waits for the other's **end**. The rest is Python at work, up "
    "to twice as long while other machines use the same core of the host, and a share of waking the client, "
    "which sleeps for a long chain. " + AWAKE,
    "calls at once": "they cost processor time, not waiting: the client's stages and the executors', on "
    "cores that three processes share (see above); each call has a future, a header and retries of its own",
    "shared counter": "it is a call that writes: the stages of a no-op, and within **run** a write "
    "that is encoded and left for the store. That takes many of them at a time, on the same two cores",
    "get from the client": "the store keeps a client informed of what it reads again and again; what is "
    "left is Python at work, and a system call that says whether there is news",
    "put from the client, 8 B": "nobody is waited for: it is Python that encodes the value and leaves it",
    "put from the client, 8 MB": "two threads copy, which gains little while the limit's 24 MB stay in the "
    "processors' caches; the other stages of a put come on top",
    "10 × 8 MB, hot": "the arrays lie in huge pages where the system gives them, as those of the limit do; "
    "then the sums take the same time. What is beyond is a call with ten references, as **10 × 10 KB, hot** "
    "is, in processes whose code and data 80 MB have driven out of the processors' caches. No "
    "stage stands out: each takes several times what it does of a no-op, and the client, which does not spin "
    "for milliseconds, has to be woken (in **pack**). Plain Python, with one message each way and no future, "
    "takes a part of the goal for that (the table on what the machine leaves)",
    "its p99": "it has the stages of a usual no-op, and more: the table on awaited and slow no-ops says in "
    "which stages the calls beyond the p99 have their excess",
    "with `await`": "it has the stages of a call that `.get()` waits for; the table on awaited and slow "
    "no-ops has both side by side",
    "durable puts": "those that wait are synced together; the rest is what a put takes of the store's "
    "processor, and a sync of the disk",
    "no-op call, to": "the sum of the stages of a no-op that are not **request** and **reply**",
    "on two executors": "the stages of a no-op, from **receive** to **pack**, twice, a **hop**, "
    "and the client's. Where that outlasts the caller's look, three processes are woken one after the other "
    "(**request**, **hop**, **reply**), as in the limit, and each finds its caches cold. " + AWAKE,
    "at dsrr": "what was read, in which version and where it is kept, is noted at each read and travels "
    "along, which takes the time of some more reads; the functions of the case do nothing but read",
    "more functions": "client and executor execute as many bytecodes as with one function "
    "(`tests/test_growth.py` counts them); the time differs with which processes share a core",
    "in flight": "client and executor execute no more bytecodes for a call (`tests/test_growth.py` counts "
    "them), but of a few calls at once each still travels by itself, and three processes share two cores",
    "import": "modules are read and run (the table on a start)",
    "up, to the first": "what the supervisor does in that time is mostly to import (the table on a start)",
    "ahead of": "it is the no-op call, whose stages are above",
    "pyzmq": "it is the no-op call, whose stages are above",
    "cold": "it is the hot call, and before it each of ten values is asked of the store, and mapped",
    "to lww": "at a causal level each read is compared with what the call has seen, and what it depends on "
    "travels along; the functions of the case do nothing but read. The stages at each level are above",
    "that of lww": "the slowest DAGs are those that have to fetch a version which fits what they have read",
    "down": "each process of the runtime is told to end, and waited for",
    "memory at rest": "see the table on a start. The client is the user's own interpreter. The supervisor "
    "imports NumPy for all executors: else each one that needs it would import its own, within a call",
    "processor at rest": "it is the timers of the node and the executors, each of which wakes a process",
    "wake-ups at rest": "the count begins half a second after a call, and has the timers which that has "
    "left, each of which runs out once",
    "more keys": "a call touches no key; the time differs with which processes share a core",
    "largest DAGs": "a trigger grows with the DAG by a byte and a bit for each node "
    "(`tests/test_trails.py`); the time differs with which processes share a core",
    "versions": "the store keeps the latest versions of a key, eight unless `cb.up(history=…)` says less; "
    "see **past** in the table on a key. They are bytes, each with its stamp, its writer and its number",
    "has read": "see the table on a key. An executor holds what it has read, with its version, and the store "
    "notes whom to tell of a change",
    "small key": "it is the key, its value, its version and their entries in the store's tables",
    "get inside": "no message is sent: the key is looked up, its version noted, and its value unpickled",
}
"""Why a goal whose text has these words is not met; the first that fits counts."""


def page(result: dict[str, Any], known: list[dict[str, Any]] | None = None) -> str:
    """The page as Markdown; empty if the stages were not measured. ``known``: the runs on all machines."""
    from cloudburst_runtime.shell.tracing import STAGES

    stages = [case for case in result["cases"] if case["group"] == GROUP and case["name"] in STAGES]
    measured = [(case, found) for case in stages if (found := ours(case))]
    if not measured:
        return ""
    machine = result["machine"]
    return PAGE.format(
        **{name: machine[name] for name in ("date", "cores", "python")},
        samples=min(found["samples"] for _, found in measured),
        stages="\n".join(_table([(case["name"], found) for case, found in measured], STAGES)),
        spin=SPIN_US,
        noops=stage_tables.noops(result),
        looking=_looking(result),
        longer=_longer(result),
        floors=_floors(result),
        burst=_burst(result),
        operations=stage_tables.operations(result),
        put=_put(result),
        start=_start(result),
        keys=stage_tables.keys(result),
        goals="\n".join(_goals(result)),
        machines=MACHINES_TEXT.format(table="\n".join(runs.table(known))) if known else "",
        traced=_median(row(result, TOTAL)),
        plain=_median(row(result, "no-op call")),
        awaited=_median(row(result, "no-op call", AWAITED)),
        two=_median(row(result, TOTAL, role="limit")),
        one=_median(row(result, TOTAL, role="beside")),
    )


def _table(measured: list[tuple[str, dict[str, Any]]], what: dict[str, str]) -> Iterator[str]:
    whole = sum(found["p50"] for _, found in measured)
    yield "| stage | what happens | p50 | p95 | share |"
    yield "|---|---|---:|---:|---:|"
    for name, found in measured:
        share = f"{found['p50'] / whole:.0%}"
        p50, p95 = seconds_text(found["p50"]), seconds_text(found["p95"])
        yield f"| **{name}** | {what[name]} | {p50} | {p95} | {share} |"
    yield f"| | the sum of the medians | {seconds_text(whole)} | | |"


def _looking(result: dict[str, Any]) -> str:
    """The section on looks of other lengths; empty if these were not measured."""

    def cell(name: str, label: str) -> str:
        took, used = (row(result, named(name), label) for named in (spins.of_time, spins.of_processors))
        return _median(took) + (f" ({_median(used)})" if used else "")

    names = [*map(spins.calls_with, spins.PAUSES_US), *spins.COMPOSED]
    lines = [
        f"| {name} | {' | '.join(cell(name, label) for label in ('', *spins.SPINS))} |"
        for name in names
        if row(result, spins.of_time(name))
    ]
    if not lines:
        return ""
    columns = ["by default", *(f"`spin_us={spin}`" for spin in spins.SPINS.values())]
    head = [f"| | {' | '.join(columns)} |", "|---|" + "---:|" * len(columns)]
    usual, _, awake = (row(result, spins.of_time(spins.calls_with(0)), label) for label in ("", *spins.SPINS))
    said = AWAKE_TEXT.format(share=awake["p50"] / usual["p50"]) if awake and usual else ""
    return LOOKING_TEXT.format(table="\n".join([*head, *lines]), awake=said)


def _floors(result: dict[str, Any]) -> str:
    """The section on what others need where a goal is a time; empty if that was not measured."""
    roles = {"limit": "on two cores", "beside": "on one", "bare": "plain Python", "ours": "cloudburst-nb"}
    rows = {name: [row(result, name, role=role) for role in roles] for name in (HOP, AROUND)}
    lines = [f"| {name} | {' | '.join(map(_median, found))} |" for name, found in rows.items() if all(found)]
    head = [f"| | {' | '.join(roles.values())} |", "|---|" + "---:|" * len(roles)]
    return FLOORS_TEXT.format(table="\n".join([*head, *lines])) if lines else ""


def _put(result: dict[str, Any]) -> str:
    """The section on a large put; empty if its stages were not measured."""
    measured = [(name, found) for name in large_put.STAGES if (found := row(result, put_title(name)))]
    if not measured:
        return ""
    copy = _median(row(result, put_title("copy"), role="limit"))
    return PUT_TEXT.format(
        megabytes=PUT_BYTES // 10**6, copy=copy, table="\n".join(_table(measured, large_put.STAGES))
    )


def _burst(result: dict[str, Any]) -> str:
    """The section on the processor time of many calls; empty if that was not measured."""
    client, runtime = (row(result, burst_title(who)) for who in BURST_SHARES)
    if not (client and runtime):
        return ""
    cores = result["machine"]["cores"]
    return BURST_TEXT.format(
        calls=BURST_CALLS,
        client=_median(client),
        runtime=_median(runtime),
        cores=cores,
        by_client=1 / client["p50"],
        by_cores=cores / (client["p50"] + runtime["p50"]),
    )


def _start(result: dict[str, Any]) -> str:
    """The section on the steps of a start; empty if these were not measured."""
    lines = [f"| process | step | {' | '.join(start.UNITS)} |", "|---|---|" + "---:|" * len(start.UNITS)]
    for process, steps in start.STEPS.items():
        took = {}
        for step in (start.INTERPRETER, *steps):
            found = [row(result, start_title(process, step, what)) for what in start.UNITS]
            if not all(found):
                return ""
            took[step] = [each["p50"] for each in found if each]
        took["**the sum**"] = [sum(column) for column in zip(*took.values(), strict=True)]
        for step, figures in took.items():
            lines.append(
                f"| {process} | {step} | {' | '.join(map(figure_text, figures, start.UNITS.values()))} |"
            )
    return START_TEXT.format(table="\n".join(lines))


def _longer(result: dict[str, Any]) -> str:
    """The section on longer calls; empty if their stages were not measured."""
    from cloudburst_runtime.shell.tracing import DAG_STAGES, STAGES

    columns = {
        label or whole.name: [row(result, title(whole, stage), label) for stage in DAG_STAGES]
        for whole in WHOLES
        for label in ("", *(each.name for each in whole.beside))
    }
    measured = stage_tables.medians(columns)
    if not measured:
        return ""
    table = stage_tables.side_by_side(DAG_STAGES, measured, "the sum of the medians")
    more = [f"- **{stage}**: {what}." for stage, what in DAG_STAGES.items() if stage not in STAGES]
    return LONGER_TEXT.format(more="\n".join(more), table=table)


def _goals(result: dict[str, Any]) -> Iterator[str]:
    yield "| | measured | goal | met | plain Python |"
    yield "|---|---:|---:|---|---:|"
    missed: list[str] = []
    plain = in_plain_python(result)
    for text, measured, wanted, met in verdicts(result):
        yield f"| {text} | {measured} | {wanted} | {'yes' if met else '**no**'} | {plain.get(text, '')} |"
        if not met:
            missed.append(f"- *{text}*: {why(text)}.")
    if missed:
        yield "\n".join(["", "Why not:", "", *missed])


def why(goal: str) -> str:
    """What is said of a goal, given by its text, if it is missed."""
    return next(reason for words, reason in WHY.items() if words in goal)


def _median(found: dict[str, Any] | None) -> str:
    return seconds_text(found["p50"]) if found else "(not measured)"
