"""One machine has a fault, and the others must not notice.

No Node becomes NotReady, no pod is evicted, and no component exits or loses a lease. API calls fail for 5 s at most,
and never in the orderly cases.
"""

import datetime
import time
from collections.abc import Callable
from dataclasses import dataclass, field

import pytest
from cluster import FULL, Cluster, objects, ready_condition
from machines import LabError, Machine, wait_until
from support.checks import FAILOVER_LIMIT, expect, is_in_time
from support.traffic import KINDS, Request, Traffic, seconds_of_failure

# A kubelet renews its lease every 10 s, and its Node is NotReady after 50 s.
LEASE_LIMIT = 25
# The seconds in which all machines of a whole cluster have the rules of a new Service.
SERVICE_LIMIT = 10


class Incident:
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
                if name != self.machine.name and age > LEASE_LIMIT and not is_in_time("a lease", age, LEASE_LIMIT):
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


def stop(incident: Incident) -> None:
    incident.type("systemctl stop muster")
    incident.last(120)
    incident.expect_one_failure()
    incident.type("systemctl start muster")


def crash(incident: Incident) -> None:
    # The agent lives for a short time at first, and then for long enough to start an API server.
    for seconds in 2, 2, 2, 2, 3, 5, 8, 12:
        incident.type("systemctl kill --signal KILL --kill-whom main muster || true")
        incident.last(seconds)


def hang(incident: Incident) -> None:
    incident.type("systemctl kill --signal STOP --kill-whom main muster")
    incident.last(30)
    incident.type("systemctl kill --signal CONT --kill-whom main muster")


def restart(incident: Incident) -> None:
    incident.type("systemctl restart muster")
    incident.type("muster status --wait-available")


def unplug(incident: Incident) -> None:
    incident.machine.unplug()
    incident.last(60)
    incident.expect_one_failure()
    incident.machine.plug()


def isolate(incident: Incident) -> None:
    peers = ",".join(server.address for server in incident.cluster.servers if server is not incident.machine)
    rule = f"INPUT --source {peers} --protocol tcp --match multiport --ports 19001,25000 --jump DROP"
    incident.type(f"iptables --insert {rule}")
    incident.last(30)
    incident.type(f"iptables --delete {rule}")


def fill_disk(incident: Incident) -> None:
    machine, data = incident.machine, "/var/lib/muster"
    # The disk holds the programs, the 512 MiB that the history of objects leaves free, and that history.
    machine.shell(
        f"systemctl stop muster; mv {data} {data}.disk; mkdir {data}; mount -t tmpfs -o size=2g,mode=700 disk {data}\n"
        f"cp -a {data}.disk/. {data}; systemctl start muster; muster status --wait-available"
    )
    incident.type(f"cat /dev/zero >{data}/filler || true")
    # The datastore needs more room for these.
    incident.witness.shell(
        "head -c 700000 /dev/urandom >/root/large\n"
        "for n in 1 2 3 4 5 6; do muster kubectl create configmap large-$n --from-file /root/large; sleep 2; done"
    )
    incident.last(30)
    incident.witness.shell("muster kubectl delete configmap $(seq -f large-%g 6)")
    if machine in incident.cluster.servers and "disk" not in machine.shell("journalctl --unit muster --since -1min"):
        incident.violations.add("the datastore did not notice the full disk")
    incident.type(f"rm {data}/filler")
    incident.cluster.wait_until_whole(incident.witness)
    # The service does not start while systemd remembers a disk that is not mounted.
    machine.shell(
        f"systemctl stop muster; rm -r {data}.disk; cp -a {data} {data}.disk; umount --lazy {data}\n"
        f"rmdir {data}; mv {data}.disk {data}; systemctl daemon-reload; systemctl reset-failed; systemctl start muster"
    )


def power_off(incident: Incident) -> None:
    incident.machine.power_off()
    incident.last(60)
    incident.expect_one_failure()
    incident.machine.boot()


def leave(incident: Incident) -> None:
    machine, server = incident.machine, incident.witness.address
    machine.shell("cp /var/lib/muster/components/cluster/node.pem /root/node.pem")
    as_kubelet = (
        f"curl --silent --insecure --cert /root/node.pem --header 'Impersonate-User: system:node:{machine.name}' "
        f"--header 'Impersonate-Group: system:nodes' https://{server}:6443/api/v1/services"
    )
    expect("a member's certificate has rights", machine, as_kubelet, "ServiceList")
    incident.type("muster leave --yes")
    expect("its certificate is revoked when it leaves", machine, as_kubelet, "Forbidden")
    # The new cluster answers at the address of the old one's API server.
    expect("it runs an empty Kubernetes", machine, "muster kubectl get deployment web", "NotFound", code=1)
    expect("with its first namespace", machine, "muster kubectl get namespace default", "Active")
    expect("that takes objects", machine, "muster kubectl create configmap mine", "created")
    try:
        incident.cluster.join(machine)
        incident.violations.add("a join dropped an object without a word")
        return
    except LabError as error:
        if "default/mine" not in str(error):
            raise
    machine.shell("muster kubectl delete configmap mine")
    incident.cluster.join(machine)


