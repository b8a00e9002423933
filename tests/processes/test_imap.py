"""`imap` gives what one call for each element would, though short ones go in bundles."""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import ExecutorLost, RuntimeUnavailable, SerializationError
from cloudburst_nb.packaging import pack
from cloudburst_nb.reading_ahead import CALLS_MIN, LENGTH_MAX, SPAN_MS_MAX
from cloudburst_runtime.bundles import OVERRUN
from cloudburst_runtime.executor import figures
from cloudburst_runtime.executor.bundle import READ_AHEAD_BYTES_MAX, READ_AHEAD_MAX
from tests.processes.watching import eventually

MANY = 3_000
"""After so many quick calls the next are in bundles."""
TOO_LONG = 1.1 * OVERRUN * SPAN_MS_MAX / 1000
"""Seconds after which any bundle ends."""


def until_it_raises(values):
    got = []
    try:
        got.extend(itertools.islice(values, 10_000_000))
    except BaseException as error:
        return got, error
    raise AssertionError("it has raised nothing")


@pytest.mark.usefixtures("client")
class TestValues:
    def test_come_in_order_of_far_fewer_calls(self):
        power = cb.function(lambda x, n: x**n, name="power")
        assert list(power.imap(range(20_000), itertools.repeat(2))) == [x * x for x in range(20_000)]
        assert power.stats().calls < 2_000
        assert list(power.imap([], [])) == []

    @pytest.mark.parametrize("wrap", [list, iter])
    def test_of_all_kinds_and_sizes_come_back(self, wrap):
        @dataclasses.dataclass
        class Point:
            x: int

        kinds = [None, 1.5, "é", b"b", [b"l"], (1, [2]), {"a": {1}}, Point(1), range(3), "s" * 99_999]
        kinds += [b"b" * 99_999, list(range(50_000)), np.float32(1), bytearray(3)]
        elements = [*range(MANY), *(each for kind in kinds for each in (kind, *range(50)))]
        got = list(cb.function(lambda x: x, name="same").imap(wrap(elements)))
        assert got == elements
        assert list(map(type, got)) == list(map(type, elements))

    @pytest.mark.parametrize("length", [3, 1_000, 20_000])
    def test_arrays_are_each_calls_own_though_one_is_filled_again_and_again(self, length):
        def frames(frame):
            for at in range(300):
                frame[:] = at
                yield frame

        kept = np.zeros(length)

        @cb.function
        def doubled(frame):
            frame *= 2
            kept[:] = frame
            return kept

        got = list(doubled.imap(frames(np.zeros(length))))
        assert [frame[-1] for frame in got] == list(range(0, 600, 2))
        assert all(frame.flags.writeable for frame in got)

    def test_so_are_lists(self):
        grown = cb.function(lambda items: items.append(1) or items, name="grown")
        assert list(grown.imap([[]] * MANY)) == [[1]] * MANY

    def test_and_objects_and_their_class_is_as_it_was_when_they_were_drawn(self):
        class Tally:
            step = 0

            def __init__(self):
                self.seen = []

        def tallies(tally):
            for at in range(MANY):
                Tally.step = at // 1_000
                yield tally

        @cb.function
        def noted(tally, at):
            tally.seen.append(tally.step)
            if at % 100 == 50:
                type(tally).step = -1
            return tally

        got = list(noted.imap(tallies(Tally()), range(MANY)))
        assert [(type(tally), tally.seen) for tally in got] == [(Tally, [at // 1_000]) for at in range(MANY)]

    def test_objects_behind_a_slow_call_are_sent_again_with_their_class(self):
        @dataclasses.dataclass
        class Nap:
            seconds: float

        naps = [Nap(TOO_LONG * (at in (MANY, MANY + 1))) for at in range(MANY + 5)]
        assert list(cb.function(lambda nap: time.sleep(nap.seconds) or nap, name="naps").imap(naps)) == naps

    def test_a_time_out_is_that_of_each_element(self):
        timed = cb.function(lambda x: x, name="timed", timeout=60)
        assert (sum(timed.imap(range(MANY))), timed.stats().calls) == (sum(range(MANY)), MANY)

    def test_references_and_futures_become_theirs(self):
        same = cb.function(lambda x: x, name="same")
        cb.put("five", 5)
        elements = [*range(MANY), cb.ref("five"), 1, same(6), same([7]).part(0), 2]
        assert list(same.imap(elements))[MANY:] == [5, 1, 6, 7, 2]
        assert list(same.imap([1j] * MANY + elements[MANY:]))[MANY:] == [5, 1, 6, 7, 2]

    def test_of_classes_coroutines_batches_and_users_of_the_store(self):
        @cb.function
        class Scale:
            def __init__(self, factor):
                self.factor = factor

            async def run(self, cloudburst, x):
                cloudburst.put("scaled", 1, lattice="counter")
                return self.factor * x

        doubled = cb.function(lambda xs: [2 * x for x in xs], name="doubled", batching=True)
        for function in (Scale.bind(2), doubled):
            assert list(function.imap(range(MANY))) == list(range(0, 2 * MANY, 2))
        assert cb.get("scaled") == MANY

    def test_what_is_printed_comes_in_order(self, capsys):
        said = cb.function(lambda x: print(x, file=sys.stderr if x % 2 else None), name="said")
        list(said.imap(range(MANY)))
        out, err = capsys.readouterr()
        assert (out.split(), err.split()) == tuple([str(x) for x in range(at, MANY, 2)] for at in (0, 1))

    def test_none_of_it_is_left_out_for_what_others_have_printed(self, capsys):
        list(cb.function(lambda x: x < MANY or print("." * 5_000), name="wordy").imap(range(MANY + 1_000)))
        assert capsys.readouterr().out.count(".") == 5_000_000

    def test_figures_are_shown_in_a_notebook(self, monkeypatch):
        @cb.function
        def drawn(x):
            figures.shown.append(b"%d" % x)

        shown = []
        monkeypatch.setattr("IPython.get_ipython", object)
        monkeypatch.setattr("IPython.display.display", shown.append)
        list(drawn.imap(range(3)))
        assert [picture._repr_png_() for picture in shown] == [b"0", b"1", b"2"]

    def test_each_call_begins_where_the_function_was_made(self, tmp_path):
        @cb.function
        def moves(x):
            here = os.getcwd()
            if x % 100 == 99:
                os.chdir(tmp_path)
            return here

        assert set(moves.imap(range(MANY))) == {os.getcwd()}

    def test_a_child_that_comes_back_makes_none_of_the_calls(self, tmp_path):
        @cb.function
        def forks(x):
            if x == MANY:
                return (child := os.fork()) and os.waitpid(child, 0)[1]
            if x > MANY:
                (tmp_path / str(x)).touch(exist_ok=False)
            return 0

        assert set(forks.imap(range(MANY + 20))) == {0}

    def test_calls_that_turn_out_to_be_slow_end_their_bundles(self):
        @cb.function
        def turns(cloudburst, x):
            if x >= MANY:
                time.sleep(TOO_LONG)
            return cloudburst.getid()

        assert len(set(list(turns.imap(range(MANY + 12)))[MANY:])) == 12

    def test_a_function_may_ask_for_them(self):
        cb.function(lambda x: -x, name="negated")
        total = cb.function(lambda n: sum(cb.get_function("negated").imap(range(n))), name="total")
        assert total(MANY).get() == -sum(range(MANY))

    def test_they_are_of_the_session_in_which_they_were_asked_for(self):
        level = cb.function(lambda cloudburst, _: cloudburst.consistency, name="level")
        outside = level.imap(range(200))
        with cb.session("dsc"):
            inside = level.imap(range(200))
            assert set(outside) == {"lww"}
        assert set(inside) == {"dsc"}

    def test_a_function_that_another_replaces_by_one_for_batches_is_not_given_a_bundle(self, client):
        values = cb.function(lambda x: x, name="changes").imap(itertools.count())
        assert list(itertools.islice(values, MANY)) == list(range(MANY))
        client.register_packed(pack(lambda xs=(), **others: [*xs], name="changes", batching=True))
        assert "begin its imap() again" in str(until_it_raises(values)[1])

    def test_one_that_is_given_a_time_out_here_has_no_more_bundles(self):
        values = cb.function(lambda x: None, name="changes").imap(itertools.count())
        list(itertools.islice(values, MANY))
        cb.function(lambda cloudburst, x: cloudburst.getid(), name="changes", timeout=60)
        later = itertools.islice(filter(None, values), 100)
        assert len(set(later)) == 100

    def test_an_iterable_is_not_drawn_from_once_another_has_ended(self):
        numbers = itertools.count()
        assert list(cb.function(lambda a, b: a, name="first").imap(numbers, "ab")) == [0, 1]
        assert next(numbers) == 3


@pytest.mark.usefixtures("client")
class TestReferencesAndFutures:
    @pytest.mark.parametrize("wrap", [list, iter])
    def test_go_in_bundles_beside_any_other_argument(self, wrap):
        keys = [f"number {x}" for x in range(100)]
        for x, key in enumerate(keys):
            cb.put(key, x)
        futures = cb.function(lambda x: np.full(x * 10, x), name="filled").map(range(1, 101))
        cb.gather(futures)
        others = [1, [2], 3j, "four"] * 25
        rows = [*zip(map(cb.ref, keys), others, futures, itertools.repeat(cb.ref(keys[7])))] * 30
        row = cb.function(lambda a, b, c, d: (a, b, int(c[-1]), d), name="row")
        got = list(row.imap(*map(wrap, zip(*rows, strict=True))))
        assert got == [(x, others[x], x + 1, 7) for x in range(100)] * 30
        assert row.stats().calls < len(rows) / 3

    def test_each_call_has_a_value_of_its_own_unless_it_needs_no_copy(self):
        cb.put("empty", [])
        future = cb.function(lambda: ([], np.zeros(1_000)), name="empty")()
        future.get()

        @cb.function
        def grown(copied, given, shared):
            for each in (copied, given[0], shared):
                each.append(1)
            given[1][0] += 1
            return (len(copied), len(given[0]), given[1][0]), len(shared)

        rows = [(cb.ref("empty"), future, cb.ref("empty", copy=False))] * MANY
        own, shared = zip(*grown.imap(*zip(*rows, strict=True)), strict=True)
        assert set(own) == {(1, 1, 1)}
        assert max(shared) > MANY / 10

    def test_a_call_finds_what_the_one_before_it_in_its_bundle_has_written(self):
        @cb.function
        def raised(cloudburst, highest, x):
            cloudburst.put("highest", x + 1, lattice="max")
            return cloudburst.getid(), highest >= x

        cb.put("highest", 0, lattice="max")
        got = raised.imap(itertools.repeat(cb.ref("highest")), range(MANY))
        assert {found for (before, _), (at, found) in itertools.pairwise(got) if at == before} == {True}

    def test_values_before_a_key_that_is_missing_do_not_wait_for_it(self):
        cb.put("there", -1)
        refs = [cb.ref(f"late {x}" if x > MANY and x % 10 == 0 else "there") for x in range(MANY + 100)]
        got = []
        for value in cb.function(lambda x: x, name="same").imap(refs):
            got.append(value)
            if len(got) > MANY and len(got) % 10 == 0:
                cb.put(f"late {len(got)}", len(got))
        assert got == [x if x > MANY and x % 10 == 0 else -1 for x in range(len(refs))]

    def test_keys_are_read_ahead_only_while_their_values_are_small(self):
        for x in range(150):
            cb.put(f"value {x}", {"." * READ_AHEAD_BYTES_MAX} if x >= 100 else {""})

        @cb.function
        def ahead(cloudburst, _, x):
            return sum(int(key.split()[1]) > x for key in cloudburst._current.met)

        refs = [cb.ref(f"value {x}") for x in range(150)]
        got = list(ahead.imap([0] * MANY + refs, [0] * MANY + [*range(150)]))[MANY:]
        assert 1 < max(got) < READ_AHEAD_MAX
        assert not any(got[100 + READ_AHEAD_MAX :])

    def test_the_parts_of_a_future_go_in_bundles(self):
        whole = cb.function(lambda: [*range(MANY)], name="whole")()
        whole.get()
        negated = cb.function(lambda x: -x, name="negated_part")
        got, error = until_it_raises(negated.imap(map(whole.part, itertools.count())))
        assert (got, type(error)) == ([-x for x in range(MANY)], IndexError)
        assert negated.stats().calls < MANY / 3

    def test_a_view_of_the_store_is_said_to_be_one(self):
        cb.put("zeros", np.zeros(10_000))
        written = cb.function(lambda x: x if type(x) is int else x.fill(1), name="written")
        got, error = until_it_raises(written.imap([*range(MANY), cb.ref("zeros")]))
        assert len(got) == MANY
        assert "views of the store" in "".join(error.__notes__)

    def test_what_a_future_has_raised_and_what_cannot_travel_beside_one_come_in_their_turn(self):
        second = cb.function(lambda a, b: b, name="second")
        inverse = cb.function(lambda x: 1 / x, name="inverse")
        done, failed, waiting = inverse(1), inverse(0), inverse(cb.ref("never"))
        done.get(), failed.exception()
        lock = threading.Lock()
        for last, kind in [((failed, 0), ZeroDivisionError), ((waiting, lock), SerializationError)]:
            rows = [*zip(itertools.repeat(done), range(MANY)), last, (done, 0)]
            got, error = until_it_raises(second.imap(*zip(*rows, strict=True)))
            assert (got, type(error)) == (list(range(MANY)), kind)
        waiting.cancel()

    def test_beside_a_large_array_which_is_as_it_was_when_it_was_drawn(self):
        cb.put("one", 1)
        two, large, got = cb.function(lambda: 2, name="two")(), np.zeros(100_000), []
        two.get()
        total = cb.function(lambda a, b, large: a + b + large[50_001], name="total")
        for value in total.imap([cb.ref("one")] * MANY, [two] * MANY, [large] * MANY):
            got.append(value)
            large[50_001] = len(got)
        assert got == sorted(got)
        assert got[0] == 3 < got[-1]


@pytest.fixture(params=["in bundles", "with a time-out", "in a session"])
def timeout(request, client):
    """That of a function, for each way in which its calls are made."""
    with cb.session("dsc") if request.param == "in a session" else contextlib.nullcontext():
        yield 60 if request.param == "with a time-out" else None


class TestNamesakes:
    """Functions that one ``def`` has made: the newest has the name."""

    @pytest.fixture
    def times(self, timeout):
        def times(factor):
            @cb.function(timeout=timeout)
            def scaled(x):
                return factor * x

            return scaled

        return times

    def test_each_gives_its_own_values(self, times):
        values = [1, 2]
        for factor in (2, 3, 5):
            values = times(factor).imap(values)
        assert list(values) == [30, 60]

    def test_also_if_another_is_made_meanwhile(self, times):
        def ones():
            for at in range(2 * MANY):
                if at == MANY:
                    times(7)
                yield 1

        assert set(times(2).imap(ones())) == {2}

    def test_and_so_of_a_map(self, times):
        assert cb.gather(times(2).map(times(factor)(1) for factor in (3, 5))) == [6, 10]

    @pytest.mark.parametrize("how", ["call", "map", "imap"])
    def test_or_by_a_thread_while_the_arguments_are_encoded(self, times, how):
        class One:
            def __reduce__(self):
                thread = threading.Thread(target=lambda: others.append(times(7)))
                thread.start()
                thread.join()
                return int, (1,)

        double, others = times(2), []
        if how == "imap":
            assert list(double.imap([One()])) == [2]
        else:
            assert (double(One()) if how == "call" else double.map([One()])[0]).get() == 2
        assert {other(1).get() for other in others} == {7}
        assert times(3).name == "scaled"

    def test_of_two_that_threads_make_at_once_neither_replaces_the_other(self, times):
        def work(factor):
            return {times(factor)(1).get() for _ in range(30)}

        with ThreadPoolExecutor(3) as pool:
            assert list(pool.map(work, (2, 3, 5))) == [{2}, {3}, {5}]


class TestEnds:
    @pytest.mark.parametrize("at", [0, MANY])
    def test_an_error_comes_after_the_values_before_it_and_is_not_tried_again(self, at, timeout, tmp_path):
        @cb.function(timeout=timeout)
        def picky(x):
            if x == at:
                (tmp_path / "once").touch(exist_ok=False)
                raise KeyError(x)
            return x

        got, error = until_it_raises(picky.imap(itertools.count()))
        assert (got, repr(error)) == (list(range(at)), f"KeyError({at})")
        assert "in picky" in str(error.__cause__)
        assert "cloudburst_runtime" not in str(error.__cause__)

    def test_so_does_that_of_an_iterable(self, timeout):
        same = cb.function(lambda x: x, name="same", timeout=timeout)
        got, error = until_it_raises(same.imap(x + 0 // (MANY - x) for x in itertools.count()))
        assert (got, type(error)) == (list(range(MANY)), ZeroDivisionError)

    def test_and_that_an_element_or_a_result_cannot_travel(self, timeout):
        locked = cb.function(lambda x: threading.Lock() if x == MANY else x, name="locked", timeout=timeout)
        for last, why in [(threading.Lock(), "argument 'x' of 'locked'"), (MANY, "'locked' returned what")]:
            got, error = until_it_raises(locked.imap([*range(MANY), last, 0]))
            assert (got, type(error)) == (list(range(MANY)), SerializationError)
            assert why in str(error)

    @pytest.mark.parametrize("length", [1, 100_000])
    def test_or_cannot_be_read_here(self, length, timeout):
        class Unreadable:
            def __reduce__(self):
                return int, ("x" * length,)

        odd = cb.function(lambda x: Unreadable() if x == MANY else x, name="odd", timeout=timeout)
        got, error = until_it_raises(odd.imap(range(2 * MANY)))
        assert (got, type(error)) == (list(range(MANY)), SerializationError)

    def test_a_crash_is_told_after_right_values(self, timeout):
        deadly = cb.function(lambda x: os._exit(1) if x == MANY else x, name="deadly", timeout=timeout)
        got, error = until_it_raises(deadly.imap(range(2 * MANY)))
        assert (got, type(error)) == (list(range(len(got))), ExecutorLost)
        assert MANY - LENGTH_MAX < len(got) <= MANY

    def test_an_endless_iterable_is_drawn_only_as_values_are_taken(self, timeout):
        numbers = itertools.count()
        values = cb.function(lambda x: time.sleep(60 * (x > 1)), name="nap", timeout=timeout).imap(numbers)
        assert next(numbers) == 0
        next(values)
        values.close()
        assert next(numbers) <= CALLS_MIN + 3

    @pytest.mark.parametrize("timeout", ["in bundles", "with a time-out"], indirect=True)
    def test_values_do_not_lag_far_behind_a_slow_iterable(self, timeout):
        same = cb.function(lambda x: x, name="same", timeout=timeout)

        def slowly():
            for x in range(30):
                drawn.append(x)
                yield x
                eventually(lambda: same.stats().calls - before >= len(drawn))

        drawn, before = [], same.stats().calls
        assert next(same.imap(slowly())) == 0
        assert len(drawn) < 30

    def test_to_leave_the_loop_interrupts_what_runs(self, timeout, tmp_path):
        @cb.function(timeout=timeout)
        def sticks(x):
            if x == MANY:
                time.sleep(TOO_LONG)
            elif x == MANY + 1:
                try:
                    (tmp_path / "runs").touch()
                    time.sleep(600)
                finally:
                    (tmp_path / "left").touch()
            return x

        for x in sticks.imap(range(MANY + 9)):
            if x == MANY:
                eventually((tmp_path / "runs").exists)
                break
        eventually((tmp_path / "left").exists)


@pytest.mark.usefixtures("alone")
class TestRuntimes:
    def test_a_seeded_one_draws_the_same_numbers_each_time(self):
        def drawn():
            with cb.up(executors=2, seed=7):
                draw = cb.function(lambda _: np.random.random(), name="draw")
                return list(draw.imap(range(300))), draw.stats().calls, draw(0).get()

        first = drawn()
        assert (first, first[1]) == (drawn(), 300)

    @pytest.mark.parametrize("seed", [None, 7])
    def test_one_that_has_ended_meanwhile_says_so(self, seed):
        with cb.up(executors=1, seed=seed):
            values = cb.function(lambda x: x, name="same").imap(itertools.count())
            assert next(values) == 0
        assert isinstance(until_it_raises(values)[1], RuntimeUnavailable)
