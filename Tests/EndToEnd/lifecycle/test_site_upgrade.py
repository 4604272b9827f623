"""The sites of the last release serve through an upgrade, and keep their certificates."""

import re
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import machines
import pytest
from authority import authority, visit
from cluster import Cluster, Shape, stock_desk
from machines import FIND_LIBRARIES, Machine, run, wait_until
from support.checks import expect, require
from support.ingresses import CREATE, DAEMON_SET, NGINX
from support.packages import last_release_package

ROLLOUT = "muster kubectl -n kube-system rollout status daemonset muster-ingress --timeout 4m"
# Each page, with the status that a stranger gets.
PAGES = {"shop.example.org": "200", "blog.example.org": "200", "blog.example.org/admin": "401"}
desk = Machine("desk")


def look(page: str) -> tuple[str, str]:
    """Returns the status of a page, and the number of its certificate or else curl's error."""
    _, output = desk.attempt(visit(page, "--no-fail --output /dev/null --write-out '=%{http_code} %{certs}'"))
    serial = re.search(r"Serial Number:(\S+)", output)
    return re.findall(r"=(\d{3}) ", output)[0], serial[1] if serial else output


def watch(end: threading.Event, installing: threading.Event) -> Counter[tuple[str, str, str]]:
    """Counts what visitors get. An agent that stops hands its address over, which resets an open connection."""
    seen: Counter[tuple[str, str, str]] = Counter()
    while not end.wait(0.3):
        for page in PAGES:
            answer = look(page)
            if installing.is_set() and "reset by peer" in answer[1]:
                print(f"{page} is asked again, since its connection was reset while an agent restarted")
                answer = look(page)
            seen[page, *answer] += 1
    return seen


def create_sites(server: Machine) -> None:
    users = "ann:" + run("openssl", "passwd", "-apr1", "-stdin", stdin="sesame")
    server.shell("muster kubectl create secret generic users --from-file auth=/dev/stdin", stdin=users)
    password = f"{NGINX}/auth-type=basic {NGINX}/auth-secret=users"
    server.shell(
        f"""{CREATE} shop --rule 'shop.example.org/*=web:80,tls=shop-tls'
        {CREATE} blog --class nginx --rule 'blog.example.org/*=web:80,tls=blog-tls'
        {CREATE} admin --class nginx --rule 'blog.example.org/admin*=web:80' {password}
        muster set acme.email=me@example.org"""
    )
    wait_until("the sites", lambda: all(look(page)[0] == status for page, status in PAGES.items()), pause=2)
    server.shell(ROLLOUT)


def upgrade(cluster: Cluster, package: Path, installing: threading.Event) -> None:
    first = cluster.machines[0]
    machines.share(package)
    for machine in cluster.machines:
        installing.set()
        machine.shell(f"{FIND_LIBRARIES}; apt install --yes /shared/muster.deb")
        installing.clear()
        machine.shell("muster health --wait --timeout 3m")
    expect("the cluster keeps its ranks", first, "muster get ingress.ranks", "on")
    expect("and Traefik its strict prefixes", first, DAEMON_SET, "strictprefixmatching=true")
    first.shell(ROLLOUT)
    first.shell(f"{CREATE} office --class nginx --rule 'office.example/*=web:80' {NGINX}/allowlist-source-range=none")
    for server in cluster.servers:
        expect(f"{server.name} asks Traefik", server, "muster status", "default/office is not served. Traefik says:")


@pytest.mark.usefixtures("lab")
def test_site_upgrade(package: Path) -> None:
    cluster = Cluster(lambda _: None, Shape(servers=("n1", "n2")))
    release = stock_desk()
    machines.up([machine.name for machine in cluster.machines], last_release_package(), have_own_disks=True)
    cluster.form(release)
    cluster.wait_until_whole(cluster.machines[0])
    with authority(cluster, lifetime=90 * 86400), ThreadPoolExecutor() as pool:
        create_sites(cluster.machines[0])
        before = {(page, *look(page)) for page in PAGES}
        end = threading.Event()
        installing = threading.Event()
        visitors = pool.submit(watch, end, installing)
        try:
            upgrade(cluster, package, installing)
        finally:
            end.set()
        seen = visitors.result()
    require(f"all {seen.total()} requests get the same answer and certificate: {dict(seen)}", set(seen) == before)
