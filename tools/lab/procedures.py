"""Procedures that concern the whole cluster."""

import subprocess

from addons import require_clean
from checks import expect
from cluster import FULL, PAIR, SERVERS, Cluster, objects, ready_condition
from machines import ENVIRONMENT, LabError, run, wait_until
from scenes import scene

KUBELET = "muster kubectl get --raw /api/v1/nodes/n4/proxy/healthz"


@scene(FULL)
def rotate_ca(cluster: Cluster) -> None:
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
    if client.returncode:
        raise LabError("a read failed during the rotation")
    expect("an old token works after the rotation", worker, as_pod, "APIVersions")
    expect("the API server reaches a kubelet after the rotation", server, KUBELET, "ok")
    rotate("muster kubernetes rotate-ca --finish")
    expect("the old token is refused at the end", worker, as_pod, "Unauthorized")
    expect("the old kubeconfig is refused at the end", worker, as_admin, code=1)
    expect("the API server reaches a kubelet at the end", server, KUBELET, "ok")
    cluster.save_credentials()
    cluster.wait_until_whole(server)


@scene(FULL)
def recover(cluster: Cluster) -> None:
    """Two of three control-plane nodes are lost; the last one goes on, and takes them back."""
    survivor, *lost = cluster.servers
    survivor.shell("muster kubectl create configmap kept")
    for machine in lost:
        machine.power_off()
    wait_until("the recovery", lambda: cluster.type(survivor, "muster recover --yes"), pause=2)
    expect("objects survive a recovery", survivor, "muster kubectl get configmap kept", "kept")
    wait_until(
        "the Nodes n1 and n4 alone",
        lambda: [ready_condition(node).get("status") for node in objects(survivor, "nodes")] == ["True"] * 2,
        pause=1,
    )
    for machine in lost:
        machine.boot()
        expect(f"{machine.name} is turned away", machine, "muster status", "muster rejoin", code=1)
        cluster.type(machine, "muster rejoin")
    cluster.wait_until_whole(survivor)


@scene(PAIR)
def remove_node(cluster: Cluster) -> None:
    """A worker that runs is removed, and joins again."""
    server, worker = cluster.machines[0], cluster.worker
    if "n4 was drained." not in cluster.type(server, "muster remove-node n4 --force --reason test --timeout 3m"):
        raise LabError("remove-node did not drain n4")
    require_clean(worker, "remove-node")
    cluster.type(worker, "muster leave")
    cluster.join(worker)
    cluster.wait_until_whole(server)


@scene(SERVERS)
def interrupt_drain(cluster: Cluster) -> None:
    """A disruption budget holds up a leave, whose agent is restarted; then the leave is cancelled."""
    server, leaver = cluster.machines[0], cluster.machines[2]
    cordon = f"muster kubectl get node {leaver.name} --output jsonpath='[{{.spec.unschedulable}}]'"
    server.shell("muster kubectl create pdb web --selector app=web --min-available 3")
    leaver.shell("systemd-run --quiet --collect muster leave --yes --timeout 20m")
    expect("a leave cordons its Node", server, cordon, "[true]")
    leaver.shell("systemctl restart muster")
    expect("the leave goes on after a restart", leaver, "journalctl --unit muster --since -1min", "resuming a leave")
    expect("it waits for the budget again", server, cordon, "[true]")
    leaver.shell("muster status --wait-available")
    apiserver = "systemctl show --property MainPID muster-kube-apiserver"
    before = leaver.shell(apiserver)
    cluster.type(leaver, "muster leave --cancel")
    expect("a cancelled leave uncordons its Node", server, cordon, "[]")
    server.shell("muster kubectl delete pdb web")
    cluster.wait_until_whole(server)
    if leaver.shell(apiserver) != before:
        raise LabError("a cancelled leave restarted the API server")
