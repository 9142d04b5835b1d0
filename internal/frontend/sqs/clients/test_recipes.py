"""Runs the program of docs/recipes.md that moves messages between two SQS endpoints."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from calls import Client, Queue, connect, text_attribute, unique_name
from manual import example, replace_once
from nodes import Cluster, Key, Node, run, tls_settings

PROGRAM = replace_once(example("recipes.md", "Move waiting messages from or to SQS", "python"), "WaitTimeSeconds=20", "WaitTimeSeconds=2")
TRACE = "Root=1-5759e988-bd862e3fe1be46a994272793"


class Target:
    """A second node, with its own key and a certificate that no system trusts."""

    def __init__(self, node: Node, source_key: Key, directory: Path) -> None:
        key = node.add_user("mover", "create:q-*", "produce:q-*", "consume:q-*")
        self.sqs = connect(node, key)
        self.config = directory / "config"
        self.config.write_text(profile("old", source_key) + profile("new", key) + f"ca_bundle = {node.ca_file}\n")

    def move(self, source: Queue, target: Queue) -> str:
        return run("python", "-c", PROGRAM, "old", source.url, "new", target.url, env={"AWS_CONFIG_FILE": str(self.config)})


def profile(name: str, key: Key) -> str:
    return f"[profile {name}]\nregion = us-east-1\naws_access_key_id = {key.id}\naws_secret_access_key = {key.secret}\n"


@pytest.fixture(scope="module")
def target(tmp_path_factory: pytest.TempPathFactory, key: Key) -> Iterator[Target]:
    directory = tmp_path_factory.mktemp("target")
    with Cluster(directory, settings=tls_settings(directory)) as cluster:
        yield Target(cluster.start()[0], key, directory)


def test_moved_message_keeps_its_attributes_group_and_trace(queue: Queue, target: Target) -> None:
    attributes = {"count": text_attribute("7", "Number"), "digest": {"DataType": "Binary", "BinaryValue": b"\xff\0"}}
    trace = {"AWSTraceHeader": text_attribute(TRACE)}
    queue.send_message(MessageBody="full", MessageAttributes=attributes, MessageGroupId="ann", MessageSystemAttributes=trace)
    queue.send_message(MessageBody="bare")
    new = Queue(target.sqs)
    assert target.move(queue, new).count("moved") == 2
    queue.wait_for_counts()
    moved = {message["Body"]: message for message in new.take(2, AttributeNames=["All"], MessageAttributeNames=["All"])}
    assert moved["full"]["MessageAttributes"] == attributes
    assert moved["full"]["Attributes"]["MessageGroupId"] == "ann"
    assert moved["full"]["Attributes"]["AWSTraceHeader"] == TRACE
    assert "MessageGroupId" not in moved["bare"]["Attributes"]


def test_fifo_queue_keeps_its_order_and_drops_the_repeat_of_an_interrupted_run(sqs: Client, target: Target) -> None:
    old, new = (Queue(client, unique_name() + ".fifo", FifoQueue="true") for client in (sqs, target.sqs))
    bodies = [str(number) for number in range(15)]
    sent = [old.send_message(MessageBody=body, MessageGroupId="ann", MessageDeduplicationId=body) for body in bodies]
    new.send_message(MessageBody=bodies[0], MessageGroupId="ann", MessageDeduplicationId=sent[0]["MessageId"])
    target.move(old, new)
    old.wait_for_counts()
    new.wait_for_counts(visible=len(bodies))
    for body in bodies:
        message = new.take_one()
        assert message["Body"] == body
        new.delete_message(ReceiptHandle=message["ReceiptHandle"])


def test_refused_message_stays_in_the_source(queue: Queue, target: Target) -> None:
    queue.send_message(MessageBody="x" * 2000)
    with pytest.raises(RuntimeError, match="InvalidParameterValue"):
        target.move(queue, Queue(target.sqs, MaximumMessageSize="1024"))
    queue.wait_for_counts(in_flight=1)


def test_binary_payload_stays_in_the_source(node: Node, queue: Queue, target: Target) -> None:
    node.call("POST", f"/v1/topics/{queue.name}/produce", b"\0\xff\1")
    new = Queue(target.sqs)
    with pytest.raises(RuntimeError, match="binary payload"):
        target.move(queue, new)
    queue.wait_for_counts(in_flight=1)
    new.wait_for_counts()
