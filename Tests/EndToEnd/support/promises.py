"""What the README promises for an application's data and network, on the cluster of "First application"."""

import json
import time
from pathlib import Path

import bare
import machines
from authority import authority, visit
from bucket import BUCKET, CREDENTIALS, TARGET
from cluster import SERVERS, Cluster, objects, ready_condition
from machines import Machine, wait_until, write

from support import bank, rollouts, shop
from support.checks import expect, require
from support.history import delete_namespace, now
from support.page import Command
from support.pods import pod
from support.reader import printed, section

ADDRESS = "10.0.0.200"
SITE = "shop.example.org"
EXAMPLE_TARGET = "s3:https://s3.example/bucket"
POLICY = """
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: friends}
spec:
  podSelector: {matchLabels: {app: db}}
  ingress: [{from: [{podSelector: {}}, {namespaceSelector: {}, podSelector: {matchLabels: {app: friend}}}]}]
"""
# The namespace of the clients. Its name sorts after `shop`, so its pods would win a clash of identities.
KUBECTL = "muster kubectl --namespace visitors"


def type_at_home(machine: Machine, line: str, answer: str = "") -> None:
    """Types a line of the manual in root's home, with the lab's bucket in place of the example."""
    line = line.strip().replace(EXAMPLE_TARGET, TARGET)
    print(f"{machine.name}$ {line}\n{machine.shell(f'cd; {line} 2>&1', stdin=answer)}", end="", flush=True)


def reboot(server: Machine) -> None:
    orders = shop.orders(server)
    rollouts.reboot_all(Cluster(show=lambda _: None, shape=SERVERS))
    shop.require_orders("the database outlasts a reboot of all machines", server, orders)
    log = server.shell(f"{shop.IN_DATABASE} cat /data/log")
    require("it was stopped with its image's signal", "received fast shutdown request" in log)


def restore(server: Machine) -> None:
    orders = shop.orders(server)
    BUCKET.offer(server)
    type_at_home(server, printed("Tasks/Backups", "Set up scheduled backups", "muster set backup.to="))
    shop.ask(server, "drop table orders")
    type_at_home(server, f"muster volume restore {shop.CLAIM}")
    shop.require_orders("a restore brings a dropped table back", server, orders)


def move(server: Machine) -> None:
    orders = shop.orders(server)
    type_at_home(server, f"muster volume move {shop.CLAIM} n2")
    shop.require_orders("a move keeps the data", server, orders)
    require("the database runs on n2", bank.folder(server, shop.CLAIM)[0].name == "n2")


def undo(server: Machine) -> None:
    service = "get service web --namespace shop --output jsonpath={.spec.clusterIP}"
    orders, address, before = shop.orders(server), shop.address(server), now()
    delete_namespace(server, "shop")
    expect("history has the deletion and its author", server, "muster history ns/shop", "deleted", "muster-admin")
    expect("kubectl shows the past", server, f"muster kubectl --at {before} {service}", address)
    type_at_home(server, "muster undo namespace/shop", answer="yes\n")
    shop.require_orders("an undo brings the namespace back with its data", server, orders)
    expect("and with its address", server, f"muster kubectl {service}", address)


def reaches(server: Machine, client: str) -> bool:
    """Whether a pod gets the page of the database's sidecar by the Service's name."""
    fetch = "/busybox timeout 3 /busybox wget -qO- db.shop.svc.cluster.local:9187 || true"
    return server.shell(f"{KUBECTL} exec {client} -- /busybox sh -c '{fetch}'") == "metrics\n"


def forbid(server: Machine) -> None:
    create = f"{KUBECTL} create --validate=false -f -"
    server.shell("muster kubectl create namespace visitors")
    wait_until("its account", lambda: objects(server, "serviceaccounts --namespace visitors"), pause=1)
    server.shell(create, stdin="".join(json.dumps(pod(name, name, server.name)) for name in ("friend", "stranger")))
    wait_until("a connection without a policy", lambda: reaches(server, "stranger"), pause=1)
    server.shell(f"{shop.KUBECTL} create --validate=false -f -", stdin=POLICY)
    wait_until("the policy", lambda: not reaches(server, "stranger") and reaches(server, "friend"), pause=1)
    print("holds: a NetworkPolicy forbids one connection, and allows another")

    (guarded,) = objects(server, "pods --namespace shop --selector app=db")
    impostor = pod("impostor", "impostor", guarded["spec"]["nodeName"])
    impostor["metadata"]["annotations"] = {"kubernetes.io/config.mirror": guarded["metadata"]["uid"]}
    # Otherwise the kubelet deletes it.
    impostor["metadata"]["finalizers"] = ["lab.example/keep"]
    # Once the node knows the later pod, it knows the impostor, too.
    server.shell(create, stdin=json.dumps(impostor) + json.dumps(pod("later", "friend", server.name)))
    wait_until("the later pod's connection", lambda: reaches(server, "later"), pause=1)
    require("a pod's annotation lifts no policy of another namespace", not reaches(server, "stranger"))


