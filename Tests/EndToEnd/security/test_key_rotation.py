"""The CA and the key of the Secrets are replaced in a running cluster."""

import json
import os
import subprocess

import pytest
from cluster import FULL, SERVERS, Cluster, objects
from machines import ENVIRONMENT, run
from support.checks import expect
from support.rollouts import kill_leader_at_each_step, requests

KUBELET = "muster kubectl get --raw /api/v1/nodes/n4/proxy/healthz"


@pytest.mark.shape(FULL)
def test_rotate_ca(cluster: Cluster) -> None:
    """The CA is replaced while a client with the old kubeconfig reads."""
    server, worker = cluster.machines[0], cluster.worker

    def rotate(command: str) -> None:
        # It restarts every component twice, which takes longer than other commands may.
        cluster.show(f"{server.name}$ {command}")
        cluster.show(run(*server.enter(), "sh", "-c", f"{command} 2>&1", limit=1200))

    worker.shell("umask 077; cat >/root/old.conf", stdin=server.shell("muster config"))
    token = server.shell("muster kubectl create token default").strip()
    worker.shell("umask 077; cat >/root/token", stdin=f"Authorization: Bearer {token}")
    as_admin = "/media/kubernetes/kubectl --kubeconfig /root/old.conf --server https://127.0.0.1:16443 get node n4"
    as_pod = "curl --silent --insecure --header @/root/token https://127.0.0.1:16443/api"
    reads = f"rm -f /root/done; until [ -e /root/done ]; do {as_admin} >/dev/null; sleep 1; done"
    with subprocess.Popen([*worker.enter(), "sh", "-ec", reads], env=ENVIRONMENT) as client:
        try:
            rotate("muster kubernetes rotate-ca")
        finally:
            worker.shell("touch /root/done")
    assert not client.returncode, "a read failed during the rotation"
    expect("an old token works after the rotation", worker, as_pod, "APIVersions")
    expect("the API server reaches a kubelet after the rotation", server, KUBELET, "ok")
    rotate("muster kubernetes rotate-ca --finish")
    expect("the old token is refused at the end", worker, as_pod, "Unauthorized")
    expect("the old kubeconfig is refused at the end", worker, as_admin, code=1)
    expect("the API server reaches a kubelet at the end", server, KUBELET, "ok")
    cluster.save_credentials()
    cluster.wait_until_whole(server)


@pytest.mark.shape(FULL)
def test_rotate_key(cluster: Cluster) -> None:
    """1,000 Secrets get a new key, and the leader is killed at each step. No file has them in the clear."""
    server, known = cluster.machines[0], "known-" + os.urandom(8).hex()
    items = [
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": f"s{number}"}, "stringData": {"a": known}}
        for number in range(1000)
    ]
    listing = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
    server.shell("muster kubectl create --validate=false -f -", stdin=listing)
    old = server.shell("muster get secrets.key")

    def has_new_key() -> bool:
        values = json.loads(server.shell("muster get --output json"))["settings"]
        return values["secrets.key"] != old.strip() and "secrets.previous-key" not in values

    with requests(cluster, may_fail=True):
        kill_leader_at_each_step(cluster, "muster kubernetes rotate-secrets-key", has_new_key)
    cluster.wait_until_whole(server)
    name = "muster-" + server.shell("muster get secrets.key")[7:23]
    server.shell("muster datastore export /root/objects")
    keys = server.shell("grep --text --only-matching 'secretbox:v1:muster-[0-9a-f]*' /root/objects").split()
    assert keys == [f"secretbox:v1:{name}"] * 1000, f"the export has {len(keys)} Secrets, with the keys {set(keys)}"
    for machine in cluster.servers:
        assert len(objects(machine, "secrets")) == 1000, f"{machine.name} does not read all Secrets"
    for machine in cluster.machines:
        search = f"grep --recursive --files-with-matches --devices skip {known} /var/lib/muster /root || true"
        files = machine.shell(search)
        assert not files, f"a Secret is in the clear on {machine.name}: {files}"


@pytest.mark.shape(SERVERS)
def test_import_with_old_key(cluster: Cluster) -> None:
    """An export from before a new key is imported, and its Secrets come back with the key that it named."""
    server = cluster.machines[0]
    server.shell("muster kubectl create secret generic exported --from-literal a=b")
    key = "/var/lib/muster/kubernetes/files/" + server.shell("muster get secrets.key").strip()[7:]
    expect("the export names its key", server, "muster datastore export /root/old", key)
    cluster.type(server, "muster kubernetes rotate-secrets-key")
    for machine in cluster.servers:
        machine.shell("muster kubernetes stop")
    expect("the import names the key that it lacks", server, "muster datastore import /root/old --force", key[-64:-48])
    for machine in cluster.servers:
        machine.shell("systemd-run --quiet --collect muster kubernetes start")
    for machine in cluster.servers:
        machine.shell("until muster kubernetes status | grep -q 'kube-apiserver *failing'; do sleep 2; done")
    cluster.type(server, f"muster set secrets.previous-key={key}")
    expect("the Secret is back", server, "muster kubectl get secret exported", "exported")
    cluster.wait_until_whole(server)
