"""The images of applications that the test host offers, and the programs in them."""

import hashlib
import io
import json
import os
import random
import re
import shutil
import tarfile
import tempfile
from pathlib import Path

from machines import LAB, ROOT, TOOLS, run
from registry import add_image, layer_bytes

PROGRAMS = LAB / "applications/bin"
ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]
ADDRESS = "10.0.0.210"


def image_archive(name: str, filler: int = 0, architecture: str = ARCHITECTURE) -> bytes:
    """Returns what `docker save` writes for busybox, with a second layer of random bytes."""
    (padding := LAB / "padding").write_bytes(random.Random(filler).randbytes(filler))
    files = {"busybox.tar": layer_bytes(Path("/bin/busybox")), "padding.tar": layer_bytes(padding)}
    layers = ["sha256:" + hashlib.sha256(content).hexdigest() for content in files.values()]
    settings = {
        "os": "linux",
        "architecture": architecture,
        "config": {"Entrypoint": ["/busybox"]},
        "rootfs": {"type": "layers", "diff_ids": layers},
    }
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": list(files)}]
    files |= {"config.json": json.dumps(settings).encode(), "manifest.json": json.dumps(manifest).encode()}
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for member, content in files.items():
            header = tarfile.TarInfo(member)
            header.size = len(content)
            archive.addfile(header, io.BytesIO(content))
    return packed.getvalue()


def loader() -> Path:
    """Returns a folder with this machine's dynamic loader, which conda-forge's Traefik needs in its image."""
    path = re.findall(r"/\S+/ld-\S+", run("ldd", "/bin/true"))[0]
    target = LAB / "loader" / path.removeprefix("/")
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(path, target)
    return LAB / "loader"


def pinned_versions(case: str) -> list[str]:
    """Returns the versions of a case of muster's `Pin`."""
    (found,) = re.findall(rf"case \.{case}: (\[.*\])", (ROOT / "Sources/Features/Software/Views/Pin.swift").read_text())
    versions: list[str] = json.loads(found)
    return versions


def add_traefik(*others: str) -> None:
    """conda-forge's Traefik stands in for the version that muster names, and for the others."""
    for version in [*pinned_versions("traefik"), *others]:
        add_image(f"traefik:v{version}", [loader(), PROGRAMS / "traefik"])


def add_metrics_server() -> None:
    """Offers the program that METRICS_SERVER names."""
    add_metrics_image([Path(os.environ["METRICS_SERVER"])])


def add_metrics_stand_in() -> None:
    """Offers the script `metrics-stand-in` in place of metrics-server, with this machine's Python and OpenSSL."""
    library = run("/usr/bin/python3", "-c", "import sysconfig; print(sysconfig.get_path('stdlib'))").strip()
    programs = ["/usr/bin/python3", "/usr/bin/openssl"]
    shared = set(re.findall(r"(/\S+) \(0x", run("ldd", *programs, *Path(library).glob("lib-dynload/_ssl.*"))))
    with tempfile.TemporaryDirectory() as root:
        run("cp", "--recursive", "--dereference", "--parents", *programs, *shared, root)
        run("cp", "--recursive", "--parents", library, root)
        add_metrics_image([Path(root), TOOLS / "metrics-stand-in"])


def add_metrics_image(layers: list[Path]) -> None:
    for version in pinned_versions("metricsServer"):
        add_image(f"registry.k8s.io/metrics-server/metrics-server:v{version}", layers)
