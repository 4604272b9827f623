"""The ingress outlasts a machine. It serves each Ingress as it is meant, or muster names that Ingress."""

import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from applications import ADDRESS, PROGRAMS, add_traefik
from cluster import SERVERS, SINGLE, Cluster
from machines import DESK, LAB, ROOT, Machine, run, write
from support.checks import expect, refused, require
from support.definitions import wait_for_definitions
from support.ingresses import CREATE, DAEMON_SET, KINDS, NGINX, add_definitions, get
from support.nodes import OWN_OBJECTS
from support.reader import follow

INGRESS = """
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec:
  tls: [{hosts: [shop.example], secretName: shop}]
  rules:
    - host: shop.example
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: echo}
spec:
  ingressClassName: public
  rules:
    - host: echo.example
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: echo, port: {number: 80}}}}]}
"""
OTHER_CLASS = """
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: internal}
spec: {controller: traefik.io/ingress-controller}
"""
# Answers a request with its headers.
ECHO = r'while read -r line && [ ${#line} -gt 1 ]; do all="$all $line"; done; printf "HTTP/1.0 200 OK\r\n\r\n$all"'
desk = Machine("desk")
PASSWORD = f"{NGINX}/auth-type=basic {NGINX}/auth-secret=users"
# Answers with the size of the request's body.
COUNT = r"""n=0; while read -r l && [ ${#l} -gt 1 ]; do case $l in Content-Length:*) n=${l//[^0-9]/};; esac; done
    got=`/busybox head -c $n | /busybox wc -c`; printf "HTTP/1.0 200 OK\r\n\r\ngot $got" """


@pytest.mark.shape(SERVERS)
def test_ingress_failover(cluster: Cluster) -> None:
    """The ingress serves with TLS, passes the client's address on, and outlasts the machine with its address."""
    server, desk = cluster.machines[0], Machine("desk")
    add_traefik()
    server.shell("muster kubectl create service loadbalancer other --tcp 80")
    expect("another Service has the port", server, "muster kubectl get service other", server.address)
    refused("ports in use are refused", server, "muster enable ingress", "nothing was changed", "default/other")
    server.shell(f"muster kubectl delete service other; muster set load-balancer-pool={ADDRESS}")
    began = time.monotonic()
    said = cluster.type(server, "muster enable ingress")
    assert f"answers at {ADDRESS}" in said, f"enable names no address: {said}"
    print(f"the ingress answers {time.monotonic() - began:.0f} s after enable")

    key = LAB / "shared/shop"
    desk.shell(
        f"openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=shop.example "
        f"-addext subjectAltName=DNS:shop.example -keyout {key}.key -out {key}.crt"
    )
    server.shell("muster kubectl create secret tls shop --cert /shared/shop.crt --key /shared/shop.key")
    listen = f"nc -ll -p 80 -e /busybox sh -c '{ECHO}'"
    server.shell(f"muster kubectl run echo --image busybox:lab --port 80 --expose -- {listen}")
    server.shell("muster kubectl apply -f -", stdin=INGRESS)
    curl = "curl --silent --show-error --max-time 2"
    secure = f"{curl} --cacert {key}.crt --resolve shop.example:443:{ADDRESS} https://shop.example"
    expect("the default class serves with a Secret's certificate", desk, secure, "web\n")
    echo = f"{curl} --header 'Host: echo.example' {ADDRESS}"
    expect("the class public serves, with the client's address", desk, echo, f"X-Real-Ip: {DESK}")
    server.shell("muster kubectl delete --grace-period 1 pod/echo service/echo")

    every_pod = "muster kubectl --namespace kube-system rollout status daemonset muster-ingress --timeout 2m"
    server.shell(every_pod)
    holder = next(each for each in cluster.machines if ADDRESS in each.shell("ip address"))
    holder.power_off()
    began = time.monotonic()
    expect(f"it serves without {holder.name}", desk, f"for n in $(seq 20); do {secure} || break; done | wc -l", "20")
    print(f"  after {time.monotonic() - began:.0f} s")
    holder.boot()
    cluster.wait_until_whole(server, more_pods=3, more_endpoints=3)

    refused("the ingress is kept only to members", server, "muster set ingress.nodes=n9", "no node")
    pods = "muster kubectl --namespace kube-system get pods -o custom-columns=:spec.nodeName --no-headers"
    for command, nodes in ("set ingress.nodes=n2", "n2"), ("unset ingress.nodes", "n1 n2 n3"):
        cluster.type(server, f"muster {command}")
        expect(f"it runs on {nodes}", server, f"echo on $({pods} | sort).", f"on {nodes}.")
        expect("and serves", desk, secure, "web\n")

    server.shell("muster kubectl delete ingress/shop ingress/echo secret/shop")
    cluster.type(server, "muster disable ingress && muster unset load-balancer-pool")
    expect("disable leaves nothing", server, OWN_OBJECTS, "none left")
    cluster.wait_until_whole(server)


