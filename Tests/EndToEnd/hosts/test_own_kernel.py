"""A worker with its own kernel joins a cluster, runs a pod, reboots and loses power.

The worker is a machine of tools/lab/vm: Debian 13 with cgroup v2 and AppArmor, under qemu. Its control plane is a
machine of the lab. After each step, the pod must serve and muster must be healthy.
"""

import json
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import machines
import mirror
import pytest
from cluster import stock_desk
from machines import DESK, LAB, TOOLS, LabError, Machine, run, wait_until

WORKER = "n2"
# Emulation makes everything there many times slower.
LIMIT = 1200
BOOT_ID = "cat /proc/sys/kernel/random/boot_id"
server = Machine("n1")


def vm(*words: str, stdin: str = "") -> str:
    variables = ["VM_SLOW=yes", f"KUBERNETES_BINARIES={machines.binaries()}"]
    return run("env", *variables, TOOLS / "vm", *words, stdin=stdin, limit=LIMIT)


def on_worker(script: str, stdin: str = "") -> str:
    return vm("on", WORKER, "sh", "-ec", script, stdin=stdin)


def say(text: str) -> None:
    print(f"{time.strftime('%T')} {text}", flush=True)


def install_package() -> None:
    """Installs the shared package on the worker, with Swift's libraries if its program needs them."""
    shared = subprocess.Popen(["tar", "--create", "--directory", LAB, "shared"], stdout=subprocess.PIPE)
    unpack = subprocess.run([TOOLS / "vm", "on", WORKER, "tar", "-xC", "/"], stdin=shared.stdout, check=False)
    if shared.wait() or unpack.returncode:
        raise LabError("the package was not copied to the worker")
    on_worker(f"{machines.FIND_LIBRARIES}; apt-get install -y -qq /shared/muster.deb")


def require_service(after: str) -> None:
    def serves() -> bool:
        address = server.shell("muster kubectl get service web --output jsonpath={.spec.clusterIP}")
        return server.shell(f"curl --silent --show-error --max-time 10 {address}/hostname").startswith("web-")

    wait_until(f"the pod's page after {after}", serves, seconds=LIMIT, pause=10)
    wait_until(f"health after {after}", lambda: server.shell("muster health"), seconds=LIMIT, pause=10)
    say(f"holds: the pod serves and muster is healthy after {after}")


@pytest.fixture
def qemu(install: Callable[..., str], lab_session: None, pytestconfig: pytest.Config) -> Iterator[None]:
    install("vm", "install")
    vm("down")
    yield
    if not pytestconfig.getoption("keep"):
        vm("down")


@pytest.mark.on_request
@pytest.mark.usefixtures("qemu", "lab")
def test_own_kernel(package: Path) -> None:
    release = stock_desk()
    machines.up([server.name], package, have_own_disks=True)
    server.shell(f"muster init --version {release} --from {mirror.ADDRESS}")
    # The worker's clock falls behind, so its heartbeats come late.
    server.shell(f"muster set registry.docker.io=http://{DESK}:5000 failover=off")
    vm("boot", WORKER)
    say(on_worker("echo Linux $(uname -r) with $(stat --file-system --format %T /sys/fs/cgroup)").strip())
    install_package()
    invitation = server.shell("muster add-node --format short").split()[-1]
    on_worker("muster join - --worker --timeout 15m", stdin=invitation)
    pod = {"spec": {"template": {"spec": {"nodeName": WORKER, "terminationGracePeriodSeconds": 1}}}}
    server.shell(
        "muster kubectl create deployment web --image busybox:lab --replicas 0 -- /busybox httpd -f -h /etc\n"
        f"muster kubectl patch deployment web --patch '{json.dumps(pod)}'\n"
        "muster kubectl scale deployment web --replicas 1\n"
        "muster kubectl expose deployment web --port 80"
    )
    require_service("the join")

    before = on_worker(BOOT_ID)
    on_worker("systemd-run --on-active 1 systemctl reboot")
    wait_until("the reboot", lambda: on_worker(BOOT_ID) != before, seconds=LIMIT, pause=10)
    require_service("a reboot")

    vm("power-off", WORKER)
    vm("boot", WORKER)
    require_service("a power cut")
