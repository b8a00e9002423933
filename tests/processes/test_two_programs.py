"""Two programs on one runtime: their functions begin on different executors, their classes on the same."""

import os
import subprocess
import sys

from tests.processes.watching import eventually

SECOND = """
import sys
import cloudburst_nb as cb
client = cb.connect(sys.argv[1])
print(*(client.get_function(name)().get(timeout=60) for name in ("where", "Model")))
"""


def test_a_second_program_has_its_own_executor_but_for_a_class(client):
    class Model:
        def run(self):
            return os.getpid()

    eventually(lambda: len(client.status().executors) == 2)
    where, model = client.function(lambda: os.getpid(), name="where"), client.function(Model, name="Model")
    first = [each().get(timeout=60) for each in (where, model)]
    printed = subprocess.check_output([sys.executable, "-c", SECOND, str(client.address)], timeout=120)
    second = list(map(int, printed.split()[-2:]))
    assert second[0] != first[0]
    assert second[1] == first[1]
