"""Volumes move between machines, whole and through faults."""

import json
import os
import stat
import struct
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from cluster import FULL, PAIR, TWO_WORKERS, Cluster
from machines import Machine, wait_until
from support import bank
from support.backups import begin
from support.checks import expect, refused

TRANSFERS = "/var/lib/muster-volumes/transfers"
# CAP_NET_BIND_SERVICE, and an ACL that lets the user 70 read.
CAPABILITY = struct.pack("<5I", 0x2000001, 1 << 10, 0, 0, 0)
ACL = struct.pack("<I" + "HHi" * 5, 2, 1, 6, -1, 2, 4, 70, 4, 4, -1, 16, 4, -1, 32, 0, -1)


def add_odd_files(folder: Path) -> None:
    folder.mkdir()
    for name in b"plain", b"line\nbreak", b"\xff\xfe", b"--help", b"x" * 255:
        (folder / os.fsdecode(name)).write_bytes(name)
    os.chown(folder / "plain", 70, 71)
    os.setxattr(folder / "plain", "user.colour", b"\0blue")
    os.setxattr(folder / "plain", "security.capability", CAPABILITY)
    os.setxattr(folder / "--help", "system.posix_acl_access", ACL)
    (folder / "plain").chmod(0o4750)
    os.link(folder / "plain", folder / "twin")
    (folder / "outside").symlink_to("/etc")
    os.mkfifo(folder / "pipe")
    with open(folder / "holes", "wb") as file:
        file.seek(1 << 30)
        file.write(b"end")
    folder.chmod(0o3770)


def describe(folder: Path) -> list[object]:
    found: list[object] = []
    for path in [folder, *sorted(folder.iterdir())]:
        status = path.lstat()
        names = os.listxattr(path, follow_symlinks=False)
        attributes = {name: os.getxattr(path, name, follow_symlinks=False) for name in names}
        is_small_file = stat.S_ISREG(status.st_mode) and status.st_size < 1000
        content = os.readlink(path) if path.is_symlink() else path.read_bytes() if is_small_file else status.st_size
        found.append((path.name, status.st_mode, status.st_uid, status.st_gid, status.st_nlink, attributes, content))
        found.append(status.st_blocks < 10_000)
    return found


def bind_to_host_name(server: Machine, volume: str, node: str) -> None:
    """Gives a volume the object that release 0.3.0 makes."""
    old = json.loads(server.shell(f"muster kubectl get pv {volume} -o json"))
    condition = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}
    old["spec"]["nodeAffinity"] = {"required": {"nodeSelectorTerms": [{"matchExpressions": [condition]}]}}
    old["metadata"] = {key: old["metadata"][key] for key in ("name", "labels", "annotations")}
    old["metadata"]["labels"]["kept"] = "yes"
    server.shell(
        f"""muster kubectl delete pv {volume} --wait=false
        muster kubectl patch pv {volume} --type merge --patch '{{"metadata": {{"finalizers": null}}}}'
        muster kubectl create -f -""",
        stdin=json.dumps(old),
    )


def other_than(cluster: Cluster, *machines: Machine) -> Machine:
    """Returns a machine that is none of these, nor the one on which commands are typed."""
    return next(each for each in cluster.machines[1:] if each.name not in [one.name for one in machines])


@pytest.mark.shape(FULL)
def test_database_moves(cluster: Cluster) -> None:
    """Databases move with all that their files have, also one of release 0.3.0."""
    server = begin(cluster)
    bank.mark(server, 300)
    source, path = bank.folder(server, bank.SQLITE)
    target, volume = other_than(cluster, source), path.rpartition("/")[2]
    add_odd_files(source.path(f"{path}/odd"))
    before = describe(source.path(f"{path}/odd"))
    bind_to_host_name(server, volume, source.name)
    identity = "--cert /var/lib/muster/identity/node.crt --key /var/lib/muster/identity/node.key"
    key = server.shell("muster get backup.key").strip().removeprefix("sha256:")
    routes = {
        "another node's volume": f"volumes/content?volume={volume}",
        "its changes": f"volumes/changes?volume={volume}&since=0&pass=1",
        "its digest": f"volumes/digest?volume={volume}",
        "the key": f"settings/files/{key}",
    }
    for what, route in routes.items():
        ask = f"curl --silent --insecure {identity} 'https://{source.address}:25000/v1/{route}'"
        expect(f"the worker is refused {what}", cluster.worker, ask, "not allowed")
    expect("leave offers the move", source, "muster leave --dry-run", "muster volume move", bank.SQLITE)
    cluster.type(server, f"muster volume move {bank.SQLITE} {target.name}")
    bank.require(server, 300)
    after = describe(target.path(f"{path}/odd"))
    assert after == before, f"the files were {before}, and are {after}"
    expect("its object has kept its labels", server, "muster kubectl get pv --selector kept=yes", volume, "Bound")
    wait_until("the old folder's end", lambda: not source.path(path).exists())
    print("holds: a volume of 0.3.0 moves with owners, modes, links, attributes and holes")
    cluster.type(server, f"muster backup && muster volume restore {bank.SQLITE}")
    after = describe(target.path(f"{path}/odd"))
    assert after == before, f"the files were {before}, and are {after}"
    print("holds: a backup keeps them, too")
    target.shell(f"rm -r {path}/odd")

    pin = "muster kubectl patch deployment sqlite --patch '%s' && muster kubectl rollout status deployment sqlite"
    server.shell(pin % json.dumps({"spec": {"template": {"spec": {"nodeName": target.name}}}}))
    refused("a pod that names its node stays", server, f"muster volume move {bank.SQLITE} n1", "nodeName")
    server.shell(pin % json.dumps({"spec": {"template": {"spec": {"nodeName": None}}}}))

    home, _ = bank.folder(server, bank.POSTGRES[0])
    away = other_than(cluster, home, target).name
    refused("a pod's claims move together", server, f"muster volume move {bank.POSTGRES[0]} {away}", bank.POSTGRES[1])
    cluster.type(server, f"muster volume move {' '.join(bank.POSTGRES)} {away}")
    bank.require(server, 300)
    cluster.wait_until_whole(server)


