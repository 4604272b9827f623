"""Steps in which something is lost for good."""


from machines import Machine, wait_until

from support.walk.change_steps import make_backup_key
from support.walk.console import ask
from support.walk.deck import step
from support.walk.fault_steps import LOG, lose, victim
from support.walk.membership_steps import admit
from support.walk.world import World


def can_lose_any(world: World) -> bool:
    return len(world.voters) >= 3 and len(world.servers) >= 2


def destroy(world: World, machines: list[Machine]) -> None:
    """The machines are gone for good, with their disks."""
    world.may_lose_data = world.host_of_writer() in machines
    for machine in machines:
        machine.scrap()
        del world.roles[machine]


def lose_control_plane(world: World, kept: Machine) -> None:
    """Destroys all other voters. `kept` has its data directory moved to /var/lib/old, and no agent."""
    world.expect_outage()
    destroy(world, [each for each in world.voters if each is not kept])
    kept.shell("systemctl disable muster")
    kept.sync()
    world.away.add(kept)
    kept.power_off()
    kept.boot()
    kept.shell("rm -rf /var/lib/old; mv /var/lib/muster /var/lib/old")
    kept.sync()


@step("remove-node", needs=can_lose_any)
def lose_machine(world: World) -> None:
    """A machine is destroyed, and removed."""
    machine = victim(world)
    world.expect_outage(machine.name)
    destroy(world, [machine])
    remove = f"muster remove-node {machine.name} --yes"
    wait_until("the removal", lambda: world.attempt(world.server(), remove), seconds=120, pause=10)


@step("join", needs=can_lose_any)
def replace_machine(world: World) -> None:
    """A machine is destroyed, and a new one takes its place."""
    machine = victim(world)
    role = world.roles[machine]
    world.expect_outage(machine.name)
    destroy(world, [machine])
    world.endure(35)
    world.unpack(machine)
    admit(world, machine, role, f" --replace {machine.name}")


@step("recover", "rejoin", needs=lambda world: len(world.voters) >= 3)
def recover(world: World) -> None:
    """All voters but one are off, and that one goes on alone. Then they come back."""
    survivor = world.random.choice(world.servers)
    for machine in world.voters:
        if machine is not survivor:
            lose(world, machine)
            machine.power_off()
    world.cause = ""
    wait_until("the recovery", lambda: world.attempt(survivor, "muster recover --yes"), pause=3)
    world.away.clear()


@step("backup", "restore")
def restore(world: World) -> None:
    """The control plane is lost after a backup, and is restored on the machine that took it."""
    server = world.server()
    make_backup_key(world)
    world.type(server, "rm -f /root/walk.backup; muster backup /root/walk.backup")
    lose_control_plane(world, server)
    world.follow(server, world.type(server, "muster restore /root/walk.backup --key-file /var/lib/old/backup.key"))
    world.away.clear()


@step("import")
def import_old_disk(world: World) -> None:
    """The control plane is lost without a backup, and a cluster begins with one node's old data directory."""
    server = world.server()
    lose_control_plane(world, server)
    world.follow(server, world.type(server, "muster import /var/lib/old --seed"))
    world.away.clear()


@step("repair", needs=lambda world: len(world.voters) >= 3)
def repair(world: World) -> None:
    """A voter's log is damaged. No pod may notice."""
    machine = world.random.choice(world.voters)
    machine.shell("systemctl stop muster")
    data = machine.path(f"{LOG}/data.mdb")
    # Many events have the node's name.
    data.write_bytes(data.read_bytes().replace(b"\x02" + machine.name.encode(), b"\x02??"))
    world.type(machine, "muster repair --yes")


def stop_api_servers(world: World) -> None:
    for server in world.servers:
        world.type(server, "muster kubernetes stop")
    world.type(world.server(), "rm -f /root/objects; muster datastore export /root/objects")


def start_api_servers(world: World) -> None:
    for server in world.servers:
        world.type(server, "muster kubernetes start")


@step("datastore import")
def import_objects(world: World) -> None:
    """The objects are exported, and imported over themselves."""
    stop_api_servers(world)
    world.type(world.server(), "muster datastore import /root/objects --force")
    start_api_servers(world)


@step("agent", "datastore import", "datastore copy")
def copy_objects(world: World) -> None:
    """The objects go into another datastore, and are copied back from there."""
    server, other = world.server(), "--data-dir /root/other"
    stop_api_servers(world)
    agent = f"muster agent {other} --no-proxy --address 127.0.0.9 --cluster-port 25009 --datastore-port 19009"
    world.type(server, f"systemd-run --quiet --collect --unit other {agent}")
    wait_until("the other agent", lambda: ask(server, f"muster status --wait-ready {other}").code == 0, pause=1)
    world.type(server, f"muster datastore import /root/objects {other}")
    world.type(server, "muster datastore copy --from unix:///root/other/datastore.sock --force")
    server.shell("systemctl stop other; rm -r /root/other")
    start_api_servers(world)
