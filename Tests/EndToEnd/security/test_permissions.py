"""Each party can do what the table in the manual's SecurityModel.md says, and no more."""

import json
from pathlib import Path

import machines
import pytest
from applications import add_traefik
from cluster import PAIR, Cluster, objects, stock_desk
from machines import DESK, FIND_LIBRARIES, Machine, wait_until
from support.checks import expect, refused, require
from support.nodes import require_contact, require_health
from support.packages import last_release_package
from support.pods import address, in_pod, pod, reaches

KUBECTL = "/media/kubernetes/kubectl"
AS_TEAM = f"{KUBECTL} --kubeconfig /root/team.conf"
PRIVILEGED = f"{AS_TEAM} run root --image busybox:lab --privileged --dry-run=server"
FETCH = "curl --silent --show-error --max-time 3"
WEB = "10.96.0.80"
NODE_PORT, HOST_PORT = 30080, 8093
# Prints the status with which the API answers each token of the machine's pods that asks for all Secrets.
ASK_FOR_SECRETS = """
for file in /var/lib/kubelet/pods/*/volumes/*/*/token; do
  { printf 'Authorization: Bearer '; cat $file; } | curl --silent --insecure --header @- --output /dev/null \\
    --write-out '%{http_code} ' https://10.96.0.1/api/v1/secrets
done"""
desk = Machine("desk")


def balancer(name: str, port: int, *ranges: str) -> str:
    ports = [{"port": port, "targetPort": 80, "nodePort": 22000 + port}]
    spec = {"type": "LoadBalancer", "selector": {"app": "web"}, "ports": ports, "loadBalancerSourceRanges": ranges}
    return json.dumps({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec})


def deploy(cluster: Cluster) -> None:
    """Adds a team, a site, and a port of each kind. The LAN gets routes to the pods and the Services."""
    server, worker = cluster.machines
    server.shell("muster kubectl create namespace team")
    server.shell("muster user add ann --role admin --namespace team >/root/team.conf")
    add_traefik()
    server.shell("muster enable ingress; muster kubectl create ingress site --rule '/*=web:80'")
    published = pod("published", "published", worker.name)
    published["spec"]["containers"][0]["ports"][0]["hostPort"] = HOST_PORT
    for text in balancer("ours", 8091, f"{DESK}/32"), balancer("theirs", 8092, "192.0.2.0/24"), json.dumps(published):
        server.shell("muster kubectl create -f -", stdin=text)
    server.shell(f"muster kubectl create service nodeport plain --tcp 80 --node-port {NODE_PORT}")
    server.shell("muster kubectl set selector service plain app=web")
    server.shell("muster kubectl wait --for condition=Ready --timeout 3m pod/published")
    desk.shell(f"ip route add 10.244.0.0/16 via {worker.address}; ip route add 10.96.0.0/16 via {worker.address}")


def require_answer(what: str, place: str) -> None:
    wait_until(what, lambda: desk.shell(f"{FETCH} {place}"), pause=1)
    print(f"holds: {what}")


def unpublished_places(cluster: Cluster) -> list[str]:
    """Returns what only a route leads to: a pod, a Service, and the cluster's DNS."""
    return [f"http://{address(cluster.worker, 'published')}", f"http://{WEB}", "telnet://10.96.0.10:53"]


def connects(place: str) -> bool:
    return desk.shell(f"{FETCH} --output /dev/null --write-out '%{{num_connects}}' {place} </dev/null || true") == "1"


def check_viewer(server: Machine) -> None:
    server.shell("umask 077; muster user add reader --role view >/root/view.conf")
    viewer = f"{KUBECTL} --kubeconfig /root/view.conf"
    expect("a viewer reads pods", server, f"{viewer} get pods", "web")
    for words in "get secrets", "run new --image busybox:lab", "get --raw /api/v1/nodes/n1/proxy/pods":
        refused(f"a viewer cannot: {words}", server, f"{viewer} {words}", "Forbidden")


def check_secret_flag(cluster: Cluster, server: Machine) -> None:
    # Inside a cluster, Traefik does not use this token.
    flag = "providers.kubernetesingress.token"
    viewer = f"{KUBECTL} --kubeconfig /root/view.conf"
    commands = "cat /proc/[0-9]*/cmdline | tr '\\0' ' ' || true"
    for password in "hush-first", "hush-second":
        cluster.type(server, f"muster set traefik.{flag}={password}")
        expect("Traefik gets a password", server, commands, f"--{flag}={password}")
    seen = server.shell(f"{viewer} -n kube-system get daemonsets,pods,controllerrevisions,configmaps -o yaml")
    require("a viewer sees the flag, and no password", flag in seen and "hush-" not in seen)


