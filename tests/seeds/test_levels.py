"""Under seeded faults each level of consistency keeps its promise."""

from collections import Counter

import pytest

from cloudburst_runtime.levels import CAUSAL, LEVELS
from cloudburst_runtime.sim import faults
from cloudburst_runtime.sim.run import (
    BLOCKS,
    CONTESTED,
    DELETING,
    GIVEN,
    LETTERS,
    MIXED,
    PILED,
    WITH_CONTESTED,
    WITH_DELETING,
    WITH_GIVEN,
    WITH_MIXED,
    WITH_PILES,
)
from tests.simulating import LEVEL_SEEDS, STORES_SEEDS, Came, check, ran

ESTATES_SEEDS = 5
ABROAD_SEEDS = 4
AMBUSH_SEEDS = 4
RESTART_SEEDS = 24
LEVEL_RESTART_SEEDS = 6
BLOCK_SEEDS = 20
FULL_SEEDS = 3
RACE_SEEDS = 10
OVERTAKING_SEEDS = 4
CHAINS_SEEDS = 4
VOLLEYS_SEEDS = 3
FUSED_SEEDS = 3
GIVEN_SEEDS = 2


@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize("first", range(0, LEVEL_SEEDS, 10))
def test_what_executions_read_is_what_their_level_promises(level, first):
    for seed in range(first, first + 10):
        check(seed, level)


@pytest.mark.parametrize("level", LEVELS)
def test_levels_keep_their_promise_in_races(level):
    for seed in range(RACE_SEEDS):
        check(seed, f"{level}/races")
    check(RACE_SEEDS, f"{level}/races/stores")


@pytest.mark.parametrize("level", LEVELS)
def test_levels_keep_their_promise_when_a_session_overtakes_its_calls(level):
    for seed in range(OVERTAKING_SEEDS):
        check(seed, f"{level}/overtaking")


@pytest.mark.parametrize("level", LEVELS)
def test_levels_keep_their_promise_when_a_dag_is_one_task(level):
    for seed in range(FUSED_SEEDS):
        check(seed, f"{level}/fused")
    check(FUSED_SEEDS, f"{level}/fused/stores")
    assert sum(ran(seed, f"{level}/fused").met["fused"] for seed in range(FUSED_SEEDS)) > 10


@pytest.mark.parametrize("level", LEVELS)
def test_levels_keep_their_promise_of_references_and_of_keys_that_are_read_together(level):
    runs = [(seed, level + GIVEN + more) for seed in range(GIVEN_SEEDS) for more in WITH_GIVEN]
    for seed, scenario in runs:
        check(seed, scenario)
    assert sum(ran(*each).met["let go"] for each in runs) > 5


@pytest.mark.parametrize("level", LEVELS)
def test_levels_keep_their_promise_of_deletions_output_keys_and_what_clients_read_together(level):
    for seed, more in enumerate(WITH_MIXED):
        check(seed, level + MIXED + more)


@pytest.mark.parametrize("level", WITH_PILES)
def test_levels_keep_their_promise_of_sets_maps_and_counters(level):
    for seed, more in enumerate(["", "/ambush"]):
        check(seed, level + PILED + more)


@pytest.mark.parametrize("level", ["lww", "dsc"])
def test_who_is_told_of_a_write_by_a_direct_message_finds_it(level):
    for seed, more in enumerate(["", "/ambush", "/ambush"]):
        check(seed, level + LETTERS + more)


@pytest.mark.parametrize("level", ["lww", "dsc"])
def test_what_was_deleted_stays_so_across_restarts(level):
    for seed, more in enumerate(WITH_DELETING):
        check(seed, level + DELETING + more)


@pytest.mark.parametrize("level", ["lww", "dsc"])
def test_a_deletion_ends_what_was_put_before_it_and_nothing_later(level):
    for seed, more in enumerate(WITH_CONTESTED):
        check(seed, level + CONTESTED + more)


@pytest.mark.parametrize("level", LEVELS)
def test_levels_keep_their_promise_when_calls_travel_together(level):
    for seed in range(VOLLEYS_SEEDS):
        check(seed, f"{level}/volleys")


