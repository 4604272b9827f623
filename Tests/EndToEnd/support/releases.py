"""Releases and their site, made by the workflow's own scripts with a throwaway key."""

import os
import runpy
import shutil
import subprocess
import tempfile
from pathlib import Path

import mirror
from machines import ROOT, LabError, run, write

ARCHITECTURES = ["amd64", "arm64"]
LAB_SITE = f"https://{mirror.SITE_HOST}"


def new_key() -> str:
    """Returns a private key, made as Packaging.md says."""
    script = """export GNUPGHOME="$0"; trap 'gpgconf --kill gpg-agent' EXIT
        gpg --batch --passphrase '' --quick-generate-key 'a throwaway key' ed25519 sign never
        gpg --armor --export-secret-keys"""
    with tempfile.TemporaryDirectory() as home:
        return run("sh", "-ec", script, home)


def step(key: str, name: str, *arguments: str | Path) -> None:
    """Runs a script of the workflow."""
    command = [ROOT / "tools/release" / name, *arguments]
    result = subprocess.run(command, env=os.environ | {"SIGNING_KEY": key}, capture_output=True, text=True)
    if result.returncode:
        raise LabError(f"{name} exited with {result.returncode}:\n{result.stdout}{result.stderr}")


def pack_stand_in(folder: Path, version: str, architecture: str, program: str = "") -> None:
    """Writes a package and a tar file, with a script that prints its version."""
    with tempfile.TemporaryDirectory() as name:
        root = Path(name)
        fields = f"Version: {version}\nArchitecture: {architecture}\nMaintainer: nobody\nDescription: a stand-in\n"
        write(root / "DEBIAN/control", f"Package: muster\n{fields}")
        write(root / "usr/bin/muster", f"#!/bin/sh\n{program or f'echo muster {version}'}\n")
        write(root / "usr/lib/systemd/system/muster.service", f"# {version} for {architecture}\n")
        run("chmod", "-R", "755", root)
        run("dpkg-deb", "-Znone", "--build", root, folder / f"muster_{version}_{architecture}.deb")
        archive = folder / f"muster-{version}-linux-{architecture}.tar.gz"
        run("tar", "-C", root / "usr", "-czf", archive, "bin/muster", "lib/systemd/system/muster.service")


def write_checksums(folder: Path) -> None:
    for architecture in ARCHITECTURES:
        run("sh", "-ec", 'cd "$0"; sha256sum muster*"$1".* >"SHA256SUMS-$1"', folder, architecture)


def add_release(releases: Path, version: str, key: str, package: Path | None = None, program: str = "") -> None:
    """Writes and signs the files of a release. All but the given package are stand-ins."""
    folder = releases / version
    folder.mkdir(parents=True)
    for architecture in ARCHITECTURES:
        pack_stand_in(folder, version, architecture, program)
    if package:
        architecture = run("dpkg-deb", "--field", package, "Architecture").strip()
        shutil.copy(package, folder / f"muster_{version}_{architecture}.deb")
    write_checksums(folder)
    step(key, "sign", folder)


def publish_in_lab(package: Path, releases: Path) -> str:
    """Makes the package the only release of the site that bare machines reach, and returns its version."""
    key, version = new_key(), run("dpkg-deb", "--field", package, "Version").strip()
    add_release(releases, version, key, package)
    shutil.rmtree(mirror.SITE, ignore_errors=True)
    step(key, "repository", LAB_SITE, releases, mirror.SITE)
    return version


def first_page_line(address: str) -> str:
    """Returns the line that installs muster, from the first page of the site at that address."""
    with_address = runpy.run_path(str(ROOT / "tools/docs/hooks.py"))["with_address"]
    page: str = with_address((ROOT / "Sources/Manual/README.md").read_text(), address)
    (line,) = (line for line in page.splitlines() if "install.sh" in line)
    return line


def change(file: Path, old: bytes, new: bytes) -> None:
    content = file.read_bytes()
    assert old in content and len(old) == len(new), "the size must not give the change away"
    file.write_bytes(content.replace(old, new, 1))