def check_reused_name(server: Machine) -> None:
    """The user bob has the namespace `other`."""
    read = f"{KUBECTL} --kubeconfig /root/other.conf get secrets"
    server.shell("muster kubectl delete namespace other")
    wait_until("an undo", lambda: server.shell("muster undo namespace/other --yes"), pause=1)
    expect("an undo brings a team's rights back", server, read)
    server.shell("muster kubectl delete namespace other; muster kubectl create namespace other")
    stray = f"--namespace other rolebinding muster:user:{1:016x}"
    server.shell(f"muster kubectl create {stray} --clusterrole view")
    # With that, the controller has seen the new namespace.
    wait_until("the end of a stray binding", lambda: not server.shell(f"muster kubectl get {stray} --ignore-not-found"))
    refused("a team has no rights in a later namespace of its name", server, read, "Forbidden")
    server.shell("muster user add bob --role admin --namespace other >/dev/null")
    expect("until the user is added again", server, read)


def check_running_pod(server: Machine, worker: Machine) -> None:
    """No new user costs a pod its successor."""
    tool = pod("tool", "tool", worker.name, "/busybox sleep 86400")
    tool["spec"]["hostPID"] = True
    create = "muster kubectl --namespace tools create -f -"
    server.shell("muster kubectl create namespace tools")
    wait_until("a pod with privileges", lambda: server.shell(create, stdin=json.dumps(tool)))
    add = "muster user add eve --role edit --namespace tools"
    advice = "muster kubectl label namespace tools pod-security.kubernetes.io/enforce=privileged"
    refused("a namespace with such a pod gets no team", server, add, "tool: host namespaces", advice)
    server.shell("muster kubectl --namespace tools delete pod tool")
    server.shell(create, stdin=json.dumps(tool))
    expect("the advice admits the user", server, f"{advice} && {add} >/dev/null", "take over its node")
    server.shell("muster user revoke eve; muster kubectl delete namespace tools")


def check_team(cluster: Cluster, server: Machine) -> None:
    add = "muster user add bob --role admin --namespace other"
    refused("a team needs its namespace", server, add, "muster kubectl create namespace other")
    refused("an empty name does not mean all", server, "muster user add bob --role edit -n ''", "no namespace")
    refused("kube-system is for no team", server, "muster user add bob --role edit -n kube-system", "as strong as")
    server.shell(f"muster kubectl create namespace other; {add} >/root/other.conf")
    expect("its kubeconfig is private", server, "stat --format %a /root/other.conf", "600")
    server.shell(f"{AS_TEAM} create secret generic own")
    expect("a team reads its Secrets", server, f"{AS_TEAM} get secrets", "own")
    wait_until("an ordinary pod", lambda: server.shell(PRIVILEGED.replace(" --privileged", "")))
    refused("a team has no privileged pod", server, PRIVILEGED, "PodSecurity")
    server.shell(f"{AS_TEAM} create -f -", stdin=json.dumps(pod("own", "own", cluster.worker.name)))
    for words in (
        "get pods --namespace default",
        "get secrets --namespace other",
        "get nodes",
        "label namespace team pod-security.kubernetes.io/enforce-",
        "--as system:serviceaccount:kube-system:default get pods",
        f"expose pod own --port 80 --external-ip {server.address}",
    ):
        refused(f"a team cannot: {words}", server, f"{AS_TEAM} {words}", "orbidden")

    server.shell(f"{AS_TEAM} create service clusterip older --tcp 81")
    server.shell("muster kubectl create service loadbalancer holder --tcp 81")
    expect("a Service has an address", server, "muster kubectl get service holder", server.address)
    server.shell(f"{AS_TEAM} patch service older --patch 'spec: {{type: LoadBalancer}}'")
    expect("no edit of a team takes it", server, "muster status", "team/older has no address: the Service default/")
    server.shell(f"{AS_TEAM} wait --for condition=Ready --timeout 3m pod/own; muster user revoke ann")
    expect("a revoked team reads nothing", server, f"{AS_TEAM} get pods", "Forbidden", code=1)