def renew(server: Machine) -> None:
    """Two certificates are signed again with a shorter life. Only the one that ends soon may be replaced."""
    folder, authority = "/var/lib/muster/components/cluster", "/var/lib/muster/kubernetes/ca"
    ending, lasting = f"{folder}/scheduler.pem", f"{folder}/controller-manager.pem"
    for file, days in (lasting, 200), (ending, 30):
        request = f"openssl x509 -x509toreq -copy_extensions copy -in {file} -key {file}"
        sign = f"{request} | openssl x509 -req -copy_extensions copy"
        sign += f" -CA {authority}.crt -CAkey {authority}.key -days {days}"
        server.shell(f"umask 077; ({sign}; sed -n '/BEGIN.*KEY/,$p' {file}) >{file}.short; mv {file}.short {file}")
    server.shell("systemctl restart muster")
    outlasts = f"openssl x509 -checkend {300 * 86400} -in"
    expect("a certificate near its end is renewed", server, f"{outlasts} {ending}", "will not expire")
    expect("one with time left stays", server, f"{outlasts} {lasting}", "will expire", code=1)


def repair(server: Machine) -> None:
    """The agent has been restarted, so it knows its network only from the output of `ip`."""
    server.shell("ip route flush proto 77")
    expect("deleted routes come back", server, "ip route show proto 77", "10.244.1.0/24", "10.244.2.0/24")
    wait_until("DNS and a connection after the agent's restart", lambda: reaches(server, "friend"), pause=1)
    expect("the cluster is healthy", server, "muster health")


def lose_all(server: Machine, package: Path) -> Cluster:
    """Restores the cluster on three new machines, with the key of another server than the one that made it."""
    orders = shop.orders(server)
    server.shell("muster backup")
    key = Machine("n3").shell("cat /var/lib/muster/backup.key")
    for machine in machines.machines():
        machine.scrap()
    cluster = Cluster(show=lambda _: None, shape=SERVERS)
    bare.add([machine.name for machine in cluster.machines], package)
    for machine in cluster.machines:
        machine.install()
    write(server.path("/root/backup.key"), key)
    write(server.path("/root/s3.env"), CREDENTIALS)
    for step in section("Tasks/Restore", "Restore the whole cluster")[:2]:
        assert isinstance(step, Command)
        type_at_home(server, step.text)
    server.shell("muster status --wait-ready --timeout 4m")
    for machine in cluster.machines[1:]:
        cluster.join(machine, "--timeout 4m")
    shop.require_orders("the data is back after the loss of all machines", server, orders)
    expect("so is the imported image", server, "muster ctr images list --quiet", "localhost/web:1")
    return cluster


def require_own_ingress(machine: Machine) -> None:
    """The floating address leads to one machine at a time, so a client in each machine's network asks its pod."""
    own = f"--selector app.kubernetes.io/name=muster-ingress --field-selector spec.nodeName={machine.name}"

    def serves() -> bool:
        return any(
            "Hello from web-" in fetch(each["status"]["podIP"])
            for each in objects(machine, f"pods --namespace kube-system {own}")
            if ready_condition(each).get("status") == "True"
        )

    def fetch(address: str) -> str:
        command = visit(SITE, address=address, port=8443)
        return machines.run("nsenter", f"--target={machine.pid}", "--net", "sh", "-c", command)

    wait_until(f"the page from the ingress of {machine.name}", serves, seconds=300, pause=3)


def serve_https(cluster: Cluster) -> None:
    server = cluster.machines[0]
    server.shell("muster status --wait-available --timeout 4m")
    with authority(cluster, lifetime=90 * 86400, address=ADDRESS):
        server.shell("muster set acme.email=me@example.org")
        server.shell(f"muster kubectl create ingress shop --rule '{SITE}/*=web:80,tls=shop-tls'")
        for machine in cluster.machines:
            require_own_ingress(machine)
        expect("the cluster is healthy", server, "muster health")
        page = visit(SITE, address=ADDRESS)
        expect("a client that trusts only the authority gets the page", Machine("desk"), page, "Hello from web-")
    print(f"holds: three machines serve a page over HTTPS at {SITE}, with a certificate that muster ordered")


def check(package: Path) -> None:
    server = Machine("n1")
    expect("the cluster is healthy", server, "muster health")
    for step in reboot, restore, move, undo, forbid, renew, repair:
        print(time.strftime("%T"), step.__name__, flush=True)
        step(server)
    print(time.strftime("%T"), "all machines are lost", flush=True)
    cluster = lose_all(server, package)
    print(time.strftime("%T"), "HTTPS", flush=True)
    serve_https(cluster)
