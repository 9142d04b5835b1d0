"""Runs HAProxy with the configuration from docs/sqs.md."""

from manual import example, replace_once
from nodes import Cluster, Process, is_ready


def start_haproxy(cluster: Cluster) -> str:
    """Returns its URL."""
    address = cluster.reserve_address()
    configuration = replace_once(example("sqs.md", "Another load balancer", "haproxy"), "bind :9324", f"bind {address}")
    for number, node in enumerate(cluster.nodes, 1):
        configuration = replace_once(configuration, f"10.0.0.{number}:9324", node.settings["NARAD_SQS_ADDR"])
    (cluster.directory / "haproxy.cfg").write_text(configuration)
    haproxy = cluster.enter_context(Process(cluster.directory / "haproxy.log", ["haproxy", "-f", "haproxy.cfg"]))
    haproxy.wait_until("HAProxy is ready", lambda: is_ready(f"http://{address}"))
    return f"http://{address}"
