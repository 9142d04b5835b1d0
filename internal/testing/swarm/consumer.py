"""Operations that take, extend and end leases."""

import json
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

from audits import audit, audit_confirms_model, compare
from cluster import PROGRESS_SECONDS
from family import RETRYABLE, Family, has_long_lease, sqs_body
from model import AT_ONCE, Event, Lease, Message, Topic
from node import NO_RESPONSE, Json, Reply
from producer import produce
from timing import HOUR, Interval, now
from topics import move, pause_or_resume


def native_form(message: Json) -> Json:
    """Converts a message from the form of SQS to that of a consume."""
    key = message["Attributes"].get("MessageGroupId")
    partition, offset = message["ReceiptHandle"].split(":")[1:3]
    return {
        "payload": json.loads(message["Body"]),
        "id": message["MessageId"],
        "key": None if key == message["MessageId"] else key,  # a FIFO queue shows the id in place of a missing key
        "headers": {name: value.get("StringValue") for name, value in message.get("MessageAttributes", {}).items()},
        "receipt_handle": message["ReceiptHandle"],
        "partition": int(partition),
        "offset": int(offset),
    }


def receive(
    family: Family, topic: Topic, *, wait: int, lease_seconds: int, most: int, meanwhile: Callable[[Future[Reply]], None] | None = None
) -> bool:
    """Consumes once, and returns whether a message came. `meanwhile` runs while the request waits."""

    def send(method: str, path: str, body: Json | None = None) -> Reply:
        if not meanwhile:
            return family.send(method, path, body)
        with ThreadPoolExecutor(1) as pool:
            future = pool.submit(family.send, method, path, body)
            meanwhile(future)
        return future.result()

    if sqs := family.uses("sqs", 0.4):
        limits = {"MaxNumberOfMessages": most, "VisibilityTimeout": lease_seconds, "WaitTimeSeconds": wait}
        reply = send("SQS", "ReceiveMessage", sqs_body(topic, **limits, AttributeNames=["All"], MessageAttributeNames=["All"]))
        received = [native_form(message) for message in reply.body.get("Messages", [])]
        family.log(f"    received {[seen['payload']['n'] for seen in received]}")
    else:
        reply = send("GET", f"{topic.path}/consume?max={most}&visibility={lease_seconds}s&wait={wait}s")
        received = reply.body.get("messages", [])
    if (reply.status == NO_RESPONSE and reply.uncertain) or family.disruptions.crashed(reply.sent, reply.received):
        topic.unanswered_consumes.append(now())
        topic.audited = None
    if reply.status not in (*RETRYABLE, 200, 204):
        topic.report("consume_refused", f"{reply.status} {reply.body}")
    batch: list[Message] = []
    untracked = []
    for seen in received:
        lease = Lease(seen["receipt_handle"], reply.interval, lease_seconds, sqs=sqs)
        if message := topic.deliver(seen, lease, reply.interval, batch):
            batch.append(message)
        else:
            untracked.append(lease)
    for lease in untracked:
        send_settlement(family, topic, lease, "ack")
    return bool(received)


def consume(family: Family, topic: Topic) -> None:
    """Consumes once. If nothing comes although a message is deliverable, checks that a later consume gets one."""
    if topic["paused"] and family.chance(0.3):
        pause_or_resume(family, topic)
    lease_seconds = family.rng.choice([1, 2, 4]) if family.uses("short_leases", 0.4) else HOUR
    most = family.rng.choice([1, 1, 3, 10])
    if receive(family, topic, wait=0, lease_seconds=lease_seconds, most=most) or family.cluster.healthy_since > now():
        return
    if topic.deliverable() and not topic.is_fully_known():
        audit(family, topic)
    waiting = topic.deliverable()
    for _ in family.cluster.attempts():
        if set(waiting).isdisjoint(topic.deliverable()) or receive(family, topic, wait=1, lease_seconds=lease_seconds, most=most):
            return
    was_fully_known = topic.is_fully_known()
    if audit_confirms_model(family, topic) and was_fully_known:
        topic.report_message("not_delivered", waiting[0], f"for {PROGRESS_SECONDS} s")
        audit(family, topic)


