"""Fixtures. Each process of pytest has one node, which its tests share by using queues of their own."""

from collections.abc import Iterator

import pytest

from calls import Client, Queue, connect
from nodes import Cluster, Key, Node


@pytest.fixture(scope="session")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with Cluster(tmp_path_factory.mktemp("shared")) as cluster:
        yield cluster.start()[0]


@pytest.fixture(scope="session")
def key(node: Node) -> Key:
    """The key of a user who may create and use the queues of `unique_name`, and is not an admin."""
    return node.add_user("app", "create:q-*", "produce:q-*", "consume:q-*")


@pytest.fixture(scope="session")
def sqs(node: Node, key: Key) -> Client:
    return connect(node, key)


@pytest.fixture
def queue(sqs: Client) -> Queue:
    """A new queue. Its visibility timeout does not end during a test."""
    return Queue(sqs, VisibilityTimeout="3600")
