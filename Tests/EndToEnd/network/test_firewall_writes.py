"""Services and hostPorts come back after foreign writes to the firewall, and a saved firewall loads at a boot."""

import json
import time

import pytest
from cluster import PAIR, Cluster
from machines import Machine, wait_until
from support.checks import expect, require, require_in_time
from support.nodes import require_health
from support.probe import WEB

REPAIR_LIMIT = 60
SAVE = "iptables-save >/root/rules.v4; (echo flush ruleset; nft list ruleset) >/root/rules.nft"
SAVE_OWN = (
    "nft list table inet own >own.nft && "
    "(echo 'table inet own; delete table inet own'; cat own.nft) >/etc/nftables.conf"
)
FLUSH_HOST_PORTS = "iptables -t nat -S | sed -n 's/^-N CNI-DN-/-F CNI-DN-/p' | xargs -L1 iptables -t nat"
# For each mode of kube-proxy, what an operator may do with rules that were saved before a pod was replaced.
WRITES = {
    "iptables": [
        "iptables-restore /root/rules.v4",
        # These leave the tables in place, so only a trial finds them.
        "iptables-restore --noflush /root/rules.v4",
        FLUSH_HOST_PORTS,
        "iptables -t nat -F",
        "nft flush ruleset",
    ],
    "nftables": ["nft -f /root/rules.nft", "nft flush table ip kube-proxy", "nft flush ruleset"],
}
CLOSED = """
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: closed}
spec: {podSelector: {matchLabels: {run: front}}, policyTypes: [Ingress]}
"""


def start_front(server: Machine, worker: Machine) -> None:
    """Starts a pod with a hostPort, in place of the earlier one."""
    container = {"name": "front", "ports": [{"containerPort": 80, "hostPort": 8081}]}
    spec = {"nodeName": worker.name, "terminationGracePeriodSeconds": 1, "containers": [container]}
    options = f"--image busybox:lab --override-type strategic --overrides '{json.dumps({'spec': spec})}'"
    server.shell("muster kubectl delete pod front --ignore-not-found")
    server.shell(f"muster kubectl run front {options} -- httpd -f -p 80 -h /etc")


def answers(worker: Machine) -> bool:
    """Whether the pod answers at its hostPort and at its LoadBalancer."""
    fetches = [f"curl --silent --fail --max-time 1 {worker.address}:{port}/hostname" for port in (8081, 8090)]
    return Machine("desk").attempt(" && ".join(fetches))[0] == 0


def kube_proxy(machine: Machine) -> str:
    return machine.shell("systemctl show --property MainPID muster-kube-proxy")


@pytest.mark.shape(PAIR)
@pytest.mark.parametrize("mode", WRITES)
def test_foreign_writes(cluster: Cluster, mode: str) -> None:
    """A Service and a hostPort answer within a minute of each write. A pod that is closed on purpose is no fault."""
    server, worker = cluster.machines[0], cluster.worker
    cluster.type(server, f"muster set kube-proxy.proxy-mode={mode}")
    start_front(server, worker)
    server.shell("muster kubectl expose pod front --type LoadBalancer --port 8090 --target-port 80")
    # It has no address that could be dead.
    server.shell("muster kubectl expose pod front --name headless --cluster-ip None --port 80")
    wait_until("the first pod", lambda: answers(worker), pause=1)
    worker.shell(SAVE)
    start_front(server, worker)
    wait_until("the second pod", lambda: answers(worker), pause=1)
    for write in WRITES[mode]:
        worker.shell(write)
        began = time.monotonic()
        require(f"this breaks something: {write}", not answers(worker))
        wait_until("the repair", lambda: answers(worker), pause=1)
        require_in_time("until both answer", time.monotonic() - began, REPAIR_LIMIT)
        require_health(server)

    before = [kube_proxy(each) for each in cluster.machines]
    server.shell("muster kubectl create -f -", stdin=CLOSED)
    wait_until("the policy", lambda: not answers(worker), pause=1)
    # Twice as long as a dead Service takes to count.
    end = time.monotonic() + 40
    while time.monotonic() < end:
        server.shell("muster health; sleep 2")
    require("a closed pod restarts no kube-proxy", before == [kube_proxy(each) for each in cluster.machines])
    server.shell("muster kubectl delete networkpolicy/closed service/front service/headless pod/front")


