"""No neighbour gets a site's protected requests, and no team gets the hosts or the ports of another."""

import json

import pytest
from applications import ADDRESS, add_traefik
from cluster import SINGLE, Cluster
from machines import Machine, run, wait_until
from support.checks import expect, refused
from support.ingresses import CREATE, DAEMON_SET, NGINX, add_definitions, get

ROUTER = "--annotation traefik.ingress.kubernetes.io/router"
ADMINS = f"{ROUTER}.middlewares=default-admins@kubernetescrd"
OBJECTS = """
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: admins}
spec: {basicAuth: {secret: users}}
---
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: board}
spec:
  routes:
    - {kind: Rule, match: Host(`board.example`), middlewares: [{name: admins}], services: [{name: web, port: 80}]}
"""
AS_TEAM = "/media/kubernetes/kubectl --kubeconfig /root/team.conf"
desk = Machine("desk")


def check_protected_requests(server: Machine) -> None:
    """Plain Traefik gives each of them to the open `/`."""
    password = f"{NGINX}/auth-type=basic {NGINX}/auth-secret=users"
    server.shell(
        f"""{CREATE} open --rule 'shop.example/*=web:80' --rule 'board.example/*=web:80'
        {CREATE} asking --rule 'asking.example/*=web:80' --annotation muster/redirect=true
        {CREATE} secure --rule 'shop.example/hostname*=web:80' --rule 'asking.example/hostname*=web:80' \\
            {ADMINS} {ROUTER}.tls=true
        {CREATE} blog --class nginx --rule 'blog.example/*=web:80' {NGINX}/server-alias=www.blog.example
        {CREATE} editor --class nginx --rule 'blog.example/hostname*=web:80' {password}
        {CREATE} clients --class nginx --rule 'clients.example/*=web:80' {NGINX}/auth-tls-secret=default/clients"""
    )
    for page, status in (
        ("http://shop.example", 200),
        ("https://shop.example/hostname", 401),
        ("http://shop.example/hostname", 403),
        ("http://asking.example/hostname", 301),
        ("http://www.blog.example", 200),
        ("http://blog.example/hostname", 401),
        ("http://www.blog.example/hostname", 403),
        ("https://www.blog.example/hostname", 403),
        ("http://clients.example", 403),
        ("http://board.example", 401),
    ):
        expect(f"{page} gives {status}", desk, get(page, "--insecure"), f"={status}")
    expect("none of this fails health", server, "muster health")


def check_hosts(server: Machine) -> None:
    create = f"{AS_TEAM} create ingress"
    foreign = f"{create} try --dry-run=server --rule 'late.example/a=web:80'"
    server.shell(f"{CREATE} late --rule 'late.example/*=web:80' --rule '*.family.example/*=web:80'")
    wait_until("the policy", lambda: "could take requests" in server.attempt(foreign)[1])
    own = "--rule 'team.example/*=web:80'"
    for words in (
        "--rule 'a.family.example/*=web:80'",
        "--rule '*.example/*=web:80'",
        "--rule '/long/path=web:80'",
        "--default-backend web:80",
        f"{own} --class nginx {NGINX}/server-alias=' LATE.example'",
        f"--rule 'www.late.example/*=web:80' --class nginx {NGINX}/from-to-www-redirect=true",
        f"{own} {ROUTER}.pathmatcher=Host",
    ):
        refused(f"a team cannot: {words}", server, f"{create} try {words}", "could take requests")
    server.shell(f"{create} own {own}; {create} second --rule 'team.example/a=web:80'")
    server.shell(f"{CREATE} given --namespace team --rule 'late.example/team=web:80'")
    server.shell(f"{AS_TEAM} annotate ingress given edited=yes")
    expect("a team keeps a host that an administrator has given it", server, foreign, "created")


def check_ports(cluster: Cluster, server: Machine) -> None:
    ports = [{"name": "own", "port": 81}, {"name": "taken", "port": 443}]
    add = f"{AS_TEAM} patch service own --type merge --patch '{json.dumps({'spec': {'ports': ports}})}'"
    server.shell(f"{AS_TEAM} create service loadbalancer own --tcp 81")
    expect("a team's Service has the node's address", server, f"{AS_TEAM} get service own", server.address)
    refused("it gets no further port there", server, add, "shares its address")
    server.shell(f"{AS_TEAM} set selector service own app=other")
    first = int(ADDRESS.rpartition(".")[2])
    cluster.type(server, f"muster set load-balancer-pool={ADDRESS}-{first + 1}")
    expect("with an address of its own, it does", server, f"{add} --dry-run=server", "patched")


@pytest.mark.shape(SINGLE)
def test_neighbours(cluster: Cluster) -> None:
    """Port 80, an alias and a longer rule lead past no protection, and a team keeps to its hosts and ports."""
    server = cluster.machines[0]
    add_traefik()
    add_definitions(server, "traefik.io")
    users = "ann:" + run("openssl", "passwd", "-apr1", "-stdin", stdin="sesame")
    server.shell("muster kubectl create secret generic users --from-file auth=/dev/stdin", stdin=users)
    server.shell("muster kubectl create secret generic clients --from-file ca.crt=/var/lib/muster/kubernetes/ca.crt")
    server.shell("muster kubectl apply -f -", OBJECTS)
    server.shell("muster kubectl create namespace team")
    server.shell("muster user add ann --role admin --namespace team >/root/team.conf")
    cluster.type(server, "muster enable ingress")
    expect("Traefik has the provider", server, DAEMON_SET, "kubernetescrd")
    check_protected_requests(server)
    check_hosts(server)
    check_ports(cluster, server)