def long_poll(family: Family, topic: Topic) -> None:
    """Checks that a waiting consume gets a message that becomes deliverable by a resume, a settlement or a produce."""
    if topic.deliverable() or topic.source or topic["fanout_only"]:
        return
    began = now()
    missed: list[Message] = []

    def make_deliverable(poll: Future[Reply]) -> None:
        time.sleep(0.4)
        if "move" in family.operations and family.chance(0.4):
            move(family, topic)
            time.sleep(family.rng.random())
        for _ in range(8):
            if poll.done() or topic.deliverable():
                break
            held = family.pick(topic, has_long_lease)
            if topic["paused"]:
                pause_or_resume(family, topic)
            elif held and family.chance(0.7):
                settle(family, topic, held)
            else:
                produce(family)
            time.sleep(0.2)
        deliverable, since = topic.deliverable(), now()
        reply = poll.result()
        if reply.received > since + 5 and reply.status in (200, 204):
            missed.extend(deliverable)

    if receive(family, topic, wait=9, lease_seconds=HOUR, most=family.rng.choice([1, 3]), meanwhile=make_deliverable):
        family.findings.activity["polls woken"] += 1
    elif missed and family.cluster.healthy_since < began and topic.is_fully_known() and audit_confirms_model(family, topic):
        topic.report_message("poll_not_woken", missed[0], f"in a poll from {began:.2f}")


def send_settlement(family: Family, topic: Topic, lease: Lease, mode: str, seconds: int | None = None, *, late: bool = False) -> Reply:
    """Uses the API that gave the lease. The statuses of SQS are converted to those of an ack."""
    if lease.sqs:
        action, fields = ("DeleteMessage", {}) if mode == "ack" else ("ChangeMessageVisibility", {"VisibilityTimeout": seconds})
        reply = family.send_with_retries("SQS", action, sqs_body(topic, ReceiptHandle=lease.handle, **fields))
        return reply._replace(status={200: 204, 400: 410}.get(reply.status, reply.status))
    path = f"{topic.path}/ack?receipt_handle={lease.handle}&mode={mode}"
    if seconds is not None:
        path += f"&{'visibility' if mode == 'extend' else 'delay'}={seconds}s"
    if late:
        path += "&late=true"
    if mode in ("nack", "reject"):
        path += "&reason=why"
    return family.send_with_retries("POST", path)


def draw_mode(family: Family, topic: Topic, lease: Lease) -> str:
    modes = ["nack", "nack", "extend"]
    if not lease.sqs:
        modes += ["release", "reject"] if topic.dead_letters else ["release"]
    return family.rng.choice(["ack", "ack"] + [mode for mode in modes if mode in family.features])


def draw_seconds(family: Family, lease: Lease, mode: str) -> int | None:
    """Returns the new length of the lease or the delay of the message, or None to send neither."""
    delays = [None, None, 0, 2, 6] + ([HOUR] if "reminders" in family.features else [])
    choices: dict[str, list[int | None]] = {"extend": [2, 4, HOUR], "nack": [0] if lease.sqs else delays, "release": delays}
    return family.rng.choice(choices.get(mode, [None]))


def settle_any(family: Family, topic: Topic) -> None:
    if message := family.pick(topic, lambda message: message.lease):
        settle(family, topic, message)


