"""One node on loopback, with a disk of its own."""

import base64
import http.client
import json
import os
import secrets
import signal
import socket
import subprocess
import time
from collections.abc import Callable
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

from disk import Disk

HOST = "127.0.0.1"
SECRET = secrets.token_hex(20)
HEADERS = {
    "Authorization": "Basic " + base64.b64encode(f"admin:{SECRET}".encode()).decode(),
    "Content-Type": "application/json",
    "X-Narad-Client": "power",
}
WAIT_SECONDS = 180


def wait_for(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + WAIT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {WAIT_SECONDS} s for {what}")
        time.sleep(0.1)


def free_ports(count: int) -> list[int]:
    """Returns ports below the ephemeral range, so that no client takes one while its node is down."""
    ports: list[int] = []
    with ExitStack() as sockets:
        while len(ports) < count:
            port = 10_000 + secrets.randbelow(10_000)
            try:
                sockets.enter_context(socket.socket()).bind((HOST, port))
            except OSError:
                continue
            ports.append(port)
    return ports


class Node:
    def __init__(self, binary: Path, disk: Disk, http_port: int, peer_ports: dict[str, int]) -> None:
        self.binary = binary
        self.disk = disk
        self.name = disk.path.name
        self.http_port = http_port
        self.data = disk.path / "data"
        self.log = disk.path.with_suffix(".log")
        self.settings = {
            "NARAD_NODE_ID": self.name,
            "NARAD_DATA_DIR": str(self.data),
            "NARAD_HTTP_ADDR": f"{HOST}:{http_port}",
            "NARAD_CLUSTER_ADDR": f"{HOST}:{peer_ports[self.name]}",
            "NARAD_CLUSTER_PEERS": ",".join(f"{name}@{HOST}:{port}" for name, port in peer_ports.items()),
            "NARAD_CLUSTER_SECRET": SECRET,
            "NARAD_SECURITY_ALLOW_PLAINTEXT_RAFT": "true",
            "NARAD_ADMIN_PASSWORD": SECRET,
            "NARAD_TOPIC_DEFAULT_REPLICATION_FACTOR": "3",
        }
        self.start()

    def start(self) -> None:
        with self.log.open("ab") as log:
            self.process = subprocess.Popen([self.binary, "serve"], env=self.settings, stdout=log, stderr=log)

    def check_running(self) -> None:
        if self.process.poll() is not None:
            raise RuntimeError(f"{self.name} exited with {self.process.returncode}; see {self.log}")

    def freeze(self) -> None:
        """Returns once all threads have stopped, so that none sees its disk fail."""
        self.check_running()
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def is_ready(self) -> bool:
        self.check_running()
        return self.request("GET", "/readyz")[0] == 200

    def request(self, method: str, path: str, body: object = None) -> tuple[int, Any]:
        """Returns the status and the JSON body, if any. The status is 0 if there was no response."""
        try:
            with closing(http.client.HTTPConnection(HOST, self.http_port, timeout=15)) as connection:
                connection.request(method, path, None if body is None else json.dumps(body), HEADERS)
                response = connection.getresponse()
                content = response.read()
        except (OSError, http.client.HTTPException):
            return 0, None
        return response.status, json.loads(content) if content.startswith(b"{") else None

    def command(self, *words: str) -> subprocess.CompletedProcess[str]:
        environment = {"HOME": str(self.log.parent), "NARAD_PASS": SECRET}
        return subprocess.run([self.binary, *words], env=environment, capture_output=True, text=True, timeout=WAIT_SECONDS)

    def check_files(self) -> None:
        """Requires that the node is down."""
        report = json.loads(self.command("fsck", "-o", "json", str(self.data)).stdout)
        if damage := [finding for finding in report["findings"] if finding["kind"] != "note"]:
            raise RuntimeError(f"fsck found damage on {self.name}: {damage}")

    def padded_files(self) -> int:
        """Counts the segments and lease journals that end in zeros. Requires that the node is down."""
        paths = [*self.data.glob("topics/*/*/*.log"), *self.data.glob("topics/*/*/consumer.leases")]
        return sum(path.read_bytes().endswith(bytes(64)) for path in paths)

    def verify_replicas(self) -> bool:
        """Returns False if some replicas cannot be compared yet."""
        result = self.command("-s", f"http://{HOST}:{self.http_port}", "-u", "admin", "cluster", "verify")
        if result.returncode not in (0, 3):
            raise RuntimeError(f"narad cluster verify failed: {result.stdout}{result.stderr}")
        return result.returncode == 0
