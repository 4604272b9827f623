"""Floating addresses: their Services, their holders, and a client."""

import contextlib
import json
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field

from cluster import CREDENTIALS, Cluster, objects
from machines import ENVIRONMENT, LAB, Machine, wait_until

from support.traffic import PROBE


@dataclass
class Answers:
    count: int = 0
    # When each failed request began, and its error.
    failures: list[tuple[float, str]] = field(default_factory=list)

    def failing_until(self, since: float) -> float:
        return max((start - since for start, _ in self.failures), default=0)


@contextlib.contextmanager
def client(machine: Machine, kind: str, address: str) -> Iterator[Answers]:
    """Asks ten times a second from a machine's network."""
    path, answers = LAB / "client.log", Answers()
    network = f"--net=/proc/{machine.pid}/ns/net"
    command = ["nsenter", network, sys.executable, PROBE, str(CREDENTIALS), "client", f"{kind}@{address}"]
    with open(path, "wb") as output:
        probe = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output, env=ENVIRONMENT)
    try:
        wait_until("the client's first answers", lambda: path.read_text().count("\n") > 10)
        yield answers
        ended = path.read_text().count("\n")
        wait_until("its last ones", lambda: path.read_text().count("\n") > ended + 40)
    finally:
        probe.communicate()
    for line in path.read_text().splitlines():
        _, start, _, error = line.split(" ", 3)
        answers.count += 1
        if error:
            answers.failures.append((float(start), error))


def holders(cluster: Cluster, address: str) -> list[Machine]:
    found = []
    for machine in cluster.machines:
        with contextlib.suppress(OSError), open(f"/proc/{machine.pid}/net/fib_trie") as table:
            if f" {address}\n" in table.read():
                found.append(machine)
    return found


def holder(cluster: Cluster, address: str, but: Machine | None = None) -> Machine:
    others = wait_until("a holder", lambda: [each for each in holders(cluster, address) if each is not but], 30)
    return others[0]


def balanced(name: str, port: int, **more: str) -> str:
    spec = {"type": "LoadBalancer", "selector": {"app": "web"}, "ports": [{"port": port, "targetPort": 80}], **more}
    return json.dumps({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec})


def ingress(asked: Machine) -> dict[str, list[str]]:
    return {
        each["metadata"]["name"]: [entry["ip"] for entry in each["status"]["loadBalancer"].get("ingress", [])]
        for each in objects(asked, "services")
    }
