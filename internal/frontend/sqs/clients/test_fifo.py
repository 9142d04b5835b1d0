"""FIFO queues, with boto3."""

import hashlib

import pytest

from calls import Queue, entries, refused, unique_name
from nodes import wait_until

INVALID = "InvalidParameterValue"


def fifo(sqs, **attributes):
    defaults = {"FifoQueue": "true", "ContentBasedDeduplication": "true", "VisibilityTimeout": "3600"}
    return Queue(sqs, unique_name() + ".fifo", **defaults | attributes)


def send(queue, *bodies):
    """The first letter of a body is its group."""
    return [queue.send_message(MessageBody=body, MessageGroupId=body[0]) for body in bodies]


def receive(queue, most=10, **parameters):
    return queue.receive_message(MaxNumberOfMessages=most, AttributeNames=["All"], **parameters).get("Messages", [])


def bodies(messages):
    return [message["Body"] for message in messages]


def test_attributes_have_their_defaults_and_rules(sqs, queue):
    made = Queue(sqs, unique_name() + ".fifo", FifoQueue="True")
    defaults = {"FifoQueue": "true", "ContentBasedDeduplication": "false", "DeduplicationScope": "queue", "FifoThroughputLimit": "perQueue"}
    assert made.attributes(*defaults) == defaults
    assert Queue(sqs, made.name, **defaults | {"FifoQueue": "True"}).url == made.url
    with refused("QueueAlreadyExists", "ContentBasedDeduplication"):
        Queue(sqs, made.name, FifoQueue="true", ContentBasedDeduplication="true")
    for name, value in {"FifoQueue": "false", "DeduplicationScope": "all", "FifoThroughputLimit": "perMessageGroupId"}.items():
        with refused("InvalidAttributeValue", name):
            made.set_queue_attributes(Attributes={name: value})
        with refused("InvalidAttributeName", name):
            queue.set_queue_attributes(Attributes={name: defaults[name]})
    fast = {"DeduplicationScope": "messageGroup", "FifoThroughputLimit": "perMessageGroupId"}
    made.set_queue_attributes(Attributes=fast | {"FifoQueue": "true"})
    assert made.attributes(*fast) == fast
    with refused("InvalidAttributeValue", "partitions"):
        fifo(sqs, DeduplicationScope="messageGroup").set_queue_attributes(Attributes={"DeduplicationScope": "queue"})


def test_send_needs_both_ids_and_takes_no_delay(sqs):
    queue = fifo(sqs, ContentBasedDeduplication="false")
    both = {"MessageGroupId": "g", "MessageDeduplicationId": "d"}
    for name, code in (("MessageGroupId", "MissingParameter"), ("MessageDeduplicationId", INVALID)):
        other = {key: value for key, value in both.items() if key != name}
        with refused(code, name):
            queue.send_message(MessageBody="m", **other)
        with refused(INVALID, name):
            queue.send_message_batch(Entries=[entry | ids for entry, ids in zip(entries("m", "n"), (both, other), strict=True)])
        for value in ("", "a b", "x" * 129):
            with refused(INVALID, name):
                queue.send_message(MessageBody="m", **both | {name: value})
    with refused(INVALID, "DelaySeconds"):
        queue.send_message(MessageBody="m", DelaySeconds=1, **both)
    queue.set_queue_attributes(Attributes={"DelaySeconds": "900"})
    queue.send_message(MessageBody="m", DelaySeconds=0, **both)
    assert receive(queue) == []
    queue.wait_for_counts(delayed=1)


@pytest.mark.parametrize(("scope", "stored"), [("queue", 1), ("messageGroup", 2)])
def test_duplicate_gets_the_id_and_number_of_its_original(sqs, scope, stored):
    queue = fifo(sqs, DeduplicationScope=scope)
    first = send(queue, "a1")[0]
    same = {"MessageDeduplicationId": hashlib.sha256(b"a1").hexdigest()}
    batch = [entry | same | {"MessageGroupId": entry["MessageBody"][0]} for entry in entries("a2", "b1")]
    again = queue.send_message_batch(Entries=batch)["Successful"][0]
    assert (again["MessageId"], again["SequenceNumber"]) == (first["MessageId"], first["SequenceNumber"])
    assert again["MD5OfMessageBody"] != first["MD5OfMessageBody"]
    queue.wait_for_counts(visible=stored)


