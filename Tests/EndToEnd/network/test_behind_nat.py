"""A cluster of cloud machines, whose public addresses are translated to their own."""

from pathlib import Path

import machines
import mirror
from cluster import PAIR, Cluster, stock_desk
from machines import DESK, TOOLS, Machine, wait_until, write
from support.checks import expect, refused

PUBLIC_PREFIX = "203.0.113"


def public_address(machine: Machine) -> str:
    return f"{PUBLIC_PREFIX}.{machine.name[1:]}"


def translate(cluster: Cluster) -> None:
    """Makes the desk a provider's router, which also sends back what a machine sends to its own public address."""
    lines = ["add table ip cloud"]
    for hook, priority in ("prerouting", -100), ("output", -100), ("postrouting", 100):
        lines.append(f"add chain ip cloud {hook} {{ type nat hook {hook} priority {priority}; }}")
    for machine in cluster.machines:
        inner, outer = machine.address, public_address(machine)
        lines += [f"add rule ip cloud {hook} ip daddr {outer} dnat to {inner}" for hook in ("prerouting", "output")]
        lines.append(f"add rule ip cloud postrouting ip saddr {inner} snat to {outer}")
    script = "; ".join(lines)
    Machine("desk").shell(
        f"""ip route add {PUBLIC_PREFIX}.0/24 dev switch
        sysctl --quiet --ignore net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=0
        chroot "$LAB/debian" nft '{script}'"""
    )


def require_service(cluster: Cluster) -> None:
    """The cluster is whole, visitors get answers at all addresses, and no doctor finds a failure."""
    cluster.wait_until_whole(cluster.machines[0], more_endpoints=len(cluster.machines))
    for machine in cluster.machines:
        addresses = f"{public_address(machine)} {machine.address}"
        fetch = f"for address in {addresses}; do curl --silent --fail --max-time 4 $address:8090; done"

        def answers(fetch: str = fetch) -> bool:
            return "web" in Machine("desk").shell(fetch)

        wait_until(f"answers at {addresses}", answers, pause=1)
        expect(f"the doctor of {machine.name} finds no failure", machine, "muster doctor")


def test_behind_nat(lab: None, package: Path) -> None:
    """With the advised options, a LoadBalancer serves at both addresses, and again after a power cut."""
    cluster = Cluster(lambda _: None, PAIR)
    server, worker = cluster.machines
    release = stock_desk()
    machines.up([server.name, worker.name], package)
    translate(cluster)

    init = f"muster init --version {release} --from {mirror.ADDRESS} --address {public_address(server)}"
    refused("init names the option for NAT", server, init, f"add --listen {server.address}")
    server.shell(f"{init} --listen {server.address}")
    server.shell(f"muster set registry.docker.io=http://{DESK}:5000")
    cluster.join(worker, f"--address {public_address(worker)} --listen {worker.address}")
    write(server.path("/root/web.yaml"), (TOOLS / "web.yaml").read_text().replace("replicas: 4", "replicas: 2"))
    server.shell("muster kubectl apply -f /root/web.yaml")
    server.shell("muster kubectl expose deployment web --name front --type LoadBalancer --port 8090 --target-port 80")
    require_service(cluster)

    for machine in cluster.machines:
        machine.power_off()
    for machine in cluster.machines:
        machine.boot()
    require_service(cluster)
