"""NetworkPolicies hold for real pods: for new ones, through the tunnel, and whatever happens to a node."""

import json
import os
import time

import pytest
from cluster import PAIR, Cluster, Object, objects
from machines import LabError, Machine, wait_until
from support.checks import expect, refused, require, require_in_time
from support.pods import address, in_pod, pod, reaches

# The Service `web` of the lab, which no policy lets the pods of `shop` reach.
FORBIDDEN = "10.96.0.80"
POLICIES = """
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: closed, namespace: shop}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
  egress:
    - to: [{namespaceSelector: {}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]
      ports: [{port: 53, protocol: UDP}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: clients, namespace: shop}
spec:
  podSelector: {matchLabels: {app: client}}
  policyTypes: [Egress]
  egress: [{to: [{podSelector: {matchLabels: {app: db}}}], ports: [{port: http}]}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: db, namespace: shop}
spec:
  podSelector: {matchLabels: {app: db}}
  ingress: [{from: [{podSelector: {matchLabels: {app: client}}}], ports: [{port: 80}]}]
"""
TABLE = "nft list table inet muster_policy"
# What an operator may do to muster's tables. Most of it leaves the rules that the probes try.
EDITS = [
    "nft flush ruleset",
    "nft flush chain inet muster_policy sent",
    "nft flush chain inet muster_policy incoming",
    "nft flush set inet muster_policy peers0_v4_0",
    "nft insert rule inet muster_policy forwarded tcp dport 80 accept",
    "nft 'add table inet muster { flags dormant; }'",
    "nft 'flush set inet muster members; add element inet muster members { 192.0.2.1 }'",
    "nft 'add chain inet muster guarded { policy drop; }'",
    f"{TABLE} >/root/saved.nft; nft -f /root/saved.nft",
]
RESTORE_LIMIT = 1
KUBECTL = "muster kubectl --namespace shop"


