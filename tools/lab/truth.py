"""muster says of Kubernetes what is true."""

import json

from checks import expect
from cluster import Cluster, objects, ready_condition
from machines import LabError, Machine, wait_until

METRICS = "curl --silent --unix-socket /var/lib/muster/agent.sock http://agent/metrics"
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
    if statuses != ["NotReady"] * len(cluster.machines):
        raise LabError(f"muster nodes says {statuses} without a network plugin")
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
