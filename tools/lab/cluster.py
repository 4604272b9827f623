"""A cluster in the lab: forming it, its pod network, its application, and what Kubernetes says of it."""

import base64
import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

from machines import LAB, TOOLS, LabError, Machine, binaries, machines, wait_until, write
from registry import add_image

# An object of Kubernetes.
Object = dict[str, Any]
CREDENTIALS = LAB / "credentials"


def add_images() -> None:
    busybox = Path("/bin/busybox")
    add_image("registry.k8s.io/pause:3.6", [busybox], cmd=["sleep", "2147483647"])
    add_image("busybox:lab", [busybox])
    manifest = (TOOLS.parent / "package-files/dns.yaml").read_text()
    add_image(re.findall(r"image: (\S+)", manifest)[0], [(binaries() / "coredns").resolve()])


def objects(asked: Machine, what: str) -> list[Object]:
    items: list[Object] = json.loads(asked.shell(f"muster kubectl get {what} -o json --request-timeout 10s"))["items"]
    return items


def ready_condition(item: Object) -> Object:
    """Returns the condition Ready of a Node or a pod; it is empty if there is none."""
    return next((each for each in item["status"].get("conditions", []) if each["type"] == "Ready"), {})


def route_pods() -> None:
    """Gives the pods of machine nK the range 10.244.K.0/24, and routes between the machines."""
    ranges = {machine.name: f"10.244.{machine.name[1:]}.0/24" for machine in machines()}
    for machine in filter(lambda machine: machine.pid, machines()):
        own = ranges[machine.name]
        addresses = {"type": "host-local", "subnet": own, "dataDir": "/run/cni/networks"}
        plugins = [
            {"type": "bridge", "bridge": "cni0", "isDefaultGateway": True, "hairpinMode": True, "ipam": addresses},
            {"type": "portmap", "capabilities": {"portMappings": True}},
        ]
        rule = f"POSTROUTING -t nat -s {own} ! -d 10.244.0.0/16 -j MASQUERADE"
        script = [f"iptables -C {rule} 2>/dev/null || iptables -A {rule}"]
        for name, pods in ranges.items():
            if pods != own:
                script.append(f"ip route replace {pods} via {Machine(name).address}")
        write(machine.path("/etc/pod-network"), "\n".join(script) + "\n")
        network = {"cniVersion": "0.4.0", "name": "lab", "plugins": plugins}
        write(machine.path("/etc/cni/net.d/10-lab.conflist"), json.dumps(network))
        machine.shell("systemctl restart pod-network")


class Cluster:
    """The control-plane nodes n1, n2 and n3, and the worker n4."""

    def __init__(self, show: Callable[[str], None]) -> None:
        """`show` gets what a person who watches wants to read."""
        self.machines = [Machine(f"n{number}") for number in range(1, 5)]
        self.servers = self.machines[:3]
        self.show = show

    def type(self, machine: Machine, command: str) -> str:
        """Runs a command as an operator would."""
        self.show(f"{machine.name}$ {command}")
        output = machine.shell(f"{command} 2>&1")
        self.show(output)
        return output

    def witness(self, of: Machine) -> Machine:
        """Returns another control-plane node."""
        return next(machine for machine in self.servers if machine.name != of.name)

    def join(self, machine: Machine) -> None:
        invitation = self.witness(machine).shell("muster add-node --format short").splitlines()[0]
        role = "" if machine in self.servers else " --worker"
        # The invitation is a secret, so it is no argument.
        self.show(f"{machine.name}$ muster join ...{role}")
        self.show(machine.shell(f"muster join -{role} 2>&1", stdin=invitation.split()[-1]))

    def form(self, before_network: Callable[[], None]) -> None:
        """Steps 2 and 3 of "Run Kubernetes", and the application."""
        first = self.machines[0]
        for machine in self.machines[1:]:
            self.join(machine)
        before_network()
        route_pods()
        self.type(first, "muster kubectl apply -f /usr/share/doc/muster/examples/dns.yaml")
        write(first.path("/root/web.yaml"), (TOOLS / "web.yaml").read_text())
        self.type(first, "muster kubectl apply -f /root/web.yaml")
        self.save_credentials()

    def save_credentials(self) -> None:
        """Gives the probes the administrator's certificate."""
        kubeconfig = self.machines[0].shell("muster config")

        def part(key: str) -> str:
            return base64.b64decode(re.findall(rf"{key}-data: (\S+)", kubeconfig)[0]).decode().strip() + "\n"

        CREDENTIALS.mkdir(mode=0o700, exist_ok=True)
        (CREDENTIALS / "client.pem").touch(mode=0o600)
        write(CREDENTIALS / "client.pem", part("client-certificate") + part("client-key"))
        write(CREDENTIALS / "ca.crt", part("certificate-authority"))

    def wait_until_whole(self, asked: Machine) -> None:
        """Waits until muster is healthy, and every Node, API server and pod serves."""

        def is_whole() -> bool:
            items = objects(asked, "nodes,pods,endpointslices --all-namespaces")
            slices = [item for item in items if item["kind"] == "EndpointSlice"]
            found = {
                "Nodes and pods": sum(
                    ready_condition(item).get("status") == "True" and "deletionTimestamp" not in item["metadata"]
                    for item in items
                    if item not in slices
                ),
                "endpoints": sum(each["conditions"]["ready"] for item in slices for each in item["endpoints"] or []),
            }
            # Each machine has a Node and a web pod, each server also DNS and an API server.
            wanted = {"Nodes and pods": 4 + 4 + 3, "endpoints": 4 + 3 + 3}
            if found != wanted:
                raise LabError(f"ready: {found}; wanted: {wanted}")
            asked.shell("muster health")
            return True

        wait_until("a whole cluster", is_whole, seconds=240, pause=2)
