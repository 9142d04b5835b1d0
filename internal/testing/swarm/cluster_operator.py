"""The operator, who restarts, kills, adds and removes nodes and fills their disks while the clients work."""

import math
import random
import signal
import time
from contextlib import suppress

from cluster import PROGRESS_SECONDS, Cluster, announce
from findings import CannotContinueError
from node import Node
from timing import now, wait_until

# The actions of each level. One that is listed more often is chosen more often.
LEVELS = {
    "calm": [],
    "planned": ["restart"] * 2,
    "kills": ["restart"] + ["kill"] * 3,
    "full": ["fill_disks"] * 3 + ["restart"],
}
# Half of the runs at the levels `planned` and `kills` also have each of these.
OPTIONAL_ACTIONS = ("restart_all", "join_or_leave")
DISK_MIB = 256  # the size of each node's first disk at the level `full`
DECOMMISSIONED_STATUS = 77


class Operator:
    def __init__(self, cluster: Cluster, level: str, without: set[str], rng: random.Random) -> None:
        self.cluster = cluster
        self.rng = rng
        self.leaving: Node | None = None
        possible = OPTIONAL_ACTIONS if len(cluster.members) > 1 else ("restart_all",)
        optional = [action for action in possible if rng.random() < 0.5 and action not in without]
        self.actions = LEVELS[level] + (optional if level in ("planned", "kills") else [])

    def run(self, deadline: float) -> None:
        perform = {
            "restart": lambda: self.restart_one(signal.SIGTERM),
            "kill": lambda: self.restart_one(signal.SIGKILL),
            "restart_all": self.restart_all,
            "join_or_leave": self.join_or_leave,
            "fill_disks": self.fill_disks,
        }
        while now() < deadline:
            time.sleep(self.rng.uniform(2, 7))
            self.finish_decommission()
            for node in self.cluster.members:
                if node.serving and node.process.poll() is not None:
                    raise CannotContinueError(f"{node.id} has exited with {node.process.returncode}")
            wait_until(lambda: not self.cluster.stalled_waits, PROGRESS_SECONDS)
            if self.actions and now() < deadline:
                action = self.rng.choice(self.actions)
                self.cluster.findings.activity[action] += 1
                perform[action]()

    def restart_one(self, how: signal.Signals) -> None:
        if not self.leaving:
            self._restart([self.rng.choice(self.cluster.members)], how)

    def restart_all(self) -> None:
        if not self.leaving:
            self._restart(self.cluster.members, signal.SIGTERM)

    def _restart(self, nodes: list[Node], how: signal.Signals) -> None:
        self.cluster.stop(nodes, how)
        time.sleep(self.rng.choice([0, 0, 1, 4]))
        self.cluster.start(nodes)
        announce("ready")
        time.sleep(1.5)
        if not wait_until(self.cluster.is_in_sync, 40, pause=1.75):
            self.cluster.findings.add("not_in_sync", "the cluster", "40 s after a restart")

    def fill_disks(self) -> None:
        """Takes all the space of one node or of all nodes for a while. One of them may restart meanwhile."""
        cluster = self.cluster
        nodes = self.rng.choice([cluster.members, [self.rng.choice(cluster.members)]])
        cluster.healthy_since = math.inf
        announce(f"the disks of {[node.id for node in nodes]} are full")
        cluster.disruptions.crashes += [now() + second for second in range(20)]  # a full disk can cause a failover at any time
        fillers = [node.disks[0] / "filler" for node in nodes]
        for path in fillers:
            with path.open("wb", buffering=0) as filler, suppress(OSError):
                for _ in range(DISK_MIB + 1):
                    filler.write(bytes(1 << 20))
        time.sleep(self.rng.uniform(4, 10))
        if self.rng.random() < 0.4:
            restarted = [self.rng.choice(nodes)]
            cluster.stop(restarted)
            cluster.start(restarted)
            cluster.healthy_since = math.inf
            time.sleep(3)
        for path in fillers:
            path.unlink()
        announce("the disks have free space again")
        time.sleep(8)
        cluster.healthy_since = now()

    def join_or_leave(self) -> None:
        """Adds a fourth member, or starts to decommission one of four."""
        if len(self.cluster.members) == 3:
            node = self.cluster.add_node()
            announce(f"{node.id} joins")
            self.cluster.start([node])
        elif not self.leaving:
            node = self.rng.choice(self.cluster.members)
            if self.cluster.call("POST", f"/v1/cluster/members/{node.id}/decommission").status == 204:
                announce(f"{node.id} is decommissioned")
                self.leaving = node
                node.serving = False

    def finish_decommission(self) -> bool:
        """Removes the decommissioned node if it has exited. Returns false while it still runs."""
        if self.leaving and self.leaving.process.poll() is not None:
            announce(f"{self.leaving.id} has left")
            self.cluster.expect_exit(self.leaving, DECOMMISSIONED_STATUS)
            self.cluster.members.remove(self.leaving)
            self.leaving = None
        return not self.leaving
