"""Operations that read or change stored messages without a lease."""

import time

from audits import await_stable, peek
from consumer import send_settlement
from family import Family, sqs_body
from findings import CannotContinueError
from model import AT_ONCE, Message, Topic
from node import Json, Reply
from timing import HOUR, Interval, now


def replay(family: Family, topic: Topic) -> None:
    """Checks that a message can be read at its offset until it may be freed."""
    stored = [(message, message.position) for message in topic.messages.values() if message.position]
    stored = [(message, position) for message, position in stored if not family.may_be_freed(topic, message)]
    if not stored:
        return
    message, position = family.rng.choice(stored)
    for _ in family.cluster.attempts():
        reply = family.send_with_retries("GET", f"{topic.path}/consume?partition={position.partition}&offset={position.offset}")
        if reply.status != 204:
            break
    if reply.body.get("payload") != message.content.payload:
        topic.report_message("altered", message, f"a replay got {reply.status} {str(reply.body)[:200]}")


def delete(family: Family, topic: Topic) -> None:
    if not (message := family.pick(topic, lambda message: family.is_stable(topic, message))):
        return
    reply = family.send_with_retries("DELETE", f"{topic.path}/messages/{message.content.id}")
    if reply.status != 204 and not reply.uncertain:
        topic.report_message("not_found", message, f"a delete got {reply.status} {reply.body}")
    message.settled = "deleted" if reply.status == 204 else "acked"  # an unconfirmed delete is only as durable as an ack
    topic.note(message, "deleted")


def reschedule_any(family: Family, topic: Topic) -> None:
    if message := family.pick(topic, lambda message: family.is_stable(topic, message)):
        reschedule(family, topic, message, family.rng.choice([0, 0, 2, 6] + ([HOUR] if "reminders" in family.features else [])))


def reschedule(family: Family, topic: Topic, message: Message, delay: int) -> None:
    force = family.chance(0.5)
    path = f"{topic.path}/messages/{message.content.id}/reschedule"
    reply = family.send_with_retries("POST", path, {"delay_ms": delay * 1000, "force": force})
    if reply.status == (409 if message.lease and not force else 204):
        if reply.status == 204:
            message.end_lease(reply.interval.plus(delay))
            message.may_move |= delay == HOUR
            topic.note(message, f"rescheduled by {delay}")
    elif topic["fanout_only"] or topic.may_be_dead(message):
        family.untrack(topic, message)
    elif force and message.lease and 0 < topic["max_deliveries"] <= message.failures.most:
        # The broker may refuse a message that has no delivery left, but its lease must then stay.
        extension = send_settlement(family, topic, message.lease, "extend", HOUR)
        if extension.status == 204:
            message.lease.renew(extension.interval, HOUR)
        else:
            topic.report_message("refusal_ends_lease", message, str(reply.body))
    else:
        topic.report_message("unknown_lease" if reply.status == 409 else "reschedule_status", message, f"{reply.status} {reply.body}")


def purge(family: Family, topic: Topic) -> None:
    if topic is not family.main or topic.dead_letters:
        await_stable(family, topic.source or topic)
    if sqs := family.uses("sqs", 0.5):
        reply = family.send_with_retries("SQS", "PurgeQueue", sqs_body(topic))
    else:
        reply = family.send_with_retries("POST", f"{topic.path}/purge")
    if reply.status != 200:
        raise CannotContinueError(f"a purge got {reply.status} {reply.body}")
    if sqs:
        topic.deduplicates_since = now()
    for message in topic.pending():
        message.settled = "purged"
        topic.note(message, "purged")


def redrive(family: Family, topic: Topic) -> None:
    """Checks that a redrive moves exactly the selected dead letters that are ready, and counts them."""
    dead_letters = topic if topic.source else topic.dead_letters
    if not dead_letters or not dead_letters.source:
        return
    await_stable(family, dead_letters.source)
    await_stable(family, dead_letters)
    if not (one := family.pick(dead_letters, lambda _: True)):
        return
    pending = dead_letters.pending()
    selections: list[tuple[Json, list[Message]]] = [
        ({}, pending),
        ({"rate": 5}, pending),
        ({"ids": [one.content.id]}, [one]),
        ({"filter": {"key": "a"}}, [message for message in pending if message.key == "a"]),
    ]
    request, selected = family.rng.choice(selections)
    reply = family.send_with_retries("POST", f"{dead_letters.path}/redrives", request)
    if reply.status != 202 and not reply.uncertain:
        dead_letters.report("redrive_refused", str(reply.body))
        return
    if reply.uncertain:
        time.sleep(2)
    check_redrive(family, dead_letters, request, selected, reply)


def await_redrive(family: Family, topic: Topic, job_id: str | None) -> Json:
    """Returns a job once it has ended. Without an id, that is the first job in the list."""
    for _ in family.cluster.attempts(30):
        jobs: list[Json] = family.send_with_retries("GET", f"{topic.path}/redrives").body["redrives"]
        job = next((job for job in jobs if job_id in (None, job["id"])), None)
        if job and job["state"] != "running":
            return job
    raise CannotContinueError(f"a redrive does not end: {job}")


def check_redrive(family: Family, topic: Topic, request: Json, selected: list[Message], reply: Reply) -> None:
    assert topic.source
    job = await_redrive(family, topic, reply.body.get("id"))
    remaining = {seen["payload"]["n"] for seen in peek(family, topic)}
    crashed = family.disruptions.crashed(reply.sent, now())
    rank, moved = next(family.serial), 0
    for message in topic.pending():
        states = topic.allowed_states(message, Interval(reply.sent - 2, now()))
        if message.name not in remaining:
            if message not in selected or "ready" not in states:
                topic.report_message("redriven_wrongly", message, f"{request} {job}")
            message.settled = "redriven"
            topic.note(message, "redriven")
            topic.source.store(message.content, AT_ONCE, rank, "redriven").created = reply.sent
            family.findings.activity["redriven"] += 1
            moved += 1
        elif crashed:
            family.untrack(topic, message)
        elif message in selected and states == {"ready"} and not topic["ordered"] and not job.get("unavailable_partitions"):
            topic.report_message("not_redriven", message, f"{request} {job}")
    if job["moved"] != moved and not topic.untracked and not reply.uncertain and not crashed:
        topic.report("redrive_count", f"{moved} were moved: {job}")
