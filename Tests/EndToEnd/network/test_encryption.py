"""Between public addresses, WireGuard carries the pods' traffic, and nothing else does."""

import contextlib
import json
import select
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import applications
import pytest
from cluster import DUAL_STACK, PAIR, Cluster, stock_desk
from machines import DESK, ENVIRONMENT, Machine, wait_until
from networks import PUBLIC, Network, add_wireguard
from support.checks import expect, refused, require
from support.encryption import record, require_stage
from support.nodes import require_contact, require_health
from support.pods import in_pod, pod
from support.switch import frames_with, on_switch
from support.traffic import Traffic, web_pod

MARKER = "a-secret-of-the-pods"
FETCH = f"curl --silent --show-error --fail --max-time 10 --header 'Marker: {MARKER}'"
CLOSED_PORT = "add rule bridge lab ports udp dport 8474 drop"
# It has a large page, and an echo at port 81.
FAR = """
/busybox mkdir /www; echo far >/www/index.html; /busybox head -c 1000000 /dev/urandom >/www/large
/busybox nc -ll -p 81 -e /busybox cat & exec /busybox httpd -f -h /www"""
SERVICE = """
apiVersion: v1
kind: Service
metadata: {name: far}
spec:
  type: LoadBalancer
  clusterIP: 10.96.0.82
  selector: {app: far}
  ports:
    - {name: page, port: 8090, targetPort: 80}
    - {name: echo, port: 8091, targetPort: 81}
    - {name: log, port: 8092, protocol: UDP}
"""
# Sends datagrams from one port, as syslog or a VPN does, until its input ends.
STEADY_SENDER = """
import select, socket, sys
sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
while not select.select([sys.stdin], [], [], 0.2)[0]:
    sender.sendto(b"line", (sys.argv[1], 8092))
"""
POLICY = """
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: far}
spec:
  podSelector: {matchLabels: {app: far}}
  ingress: [{from: [{podSelector: {matchLabels: {app: web}}}]}]
"""
desk = Machine("desk")


def in_web(machine: Machine) -> str:
    return f"nsenter --net --target {web_pod(machine)}"


def start_far(cluster: Cluster, front: str) -> None:
    """Starts a pod on the worker behind a LoadBalancer, and waits until it answers at an address of the server."""
    server, worker = cluster.machines
    server.shell("muster kubectl apply -f -", stdin=json.dumps(pod("far", "far", worker.name, FAR)))
    server.shell("muster kubectl apply -f -", stdin=SERVICE)
    wait_until("the pod", lambda: desk.shell(f"{FETCH} {front}:8090"), pause=1)


@pytest.fixture
def far(cluster: Cluster) -> Iterator[list[str]]:
    """The addresses of a pod on the worker, which is behind a LoadBalancer."""
    server, worker = cluster.machines
    start_far(cluster, PUBLIC.public_address(server))
    yield worker.shell(f"{in_pod(worker, 'far')} hostname -I").split()
    server.shell("muster kubectl delete pod,service far")


@contextlib.contextmanager
def without_failure(cluster: Cluster, what: str) -> Iterator[None]:
    """No request of a pod, a node or a visitor fails meanwhile, and a visitor's open connection lasts."""
    server = cluster.machines[0]
    front = PUBLIC.public_address(server)
    visits: list[tuple[int, str]] = []
    has_ended = threading.Event()

    def visit() -> None:
        while not has_ended.wait(0.2):
            visits.append(desk.attempt(f"{FETCH} {front}:8090"))

    words = [*desk.enter(), "busybox", "nc", front, "8091"]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, env=ENVIRONMENT) as echo:

        def echoes() -> bool:
            assert echo.stdin and echo.stdout
            echo.stdin.write(b"ping\n")
            return select.select([echo.stdout], [], [], 30)[0] != [] and echo.stdout.readline() == b"ping\n"

        traffic, visitor = Traffic(cluster.machines, server), threading.Thread(target=visit)
        visitor.start()
        try:
            assert echoes()
            traffic.wait_until_calm(time.monotonic())
            start = time.monotonic()
            yield
            took = time.monotonic() - start
            traffic.wait_until_calm(time.monotonic())
            require(f"an open connection outlasts {what}", echoes())
        finally:
            has_ended.set()
            visitor.join()
            echo.kill()
            requests = traffic.stop()
    failures = [each for each in requests if each.error] + [text for code, text in visits if code]
    assert not failures, f"requests failed during {what}: {failures}"
    slowest = max(each.seconds for each in requests if each.kind in ("web", "dns"))
    count = len(requests) + len(visits)
    print(f"holds: none of {count} requests fails in {what}, which takes {took:.0f} s; the slowest: {slowest:.1f} s")


