"""A cluster in the lab: forming it, its application, and what Kubernetes says of it."""

import base64
import json
import re
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import mirror
from machines import DESK, LAB, TOOLS, LabError, Machine, binaries, wait_until, write
from networks import PLAIN, Network
from registry import add_image

# An object of Kubernetes.
Object = dict[str, Any]
CREDENTIALS = LAB / "credentials"


def stock_desk() -> str:
    """Fills the registry and the mirror, and returns the release of Kubernetes."""
    add_image("busybox:lab", [Path("/bin/busybox")])
    return mirror.add_release(binaries())


def objects(asked: Machine, what: str) -> list[Object]:
    items: list[Object] = json.loads(asked.shell(f"muster kubectl get {what} -o json --request-timeout 10s"))["items"]
    return items


def ready_condition(item: Object) -> Object:
    """Returns the condition Ready of a Node or a pod; it is empty if there is none."""
    return next((each for each in item["status"].get("conditions", []) if each["type"] == "Ready"), {})


@dataclass(frozen=True)
class Shape:
    """The names of a cluster's machines, and further options of `muster init`."""

    servers: tuple[str, ...]
    workers: tuple[str, ...] = ()
    options: str = ""


SINGLE = Shape(servers=("n1",))
PAIR = Shape(servers=("n1",), workers=("n4",))
DUAL_STACK = replace(
    PAIR, options="--pod-range 10.244.0.0/16,fd00:10:244::/56 --service-range 10.96.0.0/16,fd00:10:96::/112"
)
TWO_WORKERS = Shape(servers=("n1",), workers=("n2", "n4"))
SERVERS = Shape(servers=("n1", "n2", "n3"))
FULL = Shape(servers=("n1", "n2", "n3"), workers=("n4",))


class Cluster:
    """The machines of a shape, the control-plane nodes first."""

    def __init__(self, show: Callable[[str], None], shape: Shape = FULL, network: Network = PLAIN) -> None:
        """`show` gets what a person who watches wants to read."""
        self.servers = [Machine(name) for name in shape.servers]
        self.workers = [Machine(name) for name in shape.workers]
        self.machines = self.servers + self.workers
        self.show = show
        self.shape = shape
        self.network = network

    @property
    def worker(self) -> Machine:
        """The worker n4."""
        return self.workers[-1]

    def type(self, machine: Machine, command: str) -> str:
        """Runs a command as an operator would."""
        self.show(f"{machine.name}$ {command}")
        output = machine.shell(f"{command} 2>&1")
        self.show(output)
        return output

    def witness(self, of: Machine) -> Machine:
        """Returns another control-plane node."""
        return next(machine for machine in self.servers if machine.name != of.name)

    def join(self, machine: Machine, options: str = "") -> str:
        invitation = self.witness(machine).shell("muster add-node --format short").splitlines()[0]
        words = ["" if machine in self.servers else "--worker", self.network.address_options(machine), options]
        role = "".join(f" {word}" for word in words if word)
        # The invitation is a secret, so it is no argument.
        self.show(f"{machine.name}$ muster join ...{role}")
        output = machine.shell(f"muster join -{role} 2>&1", stdin=invitation.split()[-1])
        self.show(output)
        return output

    def found(self, release: str) -> None:
        """Begins the cluster on its first machine."""
        first = self.machines[0]
        init = f"muster init --version {release} --from {mirror.ADDRESS}"
        self.type(first, " ".join(filter(None, [init, self.network.address_options(first), self.shape.options])))
        self.type(first, f"muster set registry.docker.io=http://{DESK}:5000")

    def form(self, release: str, first_pod: Callable[[Machine, Machine, float], float] | None = None) -> None:
        """The steps of "Run Kubernetes", and the application. `first_pod` measures when a machine runs one."""
        first, start = self.machines[0], time.monotonic()
        self.found(release)
        if first_pod:
            print(f"from init to a pod that has resolved a name: {first_pod(first, first, start):.1f} s")
        for machine in self.machines[1:]:
            start = time.monotonic()
            self.join(machine)
            if first_pod:
                seconds = first_pod(first, machine, start)
                print(f"from the join of {machine.name} to such a pod there: {seconds:.1f} s")
        web = (TOOLS / "web.yaml").read_text().replace("replicas: 4", f"replicas: {len(self.machines)}")
        write(first.path("/root/web.yaml"), web)
        self.type(first, "muster kubectl apply -f /root/web.yaml")
        self.save_credentials()

    def save_credentials(self) -> None:
        """Gives the probes the server's own certificate, which no revocation or restore ends."""
        kubeconfig = self.machines[0].shell("cat /var/lib/muster/kubeconfig")

        def part(key: str) -> str:
            return base64.b64decode(re.findall(rf"{key}-data: (\S+)", kubeconfig)[0]).decode().strip() + "\n"

        CREDENTIALS.mkdir(mode=0o700, exist_ok=True)
        (CREDENTIALS / "client.pem").touch(mode=0o600)
        write(CREDENTIALS / "client.pem", part("client-certificate") + part("client-key"))
        write(CREDENTIALS / "ca.crt", part("certificate-authority"))

    def wait_until_whole(self, asked: Machine, more_pods: int = 0, more_endpoints: int = 0) -> None:
        """Waits until muster is healthy, and every Node, API server and pod serves."""

        def is_whole() -> bool:
            # The tests with the databases of bank.yaml leave them running, and check them themselves.
            selector = "app notin (postgres, sqlite, stand-in)"
            items = objects(asked, f"nodes,pods,endpointslices --all-namespaces -l '{selector}'")
            slices = [item for item in items if item["kind"] == "EndpointSlice"]
            found = {
                "Nodes and pods": sum(
                    ready_condition(item).get("status") == "True" and "deletionTimestamp" not in item["metadata"]
                    for item in items
                    if item not in slices
                ),
                "endpoints": sum(each["conditions"]["ready"] for item in slices for each in item["endpoints"] or []),
            }
            # Each machine has a Node, a web pod and DNS, each server also an API server.
            wanted = {
                "Nodes and pods": 2 * len(self.machines) + more_pods,
                "endpoints": 2 * len(self.machines) + len(self.servers) + more_endpoints,
            }
            if found != wanted:
                raise LabError(f"ready: {found}; wanted: {wanted}")
            asked.shell("muster health")
            return True

        wait_until("a whole cluster", is_whole, seconds=240, pause=2)
