"""Nodes change their roles, leave, and are removed, replaced or recovered."""

import json
import time

import machines
import pytest
from applications import image_archive
from cluster import FULL, PAIR, SERVERS, Cluster, objects, ready_condition
from machines import LAB, Machine, wait_until
from support.checks import expect, refused, require
from support.nodes import PROCESSES, require_clean
from support.traffic import Traffic
from support.volumes import VOLUMES, WRITER


@pytest.mark.shape(PAIR)
def test_roles(cluster: Cluster) -> None:
    """A change of role costs the node's own pods no request. A budget that blocks a drain is named."""
    server, worker = cluster.machines
    before, start = worker.shell(PROCESSES), time.time()
    traffic = Traffic(cluster.machines, server)
    try:
        for role in "control-plane", "worker":
            cluster.type(server, f"muster role n4 {role} --yes --timeout 3m && muster health --wait --timeout 4m")
            wait_until("its components", lambda: "starting" not in worker.shell("muster kubernetes status"), pause=1)
    finally:
        requests = [each for each in traffic.stop() if each.kind in ("web", "dns")]
    failed = [each for each in requests if each.error]
    require(f"none of {len(requests)} requests and queries fails in {time.time() - start:.0f} s {failed}", not failed)
    require("its kubelet, kube-proxy and CoreDNS have not restarted", worker.shell(PROCESSES) == before)
    # The archive has the CA of the node's own first cluster.
    files = worker.shell("find /var/lib/muster -path '*/archive' -prune -o -print").split()
    keys = [path for path in files if path.endswith(("/ca.key", "account.key", "encryption.yaml", "apiserver.pem"))]
    require(f"it has no key of a server left {keys}", not keys)
    require("and none of its programs", worker.attempt("pgrep 'kube-(apis|contr|sched)'")[0] == 1)

    server.shell("muster kubectl create pdb web --selector app=web --min-available 2")
    server.shell("systemd-run --unit drain muster maintenance enter n4 --drain")
    expect("status names the budget", server, "muster status", "budget default/web blocks the drain of n4")
    server.shell("muster maintenance exit n4")

    cluster.type(server, "muster init --dedicated-servers")
    machines.up(["n5"], LAB / "shared/muster.deb", have_own_disks=True)
    cluster.join(Machine("n5"), "--taint gpu=true:NoSchedule --label node-role.kubernetes.io/gpu")
    taints = "muster kubectl get nodes -o jsonpath='{range .items[*]}{.metadata.name}={.spec.taints[*].key};{end}'"
    expect("taints are as asked", server, taints, "n1=node-role.kubernetes.io/control-plane;n4=;n5=gpu;")
    expect("a worker has its role label", server, "muster kubectl get node n5", " gpu ")


@pytest.mark.shape(PAIR)
def test_successor(cluster: Cluster) -> None:
    """The only server hands all over to a new one, which finds the worker that was off meanwhile."""
    old, worker = cluster.machines
    old.path("/root/shop.tar").write_bytes(image_archive("shop:1"))
    old.shell("muster images import /root/shop.tar; muster kubectl create configmap note --from-literal a=kept")
    old.shell("muster kubectl delete configmap note")
    worker.sync()
    worker.power_off()
    machines.up(["n2"], LAB / "shared/muster.deb", have_own_disks=True)
    new, images = Machine("n2"), "/var/lib/muster/images"
    new.shell(f"install -d -m 700 /var/lib/muster {images}; mount -t tmpfs -o size=1m,mode=700 disk {images}")
    cluster.servers.append(new)
    cluster.join(new, "--timeout 3m")
    for command in "leave", "role n1 worker":
        refused(f"{command} keeps the last copy", old, f"muster {command} --yes --timeout 8s", "only n1 has", "shop:1")
    new.shell(f"mount -o remount,size=1g {images}")
    expect("with room there, it leaves", old, "muster leave --yes --timeout 3m", "n4 is out of contact", "has left")
    old.scrap()
    worker.boot()
    expect("the worker finds the new server", worker, "cat /var/lib/muster/args/traefik/provider.yaml", "10.0.0.2:")
    cluster.type(new, "muster remove-node n1 --yes && muster health --wait --timeout 4m")
    expect("the image is there", new, "muster ctr images list --quiet", "shop:1")
    new.shell("muster undo configmap/note --yes")
    expect("so is the history", new, "muster kubectl get configmap note -o yaml", "kept")


@pytest.mark.shape(FULL)
def test_recover(cluster: Cluster) -> None:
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


@pytest.mark.shape(PAIR)
def test_remove_node(cluster: Cluster) -> None:
    """A worker that runs is removed, and joins again."""
    server, worker = cluster.machines[0], cluster.worker
    assert "n4 was drained." in cluster.type(server, "muster remove-node n4 --force --reason test --timeout 3m"), (
        "remove-node did not drain n4"
    )
    require_clean(worker, "remove-node")
    cluster.type(worker, "muster leave")
    cluster.join(worker)
    cluster.wait_until_whole(server)