@pytest.mark.shape(DUAL_STACK)
@pytest.mark.network(PUBLIC)
def test_encrypted_by_default(cluster: Cluster, far: list[str]) -> None:
    """The switch sees nothing of the pods' traffic, unless the owner allows that. All else works as ever."""
    server, worker = cluster.machines
    front = PUBLIC.public_address(server)
    applications.add_traefik()
    cluster.type(server, "muster enable ingress")
    server.shell("muster kubectl create ingress far --rule '/*=far:8090'")
    wait_until("the Ingress", lambda: "far" in desk.shell(f"{FETCH} {front}"), pause=1)
    ways = {
        "directly": (server, f"{in_web(server)} {FETCH} {far[0]}"),
        "directly with IPv6": (server, f"{in_web(server)} {FETCH} 'http://[{far[1]}]'"),
        "through a Service": (server, f"{in_web(server)} {FETCH} 10.96.0.82:8090"),
        "from a node": (server, f"{FETCH} 10.96.0.82:8090"),
        "through a LoadBalancer": (desk, f"{FETCH} {front}:8090"),
        "from the ingress": (desk, f"{FETCH} {front}"),
    }

    def visible_ways() -> list[str]:
        return [way for way, (at, fetch) in ways.items() if frames_with(MARKER, worker, partial(at.shell, fetch))]

    assert visible_ways() == []
    print(f"holds: the worker's cable shows no marker that is sent {', '.join(ways)}")
    for host in far[0], f"[{far[1]}]":
        large = f"{in_web(server)} {FETCH} --header 'Filler: {'x' * 4000}' 'http://{host}/large' | wc --bytes"
        expect(f"large packets pass to and from {host}", server, large, "1000000")

    server.shell("muster kubectl apply -f -", stdin=POLICY)
    wait_until("a forbidden connection", lambda: desk.attempt(f"{FETCH} --max-time 2 {front}")[0] != 0)
    expect("a NetworkPolicy tells the pods of another node apart", server, ways["directly"][1], "far")
    server.shell("muster kubectl delete networkpolicy far")
    wait_until("an allowed connection", lambda: desk.shell(f"{FETCH} {front}"))

    cluster.type(server, "muster set network.encryption=off")
    require_stage(cluster.machines, "plain")
    assert visible_ways() == list(ways)
    print("holds: with network.encryption=off, it shows each of them")
    cluster.type(server, "muster unset network.encryption")
    require_stage(cluster.machines, "sealed")
    assert visible_ways() == []
    server.shell("muster kubectl delete ingress far; muster disable ingress")


@pytest.mark.shape(DUAL_STACK)
@pytest.mark.network(PUBLIC)
@pytest.mark.usefixtures("far")
@pytest.mark.parametrize("routes", ["on", "tunnel"])
def test_switch_under_traffic(cluster: Cluster, routes: str) -> None:
    """No request fails in a switch to direct routes or VXLAN, nor in the switch back, with a strict rp_filter."""
    server = cluster.machines[0]
    cluster.type(server, f"muster set network={routes}")
    filters = "cat /proc/sys/net/ipv4/conf/eth0/rp_filter /proc/sys/net/ipv4/conf/muster0/rp_filter"
    for machine in cluster.machines:
        machine.shell("for file in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 1 >$file; done")
    for change, stage in ("set network.encryption=off", "plain"), ("unset network.encryption", "sealed"):
        with without_failure(cluster, f"the switch to {stage}"):
            cluster.type(server, f"muster {change}")
            require_stage(cluster.machines, stage)
        for machine in cluster.machines:
            require(f"{machine.name} has its rp_filter back", machine.shell(filters).split() == ["1", "1"])
        require_health(server)


