"""Steps in which the operator writes to the machines' firewalls."""

import time

from machines import LabError, Machine, wait_until

from support.walk import laws
from support.walk.console import ask
from support.walk.customer import GREETING
from support.walk.deck import step
from support.walk.world import World

FLUSH = "nft flush ruleset"
# For each mode of kube-proxy, the commands that save a firewall with its rules, and that load it.
TOOLS = {
    "iptables": ("iptables-save >/root/firewall", "iptables-restore /root/firewall"),
    "nftables": ("(echo flush ruleset; nft list ruleset) >/root/firewall", "nft -f /root/firewall"),
}


def write(world: World, machines: list[Machine], command: str) -> float:
    """Returns the moment by which the rules must be back."""
    deadline = time.monotonic() + laws.RELOAD_LIMIT
    world.excuse_failures(laws.RELOAD_LIMIT)
    for machine in machines:
        world.type(machine, command)
    return deadline


def require_repair(world: World, service: str, deadline: float) -> None:
    """The customer meets only the rules of the node that holds the address, and the next step may move that."""

    def is_repaired() -> bool:
        world.look()
        for machine in world.nodes:
            page = ask(machine, f"curl --silent --show-error --max-time 2 {service}").text
            if page != GREETING:
                raise LabError(f"{machine.name} does not forward the Service: {page}")
        return True

    wait_until("the rules of all nodes", is_repaired, seconds=deadline - time.monotonic(), pause=1)


@step("kubectl", copies=3)
def reload_firewall(world: World) -> None:
    """The firewalls are saved, and the web pods replaced. Then the firewalls are flushed, loaded, or both."""
    save, load = TOOLS[world.proxy_mode]
    service = world.server().shell("muster kubectl get service shop --output 'jsonpath={.spec.clusterIP}'")
    for machine in world.nodes:
        world.type(machine, save)
    world.type(world.server(), "muster kubectl rollout restart deployment/web")
    world.type(world.server(), "muster kubectl rollout status deployment/web --timeout 3m")
    world.settle()
    world.expect_outage()
    world.guard_web()
    for command in world.random.choice([[FLUSH], [load], [FLUSH, load]]):
        deadline = write(world, world.nodes, command)
        world.endure(world.random.choice([2, 15]))
    require_repair(world, service, deadline)
