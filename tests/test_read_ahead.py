"""An executor reads the references of a long queue only so far ahead, and nothing waits for ever for that."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.effects import Timer
from cloudburst_runtime.executor.ahead import SMALL_BYTES_MAX
from cloudburst_runtime.executor.fetches import KEYS_MAX
from cloudburst_runtime.executor.tasks import LET_GO, Suspend
from cloudburst_runtime.executor.waiting import AHEAD_TIMER
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import (
    Args,
    Call,
    Cancel,
    Entry,
    Failed,
    Failure,
    Get,
    GetReply,
    Header,
    Ref,
    Summon,
)
from cloudburst_runtime.values import Value, encode
from tests.executor_bench import SINGLE, Bench, messages, shed

WIDTH, CALLS, SIZE = 4, 100, 1_000


class Reading(Bench):
    """With a store that answers at once; it has all keys but those that begin with "absent"."""

    def __init__(self, fit=0):
        self.asked, self.awaited = [], []
        super().__init__(ahead_min=WIDTH, ahead_bytes_max=fit * SIZE, row_max=1)

    def take(self, event):
        effects = super().take(event)
        for _, get in messages(effects, Get):
            there = [key for key in get.keys if not key.startswith("absent")]
            if there == get.keys or not get.wait:
                self.asked += there
                entry = Entry(0, LWW(1, "c1", Value(bytes(SIZE))))
                entries = [entry if key in there else None for key in get.keys]
                self.tell("node", GetReply(get.req, entries, 1, epoch=1))
            else:
                self.awaited.append(get.keys)
        return effects

    def refer(self, number, key="", client="c1", **header):
        args = Args(encode(((None,), {})), [Ref(0, key or f"k{number}")])
        self.tell(client, Call(Header(client, number, 0, SINGLE, ["e1"], **header), 0, args))

    def state(self, number, client="c1"):
        return self.core.tasks[TaskId(client, number, 0, 0)].state


@pytest.fixture
def crowded():
    bench = Reading()
    for number in range(CALLS):
        bench.refer(number)
    return bench


@pytest.mark.parametrize("fit", [0, 20])
def test_few_values_are_here_at_a_time_and_all_calls_run_in_order(fit):
    bench, order, most = Reading(fit), [], 0
    for number in range(CALLS):
        bench.refer(number)
    while bench.core.running:
        order += [task.id.number for task in bench.core.running]
        assert {(task.hits, task.misses) for task in bench.core.running} == {(0, 1)}
        most = max(most, len(bench.asked) - len(order))
        bench.ran()
    assert order == list(range(CALLS))
    assert bench.asked == [f"k{number}" for number in order]
    assert max(fit - 1, WIDTH) <= most <= max(fit, WIDTH) + WIDTH
    assert not bench.core.waiting.ahead.windows


class Lagging(Reading):
    """Its store answers when it is told to, with values of these sizes."""

    def __init__(self, sizes, rounds=1, urgent=False, **config):
        self.sizes, self.gets, self.widths = sizes, [], []
        Bench.__init__(self, ahead_min=8 * WIDTH, row_max=1, **config)
        for number in range(rounds * len(sizes)):
            self.refer(number, f"k{number % len(sizes)}", urgent=urgent)

    def take(self, event):
        effects = Bench.take(self, event)
        self.gets += [get for _, get in messages(effects, Get)]
        return effects

    def answer(self):
        while self.gets:
            self.answer_one()

    def answer_one(self):
        get = self.gets.pop(0)
        self.widths.append(len(get.keys))
        entries = [Entry(0, LWW(1, "c1", Value(bytes(self.sizes[int(key[1:])])))) for key in get.keys]
        self.tell("node", GetReply(get.req, entries, 1, epoch=1))

    def until_shared(self):
        """The numbers of the calls that the next fetch is for, once that is for several."""
        while len(self.gets[0].keys) < 2:
            self.answer_one()
        return [int(key[1:]) for key in self.gets[0].keys]

    def run_all(self):
        order = []
        while self.answer() or self.core.running:
            [task] = self.core.running
            assert (task.hits, task.misses) == (0, 1)
            order.append(task.id.number)
            self.ran()
        assert self.core.tasks == self.core.waiting.fetches.under_way == self.core.operations.pending == {}
        return order

    def held_bytes(self):
        held = {id(each): each for task in self.core.runner.queue for each in task.resolved.values()}
        return sum(each.value.nbytes for each in held.values())


HELD = 100 * SIZE


def limited(sizes, **options):
    """Its cache has room for two values."""
    config = {"cache_bytes_max": 2 * max(sizes) + 2_000, "executor_memory_bytes": 1 << 30}
    return Lagging(sizes, held_bytes_max=HELD, **options, **config)


RUNS = st.tuples(st.sampled_from([1, 2 * SIZE, 30 * SIZE, 200 * SIZE]), st.integers(1, 80))


@given(st.lists(RUNS, min_size=1, max_size=3), st.integers(1, 3), st.booleans())
def test_queued_calls_hold_only_so_much_however_large_values_turn_out(runs, rounds, urgent):
    sizes = [size for size, count in runs for _ in range(count)]
    bench, order = limited(sizes, rounds=rounds, urgent=urgent), []
    while bench.core.tasks:
        bench.answer()
        assert bench.held_bytes() <= HELD + 2 * max(sizes) + len(sizes)
        order += [task.id.number for task in bench.core.running]
        bench.ran()
    assert (order if rounds == 1 else sorted(order)) == list(range(rounds * len(sizes)))
    assert not bench.core.waiting.ahead.windows


@pytest.mark.parametrize("size", [2 * SIZE, 30 * SIZE])
def test_under_a_memory_limit_a_map_over_like_values_fetches_no_more_than_it_can_hold(size):
    bench, let_go = limited([size] * CALLS), 0
    while bench.answer() or bench.core.running:
        let_go += bench.core.running[0].resolved is LET_GO
        bench.ran()
    assert let_go <= 2


def test_a_value_that_all_get_counts_once():
    bench = limited([HELD // 2], rounds=CALLS)
    bench.answer()
    assert [bool(task.resolved) for task in bench.core.runner.queue] == [True] * (CALLS - 1)


def test_calls_that_lack_one_of_their_keys_wait_for_that_alone():
    bench = Reading()
    for number in range(CALLS):
        refs = [Ref(0, f"k{number}"), Ref(1, "absent")]
        bench.call(number, args=Args(encode(((None, None), {})), refs))
    assert [keys for keys in bench.awaited if keys == ["absent"]] == [["absent"]]
    assert len(bench.awaited) <= WIDTH + 1


def test_one_that_lacks_many_waits_for_them_at_once():
    bench, keys = Reading(), [f"absent{slot}" for slot in range(50)]
    for number in range(4):
        refs = [*map(Ref, range(51), [f"k{number}", *keys])] if number > 1 else [Ref(0, f"k{number}")]
        bench.call(number, args=Args(encode(((None,) * 51, {})), refs))
    assert bench.awaited == [keys]


def test_one_that_comes_when_room_has_just_been_made_does_not_pass_those_that_wait(crowded):
    crowded.tell("c1", Cancel("c1", [*crowded.core.runner.queue][WIDTH].id.number, 0))
    crowded.refer(CALLS)
    assert crowded.state(CALLS) == "waiting"


def test_a_cancel_says_nothing_of_how_large_values_are():
    bench = limited([HELD] * CALLS)
    count = len(bench.gets)
    bench.tell("c1", Cancel("c1", count - 1, 0))
    bench.take(Timer(AHEAD_TIMER))
    assert len(bench.gets) == count + 1


def test_calls_with_small_values_share_their_fetches_and_run_in_order():
    bench = Lagging([SIZE] * 10 * CALLS)
    assert bench.run_all() == list(range(10 * CALLS))
    assert max(bench.widths) <= KEYS_MAX
    assert len(bench.widths) < 2 * CALLS


def test_not_with_large_ones_nor_under_a_memory_limit():
    for bench in (
        Lagging([SMALL_BYTES_MAX] * 3 * CALLS),
        Lagging([1] * 3 * CALLS, executor_memory_bytes=1 << 30),
    ):
        bench.run_all()
        assert set(bench.widths) == {1}


@pytest.mark.parametrize("count", [1, None], ids=["the first", "all"])
def test_a_shared_fetch_goes_on_for_those_that_are_not_cancelled(count):
    bench = Lagging([SIZE] * 3 * CALLS)
    cancelled = bench.until_shared()[:count]
    for number in cancelled:
        bench.tell("c1", Cancel("c1", number, 0))
    assert bench.run_all() == [number for number in range(3 * CALLS) if number not in cancelled]


def test_if_it_fails_each_reads_for_itself():
    bench = Lagging([SIZE] * 3 * CALLS)
    numbers = bench.until_shared()
    bench.tell("node", Failed(bench.gets.pop(0).req, Failure("StorageCorrupt", "one of them is damaged")))
    assert [get.keys for get in bench.gets if get.wait] == [[f"k{number}"] for number in numbers]
    assert sorted(bench.run_all()) == list(range(3 * CALLS))


def test_clients_share_the_room():
    bench, ran, most = Reading(fit=40), 0, 0
    for number in range(4 * CALLS):
        bench.refer(number, client=f"c{number % 4}")
    while bench.core.running:
        ran += len(bench.core.running)
        most = max(most, len(bench.asked) - ran)
        bench.ran()
    assert ran == 4 * CALLS
    assert 30 <= most <= 40 + WIDTH


def test_calls_that_wait_for_keys_hold_nobody_back():
    bench = Reading()
    for number in range(CALLS):
        bench.refer(number, f"absent{number}")
    bench.refer(CALLS)
    assert bench.state(CALLS) == "running"


def test_later_calls_without_references_do_not_pass_those_that_wait_for_room(crowded):
    order = []
    for number in range(CALLS, 2 * CALLS):
        crowded.call(number, schedule=["e1"])
    while crowded.core.running:
        order += [task.id.number for task in crowded.core.running]
        crowded.ran()
    assert order == list(range(2 * CALLS))


def test_of_calls_with_many_references_few_ask_before_it_is_known_how_large_those_are():
    bench, asking = Bench(), 0
    for number in range(CALLS):
        refs = [Ref(slot, f"k{number}/{slot}") for slot in range(50)]
        asking += len(messages(bench.call(number, args=Args(encode(((None,) * 50, {})), refs)), Get))
    assert asking == 5


def test_what_many_want_is_read_once(crowded):
    for number in range(CALLS, 2 * CALLS):
        crowded.refer(number, "common")
    while crowded.core.running:
        crowded.ran()
    assert (crowded.asked.count("common"), crowded.core.tasks) == (1, {})


def test_an_urgent_call_and_that_of_another_client_are_not_held_back(crowded):
    crowded.refer(CALLS, urgent=True)
    crowded.refer(CALLS + 1, client="c2")
    assert crowded.state(CALLS - 1) == "waiting"
    assert crowded.state(CALLS) == crowded.state(CALLS + 1, "c2") == "queued"


@pytest.mark.parametrize("is_here", [True, False], ids=["here", "elsewhere"])
def test_nor_one_that_a_function_would_run_itself(crowded, is_here):
    wanted = [TaskId("c1", CALLS - 1, 0, 0)]
    crowded.take(Suspend(iter(wanted))) if is_here else crowded.tell("c1", Summon("e2", wanted))
    assert crowded.state(CALLS - 1) == "queued"


@pytest.mark.parametrize("is_cancelled", [True, False], ids=["cancelled", "handed over"])
def test_others_take_the_place_of_those_that_leave_without_a_run(crowded, is_cancelled):
    for task in list(crowded.core.runner.queue):
        crowded.tell("c1", Cancel("c1", task.id.number, 0)) if is_cancelled else shed(crowded, "e2")
    assert not crowded.core.runner.queue.count
    crowded.take(Timer(AHEAD_TIMER))
    assert crowded.core.runner.queue.count == WIDTH
