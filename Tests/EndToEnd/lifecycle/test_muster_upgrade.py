"""`muster upgrade` takes a cluster from the package under test to the same program with a later version."""

import fcntl
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import machines
import mirror
import pytest
from cluster import FULL, PAIR, Cluster, objects, stock_desk
from machines import DESK, FIND_LIBRARIES, LAB, Machine, wait_until
from registry import CERTIFICATE
from support import receiver
from support.checks import expect, refused, require
from support.packages import later_release, version_of
from support.releases import add_release, new_key, step
from support.upgrades import application_serves, containers, expect_version

MAKE_KEY = "umask 077; head -c 32 /dev/urandom | base64 >/var/lib/muster/backup.key"
ON_TRIAL = "findmnt --mountpoint /usr/bin/muster"


def after(package: Path, minor: int = 0, patch: int = 0) -> str:
    """Returns the version that is so much later than a package's. It keeps its length, so 1.0 follows 0.9."""
    numbers = [int(number) for number in version_of(package).split(".")]
    carry, next_minor = divmod(numbers[1] + minor, 10)
    return f"{numbers[0] + carry}.{next_minor}.{numbers[2] + patch}"


def share(package: Path, name: str, version: str, program: str = "") -> str:
    """Makes a later release, and returns the folder in which the machines find its files."""
    later_release(package, LAB / "shared" / name, version, program)
    return f"/shared/{name}"


def expect_installed(machine: Machine, version: str) -> None:
    """The agent and the package manager agree on the version, and no trial is left."""
    expect_version(machine, version)
    status = machine.shell("dpkg-query --show --showformat '${Status} ${Version}' muster")
    require(f"dpkg has {version} on {machine.name}: {status}", status == f"install ok installed {version}")
    changed = machine.shell("dpkg --verify muster")
    require(f"the program is the package's {changed}", "/usr/bin/muster" not in changed)
    require("nothing is mounted over the program", machine.attempt(ON_TRIAL)[0] != 0)


def cut_power_during_trial(machine: Machine) -> None:
    wait_until(f"the trial on {machine.name}", lambda: machine.shell(ON_TRIAL), seconds=600)
    machine.power_off()
    machine.boot()


@pytest.mark.shape(FULL)
def test_one_command(cluster: Cluster, package: Path) -> None:
    """No request to an application with two replicas fails, no pod restarts, and the owner gets no message."""
    server, version, phone = cluster.machines[1], after(package, minor=1), receiver.Receiver()
    command = f"muster upgrade {share(package, 'later', version)}/*.deb"
    server.shell(MAKE_KEY)
    pods = " ".join(pod["metadata"]["name"] for pod in objects(server, "pods")[:2])
    server.shell(f"muster kubectl label pods {pods} serves=yes")
    server.shell("muster kubectl set selector service web serves=yes")
    cluster.wait_until_whole(server, more_endpoints=-2)
    before = containers(cluster)
    try:
        cluster.type(server, f"muster set {receiver.SETTINGS}")
        with application_serves(cluster):
            said = cluster.type(server, command)
        require(f"the command says that it is done:\n{said}", said.endswith(f"All nodes run muster {version}.\n"))
        require("the pins have followed", version in server.shell("muster get pins"))
        for machine in cluster.machines:
            expect_installed(machine, version)
        cluster.wait_until_whole(server, more_endpoints=-2)
        require(f"no message has come: {[each.title for each in phone.messages]}", not phone.messages)
    finally:
        phone.stop()
    changed = sorted(before ^ containers(cluster))
    require("\n".join(["no pod or container has restarted", *changed]), not changed)
    expect("it can be typed again", server, command, "unchanged")
    refused("there is no way down", server, "muster upgrade /shared/muster.deb", "no downgrade")


