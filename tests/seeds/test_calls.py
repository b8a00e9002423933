"""Under seeded faults calls end, once and with the right result, however they travel."""

from collections import Counter

import pytest

from cloudburst_runtime.sim import nested
from cloudburst_runtime.sim.run import (
    AHEAD,
    ASSORTED,
    BACKLOGS,
    BEHIND,
    FIRST,
    HASTY,
    KEYED,
    KEYED_LIMITS,
    KEYED_MANY,
    LIMITS,
    LOADS,
    MANY,
    NESTED,
    PARTS,
    REFERRING,
    RELIEF,
    SCENARIOS,
    SIBLINGS,
    SILENT,
    STRETCHES,
    STUCK,
    SWAPS,
    TOTALS,
    URGENT,
    WEBS,
    run,
)
from tests.simulating import SEEDS, check, ran

MANY_SEEDS = 32
WEBS_SEEDS = 8
KEYED_SEEDS = 6
SILENT_SEEDS = 16
BEHIND_SEEDS = 8
STUCK_SEEDS = 8
SWAPS_SEEDS = 16
SIBLINGS_SEEDS = 8
LOADS_SEEDS = 14
LIMITS_SEEDS = 8
URGENT_SEEDS = 12
NESTED_SEEDS = 4
PARTS_SEEDS = 6


@pytest.mark.parametrize("first", range(0, SEEDS, 8))
def test_what_clients_see_is_right_under_every_kind_of_fault(first):
    for seed in range(first, first + 8):
        check(seed)


@pytest.mark.parametrize("first", range(0, SWAPS_SEEDS, 8))
def test_calls_find_their_versions_however_few_are_kept(first):
    for seed in range(first, first + 8):
        check(seed, SWAPS)


@pytest.mark.parametrize("first", range(0, URGENT_SEEDS, 6))
def test_urgent_calls_pass_others_and_harm_none(first):
    for seed in range(first, first + 6):
        check(seed, URGENT)


@pytest.mark.parametrize("first", range(0, MANY_SEEDS, 8))
def test_what_travels_together_is_right_under_every_kind_of_fault(first):
    for seed in range(first, first + 8):
        check(seed, MANY)
    assert any(ran(seed, MANY).met["chunks"] for seed in range(first, first + 8))


@pytest.mark.parametrize("seed", range(WEBS_SEEDS))
def test_calls_that_wait_for_volleys_get_their_own_arguments_under_every_kind_of_fault(seed):
    check(seed, WEBS)


@pytest.mark.parametrize("seed", range(4))
def test_calls_that_travel_together_end_in_their_time_under_every_kind_of_fault(seed):
    check(seed, HASTY)


@pytest.mark.parametrize("kind", nested.KINDS)
def test_functions_that_wait_for_their_calls_end_or_their_notebook_is_told(kind):
    for seed in range(NESTED_SEEDS):
        check(seed, f"{NESTED}/{kind}")
    warned = sum(ran(seed, f"{NESTED}/{kind}").met["warned"] for seed in range(NESTED_SEEDS))
    assert bool(warned) == nested.KINDS[kind].may_stand
    inlined = sum(ran(seed, f"{NESTED}/{kind}").met["inlined"] for seed in range(NESTED_SEEDS))
    assert bool(inlined) == (kind in ("inlined", "deep"))


@pytest.mark.parametrize("seed", range(6))
def test_running_totals_come_out_though_their_inputs_are_held_back(seed):
    check(seed, TOTALS)


def test_inputs_are_held_back_there():
    calm = run(0, profile="calm", scenario=TOTALS)
    assert sum(result.attempt for result in calm.world.results) > 20


def test_calls_get_the_parts_that_they_ask_for_under_every_kind_of_fault():
    for seed in range(PARTS_SEEDS):
        check(seed, PARTS)
    met = sum((ran(seed, PARTS).met for seed in range(PARTS_SEEDS)), Counter())
    assert min(met["part of what has ended"], met["part of what is to come"]) > 100


