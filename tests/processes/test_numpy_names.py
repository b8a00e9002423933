"""Names and numbers may be NumPy's, as in ``for label in np.unique(y)``."""

import contextlib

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

    cb.up(executors=ONE, name=CAT, **{"stores": 2, "state_dir": tmp_path} if how == "durable" else {})
    with cb.record(tmp_path / "record") if how == "recorded" else contextlib.nullcontext():
        named = cb.dag(DOG, [cb.function(lambda **given: sorted(given.items()), name=CAT)])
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
