"""The cores under seeded faults: every seed passes every check, and planted defects do not.

A failing seed prints how to replay it. Seeds that once found a defect in a core stay in `REGRESSIONS`.
"""

import os
import re
import subprocess
import sys
from collections import Counter
from functools import cache
from pathlib import Path
from typing import NamedTuple

import pytest

from cloudburst_runtime.anna import gossip
from cloudburst_runtime.anna.recovery import recover
from cloudburst_runtime.config import Config
from cloudburst_runtime.levels import CAUSAL, LEVELS
from cloudburst_runtime.sim import faults, nested
from cloudburst_runtime.sim.__main__ import main
from cloudburst_runtime.sim.mutants import MUTANTS
from cloudburst_runtime.sim.run import (
    ALONE,
    ASSORTED,
    BACKLOGS,
    BEHIND,
    BLOCKS,
    FILLING,
    KEYED,
    LIMITS,
    LOADS,
    MANY,
    NESTED,
    PARTS,
    REFERRING,
    RELIEF,
    SIBLINGS,
    SILENT,
    STUCK,
    SWAPS,
    TOTALS,
    URGENT,
    VERSIONS,
    WEBS,
    run,
)

ROOT = Path(__file__).resolve().parent.parent
SEEDS = 120
LEVEL_SEEDS = 20
STORES_SEEDS = 6
ESTATES_SEEDS = 5
ABROAD_SEEDS = 4
AMBUSH_SEEDS = 4
MUTANT_SEEDS = 128
RESTART_SEEDS = 24
LEVEL_RESTART_SEEDS = 6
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
ALONE_SEEDS = 32
BLOCK_SEEDS = 20
VERSIONS_SEEDS = 24
FILLING_SEEDS = 12
FULL_SEEDS = 3
RACE_SEEDS = 10
OVERTAKING_SEEDS = 4
CHAINS_SEEDS = 4
VOLLEYS_SEEDS = 3
FUSED_SEEDS = 3
NESTED_SEEDS = 4
PARTS_SEEDS = 6

SHOWN_BY = {
    "atomic-record-early": 31,
    "atomic-twice": 11,
    "block-late": 17,
    "cache-overlooks-gap": 14,
    "client-overlooks-along": 96,
    "client-reads-the-old": 7,
    "client-snatches": 1,
    "executor-begins-behind": 1,
    "executor-misfills": 1,
    "executor-obeys-behind": 3,
    "executor-obeys-first": 154,
    "executor-yields": 936,
    "gossip-on-any-base": 16,
    "repair-skips-a-part": 21,
    "scheduler-rushes": 114,
    "snapshot-reverted": 20932,
    "standstill-of-one": 8,
    "store-acknowledges-alone": 2,
    "store-reads-behind": 34,
    "store-waits-for-nobody": 8,
    "types-drop-one": 9,
}
"""A seed that is known to show a defect, where none of the first does; the others are tried after it."""

REGRESSIONS = (
    6,  # a lost Call whose task a trigger had made known
    8,  # the pressure timer set for the present, for ever
    10,  # a lost Cancel left a waiting task behind
    15,  # a process that died amid its effects
    26,  # the same, for a task that waits for inputs
    30,  # a handover back that was lost
    38,  # a handover that an input had overtaken took the steps that led to that input
    40,  # an executor with a waiting task never said Idle again
    94,  # a repeated trigger ran a task that had been handed over
    124,  # the same on a network without faults
    204,  # a repeated trigger ran a task whose outcome was no longer kept
    722,  # a task whose handover was lost could not be given back
    914,
    1402,  # a race whose handover was lost went back under the same number, and an input to and fro
    1991,
    2179,
    2302,  # a race whose handover was lost tried an input again that had followed it
)

