"""Tasks that leave the queue for another executor: `orders` are carried out here.

Law: a task that goes is forgotten here but for its place (`past`), in the same event in which it is sent. It
is sent before its client is told, who would else ask for it where it is not.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import takewhile
from typing import Any

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Send
from cloudburst_runtime.executor import along, convoys, inlining
from cloudburst_runtime.executor.load import LoadWatch
from cloudburst_runtime.executor.orders import Order
from cloudburst_runtime.executor.outgoing import handover, sending
from cloudburst_runtime.executor.past import Past
from cloudburst_runtime.executor.runner import Runner
from cloudburst_runtime.executor.stealing import Stealing
from cloudburst_runtime.executor.tasks import Away, Task
from cloudburst_runtime.executor.waiting import Waiting
from cloudburst_runtime.ids import Micros, Millis, PeerName, TaskId
from cloudburst_runtime.messages import Along, ConvoyMoved, Handovers, Shed, Steal, Summon
from cloudburst_runtime.vectors import Vector

Effects = list[Any]


class Handing:
    """That of one executor, whose name, tasks and parts it is given.

    Parameters
    ----------
    is_light
        Which steps may go `along` with a source.
    can_reach
        Whether there is a connection with a peer, or can be.
    seen
        The executor's latest stamp, and the floor of its cache.
    """

    def __init__(
        self,
        config: Config,
        name: PeerName,
        tasks: dict[TaskId, Task],
        past: Past,
        runner: Runner,
        waiting: Waiting,
        load: LoadWatch,
        stealing: Stealing,
        is_light: along.IsLight,
        can_reach: Callable[[PeerName], bool],
        seen: Callable[[], tuple[Micros, Vector]],
    ) -> None:
        self._convoy_min = config.convoy_min
        self._name = name
        self._tasks = tasks
        self._past = past
        self._runner = runner
        self._waiting = waiting
        self._load = load
        self._stealing = stealing
        self._is_light = is_light
        self._can_reach = can_reach
        self._seen = seen

    def obey(self, order: Order, now: Millis) -> Effects:
        """Hand over what it asks for, as far as that still waits."""
        if isinstance(order, Summon):
            return self._waiting.hurry(order.tasks, now) + self._on_summon(order)
        return self._on_shed(order, now) if isinstance(order, Shed) else self._on_steal(order, now)

    def _on_shed(self, message: Shed, now: Millis) -> Effects:
        takers = set(filter(self._may_take, set(message.to) - {self._name}))  # each is named for each task
        places = list(takewhile(takers.__contains__, message.to))
        ungranted = self._load.needs_of_queue(self._runner).keys() - message.granted
        runs = self._runner.give_away(len(places), message.but, ungranted)
        return self._hand_over(runs, places) + self._load.note_shed(places, now)

    def _on_steal(self, message: Steal, now: Millis) -> Effects:
        if not self._may_take(message.thief):
            return []
        tasks, told = self._stealing.on_steal(message, self._runner, now)
        return self._hand_over([[task] for task in tasks], [message.thief] * len(tasks)) + told

    def _on_summon(self, message: Summon) -> Effects:
        tasks = inlining.summoned(message.tasks, self._tasks, self._runner, self._load.callers)
        if not tasks or not self._may_take(message.to):
            return []
        for task in tasks:
            self._runner.queue.remove(task)
        return self._hand_over([[task] for task in tasks], [message.to] * len(tasks))

    def _may_take(self, peer: PeerName) -> bool:
        """An order may have lain unread while the executor that it names has left."""
        return peer not in self._past.lost and self._can_reach(peer)

    def _hand_over(self, runs: list[list[Task]], places: list[PeerName]) -> Effects:
        """Each run goes to its place. Messages to one peer follow each other, and so leave in one piece."""
        sent: list[Effects] = []
        for place, group in convoys.grouped(runs, places):
            if len(group) >= self._convoy_min:
                sent.append(self._send_convoy([task for (task,) in group], place))
            else:
                sent += [self._send_run(run, place) for run in group]
        effects = [handed for handed, *_ in sent] + [word for _, *told in sent for word in told]
        asked = [Send(*question) for question in self._past.ask_ended(self._name)]
        return effects + asked + self._waiting.read_soon()

    def _send_run(self, run: list[Task], place: PeerName) -> Effects:
        """What sends a task or a batch, and then what tells of it."""
        told = []
        for task in run:
            hops, nodes = task.hops + 1, along.chosen(task, self._is_light)
            away = Away(place, hops, Along(task.id.node, hops, nodes) if nodes else None)
            task.header = along.moved(task.header, away.along, place)
            del self._tasks[task.id]
            self._waiting.note_handed(task)
            reports = along.reports(task.header, self._past.move(task.id, away))
            told += [Send(task.id.client, each) for each in reports]
        given = [handover(task, *self._seen()) for task in run]
        return [sending(place, given[0] if len(given) == 1 else Handovers(given)), *told]

    def _send_convoy(self, tasks: list[Task], place: PeerName) -> Effects:
        """The same of like calls. No step follows these, and none is at ``atomic``: so nothing is unread."""
        message = convoys.convoy(tasks, self._runner.queue.count + self._runner.chunks.elsewhere)
        ids = [task.id for task in tasks]
        for task_id in ids:
            del self._tasks[task_id]
        self._past.move_all(ids, Away(place, message.hops))
        return [
            Send(place, message),
            Send(ids[0].client, ConvoyMoved(message.numbers, place, message.hops)),
        ]
