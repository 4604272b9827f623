"""Steps that change or restart Kubernetes."""

import os
from pathlib import Path

import mirror
from machines import binaries, wait_until

from support.walk.console import KILLED, ask
from support.walk.deck import step
from support.walk.world import REFUSED, TIMED_OUT, World

FLAGS = ["kubelet.max-pods", "kube-apiserver.max-requests-inflight", "kube-scheduler.kube-api-burst"]
COMPONENTS = ["containerd", "kubelet", "kube-proxy", "coredns", "kube-apiserver", "kube-controller-manager"]


def any_setting(world: World) -> str:
    return f"{world.random.choice(FLAGS)}={world.random.randrange(200, 400)}"


def make_backup_key(world: World) -> None:
    key = "/var/lib/muster/backup.key"
    world.server().shell(f"[ -e {key} ] || (umask 077; head -c 32 /dev/urandom | base64 >{key})")


@step("set", "unset", copies=2)
def set_flag(world: World) -> None:
    """A flag is set on all nodes, or set and unset."""
    setting = any_setting(world)
    world.type(world.server(), f"muster set {setting}")
    if world.random.random() < 0.5:
        world.type(world.server(), f"muster unset {setting.partition('=')[0]}")


@step("set")
def set_bad_flag(world: World) -> None:
    """A flag with which the API server does not start is taken back."""
    world.type(world.server(), "muster set kube-apiserver.enable-admission-plugins=Nonsense", allow=[1])


@step("set", "unset")
def set_network(world: World) -> None:
    """The pods' network goes into the tunnel, and back to what the cluster began with."""
    world.type(world.server(), "muster set network=tunnel")
    world.type(world.server(), "muster unset network")


@step("disable", "enable")
def toggle_add_on(world: World) -> None:
    """An add-on is turned off and on."""
    add_on = world.random.choice(["dns", "hostpath-storage"])
    world.type(world.server(), f"muster disable {add_on}")
    world.type(world.server(), f"muster enable {add_on}")


@step("set", "rollout")
def interrupt_rollout(world: World) -> None:
    """A rollout is paused, and then resumed or aborted."""
    server, action = world.server(), world.random.choice(["resume", "abort"])
    world.type(server, f"muster set {any_setting(world)}", allow=[KILLED], limit=3)
    if world.type(server, "muster rollout pause", allow=[1, *REFUSED]).code == 0:
        world.endure(5)
        world.type(server, f"muster rollout {action}", allow=[1, *REFUSED])


@step("restart")
def restart_everywhere(world: World) -> None:
    """A component restarts on all nodes."""
    world.type(world.server(), f"muster restart --all {world.random.choice(COMPONENTS)}")


@step("kubernetes restart", copies=2)
def restart_components(world: World) -> None:
    """All components of a node restart."""
    world.type(world.random.choice(world.nodes), "muster kubernetes restart")


@step("kubernetes stop", "kubernetes start")
def stop_components(world: World) -> None:
    """The components of a node are stopped, and its pods go on."""
    world.type(world.random.choice(world.nodes), "muster kubernetes stop")
    world.endure(10)


@step("reboot")
def reboot(world: World) -> None:
    """All machines reboot."""
    # The command ends with its own machine.
    world.type(world.server(), "muster reboot --all", allow=[1, TIMED_OUT, KILLED, 128 + 15])
    wait_until("the end of the reboots", lambda: has_rollout_ended(world), seconds=900, pause=2)


def has_rollout_ended(world: World) -> bool:
    world.look()
    status = ask(world.server(), "muster status --consistent --format json")
    return status.code == 0 and ('"rollout"' not in status.text or "paused" in status.text)


@step("upgrade")
def upgrade(world: World) -> None:
    """All nodes get the release in $KUBERNETES_UPGRADE, or else the one that they have."""
    release = mirror.add_release(Path(os.environ.get("KUBERNETES_UPGRADE") or binaries()))
    make_backup_key(world)
    world.attempt(world.server(), f"muster upgrade {release}")


@step("kubernetes upgrade")
def upgrade_one_node(world: World) -> None:
    """One node is told to run the programs in a folder."""
    world.attempt(world.random.choice(world.nodes), "muster kubernetes upgrade --from /media/kubernetes")


@step("kubernetes rotate-secrets-key")
def rotate_secrets_key(world: World) -> None:
    """The Secrets get a new key."""
    world.type(world.server(), "muster kubernetes rotate-secrets-key")
    world.type(world.server(), "muster kubectl get secret greeting")


@step("kubernetes rotate-ca")
def rotate_ca(world: World) -> None:
    """The CA is replaced, and the previous one retired."""
    if world.attempt(world.server(), "muster kubernetes rotate-ca"):
        world.type(world.server(), "muster kubernetes rotate-ca --finish")


@step("kubectl", copies=2)
def redeploy(world: World) -> None:
    """The application's owner restarts a part of it."""
    part = world.random.choice(["web", "writer"])
    if part == "writer":
        world.interrupted.add(part)
    world.type(world.server(), f"muster kubectl rollout restart deployment/{part}")
    world.type(world.server(), f"muster kubectl rollout status deployment/{part} --timeout 3m")


@step(copies=3)
def restart_agent(world: World) -> None:
    """An agent restarts, as when its package is upgraded."""
    machine = world.random.choice(world.members())
    world.type(machine, "systemctl restart muster")
    world.type(machine, "muster status --wait-available")


@step(copies=2)
def stop_agent(world: World) -> None:
    """An agent is stopped for a while. No pod may notice."""
    world.type(world.random.choice(world.members()), "systemctl stop muster")
    world.endure(20)
