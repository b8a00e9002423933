"""What is taken from behind C code runs once, whenever its executor reads again."""

from math import inf

import pytest

from cloudburst_runtime.client.calls import SendNow, SubmitAll
from cloudburst_runtime.client.relief import RECLAIM_TIMER
from cloudburst_runtime.effects import Received, Rouse, Send, SetTimer, Timer
from cloudburst_runtime.executor import arrears, orders, stealing
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.messages import (
    Backlog,
    Begun,
    Cancel,
    DagNode,
    ExecutorLost,
    FunctionSpec,
    Handover,
    Moved,
    Pin,
    Plan,
    Reclaim,
    Reclaimed,
    Revoke,
    Shed,
    Steal,
    Trigger,
)
from cloudburst_runtime.values import encode
from tests.test_silence import PLANS, Client
from tests.together_bench import Executor, sent, shapes

PLAN = PLANS["again"]


class Scene:
    """Cores and their mail. ``e1`` runs the first of some calls and was roused; ``e2`` has just come."""

    def __init__(self, count):
        self.client, self.now, self.timers = Client(), 0.0, {}
        self.executors = {name: Executor(name, row_max=1) for name in ("e1", "e2")}
        self.mail = {"c1": [], "e1": [], "e2": [], "node": []}
        self.slates = {name: [] for name in self.executors}
        self.numbers, self.begun = list(range(1, count + 1)), []
        for executor in self.executors.values():
            executor.tell(Pin([FunctionSpec("again", 1, b"")], [PLAN]), "node")
            executor.core.upcoming = lambda core=executor.core: self.upcoming(core)
        self.client.executors = ["e1"]
        self.tell(SubmitAll([self.client.made("again") for _ in self.numbers]))
        self.tell(SendNow())
        self.read("e1")
        self.begin("e1")
        self.wait_for_mail("e1")
        self.client.executors, self.client.serial = ["e1", "e2"], 2
        self.tell(Received("node", Revoke(1, [PLAN.number], 1)))

    def upcoming(self, core):
        return [[task] for task in core.running if task.id not in self.begun]

    def tell(self, event):
        self.client.silent = {name for name in self.executors if self.mail[name]}
        for name, executor in self.executors.items():
            running = [task.id for task in executor.core.running]
            begun = [task[1:3] for task in (*self.slates[name], *running) if task.client == "c1"]
            self.client.slates[name] = (tuple(running), Begun(begun, inf))
        self.carry("c1", self.client.tell(event, self.now))

    def carry(self, sender, effects):
        for effect in effects:
            if isinstance(effect, Send | Rouse):
                self.mail[effect.peer].append(Received(sender, getattr(effect, "message", None)))
            elif isinstance(effect, SetTimer) and sender == "c1":
                self.timers[effect.key] = effect.due

    def wait_for_mail(self, name):
        """Let the client's time pass until it sends something there."""
        count = len(self.mail[name])
        while len(self.mail[name]) == count:
            self.wait_for_timer()

    def wait_for_timer(self):
        key = min(self.timers, key=self.timers.get)
        self.now = self.timers.pop(key)
        self.tell(Timer(key))

    def take_mail(self, name, start=0):
        mail, self.mail[name] = self.mail[name][start:], self.mail[name][:start]
        return mail

    def read(self, name):
        for event in self.take_mail(name):
            if name == "c1":
                self.tell(event)
            elif event.message is not None:
                self.carry(name, self.executors[name].take(event))

    def begin(self, name):
        tasks = [task.id for [task] in self.upcoming(self.executors[name].core) if not task.cancelled]
        self.begun += tasks
        self.slates[name] += tasks

    def run(self, name, most):
        for _ in range(most):
            if self.executors[name].core.running:
                self.begin(name)
                self.carry(name, self.executors[name].ran())

    def settle(self):
        while any(self.mail[name] for name in ("c1", *self.executors)):
            for name in self.executors:
                self.read(name)
                self.run(name, 2 * len(self.numbers))
            self.read("c1")

    def assert_each_runs_once(self):
        self.settle()
        assert sorted(task.number for task in self.begun) == self.numbers
        assert not self.client.core.calls


@pytest.mark.parametrize("done", [1, 2, 9])
def test_an_executor_wakes_while_its_client_decides(done):
    scene = Scene(9)
    scene.wait_for_mail("e1")
    scene.run("e1", done)
    scene.begin("e1")
    scene.assert_each_runs_once()


