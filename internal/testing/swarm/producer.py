"""Operations that produce messages. They use only the family's main topic."""

import json

from audits import await_stable
from family import KEYS, RETRYABLE, Family, sqs_body
from model import Content
from node import Json, Reply
from timing import HOUR, Interval, now

PENDING_MAX = 25  # a topic with more messages gets no new ones


def draw_message(family: Family, *, sqs: bool) -> Json:
    topic, name = family.main, f"m{next(family.serial)}"
    delay = 0
    if family.uses("reminders", 0.1) and not sqs:
        delay = HOUR
    elif family.uses("delays", 0.3) and not (sqs and topic["ordered"]):
        delay = family.rng.choice([1, 3, 8])
    padding = "x" * (60000 if delay < HOUR and family.uses("large", 0.6) else 9)
    draft: Json = {"payload": {"n": name, "pad": padding}, "headers": {"tag": name}, "delay_ms": delay * 1000}
    if topic["ordered"] or family.chance(0.85):
        draft["key"] = family.rng.choice(KEYS)
    if topic["deduplication_window_ms"]:
        draft["deduplication_id"] = name
    if family.uses("priorities", 0.5):
        draft["priority"] = family.rng.randint(1, 5)
    return draft


def sqs_fields(draft: Json) -> Json:
    fields = {
        "MessageGroupId": draft.get("key"),
        "MessageDeduplicationId": draft.get("deduplication_id"),
        "DelaySeconds": draft["delay_ms"] // 1000,
        "MessageBody": json.dumps(draft["payload"]),
        "MessageAttributes": {"tag": {"DataType": "String", "StringValue": draft["headers"]["tag"]}},
    }
    return {name: value for name, value in fields.items() if value}


def produce(family: Family) -> bool:
    """Sends a batch, and returns whether it was accepted. Only a topic that deduplicates gets a request more than once."""
    topic, sqs = family.main, family.uses("sqs", 0.4)
    if len(topic.pending()) > PENDING_MAX:
        return False
    deduplicates = bool(topic["deduplication_window_ms"])
    drafts = [draw_message(family, sqs=sqs) for _ in range(1 if sqs or deduplicates else family.rng.choice([1, 1, 2, 5]))]
    send = family.send_with_retries if deduplicates else family.send
    if sqs:
        reply = send("SQS", "SendMessage", sqs_body(topic, **sqs_fields(drafts[0])))
    else:
        reply = send("POST", f"{topic.path}/produce/batch", {"messages": drafts})
    if reply.status in (200, 202):
        for draft, message_id in zip(drafts, reply.body.get("ids") or [reply.body["MessageId"]], strict=True):
            record_accepted(family, draft, message_id, reply)
        return True
    if reply.uncertain:
        for member in family.topics:
            member.untracked |= {draft["payload"]["n"] for draft in drafts}
        family.require_audits()
    elif reply.status not in (*RETRYABLE, 429) and "Throttled" not in str(reply.body):
        topic.report("produce_refused", str(reply.body))
    return False


def record_accepted(family: Family, draft: Json, message_id: str, reply: Reply) -> None:
    topic, content = family.main, Content(draft["payload"], message_id, draft.get("key"))
    due, rank = reply.interval.plus(draft["delay_ms"] / 1000), next(family.serial)
    message = topic.store(content, due, rank, "accepted")
    message.created = reply.sent
    family.accepted.append((message, due))
    family.findings.activity["messages"] += 1
    if topic.child:
        delay = topic.child["fanout_delay_ms"] / 1000
        child_due = Interval(max(due.first, reply.sent + delay), max(due.last, reply.received + delay))
        copy = topic.child.store(content, child_due, rank if topic["deduplication_window_ms"] else None, "accepted by the parent")
        copy.arrives += delay


def repeat(family: Family) -> None:
    """Checks that a message that is sent again within the deduplication window gets its first id."""
    topic = family.main
    recent = [message for message in topic.messages.values() if message.events[0].at > max(now() - 10, topic.deduplicates_since)]
    if not topic["deduplication_window_ms"] or not recent:
        return
    message = family.rng.choice(recent)
    draft = {"payload": message.content.payload, "key": message.key or "", "deduplication_id": message.name}
    reply = family.send("POST", f"{topic.path}/produce/batch", {"messages": [draft]})
    if reply.status == 202 and reply.body["ids"] != [message.content.id] and reply.received < message.events[0].at + 25:
        topic.report_message("repeat_stored", message)


def check_backlog_limit(family: Family) -> None:
    """Checks that a topic at its `max_backlog_messages` comes to refuse messages, and one below it to accept them."""
    topic = family.main
    if not topic["max_backlog_messages"] or topic["max_size_bytes"] or topic["fanout_only"]:
        return
    await_stable(family, topic)
    for _ in family.cluster.attempts():
        backlog = len(topic.pending())
        if backlog > PENDING_MAX or not topic.is_fully_known() or produce(family) == (backlog < topic["max_backlog_messages"]):
            return
    topic.report("backlog_limit", f"with {len(topic.pending())} messages")
