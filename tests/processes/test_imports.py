"""An executor knows how long the imports of its calls have taken."""

import cloudburst_nb as cb
from tests.packing import cell
from tests.processes.watching import PATIENCE

PART = "from time import thread_time as used\nend = used() + 0.01\nwhile used() < end: pass"
FIT = """
def fit():
    import gc, much
    from cloudburst_runtime.executor.core import ExecutorCore
    [core] = [each for each in gc.unfreeze() or gc.get_objects() if type(each) is ExecutorCore]
    return core.load.loading.needs.of_tasks(core.running)
"""


def test_a_library_that_a_body_imports_stays_a_need(tmp_path, monkeypatch):
    parts = [f"much_{number}" for number in range(30)]
    for part in parts:
        (tmp_path / f"{part}.py").write_text(PART)
    (tmp_path / "much.py").write_text(f"import {', '.join(parts)}")
    monkeypatch.syspath_prepend(tmp_path)
    with cb.up(executors=(1, 1)):
        fit = cb.function(cell(FIT)["fit"])
        assert [fit().get(PATIENCE) for _ in range(2)] == [{"fit": ["much"]}] * 2
