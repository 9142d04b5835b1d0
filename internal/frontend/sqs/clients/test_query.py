"""The Query protocol, with the clients of Debian 12 and by hand; and the other services of AWS."""

import base64
import json
import socket
from pathlib import Path
from urllib.parse import urlencode
from xml.etree import ElementTree

import boto3
import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from calls import attributes_md5, refused, unique_name
from nodes import Cluster, fetch, run, wait_until


def get(key, url, **parameters):
    request = AWSRequest("GET", url + "?" + urlencode(parameters))
    SigV4Auth(Credentials(key.id, key.secret), "sqs", "us-east-1").add_auth(request)
    return ElementTree.fromstring(fetch("GET", request.url, None, dict(request.headers)).body)


def text(document, name):
    return document.findtext(".//{*}" + name)


def test_debians_boto3(node, key):
    name = unique_name()
    presigned = run("/usr/bin/python3", Path(__file__).parent / "debian_boto3.py", name, env=key.variables(node.sqs_url)).strip()
    assert text(ElementTree.fromstring(fetch("GET", presigned, None, {}).body), "QueueUrl").endswith(name + "-dead.fifo")
    assert fetch("GET", presigned.replace("GetQueueUrl", "CreateQueue"), None, {}).status == 403


def test_debians_aws_cli(node, key):
    def aws(*words):
        return json.loads(run("/usr/bin/aws", "--endpoint-url", node.sqs_url, *words, env=key.variables(node.sqs_url)))

    url = aws("sqs", "create-queue", "--queue-name", unique_name())["QueueUrl"]
    aws("sqs", "send-message", "--queue-url", url, "--message-body", "a\r\n<b>")
    assert aws("sqs", "receive-message", "--queue-url", url, "--wait-time-seconds", "5")["Messages"][0]["Body"] == "a\r\n<b>"
    assert aws("sts", "get-caller-identity")["Arn"] == "arn:aws:iam::000000000000:user/app"


def test_get_at_the_url_of_the_queue_needs_a_signature(node, key, queue):
    assert fetch("GET", queue.url + "?Action=SendMessage&MessageBody=unsigned", None, {}).status == 403
    sent = get(key, queue.url, Action="SendMessage", MessageBody="m")
    assert queue.take_one()["MessageId"] == text(sent, "MessageId")
    assert text(get(key, node.sqs_url + "/", Action="ListTopics"), "Code") == "InvalidAction"
    assert text(get(key, node.sqs_url + "/", Version="1"), "Code") == "MissingParameter"


def test_native_text_that_xml_cannot_carry_arrives_as_binary(node, key, queue):
    message = {"payload": base64.b64encode(b"a\1").decode(), "payload_encoding": "base64", "headers": {"h": "\2"}}
    node.call("POST", f"/v1/topics/{queue.name}/produce/batch", {"messages": [message]})
    received = get(key, queue.url, Action="ReceiveMessage", WaitTimeSeconds=20, MessageAttributeName="All")
    assert base64.b64decode(text(received, "Body")) == b"a\1"
    attributes = {"Narad.BodyEncoding": {"DataType": "String", "StringValue": "base64"}, "h": {"DataType": "Binary", "BinaryValue": b"\2"}}
    assert text(received, "MD5OfMessageAttributes") == attributes_md5(attributes)


def test_long_poll_ends_with_its_connection_and_no_web_page_can_call(tmp_path):
    with Cluster(tmp_path, settings={"NARAD_SECURITY_ENABLED": "false"}) as cluster:
        node = cluster.start()[0]
        create = "Action=CreateQueue&QueueName=q"
        assert fetch("POST", node.sqs_url, create.encode(), {"Origin": "http://other.example"}).status == 403
        assert fetch("GET", f"{node.sqs_url}/?{create}", None, {"User-Agent": "Mozilla/5.0"}).status == 403
        assert fetch("POST", node.sqs_url, create.encode(), {}).status == 200
        host, port = node.settings["NARAD_SQS_ADDR"].split(":")
        with socket.create_connection((host, int(port))) as connection:
            body = b"WaitTimeSeconds=20&Action=ReceiveMessage"
            connection.sendall(b"POST /0/q HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
            wait_until("it polls", node.serves_long_poll)
        wait_until("the poll has ended", lambda: not node.serves_long_poll())
        assert node.metric('narad_http_requests_total{route="SQS ReceiveMessage",method="POST",status="200"}') == 0


@pytest.mark.parametrize(
    ("service", "action", "named"),
    [
        ("sts", "get_session_token", "GetSessionToken"),
        ("sns", "list_topics", "sns"),
        ("s3", "list_buckets", "s3"),
        ("kms", "list_keys", "kms"),
    ],
)
def test_another_service_is_not_offered(node, key, service, action, named):
    client = boto3.Session(key.id, key.secret, region_name="us-east-1").client(service, endpoint_url=node.sqs_url)
    with refused("InvalidAction", f"Narad does not offer the {'action' if service == 'sts' else 'service'} {named}"):
        getattr(client, action)()