@pytest.mark.shape(PAIR)
def test_foreign_rules(cluster: Cluster) -> None:
    """Rules that nft has written into the shared tables disturb nothing, and `stop` still removes Kubernetes's."""
    server, worker = cluster.machines[0], cluster.worker
    cluster.type(server, "muster set kube-proxy.proxy-mode=iptables")
    worker.shell(
        "nft 'add chain ip nat vpn; add rule ip nat vpn meta mark 4 masquerade; add rule ip nat POSTROUTING jump vpn;"
        " add chain ip filter vpn; add rule ip filter vpn ct state new return; add rule ip filter INPUT jump vpn'"
    )
    require("iptables refuses both tables", worker.shell("iptables-save").count("is incompatible") == 2)
    worker.shell("iptables -F FORWARD")
    cluster.type(worker, "muster restart kube-proxy")
    before = kube_proxy(worker)
    wait_until("muster's exceptions", lambda: "muster-pods-" in worker.shell("iptables -S FORWARD"), pause=1)
    for _ in range(15):
        worker.shell(f"curl --silent --show-error --max-time 5 {WEB}; sleep 1")
    require("kube-proxy goes on", before == kube_proxy(worker))
    require_health(server)
    require("the doctor reads the firewall", "cannot be read" not in worker.attempt("muster doctor --all")[1])

    cluster.type(worker, "muster stop")
    rules = worker.shell("nft list ruleset")
    require("only the other program's rules stay", "KUBE-" not in rules and rules.count("jump vpn") == 2)
    worker.shell("nft flush ruleset")
    cluster.type(worker, "muster start")
    cluster.wait_until_whole(server)


@pytest.mark.shape(PAIR)
def test_saved_firewall(cluster: Cluster) -> None:
    """The doctor names a saved ruleset that will not load, and a unit that has failed. The manual's way works."""
    server, worker = cluster.machines[0], cluster.worker
    # A reused cluster may have the other mode, whose saved rules load.
    cluster.type(server, "muster set kube-proxy.proxy-mode=iptables")
    wait_until("kube-proxy's counters", lambda: "-m nfacct" in worker.shell("iptables-save"), seconds=60, pause=1)
    chain = "add chain inet own input { type filter hook input priority 10; }"
    own = f"nft 'add table inet own; {chain}; add rule inet own input tcp dport 23 drop'"
    worker.shell(own)
    worker.shell("(echo flush ruleset; nft list ruleset) >/etc/nftables.conf; systemctl enable nftables")
    worker.sync()
    check = "muster doctor --all --check NET-09"
    expect("the doctor warns", worker, check, "/etc/nftables.conf does not load", "only your own", code=1)
    worker.power_off()
    worker.boot()
    expect("the doctor names the unit", worker, "muster doctor --check NET-10", "nftables.service failed", code=1)

    # The owner's rules of iptables, as `nft list ruleset` saves them.
    for shared in (
        "table ip filter { chain INPUT { type filter hook input priority 0; ct state established accept; }; }",
        "table ip nat { chain POSTROUTING { type nat hook postrouting priority 100; masquerade; }; }",
    ):
        worker.shell("cat >/etc/nftables.conf", stdin=shared + "\n")
        expect("a file that loads may still stop kube-proxy", worker, check, "kube-proxy cannot work")
    require("the trial loads nothing here", "incompatible" not in worker.shell("iptables -t nat -S 2>&1"))
    worker.shell("cat >/etc/nftables.conf", stdin="table inet own { chain c { iif muster0 accept; }; }\n")
    expect("a device of the machine is no fault", worker, check, "only the running machine")

    worker.shell(own)
    cluster.type(worker, SAVE_OWN)
    expect("the file is clean", worker, check, "it loads, and has no rules of Kubernetes")
    cluster.type(worker, "nft delete table inet own; systemctl restart nftables")
    expect("the operator's rule is back", worker, "nft list table inet own", "tcp dport 23 drop")
    expect("the worker forwards Services", worker, f"curl --silent --show-error --max-time 2 {WEB}", "web")
    cluster.wait_until_whole(server)
    worker.shell("systemctl disable nftables; nft delete table inet own")