def test_an_executor_is_only_busy_and_a_lease_comes_just_after_it_was_roused():
    scene = Scene(9)
    scene.run("e1", 3)
    scene.numbers.append(10)
    scene.tell(SubmitAll([scene.client.made("again")]))
    scene.read("e2")
    scene.run("e2", 1)
    scene.tell(scene.mail["c1"].pop())
    scene.tell(Timer(RECLAIM_TIMER))
    scene.assert_each_runs_once()


@pytest.mark.parametrize("shed", [0, 1, 70])
@pytest.mark.parametrize("is_overtaken", [False, True])
def test_an_executor_wakes_as_the_new_attempts_leave_and_first_obeys_the_scheduler(shed, is_overtaken):
    scene = Scene(200)
    while not scene.client.core.calls[2].attempt:
        early = {name: len(scene.mail[name]) for name in scene.executors}
        scene.wait_for_mail("e1")
    late = {name: scene.take_mail(name, early[name]) for name in early if is_overtaken}
    scene.run("e1", 1)  # to its core, the second call runs now
    scene.mail["e1"].insert(0, Received("node", Shed(["e2"] * shed)))
    scene.settle()
    scene.mail.update(late)
    scene.assert_each_runs_once()


def test_what_is_handed_over_while_it_is_reclaimed_goes_back_to_its_client():
    scene = Scene(9)
    scene.wait_for_mail("e1")
    scene.mail["e1"].insert(0, Received("node", Shed(["e2"] * 2)))
    scene.assert_each_runs_once()


def wake(executor, *events):
    """It takes what has lain unread, and then the timer that has waited for that."""
    unread, effects = list(events), []
    executor.core.orders.has_unread = unread.__len__
    while unread:
        effects += executor.take(unread.pop(0))
    assert orders.TIMER in [each.key for each in effects if isinstance(each, SetTimer)]
    return effects + executor.take(Timer(orders.TIMER))


def handed(effects):
    return [(peer, message.header.number) for peer, message in sent(effects, Handover)]


def test_who_wakes_hands_over_only_what_was_not_reclaimed_though_it_reads_the_scheduler_first():
    executor = Executor()
    executor.calls(1, 2, 3, 4)
    sheds = [Received("node", Shed([name])) for name in ("e2", "e3")]
    effects = wake(executor, *sheds, Received("c1", Reclaim([Cancel("c1", 2, 0, 1)])))
    assert handed(effects) == [("e2", 3), ("e3", 4)]


def test_nor_to_an_executor_that_has_left_meanwhile():
    """The task was lost, and a DAG began again of which steps had run."""
    executor = Executor()
    executor.calls(1, 2, 3)
    sheds = [Received("node", Shed([name])) for name in ("e2", "e3")]
    assert handed(wake(executor, *sheds, Received("node", ExecutorLost("e2", retired=True)))) == [("e3", 2)]


def test_nor_does_an_offer_that_is_renewed_on_waking_let_an_old_thief_have_it():
    executor = Executor()
    executor.calls(1, 2, 3)
    executor.now += 1_000.0
    [(_, offer)] = sent(executor.take(Timer(stealing.TIMER)), Backlog)
    steal = Received("node", Steal("e2", offer.functions, offer.clients))
    assert handed(wake(executor, steal, Received("c1", Reclaim([Cancel("c1", 2, 0, 1)])))) == [("e2", 3)]


def test_where_each_read_takes_long_one_more_is_all_that_is_waited_for():
    executor = Executor()
    executor.calls(1, 2, 3)
    executor.core.orders.has_unread = lambda: True
    for number in (2, 3):
        executor.now += orders.PUT_OFF_MS_MAX
        assert handed(executor.tell(Shed(["e2"]), "node")) == []
        executor.now += orders.PUT_OFF_MS_MAX
        assert handed(executor.take(Timer(orders.TIMER))) == [("e2", number)]


def test_who_is_sent_more_all_the_time_is_relieved_all_the_same():
    executor = Executor()
    executor.calls(1, 2, 3)
    executor.core.orders.has_unread = lambda: True
    for number in (2, 3):
        effects = executor.tell(Shed(["e2"]), "node")
        for _ in range(orders.READS_MAX):
            assert effects == [SetTimer(orders.TIMER, executor.now + orders.AFTER_READING_MS)]
            effects = executor.take(Timer(orders.TIMER))
        assert handed(effects) == [("e2", number)]


