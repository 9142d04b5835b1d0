"""Sending, receiving, hiding and deleting messages."""

import time
import uuid

import pytest

from calls import MIB, Queue, attributes_md5, body_md5, connect, entries, refused, text_attribute

ATTRIBUTES = {
    "text": text_attribute("grüße 🙂"),
    "Text": text_attribute("<b>", "String.html"),
    "order.total": text_attribute("-12.50", "Number"),
    "order.id": text_attribute("7", "Number.java.lang.Long"),
    "bytes": {"DataType": "Binary", "BinaryValue": bytes(range(256))},
    "image": {"DataType": "Binary.png", "BinaryValue": b"valid UTF-8"},
}


def ids(results):
    return [result["Id"] for result in results]


def failures(response):
    return [(failure["Id"], failure["Code"], failure["SenderFault"]) for failure in response.get("Failed", [])]


@pytest.mark.parametrize("body", ["plain", '{ "a" : 1.0 }', '"quoted"', " \t\r\n<&>\\", "é\ud7ff\ue000\ufffd\U0010ffff"], ids=ascii)
def test_body_arrives_unchanged_with_its_id_and_digest(queue, body):
    sent = queue.send_message(MessageBody=body)
    message = queue.take_one()
    assert message.keys() == {"MessageId", "ReceiptHandle", "MD5OfBody", "Body"}
    assert message["Body"] == body
    assert message["MD5OfBody"] == sent["MD5OfMessageBody"] == body_md5(body)
    assert message["MessageId"] == sent["MessageId"] == str(uuid.UUID(sent["MessageId"]))


@pytest.mark.parametrize("code_point", [0, 0x1F, 0xD800, 0xDC00, 0xFFFE, 0xFFFF], ids=hex)
def test_body_with_a_character_that_xml_forbids_is_refused(queue, code_point):
    with refused("InvalidMessageContents"):
        queue.send_message(MessageBody=f"a{chr(code_point)}b")


