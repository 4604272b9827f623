"""What the tests of the ingress share."""

import json

from cluster import Object
from machines import Machine

from support.definitions import wait_for_definitions

NGINX = "--annotation nginx.ingress.kubernetes.io"
CREATE = "muster kubectl create ingress"
DAEMON_SET = "muster kubectl -n kube-system get daemonset muster-ingress -o json"
KINDS = {
    "traefik.io": "Middleware MiddlewareTCP IngressRoute IngressRouteTCP IngressRouteUDP TraefikService TLSOption "
    "TLSStore ServersTransport ServersTransportTCP",
    "gateway.networking.k8s.io": "GatewayClass Gateway HTTPRoute GRPCRoute TLSRoute ReferenceGrant BackendTLSPolicy",
}


def get(address: str, options: str = "") -> str:
    return f"curl --silent --max-time 5 --write-out ' =%{{http_code}}' --connect-to ::10.0.0.1: {options} {address}"


def definition(kind: str, group: str) -> Object:
    """Stands in for a published definition. It has no schema, and so no defaults."""
    plural = kind.lower().replace("policy", "policie").replace("class", "classe") + "s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [
        {"name": name, "served": True, "storage": name != "v1beta1", "schema": schema, "subresources": {"status": {}}}
        for name in (["v1alpha1"] if group == "traefik.io" else ["v1", "v1beta1"])
    ]
    scope = "Cluster" if kind == "GatewayClass" else "Namespaced"
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}", "annotations": {"api-approved.kubernetes.io": "unapproved"}},
        "spec": {"group": group, "scope": scope, "names": {"kind": kind, "plural": plural}, "versions": versions},
    }


def add_definitions(server: Machine, *groups: str) -> None:
    items = [definition(kind, group) for group in groups for kind in KINDS[group].split()]
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
    server.shell("muster kubectl apply --server-side -f -", text)
    wait_for_definitions(server)
