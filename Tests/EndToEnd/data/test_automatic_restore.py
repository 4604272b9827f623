"""A database comes back by itself after its machine's death, as the manual's page says."""

import json
import re
import time
from collections.abc import Callable

import pytest
from cluster import SERVERS, Cluster
from machines import LAB, ROOT, Machine, wait_until, write
from support import backups, bank, page
from support.checks import expect, is_in_time, require

PAGE = ROOT / "Sources/Manual/Tasks/AutomaticRestore.md"
CLAIM = bank.POSTGRES[0]
PSQL = bank.CLIENTS["postgres"]
# The test notes in /shared which machines it has switched off.
HOOK = '#!/bin/sh\ntest -e "/shared/off-$MUSTER_ABOUT"\n'
LONGEST_LOSS = 90
LONGEST_OUTAGE = 120


def follow_page(cluster: Cluster) -> None:
    for step in page.steps(PAGE.read_text()):
        assert isinstance(step, page.Command)

        def lacks(step: page.Command = step) -> str | None:
            return step.missing_line(cluster.type(Machine(step.machine), step.text.partition("#")[0]))

        if step.may_repeat:
            wait_until(step.text, lambda lacks=lacks: not lacks(), seconds=300, pause=3)
        else:
            require(step.text, not lacks())


def home(server: Machine) -> Machine:
    return Machine(bank.volumes(server)[CLAIM]["node"])


def wait_until_protected(server: Machine) -> Machine:
    """Returns the database's machine, once what-if says that it would come back."""
    machine = home(server)

    def is_protected() -> bool:
        return "muster restores default/data-postgres-0" in server.attempt(f"muster what-if fail {machine.name}")[1]

    wait_until("a backup from which muster would restore", is_protected, seconds=300, pause=2)
    return machine


def cut(machine: Machine) -> None:
    machine.power_off()
    write(LAB / f"shared/off-{machine.name}", "")


def boot(machine: Machine, witness: Machine) -> None:
    (LAB / f"shared/off-{machine.name}").unlink()
    machine.boot()
    ready = f"muster kubectl wait --for condition=Ready node/{machine.name} --timeout 10s; muster status"
    wait_until("the machine's return", lambda: "high-availability: yes" in witness.shell(ready), seconds=400, pause=2)


def survive(
    what: str,
    cluster: Cluster,
    before: Callable[[Machine], object] = lambda _: None,
    after: Callable[[Machine, Machine], object] = lambda *_: None,
) -> bool:
    """Cuts the power of the database's machine, and brings it back later. Returns whether all was in time."""
    print(f"{time.strftime('%T')} {what}")
    bank.mark_each_second(cluster.servers[0])
    victim = wait_until_protected(cluster.servers[0])
    witness = cluster.witness(victim)
    before(victim)
    cut_time = time.time()
    cut(victim)
    after(victim, witness)
    loss = bank.lost_seconds(witness, cut_time)
    outage = time.time() - cut_time
    # The volume changes its node only after the pod has started.
    wait_until("the volume on another node", lambda: home(witness).name != victim.name, pause=1)
    boot(victim, witness)
    return all([is_in_time("lost writes", loss, LONGEST_LOSS), is_in_time("first commit", outage, LONGEST_OUTAGE)])


def type_the_advice(victim: Machine, witness: Machine) -> None:
    command = f"muster fence {victim.name}"
    expect("status has the command", witness, "muster status", "does not restore default/data-postgres-0", command)

    def has_command() -> bool:
        incidents = json.loads(witness.shell("muster incidents -o json"))["incidents"]
        return any(incident["fix"].endswith(f"is off: {command}") for incident in incidents)

    wait_until("that command in the incident", has_command, pause=1)
    witness.shell(command)


def during_backup(victim: Machine) -> None:
    victim.shell("timeout 280 sh -c 'until pgrep -f \"restic.* [b]ackup --host\"; do sleep 0.1; done'")


def move_to_leader(server: Machine) -> None:
    leader = re.findall(r", leader (n\d)", server.shell("muster status"))[0]
    if home(server).name != leader:
        server.shell(f"muster volume move {' '.join(bank.POSTGRES)} {leader}")


def cut_the_receiver(victim: Machine, witness: Machine) -> None:
    others = [Machine(name) for name in SERVERS.servers if name != victim.name]

    def receiver() -> Machine | None:
        folder = "/var/lib/muster-volumes/transfers"
        return next((machine for machine in others if any(machine.path(folder).glob("pvc-*"))), None)

    machine = wait_until("the restore", receiver, seconds=400)
    machine.power_off()
    machine.boot()


def crash_and_reboot(cluster: Cluster) -> None:
    server = cluster.servers[0]
    server.shell("muster kubectl annotate --overwrite pvc data-postgres-0 wal-postgres-0 muster/restore-after=5m")
    victim = wait_until_protected(server)
    witness = cluster.witness(victim)
    witness.shell(PSQL, "insert into marks values (2000000000);")
    cut(victim)
    expect("the machine counts as down", witness, "muster status", f"{victim.name} is down")
    boot(victim, witness)
    require("a quick reboot loses nothing", bank.lost_seconds(witness, 2_000_000_000) == 0)
    require("the database has stayed", home(witness).name == victim.name)


@pytest.mark.shape(SERVERS)
def test_five_power_cuts(cluster: Cluster) -> None:
    """PostgreSQL has right sums after each power cut of its machine, and loses nothing in a quick reboot."""
    server = backups.begin(cluster)
    server.shell("muster kubectl delete deployment/web deployment/sqlite pvc/sqlite")
    follow_page(cluster)
    server.shell("muster kubectl annotate --overwrite pvc data-postgres-0 wal-postgres-0 muster/restore-after=30s")

    first = home(server)
    survive("without a hook", cluster, after=type_the_advice)
    expect("the old folders are named", server, "muster volume list", f"trash/{bank.volumes(server)[CLAIM]['volume']}")
    incidents = json.loads(server.shell("muster incidents -o json"))["incidents"]
    stories = [server.shell(f"muster incidents {row['id']}") for row in incidents if first.name in row["nodes"]]
    require("the incident of the power cut says what was lost", any("seconds of writes" in text for text in stories))

    for machine in cluster.servers:
        machine.shell("cat >/var/lib/muster/fence; chmod 700 /var/lib/muster/fence; sync", stdin=HOOK)
    in_time = [survive("with a hook", cluster), survive("during a backup", cluster, before=during_backup)]
    move_to_leader(server)
    in_time.append(survive("of the leader", cluster))
    survive("with a second cut during the restore", cluster, after=cut_the_receiver)
    crash_and_reboot(cluster)
    require("each single cut was over in time", all(in_time))
