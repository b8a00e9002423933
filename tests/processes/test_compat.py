"""Programs written for the original run with only their import lines changed."""

from __future__ import annotations

import os
import pickle

import pytest

import cloudburst_nb as cb
from cloudburst_nb import CloudburstConnection, CloudburstFuture, CloudburstReference, ErrorCode
from cloudburst_nb.errors import (
    DagNotFound,
    FunctionNotFound,
    InvalidDag,
    InvalidName,
    KeyNotFound,
)
from tests.processes.watching import Script, eventually, nothing_left

LIMIT = 20.0


@pytest.fixture(scope="module")
def connection(client):
    return CloudburstConnection("127.0.0.1", "127.0.0.1", local=True)


@pytest.fixture(scope="module")
def functions(connection):
    """Functions of the original's tutorial."""
    connection.register(lambda _, x: x + 1, "incr")
    connection.register(lambda _, x: x * x, "square")
    connection.register(lambda _, *xs: sum(xs), "total")


def test_the_readmes_example_runs_as_it_stands(home):
    text = """
        from cloudburst_nb import CloudburstConnection
        local_cloud = CloudburstConnection('127.0.0.1', '127.0.0.1', local=True)
        cloud_sq = local_cloud.register(lambda _, x: x * x, 'square')
        print(cloud_sq(2).get())
        local_cloud.delete_dag('dag')
        local_cloud.register_dag('dag', ['square'], [])
        print(local_cloud.call_dag('dag', { 'square': [2] }).get())
        import cloudburst_nb; print(cloudburst_nb.status().address)
        """
    with Script(text) as script:
        assert [script.line() for _ in range(2)] == ["4", "4"]
        directory = script.line().removeprefix("unix:")
        script.end()
        assert script.process.returncode == 0, script.errors
    eventually(lambda: nothing_left(directory))


def test_a_registered_function_gets_the_library_and_stores_its_result(connection):
    def remember(cloudburst, x):
        cloudburst.put("compat/x", x)
        return cloudburst.get("compat/x") + 1

    remember_on_cloud = connection.register(remember, "remember")
    future = remember_on_cloud(1)
    assert isinstance(future, CloudburstFuture)
    assert future.get() == 2
    assert connection.get_object(future.obj_id) == 2
    assert connection.get_object("compat/x") == 1


def test_a_result_is_put_when_its_key_is_asked_for_and_not_before(connection, functions):
    """To put each took a call four times as long."""
    connection.register_dag("unasked", ["incr"], [])
    incr, before = connection.get_function("incr"), cb.keys("result/")
    futures = [incr(1), connection.call_dag("unasked", {"incr": [1]})]
    assert cb.gather(futures) == [2, 2]
    assert cb.keys("result/") == before
    assert [connection.get_object(future.obj_id) for future in futures] == [2, 2]
    key = incr(CloudburstReference("compat/asked")).obj_id  # of a future that nobody keeps
    connection.put_object("compat/asked", 1)
    assert incr(CloudburstReference(key)).get(LIMIT) == 3


def test_a_call_in_a_session_writes_its_result_itself_with_what_that_depends_on(connection, functions):
    with cb.session("dsc"):
        future = connection.get_function("incr")(1)
        assert future.get(LIMIT) == 2
    [lattice] = connection._client._shell.store("read", [future.obj_id])
    assert lattice.name == "causal"


def test_a_class_is_built_with_the_library_and_its_arguments(connection):
    class Model:
        def __init__(self, cloudburst, base, step):
            self.base, self.step, self.seen = base, step, cloudburst.get("compat/none")

        def run(self, cloudburst, x):
            return self.base + self.step * x, self.seen, os.getpid()

    model = connection.register((Model, (100, 10)), "model")
    assert model(2).get()[:2] == (120, None)
    assert connection.get_function("model")(3).get()[:2] == (130, None)


def test_functions_are_listed_and_looked_up(connection, functions, capsys):
    assert "incr" in connection.list("inc")
    assert capsys.readouterr().out == "incr\n"
    assert connection.get_function("incr")(1).get(LIMIT) == 2
    assert connection.get_function("absent") is None
    assert "absent" in capsys.readouterr().out
    key = connection.exec_func("incr", [41])
    eventually(lambda: connection._client.get(key, None) == 42)
    with pytest.raises(FunctionNotFound):
        connection._client.call("absent").get(LIMIT)


def test_references_and_futures_are_arguments(connection, functions):
    incr = connection.get_function("incr")
    assert connection.put_object("compat/five", 5) is True
    assert incr(CloudburstReference("compat/five", True)).get(LIMIT) == 6
    assert incr(incr(incr(1))).get(LIMIT) == 4
    late = incr(CloudburstReference("compat/late", True))
    connection.put_object("compat/late", 1)
    assert late.get(LIMIT) == 2