@pytest.mark.shape(FULL)
def test_bad_package_and_power_cuts(cluster: Cluster, package: Path) -> None:
    """A node whose new agent does not start gets its earlier one back, and a power cut only repeats a turn."""
    n1, n2, n3, _ = cluster.machines
    old, version = version_of(package), after(package, minor=1)
    hangs_then_fails = f'#!/bin/sh\n[ "$1" != version ] || exec echo muster {version}\nsleep 5; exit 1\n'
    bad = f"muster upgrade {share(package, 'bad', version, hangs_then_fails)}/*.deb"
    good = f"muster upgrade {share(package, 'good', version)}/*.deb"
    for server in cluster.servers:
        server.shell(MAKE_KEY)

    n3.shell(f"head -c 100000 {good.split()[-1]} >/root/cut.deb")
    refused("a package that is cut off changes nothing", n3, "muster upgrade /root/cut.deb", "nothing was changed")
    with application_serves(cluster):
        refused("the upgrade pauses", n1, bad, "is paused (step 1 of 4: n1)", "earlier program", "rollout resume")
    expect_installed(n1, old)
    with ThreadPoolExecutor() as pool:
        cut = pool.submit(cut_power_during_trial, n1)
        refused("it pauses after a power cut, too", n3, "muster rollout resume", "is paused (step 1 of 4: n1)")
        cut.result()
    cluster.type(n3, "muster rollout abort")
    for machine in cluster.machines:
        expect_installed(machine, old)
    cluster.wait_until_whole(n3)

    n2.shell(f"systemd-run --quiet --collect sh -c '{good}'")
    wait_until("the trial on n1", lambda: n1.shell(ON_TRIAL))
    cluster.type(n3, "muster rollout pause")
    wait_until("the end of that turn", lambda: version in n1.shell("dpkg-query --show muster"))
    wait_until("an abort", lambda: cluster.type(n3, "muster rollout abort"), pause=2)
    expect_installed(n1, version)
    expect_installed(n2, old)

    n2.shell(f"systemd-run --quiet --collect sh -c '{good}'")
    cut_power_during_trial(n2)
    expect("the command says where it stands", n3, good, "of 3: n4", f"All nodes run muster {version}.")
    for machine in cluster.machines:
        expect_installed(machine, version)
    cluster.wait_until_whole(n3)


@pytest.mark.usefixtures("lab")
def test_repository_and_tar_file(package: Path, tmp_path: Path) -> None:
    """A single server takes the next release from the repository. A worker with the tar file needs the next one."""
    cluster, key, release = Cluster(print, PAIR), new_key(), stock_desk()
    server, worker = cluster.machines
    patched, version = after(package, patch=1), after(package, minor=1)
    add_release(tmp_path / "releases", patched, key, later_release(package, LAB / "shared/patched", patched))
    add_release(tmp_path / "releases", after(package, minor=2), key)
    shutil.rmtree(mirror.SITE, ignore_errors=True)
    step(key, "repository", f"https://{mirror.SITE_HOST}", tmp_path / "releases", mirror.SITE)
    machines.up([server.name], package)
    cluster.found(release)
    server.shell(MAKE_KEY)

    refused("a bare version gets advice", server, f"muster upgrade {patched}", f"muster upgrade muster={patched}")
    refused("there is no repository yet", server, "muster upgrade muster", "muster upgrade ./muster_*.deb")
    server.shell(f"echo {DESK} {mirror.SITE_HOST} >>/etc/hosts")
    server.shell("cat >>/etc/ssl/certs/ca-certificates.crt", stdin=CERTIFICATE.read_text())
    server.shell(f"curl -fsSL https://{mirror.SITE_HOST}/install.sh | sh")
    refused("no release is skipped", server, f"muster upgrade muster={after(package, minor=2)}", "skip a release")
    with ThreadPoolExecutor() as pool, open(server.path("/var/lib/dpkg/lock-frontend"), "w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        upgrade = pool.submit(cluster.type, server, "muster upgrade muster")
        wait_until("a script that waits for dpkg's lock", lambda: server.shell("pgrep --full '^sleep 5'"))
        lock.close()
        upgrade.result()
    expect_installed(server, patched)
    expect("it can be typed again", server, f"muster upgrade muster={patched}", "unchanged")
    refused("a gap in the repository is not taken for its end", server, "muster upgrade muster", "skip a release")

    machines.up([worker.name], None)
    worker.shell(f"{FIND_LIBRARIES}; tar -C /usr/local -xzf /shared/patched/*.tar.gz; systemctl daemon-reload")
    cluster.join(worker)
    files = share(package, "later", version)
    refused("a file needs its signature", server, f"muster upgrade {files}/*", "SHA256SUMS-", "add --unsigned")
    unsigned = f"muster upgrade --unsigned {files}"
    refused("the worker's file is named", server, f"{unsigned}/*.deb", f"muster-{version}-linux-")
    cluster.type(server, f"{unsigned}/*")
    expect_installed(server, version)
    expect_version(worker, version)
    require("the worker has the program", f"muster {version}" in worker.shell("/usr/local/bin/muster version"))
    expect("the cluster is well", server, "muster health")
