"""Waits for CustomResourceDefinitions."""

from machines import Machine, wait_until


def wait_for_definitions(server: Machine, kubectl: str = "muster kubectl") -> None:
    """Returns once all are served. `kubectl wait` fails for one that has no conditions yet."""
    wait_until("the definitions", lambda: server.shell(f"{kubectl} wait --for condition=Established crd --all"))
