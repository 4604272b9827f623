"""A webhook with one pod, which fails closed."""

import base64
import json
from pathlib import Path

from cluster import Object, objects, ready_condition
from machines import LAB, Machine, run, wait_until
from registry import add_image

from support.layers import PYTHON, python_layer

NAME = "gate.policy.example"
SERVER = Path(__file__).with_name("webhook_server.py")
CERTIFICATE = LAB / "webhook.crt"
WRITE = "muster kubectl create configmap trial --dry-run=server --request-timeout 5s"
NAMESPACE = "apiVersion: v1\nkind: Namespace\nmetadata: {name: policy}"
MANIFEST = """
apiVersion: v1
kind: Service
metadata: {name: gate, namespace: policy, labels: {app: stand-in}}
spec:
  selector: {app: stand-in}
  ports: [{port: 443, targetPort: 8443}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: gate, namespace: policy}
spec:
  selector: {matchLabels: {app: stand-in}}
  template:
    metadata: {labels: {app: stand-in}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: tls, secret: {secretName: gate}}]
      containers:
        - name: gate
          image: webhook:lab
          volumeMounts: [{name: tls, mountPath: /tls}]
          readinessProbe: {tcpSocket: {port: 8443}, periodSeconds: 2}
"""


def deploy(server: Machine) -> None:
    add_image("webhook:lab", [python_layer(), SERVER], entrypoint=[str(PYTHON), f"/{SERVER.name}"])
    key = CERTIFICATE.with_suffix(".key")
    request = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=gate".split()
    run(*request, "-addext", "subjectAltName=DNS:gate.policy.svc", "-keyout", key, "-out", CERTIFICATE)
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": "gate", "namespace": "policy"},
        "stringData": {"tls.crt": CERTIFICATE.read_text(), "tls.key": key.read_text()},
    }
    # The Secret comes before the pod, which would otherwise read the certificate of an earlier test.
    parts = [NAMESPACE, json.dumps(secret), MANIFEST]
    server.shell("muster kubectl apply -f -", stdin="\n---\n".join(parts))
    ready_pod(server)


def remove(server: Machine) -> None:
    for kind in "validating", "mutating":
        server.shell(f"muster kubectl delete --ignore-not-found {kind}webhookconfiguration/gate")
    server.shell("muster kubectl delete --namespace policy deployments,replicasets,pods --all --wait=false")


def intercept(server: Machine, resources: str, kind: str = "Validating", **fields: Object) -> None:
    """Has the API servers ask the webhook about each write of those resources."""
    operations = ["CREATE"] if resources == "pods" else ["*"]
    webhook = {
        "name": NAME,
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "failurePolicy": "Fail",
        "timeoutSeconds": 10,
        "clientConfig": {
            "service": {"namespace": "policy", "name": "gate"},
            "caBundle": base64.b64encode(CERTIFICATE.read_bytes()).decode(),
        },
        "rules": [{"apiGroups": ["*"], "apiVersions": ["*"], "operations": operations, "resources": [resources]}],
    }
    configuration = {
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": f"{kind}WebhookConfiguration",
        "metadata": {"name": "gate"},
        "webhooks": [webhook | fields],
    }
    server.shell("muster kubectl apply -f -", stdin=json.dumps(configuration))


def all_but(label: str, *values: str) -> Object:
    return {"matchExpressions": [{"key": label, "operator": "NotIn", "values": values}]}


def ready_pod(server: Machine) -> Object:
    def find() -> Object | None:
        pods = [pod for pod in objects(server, "pods --namespace policy") if "deletionTimestamp" not in pod["metadata"]]
        return next((pod for pod in pods if ready_condition(pod).get("status") == "True"), None)

    return wait_until("the webhook's pod", find, pause=1)


def advice(server: Machine, meanwhile: str = "true") -> str:
    """Waits until `status` names the webhook, and returns the command that it prints."""

    def find() -> str | None:
        server.attempt(meanwhile)
        lines = server.attempt("muster status")[1].splitlines()
        return next((line for line in lines if f"needs the webhook {NAME}" in line), None)

    line = wait_until("status to name the webhook", find, pause=2)
    print(f"holds: status names the webhook\n    {line}")
    return line[line.index("muster kubectl patch") :]


def wait_for_writes(server: Machine) -> None:
    wait_until("a write that Kubernetes admits", lambda: server.shell(WRITE), seconds=300, pause=2)
