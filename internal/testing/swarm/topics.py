"""Operations that create, change, link and move the topics of a family."""

import math
import time
from collections.abc import Collection
from typing import Any

from audits import audit, await_stable
from family import SETTINGS, Family
from findings import CannotContinueError
from model import Topic
from node import NO_RESPONSE, Json
from timing import Interval, now

CHILD_DELAY_SECONDS = 2


def draw_settings(family: Family, name: str, probability: float, *, ordered: bool) -> Json:
    excluded = set()
    if ordered:
        excluded |= {"fair", "max_in_flight_per_key", "max_rate_per_key"}
    if name != family.name:
        excluded |= {"max_backlog_messages", "max_size_bytes"}
    return {
        setting: family.rng.choice(SETTINGS[setting])
        for setting in family.settings
        if setting not in excluded and family.chance(probability)
    }


def create(family: Family, name: str, **fixed: Any) -> Topic:
    """Creates a topic with the `fixed` settings and random others, and its dead-letter topic if the family has those."""
    dead_letters = None
    if "dead" in family.features and not name.endswith("-dead"):
        dead_letters = create(family, f"{name}-dead")
        fixed.update(dead_letter_topic=dead_letters.name, max_deliveries=family.rng.randint(1, 3))
    if not fixed.get("replica"):
        fixed["partitions"] = family.rng.choice([1, 1, 2, 3]) if name == family.name else 1
    topic = Topic(family.context, name, create_with_valid_settings(family, name, fixed))
    if dead_letters:
        topic.send_dead_letters_to(dead_letters)
    family.topics.append(topic)
    family.cluster.topic_paths.append(topic.path)
    family.findings.activity["topics"] += 1
    await_settings(family, topic, ["id"])
    return topic


def create_with_valid_settings(family: Family, name: str, fixed: Json) -> Json:
    """Draws settings until the broker accepts their combination. Returns its description of the topic."""
    for _ in range(30):
        body: Json = {"name": name}
        if family.uses("ordered", 0.8):
            body["ordered"] = True
        elif family.uses("window", 0.8):
            body["deduplication_window_ms"] = 30000
        body |= draw_settings(family, name, 0.8, ordered="ordered" in body) | fixed
        reply = family.send_with_retries("POST", "/v1/topics", body)
        if reply.status == 201:
            check_defaults(family, body, reply.body)
            return reply.body
        if reply.uncertain:
            reply = family.send_with_retries("GET", f"/v1/topics/{name}")
            if reply.status == 200:
                return reply.body
    raise CannotContinueError(f"cannot create {name}: {reply.body}")


def check_defaults(family: Family, request: Json, created: Json) -> None:
    """Checks the retention and the copies of a new topic, unless its request has named them."""
    expected = {"retention_ms": 0, "replication_factor": 3 if len(family.cluster.members) > 1 else 1}
    if "parent" in request:
        expected = {"retention_ms": family.main["retention_ms"], "replication_factor": family.main["replication_factor"] or 1}
    if request.get("replica"):
        expected["replication_factor"] = 1
    for setting, value in expected.items():
        if setting not in request and created.get(setting, 1) != value:
            family.findings.add("wrong_default", request["name"], f"{setting} is {created.get(setting)} instead of {value}")


def recreate(family: Family) -> None:
    """Replaces the family's topics by new ones with the same names. No old message may appear in those."""
    for topic in reversed(family.topics):
        family.send_with_retries("DELETE", f"{topic.path}?accept_loss=1")
        family.cluster.topic_paths.remove(topic.path)
    family.topics = []
    family.accepted = []
    schema = {"schema": {"type": "object"}} if "schema" in family.features else {}
    family.main = create(family, family.name, **schema)
    family.attach_at = family.rng.uniform(0, family.plan.deadline) if "late_child" in family.features else 0


def create_child(family: Family) -> None:
    parent = family.main
    audit(family, parent)
    link: Json = {"parent": parent.name}
    if "delay_child" in family.features:
        link["fanout_delay_ms"] = CHILD_DELAY_SECONDS * 1000
    elif "replica" in family.features:
        link["replica"] = True
    if "earliest" in family.features:
        link["from"] = "earliest"
    child = parent.child = create(family, f"{parent.name}-child", **link)
    if "earliest" in family.features:
        expect_retained_messages(family, child)
    child.untracked |= parent.untracked
    if family.disruptions.crashes:
        child.untracked |= set(parent.messages)
    child.audited = None
    if "fanout_only" in family.features:
        change(family, parent, {"fanout_only": True})
    family.attach_at = math.inf


