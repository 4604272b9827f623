"""Each party can do what the table in the manual's Security.md says, and no more."""

import json

from checks import expect, refused, require
from cluster import PAIR, SINGLE, Cluster
from machines import Machine, wait_until
from policies import address, in_pod, pod, reaches
from scenes import scene

KUBECTL = "/media/kubernetes/kubectl"
AS_TEAM = f"{KUBECTL} --kubeconfig /root/team.conf"
PRIVILEGED = f"{AS_TEAM} run root --image busybox:lab --privileged --dry-run=server"
CLOSED = "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: closed}, spec: {podSelector: {}}}"
NOTES = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: notes.lab.example}
spec:
  group: lab.example
  scope: Namespaced
  names: {plural: notes, kind: Note}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
"""


def nested(leaf: str) -> str:
    return '{"f:a":' * 900 + leaf + "}" * 900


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
    said = server.shell(f"muster kubectl create namespace team; umask 077; {add} 2>&1 >/root/team.conf")
    wait_until("a privileged pod", lambda: server.shell(PRIVILEGED))
    advice = [line for line in said.splitlines() if line.startswith("  muster ")]
    require("user add names both ways out of the namespace", len(advice) == 2)
    for line in advice:
        cluster.type(server, line)
    require("and none after its advice", not server.shell("muster user add bob --role edit -n team 2>&1 >/dev/null"))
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
    cluster.type(server, f"muster remove-node {worker.name} --force --reason stolen")
    expect("a removed node reads nothing", worker, f"{as_node} get node {worker.name}", "cannot impersonate", code=1)


@scene(PAIR)
def parties(cluster: Cluster) -> None:
    """A viewer, a team, a pod, a local user, the LAN, a worker and a removed node keep to their limits."""
    server, worker = cluster.machines[0], cluster.worker
    check_viewer(server)
    check_team(cluster, server)
    check_pod(server, worker)
    for machine in cluster.machines:
        check_local_user(machine)
    check_lan(server)
    check_worker(cluster, server, worker)


def check_deep_pod(server: Machine, kubectl: str) -> None:
    for words, name in (kubectl, "client"), ("muster kubectl", "db"):
        server.shell(f"{words} create -f -", stdin=json.dumps(pod(name, name, server.name)))
        server.shell(f"{words} wait --for condition=Ready --timeout 3m pod/{name}")
    entry = '{"manager":"a","operation":"Update","apiVersion":"v1","fieldsType":"FieldsV1","fieldsV1":' + nested("{}")
    patch = '{"metadata":{"managedFields":[' + entry + "}]}}"
    server.shell(f"{kubectl} patch pod client --type merge --patch '{patch}'")
    wait_until("the connection", lambda: reaches(server, "client", address(server, "db")))
    server.shell("muster kubectl create -f -", stdin=CLOSED)
    wait_until("the policy", lambda: not reaches(server, "client", address(server, "db")))
    print("holds: a deep pod stops no policy")
    server.shell("muster kubectl delete networkpolicy/closed pod/db")


@scene(SINGLE)
def odd_objects(cluster: Cluster) -> None:
    """Deep objects, odd names and a busy object stop neither policies, nor the history, nor an undo."""
    server, kubectl = cluster.machines[0], "muster kubectl --namespace odd"
    server.shell("muster kubectl create namespace odd; muster kubectl create -f -", stdin=NOTES)
    expect("the namespace is ready", server, f"{kubectl} get serviceaccounts,notes", "default")
    check_deep_pod(server, kubectl)
    for verb, leaf in ("create", '"first"'), ("replace", '"second"'):
        note = '{"apiVersion":"lab.example/v1","kind":"Note","metadata":{"name":"deep"},"spec":[' + nested(leaf) + "]}"
        server.shell(f"{kubectl} {verb} -f -", stdin=note)
    expect("history shows a deep edit", server, "muster history -n odd --diff", "first", "second")
    server.shell("muster undo note/deep -n odd --yes")
    names = ["a\tb", "a'\u0301", "\u00e9", "e\u0301"]
    for name in names:
        budget = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": name}}
        server.shell(f"{kubectl} create -f -", stdin=json.dumps(budget))
    server.shell("muster set history=7d,16MiB; muster kubectl delete namespace odd")

    busy = "muster kubectl create configmap busy"
    write = f"head -c 1000000 /dev/urandom >/root/a; {busy} --from-file /root/a --dry-run=client -o json"
    server.shell(f"{busy}; for n in $(seq 26); do {write} | muster kubectl replace --validate=false -f -; done")
    expect("the archive is full", server, "muster history", "configmaps/busy -n default has lost")
    expect("--at shows the deep object", server, f"{kubectl} --at {before_deletion(server)} get notes,pods", "deep")
    cluster.type(server, "muster undo namespace/odd --yes")
    back = json.loads(server.shell(f"{kubectl} get pdb -o json"))["items"]
    require("all odd names are back", sorted(each["metadata"]["name"] for each in back) == sorted(names))
    raw = "muster kubectl get --raw /apis/lab.example/v1/namespaces/odd/notes/deep"
    expect("and the deep object, as before its edit", server, raw, nested('"first"'))


def before_deletion(server: Machine) -> str:
    changes = json.loads(server.shell("muster history namespace/odd -o json"))["changes"]
    return f"revision:{next(each['revision'] for each in changes if each['change'] == 'deleting') - 1}"
