"""Changes that go from node to node, under constant requests."""

import contextlib
import json
import os
import re
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import mirror
from checks import expect
from cluster import FULL, PAIR, SERVERS, Cluster, objects
from machines import LabError, Machine, wait_until
from scenes import scene
from traffic import Traffic


@contextlib.contextmanager
def requests(cluster: Cluster, may_fail: bool) -> Iterator[None]:
    """Calls the API through the worker's proxy meanwhile, and through the Service from its pod."""
    traffic = Traffic(cluster.workers, cluster.machines[0])
    try:
        yield
    finally:
        calls = [each for each in traffic.stop() if each.kind in (["proxy"] if may_fail else ["proxy", "service"])]
    failed = [each for each in calls if each.error]
    print(f"  {len(failed)} of {len(calls)} API calls failed")
    if not calls or (failed and not may_fail):
        raise LabError(f"no call may fail: {failed[:5]}")


def state(cluster: Cluster) -> tuple[str, str]:
    """Returns the leader's name, and the sentence about the rollout; an empty one if none is under way."""
    for server in cluster.servers:
        with contextlib.suppress(LabError):
            status = json.loads(server.shell("muster status --format json"))
            if status["confirmed"]:
                return status["leader"], status.get("rollout", "")
    raise LabError("no leader answers")


def kill_leader_at_each_step(cluster: Cluster, command: str, is_done: Callable[[], bool]) -> None:
    cluster.servers[0].shell(f"systemd-run --quiet --collect {command}")
    seen: list[str] = []

    def has_ended() -> bool:
        leader, sentence = state(cluster)
        if "paused" in sentence or "taken back" in sentence:
            raise RuntimeError(sentence)
        step = "".join(re.findall(r"\((.*)\)", sentence)[:1])
        if step and seen[-1:] != [step]:
            seen.append(step)
            print(f"  {time.strftime('%T')} {step}; the leader {leader} is killed")
            Machine(leader).shell("systemctl kill --signal KILL --kill-whom main muster")
        return bool(seen) and not sentence and is_done()

    wait_until("the end of the rollout", has_ended, seconds=1800, pause=0.5)


def require_uncordoned(cluster: Cluster) -> None:
    wait_until(
        "Nodes that take pods",
        lambda: not any(node["spec"].get("unschedulable") for node in objects(cluster.machines[0], "nodes")),
    )


@scene(FULL)
def settings(cluster: Cluster) -> None:
    """Flags change on all nodes, and one that does not work is taken back. No API call fails."""
    server = cluster.machines[1]
    with requests(cluster, may_fail=False):
        cluster.type(server, "muster set kubelet.max-pods=200 kube-apiserver.event-ttl=2h")
        said = cluster.type(server, "(muster set kube-apiserver.enable-admission-plugins=Nonsense || true)")
        if "taken back" not in said or "Nonsense" not in said:
            raise LabError(f"the command does not say why it failed: {said}")
    pods = "muster kubectl get nodes --output jsonpath='{.items[*].status.capacity.pods}'"
    expect("every kubelet has the flag", server, pods, "200 200 200 200")
    expect("the log has it", server, "muster get kubelet.max-pods", "200")
    cluster.wait_until_whole(server)


@scene(FULL)
def upgrade(cluster: Cluster) -> None:
    """All nodes get the release in $KUBERNETES_UPGRADE, and the leader is killed at each step."""
    if "KUBERNETES_UPGRADE" not in os.environ:
        raise LabError("name the folder with a newer release in KUBERNETES_UPGRADE")
    server, release = cluster.machines[0], mirror.add_release(Path(os.environ["KUBERNETES_UPGRADE"]))
    server.shell("umask 077; head -c 32 /dev/urandom | base64 >/var/lib/muster/backup.key")
    with requests(cluster, may_fail=True):
        kill_leader_at_each_step(cluster, f"muster upgrade {release.rpartition('.')[0]}", lambda: True)
    for machine in cluster.machines:
        running = machine.shell("systemctl show --property ExecStart --value 'muster-*'")
        if set(re.findall(r"/programs/([\d.]+)-", running)) != {release}:
            raise LabError(f"{machine.name} runs old programs: {running}")
    versions = "muster kubectl get nodes --output jsonpath='{.items[*].status.nodeInfo.kubeletVersion}'"
    expect("every Node has the release", server, versions, " ".join([f"v{release}"] * 4))
    expect("a backup was taken", server, "ls /var/lib/muster/archive", ".backup")
    require_uncordoned(cluster)
    cluster.wait_until_whole(server)


