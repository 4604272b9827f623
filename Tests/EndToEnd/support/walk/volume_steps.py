"""Steps that move, save and restore the application's volume."""

import shutil
import time

from bucket import PROGRAMS, offer_restic
from machines import LAB

from support.walk.deck import step
from support.walk.world import World

# All machines share it.
TARGET = "/shared/backups"


def has_restic(_: World) -> bool:
    return (PROGRAMS / "restic").exists()


@step("volume move", copies=2, needs=lambda world: len(world.nodes) > 1)
def move_volume(world: World) -> None:
    """The writer's volume moves to another node, with every acknowledged line."""
    home = world.host_of_writer()
    target = world.random.choice([each for each in world.nodes if each is not home])
    world.type(world.server(), f"muster volume move default/data {target.name}")


@step("set", "backup", copies=2, needs=has_restic)
def back_up(world: World) -> None:
    """The cluster and the volume are saved. The schedule stays on, so later steps cross it."""
    server = world.server()
    if world.has_backups():
        world.type(server, "muster backup")
        return
    shutil.rmtree(LAB / TARGET[1:], ignore_errors=True)
    (LAB / TARGET[1:]).mkdir()
    offer_restic()
    server.shell("umask 077; head -c 32 /dev/urandom | sha256sum | cut -c1-64 >/root/target.key")
    world.type(server, f"muster set backup.to={TARGET} backup.key=/root/target.key backup.every=5m")


@step("volume restore", copies=2, needs=has_restic)
def restore_volume(world: World) -> None:
    """The volume goes back to a backup, and has every line that was acknowledged before that."""
    saved = len(world.customer.acknowledged)
    back_up(world)
    time.sleep(2)
    world.type(world.server(), "muster volume restore default/data")
    world.forget_lines(after=saved)