@pytest.mark.shape(PAIR)
def test_stop_keeps_files(cluster: Cluster) -> None:
    """With --no-move, a pod stays on a node that stops, and finds the files of its emptyDir again."""
    server, worker = cluster.machines[0], cluster.worker
    pod = objects(server, "deployments --field-selector metadata.name=web")[0]["spec"]["template"]["spec"]
    pod |= {"affinity": None, "volumes": [{"name": "scratch", "emptyDir": {}}]}
    pod["containers"][0]["volumeMounts"] = [{"name": "scratch", "mountPath": "/scratch"}]
    labels = {"app": "cache"}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    manifest = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "cache"}, "spec": spec}
    server.shell("muster kubectl cordon n1; muster kubectl create -f -", stdin=json.dumps(manifest))
    server.shell("muster kubectl rollout status deployment/cache --timeout 3m; muster kubectl uncordon n1")
    inside = "muster kubectl exec deployment/cache -- /busybox"
    server.shell(f"{inside} sh -c 'echo kept >/scratch/note'")

    said = cluster.type(worker, "muster stop --no-move")
    require("the command names the pod", "do not move, and are down: default/cache-" in said)
    worker.shell("muster start")
    wait_until("the container to run again", lambda: server.shell(f"{inside} echo running"), pause=1)
    expect("the file is still there", server, f"{inside} cat /scratch/note", "kept")


@pytest.mark.shape(PAIR)
def test_refused_losses(cluster: Cluster) -> None:
    """No command loses a pod, its files or a budget's promise without the flag that it names."""
    server, worker = cluster.machines[0], cluster.worker
    pod = objects(server, "deployments --field-selector metadata.name=web")[0]["spec"]["template"]["spec"]
    pod |= {"nodeName": "n4", "affinity": None, "volumes": [{"name": "scratch", "emptyDir": {}}]}
    metadata = {"name": "bare", "labels": {"app": "bare"}}
    manifest = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod}
    server.shell("muster kubectl create -f -", stdin=json.dumps(manifest))
    server.shell("muster kubectl wait --for condition=Ready pod/bare --timeout 3m")
    server.shell("muster kubectl create pdb bare --selector app=bare --min-available 1")
    server.shell("muster kubectl wait --for 'jsonpath={.status.currentHealthy}=1' pdb/bare --timeout 1m")
    removal = "remove-node n4 --force --reason test"
    for machine, command, code, advice in [
        (server, "maintenance enter n4 --drain", 3, "add --force --delete-emptydir-data"),
        (server, "maintenance enter n4 --drain --force", 3, "add --delete-emptydir-data"),
        (worker, "leave", 3, "add --yes"),
        (server, removal, 3, "add --yes"),
        (worker, "leave --yes --timeout 20s", 7, "add --ignore-budgets"),
        (server, f"{removal} --yes", 7, "add --ignore-budgets"),
    ]:
        found, said = machine.attempt(f"muster {command}")
        assert found == code and advice in said and "default/bare" in said, f"{command} exits with {found}:\n{said}"
        assert not objects(server, "nodes")[1]["spec"].get("unschedulable"), f"{command} leaves n4 cordoned"
    assert "Running" in server.shell("muster kubectl get pod bare"), "the pod has ended"
    assert "maintenance" not in server.shell("muster events"), "a refused drain has begun a maintenance"
    assert "has left" in cluster.type(worker, "muster leave --yes --ignore-budgets --timeout 40s")


@pytest.mark.shape(SERVERS)
def test_interrupt_drain(cluster: Cluster) -> None:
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
    assert leaver.shell(apiserver) == before, "a cancelled leave restarted the API server"


@pytest.mark.shape(PAIR)
def test_replace(cluster: Cluster) -> None:
    """A worker with a volume is stopped, purged, and replaced by a machine that lacks the data."""
    server, worker = cluster.machines[0], cluster.worker
    server.shell("muster kubectl apply -f -", stdin=WRITER)
    expect("a pod writes to its volume", worker, f"cat {VOLUMES}/pvc-*/file", "written")
    cluster.type(worker, "muster stop")
    require_clean(worker, "stop")
    cluster.type(worker, "muster start")
    expect("the volume has kept its data", worker, f"cat {VOLUMES}/pvc-*/file", "written\nwritten")
    pods = server.shell("muster kubectl get node n4 --output jsonpath={.spec.podCIDR}")
    worker.shell("dpkg --purge muster")
    require_clean(worker, "purging the package")
    assert not worker.path("/var/lib/kubelet").exists() and not worker.path("/var/log/pods").exists(), (
        "a purge leaves the files of pods"
    )
    worker.shell(f"mv {VOLUMES} /root/volumes; dpkg --install --force-unsafe-io /shared/muster.deb")
    wait_until("the replacement", lambda: cluster.join(worker, "--replace n4"), pause=5)
    expect("the volume is reported as lost", server, "muster health", "data of default/data was on n4", code=1)
    expect("the new machine has the old range", worker, "cat /etc/cni/net.d/*", pods)
    assert not worker.path(VOLUMES).exists(), "the new machine has an empty folder in place of the data"
    worker.shell(f"mv /root/volumes {VOLUMES}")
    expect("the pod goes on once the folder is back", worker, f"cat {VOLUMES}/pvc-*/file", "written\n" * 3)
    server.shell("muster kubectl delete pod/writer pvc/data")
    cluster.wait_until_whole(server)
