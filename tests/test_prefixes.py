"""The keys under a prefix are those that a scan finds, and are soon found without one."""

import sys

from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.anna.prefixes import KEYS_MIN, SCANS_MAX, Prefixes
from cloudburst_runtime.anna.records import Records
from cloudburst_runtime.config import Config
from cloudburst_runtime.lattices import Max

TEXTS = st.text("a/\0\U0010ffff", min_size=1, max_size=2)


@given(st.lists(st.tuples(TEXTS, st.booleans(), TEXTS), min_size=3 * SCANS_MAX))
def test_the_index_follows_puts_and_deletions(steps):
    records = Records(Config())
    for number in range(KEYS_MIN):
        records.keep(str(number), 0, Max(0))
    for generation, (key, puts, prefix) in enumerate(steps):
        records.keep(key, generation, Max(0) if puts else None)
        assert sorted(records.prefixes.under(prefix)) == sorted(
            k for k in records.live if k.startswith(prefix)
        )


def test_who_asks_again_and_again_causes_no_more_scans():
    class Counting(list):
        scans = 0

        def __iter__(self):
            self.scans += 1
            return super().__iter__()

    keys = Counting(f"{number}." for number in range(KEYS_MIN))
    prefixes = Prefixes(keys)
    for _ in range(10 * SCANS_MAX):
        assert prefixes.under("77.") == ["77."]
    assert keys.scans == SCANS_MAX + 1


def test_a_store_that_cannot_import_any_more_goes_on_scanning(monkeypatch):
    monkeypatch.setitem(sys.modules, "sortedcontainers", None)
    prefixes = Prefixes([f"{number}." for number in range(KEYS_MIN)])
    for _ in range(2 * SCANS_MAX):
        assert prefixes.under("77.") == ["77."]
