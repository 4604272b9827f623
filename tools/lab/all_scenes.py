"""All scenes, and names for groups of them. Importing a module registers its scenes."""

from types import ModuleType

import addons
import applications
import backups
import bad_disks
import bad_programs
import boards
import certificates
import failover
import faults
import hosts
import life
import moves
import parties
import past
import policies
import procedures
import restores
import rollouts
import routes
import undo
from scenes import SCENES

# These need a program that a variable names, so they are in no group.
VARIABLES = {"upgrade": "KUBERNETES_UPGRADE", "metrics": "METRICS_SERVER"}


def scenes_of(*modules: ModuleType) -> list[str]:
    names = [module.__name__ for module in modules]
    return [name for name, scene in SCENES.items() if scene.play.__module__ in names and name not in VARIABLES]


GROUPS = {
    "orderly": faults.ORDERLY,
    "faults": faults.SUDDEN,
    "recoveries": scenes_of(procedures),
    "rollouts": scenes_of(rollouts),
    "add-ons": scenes_of(addons),
    "failover": scenes_of(failover),
    "hosts": scenes_of(hosts, bad_programs),
    "applications": scenes_of(applications, policies),
    "sites": scenes_of(routes, certificates),
    "life": scenes_of(life),
    "boards": scenes_of(boards),
    "volumes": scenes_of(moves, backups, restores, bad_disks),
    "security": scenes_of(parties),
    "history": scenes_of(undo, past),
}
