"""If a machine breaks its pods, muster says which step fails."""

import json
import re
import time

import pytest
from cluster import PAIR, TWO_WORKERS, Cluster
from machines import Machine, wait_until
from support.checks import expect, require_in_time
from support.nodes import METRICS, require_health
from support.traffic import web_pod

# The seconds in which `health` must notice.
NOTICE_LIMIT = 30
FOREIGN_CHAIN = "add table inet own; add chain inet own {0} {{ type filter hook {0} priority 10; }}"
# What breaks the pods of n4, what `health` must say, and what undoes it.
BREAKS = {
    "a firewall rejects what is forwarded": (
        f"nft '{FOREIGN_CHAIN.format('forward')}; add rule inet own forward reject'",
        "n4 does not forward",
        "nft delete table inet own",
    ),
    "a firewall closes the kubelet's port": (
        "iptables -I INPUT -p tcp --dport 10250 -j DROP",
        "does not reach the kubelet of n4",
        "iptables -D INPUT -p tcp --dport 10250 -j DROP",
    ),
    "a firewall closes the port of DNS": (
        f"nft '{FOREIGN_CHAIN.format('input')}; add rule inet own input udp dport 1053 drop'",
        "pods on n4 get no answer from the cluster's DNS",
        "nft delete table inet own",
    ),
}
# The same for what only a real pod shows.
START_BREAKS = {
    "the kubelet cannot mount": ("chmod -x /usr/bin/mount", "kube-api-access", "chmod +x /usr/bin/mount"),
    "the registry is out of reach": (
        "iptables -I OUTPUT -p tcp --dport 5000 -j REJECT --reject-with tcp-reset",
        "the pod default/late does not start on n4: Failed to pull",
        "iptables -D OUTPUT -p tcp --dport 5000 -j REJECT --reject-with tcp-reset",
    ),
}
RUNC = "/var/lib/muster/programs/current/runc"
LEASES = "/run/muster/addresses/muster"


def require_notice(what: str, server: Machine, words: str) -> None:
    began = time.monotonic()
    expect(f"health notices that {what}", server, "muster health", "NOT HEALTHY", words, code=1)
    require_in_time("until health notices", time.monotonic() - began, NOTICE_LIMIT)


@pytest.mark.shape(TWO_WORKERS)
def test_firewalls(cluster: Cluster) -> None:
    """A firewall breaks a node's pods in several ways. Health names the step, and the doctor's cure works."""
    server, worker = cluster.machines[0], cluster.worker
    for what, (damage, words, undo) in BREAKS.items():
        worker.shell(damage)
        require_notice(what, server, words)
        expect("the metrics have it", server, METRICS, "muster_probe_failing{", 'to="n4"')

        def is_cured() -> bool:
            said = worker.shell("muster doctor --check K8S-15 || true")
            if cure := re.search(r"fix: (.*)", said):
                cluster.type(worker, cure[1])
            return bool(server.shell("muster health --wait --timeout 15s"))

        wait_until("the doctor's cure", is_cured, seconds=90, pause=1)
        print("holds: the doctor's cure works as printed")
        worker.shell(undo)


@pytest.mark.shape(PAIR)
def test_visitor(cluster: Cluster) -> None:
    """Health notices a LoadBalancer that answers inside the cluster, and not at its address."""
    server, worker = cluster.machines[0], cluster.worker
    server.shell("muster kubectl expose deployment web --name front --type LoadBalancer --port 8090 --target-port 80")
    fetch = f"curl --silent --max-time 2 {worker.address}:8090"
    expect("a visitor gets an answer", Machine("desk"), fetch, "web")
    rule = f"PREROUTING --destination {worker.address} -p tcp --dport 8090 -j DROP"
    worker.shell(f"iptables -t raw -I {rule}")
    require_notice("a rule drops the visitors", server, "n4 does not pass visitors on to a LoadBalancer")
    worker.shell(f"iptables -t raw -D {rule}")
    require_health(server)
    server.shell("muster kubectl delete service front")


