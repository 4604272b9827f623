"""Objects and moments for the tests of the history and of undo."""

from datetime import UTC, datetime

from cluster import objects
from machines import Machine, wait_until

from support.definitions import wait_for_definitions

WIDGETS = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.lab.example}
spec:
  group: lab.example
  scope: Namespaced
  names: {kind: Widget, plural: widgets, shortNames: [wd]}
  versions:
    - {name: v1, served: true, storage: true,
       schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
"""


def add_widgets(server: Machine) -> None:
    server.shell("muster kubectl apply -f -", stdin=WIDGETS)
    wait_for_definitions(server)


def delete_namespace(server: Machine, name: str) -> None:
    server.shell(f"muster kubectl delete namespace {name} --timeout 4m")

    def are_gone() -> bool:
        return all(each["spec"]["claimRef"]["namespace"] != name for each in objects(server, "pv"))

    wait_until("the end of its volumes", are_gone, pause=0.5)


def now() -> str:
    return datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
