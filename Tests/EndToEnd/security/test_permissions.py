"""Each party can do what the table in the manual's SecurityModel.md says, and no more."""

import json

import pytest
from cluster import PAIR, Cluster
from machines import Machine, wait_until
from support.checks import expect, refused, require
from support.pods import address, in_pod, pod

KUBECTL = "/media/kubernetes/kubectl"
AS_TEAM = f"{KUBECTL} --kubeconfig /root/team.conf"
PRIVILEGED = f"{AS_TEAM} run root --image busybox:lab --privileged --dry-run=server"


def check_viewer(server: Machine) -> None:
    server.shell("umask 077; muster user add reader --role view >/root/view.conf")
    viewer = f"{KUBECTL} --kubeconfig /root/view.conf"
    expect("a viewer reads pods", server, f"{viewer} get pods", "web")
    for words in "get secrets", "run new --image busybox:lab", "get --raw /api/v1/nodes/n1/proxy/pods":
        refused(f"a viewer cannot: {words}", server, f"{viewer} {words}", "Forbidden")


def check_team(cluster: Cluster, server: Machine) -> None:
    add = "muster user add ann --role admin --namespace team"
    refused("a team needs its namespace", server, add, "muster kubectl create namespace team")
    refused("an empty name does not mean all", server, "muster user add ann --role edit -n ''", "no namespace")
    refused("kube-system is for no team", server, "muster user add ann --role edit -n kube-system", "as strong as")
    server.shell(f"muster kubectl create namespace team; {add} >/root/team.conf")
    expect("its kubeconfig is private", server, "stat --format %a /root/team.conf", "600")
    wait_until("an ordinary pod", lambda: server.shell(PRIVILEGED.replace(" --privileged", "")))
    refused("a team has no privileged pod", server, PRIVILEGED, "PodSecurity")
    server.shell(f"{AS_TEAM} create -f -", stdin=json.dumps(pod("own", "own", cluster.worker.name)))
    for words in (
        "get pods --namespace default",
        "get nodes",
        "label namespace team pod-security.kubernetes.io/enforce-",
        "--as system:serviceaccount:kube-system:default get pods",
        f"expose pod own --port 80 --external-ip {server.address}",
    ):
        refused(f"a team cannot: {words}", server, f"{AS_TEAM} {words}", "orbidden")

    server.shell(f"{AS_TEAM} create service clusterip older --tcp 80")
    server.shell("muster kubectl create service loadbalancer holder --tcp 80")
    expect("a Service has an address", server, "muster kubectl get service holder", server.address)
    server.shell(f"{AS_TEAM} patch service older --patch 'spec: {{type: LoadBalancer}}'")
    expect("no edit of a team takes it", server, "muster status", "team/older has no address: the Service default/")
    server.shell(f"{AS_TEAM} wait --for condition=Ready --timeout 3m pod/own; muster user revoke ann")
    expect("a revoked team reads nothing", server, f"{AS_TEAM} get pods", "Forbidden", code=1)


def check_pod(server: Machine, worker: Machine) -> None:
    second, inside = "10.0.0.77", in_pod(worker, "own")
    server.shell(f"ip address add {second}/32 dev eth0")
    worker.shell(f"{inside} ip address add {server.address}/32 dev lo")

    def arrives(source: str, target: str, port: int, machine: Machine) -> bool:
        chain = "add table inet count; add chain inet count in { type filter hook input priority 50; }"
        machine.shell(f"nft '{chain}; add rule inet count in udp dport {port} udp length < 60 counter'")
        worker.shell(f"{inside} curl --silent --max-time 1 --interface {source} tftp://{target}:{port}/a || true")
        return "packets 0 " not in machine.shell("nft list table inet count; nft delete table inet count")

    def require_closed(source: str, target: str, machine: Machine) -> None:
        found = [arrives(source, target, port, machine) for port in (8474, 8473)]
        require(f"as {source}, a pod reaches {target}, but not the tunnel there", found == [True, False])

    require_closed(server.address, worker.address, worker)
    worker.shell(f"{inside} ip address delete {server.address}/32 dev lo")
    for target in server.address, second:
        require_closed(address(worker, "own"), target, server)
    server.shell(f"ip address delete {second}/32 dev eth0")


