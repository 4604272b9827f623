"""A user's unusual objects do not stop muster."""

import json

import pytest
from cluster import SINGLE, Cluster
from machines import Machine, wait_until
from support.checks import expect, require
from support.pods import address, pod, reaches

CLOSED = "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: closed}, spec: {podSelector: {}}}"
NOTES = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: notes.lab.example}
spec:
  group: lab.example
  scope: Namespaced
  names: {plural: notes, kind: Note}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
"""


def nested(leaf: str) -> str:
    return '{"f:a":' * 900 + leaf + "}" * 900


def check_deep_pod(server: Machine, kubectl: str) -> None:
    for words, name in (kubectl, "client"), ("muster kubectl", "db"):
        server.shell(f"{words} create -f -", stdin=json.dumps(pod(name, name, server.name)))
        server.shell(f"{words} wait --for condition=Ready --timeout 3m pod/{name}")
    entry = '{"manager":"a","operation":"Update","apiVersion":"v1","fieldsType":"FieldsV1","fieldsV1":' + nested("{}")
    patch = '{"metadata":{"managedFields":[' + entry + "}]}}"
    server.shell(f"{kubectl} patch pod client --type merge --patch '{patch}'")
    wait_until("the connection", lambda: reaches(server, "client", address(server, "db")))
    server.shell("muster kubectl create -f -", stdin=CLOSED)
    wait_until("the policy", lambda: not reaches(server, "client", address(server, "db")))
    print("holds: a deep pod stops no policy")
    server.shell("muster kubectl delete networkpolicy/closed pod/db")


@pytest.mark.shape(SINGLE)
def test_odd_objects(cluster: Cluster) -> None:
    """Deep objects, odd names and a busy object stop neither policies, nor the history, nor an undo."""
    server, kubectl = cluster.machines[0], "muster kubectl --namespace odd"
    server.shell("muster kubectl create namespace odd; muster kubectl create -f -", stdin=NOTES)
    expect("the namespace is ready", server, f"{kubectl} get serviceaccounts,notes", "default")
    check_deep_pod(server, kubectl)
    for verb, leaf in ("create", '"first"'), ("replace", '"second"'):
        note = '{"apiVersion":"lab.example/v1","kind":"Note","metadata":{"name":"deep"},"spec":[' + nested(leaf) + "]}"
        server.shell(f"{kubectl} {verb} -f -", stdin=note)
    expect("history shows a deep edit", server, "muster history -n odd --diff", "first", "second")
    server.shell("muster undo note/deep -n odd --yes")
    names = ["a\tb", "a'\u0301", "\u00e9", "e\u0301"]
    for name in names:
        budget = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": name}}
        server.shell(f"{kubectl} create -f -", stdin=json.dumps(budget))
    server.shell("muster set history=7d,16MiB; muster kubectl delete namespace odd")

    busy = "muster kubectl create configmap busy"
    write = f"head -c 1000000 /dev/urandom >/root/a; {busy} --from-file /root/a --dry-run=client -o json"
    server.shell(f"{busy}; for n in $(seq 26); do {write} | muster kubectl replace --validate=false -f -; done")
    expect("the archive is full", server, "muster history", "configmaps/busy -n default has lost")
    expect("--at shows the deep object", server, f"{kubectl} --at {before_deletion(server)} get notes,pods", "deep")
    cluster.type(server, "muster undo namespace/odd --yes")
    back = json.loads(server.shell(f"{kubectl} get pdb -o json"))["items"]
    require("all odd names are back", sorted(each["metadata"]["name"] for each in back) == sorted(names))
    raw = "muster kubectl get --raw /apis/lab.example/v1/namespaces/odd/notes/deep"
    expect("and the deep object, as before its edit", server, raw, nested('"first"'))


def before_deletion(server: Machine) -> str:
    changes = json.loads(server.shell("muster history namespace/odd -o json"))["changes"]
    return f"revision:{next(each['revision'] for each in changes if each['change'] == 'deleting') - 1}"