LEVEL_REGRESSIONS = (
    (MANY, 9267),  # a repeated trigger ran a task whose handover was no longer kept
    (SILENT, 9420),  # a task that came back by way of an executor that had left since was taken for lost
    (SILENT, 1216),  # an executor that a client's last call had gone past was taken for silent from then on
    (SILENT, 1062),  # the checker took a task for run that was given back before it began
    (SILENT, 51400),  # a task that was sent to an executor that had left cost its call a retry
    (SILENT, 900142),  # a pinned input hid that a task's handover was lost, and its call never ended
    (RELIEF, 8),  # an executor that woke obeyed an old `Shed` before it read a `Reclaim`
    (RELIEF, 12),  # the same
    (RELIEF, 154),  # the same
    (STUCK, 102),  # calls that were taken from a silent executor were dealt back to it at random
    (ASSORTED, 131),  # a step was handed to an executor that had left, as the one that woke had just read
    (ASSORTED, 404),  # a pinned input that was sent again began what had been given back
    ("atomic/stores", 2067),  # after a put that changed nothing, its writer read what was before it
    ("atomic/stores", 1161),  # the checker took what a losing attempt had read back for published
    ("versions", 130031),  # a store that was removed while it was added counted as two less
    ("dsrr", 74),  # a read under way replaced the absence that another branch had read
    ("dsrr", 95),  # a version was recalled from a dead executor, for ever
    ("dsrr", 252),  # a write after a recalled read was stamped before it
    ("dsrr", 431),  # an executor that had died was taken for one that had read nothing
    ("dsrr", 439),  # a version was kept for a dead client that its holder had never spoken with
    ("dsrr", 941),  # another was recalled for a client whose loss was known, and kept
    ("dsrr/stores", 29),  # the same over several stores
    ("dsrr", 1059),  # an attempt astray sent nothing again, and looked at that without end
    ("dsrr", 61077),  # where branches met, an own write hid what another branch had read after it
    ("dsrr", 61084),  # a client did not find what its call had been shown by another cache
    ("dsrr/races", 68),  # an executor that had heard of the cancel first said that it had read nothing
    ("dsrr/stores", 1059),  # a last read came before the third copy of what was written just before it
    ("atomic/stores", 2),  # what a record had came with a version of a store that does not exist
    ("atomic/heavy", 661),  # a record is asked after whose call will have another attempt
    ("atomic", 19),  # a client found an older write than its call had had from a record
    ("atomic/restarts", 2),  # a restart left half of what a call had committed unpublished
    ("lww/stores", 9),  # a client that asked a dead store did not learn of another
    ("atomic/ambush", 3),  # each attempt came upon what the one before had come upon
    ("atomic/ambush", 700009),  # a repeated commit was refused for one that only a dying store had
    ("sk/estates", 16),  # a node whose store was alone sent messages to itself
    ("lww/stores", 21),  # nor did one that had never spoken with it
    ("atomic/blocks", 76),  # a block wrote with an older stamp than that of the version it had been told of
    ("atomic/blocks", 91),  # what a second attempt had read hid from the block what the first had written
    ("atomic/blocks", 210),  # what a call had read later than its block was due there, and could not be read
    ("atomic/blocks", 236),  # what a call of the block had published tore what it had not read
    (VERSIONS, 60),  # a write that lost to another store's had no writer in the history
    ("calls/stores", 12),  # the same element, written at two stores, had two names
    ("calls/stores", 26),  # what was to be compared was forgotten when the ring changed
    ("calls/stores", 46),  # so was a version that only one of two stores had
    ("calls/stores", 34),  # the name of what came of several writes followed from the order of merging
    ("calls/stores", 53),  # the same with three counts
    ("sk/abroad", 50005),  # the same after an heir had counted anew: one version was listed twice
    ("sk/abroad", 120020),  # so was one that came as an earlier version, and then as the current one
    ("mk/estates", 250009),  # a store took a write by a ring to come, and dropped it by the one in between
    ("lww/abroad/full", 4),  # the node ended when it had no room to note a store that joined
    ("atomic/abroad/full", 26),  # a store that was on its way back stood in for one that was away
    ("calls/tight", 1195),  # of many puts that had to load their key, the last took it along unwritten
    ("calls/tight", 1211),  # values left memory while a store listed its keys, which ended it
    ("atomic/races", 710015),  # the checker took a read of an own write for fractured, by an outrun step
    ("filling/stores", 20),  # the checker overlooked that a put goes to a second store as the stores begin
    ("nested/cramped", 37),  # nobody was told of a standstill in which one executor had no queue
    ("nested/roomy", 76),  # a DAG waited for the place of an executor that could not leave before it ended
    ("nested/layered", 41),  # amid long waits a level was forgotten, and its executor given away
    ("nested/crowded", 653),  # new callers got the kept executor, for other load had hidden that they wait
    ("filling/stores", 1041),  # a deletion was forgotten before the last store's files were taken over
    (LIMITS, 77),  # the timer of time-outs ended an executor that built a copy
)


def replay(seed: int, scenario: str) -> str:
    """The command that runs a seed again and shows its history."""
    return f"PYTHONPATH=runtime python -m cloudburst_runtime.sim --seed {seed} --scenario {scenario}"


class Came(NamedTuple):
    """What came of a seed: all of a report but its world."""

    profile: str
    violations: list[str]
    met: Counter[str]
    stores: int
    executors: int
    left: int


@cache
def ran(seed: int, scenario: str) -> Came:
    report = run(seed, scenario=scenario)
    world = report.world
    stores, executors = world.config.stores_min, world.executors_most
    return Came(report.profile, report.violations, world.met, stores, executors, world.buffers.count)


