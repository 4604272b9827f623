"""muster says in Traefik's words why a site is not served, and nobody else can read Traefik's API."""

import json
import re

import pytest
from applications import add_traefik
from cluster import SINGLE, Cluster
from machines import Machine, run
from support.checks import expect, refused, require
from support.ingresses import CREATE, DAEMON_SET, NGINX, add_definitions, get

ROUTER = "--annotation traefik.ingress.kubernetes.io/router"
OBJECTS = """
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: admins}
spec: {basicAuth: {secret: admins}}
---
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: spy}
spec:
  routes: [{kind: Rule, match: Host(`spy.example`), services: [{kind: TraefikService, name: api@internal}]}]
"""
CLIENT_CERTIFICATES = """
apiVersion: traefik.io/v1alpha1
kind: TLSOption
metadata: {name: strict}
spec:
  clientAuth: {secretNames: [clients], clientAuthType: RequireAndVerifyClientCert}
---
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: other}
spec:
  routes: [{kind: Rule, match: Host(`mixed.example`) && Path(`/other`), services: [{name: web, port: 80}]}]
  tls: {}
"""
WITHOUT_SERVICE = """
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: lost}
spec:
  routes: [{kind: Rule, match: Host(`lost.example`), middlewares: [{name: admins}], services: [{name: gone, port: 80}]}]
"""
LIST = "nginx.ingress.kubernetes.io/whitelist-source-range"
LISTED = f"{CREATE} solver --rule 'solver.example/*=web:80' --annotation {LIST}"
NARROWED = f"muster kubectl annotate --overwrite ingress solver {LIST}=10.0.0.0/8"
SNIPPET = "muster kubectl annotate --overwrite ingress solver nginx.ingress.kubernetes.io/configuration-snippet"
desk = Machine("desk")


def users() -> str:
    return "ann:" + run("openssl", "passwd", "-apr1", "-stdin", stdin="sesame")


def check_words(server: Machine) -> None:
    server.shell(
        f"""{CREATE} shop --rule 'shop.example/*=web:80'
        {CREATE} admin --rule 'shop.example/hostname*=web:80' {ROUTER}.middlewares=default-admins@kubernetescrd
        {CREATE} snippet --class nginx --rule 'snippet.example/*=web:80' {NGINX}/server-snippet='server_tokens off;'"""
    )
    says = "is not served. Traefik says:"
    expect("a missing Secret is named", server, "muster status", f"admin {says}", "secret 'default/admins' not found")
    expect("also in an Event", server, "muster kubectl describe ingress admin", "secret 'default/admins' not found")
    expect("the path stays closed", desk, get("shop.example/hostname"), "=403")
    expect("and health fails", server, "muster health", f"admin {says}", code=1)
    expect("the log gives the provider's reason", server, "muster status", f"snippet {says}", "snippet annotations")

    alerts = json.loads(server.shell("muster status -o json"))["alerts"]
    advice = next(alert["fix"] for alert in alerts if alert["subject"] == "default/snippet")
    server.shell(advice.partition("remove it: ")[2])
    server.shell("muster kubectl create secret generic admins --from-file users=/dev/stdin", stdin=users())
    expect("the advice cures the site", desk, get("snippet.example"), "=200")
    expect("the Secret brings the password", desk, get("shop.example/hostname"), "=401")
    expect("both notices end", server, "muster status | grep --count Traefik", "0", code=1)
    expect("and health holds", server, "muster health")


