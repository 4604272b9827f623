"""Pods reach one another, whatever happens to the routes, the rules and the switch."""

import pytest
from cluster import PAIR, TWO_WORKERS, Cluster
from machines import Machine
from support.checks import expect
from support.nodes import require_contact, require_health
from support.switch import on_switch
from support.traffic import web_pod


@pytest.mark.shape(PAIR)
def test_routes_and_tunnel(cluster: Cluster) -> None:
    """Pods reach one another directly and through the tunnel, whatever others do to the kernel."""
    server, worker = cluster.machines[0], cluster.worker
    for machine in cluster.machines:
        machine.shell("iptables --policy FORWARD DROP; sysctl net.ipv4.conf.all.rp_filter=1")
    require_contact(cluster, "direct routes work beside Docker's rule")
    cluster.type(server, "muster set network=tunnel")
    expect("routes lead into the tunnel", worker, "ip route show proto 77", "dev muster0")
    require_contact(cluster, "the tunnel works")
    for what, damage in {
        "the tunnel's link goes down": "ip link set muster0 down",
        "the tunnel is deleted": "ip link delete muster0",
        "a firewall is reloaded": "nft delete table inet muster; iptables --flush FORWARD",
    }.items():
        worker.shell(damage)
        require_contact(cluster, f"the network is back after {what}")
    # Members send no ARP through the tunnel.
    chain = "add chain arp lab input { type filter hook input priority 0; }"
    worker.shell(f"nft 'add table arp lab; {chain}; add rule arp lab input iifname muster0 counter'")
    counter = "nft list table arp lab"
    stranger = "ip link add x up type vxlan id 1 remote 10.0.0.4 dstport 8473; ip address add 192.0.2.1/24 dev x"
    before = worker.shell(counter)
    Machine("desk").shell(f"{stranger}; curl --silent --max-time 2 192.0.2.2 || true; ip link delete x")
    assert worker.shell(counter) == before, "the tunnel takes packets from a machine that is no member"
    worker.shell("nft delete table arp lab")
    print("holds: the tunnel takes packets from members only")
    cluster.type(server, "muster set network=on")
    worker.shell("ip link set eth0 down; ip link set eth0 up; ip route add default via 10.0.0.254")
    require_contact(cluster, "the network is back after the link went down")
    worker.power_off()
    for machine in cluster.servers:
        machine.unplug()
    worker.boot()
    expect("a node has its routes without a control plane", worker, "ip route show proto 77", "via 10.0.0.1 ")
    for machine in cluster.servers:
        machine.plug()
    cluster.wait_until_whole(server)


@pytest.mark.shape(PAIR)
def test_pod_route(cluster: Cluster) -> None:
    """The way to a running pod comes back after something has taken its route, address or forwarding."""
    server, worker = cluster.machines[0], cluster.worker
    pod = worker.shell(f"nsenter --net --target {web_pod(worker)} hostname -I").split()[0]
    device = worker.shell(f"ip route show {pod}").split()[2]
    fetch = f"curl --silent --max-time 2 --write-out ' %{{http_code}}' {pod}"
    no_forwarding = f"echo 0 >/proc/sys/net/ipv4/conf/{device}/forwarding"
    for damage in f"ip route delete {pod}", f"ip -4 address flush dev {device}", no_forwarding:
        worker.shell(damage)
        expect(f"the pod answers after: {damage}", server, fetch, " 200")


@pytest.mark.shape(TWO_WORKERS)
def test_restrictive_switch(cluster: Cluster) -> None:
    """A switch passes only the machines' own addresses, and then only small packets. Pods go on."""
    server, worker = cluster.machines[0], cluster.worker
    strangers = "add rule bridge lab ports ip daddr != 10.0.0.0/24 drop"
    on_switch(strangers)
    require_contact(cluster, "the nodes take the tunnel by themselves")
    require_health(server)
    # Only the tunnel is narrow, since muster's own connections and the kubelets' need their full size.
    on_switch(f"{strangers}; add rule bridge lab ports udp dport 8473 ip length > 1400 drop")
    for machine in cluster.machines:
        expect(f"{machine.name} finds the path's size", machine, "ip link show muster0", "mtu 1350 ")
    pod = server.shell(f"nsenter --net --target {web_pod(server)} hostname -I").split()[0]
    large = f"curl --silent --max-time 5 --header 'Filler: {'x' * 4000}' --write-out ' %{{http_code}}' {pod}"
    expect("a running pod gets a large request through", worker, f"nsenter --net -t {web_pod(worker)} {large}", " 200")
    require_health(server)
    on_switch("")
    cluster.type(server, "muster set pod-mtu=1400")
    sizes = "ip link show muster0; tr -d ' ' </etc/cni/net.d/10-muster.conflist"
    expect("a set size replaces it", worker, sizes, "mtu 1400 ", '"mtu":1400')
    cluster.type(server, "muster unset pod-mtu")
    cluster.wait_until_whole(server)
