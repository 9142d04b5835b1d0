"""Celery on a replicated queue, behind HAProxy with the configuration from docs/sqs.md."""

import json
import time

import pytest

from calls import Queue, connect
from haproxy import start_haproxy
from nodes import Cluster, Process, run


class Deployment:
    def __init__(self, cluster, queue, concurrency):
        self.nodes = cluster.start()
        self.directory = cluster.directory
        self.key = self.nodes[0].add_user("shop", "create:celery*", "produce:celery*", "consume:celery*")
        self.variables = self.key.variables(start_haproxy(cluster)) | {"QUEUE": queue}
        command = ["celery", "-A", "celery_app", "worker", f"--concurrency={concurrency}"]
        self.worker = cluster.enter_context(Process(self.directory / "worker.log", command, self.variables))

    def submit(self, names, countdown=None, task="work"):
        program = f"from celery_app import app\nfor name in {names}: app.send_task('{task}', [name], countdown={countdown})"
        run("python", "-c", program, env=self.variables)

    def kill(self, victim):
        victim.process.kill()
        self.nodes = [node for node in self.nodes if node is not victim]
        (self.directory / "killed").touch()

    def results(self, names):
        paths = [self.directory / f"{name}.done" for name in names]
        self.worker.wait_until("every task is done", lambda: all(path.exists() for path in paths))
        return [json.loads(path.read_text()) for path in paths]


@pytest.fixture
def cluster(tmp_path):
    with Cluster(tmp_path, size=3, settings={"NARAD_TOPIC_DEFAULT_REPLICATION_FACTOR": "3"}) as made:
        yield made


@pytest.fixture
def deployment(cluster):
    return Deployment(cluster, "celery", concurrency=2)


def test_every_task_completes_although_a_node_is_killed(deployment):
    before, after = [f"before-{n}" for n in range(20)], [f"after-{n}" for n in range(20)]
    deployment.submit(before)  # none of these can finish before the kill
    deployment.worker.wait_until("a retry is running", (deployment.directory / "running").exists)
    topic = deployment.nodes[0].call("GET", "/v1/topics/celery")
    fullest = max(topic["partition_stats"], key=lambda partition: partition["backlog"])
    assert topic["replication_factor"] == 3
    assert fullest["backlog"] > 0
    deployment.kill(next(node for node in deployment.nodes if node.name == fullest["owner_node"]))
    submitted = time.time()
    deployment.submit(after, countdown=3)

    assert all(result["retries"] == 1 for result in deployment.results(before + after))
    assert all(result["time"] >= submitted + 3 for result in deployment.results(after))
    Queue(connect(deployment.nodes[0], deployment.key), "celery").wait_for_counts()
    assert deployment.worker.child.poll() is None


def test_worker_survives_the_loss_of_its_first_poll(deployment):
    """The worker repeats a request only if a reused connection fails. This one depends on HAProxy's retry."""
    polled = deployment.worker.wait_until("it polls", lambda: [node for node in deployment.nodes if node.serves_long_poll()])
    deployment.kill(polled[0])
    deployment.submit(["task"])
    assert deployment.results(["task"])[0]["retries"] == 1


def test_tasks_of_a_fifo_queue_keep_their_order_although_its_owner_is_killed(cluster):
    deployment = Deployment(cluster, "celery.fifo", concurrency=1)
    names = [str(number) for number in range(40)]
    deployment.submit(names[:20], task="append")
    deployment.worker.wait_until("a task is running", (deployment.directory / "running").exists)
    owner = deployment.nodes[0].call("GET", "/v1/topics/celery.fifo")["partition_stats"][0]["owner_node"]
    deployment.kill(next(node for node in deployment.nodes if node.name == owner))
    deployment.submit(names[20:], task="append")
    Queue(connect(deployment.nodes[0], deployment.key), "celery.fifo").wait_for_counts()
    assert list(dict.fromkeys((deployment.directory / "order").read_text().split())) == names
    assert deployment.nodes[0].call("GET", "/v1/topics/celery.fifo")["partition_stats"][0]["high_watermark"] == len(names)
