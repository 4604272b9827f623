"""Steps that bring what applications need."""

import os

import mirror
from applications import ARCHITECTURE, PROGRAMS, add_metrics_server, image_archive
from machines import DESK

from support.walk.deck import step
from support.walk.world import World

# It allows what the customer does, so that a fault of the rules interrupts the application.
POLICY = """
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: shop}
spec:
  podSelector: {matchLabels: {part-of: shop}}
  policyTypes: [Ingress, Egress]
  ingress: [{ports: [{port: web}, {port: writer}]}]
"""


@step("kubectl", "disable", "enable", copies=2)
def guard_shop(world: World) -> None:
    """The application gets a NetworkPolicy, which it keeps. The setting may be turned off and on."""
    world.type(world.server(), "muster kubectl apply -f -", POLICY)
    if world.random.random() < 0.5:
        world.type(world.server(), "muster disable network-policy")
        world.type(world.server(), "muster enable network-policy --force")


@step("images import", "images remove", "ctr")
def import_image(world: World) -> None:
    """An image is imported on all nodes, and removed."""
    server = world.server()
    server.path("/root/image.tar").write_bytes(image_archive("walk:1"))
    world.type(server, "muster images import /root/image.tar")
    for node in world.nodes:
        world.type(node, "muster ctr images list --quiet | grep walk:1")
    world.type(server, "muster images remove walk:1")


@step("helm", needs=lambda _: (PROGRAMS / "helm").exists())
def call_helm(world: World) -> None:
    """Helm is fetched, and lists the releases."""
    mirror.publish("helm", {f"linux-{ARCHITECTURE}/helm": PROGRAMS / "helm"})
    world.type(world.server(), "muster helm list")


def switch(world: World, add_on: str) -> None:
    """While an add-on is on, it has to work after every step."""
    world.type(world.server(), f"muster {'disable' if world.has(add_on) else 'enable'} {add_on}")


@step("enable", "disable", copies=2)
def switch_ingress(world: World) -> None:
    """The ingress is turned off, until muster advises it again."""
    switch(world, "ingress")


@step("enable", "disable", copies=2, needs=lambda _: "METRICS_SERVER" in os.environ)
def switch_metrics(world: World) -> None:
    """metrics-server is turned on, or off again. Needs METRICS_SERVER."""
    add_metrics_server()
    world.type(world.server(), f"muster set registry.registry.k8s.io=http://{DESK}:5000")
    switch(world, "metrics-server")