def check_local_user(machine: Machine) -> None:
    nobody = "setpriv --reuid 65534 --regid 65534 --clear-groups"
    files = "find /var/lib/muster -type f -o -type s"
    readable = machine.shell(f"{files} | {nobody} sh -c 'while read -r f; do [ ! -r \"$f\" ] || echo \"$f\"; done'")
    require(f"a local user of {machine.name} opens no file of muster {readable}", not readable)
    refused("nor gives a command", machine, f"{nobody} muster --version >/dev/null && {nobody} muster status", "sudo")


def check_lan(server: Machine) -> None:
    curl = f"curl --silent --insecure --output /dev/null --write-out '%{{http_code}}' https://{server.address}"
    answers = {"25000/livez": "200", "25000/v1/status": "403", "6443/api": "401", "10250/pods": "401"}
    for place, code in answers.items():
        expect(f"the LAN gets {code} at {place}", Machine("desk"), f"{curl}:{place}", code)


def check_worker(cluster: Cluster, server: Machine, worker: Machine) -> None:
    config = worker.shell("tr '\\0' '\\n' </proc/$(pidof kubelet)/cmdline | grep ^--kubeconfig=").strip()
    worker.shell(f"umask 077; {KUBECTL} {config} config view --raw --flatten >/root/node.conf")
    as_node = f"{KUBECTL} --kubeconfig /root/node.conf --server https://{server.address}:6443"
    server.shell("muster kubectl create secret generic marker")
    expect("a worker reads its own pod", worker, f"{as_node} get pod own --namespace team", "own")
    for words in "get secret marker", "get pods", "label node n1 a=b":
        refused(f"a worker cannot: {words}", worker, f"{as_node} {words}", "orbidden")
    digest = server.shell("sha256sum /var/lib/muster/kubernetes/ca.key").split()[0]
    digests = worker.shell("find /var/lib/muster -type f -size -64k -exec sha256sum {} + || true")
    require("it has its own key, and not the CA's", "node.key" in digests and digest not in digests)
    cluster.type(server, f"muster remove-node {worker.name} --force --reason stolen --yes")
    expect("a removed node reads nothing", worker, f"{as_node} get node {worker.name}", "cannot impersonate", code=1)


@pytest.mark.shape(PAIR)
def test_limits_of_each_party(cluster: Cluster) -> None:
    """A viewer, a team, a pod, a local user, the LAN, a worker and a removed node keep to their limits."""
    server, worker = cluster.machines[0], cluster.worker
    check_viewer(server)
    check_team(cluster, server)
    check_pod(server, worker)
    for machine in cluster.machines:
        check_local_user(machine)
    check_lan(server)
    check_worker(cluster, server, worker)


@pytest.mark.shape(PAIR)
def test_users(cluster: Cluster) -> None:
    """A kubeconfig has the rights of its role until it is revoked, and nobody else has any."""
    server, worker = cluster.machines[0], cluster.worker
    worker.shell("umask 077; cat >/root/user.conf", stdin=server.shell("muster user add reader --role view"))
    kubectl = "/media/kubernetes/kubectl --kubeconfig /root/user.conf"
    expect("the role view reads pods", worker, f"{kubectl} get pods", "web")
    expect("but no Secrets", worker, f"{kubectl} get secrets", "Forbidden", code=1)
    expect("which is audited", server, "cat /var/lib/muster/components/audit/audit.log", "muster:user:reader")
    cluster.type(server, "muster user revoke reader")
    expect("a revoked user reads nothing", worker, f"{kubectl} get pods", "Forbidden", code=1)
    curl = f"curl --silent --insecure https://{server.address}:6443"
    expect("anybody may ask for readiness", worker, f"{curl}/readyz", "ok")
    expect("but for nothing else", worker, f"{curl}/version", "Unauthorized")
