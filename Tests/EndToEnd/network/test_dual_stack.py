"""With dual stack, health and the doctor know IPv6 as well as IPv4."""

import re

import pytest
from cluster import DUAL_STACK, Cluster
from machines import Machine
from networks import HOME
from support.checks import expect, refused
from support.nodes import require_health
from support.traffic import web_pod

ADDRESS = f"{HOME.PREFIX}201"
SERVICE = f"""
apiVersion: v1
kind: Service
metadata: {{name: six}}
spec:
  type: LoadBalancer
  ipFamilies: [IPv6]
  loadBalancerIP: "{ADDRESS}"
  selector: {{app: web}}
  ports: [{{port: 8090, targetPort: 80}}]
"""
# The first rule of `last` has refused more packets, but refuses none now.
FIREWALL = """
table inet own {
    chain last {
        ip6 saddr 2001:db8::/32 counter packets 9000 bytes 900000 drop
        meta nfproto ipv6 counter drop
    }
    chain forward {
        type filter hook forward priority 10
        jump last
    }
    chain input {
        type filter hook input priority 10
        tcp dport 23 drop
    }
}"""


@pytest.mark.shape(DUAL_STACK)
@pytest.mark.network(HOME)
def test_faults_of_ipv6(cluster: Cluster) -> None:
    """Health notices what breaks only IPv6. The doctor names the rule that does, and its cure works."""
    server, worker = cluster.machines
    server.shell(f"muster set load-balancer-pool={HOME.WILDCARD},{HOME.PREFIX}200-{ADDRESS}")
    server.shell("muster kubectl create -f -", stdin=SERVICE)
    fetch = f"curl --silent --show-error --max-time 2 http://[{ADDRESS}]:8090"
    expect("a visitor gets an answer with IPv6", Machine("desk"), fetch, "web")

    pod = worker.shell(f"nsenter --net --target {web_pod(worker)} hostname -I").split()[1]
    Machine("desk").shell(f"ip route add {pod} via {HOME.ipv6_address(worker)}")
    direct = f"curl --silent --show-error --max-time 2 http://[{pod}]"
    expect("a node reaches a peer's pod with IPv6", server, direct, "web")
    refused("a neighbour with a route does not", Machine("desk"), direct, "curl: (28)")

    rule = f"PREROUTING --destination {ADDRESS} -p tcp -j DROP"
    for machine in cluster.machines:
        machine.shell(f"ip6tables -t raw -I {rule}")
    expect("health notices lost visitors", server, "muster health", f"[{ADDRESS}]:8090, for default/six", code=1)
    for machine in cluster.machines:
        machine.shell(f"ip6tables -t raw -D {rule}")

    worker.shell("nft -f /dev/stdin", stdin=FIREWALL)
    expect("health notices the firewall", server, "muster health", "do not reach pods on n4", "with IPv6", code=1)
    doctor = "muster doctor --check K8S-15"
    expect("the doctor names the rule", worker, doctor, "in 10 s: inet own last: meta nfproto ipv6", code=1)
    (cure,) = re.findall(r"fix: (.*)", worker.attempt(doctor)[1])
    cluster.type(worker, cure)
    require_health(server)
    expect("the doctor lists the open port", worker, "muster doctor --check NET-08", "8090/tcp with IPv6")
    worker.shell("nft delete table inet own")
    server.shell("muster kubectl delete service six")
