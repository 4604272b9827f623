"""The line on the first page of the published site, on a bare machine."""

from pathlib import Path

import bare
import mirror
import pytest
from machines import Machine
from support.checks import expect, refused
from support.page import Command
from support.reader import follow, type_command
from support.releases import LAB_SITE, change, first_page_line, publish_in_lab


@pytest.mark.usefixtures("lab")
def test_install(package: Path, tmp_path: Path) -> None:
    """A changed index or package is refused. Then the line and `muster init` lead to a pod that serves a page."""
    version = publish_in_lab(package, tmp_path)
    bare.up(["n1"], package)
    machine, line = Machine("n1"), first_page_line(LAB_SITE)
    machine.shell("rm /root/muster_lab.deb; : >/etc/apt/sources.list")  # The lab reaches no archive of Debian.
    architecture = machine.shell("dpkg --print-architecture").strip()
    for name, text in ("Packages", b"muster"), (f"{version}/muster_{version}_{architecture}.deb", b"debian"):
        change(mirror.SITE / "packages" / name, text, text.upper())
        refused(f"a changed {name} is refused", machine, line, "Hash Sum mismatch")
        assert not machine.path("/usr/bin/muster").exists()
        change(mirror.SITE / "packages" / name, text.upper(), text)

    type_command(Command("n1", line, [f"muster {version} is installed."]))
    type_command(Command("n1", "muster init", ["Kubernetes 1... runs here."]))
    for heading in "2. Run", "3. Open":
        follow("Start/OneMachine", heading)

    agent = machine.shell("systemctl show --property MainPID muster")
    expect("the line can be typed again", machine, line, "is installed already")
    assert machine.shell("systemctl show --property MainPID muster") == agent
