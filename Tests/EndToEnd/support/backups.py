"""The databases of bank.yaml, with backups to the desk's bucket."""

from bucket import BUCKET, SET
from cluster import Cluster
from machines import Machine

from support import bank


def begin(cluster: Cluster) -> Machine:
    """Has the databases run, with backups to the bucket. Returns the server on which to type."""
    server = cluster.machines[0]
    bank.deploy(server)
    BUCKET.offer(server)
    cluster.type(server, SET)
    return server