def test_dags_are_registered_called_and_deleted_with_codes(connection, functions):
    made = connection.register_dag("d", ["incr", "square"], [("incr", "square")])
    assert made == (True, ErrorCode.NO_ERROR)
    assert connection.register_dag("d", ["incr"], []) == (False, ErrorCode.DAG_ALREADY_EXISTS)
    assert connection.call_dag("d", {"incr": [1]}).get() == 4
    assert connection.call_dag("d", {"incr": 1}, direct_response=True) == 4
    future = connection.call_dag("d", {"incr": [2]}, output_key="compat/out")
    assert future.get() == 9
    assert connection.get_object("compat/out") == 9
    connection.register_dag("next", ["total"], [])
    assert connection.call_dag("d", {"incr": [2], "total": [1]}, continuation="next").get() == 10
    then = connection.call_dag("next", {"total": [1]}, dry_run=True)
    assert connection.call_dag("d", {"incr": [2]}, continuation=then).get() == 10
    assert connection.call_dag("d", {"incr": [2]}, direct_response=True, continuation=then) == 10
    assert connection.delete_dag("d") == (True, ErrorCode.NO_ERROR)
    assert connection.delete_dag("d") == (False, ErrorCode.NO_SUCH_DAG)
    with pytest.raises(DagNotFound, match="'d'"):
        connection.call_dag("d", {"incr": [1]}).get()
    with pytest.raises(DagNotFound, match="'d'"):
        connection.call_dag("d", dry_run=True)


def test_numbers_by_name_take_the_short_way_of_a_native_dag(connection, functions, monkeypatch):
    connection.register_dag("brief", ["incr", "square"], [("incr", "square")])
    other = CloudburstConnection()  # which has not defined it
    monkeypatch.setattr(connection._client, "_submit", None)
    for caller in (connection, other):
        assert [caller.call_dag("brief", {"incr": n}).get(LIMIT) for n in (1, 2)] == [4, 9]
    with pytest.raises(InvalidDag, match="total"):
        other.call_dag("brief", {"total": 1}).get(LIMIT)


def test_a_call_at_the_normal_level_is_so_in_a_session_too(connection):
    connection.register(lambda library, _: library.consistency, "level_of")
    connection.register_dag("level_of", ["level_of"], [])
    with cb.session("dsc"):
        assert connection.call_dag("level_of", {"level_of": 1}, True) == "lww"


def test_a_dag_that_another_connection_has_defined_anew_is_called_as_it_is_now(connection, functions):
    connection.register_dag("anew", ["incr"], [])
    other = CloudburstConnection()
    other.delete_dag("anew")
    other.register_dag("anew", ["square"], [])
    assert connection.call_dag("anew", {"square": 3}, True) == 9
    with pytest.raises(InvalidDag, match="no function 'incr'; it has square"):
        connection.call_dag("anew", {"incr": 3})


def test_the_result_goes_under_the_output_key_of_the_continuation(connection, functions):
    connection.register_dag("before", ["incr"], [])
    connection.register_dag("after", ["square"], [])
    then = connection.call_dag("after", {}, output_key="compat/after", dry_run=True)
    assert connection.call_dag("before", {"incr": 2}, continuation=then).get(LIMIT) == 9
    assert connection.get_object("compat/after") == 9


def test_a_dag_needs_registered_functions_and_one_sink(connection, functions):
    with pytest.raises(RuntimeError, match="'nobody', which is not registered"):
        connection.register_dag("bad", ["incr", "nobody"], [("incr", "nobody")])
    with pytest.raises(InvalidDag):
        connection.register_dag("bad", ["incr", "square"], [])
    connection.register_dag("alone", ["incr"], [])
    with pytest.raises(InvalidDag, match="square"):
        connection.call_dag("alone", {"square": [1]})


def test_competition_batches_and_gpus_of_the_original(connection, functions):
    edges = [("incr", "total"), ("square", "total")]
    connection.register_dag("race", ["incr", "square", ("total", [-1])], edges)
    assert connection.call_dag("race", {"incr": [-2], "square": [3]}, direct_response=True) == 9
    connection.register(lambda _, xs: [-x for x in xs], "negate")
    connection.register_dag("batch", ["negate"], [], batching_functions=["negate"])
    assert connection.call_dag("batch", {"negate": [3]}, direct_response=True) == -3
    connection.register_dag("gpu", ["incr"], [], gpu_functions=["incr"])
    with pytest.raises(cb.errors.NoResources):
        connection.call_dag("gpu", {"incr": [1]}, direct_response=True)


def test_an_error_raises_instead_of_becoming_a_value(connection):
    connection.register(lambda _, x: 1 / x, "inverse")
    with pytest.raises(ZeroDivisionError):
        connection.get_function("inverse")(0).get(LIMIT)
    connection.register_dag("inverse_dag", ["inverse"], [])
    with pytest.raises(ZeroDivisionError):
        connection.call_dag("inverse_dag", {"inverse": [0]}, direct_response=True)
    with pytest.raises(KeyNotFound):
        connection.get_object("compat/absent")
    with pytest.raises(InvalidName):
        connection.register(lambda _: 1, "")


