"""Checks real nodes against a model of the manual, with the settings and operations that one seed draws. Start it with .ci/swarm."""

import argparse
import os
import random
import shutil
import signal
import subprocess
import sys
import threading
import time
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from pathlib import Path

from client import OPTIONAL_OPERATIONS, run_client
from cluster import Cluster, announce
from cluster_operator import DISK_MIB, LEVELS, OPTIONAL_ACTIONS, Operator
from family import FEATURES, SETTINGS, Family, Plan
from final_checks import run_final_checks
from findings import CannotContinueError, Findings
from timing import now, wait_until


def parse_arguments() -> argparse.Namespace:
    def names(text: str) -> set[str]:
        return set(text.split(","))

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("directory", type=Path, help="its subdirectory for this seed is replaced, and kept if the run fails")
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--level", choices=LEVELS, help="what the operator does; by default, the seed selects any level but full")
    parser.add_argument("--nodes", type=int, choices=[1, 3], default=3)
    parser.add_argument("--families", type=int, default=16)
    parser.add_argument("--seconds", type=int, default=60, help="how long the clients work before they drain their topics")
    parser.add_argument("--always", type=names, default=set(), metavar="NAME,...", help="features, settings and operations of every family")
    parser.add_argument("--without", type=names, default=set(), metavar="NAME,...", help="those of no family, or optional operator actions")
    arguments = parser.parse_args()
    arguments.level = arguments.level or ["kills", "calm", "planned"][arguments.seed % 3]
    choices = {*FEATURES, *SETTINGS, *OPTIONAL_OPERATIONS}
    for given, known in ((arguments.always, choices), (arguments.without, choices | set(OPTIONAL_ACTIONS))):
        if unknown := given - known:
            parser.error(f"unknown name {min(unknown)!r}; the names are: {', '.join(sorted(known))}")
    if arguments.level == "full" and os.geteuid() != 0:
        parser.error("the level full needs root, to mount file systems")
    return arguments


def mount_small_disks(cluster: Cluster, cleanup: ExitStack) -> None:
    for node in cluster.members:
        disk = node.disks[0]
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "tmpfs", disk], check=True)
        cleanup.callback(subprocess.call, ["umount", str(disk)])


def kill_nodes(cluster: Cluster) -> None:
    for node in cluster.all_nodes:
        node.kill()


def run(cluster: Cluster, operator: Operator, arguments: argparse.Namespace) -> None:
    cluster.start(cluster.members)
    plan = Plan(arguments.seed, now() + arguments.seconds, operator.actions, arguments.always, arguments.without)
    families = [Family(cluster, plan, number, list(OPTIONAL_OPERATIONS)) for number in range(arguments.families)]
    clients = [threading.Thread(target=run_client, args=[family], name=family.name, daemon=True) for family in families]
    for client in clients:
        client.start()
    time.sleep(3)
    operator.run(plan.deadline)
    if not wait_until(lambda: not any(client.is_alive() for client in clients), 150):
        raise CannotContinueError("the clients do not finish")
    announce("the clients have finished")
    run_final_checks(cluster, operator, families)


def main() -> int:
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(3))  # so that the cleanup runs
    directory = arguments.directory.resolve() / f"seed-{arguments.seed}"
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    findings, rng = Findings(), random.Random(f"{arguments.seed} cluster")
    cluster = Cluster(arguments.binary.resolve(), directory, arguments.nodes, rng, findings)
    operator = Operator(cluster, arguments.level, arguments.without, rng)
    start = datetime.now(UTC) - timedelta(seconds=now())
    print(f"seed {arguments.seed}, level {arguments.level}, in {directory}; time 0 is {start:%T.%f} UTC", flush=True)
    with ExitStack() as cleanup:
        if arguments.level == "full":
            mount_small_disks(cluster, cleanup)
        cleanup.callback(kill_nodes, cluster)
        try:
            run(cluster, operator, arguments)
        except CannotContinueError as error:
            findings.add("stopped", "the cluster", str(error))
    if errors := [line for node in cluster.all_nodes for line in node.logged_errors()]:
        print(f"{len(errors)} errors were logged, such as: {errors[0][:400]}")
    findings.print_summary()
    if findings.kinds:
        return 1
    shutil.rmtree(directory)
    return 0


if __name__ == "__main__":
    sys.exit(main())