def check_protection(server: Machine) -> None:
    """The Ingress `vault` has a password that its class ignores."""
    refused("enable opens no site", server, "muster enable ingress", "default/vault would be open", "auth-type")
    server.shell("muster set ingress=on ingress.guard=off")
    expect("without the guard, health fails", server, "muster health", "default/vault is open to anybody", code=1)
    server.shell("muster set ingress.guard=on")
    expect("the guard closes it", desk, get("vault.example"), "=403")
    expect("an Event names it", server, "muster kubectl describe ingress vault", "NotServedAsWritten", "auth-type")
    refused("a new one is refused", server, f"{CREATE} new --rule '/x=web:80' {PASSWORD}", "ingressClassName: nginx")
    alerts = json.loads(server.shell("muster status -o json"))["alerts"]
    server.shell(next(alert["fix"] for alert in alerts if alert["subject"] == "default/vault"))
    expect("with the advised class, status misses the Secret", server, "muster status", "auth secret")
    expect("and it stays closed", desk, get("vault.example"), "=403")
    users = "ann:" + run("openssl", "passwd", "-apr1", "-stdin", stdin="sesame")
    server.shell("muster kubectl create secret generic users --from-file auth=/dev/stdin", stdin=users)
    expect("then it asks for the password", desk, get("vault.example"), "=401")
    expect("and takes it", desk, get("vault.example", "--user ann:sesame"), "web")


def check_routes(server: Machine) -> None:
    server.shell(
        f"""muster kubectl apply -f - <<END{OTHER_CLASS}END
        muster kubectl create service clusterip idle --tcp 80
        {CREATE} all --rule '/*=web:80'
        {CREATE} idle --rule 'idle.example/*=idle:80'
        {CREATE} api --rule 'api.example/api*=web:80' --rule 'api.example/api/login=files:80'
        {CREATE} inner --rule 'inner.example/*=files:80' --class internal
        {CREATE} lost --rule 'lost.example/*=web:80' --class contour"""
    )
    expect("an application without a pod gives 503", desk, get("idle.example"), "=503")
    expect("the longer path wins", desk, get("api.example/api/login"), "got 0")
    expect("an Ingress of a second Traefik's class is named", server, "muster status", "default/inner is not served")
    expect("and is not served", desk, get("inner.example"), "web")
    expect("an Ingress that nothing serves is named", server, "muster status", "default/lost is not served")


@pytest.mark.shape(SINGLE)
def test_ingress_routes(cluster: Cluster) -> None:
    """Paths rank rightly, a password is never dropped, and uploads may last."""
    server = cluster.machines[0]
    add_traefik()
    listen = f"nc -ll -p 80 -e /busybox sh -c '{COUNT}'"
    server.shell(f"muster kubectl run files --image busybox:lab --port 80 --expose -- {listen}")
    server.shell(f"{CREATE} vault --class public --rule 'vault.example/*=web:80' {PASSWORD}")
    expect("status misses a controller", server, "muster status", "has no ingress controller")
    check_protection(server)
    uploads = []
    with ThreadPoolExecutor() as pool:
        for name in "traefik", "nginx":
            server.shell(f"{CREATE} {name} --class {name} --rule '{name}.example/*=files:80'")
            expect(f"the class {name} is served", desk, get(f"{name}.example"), "got 0")
            slow = get(f"{name}.example", "--max-time 200 --limit-rate 100000 --header Expect: --data-binary @-")
            uploads.append(pool.submit(desk.shell, f"head -c 7000000 /dev/zero | {slow}"))
        check_routes(server)
        require("uploads of 70 s arrive in both classes", all("got 7000000" in each.result() for each in uploads))
    expect("none of this fails health", server, "muster health")


