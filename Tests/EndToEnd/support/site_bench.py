"""What the trial of generated sites needs: the API server, the applications, and visitors' requests.

The trial runs where it reaches the cluster, and serves as the applications. The cluster has Traefik's definitions.
"""

import argparse
import base64
import contextlib
import hashlib
import http.client
import http.server
import json
import re
import socket
import ssl
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

NGINX = "nginx.ingress.kubernetes.io/"
ROUTER = "traefik.ingress.kubernetes.io/router."
INGRESSES = "/apis/networking.k8s.io/v1/namespaces/default/ingresses"
MOST_SITES = 6
# The sites without a host have numbers of their own, since they also answer for other seeds.
APPLICATIONS = 2 * MOST_SITES
# Traefik adds a canary to all paths with the same Service and port. So each of the seeds that are tried at once has its
# own port.
SERVICE_PORTS = range(80, 90)
FIRST_PORT = 9100
# Of the Traefik without muster's routes. The listeners of a Gateway name the same ports in both.
PLAIN_PORTS = (8000, 8443)
PLAIN_API = 9081
PORTS = (80, 443)
# Seconds. Every wait is for a fact, and ends only a failing run.
PATIENCE = 120
UNVERIFIED = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
UNVERIFIED.check_hostname = False
UNVERIFIED.verify_mode = ssl.CERT_NONE


@dataclass(frozen=True)
class Request:
    is_secure: bool
    host: str
    path: str
    wants_canary: bool = False
    has_password: bool = False


@dataclass(frozen=True)
class Answer:
    """The status is 0 after a failed handshake. `site` has answered, or has asked for its password."""

    status: int
    site: int | None = None


class Application(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("X-Site", f"site{self.connection.getsockname()[1] - FIRST_PORT}")
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


class API:
    """The API server of a kubeconfig in JSON."""

    def __init__(self, config: dict[str, Any], folder: Path) -> None:
        cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
        self.address = urlsplit(cluster["server"]).netloc
        self.context = ssl.create_default_context(
            cadata=base64.b64decode(cluster["certificate-authority-data"]).decode()
        )
        parts = [base64.b64decode(user[f"client-{part}-data"]) for part in ("certificate", "key")]
        (folder / "client.pem").write_bytes(b"\n".join(parts))
        self.context.load_cert_chain(folder / "client.pem")

    def call(self, method: str, path: str, body: object = None) -> Any:
        """Waits for an API server that restarts. Every call may be repeated."""
        end = time.monotonic() + PATIENCE
        while True:
            try:
                return self.attempt(method, path, body)
            except (OSError, http.client.HTTPException):
                if time.monotonic() > end:
                    raise
                time.sleep(2)

    def attempt(self, method: str, path: str, body: object) -> Any:
        with contextlib.closing(http.client.HTTPSConnection(self.address, context=self.context, timeout=60)) as link:
            link.request(method, path, json.dumps(body) if body else None, {"Content-Type": "application/json"})
            response = link.getresponse()
            answer = json.load(response)
        if response.status >= 500:
            raise http.client.HTTPException(answer["message"])
        if response.status >= 300 and response.status != http.HTTPStatus.CONFLICT:
            sys.exit(f"{method} {path}: {answer['message']}")
        return answer


def ask(address: str, ports: tuple[int, int], requests: list[Request]) -> list[Answer]:
    """Sends requests over one connection for each host and scheme."""
    links: dict[tuple[bool, str], http.client.HTTPConnection] = {}
    answers = []
    for request in requests:
        key = request.is_secure, request.host
        try:
            if key not in links:
                links[key] = http.client.HTTPConnection(request.host)
                links[key].auto_open = 0
                plain = socket.create_connection((address, ports[request.is_secure]), timeout=30)
                links[key].sock = UNVERIFIED.wrap_socket(plain, server_hostname=request.host) if key[0] else plain
            headers = {"Host": request.host} | ({"X-Canary": "always"} if request.wants_canary else {})
            if request.has_password:
                headers["Authorization"] = "Basic " + base64.b64encode(b"ann:sesame").decode()
            links[key].request("GET", request.path, headers=headers)
            response = links[key].getresponse()
            response.read()
        except (OSError, http.client.HTTPException):
            links.pop(key).close()
            answers.append(Answer(0))
            continue
        site = re.search(r"site(\d+)", response.getheader("X-Site") or response.getheader("WWW-Authenticate") or "")
        answers.append(Answer(response.status, int(site[1]) if site else None))
    for link in links.values():
        link.close()
    return answers


def wait_until(what: str, holds: Callable[[], object]) -> None:
    end = time.monotonic() + PATIENCE
    while not holds():
        if time.monotonic() > end:
            sys.exit(f"waited {PATIENCE} s in vain for {what}")
        time.sleep(0.2)


def create_fixtures(api: API, address: str) -> None:
    """Makes the applications, their Services, and what the protections name."""
    users = base64.b64encode(b"ann:{SHA}" + base64.b64encode(hashlib.sha1(b"sesame").digest())).decode()
    api.call("POST", "/api/v1/namespaces/default/secrets", {"metadata": {"name": "auth"}, "data": {"auth": users}})
    middlewares = {f"password{number}": {"secret": "auth", "realm": f"site{number}"} for number in range(APPLICATIONS)}
    for name, options in (middlewares | {"without-secret": {"secret": "missing"}}).items():
        head = {"apiVersion": "traefik.io/v1alpha1", "kind": "Middleware", "metadata": {"name": name}}
        path = "/apis/traefik.io/v1alpha1/namespaces/default/middlewares"
        api.call("POST", path, head | {"spec": {"basicAuth": options}})
    for number in range(APPLICATIONS):
        server = http.server.ThreadingHTTPServer((address, FIRST_PORT + number), Application)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        metadata = {"name": f"site{number}", "labels": {"kubernetes.io/service-name": f"site{number}"}}
        service = {"clusterIP": "None", "ports": [{"name": f"p{port}", "port": port} for port in SERVICE_PORTS]}
        api.call("POST", "/api/v1/namespaces/default/services", {"metadata": metadata, "spec": service})
        endpoints = {
            "metadata": metadata,
            "addressType": "IPv4",
            "ports": [{"name": f"p{port}", "port": FIRST_PORT + number} for port in SERVICE_PORTS],
            "endpoints": [{"addresses": [address], "conditions": {"ready": True, "serving": True}}],
        }
        api.call("POST", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", endpoints)


def plain_routers() -> list[dict[str, Any]]:
    """Returns the routes of the Traefik without muster's."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PLAIN_API)) as link:
        link.request("GET", "/api/http/routers?per_page=100000")
        routers: list[dict[str, Any]] = json.load(link.getresponse())
    return routers


def prepare(description: str | None) -> tuple[API, argparse.Namespace]:
    """Reads a trial's arguments, and starts the applications."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--kubeconfig", required=True, help="an administrator's, in JSON")
    parser.add_argument("--traefik", required=True, help="the program")
    parser.add_argument("--applications", required=True, help="an address of this machine that the ingress reaches")
    parser.add_argument("--ingress", required=True, help="the address of muster's Traefik")
    parser.add_argument("seeds", type=int, nargs="+")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        api = API(json.loads(Path(options.kubeconfig).read_text()), Path(folder))
    create_fixtures(api, options.applications)
    return api, options
