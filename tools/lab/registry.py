"""The lab's images. As a program, it serves them in place of other registries, the mirror, and DNS."""

import base64
import contextlib
import hashlib
import http.server
import io
import json
import os
import re
import socket
import ssl
import tarfile
import threading
from collections.abc import Sequence
from pathlib import Path

import mirror
from machines import DESK, ENVIRONMENT, LAB, run

IMAGES = LAB / "images"
# The test host answers for these with HTTPS. Only the machines of bare.py know that, and trust its certificate.
PUBLIC_HOSTS = ["dl.k8s.io", "get.helm.sh", "github.com", "registry-1.docker.io", "registry.k8s.io"]
PUBLIC_HOSTS += [mirror.ACME_HOST, mirror.SITE_HOST]
CERTIFICATE = LAB / "machines/desk/public.crt"
# The same images, with that certificate and behind a password.
PRIVATE_HOST = f"{DESK}:5443"
LOGIN = "ann:open sesame"


def store(kind: str, content: bytes) -> dict[str, str | int]:
    """Stores a blob, and returns its descriptor."""
    digest = "sha256:" + hashlib.sha256(content).hexdigest()
    (IMAGES / "blobs").mkdir(parents=True, exist_ok=True)
    if not (IMAGES / "blobs" / digest).exists():
        (new := IMAGES / f"new-{os.getpid()}").write_bytes(content)
        new.rename(IMAGES / "blobs" / digest)
    return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": digest, "size": len(content)}


def layer_bytes(source: Path) -> bytes:
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w") as archive:
        for path in sorted(source.iterdir()) if source.is_dir() else [source]:
            archive.add(path, path.name)
    return content.getvalue()


def add_image(
    name: str,
    sources: Sequence[Path],
    entrypoint: list[str] | None = None,
    cmd: list[str] | None = None,
    user: str = "",
    stop_signal: str = "",
) -> None:
    """Makes an image with a layer for each folder or program. A tag is a link to its manifest."""
    layers = [store("layer.v1.tar", layer_bytes(source)) for source in sources]
    if entrypoint is None and sources[-1].is_file():
        entrypoint = ["/" + sources[-1].name]
    config = {"Entrypoint": entrypoint, "Cmd": cmd, "User": user, "Env": [f"PATH={ENVIRONMENT['PATH']}"]}
    settings = {
        "os": "linux",
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine],
        "config": config | {"StopSignal": stop_signal},
        "rootfs": {"type": "layers", "diff_ids": [layer["digest"] for layer in layers]},
    }
    content = {"schemaVersion": 2, "config": store("config.v1+json", json.dumps(settings).encode()), "layers": layers}
    manifest = store("manifest.v1+json", json.dumps(content).encode())
    if "/" not in name:
        name = "library/" + name
    if "." not in name.partition("/")[0]:
        name = "docker.io/" + name
    tag = IMAGES / "tags" / (name if ":" in name else name + ":latest")
    tag.parent.mkdir(parents=True, exist_ok=True)
    tag.unlink(missing_ok=True)
    tag.symlink_to(IMAGES / "blobs" / str(manifest["digest"]))


class Registry(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if file := mirror.locate(self.path.removeprefix("/mirror/")) or mirror.locate(self.headers["Host"] + self.path):
            return self.send_file(file, {})
        if self.path == "/v2/":  # Podman asks this first.
            self.send_response(200)
            return self.end_headers()
        match = re.fullmatch(r"/v2/([\w./-]+)/(manifests|blobs)/([\w.:-]+)(?:\?ns=([\w.-]+))?", self.path)
        if not match or ".." in self.path:
            return self.send_error(404)
        # A request to a mirror names its registry.
        asked = self.headers["Host"]
        name, kind, reference, host = match.groups(default=asked if asked == "registry.k8s.io" else "docker.io")
        path = f"blobs/{reference}" if ":" in reference else f"tags/{host}/{name}:{reference}"
        file = (IMAGES / path).resolve()
        headers = {"Content-Type": "application/vnd.oci.image.manifest.v1+json"} if kind == "manifests" else {}
        return self.send_file(file, headers | {"Docker-Content-Digest": file.name})

    def send_file(self, file: Path, headers: dict[str, str]) -> None:
        if not file.is_file():
            return self.send_error(404)
        self.send_response(200)
        for name, value in (headers | {"Content-Length": str(file.stat().st_size)}).items():
            self.send_header(name, value)
        self.end_headers()
        if self.command == "GET":
            with open(file, "rb") as content:
                self.connection.sendfile(content)
        return None

    do_HEAD = do_GET


class PrivateRegistry(Registry):
    def do_GET(self) -> None:
        if self.headers["Authorization"] == "Basic " + base64.b64encode(LOGIN.encode()).decode():
            return super().do_GET()
        self.send_response(401)
        self.send_header("WWW-Authenticate", 'Basic realm="lab"')
        self.send_header("Content-Length", "0")
        return self.end_headers()

    do_HEAD = do_GET


def secure_servers() -> list[http.server.ThreadingHTTPServer]:
    key = CERTIFICATE.with_suffix(".key")
    request = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=lab".split()
    names = f"subjectAltName=IP:{DESK}," + ",".join(f"DNS:{host}" for host in PUBLIC_HOSTS)
    run(*request, "-addext", names, "-keyout", key, "-out", CERTIFICATE)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(CERTIFICATE, key)
    servers = [
        http.server.ThreadingHTTPServer((DESK, 443), Registry),
        http.server.ThreadingHTTPServer((DESK, int(PRIVATE_HOST.partition(":")[2])), PrivateRegistry),
    ]
    for server in servers:
        server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    return servers


def serve() -> None:
    registry = http.server.ThreadingHTTPServer((DESK, 5000), Registry)
    threading.Thread(target=registry.serve_forever, daemon=True).start()
    for server in secure_servers():
        threading.Thread(target=server.serve_forever, daemon=True).start()
    with socket.socket(type=socket.SOCK_DGRAM) as dns:
        dns.bind((DESK, 53))
        while True:
            query, client = dns.recvfrom(4096)
            question = query[12 : query.find(0, 12) + 5]
            with contextlib.suppress(OSError):  # NXDOMAIN
                dns.sendto(query[:2] + b"\x81\x83\0\1" + bytes(6) + question, client)


if __name__ == "__main__":
    serve()
