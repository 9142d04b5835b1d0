"""A queue is a topic: the native API and SQS see the same messages and settings."""

import base64

from calls import Queue, attributes_md5, body_md5, refused, text_attribute, unique_name


def test_native_consumer_gets_a_message_from_sqs(node, queue):
    attributes = {"Tenant": text_attribute("acme"), "sum": {"DataType": "Binary", "BinaryValue": b"\xff\0"}}
    sent = queue.send_message(MessageBody='{"order":1}', MessageGroupId="customer-42", MessageAttributes=attributes)
    queue.wait_for_counts(visible=1)
    message = node.call("GET", f"/v1/topics/{queue.name}/consume")
    assert (message["id"], message["key"], message["payload"]) == (sent["MessageId"], "customer-42", {"order": 1})
    assert message["headers"] == {"Tenant": "acme", "sum": {"base64": "/wA="}}
    queue.wait_for_counts(in_flight=1)
    node.call("POST", f"/v1/topics/{queue.name}/ack?receipt_handle={message['receipt_handle']}")
    queue.wait_for_counts()


def test_sqs_consumer_gets_a_native_message(node, queue):
    accepted = node.request("POST", f"/v1/topics/{queue.name}/produce?key=customer-42", b"text", {"X-Narad-Header-Tenant": "acme"})
    message = queue.take_one(MessageAttributeNames=["All"], MessageSystemAttributeNames=["MessageGroupId"])
    assert (message["MessageId"], message["Body"]) == (accepted.headers["x-narad-message-id"], "text")
    assert message["MessageAttributes"] == {"tenant": text_attribute("acme")}
    assert message["Attributes"] == {"MessageGroupId": "customer-42"}
    queue.delete_message(ReceiptHandle=message["ReceiptHandle"])
    assert node.call("GET", f"/v1/topics/{queue.name}/messages")["messages"] == []


def test_binary_payload_arrives_as_base64_and_says_so_unasked(node, queue):
    node.call("POST", f"/v1/topics/{queue.name}/produce", b"\xff\0\xfe")
    message = queue.take_one()
    assert base64.b64decode(message["Body"]) == b"\xff\0\xfe"
    assert message["MD5OfBody"] == body_md5(message["Body"])
    assert message["MessageAttributes"] == {"Narad.BodyEncoding": text_attribute("base64")}
    assert message["MD5OfMessageAttributes"] == attributes_md5(message["MessageAttributes"])


def test_attributes_are_settings_of_the_topic(node, sqs, queue):
    source = Queue(sqs, VisibilityTimeout="7", MessageRetentionPeriod="7200", RedrivePolicy=queue.redrive_policy(4))
    settings = {"visibility_timeout_ms": 7000, "retention_ms": 7_200_000, "max_deliveries": 4, "dead_letter_topic": queue.name}
    assert node.call("GET", f"/v1/topics/{source.name}").items() >= settings.items()
    node.call("PATCH", f"/v1/topics/{source.name}", {"visibility_timeout_ms": 9000, "max_deliveries": 5})
    assert source.attributes("VisibilityTimeout", "RedrivePolicy") == {
        "VisibilityTimeout": "9",
        "RedrivePolicy": queue.redrive_policy(5).replace(" ", ""),
    }


def test_native_topic_is_a_queue_whose_schema_applies(node, sqs):
    name = unique_name() + ".v1"
    node.call("POST", "/v1/topics", {"name": name, "schema": {"type": "object", "required": ["order"]}})
    url = sqs.get_queue_url(QueueName=name)["QueueUrl"]
    sqs.send_message(QueueUrl=url, MessageBody='{"order":1}')
    with refused("InvalidParameterValue", "order"):
        sqs.send_message(QueueUrl=url, MessageBody="{}")


def test_queue_without_a_period_keeps_its_messages_and_frees_finished_work(node, sqs):
    changed = Queue(sqs, MessageRetentionPeriod="60")
    changed.set_queue_attributes(Attributes={"MessageRetentionPeriod": "0"})
    for queue in Queue(sqs), Queue(sqs, MessageRetentionPeriod="0"), changed:
        topic = node.call("GET", f"/v1/topics/{queue.name}")
        assert (topic["retention_ms"], topic["keep_acked_ms"]) == (0, 3_600_000)


def test_doctor_accepts_a_policy_that_only_allows(node, sqs):
    Queue(sqs, Policy='{"Statement":[{"Effect":"Allow"}]}', SqsManagedSseEnabled="false")
    findings = node.call("GET", "/v1/cluster/findings")["findings"]
    assert "queue_not_protected" not in [finding["check"] for finding in findings]