def check_pod(server: Machine, worker: Machine) -> None:
    second, inside = "10.0.0.77", in_pod(worker, "own")
    places = [address(worker, "published"), WEB, f"{server.address}:10256", f"{DESK}:5000"]
    require("a pod reaches pods, Services, nodes and the LAN", all(reaches(worker, "own", each) for each in places))
    server.shell(f"ip address add {second}/32 dev eth0")
    worker.shell(f"{inside} ip address add {server.address}/32 dev lo")

    def arrives(source: str, target: str, port: int, machine: Machine) -> bool:
        chain = "add table inet count; add chain inet count in { type filter hook input priority 50; }"
        machine.shell(f"nft '{chain}; add rule inet count in udp dport {port} udp length < 60 counter'")
        worker.shell(f"{inside} curl --silent --max-time 1 --interface {source} tftp://{target}:{port}/a || true")
        return "packets 0 " not in machine.shell("nft list table inet count; nft delete table inet count")

    def require_closed(source: str, target: str, machine: Machine) -> None:
        found = [arrives(source, target, port, machine) for port in (8474, 8473)]
        require(f"as {source}, a pod reaches {target}, but not the tunnel there", found == [True, False])

    require_closed(server.address, worker.address, worker)
    worker.shell(f"{inside} ip address delete {server.address}/32 dev lo")
    for target in server.address, second:
        require_closed(address(worker, "own"), target, server)
    server.shell(f"ip address delete {second}/32 dev eth0")

    policy = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "closed"}}
    spec = {"podSelector": {"matchLabels": {"app": "published"}}}
    server.shell("muster kubectl create -f -", stdin=json.dumps({**policy, "spec": spec}))
    wait_until("a pod that a policy closes", lambda: not reaches(worker, "own", places[0]))
    worker.shell(f"{inside} ip address add {places[0]}/32 dev lo")
    require("a pod cannot send as another one", not arrives(places[0], worker.address, 8474, worker))
    server.shell("muster kubectl delete networkpolicy closed")


def check_local_user(machine: Machine) -> None:
    nobody = "setpriv --reuid 65534 --regid 65534 --clear-groups"
    files = "find /var/lib/muster -type f -o -type s"
    readable = machine.shell(f"{files} | {nobody} sh -c 'while read -r f; do [ ! -r \"$f\" ] || echo \"$f\"; done'")
    require(f"a local user of {machine.name} opens no file of muster {readable}", not readable)
    refused("nor gives a command", machine, f"{nobody} muster --version >/dev/null && {nobody} muster status", "sudo")
    expect("but reaches its pods", machine, f"{nobody} {FETCH} {WEB}", "web")


def check_lan(cluster: Cluster) -> None:
    server, worker = cluster.machines
    curl = f"curl --silent --insecure --output /dev/null --write-out '%{{http_code}}' https://{server.address}"
    answers = {"25000/livez": "200", "25000/v1/status": "403", "6443/api": "401", "10250/pods": "401"}
    for place, code in answers.items():
        expect(f"the LAN gets {code} at {place}", desk, f"{curl}:{place}", code)
    for machine in cluster.machines:
        require_answer(f"the LAN reaches a NodePort of {machine.name}", f"{machine.address}:{NODE_PORT}")
        require_answer("and a LoadBalancer that admits it", f"{machine.address}:8091")
        closed = [f"http://{machine.address}:{port}" for port in (8092, 30092)]
        require("but no port of one that admits others", not any(map(connects, closed)))
    require_answer("it reaches a hostPort", f"{worker.address}:{HOST_PORT}")
    require_answer("and the site", server.address)

    places = unpublished_places(cluster)
    require("its routes lead to no pod, no Service and no DNS", not any(map(connects, places)))
    cluster.type(server, f"muster set pod-firewall.allow=192.0.2.0/24,{DESK}/32")
    wait_until("an admitted network", lambda: all(map(connects, places)))
    cluster.type(server, "muster unset pod-firewall.allow")
    wait_until("a network that is no longer admitted", lambda: not connects(places[0]))


def check_second_address(cluster: Cluster) -> None:
    """The kernel prefers the first address of a link, and the cluster knows only the other one."""
    server, worker = cluster.machines
    server.shell(
        f"""echo 1 >/proc/sys/net/ipv4/conf/eth0/promote_secondaries
        printf 'address %s/24 dev eth0\\n' 'add 10.0.0.78' 'del {server.address}' 'add {server.address}' | ip -batch -
        muster kubectl expose pod published --type NodePort"""
    )
    target = address(worker, "published")
    expect("the server prefers another address", server, f"ip route get {target}", "src 10.0.0.78")
    expect("it reaches the pods of its peer all the same", server, f"{FETCH} {target}/hostname", "published")
    (service,) = objects(server, "services --field-selector metadata.name=published")
    require_answer("and so does its NodePort", f"{server.address}:{service['spec']['ports'][0]['nodePort']}")
    server.shell("ip address del 10.0.0.78/24 dev eth0")


