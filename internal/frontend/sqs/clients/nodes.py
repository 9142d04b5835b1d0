"""Runs Narad nodes and other programs on loopback, and waits for conditions."""

import base64
import json
import os
import signal
import socket
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self, TypeVar

BINARY = os.environ["SQS_CLIENTS_BINARY"]
ADMIN_PASSWORD = "the password of the tests"
HANG_SECONDS = 120  # only ends a hang

T = TypeVar("T")


def wait_until(what: str, condition: Callable[[], T | None]) -> T:
    """Returns the first true value of `condition`."""
    deadline = time.monotonic() + HANG_SECONDS
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"gave up waiting until {what}")
        time.sleep(0.05)
    return value


def run(*command: str | Path, env: Mapping[str, str] | None = None, cwd: Path | None = None) -> str:
    """Runs a command with additional variables, and returns its output. The command must succeed."""
    variables = {**os.environ, **(env or {})}
    ran = subprocess.run(command, env=variables, cwd=cwd, capture_output=True, text=True, timeout=3 * HANG_SECONDS, check=False)
    if ran.returncode != 0:
        raise RuntimeError(f"{command} exited with {ran.returncode}:\n{ran.stdout}{ran.stderr}")
    return ran.stdout


def tls_settings(directory: Path) -> dict[str, str]:
    """Makes a self-signed certificate for loopback, and returns the settings with which a node serves it."""
    certificate, private_key = directory / "cert.pem", directory / "key.pem"
    options = "req -x509 -noenc -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=narad -addext subjectAltName=IP:127.0.0.1"
    run("openssl", *options.split(), "-out", certificate, "-keyout", private_key)
    return {"NARAD_HTTP_TLS_CERT_FILE": str(certificate), "NARAD_HTTP_TLS_KEY_FILE": str(private_key)}


class Process:
    """A program in the background, whose output goes to `log`. Leaving its context kills it and its children."""

    def __init__(self, log: Path, command: Sequence[str | Path], env: Mapping[str, str] | None = None) -> None:
        self.log = log
        with log.open("ab") as output:
            self.child = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", *command],  # it also ends if the tests are killed
                env={**os.environ, **(env or {})},
                cwd=log.parent,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                process_group=0,
            )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def kill(self) -> None:
        if self.child.returncode is None:
            os.killpg(self.child.pid, signal.SIGKILL)
            self.child.wait()

    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def wait_until(self, what: str, condition: Callable[[], T | None]) -> T:
        """Like the function of this name, but fails as soon as the program has exited."""

        def check() -> T | None:
            exited = self.child.poll() is not None
            if not (value := condition()) and exited:
                raise RuntimeError(f"{self.log} ended before {what}:\n{self.output()}")
            return value

        return wait_until(what, check)

    def wait_for_output(self, text: str) -> None:
        self.wait_until(f"it printed {text!r}", lambda: text in self.output())


@dataclass(frozen=True)
class Key:
    user: str
    id: str
    secret: str

    def variables(self, endpoint: str) -> dict[str, str]:
        """Returns the environment that the manual gives to an application."""
        return {
            "AWS_ACCESS_KEY_ID": self.id,
            "AWS_SECRET_ACCESS_KEY": self.secret,
            "AWS_DEFAULT_REGION": "us-east-1",
            "AWS_ENDPOINT_URL_SQS": endpoint,
        }


@dataclass(frozen=True)
class Response:
    status: int
    headers: Mapping[str, str]  # with names in lower case
    body: bytes

    def json(self) -> Any:
        return json.loads(self.body)


def fetch(method: str, url: str, body: bytes | None, headers: Mapping[str, str], ca_file: str | None = None) -> Response:
    """Sends one HTTP request, and returns the response whatever its status."""
    context = ssl.create_default_context(cafile=ca_file) if ca_file else None
    request = urllib.request.Request(url, body, dict(headers), method=method)
    try:
        response = urllib.request.urlopen(request, timeout=HANG_SECONDS, context=context)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return Response(response.status, {name.lower(): value for name, value in response.headers.items()}, response.read())


def is_ready(url: str, ca_file: str | None = None) -> bool:
    with suppress(OSError):
        return fetch("GET", url + "/readyz", None, {}, ca_file).status == 200
    return False


