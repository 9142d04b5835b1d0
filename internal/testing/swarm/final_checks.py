"""The checks of the whole cluster after the clients have drained their topics."""

import glob
from contextlib import suppress
from pathlib import Path

from audits import audit, check_counts
from cluster import Cluster
from cluster_operator import Operator
from family import Family
from findings import CannotContinueError
from model import Topic
from timing import wait_until

UNFREED_BYTES_MAX = 900 << 10  # the 512 KiB that the manual allows a replica to keep, and padding

# The doctor's checks that the drawn settings, the load or the operator can trigger.
EXPECTED_DOCTOR_CHECKS = (
    "one_copy",
    "topic_expires",
    "topic_full",
    "new_dead_letters",
    "slow_node",
    "server_errors",
    "leader_unstable",
    "disk_filling",
    "disk_growth",
)


def run_final_checks(cluster: Cluster, operator: Operator, families: list[Family]) -> None:
    """Leaves the nodes stopped."""
    drained = [(family, topic) for family in families if family.drained for topic in family.topics]
    if not wait_until(operator.finish_decommission, 100):
        assert operator.leaving
        _, output = cluster.run_command("cluster", "decommission", operator.leaving.id, "--dry-run")
        raise CannotContinueError(f"a decommission does not end: {output}")
    check_moves_end(cluster)
    check_freeing(cluster, [topic for _, topic in drained])
    if operator.actions:
        operator.restart_all()
    for family, topic in drained:
        if not topic.source:
            check_counts(family, topic)
            audit(family, topic)
    check_command(cluster, "verify")
    check_command(cluster, "doctor", *(f"--ignore={check}" for check in EXPECTED_DOCTOR_CHECKS))
    cluster.stop(cluster.members)
    status, output = cluster.run_offline_command("fsck", *(str(disk) for node in cluster.members for disk in node.disks), "-o", "text")
    if status != 0:
        cluster.findings.add("fsck", "the cluster", f"status {status}", output.splitlines()[-12:])


def check_moves_end(cluster: Cluster) -> None:
    def moves() -> object:
        return cluster.call("GET", "/v1/cluster/moves?detail=1").body.get("moves")

    if not wait_until(lambda: moves() == [], 75):
        cluster.findings.add("moves_do_not_end", "the cluster", str(moves()))


def check_freeing(cluster: Cluster, topics: list[Topic]) -> None:
    freeing = [topic for topic in topics if topic.settings.get("keep_acked_ms") in (0, 5000) and topic["deduplication_window_ms"] <= 30000]
    if not wait_until(lambda: not unfreed_replicas(cluster, freeing), 70):
        cluster.findings.add("not_freed", "the cluster", str(unfreed_replicas(cluster, freeing)))
    partitions = [partition for topic in topics for partition in cluster.call("GET", topic.path).body["partition_stats"]]
    cluster.findings.activity["partitions freed"] = sum(partition["oldest_offset"] > 0 for partition in partitions)


def unfreed_replicas(cluster: Cluster, topics: list[Topic]) -> dict[str, int]:
    """Returns the directories of the replicas that keep too much, with their sizes."""
    disks = [disk for node in cluster.members for disk in node.disks]
    replicas = [Path(path) for topic in topics for disk in disks for path in glob.glob(f"{glob.escape(str(disk))}/topics/{topic.name}/p*")]
    sizes = {str(replica.relative_to(cluster.directory)): segment_bytes(replica) for replica in replicas}
    return {replica: size for replica, size in sizes.items() if size > UNFREED_BYTES_MAX}


def segment_bytes(replica: Path) -> int:
    total = 0
    for name in glob.glob("*.log", root_dir=replica):
        with suppress(OSError):  # the node may delete it at any time
            total += (replica / name).stat().st_size
    return total


def check_command(cluster: Cluster, command: str, *options: str) -> None:
    """Checks that `narad cluster COMMAND` comes to succeed."""
    if not wait_until(lambda: cluster.run_command("cluster", command, *options)[0] == 0, 10, pause=2.25):
        _, output = cluster.run_command("cluster", command, *options)
        cluster.findings.add(command, "the cluster", " ".join(output.split()))