@pytest.mark.parametrize("how", ["", "/blocks", "/restarts", "/ambush"])
def test_atomic_keeps_its_promise_when_records_go_early(how):
    for seed in range(AMBUSH_SEEDS):
        check(seed, f"atomic/heavy{how}")


@pytest.mark.parametrize("first", range(0, RESTART_SEEDS, 8))
def test_what_was_acknowledged_survives_the_end_of_all_processes(first):
    for seed in range(first, first + 8):
        check(seed, "lww/restarts")


@pytest.mark.parametrize("level", [level for level in LEVELS if level != "lww"])
def test_levels_keep_their_promise_when_all_processes_end(level):
    for seed in range(LEVEL_RESTART_SEEDS):
        check(seed, f"{level}/restarts")


@pytest.mark.parametrize("level", LEVELS)
def test_levels_keep_their_promise_over_several_stores(level):
    for seed in range(STORES_SEEDS):
        check(seed, f"{level}/stores")


@pytest.mark.parametrize("level", LEVELS)
def test_levels_keep_their_promise_when_stores_die_and_others_take_over_their_files(level):
    for seed in range(ESTATES_SEEDS):
        check(seed, f"{level}/estates")


@pytest.mark.parametrize("level", ["lww", "dsc"])
def test_levels_keep_their_promise_when_stores_on_other_hosts_come_back_with_what_they_had(level):
    for seed in range(ABROAD_SEEDS):
        check(seed, f"{level}/abroad")
    assert sum(ran(seed, f"{level}/abroad").met["brought back"] for seed in range(ABROAD_SEEDS)) > 3


@pytest.mark.parametrize("level", LEVELS)
def test_levels_keep_their_promise_when_disks_fill(level):
    for seed in range(FULL_SEEDS):
        check(seed, f"{level}/full")


def test_a_second_attempt_does_not_commit_at_an_owner_that_has_not_heard_of_the_first():
    check(1071, "atomic/ambush")


def test_what_was_committed_at_a_store_on_another_host_is_published_when_that_is_back():
    check(28, "atomic/abroad")


@pytest.mark.parametrize("level", LEVELS)
def test_levels_keep_their_promise_when_a_store_dies_before_others_know_what_it_does(level):
    for seed in range(AMBUSH_SEEDS):
        check(seed, f"{level}/ambush")


@pytest.mark.parametrize("level", sorted(CAUSAL))
def test_a_call_replaces_what_those_wrote_that_it_has_waited_for(level):
    for seed in range(CHAINS_SEEDS):
        check(seed, f"{level}/chains")


@pytest.mark.parametrize("first", range(0, BLOCK_SEEDS, 10))
def test_what_a_block_reads_goes_together(first):
    for seed in range(first, first + 10):
        check(seed, BLOCKS)


def all_of(level: str) -> list[Came]:
    """What came of all seeds at a level."""
    seeds = {
        "": LEVEL_SEEDS,
        "/stores": STORES_SEEDS,
        "/restarts": RESTART_SEEDS if level == "lww" else LEVEL_RESTART_SEEDS,
        "/estates": ESTATES_SEEDS,
        "/ambush": AMBUSH_SEEDS,
    }
    return [ran(seed, level + name) for name, count in seeds.items() for seed in range(count)]


@pytest.mark.parametrize("level", LEVELS)
def test_every_kind_of_fault_befalls_every_level(level):
    met = sum((came.met for came in all_of(level)), Counter())
    kinds = [*faults.ON_WIRES, *faults.OF_CLOCKS, *faults.OF_PROCESSES, *faults.OF_STORES]
    kinds += [*faults.OF_RESTARTS, *faults.OF_ESTATES, *faults.OF_AMBUSHES]
    assert [kind for kind in kinds if not met[kind]] == []
    assert set(met) == set(kinds)


@pytest.mark.parametrize("level", LEVELS)
def test_every_level_runs_on_one_to_five_stores_and_two_to_six_executors(level):
    assert {came.stores for came in all_of(level)} == {1, 2, 3, 4, 5}
    assert {came.executors for came in all_of(level)} >= {2, 3, 4, 5, 6}
