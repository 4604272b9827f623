"""The database of the page PostgreSQL outlives its machines. With --reuse, these tests share one cluster."""

import time
from collections.abc import Callable, Iterator

import mirror
import pytest
from bucket import BUCKET, CREDENTIALS, PROGRAMS, SET, TARGET, restic_script
from cluster import SERVERS, Cluster
from machines import Machine, wait_until, write
from support import bank, patroni, reader
from support.backups import FROZEN, KEY, STALL
from support.checks import require, require_in_time
from support.nodes import leader
from support.patroni import Commit, Writer
from support.rollouts import reboot_all

pytestmark = pytest.mark.shape(SERVERS)
# The seconds for which writes may fail after the primary's death, as the page promises.
WRITE_LIMIT = 45


@pytest.fixture
def writer(cluster: Cluster, install: Callable[..., str]) -> Iterator[Writer]:
    install("install", "--patroni")
    patroni.deploy(cluster)
    writer = Writer(cluster.machines[0])
    yield writer
    writer.stop()


def require_same_primary(writer: Writer, first: Commit, what: str) -> Commit:
    last = writer.next_commit()
    gap = writer.longest_gap(since=first.time)
    require(f"{what}: the primary stays, and writes wait for {gap:.1f} s at most", last.timeline == first.timeline)
    return last


@pytest.mark.parametrize("role", ["follower", "leader"])
def test_patroni_power_cut(cluster: Cluster, writer: Writer, role: str) -> None:
    """The primary's machine loses power. No committed row is lost, and writes resume."""
    server, leading = cluster.machines[0], leader(cluster).name
    places = patroni.places(server)
    pods = [pod for pod, name in places.items() if (name == leading) == (role == "leader")]
    pod = patroni.primary(server) if patroni.primary(server) in pods else pods[0]
    patroni.switch_over(server, pod)
    machine = Machine(places[pod])
    asked = cluster.witness(machine)
    first = writer.next_commit()
    wait_until("some rows", lambda: len(writer.commits(since=first.time)) > 25)
    assert first.pod == pod and leader(cluster).name == leading, "a role has moved before the power cut"
    machine.power_off()
    ((last, resumed),) = wait_until("a new primary", lambda: writer.promotions(since=first.time), pause=0.5)
    require_in_time(f"writes fail after the death of muster's {role}", resumed.time - last.time, WRITE_LIMIT)
    writer.require_rows(asked)
    machine.boot()
    patroni.wait_until_whole(asked)
    require_same_primary(writer, resumed, "the old primary returns as a replica")
    writer.require_rows(asked)
    cluster.wait_until_whole(asked)


def test_patroni_backups(cluster: Cluster, writer: Writer) -> None:
    """A backup's pause causes no change of primary, even if it lasts for as long as it may."""
    server, first = cluster.machines[0], writer.next_commit()
    BUCKET.offer(server)
    cluster.type(server, SET)
    require("a backup is taken in pauses", "warning" not in cluster.type(server, "muster backup"))
    first = require_same_primary(writer, first, "two backups")

    machine, folder = bank.folder(server, f"db/data-{first.pod}")
    copy = folder.replace("/pvc-", "/copies/pvc-")
    write(slow := machine.path("/usr/local/bin/systemd-run"), STALL.format(copy=copy))
    slow.chmod(0o755)
    try:
        said = cluster.type(server, "muster backup")
    finally:
        slow.unlink()
    require("the pause reaches its limit", "a copy takes more than" in said and not machine.shell(FROZEN))
    require_same_primary(writer, first, "the longest pause")
    machine.shell(f"rm -rf {copy}")
    require("the next backup is taken in pauses", "warning" not in cluster.type(server, "muster backup"))
    cluster.type(server, "muster unset backup.to")
    writer.require_rows(server)


