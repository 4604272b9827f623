"""Steps in which something goes wrong, and is put right after a while."""

import json

from machines import DESK, PATIENCE, LabError, Machine, wait_until

from support.walk import laws, owner
from support.walk.change_steps import any_setting
from support.walk.console import KILLED, ask
from support.walk.deck import step
from support.walk.membership_steps import JOIN_OPTIONS, any_role, invitation
from support.walk.world import REFUSED, TIMED_OUT, World

# Shorter than it takes to find a machine down, and longer than it takes to move its pods.
DURATIONS = [4, 45]
LOG = "/var/lib/muster/log"


def victim(world: World) -> Machine:
    """Returns a member; half of the time, the one with the volume."""
    drawn = world.random.choice(world.members())
    return world.host_of_writer() if world.random.random() < 0.5 else drawn


def lose(world: World, machine: Machine) -> None:
    world.expect_outage(machine.name)
    world.away.add(machine)
    world.owner.lose(machine)


def can_lose_server(world: World) -> bool:
    return len(world.voters) >= 3 and len(world.servers) >= 2


def cut_power(world: World, machine: Machine) -> None:
    """If the cluster and a web pod outlast that, requests may fail only for the first seconds."""
    if (machine not in world.voters or can_lose_server(world)) and world.hosts_of("web") != {machine.name}:
        world.type(world.server(), "muster status --wait-available")
        world.guard_web()
        world.excuse_failures(laws.POWER_CUT_LIMIT)
    lose(world, machine)
    machine.power_off()


@step(copies=3)
def power_cut(world: World) -> None:
    """A machine loses power."""
    world.spread_web()
    cut_power(world, victim(world))
    world.endure(world.random.choice(DURATIONS))
    world.away.clear()


@step()
def long_power_cut(world: World) -> None:
    """A machine is off for so long that the owner must hear of it."""
    lose(world, machine := world.random.choice(world.members()))
    machine.power_off()
    world.endure(owner.LIMIT + 30)
    world.away.clear()


@step(needs=can_lose_server)
def long_outage(world: World) -> None:
    """A voter's cable is out, and then all others but one server lose power. The pings must stop."""
    survivor = world.random.choice(world.servers)
    unplugged, *others = (each for each in world.voters if each is not survivor)
    lose(world, unplugged)
    unplugged.unplug()
    world.endure(world.random.choice(DURATIONS))
    for machine in others:
        lose(world, machine)
        machine.power_off()
    world.cause = ""
    # A ping is due each minute.
    world.endure(owner.LIMIT + 75)
    unplugged.plug()
    world.away.clear()


@step("set", "unset", copies=2, needs=can_lose_server)
def set_without_server(world: World) -> None:
    """A registry's mirror is set while a server is off. The server has it after its return."""
    world.spread_web()
    cut_power(world, machine := world.random.choice(world.servers))
    world.endure(laws.POWER_CUT_LIMIT)
    host = f"r{world.random.randrange(10**6)}.test"
    # A rollout that waits for the server would never end.
    world.type(world.server(), f"muster set registry.{host}=http://{DESK}:5000", limit=PATIENCE)
    world.away.clear()
    world.settle()
    search = f"find /var/lib/muster -path '*/registries/{host}/hosts.toml' | grep ."
    wait_until(f"the mirror on {machine.name}", lambda: ask(machine, search).code == 0, seconds=60, pause=1)
    world.type(machine, f"muster unset registry.{host}")


@step()
def blackout(world: World) -> None:
    """All machines lose power."""
    world.expect_outage()
    for machine in world.members():
        machine.power_off()


@step(copies=3)
def pull_cable(world: World) -> None:
    """A machine's cable is out."""
    lose(world, machine := victim(world))
    machine.unplug()
    world.endure(world.random.choice(DURATIONS))
    machine.plug()
    world.away.clear()


@step(copies=2)
def kill_agent(world: World) -> None:
    """An agent is killed. No pod may notice."""
    world.type(world.random.choice(world.members()), "systemctl kill --signal KILL --kill-whom main muster")


@step(copies=2, needs=can_lose_server)
def lose_node_after_wait(world: World) -> None:
    """An agent restarts, perhaps without its objects. Once --wait-available returns, another voter dies."""
    restarted, lost = world.random.sample(world.voters, 2)
    forget = f"rm -r {LOG}/datastore; " if world.random.random() < 0.5 else ""
    world.type(restarted, f"systemctl stop muster; {forget}systemctl start muster")
    if "high-availability: yes" not in world.type(restarted, "muster status --wait-available").text:
        raise LabError("--wait-available returned without high availability")
    lose(world, lost)
    lost.power_off()
    write = f"muster kubectl annotate --overwrite service shop step={world.start} --request-timeout 5s"
    wait_until("a write without that node", lambda: ask(world.server(), write).code == 0, seconds=60, pause=1)
    world.away.clear()


