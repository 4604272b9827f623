"""Plays the page "First application" on three bare machines, as it is written, but with the lab's Kubernetes.

Each command must succeed, and print what the page shows. Before the page's power cut, a shop with PostgreSQL is
installed, in the shapes of real charts. It goes on through `reboot --all`, a restore, a move, an undo, a forbidden
connection, a certificate's renewal, a repair of the network, and the loss of all machines. At the end, three new
machines serve the page over HTTPS. All is judged by order, and nothing by seconds.
"""

import shutil
import time
from pathlib import Path

import bare
import pytest
from cluster import objects, ready_condition
from machines import ROOT, Machine, wait_until
from support import promises
from support.page import INVITATION, Command, Copy, File, steps
from support.power_cut import PowerCut
from support.reader import type_command

PAGE = ROOT / "Sources/Manual/Start/FirstApplication.md"
NAMES = ["n1", "n2", "n3"]
FETCH = "curl --silent --show-error --fail --max-time 10 http://10.0.0.200"


def ready_pods(but: Machine) -> set[str]:
    """Returns the application's ready pods on the other machines."""
    asked = next(Machine(name) for name in NAMES if name != but.name)
    return {
        pod["metadata"]["name"]
        for pod in objects(asked, "pods --selector app=web")
        if ready_condition(pod).get("status") == "True" and pod["spec"]["nodeName"] != but.name
    }


def require_replacement(off: Machine, survivors: set[str]) -> None:
    # Kubernetes alone waits 300 s, which is longer than this.
    wait_until("three pods on the other machines", lambda: len(ready_pods(but=off)) == 3, pause=2)
    new = ready_pods(but=off) - survivors
    assert new, f"{off.name} had no pod to replace"
    desk = Machine("desk")
    wait_until("a page from the new pod", lambda: new.intersection(desk.shell(FETCH).split()))
    for _ in range(20):
        desk.shell(FETCH)
    print(f"holds: a new pod serves in place of the one on {off.name}, and 20 of 20 requests are answered")


def play() -> None:
    invitation = ""
    survivors: set[str] = set()
    power_cut: PowerCut | None = None
    for step in steps(PAGE.read_text()):
        if isinstance(step, File):
            (bare.DESK_HOME / step.name).write_text(step.text)
            continue
        machine = Machine(step.machine)
        if isinstance(step, Copy):
            shutil.copy(bare.DESK_HOME / step.name, machine.path("/root"))
        elif isinstance(step, Command):
            if printed := INVITATION.search(type_command(step, invitation)):
                invitation = printed[0]
        elif step.is_on:
            assert power_cut
            require_replacement(machine, survivors)
            power_cut.require_failover()
            machine.boot()
        else:
            power_cut = PowerCut(machine, witness=Machine("n2"))
            survivors = ready_pods(but=machine)
            print(f"{time.strftime('%T')} {machine.name} loses power")
            power_cut.cut()
    assert power_cut, "the page switches no machine off"
    power_cut.require_recovery()


@pytest.mark.usefixtures("lab")
def test_first_application(package: Path) -> None:
    bare.up(NAMES, package)
    play()
    promises.check(package)
