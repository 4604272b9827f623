"""What was deleted or edited comes back, or muster says beforehand why it cannot."""

import json
import re
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import mirror
import pytest
from applications import ARCHITECTURE, PROGRAMS
from cluster import SERVERS, SINGLE, Cluster, Object, objects
from machines import Machine, desk, wait_until, write
from support import bank
from support.checks import expect, refused
from support.history import WIDGETS, add_widgets, delete_namespace, now
from support.nodes import leader

ADDRESS = "10.0.0.200"
KUBECTL = "muster kubectl --namespace store"
PSQL = f"{KUBECTL} exec -i database-0 -- psql --quiet --tuples-only --no-align -v ON_ERROR_STOP=1"
KINDS = "secrets,configmaps,services,deployments,replicasets,statefulsets,controllerrevisions,pvc,pv,widgets,sa"
QUESTION = "select count(*), sum(balance) from accounts;"
UNBOUND_CLAIM = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: NAME}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1536Mi}}}
"""
NO_DEFINITIONS = """
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: no-definitions}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [apiextensions.k8s.io], apiVersions: ["*"], operations: [CREATE], resources: ["*"]}]
  validations: [{expression: "false"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: no-definitions}
spec: {policyName: no-definitions, validationActions: [Deny]}
"""


def create(server: Machine, item: Object) -> None:
    server.shell("muster kubectl create -f -", stdin=json.dumps(item))


def install(cluster: Cluster) -> None:
    """The release, a Secret that its Widget owns, and so much else that an undo needs several transactions."""
    server = cluster.machines[0]
    bank.add_bank_image()
    mirror.publish("helm", {f"linux-{ARCHITECTURE}/helm": PROGRAMS / "helm"})
    add_widgets(server)
    write(server.path("/root/store/Chart.yaml"), "{apiVersion: v2, name: store, version: 1.0.0}")
    write(server.path("/root/store/templates/all.yaml"), Path(__file__).with_name("store.yaml").read_text())
    cluster.type(server, f"muster set load-balancer-pool={ADDRESS}")
    cluster.type(server, "muster helm install store /root/store -n store --create-namespace --set greeting=hello0")
    widget = objects(server, "widgets -n store")[0]
    owner = {"apiVersion": "lab.example/v1", "kind": "Widget", "name": "main", "uid": widget["metadata"]["uid"]}
    metadata = {"name": "owned", "namespace": "store", "ownerReferences": [owner]}
    create(server, {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"key": "swordfish"}})
    for number in range(3):
        metadata = {"name": f"large-{number}", "namespace": "store"}
        create(server, {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"a": "x" * 700_000}})
    table = "create table if not exists accounts as select id, 100 as balance from generate_series(1, 10000) id;"
    wait_until("the database", lambda: server.shell(PSQL, table + QUESTION), pause=1)


def identities(server: Machine) -> dict[str, object]:
    """Returns what has to be the same after an undo."""
    return {
        f"{item['kind']}/{item['metadata']['name']}": [
            item["metadata"]["uid"],
            item["metadata"].get("ownerReferences"),
            item.get("spec"),
            item.get("data"),
        ]
        for item in objects(server, f"{KINDS} -n store")
    }


def require_served(server: Machine, greeting: str, rows: int) -> None:
    wait_until("the page", lambda: desk().shell(f"curl --silent --max-time 2 {ADDRESS}") == greeting, pause=1)
    answer = wait_until("the database", lambda: server.shell(PSQL, QUESTION).strip(), pause=1)
    assert answer == f"{rows}|{rows * 100}", f"the database has {answer}; wanted: {rows} accounts of 100"


def undo_with_kills(cluster: Cluster, *chosen: str) -> None:
    """Deletes a Helm release with its namespace and undoes that, once for each step at which the leader dies."""
    server = cluster.machines[0]
    install(cluster)
    volume = objects(server, "pvc -n store")[0]["spec"]["volumeName"]
    home, path = bank.folder(server, "store/data-database-0")

    def events(asked: Machine, kind: str) -> int:
        return asked.shell(f"muster events --type {kind}").count(kind)

    def has(asked: Machine, what: str) -> bool:
        return bool(asked.shell(f"{KUBECTL} get {what} --ignore-not-found -o name"))

    steps: dict[str, Callable[[Machine, int], object]] = {
        "the plan is in the log": lambda asked, number: events(asked, "undo.begun") > number,
        "the volume has left the trash": lambda _, __: home.path(path).exists(),
        "the namespace is back": lambda asked, _: has(asked, "namespace/store"),
        "the last object is back": lambda asked, _: has(asked, "secret/owned"),
    }
    for number, step in enumerate(chosen):
        has_come = steps[step]
        require_served(server, f"hello{number}", 10000 + number)
        server.shell(PSQL, f"insert into accounts values ({-number}, 100);")
        before, begun = identities(server), events(server, "undo.begun")
        delete_namespace(server, "store")
        victim = leader(cluster)
        other = cluster.witness(victim)
        agent = victim.shell("systemctl show --property MainPID --value muster").strip()
        with ThreadPoolExecutor(1) as threads:
            command = threads.submit(cluster.type, other, "muster undo namespace/store --yes")
            wait_until(step, lambda: command.done() or has_come(other, begun), pause=0.01)  # noqa: B023
            victim.shell(f"kill -9 {agent}")
            assert events(other, "undo.ended") <= begun, f"the undo had ended before the kill when {step}"
            said = command.result()
        assert volume in said and "was deleted at" in said, f"the plan lacks the volume or the deletion:\n{said}"
        require_served(other, f"hello{number}", 10001 + number)
        after = identities(other)
        assert after == before, (
            f"these differ: {[name for name in before | after if before.get(name) != after.get(name)]}"
        )
        wait_until("a healthy cluster", lambda: server.shell("muster health"), pause=1)
        cluster.type(server, f"muster helm upgrade store /root/store -n store --set greeting=hello{number + 1} --wait")
        print(f"holds: {len(before)} objects, the page, the data and helm upgrade ({step})")


@pytest.mark.shape(SERVERS)
def test_undo_helm_release(cluster: Cluster) -> None:
    """A deleted Helm release comes back, although the leader is killed before the first object is written."""
    undo_with_kills(cluster, "the plan is in the log", "the volume has left the trash")


@pytest.mark.shape(SERVERS)
def test_undo_resumed(cluster: Cluster) -> None:
    """A deleted Helm release comes back, although the leader is killed while it writes the objects."""
    undo_with_kills(cluster, "the namespace is back", "the last object is back")


def follow_undo(cluster: Cluster, said: str) -> None:
    """Types the first undo that an undo has advised."""
    advice = re.search(r"^  (muster undo [^#\n]*)", said, re.MULTILINE)
    assert advice, f"this names nothing that stays deleted:\n{said}"
    cluster.type(cluster.machines[0], f"{advice[1]} --yes")


@pytest.mark.shape(SINGLE)
def test_helm_after_undo(cluster: Cluster) -> None:
    """Helm goes on after its install, its upgrade and its uninstall were each taken back."""
    server = cluster.machines[0]
    binding = "create clusterrolebinding store --clusterrole view --serviceaccount store:default"
    manifest = server.shell(f"muster kubectl {binding} --dry-run=client -o yaml")
    write(server.path("/root/store/templates/binding.yaml"), manifest)
    install(cluster)

    def helm(words: str) -> None:
        cluster.type(server, f"muster helm {words} -n store")

    def release(greeting: str) -> None:
        helm(f"upgrade --install store /root/store --set greeting={greeting} --wait")
        require_served(server, greeting, 10000)

    # An undo deletes nothing, so it names Helm's own way back from an install.
    code, said = server.attempt("muster undo deployment/page -n store --yes")
    assert code == 6 and "muster helm uninstall store -n store" in said, said
    helm("uninstall store --wait")
    release("installed")

    # The database's pod never gets ready with that image, and its StatefulSet waits for that.
    chart = server.path("/root/store/templates/all.yaml")
    whole = chart.read_text()
    chart.write_text(whole.replace("image: bank:1", "image: bank:wrong"))
    helm("upgrade store /root/store --set greeting=bad")
    chart.write_text(whole)
    expect("the pod has the bad image", server, f"{KUBECTL} get pod database-0 -o yaml", "bank:wrong")
    for name in "statefulset/database", "secret/page", "deployment/page":
        cluster.type(server, f"muster undo {name} -n store --yes")
    require_served(server, "installed", 10000)
    release("mended")
    cluster.type(server, "muster undo secret/page -n store --yes")
    helm("rollback store 1 --wait")
    require_served(server, "installed", 10000)

    before = now()
    helm("uninstall store --wait")
    cluster.type(server, f"muster undo namespace/store --at {before} --yes")
    server.shell("muster kubectl get clusterrolebinding store")
    require_served(server, "installed", 10000)
    release("upgraded")

    helm("uninstall store")
    server.shell(f"{KUBECTL} wait --for delete pods --all --timeout 2m")
    follow_undo(cluster, cluster.type(server, "muster undo deployment/page -n store --yes"))
    server.shell("muster kubectl get clusterrolebinding store")
    require_served(server, "upgraded", 10000)
    release("last")


@pytest.mark.shape(SINGLE)
def test_undo_edits(cluster: Cluster) -> None:
    """Edits are shown and undone, and deleted objects bring back what they own."""
    server = cluster.machines[0]
    install(cluster)
    server.shell(f"{KUBECTL} set image deployment/page page=busybox:wrong")
    wanted = "+ spec.template.spec.containers[page].image: busybox:wrong", "muster-admin"
    expect("history has the edit and its author", server, "muster history deploy page --diff", *wanted)
    cluster.type(server, "muster undo deployment/page -n store --yes")
    server.shell(f"{KUBECTL} rollout status deployment/page --timeout 2m")
    print("holds: an edit is undone")
    server.shell(f"""{KUBECTL} patch secret owned --patch '{{"stringData": {{"key": "marlin"}}}}'""")
    said = cluster.type(server, "muster history secret/owned --diff; muster history secret/owned --diff -o json")
    assert "data.key: (hidden)" in said and not re.search("swordfish|marlin|c3dvcmRmaXNo|bWFybGlu", said), (
        f"the Secret is not masked:\n{said}"
    )
    cluster.type(server, "muster undo secret/owned -n store --yes")
    server.shell(f"{KUBECTL} delete widget main; {KUBECTL} wait --for delete secret/owned")
    refused("what has an owner comes with it", server, "muster undo secret/owned -n store --yes", "widget/main")
    cluster.type(server, "muster undo wd/main -n store --yes")
    expect("a Widget brings its Secret", server, f"{KUBECTL} get secret owned -o yaml", "c3dvcmRmaXNo")
    server.shell("muster kubectl delete crd widgets.lab.example")
    refused("a kind must be served", server, "muster undo widget/main -n store --yes", "muster undo customresource")
    cluster.type(server, "muster undo crd/widgets.lab.example --yes")
    expect("a definition brings its objects", server, f"{KUBECTL} get widget/main secret/owned", "owned")


@pytest.mark.shape(SINGLE)
def test_undo_obstacles(cluster: Cluster) -> None:
    """An undo names what cannot come back, and its advice works."""
    server = cluster.machines[0]
    install(cluster)
    delete_namespace(server, "store")
    cluster.type(server, "muster undo namespace/store --yes")
    require_served(server, "hello0", 10000)
    port = objects(server, "services -n store")[0]["spec"]["ports"][0]["nodePort"]
    thief = f"muster kubectl create service nodeport thief --tcp 80 --node-port {port}"
    refused("a node port that came back is not given out again", server, thief, "already allocated")
    address = objects(server, "services -n store")[0]["spec"]["clusterIP"]
    twin = f"muster kubectl create service clusterip twin --tcp 80 --clusterip {address}"
    refused("nor is an address", server, twin, "already allocated")
    server.shell(f"{KUBECTL} delete service page; {thief}")
    refused("a port that was given away", server, "muster undo svc/page -n store --yes", f"{port}", "services/thief")
    server.shell("muster kubectl delete service thief")
    cluster.type(server, "muster undo svc/page -n store --yes")

    server.shell(f"{KUBECTL} delete configmap large-0; {KUBECTL} create configmap large-0")
    refused("a name that was used twice", server, "muster undo cm/large-0 -n store --yes", "never overwrites")
    advice = server.shell("muster undo cm/large-0 -n store --yes 2>&1 || true").rpartition("type: ")[2].strip()
    cluster.type(server, f"{KUBECTL} delete configmap large-0; {advice} --yes")
    expect("its advice works", server, f"{KUBECTL} get configmap large-0 -o yaml", "xxxxxxxx")

    server.shell(f"{KUBECTL} create secret generic old --from-literal key=trout; {KUBECTL} delete secret old")
    cluster.type(server, "muster kubernetes rotate-secrets-key")
    refused("a Secret under a retired key", server, "muster undo secret/old -n store --yes", "retired key")
    cluster.type(server, server.shell("muster undo secret/old -n store 2>&1 || true").rpartition("anew: ")[2].strip())
    expect("its advice works", server, f"{KUBECTL} get secret old -o yaml", "dHJvdXQ=")

    server.shell("muster kubectl create namespace held; muster kubectl create configmap brake -n held")
    brake = """muster kubectl patch configmap brake -n held --type merge --patch '{"metadata": {"finalizers": %s}}'"""
    server.shell(brake % '["lab.example/brake"]' + "; muster kubectl delete namespace held --wait=false")
    refused("a namespace that is still ending", server, "muster undo ns/held --yes", "still being", "configmaps/brake")
    server.shell(brake % "null" + "; muster kubectl wait --for delete namespace/held --timeout 2m")

    home, _ = bank.folder(server, "store/data-database-0")
    delete_namespace(server, "store")
    home.shell("rm -r /var/lib/muster-volumes/trash")
    expect("it says beforehand what is lost", server, "muster undo ns/store --dry-run", "no node has its data")
    refused("and brings the rest", server, "muster undo ns/store --yes", "came back", "would start with an empty")


@pytest.mark.shape(SINGLE)
def test_undo_admission(cluster: Cluster) -> None:
    """A deleted object that a policy or a quota refuses comes back only with --force."""
    server = cluster.machines[0]
    server.shell("muster kubectl create namespace store")
    expect("the namespace is ready", server, f"{KUBECTL} get serviceaccounts", "default")
    server.shell(
        f"""{KUBECTL} run strong --image busybox:lab --privileged -- sleep 1000
        {KUBECTL} debug strong --image busybox:lab -- true
        {KUBECTL} create job once --image busybox:lab -- true
        {KUBECTL} create secret generic token --from-literal key=trout
        {KUBECTL} delete pod/strong job/once secret/token --now"""
    )
    for name in "pod/strong", "job/once", "secret/token":
        expect(f"Kubernetes admits {name}", server, f"muster undo {name} -n store --dry-run", "come back as they were")

    server.shell("muster kubectl label namespace store pod-security.kubernetes.io/enforce=baseline")
    server.shell(f"{KUBECTL} create quota team --hard secrets=0")
    expect("the quota counts", server, f"{KUBECTL} get quota team", "0/0")
    for name, reason in ("pod/strong", "violates PodSecurity"), ("secret/token", "exceeded quota"):
        refused(f"{name} is refused", server, f"muster undo {name} -n store --yes", reason, "add --force")
        refused("and stays deleted", server, f"{KUBECTL} get {name}", "not found")
    cluster.type(server, "muster undo secret/token -n store --yes --force")
    expect("the advice works", server, f"{KUBECTL} get secret token -o yaml", "dHJvdXQ=")

    require_quota_for_sum(cluster)
    require_admission_of_definition(cluster)


def require_quota_for_sum(cluster: Cluster) -> None:
    """Objects that fit into a quota one by one do not come back together."""
    server = cluster.machines[0]
    server.shell(f"{KUBECTL} create quota room --hard count/deployments.apps=2,requests.storage=3Gi")
    wait_until("the quota", lambda: "0/2" in server.shell(f"{KUBECTL} get quota room"))
    for name in "a", "b":
        server.shell(f"{KUBECTL} create deployment {name} --image busybox:lab --replicas 0")
        server.shell(f"{KUBECTL} create -f -", stdin=UNBOUND_CLAIM.replace("NAME", name))
    wait_until("the history", lambda: "claims/b" in server.shell("muster history pvc -n store"))
    undo = f"muster undo namespace/store --at {now()} --yes"
    server.shell(f"{KUBECTL} delete deployment/a deployment/b pvc/a pvc/b")
    server.shell(f"{KUBECTL} create -f -", stdin=UNBOUND_CLAIM.replace("NAME", "c"))
    wait_until("the count", lambda: "0/2, requests.storage: 1536Mi/" in server.shell(f"{KUBECTL} get quota room"))
    refused("the sum is refused", server, undo, "requests.storage=3Gi of the quota store/room", "add --force")
    refused("and stays deleted", server, f"{KUBECTL} get deployment/a", "not found")

    server.shell(f"{KUBECTL} delete pvc/c")
    wait_until("the count", lambda: "requests.storage: 0/" in server.shell(f"{KUBECTL} get quota room"))
    expect("a sum that fits comes back", server, undo, "came back")
    third = f"{KUBECTL} create deployment c --image busybox:lab --replicas 0"
    refused("and the quota counts it at once", server, third, "exceeded quota")


def require_admission_of_definition(cluster: Cluster) -> None:
    """A CRD, which Kubernetes stores in a version that it does not serve, is asked about as well."""
    server = cluster.machines[0]
    name = "crd/widgets.lab.example"
    add_widgets(server)
    server.shell(f"muster kubectl label {name} color=red")
    expect("an edit of a CRD is undone", server, f"muster undo {name} --yes", "color", "is as it was")
    expect("and shown", server, f"muster history {name} --diff", "color")
    server.shell(f"muster kubectl delete {name}")
    expect("Kubernetes admits the CRD", server, f"muster undo {name} --dry-run", "come back as they were")

    server.shell("muster kubectl apply -f -", stdin=NO_DEFINITIONS)
    trial = "muster kubectl create --dry-run=server -f -"
    server.shell(f"cat >/root/crd.yaml; while {trial} </root/crd.yaml; do sleep 1; done", stdin=WIDGETS)
    refused("a policy refuses it", server, f"muster undo {name} --yes", "no-definitions", "add --force")
    server.shell("muster kubectl delete -f -", stdin=NO_DEFINITIONS)