def settle(family: Family, topic: Topic, message: Message, mode: str | None = None) -> None:
    """Acks, nacks, releases, rejects or extends the message's lease, which may have run out."""
    lease = message.lease
    assert lease
    mode = mode or draw_mode(family, topic, lease)
    seconds = draw_seconds(family, lease, mode)
    late = mode in ("ack", "extend") and (lease.sqs or family.uses("late", 0.7))
    reply = send_settlement(family, topic, lease, mode, seconds, late=late)
    family.findings.activity[mode] += 1
    lapsed = not message.is_held(reply.received)
    if reply.status not in (204, 410):
        topic.report("settlement_refused", f"{mode}: {reply.status} {reply.body}")
        family.untrack(topic, message)
    elif reply.status == 204:
        if late and topic.may_be_dead(message):
            family.untrack(topic, message)
        else:
            record_settlement(topic, message, mode, seconds, reply)
    elif topic["fanout_only"] or (reply.uncertain and (lapsed or mode == "extend")):
        family.untrack(topic, message)
    elif lapsed:
        if late and mode == "ack" and not topic["ordered"] and not topic.may_be_dead(message):
            topic.report_message("late_ack_refused", message, str(reply.body))
        topic.expire_lease(message)
    elif reply.uncertain:  # an earlier attempt has ended the lease
        record_settlement(topic, message, mode, seconds, reply)
    else:
        topic.report_message("lease_lost", message, f"{mode} got {reply.body}")
    outcome = f"{reply.status} at {reply.received:.2f}{' after a repeat' * reply.uncertain}"
    message.events.append(Event(reply.sent, f"{mode} {seconds}{' late' * late} -> {outcome}"))


def record_settlement(topic: Topic, message: Message, mode: str, seconds: int | None, reply: Reply) -> None:
    assert message.lease
    if mode == "ack":
        message.settled = "acked"
    elif mode == "extend":
        message.lease.renew(reply.interval, seconds or 0)
    elif mode == "nack" and message.lease.sqs:
        certain = message.is_held(reply.received) or not topic.context.disruptions.crashes
        topic.fail(message, Interval(0, reply.received), certain=certain)
    elif mode == "nack":
        topic.fail(message, reply.interval, seconds)
    elif mode == "release":
        message.end_lease(reply.interval.plus(seconds or 0))
        message.may_move |= seconds == HOUR
    else:
        message.rejected = True
        message.end_lease(AT_ONCE)


def abandon(family: Family, topic: Topic) -> None:
    """Lets the last allowed lease run out. Checks that the dead letter arrives without a further request to its source."""
    if not topic.dead_letters or topic["fanout_only"] or topic["ordered"]:
        return
    message = family.pick(topic, lambda message: has_long_lease(message) and message.failures.least + 1 >= topic["max_deliveries"])
    if not message or not (lease := message.lease):
        return
    reply = send_settlement(family, topic, lease, "extend", 5)
    if reply.status != 204:
        topic.report_message("lease_lost", message, str(reply.body))
        return
    lease.renew(reply.interval, 5)
    topic.note(message, "extended by 5, and abandoned")
    if "move" in family.operations:
        move(family, topic)
    time.sleep(5)
    family.findings.activity["abandoned"] += 1
    for _ in family.cluster.attempts():
        compare(family, topic.dead_letters)
        if message not in topic.pending() or family.disruptions.crashed(lease.since, now()):
            return
    topic.report_message("idle_dead_letter", message, "it does not arrive")


def use_stale_handle(family: Family, topic: Topic) -> None:
    """Checks that the handle of an earlier lease works for a late ack, and for nothing else."""
    message = family.pick(topic, lambda message: message.old_lease and not message.old_lease.sqs and family.is_stable(topic, message))
    if not message or not message.old_lease:
        return
    late = not topic["ordered"] and family.uses("late", 0.5)
    mode = "ack" if late else family.rng.choice(["ack", "nack", "extend", "release"])
    reply = send_settlement(family, topic, message.old_lease, mode, late=late)
    if not late:
        if reply.status != 410:
            topic.report_message("stale_handle_works", message, f"{mode} got {reply.status}")
    elif reply.status == 204 or reply.uncertain:
        message.settled = "acked"
        topic.note(message, "acked late with an old handle")
    elif not message.may_move:
        topic.report_message("late_ack_refused", message, str(reply.body))
