"""The backups of running databases: they are right, fail with a sentence, and outlast machines."""

import os
import re
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

import mirror
import pytest
from bucket import BUCKET, CREDENTIALS, PROGRAMS, SECRET, SERVER, TARGET, restic_script
from cluster import FULL, TWO_WORKERS, Cluster
from machines import ROOT, Machine, wait_until, write
from support import bank
from support.backups import FROZEN, KEY, STALL, begin
from support.checks import expect, refused, require
from support.page import INVITATION, Command, steps


@pytest.mark.shape(TWO_WORKERS)
def test_database_backups(cluster: Cluster) -> None:
    """Backups of PostgreSQL and SQLite under transfers restore with the right sum. BACKUPS says how many."""
    server, count = begin(cluster), int(os.environ.get("BACKUPS", 3))
    times = []
    for number in range(count):
        bank.mark(server, number)
        said = cluster.type(server, "muster backup")
        assert "warning" not in said, f"a backup was not taken in a pause: {said}"
        times.append(time.strftime("%FT%TZ", time.gmtime()))
    for number, moment in enumerate(times):
        cluster.type(server, f"muster volume restore {bank.CLAIMS} --at {moment}")
        bank.require(server, number)
    print(f"holds: {count} of {count} backups restore with the right sum, in both databases")
    expect("what a restore replaces is in the trash", server, "muster volume list", "TRASH", "replaced")
    node, _ = bank.folder(server, bank.SQLITE)
    stake = f"losing {node.name} loses ", f"s of {bank.SQLITE}"
    expect("status says what is at stake", server, "muster status", *stake)
    expect("so does what-if", server, f"muster what-if fail {node.name}", *stake)

    key, desk, rows = server.shell(f"cat {KEY}").strip(), Machine("desk"), bank.volumes(server)
    volume, restic = rows[bank.SQLITE]["volume"], str(PROGRAMS / "restic")
    listed = desk.shell(restic_script(key, volume, "ls latest", restic) + "\n")
    desk.shell(restic_script(key, volume, "check --read-data", restic))
    assert f"/{volume}/bank.db" in listed, f"restic alone does not find the database: {listed}"
    print("holds: restic alone reads a volume, and finds no fault")
    for machine in cluster.machines:
        logs = machine.shell("journalctl; muster events 2>/dev/null || true")
        assert SECRET not in logs and key not in logs, f"a secret is in a log of {machine.name}"
    worker = cluster.worker
    assert not worker.shell(f"grep -rlF -e {key} -e {SECRET} /var/lib/muster /run/systemd/transient || true"), (
        "the worker stores a secret"
    )
    print("holds: no log has a secret, and the worker stores none")
    cluster.wait_until_whole(server)


@pytest.mark.shape(TWO_WORKERS)
def test_backup_trouble(cluster: Cluster) -> None:
    """A target that is away or full, a wrong key and a stale lock each end in a sentence."""
    server = begin(cluster)
    write(server.path("/root/other.key"), "ab" * 32)
    write(server.path("/root/wrong.env"), CREDENTIALS.replace(SECRET, "wrong"))
    refused("a wrong key is refused", server, "muster set backup.key=/root/other.key", "another key")
    refused("so are wrong credentials", server, "muster set backup.credentials=/root/wrong.env", "nothing was changed")
    refused("and a folder that is missing", server, "muster set backup.to=/mnt/none", "no directory")

    BUCKET.stop()
    refused("a target that is away fails a backup", server, "muster backup", "no useful answer")
    expect("and health", server, "muster health", "NOT HEALTHY", "the backup of", code=1)
    refused("and a restore, before it ends a pod", server, f"muster volume restore {bank.SQLITE}", "nothing was")
    BUCKET.start()
    stale_lock(cluster, server)
    full_target(cluster, server)
    cluster.wait_until_whole(server)


@pytest.mark.shape(TWO_WORKERS)
def test_live_backups(cluster: Cluster) -> None:
    """Without room or time for a copy, a backup is taken live and says so. A killed agent leaves no pod paused."""
    server = begin(cluster)
    no_room(cluster, server)
    killed_in_pause(cluster, server)
    cluster.wait_until_whole(server)


@pytest.mark.shape(TWO_WORKERS)
def test_same_target_again(cluster: Cluster) -> None:
    """A repeated `set backup.to` never reports an earlier backup, whether that has succeeded or failed."""
    server = begin(cluster)
    again = f"muster set backup.to={TARGET}"
    cluster.type(server, "muster backup")
    require("after a good backup, it claims none", "Saved" not in cluster.type(server, again))
    BUCKET.stop()
    refused("a backup fails", server, "muster backup", "no useful answer")
    BUCKET.start()
    expect("after a failed one, it takes one", server, again, "Saved")
    cluster.wait_until_whole(server)


