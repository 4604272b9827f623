"""A restore takes the right data, whole or not at all, and can be tried without risk."""

import os
import shutil
import stat
import struct

import mirror
import pytest
from cluster import PAIR, SINGLE, Cluster
from machines import LAB, Machine, run, wait_until
from support import bank, notes
from support.checks import expect, refused, require

TARGET = LAB / notes.TARGET.removeprefix("/")
VOLUMES = "/var/lib/muster-volumes"
TRIAL = "notes/trial"
# It lets the user 70 read.
ACL = struct.pack("<I" + "HHi" * 5, 2, 1, 6, -1, 2, 4, 70, 4, 4, -1, 16, 4, -1, 32, 0, -1)
KEPT_OBJECTS = """
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: kept}
provisioner: muster/hostpath
reclaimPolicy: Retain
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
---""" + notes.OBJECTS.replace("{name: data}", "{name: data, labels: {app: notes}}").replace(
    "{storage: 1Gi}}", "{storage: 10Gi}}, storageClassName: kept"
)
# Gives the pod of the notes an emptyDir, and has it call an address all the time.
CALLER = """
spec:
  template:
    spec:
      volumes: [{name: scratch, emptyDir: {}}]
      containers:
        - name: notes
          args: [sh, -c, "/busybox httpd -h /data; while :; do /busybox wget ADDRESS:9; /busybox sleep 1; done"]
"""
# Objects whose pods would use the machine's own network. No node takes those pods.
IDLE_POD = "nodeSelector: {absent: node}, containers: [{name: main, image: 'busybox:lab'}]"
TEMPLATE = f"{{metadata: {{labels: {{app: out}}}}, spec: {{hostNetwork: true, {IDLE_POD}}}}}"
JOB = f"{{template: {{spec: {{restartPolicy: Never, hostNetwork: true, {IDLE_POD}}}}}}}"
WORKLOAD = f"{{selector: {{matchLabels: {{app: out}}}}, template: {TEMPLATE}}}"
SHARE = "nfs: {server: 192.0.2.1, path: /real}"
OUTREACHING = "\n---\n".join(
    f"{{apiVersion: {version}, kind: {kind}, metadata: {{name: {name}}}, spec: {spec}}}"
    for version, kind, name, spec in (
        ("v1", "PersistentVolume", "share", f"{{accessModes: [ReadWriteMany], capacity: {{storage: 1Gi}}, {SHARE}}}"),
        ("v1", "Pod", "outreaching", f"{{volumes: [{{name: real, {SHARE}}}], {IDLE_POD}}}"),
        ("batch/v1", "Job", "outreaching", JOB),
        ("batch/v1", "CronJob", "outreaching", f"{{schedule: '@yearly', jobTemplate: {{spec: {JOB}}}}}"),
        *(("apps/v1", kind, "outreaching", WORKLOAD) for kind in ("Deployment", "DaemonSet", "StatefulSet")),
    )
)
# A pod beside which that of the notes must not run.
RIVAL = """
apiVersion: v1
kind: Pod
metadata: {name: rival}
spec:
  nodeName: NODE
  terminationGracePeriodSeconds: 1
  containers: [{name: rival, image: 'busybox:lab', args: [sleep, '99999']}]
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: notes}}}
"""


def lose_data(server: Machine, claim: str) -> None:
    """Deletes the files of a claim's repository that have data."""
    for file in (TARGET / "volumes" / bank.volumes(server)[claim]["volume"]).glob("data/*/*"):
        file.unlink()


def note_in(server: Machine, claim: str) -> str:
    node, path = bank.folder(server, claim)
    return node.shell(f"cat {path}/note").strip()


def mount_volumes(machine: Machine, kind: str) -> None:
    """Gives the volumes a disk with that file system."""
    image = machine.folder / kind
    run("truncate", "--size", "640M", image)
    run(f"mkfs.{kind}", "-q", image)
    device = run("losetup", "--find", "--show", image).strip()
    try:
        os.mknod(machine.path(device), stat.S_IFBLK | 0o600, os.stat(device).st_rdev)
        machine.shell(f"mkdir -p {VOLUMES}; mount -t {kind} {device} {VOLUMES}")
    finally:
        # It ends with its mount.
        run("losetup", "--detach", device)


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
        mount_volumes(server, kind)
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
def test_claim_life(cluster: Cluster) -> None:
    """A claim moves between file systems, comes back as it was, grows, and turns its backups off."""
    server, worker = cluster.machines[0], cluster.worker
    mount_volumes(worker, "xfs")
    server.shell(f"muster kubectl cordon {worker.name}; muster kubectl create namespace notes")
    apply_kept(server)
    notes.write(server, "saved")
    path = bank.folder(server, notes.CLAIM)[1]
    os.setxattr(server.path(f"{path}/note"), "system.posix_acl_access", ACL)
    notes.begin_backups(server)
    expect("the list has the copy", server, "muster volume list", "COPY FOR BACKUPS")
    expect("a full check finds nothing", server, "muster backup --check", "are whole")

    server.shell(f"muster kubectl uncordon {worker.name}")
    server.shell(f"{notes.KUBECTL} create --validate=false -f -", stdin=RIVAL.replace("NODE", worker.name))
    move = f"muster volume move {notes.CLAIM} {worker.name}"
    refused("a move is taken back if its pod finds no place", server, move, "was taken back", "anti-affinity")
    notes.require("the application runs again", server, "saved")
    server.shell(f"{notes.KUBECTL} delete pod/rival")
    for command in move, f"muster volume restore {notes.CLAIM}":
        cluster.type(server, command)
        found = os.getxattr(worker.path(f"{path}/note"), "system.posix_acl_access")
        require(f"an ACL from ext4 is on XFS after: {command}", found == ACL)
    notes.write(server, "late")
    deleted_claim(cluster, server)
    damage_without_backups(cluster, server)


