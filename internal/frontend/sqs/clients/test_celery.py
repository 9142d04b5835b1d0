"""Celery on a replicated queue, behind HAProxy with the configuration from docs/sqs.md."""

import json
import time

import pytest

from calls import Queue, connect
from manual import example, replace_once
from nodes import Cluster, Process, is_ready, run


def start_haproxy(cluster):
    address = cluster.reserve_address()
    configuration = replace_once(example("sqs.md", "A cluster", "haproxy"), "bind :9324", f"bind {address}")
    for number, node in enumerate(cluster.nodes, 1):
        configuration = replace_once(configuration, f"10.0.0.{number}:9324", node.settings["NARAD_SQS_ADDR"])
    (cluster.directory / "haproxy.cfg").write_text(configuration)
    haproxy = cluster.enter_context(Process(cluster.directory / "haproxy.log", ["haproxy", "-f", "haproxy.cfg"]))
    haproxy.wait_until("HAProxy is ready", lambda: is_ready(f"http://{address}"))
    return f"http://{address}"


class Deployment:
    def __init__(self, cluster):
        self.nodes = cluster.start()
        self.directory = cluster.directory
        self.key = self.nodes[0].add_user("shop", "create:celery", "produce:celery", "consume:celery")
        self.variables = self.key.variables(start_haproxy(cluster))
        command = ["celery", "-A", "celery_app", "worker", "--concurrency=2"]
        self.worker = cluster.enter_context(Process(self.directory / "worker.log", command, self.variables))

    def submit(self, names, countdown=None):
        program = f"from celery_app import app\nfor name in {names}: app.send_task('work', [name], countdown={countdown})"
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
def deployment(tmp_path):
    with Cluster(tmp_path, size=3, settings={"NARAD_TOPIC_DEFAULT_REPLICATION_FACTOR": "3"}) as cluster:
        yield Deployment(cluster)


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
