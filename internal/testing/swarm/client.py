"""The client of one family. It runs random operations until the deadline, and then drains the topics."""

import time
import traceback
from collections.abc import Callable
from typing import NamedTuple

import audits
import consumer
import losses
import messages
import producer
import topics
from family import Family
from findings import CannotContinueError
from model import Topic
from timing import now, wait_until


class Operation(NamedTuple):
    weight: float
    run: Callable[[Family, Topic], object]


# Every family has these operations.
BASIC_OPERATIONS = {
    "produce": Operation(7, lambda family, _: producer.produce(family)),
    "consume": Operation(12, consumer.consume),
    "settle": Operation(22, consumer.settle_any),
}
# Each family has a random subset of these.
OPTIONAL_OPERATIONS = {
    "stale_handle": Operation(2, consumer.use_stale_handle),
    "delete": Operation(2, messages.delete),
    "reschedule": Operation(4, messages.reschedule_any),
    "purge": Operation(0.5, messages.purge),
    "redrive": Operation(2, messages.redrive),
    "edit": Operation(2, topics.edit),
    "pause": Operation(0.6, topics.pause_or_resume),
    "grow": Operation(0.4, topics.add_partition),
    "repeat": Operation(1, lambda family, _: producer.repeat(family)),
    "audit": Operation(1.5, audits.audit),
    "counts": Operation(1.5, audits.check_counts),
    "idle": Operation(0.3, audits.check_counts_after_idling),
    "move": Operation(2, topics.move),
    "long_poll": Operation(3, consumer.long_poll),
    "abandon": Operation(1, consumer.abandon),
    "replay": Operation(1, messages.replay),
    "keys": Operation(1, audits.check_keys),
    "detach": Operation(0.2, lambda family, _: topics.detach_or_attach(family)),
    "recreate": Operation(0.15, lambda family, _: topics.recreate(family)),
    "protect": Operation(0.5, losses.try_while_protected),
    "no_consent": Operation(0.5, lambda family, _: losses.try_without_consent(family)),
    "fill": Operation(0.5, lambda family, _: producer.check_backlog_limit(family)),
}
OPERATIONS = BASIC_OPERATIONS | OPTIONAL_OPERATIONS


def run_client(family: Family) -> None:
    try:
        family.log(f"{sorted(family.features)} {family.settings} {family.operations}")
        topics.recreate(family)
        while now() < family.plan.deadline:
            if "child" in family.features and now() > family.attach_at:
                topics.create_child(family)
            run_operation(family)
            time.sleep(family.rng.expovariate(10))
        drain(family)
    except CannotContinueError as error:
        family.findings.add("stopped", family.name, str(error))
    except Exception as error:
        family.findings.add("exception", family.name, repr(error), traceback.format_exc().splitlines()[-6:])


def run_operation(family: Family) -> None:
    names = [*BASIC_OPERATIONS, *family.operations]
    [name] = family.rng.choices(names, [OPERATIONS[name].weight for name in names])
    [topic] = family.rng.choices(family.topics, [1 if topic.source else 5 for topic in family.topics])
    untracked = count_untracked(family)
    OPERATIONS[name].run(family, topic)
    family.findings.activity[name] += 1
    if count_untracked(family) != untracked:
        family.require_audits()


def count_untracked(family: Family) -> int:
    return sum(len(topic.untracked) for topic in family.topics)


def drain(family: Family) -> None:
    family.features.discard("short_leases")
    for topic in family.topics:
        if topic["paused"]:
            topics.pause_or_resume(family, topic)
    for topic in sorted(family.topics, key=lambda topic: topic.source is not None):  # dead-letter topics come last
        audits.check_counts(family, topic)
        audits.await_stable(family, topic)
        ack_all(family, topic)
        audits.audit(family, topic)
        audits.check_counts(family, topic)
    family.drained = True


def ack_all(family: Family, topic: Topic) -> None:
    for _ in range(300):
        if not topic.pending():
            return
        wait_until(lambda: family.cluster.healthy_since < now(), 60)
        for message in topic.pending():
            if message.lease:
                consumer.settle(family, topic, message, "ack")
            elif message.due.last > now() + 2:
                messages.reschedule(family, topic, message, 0)
        if not topic.deliverable():
            time.sleep(0.3)
            audits.audit(family, topic)
        consumer.consume(family, topic)
    raise CannotContinueError(f"{topic.name} does not drain")
