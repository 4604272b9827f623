"""Tries generated Ingresses on muster's Traefik, and on one that ignores muster's routes.

It runs where it reaches the cluster, and serves as the applications. The cluster has Traefik's definitions.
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
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from support.sites import MOST_SITES, REQUESTS, Answer, Request, Rule, Site, generate, harm, hole

INGRESSES = "/apis/networking.k8s.io/v1/namespaces/default/ingresses"
FIRST_PORT = 9100
PLAIN_PORTS = (9080, 9443)
PLAIN_API = 9081
# Seconds. Every wait is for a fact, and ends only a failing run.
PATIENCE = 120
SETTLING = 20
UNVERIFIED = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
UNVERIFIED.check_hostname = False
UNVERIFIED.verify_mode = ssl.CERT_NONE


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
        self.authority: str = cluster["certificate-authority-data"]
        self.address = urlsplit(cluster["server"]).netloc
        self.context = ssl.create_default_context(cadata=base64.b64decode(self.authority).decode())
        parts = [base64.b64decode(user[f"client-{part}-data"]) for part in ("certificate", "key")]
        (folder / "client.pem").write_bytes(b"\n".join(parts))
        self.context.load_cert_chain(folder / "client.pem")

    def call(self, method: str, path: str, body: object = None) -> Any:
        with contextlib.closing(http.client.HTTPSConnection(self.address, context=self.context, timeout=60)) as link:
            link.request(method, path, json.dumps(body) if body else None, {"Content-Type": "application/json"})
            response = link.getresponse()
            answer = json.load(response)
        if response.status >= 300 and response.status != http.HTTPStatus.CONFLICT:
            sys.exit(f"{method} {path}: {answer['message']}")
        return answer


def ask(address: str, ports: tuple[int, int], requests: list[Request]) -> list[Answer]:
    """Sends requests without a password or a certificate."""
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
            links[key].request("GET", request.path, headers={"Host": request.host})
            response = links[key].getresponse()
            response.read()
        except (OSError, http.client.HTTPException):
            links.pop(key).close()
            answers.append(Answer(0))
            continue
        site = re.search(r"site(\d)", response.getheader("X-Site") or response.getheader("WWW-Authenticate") or "")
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
    for name, data in {"auth": {"auth": users}, "clients": {"ca.crt": api.authority}}.items():
        api.call("POST", "/api/v1/namespaces/default/secrets", {"metadata": {"name": name}, "data": data})
    middlewares = {f"password{number}": {"secret": "auth", "realm": f"site{number}"} for number in range(MOST_SITES)}
    for name, options in (middlewares | {"without-secret": {"secret": "missing"}}).items():
        head = {"apiVersion": "traefik.io/v1alpha1", "kind": "Middleware", "metadata": {"name": name}}
        path = "/apis/traefik.io/v1alpha1/namespaces/default/middlewares"
        api.call("POST", path, head | {"spec": {"basicAuth": options}})
    for number in range(MOST_SITES):
        server = http.server.ThreadingHTTPServer((address, FIRST_PORT + number), Application)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        metadata = {"name": f"site{number}", "labels": {"kubernetes.io/service-name": f"site{number}"}}
        service = {"clusterIP": "None", "ports": [{"name": "http", "port": 80}]}
        api.call("POST", "/api/v1/namespaces/default/services", {"metadata": metadata, "spec": service})
        endpoints = {
            "metadata": metadata,
            "addressType": "IPv4",
            "ports": [{"name": "http", "port": FIRST_PORT + number}],
            "endpoints": [{"addresses": [address], "conditions": {"ready": True, "serving": True}}],
        }
        api.call("POST", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", endpoints)


def start_plain_traefik(api: API, program: str, kubeconfig: str) -> subprocess.Popen[bytes]:
    """It has the arguments of muster's, but sees only the generated Ingresses, and writes no status."""
    pods = api.call("GET", "/apis/apps/v1/namespaces/kube-system/daemonsets/muster-ingress")["spec"]["template"]
    own = re.compile(r"\.address=|publish|providers\.file|--api\.")
    arguments = [word for word in pods["spec"]["containers"][0]["args"] if not own.search(word)]
    ports = {"web": PLAIN_PORTS[0], "websecure": PLAIN_PORTS[1], "ping": PLAIN_API + 1, "traefik": PLAIN_API}
    arguments += [f"--entrypoints.{name}.address=127.0.0.1:{port}" for name, port in ports.items()]
    arguments += ["--providers.kubernetesingress.labelselector=generated", "--api.insecure=true", "--log.level=FATAL"]
    return subprocess.Popen([program, *arguments], env={"KUBECONFIG": kubeconfig})