def check(seed: int, scenario: str = "calls") -> None:
    came = ran(seed, scenario)
    if came.violations:
        shown = "\n".join(came.violations)
        replayed = replay(seed, scenario)
        pytest.fail(f"seed {seed} ({came.profile}):\n{shown}\nreplay it: {replayed}", pytrace=False)


@pytest.mark.parametrize("first", range(0, SEEDS, 8))
def test_what_clients_see_is_right_under_every_kind_of_fault(first):
    for seed in range(first, first + 8):
        check(seed)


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
def test_levels_keep_their_promise_when_calls_travel_together(level):
    for seed in range(VOLLEYS_SEEDS):
        check(seed, f"{level}/volleys")


@pytest.mark.parametrize("first", range(0, SWAPS_SEEDS, 8))
def test_calls_find_their_versions_however_few_are_kept(first):
    for seed in range(first, first + 8):
        check(seed, SWAPS)


@pytest.mark.parametrize("first", range(0, URGENT_SEEDS, 6))
def test_urgent_calls_pass_others_and_harm_none(first):
    for seed in range(first, first + 6):
        check(seed, URGENT)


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


@pytest.mark.parametrize("scenario", [FILLING, f"{FILLING}/stores"])
def test_nobody_is_shown_what_a_full_disk_refuses_and_nothing_else_is_lost(scenario):
    for seed in range(FILLING_SEEDS):
        check(seed, scenario)


@pytest.mark.parametrize("scenario", ["calls/tight", f"{VERSIONS}/tight"])
def test_nothing_is_lost_of_values_that_come_and_go_between_memory_and_disk(scenario):
    for seed in range(STORES_SEEDS):
        check(seed, scenario)


@pytest.mark.parametrize("scenario", ["calls/tight", f"{VERSIONS}/tight"])
def test_nor_if_they_are_too_large_to_be_gossiped_together(scenario, monkeypatch):
    monkeypatch.setattr(gossip, "VALUES_BYTES_MAX", 20)
    monkeypatch.setattr(gossip, "WINDOW_BYTES_MAX", 40)
    reports = [run(seed, scenario=scenario) for seed in range(STORES_SEEDS)]
    assert [report.violations for report in reports] == [[]] * STORES_SEEDS
    monkeypatch.undo()
    assert any(each.world.digest != run(each.seed, scenario=scenario).world.digest for each in reports)


def test_disks_that_fill_refuse_many_writes_and_have_logs():
    world = run(0, scenario=FILLING).world
    assert sum(each.kind == "fail" for each in world.history.operations()) > 10
    assert recover(world.disks["node"].records()).pieces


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


def test_several_stores_keep_counters_deletions_and_types():
    for seed in range(STORES_SEEDS):
        check(seed, "calls/stores")


def test_the_versions_of_keys_go_from_store_to_store():
    for seed in range(VERSIONS_SEEDS):
        check(seed, VERSIONS)


@pytest.mark.parametrize("first", range(0, MANY_SEEDS, 8))
def test_what_travels_together_is_right_under_every_kind_of_fault(first):
    for seed in range(first, first + 8):
        check(seed, MANY)
    assert any(ran(seed, MANY).met["chunks"] for seed in range(first, first + 8))


@pytest.mark.parametrize("seed", range(WEBS_SEEDS))
def test_calls_that_wait_for_volleys_get_their_own_arguments_under_every_kind_of_fault(seed):
    check(seed, WEBS)


@pytest.mark.parametrize("kind", nested.KINDS)
def test_functions_that_wait_for_their_calls_end_or_their_notebook_is_told(kind):
    for seed in range(NESTED_SEEDS):
        check(seed, f"{NESTED}/{kind}")
    warned = sum(ran(seed, f"{NESTED}/{kind}").met["warned"] for seed in range(NESTED_SEEDS))
    assert bool(warned) == nested.KINDS[kind].may_stand
    inlined = sum(ran(seed, f"{NESTED}/{kind}").met["inlined"] for seed in range(NESTED_SEEDS))
    assert bool(inlined) == (kind == "inlined")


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


@pytest.mark.parametrize("level", sorted(CAUSAL))
def test_a_call_replaces_what_those_wrote_that_it_has_waited_for(level):
    for seed in range(CHAINS_SEEDS):
        check(seed, f"{level}/chains")


@pytest.mark.parametrize("first", range(0, ALONE_SEEDS, 8))
def test_who_writes_alone_need_not_wait_and_others_see_no_difference(first):
    for seed in range(first, first + 8):
        check(seed, ALONE)
    assert sum(ran(seed, ALONE).left for seed in range(first, first + 8)) > 100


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


