"""Steps that add nodes, take them out, or change what they do."""

import json
import re

from machines import LabError, Machine

from support.walk.console import KILLED, ask
from support.walk.deck import step
from support.walk.world import REFUSED, TIMED_OUT, World

JOIN_OPTIONS = {"control-plane": "", "worker": " --worker", "arbiter": " --arbiter"}


def invitation(world: World) -> str:
    world.console.typed["add-node"] += 1
    return world.server().shell("muster add-node --format short").splitlines()[0].split()[-1]


def admit(world: World, machine: Machine, role: str, options: str = "") -> None:
    world.type(machine, f"muster join -{JOIN_OPTIONS[role]}{options}", stdin=invitation(world))
    world.roles[machine] = role


def any_role(world: World) -> str:
    if len(world.servers) < world.least_servers:
        return "control-plane"
    return world.random.choices(list(JOIN_OPTIONS), [5, 3, 1])[0]


def dispensable(world: World) -> list[Machine]:
    """Returns the members without which an API server is left."""
    return [each for each in world.members() if world.servers != [each]]


@step("add-node", "join", needs=lambda world: world.outsiders)
def join(world: World) -> None:
    """A new machine joins."""
    machine = world.outsiders[0]
    world.unpack(machine)
    admit(world, machine, any_role(world))


@step("leave", "remove-node", "reset", copies=2, needs=dispensable)
def leave(world: World) -> None:
    """A node leaves, and is reset or goes away."""
    machine = world.random.choice(dispensable(world))
    if world.attempt(machine, "muster leave --yes --ignore-budgets"):
        del world.roles[machine]
        world.type(machine, "muster reset --yes")
        machine.scrap()


@step("leave", "join", needs=dispensable)
def leave_and_return(world: World) -> None:
    """A node leaves, and takes its own place again."""
    machine = world.random.choice(dispensable(world))
    if world.attempt(machine, "muster leave --yes --ignore-budgets"):
        admit(world, machine, world.roles.pop(machine), f" --replace {machine.name}")


@step("remove-node", needs=dispensable)
def remove_running_node(world: World) -> None:
    """A node that runs is removed from another one."""
    machine = world.random.choice(dispensable(world))
    command = f"muster remove-node {machine.name} --force --reason walk --yes --ignore-budgets --timeout 1m"
    if world.attempt(world.server(but=machine), command):
        del world.roles[machine]
        machine.scrap()


@step("role", copies=3, needs=dispensable)
def role(world: World) -> None:
    """A member gets another role."""
    machine = world.random.choice(dispensable(world))
    new = world.random.choice([each for each in JOIN_OPTIONS if each != world.roles[machine]])
    if world.attempt(world.server(but=machine), f"muster role {machine.name} {new} --yes --ignore-budgets"):
        world.roles[machine] = new


@step("maintenance enter", "maintenance exit", copies=3)
def maintenance(world: World) -> None:
    """A node is drained. The operator gives a drain that is held up a while, and then ends the maintenance."""
    machine = world.random.choice(world.nodes)
    command = f"muster maintenance enter {machine.name} --drain --force --delete-emptydir-data"
    planned = world.type(world.server(), f"{command} --dry-run", allow=[1, *REFUSED])
    drained = world.type(world.server(), command, allow=[*REFUSED, TIMED_OUT, KILLED], limit=25)
    for note in re.findall(r"note: (no other node .*)", drained.text):
        if note not in planned.text:
            raise LabError(f"the dry run did not say: {note}")
    world.endure(5)


@step("stop", "start", copies=2)
def stop(world: World) -> None:
    """Kubernetes and the pods are stopped on a node. A part with a pod elsewhere goes on."""
    world.spread_web()
    machine = world.random.choice(world.nodes)
    world.cause = machine.name
    world.interrupted = {part for part in world.customer.answers if world.hosts_of(part) == {machine.name}}
    if "web" not in world.interrupted:
        world.guard_web()
    stopped = world.type(machine, "muster stop")
    if machine in world.servers and len(world.servers) > 1:
        world.type(machine, "muster kubectl get nodes")
    world.endure(world.random.choice([2, 40]))
    world.follow(machine, stopped)


@step("add-node", "token revoke")
def revoke_invitation(world: World) -> None:
    """An invitation is revoked."""
    server = world.server()
    invitation(world)
    newest = json.loads(server.shell("muster token list --output json"))["tokens"][-1]
    world.type(server, f"muster token revoke {newest['id']}")


@step("user add", "user revoke")
def user(world: World) -> None:
    """A person gets a kubeconfig, and loses it."""
    server, name = world.server(), f"guest-{world.random.randrange(10**6)}"
    world.type(server, f"umask 077; muster user add {name} --role view >/root/{name}.conf")
    world.type(server, f"muster user revoke {name}")


@step("set")
def policy(world: World) -> None:
    """The number of standbys or the patience with a voter changes."""
    change = world.random.choice(["standbys 0", "standbys 3", "suspect-after 5s", "suspect-after 10s"])
    world.type(world.server(), f"muster set {change} --yes")


@step("init")
def repeat_init(world: World) -> None:
    """The first command is typed again, on a member."""
    machine = world.random.choice(world.nodes)
    world.attempt(machine, "muster init")
    if ask(machine, "muster status").code:
        raise LabError(f"{machine.name} does not answer after a repeated init")
