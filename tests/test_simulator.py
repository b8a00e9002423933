"""The simulator finds what is wrong: planted defects, and those that the cores once had.

A failing seed prints how to replay it. Seeds that once found a defect in a core stay in `REGRESSIONS`.
The first seeds of each scenario are in ``tests/seeds``.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from cloudburst_runtime.sim import faults
from cloudburst_runtime.sim.__main__ import main
from cloudburst_runtime.sim.mutants import MUTANTS
from cloudburst_runtime.sim.run import (
    ASSORTED,
    LIMITS,
    LISTING,
    MANY,
    RELIEF,
    SILENT,
    STUCK,
    VERSIONS,
    run,
)
from tests.simulating import LEVEL_SEEDS, SEEDS, check

ROOT = Path(__file__).resolve().parent.parent
MUTANT_SEEDS = 128

SHOWN_BY = {
    "atomic-record-early": 31,
    "atomic-twice": 11,
    "block-late": 17,
    "cache-overlooks-gap": 14,
    "client-overlooks-along": 96,
    "client-reads-the-old": 7,
    "client-snatches": 1,
    "deletion-depends-on-nothing": 1002,
    "executor-begins-behind": 1,
    "executor-misfills": 1,
    "executor-obeys-behind": 3,
    "executor-obeys-first": 154,
    "executor-yields": 414,
    "gossip-on-any-base": 312,
    "repair-skips-a-part": 21,
    "scheduler-rushes": 114,
    "snapshot-reverted": 20932,
    "standstill-of-one": 8,
    "store-acknowledges-alone": 2,
    "store-adds-early": 419,
    "store-hides-a-deletion": 8,
    "store-lists-the-deleted": 14,
    "store-reads-behind": 34,
    "store-trusts-one-ring": 20,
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
    (LISTING, 58),  # a store that had not heard of the end of a handover listed a deleted key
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
    ("dsrr/full", 985002),  # the last reads came while gossip that had overtaken itself was still sent again
    (LIMITS, 77),  # the timer of time-outs ended an executor that built a copy
    ("mk/mixed", 6),  # an update overtook the answer for several keys, and one of them was shown as of then
    ("dsc/mixed/ambush", 117),  # who missed a key did not find what a function had written before deleting it
    ("dsc/mixed/ambush", 293),  # the same of a client
    ("lww/piles/ambush", 26),  # a function found a key, and missed it at another store after the next ring
    ("sk/piles/ambush", 27),  # a set was shown with an addition, and without an earlier one of its session
    ("dsc/piles/ambush", 62),  # the same, as gossip had overtaken that of another store
    ("lww/contested/moving", 20),  # a put by a new ring was lost to a deletion by the old
    ("lww/contested/moving", 117),  # a deletion missed a value while its key changed hands
    ("dsc/contested/moving", 7007),  # two owners began the same generation, and the later ended nothing
    ("lww/contested/ambush", 7103),  # the same
    ("dsc/deleting/abroad/full", 9523),  # gossip that came before its ring was refused, and acknowledged
    ("atomic/mixed/ambush", 9538),  # a block failed for a key that was deleted while it asked for its history
)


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