def expect_retained_messages(family: Family, child: Topic) -> None:
    for message, due in family.accepted:
        if family.may_be_freed(family.main, message):
            child.untracked.add(message.name)
            continue
        rank = message.rank if family.main["deduplication_window_ms"] else None
        copy = child.store(message.content, Interval(due.first, max(due.last, now() + CHILD_DELAY_SECONDS)), rank, "retained by the parent")
        copy.arrives += CHILD_DELAY_SECONDS


def detach_or_attach(family: Family) -> None:
    """A detached child keeps its messages, and gets no later ones until it is attached again."""
    parent = family.main
    child = next((topic for topic in family.topics if topic.name == f"{parent.name}-child"), None)
    if not child or parent["fanout_only"] or child["replica"]:
        return
    audit(family, parent)
    await_stable(family, child)
    if parent.child:
        reply = family.send_with_retries("DELETE", f"{parent.path}/children/{child.name}?accept_loss=1")
    else:
        reply = family.send_with_retries("POST", f"{parent.path}/children", {"child": child.name, "delay_ms": child["fanout_delay_ms"]})
    if reply.status not in (200, 204) and not reply.uncertain:
        raise CannotContinueError(f"a change of a link got {reply.status} {reply.body}")
    parent.child = None if parent.child else child
    time.sleep(1)
    child.settings = family.send_with_retries("GET", child.path).body | {"parent": parent.name}


def change(family: Family, topic: Topic, patch: Json) -> None:
    """Changes settings, unless the broker refuses their combination."""
    reply = family.send_with_retries("PATCH", f"{topic.path}?accept_loss=1", patch)
    if reply.status != 200:
        return
    parent = {"parent": topic["parent"]} if "parent" in topic.settings else {}  # a detached child still holds copies
    topic.settings = parent | reply.body
    topic.delivery_times.clear()
    await_settings(family, topic, patch)


def await_settings(family: Family, topic: Topic, names: Collection[str]) -> None:
    """Waits until every running node knows these settings."""
    for _ in family.cluster.attempts():
        replies = [node.call("GET", topic.path) for node in list(family.cluster.members)]
        if all(reply.body.get(name) == topic.settings.get(name) for reply in replies if reply.status != NO_RESPONSE for name in names):
            return


def edit(family: Family, topic: Topic) -> None:
    patch = draw_settings(family, topic.name, 0.4, ordered=bool(topic["ordered"]))
    if topic.dead_letters and family.chance(0.3):
        patch["max_deliveries"] = family.rng.randint(1, 4)
    if any(name.startswith(("redelivery", "max_deliveries")) for name in patch):
        await_stable(family, topic)  # or the model could not know which value applies to a lease that runs out
    if patch:
        change(family, topic, patch)


def pause_or_resume(family: Family, topic: Topic) -> None:
    change(family, topic, {"paused": not topic["paused"]})


def add_partition(family: Family, topic: Topic) -> None:
    change(family, topic, {"partitions": min(4, topic["partitions"] + 1)})


def move(family: Family, topic: Topic) -> None:
    """Starts to move a partition to a random node or disk, and sometimes aborts the move."""
    if not family.plan.operator_actions or now() > family.plan.deadline - 5:
        return
    node, partition = family.rng.choice(family.cluster.members), family.rng.randrange(topic["partitions"])
    body = {"topic": topic.name, "partition": partition, "to": node.id}
    if family.chance(0.4):
        body["disk"] = str(family.rng.choice(node.disks))
    if family.send("POST", "/v1/cluster/moves", body).status != 202:
        return
    family.findings.activity["moves started"] += 1
    if family.chance(0.25) and "join_or_leave" not in family.plan.operator_actions:  # an abort delays a decommission for five minutes
        time.sleep(family.rng.random() * 0.6)
        if family.send("POST", f"/v1/cluster/moves/{topic.name}/{partition}/abort").status == 202:
            family.findings.activity["moves aborted"] += 1