def check_reports(server: Machine) -> None:
    """muster leaves these to Traefik, and says what that makes of them."""
    server.shell("muster kubectl create secret generic clients --from-file ca.crt=/var/lib/muster/kubernetes/ca.crt")
    server.shell("muster kubectl create secret generic users --from-file auth=/dev/stdin", stdin=users())
    server.shell("muster kubectl apply -f -", CLIENT_CERTIFICATES + "---" + WITHOUT_SERVICE)
    password = f"--class nginx {NGINX}/auth-type=basic {NGINX}/auth-secret"
    options = f"{ROUTER}.tls.options=default-strict@kubernetescrd"
    server.shell(
        f"""{CREATE} tool --rule 'tool.example/*=web:80' {password}=gone
        {CREATE} works --rule 'works.example/*=web:80' {password}=users
        {CREATE} mixed --rule 'mixed.example/*=web:80' {options}
        {CREATE} strict --rule 'strict.example/*=web:80' {options}"""
    )
    reasons = ["tool gets a denial", "auth secret", "lost its client certificates", "default/lost"]
    expect("each lost protection fails health", server, "muster health", *reasons, code=1)
    require("the others are not named", not re.search("default/(works|strict)", server.shell("muster status")))
    for name in "tool", "mixed":
        expect(f"{name} is closed", desk, get(f"https://{name}.example", "--insecure"), "=403")
    refused(
        "no Ingress may cost a host its TLS options", server, f"{CREATE} late --rule 'strict.example/a=web:80'", "TLS"
    )
    stranger = get("https://strict.example", "--insecure") + " || true"
    require("a denial costs its host no client certificates", "=000" in desk.shell(stranger))
    server.shell("muster kubectl delete ingress/tool ingress/works ingress/mixed ingress/strict ingressroute/lost")
    refused("a list without effect is refused", server, f"{LISTED}=10.0.0.0/8", "has no effect")
    server.shell(f"{LISTED}=0.0.0.0/0,::/0")
    server.shell(f"{SNIPPET}='more_set_headers \"X-Frame-Options: DENY\";'")
    refused("so is a snippet that keeps somebody out", server, f"{SNIPPET}='deny all;'", "has no effect")
    refused("also in place of one that admits everybody", server, NARROWED, "has no effect")


def check_privacy(server: Machine) -> None:
    pods = "muster kubectl -n kube-system get pods -l app.kubernetes.io/name=muster-ingress"
    pod = server.shell(pods + " -o jsonpath={.items[0].status.podIP}").strip()
    for path in "/api/rawdata", "/api/http/middlewares", "/api/http/routers", "/dashboard/":
        require(f"an IngressRoute does not get {path}", "=404" in desk.shell(get("spy.example" + path)))
        answer = server.shell(f"curl --silent --write-out ' =%{{http_code}}' {pod}:8080{path}")
        require(f"nor does the pod's own port have {path}", "=404" in answer)


def check_default_backend(server: Machine) -> None:
    """Plain Traefik serves it without its password."""
    password = f"--class nginx {NGINX}/auth-type=basic {NGINX}/auth-secret=users"
    server.shell(f"{CREATE} rest --rule 'rest.example/host*=web:80' --default-backend web:80 {password}")
    expect("a default backend without its password is named", server, "muster status", "default/rest gets a denial")
    expect("and closed", desk, get("https://rest.example", "--insecure"), "=403")
    expect("the path beside it has its password", desk, get("rest.example/host"), "=401")


def check_own_settings(cluster: Cluster, server: Machine) -> None:
    server.shell(f"{CREATE} open --rule 'rest.example/*=web:80'")
    server.shell("""muster kubectl patch ingress rest -p '{"spec": {"defaultBackend": null}}'""")
    cluster.type(server, "muster set traefik.api.dashboard=true traefik.log.format=json")
    expect("the operator can turn the API on", desk, get("spy.example/api/version"), "=200")
    expect("the guard of /host leaves /hostname to the application", desk, get("rest.example/hostname"), "URL was not")
    server.shell(f"{CREATE} rank --rule 'rank.example/*=web:80' {ROUTER}.priority=high")
    expect("muster still asks it, and reads a log in JSON", server, "muster status", "Failed to parse annotations")


@pytest.mark.shape(SINGLE)
def test_ingress_reasons(cluster: Cluster) -> None:
    """Traefik's own errors reach `status` and the Events, its holes are closed, and its API stays private."""
    server = cluster.machines[0]
    add_traefik()
    add_definitions(server, "traefik.io")
    server.shell("muster kubectl apply -f -", OBJECTS)
    cluster.type(server, "muster enable ingress")
    expect("Traefik has the provider", server, DAEMON_SET, "kubernetescrd")
    check_words(server)
    check_privacy(server)
    check_reports(server)
    check_default_backend(server)
    check_own_settings(cluster, server)