def tied_sites() -> set[tuple[int, int]]:
    """Returns the pairs of sites that have routes of one priority, which Traefik orders by chance."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PLAIN_API)) as link:
        link.request("GET", "/api/http/routers?per_page=1000")
        routers = json.load(link.getresponse())
    routes = {
        (int(site[1]), router.get("priority"), router["provider"])
        for router in routers
        if (site := re.search(r"site(\d)", router["service"]))
    }
    return {(one[0], other[0]) for one in routes for other in routes if one[1:] == other[1:]}


def install(api: API, seed: int, sites: list[Site], address: str, ports: tuple[int, int]) -> None:
    """Replaces the Ingresses, and returns once muster and both Traefiks have read them."""
    api.call("DELETE", INGRESSES + "?labelSelector=generated")
    for site in sites:
        api.call("POST", INGRESSES, site.manifest(f"seed{seed}-{site.number}"))
    # Changes arrive in their order. muster adds a copy of this exact path, which loses to the prefix.
    host = f"seed{seed}.{'mark' * 15}.invalid"
    mark = Site(0, "traefik", (Rule(host, "/", "", "Prefix"), Rule(host, "/a", "", "Exact")), {}, False, False)
    api.call("POST", INGRESSES, mark.manifest(f"seed{seed}-mark"))

    def is_copied() -> bool:
        copies = api.call("GET", INGRESSES + "?labelSelector=!generated")["items"]
        return f"seed{seed}-mark" in [copy["metadata"].get("annotations", {}).get("muster/for") for copy in copies]

    wait_until("muster's routes", is_copied)
    for name in "traefik", "nginx":
        last = Site(1, name, (Rule(f"{name}.{host}", "/", "", "Prefix"),), {}, False, False)
        api.call("POST", INGRESSES, last.manifest(f"seed{seed}-{name}"))
    marks = [Request(False, f"{name}.{host}", "/") for name in ("traefik", "nginx")]
    wait_until("plain Traefik", lambda: ask("127.0.0.1", PLAIN_PORTS, marks) == [Answer(200, 1)] * 2)
    wait_until("muster's Traefik", lambda: ask(address, ports, marks) == [Answer(200, 1)] * 2)


def read_notices(api: API, seed: int) -> dict[int, str]:
    """Returns what muster's Events say about each site."""
    notices: dict[int, str] = {}
    for event in api.call("GET", "/api/v1/namespaces/default/events?fieldSelector=reason=NotServedAsWritten")["items"]:
        if name := re.fullmatch(rf"seed{seed}-(\d)", event["involvedObject"]["name"]):
            notices[int(name[1])] = notices.get(int(name[1]), "") + event["message"]
    return notices


def violations(sites: list[Site], notices: dict[int, str], address: str, ports: tuple[int, int]) -> list[str]:
    ties = tied_sites()
    found = []
    for request, plain, answer in zip(
        REQUESTS, ask("127.0.0.1", PLAIN_PORTS, REQUESTS), ask(address, ports, REQUESTS), strict=True
    ):
        if reason := hole(sites, request, answer, notices):
            found.append(f"hole at {request}: {reason}")
        if (plain.site, answer.site) not in ties and (reason := harm(sites, request, plain, answer, notices)):
            found.append(f"harm at {request}: {reason}")
    return found


def try_seed(api: API, seed: int, sites: list[Site], address: str, ports: tuple[int, int]) -> list[str]:
    """Returns the violations that last. muster's other routes may arrive after the copy, and its Events do."""
    install(api, seed, sites, address, ports)
    end = time.monotonic() + SETTLING
    while (found := violations(sites, read_notices(api, seed), address, ports)) and time.monotonic() < end:
        time.sleep(2)
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kubeconfig", required=True, help="an administrator's, in JSON")
    parser.add_argument("--traefik", required=True, help="the program")
    parser.add_argument("--applications", required=True, help="an address of this machine that the ingress reaches")
    parser.add_argument("--ingress", required=True, help="the address of muster's Traefik")
    parser.add_argument("--ports", type=int, nargs=2, default=[80, 443], help="its ports")
    parser.add_argument("seeds", type=int, nargs="+")
    options = parser.parse_args()
    failed = []
    with tempfile.TemporaryDirectory() as folder:
        api = API(json.loads(Path(options.kubeconfig).read_text()), Path(folder))
    create_fixtures(api, options.applications)
    plain = start_plain_traefik(api, options.traefik, options.kubeconfig)
    try:
        for seed in options.seeds:
            sites = generate(seed)
            found = try_seed(api, seed, sites, options.ingress, tuple(options.ports))
            if found:
                failed.append(seed)
                print(f"seed {seed}: {len(found)} violations", *found[:4], *sites, sep="\n  ", flush=True)
            else:
                print(f"seed {seed} holds", flush=True)
    finally:
        plain.kill()
        plain.wait()
    if failed:
        sys.exit(f"the laws fail for the seeds {failed}")


if __name__ == "__main__":
    main()
