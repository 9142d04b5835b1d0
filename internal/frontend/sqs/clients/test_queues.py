"""Creating, listing, describing, changing, tagging, purging and deleting queues."""

import json
import time

import pytest

from calls import COUNTS, NO_QUEUE, Queue, connect, entries, refused, unique_name
from nodes import wait_until

RANGES = {
    "DelaySeconds": (0, 900),
    "KmsDataKeyReusePeriodSeconds": (60, 86_400),
    "MaximumMessageSize": (1024, 1_048_576),
    "MessageRetentionPeriod": (60, 1_209_600),
    "ReceiveMessageWaitTimeSeconds": (0, 20),
    "VisibilityTimeout": (0, 43_200),
}
UNSUPPORTED = "AWS.SimpleQueueService.UnsupportedOperation"


def policy(effect, *labels):
    statements = [{"Sid": label, "Effect": effect, "Principal": "*", "Action": "sqs:SendMessage"} for label in labels]
    return json.dumps({"Version": "2012-10-17", "Statement": statements}, indent=1)


def test_url_names_the_host_that_was_called(node, sqs, queue):
    assert queue.url == f"{node.sqs_url}/000000000000/{queue.name}"
    assert sqs.get_queue_url(QueueName=queue.name)["QueueUrl"] == queue.url


def test_only_the_name_in_a_url_selects_the_queue(sqs, queue):
    found = sqs.get_queue_attributes(QueueUrl=f"https://localhost/123456789012/{queue.name}", AttributeNames=["QueueArn"])
    assert found["Attributes"] == {"QueueArn": queue.arn}


def test_arn_has_the_region_of_the_client(node, key, queue):
    found = connect(node, key, "eu-west-1").get_queue_attributes(QueueUrl=queue.url, AttributeNames=["QueueArn"])
    assert found["Attributes"] == {"QueueArn": f"arn:aws:sqs:eu-west-1:000000000000:{queue.name}"}


def test_new_queue_has_the_defaults(sqs):
    before = int(time.time())
    queue = Queue(sqs)
    attributes = queue.attributes("All")
    assert before <= int(attributes.pop("CreatedTimestamp")) <= int(attributes.pop("LastModifiedTimestamp")) <= time.time()
    assert attributes == dict.fromkeys(COUNTS, "0") | {
        "DelaySeconds": "0",
        "MaximumMessageSize": "1048576",
        "MessageRetentionPeriod": "0",
        "QueueArn": queue.arn,
        "ReceiveMessageWaitTimeSeconds": "0",
        "SqsManagedSseEnabled": "false",
        "VisibilityTimeout": "30",
    }


def test_name_may_have_80_characters(sqs):
    name = unique_name().ljust(80, "_")
    assert Queue(sqs, name).url.endswith("/" + name)
    with refused("InvalidParameterValue", "QueueName"):
        Queue(sqs, name + "_")


@pytest.mark.parametrize("name", ["q-a b", "q-a.b", "q-a/b", "q-é"])
def test_name_with_another_character_is_refused(sqs, name):
    with refused("InvalidParameterValue", "QueueName"):
        Queue(sqs, name)


def test_creating_again_fails_only_if_an_attribute_differs(sqs):
    queue = Queue(sqs, VisibilityTimeout="5", DelaySeconds="2")
    assert Queue(sqs, queue.name).url == queue.url
    assert Queue(sqs, queue.name, DelaySeconds="2").url == queue.url
    with refused("QueueAlreadyExists", "DelaySeconds"):
        Queue(sqs, queue.name, VisibilityTimeout="5", DelaySeconds="3")


@pytest.mark.parametrize("name", RANGES)
def test_number_reads_back_at_both_limits_and_is_refused_beyond_them(sqs, name):
    least, most = RANGES[name]
    queue = Queue(sqs, **{name: str(least)})
    assert queue.attributes(name) == {name: str(least)}
    queue.set_queue_attributes(Attributes={name: str(most)})
    for value in (least - 1, most + 1, "1.5", "many"):
        with refused("InvalidAttributeValue", name):
            queue.set_queue_attributes(Attributes={name: str(value)})
        with refused("InvalidAttributeValue", name):
            Queue(sqs, **{name: str(value)})
    assert queue.attributes(name) == {name: str(most)}


def test_text_attributes_read_back_equal_until_they_are_emptied(sqs, queue):
    attributes = {
        "Policy": policy("Allow", "first"),
        "RedriveAllowPolicy": json.dumps({"redrivePermission": "byQueue", "sourceQueueArns": [queue.arn]}),
        "RedrivePolicy": Queue(sqs).redrive_policy(7),
    }
    assert Queue(sqs, **attributes).attributes(*attributes) == attributes
    queue.set_queue_attributes(Attributes=attributes)
    assert queue.attributes("All").items() >= attributes.items()
    queue.set_queue_attributes(Attributes=dict.fromkeys(attributes, ""))
    assert queue.attributes(*attributes) == {}


def test_protection_that_narad_lacks_is_refused(sqs, queue):
    for name, value in {"KmsMasterKeyId": "alias/orders", "SqsManagedSseEnabled": "true", "Policy": policy("Deny", "first")}.items():
        with refused("InvalidAttributeValue", name):
            Queue(sqs, **{name: value})
        with refused("InvalidAttributeValue", name):
            queue.set_queue_attributes(Attributes={name: value})
    assert queue.attributes("KmsMasterKeyId", "SqsManagedSseEnabled", "Policy") == {"SqsManagedSseEnabled": "false"}


