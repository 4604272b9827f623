"""Short recipes of the manual, one after another on a server and a worker."""

import json
import os
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import bare
import pytest
from bucket import BUCKET
from machines import DESK, Machine, wait_until, write
from support import bank, bucket_policy, notes
from support.bucket_policy import BucketPolicy
from support.checks import expect, refused, require
from support.reader import LAB_INIT, printed, text_below

SERVER, WORKER = Machine("n1"), Machine("n4")


@pytest.fixture
def policy(lab: None, package: Path) -> Iterator[BucketPolicy]:
    """Two bare machines, and the gate before their bucket."""
    bare.up([SERVER.name, WORKER.name], package)
    BUCKET.offer(SERVER)
    gate = BucketPolicy()
    yield gate
    gate.stop()


def test_recipes(policy: BucketPolicy) -> None:
    """The worker's script, an insecure registry, S3 permissions, a restore taken back, and an adopted directory."""
    install_unattended()
    pull_from_insecure_registry()
    back_up_with_listed_permissions(policy)
    take_restore_back()
    use_second_directory()
    restore_without_write_permission(policy)


def install_unattended() -> None:
    script = printed("Tasks/Unattended", "Install all", "#!/bin/sh").replace("muster init", LAB_INIT)
    worker_token = os.urandom(16).hex()
    SERVER.shell("umask 077; openssl rand -hex 16 >/root/token")

    def boot(machine: Machine) -> str:
        machine.shell("umask 077; cat >/root/worker-token", stdin=worker_token)
        write(machine.path("/root/install.sh"), script)
        return machine.shell("systemd-run --wait --pipe --quiet sh /root/install.sh 2>&1 </dev/null")

    with ThreadPoolExecutor() as pool:
        list(pool.map(boot, [SERVER, WORKER]))
        SERVER.shell("muster health --wait --timeout 4m")
        require("a second run changes nothing", all("unchanged: " in said for said in pool.map(boot, [SERVER, WORKER])))
    expect("the worker has a Node", SERVER, f"muster kubectl get node {WORKER.name}", " Ready")
    require("it lacks the key of the CA", not WORKER.path("/var/lib/muster/kubernetes/ca.key").exists())


def pull_from_insecure_registry() -> None:
    WORKER.shell(f"echo {DESK} registry.example >>/etc/hosts")
    spec = json.dumps({"spec": {"nodeName": WORKER.name, "terminationGracePeriodSeconds": 0}})
    image = "registry.example:5000/library/busybox:lab"
    start = f"muster kubectl run tool --image {image} --overrides '{spec}' -- sleep 999"
    SERVER.shell(start)
    expect("plain HTTP is refused at first", SERVER, "muster kubectl describe pod tool", 'Head "https://')
    SERVER.shell("muster kubectl delete pod tool")
    SERVER.shell(printed("Tasks/Images", "Use an insecure registry", "muster set"))
    SERVER.shell(f"{start}; muster kubectl wait --for condition=Ready --timeout 3m pod/tool")
    print("holds: with the setting, the image is pulled")
    SERVER.shell("muster kubectl delete pod tool")


def listed_permissions() -> set[str]:
    return set(re.findall(r"`(s3:[A-Z]\w+)`", text_below("Tasks/Backups", "S3 bucket requirements")))


def back_up_with_listed_permissions(policy: BucketPolicy) -> None:
    SERVER.shell(f"muster kubectl cordon {SERVER.name}")
    notes.deploy(SERVER, "first")
    SERVER.shell(f"muster kubectl uncordon {SERVER.name}")
    policy.granted = listed_permissions()
    command = printed("Tasks/Backups", "Set up scheduled backups", "muster set backup.to")
    SERVER.shell("cd; " + command.replace("https://s3.example", bucket_policy.ADDRESS))
    notes.write(SERVER, "second")
    SERVER.shell("muster backup --check")
    require(f"the listed permissions suffice; denied: {policy.denied}", not policy.denied)


def take_restore_back() -> None:
    newest, *_, oldest = bank.volumes(SERVER, notes.CLAIM)[notes.CLAIM]["backups"]
    notes.write(SERVER, "unsaved")
    SERVER.shell(f"muster volume restore {notes.CLAIM} --snapshot {oldest['snapshot']}")
    notes.require("the restore goes back", SERVER, "first")
    SERVER.shell(f"muster volume restore {notes.CLAIM} --snapshot {newest['snapshot']}")
    notes.require("a later backup takes it back", SERVER, "second")
    require("the trash has the write that no backup has", "unsaved" in notes_in_trash())


def notes_in_trash() -> list[str]:
    """Reads the directories that `muster volume list` shows."""
    trash = json.loads(SERVER.shell("muster volume list -o json"))["trash"]
    return [Machine(each["node"]).shell(f"cat {each['path']}/note").strip() for each in trash]


def use_second_directory() -> None:
    notes.write(SERVER, "displaced")
    move = f"muster volume move --use-folder {notes.CLAIM} {SERVER.name}"
    refused("a node without the directory is refused", SERVER, move, "has no directory")
    path = bank.folder(SERVER, notes.CLAIM)[1]
    write(SERVER.path(f"{path}/note"), "adopted\n")
    SERVER.shell(move)
    notes.require("the pod gets the other node's directory", SERVER, "adopted")
    wait_until("the displaced data in the trash", lambda: "displaced" in notes_in_trash(), pause=1)


def restore_without_write_permission(policy: BucketPolicy) -> None:
    oldest = bank.volumes(SERVER, notes.CLAIM)[notes.CLAIM]["backups"][-1]
    policy.granted = listed_permissions() - {"s3:PutObject", "s3:DeleteObject"}
    restore = f"muster restore s3:{bucket_policy.ADDRESS}/bucket --data-dir /root/spare --rehearsal --dry-run"
    expect(
        "the cluster's backup is read without write permission",
        SERVER,
        f"{restore} --key-file /var/lib/muster/backup.key --credentials /root/s3.env",
    )
    SERVER.shell(f"muster volume restore {notes.CLAIM} --snapshot {oldest['snapshot']}")
    notes.require("and a volume is restored", SERVER, "first")
