"""Names and numbers may be NumPy's, as in ``for label in np.unique(y)``."""

import contextlib
import threading
import types

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import SerializationError
from cloudburst_runtime.lattices.atomic import LISTED_MAX
from tests.processes.watching import PATIENCE

pytestmark = pytest.mark.usefixtures("alone")

CAT, DOG = np.unique(["cat", "dog"])
ONE = np.int64(1)


@pytest.mark.parametrize("how", ["plain", "durable", "recorded"])
def test_they_are_taken_for_pythons(how, tmp_path, capfd):
    def count(cloudburst, label):
        cloudburst.put(label, 1, "counter")

    def fill(cloudburst):
        for key in np.arange(LISTED_MAX + 1).astype(str):
            cloudburst.put(key, 1)

    cb.up(
        executors=ONE,
        name=CAT,
        trace=np.False_,
        **{"stores": 2, "state_dir": tmp_path} if how == "durable" else {},
    )
    with cb.record(tmp_path / "record") if how == "recorded" else contextlib.nullcontext():
        named = cb.dag(
            DOG, [cb.function(lambda **given: sorted(given.items()), name=CAT, source=DOG)], replace=np.True_
        )
        cb.put(CAT, 1, "counter")
        cb.function(count)(CAT).get(PATIENCE)
        assert cb.get("cat") == cb.get(CAT) == 2
        given = {CAT: cb.ref(CAT), DOG: cb.function(abs)(-3)}
        assert cb.get_function(CAT)(**given).get(PATIENCE) == [("cat", 2), ("dog", 3)]
        assert named(output_key=DOG, retries=ONE).get(PATIENCE) == cb.get("dog") == []
        cb.function(fill)(consistency="atomic").get(PATIENCE)
        assert cb.get(str(LISTED_MAX)) == cb.get("0", version=np.int64(cb.history("0")[0].version)) == 1
        cb.replicate(CAT, ONE)
        cb.delete(CAT)
        assert cb.keys(CAT) == []
        assert cb.function(lambda: 0, name=CAT).rollback(ONE) == 3
    assert not capfd.readouterr().err


def test_a_name_that_is_no_unicode_is_refused_before_anything_is_sent():
    cb.up(executors=1)
    named = cb.function(lambda **given: list(given), name="named")
    for value in (cb.ref("key"), named()):
        with pytest.raises(SerializationError, match="Unicode"):
            named(**{"\ud800": value})
    with pytest.raises(SerializationError, match="Unicode"):
        cb.put("clock", {"\ud800": 1}, "clock")
    assert named(**{"\ud800": 1}).get(PATIENCE) == ["\ud800"]
    with pytest.raises(ValueError, match="Unicode"):
        cb.up(name="\ud800")


def test_one_that_is_only_told_is_spelled_out(tmp_path):
    files = np.array(["caf\udce9"])
    cb.up(executors=1, state_dir=tmp_path / "state")
    with cb.record(tmp_path / "record"):
        holder = types.SimpleNamespace(**{"caf\udce9": 1})
        assert (
            cb.function(lambda: len(files) + len(vars(holder)), name="f", source="\ud800")().get(PATIENCE)
            == 2
        )
    locked = cb.function(lambda: types.SimpleNamespace(**{"caf\udce9": threading.Lock()}), name="locked")
    with pytest.raises(SerializationError, match="cannot be sent back"):
        locked().get(PATIENCE)


def test_a_time_with_a_unit_is_not_taken_for_seconds():
    with pytest.raises(TypeError, match="number of seconds"):
        cb.function(abs, timeout=np.timedelta64(5, "ns"))