def stale_lock(cluster: Cluster, server: Machine) -> None:
    node, path = bank.folder(server, bank.SQLITE)
    volume, key = path.rpartition("/")[2], server.shell(f"cat {KEY}").strip()
    locks = BUCKET.folder / "bucket/volumes" / volume / "locks"
    # A check takes the exclusive lock, and this one is slow.
    check = "--limit-download 100 check --read-data >/dev/null 2>&1 & echo $!"
    pid = node.shell(restic_script(key, volume, check, "/var/lib/muster/programs/restic-*")).strip()
    wait_until("the lock", lambda: list(locks.glob("*")))
    node.shell(f"kill -STOP {pid}")
    refused("a lock that is in use stays", server, "muster backup", "another restic has locked")
    node.shell(f"kill -9 {pid}")
    cluster.type(server, "muster backup")
    print("holds: a stale lock is removed")


def full_target(cluster: Cluster, server: Machine) -> None:
    small = "/shared/small"
    # Each machine has its own mounts, so only the server that is asked has this folder.
    server.shell(f"mkdir -p {small}; mount -t tmpfs -o size=2M small {small}")
    output = server.shell(f"muster set backup.to={small} 2>&1 || true; umount {small}")
    # Another leader lacks the folder, too.
    is_named = "no space left" in output or f"the cluster: {small} lacks" in output
    assert "Mount the same shared directory" in output and is_named, f"a full, unshared directory gave: {output}"
    print(f"holds: a folder that is full, or that a node lacks, fails the backup\n{output}")
    cluster.type(server, f"muster set backup.to={TARGET}")


def back_up_until(what: str, server: Machine, words: str) -> None:
    """The leader reads annotations from its cache, which may lag behind kubectl."""
    wait_until(what, lambda: words in server.shell("muster backup 2>&1"))
    print(f"holds: {what}")


