"""Branches that have been on one executor for their shortness, when they turn out otherwise."""

from __future__ import annotations

import pytest

from tests.processes.watching import PATIENCE, eventually, runtime

CALLS_MAX = 20_000


def _diamond(client):
    """Its branches write a key each, and read the other's; one fails or both wait for that if told to."""

    def branch(own, other):
        def meet(cloudburst, how):
            if how == "fail" and own == "right":
                raise ValueError("not this time")
            if how == "meet":
                cloudburst.put(own, True)
                while not cloudburst.get(other):
                    pass
            return own

        return client.function(meet, name=own).name

    client.put("left", False)
    client.put("right", False)
    sides = [branch("left", "right"), branch("right", "left")]
    client.function(lambda how: how, name="first")
    client.function(lambda *given: given, name="last")
    edges = [edge for side in sides for edge in (("first", side), (side, "last"))]
    return client.dag("diamond", functions=["first", *sides, "last"], edges=edges)


def _executors(future):
    assert future.get(PATIENCE) == ("left", "right")
    return {node["executor"] for node in future.timings["nodes"].values()}


def _until_together(dag):
    assert any(len(_executors(dag("quick"))) == 1 for _ in range(CALLS_MAX))


@pytest.mark.usefixtures("alone")
def test_they_fail_and_meet_as_they_would_apart():
    with runtime(executors_min=2, executors_max=2) as client:
        eventually(lambda: len(client.status().executors) == 2)
        dag = _diamond(client)
        assert len(_executors(dag("quick"))) == 2
        _until_together(dag)
        with pytest.raises(ValueError, match="not this time"):
            dag("fail").get(PATIENCE)
        _until_together(dag)
        assert len(_executors(dag("meet"))) == 2
