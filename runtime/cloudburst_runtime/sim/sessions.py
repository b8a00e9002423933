"""What a session consists of: the mix of operations.

Law: draws operations and nothing else; how one is carried out is `workload`'s.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from cloudburst_runtime.sim.workload import (
    COUNTERS,
    DAGS,
    OPERATIONS,
    SHARED_KEYS,
    WIDE,
    Given,
    Session,
    shape,
)

LATE_TIMEOUT_S = 6.0
VOLLEYS = 12
WEBS = 6
TOTALS = 2


def fill(session: Session) -> None:
    """Give a session its operations."""
    kinds = {
        _store: 6,
        _own: 4,
        _counter: 3,
        _echo: 5,
        _function: 5,
        _stateful: 6,
        _dag: 6,
        _hot_swap: 2,
        _late: 2,
        _future: 2,
        _message: 1,
        _burst: 1,
        _batch: 1,
    }
    for _ in range(OPERATIONS):
        [kind] = session.random.choices(list(kinds), list(kinds.values()))
        session.to_do.append(partial(kind, session))
        if session.random.random() < 0.55:
            session.to_do.append(session.wait)
    session.to_do.append(session.wait)
    session.to_do += [partial(session.get, key) for key in SHARED_KEYS]
    session.to_do += [partial(session.count, key) for key in COUNTERS]


def _fill_around(session: Session, kinds: Iterable[Callable[[Session], None]]) -> None:
    """The usual operations, and these anywhere among them."""
    fill(session)
    for kind in kinds:
        session.to_do.insert(session.random.randrange(len(session.to_do)), partial(kind, session))


def fill_many(session: Session) -> None:
    """Give a session volleys of calls, and the operations of others around them."""
    kinds = (_volley, _volley, _loop, _wide, _referring, _pipelines, _stream)
    _fill_around(session, (session.random.choice(kinds) for _ in range(VOLLEYS)))


def fill_volleys(session: Session) -> None:
    """Give a session volleys of short calls, one after the other, and nothing else."""

    def volley() -> None:
        session.call_all("plain", [[session.unique()] for _ in range(session.random.randint(4, 24))])

    session.to_do += [volley, session.wait] * (VOLLEYS // 2)


def fill_stretches(session: Session) -> None:
    """Long volleys of quick calls, of a function or a DAG; some are cancelled while others are stolen."""
    random = session.random

    def volley() -> None:
        name = random.choice(("plain", "plain", "chain"))
        rows = [[session.unique()] for _ in range(random.randint(10, 120))]
        for op in random.sample(session.call_all(name, rows, dag=name == "chain"), 3):
            session.cancel_after(random.uniform(0.0, 40.0), op)

    session.to_do += [volley, session.wait] * 2


def fill_referring(session: Session) -> None:
    """The same of calls of which some have a reference, and so do not begin in their order."""
    random, key = session.random, f"late/{session.unique()}"

    def volley() -> None:
        args = [random.choice((Given("ref", key), session.unique())) for _ in range(random.randint(4, 24))]
        session.call_all("plain", [[arg] for arg in args])

    session.to_do += [partial(session.put, key), session.wait, *[volley, session.wait] * (VOLLEYS // 2)]


def fill_scattered(session: Session) -> None:
    """Volleys in which each call refers to another key; some are put only afterwards, some calls given up."""
    random = session.random

    def volley(keys: list[str]) -> None:
        rows = [[Given("ref", key), session.unique()] for key in random.sample(keys, len(keys))]
        for op in session.call_all(random.choice(("plain", "slow")), rows):
            if random.random() < 0.2:
                session.cancel_after(random.choice((2.0, 300.0)) * random.random(), op)
        for key in keys[:2]:
            session.put(key)

    for _ in range(3):
        keys = [f"late/{session.unique()}" for _ in range(random.randint(4, 16))]
        session.to_do += [partial(session.put, key) for key in keys[2:]]
        session.to_do += [session.wait, partial(volley, keys), session.wait]


def fill_assorted(session: Session) -> None:
    """The same of calls that need not end with their first run: DAGs, batches, some with an output key."""
    random = session.random
    session.urgent_share = random.choice((0.0, 0.3))

    def some() -> None:
        for _ in range(random.randint(4, 12)):
            name = random.choice(("chain", "chain", "diamond", "plain", "batchy", "batchy"))
            output = f"out/{session.unique()}" if random.random() < 0.2 else None
            session.call(name, {None: [session.unique()]}, dag=name in DAGS, output_key=output)

    session.to_do += [some, session.wait] * (VOLLEYS // 2)


def fill_keyed(session: Session) -> None:
    """Give a session calls of short DAGs that have output keys, and references for their later steps."""
    _fill_around(session, [_keyed] * 3)


def _keyed(session: Session) -> None:
    """The last call has to wait for its key, and its result is read where it was put."""
    random = session.random
    name, key = random.choice(("chain", "diamond")), f"late/{session.unique()}"

    def call(key: str, output: str | None) -> None:
        args: dict[str | None, list[Any]] = {None: [session.unique()], "left": [Given("ref", key)]}
        cancel = random.uniform(0.1, 5.0) if random.random() < 0.1 else None
        session.call(name, args, dag=True, output_key=output, cancel_after=cancel)

    session.put(key)
    rows: list[Any] = []
    for _ in range(random.randint(5, 9)):
        output = f"out/{session.unique()}" if random.random() < 0.7 else None
        rows += [partial(call, key, output), session.wait]
    late, last = f"late/{session.unique()}", f"out/{session.unique()}"
    rows += [partial(call, late, last), partial(session.put, late), session.wait, partial(session.get, last)]
    session.to_do[:0] = rows


def fill_keyed_many(session: Session) -> None:
    """Give a session volleys of one function or short DAG, in which most calls have an output key."""
    _fill_around(session, [_keyed_volleys] * 2)


def _keyed_volleys(session: Session) -> None:
    """Small ones first, after which a DAG may be one task. A result of each is read where it was put."""
    random = session.random
    name = random.choice(("plain", "plain", "chain"))
    rows: list[Any] = []
    for count in (1, 1, 1, random.randint(4, 16), random.randint(4, 16)):
        keys = [f"out/{session.unique()}" if random.random() < 0.8 else None for _ in range(count)]
        given = [[session.unique()] for _ in keys]
        rows += [partial(session.call_all, name, given, name in DAGS, keys), session.wait]
        rows += [partial(session.get, key) for key in keys[-1:] if key is not None]
    session.to_do[:0] = rows


def fill_webs(session: Session) -> None:
    """Give a session volleys of several functions, and calls that wait for these and for each other."""
    _fill_around(session, [*[_web] * WEBS, _fed, _fed])


def _web(session: Session) -> None:
    """Some are cancelled, some fail, and a function may be replaced between two of its calls that wait."""
    random = session.random
    names = random.choices(
        ("plain", "left", "right", "raises", "slow"), (9, 9, 9, 1, 1), k=random.randint(2, 3)
    )
    ops = session.call_all(names, [[session.unique()] for _ in range(random.randint(4, 16))])
    for _ in range(random.randint(4, 16)):
        given = [Given("future", op) for op in random.sample(ops, random.randint(1, 2))]
        timeout = LATE_TIMEOUT_S if random.random() < 0.05 else None
        ops.append(session.call(random.choice(("left", "join")), {None: given}, timeout=timeout))
        if random.random() < 0.02:
            session.register("left")
    if random.random() < 0.3:
        session.cancel_after(random.uniform(0.0, 10.0), random.choice(ops))


def fill_totals(session: Session) -> None:
    """Give a session running totals, one after the other."""
    session.to_do += [partial(_total, session), session.wait] * TOTALS


def _total(session: Session) -> None:
    """One or two over the same inputs. Some are cancelled, and some begin with a key that the last puts."""
    random, key = session.random, f"out/{session.unique()}"
    rows = [[session.unique()] for _ in range(random.randint(20, 36))]
    is_dag, is_knotted = (
        random.random() < 0.2,
        random.random() < 0.2 and session.world.faults.profile == "calm",
    )
    ops = session.call_all("chain" if is_dag else "plain", rows, is_dag)
    if random.random() < 0.3:
        ops = [session.call("left", {None: [Given("future", op)]}) for op in ops]
    ops.append(session.call("plain", {None: [session.unique()]}, output_key=key))
    links = []
    for order in random.choice(([ops], [ops], [ops, ops], [ops, ops[::-1]])):
        links.append(session.call("right", {None: [Given("ref", key) if is_knotted else session.unique()]}))
        for op in order:
            links.append(session.call("join", {None: [Given("future", links[-1]), Given("future", op)]}))
    if random.random() < 0.3:
        session.cancel_after(random.uniform(0.0, 30.0), random.choice(ops[:-1] + links))


def _fed(session: Session) -> None:
    """Calls of a DAG that may be one task by then: with futures, and with a key that comes late."""
    random, key = session.random, f"late/{session.unique()}"
    name = random.choice(("chain", "diamond"))

    def volley() -> None:
        rows = [[Given("ref", key), session.unique()] for _ in range(random.randint(2, 6))]
        session.call_all(name, rows, dag=True)
        for op in session.call_all("plain", [[session.unique()] for _ in range(random.randint(2, 6))]):
            given: dict[str | None, list[Any]] = {None: [session.unique()]}
            given[random.choice((None, None, "left"))] = [session.unique(), Given("future", op)]
            session.call(name, given, dag=True)

    def first_volley() -> None:
        volley()
        session.put(key)

    def one() -> None:
        session.call(name, {None: [session.unique()]}, dag=True)

    session.to_do[:0] = [one, session.wait, one, session.wait, first_volley, session.wait, volley]


def fill_backlogs(session: Session) -> None:
    """Give a session so many calls of one DAG at a time that they are handed over before they begin."""
    _fill_around(session, [_backlog] * 2)


def _backlog(session: Session) -> None:
    random = session.random
    name = random.choice(("chain", "diamond"))
    session.call("slow", {None: [session.unique()]})
    for _ in range(random.randint(8, 24)):
        cancel = random.uniform(0.1, 200.0) if random.random() < 0.1 else None
        session.call(name, {None: [session.unique()]}, dag=True, cancel_after=cancel)


def fill_rounds(session: Session) -> None:
    """Give a session rounds of slow calls that wait behind each other; the function may be replaced."""
    _fill_around(session, [_rounds] * 2)


def _rounds(session: Session) -> None:
    def some() -> None:
        for _ in range(session.random.randint(3, 6)):
            session.call("slow", {None: [session.unique()]})
        if session.random.random() < 0.05:
            session.register("slow")

    session.to_do[:0] = [some, session.wait] * session.random.randint(6, 12)


def fill_siblings(session: Session) -> None:
    """Give a session runs of calls of DAGs with quick branches, which come to make rows."""
    _fill_around(session, [_siblings] * 3)


def _siblings(session: Session) -> None:
    random = session.random

    def diamond() -> None:
        cancel = random.uniform(0.1, 3.0) if random.random() < 0.2 else None
        session.call("diamond", {None: [session.unique()]}, dag=True, cancel_after=cancel)

    for _ in range(random.randint(6, 12)):
        session.to_do[:0] = [random.choice((partial(_wide, session), diamond)), session.wait]


def fill_swaps(session: Session) -> None:
    """Give a session calls that wait while their functions are replaced again and again."""
    _fill_around(session, [_swaps] * 3)


def _swaps(session: Session) -> None:
    random = session.random
    name = random.choice(("plain", "left"))
    random.choice((_backlog, _burst, _late))(session)
    slow = session.call("slow", {None: [session.unique()]})
    session.call(name, {None: [Given("future", slow), session.unique()]})
    session.to_do[:0] = [partial(session.register, name)] * random.randint(2, 4)


def fill_alone(session: Session) -> None:
    """Give a session keys that it writes again and again, here or in one function, before others look."""
    kinds = {_row: 12, _jointly: 5, _own: 4, _store: 1, _function: 1, _hot_swap: 1}
    for _ in range(OPERATIONS):
        [kind] = session.random.choices(list(kinds), list(kinds.values()))
        session.to_do.append(partial(kind, session))


def fill_in_turn(session: Session) -> None:
    """Give a session keys of which the client and functions take turns to write each once."""
    for _ in range(VOLLEYS):
        keys = [f"own/{session.client.name}/{session.unique()}" for _ in range(6)]
        session.to_do += [partial(_turn, session, keys)] * session.random.randint(2, 5)
        session.to_do += [*(partial(session.get, key) for key in keys), session.wait]


def _turn(session: Session, keys: list[str]) -> None:
    """Mostly nobody holds or deletes one of them then, and so they stay without a mark."""
    random = session.random
    if random.random() < 0.6:
        steps = [_step(session, key, False, True) for key in keys]
        rows: list[Any] = [partial(session.call, "touch", {None: [steps]})]
    else:
        rows = [partial(session.put, key) for key in keys]
    rows += [
        partial(each, random.choice(keys)) for each in (session.get, session.delete) if random.random() < 0.3
    ]
    session.to_do[:0] = [each for row in rows for each in (row, session.wait)]


def _row(session: Session) -> None:
    """One process writes a key several times in a row, and looks now and then; then another one does."""
    if session.pending:
        session.to_do.insert(0, partial(_row, session))
        session.wait()
        return
    random = session.random
    counts = random.random() < 0.4
    key = f"{'sum' if counts else 'own'}/{session.client.name}"
    if not counts and random.random() < 0.5:  # one that there was not yet
        key = f"{key}/{session.unique()}"
    put, look = (session.add, session.count) if counts else (session.put, session.get)
    rows: list[Any] = []
    for _ in range(random.randint(2, 7)):
        rows += [partial(put if random.random() < 0.8 else look, key), session.wait]
    if random.random() < 0.5:
        writes = [True, *(random.random() < 0.8 for _ in range(random.randint(1, 6)))]  # an attempt may have
        steps = [_step(session, key, counts, each) for each in writes]  # left something for the next one
        rows = [partial(session.call, "touch", {None: [steps]}), session.wait]
    elsewhere = partial(_look, session, _step(session, key, counts, False))
    session.to_do[:0] = [*rows, random.choice((partial(look, key), elsewhere)), session.wait]


def _jointly(session: Session) -> None:
    """The client and several executors add to a counter, volley after volley; now and then one looks."""
    if session.pending:
        session.to_do.insert(0, partial(_jointly, session))
        session.wait()
        return
    random, key = session.random, f"sum/{session.client.name}/{session.unique()}"
    rows: list[Any] = []
    for _ in range(random.randint(2, 4)):
        for _ in range(random.randint(1, 3)):
            steps = [_step(session, key, True, True) for _ in range(random.randint(1, 3))]
            rows.append(partial(session.call, "touch", {None: [steps]}))
        elsewhere = partial(_look, session, _step(session, key, True, False))
        rows += [
            session.wait,
            random.choice((partial(session.add, key), partial(session.count, key), elsewhere)),
        ]
        rows.append(session.wait)
    session.to_do[:0] = rows


def _step(session: Session, key: str, counts: bool, writes: bool) -> list[Any]:
    if counts:
        return ["add", key, session.random.randint(1, 9)] if writes else ["count", key, None]
    return ["put", key, session.unique()] if writes else ["get", key, None]


def _volley(session: Session) -> None:
    """Many calls of one function in one piece; some are cancelled."""
    random = session.random
    name = random.choice(("plain", "plain", "raises", "slow"))
    ops = session.call_all(name, [[session.unique()] for _ in range(random.randint(2, 12))])
    if random.random() < 0.3:
        session.cancel_after(random.uniform(0.0, 10.0), random.choice(ops))


def _stream(session: Session) -> None:
    """Calls of one DAG: some in turn, after which it may be one task, and then many in one piece."""
    name = session.random.choice(("chain", "diamond"))
    rows: list[Any] = []
    for count in (1, 1, 1, session.random.randint(2, 8)):
        given = [[session.unique()] for _ in range(count)]
        rows += [partial(session.call_all, name, given, dag=True), session.wait]
    session.to_do[:0] = rows


def _referring(session: Session) -> None:
    """Two volleys with a reference: to a key that is put meanwhile, and again once executors hold it."""
    key, random = f"late/{session.unique()}", session.random

    def volley() -> None:
        rows = [[Given("ref", key), session.unique()] for _ in range(random.randint(2, 24))]
        session.call_all("plain", rows)

    volley()
    session.put(key)
    session.to_do[:0] = [session.wait, volley]


def _loop(session: Session) -> None:
    """Call after call, without waiting for any; mostly of one function."""
    random = session.random
    for _ in range(random.randint(3, 12)):
        name = random.choice(("plain", "plain", "plain", "plain", "touch", "slow"))
        session.call(name, {None: [_script(session) if name == "touch" else session.unique()]})


def _pipelines(session: Session) -> None:
    """Several chains of futures at once: their later calls pass the first ones of others."""
    random = session.random
    for _ in range(random.randint(4, 10)):
        op = session.call(random.choice(("slow", "plain")), {None: [session.unique()]})
        for name in random.choices(("left", "slow"), k=random.randint(1, 2)):
            op = session.call(name, {None: [Given("future", op)]})


def _wide(session: Session) -> None:
    """More parallel steps than executors, whose results meet."""
    nodes, _ = shape(WIDE, 0)
    session.call(WIDE, {node: [session.unique()] for node in nodes[:-1]}, dag=True)


def _store(session: Session) -> None:
    key = session.random.choice(SHARED_KEYS)
    session.put(key) if session.random.random() < 0.5 else session.get(key)


def _own(session: Session) -> None:
    """The keys that only this session writes: each operation waits for the one before."""
    key = f"own/{session.client.name}"
    if session.pending:
        session.to_do.insert(0, partial(_own, session))
        session.wait()
        return
    pick = session.random.random()
    if pick < 0.35:
        session.put(key)
    elif pick < 0.5:
        session.delete(key)
    elif pick < 0.75:
        session.get(key)
    else:
        session.call("touch", {None: [[["get", key, None]]]})
    session.wait()


def _counter(session: Session) -> None:
    key = session.random.choice(COUNTERS)
    session.add(key) if session.random.random() < 0.6 else session.count(key)


def _echo(session: Session) -> None:
    """Write here or in a function, and look there at once."""
    random = session.random
    key = random.choice((*SHARED_KEYS, *COUNTERS))
    counts = key in COUNTERS
    if random.random() < 0.5:
        session.add(key) if counts else session.put(key)
    else:
        step = ["add", key, random.randint(1, 9)] if counts else ["put", key, session.unique()]
        session.call("touch", {None: [[step]]})
    session.wait()
    look = partial(_look, session, ["count" if counts else "get", key, None])
    session.to_do[:0] = [look, look, session.wait]


def _look(session: Session, step: list[Any]) -> None:
    session.call("touch", {None: [[step]]})


def _function(session: Session) -> None:
    random = session.random
    name = random.choice(("plain", "plain", "plain", "slow", "raises"))
    timeout = random.choice((None, None, None, 0.05, 3.0))
    cancel = random.uniform(0.1, 30.0) if random.random() < 0.15 else None
    session.call(name, {None: [session.unique()]}, timeout=timeout, cancel_after=cancel)


def _script(session: Session) -> list[list[Any]]:
    random = session.random
    script: list[list[Any]] = []
    for _ in range(random.randint(1, 3)):
        kind = random.choice(("put", "get", "get", "add", "count"))
        key = random.choice(SHARED_KEYS if kind in ("put", "get") else COUNTERS)
        value: Any = session.unique() if kind == "put" else None
        script.append([kind, key, random.randint(1, 9) if kind == "add" else value])
    return script


def _stateful(session: Session) -> None:
    random = session.random
    if random.random() < 0.3:
        args: dict[str | None, list[Any]] = {"touch": [_script(session)], "again": [_script(session)]}
        session.call("stateful", args, dag=True)
    else:
        timeout = random.choice((None, None, None, 0.02))
        session.call("touch", {None: [_script(session)]}, timeout=timeout)


def _dag(session: Session) -> None:
    random = session.random
    name = random.choice([name for name in DAGS if name != "stateful"])
    nodes, edges = DAGS[name][0]
    fed = {end for _, end in edges}
    sources = [node for node in nodes if node not in fed]
    args: dict[str | None, list[Any]] = {None: [session.unique()]}
    if len(sources) > 1:
        args = {node: [session.unique()] for node in sources}
    output = f"out/{session.unique()}" if random.random() < 0.2 else None
    cancel = random.uniform(0.1, 20.0) if random.random() < 0.1 else None
    session.call(name, args, dag=True, output_key=output, cancel_after=cancel)


def _hot_swap(session: Session) -> None:
    random = session.random
    if random.random() < 0.5:
        session.register(random.choice(("plain", "left", "touch", "join")))
    else:
        session.define(random.choice(("chain", "diamond")), random.randint(0, 1))


def _late(session: Session) -> None:
    """A reference to a key that comes to exist only after the call (or, sometimes, in vain)."""
    key = f"late/{session.unique()}"
    session.call("plain", {None: [Given("ref", key), session.unique()]}, timeout=LATE_TIMEOUT_S)
    if session.random.random() < 0.85:
        session.world.after(session.random.uniform(0.1, 400.0), _put_late, session, key)


def _put_late(session: Session, key: str) -> None:
    if session.client.alive:
        session.put(key)


def _future(session: Session) -> None:
    """A chain of calls whose arguments are the futures of those before."""
    op = session.call("plain", {None: [session.unique()]})
    again = session.call("left", {None: [Given("future", op), session.unique()]})
    if session.random.random() < 0.5:
        session.call("join", {None: [Given("future", op), Given("future", again)]})


def _message(session: Session) -> None:
    box, body = f"box/{session.unique()}", session.unique()
    session.call("ponger", {None: [box]})
    session.call("pinger", {None: [box, body]})


def _burst(session: Session) -> None:
    """More slow calls than there are executors: some are moved."""
    for _ in range(session.random.randint(3, 7)):
        session.call(session.random.choice(("slow", "slow", "plain")), {None: [session.unique()]})


def _batch(session: Session) -> None:
    for _ in range(session.random.randint(2, 6)):
        session.call("batchy", {None: [session.unique()]})
