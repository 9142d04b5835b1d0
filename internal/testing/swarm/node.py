"""One node on loopback: its process, and requests to it."""

import http.client
import json
import random
import socket
import subprocess
from contextlib import closing
from pathlib import Path
from typing import Any, NamedTuple

from findings import CannotContinueError
from timing import Interval, now, wait_until

HOST = "127.0.0.1"
PORTS = range(24000, 25000)  # below the ephemeral range, so that no client takes a port while its node is down
NO_RESPONSE = 0

Json = dict[str, Any]


class Reply(NamedTuple):
    status: int
    body: Json
    sent: float
    received: float
    uncertain: bool  # an attempt has failed, but may have had an effect
    limit_reached: str = ""

    @property
    def interval(self) -> Interval:
        return Interval(self.sent, self.received)


class Node:
    def __init__(self, number: int, directory: Path, disk_count: int) -> None:
        self.id = f"n{number}"
        self.disks = [directory / f"{self.id}{suffix}" for suffix in ("", "b")[:disk_count]]
        self.log = directory / f"{self.id}.log"
        self.serving = False  # whether clients should use it
        self._process: subprocess.Popen[bytes] | None = None
        self._reservations: list[socket.socket] = []
        self.http_port, self.sqs_port, self.peer_port = (self._reserve_port() for _ in range(3))

    def _reserve_port(self) -> int:
        """Returns a free TCP port, and holds the UDP port with the same number so that other runs skip it."""
        for port in random.sample(PORTS, len(PORTS)):
            reservation = socket.socket(type=socket.SOCK_DGRAM)
            try:
                reservation.bind((HOST, port))
                with socket.socket() as probe:
                    probe.bind((HOST, port))
            except OSError:
                reservation.close()
            else:
                self._reservations.append(reservation)
                return port
        raise CannotContinueError(f"no port is free in {PORTS}")

    @property
    def process(self) -> subprocess.Popen[bytes]:
        assert self._process, f"{self.id} has not been started"
        return self._process

    def start(self, binary: Path, cluster_settings: dict[str, str]) -> None:
        settings = cluster_settings | {
            "NARAD_NODE_ID": self.id,
            "NARAD_DATA_DIR": str(self.disks[0]),
            "NARAD_HTTP_ADDR": f"{HOST}:{self.http_port}",
            "NARAD_SQS_ADDR": f"{HOST}:{self.sqs_port}",
            "NARAD_CLUSTER_ADDR": f"{HOST}:{self.peer_port}",
        }
        if len(self.disks) > 1:
            self.disks[1].mkdir(exist_ok=True)
            settings["NARAD_STORAGE_DATA_DIRS"] = str(self.disks[1])
        with self.log.open("ab") as log:
            self._process = subprocess.Popen([binary, "serve"], env=settings, stdout=log, stderr=log)

    def await_ready(self) -> None:
        if not wait_until(lambda: self.call("GET", "/readyz").status == 200, 60):
            raise CannotContinueError(f"{self.id} does not become ready")
        self.serving = True

    def await_exit(self) -> int:
        try:
            return self.process.wait(90)
        except subprocess.TimeoutExpired:
            raise CannotContinueError(f"{self.id} does not exit") from None

    def kill(self) -> None:
        if self._process:
            self._process.kill()
            self._process.wait()

    def logged_errors(self) -> list[str]:
        """Returns the errors in the log, except for the exit at the end of a decommission."""
        lines = self.log.read_text(errors="replace").splitlines() if self._process else []
        return [line for line in lines if "level=ERROR" in line and "code=77" not in line]

    def call(self, method: str, path: str, body: Json | None = None) -> Reply:
        """Sends one request on a new connection. With the method `SQS`, the path is the name of an action."""
        port, headers = self.http_port, {"X-Narad-Client": "swarm", "Content-Type": "application/json"}
        if method == "SQS":
            port, headers = self.sqs_port, {"X-Amz-Target": f"AmazonSQS.{path}", "Content-Type": "application/x-amz-json-1.0"}
            method, path = "POST", "/"
        sent = now()
        try:
            with closing(http.client.HTTPConnection(HOST, port, timeout=60)) as connection:
                connection.request(method, path, None if body is None else json.dumps(body).encode(), headers)
                response = connection.getresponse()
                data = response.read()
        except (OSError, http.client.HTTPException) as error:
            return Reply(NO_RESPONSE, {"error": repr(error)}, sent, now(), uncertain=not isinstance(error, ConnectionRefusedError))
        return Reply(
            response.status,
            json.loads(data) if data.startswith(b"{") else {},
            sent,
            now(),
            uncertain=response.status >= 500 and "nothing_changed" not in response.headers.get("X-Narad-Reason", ""),
            limit_reached=response.headers.get("X-Narad-Limit-Reached", ""),
        )
