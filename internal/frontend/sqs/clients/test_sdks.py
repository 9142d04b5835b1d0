"""Runs the tests in Java and JavaScript, which .ci/sqs-clients has prepared."""

import os
import re
from pathlib import Path

from calls import Queue, connect
from haproxy import start_haproxy
from nodes import Cluster, Process, run

BUILD = Path(os.environ["SQS_CLIENTS_BUILD"])


def test_java_sdk(node, key, queue):
    payload = b"\xff\0\xfe"
    node.call("POST", f"/v1/topics/{queue.name}/produce", payload, {"X-Narad-Header-Tenant": "acme"})
    java = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{BUILD}/classes:{BUILD}/java/jars/*", "SdkTest"]
    assert run(*java, queue.name, payload.hex(), env=key.variables(node.sqs_url)) == "passed\n"


def test_javascript_sdk_with_sqs_consumer(node, key):
    variables = key.variables(node.sqs_url) | {"NODE_PATH": str(BUILD / "javascript/node_modules")}
    report = run("node", "--test-reporter=tap", Path(__file__).parent / "javascript/consumer_test.js", env=variables)
    assert "# pass 6\n# fail 0\n" in report


def test_spring_keeps_the_order_of_a_fifo_queue_although_its_owner_is_killed(tmp_path):
    with Cluster(tmp_path, size=3, settings={"NARAD_TOPIC_DEFAULT_REPLICATION_FACTOR": "3"}) as cluster:
        nodes = cluster.start()
        key = nodes[0].add_key("admin")
        java = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{BUILD}/classes:{BUILD}/spring/jars/*", "SpringFifo", "q.fifo"]
        variables = key.variables(start_haproxy(cluster)) | {"AWS_REGION": "us-east-1"}
        spring = cluster.enter_context(Process(tmp_path / "spring.log", java, variables))

        def received():
            return list(dict.fromkeys(map(int, re.findall(r"^got (\d+)$", spring.output(), re.MULTILINE))))

        spring.wait_until("it has messages", lambda: len(received()) > 40)
        owner = nodes[0].call("GET", "/v1/topics/q.fifo")["partition_stats"][0]["owner_node"]
        next(node for node in nodes if node.name == owner).process.kill()
        before = len(received())
        spring.wait_until("it has later ones", lambda: len(received()) > before + 100)
        (tmp_path / "stop").touch()
        sent = int(spring.wait_until("it has stopped sending", lambda: re.search(r"sent (\d+) in all", spring.output()))[1])
        survivor = next(node for node in nodes if node.name != owner)
        Queue(connect(survivor, key), "q.fifo").wait_for_counts()
        assert survivor.call("GET", "/v1/topics/q.fifo")["partition_stats"][0]["high_watermark"] == sent
        for group in range(4):
            assert [number for number in received() if number % 4 == group] == list(range(group, sent, 4))
