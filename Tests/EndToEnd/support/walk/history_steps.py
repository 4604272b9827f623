"""Steps that delete parts of the application by mistake, and undo that."""

import time

from support.walk.deck import step
from support.walk.laws import Violation
from support.walk.world import World


def undo(world: World, name: str) -> None:
    """Types it again while something is still being deleted, as the command says."""
    end = time.monotonic() + 120
    while world.type(world.server(), f"muster undo {name} --yes", allow=[7] if time.monotonic() < end else []).code:
        time.sleep(2)


@step("kubectl", "undo", copies=2)
def delete_and_undo(world: World) -> None:
    """The Service, the writer and its claim are deleted, and come back with the address and every line."""
    world.expect_outage()
    world.type(world.server(), "muster kubectl delete service/shop deployment/writer pvc/data")
    for name in "pvc/data", "deployment/writer", "service/shop":
        undo(world, name)


@step("kubectl", "history forget")
def forget_secret(world: World) -> None:
    """A Secret leaves all archives."""
    world.type(world.server(), "muster kubectl create secret generic leak --from-literal key=value")
    world.type(world.server(), "muster kubectl delete secret leak")
    world.type(world.server(), "muster history forget secret/leak")
    if "forgotten" not in world.type(world.server(), "muster undo secret/leak --yes", allow=[6]).text:
        raise Violation("a forgotten Secret has come back")
