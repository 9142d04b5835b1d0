"""Runs the examples of docs/sqs.md as they are written."""

import pytest

from calls import Queue, connect
from manual import example
from nodes import Cluster, Process, run, tls_settings


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """Like the manual's cluster, it has a certificate that no system trusts."""
    directory = tmp_path_factory.mktemp("manual")
    with Cluster(directory, settings=tls_settings(directory)) as cluster:
        yield cluster.start()[0]


@pytest.fixture(scope="module")
def shop(node):
    return node.add_user("shop", "create:shop-*", "produce:shop-*", "consume:shop-*")


def variables(node, key):
    return key.variables(node.sqs_url) | {"AWS_CA_BUNDLE": node.ca_file}


def test_boto3_example_prints_and_deletes_its_message(node, shop):
    assert run("python", "-c", example("sqs.md", "boto3", "python"), env=variables(node, shop)) == '{"order":1} acme\n'
    Queue(connect(node, shop), "shop-orders").wait_for_counts()


def test_fifo_example_stores_its_message_once(node, shop):
    program = "import boto3\nsqs = boto3.client('sqs')\n" + example("sqs.md", "FIFO queues", "python") * 2
    run("python", "-c", program, env=variables(node, shop))
    Queue(connect(node, shop), "shop-payments.fifo").wait_for_counts(visible=1)


def test_celery_example_runs_its_task(node, shop, tmp_path):
    (tmp_path / "tasks.py").write_text(example("sqs.md", "Celery", "python"))
    with Process(tmp_path / "worker.log", ["bash", "-ec", example("sqs.md", "Celery", "sh")], variables(node, shop)) as worker:
        worker.wait_for_output("charged")
        Queue(connect(node, shop), "shop-celery").wait_for_counts()
        assert "42" in worker.output().partition("charged")[2]