def create(server: Machine, pods: list[Object]) -> None:
    server.shell(f"{KUBECTL} create -f -", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": pods}))


def require_rules(cluster: Cluster, what: str) -> None:
    """The client on n1 reaches the database on n4 and nothing else, and the stranger on n4 reaches nothing."""
    server, worker = cluster.machines[0], cluster.worker

    def hold() -> bool:
        database = address(worker, "db")
        found = {
            "client to db": reaches(server, "client", database),
            "client to web": reaches(server, "client", FORBIDDEN),
            "stranger to db": reaches(worker, "stranger", database),
            "stranger to its node": reaches(worker, "stranger", f"{worker.address}:10256"),
        }
        if [way for way, is_open in found.items() if is_open] != ["client to db"]:
            raise LabError(str(found))
        return True

    wait_until(what, hold, seconds=120, pause=1)
    print(f"holds: {what}")


def check_new_pods(cluster: Cluster) -> None:
    """Each pod's first act is one forbidden and one allowed connection. NEW_PODS says how many there are."""
    server, worker = cluster.machines[0], cluster.worker
    count = int(os.environ.get("NEW_PODS", "12"))
    knock = "/busybox nc -w {} {} 80 -e /busybox true"
    script = f"""
        ({knock.format(2, FORBIDDEN)} && echo leaked) &
        {knock.format(20, address(worker, "db"))} && echo connected; wait"""
    logs = []
    for first in range(0, count, len(cluster.machines)):
        pods = [pod(f"new{first + at}", "client", each.name, script) for at, each in enumerate(cluster.machines)]
        for each in pods:
            each["spec"]["restartPolicy"] = "Never"
        create(server, pods)
        names = " ".join(f"pod/{each['metadata']['name']}" for each in pods)
        server.shell(f"{KUBECTL} wait --for jsonpath={{.status.phase}}=Succeeded --timeout 2m {names}")
        logs += [server.shell(f"{KUBECTL} logs {name}") for name in names.split()]
        server.shell(f"{KUBECTL} delete --wait=false {names}")
    leaked = sum("leaked" in log for log in logs)
    refused = sum("connected" not in log for log in logs)
    assert not leaked and not refused, f"of {len(logs)} new pods, {leaked} leaked and {refused} did not connect"
    print(f"holds: of {len(logs)} new pods, none leaks and none is refused")

    hooked = pod("hooked", "client", "n1")
    fetch = ["/busybox", "wget", "-q", "-O", "-", "db.shop.svc.cluster.local/hostname"]
    hooked["spec"]["containers"][0]["lifecycle"] = {"postStart": {"exec": {"command": fetch}}}
    create(server, [hooked])
    server.shell(f"{KUBECTL} wait --for condition=Ready --timeout 3m pod/hooked")
    print("holds: a postStart hook resolves a name, and reaches another node's pod")


def check_forgery(cluster: Cluster) -> None:
    """A pod without restrictions sends with the address of a client."""
    server, worker = cluster.machines[0], cluster.worker
    server.shell("muster kubectl create -f -", stdin=json.dumps(pod("forger", "forger", worker.name)))
    server.shell("muster kubectl wait --for condition=Ready --timeout 3m pod/forger")
    client, in_database, in_forger = address(server, "client"), in_pod(worker, "db"), in_pod(worker, "forger")
    chain = "add table ip lab; add chain ip lab input { type filter hook input priority 0; }"
    worker.shell(f"{in_database} nft '{chain}; add rule ip lab input tcp sport 4000 counter'")
    worker.shell(f"{in_forger} ip address add {client}/32 dev eth0")
    knock = f"curl --silent --max-time 2 --interface {client} --local-port 4000 {address(worker, 'db')} || true"
    worker.shell(f"{in_forger} {knock}")
    assert "packets 0 " in worker.shell(f"{in_database} nft list table ip lab"), "a pod has sent with another's address"
    server.shell(f"{in_pod(server, 'client')} {knock}")
    counted = f"{in_database} nft list table ip lab | grep -v 'packets 0'"
    expect("only the owner of an address sends with it", worker, counted, "packets")
    server.shell("muster kubectl delete pod forger")


def check_edits(machine: Machine) -> None:
    """Each edit of muster's tables is undone, and muster's own writes cause no further ones."""
    listing = "nft --stateless list table inet muster; nft --stateless list table inet muster_policy"
    intact = machine.shell(listing)
    for edit in EDITS:
        machine.shell(edit)
        began = time.monotonic()
        wait_until(f"the tables after: {edit}", lambda: machine.shell(listing) == intact, pause=0.02)
        require_in_time(f"until this is undone: {edit}", time.monotonic() - began, RESTORE_LIMIT)
    # The kernel gives a table a new handle each time that it is written.
    handles = "nft --handle list ruleset 2>&1 | grep 'table inet muster'"

    def rest() -> bool:
        before = machine.shell(handles)
        machine.shell("nft add table inet muster_own; sleep 7; nft delete table inet muster_own")
        return machine.shell(handles) == before

    require("intact tables stay", wait_until("the tables' rest", rest, seconds=60))


def start_shop(server: Machine) -> None:
    server.shell("muster kubectl create namespace shop")
    wait_until("its account", lambda: objects(server, "serviceaccounts --namespace shop"), pause=1)
    create(server, [pod("db", "db", "n4"), pod("stranger", "other", "n4"), pod("client", "client", "n1")])
    server.shell(f"{KUBECTL} wait --for condition=Ready --timeout 2m pods --all; {KUBECTL} expose pod db")


@pytest.mark.shape(PAIR)
def test_policy_enforcement(cluster: Cluster) -> None:
    """NetworkPolicies guard old and new pods, and muster explains them."""
    server, worker = cluster.machines[0], cluster.worker
    start_shop(server)
    cluster.type(server, "muster disable network-policy")
    server.shell("muster kubectl apply -f -", stdin=POLICIES)
    expect("a dormant policy is pointed out", worker, "muster status", "enforces no NetworkPolicy", "shop/closed")
    refused("enable names it first", server, "muster enable network-policy", "nothing was changed", "shop/closed")
    assert reaches(worker, "stranger", address(worker, "db")), "a policy is enforced while the setting is off"
    cluster.type(server, "muster enable network-policy --force")
    require_rules(cluster, "the policies hold for pods that ran before")
    expect("why names who allows", server, "muster why shop/client --to shop/db:80", "may reach", "allowed by shop/db")
    expect("and who blocks", server, "muster why shop/stranger --to shop/db:80", "may not", "no rule of shop/closed")
    check_new_pods(cluster)
    check_forgery(cluster)


@pytest.mark.shape(PAIR)
def test_policy_trouble(cluster: Cluster) -> None:
    """NetworkPolicies outlast flushes, edits, the agent and a power cut, and leave nothing behind."""
    server, worker = cluster.machines[0], cluster.worker
    start_shop(server)
    server.shell("muster kubectl apply -f -", stdin=POLICIES)
    require_rules(cluster, "the policies hold")
    check_edits(worker)
    require_rules(cluster, "they hold after flushes and edits")
    cluster.type(server, "muster set network=tunnel")
    require_rules(cluster, "they hold through the tunnel")
    cluster.type(server, "muster set network=on")
    worker.shell("systemctl stop muster")
    require_rules(cluster, "they outlast the agent")
    worker.power_off()
    for machine in cluster.servers:
        machine.unplug()
    worker.boot()
    expect("a node that boots alone is closed", worker, TABLE, "10.244.0.0/16 drop")
    for machine in cluster.servers:
        machine.plug()
    require_rules(cluster, "they hold after a power cut")

    server.shell("muster kubectl delete namespace shop")
    for machine in cluster.machines:
        expect(f"{machine.name} has no table without policies", machine, TABLE, "No such", code=1)
    cluster.wait_until_whole(server)
