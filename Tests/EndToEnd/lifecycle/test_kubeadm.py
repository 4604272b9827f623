"""The manual's steps for kubeadm, with muster in place of etcd."""

import re
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pytest
from machines import wait_until, write
from support import kubeadm
from support.checks import require
from support.kubeadm import KUBECTL
from support.page import INVITATION
from support.reader import printed

code = partial(printed, "Tasks/OtherDistributions", "kubeadm")


@pytest.mark.usefixtures("lab")
def test_kubeadm_steps(package: Path) -> None:
    """Three servers of kubeadm run on muster's datastore and proxy, and take writes after the loss of the first."""
    first, *others = servers = kubeadm.up(["n1", "n2", "n3"], package)
    first.shell(code("sudo kubeadm"))
    for server in servers:
        write(server.path(code("/var/lib")), code("apiserver-endpoint").replace(first.address, server.address))
        server.shell(code("systemctl"))
    for server in others:
        invitation = INVITATION.findall(first.shell("muster add-node --format short"))[0]
        server.shell("muster join -", stdin=invitation)
    for server in servers:
        server.shell(code("muster datastore credentials"))
    write(first.path("/root/FILE"), code("apiVersion"))
    said = first.shell(f"cd; {code('kubeadm init')}").replace("\\\n", "")
    (join,) = re.findall(r"kubeadm join .*--control-plane.*", said)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda server: server.shell(join), others))
    kubeadm.require_nodes(first, servers)
    require("no etcd runs", not any(server.path("/etc/kubernetes/manifests/etcd.yaml").exists() for server in servers))
    kubeadm.run_pod(others[0], "tool", others[1])

    first.power_off()
    label = f"{KUBECTL} label --overwrite pod tool written=later"
    wait_until("a write without the first server", lambda: others[0].shell(label), pause=1)
    print("holds: the others take writes")
