"""Signatures, grants and the revocation of keys."""

import json
from datetime import UTC, datetime, timedelta

import pytest

from calls import Queue, connect, refused, signed_headers, unique_name
from nodes import Cluster, fetch

READERS = {"GetQueueAttributes", "GetQueueUrl", "ListDeadLetterSourceQueues", "ListQueues", "ListQueueTags"}
PRODUCERS = {"SendMessage", "SendMessageBatch"}
CONSUMERS = {
    "CancelMessageMoveTask",
    "ChangeMessageVisibility",
    "ChangeMessageVisibilityBatch",
    "DeleteMessage",
    "DeleteMessageBatch",
    "ListMessageMoveTasks",
    "ReceiveMessage",
}


def post(node, body, headers):
    """Returns the status and the error code of a request."""
    response = fetch("POST", node.sqs_url, body, headers)
    return response.status, response.headers.get("x-amzn-query-error", "").partition(";")[0]


@pytest.mark.parametrize("size", [1, 200_000])
def test_changed_body_is_refused(node, key, queue, size):
    body = json.dumps({"QueueUrl": queue.url, "MessageBody": "x" * size + " pay 1"}).encode()
    headers = signed_headers(node, key, "SendMessage", body)
    assert post(node, body.replace(b"pay 1", b"pay 9"), headers) == (403, "SignatureDoesNotMatch")
    assert post(node, body, headers) == (200, "")
    queue.wait_for_counts(visible=1)
    assert queue.take_one()["Body"].endswith("pay 1")


@pytest.mark.parametrize("change", [{"X-Amz-Target": "AmazonSQS.DeleteQueue"}, {"Host": "localhost"}], ids=["action", "host"])
def test_changed_header_is_refused(node, key, queue, change):
    body = json.dumps({"QueueUrl": queue.url}).encode()
    headers = signed_headers(node, key, "ListQueueTags", body)
    assert post(node, body, headers | change) == (403, "SignatureDoesNotMatch")
    assert post(node, body, headers) == (200, "")


def test_signature_for_another_service_is_refused(node, key):
    assert post(node, b"{}", signed_headers(node, key, "ListQueues", b"{}", service="s3")) == (403, "SignatureDoesNotMatch")


@pytest.mark.parametrize(("minutes", "valid"), [(-16, False), (-12, True), (14, True), (18, False)])
def test_signature_is_valid_for_15_minutes_either_way(node, key, monkeypatch, minutes, valid):
    monkeypatch.setattr("botocore.auth.get_current_datetime", lambda: datetime.now(UTC) + timedelta(minutes=minutes))
    assert post(node, b"{}", signed_headers(node, key, "ListQueues", b"{}")) == ((200, "") if valid else (403, "SignatureDoesNotMatch"))


@pytest.mark.parametrize(
    ("grant", "allowed"),
    [(None, {"ListQueues"}), ("create", READERS | {"CreateQueue"}), ("produce", READERS | PRODUCERS), ("consume", READERS | CONSUMERS)],
)
def test_grant_allows_exactly_its_actions(node, sqs, queue, grant, allowed):
    source = Queue(sqs, RedrivePolicy=queue.redrive_policy(1))
    handle = sqs.start_message_move_task(SourceArn=queue.arn, DestinationArn=source.arn)["TaskHandle"]
    values = {
        "DestinationArn": source.arn,
        "Entries": [],
        "QueueName": queue.name,
        "QueueUrl": queue.url,
        "SourceArn": queue.arn,
        "TaskHandle": handle,
    }
    key = node.add_user(unique_name(), *([f"{grant}:q-*"] if grant else []))
    model = sqs.meta.service_model
    assert len(model.operation_names) == 23

    def passes(action):
        names = model.operation_model(action).input_shape.members
        body = json.dumps({name: value for name, value in values.items() if name in names}).encode()
        return post(node, body, signed_headers(node, key, action, body))[1] != "AccessDenied"

    assert set(filter(passes, model.operation_names)) == allowed


def test_grant_covers_only_its_queues_and_a_change_applies_to_existing_keys(node, sqs, queue):
    other = Queue(sqs)
    key = node.add_user(unique_name(), f"produce:{queue.name}")
    producer = connect(node, key)
    producer.send_message(QueueUrl=queue.url, MessageBody="m")
    with refused("AccessDenied", "produce"):
        producer.send_message(QueueUrl=other.url, MessageBody="m")
    node.narad("user", "grant", key.user, "--grant", f"produce:{other.name}")
    producer.send_message(QueueUrl=other.url, MessageBody="m")
    with refused("AccessDenied", "produce"):
        producer.send_message(QueueUrl=queue.url, MessageBody="m")


def test_dead_letter_queue_needs_a_grant_to_produce(node, queue):
    creator = connect(node, node.add_user(unique_name(), "create:q-*"))
    with refused("AccessDenied", queue.name):
        Queue(creator, RedrivePolicy=queue.redrive_policy(1))


def test_keys_end_with_their_user(node):
    key = node.add_user(unique_name())
    client = connect(node, key)
    client.list_queues()
    node.call("DELETE", f"/v1/users/{key.user}")
    node.add_user(key.user)
    with refused("InvalidClientTokenId"):
        client.list_queues()


def test_key_starts_and_stops_working_on_every_node_at_once(tmp_path):
    with Cluster(tmp_path, size=3) as cluster:
        nodes = cluster.start()
        kept = nodes[0].add_key("admin")
        queue = Queue(connect(nodes[0], kept))
        for origin in nodes:
            key = origin.add_key("admin")
            clients = [connect(node, key) for node in nodes]
            for client in clients:
                client.send_message(QueueUrl=queue.url, MessageBody="m")
            origin.narad("user", "key", "rm", "admin", key.id)
            for client in clients:
                with refused("InvalidClientTokenId"):
                    client.send_message(QueueUrl=queue.url, MessageBody="m")
        queue.wait_for_counts(visible=9)
