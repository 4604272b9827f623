"""The objects of a large cluster, in real API servers.

Each stand-in Node has 25 ready pods behind 5 Services, and renews its Lease as a kubelet does. Nothing runs there.
For every two of them, five real volumes are on the real machines.
"""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime

from cluster import Cluster, Object
from machines import wait_until
from policy_load import API

SERVICES = 5
REPLICAS = 5
LABELS = {"app": "stand-in"}
NAMESPACE = "/api/v1/namespaces/default"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
READY = [{"type": "Ready", "status": "True"}]


def renewal() -> Object:
    return {"renewTime": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")}


class StandIns:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.api = API(cluster.servers[0])
        self.nodes: list[str] = []
        self.volumes = 0
        threading.Thread(target=self._renew_leases, daemon=True).start()

    def __str__(self) -> str:
        services = len(self.nodes) * SERVICES
        return f"{len(self.nodes)} Nodes, {services * REPLICAS:,} pods, {services:,} Services, {self.volumes} volumes"

    def grow(self, nodes: int) -> None:
        volumes = nodes * 5 // 2
        with ThreadPoolExecutor(4) as threads:
            list(threads.map(self._add_claim, range(self.volumes, volumes)))
            list(threads.map(self._add_node, range(len(self.nodes), nodes)))
        self.volumes = volumes

        def count(what: str, path: str, value: str) -> int:
            query = f"get {what} --selector app=stand-in -o jsonpath='{{.items[*].{path}}}'"
            return self.cluster.servers[0].shell(f"muster kubectl {query}").split().count(value)

        wait_until("the volumes", lambda: count("pvc", "status.phase", "Bound") == volumes, seconds=600, pause=5)
        wait_until(
            "the endpoints",
            lambda: count("endpointslices", "endpoints[*].conditions.ready", "true") == nodes * SERVICES * REPLICAS,
            seconds=600,
            pause=5,
        )

    def _add_claim(self, number: int) -> None:
        machine = self.cluster.machines[number % len(self.cluster.machines)]
        # This is how the scheduler asks for a volume.
        annotations = {"volume.kubernetes.io/selected-node": machine.name}
        claim = {
            "metadata": {"name": f"data{number}", "labels": LABELS, "annotations": annotations},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
        }
        self.api.send("POST", f"{NAMESPACE}/persistentvolumeclaims", claim)

    def _add_node(self, number: int) -> None:
        name = f"stand-in{number}"
        spec = {"taints": [{"key": "stand-in", "effect": "NoSchedule"}]}
        node = {"metadata": {"name": name, "labels": LABELS}, "spec": spec, "status": {"conditions": READY}}
        self.api.send("POST", "/api/v1/nodes", node)
        lease = {"holderIdentity": name, "leaseDurationSeconds": 40} | renewal()
        self.api.send("POST", LEASES, {"metadata": {"name": name}, "spec": lease})
        self.nodes.append(name)
        for service in range(SERVICES):
            selector = {"service": f"{name}-{service}"}
            for replica in range(REPLICAS):
                address = f"10.200.{number}.{2 + service * REPLICAS + replica}"
                self._add_pod(f"{name}-{service}-{replica}", name, selector, address)
            metadata = {"name": selector["service"], "labels": LABELS}
            ports = {"selector": selector, "ports": [{"port": 80}]}
            self.api.send("POST", f"{NAMESPACE}/services", {"metadata": metadata, "spec": ports})

    def _add_pod(self, name: str, node: str, labels: Object, address: str) -> None:
        spec = {"nodeName": node, "containers": [{"name": "app", "image": "busybox:lab"}]}
        pod = {"metadata": {"name": name, "labels": LABELS | labels}, "spec": spec}
        self.api.send("POST", f"{NAMESPACE}/pods", pod)
        status = {"phase": "Running", "podIP": address, "conditions": READY}
        self.api.send("PATCH", f"{NAMESPACE}/pods/{name}/status", {"status": status})

    def _renew_leases(self) -> None:
        while True:
            names, start = list(self.nodes), time.monotonic()
            for place, name in enumerate(names):
                time.sleep(max(0, start + 10 * place / len(names) - time.monotonic()))
                self.api.send("PATCH", f"{LEASES}/{name}", {"spec": renewal()})
            time.sleep(max(0, start + 10 - time.monotonic()))
