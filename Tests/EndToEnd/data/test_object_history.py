"""Every control-plane node shows the objects as they were, through faults, or says that it cannot."""

import json
import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest
from cluster import FULL, SERVERS, Cluster
from machines import LabError, Machine, wait_until
from support.checks import expect, refused
from support.history import add_widgets, now
from support.nodes import leader

# Only the writers change these, so they are at rest while the writers wait.
OWN_KINDS = "get configmaps,secrets,widgets -n past --selector by=writer -o json"
# Controllers and kubelets change these at any time, so a revision names their moment.
PODS = "get --raw /api/v1/namespaces/past/pods"
DEPLOYMENT = "create deployment churn -n past --image busybox:lab -- httpd -f"
FOLDER = "/var/lib/muster/history"


@dataclass
class Moment:
    at: str
    command: str
    items: object


def change(machine: Machine, draw: random.Random) -> None:
    """Makes, edits or deletes an object. That may fail while an agent is away."""
    kind, name, value = draw.choice(["ConfigMap", "Secret", "Widget"]), f"o{draw.randrange(8)}", f"{draw.random()}"
    item = {
        "apiVersion": "lab.example/v1" if kind == "Widget" else "v1",
        "kind": kind,
        "metadata": {"name": name, "labels": {"by": "writer"}},
        {"ConfigMap": "data", "Secret": "stringData", "Widget": "spec"}[kind]: {"value": value},
    }
    scale = f"scale deployment churn --replicas {draw.randrange(4)}"
    words = draw.choices(["apply -f -", f"delete {kind} {name}", scale], [6, 2, 1])[0]
    machine.shell(f"muster kubectl -n past --request-timeout 10s {words} 2>&1 || true", stdin=json.dumps(item))


def items(machine: Machine, command: str) -> object:
    return json.loads(machine.shell(f"muster kubectl {command}"))["items"]


def take_moment(server: Machine, number: int, turn: threading.Lock) -> Moment:
    if number % 2:
        pods = json.loads(server.shell(f"muster kubectl {PODS}"))
        return Moment(f"revision:{pods['metadata']['resourceVersion']}", PODS, pods["items"])
    with turn:
        # The request of a writer whose API server lost its datastore may still be applied.
        before, at = items(server, OWN_KINDS), now()
        if items(server, OWN_KINDS) != before:
            raise LabError("a write was under way")
    return Moment(at, OWN_KINDS, before)


def take_moments(cluster: Cluster, count: int) -> list[Moment]:
    """Changes objects all the time, and kills the leader before every tenth moment."""
    server = cluster.machines[0]
    add_widgets(server)
    server.shell(f"muster kubectl create namespace past; muster kubectl {DEPLOYMENT}")
    draw, turn, stop = random.Random(1), threading.Lock(), threading.Event()

    def write() -> None:
        own = random.Random(2)
        while not stop.wait(0.01):
            with turn:
                change(own.choice(cluster.servers), own)

    moments: list[Moment] = []
    with ThreadPoolExecutor(1) as threads:
        writer = threads.submit(write)
        try:
            for number in range(count):
                if number % 10 == 5:
                    leader(cluster).shell("systemctl kill --signal KILL muster")
                time.sleep(draw.uniform(0, 2))
                moments.append(wait_until("a moment", lambda: take_moment(draw.choice(cluster.servers), number, turn)))  # noqa: B023
        finally:
            stop.set()
        writer.result()
    return moments


def compare(machine: Machine, chosen: list[Moment]) -> bool:
    for moment in chosen:
        if (found := items(machine, f"--at {moment.at} {moment.command}")) != moment.items:
            raise LabError(f"{machine.name} has at {moment.at}:\n{found}\nkubectl had:\n{moment.items}")
    return True


@pytest.mark.shape(SERVERS)
def test_kubectl_at(cluster: Cluster) -> None:
    """Under changes, compactions and killed leaders, --at returns what kubectl did, on each control-plane node."""
    server, count = cluster.machines[0], int(os.environ.get("MOMENTS", 12))
    cluster.type(server, "muster set kube-apiserver.etcd-compaction-interval=1m")
    moments = take_moments(cluster, count)
    first = next(each.at for each in moments if each.command == PODS).removeprefix("revision:")
    old = f"muster kubectl get --raw '/api/v1/namespaces/past/pods?resourceVersionMatch=Exact&resourceVersion={first}'"
    wait_until("a compaction", lambda: "too old" in server.shell(f"{old} 2>&1 || true"), seconds=300, pause=2)

    with ThreadPoolExecutor(3) as threads:
        list(threads.map(lambda machine: compare(machine, moments), cluster.servers))
    different = len({json.dumps(each.items) for each in moments})
    print(f"holds: {count} moments with {different} different answers, on each of 3 nodes")
    rows = json.loads(server.shell("muster history configmaps -n past --limit 100000 -o json"))["changes"]
    authors = [row["by"] for row in rows if row["name"].startswith("o")]
    assert set(authors) <= {"muster-admin", "unknown"} and authors.count("unknown") * 2 <= len(authors), (
        f"the authors are {authors}"
    )
    print(f"holds: {authors.count('muster-admin')} of {len(authors)} changes have their author, and none a wrong one")


@pytest.mark.shape(FULL)
def test_history_copies(cluster: Cluster) -> None:
    """The history of objects reaches a new member, is repaired from the others, and forgets a Secret everywhere."""
    server, newcomer = cluster.machines[0], cluster.worker
    moments = take_moments(cluster, 4)
    cluster.type(server, f"muster role {newcomer.name} control-plane")
    wait_until("the newcomer's archive", lambda: compare(newcomer, moments), pause=2)
    cluster.type(server, f"muster role {newcomer.name} worker")
    wait_until("the end of its archive", lambda: not newcomer.path(FOLDER).exists())
    print("holds: a new member fetches the archive, and a worker has none")
    for file in server.path(FOLDER).glob("*/*"):
        content = bytearray(file.read_bytes())
        content[-20] ^= 1
        file.write_bytes(content)
    wait_until("the repair", lambda: compare(server, moments), pause=2)
    print("holds: damaged files come back from the other nodes")
    refusals(cluster, moments[-2])


def refusals(cluster: Cluster, moment: Moment) -> None:
    server, other = cluster.servers[:2]
    refused("the past takes no writes", server, f"muster kubectl --at {moment.at} delete ns past", "Forbidden")
    refused("a time before the archive", server, "muster kubectl --at 30d get pods", "lies before the archive")
    server.shell("muster kubectl create secret generic leak -n past --from-literal key=swordfish")
    shown = f"muster kubectl --at {now()} get secret leak -n past -o yaml"
    server.shell("muster kubectl delete secret leak -n past")
    expect("a deleted Secret is shown", other, shown, "c3dvcmRmaXNo")
    cluster.type(server, "muster history forget secret/leak -n past")
    for machine in cluster.servers:
        refused(f"{machine.name} has forgotten it", machine, shown, "cannot be shown", "not found")
