"""What the supervisor does so that its children write to few of its pages."""

from __future__ import annotations

import os
import subprocess
import sys

GAPS = """
import sys
from cloudburst_runtime.launch import sharing
old = [bytes(100) for _ in range(20_000)]
del old[::40]
if sys.argv[1] == "prepared":
    sharing.prepare()
new = [bytes(100) for _ in range(300)]
print(len({id(each) >> 12 for each in new} & {id(each) >> 12 for each in old}))
"""


def old_pages_written(how: str, allocator: str = "default") -> int:
    environment = {**os.environ, "PYTHONMALLOC": allocator}
    return int(subprocess.check_output([sys.executable, "-c", GAPS, how], env=environment))


def test_new_objects_do_not_go_between_the_old_ones() -> None:
    assert old_pages_written("as it is") > 100
    assert old_pages_written("prepared") < 10


def test_it_ends_with_an_allocator_that_gives_nothing_in_a_row() -> None:
    old_pages_written("prepared", "malloc_debug")
