"""How far nodes are with the encryption of their pods' traffic."""

import json
from collections.abc import Sequence

from machines import LabError, Machine, wait_until


def record(machine: Machine) -> dict[str, str]:
    """Returns the stage and the key with which a node has last set its network up."""
    node = json.loads(machine.shell("cat /var/lib/muster/identity/node.json"))["node"]
    ranges = json.loads(machine.shell("cat /var/lib/muster/components/network.json"))["table"]["ranges"]
    found: dict[str, str] = next((row.get("encryption", {}) for row in ranges.values() if row["node"] == node), {})
    return found


def require_stage(machines: Sequence[Machine], stage: str) -> None:
    def holds() -> bool:
        stages = {each.name: record(each).get("stage", "plain") for each in machines}
        if set(stages.values()) != {stage}:
            raise LabError(str(stages))
        return True

    wait_until(f"the stage {stage}", holds, pause=1)
    print(f"holds: all nodes have the stage {stage}")
