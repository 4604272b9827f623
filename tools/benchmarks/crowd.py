"""Stand-ins for many workers, on the test host.

Each joins with a key of its own, accepts connections at the ports of the kubelet and the agent, sends a heartbeat
a second, and follows the list of API servers. Some also follow the NetworkPolicies, as an agent does.
"""

import contextlib
import http.client
import json
import os
import random
import re
import socket
import ssl
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path

from machines import DESK, LabError, Machine, run
from policy_load import inside

AGENT_PORT = 25000
KUBELET_PORT = 10250


def new_identity() -> ssl.SSLContext:
    tls = ssl.create_default_context()
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    with tempfile.NamedTemporaryFile() as pem:
        new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=w -keyout -"
        Path(pem.name).write_text(run(*new.split()))
        tls.load_cert_chain(pem.name)
    return tls


def on_desk(work: Callable[..., None], *arguments: object) -> threading.Thread:
    def play() -> None:
        with inside(f"/proc/{Machine('desk').pid}/ns/net"):
            work(*arguments)

    thread = threading.Thread(target=play, daemon=True)
    thread.start()
    return thread


class Crowd:
    def __init__(self, servers: list[Machine], release: str) -> None:
        self.servers = servers
        self.release = release
        self.identities: dict[str, ssl.SSLContext] = {}
        self.cluster = json.loads(servers[0].shell("cat /var/lib/muster/identity/node.json"))["cluster"]
        self.token = servers[0].shell("muster add-node --worker --uses 0 --format token").strip()
        for server in servers:
            server.shell(f"ip route replace 10.1.0.0/16 via {DESK}")
        Machine("desk").shell("ip route replace local 10.1.0.0/16 dev lo")
        for port in AGENT_PORT, KUBELET_PORT:
            on_desk(self._accept, port)
        on_desk(self._beat)

    def grow(self, count: int) -> None:
        with inside(f"/proc/{Machine('desk').pid}/ns/net"):
            for number in range(len(self.identities) + 1, count + 1):
                self._join(number)

    def follow_policies(self) -> None:
        for place, identity in enumerate(self.identities.values()):
            path = "/v1/network-policy/rules?sets=true&version={}"
            on_desk(self._follow, place, identity, path, rb'"version":"([^"]+)"}$')

    def _join(self, number: int) -> None:
        name, identity = f"w{number}", new_identity()
        request = {
            "command": f"{int(time.time() * 1000):012x}{os.urandom(10).hex()}",
            "token": self.token,
            "node": f"{number:016x}",
            "name": name,
            "role": "worker",
            "clusterAddress": f"10.1.{number // 250}.{number % 250 + 1}:{AGENT_PORT}",
            "extraAddresses": [],
            "failureDomain": "1",
            "version": f"0.7.0+kubelet.{self.release}",
            "eventFormat": 1,
            "clock": int(time.time() * 1000),
            "dryRun": False,
        }
        self.identities[name] = identity
        connection = http.client.HTTPSConnection(self.servers[0].address, AGENT_PORT, context=identity)
        connection.request("POST", "/v1/join", json.dumps(request), {"Content-Type": "application/json"})
        if (answer := connection.getresponse()).status != 200:
            raise LabError(f"a join failed: {answer.read().decode()}")
        connection.close()
        # A worker that does not ask counts as out of contact, and the leader keeps looking for it.
        path = f"/v1/endpoints?wait={random.randint(24, 30)}&after={{}}"
        on_desk(self._follow, number, identity, path, rb'"index":(\d+)')

    def _accept(self, port: int) -> None:
        with socket.create_server(("", port), backlog=1000) as listener:
            while True:
                listener.accept()[0].close()

    def _beat(self) -> None:
        with socket.socket(type=socket.SOCK_DGRAM) as udp:
            while True:
                for first in range(1, 11):
                    for number in range(first, len(self.identities) + 1, 10):
                        for server in self.servers:
                            udp.sendto(f"{self.cluster}{number:016x}".encode(), (server.address, AGENT_PORT))
                    time.sleep(0.1)

    def _follow(self, place: int, identity: ssl.SSLContext, path: str, version_pattern: bytes) -> None:
        """Polls a server again and again, each time with the version of its last answer."""
        server, version = self.servers[place % len(self.servers)], "0"
        while True:
            connection = http.client.HTTPSConnection(server.address, AGENT_PORT, context=identity)
            # An agent that restarts ends the connection.
            with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
                while True:
                    connection.request("GET", path.format(version))
                    answer = connection.getresponse()
                    body = answer.read()
                    if answer.status != 200:
                        break
                    if new := re.search(version_pattern, body):
                        version = new[1].decode()
            time.sleep(2)
