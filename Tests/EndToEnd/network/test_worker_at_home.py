"""A worker behind a home's NAT, whose server stands in a cloud."""

import json
from pathlib import Path

import pytest
from cluster import PAIR, Cluster, stock_desk
from machines import TOOLS, Machine, write
from networks import CLOUD_AND_HOME, Network
from support.checks import expect, refused, require
from support.nodes import require_contact

VPN = "10.8.0"
OPTIONS = "/var/lib/muster/agent.yaml"


def connect(server: Machine, worker: Machine) -> None:
    """Sets WireGuard up. Where the kernel lacks it, wg-quick takes wireguard-go."""
    keys = {}
    for machine in server, worker:
        machine.shell("umask 077; wg genkey >/etc/wireguard/key")
        keys[machine] = machine.shell("wg pubkey </etc/wireguard/key").strip()
    endpoint = f"Endpoint = {CLOUD_AND_HOME.public_address(server)}:51820\nPersistentKeepalive = 25\n"
    server.shell("ufw allow 51820/udp")
    CLOUD_AND_HOME.admit_nodes(server, f"{VPN}.0/24")
    for machine, number, peer, more in (server, 1, worker, ""), (worker, 2, server, endpoint):
        own = f"Address = {VPN}.{number}/24\nListenPort = 51820\nPostUp = wg set wg0 private-key /etc/wireguard/key\n"
        other = f"PublicKey = {keys[peer]}\nAllowedIPs = {VPN}.0/24\n{more}"
        write(machine.path("/etc/wireguard/wg0.conf"), f"[Interface]\n{own}[Peer]\n{other}")
        machine.shell("systemctl enable --now wg-quick@wg0")


def move(machine: Machine, options: str) -> None:
    """The steps for a node that exists already."""
    machine.shell(f"touch {OPTIONS}; sed -i '/^address:/d; /^listen:/d' {OPTIONS}; cat >>{OPTIONS}", stdin=options)
    machine.shell("systemctl restart muster")


@pytest.mark.network(CLOUD_AND_HOME)
def test_worker_at_home(lab: None, package: Path, network: Network) -> None:
    """The join and the doctor name the VPN, and the manual's steps make the worker's pods reachable."""
    cluster = Cluster(print, PAIR, network)
    server, worker = cluster.machines
    release = stock_desk()
    network.up([server.name, worker.name], package, have_own_disks=True)
    public = CLOUD_AND_HOME.public_address(server)
    refused("init names the option for NAT", server, f"muster init --address {public}", f"--listen {server.address}")
    cluster.found(release)
    require("the join names the cure", "connect the machines by a VPN" in cluster.join(worker))
    web = (TOOLS / "web.yaml").read_text().replace("replicas: 4", "replicas: 2")
    server.shell("muster kubectl apply -f -", stdin=web)
    expect("health fails", server, "muster health", "n1 does not reach the kubelet of n4", code=1)
    expect("the doctor names the cure", server, "muster doctor --check K8S-15", "needs a VPN", code=1)

    connect(server, worker)
    move(server, f"address: {VPN}.1\n")
    move(worker, f"address: {VPN}.2\npeer: [n1={VPN}.1]\n")
    cluster.wait_until_whole(server)
    require_contact(cluster, "the pods of both sites reach one another")
    for machine in cluster.machines:
        expect(f"the doctor of {machine.name} finds no failure", machine, "muster doctor")

    server.shell("muster kubectl expose deployment web --name front --type LoadBalancer --port 8090 --target-port 80")
    patch = json.dumps({"spec": {"externalIPs": [server.address]}})
    server.shell(f"muster kubectl patch service front --patch '{patch}'")
    fetch = f"curl --silent --show-error --fail --max-time 4 {public}:8090"
    expect("a visitor gets an answer at the server's public address", Machine("desk"), fetch, "web")
