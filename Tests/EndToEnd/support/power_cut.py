"""The README's first promise, for the shop. It is judged by order, against Kubernetes's own timeouts."""

from cluster import objects
from machines import Machine, wait_until

from support import shop
from support.checks import expect, require


class PowerCut:
    """Cuts the power of the machine that has the database, the client and one of three web servers."""

    def __init__(self, victim: Machine, witness: Machine) -> None:
        self.victim, self.witness = victim, witness
        shop.deploy(victim)
        pods = wait_until("the shop", self.all_stateless, pause=1)
        self.pods = [name for name, node in pods.items() if node == victim.name]
        require(f"{victim.name} has the client and a web server", len(self.pods) == 2)
        self.address = shop.address(witness)
        self.orders = shop.orders(witness)
        self.stays = f"shop/db-0 stays on {victim.name} with a local volume"
        expect("what-if names the pod that would stay", witness, f"muster what-if fail {victim.name}", self.stays)

    def all_stateless(self) -> dict[str, str]:
        """Returns the node of each stateless pod; nothing unless all are ready."""
        pods = {pod["metadata"]["name"]: pod["spec"]["nodeName"] for pod in shop.stateless_pods(self.witness)}
        return pods if len(pods) == shop.STATELESS_COUNT else {}

    def cut(self) -> None:
        self.victim.power_off()
        requests = f"for _ in $(seq 40); do curl --silent --fail --max-time 2 {self.address}; done"
        wait_until("40 answers in a row", lambda: self.witness.shell(requests))
        query = f"nodes --field-selector metadata.name={self.victim.name}"
        (node,) = wait_until("the API", lambda: objects(self.witness, query))
        # muster changes only the condition Ready. Kubernetes changes all, at the end of its grace period.
        memory = next(each for each in node["status"]["conditions"] if each["type"] == "MemoryPressure")
        require("traffic has left before Kubernetes noticed the death", memory["status"] == "False")

    def require_failover(self) -> None:
        def have_moved() -> bool:
            pods = self.all_stateless()
            return bool(pods) and self.victim.name not in pods.values()

        wait_until("all stateless pods elsewhere", have_moved, seconds=600, pause=2)
        for pod in objects(self.witness, f"pods --namespace shop --field-selector spec.nodeName={self.victim.name}"):
            if (name := pod["metadata"]["name"]) in self.pods:
                reasons = [each.get("reason") for each in pod["status"]["conditions"]]
                require(f"{name} was replaced before Kubernetes evicted it", "DeletionByTaintManager" not in reasons)
                self.pods.remove(name)
        require("each of them was judged", not self.pods)
        expect("status names the pod that stays", self.witness, "muster status", self.stays)

    def require_recovery(self) -> None:
        shop.require_orders("the database is back with its machine", self.witness, self.orders)