@pytest.mark.parametrize("end", ["it comes", "its client is gone", "it is late"])
def test_not_while_a_reclaim_is_on_its_way(end):
    """It was behind megabytes, and hundreds of calls that were handed over had run elsewhere."""
    executor, peers = Executor(), ["c1"]
    executor.calls(1, 2, 3)
    executor.core.arrears.announced, executor.core.arrears._peers = lambda: {"c1": 2}, lambda: peers
    executor.tell(Reclaim([Cancel("c1", 9, 0, 1)], 1))
    assert handed(executor.tell(Shed(["e2"]), "node") + executor.take(Timer(orders.TIMER))) == []
    if end == "it comes":
        executor.tell(Reclaim([Cancel("c1", 2, 0, 1)], 2))
    elif end == "it is late":
        for _ in range(1, int(arrears.PATIENCE_MS / arrears.LOOK_MS)):
            executor.now += arrears.LOOK_MS
            assert handed(executor.take(Timer(orders.TIMER))) == []
        executor.now += arrears.LOOK_MS
    else:
        peers.clear()
    assert handed(executor.take(Timer(orders.TIMER))) == [("e2", 3 if end == "it comes" else 2)]
    assert not executor.core.arrears.are_left(executor.now)


def test_time_in_which_nothing_could_be_read_is_not_time_that_was_waited():
    """C code came again while an order was put off, and on waking the `Reclaim` was given up at once."""
    executor = Executor()
    executor.calls(1, 2, 3)
    executor.core.arrears.announced, executor.core.arrears._peers = lambda: {"c1": 1}, lambda: ["c1"]
    assert handed(executor.tell(Shed(["e2"]), "node")) == []
    executor.now += 2 * arrears.PATIENCE_MS
    assert handed(executor.take(Timer(orders.TIMER))) == []
    executor.tell(Reclaim([Cancel("c1", 2, 0, 1)], 1))
    assert handed(executor.take(Timer(orders.TIMER))) == [("e2", 3)]


def waited_until(owed, meanwhile):
    """When there are no arrears any more, if that is asked as often as `orders` does."""
    now = 0.0
    while owed.are_left(now) and now < 10 * arrears.PATIENCE_MS:
        now += arrears.LOOK_MS
        meanwhile(now)
    return now


def test_a_client_is_not_given_up_with_another_that_was_waited_for_before():
    owed, slate, later = arrears.Arrears(lambda: ["c1", "c2"]), {"c1": 1}, arrears.PATIENCE_MS - 100.0
    owed.announced = lambda: slate
    until = waited_until(owed, lambda now: slate.update({"c2": 1} if now == later else {}))
    assert until == later + arrears.PATIENCE_MS


def test_nor_waited_for_longer_because_the_reclaims_of_another_come():
    owed = arrears.Arrears(lambda: ["c1", "c2"])
    owed.announced = lambda: {"c1": 1}
    assert waited_until(owed, lambda now: owed.note("c2", int(now))) == arrears.PATIENCE_MS


def test_a_dag_is_given_back_only_if_no_step_has_begun():
    executor, attempt = Executor(), Cancel("c1", 1, 0, 4)
    executor.join(sink="e1")
    executor.ran()
    executor.core.upcoming = lambda: [executor.core.running]
    assert executor.tell(Reclaim([attempt])) == [Send("c1", Reclaimed("e1", []))]
    executor = Executor()
    executor.calls(7)
    executor.join(sink="e1")
    assert executor.tell(Reclaim([attempt])) == [Send("c1", Reclaimed("e1", [attempt]))]
    assert executor.queue() == []


def test_calls_are_not_lost_with_the_word_that_they_were_given_back():
    scene = Scene(9)
    scene.wait_for_mail("e1")
    scene.read("e1")
    scene.take_mail("c1")
    scene.run("e1", 9)
    scene.settle()
    while scene.client.core.calls and scene.now < 10_000.0:
        scene.wait_for_mail("e1")
        scene.settle()
    scene.assert_each_runs_once()


def test_an_input_that_is_sent_again_does_not_begin_what_was_given_back():
    """It crossed the word of that, and the rest of the DAG ran there and in its next attempt."""
    executor, attempt = Executor(), Cancel("c1", 1, 0, 1)
    executor.calls(7)
    executor.calls(1)
    pinned = Trigger(executor.core.tasks[TaskId("c1", 1, 0, 0)].header, 1, 0, encode(1), {}, asked=2)
    executor.tell(Reclaim([attempt]))
    assert executor.tell(pinned) == [Send("c1", Reclaimed("e1", [Cancel("c1", 1, 0)]))]
    assert [task.number for task in executor.core.tasks] == [7]