def check_worker(cluster: Cluster, server: Machine, worker: Machine) -> None:
    config = worker.shell("tr '\\0' '\\n' </proc/$(pidof kubelet)/cmdline | grep ^--kubeconfig=").strip()
    worker.shell(f"umask 077; {KUBECTL} {config} config view --raw --flatten >/root/node.conf")
    as_node = f"{KUBECTL} --kubeconfig /root/node.conf --server https://{server.address}:6443"
    server.shell("muster kubectl create secret generic marker")
    expect("a worker reads its own pod", worker, f"{as_node} get pod own --namespace team", "own")
    for words in "get secret marker", "get pods", "label node n1 a=b":
        refused(f"a worker cannot: {words}", worker, f"{as_node} {words}", "orbidden")
    expect("and the cluster's status", worker, "muster status", server.name)
    wait_until("tokens that read no Secrets", lambda: set(worker.shell(ASK_FOR_SECRETS).split()) == {"403"})
    digest = server.shell("sha256sum /var/lib/muster/kubernetes/ca.key").split()[0]
    digests = worker.shell("find /var/lib/muster -type f -size -64k -exec sha256sum {} + || true")
    require("it has its own key, and not the CA's", "node.key" in digests and digest not in digests)
    cluster.type(server, f"muster remove-node {worker.name} --force --reason stolen --yes --timeout 1m")
    expect("a removed node reads nothing", worker, f"{as_node} get node {worker.name}", "cannot impersonate", code=1)


def check_each_party(cluster: Cluster) -> None:
    server, worker = cluster.machines
    check_viewer(server)
    check_secret_flag(cluster, server)
    check_lan(cluster)
    check_second_address(cluster)
    check_team(cluster, server)
    check_reused_name(server)
    check_running_pod(server, worker)
    check_pod(server, worker)
    for machine in cluster.machines:
        check_local_user(machine)
    check_worker(cluster, server, worker)


@pytest.mark.shape(PAIR)
def test_limits_of_each_party(cluster: Cluster) -> None:
    """A viewer, a team, a pod, a local user, the LAN, a worker and a removed node keep to their limits."""
    deploy(cluster)
    require_health(cluster.machines[0])
    check_each_party(cluster)


@pytest.mark.usefixtures("lab")
def test_limits_after_upgrade(package: Path) -> None:
    """So they do in a cluster that the last release has set up. Its site and its pods stay reachable."""
    cluster = Cluster(lambda _: None, PAIR)
    server, worker = cluster.machines
    release = stock_desk()
    machines.up([server.name, worker.name], last_release_package(), have_own_disks=True)
    cluster.form(release)
    cluster.wait_until_whole(server)
    deploy(cluster)
    require_answer("the worker serves the site", worker.address)
    print(f"before: the LAN connects to {list(filter(connects, unpublished_places(cluster)))}")
    print(f"before: to a restricted Service's NodePort: {connects(f'http://{worker.address}:30092')}")
    print(f"before: the worker's tokens get {worker.shell(ASK_FOR_SECRETS)}for all Secrets")
    print(f"before: a team's privileged pod: {server.attempt(PRIVILEGED)[1].strip()}")

    machines.share(package)
    for machine in cluster.machines:
        machine.shell(f"{FIND_LIBRARIES}; apt install --yes /shared/muster.deb; muster status --wait-available")
        require_contact(cluster, f"pods reach one another after the upgrade of {machine.name}")
    wait_until("the defaults", lambda: server.shell("muster get pod-firewall").strip() == "on", seconds=600, pause=2)
    expect("health names the worker", server, "muster health", f"lets {worker.name} read every Secret", code=1)
    require_answer("which still serves the site", worker.address)
    alerts = json.loads(server.shell("muster status -o json"))["alerts"]
    (fix,) = (alert["fix"] for alert in alerts if alert["condition"] == "ingress-workers")
    wait_until("the end of the upgrade's rollouts", lambda: server.shell(fix), seconds=600, pause=5)
    require_health(server)
    check_each_party(cluster)


@pytest.mark.shape(PAIR)
def test_users(cluster: Cluster) -> None:
    """A kubeconfig has the rights of its role until it is revoked, and nobody else has any."""
    server, worker = cluster.machines[0], cluster.worker
    worker.shell("umask 077; cat >/root/user.conf", stdin=server.shell("muster user add reader --role view"))
    kubectl = "/media/kubernetes/kubectl --kubeconfig /root/user.conf"
    expect("the role view reads pods", worker, f"{kubectl} get pods", "web")
    expect("but no Secrets", worker, f"{kubectl} get secrets", "Forbidden", code=1)
    expect("which is audited", server, "cat /var/lib/muster/components/audit/audit.log", "muster:user:reader")
    cluster.type(server, "muster user revoke reader")
    expect("a revoked user reads nothing", worker, f"{kubectl} get pods", "Forbidden", code=1)
    curl = f"curl --silent --insecure https://{server.address}:6443"
    expect("anybody may ask for readiness", worker, f"{curl}/readyz", "ok")
    expect("but for nothing else", worker, f"{curl}/version", "Unauthorized")