def no_room(cluster: Cluster, server: Machine) -> None:
    node, path = bank.folder(server, bank.SQLITE)
    move_postgres = f"muster volume move {' '.join(bank.POSTGRES)}"
    # A move to that node needs room only if the data is elsewhere.
    if bank.folder(server, bank.POSTGRES[0])[0].name == node.name:
        away = next(machine for machine in cluster.machines if machine.name != node.name)
        old = [node.path(bank.folder(server, claim)[1]) for claim in bank.POSTGRES]
        cluster.type(server, f"{move_postgres} {away.name}")
        wait_until("the end of the old folders", lambda: not any(folder.exists() for folder in old))
        bank.wait_for_pods(server)
    # Otherwise the trash and the copies would give way, and make room.
    node.shell("rm -rf /var/lib/muster-volumes/trash/* /var/lib/muster-volumes/copies/*; sync --file-system /var")
    free, size = map(int, node.shell("df --block-size 1 --output=avail,size /var/lib | tail -n 1").split())
    dump = "muster/backup-command=sqlite3 -cmd \".timeout 20000\" /data/bank.db \"vacuum into '\\''/data/dump.db'\\''\""
    # The disk's file takes no room for what is only reserved.
    left = min(size * 5 // 100, 10 << 30) + min(size * 7 // 1000, 350 << 20)
    node.shell(f"fallocate --length {free - left} /var/filler")
    try:
        said = cluster.type(server, "muster backup")
        assert "no room for a copy" in said, f"a backup without room gave: {said}"
        for command in "muster volume list", "muster status":
            expect(f"a live backup is marked in: {command}", server, command, "(taken live)")
        restore = f"muster volume restore {bank.SQLITE} --dry-run --force"
        refused("a restore takes it only by name", server, restore, "(taken live)", "--snapshot")
        expect("health names the ways out", server, "muster health", "was taken live", code=1)
        refused("a move there is refused", server, f"{move_postgres} {node.name}", "room")
        server.shell(f"muster kubectl annotate pod --selector app=sqlite '{dump}'")
        back_up_until("the pod's dump command runs", server, "(taken live, with a dump)")
    finally:
        node.shell("rm /var/filler")
    node.shell(f"rm {path}/dump.db")
    server.shell("muster kubectl annotate pvc sqlite muster/backup=off")
    back_up_until("a claim opts out", server, "and 2 volumes")
    server.shell("muster kubectl annotate pvc sqlite muster/backup-")
    server.shell("muster kubectl annotate pod --selector app=sqlite muster/backup-command-")


def killed_in_pause(cluster: Cluster, server: Machine) -> None:
    """A copy that hangs in the pause stands for a slow disk."""
    node, path = bank.folder(server, bank.SQLITE)
    probe = "{exec: {command: ['true']}, periodSeconds: 3, timeoutSeconds: 2}"
    patch = f"spec: {{template: {{spec: {{containers: [{{name: sqlite, livenessProbe: {probe}}}]}}}}}}"
    server.shell(f'muster kubectl patch deployment/sqlite --patch "{patch}"')
    server.shell("muster kubectl rollout status deployment/sqlite")
    copy = path.replace("/pvc-", "/copies/pvc-")
    write(slow := node.path("/usr/local/bin/systemd-run"), STALL.format(copy=copy))
    slow.chmod(0o755)
    with ThreadPoolExecutor(1) as threads:
        backup = threads.submit(server.shell, "muster backup 2>&1")
        wait_until("the pause", lambda: node.shell(FROZEN))
        began = time.monotonic()
        node.shell("systemctl kill --signal KILL muster")
        wait_until("the end of the pause", lambda: not node.shell(FROZEN), seconds=12)
        print(f"holds: a pod goes on {time.monotonic() - began:.1f} s after its agent was killed in a pause")
        said = backup.result()
        assert "a copy takes more than 8 s, and a liveness probe" in said, f"a slow copy gave: {said}"
    print("holds: the backup goes on, and a slow copy makes it a live one")
    slow.unlink()
    node.shell(f"rm -rf {copy}")
    require("the next one is consistent again", "warning" not in cluster.type(server, "muster backup"))


@pytest.mark.shape(TWO_WORKERS)
def test_lost_volume(cluster: Cluster) -> None:
    """A machine dies, its database is restored on another, and its old folder goes to the trash later."""
    server = begin(cluster)
    node, path = bank.folder(server, bank.SQLITE)
    server = cluster.witness(node)
    bank.mark(server, 100)
    cluster.type(server, "muster backup")
    node.power_off()
    expect("the machine is down", server, "muster status", f"{node.name} is down")
    restore = f"muster volume restore {bank.SQLITE}"
    refused("a restore waits for the fence", server, restore, f"muster fence {node.name}")
    wait_until("the fence", lambda: cluster.type(server, f"muster fence {node.name}"), pause=2)
    expect("status names the volume", server, "muster status", f"{node.name} is down", "only copy")
    cluster.type(server, restore)
    node.boot()
    bank.require(server, 100)
    wait_until("the old folder's end", lambda: not node.path(path).exists(), pause=1)
    expect("the old folder is in the trash", server, "muster volume list", f"{path.rpartition('/')[2]}.", "replaced")
    cluster.wait_until_whole(server)


@pytest.mark.shape(FULL)
def test_total_loss(cluster: Cluster) -> None:
    """All machines are scrapped, and the steps of the page Backups bring the application back."""
    server = begin(cluster)
    bank.mark(server, 200)
    cluster.type(server, "muster backup")
    key = server.shell(f"cat {KEY}")
    for machine in cluster.machines:
        machine.scrap()
    for machine in cluster.machines:
        machine.make(has_own_disk=True)
        machine.boot()
        machine.install()
    write(server.path("/root/backup.key"), key)
    write(server.path("/root/s3.env"), CREDENTIALS)
    # Kubernetes has to come from the backup. The next cluster fills the mirror again.
    for folder in mirror.FOLDER.glob("v1.*"):
        shutil.rmtree(folder)
    play_page(cluster)
    bank.require(server, 200)
    print("holds: the application is back, with the right sums")
    cluster.type(server, "muster backup")
    cluster.wait_until_whole(server)


def play_page(cluster: Cluster) -> None:
    """Only the invitation, the bucket's address and the source of restic differ from the page."""
    page = (ROOT / "Sources/Manual/Tasks/Restore.md").read_text()
    section = re.split(r"^## ", page.partition("## Restore the whole cluster")[2], flags=re.MULTILINE)[0]
    invitation = ""
    for command in steps(section):
        assert isinstance(command, Command)
        text = INVITATION.sub(invitation, command.text).replace("https://s3.example", SERVER)
        if text.startswith("muster restore"):
            text += f" --from {mirror.ADDRESS}"
        output = Machine(command.machine).shell('cd; eval "$(cat)" 2>&1', stdin=text)
        cluster.show(f"{command.machine}$ {command.text}\n{INVITATION.sub('...', output)}")
        line = command.missing_line(output)
        assert not line, f"{output}This output lacks the page's line: {line}"
        if printed := INVITATION.search(output):
            invitation = printed[0]
    assert invitation, "the page joins no machine"