def apply_kept(server: Machine) -> None:
    server.shell(f"{notes.KUBECTL} apply --validate=false -f -", stdin=KEPT_OBJECTS)


def deleted_claim(cluster: Cluster, server: Machine) -> None:
    delete = f"{notes.KUBECTL} delete deployment/notes pvc/data"
    server.shell(delete)
    expect("its volume is retained", server, "muster volume list", "released")
    said = cluster.type(server, f"muster volume restore {notes.CLAIM}")
    advice = said.partition("from its manifest after: ")[2].partition("\n")[0]
    require("a restore names the retained folder", "passes over the directory" in said and advice != "")
    expect("the claim has its labels", server, f"{notes.KUBECTL} get pvc --selector app=notes", "Bound", "10Gi")
    require("its volume is retained too", server.shell("muster kubectl get pv").count("Retain") == 2)
    apply_kept(server)
    notes.require("its manifest applies again", server, "saved")

    server.shell(f"{notes.KUBECTL} patch pvc/data --patch 'spec: {{resources: {{requests: {{storage: 20Gi}}}}}}'")
    expect("the claim grows", server, f"{notes.KUBECTL} get pvc/data", "20Gi")
    server.shell(f"{delete}; {advice}")
    apply_kept(server)
    notes.require("the advice brings the retained folder back", server, "late")


def damage_without_backups(cluster: Cluster, server: Machine) -> None:
    cluster.type(server, "muster backup")
    server.shell(f"{notes.KUBECTL} annotate pvc/data muster/backup=off")
    wait_until("a round without the claim", lambda: "and 0 volumes" in server.shell("muster backup"))
    lose_data(server, notes.CLAIM)
    refused("the backup of an opted-out claim is unreadable", server, f"muster volume restore {notes.CLAIM}", "restic")
    expect("muster checks it", server, "muster health", "after a failed restore", "lacked data", code=1)
    expect("the backup is marked", server, f"muster volume list {notes.CLAIM}", "(damaged)")
    expect("status does not promise it", server, "muster status", f"perhaps all of {notes.CLAIM}")


@pytest.mark.shape(PAIR)
def test_rehearsal(cluster: Cluster) -> None:
    """A spare machine rehearses a restore beside the living cluster, which stays as it is."""
    server, spare = cluster.machines[0], Machine("n5")
    server.shell(f"muster kubectl cordon {cluster.worker.name}")
    notes.deploy(server, "real")
    server.shell(f"{notes.KUBECTL} patch deployment notes --patch '{CALLER.replace('ADDRESS', server.address)}'")
    server.shell(f"{notes.KUBECTL} rollout status deployment notes; {notes.KUBECTL} create -f -", stdin=OUTREACHING)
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
    shutil.copytree(TARGET, copy := TARGET.with_name("copy"))
    copied = sorted(copy.rglob("*"))
    restore = f"muster restore /shared/copy --rehearsal --key-file /root/backup.key --from {mirror.ADDRESS}"
    expect("it names what it leaves out", spare, restore, "persistentvolumes/share", "cronjobs/outreaching -n notes")
    spare.shell("systemctl enable --now muster")
    notes.require("the application runs in the rehearsal", spare, "real")
    notes.write(spare, "rehearsal")
    refused("it takes no backups", spare, "muster backup", "rehearsal")
    expect("it reads the copy that it was given", spare, "muster get backup.to", "/shared/copy")
    require("both targets are as they were", sorted(TARGET.rglob("*")) == files and sorted(copy.rglob("*")) == copied)
    expect("no packet went to an old node", spare, "nft list table inet count", "packets 0 ")
    kinds = "pv,pods,deployments,replicasets,daemonsets,statefulsets,cronjobs,jobs"
    names = spare.shell(f"{notes.KUBECTL} get {kinds} -o name")
    require(f"nothing has a way around the firewall: {names}", "outreaching" not in names and "share" not in names)
    outside = f"{notes.IN_POD} timeout 5 /busybox wget -q -O /dev/null {server.address}:10256/healthz"
    refused("a pod reaches nothing outside", spare, outside, "refused")
    cluster.type(spare, f"muster set pod-isolation.allow={server.address}/32")
    wait_until("an admitted network", lambda: spare.shell(f"{outside} && echo reached"), pause=1)
    spare.scrap()
    notes.require("the real application is as it was", server, "real")
    server.shell(f"{notes.KUBECTL} delete -f -", stdin=OUTREACHING)
    expect("and its cluster is healthy", server, "muster health")
    restore = f"muster volume restore {notes.CLAIM} --yes"
    expect("an emptyDir stops no restore", server, restore, "the files in the emptyDir of", "is restored on")
