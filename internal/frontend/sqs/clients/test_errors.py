"""Every error of the endpoint, with its code, status and type as a client sees them."""

import json
import re
import signal
import struct
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest
from botocore.exceptions import ClientError

from calls import MIB, NO_QUEUE, Queue, connect, entries, signed_headers
from manual import ROOT
from nodes import Cluster, Key, fetch, wait_until

OLD = "AWS.SimpleQueueService."

# The code, which applications compare, with the status and the type, from which an SDK chooses its exception.
ERRORS = {
    "AccessDenied": (403, "AccessDeniedException"),
    "IncompleteSignature": (400, "IncompleteSignatureException"),
    "InternalFailure": (500, "InternalFailure"),  # no test: a failing disk gives ServiceUnavailable
    "InvalidAction": (400, "UnknownOperationException"),
    "InvalidAttributeName": (400, "InvalidAttributeName"),
    "InvalidAttributeValue": (400, "InvalidAttributeValue"),
    "InvalidClientTokenId": (403, "UnrecognizedClientException"),
    "InvalidMessageContents": (400, "InvalidMessageContents"),
    "InvalidParameterValue": (400, "InvalidParameterValueException"),
    "MalformedInput": (400, "SerializationException"),
    "MissingAuthenticationToken": (403, "MissingAuthenticationTokenException"),
    "MissingParameter": (400, "MissingRequiredParameterException"),
    "OverLimit": (403, "OverLimit"),
    "QueueAlreadyExists": (400, "QueueNameExists"),
    "ReceiptHandleIsInvalid": (404, "ReceiptHandleIsInvalid"),
    "RequestThrottled": (403, "RequestThrottled"),
    "ResourceNotFoundException": (404, "ResourceNotFoundException"),
    "ServiceUnavailable": (503, "ServiceUnavailable"),
    "SignatureDoesNotMatch": (403, "InvalidSignatureException"),
    OLD + "BatchEntryIdsNotDistinct": (400, "BatchEntryIdsNotDistinct"),
    OLD + "BatchRequestTooLong": (400, "BatchRequestTooLong"),
    OLD + "EmptyBatchRequest": (400, "EmptyBatchRequest"),
    OLD + "InvalidBatchEntryId": (400, "InvalidBatchEntryId"),
    OLD + "MessageNotInflight": (400, "MessageNotInflight"),
    OLD + "NonExistentQueue": (400, "QueueDoesNotExist"),
    OLD + "PurgeQueueInProgress": (403, "PurgeQueueInProgress"),
    OLD + "TooManyEntriesInBatchRequest": (400, "TooManyEntriesInBatchRequest"),
    OLD + "UnsupportedOperation": (400, "UnsupportedOperation"),
}

INVALID_CALLS = {
    "AccessDenied": lambda queue: Queue(queue.sqs, "without-a-grant"),
    "InvalidAttributeName": lambda queue: queue.attributes("Colour"),
    "InvalidAttributeValue": lambda queue: queue.set_queue_attributes(Attributes={"DelaySeconds": "soon"}),
    "InvalidMessageContents": lambda queue: queue.send_message(MessageBody="\0"),
    "InvalidParameterValue": lambda queue: queue.receive_message(WaitTimeSeconds=21),
    "MissingParameter": lambda queue: queue.send_message(MessageBody=""),
    "QueueAlreadyExists": lambda queue: Queue(queue.sqs, queue.name, DelaySeconds="1"),
    "ReceiptHandleIsInvalid": lambda queue: queue.delete_message(ReceiptHandle="invented"),
    "ResourceNotFoundException": lambda queue: queue.sqs.list_message_move_tasks(SourceArn=queue.arn + "-absent"),
    OLD + "BatchEntryIdsNotDistinct": lambda queue: queue.send_message_batch(Entries=entries("m") * 2),
    OLD + "BatchRequestTooLong": lambda queue: queue.send_message_batch(Entries=entries(*["x" * MIB] * 8)),
    OLD + "EmptyBatchRequest": lambda queue: queue.send_message_batch(Entries=[]),
    OLD + "InvalidBatchEntryId": lambda queue: queue.send_message_batch(Entries=[{"Id": "a b", "MessageBody": "m"}]),
    OLD + "NonExistentQueue": lambda queue: queue.sqs.get_queue_url(QueueName="q-absent"),
    OLD + "TooManyEntriesInBatchRequest": lambda queue: queue.send_message_batch(Entries=entries(*"m" * 11)),
    OLD + "UnsupportedOperation": lambda queue: queue.add_permission(Label="l", AWSAccountIds=["1"], Actions=["*"]),
}


def error_of(call):
    try:
        call()
    except ClientError as error:
        return error
    return None


def assert_is(code, error):
    assert error is not None, f"expected {code}"
    metadata, details = error.response["ResponseMetadata"], error.response["Error"]
    assert (details["Code"], metadata["HTTPStatusCode"], details["QueryErrorCode"]) == (code, *ERRORS[code]), details
    assert details["Type"] == ("Sender" if metadata["HTTPStatusCode"] < 500 else "Receiver")
    assert details["Message"]
    assert metadata["RequestId"]


def error_after(event, change, sqs):
    """Returns the error of a ListQueues whose request was changed at one of botocore's events."""
    sqs.meta.events.register(event, lambda request, **_: change(request))
    return error_of(sqs.list_queues)


def test_table_has_every_error_of_the_endpoint():
    source = (ROOT / "internal/frontend/sqs/faults.cpp").read_text()
    assert set(re.findall(r'\{"\w+",\s+"([\w.]+)",\s+\d{3}\}', source)) == ERRORS.keys()