@pytest.mark.shape(TWO_WORKERS)
def test_broken_node(cluster: Cluster) -> None:
    """A node's pods break in ways that only a trial shows, and health names the step."""
    server, worker = cluster.machines[0], cluster.worker
    worker.shell(f"chmod -x {RUNC}")
    require_notice("runc cannot be run", server, "no pod starts on n4")
    worker.shell(f"chmod +x {RUNC}")
    require_health(server)

    worker.shell("mount --bind /var/log/pods /var/log/pods; mount -o remount,bind,ro /var/log/pods")
    require_notice("the pods' logs are read-only", server, "/var/log/pods cannot be written")
    worker.shell("umount /var/log/pods")
    require_health(server)

    redirect = "PREROUTING -p tcp --dport 80 -j REDIRECT --to-ports 8080"
    worker.shell(f"iptables -t nat -A {redirect}")
    require_notice("a rule takes port 80 away", server, "do not reach pods on n4")
    worker.shell(f"iptables -t nat -D {redirect}")
    require_health(server)

    # No program changes, so only the pod that cannot start tells the probe to try.
    prefix = server.shell("muster kubectl get node n4 --output jsonpath={.spec.podCIDR}").rpartition(".")[0]
    worker.shell(f"cd {LEASES}; for n in $(seq 2 254); do [ -e {prefix}.$n ] || echo taken >{prefix}.$n; done")
    spec = json.dumps({"spec": {"nodeName": worker.name, "terminationGracePeriodSeconds": 0}})
    server.shell(f"muster kubectl run late --image busybox:lab --overrides '{spec}' -- sleep 999")
    require_notice("the pods' addresses are used up", server, "no IP addresses available")
    worker.shell(f"cd {LEASES}; grep --files-with-matches --line-regexp taken * | xargs rm")
    server.shell("muster kubectl delete pod late")
    require_health(server)


@pytest.mark.shape(PAIR)
def test_failed_start(cluster: Cluster) -> None:
    """Health names a pod that its machine keeps from starting, but not one with a fault of its own."""
    server, worker = cluster.machines[0], cluster.worker
    spec = json.dumps({"spec": {"nodeName": worker.name, "terminationGracePeriodSeconds": 0}})
    run = f"muster kubectl run --overrides '{spec}' --image-pull-policy Always"
    server.shell(f"{run} typo --image busybox:typo")
    expect("a pod with a wrong image waits", server, "muster kubectl get pod typo", "ImagePullBackOff")
    for what, (damage, words, undo) in START_BREAKS.items():
        worker.shell(damage)
        server.shell(f"{run} late --image busybox:lab -- sleep 999")
        require_notice(what, server, words)
        worker.shell(undo)
        server.shell("muster kubectl wait --for condition=Ready --timeout 3m pod/late")
        require_health(server)
        server.shell("muster kubectl delete pod late")
    server.shell("muster kubectl delete pod typo")


@pytest.mark.shape(TWO_WORKERS)
def test_broken_running_pods(cluster: Cluster) -> None:
    """Health notices what breaks running pods but spares the probes' own, and its advice works."""
    server, worker = cluster.machines[0], cluster.worker
    in_pod = f"nsenter --net --target {web_pod(worker)}"
    device = worker.shell(f"ip route show $({in_pod} hostname -I)").split()[2]
    worker.shell(f"tc qdisc add dev {device} root pfifo limit 0")
    require_notice("a pod's device drops everything", server, "a pod on n4 is cut off")
    worker.shell(f"tc qdisc delete dev {device} root")
    require_health(server)

    prefix = server.shell("muster kubectl get node n2 --output jsonpath={.spec.podCIDR}").rpartition(".")[0]
    freezer = "/sys/fs/cgroup/freezer/kubepods/freezer.state"
    for what, damage, words in [
        ("a route hides some pods", f"ip route add blackhole {prefix}.0/25", "hides pods of another node"),
        ("the pods are frozen", f"echo FROZEN >{freezer} || systemctl freeze kubepods.slice", "are frozen"),
    ]:
        worker.shell(damage)
        require_notice(what, server, words)
        said = server.shell("muster health || true")
        cure = re.search(r"(ip route delete|echo \w+) [\w./>]+", said)
        assert cure, f"health names no cure: {said}"
        worker.shell(cure[0])
        require_health(server)
