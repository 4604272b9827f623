"""The databases of bank.yaml, with backups to the test host's bucket."""

from bucket import BUCKET, SET
from cluster import Cluster
from machines import Machine

from support import bank

KEY = "/var/lib/muster/backup.key"
FROZEN = "find /sys/fs/cgroup -name freezer.state -o -name cgroup.freeze | xargs grep -lx -e FROZEN -e 1 || true"
# Stands in for systemd-run. Just before a pause, it gives the copy a FIFO to read, where that then hangs.
STALL = """#!/bin/sh
case "$*" in *muster-thaw*) rm -f {copy}/memory.draft; mkfifo {copy}/memory.draft ;; esac
exec /usr/bin/systemd-run "$@"
"""


def begin(cluster: Cluster) -> Machine:
    """Has the databases run, with backups to the bucket. Returns the server on which to type."""
    server = cluster.machines[0]
    bank.deploy(server)
    BUCKET.offer(server)
    cluster.type(server, SET)
    return server