@pytest.mark.parametrize("code", INVALID_CALLS)
def test_invalid_call(sqs, queue, code):
    error = error_of(lambda: INVALID_CALLS[code](queue))
    assert_is(code, error)
    # boto3 has a class for each error in its model of SQS.
    assert type(error) is getattr(sqs.exceptions, ERRORS[code][1], ClientError)


def test_change_of_a_purged_message(queue):
    queue.send_message(MessageBody="m")
    handle = queue.take_one()["ReceiptHandle"]
    queue.purge_queue()
    assert_is(OLD + "MessageNotInflight", error_of(lambda: queue.change_message_visibility(ReceiptHandle=handle, VisibilityTimeout=5)))


def test_protected_queue(node, queue):
    node.call("PATCH", f"/v1/topics/{queue.name}", {"protected": True})
    for call in queue.purge_queue, queue.delete_queue, lambda: queue.set_queue_attributes(Attributes={"MessageRetentionPeriod": "3600"}):
        assert_is("AccessDenied", error_of(call))
    node.call("PATCH", f"/v1/topics/{queue.name}", {"protected": False})


def test_unknown_action(node, key):
    def rename(request):
        request.headers.replace_header("X-Amz-Target", "AmazonSQS.ListTopics")

    assert_is("InvalidAction", error_after("before-sign", rename, connect(node, key)))


def test_body_that_is_not_json(node, key):
    assert_is("MalformedInput", error_after("before-sign", lambda request: setattr(request, "data", b"{"), connect(node, key)))


def test_request_without_a_signature(node, key):
    def remove(request):
        del request.headers["Authorization"]

    assert_is("MissingAuthenticationToken", error_after("before-send", remove, connect(node, key)))


def test_signature_without_its_time(node, key):
    def remove(request):
        del request.headers["X-Amz-Date"]

    assert_is("IncompleteSignature", error_after("before-send", remove, connect(node, key)))


def test_unknown_key(node, key):
    assert_is("InvalidClientTokenId", error_of(connect(node, replace(key, id="NKIA" + "A" * 16)).list_queues))


def test_wrong_secret(node, key):
    assert_is("SignatureDoesNotMatch", error_of(connect(node, replace(key, secret=key.secret + "x")).list_queues))


def test_error_has_its_code_without_the_header_that_asks_for_it(node, key):
    body = json.dumps({"QueueName": "q-absent"}).encode()
    response = fetch("POST", node.sqs_url, body, signed_headers(node, key, "GetQueueUrl", body))
    assert response.json()["__type"] == "com.amazonaws.sqs#QueueDoesNotExist"
    assert response.headers["x-amzn-query-error"] == NO_QUEUE + ";Sender"


def test_short_poll_with_120000_messages_in_flight(node, queue):
    topic, binary = f"/v1/topics/{queue.name}", "application/vnd.narad.batch"
    # One group alone gets only nine tenths of the leases.
    batch = b"NRB1" + struct.pack("<I", 10_000) + b"".join(struct.pack("<II", 1, 1) + key + b"m" for key in (b"a", b"b")) * 5_000
    for number in range(12):
        node.call("POST", f"{topic}/produce:batch?partition={number % 3}", batch, {"Content-Type": binary})
    queue.wait_for_counts(visible=120_000)
    while node.request("GET", f"{topic}/consume?max=1000", None, {"Accept": binary}).status == 200:
        pass
    queue.send_message(MessageBody="one more")
    queue.wait_for_counts(visible=1, in_flight=120_000)
    assert_is("OverLimit", error_of(queue.receive_message))
    assert "Messages" not in queue.receive_message(WaitTimeSeconds=1)


def test_user_over_the_rate_limit(tmp_path):
    with Cluster(tmp_path, settings={"NARAD_LIMITS_BYTES_PER_SECOND": "4000"}) as cluster:
        [node] = cluster.start()
        queue = Queue(connect(node, node.add_user("busy", "create:q-*", "produce:q-*")))
        queue.send_message(MessageBody="x" * MIB)  # uses the allowance of four minutes
        assert_is("RequestThrottled", error_of(lambda: queue.send_message(MessageBody="m")))
        assert connect(node, node.add_user("idle", "consume:q-*")).list_queues()["QueueUrls"] == [queue.url]


def test_node_without_its_peers(tmp_path):
    with Cluster(tmp_path, size=3) as cluster:
        node = cluster.nodes[0]
        cluster.launch(node)
        node.process.wait_for_output("serving SQS")
        assert_is("ServiceUnavailable", error_of(connect(node, Key("nobody", "id", "secret")).list_queues))
        assert fetch("GET", node.sqs_url + "/readyz", None, {}).status == 503


def test_purge_during_a_purge(tmp_path):
    with Cluster(tmp_path, size=3) as cluster, ThreadPoolExecutor() as pool:
        node, _, slow = cluster.start()
        queue = Queue(connect(node, node.add_key("admin")))
        slow.process.child.send_signal(signal.SIGSTOP)  # a purge waits for every node

        purges = []

        def refusal():
            if sum(not purge.done() for purge in purges) < 2:
                purges.append(pool.submit(error_of, queue.purge_queue))
            errors = [purge.result() for purge in purges if purge.done()]
            return next((error for error in errors if error.response["Error"]["Code"] != "ServiceUnavailable"), None)

        assert_is(OLD + "PurgeQueueInProgress", wait_until("two purges overlap", refusal))
        slow.process.child.send_signal(signal.SIGCONT)
