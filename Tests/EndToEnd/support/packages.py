"""The packages of muster that the tests install."""

import fcntl
import shutil
import subprocess
from pathlib import Path

from machines import ROOT, LabError

DEBUG_PROGRAM = ROOT / ".build/debug/muster"
SOURCES = ["Sources/Manual", "tools/package", "tools/packaging"]


def run_in_repository(*command: str | Path) -> str:
    """Returns the output of a command. Unlike those of the lab, it has the caller's environment and no time limit."""
    result = subprocess.run(command, cwd=ROOT, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if result.returncode:
        raise LabError(f"{command[0]} exited with {result.returncode}:\n{result.stdout}{result.stderr}")
    return result.stdout


def quick_package() -> Path:
    """Packages the debug build. Later runs reuse the result until one of its sources changes."""
    folder = ROOT / ".build/test-package"
    stamp = folder / "sources"
    with open(folder.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        sources = run_in_repository("find", DEBUG_PROGRAM, *SOURCES, "-printf", r"%p %T@\n")
        if not stamp.exists() or stamp.read_text() != sources:
            shutil.rmtree(folder, ignore_errors=True)
            run_in_repository("tools/package", "--quick", "--program", DEBUG_PROGRAM, "--output", folder)
            stamp.write_text(sources)
    (package,) = folder.glob("*.deb")
    return package


def version_of(package: Path) -> str:
    return run_in_repository("dpkg-deb", "--field", package, "Version").strip()


def later_release(package: Path, folder: Path, version: str, program: str = "") -> Path:
    """Writes a package and a tar file with another version of the same length. Returns the package.

    The version is replaced in the bytes of the program, unless `program` has a script to take its place.
    """
    old = version_of(package)
    assert len(version) == len(old), "the program must keep its size"
    architecture = run_in_repository("dpkg-deb", "--field", package, "Architecture").strip()
    root, later = folder / "root", folder / f"muster_{version}_{architecture}.deb"
    folder.mkdir(parents=True, exist_ok=True)
    run_in_repository("dpkg-deb", "--raw-extract", package, root)
    for file in root / "usr/bin/muster", root / "DEBIAN/control":
        file.write_bytes(file.read_bytes().replace(old.encode(), version.encode()))
    if program:
        (root / "usr/bin/muster").write_text(program)
    sums = 'cd "$0"; find usr -type f -exec md5sum {} + >DEBIAN/md5sums'
    run_in_repository("sh", "-ec", sums, root)
    run_in_repository("dpkg-deb", "-Znone", "--build", root, later)
    archive = folder / f"muster-{version}-linux-{architecture}.tar.gz"
    run_in_repository("tar", "-C", root / "usr", "-I", "gzip -1", "-cf", archive, "bin", "lib")
    shutil.rmtree(root)
    return later


def last_release_package() -> Path:
    """Builds the newest recorded release from git, unless an earlier run has built it."""
    releases = [folder.name for folder in (ROOT / "Fixtures/releases").iterdir() if folder.is_dir()]
    last = max(releases, key=lambda version: [int(number) for number in version.split(".")])
    return ROOT / run_in_repository("tools/testing/build-release", last, "--package").strip()
