"""Comparisons of the model with what the broker reports about a whole topic."""

import time
from typing import NamedTuple

from family import KEYS, LONG_LEASE_SECONDS, Family, sqs_body
from findings import CannotContinueError
from model import Message, Topic
from node import Json
from timing import Interval, now

SQS_COUNTS = {
    "ready": "ApproximateNumberOfMessages",
    "leased": "ApproximateNumberOfMessagesNotVisible",
    "delayed": "ApproximateNumberOfMessagesDelayed",
}


class Difference(NamedTuple):
    """A disagreement between a peek and the model. It becomes a finding if it lasts."""

    topic: Topic
    kind: str
    message: Message
    text: str

    def is_exempt(self) -> bool:
        return self.topic.exemption(self.kind, self.message) is not None

    def report(self) -> None:
        self.topic.report_message(self.kind, self.message, self.text)


def peek(family: Family, topic: Topic) -> list[Json]:
    """Returns all messages of a topic. Starts again if a partition is unavailable."""
    for _ in family.cluster.attempts(30):
        found: list[Json] = []
        position = ""
        while True:
            page = family.send_with_retries("GET", f"{topic.path}/messages?limit=40{position}").body
            if page.get("unavailable_partitions"):
                break
            found += page["messages"]
            if not page.get("next_page_token"):
                return found
            position = f"&page_token={page['next_page_token']}"
    raise CannotContinueError(f"{topic.name} cannot be read: {page['unavailable_partitions']}")


def compare(family: Family, topic: Topic) -> list[Difference]:
    """Peeks once, updates the model, deletes the untracked messages, and returns the differences."""
    began = now()
    listed = peek(family, topic)
    when = Interval(began, now())
    states: dict[str, str] = {}
    differences = []
    for seen in listed:
        if not (message := topic.identify(seen)):
            family.send_with_retries("DELETE", f"{topic.path}/messages/{seen['id']}")
            topic.removals += 1
            continue
        states[message.name] = seen["state"]
        if message.settled:
            differences.append(Difference(topic, "returned", message, f"listed as {seen['state']} after it was {message.settled}"))
        elif message.lease and not message.is_held(when.last) and seen["state"] != "leased":
            topic.expire_lease(message)
    for message in topic.pending():
        state, allowed = states.get(message.name, "gone"), topic.allowed_states(message, when)
        if state == "gone" and topic["fanout_only"]:
            message.settled = "copied"
            topic.untracked.add(message.name)
        elif state == "gone" and message.arrives < when.first:
            differences.append(Difference(topic, "lost", message, "it is in no topic"))
        elif state not in allowed:
            kind = kind_of_wrong_state(topic, message, state, when)
            difference = Difference(topic, kind, message, f"listed as {state}, not {sorted(allowed)}")
            if difference.is_exempt() or kind in ("early", "lease_lost"):  # waiting would only hide these
                difference.report()
            differences.append(difference)
    return differences


def kind_of_wrong_state(topic: Topic, message: Message, state: str, when: Interval) -> str:
    if topic.must_be_dead(message):
        return "not_dead"
    if message.is_held(when.last):
        return "lease_lost"
    return {"leased": "unknown_lease", "ready": "early"}.get(state, "late")


def audit(family: Family, topic: Topic) -> None:
    """Checks that peeks at a topic and at its dead-letter topic or source come to agree with the model."""
    pair = [member for member in (topic.dead_letters, topic, topic.source) if member]
    for _ in family.cluster.attempts():
        began = now()
        differences = [difference for member in pair for difference in compare(family, member)]
        for difference in differences:
            if difference.kind == "returned" and difference.is_exempt():
                difference.report()
        if not differences:
            break
    for difference in differences:
        difference.report()
    for member in pair:
        member.audited = None if differences else began