@pytest.mark.shape(PAIR)
def test_switch_on_private_network(cluster: Cluster, install: Callable[..., str]) -> None:
    """A pod from before the switch goes on serving the visitors that it served."""
    server, worker = cluster.machines
    install("install", "--networks")
    for machine in cluster.machines:
        add_wireguard(machine)
    start_far(cluster, server.address)
    count = partial(worker.shell, f"{in_pod(worker, 'far')} grep '^Udp: [0-9]' /proc/net/snmp")

    def require_datagrams(when: str) -> None:
        before = count()
        wait_until(f"a datagram {when}", lambda: count() != before)
        print(f"holds: the datagrams of a steady sender arrive {when}")

    words = [*desk.enter(), sys.executable, "-c", STEADY_SENDER, server.address]
    with subprocess.Popen(words, stdin=subprocess.PIPE, env=ENVIRONMENT):
        require_datagrams("before the switch")
        cluster.type(server, "muster set network.encryption=on")
        require_stage(cluster.machines, "sealed")
        require_datagrams("after the switch")

    rule = f"chain output {{ type filter hook output priority 0; ip daddr {DESK} ip protocol icmp drop; }}"
    server.shell(f"nft 'table ip own {{ {rule}; }}'")
    large = f"{FETCH} --header 'Filler: {'x' * 4000}' {server.address}:8090"
    expect("a large request arrives from a visitor that gets no ICMP", desk, large, "far")


@pytest.mark.shape(DUAL_STACK)
@pytest.mark.network(PUBLIC)
@pytest.mark.usefixtures("far")
def test_new_keys(cluster: Cluster) -> None:
    """Each node gets a new key and forgets its old one, while requests go on."""
    server, worker = cluster.machines
    old = {machine: record(machine)["key"] for machine in cluster.machines}

    def is_done() -> bool:
        has = "wg show muster1; cat /var/lib/muster/components/wireguard.json"
        return not any(key in machine.shell(has) for machine in cluster.machines for key in old.values())

    with without_failure(cluster, "the rotation"):
        cluster.type(server, f"muster set network.key-generation={int(time.time())}")
        wait_until("the end of the old keys", is_done, pause=1)
    secret = worker.shell("wg show muster1 private-key").strip()
    require("no log has the private key", secret not in worker.shell("journalctl") + server.shell("muster events"))
    expect("only root reads it", worker, "stat --format %a /var/lib/muster/components/wireguard.json", "600")


@pytest.mark.shape(DUAL_STACK)
@pytest.mark.network(PUBLIC)
def test_closed_port(cluster: Cluster, far: list[str]) -> None:
    """A closed port fails health, and nothing goes plain until the owner says so. A switch waits for the port."""
    server, worker = cluster.machines
    on_switch(CLOSED_PORT)
    expect("health names the port", server, "muster health", "WireGuard at UDP port 8474", code=1)
    expect("so does the doctor", worker, "muster doctor --check K8S-15", "UDP port 8474", code=1)
    fetch = partial(server.attempt, f"{in_web(server)} {FETCH} --max-time 3 {far[0]}")
    require("nothing falls back", frames_with(MARKER, worker, fetch) == 0 and fetch()[0] != 0)

    cluster.type(server, "muster set network.encryption=off")
    require_stage(cluster.machines, "plain")
    require_contact(cluster, "the way to plain traffic needs no WireGuard")
    with without_failure(cluster, "a switch that cannot be proved"):
        cluster.type(server, "muster unset network.encryption")
        expect("health says what it waits for", server, "muster health", "has not finished its switch", code=1)
        expect("the doctor has it, too", worker, "muster doctor", "no WireGuard handshake with n1 at UDP", code=1)
        require_stage(cluster.machines, "testing")
        on_switch("")
        require_stage(cluster.machines, "sealed")
    require_health(server)


