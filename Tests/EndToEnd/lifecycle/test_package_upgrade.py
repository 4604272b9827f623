"""A cluster of an earlier release gets a new package node by node, as the manual's page Upgrades says.

It runs an application with a volume and a LoadBalancer, and none of its requests fails. Afterwards every agent
runs the new version, no pod or container has restarted, the address serves, the data is there, and a backup of
the earlier release restores.
"""

import secrets
from pathlib import Path

import machines
import pytest
from cluster import Cluster, stock_desk
from machines import FIND_LIBRARIES, Machine
from support import notes
from support.addresses import balanced, ingress
from support.checks import expect, require
from support.packages import last_release_package, version_of
from support.upgrades import application_serves, containers, expect_version

ADDRESS = "10.0.0.200"


def expect_page() -> None:
    expect(f"{ADDRESS} serves", Machine("desk"), f"curl --silent --show-error --max-time 2 {ADDRESS}", "web\n")


def deploy(cluster: Cluster) -> None:
    """Gives the web application a floating address, and saves a volume that changes afterwards."""
    first = cluster.machines[0]
    cluster.wait_until_whole(first)
    first.shell(f"muster set load-balancer-pool={ADDRESS}")
    notes.deploy(first, "saved")
    notes.begin_backups(first)
    notes.write(first, "unsaved")
    first.shell("muster kubectl create --validate=false -f -", stdin=balanced("public", 80))
    expect_page()


def upgrade(cluster: Cluster, package: Path) -> None:
    first = cluster.machines[0]
    first.shell("muster backup /root/before-upgrade.backup --key-file -", stdin=secrets.token_hex(32))
    expect("the cluster can spare a node", first, "muster status", "high-availability: yes")
    machines.share(package)
    for machine in cluster.machines:
        machine.shell(f"{FIND_LIBRARIES}; apt install --yes /shared/muster.deb")
        machine.shell("muster status --wait-available")
        expect_version(machine, version_of(package))
        expect_page()
    expect("the new release has looked at the programs", first, "muster get pins", version_of(package))


@pytest.mark.usefixtures("lab")
def test_package_upgrade(package: Path) -> None:
    old, new = last_release_package(), package
    assert version_of(old) != version_of(new), f"both packages have version {version_of(old)}"
    cluster = Cluster(show=lambda _: None)
    first = cluster.machines[0]
    release = stock_desk()
    machines.up([machine.name for machine in cluster.machines], old, have_own_disks=True)
    cluster.form(release)
    expect_version(first, version_of(old))
    deploy(cluster)
    before = containers(cluster)

    with application_serves(cluster):
        upgrade(cluster, new)
    require("the Service has kept its address", ingress(first)["public"] == [ADDRESS])
    first.shell("muster kubectl delete service public")
    cluster.wait_until_whole(first, more_pods=1, more_endpoints=1)
    changed = sorted(before ^ containers(cluster))
    require("\n".join(["no pod or container has restarted", *changed]), not changed)
    notes.require("the pod reads its data", first, "unsaved")
    first.shell(f"muster volume restore {notes.CLAIM}")
    notes.require(f"the backup of {version_of(old)} restores", first, "saved")
    notes.write(first, "newer")
    first.shell(f"muster backup; muster volume restore {notes.CLAIM}")
    notes.require("so does a new one in the same repository", first, "newer")
