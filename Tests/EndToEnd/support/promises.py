"""What the README promises for an application's data and network, on the cluster of "First application"."""

import json
import time
from pathlib import Path

import bare
import machines
from authority import authority, visit
from cluster import Cluster, Shape, objects, ready_condition
from machines import Machine, wait_until, write

from support import bank, notes
from support.checks import expect, require
from support.history import delete_namespace, now
from support.pods import pod

ADDRESS = "10.0.0.200"
SITE = "shop.example.org"
POLICY = """
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: friends}
spec:
  podSelector: {}
  ingress: [{from: [{namespaceSelector: {}, podSelector: {matchLabels: {app: friend}}}]}]
"""
# The namespace of the clients. Its name sorts after `notes`, so its pods would win a clash of identities.
KUBECTL = "muster kubectl --namespace visitors"


def restore(server: Machine) -> None:
    notes.deploy(server, "saved")
    notes.begin_backups(server)
    notes.write(server, "spoiled")
    server.shell(f"muster volume restore {notes.CLAIM}")
    notes.require("a restore brings the saved data back", server, "saved")


def move(server: Machine) -> None:
    notes.write(server, "moved")
    target = "n3" if bank.folder(server, notes.CLAIM)[0].name == "n2" else "n2"
    server.shell(f"muster volume move {notes.CLAIM} {target}")
    notes.require("a move keeps the data", server, "moved")
    nodes = [each["spec"]["nodeName"] for each in objects(server, "pods --namespace notes")]
    require(f"the pod runs on {target}", nodes == [target])


def undo(server: Machine) -> None:
    service = "get service notes --namespace notes --output jsonpath={.spec.clusterIP}"
    address, before = server.shell(f"muster kubectl {service}"), now()
    delete_namespace(server, "notes")
    expect("history has the deletion and its author", server, "muster history ns/notes", "deleted", "muster-admin")
    expect("kubectl shows the past", server, f"muster kubectl --at {before} {service}", address)
    server.shell("muster undo namespace/notes --yes")
    notes.require("an undo brings the namespace back with its data", server, "moved")
    expect("and with its address", server, f"muster kubectl {service}", address)


def reaches(server: Machine, client: str) -> bool:
    """Whether a pod gets the note by the Service's name."""
    fetch = "/busybox timeout 3 /busybox wget -qO- notes.notes.svc.cluster.local/note || true"
    return server.shell(f"{KUBECTL} exec {client} -- /busybox sh -c '{fetch}'") == "moved\n"


def forbid(server: Machine) -> None:
    create = f"{KUBECTL} create --validate=false -f -"
    server.shell("muster kubectl create namespace visitors")
    wait_until("its account", lambda: objects(server, "serviceaccounts --namespace visitors"), pause=1)
    server.shell(create, stdin="".join(json.dumps(pod(name, name, server.name)) for name in ("friend", "stranger")))
    wait_until("a connection without a policy", lambda: reaches(server, "stranger"), pause=1)
    server.shell(f"{notes.KUBECTL} create --validate=false -f -", stdin=POLICY)
    wait_until("the policy", lambda: not reaches(server, "stranger") and reaches(server, "friend"), pause=1)
    print("holds: a NetworkPolicy forbids one connection, and allows another")

    (guarded,) = objects(server, "pods --namespace notes")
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


def lose_all(server: Machine, package: Path) -> Machine:
    """Returns the new machine on which the cluster is restored."""
    notes.write(server, "last")
    server.shell("muster backup")
    key = server.shell("cat /var/lib/muster/backup.key")
    replacement, _ = bank.folder(server, notes.CLAIM)
    for machine in machines.machines():
        machine.scrap()
    bare.add([replacement.name], package)
    write(replacement.path("/root/backup.key"), key)
    replacement.install()
    replacement.shell(f"muster restore {notes.TARGET} --name {replacement.name} --key-file /root/backup.key")
    replacement.shell("systemctl enable --now muster")
    notes.require("the data is back after the loss of all machines", replacement, "last")
    expect("so is the imported image", replacement, "muster ctr images list --quiet", "localhost/web:1")
    return replacement


def regrow(restored: Machine, package: Path) -> Cluster:
    """Two new machines join the restored one."""
    names = [name for name in ("n1", "n2", "n3") if name != restored.name]
    cluster = Cluster(show=lambda _: None, shape=Shape(servers=(restored.name, *names)))
    bare.add(names, package)
    for machine in cluster.machines[1:]:
        machine.install()
        cluster.join(machine, "--timeout 4m")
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
    for step in restore, move, undo, forbid, renew, repair:
        print(time.strftime("%T"), step.__name__, flush=True)
        step(server)
    print(time.strftime("%T"), "all machines are lost", flush=True)
    restored = lose_all(server, package)
    print(time.strftime("%T"), "two machines join", flush=True)
    cluster = regrow(restored, package)
    print(time.strftime("%T"), "HTTPS", flush=True)
    serve_https(cluster)
