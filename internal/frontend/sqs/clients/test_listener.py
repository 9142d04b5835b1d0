"""What the SQS listener shares with the rest of a node: timeouts, TLS, the audit log, metrics and the cluster."""

import json
import time
from concurrent.futures import ThreadPoolExecutor

from calls import NO_QUEUE, Queue, connect, entries, refused
from nodes import Cluster, tls_settings


def test_long_poll_lasts_20_seconds_unless_a_send_wakes_it(sqs, queue):
    def poll(polled):
        began = time.monotonic()
        messages = polled.receive_message(WaitTimeSeconds=20).get("Messages", [])
        assert messages or time.monotonic() - began >= 20
        return [message["Body"] for message in messages]

    with ThreadPoolExecutor() as pool:
        idle = pool.submit(poll, Queue(sqs))
        woken = pool.submit(lambda: poll(queue) or poll(queue))  # a slow machine may send after the first poll
        time.sleep(12)  # longer than http.max_consume_wait and http.read_timeout
        queue.send_message(MessageBody="m")
        assert woken.result() == ["m"]
        assert idle.result() == []


def test_tls_serves_queues_with_https_urls(tmp_path):
    with Cluster(tmp_path, settings=tls_settings(tmp_path)) as cluster:
        [node] = cluster.start()
        queue = Queue(connect(node, node.add_key("admin")))
        assert queue.url.startswith("https://127.0.0.1:")
        queue.send_message(MessageBody="m")
        assert queue.take_one()["Body"] == "m"


def test_public_url_replaces_the_host(tmp_path):
    with Cluster(tmp_path, settings={"NARAD_SQS_PUBLIC_URL": "https://localhost:8443/"}) as cluster:
        [node] = cluster.start()
        queue = Queue(connect(node, node.add_key("admin")), "orders")
        assert queue.url == "https://localhost:8443/000000000000/orders"
        assert queue.attributes("QueueArn") == {"QueueArn": queue.arn}


def test_audit_log_has_each_change_and_no_secret(tmp_path):
    log = tmp_path / "audit.log"
    with Cluster(tmp_path, settings={"NARAD_AUDIT_FILE": str(log)}) as cluster:
        [node] = cluster.start()
        key = node.add_user("shop", "create:orders", "produce:orders")
        earlier = len(log.read_text().splitlines())
        queue = Queue(connect(node, key), "orders")
        queue.send_message(MessageBody="m")
        queue.attributes("All")
        queue.tag_queue(Tags={"team": "shop"})
        queue.purge_queue()
        with refused("AccessDenied"):
            Queue(queue.sqs, "payroll")
        queue.delete_queue()
        assert key.secret not in log.read_text() + node.process.output()
    lines = [json.loads(line) for line in log.read_text().splitlines()[earlier:]]
    assert [(line["user"], line["action"], line["target"], line["outcome"]) for line in lines] == [
        ("shop", "create_topic", "orders", "done"),
        ("shop", "change_topic", "orders", "done"),
        ("shop", "purge_topic", "orders", "done"),
        ("shop", "create_topic", "payroll", "refused"),
        ("shop", "delete_topic", "orders", "done"),
    ]


def test_metrics_count_requests_by_action_and_status(node, sqs, queue):
    series = [f'narad_http_requests_total{{route="SQS SendMessage",method="POST",status="{status}"}}' for status in (200, 400)]
    before = [node.metric(name) for name in series]
    queue.send_message(MessageBody="m")
    queue.send_message(MessageBody="m")
    with refused(NO_QUEUE):
        sqs.send_message(QueueUrl="q-absent", MessageBody="m")
    assert [node.metric(name) for name in series] == [before[0] + 2, before[1] + 1]


def test_any_node_serves_any_queue(tmp_path):
    with Cluster(tmp_path, size=3, settings={"NARAD_TOPIC_DEFAULT_REPLICATION_FACTOR": "3"}) as cluster:
        nodes = cluster.start()
        key = nodes[0].add_key("admin")
        sender, receiver, deleter = (Queue(connect(node, key), "orders", VisibilityTimeout="3600") for node in nodes)
        assert deleter.url == f"{nodes[2].sqs_url}/000000000000/orders"
        assert nodes[0].call("GET", "/v1/topics/orders")["replication_factor"] == 3
        sender.send_message_batch(Entries=entries(*"0123456789"))
        messages = receiver.take(10)
        assert sorted(message["Body"] for message in messages) == list("0123456789")
        handles = [{"Id": message["Body"], "ReceiptHandle": message["ReceiptHandle"]} for message in messages]
        assert "Failed" not in deleter.delete_message_batch(Entries=handles)
        sender.wait_for_counts()


def test_idle_poll_for_ten_messages_counts_as_one(tmp_path):
    with Cluster(tmp_path, settings={"NARAD_HTTP_MAX_CONSUME_IN_FLIGHT_PER_IDENTITY": "3"}) as cluster, ThreadPoolExecutor(3) as pool:
        node = cluster.start()[0]
        queue = Queue(connect(node, node.add_key("admin")))
        polls = [pool.submit(queue.receive_message, MaxNumberOfMessages=10, WaitTimeSeconds=2) for _ in range(3)]
        assert ["Messages" in poll.result() for poll in polls] == [False] * 3
