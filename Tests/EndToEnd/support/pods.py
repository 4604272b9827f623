"""Single pods, and connections from their networks."""

import json

from cluster import Object
from machines import LabError, Machine

SERVE = "exec /busybox httpd -f -p 80 -h /etc"


def pod(name: str, app: str, node: str, script: str = SERVE) -> Object:
    container = {
        "name": "main",
        "image": "busybox:lab",
        "args": ["sh", "-c", script],
        "ports": [{"name": "http", "containerPort": 80}],
    }
    spec = {"nodeName": node, "terminationGracePeriodSeconds": 0, "containers": [container]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": app}}, "spec": spec}


def in_pod(machine: Machine, name: str) -> str:
    """Returns the words that run a command of the machine in a pod's network, which needs no agent."""
    files = machine.shell(f"grep --files-with-matches '\"K8S_POD_NAME\",\"{name}\"' /var/lib/cni/results/*").split()
    for file in files:
        interfaces = json.loads(machine.path(file).read_text())["result"]["interfaces"]
        namespace = next(each["sandbox"] for each in interfaces if "sandbox" in each)
        if machine.shell(f"[ ! -e {namespace} ] || echo there"):
            return f"nsenter --net={namespace}"
    raise LabError(f"{name} has no network on {machine.name}")


def address(machine: Machine, name: str) -> str:
    return machine.shell(f"{in_pod(machine, name)} hostname -I").split()[0]


def reaches(machine: Machine, name: str, target: str) -> bool:
    curl = f"curl --silent --max-time 2 --output /dev/null --write-out '%{{http_code}}' {target}"
    return machine.shell(f"{in_pod(machine, name)} {curl} || true") != "000"