@pytest.mark.shape(TWO_WORKERS)
def test_move_trouble(cluster: Cluster) -> None:
    """A second move, a cancellation, kills and power cuts in a move leave one whole copy in use."""
    server = begin(cluster)
    bank.mark(server, 400)

    def cancel(_: Machine, target: Machine) -> None:
        refused("a second move is refused", server, f"muster volume move {bank.SQLITE} n1", "is being moved")
        expect("health names the move", server, "muster health", f"{bank.SQLITE} gets no backups while", code=1)
        cluster.type(server, f"muster volume move --cancel {bank.SQLITE}")

    def kill_all(*_: Machine) -> None:
        for machine in cluster.machines:
            machine.shell("systemctl kill --signal KILL muster")

    def cut(machine: Machine) -> None:
        machine.power_off()
        expect(f"{machine.name} is down", server, "muster status", f"{machine.name} is down")
        machine.boot()

    def cut_source(source: Machine, _: Machine) -> None:
        # This SQLite never syncs, so a power cut amid its writes would damage it without any move.
        source.shell("until kill -STOP $(pidof sqlite3); do sleep 0.1; done; sync")
        cut(source)

    faults: dict[str, Callable[[Machine, Machine], None]] = {
        "a cancellation": cancel,
        "a kill of all agents": kill_all,
        "a power cut of the target": lambda _, target: cut(target),
        "a power cut of the source": cut_source,
    }
    for what, fault in faults.items():
        source, path = bank.folder(server, bank.SQLITE)
        target = other_than(cluster, source)
        # A slow link keeps the move under way.
        source.shell("sync; tc qdisc add dev eth0 root tbf rate 20mbit burst 256k latency 20ms")
        with ThreadPoolExecutor(1) as threads:
            move = threads.submit(server.shell, f"muster volume move {bank.SQLITE} {target.name} 2>&1 || true")
            wait_until("the first file", lambda: list(target.path(TRANSFERS).glob("*/*/*")))  # noqa: B023
            fault(source, target)
            source.shell("tc qdisc delete dev eth0 root 2>/dev/null || true")
            said = move.result().strip().splitlines()
        wait_until("the move's end", lambda: bank.volumes(server)[bank.SQLITE]["state"] == "ready", pause=1)
        bank.require(server, 400)
        cluster.wait_until_whole(server)
        wait_until("one folder", lambda: sum(each.path(path).exists() for each in cluster.machines) == 1)  # noqa: B023
        wait_until("no leftovers", lambda: not list(target.path(TRANSFERS).iterdir()))  # noqa: B023
        print(f"holds: after {what}, the database is whole on {bank.folder(server, bank.SQLITE)[0].name}", said[2:])


@pytest.mark.shape(PAIR)
def test_mount_within_volume(cluster: Cluster) -> None:
    """Neither a backup nor a move passes without the files of a mount within the volume."""
    server = begin(cluster)
    source, path = bank.folder(server, bank.SQLITE)
    target = next(each for each in cluster.machines if each.name != source.name)
    move = f"muster volume move {bank.SQLITE} {target.name}"
    source.shell(f"mkdir {path}/inner; mount -t tmpfs inner {path}/inner; echo precious >{path}/inner/row")
    refused("the backup fails", server, "muster backup", "saved only in part", "./inner is a mount point")
    refused("the move fails", server, move, "./inner is a mount point")
    expect("the volume has stayed", source, f"cat {path}/inner/row", "precious")
    source.shell(f"umount {path}/inner")
    cluster.type(server, f"muster backup && {move}")
