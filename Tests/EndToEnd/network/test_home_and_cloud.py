"""The first application in the networks that people have, before and after everything has lost power."""

from collections.abc import Callable

import pytest
from applications import add_traefik
from authority import authority, visit
from cluster import CREDENTIALS, DUAL_STACK, PAIR, Cluster
from machines import Machine, wait_until
from networks import CLOUD, HOME
from support import notes
from support.checks import expect, refused, require
from support.nodes import require_contact

desk = Machine("desk")
NOTE = "written-before-the-power-cut"
SITE = "shop.example.org"
FETCH = "curl --silent --show-error --fail --max-time 4"


def deploy(cluster: Cluster) -> None:
    """The steps of "First application", for a page that lies in a volume."""
    server = cluster.machines[0]
    add_traefik()
    notes.deploy(server, NOTE)
    server.shell(f"{notes.IN_POD} sync /data/note /data")
    cluster.type(server, "muster enable ingress")
    cluster.type(server, f"{notes.KUBECTL} create ingress notes --rule '/*=notes:80'")


def require_page(command: str) -> None:
    wait_until(f"the page from: {command}", lambda: NOTE in desk.shell(command), seconds=300, pause=2)
    print(f"holds: the page comes from {command.split()[-1]}")


def require_healthy_machines(cluster: Cluster) -> None:
    expect("the cluster is healthy", cluster.machines[0], "muster health")
    require_contact(cluster, "the pods of both machines reach one another")
    for machine in cluster.machines:
        expect(f"the doctor of {machine.name} finds no failure", machine, "muster doctor")


def cut_power(cluster: Cluster, before_router: Callable[[Machine], None]) -> None:
    """Everything loses power. The router boots once `before_router` has returned for each machine."""
    for machine in Machine("router"), *cluster.machines:
        machine.power_off()
    for machine in cluster.machines:
        machine.boot()
    for machine in cluster.machines:
        before_router(machine)
    cluster.network.boot_router()


@pytest.mark.shape(DUAL_STACK)
@pytest.mark.network(HOME)
def test_home(cluster: Cluster) -> None:
    """With DHCP and both families, the page is served, and again after a power cut with a late router."""
    server = cluster.machines[0]
    ipv6 = f"{HOME.PREFIX}200"

    def require_service() -> None:
        for host in HOME.WILDCARD, f"[{ipv6}]":
            require_page(f"{FETCH} http://{host}/note")
        for machine in cluster.machines:
            addresses = f"muster kubectl get node {machine.name} --output jsonpath={{.status.addresses[*].address}}"
            expect("the Node has both addresses", server, addresses, f"{machine.address} {HOME.ipv6_address(machine)}")
        resolver = server.shell(f"{notes.IN_POD} cat /etc/resolv.conf")
        require("a pod lacks the domain with the wildcard", "search" in resolver and HOME.DOMAIN not in resolver)
        require_healthy_machines(cluster)

    def require_waiting(machine: Machine) -> None:
        state = "systemctl show --property StatusText muster"
        wait_until("an agent that waits", lambda: "waiting for the network" in machine.shell(state), pause=1)

    cluster.type(server, f"muster set load-balancer-pool={HOME.WILDCARD},{ipv6}")
    deploy(cluster)
    require_service()
    cut_power(cluster, before_router=require_waiting)
    require_service()


@pytest.mark.shape(PAIR)
@pytest.mark.network(CLOUD)
def test_cloud(cluster: Cluster) -> None:
    """Behind NAT and ufw, everything is served at the outer and the inner addresses, and again after a power cut."""
    server = cluster.machines[0]
    trust = f"--cacert {CREDENTIALS}/ca.crt --cert {CREDENTIALS}/client.pem"

    def require_service() -> None:
        for machine in cluster.machines:
            for host in CLOUD.public_address(machine), machine.address:
                require_page(f"{FETCH} http://{host}:8090/note")
        for host in CLOUD.public_address(server), server.address:
            require_page(f"{FETCH} http://{host}/note")
            require_page(visit(f"{SITE}/note", address=host))
            expect(f"the API answers at {host}", desk, f"{FETCH} {trust} https://{host}:6443/version", "gitVersion")
        require_healthy_machines(cluster)
        kubelet = f"{FETCH} --insecure https://{CLOUD.public_address(server)}:10250"
        refused("ufw keeps a visitor from the kubelet", desk, kubelet, "curl: (28)")
        expect("the doctor lists the port past ufw", server, "muster doctor --check NET-08", "past ufw", "8090/tcp")

    def require_agent(machine: Machine) -> None:
        wait_until("an agent that runs", lambda: machine.shell("systemctl is-active muster"), pause=1)

    deploy(cluster)
    balancer = "--name front --type LoadBalancer --port 8090 --target-port 80"
    server.shell(f"{notes.KUBECTL} expose deployment notes {balancer}")
    with authority(cluster, lifetime=90 * 86400, address=CLOUD.public_address(server), is_pool=False):
        server.shell("muster set acme.email=me@example.org")
        server.shell(f"{notes.KUBECTL} create ingress shop --rule '{SITE}/*=notes:80,tls=shop-tls'")
        require_service()
        cut_power(cluster, before_router=require_agent)
        require_service()
