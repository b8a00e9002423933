"""Web servers patch the standard library with gevent: in part or wholly, before they import us or after."""

from __future__ import annotations

import pytest

from tests.processes.watching import Script

PROGRAM = """
    {before}
    from gevent import monkey
    monkey.patch_all({options})
    import gevent, numpy, time
    import cloudburst_nb as cb

    @cb.function
    def same(x):
        return x

    def until_told(cloudburst):
        while not cloudburst.get("told"):
            time.sleep(0.01)
        return True

    def serve(number):
        large = numpy.full(1_000_000, number)
        for _ in range(3):
            cb.put(f"key{{number}}", large)
            assert cb.get(f"key{{number}}")[-1] == same(large).get(timeout=60)[-1] == number
            gevent.sleep(0.05)  # whatever waits beside this gets its turn
        return number

    with cb.up(executors=1), cb.record({record!r}):
        print([job.get() for job in [gevent.spawn(serve, number) for number in range(2)]])
        cb.put("told", False)
        waits = gevent.spawn(lambda: cb.function(until_told)().get(timeout=60))
        gevent.sleep(0.05)
        cb.put("told", True)
        assert waits.get()
"""


WAYS = {
    "all": ("", ""),
    "not queues": ("", "queue=False"),
    "not threads": ("", "thread=False"),
    "not select": ("", "select=False"),
    "after the import": ("import cloudburst_runtime.shell.client", ""),
}


@pytest.mark.parametrize(("before", "options"), WAYS.values(), ids=WAYS)
def test_greenlets_pass_large_values_and_go_on_while_one_waits(home, tmp_path, before, options):
    with Script(PROGRAM.format(before=before, options=options, record=str(tmp_path / "record"))) as script:
        assert script.end() == "[0, 1]\n", script.errors
        assert "Traceback" not in script.errors
