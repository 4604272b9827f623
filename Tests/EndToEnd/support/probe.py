"""Sends requests as the clients of a cluster do, until its input ends, and prints what became of each.

    probe.py FOLDER NAME KIND...

It runs in the network of a machine or a pod. FOLDER has ca.crt and the administrator's client.pem. NAME
is the client's own ConfigMap. Each line of the output is `KIND START SECONDS ERROR`, with the monotonic
clock; ERROR is empty for a request that succeeded. KIND ends with `/open` for a connection that is kept.

    proxy    the API through the node's proxy: reads on new connections, reads and writes on open ones
    service  the same through the Service `kubernetes`
    web      a page from the Service `web`
    dns      a name from the cluster's DNS

    page@ADDRESS, api@ADDRESS   a page, or reads and writes at port 6443: ten times a second
"""

import http.client
import json
import os
import socket
import ssl
import sys
import threading
import time
from collections.abc import Callable

API = {"proxy": ("127.0.0.1", 16443), "service": ("10.96.0.1", 443)}
WEB = "10.96.0.80"
DNS = "10.96.0.10"
# An answer that takes longer counts as a failure. In CI, only one that does not come should.
PATIENCE = 30.0 if os.environ.get("CI") == "true" else 3.0


class WrongAnswer(Exception):
    pass


class APIClient:
    """A client that reads or changes a ConfigMap, and checks the server's certificate."""

    def __init__(self, address: tuple[str, int], tls: ssl.SSLContext, name: str, method: str, timeout: float) -> None:
        self.method = method
        self.connection = http.client.HTTPSConnection(*address, context=tls, timeout=timeout)
        self.path = f"/api/v1/namespaces/default/configmaps/{name}"

    def call(self) -> None:
        """Keeps the connection after an error of the server, as Kubernetes's clients do."""
        is_reused = self.connection.sock is not None
        try:
            status = self._send()
        except (ConnectionError, ssl.SSLEOFError):
            # HTTP/1.1 cannot announce that a server closes an idle connection. So clients repeat the request.
            if not is_reused:
                raise
            status = self._send()
        if status != 200:
            raise WrongAnswer(f"status {status}")

    def _send(self) -> int:
        body = json.dumps({"data": {"time": str(time.time())}}).encode() if self.method == "PATCH" else None
        try:
            self.connection.request(self.method, self.path, body, {"Content-Type": "application/merge-patch+json"})
            answer = self.connection.getresponse()
            answer.read()
        except BaseException:
            self.connection.close()
            raise
        if answer.status in (429, 503) and (pause := answer.getheader("Retry-After")):
            time.sleep(int(pause))
            return self._send()
        return answer.status


def read_once(address: tuple[str, int], tls: ssl.SSLContext, name: str) -> None:
    client = APIClient(address, tls, name, "GET", PATIENCE)
    client.call()
    client.connection.close()


def get_page(host: str = WEB, timeout: float = PATIENCE) -> None:
    connection = http.client.HTTPConnection(host, timeout=timeout)
    try:
        connection.request("GET", "/")
        if b"web" not in connection.getresponse().read():
            raise WrongAnswer("another page")
    finally:
        connection.close()


def resolve() -> None:
    name = b"\3web\7default\3svc\7cluster\5local\0"
    with socket.socket(type=socket.SOCK_DGRAM) as dns:
        dns.settimeout(PATIENCE)
        dns.connect((DNS, 53))
        dns.send(os.urandom(2) + b"\1\0\0\1" + bytes(6) + name + b"\0\1\0\1")
        if not dns.recv(512).endswith(socket.inet_aton(WEB)):
            raise WrongAnswer("another address")


class Probe:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.running: dict[object, tuple[str, float]] = {}

    def measure(self, kind: str, request: Callable[[], None]) -> None:
        key, start, error = object(), time.monotonic(), ""
        with self.lock:
            self.running[key] = (kind, start)
        try:
            request()
        except (OSError, http.client.HTTPException, WrongAnswer) as problem:
            error = str(problem) or type(problem).__name__
        seconds = time.monotonic() - start
        with self.lock:
            del self.running[key]
            print(kind, start, seconds, error or ("too slow" if seconds > PATIENCE else ""), flush=True)

    def repeat(self, kind: str, request: Callable[[], None], pause: float, waits: bool = False) -> None:
        """Sends requests in the background; with `waits`, each only after the answer to the last."""

        def loop() -> None:
            while True:
                thread = threading.Thread(target=self.measure, args=(kind, request), daemon=True)
                thread.start()
                if waits:
                    thread.join()
                time.sleep(pause)

        threading.Thread(target=loop, daemon=True).start()

    def end(self) -> None:
        """Reports the requests that hang. Those that are under way get their time first."""
        with self.lock:
            pending = dict(self.running)
        for key, (_, start) in pending.items():
            while key in self.running and time.monotonic() - start <= PATIENCE:
                time.sleep(0.05)
        with self.lock:
            for kind, start in self.running.values():
                if (seconds := time.monotonic() - start) > PATIENCE:
                    print(kind, start, seconds, "no answer", flush=True)
            os._exit(0)


def start(probe: Probe, kind: str, tls: ssl.SSLContext, name: str) -> None:
    what, _, host = kind.partition("@")
    if what == "page":
        # So short that a lost first packet is not sent again.
        return probe.repeat(what, lambda: get_page(host, timeout=1), pause=0.1)
    if what == "api":
        probe.repeat(what, lambda: read_once((host, 6443), tls, name), pause=0.2)
        return probe.repeat(what, APIClient((host, 6443), tls, name, "PATCH", PATIENCE).call, pause=0.2, waits=True)
    if kind not in API:
        return probe.repeat(kind, get_page if kind == "web" else resolve, pause=0.5)
    probe.repeat(kind, lambda: read_once(API[kind], tls, name), pause=0.5)
    for method in "PATCH", "GET", "GET":
        # Kubernetes's clients give up a silent connection after 45 s.
        client = APIClient(API[kind], tls, name, method, timeout=45)
        probe.repeat(f"{kind}/open", client.call, pause=1, waits=True)
    return None


def main(folder: str, name: str, *kinds: str) -> None:
    tls = ssl.create_default_context(cafile=f"{folder}/ca.crt")
    tls.load_cert_chain(f"{folder}/client.pem")
    probe = Probe()
    for kind in kinds:
        start(probe, kind, tls, name)
    sys.stdin.read()
    probe.end()


if __name__ == "__main__":
    main(*sys.argv[1:])
