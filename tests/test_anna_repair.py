"""What a store that compares asks again."""

from cloudburst_runtime.anna.repair import Question, Repair


def test_a_source_whose_answer_may_be_on_its_way_is_asked_again_only_afterwards():
    amid = {"s2"}
    repair = Repair(1000.0, amid.__contains__)
    repair.begin({7: ["s2"], 8: ["s3"]})
    repair.next(now=0.0)
    repair.answered("s2", same=[], differing=[7])
    repair.answered("s3", same=[], differing=[8])
    assert repair.next(now=0.0) == [Question("s2", [7], False), Question("s3", [8], False)]
    assert repair.overdue(now=1000.0) == [Question("s3", [8], False)]
    repair.answered("s3", same=[8])
    assert repair.due == 2000.0
    amid.clear()
    assert repair.overdue(now=2000.0) == [Question("s2", [7], False)]
