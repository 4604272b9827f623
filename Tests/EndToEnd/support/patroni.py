"""The database of the page PostgreSQL: its image, its state, and a client that writes all the time."""

import base64
import itertools
import json
import shutil
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from cluster import Cluster, objects, ready_condition
from machines import ENVIRONMENT, LAB, LabError, Machine, wait_until
from registry import add_image

from support import bank, reader
from support.layers import PYTHON, copy_files, libraries, python_layer

PACKAGES = LAB / "patroni"
PROGRAMS = "postgres initdb pg_ctl psql pg_basebackup pg_controldata pg_isready pg_rewind pg_waldump".split()
KUBECTL = "muster kubectl --namespace db"
ADDRESS = "10.0.0.220"
COMMITS = LAB / "commits"


def add_patroni_image() -> None:
    root = LAB / "patroni-image"
    bank.gather_databases(root, PROGRAMS, user=999)
    shutil.copytree(PACKAGES, root / "usr/lib/python3/dist-packages")
    copy_files(root, [path for path in libraries(PACKAGES.glob("*/*.so")) if PACKAGES not in path.parents])
    for program in "patroni", "patronictl":
        shutil.copy(PACKAGES / "bin" / program, root / "bin")
    add_image("patroni:4", [python_layer(), root])


def deploy(cluster: Cluster) -> None:
    """Follows the page unless the cluster has the database, and gives the client on the test host an address."""
    server = cluster.machines[0]
    if not server.shell(f"{KUBECTL} get service outside --ignore-not-found"):
        add_patroni_image()
        reader.follow("Tasks/PostgreSQL", "Set up Patroni")
        query(server, "create table numbers (number bigint primary key)")
        cluster.type(server, f"muster set load-balancer-pool={ADDRESS}")
        cluster.type(server, f"{KUBECTL} expose service postgres --name outside --type LoadBalancer")
    wait_until_whole(server)
    for machine in cluster.machines:
        machine.sync()


def primary(server: Machine) -> str:
    """Returns the pod that holds Patroni's lock."""
    holder = f"{KUBECTL} get configmap postgres-leader --output jsonpath='{{.metadata.annotations.leader}}'"
    return wait_until("a primary", lambda: server.shell(holder), pause=1)


def places(server: Machine) -> dict[str, str]:
    """Returns the machine of each pod."""
    return {pod["metadata"]["name"]: pod["spec"]["nodeName"] for pod in objects(server, "pods --namespace db")}


def query(server: Machine, statement: str) -> list[str]:
    psql = "psql --quiet --tuples-only --no-align -v ON_ERROR_STOP=1"
    return server.shell(f"{KUBECTL} exec -i {primary(server)} -- {psql}", stdin=statement).split()


def wait_until_whole(server: Machine) -> None:
    """Waits until all pods are ready, and Patroni counts both replicas for its quorum."""

    def is_whole() -> bool:
        ready = [ready_condition(pod).get("status") for pod in objects(server, "pods --namespace db")]
        if ready != ["True"] * 3:
            raise LabError(f"the pods are ready: {ready}")
        return query(server, "select sync_state from pg_stat_replication") == ["quorum"] * 2

    wait_until("a primary with two replicas", is_whole, seconds=300, pause=3)


def switch_over(server: Machine, pod: str) -> None:
    if primary(server) != pod:
        server.shell(f"{KUBECTL} exec {pod} -- patronictl switchover --force --candidate {pod}")
        wait_until(f"{pod} to be the primary", lambda: primary(server) == pod, pause=1)
        wait_until_whole(server)


@dataclass(frozen=True)
class Commit:
    number: int
    time: float
    # PostgreSQL begins a new timeline at each promotion.
    timeline: int
    pod: str


class Writer:
    """Inserts five rows a second from the test host, from its creation until `stop`."""

    def __init__(self, server: Machine) -> None:
        secret = json.loads(server.shell(f"{KUBECTL} get secret postgres --output json"))
        password = base64.b64decode(secret["data"]["password"]).decode()
        program = str(Path(__file__).with_name("row_writer.py"))
        with open(COMMITS, "wb") as output:
            self._process = subprocess.Popen(
                [*Machine("desk").enter(), str(PYTHON), program, ADDRESS, str(time.time_ns())],
                stdin=subprocess.PIPE,
                stdout=output,
                env=ENVIRONMENT | {"PGPASSWORD": password, "PYTHONPATH": str(PACKAGES)},
            )

    def stop(self) -> None:
        self._process.kill()
        self._process.communicate()

    def commits(self, since: float = 0) -> list[Commit]:
        rows = map(str.split, COMMITS.read_text().split("\n")[:-1])
        found = [Commit(int(number), float(moment), int(timeline), pod) for number, moment, timeline, pod in rows]
        return [commit for commit in found if commit.time >= since]

    def next_commit(self) -> Commit:
        now = time.monotonic()
        return wait_until("a commit", lambda: self.commits(since=now), seconds=300, pause=0.5)[0]

    def longest_gap(self, since: float) -> float:
        return max(later.time - earlier.time for earlier, later in itertools.pairwise(self.commits(since)))

    def promotions(self, since: float) -> list[tuple[Commit, Commit]]:
        """Returns the last commit of each primary that was replaced, with the first of its successor."""
        return [pair for pair in itertools.pairwise(self.commits(since)) if pair[0].timeline != pair[1].timeline]

    def require_rows(self, server: Machine, until: float = float("inf")) -> None:
        committed = {commit.number for commit in self.commits() if commit.time < until}
        lost = committed - set(map(int, query(server, "select number from numbers")))
        if lost or not committed:
            raise LabError(f"{len(lost)} of {len(committed)} committed rows are lost")
        print(f"holds: the database has all {len(committed)} committed rows")