@pytest.mark.parametrize("character", ["x", "é"], ids=ascii)
def test_body_may_have_one_mib(queue, character):
    body = character * (MIB // len(character.encode()))
    with refused("InvalidParameterValue", "1048576 bytes"):
        queue.send_message(MessageBody=body + "x")
    queue.send_message(MessageBody=body)
    assert body_md5(queue.take_one()["Body"]) == body_md5(body)


def test_attributes_count_towards_the_maximum_size(sqs):
    queue = Queue(sqs, MaximumMessageSize="1024")
    room = 1024 - len("name" + "String" + "value")
    queue.send_message(MessageBody="x" * room, MessageAttributes={"name": text_attribute("value")})
    with refused("InvalidParameterValue", "1024 bytes"):
        queue.send_message(MessageBody="x" * (room + 1), MessageAttributes={"name": text_attribute("value")})


@pytest.mark.parametrize(
    ("asked", "returned"),
    [
        (["All"], list(ATTRIBUTES)),
        ([".*"], list(ATTRIBUTES)),
        (["order.*"], ["order.id", "order.total"]),
        (["text", "bytes", "absent"], ["bytes", "text"]),
    ],
)
def test_digest_covers_the_attributes_that_are_returned(queue, asked, returned):
    sent = queue.send_message(MessageBody="m", MessageAttributes=ATTRIBUTES)
    assert sent["MD5OfMessageAttributes"] == attributes_md5(ATTRIBUTES)
    message = queue.take_one(MessageAttributeNames=asked)
    expected = {name: ATTRIBUTES[name] for name in returned}
    assert message["MessageAttributes"] == expected
    assert message["MD5OfMessageAttributes"] == attributes_md5(expected)


def test_attributes_that_are_not_asked_for_are_left_out(queue):
    queue.send_message(MessageBody="m", MessageAttributes=ATTRIBUTES)
    assert queue.take_one().keys() == {"MessageId", "ReceiptHandle", "MD5OfBody", "Body"}


VALID_ATTRIBUTES = {
    "ten": {f"a{number}": text_attribute("v") for number in range(10)},
    "long name": {"n" * 256: text_attribute("v")},
    "long type": {"a": text_attribute("v", "String.".ljust(256, "t"))},
    "1 MiB": {"a": text_attribute("v" * (2**20 - len("aStringm")))},
    "38 digits": {"a": text_attribute("9" * 38, "Number")},
    "extreme numbers": {"a": text_attribute("1e126", "Number"), "b": text_attribute("1e-128", "Number")},
}
INVALID_ATTRIBUTES = {
    "eleven": {f"a{number}": text_attribute("v") for number in range(11)},
    "long name": {"n" * 257: text_attribute("v")},
    "long type": {"a": text_attribute("v", "String.".ljust(257, "t"))},
    "39 digits": {"a": text_attribute("9" * 39, "Number")},
    "large number": {"a": text_attribute("1e127", "Number")},
    "not a number": {"a": text_attribute("seven", "Number")},
    "unknown type": {"a": text_attribute("v", "Text")},
    "empty value": {"a": text_attribute("")},
    "control character": {"a": text_attribute("\b")},
    "text as binary": {"a": text_attribute("v", "Binary")},
    **{name: {name: text_attribute("v")} for name in ["aWs.a", "Amazon.a", ".a", "a.", "a..b", "a b", "sqs!types"]},
}


def test_attributes_count_toward_the_size_of_a_message(queue):
    attributes = {"a": text_attribute("v" * (2**20 - len("aString")))}
    with refused("InvalidParameterValue", "must be shorter"):
        queue.send_message(MessageBody="m", MessageAttributes=attributes)


@pytest.mark.parametrize("case", VALID_ATTRIBUTES)
def test_attributes_at_a_limit_arrive(queue, case):
    queue.send_message(MessageBody="m", MessageAttributes=VALID_ATTRIBUTES[case])
    assert queue.take_one(MessageAttributeNames=["All"])["MessageAttributes"] == VALID_ATTRIBUTES[case]


@pytest.mark.parametrize("case", INVALID_ATTRIBUTES)
def test_invalid_attributes_are_refused(queue, case):
    with refused("InvalidParameterValue", "ttribute"):
        queue.send_message(MessageBody="m", MessageAttributes=INVALID_ATTRIBUTES[case])


@pytest.mark.parametrize("parameter", ["MessageSystemAttributeNames", "AttributeNames"])
def test_system_attributes_describe_each_receive(queue, parameter):
    trace = {"AWSTraceHeader": text_attribute("Root=1-00000001-0123456789abcdef01234567")}
    before_ms = int(time.time() * 1000)
    sent = queue.send_message(MessageBody="m", MessageGroupId="tenant-7", MessageSystemAttributes=trace)
    assert sent["MD5OfMessageSystemAttributes"] == attributes_md5(trace)
    assert "MD5OfMessageAttributes" not in sent

    first = queue.take_one(VisibilityTimeout=0, **{parameter: ["All"]})["Attributes"]
    assert queue.take_one(VisibilityTimeout=0, **{parameter: ["All"]})["Attributes"] == first | {"ApproximateReceiveCount": "2"}
    assert queue.take_one(**{parameter: ["ApproximateReceiveCount"]})["Attributes"] == {"ApproximateReceiveCount": "3"}
    assert before_ms <= int(first.pop("SentTimestamp")) <= int(first.pop("ApproximateFirstReceiveTimestamp")) <= time.time() * 1000
    assert first == {
        "AWSTraceHeader": trace["AWSTraceHeader"]["StringValue"],
        "ApproximateReceiveCount": "1",
        "MessageGroupId": "tenant-7",
        "SenderId": "000000000000",
    }


@pytest.mark.parametrize(
    ("name", "value"), [("DelaySeconds", -1), ("DelaySeconds", 901), ("MessageGroupId", "g" * 129), ("MessageDeduplicationId", "d")]
)
def test_send_refuses_an_invalid_parameter(queue, name, value):
    with refused("InvalidParameterValue", name):
        queue.send_message(MessageBody="m", **{name: value})


@pytest.mark.parametrize(
    ("name", "least", "most"), [("MaxNumberOfMessages", 1, 10), ("WaitTimeSeconds", 0, 20), ("VisibilityTimeout", 0, 43_200)]
)
def test_receive_takes_a_number_at_both_limits_and_not_beyond_them(queue, name, least, most):
    for value in (least, most):
        queue.purge_queue()
        queue.send_message(MessageBody="m")
        queue.wait_for_counts(visible=1)
        assert len(queue.receive_message(**{name: value})["Messages"]) == 1
    for value in (least - 1, most + 1):
        with refused("InvalidParameterValue", name):
            queue.receive_message(**{name: value})


def test_receive_returns_one_message_unless_asked_for_more(queue):
    queue.send_message_batch(Entries=entries(*"0123456789"))
    queue.send_message_batch(Entries=entries(*"abcde"))
    queue.wait_for_counts(visible=15)
    assert len(queue.receive_message()["Messages"]) == 1
    assert len(queue.receive_message(MaxNumberOfMessages=10)["Messages"]) == 10


def test_delayed_message_is_not_delivered_early(queue):
    began = time.time()
    queue.send_message(MessageBody="m", DelaySeconds=1)
    queue.take_one()
    assert time.time() - began >= 0.999


def test_delay_of_a_message_replaces_that_of_its_queue(sqs):
    queue = Queue(sqs, DelaySeconds="900", VisibilityTimeout="3600")
    queue.send_message(MessageBody="later")
    queue.send_message(MessageBody="now", DelaySeconds=0)
    assert queue.take_one()["Body"] == "now"
    queue.wait_for_counts(in_flight=1, delayed=1)


def test_empty_receive_waits_as_long_as_its_queue_says(sqs):
    queue = Queue(sqs, ReceiveMessageWaitTimeSeconds="1")
    began = time.monotonic()
    assert "Messages" not in queue.receive_message()
    assert time.monotonic() - began >= 1


def test_message_returns_after_the_visibility_timeout_with_a_new_handle(sqs):
    queue = Queue(sqs, VisibilityTimeout="1")
    queue.send_message(MessageBody="m")
    began = time.monotonic()
    first, second = queue.take_one(), queue.take_one()
    assert time.monotonic() - began >= 1
    assert first["MessageId"] == second["MessageId"]
    assert first["ReceiptHandle"] != second["ReceiptHandle"]


@pytest.mark.parametrize("timeout", [0, 1])
def test_shortened_visibility_timeout_returns_the_message(queue, timeout):
    queue.send_message(MessageBody="m")
    first = queue.take_one()
    assert "Messages" not in queue.receive_message()
    began = time.monotonic()
    queue.change_message_visibility(ReceiptHandle=first["ReceiptHandle"], VisibilityTimeout=timeout)
    assert queue.take_one()["MessageId"] == first["MessageId"]
    assert time.monotonic() - began >= timeout


def test_handle_still_hides_and_deletes_after_its_timeout(queue):
    queue.send_message(MessageBody="m")
    handle = queue.take_one(VisibilityTimeout=1)["ReceiptHandle"]
    queue.wait_for_counts(visible=1)
    with refused("InvalidParameterValue", "VisibilityTimeout"):
        queue.change_message_visibility(ReceiptHandle=handle, VisibilityTimeout=43_201)
    queue.change_message_visibility(ReceiptHandle=handle, VisibilityTimeout=43_200)
    assert "Messages" not in queue.receive_message()
    queue.delete_message(ReceiptHandle=handle)
    queue.wait_for_counts()


def test_old_handle_deletes_and_a_deletion_can_be_repeated(queue):
    queue.send_message(MessageBody="m")
    old, new = queue.take_one(VisibilityTimeout=0)["ReceiptHandle"], queue.take_one()["ReceiptHandle"]
    queue.delete_message(ReceiptHandle=old)
    queue.wait_for_counts()
    queue.delete_message(ReceiptHandle=old)
    queue.delete_message(ReceiptHandle=new)
    with refused("InvalidParameterValue", "Message does not exist"):
        queue.change_message_visibility(ReceiptHandle=new, VisibilityTimeout=5)


def test_batch_of_ten_has_an_id_and_digests_for_each_message(queue):
    batch = [{"Id": str(n).ljust(80, "-"), "MessageBody": f"m{n}", "MessageAttributes": {"n": text_attribute(str(n))}} for n in range(10)]
    results = queue.send_message_batch(Entries=batch)["Successful"]
    received = {message["MessageId"]: message for message in queue.take(10, MessageAttributeNames=["All"])}
    assert ids(results) == ids(batch)
    for entry, result in zip(batch, results, strict=True):
        message = received[result["MessageId"]]
        assert (message["Body"], message["MessageAttributes"]) == (entry["MessageBody"], entry["MessageAttributes"])
        assert result["MD5OfMessageBody"] == body_md5(entry["MessageBody"])
        assert result["MD5OfMessageAttributes"] == attributes_md5(entry["MessageAttributes"])


def test_batch_may_have_one_mib_in_all(queue):
    half = "x" * (MIB // 2)
    with refused("AWS.SimpleQueueService.BatchRequestTooLong"):
        queue.send_message_batch(Entries=entries(half, half, "x"))
    assert ids(queue.send_message_batch(Entries=entries(half, half))["Successful"]) == ["0", "1"]
    queue.wait_for_counts(visible=2)


def test_invalid_entry_of_a_send_fails_alone(queue):
    batch = entries("now", "\0", "too late", "later")
    batch[2]["DelaySeconds"], batch[3]["DelaySeconds"] = 901, 900
    response = queue.send_message_batch(Entries=batch)
    assert ids(response["Successful"]) == ["0", "3"]
    assert failures(response) == [("1", "InvalidMessageContents", True), ("2", "InvalidParameterValue", True)]
    queue.wait_for_counts(visible=1, delayed=1)


def test_invalid_entry_of_a_deletion_fails_alone(queue):
    queue.send_message_batch(Entries=entries("a", "b", "c"))
    handles = [message["ReceiptHandle"] for message in queue.take(3)]
    handles[1] = "invented"
    response = queue.delete_message_batch(Entries=[{"Id": str(n), "ReceiptHandle": handle} for n, handle in enumerate(handles)])
    assert ids(response["Successful"]) == ["0", "2"]
    assert failures(response) == [("1", "ReceiptHandleIsInvalid", True)]
    queue.wait_for_counts(in_flight=1)


def test_each_entry_of_a_change_has_its_own_timeout(queue):
    queue.send_message_batch(Entries=entries("a", "b", "c"))
    messages = queue.take(3)
    timeouts = (43_200, 0, 43_201)
    changes = [{"Id": str(n), "ReceiptHandle": messages[n]["ReceiptHandle"], "VisibilityTimeout": timeouts[n]} for n in range(3)]
    response = queue.change_message_visibility_batch(Entries=changes)
    assert ids(response["Successful"]) == ["0", "1"]
    assert failures(response) == [("2", "InvalidParameterValue", True)]
    queue.wait_for_counts(visible=1, in_flight=2)
    assert queue.take_one()["MessageId"] == messages[1]["MessageId"]


@pytest.mark.parametrize("action", ["send_message_batch", "delete_message_batch", "change_message_visibility_batch"])
def test_batch_with_invalid_ids_is_refused_as_a_whole(queue, action):
    for code, names in [
        ("EmptyBatchRequest", []),
        ("TooManyEntriesInBatchRequest", "abcdefghijk"),
        ("BatchEntryIdsNotDistinct", "aba"),
        ("InvalidBatchEntryId", ["a.b"]),
        ("InvalidBatchEntryId", ["a" * 81]),
    ]:
        with refused("AWS.SimpleQueueService." + code):
            getattr(queue, action)(Entries=[{"Id": name} for name in names])


def test_batch_leaves_out_an_empty_list(queue):
    assert "Failed" not in queue.send_message_batch(Entries=entries("m"))
    assert "Successful" not in queue.send_message_batch(Entries=entries("\0"))


def test_trace_header_of_the_request_yields_to_the_attribute(node, key):
    queue = Queue(connect(node, key))
    queue.sqs.meta.events.register("before-sign", lambda request, **_: request.headers.add_header("X-Amzn-Trace-Id", "Root=1"))
    assert "MD5OfMessageSystemAttributes" not in queue.send_message(MessageBody="Root=1")
    queue.send_message(MessageBody="Root=2", MessageSystemAttributes={"AWSTraceHeader": text_attribute("Root=2")})
    assert all(m["Attributes"]["AWSTraceHeader"] == m["Body"] for m in queue.take(2, AttributeNames=["All"]))


def test_error_names_the_attribute_and_not_the_setting(sqs):
    with refused("InvalidParameterValue", "raise MessageRetentionPeriod"):
        Queue(sqs, MessageRetentionPeriod="60").send_message(MessageBody="m", DelaySeconds=900)