@step("fence", needs=can_lose_server)
def fence(world: World) -> None:
    """A machine is switched off and fenced, and comes back."""
    lose(world, machine := world.random.choice(world.nodes))
    machine.power_off()
    wait_until("the fence", lambda: world.attempt(world.server(), f"muster fence {machine.name}"), 120, pause=5)
    world.endure(5)
    world.away.clear()


@step()
def full_disk(world: World) -> None:
    """The disk with a voter's log is full. No pod may notice."""
    machine = world.random.choice(world.voters)
    machine.shell(
        f"systemctl stop muster; mv {LOG} {LOG}.disk; mkdir {LOG}\n"
        f"mount -t tmpfs -o size=$(($(du -sm {LOG}.disk | cut -f1) + 400))m,mode=700 disk {LOG}\n"
        f"cp -a {LOG}.disk/. {LOG}; rm -r {LOG}.disk; systemctl start muster; muster status --wait-available"
    )
    world.type(machine, f"cat /dev/zero >{LOG}/filler", allow=[1])
    large = "head -c 700000 /dev/urandom >/root/large; muster kubectl create configmap large --from-file /root/large"
    for _ in range(4):
        ask(world.server(), f"{large} --request-timeout 3s; muster kubectl delete configmap large --request-timeout 3s")
    world.endure(10)
    world.type(machine, f"rm {LOG}/filler")
    world.settle()
    # The service does not start while systemd remembers a disk that is not mounted.
    machine.shell(
        f"systemctl stop muster; cp -a {LOG} {LOG}.disk; umount --lazy {LOG}; rmdir {LOG}; mv {LOG}.disk {LOG}\n"
        "systemctl daemon-reload; systemctl reset-failed; systemctl start muster"
    )
    machine.sync()


@step("join", copies=2, needs=lambda world: world.outsiders)
def kill_join(world: World) -> None:
    """A join is killed, and typed again."""
    machine, role, connection = world.outsiders[0], any_role(world), invitation(world)
    command = f"muster join -{JOIN_OPTIONS[role]}"
    world.unpack(machine)
    if world.type(machine, command, connection, allow=[KILLED], limit=world.random.uniform(0.5, 8)).code:
        world.type(machine, command, connection)
    world.roles[machine] = role


@step("set")
def kill_set(world: World) -> None:
    """A change of a setting is killed together with its agent."""
    server = world.server()
    world.type(server, f"muster set {any_setting(world)}", allow=[KILLED], limit=world.random.uniform(0.5, 5))
    world.type(server, "systemctl kill --signal KILL --kill-whom main muster")


def refusal(resource: str, operation: str, name: str) -> str:
    """Returns a policy by which the API refuses to change the object with that name."""
    rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": [operation], "resources": [resource]}
    specs = {
        "ValidatingAdmissionPolicy": {
            "matchConstraints": {"resourceRules": [rule]},
            "validations": [{"expression": f"request.name != '{name}'", "message": "the walk refuses this"}],
        },
        "ValidatingAdmissionPolicyBinding": {"policyName": "walk", "validationActions": ["Deny"]},
    }
    group = "admissionregistration.k8s.io/v1"
    items = [{"apiVersion": group, "kind": kind, "metadata": {"name": "walk"}, "spec": specs[kind]} for kind in specs]
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": items})


@step("maintenance enter", "maintenance exit", copies=2)
def refuse_object(world: World) -> None:
    """During a drain, the API refuses to evict one pod, or to change the Node."""
    pod = world.random.choice(sorted(world.pods(), key=lambda each: each["metadata"]["labels"]["app"]))
    node, server = pod["spec"]["nodeName"], world.server()
    refusals = [refusal("pods/eviction", "CREATE", pod["metadata"]["name"]), refusal("nodes", "UPDATE", node)]
    policy = world.random.choice(refusals)
    world.type(server, "muster kubectl create --validate=false -f -", stdin=policy)
    # An API server takes a moment to learn of a policy.
    world.endure(3)
    drain = f"muster maintenance enter {node} --drain --force --delete-emptydir-data"
    drained = world.type(server, drain, allow=[1, *REFUSED, TIMED_OUT, KILLED], limit=20)
    if drained.code and "the walk refuses this" not in drained.text + ask(server, "muster status").text:
        raise LabError("neither the drain nor status quotes the refusal")
    world.type(server, "muster kubectl delete -f -", stdin=policy)