def audit_confirms_model(family: Family, topic: Topic) -> bool:
    """Audits a topic. Returns false if it finds an untracked message, which could explain the caller's observation."""
    before = topic.uncertainty()
    audit(family, topic)
    return topic.uncertainty() == before


def await_stable(family: Family, topic: Topic) -> None:
    """Waits until no message is about to arrive or to become a dead letter, and audits the topic."""
    changes = [message.lease.ends.last if message.lease else message.arrives for message in topic.pending()]
    time.sleep(max([0.0] + [at + 0.1 - now() for at in changes if at < now() + LONG_LEASE_SECONDS]))
    audit(family, topic)


def count_bounds(states: list[set[str]], state: str) -> tuple[int, int]:
    """Returns how many messages must have that state, and how many may have it."""
    return states.count({state}), sum(state in allowed for allowed in states)


def read_counts(family: Family, topic: Topic, *, sqs: bool) -> tuple[Json | None, Interval]:
    """Returns None in place of the counts if SQS omits them, as it does while they are unknown."""
    if sqs:
        reply = family.send_with_retries("SQS", "GetQueueAttributes", sqs_body(topic, AttributeNames=["All"]))
        attributes = reply.body["Attributes"]
        if SQS_COUNTS["ready"] not in attributes:
            return None, reply.interval
        return {state: int(attributes[name]) for state, name in SQS_COUNTS.items()}, reply.interval
    reply = family.send_with_retries("GET", "/v1/backlog?limit=1000")
    rows = (row | {"leased": row["in_flight"]} for row in reply.body["topics"] if row["name"] == topic.name)
    return next(rows, {}), reply.interval


def check_counts(family: Family, topic: Topic) -> None:
    """Checks that the backlog or the SQS counts come to agree with the model. Avoids a peek, because that opens the partitions."""
    if topic.source or not topic.is_fully_known():
        await_stable(family, topic.source or topic)
    sqs = family.uses("sqs", 0.5)
    for _ in family.cluster.attempts():
        counts, when = read_counts(family, topic, sqs=sqs)
        states = [
            topic.allowed_states(message, when) | ({"leased"} if message.lease and topic["ordered"] else set())
            for message in topic.pending()
        ]
        bounds = {state: count_bounds(states, state) for state in ("ready", "leased", "delayed")}
        if not topic.is_fully_known() or (counts is not None and counts_agree(counts, bounds)):
            return
    if audit_confirms_model(family, topic):
        topic.report("counts", f"expected {bounds}, reported {counts}")


def counts_agree(counts: Json, bounds: dict[str, tuple[int, int]]) -> bool:
    return all(least <= counts.get(state, 0) <= most for state, (least, most) in bounds.items()) and not counts.get("exhausted")


def check_counts_after_idling(family: Family, topic: Topic) -> None:
    time.sleep(max(0, min(family.rng.uniform(4, 15), family.plan.deadline - now())))
    check_counts(family, topic)


def check_keys(family: Family, topic: Topic) -> None:
    """Checks that the counts for each key of a fair topic come to agree with the model."""
    if not topic["fair"] or topic["fanout_only"]:
        return
    await_stable(family, topic.source or topic)
    await_stable(family, topic)
    for _ in family.cluster.attempts():
        rows = family.send_with_retries("GET", f"{topic.path}/keys").body["keys"]
        last_second = Interval(now() - 1, now())
        states = {key: [topic.allowed_states(message, last_second) for message in topic.pending() if message.key == key] for key in KEYS}
        if not topic.is_fully_known() or all(key_agrees(key, states[key], rows) for key in states):
            return
    if audit_confirms_model(family, topic):
        topic.report("keys", f"{rows} instead of {states}")


def key_agrees(key: str, states: list[set[str]], rows: list[Json]) -> bool:
    for state, column in (("leased", "in_flight"), ("ready", "waiting")):
        least, most = count_bounds(states, state)
        if not least <= sum(row[column] for row in rows if row.get("key") == key) <= most:
            return False
    return True
