"""Many pods under many NetworkPolicies, and two real ones whose connections are timed.

Each namespace has 10 applications of 10 pods, and a policy for each. That lets it call the next application of its
namespace, and admits the one before it, and the first application of all namespaces. One pod of each namespace runs
on the worker. The others are objects with an address, and run nowhere. If there are followers, they are bound to those.
"""

import contextlib
import ctypes
import http.client
import json
import os
import socket
import ssl
import struct
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from cluster import CREDENTIALS, Cluster, Object
from machines import LabError, Machine, wait_until
from support.pods import address, in_pod, pod

APPLICATIONS = 10
REPLICAS = 10
CLONE_NEWNET = 0x40000000
PORT = 9000
MONITORS = [{"namespaceSelector": {}, "podSelector": {"matchLabels": {"app": "app0"}}}]
# The seconds after which a connection counts as dropped, and those that a rate is measured for.
PATIENCE = 0.02
DURATION = 3
POLICIES = "/apis/networking.k8s.io/v1/namespaces/{}/networkpolicies"


@contextlib.contextmanager
def inside(network: str) -> Iterator[None]:
    """Sockets that the calling thread makes meanwhile belong to the network namespace of that file."""

    def enter(descriptor: int) -> None:
        if ctypes.CDLL(None, use_errno=True).setns(descriptor, CLONE_NEWNET):
            raise LabError(f"{network} cannot be entered: {os.strerror(ctypes.get_errno())}")

    with open("/proc/thread-self/ns/net") as own, open(network) as other:
        enter(other.fileno())
        try:
            yield
        finally:
            enter(own.fileno())


def network_of(machine: Machine, name: str) -> str:
    return str(machine.path(in_pod(machine, name).partition("=")[2].replace("/var/run/", "/run/")))


def policy(name: str, app: str, rules: Object) -> Object:
    return {"metadata": {"name": name}, "spec": {"podSelector": {"matchLabels": {"app": app}}} | rules}


def peers(app: str) -> list[Object]:
    return [{"podSelector": {"matchLabels": {"app": app}}}]


class API:
    """A client of a server's Kubernetes API on the test host, with a connection for each thread."""

    def __init__(self, server: Machine) -> None:
        self.server = server
        self.tls = ssl.create_default_context(cafile=CREDENTIALS / "ca.crt")
        self.tls.load_cert_chain(CREDENTIALS / "client.pem")
        self.local = threading.local()

    def send(self, method: str, path: str, body: Object) -> None:
        if not hasattr(self.local, "connection"):
            self.local.connection = http.client.HTTPSConnection(self.server.address, 6443, context=self.tls)
            with inside(f"/proc/{Machine('desk').pid}/ns/net"):
                self.local.connection.connect()
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        self.local.connection.request(method, path, json.dumps(body), {"Content-Type": kind})
        answer = self.local.connection.getresponse()
        text = answer.read().decode()
        if answer.status >= 300:
            raise LabError(f"{method} {path}: {text}")