def change_role(incident: Incident) -> None:
    roles = ["worker", "control-plane"]
    for role in roles if incident.machine in incident.cluster.servers else reversed(roles):
        incident.cluster.type(incident.witness, f"muster role {incident.machine.name} {role}")
        incident.last(8)


@dataclass(frozen=True)
class Fault:
    title: str
    play: Callable[[Incident], None]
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
# `tools/test --long` plays each fault on one machine.
ORDERLY = ["stop-n1", "leave-n2", "restart-n4", "role-n3"]
SUDDEN = ["power-off-n3", "crash-n1", "unplug-n4", "hang-n2", "isolate-n3", "full-disk-n2"]
CASES = [
    pytest.param(
        fault,
        position,
        id=f"{kind}-{name}",
        marks=() if f"{kind}-{name}" in ORDERLY + SUDDEN else pytest.mark.on_request,
    )
    for kind, fault in FAULTS.items()
    for position, name in enumerate(FULL.servers + FULL.workers)
]


@dataclass
class Outcome:
    start: float
    requests: list[Request] = field(default_factory=list)
    violations: list[str] = field(default_factory=list)

    def of(self, *kinds: str) -> list[Request]:
        return [request for request in self.requests if request.kind in kinds and request.start >= self.start]


def play(cluster: Cluster, machine: Machine, fault: Fault) -> Outcome:
    """Plays a fault in a whole cluster, until that is whole again."""
    incident = Incident(cluster, machine)
    traffic = Traffic(incident.others, incident.witness)
    try:
        traffic.wait_until_calm(since=0)
        before = incident.facts()
        outcome = Outcome(start=time.monotonic())
        try:
            fault.play(incident)
            cluster.wait_until_whole(incident.witness)
            incident.expect_current_services()
            traffic.wait_until_calm(since=time.monotonic())
            after = incident.facts()
        except LabError as error:
            incident.violations.add(str(error))
            after = before
    finally:
        requests = traffic.stop()
    outcome.requests = requests
    outcome.violations = sorted(incident.violations)
    for what, was in before.items():
        if after.get(what) != was:
            outcome.violations.append(f"{what} changed from {was} to {after.get(what)}")
    for kind in fault.unharmed:
        if failed := sum(bool(request.error) for request in outcome.of(kind)):
            outcome.violations.append(f"{failed} requests of the kind {kind} failed")
    seconds = seconds_of_failure(outcome.of("proxy", "service"))
    if not is_in_time("API calls fail", seconds, FAILOVER_LIMIT):
        outcome.violations.append(f"API calls failed for {seconds:.1f} s")
    if fault.play is power_off:
        seconds = seconds_of_failure(outcome.of("web"))
        if not is_in_time("requests to the application fail", seconds, FAILOVER_LIMIT):
            outcome.violations.append(f"requests to the application failed for {seconds:.1f} s")
    return outcome


@pytest.mark.shape(FULL)
@pytest.mark.parametrize(("fault", "position"), CASES)
def test_fault(cluster: Cluster, fault: Fault, position: int) -> None:
    """The other machines and their pods go on working."""
    print(f"{cluster.machines[position].name}: {fault.title}")
    outcome = play(cluster, cluster.machines[position], fault)
    for kind, title in zip(KINDS, ["API by proxy", "API by Service", "web", "DNS"], strict=True):
        requests = outcome.of(kind)
        count = sum(bool(request.error) for request in requests)
        print(f"  {title}: {count} of {len(requests)} requests failed, within {seconds_of_failure(requests):.1f} s")
    if not outcome.violations:
        return
    failed = [request for request in outcome.of("proxy", "service", *fault.unharmed) if request.error]
    for each in failed if len(failed) < 16 else failed[:8] + failed[-8:]:
        connection = " on an open connection" if each.is_on_open_connection else ""
        moment = f"{each.start - outcome.start:5.1f} s"
        print(f"  {moment}: {each.kind} from {each.machine}{connection}, after {each.seconds:.1f} s: {each.error}")
    pytest.fail("\n".join(outcome.violations))
