"""A mirror with the layout of the projects' download servers, filled with the lab's programs."""

import hashlib
import json
import re
import shutil
import tarfile
from pathlib import Path

from machines import DESK, LAB, run, write

FOLDER = LAB / "mirror"
ADDRESS = f"http://{DESK}:5000/mirror"
ACME_HOST = "acme-staging-v02.api.letsencrypt.org"
# Stands in for muster's published site. A test that needs it fills the folder.
SITE_HOST = "muster.example"
SITE = FOLDER / "site"
KUBERNETES = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet", "kubectl"]


def publish(name: str, members: dict[str, Path]) -> None:
    """Stores a program or an archive with its SHA-256, unless it is there and its members are older."""
    file = FOLDER / name
    checksum = file.with_name(file.name + ".sha256")
    if checksum.exists() and all(path.stat().st_ctime < checksum.stat().st_mtime for path in members.values()):
        return
    file.parent.mkdir(parents=True, exist_ok=True)
    if "" in members:
        shutil.copy(members[""], file)
    else:
        with tarfile.open(file, "w:gz", compresslevel=1, dereference=True) as archive:
            for member, path in members.items():
                archive.add(path, member)
    with open(file, "rb") as content:
        checksum.write_text(hashlib.file_digest(content, "sha256").hexdigest())


def newest(name: str) -> Path:
    """Returns the /usr with the newest build of a program that the lab has."""
    newer = LAB / "newer" / name / "usr"
    return newer if newer.exists() else LAB / "debian/usr"


def add_release(programs: Path) -> str:
    """Publishes a release of Kubernetes, and the companions from the lab's Debian. Returns the release."""
    release = run(programs / "kubelet", "--version").split()[-1].removeprefix("v")
    for name in KUBERNETES:
        publish(f"v{release}/{name}", {"": programs / name})
    (FOLDER / f"stable-{release.rpartition('.')[0]}.txt").write_text(f"v{release}")
    runtime = ["containerd", "containerd-shim-runc-v2", "ctr"]
    publish("containerd", {f"bin/{name}": newest("containerd") / "bin" / name for name in runtime})
    publish("runc", {"": newest("runc") / "sbin/runc"})
    publish("plugins", {f"./{path.name}": path for path in (newest("plugins") / "lib/cni").iterdir()})
    if (LAB / "newer/runc").exists() and not (LAB / "shared/runc").exists():
        shutil.copytree(LAB / "newer/runc/libraries", LAB / "shared/runc")
    publish("coredns", {"coredns": programs / "coredns"})
    return release


def add_acme_directory() -> None:
    """Stands in for the first page of Let's Encrypt. Its links lead nowhere: authority.py has a whole authority."""
    links = {name: f"https://{ACME_HOST}/{name}" for name in ("newNonce", "newAccount", "newOrder")}
    write(FOLDER / "acme-directory", json.dumps(links | {"meta": {"termsOfService": f"https://{ACME_HOST}/terms"}}))


def locate(path: str) -> Path | None:
    """Returns the file at a path of the mirror. The companions stand in for every version."""
    if match := re.fullmatch(r"dl\.k8s\.io/release/(?:(v[\d.]+/)bin/linux/\w+/)?([\w.-]+)", path):
        return FOLDER / f"{match[1] or ''}{match[2]}"
    if match := re.fullmatch(r"github\.com/restic/restic/releases/download/(v[\d.]+/\w[\w.]*)", path):
        return FOLDER / "restic" / match[1]
    if match := re.fullmatch(r"github\.com/[\w-]+/(\w+)/releases/download/v[\d.]+/([\w.-]+)", path):
        return FOLDER / (match[1] + (".sha256" if re.search("sha256|checksums", match[2]) else ""))
    if match := re.fullmatch(r"get\.helm\.sh/helm-v[\d.]+-linux-\w+\.tar\.gz(\.sha256sum)?", path):
        return FOLDER / ("helm.sha256" if match[1] else "helm")
    if path == f"{ACME_HOST}/directory":
        return FOLDER / "acme-directory"
    if path.startswith(f"{SITE_HOST}/") and ".." not in path:
        return SITE / path.removeprefix(f"{SITE_HOST}/").lstrip("/")
    return None