def test_group_is_withheld_until_its_batch_is_deleted(sqs):
    queue = fifo(sqs)
    sent = send(queue, "a1", "b1", "a2", "a3")
    batch = receive(queue)
    assert bodies(batch) == ["a1", "a2", "a3", "b1"]
    assert batch[1]["Attributes"]["SequenceNumber"] == sent[2]["SequenceNumber"] > sent[0]["SequenceNumber"]
    assert batch[1]["Attributes"]["MessageDeduplicationId"] == hashlib.sha256(b"a2").hexdigest()
    send(queue, "a4")
    for message in batch[:3]:
        assert receive(queue) == []
        queue.delete_message(ReceiptHandle=message["ReceiptHandle"])
    queue.delete_message(ReceiptHandle=batch[0]["ReceiptHandle"])
    assert bodies(receive(queue)) == ["a4"]


def test_expired_handle_deletes_nothing(sqs):
    queue = fifo(sqs)
    send(queue, "a1", "a2")
    first = receive(queue, VisibilityTimeout=1)
    assert bodies(queue.take(2)) == ["a1", "a2"]
    with refused(INVALID, "expired"):
        queue.delete_message(ReceiptHandle=first[0]["ReceiptHandle"])


def test_repeated_attempt_gets_the_same_messages_and_handles(sqs):
    queue = fifo(sqs, DeduplicationScope="messageGroup")
    send(queue, *(group + "1" for group in "abcdefgh"))
    first = receive(queue, 4, ReceiveRequestAttemptId="one")
    again = receive(queue, 4, ReceiveRequestAttemptId="one")
    assert len(first) == 4
    assert {m["Body"]: m for m in again} == {m["Body"]: m for m in first}
    assert sorted(bodies(first + receive(queue, ReceiveRequestAttemptId="two"))) == [group + "1" for group in "abcdefgh"]


def test_dead_letter_frees_its_group_and_is_moved_back(sqs, queue):
    dead = fifo(sqs)
    with refused(INVALID, "same type"):
        fifo(sqs, RedrivePolicy=queue.redrive_policy(1))
    with refused(INVALID, "same type"):
        Queue(sqs, RedrivePolicy=dead.redrive_policy(1))
    source = fifo(sqs, RedrivePolicy=dead.redrive_policy(1))
    sent = send(source, "a1", "a2")
    receive(source, 1, VisibilityTimeout=0)
    source.delete_message(ReceiptHandle=source.take_one()["ReceiptHandle"])
    letter = dead.take_one(AttributeNames=["All"], VisibilityTimeout=0)
    assert letter["MessageId"] == letter["Attributes"]["MessageDeduplicationId"] == sent[0]["MessageId"]
    with refused(INVALID, "same type"):
        sqs.start_message_move_task(SourceArn=dead.arn, DestinationArn=queue.arn)
    sqs.start_message_move_task(SourceArn=dead.arn)
    assert bodies(wait_until("it is back", lambda: receive(source))) == ["a1"]


def test_ordered_topic_is_a_fifo_queue(node, sqs):
    name = unique_name()
    node.call("POST", "/v1/topics", {"name": name, "ordered": True})
    queue = Queue(sqs, name, FifoQueue="true", DeduplicationScope="messageGroup")
    queue.send_message(MessageBody="1", MessageGroupId="a", MessageDeduplicationId="d")
    assert node.request("POST", f"/v1/topics/{name}/produce?key=a&deduplication_id=d", 2).headers["x-narad-duplicate"] == "true"
    assert node.call("GET", f"/v1/topics/{name}/consume")["deduplication_id"] == "d"
    node.call("POST", f"/v1/topics/{name}/produce?key=a%20b", 3)
    assert receive(queue)[0]["Attributes"]["MessageGroupId"] == hashlib.sha256(b"a b").hexdigest()
