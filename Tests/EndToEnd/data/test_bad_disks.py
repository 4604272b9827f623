"""A volume's disk or the target's share fails, and muster neither lies nor hangs."""

import contextlib
import os
import subprocess
from collections.abc import Iterator

import pytest
from cluster import SINGLE, Cluster
from machines import ENVIRONMENT, Machine, run
from support import bank, notes
from support.checks import expect, refused


@pytest.mark.shape(SINGLE)
def test_unreadable_file(cluster: Cluster) -> None:
    """A file cannot be read any more. The backup fails, and a restore takes the last whole one."""
    server = cluster.machines[0]
    notes.deploy(server, "precious")
    notes.begin_backups(server)
    file = bank.folder(server, notes.CLAIM)[1] + "/note"
    server.sync()
    server.power_off()
    # Otherwise the next mount would replay the journal over the damage.
    run("sh", "-c", 'e2fsck -y -E journal_only "$0"; tune2fs -e continue "$0"', server.image)
    run("debugfs", "-w", "-R", f"set_inode_field {file} block[0] 0", server.image)
    server.boot()
    notes.wait_for_pod(server)
    refused("the file cannot be read", server, f"cat {file}", "needs cleaning")
    refused("the backup fails, and names the file", server, "muster backup", notes.CLAIM, "/note")
    expect("health fails, too", server, "muster health", "the backup of", code=1)
    cluster.type(server, f"muster volume restore {notes.CLAIM}")
    notes.require("a restore brings the file back", server, "precious")


@contextlib.contextmanager
def hanging(machine: Machine, folder: str) -> Iterator[None]:
    """Makes each access to a folder wait, as with a hard NFS mount. A FUSE mount without a server stands in."""
    with open("/dev/fuse", "r+b", buffering=0) as device:
        options = f"fd={device.fileno()},rootmode=40000,user_id=0,group_id=0"
        mount = [*machine.enter(), "mount", "-i", "-t", "fuse", "-o", options, "share", folder]
        subprocess.run(mount, pass_fds=[device.fileno()], env=ENVIRONMENT, check=True)
        yield
    machine.shell(f"umount --lazy {folder}")


@pytest.mark.shape(SINGLE)
def test_hanging_share(cluster: Cluster) -> None:
    """The target's share hangs. The agent goes on, and so do the backups once the share is back."""
    server = cluster.machines[0]
    notes.deploy(server, "first")
    notes.begin_backups(server)
    with hanging(server, notes.TARGET):
        # More calls than the agent has threads.
        for _ in range((os.cpu_count() or 1) + 2):
            server.shell(f"systemd-run --quiet --collect muster volume list {notes.CLAIM}")
        refused("a backup ends, and names the share", server, "muster backup", notes.TARGET)
        expect("the agent answers, and health fails", server, "muster health", "the backup of", code=1)
        notes.write(server, "second")
    cluster.type(server, f"muster backup && muster volume restore {notes.CLAIM}")
    notes.require("backups go on once the share is back", server, "second")
