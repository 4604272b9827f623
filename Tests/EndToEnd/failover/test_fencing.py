"""The pod of a StatefulSet leaves a dead machine only after a fence."""

import itertools
import time

import pytest
from cluster import SERVERS, Cluster
from machines import LAB, Machine, wait_until, write
from support.checks import expect, refused, require, require_in_time

# Each pod appends its id to one file that all machines share.
LEDGER = """
apiVersion: v1
kind: PersistentVolume
metadata: {name: ledger}
spec:
  storageClassName: shared
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  local: {path: /shared}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: In, values: [linux]}]}]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: ledger}
spec: {storageClassName: shared, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger}
spec:
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: shared, persistentVolumeClaim: {claimName: ledger}}]
      containers:
        - name: ledger
          image: busybox:lab
          env: [{name: ID, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}]
          args: [sh, -c, "while :; do echo $ID >>/shared/ledger; /busybox sleep 0.2; done"]
          volumeMounts: [{name: shared, mountPath: /shared}]
"""
# Asks the test host to cut the power, and waits until it has.
HOOK = """#!/bin/sh
[ ! -e /shared/broken ] || exit 3
touch "/shared/off-$MUSTER_ABOUT"
while [ -e "/shared/off-$MUSTER_ABOUT" ]; do sleep 0.2; done
"""


def writers() -> list[str]:
    """Returns the pods that have written, with one entry for each turn."""
    path = LAB / "shared/ledger"
    return [pod for pod, _ in itertools.groupby(path.read_text().split())] if path.exists() else []


def ledger_machine(cluster: Cluster, turns: int) -> Machine:
    wait_until("a new writer", lambda: len(writers()) >= turns, seconds=90)
    return next(each for each in cluster.machines if each.pid and each.shell("pgrep --full '[s]hared/ledger' || true"))


@pytest.mark.shape(SERVERS)
def test_fence(cluster: Cluster) -> None:
    """A StatefulSet that appends to one shared file moves only after a fence, and never has two writers."""
    shared = LAB / "shared"
    (shared / "ledger").unlink(missing_ok=True)
    cluster.machines[0].shell("muster kubectl apply -f -", stdin=LEDGER)
    machine = ledger_machine(cluster, 1)
    asked = cluster.witness(machine)
    refused("a node in contact is not fenced", asked, f"muster fence {machine.name}", "is in contact")
    machine.power_off()
    expect("status names the pod that waits", asked, "muster status", "default/ledger-0", f"fence {machine.name}")
    expect("why tells of the outage", asked, f"muster why {machine.name}", "is down since")
    start = time.monotonic()
    cluster.type(asked, f"muster fence {machine.name}")
    expect("status tells of the fence", asked, "muster status", f"{machine.name} is down since", ", and fenced")
    machine.boot()
    machine = ledger_machine(cluster, 2)
    require_in_time("from the fence until the pod runs", time.monotonic() - start, limit=30)
    cluster.wait_until_whole(asked, more_pods=1)

    # Without its cable, the machine goes on writing.
    (shared / "broken").touch()
    for server in cluster.servers:
        write(server.path("/var/lib/muster/fence"), HOOK)
        server.shell("chmod 700 /var/lib/muster/fence")
        server.sync()
    asked = cluster.witness(machine)
    machine.unplug()
    every = [each for each in cluster.servers if each is not machine]

    def has_failed() -> bool:
        return any("exit code 3" in each.shell("muster status") for each in every)

    wait_until("the hook's failure", has_failed, seconds=420, pause=2)
    require("a hook that fails moves nothing", len(writers()) == 2)
    (shared / "broken").unlink()
    wait_until("the hook", (request := shared / f"off-{machine.name}").exists, seconds=90)
    machine.power_off()
    request.unlink()
    ledger_machine(cluster, 3)
    machine.boot()
    cluster.wait_until_whole(asked, more_pods=1)
    expect("the taints are gone", asked, "muster kubectl get nodes -o jsonpath='[{..taints}]'", "[]")
    require("the file has had one writer at a time", len(writers()) == len(set(writers())) == 3)
    asked.shell("muster kubectl delete statefulset/ledger pvc/ledger pv/ledger")
    for server in cluster.servers:
        server.shell("rm /var/lib/muster/fence")
    cluster.wait_until_whole(asked)
