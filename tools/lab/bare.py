"""Machines as a new user has them: nothing is installed, and the test host stands in for the internet."""

import shutil
import tempfile
from collections.abc import Sequence
from pathlib import Path

import machines
from applications import add_traefik
from cluster import stock_desk
from machines import DESK, FIND_LIBRARIES, TOOLS, Machine, run, wait_until, write
from registry import CERTIFICATE, PUBLIC_HOSTS, add_image

# The lab's Debian has these only to fill the mirror.
RUNTIME = "containerd runc containernetworking-plugins"
DESK_HOME = Machine("desk").folder / "home"
# The first commands of a user on the test host. Podman keeps its images in that folder.
DESK_LOGIN = f"""
    cd '{DESK_HOME}'
    export CONTAINERS_CONF="$PWD/.podman/containers.conf" CONTAINERS_STORAGE_CONF="$PWD/.podman/storage.conf"
    export CONTAINERS_REGISTRIES_CONF="$PWD/.podman/registries.conf" """


def add_busybox() -> None:
    """Makes Debian's busybox stand in for the image that the manual uses."""
    with tempfile.TemporaryDirectory() as root:
        Path(root, "tmp").mkdir()
        programs = Path(root, "bin")
        programs.mkdir()
        shutil.copy("/bin/busybox", programs)
        for name in set(run("/bin/busybox", "--list").split()) - {"busybox"}:
            (programs / name).symlink_to("busybox")
        add_image("busybox:1.37", [Path(root)], cmd=["sh"])


def configure_podman() -> None:
    folder = DESK_HOME / ".podman"
    files = {
        "containers.conf": f'[engine]\ntmp_dir = "{folder}/tmp"\nevents_logger = "none"\nlock_type = "file"',
        "storage.conf": f'[storage]\ndriver = "vfs"\ngraphroot = "{folder}/images"\nrunroot = "/run/containers"',
        "registries.conf": f'[[registry]]\nprefix = "docker.io"\nlocation = "{DESK}:5000"\ninsecure = true',
    }
    for name, text in files.items():
        write(folder / name, text + "\n")
    # Podman leaves files there, too. The test host has mounts of its own.
    for place in "/run/containers", "/var/lib/containers", "/etc/cni/net.d":
        machines.desk().shell(f"mkdir -p {place}; mount -t tmpfs podman {place}")


def up(names: Sequence[str], package: Path) -> None:
    """Prepares the test host, and adds the first machines."""
    stock_desk()
    add_busybox()
    add_traefik()
    configure_podman()
    machines.share(package)
    add(names, package)


def add(names: Sequence[str], package: Path) -> None:
    """Makes and boots machines that have the package as a file in /root, and an `ip` like Ubuntu's."""
    machines.up(names, package=None, have_own_disks=True)
    wait_until("the test host's HTTPS", lambda: machines.desk().shell("ss --no-header --listening --tcp sport 443"))
    for machine in map(Machine, names):
        machine.shell(FIND_LIBRARIES)
        machine.shell(f"dpkg --purge --force-unsafe-io {RUNTIME}")
        machine.shell("cat >>/etc/hosts", stdin=f"{DESK} {' '.join(PUBLIC_HOSTS)}\n")
        machine.shell("cat >>/etc/ssl/certs/ca-certificates.crt", stdin=CERTIFICATE.read_text())
        # The manual installs muster_*.deb, and the caller's file may have any name.
        shutil.copy(package, machine.path("/root/muster_lab.deb"))
        shutil.copy(TOOLS / "ubuntu-ip", machine.path("/usr/local/sbin/ip"))
        machine.sync()
