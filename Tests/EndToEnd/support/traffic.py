"""Runs probes on machines, and counts their failed requests."""

import json
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from cluster import CREDENTIALS
from machines import ENVIRONMENT, LabError, Machine, wait_until

from support.probe import API

PROBE = str(Path(__file__).with_name("probe.py"))
KINDS = ["proxy", "service", "web", "dns"]


@dataclass(frozen=True)
class Request:
    kind: str
    machine: str
    start: float
    seconds: float
    is_on_open_connection: bool
    error: str

    @property
    def failed_until(self) -> float:
        """A new connection that hangs says nothing about later ones. An open one keeps its client waiting."""
        return self.start + (self.seconds if self.is_on_open_connection else 0)


def seconds_of_failure(requests: Sequence[Request]) -> float:
    """Returns the time from the first failure to the last, including what succeeded between them."""
    failed = [request for request in requests if request.error]
    return max(each.failed_until for each in failed) - min(each.start for each in failed) if failed else 0


def web_pod(machine: Machine) -> int:
    """Returns the first process of the machine's web pod."""
    return int(wait_until("a web pod", lambda: machine.shell("pgrep --oldest --full '^/busybox httpd'"), pause=1))


class Traffic:
    """Requests from machines and from their web pods, from its creation until `stop`."""

    def __init__(self, clients: Sequence[Machine], asked: Machine) -> None:
        self.folder = tempfile.TemporaryDirectory()
        self.probes: list[tuple[Machine, Path, subprocess.Popen[bytes]]] = []
        names = [f"{each.name}-{kind}" for each in clients for kind in API]
        items = [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}} for name in names]
        asked.shell(
            "muster kubectl apply --server-side --validate=false -f -",
            stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}),
        )
        for machine in clients:
            self._start(machine, 1, ["proxy"])
            self._start(machine, web_pod(machine), KINDS[1:])

    def _start(self, machine: Machine, process: int, kinds: list[str]) -> None:
        name = f"{machine.name}-{kinds[0]}"
        network = machine.path(f"/proc/{process}/ns/net")
        command = ["nsenter", f"--net={network}", sys.executable, PROBE, str(CREDENTIALS), name, *kinds]
        path = Path(self.folder.name, name)
        with open(path, "wb") as output:
            probe = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output, env=ENVIRONMENT)
        self.probes.append((machine, path, probe))

    def requests(self) -> list[Request]:
        """Returns the requests that have ended, in the order of their starts."""
        found = []
        for machine, path, _ in self.probes:
            for line in path.read_text().split("\n")[:-1]:
                label, start, seconds, error = line.split(" ", 3)
                kind, _, connection = label.partition("/")
                found.append(Request(kind, machine.name, float(start), float(seconds), connection == "open", error))
        return sorted(found, key=lambda request: request.start)

    def wait_until_calm(self, since: float) -> None:
        """Waits until the last six requests of every kind and client, all later than `since`, have succeeded."""

        def is_calm() -> bool:
            requests = [request for request in self.requests() if request.start > since]
            for machine, _, _ in self.probes:
                for kind in KINDS:
                    last = [each.error for each in requests if (each.machine, each.kind) == (machine.name, kind)][-6:]
                    if last != [""] * 6:
                        raise LabError(f"{kind} on {machine.name}: {last}")
            return True

        wait_until("requests that succeed", is_calm, pause=0.5)

    def stop(self) -> list[Request]:
        for _, _, probe in self.probes:
            probe.communicate()
        requests = self.requests()
        self.folder.cleanup()
        if any(probe.returncode for _, _, probe in self.probes):
            raise LabError("a probe crashed")
        return requests