def test_refused_change_applies_nothing(queue):
    with refused("InvalidAttributeName", "Colour"):
        queue.set_queue_attributes(Attributes={"DelaySeconds": "5", "Colour": "red", "VisibilityTimeout": "5"})
    assert queue.attributes("DelaySeconds", "VisibilityTimeout") == {"DelaySeconds": "0", "VisibilityTimeout": "3600"}


def test_computed_attribute_cannot_be_set(queue):
    with refused("InvalidAttributeName", "QueueArn"):
        queue.set_queue_attributes(Attributes={"QueueArn": queue.arn})


def test_change_moves_only_the_time_of_modification(queue):
    before = queue.attributes("CreatedTimestamp", "LastModifiedTimestamp")
    wait_until("the next second", lambda: time.time() >= int(before["LastModifiedTimestamp"]) + 1)
    queue.set_queue_attributes(Attributes={"DelaySeconds": "1"})
    after = queue.attributes(*before)
    assert after["CreatedTimestamp"] == before["CreatedTimestamp"]
    assert int(after["LastModifiedTimestamp"]) > int(before["LastModifiedTimestamp"])


def test_list_selects_by_prefix_and_has_pages(sqs):
    prefix = unique_name()
    assert "QueueUrls" not in sqs.list_queues(QueueNamePrefix=prefix)
    urls = [Queue(sqs, f"{prefix}-{number}").url for number in range(5)]
    assert sqs.list_queues(QueueNamePrefix=prefix, MaxResults=1000)["QueueUrls"] == urls
    pages = sqs.get_paginator("list_queues").paginate(QueueNamePrefix=prefix, PaginationConfig={"PageSize": 2})
    assert [page["QueueUrls"] for page in pages] == [urls[:2], urls[2:4], urls[4:]]


@pytest.mark.parametrize("most", [0, 1001])
def test_list_refuses_a_page_size_beyond_the_limits(sqs, most):
    with refused("InvalidParameterValue", "MaxResults"):
        sqs.list_queues(MaxResults=most)


def test_tags_are_added_replaced_and_removed(sqs):
    url = sqs.create_queue(QueueName=unique_name(), tags={"team": "shop", "Team": ""})["QueueUrl"]
    sqs.tag_queue(QueueUrl=url, Tags={"team": "büro", "cost": "7"})
    assert sqs.list_queue_tags(QueueUrl=url)["Tags"] == {"team": "büro", "Team": "", "cost": "7"}
    sqs.untag_queue(QueueUrl=url, TagKeys=["team", "absent"])
    assert sqs.list_queue_tags(QueueUrl=url)["Tags"] == {"Team": "", "cost": "7"}
    sqs.untag_queue(QueueUrl=url, TagKeys=["Team", "cost"])
    assert "Tags" not in sqs.list_queue_tags(QueueUrl=url)


def test_queue_may_have_50_tags_of_the_largest_size(queue):
    tags = {str(number).ljust(128, "é"): "é" * 256 for number in range(50)}
    queue.tag_queue(Tags=tags)
    with refused("InvalidParameterValue", "Too many tags"):
        queue.tag_queue(Tags={"one": "more"})
    assert queue.list_queue_tags()["Tags"] == tags


@pytest.mark.parametrize("tags", [{"": "v"}, {"k" * 129: "v"}, {"k": "v" * 257}, {"aws:k": "v"}])
def test_invalid_tag_is_refused(queue, tags):
    with refused("InvalidParameterValue", "Tags"):
        queue.tag_queue(Tags=tags)


def test_empty_name_is_an_invalid_value(sqs):
    with refused("InvalidParameterValue", "QueueName"):
        sqs.create_queue(QueueName="")


def test_add_permission_is_refused_by_name(queue):
    with refused(UNSUPPORTED, "AddPermission"):
        queue.add_permission(Label="partner", AWSAccountIds=["123456789012"], Actions=["SendMessage"])
    assert queue.attributes("Policy") == {}


def test_remove_permission_removes_one_statement(sqs):
    queue = Queue(sqs, Policy=policy("Allow", "first", "second"))
    queue.remove_permission(Label="first")
    assert json.loads(queue.attributes("Policy")["Policy"]) == json.loads(policy("Allow", "second"))
    with refused("InvalidParameterValue", "Label"):
        queue.remove_permission(Label="first")
    queue.remove_permission(Label="second")
    assert queue.attributes("Policy") == {}


def test_purge_removes_visible_hidden_and_delayed_messages(queue):
    queue.send_message_batch(Entries=entries("a", "b", "c"))
    queue.send_message(MessageBody="later", DelaySeconds=900)
    queue.take_one()
    queue.wait_for_counts(visible=2, in_flight=1, delayed=1)
    queue.purge_queue()
    assert queue.attributes(*COUNTS) == dict.fromkeys(COUNTS, "0")
    queue.purge_queue()
    queue.send_message(MessageBody="new")
    assert queue.take_one()["Body"] == "new"


def test_deleted_queue_is_gone_and_its_name_starts_empty(sqs, queue):
    queue.send_message(MessageBody="old")
    handle = queue.take_one()["ReceiptHandle"]
    queue.delete_queue()
    with refused(NO_QUEUE):
        queue.send_message(MessageBody="lost")
    again = Queue(sqs, queue.name)
    assert again.attributes(*COUNTS) == dict.fromkeys(COUNTS, "0")
    with refused("ReceiptHandleIsInvalid"):
        again.delete_message(ReceiptHandle=handle)