class Node:
    """One node of a `Cluster`, with security on."""

    process: Process

    def __init__(self, name: str, cluster: "Cluster", settings: Mapping[str, str]) -> None:
        self.name = name
        self.data = cluster.directory / name
        self.ca_file = settings.get("NARAD_HTTP_TLS_CERT_FILE")
        self.settings = {
            "NARAD_NODE_ID": name,
            "NARAD_DATA_DIR": str(self.data),
            "NARAD_HTTP_ADDR": cluster.reserve_address(),
            "NARAD_SQS_ADDR": cluster.reserve_address(),
            "NARAD_CLUSTER_ADDR": cluster.reserve_address(),
            "NARAD_ADMIN_PASSWORD": ADMIN_PASSWORD,
            "NARAD_STORAGE_RESERVE_BYTES": "0",
            "NARAD_MOVES_MAX_DISK_PERCENT": "100",  # the disk of the test machine may be nearly full
            **settings,
        }
        scheme = "https://" if self.ca_file else "http://"
        self.url = scheme + self.settings["NARAD_HTTP_ADDR"]
        self.sqs_url = scheme + self.settings["NARAD_SQS_ADDR"]

    def request(self, method: str, target: str, body: object = None, headers: Mapping[str, str] | None = None) -> Response:
        """Calls the native API as the admin. A body other than bytes is sent as JSON."""
        login = base64.b64encode(f"admin:{ADMIN_PASSWORD}".encode()).decode()
        fields = {"Authorization": f"Basic {login}", "Content-Type": "application/json", "X-Narad-Client": "tests"}
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        return fetch(method, self.url + target, data, {**fields, **(headers or {})}, self.ca_file)

    def call(self, method: str, target: str, body: object = None, headers: Mapping[str, str] | None = None) -> Any:
        """Like `request`, but the call must succeed. Returns the JSON response, if there is one."""
        response = self.request(method, target, body, headers)
        if response.status >= 300:
            raise RuntimeError(f"{method} {target}: {response.status} {response.body!r}")
        return response.json() if response.body else None

    def narad(self, *words: str) -> str:
        """Runs the command line as the admin."""
        login = {"NARAD_ADDR": self.url, "NARAD_USER": "admin", "NARAD_PASS": ADMIN_PASSWORD}
        return run(BINARY, *words, env=login | ({"NARAD_CAFILE": self.ca_file} if self.ca_file else {}))

    def add_key(self, user: str) -> Key:
        made = json.loads(self.narad("user", "key", "add", user))
        return Key(user, made["access_key_id"], made["secret_access_key"])

    def add_user(self, name: str, *grants: str) -> Key:
        """Makes a user, and returns a key of that user."""
        self.narad("user", "add", name, "--user-password", ADMIN_PASSWORD, *(f"--grant={grant}" for grant in grants))
        return self.add_key(name)

    def metric(self, series: str) -> float:
        """Returns the value of a series, given with its labels, or 0 if the node lacks it."""
        lines = self.request("GET", "/metrics").body.decode().splitlines()
        return sum(float(line.removeprefix(series)) for line in lines if line.startswith(series + " "))

    def serves_long_poll(self) -> bool:
        """Whether a request stays in progress on this node, besides the one that reads the metric."""
        for _ in range(5):
            if self.metric("narad_http_requests_in_flight") < 2:
                return False
            time.sleep(0.05)
        return True

    def is_usable(self) -> bool:
        """Whether the node is ready, and knows the admin."""
        return is_ready(self.sqs_url, self.ca_file) and self.request("GET", "/v1/whoami").status == 200


class Cluster(ExitStack):
    """Nodes with their data and logs in `directory`. Leaving the context kills them."""

    def __init__(self, directory: Path, size: int = 1, settings: Mapping[str, str] | None = None) -> None:
        super().__init__()
        self.directory = directory
        self.nodes = [Node(f"n{number}", self, settings or {}) for number in range(1, size + 1)]
        peers = ",".join(f"{node.name}@{node.settings['NARAD_CLUSTER_ADDR']}" for node in self.nodes)
        for node in self.nodes if size > 1 else []:
            node.settings |= {
                "NARAD_ACCESS_KEY_SECRET": "the master secret of the test cluster",
                "NARAD_CLUSTER_PEERS": peers,
                "NARAD_CLUSTER_SECRET": "the secret of the test cluster, long enough",
                "NARAD_SECURITY_ALLOW_PLAINTEXT_RAFT": "true",
            }
            node.settings.setdefault("NARAD_TOPIC_DEFAULT_REPLICATION_FACTOR", "1")

    def reserve_address(self) -> str:
        """Returns a free address on loopback.

        A socket stays bound to it without listening. A server can then use the address, but the kernel gives
        its port to nobody else, not even after that server has been killed.
        """
        holder = self.enter_context(socket.socket())
        holder.bind(("127.0.0.1", 0))
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        return f"127.0.0.1:{holder.getsockname()[1]}"

    def launch(self, node: Node) -> None:
        """Starts or restarts a node, without waiting for it."""
        node.process = self.enter_context(Process(self.directory / f"{node.name}.log", [BINARY, "serve"], node.settings))

    def start(self) -> list[Node]:
        for node in self.nodes:
            self.launch(node)
        for node in self.nodes:
            node.process.wait_until(f"{node.name} is usable", node.is_usable)
        return self.nodes