def test_levels_of_the_original(connection, functions):
    connection.register_dag("level", ["incr"], [])
    normal = connection.call_dag("level", {"incr": [1]}, consistency=cb.Consistency.NORMAL)
    assert normal.get(LIMIT) == 2
    for level in (cb.Consistency.SINGLE, cb.Consistency.MULTI):
        assert connection.call_dag("level", {"incr": [1]}, consistency=level).get(LIMIT) == 2


def test_defects_of_the_original_are_not_repeated(connection):
    connection.register(lambda _: [1, 2], "listed")
    connection.register(lambda _: [], "nothing")
    connection.register(lambda _, *args: args, "shown")
    for name, expected in (("listed", ([1, 2],)), ("nothing", ([],))):
        connection.register_dag(f"{name}_dag", [name, "shown"], [(name, "shown")])
        assert connection.call_dag(f"{name}_dag", {name: []}, direct_response=True) == expected
    assert connection.get_function("shown")((1, 2)).get(LIMIT) == ((1, 2),)
    for value in ({1, 2}, b"", set(), b"\x80\x04N."):
        connection.put_object(f"compat/{value!r}", value)
        assert connection.get_object(f"compat/{value!r}") == value
    connection.register(lambda _: "old", "again")
    assert connection.get_function("again")().get(LIMIT) == "old"
    connection.register(lambda _: "new", "again")
    assert connection.get_function("again")().get(LIMIT) == "new"


def test_connecting_to_an_address_that_is_none_says_so():
    with pytest.raises(cb.errors.RuntimeUnavailable):
        CloudburstConnection("unix:/nowhere", "127.0.0.1")
    with pytest.raises(TypeError):
        CloudburstConnection(None, "127.0.0.1")


@pytest.mark.parametrize("size", [0, 1, 300, 70_000, 3_000_000])
def test_bytes_that_are_not_to_be_deserialized_come_as_they_were_put(connection, size):
    connection.put_object("compat/file", b"x" * size)
    raw = connection.register(lambda library, key: library.get(key, deserialize=False), "raw")
    assert raw("compat/file").get(LIMIT) == b"x" * size


def test_other_values_that_are_not_to_be_deserialized_come_as_pickles(connection):
    class Refusing:
        def __reduce__(self):
            return int, ("no number",)

    raw = connection.register(lambda library, key: library.get(key, deserialize=False), "raw")
    for value in (None, "text", (b"first", 2), bytearray(b"x")):
        connection.put_object("compat/pickled", value)
        assert pickle.loads(raw("compat/pickled").get(LIMIT)) == value
    connection.put_object("compat/pickled", (b"first", Refusing()))
    assert b"no number" in raw("compat/pickled").get(LIMIT)


@pytest.mark.parametrize("use", [lambda _, x: x + 1, lambda _, x: x.shape])
def test_a_reference_that_a_function_has_returned_says_how_to_read_it(connection, use):
    """The original made it the value of its key."""
    connection.put_object("compat/pointed", 1)
    connection.register(lambda _: CloudburstReference("compat/pointed"), "point")
    connection.register(use, "use")
    connection.register_dag("pointing", ["point", "use"], [("point", "use")])
    for _ in range(3):  # later calls may run as one task
        with pytest.raises((TypeError, AttributeError), match=r"cloudburst\.get\(reference\.key\)"):
            connection.call_dag("pointing", {}, True)
    connection.register(lambda library, reference: library.get(reference.key) + 1, "use")
    assert connection.call_dag("pointing", {}, True) == 2


def test_a_class_that_does_not_take_the_library_is_told_of_it(connection):
    """As that in the original's documentation, which did not run there either."""

    class Costly:
        def __init__(self, size): ...

        def run(self, x): ...

    with pytest.raises(TypeError, match=r"too many positional arguments.*first is the user library"):
        connection.register((Costly, 5), "costly")


def test_a_continuation_runs_at_the_level_of_its_dry_run(connection, functions):
    connection.register(lambda library, _: library.consistency, "level")
    connection.register_dag("leads", ["incr"], [])
    connection.register_dag("tells", ["level"], [])
    then = connection.call_dag("tells", {}, consistency="dsc", dry_run=True)
    assert connection.call_dag("leads", {"incr": 1}, continuation=then).get(LIMIT) == "dsc"
    with pytest.raises(cb.errors.ConsistencyError, match="one level"):
        connection.call_dag("leads", {"incr": 1}, consistency="dsrr", continuation=then)


def test_put_object_merges_a_lattice(connection):
    for element in (1, 2):
        assert connection.put_object("merged", cb.compat.Serializer().dump_lattice({element}))
    assert connection.get_object("merged") == {1, 2}
