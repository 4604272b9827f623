"""What a cluster does for its applications without any setup."""

import json

import pytest
from cluster import PAIR, Cluster, objects
from machines import Machine, wait_until
from support import notes
from support.checks import expect, require
from support.nodes import require_health
from support.pods import pod

BACKUPS = "/var/lib/muster/automatic-backups"
# The seconds that each pod needs to end. The kubelet's own shutdown gives 20.
PODS = {"quick": 0, "slow": 35}


def add_pod(server: Machine, machine: Machine, kind: str) -> None:
    """It has no controller, and notes its starts and ends on its machine."""
    ending = f"/busybox sleep {PODS[kind]}; echo ended >>/notes/{kind}; exit"
    script = f"trap '{ending}' TERM; echo started >>/notes/{kind}; /busybox sleep 86400 & wait"
    manifest = pod(f"{kind}-{machine.name}", "alone", machine.name, script)
    manifest["spec"]["terminationGracePeriodSeconds"] = 120
    manifest["spec"]["volumes"] = [{"name": "notes", "hostPath": {"path": "/srv/alone", "type": "DirectoryOrCreate"}}]
    manifest["spec"]["containers"][0]["volumeMounts"] = [{"name": "notes", "mountPath": "/notes"}]
    server.shell("muster kubectl create -f -", stdin=json.dumps(manifest))


def check_reboot(server: Machine, machine: Machine) -> None:
    for kind in PODS:
        add_pod(server, machine, kind)
    server.shell("muster kubectl wait --for condition=Ready --timeout 3m pods --selector app=alone")
    machine.shell("systemd-run --quiet --on-active 1 --timer-property AccuracySec=1 systemctl reboot")
    wait_until(f"the end of {machine.name}", lambda: not machine.pid, seconds=400, pause=1)
    machine.boot()
    for kind in PODS:
        what = f"the {kind} pod on {machine.name} ends in order, and starts again"
        expect(what, machine, f"echo $(cat /srv/alone/{kind})", "started ended started")
    require_health(server)


def check_processes(server: Machine, worker: Machine) -> None:
    uid = objects(server, f"pods --selector app=web --field-selector spec.nodeName={worker.name}")[0]["metadata"]["uid"]
    files = f"find /sys/fs/cgroup -regex '.*pod{uid.replace('-', '.')}[^/]*/pids.max'"
    limit = worker.shell(f"cat $({files})").strip()
    capacity = min(map(int, worker.shell("cat /proc/sys/kernel/pid_max /proc/sys/kernel/threads-max").split()))
    require(f"a pod gets half of {capacity} processes: {limit}", limit == str(capacity // 2))


def check_backups(server: Machine, worker: Machine) -> None:
    notes.deploy(server, "only here")
    expect("status counts the volume", server, "muster status", "1 volume has no copy", "muster set backup.to=")
    file = wait_until("a backup", lambda: server.shell(f"ls {BACKUPS}/*Z.backup").split()[0], seconds=400, pause=2)
    restore = f"muster restore {file} --key-file {BACKUPS}/key --data-dir /root/restored --dry-run"
    expect("the server has a backup that restores", server, restore, "objects")
    require("the worker has none", worker.attempt(f"ls {BACKUPS}")[0] != 0)
    expect("status does not count it", server, "muster status", "backup: none is recorded")


@pytest.mark.shape(PAIR)
def test_first_day(cluster: Cluster) -> None:
    """Pods outlast a reboot, none can use up its machine's processes, and the server keeps backups."""
    server, worker = cluster.machines
    check_reboot(server, worker)
    check_processes(server, worker)
    check_backups(server, worker)
    check_reboot(server, server)
    worker.shell("systemctl stop muster-pods")
    require("no pod ends without a shutdown", worker.shell("cat /srv/alone/quick").count("ended") == 1)
