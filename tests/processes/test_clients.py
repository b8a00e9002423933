"""Clients and the functions that were defined before there was one; runtimes that outlive their client."""

from __future__ import annotations

import os
import sys

import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import RuntimeUnavailable
from cloudburst_nb.headless.replays import replay_of
from cloudburst_nb.packaging import pack
from cloudburst_nb.records.record import read
from tests.packing import cell
from tests.processes.watching import Script, directory_of, nothing_left, supervisor_of

LIMIT = 20.0


@pytest.fixture
def defined_before(alone):
    """A function from before the first runtime."""

    @cb.function
    def increment(x):
        return x + 1

    return increment


@pytest.mark.parametrize(
    "use",
    [
        lambda client, function: client.functions() == ["increment"],
        lambda client, function: client.get_function("increment")(2).get(LIMIT) == 3,
        lambda client, function: client.call("increment", (2,)).get(LIMIT) == 3,
        lambda client, function: client.dag("pipe", function)(2).get(LIMIT) == 3,
        lambda client, function: client.dag("pipe", functions=["increment"])(2).get(LIMIT) == 3,
        lambda client, function: client.status().functions == {"increment": 1},
    ],
    ids=["functions", "get_function", "call", "dag", "dag by name", "status"],
)
def test_a_client_knows_what_was_defined_before_it(defined_before, use):
    with cb.up(executors=2) as client:
        assert use(client, defined_before)


def test_a_detached_runtime_that_is_shut_down_by_its_parent_is_reaped(alone):
    client = cb.up(executors=2, detach=True)
    directory = directory_of(client)
    supervisor = supervisor_of(directory)
    client.shutdown()
    assert nothing_left(directory)
    with pytest.raises(ProcessLookupError):  # a zombie would be found
        os.kill(supervisor, 0)


def test_an_earlier_definition_that_is_called_does_not_take_the_newest_ones_place(alone):
    earlier = cb.function(lambda: "earlier", name="redefined")
    newest = cb.function(lambda: "newest", name="redefined")
    for _ in range(2):  # the second runtime is not the one that they were registered with
        cb.up(executors=1)
        assert cb.gather([earlier(), newest()], timeout=LIMIT) == ["newest"] * 2
        assert earlier.version == newest.version == 1
        cb.down()


def test_what_is_registered_outright_comes_after_what_was_defined_before(alone):
    cb.function(lambda: "before", name="taken")
    with cb.up(executors=1) as client:
        client.register_packed(pack(lambda: "after", "taken"))
        assert client.get_function("taken")().get(LIMIT) == "after"


def test_clients_and_dags_that_are_gone_leave_nothing_behind(defined_before, monkeypatch):
    with cb.up(executors=1) as client:
        client.dag("pipe", defined_before)
        client.delete_dag("pipe")
        assert not client._nodes
    hooks = []  # none can be taken back
    monkeypatch.setattr(os, "register_at_fork", lambda **hook: hooks.append(hook))
    with cb.up(executors=1):
        assert not hooks


def test_an_older_handle_of_a_dag_does_not_bring_its_definition_back(alone):
    more, tenfold = cb.function(lambda x: x + 1, name="more"), cb.function(lambda x: 10 * x, name="tenfold")
    old, new = cb.dag("pipe", more >> tenfold), cb.dag("pipe", tenfold >> more)
    cb.down()
    cb.up(executors=1)
    assert [each(1).get(LIMIT) for each in (new, old, new)] == [11, 11, 11]


def test_a_dag_finds_a_helper_that_was_defined_after_it(alone):
    notebook = cell("def late(x): return helper(x)")
    pipe = cb.dag("pipe", cb.function(notebook["late"]))
    assert isinstance(pipe(1).exception(LIMIT), NameError)
    notebook["helper"] = str
    assert pipe(1).get(LIMIT) == "1"


def test_a_function_that_lacks_a_name_keeps_what_it_captured_in_the_next_runtime(alone):
    notebook = cell("size = 1\ndef early(): return size or never")
    early = cb.function(notebook["early"])
    assert early().get(LIMIT) == 1
    notebook["size"] = 2
    cb.down()
    cb.up(executors=1)
    assert early().get(LIMIT) == 1


def test_a_session_does_not_outlast_its_client(alone):
    session = cb.session("atomic")
    cb.down()
    cb.up(executors=1)
    with pytest.raises(RuntimeUnavailable, match=r"cb\.session\('atomic'\)"), session:
        pass


# ---------------------------------------------------------------- several on one runtime


def by_another(client, text, folder="/"):
    """What a program prints that is connected to the same runtime, in a folder of its own."""
    begin = f"import os, cloudburst_nb as cb; os.chdir({str(folder)!r}); cb.connect({client.address!r})"
    with Script(f"{begin}\n{text}") as script:
        said = script.end().strip()
        assert not script.errors
        return said


def test_a_client_on_another_host_does_not_run_where_one_of_this_host_was_last(alone, tmp_path):
    owner = cb.up(executors=(1, 1), listen="tcp://127.0.0.1:0")
    with owner, cb.connect(owner.addresses[1], key_file=owner.key_file):
        where = cb.function(lambda: (os.getcwd(), os.getenv("TOKEN"), sys.path), name="where")
        before = where().get(LIMIT)
        by_another(owner, "os.environ['TOKEN'] = 'x'; cb.function(lambda: 1, name='one')().get()", tmp_path)
        assert where().get(LIMIT) == before
        cb.function(lambda: os.chdir("/"), name="leave")().get(LIMIT)
        assert where().get(LIMIT) == before


@pytest.mark.parametrize("is_far", [False, True])
def test_who_connects_again_does_not_take_back_what_another_has_registered(alone, is_far):
    with cb.up(executors=1, listen="tcp://127.0.0.1:0") as owner:
        connect = f"cb.connect({owner.key_file if is_far else owner.address!r})"
        program = f"""
            import cloudburst_nb as cb
            {connect}
            pipe = cb.dag("pipe", cb.function(lambda: "old", name="model"))
            print(cb.down())
            input()
            later = cb.function(lambda: "later", name="later")
            {connect}
            print(cb.get_function("model")().get(), later().get(), pipe().get())
            """
        with Script(program) as script:
            script.line()
            cb.dag("pipe", cb.function(lambda: "new", name="model") >> cb.function(str.upper))
            script.process.stdin.write("\n")
            assert script.end().split() == ["new", "later", "NEW"]


def test_a_function_is_looked_up_as_it_is_now_whoever_has_registered_it(alone):
    client = cb.up(executors=1)
    mine = cb.function(lambda: "mine", name="shared")
    assert cb.get_function("shared") is mine
    by_another(client, "cb.function(lambda: 'theirs', name='shared', source='their text')")
    found = cb.get_function("shared")
    assert (found.version, found.source, found.local()) == (2, "their text", "theirs")


def test_a_record_has_the_code_that_another_has_registered(alone, tmp_path):
    client = cb.up(executors=1)
    by_another(client, "cb.dag('both', cb.function(abs) >> cb.function(lambda x: 2 * x, name='double'))")
    with cb.record(tmp_path / "record"):
        futures = [cb.get_function("double")(2), client.call("abs", (-3,)), cb.get_dag("both")(-4)]
        assert cb.gather(futures, timeout=LIMIT) == [4, 3, 8]
        cb.down()
    outcome = replay_of(read(tmp_path / "record"))
    assert (outcome.divergences, outcome.steps) == ([], 4)
