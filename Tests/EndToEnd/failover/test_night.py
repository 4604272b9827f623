"""A bad night: each fault is one message to the owner and one row of `muster incidents`."""

import contextlib
import json
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from datetime import datetime
from typing import Any

import pytest
from bucket import offer_restic
from cluster import FULL, Cluster
from machines import Machine, wait_until
from support import ntfy
from support.checks import refused, require, require_in_time
from support.rollouts import reboot_all, state

# The seconds from the moment at which `status` shows a fault to its message.
MESSAGE_LIMIT = 60
# The seconds by which a row's times may differ from what `status` showed.
TIME_LIMIT = 10
TARGET = "/mnt/target"


class Night:
    """Plays faults one after another, and compares what the owner learns with what happened."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        # No fault touches this machine.
        self.witness = cluster.servers[1]

    def rows(self) -> list[dict[str, Any]]:
        """Returns the incidents that were not planned."""
        listed = json.loads(self.witness.shell("muster incidents -o json"))["incidents"]
        return [row for row in listed if not row["planned"]]

    def play(self, what: str, fault: AbstractContextManager[None], shows: Callable[[str], bool], cause: str) -> None:
        """`shows` says whether the output of `status` has the fault."""
        print(f"{time.strftime('%T')} {what}")
        earlier_messages, earlier_rows, caused = len(ntfy.messages()), len(self.rows()), time.time()
        with fault:
            wait_until("the fault in status", lambda: shows(self.witness.attempt("muster status")[1]), pause=1)
            shown = time.time()
            alarm = wait_until("a message", lambda: ntfy.messages()[earlier_messages:], pause=1)[0]
            print(f"  {alarm['title']}\n    " + alarm["message"].replace("\n", "\n    "))
            require_in_time("from status to the message", alarm["time"] - shown, MESSAGE_LIMIT)
            mended = time.time()
        self.cluster.wait_until_whole(self.witness)
        whole = time.time()
        wait_until("the message of the end", lambda: "is over" in ntfy.messages()[-1]["title"], pause=2)

        rows, titles = self.rows()[earlier_rows:], [each["title"] for each in ntfy.messages()[earlier_messages:]]
        require(f"it is one row with its cause: {rows}", len(rows) == 1 and cause in rows[0]["cause"])
        require(f"it is one message, and one for its end: {titles}", len(titles) == 2)
        require("that names the row", titles[1].startswith(f"Incident {rows[0]['id']} is over"))
        require("the first says what to type", "muster " in alarm["message"])
        began, ended = (datetime.fromisoformat(rows[0][key]).timestamp() for key in ("began", "ended"))
        print(f"  after the fault, status showed it at {shown - caused:.0f} s; the row says {began - caused:.0f} s")
        require("the row begins with the fault", caused - TIME_LIMIT <= began <= shown + TIME_LIMIT)
        require("the row ends with the repair", mended - TIME_LIMIT <= ended <= whole + TIME_LIMIT)


@contextlib.contextmanager
def power_cut(*machines: Machine) -> Iterator[None]:
    for machine in machines:
        machine.power_off()
    yield
    for machine in machines:
        machine.boot()


@contextlib.contextmanager
def full_target(leader: Machine) -> Iterator[None]:
    leader.attempt(f"cat /dev/zero >{TARGET}/filler")
    refused("the backup fails", leader, "muster backup")
    yield
    leader.shell(f"rm {TARGET}/filler; muster backup")


def is_not_ready(name: str) -> Callable[[str], bool]:
    return lambda status: any(name in line and "NotReady" in line for line in status.splitlines())


@pytest.mark.shape(FULL)
def test_night(cluster: Cluster, install: Callable[..., str]) -> None:
    """A full backup target, a worker's power cut, a hanging disk, a lost quorum, and a planned reboot."""
    install("install", "--ntfy")
    n1, n2, n3 = cluster.servers
    night = Night(cluster)
    with ntfy.running():
        leader = Machine(state(cluster)[0])
        offer_restic()
        leader.shell(f"mkdir -p {TARGET}; mount -t tmpfs -o size=500m target {TARGET}")
        cluster.type(leader, f"muster set backup.to={TARGET}")
        cluster.type(n1, f"muster set notify.to={ntfy.TOPIC}")
        require("ntfy shows the test", [each["title"] for each in ntfy.messages()] == ["A test from muster"])

        try:
            night.play("a full backup target", full_target(leader), lambda status: "no space" in status, "backup")
            leader.shell(f"muster unset backup.to; umount {TARGET}")
            night.play("a worker's power cut", power_cut(cluster.worker), is_not_ready("n4"), "n4 did not respond")
            night.play("a hanging disk", n3.hanging_disk(), lambda status: "high-availability: no" in status, "n3")
            night.play("a lost quorum", power_cut(n1, n3), lambda status: "QUORUM LOST" in status, "n1 and n3")

            print(f"{time.strftime('%T')} a planned reboot")
            messages, rows = ntfy.messages(), night.rows()
            reboot_all(cluster)
            cluster.wait_until_whole(n2)
            require("the reboot is no unplanned row", night.rows() == rows)
            require("the reboot gives no message", ntfy.messages() == messages)
        finally:
            print(n2.attempt("muster incidents")[1], *(each["title"] for each in ntfy.messages()), sep="\n")
            n2.attempt("muster export /shared/night.jsonl")
