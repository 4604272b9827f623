"""What must hold while muster is upgraded, and afterwards."""

import contextlib
from collections.abc import Iterator

from cluster import Cluster, objects
from machines import Machine

from support.checks import expect, require
from support.nodes import METRICS
from support.traffic import KINDS, Traffic


def expect_version(machine: Machine, version: str) -> None:
    expect(f"the agent of {machine.name} runs {version}", machine, METRICS, f'version="{version}"')


def containers(cluster: Cluster) -> set[str]:
    """Returns the containers that Kubernetes reports, and their processes, since a report may be late."""
    found = set()
    for pod in objects(cluster.machines[0], "pods --all-namespaces"):
        name, uid = pod["metadata"]["name"], pod["metadata"]["uid"]
        for status in pod["status"]["containerStatuses"]:
            found.add(f"{name} {uid}: {status['containerID']} after {status['restartCount']} restarts")
    for machine in cluster.machines:
        processes = machine.shell("pgrep --list-full --parent $(pgrep --delimiter , containerd-shim)")
        found.update(f"{machine.name}: {process}" for process in processes.splitlines())
    return found


@contextlib.contextmanager
def application_serves(cluster: Cluster) -> Iterator[None]:
    """Judges the requests to the application and to DNS meanwhile. Calls of the API are only counted."""
    traffic = Traffic(cluster.machines, cluster.machines[0])
    try:
        yield
    finally:
        requests = traffic.stop()
    failed = [each for each in requests if each.error]
    for kind in KINDS:
        total = sum(each.kind == kind for each in requests)
        require(f"there were requests of the kind {kind}", total > 0)
        print(f"{kind}: {sum(each.kind == kind for each in failed)} of {total} requests failed")
    unexpected = [each for each in failed if each.kind in ("web", "dns")]
    require(f"no request to the application or to DNS fails {unexpected}", not unexpected)