class PolicyLoad:
    """The client runs on n2, and the server that it calls on the worker."""

    def __init__(self, cluster: Cluster, followers: list[str]) -> None:
        """`followers` are the names of further members, which get Nodes here."""
        self.cluster = cluster
        self.followers = followers
        self.worker = cluster.machines[3]
        self.api = API(cluster.servers[0])
        self.namespaces = 0
        for name in followers:
            spec = {"taints": [{"key": "stand-in", "effect": "NoSchedule"}]}
            self.api.send("POST", "/api/v1/nodes", {"metadata": {"name": name}, "spec": spec})
        for each in pod("caller", "caller", "n2"), pod("callee", "callee", self.worker.name):
            self.api.send("POST", "/api/v1/namespaces/default/pods", each)
        cluster.servers[0].shell("muster kubectl wait --for condition=Ready --timeout 2m pod/caller pod/callee")
        self.client = network_of(cluster.machines[1], "caller")
        self.target = (address(self.worker, "callee"), PORT)
        with inside(network_of(self.worker, "callee")):
            self.listener = socket.create_server(self.target, backlog=1000)
        threading.Thread(target=self._serve, daemon=True).start()
        rules = {"caller": {"egress": [{"to": peers("callee")}]}, "callee": {"ingress": [{"from": MONITORS}]}}
        for app, rule in rules.items():
            self.api.send("POST", POLICIES.format("default"), policy(app, app, rule))
        self._await_rules(self.worker, is_guarded=True)
        with inside(self.client):
            wait_until("the first policies", lambda: not self._connects())

    @property
    def pod_count(self) -> int:
        return self.namespaces * APPLICATIONS * REPLICAS

    @property
    def policy_count(self) -> int:
        return self.namespaces * APPLICATIONS

    def grow(self, namespaces: int) -> None:
        with ThreadPoolExecutor(4) as threads:
            list(threads.map(self._add_namespace, range(self.namespaces, namespaces)))
        self.namespaces = namespaces
        ready = "muster kubectl wait --for condition=Ready --timeout 3m --all-namespaces pods --selector runs"
        self.cluster.servers[0].shell(ready)

    def _add_namespace(self, number: int) -> None:
        name = f"team{number}"
        self.api.send("POST", "/api/v1/namespaces", {"metadata": {"name": name}})
        wait_until("its account", lambda: self._has_account(name))
        for app in range(APPLICATIONS):
            ports = [{"port": 80 + number}]
            rules = {
                "ingress": [{"from": peers(f"app{(app - 1) % APPLICATIONS}") + MONITORS, "ports": ports}],
                "egress": [{"to": peers(f"app{(app + 1) % APPLICATIONS}"), "ports": ports}],
            }
            self.api.send("POST", POLICIES.format(name), policy(f"app{app}", f"app{app}", rules))
        pods = f"/api/v1/namespaces/{name}/pods"
        for place in range(APPLICATIONS * REPLICAS):
            each = pod(f"pod{place}", f"app{place % APPLICATIONS}", self.worker.name)
            if place == number:
                each["metadata"]["labels"]["runs"] = "yes"
                self.api.send("POST", pods, each)
                continue
            node = self.followers[(number + place) % len(self.followers)] if self.followers else ""
            each["spec"] |= {"nodeName": node, "schedulerName": "none", "tolerations": [{"operator": "Exists"}]}
            self.api.send("POST", pods, each)
            status = {"podIP": f"10.244.{100 + number}.{2 + place}"}
            self.api.send("PATCH", f"{pods}/pod{place}/status", {"status": status})

    def _has_account(self, namespace: str) -> bool:
        self.api.send("GET", f"/api/v1/namespaces/{namespace}/serviceaccounts/default", {})
        return True

    def _serve(self) -> None:
        buffer = bytearray(1 << 20)
        while True:
            with self.listener.accept()[0] as connection, contextlib.suppress(ConnectionError):
                while connection.recv_into(buffer):
                    pass

    def _connects(self) -> bool:
        try:
            socket.create_connection(self.target, PATIENCE).close()
        except TimeoutError:
            return False
        return True

    def allow(self, peer_count: int = 1, port_count: int = 1) -> None:
        blocks = [{"ipBlock": {"cidr": f"172.20.{each // 100}.{each % 100 * 2}/32"}} for each in range(1, peer_count)]
        ports = [{"port": PORT + 2 * each} for each in range(port_count)]
        rules = {"ingress": [{"from": peers("caller") + blocks, "ports": ports}]}
        self.api.send("POST", POLICIES.format("default"), policy("allow", "callee", rules))

    def seconds_to_enforce(self, peer_count: int = 1, port_count: int = 1) -> tuple[float, float]:
        """Returns the seconds until a new policy holds, and until its deletion does."""
        with inside(self.client):
            if self._connects():
                raise LabError("the connection is open without its policy")
            start = time.monotonic()
            self.allow(peer_count, port_count)
            wait_until("the allowed connection", self._connects, seconds=60, pause=0)
            allowed = time.monotonic()
            self.api.send("DELETE", POLICIES.format("default") + "/allow", {})
            last = allowed
            # A single timeout can come from a busy machine.
            while time.monotonic() < last + 0.5:
                if self._connects():
                    last = time.monotonic()
                    time.sleep(PATIENCE)
                if last > allowed + 60:
                    raise LabError("the connection stays open without its policy")
        return allowed - start, last - allowed

    def busy_share(self) -> float:
        """Returns the percent of a core that the agent of n2 takes while pods change their labels."""

        def seconds() -> float:
            fields = self.cluster.machines[1].shell("cat /proc/$(systemctl show -P MainPID muster)/stat").split()
            return sum(map(int, fields[13:17])) / os.sysconf("SC_CLK_TCK")

        before, start = seconds(), time.monotonic()
        for change in range(50):
            labels = {"app": f"app{change % APPLICATIONS}"}
            self.api.send("PATCH", "/api/v1/namespaces/team0/pods/pod99", {"metadata": {"labels": labels}})
            time.sleep(max(0.0, start + (change + 1) / 5 - time.monotonic()))
        return 100 * (seconds() - before) / (time.monotonic() - start)

    def rates(self, is_guarded: bool) -> tuple[float, float]:
        """Returns the MB a second of one connection, and the new connections a second."""
        for machine in self.cluster.machines[1], self.worker:
            self._await_rules(machine, is_guarded)
        chunk = bytes(1 << 20)
        chunks = connections = 0
        with inside(self.client):
            with socket.create_connection(self.target, 10) as connection:
                end = time.monotonic() + DURATION
                while time.monotonic() < end:
                    connection.sendall(chunk)
                    chunks += 1
            end = time.monotonic() + DURATION
            while time.monotonic() < end:
                with socket.create_connection(self.target, 10) as connection:
                    # A reset frees the port at once.
                    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                connections += 1
        return chunks * len(chunk) / 1e6 / DURATION, connections / DURATION

    @staticmethod
    def _await_rules(machine: Machine, is_guarded: bool) -> None:
        listing = "nft --terse list table inet muster_policy || true"
        wait_until(f"the rules of {machine.name}", lambda: ("@peers" in machine.shell(listing)) == is_guarded, pause=1)
