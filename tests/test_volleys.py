"""Calls of several functions, and calls that wait for others: they go together, and in their order."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from cloudburst_runtime.client.calls import (
    CancelCall,
    Held,
    OwnedCall,
    SendNow,
    Submit,
    SubmitAll,
    is_plain,
    plan_key,
)
from cloudburst_runtime.client.dispatch import BEHIND_MAX, BRIEF_MIN
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.client.warmth import Warmth, Warmths
from cloudburst_runtime.columns import results_of
from cloudburst_runtime.effects import Received
from cloudburst_runtime.executor.pace import PLANS_MAX, ShortRuns
from cloudburst_runtime.executor.tasks import Ran
from cloudburst_runtime.messages import (
    Args,
    Calls,
    FunctionSpec,
    Header,
    Lease,
    Pin,
    Ref,
    Returns,
    Step,
)
from cloudburst_runtime.values import decode, encode
from cloudburst_runtime.wire import pack, unpack
from tests.client_bench import Bench
from tests.test_columns import row_of
from tests.together_bench import PLANS, Client, Executor, F, G, own, resolved, sent, shapes, tasks_in

NEW_G = replace(PLANS[G], number=9, versions=[2])


def client_at(*places):
    """One that has found ``f`` and ``g`` to be short."""
    client = Client(places)
    leases = client.core.leases.held
    for held in list(leases.values()):
        held.short = 1
        leases[plan_key(held.lease.plan)] = held
    return client


def lease_on(client, target):
    return client.core.leases.held["function", target, None, ()]


def mixed(targets):
    return SubmitAll([own(number, target=target) for number, target in enumerate(targets, 1)])


def follow(client, number, *awaited, target="g", refs=(), **options):
    """Submit a call that has the results of others as its arguments."""
    args = Args(encode(((None,) * len(awaited), {})), [Ref("r", key) for key in refs], [])
    depends = {each: [(args, slot)] for slot, each in enumerate(awaited)}
    call = OwnedCall(number, "function", target, {None: args}, depends=depends, refs=refs, **options)
    call.plain = is_plain(call)
    return client.take(Submit(call))


# ---------------------------------------------------------------- a client's calls of several functions


def test_calls_of_several_short_functions_go_in_one_message():
    [(_, calls)] = sent(client_at("e1").take(mixed("fggf")))
    assert (calls.numbers, calls.plans) == ([1, 2, 3, 4], [F, G, G, F])
    [(_, calls)] = sent(client_at("e1").take(mixed("gg")))
    assert (calls.header.plan, calls.plans) == (G, [])


@pytest.mark.parametrize("how", [{"short": 0}, {"warmths": Warmths(PLANS[G], {0: Warmth({"e1": None})})}])
def test_those_of_one_that_may_take_long_go_apart_and_in_their_place(how):
    client = client_at("e1")
    for name, value in how.items():
        setattr(lease_on(client, "g"), name, value)
    effects = client.take(mixed("ffggf"))
    assert shapes(effects) == [("e1", "Calls", [1, 2]), ("e1", "Calls", [3, 4]), ("e1", "Call", [5])]


def test_none_goes_to_an_executor_that_its_function_is_not_leased_on():
    client = client_at("e1", "e2")
    held = Held.of(Lease(PLANS[G], [["e2"]], "locality", 2))
    held.short, client.core.leases.held["function", "g", None, ()] = 1, held
    tasks = tasks_in(client.take(mixed("fgfgggff")))
    assert {peer for peer, header, _ in tasks.values() if header.plan == G} == {"e2"}
    assert len(tasks) == 8


def test_a_dag_is_not_taken_for_the_function_of_its_name():
    client = client_at("e1")
    effects = client.take(SubmitAll([own(1), replace(own(2), kind="dag")]))
    assert [type(message).__name__ for _, message in sent(effects)] == ["Call", "Place"]


def test_each_has_the_retries_of_its_own_function():
    client = client_at("e1")
    lease = lease_on(client, "g").lease
    lease.plan = replace(lease.plan, retries=7)
    client.take(mixed("fgf"))
    assert [call.retries for call in client.core.calls.values()] == [PLANS[F].retries, 7, PLANS[F].retries]


def test_the_end_of_a_row_tells_of_each_function_in_it():
    client = client_at("e1")
    client.take(mixed("fgfggf"))
    row = replace(row_of([1, 2, 3, 4, 5]), ended=[1.0, 1.0, 1.0, 1.0, 9.0])
    assert [result.number for result in resolved(client.take(Received("e1", row)))] == [1, 2, 3, 4, 5]
    assert (lease_on(client, "f").short, lease_on(client, "g").short) == (2, 0)
    assert (list(client.core.calls), client.core.load) == ([6], {"e1": 1})


@pytest.mark.parametrize(
    ("count", "brief", "messages"), [(8, True, 1), (8, False, 2), (BEHIND_MAX + 1, True, 2)]
)
def test_a_few_brief_calls_are_not_split_up(count, brief, messages):
    client = client_at("e1", "e2")
    client.core.load.update(e1=41, e2=40)
    lease_on(client, "f").brief, lease_on(client, "f").last = (
        brief * BRIEF_MIN,
        [Step(0, "e1", 0.0, 0.0, 0.0)],
    )
    sends = sent(client.take(mixed("f" * count)))
    assert len(sends) == messages
    assert sends[-1][0] == "e2"


# ---------------------------------------------------------------- calls that wait for others


def test_those_that_have_waited_for_a_row_leave_together():
    client = client_at("e1")
    client.take(mixed("ffff"))
    for number, awaited in ((11, [1]), (12, [2, 4]), (13, [2, 3]), (14, [1])):
        follow(client, number, *awaited)
    [(_, calls)] = sent(client.take(Received("e1", row_of([1, 2, 3]))))
    assert calls.numbers == [11, 14, 13]
    assert [[decode(inline.value) for inline in args.inline] for args in calls.args] == [[1], [1], [2, 3]]
    assert (calls.header.floor, calls.header.clock) == ({"node": 5}, 77)


def test_so_do_many_that_have_waited_for_one():
    client = client_at("e1")
    client.submit(1)
    for number in (2, 3, 4):
        follow(client, number, 1)
    assert shapes(client.result(1)) == [("e1", "Calls", [2, 3, 4])]


def test_one_may_be_submitted_before_the_call_that_it_waits_for():
    client = client_at("e1")
    assert sent(follow(client, 2, 1)) == []
    client.submit(1)
    assert shapes(client.result(1)) == [("e1", "Call", [2])]


OPTIONS = st.sampled_from(
    [
        "",
        "",
        "",
        "f",
        "timeout",
        "retries",
        "output_key",
        "urgent",
        "level",
        "session",
        "record",
        "refs",
        "new",
        "cancel",
    ]
)


def waiting_client(followers):
    client, session = client_at("e1"), ClientSession("dsc")
    client.take(mixed("fgfg"))
    options = {
        "f": {"target": "f"},
        "timeout": {"timeout": 5.0, "deadline": 5_000.0},
        "retries": {"retries": 9},
        "output_key": {"output_key": "k"},
        "urgent": {"urgent": True},
        "level": {"level": "sk"},
        "session": {"level": "dsc", "session": session},
        "record": {"record": True},
        "refs": {"refs": ("k",)},
    }
    for number, (awaited, option) in enumerate(followers, 10):
        if option == "new":
            client.core.leases.accept(
                ("function", "g", None, ()), Lease(NEW_G, [["e1"]], "locality", 2)
            ).short = 1
        follow(client, number, *awaited, **options.get(option, {}))
        if option == "cancel":
            client.take(CancelCall(number))
    return client


@given(st.lists(st.tuples(st.sets(st.integers(1, 4), min_size=1, max_size=2), OPTIONS), max_size=8))
def test_each_is_sent_what_it_would_be_sent_by_itself_and_in_the_same_order(followers):
    together, apart, row = waiting_client(followers), waiting_client(followers), row_of([1, 2, 3])
    apart.core._dependencies._place_all = lambda calls, now: [
        effect for call in calls for effect in apart.core._place(call, now)
    ]
    one_by_one = [effect for result in results_of(row) for effect in apart.take(Received("e1", result))]

    def after(client, effects):
        tasks, calls = tasks_in(effects + client.take(SendNow())), client.core.calls.values()
        return (
            list(tasks.items()),
            [(call.number, call.retries, call.deadline) for call in calls],
            client.core.load,
        )

    assert after(together, together.take(Received("e1", row))) == after(apart, one_by_one)


# ---------------------------------------------------------------- an executor's rows of several functions


def bring(executor, first, plans):
    numbers = list(range(first, first + len(plans)))
    args = [Args(encode(((number,), {}))) for number in numbers]
    header = Header("c1", first, 0, plans[0], ["e1"])
    return executor.tell(Calls(header, numbers, [0] * len(plans), args, plans))


def settled(took_ms, new_g=NEW_G, timeout=None):
    """An executor with nothing to do, that has run each of these plans often enough, for so long."""
    executor = Executor()
    executor.tell(Pin([FunctionSpec("g", 2, b"", timeout=timeout)], [new_g]), "node")
    for number, plan in enumerate([*took_ms] * executor.core.config.together_after, 1_000):
        executor.calls(number, plan=plan)
        executor.ran(took_ms[plan])
    return executor


def test_calls_that_came_together_run_their_own_functions_in_their_order():
    executor = settled({F: 0.01, G: 0.01, NEW_G.number: 0.01})
    bring(executor, 1, [G, F, NEW_G.number, F])
    assert [(task.id.number, task.function.name) for task in executor.core.running] == list(
        enumerate("gfgf", 1)
    )
    [(_, row)] = sent(executor.ran(), Returns)
    assert [result.steps[0].version for result in results_of(row)] == [1, 1, 2, 1]


def test_one_whose_plan_is_not_here_waits_for_that_under_its_own_header():
    executor = settled({F: 0.01})
    bring(executor, 1, [F, 77, F])
    [waiting] = [task for task in executor.core.tasks.values() if task.state == "waiting"]
    assert (waiting.header.number, waiting.header.plan) == (2, 77)


def test_a_row_ends_before_a_function_that_is_not_known_to_be_short():
    executor = settled({F: 0.01, G: 5.0})
    bring(executor, 1, [F, F, G, F, F])
    rows = []
    while executor.core.running:
        rows.append(executor.row())
        executor.ran()
    assert rows == [[1, 2], [3], [4, 5]]


@pytest.mark.parametrize(("retries", "timeout"), [(0, None), (1, 1.0)])
def test_no_other_function_can_cost_a_call_its_result_that_has_no_second_chance(retries, timeout):
    executor = settled({F: 0.01, NEW_G.number: 0.01}, replace(NEW_G, retries=retries), timeout)
    bring(executor, 1, [F, NEW_G.number, NEW_G.number, F])
    assert executor.row() == [1, 2, 3]


@pytest.mark.parametrize(
    ("option", "row"),
    [
        ({"retries": 0}, [1, 2, 3, 4]),
        ({"timeout": 1.0, "deadline": 1_000.0}, [1, 2, 3, 4]),
        ({"retries": 2}, None),
    ],
)
@pytest.mark.parametrize("by_name", [False, True])
@pytest.mark.parametrize("together_after", [0, 8])
def test_nor_one_that_says_so_itself(option, row, by_name, together_after):
    client, executor = Client(together_after=together_after), settled({F: 0.01, G: 0.01})
    calls = [own(number, target=target) for number, target in enumerate("fgggff", 1)]
    calls[2] = replace(calls[2], **option)
    if by_name:
        calls[2] = replace(calls[2], plain=False, args={"g": calls[2].args[None]})
    executor.calls(999)
    for _, message in sent(
        [effect for event in (*map(Submit, calls), SendNow()) for effect in client.take(event)]
    ):
        executor.tell(unpack(pack(message)))
    executor.ran(0.01)
    assert executor.row() == (row or [1, 2, 3, 4, 5, 6])


def test_each_call_counts_in_a_row_for_as_long_as_its_function_takes():
    executor = settled({F: 1 / 128, G: 1 / 4})
    bring(executor, 1, [F, G] * 10)
    assert executor.row() == [1, 2, 3, 4, 5, 6, 7]


def test_a_long_run_in_a_row_is_held_against_its_own_function_alone():
    executor = settled({F: 0.01, G: 0.01})
    bring(executor, 1, [F, G, F])
    outcomes = [executor.outcome(run_ms=took_ms) for took_ms in (0.01, 2.5, 0.01)]
    executor.take(Ran(list(executor.core.running), outcomes))
    assert list(executor.core.runner.pace.quick) == ["f"]
    bring(executor, 4, [F, F, G])
    assert executor.row() == [4, 5]


def test_short_runs_are_remembered_of_a_bounded_number_of_plans():
    short = ShortRuns(short_ms=0.3, runs_min=1)
    for plan in range(3 * PLANS_MAX):
        short.note(plan, 0.01, 1)
    assert PLANS_MAX <= len(short.each_ms) < 2 * PLANS_MAX


def test_calls_that_have_waited_for_their_lease_leave_together_and_in_order():
    bench, numbers = Bench(), list(range(1, 42))
    asked = [effect for n in numbers for effect in bench.submit(n, plain=n != 21, common=n != 21)]
    assert [some for _, _, some in shapes(bench.place(asked))] == [numbers[:20], [21], numbers[21:]]
    assert {call.retries for call in bench.core.calls.values()} == {1}
    assert sent(bench.tick(60)), "they are asked after"


@pytest.mark.parametrize(("executors", "most"), [(1, 128), (2, 128), (8, 512), (40, 2_048)])
def test_a_map_goes_in_larger_volleys_the_more_executors_share_it(executors, most):
    """Each of 32 got four calls in a message, and the client hardly had a processor to make more."""
    client = client_at(*(f"e{number}" for number in range(executors)))
    client.core.handle(mixed(["f"] * 32), 0.0)
    assert client.core.dispatcher.volley_max == most
