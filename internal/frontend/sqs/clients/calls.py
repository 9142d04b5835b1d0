"""Calls the SQS endpoint with boto3, and with requests that boto3 would not send."""

import hashlib
import json
import struct
import uuid
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import cache
from typing import Any

import boto3
import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

from nodes import HANG_SECONDS, Key, Node, wait_until

MIB = 1 << 20
COUNTS = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible", "ApproximateNumberOfMessagesDelayed"]
NO_QUEUE = "AWS.SimpleQueueService.NonExistentQueue"

Client = Any  # boto3 makes the class of a client at run time
Message = dict[str, Any]


@cache
def _session() -> Any:
    return boto3.Session()


def connect(node: Node, key: Key, region: str = "us-east-1") -> Client:
    """Returns a client that neither checks parameters nor retries, so that a test sees each response of the node."""
    return _session().client(
        "sqs",
        endpoint_url=node.sqs_url,
        region_name=region,
        aws_access_key_id=key.id,
        aws_secret_access_key=key.secret,
        verify=node.ca_file,
        config=Config(parameter_validation=False, retries={"total_max_attempts": 1}, read_timeout=HANG_SECONDS),
    )


@contextmanager
def refused(code: str, text: str = "") -> Iterator[None]:
    """Expects an error with this code, whose message contains `text`."""
    with pytest.raises(ClientError) as raised:
        yield
    error = raised.value.response["Error"]
    assert error["Code"] == code, error
    assert text in error["Message"]


def unique_name() -> str:
    return "q-" + uuid.uuid4().hex


class Queue:
    """A new queue. Its methods that are not defined here are those of the client, with `QueueUrl` filled in."""

    def __init__(self, sqs: Client, name: str = "", **attributes: str) -> None:
        self.sqs = sqs
        self.name = name or unique_name()
        self.url: str = sqs.create_queue(QueueName=self.name, Attributes=attributes)["QueueUrl"]
        self.arn = f"arn:aws:sqs:us-east-1:000000000000:{self.name}"

    def __getattr__(self, action: str) -> Any:
        return lambda **parameters: getattr(self.sqs, action)(QueueUrl=self.url, **parameters)

    def attributes(self, *names: str) -> dict[str, str]:
        return dict(self.get_queue_attributes(AttributeNames=names).get("Attributes", {}))

    def redrive_policy(self, receives_max: int) -> str:
        """Returns a RedrivePolicy that makes this the dead-letter queue."""
        return json.dumps({"deadLetterTargetArn": self.arn, "maxReceiveCount": receives_max})

    def wait_for_counts(self, visible: int = 0, in_flight: int = 0, delayed: int = 0) -> None:
        expected = dict(zip(COUNTS, map(str, (visible, in_flight, delayed)), strict=True))
        wait_until(f"{self.name} has {expected}", lambda: self.attributes(*COUNTS) == expected)

    def take(self, count: int, **parameters: object) -> list[Message]:
        """Receives exactly `count` messages."""
        messages: list[Message] = []

        def has_all() -> bool:
            response = self.receive_message(MaxNumberOfMessages=min(10, count - len(messages)), WaitTimeSeconds=5, **parameters)
            messages.extend(response.get("Messages", []))
            return len(messages) == count

        wait_until(f"{self.name} has delivered {count} messages", has_all)
        return messages

    def take_one(self, **parameters: object) -> Message:
        return self.take(1, **parameters)[0]


def text_attribute(value: str, data_type: str = "String") -> dict[str, str]:
    return {"DataType": data_type, "StringValue": value}


def entries(*bodies: str) -> list[dict[str, str]]:
    """Returns the entries of a SendMessageBatch, whose ids count from 0."""
    return [{"Id": str(number), "MessageBody": body} for number, body in enumerate(bodies)]


def body_md5(body: str) -> str:
    return hashlib.md5(body.encode()).hexdigest()


def attributes_md5(attributes: Mapping[str, Mapping[str, Any]]) -> str:
    """Computes MD5OfMessageAttributes, which boto3 does not check."""

    def sized(data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + data

    digest = hashlib.md5()
    for name, attribute in sorted(attributes.items()):
        digest.update(sized(name.encode()) + sized(attribute["DataType"].encode()))
        if "BinaryValue" in attribute:
            digest.update(b"\2" + sized(attribute["BinaryValue"]))
        else:
            digest.update(b"\1" + sized(attribute["StringValue"].encode()))
    return digest.hexdigest()


def signed_headers(node: Node, key: Key, action: str, body: bytes, service: str = "sqs") -> dict[str, str]:
    """Returns the headers of a request, signed by botocore."""
    headers = {"Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": f"AmazonSQS.{action}"}
    request = AWSRequest("POST", node.sqs_url + "/", headers, body)
    SigV4Auth(Credentials(key.id, key.secret), service, "us-east-1").add_auth(request)
    return dict(request.headers)
