"""RedrivePolicy and message move tasks."""

import json
import time

import pytest

from calls import Queue, entries, refused, text_attribute
from nodes import wait_until


@pytest.fixture
def source(sqs, queue):
    """A queue whose messages go to `queue` after two receives."""
    return Queue(sqs, VisibilityTimeout="3600", RedrivePolicy=queue.redrive_policy(2))


def fail_twice(source):
    for _ in range(2):
        source.change_message_visibility(ReceiptHandle=source.take_one()["ReceiptHandle"], VisibilityTimeout=0)


def ended_task(sqs, queue):
    def latest():
        [task] = sqs.list_message_move_tasks(SourceArn=queue.arn)["Results"]
        return task if task["Status"] not in ("RUNNING", "CANCELLING") else None

    return wait_until("the task has ended", latest)


def test_dead_letter_keeps_its_id_and_attributes_and_names_its_source(queue, source):
    attributes = {"total": text_attribute("7", "Number.int")}
    sent = source.send_message(MessageBody="m", MessageAttributes=attributes)
    fail_twice(source)
    dead = queue.take_one(MessageSystemAttributeNames=["All"], MessageAttributeNames=["All"])
    assert (dead["MessageId"], dead["Body"], dead["MessageAttributes"]) == (sent["MessageId"], "m", attributes)
    assert dead["Attributes"]["DeadLetterQueueSourceArn"] == source.arn
    assert dead["Attributes"]["ApproximateReceiveCount"] == "3"
    source.wait_for_counts()


def test_sources_are_listed_in_pages_while_they_have_the_policy(sqs, queue, source):
    other = Queue(sqs, RedrivePolicy=queue.redrive_policy(1000))
    pages = sqs.get_paginator("list_dead_letter_source_queues").paginate(QueueUrl=queue.url, PaginationConfig={"PageSize": 1})
    assert [page["queueUrls"] for page in pages] == [[url] for url in sorted([source.url, other.url])]
    other.set_queue_attributes(Attributes={"RedrivePolicy": ""})
    assert queue.list_dead_letter_source_queues()["queueUrls"] == [source.url]


def test_invalid_policy_is_refused(sqs, queue):
    for policy in [
        queue.redrive_policy(0),
        queue.redrive_policy(1001),
        queue.redrive_policy(1).replace(queue.name, "q-absent"),
        json.dumps({"deadLetterTargetArn": queue.url, "maxReceiveCount": 1}),
        json.dumps({"deadLetterTargetArn": queue.arn}),
        "not JSON",
    ]:
        with refused("InvalidParameterValue", "RedrivePolicy"):
            Queue(sqs, RedrivePolicy=policy)


def test_allow_policy_selects_the_sources(sqs, queue):
    dead = Queue(sqs, RedriveAllowPolicy=json.dumps({"redrivePermission": "byQueue", "sourceQueueArns": [queue.arn]}))
    queue.set_queue_attributes(Attributes={"RedrivePolicy": dead.redrive_policy(1)})
    with refused("InvalidParameterValue", "RedriveAllowPolicy"):
        Queue(sqs, RedrivePolicy=dead.redrive_policy(1))


def test_task_returns_dead_letters_to_their_source(sqs, queue, source):
    sent = source.send_message(MessageBody="m")
    fail_twice(source)
    queue.wait_for_counts(visible=1)
    before_ms = int(time.time() * 1000)
    sqs.start_message_move_task(SourceArn=queue.arn)
    task = ended_task(sqs, queue)
    assert before_ms <= task.pop("StartedTimestamp") <= time.time() * 1000
    assert task == {
        "Status": "COMPLETED",
        "SourceArn": queue.arn,
        "ApproximateNumberOfMessagesMoved": 1,
        "ApproximateNumberOfMessagesToMove": 1,
    }
    assert source.take_one()["MessageId"] == sent["MessageId"]
    queue.wait_for_counts()