@scene(FULL)
def rotate_key(cluster: Cluster) -> None:
    """1,000 Secrets get a new key, and the leader is killed at each step. No file has them in the clear."""
    server, known = cluster.machines[0], "known-" + os.urandom(8).hex()
    items = [
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": f"s{number}"}, "stringData": {"a": known}}
        for number in range(1000)
    ]
    listing = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
    server.shell("muster kubectl create --validate=false -f -", stdin=listing)
    old = server.shell("muster get secrets.key")

    def has_new_key() -> bool:
        values = json.loads(server.shell("muster get --output json"))["settings"]
        return values["secrets.key"] != old.strip() and "secrets.previous-key" not in values

    with requests(cluster, may_fail=True):
        kill_leader_at_each_step(cluster, "muster kubernetes rotate-secrets-key", has_new_key)
    cluster.wait_until_whole(server)
    name = "muster-" + server.shell("muster get secrets.key")[7:23]
    server.shell("muster datastore export /root/objects")
    keys = server.shell("grep --text --only-matching 'secretbox:v1:muster-[0-9a-f]*' /root/objects").split()
    if keys != [f"secretbox:v1:{name}"] * 1000:
        raise LabError(f"the export has {len(keys)} Secrets, with the keys {set(keys)}")
    for machine in cluster.servers:
        if len(objects(machine, "secrets")) != 1000:
            raise LabError(f"{machine.name} does not read all Secrets")
    for machine in cluster.machines:
        search = f"grep --recursive --files-with-matches --devices skip {known} /var/lib/muster /root || true"
        if files := machine.shell(search):
            raise LabError(f"a Secret is in the clear on {machine.name}: {files}")


@scene(SERVERS)
def import_with_old_key(cluster: Cluster) -> None:
    """An export from before a new key is imported, and its Secrets come back with the key that it named."""
    server = cluster.machines[0]
    server.shell("muster kubectl create secret generic exported --from-literal a=b")
    key = "/var/lib/muster/kubernetes/files/" + server.shell("muster get secrets.key").strip()[7:]
    expect("the export names its key", server, "muster datastore export /root/old", key)
    cluster.type(server, "muster kubernetes rotate-secrets-key")
    for machine in cluster.servers:
        machine.shell("muster kubernetes stop")
    expect("the import names the key that it lacks", server, "muster datastore import /root/old --force", key[-64:-48])
    for machine in cluster.servers:
        machine.shell("systemd-run --quiet --collect muster kubernetes start")
    for machine in cluster.servers:
        machine.shell("until muster kubernetes status | grep -q 'kube-apiserver *failing'; do sleep 2; done")
    cluster.type(server, f"muster set secrets.previous-key={key}")
    expect("the Secret is back", server, "muster kubectl get secret exported", "exported")
    cluster.wait_until_whole(server)


@scene(PAIR)
def users(cluster: Cluster) -> None:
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


@scene(PAIR)
def drain(cluster: Cluster) -> None:
    """A node in maintenance is drained, and takes pods again afterwards."""
    server, node = cluster.machines[0], "muster kubectl get node n4"
    cluster.type(server, "muster maintenance enter n4 --drain")
    expect("it is cordoned", server, node, "SchedulingDisabled")
    cluster.type(server, "muster maintenance exit n4")
    require_uncordoned(cluster)
    cluster.wait_until_whole(server)


@scene(FULL)
def reboot(cluster: Cluster) -> None:
    """All machines reboot, each once, and never two at a time."""
    cluster.servers[2].shell("systemd-run --quiet --collect muster reboot --all")
    rebooted: list[str] = []

    def has_ended() -> bool:
        off = [machine for machine in cluster.machines if not machine.pid]
        if len(off) > 1:
            raise RuntimeError("two machines are off")
        # A machine of the lab only ends when it reboots.
        for machine in off:
            rebooted.append(machine.name)
            machine.power_off()
            machine.boot()
        sentence = state(cluster)[1]
        if "paused" in sentence:
            raise RuntimeError(sentence)
        return bool(rebooted) and not sentence

    wait_until("the end of the reboots", has_ended, seconds=1200, pause=1)
    if rebooted != [machine.name for machine in cluster.machines]:
        raise LabError(f"these rebooted: {rebooted}")
    require_uncordoned(cluster)
    cluster.wait_until_whole(cluster.machines[0])
