"""A family: a topic, perhaps its child, their dead-letter topics, and the state of the one client that uses them."""

import itertools
import random
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from cluster import Cluster
from findings import CannotContinueError
from model import Context, Message, Topic
from node import HOST, NO_RESPONSE, Json, Reply
from timing import Interval, now

RETRYABLE = (NO_RESPONSE, 421, 502, 503, 504)
KEYS = "aabcde"  # one key is twice as frequent as the others
LONG_LEASE_SECONDS = 100  # a lease with more time left does not run out during an operation

# The values of each topic setting, at creation and in edits.
SETTINGS: dict[str, list[Any]] = {
    "max_in_flight_per_partition": [1, 3, 1024],
    "max_acked_ahead_per_partition": [4, 100000],
    "redelivery_backoff_ms": [0, 300, 2000],
    "redelivery_backoff_multiplier": [1, 2],
    "redelivery_backoff_max_ms": [3000, 9000],
    "keep_acked_ms": [0, 0, 0, 5000, None, "retention"],
    "local_retention_ms": [1000, 1000, 0],
    "replication_factor": [1, 1, 2, 3, 3],
    "fair": [True, True, False],
    "max_in_flight_per_key": [1, 2, 0],
    "max_rate_per_key": [2, 20, 0],
    "retention_ms": [-1, 86400000],
    "visibility_timeout_ms": [5000, 60000],
    "max_backlog_messages": [15, 0],
    "max_size_bytes": [1 << 20, 0],
}

# The probability that a family has each feature.
FEATURES = {
    "ordered": 0.3,
    "window": 0.2,  # a deduplication window
    "dead": 0.6,  # dead-letter topics
    "child": 0.35,
    "late_child": 0.4,  # the child is created while the parent is in use
    "earliest": 0.5,  # the child starts with the parent's retained messages
    "delay_child": 0.3,
    "replica": 0.15,
    "fanout_only": 0.2,
    "schema": 0.15,
    "sqs": 0.4,
    "delays": 0.5,
    "reminders": 0.4,  # delays of an hour
    "large": 0.3,  # payloads of 60 kB
    "priorities": 0.4,
    "short_leases": 0.6,
    "late": 0.5,  # acks and extensions with late=true
    "nack": 0.8,
    "release": 0.5,
    "reject": 0.5,
    "extend": 0.6,
}


@dataclass(frozen=True)
class Plan:
    """The parameters that all families of a run share."""

    seed: int
    deadline: float  # when the clients start to drain their topics
    operator_actions: list[str]
    always: set[str]
    without: set[str]


class Family:
    """Its client sends one request at a time, except beside a long poll, so the model knows the state of each message."""

    main: Topic  # set when the client creates the topics

    def __init__(self, cluster: Cluster, plan: Plan, number: int, optional_operations: list[str]) -> None:
        self.name = f"t{number}"
        self.cluster = cluster
        self.plan = plan
        self.findings = cluster.findings
        self.disruptions = cluster.disruptions
        self.context = Context(now, cluster.disruptions, cluster.findings, self.log)
        self.rng = random.Random(f"{plan.seed} {number}")
        self.features = {name for name, probability in FEATURES.items() if self._includes(name, probability)}
        self.settings = [name for name in SETTINGS if self._includes(name, 0.3)]
        self.operations = [name for name in optional_operations if self._includes(name, 0.6)]
        self.topics: list[Topic] = []
        self.accepted: list[tuple[Message, Interval]] = []  # the main topic's messages, with their first due times
        self.serial = itertools.count(1)
        self.attach_at = 0.0
        self.drained = False
        self._history = (cluster.directory / f"{self.name}.history").open("w", buffering=1)

    # Random choices

    def chance(self, probability: float) -> bool:
        return self.rng.random() < probability

    def _includes(self, name: str, probability: float) -> bool:
        return (self.chance(probability) or name in self.plan.always) and name not in self.plan.without

    def uses(self, feature: str, probability: float) -> bool:
        return feature in self.features and self.chance(probability)

    def pick(self, topic: Topic, condition: Callable[[Message], object]) -> Message | None:
        """Returns a random pending message that meets the condition."""
        candidates: list[Message | None] = [message for message in topic.pending() if condition(message)]
        return self.rng.choice(candidates or [None])

    # Requests

    def log(self, text: str) -> None:
        self._history.write(f"{now():6.2f} {text}\n")

    def send(self, method: str, path: str, body: Json | None = None) -> Reply:
        """Sends a request once, and writes it to the history."""
        reply = self.cluster.call(method, path, body)
        self.findings.activity["requests"] += 1
        line = f"({reply.sent:.2f}) {method} {path} {body or ''} -> {reply.status} {summary_of(reply.body)} {reply.limit_reached}"
        self.log(re.sub("x{9,}", "x", line))  # without the padding of payloads
        if reply.status == 500:
            self.findings.add("status_500", self.name, f"{method} {path}: {reply.body}")
        return reply

    def send_with_retries(self, method: str, path: str, body: Json | None = None) -> Reply:
        """Repeats a request until its response is final. The reply's `sent` and `uncertain` cover the earlier attempts."""
        sent, uncertain = now(), False
        for _ in self.cluster.attempts(30):
            reply = self.send(method, path, body)
            if reply.status not in RETRYABLE:
                return reply._replace(sent=sent, uncertain=uncertain)
            uncertain |= reply.uncertain
        raise CannotContinueError(f"{method} {path} still gets {reply.status} {reply.body}")

    # What the model can know

    def may_free_messages(self) -> bool:
        return "keep_acked_ms" in self.settings or "max_size_bytes" in self.settings or "fill_disks" in self.plan.operator_actions

    def is_stable(self, topic: Topic, message: Message) -> bool:
        """Returns whether the message is certainly in its topic, and stays there with the same lease until the client acts."""
        if topic.may_be_dead(message) or topic["fanout_only"]:
            return False
        return (not message.lease or has_long_lease(message)) and (message.position is not None or topic is self.main)

    def may_be_freed(self, topic: Topic, message: Message) -> bool:
        return self.may_free_messages() and (message.settled is not None or message.may_move or not self.is_stable(topic, message))

    def untrack(self, topic: Topic, message: Message) -> None:
        topic.untracked.add(message.name)
        self.findings.exemptions["an outcome that the client cannot know"] += 1
        self.require_audits()

    def require_audits(self) -> None:
        for topic in self.topics:
            topic.audited = None


def has_long_lease(message: Message) -> bool:
    return message.is_held(now() + LONG_LEASE_SECONDS)


def sqs_body(topic: Topic, **fields: Any) -> Json:
    return {"QueueUrl": f"http://{HOST}/000000000000/{topic.name}", **fields}


def summary_of(body: Json) -> str:
    if isinstance(messages := body.get("messages"), list):
        return str([(m["payload"]["n"], m["partition"], m["offset"], m.get("state", ""), m.get("delivery_count")) for m in messages])
    return "" if "topics" in body else str(body)[:300]
