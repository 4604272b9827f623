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
"""
WITHOUT_OPTIONS = """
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
BOARD = """
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: board}
spec:
  routes:
    - {kind: Rule, match: Host(`new.example`), middlewares: [{name: admins}], services: [{name: web, port: 80}]}
    - kind: Rule
      match: Host(`www.old.example`, `old.example`)
      syntax: v2
      middlewares: [{name: admins}]
      services: [{name: web, port: 80}]
"""
SOLVER = """
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: cm-acme-http-solver
  labels: {acme.cert-manager.io/http01-solver: "true"}
  annotations: {nginx.ingress.kubernetes.io/whitelist-source-range: "0.0.0.0/0,::/0"}
spec:
  ingressClassName: traefik
  rules:
    - host: strict.example
      http:
        paths:
          - {path: /.well-known/acme-challenge/a, pathType: Exact, backend: {service: {name: web, port: {number: 80}}}}
"""
# What the application answers for a page that it lacks.
NO_PAGE = "URL was not"
OPTIONS = f"{ROUTER}.tls.options=default-strict@kubernetescrd"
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


def refuses_strangers(host: str) -> bool:
    return "=000" in desk.shell(get(f"https://{host}", "--insecure") + " || true")


def check_reports(server: Machine) -> None:
    """muster leaves these to Traefik, and says what that makes of them."""
    server.shell("muster kubectl create secret generic clients --from-file ca.crt=/var/lib/muster/kubernetes/ca.crt")
    server.shell("muster kubectl create secret generic users --from-file auth=/dev/stdin", stdin=users())
    server.shell("muster kubectl apply -f -", CLIENT_CERTIFICATES + "---" + WITHOUT_SERVICE)
    password = f"--class nginx {NGINX}/auth-type=basic {NGINX}/auth-secret"
    server.shell(
        f"""{CREATE} tool --rule 'tool.example/*=web:80' {password}=gone
        {CREATE} works --rule 'works.example/*=web:80' {password}=users
        {CREATE} mixed --rule 'mixed.example/*=web:80' {OPTIONS}
        {CREATE} strict --rule 'strict.example/*=web:80' {OPTIONS}"""
    )
    server.shell("muster kubectl apply -f -", WITHOUT_OPTIONS)
    reasons = ["tool gets a denial", "auth secret", "lost its client certificates", "default/lost"]
    expect("each lost protection fails health", server, "muster health", *reasons, code=1)
    require("the others are not named", not re.search("default/(works|strict)", server.shell("muster status")))
    for name in "tool", "mixed":
        expect(f"{name} is closed", desk, get(f"https://{name}.example", "--insecure"), "=403")
    refused(
        "no Ingress may cost a host its TLS options", server, f"{CREATE} late --rule 'strict.example/a=web:80'", "TLS"
    )
    require("a denial costs its host no client certificates", refuses_strangers("strict.example"))
    server.shell("muster kubectl delete ingress/tool ingress/works ingress/mixed ingressroute/lost")
    refused("a list without effect is refused", server, f"{LISTED}=10.0.0.0/8", "has no effect")
    server.shell(f"{LISTED}=0.0.0.0/0,::/0")
    server.shell(f"{SNIPPET}='more_set_headers \"X-Frame-Options: DENY\";'")
    refused("so is a snippet that keeps somebody out", server, f"{SNIPPET}='deny all;'", "has no effect")
    refused("also in place of one that admits everybody", server, NARROWED, "has no effect")


def check_options(server: Machine) -> None:
    """No neighbour costs a site its client certificates. The host `strict.example` has them."""
    early = f"{CREATE} early --rule 'shop.example/a=web:80' {OPTIONS}"
    refused("no Ingress may bring TLS options to a host without them", server, early, "TLS")
    server.shell("muster kubectl apply -f -", SOLVER)
    expect("cert-manager's solver is served", desk, get("strict.example/.well-known/acme-challenge/a"), NO_PAGE)
    require("and costs its host no client certificates", refuses_strangers("strict.example"))
    server.shell(
        f"""{CREATE} all --rule '*.family.example/*=web:80' {OPTIONS}
        {CREATE} guests --rule 'guests.family.example/docs*=web:80'
        {CREATE} typo --rule 'typo.example/hostname*=web:80' {ROUTER}.tls.options=default-stritc@kubernetescrd"""
    )
    for page, words in ("guests.family.example", "=403"), ("guests.family.example/docs", NO_PAGE):
        expect(f"below a wildcard, {page} gives {words}", desk, get(f"https://{page}", "--insecure"), words)
    require("the wildcard asks for certificates", refuses_strangers("photos.family.example"))
    expect("a site without its TLSOption is closed", desk, get("https://typo.example/hostname", "--insecure"), "=403")
    server.shell("muster kubectl delete ingress cm-acme-http-solver strict all guests typo")


def check_overreach(server: Machine) -> None:
    """Plain Traefik gives `/hostname` to the prefix `/host`."""
    server.shell("muster kubectl apply -f -", BOARD)
    server.shell(f"{CREATE} short --rule 'new.example/host*=web:80' --rule 'old.example/host/and/more*=web:80'")
    for host, prefix in ("new.example", "/host"), ("old.example", "/host/and/more"):
        expect(f"{host} has an open prefix", desk, get(f"{host}{prefix}/a"), NO_PAGE)
        expect("which takes no other path from a protected IngressRoute", desk, get(f"{host}{prefix}name"), "=401")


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
    expect("the guard of /host leaves /hostname to the application", desk, get("rest.example/hostname"), NO_PAGE)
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
    check_options(server)
    check_overreach(server)
    check_default_backend(server)
    check_own_settings(cluster, server)
