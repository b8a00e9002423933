"""Under seeded faults stores lose nothing: with full disks, little memory, and keys that move."""

import pytest

from cloudburst_runtime.anna import gossip
from cloudburst_runtime.anna.recovery import recover
from cloudburst_runtime.config import Config
from cloudburst_runtime.sim import faults
from cloudburst_runtime.sim.run import (
    ALONE,
    FILLING,
    IN_TURN,
    LIGHT,
    LISTING,
    VERSIONS,
    run,
)
from tests.simulating import STORES_SEEDS, check, ran

ALONE_SEEDS = 32
VERSIONS_SEEDS = 24
LISTING_SEEDS = 12
FILLING_SEEDS = 12
LIGHT_SEEDS = 6


@pytest.mark.parametrize("scenario", [FILLING, f"{FILLING}/stores"])
def test_nobody_is_shown_what_a_full_disk_refuses_and_nothing_else_is_lost(scenario):
    for seed in range(FILLING_SEEDS):
        check(seed, scenario)


@pytest.mark.parametrize("scenario", [LIGHT, f"{LIGHT}/stores"])
def test_nor_of_what_was_acknowledged_before_a_full_disk_was_asked(scenario):
    for seed in range(LIGHT_SEEDS):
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


def test_several_stores_keep_counters_deletions_and_types():
    for seed in range(STORES_SEEDS):
        check(seed, "calls/stores")


def test_the_versions_of_keys_go_from_store_to_store():
    for seed in range(VERSIONS_SEEDS):
        check(seed, VERSIONS)


def test_a_list_has_the_keys_that_there_are_while_they_go_from_store_to_store():
    for seed in range(LISTING_SEEDS):
        check(seed, LISTING)


def test_who_writes_the_keys_of_others_need_not_wait_either():
    for seed in range(6):
        check(seed, IN_TURN)
    assert sum(ran(seed, IN_TURN).left for seed in range(6)) > 1_050


@pytest.mark.parametrize("first", range(0, ALONE_SEEDS, 8))
def test_who_writes_alone_need_not_wait_and_others_see_no_difference(first):
    for seed in range(first, first + 8):
        check(seed, ALONE)
    assert sum(ran(seed, ALONE).left for seed in range(first, first + 8)) > 100


def test_clusters_are_of_several_sizes():
    several = [faults.with_stores(seed, Config()) for seed in range(20)]
    assert len({config.stores_min for config in several}) >= 3
    assert len({config.replication for config in several}) >= 2
