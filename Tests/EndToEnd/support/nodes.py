"""Questions and checks that concern the nodes of a cluster."""

import json

from cluster import Cluster
from machines import LabError, Machine, wait_until

from support.traffic import web_pod

METRICS = "curl --silent --unix-socket /var/lib/muster/agent.sock http://agent/metrics"
PROCESSES = "systemctl show --property MainPID --value muster-kubelet muster-kube-proxy muster-coredns"
# The list of sites belongs to the alarms, which remember a deleted site for a day.
OWN_OBJECTS = (
    "muster kubectl get --all-namespaces --output name "
    "daemonsets,pods,services,serviceaccounts,configmaps,clusterroles,clusterrolebindings,rolebindings,"
    "ingresses,validatingadmissionpolicies,ingressclasses,apiservices "
    "| grep -vx configmap/muster-sites | grep -E '/muster-|^ingressclass|metrics.k8s.io' || echo none left"
)
# Prints what pods leave on a machine.
LEFTOVERS = """
pgrep --list-name 'pause|busybox|containerd-shim' || true
grep -E '/run/muster|/var/lib/kubelet/|/run/netns/' /proc/mounts || true
ip route show proto 77; ip -brief link | grep -E 'muster|veth' || true
nft list tables | grep muster || true; iptables-save | grep -E 'KUBE|CNI|muster' || true
ls /etc/cni/net.d
"""


def require_contact(cluster: Cluster, what: str, among: list[Machine] | None = None) -> None:
    """Waits until every machine and every web pod gets the page of every web pod."""
    clients = {each: f"nsenter --net --target {web_pod(each)}" for each in among or cluster.machines}
    pods = [each.shell(f"{enter} hostname -I").split()[0] for each, enter in clients.items()]
    fetch = "curl --silent --show-error --max-time 2 --fail-early " + " ".join(pods)
    wait_until(what, lambda: all(each.shell(f"{fetch}; {enter} {fetch}") for each, enter in clients.items()), 60)
    print(f"holds: {what}")


def require_clean(machine: Machine, after: str) -> None:
    def is_clean() -> bool:
        if left := machine.shell(LEFTOVERS):
            raise LabError(left)
        return True

    wait_until(f"a clean {machine.name} after {after}", is_clean, seconds=30, pause=1)
    print(f"holds: {after} leaves no container, mount, route or rule")


def require_health(server: Machine) -> None:
    server.shell("muster health --wait --timeout 2m")


def leader(cluster: Cluster) -> Machine:
    asked = cluster.machines[0]
    return Machine(wait_until("a leader", lambda: json.loads(asked.shell("muster status -o json"))["leader"]))
