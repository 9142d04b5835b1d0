"""Clients that produce, consume, move partitions and change topics, each on a thread of its own."""

import itertools
import random
import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from typing import Any

from ledger import BrokenPromiseError, Ledger, payload_of
from node import Node, wait_for

TOPICS: dict[str, dict[str, object]] = {
    "backlog": {},
    "child": {"parent": "backlog"},
    "queue": {},
    "single": {"replication_factor": 1},
    "dead": {},
    "rejected": {"max_deliveries": 2, "dead_letter_topic": "dead"},
    # The size limit makes it free small segments within seconds.
    "stuck": {"keep_acked_ms": 0, "max_size_bytes": 1_000_000},
    "ordered": {"partitions": 1, "ordered": True, "deduplication_window_ms": 3_600_000},
    "quiet": {},
}
# The topics that get messages in batches, and those that must deliver them.
DESTINATIONS = {"backlog": ["backlog", "child"], "queue": ["queue"], "single": ["single"], "rejected": ["dead"], "stuck": ["stuck"]}
STUCK_JOB_INTERVAL = 31  # these jobs of "stuck" fail until the end, and freeing must leave them behind


class Workload:
    def __init__(self, nodes: list[Node]) -> None:
        self.nodes = nodes
        self.ledgers = {topic: Ledger(topic, ordered=topic == "ordered") for topic in TOPICS}
        self.numbers = itertools.count()
        self.statuses: dict[str, int] = {}  # that a GET of each created or deleted topic must have
        self.moves = 0
        self.stragglers = 0
        self.jobs_fail = True  # until every client has ended
        self.failing: dict[int, tuple[int, int]] = {}  # the partitions and offsets of the stuck jobs, by their numbers
        self.stopping = threading.Event()
        self.threads = ThreadPoolExecutor(max_workers=16)
        self.clients: list[Future[None]] = []

    def start(self) -> None:
        for topic in TOPICS:
            wait_for(f"the creation of {topic}", partial(self.create, topic))
        for topic in DESTINATIONS:
            self.repeat(0.05, partial(self.produce, topic))
        # The other topics are read only at the end, so their messages must survive every cut.
        for topic in ("queue", "rejected", "ordered", "stuck"):
            self.repeat(0.05, partial(self.consume, topic))
        self.repeat(0.03, self.produce_ordered)
        self.repeat(0.5, self.move)
        self.repeat(0.5, self.change_topics)
        self.repeat(0.5, self.change_topics)
        self.repeat(0.4, self.use_quiet_topic)
        self.repeat(1, self.use_new_topic)

    def repeat(self, pause_seconds: float, step: Callable[[], None]) -> None:
        def run() -> None:
            while not self.stopping.wait(random.uniform(0, 2 * pause_seconds)):
                step()

        self.clients.append(self.threads.submit(run))

    def stop(self) -> None:
        self.stopping.set()
        self.threads.shutdown()

    def check_clients(self) -> None:
        """Raises the exception with which a client has ended."""
        for client in self.clients:
            if client.done():
                client.result()

    def await_progress(self) -> None:
        counted = [self.ledgers["single"].confirmed, self.ledgers["queue"].acked, self.ledgers["ordered"].acked]
        before = [len(numbers) for numbers in counted]

        def has_advanced() -> bool:
            self.check_clients()
            return all(len(numbers) > count for numbers, count in zip(counted, before, strict=True))

        wait_for("messages to flow", has_advanced)

    def request(self, method: str, path: str, body: object = None) -> tuple[int, Any]:
        return random.choice(self.nodes).request(method, "/v1" + path, body)

    def create(self, topic: str) -> bool:
        # With a backoff, the jobs that fail until the end would outlast the final drain.
        settings = {"name": topic, "partitions": 3, "visibility_timeout_ms": 3000, "redelivery_backoff_ms": 0, **TOPICS.get(topic, {})}
        return self.request("POST", "/topics", settings)[0] in (201, 409)

    def produce(self, topic: str) -> None:
        numbers = list(itertools.islice(self.numbers, random.randint(1, 5)))
        messages = [{"key": str(number), "payload": {"text": payload_of(number)}} for number in numbers]
        if self.request("POST", f"/topics/{topic}/produce/batch", {"messages": messages})[0] == 202:
            for destination in DESTINATIONS.get(topic, [topic]):
                self.ledgers[destination].confirmed.update(numbers)

    def use_quiet_topic(self) -> None:
        """Acks each message at once, so that the `hwm` files lag behind the acks."""
        self.produce("quiet")
        self.consume("quiet")

    def use_new_topic(self) -> None:
        """Makes its partitions create their logs. They are read at the end."""
        topic = f"new{next(self.numbers)}"
        if self.create(topic):
            self.ledgers[topic] = Ledger(topic)
            self.produce(topic)

    def produce_ordered(self) -> None:
        """Sends the first message that is not confirmed, or repeats a recent one."""
        confirmed = self.ledgers["ordered"].confirmed
        number = max(0, len(confirmed) - random.choice([0, 0, 0, 1, 5]))
        if self.request("POST", f"/topics/ordered/produce?key=k&deduplication_id={number}", {"text": payload_of(number)})[0] == 202:
            confirmed.add(number)

    def consume(self, topic: str) -> None:
        status, body = self.request("GET", f"/topics/{topic}/consume?max=100&wait=100ms")
        if status != 200:
            return
        ledger = self.ledgers[topic]
        leases = {m["receipt_handle"]: ledger.note_delivery((m["partition"], m["offset"]), m["payload"]["text"]) for m in body["messages"]}
        if topic == "stuck" and self.jobs_fail:
            places = {m["receipt_handle"]: (m["partition"], m["offset"]) for m in body["messages"]}
            for handle in [handle for handle, number in leases.items() if number % STUCK_JOB_INTERVAL == 0]:
                self.failing[leases.pop(handle)] = places[handle]
        if topic not in ("queue", "ordered"):
            self.request(
                "POST", f"/topics/{topic}/ack:batch", {"mode": "reject" if topic == "rejected" else "ack", "handles": list(leases)}
            )
            return
        for handle, number in leases.items():
            if self.request("POST", f"/topics/{topic}/ack?receipt_handle={handle}")[0] != 204:
                return
            ledger.acked.add(number)

    def move(self) -> None:
        status, body = self.request("GET", "/cluster/moves")
        if status == 200 and not body["moves"]:
            move = {
                "topic": random.choice(["single", "single", "queue", "stuck"]),
                "partition": random.randrange(3),
                "to": random.choice(self.nodes).name,
            }
            self.moves += self.request("POST", "/cluster/moves", move)[0] == 202

    def change_topics(self) -> None:
        existing = [name for name, status in self.statuses.items() if status == 200]
        if len(existing) < 5:
            name = f"t{next(self.numbers)}"
            if self.request("POST", "/topics", {"name": name, "partitions": 1})[0] == 201:
                self.statuses[name] = 200
            return
        name = random.choice(existing)
        del self.statuses[name]
        status = self.request("DELETE", f"/topics/{name}")[0]
        if status == 404:
            raise BrokenPromiseError(f"the confirmed topic {name} is gone")
        if status in (200, 204):
            self.statuses[name] = 404

    def has_delivered_all(self, ledger: Ledger) -> bool:
        if ledger.topic == "dead":
            self.consume("rejected")
        self.consume(ledger.topic)
        return not ledger.missing()

    def has_status(self, topic: str, status: int) -> bool:
        return self.request("GET", f"/topics/{topic}")[0] == status

    def count_stragglers(self) -> int:
        """Returns the number of stuck jobs whose segments were freed."""
        partitions: list[Any] = []

        def has_read() -> bool:
            status, body = self.request("GET", "/topics/stuck")
            partitions[:] = body["partition_stats"] if status == 200 else []
            return bool(partitions)

        wait_for("the statistics of stuck", has_read)
        return sum(offset < partitions[partition]["oldest_offset"] for partition, offset in self.failing.values())

    def finish(self) -> int:
        """Stops the clients, and checks all that was confirmed. Returns the number of those messages."""
        self.stop()
        self.check_clients()
        self.jobs_fail = False
        self.stragglers = self.count_stragglers()
        self.ledgers["stuck"].delivered -= self.failing.keys()
        for ledger in self.ledgers.values():
            try:
                wait_for(f"the messages of {ledger.topic}", partial(self.has_delivered_all, ledger))
            except TimeoutError as error:
                lost = ledger.missing()
                raise BrokenPromiseError(f"{ledger.topic} lacks {len(lost)} confirmed messages, such as {lost[:5]}") from error
        for topic, status in self.statuses.items():
            wait_for(f"status {status} of the topic {topic}", partial(self.has_status, topic, status))
        return sum(len(ledger.confirmed) for ledger in self.ledgers.values())
