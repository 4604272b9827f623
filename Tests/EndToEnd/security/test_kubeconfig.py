"""The administrator whom `muster config` prints."""

import json

import pytest
from cluster import PAIR, Cluster
from support.checks import expect, refused

KUBECTL = "/media/kubernetes/kubectl --kubeconfig"
# Nothing listens at that port, so no binding can be made.
WEBHOOK = {
    "apiVersion": "admissionregistration.k8s.io/v1",
    "kind": "ValidatingWebhookConfiguration",
    "metadata": {"name": "down"},
    "webhooks": [
        {
            "name": "down.example.org",
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
            "clientConfig": {"url": "https://127.0.0.1:9/"},
            "rules": [
                {
                    "apiGroups": ["rbac.authorization.k8s.io"],
                    "apiVersions": ["*"],
                    "operations": ["CREATE"],
                    "resources": ["*"],
                }
            ],
        }
    ],
}


@pytest.mark.shape(PAIR)
def test_config(cluster: Cluster) -> None:
    """One revocation ends all its kubeconfigs, and it still lets the owner in when no user can be added."""
    server = cluster.machines[0]
    server.shell("muster config >/root/first.conf; muster config >/root/second.conf")
    for name in "first", "second":
        expect(f"the {name} may do anything", server, f"{KUBECTL} /root/{name}.conf auth can-i '*' '*'", "yes")
    cluster.type(server, "muster user revoke muster-config")
    for name in "first", "second":
        refused(f"the {name} is revoked", server, f"{KUBECTL} /root/{name}.conf get nodes", "Forbidden")

    server.shell("muster kubectl apply -f -", stdin=json.dumps(WEBHOOK))
    try:
        trial = "muster kubectl create clusterrolebinding a --clusterrole view --dry-run=server"
        server.shell(f"while {trial}; do sleep 1; done")
        expect("without a binding, it lasts a day", server, "muster config 2>&1 >/root/day.conf", "only a day")
        server.shell(f"{KUBECTL} /root/day.conf delete validatingwebhookconfiguration down")
    finally:
        server.shell("muster kubectl delete validatingwebhookconfiguration down --ignore-not-found")
    server.shell(f"until {trial}; do sleep 1; done; muster config >/root/new.conf")
    expect("a new one works", server, f"{KUBECTL} /root/new.conf auth whoami", "muster-config")
    refused("and the first stays revoked", server, f"{KUBECTL} /root/first.conf get nodes", "Forbidden")
    server.shell("muster user revoke muster-config")