@pytest.mark.parametrize("seed", range(KEYED_SEEDS))
def test_whole_dags_read_their_references_and_put_their_results_under_every_kind_of_fault(seed):
    check(seed, KEYED)


@pytest.mark.parametrize("seed", range(32, 40))
def test_steps_that_go_along_are_right_under_every_kind_of_fault(seed):
    check(seed, BACKLOGS)


def test_results_of_rows_are_under_their_output_keys_under_every_kind_of_fault():
    for seed in range(KEYED_SEEDS):
        check(seed, KEYED_MANY)
    assert sum(ran(seed, KEYED_MANY).met["outputs in rows"] for seed in range(KEYED_SEEDS)) > 10


def test_steps_that_run_in_rows_are_right_under_every_kind_of_fault():
    for seed in range(SIBLINGS_SEEDS):
        check(seed, SIBLINGS)
    assert sum(ran(seed, SIBLINGS).met["siblings"] for seed in range(SIBLINGS_SEEDS)) > 50


def test_calls_that_go_where_their_functions_are_loaded_are_right_under_every_kind_of_fault():
    for seed in range(LOADS_SEEDS):
        check(seed, LOADS)
    assert sum(ran(seed, LOADS).met["slow to load"] for seed in range(LOADS_SEEDS)) > 20
    assert sum(ran(seed, LOADS).met["built for no call"] for seed in range(LOADS_SEEDS)) > 2


def test_time_outs_of_functions_end_their_own_calls_alone():
    for seed in range(LIMITS_SEEDS):
        check(seed, LIMITS)


def test_so_they_do_in_dags_that_are_one_task():
    for seed in range(KEYED_SEEDS):
        check(seed, KEYED_LIMITS)
    assert sum(ran(seed, KEYED_LIMITS).met["late in a whole"] for seed in range(KEYED_SEEDS)) > 5


@pytest.mark.parametrize("first", range(0, SILENT_SEEDS, 8))
def test_calls_end_though_executors_read_nothing_for_a_while(first):
    for seed in range(first, first + 8):
        check(seed, SILENT)
    assert sum(ran(seed, SILENT).met["silent"] for seed in range(first, first + 8)) > 20


def test_no_call_begins_twice_because_an_executor_reads_nothing_for_a_while():
    for seed in range(SILENT_SEEDS):
        check(seed, RELIEF)


def test_nor_because_a_reclaim_is_still_on_its_way_when_it_wakes():
    for seed in range(BEHIND_SEEDS):
        check(seed, BEHIND)
    assert sum(ran(seed, BEHIND).met["in arrears"] for seed in range(BEHIND_SEEDS)) > 20


def test_nor_does_one_with_a_reference():
    for seed in range(SILENT_SEEDS):
        check(seed, REFERRING)


def test_nor_a_step_of_a_dag_or_a_request_of_a_batch():
    for seed in range(SILENT_SEEDS):
        check(seed, ASSORTED)


def test_a_call_that_stays_in_c_code_keeps_no_other_of_its_chunk():
    for seed in range(STUCK_SEEDS):
        check(seed, STUCK)
    assert sum(ran(seed, STUCK).met["freed from a chunk"] for seed in range(STUCK_SEEDS)) > 5


def test_quick_calls_that_are_stolen():
    for seed in range(8):
        check(seed, STRETCHES)


@pytest.mark.parametrize("scenario", [name for name in SCENARIOS if name.endswith(FIRST)])
def test_calls_that_leave_together_once_they_have_their_lease(scenario):
    for seed in range(8):
        check(seed, scenario)


@pytest.mark.parametrize("scenario", [name for name in SCENARIOS if name.endswith(AHEAD)])
def test_calls_whose_references_are_read_only_a_little_ahead(scenario):
    for seed in range(6):
        check(seed, scenario)
