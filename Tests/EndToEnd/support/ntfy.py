"""A real ntfy server beside the cluster."""

import contextlib
import json
import subprocess
from collections.abc import Iterator
from typing import Any

from machines import DESK, ENVIRONMENT, LAB, Machine, wait_until

SERVER = f"http://{DESK}:2586"
TOPIC = f"{SERVER}/the-owners-topic"


@contextlib.contextmanager
def running() -> Iterator[None]:
    host = Machine("desk")
    serve = [str(LAB / "ntfy/bin/ntfy"), "serve", "--listen-http", f"{DESK}:2586"]
    # A test polls more often than ntfy allows by default. The cluster's machines keep the limit.
    serve += ["--visitor-request-limit-exempt-hosts", DESK]
    with open(host.folder / "ntfy.log", "ab") as log:
        server = subprocess.Popen([*host.enter(), *serve], env=ENVIRONMENT, stdout=log, stderr=log)
    try:
        wait_until("ntfy", lambda: host.shell(f"curl --silent --fail {SERVER}/v1/health"))
        yield
    finally:
        server.kill()
        server.wait()


def messages() -> list[dict[str, Any]]:
    """Returns all that a subscriber of the topic has got, the oldest first."""
    lines = Machine("desk").shell(f"curl --silent --fail '{TOPIC}/json?poll=1'").splitlines()
    return [json.loads(line) for line in lines]
