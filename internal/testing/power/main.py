"""Cuts the power of three-node clusters under load. Start it with .ci/power-cuts."""

import argparse
import random
import shutil
import time
from contextlib import ExitStack
from pathlib import Path

from disk import FILE_SYSTEMS, Disk
from node import Node, free_ports, wait_for
from workload import Workload

NAMES = ("n1", "n2", "n3")
ROUNDS_PER_CLUSTER = 8


def cut(nodes: list[Node], when: str) -> None:
    print(f"cut of {', '.join(node.name for node in nodes)} {when}", flush=True)
    for node in nodes:
        node.freeze()
    for node in nodes:
        if random.random() < 0.4:
            node.disk.write_some_pages()
        node.disk.shut_down()
    for node in nodes:
        node.kill()
        node.disk.unmount()
        node.disk.mount()


def start(nodes: list[Node]) -> None:
    for node in nodes:
        node.start()


def pause() -> None:
    """Sleeps for up to two seconds, and often for much less."""
    time.sleep(2 * random.random() ** 2)


def run_round(victims: list[Node]) -> int:
    """Returns the number of padded files that the cut has left."""
    pause()
    when = random.choice(["under load", "under load", "after a kill", "in a restart"])
    if when == "after a kill":  # the next process reads data that was never synced
        for node in victims:
            node.check_running()
            node.kill()
    if when == "in a restart":
        cut(victims, "under load")
    if when != "under load":
        start(victims)
        pause()
    cut(victims, when)
    for node in victims:
        node.check_files()
    padded = sum(node.padded_files() for node in victims)
    start(victims)
    return padded


def run_cluster(binary: Path, kind: str, directory: Path, deadline: float) -> None:
    disks = [Disk(directory / name, kind) for name in NAMES]
    disks[0].check_that_cuts_work()
    ports = free_ports(2 * len(NAMES))
    peer_ports = {name: ports.pop() for name in NAMES}
    nodes = [Node(binary, disk, ports.pop(), peer_ports) for disk in disks]
    workload = Workload(nodes)

    def await_nodes() -> None:
        for node in nodes:
            wait_for(f"{node.name} to be ready", node.is_ready)

    with ExitStack() as cleanup:
        cleanup.callback(workload.stop)
        for node in nodes:
            cleanup.callback(node.kill)
        pause()
        victims = random.sample(nodes, random.randint(1, 3))
        cut(victims, "in the first start")
        start(victims)
        await_nodes()
        workload.start()
        workload.await_progress()
        padded = 0
        is_whole = False
        for number in range(ROUNDS_PER_CLUSTER):
            padded += run_round(nodes if number % 2 == 0 else random.sample(nodes, random.randint(1, 2)))
            await_nodes()
            workload.await_progress()
            if time.monotonic() > deadline:
                break
        else:
            is_whole = True
            if padded == 0:
                raise RuntimeError("no cut has hit a padded file")
        messages = workload.finish()
        if is_whole and workload.stragglers == 0:
            raise RuntimeError("freeing has left no stuck job behind")
        wait_for("a comparison of all replicas", nodes[0].verify_replicas)
    print(
        f"{kind}: all {messages} confirmed messages were delivered;",
        f"{workload.moves} moves, {workload.stragglers} stragglers, {len(workload.statuses)} other topics, {padded} padded files",
        flush=True,
    )
    for disk in disks:
        disk.unmount()
        disk.image.unlink()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("kind", choices=FILE_SYSTEMS)
    parser.add_argument("directory", type=Path, help="its subdirectory for this kind is replaced")
    parser.add_argument("--seconds", type=float, required=True)
    arguments = parser.parse_args()
    deadline = time.monotonic() + arguments.seconds
    directory = arguments.directory / arguments.kind
    while True:
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir(parents=True)
        run_cluster(arguments.binary, arguments.kind, directory, deadline)
        if time.monotonic() > deadline:
            return


if __name__ == "__main__":
    main()