@pytest.mark.usefixtures("source")
def test_task_moves_messages_to_its_destination(sqs, queue):
    destination = Queue(sqs, VisibilityTimeout="3600")
    queue.send_message_batch(Entries=entries("a", "b", "c"))
    queue.wait_for_counts(visible=3)
    sqs.start_message_move_task(SourceArn=queue.arn, DestinationArn=destination.arn, MaxNumberOfMessagesPerSecond=500)
    task = ended_task(sqs, queue)
    assert (task["Status"], task["DestinationArn"], task["MaxNumberOfMessagesPerSecond"]) == ("COMPLETED", destination.arn, 500)
    assert sorted(message["Body"] for message in destination.take(3)) == ["a", "b", "c"]


def test_running_task_excludes_another_until_it_is_cancelled(sqs, queue, source):
    for _ in range(20):
        queue.send_message_batch(Entries=entries(*"0123456789"))
    queue.wait_for_counts(visible=200)
    slow = {"SourceArn": queue.arn, "DestinationArn": source.arn, "MaxNumberOfMessagesPerSecond": 1}
    handle = sqs.start_message_move_task(**slow)["TaskHandle"]
    [task] = sqs.list_message_move_tasks(SourceArn=queue.arn)["Results"]
    assert (task["Status"], task["TaskHandle"], task["ApproximateNumberOfMessagesToMove"]) == ("RUNNING", handle, 200)
    with refused("InvalidParameterValue", "running"):
        sqs.start_message_move_task(**slow)

    assert sqs.cancel_message_move_task(TaskHandle=handle)["ApproximateNumberOfMessagesMoved"] < 200
    assert ended_task(sqs, queue)["Status"] == "CANCELLED"
    with refused("ResourceNotFoundException"):
        sqs.cancel_message_move_task(TaskHandle=handle)

    sqs.start_message_move_task(SourceArn=queue.arn, DestinationArn=source.arn)
    ended_task(sqs, queue)
    tasks = sqs.list_message_move_tasks(SourceArn=queue.arn, MaxResults=10)["Results"]
    assert [task["Status"] for task in tasks] == ["COMPLETED", "CANCELLED"]


def test_invalid_request_for_a_task_is_refused(sqs, queue, source):
    with refused("InvalidParameterValue", "Dead Letter Queue"):
        sqs.start_message_move_task(SourceArn=source.arn)
    with refused("ResourceNotFoundException", "DestinationArn"):
        sqs.start_message_move_task(SourceArn=queue.arn, DestinationArn=source.arn + "-absent")
    for rate in (0, 501):
        with refused("InvalidParameterValue", "MaxNumberOfMessagesPerSecond"):
            sqs.start_message_move_task(SourceArn=queue.arn, MaxNumberOfMessagesPerSecond=rate)
    with refused("InvalidParameterValue", "MaxResults"):
        sqs.list_message_move_tasks(SourceArn=queue.arn, MaxResults=11)
    with refused("InvalidParameterValue", "TaskHandle"):
        sqs.cancel_message_move_task(TaskHandle="invented")


def test_task_that_leaves_a_message_in_flight_has_failed(sqs, queue):
    source = Queue(sqs, RedrivePolicy=queue.redrive_policy(1))
    queue.send_message_batch(Entries=entries("held", "moved"))
    queue.wait_for_counts(visible=2)
    queue.take_one()
    sqs.start_message_move_task(SourceArn=queue.arn, DestinationArn=source.arn)
    wait_until("it has ended", lambda: sqs.list_message_move_tasks(SourceArn=queue.arn)["Results"][0]["Status"] != "RUNNING")
    task = sqs.list_message_move_tasks(SourceArn=queue.arn)["Results"][0]
    assert (task["Status"], task["ApproximateNumberOfMessagesMoved"]) == ("FAILED", 1)
    assert "in flight" in task["FailureReason"]
