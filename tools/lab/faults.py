"""What can happen to one machine, and what the others must not notice of it."""

import datetime
import time
from collections.abc import Callable
from dataclasses import dataclass, field

from cluster import Cluster, objects, ready_condition
from machines import LabError, Machine, wait_until
from traffic import KINDS, Request, Traffic, seconds_of_failure
from truth import expect

# The seconds for which API calls may fail after a fault that comes without warning.
FAILOVER_LIMIT = 5
# A kubelet renews its lease every 10 s, and its Node is NotReady after 50 s.
LEASE_LIMIT = 25
# The seconds in which all machines of a whole cluster have the rules of a new Service.
SERVICE_LIMIT = 10


class Scene:
    """One fault on one machine."""

    def __init__(self, cluster: Cluster, machine: Machine) -> None:
        self.cluster = cluster
        self.machine = machine
        self.witness = cluster.witness(machine)
        self.others = [other for other in cluster.machines if other is not machine]
        self.violations: set[str] = set()

    def type(self, command: str) -> str:
        return self.cluster.type(self.machine, command)

    def last(self, seconds: float) -> None:
        """Lets the fault go on, and watches the leases of the other Nodes meanwhile."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            time.sleep(min(left, 10))
            if left < 10:
                break
            for lease in objects(self.witness, "leases --namespace kube-node-lease"):
                name, renewed = lease["metadata"]["name"], lease["spec"]["renewTime"]
                age = time.time() - datetime.datetime.fromisoformat(renewed).timestamp()
                if name != self.machine.name and age > LEASE_LIMIT:
                    self.violations.add(f"the kubelet of {name} did not renew its lease for over {LEASE_LIMIT} s")

    def expect_one_failure(self) -> None:
        """muster names the machine that is away, once, and no other."""
        report = self.cluster.type(self.witness, "muster health 2>&1 || true")
        failures = [line for line in report.splitlines() if ": FAIL" in line]
        if len(failures) != 1 or self.machine.name not in failures[0]:
            self.violations.add(f"health reports {len(failures)} failures instead of one that names the machine")

    def expect_current_services(self) -> None:
        """No kube-proxy is left pausing between its attempts to reach an API server."""

        def lagging() -> list[str]:
            return [each.name for each in self.cluster.machines if "default/new" not in each.shell("iptables-save")]

        self.witness.shell("muster kubectl create service clusterip new --tcp 80")
        try:
            wait_until("the rules", lambda: not lagging(), seconds=SERVICE_LIMIT, pause=0.5)
        except LabError:
            self.violations.add(f"a new Service has no rules on {', '.join(lagging())} after {SERVICE_LIMIT} s")
        self.witness.shell("muster kubectl delete service new")

    def facts(self) -> dict[str, object]:
        """Returns what must stay as it is on the other machines."""
        facts: dict[str, object] = {}
        names = [other.name for other in self.others]
        for item in objects(self.witness, "nodes,pods,leases --all-namespaces"):
            name, spec = item["metadata"]["name"], item["spec"]
            if item["kind"] == "Node" and name in names:
                condition = ready_condition(item)
                facts[f"the Node {name}"] = (condition["status"], condition["lastTransitionTime"])
            elif item["kind"] == "Pod" and spec.get("nodeName") in names:
                facts[f"the pod {name} on {spec['nodeName']}"] = (
                    item["metadata"].get("deletionTimestamp"),
                    ready_condition(item).get("lastTransitionTime"),
                    [container["restartCount"] for container in item["status"].get("containerStatuses", [])],
                )
            elif name.startswith("kube-") and spec.get("holderIdentity", "").partition("_")[0] in names:
                facts[f"the lease {name}"] = (spec["holderIdentity"], spec["acquireTime"])
        for other in self.others:
            for unit in other.shell("systemctl show --property Id,MainPID --value muster 'muster-*'").split("\n\n"):
                pid, name = unit.split()
                facts[f"the process of {name} on {other.name}"] = pid
        return facts


def stop(scene: Scene) -> None:
    scene.type("systemctl stop muster")
    scene.last(120)
    scene.expect_one_failure()
    scene.type("systemctl start muster")


def crash(scene: Scene) -> None:
    # The agent lives for a short time at first, and then for long enough to start an API server.
    for seconds in 2, 2, 2, 2, 3, 5, 8, 12:
        scene.type("systemctl kill --signal KILL --kill-whom main muster || true")
        scene.last(seconds)


def hang(scene: Scene) -> None:
    scene.type("systemctl kill --signal STOP --kill-whom main muster")
    scene.last(30)
    scene.type("systemctl kill --signal CONT --kill-whom main muster")


def restart(scene: Scene) -> None:
    scene.type("systemctl restart muster")
    scene.type("muster status --wait-available")


def unplug(scene: Scene) -> None:
    scene.machine.unplug()
    scene.last(60)
    scene.expect_one_failure()
    scene.machine.plug()


def isolate(scene: Scene) -> None:
    peers = ",".join(server.address for server in scene.cluster.servers if server is not scene.machine)
    rule = f"INPUT --source {peers} --protocol tcp --match multiport --ports 19001,25000 --jump DROP"
    scene.type(f"iptables --insert {rule}")
    scene.last(30)
    scene.type(f"iptables --delete {rule}")


def fill_disk(scene: Scene) -> None:
    machine, data = scene.machine, "/var/lib/muster"
    # The disk holds the programs, the 512 MiB that the history of objects leaves free, and that history.
    machine.shell(
        f"systemctl stop muster; mv {data} {data}.disk; mkdir {data}; mount -t tmpfs -o size=2g,mode=700 disk {data}\n"
        f"cp -a {data}.disk/. {data}; systemctl start muster; muster status --wait-available"
    )
    scene.type(f"cat /dev/zero >{data}/filler || true")
    # The datastore needs more room for these.
    scene.witness.shell(
        "head -c 700000 /dev/urandom >/root/large\n"
        "for n in 1 2 3 4 5 6; do muster kubectl create configmap large-$n --from-file /root/large; sleep 2; done"
    )
    scene.last(30)
    scene.witness.shell("muster kubectl delete configmap $(seq -f large-%g 6)")
    if machine in scene.cluster.servers and "disk" not in machine.shell("journalctl --unit muster --since -1min"):
        scene.violations.add("the datastore did not notice the full disk")
    scene.type(f"rm {data}/filler")
    scene.cluster.wait_until_whole(scene.witness)
    # The service does not start while systemd remembers a disk that is not mounted.
    machine.shell(
        f"systemctl stop muster; rm -r {data}.disk; cp -a {data} {data}.disk; umount --lazy {data}\n"
        f"rmdir {data}; mv {data}.disk {data}; systemctl daemon-reload; systemctl reset-failed; systemctl start muster"
    )


def power_off(scene: Scene) -> None:
    scene.machine.power_off()
    scene.last(60)
    scene.expect_one_failure()
    scene.machine.boot()


def leave(scene: Scene) -> None:
    machine, server = scene.machine, scene.witness.address
    machine.shell("cp /var/lib/muster/components/cluster/node.pem /root/node.pem")
    as_kubelet = (
        f"curl --silent --insecure --cert /root/node.pem --header 'Impersonate-User: system:node:{machine.name}' "
        f"--header 'Impersonate-Group: system:nodes' https://{server}:6443/api/v1/services"
    )
    expect("a member's certificate has rights", machine, as_kubelet, "ServiceList")
    scene.type("muster leave")
    expect("its certificate is revoked when it leaves", machine, as_kubelet, "Forbidden")
    # The new cluster answers at the address of the old one's API server.
    expect("it runs an empty Kubernetes", machine, "muster kubectl get deployment web", "NotFound")
    expect("that takes objects", machine, "muster kubectl create configmap mine", "created")
    try:
        scene.cluster.join(machine)
        scene.violations.add("a join dropped an object without a word")
        return
    except LabError as error:
        if "default/mine" not in str(error):
            raise
    machine.shell("muster kubectl delete configmap mine")
    scene.cluster.join(machine)


def change_role(scene: Scene) -> None:
    roles = ["worker", "control-plane"]
    for role in roles if scene.machine in scene.cluster.servers else reversed(roles):
        scene.cluster.type(scene.witness, f"muster role {scene.machine.name} {role}")
        scene.last(8)


@dataclass(frozen=True)
class Fault:
    title: str
    play: Callable[[Scene], None]
    # The kinds of requests of which none may fail.
    unharmed: tuple[str, ...] = ()


FAULTS = {
    "stop": Fault("the agent is stopped for two minutes", stop, tuple(KINDS)),
    "crash": Fault("the agent is killed in a loop", crash, ("web", "dns")),
    "restart": Fault("the agent is restarted", restart, tuple(KINDS)),
    "unplug": Fault("the cable is pulled for a minute", unplug),
    "power-off": Fault("the power is off for a minute", power_off),
    "leave": Fault("it leaves, and joins again", leave, tuple(KINDS)),
    "hang": Fault("the agent hangs for half a minute", hang, ("web", "dns")),
    "isolate": Fault("the agent is cut off from the control plane for half a minute", isolate, ("web", "dns")),
    "full-disk": Fault("the disk of its data directory is full", fill_disk, ("web", "dns")),
    "role": Fault("it changes its role, and changes back", change_role, tuple(KINDS)),
}


@dataclass
class Outcome:
    start: float
    requests: list[Request] = field(default_factory=list)
    violations: list[str] = field(default_factory=list)

    def of(self, *kinds: str) -> list[Request]:
        return [request for request in self.requests if request.kind in kinds and request.start >= self.start]


def play(cluster: Cluster, machine: Machine, fault: Fault) -> Outcome:
    """Plays a fault in a whole cluster, until that is whole again."""
    scene = Scene(cluster, machine)
    traffic = Traffic(scene.others, scene.witness)
    try:
        traffic.wait_until_calm(since=0)
        before = scene.facts()
        outcome = Outcome(start=time.monotonic())
        try:
            fault.play(scene)
            cluster.wait_until_whole(scene.witness)
            scene.expect_current_services()
            traffic.wait_until_calm(since=time.monotonic())
            after = scene.facts()
        except LabError as error:
            scene.violations.add(str(error))
            after = before
    finally:
        requests = traffic.stop()
    outcome.requests = requests
    outcome.violations = sorted(scene.violations)
    for what, was in before.items():
        if after.get(what) != was:
            outcome.violations.append(f"{what} changed from {was} to {after.get(what)}")
    for kind in fault.unharmed:
        if failed := sum(bool(request.error) for request in outcome.of(kind)):
            outcome.violations.append(f"{failed} requests of the kind {kind} failed")
    if (seconds := seconds_of_failure(outcome.of("proxy", "service"))) > FAILOVER_LIMIT:
        outcome.violations.append(f"API calls failed for {seconds:.1f} s")
    return outcome
