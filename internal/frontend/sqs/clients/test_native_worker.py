"""Runs the Python programs of docs/clients.md, which use the native API."""

import time

import pytest

from manual import replace_once, saved_file
from nodes import ADMIN_PASSWORD, Cluster, Process, run

TOPIC = "/v1/topics/orders"
CHARGED = "charged 25 for order 1"
# The only change to the page's code: a charge takes for as long as the file `slow` exists.
CHARGE = "def charge(order):\n"
SLOW_CHARGE = f"""import time
{CHARGE}    print("began")
    while os.path.exists("slow"):
        time.sleep(0.05)
"""


@pytest.fixture
def cluster(request, tmp_path):
    size = getattr(request, "param", 1)
    for name in ("narad_http.py", "producer.py"):
        (tmp_path / name).write_text(saved_file("clients.md", name))
    (tmp_path / "worker.py").write_text(replace_once(saved_file("clients.md", "worker.py"), CHARGE, SLOW_CHARGE))
    with Cluster(tmp_path, size) as cluster:
        first = cluster.start()[0]
        first.call("POST", "/v1/topics", {"name": "orders-dlq", "replication_factor": size})
        retries = {"max_deliveries": 3, "dead_letter_topic": "orders-dlq", "visibility_timeout_ms": 1000}
        first.call("POST", "/v1/topics", {"name": "orders", "replication_factor": size, **retries})
        yield cluster


def variables(cluster):
    return {"NARAD_NODES": ",".join(node.url for node in cluster.nodes), "NARAD_USER": "admin", "NARAD_PASS": ADMIN_PASSWORD}


def start_worker(cluster, name="worker"):
    return cluster.enter_context(Process(cluster.directory / f"{name}.log", ["python", "-u", "worker.py"], variables(cluster)))


def begin_slow_order(cluster):
    (cluster.directory / "slow").touch()
    cluster.nodes[0].call("POST", TOPIC + "/produce", {"order": 1, "amount": 25})
    worker = start_worker(cluster)
    worker.wait_for_output("began")
    return worker


def unsettled(node):
    page = node.call("GET", TOPIC + "/messages")
    return page["messages"] + page["unavailable_partitions"]


@pytest.mark.parametrize("cluster", [3], indirect=True)
def test_programs_change_nodes_when_theirs_is_killed(cluster):
    worker = begin_slow_order(cluster)
    cluster.nodes[0].process.kill()
    (cluster.directory / "slow").unlink()
    run("python", "producer.py", env=variables(cluster), cwd=cluster.directory)
    for line in (CHARGED, "charged 25 for order 2", "charged 40 for order 3"):
        worker.wait_for_output(line)


def test_worker_continues_after_its_only_node_has_restarted(cluster):
    [node] = cluster.nodes
    worker = begin_slow_order(cluster)
    node.process.kill()
    (cluster.directory / "slow").unlink()
    worker.wait_for_output(CHARGED)
    cluster.start()
    worker.wait_until("the order is acked", lambda: not unsettled(node))
    node.call("POST", TOPIC + "/produce", {"order": 2, "amount": 40})
    worker.wait_for_output("charged 40 for order 2")
    assert worker.output().count(CHARGED) == 1


def test_slow_order_is_charged_once(cluster):
    [node] = cluster.nodes
    worker = begin_slow_order(cluster)
    rival = start_worker(cluster, "rival")
    first_end_ms = unsettled(node)[0]["lease_expires_at_ms"]
    worker.wait_until("its first lease would have ended", lambda: time.time() * 1000 > first_end_ms + 1000)
    [message] = unsettled(node)
    assert (message["state"], message["delivery_count"]) == ("leased", 1)
    (cluster.directory / "slow").unlink()
    worker.wait_until("the order is acked", lambda: not unsettled(node))
    assert worker.output() + rival.output() == f"began\n{CHARGED}\n"


def test_sigterm_releases_an_unfinished_order(cluster):
    worker = begin_slow_order(cluster)
    worker.child.terminate()
    worker.wait_until("it has exited", lambda: worker.child.poll() is not None)
    assert (worker.child.returncode, worker.output()) == (0, "began\n")
    # A lease that ran out, or a nack, would have counted as a delivery.
    assert cluster.nodes[0].call("GET", TOPIC + "/consume")["delivery_count"] == 1


def test_sigterm_releases_an_order_that_arrives_afterwards(cluster):
    [node] = cluster.nodes
    worker = start_worker(cluster)
    worker.wait_until("it polls", node.serves_long_poll)
    worker.child.terminate()
    node.call("POST", TOPIC + "/produce", {"order": 1, "amount": 25})
    worker.wait_until("it has exited", lambda: worker.child.poll() is not None)
    assert (worker.child.returncode, worker.output()) == (0, "")
    assert node.call("GET", TOPIC + "/consume?wait=10s")["delivery_count"] == 1
