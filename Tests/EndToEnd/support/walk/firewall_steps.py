"""Steps in which the operator writes to the machines' firewalls."""

from machines import Machine

from support.walk import laws
from support.walk.deck import step
from support.walk.world import World

FLUSH = "nft flush ruleset"
# For each mode of kube-proxy, the commands that save a firewall with its rules, and that load it.
TOOLS = {
    "iptables": ("iptables-save >/root/firewall", "iptables-restore /root/firewall"),
    "nftables": ("(echo flush ruleset; nft list ruleset) >/root/firewall", "nft -f /root/firewall"),
}


def write(world: World, machines: list[Machine], command: str) -> None:
    world.excuse_failures(laws.RELOAD_LIMIT)
    for machine in machines:
        world.type(machine, command)


@step("kubectl", copies=3)
def reload_firewall(world: World) -> None:
    """The firewalls are saved, and the web pods replaced. Then the firewalls are flushed, loaded, or both."""
    save, load = TOOLS[world.proxy_mode]
    for machine in world.nodes:
        world.type(machine, save)
    world.type(world.server(), "muster kubectl rollout restart deployment/web")
    world.type(world.server(), "muster kubectl rollout status deployment/web --timeout 3m")
    world.settle()
    world.expect_outage()
    world.guard_web()
    for command in world.random.choice([[FLUSH], [load], [FLUSH, load]]):
        write(world, world.nodes, command)
        world.endure(world.random.choice([2, 15]))
