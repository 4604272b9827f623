"""A restore takes the right data, whole or not at all, and can be tried without risk."""

import os
import shutil
import stat

import mirror
import pytest
from cluster import PAIR, SINGLE, Cluster
from machines import LAB, Machine, run, wait_until
from support import bank, notes
from support.checks import expect, refused, require

TARGET = LAB / notes.TARGET.removeprefix("/")
VOLUMES = "/var/lib/muster-volumes"
TRIAL = "notes/trial"


def lose_data(server: Machine, claim: str) -> None:
    """Deletes the files of a claim's repository that have data."""
    for file in (TARGET / "volumes" / bank.volumes(server)[claim]["volume"]).glob("data/*/*"):
        file.unlink()


def note_in(server: Machine, claim: str) -> str:
    node, path = bank.folder(server, claim)
    return node.shell(f"cat {path}/note").strip()


@pytest.mark.shape(SINGLE)
def test_trial_restores(cluster: Cluster) -> None:
    """A backup outlasts a loss at the target, fills another claim, and brings a deleted one back."""
    server = cluster.machines[0]
    notes.deploy(server, "first")
    server.shell("mkdir /var/nas; echo 'nas:/ /var/nas nfs noauto 0 0' >>/etc/fstab")
    notes.begin_backups(server)
    refused("a share that is not mounted is no target", server, "muster set backup.to=/var/nas", "not mounted")
    refused("a server is no name of a file", server, "muster backup sftp:ann@nas:backups", "backup.to")
    cluster.type(server, f"muster volume restore {TRIAL} --from {notes.CLAIM}")
    require("a new claim gets the backup", note_in(server, TRIAL) == "first")

    lose_data(server, notes.CLAIM)
    notes.write(server, "second")
    expect("a backup finds the loss", server, "muster backup", "had lost backups of notes/data")
    expect("health names it", server, "muster health", "has lost backups", code=1)
    expect("the older backup is marked", server, f"muster volume list {notes.CLAIM}", "(damaged)", "CHECKED")

    notes.write(server, "third")
    lose_data(server, TRIAL)
    refused("one of two backups is unreadable", server, f"muster volume restore {notes.CLAIM} {TRIAL}", "not restored")
    notes.require("neither claim has gone back", server, "third")

    server.shell(f"{notes.KUBECTL} scale deployment/notes --replicas 0; {notes.KUBECTL} delete pvc/data")
    server.shell(f"{notes.KUBECTL} scale deployment/notes --replicas 1")
    cluster.type(server, f"muster volume restore {notes.CLAIM}")
    notes.require("a deleted claim comes back from the backup after the loss", server, "second")
    linked_folder(cluster, server)


def linked_folder(cluster: Cluster, server: Machine) -> None:
    path = bank.folder(server, notes.CLAIM)[1]
    server.shell(f"{notes.KUBECTL} delete pvc/trial; mv {path} /var/elsewhere; ln -s /var/elsewhere {path}")
    for way in "paused", "live":
        server.shell(f"{notes.KUBECTL} annotate --overwrite pvc/data muster/backup={way}")
        notes.write(server, way)
        cluster.type(server, f"muster backup && muster volume restore notes/{way} --from {notes.CLAIM}")
        require(f"a folder that is a link is saved {way}", note_in(server, f"notes/{way}") == way)


@pytest.mark.shape(SINGLE)
def test_reflinks(cluster: Cluster) -> None:
    """On XFS and Btrfs, a volume that takes more than half of its disk gets consistent backups."""
    server = cluster.machines[0]
    notes.begin_backups(server)
    for kind in "xfs", "btrfs":
        image = server.folder / kind
        run("truncate", "--size", "640M", image)
        run(f"mkfs.{kind}", "-q", image)
        device = run("losetup", "--find", "--show", image).strip()
        try:
            os.mknod(server.path(device), stat.S_IFBLK | 0o600, os.stat(device).st_rdev)
            server.shell(f"mkdir -p {VOLUMES}; mount -t {kind} {device} {VOLUMES}")
        finally:
            # It ends with its mount.
            run("losetup", "--detach", device)
        notes.deploy(server, "first")
        path = bank.folder(server, notes.CLAIM)[1]
        server.shell(f"yes | head -c 330M >{path}/table; sync -f {path}")
        for note in "a longer one", kind:
            notes.write(server, note)
            require(f"the backup on {kind} is consistent", "warning" not in cluster.type(server, "muster backup"))
        server.shell(f"rm {path}/*; rm -rf {VOLUMES}/copies; sync -f {path}")
        cluster.type(server, f"muster volume restore {notes.CLAIM} --force")
        notes.require(f"it is restored on {kind}", server, kind)
        server.shell(f"yes | head -c 330M | cmp - {path}/table; muster kubectl delete namespace notes")
        wait_until("the volume's end", lambda: not bank.volumes(server), pause=1)


@pytest.mark.shape(PAIR)
def test_rehearsal(cluster: Cluster) -> None:
    """A spare machine rehearses a restore beside the living cluster, which stays as it is."""
    server, spare = cluster.machines[0], Machine("n5")
    server.shell(f"muster kubectl cordon {cluster.worker.name}")
    notes.deploy(server, "real")
    notes.begin_backups(server)
    server.shell(f"muster kubectl uncordon {cluster.worker.name}")
    spare.make(has_own_disk=True)
    spare.boot()
    spare.install()
    shutil.copy(server.path("/var/lib/muster/backup.key"), spare.path("/root"))
    old = f"{server.address}, {cluster.worker.address}"
    spare.shell(
        f"""nft add table inet count
        nft 'add chain inet count out {{ type filter hook postrouting priority 0; }}'
        nft 'add set inet count ports {{ type inet_proto . inet_service; flags dynamic; }}'
        nft 'add rule inet count out ip daddr {{ {old} }} counter add @ports {{ meta l4proto . th dport }}'
        """
    )
    files = sorted(TARGET.rglob("*"))
    restore = f"muster restore {notes.TARGET} --rehearsal --key-file /root/backup.key --from {mirror.ADDRESS}"
    cluster.type(spare, f"{restore} && systemctl enable --now muster")
    notes.require("the application runs in the rehearsal", spare, "real")
    notes.write(spare, "rehearsal")
    refused("it takes no backups", spare, "muster backup", "rehearsal")
    require("the target is as it was", sorted(TARGET.rglob("*")) == files)
    expect("no packet went to an old node", spare, "nft list table inet count", "packets 0 ")
    spare.scrap()
    notes.require("the real application is as it was", server, "real")
    expect("and its cluster is healthy", server, "muster health")
