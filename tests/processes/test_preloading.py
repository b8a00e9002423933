"""When executors are forked with NumPy, and that arrays travel as well where they are not."""

from __future__ import annotations

import pytest

from tests.processes.watching import Script

ASKS = """
import sys
import cloudburst_nb as cb
{before}
client = cb.up(executors=(1, 1), {options})

@cb.function
def has_numpy():
    import sys
    return "numpy" in sys.modules

try:
    print(has_numpy().get(timeout=60))
finally:
    client.shutdown()
"""
IN_IPYTHON = "from IPython.core.interactiveshell import InteractiveShell; InteractiveShell.instance()"


@pytest.mark.parametrize(
    ("before", "options", "has"),
    [
        ("", "", False),
        ("import numpy", "", True),
        (f"{IN_IPYTHON}; assert 'numpy' not in sys.modules", "", True),
        ("", "preload=['numpy']", True),
        ("", "detach=True", True),
        ("", "listen='tcp://127.0.0.1:0'", True),
        ("", "seed=1", True),
    ],
)
def test_only_a_script_without_numpy_has_executors_without_it(before: str, options: str, has: bool) -> None:
    with Script(ASKS.format(before=before, options=options)) as script:
        assert script.line() == str(has)
        script.end()


def test_arrays_reach_executors_that_were_forked_without_numpy() -> None:
    text = """
        import cloudburst_nb as cb
        client = cb.up(executors=(2, 2), policy="round-robin")
        import numpy as np
        assert cb.up(executors=(2, 2), policy="round-robin") is client

        @cb.function
        def doubled(array):
            return array * 2

        cb.put("ones", np.ones(1 << 20))
        calls = [doubled(cb.ref("ones")), doubled(np.ones(1 << 20)), doubled(np.ones(3))]
        print([int(call.get(timeout=60).sum()) for call in calls])
    """
    with Script(text) as script:
        assert script.line() == str([1 << 21, 1 << 21, 6])
        script.end()