def test_clusters_are_of_several_sizes():
    several = [faults.with_stores(seed, Config()) for seed in range(20)]
    assert len({config.stores_min for config in several}) >= 3
    assert len({config.replication for config in several}) >= 2


@pytest.mark.parametrize("seed", REGRESSIONS)
def test_a_seed_that_once_failed_passes(seed):
    check(seed)


@pytest.mark.parametrize(("level", "seed"), LEVEL_REGRESSIONS)
def test_a_seed_that_once_broke_a_promise_keeps_it(level, seed):
    check(seed, level)


@pytest.mark.parametrize("name", sorted(MUTANTS))
def test_a_planted_defect_is_noticed(name):
    seeds = [SHOWN_BY.get(name, 0), *range(MUTANT_SEEDS)]
    found = next(filter(None, (run(seed, MUTANTS[name]).violations for seed in seeds)), None)
    assert found is not None, f"{MUTANTS[name].defect}, and no seed below {MUTANT_SEEDS} notices"
    assert not re.match("crash: (?!AssertionError|Livelock)", found[0]), "the mutant no longer fits the cores"


def test_a_defect_of_stores_is_in_the_nodes_own_one_too():
    mutant = MUTANTS["handover-without-history"]
    world = run(0, mutant).world
    steward = world.node().core.steward
    stores = [steward.store, *(process.core for process in world.stores())]
    assert len(stores) > 1
    assert {type(store) for store in stores} == {mutant.store}


def test_a_defect_that_breaks_a_promise_is_shown_as_a_small_table():
    mutant = MUTANTS["replica-updates-one"]
    found = run(0, mutant, scenario="lww").violations
    tables = [violation.splitlines() for violation in found if violation.startswith("lww: read your writes")]
    assert tables
    assert all(len(lines) < 20 and any("◄" in line for line in lines) for lines in tables)


def test_a_write_that_was_acknowledged_too_early_is_shown_as_a_small_table():
    """Where one store alone had it, and died: who had been told that it is there does not find it."""
    mutant = MUTANTS["store-acknowledges-alone"]
    seeds = [SHOWN_BY["store-acknowledges-alone"], *range(MUTANT_SEEDS)]
    found = next(found for seed in seeds if (found := run(seed, mutant).violations))
    tables = [violation.splitlines() for violation in found if violation.startswith("lww: ")]
    assert tables
    assert all(len(lines) < 20 and any("◄" in line for line in lines) for lines in tables)


def test_the_seeds_meet_every_profile():
    profiles = {faults.plan(seed).profile for seed in range(SEEDS)}
    assert profiles == set(faults.PROFILES)
    assert {faults.plan(seed).profile for seed in range(LEVEL_SEEDS)} == profiles


def test_sessions_are_long_enough_to_show_something():
    for seed in (0, 1, 2):
        operations = run(seed).world.history.operations()
        for session in ("c1", "c2"):
            assert sum(operation.session == session for operation in operations) >= 25


def test_equal_seeds_give_equal_traces_under_different_hash_seeds():
    code = (
        "from cloudburst_runtime.sim.run import run\n"
        "print(*[run(seed).world.digest for seed in (1, 2, 3, 4)])"
    )
    digests = {_python(code, hash_seed) for hash_seed in ("1", "2")}
    assert len(digests) == 1
    assert len(set(digests.pop().split())) == 4


def _python(code: str, hash_seed: str) -> str:
    environ = {**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(ROOT / "runtime")}
    done = subprocess.run(
        [sys.executable, "-c", code], env=environ, capture_output=True, text=True, timeout=60, check=True
    )
    return done.stdout


def test_a_profile_changes_the_faults_and_not_the_first_operations():
    calm, storm = run(5, profile="calm").world, run(5, profile="storm").world
    assert calm.digest != storm.digest
    first = [[event.act for event in world.history.events if event.act][:5] for world in (calm, storm)]
    assert first[0] == first[1]


def test_the_command_line_replays_a_seed_and_says_so(capsys):
    assert main(["--seed", "3"]) == 0
    shown = capsys.readouterr().out
    assert "invoke register plain" in shown
    assert shown.endswith("nothing is wrong\n")


def test_the_command_line_shows_a_violation_and_the_events(capsys):
    seed = next(seed for seed in range(MUTANT_SEEDS) if run(seed, MUTANTS["replica-pretends"]).violations)
    assert main(["--seed", str(seed), "--mutant", "replica-pretends", "--trace"]) == 1
    shown = capsys.readouterr().out
    assert "← node Placed" in shown
    assert "nothing is wrong" not in shown


def test_the_command_line_searches_seeds(capsys):
    assert main(["--seed", "0", "--seeds", "3", "--profile", "crash"]) == 0
    assert capsys.readouterr().out == "0 of 3 seeds failed\n"