@pytest.mark.shape(SINGLE)
def test_ingress_providers(cluster: Cluster) -> None:
    """Middlewares, Gateway API, arguments and edits. DEFINITIONS may name a file with the published definitions."""
    server = cluster.machines[0]
    add_traefik("3.7.1")
    cluster.type(server, "muster enable ingress")
    server.shell("muster kubectl -n kube-system set env daemonset/muster-ingress TZ=Europe/Oslo")
    if "DEFINITIONS" in os.environ:
        server.shell("muster kubectl apply --server-side -f -", Path(os.environ["DEFINITIONS"]).read_text())
        wait_for_definitions(server)
    else:
        add_definitions(server, *KINDS)
    follow("Tasks/Ingress", "Use middlewares")
    follow("Tasks/Ingress", "Use Gateway API")
    cluster.type(server, "muster set traefik.log.level=INFO")
    expect("an argument arrives, and an edit stays", server, DAEMON_SET, "--log.level=INFO", "Europe/Oslo")
    refused("a bad argument is taken back", server, "muster set traefik.no.such=1", "taken back", "field not found")
    require("the site was served meanwhile", "=200" in desk.shell(get("gate.example")))
    cluster.type(server, "muster set version.traefik=3.7.1")
    expect("a setting chooses the image", server, DAEMON_SET, 'traefik:v3.7.1"')
    cluster.type(server, "muster disable ingress")
    expect("disable leaves nothing", server, OWN_OBJECTS, "none left")
    expect("and the cluster is healthy", server, "muster health")


def run_trial(server: Machine, seeds: list[int]) -> None:
    """SITE_SEEDS may name other seeds."""
    write(kubeconfig := desk.folder / "sites.json", server.shell("muster kubectl config view --raw --flatten -o json"))
    kubeconfig.write_text(kubeconfig.read_text().replace("127.0.0.1", server.address))
    chosen = os.environ.get("SITE_SEEDS", "").split() or [str(seed) for seed in seeds]
    trial = ["env", f"PYTHONPATH={ROOT}/Tests/EndToEnd", "python3", "-m", "support.site_trial"]
    places = ["--kubeconfig", kubeconfig, "--traefik", PROGRAMS / "traefik", "--applications", DESK]
    print(run(*desk.enter(), *trial, *places, "--ingress", server.address, *chosen, limit=300 + 60 * len(chosen)))


@pytest.mark.shape(SINGLE)
def test_ingress_laws(cluster: Cluster) -> None:
    """Generated sites keep the laws of `support.site_laws`, beside a Traefik that lacks muster's routes."""
    server = cluster.machines[0]
    add_traefik()
    add_definitions(server, *KINDS)
    server.shell(
        f"""{CREATE} office --class nginx --rule 'office.invalid/*=web:80' {NGINX}/allowlist-source-range=none
        cd /root; openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=gate \\
            -keyout gate.key -out gate.crt
        muster kubectl create secret tls gate --cert gate.crt --key gate.key"""
    )
    cluster.type(server, "muster set ingress=on traefik.providers.providersthrottleduration=500ms")
    expect("Traefik has all providers", server, DAEMON_SET, "kubernetescrd", "ingressnginx", "kubernetesgateway")
    words = "default/office is not served. Traefik says:"
    expect("a dropped protection fails health, in Traefik's words", server, "muster health", words, code=1)
    server.shell("muster kubectl delete ingress office")
    # Few seeds put an HTTPRoute above a protected path, or an open route below a protected one on port 80. These do.
    rare = [1340, 661, 2412, 694, 1116, 2637, 68, 1459]
    run_trial(server, [*range(1, 11), *rare])