@pytest.mark.shape(DUAL_STACK)
@pytest.mark.network(PUBLIC)
def test_stop_in_switch(cluster: Cluster) -> None:
    """A stop deletes the node's key. The way back does not need it, and the start skips no proof."""
    server, worker = cluster.machines
    cluster.type(worker, "muster stop --no-move")
    cluster.type(server, "muster set --force network.encryption=off")
    cluster.type(worker, "muster start")
    require_stage(cluster.machines, "plain")
    require_contact(cluster, "a node without its key finds the way back")

    on_switch(CLOSED_PORT)
    cluster.type(server, "muster unset network.encryption")
    require_stage(cluster.machines, "testing")
    cluster.type(worker, "muster stop --no-move")
    cluster.type(worker, "muster start")
    require_stage(cluster.machines, "testing")
    require_contact(cluster, "pods stay on the way that works")
    on_switch("")
    require_stage(cluster.machines, "sealed")
    require_health(server)


@pytest.mark.shape(DUAL_STACK)
@pytest.mark.network(PUBLIC)
def test_removed_node(cluster: Cluster) -> None:
    """A removed node keeps its key and its routes, and reaches no pod: neither through WireGuard nor beside it."""
    server, worker = cluster.machines
    target = server.shell(f"{in_web(server)} hostname -I").split()[0]
    fetch = f"{in_web(worker)} {FETCH} --max-time 3 {target}"
    expect("a member reaches the pod", worker, fetch, "web")
    # So it does not learn of its removal.
    worker.shell("systemctl kill --kill-whom main --signal STOP muster")
    server.shell("muster remove-node n4 --force --yes --reason test")
    wait_until("the end of the peer", lambda: server.shell("wg show muster1 peers") == "")
    refused("a removed node does not", worker, fetch, "curl: (28)")

    # Its pod's packets now arrive plain. No answer could come back, so the pod counts them.
    count = f"{in_web(server)} grep '^Udp: [0-9]' /proc/net/snmp"
    send = f"{in_web(worker)} bash -c 'echo x >/dev/udp/{target}/9'"
    server.shell("for file in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 >$file; done")
    worker.shell(f"ip route replace {target} via {PUBLIC.public_address(server)}")
    before = server.shell(count)
    require("they are on the cable", frames_with("x\n", server, partial(worker.shell, f"{send}; sleep 1")) > 0)
    require("but they do not reach the pod", server.shell(count) == before)


@pytest.mark.network(PUBLIC)
def test_refused_join(lab: None, package: Path, network: Network) -> None:
    """A machine without WireGuard or with a closed port is refused with the cure, and joins after it."""
    cluster = Cluster(print, PAIR, network)
    server, worker = cluster.machines
    release = stock_desk()
    network.up([server.name, worker.name], package, have_own_disks=True)
    cluster.found(release)
    invitation = server.shell("muster add-node --format short").splitlines()[0].split()[-1]
    worker.shell("umask 077; cat >/root/invitation", stdin=invitation)
    join = "muster join - --worker </root/invitation"

    for machine, place in (worker, "but WireGuard"), (server, "but on n1, WireGuard"):
        machine.shell("mv /usr/bin/wg /root")
        cure = "install --no-install-recommends wireguard-tools"
        refused(f"{machine.name} lacks wg", worker, join, "nothing was changed", place, cure)
        machine.shell("mv /root/wg /usr/bin")
    cure = "UDP port 8474 of 203.0.113.4. Open that port"
    on_switch(CLOSED_PORT)
    refused("the provider drops the port", worker, join, "nothing was changed", cure)
    on_switch("")
    rule = "chain input { type filter hook input priority 0; udp dport 8474 drop; }"
    worker.shell(f"nft 'table inet own {{ {rule}; }}'")
    refused("the machine drops the port", worker, join, "nothing was changed", cure)
    worker.shell("nft delete table inet own")
    require("the trial leaves no rule", "trial" not in worker.shell("nft list ruleset; iptables-save"))
    require("the cluster has not changed", "n4" not in server.shell("muster nodes"))

    cluster.type(worker, join)
    require_stage(cluster.machines, "sealed")
    require_health(server)
