"""A machine dies, and the addresses of the API and of Services move to another."""

import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import CREDENTIALS, FULL, SERVERS, Cluster
from machines import Machine, wait_until
from support.addresses import balanced, client, holder, holders, ingress
from support.checks import FAILOVER_LIMIT, expect, refused, require, require_in_time

API = "10.0.0.100"
CHAINS = ["INPUT", "OUTPUT"]


@contextlib.contextmanager
def one_holder(cluster: Cluster, address: str) -> Iterator[None]:
    """Looks at all machines a hundred times a second."""
    ended, twice = threading.Event(), []

    def watch() -> None:
        while not ended.wait(0.01):
            # A second look, since the address may move during the first.
            if len(first := holders(cluster, address)) > 1 and holders(cluster, address) == first:
                twice.append(first)

    with ThreadPoolExecutor() as threads:
        watcher = threads.submit(watch)
        try:
            yield
        finally:
            ended.set()
    watcher.result()
    require(f"no two machines ever had {address}", not twice)


@pytest.mark.shape(SERVERS)
def test_api_address(cluster: Cluster) -> None:
    """The cluster's one address moves when its holder stops, dies, hangs or is cut off."""
    first, desk = cluster.machines[0], Machine("desk")
    expect("a kubeconfig has each server", first, "muster config", "name: muster-n3")
    refused("an address in use is refused", first, "muster set api-address=10.0.0.254", "a machine answers for")
    refused("one on no link is refused", first, "muster set api-address=192.0.2.1", "on the link of no node")
    first.shell("muster kubectl create configmap client")
    cluster.type(first, f"muster set api-address={API}")
    expect("a kubeconfig has the address", first, "muster config", f"server: https://{API}:6443")
    signal = "systemctl kill --kill-whom main muster --signal"
    faults: dict[str, tuple[Callable[[Machine], object], Callable[[Machine], object]]] = {
        "loses power": (Machine.power_off, Machine.boot),
        "hangs": (lambda each: each.shell(f"{signal} STOP"), lambda each: each.shell(f"{signal} CONT")),
        "is cut off": (Machine.unplug, Machine.plug),
    }
    with one_holder(cluster, API):
        old = holder(cluster, API)
        expect("status names the holder", first, "muster status", f"api-address {API} is granted to {old.name}")
        first.shell(f"iptables --insert OUTPUT --destination {API} --jump REJECT")
        expect("health tries the address", first, "muster health", "nothing answers at the api-address", code=1)
        first.shell(f"iptables --delete OUTPUT --destination {API} --jump REJECT")
        with client(desk, "api", API) as answers:
            old.shell("systemctl stop muster")
            holder(cluster, API, but=old)
        require(f"none of {answers.count} requests fails in an orderly stop", not answers.failures)
        old.shell("systemctl start muster")
        for what, (begin, end) in faults.items():
            cluster.wait_until_whole(cluster.witness(old))
            old, start = holder(cluster, API), time.monotonic()
            begin(old)
            holder(cluster, API, but=old)
            seconds = time.monotonic() - start
            desk.shell(f"curl --fail --silent --max-time 30 --cacert {CREDENTIALS}/ca.crt https://{API}:6443/livez")
            # The manual promises about 8 s for the API's address, which must never have two holders.
            require_in_time(f"the address moves after its holder {what}", seconds, limit=10)
            end(old)
        cluster.wait_until_whole(cluster.witness(old))
    require("no node took it for its own", API not in first.shell("muster events --type endpoint -o json"))
    cluster.type(first, "muster unset api-address")
    wait_until("the end of the address", lambda: not holders(cluster, API), seconds=10)
    first.shell("muster kubectl delete configmap client")
    cluster.wait_until_whole(first)


