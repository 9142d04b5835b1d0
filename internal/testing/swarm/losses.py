"""Operations that would end unsettled messages, and that the broker must refuse."""

from audits import audit, await_stable
from family import Family, sqs_body
from model import Topic
from node import Json
from producer import produce
from topics import change


def try_while_protected(family: Family, topic: Topic) -> None:
    """Protects a topic for one request that would end its backlog. The model goes on to expect every message."""
    requests: list[tuple[str, str, Json | None]] = [
        ("POST", f"{topic.path}/purge", None),
        ("SQS", "PurgeQueue", sqs_body(topic)),
        ("DELETE", f"{topic.path}?accept_loss=1", None),
        ("PATCH", f"{topic.path}?accept_loss=1", {"retention_ms": 7200000}),
    ]
    if not topic["fanout_only"]:
        requests.append(("PATCH", f"{topic.path}?accept_loss=1", {"fanout_only": True}))
    if topic is family.main.child:
        requests.append(("DELETE", f"{family.main.path}/children/{topic.name}?accept_loss=1", None))
        requests.append(("DELETE", f"{family.main.path}?accept_loss=1", None))
    if topic.child and topic.child["fanout_delay_ms"] and topic["fanout_only"]:
        requests.append(("POST", f"{topic.child.path}/purge", None))
    change(family, topic, {"protected": True})
    if not topic["protected"]:
        return
    method, path, body = family.rng.choice(requests)
    if (reply := family.send_with_retries(method, path, body)).status < 400:
        topic.report("protection_ignored", f"{method} {path} {body} gets {reply.status}")
    change(family, topic, {"protected": False})
    audit(family, topic)


def try_without_consent(family: Family) -> None:
    """Turns on fanout_only without accept_loss, while the parent has a backlog."""
    parent = family.main
    if not parent.child or parent["fanout_only"]:
        return
    produce(family)
    await_stable(family, parent)
    # After a crash, a lease that no client has seen may have made any message a dead letter.
    if family.disruptions.crashes or not any(family.is_stable(parent, message) for message in parent.pending()):
        return
    if family.send_with_retries("PATCH", parent.path, {"fanout_only": True}).status == 200:
        parent.report("lost_without_consent", "fanout_only was turned on despite a backlog")
