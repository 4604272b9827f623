"""The sites of the last release give the same answers through an upgrade, and keep their certificates."""

import re
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import machines
import pytest
from applications import ADDRESS
from authority import ROOT_FILE, authority
from cluster import Cluster, Shape, stock_desk
from machines import FIND_LIBRARIES, LabError, Machine, run, wait_until
from support.checks import expect, require
from support.ingresses import CREATE, DAEMON_SET, NGINX
from support.nodes import METRICS
from support.packages import last_release_package

ROLLOUT = "muster kubectl -n kube-system rollout status daemonset muster-ingress --timeout 4m"
MIDDLEWARES = "--annotation traefik.ingress.kubernetes.io/router.middlewares"
OTHER_FAULTS = "echo faults: $(muster health 2>&1 | grep 'FAIL' | grep --invert-match --count default/vault)"
# Each page, with the status that a stranger gets.
PAGES = {
    "https://shop.example.org": "200",
    "https://blog.example.org": "200",
    "https://blog.example.org/admin": "401",
    "http://shop.example.org": "301",
    "https://shop.example.org/docs": "503",
}
# Only the ranks of the last release answer these so. They need a copy, or a denial in the class nginx.
RANKED_PAGES = {
    "https://shop.example.org/a": "503",
    "https://shop.example.org/staff": "403",
    "https://blog.example.org/vault": "403",
}
CURL = f"curl --silent --show-error --max-time 5 --cacert {ROOT_FILE} --capath /nowhere --connect-to ::{ADDRESS}:"
desk = Machine("desk")


def look(page: str) -> tuple[str, str]:
    """Returns the status of a page, and the number of its certificate or else curl's output."""
    _, output = desk.attempt(f"{CURL} --output /dev/null --write-out '=%{{http_code}} %{{certs}}' {page}")
    serial = re.search(r"Serial Number:(\S+)", output)
    return re.findall(r"=(\d{3}) ", output)[0], serial[1] if serial else output


def watch(pages: dict[str, str], end: threading.Event) -> tuple[Counter[tuple[str, str, str]], int]:
    """Counts what visitors get, and the connections that broke. Those ask once more."""
    seen: Counter[tuple[str, str, str]] = Counter()
    broken = 0
    while not end.wait(0.3):
        for page in pages:
            answer = look(page)
            if answer[0] == "000":
                broken += 1
                answer = look(page)
            seen[page, *answer] += 1
    return seen, broken


def count_handovers(cluster: Cluster) -> int:
    """The address leaves an agent that stops. Before Kubernetes 1.35, it also leaves a kubelet that restarts."""
    journals = "".join(machine.shell("journalctl --unit muster") for machine in cluster.machines)
    return journals.count(f"has given up the address {ADDRESS}")


def version_of(package: Path) -> str:
    return run("dpkg-deb", "--field", package, "Version").strip()


def expect_version(cluster: Cluster, version: str) -> None:
    for machine in cluster.machines:
        expect(f"the agent of {machine.name} runs {version}", machine, METRICS, f'version="{version}"')


def create_sites(server: Machine, pages: dict[str, str]) -> None:
    users = "ann:" + run("openssl", "passwd", "-apr1", "-stdin", stdin="sesame")
    server.shell("muster kubectl create secret generic users --from-file auth=/dev/stdin", stdin=users)
    password = f"{NGINX}/auth-type=basic {NGINX}/auth-secret"
    server.shell(
        f"""{CREATE} shop --rule 'shop.example.org/*=web:80,tls=shop-tls'
        {CREATE} blog --class nginx --rule 'blog.example.org/*=web:80,tls=blog-tls'
        {CREATE} admin --class nginx --rule 'blog.example.org/admin*=web:80' {password}=users
        {CREATE} vault --class nginx --rule 'blog.example.org/vault*=web:80' {password}=gone
        {CREATE} staff --rule 'shop.example.org/staff=web:80' {MIDDLEWARES}=deny@file
        muster kubectl create service clusterip idle --tcp 80
        {CREATE} idle --rule 'shop.example.org/a=idle:80' --rule 'shop.example.org/docs*=idle:80'
        muster set acme.email=me@example.org"""
    )

    def are_served() -> bool:
        if (found := {page: look(page)[0] for page in pages}) != pages:
            raise LabError(f"they answer: {found}")
        return True

    wait_until("the sites", are_served, pause=2)
    server.shell(ROLLOUT)


def upgrade(cluster: Cluster, package: Path) -> None:
    first = cluster.machines[0]
    machines.share(package)
    for machine in cluster.machines:
        machine.shell(f"{FIND_LIBRARIES}; apt install --yes /shared/muster.deb")
        machine.shell("muster status --wait-ready --timeout 3m")
        expect("only the site without its Secret fails health", machine, OTHER_FAULTS, "faults: 0")
    expect_version(cluster, version_of(package))
    expect("Traefik has today's arguments", first, DAEMON_SET, "labelselector")
    expect("the redirect is an annotation", first, "muster kubectl describe ingress shop", "muster/redirect: true")
    expect("and the inferred one is gone", first, "muster kubectl -n kube-system get ingress muster-redirect", code=1)
    first.shell(ROLLOUT)
    first.shell(f"{CREATE} office --class nginx --rule 'office.example/*=web:80' {NGINX}/allowlist-source-range=none")
    for server in cluster.servers:
        expect(f"{server.name} asks Traefik", server, "muster status", "default/office is not served. Traefik says:")


@pytest.mark.usefixtures("lab")
@pytest.mark.parametrize("ranks", ["on", "off"])
def test_site_upgrade(package: Path, ranks: str) -> None:
    pages = PAGES | (RANKED_PAGES if ranks == "on" else {})
    old = last_release_package()
    assert version_of(old) != version_of(package), f"both packages have version {version_of(old)}"
    cluster = Cluster(lambda _: None, Shape(servers=("n1", "n2")))
    release = stock_desk()
    machines.up([machine.name for machine in cluster.machines], old, have_own_disks=True)
    cluster.form(release)
    cluster.wait_until_whole(cluster.machines[0])
    expect_version(cluster, version_of(old))
    with authority(cluster, lifetime=90 * 86400), ThreadPoolExecutor() as pool:
        cluster.machines[0].shell(f"muster set ingress.ranks={ranks}")
        create_sites(cluster.machines[0], pages)
        before = {(page, *look(page)) for page in pages}
        require(f"the last release answers as expected: {before}", {each[:2] for each in before} == set(pages.items()))
        end = threading.Event()
        earlier = count_handovers(cluster)
        visitors = pool.submit(watch, pages, end)
        try:
            upgrade(cluster, package)
        finally:
            end.set()
        seen, broken = visitors.result()
        handovers = count_handovers(cluster) - earlier
        require(f"{broken} connections broke, no more than the {handovers} handovers", broken <= handovers)
        for page, status in RANKED_PAGES.items():
            expect(
                f"{page} answers so in any cluster", desk, f"{CURL} --write-out '=%{{http_code}}' {page}", f"={status}"
            )
    require(f"all {seen.total()} requests get the same answer and certificate: {dict(seen)}", set(seen) == before)
