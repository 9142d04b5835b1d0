"""Planted faults that the model must report."""

from typing import Any

import pytest

from findings import Findings
from model import Content, Context, Disruptions, Lease, Message, Topic
from timing import Interval


class Scene:
    """A topic with one partition and a manual clock. The test plays the broker."""

    def __init__(self, **settings: Any) -> None:
        self.time = 100.0
        self.disruptions = Disruptions()
        self.findings = Findings()
        self.context = Context(lambda: self.time, self.disruptions, self.findings, lambda _: None)
        defaults = {"partitions": 1, "replication_factor": 3, "max_in_flight_per_partition": 1024, "max_acked_ahead_per_partition": 1024}
        self.topic = Topic(self.context, "t", defaults | settings)

    def instant(self) -> Interval:
        return Interval(self.time, self.time)

    def accept(self, delay: float = 0) -> Message:
        rank = len(self.topic.messages) + 1
        return self.topic.store(Content({"n": f"m{rank}"}, f"id{rank}", "a"), self.instant().plus(delay), rank, "accepted")

    def deliver(self, message: Message, **changes: Any) -> None:
        """Leases the message for ten seconds."""
        self.topic.deliver(as_seen(message) | changes, Lease("handle", self.instant(), 10), self.instant(), [])


def as_seen(message: Message) -> dict[str, Any]:
    return message.content._asdict() | {"headers": {"tag": message.name}, "partition": 0, "offset": message.rank}


def test_correct_redelivery_is_accepted() -> None:
    scene = Scene(redelivery_backoff_ms=2000, max_deliveries=2)
    message = scene.accept(delay=5)
    assert scene.topic.deliverable() == []
    scene.time += 5
    assert scene.topic.deliverable() == [message]
    scene.deliver(message, delivery_count=1)
    scene.time += 12
    scene.deliver(message, delivery_count=2)
    assert message.is_held(scene.time)
    assert scene.findings.kinds == []


@pytest.mark.parametrize(
    ("changes", "kind"),
    [
        ({"payload": {"n": "other"}}, "never_accepted"),
        ({"payload": {"n": "m1", "extra": 1}}, "altered"),
        ({"key": "b"}, "altered"),
        ({"headers": {}}, "altered"),
        ({"offset": 7}, "stored_twice"),
        ({"delivery_count": 1}, "count_too_low"),
        ({"delivery_count": 3}, "count_too_high"),
    ],
)
def test_changed_redelivery_is_reported(changes: dict[str, Any], kind: str) -> None:
    scene = Scene()
    message = scene.accept()
    scene.deliver(message)
    scene.time += 10
    scene.deliver(message, **changes)
    assert scene.findings.kinds == [kind]


@pytest.mark.parametrize(
    ("settings", "seconds", "kind"),
    [({}, 9, "two_holders"), ({"redelivery_backoff_ms": 2000}, 11, "early"), ({"max_deliveries": 1}, 11, "beyond_max_deliveries")],
)
def test_forbidden_redelivery_is_reported(settings: dict[str, Any], seconds: float, kind: str) -> None:
    scene = Scene(**settings)
    message = scene.accept()
    scene.deliver(message)
    scene.time += seconds
    scene.deliver(message)
    assert scene.findings.kinds == [kind]


@pytest.mark.parametrize(
    ("settings", "kind"),
    [
        ({"max_in_flight_per_partition": 2}, "partition_limit"),
        ({"max_in_flight_per_key": 2}, "key_limit"),
        ({"max_rate_per_key": 1}, "key_rate"),
        ({"ordered": True}, "key_held_twice"),
        ({"paused": True}, "leased_in_pause"),
    ],
)
def test_lease_beyond_a_limit_is_reported(settings: dict[str, Any], kind: str) -> None:
    scene = Scene(**settings)
    for _ in range(3):
        scene.deliver(scene.accept())
    assert scene.findings.kinds == [kind]


def test_wrong_order_is_reported() -> None:
    scene = Scene(ordered=True)
    scene.accept()
    scene.deliver(scene.accept())
    assert scene.findings.kinds == ["overtaken"]


def test_dead_letter_with_deliveries_left_is_reported() -> None:
    scene = Scene(max_deliveries=2)
    dead_letters = Topic(scene.context, "t-dead", {})
    scene.topic.send_dead_letters_to(dead_letters)
    message = scene.accept()
    scene.deliver(message)
    scene.time += 11
    dead_letters.identify(as_seen(message))
    assert scene.findings.kinds == ["dead_too_soon"]


def test_crash_does_not_excuse_an_ignored_delay() -> None:
    scene = Scene()
    message = scene.accept(delay=5)
    scene.disruptions.crashes.append(scene.time)
    scene.deliver(message)
    assert scene.findings.kinds == ["before_its_delay"]


@pytest.mark.parametrize(
    ("ordered", "settled", "crash_after", "kinds"),
    [(False, "acked", 1, []), (False, "acked", 5, ["returned"]), (False, "deleted", 1, ["returned"]), (True, "acked", 1, ["returned"])],
)
def test_crash_excuses_only_the_loss_of_a_recent_unordered_ack(ordered: bool, settled: str, crash_after: float, kinds: list[str]) -> None:
    scene = Scene(ordered=ordered)
    message = scene.accept()
    scene.deliver(message)
    message.settled = settled
    scene.disruptions.crashes.append(scene.time + crash_after)
    scene.time += 20
    scene.deliver(message)
    assert scene.findings.kinds == kinds