@pytest.mark.shape(FULL)
def test_load_balancer(cluster: Cluster) -> None:
    """Services of the type LoadBalancer get the nodes' addresses, or floating ones from a pool."""
    first, desk, page = cluster.machines[0], Machine("desk"), "curl --silent --show-error --max-time 2"
    create = "muster kubectl create --validate=false -f -"
    first.shell(create, stdin=balanced("a", 80) + balanced("other", 81, loadBalancerClass="example.com/other"))
    first.shell(create, stdin=balanced("b", 25000, externalTrafficPolicy="Local"))
    wait_until("the nodes' addresses", lambda: len(ingress(first)["a"]) == 4, seconds=30, pause=1)
    expect("a node's address leads to the pods", desk, f"{page} 10.0.0.4", "web")
    expect("a port of the host is refused", first, "muster status", "default/b has no address", "TCP/25000")
    refused("a pool with a node's address is refused", first, "muster set load-balancer-pool=10.0.0.4", "belongs to n4")
    cluster.type(first, "muster set load-balancer-pool=10.0.0.200-10.0.0.201")
    wanted = {"a": ["10.0.0.200"], "b": ["10.0.0.201"], "other": []}
    wait_until("addresses of the pool", lambda: wanted.items() <= ingress(first).items(), seconds=30, pause=1)
    expect("they lead to the pods", desk, f"{page} 10.0.0.200 10.0.0.201:25000", "web\nweb")
    first.shell(create, stdin=balanced("c", 80))
    expect("a pool that is used up is named", first, "muster status", "default/c has no address: the pool")
    with one_holder(cluster, "10.0.0.200"):
        old = holder(cluster, "10.0.0.200")
        with client(desk, "page", "10.0.0.200") as answers:
            start = time.monotonic()
            old.power_off()
            holder(cluster, "10.0.0.200", but=old)
            expect("the machine is down", cluster.witness(old), f"muster why {old.name}", "is down since")
            time.sleep(max(0, start + 18 - time.monotonic()))
        require_in_time("requests fail after a death", answers.failing_until(start), FAILOVER_LIMIT)
        expect("the address serves again", desk, f"{page} 10.0.0.200", "web")
        old.boot()
    cluster.witness(old).shell("muster kubectl delete service a b c other")
    wait_until("the end of the addresses", lambda: not holders(cluster, "10.0.0.200"), seconds=20)
    cluster.wait_until_whole(cluster.witness(old))
    cluster.type(first, "muster unset load-balancer-pool")


@pytest.mark.shape(FULL)
def test_service_address(cluster: Cluster) -> None:
    """A Service's address leaves a stopped node, gives way to a successor, and outlasts the control plane."""
    first, desk, pool = cluster.machines[0], Machine("desk"), "10.0.0.200"
    cluster.type(first, f"muster set load-balancer-pool={pool}")
    first.shell("muster kubectl create --validate=false -f -", stdin=balanced("a", 80))

    def is_served() -> bool:
        return "web" in desk.shell(f"ip neighbour flush all; curl --silent --show-error --max-time 2 {pool}")

    def wait_until_only(machine: Machine) -> None:
        wait_until(f"only {machine.name} to hold it", lambda: holders(cluster, pool) == [machine], seconds=30)

    def wait_until_healthy() -> None:
        wait_until("health", lambda: "healthy" in first.shell("muster health"), seconds=240, pause=2)

    old = holder(cluster, pool)
    old.shell("muster stop")
    wait_until_only(holder(cluster, pool, but=old))
    wait_until("the page after the holder's stop", is_served, seconds=90)
    old.shell("muster start")
    wait_until_healthy()

    # Only the link can tell this holder of its successor.
    old = holder(cluster, pool)
    rules = [f"{chain} --protocol tcp --match multiport --ports 19001,25000 --jump DROP" for chain in CHAINS]
    old.shell("\n".join(f"iptables --insert {rule}" for rule in rules))
    new = holder(cluster, pool, but=old)
    wait_until_only(new)
    print(f"{old.name}, which reached no other agent, gave the address up to {new.name}")
    old.shell("\n".join(f"iptables --delete {rule}" for rule in rules))
    wait_until_healthy()

    kept = holder(cluster, pool)
    others = [server for server in cluster.servers if server is not kept]
    for server in others:
        server.shell("systemctl stop muster")
    kept.shell("systemctl restart --no-block muster")
    # That is longer than the kernel keeps the address by itself.
    end = time.monotonic() + 70
    while time.monotonic() < end and holders(cluster, pool) == [kept]:
        time.sleep(0.1)
    require("the holder keeps it without a quorum, and through its own restart", time.monotonic() >= end)
    wait_until("the page without a quorum", is_served, seconds=10)
    for server in others:
        server.shell("systemctl start --no-block muster")
    wait_until_healthy()
    first.shell("muster kubectl delete service a")
    wait_until("the end of the address", lambda: not holders(cluster, pool), seconds=20)
    cluster.type(first, "muster unset load-balancer-pool")
    cluster.wait_until_whole(first)
