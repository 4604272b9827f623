"""Runs the release workflow's trial of a package on a bare machine, as an ordinary user with sudo."""

import re
import shutil
from pathlib import Path

import bare
import mirror
import pytest
from applications import ARCHITECTURE, PROGRAMS, add_metrics_stand_in, pinned_versions
from bucket import offer_restic
from machines import LAB, ROOT, Machine, run
from support.packages import run_in_repository
from support.reader import LAB_INIT

HOME = "/home/user"
LEGO = LAB / "newer/acme/usr/bin/lego"


def stand_ins() -> list[str]:
    """Returns the pins for which the lab has another version or an image of its own, in the order of muster's table."""
    tools = {
        "helm": [PROGRAMS / "helm", "version"],
        "restic": [mirror.newest("restic") / "bin/restic", "version"],
        "lego": [LEGO, "--version"],
    }
    others = [name for name, ask in tools.items() if not ask[0].exists() or pinned_versions(name)[0] not in run(*ask)]
    return ["kubernetes", "containerd", "runc", "cni-plugins", "coredns", *others, "traefik", "metrics-server"]


def offer_other_pins() -> None:
    """Adds what the test host of bare machines lacks."""
    mirror.publish("helm", {f"linux-{ARCHITECTURE}/helm": PROGRAMS / "helm"})
    mirror.publish("lego", {"lego": LEGO})
    mirror.add_acme_directory()
    offer_restic()
    add_metrics_stand_in()


def add_user_with_sudo(machine: Machine, architecture: str) -> None:
    """The lab's Debian lacks sudo, so this fetches its package once."""
    folder = LAB / "sudo"
    if not any(folder.glob("*.deb")):
        download = 'source tools/lib/common; download_from_suite bookworm "$0" "$1" sudo'
        run_in_repository("bash", "-c", download, architecture, folder)
    shutil.copy(next(folder.glob("*.deb")), machine.path("/root/sudo.deb"))
    machine.shell("dpkg --install --force-unsafe-io /root/sudo.deb; useradd --create-home user")
    machine.shell("cat >/etc/sudoers.d/user", stdin="user ALL=(ALL) NOPASSWD: ALL\n")


def as_user(machine: Machine, script: str) -> str:
    return run(*machine.enter(), "runuser", "--login", "user", "--command", script, limit=1500)


@pytest.mark.usefixtures("lab")
def test_release_trial(package: Path) -> None:
    """The trial refuses a wrong checksum, passes and names the stand-ins, and then refuses the used machine."""
    bare.up(["n1"], package)
    offer_other_pins()
    machine = Machine("n1")
    architecture = machine.shell("dpkg --print-architecture").strip()
    add_user_with_sudo(machine, architecture)
    machine.shell(": >/etc/apt/sources.list")  # The lab reaches no archive of Debian.
    name, sums = f"muster_lab_{architecture}.deb", f"SHA256SUMS-{architecture}"
    shutil.copy(package, machine.path(f"{HOME}/{name}"))
    script = Path(shutil.copy(ROOT / "tools/release/try", machine.path(HOME)))
    script.write_text(script.read_text().replace("&& muster init\n", f"&& {LAB_INIT}\n"))
    machine.shell(f"chown --recursive user: {HOME}")
    trial = f"./try --on-this-machine . --stand-ins {' '.join(stand_ins())} 2>&1"

    assert "FAILED" in as_user(machine, f"echo '{'0' * 64}  {name}' >{sums}; ! {trial}")
    assert not machine.path("/usr/bin/muster").exists()

    output = as_user(machine, f"sha256sum {name} >{sums}; {trial}")
    print(output)
    assert re.findall(r"^NOT TRIED: (\S+)", output, re.MULTILINE) == stand_ins()
    assert "\nno alert\n" in output

    assert "on a new machine" in as_user(machine, f"! {trial}")
