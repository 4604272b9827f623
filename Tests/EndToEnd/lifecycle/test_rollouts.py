"""Changes that go from node to node, under constant requests."""

import os
import re
import time
from collections.abc import Callable
from pathlib import Path

import mirror
import pytest
from cluster import FULL, PAIR, TWO_WORKERS, Cluster, objects
from machines import binaries, wait_until
from support import receiver
from support.checks import expect, refused, require
from support.rollouts import kill_leader_at_each_step, reboot, reboot_all, requests


def require_uncordoned(cluster: Cluster) -> None:
    wait_until(
        "Nodes that take pods",
        lambda: not any(node["spec"].get("unschedulable") for node in objects(cluster.machines[0], "nodes")),
    )


@pytest.mark.shape(FULL)
def test_settings(cluster: Cluster) -> None:
    """Flags change on all nodes, and one that does not work is taken back. No API call fails."""
    server = cluster.machines[1]
    with requests(cluster, may_fail=False):
        cluster.type(server, "muster set kubelet.max-pods=200 kube-apiserver.event-ttl=2h")
        said = cluster.type(server, "(muster set kube-apiserver.enable-admission-plugins=Nonsense || true)")
        assert "taken back" in said and "Nonsense" in said, f"the command does not say why it failed: {said}"
    pods = "muster kubectl get nodes --output jsonpath='{.items[*].status.capacity.pods}'"
    expect("every kubelet has the flag", server, pods, "200 200 200 200")
    expect("the log has it", server, "muster get kubelet.max-pods", "200")
    cluster.wait_until_whole(server)


@pytest.fixture
def previous_kubernetes(install: Callable[..., str], lab_session: None, monkeypatch: pytest.MonkeyPatch) -> None:
    """The cluster begins one release before the lab's, unless the caller has named a release to upgrade to."""
    if "KUBERNETES_UPGRADE" not in os.environ:
        monkeypatch.setenv("KUBERNETES_UPGRADE", str(binaries()))
        monkeypatch.setenv("KUBERNETES_BINARIES", install("install", "--previous").splitlines()[-1])


@pytest.mark.usefixtures("previous_kubernetes")
@pytest.mark.shape(FULL)
def test_kubernetes_upgrade(cluster: Cluster) -> None:
    """All nodes get the release in $KUBERNETES_UPGRADE, and the leader is killed at each step."""
    server, release = cluster.machines[0], mirror.add_release(Path(os.environ["KUBERNETES_UPGRADE"]))
    server.shell("umask 077; head -c 32 /dev/urandom | base64 >/var/lib/muster/backup.key")
    with requests(cluster, may_fail=True):
        kill_leader_at_each_step(cluster, f"muster upgrade {release.rpartition('.')[0]}", lambda: True)
    for machine in cluster.machines:
        running = machine.shell("systemctl show --property ExecStart --value 'muster-*'")
        assert set(re.findall(r"/programs/([\d.]+)-", running)) == {release}, (
            f"{machine.name} runs old programs: {running}"
        )
    versions = "muster kubectl get nodes --output jsonpath='{.items[*].status.nodeInfo.kubeletVersion}'"
    expect("every Node has the release", server, versions, " ".join([f"v{release}"] * 4))
    expect("a backup was taken", server, "ls /var/lib/muster/archive", ".backup")
    require_uncordoned(cluster)
    cluster.wait_until_whole(server)


@pytest.mark.shape(PAIR)
def test_drain(cluster: Cluster) -> None:
    """A node in maintenance is drained, and takes pods again afterwards."""
    server, node = cluster.machines[0], "muster kubectl get node n4"
    cluster.type(server, "muster maintenance enter n4 --drain")
    expect("it is cordoned", server, node, "SchedulingDisabled")
    cluster.type(server, "muster maintenance exit n4")
    require_uncordoned(cluster)
    cluster.wait_until_whole(server)


@pytest.mark.shape(FULL)
def test_reboot(cluster: Cluster) -> None:
    """All machines reboot, each once, and never two at a time. The owner gets no message."""
    server, phone = cluster.machines[0], receiver.Receiver()
    try:
        cluster.type(server, f"muster set {receiver.SETTINGS}")
        reboot_all(cluster)
        require_uncordoned(cluster)
        cluster.wait_until_whole(server)
        whole = time.monotonic()
        # By then, a message about the last reboot would have come.
        wait_until("a ping after a minute", lambda: phone.pings[-1] > whole + 60, pause=1)
        titles = [message.title for message in phone.messages]
        require(f"no message has come: {titles}", not titles)
        cluster.type(server, "muster unset notify.to notify.ping")
    finally:
        phone.stop()


@pytest.mark.shape(TWO_WORKERS)
def test_reboot_of_some(cluster: Cluster) -> None:
    """Only the named machine reboots, or those that ask for it. The one on which it is typed comes last."""
    server, patching = cluster.machines[0], "--all --if-required"
    expect("none asks for a reboot", server, f"muster reboot {patching}", "unchanged")
    refused("a misspelt name reboots nothing", server, "muster reboot n2 n9", "n9")
    require("only n2 reboots", reboot(cluster, server, "n2") == ["n2"])
    cluster.wait_until_whole(server)

    for machine in server, cluster.worker:
        machine.shell("touch /run/reboot-required")
    require("n4 reboots, and then n1", reboot(cluster, server, patching) == ["n4", "n1"])
    require_uncordoned(cluster)
    cluster.wait_until_whole(server)
    expect("none asks for another one", server, f"muster reboot {patching}", "unchanged")
