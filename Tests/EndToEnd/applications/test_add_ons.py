"""The add-ons and Helm work, and muster reports truly on them."""

import json
import os
import time

import mirror
import pytest
from applications import ARCHITECTURE, PROGRAMS, add_metrics_server
from cluster import FULL, PAIR, SINGLE, Cluster, objects, ready_condition
from machines import DESK, Machine, wait_until, write
from support.checks import expect
from support.nodes import METRICS, OWN_OBJECTS, require_contact
from support.traffic import web_pod
from support.volumes import VOLUMES, WRITER

POLICY = """
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: labels}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [nodes]}]
  validations:
    - expression: oldObject.metadata.labels.size() >= object.metadata.labels.size()
      message: no further labels
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: labels}
spec: {policyName: labels, validationActions: [Deny]}
"""


def check_without_network(cluster: Cluster) -> None:
    """All Nodes exist, and none is Ready."""
    server, worker = cluster.servers[-1], cluster.worker
    reason = "Network plugin returns error"
    expect("health fails without a network plugin", server, "muster health", "NOT HEALTHY: 1 of", reason, code=1)
    expect("status says why no Node is Ready", worker, "muster status", "n1", " and n", "are not Ready", reason)
    expect("doctor says it on a worker", worker, "muster doctor --check K8S-06", "warn", reason)
    expect("the metrics count those Nodes", server, METRICS, f"\nmuster_nodes_not_ready {len(cluster.machines)}\n")
    statuses = [node["status"] for node in json.loads(cluster.type(server, "muster nodes -o json"))["nodes"]]
    assert statuses == ["NotReady"] * len(cluster.machines), f"muster nodes says {statuses} without a network plugin"
    server.shell("muster status --wait-ready --timeout 3m && muster status --wait-available --timeout 3m")
    print("holds: --wait-ready and --wait-available return without a network plugin")


def check_whole(cluster: Cluster) -> None:
    """The cluster is whole, and is so again afterwards."""
    server, worker = cluster.machines[1], cluster.worker
    for machine in server, worker:
        expect(f"DNS answers the doctor on {machine.name}", machine, "muster doctor --check K8S-07", "pass", "answers")
        cluster.type(machine, "muster doctor")
    print("holds: doctor passes on a control-plane node and on a worker")

    flags = "--kube-api-burst=200", "--iptables-min-sync-period=250ms"
    expect("a new cluster's components run with muster's first flags", server, "pgrep --list-full kube-", *flags)

    worker.shell("systemctl kill --signal STOP muster-coredns")
    expect("doctor notices a DNS that hangs", worker, "muster doctor --check K8S-07", "no answer")
    worker.shell("systemctl kill --signal CONT muster-coredns")

    expect("the API server reaches a kubelet", server, "muster kubectl get --raw /api/v1/nodes/n4/proxy/healthz", "ok")
    expect("a worker reads no Secrets", worker, "muster kubectl get secrets", "Forbidden", code=1)
    check_refusal(cluster)

    cluster.type(server, "muster kubectl delete node n4")
    wait_until(
        "the Node n4 to come back",
        lambda: [ready_condition(node).get("status") for node in objects(server, "nodes")] == ["True"] * 4,
        pause=1,
    )
    print("holds: a deleted Node comes back")
    cluster.wait_until_whole(server)


def check_refusal(cluster: Cluster) -> None:
    """A change that Kubernetes refuses is reported, and holds up no other."""
    server = cluster.machines[1]
    server.shell("muster kubectl apply -f -", stdin=POLICY)
    wait_until("the policy", lambda: all(map(is_label_refused, cluster.servers)), pause=0.5)
    server.shell("muster kubectl label node n1 node-role.kubernetes.io/control-plane-")
    refusal = "refuses to label the Node n1", "no further labels"
    expect("health quotes a refusal", server, "muster health", *refusal, code=1)
    own = "clusterrolebindings --selector app.kubernetes.io/managed-by=muster"
    server.shell(f"muster kubectl delete {own}")
    wait_until("a binding for each member, the API servers and DNS", lambda: len(objects(server, own)) == 6, pause=1)
    print("holds: rights are restored meanwhile")
    server.shell("muster kubectl delete -f -", stdin=POLICY)


def is_label_refused(asked: Machine) -> bool:
    return "no further labels" in asked.shell("muster kubectl label node n1 a=b --dry-run=server 2>&1 || true")