def test_a_call_is_not_taken_over_where_it_had_been_before_either():
    scene = Scene(3)
    scene.executors["e2"].calls(7, client="c2")
    scene.carry("e1", scene.executors["e1"].tell(Shed(["e2"]), "node"))
    scene.read("e2")
    scene.executors["e1"].tell(Reclaim([Cancel("c1", 2, 0, 1)]))
    scene.carry("e2", scene.executors["e2"].tell(Shed(["e1"]), "node"))
    scene.read("e1")
    assert scene.executors["e1"].queue() == [3]


def test_calls_of_a_row_that_has_not_begun_are_given_back():
    executor = Executor().settled(6)
    row = executor.core.running
    executor.core.upcoming = lambda: [row]
    numbers, attempts = executor.row(), [Cancel("c1", task.id.number, 0, 1) for task in row[1:3]]
    assert sent(executor.tell(Reclaim(attempts))) == [("c1", Reclaimed("e1", attempts))]
    assert [task.cancelled for task in row] == [False, True, True, False, False, False]
    assert shapes(executor.ran()) == [("c1", "Results", [numbers[0], *numbers[3:]])]


def test_calls_of_a_row_that_has_begun_are_not():
    executor = Executor().settled(6)
    attempt = Cancel("c1", executor.row()[-1], 0, 1)
    assert executor.tell(Reclaim([attempt])) == [Send("c1", Reclaimed("e1", []))]


@pytest.mark.parametrize("has_begun", [False, True])
def test_so_it_is_with_one_of_a_batch(has_begun):
    executor, plan = Executor(), Plan(9, "all", [DagNode("all", batching=True)], [1], [])
    executor.tell(Pin([FunctionSpec("all", 1, b"", batching=True)], [plan]), "node")
    executor.calls(7)
    executor.calls(1, 2, plan=plan.number)
    executor.ran()
    executor.core.upcoming = lambda: [] if has_begun else [executor.core.running]
    assert executor.row() == [1, 2]
    attempts = [Cancel("c1", 2, 0, 1)]
    assert sent(executor.tell(Reclaim(attempts))) == [("c1", Reclaimed("e1", [] if has_begun else attempts))]
    assert [task.cancelled for task in executor.core.running] == [False, not has_begun]


def test_a_call_that_was_handed_over_and_begins_before_an_earlier_one_stays():
    """It passes what has not begun; its client took it for waiting behind that."""
    scene = Scene(3)
    e1, e2 = scene.executors.values()
    e2.calls(7, client="c2")
    scene.client.executors, scene.client.serial = ["e2"], 3
    scene.tell(Received("node", Revoke(2, [PLAN.number], 2)))
    scene.numbers.append(4)
    scene.tell(SubmitAll([scene.client.made("again")]))
    scene.tell(SendNow())
    scene.carry("e1", e1.tell(Shed(["e2"]), "node"))
    scene.read("e2")
    scene.read("c1")
    scene.carry("e2", [each for each in e2.ran() if getattr(each, "peer", "") != "c2"])
    scene.begin("e2")
    assert (e2.row(), e2.queue()) == ([2], [4])
    scene.client.executors, scene.client.serial = ["e1", "e2"], 4
    scene.tell(Received("node", Revoke(3, [PLAN.number], 3)))
    while scene.now < 2_000.0:  # e2 reads nothing
        scene.read("e1")
        scene.run("e1", 3)
        scene.read("c1")
        scene.wait_for_timer()
    scene.assert_each_runs_once()


def test_an_executor_says_once_that_it_has_a_call_which_was_handed_over():
    victim, thief = Executor(), Executor("e2")
    victim.calls(1, 2, 3)
    [(_, first), (_, second)] = sent(victim.tell(Shed(["e2"] * 2), "node"), Handover)
    assert sent(thief.tell(first, "e1"), Moved) == [("c1", Moved(2, 0, 0, "e2", 1, arrived=True))]
    assert sent(thief.tell(second, "e1"), Moved) == [("c1", Moved(3, 0, 0, "e2", 1, arrived=True))]
    assert sent(thief.ran(), Moved) == []