def test_patroni_restarts(cluster: Cluster, writer: Writer) -> None:
    """Restarts of the agents and of all components cause no change of primary."""
    server, first = cluster.machines[0], writer.next_commit()
    for machine in cluster.machines:
        cluster.type(machine, "systemctl restart muster; muster status --wait-available")
    first = require_same_primary(writer, first, "the agents restart")
    cluster.wait_until_whole(server)
    cluster.type(server, "muster restart --all")
    cluster.wait_until_whole(server)
    require_same_primary(writer, first, "all components restart")
    writer.require_rows(server)


def test_patroni_reboots(cluster: Cluster, writer: Writer) -> None:
    """All machines reboot. Only one copy is away at a time, and the primary changes only as its machine goes."""
    server, first = cluster.machines[0], writer.next_commit()
    places = patroni.places(server)
    turns: dict[str, tuple[float, float]] = {}

    def note_turn(machine: Machine) -> None:
        for other in cluster.machines:
            copies = other is machine or other.attempt("pgrep --full '[p]ostgres: .*(walreceiver|walsender)'")[0] == 0
            assert copies, f"{machine.name} has shut down while the database on {other.name} does not replicate"
        turns[machine.name] = (max((end for _, end in turns.values()), default=0), time.monotonic())

    reboot_all(cluster, while_off=note_turn)
    patroni.wait_until_whole(server)
    writer.next_commit()
    promotions = writer.promotions(since=first.time)
    assert promotions, "the primary has outlasted the reboot of its machine"
    for last, resumed in promotions:
        start, end = turns[places[last.pod]]
        require(f"{last.pod} hands over to {resumed.pod} as its machine shuts down", start < last.time < end)
    require_in_time("the longest time without a write", writer.longest_gap(since=first.time), WRITE_LIMIT)
    writer.require_rows(server)
    cluster.wait_until_whole(server)


def back_up_replicas_later(cluster: Cluster, writer: Writer, key: str) -> None:
    """Makes certain what often happens by itself: the replicas' backups have rows that the primary's lacks."""
    server, primary = cluster.machines[0], writer.next_commit().pod
    require("a backup is taken in pauses", "warning" not in cluster.type(server, "muster backup"))
    volume = bank.volumes(server)[f"db/data-{primary}"]["volume"]
    Machine("desk").shell(restic_script(key.strip(), volume, "forget --retry-lock 2m latest", str(PROGRAMS / "restic")))


def test_patroni_total_loss(cluster: Cluster, writer: Writer) -> None:
    """All machines are scrapped, and the database starts from its backups on new ones."""
    server = cluster.machines[0]
    # The first machine is back before the others, so its pod becomes the primary again.
    patroni.switch_over(server, next(pod for pod, name in patroni.places(server).items() if name == server.name))
    BUCKET.offer(server)
    cluster.type(server, SET)
    saved = writer.next_commit()
    require("a backup is taken in pauses", "warning" not in cluster.type(server, "muster backup"))
    key = server.shell(f"cat {KEY}")
    back_up_replicas_later(cluster, writer, key)
    for machine in cluster.machines:
        machine.scrap()
    for machine in cluster.machines:
        machine.make(has_own_disk=True)
        machine.boot()
        machine.install()
    write(server.path("/root/backup.key"), key)
    write(server.path("/root/s3.env"), CREDENTIALS)
    start = time.monotonic()
    files = "--key-file /root/backup.key --credentials /root/s3.env"
    cluster.type(server, f"muster restore {TARGET} --name {server.name} {files} --from {mirror.ADDRESS}")
    cluster.type(server, "systemctl enable --now muster")
    for machine in cluster.machines[1:]:
        cluster.join(machine)
    reader.follow("Tasks/PostgreSQL", "After a restore")
    print(f"  from the restore to the first write: {writer.next_commit().time - start:.0f} s")
    patroni.wait_until_whole(server)
    writer.require_rows(server, until=saved.time)
    cluster.type(server, "muster unset backup.to")
    cluster.wait_until_whole(server)