def check_add_ons(cluster: Cluster) -> None:
    """The cluster is whole, and is so again afterwards."""
    server, worker = cluster.machines[1], cluster.worker
    expect("status lists the add-ons", worker, "muster status", "addons: network dns hostpath-storage network-policy")
    server.shell("muster kubectl apply -f -", stdin=WRITER)
    expect("a pod writes to its volume", worker, f"cat {VOLUMES}/pvc-*/file", "written")
    expect("remove-node names the volume", server, "muster remove-node n4 --force --dry-run", "data of default/data")
    expect("what-if names the volume", server, "muster what-if fail n4", "data of default/data")
    server.shell("muster kubectl delete pod/writer pvc/data")
    expect("a deleted volume is in the trash", worker, f"cat {VOLUMES}/trash/pvc-*/file", "written")
    wait_until("the end of the volume", lambda: not objects(server, "pv"), pause=1)

    pod = web_pod(worker)
    cluster.type(worker, "muster kubernetes restart containerd")
    cluster.wait_until_whole(server)
    assert web_pod(worker) == pod, "a restart of containerd ended a pod"
    print("holds: pods survive a restart of containerd")


@pytest.mark.shape(FULL)
def test_status_reports(cluster: Cluster) -> None:
    """What muster reports of a new cluster and of its add-ons is true."""
    check_whole(cluster)
    check_add_ons(cluster)


@pytest.mark.shape(PAIR)
def test_disable_add_ons(cluster: Cluster) -> None:
    """The add-ons go and come again, and muster says what is true meanwhile."""
    server = cluster.machines[0]
    cluster.type(server, "muster disable network dns hostpath-storage")
    check_without_network(cluster)
    own = "muster kubectl get storageclass,service,endpointslice -A -l app.kubernetes.io/managed-by=muster"
    expect("the objects are gone", server, own, "No resources")
    cluster.type(server, "muster enable network dns hostpath-storage")
    cluster.wait_until_whole(server)
    require_contact(cluster, "the pods reach one another again")


@pytest.mark.on_request
@pytest.mark.skipif(
    not os.access(os.environ.get("METRICS_SERVER", ""), os.X_OK), reason="METRICS_SERVER must name that program"
)
@pytest.mark.shape(FULL)
def test_metrics(cluster: Cluster) -> None:
    """kubectl top and an autoscaler work, and a namespace ends while a server is off."""
    server, victim = cluster.machines[0], cluster.machines[2]
    add_metrics_server()
    cluster.type(server, f"muster set registry.registry.k8s.io=http://{DESK}:5000")
    began = time.monotonic()
    cluster.type(server, "muster enable metrics-server")
    expect("top has every node", server, "muster kubectl top nodes --no-headers | grep -vc unknown", "4")
    print(f"  {time.monotonic() - began:.0f} s after enable")
    server.shell(
        """
        muster kubectl create deployment busy --image busybox:lab -- /busybox sh -c 'while :; do :; done'
        muster kubectl set resources deployment busy --requests cpu=10m --limits cpu=50m
        muster kubectl autoscale deployment busy --max 2
        muster kubectl wait --for jsonpath={.spec.replicas}=2 --timeout 4m deployment/busy
        muster kubectl delete --grace-period 1 hpa/busy deployment/busy"""
    )
    print("holds: an autoscaler scales a busy Deployment")
    server.shell("muster kubectl create namespace passing")
    victim.power_off()
    began = time.monotonic()
    wait_until("the deletion", lambda: server.shell("muster kubectl delete namespace passing --timeout 3m"), pause=1)
    print(f"holds: a namespace is deleted while a server is off, after {time.monotonic() - began:.0f} s")
    victim.boot()
    cluster.type(server, "muster health --wait --timeout 4m && muster disable metrics-server")
    expect("disable leaves nothing", server, OWN_OBJECTS, "none left")
    cluster.wait_until_whole(server)


@pytest.mark.shape(SINGLE)
def test_helm(cluster: Cluster) -> None:
    """Helm is fetched when it is first called, and installs a chart."""
    server = cluster.machines[0]
    mirror.publish("helm", {f"linux-{ARCHITECTURE}/helm": PROGRAMS / "helm"})
    write(server.path("/root/chart/Chart.yaml"), "{apiVersion: v2, name: note, version: 1.0.0}")
    write(server.path("/root/chart/templates/note.yaml"), "{apiVersion: v1, kind: ConfigMap, metadata: {name: note}}")
    cluster.type(server, "muster helm install note /root/chart")
    assert objects(server, "configmaps --field-selector metadata.name=note"), "Helm has installed nothing"
    cluster.type(server, "muster helm uninstall note")
    print("holds: Helm installs a chart")
