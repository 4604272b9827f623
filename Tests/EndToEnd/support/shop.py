"""The application of shop.yaml, and the questions that show whether it serves and has its orders."""

from pathlib import Path

from cluster import Object, objects, ready_condition
from machines import LAB, LabError, Machine, wait_until
from registry import add_image

from support import bank
from support.checks import require

MANIFEST = Path(__file__).with_name("shop.yaml")
KUBECTL = "muster kubectl --namespace shop"
CLAIM = "shop/data-db-0"
IN_DATABASE = f"{KUBECTL} exec -i db-0 --container postgres --"
# Three web servers and the client.
STATELESS_COUNT = 4


def deploy(server: Machine) -> None:
    """Starts the shop, with the database, the client and one web server on that machine."""
    bank.gather_databases(root := LAB / "shop", ["postgres", "initdb", "psql"], user=70)
    # As the official image of PostgreSQL has it.
    add_image("shop-db:1", [root], stop_signal="SIGINT")
    server.shell("muster kubectl create namespace shop")
    server.shell(f"{KUBECTL} apply -f - --selector tier=web", stdin=MANIFEST.read_text())
    wait_until("the web servers", lambda: len(stateless_pods(server)) == 3, pause=1)
    others = f"--selector kubernetes.io/hostname!={server.name}"
    server.shell(f"muster kubectl cordon {others}")
    server.shell(f"{KUBECTL} apply -f -", stdin=MANIFEST.read_text())
    wait_for_order(server)
    server.shell(f"muster kubectl uncordon {others}")


def stateless_pods(asked: Machine) -> list[Object]:
    """Returns those that are ready."""
    pods = objects(asked, "pods --namespace shop --selector 'app in (web, client)'")
    return [pod for pod in pods if ready_condition(pod).get("status") == "True"]


def ask(server: Machine, question: str) -> str:
    return server.shell(f"{IN_DATABASE} psql --quiet --tuples-only --no-align -v ON_ERROR_STOP=1", question)


def orders(server: Machine) -> set[str]:
    """Returns the committed orders, as soon as the database answers."""
    answer = wait_until("the database", lambda: [ask(server, "select id from orders")], seconds=600, pause=2)
    return set(answer[0].split())


def wait_for_order(server: Machine) -> None:
    known = orders(server)
    wait_until("a new order of the client", lambda: orders(server) - known, pause=1)


def require_orders(what: str, server: Machine, earlier: set[str]) -> None:
    """The first database that answers has those orders, and then takes new ones."""
    if lost := earlier - orders(server):
        raise LabError(f"this does not hold: {what}. It lacks {len(lost)} of {len(earlier)} orders")
    wait_for_order(server)
    require(f"{what}: {len(earlier)} orders", bool(earlier))


def address(asked: Machine) -> str:
    return asked.shell(f"{KUBECTL} get service web --output jsonpath={{.spec.clusterIP}}")
