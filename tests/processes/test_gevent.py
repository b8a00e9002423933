"""Web servers patch the standard library with gevent: in part or wholly, before they import us or after."""

from __future__ import annotations

import pytest

from tests.processes.watching import Script

PROGRAM = """
    {before}
    from gevent import monkey
    monkey.patch_all({options})
    import gevent, numpy
    import cloudburst_nb as cb

    @cb.function
    def same(x):
        return x

    def serve(number):
        large = numpy.full(1_000_000, number)
        for _ in range(3):
            cb.put(f"key{{number}}", large)
            assert cb.get(f"key{{number}}")[-1] == same(large).get(timeout=60)[-1] == number
            gevent.sleep(0.05)  # whatever waits beside this gets its turn
        return number

    with cb.up(executors=1):
        print([job.get() for job in [gevent.spawn(serve, number) for number in range(2)]])
"""


@pytest.mark.parametrize(
    ("before", "options"),
    [("", ""), ("", "queue=False"), ("", "thread=False"), ("import cloudburst_runtime.shell.client", "")],
    ids=["all", "not queues", "not threads", "after the import"],
)
def test_large_values_are_put_and_passed_by_greenlets(home, before, options):
    with Script(PROGRAM.format(before=before, options=options)) as script:
        assert script.end() == "[0, 1]\n", script.errors
        assert "Traceback" not in script.errors
