"""The nodes of a run, and the state that the operator shares with the clients."""

import math
import random
import secrets
import signal
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from findings import Findings
from model import Disruptions
from node import HOST, Json, Node, Reply
from timing import now

PROGRESS_SECONDS = 12  # how long a promise of progress may stay unmet while the cluster is healthy


def announce(text: str) -> None:
    print(f"{now():6.2f} operator: {text}", flush=True)


class Cluster:
    def __init__(self, binary: Path, directory: Path, size: int, rng: random.Random, findings: Findings) -> None:
        self.binary = binary
        self.directory = directory
        self.findings = findings
        self.disk_count = rng.choice([1, 2])
        store = directory / "store"
        store.mkdir()
        self.settings = {
            "NARAD_LOG_FORMAT": "text",
            "NARAD_SECURITY_ENABLED": "false",
            "NARAD_SECURITY_ALLOW_INSECURE_CLUSTER": "true",
            "NARAD_SECURITY_ALLOW_PLAINTEXT_RAFT": "true",
            "NARAD_CLUSTER_SECRET": secrets.token_hex(20),
            "NARAD_TIERING_STORE": str(store),
            "NARAD_TIERING_ROLL_AFTER": rng.choice(["3s", "10s"]),
            "NARAD_REPLICATION_RETURN_AFTER": rng.choice(["3s", "10s", "1m"]),
            "NARAD_REPLICATION_FAILOVER_AFTER": "6s",  # a busy machine must cause no failover
            "NARAD_MOVES_MAX_DISK_PERCENT": "100",
        }
        self.members: list[Node] = []
        self.all_nodes: list[Node] = []  # includes those that have left
        for _ in range(size):
            self.add_node()
        self.topic_paths: list[str] = []
        self.disruptions = Disruptions()
        self.healthy_since = 0.0  # infinite while a node is stopped or a disk is full
        self.stalled_waits: set[object] = set()

    def add_node(self) -> Node:
        node = Node(len(self.all_nodes) + 1, self.directory, self.disk_count)
        self.all_nodes.append(node)
        self.members.append(node)
        return node

    def start(self, nodes: list[Node]) -> None:
        settings = dict(self.settings)
        if len(self.members) > 1:
            settings["NARAD_CLUSTER_PEERS"] = ",".join(f"{node.id}@{HOST}:{node.peer_port}" for node in self.all_nodes)
            settings["NARAD_CLUSTER_INITIAL_MEMBERS"] = "n1,n2,n3"
        for node in nodes:
            node.start(self.binary, settings)
        for node in nodes:
            node.await_ready()
        self.healthy_since = now()

    def stop(self, nodes: list[Node], how: signal.Signals = signal.SIGTERM) -> None:
        self.healthy_since = math.inf
        announce(f"{how.name} {[node.id for node in nodes]}")
        self.disruptions.stops.append(now())
        if how == signal.SIGKILL:
            self.disruptions.crashes.append(now())
        for node in nodes:
            node.serving = False
            node.process.send_signal(how)
        for node in nodes:
            self.expect_exit(node, 0 if how == signal.SIGTERM else -how)

    def expect_exit(self, node: Node, expected: int) -> None:
        if (status := node.await_exit()) != expected:
            self.findings.add("exit_status", node.id, f"{status} instead of {expected}")

    def call(self, method: str, path: str, body: Json | None = None) -> Reply:
        """Sends one request to a random node."""
        return random.choice([node for node in self.members if node.serving] or self.members).call(method, path, body)

    def run_offline_command(self, *arguments: str) -> tuple[int, str]:
        """Returns the exit status and the output of the CLI."""
        done = subprocess.run(
            [str(self.binary), *arguments],
            env={"HOME": str(self.directory)},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=120,
        )
        return done.returncode, done.stdout + done.stderr

    def run_command(self, *arguments: str) -> tuple[int, str]:
        return self.run_offline_command("-s", f"http://{HOST}:{self.members[0].http_port}", *arguments)

    def attempts(self, seconds: float = PROGRESS_SECONDS) -> Iterator[None]:
        """Yields, with growing pauses, until the cluster has been healthy for that long, and for 150 seconds at most.

        After four seconds, the wait counts as stalled. The operator then holds back, so that no restart heals a hang.
        """
        began, token = now(), object()
        try:
            while now() - max(began, self.healthy_since) < seconds and now() - began < 150:
                yield
                if now() - max(began, self.healthy_since) > 4:
                    self.stalled_waits.add(token)
                time.sleep(min(1, 0.1 + (now() - began) / 3))
        finally:
            self.stalled_waits.discard(token)

    def is_in_sync(self) -> bool:
        with ThreadPoolExecutor(6) as pool:
            replies = list(pool.map(lambda path: self.call("GET", path), list(self.topic_paths)))
        return all(
            set(partition.get("in_sync_nodes", [])) >= set(partition.get("replica_nodes", [])) - set(partition.get("adding_nodes", []))
            for reply in replies
            for partition in reply.body.get("partition_stats", [])
        )
